//! Creates the object of an attempt exactly once.

use std::time::{Duration, Instant};

use kube::{Resource, api::DynamicObject};
use serde_json::Value;

use super::object::{ObjectClient, WriteMode};
use crate::steps::context::{StartedStep, StepContext, StepHandle, failed_request, rejected};
use soak_api::{Reason, names::label};
use soak_net::cluster::error::Class;
use soak_plan::{StepObservation, StepResult};

/// Time after which a create request without a response can no longer take effect. The API server cancels writes after 34 s.
const WRITE_TIMEOUT: Duration = Duration::from_secs(35);

/// Owner of an existing object with the requested name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ObjectOwner {
    ThisAttempt,
    /// Another attempt or cycle of the same run.
    ThisRun,
    /// Another run or client.
    Other,
}

/// Determines the owner from the labels and annotations of an object.
pub(crate) fn object_owner(ctx: &StepContext<'_>, object: &impl Resource) -> ObjectOwner {
    let meta = object.meta();
    let created_by = meta.annotations.as_ref().and_then(|annotations| annotations.get(label::CREATED_BY));
    if created_by != Some(&ctx.run.uid) {
        return ObjectOwner::Other;
    }
    let labels = meta.labels.clone().unwrap_or_default();
    let same = ctx.labels().iter().all(|(key, value)| labels.get(*key) == Some(value));
    if same { ObjectOwner::ThisAttempt } else { ObjectOwner::ThisRun }
}

/// Returns whether the run is the controller of an object. On another cluster, objects have no owner, so the labels and annotations decide.
pub(crate) fn is_owned(ctx: &StepContext<'_>, object: &impl Resource) -> bool {
    if ctx.cluster.is_remote {
        return object_owner(ctx, object) == ObjectOwner::ThisAttempt;
    }
    let owners = object.meta().owner_references.as_deref().unwrap_or_default();
    soak_api::test_switches::is_disabled("uid-check")
        || owners.iter().any(|owner| owner.controller == Some(true) && owner.uid == ctx.run.uid)
}

/// Creates the object of an attempt, or adopts an existing object for which `is_ours` returns true. Never creates a second object under
/// another name.
///
/// # Errors
///
/// Returns the state of the attempt if it has failed or if it is unknown whether the object exists.
pub(crate) async fn create_once(
    target: &ObjectClient,
    manifest: &Value,
    handle: StepHandle,
    is_ours: impl Fn(&DynamicObject) -> bool,
) -> Result<(DynamicObject, StepHandle), StartedStep> {
    let started = Instant::now();
    let failure = match target.create(manifest, WriteMode::Normal).await {
        Ok(object) => {
            handle.mark_existing();
            return Ok((object, handle));
        }
        Err(failure) => failure,
    };
    match failure.class {
        Class::AlreadyExists => match target.get().await {
            Ok(Some(object)) if is_ours(&object) => {
                handle.mark_existing();
                Ok((object, handle))
            }
            Ok(Some(_)) => Err(StartedStep::finished(already_exists(target))),
            Ok(None) => {
                let message =
                    format!("{} existed, but was deleted before this step could create it", target.display_name());
                Err(StartedStep::finished(StepResult::transient(Reason::AlreadyExists, message)))
            }
            // The object exists. The watch or `confirm_absent` will show who created it.
            Err(_) => Err(StartedStep::with_handle(StepObservation::Unknown, handle)),
        },
        // If the object doesn't appear, the attempt is lost, but has not failed.
        class if class == Class::Transient || failure.ambiguous => {
            tracing::warn!(
                object = target.display_name(),
                error = %failure,
                "create request failed; checking whether the object exists"
            );
            let pending_until = failure.ambiguous.then(|| started + WRITE_TIMEOUT);
            let handle = StepHandle { pending_until, create_error: Some(failure.message), ..handle };
            Err(StartedStep::with_handle(StepObservation::Unknown, handle))
        }
        _ => Err(rejected(&failure)),
    }
}

fn already_exists(target: &ObjectClient) -> StepResult {
    let message = format!("{} already exists and was not created by this run", target.display_name());
    StepResult::failed(Reason::AlreadyExists, message)
}

/// Evaluates the object of an attempt. A background step fails if another client is deleting its object, which can take longer than the
/// rest of the phase.
pub(crate) fn unless_deleted(
    ctx: &StepContext<'_>,
    object: Value,
    evaluate: impl FnOnce(Value) -> StepObservation,
) -> StepObservation {
    let is_deleted =
        object["metadata"]["deletionTimestamp"].is_string() && ctx.step.background && ctx.stop_requested_at.is_none();
    match evaluate(object) {
        observation if !is_deleted || matches!(observation, StepObservation::Finished(_)) => observation,
        _ => StepObservation::Finished(StepResult::failed(
            Reason::Deleted,
            "another step or client is deleting the object",
        )),
    }
}

/// Asks the API server whether the object of an attempt exists.
pub(crate) async fn confirm_absent(
    ctx: &StepContext<'_>,
    target: &ObjectClient,
    handle: Option<&StepHandle>,
    is_ours: impl Fn(&DynamicObject) -> bool,
) -> StepObservation {
    if handle.is_some_and(StepHandle::has_pending_request) {
        return StepObservation::Unknown;
    }
    match target.get().await {
        Ok(Some(object)) if is_ours(&object) => {
            if let Some(handle) = handle {
                handle.mark_existing();
            }
            StepObservation::Unknown
        }
        Ok(found) => {
            if handle.is_some_and(StepHandle::existed) && ctx.stop_requested_at.is_none() {
                let change = if found.is_some() {
                    "was replaced, or has lost the labels of the run"
                } else {
                    "was deleted by another client"
                };
                let message = format!("{} {change}", target.display_name());
                return StepObservation::Finished(StepResult::failed(Reason::Deleted, message));
            }
            match found {
                Some(_) => StepObservation::Finished(already_exists(target)),
                None => StepObservation::Absent,
            }
        }
        Err(failure) if failure.class == Class::Forbidden => StepObservation::Finished(failed_request(&failure)),
        Err(_) => StepObservation::Unknown,
    }
}
