//! Waiting for the end of a run.

use std::{collections::BTreeSet, pin::pin, time::Duration};

use chrono::Utc;
use futures::StreamExt;

use super::control::Style;
use super::{
    delays::Delays,
    news::News,
    transcript::{self, Transcript},
    watch_errors::WatchErrors,
};
use crate::{
    cluster::Cluster,
    error::CliError,
    output::{
        print::{print, warn_styled},
        progress,
    },
};
use soak_api::{
    Reason, RunState, SoakRun,
    checkpoint::{AlertState, RunPhase},
};

/// Time after which the caller is called again although the run has not changed, because remaining times have.
pub const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Waits until a run has finished, and returns it. Its progress goes to standard output, and faults and findings go to standard error.
pub(super) async fn wait(
    cluster: &Cluster,
    name: &str,
    timeout: Option<Duration>,
    style: Style,
    transcript: &mut Transcript,
) -> Result<SoakRun, CliError> {
    let (mut printed, mut news, mut delays) = (String::new(), News::default(), Delays::default());
    let finished = follow(cluster, name, async |run| {
        let (status, now) = (run.status.clone().unwrap_or_default(), Utc::now());
        if status.test_plan.is_some() {
            if style != Style::Quiet {
                let delays = delays.find(cluster, run, &status).await;
                transcript.update(&status, &delays, now).iter().for_each(|line| warn_styled(line));
            }
            progress::show(&transcript::describe_activity(&status, now));
        } else {
            news.lines(&status).iter().for_each(|line| warn_styled(&soak_api::text::printable(line)));
        }
        let line = progress(&status);
        if style.shows_status() && line != printed {
            print(&format!(
                "{line}
"
            ))?;
            printed = line;
        }
        Ok(())
    });
    let result = match timeout {
        None => finished.await,
        Some(limit) => {
            tokio::time::timeout(limit, finished).await.unwrap_or_else(|_| Err(CliError::NotFinished(name.to_owned())))
        }
    };
    progress::clear();
    result
}

/// Calls a function with the run when it changes, and at least once a second, until the run has finished. Returns the finished run.
pub async fn follow(
    cluster: &Cluster,
    name: &str,
    mut show: impl AsyncFnMut(&SoakRun) -> Result<(), CliError>,
) -> Result<SoakRun, CliError> {
    // The watch below retries all errors, also those of a wrong name or missing permissions.
    let mut run = cluster.get_run(name).await?;
    let mut runs = pin!(cluster.watch_run(name));
    let mut errors = watch_errors(cluster, name);
    loop {
        match tokio::time::timeout(REFRESH_INTERVAL, runs.next()).await {
            Ok(Some(Ok(Some(changed)))) => {
                run = changed;
                errors.clear();
            }
            Ok(Some(Ok(None)) | None) => return Err(cluster.not_found("soakruns", name).into()),
            Ok(Some(Err(error))) => {
                errors.record(&error)?;
                continue;
            }
            Err(_) => {}
        }
        let finished = run.status.as_ref().filter(|status| status.phase.is_final());
        // After a change of `rerunToken`, the status shows the previous run attempt for a moment.
        if finished.is_some_and(|status| status.rerun_token != run.spec.rerun_token) {
            continue;
        }
        show(&run).await?;
        if finished.is_some() {
            return Ok(run);
        }
    }
}

/// Returns the errors of the watch of a run.
pub(super) fn watch_errors(cluster: &Cluster, name: &str) -> WatchErrors {
    WatchErrors::new(format!("the run {name}"), format!("kubectl soak wait {name} -n {}", cluster.namespace()))
}

