//! Creates the object of a fault, and deletes it to revert the fault.

use chrono::{DateTime, TimeDelta};
use kube::{Resource, ResourceExt, api::DynamicObject};
use serde_json::{Value, json};

use crate::{
    declared_containers,
    faults::{
        FaultContext, InjectionError, TOO_SLOW, injected, injection_failure,
        mechanisms::{canary, dose, network_policy},
        read_failure, revert_failure,
    },
    pull_secrets,
};
use soak_api::{
    Reason,
    names::{GROUP, VERSION, label},
    status::injection::{FaultObject, JournalEntry, ObjectRef, RevertAction},
};
use soak_expr::{Condition, ExprError, Scope};
use soak_helper::PROGRAM;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
    object::WriteMode,
};
use soak_plan::protocol::injection::EntryObservation;

/// Time that an autoscaler gets to add a node, besides the minute that each fault has for its start.
const SCHEDULING_TIME: TimeDelta = TimeDelta::minutes(3);

/// Returns the journal entry of an object to create. Without a name, the object gets one that is unique to the injection. Without a
/// namespace, it is created in the injection's namespace. A dry run checks the manifest.
pub(crate) async fn entry(
    ctx: &FaultContext<'_>,
    manifest: Value,
    index: usize,
    affected_object: Option<ObjectRef>,
) -> Result<JournalEntry, InjectionError> {
    Ok(entry_with_preview(ctx, manifest, index, affected_object).await?.0)
}

/// Returns the same as [`entry`], and the object as the API server would store it.
pub(crate) async fn entry_with_preview(
    ctx: &FaultContext<'_>,
    mut manifest: Value,
    index: usize,
    affected_object: Option<ObjectRef>,
) -> Result<(JournalEntry, DynamicObject), InjectionError> {
    let text = |manifest: &Value, pointer: &str| manifest.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
    let name = text(&manifest, "/metadata/name").unwrap_or_else(|| object_name(ctx, index));
    let namespace = text(&manifest, "/metadata/namespace").unwrap_or_else(|| ctx.injection.namespace.clone());
    let mut object = ObjectRef {
        api_version: text(&manifest, "/apiVersion").unwrap_or_default(),
        kind: text(&manifest, "/kind").unwrap_or_default(),
        namespace,
        name,
        uid: String::new(),
    };
    let target = ctx.resolve(&object).await?;
    if !target.kind.namespaced {
        object.namespace.clear();
    }
    ctx.check_allowed(&object.namespace).await?;
    let metadata = manifest["metadata"].take();
    let mut metadata = if metadata.is_object() { metadata } else { json!({}) };
    metadata["name"] = json!(object.name);
    if target.kind.namespaced {
        metadata["namespace"] = json!(object.namespace);
    }
    if !metadata["labels"].is_object() {
        metadata["labels"] = json!({});
    }
    metadata["labels"][label::INJECTION_UID] = json!(ctx.injection.uid);
    metadata["labels"][label::MANAGED_BY] = json!(soak_api::names::OPERATOR_FIELD_MANAGER);
    if object.namespace == ctx.injection.namespace && !ctx.cluster.is_remote {
        // If the revert fails, the garbage collector deletes the object with the injection.
        metadata["ownerReferences"] = json!([{
            "apiVersion": format!("{GROUP}/{VERSION}"), "kind": "FailureInjection",
            "name": ctx.injection.name, "uid": ctx.injection.uid,
        }]);
    }
    manifest["metadata"] = metadata;
    if object.api_version == "v1" && object.kind == "Pod" {
        declared_containers::annotate(&mut manifest);
    }
    // The revert deletes a Job. An earlier deletion would look as if another client had ended the fault.
    if let Some(spec) = manifest.get_mut("spec").and_then(Value::as_object_mut).filter(|_| object.kind == "Job") {
        spec.remove("ttlSecondsAfterFinished");
    }
    let preview = match target.create(&manifest, WriteMode::DryRun).await {
        Ok(preview) => preview,
        Err(failure) if failure.class == Class::AlreadyExists => {
            return Err(InjectionError::permanent(
                Reason::AlreadyExists,
                format!("{} already exists", target.display_name()),
            ));
        }
        Err(failure) => return Err(failure.into()),
    };
    let entry = JournalEntry {
        target: affected_object.unwrap_or_else(|| object.clone()),
        revert: RevertAction::Created(FaultObject { object, manifest }),
        ..JournalEntry::default()
    };
    Ok((entry, preview))
}

