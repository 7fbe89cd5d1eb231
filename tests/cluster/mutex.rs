//! `spec.mutex`: only one run with the same mutex executes at a time, even if the operator restarts.

use k8s_openapi::api::coordination::v1::Lease;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, phase, wait_for};
use soak_api::{SoakRun, checkpoint::RunPhase};

fn spec(seconds: u32) -> Value {
    json!({"mutex": {"name": "hubs"}, "phases": [{"name": "work", "steps": [{"name": "nap", "sleep": {"duration": format!("{seconds}s")}}]}]})
}

fn waits_for(run: &SoakRun, holder: &str) -> bool {
    let status = run.status.clone().unwrap_or_default();
    status.reason == "WaitingForMutex" && status.message.contains(&format!("run {holder},"))
}

#[tokio::test]
async fn runs_with_same_mutex_take_turns_after_operator_crash() {
    let namespace = Namespace::create("mutex").await;
    let operator = Operator::start(&namespace);
    namespace.create_run("first", spec(600)).await;
    namespace.wait_until("first", "started", |run| phase(run) == RunPhase::Running).await;
    namespace.create_run("second", spec(1)).await;
    namespace.wait_until("second", "waited for the mutex", |run| waits_for(run, "first")).await;
    operator.kill();
    let _operator = Operator::start(&namespace);
    // The third run shows that the restarted operator knows the holder.
    namespace.create_run("third", spec(1)).await;
    namespace.wait_until("third", "waited for the mutex", |run| waits_for(run, "first")).await;
    assert_eq!(phase(&namespace.runs().get("second").await.unwrap()), RunPhase::Validating);
    namespace.patch_run("first", json!({"abort": true})).await;
    let (one, other) = (namespace.wait_until_finished("second").await, namespace.wait_until_finished("third").await);
    let times = |run: &SoakRun| {
        let status = run.status.clone().unwrap();
        assert_eq!(status.phase, RunPhase::Succeeded);
        (status.started_at.unwrap(), status.finished_at.unwrap())
    };
    let (one, other) = (times(&one), times(&other));
    assert!(one.1 <= other.0 || other.1 <= one.0, "both runs executed at the same time: {one:?} {other:?}");
    let leases: Api<Lease> = Api::namespaced(namespace.client.clone(), &namespace.name);
    wait_for("the deletion of the lease", || async {
        leases.get_opt("soak-mutex-hubs").await.unwrap().is_none().then_some(())
    })
    .await;
    namespace.delete().await;
}

#[tokio::test]
async fn mutex_of_deleted_run_is_released() {
    let namespace = Namespace::create("mutex").await;
    let operator = Operator::start(&namespace);
    namespace.create_run("first", spec(600)).await;
    let first = namespace.wait_until("first", "started", |run| phase(run) == RunPhase::Running).await;
    operator.kill();
    // Another client removes the finalizer, so that the operator can't clean up.
    namespace
        .runs()
        .patch("first", &PatchParams::default(), &Patch::Merge(json!({"metadata": {"finalizers": null}})))
        .await
        .unwrap();
    namespace.runs().delete("first", &DeleteParams::background()).await.unwrap();
    wait_for("the deletion of the run", || async {
        namespace.runs().get_opt("first").await.unwrap().is_none().then_some(())
    })
    .await;
    assert!(first.uid().is_some());
    let _operator = Operator::start(&namespace);
    namespace.create_run("second", spec(1)).await;
    assert_eq!(phase(&namespace.wait_until_finished("second").await), RunPhase::Succeeded);
    namespace.delete().await;
}
