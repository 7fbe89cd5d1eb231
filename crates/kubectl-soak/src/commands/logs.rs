//! Logs of steps, from running pods and from records.

use std::{
    collections::{HashMap, HashSet},
    fmt::Write,
    pin::pin,
    process::ExitCode,
    time::Duration,
};

use futures::{AsyncBufReadExt, AsyncReadExt, StreamExt, TryStreamExt, future, stream, stream::BoxStream};
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, ResourceExt, api::LogParams};

use super::{arguments::LogOptions, results::Source as Results};
use crate::{
    cluster::Cluster,
    error::CliError,
    output::print::{print, print_streamed, warn},
    report::{RunRecords, missing_lines, sentences::evidence},
};
use soak_api::{
    RunState, SoakRun, SoakRunSpec,
    checkpoint::{Outcome, SectionKind, StepState},
    names::label,
    records::{CycleRecord, StepRecord},
};
use soak_store::RecordPart;

/// Time between two attempts to read the log of a container that has not started.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum length of a line in bytes. Longer lines are split.
const MAX_LINE: u64 = 1 << 20;

/// Pod of a running step.
#[derive(Clone)]
struct StepPod {
    name: String,
    /// Cycle, phase and name of the step.
    title: String,
}

/// Origin of the printed log of a pod.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Pod,
    Record,
}

