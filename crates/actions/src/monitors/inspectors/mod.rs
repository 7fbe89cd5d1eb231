//! Starts, follows and stops the inspectors of a `podLeaks` monitor.
//!
//! This folder may use ephemeral containers. Each evaluation starts from the state of the pods, so the operator can restart at any time.

mod ends;
mod lifecycle;
mod lines;
mod peers;
mod plan;
mod reader;
mod signals;
mod start;
mod stop;
mod termination;
mod trials;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use k8s_openapi::api::core::v1::Pod;
use kube::{Api, ResourceExt, api::DynamicObject};
use serde_json::{Value, json};
use tokio::sync::Notify;

use super::{MonitorContext, usage};
use crate::{
    ephemeral::{self, State, Target},
    injection_limits::InjectionLimits,
};
use lines::Parser;
use peers::Peers;
use plan::Need;
use reader::{Log, Reader};
use soak_api::{
    checkpoint::{CpuSample, Inspection, Resource},
    names::label,
    spec::{monitor::PodLeaksMonitor, owner::PodFilter},
    text,
};
use soak_helper::{ExitStatus, ephemeral::inspect::MAX_LINE_BYTES};
use soak_limits::{clock, memory::CacheMemory};
use soak_net::cluster::{Cluster, kinds::uid, object::is_path_segment};
use soak_plan::monitor::{Inspections, MAX_INSPECTED_PODS, Readings, Subject, resources};
use trials::{Trial, Trials};

pub use lines::{Redact, SavedLog};
pub use plan::InspectorNames;
pub use signals::Signals;
pub use stop::stop_inspectors;
pub use termination::follow_stop;

/// Maximum number of inspectors that have ended and are still kept. The status keeps the worst one.
const MAX_ENDED: usize = MAX_INSPECTED_PODS;
/// Memory for the buffers of one log, in bytes.
const STREAM_BYTES: usize = 128 << 10;
/// Time for which an inspector can wait for a series without printing a line.
const MAX_SILENCE: Duration = Duration::from_secs(90);

/// Settings for the inspectors of a run.
#[derive(Clone)]
pub struct InspectorSettings {
    /// Image of the operator.
    pub image: Option<String>,
    /// Limits that say in which namespaces programs may be disturbed.
    pub limits: Arc<InjectionLimits>,
    pub run_uid: String,
    pub attempt: u32,
    /// Time after which an inspector exits by itself.
    pub lifetime: Duration,
    pub redact: Redact,
    /// Whether the run is ending, so that no inspector may start.
    pub is_ending: Arc<AtomicBool>,
    pub signals: Signals,
}

impl Default for InspectorSettings {
    fn default() -> Self {
        Self {
            image: None,
            limits: Arc::default(),
            run_uid: String::new(),
            attempt: 0,
            lifetime: Duration::ZERO,
            redact: Arc::new(std::convert::identity),
            is_ending: Arc::default(),
            signals: Signals::default(),
        }
    }
}

/// Place of the pods of an evaluation.
pub(super) struct Place<'a> {
    pub(super) cluster: &'a Cluster,
    /// Name of the cluster. Empty if the monitor has no `cluster`.
    pub(super) cluster_name: &'a str,
    pub(super) namespace: &'a str,
    pub(super) api: Api<Pod>,
}

/// Latest values of a container.
#[derive(Default)]
struct Values {
    resources: BTreeMap<Resource, f64>,
    cores: Option<f64>,
}

/// Inspectors of one monitor. Dropping this value only stops reading them, because another process of the operator can continue.
pub(super) struct Inspectors {
    settings: InspectorSettings,
    names: InspectorNames,
    interval: Duration,
    /// Readers, oldest first.
    readers: Vec<Reader>,
    /// Whether the monitor has had an evaluation, which reads the logs of inspectors that have ended.
    has_caught_up: bool,
    /// Whether an inspector was starting in the last evaluation.
    is_starting: bool,
    /// Whether the inspectors measure the start of their containers, so that they must not be late.
    measures_start: bool,
    skipped_pods: usize,
    serving_pods: usize,
    trials: Trials,
    peers: Peers,
    /// Notified when a log has a line that should not wait for the next sample.
    news: Arc<Notify>,
    /// Function that wakes the run.
    wake: Arc<dyn Fn() + Send + Sync>,
    memory: CacheMemory,
}

