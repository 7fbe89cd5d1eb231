//! Results in a bucket or a directory, which are read without a cluster.

use std::path::Path;

use futures::{StreamExt, TryStreamExt, stream};

use crate::{
    cluster::{ClusterError, volume_path},
    error::CliError,
    output::print::warn,
    report::RunRecords,
};
use soak_api::{
    ObjectStore, limits,
    records::{RunRef, SummaryRecord, digest},
};
use soak_store::{ObjectStoreClient, StoreError, StoreSettings};

/// Number of runs that are read at the same time.
const CONCURRENT_READS: usize = 8;

/// Object store or directory with the layout `NAMESPACE/RUN/UID/aATTEMPT`.
pub(crate) struct Archive {
    store: ObjectStoreClient,
    url: String,
    /// Namespace that the user has chosen. Without it, all are searched.
    namespace: Option<String>,
}

impl Archive {
    /// Opens a URL with the credentials of the environment, or a directory.
    pub(crate) fn open(url: &str, namespace: Option<String>) -> Result<Self, CliError> {
        let store = match url.split_once("://") {
            None => ObjectStoreClient::open_directory(Path::new(url)),
            Some(("file", path)) => ObjectStoreClient::open_directory(
                &volume_path().map_or_else(|| path.into(), |volume| volume.join(path.trim_start_matches('/'))),
            ),
            Some(("s3" | "gs" | "az", _)) => {
                let spec = ObjectStore { url: url.trim_end_matches('/').to_owned(), ..ObjectStore::default() };
                let settings = StoreSettings { allowed_urls: vec![spec.url.clone()], ..StoreSettings::default() };
                soak_store::connect(&spec, None, &settings)
            }
            Some(_) => {
                Err(StoreError::Permanent(format!("--from: {url} must be a directory, or an s3, gs, az or file URL")))
            }
        };
        Ok(Self::new(store.map_err(ClusterError::from)?, url, namespace))
    }

    pub(crate) fn new(store: ObjectStoreClient, url: &str, namespace: Option<String>) -> Self {
        Self { store, url: url.to_owned(), namespace }
    }

    fn failed(&self, error: StoreError) -> CliError {
        ClusterError::with_login_advice(error, &self.url).into()
    }

    async fn namespaces(&self) -> Result<Vec<String>, CliError> {
        match &self.namespace {
            Some(namespace) => Ok(vec![namespace.clone()]),
            None => self.store.list_namespaces().await.map_err(|error| self.failed(error)),
        }
    }

    fn not_found(&self, what: &str) -> CliError {
        let namespace = self.namespace.as_ref().map_or_default(|it| format!(" in namespace {it}"));
        CliError::NoRecords(format!(
            "{} has no {what}{namespace}; --from must be the place of spec.results.objectStore.url, which has a directory for each namespace",
            self.url
        ))
    }

