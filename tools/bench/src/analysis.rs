//! Benchmark `analysis`: time to calculate the statistics of a long run.

use std::{fs, time::Instant};

use anyhow::{Context, Result};

use crate::{
    records::{METRICS, simple_run},
    results::{Results, number, rounded},
};
use kubectl_soak::report;

/// Default number of cycles in each run.
const CYCLES: u64 = 10_000;

/// Measures the creation of a report from records in memory on one thread, including a comparison with a run of the same length. `seconds`
/// is the CPU time of the thread, which does not depend on other processes.
pub fn measure(cycles: Option<u64>) -> Result<Results> {
    let cycles = cycles.unwrap_or(CYCLES);
    let (run, baseline) = (simple_run(cycles, 1), simple_run(cycles, 2));
    let mut results = Results::new("analysis");
    let (start, cpu_start) = (Instant::now(), cpu_seconds()?);
    let report = report::create_report(&run, Some(&baseline));
    results.at_most("seconds", cpu_seconds()? - cpu_start, 2.0);
    results.record("wall_seconds", rounded(start.elapsed().as_secs_f64()));
    results.record("cycles", report.cycles.completed);
    results.at_least("metrics", number(report.metrics.len()), number(METRICS));
    results.record("compared", report.baseline.map_or(0, |baseline| baseline.metrics.len()));
    Ok(results)
}

/// Returns the CPU time of this thread.
fn cpu_seconds() -> Result<f64> {
    let text =
        fs::read_to_string("/proc/thread-self/schedstat").context("failed to read the CPU time of the thread")?;
    let nanoseconds: u64 = text.split_whitespace().next().unwrap_or_default().parse()?;
    Ok(number(nanoseconds) / 1e9)
}
