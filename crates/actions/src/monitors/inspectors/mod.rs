//! Starts, follows and stops the inspectors of a `podLeaks` monitor.
//!
//! This folder may use ephemeral containers. Each evaluation starts from the state of the pods, so the operator can restart at any time.

mod plan;
mod reader;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams},
};
use serde_json::{Value, json};

use super::{MonitorContext, fetch::render, usage};
use crate::{
    ephemeral::{self, State, Target},
    faults::{InjectionError, InjectionLimits},
};
use plan::Need;
use reader::{Log, Reader};
use soak_analysis::Range;
use soak_api::{
    checkpoint::{Inspection, Quantity},
    names::label,
    spec::{monitor::PodLeaksMonitor, selector},
    text,
};
use soak_expr::Scope;
use soak_helper::{
    ExitStatus,
    ephemeral::inspect::{Collections, Config, MAX_LINE_BYTES},
};
use soak_limits::memory::CacheMemory;
use soak_net::cluster::{
    Cluster,
    error::{ApiFailure, Class},
    kinds::uid,
    object::is_path_segment,
    pages::Pages,
};
use soak_plan::monitor::{Inspections, MAX_INSPECTED_PODS, MAX_SUBJECTS, Source, Subject, quantities};

pub use plan::InspectorNames;
pub use reader::Redact;

/// Maximum number of inspectors that have ended and are still kept. The status keeps the worst one.
const MAX_ENDED: usize = MAX_INSPECTED_PODS;
/// Memory for the buffers of one log, in bytes.
const STREAM_BYTES: usize = 128 << 10;
/// Time for which an inspector can wait for a profile without printing a line.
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

