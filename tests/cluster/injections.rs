//! Injections: the fault takes effect, and the operator reverts it in all situations.

use std::time::Duration;

use chrono::Utc;
use k8s_openapi::api::{
    core::v1::{ConfigMap, Pod},
    networking::v1::NetworkPolicy,
};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams, Patch, PatchParams, PostParams},
};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::support::{Namespace, Operator, is_running, script, wait_for, watch_until};
use soak_api::{
    FailureInjection,
    status::injection::{EntryState, InjectionPhase, RevertAction},
};

/// Creates a namespace that allows injections, with the permissions that they need.
pub async fn create_namespace() -> Namespace {
    let namespace = Namespace::create("inject").await;
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace.name, "labels": {"soak.dev/injection": "allowed"}}}))
        .await;
    namespace
        .allow(
            "inject",
            json!([
                {"apiGroups": [""], "resources": ["pods", "configmaps"], "verbs": ["get", "list", "watch", "create", "delete", "patch"]},
                {"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["get", "list", "watch", "patch"]},
                {"apiGroups": ["soak.dev"], "resources": ["failureinjections"], "verbs": ["get", "list", "watch", "create", "delete", "patch"]},
            ]),
        )
        .await;
    namespace
}

pub fn start_operator(namespace: &Namespace) -> Operator {
    Operator::start_in_namespace(namespace, &operator_namespace(namespace), &[])
}

/// Returns the name of the operator's namespace. Only the test of the kill switch creates it.
fn operator_namespace(namespace: &Namespace) -> String {
    format!("{}-operator", namespace.name)
}

pub fn injections(namespace: &Namespace) -> Api<FailureInjection> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

pub async fn inject(namespace: &Namespace, name: &str, mut spec: Value) -> FailureInjection {
    spec["serviceAccountName"] = json!("soak");
    let injection = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": name}, "spec": spec});
    injections(namespace).create(&PostParams::default(), &serde_json::from_value(injection).unwrap()).await.unwrap()
}

pub async fn wait_until(namespace: &Namespace, name: &str, phase: InjectionPhase) -> FailureInjection {
    let has_phase = |injection: &FailureInjection| {
        let current = injection.status.as_ref().map_or_default(|it| it.phase);
        assert!(
            current == phase || !current.is_final(),
            "{name} finished in another phase: {:#}",
            json!(injection.status)
        );
        current == phase
    };
    let found = watch_until(injections(namespace), name, has_phase).await;
    found.unwrap_or_else(|last| panic!("{name} never reached {phase:?}: {:#}", json!(last.map(|it| it.status))))
}

async fn wait_until_deleted(namespace: &Namespace, name: &str) {
    let api = injections(namespace);
    wait_for(&format!("the deletion of injection {name}"), || async {
        api.get_opt(name).await.ok()?.is_none().then_some(())
    })
    .await;
}

fn maps(namespace: &Namespace) -> Api<ConfigMap> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

async fn create_map(namespace: &Namespace, name: &str) -> ConfigMap {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "labels": {"app": name}}, "data": {"mode": "good", "other": "1"}});
    serde_json::from_value(namespace.apply(map).await).unwrap()
}

async fn mode(namespace: &Namespace, name: &str) -> Option<String> {
    maps(namespace).get(name).await.unwrap().data.unwrap().get("mode").cloned()
}

fn map_fault(name: &str, duration: &str) -> Value {
    json!({
        "target": {"apiVersion": "v1", "kind": "ConfigMap", "name": name},
        "patch": {"patch": {"data": {"mode": "bad", "extra": "x"}}}, "duration": duration,
    })
}

fn states(injection: &FailureInjection) -> Vec<EntryState> {
    injection.status.iter().flat_map(|status| &status.journal).map(|entry| entry.state).collect()
}

#[tokio::test]
async fn patch_is_journaled_and_reverted() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let before = create_map(&namespace, "settings").await;
    inject(&namespace, "patch", map_fault("settings", "15s")).await;
    let injected = wait_until(&namespace, "patch", InjectionPhase::Injected).await;
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("bad"));
    let status = injected.status.unwrap();
    assert_eq!(status.journal[0].target.uid, before.uid().unwrap());
    assert!(injected.metadata.finalizers.unwrap_or_default().contains(&"soak.dev/cleanup".to_owned()));
    let recovered = wait_until(&namespace, "patch", InjectionPhase::Recovered).await;
    assert_eq!(states(&recovered), [EntryState::Reverted]);
    let after = maps(&namespace).get("settings").await.unwrap();
    assert_eq!(after.data, before.data);
    let status = recovered.status.unwrap();
    let active = (status.reverted_at.unwrap() - status.injected_at.unwrap()).as_seconds_f64();
    assert!(active >= 15.0, "the fault lasted only {active} s");
    let change =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"mode": "better"}});
    let applied = maps(&namespace).patch("settings", &PatchParams::apply("test"), &Patch::Apply(change)).await;
    assert!(applied.is_ok(), "the operator still owns the restored fields: {applied:?}");
    wait_for("the removal of the finalizer", || async {
        injections(&namespace).get("patch").await.ok()?.finalizers().is_empty().then_some(())
    })
    .await;
    namespace.delete().await;
}

#[tokio::test]
async fn changes_of_other_clients_remain_after_revert() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    inject(&namespace, "patch", map_fault("settings", "15s")).await;
    wait_until(&namespace, "patch", InjectionPhase::Injected).await;
    let theirs = Patch::Merge(json!({"data": {"mode": "theirs", "new": "2"}}));
    maps(&namespace).patch("settings", &PatchParams::default(), &theirs).await.unwrap();
    wait_until(&namespace, "patch", InjectionPhase::Recovered).await;
    let data = maps(&namespace).get("settings").await.unwrap().data.unwrap();
    assert_eq!(
        json!(data),
        json!({"mode": "theirs", "other": "1", "new": "2"}),
        "only the unchanged field is reverted"
    );
    namespace.delete().await;
}

