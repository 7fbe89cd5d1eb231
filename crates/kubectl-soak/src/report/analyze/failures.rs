//! Analysis of failures: groups, unreliable steps and correlations.

use std::collections::BTreeMap;

use chrono::Timelike;

use super::statistics::estimate_share;
use crate::report::{
    document::{DependenceReport, FailureGroup, MissingFault, StepReport},
    records::{self, RunRecords, failed_step, has_injection, is_injection},
};
use soak_analysis::{Association, Failures, associations};
use soak_api::{
    Reason,
    checkpoint::{Cause, Outcome, PreviousAttempt, SectionKind, StepState},
    records::{ArtifactRecord, CycleRecord, StepRecord},
    text,
};

/// Maximum number of cycles that a group lists.
const MAX_CYCLES: usize = 50;
/// Maximum number of log lines that a report shows.
const LOG_LINES: usize = 20;

/// Groups the failures by section, phase, step, reason, injection and message, most frequent first. Numbers in messages are ignored.
pub(crate) fn group_failures(run: &RunRecords) -> Vec<FailureGroup> {
    let mut groups = group_sections(run, Outcome::Failed);
    let ended = run.cycles.iter().filter(|cycle| cycle.outcome != Outcome::Inconclusive).count();
    for group in groups.iter_mut().filter(|group| group.section == SectionKind::Cycle && run.is_complete()) {
        group.share = estimate_share(group.count, ended);
    }
    groups
}

/// Groups the reasons why sections were inconclusive.
pub(crate) fn group_inconclusive_failures(run: &RunRecords) -> Vec<FailureGroup> {
    group_sections(run, Outcome::Inconclusive)
}

fn group_sections(run: &RunRecords, outcome: Outcome) -> Vec<FailureGroup> {
    let records = run.sections().filter(|record| record.outcome == outcome);
    group(records.flat_map(|record| describe_failures(record).map(move |failure| (record, failure))))
}

/// Groups the failures that did not fail their section: attempts before a successful or stopped retry, pods that a Job has replaced, and
/// steps with `continueOnFailure`.
pub(crate) fn group_tolerated_failures(run: &RunRecords) -> Vec<FailureGroup> {
    let mut found = Vec::new();
    for record in run.sections() {
        for phase in &record.phases {
            for step in &phase.steps {
                found
                    .extend(tolerated_failures(record, &phase.name, step).into_iter().map(|failure| (record, failure)));
            }
        }
    }
    group(found.into_iter())
}

fn tolerated_failures(record: &CycleRecord, phase: &str, step: &StepRecord) -> Vec<FailureGroup> {
    let mut failure = FailureGroup {
        section: record.section,
        phase: phase.to_owned(),
        step: step.name.clone(),
        cause: Cause::Step { phase: phase.to_owned(), step: step.name.clone() },
        attempts: step.attempts,
        ..FailureGroup::default()
    };
    match (step.state, step.outcome) {
        (StepState::Failed, None) => {
            add_step(&mut failure, step);
            vec![failure]
        }
        (StepState::Succeeded | StepState::Stopped | StepState::Skipped, _) => failed_attempts(step)
            .map(|attempt| FailureGroup {
                reason: attempt.reason.to_string(),
                message: attempt.message.clone(),
                started_at: Some(attempt.started_at),
                pod: attempt.pod.clone(),
                exit_code: attempt.exit_code,
                log: if last_failed_pod(step) == Some(attempt) { last_log_lines(step) } else { String::new() },
                ..failure.clone()
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// Returns the earlier attempts of a step that have failed. An attempt that the operator never started says nothing about the step.
pub(crate) fn failed_attempts(step: &StepRecord) -> impl Iterator<Item = &PreviousAttempt> {
    step.previous_attempts.iter().filter(|attempt| attempt.reason != Reason::AttemptLost)
}

fn group<'a>(failures: impl Iterator<Item = (&'a CycleRecord, FailureGroup)>) -> Vec<FailureGroup> {
    let mut groups: BTreeMap<_, FailureGroup> = BTreeMap::new();
    for (record, found) in failures {
        let group = groups.entry(key(&found)).or_default();
        let (count, mut cycles) = (group.count + 1, std::mem::take(&mut group.cycles));
        if record.section == SectionKind::Cycle && cycles.last() != Some(&record.cycle) {
            cycles.push(record.cycle);
        }
        // The report shows the details of the latest failure.
        *group = FailureGroup { count, cycles, message: text::without_colors(&found.message), ..found };
    }
    let mut groups: Vec<FailureGroup> = groups.into_values().collect();
    for group in &mut groups {
        let dropped = group.cycles.len().saturating_sub(MAX_CYCLES);
        group.cycles.drain(..dropped);
    }
    groups.sort_by_key(|group| std::cmp::Reverse(group.count));
    groups
}

/// Returns the properties that the failures of a group have in common.
fn key(it: &FailureGroup) -> (SectionKind, [String; 4], Option<String>) {
    (
        it.section,
        [it.phase.clone(), it.step.clone(), it.reason.clone(), text::pattern(&text::without_colors(&it.message))],
        it.injection.clone(),
    )
}

/// Returns the failed sections that have a failure of a group, oldest first.
pub(crate) fn sections_of<'a>(run: &'a RunRecords, group: &FailureGroup) -> Vec<&'a CycleRecord> {
    let wanted = key(group);
    let has_failure =
        |record: &&CycleRecord| describe_failures(record).any(|it| it.step == group.step && key(&it) == wanted);
    run.sections().filter(|record| record.outcome == Outcome::Failed).filter(has_failure).collect()
}

