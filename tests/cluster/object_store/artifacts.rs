//! Logs and artifacts of steps: the operator stores them without secrets, even after crashes and outages.

use std::io::Read;

use flate2::read::GzDecoder;
use k8s_openapi::api::core::v1::{ConfigMap, Event};
use kube::{
    Api,
    api::{DeleteParams, EvictParams, ListParams, Patch, PatchParams, PostParams},
};
use serde_json::{Value, json};

use crate::{
    object_store::{check, plugin, spec, status},
    support::{
        Namespace, Operator,
        bucket::{Bucket, SECRET},
        is_condition, operator_image, script, wait_for,
    },
};
use soak_api::{ConditionStatus, SoakRun, checkpoint::RunPhase, names::condition_type::RECORDS_STORED};

/// Returns the path and the content of each file in the bucket, and decompresses gzip files.
fn read_files(bucket: &Bucket) -> Vec<(String, String)> {
    let decompress = |bytes: Vec<u8>| {
        let mut text = Vec::new();
        match GzDecoder::new(bytes.as_slice()).read_to_end(&mut text) {
            Ok(_) => text,
            Err(_) => bytes,
        }
    };
    let files = bucket.files().into_iter();
    files
        .map(|(path, bytes)| (path.display().to_string(), String::from_utf8_lossy(&decompress(bytes)).into_owned()))
        .collect()
}

/// Waits until the bucket has a file with this name and content, and returns the whole content.
async fn wait_for_file(bucket: &Bucket, name: &str, content: &str) -> String {
    wait_for(&format!("{name} with {content:?} in the store"), || async {
        read_files(bucket)
            .into_iter()
            .find(|(path, text)| path.ends_with(name) && text.contains(content))
            .map(|(_, text)| text)
    })
    .await
}

const TOKEN: &str = "canary-token-5f1e77";

