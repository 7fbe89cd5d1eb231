//! Sentence about the sections that have failed for one cause.

use super::{
    format::{count, counted},
    log_lines::{self, MAX_QUOTE},
};
use crate::report::{
    analyze::failures,
    document::{FailureGroup, FaultSummary, Report},
    records::RunRecords,
};
use soak_api::{
    MetricName, Reason,
    checkpoint::{Cause, Failure, Outcome, SectionKind},
    records::{AlertRecord, CycleRecord, EvidenceRecord, MonitorRecord, StepRecord},
    spec::monitor::MonitorKind,
    text,
};

/// Failure that sections share.
struct Shared<'a> {
    section: SectionKind,
    /// Names of the phase and the step, if a step has failed.
    step: Option<(&'a str, &'a str)>,
    message: &'a str,
    /// Cycles with the failure, such as `2 of 6 cycles`.
    cycles: String,
    /// Description of the alert that is the cause.
    alert: Option<String>,
}

impl Shared<'_> {
    fn describe(self) -> String {
        let Self { section, step, message, cycles, alert } = self;
        let message =
            if message.is_empty() { String::new() } else { format!(": {}", text::cut(message.trim(), MAX_QUOTE)) };
        let step = step.map(|(phase, step)| format!("step {phase}/{step}"));
        match (section, alert) {
            (SectionKind::Cycle, Some(alert)) => format!("{alert}, and the run failed in {cycles}"),
            (SectionKind::Cycle, None) => {
                format!("{} failed in {cycles}{message}", step.unwrap_or_else(|| "the run".into()))
            }
            _ => format!("{} failed{message}", step.unwrap_or_else(|| format!("the {section:?}").to_lowercase())),
        }
    }
}

/// Describes a group of failures with its stored sections.
pub(super) fn describe_group(
    report: &Report,
    run: &RunRecords,
    group: &FailureGroup,
    sections: &[&CycleRecord],
) -> String {
    // The message names the fault already.
    match failures::unrecovered_steps(group, sections).len() {
        0 => {}
        1 => return group.message.clone(),
        times => return format!("{}; this happened in {}", group.message, counted(times as u64, "cycle")),
    }
    let describe =
        |it: &&CycleRecord| describe_alert(run, &it.alerts, &it.monitors, it.evidence.as_ref(), &group.cause);
    let unready = sections.last().and_then(|section| describe_unready_pod(section));
    let described = Shared {
        section: group.section,
        step: (!group.step.is_empty()).then_some((&group.phase, &group.step)),
        message: if unready.is_some() { "" } else { &group.message },
        cycles: describe_cycles(report, run, group, sections),
        alert: sections.iter().rev().find_map(describe),
    }
    .describe();
    match unready {
        Some(pod) => format!("{pod}, so {described}"),
        None => described,
    }
}

/// Describes a new pod that has not got ready while a `wait` step ran out of time.
fn describe_unready_pod(section: &CycleRecord) -> Option<String> {
    let (_, step) =
        section.cause().filter(|(_, step)| step.kind.as_deref() == Some("wait") && step.reason == Reason::Timeout)?;
    let evidence = section.evidence.as_ref()?;
    // The pods of earlier failures can have been starting then.
    let unready = evidence.pods.iter().filter(|pod| !pod.ready && pod.at.is_none_or(|at| step.started_at <= Some(at)));
    let pod = unready.max_by_key(|pod| pod.at.unwrap_or(evidence.at))?;
    let image = pod.containers.first().map(|it| format!(" with {}", it.image)).unwrap_or_default();
    let warning = evidence.events.iter().rfind(|event| event.pod == pod.name && event.is_warning);
    let cause = warning.map_or(&pod.state, |event| &event.message);
    Some(format!("pod {}{image} doesn't get ready ({})", pod.name, text::cut(cause.trim(), MAX_QUOTE)))
}

/// Describes the failure of a kind of section from the summary alone, as an entry of a history has it.
pub(super) fn describe_summarized(report: &Report, run: &RunRecords, section: SectionKind) -> Option<String> {
    let summary = run.summary.as_ref()?;
    let failures: Vec<&Failure> = match section {
        SectionKind::Setup => summary.setup.iter().flat_map(|it| &it.failure).collect(),
        SectionKind::Cleanup => summary.cleanup.iter().flat_map(|it| &it.failure).collect(),
        SectionKind::Cycle => {
            let failed = summary.recent_cycles.iter().filter(|cycle| cycle.outcome == Outcome::Failed);
            failed.flat_map(|cycle| &cycle.failure).collect()
        }
    };
    let occurrences = |cause: &Cause| failures.iter().filter(|it| *it.cause == *cause).count();
    let most_frequent = failures.iter().max_by_key(|failure| occurrences(&failure.cause));
    let (cause, message) = match (most_frequent, &report.verdict.cause) {
        (Some(failure), _) => (&*failure.cause, failure.message.as_str()),
        // The entries of older releases have only the verdict.
        (None, cause @ Cause::Step { .. }) if section == SectionKind::Cycle && report.cycles.failed > 0 => (cause, ""),
        _ => return None,
    };
    let step = if let Cause::Step { phase, step } = cause { Some((phase.as_str(), step.as_str())) } else { None };
    let names = step.map(|(phase, step)| format!("{phase}: {step}: ")).unwrap_or_default();
    let failed = match occurrences(cause) {
        all if all == failures.len() => count(report.cycles.failed),
        some if failures.len() as u64 == u64::from(report.cycles.failed) => count(some),
        some => format!("at least {some}"),
    };
    let ended = u64::from(report.cycles.failed) + u64::from(report.cycles.succeeded);
    let shared = Shared {
        section,
        step,
        message: message.strip_prefix(&names).unwrap_or(message),
        cycles: format!("{failed} of {}", counted(ended, "cycle")),
        alert: describe_alert(run, &summary.alerts, &summary.monitors, summary.evidence.as_ref(), cause),
    };
    Some(shared.describe())
}

