//! Scenarios of the example, and their expected results.

use std::{fs, slice};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{Run, Session, find, read_json};
use crate::examples::example::{self, text};

const SECTIONS: [&str; 5] = ["linters", "tests", "dry-runs", "dashboards", "secrets"];
/// Number of pods in an iteration: the sections, `environment`, `summary` and `clean`.
const PODS: usize = SECTIONS.len() + 3;
const MAX_STORED_BYTES: u64 = 500_000_000;
/// Number of bytes that `defects/leak.patch` leaks in each iteration.
const LEAKED_BYTES: f64 = 1e6;

/// Run in `scenarios/NAME.yaml` with its expected result.
pub struct Scenario {
    pub name: &'static str,
    /// Values of `status.currentStep` at which the operator is killed.
    pub kill_operator_at: &'static [&'static str],
    /// Whether the expectations hold for any number of iterations.
    accepts_hours: bool,
    verdict: &'static str,
    expect: fn(&Session, &Run) -> Result<()>,
}

const fn scenario(name: &'static str, verdict: &'static str, expect: fn(&Session, &Run) -> Result<()>) -> Scenario {
    Scenario { name, kill_operator_at: &[], accepts_hours: false, verdict, expect }
}

const SCENARIOS: &[Scenario] = &[
    Scenario { accepts_hours: true, ..scenario("good", "Succeeded", good) },
    scenario("missing-plugin", "Failed", missing_plugin),
    scenario("one-section", "Failed", one_section),
    scenario("flaky", "Failed", flaky),
    Scenario { accepts_hours: true, ..scenario("leak", "Failed", leak) },
    scenario("hang", "Failed", hang),
    scenario("full-disk", "Failed", full_disk),
    Scenario {
        kill_operator_at: &["2 validate/sections/secrets", "3 clean/clean"],
        ..scenario("crash", "Succeeded", crash)
    },
];

/// Returns the scenario with this name. Without a name, returns all scenarios, or `good` for a number of hours.
pub fn select(name: Option<&str>, has_hours: bool) -> Result<Vec<&'static Scenario>> {
    let accepted: Vec<&Scenario> = SCENARIOS.iter().filter(|it| it.accepts_hours || !has_hours).collect();
    let Some(name) = name.or(has_hours.then_some("good")) else { return Ok(accepted) };
    let found = accepted.iter().find(|scenario| scenario.name == name).with_context(|| {
        let names: Vec<&str> = accepted.iter().map(|scenario| scenario.name).collect();
        let condition = if has_hours { " with --hours" } else { "" };
        format!("--scenario: `{name}` must be one of {}{condition}", names.join(", "))
    })?;
    Ok(vec![found])
}

impl Scenario {
    /// Returns an error with the first expectation that the run does not meet.
    pub fn verify(&self, session: &Session, run: &Run) -> Result<()> {
        ensure!(run.status["phase"] == self.verdict);
        ensure!(run.leftovers.is_empty(), "the run left behind {}", run.leftovers.join(", "));
        ensure!(run.stored_bytes < MAX_STORED_BYTES);
        run.message(&format!("Run finished as {}", self.verdict))?;
        (self.expect)(session, run)
    }
}

