//! Blocks the traffic of a pod with a NetworkPolicy.
//!
//! A policy can only allow traffic, so it allows all traffic except that with the peers. Whether it has an effect depends on the network
//! plugin, which a [`canary`] tests first.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::networking::v1::{NetworkPolicy, NetworkPolicySpec},
    apimachinery::pkg::apis::meta::v1::LabelSelector,
};
use kube::{
    Api, Resource, ResourceExt,
    api::{DynamicObject, ListParams},
    core::{Expression, Selector, SelectorExt},
};
use serde_json::{Value, json};

use crate::faults::{
    FaultContext, InjectionError, InjectionLimits,
    mechanisms::{
        canary::{self, Canary},
        created,
    },
    object_client, object_ref, parse_selector,
    selection::{addresses, labels, parse_ranges},
};
use soak_api::{Reason, names::label, spec::fault::NetworkFault, status::injection::JournalEntry};
use soak_net::cluster::{error::ApiFailure, kinds::uid, object::ObjectClient, pages::Pages};
use soak_plan::injection::ActiveInjection;

pub(crate) async fn entries(
    ctx: &FaultContext<'_>,
    fault: &NetworkFault,
    targets: &[DynamicObject],
    peers: &[DynamicObject],
) -> Result<Vec<JournalEntry>, InjectionError> {
    let Canary { entries: canary, mut unverified } = plan_canary(ctx, targets).await?;
    if !fault.addresses.is_empty() {
        unverified = canary::describe_unverified(
            "a NetworkPolicy blocks only addresses outside of the cluster; for pods, use peerSelector",
        );
    }
    let mut entries = Vec::new();
    for (index, pod) in targets.iter().enumerate() {
        let target = object_client(ctx, pod).await?;
        if pod.data["spec"]["hostNetwork"] == true {
            let message =
                format!("{} uses the network of its node, to which policies don't apply", target.display_name());
            return Err(InjectionError::permanent(Reason::InvalidSpec, message));
        }
        let labels = labels(pod);
        let selector = labels
            .as_object()
            .into_iter()
            .flatten()
            .map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default()));
        let selector = selector.collect::<Vec<_>>().join(",");
        let api = target.api();
        let mut matching_pods = Pages::new(&api, ListParams::default().labels(&selector), usize::MAX);
        let mut other = None;
        while let (None, Some(page)) = (&other, matching_pods.next().await.map_err(ApiFailure::from)?) {
            let is_target = |pod: &DynamicObject| targets.iter().any(|it| it.meta().name == pod.meta().name);
            let has_ended = |pod: &DynamicObject| {
                pod.meta().deletion_timestamp.is_some()
                    || matches!(pod.data["status"]["phase"].as_str(), Some("Succeeded" | "Failed"))
            };
            other = page.iter().find(|pod| !is_target(pod) && !has_ended(pod)).map(ResourceExt::name_any);
        }
        if let Some(other) = other {
            let message = format!(
                "the labels of {} also match {other}, so a NetworkPolicy would affect both; add a unique label, or use mode: Node",
                target.display_name()
            );
            return Err(InjectionError::permanent(Reason::InvalidSpec, message));
        }
        check_other_policies(ctx, &target, pod).await?;
        let peer_rules = allowed_peers(&target.namespace, fault, peers)?;
        let policy = json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": {"namespace": target.namespace, "annotations": {label::UNVERIFIED: unverified}},
            "spec": {
                "podSelector": {"matchLabels": labels},
                "policyTypes": ["Ingress", "Egress"],
                "ingress": rules("from", &peer_rules),
                "egress": rules("to", &peer_rules),
            },
        });
        let affected_pod = object_ref(&target, pod);
        entries.push(created::entry(ctx, policy, index, Some(affected_pod)).await?);
        // Each policy contains all peers, so the journal is checked before the next one.
        InjectionLimits::check_size(&entries)?;
    }
    entries.extend(canary);
    Ok(entries)
}

/// Rejects a target that another policy selects as well. Each policy adds to the traffic that is allowed, so two faults would cancel
/// each other, and in a namespace that denies all traffic the fault would allow some.
async fn check_other_policies(
    ctx: &FaultContext<'_>,
    target: &ObjectClient,
    pod: &DynamicObject,
) -> Result<(), InjectionError> {
    let is_other = |policy: &NetworkPolicy| {
        policy.labels().get(label::INJECTION_UID) != Some(&ctx.injection.uid) && selects(policy, pod.labels())
    };
    let Some(other) = find_policy(target, is_other).await? else { return Ok(()) };
    if other.labels().contains_key(label::INJECTION_UID) {
        let creator = describe_creator(&other, &ctx.injection.namespace);
        let message = format!("{creator} has a NetworkPolicy for {}", target.display_name());
        return Err(InjectionError::Temporary { reason: Reason::Conflict, message });
    }
    let message = format!(
        "NetworkPolicy {} selects {} as well; a second policy can only allow more traffic, so use mode: Node",
        other.name_any(),
        target.display_name()
    );
    Err(InjectionError::permanent(Reason::InvalidSpec, message))
}

