//! Manifests of service accounts, with the smallest roles that meet their requirements.

use std::collections::{BTreeMap, BTreeSet};

use super::{Account, Kinds};
use soak_api::{
    permission::Permission,
    spec::test::{SCHEDULER_ACCOUNT, TEST_ACCOUNT},
    text::printable,
};
use soak_generator::yaml::scalar;

const RBAC: &str = "rbac.authorization.k8s.io";
const NODE_PROXY: &str =
    "Caution: nodes/proxy allows commands in all pods. A cluster with metrics-server doesn't need this rule.";

/// Returns the manifests as YAML documents. Comments name what they can't contain.
pub fn render(accounts: &[Account], kinds: &Kinds) -> String {
    let (mut text, mut created) = (String::new(), BTreeSet::new());
    for account in accounts {
        let Account { namespace, name, requirements, .. } = account;
        let mut by_cluster: BTreeMap<&str, BTreeSet<Permission>> = BTreeMap::new();
        for requirement in &requirements.known {
            by_cluster.entry(&requirement.cluster).or_default().extend(kinds.permissions(requirement, namespace));
        }
        text.push_str("---\n");
        text.extend(notes(account, kinds).iter().map(|note| comment(note)));
        if name != "default" && created.insert((namespace, name)) {
            text.extend(["apiVersion: v1\nkind: ServiceAccount\n", &metadata(name, Some(namespace))]);
        }
        for (cluster, permissions) in by_cluster {
            let roles = roles(account, &permissions, cluster.is_empty());
            if cluster.is_empty() {
                text.push_str(&roles);
            } else {
                text.push_str(&comment(&format!(
                    "Bind these roles to the user in the kubeconfig of cluster {cluster}:"
                )));
                text.extend(roles.lines().map(comment));
            }
        }
    }
    text.replace("---\n---\n", "---\n")
}

/// Returns the service accounts for tests and their schedules. Their `ClusterRole`s come with the chart, so an upgrade keeps them current.
pub fn render_test_accounts(namespace: &str) -> String {
    let account = |name: &str| {
        let (metadata, namespace) = (metadata(name, Some(namespace)), scalar(namespace));
        format!(
            "---\napiVersion: v1\nkind: ServiceAccount\n{metadata}automountServiceAccountToken: false\n\
             ---\napiVersion: {RBAC}/v1\nkind: RoleBinding\n{metadata}\
             roleRef: {{apiGroup: {RBAC}, kind: ClusterRole, name: {name}}}\n\
             subjects: [{{kind: ServiceAccount, name: {name}, namespace: {namespace}}}]\n"
        )
    };
    comment("The ClusterRoles need the chart value rbac.testAccounts: true.")
        + &account(TEST_ACCOUNT)
        + &account(SCHEDULER_ACCOUNT)
}

fn notes(account: &Account, kinds: &Kinds) -> BTreeSet<String> {
    let unknown = account.requirements.unknown.iter();
    let unknown = unknown
        .map(|field| format!("Add the permissions of {field}, whose kind or namespace is known only during the run."));
    let guessed = account.requirements.known.iter().filter(|it| kinds.is_guessed(it));
    unknown
        .chain(
            guessed.map(|it| {
                format!("Check the rule for {}: no cluster has confirmed its resource and its scope.", it.kind)
            }),
        )
        .collect()
}

/// Returns one role for each namespace, and one for the whole cluster.
fn roles(account: &Account, permissions: &BTreeSet<Permission>, has_bindings: bool) -> String {
    let is_covered = |permission: &Permission| {
        let wider = [permission.namespace.clone(), None].into_iter().flat_map(|namespace| {
            [permission.name.clone(), String::new()].map(|name| Permission {
                namespace: namespace.clone(),
                name,
                ..permission.clone()
            })
        });
        wider.filter(|it| it != permission).any(|it| permissions.contains(&it))
    };
    let mut by_namespace: BTreeMap<_, Vec<&Permission>> = BTreeMap::new();
    for permission in permissions.iter().filter(|it| !is_covered(it)) {
        let namespace = permission.namespace.as_deref();
        by_namespace.entry((namespace != Some(&account.namespace), namespace)).or_default().push(permission);
    }
    let mut text = String::new();
    for ((is_foreign, namespace), permissions) in by_namespace {
        let kind = if namespace.is_some() { "Role" } else { "ClusterRole" };
        let name = if is_foreign { format!("{}-{}", account.namespace, account.role) } else { account.role.clone() };
        let head = |suffix| format!("---\napiVersion: {RBAC}/v1\nkind: {kind}{suffix}\n{}", metadata(&name, namespace));
        text.extend([&head(""), "rules:\n", &rules(&permissions)]);
        if has_bindings {
            let [name, account, namespace] = [&name, &account.name, &account.namespace].map(|it| scalar(it));
            text.push_str(&head("Binding"));
            text.extend([format!("roleRef: {{apiGroup: {RBAC}, kind: {kind}, name: {name}}}\n")]);
            text.extend([format!("subjects: [{{kind: ServiceAccount, name: {account}, namespace: {namespace}}}]\n")]);
        }
    }
    text
}

/// Returns one rule for each resource, and for its objects that need the same verbs.
fn rules(permissions: &[&Permission]) -> String {
    let mut verbs: BTreeMap<(&str, String, &str), Vec<&str>> = BTreeMap::new();
    for Permission { verb, group, resource, subresource, name, .. } in permissions {
        let resource = if subresource.is_empty() { resource.clone() } else { format!("{resource}/{subresource}") };
        verbs.entry((group, resource, name)).or_default().push(verb);
    }
    let mut names: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for ((group, resource, name), verbs) in verbs {
        names.entry((group, resource, !name.is_empty(), verbs)).or_default().push(name);
    }
    let list = |items: &[&str]| items.iter().map(|item| scalar(item)).collect::<Vec<_>>().join(", ");
    let rule = |((group, resource, has_names, verbs), names): ((&str, String, bool, Vec<&str>), Vec<&str>)| {
        let caution = if resource == "nodes/proxy" { format!("  {}", comment(NODE_PROXY)) } else { String::new() };
        let names = if has_names { format!(", resourceNames: [{}]", list(&names)) } else { String::new() };
        let (group, resource, verbs) = (scalar(group), scalar(&resource), list(&verbs));
        format!("{caution}  - {{apiGroups: [{group}], resources: [{resource}]{names}, verbs: [{verbs}]}}\n")
    };
    names.into_iter().map(rule).collect()
}

fn metadata(name: &str, namespace: Option<&str>) -> String {
    let namespace = namespace.map_or_default(|namespace| format!(", namespace: {}", scalar(namespace)));
    format!("metadata: {{name: {}{namespace}}}\n", scalar(name))
}

fn comment(text: &str) -> String {
    format!("# {}\n", printable(&text.replace(['\n', '\u{2028}', '\u{2029}'], " ")))
}
