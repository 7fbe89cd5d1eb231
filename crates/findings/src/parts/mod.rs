//! Table of a test, with one row for each part of its plan. The terminal and the reports show the same one.
//!
//! This module says to which part a finding belongs. `describe`, `responses` and `writes` have the rows, and `symptoms` their words for findings.

mod describe;
mod responses;
mod symptoms;
mod writes;

use crate::{Run, checks::MAX_CHECKS};
use soak_api::{
    checkpoint::{Cause, RunPhase},
    findings::{ExperimentKind, Finding, FindingKind},
    records::{CycleRecord, SummaryRecord},
    status::test_plan::PartKind,
};

/// Result of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The service was normal before the part, the part has happened, and the service was normal after it.
    Ok,
    /// A finding comes from the part.
    Failed,
    /// A warning comes from the part.
    Warning,
    /// The part says nothing about the service, because of a gap.
    Unclear,
    Skipped,
}

impl Mark {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "FAILED",
            Self::Warning => "warning",
            Self::Unclear => "unclear",
            Self::Skipped => "skipped",
        }
    }
}

/// Row of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    pub name: String,
    pub mark: Mark,
    pub result: String,
}

/// Returns the parts of a test. While it is active, `sections` has its current section, and parts whose result can change are left out.
pub fn find(summary: &SummaryRecord, sections: &[&CycleRecord], findings: &[Finding]) -> Vec<Part> {
    let run = Run::new(summary, sections);
    let Some(plan) = run.plan else { return Vec::new() };
    describe::Table { run: &run, plan, findings }.rows()
}

/// Returns the part from which a finding or a gap comes, if that is known.
pub(crate) fn origin(run: &Run<'_>, finding: &Finding) -> Option<PartKind> {
    use FindingKind as Kind;
    match finding.kind {
        Kind::Leak | Kind::SlowLeak | Kind::Residue => Some(PartKind::Leaks),
        Kind::Unproven if is_of_leak_check(run, finding) => Some(PartKind::Leaks),
        Kind::Spin => Some(PartKind::Idle),
        Kind::LostWrite | Kind::DuplicateWrite | Kind::DelayedWrite => Some(PartKind::Writes),
        Kind::WrongResponse | Kind::EmptySuccess => Some(PartKind::Responses),
        Kind::BlockedDrain => Some(PartKind::Experiment(ExperimentKind::Kill)),
        Kind::SlowStart | Kind::IgnoredSigterm => Some(PartKind::Experiment(ExperimentKind::Restart)),
        Kind::ChangedResponse | Kind::Regression => Some(PartKind::Comparison),
        Kind::NoRecovery
        | Kind::Crash
        | Kind::OutOfMemory
        | Kind::KilledByProbe
        | Kind::RemovedByProbe
        | Kind::GrowingQueue
        | Kind::HungRequests
        | Kind::StaleConnections
        | Kind::SlowRecovery
        | Kind::BlockingDependency
        | Kind::StoppedConsumer
        | Kind::ShortKeepAlive
        | Kind::OversizedHeap
        | Kind::GrowingFiles
        | Kind::LogMatch
        | Kind::LostRequests
        | Kind::CheckFailed
        | Kind::AlertFired
        | Kind::StepFailed
        | Kind::BusyNode
        | Kind::Incomplete
        | Kind::Undecided
        | Kind::Unproven
        | Kind::NotTested
        | Kind::Other => locate(run, finding),
    }
}

/// Returns the mark and the result for wrong data whose finding the verdict or the options have removed.
fn describe_uncounted(run: &Run<'_>, symptom: &str) -> (Mark, String) {
    if run.summary.verdict.phase == RunPhase::Inconclusive {
        (Mark::Unclear, format!("some were {symptom}, but the cause can be outside of the pods"))
    } else {
        (Mark::Ok, format!("some were {symptom}, which the test allows"))
    }
}

/// Returns the part in which a finding has occurred.
fn locate(run: &Run<'_>, finding: &Finding) -> Option<PartKind> {
    let plan = run.plan?;
    if let Cause::Step { phase, step } = &finding.source {
        return Some(plan.part_of_step(phase, step));
    }
    let during = finding.during.as_deref()?;
    Some(
        during
            .split_once('/')
            .map_or_else(|| plan.part_of_phase(during), |(phase, step)| plan.part_of_step(phase, step)),
    )
}

fn is_of_leak_check(run: &Run<'_>, finding: &Finding) -> bool {
    let Cause::Check { check } = &finding.source else { return false };
    run.summary.checks.iter().take(MAX_CHECKS).any(|it| it.status.name == *check && it.evidence.leak.is_some())
}

/// Returns the part whose repetition tests a finding again.
pub(crate) fn find_cheapest(run: &Run<'_>, finding: &Finding) -> Option<PartKind> {
    use FindingKind as Kind;
    match finding.kind {
        Kind::Residue | Kind::Incomplete | Kind::BusyNode => locate(run, finding),
        Kind::WrongResponse | Kind::EmptySuccess | Kind::LostWrite | Kind::DuplicateWrite | Kind::DelayedWrite => {
            locate(run, finding).or(Some(PartKind::Between))
        }
        Kind::SlowStart | Kind::IgnoredSigterm => Some(PartKind::Experiment(ExperimentKind::Lifecycle)),
        // These have no particular time. The first part has the measurements for them.
        Kind::ShortKeepAlive | Kind::OversizedHeap | Kind::GrowingFiles | Kind::BlockedDrain => Some(PartKind::Start),

        Kind::Undecided | Kind::Unproven | Kind::NotTested => None,
        Kind::Leak
        | Kind::SlowLeak
        | Kind::Spin
        | Kind::ChangedResponse
        | Kind::Regression
        | Kind::NoRecovery
        | Kind::Crash
        | Kind::OutOfMemory
        | Kind::KilledByProbe
        | Kind::RemovedByProbe
        | Kind::GrowingQueue
        | Kind::HungRequests
        | Kind::StaleConnections
        | Kind::SlowRecovery
        | Kind::BlockingDependency
        | Kind::StoppedConsumer
        | Kind::LogMatch
        | Kind::LostRequests
        | Kind::CheckFailed
        | Kind::AlertFired
        | Kind::StepFailed
        | Kind::Other => origin(run, finding).or(Some(PartKind::Between)),
    }
}

/// Returns the command that tests just one part.
pub(crate) fn repeat(run: &Run<'_>, kind: PartKind) -> Option<String> {
    let plan = run.plan?;
    Some(format!("{} {}", plan.base_command.as_ref()?, plan.part(kind)?.repeat).trim_end().to_owned())
}
