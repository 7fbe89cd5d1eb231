//! Selects the objects that a fault affects.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{
    Api, Resource, ResourceExt,
    api::{DynamicObject, ListParams, TypeMeta},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use super::{FaultContext, InjectionError, recovery::probe};
use crate::faults::topology::Place;
use serde_json::Value;
use soak_api::{
    Reason, limits,
    names::label,
    spec::{failureinjection::TargetOrder, fault::Fault},
    status::injection::ObjectRef,
};
use soak_expr::Scope;
use soak_helper::Prefix;
use soak_limits::memory::{self, OutOfMemory};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::group_version_kind,
    object::is_path_segment,
    pages::Pages,
};
use soak_plan::injection::{TargetCount, TargetPlan};

/// Maximum number of objects that one injection considers.
const MAX_CANDIDATES: usize = 5_000;

pub(super) struct SelectedTargets {
    pub(super) objects: Vec<DynamicObject>,
    /// Number of objects that match the selector, the filter and the probe.
    pub(super) candidates: usize,
    /// Message for an empty selection.
    pub(super) not_found_message: String,
}

/// Selects targets from the objects that match `plan`. Objects that are being deleted never match, and neither do the workers of
/// loads, because a fault would hide its own effect.
pub(super) async fn select_targets(
    ctx: &FaultContext<'_>,
    plan: &TargetPlan,
) -> Result<SelectedTargets, InjectionError> {
    let namespace = plan.namespace.as_deref().unwrap_or(&ctx.injection.namespace);
    if !is_path_segment(namespace) {
        return Err(InjectionError::permanent(
            Reason::Invalid,
            format!("spec.target.namespace: `{namespace}` is not a valid name"),
        ));
    }
    let client = ctx.client()?;
    let kind = match ctx.cluster.kinds.get(&client, &group_version_kind(&plan.api_version, &plan.kind)).await {
        Ok(kind) => kind,
        Err(failure) if failure.class == Class::NotFound => {
            return Err(InjectionError::permanent(Reason::NotFound, format!("spec.target: {}", failure.message)));
        }
        Err(failure) => return Err(failure.into()),
    };
    ctx.check_allowed(kind.effective_namespace(namespace).unwrap_or_default()).await?;
    let api = kind.api(client, namespace);
    let mut matching = Candidates::default();
    let mut is_missing = false;
    match &plan.name {
        Some(name) if !is_path_segment(name) => {
            return Err(InjectionError::permanent(
                Reason::Invalid,
                format!("spec.target.name: `{name}` is not a valid name"),
            ));
        }
        Some(name) => {
            let found = api.get_opt(name).await.map_err(ApiFailure::from)?;
            is_missing = found.as_ref().is_none_or(|object| object.meta().deletion_timestamp.is_some());
            matching.add_page(ctx, plan, found.into_iter().collect()).await;
        }
        None => {
            let mut parameters = ListParams::default();
            if let Some(selector) = &plan.selector {
                parameters = parameters.labels_from(selector);
            }
            let mut pages = Pages::new(&api, parameters, MAX_CANDIDATES);
            while let Some(page) = pages.next().await.map_err(ApiFailure::from)? {
                matching.add_page(ctx, plan, page).await;
            }
        }
    }
    if let (false, Some(message)) = (matching.has_response, matching.probe_error) {
        return Err(InjectionError::Temporary {
            reason: Reason::ProbeFailed,
            message: format!("no object responds: {message}"),
        });
    }
    let candidates = matching.names.len();
    let count = if plan.name.is_some() { TargetCount::Count(1) } else { plan.count };
    let mut group = match plan.group_by {
        Some(topology) => super::topology::choose_group(ctx, topology, matching.places).await?,
        None => matching.names,
    };
    let count = count.of(group.len());
    let names = match plan.order {
        TargetOrder::Random => soak_plan::injection::choose(ctx.seed, group, count),
        TargetOrder::Oldest | TargetOrder::Newest => {
            group.sort_by_cached_key(|name| (matching.created_at.get(name), name.clone()));
            if plan.order == TargetOrder::Newest {
                group.reverse();
            }
            group.drain(..(plan.skip as usize).min(group.len().saturating_sub(1)));
            group.truncate(count);
            group
        }
    };
    ctx.settings.limits.check_share(names.len(), candidates)?;
    let keeps_managers = ctx.plan.is_some_and(|it| {
        matches!(&it.fault, Fault::Patch(_) | Fault::Scale(_))
            || matches!(&it.fault, Fault::Delete(delete) if delete.restore)
    });
    let objects = read_objects(&api, plan, names, keeps_managers).await?;
    let object = ObjectRef {
        kind: plan.kind.clone(),
        namespace: kind.effective_namespace(namespace).unwrap_or_default().to_owned(),
        name: plan.name.clone().unwrap_or_default(),
        ..ObjectRef::default()
    };
    let not_found_message = if is_missing {
        format!("{} does not exist or is being deleted", object.title())
    } else {
        describe_no_match(ctx, plan, &object)
    };
    Ok(SelectedTargets { objects, candidates, not_found_message })
}