/// Returns a name that is unique to the injection.
pub(crate) fn object_name(ctx: &FaultContext<'_>, index: usize) -> String {
    let uid: String = ctx.injection.uid.chars().filter(char::is_ascii_alphanumeric).take(12).collect();
    format!("soak-{uid}-{index}")
}

pub(crate) fn is_owned(ctx: &FaultContext<'_>, object: &DynamicObject) -> bool {
    object.meta().labels.as_ref().and_then(|labels| labels.get(label::INJECTION_UID)) == Some(&ctx.injection.uid)
}

/// Returns whether this injection created the object. Another client can remove its labels, for example with `kubectl replace`.
fn is_fault_object(ctx: &FaultContext<'_>, fault_object: &FaultObject, object: &DynamicObject) -> bool {
    let known_uid = &fault_object.object.uid;
    is_owned(ctx, object) || !known_uid.is_empty() && uid(object) == known_uid
}

/// Returns whether any injection has created the object.
pub(crate) fn is_created_by_injection(object: &DynamicObject) -> bool {
    object.labels().contains_key(label::INJECTION_UID)
}

pub(crate) async fn inject(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    fault_object: &FaultObject,
) -> EntryObservation {
    let target = match ctx.resolve(&fault_object.object).await {
        Ok(target) => target,
        Err(failure) => return read_failure(failure),
    };
    let object = match target.get().await {
        Ok(Some(object)) if is_fault_object(ctx, fault_object, &object) => object,
        Ok(Some(_)) => {
            let message = format!("{} already exists and was not created by this injection", target.display_name());
            return EntryObservation::NotInjected { reason: Reason::AlreadyExists, message };
        }
        Ok(None) if ctx.is_stale() => {
            return EntryObservation::Retrying { message: TOO_SLOW.into() };
        }
        Ok(None) => match target.create(&fault_object.manifest, WriteMode::ShortTimeout).await {
            Ok(object) => object,
            Err(failure) if failure.class == Class::AlreadyExists => {
                return EntryObservation::Retrying { message: failure.message };
            }
            Err(failure) => return injection_failure(&failure),
        },
        Err(failure) => return read_failure(failure),
    };
    let (success, failure) =
        ctx.plan.map_or((None, None), |plan| (plan.success_condition.as_ref(), plan.failure_condition.as_ref()));
    let mut state = if entry.is_canary {
        canary::evaluate(ctx, &object)
    } else {
        evaluate_start(success, failure, &target.display_name(), &object)
    };
    if let EntryObservation::Injected { at, .. } = &mut state {
        *at = dose::started_at(ctx, &object).unwrap_or(*at);
    }
    EntryObservation::Created { uid: uid(&object).to_owned(), state: Box::new(state) }
}

/// Returns whether the fault of a new object has become active or has failed.
fn evaluate_start(
    success: Option<&Condition>,
    failure: Option<&Condition>,
    title: &str,
    object: &DynamicObject,
) -> EntryObservation {
    let state = match success.map(|condition| (condition.source(), evaluate(condition, object))) {
        None => evaluate_object(title, object),
        Some((_, Ok(true))) => injected(String::new()),
        Some((source, Ok(false))) => {
            EntryObservation::Retrying { message: format!("`{source}` is not true yet for {title}") }
        }
        Some((_, Err(error))) => EntryObservation::Retrying { message: format!("successCondition: {error}") },
    };
    let is_active = matches!(state, EntryObservation::Injected { .. });
    check_failure_condition(failure, title, object, is_active).unwrap_or(state)
}

