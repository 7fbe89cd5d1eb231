//! Follows the logs of pods and uploads them to the object store while the pods are running, so that a log remains
//! available after the deletion of its pod.
//!
//! Objects can't be extended, so each upload replaces the file. It contains only the start and the end of the log and
//! is compressed. After a restart, the operator reads the logs again.

use std::{io::Write, sync::Arc, time::Duration};

use flate2::{Compression, write::GzEncoder};
use futures::AsyncReadExt;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::warn;

use super::uploads::{self, UploadContext, UploadHandle, Uploadable, Uploads};
use crate::controller::run::{context::RunContext, redaction::Redactor};
use soak_actions::steps::{self, ContainerLog};
use soak_api::{SoakRun, records::LogRecord};
use soak_expr::blocking;
use soak_net::cluster::{Cluster, connections::RunClusters, error::ApiFailure};
use soak_store::{RecordPart, StoreError};

/// Memory for a log and its compressed copy, in bytes. If the namespace has no memory left, the log is read when the
/// section has finished.
pub const LOG_BYTES: usize = 4 << 20;
/// Delay between two uploads of a growing log.
const UPLOAD_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum time for which a record waits for the end of a log after its container has terminated.
pub const LOG_END_TIMEOUT: Duration = Duration::from_mins(1);
/// Maximum delay between the end of a log and the watch event for its container.
const WATCH_LAG: Duration = Duration::from_secs(3);
/// Delay before an interrupted log is read again.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of consecutive tries without new data.
const MAX_ATTEMPTS: u32 = 5;

/// Followed logs of one run, by pod name.
pub type LogStreams = Uploads<LogRecord>;

/// Starts to follow the logs of new containers, and removes finished uploads of earlier sections.
pub fn follow_logs(streams: &LogStreams, ctx: &Arc<RunContext>, run: &SoakRun, clusters: &RunClusters) {
    if run.spec.results.object_store.is_none() {
        return;
    }
    streams.remove_stored(run);
    for (cluster, pod, of) in uploads::section_pods(run, clusters) {
        if !pod.has_started() {
            continue;
        }
        let file = file_name(uploads::record_part(&of), &of.phase, &of.step, of.attempt);
        let started = streams.start((&pod.namespace, &pod.name), of, LOG_BYTES, |handle| {
            let follower = LogFollower {
                context: UploadContext::new(ctx, run),
                cluster: cluster.clone(),
                pod: pod.name.clone(),
                file,
                handle,
            };
            follower.follow()
        });
        if started.is_err() {
            return;
        }
    }
}

struct LogFollower {
    context: UploadContext,
    cluster: Cluster,
    pod: String,
    file: String,
    handle: UploadHandle<LogRecord>,
}

impl LogFollower {
    async fn follow(self) {
        let mut log = ContainerLog::default();
        let mut tries = 0;
        while tries < MAX_ATTEMPTS {
            let before = log.bytes();
            let read = self.read(&mut log).await;
            if read.is_ok() && self.has_ended().await {
                break;
            }
            // Without an error, the connection was closed before the container terminated.
            if let (Err(failure), true) = (read, tries + 1 == MAX_ATTEMPTS) {
                warn!(pod = self.pod, %failure, "failed to read a log to its end");
                // An empty file would claim that the container has printed nothing.
                if log.bytes() == 0 {
                    return;
                }
            }
            tries = if log.bytes() > before { 0 } else { tries + 1 };
            sleep(RETRY_DELAY * tries.max(1)).await;
        }
        let tail = self.tail(&log).await;
        let upload = LogUpload { follower: &self, log: &log };
        if let Err(failure) = uploads::upload_with_retries(&self.handle, tail, &upload).await {
            warn!(pod = self.pod, file = self.file, failure, "failed to store a log");
        }
    }

    /// Reads until the stream ends. Skips the data that an earlier connection has returned.
    async fn read(&self, log: &mut ContainerLog) -> Result<(), ApiFailure> {
        let mut stream = steps::stream_log(&self.cluster, &self.context.identity, &self.pod).await?;
        let (known, mut position) = (log.bytes(), 0);
        let mut chunk = vec![0; 65_536];
        let mut upload_at = Instant::now() + UPLOAD_INTERVAL;
        let mut grown = false;
        loop {
            let count = tokio::select! {
                read = stream.read(&mut chunk) => read.map_err(kube::Error::ReadEvents)?,
                () = sleep_until(upload_at), if grown => {
                    // This upload makes the log available before its end. If it fails, a later upload replaces it.
                    let _ = self.upload(log).await;
                    (grown, upload_at) = (false, Instant::now() + UPLOAD_INTERVAL);
                    continue;
                }
            };
            if count == 0 {
                return Ok(());
            }
            let skipped = usize::try_from(known.saturating_sub(position)).unwrap_or(usize::MAX).min(count);
            if log.bytes() == 0 {
                steps::check_log(&chunk[..count])?;
            }
            if !log.contains_at(position, &chunk[..skipped]) {
                // Once the container is removed, the kubelet sends an error message in place of the log.
                return Ok(());
            }
            position += count as u64;
            if skipped < count {
                log.push(&chunk[skipped..count]);
                grown = true;
            }
        }
    }

    /// Returns whether the container has terminated. Waits a few seconds for the watch event.
    async fn has_ended(&self) -> bool {
        let until = Instant::now() + WATCH_LAG;
        let identity = &self.context.identity;
        loop {
            let pod = self.cluster.pods.find(&identity.namespace, &identity.uid, &self.pod);
            if pod.is_none_or(|pod| pod.has_ended()) {
                return true;
            }
            if Instant::now() > until {
                return false;
            }
            sleep(WATCH_LAG / 20).await;
        }
    }

    async fn tail(&self, log: &ContainerLog) -> LogRecord {
        let redactor = self.context.redactor().await;
        let tail = log.tail();
        LogRecord {
            text: redactor.redact_log(tail.text),
            truncated: tail.truncated,
            bytes: log.bytes(),
            file: Some(self.file.clone()),
            may_be_rotated: false,
        }
    }

    async fn upload(&self, log: &ContainerLog) -> Result<(), StoreError> {
        let Some((objects, run)) = self.context.destination().await? else { return Ok(()) };
        let redactor = self.context.redactor().await;
        let content = compress(&redactor, log).map_err(|error| StoreError::Permanent(error.to_string()))?;
        objects.write_file(&run, &self.file, content).await
    }
}

struct LogUpload<'a> {
    follower: &'a LogFollower,
    log: &'a ContainerLog,
}

impl Uploadable for LogUpload<'_> {
    async fn upload(&self) -> Result<(), StoreError> {
        self.follower.upload(self.log).await
    }
}

/// Returns the path of a log relative to the directory of the run attempt. Each upload of a log has the same path.
pub fn file_name(part: RecordPart, phase: &str, step: &str, attempt: u32) -> String {
    format!("logs/{part}/{phase}/{step}-{attempt}.log.gz")
}

/// Compresses a log without the values of Secrets.
pub fn compress(redactor: &Redactor, log: &ContainerLog) -> std::io::Result<Vec<u8>> {
    blocking::run_blocking(|| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(redactor.redact_log(log.text()).as_bytes())?;
        encoder.finish()
    })
}