impl Inspectors {
    pub(super) fn new(ctx: &MonitorContext, monitor: &str, interval: Duration) -> Self {
        let settings = ctx.inspectors.clone();
        Self {
            names: InspectorNames::new(&settings.run_uid, settings.attempt, monitor),
            settings,
            interval,
            readers: Vec::new(),
            has_caught_up: false,
            is_starting: false,
            measures_start: false,
            skipped_pods: 0,
            serving_pods: 0,
            trials: Trials::default(),
            peers: Peers::default(),
            news: Arc::default(),
            wake: ctx.wake.clone(),
            memory: CacheMemory::for_namespace(&ctx.namespace),
        }
    }

    /// Starts and follows the inspectors that the pods need, and returns the latest values of each pod.
    ///
    /// # Errors
    ///
    /// Returns the first reason why a pod can't be inspected. The other pods are inspected anyway.
    pub(super) async fn update(
        &mut self,
        monitor: &PodLeaksMonitor,
        place: &Place<'_>,
        all_pods: Vec<Arc<DynamicObject>>,
    ) -> Result<Vec<Subject>, String> {
        let filter = PodFilter::parse(&monitor.selector, monitor.owner.as_ref())?;
        let container = monitor.container.as_deref();
        let is_selected = |pod: &&Arc<DynamicObject>| {
            let has = |label| pod.labels().contains_key(label);
            let is_foreign = has(label::WORKER) || filter.selector.selects_all() && has(label::RUN_UID);
            filter.matches(&pod.metadata) && !is_foreign && is_path_segment(&pod.name_any())
        };
        let mut pods: Vec<Pod> = all_pods.iter().filter(is_selected).map(|pod| ephemeral::parse(pod)).collect();
        pods.retain(|pod| Target::find(pod, container).is_some());
        if !self.has_caught_up {
            self.catch_up(monitor, place, &pods)?;
        }
        self.measures_start = monitor.lifecycle.is_some();
        if monitor.lifecycle.is_some() {
            self.follow_stops(&place.api, &pods, container);
        }
        self.note_ends(&pods, container);
        self.settle_signals(&pods, container);
        let serving: Vec<&DynamicObject> = all_pods.iter().map(|pod| &**pod).filter(|pod| is_serving(pod)).collect();
        let uids: BTreeSet<&str> = serving.iter().map(|pod| uid(*pod)).collect();
        pods.retain(|pod| uids.contains(uid(pod)));
        self.count_peers(&pods, &serving);
        self.serving_pods = pods.len();
        self.skipped_pods = self.names.choose(&mut pods);
        let targets: Vec<Target<'_>> = pods.iter().filter_map(|pod| Target::find(pod, container)).collect();
        let trials: Vec<_> = targets.iter().filter_map(|it| Some((*it, self.find_trial(it)?))).collect();
        self.trials.update(&trials);
        self.is_starting = false;
        let mut subjects = Vec::new();
        let mut problem = None;
        for target in &targets {
            match self.inspect(monitor, place, target).await {
                Ok(values) => subjects.push(subject(target, values)),
                Err(cause) => problem = problem.or(Some(format!("pod {}: {cause}", target.pod.name_any()))),
            }
        }
        let unknown = self.readers.iter().find_map(|it| self.peers.find_unknown(&it.received.lock()));
        if let Some(address) = unknown {
            self.peers.look_up(address, place.api.clone().into_client(), place.namespace, &all_pods).await;
        }
        problem.map_or(Ok(subjects), Err)
    }

    /// Returns whether a change of a pod should not wait for the next sample.
    pub(super) fn awaits_pods(&self) -> bool {
        let now = clock::now();
        self.is_starting
            || self.measures_start
            || self.settings.signals.all().iter().any(|signal| signal.period().contains(&now))
    }

