//! Follows one worker as the run's service account: creates its pod, reads its ticks from the log, extends its deadline and stops it.
//!
//! The log is the only channel from a worker, so loads work in a namespace that denies all ingress.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use futures::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};
use k8s_openapi::{api::core::v1::Pod, jiff::Timestamp};
use kube::{
    Api,
    api::{LogParams, Patch, PatchParams, PostParams},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};
use tracing::warn;

use super::{
    super::{
        context::{RunIdentity, failed_request},
        logs,
        pod::stop_pod,
    },
    manifest::{DEADLINE_FILE, new_deadline},
    secrets,
};
use crate::{pull_secrets, steps::pod::state};
use soak_analysis::load::Tick;
use soak_api::{Reason, checkpoint::Failure, names::label};
use soak_limits::clock;
use soak_net::cluster::{
    Cluster,
    error::{ApiFailure, Class},
    pods::PodSummary,
};
use soak_plan::{StepObservation, WorkerObservation, WorkerState};

/// Maximum length of a line in bytes. Ticks are shorter.
const MAX_LINE: u64 = 256 << 10;
/// Length of the lines of uncounted ticks from which no more are read, in bytes.
const MAX_BUFFER: usize = 96 << 10;
/// Interval in which the cached pod is checked while there is no log.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Delay before a request is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Time without a line after which the log is opened again.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Time in which a working kubelet accepts a pod.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(15);
/// Interval in which the deadline of a worker is extended.
const RENEWAL_INTERVAL: Duration = Duration::from_mins(30);
/// Time before the last known tick from which a log is read again, in milliseconds. The clock of the node can have been adjusted.
const OVERLAP: i64 = 60_000;

#[derive(Default)]
struct Buffer {
    state: WorkerState,
    /// Uncounted ticks, each with the length of its line.
    ticks: VecDeque<(Arc<Tick>, usize)>,
    is_stopping: bool,
}

impl Buffer {
    fn is_full(&self) -> bool {
        self.ticks.iter().map(|(_, bytes)| bytes).sum::<usize>() >= MAX_BUFFER
    }
}

/// State that a [`Supervisor`] shares with the controller.
#[derive(Default)]
pub struct WorkerHandle {
    buffer: Mutex<Buffer>,
    has_room: Notify,
    must_stop: Notify,
}

impl WorkerHandle {
    /// Usual upper bound of the memory of a supervisor, in bytes.
    pub const MEMORY: usize = 4 * MAX_BUFFER;

    pub fn observe(&self) -> WorkerObservation {
        let buffer = self.buffer.lock();
        let ticks = buffer.ticks.iter().map(|(tick, _)| tick.clone()).collect();
        WorkerObservation {
            state: buffer.state.clone(),
            ticks,
            is_full: buffer.is_full(),
            is_stopping: buffer.is_stopping,
        }
    }

    /// Drops the ticks up to a number. Call it only when a status that counts them is stored.
    pub fn discard(&self, counted: u64) {
        self.buffer.lock().ticks.retain(|(tick, _)| tick.number > counted);
        self.has_room.notify_one();
    }

    pub fn stop(&self) {
        self.buffer.lock().is_stopping = true;
        self.must_stop.notify_one();
    }

    /// Sets the state, and returns whether it has changed.
    pub fn set_state(&self, state: WorkerState) -> bool {
        let current = &mut self.buffer.lock().state;
        std::mem::replace(current, state) != *current
    }
}

/// Task that follows one worker.
pub struct Supervisor {
    pub handle: Arc<WorkerHandle>,
    pub cluster: Cluster,
    pub run: RunIdentity,
    /// Name of the pod.
    pub pod: String,
    /// Requests a reconcile of the run.
    pub wake: Box<dyn Fn() + Send + Sync>,
    /// Removes the values of Secrets.
    pub redact: Box<dyn Fn(&mut Tick) + Send + Sync>,
}

/// Last tick that was read.
struct Position {
    number: u64,
    until: Option<i64>,
}