/// Returns the failure that ended a section, and those of its other steps.
fn describe_failures(record: &CycleRecord) -> impl Iterator<Item = FailureGroup> {
    let injection = record.failure.as_ref().and_then(|failure| failure.injection.clone());
    let first = FailureGroup { injection, ..describe_failure(record) };
    let steps = record.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
    let others = steps.filter(|(phase, step)| {
        step.outcome == Some(Outcome::Failed) && (&phase.name, &step.name) != (&first.phase, &first.step)
    });
    let others: Vec<FailureGroup> = others
        .map(|(phase, step)| {
            let mut group =
                FailureGroup { section: record.section, phase: phase.name.clone(), ..FailureGroup::default() };
            add_step(&mut group, step);
            group
        })
        .collect();
    std::iter::once(first).chain(others)
}

fn describe_failure(record: &CycleRecord) -> FailureGroup {
    let (phase, step) = failed_step(record).unwrap_or_default();
    let failure = record.failure.clone().unwrap_or_default();
    let mut group = FailureGroup {
        section: record.section,
        phase: phase.to_owned(),
        reason: failure.reason.to_string(),
        message: failure.message,
        cause: *failure.cause,
        started_at: Some(record.started_at),
        exit_code: failure.exit_code,
        ..FailureGroup::default()
    };
    if let Some(step) = step {
        add_step(&mut group, step);
    }
    group
}

fn add_step(group: &mut FailureGroup, step: &StepRecord) {
    group.step.clone_from(&step.name);
    group.cause = Cause::Step { phase: group.phase.clone(), step: step.name.clone() };
    for (to, from) in [(&mut group.reason, step.reason.as_str()), (&mut group.message, &step.message)] {
        if !from.is_empty() {
            from.clone_into(to);
        }
    }
    group.started_at = step.started_at.or(group.started_at);
    group.attempts = step.attempts;
    group.pod.clone_from(&step.pod);
    group.node.clone_from(&step.node);
    group.exit_code = step.exit_code.or(group.exit_code);
    if let Some(failed) = last_failed_pod(step) {
        (group.pod, group.exit_code) = (failed.pod.clone(), failed.exit_code);
    }
    group.log = last_log_lines(step);
    group.reproduce.clone_from(&step.reproduce);
    if let Some(artifacts) = &step.artifacts {
        let path = |file: &ArtifactRecord| format!("{}/{}", artifacts.directory, file.path);
        group.artifacts = artifacts.files.iter().map(path).collect();
    }
}

/// Returns the pod to which the log of a `job` step belongs.
fn last_failed_pod(step: &StepRecord) -> Option<&PreviousAttempt> {
    step.previous_attempts.last().filter(|attempt| step.is_failed_pod(attempt))
}

fn last_log_lines(step: &StepRecord) -> String {
    let lines: Vec<&str> = step.log.iter().flat_map(|log| log.text.lines()).collect();
    let rotation = step.log.as_ref().filter(|log| log.may_be_rotated).and_then(records::missing_lines);
    text::without_colors(&[rotation.as_slice(), &lines[lines.len().saturating_sub(LOG_LINES)..]].concat().join("\n"))
}

/// Returns the steps that failed or were retried in at least one cycle, least reliable first.
pub(crate) fn unreliable_steps(run: &RunRecords) -> Vec<StepReport> {
    let mut steps: BTreeMap<(&str, &str), StepReport> = BTreeMap::new();
    for cycle in &run.cycles {
        for phase in &cycle.phases {
            for step in &phase.steps {
                let failed = step.state == StepState::Failed;
                let succeeded = step.state == StepState::Succeeded;
                let report = steps.entry((&phase.name, &step.name)).or_default();
                report.ended += usize::from(failed || succeeded);
                report.failed += usize::from(failed);
                report.retried += usize::from(succeeded && failed_attempts(step).next().is_some());
                report.intermittent |= succeeded && report.failed > 0;
            }
        }
    }
    let bad = steps.into_iter().filter(|(_, report)| report.failed + report.retried > 0);
    let mut reports: Vec<StepReport> = bad
        .map(|((phase, step), report)| StepReport {
            phase: phase.to_owned(),
            step: step.to_owned(),
            share: run.is_complete().then(|| estimate_share(report.failed, report.ended)).flatten(),
            ..report
        })
        .collect();
    reports.sort_by_key(|report| std::cmp::Reverse((report.failed, report.retried)));
    reports
}