    /// Waits until a log has a line that should not wait for the next sample.
    pub(super) async fn wait_for_news(&self) {
        self.news.notified().await;
    }

    /// Returns the inspections, and the collections since the last call.
    pub(super) fn take_results(&mut self) -> Inspections {
        let mut results = Inspections {
            skipped_pods: self.skipped_pods,
            serving_pods: self.serving_pods,
            services: self.peers.services(),
            ..Inspections::default()
        };
        for reader in &self.readers {
            let mut received = reader.received.lock();
            self.peers.rename(&mut received);
            received.add_to(&mut results);
        }
        results
    }

    /// Reads the last inspector of each pod that has ended, which it may have done while the operator was down.
    fn catch_up(&mut self, monitor: &PodLeaksMonitor, place: &Place<'_>, pods: &[Pod]) -> Result<(), String> {
        for target in pods.iter().filter_map(|pod| Target::find(pod, monitor.container.as_deref())) {
            let has_log = |name| matches!(ephemeral::state(target.pod, name), Some(State::Exited { status, .. }) if status != ExitStatus::OtherUser);
            if let Some((name, restarts)) = self.names.of(target.pod).into_iter().rfind(|(name, _)| has_log(name))
                && self.readers.len() < MAX_ENDED
            {
                self.follow(monitor, place, &target, name, restarts)?;
            }
        }
        self.has_caught_up = true;
        Ok(())
    }

    /// Returns the state of the trial if a container has an inspector.
    fn find_trial(&self, target: &Target<'_>) -> Option<Trial> {
        match self.names.need(target) {
            Need::Follow(name) => {
                let reader = self.find_reader(&inspection_id(target.pod, &name));
                let trial = reader.map(|it| Trial::of(&it.received.lock(), target.is_ready()));
                Some(trial.unwrap_or(Trial::Open))
            }
            Need::Wait => Some(Trial::Open),
            Need::Start(_) | Need::Problem(_) => None,
        }
    }

    fn find_reader(&self, id: &str) -> Option<&Reader> {
        self.readers.iter().find(|reader| reader.id == id)
    }

    /// Returns the latest values of a container. They are empty until its inspector runs.
    async fn inspect(
        &mut self,
        monitor: &PodLeaksMonitor,
        place: &Place<'_>,
        target: &Target<'_>,
    ) -> Result<Values, String> {
        let Some(id) = target.running_id() else { return Ok(Values::default()) };
        match self.names.need(target) {
            Need::Follow(name) => {
                let silence = MAX_SILENCE + 2 * self.interval;
                let received = self.follow(monitor, place, target, &name, target.restarts())?.received.lock();
                let error = received
                    .error
                    .clone()
                    .or_else(|| (received.heard_at.elapsed() > silence).then(|| "the inspector is silent".into()));
                let cores = received.readings.cpu().next_back().map(CpuSample::cores);
                error.map_or_else(|| Ok(Values { resources: received.values.clone(), cores }), Err)
            }
            _ if self.settings.is_ending.load(Ordering::Relaxed) => Ok(Values::default()),
            Need::Start(name) => self.start(monitor, place, target, (&name, id)).await.map(|()| Values::default()),
            Need::Wait => {
                self.is_starting = true;
                Ok(Values::default())
            }
            Need::Problem(cause) => Err(cause),
        }
    }