/// Prints the logs that the options select.
pub async fn print_logs(cluster: &Cluster, options: &LogOptions) -> Result<ExitCode, CliError> {
    let run = cluster.get_run(&options.run).await?;
    if let Some(step) = options.step.as_deref().filter(|_| options.attempt.is_none()) {
        check_step(&cluster.resolve_run(run.clone()).await.unwrap_or_else(|_| run.clone()).spec, step)?;
    }
    let pods = run.status.as_ref().map_or_default(|status| running_pods(status, options));
    if options.follow && !is_finished(&run) {
        Box::pin(follow(cluster, &run, options)).await?;
    } else if options.failed || options.cycle.is_some() || options.attempt.is_some() || pods.is_empty() {
        print_recorded(Results::Cluster(cluster), options).await?;
    } else {
        let mut lines = stream::iter(pods).flat_map(|pod| read_log(cluster.api(), pod, options));
        while let Some((pod, line)) = lines.next().await {
            print_line(&pod.title, &line.unwrap_or_else(|error| format!("failed to read the log: {error}")))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Prints the selected logs from the records.
pub(super) async fn print_recorded(results: Results<'_>, options: &LogOptions) -> Result<(), CliError> {
    let records = results.records(&options.run, options.attempt).await?;
    print(&format_recorded(&records, options).map_err(CliError::NoRecords)?)
}

fn is_finished(run: &SoakRun) -> bool {
    run.status.as_ref().is_some_and(|status| status.phase.is_final() && status.rerun_token == run.spec.rerun_token)
}

/// Returns whether the path of a step contains the parts that the user has given.
fn is_selected(path: &str, selection: Option<&str>) -> bool {
    selection.is_none_or(|selection| format!("/{path}/").contains(&format!("/{selection}/")))
}

/// Checks that the selection matches at least one step. Accepts any selection if the template is not resolved yet.
fn check_step(spec: &SoakRunSpec, selection: &str) -> Result<(), CliError> {
    let phases = spec.phases.iter().map(|phase| (phase.name.as_str(), &phase.steps));
    let mut paths = Vec::new();
    for (phase, steps) in [("setup", &spec.setup)].into_iter().chain(phases).chain([("cleanup", &spec.cleanup)]) {
        for step in steps {
            let path = format!("{phase}/{}", step.name);
            paths.extend(step.parallel.iter().map(|member| format!("{path}/{}", member.name)));
            // The names of the items are not in the spec.
            if step.for_each.is_some() && is_selected(selection, Some(&step.name)) {
                return Ok(());
            }
            paths.extend(step.parallel.is_empty().then_some(path));
        }
    }
    if paths.is_empty() || paths.iter().any(|path| is_selected(path, Some(selection))) {
        return Ok(());
    }
    Err(CliError::NoStep(format!("step {selection} does not exist; must be one of {}", paths.join(", "))))
}

fn title(section: SectionKind, cycle: u32, path: &str) -> String {
    if section == SectionKind::Cycle { format!("cycle {cycle} {path}") } else { path.to_owned() }
}

fn print_line(title: &str, line: &str) -> Result<(), CliError> {
    // Control characters are escaped, and logs often contain tabs.
    print_streamed(&format!("[{title}] {}\n", line.trim_end_matches(['\r', '\n']).replace('\t', "    ")))
}

/// Returns the pods of the selected steps that are running.
fn running_pods(status: &RunState, options: &LogOptions) -> Vec<StepPod> {
    let Some(section) = &status.current_section else { return Vec::new() };
    let steps = section.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
    // The user may have no access to the other clusters of the run.
    let steps = steps.filter(|(_, step)| step.cluster.is_none() && step.state.is_live());
    steps
        .filter_map(|(phase, step)| {
            let path = format!("{}/{}", phase.name, step.name);
            let name = step.pod.clone().filter(|_| is_selected(&path, options.step.as_deref()))?;
            Some(StepPod { name, title: title(section.section, section.cycle, &path) })
        })
        .collect()
}

/// Returns the latest sections that have finished, with their run attempt.
fn finished_sections(run: &SoakRun) -> Vec<(u32, RecordPart)> {
    let Some(status) = &run.status else { return Vec::new() };
    let setup = (status.setup_completed || status.phase.is_final()).then_some(RecordPart::Setup);
    let cycles = status.recent_cycles.iter().map(|cycle| RecordPart::Cycle(cycle.number));
    let cleanup = status.cleanup_completed.then_some(RecordPart::Cleanup);
    setup.into_iter().chain(cycles).chain(cleanup).map(|part| (status.attempt, part)).collect()
}

/// Prints the logs of a run until it has finished. Short steps can end before their pod is read, so their logs come from the records.
async fn follow(cluster: &Cluster, run: &SoakRun, options: &LogOptions) -> Result<(), CliError> {
    let mut runs = pin!(cluster.watch_run(&options.run));
    let mut errors = super::wait::watch_errors(cluster, &options.run);
    let mut lines = stream::SelectAll::<BoxStream<'static, (StepPod, Result<String, String>)>>::new();
    let mut sections: HashSet<_> = finished_sections(run).into_iter().collect();
    let (mut opened, mut sources, mut has_ended) = (HashSet::new(), HashMap::new(), false);
    loop {
        let found = tokio::select! {
            biased;
            Some((pod, line)) = lines.next() => {
                match line {
                    Ok(line) if *sources.entry(pod.name).or_insert(Source::Pod) == Source::Pod => print_line(&pod.title, &line)?,
                    Ok(_) => {}
                    Err(error) => warn(format_args!("warning: failed to read the log of {}: {error}", pod.title)),
                }
                continue;
            }
            found = runs.next(), if !has_ended => found,
            else => return Ok(()),
        };
        let run = match found {
            Some(Ok(Some(run))) => run,
            Some(Err(error)) => {
                errors.record(&error)?;
                continue;
            }
            Some(Ok(None)) | None => {
                has_ended = true;
                continue;
            }
        };
        errors.clear();
        for (_, part) in finished_sections(&run).into_iter().filter(|section| sections.insert(*section)) {
            match cluster.read_section(&run, part).await {
                Ok(record) => record.map_or(Ok(()), |record| print_missed(&record, options, &mut sources))?,
                Err(error) => warn(format_args!("warning: logs of short steps can be missing: {error}")),
            }
        }
        let pods = run.status.iter().flat_map(|status| running_pods(status, options));
        lines.extend(
            pods.filter(|pod| opened.insert(pod.name.clone())).map(|pod| read_log(cluster.api(), pod, options)),
        );
        has_ended = is_finished(&run);
    }
}

/// Prints the recorded logs of the steps whose pod has not delivered a line.
fn print_missed(
    record: &CycleRecord,
    options: &LogOptions,
    sources: &mut HashMap<String, Source>,
) -> Result<(), CliError> {
    for (title, step, log) in recorded_logs(record, options) {
        if step.pod.clone().is_none_or(|pod| *sources.entry(pod).or_insert(Source::Record) == Source::Record) {
            log.lines().try_for_each(|line| print_line(&title, line))?;
        }
    }
    Ok(())
}

/// Returns the lines of a step's container.
fn read_log(
    pods: Api<Pod>,
    pod: StepPod,
    options: &LogOptions,
) -> BoxStream<'static, (StepPod, Result<String, String>)> {
    let (name, follow, tail_lines) = (pod.name.clone(), options.follow, options.tail.map(i64::from));
    let opened = async move {
        loop {
            // Without a name, the API server rejects pods with several containers.
            let Some(found) = pods.get_opt(&name).await? else { return Ok(None) };
            let declared = found.annotations().get(label::CONTAINERS).and_then(|names| names.split(',').next());
            let first = || Some(found.spec.as_ref()?.containers.first()?.name.as_str());
            let container = declared.or_else(first).map(str::to_owned);
            match pods.log_stream(&name, &LogParams { container, follow, tail_lines, ..LogParams::default() }).await {
                Ok(log) => return Ok(Some(Box::pin(log))),
                // The container has not started yet.
                Err(kube::Error::Api(status)) if status.code == 400 && follow => tokio::time::sleep(RETRY_DELAY).await,
                Err(kube::Error::Api(status)) if status.code == 404 => return Ok(None),
                Err(error) => return Err(error),
            }
        }
    };
    let lines = stream::once(opened).flat_map(|log: kube::Result<_>| match log {
        // `lines` would fail on a byte that is not UTF-8.
        Ok(Some(log)) => stream::try_unfold(log, |mut log| async move {
            let mut line = Vec::new();
            let length = (&mut log).take(MAX_LINE).read_until(b'\n', &mut line).await?;
            Ok::<_, std::io::Error>((length > 0).then(|| (String::from_utf8_lossy(&line).into_owned(), log)))
        })
        .map_err(|error| error.to_string())
        .boxed(),
        Ok(None) => stream::empty().boxed(),
        Err(error) => stream::once(future::ready(Err(error.to_string()))).boxed(),
    });
    lines.map(move |line| (pod.clone(), line)).boxed()
}

/// Returns the title, the record and the log of each selected step of a section.
fn recorded_logs<'a>(section: &'a CycleRecord, options: &LogOptions) -> Vec<(String, &'a StepRecord, String)> {
    let mut logs = Vec::new();
    for (phase, step) in section.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step))) {
        let path = format!("{}/{}", phase.name, step.name);
        let Some(log) = step.log.as_ref().filter(|log| !log.text.is_empty()) else { continue };
        let has_failed = step.outcome == Some(Outcome::Failed) || step.state == StepState::Failed;
        if !is_selected(&path, options.step.as_deref()) || (options.failed && !has_failed) {
            continue;
        }
        let omitted = missing_lines(log);
        let lines: Vec<&str> = omitted.into_iter().chain(log.text.trim_end().lines()).collect();
        let first = options.tail.map_or(0, |tail| lines.len().saturating_sub(tail as usize));
        logs.push((title(section.section, section.cycle, &path), step, lines[first..].join("\n")));
    }
    logs
}

