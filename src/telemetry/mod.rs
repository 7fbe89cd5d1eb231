//! Metrics, health and log lines of the operator. This module doesn't depend on the controllers.

mod example;
pub mod health;
mod load_series;
pub mod logging;
pub mod metrics;
mod run_series;
mod schedule_series;
pub mod server;

pub use health::{Health, Report};
pub use logging::{LogFormat, LoggingError};
pub use metrics::{ErrorClass, Limits, Metrics, StatusWrite};
pub use schedule_series::ScheduleState;
