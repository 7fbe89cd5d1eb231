//! Evaluates the health of a pod from its status.

use chrono::{DateTime, TimeDelta, Utc};
use kube::api::DynamicObject;
use serde_json::{Value, json};

use crate::ephemeral::{self, Target};
use soak_api::text;
use soak_plan::{
    monitor::{ImageSource, PodImage, Subject},
    protocol::observations::CATCH_UP_TIME,
};

/// Time for which a restart is reported, so that a monitor with an interval of 30 s does not miss it.
const RECENT_PERIOD: TimeDelta = TimeDelta::seconds(60);
/// Running time of a container after which the kubelet resets its backoff.
const BACKOFF_RESET: TimeDelta = TimeDelta::minutes(10);

/// Maximum number of containers of a pod whose images are reported.
const MAX_IMAGES: usize = 8;

/// Period whose restarts a monitor reports. The period includes a preceding gap between evaluations.
pub(super) struct RecentPeriod {
    start: DateTime<Utc>,
    /// Times of the first and the latest evaluation since the last gap.
    evaluated: Option<(DateTime<Utc>, DateTime<Utc>)>,
    interval: TimeDelta,
}

impl RecentPeriod {
    /// Creates the period of a monitor whose latest evaluation was at `observed_until`.
    pub(super) fn new(started_at: DateTime<Utc>, observed_until: DateTime<Utc>, interval: TimeDelta) -> Self {
        // Kubernetes truncates times to whole seconds.
        let start = (observed_until - RECENT_PERIOD).max(started_at - TimeDelta::seconds(1));
        Self { start, evaluated: None, interval }
    }

    pub(super) const fn record_failure(&mut self) {
        self.evaluated = None;
    }

    /// Records an evaluation, and returns the start of its period.
    pub(super) fn advance(&mut self, now: DateTime<Utc>) -> DateTime<Utc> {
        let continued = self.evaluated.filter(|(_, latest)| now <= *latest + self.interval + CATCH_UP_TIME);
        let first = continued.map_or(now, |(first, _)| first);
        self.evaluated = Some((first, now));
        // The run needs some time to store an alert about the gap.
        if now >= first + CATCH_UP_TIME {
            self.start = self.start.max(now - RECENT_PERIOD);
        }
        self.start
    }
}

/// Returns the states of all containers.
pub(crate) fn containers(pod: &DynamicObject) -> Vec<&Value> {
    let status = &pod.data["status"];
    ["initContainerStatuses", "containerStatuses"]
        .iter()
        .filter_map(|field| status[*field].as_array())
        .flatten()
        .collect()
}

/// Returns the images of the containers of a pod.
pub(super) fn images(object: &DynamicObject, source: &ImageSource) -> Vec<PodImage> {
    let pod = ephemeral::parse(object);
    let selected = Target::find(&pod, source.container.as_deref()).map(|target| &target.spec.name);
    let all = pod.spec.iter().flat_map(|spec| spec.containers.iter().chain(spec.init_containers.iter().flatten()));
    let describe = |target: Target<'_>| PodImage {
        pod: pod.metadata.name.clone().unwrap_or_default(),
        image: text::cut(target.image(), text::MESSAGE),
        digest: target.digest().map(|digest| text::cut(digest, text::MESSAGE)),
        is_serving: super::usage::is_running(object) && pod.metadata.deletion_timestamp.is_none(),
        is_selected: Some(&target.spec.name) == selected,
    };
    let mut images: Vec<PodImage> = all.filter_map(|it| Target::find(&pod, Some(&it.name))).map(describe).collect();
    images.sort_by_key(|image| !image.is_selected);
    images.truncate(MAX_IMAGES);
    images
}

/// Returns how often the containers have restarted.
pub(super) fn restarts(pod: &DynamicObject) -> u64 {
    containers(pod).iter().filter_map(|it| it["restartCount"].as_u64()).fold(0, u64::saturating_add)
}

