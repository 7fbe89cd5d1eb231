//! Records in an object store: complete despite faults of the store, and readable with the plugin.

use kube::{
    api::{DeleteParams, Patch, PatchParams},
    runtime::wait::delete::delete_and_finalize,
};
use serde_json::json;

use crate::{
    object_store::{check, plugin, spec, status},
    support::{
        Namespace, Operator,
        bucket::{Bucket, Fault, SECRET},
        is_condition,
    },
};
use soak_api::{ConditionStatus, checkpoint::RunPhase, names::condition_type::RECORDS_STORED};

#[tokio::test(flavor = "multi_thread")]
async fn plugin_reads_records_from_store() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("plain").await;
    bucket.create_secret(&namespace, SECRET).await;
    let operator = Operator::start(&namespace);
    namespace.create_run("plain", spec(&bucket, 4)).await;
    let run = namespace.wait_until_finished("plain").await;
    check(&namespace, &bucket, &run, 4).await;

    let listed = plugin(&namespace, &["cycles", "plain"]);
    assert_eq!(listed.lines().filter(|line| line.contains("Succeeded")).count(), 4, "{listed}");
    let directory = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    plugin(&namespace, &["report", "plain", "--exit-code", "--output", directory.to_str().unwrap()]);
    assert!(plugin(&namespace, &["compare", "plain", "plain"]).starts_with("METRIC "));
    let log = plugin(&namespace, &["events", "plain", "--json"]);
    assert_eq!(log.lines().count(), 2 + 4 * 6, "the run, each cycle, its phase and its step start and finish: {log}");
    let (_, stored) = bucket.files().into_iter().find(|(path, _)| path.ends_with("events.jsonl")).unwrap();
    assert_eq!(String::from_utf8(stored).unwrap(), log);

    let mut other = bucket.spec();
    other["url"] = json!("s3://soak/elsewhere");
    let change = Patch::Merge(json!({"spec": {"results": {"objectStore": other}}}));
    let error = namespace.runs().patch("plain", &PatchParams::default(), &change).await.unwrap_err();
    assert!(
        error.to_string().contains("only suspend, resumeToken, abort and ttlAfterFinished can be changed"),
        "{error}"
    );
    assert!(!operator.read_log().contains(SECRET));

    // An outage of the store doesn't hide the verdict.
    bucket.kill();
    std::fs::remove_dir_all(&directory).unwrap();
    plugin(&namespace, &["wait", "plain", "--report", directory.to_str().unwrap()]);
    assert!(directory.join("junit.xml").is_file());
    namespace.delete().await;
}

/// Breaks the store during a run, restarts the operator while records are pending, and checks the records after the store works again.
async fn check_outage(name: &str, start_outage: impl AsyncFn(&Bucket), end_outage: impl AsyncFn(&Bucket)) {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start(name).await;
    bucket.create_secret(&namespace, SECRET).await;
    let operator = Operator::start(&namespace);
    namespace.create_run(name, spec(&bucket, 20)).await;
    namespace.wait_until(name, "stored a record", |run| status(run).cycles.completed >= 1).await;
    start_outage(&bucket).await;
    let run = namespace
        .wait_until(name, "paused", |run| {
            let status = status(run);
            status.records.pending_upload.len() == 3 && status.message.starts_with("Paused")
        })
        .await;
    assert!(is_condition(&run, RECORDS_STORED, ConditionStatus::False));
    let completed = status(&run).cycles.completed;
    operator.kill();
    let _operator = Operator::start(&namespace);
    end_outage(&bucket).await;
    let run = namespace.wait_until_finished(name).await;
    assert!(completed < 20);
    check(&namespace, &bucket, &run, 20).await;
    namespace.delete().await;
}

async fn check_fault(name: &str, fault: Fault) {
    check_outage(name, async |bucket| bucket.set_fault(fault), async |bucket| bucket.set_fault(Fault::None)).await;
}

#[tokio::test]
async fn records_are_complete_after_closed_connections() {
    check_fault("closed", Fault::Closed).await;
}

#[tokio::test]
async fn records_are_complete_after_throttling() {
    check_fault("busy", Fault::Busy).await;
}

#[tokio::test]
async fn records_are_complete_after_full_store() {
    check_fault("full", Fault::Full).await;
}

#[tokio::test]
async fn records_are_complete_after_interrupted_uploads() {
    check_fault("cut", Fault::Cut).await;
}

#[tokio::test]
async fn rare_records_are_complete_after_missing_responses() {
    check_fault("silent", Fault::Silent).await;
}

#[tokio::test]
async fn records_are_complete_after_server_restart() {
    check_outage("killed", async |bucket| bucket.kill(), async |bucket| bucket.start_server().await).await;
}

#[tokio::test]
async fn rare_records_are_complete_with_slow_store() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("slow").await;
    bucket.create_secret(&namespace, SECRET).await;
    bucket.set_fault(Fault::Slow);
    let _operator = Operator::start(&namespace);
    namespace.create_run("slow", spec(&bucket, 2)).await;
    let run = namespace.wait_until_finished("slow").await;
    check(&namespace, &bucket, &run, 2).await;
    namespace.delete().await;
}

