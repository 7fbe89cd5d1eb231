//! Rollouts of Argo Rollouts.

use super::*;

fn rollout(strategy: &Value, current_hash: &str) -> Rollout {
    let container = json!({
        "name": "web", "ports": [{"containerPort": 80}], "readinessProbe": {"httpGet": {"port": 80}}, "resources": {"limits": {"cpu": 1}},
    });
    let template = json!({"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [container]}});
    let spec = json!({"replicas": 2, "selector": {"matchLabels": {"app": "shop"}}, "template": template, "strategy": strategy});
    let status = json!({"stableRS": "abc", "currentPodHash": current_hash});
    Rollout::parse(typed(json!({"metadata": {"name": "shop"}, "spec": spec, "status": status}))).unwrap()
}

fn workload(strategy: &Value) -> Workload {
    let selector = json!({"app": "shop", "rollouts-pod-template-hash": "abc"});
    let service =
        |name| typed(json!({"metadata": {"name": name}, "spec": {"selector": selector, "ports": [{"port": 80}]}}));
    let mut workload =
        Workload::new(WorkloadKind::Rollout, "shop", "team", rollout(strategy, "abc").into_pods(None).unwrap());
    workload.set_services(vec![service("shop"), service("users")]);
    workload
}

#[test]
fn load_goes_to_service_of_users_and_restart_evicts() {
    for strategy in [
        json!({"canary": {"stableService": "users", "canaryService": "shop"}}),
        json!({"canary": {"canaryService": "shop"}}),
        json!({"blueGreen": {"activeService": "users", "previewService": "shop"}}),
    ] {
        let (run, _) = generate_for(&test(), &workload(&strategy), &TestOptions::default());
        assert_eq!(run["spec"]["loads"][0]["http"]["requests"][0]["url"], "http://users:80/", "{strategy}");
        let text = run.to_string();
        assert!(text.contains("restartAt") && !text.contains("apps/v1") && !text.contains("restarted-by"), "{text}");
    }
}

#[test]
fn second_version_and_new_image_are_refused() {
    let canary = json!({"canary": {}});
    assert_eq!(rollout(&canary, "abc").check_at_rest(), Ok(()));
    assert!(rollout(&canary, "new").check_at_rest().unwrap_err().to_string().contains("in progress"));
    let options = TestOptions { new_image: Some("shop:2".into()), ..TestOptions::default() };
    assert!(refusal(&workload(&canary), &options).contains("gate-a-canary.md"));
}
