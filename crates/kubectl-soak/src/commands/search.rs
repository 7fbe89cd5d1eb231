//! Commands that start, follow and control a search, and write its report.

use std::{
    path::{Path, PathBuf},
    pin::pin,
    process::ExitCode,
};

use clap::ArgGroup;
use futures::StreamExt;
use kube::{
    ResourceExt,
    api::{Patch, PatchParams},
    runtime::{WatchStreamExt, watcher},
};
use serde_json::{Value, json};

use super::{
    arguments::schedule_name,
    control::{FAILED, NO_VERDICT, write_files},
    scheduled_runs::ScheduledRuns,
    start,
};
use crate::{
    cluster::Cluster,
    error::CliError,
    input::manifest,
    output::print::{DataFormat, print, print_data},
    report,
};
use soak_api::{
    Duration, SoakSearch, SoakTemplate,
    status::search::{SearchPhase, SoakSearchStatus},
};

const PLURAL: &str = "soaksearches";

/// Options of `search`.
#[derive(Debug, clap::Args)]
#[command(group(ArgGroup::new("question").args(["first_bad", "minimal_faults", "capacity", "compare"])))]
pub(super) struct Options {
    /// Name of the template of the runs, or soakschedule/NAME for the runs of a schedule. Requires one of the four questions.
    #[arg(required_unless_present = "filename", requires = "question")]
    template: Option<String>,
    /// YAML or JSON file with the search and optionally its template, or - for standard input.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["template", "question", "set", "cycles"])]
    filename: Option<PathBuf>,
    /// Question for the first bad value of a parameter. The values are in order, from good to bad.
    #[arg(long, value_name = "NAME=VALUE,VALUE,...", value_parser = parse_first_bad)]
    first_bad: Option<Value>,
    /// Question for the smallest set of injections that causes the failure.
    #[arg(long)]
    minimal_faults: bool,
    /// Question for the highest value of a parameter with which a run succeeds.
    #[arg(long, value_name = "NAME=MIN..MAX", value_parser = parse_capacity)]
    capacity: Option<Value>,
    /// Question whether the second value of a parameter is slower than the first one.
    #[arg(long, value_name = "NAME=OLD,NEW", value_parser = parse_comparison, requires = "check")]
    compare: Option<Value>,
    /// Check of the template whose values are compared. Can be repeated.
    #[arg(long, value_name = "NAME", requires = "compare")]
    check: Vec<String>,
    /// Parameter that selects one of two copies of the system, so that both versions run at the same time.
    #[arg(long, value_name = "NAME", requires = "compare")]
    place_parameter: Option<String>,
    /// Parameter that is the same in all runs. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = start::parse_parameter)]
    set: Vec<(String, String)>,
    /// Number of cycles of each run. Defaults to that of the template.
    #[arg(long, value_name = "N")]
    cycles: Option<u32>,
    /// Maximum number of runs. Defaults to that in the file, or to 200.
    #[arg(long, value_name = "N")]
    max_runs: Option<u32>,
    /// Maximum duration of the search. Defaults to that in the file, or to 24h.
    #[arg(long, value_name = "DURATION")]
    max_duration: Option<Duration>,
    /// Name of the search. Defaults to a generated name, or to that in the file.
    #[arg(long)]
    name: Option<String>,
    /// Service account whose permissions the search uses. Defaults to that in the file or of the schedule, or to `default`.
    #[arg(long, value_name = "NAME")]
    service_account: Option<String>,
    /// Service account whose permissions the runs use. Defaults to that of the search.
    #[arg(long, value_name = "NAME", conflicts_with = "filename")]
    run_service_account: Option<String>,
    /// Print the manifest of the search instead of creating it.
    #[arg(long, conflicts_with_all = ["detach", "timeout", "report"])]
    dry_run: bool,
    /// Return after the search is created.
    #[arg(long, conflicts_with_all = ["timeout", "report"])]
    detach: bool,
    /// Maximum time to wait, such as 12h. The search continues afterwards.
    #[arg(long)]
    timeout: Option<Duration>,
    /// Directory for a report on the finished search.
    #[arg(long, value_name = "DIR")]
    report: Option<PathBuf>,
}

