//! Context in which steps run, and the state of started steps.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use kube::Client;
use serde_json::{Value, json};

use soak_api::{
    Reason,
    names::{GROUP, VERSION, label},
    spec::cluster::SecretKeyRef,
};
use soak_expr::{Scope, render_json};
use soak_limits::memory;
use soak_net::{
    cluster::{
        Cluster, RunRef, WakeupKind,
        client::Account,
        error::{ApiFailure, Class},
        watches::{Lease, Listing},
    },
    networks::Networks,
};
use soak_plan::{
    StepKey, StepObservation, StepResult,
    run::{StepPlan, names::attempt_name},
};

/// Delay before a step starts again because the API server did not respond.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Maximum length of a label value.
const MAX_LABEL: usize = 63;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunIdentity {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    /// Service account in the same namespace that the operator impersonates.
    pub service_account: String,
}

impl RunIdentity {
    /// Returns the service account that the operator impersonates.
    pub fn account(&self) -> Account {
        Account { namespace: self.namespace.clone(), name: self.service_account.clone() }
    }

    /// Returns the reference under which watches wake the run.
    pub fn run_ref(&self) -> RunRef {
        RunRef {
            kind: WakeupKind::Run,
            namespace: self.namespace.clone(),
            name: self.name.clone(),
            uid: self.uid.clone(),
        }
    }

    /// Returns an owner reference without `blockOwnerDeletion`, because this field requires permission to set finalizers on runs, which
    /// tenants don't have.
    pub(super) fn owner_reference(&self) -> Value {
        json!({"apiVersion": format!("{GROUP}/{VERSION}"), "kind": "SoakRun", "name": self.name, "uid": self.uid, "controller": true})
    }
}

/// Settings of the operator that apply to all steps.
#[derive(Clone, Debug, Default)]
pub struct StepSettings {
    /// Source of the credentials and certificates of requests.
    pub secrets: crate::connection::Secrets,
    /// Networks that requests of `http` steps can reach.
    pub networks: Networks,
    /// Image of the operator, which also contains the workers of loads and the program that packs artifacts.
    pub helper_image: Option<String>,
    /// Names of the Secrets with which pods pull that image.
    pub pull_secrets: Vec<String>,
    /// Maximum number of workers of a load, if the administrator limits it.
    pub max_workers: Option<u32>,
    /// Whether the operator exports spans, so that pods get the variable `TRACEPARENT`.
    pub is_traced: bool,
}

/// A step attempt and everything that is needed to execute it.
pub struct StepContext<'a> {
    pub run: &'a RunIdentity,
    pub key: &'a StepKey,
    pub step: &'a StepPlan,
    /// Variables for the expressions of the step.
    pub scope: &'a Scope,
    /// Cluster on which the step acts.
    pub cluster: &'a Cluster,
    /// Secret with the kubeconfig of the cluster, which `inject` steps copy to their injection. `None` for the operator's cluster.
    pub kubeconfig: Option<&'a SecretKeyRef>,
    pub settings: &'a StepSettings,
    /// Whether steps of the run can cause writes that the operator doesn't send itself.
    pub has_external_writes: bool,
    /// Time at which the intent to start the attempt was stored.
    pub started_at: DateTime<Utc>,
    /// Whether the status says that the attempt has taken effect in the cluster.
    pub has_started: bool,
    /// Time at which the attempt was requested to stop.
    pub stop_requested_at: Option<DateTime<Utc>>,
}

