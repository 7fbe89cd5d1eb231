//! Reads the logs, events and states of pods of the system under test, with the permissions of the run. Nothing is redacted yet.
//!
//! This folder may use `soak-net`, and changes nothing in a cluster.

mod keeper;
mod kept;

use std::{
    cmp::Reverse,
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

use chrono::{DateTime, SecondsFormat, SubsecRound, Utc};
use futures::future::join_all;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams, LogParams},
};
use serde_json::Value;
use tokio::time::timeout;

use crate::{
    log_lines::{KEPT_BYTES, LogLines},
    monitors::pods::containers,
};
use soak_api::{
    names::label,
    records::{EventRecord, PodContainerRecord, PodRecord},
    text,
};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    object::is_path_segment,
    pages::Pages,
};

pub use keeper::{Keeper, Selection};
pub use kept::Kept;

/// Maximum length of a line or a message in a record, in bytes.
pub const LINE_BYTES: usize = 400;
/// Maximum length of a log in a record, in bytes.
pub const LOG_BYTES: usize = 6_144;
/// State of a pod that is being deleted.
const TERMINATING: &str = "Terminating";
/// Maximum number of pods in a record.
pub const MAX_PODS: usize = 8;
/// Maximum number of events in a record.
pub const MAX_EVENTS: usize = 30;
/// Maximum number of containers of a pod.
const MAX_CONTAINERS: usize = 3;
/// Maximum numbers of pods and events that are listed.
const MAX_LISTED: (usize, usize) = (200, 2_000);
/// Number of lines at the end of a log that are read.
const READ_LINES: i64 = 10_000;
/// Number of lines of a log that are kept.
const KEPT_LINES: usize = 50;
/// Number of lines that are kept of those that differ only in numbers.
const SIMILAR_LINES: usize = 3;
/// Maximum duration of reading one log.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);

/// Selected pods of one namespace.
pub struct SystemPods {
    client: Client,
    namespace: String,
    /// Pods that are not ready or have restarted come first, and then the newest ones.
    pods: Vec<DynamicObject>,
}

impl SystemPods {
    /// Lists the pods.
    pub async fn list(Selection { client, namespace, filter }: &Selection) -> Result<Self, ApiFailure> {
        let api = Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<Pod>(&()));
        let mut pages = Pages::new(&api, ListParams::default().labels_from(&filter.selector), MAX_LISTED.0);
        let mut pods: Vec<DynamicObject> = Vec::new();
        while let Some(page) = pages.next().await? {
            pods.extend(page);
            pods.retain(|pod| filter.matches(&pod.metadata) && is_of_system(pod));
            pods.sort_by_key(|pod| {
                (is_ready(pod) && containers(pod).into_iter().all(is_healthy), Reverse(pod.creation_timestamp()))
            });
            pods.truncate(MAX_PODS);
        }
        Ok(Self { client: client.clone(), namespace: namespace.clone(), pods })
    }

    /// Returns the names of the Secrets that the pods use.
    pub fn secret_names(&self) -> BTreeSet<String> {
        self.pods.iter().flat_map(secret_names).collect()
    }

    /// Returns the images of the pods' containers, each with the digest that its node has pulled.
    pub fn images(&self) -> BTreeSet<String> {
        let of_pod = |pod: &DynamicObject| {
            let statuses = containers(pod);
            let describe = |container: &Value| {
                let image = field(&container["image"]);
                let status = statuses.iter().find(|status| status["name"] == container["name"]);
                match status.and_then(|status| status["imageID"].as_str()?.rsplit_once("sha256:")) {
                    Some((_, digest)) if !image.contains('@') => format!("{image}@sha256:{}", text::head(digest, 64)),
                    _ => image,
                }
            };
            pod.data["spec"]["containers"].as_array().into_iter().flatten().map(describe).collect::<Vec<_>>()
        };
        self.pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none()).flat_map(of_pod).collect()
    }

    /// Returns up to `limit` pods with their logs since a time. Adds the first failure to read a log to `problems`.
    pub async fn describe(&self, limit: usize, since: DateTime<Utc>, problems: &mut Vec<String>) -> Vec<PodRecord> {
        let api: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        let mut records: Vec<PodRecord> = self.pods.iter().take(limit).map(describe_pod).collect();
        // The pods can be about to be deleted.
        let failures = join_all(records.iter_mut().map(|pod| add_logs(&api, pod, since))).await;
        problems.extend(failures.into_iter().flatten().next());
        records
    }

    /// Returns the events of the pods since a time, of deleted pods of the same controller, and of `other_pods`. Warnings are preferred.
    pub async fn events(
        &self,
        since: DateTime<Utc>,
        other_pods: &BTreeSet<String>,
    ) -> Result<Vec<EventRecord>, ApiFailure> {
        let is_selected = |name: &str| {
            let is_sibling =
                |pod: &DynamicObject| pod.metadata.generate_name.as_ref().is_some_and(|it| name.starts_with(it));
            other_pods.contains(name)
                || self.pods.iter().any(|pod| pod.metadata.name.as_deref() == Some(name) || is_sibling(pod))
        };
        let api = Api::namespaced_with(self.client.clone(), &self.namespace, &ApiResource::erase::<Event>(&()));
        let mut pages = Pages::new(&api, ListParams::default().fields("involvedObject.kind=Pod"), MAX_LISTED.1);
        let mut events = Vec::new();
        while let Some(page) = pages.next().await? {
            let page = page.iter().filter(|event| !is_of_own_container(event)).filter_map(describe_event);
            events.extend(page.filter(|event| event.at >= since.trunc_subsecs(0) && is_selected(&event.pod)));
            events.sort_by_key(|event| Reverse((event.is_warning, event.at)));
            events.truncate(MAX_EVENTS);
        }
        Ok(events)
    }
}

