//! Settings with which the workers of a load start and reach the service in a namespace with policies.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::networking::v1::NetworkPolicy,
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::LabelSelector},
};
use kube::{ResourceExt, core::SelectorExt};
use serde_json::{Value, json};

use crate::{Refusal, TestOptions, Workload};
use soak_api::{
    advice::TestOption,
    names::label,
    spec::{
        load::{MAX_HINT, default_resources},
        selector,
    },
    text,
};
use soak_expr::parse_quantity;

/// Returns the requests and limits of a worker: the defaults, moved into the bounds of the `LimitRange`s.
pub(crate) fn worker_resources(workload: &Workload, is_script: bool) -> Value {
    let mut resources = default_resources(is_script);
    let items = workload.limit_ranges.iter().filter_map(|range| range.spec.as_ref()).flat_map(|spec| &spec.limits);
    for item in items.filter(|item| ["Container", "Pod"].contains(&&*item.type_)) {
        for (name, scale, unit) in [("cpu", 1e3, "m"), ("memory", 1.0, "")] {
            let bound = |list: &Option<BTreeMap<String, Quantity>>| parse_quantity(&list.as_ref()?.get(name)?.0);
            let (min, max) = (bound(&item.min).unwrap_or(0.0), bound(&item.max).unwrap_or(f64::INFINITY));
            let own = |list: &str| resources[list][name].as_str().and_then(parse_quantity).unwrap_or(0.0);
            let (old_request, old_limit) = (own("requests"), own("limits"));
            let limit = old_limit.max(min).min(max);
            let by_ratio = bound(&item.max_limit_request_ratio).map_or(0.0, |ratio| limit / ratio);
            let request = old_request.max(min).max(by_ratio).min(limit);
            for (list, old, new) in [("requests", old_request, request), ("limits", old_limit, limit)] {
                if (new - old).abs() > 1e-9 {
                    resources[list][name] = format!("{}{unit}", (new * scale - 1e-6).ceil()).into();
                }
            }
        }
    }
    resources
}

/// Returns the changes to the pod of a worker, which must be able to run wherever the workload does.
pub(crate) fn worker_template(workload: &Workload, options: &TestOptions) -> Option<Value> {
    let mut template = Value::Null;
    for label in &options.worker_labels {
        template["metadata"]["labels"][&label.name] = label.value.as_str().into();
    }
    if let Some(tolerations) = workload.pod().and_then(|pod| pod.tolerations.as_ref()).filter(|it| !it.is_empty()) {
        template["spec"]["tolerations"] = json!(tolerations);
    }
    // A worker with this field leaves its user to the cluster.
    if workload.assigns_users {
        template["spec"]["securityContext"]["runAsNonRoot"] = true.into();
    }
    Some(template).filter(|template| !template.is_null())
}

/// Refuses labels with which the workers would get the requests of a Service, or count as pods of a workload.
pub(crate) fn check_worker_labels(workload: &Workload, options: &TestOptions) -> Result<(), Refusal> {
    let labels: BTreeMap<String, String> =
        options.worker_labels.iter().map(|it| (it.name.clone(), it.value.clone())).collect();
    let services = workload.services.iter().filter_map(|service| {
        let match_labels = service.spec.as_ref()?.selector.clone();
        Some((format!("Service {}", service.name_any()), LabelSelector { match_labels, match_expressions: None }))
    });
    let controllers = [(workload.owner(), workload.pods.selector.clone())]
        .into_iter()
        .chain(workload.controllers.iter().cloned())
        .map(|(owner, selector)| (format!("{} {}", owner.kind, owner.name), selector));
    let budgets = workload.budgets.iter().filter_map(|budget| {
        Some((format!("PodDisruptionBudget {}", budget.name_any()), budget.spec.as_ref()?.selector.clone()?))
    });
    for (name, selector) in services.chain(controllers).chain(budgets) {
        let Ok(selector) = selector::parse(&selector) else { continue };
        if selector.matches(&labels) && !selector.matches(&BTreeMap::new()) {
            return Err(Refusal::invalid(
                TestOption::WorkerLabel,
                format!(
                    "the {name} would take the pods of the load for its own, because it selects {selector}; give one of these labels another value"
                ),
            ));
        }
    }
    Ok(())
}

/// Returns advice for a load that can't connect, if a `NetworkPolicy` limits who reaches the pods, or what the workers reach.
pub(crate) fn connection_hint(workload: &Workload, options: &TestOptions, pod_port: i32) -> Option<String> {
    let mut labels: BTreeMap<String, String> =
        options.worker_labels.iter().map(|it| (it.name.clone(), it.value.clone())).collect();
    labels.insert(label::WORKER.into(), "1".into());
    let selects_workers = |selector: &LabelSelector| selector::parse(selector).is_ok_and(|it| it.matches(&labels));
    let workers = format!("{{matchExpressions: [{{key: {}, operator: Exists}}]}}", label::WORKER);
    // In a mesh, the packets can arrive at a port of the proxy.
    let ports = if workload.proxy.is_some() { String::new() } else { format!(", ports: [{{port: {pod_port}}}]") };
    let mut hints = Vec::new();
    if let Some(name) = find_policy(workload, "Ingress", |selector| workload.is_selected_by(selector)) {
        hints.push(format!(
            "the NetworkPolicy {name} selects the pods; to admit the load, add this to its ingress: {{from: [{{podSelector: {workers}}}]{ports}}}"
        ));
    }
    if let Some(name) = find_policy(workload, "Egress", selects_workers) {
        let pods = json!(workload.pods.selector);
        hints.push(format!(
            "the NetworkPolicy {name} keeps the load in its pods, so create one with this spec: {{podSelector: {workers}, policyTypes: [Egress], \
             egress: [{{to: [{{podSelector: {pods}}}]{ports}}}, {{ports: [{{port: 53}}, {{port: 53, protocol: UDP}}]}}]}}"
        ));
    }
    Some(hints.join("; ")).filter(|hint| !hint.is_empty() && hint.len() <= MAX_HINT)
}

/// Returns the name of a policy that limits one direction of the traffic of some pods.
fn find_policy(workload: &Workload, direction: &str, selects: impl Fn(&LabelSelector) -> bool) -> Option<String> {
    let isolates = |policy: &&NetworkPolicy| {
        let Some(spec) = &policy.spec else { return false };
        spec.policy_types.as_ref().map_or(direction == "Ingress", |types| types.iter().any(|it| it == direction))
            && spec.pod_selector.as_ref().is_none_or(&selects)
    };
    Some(text::cut(&workload.network_policies.iter().find(isolates)?.name_any(), 63))
}
