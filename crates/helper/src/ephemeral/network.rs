//! Injects a network fault from inside a pod. Its rules belong to this process, so the kernel removes them however it ends.

use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::Args;
use tokio::time::sleep;

use super::{exit, stop};
use crate::{
    ExitStatus,
    node::{
        resolv::Resolver,
        shape::{Capacity, Shape},
    },
    report_figures,
};

/// Line that says that the fault affects the traffic.
pub const NETWORK_ACTIVE: &str = "the network fault is active";
/// Interval of checks whether the thread of the fault still runs.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time that the start can take. A frozen container exceeds the duration by up to this time.
const START_TIME: Duration = Duration::from_secs(1);

/// Arguments of the program.
#[derive(Clone, Debug, Args)]
pub struct Network {
    /// Unique name, by which another container stops this one.
    #[arg(long)]
    pub key: String,
    /// Time after which the fault is not injected.
    #[arg(long)]
    pub not_after: DateTime<Utc>,
    /// Time at which the fault is reverted at the latest.
    #[arg(long)]
    pub until: DateTime<Utc>,
    /// Duration of the fault in milliseconds.
    #[arg(long = "for-ms")]
    pub duration_ms: u64,
    #[command(flatten)]
    pub shape: Shape,
}

impl Network {
    pub(crate) async fn run(self) -> ExitStatus {
        let stopped = match stop::listen(&self.key) {
            Ok(stopped) => stopped,
            Err(status) => return status,
        };
        if Utc::now() >= self.not_after.min(self.until) {
            return exit(ExitStatus::NotStarted, "the time to inject the fault has passed");
        }
        let counting_time = self.shape.counting_time();
        let left = (self.until - Utc::now()).to_std().unwrap_or_default().saturating_sub(counting_time);
        let duration = Duration::from_millis(self.duration_ms).min(left);
        let resolver = Resolver::read("/proc".as_ref(), std::process::id());
        let until = || Utc::now() + counting_time + duration + START_TIME;
        let fault = match self.shape.start(&self.key, &resolver, Capacity::IN_POD, until).await {
            Ok(fault) => fault,
            Err(error) => return exit(ExitStatus::NotStarted, &error.to_string()),
        };
        println!("{NETWORK_ACTIVE}");
        let failed = async {
            while fault.is_running() {
                sleep(POLL_INTERVAL).await;
            }
        };
        let status = tokio::select! {
            () = sleep(duration) => ExitStatus::Success,
            () = stopped => ExitStatus::Interrupted,
            () = failed => ExitStatus::Failure,
        };
        match fault.stop() {
            Ok(figures) => {
                report_figures(&figures);
                status
            }
            Err(error) => exit(ExitStatus::Failure, &error.to_string()),
        }
    }
}