    /// Checks that runs belong to one namespace.
    fn check_namespace<'a>(what: &str, runs: impl IntoIterator<Item = &'a RunRef>) -> Result<(), CliError> {
        let mut namespaces: Vec<&str> = runs.into_iter().map(|run| run.namespace.as_str()).collect();
        namespaces.dedup();
        if namespaces.len() > 1 {
            let all = namespaces.join(", ");
            return Err(CliError::NoRecords(format!(
                "several namespaces have {what}; set --namespace to one of {all}"
            )));
        }
        Ok(())
    }

    /// Returns the latest attempt of a run that is given as `NAME`, `NAMESPACE/NAME` or `NAMESPACE/NAME/UID`.
    pub(crate) async fn find(&self, argument: &str) -> Result<RunRef, CliError> {
        let (namespaces, name, uid) = match argument.splitn(3, '/').collect::<Vec<_>>()[..] {
            [namespace, name, uid] => (vec![namespace.to_owned()], name, Some(uid)),
            [namespace, name] => (vec![namespace.to_owned()], name, None),
            _ => (self.namespaces().await?, argument, None),
        };
        let mut runs = Vec::new();
        for namespace in &namespaces {
            runs.extend(self.store.list_runs(namespace, name).await.map_err(|error| self.failed(error))?);
        }
        runs.retain(|run| uid.is_none_or(|uid| uid == run.uid));
        Self::check_namespace(&format!("a run {name}"), &runs)?;
        if runs.len() > 1 {
            return self.latest(runs).await;
        }
        runs.pop().ok_or_else(|| self.not_found(&format!("run {argument}")))
    }

    /// Returns the run that has started last. It can lack a summary, so the records of its sections count too.
    async fn latest(&self, runs: Vec<RunRef>) -> Result<RunRef, CliError> {
        let mut started = Vec::new();
        for run in runs {
            let records = self.read(&run).await?.unwrap_or_default();
            let at = records.summary.as_ref().and_then(|summary| summary.started_at);
            started.push((at.or_else(|| records.sections().next().map(|it| it.started_at)), run));
        }
        started.sort_by_key(|(at, _)| *at);
        let (_, latest) = started.pop().unwrap_or_default();
        let others: Vec<String> =
            started.iter().map(|(_, it)| format!("{}/{}/{}", it.namespace, it.name, it.uid)).collect();
        warn(format_args!(
            "warning: reading the latest run named {}; earlier ones are {}",
            latest.name,
            others.join(", ")
        ));
        Ok(latest)
    }

    /// Returns the records of a run attempt, or `None` if it has none.
    pub(crate) async fn read(&self, run: &RunRef) -> Result<Option<RunRecords>, CliError> {
        let stored = self.store.read(run).await.map_err(|error| self.failed(error))?;
        Ok(RunRecords::from_stored(run, stored, run.attempt))
    }

    pub(crate) async fn read_artifact(
        &self,
        run: &RunRef,
        path: &str,
        limit: u64,
    ) -> Result<Option<Vec<u8>>, CliError> {
        Ok(self.store.read_artifact(run, path, limit).await.map_err(|error| self.failed(error))?.map(Vec::from))
    }

    /// Returns the summaries of a schedule's runs, oldest first.
    pub(crate) async fn schedule(&self, schedule: &str) -> Result<Vec<SummaryRecord>, CliError> {
        let mut summaries = Vec::new();
        for namespace in &self.namespaces().await? {
            let names = self.store.list_names(namespace).await.map_err(|error| self.failed(error))?;
            let reads = stream::iter(&names).map(|name| self.summaries(namespace, name)).buffered(CONCURRENT_READS);
            let found: Vec<_> = reads.try_concat().await.map_err(|error| self.failed(error))?;
            summaries.extend(found.into_iter().filter(|summary| belongs_to(summary, schedule)));
        }
        Self::check_namespace(&format!("a schedule {schedule}"), summaries.iter().map(|summary| &summary.run))?;
        if summaries.is_empty() {
            return Err(self.not_found(&format!("finished run of schedule {schedule}")));
        }
        summaries.sort_by_key(|summary| summary.started_at);
        Ok(summaries)
    }

    /// Returns the intact summaries of the runs with a name.
    async fn summaries(&self, namespace: &str, name: &str) -> Result<Vec<SummaryRecord>, StoreError> {
        let mut summaries = Vec::new();
        for run in self.store.list_runs(namespace, name).await? {
            let Some(text) = self.store.summary_text(&run).await? else { continue };
            let is_intact = self.store.summary_digest(&run).await?.is_none_or(|indexed| indexed == digest(&text));
            match limits::parse::<SummaryRecord>(&text) {
                Ok(summary) if is_intact && summary.run == run => summaries.push(summary),
                _ => {
                    warn(format_args!(
                        "warning: skipped run {name}, because its summary was modified or can't be read"
                    ));
                }
            }
        }
        Ok(summaries)
    }
}

/// Returns whether a schedule has created a run. Summaries of earlier releases don't name it, but the names of its runs start with its name.
fn belongs_to(summary: &SummaryRecord, schedule: &str) -> bool {
    if let Some(name) = &summary.schedule {
        return name == schedule;
    }
    let suffix = summary.run.name.strip_prefix(schedule).and_then(|rest| rest.strip_prefix('-'));
    suffix.is_some_and(|it| it.starts_with("manual-") || it.len() == 12 && it.bytes().all(|byte| byte.is_ascii_digit()))
}