impl Supervisor {
    /// Creates the pod. Its name is unique, so a repeated request never creates a second one. Returns whether the pod exists.
    pub async fn create(&self, manifest: &Value, pull_secrets: &[String]) -> bool {
        let create = async || -> Result<(), ApiFailure> {
            let (client, namespace) = (logs::pods(&self.cluster, &self.run)?.into_client(), &self.run.namespace);
            let manifest = pull_secrets::add_to_defaults(&client, namespace, manifest.clone(), pull_secrets).await?;
            let pods = kube::core::Request::new(format!("/api/v1/namespaces/{namespace}/pods"));
            let request = pods.create(&PostParams::default(), manifest.to_string().into_bytes());
            client.request_text(request.map_err(kube::Error::BuildRequest)?).await?;
            Ok(())
        };
        loop {
            let Some(failure) = create().await.err().filter(|failure| failure.class != Class::AlreadyExists) else {
                return true;
            };
            let described = failed_request(&failure).failure.unwrap_or_default();
            if !failure.class.is_temporary_rejection() && !failure.class.is_transient() {
                self.set_state(WorkerState::Ended(described));
                return false;
            }
            self.set_state(WorkerState::Pending(described));
            sleep(RETRY_DELAY * 3).await;
        }
    }

    /// Follows the pod until it has ended. `last_tick` is the number of the last counted tick, and `until` its time.
    pub async fn follow(&self, last_tick: u64, until: Option<i64>) {
        let position = Position { number: last_tick, until: until.filter(|_| last_tick > 0) };
        let control = async { tokio::join!(self.stop_on_request(), self.renew(last_tick > 0), self.follow_secrets()) };
        tokio::select! {
            failure = self.read_until_end(position) => self.set_state(WorkerState::Ended(failure)),
            _ = control => {}
        }
    }

    fn set_state(&self, state: WorkerState) {
        if self.handle.set_state(state) {
            (self.wake)();
        }
    }

    fn find_pod(&self) -> Option<Arc<PodSummary>> {
        self.cluster.pods.find(&self.run.namespace, &self.run.uid, &self.pod)
    }