#[tokio::test]
async fn concurrent_writes_do_not_delay_revert() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    inject(&namespace, "patch", map_fault("settings", "15s")).await;
    wait_until(&namespace, "patch", InjectionPhase::Injected).await;
    let mut writers = JoinSet::new();
    for writer in 0..8 {
        let maps = maps(&namespace);
        writers.spawn(async move {
            for count in 0..u64::MAX {
                let theirs = Patch::Merge(json!({"data": {"other": format!("{writer} {count}")}}));
                maps.patch("settings", &PatchParams::default(), &theirs).await.unwrap();
            }
        });
    }
    let recovered = wait_until(&namespace, "patch", InjectionPhase::Recovered).await;
    writers.shutdown().await;
    let status = recovered.status.unwrap();
    let delay = (status.reverted_at.unwrap() - status.deadline.unwrap()).as_seconds_f64();
    assert!(delay < 10.0, "the fault was reverted {delay} s after its deadline");
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("good"));
    namespace.delete().await;
}

#[tokio::test]
async fn restarted_operator_reverts_fault_after_deadline() {
    let namespace = create_namespace().await;
    let first = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    inject(&namespace, "patch", map_fault("settings", "15s")).await;
    wait_until(&namespace, "patch", InjectionPhase::Injected).await;
    first.kill();
    let deadline = injections(&namespace).get("patch").await.unwrap().status.unwrap().deadline.unwrap();
    wait_for("the deadline", || async { (Utc::now() > deadline + Duration::from_secs(1)).then_some(()) }).await;
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("bad"), "no operator reverts the fault");
    let _second = start_operator(&namespace);
    wait_until(&namespace, "patch", InjectionPhase::Recovered).await;
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("good"));
    namespace.delete().await;
}

#[tokio::test]
async fn restarted_operator_checks_fault_and_effect_after_deadline() {
    let namespace = create_namespace().await;
    let first = start_operator(&namespace);
    let signal = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "signal"});
    let cases = [("active", "Recovered"), ("restored", "TargetModified")];
    for (name, _) in cases {
        let mut spec = map_fault(name, "10s");
        spec["effect"] = json!({"objectRef": signal, "successCondition": "object != null"});
        create_map(&namespace, name).await;
        inject(&namespace, name, spec).await;
    }
    for (name, _) in cases {
        wait_until(&namespace, name, InjectionPhase::Injected).await;
    }
    first.kill();
    let deadline = Utc::now() + Duration::from_secs(11);
    let restore = Patch::Merge(json!({"data": {"mode": "good", "extra": null}}));
    maps(&namespace).patch("restored", &PatchParams::default(), &restore).await.unwrap();
    create_map(&namespace, "signal").await;
    wait_for("the deadline", || async { (Utc::now() > deadline).then_some(()) }).await;
    let _second = start_operator(&namespace);
    for (name, reason) in cases {
        assert_eq!(wait_until(&namespace, name, InjectionPhase::Recovered).await.status.unwrap().reason, reason);
    }
    namespace.delete().await;
}

#[tokio::test]
async fn created_object_is_deleted_after_client_has_removed_its_labels() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let manifest =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "fault"}, "data": {"mode": "bad"}});
    let resource = json!({"manifest": manifest, "successCondition": "!has(object.metadata.labels)"});
    inject(&namespace, "create", json!({"resource": resource, "duration": "1h"})).await;
    wait_for("the UID in the journal", || async {
        let entry = injections(&namespace).get("create").await.ok()?.status?.journal.pop()?;
        matches!(entry.revert, RevertAction::Created(created) if !created.object.uid.is_empty()).then_some(())
    })
    .await;
    maps(&namespace)
        .replace("fault", &PostParams::default(), &serde_json::from_value(manifest).unwrap())
        .await
        .unwrap();
    wait_until(&namespace, "create", InjectionPhase::Injected).await;
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(&namespace).patch("create", &PatchParams::default(), &abort).await.unwrap();
    wait_until(&namespace, "create", InjectionPhase::Recovered).await;
    assert_eq!(maps(&namespace).get_opt("fault").await.unwrap(), None);
    namespace.delete().await;
}

#[tokio::test]
async fn network_policy_is_rejected_if_cluster_does_not_enforce_it() {
    let namespace = create_namespace().await;
    let rule = json!({"apiGroups": ["networking.k8s.io"], "resources": ["networkpolicies"], "verbs": ["*"]});
    namespace.allow("policies", json!([rule])).await;
    let arguments = ["--network-policy-enforced=false"];
    let _operator = Operator::start_in_namespace(&namespace, &operator_namespace(&namespace), &arguments);
    let container =
        json!({"name": "web", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sleep", "600"]});
    let spec = json!({"terminationGracePeriodSeconds": 0, "containers": [container]});
    let metadata = json!({"name": "web", "labels": {"app": "web"}});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})).await;
    wait_for("the pod", || async {
        namespace.pods().get("web").await.ok()?.status?.phase.filter(|it| it == "Running")
    })
    .await;
    let target = json!({"apiVersion": "v1", "kind": "Pod", "name": "web"});
    inject(&namespace, "isolate", json!({"target": target, "network": {"mode": "NetworkPolicy"}, "duration": "1h"}))
        .await;
    let message = wait_until(&namespace, "isolate", InjectionPhase::Failed).await.status.unwrap().message;
    assert!(message.contains("this cluster does not enforce NetworkPolicies"), "{message}");
    namespace.delete().await;
}

/// Returns the status of an injection after its first search for targets. Before that, the reason is empty or `Pending`.
async fn wait_for_reason(namespace: &Namespace, name: &str) -> soak_api::FailureInjectionStatus {
    wait_for("a reason", || async {
        injections(namespace).get(name).await.ok()?.status.filter(|it| !["", "Pending"].contains(&it.reason.as_str()))
    })
    .await
}

