//! `sleep`: waits. The engine measures the time.

use super::{
    StepKind,
    context::{StartedStep, StepContext},
};
use soak_api::spec::step::SleepStep;
use soak_plan::StepObservation;

impl StepKind for SleepStep {
    async fn begin(&self, _ctx: &StepContext<'_>) -> StartedStep {
        StartedStep::without_handle(StepObservation::Unknown)
    }
}
