//! Failed pods of a Job. The Job only counts them, and replaces them until it reaches its `backoffLimit`.

use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams, LogParams},
};
use serde_json::Value;

use crate::{
    declared_containers,
    steps::{
        context::StepContext,
        logs::{self, LogTail},
        pod::{state::describe_message, stop_pod},
    },
};
use soak_api::{
    Reason,
    checkpoint::{FailedPods, PreviousAttempt},
    text,
};
use soak_limits::clock;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
    pages::Pages,
};
use soak_plan::StepResult;

/// Maximum number of pods in each phase that are read.
const MAX_LISTED: usize = 128;
/// Maximum number of pods whose failures are recorded.
const MAX_RECORDED: usize = 5;
/// Maximum number of lines of a log. Reports show no more.
const LOG_LINES: u32 = 20;
/// Maximum size of a log in bytes. The status holds it until the record is stored.
const LOG_BYTES: usize = 2_000;
/// Maximum time to list the pods. The result of the step waits for the list.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);

/// Pods of a Job that may have failed.
pub(crate) struct JobPods {
    job_uid: String,
    /// Number of failed pods according to the Job.
    failed: usize,
    /// Whether the kubelet restarts failed containers, which the Job doesn't count as failed pods.
    restarts_containers: bool,
}

/// Failure of a pod, without its log.
struct PodFailure {
    pod: String,
    /// Container whose log explains the failure.
    log: Option<LogParams>,
    attempt: PreviousAttempt,
}

impl JobPods {
    /// Returns the pods of a Job, or `None` if no pod can have failed.
    pub(crate) fn with_failures(job: &Value) -> Option<Self> {
        let failed = job["status"]["failed"].as_u64().and_then(|count| count.try_into().ok()).unwrap_or(0);
        let restarts_containers = job["spec"]["template"]["spec"]["restartPolicy"] == "OnFailure";
        let job_uid = job["metadata"]["uid"].as_str().unwrap_or_default().to_owned();
        (failed > 0 || restarts_containers).then_some(Self { job_uid, failed, restarts_containers })
    }

    /// Adds the failed pods to the result of the Job. If they can't be read, the result only gives their number.
    pub(crate) async fn add_failures(&self, ctx: &StepContext<'_>, mut result: StepResult) -> StepResult {
        let (attempt, now) = (ctx.key.attempt, clock::now());
        let phase = (!self.restarts_containers).then_some("Failed");
        let listed = list(ctx, &self.job_uid, phase, |pod| find_failure(pod, attempt, now));
        let (mut found, problem) = match tokio::time::timeout(LIST_TIMEOUT, listed).await {
            Ok(Ok(found)) => (found, String::new()),
            Ok(Err(failure)) if failure.class == Class::Forbidden => {
                (Vec::new(), "; to see exit codes and logs, grant `list` on pods to the service account".to_owned())
            }
            Ok(Err(failure)) => (Vec::new(), format!("; failed to list the pods: {}", failure.message)),
            Err(_) => (Vec::new(), format!("; failed to list the pods within {} s", LIST_TIMEOUT.as_secs())),
        };
        // The Job also counts the pods that its controller deletes after a deadline or a failure.
        let total = if result.failure.is_none() { self.failed.max(found.len()) } else { found.len() };
        found.sort_by_key(|failure| failure.attempt.finished_at);
        found.drain(..found.len().saturating_sub(MAX_RECORDED));
        let mut pods = FailedPods::default();
        if total > found.len() {
            let count = total - found.len();
            let more = if found.is_empty() { "" } else { " more" };
            pods.failures.push(PreviousAttempt {
                attempt,
                reason: Reason::PodFailed,
                message: format!("{count}{more} of the Job's pods failed{problem}"),
                transient: false,
                started_at: ctx.started_at,
                finished_at: result.finished_at.unwrap_or(now),
                pod: None,
                exit_code: None,
            });
        }
        let tails = join_all(found.iter().map(|failure| read_log(ctx, failure))).await;
        for (PodFailure { mut attempt, .. }, tail) in found.into_iter().zip(tails) {
            attempt.message += &describe_message(&tail.text);
            pods.failures.push(attempt);
            (pods.log, pods.is_log_truncated) = (tail.text, tail.truncated);
        }
        if let Some(failure) = &mut result.failure {
            match pods.failures.last().and_then(|last| Some((last.pod.as_ref()?, &last.message))) {
                Some((pod, message)) => failure.message = format!("{}; pod {pod}: {message}", failure.message),
                None if failure.reason != Reason::Timeout => failure.message += &problem,
                None => {}
            }
        }
        result.failed_pods = (!pods.failures.is_empty()).then(|| Box::new(pods));
        result
    }
}

