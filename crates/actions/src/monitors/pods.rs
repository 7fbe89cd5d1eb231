//! Evaluates the health of a pod from its status.

use chrono::{DateTime, TimeDelta, Utc};
use kube::api::DynamicObject;
use serde_json::{Value, json};

use soak_plan::monitor::Subject;

/// Time for which a restart is reported, so that a monitor with an interval of 30 s does not miss it.
const RECENT_PERIOD: TimeDelta = TimeDelta::seconds(60);
/// Running time of a container after which the kubelet resets its backoff.
const BACKOFF_RESET: TimeDelta = TimeDelta::minutes(10);

/// Returns the states of all containers.
fn containers(pod: &DynamicObject) -> Vec<&Value> {
    let status = &pod.data["status"];
    ["initContainerStatuses", "containerStatuses"]
        .iter()
        .filter_map(|field| status[*field].as_array())
        .flatten()
        .collect()
}

/// Returns how often the containers have restarted.
pub(super) fn restarts(pod: &DynamicObject) -> u64 {
    containers(pod).iter().filter_map(|it| it["restartCount"].as_u64()).fold(0, u64::saturating_add)
}

/// Returns whether a container has failed soon after a restart. The kubelet can report this state instead of `CrashLoopBackOff` for most of
/// the backoff.
fn has_crashed_again(container: &Value) -> bool {
    let terminated = &container["state"]["terminated"];
    let times = parse_time(&terminated["startedAt"]).zip(parse_time(&terminated["finishedAt"]));
    container["restartCount"].as_u64() > Some(0)
        && terminated["exitCode"] != 0
        && times.is_some_and(|(start, end)| end - start < BACKOFF_RESET)
}

fn parse_time(time: &Value) -> Option<DateTime<Utc>> {
    time.as_str()?.parse().ok()
}

/// Returns the variables for a pod: `name`, `phase`, `ready`, `ended`, `restarts`, `restarted`, `oomKilled`, `crashLoop` and `reason`.
/// `restarted` and `oomKilled` cover containers that restarted or terminated within the last minute and after the start of the run. The sample is the
/// number of restarts.
pub(super) fn subject(pod: &DynamicObject, since: DateTime<Utc>, now: DateTime<Utc>) -> Subject {
    let status = &pod.data["status"];
    let containers = containers(pod);
    let name = pod.metadata.name.clone().unwrap_or_default();
    let restarts = restarts(pod);
    // Kubernetes truncates times to whole seconds.
    let is_recent =
        |at: &Value| parse_time(at).is_some_and(|at| at > since - TimeDelta::seconds(1) && at > now - RECENT_PERIOD);
    let recent = |terminated: &Value| is_recent(&terminated["finishedAt"]);
    let oom = |terminated: &Value| terminated["reason"] == "OOMKilled";
    let last = |it: &Value| it["lastState"]["terminated"].clone();
    // After a long backoff, the previous termination is no longer recent.
    let has_started =
        |it: &Value| ["running", "terminated"].iter().any(|state| is_recent(&it["state"][state]["startedAt"]));
    let restarted =
        containers.iter().any(|it| it["restartCount"].as_u64() > Some(0) && (recent(&last(it)) || has_started(it)));
    let oom_killed = containers.iter().any(|it| {
        let now = &it["state"]["terminated"];
        (oom(now) && recent(now)) || (oom(&last(it)) && recent(&last(it)))
    });
    let waiting = |it: &&Value| it["state"]["waiting"]["reason"].as_str().map(str::to_owned);
    let ready = status["conditions"]
        .as_array()
        .is_some_and(|all| all.iter().any(|it| it["type"] == "Ready" && it["status"] == "True"));
    let phase = status["phase"].as_str().unwrap_or("Unknown");
    let reason = containers.iter().find_map(waiting).or_else(|| {
        let terminated = containers.iter().map(|it| last(it)).find(|terminated| !terminated.is_null())?;
        terminated["reason"].as_str().map(str::to_owned)
    });
    // A pod that is being deleted is expected not to be ready.
    let terminated = ["Succeeded", "Failed"].contains(&phase) || pod.metadata.deletion_timestamp.is_some();
    let value = json!({
        "name": name,
        "phase": phase,
        "ready": ready,
        "ended": terminated,
        "restarts": restarts,
        "restarted": restarted,
        "oomKilled": oom_killed,
        "crashLoop": containers.iter().filter_map(waiting).any(|reason| reason == "CrashLoopBackOff")
            || !terminated && containers.iter().copied().any(has_crashed_again),
        "reason": reason.unwrap_or_default(),
    });
    #[expect(clippy::cast_precision_loss, reason = "nothing restarts that often")]
    Subject { name, sample: Some(restarts as f64), value }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod_health(container: &Value) -> Value {
        let pod: DynamicObject = serde_json::from_value(json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"},
            "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [container]},
        }))
        .unwrap();
        let at = |text: &str| DateTime::parse_from_rfc3339(text).unwrap().to_utc();
        subject(&pod, at("2026-01-01T10:00:00Z"), at("2026-01-01T10:05:00Z")).value
    }

    #[test]
    fn container_that_crashes_after_long_backoff_is_reported() {
        let container = |started: &str, code: i32| {
            let terminated = json!({"startedAt": started, "finishedAt": "2026-01-01T10:04:51Z", "exitCode": code});
            let last = json!({"terminated": {"finishedAt": "2026-01-01T10:02:00Z"}});
            let health =
                pod_health(&json!({"restartCount": 5, "state": {"terminated": terminated}, "lastState": last}));
            [&health["restarted"], &health["crashLoop"]].map(|it| *it == true)
        };
        assert_eq!(container("2026-01-01T10:04:50Z", 1), [true, true]);
        assert_eq!(container("2026-01-01T10:04:50Z", 0), [true, false]);
        assert_eq!(container("2026-01-01T09:00:00Z", 1), [false, false]);
    }

    #[test]
    fn restart_is_reported_for_one_minute_unless_it_precedes_run() {
        let terminated = |at: &str, reason: &str| json!({"restartCount": 2, "state": {"running": {}}, "lastState": {"terminated": {"finishedAt": at, "reason": reason}}});
        let now = pod_health(&terminated("2026-01-01T10:04:30Z", "OOMKilled"));
        assert_eq!(
            (&now["restarted"], &now["oomKilled"], &now["reason"]),
            (&json!(true), &json!(true), &json!("OOMKilled"))
        );
        assert_eq!(pod_health(&terminated("2026-01-01T10:03:30Z", "Error"))["restarted"], false);
        assert_eq!(pod_health(&terminated("2026-01-01T09:59:30Z", "OOMKilled"))["oomKilled"], false);
        let looping = pod_health(&json!({"restartCount": 5, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}));
        assert_eq!(
            (&looping["crashLoop"], &looping["ready"], &looping["restarts"]),
            (&json!(true), &json!(false), &json!(5))
        );
    }
}
