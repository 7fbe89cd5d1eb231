//! Test cases of `junit.xml` and `ctrf.json`. Each step is a test case.
//!
//! A phase, a section or a run can fail although all of its parts succeeded, for example because of a timeout or an alert. It then has its
//! own test case, so that each failure is visible in a CI system.

use crate::{
    output,
    report::{document::Report, records::RunRecords},
};
use soak_api::{
    Reason,
    checkpoint::{Cause, CheckStatus, Failure, Outcome, RunPhase, SectionKind, StepState},
    findings::Finding,
    records::{CycleRecord, StepRecord},
};

/// Test cases of a section, or of the run itself.
pub(crate) struct TestSuite<'a> {
    /// Unset for the run itself.
    pub(crate) section: Option<&'a CycleRecord>,
    pub(crate) cases: Vec<TestCase<'a>>,
}

/// Step, or a failure that has no step.
#[derive(Default)]
pub(crate) struct TestCase<'a> {
    pub(crate) phase: Option<&'a str>,
    /// Name of the step, or `(phase)`, `(all)` or `(run)`.
    pub(crate) name: &'a str,
    /// Unset if the step was skipped, or if its failure doesn't matter.
    pub(crate) outcome: Option<Outcome>,
    pub(crate) reason: &'a str,
    pub(crate) message: &'a str,
    pub(crate) step: Option<&'a StepRecord>,
    /// Findings and gaps that this test case explains.
    findings: Vec<Finding>,
}

impl TestCase<'_> {
    /// Returns the findings and gaps with their advice, as the terminal shows them.
    pub(crate) fn describe_findings(&self) -> Option<String> {
        let text = output::findings::lines(&self.findings).join("\n");
        (!text.is_empty()).then(|| text.trim_start().to_owned())
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.outcome.is_some_and(|outcome| outcome != Outcome::Succeeded)
    }

    fn shows(&self, source: &Cause) -> bool {
        match source {
            Cause::Check { check } => self.step.is_none() && self.phase == Some("checks") && self.name == check,
            Cause::Step { phase, step } => self.has_failed() && self.phase == Some(phase) && self.name == step,
            _ => false,
        }
    }

    /// Returns the name of the test case within its section.
    pub(crate) fn title(&self) -> String {
        self.phase.map_or_else(|| self.name.to_owned(), |phase| format!("{phase}/{}", self.name))
    }
}

/// Returns the name of a section within a run: `setup`, `cycle-000012` or `cleanup`.
pub(crate) fn section_name(record: &CycleRecord) -> String {
    match record.section {
        SectionKind::Setup => "setup".to_owned(),
        SectionKind::Cycle => format!("cycle-{:06}", record.cycle),
        SectionKind::Cleanup => "cleanup".to_owned(),
    }
}

/// Returns the test cases of all sections and checks. If none of them explains the verdict, the run has its own test case.
pub(crate) fn test_suites<'a>(report: &'a Report, run: &'a RunRecords) -> Vec<TestSuite<'a>> {
    let mut suites: Vec<TestSuite<'_>> =
        run.sections().map(|section| TestSuite { section: Some(section), cases: section_cases(section) }).collect();
    let verdict = &report.verdict;
    let outcome = match verdict.phase {
        RunPhase::Succeeded => Outcome::Succeeded,
        RunPhase::Failed => Outcome::Failed,
        RunPhase::Inconclusive | RunPhase::Aborted => Outcome::Inconclusive,
        _ => return suites,
    };
    let by_criteria = [
        Reason::CriteriaMet,
        Reason::CriteriaNotMet,
        Reason::Inconclusive,
        Reason::NoBaseline,
        Reason::FailurePolicyExceeded,
        Reason::SetupFailed,
        Reason::CleanupFailed,
    ]
    .contains(&verdict.reason);
    let mut cases: Vec<TestCase<'_>> = report.checks.iter().map(|check| check_case(&check.status)).collect();
    let mut outcomes = run.sections().map(|it| it.outcome).chain(report.checks.iter().map(|it| it.status.outcome));
    if !by_criteria || !outcomes.any(|it| it == outcome) {
        cases.push(TestCase {
            phase: None,
            name: "(run)",
            outcome: Some(outcome),
            reason: &verdict.reason,
            message: &verdict.message,
            ..TestCase::default()
        });
    }
    suites.extend((!cases.is_empty()).then_some(TestSuite { section: None, cases }));
    add_findings(&mut suites, &report.findings);
    suites
}

/// Adds each finding to the test case of its check or step, or else to the first failed or the last one. Scripts count the test cases,
/// so it gets no new one.
fn add_findings(suites: &mut [TestSuite<'_>], findings: &[Finding]) {
    let mut cases: Vec<&mut TestCase<'_>> = suites.iter_mut().flat_map(|suite| &mut suite.cases).collect();
    let Some(last) = cases.len().checked_sub(1) else { return };
    let fallback = cases.iter().position(|case| case.has_failed()).unwrap_or(last);
    for finding in findings {
        let index = cases.iter().position(|case| case.shows(&finding.source)).unwrap_or(fallback);
        cases[index].findings.push(finding.clone());
    }
}

fn check_case(CheckStatus { name, outcome, message }: &CheckStatus) -> TestCase<'_> {
    TestCase {
        phase: Some("checks"),
        name,
        outcome: Some(*outcome),
        reason: outcome.as_str(),
        message,
        ..TestCase::default()
    }
}

fn section_cases(section: &CycleRecord) -> Vec<TestCase<'_>> {
    let mut cases = Vec::new();
    for phase in &section.phases {
        let steps = phase.steps.iter().map(|step| TestCase {
            phase: Some(&phase.name),
            name: &step.name,
            outcome: if step.state == StepState::Skipped { None } else { step.outcome },
            reason: &step.reason,
            message: &step.message,
            step: Some(step),
            findings: Vec::new(),
        });
        cases.extend(steps);
        if phase.outcome != Outcome::Succeeded && phase.steps.iter().all(|step| !has_failed(step)) {
            cases.push(failure_case(Some(&phase.name), "(phase)", phase.outcome, phase.failure.as_ref()));
        }
    }
    if section.outcome != Outcome::Succeeded && section.phases.iter().all(|phase| phase.outcome == Outcome::Succeeded) {
        cases.push(failure_case(None, "(all)", section.outcome, section.failure.as_ref()));
    }
    // An interruption has prevented the retry of a phase, so its failure is not final.
    if section.outcome == Outcome::Inconclusive && section.phases.iter().all(|it| it.outcome != Outcome::Inconclusive) {
        let failed = cases.iter_mut().filter(|case| case.outcome == Some(Outcome::Failed));
        failed.for_each(|case| case.outcome = Some(Outcome::Inconclusive));
    }
    cases
}

fn has_failed(step: &StepRecord) -> bool {
    step.outcome.is_some_and(|outcome| outcome != Outcome::Succeeded)
}

fn failure_case<'a>(
    phase: Option<&'a str>,
    name: &'a str,
    outcome: Outcome,
    failure: Option<&'a Failure>,
) -> TestCase<'a> {
    let (reason, message) = failure.map_or(("", ""), |failure| (failure.reason.as_str(), failure.message.as_str()));
    TestCase { phase, name, outcome: Some(outcome), reason, message, ..TestCase::default() }
}