/// Returns whether a pod of a Job has failed. Stops a failed pod that only an added container keeps running, so that the Job counts it.
pub(crate) async fn reveal_failure(ctx: &StepContext<'_>, job_uid: &str) -> Result<bool, ApiFailure> {
    let has_failed = |pod: &DynamicObject| {
        let is_hidden =
            pod.metadata.deletion_timestamp.is_none() && declared_containers::have_succeeded(pod) == Some(false);
        is_hidden.then(|| (pod.name_any(), uid(pod).to_owned()))
    };
    if let Some((name, uid)) = list(ctx, job_uid, Some("Running"), has_failed).await?.first() {
        if let Err(failure) = stop_pod(ctx.cluster, ctx.run, name, uid).await {
            tracing::warn!(pod = name, error = %failure, "failed to stop a pod");
        }
        return Ok(true);
    }
    Ok(!list(ctx, job_uid, Some("Failed"), |_| Some(())).await?.is_empty())
}

/// Lists the pods of a Job with the run's service account, and returns the values that `select` returns for them.
async fn list<T>(
    ctx: &StepContext<'_>,
    job_uid: &str,
    phase: Option<&str>,
    select: impl Fn(&DynamicObject) -> Option<T>,
) -> Result<Vec<T>, ApiFailure> {
    let api = Api::<DynamicObject>::namespaced_with(ctx.client()?, &ctx.run.namespace, &ApiResource::erase::<Pod>(&()));
    let mut parameters = ListParams::default().labels(&format!("batch.kubernetes.io/controller-uid={job_uid}"));
    parameters.field_selector = phase.map(|phase| format!("status.phase={phase}"));
    let (mut pages, mut selected) = (Pages::new(&api, parameters, MAX_LISTED), Vec::new());
    while let Some(page) = pages.next().await? {
        selected.extend(page.iter().filter_map(&select));
    }
    Ok(selected)
}

/// Returns the failure of a pod, or the last one of a container that was restarted.
fn find_failure(pod: &DynamicObject, attempt: u32, now: DateTime<Utc>) -> Option<PodFailure> {
    let status = &pod.data["status"];
    // The Job controller stops a pod by deleting it.
    let is_deleted = pod.metadata.deletion_timestamp.is_some();
    let has_failed = status["phase"] == "Failed" && !is_deleted;
    let others = ["initContainerStatuses", "containerStatuses"].into_iter().filter(|_| has_failed);
    let others = others.flat_map(|list| status[list].as_array().into_iter().flatten());
    let exit = declared_containers::statuses(pod).chain(others).find_map(|container| {
        let mut fields = ["state", "lastState"].into_iter().filter(|field| !is_deleted || *field == "lastState");
        fields.find_map(|field| {
            let state = &container[field]["terminated"];
            let code = i32::try_from(state["exitCode"].as_i64()?).ok().filter(|code| *code != 0)?;
            let container = container["name"].as_str().map(|name| text::cut(name, text::REASON));
            Some((state, code, LogParams { container, previous: field == "lastState", ..LogParams::default() }))
        })
    });
    let (reason, message) = match &exit {
        Some((state, code, _)) if state["reason"] == "OOMKilled" => {
            (Reason::OomKilled, format!("exit code {code}, because the container exceeded its memory limit"))
        }
        Some((_, code, _)) => (Reason::NonZeroExit, format!("exit code {code}")),
        None if has_failed => {
            let cause = status["reason"].as_str().map(|reason| format!(" ({})", Reason::from(reason)));
            (Reason::PodFailed, format!("the pod failed without an exit code{}", cause.unwrap_or_default()))
        }
        None => return None,
    };
    let time = |field: &str| {
        let time = exit.as_ref().and_then(|(state, ..)| state[field].as_str()).or(status["startTime"].as_str());
        time.and_then(|text| text.parse().ok()).unwrap_or(now)
    };
    let name = text::cut(&pod.name_any(), text::MESSAGE);
    let attempt = PreviousAttempt {
        attempt,
        reason,
        message,
        transient: false,
        started_at: time("startedAt"),
        finished_at: time("finishedAt"),
        pod: Some(name.clone()),
        exit_code: exit.as_ref().map(|(_, code, _)| *code),
    };
    Some(PodFailure { pod: name, log: exit.map(|(.., log)| log), attempt })
}