fn evaluate(condition: &Condition, object: &DynamicObject) -> Result<bool, ExprError> {
    condition.evaluate(&Scope::new().with("object", serde_json::to_value(object).unwrap_or_default()))
}

/// Returns the failure if `failureCondition` is true or can't be evaluated. A missing field counts as false. Until the fault is active, all
/// other errors also count as false, such as an index into an empty list.
fn check_failure_condition(
    condition: Option<&Condition>,
    title: &str,
    object: &DynamicObject,
    is_active: bool,
) -> Option<EntryObservation> {
    let condition = condition?;
    let (reason, message) = match evaluate(condition, object) {
        Ok(true) => (Reason::ConditionFailed, format!("`{}` is true for {title}", condition.source())),
        Err(error) if is_active && !error.is_missing() => {
            (Reason::InvalidExpression, format!("failureCondition: {error}"))
        }
        Ok(false) | Err(_) => return None,
    };
    Some(EntryObservation::Failed { reason, message })
}

/// Returns the phase of a pod, or an equivalent value for a workload, such as `Running` if it has a ready pod. Returns `None` for other
/// kinds.
fn workload_phase(object: &DynamicObject) -> Option<&str> {
    let (types, status) = (object.types.as_ref()?, &object.data["status"]);
    let is_true = |type_: &str| {
        status["conditions"].as_array().into_iter().flatten().any(|it| it["type"] == type_ && it["status"] == "True")
    };
    let has_pods =
        ["ready", "succeeded", "readyReplicas", "numberReady"].iter().any(|it| status[it].as_u64() > Some(0));
    match (types.api_version.as_str(), types.kind.as_str()) {
        // The phase changes only some seconds later.
        ("v1", "Pod") if find_failed_container(object).is_some() => Some("Failed"),
        ("v1", "Pod") if status["phase"] == "Running" && declared_containers::have_succeeded(object) == Some(true) => {
            Some("Succeeded")
        }
        ("v1", "Pod") => status["phase"].as_str(),
        ("batch/v1", "Job") if is_true("Failed") => Some("Failed"),
        ("batch/v1", "Job") if is_true("Complete") => Some("Succeeded"),
        ("apps/v1", _) if object.data["spec"]["replicas"] == 0 => None,
        ("batch/v1", "Job") | ("apps/v1", "Deployment" | "StatefulSet" | "ReplicaSet" | "DaemonSet") => {
            Some(if has_pods { "Running" } else { "Pending" })
        }
        _ => None,
    }
}

/// Returns the state of a pod's container that has failed and won't restart.
fn find_failed_container(pod: &DynamicObject) -> Option<&Value> {
    let mut states = declared_containers::statuses(pod).map(|container| &container["state"]["terminated"]);
    let failed = states.find(|state| state["exitCode"].as_i64().is_some_and(|code| code != 0));
    failed.filter(|_| pod.data["spec"]["restartPolicy"] == "Never")
}

