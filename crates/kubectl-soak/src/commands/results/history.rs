//! Commands for the history of a schedule.

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use chrono::SecondsFormat;
use futures::{StreamExt, TryStreamExt, stream};
use kube::api::{Patch, PatchParams};
use serde_json::json;

use super::Source;
use crate::{
    archive::Archive,
    cluster::{Cluster, ClusterError},
    commands::{
        arguments::HistoryOptions,
        artifacts,
        control::{write_files, write_quietly},
    },
    error::CliError,
    output::print::{DataFormat, print, print_data, warn},
    report::{
        self,
        history::{Nights, Overview},
    },
};
use soak_api::{
    ObjectStore, SoakSchedule,
    findings::FindingKind,
    names::label,
    records::{HistoryEntry, RunRef},
};
use soak_limits::clock;
use soak_store::history::History;

const PLURAL: &str = "soakschedules";
const INDEX: &str = "index.html";
/// Number of runs whose records are read at the same time.
const CONCURRENT_REPORTS: usize = 4;

/// Returns the history of a schedule, or `None` if the schedule does not exist. Warns about lost parts.
pub(super) async fn read(cluster: &Cluster, schedule: &str) -> Result<Option<History>, ClusterError> {
    let found =
        soak_store::history::read(cluster.client(), cluster.namespace(), schedule, |_, entry| Some(entry)).await?;
    for page in found.iter().flat_map(|history| &history.lost) {
        warn(format_args!(
            "warning: {} runs are missing, because ConfigMap {} was deleted or modified",
            page.runs, page.name
        ));
    }
    Ok(found)
}

/// Prints the history, or writes its site.
pub(super) async fn show(source: Source<'_>, options: &HistoryOptions) -> Result<(), CliError> {
    let schedule = &options.schedule;
    if let Source::Cluster(cluster) = source
        && let found = cluster.get_schedule(schedule).await?
        && found.spec.workload_selector.is_some()
    {
        let Some(overview) = Overview::new(&found) else {
            let problem = format!(
                "schedule {schedule} has had no night yet; to start one, use `kubectl soak trigger {schedule}`"
            );
            return Err(CliError::NoRecords(problem));
        };
        return match &options.output {
            None if options.json => print_data(&overview.to_json(), DataFormat::Json),
            None => print(&overview.to_text()),
            Some(directory) => Box::pin(write_overview(cluster, overview, directory, options.logs)).await,
        };
    }
    let entries = match source {
        Source::Cluster(cluster) => {
            read(cluster, schedule).await?.ok_or_else(|| cluster.not_found(PLURAL, schedule))?.entries
        }
        Source::Archive(archive) => archive.schedule(schedule).await?.iter().map(HistoryEntry::from).collect(),
    };
    let nights = Nights { schedule, entries: &entries };
    match &options.output {
        None if options.json => print_data(&nights.to_json(), DataFormat::Json),
        None => print(&nights.to_text()),
        Some(directory) => {
            write_index(directory, render_site(source, schedule, entries, directory, options.logs).await?)
        }
    }
}

/// Writes the page of all workloads, and below it the site of each one that has had a test.
pub(in crate::commands) async fn write_overview(
    cluster: &Cluster,
    overview: Overview<'_>,
    site: &Path,
    has_logs: bool,
) -> Result<(), CliError> {
    let write = |workload| async move {
        let schedule = overview.schedule.child_name(workload);
        let Some(history) = read(cluster, &schedule).await? else { return Ok(None) };
        let path = format!("workloads/{schedule}");
        let page =
            render_site(Source::Cluster(cluster), &schedule, history.entries, &site.join(&path), has_logs).await?;
        write_quietly(&site.join(&path), vec![(INDEX, page)])?;
        Ok::<_, CliError>(Some(format!("{path}/{INDEX}")))
    };
    let workloads = overview.night.workloads.iter().map(|result| &result.workload_ref);
    let links: Vec<Option<String>> =
        stream::iter(workloads).map(write).buffered(CONCURRENT_REPORTS).try_collect().await?;
    write_index(site, overview.to_html(&links)?)
}

/// Writes the reports of a schedule, and returns the page that links them.
async fn render_site(
    source: Source<'_>,
    schedule: &str,
    mut entries: Vec<HistoryEntry>,
    directory: &Path,
    has_logs: bool,
) -> Result<String, CliError> {
    if !has_logs {
        entries.iter_mut().for_each(remove_quoted_lines);
    }
    let nights = Nights { schedule, entries: &entries };
    Ok(nights.to_html(&write_reports(source, nights, directory, has_logs).await?)?)
}

fn write_index(site: &Path, page: String) -> Result<(), CliError> {
    write_files(site, vec![(INDEX, page)])?;
    // Otherwise, GitHub Pages runs Jekyll, which hides artifacts whose names start with `_` or a dot.
    write_quietly(site, vec![(".nojekyll", "")]).map(drop)
}

/// Replaces the messages that quote a line of a log.
fn remove_quoted_lines(entry: &mut HistoryEntry) {
    for finding in entry.findings.iter_mut().filter(|it| it.kind == FindingKind::LogMatch) {
        finding.message = "a pod logged a line that matches a pattern".into();
    }
}

