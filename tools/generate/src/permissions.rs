//! Sentences of the reference about the permissions of a kind of step or fault.

use std::collections::BTreeSet;

use soak_api::spec::{fault::FaultType, step::StepType};
use soak_plan::permissions::{Necessity, On, Resource, Rule, When, kinds};

pub fn for_step(kind: StepType) -> String {
    let fault = if kind == StepType::Inject { " Also the permissions for the fault." } else { "" };
    describe(kinds::for_step(kind), None, "object") + fault
}

pub fn for_fault(kind: FaultType) -> String {
    let is_target = |resource: &Resource| kind.target_kind().is_some_and(|(_, name)| name == resource.kind);
    let resource = [Resource::POD, Resource::NODE].into_iter().find(is_target);
    describe(kinds::for_fault(kind), resource, if kind == FaultType::Resource { "object" } else { "targets" })
}

/// Returns one sentence for each condition, starting with the rules that always apply. `resource` is that of the subject, if it is fixed.
fn describe(rules: &[Rule], resource: Option<Resource>, subject: &str) -> String {
    let mut rules = rules.to_vec();
    rules.sort_by_key(|rule| rule.when != When::Always);
    let objects = |rule: &Rule| objects(rule, resource, subject);
    let clause = |rules: &[Rule]| {
        let (mut verbs, mut seen) =
            (rules.iter().flat_map(|rule| rule.verbs).copied().collect::<Vec<_>>(), BTreeSet::new());
        verbs.retain(|verb| seen.insert(*verb));
        format!("{} on {}", list(&verbs), objects(&rules[0]))
    };
    let sentence = |rules: &[Rule]| {
        let clauses: Vec<String> = rules.chunk_by(|one, other| objects(one) == objects(other)).map(clause).collect();
        format!("{}{}.", condition(rules[0].when), clauses.join("; "))
    };
    let sentences: Vec<String> = rules.chunk_by(|one, other| one.when == other.when).map(sentence).collect();
    if sentences.is_empty() { "None.".into() } else { sentences.join(" ") }
}

fn list(verbs: &[&str]) -> String {
    match verbs {
        [] => "the verb of the method, such as `create` for `POST`,".into(),
        [verb] => format!("`{verb}`"),
        [others @ .., last] => format!("`{}` and `{last}`", others.join("`, `")),
    }
}

fn objects(rule: &Rule, resource: Option<Resource>, subject: &str) -> String {
    let named =
        |resource: Resource| format!("`{}`", [resource.plural, rule.subresource].join("/").trim_end_matches('/'));
    let objects = match (rule.on, resource) {
        (On::Object | On::Targets | On::Kind, Some(resource)) | (On::Other(resource) | On::Peers(resource), _) => {
            named(resource)
        }
        (On::Object | On::Targets | On::Kind, None) if rule.subresource.is_empty() => {
            format!("the kind of the {subject}")
        }
        (On::Object | On::Targets | On::Kind, None) => {
            format!("the subresource `{}` of the {subject}", rule.subresource)
        }
        (On::ObjectOrSubresource, _) => format!("the kind of the {subject}, or on its `subresource`"),
        (On::Owners, _) => format!("the owners of the {subject}"),
        (On::ServiceProxy, _) => "`services/proxy`".into(),
        (On::InRunNamespace(resource), _) => format!("{} in the namespace of the run", named(resource)),
        (On::AllNamespaces(resource), _) => format!("{} in all namespaces", named(resource)),
    };
    match rule.necessity {
        Necessity::Required | Necessity::Expected => objects,
        Necessity::Optional(restriction) => format!("{objects} (otherwise {restriction})"),
    }
}

const fn condition(when: When) -> &'static str {
    match when {
        When::Always => "",
        When::OnOtherCluster => "On another cluster, ",
        When::Waits => "Unless `wait` is `false`, ",
        When::DeletesLater => "Unless `deleteAfter` is `Never`, ",
        When::HasService => "With `service`, ",
        When::Selects => "Without `target.name`, ",
        When::GroupsByZone => "With `target.groupBy: Zone`, ",
        When::Deletes => "Without `evict`, ",
        When::Evicts => "With `evict`, ",
        When::ReplacesOneByOne => "With `oneByOne`, ",
        When::RespectsBudget => "With `withinBudget`, ",
        When::Restores => "With `restore`, ",
        When::RollsStatefulSet => "For the pod template of a StatefulSet, ",
        When::RollsDeployment => "For the pod template of a Deployment, ",
        When::ListsPeers => "With `peerSelector`, `outgoing` or the mode `NetworkPolicy`, ",
        When::HasPeerService => "With `peerService`, in its namespace, ",
        When::InContainer => "With the scope `Container`, ",
        When::OnNode => "With the scope `Node`, ",
        When::UsesHelper => "In the default mode, ",
        When::UsesPolicy => "With the mode `NetworkPolicy`, ",
        When::UsesContainer => "With the mode `EphemeralContainer`, ",
        When::HasOutgoingPeers => "With `outgoing`, ",
        When::Drains => "With `drain`, ",
    }
}
