//! Reads the logs of containers with the run's service account.

use std::{pin::Pin, time::Duration};

use futures::{AsyncRead, AsyncReadExt};
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, api::LogParams};

use super::context::RunIdentity;
use crate::log_lines::LogLines;
use chrono::{DateTime, Utc};
use soak_api::{limits, names::ARTIFACTS_CONTAINER};
use soak_net::cluster::{
    Cluster,
    error::{ApiFailure, Class},
};

/// Maximum number of lines in a [`LogTail`].
pub const MAX_LINES: u32 = 50;
/// Maximum size of a [`LogTail`] in bytes.
pub const MAX_BYTES: usize = 4_096;
/// Maximum number of bytes to read for a tail. The kubelet returns complete lines, which can have 16 KiB each.
const MAX_READ: usize = 1_048_576;
/// Maximum duration of reading a tail or opening a stream.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of the start and of the end of a [`ContainerLog`], in bytes.
const MAX_HALF: usize = 1_048_576;
/// Maximum length of a line from the kubelet. A longer line can be cut anywhere.
const MAX_LINE: usize = 16_384;
/// Maximum duration of reading a complete log.
const FULL_READ_TIMEOUT: Duration = Duration::from_mins(1);

/// Last lines of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogTail {
    pub text: String,
    /// Whether earlier lines are missing.
    pub truncated: bool,
}

impl LogTail {
    /// Removes all lines but the last ones.
    fn keep_lines(self, count: u32) -> Self {
        let Self { mut text, truncated } = self;
        let lines = text.strip_suffix('\n').unwrap_or(&text);
        let newline = lines.rmatch_indices('\n').nth(count.max(1) as usize - 1).map(|(newline, _)| newline);
        if let Some(newline) = newline {
            text.drain(..=newline);
        }
        Self { text, truncated: truncated || newline.is_some() }
    }
}

/// Reads the last lines of a container's log. `container` defaults to the container of the step. `lines` and `bytes` are limited to
/// [`MAX_LINES`] and [`MAX_BYTES`].
///
/// The kubelet reads backwards from the end, so the size of the log does not matter. The parameter `limitBytes` would return the start of
/// the tail instead of its end.
pub async fn read_tail(
    cluster: &Cluster,
    run: &RunIdentity,
    pod: &str,
    container: Option<&str>,
    lines: u32,
    bytes: usize,
) -> Result<LogTail, ApiFailure> {
    let container = container.map(Into::into).or_else(|| main_container(cluster, run, pod));
    read_tail_with(&pods(cluster, run)?, pod, LogParams { container, ..LogParams::default() }, lines, bytes).await
}

/// Reads the last lines of the log that `params` selects, see [`read_tail`].
pub(super) async fn read_tail_with(
    pods: &Api<Pod>,
    pod: &str,
    params: LogParams,
    lines: u32,
    bytes: usize,
) -> Result<LogTail, ApiFailure> {
    let lines = lines.min(MAX_LINES);
    // One additional line shows whether the log is longer.
    let params = LogParams { tail_lines: Some(i64::from(lines) + 1), ..params };
    let read = async {
        let mut stream = std::pin::pin!(pods.log_stream(pod, &params).await?);
        let mut end = TailBuffer::new(bytes.min(MAX_BYTES));
        let mut chunk = vec![0; 16_384];
        while end.read < MAX_READ {
            let count = stream.read(&mut chunk).await.map_err(kube::Error::ReadEvents)?;
            if count == 0 {
                break;
            }
            end.push(&chunk[..count]);
        }
        Ok(end.into_tail().keep_lines(lines))
    };
    let tail = with_timeout(READ_TIMEOUT, read).await?;
    check_log(tail.text.as_bytes())?;
    Ok(tail)
}

/// Returns the time of the first line that the node has of a step's log, or `None` if the log is empty.
pub async fn first_line_time(
    cluster: &Cluster,
    run: &RunIdentity,
    pod: &str,
) -> Result<Option<DateTime<Utc>>, ApiFailure> {
    let params =
        LogParams { container: main_container(cluster, run, pod), limit_bytes: Some(64), ..LogParams::default() };
    let pods = pods(cluster, run)?;
    let read = async { LogLines::open(&pods, pod, params, None).await?.next().await };
    let line = with_timeout(READ_TIMEOUT, async { Ok(read.await) }).await??;
    Ok(line.map(|(at, _)| at))
}