/// Candidates that were found so far. Only their names are stored, because there can be many objects.
#[derive(Default)]
struct Candidates {
    names: Vec<String>,
    /// Names by their place, if the targets must share one.
    places: BTreeMap<Place, Vec<String>>,
    /// Creation times by name, if the oldest objects are selected.
    created_at: BTreeMap<String, Time>,
    has_response: bool,
    /// Reason why the probe of an object got no response.
    probe_error: Option<String>,
}

impl Candidates {
    /// Adds the matching objects of a page.
    async fn add_page(&mut self, ctx: &FaultContext<'_>, plan: &TargetPlan, mut objects: Vec<DynamicObject>) {
        // The API server of a tenant can return names of any length.
        let has_valid_name = |object: &DynamicObject| object.meta().name.as_deref().is_some_and(is_path_segment);
        objects.retain(|object| object.meta().deletion_timestamp.is_none() && has_valid_name(object));
        objects.retain(|object| plan.kind != "Pod" || !object.labels().contains_key(label::WORKER));
        objects.retain(|object| plan.owner.as_ref().is_none_or(|owner| owner.owns(object.meta())));
        for object in &mut objects {
            normalize(object, plan);
        }
        if let Some(filter) = &plan.filter {
            objects.retain(|object| {
                let scope = Scope::new().with("object", serde_json::to_value(object).unwrap_or_default());
                // An error means that the object lacks a field of the filter, so it doesn't match.
                filter.evaluate(&scope).unwrap_or(false)
            });
        } else if plan.kind == "Pod" && plan.name.is_none() {
            // A fault on a finished or evicted pod would test nothing.
            objects.retain(|pod| !matches!(pod.data["status"]["phase"].as_str(), Some("Succeeded" | "Failed")));
        } else if skips_cordoned_nodes(ctx, plan) {
            objects.retain(|node| node.data["spec"]["unschedulable"] != true);
        }
        if let Some(probe_plan) = &plan.probe
            && !objects.is_empty()
        {
            match probe::filter_by_probe(ctx, probe_plan, objects).await {
                Ok(matching_objects) => (self.has_response, objects) = (true, matching_objects),
                Err(message) => (self.probe_error, objects) = (Some(message), Vec::new()),
            }
        }
        if plan.group_by.is_some() {
            for pod in &objects {
                if let Some(place) = Place::of(pod) {
                    self.places.entry(place).or_default().push(pod.name_any());
                }
            }
        }
        if plan.order != TargetOrder::Random {
            self.created_at.extend(objects.iter().filter_map(|it| Some((it.name_any(), it.creation_timestamp()?))));
        }
        self.names.extend(objects.into_iter().filter_map(|object| object.metadata.name));
    }
}

/// Returns whether the selection skips cordoned nodes. A `node` fault would not change them.
fn skips_cordoned_nodes(ctx: &FaultContext<'_>, plan: &TargetPlan) -> bool {
    plan.name.is_none() && plan.filter.is_none() && ctx.plan.is_some_and(|it| matches!(it.fault, Fault::Node(_)))
}