/// Simulates a leader that was paused just before it created the injection.
#[tokio::test]
async fn injection_of_finished_step_attempt_injects_no_fault() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
    let template = json!({"target": target, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s"});
    let steps =
        json!([{"name": "fault", "inject": {"template": template}}, {"name": "rest", "sleep": {"duration": "1h"}}]);
    namespace.create_run("run", json!({"cycles": 1, "phases": [{"name": "p", "steps": steps}]})).await;
    namespace.wait_until("run", "the second step", |run| is_running(run, "rest")).await;
    let api = injections(&namespace);
    let mut late = api.list(&ListParams::default()).await.unwrap().items.remove(0);
    (late.metadata.name, late.metadata.resource_version) = (Some("late".into()), None);
    api.create(&PostParams::default(), &late).await.unwrap();
    let status = wait_for_reason(&namespace, "late").await;
    assert_eq!((status.phase, status.reason.as_str()), (InjectionPhase::Pending, "StepNotActive"));
    namespace.delete().await;
}

#[tokio::test]
async fn fault_is_not_injected_if_run_was_aborted_while_operator_was_down() {
    let namespace = create_namespace().await;
    let operator = start_operator(&namespace);
    let names = ["a", "b", "c", "d", "e", "f"];
    let api = injections(&namespace);
    for name in names {
        let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": name});
        let steps =
            json!([{"name": "fault", "inject": {"template": {"target": target, "delete": {}, "onNoTarget": "Wait"}}}]);
        namespace.create_run(name, json!({"cycles": 1, "phases": [{"name": "p", "steps": steps}]})).await;
    }
    wait_for("the injections", || async {
        let all = api.list(&ListParams::default()).await.unwrap().items;
        let waiting = all.iter().filter_map(|it| it.status.as_ref()).filter(|it| it.reason == "NoMatchingTarget");
        (waiting.count() == names.len()).then_some(())
    })
    .await;
    drop(operator);
    for name in names {
        create_map(&namespace, name).await;
        let abort = Patch::Merge(json!({"spec": {"abort": true}}));
        namespace.runs().patch(name, &PatchParams::default(), &abort).await.unwrap();
    }
    let _operator = start_operator(&namespace);
    for name in names {
        namespace.wait_until(name, "its end", |run| run.status.as_ref().is_some_and(|it| it.phase.is_final())).await;
        assert!(maps(&namespace).get_opt(name).await.unwrap().is_some(), "{name}");
    }
    namespace.delete().await;
}

#[tokio::test]
async fn fault_of_job_fails_with_job_and_ends_with_its_pods() {
    let namespace = create_namespace().await;
    namespace.allow("jobs", json!([{"apiGroups": ["batch"], "resources": ["jobs"], "verbs": ["*"]}])).await;
    let _operator = start_operator(&namespace);
    for (name, script) in [("fails", "exit 1"), ("succeeds", "true"), ("runs", "sleep 600")] {
        let container = json!({"name": "c", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sh", "-c", script]});
        let pod =
            json!({"spec": {"restartPolicy": "Never", "terminationGracePeriodSeconds": 3, "containers": [container]}});
        let manifest = json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"backoffLimit": 0, "ttlSecondsAfterFinished": 0, "template": pod}});
        inject(&namespace, name, json!({"resource": {"manifest": manifest}, "duration": "1h"})).await;
    }
    wait_until(&namespace, "fails", InjectionPhase::Failed).await;
    assert_eq!(wait_until(&namespace, "succeeds", InjectionPhase::Recovered).await.status.unwrap().reason, "Recovered");
    let pods = || async { namespace.pods().list(&ListParams::default()).await.unwrap().items };
    wait_for("the pod of the last Job", || async { pods().await.pop()?.status?.phase.filter(|it| it == "Running") })
        .await;
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(&namespace).patch("runs", &PatchParams::default(), &abort).await.unwrap();
    wait_until(&namespace, "runs", InjectionPhase::Recovered).await;
    assert_eq!(pods().await, []);
    namespace.delete().await;
}

#[tokio::test]
async fn restored_object_belongs_to_restored_owner() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let uid = create_map(&namespace, "owner").await.uid();
    let owners = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": uid}]);
    namespace
        .apply(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "owned", "ownerReferences": owners}}),
        )
        .await;
    for (name, duration, phase) in
        [("owned", "1h", InjectionPhase::Injected), ("owner", "1s", InjectionPhase::Recovered)]
    {
        let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": name});
        inject(&namespace, name, json!({"target": target, "delete": {"restore": true}, "duration": duration})).await;
        wait_until(&namespace, name, phase).await;
    }
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(&namespace).patch("owned", &PatchParams::default(), &abort).await.unwrap();
    wait_until(&namespace, "owned", InjectionPhase::Recovered).await;
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let (owner, dependent) = (maps.get("owner").await.unwrap(), maps.get("owned").await.unwrap());
    assert_eq!(Some(dependent.owner_references()[0].uid.clone()), owner.uid());
    namespace.delete().await;
}

#[tokio::test]
async fn server_side_apply_can_remove_fields_after_revert() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    for (kind, fault) in [("delete", json!({"restore": true})), ("patch", json!({"patch": {"data": {"other": "2"}}}))] {
        create_map(&namespace, kind).await;
        let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": kind});
        inject(&namespace, kind, json!({"target": target, kind: fault, "duration": "1s"})).await;
        wait_until(&namespace, kind, InjectionPhase::Recovered).await;
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": kind}, "data": {"mode": "new"}});
        assert_eq!(namespace.apply(map).await["data"], json!({"mode": "new"}), "{kind}");
    }
    namespace.delete().await;
}

#[tokio::test]
async fn revert_replaces_broken_pod_of_stateful_set() {
    let namespace = create_namespace().await;
    let rule =
        json!({"apiGroups": ["apps"], "resources": ["statefulsets"], "verbs": ["get", "list", "watch", "patch"]});
    namespace.allow("sets", json!([rule])).await;
    let _operator = start_operator(&namespace);
    let (labels, containers) = (json!({"app": "db"}), json!([{"name": "db", "image": "localhost/pause:1"}]));
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": containers}});
    let spec = json!({"selector": {"matchLabels": labels}, "template": template});
    namespace
        .apply(json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}))
        .await;
    let pods = Api::<Pod>::namespaced(namespace.client.clone(), &namespace.name);
    let has_phase = async |phase: &str| (pods.get("db-0").await.ok()?.status?.phase? == phase).then_some(());
    wait_for("the first pod", || has_phase("Running")).await;
    let target = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db"});
    let patch = json!({"patch": {"spec": {"template": {"spec": {"nodeSelector": {"zone": "none"}}}}}});
    inject(&namespace, "zone", json!({"target": target, "patch": patch, "duration": "10m"})).await;
    wait_for("a pod that can't be scheduled", || async { pods.get("db-0").await.ok()?.spec?.node_selector }).await;
    injections(&namespace).delete("zone", &DeleteParams::default()).await.unwrap();
    wait_for("the replacement of the pod", || has_phase("Running")).await;
    wait_until_deleted(&namespace, "zone").await;
    namespace.delete().await;
}