/// Checks the start of a response. Once a container is removed, the kubelet sends an error message in place of its log.
///
/// # Errors
///
/// Returns an error if the response is such a message.
pub fn check_log(start: &[u8]) -> Result<(), ApiFailure> {
    let messages = ["unable to retrieve container logs for ", "failed to try resolving symlinks in path "];
    if messages.iter().any(|message| start.starts_with(message.as_bytes())) && !start.contains(&b'\n') {
        return Err(ApiFailure::definite(Class::NotFound, "the node no longer has the log of the container"));
    }
    Ok(())
}

/// Output of a container. Stores only the start and the end of a long log, and the number of bytes between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerLog {
    half: usize,
    head: Vec<u8>,
    tail: Vec<u8>,
    bytes: u64,
}

/// Reads the log of a step's container, as far as the node still has it.
pub async fn read_log(cluster: &Cluster, run: &RunIdentity, pod: &str) -> Result<ContainerLog, ApiFailure> {
    let read = async {
        let mut stream = open(cluster, run, pod, main_container(cluster, run, pod), false).await?;
        let mut log = ContainerLog::default();
        let mut chunk = vec![0; 65_536];
        loop {
            let count = stream.read(&mut chunk).await.map_err(kube::Error::ReadEvents)?;
            if count == 0 {
                return Ok(log);
            }
            log.push(&chunk[..count]);
        }
    };
    let log = with_timeout(FULL_READ_TIMEOUT, read).await?;
    check_log(&log.head)?;
    Ok(log)
}

/// Reads at most `limit` bytes of the log of the artifacts container, as far as the node still has it.
pub async fn read_artifacts(
    cluster: &Cluster,
    run: &RunIdentity,
    pod: &str,
    limit: usize,
) -> Result<Vec<u8>, ApiFailure> {
    let read = async {
        let mut log = Vec::new();
        let stream = open(cluster, run, pod, Some(ARTIFACTS_CONTAINER.into()), false).await?;
        stream.take(limit as u64).read_to_end(&mut log).await.map_err(kube::Error::ReadEvents)?;
        Ok(log)
    };
    with_timeout(FULL_READ_TIMEOUT, read).await
}

/// Follows the log of the artifacts container until it exits, even while its pod is being deleted.
pub async fn stream_artifacts(cluster: &Cluster, run: &RunIdentity, pod: &str) -> Result<LogStream, ApiFailure> {
    with_timeout(READ_TIMEOUT, open(cluster, run, pod, Some(ARTIFACTS_CONTAINER.into()), true)).await
}

/// Follows the log of a step's container from the start until it exits.
///
/// Cancelling a read loses no data.
pub async fn stream_log(cluster: &Cluster, run: &RunIdentity, pod: &str) -> Result<LogStream, ApiFailure> {
    with_timeout(READ_TIMEOUT, open(cluster, run, pod, main_container(cluster, run, pod), true)).await
}

pub type LogStream = Pin<Box<dyn AsyncRead + Send>>;

async fn open(
    cluster: &Cluster,
    run: &RunIdentity,
    pod: &str,
    container: Option<String>,
    follow: bool,
) -> Result<LogStream, kube::Error> {
    let params = LogParams { container, follow, ..LogParams::default() };
    let pods = pods(cluster, run).map_err(|failure| kube::Error::Service(failure.message.into()))?;
    Ok(Box::pin(pods.log_stream(pod, &params).await?))
}

impl Default for ContainerLog {
    fn default() -> Self {
        Self::new(MAX_HALF)
    }
}

impl ContainerLog {
    const fn new(half: usize) -> Self {
        Self { half, head: Vec::new(), tail: Vec::new(), bytes: 0 }
    }

    /// Appends output.
    pub fn push(&mut self, chunk: &[u8]) {
        self.bytes += chunk.len() as u64;
        let room = self.half.saturating_sub(self.head.len()).min(chunk.len());
        self.head.extend_from_slice(&chunk[..room]);
        self.tail.extend_from_slice(&chunk[room..]);
        // Removing data rarely keeps the cost of a long log low.
        if self.tail.len() > 2 * self.half {
            let excess = self.tail.len() - self.half;
            self.tail.drain(..excess);
        }
    }