fn parse_first_bad(text: &str) -> Result<Value, String> {
    let found = text.split_once('=').filter(|(_, values)| values.contains(','));
    let (name, values) = found.ok_or("must have the form NAME=VALUE,VALUE,... with at least two values")?;
    Ok(json!({"parameter": name, "values": values.split(',').collect::<Vec<_>>()}))
}

fn parse_capacity(text: &str) -> Result<Value, String> {
    let parse = || {
        let (name, range) = text.split_once('=')?;
        let (min, max) = range.split_once("..")?;
        Some(json!({"parameter": name, "min": min.parse::<u32>().ok()?, "max": max.parse::<u32>().ok()?}))
    };
    parse().ok_or_else(|| "must have the form NAME=MIN..MAX with whole numbers, such as rate=100..5000".into())
}

fn parse_comparison(text: &str) -> Result<Value, String> {
    match text.split_once('=').map(|(name, values)| (name, values.split(',').collect::<Vec<_>>())) {
        Some((name, values)) if values.len() == 2 => {
            Ok(json!({"parameter": name, "baseline": values[0], "candidate": values[1]}))
        }
        _ => Err("must have the form NAME=OLD,NEW".into()),
    }
}

/// Returns whether an argument names a search, as in `soaksearch/NAME`.
pub(super) fn is_search(argument: &str) -> bool {
    let kinds = ["search", "soaksearch", PLURAL, "soaksearch.soak.dev", "soaksearches.soak.dev"];
    argument.split_once('/').is_some_and(|(kind, _)| kinds.contains(&kind))
}

impl Options {
    /// Returns the search. `scheduled` has its runs if the argument names a schedule.
    fn manifests(&self, scheduled: Option<ScheduledRuns>) -> Result<Manifests, CliError> {
        let Manifests { mut search, templates } = match &self.filename {
            Some(path) => from_file(path)?,
            None => Manifests { search: self.question(scheduled), templates: Vec::new() },
        };
        if let Some(runs) = self.max_runs {
            search["spec"]["maxRuns"] = runs.into();
        }
        if let Some(duration) = self.max_duration {
            search["spec"]["maxDuration"] = json!(duration);
        }
        Ok(Manifests { search: start::customize(search, self.name.clone(), self.service_account.clone()), templates })
    }

    fn question(&self, scheduled: Option<ScheduledRuns>) -> Value {
        let template = self.template.as_deref().unwrap_or_default();
        let ScheduledRuns { spec: mut run, account } = scheduled.unwrap_or_else(|| ScheduledRuns {
            spec: json!({"templateRef": {"name": template}}),
            account: "default".into(),
        });
        if !self.set.is_empty() {
            let mut parameters = run["parameters"].as_array().cloned().unwrap_or_default();
            parameters.retain(|parameter| self.set.iter().all(|(name, _)| parameter["name"] != **name));
            parameters.extend(self.set.iter().map(|(name, value)| json!({"name": name, "value": value})));
            run["parameters"] = parameters.into();
        }
        self.run_service_account.iter().for_each(|name| run["serviceAccountName"] = json!(name));
        self.cycles.iter().for_each(|cycles| run["cycles"] = json!(cycles));
        let comparison = self.compare.clone().map(|mut comparison| {
            comparison["checks"] = json!(self.check);
            self.place_parameter.iter().for_each(|name| comparison["placeParameter"] = json!(name));
            comparison
        });
        let mut spec = json!({"serviceAccountName": account, "runTemplate": {"spec": run}});
        for (field, question) in [
            ("firstBad", self.first_bad.clone()),
            ("minimalFaults", self.minimal_faults.then(|| json!({}))),
            ("capacity", self.capacity.clone()),
            ("comparison", comparison),
        ] {
            if let Some(question) = question {
                spec[field] = question;
            }
        }
        // The name of a search has at most 50 characters, of which the API server generates 5.
        let prefix: String = schedule_name(template).unwrap_or(template).chars().take(44).collect();
        let metadata = json!({"generateName": format!("{}-", prefix.trim_end_matches('.'))});
        json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSearch", "metadata": metadata, "spec": spec})
    }
}

/// Search with the templates in its file.
struct Manifests {
    search: Value,
    templates: Vec<Value>,
}

