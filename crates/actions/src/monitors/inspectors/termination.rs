//! Finds out how a container ends when its pod is deleted. The pod has its last status only for a moment, so this needs its own watch.

use std::{pin::pin, sync::Arc};

use chrono::{DateTime, TimeDelta};
use futures::StreamExt;
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, ResourceExt,
    api::{WatchEvent, WatchParams},
};
use parking_lot::Mutex;

use super::lines::Received;
use crate::ephemeral::Target;
use soak_api::findings::{Stop, StopEnd};

const SIGKILL_EXIT: i32 = 137;
/// Time by which a kill can seem to precede the end of the grace period. Kubernetes truncates its times to seconds.
const TOLERANCE: TimeDelta = TimeDelta::seconds(2);

/// Returns the stop of a container after a change of its pod. The last deletion removes the grace period, so `known` must keep it.
pub fn follow_stop(known: Option<Stop>, pod: &Pod, container: &str) -> Option<Stop> {
    let stop = known.or_else(|| {
        let grace_seconds = u32::try_from(pod.metadata.deletion_grace_period_seconds?).ok().filter(|it| *it > 0)?;
        let deadline = DateTime::from_timestamp(pod.metadata.deletion_timestamp.as_ref()?.0.as_second(), 0)?;
        Some(Stop { since: deadline - TimeDelta::seconds(grace_seconds.into()), grace_seconds, end: StopEnd::Open })
    })?;
    if stop.end != StopEnd::Open {
        return Some(stop);
    }
    let state = Target::find(pod, Some(container)).and_then(|target| target.state());
    let Some(end) = state.and_then(|state| state.terminated.as_ref()) else { return Some(stop) };
    let deadline = stop.since + TimeDelta::seconds(stop.grace_seconds.into()) - TOLERANCE;
    let is_late = end.finished_at.as_ref().is_some_and(|at| at.0.as_second() >= deadline.timestamp());
    let is_killed = is_late && end.exit_code == SIGKILL_EXIT && end.reason.as_deref() != Some("OOMKilled");
    Some(Stop { end: if is_killed { StopEnd::Killed } else { StopEnd::InTime }, ..stop })
}

/// Follows a pod until its container has ended. If the watch ends before that, nothing is known.
pub(super) async fn watch(api: Api<Pod>, pod: Pod, container: String, received: Arc<Mutex<Received>>) {
    let parameters = WatchParams::default().fields(&format!("metadata.name={}", pod.name_any()));
    if let Ok(events) = api.watch(&parameters, &pod.resource_version().unwrap_or_default()).await {
        let mut events = pin!(events);
        while let Some(Ok(event)) = events.next().await {
            let (WatchEvent::Modified(pod) | WatchEvent::Deleted(pod)) = &event else { continue };
            let known = received.lock().lifecycle.stop;
            let stop = follow_stop(known, pod, &container);
            if stop.is_some_and(|stop| stop.end != StopEnd::Open) {
                return received.lock().set_stop(stop);
            }
            if matches!(event, WatchEvent::Deleted(_)) {
                break;
            }
        }
    }
    received.lock().set_stop(None);
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(deadline: i64, grace: u32, state: &Value) -> Pod {
        let metadata =
            json!({"deletionTimestamp": DateTime::from_timestamp(deadline, 0), "deletionGracePeriodSeconds": grace});
        let status = json!({"containerStatuses": [{"name": "app", "state": state}]});
        serde_json::from_value(
            json!({"metadata": metadata, "spec": {"containers": [{"name": "app"}]}, "status": status}),
        )
        .unwrap()
    }

    #[test]
    fn only_sigkill_at_end_of_grace_period_is_kill() {
        let running = json!({"running": {}});
        let open = follow_stop(None, &pod(130, 30, &running), "app");
        assert_eq!(open.map(|stop| (stop.since.timestamp(), stop.end)), Some((100, StopEnd::Open)));
        for (second, code, reason, expected) in [
            (130, 137, "Error", StopEnd::Killed),
            (130, 0, "Completed", StopEnd::InTime),
            (105, 137, "Error", StopEnd::InTime),
            (130, 137, "OOMKilled", StopEnd::InTime),
        ] {
            let end = json!({"terminated": {"finishedAt": DateTime::from_timestamp(second, 0), "exitCode": code, "reason": reason}});
            assert_eq!(follow_stop(open, &pod(100, 0, &end), "app").unwrap().end, expected, "{end}");
        }
        assert_eq!(follow_stop(None, &pod(100, 0, &running), "app"), None, "a forced deletion gives no time");
    }
}
