//! Statistics on slices of numbers, for the report and the verdict of a run.
//!
//! The values of a run resemble their neighbors, failures come in groups, and two runs never have the same conditions. All error rates
//! consider this. `cargo xtask bench verdicts` measures them, and `docs/development/error-rates.md` lists them.
//!
//! This crate may use no other crate of the workspace.

pub mod content;
pub mod load;
pub mod release;
pub mod search;
pub mod window;
pub mod writes;

mod change;
mod change_points;
mod codec;
mod comparison;
mod dependence;
mod drift;
mod estimate;
mod growth;
mod measurement;
mod outliers;
mod probability;
mod rise;
mod sample;
mod series;
mod shape;
mod sketch;
mod success_rate;
mod uptimes;

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::panic, clippy::cast_precision_loss)]
mod tests;

pub use change::Baseline;
pub use change_points::{ChangePoint, Changes, Search, change_points};
pub use comparison::{Change, Comparison, Thresholds, compare};
pub use dependence::{Association, Failures, associations, fisher_exact};
pub use drift::{Direction, Drift, drifts, subject_drifts};
pub use estimate::Estimate;
pub use growth::{
    AFTER_WARM_UP, Course, Goal, Growth, Revision, Trend, growth, is_sparse, late_rise, steep_trend, trend,
};
pub use measurement::{Measurement, Range, Samples};
pub use rise::Excuse;
pub use sample::{QuantileInterval, Spread, percentile, quantile_interval, quantile_shares, spread};
pub use series::{Bucket, Series};
pub use sketch::{ParseSketchError, Sketch};
pub use success_rate::{
    Interval, Verdict, anytime_interval, anytime_verdict, settled_verdict, success_interval, success_verdict,
};
pub use uptimes::{Memory, Subject, WorstGrowth, worst_growth};
