//! Task that validates the spec of a run before its first step.

use super::baseline;
use crate::controller::run::{
    context::{TaskContext, run_identity},
    notifications, redaction,
    results::{
        provenance,
        records::{object_store, run_ref},
    },
};
use kube::Resource;
use soak_actions::steps;
use soak_api::{Reason, RunState, names::event};
use soak_plan::{
    ObjectEvent, ObjectEventType, Validation,
    permissions::{self, Necessity, Requirement},
};
use soak_store::StoreError;

/// Validates the spec with server-side dry runs, unless the same spec and service account were validated recently. If
/// the spec is valid, stores the provenance of the run.
pub async fn validate(task_ctx: &TaskContext) -> Validation {
    let result = validate_spec(task_ctx).await;
    let result = match &task_ctx.plan.criteria.baseline {
        Some(spec) if result == Validation::Accepted => Box::pin(baseline::load(task_ctx, spec)).await,
        _ => result,
    };
    if matches!(result, Validation::Invalid { .. } | Validation::NotYet { .. }) || task_ctx.run.spec.dry_run {
        return result;
    }
    match provenance::store_start(task_ctx).await {
        Ok(()) => result,
        Err(error) => Validation::NotYet {
            reason: Reason::InfrastructureError,
            message: format!("failed to store the provenance of the run: {error}"),
        },
    }
}

async fn validate_spec(task_ctx: &TaskContext) -> Validation {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    let identity = run_identity(run);
    // The redactor must exist before the first observation, so that no observation contains the value of a Secret.
    redaction::load(ctx, run).await;
    let status = run.status.clone().unwrap_or_default();
    let scope = soak_plan::scope(plan, run, &status);
    let clusters = ctx.caches.get(&identity.uid).connections.clusters(&ctx.controller.clusters);
    let key = (plan.digest.clone(), identity.account());
    // The result of a dry run must reflect the current state of the cluster.
    if !run.spec.dry_run && ctx.accepted_specs.contains(&key) {
        return Validation::Accepted;
    }
    let is_required = |it: &Requirement| match it.necessity {
        Necessity::Required => true,
        Necessity::Expected => run.spec.dry_run,
        Necessity::Optional(_) => false,
    };
    let (required, others): (Vec<_>, Vec<_>) =
        permissions::for_run(&run.spec, plan, &scope).known.into_iter().partition(is_required);
    let result = steps::validate(plan, &required, &identity, &scope, &clusters, &ctx.step_settings).await;
    if result == Validation::Accepted
        && let Err(error) = check_object_store(task_ctx, &status).await
    {
        ctx.stores.invalidate(run);
        return Validation::NotYet { reason: Reason::StoreUnavailable, message: error.to_string() };
    }
    if result == Validation::Accepted
        && let Err(failure) = notifications::check(ctx, run).await
    {
        return Validation::NotYet { reason: failure.reason, message: failure.message };
    }
    if result == Validation::Accepted {
        let warnings = steps::permission_warnings(&others, &identity.account(), &clusters).await;
        // The owner of each run must get the warnings.
        if warnings.is_empty() {
            ctx.accepted_specs.insert(key);
        }
        for message in warnings {
            let event =
                ObjectEvent { type_: ObjectEventType::Warning, reason: event::PERMISSION_MISSING.into(), message };
            ctx.controller.events.record(run.object_ref(&()), event);
        }
    }
    result
}

/// Checks that the object store is reachable and accepts the credentials.
async fn check_object_store(task_ctx: &TaskContext, status: &RunState) -> Result<(), StoreError> {
    match object_store(task_ctx).await? {
        Some(objects) => objects.check_access(&run_ref(task_ctx, status)).await,
        None => Ok(()),
    }
}
