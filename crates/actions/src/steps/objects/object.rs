//! Reads the objects to which steps refer, and evaluates the steps' conditions.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde_json::Value;

use crate::steps::{
    StepKind,
    context::{StartedStep, StepContext, retry_or_fail, running},
    outputs,
};
use soak_api::{
    Reason, each_kind,
    spec::step::{ResourceRef, StepSpec},
};
use soak_net::cluster::{
    error::ApiFailure,
    kinds::group_version_kind,
    watches::{Lease, Lookup},
};
use soak_plan::{StepObservation, StepResult, explain_missing_output};

pub(crate) use soak_net::cluster::object::{ObjectClient, PatchKind, WriteMode, is_path_segment};

/// Message that a step reports if the kind of its object was removed.
const MISSING_KIND: &str = "the API server does not serve the kind of the object";

/// Reason why there is no client for an object.
#[expect(clippy::large_enum_variant, reason = "the caller takes it apart at once")]
pub(crate) enum ObjectError {
    /// The step is invalid.
    Invalid(StepResult),
    /// The kind does not exist, or the API server did not respond.
    Request(ApiFailure),
}

impl ObjectError {
    /// Returns what the error means for an attempt that has not created anything. A missing kind can be temporary, because its CRD may be
    /// installed later.
    pub(crate) async fn into_started_step(self) -> StartedStep {
        match self {
            Self::Invalid(result) => StartedStep::finished(result),
            Self::Request(failure) if failure.is_not_found() => {
                StartedStep::finished(StepResult::transient(failure.class.reason(), failure.message))
            }
            Self::Request(failure) => retry_or_fail(&failure).await,
        }
    }
}

impl StepContext<'_> {
    /// Returns a client for the object to which a field of the step refers.
    pub(crate) async fn resolve(&self, reference: &ResourceRef) -> Result<ObjectClient, ObjectError> {
        let rendered = render_reference(self, reference).map_err(ObjectError::Invalid)?;
        self.resolve_rendered(&rendered).await
    }

    /// Returns a client for an object. The object may not exist.
    pub(crate) async fn resolve_rendered(&self, reference: &ResourceRef) -> Result<ObjectClient, ObjectError> {
        let ResourceRef { api_version, kind, name, namespace } = reference;
        let namespace = namespace.as_deref().filter(|namespace| !namespace.is_empty()).unwrap_or(&self.run.namespace);
        for (what, text) in [("name", name.as_str()), ("namespace", namespace)] {
            if !is_path_segment(text) {
                return Err(ObjectError::Invalid(StepResult::failed(
                    Reason::Invalid,
                    format!("{}: `{text}` is not a valid {what}", self.step.field),
                )));
            }
        }
        let client = self.client().map_err(ObjectError::Request)?;
        let kind = self.cluster.kinds.get(&client, &group_version_kind(api_version, kind)).await;
        let kind = kind.map_err(ObjectError::Request)?;
        Ok(self.cluster.object(client, kind, namespace, name))
    }

    pub(crate) fn watch(&self, target: &ObjectClient) -> Result<Lease, ApiFailure> {
        let ObjectClient { kind, namespace, name, .. } = target;
        self.cluster.watches.lease(&self.run.account(), kind, namespace, name, self.run.run_ref())
    }
}

/// Evaluates the expressions in a reference, and converts numbers to strings.
pub(crate) fn render_reference(ctx: &StepContext<'_>, resource: &ResourceRef) -> Result<ResourceRef, StepResult> {
    let text = |text: &str| match ctx.render(&Value::String(text.to_owned()))? {
        Value::String(text) => Ok(text),
        value @ (Value::Number(_) | Value::Bool(_)) => Ok(value.to_string()),
        _ => Err(StepResult::failed(
            Reason::InvalidExpression,
            format!("{}: `{text}` must return a string", ctx.step.field),
        )),
    };
    Ok(ResourceRef {
        api_version: text(&resource.api_version)?,
        kind: text(&resource.kind)?,
        name: text(&resource.name)?,
        namespace: resource.namespace.as_deref().map(text).transpose()?,
    })
}

/// State of a watched object.
#[expect(clippy::large_enum_variant, reason = "the caller takes it apart at once")]
pub(crate) enum WatchedObject {
    /// The object, or null if it does not exist.
    Object(Value),
    /// The object can't be read, so the step has this state.
    Unavailable(StepObservation),
}

