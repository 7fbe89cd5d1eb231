//! `inject`: creates a failure injection and waits until it has finished.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use kube::{ResourceExt, api::DynamicObject};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    StepKind,
    context::{StartedStep, StepContext, StepHandle},
    load::evaluate_load,
    objects::object::{ObjectError, PatchKind, WriteMode, created_object_ref, with_readiness},
    outputs,
    preflight::dry_run::{self, DryRunError},
    resource,
};
use crate::faults::mechanisms::deletion::is_ready;
use soak_api::{
    FailureInjection, FailureInjectionSpec, FailureInjectionStatus, Reason,
    checkpoint::OutputValue,
    findings::{Dependency, Effect, ExperimentKind},
    spec::step::{DeleteAfter, InjectStep, ResourceRef, ResourceStep},
    status::injection::{InjectionPhase, Shortfall},
};
use soak_net::cluster::{error::ApiFailure, watches::Listing};
use soak_plan::{
    StepObservation, StepResult,
    injection::InjectionPlan,
    run::{LoadRecovery, classify::is_outage, clients_faults},
};

/// Number of seeds. JSON represents smaller integers exactly.
const MAX_SEED: usize = 1 << 53;

/// Returns a `resource` step that creates the injection.
fn to_resource_step(step: &InjectStep, ctx: &StepContext<'_>) -> ResourceStep {
    let mut manifest = step.manifest();
    let spec = &mut manifest["spec"];
    super::objects::manifest::as_object(spec);
    if spec.get("serviceAccountName").is_none() {
        spec["serviceAccountName"] = json!(ctx.run.service_account);
    }
    LoadRecovery::remove_from(spec);
    add_client_loads(spec, ctx);
    if let Some(secret) = ctx.kubeconfig {
        spec["kubeconfigSecretRef"] = json!(secret);
    }
    if spec.get("seed").is_none() {
        // Each attempt makes different choices, which depend only on the run's seed.
        let key = ctx.key;
        let seed = ctx.scope.get("run").map_or_default(|run| run["seed"].to_string());
        let attempt = format!("{}/{}/{}/{}", key.cycle, key.phase, key.step, key.attempt);
        spec["seed"] = json!(soak_plan::injection::draw(&seed, &attempt, MAX_SEED));
    }
    ResourceStep {
        manifest,
        success_condition: String::new(),
        failure_condition: None,
        cluster: None,
        delete_after: DeleteAfter::Cycle,
    }
}

/// Copies the loads that `clients` faults name into the spec. An invalid expression in one is left to that load, which reports it.
fn add_client_loads(spec: &mut Value, ctx: &StepContext<'_>) {
    for fault in clients_faults(spec) {
        let step = ctx.step.client_loads.iter().find(|step| fault["load"] == *step.path);
        if let Some(Ok((_, mut load))) = step.map(|step| evaluate_load(step, ctx.scope)) {
            load.stages.clear();
            fault["loadSpec"] = json!(load);
            escape_expressions(&mut fault["loadSpec"]);
        }
    }
}

/// Keeps the variables of requests from being evaluated with the manifest.
fn escape_expressions(value: &mut Value) {
    match value {
        Value::String(text) => *text = text.replace("${", "$${"),
        Value::Array(items) => items.iter_mut().for_each(escape_expressions),
        Value::Object(fields) => fields.values_mut().for_each(escape_expressions),
        _ => {}
    }
}

/// Adds a watch of the targets to a step that waits for the recovery of a load. The watches of the step are on the operator's cluster.
async fn watch_targets(step: &InjectStep, ctx: &StepContext<'_>, mut started: StartedStep) -> StartedStep {
    if ctx.step.load_recovery.is_none() || ctx.kubeconfig.is_some() {
        return started;
    }
    let Some(handle) = started.handle.as_mut() else { return started };
    let namespace = step.template["target"]["namespace"].as_str().map(str::to_owned);
    let reference = ResourceRef { api_version: "v1".into(), kind: "Pod".into(), name: "any".into(), namespace };
    if let Ok(pods) = ctx.resolve(&reference).await {
        handle.pods = ctx.cluster.watches.list(&ctx.run.account(), &pods.kind, &pods.namespace).ok().map(Box::new);
    }
    started
}

/// Numbers of the target pods of an injection.
#[derive(Clone, Copy)]
struct Targets {
    all: usize,
    /// Pods that still exist and are not ready.
    unready: usize,
    /// Latest start of one of their containers. Unset unless all of them run.
    started_at: Option<DateTime<Utc>>,
}

