//! `init` and `rbac` print all roles that a run needs, and missing ones are named before the first step.

use serde_json::json;

use super::{PASSWORD, allow_faults, apply_all, create_secret, events, soak, verdict, workload};
use crate::support::{Namespace, Operator, is_running, operator_image, phase, script, wait_for};
use soak_api::checkpoint::RunPhase;

#[tokio::test]
async fn rare_generated_soak_has_all_permissions_and_tests_its_faults() {
    let namespace = Namespace::create("init").await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &["--helper-image", &operator_image()]);
    create_secret(&namespace).await;
    namespace.apply(workload("StatefulSet", "db", "trap exit TERM; sleep 999 & wait")).await;
    let (manifests, hints) = soak(&namespace, &["init", "sts/db", "--duration=2m"]);
    assert!(hints.contains("(1 pod, container main") && hints.contains("no Service selects"), "{hints}");
    assert!(soak(&namespace, &["init", "deployment/db"]).1.contains("Deployment db not found"));

    allow_faults(&namespace).await;
    apply_all(&namespace, &manifests).await;
    namespace.wait_until("db", "started", |run| is_running(run, "serve")).await;
    let (findings, _) = soak(&namespace, &["doctor", "db"]);
    assert!(findings.contains("The service accounts of the runs have all permissions"), "{findings}");
    let run = namespace.wait_until_finished("db").await;
    let last_line = verdict(&namespace, &["db"]);
    for text in [&run.status.as_ref().unwrap().message, &last_line] {
        assert!(phase(&run) == RunPhase::Succeeded && text.contains("no work was tested"), "{text}");
    }
    assert!(!manifests.contains("nodes/proxy") && last_line.contains("1 injected fault"), "{last_line}");
    let events = events(&namespace).await;
    assert!(!events.contains("PermissionMissing") && !events.contains("AlertFiring"), "{events}");
    namespace.delete().await;
}

#[tokio::test]
async fn dry_run_names_permissions_of_recovery() {
    let namespace = Namespace::create("dry-recovery").await;
    let _operator = Operator::start(&namespace);
    let rules = json!([{"apiGroups": ["", "soak.dev"], "resources": ["pods", "failureinjections"], "verbs": ["*"]}]);
    namespace.allow("faults", rules).await;
    let recovery = json!({"objectRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "x"}, "successCondition": "ready(object)"});
    let template =
        json!({"target": {"selector": {"matchLabels": {"app": "redis"}}}, "podKill": {}, "recovery": recovery});
    let steps = json!([{"name": "kill", "inject": {"template": template}}]);
    namespace.create_run("dry", json!({"dryRun": true, "phases": [{"name": "p", "steps": steps}]})).await;
    let run = namespace
        .wait_until("dry", "named the permission", |run| {
            run.status.as_ref().is_some_and(|it| it.reason == "PermissionDenied")
        })
        .await;
    let (message, (findings, _)) = (run.status.unwrap().message, soak(&namespace, &["doctor", "dry"]));
    for text in [message, findings] {
        assert!(text.contains("list deployments.apps") && text.contains("watch deployments.apps"), "{text}");
    }
    namespace.delete().await;
}

#[tokio::test]
async fn unreadable_secret_is_reported_and_keeps_log_out_of_status() {
    let namespace = Namespace::create("unreadable-secret").await;
    let operator = Operator::start(&namespace);
    create_secret(&namespace).await;
    let mut pod = script(r#"echo "login with $PASSWORD refused"; exit 1"#);
    pod["env"] = json!([{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "database", "key": "PASSWORD"}}}]);
    namespace
        .create_run("leak", json!({"phases": [{"name": "check", "steps": [{"name": "connect", "pod": pod}]}]}))
        .await;
    let run = namespace.wait_until_finished("leak").await;
    assert_eq!(phase(&run), RunPhase::Failed);
    let events =
        wait_for("the events", || async { Some(events(&namespace).await).filter(|it| it.contains("CycleFailed")) })
            .await;
    assert!(
        events.lines().any(|it| it.starts_with("PermissionMissing") && it.contains("get secrets named database")),
        "{events}"
    );
    let state = soak(&namespace, &["debug", "checkpoint", "leak"]).0;
    assert!(state.contains("exit code 1; the log is not shown"), "{state}");
    assert!([events, state, operator.read_log()].iter().all(|text| !text.contains(PASSWORD)));
    assert!(soak(&namespace, &["doctor"]).0.contains("get secrets named database"));
    namespace.delete().await;
}
