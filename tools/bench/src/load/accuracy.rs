//! Compares the results of a worker with exact ones.

use std::{fs, time::Duration};

use anyhow::{Context, Result};

use super::{Nginx, Options, worker};
use crate::results::{Results, percentile};
use soak_load_config::{Generator, K6, Script};

/// Measures the error of percentiles, and the latency during a stall. Returns whether the counts are those of the server.
pub fn measure(options: &Options, server: &Nginx, results: &mut Results) -> Result<bool> {
    Ok(measure_percentiles(options, server, results)? & measure_stall(options, server, results)?)
}

/// Lets k6 write each latency to a file, besides reporting it to the worker.
fn measure_percentiles(options: &Options, server: &Nginx, results: &mut Results) -> Result<bool> {
    let (script, samples) = (options.directory.join("exact.js"), options.directory.join("exact.csv"));
    let url = server.url();
    fs::write(&script, format!("import http from 'k6/http'; export default () => {{ http.get('{url}'); }};"))?;
    let args = vec!["--vus=20".into(), "--iterations=10000".into(), format!("--out=csv={}", samples.display())];
    let script = Script { program: options.k6.display().to_string(), path: script.display().to_string(), args };
    let k6 = Generator::K6(K6 { script, ignored_thresholds: Vec::new() });
    let (report, received) = server.count(|| worker::run(options, k6, None, |_| Ok(())))?;

    let latency = |line: &str| line.strip_prefix("http_req_duration,")?.split(',').nth(1)?.parse::<f64>().ok();
    let samples = fs::read_to_string(samples)?;
    let mut exact: Vec<_> = samples.lines().filter_map(latency).map(|ms| Duration::from_secs_f64(ms / 1e3)).collect();
    let mut error = 0.0_f64;
    for q in [0.5, 0.9, 0.95, 0.99, 0.999] {
        let measured = report.requests.latency().quantile(q).context("no request has succeeded")?;
        error = error.max((measured / percentile(&mut exact, q).as_secs_f64() - 1.0).abs());
    }
    results.at_most("percentileError", error, 0.01);
    Ok(report.requests.successes() == received)
}

/// Stops the server for 2 s of 6 s. A third of the requests wait between 0 s and 2 s, so the slowest 5 % wait at least 1.7 s.
fn measure_stall(options: &Options, server: &Nginx, results: &mut Results) -> Result<bool> {
    let stall =
        |tick: &soak_analysis::load::Tick| if tick.number == 1 { server.stall(Duration::from_secs(2)) } else { Ok(()) };
    let send = || worker::run(options, worker::built_in(server.url(), 200), Some(Duration::from_secs(6)), stall);
    let (report, received) = server.count(send)?;
    let p95 = report.requests.latency().quantile(0.95).context("no request has succeeded")?;
    results.at_least("stallP95Seconds", p95, 1.6);
    Ok(report.requests.successes() == received && received == 1_200)
}
