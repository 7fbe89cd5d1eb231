//! Sends load to one nginx on loopback, without a cluster: whether the results of a worker are right, and what they cost.

mod accuracy;
mod checks;
mod cost;
pub mod fidelity;
mod nginx;
mod worker;

use std::{fs, path::PathBuf};

use anyhow::Result;

use crate::results::Results;
use nginx::Nginx;

/// Options of the benchmark.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Path of the operator, which is also the worker.
    #[arg(long)]
    operator: PathBuf,
    /// Path of nginx.
    #[arg(long)]
    nginx: PathBuf,
    /// Path of k6.
    #[arg(long)]
    k6: PathBuf,
    /// Paths of vegeta, oha and wrk. Without them, only the accuracy is measured.
    #[arg(long, num_args = 3)]
    compare_with: Vec<PathBuf>,
    /// Directory for temporary files.
    #[arg(long)]
    directory: PathBuf,
}

pub fn measure(options: &Options) -> Result<Results> {
    fs::create_dir_all(&options.directory)?;
    let server = Nginx::start(&options.nginx, &options.directory)?;
    let mut results = Results::new("load");
    let mut counts_match = accuracy::measure(options, &server, &mut results)?;
    if let [vegeta, oha, wrk] = &options.compare_with[..] {
        counts_match &= cost::measure(options, [vegeta, oha, wrk], &server, &mut results)?;
        checks::measure(options, &server, &mut results)?;
    }
    results.holds("countsMatchServer", counts_match);
    Ok(results)
}