/// Returns whether the fault of an object is active. A pod must run, and an object that creates pods must have a ready pod. If the effect
/// of a NetworkPolicy is not verified, the message says so.
fn evaluate_object(title: &str, object: &DynamicObject) -> EntryObservation {
    match workload_phase(object) {
        Some("Running" | "Succeeded") | None => {
            injected(object.annotations().get(label::UNVERIFIED).cloned().unwrap_or_default())
        }
        Some("Failed") => {
            let status = &object.data["status"];
            let of_job = status["conditions"].as_array().into_iter().flatten().find(|it| it["type"] == "Failed");
            let mut sources = [of_job, Some(status), find_failed_container(object)].into_iter().flatten();
            let cause = sources.find_map(|it| it["reason"].as_str()).map_or_else(String::new, |it| format!(": {it}"));
            let code = find_failed_container(object).map(|it| format!(" with exit code {}", it["exitCode"]));
            EntryObservation::Failed {
                reason: Reason::InfrastructureError,
                message: format!("{title} has failed{}{cause}", code.unwrap_or_default()),
            }
        }
        Some(_) if let Some(unscheduled) = wait_for_node(title, object) => unscheduled,
        Some(_) => {
            let mut waiting = declared_containers::statuses(object).map(|container| &container["state"]["waiting"]);
            let is_helper = object.data["spec"]["containers"][0]["command"][0] == PROGRAM;
            let cause = waiting.find_map(|it| match (it["reason"].as_str(), it["message"].as_str()) {
                (Some(reason), Some(message)) if is_helper => Some(pull_secrets::explain(reason, message)),
                (reason, message) => message.or(reason).map(str::to_owned),
            });
            let cause = cause.map_or_else(String::new, |it| format!(": {it}"));
            EntryObservation::Retrying { message: format!("{title} is not running yet{cause}") }
        }
    }
}

/// Returns the state of one of our pods that has no node yet. The injection waits a further minute after the time in it.
fn wait_for_node(title: &str, pod: &DynamicObject) -> Option<EntryObservation> {
    let spec = &pod.data["spec"];
    if spec["containers"][0]["command"][0] != PROGRAM || spec["nodeName"].is_string() {
        return None;
    }
    let created_at = DateTime::from_timestamp(pod.creation_timestamp()?.0.as_second(), 0)?;
    let mut conditions = pod.data["status"]["conditions"].as_array().into_iter().flatten();
    let reason = conditions.find(|it| it["type"] == "PodScheduled" && it["status"] == "False")?;
    let message = format!("{title} has no node: {}", reason["message"].as_str().unwrap_or_default());
    Some(EntryObservation::Terminating { until: created_at + SCHEDULING_TIME, message })
}

/// Returns how the fault ended, or `None` while it is active.
pub(crate) async fn check(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    fault_object: &FaultObject,
) -> Result<Option<EntryObservation>, ApiFailure> {
    let target = ctx.resolve(&fault_object.object).await?;
    let title = target.display_name();
    let exists = |object: &DynamicObject| {
        is_fault_object(ctx, fault_object, object) && object.meta().deletion_timestamp.is_none()
    };
    let Some(object) = target.get().await?.filter(exists) else {
        let message = format!("{title} was deleted by another client");
        return Ok(Some(EntryObservation::Ended { by_client: true, message }));
    };
    // Controllers can change the spec of other kinds without ending the fault.
    if let Some(message) = network_policy::find_change(ctx, entry, &target, &object).await {
        return Ok(Some(EntryObservation::Ended { by_client: true, message }));
    }
    let failure = ctx.plan.and_then(|plan| plan.failure_condition.as_ref());
    Ok(check_failure_condition(failure, &title, &object, true).or_else(|| match evaluate_object(&title, &object) {
        _ if workload_phase(&object) == Some("Succeeded") => {
            Some(EntryObservation::Ended { by_client: false, message: format!("{title} has finished") })
        }
        failed @ EntryObservation::Failed { .. } => Some(failed),
        _ => None,
    }))
}