    /// Returns the reader of an inspector, and starts it if necessary.
    fn follow(
        &mut self,
        monitor: &PodLeaksMonitor,
        place: &Place<'_>,
        target: &Target<'_>,
        name: &str,
        restarts: u64,
    ) -> Result<&Reader, String> {
        let id = inspection_id(target.pod, name);
        if let Some(index) = self.readers.iter().position(|reader| reader.id == id) {
            return Ok(&self.readers[index]);
        }
        let resources: Vec<Resource> = resources(monitor).collect();
        let bytes = (self.readers.len() + 1) * (STREAM_BYTES + Readings::MAX_BYTES + MAX_LINE_BYTES * resources.len());
        self.memory.resize(bytes).map_err(|error| error.to_string())?;
        let pod = target.pod.name_any();
        let inspection = Inspection {
            id,
            pod: if place.cluster_name.is_empty() { pod.clone() } else { format!("{}/{pod}", place.cluster_name) },
            image: text::cut(target.image(), text::MESSAGE),
            restarts,
            cpu_limit: target.limit("cpu").filter(|cores| *cores > 0.0),
            is_exempt: monitor.image.as_deref().is_some_and(|image| image != target.image()),
            ..Inspection::default()
        };
        let parser = Parser {
            searches_residues: monitor.residues.is_some(),
            load_balancer: lines::load_balancer(monitor),
            resources,
            redact: self.settings.redact.clone(),
            signals: self.settings.signals.clone(),
            news: self.news.clone(),
            wake: self.wake.clone(),
        };
        let log = Log { api: place.api.clone(), pod, container: name.to_owned(), interval: self.interval, parser };
        Ok(self.readers.push_mut(log.follow(inspection)))
    }

    /// Updates the signals of this monitor from the states of their containers.
    fn settle_signals(&self, pods: &[Pod], container: Option<&str>) {
        // A log that is still being read can say that its signal was harmless.
        let unread: Vec<&Reader> = self.readers.iter().filter(|it| it.received.lock().is_unread()).collect();
        let has_changed = self.settings.signals.update(|signal| {
            if !self.names.has_inspection(&signal.inspection) || unread.iter().any(|it| it.id == signal.inspection) {
                return Some(signal.outcome);
            }
            let pod = find_pod(pods, &signal.inspection).filter(|(pod, _)| pod.metadata.deletion_timestamp.is_none());
            signals::outcome(signal, pod.and_then(|(pod, _)| Target::find(pod, container)).as_ref(), clock::now())
        });
        if has_changed {
            (self.wake)();
        }
    }

    /// Tells each reader how many pods share the work with its pod: the selected ones, and the others of their owners.
    fn count_peers(&self, selected: &[Pod], serving: &[&DynamicObject]) {
        let owners: BTreeSet<&str> = selected.iter().map(owner).collect();
        let count = serving.iter().filter(|pod| owners.contains(owner(**pod))).count();
        for reader in &self.readers {
            reader.received.lock().add_peer_count(count.try_into().unwrap_or(u32::MAX));
        }
    }
}

fn inspection_id(pod: &Pod, inspector: &str) -> String {
    format!("{}/{inspector}", text::head(uid(pod), 64))
}

/// Returns the pod of an inspection, and the name of its inspector.
fn find_pod<'a>(pods: &'a [Pod], id: &'a str) -> Option<(&'a Pod, &'a str)> {
    pods.iter().find_map(|pod| Some((pod, id.strip_prefix(&inspection_id(pod, ""))?)))
}

/// Returns the UID of the owner of a pod, or else that of the pod.
fn owner(pod: &impl ResourceExt) -> &str {
    pod.owner_references().first().map_or_else(|| uid(pod), |owner| &owner.uid)
}

fn is_serving(pod: &DynamicObject) -> bool {
    usage::is_running(pod) && pod.metadata.deletion_timestamp.is_none()
}

/// Returns the variable `resources` of a pod. The sample is its memory.
fn subject(target: &Target<'_>, Values { resources, cores }: Values) -> Subject {
    let name = target.pod.name_any();
    let created_at = &target.pod.metadata.creation_timestamp;
    let mut value = json!({"name": name, "uid": uid(target.pod), "createdAt": created_at, "restarts": target.restarts(), "gauges": {}});
    if let Some(limit) = target.memory_limit() {
        value["memoryLimit"] = limit.into();
    }
    if let Some(cores) = cores {
        value["cpu"] = cores.into();
    }
    for (resource, number) in resources {
        match resource {
            Resource::Gauge(name) => value["gauges"][name] = number.into(),
            _ => value[resource.to_string()] = number.into(),
        }
    }
    Subject { name, sample: value.get("memory").and_then(Value::as_f64), value }
}
