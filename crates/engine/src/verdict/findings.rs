//! Keeps the findings in the status up to date. `soak-findings` derives them, from the same data as for a stored run.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::checks::leaks;
use crate::{Context, monitor, signals};
use soak_api::findings::{ContentResults, WriteResults};
use soak_api::{
    Reason, RunState,
    checkpoint::{Outcome, RunPhase, SectionKind, SectionStatus, StepState, StepStatus},
    findings::{ExperimentResult, Finding, Incidents, Lifecycle, LostConnections, MAX_STATUS_FINDINGS},
    records::{AlertRecord, CycleRecord, Environment, LoadRecord, MonitorRecord, RunRef, SummaryRecord, Verdict},
    spec::monitor::AlertPolicy,
};
use soak_plan::Plan;

/// Returns the part of the record of a section that the status has.
pub(crate) fn record(plan: &Plan, section: &SectionStatus, status: &RunState, now: DateTime<Utc>) -> CycleRecord {
    let until = section.finished_at.unwrap_or(now);
    let fired = status.alerts.iter().flat_map(|alerts| &alerts.items).filter(|alert| {
        monitor::was_firing_during(alert, section.started_at, until)
            && signals::find_for_alert(plan, status.signals(), alert, now).is_none()
    });
    let monitors = plan.monitors.iter().map(|it| MonitorRecord {
        name: it.name.clone(),
        kind: it.source.kind(),
        restarts: monitor::restarts(status, &it.name, section),
        ..MonitorRecord::default()
    });
    CycleRecord::from_status(&RunRef::default(), section, &BTreeMap::new(), &Environment::default())
        .with_monitors(fired.filter_map(AlertRecord::of).collect(), monitors.collect())
        .with_specs(|phase, step| {
            plan.step(section.section, phase, step).map(|step| (step.action.kind().to_owned(), step.timeout))
        })
}

/// Adds the failures and faults of a section.
pub(crate) fn add_section(plan: &Plan, record: &CycleRecord, incidents: &mut Incidents) {
    soak_findings::add_section(incidents, record);
    add_spec(plan, record.section, incidents);
}

/// Adds what only the spec says about the faults of a section, and about warnings.
fn add_spec(plan: &Plan, section: SectionKind, incidents: &mut Incidents) {
    incidents.policy.clone_from(&plan.criteria.policy);
    for fault in incidents.faults.iter_mut().map(|result| &mut result.fault) {
        let Some(step) = plan.step(section, &fault.phase, &fault.step) else { continue };
        fault.behavior = step.experiment_kind();
    }
}

/// Derives the findings again if the decision can have changed them.
pub(crate) fn update(plan: &Plan, status: &mut RunState, context: &Context<'_>) {
    let before = context.run.status.as_ref();
    let is_same = |old: &RunState| {
        count_events(old) == count_events(status)
            && old.check_results() == status.check_results()
            && lifecycle(old) == lifecycle(status)
            && lost_connections(old) == lost_connections(status)
    };
    if before.is_some_and(is_same) {
        return;
    }
    let verdict = status.termination.as_ref().map_or_else(
        || Verdict { phase: RunPhase::Running, ..Verdict::default() },
        |termination| Verdict {
            phase: super::final_phase(status),
            reason: super::final_reason(status),
            message: termination.message.clone(),
            cause: termination.cause.clone(),
        },
    );
    let summary = summarize(plan, status, verdict, context);
    status.findings = soak_findings::find(&summary, &[]);
    status.findings.truncate(MAX_STATUS_FINDINGS);
    status.warnings = soak_findings::find_warnings(&summary, &[]);
    status.warnings.truncate(MAX_STATUS_FINDINGS);
}

fn lifecycle(status: &RunState) -> Option<&Lifecycle> {
    status.incidents.as_ref()?.lifecycle.as_deref()
}

fn lost_connections(status: &RunState) -> &[LostConnections] {
    status.incidents.as_ref().map_or(&[], |incidents| &incidents.lost_connections)
}

/// Returns numbers that change with each event that can change the findings.
fn count_events(status: &RunState) -> impl PartialEq + use<> {
    let section = status.current_section.as_ref();
    let steps = section.iter().flat_map(|section| &section.phases).flat_map(|phase| &phase.steps);
    let sections = (status.setup_completed, status.cycles.completed, status.cleanup_completed);
    let ends = (section.is_some_and(|it| it.outcome.is_some()), status.termination.as_ref().map(|it| it.at));
    let fired = status.monitors().iter().map(|monitor| u64::from(monitor.fired)).sum::<u64>();
    let restarts = status.monitors().iter().flat_map(|it| &it.restarts).map(|restart| restart.seen_at).max();
    // A finding about an alert names the peers of a fault, which only its result has.
    let ended = steps.clone().filter(|step| step.state == StepState::Failed || fired > 0 && step.state.is_final());
    let diagnoses: Vec<_> = steps.filter_map(|step| step.experiment().diagnosis).collect();
    (
        sections,
        ends,
        ended.count(),
        fired,
        restarts,
        count_examined(status),
        diagnoses,
        count_wrong_responses(status),
        count_wrong_writes(status),
    )
}

