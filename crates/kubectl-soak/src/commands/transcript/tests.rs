//! Transcripts of real tests. `fixtures` has their records without the samples. To accept a change, set `SOAK_TEST_UPDATE=1`.

use std::{env, fs, path::Path};

use anstream::adapter::strip_str;
use serde_json::{Value, json};

use super::*;

const FIXTURES: [&str; 7] =
    ["default", "success", "two-findings", "no-dependencies", "gate", "inconclusive", "interrupt"];

fn path(file: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src/commands/transcript/fixtures").join(file)
}

fn load(name: &str) -> Value {
    serde_json::from_slice(&fs::read(path(&format!("{name}.json"))).unwrap()).unwrap()
}

fn read(name: &str) -> RunRecords {
    let mut stored = load(name);
    let [setup, cycles, summary] = ["setup", "cycles", "summary"].map(|field| stored[field].take());
    RunRecords {
        setup: serde_json::from_value(setup).unwrap(),
        cycles: serde_json::from_value(cycles).unwrap(),
        summary: serde_json::from_value(summary).unwrap(),
        ..RunRecords::default()
    }
}

fn plain(lines: impl IntoIterator<Item = String>) -> Vec<String> {
    lines.into_iter().map(|line| strip_str(&line).to_string()).collect()
}

fn transcript(records: &RunRecords) -> Vec<String> {
    let report = report::create_report(records, None);
    plain(Transcript::default().finish(&report, records).into_iter().chain(closing_line(&report, records)))
}

#[test]
fn transcripts_equal_their_snapshots() {
    for name in FIXTURES.into_iter().filter(|name| *name != "default") {
        compare_with_snapshot(name, &transcript(&read(name)));
    }
}

fn compare_with_snapshot(name: &str, lines: &[String]) {
    let (text, file) = (lines.join("\n") + "\n", path(&format!("{name}.txt")));
    if env::var_os("SOAK_TEST_UPDATE").is_some() {
        fs::write(&file, &text).unwrap();
    }
    assert!(text == fs::read_to_string(file).unwrap(), "{name}:\n{text}");
}

/// The other fixtures are from earlier releases. If this one no longer has the generated steps, record the default test again.
#[test]
fn default_test_equals_its_snapshot_from_generated_spec_to_last_line() {
    use soak_api::{
        advice::Author,
        spec::test::{TestOptions, WorkloadKind},
    };
    use soak_generator::{Setting, Soak, Workload};
    let (stored, mut records) = (load("default"), read("default"));
    let deployment: k8s_openapi::api::apps::v1::Deployment =
        serde_json::from_value(stored["deployment"].clone()).unwrap();
    let services = vec![serde_json::from_value(stored["service"].clone()).unwrap()];
    let workload = Workload { services, ..Workload::new(WorkloadKind::Deployment, "app", "shop", deployment.into()) };
    let options = TestOptions { paths: vec!["/items/1".into()], rate: Some(20), ..TestOptions::default() };
    let Soak { spec, mut plan, .. } =
        Soak::new(&workload, &options, &Setting { author: Author::Command, ..Setting::default() }).unwrap();

    let phases = soak_plan::Plan::parse(&spec).unwrap().phases;
    let generated = phases.iter().flat_map(|phase| phase.steps.iter().map(|step| (&phase.name, &step.path)));
    let recorded =
        records.cycles[0].phases.iter().flat_map(|phase| phase.steps.iter().map(|step| (&phase.name, &step.name)));
    assert_eq!(Vec::from_iter(generated), Vec::from_iter(recorded));

    let consent = soak_generator::describe_plan(&plan);
    let own = &mut records.summary.as_mut().unwrap().test;
    plan.command = own.take().unwrap().command;
    *own = Some(plan.into());
    compare_with_snapshot("default", &[consent, transcript(&records)].concat());
}