/// Creates a Secret with the token, and returns the environment variable that passes it to a step.
async fn create_token(namespace: &Namespace) -> Value {
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "token"}, "stringData": {"t": TOKEN}}))
        .await;
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["token"], "verbs": ["get"]}]);
    namespace.allow("soak-token", rules).await;
    json!([{"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "token", "key": "t"}}}])
}

/// Checks that the run, the operator's log, events, ConfigMaps and the store contain no secrets.
async fn check_no_secrets(namespace: &Namespace, run: &SoakRun, operator: &Operator, bucket: &Bucket) {
    let events: Api<Event> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let outputs = [
        json!(run).to_string(),
        operator.read_log(),
        json!(events.list(&ListParams::default()).await.unwrap()).to_string(),
        json!(maps.list(&ListParams::default()).await.unwrap()).to_string(),
    ];
    let outputs = outputs.into_iter().map(|text| ("the cluster".to_owned(), text)).chain(read_files(bucket));
    for (location, text) in outputs {
        for secret in [TOKEN, SECRET, "Y2FuYXJ5LXRva2VuLTVmMWU3N"] {
            assert!(!text.contains(secret) && !location.contains(secret), "{location} contains {secret}");
        }
    }
}

/// Deletes all pods at once, as if their node failed.
async fn delete_pods(namespace: &Namespace) {
    let pods = namespace.pods();
    let now = DeleteParams::default().grace_period(0);
    for pod in pods.list(&ListParams::default()).await.unwrap() {
        pods.delete(pod.metadata.name.as_deref().unwrap(), &now).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_are_stored_while_step_runs_and_without_secrets() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("logs").await;
    bucket.create_secret(&namespace, SECRET).await;
    let token = create_token(&namespace).await;
    let operator = Operator::start(&namespace);
    // The pod of the first attempt is deleted. The second attempt fails, and writes the secret to all of its outputs. The lines are long,
    // because the API server sends each line separately.
    let mut pod = script(
        "if [ $SOAK_RUN-$SOAK_STEP_ATTEMPT = logs-1 ]; then echo the first says $TOKEN; sleep 600; fi; echo the second says $TOKEN; \
         printf %s $TOKEN | base64; yes \"many lines with $TOKEN $(printf %01000d 0)\" | head -c 5000000; echo the last line; \
         printf '{\"token\":\"%s\"}' $TOKEN >/dev/termination-log; exit 3",
    );
    pod["env"] = token;
    let mut spec = spec(&bucket, 1);
    spec["phases"] = json!([{"name": "work", "steps": [{"name": "say", "retry": {"limit": 1}, "pod": pod}]}]);
    namespace.create_run("logs", spec).await;

    let first = wait_for_file(&bucket, "logs/c000001/work/say-1.log.gz", "the first says").await;
    assert_eq!(first, "the first says [redacted]\n");
    delete_pods(&namespace).await;
    let run = namespace.wait_until_finished("logs").await;
    assert_eq!(status(&run).phase, RunPhase::Failed);
    assert_eq!(wait_for_file(&bucket, "say-1.log.gz", "").await, first, "the log remains after the pod was deleted");
    let record = &bucket.cycle_records(&run)[0];
    let step = &record["phases"][0]["steps"][0];
    // On a busy machine, the operator can lose further attempts before it creates their pods.
    let file = step["log"]["file"].as_str().unwrap();
    assert!(file.starts_with("logs/c000001/work/say-") && !file.contains("say-1."), "{record:#}");
    let second = wait_for_file(&bucket, file, "the last line").await;
    assert!(
        second.starts_with("the second says [redacted]\n[redacted]\nmany lines with [redacted] 000"),
        "{}",
        &second[..99]
    );
    assert!(second.ends_with("the last line\n"), "{}", &second[second.len() - 99..]);
    assert!(second.contains("bytes are omitted here]\n") && second.len() < 2_200_000, "{}", second.len());
    let log = &step["log"];
    assert!(log["text"].as_str().unwrap().contains("the last line"), "{log:#}");
    assert!(log["bytes"].as_u64() > Some(5_000_000), "{log:#}");

    let command = step["reproduce"].as_str().unwrap().strip_prefix("kubectl soak ").unwrap();
    let command = command
        .strip_suffix(" | kubectl create -f -")
        .unwrap()
        .replace(&format!("--namespace {} ", namespace.name), "");
    let manifest = plugin(&namespace, &command.split(' ').collect::<Vec<_>>());
    let again =
        namespace.runs().create(&PostParams::default(), &serde_json::from_str(&manifest).unwrap()).await.unwrap();
    let again = namespace.wait_until_finished(&again.metadata.name.unwrap()).await;
    let failed = &bucket.cycle_records(&again)[0]["phases"][0]["steps"][0];
    assert_eq!(
        (&failed["state"], &failed["exitCode"]),
        (&step["state"], &step["exitCode"]),
        "the step also fails on its own"
    );

    check_no_secrets(&namespace, &run, &operator, &bucket).await;
    namespace.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn artifacts_are_stored_after_crash_and_without_secrets() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("files").await;
    bucket.create_secret(&namespace, SECRET).await;
    let token = create_token(&namespace).await;
    let mut good = script(
        "cd $SOAK_ARTIFACTS; echo '{\"ok\":true}' > result.json; mkdir -p deep/er; seq 100000 > deep/er/trace.txt; \
         echo no > notes.txt; ln -s /etc/passwd link.json; echo '{\"n\":1}' >/dev/termination-log",
    );
    good["artifacts"] = json!({"directory": "/results", "paths": ["*.json", "deep/**"]});
    // The first attempt runs until its pod is deleted.
    let mut bad = script(
        "cd $SOAK_ARTIFACTS; echo $SOAK_STEP_ATTEMPT says $TOKEN > token-$TOKEN.txt; printf \"\\377\\000$TOKEN\" > binary; \
         head -c 2000 /dev/zero > large; [ $SOAK_STEP_ATTEMPT = 1 ] && sleep 600; exit 3",
    );
    bad["artifacts"] = json!({"maxBytes": 1000});
    bad["env"] = token;
    let mut spec = spec(&bucket, 1);
    spec["phases"] = json!([{"name": "work", "steps": [
        {"name": "good", "pod": good}, {"name": "bad", "retry": {"limit": 1}, "pod": bad},
    ]}]);

    let operator = Operator::start(&namespace);
    namespace.create_run("rejected", spec.clone()).await;
    let rejected = namespace.wait_until_finished("rejected").await;
    let message = status(&rejected).message;
    assert!(
        message.starts_with("spec.phases[0].steps[0].pod.artifacts: ") && message.contains("--helper-image"),
        "{message}"
    );
    operator.kill();

    let image = operator_image();
    let account = json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "soak"}, "imagePullSecrets": [{"name": "team"}]});
    namespace.apply(account).await;
    let operator =
        Operator::start_with(&namespace, &["--helper-image", &image, "--helper-image-pull-secrets=platform"]);
    namespace.create_run("files", spec).await;
    let result = "artifacts/c000001/work/good-1/result.json";
    wait_for_file(&bucket, result, "ok").await;
    let is_second_step = |step: &soak_api::checkpoint::StepStatus| step.name == "bad" && step.running_at.is_some();
    namespace
        .wait_until("files", "started its second step", |run| {
            status(run)
                .current_section
                .iter()
                .flat_map(|section| &section.phases)
                .flat_map(|phase| &phase.steps)
                .any(is_second_step)
        })
        .await;
    let pod = namespace.pods().list(&kube::api::ListParams::default()).await.unwrap().items.remove(0);
    assert_eq!(json!(pod.spec.unwrap().image_pull_secrets), json!([{"name": "team"}, {"name": "platform"}]));
    // After a crash, the operator reads and stores all files again.
    operator.kill();
    for (path, _) in bucket.files().into_iter().filter(|(path, _)| path.ends_with(result)) {
        std::fs::remove_file(path).unwrap();
    }
    let operator = Operator::start_with(&namespace, &["--helper-image", &image]);
    wait_for_file(&bucket, result, "ok").await;
    delete_pods(&namespace).await;
    let run = namespace.wait_until_finished("files").await;
    assert_eq!(status(&run).phase, RunPhase::Failed);

    let record = &bucket.cycle_records(&run)[0];
    let steps = &record["phases"][0]["steps"];
    let artifacts = &steps[0]["artifacts"];
    assert_eq!(artifacts["directory"], "artifacts/c000001/work/good-1", "{record:#}");
    assert_eq!(
        artifacts["files"],
        json!([{"path": "deep/er/trace.txt", "bytes": 588_895}, {"path": "result.json", "bytes": 12}])
    );
    assert_eq!((&artifacts["count"], &artifacts["bytes"]), (&json!(2), &json!(588_907)));
    assert_eq!(artifacts["skippedFiles"], json!([{"path": "link.json", "reason": "a symbolic link"}]));
    assert_eq!(steps[0]["outputs"]["n"], 1.0, "the artifacts container does not affect the outputs");
    let trace = bucket.attempt_directory(&run, 1).join("artifacts/c000001/work/good-1/deep/er/trace.txt");
    assert!(std::fs::read_to_string(trace).unwrap().ends_with("\n100000\n"));

    let artifacts = &steps[1]["artifacts"];
    assert_eq!((&steps[1]["exitCode"], &artifacts["problem"]), (&json!(3), &Value::Null), "{record:#}");
    assert_eq!(
        artifacts["files"],
        json!([{"path": "binary", "bytes": 12}, {"path": "token-redacted.txt", "bytes": 18}]),
        "{record:#}"
    );
    assert_eq!(artifacts["skippedFiles"][0]["path"], "large");
    assert_eq!(wait_for_file(&bucket, "work/bad-2/token-redacted.txt", "").await, "2 says [redacted]\n");
    let index = bucket.read_json(&run, "index.json").unwrap();
    let indexed: Vec<&str> =
        index["files"].as_array().unwrap().iter().filter_map(|file| file["path"].as_str()).collect();
    assert!(indexed.contains(&result) && !indexed.iter().any(|path| path.contains("notes")), "{indexed:?}");
    check_no_secrets(&namespace, &run, &operator, &bucket).await;
    namespace.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rare_logs_and_artifacts_are_stored_after_outage() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("later").await;
    bucket.create_secret(&namespace, SECRET).await;
    let image = operator_image();
    let _operator = Operator::start_with(&namespace, &["--helper-image", &image]);
    let mut pod = script(
        "cd $SOAK_ARTIFACTS; seq 50000 > trace.txt; echo {} > result.json; seq 20000; [ $SOAK_CYCLE = 1 ] && sleep 10; echo the last line",
    );
    pod["artifacts"] = json!({});
    let mut spec = spec(&bucket, 2);
    spec["phases"] = json!([{"name": "work", "steps": [{"name": "write", "pod": pod}]}]);
    namespace.create_run("later", spec).await;
    let has_running_step = |run: &SoakRun| {
        status(run)
            .current_section
            .iter()
            .flat_map(|section| &section.phases)
            .flat_map(|phase| &phase.steps)
            .any(|step| step.running_at.is_some())
    };
    namespace.wait_until("later", "started its first step", has_running_step).await;
    bucket.kill();
    let run = namespace
        .wait_until("later", "continued without the store", |run| status(run).records.pending_upload.len() == 2)
        .await;
    assert!(is_condition(&run, RECORDS_STORED, ConditionStatus::False), "{:#?}", status(&run));
    wait_for("the deletion of the pods", || async {
        namespace.pods().list(&ListParams::default()).await.unwrap().items.is_empty().then_some(())
    })
    .await;
    bucket.start_server().await;
    let run = namespace.wait_until_finished("later").await;
    check(&namespace, &bucket, &run, 2).await;

    let index = bucket.read_json(&run, "index.json").unwrap();
    let length = |path: &str| {
        let file = index["files"].as_array().unwrap().iter().find(|file| file["path"] == path);
        file.unwrap_or_else(|| panic!("{path} is not in {index:#}"))["bytes"].clone()
    };
    for (record, cycle) in bucket.cycle_records(&run).iter().zip(["c000001", "c000002"]) {
        let step = &record["phases"][0]["steps"][0];
        let log_file = format!("logs/{cycle}/work/write-1.log.gz");
        assert_eq!(step["log"]["file"], log_file, "{record:#}");
        let log = wait_for_file(&bucket, &log_file, "").await;
        assert!(log.starts_with("1\n2\n") && log.ends_with("\n20000\nthe last line\n"), "{}", log.len());
        assert!(length(&log_file).as_u64() > Some(20_000));
        let artifacts = &step["artifacts"];
        assert_eq!((&artifacts["count"], &artifacts["problem"]), (&json!(2), &Value::Null), "{record:#}");
        assert_eq!(length(&format!("artifacts/{cycle}/work/write-1/result.json")), 3);
        assert_eq!(length(&format!("artifacts/{cycle}/work/write-1/trace.txt")), 288_894);
    }
    namespace.delete().await;
}

