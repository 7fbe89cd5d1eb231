//! Failed checks and groups of failures in the order of their importance, each as one sentence with its counts.

use super::{
    FailureGroup, FaultSummary, Report, RunRecords, collections, failures,
    format::{self, count, counted},
};
use soak_analysis::load::cause;
use soak_api::{
    Reason,
    checkpoint::{Cause, CheckResult, Evidence, Outcome, RunPhase, SectionKind},
    records::{CycleRecord, Figures, LoadRecord, MatchedLine, MonitorRecord, NO_WORK, WORKING_SET, only_watches},
    spec::criteria::Statistic,
    text,
};

/// Maximum number of groups of failures that are described.
pub(super) const MAX_GROUPS: usize = 40;
/// Maximum length of a quoted message or line, in bytes.
const MAX_QUOTE: usize = 200;

/// Failed check, or group of failures.
pub(super) struct Problem<'a> {
    pub(super) sentence: String,
    pub(super) subject: Subject<'a>,
}

pub(super) enum Subject<'a> {
    Check(&'a CheckResult),
    /// A group with its stored sections, oldest first.
    Group(&'a FailureGroup, Vec<&'a CycleRecord>),
}

/// Returns the problems of a run. Causes come before their usual symptoms: a leak, then failed sections, then other checks.
pub(super) fn problems<'a>(report: &'a Report, run: &'a RunRecords) -> Vec<Problem<'a>> {
    let checks = report.checks.iter().filter(|check| check.status.outcome == Outcome::Failed);
    let checks = checks.map(|check| Problem {
        sentence: with_clause(&describe_check(report, run, check), collections::explain_check(run, &check.evidence)),
        subject: Subject::Check(check),
    });
    let groups = report.failures.iter().take(MAX_GROUPS).map(|group| {
        let sections = failures::sections_of(run, group);
        Problem {
            sentence: with_clause(
                &describe_group(report, run, group, &sections),
                collections::explain_sections(&sections),
            ),
            subject: Subject::Group(group, sections),
        }
    });
    let are_cycles_tolerated = matches!(report.verdict.cause, Cause::Check { .. });
    let mut all: Vec<Problem<'_>> = checks.chain(groups).collect();
    all.sort_by_key(|problem| match problem.subject {
        Subject::Group(FailureGroup { section: SectionKind::Setup, .. }, _) => 0,
        Subject::Check(check) if is_leak(&check.evidence) => 1,
        Subject::Group(FailureGroup { section: SectionKind::Cycle, .. }, _) if !are_cycles_tolerated => 2,
        Subject::Check(_) => 3,
        Subject::Group(FailureGroup { section: SectionKind::Cleanup, .. }, _)
            if report.verdict.reason == Reason::CleanupFailed =>
        {
            0
        }
        Subject::Group(..) => 4,
    });
    all
}

/// Returns the sentence that explains the verdict.
pub(super) fn first_sentence(report: &Report, run: &RunRecords) -> String {
    const EXPLAINED: [Reason; 6] = [
        Reason::CriteriaNotMet,
        Reason::FailurePolicyExceeded,
        Reason::AlertFiring,
        Reason::SetupFailed,
        Reason::CleanupFailed,
        Reason::InfrastructureError,
    ];
    let verdict = &report.verdict;
    let is_explained = EXPLAINED.contains(&verdict.reason)
        && (verdict.reason != Reason::InfrastructureError || report.cycles.succeeded == 0);
    let explanation = match verdict.phase {
        RunPhase::Succeeded if report.cycles.completed > 0 => sentence(&describe_success(report)),
        RunPhase::Failed if is_explained => problems(report, run)
            .into_iter()
            .next()
            .map_or_else(|| sentence(&verdict.message), |problem| problem.sentence),
        RunPhase::Inconclusive
            if verdict.cause != Cause::Signal
                && let Some(check) = only_open_leak(report) =>
        {
            sentence(&check.status.message)
        }
        _ => return sentence(&verdict.message),
    };
    if report.loads.is_empty() && tests_no_work(run) {
        return extend(&explanation, NO_WORK);
    }
    explanation
}