pub(crate) async fn revert(ctx: &FaultContext<'_>, fault_object: &FaultObject) -> EntryObservation {
    let target = match ctx.resolve(&fault_object.object).await {
        Ok(target) => target,
        Err(failure) if failure.class == Class::NotFound => {
            return EntryObservation::TargetDeleted {
                message: format!("{}: the kind no longer exists", fault_object.object.title()),
            };
        }
        Err(failure) => return revert_failure(ctx, &fault_object.object, &failure).await,
    };
    match target.get().await {
        Ok(Some(object)) if !is_fault_object(ctx, fault_object, &object) => EntryObservation::TargetModified {
            message: format!("{} was not created by this injection", target.display_name()),
        },
        Ok(Some(object)) => {
            let meta = object.meta();
            // The fault of a workload lasts until its pods have terminated.
            if meta.deletion_timestamp.is_none()
                && let Err(failure) = target.delete_with_pods(uid(&object)).await
            {
                return revert_failure(ctx, &fault_object.object, &failure).await;
            }
            if soak_api::test_switches::is_disabled("read-back") {
                return EntryObservation::Reverted { message: String::new() };
            }
            let finalizers = meta.finalizers.clone().unwrap_or_default().join(", ");
            let details = if finalizers.is_empty() { String::new() } else { format!("; finalizers: {finalizers}") };
            EntryObservation::Retrying { message: format!("{} is being deleted{details}", target.display_name()) }
        }
        Ok(None) if ctx.has_pending_request() => {
            EntryObservation::Retrying { message: "an earlier request may still create the object".into() }
        }
        Ok(None) => EntryObservation::Reverted { message: String::new() },
        Err(failure) => revert_failure(ctx, &fault_object.object, &failure).await,
    }
}

#[cfg(test)]
mod tests {
    use soak_expr::VariableNames;

    use super::*;

    /// Returns `Injected`, the reason of a failure, or the message of a fault that is not active yet.
    fn start(success: Option<&str>, failure: Option<&str>, mut object: Value) -> String {
        let parse = |source| Condition::parse(source, &VariableNames::new(["object"])).unwrap();
        object["metadata"] = json!({"name": "a"});
        let object = serde_json::from_value(object).unwrap();
        match evaluate_start(success.map(parse).as_ref(), failure.map(parse).as_ref(), "a", &object) {
            EntryObservation::Injected { .. } => "Injected".into(),
            EntryObservation::Failed { reason, .. } => reason.into(),
            EntryObservation::Retrying { message } => message,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn error_in_failure_condition_fails_active_fault() {
        let with = |data| {
            let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": data});
            start(Some("object.data.active == 'yes'"), Some("object.data.errors > 0"), object)
        };
        assert_eq!(with(json!({"active": "yes", "errors": "7"})), "InvalidExpression");
        assert_eq!(with(json!({"active": "yes"})), "Injected", "a missing field is not an error");
        assert!(with(json!({"active": "no", "errors": "7"})).contains("is not true yet"));
        assert!(with(json!({})).starts_with("successCondition: "));
    }

    #[test]
    fn pod_has_failed_before_its_phase_changes() {
        let container = json!({"state": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}});
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {}, "spec": {"restartPolicy": "Never"},
            "status": {"phase": "Running", "containerStatuses": [container]},
        });
        let seen = evaluate_object("a", &serde_json::from_value(pod).unwrap());
        assert!(
            matches!(&seen, EntryObservation::Failed { message, .. } if message.ends_with("exit code 137: OOMKilled")),
            "{seen:?}"
        );
    }

    #[test]
    fn pod_has_finished_although_added_container_runs() {
        let statuses = json!([{"name": "a", "state": {"running": {}}}, {"name": "stress", "state": {"terminated": {"exitCode": 0}}}]);
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"annotations": {label::CONTAINERS: "stress"}},
            "spec": {"restartPolicy": "Never"}, "status": {"phase": "Running", "containerStatuses": statuses},
        });
        assert_eq!(workload_phase(&serde_json::from_value(pod).unwrap()), Some("Succeeded"));
    }

    #[test]
    fn deployment_is_active_only_with_ready_pod() {
        let with = |replicas: u32, status| {
            let spec = json!({"replicas": replicas});
            start(None, None, json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": spec, "status": status}))
        };
        assert_eq!(with(2, json!({"replicas": 2})), "a is not running yet");
        assert_eq!(with(2, json!({"replicas": 2, "readyReplicas": 1})), "Injected");
        assert_eq!(with(0, json!({})), "Injected");
    }
}
