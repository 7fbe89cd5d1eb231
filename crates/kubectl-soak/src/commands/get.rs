//! Lists of runs, and a view of one run.

use std::{collections::HashMap, fmt::Write, pin::pin, process::ExitCode};

use anstyle::{AnsiColor, Style};
use chrono::{DateTime, Utc};
use clap::ValueEnum;
use futures::StreamExt;
use kube::{
    ResourceExt,
    api::{ApiResource, DynamicObject, ListParams},
    runtime::{WatchStreamExt, reflector, watcher},
};
use serde_json::{Value, json};

use super::{DataFormat, remaining, wait};
use crate::{
    cluster::{self, Cluster},
    error::CliError,
    output::{
        findings,
        print::{print, print_data, print_streamed, print_styled, warn},
        screen::{self, Screen},
        table::format_table,
        text::{age, elapsed},
    },
};
use soak_api::{
    FailureInjection, Reason, RunState, SoakRun,
    checkpoint::{AlertState, LoadStatus, PhaseStatus, SectionKind, SectionStatus, StepState, StepStatus},
    names::label,
    stored,
    text::printable,
};
use soak_limits::clock;

/// Format of runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    Json,
    Yaml,
    /// Table with more columns.
    Wide,
    Name,
}

/// Prints a list of runs.
pub async fn list(
    cluster: &Cluster,
    selector: &str,
    all_namespaces: bool,
    format: Option<OutputFormat>,
) -> Result<ExitCode, CliError> {
    let runs = cluster::list(&cluster.raw_runs(all_namespaces), selector).await?;
    let runs = runs.into_iter().map(to_json).collect::<Result<Vec<Value>, _>>()?;
    let data = |runs: Vec<Value>| json!({"apiVersion": "v1", "kind": "List", "items": runs});
    match format {
        Some(OutputFormat::Json) => print_data(&data(runs), DataFormat::Json)?,
        Some(OutputFormat::Yaml) => print_data(&data(runs), DataFormat::Yaml)?,
        Some(OutputFormat::Name) => print(&runs.iter().map(resource_name).collect::<String>())?,
        _ if runs.is_empty() && all_namespaces => warn(format_args!("No runs found")),
        _ if runs.is_empty() => warn(format_args!("No runs found in namespace {}", cluster.namespace())),
        Some(OutputFormat::Wide) | None => print(&format_list(&runs, all_namespaces, format.is_some(), clock::now()))?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Shows a list of runs until the user stops the command.
pub async fn watch_list(cluster: &Cluster, selector: &str, all_namespaces: bool) -> Result<ExitCode, CliError> {
    let api = cluster.raw_runs(all_namespaces);
    // The watch below retries all errors, also those of a wrong selector or missing permissions.
    api.list_metadata(&ListParams::default().labels(selector).limit(1)).await.map_err(cluster::ClusterError::from)?;
    let writer = reflector::store::Writer::new(ApiResource::erase::<SoakRun>(&()));
    let (store, config) = (writer.as_reader(), watcher::Config::default().labels(selector));
    let mut events = pin!(watcher(api, config).default_backoff().reflect(writer));
    let (screen, mut versions, mut printed) = (Screen::open()?, HashMap::new(), HashMap::new());
    let mut errors = super::watch_errors::WatchErrors::new("the runs".into(), "this command again".into());
    loop {
        match tokio::time::timeout(wait::REFRESH_INTERVAL, events.next()).await {
            Ok(Some(Err(error))) => errors.record(&error)?,
            // Each attempt to list the runs starts with this event.
            Ok(Some(Ok(watcher::Event::Init)) | None) | Err(_) => {}
            Ok(Some(Ok(_))) => errors.clear(),
        }
        let runs = store.state();
        if let Some(screen) = &screen {
            let runs = runs.iter().map(|run| serde_json::to_value(&**run)).collect::<Result<Vec<_>, _>>()?;
            screen.show(&printable(&format_list(&runs, all_namespaces, false, clock::now())), false)?;
            continue;
        }
        for run in runs {
            if versions.insert(run.uid(), run.resource_version()) == Some(run.resource_version()) {
                continue;
            }
            let status = serde_json::from_value(run.data["status"].clone()).unwrap_or_default();
            let progress = wait::progress(&status) + &current_loads(&status);
            let line = format!("{}/{}: {progress}\n", run.namespace().unwrap_or_default(), run.name_any());
            if printed.insert(run.uid(), line.clone()).is_none_or(|previous| previous != line) {
                print_streamed(&line)?;
            }
        }
    }
}

/// Returns a run without its managed fields, as kubectl prints it.
fn to_json(mut run: DynamicObject) -> serde_json::Result<Value> {
    run.metadata.managed_fields = None;
    serde_json::to_value(run)
}

fn resource_name(run: &Value) -> String {
    format!("soakrun.soak.dev/{}\n", run["metadata"]["name"].as_str().unwrap_or_default())
}

/// Returns the current figures of the loads as the end of a line.
fn current_loads(status: &RunState) -> String {
    let current =
        status.loads.iter().filter_map(|load| Some(format!("; load {}: {}", load.name, load.describe_recent()?)));
    current.collect()
}

/// Returns a table with the columns of `kubectl get soakruns`. While a run sends a load, it also has the current figures of the first one.
fn format_list(runs: &[Value], all_namespaces: bool, is_wide: bool, now: DateTime<Utc>) -> String {
    let mut runs = runs.to_vec();
    for run in &mut runs {
        stored::upgrade_object(run);
    }
    let columns = [
        ("NAMESPACE", "/metadata/namespace", all_namespaces),
        ("NAME", "/metadata/name", true),
        ("PHASE", "/status/phase", true),
        ("CYCLES", "/status/progress", true),
        ("SUCCEEDED", "/status/cycles/succeeded", true),
        ("FAILED", "/status/cycles/failed", true),
        ("CURRENT STEP", "/status/currentStep", true),
        ("REASON", "/status/reason", true),
        ("LOAD", "/status/loads/0/current", runs.iter().any(|run| run.pointer("/status/loads/0/current").is_some())),
        ("SUCCESS RATE", "/status/successRate", is_wide),
        ("ALERTS", "/status/alerts/summary", is_wide),
        ("AGE", "/metadata/creationTimestamp", true),
        ("MESSAGE", "/status/message", is_wide),
    ];
    let columns: Vec<_> = columns.into_iter().filter(|(_, _, is_shown)| *is_shown).collect();
    let cell = |run: &Value, name: &str, path: &str| match run.pointer(path) {
        Some(Value::String(time)) if name == "AGE" => time.parse().map_or_else(|_| "-".into(), |time| age(time, now)),
        Some(Value::String(text)) if !text.is_empty() => text.clone(),
        None | Some(Value::Null | Value::String(_)) => "-".to_owned(),
        _ if ["SUCCEEDED", "FAILED"].contains(&name) && run.pointer("/status/plan").is_some() => "-".to_owned(),
        Some(value) => value.to_string(),
    };
    let mut runs = Vec::from_iter(&runs);
    // RFC 3339 times in UTC have the order of their text.
    runs.sort_by_key(|&run| ["namespace", "creationTimestamp", "name"].map(|field| run["metadata"][field].as_str()));
    let rows: Vec<Vec<String>> =
        runs.iter().map(|run| columns.iter().map(|(name, path, _)| cell(run, name, path)).collect()).collect();
    format_table(&columns.iter().map(|(name, ..)| *name).collect::<Vec<_>>(), &rows)
}

/// Prints one run.
pub async fn get(cluster: &Cluster, name: &str, format: Option<OutputFormat>) -> Result<ExitCode, CliError> {
    let Some(format) = format else {
        let run = cluster.get_run(name).await?;
        print_styled(&Box::pin(view(cluster, run)).await)?;
        return Ok(ExitCode::SUCCESS);
    };
    let run = cluster.raw_runs(false).get_opt(name).await.map_err(cluster::ClusterError::from)?;
    let run = to_json(run.ok_or_else(|| cluster.not_found("soakruns", name))?)?;
    match format {
        OutputFormat::Json => print_data(&run, DataFormat::Json)?,
        OutputFormat::Yaml => print_data(&run, DataFormat::Yaml)?,
        OutputFormat::Name => print(&resource_name(&run))?,
        OutputFormat::Wide => print(&format_list(&[run], false, true, clock::now()))?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Shows one run until it has finished.
pub async fn watch(cluster: &Cluster, name: &str) -> Result<ExitCode, CliError> {
    let (screen, mut printed) = (Screen::open()?, String::new());
    wait::follow(cluster, name, async |run| {
        let status = run.status.clone().unwrap_or_default();
        if let Some(screen) = &screen {
            return screen.show(&Box::pin(view(cluster, run.clone())).await, status.phase.is_final());
        }
        let step =
            if status.current_step.is_empty() { String::new() } else { format!(", step {}", status.current_step) };
        let line = format!("{}{step}{}\n", wait::progress(&status), current_loads(&status));
        if line != printed {
            print_streamed(&line)?;
            printed = line;
        }
        Ok(())
    })
    .await?;
    Ok(ExitCode::SUCCESS)
}

async fn view(cluster: &Cluster, run: SoakRun) -> String {
    let injections = cluster.injections(&run.uid().unwrap_or_default()).await;
    // Without the resolved spec, only the phases that have not started are missing.
    let run = cluster.resolve_run(run.clone()).await.unwrap_or(run);
    let text = format_run(&run, injections.as_deref().unwrap_or_default(), clock::now(), screen::width());
    match injections {
        Ok(_) => text,
        Err(error) => format!("{text}\nInjections are not shown: {}\n", clean(&error.to_string())),
    }
}

/// Row of the view: name, state, time and details.
struct Row {
    depth: usize,
    name: String,
    state: String,
    time: String,
    details: String,
}

/// Returns a view of a run, with colors. Wraps long messages to fit into `columns`.
fn format_run(run: &SoakRun, injections: &[FailureInjection], now: DateTime<Utc>, columns: Option<usize>) -> String {
    let status = run.status.clone().unwrap_or_default();
    let mut text = String::new();
    for (name, value) in summary(run, &status, now) {
        if !value.is_empty() {
            let value = screen::wrap(&clean(&value), 14, columns);
            let style = match name {
                "Phase" if status.lacks_verdict() => AnsiColor::Magenta.on_default(),
                "Phase" => style(status.phase.as_str()),
                _ => Style::new(),
            };
            // Writing to a string doesn't fail.
            let _ = writeln!(text, "{:<14}{style}{value}{style:#}", format!("{name}:"));
        }
    }
    let summary = soak_api::records::SummaryRecord::from_status(soak_api::records::RunRef::default(), &status);
    let missing = soak_findings::find_missing_parts(&summary, &[]);
    let lines = findings::lines(&status.findings.iter().cloned().chain(missing).collect::<Vec<_>>());
    for line in lines.into_iter().chain(findings::warning_lines(&status.warnings)) {
        let _ = writeln!(text, "{}", format_line(&clean(&line), columns));
    }
    let section = if status.phase.is_final() { None } else { status.current_section.as_ref() };
    let cycle = section.map(|section| section.cycle.to_string());
    let is_current = |injection: &&FailureInjection| {
        let is_active = injection.status.as_ref().is_none_or(|status| !status.phase.is_final());
        is_active || (cycle.is_some() && injection.labels().get(label::CYCLE) == cycle.as_ref())
    };
    let alerts = status.alerts.iter().flat_map(|alerts| &alerts.items);
    let alerts = alerts.filter(|alert| status.phase.is_final() || alert.state != AlertState::Resolved);
    let alerts = alerts.map(|alert| Row {
        depth: 1,
        name: format!("{}/{}", alert.monitor, alert.alert),
        state: format!("{:?}", alert.state),
        time: elapsed(alert.fired_at.unwrap_or(alert.since), alert.resolved_at.unwrap_or(now)),
        details: [&*alert.subject, &*alert.cause]
            .into_iter()
            .filter(|it| !it.is_empty())
            .collect::<Vec<_>>()
            .join(": "),
    });
    let checks = status.check_results().iter().map(|check| Row {
        depth: 1,
        name: check.status.name.clone(),
        state: check.status.outcome.as_str().into(),
        time: String::new(),
        details: check.status.message.clone(),
    });
    let groups = [
        section.map_or_default(|section| section_rows(run, section, now)),
        with_title(
            "Injections",
            injections.iter().filter(is_current).map(|injection| injection_row(injection, now)).collect(),
        ),
        with_title("Loads", status.loads.iter().map(load_row).collect()),
        with_title("Alerts", alerts.collect()),
        with_title("Checks", checks.collect()),
    ];
    let all = || groups.iter().flatten();
    let width = |text: &str| text.chars().count();
    let names = all().map(|row| width(&clean(&row.name)) + 2 * row.depth).max().unwrap_or(0);
    let state_width = all().map(|row| width(&row.state)).max().unwrap_or(0);
    let times = all().map(|row| width(&row.time)).max().unwrap_or(0);
    for group in groups.iter().filter(|group| !group.is_empty()) {
        text.push('\n');
        for Row { depth, name, state, time, details } in group {
            let (style, name) = (style(state), clean(name));
            let details = screen::wrap(&clean(details), names + state_width + times + 6, columns);
            let (indent, name_width, rest) = (2 * depth, names - 2 * depth, state_width - width(state));
            let row = format!(
                "{:indent$}{name:name_width$}  {style}{state}{style:#}{:rest$}  {time:times$}  {details}",
                "", ""
            );
            let _ = writeln!(text, "{}", row.trim_end());
        }
    }
    text
}

/// Wraps a line, and keeps its indentation.
fn format_line(line: &str, columns: Option<usize>) -> String {
    let indent = line.len() - line.trim_start().len();
    format!("{}{}", &line[..indent], screen::wrap(line.trim_start(), indent, columns))
}

/// Returns the fields at the top of the view.
fn summary(run: &SoakRun, status: &RunState, now: DateTime<Utc>) -> [(&'static str, String); 10] {
    let attempt = if status.attempt > 1 { format!(" (attempt {})", status.attempt) } else { String::new() };
    let counts = &status.cycles;
    let inconclusive =
        if counts.inconclusive > 0 { format!(", {} inconclusive", counts.inconclusive) } else { String::new() };
    let last_failure = status.recent_cycles.iter().rev().find(|cycle| !cycle.reason.is_empty());
    let roles = status.roles.iter().map(|(role, cluster)| format!("{role} is {cluster}"));
    let end = status.finished_at.unwrap_or(now);
    [
        ("Run", format!("{}/{}", run.namespace().unwrap_or_default(), run.name_any())),
        (
            "Phase",
            format!("{}{}{attempt}", status.phase.as_str(), if status.lacks_verdict() { " (No verdict)" } else { "" }),
        ),
        (
            "Message",
            [&*status.reason, &*status.message]
                .into_iter()
                .filter(|it| !["", Reason::Running.as_str()].contains(it))
                .collect::<Vec<_>>()
                .join(": "),
        ),
        (
            "Cycles",
            if status.progress.is_empty() {
                String::new()
            } else if status.test_plan.is_some() {
                // A cycle of a test can succeed although the test fails.
                status.progress.clone()
            } else {
                format!("{}, {} succeeded, {} failed{inconclusive}", status.progress, counts.succeeded, counts.failed)
            },
        ),
        (
            "Success rate",
            if status.test_plan.is_some() {
                String::new()
            } else {
                status.success_rate.replace(" (", " (confidence interval ")
            },
        ),
        ("Duration", status.started_at.map_or_default(|started| elapsed(started, end))),
        ("Remaining", remaining::describe(&run.spec, status, now).unwrap_or_default()),
        (
            "Next cycle",
            status.next_cycle_at.filter(|at| *at > now).map_or_default(|at| format!("in {}", elapsed(now, at))),
        ),
        ("Roles", roles.collect::<Vec<_>>().join(", ")),
        ("Last failure", last_failure.map_or_default(|cycle| format!("cycle {}: {}", cycle.number, cycle.reason))),
    ]
}

/// Returns the current section with its phases. Only phases that have not succeeded have their steps.
fn section_rows(run: &SoakRun, section: &SectionStatus, now: DateTime<Utc>) -> Vec<Row> {
    let name = match section.section {
        SectionKind::Setup => "Setup".to_owned(),
        SectionKind::Cycle => format!("Cycle {}", section.cycle),
        SectionKind::Cleanup => "Cleanup".to_owned(),
    };
    let mut rows = vec![Row {
        depth: 0,
        name,
        state: section.outcome.map_or("Running", |outcome| outcome.as_str()).to_owned(),
        time: elapsed(section.started_at, section.finished_at.unwrap_or(now)),
        details: if section.finished_at.is_none() { deadline(Some(section.deadline), now) } else { String::new() },
    }];
    for phase in &section.phases {
        let attempt = if phase.attempt > 1 { format!("attempt {}, ", phase.attempt) } else { String::new() };
        let details = match &phase.failure {
            Some(failure) => format!("{}: {}", failure.reason, failure.message),
            None if phase.finished_at.is_none() => deadline(phase.deadline, now),
            None => String::new(),
        };
        rows.push(Row {
            depth: 1,
            name: phase.name.clone(),
            state: phase.outcome.map_or("Running", |outcome| outcome.as_str()).to_owned(),
            time: elapsed(phase.first_started_at, phase.finished_at.unwrap_or(now)),
            details: format!("{attempt}{details}"),
        });
        if phase.outcome.is_none_or(|outcome| outcome != soak_api::checkpoint::Outcome::Succeeded) {
            rows.extend(phase.steps.iter().map(|step| step_row(step, now)));
        }
    }
    let is_known = |name: &str| section.phases.iter().any(|phase: &PhaseStatus| phase.name == name);
    let waiting =
        run.spec.phases.iter().filter(|phase| section.section == SectionKind::Cycle && !is_known(&phase.name));
    if section.outcome.is_none() {
        rows.extend(waiting.map(|phase| Row {
            depth: 1,
            name: phase.name.clone(),
            state: "Waiting".to_owned(),
            time: String::new(),
            details: String::new(),
        }));
    }
    rows
}

fn step_row(step: &StepStatus, now: DateTime<Utc>) -> Row {
    let state = if step.state == StepState::Active { "Running".to_owned() } else { format!("{:?}", step.state) };
    let attempt = if step.attempt > 1 { format!("attempt {}", step.attempt) } else { String::new() };
    let retry = step.retry_at.filter(|at| step.state == StepState::Waiting && *at > now);
    let retry = retry.map_or_default(|at| format!("retry in {}", elapsed(now, at)));
    let pod = match &step.pod {
        Some(pod) if step.state.is_live() => format!("pod {pod}"),
        _ => String::new(),
    };
    let parts = [attempt, retry, pod, step.reason.to_string(), step.message.clone()];
    Row {
        depth: 2,
        name: step.name.clone(),
        state,
        time: step.started_at.map_or_default(|started| elapsed(started, step.finished_at.unwrap_or(now))),
        details: parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", "),
    }
}

fn load_row(load: &LoadStatus) -> Row {
    let (total, workers) = (load.totals.total(), load.active_workers());
    let state = match &load.activation {
        None => "Finished",
        Some(activation) if activation.paused_at.is_some() => "Suspended",
        Some(_) if workers == 0 => "Waiting",
        Some(_) => "Running",
    };
    let current = load.describe_recent().map(|current| format!("{current}; {workers} of {} workers; ", load.workers));
    let details = format!("{}{} of {} requests failed", current.unwrap_or_default(), total.failures, total.requests);
    Row { depth: 1, name: load.name.clone(), state: state.into(), time: String::new(), details }
}

fn injection_row(injection: &FailureInjection, now: DateTime<Utc>) -> Row {
    let status = injection.status.clone().unwrap_or_default();
    let is_waiting = !status.phase.is_final() && status.revert_started_at.is_none();
    let revert =
        status.deadline.filter(|at| is_waiting && *at > now).map(|at| format!("reverted in {}", elapsed(now, at)));
    let message = if status.phase.is_active() { String::new() } else { status.message };
    let parts = [status.fault, status.target_summary, revert.unwrap_or_default(), message];
    Row {
        depth: 1,
        name: injection.name_any(),
        state: status.phase.as_str().to_owned(),
        time: status.injected_at.map_or_default(|at| elapsed(at, status.finished_at.unwrap_or(now))),
        details: parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", "),
    }
}

/// Adds a title above the rows. An empty group has no title.
fn with_title(title: &str, mut rows: Vec<Row>) -> Vec<Row> {
    if !rows.is_empty() {
        let (state, time, details) = (String::new(), String::new(), String::new());
        rows.insert(0, Row { depth: 0, name: title.to_owned(), state, time, details });
    }
    rows
}

fn deadline(at: Option<DateTime<Utc>>, now: DateTime<Utc>) -> String {
    at.map_or_default(|at| format!("times out in {}", elapsed(now, at)))
}

/// Escapes text from the cluster, which could control the terminal or forge a row.
pub fn clean(text: &str) -> String {
    printable(&text.replace('\n', " "))
}

/// Returns the color of a state.
fn style(state: &str) -> Style {
    match state {
        "Succeeded" | "Recovered" => AnsiColor::Green.on_default(),
        "Failed" | "Aborted" | "Firing" => AnsiColor::Red.on_default(),
        "Inconclusive" | "Injecting" | "Injected" | "Reverting" | "Recovering" | "Stopping" | "Stopped" => {
            AnsiColor::Yellow.on_default()
        }
        "Running" | "SettingUp" | "CleaningUp" => AnsiColor::Cyan.on_default(),
        "Waiting" | "Skipped" | "Pending" => Style::new().dimmed(),
        _ => Style::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::{
        checkpoint::{CycleCounts, CycleSummary, Outcome, RunPhase},
        status::injection::{FailureInjectionStatus, InjectionPhase},
    };

    fn at(minute: u32, second: u32) -> DateTime<Utc> {
        format!("2026-01-01T00:{minute:02}:{second:02}Z").parse().unwrap()
    }

    fn run() -> SoakRun {
        let step = json!({"name": "s", "sleep": {"duration": "1s"}});
        let mut run: SoakRun = serde_json::from_value(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "nightly", "namespace": "team"},
            "spec": {"serviceAccountName": "soak", "cycles": 10, "cooldown": "10s", "phases": [
                {"name": "prepare", "steps": [step]}, {"name": "restart", "steps": [step]}, {"name": "verify", "steps": [step]},
            ]},
        }))
        .unwrap();
        let phase = |name: &str, outcome: Option<Outcome>, steps: Vec<StepStatus>| PhaseStatus {
            name: name.into(),
            attempt: 1,
            first_started_at: at(9, 0),
            started_at: at(9, 0),
            deadline: None,
            finished_at: outcome.map(|_| at(9, 20)),
            outcome,
            failure: None,
            was_suspended: false,
            delayed_at: None,
            must_stop: false,
            had_outage: false,
            steps,
        };
        let step = |name: &str, state, pod: Option<&str>| StepStatus {
            name: name.into(),
            state,
            attempt: 1,
            pod: pod.map(Into::into),
            started_at: Some(at(9, 20)),
            ..StepStatus::default()
        };
        let steps =
            vec![step("load", StepState::Active, Some("load-1")), step("\x1b[2Jroll", StepState::Waiting, None)];
        run.status = Some(RunState {
            phase: RunPhase::Running,
            attempt: 2,
            started_at: Some(at(0, 0)),
            progress: "7/10".into(),
            cycles: CycleCounts { completed: 7, succeeded: 6, failed: 1, ..CycleCounts::default() },
            recent_cycles: vec![CycleSummary {
                failure: None,
                number: 7,
                outcome: Outcome::Failed,
                reason: "Timeout: too slow".into(),
                started_at: at(8, 0),
                duration_milliseconds: 50_000,
                digest: String::new(),
            }],
            current_section: Some(SectionStatus {
                loads: None,
                cpu: std::collections::BTreeMap::new(),
                section: SectionKind::Cycle,
                cycle: 8,
                started_at: at(9, 0),
                deadline: at(19, 30),
                phases: vec![
                    phase("prepare", Some(Outcome::Succeeded), vec![step("hidden", StepState::Succeeded, None)]),
                    phase("restart", None, steps),
                ],
                outcome: None,
                failure: None,
                finished_at: None,
            }),
            ..RunState::default()
        });
        run
    }

    fn plain(text: &str) -> String {
        anstream::adapter::strip_str(text).to_string()
    }

    #[test]
    fn view_shows_progress_steps_and_injections() {
        let status = FailureInjectionStatus {
            phase: InjectionPhase::Injected,
            fault: "podKill".into(),
            target_summary: "Pod db/etcd-0".into(),
            injected_at: Some(at(9, 25)),
            deadline: Some(at(9, 45)),
            ..FailureInjectionStatus::default()
        };
        let injection = FailureInjection {
            status: Some(status),
            ..FailureInjection::new("kill", soak_api::FailureInjectionSpec::default())
        };
        let text = plain(&format_run(&run(), &[injection], at(9, 30), None));
        let expected = "\
Run:          team/nightly
Phase:        Running (attempt 2)
Cycles:       7/10, 6 succeeded, 1 failed
Duration:     9 min 30 s
Remaining:    about 2 min 30 s
Last failure: cycle 7: Timeout: too slow

Cycle 8            Running    30 s  times out in 10 min
  prepare          Succeeded  20 s
  restart          Running    30 s
    load           Running    10 s  pod load-1
    \\u001b[2Jroll  Waiting    10 s
  verify           Waiting

Injections
  kill             Injected   5 s   podKill, Pod db/etcd-0, reverted in 15 s
";
        assert_eq!(text, expected, "{text}");
    }

    #[test]
    fn finished_run_has_no_remaining_time_and_no_steps() {
        let mut run = run();
        let status = run.status.as_mut().unwrap();
        (status.phase, status.finished_at) = (RunPhase::Failed, Some(at(10, 0)));
        (status.reason, status.message) = ("CriteriaNotMet".into(), "1 of 10 cycles failed".into());
        let text = plain(&format_run(&run, &[], at(30, 0), None));
        assert!(
            text.contains("Message:      CriteriaNotMet: 1 of 10 cycles failed\n")
                && text.contains("Duration:     10 min\n"),
            "{text}"
        );
        assert!(!text.contains("Remaining") && !text.contains("restart"), "{text}");
    }

    #[test]
    fn list_has_columns_of_kubectl() {
        let run = json!({
            "metadata": {"name": "a", "namespace": "n", "creationTimestamp": "2026-01-01T00:00:00Z"},
            "status": {"phase": "Running", "progress": "1/2", "cycles": {"succeeded": 1, "failed": 0}},
        });
        let text = format_list(&[run.clone(), json!({"metadata": {"name": "new"}})], false, false, at(5, 0));
        let cells = |line: usize| {
            text.lines().nth(line).unwrap().split("   ").map(str::trim).filter(|it| !it.is_empty()).collect::<Vec<_>>()
        };
        assert_eq!(cells(0), ["NAME", "PHASE", "CYCLES", "SUCCEEDED", "FAILED", "CURRENT STEP", "REASON", "AGE"]);
        assert_eq!(cells(2), ["a", "Running", "1/2", "1", "0", "-", "-", "5m"]);
        assert_eq!(cells(1), ["new", "-", "-", "-", "-", "-", "-", "-"]);
        assert!(format_list(&[run], true, true, at(5, 0)).starts_with("NAMESPACE   NAME"));
    }

    /// The subject of an alert contains labels from a server.
    #[test]
    fn alert_does_not_control_terminal() {
        let alert = json!({"monitor": "m", "alert": "A", "subject": "\x1b]52;c;YQ==", "cause": "\x1b[2J",
            "severity": "Warning", "policy": "Record", "state": "Firing", "since": at(0, 0)});
        let mut run = run();
        run.status.as_mut().unwrap().alerts = serde_json::from_value(json!({"items": [alert]})).unwrap();
        assert!(format_run(&run, &[], at(9, 30), None).contains(r"\u001b]52;c;YQ==: \u001b[2J"));
    }
}
