//! Chooses the pods of a `podLeaks` monitor, and decides from the state of each one which inspector it needs.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use crate::ephemeral::{self, State, Target};
use soak_api::records::digest;
use soak_helper::ExitStatus;
use soak_plan::monitor::MAX_INSPECTED_PODS;

/// Maximum number of inspectors that can fail between two restarts of a container.
const MAX_FAILURES: usize = 3;

/// Start of the names of the inspectors of one monitor in one run attempt.
#[derive(Clone, Debug)]
pub struct InspectorNames(String);

/// State of the inspection of a running container.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// A new inspector with this name is needed.
    Start(String),
    /// The inspector with this name runs.
    Follow(String),
    Wait,
    Problem(String),
}

impl InspectorNames {
    /// Creates the names for a monitor of a run attempt.
    pub fn new(run_uid: &str, attempt: u32, monitor: &str) -> Self {
        let digest = digest(&format!("{run_uid}/{attempt}/{monitor}"));
        Self(format!("soak-inspect-{}-", &digest[digest.len() - 8..]))
    }

    /// Returns whether the ID of an inspection has one of these names.
    pub(super) fn has_inspection(&self, id: &str) -> bool {
        id.split_once('/').is_some_and(|(_, name)| name.starts_with(&self.0))
    }

    /// Returns the inspectors of a pod, oldest first, each with the number of restarts of its target.
    pub(super) fn of<'a>(&self, pod: &'a Pod) -> Vec<(&'a str, u64)> {
        let parse = |name: &'a str| {
            let (restarts, number) = name.strip_prefix(&self.0)?.split_once('-')?;
            Some((restarts.parse().ok()?, number.parse::<usize>().ok()?, name))
        };
        let mut all: Vec<(u64, usize, &str)> = ephemeral::names(pod).filter_map(parse).collect();
        all.sort_unstable();
        all.into_iter().map(|(restarts, _, name)| (name, restarts)).collect()
    }

    pub(super) fn need(&self, target: &Target<'_>) -> Need {
        let own = self.of(target.pod).into_iter().filter(|(_, restarts)| *restarts == target.restarts());
        let states: Vec<_> = own.filter_map(|(name, _)| Some((name, ephemeral::state(target.pod, name)?))).collect();
        // An inspector is interrupted when its lifetime ends.
        let has_failed =
            |state: &State| matches!(state, State::Exited { status, .. } if *status != ExitStatus::Interrupted);
        let failures = states.iter().filter(|(_, state)| has_failed(state)).count();
        match states.last() {
            Some((name, State::Running)) => Need::Follow((*name).to_owned()),
            Some((_, State::Starting)) => Need::Wait,
            Some((_, State::Stuck(cause))) => Need::Problem(cause.clone()),
            Some((_, State::Exited { status: ExitStatus::Success, .. })) => {
                Need::Problem("the inspector was stopped".into())
            }
            Some((_, State::Exited { message, .. })) if failures >= MAX_FAILURES => Need::Problem(format!(
                "the inspector has failed {failures} times: {}",
                message.lines().last().unwrap_or_default()
            )),
            None | Some((_, State::Exited { .. })) => {
                Need::Start(format!("{}{}-{}", self.0, target.restarts(), states.len() + 1))
            }
        }
    }

    /// Keeps the pods to inspect: those that have an inspector, and then the oldest ones of each owner in turn. Returns the number of others.
    pub(super) fn choose(&self, pods: &mut Vec<Pod>) -> usize {
        pods.sort_by_cached_key(|pod| (self.of(pod).is_empty(), pod.creation_timestamp(), pod.name_any()));
        let mut counts = BTreeMap::<String, usize>::new();
        let mut rank = |pod: Pod| {
            let count =
                counts.entry(pod.owner_references().first().map_or_default(|owner| owner.uid.clone())).or_default();
            *count += 1;
            (if self.of(&pod).is_empty() { *count } else { 0 }, pod)
        };
        let mut ranked: Vec<_> = pods.drain(..).map(&mut rank).collect();
        ranked.sort_by_key(|(rank, _)| *rank);
        let skipped = ranked.len().saturating_sub(MAX_INSPECTED_PODS);
        pods.extend(ranked.into_iter().take(MAX_INSPECTED_PODS).map(|(_, pod)| pod));
        skipped
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn need(restarts: u64, states: &[Value]) -> Need {
        let names = InspectorNames("i-".into());
        let all: Vec<_> = (1..)
            .zip(states)
            .map(|(number, state)| json!({"name": format!("i-0-{number}"), "state": state, "image": "x"}))
            .collect();
        let pod = serde_json::from_value(json!({
            "metadata": {},
            "spec": {"containers": [{"name": "shop"}], "ephemeralContainers": all},
            "status": {"containerStatuses": [{"name": "shop", "restartCount": restarts}], "ephemeralContainerStatuses": all},
        }));
        names.need(&Target::find(&pod.unwrap(), None).unwrap())
    }

    #[test]
    fn inspector_is_replaced_until_it_has_failed_too_often() {
        let exited = |code: i32| json!({"terminated": {"exitCode": code}});
        assert_eq!(need(0, &[]), Need::Start("i-0-1".into()));
        assert_eq!(need(0, &[exited(7), json!({"running": {}})]), Need::Follow("i-0-2".into()));
        assert_eq!(need(0, &vec![exited(5); 9]), Need::Start("i-0-10".into()));
        assert_eq!(
            need(0, &vec![exited(137); 3]),
            Need::Problem("the inspector has failed 3 times: exit code 137".into())
        );
        assert_eq!(need(1, &vec![exited(137); 3]), Need::Start("i-1-1".into()));
        let Need::Problem(fix) = need(0, &[json!({"waiting": {"reason": "ImagePullBackOff"}})]) else { unreachable!() };
        assert!(fix.contains("pull secret"), "{fix}");
    }

    #[test]
    fn small_workload_is_inspected_next_to_large_one() {
        let pod = |name: String, owner: &str| {
            let owners = json!([{"apiVersion": "v1", "kind": "K", "name": owner, "uid": owner}]);
            serde_json::from_value(json!({"metadata": {"name": name, "ownerReferences": owners}})).unwrap()
        };
        let mut pods: Vec<_> =
            (0..30).map(|number| pod(format!("api-{number}"), "api")).chain([pod("db".into(), "db")]).collect();
        assert_eq!(InspectorNames("i-".into()).choose(&mut pods), 31 - MAX_INSPECTED_PODS);
        assert!(pods.iter().any(|pod| pod.name_any() == "db"));
    }
}