/// Adds a clause to a sentence.
pub(super) fn extend(start: &str, clause: &str) -> String {
    sentence(&format!("{}; {clause}", start.trim_end_matches('.')))
}

pub(super) fn with_clause(start: &str, clause: Option<String>) -> String {
    clause.map_or_else(|| sentence(start), |clause| extend(start, &clause))
}

fn tests_no_work(run: &RunRecords) -> bool {
    let phases = run.cycles.first().into_iter().flat_map(|cycle| &cycle.phases);
    let steps: Vec<&str> = phases.flat_map(|it| &it.steps).map(|it| it.kind.as_deref().unwrap_or_default()).collect();
    let monitors: Vec<&str> = run.summary.iter().flat_map(|it| &it.monitors).map(|it| it.kind.as_str()).collect();
    only_watches(&steps, &monitors)
}

/// Returns the check of a `podLeaks` monitor if it couldn't decide, while all cycles and other checks have succeeded.
fn only_open_leak(report: &Report) -> Option<&CheckResult> {
    let mut open = report.checks.iter().filter(|check| check.status.outcome != Outcome::Succeeded);
    let are_cycles_good = report.cycles.succeeded == report.cycles.completed;
    open.next()
        .filter(|check| check.evidence.leak.is_some() && are_cycles_good && open.all(|it| it.evidence.leak.is_some()))
}

/// Returns a text on one line, with a capital letter and a period.
pub(super) fn sentence(text: &str) -> String {
    let mut text = text::without_colors(text)
        .split(['\n', '\r'])
        .collect::<Vec<_>>()
        .join(" ")
        .trim_end_matches([' ', '.'])
        .to_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text + "."
}

fn describe_success(report: &Report) -> String {
    let (succeeded, all) = (report.cycles.succeeded, report.cycles.completed);
    let mut text = format!("{} of {}", count(succeeded), counted(all.into(), "cycle"));
    if !report.checks.is_empty() {
        text = format!("{text} and {}", counted(report.checks.len() as u64, "check"));
    }
    let figures = report.loads.iter().map(|load| &load.results.total.figures);
    let (requests, failures) =
        figures.fold((0_u64, 0_u64), |sum, it| (sum.0.saturating_add(it.requests), sum.1.saturating_add(it.failures)));
    let faults: u64 = report.faults.iter().map(|fault| u64::from(fault.counts.cycles)).sum();
    let faults = if faults == 0 { String::new() } else { format!(", with {}", counted(faults, "injected fault")) };
    let requests = if requests == 0 {
        String::new()
    } else {
        format!("; {} of {} failed", count(failures), counted(requests, "request"))
    };
    format!("{text} succeeded{faults}{requests}")
}

fn is_leak(evidence: &Evidence) -> bool {
    evidence.statistic == Some(Statistic::GrowthPerHour)
        && evidence.metric.starts_with("monitors.")
        && (evidence.leak.is_some() || exceeded(evidence).is_some())
}

/// Returns the value and the maximum of a check whose value is too high.
fn exceeded(evidence: &Evidence) -> Option<(f64, f64)> {
    evidence.value.zip(evidence.max).filter(|(value, max)| value > max)
}

/// Returns the load that a metric belongs to, and the rest of the metric's name.
pub(super) fn load_of<'a>(report: &'a Report, metric: &'a str) -> Option<(&'a LoadRecord, &'a str)> {
    let name = metric.strip_prefix("loads.")?;
    let (name, rest) = name.split_once('.').unwrap_or((name, ""));
    report.loads.iter().map(|load| &load.results).find(|load| load.name == name).map(|load| (load, rest))
}

/// Returns the monitor that a metric belongs to, and the rest of the metric's name.
pub(super) fn monitor_of<'a>(run: &'a RunRecords, metric: &'a str) -> Option<(&'a MonitorRecord, &'a str)> {
    let name = metric.strip_prefix("monitors.")?;
    let (name, rest) = name.split_once('.').unwrap_or((name, ""));
    run.summary.as_ref()?.monitors.iter().find(|monitor| monitor.name == name).map(|monitor| (monitor, rest))
}