#[tokio::test]
async fn fault_waits_if_role_could_not_be_restored() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let (group, verbs) = ("rbac.authorization.k8s.io", ["get", "list", "create", "patch", "delete"]);
    namespace.allow("roles", json!([{"apiGroups": [group], "resources": ["roles"], "verbs": verbs}])).await;
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["delete"]}]);
    let version = format!("{group}/v1");
    namespace.apply(json!({"apiVersion": version, "kind": "Role", "metadata": {"name": "app"}, "rules": rules})).await;
    let target = json!({"apiVersion": version, "kind": "Role", "name": "app"});
    let patch = json!({"type": "Merge", "patch": {"rules": []}});
    for (kind, fault) in [("delete", json!({"restore": true})), ("patch", patch)] {
        inject(&namespace, kind, json!({"target": target, kind: fault, "duration": "1s"})).await;
        wait_for("the missing permission", || async {
            let status = injections(&namespace).get(kind).await.ok()?.status?;
            assert_eq!(status.phase, InjectionPhase::Pending, "{status:#?}");
            status.message.contains("attempting to grant").then_some(())
        })
        .await;
    }
    namespace.delete().await;
}

#[tokio::test]
async fn effect_whose_probe_never_responds_delays_fault() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
    let effect = json!({"probe": {"url": "http://127.0.0.1:1", "successCondition": "response.status != 200"}});
    let spec = json!({"target": target, "delete": {"restore": true}, "duration": "1h", "effect": effect});
    inject(&namespace, "typo", spec).await;
    assert_eq!(wait_for_reason(&namespace, "typo").await.phase, InjectionPhase::Pending);
    namespace.delete().await;
}

#[tokio::test]
async fn changed_network_policy_ends_fault() {
    let namespace = create_namespace().await;
    let rule = json!({"apiGroups": ["networking.k8s.io"], "resources": ["networkpolicies"], "verbs": ["get", "create", "delete"]});
    namespace.allow("policies", json!([rule])).await;
    let _operator = start_operator(&namespace);
    let manifest = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"},
        "spec": {"podSelector": {}, "policyTypes": ["Ingress"]},
    });
    inject(&namespace, "deny", json!({"resource": {"manifest": manifest}, "duration": "1h"})).await;
    wait_until(&namespace, "deny", InjectionPhase::Injected).await;
    let policies: Api<NetworkPolicy> = Api::namespaced(namespace.client.clone(), &namespace.name);
    policies.patch("deny", &PatchParams::default(), &Patch::Merge(json!({"spec": {"ingress": [{}]}}))).await.unwrap();
    let status = wait_for("the end of the injection", || async {
        injections(&namespace).get("deny").await.ok()?.status.filter(|status| status.phase.is_final())
    })
    .await;
    assert_eq!(status.reason, "TargetModified", "{}", status.message);
    assert_eq!(policies.get_opt("deny").await.unwrap(), None);
    namespace.delete().await;
}

#[tokio::test]
async fn deleted_object_returns_after_other_fault_has_used_its_name() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
    let delete = json!({"target": target, "delete": {"restore": true}, "duration": "1h"});
    inject(&namespace, "delete", delete.clone()).await;
    wait_until(&namespace, "delete", InjectionPhase::Injected).await;
    let manifest =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"mode": "bad"}});
    let resource = json!({"manifest": manifest, "failureCondition": "object.data.mode == 'paused'"});
    inject(&namespace, "create", json!({"resource": resource, "duration": "1h"})).await;
    wait_until(&namespace, "create", InjectionPhase::Injected).await;
    inject(&namespace, "again", delete).await;
    assert_eq!(wait_until(&namespace, "again", InjectionPhase::Failed).await.status.unwrap().reason, "Conflict");

    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(&namespace).patch("delete", &PatchParams::default(), &abort).await.unwrap();
    wait_until(&namespace, "delete", InjectionPhase::Reverting).await;
    let pause = Patch::Merge(json!({"data": {"mode": "paused"}}));
    maps(&namespace).patch("settings", &PatchParams::default(), &pause).await.unwrap();
    let created = wait_until(&namespace, "create", InjectionPhase::Failed).await;
    assert_eq!(created.status.unwrap().reason, "ConditionFailed");
    wait_until(&namespace, "delete", InjectionPhase::Recovered).await;
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("good"));
    namespace.delete().await;
}

#[tokio::test]
async fn deleted_injection_is_reverted_first() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    inject(&namespace, "patch", map_fault("settings", "1h")).await;
    wait_until(&namespace, "patch", InjectionPhase::Injected).await;
    injections(&namespace).delete("patch", &DeleteParams::default()).await.unwrap();
    wait_until_deleted(&namespace, "patch").await;
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("good"));
    namespace.delete().await;
}

#[tokio::test]
async fn deleted_or_recreated_target_is_not_changed() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    for name in ["deleted", "recreated"] {
        create_map(&namespace, name).await;
        inject(&namespace, name, map_fault(name, "15s")).await;
        wait_until(&namespace, name, InjectionPhase::Injected).await;
        maps(&namespace).delete(name, &DeleteParams::default()).await.unwrap();
    }
    let recreated =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "recreated"}, "data": {"mode": "bad"}});
    namespace.apply(recreated).await;
    for name in ["deleted", "recreated"] {
        assert_eq!(
            states(&wait_until(&namespace, name, InjectionPhase::Recovered).await),
            [EntryState::TargetDeleted],
            "{name}"
        );
    }
    assert_eq!(mode(&namespace, "recreated").await.as_deref(), Some("bad"), "the new object belongs to another client");
    namespace.delete().await;
}

