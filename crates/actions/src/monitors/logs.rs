//! Follows the logs of the pods of a `podLogs` monitor, and counts the lines that match.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chrono::{DateTime, Utc};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, ResourceExt,
    api::{DynamicObject, LogParams},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{
    sync::{Notify, watch},
    task::JoinHandle,
    time::{sleep, timeout},
};

use super::{MonitorContext, pods};
use crate::log_lines::{KEPT_BYTES, LogLines};
use soak_api::{checkpoint::TimeRange, records::MatchedLine, spec::monitor::PodLogsMonitor, text};
use soak_limits::{fair, memory::CacheMemory};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
    object::is_path_segment,
};
use soak_plan::monitor::{LogPatterns, MAX_MATCHED_LINES, Subject};

/// Maximum number of containers per monitor. Each one needs a request that stays open.
const MAX_CONTAINERS: usize = 64;
/// Memory for the buffers of one request, in bytes.
const STREAM_BYTES: usize = 128 << 10;
/// Delay before a log is opened again.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Time for which the log of a deleted pod is still read.
const LAST_LINES_TIME: Duration = Duration::from_secs(5);
/// Maximum time for which an evaluation waits until the log of a new or restarted container is open.
const OPEN_TIME: Duration = Duration::from_secs(3);
/// Time for which it then waits for the lines that the container has already written.
const CATCH_UP_TIME: Duration = Duration::from_millis(500);

/// Matches that no evaluation has reported yet.
#[derive(Default)]
struct Matches {
    /// Number of lines and first pattern, by pod.
    counts: BTreeMap<String, (u64, String)>,
    lines: Vec<MatchedLine>,
}

/// Times in which the lines of logs don't match, by the name of their monitor. The run updates them when its phases start and end.
#[derive(Clone, Default)]
pub struct IgnoredTimes(Arc<Mutex<BTreeMap<String, Vec<TimeRange>>>>);

impl IgnoredTimes {
    /// Replaces the times of all monitors.
    pub fn set(&self, times: BTreeMap<String, Vec<TimeRange>>) {
        *self.0.lock() = times;
    }

    fn contain(&self, monitor: &str, at: DateTime<Utc>) -> bool {
        self.0.lock().get(monitor).is_some_and(|times| times.iter().any(|time| time.from <= at && at <= time.until))
    }
}

/// State that the tasks of a monitor share.
struct Shared {
    /// Name of the monitor.
    name: String,
    ignored_times: IgnoredTimes,
    patterns: LogPatterns,
    matches: Mutex<Matches>,
    has_matched: Notify,
}

/// State of a container that says which logs it has.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Progress {
    restarts: u64,
    is_running: bool,
}

/// Task that follows one container. It ends soon after `progress` is dropped.
struct Follower {
    progress: watch::Sender<Progress>,
    opened: watch::Receiver<Option<u64>>,
    error: Arc<Mutex<Option<String>>>,
}

/// Logs of one monitor. Dropping this value stops reading them.
pub(super) struct LogWatch {
    shared: Arc<Shared>,
    /// Time of the oldest line that counts.
    since: DateTime<Utc>,
    /// Followers by the UID of the pod and the name of the container.
    followers: BTreeMap<(String, String), Follower>,
    tasks: Vec<JoinHandle<()>>,
    /// Matches of the current evaluation. If it fails, the next one reports them.
    reported: Matches,
    memory: CacheMemory,
}

impl LogWatch {
    pub(super) fn new(
        name: &str,
        monitor: &PodLogsMonitor,
        ctx: &MonitorContext,
        since: DateTime<Utc>,
    ) -> Result<Self, String> {
        let mut memory = CacheMemory::for_namespace(&ctx.namespace);
        memory.resize(LogPatterns::MEMORY).map_err(|error| error.to_string())?;
        let patterns = LogPatterns::new(monitor).map_err(|(field, problem)| format!("podLogs.{field}: {problem}"))?;
        let shared = Arc::new(Shared {
            name: name.to_owned(),
            ignored_times: ctx.ignored_times.clone(),
            patterns,
            matches: Mutex::default(),
            has_matched: Notify::new(),
        });
        Ok(Self { shared, since, followers: BTreeMap::new(), tasks: Vec::new(), reported: Matches::default(), memory })
    }

