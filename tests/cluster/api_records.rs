//! Storage of records in a real cluster (S4, S11).

use std::collections::BTreeMap;

use chrono::Utc;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, Patch, PatchParams, PostParams},
};
use serde_json::json;

use crate::support::{Namespace, wait_for};
use soak_api::{
    checkpoint::{Outcome, PhaseStatus, SectionKind, SectionStatus, StepState, StepStatus},
    records::{CycleRecord, Environment, LogRecord, MAX_RECORD_BYTES, RunRef, SummaryRecord},
};
use soak_store::{ConfigMapRecord, RecordPart, record_name};

/// Creates a run that owns the records. No operator executes it.
async fn create_owner(namespace: &Namespace) -> RunRef {
    let run = namespace
        .create_run(
            "recorded",
            json!({"phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}]}),
        )
        .await;
    RunRef { name: run.name_any(), namespace: namespace.name.clone(), uid: run.uid().unwrap(), attempt: 1 }
}

fn record(run: &RunRef, cycle: u32, log: &str) -> CycleRecord {
    let now = Utc::now();
    let step =
        StepStatus { name: "s".into(), state: StepState::Succeeded, pod: Some("pod".into()), ..StepStatus::default() };
    let phase = PhaseStatus {
        name: "p".into(),
        attempt: 1,
        first_started_at: now,
        started_at: now,
        deadline: None,
        finished_at: Some(now),
        outcome: Some(Outcome::Succeeded),
        failure: None,
        was_suspended: false,
        delayed_at: None,
        must_stop: false,
        had_outage: false,
        steps: vec![step; 64],
    };
    let section = SectionStatus {
        loads: None,
        cpu: std::collections::BTreeMap::new(),
        section: SectionKind::Cycle,
        cycle,
        started_at: now,
        deadline: now,
        phases: vec![phase],
        outcome: Some(Outcome::Succeeded),
        failure: None,
        finished_at: Some(now),
    };
    let logs = BTreeMap::from([(
        "pod".to_owned(),
        LogRecord { text: log.into(), truncated: false, bytes: log.len() as u64, file: None, may_be_rotated: false },
    )]);
    CycleRecord::from_status(run, &section, &logs, &Environment::default())
}

fn maps(namespace: &Namespace) -> Api<ConfigMap> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

#[tokio::test]
async fn record_is_stored_once_and_immutable() {
    let namespace = Namespace::create("records").await;
    let run = create_owner(&namespace).await;
    let first = ConfigMapRecord::from(&record(&run, 1, "first\n"));
    let stored = soak_store::store_record(namespace.client.clone(), &first).await.unwrap();
    assert_eq!((stored.digest.as_str(), stored.adopted), (first.text().digest(), false));

    let later = ConfigMapRecord::from(&record(&run, 1, "later\n"));
    let adopted = soak_store::store_record(namespace.client.clone(), &later).await.unwrap();
    assert_eq!((adopted.digest, adopted.adopted), (stored.digest, true), "the stored record takes precedence");

    let change = Patch::Merge(json!({"data": {"record.json": "{}"}}));
    let error = maps(&namespace).patch(&first.name(), &PatchParams::default(), &change).await.unwrap_err();
    assert!(error.to_string().contains("immutable"), "{error}");
    let managers = maps(&namespace).get(&first.name()).await.unwrap().metadata.managed_fields.unwrap();
    assert_eq!(managers[0].manager.as_deref(), Some("soak-operator"));
    namespace.delete().await;
}

#[tokio::test]
async fn largest_record_is_accepted() {
    let namespace = Namespace::create("records").await;
    let run = create_owner(&namespace).await;
    let large = ConfigMapRecord::from(&record(&run, 1, &"\"\\ a line that JSON escapes\n".repeat(1_200)));
    assert!(large.text().is_truncated() && large.text().text().len() > MAX_RECORD_BYTES / 4);
    soak_store::store_record(namespace.client.clone(), &large).await.unwrap();
    let read = soak_store::read_records(namespace.client.clone(), &namespace.name, &run.uid).await.unwrap();
    assert!(read[0].is_intact && read[0].cycle().unwrap().truncated);
    namespace.delete().await;
}

#[tokio::test]
async fn config_map_of_other_client_is_neither_adopted_nor_deleted() {
    let namespace = Namespace::create("records").await;
    let run = create_owner(&namespace).await;
    let record = ConfigMapRecord::from(&record(&run, 1, ""));
    let other = json!({"metadata": {"name": record.name()}, "data": {"a": "b"}});
    maps(&namespace).create(&PostParams::default(), &serde_json::from_value(other).unwrap()).await.unwrap();
    let error = soak_store::store_record(namespace.client.clone(), &record).await.unwrap_err();
    assert!(!error.is_transient() && error.to_string().contains("was not created for this run"), "{error}");
    let deleted = soak_store::delete_records(namespace.client.clone(), &namespace.name, &run.uid, &[record.name()])
        .await
        .unwrap();
    assert_eq!((deleted.count, deleted.skipped), (0, vec![record.name()]));
    namespace.delete().await;
}

#[tokio::test]
async fn rare_many_records_are_read_in_order_and_deleted_by_name() {
    let namespace = Namespace::create("records").await;
    let run = create_owner(&namespace).await;
    let client = || namespace.client.clone();
    soak_store::store_record(client(), &(&SummaryRecord { run: run.clone(), ..SummaryRecord::default() }).into())
        .await
        .unwrap();
    // More than one page of a list.
    for cycle in (1..=40).rev() {
        soak_store::store_record(client(), &(&record(&run, cycle, "")).into()).await.unwrap();
    }
    let parts =
        |records: Vec<soak_store::StoredRecord>| records.into_iter().map(|record| record.part).collect::<Vec<_>>();
    let expected: Vec<RecordPart> = (1..=40).map(RecordPart::Cycle).chain([RecordPart::Summary]).collect();
    assert_eq!(parts(soak_store::read_records(client(), &namespace.name, &run.uid).await.unwrap()), expected);

    let names: Vec<String> = (0..=39).map(|cycle| record_name(&run, RecordPart::Cycle(cycle))).collect();
    assert_eq!(
        soak_store::delete_records(client(), &namespace.name, &run.uid, &names).await.unwrap().count,
        39,
        "cycle 0 does not exist"
    );
    let left = parts(soak_store::read_records(client(), &namespace.name, &run.uid).await.unwrap());
    assert_eq!(left, [RecordPart::Cycle(40), RecordPart::Summary]);
    namespace.delete().await;
}

#[tokio::test]
async fn records_are_deleted_with_their_run() {
    let namespace = Namespace::create("records").await;
    let run = create_owner(&namespace).await;
    soak_store::store_record(namespace.client.clone(), &(&record(&run, 1, "")).into()).await.unwrap();
    namespace.runs().delete(&run.name, &DeleteParams::default()).await.unwrap();
    wait_for("the deletion of the record", || async {
        let left = soak_store::read_records(namespace.client.clone(), &namespace.name, &run.uid).await.ok()?;
        left.is_empty().then_some(())
    })
    .await;
    namespace.delete().await;
}

#[tokio::test]
async fn missing_and_terminating_namespaces_have_clear_errors() {
    let namespace = Namespace::create("records").await;
    let run = create_owner(&namespace).await;
    let error = soak_store::store_record(
        namespace.client.clone(),
        &(&record(&RunRef { namespace: "no-such-namespace".into(), ..run.clone() }, 1, "")).into(),
    )
    .await
    .unwrap_err();
    assert!(
        !error.is_transient() && error.to_string().contains("create the namespace no-such-namespace again"),
        "{error}"
    );

    let maps = maps(&namespace);
    let held = json!({"metadata": {"name": "held", "finalizers": ["test.soak.dev/hold"]}});
    maps.create(&PostParams::default(), &serde_json::from_value(held).unwrap()).await.unwrap();
    let namespaces: Api<k8s_openapi::api::core::v1::Namespace> = Api::all(namespace.client.clone());
    namespaces.delete(&namespace.name, &DeleteParams::default()).await.unwrap();
    let error = soak_store::store_record(namespace.client.clone(), &(&record(&run, 2, "")).into()).await.unwrap_err();
    let release = Patch::Merge(json!({"metadata": {"finalizers": null}}));
    maps.patch("held", &PatchParams::default(), &release).await.unwrap();
    assert!(!error.is_transient() && error.to_string().contains("is being deleted"), "{error}");
}