/// Returns the first matching policy in the namespace of an object.
async fn find_policy(
    object: &ObjectClient,
    matches: impl Fn(&NetworkPolicy) -> bool,
) -> Result<Option<NetworkPolicy>, ApiFailure> {
    let policies: Api<NetworkPolicy> = Api::namespaced(object.client.clone(), &object.namespace);
    let mut pages = Pages::new(&policies, ListParams::default(), usize::MAX);
    while let Some(page) = pages.next().await? {
        if let Some(policy) = page.into_iter().find(&matches) {
            return Ok(Some(policy));
        }
    }
    Ok(None)
}

/// Describes a change by another client after which the policy of a fault may no longer block the traffic. Returns `None` if the object
/// is not a policy, or if no such change is known.
pub(crate) async fn find_change(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    client: &ObjectClient,
    object: &DynamicObject,
) -> Option<String> {
    let resource = &client.kind.resource;
    if resource.api_version != "networking.k8s.io/v1" || resource.kind != "NetworkPolicy" {
        return None;
    }
    if object.meta().generation > Some(1) {
        return Some(format!("{} was changed by another client", client.display_name()));
    }
    // The policy of a `resource` fault has no pod as its target.
    if entry.target.kind != "Pod" {
        return None;
    }
    let title = entry.target.title();
    let pod = ctx.resolve(&entry.target).await.ok()?.get().await.ok()?.filter(|pod| uid(pod) == entry.target.uid)?;
    let labels = pod.metadata.labels.unwrap_or_default();
    if !selects(&object.clone().try_parse().ok()?, &labels) {
        return Some(format!("the labels of {title} have changed, so {} no longer selects it", client.display_name()));
    }
    let allows_traffic = |policy: &NetworkPolicy| {
        let has_rules =
            |spec: &NetworkPolicySpec| spec.ingress.iter().flatten().count() + spec.egress.iter().flatten().count() > 0;
        policy.labels().get(label::INJECTION_UID) != Some(&ctx.injection.uid)
            && policy.meta().uid != object.meta().uid
            && policy.spec.as_ref().is_some_and(has_rules)
            && selects(policy, &labels)
    };
    let other = find_policy(client, allows_traffic).await.ok()??;
    Some(format!("NetworkPolicy {} now allows traffic of {title}", other.name_any()))
}

/// Returns a description of the injection that created a policy, see [`ActiveInjection::describe_for`]. Only a policy in the namespace
/// of its injection has an owner.
fn describe_creator(policy: &NetworkPolicy, namespace: &str) -> String {
    let owner = policy.owner_references().first().map(|owner| owner.name.clone());
    let own_namespace = owner.is_some().then(|| policy.namespace()).flatten().unwrap_or_default();
    ActiveInjection { namespace: own_namespace, name: owner.unwrap_or_default(), claims: Vec::new() }
        .describe_for(namespace)
}

/// Returns whether a policy applies to pods with these labels. A selector that can't be parsed counts as one that does.
fn selects(policy: &NetworkPolicy, labels: &BTreeMap<String, String>) -> bool {
    let selector = policy.spec.as_ref().and_then(|spec| spec.pod_selector.clone()).unwrap_or_default();
    Selector::try_from(selector).map_or(true, |selector| selector.matches(labels))
}

fn rules(direction: &str, allowed: &[Value]) -> Value {
    // A rule without peers allows all traffic.
    if allowed.is_empty() { json!([]) } else { json!([{direction: allowed}]) }
}