impl StepContext<'_> {
    /// Returns a client that impersonates the run's service account.
    pub(super) fn client(&self) -> Result<Client, ApiFailure> {
        self.cluster
            .clients
            .client(&self.run.account())
            .map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))
    }

    /// Returns the name of the object that this attempt creates.
    pub(super) fn attempt_name(&self) -> String {
        attempt_name(&self.run.name, &self.run.uid, self.key)
    }

    /// Evaluates the expressions in a JSON value.
    pub(super) fn render(&self, value: &Value) -> Result<Value, StepResult> {
        render_json(value, self.scope)
            .map_err(|error| StepResult::failed(Reason::InvalidExpression, format!("{}: {error}", self.step.field)))
            .and_then(|value| self.reserve_memory(value))
    }

    /// Counts a document towards the memory of the namespace until the current task ends.
    pub(super) fn reserve_memory(&self, document: Value) -> Result<Value, StepResult> {
        memory::reserve_for_request(&document)
            .map_err(|error| StepResult::transient(Reason::OutOfMemory, format!("{}: {error}", self.step.field)))?;
        Ok(document)
    }

    /// Returns the labels of objects that this attempt creates.
    pub(super) fn labels(&self) -> Vec<(&'static str, String)> {
        let StepKey { run_attempt, section: _, cycle, phase, step, attempt } = self.key;
        let mut labels = run_labels(self.run);
        labels.extend([
            (label::RUN_ATTEMPT, run_attempt.to_string()),
            (label::CYCLE, cycle.to_string()),
            (label::PHASE, phase.clone()),
            (label::STEP, label_value(&step.replace('/', "."))),
            (label::STEP_ATTEMPT, attempt.to_string()),
        ]);
        labels
    }

    /// Returns the annotations of objects that this attempt creates.
    pub(super) fn annotations(&self) -> Vec<(&'static str, String)> {
        let mut annotations = vec![(label::CREATED_BY, self.run.uid.clone()), (label::STEP, self.key.step.clone())];
        if self.cluster.is_remote {
            annotations.push((label::RUN, self.run.name.clone()));
        }
        annotations
    }

    /// Returns the owner reference to the run, or `None` on another cluster, where the run does not exist.
    pub(super) fn owner_reference(&self) -> Option<Value> {
        (!self.cluster.is_remote).then(|| self.run.owner_reference())
    }

    /// Returns the service account for pods that specify none. It may not exist on another cluster.
    pub(super) fn pod_account(&self) -> Option<&str> {
        (!self.cluster.is_remote).then_some(&*self.run.service_account)
    }
}

/// Returns the labels that identify the run that created an object.
pub(super) fn run_labels(run: &RunIdentity) -> Vec<(&'static str, String)> {
    vec![(label::RUN, label_value(&run.name)), (label::RUN_UID, run.uid.clone())]
}

/// Truncates a string to a valid label value.
pub(super) fn label_value(text: &str) -> String {
    let mut value = text.to_owned();
    value.truncate(value.floor_char_boundary(MAX_LABEL));
    value.truncate(value.trim_end_matches(|c: char| !c.is_ascii_alphanumeric()).len());
    value
}

/// State of a started attempt. Dropping it stops the watch for this attempt.
#[derive(Default)]
pub struct StepHandle {
    pub(super) lease: Option<Lease>,
    /// Pods in the namespace of a fault's targets, if the step waits for the recovery of a load.
    pub(super) pods: Option<Box<Listing>>,
    /// UID of the object, if another object can get the same name.
    pub(super) uid: Option<String>,
    /// Expected number of replicas.
    pub(super) replicas: Option<i64>,
    /// Time until which a request without a response can still take effect.
    pub(super) pending_until: Option<Instant>,
    /// Error of the request to create the object.
    pub(super) create_error: Option<String>,
    pub(super) existed: AtomicBool,
    pub(super) needs_request: AtomicBool,
}

impl StepHandle {
    /// Returns whether the watch still runs. It ends when the operator reconnects to the cluster.
    pub fn is_alive(&self) -> bool {
        self.lease.as_ref().is_none_or(Lease::is_alive)
    }

    /// Returns whether the watch has not caught up, or the object of a failed create request has not appeared.
    pub fn is_outdated(&self) -> bool {
        self.lease.as_ref().is_some_and(Lease::is_outdated) || self.pending_until.is_some() && !self.existed()
    }

    /// Returns whether the attempt has finished, but only [`confirm_absent`](super::confirm_absent) can read its complete result.
    pub fn needs_request(&self) -> bool {
        self.needs_request.load(Ordering::Relaxed)
    }

    /// Records whether the result of the attempt needs a request.
    pub(super) fn set_needs_request(&self, needs_request: bool) {
        self.needs_request.store(needs_request, Ordering::Relaxed);
    }

    /// Records that the attempt's object exists.
    pub(super) fn mark_existing(&self) {
        self.existed.store(true, Ordering::Relaxed);
    }

