//! Follows the log of one inspector.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, api::LogParams};
use parking_lot::Mutex;
use tokio::{sync::Notify, task::JoinHandle, time::sleep};

use super::Signals;

use crate::log_lines::LogLines;
use soak_api::{
    checkpoint::{Inspection, Resource, ResourceSeries},
    records::Collection,
    text,
};
use soak_helper::ephemeral::inspect::{Line, MAX_SERIES_INTERVAL};
use soak_limits::fair;
use soak_net::cluster::error::{ApiFailure, Class};

/// Delay before a log is opened again.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Maximum number of collections between two evaluations.
const MAX_COLLECTIONS: usize = 64;

/// Function that removes the values of Secrets from a string.
pub type Redact = Arc<dyn Fn(String) -> String + Send + Sync>;

/// Content of a log so far.
pub(super) struct Received {
    pub(super) inspection: Arc<Inspection>,
    /// Latest values.
    pub(super) values: BTreeMap<Resource, f64>,
    /// Whether the runtime of the program isn't known yet.
    pub(super) is_starting: bool,
    /// Time of the latest line, or of the start of the reader.
    pub(super) heard_at: Instant,
    pub(super) collections: Vec<Collection>,
    /// Reason why the log can't be read.
    pub(super) error: Option<String>,
    /// Whether the inspector has ended, so that the log is read only once more.
    pub(super) has_ended: bool,
    /// Whether the log was read after the end of the inspector.
    is_complete: bool,
    /// Number of evaluations for each number of pods.
    peer_counts: BTreeMap<u32, u32>,
}

impl Received {
    /// Returns whether the inspector has ended, and its last lines can still arrive.
    pub(super) const fn is_unread(&self) -> bool {
        self.has_ended && !self.is_complete
    }

    /// Adds the number of pods that share the work now. A rollout changes it only for a moment, so the most frequent one counts.
    pub(super) fn add_peer_count(&mut self, pods: u32) {
        if self.has_ended {
            return;
        }
        *self.peer_counts.entry(pods).or_default() += 1;
        let usual = self.peer_counts.iter().max_by_key(|(_, count)| **count).map_or(pods, |(pods, _)| *pods);
        if self.inspection.usual_pods != usual {
            Arc::make_mut(&mut self.inspection).usual_pods = usual;
        }
    }
}

/// Log of an inspector.
pub(super) struct Log {
    pub(super) api: Api<Pod>,
    pub(super) pod: String,
    pub(super) container: String,
    pub(super) interval: Duration,
    /// Resources of the monitor. The target can write to the log too, so others are ignored.
    pub(super) resources: Vec<Resource>,
    pub(super) redact: Redact,
    pub(super) signals: Signals,
    /// Notified for lines that should not wait for the next sample.
    pub(super) news: Arc<Notify>,
    /// Function that wakes the run.
    pub(super) wake: Arc<dyn Fn() + Send + Sync>,
}

/// Task that reads a log. Dropping this value stops it.
pub(super) struct Reader {
    /// ID of the inspection.
    pub(super) id: String,
    pub(super) received: Arc<Mutex<Received>>,
    task: JoinHandle<()>,
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Log {
    pub(super) fn follow(self, inspection: Inspection) -> Reader {
        let id = inspection.id.clone();
        let received = Arc::new(Mutex::new(Received {
            inspection: Arc::new(inspection),
            values: BTreeMap::new(),
            heard_at: Instant::now(),
            collections: Vec::new(),
            error: None,
            is_starting: true,
            has_ended: false,
            is_complete: false,
            peer_counts: BTreeMap::new(),
        }));
        Reader { id, task: fair::spawn(self.run(received.clone())), received }
    }

    async fn run(self, received: Arc<Mutex<Received>>) {
        let mut until = DateTime::<Utc>::MIN_UTC;
        loop {
            let is_last = received.lock().has_ended;
            let failure = self.read(&mut until, &received).await.err();
            if is_last && failure.as_ref().is_none_or(|it| !it.class.is_transient()) {
                received.lock().is_complete = true;
                return self.news.notify_one();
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
        let tail_lines = Some(i64::try_from(samples).unwrap_or(0) + 48);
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
                self.add(line, &mut received.lock());
            }
        }
        Ok(())
    }

    fn add(&self, line: Line, received: &mut Received) {
        received.heard_at = Instant::now();
        match line {
            Line::Sample { runtime, is_starting, mut values } => {
                values.retain(|resource, _| self.resources.contains(resource));
                received.values = values;
                if received.inspection.runtime != runtime || received.is_starting != is_starting {
                    Arc::make_mut(&mut received.inspection).runtime = runtime;
                    received.is_starting = is_starting;
                    self.news.notify_one();
                }
            }
            Line::Series(series) if self.resources.contains(&series.resource) => {
                if received.inspection.series(&series.resource).is_none() {
                    self.news.notify_one();
                }
                let all_series = &mut Arc::make_mut(&mut received.inspection).all_series;
                all_series.retain(|known| known.resource != series.resource);
                all_series.push(self.clean(series));
                all_series.sort_by(|one, other| one.resource.cmp(&other.resource));
            }
            Line::Series(_) => {}
            Line::Collection { at, milliseconds } => {
                Arc::make_mut(&mut received.inspection).pause_milliseconds = milliseconds;
                if received.collections.len() < MAX_COLLECTIONS {
                    received.collections.push(Collection { pod: received.inspection.pod.clone(), at, milliseconds });
                }
            }
            Line::Signal { name, at, state } => {
                self.signals.report(&received.inspection, &name, at, state);
                self.news.notify_one();
                (self.wake)();
            }
        }
    }

    /// Limits the size of a series, and removes the values of Secrets from its names.
    fn clean(&self, mut series: ResourceSeries) -> ResourceSeries {
        let clean =
            |name: &mut String, limit| *name = text::cut(&text::printable(&(self.redact)(std::mem::take(name))), limit);
        series.sites.truncate(ResourceSeries::MAX_SITES);
        for site in &mut series.sites {
            site.stack.truncate(ResourceSeries::MAX_FRAMES);
            site.stack.shrink_to_fit();
            let names = site.stack.iter_mut().flat_map(|frame| [&mut frame.function, &mut frame.file]);
            names.chain([&mut site.name]).for_each(|name| clean(name, ResourceSeries::MAX_NAME_BYTES));
        }
        series.gap.iter_mut().for_each(|gap| clean(&mut gap.message, text::MESSAGE));
        series
    }
}
