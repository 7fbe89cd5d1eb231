//! Parsed monitors and their evaluation.
//!
//! This folder may use `soak-expr` and `soak-analysis`.

mod changes;
mod evaluate;
mod images;
mod leaks;
mod logs;
mod plan;
mod readings;
mod recent;
pub mod starvation;
mod usage;

pub use changes::{Changes, Disturbance, Place};
pub use evaluate::{
    ActiveCondition, MAX_SUBJECTS, MonitorError, MonitorObservation, Subject, SubjectEvaluation, evaluate, to_sample,
};
pub use images::{ImageSource, PodImage};
pub use leaks::{ContainerReadings, Inspections, MAX_INSPECTED_PODS, resources};
pub use logs::{LogPatterns, MAX_MATCHED_LINES, MatchedLines};
pub use plan::{MonitorPlan, RulePlan, Source, parse};
pub use readings::{Readings, Span};
pub use recent::{Evaluation, RecentEvaluations};
pub(crate) use usage::RESOURCES;
pub use usage::{MAX_PODS, PodSeries, RESTARTS, VALUE};