/// Returns the peers with which the target can still communicate.
fn allowed_peers(namespace: &str, fault: &NetworkFault, peers: &[DynamicObject]) -> Result<Vec<Value>, InjectionError> {
    if fault.isolates() {
        let except = parse_ranges("spec.network.except", &fault.except)?;
        return Ok(except.into_iter().map(|range| json!({"ipBlock": {"cidr": range}})).collect());
    }
    let named = parse_ranges("spec.network.addresses", &fault.addresses)?;
    let blocked: Vec<String> = parse_ranges("peer addresses", &peers.iter().flat_map(addresses).collect::<Vec<_>>())?;
    let blocked: Vec<String> = blocked.into_iter().chain(named).collect();
    let of_family = |v6: bool| blocked.iter().filter(move |range| range.contains(':') == v6).collect::<Vec<_>>();
    // The API server rejects an exception that covers its whole range.
    let allowed = ["0.0.0.0/0", "::/0"].into_iter().filter(|all| blocked.iter().all(|range| range != all));
    let mut rules: Vec<Value> =
        allowed.map(|all| json!({"ipBlock": {"cidr": all, "except": of_family(all.contains(':'))}})).collect();
    // Some plugins apply an ipBlock only to addresses outside the cluster.
    rules.push(json!({"namespaceSelector": {"matchExpressions": [
        {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": [namespace]},
    ]}}));
    match &fault.peer_selector {
        None => rules.push(json!({"podSelector": {}})),
        Some(selector) => {
            rules.extend(invert_selector(selector)?.into_iter().map(|selector| json!({"podSelector": selector})));
        }
    }
    Ok(rules)
}

/// Returns selectors of which each pod outside the selector meets at least one.
fn invert_selector(selector: &LabelSelector) -> Result<Vec<LabelSelector>, InjectionError> {
    let requirements = parse_selector("spec.network.peerSelector", selector)?;
    Ok(requirements.into_iter().map(|requirement| Selector::from(invert_requirement(requirement)).into()).collect())
}

fn invert_requirement(requirement: Expression) -> Expression {
    match requirement {
        Expression::In(key, values) => Expression::NotIn(key, values),
        Expression::NotIn(key, values) => Expression::In(key, values),
        Expression::Equal(key, value) => Expression::NotEqual(key, value),
        Expression::NotEqual(key, value) => Expression::Equal(key, value),
        Expression::Exists(key) => Expression::DoesNotExist(key),
        Expression::DoesNotExist(key) => Expression::Exists(key),
    }
}

/// Plans a canary, unless the administrator has stated whether the cluster enforces policies.
async fn plan_canary(ctx: &FaultContext<'_>, targets: &[DynamicObject]) -> Result<Canary, InjectionError> {
    match ctx.settings.network_policy_enforced.filter(|_| !ctx.cluster.is_remote) {
        Some(true) => Ok(Canary::default()),
        Some(false) => {
            let message = "this cluster does not enforce NetworkPolicies; use mode: Node";
            Err(InjectionError::permanent(Reason::InvalidSpec, message))
        }
        None => canary::plan(ctx, targets).await,
    }
}

#[cfg(test)]
mod tests {
    use soak_api::spec::selector;

    use super::*;

    #[test]
    fn inverted_selector_selects_all_other_pods() {
        let selector: LabelSelector = serde_json::from_value(json!({
            "matchLabels": {"app": "etcd"},
            "matchExpressions": [
                {"key": "tier", "operator": "In", "values": ["a", "b"]},
                {"key": "x", "operator": "NotIn", "values": ["c"]},
                {"key": "present", "operator": "Exists"},
                {"key": "absent", "operator": "DoesNotExist"},
            ],
        }))
        .unwrap();
        let mut inverted: Vec<String> =
            invert_selector(&selector).unwrap().iter().map(|it| selector::parse(it).unwrap().to_string()).collect();
        inverted.sort();
        assert_eq!(inverted, ["!present", "absent", "app notin (etcd)", "tier notin (a,b)", "x in (c)"]);
    }

    #[test]
    fn policy_selects_pods_by_labels_and_expressions() {
        let labels = BTreeMap::from([("app".to_owned(), "db".to_owned())]);
        for (selector, expected) in [
            (json!({}), true),
            (json!({"matchLabels": {"app": "db"}}), true),
            (json!({"matchLabels": {"app": "web"}}), false),
            (json!({"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["db"]}]}), false),
            (json!({"matchExpressions": [{"key": "tier", "operator": "DoesNotExist"}]}), true),
        ] {
            let policy = serde_json::from_value(json!({"spec": {"podSelector": selector}})).unwrap();
            assert_eq!(selects(&policy, &labels), expected, "{selector}");
        }
    }

    #[test]
    fn conflicting_policy_names_injection_only_in_own_namespace() {
        let owners =
            json!([{"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "name": "first", "uid": "u"}]);
        for (owners, namespace, expected) in [
            (&owners, "team-a", "injection first"),
            (&owners, "team-b", "another injection"),
            (&json!([]), "team-a", "another injection"),
        ] {
            let metadata = json!({"name": "soak-u-0", "namespace": "team-a", "ownerReferences": owners});
            let policy = serde_json::from_value(json!({"metadata": metadata})).unwrap();
            assert_eq!(describe_creator(&policy, namespace), expected, "{owners} {namespace}");
        }
    }

    #[test]
    fn policy_has_no_range_for_family_that_is_fully_blocked() {
        let fault = NetworkFault { addresses: vec!["0.0.0.0/0".into()], ..NetworkFault::default() };
        let allowed = allowed_peers("n", &fault, &[]).unwrap();
        assert_eq!(allowed.iter().filter_map(|peer| peer["ipBlock"]["cidr"].as_str()).collect::<Vec<_>>(), ["::/0"]);
    }

    #[test]
    fn isolated_pod_reaches_only_exceptions() {
        assert_eq!(rules("from", &allowed_peers("n", &NetworkFault::default(), &[]).unwrap()), json!([]));
        let fault = NetworkFault { except: vec!["10.0.0.1".into()], ..NetworkFault::default() };
        assert_eq!(
            rules("to", &allowed_peers("n", &fault, &[]).unwrap()),
            json!([{"to": [{"ipBlock": {"cidr": "10.0.0.1/32"}}]}])
        );
    }
}