#[test]
fn transcripts_are_short_and_have_no_word_of_engine() {
    for name in FIXTURES {
        let lines = transcript(&read(name));
        for line in &lines {
            // Histories rely on the IDs.
            let text = line.split_once("]: ").map_or(&**line, |(_, text)| text);
            let mut words =
                text.split(|c: char| !c.is_alphanumeric()).map(|word| word.trim_end_matches('s').to_lowercase());
            let is_plain = words.all(|word| !["cycle", "phase", "step", "check", "monitor", "calm"].contains(&&*word));
            assert!(is_plain && line.chars().count() <= 200, "{name}: {line}");
        }
    }
    // The command adds the names of the run and of the report, and a log gets up to three signs of life.
    assert!(["success", "no-dependencies"].iter().all(|name| transcript(&read(name)).len() + 5 <= 20));
}

#[test]
fn reports_start_with_same_table_and_name_command() {
    let mut records = read("two-findings");
    records.summary.as_mut().unwrap().test.as_mut().unwrap().command = Some("kubectl soak test deploy".into());
    let report = report::create_report(&records, None);
    let files = report::render_files(&report, &records, None).unwrap();
    let file = |name: &str| &files.iter().find(|(own, _)| *own == name).unwrap().1;
    let test = sentences::test_result(&report, &records).unwrap();
    for text in [file("report.html"), file("report.md")] {
        let first_finding = text.find("lients that abort leave").unwrap();
        assert!(test.parts.iter().all(|part| text[..first_finding].contains(&part.result)));
        assert!(text[..first_finding].contains(&test.tally));
    }
    assert!(file("report.html").contains("<pre>kubectl soak test ") && !file("report.html").contains("soak rerun"));
}

#[test]
fn terminal_and_reports_have_dependencies_and_warnings() {
    let mut records = read("success");
    let summary = records.summary.as_mut().unwrap();
    let growth = json!({"bytesPerSecond": 2 << 20, "limit": 256 << 20, "secondsToLimit": 120});
    let outage = json!({
        "phase": "outages", "step": "outage-1", "behavior": "Outage", "slowestRecoverySeconds": 2,
        "dependency": {"name": "db:5432", "connections": 25, "isUsed": true}, "outage": {"requests": "Succeed", "growth": growth},
    });
    summary.incidents.as_mut().unwrap().faults.push(serde_json::from_value(outage).unwrap());
    summary.warnings = soak_findings::find_warnings(summary, &[]);
    let lines = transcript(&records);
    assert_eq!(
        lines[12..16],
        [
            "",
            "  Dependency   Connections per pod   While it is down                    Recovery   While it hangs",
            "  db:5432      up to 25              requests succeed; memory +2 MiB/s   2 s        not tested alone",
            "",
        ]
    );
    assert!(lines[16].starts_with("warning[growing-queue/db:5432]: "), "{}", lines[16]);
    assert_eq!(lines.last().unwrap(), "Succeeded: no errors and 1 warning in 8 min 40 s.");
    let files = report::render_files(&report::create_report(&records, None), &records, None).unwrap();
    for (name, text) in files.iter().filter(|(name, _)| ["report.html", "report.md"].contains(name)) {
        assert!(["up to 25", "Warnings", "an outage of 2 min would"].iter().all(|it| text.contains(it)), "{name}");
    }
}

#[test]
fn part_with_warning_is_not_ok() {
    let mut records = read("success");
    let summary = records.summary.as_mut().unwrap();
    let mut faults = summary.incidents.iter_mut().flat_map(|it| &mut it.faults);
    faults.find(|it| it.fault.step == "dead-connections").unwrap().hung_connections = Some(2);
    summary.warnings = soak_findings::find_warnings(summary, &[]);
    assert_eq!(transcript(&records)[7], "  warning  dead-connections    db:5432, requests hang");
}

#[test]
fn outage_that_would_repeat_finding_of_reset_names_that_reason() {
    let mut records = read("success");
    records.summary.as_mut().unwrap().test.as_mut().unwrap().parts =
        soak_api::stored::parts_of_names(&["reset".into(), "outage".into()]);
    let skipped = |records: &RunRecords| transcript(records).into_iter().find(|line| line.contains("1 fault")).unwrap();
    assert!(skipped(&records).ends_with("the test ended before: outage"));
    let steps = records.cycles.iter_mut().flat_map(|cycle| &mut cycle.phases).flat_map(|phase| &mut phase.steps);
    for reset in steps.filter(|step| step.name == "reset") {
        reset.reason = soak_api::Reason::NotRecovered;
    }
    assert!(skipped(&records).ends_with("outage, because the service didn't recover from the reset"));
}

