//! The command of the README, for a user with the role `edit` in a namespace with Pod Security `restricted`.

use k8s_openapi::api::{authorization::v1::SubjectAccessReview, rbac::v1::ClusterRole};
use serde::Deserialize;
use serde_json::Value;

use super::*;

const USER: &str = "developer";

async fn create_tenant() -> Namespace {
    let tenant = Namespace::create("developer").await;
    let labels = json!({"soak.dev/injection": "allowed", "pod-security.kubernetes.io/enforce": "restricted"});
    let metadata = json!({"name": tenant.name, "labels": labels});
    tenant.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})).await;
    let binding = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": USER},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "edit"},
        "subjects": [{"kind": "User", "name": USER}],
    });
    tenant.apply(binding).await;
    add_roles_of_add_ons(&tenant).await;
    let documents = serde_yaml_ng::Deserializer::from_str(include_str!("shop.yaml"));
    let objects: Vec<Value> = documents.map(|it| Value::deserialize(it).unwrap()).collect();
    for object in objects {
        tenant.apply(object).await;
    }
    let deployments: Api<Deployment> = Api::namespaced(tenant.client.clone(), &tenant.name);
    wait_for("the service", || async {
        (deployments.get("shop").await.ok()?.status?.ready_replicas? == 2).then_some(())
    })
    .await;
    tenant
}

/// Returns the exit code and all output.
async fn test_as_developer(tenant: &Namespace, options: &str) -> (Option<i32>, String) {
    let mut command = Command::new(support::plugin_path());
    command
        .args("test deployment/shop --path /cgi-bin/items --rate 10 --faults reset".split(' '))
        .args(options.split(' '));
    command.args(["--as", USER, "--namespace", &tenant.name, "--kubeconfig"]).arg(kubeconfig());
    command.arg("--report").arg(Path::new(env!("CARGO_TARGET_TMPDIR")).join(&tenant.name));
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    (output.status.code(), String::from_utf8([output.stderr, output.stdout].concat()).unwrap())
}

/// Gives the user what Argo Rollouts and metrics-server add to the role `edit`. Without them, these resources don't exist.
async fn add_roles_of_add_ons(tenant: &Namespace) {
    let (version, metadata) = ("rbac.authorization.k8s.io/v1", json!({"name": "add-ons"}));
    let rules = json!([
        {"apiGroups": ["argoproj.io"], "resources": ["rollouts"], "verbs": ["get", "list", "patch", "watch"]},
        {"apiGroups": ["metrics.k8s.io"], "resources": ["pods"], "verbs": ["get", "list", "watch"]},
    ]);
    tenant.apply(json!({"apiVersion": version, "kind": "Role", "metadata": metadata, "rules": rules})).await;
    let binding = json!({
        "apiVersion": version, "kind": "RoleBinding", "metadata": metadata,
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "add-ons"},
        "subjects": [{"kind": "User", "name": USER}],
    });
    tenant.apply(binding).await;
}

/// Returns the permissions of the account for tests that the user lacks.
async fn find_gains(tenant: &Namespace) -> Vec<String> {
    let role = Api::<ClusterRole>::all(tenant.client.clone()).get("soak-test").await.unwrap();
    let (reviews, mut gains) = (Api::<SubjectAccessReview>::all(tenant.client.clone()), Vec::new());
    for rule in role.rules.unwrap() {
        let group = &rule.api_groups.unwrap()[0];
        for path in rule.resources.unwrap() {
            let (resource, subresource) = path.split_once('/').unwrap_or((&path, ""));
            for verb in &rule.verbs {
                let attributes = json!({
                    "namespace": tenant.name, "group": group, "resource": resource, "subresource": subresource, "verb": verb,
                });
                let review = json!({"metadata": {}, "spec": {"user": USER, "resourceAttributes": attributes}});
                let review = reviews.create(&PostParams::default(), &serde_json::from_value(review).unwrap()).await;
                if !review.unwrap().status.unwrap().allowed {
                    gains.push(format!("{verb} {path}"));
                }
            }
        }
    }
    gains
}

#[tokio::test]
async fn developer_finds_service_that_never_reconnects() {
    let (system, tenant) = (Namespace::create("developer-chart").await, create_tenant().await);
    let (release, chart) = (system.name.as_str(), checkout("charts/soak-operator").display().to_string());
    let values = values(&operator_image(), &tenant.name);
    let mut arguments =
        vec!["upgrade", "--install", release, &chart, "--namespace", release, "--wait", "--timeout=90s"];
    arguments.extend(values.iter().map(String::as_str));
    arguments.push("--set=rbac.createAggregateRoles=true,nodeHelper.enabled=true");
    helm(&arguments).await;
    let (code, output) = test_as_developer(&tenant, "--yes").await;
    assert!(code == Some(1) && output.contains("rbac.testAccounts") && !output.contains("this tests"), "{output}");

    helm(&[&arguments[..], &["--set=rbac.testAccounts=true"]].concat()).await;
    assert_eq!(find_gains(&tenant).await, ["patch pods/ephemeralcontainers"]);
    let (code, output) = test_as_developer(&tenant, "--yes --strict --fail-fast --duration 6m --timeout 12m").await;
    assert!(code == Some(3) && output.contains("no-recovery/reset") && output.contains("db:5432"), "{output}");
    assert_eq!(tenant.runs().list(&ListParams::default()).await.unwrap().items.len(), 1, "the dry run is deleted");

    helm(&["uninstall", release, "--namespace", release, "--wait", "--timeout", "90s"]).await;
    tenant.delete().await;
    system.delete().await;
}