/// Returns `None` if the numbers are unknown. With `spares_pods`, the pods that the fault has left out must be ready too.
fn count_targets(pods: &Listing, object: &Value, spares_pods: bool) -> Option<Targets> {
    let status: FailureInjectionStatus = Deserialize::deserialize(&object["status"]).ok()?;
    let targets: Vec<&str> =
        status.journal.iter().filter(|it| it.target.kind == "Pod").map(|it| &*it.target.name).collect();
    targets.first()?;
    let pods = pods.objects().ok()??;
    let own = pods.iter().filter(|pod| targets.contains(&&*pod.name_any()));
    let is_unready = |pod: &&Arc<DynamicObject>| {
        let is_spared = || spares_pods && own.clone().any(|target| is_older_sibling(pod, target));
        !is_ready(pod)
            && pod.metadata.deletion_timestamp.is_none()
            && (targets.contains(&&*pod.name_any()) || is_spared())
    };
    let unready = pods.iter().filter(is_unready).count();
    let containers = own.flat_map(|pod| pod.data["status"]["containerStatuses"].as_array().into_iter().flatten());
    let starts: Option<Vec<DateTime<Utc>>> =
        containers.map(|it| DateTime::deserialize(&it["state"]["running"]["startedAt"]).ok()).collect();
    let started_at = starts.and_then(|all| all.into_iter().max());
    Some(Targets { all: targets.len(), unready, started_at })
}

/// Returns whether a pod is as old as another one of the same owner, and still runs. An evicted pod can remain for days.
fn is_older_sibling(pod: &DynamicObject, other: &DynamicObject) -> bool {
    pod.owner_references() == other.owner_references()
        && pod.creation_timestamp() <= other.creation_timestamp()
        && pod.data["status"]["phase"] == "Running"
}

/// Adds the readiness of the targets to the state of a step that waits for the recovery of a load.
fn with_targets(
    ctx: &StepContext<'_>,
    observation: StepObservation,
    Targets { all, unready, started_at }: Targets,
) -> StepObservation {
    let is_unready = ctx.step.load_recovery.as_ref().is_some_and(|recovery| recovery.is_unready(unready, all));
    match observation {
        StepObservation::Finished(mut result) => {
            if let Some(at) = started_at
                && ctx.step.experiment_kind() == Some(ExperimentKind::Crash)
            {
                result.outputs.insert(InjectStep::CONTAINER_STARTED_AT.into(), OutputValue::Text(at.to_rfc3339()));
            }
            result.outputs.insert(
                InjectStep::UNREADY_TARGETS.into(),
                OutputValue::Integer(unready.try_into().unwrap_or(i64::MAX)),
            );
            StepObservation::Finished(result)
        }
        // For a background step, this state would delay the next step.
        StepObservation::Running { since, message } if is_unready && !ctx.step.background => {
            StepObservation::NotReady { since, message }
        }
        other => other,
    }
}

/// Returns what the status of the injection means for the step.
fn evaluate_status(ctx: &StepContext<'_>, object: Value) -> StepObservation {
    let status: FailureInjectionStatus = Deserialize::deserialize(&object["status"]).unwrap_or_default();
    if is_outage(&status.reason) && status.phase == InjectionPhase::Pending {
        return StepObservation::Pending { message: describe(&"".into(), &status), reason: Reason::ServerUnavailable };
    }
    if !status.phase.is_final() {
        let running = StepObservation::Running { since: status.injected_at, message: describe(&"".into(), &status) };
        return if ctx.stop_requested_at.is_some() { running } else { with_readiness(ctx, object, running) };
    }
    let expects_effect = object["spec"]["effect"].is_object();
    StepObservation::Finished(describe_end(status, expects_effect, || outputs::finish_with(ctx, "object", object)))
}

/// Returns the result of the step of an injection, without the outputs that its spec adds. Returns `None` if the injection is active.
pub fn injection_result(injection: &FailureInjection) -> Option<StepResult> {
    let status = injection.status.clone().filter(|status| status.phase.is_final())?;
    let mut result = describe_end(status, injection.spec.effect.is_some(), StepResult::succeeded);
    result.outputs.extend(result.experiment.iter().flat_map(|it| it.outputs()));
    Some(result)
}

fn describe_end(
    status: FailureInjectionStatus,
    names_effect: bool,
    succeed: impl FnOnce() -> StepResult,
) -> StepResult {
    let expects_effect = status.injected_at.is_some() && names_effect;
    let mut result = match failure_reason(&status) {
        Some(reason) => StepResult::failed(&reason, describe(&reason, &status)),
        None => succeed(),
    };
    result.outputs.extend(standard_outputs(&status));
    let traffic = status.journal.iter().filter_map(|entry| Some(&entry.figures.as_ref()?.traffic[..]));
    result.outputs.extend(Dependency::outputs(traffic.clone()));
    let figures = status.figures();
    let experiment = result.experiment_mut();
    experiment.dependencies = Dependency::find(traffic);
    experiment.effect = Effect {
        peers: figures.describe_peers(),
        shortfall: status.describe_shortfall(),
        hung_connections: figures.hung_connections,
        mix_ups: figures.mix_ups.clone(),
        ..Effect::default()
    };
    result.outputs.extend(
        figures
            .outputs()
            .map(|(name, value)| (name.into(), OutputValue::Integer(value.try_into().unwrap_or(i64::MAX)))),
    );
    // Earlier releases stored no shortfall.
    let is_void = status.shortfall.map_or_else(|| status.saw_no_packet(), Shortfall::voids_fault);
    if expects_effect || is_void || figures.packets.is_some() {
        let had_effect = (!expects_effect || status.effect_observed_at.is_some()) && !is_void;
        result.outputs.insert(InjectStep::HAD_EFFECT.into(), OutputValue::Bool(had_effect));
    }
    result.running_at = status.injected_at;
    result.skipped = status.injected_at.is_none().then(|| Box::new((status.reason, status.message)));
    result
}