fn from_file(path: &Path) -> Result<Manifests, CliError> {
    let objects = manifest::read(&[path.to_owned()])?.into_iter().map(|it| start::without_server_fields(it.value));
    let (templates, others): (Vec<_>, Vec<_>) =
        objects.partition(|it| it["kind"] == "SoakTemplate" && it["metadata"]["name"].is_string());
    match <[Value; 1]>::try_from(others) {
        Ok([search])
            if search["kind"] == "SoakSearch" && ["metadata", "spec"].iter().all(|it| search[it].is_object()) =>
        {
            Ok(Manifests { search, templates })
        }
        _ => Err(CliError::InvalidRun(format!(
            "{} must contain one SoakSearch, and can contain its SoakTemplate; create other objects with `kubectl create -f`",
            path.display()
        ))),
    }
}

/// Creates a search, and follows it unless the options say otherwise.
pub(super) async fn start(cluster: &Cluster, options: Options) -> Result<ExitCode, CliError> {
    let scheduled = match options.template.as_deref().and_then(schedule_name) {
        Some(schedule) => Some(ScheduledRuns::read(cluster, schedule).await?),
        None => None,
    };
    let Manifests { search, templates } = options.manifests(scheduled)?;
    let (cluster, run) = (cluster.with_namespace_of(&search), &search["spec"]["runTemplate"]);
    if !templates.iter().any(|template| template["metadata"]["name"] == run["spec"]["templateRef"]["name"]) {
        start::check_template(&cluster, run).await?;
    }
    if options.dry_run {
        for template in &templates {
            print_data(template, DataFormat::Yaml)?;
            print("---\n")?;
        }
        return print_data(&search, DataFormat::Yaml).map(|()| ExitCode::SUCCESS);
    }
    for template in &templates {
        let name = cluster.with_namespace_of(template).apply::<SoakTemplate>(template).await?;
        print(&format!("soaktemplate.soak.dev/{name} applied\n"))?;
    }
    let name = cluster.create::<SoakSearch>(search).await?;
    print(&format!("soaksearch.soak.dev/{name} created\n"))?;
    if options.detach { Ok(ExitCode::SUCCESS) } else { wait(&cluster, &name, options.timeout, options.report).await }
}

/// Returns a search that is given as NAME or KIND/NAME.
async fn get(cluster: &Cluster, argument: &str) -> Result<SoakSearch, CliError> {
    let name = argument.rsplit('/').next().unwrap_or_default();
    let found = if name.is_empty() { None } else { cluster.api().get_opt(name).await.map_err(CliError::api)? };
    Ok(found.ok_or_else(|| cluster.not_found(PLURAL, name))?)
}

/// Prints the progress of a search until it has finished, and returns its exit code. Writes a report if a directory is given.
pub(super) async fn wait(
    cluster: &Cluster,
    name: &str,
    timeout: Option<Duration>,
    report: Option<PathBuf>,
) -> Result<ExitCode, CliError> {
    // The watch retries all errors, also those of a wrong name or missing permissions.
    let mut search = get(cluster, name).await?;
    let limit = timeout.map_or(std::time::Duration::MAX, Duration::as_std);
    let followed = tokio::time::timeout(limit, follow(cluster, &mut search)).await;
    if let Some(directory) = report {
        write_files(&directory, report::search::render_files(&search)?)?;
    }
    followed.map_err(|_| CliError::SearchNotFinished(search.name_any()))??;
    Ok(exit_code(&search.status.unwrap_or_default()).into())
}

async fn follow(cluster: &Cluster, search: &mut SoakSearch) -> Result<(), CliError> {
    let (name, mut printed) = (search.name_any(), String::new());
    let mut versions = pin!(watcher::watch_object(cluster.api::<SoakSearch>(), &name).default_backoff());
    let command = format!("kubectl soak wait search/{name} -n {}", cluster.namespace());
    let mut errors = super::watch_errors::WatchErrors::new(format!("the search {name}"), command);
    loop {
        let status = search.status.clone().unwrap_or_default();
        let line = progress(&status);
        if line != printed {
            print(&format!("{line}\n"))?;
            printed = line;
        }
        if status.phase.is_final() {
            return Ok(());
        }
        match versions.next().await {
            Some(Ok(Some(changed))) => {
                *search = changed;
                errors.clear();
            }
            Some(Ok(None)) | None => return Err(cluster.not_found(PLURAL, &name).into()),
            Some(Err(error)) => errors.record(&error)?,
        }
    }
}

