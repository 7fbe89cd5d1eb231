//! `patch`: changes an existing object.

use serde_json::Value;

use super::{
    StepKind,
    context::{StartedStep, StepContext, retry_or_fail, unknown_or_fail},
    objects::{
        manifest::coerce_manifest,
        object::{ObjectClient, ObjectError, WriteMode, is_path_segment, render_reference},
    },
    outputs,
    preflight::dry_run::{self, DryRunError},
};
use soak_api::{
    Reason,
    spec::step::{PatchStep, PatchType, ResourceRef, StartBehavior},
};
use soak_net::cluster::error::Class;
use soak_plan::StepResult;

/// Returns a client for the object, and the patch with its expressions evaluated.
pub(super) async fn prepare(ctx: &StepContext<'_>, step: &PatchStep) -> Result<(ObjectClient, Value), ObjectError> {
    let mut patch = ctx.render(&step.patch).map_err(ObjectError::Invalid)?;
    coerce_manifest(&step.object_ref.kind, &mut patch);
    let is_valid = if step.type_ == PatchType::Json { patch.is_array() } else { patch.is_object() };
    if !is_valid {
        let expected = if step.type_ == PatchType::Json { "a list of operations" } else { "an object" };
        return Err(ObjectError::Invalid(StepResult::failed(
            Reason::Invalid,
            format!("{}.patch.patch: must be {expected} for this type", ctx.step.field),
        )));
    }
    // The response of `proxy` comes from a pod, which could forge the state of the object for the watches of other runs.
    if let Some(subresource) = &step.subresource
        && (!is_path_segment(subresource) || subresource == "proxy")
    {
        return Err(ObjectError::Invalid(StepResult::failed(
            Reason::Invalid,
            format!(
                "{}.patch.subresource: `{subresource}` can't be patched; use a subresource such as status",
                ctx.step.field
            ),
        )));
    }
    Ok((ctx.resolve(&step.object_ref).await?, patch))
}

impl StepKind for PatchStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let (target, patch) = match prepare(ctx, self).await {
            Ok(prepared) => prepared,
            Err(error) => return error.into_started_step().await,
        };
        match target.patch(self.type_.into(), self.subresource.as_deref(), &patch, WriteMode::Normal).await {
            Ok(object) => StartedStep::finished(outputs::finish_with(
                ctx,
                "object",
                serde_json::to_value(&object).unwrap_or_default(),
            )),
            Err(failure) if ctx.step.action.behavior().start == StartBehavior::AtMostOnce => {
                unknown_or_fail(&failure).await
            }
            Err(failure) => retry_or_fail(&failure).await,
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        render_reference(ctx, &self.object_ref).ok()
    }

    async fn dry_run(&self, ctx: &StepContext<'_>) -> Result<(), DryRunError> {
        let (target, patch) = prepare(ctx, self).await?;
        // The paths and tests of a JSON patch can depend on changes by earlier steps.
        if self.type_ == PatchType::Json {
            return Err(DryRunError::NotPossible);
        }
        match dry_run::patch(&target, self.type_.into(), self.subresource.as_deref(), &patch).await {
            // An earlier step may create the object.
            Err(DryRunError::Rejected(failure)) if failure.class == Class::NotFound => Err(DryRunError::NotPossible),
            result => result,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::steps::{
        begin,
        test_context::{config_map_discovery, with_step},
    };
    use soak_plan::protocol::observations::StepObservation;

    #[tokio::test(start_paused = true)]
    async fn lost_response_leaves_result_unknown_only_for_json_patch() {
        let serve = |method: &str, path: &str| match (method, path) {
            (_, "/api/v1") => Some(config_map_discovery()),
            ("PATCH", _) => Some(json!({"kind": "Status", "status": "Failure", "message": "timeout", "code": 504})),
            _ => None,
        };
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a"});
        for (type_, patch, expected) in [
            (
                "JSON",
                json!([{"op": "add", "path": "/metadata/finalizers/-", "value": "x/y"}]),
                StepObservation::ResultUnknown,
            ),
            ("Merge", json!({}), StepObservation::RequestFailed { message: "timeout".into() }),
        ] {
            let step = json!({"patch": {"objectRef": object, "type": type_, "patch": patch}});
            assert_eq!(with_step(step, serve, async |ctx| begin(ctx).await.observation).await, expected);
        }
    }
}