/// Returns the reason and the message of an injection. Omits the reason if it equals `known`, the reason of the step.
fn describe(known: &Reason, status: &FailureInjectionStatus) -> String {
    match (&status.reason, status.message.as_str()) {
        (reason, message) if reason == known => message.to_owned(),
        (reason, "") => reason.to_string(),
        (reason, message) => format!("{reason}: {message}"),
    }
}

/// Returns why an injection that has ended fails its step, or `None` if it did what its spec requests. If the run itself stopped the
/// step, the engine ignores the failure.
fn failure_reason(status: &FailureInjectionStatus) -> Option<Reason> {
    match (status.phase, status.reason.clone()) {
        // A missing recovery, a remaining fault and a missing fault have different causes, so they have different reasons.
        (InjectionPhase::Failed, reason @ (Reason::NotRecovered | Reason::LeftBehind | Reason::ClusterUnreachable)) => {
            Some(reason)
        }
        (InjectionPhase::Failed, _) => Some(Reason::InjectionFailed),
        (InjectionPhase::Skipped, _) if !status.failure_message.is_empty() => Some(Reason::InjectionFailed),
        (_, reason @ (Reason::Aborted | Reason::Deleted | Reason::Halted | Reason::TargetModified)) => Some(reason),
        _ => None,
    }
}

/// Returns the outputs of all injections.
fn standard_outputs(status: &FailureInjectionStatus) -> Vec<(String, OutputValue)> {
    /// Maximum length of the names of the target pods. The outputs of all steps share a limit.
    const MAX_NAMES_BYTES: usize = 256;
    let time = |at: Option<DateTime<Utc>>| at.map(|at| OutputValue::Text(at.to_rfc3339()));
    // A helper can end its fault long before the operator verifies that.
    let ended_at =
        status.reverted_at.map(|at| status.journal.iter().filter_map(|it| it.reverted_at).max().unwrap_or(at));
    let active = status.injected_at.zip(ended_at).map(|(from, to)| (to - from).as_seconds_f64().max(0.0));
    let was_lasting = active.is_some() && status.journal.iter().all(|entry| entry.revert.lasts());
    let text = |text: &str| (!text.is_empty()).then(|| OutputValue::Text(text.to_owned()));
    let pods = status.journal.iter().filter(|it| it.target.kind == "Pod").map(|it| it.target.name.as_str());
    let pods = Some(pods.collect::<Vec<_>>().join(",")).filter(|names| names.len() <= MAX_NAMES_BYTES);
    [
        (InjectStep::TARGET_PODS, pods.and_then(|names| text(&names))),
        ("fault", text(&status.fault)),
        ("targets", text(&status.target_summary)),
        (InjectStep::INJECTED_AT, time(status.injected_at)),
        (InjectStep::REVERTED_AT, if was_lasting { time(ended_at) } else { None }),
        (InjectStep::ACTIVE_SECONDS, active.map(OutputValue::Number)),
        (InjectStep::TIME_TO_RECOVER, status.time_to_recover_seconds.map(OutputValue::Number)),
    ]
    .into_iter()
    .filter_map(|(name, value)| Some((name.to_owned(), value?)))
    .collect()
}