#[test]
fn slow_leak_and_slow_start_mark_their_parts() {
    use soak_api::findings::FindingKind::{SlowLeak, SlowStart};
    let mut records = read("success");
    let warnings = [SlowLeak, SlowStart].map(|kind| Finding { kind, ..Finding::default() });
    records.summary.as_mut().unwrap().warnings = warnings.into();
    let mut lines = transcript(&records);
    lines.retain(|line| line.starts_with("  warning"));
    assert_eq!(
        lines,
        ["  warning  restart             the start is slow", "  warning  leaks               a resource keeps growing"]
    );
}

#[test]
fn part_that_lost_requests_on_busy_node_is_not_ok() {
    let mut summary = read("success").summary.unwrap();
    summary.loads[0].failures_by_phase.insert("serve".into(), 7);
    let gap = Finding { kind: soak_api::findings::FindingKind::BusyNode, ..Finding::default() };
    let records = read("success");
    let all = parts::find(&summary, &records.sections().collect::<Vec<_>>(), &[gap]);
    assert_eq!((all[0].mark, &*all[0].result), (Mark::Unclear, "lost 7 requests, and the cause is unknown"));
}

/// Returns the status of a test whose steady load has ended.
fn after_steady_load(lost_requests: u64) -> RunState {
    let at = DateTime::<Utc>::UNIX_EPOCH;
    let step = json!({"name": "serve", "state": "Succeeded", "startedAt": at, "finishedAt": at});
    let phase = json!({"name": "serve", "attempt": 1, "firstStartedAt": at, "startedAt": at, "finishedAt": at, "steps": [step]});
    let section = json!({"section": "Cycle", "cycle": 1, "startedAt": at, "deadline": at, "phases": [phase]});
    let mut load = soak_api::checkpoint::LoadStatus::default();
    load.totals.failures_by_phase.insert("serve".into(), lost_requests);
    RunState {
        phase: RunPhase::Running,
        test_plan: Some(Box::new(soak_api::status::test_plan::TestPlan {
            parts: soak_api::stored::parts_of_names(&[]),
            ..Default::default()
        })),
        current_section: serde_json::from_value(section).unwrap(),
        loads: vec![load],
        ..RunState::default()
    }
}

/// Returns the lines of the first ten minutes with a status, each with its second.
fn follow(status: &RunState, has_progress_line: bool) -> Vec<(i64, String)> {
    let mut transcript = Transcript::new(has_progress_line);
    let mut update = |second| plain(transcript.update(status, &[], DateTime::UNIX_EPOCH + TimeDelta::seconds(second)));
    (0..600).flat_map(|second| update(second).into_iter().map(move |line| (second, line))).collect()
}

#[test]
fn part_is_ok_once_and_only_if_no_finding_can_come_from_it() {
    let line = "  ok       steady load         no request failed in 1 s";
    assert_eq!(follow(&after_steady_load(0), true), [(12, line.to_owned())]);
    assert_eq!(follow(&after_steady_load(25), true), []);
}

#[test]
fn fault_is_not_ok_before_all_pods_have_had_it() {
    let marks_of_stall = |last_phase: &str| -> Vec<Mark> {
        let RunRecords { summary, mut cycles, .. } = read("default");
        let mut summary = summary.unwrap();
        summary.verdict.phase = RunPhase::Running;
        let last = cycles[0].phases.iter().position(|phase| phase.name == last_phase).unwrap();
        cycles[0].phases.truncate(last + 1);
        let all = parts::find(&summary, &[&cycles[0]], &[]);
        all.into_iter().filter(|part| part.name == "stall").map(|part| part.mark).collect()
    };
    assert_eq!((marks_of_stall("rest"), marks_of_stall("late-stalls")), (vec![], vec![Mark::Ok]));
}

#[test]
fn log_gets_one_line_every_two_minutes() {
    let seconds: Vec<i64> = follow(&after_steady_load(25), false).into_iter().map(|(second, _)| second).collect();
    assert_eq!(seconds, [115, 230, 345, 460, 575]);
}
