//! Finds out why the containers of a `podHealth` monitor have ended. It reads the events and the log once for each end.

use std::{collections::BTreeSet, time::Duration};

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};
use futures::future::join_all;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams, LogParams},
};
use serde_json::Value;
use tokio::time::timeout;

use super::pods::{containers, parse_time};
use crate::{evidence::describe_event, log_lines::LogLines};
use soak_api::{
    findings::{ContainerEnd, Probes, Restart},
    records::EventRecord,
    text,
};
use soak_limits::clock;
use soak_net::cluster::{kinds::uid, object::is_path_segment, pages::Pages};

/// Maximum number of ends that one evaluation explains. Further ones wait for the next.
const MAX_AT_ONCE: usize = 4;
/// Maximum number of events of a pod that are read.
const MAX_EVENTS: usize = 200;
/// Number of lines at the end of a log that are read. A stack trace follows the line with the reason.
const LOG_LINES: usize = 150;

/// End of a container that its pod restarts.
pub(super) struct End {
    pod: String,
    uid: String,
    container: String,
    at: DateTime<Utc>,
    is_oom_killed: bool,
    exit_code: i32,
    probes: Probes,
    /// Whether another container has taken its place, so that its log is the previous one.
    is_replaced: bool,
}

/// Ends that a monitor has explained.
#[derive(Default)]
pub(super) struct Restarts {
    /// Time and UID of the pod of each recent end.
    known: BTreeSet<(DateTime<Utc>, String)>,
    /// Latest ends, oldest first.
    pub(super) latest: Vec<Restart>,
}

impl Restarts {
    /// Returns the ends after a time that aren't explained yet.
    pub(super) fn find_new<'a>(
        &mut self,
        pods: impl Iterator<Item = &'a DynamicObject>,
        since: DateTime<Utc>,
    ) -> Vec<End> {
        self.known.retain(|(at, _)| *at > since);
        let is_new = |end: &End| end.at > since && !self.known.contains(&(end.at, end.uid.clone()));
        pods.flat_map(find_ends).filter(is_new).take(MAX_AT_ONCE).collect()
    }

    /// Explains ends with the permissions of the run. `name_pod` returns the name that alerts have for a pod.
    pub(super) async fn explain(
        &mut self,
        ends: Vec<End>,
        reader: &Reader<'_>,
        name_pod: impl Fn(String) -> String + Send,
    ) {
        let causes = join_all(ends.iter().map(|end| reader.explain(end))).await;
        for (End { uid, at, .. }, restart) in ends.into_iter().zip(causes) {
            if self.known.insert((at, uid)) {
                self.latest.push(Restart { pod: name_pod(restart.pod), ..restart });
            }
        }
        self.latest.drain(..self.latest.len().saturating_sub(Restart::MAX));
    }
}

fn find_ends(pod: &DynamicObject) -> Vec<End> {
    let name = pod.name_any();
    if pod.metadata.deletion_timestamp.is_some() || !is_path_segment(&name) {
        return Vec::new();
    }
    let find = |container: &Value| {
        // An init container that has succeeded isn't restarted.
        let current = Some(&container["state"]["terminated"]).filter(|it| it.is_object() && it["exitCode"] != 0);
        let terminated = current.unwrap_or(&container["lastState"]["terminated"]);
        Some(End {
            at: parse_time(&terminated["finishedAt"])?,
            pod: name.clone(),
            uid: uid(pod).to_owned(),
            container: container["name"].as_str()?.to_owned(),
            is_oom_killed: terminated["reason"] == "OOMKilled",
            exit_code: i32::try_from(terminated["exitCode"].as_i64()?).ok()?,
            probes: find_probes(pod, &container["name"], parse_time(&terminated["startedAt"])),
            is_replaced: current.is_none(),
        })
    };
    containers(pod).into_iter().filter_map(find).collect()
}

fn find_probes(pod: &DynamicObject, name: &Value, started_at: Option<DateTime<Utc>>) -> Probes {
    let lists = ["containers", "initContainers"].map(|list| pod.data["spec"][list].as_array());
    let Some(container) = lists.into_iter().flatten().flatten().find(|it| it["name"] == *name) else {
        return Probes::default();
    };
    let deadline = |started_at: DateTime<Utc>| {
        let probe = container.get("startupProbe")?;
        let number = |field: &str| probe[field].as_i64().unwrap_or(0);
        // The first attempt can follow the initial delay at once.
        let attempts = number("failureThreshold").saturating_sub(1).saturating_mul(number("periodSeconds"));
        started_at.checked_add_signed(TimeDelta::try_seconds(attempts.saturating_add(number("initialDelaySeconds")))?)
    };
    Probes { has_liveness: container.get("livenessProbe").is_some(), startup_deadline: started_at.and_then(deadline) }
}

/// Access to the events and logs of a namespace.
pub(super) struct Reader<'a> {
    /// Client of the run's service account.
    pub(super) client: Client,
    pub(super) namespace: &'a str,
    /// Time by which a reason can delay the alerts of the monitor.
    pub(super) timeout: Duration,
}

impl Reader<'_> {
    async fn explain(&self, end: &End) -> Restart {
        let End { at, is_oom_killed, exit_code, probes, .. } = *end;
        let (events, log) = if is_oom_killed {
            (None, None)
        } else {
            let (events, log) =
                tokio::join!(timeout(self.timeout, self.events(end)), timeout(self.timeout, self.log(end)));
            (events.ok().flatten(), log.ok().flatten())
        };
        let log = log.unwrap_or_default();
        let facts = ContainerEnd { at, is_oom_killed, exit_code, probes, events: events.as_deref(), log: &log };
        let (cause, killed_at) = (facts.cause(), facts.killed_at());
        let seen_at = clock::now().trunc_subsecs(3);
        Restart {
            pod: end.pod.clone(),
            at,
            killed_at,
            seen_at,
            cause,
            exit_code,
            is_node_busy: false,
            is_injected: false,
        }
    }

    async fn events(&self, end: &End) -> Option<Vec<EventRecord>> {
        let api = Api::namespaced_with(self.client.clone(), self.namespace, &ApiResource::erase::<Event>(&()));
        let fields = format!("involvedObject.name={},involvedObject.uid={}", end.pod, end.uid);
        let mut pages = Pages::new(&api, ListParams::default().fields(&fields), MAX_EVENTS);
        let (mut events, container) = (Vec::new(), format!("{{{}}}", end.container));
        let is_own = |event: &&DynamicObject| {
            event.data["involvedObject"]["fieldPath"].as_str().is_none_or(|path| path.ends_with(&container))
        };
        while let Some(page) = pages.next().await.ok()? {
            events.extend(page.iter().filter(is_own).filter_map(describe_event));
        }
        Some(events)
    }

    async fn log(&self, end: &End) -> Option<String> {
        let api: Api<Pod> = Api::namespaced(self.client.clone(), self.namespace);
        let params = LogParams {
            container: Some(end.container.clone()),
            previous: end.is_replaced,
            tail_lines: i64::try_from(LOG_LINES).ok(),
            ..LogParams::default()
        };
        let mut lines = LogLines::open(&api, &end.pod, params, None).await.ok()?;
        let mut log = String::new();
        for _ in 0..LOG_LINES {
            let Some((_, line)) = lines.next().await.ok()? else { break };
            log.extend([text::head(&line, text::MESSAGE), "\n"]);
        }
        Some(log)
    }
}