#[tokio::test]
async fn run_waits_for_valid_store_credentials() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("wrong").await;
    bucket.create_secret(&namespace, "another-secret-key").await;
    let operator = Operator::start(&namespace);
    namespace.create_run("wrong", spec(&bucket, 1)).await;
    let run =
        namespace.wait_until("wrong", "reported the problem", |run| status(run).reason == "StoreUnavailable").await;
    assert!(status(&run).message.contains("check the credentials in the Secret"), "{}", status(&run).message);
    assert!(!json!(run).to_string().contains("another-secret-key"));
    assert!(!operator.read_log().contains("another-secret-key"));
    bucket.create_secret(&namespace, SECRET).await;
    let run = namespace.wait_until_finished("wrong").await;
    check(&namespace, &bucket, &run, 1).await;
    namespace.delete().await;
}

#[tokio::test]
async fn retention_deletes_only_older_runs_with_same_name() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("retention").await;
    bucket.create_secret(&namespace, SECRET).await;
    let _operator = Operator::start(&namespace);
    let mut spec = spec(&bucket, 1);
    spec["results"]["objectStore"]["retention"] = json!({"maxRuns": 1});
    let mut runs = Vec::new();
    for name in ["other", "nightly", "nightly"] {
        namespace.create_run(name, spec.clone()).await;
        let run = namespace.wait_until_finished(name).await;
        check(&namespace, &bucket, &run, 1).await;
        delete_and_finalize(namespace.runs(), name, &DeleteParams::default()).await.unwrap();
        runs.push(run);
    }
    assert_eq!(bucket.read_json(&runs[1], "index.json"), None, "the older run is deleted");
    assert!(bucket.cycle_records(&runs[1]).is_empty());
    for kept in [&runs[0], &runs[2]] {
        assert!(bucket.read_json(kept, "index.json").is_some() && bucket.cycle_records(kept).len() == 1);
    }
    namespace.delete().await;
}

#[tokio::test]
async fn results_are_stored_on_volume() {
    let namespace = Namespace::create("store").await;
    let volume = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("{}-volume", namespace.name));
    let operator = Operator::start(&namespace);
    let spec = json!({
        "cycles": 2, "results": {"objectStore": {"url": "file:///nightly"}},
        "phases": [{"name": "rest", "steps": [{"name": "s", "sleep": {"duration": "0s"}}]}],
    });
    namespace.create_run("stored", spec).await;
    let run = namespace
        .wait_until("stored", "reported the missing volume", |run| status(run).reason == "StoreUnavailable")
        .await;
    assert!(status(&run).message.contains("--results-volume-path"), "{}", status(&run).message);
    operator.kill();
    let _operator = Operator::start_with(&namespace, &["--results-volume-path", volume.to_str().unwrap()]);
    let run = namespace.wait_until_finished("stored").await;
    assert_eq!(status(&run).phase, RunPhase::Succeeded, "{:#?}", status(&run));
    let attempt =
        volume.join("nightly").join(&namespace.name).join("stored").join(run.metadata.uid.unwrap()).join("a1");
    for file in ["cycles/c000001.json", "cycles/c000002.json", "summary.json", "series.jsonl", "index.json"] {
        assert!(attempt.join(file).is_file(), "{file}");
    }
    std::fs::remove_dir_all(volume).unwrap();
    namespace.delete().await;
}

#[tokio::test]
async fn run_does_not_succeed_while_record_is_missing_in_store() {
    let namespace = Namespace::create("store").await;
    namespace
        .allow("gates", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["list", "watch"]}]))
        .await;
    let volume = std::path::PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("{}-volume", namespace.name));
    let _operator = Operator::start_with(&namespace, &["--results-volume-path", volume.to_str().unwrap()]);
    let gate = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "gate-${cycle.number}"});
    let spec = json!({
        "cycles": 3,
        "results": {"objectStore": {"url": "file:///nightly"}},
        "phases": [{"name": "work", "steps": [{"name": "gate", "wait": {"objectRef": gate, "successCondition": "object != null"}}]}],
    });
    let uid = namespace.create_run("lost", spec).await.metadata.uid.unwrap();
    let finish_cycle = async |cycle: u32| {
        let name = format!("gate-{cycle}");
        namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})).await;
        namespace.wait_until("lost", "finished the cycle", |run| status(run).cycles.completed == cycle).await
    };
    finish_cycle(1).await;
    std::fs::remove_file(volume.join(format!("nightly/{}/lost/{uid}/a1/cycles/c000001.json", namespace.name))).unwrap();
    let run = finish_cycle(2).await;
    assert!(is_condition(&run, RECORDS_STORED, ConditionStatus::False), "{:#?}", status(&run).conditions);
    finish_cycle(3).await;
    let run = namespace
        .wait_until("lost", "named the missing record", |run| {
            status(run).phase.is_final() || status(run).message.contains("cycles/c000001.json")
        })
        .await;
    assert_ne!(status(&run).phase, RunPhase::Succeeded);
    std::fs::remove_dir_all(volume).unwrap();
    namespace.delete().await;
}