/// Adds the kind, which `ready(object)` needs and items of lists don't have. Removes the managed fields to save memory.
fn normalize(object: &mut DynamicObject, plan: &TargetPlan) {
    object.types.get_or_insert_with(|| TypeMeta { api_version: plan.api_version.clone(), kind: plan.kind.clone() });
    object.metadata.managed_fields = None;
}

/// Reads the selected objects. Their field managers take much memory, so `keeps_managers` is set only if the revert restores them.
async fn read_objects(
    api: &Api<DynamicObject>,
    plan: &TargetPlan,
    names: Vec<String>,
    keeps_managers: bool,
) -> Result<Vec<DynamicObject>, InjectionError> {
    let (mut objects, mut bytes) = (Vec::new(), 0);
    for name in names {
        let found = api.get_opt(&name).await.map_err(ApiFailure::from)?;
        let Some(mut object) = found.filter(|object| object.meta().deletion_timestamp.is_none()) else {
            let message = format!("{} {name} was deleted while the targets were selected", plan.kind);
            return Err(InjectionError::Temporary { reason: Reason::Conflict, message });
        };
        let managed_fields = object.metadata.managed_fields.take();
        normalize(&mut object, plan);
        if keeps_managers {
            object.metadata.managed_fields = managed_fields;
        }
        bytes += serde_json::to_vec(&object).map_or(0, |text| limits::tree_bytes(&text));
        if bytes > 2 * limits::MAX_TREE {
            let message = format!("{} objects of this size are too large together: lower count or percent", plan.kind);
            return Err(InjectionError::permanent(Reason::DeniedByPolicy, message));
        }
        let waiting = |error: OutOfMemory| InjectionError::Temporary {
            reason: Reason::InfrastructureError,
            message: error.to_string(),
        };
        memory::reserve(bytes).await.map_err(waiting)?;
        objects.push(object);
    }
    Ok(objects)
}

fn describe_no_match(ctx: &FaultContext<'_>, plan: &TargetPlan, object: &ObjectRef) -> String {
    let mut text = if plan.name.is_some() {
        format!("{} does not match", object.title())
    } else if skips_cordoned_nodes(ctx, plan) {
        "no schedulable Node matches".to_owned()
    } else if object.namespace.is_empty() {
        format!("no {} matches", object.kind)
    } else {
        format!("no {} in namespace {} matches", object.kind, object.namespace)
    };
    for (field, condition) in [
        ("selector", plan.selector.as_ref().map(ToString::to_string)),
        ("owner", plan.owner.as_ref().map(|owner| format!("{} {}", owner.kind, owner.name))),
        ("filter", plan.filter.as_ref().map(|it| it.source().to_owned())),
        ("probe", plan.probe.as_ref().map(|it| it.success_condition.source().to_owned())),
    ] {
        if let Some(condition) = condition {
            text = format!("{text}; {field}: `{condition}`");
        }
    }
    text
}

/// Checks addresses and CIDR ranges, and returns them as ranges.
pub(crate) fn parse_ranges(field: &str, ranges: &[String]) -> Result<Vec<String>, InjectionError> {
    let parsed: Result<Vec<Prefix>, String> = ranges.iter().map(|text| text.parse()).collect();
    let parsed = parsed.map_err(|error| InjectionError::permanent(Reason::InvalidSpec, format!("{field}: {error}")))?;
    Ok(parsed.iter().map(ToString::to_string).collect())
}

/// Returns the addresses of a pod, which are at most one of each family.
pub(crate) fn addresses(pod: &DynamicObject) -> Vec<String> {
    let status = &pod.data["status"];
    let listed = status["podIPs"].as_array().into_iter().flatten().take(2).filter_map(|it| it["ip"].as_str());
    let all: BTreeSet<&str> = listed.chain(status["podIP"].as_str()).collect();
    all.into_iter().filter(|it| it.parse::<IpAddr>().is_ok()).map(str::to_owned).collect()
}

pub(crate) fn labels(pod: &DynamicObject) -> Value {
    serde_json::to_value(pod.meta().labels.clone().unwrap_or_default()).unwrap_or_default()
}