/// Describes the progress of a search in one line.
fn progress(status: &SoakSearchStatus) -> String {
    let best = status.answer.as_ref().filter(|it| !status.phase.is_final() && !it.summary.is_empty());
    let parts = [
        Some(status.phase.as_str().to_owned()),
        (!status.runs.is_empty()).then(|| format!(", {} runs", status.progress)),
        best.map(|answer| format!(", so far {}", answer.summary)),
        (!status.message.is_empty()).then(|| format!(": {}", status.message)),
    ];
    parts.into_iter().flatten().collect::<String>().replace('\n', " ")
}

fn exit_code(status: &SoakSearchStatus) -> u8 {
    match status.phase {
        SearchPhase::Succeeded if status.answer.as_ref().is_some_and(|it| it.slower == Some(true)) => FAILED,
        SearchPhase::Succeeded => 0,
        _ => NO_VERDICT,
    }
}

/// Changes fields that control a search, and prints the result like kubectl.
pub(super) async fn control(cluster: &Cluster, name: &str, spec: Value, result: &str) -> Result<ExitCode, CliError> {
    let search = get(cluster, name).await?;
    let (name, phase) = (search.name_any(), search.status.unwrap_or_default().phase);
    if phase.is_final() {
        return Err(CliError::InvalidRun(format!("soaksearch \"{name}\" has already finished: {}", phase.as_str())));
    }
    let patch = Patch::Merge(json!({"spec": spec}));
    cluster.api::<SoakSearch>().patch_metadata(&name, &PatchParams::default(), &patch).await.map_err(CliError::api)?;
    print(&format!("soaksearch.soak.dev/{name} {result}\n")).map(|()| ExitCode::SUCCESS)
}

/// Writes the report on a search. Returns whether the search would have the exit code 0.
pub(super) async fn write_report(cluster: &Cluster, name: &str, directory: &Path) -> Result<bool, CliError> {
    let search = get(cluster, name).await?;
    write_files(directory, report::search::render_files(&search)?)?;
    Ok(exit_code(&search.status.unwrap_or_default()) == 0)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::{
        commands::arguments::{Arguments, ClusterCommand, Command},
        input::schema,
    };

    fn manifest(line: &str) -> Result<Value, String> {
        let words = ["kubectl-soak", "search", "--name=s"].into_iter().chain(line.split(' '));
        let parsed = Arguments::try_parse_from(words).map_err(|error| error.to_string())?;
        let Command::Cluster(ClusterCommand::Search(options)) = parsed.command else { unreachable!() };
        Ok(options.manifests(None).map(|it| it.search).unwrap())
    }

    #[test]
    fn options_of_each_question_make_valid_search() {
        for (line, field, expected) in [
            ("t --first-bad tag=1,2=b,3 --cycles 5", "/spec/firstBad/values", json!(["1", "2=b", "3"])),
            ("t --minimal-faults --set a=b", "/spec/runTemplate/spec/parameters/0/value", json!("b")),
            ("t --capacity rate=10..500 --max-duration 2h", "/spec/capacity/max", json!(500)),
            ("t --compare tag=1,2 --check p99 --place-parameter copy", "/spec/comparison/candidate", json!("2")),
        ] {
            let search = manifest(line).unwrap();
            assert_eq!((search.pointer(field), schema::check(&search)), (Some(&expected), Vec::new()), "{line}");
        }
        for (line, expected) in [
            ("t", "--first-bad"),
            ("t --minimal-faults --capacity rate=1..2", "cannot be used with"),
            ("t --capacity rate=1..2.5", "whole numbers"),
            ("t --compare tag=1,2", "--check"),
        ] {
            assert!(manifest(line).unwrap_err().contains(expected), "{line}");
        }
    }

    #[test]
    fn exit_code_shows_slower_candidate_and_missing_answer() {
        let code = |phase: &str, slower: bool| {
            exit_code(&serde_json::from_value(json!({"phase": phase, "answer": {"slower": slower}})).unwrap())
        };
        assert_eq!([code("Succeeded", false), code("Succeeded", true), code("Inconclusive", false)], [0, 3, 4]);
    }
}