/// Returns a number that grows with each kind of wrong responses.
fn count_wrong_responses(status: &RunState) -> usize {
    let count = |content: &ContentResults| {
        let empty =
            content.empty.values().map(|it| it.faults.len() + it.lasting.iter().filter(|it| it.has_returned).count());
        usize::from(content.mix_ups.is_some()) + empty.sum::<usize>()
    };
    status.loads.iter().filter_map(|load| load.content.as_deref()).map(count).sum()
}

/// Returns a number that changes with each kind of wrong writes.
fn count_wrong_writes(status: &RunState) -> usize {
    let count = |writes: &WriteResults| {
        let all =
            [writes.certain_losses(), writes.certain_wipe(), writes.certain_alternation(), writes.delayed.as_ref()];
        all.iter().flatten().count() + usize::from(writes.duplicates().is_some())
    };
    status.loads.iter().flat_map(|load| load.writes.values()).map(count).sum()
}

/// Returns the number of finished steps of the current section that have something for the rules.
fn count_examined(status: &RunState) -> usize {
    let steps = status.current_section.iter().flat_map(|section| &section.phases).flat_map(|phase| &phase.steps);
    let has_result = |step: &StepStatus| {
        let ExperimentResult { effect, uncertainty, .. } = step.experiment();
        effect.outage.is_some()
            || effect.hang.is_some()
            || effect.hung_connections.is_some()
            || effect.mix_ups.is_some()
            || uncertainty.is_some()
    };
    steps.filter(|step| step.state.is_final() && has_result(step)).count()
}

/// Returns the findings and gaps of a run that is about to end with a verdict.
pub(super) fn find(
    plan: &Plan,
    status: &RunState,
    verdict: Verdict,
    from_spec: &[Finding],
    context: &Context<'_>,
) -> Vec<Finding> {
    let mut summary = summarize(plan, status, verdict, context);
    let incidents = summary.incidents.get_or_insert_default();
    (incidents.are_criteria_evaluated, incidents.from_spec) = (true, from_spec.to_vec());
    soak_findings::find(&summary, &[])
}

/// Returns the parts of a summary that the findings need. They include the current section.
fn summarize(plan: &Plan, status: &RunState, verdict: Verdict, context: &Context<'_>) -> SummaryRecord {
    let has_leak =
        status.check_results().iter().any(|it| it.status.outcome == Outcome::Failed && it.evidence.leak.is_some());
    let monitors = plan.monitors.iter().map(|it| {
        let observation = context.observations.monitors.get(&it.name);
        let inspections = if has_leak { leaks::inspections(it, status, observation) } else { Vec::new() };
        let inspections = inspections.iter().map(Into::into).collect();
        MonitorRecord { name: it.name.clone(), kind: it.source.kind(), inspections, ..MonitorRecord::default() }
    });
    let mut summary = SummaryRecord {
        verdict,
        started_at: status.started_at,
        finished_at: status.termination.as_ref().map(|termination| termination.at),
        cycles: status.cycles.clone(),
        checks: status.check_results().to_vec(),
        incidents: Some(status.incidents.as_deref().cloned().unwrap_or_default()),
        recent_cycles: status.recent_cycles.clone(),
        history: status.history.clone(),
        test: status.test_plan.clone(),
        monitors: monitors.collect(),
        loads: status.loads.iter().map(LoadRecord::for_findings).collect(),
        ..SummaryRecord::default()
    };
    if let Some(record) = failed_cycle(plan, status, context.now) {
        add_section(plan, &record, summary.incidents.get_or_insert_default());
        summary.history.add(&record);
        summary.cycles.completed += 1;
        summary.cycles.failed += u32::from(record.outcome == Outcome::Failed);
    } else if let Some(section) = status.current_section.as_ref().filter(|_| count_examined(status) > 0) {
        let incidents = summary.incidents.get_or_insert_default();
        soak_findings::add_faults(incidents, &record(plan, section, status, context.now));
        add_spec(plan, section.section, incidents);
    }
    summary
}

/// Returns the record of the current cycle if it has failed, or will fail for certain.
fn failed_cycle(plan: &Plan, status: &RunState, now: DateTime<Utc>) -> Option<CycleRecord> {
    let section = status.current_section.as_ref().filter(|section| section.section == SectionKind::Cycle)?;
    if section.outcome.is_some() {
        return section.failure.is_some().then(|| record(plan, section, status, now));
    }
    let mut steps = section.phases.iter().flat_map(|phase| &phase.steps);
    let has_hung = steps.any(|step| step.state == StepState::Failed && step.reason == Reason::NotRecovered);
    if !has_hung && status.monitors().iter().all(|monitor| monitor.fired == 0) {
        return None;
    }
    let record = record(plan, section, status, now);
    let has_alert = record.alerts.iter().any(|it| matches!(it.policy, AlertPolicy::FailCycle | AlertPolicy::FailRun));
    (has_hung || has_alert).then_some(CycleRecord { outcome: Outcome::Failed, ..record })
}