/// Returns whether an event is about an inspector or the container of a fault, and not about the system.
fn is_of_own_container(event: &DynamicObject) -> bool {
    let path = event.data["involvedObject"]["fieldPath"].as_str();
    path.is_some_and(|path| path.starts_with("spec.ephemeralContainers{soak-"))
}

fn is_of_system(pod: &DynamicObject) -> bool {
    is_path_segment(&pod.name_any()) && !pod.labels().contains_key(label::WORKER)
}

fn secret_names(pod: &DynamicObject) -> impl Iterator<Item = String> {
    soak_plan::permissions::referenced_secrets(&pod.data["spec"]).into_iter().filter(|name| is_path_segment(name))
}

/// Adds the logs of all containers of a pod. Returns the first failure.
async fn add_logs(api: &Api<Pod>, pod: &mut PodRecord, since: DateTime<Utc>) -> Option<String> {
    let mut failure = None;
    for container in &mut pod.containers {
        let mut reads = vec![read_log(api, &pod.name, current(&container.name), Some(since))];
        if !container.last_state.is_empty() {
            reads.push(read_log(api, &pod.name, previous(&container.name), None));
        }
        let logs = join_all(reads).await;
        for (log, result) in [&mut container.log, &mut container.previous_log].into_iter().zip(logs) {
            match result {
                Ok(text) => *log = text,
                // The container has not started, or was removed.
                Err(ApiFailure { class: Class::NotFound | Class::Invalid, .. }) => {}
                Err(error) => {
                    failure.get_or_insert_with(|| format!("failed to read the log of pod {}: {error}", pod.name));
                }
            }
        }
        // While a container waits for its restart, both logs are the same.
        if container.previous_log.ends_with(&container.log) {
            container.log.clear();
        }
    }
    failure
}

fn current(container: &str) -> LogParams {
    LogParams { container: Some(container.to_owned()), tail_lines: Some(READ_LINES), ..LogParams::default() }
}

fn previous(container: &str) -> LogParams {
    LogParams { previous: true, ..current(container) }
}

async fn read_log(
    api: &Api<Pod>,
    pod: &str,
    params: LogParams,
    since: Option<DateTime<Utc>>,
) -> Result<String, ApiFailure> {
    let mut lines = DistinctLines::default();
    timeout(LOG_TIMEOUT, lines.read(api, pod, params, since))
        .await
        .map_err(|_| ApiFailure::definite(Class::Transient, "the node did not respond in time"))??;
    Ok(lines.into_text())
}

/// Last lines of a log with their patterns. An access log would otherwise displace the one line that explains a failure.
#[derive(Default)]
struct DistinctLines(VecDeque<(String, String)>);

impl DistinctLines {
    async fn read(
        &mut self,
        api: &Api<Pod>,
        pod: &str,
        params: LogParams,
        since: Option<DateTime<Utc>>,
    ) -> Result<(), ApiFailure> {
        let mut log = LogLines::open(api, pod, params, since).await?;
        while let Some((at, line)) = log.next().await? {
            self.push(at, &line);
        }
        Ok(())
    }

