//! Follows the log of one inspector.

use std::{sync::Arc, time::Duration};

use chrono::{DateTime, Utc};
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, api::LogParams};
use parking_lot::Mutex;
use tokio::{task::JoinHandle, time::sleep};

use super::lines::{Parser, Received};
use crate::log_lines::LogLines;
use soak_api::checkpoint::Inspection;
use soak_helper::ephemeral::inspect::MAX_SERIES_INTERVAL;
use soak_limits::{clock, fair};
use soak_net::cluster::error::{ApiFailure, Class};

/// Delay before a log is opened again.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Maximum number of lines that an inspector prints with each sample, in addition to its series.
const MAX_LINES_PER_SAMPLE: u64 = 4;

/// Log of an inspector.
pub(super) struct Log {
    pub(super) api: Api<Pod>,
    pub(super) pod: String,
    pub(super) container: String,
    pub(super) interval: Duration,
    pub(super) parser: Parser,
}

/// Task that reads a log. Dropping this value stops it.
pub(super) struct Reader {
    /// ID of the inspection.
    pub(super) id: String,
    pub(super) received: Arc<Mutex<Received>>,
    task: JoinHandle<()>,
    /// Task that follows the stop of the container, after the deletion of its pod.
    pub(super) termination: Option<JoinHandle<()>>,
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.task.abort();
        self.termination.iter().for_each(JoinHandle::abort);
    }
}

impl Log {
    pub(super) fn follow(self, inspection: Inspection) -> Reader {
        let id = inspection.id.clone();
        let received = Arc::new(Mutex::new(Received::new(inspection)));
        Reader { id, task: fair::spawn(self.run(received.clone())), received, termination: None }
    }

    async fn run(self, received: Arc<Mutex<Received>>) {
        let mut until = DateTime::<Utc>::MIN_UTC;
        loop {
            let is_last = received.lock().has_ended;
            let failure = self.read(&mut until, &received).await.err();
            if is_last && failure.as_ref().is_none_or(|it| !it.class.is_transient()) {
                received.lock().is_complete = true;
                return self.parser.news.notify_one();
            }
            let failure = failure.filter(|it| !matches!(it.class, Class::NotFound | Class::Invalid));
            received.lock().error =
                failure.map(|failure| format!("failed to read the log of the inspector: {failure}"));
            sleep(RETRY_DELAY).await;
        }
    }

    async fn read(&self, until: &mut DateTime<Utc>, received: &Mutex<Received>) -> Result<(), ApiFailure> {
        // These lines include the latest series of each resource.
        let samples = MAX_SERIES_INTERVAL.as_secs() / self.interval.as_secs().max(1);
        let lines = if self.parser.searches_residues { samples * MAX_LINES_PER_SAMPLE } else { samples };
        let tail_lines = Some(i64::try_from(lines).unwrap_or(0) + 56);
        let params =
            LogParams { container: Some(self.container.clone()), follow: true, tail_lines, ..LogParams::default() };
        let mut log = LogLines::open(&self.api, &self.pod, params, None).await?;
        received.lock().error = None;
        let known = *until;
        while let Ok(Some((at, line))) = log.next().await {
            if at >= known
                && let Ok(line) = serde_json::from_str(&line)
            {
                *until = at;
                self.parser.add(line, at, clock::now(), &mut received.lock());
            }
        }
        Ok(())
    }
}
