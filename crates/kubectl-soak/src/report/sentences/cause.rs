//! Failed checks and groups of failures in the order of their importance, each as one sentence with its counts.

use chrono::{DateTime, Utc};

use super::{
    collections, failed_checks, failed_sections,
    format::{count, counted},
    starvation,
};
use crate::report::{
    analyze::{failures, leaks},
    document::{FailureGroup, Report},
    records::RunRecords,
};
use soak_api::{
    Reason,
    checkpoint::{Cause, CheckResult, Evidence, Outcome, ResidueEvidence, RunPhase, SectionKind},
    records::{CycleRecord, HistoryEntry, NO_WORK, Verdict, only_watches},
    spec::criteria::Statistic,
    text,
};

/// Maximum number of groups of failures that are described.
pub(crate) const MAX_GROUPS: usize = 40;

/// Failed check, or group of failures.
pub(crate) struct Problem<'a> {
    pub(crate) sentence: String,
    pub(crate) subject: Subject<'a>,
}

pub(crate) enum Subject<'a> {
    Check(&'a CheckResult),
    /// A residue that the message of its check doesn't describe.
    Residue(&'a CheckResult, &'a ResidueEvidence),
    /// A group with its stored sections, oldest first.
    Group(&'a FailureGroup, Vec<&'a CycleRecord>),
    /// A kind of section of which only the summary knows the failure.
    Unstored(SectionKind),
}

impl Subject<'_> {
    /// Returns the place among the problems of a run. Causes come before their usual symptoms.
    fn rank(&self, verdict: &Verdict) -> u8 {
        let section = match self {
            Self::Check(check) if check.evidence.is_idle_cpu => return 2,
            Self::Check(check) if check.evidence.breaks_responses() => return 3,
            Self::Check(check) => return if is_leak(&check.evidence) { 1 } else { 4 },
            Self::Residue(..) => return 1,
            Self::Group(group, sections) if !failures::unrecovered_steps(group, sections).is_empty() => return 1,
            Self::Group(group, _) => group.section,
            Self::Unstored(section) => *section,
        };
        match section {
            SectionKind::Setup => 0,
            SectionKind::Cleanup if verdict.reason == Reason::CleanupFailed => 0,
            // The criteria can tolerate failed cycles.
            SectionKind::Cycle if !matches!(verdict.cause, Cause::Check { .. }) => 2,
            SectionKind::Cycle | SectionKind::Cleanup => 5,
        }
    }

    /// Returns the start of a leak or of a hang. Each can cause the other, so the earlier one leads.
    fn began_at(&self, run: &RunRecords) -> Option<DateTime<Utc>> {
        match self {
            Self::Check(check) => leaks::began_at(run, check),
            Self::Residue(check, residue) => leaks::began_at(run, check).max(Some(residue.since)),
            Self::Group(group, sections) => failures::unrecovered_steps(group, sections).first()?.started_at,
            Self::Unstored(_) => None,
        }
    }
}

/// Returns the problems of a run. Causes come before their usual symptoms: leaks and hangs, then failed sections, then other checks.
pub(crate) fn problems<'a>(report: &'a Report, run: &'a RunRecords) -> Vec<Problem<'a>> {
    let checks = report.checks.iter().filter(|check| check.status.outcome == Outcome::Failed);
    // A starved container is slow in its collections too, so starvation explains more.
    let checks = checks.map(|check| Problem {
        sentence: with_clause(
            &failed_checks::describe(report, run, check),
            starvation::explain_check(report, run, &check.evidence)
                .or_else(|| collections::explain_check(run, &check.evidence))
                .or_else(|| starvation::explain_late_workers(report, &check.evidence)),
        ),
        subject: Subject::Check(check),
    });
    let groups = report.failures.iter().take(MAX_GROUPS).map(|group| {
        let sections = failures::sections_of(run, group);
        Problem {
            sentence: with_clause(
                &failed_sections::describe_group(report, run, group, &sections),
                starvation::explain_sections(&sections).or_else(|| collections::explain_sections(&sections)),
            ),
            subject: Subject::Group(group, sections),
        }
    });
    let residues = report.checks.iter().flat_map(|check| {
        let others = leaks::residues(check).skip(leaks::leading_residue(check).is_some().into());
        let problem = move |it: &'a ResidueEvidence| Problem {
            sentence: sentence(&it.message),
            subject: Subject::Residue(check, it),
        };
        others.filter(|residue| residue.is_proven).map(problem)
    });
    let mut all: Vec<Problem<'_>> = checks.chain(residues).chain(groups).collect();
    if run.sections().next().is_none() {
        all.extend([SectionKind::Setup, SectionKind::Cycle, SectionKind::Cleanup].into_iter().filter_map(|section| {
            let description = failed_sections::describe_summarized(report, run, section)?;
            Some(Problem { sentence: sentence(&description), subject: Subject::Unstored(section) })
        }));
    }
    all.sort_by_cached_key(|problem| (problem.subject.rank(&report.verdict), problem.subject.began_at(run)));
    all
}

