//! Options of `init`.

use std::path::PathBuf;

use super::{
    faults::Selection,
    script::{Script, Tool},
};
use soak_api::{Duration, spec::load::MAX_RATE};

/// Options that adapt the soak.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct Shape {
    /// Duration of the run. A longer run finds slower leaks, and repeats the faults more often. Defaults to 5m, and to about 15m with --faults all.
    #[arg(long)]
    pub duration: Option<Duration>,
    /// Faults, separated by commas: all, stall, reset, dead-connections, burst, abort, connect-and-close, unknown-paths, restart and kill.
    /// A minus leaves one out, as in all,-burst. Defaults to restart,kill.
    #[arg(long, value_name = "LIST", allow_hyphen_values = true)]
    pub faults: Option<Selection>,
    /// Cron schedule in UTC, such as "0 2 * * *". With it, the soak is a `SoakSchedule`.
    #[arg(long, value_name = "CRON")]
    pub schedule: Option<String>,
    /// Number of requests per second. With 0, the soak sends no load. Defaults to 50 for each of up to four replicas, and to 5 for plain TCP.
    #[arg(long, value_parser = clap::value_parser!(u32).range(..=i64::from(MAX_RATE)), conflicts_with = "script")]
    pub rate: Option<u32>,
    /// Name or number of the port that gets the load. Defaults to the one for clients.
    #[arg(long)]
    pub port: Option<String>,
    /// Path that the load gets with HTTP. Defaults to that of a probe of the port.
    #[arg(long, conflicts_with = "script")]
    pub path: Option<String>,
    /// Script for k6 that sends the load. The variable `BASE_URL` has the URL of the Service.
    #[arg(long, value_name = "FILE", group = "script")]
    pub k6: Option<PathBuf>,
    /// Script for Locust that sends the load.
    #[arg(long, value_name = "FILE", group = "script")]
    pub locust: Option<PathBuf>,
    /// Image that runs the script. Defaults to the official one.
    #[arg(long, requires = "script")]
    pub image: Option<String>,
}

impl Shape {
    pub(super) fn read_script(&self) -> Result<Option<Script>, String> {
        let k6 = self.k6.as_ref().map(|path| (Tool::K6, path));
        let script = k6.or(self.locust.as_ref().map(|path| (Tool::Locust, path)));
        script.map(|(tool, path)| Script::read(tool, path, self.image.as_deref())).transpose()
    }
}
