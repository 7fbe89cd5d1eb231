//! Room that the pods of a soak need in the quotas of their namespace.

use k8s_openapi::api::core::v1::{Container, PodSpec, ResourceQuota, ResourceRequirements};
use kube::ResourceExt;

use crate::{Design, policies};
use soak_api::format;
use soak_expr::parse_quantity;

/// Resource of a quota that pods use.
#[derive(Clone, Copy)]
enum Room {
    Pods,
    Requests(&'static str),
    Limits(&'static str),
}

impl Room {
    fn parse(name: &str) -> Option<Self> {
        Some(match name {
            "pods" | "count/pods" => Self::Pods,
            "cpu" | "requests.cpu" => Self::Requests("cpu"),
            "memory" | "requests.memory" => Self::Requests("memory"),
            "limits.cpu" => Self::Limits("cpu"),
            "limits.memory" => Self::Limits("memory"),
            _ => return None,
        })
    }

    /// Returns how much of it a pod takes.
    fn of(self, pod: &PodSpec) -> f64 {
        let read = |resources: &ResourceRequirements| {
            let (list, name) = match self {
                Self::Pods => return None,
                Self::Requests(name) => (&resources.requests, name),
                Self::Limits(name) => (&resources.limits, name),
            };
            parse_quantity(&list.as_ref()?.get(name)?.0)
        };
        let of_container = |container: &Container| container.resources.as_ref().and_then(read).unwrap_or(0.0);
        let (sidecars, others): (Vec<_>, Vec<_>) = pod.init_containers.iter().flatten().partition(|it| is_sidecar(it));
        let running: f64 = pod.containers.iter().chain(sidecars).map(of_container).sum();
        match self {
            Self::Pods => 1.0,
            _ => others.into_iter().map(of_container).fold(running, f64::max),
        }
    }

    fn describe(self, amount: f64) -> String {
        match self {
            Self::Requests("memory") | Self::Limits("memory") => format::bytes(amount),
            _ => ((amount * 1e3).round() / 1e3).to_string(),
        }
    }
}

pub(crate) fn is_sidecar(container: &Container) -> bool {
    container.restart_policy.as_deref() == Some("Always")
}

fn worker(design: &Design<'_>, is_script: bool) -> PodSpec {
    let resources = serde_json::from_value(policies::worker_resources(design.workload, is_script)).ok();
    PodSpec { containers: vec![Container { resources, ..Container::default() }], ..PodSpec::default() }
}

/// Returns a sentence about each resource of a quota that has too little room. A quota with scopes may not count these pods.
pub(crate) fn find_shortages(design: &Design<'_>) -> Vec<String> {
    let applies = |quota: &&ResourceQuota| {
        quota.spec.as_ref().is_some_and(|it| it.scope_selector.is_none() && it.scopes.iter().all(Vec::is_empty))
    };
    let mut found = Vec::new();
    for quota in design.workload.quotas.iter().filter(applies) {
        let Some(status) = &quota.status else { continue };
        for (name, hard) in status.hard.iter().flatten() {
            let used = status.used.as_ref().and_then(|used| parse_quantity(&used.get(name)?.0));
            let (Some(room), Some(hard), Some(used)) = (Room::parse(name), parse_quantity(&hard.0), used) else {
                continue;
            };
            let (free, (needed, users)) = ((hard - used).max(0.0), count_needed(design, room));
            // Quantities have at most three decimals.
            if needed > free + 1e-4 {
                found.push(format!(
                    "the quota {} has room for {} more of {name}, but the test needs {} for {users}",
                    quota.name_any(),
                    room.describe(free),
                    room.describe(needed)
                ));
            }
        }
    }
    found
}

/// Returns the most room that the soak takes at one time, and the pods that take it.
fn count_needed(design: &Design<'_>, room: Room) -> (f64, String) {
    let Design { workload, faults, release, .. } = design;
    let times = |count: u64, pod: &PodSpec| f64::from(u32::try_from(count).unwrap_or(u32::MAX)) * room.of(pod);
    // A mesh adds its container to these pods too.
    let admitted = workload.admitted_worker.clone().and_then(Result::ok).map(|spec| *spec);
    let workers =
        times(design.workers().into(), &admitted.clone().unwrap_or_else(|| worker(design, workload.script.is_some())));
    let targets = if faults.clients().is_empty() { 0 } else { design.max_targets() };
    let clients =
        times(targets, &admitted.filter(|_| workload.script.is_none()).unwrap_or_else(|| worker(design, false)));
    let has_rollout = (faults.restart.is_some() || release.is_some()) && workload.needs_extra_pod();
    let extra_pod = workload.running_pod().filter(|_| has_rollout).map_or(0.0, |pod| room.of(pod));
    // The clients of faults have ended before a rollout starts.
    let (more, user) = if clients > extra_pod {
        (clients, "the pods of its clients that misbehave")
    } else {
        (extra_pod, "the extra pod of a rollout")
    };
    let parts = [(workers, "its load"), (more, user)];
    let users: Vec<&str> = parts.into_iter().filter(|(amount, _)| *amount > 0.0).map(|(_, user)| user).collect();
    (workers + more, users.join(" and "))
}
