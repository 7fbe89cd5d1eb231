//! Influence of injected faults on the outcome of their section and on the verdict.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use crate::time::delays::{self, USUAL_START_TIME};
use soak_api::{
    Reason, RunState,
    checkpoint::{
        Failure, Outcome, OutputValue, PhaseStatus, SectionKind, SectionStatus, StepFault, StepState, StepStatus,
    },
    findings::{ExperimentKind, ExperimentResult, Fault},
    spec::step::InjectStep,
};
use soak_findings::words;
use soak_plan::{
    Plan,
    run::{
        PhasePlan, RepairRole, StepPlan,
        classify::{is_infrastructure, is_interruption},
    },
};

/// Returns the name of a fault for a sentence, such as `a stall of db:5432`.
pub(crate) fn title(step: &str, experiment: &ExperimentResult) -> String {
    words::title(&Fault {
        step: step.into(),
        behavior: experiment.kind,
        peers: experiment.effect.peers.clone(),
        ..Fault::default()
    })
}

/// Returns whether the [`title`] of a fault needs a verb in the plural.
pub(crate) const fn has_plural_title(kind: ExperimentKind) -> bool {
    use ExperimentKind::{Abort, ConnectAndClose, DeadConnections, IdleConnections, UnknownPaths};
    matches!(kind, DeadConnections | IdleConnections | Abort | ConnectAndClose | UnknownPaths)
}

/// Returns the names of the pods that a fault has targeted, if its outputs have them.
pub(crate) fn target_pods(outputs: &BTreeMap<String, OutputValue>) -> Vec<&str> {
    match outputs.get(InjectStep::TARGET_PODS) {
        Some(OutputValue::Text(names)) => names.split(',').collect(),
        _ => Vec::new(),
    }
}

/// Returns whether a pod of a monitor is among them. Its name can start with that of its cluster.
pub(crate) fn is_target(targets: &[&str], pod: &str) -> bool {
    pod.rsplit('/').next().is_some_and(|name| targets.contains(&name))
}

/// Returns the injections and `inject` steps of some phases of a section.
fn injections<'a>(
    plan: &'a Plan,
    section: SectionKind,
    phases: &'a [PhaseStatus],
) -> impl Iterator<Item = &'a StepStatus> {
    phases.iter().flat_map(move |phase| {
        phase.steps.iter().filter(move |step| {
            plan.step(section, &phase.name, &step.name).is_some_and(|it| it.action.injection().is_some())
        })
    })
}

/// Returns whether the fault of a step didn't have the effect that its spec expects.
pub(crate) fn had_no_effect(step: &StepStatus) -> bool {
    step.outputs.get(InjectStep::HAD_EFFECT) == Some(&OutputValue::Bool(false))
}

/// Returns why a cycle is inconclusive if one of its faults had no effect.
pub(crate) fn check_effects(plan: &Plan, section: &SectionStatus) -> Option<Failure> {
    let step = injections(plan, section.section, &section.phases).find(|step| had_no_effect(step))?;
    let name = &step.name;
    // The verdict explains a shortfall.
    let problem = if step.experiment().effect.shortfall.is_some() {
        format!("the fault {name} has done less than its spec says")
    } else {
        format!("the operator did not observe the effect of the fault {name}")
    };
    let message = format!("{problem}, so the cycle may not have tested the system");
    (section.section == SectionKind::Cycle).then(|| Failure { reason: Reason::NoEffect, message, ..Failure::default() })
}

/// Returns the name of the injection that was active while the failed step ran. Without a failed step, the whole failed phase counts.
pub(crate) fn explain(plan: &Plan, section: &SectionStatus, failure: &Failure) -> Option<String> {
    // After an interruption, the failure of a `finally` phase is not that of the section.
    if is_infrastructure(failure) || is_interruption(failure) {
        return None;
    }
    let phase = section.phases.iter().find(|phase| phase.outcome == Some(Outcome::Failed))?;
    let failed = phase.steps.iter().filter(|step| step.state == StepState::Failed && !step.tolerated);
    let (from, until) = match failed.min_by_key(|step| step.failed_at()) {
        Some(step) => (step.running_at.or(step.started_at)?, step.finished_at?),
        None => (phase.started_at, phase.finished_at?),
    };
    // A `finally` phase can start at the time of the failure, but its faults can't be the cause.
    let until_failure = section.phases.split_inclusive(|it| it.name == phase.name).next()?;
    find_overlapping(injections(plan, section.section, until_failure), from, until)
}