#[tokio::test]
async fn namespace_with_active_injection_can_be_deleted() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    inject(&namespace, "patch", map_fault("settings", "1h")).await;
    wait_until(&namespace, "patch", InjectionPhase::Injected).await;
    namespace.request_deletion().await;
    let Namespace { client, name } = namespace;
    let all: Api<k8s_openapi::api::core::v1::Namespace> = Api::all(client);
    wait_for("the deletion of the namespace", || async { all.get_opt(&name).await.ok()?.is_none().then_some(()) })
        .await;
}

#[tokio::test]
async fn second_injection_on_same_field_waits() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    inject(&namespace, "first", map_fault("settings", "10s")).await;
    wait_until(&namespace, "first", InjectionPhase::Injected).await;
    let mut other = map_fault("settings", "1s");
    other["patch"]["patch"]["data"]["mode"] = json!("worse");
    inject(&namespace, "second", other).await;
    inject(&namespace, "same", map_fault("settings", "1s")).await;
    let mut partly = map_fault("settings", "1s");
    partly["patch"]["patch"] = json!({"data": {"mode": "bad", "other": "2"}});
    inject(&namespace, "partly", partly).await;
    let waits = wait_for("the reason why the second injection waits", || async {
        let status = injections(&namespace).get("second").await.ok()?.status?;
        (status.reason == "Conflict").then_some(status)
    })
    .await;
    assert!(waits.message.contains("first"), "{}", waits.message);
    assert!(waits.journal.is_empty(), "a waiting injection changes nothing");
    let first = wait_until(&namespace, "first", InjectionPhase::Recovered).await.status.unwrap();
    let second = wait_until(&namespace, "second", InjectionPhase::Recovered).await.status.unwrap();
    assert!(second.journaled_at.unwrap() >= first.reverted_at.unwrap());
    // `same` sets the same value as the first injection, and `partly` also changes another field.
    for name in ["same", "partly"] {
        let status = wait_until(&namespace, name, InjectionPhase::Recovered).await.status.unwrap();
        assert!(status.journaled_at.unwrap() >= first.reverted_at.unwrap(), "{name}");
        let RevertAction::Fields { fields, .. } = &status.journal[0].revert else { panic!("{status:#?}") };
        assert!(fields.iter().any(|it| it.path == "/data/mode" && it.before != it.after), "{name}: {fields:?}");
    }
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("good"));
    namespace.delete().await;
}

#[tokio::test]
async fn kill_switch_reverts_active_injections_and_blocks_new_ones() {
    let namespace = create_namespace().await;
    let operator_namespace = operator_namespace(&namespace);
    namespace.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": operator_namespace}})).await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    inject(&namespace, "active", map_fault("settings", "1h")).await;
    wait_until(&namespace, "active", InjectionPhase::Injected).await;
    let switches: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &operator_namespace);
    let switch = json!({"metadata": {"name": "soak-kill-switch"}, "data": {"halt": "true", "reason": "release day"}});
    switches.create(&PostParams::default(), &serde_json::from_value(switch).unwrap()).await.unwrap();
    let halted = wait_until(&namespace, "active", InjectionPhase::Recovered).await;
    assert_eq!(halted.status.unwrap().reason, "Halted");
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("good"));
    inject(&namespace, "later", map_fault("settings", "500ms")).await;
    wait_for("the reason why the later injection waits", || async {
        let status = injections(&namespace).get("later").await.ok()?.status?;
        (status.reason == "Halted" && status.message.contains("release day")).then_some(())
    })
    .await;
    switches.delete("soak-kill-switch", &DeleteParams::default()).await.unwrap();
    wait_until(&namespace, "later", InjectionPhase::Recovered).await;
    let all: Api<k8s_openapi::api::core::v1::Namespace> = Api::all(namespace.client.clone());
    all.delete(&operator_namespace, &DeleteParams::background()).await.unwrap();
    namespace.delete().await;
}

#[tokio::test]
async fn pod_kill_selects_pods_by_seed_and_measures_recovery() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let mut template = script("trap 'exit 0' TERM; while true; do sleep 0.1; done")["template"].clone();
    template["metadata"] = json!({"labels": {"app": "web"}});
    let container = json!({"name": "web", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sh", "-c", "trap 'exit 0' TERM; while true; do sleep 0.1; done"]});
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
        "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"terminationGracePeriodSeconds": 2, "containers": [container]}}},
    });
    namespace.apply(deployment).await;
    let ready = || async {
        let pods = namespace.pods().list(&ListParams::default().labels("app=web")).await.ok()?.items;
        let ready = |pod: &&Pod| {
            pod.status
                .iter()
                .flat_map(|status| status.conditions.iter().flatten())
                .any(|it| it.type_ == "Ready" && it.status == "True")
        };
        let names: Vec<String> = pods.iter().filter(ready).map(ResourceExt::name_any).collect();
        (names.len() == 3).then_some(names)
    };
    let before = wait_for("three pods", ready).await;
    let kill = json!({
        "target": {"selector": {"matchLabels": {"app": "web"}}, "count": 2}, "podKill": {"force": true}, "seed": 7,
        "recovery": {"objectRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "successCondition": "object.?status.?readyReplicas.orValue(0) == 3"},
    });
    let mut preview = kill.clone();
    preview["dryRun"] = json!(true);
    inject(&namespace, "preview", preview).await;
    let preview = wait_until(&namespace, "preview", InjectionPhase::Skipped).await.status.unwrap();
    assert_eq!((preview.preview.len(), preview.matched_targets), (2, Some(3)));
    assert_eq!(wait_for("three pods", ready).await, before, "a dry run changes nothing");
    inject(&namespace, "kill", kill).await;
    let killed = wait_until(&namespace, "kill", InjectionPhase::Recovered).await.status.unwrap();
    assert_eq!(killed.preview, preview.preview, "the same seed selects the same pods");
    assert!(killed.time_to_recover_seconds.is_some_and(|seconds| seconds > 0.0), "{killed:?}");
    let after = wait_for("three pods", ready).await;
    assert_eq!(after.iter().filter(|name| before.contains(name)).count(), 1, "{before:?} became {after:?}");
    namespace.delete().await;
}

