//! Roles for manifests.

use super::*;
use crate::input::{manifest, runs};

fn roles(yaml: &str) -> String {
    let manifests = manifest::parse("a.yaml", yaml).unwrap();
    let templates = runs::templates(&manifests);
    let found = manifests.iter().flat_map(|it| accounts(&it.value, &templates, &Target::default()).unwrap());
    render(&merge(found.collect()), &Kinds::default())
}

#[test]
fn role_names_objects_and_omits_covered_rules() {
    let run = "
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: nightly, namespace: shop}
spec:
  serviceAccountName: soak
  cycles: 1
  monitors: [{name: usage, podUsage: {}}]
  phases:
    - name: p
      steps:
        - {name: a, patch: {objectRef: {apiVersion: apps/v1, kind: Deployment, name: 'no'}, patch: {}}}
        - {name: b, delete: {objectRef: {apiVersion: v1, kind: Pod, name: x}, wait: false}}
        - {name: c, pod: {image: a, env: [{name: A, valueFrom: {secretKeyRef: {name: db, key: a}}}]}}
        - {name: d, list: {apiVersion: v1, kind: Node}}
";
    let expected = r#"---
apiVersion: v1
kind: ServiceAccount
metadata: {name: soak, namespace: shop}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: soak-nightly, namespace: shop}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [create, delete, get, list, patch, watch]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [db], verbs: [get]}
  - {apiGroups: [apps], resources: [deployments], resourceNames: ["no"], verbs: [patch]}
  - {apiGroups: [metrics.k8s.io], resources: [pods], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: soak-nightly, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: soak-nightly}
subjects: [{kind: ServiceAccount, name: soak, namespace: shop}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: shop-soak-nightly}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: shop-soak-nightly}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: shop-soak-nightly}
subjects: [{kind: ServiceAccount, name: soak, namespace: shop}]
"#;
    assert_eq!(roles(run), expected);
}

#[test]
fn other_clusters_and_guessed_kinds_are_comments() {
    let text = roles(
        "
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: a}
spec:
  serviceAccountName: default
  cycles: 1
  clusters: [{name: hub, kubeconfigSecretRef: {name: hub}}]
  phases: [{name: p, steps: [{name: a, list: {cluster: hub, apiVersion: velero.io/v1, kind: Restore}}]}]
",
    );
    let kinds: Vec<_> = manifest::parse("", &text).unwrap().into_iter().map(|it| it.value["kind"].clone()).collect();
    assert_eq!(kinds, ["Role", "RoleBinding"]);
    assert!(
        text.contains("# Check the rule for Restore")
            && text.contains("#   - {apiGroups: [velero.io], resources: [restores], verbs: [list]}"),
        "{text}"
    );
}

#[test]
fn no_role_replaces_another() {
    let run = |kind: &str| {
        let steps = format!("[{{name: a, list: {{apiVersion: v1, kind: {kind}}}}}]");
        format!("{{serviceAccountName: soak, cycles: 1, phases: [{{name: p, steps: {steps}}}]}}")
    };
    let schedule = format!("{{serviceAccountName: soak, schedule: '@daily', runTemplate: {{spec: {}}}}}", run("Pod"));
    let objects = [
        ("SoakRun", "shop", run("ConfigMap")),
        ("SoakSchedule", "shop", schedule),
        ("SoakRun", "soak", run("Pod")),
        ("SoakRun", "oak", run("Secret")),
    ];
    let yaml = objects.map(|(kind, name, spec)| {
        format!("---\n{{apiVersion: soak.dev/v1alpha1, kind: {kind}, metadata: {{name: {name}}}, spec: {spec}}}\n")
    });
    let printed = manifest::parse("", &roles(&yaml.concat())).unwrap();
    let describe = |role: &Value| {
        let resources: Value = role["rules"].as_array().unwrap().iter().map(|it| it["resources"][0].clone()).collect();
        json!([role["metadata"]["name"], resources])
    };
    let found: Value = printed.iter().map(|it| &it.value).filter(|it| it["kind"] == "Role").map(describe).collect();
    let expected = json!([
        ["soak-shop", ["configmaps"]],
        ["soak-shop:schedule", ["pods", "soakruns"]],
        ["soak", ["pods", "secrets"]]
    ]);
    assert_eq!(found, expected);
}