/// Returns the faults that were not injected in any section. A successful run has not tested them.
pub(crate) fn find_missing_faults(run: &RunRecords) -> Vec<MissingFault> {
    let mut faults: BTreeMap<(&str, &str), Option<MissingFault>> = BTreeMap::new();
    for record in run.sections() {
        for phase in &record.phases {
            let is_expected = |step: &&StepRecord| !step.deselected && !step.is_spare();
            for step in phase.steps.iter().filter(|step| step.kind.as_deref() == Some("inject")).filter(is_expected) {
                let new = || {
                    Some(MissingFault { phase: phase.name.clone(), step: step.name.clone(), ..MissingFault::default() })
                };
                let fault = faults.entry((&phase.name, &step.name)).or_insert_with(new);
                let parts = [step.reason.as_str(), &step.message];
                let cause = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ");
                let was_aborted = step.reason == Reason::Stopped
                    && record.failure.as_ref().is_some_and(|failure| failure.reason == Reason::Aborted);
                if is_injection(record, step) {
                    *fault = None;
                } else if let Some(fault) = fault.as_mut()
                    && !cause.is_empty()
                    && !was_aborted
                {
                    fault.cause = cause;
                }
            }
        }
    }
    faults.into_values().flatten().collect()
}

/// Returns significant correlations of failures with the hour of the day, the roles, injections and nodes.
///
/// Records that the retention has deleted don't distort the result: odds ratios and the exact test are valid even if successful and failed
/// cycles are sampled at different rates.
pub(crate) fn find_correlations(run: &RunRecords, significance: f64) -> Vec<DependenceReport> {
    let is_conclusive = |cycle: &&CycleRecord| cycle.outcome != Outcome::Inconclusive;
    let failed = |cycle: &CycleRecord| cycle.outcome == Outcome::Failed;
    let cycles = || run.cycles.iter().filter(is_conclusive);
    let hours: Vec<(u32, bool)> = cycles().map(|cycle| (cycle.started_at.hour(), failed(cycle))).collect();
    let roles: Vec<(_, bool)> = cycles().map(|cycle| (&cycle.environment.roles, failed(cycle))).collect();
    let injections: Vec<(bool, bool)> = cycles().map(|cycle| (has_injection(cycle), failed(cycle))).collect();
    let steps = run.cycles.iter().flat_map(|cycle| &cycle.phases).flat_map(|phase| &phase.steps);
    let nodes: Vec<(&str, bool)> = steps
        .filter_map(|step| Some((step.node.as_deref()?, step.outcome?)))
        .filter(|(_, outcome)| *outcome != Outcome::Inconclusive)
        .map(|(node, outcome)| (node, outcome == Outcome::Failed))
        .collect();
    let mut found = to_rows("hour", &associations(&hours), |hour| format!("{hour:02}:00 UTC"));
    // If two clusters swap roles, each assignment has the inverse correlation of the other one. Only the worse assignment is reported.
    let worse: Vec<_> =
        associations(&roles).into_iter().filter(|it| failure_rate(it.inside) > failure_rate(it.outside)).collect();
    found.extend(to_rows("roles", &worse, |roles| {
        let assignments: Vec<String> = roles.iter().map(|(role, target)| format!("{role} {target}")).collect();
        assignments.join(", ")
    }));
    // Cycles without an injection have the inverse correlation.
    let with: Vec<_> = associations(&injections).into_iter().filter(|it| it.group).collect();
    found.extend(to_rows("injection", &with, |_| "cycles with an injection".to_owned()));
    found.extend(to_rows("node", &associations(&nodes), |node| (*node).to_owned()));
    // Hours, roles, injections and nodes share the significance, as far as the run has them.
    let kinds = found.chunk_by(|a, b| a.on == b.on).fold(0.0, |count, _| count + 1.0);
    found.retain(|row| row.adjusted <= significance / kinds);
    found.sort_by(|a, b| a.p_value.total_cmp(&b.p_value));
    found
}

#[expect(clippy::cast_precision_loss, reason = "runs have far fewer cycles")]
fn failure_rate(failures: Failures) -> f64 {
    failures.failed as f64 / failures.trials.max(1) as f64
}

fn to_rows<K>(on: &str, found: &[Association<K>], name: impl Fn(&K) -> String) -> Vec<DependenceReport> {
    found
        .iter()
        .map(|association| DependenceReport {
            on: on.to_owned(),
            group: name(&association.group),
            failed: association.inside.failed,
            trials: association.inside.trials,
            other_failed: association.outside.failed,
            other_trials: association.outside.trials,
            p_value: association.p_value,
            adjusted: association.adjusted,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_with_different_numbers_have_same_pattern() {
        assert_eq!(text::pattern("took 12s of 100 in pod-7f3c"), text::pattern("took 9s of 8 in pod-1d44e"));
        assert_ne!(text::pattern("timeout"), text::pattern("refused"));
    }
}