/// Returns the name of an injection whose fault or recovery overlaps with a period.
pub(crate) fn find_active(
    plan: &Plan,
    section: &SectionStatus,
    from: DateTime<Utc>,
    until: DateTime<Utc>,
) -> Option<String> {
    find_overlapping(injections(plan, section.section, &section.phases), from, until)
}

fn find_overlapping<'a>(
    mut injections: impl Iterator<Item = &'a StepStatus>,
    from: DateTime<Utc>,
    until: DateTime<Utc>,
) -> Option<String> {
    let overlaps = |step: &&StepStatus| {
        // The fault counts from the start of its step, because a deleted pod stops receiving requests long before it terminates.
        step.fault().is_some()
            && step.started_at.is_some_and(|at| at <= until)
            && step.finished_at.is_none_or(|at| at > from)
    };
    injections.find(overlaps).map(|step| step.name.clone())
}

/// Counts the faults that a finished cycle has tested. An inconclusive cycle tests none, because the success rate ignores it.
pub(crate) fn count_tested(plan: &Plan, cycle: &SectionStatus, status: &mut RunState) {
    let has_result = cycle.outcome != Some(Outcome::Inconclusive);
    let has_missed = injections(plan, cycle.section, &cycle.phases).any(|step| step.reason == Reason::NoOverlap);
    status.cycles_without_overlap = status.cycles_without_overlap.saturating_add(has_missed.into());
    for phase in &cycle.phases {
        let Some(phase_plan) = plan.phases.iter().find(|it| it.name == phase.name) else { continue };
        for step in injections(plan, cycle.section, std::slice::from_ref(phase)).filter(|step| step.attempt > 0) {
            let is_tested = has_result
                && step.fault().is_some()
                && !had_no_effect(step)
                && describe_missed_steps(phase_plan, phase, step).is_none();
            let name = format!("{}/{}", phase.name, step.name);
            let is_repaired = |it: &StepPlan| it.path == step.name && it.repair == Some(RepairRole::Fault);
            if step.reason == Reason::NotRecovered && phase_plan.steps.iter().any(is_repaired) {
                status.settled_faults.insert(name.clone());
            }
            let count = status.tested_faults.entry(name).or_default();
            *count = count.saturating_add(is_tested.into());
        }
    }
}

/// Sets the reason `NoOverlap` on each successful `inject` step whose fault overlapped no foreground step of the finished phase.
pub(crate) fn report_missed_steps(plan: &PhasePlan, phase: &mut PhaseStatus) {
    let messages: Vec<_> = phase.steps.iter().map(|step| describe_missed_steps(plan, phase, step)).collect();
    for (step, message) in phase.steps.iter_mut().zip(messages) {
        if let (StepState::Succeeded, Some(message)) = (step.state, message) {
            (step.reason, step.message) = (Reason::NoOverlap, message.into());
        }
    }
}

/// Returns a message if a background fault has no confirmed overlap with a foreground step. An irreversible fault, such as a killed pod,
/// affects all later steps.
fn describe_missed_steps(plan: &PhasePlan, phase: &PhaseStatus, fault: &StepStatus) -> Option<&'static str> {
    let StepFault { injected_at, reverted_at, .. } = fault.fault()?;
    let is_fault = |it: &StepPlan| it.path == fault.name && it.background && it.action.injection().is_some();
    let index = plan.steps.iter().position(is_fault)?;
    // An `assert` step only reads the results of other steps.
    let can_overlap = |step: &StepPlan| !step.background && step.assertions.is_empty();
    // A phase with only background and `assert` steps needs no overlap, because monitors can still observe the fault.
    plan.steps.iter().find(|step| can_overlap(step))?;
    let group = plan.groups.iter().find(|group| group.steps.contains(&index) && !group.independent);
    let steps = plan.steps.iter().zip(&phase.steps).skip(group.map_or(0, |group| group.steps.start));
    let periods =
        steps.filter(|(plan, _)| can_overlap(plan)).filter_map(|(plan, step)| running_period(plan, step, phase));
    let next_start = periods.filter(|(_, until)| injected_at <= *until).map(|(from, _)| from).min();
    // A fault that the operator first confirmed during the revert may have become active later than `injectedAt`.
    let is_unconfirmed = reverted_at.is_some() && fault.stop_requested_at.is_some() && !fault.has_started;
    let next_start = if is_unconfirmed { None } else { next_start };
    match next_start {
        None => Some("the other steps finished before the operator confirmed the fault"),
        Some(from) if phase.had_outage => {
            (reverted_at? < from).then_some("an outage may have delayed the next step until the fault had ended")
        }
        Some(from) => {
            (reverted_at? < from).then_some("the fault ended before the next step ran; increase the fault's duration")
        }
    }
}

