//! Where and when faults start: zones, disruption budgets, quotas, intervals and forbidden times. The pods are on nodes that don't exist.

use kube::{
    ResourceExt,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::{
    injections::{create_namespace, inject, injections, start_operator, wait_until},
    support::{Namespace, Operator, phase, step, wait_for},
};
use soak_api::{checkpoint::RunPhase, status::injection::InjectionPhase};

/// Creates a ready pod whose name starts with its zone.
async fn create_pod(namespace: &Namespace, name: &str, node: &str) {
    let labels = json!({"app": "shop", "topology.kubernetes.io/zone": name[..1]});
    let spec =
        json!({"nodeName": node, "terminationGracePeriodSeconds": 0, "containers": [{"name": "web", "image": "web"}]});
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": labels}, "spec": spec}))
        .await;
    let status = json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
    namespace.pods().patch_status(name, &PatchParams::default(), &Patch::Merge(status)).await.unwrap();
}

fn shop(mut fields: Value) -> Value {
    fields["selector"] = json!({"matchLabels": {"app": "shop"}});
    fields
}

#[tokio::test]
async fn targets_share_zone_or_node_and_forbidden_time_skips_fault() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    for (name, node) in [("a1", "missing-1"), ("a2", "missing-1"), ("a3", "missing-2"), ("b1", "missing-3")] {
        create_pod(&namespace, name, node).await;
    }
    for (topology, groups) in [("Zone", &["a1 a2 a3", "b1"][..]), ("Node", &["a1 a2", "a3", "b1"])] {
        for seed in 0..4 {
            let name = format!("{}-{seed}", topology.to_lowercase());
            inject(
                &namespace,
                &name,
                json!({"target": shop(json!({"groupBy": topology})), "podKill": {}, "seed": seed, "dryRun": true}),
            )
            .await;
            let preview = wait_until(&namespace, &name, InjectionPhase::Skipped).await.status.unwrap().preview;
            let names = preview.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(" ");
            assert!(groups.contains(&names.as_str()), "{topology}: {names}");
        }
    }
    inject(&namespace, "never", json!({"target": shop(json!({})), "podKill": {}, "forbiddenTimes": [{}]})).await;
    let status = wait_until(&namespace, "never", InjectionPhase::Skipped).await.status.unwrap();
    assert!(status.reason == "ForbiddenTime" && status.journal.is_empty(), "{status:?}");
    namespace.delete().await;
}

#[tokio::test]
async fn eviction_waits_for_disruption_budget() {
    let namespace = create_namespace().await;
    namespace.allow("evict", json!([{"apiGroups": [""], "resources": ["pods/eviction"], "verbs": ["create"]}])).await;
    let _operator = start_operator(&namespace);
    for name in ["a1", "a2", "a3"] {
        create_pod(&namespace, name, "missing-4").await;
    }
    let spec = shop(json!({"minAvailable": 2}));
    namespace.apply(json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "shop"}, "spec": spec})).await;
    inject(&namespace, "evict", json!({"target": shop(json!({"count": 2})), "podKill": {"evict": true}})).await;
    let names = || async {
        namespace
            .pods()
            .list(&ListParams::default())
            .await
            .unwrap()
            .iter()
            .map(ResourceExt::name_any)
            .collect::<Vec<_>>()
    };
    wait_for("one eviction and one that is blocked", || async {
        let message = injections(&namespace).get("evict").await.unwrap().status?.message;
        (message.contains("disruption budget") && names().await.len() == 2).then_some(())
    })
    .await;
    create_pod(&namespace, "replacement", "missing-4").await;
    wait_until(&namespace, "evict", InjectionPhase::Recovered).await;
    assert!(matches!(&names().await[..], [_, last] if last == "replacement"));
    namespace.delete().await;
}

#[tokio::test]
async fn quota_accepts_stress_pod() {
    let namespace = create_namespace().await;
    let _operator =
        Operator::start_in_namespace(&namespace, &format!("{}-operator", namespace.name), &["--helper-image=helper"]);
    create_pod(&namespace, "a1", "missing-5").await;
    let hard = json!({"requests.cpu": "8", "requests.memory": "8Gi", "limits.cpu": "8", "limits.memory": "8Gi"});
    let quota =
        json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": {"hard": hard}});
    wait_for("an active quota", || async {
        namespace.apply(quota.clone()).await["status"]["used"].as_object().map(drop)
    })
    .await;
    inject(&namespace, "stress", json!({"target": {"name": "a1"}, "stress": {"cpuWorkers": 2, "memory": "64Mi"}, "duration": "5s", "dryRun": true})).await;
    assert_eq!(
        wait_until(&namespace, "stress", InjectionPhase::Skipped).await.status.unwrap().reason,
        "DryRunSucceeded"
    );
    namespace.delete().await;
}

#[tokio::test]
async fn pods_are_killed_at_interval_while_one_step_runs() {
    let namespace = create_namespace().await;
    let _operator = start_operator(&namespace);
    for name in ["a1", "a2", "a3"] {
        create_pod(&namespace, name, "missing-6").await;
    }
    let gate = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "gate"});
    let steps = json!([{"name": "load", "wait": {"objectRef": gate, "successCondition": "has(object.metadata)"}}]);
    let template = json!({"target": shop(json!({})), "podKill": {}, "onNoTarget": "Skip"});
    let kill = json!({"name": "kill", "phase": "load", "interval": "1s", "template": template});
    namespace.create_run("often", json!({"phases": [{"name": "load", "steps": steps}], "injections": [kill]})).await;
    namespace.wait_until("often", "repeated its fault", |run| step(run, "kill").is_some_and(|it| it.attempt > 4)).await;
    assert_eq!(namespace.pods().list(&ListParams::default()).await.unwrap().items.len(), 0);
    wait_for("the deletion of the earlier injections", || async {
        (injections(&namespace).list(&ListParams::default()).await.unwrap().items.len() <= 1).then_some(())
    })
    .await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "gate"}})).await;
    let run = namespace.wait_until_finished("often").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{:#}", json!(run.status));
    let record = &namespace.records(&run, "cycle").await[0]["phases"][0]["steps"];
    assert_eq!((&record[0]["attempts"], &record[1]["outputs"]["injections"]), (&json!(1), &json!(3)), "{record:#}");
    namespace.delete().await;
}