fn good(_: &Session, run: &Run) -> Result<()> {
    let cycle = run.cycles.iter().rfind(|cycle| cycle["outcome"] == "Succeeded").context("no iteration succeeded")?;
    for name in SECTIONS {
        ensure!(section(cycle, name)?["outputs"]["checked"].as_u64() > Some(0), "{name} has checked nothing");
    }
    let environment = step(cycle, "environment")?;
    ensure!(environment["outputs"]["cacheHit"] == true);
    ensure!(!run.artifact(environment, "before.json")?.contains("pytest-xdist"));
    contains(&run.artifact(environment, "after.json")?, &["pytest-xdist", r#""CI_TOKEN": "[masked]""#])?;
    contains(&run.artifact(section(cycle, "tests")?, "junit.xml")?, &["test_service_counts_words"])?;
    contains(&run.artifact(step(cycle, "summary")?, "summary.json")?, &SECTIONS)?;
    ensure!(run.leak_per_hour().is_some(), "the growth of the memory was not measured");
    ensure!(run.messages.len() == 1 || !run.failed_iterations().is_empty(), "needless messages: {:?}", run.messages);
    Ok(())
}

fn missing_plugin(_: &Session, run: &Run) -> Result<()> {
    let cause = "unrecognized arguments: --numprocesses";
    ensure!(run.status["reason"] == "SetupFailed");
    ensure!(run.cycles.is_empty());
    let first_line = run.report.lines().find(|line| !line.is_empty() && !line.starts_with('#'));
    contains(&first_line.unwrap_or_default().replace('\\', ""), &[cause])?;
    contains(run.message("Run finished")?, &[cause, "Reproduce: "])
}

fn one_section(session: &Session, run: &Run) -> Result<()> {
    let cause = "unknown field fileHandles";
    only_failure(run, 1, "dashboards", cause)?;
    let reproduced = session.reproduce(run.message("Cycle 1 failed")?)?;
    contains(text(&reproduced, "message"), &[cause])
}

fn flaky(_: &Session, run: &Run) -> Result<()> {
    let tests = section(only_failure(run, 4, "tests", "test_numbers_are_words")?, "tests")?;
    ensure!(tests["outputs"]["problems"] == 1);
    ensure!(tests["outputs"]["flaky"] == 1);
    contains(&run.artifact(tests, "junit.xml")?, &[r#"<property name="flaky""#])?;
    contains(&run.report, &["validate/sections/tests fails intermittently: in 1 of 10"])
}

fn leak(_: &Session, run: &Run) -> Result<()> {
    ensure!(run.failed_iterations().is_empty());
    contains(text(&run.status, "message"), &["memory-leak"])?;
    let measured = run.leak_per_hour().context("the growth of the memory was not measured")?;
    let hours = run.summary["seconds"].as_f64().context("the run has no duration")? / 3_600.0;
    let planted = LEAKED_BYTES * f64::from(u32::try_from(run.cycles.len())?) / hours;
    // The duration includes the setup, and the speed of the iterations varies.
    ensure!(
        (0.5..2.0).contains(&(measured / planted)),
        "measured {measured:.0} bytes per hour instead of {planted:.0}"
    );
    Ok(())
}

fn hang(_: &Session, run: &Run) -> Result<()> {
    let cycle = only_failure(run, 1, "dry-runs", "exit code: 134")?;
    let (dry_runs, clean) = (section(cycle, "dry-runs")?, step(cycle, "clean")?);
    ensure!(dry_runs["reason"] == "Timeout");
    contains(text(&dry_runs["log"], "text"), &["words/__main__.py", " in export"])?;
    ensure!(clean["outputs"]["leftoverFiles"] == 1);
    ensure!(clean["outputs"]["leftoverProcesses"] == 1);
    contains(text(clean, "message"), &["export.pid", "sleep 3600"])
}

fn full_disk(_: &Session, run: &Run) -> Result<()> {
    let cause = "No space left on device";
    let cycle = only_failure(run, 1, "dry-runs", cause)?;
    ensure!(step(cycle, "clean")?["state"] == "Succeeded");
    contains(&run.report, &[cause])
}

fn crash(_: &Session, run: &Run) -> Result<()> {
    let numbers: Vec<u64> = run.cycles.iter().filter_map(|cycle| cycle["cycle"].as_u64()).collect();
    ensure!(numbers == [1, 2, 3, 4, 5, 6]);
    ensure!(run.status["cycles"]["succeeded"] == numbers.len());
    // The pods write the journal, so these numbers don't depend on the operator's view.
    let cleanup = read_json(&run.directory.join("cleanup.json"))?;
    let journal = &step(&cleanup, "finish")?["outputs"];
    ensure!(journal["startedSteps"] == numbers.len() * PODS);
    ensure!(journal["repeatedSteps"] == 0);
    Ok(())
}

/// Verifies that only this section of this iteration has failed, and that the chat has reported the failure with the end of the log, and
/// the recovery. Returns the record of the iteration.
fn only_failure<'a>(run: &'a Run, iteration: usize, failed: &str, log: &str) -> Result<&'a Value> {
    ensure!(run.failed_iterations() == [iteration]);
    let cycle = &run.cycles[iteration - 1];
    for name in SECTIONS {
        let outputs = &section(cycle, name)?["outputs"];
        ensure!(outputs["ok"] == (name != failed), "section {name} has the outputs {outputs}");
    }
    contains(text(step(cycle, "summary")?, "message"), &[&format!("failed sections: {failed}")])?;
    let message = run.message(&format!("Cycle {iteration} failed"))?;
    let (_, details) = message.split_once("\nLog:\n").context("the chat message has no log")?;
    contains(details, &[log, "Reproduce: ", &format!("validate/sections/{failed}")])?;
    run.message(&format!("Cycle {} succeeded after", iteration + 1))?;
    Ok(cycle)
}

impl Run {
    /// Returns the growth of the service's memory in bytes per hour.
    pub fn leak_per_hour(&self) -> Option<f64> {
        find(&self.summary["checks"], "memory-leak")?["value"].as_f64()
    }

    fn failed_iterations(&self) -> Vec<usize> {
        (1..).zip(&self.cycles).filter(|(_, cycle)| cycle["outcome"] != "Succeeded").map(|(number, _)| number).collect()
    }

    fn message(&self, start: &str) -> Result<&str> {
        let found = self.messages.iter().map(String::as_str).find(|message| message.starts_with(start));
        found.with_context(|| format!("no chat message starts with `{start}`: {:?}", self.messages))
    }

    fn artifact(&self, step: &Value, name: &str) -> Result<String> {
        let path = self.directory.join(text(&step["artifacts"], "directory")).join(name);
        fs::read_to_string(&path).with_context(|| format!("failed to read {}", path.display()))
    }
}

fn step<'a>(record: &'a Value, name: &str) -> Result<&'a Value> {
    let found = example::steps(slice::from_ref(record)).find(|step| step["name"] == name);
    found.with_context(|| format!("the record has no step {name}"))
}

fn section<'a>(record: &'a Value, name: &str) -> Result<&'a Value> {
    step(record, &format!("sections/{name}"))
}

fn contains(content: &str, parts: &[&str]) -> Result<()> {
    for part in parts {
        ensure!(content.contains(part), "`{part}` is missing in: {content}");
    }
    Ok(())
}