/// Reads an object from its watch.
pub(crate) fn watched_object(lease: &Lease) -> WatchedObject {
    match lease.lookup() {
        Lookup::Syncing | Lookup::Present(_) if lease.lacks_kind() => WatchedObject::Unavailable(running(MISSING_KIND)),
        Lookup::Syncing => WatchedObject::Unavailable(StepObservation::Unknown),
        Lookup::Absent => WatchedObject::Object(Value::Null),
        Lookup::Present(object) => WatchedObject::Object(serde_json::to_value(&*object).unwrap_or_default()),
        Lookup::Failed { message, transient: true, .. } => WatchedObject::Unavailable(running(message)),
        Lookup::Failed { reason, .. } if reason == Reason::NotFound => {
            WatchedObject::Unavailable(StepObservation::Finished(StepResult::failed(reason, MISSING_KIND)))
        }
        Lookup::Failed { reason, message, transient: false } => {
            WatchedObject::Unavailable(StepObservation::Finished(StepResult::failed(reason, message)))
        }
    }
}

/// Returns the observation of a step whose object can't be read. It must not make a background step ready.
pub(crate) fn not_ready(observation: StepObservation) -> StepObservation {
    match observation {
        StepObservation::Running { since, message } => StepObservation::NotReady { since, message },
        other => other,
    }
}

/// Returns the observation of a running background step whose next step may have to wait for `readyCondition`.
pub(crate) fn with_readiness(
    ctx: &StepContext<'_>,
    object: impl Into<Arc<Value>>,
    observation: StepObservation,
) -> StepObservation {
    let (StepObservation::Running { since, .. }, Some(ready)) = (&observation, &ctx.step.ready_condition) else {
        return observation;
    };
    let mut scope = ctx.scope.clone();
    scope.set("object", object);
    let problem = match ready.evaluate(&scope) {
        Ok(true) => return observation,
        Ok(false) => format!("`{}` is not true yet", ready.source()),
        Err(error) => explain_missing_output(&error, &scope).unwrap_or_else(|| error.to_string()),
    };
    StepObservation::NotReady { since: *since, message: problem }
}

/// Evaluates the step's conditions for an object.
pub(crate) fn evaluate_conditions(
    ctx: &StepContext<'_>,
    object: Value,
    since: Option<DateTime<Utc>>,
) -> StepObservation {
    let object = Arc::new(object);
    let mut scope = ctx.scope.clone();
    scope.set("object", object.clone());
    let failed = ctx.step.failure_condition.as_ref().map(|failure| (failure.source(), failure.evaluate(&scope)));
    if let Some((source, Ok(true))) = failed {
        return StepObservation::Finished(StepResult::failed(
            Reason::ConditionFailed,
            format!("`{source}` is true{}", status_summary(&object)),
        ));
    }
    let succeeded = ctx.step.success_condition.as_ref().map(|success| (success, success.evaluate(&scope)));
    let mut results = failed.iter().map(|(_, holds)| holds).chain(succeeded.iter().map(|(_, holds)| holds));
    if let Some(message) = results.find_map(|holds| explain_missing_output(holds.as_ref().err()?, &scope)) {
        return StepObservation::Finished(StepResult::failed(Reason::InvalidExpression, message));
    }
    // Other errors can be temporary, such as an index into a list that is still empty. Such an error fails the step only if
    // `successCondition` is true or unset.
    if let Some((_, Err(error))) = &failed
        && !error.is_missing()
        && !object.is_null()
        && succeeded.as_ref().is_none_or(|(_, holds)| *holds == Ok(true))
    {
        return StepObservation::Finished(StepResult::failed(
            Reason::InvalidExpression,
            format!("failureCondition: {error}"),
        ));
    }
    let Some((success, holds)) = succeeded else { return StepObservation::Running { since, message: String::new() } };
    let observation = match holds {
        Ok(true) => StepObservation::Finished(outputs::finish(ctx, &scope)),
        Ok(false) if object.is_null() => StepObservation::Running {
            since,
            message: format!("{} does not exist; `{}` is not true yet", object_title(ctx), success.source()),
        },
        Ok(false) => StepObservation::Running {
            since,
            message: format!("`{}` is not true yet{}", success.source(), status_summary(&object)),
        },
        Err(_) if object.is_null() => {
            StepObservation::Running { since, message: format!("{} does not exist yet", object_title(ctx)) }
        }
        Err(error) => StepObservation::Running { since, message: error.to_string() },
    };
    with_readiness(ctx, object, observation)
}

/// Returns the kind and name of the step's object for messages.
fn object_title(ctx: &StepContext<'_>) -> String {
    match object_ref(ctx) {
        Reference::Known(it) if it.name.is_empty() => it.kind,
        Reference::Known(it) => format!("{} {}", it.kind, it.name),
        Reference::Unknown => "the object".into(),
    }
}