/// Returns the evidence of a section, unless the user has selected a step.
fn format_evidence(section: &str, blocks: &[evidence::Block], options: &LogOptions) -> String {
    let format_block = |evidence::Block { title, text }: &evidence::Block| {
        let lines: Vec<&str> = text.lines().collect();
        let first = options.tail.map_or(0, |tail| lines.len().saturating_sub(tail as usize));
        format!("==> {section}: {title} <==\n{}\n\n", lines[first..].join("\n").replace('\t', "    "))
    };
    blocks.iter().filter(|_| options.step.is_none()).map(format_block).collect()
}

/// Returns the recorded logs: those of a cycle, or of all sections with failed steps, or of the latest section.
fn format_recorded(run: &RunRecords, options: &LogOptions) -> Result<String, String> {
    let format_section = |section: &CycleRecord| {
        let mut text = String::new();
        for (title, step, log) in recorded_logs(section, options) {
            let reason = if step.reason.is_empty() { String::new() } else { format!(" ({})", step.reason) };
            let _ = write!(text, "==> {title}{reason} <==\n{}\n\n", log.replace('\t', "    "));
        }
        let name = match section.section {
            SectionKind::Cycle => format!("cycle {}", section.cycle),
            SectionKind::Setup => "setup".to_owned(),
            SectionKind::Cleanup => "cleanup".to_owned(),
        };
        for load in section.loads.iter().filter(|load| is_selected(&load.name, options.step.as_deref())) {
            if let Some(exception) = &load.last_exception {
                let _ = write!(text, "==> {name}: last exception of load {} <==\n{exception}\n\n", load.name);
            }
        }
        text + &format_evidence(&name, &evidence::blocks(section.evidence.as_ref(), &section.monitors), options)
    };
    let is_requested = |section: &&CycleRecord| {
        options.cycle.is_none_or(|cycle| section.section == SectionKind::Cycle && section.cycle == cycle)
    };
    let mut logs: Vec<String> =
        run.sections().filter(is_requested).map(format_section).filter(|it| !it.is_empty()).collect();
    // A failed check needs no failed section.
    if let Some(summary) =
        run.summary.as_ref().filter(|_| options.cycle.is_none() && run.sections().all(|it| it.evidence.is_none()))
    {
        let text =
            format_evidence("end of the run", &evidence::blocks(summary.evidence.as_ref(), &summary.monitors), options);
        logs.extend(Some(text).filter(|text| !text.is_empty()));
    }
    if !options.failed {
        logs.drain(..logs.len().saturating_sub(1));
    }
    if logs.is_empty() {
        return Err(format!("no record of soakrun \"{}\" has a log that matches", run.run.name));
    }
    Ok(logs.concat())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::commands::arguments::Place;

    #[test]
    fn recorded_logs_are_selected() {
        let cycle = |number: u32, outcome: &str| -> CycleRecord {
            let step = json!({
                "name": "load", "state": outcome, "attempts": 1, "outcome": outcome,
                "log": {"text": format!("line {number}\n"), "truncated": number == 2, "bytes": 7},
            });
            let phase = json!({
                "name": "work", "attempts": 1, "startedAt": "2026-01-01T00:00:00Z", "outcome": outcome, "steps": [step],
            });
            serde_json::from_value(json!({
                "schema": "soak.dev/cycle-record/v1", "section": "Cycle", "cycle": number, "outcome": outcome,
                "run": {"name": "nightly", "namespace": "team", "uid": "u", "attempt": 1},
                "startedAt": "2026-01-01T00:00:00Z", "truncated": false,
                "environment": soak_api::records::Environment::default(), "phases": [phase],
            }))
            .unwrap()
        };
        let cycles = vec![cycle(1, "Failed"), cycle(2, "Failed"), cycle(3, "Succeeded")];
        let run = RunRecords { cycles, ..RunRecords::default() };
        let log = |step: Option<&str>, failed, cycle| {
            let (name, step) = (String::new(), step.map(Into::into));
            let options = LogOptions {
                run: name,
                step,
                follow: false,
                failed,
                cycle,
                attempt: None,
                tail: None,
                place: Place::default(),
            };
            format_recorded(&run, &options).unwrap_or_default()
        };
        assert_eq!(log(None, false, None), "==> cycle 3 work/load <==\nline 3\n\n");
        let failed = log(Some("work/load"), true, None);
        assert_eq!(
            failed,
            "==> cycle 1 work/load <==\nline 1\n\n==> cycle 2 work/load <==\n(earlier lines are not in the record)\nline 2\n\n"
        );
        assert!(log(None, false, Some(1)).contains("line 1"));
        assert_eq!((log(Some("work/other"), false, None), log(None, true, Some(3))), (String::new(), String::new()));
    }

    #[test]
    fn steps_are_selected_by_whole_parts_of_their_path() {
        let selected = |step| is_selected("check/sections/lint", Some(step));
        assert!(["check", "sections", "lint", "check/sections", "check/sections/lint"].into_iter().all(selected));
        assert!(!["lin", "check/lint", "work"].into_iter().any(selected));
    }
}
