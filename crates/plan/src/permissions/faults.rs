//! Applies the rules of a fault to its spec. The spec is JSON here, because any field of a template can be an expression.

use serde_json::{Value, json};
use strum::VariantArray;

use super::{
    kinds::{self, READ_ZONES, WATCH_HEALTH},
    requirement::{Collector, Objects},
    rule::{Check, On, When},
};
use soak_api::{
    each_fault,
    permission::Permission,
    spec::fault::{Fault, FaultType},
};

/// Adds the requirements of the spec of an injection.
pub(super) fn add(collector: &mut Collector<'_>, spec: &Value) {
    add_fault(collector, spec, &spec["target"]);
    for alternative in spec["alternatives"].as_array().into_iter().flatten() {
        add_fault(collector, alternative, alternative.get("target").unwrap_or(&spec["target"]));
    }
    for reference in ["effect", "recovery"].into_iter().filter_map(|field| spec[field].get("objectRef")) {
        WATCH_HEALTH.require(collector, &Objects::referenced(reference));
    }
    if ["load", "monitor"].iter().any(|field| spec["recovery"].get(field).is_some()) {
        WATCH_HEALTH.require(collector, &Objects::of("v1", "Pod").in_namespace(&spec["target"]["namespace"]));
    }
}

fn add_fault(collector: &mut Collector<'_>, parent: &Value, target: &Value) {
    let found = FaultType::VARIANTS.iter().find_map(|kind| Some((*kind, parent.get(<&str>::from(kind))?)));
    let Some((kind, fault)) = found else { return };
    let subject = match kind.target_kind() {
        Some((api_version, kind)) => Objects {
            name: target["name"].clone(),
            ..Objects::of(api_version, kind).in_namespace(&target["namespace"])
        },
        None if kind == FaultType::Resource => Objects::in_manifest(&fault["manifest"]),
        None => Objects::referenced(target),
    };
    for rule in [&READ_ZONES].into_iter().chain(kinds::for_fault(kind)) {
        if applies(rule.when, fault, target) {
            let peers = fault["peerService"].get("namespace").filter(|_| matches!(rule.on, On::Peers(_)));
            rule.require(
                collector,
                &peers.map_or_else(|| subject.clone(), |namespace| subject.in_namespace(namespace)),
            );
        }
    }
}

/// Returns the permissions that a check of an injection asks for. `object` is a target or an owner of the kind `kind`, see
/// [`Rule::permissions`](super::Rule::permissions).
pub fn for_check(check: Check, fault: &Fault, kind: &str, object: &Permission) -> Vec<Permission> {
    let fields = each_fault!(fault, it => json!(it));
    let target = json!({"kind": kind, "name": object.name});
    let rules = kinds::for_fault(fault.type_()).iter();
    let asked = rules.filter(|rule| rule.check == Some(check) && applies(rule.when, &fields, &target));
    asked.flat_map(|rule| rule.permissions(object)).collect()
}

fn applies(when: When, fault: &Value, target: &Value) -> bool {
    let uses_policy = fault["mode"] == "NetworkPolicy";
    let uses_container = fault["mode"] == "EphemeralContainer";
    // An expression can be true.
    let has_outgoing_peers = !fault["outgoing"].is_null() && fault["outgoing"] != false;
    match when {
        When::Always => true,
        When::Selects => target["name"].is_null(),
        When::GroupsByZone => target["groupBy"] == "Zone",
        When::Deletes => fault["evict"] != true,
        When::Evicts => fault["evict"] == true,
        When::ReplacesOneByOne => fault["oneByOne"] == true,
        When::RespectsBudget => fault["withinBudget"] == true,
        When::Restores => fault["restore"] == true,
        When::RollsStatefulSet => target["kind"] == "StatefulSet" && fault["patch"].to_string().contains("template"),
        When::RollsDeployment => target["kind"] == "Deployment" && fault["patch"].to_string().contains("template"),
        When::ListsPeers => uses_policy || has_outgoing_peers || !fault["peerSelector"].is_null(),
        When::HasOutgoingPeers => has_outgoing_peers,
        When::UsesContainer => uses_container,
        When::HasPeerService => !fault["peerService"].is_null(),
        When::InContainer => fault["scope"] == "Container",
        When::OnNode => fault["scope"] != "Container",
        When::UsesHelper => !uses_policy && !uses_container,
        When::UsesPolicy => uses_policy,
        When::Drains => fault["drain"] == true,
        When::OnOtherCluster | When::Waits | When::DeletesLater | When::HasService => false,
    }
}
