//! Many cycles of one run, with crashes of the operator and outages of the object store, and many runs at the same time.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use serde_json::json;

use crate::support::{
    Namespace, Operator,
    bucket::{Bucket, Fault, SECRET},
};
use soak_api::{SoakRun, checkpoint::RunPhase};

const CYCLES: u32 = 1_000;
const CRASHES: u32 = 10;
const OUTAGES: u32 = 3;

fn completed(run: &SoakRun) -> u32 {
    run.status.as_ref().map_or(0, |status| status.cycles.completed)
}

#[tokio::test(flavor = "multi_thread")]
async fn rare_each_record_is_stored_once_despite_crashes_and_outages() {
    let namespace = Namespace::create("many-cycles").await;
    let bucket = Bucket::start("many-cycles").await;
    bucket.create_secret(&namespace, SECRET).await;
    let mut operator = Operator::start(&namespace);
    namespace
        .create_run(
            "many",
            json!({
                "cycles": CYCLES, "results": {"objectStore": bucket.spec()},
                "phases": [{"name": "rest", "steps": [{"name": "s", "sleep": {"duration": "0s"}}]}],
            }),
        )
        .await;
    // For each cycle with an event: whether the operator crashes, and whether an outage starts.
    let mut events: BTreeMap<u32, (bool, bool)> = BTreeMap::new();
    for number in 0..CRASHES {
        events.entry(CYCLES * (number + 1) / (CRASHES + 1)).or_default().0 = true;
    }
    for number in 0..OUTAGES {
        events.entry(CYCLES * (2 * number + 1) / (2 * OUTAGES)).or_default().1 = true;
    }
    let (mut crashes, mut outages) = (0, 0);
    for (cycle, (crash, outage)) in events {
        namespace.wait_until("many", "reached the next event", |run| completed(run) >= cycle).await;
        if outage {
            bucket.set_fault(if outages % 2 == 0 { Fault::Closed } else { Fault::Busy });
            outages += 1;
            namespace
                .wait_until("many", "had pending records", |run| {
                    run.status.as_ref().is_some_and(|status| !status.records.pending_upload.is_empty())
                })
                .await;
        }
        if crash {
            operator.kill();
            operator = Operator::start(&namespace);
            crashes += 1;
            // This delay lets the operator make some progress before the next crash.
            tokio::time::sleep(Duration::from_millis(fastrand::u64(0..200))).await;
        }
        bucket.set_fault(Fault::None);
    }
    let run = namespace.wait_until_finished("many").await;
    let records = bucket.cycle_records(&run);
    let mut stored: BTreeMap<u64, u32> = BTreeMap::new();
    for record in &records {
        *stored.entry(record["cycle"].as_u64().unwrap()).or_default() += 1;
    }
    let missing = (1..=u64::from(CYCLES)).filter(|cycle| !stored.contains_key(cycle)).count();
    let in_config_maps = namespace.records(&run, "cycle").await.len();
    let duplicates = records.len() - stored.len() + in_config_maps;
    println!(
        "{}",
        json!({"records": records.len(), "cycles": completed(&run), "kills": crashes, "outages": outages, "missing": missing, "duplicates": duplicates})
    );
    let status = run.status.unwrap();
    assert_eq!(status.phase, RunPhase::Succeeded, "{status:#?}");
    assert_eq!((records.len(), status.cycles.completed), (CYCLES as usize, CYCLES));
    assert_eq!((crashes, outages, missing, duplicates), (CRASHES, OUTAGES, 0, 0));
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    let report = crate::support::plugin(&namespace, &["report", "many", "--output", directory.to_str().unwrap()]);
    assert!(report.status.success(), "{}", String::from_utf8_lossy(&report.stderr));
    let page = crate::support::browser::document(&directory.join("report.html"));
    assert!(page.contains("1000 of 1000 cycles succeeded"), "the report does not count all cycles");
    namespace.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rare_runs_that_start_together_share_watch() {
    let namespace = Namespace::create("many-runs").await;
    let rule = json!({"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch"]});
    namespace.allow("soak-maps", json!([rule])).await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "gate"}})).await;
    let gate = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "gate"});
    let steps = json!([{"name": "gate", "wait": {"objectRef": gate, "successCondition": "object != null"}}]);
    for number in 0..200 {
        let spec = json!({"seed": number, "phases": [{"name": "work", "steps": steps}]});
        namespace.create_run(&format!("run-{number}"), spec).await;
    }
    let _operator = Operator::start(&namespace);
    for number in 0..200 {
        let status = namespace.wait_until_finished(&format!("run-{number}")).await.status.unwrap();
        assert_eq!(status.phase, RunPhase::Succeeded, "{}", status.message);
    }
    namespace.delete().await;
}