fn describe_check(report: &Report, run: &RunRecords, CheckResult { status, evidence }: &CheckResult) -> String {
    if evidence.leak.is_some() {
        return status.message.clone();
    }
    let described = exceeded(evidence).filter(|_| !evidence.is_partial()).and_then(|(value, max)| {
        match (evidence.statistic?, load_of(report, &evidence.metric)) {
            (Statistic::FailureRate, Some((load, ""))) => Some(describe_errors(report, load, value, max)),
            (Statistic::GrowthPerHour, None) => describe_leak(report, run, evidence, value, max),
            _ => describe_matches(run, evidence),
        }
    });
    described.unwrap_or_else(|| {
        // The first line of the run can be from another time than that of the check.
        let line = exceeded(evidence).and_then(|_| describe_matches(run, evidence));
        let line = line.map(|line| format!("{line}, and ")).unwrap_or_default();
        format!("{line}check {} failed: {}", status.name, status.message)
    })
}

/// Quotes the first line that the monitor of a check has found.
fn describe_matches(run: &RunRecords, evidence: &Evidence) -> Option<String> {
    let (monitor, _) = monitor_of(run, &evidence.metric)?;
    Some(format!("{} ({})", describe_line(monitor.lines.first()?), counted(count_matches(monitor), "matching line")))
}

/// Says when the requests of a load have failed. The faults explain more than the phases, if most failures belong to them.
fn describe_times(report: &Report, load: &LoadRecord) -> String {
    let failures = load.total.figures.failures;
    let faults = report.loads.iter().filter(|it| it.results.name == load.name).flat_map(|it| &it.faults);
    let faults = faults.filter(|fault| fault.failed_requests > 0);
    let mut times: Vec<(String, u64)> =
        faults.map(|it| (format!("the fault {}", it.worst.step), it.failed_requests)).collect();
    if times.iter().fold(0_u64, |sum, (_, count)| sum.saturating_add(*count)) <= failures / 2 {
        times = load.failures_by_phase.clone().into_iter().collect();
    }
    times.sort_by_key(|(_, failures)| std::cmp::Reverse(*failures));
    match &times[..] {
        [] => String::new(),
        [(time, all)] if *all == failures => format!(", all during {time}"),
        _ => {
            let parts = times.iter().take(2).map(|(time, failures)| format!("{} during {time}", count(*failures)));
            format!(", {}", parts.collect::<Vec<_>>().join(" and "))
        }
    }
}

fn describe_errors(report: &Report, load: &LoadRecord, share: f64, max: f64) -> String {
    let Figures { requests, failures, .. } = load.total.figures;
    let times = describe_times(report, load);
    let cause = load.total.causes.iter().max_by_key(|(_, count)| **count);
    let cause = cause.map(|(cause, count)| {
        let exception = load.last_exception.as_ref().filter(|_| cause == cause::EXCEPTION);
        let exception = exception.map(|it| format!(" ({})", text::cut(it, 200))).unwrap_or_default();
        let cause = text::cut(&cause::describe(cause), 40);
        format!(", {} {cause}{exception}", if *count == failures { "with" } else { "mostly with" })
    });
    let [share, max] = [share, max].map(|share| format::value(share, "%"));
    format!(
        "{} of {} failed ({share}, limit {max}){times}{}",
        count(failures),
        counted(requests, "request"),
        cause.unwrap_or_default()
    )
}

fn describe_leak(report: &Report, run: &RunRecords, evidence: &Evidence, per_hour: f64, max: f64) -> Option<String> {
    let (subject, metric) = (evidence.subject.as_ref()?, &evidence.metric);
    let [growth, max] = [per_hour, max].map(|value| format::value(value, &evidence.unit));
    let growth = format!("grows by {growth} per hour (allowed: {max})");
    let mut usage = report
        .usage
        .iter()
        .filter(|it| it.pod == *subject && *metric == format!("monitors.{}.{}", it.monitor, it.resource));
    let Some(usage) = usage.next() else { return Some(format!("the series {subject} of {metric} {growth}")) };
    let end = usage.limit.map(|limit| {
        format!(", and at this rate {}", format::time_to_limit(limit, (limit - usage.last).max(0.0) / per_hour))
    });
    let is_working_set =
        monitor_of(run, metric).is_some_and(|(it, resource)| it.kind == "podUsage" && resource == "memory");
    let note = if is_working_set { format!("; {WORKING_SET}") } else { String::new() };
    let resource = if usage.resource == "memory" { "memory".to_owned() } else { format!("{} usage", usage.resource) };
    Some(format!("{resource} of pod {subject} {growth}{}{note}", end.unwrap_or_default()))
}

