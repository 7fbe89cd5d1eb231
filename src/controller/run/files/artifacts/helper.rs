//! State of the helper container that returns the artifacts of a step.

use std::time::Duration;

use super::RECORD_TIMEOUT;
use soak_net::cluster::pods::{ContainerState, PodSummary};

/// Time for the helper to finish after the container of the step has terminated, in addition to the grace period of the
/// pod.
pub(super) const HELPER_TIMEOUT: Duration = Duration::from_secs(30);

/// Reason for lost artifacts if no other reason is known.
pub(super) const POD_DELETED: &str = "the pod no longer existed";

/// State of a helper.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum HelperState {
    /// The helper can still print artifacts.
    Running,
    /// The helper can still print artifacts, but its pod is being deleted.
    Terminating,
    /// The log of the helper is complete.
    Finished,
    /// The artifacts are lost for this reason.
    Lost(String),
}

/// Returns the state of a helper. `waited` is the time since the operator observed that the first container of the pod
/// had terminated.
pub(super) fn helper_state(pod: Option<&PodSummary>, waited: Duration) -> HelperState {
    let Some(pod) = pod else { return HelperState::Lost(POD_DELETED.into()) };
    let details = [pod.reason.as_str(), pod.message.as_str()].into_iter().filter(|it| !it.is_empty());
    let details = details.fold(String::new(), |details, it| details + ": " + it);
    if pod.is_deleted {
        return HelperState::Lost(format!("the pod was deleted{details}"));
    }
    let state = pod.artifacts_container().map(|helper| &helper.state);
    if matches!(state, Some(ContainerState::Terminated { .. })) {
        return HelperState::Finished;
    }
    // When a pod exceeds its deadline, its phase changes before its containers terminate.
    let is_running = matches!(state, Some(ContainerState::Running { .. }));
    if matches!(pod.phase.as_str(), "Succeeded" | "Failed") && !is_running {
        return HelperState::Lost(format!("the pod terminated before the helper was running{details}"));
    }
    if waited > helper_timeout(pod) {
        let node = pod.node.as_deref().unwrap_or("its node");
        return HelperState::Lost(format!(
            "the helper did not finish within {} s after the step: {node} does not respond, or \
             other containers of the pod are still running and must be native sidecars",
            waited.as_secs()
        ));
    }
    if pod.deletion_timestamp.is_some() && is_running { HelperState::Terminating } else { HelperState::Running }
}

/// Returns the maximum time for the helper to finish after the pod has started to terminate.
pub(super) fn helper_timeout(pod: &PodSummary) -> Duration {
    let grace = pod.termination_grace_seconds.max(pod.deletion_grace_seconds.unwrap_or(0));
    (HELPER_TIMEOUT + Duration::from_secs(u64::try_from(grace).unwrap_or(0))).min(RECORD_TIMEOUT / 2)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use soak_net::cluster::pod_summary::WatchedPod;

    /// Returns a pod of a step whose helper has this state.
    fn pod(phase: &str, helper: &Value) -> PodSummary {
        let pod: WatchedPod = serde_json::from_value(json!({
            "metadata": {"name": "p", "namespace": "n", "uid": "1", "labels": {"soak.dev/run-uid": "u"},
                "ownerReferences": [{"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "name": "r", "uid": "u", "controller": true}]},
            "spec": {"containers": [{"name": "main"}], "nodeName": "node-1", "terminationGracePeriodSeconds": 5,
                "initContainers": [{"name": "soak-artifacts", "restartPolicy": "Always"}]},
            "status": {"phase": phase, "initContainerStatuses": [
                {"name": "soak-artifacts", "state": helper, "ready": false, "restartCount": 0, "image": "", "imageID": ""}]},
        }))
        .unwrap();
        PodSummary::from_pod(pod, false).unwrap()
    }

    fn why(helper: HelperState) -> String {
        match helper {
            HelperState::Lost(reason) => reason,
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn helper_is_awaited_while_it_can_return_artifacts() {
        let second = Duration::from_secs(1);
        let (runs, ended) = (json!({"running": {}}), json!({"terminated": {"exitCode": 0}}));
        assert_eq!(helper_state(Some(&pod("Running", &runs)), second * 35), HelperState::Running);
        assert_eq!(helper_state(Some(&pod("Running", &ended)), second), HelperState::Finished);
        assert_eq!(
            helper_state(Some(&pod("Failed", &ended)), second * 999),
            HelperState::Finished,
            "the log exists as long as the pod"
        );
        assert!(
            why(helper_state(Some(&pod("Running", &runs)), second * 36)).contains("within 36 s"),
            "the node does not respond"
        );
        assert!(why(helper_state(Some(&pod("Failed", &json!({"waiting": {}}))), second)).contains("before the helper"));
        assert_eq!(
            helper_state(Some(&pod("Failed", &runs)), second),
            HelperState::Running,
            "the containers are still running after the deadline"
        );
        let mut leaving = pod("Running", &runs);
        (leaving.deletion_timestamp, leaving.deletion_grace_seconds) = (Some(soak_limits::clock::now()), Some(60));
        assert_eq!(helper_state(Some(&leaving), second * 89), HelperState::Terminating, "the pod is being deleted");
        assert!(why(helper_state(Some(&leaving), second * 91)).contains("does not respond"), "the timeout applies");
        let mut evicted = pod("Failed", &runs);
        (evicted.reason, evicted.is_deleted) = ("Evicted".into(), true);
        assert_eq!(why(helper_state(Some(&evicted), second)), "the pod was deleted: Evicted");
        assert!(why(helper_state(None, second)).contains("no longer existed"));
    }
}
