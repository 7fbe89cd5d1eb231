//! Results in an object store: a real S3 server with typical faults, and crashes of the operator.

mod artifacts;
mod providers;
mod records;

use serde_json::{Value, json};

use crate::support::{
    Namespace,
    bucket::{Bucket, SECRET},
    is_condition,
};
use soak_api::{ConditionStatus, RunState, SoakRun, checkpoint::RunPhase, names::condition_type::RECORDS_STORED};

fn spec(bucket: &Bucket, cycles: u32) -> Value {
    let mut store = bucket.spec();
    store["maxPendingRecords"] = json!(3);
    json!({
        "cycles": cycles, "cooldown": "300ms", "results": {"objectStore": store},
        "phases": [{"name": "rest", "steps": [{"name": "s", "sleep": {"duration": "0s"}}]}],
    })
}

fn status(run: &SoakRun) -> RunState {
    run.status.clone().unwrap_or_default()
}

/// Checks that the store has exactly the records of these cycles and an index, and that no record is pending.
async fn check(namespace: &Namespace, bucket: &Bucket, run: &SoakRun, cycles: u32) {
    let final_status = status(run);
    assert_eq!((final_status.phase, final_status.cycles.succeeded), (RunPhase::Succeeded, cycles), "{final_status:#?}");
    let numbers: Vec<u64> = bucket.cycle_records(run).iter().map(|record| record["cycle"].as_u64().unwrap()).collect();
    assert_eq!(numbers, (1..=u64::from(cycles)).collect::<Vec<_>>());
    for kind in ["setup", "cycle", "cleanup", "summary"] {
        assert!(namespace.records(run, kind).await.is_empty(), "a ConfigMap still has a record of type {kind}");
    }
    assert!(is_condition(run, RECORDS_STORED, ConditionStatus::True));
    let index = bucket.read_json(run, "index.json").expect("no index");
    let indexed = index["files"].as_array().unwrap();
    let digests: Vec<&Value> = indexed.iter().map(|file| &file["digest"]).filter(|digest| !digest.is_null()).collect();
    assert_eq!(digests.len(), cycles as usize + 1, "expected each cycle and the summary: {index:#}");
    let last = &final_status.recent_cycles.last().unwrap().digest;
    assert!(digests.iter().any(|digest| *digest == last), "the stored record is the counted one");
    for (path, bytes) in bucket.files() {
        assert!(!String::from_utf8_lossy(&bytes).contains(SECRET), "{} contains the secret", path.display());
    }
    assert!(!json!(run).to_string().contains(SECRET));
}

/// Runs `kubectl soak` and returns its output.
fn plugin(namespace: &Namespace, arguments: &[&str]) -> String {
    let output = crate::support::plugin(namespace, arguments);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
