//! A report says what its verdict means, and has one number for each quantity.

use std::time::Duration;

use super::*;
use soak_analysis::load::Tally;
use soak_api::{
    Reason,
    checkpoint::{CheckResult, CheckStatus, Evidence, LoadResults, LoadStatus, TimeRange},
    records::LoadRecord,
};

/// Returns the page and the Markdown file.
fn render(records: &RunRecords, baseline: Option<&RunRecords>) -> [String; 2] {
    let files = render_files(&create_report(records, baseline), records, baseline).unwrap();
    ["report.html", "report.md"].map(|name| file(&files, name).to_owned())
}

fn short_run(name: &str) -> RunRecords {
    run(name, SampleOptions { cycles: 3, ..SampleOptions::default() })
}

#[test]
fn failed_environment_is_no_verdict() {
    for (reason, title) in
        [(Reason::SetupFailed, "No verdict"), (Reason::CriteriaNotMet, "Failed"), (Reason::LoadFailed, "Failed")]
    {
        let mut records = short_run("tonight");
        let verdict = &mut records.summary.as_mut().unwrap().verdict;
        (verdict.phase, verdict.reason) = (RunPhase::Failed, reason);
        let [page, markdown] = render(&records, None);
        assert!(markdown.contains(&format!(" {title}: soak/tonight")) && page.contains(&format!(">{title}</span>")));
        assert_eq!(page.contains("<header class=\"bad\">"), title == "Failed");
        assert!(!markdown.contains("Not tested"));
    }
}

#[test]
fn success_names_what_it_lacks_and_short_run_has_no_empty_column() {
    for text in render(&short_run("tonight"), Some(&short_run("earlier"))) {
        assert!(text.contains("Not tested: no load, no leak check."), "{text}");
        assert!(text.contains("Not compared, because a run has fewer than four values"), "{text}");
        for column in ["insufficient data", "| drift", "<th>drift", "failed requests</th>", "| failed requests"] {
            assert!(!text.contains(column), "{column}");
        }
    }
}

#[test]
fn load_shows_figures_of_all_requests_and_no_mean_over_cycles() {
    let load = |parts: &[(u32, u32)]| {
        let mut tally = Tally::default();
        for (requests, failures) in parts {
            (0..*requests).for_each(|it| tally.record(Duration::from_millis(5), (it < *failures).then_some("Timeout")));
        }
        let results = LoadResults {
            requests: [("home".into(), tally)].into(),
            reported_milliseconds: 1_000,
            ..LoadResults::default()
        };
        LoadRecord::new(&LoadStatus { name: "shop".into(), workers: 1, ..LoadStatus::default() }, &results)
    };
    let (mut records, parts) = (short_run("tonight"), [(10, 9), (10, 9), (980, 0)]);
    records.cycles.iter_mut().zip(parts).for_each(|(cycle, part)| cycle.loads = vec![load(&[part])]);
    records.summary.as_mut().unwrap().loads = vec![load(&parts)];
    for text in render(&records, None) {
        assert!(text.contains("18 (1.8 %)") && !text.contains("failureRate"), "{text}");
    }
    let rows = create_report(&records, Some(&records)).baseline.unwrap().metrics;
    assert_eq!(rows.iter().find(|row| row.name == "loads.shop.failureRate").unwrap().after, Some(0.018));
}

#[test]
fn success_says_that_load_has_only_connected() {
    let mut records = short_run("tonight");
    let summary = records.summary.as_mut().unwrap();
    summary.verdict.phase = soak_api::checkpoint::RunPhase::Succeeded;
    let load = LoadStatus { name: "cache".into(), workers: 1, expects_no_reply: true, ..LoadStatus::default() };
    summary.loads = vec![LoadRecord::for_summary(&load)];
    for text in render(&records, None) {
        assert!(text.contains("the load cache only connects, and expects no reply"), "{text}");
    }
}

#[test]
fn timeline_marks_period_that_failed_check() {
    let mut records = short_run("tonight");
    let window = TimeRange { from: records.cycles[1].started_at, until: records.cycles[2].started_at };
    let status = CheckStatus { name: "never-slow".into(), outcome: Outcome::Failed, message: "too slow".into() };
    let evidence = Evidence { window: Some(window), periods: vec![window], ..Evidence::default() };
    records.summary.as_mut().unwrap().checks = vec![CheckResult { status, evidence }];
    let [page, _] = render(&records, None);
    let from = (window.from.timestamp_millis() - records.setup.unwrap().started_at.timestamp_millis()).to_string();
    assert!(page.contains(&format!(r#"{{"name":"checks","marks":[[{from},"#)));
    assert!(page.contains(&format!("data-from=\"{}\"", window.from.timestamp_millis())));
}