/// Describes the progress of a run in one line.
pub fn progress(status: &RunState) -> String {
    let RunState { phase, progress, cycles, reason: cause, message, .. } = status;
    let failed = cycles.failed;
    let cycles = if progress.is_empty() { String::new() } else { format!(", {progress} cycles, {failed} failed") };
    // The reason why a run waits. The message of an active run changes with each step.
    let is_waiting = matches!(phase, RunPhase::Pending | RunPhase::Validating)
        || [Reason::Suspended, Reason::HeldOnFailure].contains(cause);
    let explains = phase.is_final() || (is_waiting && !message.is_empty());
    let last_cycle = status.recent_cycles.last().filter(|cycle| !cycle.reason.is_empty());
    let detail = match (&status.termination, last_cycle) {
        _ if status.lacks_verdict() => format!(": No verdict: {cause}: {message}"),
        _ if explains => format!(": {cause}: {message}"),
        (Some(termination), _) => format!(": finishing: {}", termination.reason),
        (None, Some(cycle)) => format!(": cycle {}: {}", cycle.number, cycle.reason),
        (None, None) => String::new(),
    };
    let firing = status.alerts.iter().flat_map(|alerts| &alerts.items).filter(|it| it.state == AlertState::Firing);
    let firing: BTreeSet<String> =
        firing.map(|alert| format!(", alert {}/{} fires", alert.monitor, alert.alert)).collect();
    format!("{}{cycles}{}{}", phase.as_str(), String::from_iter(firing), detail.replace('\n', " "))
}

#[cfg(test)]
mod tests {
    use http::{Method, Request, Response};
    use kube::{Client, client::Body};
    use serde_json::{Value, json};

    use super::*;

    /// Returns a cluster whose run has the given statuses, one after the other.
    fn cluster(statuses: &[Value]) -> Cluster {
        let run = |status: &Value, version: usize| {
            json!({
                "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun",
                "metadata": {"name": "nightly", "uid": "u", "resourceVersion": version.to_string()},
                "spec": {"serviceAccountName": "soak", "rerunToken": "2"}, "status": status,
            })
        };
        let first = run(&statuses[0], 1);
        let event = |(at, it): (usize, &Value)| json!({"type": "MODIFIED", "object": run(it, at + 2)}).to_string();
        let events = statuses[1..].iter().enumerate().map(event).collect::<Vec<_>>().join("\n");
        let serve = move |request: Request<Body>| {
            let query = request.uri().query().unwrap_or_default().to_owned();
            let body = if query.contains("watch=true") {
                events.clone()
            } else if query.contains("fieldSelector") {
                json!({"metadata": {"resourceVersion": "1"}, "items": [first]}).to_string()
            } else {
                first.to_string()
            };
            assert_eq!(request.method(), Method::GET);
            std::future::ready(Ok::<_, tower::BoxError>(Response::new(Body::from(body.into_bytes()))))
        };
        Cluster::new(Client::new(tower::service_fn(serve), "team"), "team")
    }

    #[tokio::test]
    async fn wait_ignores_result_of_previous_run_attempt() {
        let status = |phase: &str, token: &str| json!({"phase": phase, "rerunToken": token, "progress": "1/1"});
        let cluster = cluster(&[status("Succeeded", "1"), status("Running", "2"), status("Failed", "2")]);
        let status = wait(&cluster, "nightly", Some(Duration::from_secs(20)), Style::Wait, &mut Transcript::default())
            .await
            .unwrap()
            .status
            .unwrap();
        assert_eq!(progress(&status), "Failed, 1/1 cycles, 0 failed: No verdict: : ");
    }

    #[tokio::test(start_paused = true)]
    async fn wait_ends_if_credentials_stay_expired() {
        let serve = |request: Request<Body>| {
            let (code, body) = match request.uri().query() {
                None | Some("") => (200, json!({"metadata": {"name": "nightly"}, "spec": {}})),
                Some(_) => (401, json!({"kind": "Status", "status": "Failure", "code": 401})),
            };
            std::future::ready(Response::builder().status(code).body(Body::from(body.to_string().into_bytes())))
        };
        let cluster = Cluster::new(Client::new(tower::service_fn(serve), "team"), "team");
        let error = wait(&cluster, "nightly", Some(Duration::from_hours(1)), Style::Wait, &mut Transcript::default())
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains("expired") && error.contains("kubectl soak wait nightly -n team"), "{error}");
    }

    #[tokio::test]
    async fn verdict_of_previous_run_attempt_is_not_shown() {
        let status = |phase: &str, token: &str| json!({"phase": phase, "rerunToken": token});
        let (cluster, mut shown) = (cluster(&[status("Failed", "1"), status("Succeeded", "2")]), Vec::new());
        let show = async |run: &SoakRun| {
            shown.extend(run.status.as_ref().map(|status| status.phase));
            Ok(())
        };
        follow(&cluster, "nightly", show).await.unwrap();
        assert_eq!(shown, [RunPhase::Succeeded]);
    }
}