/// Returns whether a container has terminated soon after a restart, and will be restarted again. The kubelet can report this state instead of
/// `CrashLoopBackOff` for most of the backoff.
fn has_crashed_again(pod: &DynamicObject) -> bool {
    let statuses = |field: &str| pod.data["status"][field].as_array().into_iter().flatten();
    let has_crashed = |container: &Value, restarts_after_success: bool| {
        let terminated = &container["state"]["terminated"];
        let times = parse_time(&terminated["startedAt"]).zip(parse_time(&terminated["finishedAt"]));
        container["restartCount"].as_u64() > Some(0)
            && (restarts_after_success || terminated["exitCode"] != 0)
            && times.is_some_and(|(start, end)| end - start < BACKOFF_RESET)
    };
    // The kubelet stops the sidecars after all regular containers have terminated.
    let needs_init_containers = statuses("containerStatuses").any(|it| it["state"]["terminated"].is_null());
    statuses("containerStatuses").any(|it| has_crashed(it, pod.data["spec"]["restartPolicy"] == "Always"))
        || needs_init_containers && statuses("initContainerStatuses").any(|it| has_crashed(it, false))
}

fn is_unschedulable(status: &Value) -> bool {
    let mut conditions = status["conditions"].as_array().into_iter().flatten();
    conditions.any(|it| it["type"] == "PodScheduled" && it["reason"] == "Unschedulable")
}

pub(super) fn parse_time(time: &Value) -> Option<DateTime<Utc>> {
    time.as_str()?.parse().ok()
}

/// Returns the variables for a pod: `name`, `phase`, `ready`, `ended`, `restarts`, `restarted`, `oomKilled`, `crashLoop`,
/// `unschedulable` and `reason`. `restarted` and `oomKilled` cover containers that restarted or terminated after `since`. The sample is the number of restarts.
pub(super) fn subject(pod: &DynamicObject, since: DateTime<Utc>) -> Subject {
    let status = &pod.data["status"];
    let containers = containers(pod);
    let name = pod.metadata.name.clone().unwrap_or_default();
    let restarts = restarts(pod);
    let is_recent = |at: &Value| parse_time(at).is_some_and(|at| at > since);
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
            || !terminated && has_crashed_again(pod),
        "unschedulable": !terminated && is_unschedulable(status),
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
        subject(&pod, at("2026-01-01T10:04:00Z")).value
    }

    #[test]
    fn only_container_that_will_be_restarted_is_in_crash_loop() {
        let ended = |restarts: u32, code: i32| {
            let terminated =
                json!({"startedAt": "2026-01-01T10:04:50Z", "finishedAt": "2026-01-01T10:04:51Z", "exitCode": code});
            json!({"restartCount": restarts, "state": {"terminated": terminated}})
        };
        for (policy, sidecar, container, expected) in [
            ("Always", json!({}), ended(5, 0), true),
            ("OnFailure", json!({}), ended(5, 0), false),
            ("Never", ended(1, 137), ended(0, 0), false),
            ("Never", ended(1, 137), json!({"state": {"running": {}}}), true),
        ] {
            let status = json!({"initContainerStatuses": [sidecar], "containerStatuses": [container]});
            let pod = json!({"metadata": {}, "spec": {"restartPolicy": policy}, "status": status});
            assert_eq!(has_crashed_again(&serde_json::from_value(pod).unwrap()), expected, "{policy}: {status}");
        }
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
    fn only_recent_restart_is_reported() {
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

    #[test]
    fn recent_period_is_last_minute_of_run_and_includes_gap() {
        let at = |seconds| DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds);
        let new = |observed_until| RecentPeriod::new(at(0), at(observed_until), TimeDelta::seconds(60));
        let mut period = new(0);
        for (now, start) in [(0, -1), (50, -1), (100, 40), (300, 40), (305, 40), (315, 255)] {
            assert_eq!(period.advance(at(now)), at(start), "{now}");
        }
        period.record_failure();
        assert_eq!(period.advance(at(380)), at(255));
        assert_eq!(new(100).advance(at(300)), at(40), "the operator has restarted");
    }
}
