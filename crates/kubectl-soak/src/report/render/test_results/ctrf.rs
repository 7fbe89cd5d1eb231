//! `ctrf.json`: test results in the Common Test Report Format (<https://ctrf.io>), with the same test cases as `junit.xml`.

use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::cases::{TestCase, TestSuite, section_name, test_suites};
use crate::report::{analyze::failures::failed_attempts, document::Report, records::RunRecords, render::ReportError};
use soak_api::{checkpoint::Outcome, records::CycleRecord, text::without_colors};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Document<'a> {
    report_format: &'a str,
    spec_version: &'a str,
    generated_by: &'a str,
    results: Results<'a>,
}

#[derive(Serialize)]
struct Results<'a> {
    #[serde(flatten)]
    others: Value,
    tests: Tests<'a>,
}

/// Test cases, which are written one by one. As JSON values, those of a long run would take hundreds of megabytes.
struct Tests<'a> {
    report: &'a Report,
    suites: &'a [TestSuite<'a>],
}

impl Serialize for Tests<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let cases = self.suites.iter().flat_map(|suite| suite.cases.iter().map(|case| (suite.section, case)));
        serializer.collect_seq(cases.map(|(section, case)| render_case(self.report, section, case)))
    }
}

pub(crate) fn render(report: &Report, run: &RunRecords) -> Result<String, ReportError> {
    let suites = test_suites(report, run);
    let cases = || suites.iter().flat_map(|suite| &suite.cases);
    let count = |wanted: &str| cases().filter(|case| status(case) == wanted).count();
    let millis = |at: Option<chrono::DateTime<chrono::Utc>>| at.map_or(0, |at| at.timestamp_millis());
    let last = report.finished_at.or_else(|| run.sections().last().and_then(|section| section.finished_at));
    let others = json!({
        "tool": {"name": "soak-operator", "version": report.environment.operator_version},
        "summary": {
            "tests": cases().count(),
            "passed": count("passed"),
            "failed": count("failed"),
            "skipped": count("skipped"),
            "pending": 0,
            "other": count("other"),
            "start": millis(report.started_at),
            "stop": millis(last),
        },
        "environment": {"testEnvironment": report.environment.kubernetes_version, "extra": {"specDigest": report.environment.spec_digest}},
    });
    let document = Document {
        report_format: "CTRF",
        spec_version: "0.0.0",
        generated_by: concat!("soak-operator ", env!("CARGO_PKG_VERSION")),
        results: Results { others, tests: Tests { report, suites: &suites } },
    };
    let mut text = serde_json::to_string(&document)?;
    text.push('\n');
    Ok(text)
}

const fn status(case: &TestCase<'_>) -> &'static str {
    match case.outcome {
        None => "skipped",
        Some(Outcome::Succeeded) => "passed",
        Some(Outcome::Failed) => "failed",
        Some(Outcome::Inconclusive) => "other",
    }
}

fn render_case(report: &Report, section: Option<&CycleRecord>, case: &TestCase<'_>) -> Value {
    let status = status(case);
    let section = section.map(section_name);
    let suite = [Some(report.run.name.as_str()), section.as_deref(), case.phase];
    // A retry of the phase also repeats steps that have succeeded.
    let failed_step = case.step.filter(|step| failed_attempts(step).next().is_some());
    let retries = failed_step.map_or(0, |step| step.attempts.saturating_sub(1));
    let seconds = case.step.and_then(|step| step.seconds);
    #[expect(clippy::cast_possible_truncation, reason = "a duration in milliseconds")]
    let duration = seconds.map_or(0, |seconds| (seconds * 1_000.0).round() as i64);
    let mut test = json!({
        "name": section.iter().cloned().chain([case.title()]).collect::<Vec<_>>().join("/"),
        "status": status,
        "duration": duration,
        "suite": suite.into_iter().flatten().collect::<Vec<_>>(),
        "retries": retries,
        // CTRF calls a test flaky if it succeeds after a retry.
        "flaky": status == "passed" && retries > 0,
    });
    if status != "passed" && !case.message.is_empty() {
        test["message"] = json!(without_colors(&format!("{}: {}", case.reason, case.message)));
    } else if let Some(attempt) = case.step.and_then(|step| failed_attempts(step).last()) {
        test["message"] =
            json!(without_colors(&format!("attempt {}: {}: {}", attempt.attempt, attempt.reason, attempt.message)));
    }
    if let Some(findings) = case.describe_findings() {
        test["trace"] = json!(findings);
    }
    let Some(step) = case.step else { return test };
    if let Some(log) = &step.log
        && (status == "failed" || status == "other")
    {
        test["stdout"] = json!(log.text.lines().map(without_colors).collect::<Vec<_>>());
    }
    if let Some(started) = step.started_at {
        test["start"] = json!(started.timestamp_millis());
    }
    if let Some(finished) = step.finished_at {
        test["stop"] = json!(finished.timestamp_millis());
    }
    test
}