    /// Returns whether the attempt's object ever existed.
    pub(super) fn existed(&self) -> bool {
        self.existed.load(Ordering::Relaxed)
    }

    /// Returns whether a request without a response can still take effect.
    pub(super) fn has_pending_request(&self) -> bool {
        self.pending_until.is_some_and(|until| Instant::now() < until)
    }
}

/// Result of starting or resuming an attempt.
pub struct StartedStep {
    pub observation: StepObservation,
    /// Handle for [`observe`](super::observe). Keep it until the attempt has finished.
    pub handle: Option<StepHandle>,
}

impl StartedStep {
    pub(super) const fn without_handle(observation: StepObservation) -> Self {
        Self { observation, handle: None }
    }

    pub(super) const fn finished(result: StepResult) -> Self {
        Self::without_handle(StepObservation::Finished(result))
    }

    pub(super) const fn with_handle(observation: StepObservation, handle: StepHandle) -> Self {
        Self { observation, handle: Some(handle) }
    }
}

/// Returns the observation of a running step that waits for something.
pub(super) fn running(message: impl Into<String>) -> StepObservation {
    StepObservation::Running { since: None, message: message.into() }
}

/// Returns the result of an attempt whose request was rejected.
pub(super) fn failed_request(failure: &ApiFailure) -> StepResult {
    if failure.class.is_transient() {
        StepResult::transient(failure.class.reason(), failure.message.clone())
    } else {
        StepResult::failed(failure.class.reason(), failure.message.clone())
    }
}

/// Returns the state of an attempt whose request was rejected. The engine repeats a request that the server can accept later.
pub(super) fn rejected(failure: &ApiFailure) -> StartedStep {
    if failure.class.is_temporary_rejection() {
        let (reason, message) = (failure.class.reason(), failure.message.clone());
        return StartedStep::without_handle(StepObservation::Rejected { reason, message });
    }
    StartedStep::finished(failed_request(failure))
}

/// Lets the engine start the attempt again if the API server did not respond, because this is not a failure of the step. Waits before it
/// returns. Other errors fail the attempt.
pub(super) async fn retry_or_fail(failure: &ApiFailure) -> StartedStep {
    observe_or_fail(failure, StepObservation::RequestFailed { message: failure.message.clone() }).await
}

/// Returns what a failed request means if the request itself was the effect of the step. A lost response leaves the result unknown.
pub(super) async fn unknown_or_fail(failure: &ApiFailure) -> StartedStep {
    if failure.ambiguous {
        observe_or_fail(failure, StepObservation::ResultUnknown).await
    } else {
        retry_or_fail(failure).await
    }
}

async fn observe_or_fail(failure: &ApiFailure, observation: StepObservation) -> StartedStep {
    if failure.class == Class::Transient {
        tracing::info!(error = %failure, ambiguous = failure.ambiguous, "request of a step failed");
        tokio::time::sleep(RETRY_DELAY).await;
        return StartedStep::without_handle(observation);
    }
    rejected(failure)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn lost_response_to_change_leaves_result_unknown() {
        let failed = StepObservation::RequestFailed { message: "connection closed".into() };
        for (ambiguous, expected) in [(true, StepObservation::ResultUnknown), (false, failed)] {
            let failure = ApiFailure { class: Class::Transient, message: "connection closed".into(), ambiguous };
            assert_eq!(unknown_or_fail(&failure).await.observation, expected);
        }
    }

    #[tokio::test]
    async fn quota_does_not_fail_attempt() {
        for (class, waits) in
            [(Class::QuotaExceeded, true), (Class::WebhookUnavailable, true), (Class::Forbidden, false)]
        {
            let StartedStep { observation, .. } = retry_or_fail(&ApiFailure::definite(class, "exceeded quota")).await;
            assert_eq!(matches!(observation, StepObservation::Rejected { .. }), waits, "{class:?}: {observation:?}");
        }
    }

    #[test]
    fn long_label_value_is_truncated_to_valid_value() {
        assert_eq!(label_value(&format!("{}.{}", "a".repeat(62), "b")), "a".repeat(62));
        assert_eq!(label_value("group.member"), "group.member");
    }
}