fn describe_line(line: &MatchedLine) -> String {
    format!("pod {} logged “{}”", line.pod, text::cut(line.text.trim(), MAX_QUOTE))
}

/// Returns the number of lines that a `podLogs` monitor has counted.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the conversion saturates")]
fn count_matches(monitor: &MonitorRecord) -> u64 {
    let sum: f64 = monitor.buckets.iter().map(|bucket| f64::from(bucket.count) * f64::from(bucket.mean)).sum();
    (sum.round() as u64).max(monitor.lines.len() as u64)
}

fn describe_group(report: &Report, run: &RunRecords, group: &FailureGroup, sections: &[&CycleRecord]) -> String {
    let message = text::cut(group.message.trim(), MAX_QUOTE);
    let step = (!group.step.is_empty()).then(|| format!("step {}/{}", group.phase, group.step));
    if group.section != SectionKind::Cycle {
        return format!(
            "{} failed: {message}",
            step.unwrap_or_else(|| format!("the {:?}", group.section).to_lowercase())
        );
    }
    let cycles = describe_cycles(report, run, group, sections);
    let alert = sections.iter().rev().find_map(|it| describe_alert(run, it, &group.cause));
    match alert {
        Some(alert) => format!("{alert}, and the run failed in {cycles}"),
        None => format!("{} failed in {cycles}: {message}", step.unwrap_or_else(|| "the run".into())),
    }
}

/// Describes the alert that has failed a cycle, if it is about the log or the health of a pod. A line explains more than the crash after it.
fn describe_alert(run: &RunRecords, cycle: &CycleRecord, cause: &Cause) -> Option<String> {
    let alert = cycle.alerts.iter().find(|it| cause.is_alert(&it.monitor, &it.alert))?;
    let kind = cycle.monitors.iter().find(|it| it.name == alert.monitor)?.kind.as_str();
    let logs =
        cycle.monitors.iter().find(|it| !it.lines.is_empty() && (kind == "podHealth" || it.name == alert.monitor));
    if let Some(logs) = logs.filter(|_| alert.alert != "OOMKilled") {
        let whole_run = run.summary.iter().flat_map(|it| &it.monitors).find(|it| it.name == logs.name).unwrap_or(logs);
        return Some(format!(
            "{} ({})",
            describe_line(&logs.lines[0]),
            counted(count_matches(whole_run), "matching line")
        ));
    }
    let pods = cycle.evidence.iter().flat_map(|it| &it.pods).filter(|pod| pod.name == alert.subject);
    let end = pods.flat_map(|pod| &pod.containers).find(|it| !it.last_state.is_empty());
    let end = end.map(|container| format!(" ({})", container.last_state)).unwrap_or_default();
    match (kind, alert.alert.as_str()) {
        ("podHealth", "OOMKilled") => Some(format!("pod {} ran out of memory", alert.subject)),
        ("podHealth", "Restarted" | "CrashLoop") => Some(format!("pod {} crashed{end}", alert.subject)),
        _ => None,
    }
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
        let has_fault = |cycle: &&&CycleRecord| {
            let mut steps =
                cycle.phases.iter().filter(|phase| phase.name == fault.counts.phase).flat_map(|phase| &phase.steps);
            steps.any(|step| step.name == fault.counts.step && step.fault().is_some())
        };
        let with = u32::try_from(sections.iter().filter(has_fault).count()).ok()?;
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
    report.faults.iter().filter_map(compare).max_by(|one, other| one.0.total_cmp(&other.0)).map_or_else(
        || {
            let during = group.injection.as_ref().map(|name| format!(", during the fault {name}")).unwrap_or_default();
            let occurred = if uses_totals { failed } else { sections.len() as u64 };
            format!("{at_least}{} of {}{during}", count(occurred), counted(ended, "cycle"))
        },
        |(_, text)| text,
    )
}