/// Describes the alert that has failed a cycle, if it is about the log or the health of a pod. A line explains more than the crash after it.
fn describe_alert(
    run: &RunRecords,
    alerts: &[AlertRecord],
    monitors: &[MonitorRecord],
    evidence: Option<&EvidenceRecord>,
    cause: &Cause,
) -> Option<String> {
    let alert = alerts.iter().find(|it| cause.is_alert(&it.monitor, &it.alert))?;
    let is_health = monitors.iter().find(|it| it.name == alert.monitor)?.kind == MonitorKind::PodHealth;
    let logs = monitors.iter().find(|it| !it.lines.is_empty() && (is_health || it.name == alert.monitor));
    if let Some(logs) = logs
        && alert.alert != "OOMKilled"
    {
        let whole_run = run.monitor_of(MetricName::monitor(&logs.name)).unwrap_or(logs);
        return Some(log_lines::describe(&logs.lines[0], whole_run));
    }
    let pods = evidence.iter().flat_map(|it| &it.pods).filter(|pod| pod.name == alert.subject);
    let end = pods.flat_map(|pod| &pod.containers).find(|it| !it.last_state.is_empty());
    let end = end.map(|container| format!(" ({})", container.last_state)).unwrap_or_default();
    match alert.alert.as_str() {
        "OOMKilled" if is_health => Some(format!("pod {} ran out of memory", alert.subject)),
        "Restarted" | "CrashLoop" if is_health && has_failed_liveness_probe(evidence, &alert.subject) => Some(format!(
            "pod {} was restarted because its liveness probe failed, which must not depend on a database or another service",
            alert.subject
        )),
        "Restarted" | "CrashLoop" if is_health => Some(format!("pod {} crashed{end}", alert.subject)),
        _ => None,
    }
}

/// Returns whether the kubelet has killed a container for its liveness probe. Only the message of its event says so.
fn has_failed_liveness_probe(evidence: Option<&EvidenceRecord>, pod: &str) -> bool {
    let mut events = evidence.iter().flat_map(|it| &it.events);
    events.any(|event| event.pod == pod && event.reason == "Killing" && event.message.contains("failed liveness probe"))
}

/// Returns the cycles in which a group has occurred, as counts. If a fault makes it at least twice as frequent, compares both kinds of cycles.
fn describe_cycles(report: &Report, run: &RunRecords, group: &FailureGroup, sections: &[&CycleRecord]) -> String {
    let stored = run.cycles.iter().filter(|cycle| cycle.outcome == Outcome::Failed).count();
    let (failed, ended) =
        (u64::from(report.cycles.failed), u64::from(report.cycles.failed) + u64::from(report.cycles.succeeded));
    // If records of failures were deleted, and all others belong to this group, the counts of all cycles stand for it.
    let uses_totals = (stored as u64) < failed && sections.len() == stored;
    let at_least = if (stored as u64) < failed && !uses_totals { "at least " } else { "" };
    let compare = |fault: &FaultSummary| {
        if sections.iter().any(|cycle| has_failed_before(cycle, fault)) {
            return None;
        }
        let with = u32::try_from(sections.iter().filter(|cycle| find_step(cycle, fault).is_some()).count()).ok()?;
        let counted = (with, u32::try_from(sections.len()).ok()? - with);
        let (with, without) =
            if uses_totals { (fault.counts.failed_cycles, fault.other_failed_cycles) } else { counted };
        let rates = [(with, fault.counts.cycles), (without, fault.other_cycles)]
            .map(|(part, all)| f64::from(part) / f64::from(all));
        let [with, cycles, without, others] = [with, fault.counts.cycles, without, fault.other_cycles].map(count);
        let name = format!("the fault {}", fault.counts.step);
        let name = name.strip_suffix(" fault").unwrap_or(&name);
        let text = format!("{at_least}{with} of {cycles} cycles with {name}, and in {without} of {others} without it");
        (rates[0] > 0.0 && rates[0] >= 2.0 * rates[1]).then_some((rates[0] - rates[1], text))
    };
    let candidates =
        report.faults.iter().filter(|it| group.injection.as_ref().is_none_or(|name| *name == it.counts.step));
    candidates.filter_map(compare).max_by(|one, other| one.0.total_cmp(&other.0)).map_or_else(
        || {
            let during = group.injection.as_ref().map(|name| format!(", during the fault {name}")).unwrap_or_default();
            let occurred = if uses_totals { failed } else { sections.len() as u64 };
            format!("{at_least}{} of {}{during}", count(occurred), counted(ended, "cycle"))
        },
        |(_, text)| text,
    )
}

/// Returns the step that has injected a fault in a cycle.
fn find_step<'a>(cycle: &'a CycleRecord, fault: &FaultSummary) -> Option<&'a StepRecord> {
    let phases = cycle.phases.iter().filter(|phase| phase.name == fault.counts.phase);
    phases.flat_map(|phase| &phase.steps).find(|step| step.name == fault.counts.step && step.fault().is_some())
}

/// Returns whether a cycle had failed already when a fault started, which then can't be the cause.
fn has_failed_before(cycle: &CycleRecord, fault: &FaultSummary) -> bool {
    let Some(started_at) = find_step(cycle, fault).and_then(|step| step.started_at) else { return false };
    failures::failure_periods(cycle).iter().any(|period| period.until < started_at)
}
