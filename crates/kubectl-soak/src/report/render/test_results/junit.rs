//! `junit.xml`: test results with one suite per section.

use chrono::{DateTime, SecondsFormat, Utc};
use quick_junit::{
    NonSuccessKind, Report as Junit, TestCase as JunitCase, TestCaseStatus, TestRerun, TestSuite as JunitSuite,
};

use super::cases::{TestCase, TestSuite, section_name, test_suites};
use crate::report::{analyze::failures::failed_attempts, document::Report, records::RunRecords, render::ReportError};
use soak_api::checkpoint::{Outcome, StepState};

/// Returns the test results. Names are unique: suites and classes are called `RUN.cycle-000012`, and cases `PHASE/STEP`.
pub(crate) fn render(report: &Report, run: &RunRecords) -> Result<String, ReportError> {
    let mut junit = Junit::new(report.run.name.as_str());
    for suite in test_suites(report, run) {
        junit.add_test_suite(render_suite(report, &suite));
    }
    // XML forbids these characters, which a log can contain.
    Ok(junit.to_string()?.replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}"))
}

fn render_suite(report: &Report, TestSuite { section, cases }: &TestSuite<'_>) -> JunitSuite {
    let run = &report.run.name;
    let name = section.map_or_else(|| run.clone(), |section| format!("{run}.{}", section_name(section)));
    let mut suite = JunitSuite::new(name.as_str());
    if let Some(section) = section {
        suite.timestamp = timestamp(section.started_at);
        if let Some(time) = section.seconds.and_then(duration) {
            suite.set_time(time);
        }
        suite.add_property(("outcome", section.outcome.as_str()));
    }
    suite.add_test_cases(cases.iter().map(|case| render_case(&name, case)));
    suite
}

fn render_case(class: &str, case: &TestCase<'_>) -> JunitCase {
    let mut status = match case.outcome {
        None => TestCaseStatus::skipped(),
        Some(Outcome::Succeeded) => TestCaseStatus::success(),
        // JUnit distinguishes failures of the tested system from errors of the test.
        Some(Outcome::Failed) => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Some(Outcome::Inconclusive) => TestCaseStatus::non_success(NonSuccessKind::Error),
    };
    let (has_failed, mut findings) = (case.has_failed(), case.describe_findings());
    if has_failed && let Some(text) = findings.take() {
        status.set_description(text);
    }
    if has_failed || (case.outcome.is_none() && !case.message.is_empty()) {
        status.set_type(case.reason).set_message(case.message);
    }
    if case.outcome.is_some() {
        // Test tools show such a test case as flaky.
        status.add_reruns(case.step.into_iter().flat_map(failed_attempts).map(|attempt| {
            let mut rerun = TestRerun::new(NonSuccessKind::Failure);
            rerun.set_type(attempt.reason.as_str()).set_message(attempt.message.as_str());
            rerun.timestamp = timestamp(attempt.started_at);
            rerun
        }));
    } else if let Some(attempt) = case.step.into_iter().flat_map(failed_attempts).last()
        && case.message.is_empty()
    {
        // A skipped test case can't have reruns.
        status
            .set_type(attempt.reason.as_str())
            .set_message(format!("skipped after a failed attempt: {}", attempt.message));
    }
    let mut rendered = JunitCase::new(case.title(), status);
    rendered.set_classname(class);
    if let Some(text) = findings {
        rendered.set_system_out(text);
    }
    let Some(step) = case.step else { return rendered };
    if let Some(time) = step.seconds.and_then(duration) {
        rendered.set_time(time);
    }
    if let Some(at) = step.started_at {
        rendered.timestamp = timestamp(at);
    }
    if has_failed || step.state == StepState::Failed {
        if let Some(log) = &step.log {
            rendered.set_system_out(log.text.as_str());
        }
        let properties =
            [("pod", &step.pod), ("node", &step.node)].map(|(name, value)| Some((name, value.as_deref()?)));
        for (name, value) in properties.into_iter().flatten() {
            rendered.add_property((name, value));
        }
    }
    rendered
}

fn timestamp(at: DateTime<Utc>) -> Option<quick_junit::Rfc3339Timestamp> {
    at.to_rfc3339_opts(SecondsFormat::Millis, false).parse().ok()
}

fn duration(seconds: f64) -> Option<std::time::Duration> {
    std::time::Duration::try_from_secs_f64(seconds).ok()
}
