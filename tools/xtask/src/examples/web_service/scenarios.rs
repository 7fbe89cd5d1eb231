//! Scenarios of the example, and their expected results.

use std::{thread, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::{Session, items, run::Run};
use crate::examples::example::text;

pub const JOURNEYS: &str = "journeys";
pub const ALERTS: &str = "alerts";
pub const BAD_CANARY: &str = "bad-canary";
/// Scenarios in which the healthy service gets a profile of the load.
pub const PROFILES: [&str; 3] = ["ramp", "stress", "soak"];
/// Steps that read an alert from Alertmanager.
pub const ALERT_STEPS: [&str; 4] = ["high-error-rate", "slow-response", "memory-pool-exhausted", "partition-skew"];
const FAULT_STEPS: [&str; 5] = ["kill-pod", "pause-database", "latency", "partition", "exhaust-memory"];
/// Number of rows older than 90 days that `operations/seed.py` stores.
const OLD_ROWS: u64 = 2_500;

/// Run in `scenarios/NAME.yaml` with its expected result.
pub struct Scenario {
    pub name: &'static str,
    /// Words with which the report must name the planted defect. The run must fail if they are set.
    pub defect: Option<&'static str>,
    /// Work to do while the run is active.
    pub alongside: fn(&Session) -> Result<()>,
    expect: fn(&Session, &Run) -> Result<()>,
}

const fn healthy(name: &'static str) -> Scenario {
    Scenario { name, defect: None, alongside: |_| Ok(()), expect: |_, _| Ok(()) }
}

const fn defective(name: &'static str, words: &'static str) -> Scenario {
    Scenario { defect: Some(words), ..healthy(name) }
}

const SCENARIOS: &[Scenario] = &[
    healthy(PROFILES[0]),
    healthy(PROFILES[1]),
    healthy(PROFILES[2]),
    Scenario { alongside: maintain, ..healthy("maintenance") },
    defective("leak", "| resources/leaks | Failed |"),
    defective("slow-strategy", "| slow-semantic | Failed |"),
    defective("errors", "| user-errors | Failed |"),
    defective("dropped-websockets", "| dropped-websockets | Failed |"),
    Scenario { expect: skew, ..defective("skew", "| partition-skew | Failed |") },
    Scenario { expect: journeys, ..healthy(JOURNEYS) },
    Scenario { expect: alerts, ..healthy(ALERTS) },
    Scenario { expect: faults, ..healthy("faults") },
    Scenario { expect: release, ..healthy("release") },
    Scenario { expect: bad_canary, ..defective(BAD_CANARY, "The canary failed") },
    Scenario { expect: bad_rollout, ..defective("bad-rollout", "dropped the WebSocket") },
];

/// Returns the scenario with this name, or all scenarios.
pub fn select(name: Option<&str>) -> Result<Vec<&'static Scenario>> {
    let selected: Vec<&Scenario> = SCENARIOS.iter().filter(|it| name.is_none_or(|name| it.name == name)).collect();
    let names: Vec<&str> = SCENARIOS.iter().map(|scenario| scenario.name).collect();
    ensure!(!selected.is_empty(), "--scenario: must be one of {}", names.join(", "));
    Ok(selected)
}

impl Scenario {
    /// Returns an error with the first expectation that the run does not meet.
    pub fn verify(&self, session: &Session, run: &Run) -> Result<()> {
        let verdict = if self.defect.is_some() { "Failed" } else { "Succeeded" };
        ensure!(run.verdict() == verdict, "the run finished as {} instead of {verdict}", run.verdict());
        if let Some(words) = self.defect {
            ensure!(run.report.contains(words), "the report lacks `{words}`");
        }
        (self.expect)(session, run)
    }
}

/// Triggers the four schedules while the load runs.
fn maintain(session: &Session) -> Result<()> {
    let run = "soakruns.soak.dev/maintenance";
    // The run has no current step while its loads start.
    for condition in ["--for=jsonpath={.status.phase}=Running", "--for=jsonpath={.status.currentStep}"] {
        session.kubectl.run(&["wait", run, condition, "--timeout=5m"])?;
    }
    for schedule in ["analyze", "skew", "archive", "reindex"] {
        let run = session.trigger(schedule)?;
        ensure!(run.verdict() == "Succeeded", "the run of the schedule {schedule} finished as {}", run.verdict());
        let outputs = &run.step("task")["outputs"];
        ensure!(
            schedule != "archive" || (outputs["rows"] == OLD_ROWS && outputs["batches"] == 3),
            "archived {outputs}"
        );
    }
    let status = &session.kubectl.json(&["get", run])?["status"];
    ensure!(status["phase"] == "Running", "the load ended before the maintenance");
    Ok(())
}

