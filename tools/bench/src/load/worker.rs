//! Runs a worker as a process, and merges its ticks.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, ensure};

use super::Options;
use crate::results::number;
use soak_analysis::load::{Tally, Tick};
use soak_load_config::{BuiltIn, Config, Generator};

/// Results of a worker.
#[derive(Default)]
pub struct Report {
    pub requests: Tally,
    /// Highest resident memory in megabytes (10^6 bytes).
    pub megabytes: f64,
    /// Number of the responses that its checks could have compared, and of those that they have.
    responses: u64,
    compared: u64,
}

impl Report {
    pub fn compared_share(&self) -> f64 {
        number(self.compared) / number(self.responses)
    }
}

/// Returns the built-in generator with the defaults of a load.
pub fn built_in(url: String, rate: u32) -> Generator {
    Generator::BuiltIn(Box::new(BuiltIn::get(url, rate)))
}

/// Runs a worker until it ends, and passes each tick to `observe`.
pub fn run(
    options: &Options,
    generator: Generator,
    duration: Option<Duration>,
    mut observe: impl FnMut(&Tick) -> Result<()>,
) -> Result<Report> {
    let config = Config::new(generator, duration);
    let path = options.directory.join("worker.json");
    fs::write(&path, serde_json::to_vec(&config)?)?;
    let mut child = Command::new(&options.operator).arg("load").arg(path).stdout(Stdio::piped()).spawn()?;
    let mut report = Report::default();
    for line in BufReader::new(child.stdout.take().context("stdout is piped")?).lines() {
        let Some(tick) = line?.strip_prefix(Tick::PREFIX).map(serde_json::from_str::<Tick>).transpose()? else {
            continue;
        };
        report.requests.merge(&tick.total());
        report.megabytes = peak_megabytes(child.id()).unwrap_or(report.megabytes);
        if let Some(content) = &tick.content {
            (report.responses, report.compared) =
                (report.responses + content.responses, report.compared + content.compared);
        }
        observe(&tick)?;
    }
    let status = child.wait()?;
    ensure!(status.success(), "the worker failed with {status}");
    Ok(report)
}

/// Returns `None` if the process has ended.
fn peak_megabytes(pid: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kibibytes: f64 = status.split_once("VmHWM:")?.1.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes * 1024.0 / 1e6)
}