/// Returns the start and end times of a step, including its retries.
fn running_period(plan: &StepPlan, step: &StepStatus, phase: &PhaseStatus) -> Option<(DateTime<Utc>, DateTime<Utc>)> {
    // The status doesn't keep the times of all attempts, so a retried step counts as running from the start of its phase.
    let is_retried = step.failed_attempts > u32::from(step.state == StepState::Failed);
    // If the API server is slow or down, a request can reach it long after the start of the step.
    let is_slow = delays::starts_through_api_server(plan) && step.finished_at? - step.started_at? > USUAL_START_TIME;
    let sent_at = if is_slow || phase.had_outage { step.finished_at } else { step.started_at };
    let from = if is_retried { phase.started_at } else { step.running_at.or(sent_at)? };
    let has_whole_seconds = plan.action.behavior().runner.has_node_clock();
    Some((from, step.finished_at? + TimeDelta::seconds(has_whole_seconds.into())))
}

/// Fault that no cycle has tested.
pub(crate) struct UntestedFault {
    pub name: String,
    /// Whether the fault must be tested for the run to succeed.
    pub is_required: bool,
}

/// Returns the faults that no cycle has tested. The required ones come first.
pub(crate) fn find_untested(plan: &Plan, status: &RunState) -> Vec<UntestedFault> {
    let mut untested = Vec::new();
    for (phase, step) in plan.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step))) {
        let Some(injection) = step.action.injection() else { continue };
        if plan.is_deselected(step) {
            continue;
        }
        // The fields of the template can be expressions.
        let is_optional = step.tolerates_failure()
            || injection.get("onNoTarget").is_some_and(|it| it != "Fail" && it != "Wait")
            || injection.get("dryRun").is_some_and(|it| it != false);
        let name = format!("{}/{}", phase.name, step.path);
        let is_expected = match status.tested_faults.get(&name) {
            Some(1..) => continue,
            Some(0) => true,
            // A spec has an outage for more dependencies than most services have, and a test evicts pods only if its restart fails.
            None if step.experiment_kind().is_some_and(ExperimentKind::is_conditional) => continue,
            None if step.background
                && phase.steps.iter().any(|it| it.experiment_kind() == Some(ExperimentKind::Crash)) =>
            {
                continue;
            }
            None if step.experiment_kind() == Some(ExperimentKind::Restart) && status.test_plan.is_some() => continue,
            None if makes_up_for_spared_pods(plan, step) && !is_unconditional(plan, phase, step) => continue,
            None => is_unconditional(plan, phase, step),
        };
        untested.push(UntestedFault { name, is_required: is_expected && !is_optional });
    }
    untested.sort_by_key(|fault| !fault.is_required);
    untested
}

/// Returns whether a step repeats for all pods what another one with its name does for only some.
fn makes_up_for_spared_pods(plan: &Plan, step: &StepPlan) -> bool {
    let mut steps = plan.phases.iter().flat_map(|phase| &phase.steps);
    !step.spares_pods() && steps.any(|other| other.path == step.path && other.spares_pods())
}

/// Returns whether a step is an entry in `injections` that must start in at least one cycle.
fn is_unconditional(plan: &Plan, phase: &PhasePlan, step: &StepPlan) -> bool {
    let Some(timing) = &step.timing else { return false };
    if phase.when.is_some() || !step.when.is_empty() {
        return false;
    }
    timing.probability >= 1.0 && plan.cycles.is_none_or(|cycles| timing.cycle_interval <= cycles)
}