    fn into_text(self) -> String {
        self.0.into_iter().map(|(_, line)| line + "\n").collect()
    }
    fn push(&mut self, at: DateTime<Utc>, line: &str) {
        let line = text::cut(line, KEPT_BYTES);
        let pattern = text::pattern(&line);
        let oldest_similar = (0..self.0.len()).rev().filter(|index| self.0[*index].0 == pattern).nth(SIMILAR_LINES - 1);
        if let Some(index) = oldest_similar.or((self.0.len() >= KEPT_LINES).then_some(0)) {
            self.0.remove(index);
        }
        self.0.push_back((pattern, format!("{} {line}", at.to_rfc3339_opts(SecondsFormat::Millis, true))));
    }
}

fn field(value: &Value) -> String {
    text::cut(value.as_str().unwrap_or_default(), KEPT_BYTES)
}

fn join(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(separator)
}

fn condition<'a>(pod: &'a DynamicObject, type_: &str) -> &'a Value {
    let mut conditions = pod.data["status"]["conditions"].as_array().into_iter().flatten();
    conditions.find(|condition| condition["type"] == type_).unwrap_or(&Value::Null)
}

fn is_ready(pod: &DynamicObject) -> bool {
    condition(pod, "Ready")["status"] == "True"
}

fn is_healthy(container: &Value) -> bool {
    container["ready"] == true && container["restartCount"] == 0
}

fn describe_pod(pod: &DynamicObject) -> PodRecord {
    let status = &pod.data["status"];
    let phase =
        if pod.metadata.deletion_timestamp.is_some() { TERMINATING.to_owned() } else { field(&status["phase"]) };
    let causes = [&status["reason"], &status["message"], &condition(pod, "PodScheduled")["message"]].map(field);
    let mut containers = containers(pod);
    // Init containers that have finished come last.
    containers.sort_by_key(|it| (is_healthy(it), !it["state"]["terminated"].is_null()));
    let describe = |container: &Value| PodContainerRecord {
        name: field(&container["name"]),
        image: field(&container["image"]),
        restarts: container["restartCount"].as_u64().unwrap_or(0),
        state: describe_state(&container["state"]),
        last_state: describe_state(&container["lastState"]),
        ..PodContainerRecord::default()
    };
    PodRecord {
        name: pod.name_any(),
        uid: text::cut(&pod.uid().unwrap_or_default(), 64),
        at: None,
        node: field(&pod.data["spec"]["nodeName"]),
        state: join([phase].into_iter().chain(causes), ": "),
        ready: is_ready(pod),
        containers: containers.into_iter().take(MAX_CONTAINERS).map(describe).collect(),
    }
}

fn describe_state(state: &Value) -> String {
    if let Some(end) = state.get("terminated") {
        join([field(&end["reason"]), format!("exit code {}", end["exitCode"].as_i64().unwrap_or(0))], ", ")
    } else if state.get("running").is_some() {
        "Running".to_owned()
    } else {
        join(["reason", "message"].map(|name| field(&state["waiting"][name])), ": ")
    }
}

pub(crate) fn describe_event(event: &DynamicObject) -> Option<EventRecord> {
    let event = &event.data;
    let times = [&event["series"]["lastObservedTime"], &event["lastTimestamp"], &event["eventTime"]];
    Some(EventRecord {
        at: times.into_iter().find_map(|time| time.as_str()?.parse().ok())?,
        pod: field(&event["involvedObject"]["name"]),
        is_warning: event["type"] == "Warning",
        reason: field(&event["reason"]),
        message: field(&event["message"]),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn access_log_does_not_displace_other_lines() {
        let mut kept = DistinctLines::default();
        kept.push(DateTime::UNIX_EPOCH, "Full resync from master");
        (0..1_000).for_each(|number| kept.push(DateTime::UNIX_EPOCH, &format!("GET /orders/{number} 200")));
        let lines: Vec<&str> = kept.0.iter().map(|(_, line)| line.split_once(' ').unwrap().1).collect();
        assert_eq!(
            lines,
            ["Full resync from master", "GET /orders/997 200", "GET /orders/998 200", "GET /orders/999 200"]
        );
        (0..1_000).for_each(|length| kept.push(DateTime::UNIX_EPOCH, &"x".repeat(length)));
        assert_eq!(kept.0.len(), KEPT_LINES);
    }
}