/// Writes the reports that the directory lacks. Returns the relative URL of each entry's report, if it exists.
async fn write_reports(
    source: Source<'_>,
    Nights { schedule, entries }: Nights<'_>,
    site: &Path,
    has_logs: bool,
) -> Result<Vec<Option<String>>, CliError> {
    let is_missing = |entry: &&HistoryEntry| report_path(&entry.run).is_some_and(|path| !site.join(path).exists());
    let missing: Vec<&HistoryEntry> = entries.iter().filter(is_missing).collect();
    let places = Places::open(source, schedule, &missing).await?;
    let write = |entry| {
        let source = places.of(entry);
        async move { write_report(source?, &entry.run, site, has_logs).await.err().map(|error| (&entry.run.name, error)) }
    };
    let mut failures = stream::iter(missing).map(write).buffered(CONCURRENT_REPORTS);
    while let Some(failure) = failures.next().await {
        match failure {
            Some((_, error @ CliError::Write { .. })) => return Err(error),
            None | Some((_, CliError::NoRecords(_))) => {}
            Some((name, error)) => warn(format_args!("warning: run {name} has no report: {error}")),
        }
    }
    Ok(entries.iter().map(|entry| report_path(&entry.run).filter(|path| site.join(path).exists())).collect())
}

/// Places of the records of several runs.
struct Places<'a> {
    source: Source<'a>,
    /// Runs whose resources exist.
    existing: Vec<RunRef>,
    /// Object stores of deleted runs. Unset if one can't be opened.
    stores: Vec<(ObjectStore, Option<Archive>)>,
}

impl<'a> Places<'a> {
    async fn open(source: Source<'a>, schedule: &str, entries: &[&HistoryEntry]) -> Result<Self, CliError> {
        let mut places = Self { source, existing: Vec::new(), stores: Vec::new() };
        let Source::Cluster(cluster) = source else { return Ok(places) };
        places.existing = cluster
            .list_runs(&format!("{}={schedule}", label::SCHEDULE))
            .await?
            .iter()
            .map(|run| cluster.run_ref(run))
            .collect();
        for entry in entries.iter().filter(|entry| !places.existing.contains(&entry.run)) {
            if let Some(spec) = &entry.object_store
                && places.stores.iter().all(|(known, _)| known != spec)
            {
                let open =
                    async |store: soak_store::ObjectStoreClient| store.check_access(&entry.run).await.map(|()| store);
                let opened = cluster.read_store(spec, open).await;
                let opened = opened.inspect_err(|error| warn(format_args!("warning: reports are missing: {error}")));
                places.stores.push((spec.clone(), opened.ok().map(|store| Archive::new(store, &spec.url, None))));
            }
        }
        Ok(places)
    }

    /// Returns the place of a run's records, or `None` if they were deleted with the run.
    fn of(&self, entry: &HistoryEntry) -> Option<Source<'_>> {
        if matches!(self.source, Source::Archive(_)) || self.existing.contains(&entry.run) {
            return Some(self.source);
        }
        let (_, archive) = self.stores.iter().find(|(spec, _)| Some(spec) == entry.object_store.as_ref())?;
        archive.as_ref().map(Source::Archive)
    }
}

/// Returns the path of a report in the site, or `None` if the name of the run could lead out of it.
fn report_path(run: &RunRef) -> Option<String> {
    let directory = format!("{}-{}-a{}", run.name, soak_api::text::head(&run.uid, 8), run.attempt);
    let is_plain = directory.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c));
    is_plain.then(|| format!("runs/{directory}/report.html"))
}

async fn write_report(source: Source<'_>, run: &RunRef, site: &Path, has_logs: bool) -> Result<(), CliError> {
    let records = match source {
        Source::Cluster(_) => Some(source.records(&run.name, Some(run.attempt)).await?),
        Source::Archive(archive) => archive.read(run).await?,
    };
    let (Some(mut records), Some(path)) = (records, report_path(run)) else { return Ok(()) };
    if !has_logs {
        records.remove_logs();
    }
    let (page, mut report) = (site.join(path), report::create_report(&records, None));
    let directory = page.parent().unwrap_or(site);
    let failed = |path: PathBuf| move |source| CliError::Write { path, source };
    fs::create_dir_all(directory).map_err(failed(directory.into()))?;
    Box::pin(artifacts::copy(source, &mut report, directory)).await;
    for (name, content) in report::profile_files(&records).map_err(failed(directory.into()))? {
        fs::write(directory.join(name), content).map_err(failed(directory.into()))?;
    }
    // The page is last, because it marks the report as complete.
    fs::write(&page, report::render_page(&report, &records, None)?).map_err(failed(page.clone()))
}

/// Excludes all earlier runs of a schedule from `baseline.lastRuns`.
pub(in crate::commands) async fn reset_baseline(cluster: &Cluster, schedule: &str) -> Result<ExitCode, CliError> {
    let now = clock::now().to_rfc3339_opts(SecondsFormat::Secs, true);
    let patch = Patch::Merge(json!({"metadata": {"annotations": {label::BASELINE_SINCE: now}}}));
    let found = cluster.get_schedule(schedule).await?;
    // With a selector, each workload has its own baseline.
    let workloads = Overview::new(&found).into_iter().flat_map(|overview| &overview.night.workloads);
    for child in workloads.filter(|it| it.last_started_at.is_some()).map(|it| found.child_name(&it.workload_ref)) {
        match cluster.api::<SoakSchedule>().patch_metadata(&child, &PatchParams::default(), &patch).await {
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            result => drop(result.map_err(CliError::api)?),
        }
    }
    match cluster.api::<SoakSchedule>().patch_metadata(schedule, &PatchParams::default(), &patch).await {
        Ok(_) => print(&format!("soakschedule.soak.dev/{schedule} baseline reset; the next run starts a new one\n"))?,
        Err(kube::Error::Api(status)) if status.code == 404 => return Err(cluster.not_found(PLURAL, schedule).into()),
        Err(error) => return Err(CliError::api(error)),
    }
    Ok(ExitCode::SUCCESS)
}