/// Inspectors of one monitor. Dropping this value only stops reading them, because another process of the operator can continue.
pub(super) struct Inspectors {
    settings: InspectorSettings,
    names: InspectorNames,
    interval: Duration,
    /// Readers by the ID of their inspection, oldest first.
    readers: Vec<(String, Reader)>,
    /// Whether the monitor has had an evaluation, which reads the logs of inspectors that have ended.
    has_caught_up: bool,
    skipped_pods: usize,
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
            skipped_pods: 0,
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
        mut pods: Vec<Arc<DynamicObject>>,
    ) -> Result<Vec<Subject>, String> {
        let (selector, container) = (selector::parse(&monitor.selector)?, monitor.container.as_deref());
        let foreign = if selector.selects_all() { label::RUN_UID } else { label::WORKER };
        pods.retain(|pod| {
            kube::core::SelectorExt::matches(&selector, pod.labels())
                && !pod.labels().contains_key(foreign)
                && is_path_segment(&pod.name_any())
                && Target::find(pod, container).is_some()
        });
        self.note_ends(&pods, container);
        pods.retain(|pod| usage::is_running(pod) && pod.metadata.deletion_timestamp.is_none());
        self.skipped_pods = self.names.choose(&mut pods);
        let (mut subjects, mut problem) = (Vec::new(), None);
        for target in pods.iter().filter_map(|pod| Target::find(pod, container)) {
            self.catch_up(monitor, place, &target)?;
            match self.inspect(monitor, place, &target).await {
                Ok(values) => subjects.push(subject(&target, values)),
                Err(cause) => problem = problem.or(Some(format!("pod {}: {cause}", target.pod.name_any()))),
            }
        }
        if !std::mem::replace(&mut self.has_caught_up, true) {
            self.note_ends(&pods, container);
        }
        problem.map_or(Ok(subjects), Err)
    }

    /// Returns the inspections, and the collections since the last call.
    pub(super) fn take_results(&mut self) -> Inspections {
        let mut results = Inspections { skipped_pods: self.skipped_pods, ..Inspections::default() };
        for (_, reader) in &self.readers {
            let mut received = reader.received.lock();
            for (quantity, value) in received.values.iter().filter(|_| !received.has_ended) {
                let range = results.values.entry(quantity.clone()).or_insert(Range { min: *value, max: *value });
                (range.min, range.max) = (range.min.min(*value), range.max.max(*value));
            }
            results.collections.append(&mut received.collections);
            results.latest.extend(Some(received.inspection.clone()).filter(|it| !it.profiles.is_empty()));
        }
        results
    }

    /// Reads the last inspectors of a pod, which may have ended while the operator was down.
    fn catch_up(&mut self, monitor: &PodLeaksMonitor, place: &Place<'_>, target: &Target<'_>) -> Result<(), String> {
        let has_log = |name| matches!(ephemeral::state(target.pod, name), Some(State::Exited { status, .. }) if status != ExitStatus::OtherUser);
        let ended = self.names.of(target.pod).into_iter().rfind(|(name, _)| !self.has_caught_up && has_log(name));
        ended.map_or(Ok(()), |(name, restarts)| self.follow(monitor, place, target, name, restarts).map(drop))
    }

    /// Returns the latest values of a container. They are empty until its inspector runs.
    async fn inspect(
        &mut self,
        monitor: &PodLeaksMonitor,
        place: &Place<'_>,
        target: &Target<'_>,
    ) -> Result<Vec<(Quantity, f64)>, String> {
        let Some(id) = target.running_id() else { return Ok(Vec::new()) };
        match self.names.need(target) {
            Need::Follow(name) => {
                let silence = MAX_SILENCE + 2 * self.interval;
                let received = self.follow(monitor, place, target, &name, target.restarts())?.received.lock();
                let error = received
                    .error
                    .clone()
                    .or_else(|| (received.heard_at.elapsed() > silence).then(|| "the inspector is silent".into()));
                error.map_or_else(|| Ok(received.values.clone().into_iter().collect()), Err)
            }
            _ if self.settings.is_ending.load(Ordering::Relaxed) => Ok(Vec::new()),
            Need::Start(name) => self.start(monitor, place, target, (&name, id)).await.map(|()| Vec::new()),
            Need::Wait => Ok(Vec::new()),
            Need::Problem(cause) => Err(cause),
        }
    }

    async fn start(
        &self,
        monitor: &PodLeaksMonitor,
        place: &Place<'_>,
        target: &Target<'_>,
        (name, id): (&str, &str),
    ) -> Result<(), String> {
        let image = self.settings.image.as_deref();
        let image = image
            .ok_or("the inspector needs the operator's image; the administrator can set it with --helper-image")?;
        let collections = match self.settings.limits.check_allowed(place.cluster, place.namespace).await {
            _ if monitor.force_collections == Some(false) => Collections::Unwanted,
            Ok(()) => Collections::Allowed,
            Err(InjectionError::Permanent { message, .. }) => Collections::Denied(message),
            Err(InjectionError::Temporary { message, .. } | InjectionError::NoMatch { message }) => {
                return Err(message);
            }
        };
        let is_quantity = |item: &String| quantities(monitor).any(|quantity| quantity.to_string() == *item);
        let config = Config {
            container: id.to_owned(),
            interval: self.interval,
            lifetime: self.settings.lifetime,
            memory_limit: target.memory_limit(),
            collections,
            has_host_network: target.pod.data["spec"]["hostNetwork"] == true,
            pprof_port: monitor.pprof_port,
            gauges: monitor.gauges.clone(),
            ignore: monitor.ignore.iter().filter(|item| !item.is_empty() && !is_quantity(item)).cloned().collect(),
        };
        let container = target.container(name, image, &["inspect", "--key", name, &json!(config).to_string()]);
        match ephemeral::add(&place.api, target.pod, &container).await {
            // The next evaluation has the current pod.
            Err(failure) if !matches!(failure.class, Class::NotFound | Class::Conflict) => {
                let cure = if failure.class.is_transient() { "" } else { " (podUsage needs none)" };
                Err(format!("failed to add an ephemeral container{cure}: {failure}"))
            }
            _ => Ok(()),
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
        if let Some(at) = self.readers.iter().position(|(known, _)| *known == id) {
            return Ok(&self.readers[at].1);
        }
        let quantities: Vec<Quantity> = quantities(monitor).collect();
        let bytes = (self.readers.len() + 1) * (STREAM_BYTES + MAX_LINE_BYTES * quantities.len());
        self.memory.resize(bytes).map_err(|error| error.to_string())?;
        let pod = target.pod.name_any();
        let inspection = Inspection {
            id: id.clone(),
            pod: if place.cluster_name.is_empty() { pod.clone() } else { format!("{}/{pod}", place.cluster_name) },
            image: text::cut(target.spec["image"].as_str().unwrap_or_default(), text::MESSAGE),
            restarts,
            ..Inspection::default()
        };
        let (api, redact) = (place.api.clone(), self.settings.redact.clone());
        let log = Log { api, pod, container: name.to_owned(), interval: self.interval, quantities, redact };
        Ok(&self.readers.push_mut((id, log.follow(inspection))).1)
    }

    /// Tells the readers which inspectors have ended and why, and drops the oldest of them.
    fn note_ends(&mut self, pods: &[Arc<DynamicObject>], container: Option<&str>) {
        for (id, reader) in &self.readers {
            let find = |pod: &'_ Arc<DynamicObject>| {
                let name = id.strip_prefix(&inspection_id(pod, ""))?;
                Some((ephemeral::state(pod, name)?, pod.clone()))
            };
            let (found, mut received) = (pods.iter().find_map(find), reader.received.lock());
            received.has_ended |= !matches!(found, Some((State::Running, _)));
            let target = found.as_ref().and_then(|(_, pod)| Target::find(pod, container));
            if !received.inspection.ran_out_of_memory
                && target.is_some_and(|it| ran_out_of_memory(&it, received.inspection.restarts))
            {
                Arc::make_mut(&mut received.inspection).ran_out_of_memory = true;
            }
        }
        let has_ended = |reader: &Reader| reader.received.lock().has_ended;
        let mut excess = self.readers.iter().filter(|(_, reader)| has_ended(reader)).count().saturating_sub(MAX_ENDED);
        self.readers.retain(|(_, reader)| {
            let is_dropped = excess > 0 && has_ended(reader);
            excess -= usize::from(is_dropped);
            !is_dropped
        });
    }
}