/// Returns whether the first problem of a run explains its verdict.
pub(crate) fn leads_with_problem(report: &Report) -> bool {
    const EXPLAINED: [Reason; 6] = [
        Reason::CriteriaNotMet,
        Reason::FailurePolicyExceeded,
        Reason::AlertFiring,
        Reason::SetupFailed,
        Reason::CleanupFailed,
        Reason::InfrastructureError,
    ];
    let Verdict { phase, reason, .. } = &report.verdict;
    *phase == RunPhase::Failed
        && EXPLAINED.contains(reason)
        && (*reason != Reason::InfrastructureError || report.cycles.succeeded == 0)
}

/// Returns the sentence of the first problem, and says how many more there are.
fn describe_problems(report: &Report, run: &RunRecords) -> String {
    match &problems(report, run)[..] {
        [] => sentence(&report.verdict.message),
        [only] => only.sentence.clone(),
        [first, others @ ..] => {
            extend(&first.sentence, &format!("the run has {}", counted(others.len() as u64, "more finding")))
        }
    }
}

/// Returns the sentence that explains the verdict.
pub(crate) fn first_sentence(report: &Report, run: &RunRecords) -> String {
    let verdict = &report.verdict;
    let explanation = match verdict.phase {
        RunPhase::Succeeded if report.cycles.completed > 0 => {
            let success = with_clause(&describe_success(report), super::shortfalls::clauses(run).next());
            let success = with_clause(&success, super::load_results::describe_rejected(report));
            report
                .release()
                .iter()
                .flat_map(|release| &release.remarks)
                .fold(success, |start, remark| extend(&start, remark))
        }
        RunPhase::Failed if leads_with_problem(report) => describe_problems(report, run),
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

/// Returns the first sentence for an entry of a history. It has less data than the records, so the sentence can be shorter.
pub(crate) fn entry_sentence(entry: &HistoryEntry) -> String {
    let report = Report {
        verdict: entry.verdict.clone(),
        cycles: entry.cycles.clone(),
        checks: entry.checks.clone(),
        ..Report::default()
    };
    first_sentence(&report, &RunRecords { summary: Some(entry.to_summary()), ..RunRecords::default() })
}

/// Adds a clause to a sentence.
pub(crate) fn extend(start: &str, clause: &str) -> String {
    sentence(&format!("{}; {clause}", start.trim_end_matches('.')))
}

pub(crate) fn with_clause(start: &str, clause: Option<String>) -> String {
    clause.map_or_else(|| sentence(start), |clause| extend(start, &clause))
}

fn tests_no_work(run: &RunRecords) -> bool {
    let phases = run.cycles.first().into_iter().flat_map(|cycle| &cycle.phases);
    let steps: Vec<&str> = phases.flat_map(|it| &it.steps).map(|it| it.kind.as_deref().unwrap_or_default()).collect();
    let monitors: Vec<_> = run.summary.iter().flat_map(|it| &it.monitors).map(|it| it.kind).collect();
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
pub(crate) fn sentence(text: &str) -> String {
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
    let is_growth = evidence.statistic == Some(Statistic::GrowthPerHour) && evidence.metric_name().is_of_monitor();
    evidence.leak.is_some() || is_growth && failed_checks::exceeded(evidence).is_some()
}