/// Returns the phase or the most important condition of an object for messages.
fn status_summary(object: &Value) -> String {
    let status = &object["status"];
    if let Some(phase) = status["phase"].as_str() {
        return format!("; status.phase is {phase}");
    }
    if object["apiVersion"] == "apps/v1" {
        return summarize_rollout(object);
    }
    let condition = status["conditions"].as_array().and_then(|all| {
        ["Failed", "Ready", "Available", "Succeeded", "Complete"]
            .iter()
            .find_map(|type_| all.iter().find(|condition| condition["type"] == *type_))
    });
    condition.map_or_else(String::new, |condition| {
        let text = |field: &str| condition[field].as_str().unwrap_or_default().to_owned();
        let message = text("message");
        format!("; {} is {}{}{message}", text("type"), text("status"), if message.is_empty() { "" } else { ": " })
    })
}

/// Returns the pod counts of a workload for messages. The condition `Available` doesn't show a stuck rollout, because it counts old pods.
fn summarize_rollout(object: &Value) -> String {
    let status = &object["status"];
    let count =
        |field: &str, of_daemon_set: &str| status[field].as_i64().or(status[of_daemon_set].as_i64()).unwrap_or(0);
    let Some(desired) = object["spec"]["replicas"].as_i64().or(status["desiredNumberScheduled"].as_i64()) else {
        return String::new();
    };
    let (available, updated) =
        (count("availableReplicas", "numberAvailable"), count("updatedReplicas", "updatedNumberScheduled"));
    let updated = match count("replicas", "currentNumberScheduled").saturating_sub(updated) {
        _ if object["kind"] == "ReplicaSet" => String::new(),
        ..=0 => format!(", {updated} updated"),
        old => format!(", {updated} updated, {old} old"),
    };
    let is_problem = |it: &&Value| {
        it["type"] == "Progressing" && it["status"] == "False"
            || it["type"] == "ReplicaFailure" && it["status"] == "True"
    };
    let problem = status["conditions"].as_array().into_iter().flatten().find(is_problem);
    let problem = problem.and_then(|it| it["message"].as_str()).map_or_else(String::new, |it| format!("; {it}"));
    format!("; pods: {desired} desired{updated}, {available} available{problem}")
}

/// Returns the object that a step creates, for [`StepKind::object_ref`].
pub(crate) fn created_object_ref(ctx: &StepContext<'_>, step: &impl StepSpec) -> Option<ResourceRef> {
    let reference = ctx.render(&step.created_object()?.reference).ok()?;
    let text = |field: &str| reference[field].as_str().map(str::to_owned);
    Some(ResourceRef {
        api_version: text("apiVersion")?,
        kind: text("kind")?,
        name: text("name").unwrap_or_default(),
        namespace: text("namespace"),
    })
}

/// Object on which a step acts.
pub(crate) enum Reference {
    Known(ResourceRef),
    /// The object depends on outputs of earlier steps, or the step has no object.
    Unknown,
}

/// Returns the object on which a step acts, if it is known before the run starts.
pub(crate) fn object_ref(ctx: &StepContext<'_>) -> Reference {
    each_kind!(&ctx.step.action, step => step.object_ref(ctx))
        .filter(|it| {
            it.namespace.as_deref().is_none_or(is_path_segment) && (it.name.is_empty() || is_path_segment(&it.name))
        })
        .map_or(Reference::Unknown, Reference::Known)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::steps::test_context::with_step;

    #[tokio::test]
    async fn background_step_is_ready_when_its_condition_is_true() {
        let manifest = json!({"apiVersion": "x.example/v1", "kind": "X"});
        let step = json!({
            "background": true, "readyCondition": "object.status.phase == 'Up'",
            "resource": {"manifest": manifest, "successCondition": "object.status.phase == 'Done'"},
        });
        let evaluate = async |ctx: &StepContext<'_>| {
            [json!({}), json!({"status": {"phase": "Starting"}}), json!({"status": {"phase": "Up"}})]
                .map(|object| matches!(evaluate_conditions(ctx, object, None), StepObservation::NotReady { .. }))
        };
        assert_eq!(with_step(step, |_, _| None, evaluate).await, [true, true, false]);
    }

    #[test]
    fn status_summary_uses_phase_or_condition() {
        assert_eq!(status_summary(&serde_json::json!({"status": {"phase": "Enabled"}})), "; status.phase is Enabled");
        let object = serde_json::json!({"status": {"conditions": [{"type": "Ready", "status": "False", "message": "no leader"}]}});
        assert_eq!(status_summary(&object), "; Ready is False: no leader");
        assert_eq!(status_summary(&serde_json::json!({})), "");
        let conditions = json!([{"type": "Available", "status": "True"}, {"type": "Progressing", "status": "False", "message": "timed out"}]);
        let status = json!({"replicas": 4, "availableReplicas": 3, "updatedReplicas": 1, "conditions": conditions});
        let stuck = json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": 3}, "status": status});
        assert_eq!(status_summary(&stuck), "; pods: 3 desired, 1 updated, 3 old, 3 available; timed out");
    }
}