/// Expects that the schedule also finds the skew, and alerts.
fn skew(session: &Session, _: &Run) -> Result<()> {
    let newest_alert = || {
        let alerts = session.get("alertmanager:9093", "/api/v2/alerts?filter=alertname=SoakRunUnsuccessful")?;
        let alerts = items(&alerts).filter(|alert| alert["labels"]["run"] == "skew-triggered");
        anyhow::Ok(alerts.map(|alert| text(alert, "updatedAt").to_owned()).max())
    };
    let earlier = newest_alert()?;
    ensure!(session.trigger("skew")?.verdict() == "Failed", "the schedule did not find the skew");
    for _ in 0..30 {
        if newest_alert()? > earlier {
            return Ok(());
        }
        thread::sleep(Duration::from_secs(1));
    }
    bail!("Alertmanager has no alert of the schedule")
}

fn journeys(_: &Session, run: &Run) -> Result<()> {
    let journeys = run.step("journeys")["outputs"]["journeys"].as_u64().context("no journey ran")?;
    let count = |ending: &str| run.files.iter().filter(|path| path.to_string_lossy().ends_with(ending)).count() as u64;
    ensure!(count(".zip") >= journeys && count(".png") >= journeys, "a journey has no trace or no screenshot");
    for report in ["/journeys.html", "/tests.html", "/coverage/index.html"] {
        ensure!(count(report) > 0, "the artifact {report} is missing");
    }
    Ok(())
}

fn alerts(_: &Session, run: &Run) -> Result<()> {
    let runbooks = crate::workspace::read("examples/web-service/runbooks.md")?.to_lowercase();
    for name in ALERT_STEPS {
        let (_, heading) = text(&run.step(name)["outputs"], "runbook").split_once('#').unwrap_or_default();
        ensure!(runbooks.contains(&format!("\n## {heading}\n")), "the alert of the step {name} has no runbook");
    }
    Ok(())
}

fn faults(_: &Session, run: &Run) -> Result<()> {
    for name in FAULT_STEPS {
        ensure!(run.step(name)["outputs"]["injectedAt"].is_string(), "the step {name} injected no fault");
        ensure!(run.step(name)["outputs"]["loadRecoverySeconds"].is_number(), "the step {name} measured no recovery");
    }
    ensure!(run.report.contains("OOMKilled"), "the kernel killed no container");
    Ok(())
}

fn release(session: &Session, run: &Run) -> Result<()> {
    ensure!(run.step("backup")["outputs"]["restoredChunks"].as_u64() > Some(0), "the backup is empty");
    expect_version(session, &"2".into())
}

fn bad_canary(session: &Session, run: &Run) -> Result<()> {
    ensure!(run.step("update")["state"] != "Succeeded", "the bad version was rolled out");
    ensure!(run.step("restore")["state"] != "Succeeded", "the stable track was changed");
    expect_version(session, &run.step("previous")["outputs"]["version"])
}

fn bad_rollout(session: &Session, run: &Run) -> Result<()> {
    ensure!(run.step("updated")["state"] == "Succeeded", "the bad version did not reach the smoke test");
    expect_version(session, &run.step("previous")["outputs"]["version"])
}

/// Expects that all pods of the stable track have this version, and that the canary has no pods.
fn expect_version(session: &Session, version: &Value) -> Result<()> {
    let pods = session.kubectl.json(&["get", "pods", "--selector=app=chunker,track!=baseline"])?;
    let pods = items(&pods["items"]).map(|pod| &pod["metadata"]).filter(|it| it["deletionTimestamp"].is_null());
    let found: Vec<_> = pods.map(|it| (text(&it["labels"], "track"), &it["annotations"]["version"])).collect();
    ensure!(
        !found.is_empty() && found.iter().all(|it| *it == ("stable", version)),
        "expected {version}, got {found:?}"
    );
    Ok(())
}
