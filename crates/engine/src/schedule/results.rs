//! Result of a workload in a night: which of its errors are new, and which are fixed.

use chrono::{DateTime, Utc};

use soak_api::{
    Reason, RunState,
    checkpoint::RunPhase,
    findings::{Finding, FindingKind, MAX_STATUS_FINDINGS},
    records::{Blame, BlameReader},
    status::night::{Exclusion, MAX_FINDINGS, OpenError, WorkloadResult, WorkloadState},
    text,
};
use soak_findings::words;

/// Maximum lengths of an ID, of a sentence about a finding, and of a reason, in bytes.
const MAX_ID: usize = 80;
const MAX_SENTENCE: usize = 220;
const MAX_REASON: usize = 400;

/// Parts of a finished test that its night needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TestResult {
    /// `Succeeded`, `Failed` or `NotTested`.
    pub state: WorkloadState,
    pub started_at: Option<DateTime<Utc>>,
    pub message: String,
    pub errors: Vec<Finding>,
    pub warnings: Vec<String>,
    /// Whether an error that the test hasn't found is fixed. Otherwise, the test may have ended before it.
    pub is_complete: bool,
    pub is_aborted: bool,
    pub has_left_fault: bool,
}

impl TestResult {
    /// `ends_early` says that the test stops at its first finding.
    pub fn new(status: &RunState, ends_early: bool) -> Self {
        let state = if status.phase == RunPhase::Succeeded && status.reason != Reason::DryRunSucceeded {
            WorkloadState::Succeeded
        } else if status.phase == RunPhase::Failed && status.blame(BlameReader::Report) == Some(Blame::System) {
            WorkloadState::Failed
        } else {
            WorkloadState::NotTested
        };
        let (gaps, errors): (Vec<Finding>, _) = status.findings.iter().cloned().partition(|it| it.kind.is_gap());
        // An unproven part is one that the service can't show, in each night.
        let has_all_parts =
            gaps.iter().all(|gap| gap.kind == FindingKind::Unproven) && status.findings.len() < MAX_STATUS_FINDINGS;
        Self {
            state,
            started_at: status.started_at,
            message: status.message.clone(),
            errors,
            warnings: status.warnings.iter().map(|warning| warning.id.clone()).collect(),
            is_complete: state == WorkloadState::Succeeded || has_all_parts && !ends_early,
            is_aborted: status.phase == RunPhase::Aborted,
            has_left_fault: status.has_left_fault(),
        }
    }
}

pub(super) fn exclude(result: &mut WorkloadResult, exclusion: &Exclusion) {
    (result.state, result.message) = match exclusion {
        Exclusion::LeftOut(reason) => (WorkloadState::LeftOut, on_one_line(reason, MAX_REASON)),
        Exclusion::Refused(reason) => (WorkloadState::NotTested, on_one_line(reason, MAX_REASON)),
    };
}

/// Compares a test with the errors that were open before its night.
pub(super) fn record(result: &mut WorkloadResult, test: &TestResult, night: DateTime<Utc>) {
    (result.state, result.has_left_fault) = (test.state, test.has_left_fault);
    result.last_started_at = test.started_at.or(result.last_started_at);
    if test.state == WorkloadState::NotTested {
        result.message = on_one_line(&test.message, MAX_REASON);
        return;
    }
    let id = |finding: &Finding| on_one_line(&finding.id, MAX_ID);
    let errors = if test.state == WorkloadState::Failed { &test.errors[..] } else { &[] };
    if test.is_complete {
        let gone = result.errors.extract_if(.., |open| errors.iter().all(|error| id(error) != open.id));
        result.fixed = gone.map(|open| open.id).collect();
    }
    let new: Vec<&Finding> =
        errors.iter().filter(|error| result.errors.iter().all(|open| open.id != id(error))).collect();
    let room = MAX_FINDINGS.saturating_sub(result.errors.len());
    result.errors.extend(new.iter().take(room).map(|error| OpenError { id: id(error), since: night }));
    result.warnings = test.warnings.iter().take(MAX_FINDINGS).map(|id| on_one_line(id, MAX_ID)).collect();
    result.message = match new.first().copied().or(errors.first()) {
        Some(error) => {
            let [message, fix] = [&error.message, &error.fix].map(|it| on_one_line(&words::sentence(it), MAX_SENTENCE));
            format!("{message} Fix: {fix}")
        }
        None if test.state == WorkloadState::Failed => on_one_line(&test.message, MAX_REASON),
        None => String::new(),
    };
}

/// A line break in the text of an annotation could forge a line of the message.
fn on_one_line(message: &str, bytes: usize) -> String {
    text::cut(&text::printable(message).replace('\n', " "), bytes)
}
