//! Causes for which a test waits: another test, a permission, or a pod that the cluster can't start.

use std::time::Duration;

use chrono::{TimeDelta, Utc};
use k8s_openapi::api::core::v1::Pod;
use kube::{ResourceExt, api::ListParams};
use tokio::time::Instant;

use crate::cluster::Cluster;
use soak_api::{RunState, SoakRun, checkpoint::RunPhase, names::label, text};

/// Time that a healthy cluster needs to start a test or a pod, and the pause between two looks at the pods.
const USUAL_DELAY: TimeDelta = TimeDelta::seconds(8);
const INTERVAL: Duration = Duration::from_secs(5);
const MAX_PODS: u32 = 50;

#[derive(Default)]
pub(super) struct Delays {
    listed_at: Option<Instant>,
}

impl Delays {
    /// Returns a clause for each delay. Most calls don't look at the pods.
    pub(super) async fn find(&mut self, cluster: &Cluster, run: &SoakRun, status: &RunState) -> Vec<String> {
        let is_old = |object: &kube::core::ObjectMeta| {
            let created = object.creation_timestamp.as_ref().map_or(0, |time| time.0.as_second());
            Utc::now().timestamp() - created >= USUAL_DELAY.num_seconds()
        };
        if matches!(status.phase, RunPhase::Pending | RunPhase::Validating) {
            return Vec::from_iter(is_old(&run.metadata).then(|| status.message.clone()));
        }
        if status.phase.is_final() || self.listed_at.is_some_and(|at| at.elapsed() < INTERVAL) {
            return Vec::new();
        }
        self.listed_at = Some(Instant::now());
        let (api, pending) =
            (cluster.api::<Pod>(), ListParams::default().fields("status.phase=Pending").limit(MAX_PODS));
        let Ok(Ok(pods)) = tokio::time::timeout(INTERVAL, api.list(&pending)).await else { return Vec::new() };
        let workload = status.test_plan.as_ref().map_or("", |plan| &plan.workload_ref.name);
        let is_own = |pod: &&Pod| {
            pod.labels().get(label::RUN_UID) == run.metadata.uid.as_ref()
                || pod.name_any().starts_with(&format!("{workload}-"))
        };
        pods.iter().filter(is_own).filter(|pod| is_old(&pod.metadata)).filter_map(describe).collect()
    }
}

/// Says why a pod doesn't start, or `None` if it only pulls its image or initializes.
fn describe(pod: &Pod) -> Option<String> {
    let (spec, status) = (pod.spec.as_ref()?, pod.status.as_ref()?);
    let subject = if pod.labels().contains_key(label::WORKER) { "the pod of the load" } else { "a new pod" };
    let unscheduled = status.conditions.iter().flatten().find(|it| it.type_ == "PodScheduled" && it.status == "False");
    if let Some(condition) = unscheduled {
        let all = spec.containers.iter().filter_map(|it| it.resources.as_ref()?.requests.as_ref()).flatten();
        let requests: Vec<String> = all.map(|(name, amount)| format!("{name}={}", amount.0)).collect();
        let requests = if requests.is_empty() { "nothing".into() } else { requests.join(" and ") };
        let cause = text::first_sentence(condition.message.as_deref().unwrap_or_default());
        return Some(format!("no node has room for {subject}, which requests {requests}: {cause}"));
    }
    let mut containers = status.init_container_statuses.iter().chain(&status.container_statuses).flatten();
    containers.find_map(|container| match container.state.as_ref()?.waiting.as_ref()?.reason.as_deref()? {
        "ContainerCreating" | "PodInitializing" => None,
        "ErrImagePull" | "ImagePullBackOff" => Some(format!("{subject} can't pull its image {}", container.image)),
        reason => Some(format!("{subject} can't start its container {}: {reason}", container.name)),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pod_without_room_is_named_with_its_requests_and_starting_one_is_not() {
        let describe = |status| {
            let container = json!({"name": "a", "resources": {"requests": {"cpu": "100m", "memory": "32Mi"}}});
            let metadata = json!({"labels": {label::WORKER: "1"}});
            let pod = json!({"metadata": metadata, "spec": {"containers": [container]}, "status": status});
            describe(&serde_json::from_value(pod).unwrap())
        };
        let message = "0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, preemption: 0/1 nodes";
        assert_eq!(
            describe(json!({"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]})).unwrap(),
            "no node has room for the pod of the load, which requests cpu=100m and memory=32Mi: 0/1 nodes are available: 1 Insufficient cpu"
        );
        let waiting = |reason| json!({"containerStatuses": [{"name": "a", "image": "a:1", "state": {"waiting": {"reason": reason}}}]});
        assert_eq!(describe(waiting("ContainerCreating")), None);
        assert_eq!(describe(waiting("ErrImagePull")), describe(waiting("ImagePullBackOff")));
    }
}