#[tokio::test]
async fn invalid_injections_fail_with_clear_message() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
    for (name, spec, reason, message) in [
        (
            "no-duration",
            json!({"target": target, "patch": {"patch": {"data": {"mode": "x"}}}}),
            "InvalidSpec",
            "spec.duration",
        ),
        ("no-target", json!({"patch": {"patch": {}}, "duration": "1s"}), "InvalidSpec", "spec.target"),
        (
            "no-replicas",
            json!({"target": target, "scale": {"replicas": 0}, "duration": "1s"}),
            "InvalidSpec",
            "has no field spec.replicas",
        ),
        (
            "no-change",
            json!({"target": target, "patch": {"patch": {"data": {"mode": "good"}}}, "duration": "1s"}),
            "NoChange",
            "would not change",
        ),
        (
            "no-match",
            json!({"target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "none"}, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s"}),
            "NoMatchingTarget",
            "ConfigMap",
        ),
        (
            "no-kind",
            json!({"target": {"apiVersion": "x.example/v1", "kind": "Nothing", "name": "none"}, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s"}),
            "NotFound",
            "Nothing",
        ),
        (
            "refused",
            json!({"target": target, "patch": {"patch": {"data": {"mode": 7}}}, "duration": "1s"}),
            "Invalid",
            "ConfigMap.data",
        ),
        (
            "protected",
            json!({"target": {"apiVersion": "v1", "kind": "ConfigMap", "namespace": "kube-system", "selector": {"matchLabels": {"a": "b"}}}, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s"}),
            "DeniedByPolicy",
            "protected",
        ),
        (
            "not-allowed",
            json!({"target": {"apiVersion": "v1", "kind": "ConfigMap", "namespace": "default", "selector": {"matchLabels": {"a": "b"}}}, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s"}),
            "DeniedByPolicy",
            "soak.dev/injection=allowed",
        ),
        (
            "expression",
            json!({"target": {"apiVersion": "v1", "kind": "ConfigMap", "filter": "object.metadata.nme ="}, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s"}),
            "InvalidSpec",
            "spec.target.filter",
        ),
    ] {
        inject(&namespace, name, spec).await;
        let status = wait_until(&namespace, name, InjectionPhase::Failed).await.status.unwrap();
        assert_eq!(status.reason, reason, "{name}: {}", status.message);
        assert!(status.message.contains(message), "{name}: {}", status.message);
        assert!(status.journal.is_empty(), "{name}");
    }
    inject(&namespace, "skipped", json!({"target": {"apiVersion": "v1", "kind": "ConfigMap", "selector": {"matchLabels": {"no": "such"}}}, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s", "onNoTarget": "Skip"})).await;
    wait_until(&namespace, "skipped", InjectionPhase::Skipped).await;
    assert_eq!(mode(&namespace, "settings").await.as_deref(), Some("good"));
    namespace.delete().await;
}

#[tokio::test]
async fn deleted_object_is_restored_and_created_object_is_deleted() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let before = create_map(&namespace, "settings").await;
    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
    inject(&namespace, "delete", json!({"target": target, "delete": {"restore": true}, "duration": "15s"})).await;
    wait_until(&namespace, "delete", InjectionPhase::Injected).await;
    assert!(maps(&namespace).get_opt("settings").await.unwrap().is_none());
    wait_until(&namespace, "delete", InjectionPhase::Recovered).await;
    let after = maps(&namespace).get("settings").await.unwrap();
    assert_eq!((after.data, after.metadata.labels), (before.data, before.metadata.labels));

    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "experiment"}, "data": {"phase": "Waiting"}});
    let spec = json!({"resource": {"manifest": manifest, "successCondition": "object.data.phase == 'Running'"}, "duration": "1s"});
    inject(&namespace, "external", spec).await;
    let created = wait_for("the experiment", || async { maps(&namespace).get_opt("experiment").await.ok()? }).await;
    assert_eq!(
        created.labels()["soak.dev/injection-uid"],
        injections(&namespace).get("external").await.unwrap().uid().unwrap()
    );
    let running = Patch::Merge(json!({"data": {"phase": "Running"}}));
    maps(&namespace).patch("experiment", &PatchParams::default(), &running).await.unwrap();
    wait_until(&namespace, "external", InjectionPhase::Recovered).await;
    assert!(maps(&namespace).get_opt("experiment").await.unwrap().is_none());
    namespace.delete().await;
}

#[tokio::test]
async fn run_injections_are_recorded_as_steps() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    create_map(&namespace, "settings").await;
    let spec = json!({
        "cycles": 2,
        "phases": [{"name": "work", "steps": [
            {"name": "wait-for-it", "wait": {"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"}, "successCondition": "cycle.number == 1 || object.data.mode == 'bad'"}},
            {"name": "step", "inject": {"template": {"target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"}, "patch": {"patch": {"data": {"other": "${string(cycle.number)}0"}}}, "duration": "300ms"}}},
        ]}],
        "injections": [{"name": "concurrent", "phase": "work", "cycleInterval": 2, "template": map_fault("settings", "1h")}],
    });
    namespace.create_run("injecting", spec).await;
    let run = namespace.wait_until_finished("injecting").await;
    let records = namespace.records(&run, "cycle").await;
    assert_eq!(run.status.unwrap().cycles.succeeded, 2, "{records:#?}");
    let step = |record: &Value, name: &str| {
        record["phases"][0]["steps"].as_array().unwrap().iter().find(|step| step["name"] == name).unwrap().clone()
    };
    assert_eq!(step(&records[0], "concurrent")["state"], "Skipped", "the injection runs in every second cycle");
    let concurrent = step(&records[1], "concurrent");
    assert_eq!(
        (&concurrent["state"], &concurrent["outputs"]["fault"]),
        (&json!("Succeeded"), &json!("patch")),
        "{concurrent:#}"
    );
    for record in &records {
        let outputs = &step(record, "step")["outputs"];
        assert_eq!(outputs["targets"], format!("ConfigMap {}/settings", namespace.name), "{outputs:#}");
        assert!(outputs["timeToRecoverSeconds"].as_f64().unwrap() >= 0.3, "{outputs:#}");
        assert!(record["environment"]["seed"].is_u64());
    }
    let data = maps(&namespace).get("settings").await.unwrap().data.unwrap();
    assert_eq!(json!(data), json!({"mode": "good", "other": "1"}));
    namespace.delete().await;
}

#[tokio::test]
async fn faults_of_aborted_and_deleted_runs_are_reverted() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    for (name, delete) in [("aborted", false), ("deleted", true)] {
        create_map(&namespace, name).await;
        let spec = json!({"phases": [{"name": "work", "steps": [{"name": "break", "inject": {"template": map_fault(name, "1h")}}]}]});
        namespace.create_run(name, spec).await;
        wait_for("the fault", || async { (mode(&namespace, name).await.as_deref() == Some("bad")).then_some(()) })
            .await;
        if delete {
            namespace.runs().delete(name, &DeleteParams::background()).await.unwrap();
        } else {
            namespace.patch_run(name, json!({"abort": true})).await;
            namespace.wait_until_finished(name).await;
        }
        wait_for("the fault to be reverted", || async {
            (mode(&namespace, name).await.as_deref() == Some("good")).then_some(())
        })
        .await;
    }
    wait_for("all injections to finish", || async {
        let left = injections(&namespace).list(&ListParams::default()).await.ok()?.items;
        left.iter().all(|it| it.status.as_ref().is_some_and(|status| status.phase.is_final())).then_some(())
    })
    .await;
    namespace.delete().await;
}

#[tokio::test]
async fn changed_fault_is_rejected() {
    let namespace = create_namespace().await;
    inject(&namespace, "fixed", map_fault("settings", "1h")).await;
    let patch = async |spec: Value| {
        let parameters = PatchParams { dry_run: true, ..PatchParams::default() };
        injections(&namespace).patch("fixed", &parameters, &Patch::Merge(json!({"spec": spec}))).await
    };
    let changes = [
        ("patch", json!({"patch": {"patch": {"data": {"mode": "worse"}}}})),
        ("duration", json!({"duration": "2h"})),
        ("target", json!({"target": {"name": "other"}})),
    ];
    for (field, change) in changes {
        // The API server enforces a new policy after a delay.
        let error = wait_for("the rejection", || async { patch(change.clone()).await.err() }).await.to_string();
        assert!(error.contains(&format!("spec.{field}: only abort and ttlAfterFinished")), "{error}");
    }
    patch(json!({"abort": true, "ttlAfterFinished": "1h"})).await.unwrap();
    namespace.delete().await;
}

#[tokio::test]
async fn sidecar_is_removed_after_other_client_changed_containers() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let container = |name: &str, image: &str| json!({"name": name, "image": image});
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "app"},
        "spec": {"replicas": 0, "selector": {"matchLabels": {"app": "app"}},
            "template": {"metadata": {"labels": {"app": "app"}}, "spec": {"containers": [container("c", "c:1")]}}},
    });
    namespace.apply(deployment).await;
    let containers = |image: &str| json!({"spec": {"template": {"spec": {"containers": [container("chaos", image)]}}}});
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "app"});
    let patch = json!({"type": "Strategic", "patch": containers("chaos:1")});
    inject(&namespace, "sidecar", json!({"target": target, "patch": patch, "duration": "1h"})).await;
    wait_until(&namespace, "sidecar", InjectionPhase::Injected).await;
    let deployments: Api<k8s_openapi::api::apps::v1::Deployment> =
        Api::namespaced(namespace.client.clone(), &namespace.name);
    let rollout = json!({"spec": {"template": {"spec": {"containers": [container("c", "c:2")]}}}});
    deployments.patch("app", &PatchParams::default(), &Patch::Strategic(rollout)).await.unwrap();
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(&namespace).patch("sidecar", &PatchParams::default(), &abort).await.unwrap();
    assert_eq!(states(&wait_until(&namespace, "sidecar", InjectionPhase::Recovered).await), [EntryState::Reverted]);
    let containers = deployments.get("app").await.unwrap().spec.template.spec.unwrap().containers;
    let images: Vec<_> = containers.iter().filter_map(|it| it.image.as_deref()).collect();
    assert_eq!(images, ["c:2"]);
    namespace.delete().await;
}

