//! Reads the logs of pods of the system under test, line by line.

use std::pin::Pin;

use chrono::{DateTime, Utc};
use futures::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};
use k8s_openapi::{api::core::v1::Pod, jiff::Timestamp};
use kube::{Api, api::LogParams};

use soak_api::text;
use soak_net::cluster::error::ApiFailure;

/// Maximum length of a line in bytes. The rest is skipped.
const MAX_LINE: u64 = 16_384;
/// Length up to which a line is kept until it is redacted. A record has a shorter start, so no value of a Secret is cut in it.
pub(crate) const KEPT_BYTES: usize = 2_048;

/// Log whose lines have times.
pub(crate) struct LogLines(Pin<Box<dyn AsyncBufRead + Send>>);

impl LogLines {
    /// Opens the log that `params` select. It starts at the whole second before `since`.
    pub(crate) async fn open(
        pods: &Api<Pod>,
        pod: &str,
        params: LogParams,
        since: Option<DateTime<Utc>>,
    ) -> Result<Self, ApiFailure> {
        let since_time = since.and_then(|at| Timestamp::from_second(at.timestamp()).ok());
        Ok(Self(Box::pin(pods.log_stream(pod, &LogParams { timestamps: true, since_time, ..params }).await?)))
    }

    /// Returns the next line without colors, with its time. Skips lines without a time, which are errors of the kubelet.
    pub(crate) async fn next(&mut self) -> Result<Option<(DateTime<Utc>, String)>, ApiFailure> {
        loop {
            // A log that is always ready must not keep other tasks from running.
            tokio::task::consume_budget().await;
            let line = self.read_part().await?;
            if line.is_empty() {
                return Ok(None);
            }
            let mut is_complete = line.ends_with(b"\n");
            while !is_complete {
                is_complete = self.read_part().await?.last().is_none_or(|byte| *byte == b'\n');
            }
            let line = String::from_utf8_lossy(&line);
            if let Some((time, rest)) = line.split_once(' ')
                && let Ok(at) = time.parse()
            {
                return Ok(Some((at, text::without_colors(rest.trim_end()))));
            }
        }
    }

    async fn read_part(&mut self) -> Result<Vec<u8>, kube::Error> {
        let mut part = Vec::new();
        (&mut self.0).take(MAX_LINE).read_until(b'\n', &mut part).await.map_err(kube::Error::ReadEvents)?;
        Ok(part)
    }
}
