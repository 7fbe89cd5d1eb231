//! Incidents and restarts of runs that older releases have stored.

use std::borrow::Cow;

use crate::incidents::{add_occurrence, add_section, from_failure};
use soak_api::{
    checkpoint::{Cause, Failure, Outcome, SectionKind, TimeRange},
    findings::{ContainerEnd, Incident, IncidentKind, Incidents, Probes, Restart, RestartCause},
    records::{CycleHistory, CycleRecord, EventRecord, SummaryRecord},
    spec::monitor::MonitorKind,
};

/// Returns the incidents of a summary. If it lacks some cycles, the stored sections or its recent cycles stand in.
pub(crate) fn incidents<'a>(summary: &'a SummaryRecord, sections: &[&CycleRecord]) -> Cow<'a, Incidents> {
    if let Some(incidents) = summary.incidents.as_ref().filter(|it| it.cycles >= summary.cycles.completed) {
        return Cow::Borrowed(incidents);
    }
    let from_spec = summary.incidents.iter().flat_map(|it| it.from_spec.clone()).collect();
    let policy = summary.incidents.as_ref().and_then(|it| it.policy.clone());
    let mut incidents = Incidents { policy, from_spec, ..Incidents::default() };
    for record in sections {
        add_section(&mut incidents, record);
    }
    if sections.is_empty() {
        incidents.faults = summary.incidents.iter().flat_map(|it| it.faults.clone()).collect();
        add_summarized(&mut incidents, summary);
    }
    Cow::Owned(incidents)
}

/// Returns the counts over all cycles, or else over the stored ones.
pub(crate) fn history<'a>(summary: &'a SummaryRecord, sections: &[&CycleRecord]) -> Cow<'a, CycleHistory> {
    if summary.history.cycles() == u64::from(summary.cycles.completed) {
        return Cow::Borrowed(&summary.history);
    }
    let mut history = CycleHistory::default();
    for cycle in sections.iter().filter(|record| record.section == SectionKind::Cycle) {
        history.add(cycle);
    }
    Cow::Owned(history)
}

/// Adds the failures that a summary names.
fn add_summarized(incidents: &mut Incidents, summary: &SummaryRecord) {
    let of_section = [(SectionKind::Setup, &summary.setup), (SectionKind::Cleanup, &summary.cleanup)];
    let mut failures: Vec<(SectionKind, u32, Failure)> =
        of_section.into_iter().filter_map(|(kind, it)| Some((kind, 0, it.as_ref()?.failure.clone()?))).collect();
    for cycle in summary.recent_cycles.iter().filter(|cycle| cycle.outcome == Outcome::Failed) {
        failures.extend(cycle.failure.clone().map(|failure| (SectionKind::Cycle, cycle.number, failure)));
    }
    // The oldest entries of a history have only the verdict.
    if failures.is_empty() && summary.cycles.failed > 0 && matches!(summary.verdict.cause, Cause::Step { .. }) {
        let cause = summary.verdict.cause.clone().into();
        failures.push((SectionKind::Cycle, 0, Failure { cause, ..Failure::default() }));
    }
    for (section, last_cycle, failure) in failures {
        let mut new = Incident { section, last_cycle, ..from_failure(&failure) };
        match &*failure.cause {
            Cause::Step { phase, step } => {
                let names = format!("{phase}: {step}: ");
                failure.message.strip_prefix(&names).unwrap_or(&failure.message).clone_into(&mut new.message);
            }
            Cause::Alert { monitor, .. }
                if summary.monitors.iter().any(|it| it.name == *monitor && it.kind == MonitorKind::PodLogs) =>
            {
                new.kind = IncidentKind::LogMatch;
            }
            _ => {}
        }
        incidents.failed_cycles += u32::from(section == SectionKind::Cycle);
        let cycle = summary.recent_cycles.iter().find(|cycle| cycle.number == last_cycle);
        let at = cycle.map(|cycle| cycle.started_at).or(summary.started_at).unwrap_or_default();
        add_occurrence(&mut incidents.failures, new, TimeRange { from: at, until: at });
    }
}

/// Returns the restarts that the alerts of a `podHealth` monitor report. The evidence has only the last end of each pod.
pub(crate) fn restarts(earlier: &Incidents, record: &CycleRecord, monitor: &str) -> Vec<Restart> {
    let evidence = record.evidence.as_ref();
    let alerts = record.alerts.iter().filter(|alert| {
        alert.monitor == monitor
            && alert.fired_at >= record.started_at
            && ["Restarted", "OOMKilled", "CrashLoop"].contains(&alert.alert.as_str())
    });
    let mut all: Vec<Restart> = Vec::new();
    for alert in alerts {
        let pod = &alert.subject;
        let states = evidence.iter().flat_map(|it| &it.pods).filter(|it| it.name == *pod);
        let container = states.flat_map(|it| &it.containers).find(|it| !it.last_state.is_empty());
        let state = container.map_or("", |it| &it.last_state);
        let events = evidence.iter().flat_map(|it| &it.events).filter(|event| event.pod == *pod);
        let events: Vec<EventRecord> = events.cloned().collect();
        let exit_code = state.rsplit_once("exit code ").and_then(|(_, code)| code.parse().ok());
        let end = ContainerEnd {
            probes: Probes::default(),
            at: alert.since,
            is_oom_killed: alert.alert == "OOMKilled" || state.starts_with("OOMKilled"),
            exit_code: exit_code.unwrap_or(0),
            events: exit_code.map(|_| &events[..]),
            log: container.map_or("", |it| &it.previous_log),
        };
        // A record lacks the events of earlier sections.
        let was_killed = earlier.failures.iter().any(|incident| {
            incident.kind == IncidentKind::Restart(RestartCause::LivenessProbe) && incident.pods.contains(pod)
        });
        let cause = match end.cause() {
            RestartCause::Exit if was_killed && end.is_signaled() => RestartCause::LivenessProbe,
            cause => cause,
        };
        if !all.iter().any(|known| known.pod == *pod && (known.at - end.at).num_seconds().abs() < 10) {
            let (at, exit_code) = (end.at, end.exit_code);
            all.push(Restart {
                pod: pod.clone(),
                at,
                killed_at: None,
                seen_at: at,
                cause,
                exit_code,
                is_node_busy: false,
                is_injected: false,
            });
        }
    }
    all
}