    /// Stops reading all logs, and ignores the lines before `since` from now on.
    pub(super) fn restart(&mut self, since: DateTime<Utc>) {
        self.tasks.drain(..).for_each(|task| task.abort());
        self.followers.clear();
        self.since = since;
    }

    /// Waits until a line matches.
    pub(super) async fn matched(&self) {
        self.shared.has_matched.notified().await;
    }

    /// Follows the containers of `pods` that have started, and no others. Waits for at most `max_wait` for the lines that they have written.
    pub(super) async fn follow(
        &mut self,
        api: &Api<Pod>,
        pods: &[Arc<DynamicObject>],
        monitor: &PodLogsMonitor,
        max_wait: Duration,
    ) -> Result<(), String> {
        let mut wanted = BTreeMap::new();
        for pod in pods.iter().filter(|pod| is_path_segment(&pod.name_any())) {
            let started = pods::containers(pod)
                .into_iter()
                .filter_map(|status| Some((status["name"].as_str()?, progress(status)?)));
            for (container, progress) in started.filter(|(name, _)| monitor.reads(name)) {
                wanted.insert((uid(&**pod).to_owned(), container.to_owned()), (pod.name_any(), progress));
            }
        }
        self.followers.retain(|key, _| wanted.contains_key(key));
        self.tasks.retain(|task| !task.is_finished());
        if wanted.len() > MAX_CONTAINERS {
            let count = wanted.len();
            return Err(format!(
                "found {count} containers, but at most {MAX_CONTAINERS} are supported; set container or a more specific selector"
            ));
        }
        let new = wanted.len() - self.followers.len();
        self.memory
            .resize(LogPatterns::MEMORY + STREAM_BYTES * (self.tasks.len() + new))
            .map_err(|error| error.to_string())?;
        let mut behind = Vec::new();
        for (key, (pod, progress)) in wanted {
            let container = key.1.clone();
            let follower = self.followers.entry(key).or_insert_with(|| {
                let (sender, receiver) = watch::channel(progress);
                let (shared, error) = (self.shared.clone(), Arc::<Mutex<_>>::default());
                let (report_opened, opened) = watch::channel(None);
                let reader = Reader {
                    api: api.clone(),
                    pod,
                    container,
                    until: self.since,
                    gap: None,
                    restarts: 0,
                    opened: report_opened,
                    shared,
                    error: error.clone(),
                };
                self.tasks.push(fair::spawn(reader.run(receiver)));
                Follower { progress: sender, opened, error }
            });
            follower.progress.send_if_modified(|known| std::mem::replace(known, progress) != progress);
            if *follower.opened.borrow() < Some(progress.restarts) {
                behind.push((follower.opened.clone(), progress.restarts));
            }
        }
        if !behind.is_empty() {
            let catch_up = async {
                for (mut opened, restarts) in behind {
                    _ = opened.wait_for(|it| *it >= Some(restarts)).await;
                }
                sleep(CATCH_UP_TIME).await;
            };
            _ = timeout(max_wait.min(OPEN_TIME + CATCH_UP_TIME), catch_up).await;
        }
        Ok(())
    }

    /// Returns the number of new matches for each of `pods`, and for deleted pods that had matches.
    ///
    /// # Errors
    ///
    /// Returns an error if a log can't be read and nothing has matched.
    pub(super) fn subjects(&mut self, pods: &[Arc<DynamicObject>]) -> Result<Vec<Subject>, String> {
        let Matches { counts, lines } = std::mem::take(&mut *self.shared.matches.lock());
        for (pod, (count, pattern)) in counts {
            self.reported.counts.entry(pod).or_insert((0, pattern)).0 += count;
        }
        self.reported.lines.extend(lines.into_iter().take(MAX_MATCHED_LINES - self.reported.lines.len()));
        let error = self.followers.values().find_map(|follower| follower.error.lock().clone());
        if let Some(error) = error.filter(|_| self.reported.counts.is_empty()) {
            return Err(error);
        }
        let mut all: BTreeMap<String, Option<&(u64, String)>> = pods.iter().map(|pod| (pod.name_any(), None)).collect();
        all.extend(self.reported.counts.iter().map(|(pod, found)| (pod.clone(), Some(found))));
        let subject = |(name, found): (String, Option<&(u64, String)>)| {
            let matches = found.map_or(0, |(count, _)| *count);
            let value = json!({"pod": name, "matches": matches, "pattern": found.map(|(_, pattern)| pattern)});
            Subject { sample: value["matches"].as_f64(), name, value }
        };
        Ok(all.into_iter().map(subject).collect())
    }