fn inspection_id(pod: &DynamicObject, inspector: &str) -> String {
    format!("{}/{inspector}", text::head(uid(pod), 64))
}

/// Returns whether the kernel has killed the container that ran after a number of restarts.
fn ran_out_of_memory(target: &Target<'_>, restarts: u64) -> bool {
    let is_killed = |state: &str| target.status[state]["terminated"]["reason"] == "OOMKilled";
    // The kubelet counts a restart only when the next container starts.
    match target.restarts().checked_sub(restarts) {
        Some(0) => is_killed("state") || !target.status["state"]["waiting"].is_null() && is_killed("lastState"),
        Some(1) => target.status["state"]["waiting"].is_null() && is_killed("lastState"),
        _ => false,
    }
}

/// Returns the variable `resources` of a pod. The sample is its memory.
fn subject(target: &Target<'_>, values: Vec<(Quantity, f64)>) -> Subject {
    let (name, created_at) = (target.pod.name_any(), &target.pod.metadata.creation_timestamp);
    let mut value = json!({"name": name, "uid": uid(target.pod), "createdAt": created_at, "restarts": target.restarts(), "gauges": {}});
    if let Some(limit) = target.memory_limit() {
        value["memoryLimit"] = limit.into();
    }
    for (quantity, number) in values {
        match quantity {
            Quantity::Gauge(name) => value["gauges"][name] = number.into(),
            _ => value[quantity.to_string()] = number.into(),
        }
    }
    Subject { name, sample: value.get("memory").and_then(Value::as_f64), value }
}

/// Stops the inspectors of a monitor. `namespace` is that of the run. Returns whether some are still starting, so that they can't be
/// stopped yet.
pub async fn stop_inspectors(
    client: Client,
    namespace: &str,
    source: &Source,
    scope: &Scope,
    names: &InspectorNames,
) -> Result<bool, String> {
    let Source::PodLeaks(monitor) = render(source, scope)? else { return Ok(false) };
    let namespace = monitor.namespace.as_deref().filter(|it| !it.is_empty()).unwrap_or(namespace);
    let all: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<Pod>(&()));
    let api: Api<Pod> = Api::namespaced(client, namespace);
    let mut pages =
        Pages::new(&all, ListParams::default().labels_from(&selector::parse(&monitor.selector)?), 10 * MAX_SUBJECTS);
    let mut is_starting = false;
    while let Some(page) = pages.next().await.map_err(|error| ApiFailure::from(error).message)? {
        for pod in
            page.iter().filter(|pod| is_path_segment(&pod.name_any()) && pod.metadata.deletion_timestamp.is_none())
        {
            for (name, _) in names.of(pod) {
                is_starting |= ephemeral::state(pod, name) == Some(State::Starting) && usage::is_running(pod);
                if let Some(stopper) = ephemeral::stopper(pod, name) {
                    ephemeral::add(&api, pod, &stopper)
                        .await
                        .or_else(|it| if it.is_not_found() { Ok(()) } else { Err(it.message) })?;
                }
            }
        }
    }
    Ok(is_starting)
}