/// Returns the end of the log of a failed container, or an empty log if it can't be read.
async fn read_log(ctx: &StepContext<'_>, failure: &PodFailure) -> LogTail {
    let (Some(params), Ok(pods)) = (failure.log.clone(), logs::pods(ctx.cluster, ctx.run)) else {
        return LogTail::default();
    };
    let tail = logs::read_tail_with(&pods, &failure.pod, params, LOG_LINES, LOG_BYTES).await;
    tail.inspect_err(|error| tracing::info!(pod = failure.pod, %error, "failed to read a log")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::steps::test_context::with_step;

    /// Returns the result of a Job with `failed` pods. The API server returns `pods` for their list, and has no logs.
    async fn add_failures(failed: usize, result: StepResult, pods: Value) -> StepResult {
        let serve = move |_: &str, path: &str| Some(if path.ends_with("/pods") { pods.clone() } else { refusal() });
        let pods = JobPods { job_uid: "j".into(), failed, restarts_containers: false };
        with_step(json!({"job": {"spec": {}}}), serve, async |ctx| pods.add_failures(ctx, result).await).await
    }

    fn refusal() -> Value {
        let message = r#"pods is forbidden: User "soak" cannot list resource "pods""#;
        json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "Forbidden", "message": message, "code": 403})
    }

    fn pod(name: &str, phase: &str, field: &str) -> Value {
        let container = json!({"name": "load", field: {"terminated": {"exitCode": 99}}});
        json!({"metadata": {"name": name}, "status": {"phase": phase, "containerStatuses": [container]}})
    }

    #[tokio::test(start_paused = true)]
    async fn successful_job_without_permission_counts_failed_pods() {
        let result = add_failures(2, StepResult::succeeded(), refusal()).await;
        assert_eq!(result.failure, None);
        let [failure] = result.failed_pods.unwrap().failures.try_into().unwrap();
        assert!(failure.message.starts_with("2 of the Job's pods failed; to see exit codes"), "{failure:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn failed_job_names_exit_code_and_limits_recorded_pods() {
        let items: Vec<Value> = (1..=7).map(|number| pod(&format!("p{number}"), "Failed", "state")).collect();
        let failed = StepResult::failed("BackoffLimitExceeded", "limit reached");
        let result = add_failures(7, failed, json!({"metadata": {}, "items": items})).await;
        assert_eq!(result.failure.unwrap().message, "limit reached; pod p7: exit code 99");
        let failures = result.failed_pods.unwrap().failures;
        assert_eq!(
            (failures.len(), failures[0].message.as_str()),
            (MAX_RECORDED + 1, "2 more of the Job's pods failed")
        );
    }

    #[test]
    fn restart_is_failure_but_stop_by_job_controller_is_not() {
        let find = |pod: Value| find_failure(&serde_json::from_value(pod).unwrap(), 1, DateTime::UNIX_EPOCH);
        let restarted = find(pod("p", "Succeeded", "lastState")).unwrap();
        assert_eq!((restarted.attempt.exit_code, restarted.log.unwrap().previous), (Some(99), true));
        let mut stopped = pod("p", "Failed", "state");
        stopped["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        assert!(find(stopped).is_none());
    }
}
