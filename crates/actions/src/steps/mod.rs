//! Executes steps as the run's service account. Each kind of step has its own file.
//!
//! [`begin`] starts an attempt once, after the engine has stored the intent. [`observe`] then returns its state from the caches of watches,
//! without requests. After a restart, [`resume`] restores these watches. Only [`confirm_absent`] can tell that an attempt left nothing in
//! the cluster, because it asks the API server.
//!
//! This folder may use `soak-net` and the plans of steps. It decides nothing about a run.

#![expect(
    clippy::result_large_err,
    reason = "these errors contain the result of an attempt and are not propagated far"
)]

mod apply;
mod assert;
mod context;
mod delete;
mod http;
mod inject;
mod job;
mod list;
mod load;
mod logs;
pub(crate) mod objects;
mod outputs;
mod patch;
mod pod;
pub(crate) mod preflight;
mod resource;
mod scale;
mod sleep;
#[cfg(test)]
mod test_context;
mod wait;

use chrono::{DateTime, Utc};

use preflight::dry_run::DryRunError;
use soak_api::{each_kind, spec::step::ResourceRef};
use soak_net::cluster::error::ApiFailure;
use soak_plan::StepObservation;

pub use context::{RunIdentity, StartedStep, StepContext, StepHandle, StepSettings};
pub use inject::injection_result;
pub use load::{Assignment, Supervisor, WorkerHandle, worker_manifest};
pub(crate) use load::{DosePod, DoseSource};
pub use logs::{
    ContainerLog, LogTail, MAX_BYTES as MAX_LOG_BYTES, MAX_LINES as MAX_LOG_LINES, check_log, first_line_time,
    read_artifacts, read_log, read_tail, stream_artifacts, stream_log,
};
pub use objects::tracked_objects::{DeleteResult, delete_tracked_object};
pub use pod::{delete_pod, next_check_at, observe_pods, stop_pod};
pub use preflight::permissions::permission_warnings;
pub use preflight::validate::validate;

/// Operations of a kind of step. The defaults suit kinds that only send one request.
trait StepKind {
    /// Starts the attempt.
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep;

    /// Restores the watch of an attempt that an earlier process started.
    async fn resume(&self, _ctx: &StepContext<'_>) -> StartedStep {
        // The response is lost with the process that sent the request.
        StartedStep::without_handle(StepObservation::ResultUnknown)
    }

    /// Returns the state without sending requests.
    fn observe(&self, _ctx: &StepContext<'_>, _handle: &StepHandle, _now: DateTime<Utc>) -> StepObservation {
        StepObservation::Unknown
    }

    /// Asks the API server whether the attempt left any object.
    async fn confirm_absent(&self, _ctx: &StepContext<'_>, _handle: Option<&StepHandle>) -> StepObservation {
        StepObservation::Unknown
    }

    /// Stops what the attempt started in the cluster.
    async fn stop(&self, _ctx: &StepContext<'_>) -> Result<(), ApiFailure> {
        Ok(())
    }

    /// Returns the object on which the step acts, if it is known before the run starts.
    fn object_ref(&self, _ctx: &StepContext<'_>) -> Option<ResourceRef> {
        None
    }

    /// Validates the step with a server-side dry run.
    async fn dry_run(&self, _ctx: &StepContext<'_>) -> Result<(), DryRunError> {
        Ok(())
    }
}

/// Starts an attempt whose intent is stored. Call it once for each request of the engine.
///
/// Returns either the result or the current state with a [`StepHandle`]. Keep the handle until the attempt has finished. If it is unknown
/// whether a create request succeeded, the state is [`StepObservation::Unknown`]: the request is never repeated, and later observations
/// decide. [`StepObservation::RequestFailed`] means that a request failed during an outage and that the step can start again.
/// [`StepObservation::Rejected`] means that the API server may accept the request later.
pub async fn begin(ctx: &StepContext<'_>) -> StartedStep {
    each_kind!(&ctx.step.action, step => step.begin(ctx).await)
}

/// Restores the [`StepHandle`] of an attempt after a restart, or if an earlier call could not return one. Starts nothing. Don't call it
/// while [`begin`] runs for the same attempt.
///
/// If it returns neither a handle nor a result, call it again after some seconds.
pub async fn resume(ctx: &StepContext<'_>) -> StartedStep {
    each_kind!(&ctx.step.action, step => step.resume(ctx).await)
}

/// Returns the state of an attempt from caches. It never returns [`StepObservation::Absent`]. If the state remains
/// [`StepObservation::Unknown`], call [`confirm_absent`].
pub fn observe(ctx: &StepContext<'_>, handle: &StepHandle, now: DateTime<Utc>) -> StepObservation {
    each_kind!(&ctx.step.action, step => step.observe(ctx, handle, now))
}

/// Asks the API server whether an attempt left any object. [`StepObservation::Absent`] is certain. Also returns the result of an
/// attempt for which [`StepHandle::needs_request`] is true.
///
/// Don't call it while [`begin`] runs for the same attempt.
pub async fn confirm_absent(ctx: &StepContext<'_>, handle: Option<&StepHandle>) -> StepObservation {
    let observation = each_kind!(&ctx.step.action, step => step.confirm_absent(ctx, handle).await);
    match handle.filter(|handle| !handle.existed()).and_then(|handle| handle.create_error.clone()) {
        Some(message) if observation == StepObservation::Absent => StepObservation::RequestFailed { message },
        _ => observation,
    }
}

/// Requests an attempt to stop. Its log and its outputs remain available. Repeat the call until the attempt has finished: later calls
/// delete a pod that does not stop.
pub async fn stop(ctx: &StepContext<'_>) -> Result<(), ApiFailure> {
    each_kind!(&ctx.step.action, step => step.stop(ctx).await)
}
