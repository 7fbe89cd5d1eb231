//! Attacks on records in an object store, which serve as evidence.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, PostParams},
};
use serde_json::{Value, json};

use crate::support::{
    Namespace, Operator,
    bucket::{Bucket, Fault, SECRET},
    wait_for,
};
use soak_api::{
    SoakRun,
    names::{condition_type::RECORDS_STORED, label},
    records::{RunRef, digest},
};
use soak_store::{RECORD_KEY, RecordPart, record_name};

/// Replaces the ConfigMap of a record with one that has another duration and a correct digest.
async fn forge(namespace: &Namespace, run: &SoakRun, cycle: u32) {
    let run_ref =
        RunRef { name: run.name_any(), namespace: namespace.name.clone(), uid: run.uid().unwrap(), attempt: 1 };
    let name = record_name(&run_ref, RecordPart::Cycle(cycle));
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let mut map = maps.get(&name).await.unwrap();
    let data = map.data.as_mut().unwrap();
    let mut record: Value = serde_json::from_str(&data[RECORD_KEY]).unwrap();
    record["seconds"] = json!(12_345.0);
    data.insert(RECORD_KEY.into(), record.to_string());
    map.annotations_mut().insert(label::DIGEST.into(), digest(&record.to_string()));
    (map.metadata.uid, map.metadata.resource_version) = (None, None);
    maps.delete(&name, &DeleteParams::default()).await.unwrap();
    maps.create(&PostParams::default(), &map).await.unwrap();
}

/// Tenants can write the ConfigMaps in which records wait for the object store.
#[tokio::test]
async fn forged_record_is_not_uploaded_to_object_store() {
    let namespace = Namespace::create("hostile-records").await;
    let bucket = Bucket::start("forged").await;
    bucket.create_secret(&namespace, SECRET).await;
    let _operator = Operator::start(&namespace);
    let mut store = bucket.spec();
    store["maxPendingRecords"] = json!(2);
    let phases = json!([{"name": "rest", "steps": [{"name": "s", "sleep": {"duration": "0s"}}]}]);
    let spec = json!({"cycles": 20, "cooldown": "300ms", "results": {"objectStore": store}, "phases": phases});
    namespace.create_run("forged", spec).await;
    let pending = |run: &SoakRun| run.status.clone().unwrap_or_default().records.pending_upload;
    namespace
        .wait_until("forged", "stored a record", |run| run.status.as_ref().is_some_and(|it| it.cycles.completed > 0))
        .await;
    bucket.set_fault(Fault::Closed);
    let run = namespace.wait_until("forged", "paused", |run| pending(run).len() == 2).await;
    let cycle = pending(&run)[1].record.cycle;
    forge(&namespace, &run, cycle).await;
    bucket.set_fault(Fault::None);
    wait_for("the report of the forged record", || async {
        let status = namespace.runs().get("forged").await.ok()?.status?;
        let condition = status.conditions.into_iter().find(|condition| condition.type_ == RECORDS_STORED)?;
        condition.message.contains("no longer has the record").then_some(())
    })
    .await;
    let stored = bucket.cycle_records(&run);
    assert!(stored.iter().any(|record| record["cycle"] == cycle - 1), "the record before it is uploaded");
    assert!(stored.iter().all(|record| record["seconds"] != json!(12_345.0)), "the forged record is in the store");
    namespace.delete().await;
}
