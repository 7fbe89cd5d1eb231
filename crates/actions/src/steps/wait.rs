//! `wait`: waits until a condition on an object is met.

use chrono::{DateTime, Utc};

use super::{
    StepKind,
    context::{StartedStep, StepContext, StepHandle, failed_request, running},
    object::{ObjectError, WatchedObject, evaluate_conditions, render_reference, watched_object},
    permissions::ObjectAccess,
};
use soak_api::step::{ResourceRef, WaitStep};
use soak_net::{
    clock,
    cluster::{access::Permission, error::Class},
};
use soak_plan::observations::{CATCH_UP_TIME, StepObservation};

impl StepKind for WaitStep {
    const PERMISSIONS: &'static str = "`list` and `watch` on the kind of the object";

    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let target = match ctx.resolve(&self.object_ref).await {
            Ok(target) => target,
            Err(ObjectError::Invalid(result)) => return StartedStep::finished(result),
            // The kind may be installed later, and the API server may respond again. The timeout of the step limits the wait.
            Err(ObjectError::Request(failure)) => return StartedStep::without_handle(running(failure.message)),
        };
        let lease = match ctx.watch(&target) {
            Ok(lease) => lease,
            Err(failure) if failure.class == Class::Transient => {
                return StartedStep::without_handle(running(failure.message));
            }
            Err(failure) => return StartedStep::finished(failed_request(&failure)),
        };
        // The operator notices an outage of another cluster only with its next check.
        let may_follow_outage = ctx.cluster.is_remote
            || ctx.cluster.pods.interrupted_at().is_some_and(|at| clock::now() < at + CATCH_UP_TIME);
        // Changes by a pod of the run or during an outage may not have reached the watch yet. The watch reports a missing permission.
        if (ctx.has_external_writes || may_follow_outage)
            && lease.watch_existed()
            && let Err(failure) = target.refresh().await
            && failure.class == Class::Transient
        {
            return StartedStep::without_handle(running(failure.message));
        }
        let handle = StepHandle { lease: Some(lease), ..StepHandle::default() };
        let observation = self.observe(ctx, &handle, clock::now());
        StartedStep::with_handle(observation, handle)
    }

    async fn resume(&self, ctx: &StepContext<'_>) -> StartedStep {
        self.begin(ctx).await
    }

    fn observe(&self, ctx: &StepContext<'_>, handle: &StepHandle, _now: DateTime<Utc>) -> StepObservation {
        match handle.lease.as_ref().map(watched_object) {
            None => StepObservation::Unknown,
            Some(WatchedObject::Object(object)) => evaluate_conditions(ctx, object, None),
            // The state is unknown while objects are being listed. After a restart, the status then keeps the last message, which saves a
            // write.
            Some(WatchedObject::Unavailable(observation)) => observation,
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        render_reference(ctx, &self.object_ref).ok()
    }

    fn permissions(&self, access: &ObjectAccess) -> Vec<Permission> {
        access.permissions(&["list", "watch"])
    }
}
