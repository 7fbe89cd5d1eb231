//! Permissions of each kind of fault. The spec of an injection is JSON here, because any field of a template can be an expression.

use serde_json::Value;

use super::{
    Necessity,
    requirement::{Collector, Objects},
};
use soak_api::spec::fault::Fault;

/// Adds the requirements of the spec of an injection.
pub(super) fn add(collector: &mut Collector<'_>, spec: &Value) {
    add_fault(collector, spec, &spec["target"]);
    for alternative in spec["alternatives"].as_array().into_iter().flatten() {
        add_fault(collector, alternative, alternative.get("target").unwrap_or(&spec["target"]));
    }
    for reference in ["effect", "recovery"].into_iter().filter_map(|field| spec[field].get("objectRef")) {
        collector.add(&["list", "watch"], &Objects::referenced(reference).without_name());
    }
}

fn add_fault(collector: &mut Collector<'_>, parent: &Value, target: &Value) {
    let Some((kind, fault)) = Fault::KINDS.iter().find_map(|kind| Some((*kind, parent.get(*kind)?))) else { return };
    let objects = Objects::referenced(target);
    let pods = Objects { name: target["name"].clone(), ..Objects::pods(&target["namespace"]) };
    if target["groupBy"] == "Zone" {
        collector.add_as(Necessity::Expected, &["get"], &Objects::of("v1", "Node"));
    }
    match kind {
        "podKill" if fault["evict"] == true => {
            add_targets(collector, &[], &pods);
            collector.add_as(necessity_for(&pods), &["create"], &pods.subresource("eviction"));
        }
        "podKill" => add_targets(collector, &["delete"], &pods),
        "delete" => {
            add_targets(collector, &["delete"], &objects);
            if fault["restore"] == true {
                collector.add(&["create"], &objects);
                collector.add_as(
                    Necessity::Optional("restored objects lose their field managers"),
                    &["patch"],
                    &objects,
                );
            }
        }
        "scale" => add_targets(collector, &["patch"], &objects),
        "patch" => {
            add_targets(collector, &["patch"], &objects);
            if target["kind"] == "StatefulSet" && fault["patch"].to_string().contains("template") {
                collector.add_as(Necessity::Expected, &["list", "delete"], &pods.without_name());
            }
        }
        "network" if fault["mode"] == "NetworkPolicy" => {
            add_targets(collector, &["list"], &pods);
            let policies = Objects::of("networking.k8s.io/v1", "NetworkPolicy").in_namespace(&target["namespace"]);
            collector.add(&["create", "get", "list", "delete"], &policies);
            let canary = Necessity::Optional("the effect of the policy is not verified");
            collector.add_as(canary, &["create", "get", "delete"], &pods.without_name());
        }
        "process" | "network" | "dns" => {
            add_targets(collector, if fault["peerSelector"].is_null() { &[] } else { &["list"] }, &pods);
            collector.add_as(necessity_for(&pods), &["create"], &pods.subresource("exec"));
        }
        "stress" => {
            add_targets(collector, &[], &pods);
            collector.add(&["create", "get", "delete"], &pods.without_name());
        }
        "node" => {
            add_targets(collector, &["patch"], &Objects { name: target["name"].clone(), ..Objects::of("v1", "Node") });
            if fault["drain"] == true {
                let all = Objects { in_all_namespaces: true, ..Objects::of("v1", "Pod") };
                collector.add(&["list"], &all);
                collector.add_as(Necessity::Expected, &["get"], &all);
                collector.add_as(Necessity::Expected, &["create"], &all.subresource("eviction"));
            }
        }
        "resource" => collector.add(&["create", "get", "delete"], &Objects::in_manifest(&fault["manifest"])),
        _ => {}
    }
}

/// Adds the verbs with which a fault finds its targets, and those with which it affects them.
fn add_targets(collector: &mut Collector<'_>, verbs: &[&'static str], targets: &Objects) {
    if targets.name.is_null() {
        collector.add(&["list"], targets);
    }
    collector.add_as(necessity_for(targets), &[&["get"], verbs].concat(), targets);
}

/// Returns how certain it is that a fault needs a permission for all of its possible targets.
const fn necessity_for(targets: &Objects) -> Necessity {
    if matches!(targets.name, Value::Null) { Necessity::Expected } else { Necessity::Required }
}
