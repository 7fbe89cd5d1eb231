//! Compares the CPU time of the built-in generator with that of other tools, and measures its memory.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::{Nginx, Options, worker};
use crate::results::{Results, number};

/// Requests per second. k6 needs most of a core for them.
const RATE: u32 = 5_000;
const SECONDS: u64 = 10;

/// Measures all tools. Returns whether the counts of the built-in generator are those of the server.
pub fn measure(
    options: &Options,
    [vegeta, oha, wrk]: [&PathBuf; 3],
    server: &Nginx,
    results: &mut Results,
) -> Result<bool> {
    let url = server.url();
    let built_in = |seconds| {
        worker::run(options, worker::built_in(url.clone(), RATE), Some(Duration::from_secs(seconds)), |_| Ok(()))
    };
    let scenario = json!({"executor": "constant-arrival-rate", "rate": RATE, "duration": format!("{SECONDS}s"), "preAllocatedVUs": 50});
    let k6_options = json!({"discardResponseBodies": true, "scenarios": {"main": scenario}});
    let script = format!(
        "import http from 'k6/http'; export const options = {k6_options}; export default () => {{ http.get('{url}'); }};"
    );
    fs::write(options.directory.join("cost.js"), script)?;
    fs::write(options.directory.join("targets"), format!("GET {url}\n"))?;

    let mut rates = BTreeMap::from([("builtIn", per_cpu_second(server, || built_in(SECONDS).map(drop))?)]);
    for (name, program, arguments) in [
        ("k6", &options.k6, "run --quiet --no-summary --no-thresholds --no-usage-report --address= cost.js".to_owned()),
        ("vegeta", vegeta, format!("attack -rate={RATE} -duration={SECONDS}s -targets=targets")),
        ("oha", oha, format!("-q {RATE} -z {SECONDS}s --no-tui {url}")),
        // wrk can't limit its rate, and shows what a request costs at least.
        ("wrk", wrk, format!("--threads=1 --connections=50 --duration={SECONDS}s {url}")),
    ] {
        rates.insert(name, per_cpu_second(server, || execute(program, &arguments, &options.directory))?);
    }
    results.record("requestsPerCpuSecond", json!(rates));
    for (name, other, goal) in [("timesK6", "k6", 5.0), ("timesVegeta", "vegeta", 1.0), ("timesOha", "oha", 1.0)] {
        results.at_least(name, rates["builtIn"] / rates[other], goal);
    }
    let (report, received) = server.count(|| built_in(10 * SECONDS))?;
    results.at_most("workerMegabytes", report.megabytes, 30.0);
    Ok(report.requests.successes() == received)
}

fn execute(program: &Path, arguments: &str, directory: &Path) -> Result<()> {
    let mut command = Command::new(program);
    let output = command.args(arguments.split(' ')).current_dir(directory).stdout(Stdio::null()).output()?;
    ensure!(output.status.success(), "{} failed: {}", program.display(), String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Returns the requests that the server has received, divided by the CPU time of the processes that `send` runs.
fn per_cpu_second(server: &Nginx, send: impl FnOnce() -> Result<()>) -> Result<f64> {
    let before = cpu_seconds_of_children()?;
    let ((), requests) = server.count(send)?;
    Ok((number(requests) / (cpu_seconds_of_children()? - before)).round())
}

/// Returns the user and system time of all child processes that have ended.
fn cpu_seconds_of_children() -> Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    // They are the fields 16 and 17, in hundredths of a second. The second field is the name of the program, in parentheses.
    let (_, rest) = stat.rsplit_once(')').context("/proc/self/stat has an unknown format")?;
    Ok(rest.split_whitespace().skip(13).take(2).filter_map(|field| field.parse::<f64>().ok()).sum::<f64>() / 100.0)
}
