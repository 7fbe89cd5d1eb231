//! `load` steps and `spec.loads`. The engine decides which workers run. This module builds their pods, and [`worker`] follows each one.
//!
//! This folder may use [`pod`](super::pod) and `soak-load`.

mod config;
mod dose;
mod manifest;
mod secrets;
mod worker;

use super::{
    StepKind,
    context::{StartedStep, StepContext},
    pod::pod_client,
    preflight::dry_run::{self, DryRunError},
};
use soak_api::spec::step::{LoadStep, ResourceRef};
use soak_plan::StepObservation;

pub(crate) use dose::{DosePod, DoseSource};
pub(super) use manifest::evaluate_load;
pub use manifest::{Assignment, worker_manifest};
pub use worker::{Supervisor, WorkerHandle};

impl StepKind for LoadStep {
    /// Starts nothing, because the engine requests each worker separately.
    async fn begin(&self, _ctx: &StepContext<'_>) -> StartedStep {
        StartedStep::without_handle(StepObservation::Unknown)
    }

    fn object_ref(&self, _ctx: &StepContext<'_>) -> Option<ResourceRef> {
        Some(ResourceRef { api_version: "v1".into(), kind: "Pod".into(), ..ResourceRef::default() })
    }

    async fn dry_run(&self, ctx: &StepContext<'_>) -> Result<(), DryRunError> {
        let assignment = Assignment { run_attempt: ctx.key.run_attempt, ..Assignment::default() };
        let manifest = worker_manifest(ctx.run, ctx.step, ctx.scope, ctx.settings, &assignment)?;
        dry_run::create(&pod_client(ctx).await?, &ctx.reserve_memory(manifest)?).await
    }
}
