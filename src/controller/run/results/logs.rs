//! Logs and commands of the pods of a section. A record contains the end of each log, and the object store contains the whole logs.

use std::collections::BTreeMap;

use futures::{FutureExt, StreamExt, TryStreamExt, future::BoxFuture, stream};
use tracing::warn;

use crate::controller::run::{
    cache::RunCache,
    context::{TaskContext, run_identity},
    files::streams::{self, LOG_BYTES, LOG_END_TIMEOUT},
    redaction::{self, Redactor},
};
use chrono::{DateTime, TimeDelta, Utc};
use soak_actions::steps::{self, RunIdentity};
use soak_api::{
    checkpoint::{SectionStatus, StepStatus},
    records::{ContainerRecord, LogRecord, RunRef},
};
use soak_limits::{fair, memory};
use soak_net::cluster::{Cluster, pods::ContainerCommand};
use soak_store::{ObjectStoreClient, RecordPart, StoreError};

/// Maximum number of logs that are read concurrently.
const MAX_CONCURRENT_READS: usize = 4;
/// Time after the start of a container from which a first line can follow a rotation. The kubelet checks the size of logs this often.
const LATE_START: TimeDelta = TimeDelta::seconds(10);

/// Pod name with the end of its log.
type PodLog = (String, LogRecord);

/// Pod whose log is read.
struct LogSource<'a> {
    cluster: &'a Cluster,
    pod: String,
    /// Path of the log in the object store.
    file: String,
    /// Times at which the container started and ended.
    period: Option<(DateTime<Utc>, DateTime<Utc>)>,
}

/// Reads the logs of one section.
struct LogReader<'a> {
    identity: RunIdentity,
    cache: &'a RunCache,
    redactor: Redactor,
    /// Object store for the logs, if the run has one.
    object_store: Option<(&'a ObjectStoreClient, &'a RunRef)>,
}

/// Returns the end of each log by pod name, without the values of Secrets. With an object store, uploads the whole logs
/// first. Logs that can't be read, for example because the node was deleted, are skipped.
///
/// # Errors
///
/// Returns an error if the object store rejects an upload.
pub async fn collect(
    task_ctx: &TaskContext,
    section: &SectionStatus,
    object_store: Option<(&ObjectStoreClient, &RunRef)>,
) -> Result<BTreeMap<String, LogRecord>, StoreError> {
    let identity = run_identity(&task_ctx.run);
    let cache = task_ctx.ctx.caches.get(&identity.uid);
    let clusters = cache.connections.clusters(&task_ctx.ctx.controller.clusters);
    let part = RecordPart::from((section.section, section.cycle));
    let steps = section.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase.name.as_str(), step)));
    let sources = |(phase, step): (&str, &StepStatus)| {
        let cluster = clusters.get_by_identity(step.cluster.as_deref().unwrap_or_default(), &step.cluster_id).ok()?;
        Some(LogSource {
            cluster,
            // The pod of a saved log no longer exists, but its upload may not have finished.
            pod: step.pod.clone().filter(|pod| step.saved_pod.is_none() || cache.streams.contains(pod))?,
            file: streams::file_name(part, phase, &step.name, step.attempt),
            period: step.running_at.zip(step.finished_at),
        })
    };
    let sources: Vec<LogSource<'_>> = steps.filter_map(sources).collect();
    if sources.is_empty() {
        return Ok(BTreeMap::new());
    }
    let redactor = redaction::load(&task_ctx.ctx, &task_ctx.run).await;
    // The memory of each log is reserved for the namespace of the run.
    let namespace = identity.namespace.clone();
    let reader = LogReader { identity, cache: &cache, redactor, object_store };
    // Boxed, because the compiler can't prove that a stream of borrowing closures is `Send`.
    let reads: Vec<BoxFuture<'_, Result<Option<PodLog>, StoreError>>> =
        sources.into_iter().map(|log| fair::run_for_namespace(namespace.clone(), reader.read(log)).boxed()).collect();
    let found: Vec<_> = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_READS).try_collect().await?;
    Ok(found.into_iter().flatten().collect())
}