#[tokio::test]
async fn fault_in_renamed_container_is_reported_as_left_behind() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let deployment = |name: &str, image: &str| idle_deployment("app", &json!({"name": name, "image": image}));
    namespace.apply(deployment("old", "good")).await;
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "app"});
    let patch = json!({"patch": {"spec": deployment("old", "bad")["spec"]}});
    inject(&namespace, "image", json!({"target": target, "patch": patch, "duration": "1h"})).await;
    wait_until(&namespace, "image", InjectionPhase::Injected).await;
    let deployments: Api<k8s_openapi::api::apps::v1::Deployment> =
        Api::namespaced(namespace.client.clone(), &namespace.name);
    deployments.patch("app", &PatchParams::default(), &Patch::Merge(deployment("new", "bad"))).await.unwrap();
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(&namespace).patch("image", &PatchParams::default(), &abort).await.unwrap();
    let status = wait_until(&namespace, "image", InjectionPhase::Failed).await.status.unwrap();
    assert!(status.reason == "LeftBehind" && status.message.contains("/name=old/image"), "{status:#?}");
    namespace.delete().await;
}

#[tokio::test]
async fn fault_ends_when_namespace_of_target_is_deleted() {
    let (namespace, other) = (create_namespace().await, create_namespace().await);
    let _operator = start_operator(&namespace);
    create_map(&other, "settings").await;
    let binding = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "guest"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "inject"},
        "subjects": [{"kind": "ServiceAccount", "name": "soak", "namespace": namespace.name}],
    });
    other.apply(binding).await;
    let mut fault = map_fault("settings", "1h");
    fault["target"]["namespace"] = json!(other.name);
    inject(&namespace, "patch", fault).await;
    wait_until(&namespace, "patch", InjectionPhase::Injected).await;
    // Kubernetes can delete the permissions before the target.
    other.bind_role("guest", "inject", "soak").await;
    other.request_deletion().await;
    wait_until(&namespace, "patch", InjectionPhase::Recovered).await;
    namespace.delete().await;
}

