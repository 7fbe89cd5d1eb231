//! Place from which a command reads results.

use std::collections::HashSet;

use crate::{
    archive::Archive,
    cluster::Cluster,
    commands::{arguments::Baseline, records},
    error::CliError,
    output::print::warn,
    report::RunRecords,
};
use soak_api::{
    names::label,
    records::{HistoryEntry, RunRef, SummaryRecord},
};

use super::history;

#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    Cluster(&'a Cluster),
    Archive(&'a Archive),
}

impl Source<'_> {
    /// Returns the records of a run attempt, by default of the latest. `run` can start with a namespace.
    pub(crate) async fn records(self, run: &str, attempt: Option<u32>) -> Result<RunRecords, CliError> {
        match self {
            Self::Cluster(cluster) => {
                let (cluster, name) = cluster.locate(run);
                Box::pin(records::read_records(&cluster, name, attempt)).await
            }
            Self::Archive(archive) => {
                let latest = archive.find(run).await?;
                let attempt = attempt.unwrap_or(latest.attempt);
                let missing = || CliError::NoRecords(format!("run {run} has no records of attempt {attempt}"));
                let found = archive.read(&RunRef { attempt, ..latest }).await?.ok_or_else(missing)?;
                records::warn_about_corrupt_records(&found);
                Ok(found)
            }
        }
    }

    /// Returns an artifact with at most `limit` bytes, or `None` if it does not exist.
    pub(crate) async fn artifact(self, run: &RunRef, path: &str, limit: u64) -> Result<Option<Vec<u8>>, CliError> {
        match self {
            Self::Cluster(cluster) => Ok(cluster.read_artifact(run, path, limit).await?),
            Self::Archive(archive) => archive.read_artifact(run, path, limit).await,
        }
    }

    /// Returns the runs with which the report on `run` is compared.
    pub(super) async fn baseline(self, run: &RunRecords, options: Baseline) -> Result<Option<RunRecords>, CliError> {
        let selector = match options {
            Baseline { run: Some(name), .. } => return self.records(&name, None).await.map(Some),
            Baseline { selector: Some(selector), .. } => selector,
            Baseline { .. } => return Ok(None),
        };
        let count = usize::from(options.last);
        let runs = match self {
            Self::Cluster(cluster) => records::read_baseline(cluster, &run.run.name, &selector, count).await?,
            Self::Archive(archive) => {
                let start = run.summary.as_ref().and_then(|summary| summary.started_at);
                let mut earlier = archive.schedule(only_schedule(&selector)?).await?;
                earlier.retain(|it| HistoryEntry::from(it).is_success() && (start.is_none() || it.started_at < start));
                let mut runs = Vec::new();
                for summary in &earlier[earlier.len().saturating_sub(count)..] {
                    runs.extend(archive.read(&summary.run).await?);
                }
                runs
            }
        };
        let namespace = &run.run.namespace;
        let none = || {
            CliError::NoRecords(format!(
                "no earlier successful run in namespace {namespace} matches the selector {selector}"
            ))
        };
        RunRecords::merge(runs).ok_or_else(none).map(Some)
    }

    /// Returns the summaries of the finished runs with these names.
    pub(super) async fn summaries(self, mut runs: Vec<String>) -> Result<Vec<SummaryRecord>, CliError> {
        // A run that is named twice must not count as two runs.
        let mut seen = HashSet::new();
        runs.retain(|run| seen.insert(run.clone()));
        let mut summaries = Vec::new();
        for run in &runs {
            // A misspelled name is an error, unlike a run without records.
            if let Self::Archive(archive) = self {
                archive.find(run).await?;
            }
            summaries.extend(records::final_summary(self.records(run, None).await)?);
        }
        Ok(summaries)
    }

    /// Returns the summaries of the finished runs that match a selector, including those that a schedule remembers.
    pub(super) async fn select(self, selector: &str) -> Result<Vec<SummaryRecord>, CliError> {
        let cluster = match self {
            Self::Cluster(cluster) => cluster,
            Self::Archive(archive) => return archive.schedule(only_schedule(selector)?).await,
        };
        let mut runs = cluster.list_runs(selector).await?;
        let mut entries = remembered(cluster, selector).await;
        if runs.is_empty() && entries.is_empty() {
            let namespace = cluster.namespace();
            return Err(CliError::NoRecords(format!(
                "no run in namespace {namespace} matches the selector {selector}"
            )));
        }
        runs.retain(|run| entries.iter().all(|entry| entry.run != cluster.run_ref(run)));
        // The entry of a run's earlier attempt is outdated.
        entries.retain(|entry| runs.iter().all(|run| run.metadata.uid.as_ref() != Some(&entry.run.uid)));
        entries.retain(|entry| entry.started_at.is_some());
        let mut summaries = self.summaries(runs.into_iter().filter_map(|run| run.metadata.name).collect()).await?;
        summaries.extend(entries.iter().map(HistoryEntry::to_summary));
        Ok(summaries)
    }
}

/// Returns the labels that a selector requires, or `None` if it has other operators than `=`.
fn required_labels(selector: &str) -> Option<Vec<(&str, &str)>> {
    let terms = selector.split(',').map(|term| term.split_once('=').filter(|(name, _)| !name.ends_with('!')));
    terms.map(|term| term.map(|(name, value)| (name.trim(), value.trim_start_matches('=').trim()))).collect()
}

/// Returns the schedule that a selector names. Records have no other labels.
fn only_schedule(selector: &str) -> Result<&str, CliError> {
    match required_labels(selector).as_deref() {
        Some(&[(label::SCHEDULE, name)]) => Ok(name),
        _ => {
            Err(CliError::InvalidRun(format!("with --from, the selector must have the form {}=NAME", label::SCHEDULE)))
        }
    }
}

/// Returns the history of the schedule whose runs a selector selects. A user who can't read it still gets the runs that exist.
async fn remembered(cluster: &Cluster, selector: &str) -> Vec<HistoryEntry> {
    let (schedules, others): (Vec<_>, Vec<_>) =
        required_labels(selector).into_iter().flatten().partition(|(name, _)| *name == label::SCHEDULE);
    let [(_, schedule)] = schedules[..] else { return Vec::new() };
    match history::read(cluster, schedule).await {
        Ok(Some(history)) => {
            let labels = &history.schedule.spec.run_template.metadata.labels;
            let matches = others.iter().all(|(name, value)| labels.get(*name).is_some_and(|it| it == value));
            if matches { history.entries } else { Vec::new() }
        }
        Ok(None) => Vec::new(),
        Err(error) => {
            warn(format_args!("warning: using only the runs that still exist: {error}"));
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equality_selects_schedule() {
        for selector in ["soak.dev/schedule=a", "soak.dev/schedule == a"] {
            assert_eq!(only_schedule(selector).unwrap(), "a");
        }
        for selector in ["soak.dev/schedule!=a", "soak.dev/schedule", "soak.dev/schedule=a,b=c", "team=a"] {
            assert!(only_schedule(selector).is_err(), "{selector}");
        }
    }
}
