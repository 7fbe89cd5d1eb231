//! A soak touches only the pods that its workload owns.

use kube::{ResourceExt, api::ListParams};
use serde_json::json;

use super::{allow_faults, create_secret, start_with_roles, workload};
use crate::support::{Namespace, Operator, phase, wait_for};
use soak_api::checkpoint::RunPhase;

#[tokio::test]
async fn fault_and_monitor_spare_other_pods_with_same_labels() {
    let namespace = Namespace::create("owners").await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    create_secret(&namespace).await;
    allow_faults(&namespace).await;
    let mut other = workload("Deployment", "shop", "trap exit TERM; while :; do echo panic; sleep 1 & wait; done");
    other["metadata"]["name"] = "shop-worker".into();
    let mut job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "backup"}, "spec": {"template": other["spec"]["template"]}});
    job["spec"]["template"]["spec"]["restartPolicy"] = "Never".into();
    for object in [workload("Deployment", "shop", "trap exit TERM; sleep 999 & wait"), other, job] {
        namespace.apply(object).await;
    }
    let running = || async {
        let pods = namespace.pods().list(&ListParams::default().fields("status.phase=Running")).await.unwrap();
        pods.iter()
            .filter(|pod| pod.metadata.deletion_timestamp.is_none())
            .map(ResourceExt::name_any)
            .collect::<Vec<_>>()
    };
    let before = wait_for("three pods", || async { Some(running().await).filter(|names| names.len() == 3) }).await;

    let (selector, owner) = (json!({"matchLabels": {"app": "shop"}}), json!({"kind": "Deployment", "name": "shop"}));
    let kill = json!({"target": {"selector": selector, "owner": owner, "percent": 100}, "podKill": {}});
    let steps = json!([{"name": "serve", "sleep": {"duration": "5s"}}, {"name": "kill", "inject": {"template": kill}}]);
    let logs = json!({"selector": selector, "owner": owner, "patterns": ["panic"], "policy": "FailCycle"});
    let spec = json!({"cycles": 1, "phases": [{"name": "test", "steps": steps}], "monitors": [{"name": "logs", "podLogs": logs}]});
    start_with_roles(&namespace, "shop", spec).await;
    let run = namespace.wait_until_finished("shop").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{:?}", run.status);
    let after = running().await;
    for name in before {
        assert_eq!(after.contains(&name), name.starts_with("backup-") || name.starts_with("shop-worker-"), "{name}");
    }
    namespace.delete().await;
}