#[tokio::test]
async fn kubectl_shows_future_deadline() {
    let namespace = create_namespace().await;
    inject(&namespace, "patch", map_fault("settings", "1h")).await;
    let deadline = json!("2999-01-01T00:00:00Z");
    let status = Patch::Merge(json!({"status": {"deadline": deadline}}));
    injections(&namespace).patch_status("patch", &PatchParams::default(), &status).await.unwrap();
    let request = http::Request::get(injections(&namespace).resource_url())
        .header("accept", "application/json;as=Table;v=v1;g=meta.k8s.io")
        .body(Vec::new())
        .unwrap();
    let table: Value = namespace.client.request(request).await.unwrap();
    assert!(table["rows"][0]["cells"].as_array().unwrap().contains(&deadline), "{table:#}");
    namespace.delete().await;
}

fn idle_deployment(name: &str, container: &Value) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {"replicas": 0, "strategy": {"type": "Recreate"}, "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}},
    })
}

#[tokio::test]
async fn revert_restores_fields_that_api_server_has_changed() {
    let namespace = create_namespace().await;
    namespace
        .allow("services", json!([{"apiGroups": [""], "resources": ["services"], "verbs": ["get", "list", "patch"]}]))
        .await;
    let _operator = start_operator(&namespace);
    let deployment = |name| idle_deployment(name, &json!({"name": "c", "image": "c"}));
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "port"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}});
    let pod = |spec: Value| json!({"template": {"spec": spec}});
    for (manifest, spec) in [
        (
            deployment("probe"),
            pod(json!({"containers": [{"name": "c", "readinessProbe": {"tcpSocket": {"port": 1}}}]})),
        ),
        (deployment("account"), pod(json!({"serviceAccountName": "none"}))),
        (deployment("alias"), pod(json!({"serviceAccount": "none"}))),
        (deployment("strategy"), json!({"strategy": {"type": "RollingUpdate"}})),
        (service, json!({"type": "ClusterIP"})),
    ] {
        let before = namespace.apply(manifest.clone()).await;
        let name = before["metadata"]["name"].as_str().unwrap();
        let target = json!({"apiVersion": before["apiVersion"], "kind": before["kind"], "name": name});
        let patch = json!({"type": "Strategic", "patch": {"spec": spec}});
        inject(&namespace, name, json!({"target": target, "patch": patch, "duration": "1s"})).await;
        assert_eq!(states(&wait_until(&namespace, name, InjectionPhase::Recovered).await), [EntryState::Reverted]);
        // The manifest doesn't contain the fields that the API server sets.
        assert_eq!(namespace.apply(manifest).await["spec"], before["spec"]);
    }
    namespace.delete().await;
}

#[tokio::test]
async fn added_probe_that_other_client_replaced_remains() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let with_probe = |port: u16| {
        idle_deployment("app", &json!({"name": "c", "image": "c", "readinessProbe": {"tcpSocket": {"port": port}}}))
    };
    namespace.apply(idle_deployment("app", &json!({"name": "c", "image": "c"}))).await;
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "app"});
    inject(&namespace, "probe", json!({"target": target, "patch": {"patch": with_probe(1)}, "duration": "1h"})).await;
    wait_until(&namespace, "probe", InjectionPhase::Injected).await;
    namespace.apply(with_probe(80)).await;
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(&namespace).patch("probe", &PatchParams::default(), &abort).await.unwrap();
    assert_eq!(states(&wait_until(&namespace, "probe", InjectionPhase::Recovered).await), [EntryState::Superseded]);
    namespace.delete().await;
}

#[tokio::test]
async fn recovery_waits_for_finalizer_of_deleted_target() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let map = |finalizers: &[&str]| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "finalizers": finalizers}});
    namespace.apply(map(&["example.com/slow"])).await;
    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a"});
    let recovery = json!({"objectRef": target, "successCondition": "true", "timeout": "6s"});
    inject(&namespace, "slow", json!({"target": target, "delete": {}, "recovery": recovery})).await;
    let status = wait_until(&namespace, "slow", InjectionPhase::Failed).await.status.unwrap();
    assert!(status.message.contains("may be shutting down"), "{}", status.message);
    namespace.apply(map(&[])).await;
}

#[tokio::test]
async fn revert_restores_node_ports_of_service() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    let rules = json!([{"apiGroups": [""], "resources": ["services"], "verbs": ["get", "list", "patch"]}]);
    namespace.allow("services", rules).await;
    let services: Api<k8s_openapi::api::core::v1::Service> = Api::namespaced(namespace.client.clone(), &namespace.name);
    for (name, patch) in [
        ("ports", json!({"ports": [{"port": 80, "targetPort": 9999}]})),
        ("policy", json!({"externalTrafficPolicy": "Local"})),
    ] {
        let spec = json!({"type": "LoadBalancer", "ports": [{"name": "http", "port": 80}]});
        namespace.apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec})).await;
        let before = services.get(name).await.unwrap().spec;
        let target = json!({"apiVersion": "v1", "kind": "Service", "name": name});
        inject(
            &namespace,
            name,
            json!({"target": target, "patch": {"type": "Merge", "patch": {"spec": patch}}, "duration": "2s"}),
        )
        .await;
        let status = wait_until(&namespace, name, InjectionPhase::Recovered).await.status.unwrap();
        assert_eq!(status.message, "The fault has ended");
        assert_eq!(services.get(name).await.unwrap().spec, before);
    }
    namespace.delete().await;
}
