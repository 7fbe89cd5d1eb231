//! Tests with reports on generated runs.

mod causes;
mod meaning;

use std::collections::BTreeSet;

use serde_json::Value;

use super::{
    ChangeVerdict, DriftDirection, Report, RunRecords, create_report,
    records::failed_step,
    render_files,
    samples::{SampleOptions, run, usage_monitor},
    schema,
    sentences::drifts,
    series,
};
use soak_api::{
    Reason,
    checkpoint::{Failure, Outcome, OutputValue, PreviousAttempt, RunPhase, StepState},
    records::{MonitorRecord, RecordText, RunRef, StepRecord},
};
use soak_store::{RecordPart, StoredRecord};

fn render_sample(
    shape: SampleOptions,
    baseline: Option<SampleOptions>,
) -> (Report, RunRecords, Vec<(&'static str, String)>) {
    let records = run("tonight", shape);
    let before = baseline.map(|shape| run("last-week", shape));
    let report = create_report(&records, before.as_ref());
    let files = render_files(&report, &records, before.as_ref()).unwrap();
    (report, records, files)
}

fn file<'a>(files: &'a [(&'static str, String)], name: &str) -> &'a str {
    &files.iter().find(|(other, _)| *other == name).unwrap().1
}

const FAILING: SampleOptions =
    SampleOptions { cycles: 60, outputs: 4, slowdown: 1.5, has_leak: true, fail_every: 7, seed: 2 };

#[test]
fn changed_and_drifting_metrics_are_reported() {
    let (report, _, _) = render_sample(FAILING, Some(SampleOptions::default()));
    let baseline = report.baseline.as_ref().unwrap();
    let verdict = |name: &str| baseline.metrics.iter().find(|row| row.name == name).unwrap().verdict;
    assert_eq!(verdict("phases.switch"), ChangeVerdict::Higher);
    assert_eq!(verdict("cycle"), ChangeVerdict::Higher);
    assert!(matches!(verdict("phases.verify"), ChangeVerdict::Same | ChangeVerdict::Unclear));
    assert_eq!(verdict("steps.load.outputs.requestsPerSecond"), ChangeVerdict::Same);
    // The phase `switch` changed most, and the injection lasts as long as this phase.
    let largest: Vec<f64> = baseline.metrics[..2].iter().map(|row| row.relative.unwrap()).collect();
    assert!(largest.iter().all(|relative| (0.4..0.6).contains(relative)), "{:?}", &baseline.metrics[..2]);
    let switch = baseline.metrics.iter().find(|row| row.name == "phases.switch").unwrap();
    assert!((0.4..0.6).contains(&switch.relative.unwrap()), "{switch:?}");
    let drift = |name: &str| report.metrics.iter().find(|metric| metric.name == name).unwrap().drift;
    assert_eq!(drift("steps.load.outputs.memoryMiB").direction, DriftDirection::Rising);
    assert!(matches!(drift("phases.verify").direction, DriftDirection::NotDetected | DriftDirection::Settled));
}

#[test]
fn growing_memory_is_reported_with_time_until_limit() {
    let mut records = run("tonight", SampleOptions::default());
    records.summary.as_mut().unwrap().monitors.push(usage_monitor());
    let report = create_report(&records, None);
    let growing: Vec<String> = report.usage.iter().filter_map(drifts::growth).collect();
    let [sentence] = &growing[..] else { panic!("{growing:?}") };
    let expected = "Memory of pod shop-0 grows by 48";
    assert!(sentence.starts_with(expected) && sentence.contains(" MiB per hour ("), "{sentence}");
    // 136 MiB and 9.5 hours of growth leave 432 MiB.
    assert!(sentence.contains("reaches its limit of 1 GiB in 9 h"), "{sentence}");
    let files = render_files(&report, &records, None).unwrap();
    for name in ["report.html", "report.md"] {
        assert!(file(&files, name).contains(sentence.as_str()), "{name}");
    }
    assert!(file(&files, "report.html").contains(r#""name":"shop-1""#), "the timeline has a line for each pod");
}

/// Returns the findings of a run with one monitor.
fn findings_with(monitor: MonitorRecord) -> String {
    let mut records = run("tonight", SampleOptions::default());
    records.summary.as_mut().unwrap().monitors = vec![monitor];
    super::sentences::notes::notes(&create_report(&records, None), &records).join("\n")
}

#[test]
fn each_series_of_query_has_own_drift() {
    let mut monitor = usage_monitor();
    let pods = std::mem::take(&mut monitor.pods).into_iter();
    monitor.series = pods.map(|pod| (format!("pod={}", pod.pod), pod.series["memory"].clone())).collect();
    let found = findings_with(MonitorRecord { name: "rss-bytes".into(), ..monitor });
    assert!(found.contains("monitors.rss-bytes (pod=shop-0) rises by 48 MiB") && !found.contains("shop-1"), "{found}");
}

#[test]
fn restart_hides_no_growth_of_memory() {
    let mut monitor = usage_monitor();
    let series = &mut monitor.pods[0].series;
    let (mut restarts, memory) = (series["memory"].clone(), &mut series.get_mut("memory").unwrap().buckets);
    for (index, restart) in restarts.buckets.iter_mut().enumerate() {
        let count = f32::from(index >= 17);
        (*restart, memory[index]) = ((restart.start, 120, count, count, count).into(), memory[index % 17]);
        memory[index].start = restart.start;
    }
    series.insert("restarts".into(), restarts);
    let found = findings_with(monitor);
    assert!(found.contains("Memory of pod shop-0 grows by 4"), "{found}");
}

#[test]
fn short_runs_are_not_reported_as_equal() {
    let short = SampleOptions { cycles: 2, outputs: 1, ..SampleOptions::default() };
    let (report, records, _) = render_sample(short, Some(SampleOptions { seed: 3, ..short }));
    let findings = super::sentences::notes::notes(&report, &records);
    assert!(findings.contains(&"No metric is proven to differ from last-week: 5 had too few values.".to_owned()));
}

#[test]
fn failures_with_same_cause_are_grouped() {
    let (report, records, _) = render_sample(FAILING, None);
    let kinds: Vec<(&str, usize)> = report.failures.iter().map(|it| (it.reason.as_str(), it.count)).collect();
    assert_eq!(kinds, [("ExitCode", 4), ("Timeout", 4)]);
    let group = &report.failures[1];
    assert_eq!((group.phase.as_str(), group.step.as_str()), ("verify", "check"));
    assert_eq!(group.cycles, [14, 28, 42, 56]);
    assert!(group.log.contains("expected 41") && group.pod.as_deref() == Some("tonight-check-c56"), "{group:?}");
    assert_eq!(group.artifacts, ["artifacts/c000056/verify/check-2/missing<b>.json"]);
    let share = group.share.unwrap();
    assert!(share.low.unwrap() < 4.0 / 60.0 && 4.0 / 60.0 < share.high.unwrap());
    assert_eq!(report.steps.len(), 1);
    assert_eq!((report.steps[0].failed, report.steps[0].ended), (8, 60));
    let cycle = records.cycles.iter().find(|cycle| cycle.outcome == Outcome::Failed).unwrap();
    assert_eq!(failed_step(cycle).unwrap().0, "verify");
    let mut cycle = cycle.clone();
    let steps = &mut cycle.phases.iter_mut().find(|phase| phase.name == "verify").unwrap().steps;
    let last = steps.last().unwrap().clone();
    let finished_at = last.finished_at.map(|at| at - chrono::TimeDelta::seconds(1));
    steps.push(soak_api::records::StepRecord { name: "early".into(), finished_at, ..last });
    assert_eq!(failed_step(&cycle).unwrap().1.unwrap().name, "early", "the first failure is the cause");
}

#[test]
fn failure_is_intermittent_only_if_step_succeeds_afterwards() {
    let is_intermittent =
        |cycles| create_report(&run("tonight", SampleOptions { cycles, ..FAILING }), None).steps[0].intermittent;
    assert!(!is_intermittent(7) && is_intermittent(10));
}

#[test]
fn report_without_cycles_starts_with_cause() {
    let mut records = run("tonight", SampleOptions::default());
    records.cycles.clear();
    let summary = records.summary.as_mut().unwrap();
    summary.cycles = soak_api::checkpoint::CycleCounts::default();
    summary.verdict.message = "unknown option".into();
    let files = render_files(&create_report(&records, None), &records, None).unwrap();
    assert!(file(&files, "report.md").lines().nth(2).unwrap().contains("Unknown option"));
    let lead = file(&files, "report.html").lines().find(|line| line.contains(r#"class="lead""#));
    assert!(lead.unwrap().contains("Unknown option"));
}

#[test]
fn tolerated_failures_are_visible_in_all_formats() {
    let mut records = run("tonight", SampleOptions::default());
    let retried = &mut records.cycles[0].phases[0].steps[0];
    retried.attempts = 3;
    let attempt = |attempt: u32, reason: &str, message: &str| PreviousAttempt {
        attempt,
        reason: reason.into(),
        message: message.into(),
        transient: false,
        started_at: retried.started_at.unwrap(),
        finished_at: retried.started_at.unwrap(),
        pod: None,
        exit_code: Some(7),
    };
    retried.previous_attempts = vec![attempt(1, "NonZeroExit", "exit code 7"), attempt(2, "AttemptLost", "crash")];
    let continued = &mut records.cycles[1].phases[0].steps[0];
    (continued.state, continued.outcome) = (StepState::Failed, None);
    (continued.reason, continued.message) = ("Timeout".into(), "had not finished".into());
    let report = create_report(&records, None);
    let found = report.tolerated_failures.iter().map(|it| (it.reason.as_str(), it.cycles.as_slice()));
    assert_eq!(found.collect::<BTreeSet<_>>(), [("NonZeroExit", &[1][..]), ("Timeout", &[2][..])].into());
    assert!(report.failures.is_empty());
    assert_eq!(failed_tests(&records), (0, 0));
    let files = render_files(&report, &records, None).unwrap();
    for name in ["report.html", "report.md", "junit.xml", "ctrf.json"] {
        assert!(file(&files, name).contains("exit code 7"), "{name}");
        assert!(file(&files, name).contains("had not finished"), "{name}");
    }
    assert!(file(&files, "junit.xml").contains("<flakyFailure "));
}

#[test]
fn durations_use_nearest_rank_and_skip_suspended_cycles() {
    let mut records = run("tonight", SampleOptions::default());
    records.cycles.truncate(3);
    for (cycle, seconds) in records.cycles.iter_mut().zip([1.0, 9.0, 500.0]) {
        cycle.seconds = Some(seconds);
    }
    records.cycles[2].phases[0].was_suspended = true;
    let metric = create_report(&records, None).metrics.remove(0);
    assert_eq!((metric.name.as_str(), metric.p50.value, metric.max), ("cycle", 1.0, 9.0));
}

#[test]
fn cycle_whose_fault_had_no_effect_is_not_measured() {
    let mut cycle = run("tonight", SampleOptions::default()).cycles.remove(0);
    assert!(!super::series(std::slice::from_ref(&cycle)).is_empty());
    cycle.outcome = Outcome::Inconclusive;
    cycle.failure = Some(soak_api::checkpoint::Failure { reason: "NoEffect".into(), ..Default::default() });
    cycle.phases.iter_mut().flat_map(|phase| &mut phase.steps).for_each(|step| drop(step.outputs.remove("injectedAt")));
    assert_eq!(super::series(&[cycle]), []);
}

#[test]
fn missing_recovery_counts_as_time_to_recover() {
    let mut records = run("tonight", SampleOptions::default());
    let step = &mut records.cycles[0].phases[0].steps[0];
    let injected_at = step.finished_at.unwrap() - chrono::TimeDelta::seconds(600);
    (step.name, step.state, step.reason) = ("kill".into(), StepState::Failed, "NotRecovered".into());
    step.outputs = [("injectedAt".into(), soak_api::checkpoint::OutputValue::Text(injected_at.to_rfc3339()))].into();
    let series = super::series(&records.cycles[..1]);
    assert_eq!(series.iter().find(|it| it.name == "steps.kill.outputs.timeToRecoverSeconds").unwrap().values, [600.0]);
}

#[test]
fn reports_show_why_cycle_was_inconclusive() {
    let mut records = run("tonight", SampleOptions::default());
    let cycle = &mut records.cycles[0];
    (cycle.outcome, cycle.phases[0].outcome) = (Outcome::Inconclusive, Outcome::Inconclusive);
    let step = &mut cycle.phases[0].steps[0];
    (step.state, step.outcome) = (StepState::Failed, Some(Outcome::Inconclusive));
    (step.reason, step.message) = ("NonZeroExit".into(), "the test data is missing".into());
    let report = create_report(&records, None);
    assert!(report.failures.is_empty());
    let files = render_files(&report, &records, None).unwrap();
    for name in ["report.html", "report.md"] {
        assert!(file(&files, name).contains("the test data is missing"), "{name}");
    }
}

#[test]
fn junit_shows_reason_of_run_if_cycles_do_not_explain_verdict() {
    let records = run("tonight", FAILING);
    let mut report = create_report(&records, None);
    (report.verdict.phase, report.verdict.reason) = (RunPhase::Failed, "DeadlineExceeded".into());
    report.verdict.message = "a\u{ffff}b".into();
    let files = render_files(&report, &records, None).unwrap();
    let junit = file(&files, "junit.xml");
    assert!(junit.contains("DeadlineExceeded") && !junit.contains('\u{ffff}'));
}

#[test]
fn junit_has_no_failure_if_abort_prevented_retry_of_phase() {
    let mut records = run("tonight", FAILING);
    let failed = records.cycles.iter_mut().filter(|cycle| cycle.outcome == Outcome::Failed);
    failed.for_each(|cycle| cycle.outcome = Outcome::Inconclusive);
    let report = create_report(&records, None);
    let suites = super::render::test_results::cases::test_suites(&report, &records);
    let mut cases = suites.iter().filter(|suite| suite.section.is_some()).flat_map(|suite| &suite.cases);
    assert!(cases.clone().all(|case| case.outcome != Some(Outcome::Failed)));
    assert!(cases.any(|case| case.outcome == Some(Outcome::Inconclusive)));
}

#[test]
fn shares_are_omitted_if_records_are_missing() {
    let mut records = run("tonight", FAILING);
    records.cycles.remove(0);
    let report = create_report(&records, None);
    assert!(report.failures.iter().all(|group| group.share.is_none()));
    assert_eq!((report.cycles.completed, report.stored), (60, 59));
    let files = render_files(&report, &records, None).unwrap();
    assert!(file(&files, "report.html").contains("59 of 60 cycles"));
    assert!(file(&files, "report.md").contains("59 of 60 cycles"));
}

#[test]
fn skipped_test_case_names_earlier_failure() {
    let mut records = run("tonight", SampleOptions { cycles: 1, ..SampleOptions::default() });
    let step = &mut records.cycles[0].phases[0].steps[0];
    let at = step.started_at;
    let attempt = serde_json::json!({"attempt": 1, "startedAt": at, "finishedAt": at, "reason": "Timeout", "message": "too slow"});
    (step.state, step.previous_attempts) = (StepState::Skipped, vec![serde_json::from_value(attempt).unwrap()]);
    let files = render_files(&create_report(&records, None), &records, None).unwrap();
    assert!(file(&files, "junit.xml").contains("skipped after a failed attempt: too slow"));
}

#[test]
fn step_that_only_its_phase_repeated_is_not_flaky() {
    let mut records = run("tonight", SampleOptions { cycles: 1, ..SampleOptions::default() });
    records.cycles[0].phases[0].steps[0].attempts = 2;
    let report = create_report(&records, None);
    assert!(report.steps.is_empty(), "{:?}", report.steps);
    assert!(!file(&render_files(&report, &records, None).unwrap(), "ctrf.json").contains(r#""flaky":true"#));
}

#[test]
fn correlation_with_injections_is_reported() {
    let shape = SampleOptions { cycles: 60, fail_every: 3, ..SampleOptions::default() };
    let (report, _, files) = render_sample(shape, None);
    let found = report.correlations.iter().find(|it| it.on == "injection").unwrap();
    assert_eq!((found.failed, found.trials, found.other_failed, found.other_trials), (20, 20, 0, 40));
    let html = file(&files, "report.html");
    assert!(
        html.contains("cycles with the fault pause-primary, and in 0 of 40 without it")
            && html.contains("pause-primary (pod-kill)")
    );
}

fn missing_faults(report: &Report) -> Vec<String> {
    let gaps = report.findings.iter().filter(|gap| gap.id == "not-tested/faults");
    gaps.flat_map(|gap| [vec![gap.message.clone()], gap.details.clone()].concat()).collect()
}

#[test]
fn fault_that_was_never_injected_is_reported() {
    let mut records = run("tonight", SampleOptions { cycles: 9, ..SampleOptions::default() });
    let expected = "the fault switch/pause-primary was never injected: NoMatchingTarget: no pod";
    let is_reported = |records: &RunRecords| {
        let report = create_report(records, None);
        let files = render_files(&report, records, None).unwrap();
        let warnings: Vec<String> = missing_faults(&report);
        assert_eq!(file(&files, "report.html").contains("was never injected"), !warnings.is_empty());
        assert_eq!(file(&files, "report.md").contains("was never injected"), !warnings.is_empty());
        warnings.iter().any(|warning| warning.ends_with(expected))
    };
    assert!(!is_reported(&records));
    for step in records.cycles.iter_mut().flat_map(|cycle| &mut cycle.phases).flat_map(|phase| &mut phase.steps) {
        if step.kind.as_deref() == Some("inject") {
            (step.state, step.outcome) = (StepState::Skipped, None);
            (step.reason, step.message) = ("NoMatchingTarget".into(), "no pod".into());
            step.outputs.clear();
        }
    }
    assert!(is_reported(&records));
    assert!(!create_report(&records, None).correlations.iter().any(|it| it.on == "injection"));
    records.cycles.remove(0);
    let warnings: Vec<String> = missing_faults(&create_report(&records, None));
    assert!(warnings[0].contains("in the cycles that still have a record"), "{warnings:?}");
}

#[test]
fn faults_that_aborted_run_has_not_reached_share_one_warning() {
    let mut records = run("tonight", SampleOptions { cycles: 3, ..SampleOptions::default() });
    // Each third cycle has the fault.
    let cycle = &mut records.cycles[2];
    cycle.failure = Some(Failure { reason: Reason::Aborted, ..Failure::default() });
    let steps = &mut cycle.phases.iter_mut().find(|phase| phase.name == "switch").unwrap().steps;
    let fault = steps.iter_mut().find(|step| step.kind.as_deref() == Some("inject")).unwrap();
    (fault.state, fault.outcome, fault.reason) = (StepState::Skipped, None, Reason::Stopped);
    fault.outputs.clear();
    let later = StepRecord { name: "reset".into(), reason: Reason::default(), message: String::new(), ..fault.clone() };
    steps.push(later);
    let warnings: Vec<String> = missing_faults(&create_report(&records, None));
    let expected = "the faults switch/pause-primary, switch/reset were never injected";
    assert_eq!(warnings, [expected]);
}

#[test]
fn correlation_with_roles_names_worse_assignment() {
    let mut records = run("tonight", SampleOptions { cycles: 60, fail_every: 4, ..SampleOptions::default() });
    for cycle in &mut records.cycles {
        let (primary, secondary) = if cycle.cycle % 2 == 0 { ("hub-b", "hub-a") } else { ("hub-a", "hub-b") };
        cycle.environment.roles =
            [("primary", primary), ("secondary", secondary)].map(|(role, hub)| (role.into(), hub.into())).into();
    }
    let report = create_report(&records, None);
    let found: Vec<_> = report.correlations.iter().filter(|it| it.on == "roles").collect();
    assert_eq!((found.len(), found[0].group.as_str()), (1, "primary hub-b, secondary hub-a"));
    assert_eq!((found[0].failed, found[0].trials, found[0].other_failed, found[0].other_trials), (15, 30, 0, 30));
    let expected = "Failures correlate with the roles: 15 of 30 with primary hub-b, secondary hub-a, 0 of 30 without.";
    let files = render_files(&report, &records, None).unwrap();
    assert!(file(&files, "report.html").contains(expected) && file(&files, "report.md").contains(expected));
    assert!(file(&files, "summary.json").contains("primary hub-b, secondary hub-a"));
}

#[test]
fn summary_matches_schema() {
    let (report, _, files) = render_sample(FAILING, Some(SampleOptions::default()));
    let schema: Value = serde_json::from_str(&schema().1).unwrap();
    let document: Value = serde_json::from_str(file(&files, "summary.json")).unwrap();
    let validator = jsonschema::validator_for(&schema).unwrap();
    let errors: Vec<String> = validator.iter_errors(&document).map(|error| error.to_string()).collect();
    assert!(errors.is_empty(), "{errors:?}");
    let read: Report = serde_json::from_value(document).unwrap();
    assert_eq!(read.cycles, report.cycles);
    assert_eq!(read.failures, report.failures);
}

#[test]
fn test_results_have_unique_names_and_correct_counts() {
    let (_, records, files) = render_sample(FAILING, None);
    let junit = file(&files, "junit.xml");
    let names = |what: &str| -> Vec<String> {
        let cut = |rest: &str| rest.split('"').next().unwrap().to_owned();
        junit.split(what).skip(1).map(cut).collect()
    };
    let suites = names("<testsuite name=\"");
    assert_eq!(suites.len(), records.sections().count());
    assert_eq!(suites.iter().collect::<BTreeSet<_>>().len(), suites.len());
    for suite in junit.split("<testsuite name").skip(1) {
        let cases: Vec<&str> =
            suite.split("<testcase name=\"").skip(1).map(|rest| rest.split('"').next().unwrap()).collect();
        assert_eq!(cases.iter().collect::<BTreeSet<_>>().len(), cases.len(), "{cases:?}");
    }
    assert!(junit.contains("failures=\"8\"") && junit.contains("lost &amp; found"), "{}", &junit[..300]);

    let ctrf: Value = serde_json::from_str(file(&files, "ctrf.json")).unwrap();
    let summary = &ctrf["results"]["summary"];
    let tests = ctrf["results"]["tests"].as_array().unwrap();
    assert_eq!((summary["failed"].as_u64(), summary["tests"].as_u64()), (Some(8), Some(tests.len() as u64)));
    let names: BTreeSet<&str> = tests.iter().map(|test| test["name"].as_str().unwrap()).collect();
    assert_eq!(names.len(), tests.len());
}

/// Returns the numbers of failed tests and of tests without a result in `junit.xml`, and compares them with `ctrf.json`.
fn failed_tests(records: &RunRecords) -> (u64, u64) {
    let files = render_files(&create_report(records, None), records, None).unwrap();
    let junit = file(&files, "junit.xml");
    let count = |attribute: &str| -> u64 {
        junit.split_once(&format!("{attribute}=\"")).unwrap().1.split('"').next().unwrap().parse().unwrap()
    };
    let ctrf: Value = serde_json::from_str(file(&files, "ctrf.json")).unwrap();
    let summary = &ctrf["results"]["summary"];
    let counts = (count("failures"), count("errors"));
    assert_eq!((summary["failed"].as_u64(), summary["other"].as_u64()), (Some(counts.0), Some(counts.1)));
    counts
}

#[test]
fn failures_without_failed_step_are_in_all_test_results() {
    let records = run("tonight", SampleOptions::default());
    assert_eq!(failed_tests(&records), (0, 0));
    let mut timeout = records.clone();
    (timeout.cycles[0].outcome, timeout.cycles[0].phases[0].outcome) = (Outcome::Failed, Outcome::Failed);
    assert_eq!(failed_tests(&timeout), (1, 0), "a phase failed");
    let mut alert = records.clone();
    alert.cycles[0].outcome = Outcome::Failed;
    assert_eq!(failed_tests(&alert), (1, 0), "a cycle failed because of an alert");
    for (phase, expected) in [(RunPhase::Failed, (1, 0)), (RunPhase::Aborted, (0, 1)), (RunPhase::Running, (0, 0))] {
        let mut criteria = records.clone();
        criteria.summary.as_mut().unwrap().verdict.phase = phase;
        assert_eq!(failed_tests(&criteria), expected, "a run without failed cycles is {phase:?}");
    }
}

#[test]
fn stopped_step_is_skipped_with_its_cause() {
    let mut records = run("tonight", SampleOptions::default());
    let step = &mut records.cycles[0].phases[0].steps[0];
    (step.state, step.outcome) = (StepState::Stopped, None);
    (step.reason, step.message) = ("Stopped".into(), "NonZeroExit: step other: exit code 3".into());
    let files = render_files(&create_report(&records, None), &records, None).unwrap();
    let junit = file(&files, "junit.xml");
    assert!(junit.contains("<skipped ") && junit.contains("step other: exit code 3"), "{}", &junit[..900]);
    let ctrf: Value = serde_json::from_str(file(&files, "ctrf.json")).unwrap();
    let tests = ctrf["results"]["tests"].as_array().unwrap();
    let stopped = tests.iter().find(|test| test["message"] == "Stopped: NonZeroExit: step other: exit code 3").unwrap();
    assert_eq!(stopped["status"], "skipped");
}

#[test]
fn markup_in_records_is_escaped() {
    let mut records = run("tonight", FAILING);
    let markup = "</title></style></svg><script>alert(1)</script>\"'`|\u{7}";
    records.run.name = markup.into();
    let summary = records.summary.as_mut().unwrap();
    summary.run.name = markup.into();
    summary.verdict.reason = markup.into();
    summary.verdict.message = markup.into();
    summary.environment.parameters.insert(markup.into(), markup.into());
    for cycle in &mut records.cycles {
        for phase in &mut cycle.phases {
            phase.name.push_str(markup);
            for step in &mut phase.steps {
                step.name.push_str(markup);
                step.message.push_str(markup);
                step.pod = Some(markup.into());
                step.outputs = std::mem::take(&mut step.outputs).into_iter().map(|(k, v)| (k + markup, v)).collect();
            }
        }
    }
    let mut before = records.clone();
    before.summary.as_mut().unwrap().environment.kubernetes_version = markup.into();
    let report = create_report(&records, Some(&before));
    let files = render_files(&report, &records, Some(&before)).unwrap();
    let html = file(&files, "report.html");
    assert_eq!((html.matches("<script").count(), html.matches("</script").count()), (2, 2), "the data and the code");
    assert_eq!(html.matches("</style>").count(), 1);
    assert!(!file(&files, "report.md").contains("<script"));
    assert!(!file(&files, "junit.xml").contains("<script"));
}

#[test]
fn page_loads_no_external_resources() {
    let (_, _, files) = render_sample(FAILING, Some(SampleOptions::default()));
    let html = file(&files, "report.html");
    assert!(html.contains("default-src 'none'; style-src 'unsafe-inline'; script-src 'sha256-"));
    for forbidden in ["http://", "https://", "<link", "url(", "@import", "src="] {
        assert!(!html.split_once("<script>").unwrap().0.contains(forbidden), "{forbidden}");
    }
    assert_eq!(html.matches("<svg").count(), html.matches("role=\"img\"").count(), "each drawing has a title");
    assert!(html.contains("Failed") && html.contains("With 95 % confidence, the success rate is between"));
}

#[test]
fn page_shows_alerts_monitors_and_provenance() {
    let (_, records, files) = render_sample(SampleOptions::default(), None);
    let html = file(&files, "report.html");
    for shown in [
        "PodsRestarted",
        "BackupPaused",
        "until the end of the run",
        "observability-0",
        "argocd",
        "0f3c9a1",
        "restores.example.com",
    ] {
        assert!(html.contains(shown), "{shown}");
    }
    assert!(html.contains(r#""title":"resident-mb "#), "the timeline has the rising series");
    assert!(html.contains("rises by "), "the page describes the drift");
    let mut quiet = records;
    quiet.summary.as_mut().unwrap().alerts.clear();
    let page = super::render_files(&create_report(&quiet, None), &quiet, None).unwrap();
    assert!(!file(&page, "report.html").contains("<summary>Alerts</summary>"));
}

#[test]
fn constant_metrics_have_no_plot() {
    let mut records = run("tonight", SampleOptions::default());
    for cycle in &mut records.cycles {
        cycle.phases[1].steps[0].outputs.insert("errors".into(), OutputValue::Number(0.0));
    }
    let files = render_files(&create_report(&records, None), &records, None).unwrap();
    let html = file(&files, "report.html");
    assert!(html.contains("Constant in all cycles: steps.load.outputs.errors 0."));
    assert!(
        html.contains(r#"<th scope="row">steps.<wbr>load.<wbr>outputs.<wbr>errors</th>"#),
        "the table has the metric"
    );
}

#[test]
fn report_names_number_of_hidden_rows() {
    let (mut report, records, _) = render_sample(FAILING, None);
    report.metrics = vec![report.metrics[0].clone(); 53];
    report.failures = vec![report.failures[0].clone(); 44];
    let files = render_files(&report, &records, None).unwrap();
    assert!(file(&files, "report.md").contains("summary.json contains 3 more."));
    assert!(file(&files, "report.html").contains("summary.json contains 4 more."));
}

#[test]
fn report_of_thousand_cycles_stays_small() {
    let shape = SampleOptions { cycles: 1_000, outputs: 8, ..FAILING };
    let (report, _, files) = render_sample(shape, None);
    assert_eq!(report.metrics.len(), 13);
    let size = file(&files, "report.html").len();
    assert!(size < 5_000_000, "{size} bytes");
    assert!(file(&files, "report.md").len() < 65_536);
}

#[test]
fn running_and_empty_runs_have_reports() {
    let mut records = run("tonight", SampleOptions::default());
    records.summary = None;
    let early = create_report(&records, None);
    assert_eq!((early.verdict.phase, early.cycles.succeeded), (RunPhase::Running, 40));
    assert!(early.success_rate.is_some());
    render_files(&early, &records, None).unwrap();

    records.cycles.clear();
    records.cleanup = None;
    let empty = create_report(&records, None);
    assert!(empty.metrics.is_empty() && empty.summary.contains("the success rate is unknown"));
    let files = render_files(&empty, &records, None).unwrap();
    assert!(!file(&files, "report.html").contains("NaN"));
}

#[test]
fn modified_and_foreign_records_are_skipped() {
    let records = run("tonight", SampleOptions::default());
    let run_ref = &records.run;
    let stored = |attempt: u32, intact: bool, index: usize| {
        let mut record = records.cycles[index].clone();
        record.run.attempt = attempt;
        let text = RecordText::from(&record);
        StoredRecord {
            name: format!("record-{index}"),
            attempt,
            part: RecordPart::Cycle(records.cycles[index].cycle),
            outcome: "Succeeded".into(),
            digest: text.digest().into(),
            is_intact: intact,
            text: text.text().into(),
        }
    };
    let all = [stored(1, true, 0), stored(2, true, 2), stored(2, true, 1), stored(2, false, 3)];
    let latest = RunRecords::from_stored(run_ref, &all, 2).unwrap();
    assert_eq!(latest.cycles.iter().map(|cycle| cycle.cycle).collect::<Vec<_>>(), [2, 3]);
    assert_eq!(latest.corrupt_records, ["record-3"]);
    assert_eq!(RunRecords::from_stored(run_ref, &all, 1).unwrap().cycles.len(), 1);
    assert_eq!(RunRecords::from_stored(run_ref, &all, 3), None);
    assert_eq!(RunRecords::from_stored(run_ref, &all[..0], 1), None);
    let other = RunRef { namespace: "other".into(), ..run_ref.clone() };
    let foreign = RunRecords::from_stored(&other, &all, 2).unwrap();
    assert_eq!((foreign.cycles.len(), foreign.corrupt_records.len()), (0, 3));
}

#[test]
fn forged_outputs_do_not_become_metrics_without_limit() {
    let mut records = run("tonight", SampleOptions::default());
    let steps = records.cycles.iter_mut().flat_map(|cycle| &mut cycle.phases).flat_map(|phase| &mut phase.steps);
    for (index, step) in steps.enumerate() {
        step.outputs = (0..100).map(|number| (format!("{index}-{number}"), OutputValue::Integer(1))).collect();
    }
    assert_eq!(series(&records.cycles).len(), 5_000);
}

#[test]
fn series_have_durations_of_successes_and_all_outputs() {
    let records = run("tonight", FAILING);
    let found = series(&records.cycles);
    let count = |name: &str| found.iter().find(|series| series.name == name).map_or(0, |series| series.values.len());
    assert_eq!(count("cycle"), 52, "only cycles that succeeded have a duration");
    assert_eq!((count("phases.switch"), count("phases.verify")), (60, 52));
    assert_eq!(count("steps.load.outputs.errors"), 60);
    let names: Vec<&str> = found.iter().map(|series| series.name.as_str()).collect();
    assert_eq!(names[..4], ["cycle", "phases.preflight", "phases.switch", "phases.verify"]);
}

#[test]
fn report_mentions_outages() {
    let mut records = run("tonight", SampleOptions::default());
    records.cycles[0].phases[0].had_outage = true;
    let files = render_files(&create_report(&records, None), &records, None).unwrap();
    let html = file(&files, "report.html");
    assert!(html.contains("its requests failed in 1 of"));
    assert_eq!(html.matches("dot few bound").count(), 1, "the phase is marked, but is under a tenth of its cycle");
}