/// Returns a pod that writes a file and a log line when it starts, and again on SIGTERM. It takes some seconds to exit, so that a busy
/// operator notices its deletion in time.
fn long_running() -> Value {
    let mut pod = script(
        "trap 'echo received SIGTERM; echo more > late.txt; sleep 5; exit 143' TERM; cd $SOAK_ARTIFACTS; echo first > early.txt; \
         echo started; sleep 600 & wait",
    );
    pod["artifacts"] = json!({});
    pod["template"]["spec"]["terminationGracePeriodSeconds"] = json!(30);
    pod
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_and_artifacts_of_terminated_pods_are_stored() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("early").await;
    bucket.create_secret(&namespace, SECRET).await;
    let image = operator_image();
    let _operator = Operator::start_with(&namespace, &["--helper-image", &image]);
    let single_step = |step: Value| {
        let mut spec = spec(&bucket, 1);
        spec["phases"] = json!([{"name": "work", "steps": [step]}]);
        spec
    };
    // This pod ignores SIGTERM, so the kubelet kills it after five seconds.
    let mut stubborn =
        script("trap '' TERM; cd $SOAK_ARTIFACTS; echo first > early.txt; echo started; while :; do sleep 1; done");
    stubborn["artifacts"] = json!({});
    stubborn["template"]["spec"]["terminationGracePeriodSeconds"] = json!(5);
    let mut stopped = single_step(json!({"name": "end", "background": true, "pod": long_running()}));
    let go = json!({"name": "go", "wait": {"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "go"}, "successCondition": "object != null"}});
    stopped["phases"][0]["steps"].as_array_mut().unwrap().push(go);
    let maps = json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch"]}]);
    namespace.allow("soak-maps", maps).await;
    let names = ["evicted", "deleted", "late", "stubborn", "stopped"];
    for name in names {
        let spec = match name {
            "stubborn" => single_step(json!({"name": "end", "pod": stubborn})),
            "stopped" => stopped.clone(),
            _ => single_step(json!({"name": "end", "pod": long_running()})),
        };
        namespace.create_run(name, spec).await;
    }
    let pods = namespace.pods();
    for name in names {
        // The operator can't store the log of a pod that is deleted before the kubelet reports its start.
        let is_log = |(path, text): &(String, String)| {
            path.contains(&format!("/{name}/")) && path.ends_with(".log.gz") && text == "started\n"
        };
        wait_for("the start of the log", || async { read_files(&bucket).iter().any(is_log).then_some(()) }).await;
        let selector = ListParams::default().labels(&format!("soak.dev/run={name}"));
        let pod = pods.list(&selector).await.unwrap().items.remove(0).metadata.name.unwrap();
        match name {
            "evicted" => drop(pods.evict(&pod, &EvictParams::default()).await.unwrap()),
            "deleted" => drop(pods.delete(&pod, &DeleteParams::default()).await.unwrap()),
            "stopped" => {
                namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "go"}})).await;
            }
            // The pod exceeds its deadline.
            _ => {
                let now = Patch::Merge(json!({"spec": {"activeDeadlineSeconds": 1}}));
                pods.patch(&pod, &PatchParams::default(), &now).await.unwrap();
            }
        }
    }
    for (name, reason) in [
        ("evicted", json!("Evicted")),
        ("deleted", json!("PodDeleted")),
        ("late", json!("Timeout")),
        ("stubborn", json!("Timeout")),
        ("stopped", Value::Null),
    ] {
        let run = namespace.wait_until_finished(name).await;
        let record = &bucket.cycle_records(&run)[0];
        let step = &record["phases"][0]["steps"][0];
        assert_eq!(step["reason"], reason, "{name}: {record:#}");
        let (log, files) = match name {
            "stubborn" => ("started\n", json!([{"path": "early.txt", "bytes": 6}])),
            _ => (
                "started\nreceived SIGTERM\n",
                json!([{"path": "early.txt", "bytes": 6}, {"path": "late.txt", "bytes": 5}]),
            ),
        };
        assert_eq!(step["log"]["text"], log, "{name}: {record:#}");
        let file = step["log"]["file"].as_str().unwrap();
        let file = bucket.attempt_directory(&run, 1).join(file).display().to_string();
        assert_eq!(wait_for_file(&bucket, &file, "").await, log, "{name}");
        assert_eq!(
            (&step["artifacts"]["files"], &step["artifacts"]["problem"]),
            (&files, &Value::Null),
            "{name}: {record:#}"
        );
        for file in files.as_array().unwrap() {
            let path = bucket
                .attempt_directory(&run, 1)
                .join(format!("artifacts/c000001/work/end-{}", step["attempts"]))
                .join(file["path"].as_str().unwrap());
            assert!(path.is_file(), "{name}: {}", path.display());
        }
    }
    namespace.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_of_successful_cycles_are_deleted_at_limit_of_run() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("limit").await;
    bucket.create_secret(&namespace, SECRET).await;
    let _operator = Operator::start(&namespace);
    // Each compressed log has about 10 kB. The last cycle doesn't end, so the test sees the files of an active run.
    let pod = script("head -c 10000 /dev/urandom | base64; [ $SOAK_CYCLE != 1 ]");
    let mut spec = spec(&bucket, 4);
    spec["results"]["objectStore"]["maxBytesPerRun"] = json!(27_000);
    spec["phases"] = json!([{"name": "work", "steps": [
        {"name": "rest", "when": "cycle.number == 4", "sleep": {"duration": "10m"}},
        {"name": "say", "pod": pod},
    ]}]);
    namespace.create_run("limit", spec).await;
    namespace.wait_until("limit", "finished three cycles", |run| status(run).cycles.completed == 3).await;
    let files = read_files(&bucket);
    let has_log = |cycle| files.iter().any(|(path, _)| path.contains(&format!("logs/c00000{cycle}/")));
    assert_eq!([1, 2, 3].map(has_log), [true, false, true]);
    plugin(&namespace, &["abort", "limit"]);
    namespace.wait_until_finished("limit").await;
    namespace.delete().await;
}