/// Returns the programs of the steps of a section by pod name, without the values of Secrets.
pub async fn containers(task_ctx: &TaskContext, section: &SectionStatus) -> BTreeMap<String, ContainerRecord> {
    let identity = run_identity(&task_ctx.run);
    let redactor = redaction::load(&task_ctx.ctx, &task_ctx.run).await;
    let clusters = task_ctx.ctx.caches.get(&identity.uid).connections.clusters(&task_ctx.ctx.controller.clusters);
    let describe = |step: &StepStatus| {
        let pod = step.pod.clone()?;
        let cluster = clusters.get_by_identity(step.cluster.as_deref().unwrap_or_default(), &step.cluster_id).ok()?;
        let summary = cluster.pods.find(&identity.namespace, &identity.uid, &pod)?;
        let ContainerCommand { image, image_id, command, args, working_dir } = summary.command.clone();
        let redact = |list: Vec<String>| list.into_iter().map(|text| redactor.redact(text)).collect::<Vec<String>>();
        let (command, args) = (redact(command), redact(args));
        Some((pod, ContainerRecord { image, image_id, command, args, working_dir }))
    };
    section.phases.iter().flat_map(|phase| &phase.steps).filter_map(describe).collect()
}

impl LogReader<'_> {
    async fn read(&self, log: LogSource<'_>) -> Result<Option<PodLog>, StoreError> {
        let followed = self.cache.streams.wait_for_result(&log.pod, self.object_store.is_some(), LOG_END_TIMEOUT).await;
        if let Some((tail, stored)) = followed {
            // A record in a ConfigMap names the file before it is uploaded. `records::forward_records` waits for the
            // upload.
            if self.object_store.is_some() {
                stored?;
            }
            return Ok(Some((log.pod, tail)));
        }
        let Some(mut tail) = self.tail(log.cluster, &log.pod).await else { return Ok(None) };
        tail.may_be_rotated = !tail.truncated && self.starts_late(&log).await;
        tail.truncated |= tail.may_be_rotated;
        if let Some((objects, run)) = self.object_store
            && let Some(content) = self.compressed_log(log.cluster, &log.pod).await?
        {
            objects.write_file(run, &log.file, content).await?;
            tail.file = Some(log.file);
        }
        Ok(Some((log.pod, tail)))
    }

    /// Returns whether the first line of a log is so late that the node may have rotated the log. The kubelet doesn't report a rotation.
    async fn starts_late(&self, log: &LogSource<'_>) -> bool {
        let Some((start, _)) = log.period.filter(|(start, end)| *end - *start >= LATE_START) else { return false };
        let first = steps::first_line_time(log.cluster, &self.identity, &log.pod).await;
        first.ok().flatten().is_some_and(|first| first - start >= LATE_START)
    }

    async fn tail(&self, cluster: &Cluster, pod: &str) -> Option<LogRecord> {
        match steps::read_tail(cluster, &self.identity, pod, None, steps::MAX_LOG_LINES, steps::MAX_LOG_BYTES).await {
            Ok(tail) => {
                let bytes = tail.text.len() as u64;
                Some(LogRecord {
                    text: self.redactor.redact_log(tail.text),
                    truncated: tail.truncated,
                    bytes,
                    file: None,
                    may_be_rotated: false,
                })
            }
            Err(failure) => {
                warn!(pod, %failure, "failed to read a log");
                None
            }
        }
    }

    /// Returns the compressed log, or `None` if it can't be read.
    async fn compressed_log(&self, cluster: &Cluster, pod: &str) -> Result<Option<Vec<u8>>, StoreError> {
        let memory = memory::reserve(LOG_BYTES).await;
        memory.map_err(|error| StoreError::Transient(error.to_string()))?;
        Ok(match steps::read_log(cluster, &self.identity, pod).await {
            Ok(log) => streams::compress(&self.redactor, &log).ok(),
            Err(failure) => {
                warn!(pod, %failure, "failed to read a log");
                None
            }
        })
    }
}
