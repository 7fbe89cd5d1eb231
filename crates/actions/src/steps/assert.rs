//! `assert`: checks conditions. The engine evaluates them.

use super::{
    StepKind,
    context::{StartedStep, StepContext},
};
use soak_api::spec::step::AssertStep;
use soak_plan::StepObservation;

impl StepKind for AssertStep {
    async fn begin(&self, _ctx: &StepContext<'_>) -> StartedStep {
        StartedStep::without_handle(StepObservation::Unknown)
    }
}
