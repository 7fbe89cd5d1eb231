//! The rule for the steps of one part: wait for a normal service before it, notice a fault that doesn't start, and wait again after it.

use chrono::{DateTime, TimeDelta, Utc};

use crate::{
    Context, crashes,
    loads::health::{self, Symptom},
    run::step,
};
use soak_api::{
    Reason,
    checkpoint::{Failure, LoadHealth, StepState, StepStatus},
    findings::{Before, ExperimentGroup, ExperimentKind, Uncertainty},
    status::test_plan::PartKind,
};
use soak_plan::{
    StepResult,
    run::{RepairRole, StepPlan},
};

/// Time for which a part waits for a normal service before it, and after it has replaced the pods.
const BEFORE_TIMEOUT: TimeDelta = TimeDelta::seconds(60);
const AFTER_TIMEOUT: TimeDelta = TimeDelta::seconds(90);
/// Time after which a disturbance can't explain a missing recovery, in milliseconds.
const RECENT: i64 = 30_000;

/// Words for a part that other programs have spoiled.
pub(crate) const STARVED: &str = "other programs overloaded the node and starved the pods";

/// Returns whether a step of a test starts an experiment.
fn starts_experiment(phase: &str, step: &StepPlan, context: &Context<'_>) -> bool {
    let Some(test) = context.test_plan() else { return false };
    let kind = test.part_of_step(phase, &step.path);
    let is_first = || test.part(kind).and_then(|part| part.paths().next()) == Some((phase, &step.path));
    matches!(kind, PartKind::Experiment(_) | PartKind::SecondBurst)
        && step.repair.is_none_or(|role| role == RepairRole::Fault)
        && (step.action.injection().is_some() || is_first())
}

/// Returns what is wrong with the loads. New pods can be slow while they compile their code, and the limit of the latency judges that.
fn find_symptom(judges_latency: bool, context: &Context<'_>) -> Option<Symptom> {
    let symptoms = context.loads.health.values().filter_map(health::find_abnormality);
    symptoms.into_iter().find(|symptom| judges_latency || !matches!(symptom, Symptom::Slow { .. }))
}

/// Returns whether a step can start now. If the service doesn't get normal in time, the step is skipped with an uncertainty.
pub(crate) fn may_start(phase: &str, plan: &StepPlan, status: &mut StepStatus, context: &mut Context<'_>) -> bool {
    if !starts_experiment(phase, plan, context) || status.experiment().before == Some(Before::Normal) {
        return true;
    }
    // The outage around a crash has already waited for a normal service.
    if plan.experiment_kind() == Some(ExperimentKind::Crash) && crashes::find_outage(status, context).is_some() {
        status.experiment_mut().before = Some(Before::Normal);
        return true;
    }
    let Some(symptom) = find_symptom(plan.load_recovery.is_some(), context) else {
        status.experiment_mut().before = Some(Before::Normal);
        return true;
    };
    let since = if let Some(Before::Awaited(since)) = status.experiment().before { since } else { context.now };
    status.experiment_mut().before = Some(Before::Awaited(since));
    // The parts share one wait, so that a service which stays broken doesn't cost a minute for each.
    let broken_since = |health: &LoadHealth| DateTime::<Utc>::from_timestamp_millis(health.unhealthy_since?);
    let since = context.loads.health.values().filter_map(broken_since).fold(since, DateTime::min);
    if context.has_reached(since + BEFORE_TIMEOUT) {
        status.experiment_mut().uncertainty = Some(Uncertainty::NotNormal(symptom.describe(false)));
        step::skip(status);
    }
    false
}

/// Turns the failure of an experiment that has never started into an uncertainty, so that the test continues.
pub(crate) fn excuse_unstarted(status: &mut StepStatus) {
    let is_unstarted = status.experiment().before == Some(Before::Normal) && status.fault().is_none();
    if status.state == StepState::Failed
        && is_unstarted
        && ![Reason::LeftBehind, Reason::StopTimeout].contains(&status.reason)
    {
        status.experiment_mut().uncertainty = Some(Uncertainty::NotStarted(status.message.clone()));
        (status.transient, status.class) = (None, None);
        status.outputs.clear();
        step::skip(status);
    }
}

/// Returns whether a step belongs to a part that has replaced the pods.
fn follows_replacement(phase: &str, step: &StepPlan, context: &Context<'_>) -> bool {
    let Some((test, status)) = context.test_plan().zip(context.run.status.as_ref()) else { return false };
    let part = test.part_of_step(phase, &step.path);
    let mut phases = status.current_section.iter().flat_map(|section| &section.phases);
    let is_uncertain = phases.any(|it| {
        test.part_of_phase(&it.name) == part && it.steps.iter().any(|step| step.experiment().uncertainty.is_some())
    });
    matches!(part, PartKind::Experiment(kind) if kind.group() == ExperimentGroup::Pods)
        && !is_uncertain
        && step.repair.is_none()
}

/// Returns the result of a `sleep` step that has ended at a time. After a test has replaced the pods, it is `None` until the load is normal.
pub(crate) fn finish_pause(
    phase: &str,
    plan: &StepPlan,
    ended_at: DateTime<Utc>,
    context: &mut Context<'_>,
) -> Option<StepResult> {
    let follows_replacement = follows_replacement(phase, plan, context);
    let mut result = StepResult::succeeded();
    let Some(symptom) = find_symptom(false, context).filter(|_| follows_replacement) else { return Some(result) };
    if !context.has_reached(ended_at + AFTER_TIMEOUT) {
        return None;
    }
    if let Some(cause) = find_excuse(&symptom, context.now.timestamp_millis(), context) {
        result.experiment_mut().uncertainty = Some(Uncertainty::Disturbed(cause));
        return Some(result);
    }
    let symptom = symptom.describe(true);
    let message = format!(
        "the service didn't recover from the replacement of its pods: after {} s, {symptom}",
        AFTER_TIMEOUT.num_seconds()
    );
    result.experiment_mut().recovery.symptom = Some(symptom);
    Some(StepResult {
        failure: Some(Failure { reason: Reason::NotRecovered, message, ..Failure::default() }),
        ..result
    })
}

/// Returns how others explain a symptom that the load still has at a time.
pub(crate) fn find_excuse(symptom: &Symptom, at: i64, context: &Context<'_>) -> Option<String> {
    let disturbance = context.disturbances.during([at - RECENT, at].into());
    disturbance.or_else(|| is_starved(symptom, at, context).then_some(STARVED)).map(str::to_owned)
}

/// Returns whether the node explains a symptom that the load of a test still has at a time.
pub(crate) fn is_starved(symptom: &Symptom, at: i64, context: &Context<'_>) -> bool {
    let (overloads, time) = (&context.overloads, [at - RECENT, at].into());
    overloads.explain(None, time, symptom.delay()) || symptom.is_delay() && overloads.is_node_crowded(time)
}