    async fn read_until_end(&self, mut position: Position) -> Failure {
        let (mut misses, mut scheduled_at) = (0_u32, None);
        loop {
            let Some(pod) = self.find_pod() else {
                // The watch usually reports a new pod within this time.
                misses += 1;
                if misses.is_multiple_of(20) && self.is_missing().await {
                    let message = "the pod was deleted".into();
                    return Failure { reason: Reason::PodDeleted, message, transient: true, ..Failure::default() };
                }
                sleep(POLL_INTERVAL).await;
                continue;
            };
            if pod.has_started() {
                match self.read(&pod, &mut position).await {
                    // The log of a pod that has ended is complete, or no longer exists.
                    Err(failure) if !pod.has_ended() || failure.class.is_transient() && !pod.is_deleted => {
                        let message = format!("failed to read the log: {}", failure.message);
                        self.set_state(WorkerState::Unreadable(Failure {
                            reason: failure.class.reason(),
                            message,
                            ..Failure::default()
                        }));
                        sleep(RETRY_DELAY).await;
                        continue;
                    }
                    _ if !pod.has_ended() => sleep(RETRY_DELAY / 4).await,
                    _ => {}
                }
            }
            match state::evaluate(&pod, &[], true, clock::now()) {
                StepObservation::Finished(result) => return describe_end(result.failure, position.number > 0),
                StepObservation::Pending { mut reason, mut message } => {
                    if let Some(node) = pod.node.as_ref().filter(|_| pod.started_at.is_none())
                        && scheduled_at.get_or_insert_with(Instant::now).elapsed() > ACCEPT_TIMEOUT
                    {
                        (reason, message) = (Reason::NodeLost, format!("node {node} has not accepted the pod"));
                    }
                    self.set_state(WorkerState::Pending(Failure { reason, message, ..Failure::default() }));
                }
                _ => {}
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn is_missing(&self) -> bool {
        let Ok(pods) = logs::pods(&self.cluster, &self.run) else { return false };
        self.cluster.pods.is_synced()
            && matches!(pods.get_metadata_opt(&self.pod).await, Ok(None))
            && self.find_pod().is_none()
    }

    /// Reads the log until it ends or stalls.
    async fn read(&self, pod: &PodSummary, position: &mut Position) -> Result<(), ApiFailure> {
        let parameters = LogParams {
            container: pod.main_container.as_ref().map(|container| container.name.clone()),
            follow: true,
            since_time: position.until.and_then(|until| Timestamp::from_millisecond(until - OVERLAP).ok()),
            ..LogParams::default()
        };
        let pods = logs::pods(&self.cluster, &self.run)?;
        let mut log = std::pin::pin!(pods.log_stream(&self.pod, &parameters).await?);
        self.set_state(WorkerState::Running);
        while let Ok(line) = timeout(READ_TIMEOUT, read_line(&mut log)).await {
            let Some(line) = line.map_err(kube::Error::ReadEvents)? else { break };
            let tick = line.strip_prefix(Tick::PREFIX.as_bytes()).and_then(|json| serde_json::from_slice(json).ok());
            let Some(mut tick) = tick.filter(|tick: &Tick| tick.number > position.number && tick.is_valid()) else {
                continue;
            };
            (self.redact)(&mut tick);
            // The engine counts other ticks at its own pace.
            let is_urgent = position.number == 0 || tick.end.is_some();
            *position = Position { number: tick.number, until: Some(tick.until) };
            self.handle.buffer.lock().ticks.push_back((Arc::new(tick), line.len()));
            if is_urgent || self.handle.buffer.lock().is_full() {
                (self.wake)();
            }
            while self.handle.buffer.lock().is_full() {
                self.handle.has_room.notified().await;
            }
        }
        Ok(())
    }

    async fn stop_on_request(&self) {
        self.handle.must_stop.notified().await;
        loop {
            if let Some(pod) = self.find_pod() {
                let Err(failure) = stop_pod(&self.cluster, &self.run, &pod.name, &pod.uid).await else { return };
                warn!(pod = self.pod, %failure, "failed to stop a worker");
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn follow_secrets(&self) {
        if let Ok(pods) = logs::pods(&self.cluster, &self.run) {
            secrets::follow(&pods, &self.run.namespace, &self.pod).await;
        }
    }

    /// Keeps extending the deadline. Never returns.
    async fn renew(&self, mut is_due: bool) {
        loop {
            sleep(if is_due { RETRY_DELAY * 10 } else { RENEWAL_INTERVAL }).await;
            let patch = json!({"metadata": {"annotations": {format!("{}{DEADLINE_FILE}", label::FILE_PREFIX): new_deadline()}}});
            let patch = async |pods: Api<Pod>| {
                pods.patch_metadata(&self.pod, &PatchParams::default(), &Patch::Merge(patch)).await
            };
            is_due = match logs::pods(&self.cluster, &self.run) {
                Ok(pods) => patch(pods)
                    .await
                    .inspect_err(|error| warn!(pod = self.pod, %error, "failed to extend the deadline of a worker"))
                    .is_err(),
                Err(_) => true,
            };
        }
    }
}

/// Returns the next line, or `None` at the end. A line that is too long is split.
async fn read_line(log: &mut (impl AsyncBufRead + Unpin)) -> std::io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    Ok((log.take(MAX_LINE).read_until(b'\n', &mut line).await? > 0).then_some(line))
}

/// Returns why a pod has ended. The kubelet adds the end of the log to the message, which explains nothing if it consists of ticks.
fn describe_end(failure: Option<Failure>, has_ticks: bool) -> Failure {
    match failure {
        Some(Failure { exit_code: Some(code), reason, .. }) if has_ticks && reason == Reason::NonZeroExit => {
            Failure { reason, message: format!("exit code {code}"), ..Failure::default() }
        }
        Some(failure) => failure,
        None => Failure { reason: Reason::PodFailed, message: "the container has exited".into(), ..Failure::default() },
    }
}
