//! Metrics, traces, health and log lines of the operator. This module doesn't depend on the controllers.

mod example;
mod families;
pub mod health;
pub mod logging;
pub mod metrics;
mod owner_series;
mod run_series;
mod run_state;
pub mod server;
mod spans;
mod traces;

pub use health::{Health, Report};
pub use logging::{LogFormat, LoggingError};
pub use metrics::{ErrorClass, Limits, Metrics, StatusWrite};
pub use owner_series::{ScheduleState, SearchState};
pub use run_series::Timed;
pub use run_state::{RunView, timestamp};
pub use traces::Traces;