    /// Returns whether the log contains these bytes at this position. Ignores the part of the log that is not stored.
    pub fn contains_at(&self, position: u64, bytes: &[u8]) -> bool {
        let start = usize::try_from(position).unwrap_or(usize::MAX).min(self.head.len());
        self.head[start..].iter().zip(bytes).all(|(known, byte)| known == byte)
    }

    /// Returns the total length of the log in bytes.
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the last lines.
    pub fn tail(&self) -> LogTail {
        let mut end = TailBuffer::new(MAX_BYTES);
        for part in [&self.head, &self.tail] {
            end.push(&part[part.len().saturating_sub(MAX_BYTES + 1)..]);
        }
        let cut = end.read < usize::try_from(self.bytes).unwrap_or(usize::MAX);
        let LogTail { text, truncated } = end.into_tail().keep_lines(MAX_LINES);
        LogTail { text, truncated: truncated || cut }
    }

    /// Returns the log as a string, with a marker in place of missing bytes. Cuts it only between lines, so that redaction finds each
    /// secret value as a whole.
    pub fn text(&self) -> String {
        let tail = &self.tail[self.tail.len().saturating_sub(self.half)..];
        if self.bytes <= (self.head.len() + tail.len()) as u64 {
            return limits::text([self.head.as_slice(), tail].concat());
        }
        let end = self.head.iter().rev().take(MAX_LINE).position(|byte| *byte == b'\n').unwrap_or(MAX_LINE);
        let head = &self.head[..self.head.len().saturating_sub(end)];
        let start = tail.iter().take(MAX_LINE).position(|byte| *byte == b'\n').map_or(MAX_LINE, |newline| newline + 1);
        let tail = &tail[start.min(tail.len())..];
        let missing = self.bytes - (head.len() + tail.len()) as u64;
        let marker = format!("[soak: {missing} bytes are omitted here]\n");
        limits::text([head, marker.as_bytes(), tail].concat())
    }
}

/// Returns a client for the pods of a run that impersonates its service account.
pub(super) fn pods(cluster: &Cluster, run: &RunIdentity) -> Result<Api<Pod>, ApiFailure> {
    let client = cluster
        .clients
        .client(&run.account())
        .map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
    Ok(Api::namespaced(client, &run.namespace))
}

/// Returns the name of the step's container, which the API server requires if the pod has several.
fn main_container(cluster: &Cluster, run: &RunIdentity, pod: &str) -> Option<String> {
    Some(cluster.pods.find(&run.namespace, &run.uid, pod)?.main_container.as_ref()?.name.clone())
}

async fn with_timeout<T>(limit: Duration, read: impl Future<Output = Result<T, kube::Error>>) -> Result<T, ApiFailure> {
    match tokio::time::timeout(limit, read).await {
        Ok(read) => read.map_err(ApiFailure::from),
        Err(_) => Err(ApiFailure {
            class: Class::Transient,
            message: format!("failed to read the log within {} s", limit.as_secs()),
            ambiguous: false,
        }),
    }
}

/// Stores the last bytes of its input.
struct TailBuffer {
    limit: usize,
    read: usize,
    bytes: Vec<u8>,
}

impl TailBuffer {
    fn new(limit: usize) -> Self {
        Self { limit, read: 0, bytes: Vec::new() }
    }

    fn push(&mut self, chunk: &[u8]) {
        self.read += chunk.len();
        self.bytes.extend_from_slice(chunk);
        // One additional byte shows whether the cut is at the start of a line.
        let excess = self.bytes.len().saturating_sub(self.limit + 1);
        self.bytes.drain(..excess);
    }