impl StepKind for InjectStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let started = to_resource_step(self, ctx).begin(ctx).await;
        watch_targets(self, ctx, started).await
    }

    async fn resume(&self, ctx: &StepContext<'_>) -> StartedStep {
        let started = to_resource_step(self, ctx).resume(ctx).await;
        watch_targets(self, ctx, started).await
    }

    fn observe(&self, ctx: &StepContext<'_>, handle: &StepHandle, _now: DateTime<Utc>) -> StepObservation {
        match resource::attempt_object(ctx, handle) {
            Ok(_) if handle.pods.as_ref().is_some_and(|pods| matches!(pods.objects(), Ok(None))) => {
                StepObservation::Unknown
            }
            Ok(object) => {
                match handle.pods.as_ref().and_then(|pods| count_targets(pods, &object, ctx.step.spares_pods())) {
                    Some(targets) => with_targets(ctx, evaluate_status(ctx, object), targets),
                    None => evaluate_status(ctx, object),
                }
            }
            Err(observation) => observation,
        }
    }

    async fn confirm_absent(&self, ctx: &StepContext<'_>, handle: Option<&StepHandle>) -> StepObservation {
        to_resource_step(self, ctx).confirm_absent(ctx, handle).await
    }

    /// Requests the revert of the fault. The status of the injection shows when the fault is reverted.
    async fn stop(&self, ctx: &StepContext<'_>) -> Result<(), ApiFailure> {
        let target = match resource::manifest(ctx, &to_resource_step(self, ctx)).await {
            Ok((target, _)) => target,
            Err(ObjectError::Request(failure)) => return Err(failure),
            Err(ObjectError::Invalid(_)) => return Ok(()),
        };
        match target.patch(PatchKind::Merge, None, &json!({"spec": {"abort": true}}), WriteMode::Normal).await {
            Ok(_) => Ok(()),
            Err(failure) if failure.is_not_found() => Ok(()),
            Err(failure) => Err(failure),
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        created_object_ref(ctx, self)
    }

    async fn dry_run(&self, ctx: &StepContext<'_>) -> Result<(), DryRunError> {
        let (target, manifest) = resource::manifest(ctx, &to_resource_step(self, ctx)).await?;
        dry_run::create(&target, &manifest).await?;
        let invalid = |problem: String| {
            StepResult::failed(Reason::Invalid, format!("{}.inject.template: {problem}", ctx.step.field))
        };
        let spec: FailureInjectionSpec =
            serde_json::from_value(manifest["spec"].clone()).map_err(|error| invalid(error.to_string()))?;
        InjectionPlan::parse(&spec, "").map_err(|error| invalid(error.to_string()))?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steps::test_context::with_step;

    #[test]
    fn injection_that_ended_early_fails_its_step() {
        use InjectionPhase::{Failed, Recovered, Skipped};
        for (phase, reason, expected) in [
            (Recovered, "Recovered", None),
            (Recovered, "Aborted", Some("Aborted")),
            (Recovered, "Deleted", Some("Deleted")),
            (Recovered, "Halted", Some("Halted")),
            (Recovered, "TargetModified", Some("TargetModified")),
            (Skipped, "Aborted", Some("Aborted")),
            (Skipped, "NoMatchingTarget", None),
            (Failed, "NotRecovered", Some("NotRecovered")),
            (Failed, "LeftBehind", Some("LeftBehind")),
            (Failed, "TargetModified", Some("InjectionFailed")),
        ] {
            let status = FailureInjectionStatus { phase, reason: reason.into(), ..FailureInjectionStatus::default() };
            assert_eq!(failure_reason(&status).as_deref(), expected, "{phase:?} {reason}");
        }
        let blocked = FailureInjectionStatus {
            phase: Skipped,
            failure_message: "denied".into(),
            ..FailureInjectionStatus::default()
        };
        assert_eq!(failure_reason(&blocked).as_deref(), Some("InjectionFailed"));
    }

    #[test]
    fn message_of_failed_injection_does_not_repeat_reason() {
        let (reason, message) = ("NotRecovered".to_owned(), "no replica is ready".to_owned());
        let status = FailureInjectionStatus { reason: reason.into(), message, ..FailureInjectionStatus::default() };
        assert_eq!(describe(&"NotRecovered".into(), &status), "no replica is ready");
        assert_eq!(describe(&"InjectionFailed".into(), &status), "NotRecovered: no replica is ready");
    }

    #[tokio::test]
    async fn injection_without_target_skips_its_step() {
        let step = json!({"inject": {"template": {"target": {"name": "a"}, "podKill": {}}}});
        let injection = json!({"status": {"phase": "Skipped", "reason": "NoMatchingTarget"}});
        let observation = with_step(step, |_, _| None, async |ctx| evaluate_status(ctx, injection)).await;
        let StepObservation::Finished(result) = observation else { panic!("{observation:?}") };
        assert_eq!(result.failure, None);
        assert_eq!(result.skipped.unwrap().0, "NoMatchingTarget");
    }

    #[tokio::test]
    async fn only_current_outage_delays_start_of_injection() {
        for (status, is_delayed) in [
            (json!({"phase": "Pending", "reason": "ClusterUnreachable"}), true),
            (json!({"phase": "Injecting", "hadOutage": true}), false),
        ] {
            let step = json!({"inject": {"template": {"target": {"name": "a"}, "podKill": {}}}});
            let observation =
                with_step(step, |_, _| None, async |ctx| evaluate_status(ctx, json!({"status": status}))).await;
            assert_eq!(matches!(observation, StepObservation::Pending { .. }), is_delayed);
        }
    }
}