    /// Returns the first lines of the matches that an evaluation has counted.
    pub(super) fn take_lines(&mut self) -> Vec<MatchedLine> {
        std::mem::take(&mut self.reported).lines
    }
}

impl Drop for LogWatch {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

/// Returns the progress of a container, or `None` if it has no log yet.
fn progress(status: &Value) -> Option<Progress> {
    let has_started = status["state"]["waiting"].is_null() || !status["lastState"]["terminated"].is_null();
    let (restarts, is_running) = (status["restartCount"].as_u64()?, !status["state"]["running"].is_null());
    has_started.then_some(Progress { restarts, is_running })
}

/// Reads the logs of one container across its restarts.
struct Reader {
    api: Api<Pod>,
    pod: String,
    container: String,
    /// Time of the latest line that was read.
    until: DateTime<Utc>,
    /// Time before the first line of the open log. If the container had just restarted, its predecessor has lines in this time.
    gap: Option<(DateTime<Utc>, DateTime<Utc>)>,
    /// Number of restarts of the container whose log is read.
    restarts: u64,
    /// The same number, once its log is open or has failed.
    opened: watch::Sender<Option<u64>>,
    shared: Arc<Shared>,
    error: Arc<Mutex<Option<String>>>,
}

impl Reader {
    async fn run(mut self, progress: watch::Receiver<Progress>) {
        let mut deletion = progress.clone();
        let deleted = async {
            while deletion.changed().await.is_ok() {}
            sleep(LAST_LINES_TIME).await;
        };
        tokio::select! {
            () = self.follow(progress) => {}
            () = deleted => {}
        }
    }

    async fn follow(&mut self, mut progress: watch::Receiver<Progress>) {
        loop {
            let Progress { restarts, is_running } = *progress.borrow_and_update();
            // A container can start and end before its log is opened.
            if std::mem::replace(&mut self.restarts, restarts) < restarts {
                _ = self.read(true).await;
            }
            let result = tokio::select! {
                result = self.read(false) => result,
                true = async { progress.wait_for(|it| it.restarts > restarts).await.is_ok() } => continue,
            };
            // The API server refuses the log of a container that has not started, or has been removed.
            let failure = result.err().filter(|it| !matches!(it.class, Class::NotFound | Class::Invalid));
            let delay = if is_running || failure.is_some() { RETRY_DELAY } else { Duration::MAX };
            *self.error.lock() =
                failure.map(|failure| format!("failed to read the log of pod {}: {failure}", self.pod));
            self.opened.send_replace(Some(restarts));
            if let Ok(Err(_)) = timeout(delay, progress.changed()).await {
                return;
            }
        }
    }

    async fn read(&mut self, previous: bool) -> Result<(), ApiFailure> {
        let (container, known) = (Some(self.container.clone()), self.until);
        let params = LogParams { container, follow: !previous, previous, ..LogParams::default() };
        let gap = self.gap.take_if(|_| previous);
        let is_new = |at| at > known || gap.is_some_and(|(from, until)| from < at && at < until);
        let mut log = LogLines::open(&self.api, &self.pod, params, Some(gap.map_or(known, |(from, _)| from))).await?;
        let mut is_first = !previous;
        *self.error.lock() = None;
        if !previous {
            self.opened.send_replace(Some(self.restarts));
        }
        // A proxy can close the request for a quiet log. It is then opened again.
        while let Ok(Some((at, line))) = log.next().await {
            if std::mem::take(&mut is_first) && at > known {
                self.gap = Some((known, at));
            }
            self.until = self.until.max(at);
            if is_new(at)
                && let Some(pattern) = self.shared.patterns.find(&line)
                && !self.shared.ignored_times.contain(&self.shared.name, at)
            {
                let mut matches = self.shared.matches.lock();
                matches.counts.entry(self.pod.clone()).or_insert_with(|| (0, pattern.to_owned())).0 += 1;
                if matches.lines.len() < MAX_MATCHED_LINES {
                    let (pod, container) = (self.pod.clone(), self.container.clone());
                    matches.lines.push(MatchedLine { at, pod, container, text: text::cut(&line, KEPT_BYTES) });
                }
                self.shared.has_matched.notify_one();
            }
        }
        Ok(())
    }
}