    fn into_tail(self) -> LogTail {
        let truncated = self.read > self.limit;
        let text = if truncated {
            // Omit an incomplete first line, unless there is no other.
            let start = self.bytes.iter().position(|byte| *byte == b'\n').map_or(1, |newline| newline + 1);
            let rest = &self.bytes[start..];
            if rest.is_empty() { &self.bytes[1..] } else { rest }
        } else {
            &self.bytes
        };
        // The replacement character for a cut character has three bytes, so the result can exceed the limit.
        let mut text = String::from_utf8_lossy(text).into_owned();
        if text.len() > self.limit {
            text = text.split_off(text.ceil_char_boundary(text.len() - self.limit));
        }
        LogTail { text, truncated }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tail_of(text: &str, keep: usize) -> LogTail {
        let mut end = TailBuffer::new(keep);
        for chunk in text.as_bytes().chunks(3) {
            end.push(chunk);
        }
        end.into_tail()
    }

    fn log_of(text: &str, half: usize) -> ContainerLog {
        let mut log = ContainerLog::new(half);
        text.as_bytes().chunks(7).for_each(|chunk| log.push(chunk));
        log
    }

    fn numbered(count: u32, line: impl Fn(u32) -> String) -> String {
        (0..count).map(line).collect::<Vec<_>>().concat()
    }

    #[test]
    fn long_log_keeps_start_and_end_and_counts_missing_bytes() {
        let lines = numbered(100, |number| format!("{number:02}\n"));
        let log = log_of(&lines, 10);
        assert_eq!(log.bytes(), 300);
        assert_eq!(log.text(), "00\n01\n02\n[soak: 282 bytes are omitted here]\n97\n98\n99\n");
        assert_eq!(log_of("all of it, ä little möre", 14).text(), "all of it, ä little möre");
        assert_eq!(log_of("all of it", 100).text(), "all of it");
    }

    #[test]
    fn error_message_instead_of_log_is_recognized() {
        let log = log_of("start\nother line\n", 10);
        assert!(log.contains_at(0, b"start\nother line\n"));
        assert!(log.contains_at(6, b"other"));
        assert!(log.contains_at(100, b"later"));
        assert!(!log.contains_at(0, b"unable to retrieve") && !log.contains_at(6, b"start"));
        assert!(check_log(b"unable to retrieve container logs for containerd://4f").is_err());
        assert!(check_log(b"unable to retrieve container logs for my pod\n").is_ok());
    }

    #[test]
    fn long_log_is_not_cut_within_line() {
        for at in 0..40 {
            let text = format!("{}\nsecret-value\n{}", "x".repeat(at), "y\n".repeat(60));
            let kept = log_of(&text, 30).text();
            let whole = kept.replace("secret-value", "");
            assert!(!whole.contains("sec") && !whole.contains("lue"), "{at}: {kept}");
        }
    }

    #[test]
    fn tail_of_long_log_equals_tail_from_server() {
        let lines = numbered(3_000, |number| format!("line {number}\n"));
        let end = log_of(&lines, 8_192).tail();
        assert!(end.truncated, "{}", end.text);
        assert!(end.text.starts_with("line 2950\n"), "{}", end.text);
        assert!(end.text.ends_with("line 2999\n"), "{}", end.text);
        assert_eq!(log_of("one\ntwo", 8_192).tail(), LogTail { text: "one\ntwo".into(), truncated: false });
    }

    #[test]
    fn tail_is_truncated_if_log_has_more_lines() {
        for (text, expected, truncated) in [
            ("a\nb\n", "a\nb\n", false),
            ("a\nb", "a\nb", false),
            ("a\nb\nc\n", "b\nc\n", true),
            ("a\n\nc", "\nc", true),
            ("", "", false),
        ] {
            let tail = tail_of(text, 64).keep_lines(2);
            assert_eq!(tail, LogTail { text: expected.into(), truncated }, "{text:?}");
        }
    }

    #[test]
    fn tail_contains_only_complete_lines() {
        assert_eq!(tail_of("one\ntwo\n", 64), LogTail { text: "one\ntwo\n".into(), truncated: false });
        assert_eq!(tail_of("one\ntwo\nthree\n", 10), LogTail { text: "two\nthree\n".into(), truncated: true });
        assert_eq!(tail_of("one\ntwo\nthree\n", 8), LogTail { text: "three\n".into(), truncated: true });
        assert_eq!(tail_of("abcdefgh", 4), LogTail { text: "efgh".into(), truncated: true });
        assert_eq!(tail_of("", 4), LogTail::default());
        assert!(tail_of(&"ä".repeat(100), 5).text.len() <= 5);
    }
}
