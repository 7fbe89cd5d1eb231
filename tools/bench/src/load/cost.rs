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
use soak_load_config::{BuiltIn, Generator};

const SECONDS: u64 = 10;

/// Kind of load.
#[derive(Clone, Copy)]
struct Shape {
    name: &'static str,
    rate: u32,
    /// Whether each response has 32 KB, and comes over TLS.
    is_tls: bool,
    /// Whether each request opens a connection.
    reconnects: bool,
}

const fn plain(name: &'static str, rate: u32) -> Shape {
    Shape { name, rate, is_tls: false, reconnects: false }
}

/// Shape on which all tools and the memory are compared. k6 needs most of a core for it.
const MAIN: Shape = plain("rate5000", 5_000);
const OTHERS: [Shape; 4] = [
    plain("rate500", 500),
    plain("rate20000", 20_000),
    Shape { is_tls: true, ..plain("tls", 2_000) },
    Shape { reconnects: true, ..plain("newConnections", 500) },
];

/// Requests per CPU second, by tool.
type Rates = BTreeMap<&'static str, f64>;

/// Measures all tools. Returns whether the counts of the built-in generator are those of the server.
pub fn measure(
    options: &Options,
    [vegeta, oha, wrk]: [&PathBuf; 3],
    server: &Nginx,
    results: &mut Results,
) -> Result<bool> {
    let (mut shapes, mut megabytes, url) = (BTreeMap::new(), 0.0_f64, server.url());
    for shape in OTHERS.into_iter().chain([MAIN]) {
        shapes.insert(shape.name, shape.compare(options, oha, server, &mut megabytes)?);
    }
    let mut rates = shapes[MAIN.name].clone();
    fs::write(options.directory.join("targets"), format!("GET {url}\n"))?;
    for (name, program, arguments) in [
        ("vegeta", vegeta, format!("attack -rate={} -duration={SECONDS}s -targets=targets", MAIN.rate)),
        // wrk can't limit its rate, and shows what a request costs at least.
        ("wrk", wrk, format!("--threads=1 --connections=50 --duration={SECONDS}s {url}")),
    ] {
        rates.insert(name, per_cpu_second(server, || execute(program, &arguments, &options.directory))?);
    }
    results.record("requestsPerCpuSecond", json!(rates));
    for (name, other, goal) in [("timesK6", "k6", 5.0), ("timesVegeta", "vegeta", 1.0), ("timesOha", "oha", 1.0)] {
        results.at_least(name, rates["builtIn"] / rates[other], goal);
    }
    results.record("shapes", json!(shapes));
    for (name, other, goal) in [("leastTimesK6", "k6", 5.0), ("leastTimesOha", "oha", 1.0)] {
        results.at_least(name, shapes.values().map(|it| it["builtIn"] / it[other]).fold(f64::MAX, f64::min), goal);
    }
    let (report, received) = server.count(|| MAIN.send(options, server, 10 * SECONDS))?;
    results.at_most("workerMegabytes", report.megabytes.max(megabytes), 30.0);
    Ok(report.requests.successes() == received)
}

impl Shape {
    fn url(self, server: &Nginx) -> String {
        if self.is_tls { server.tls_url() } else { server.url() }
    }

    fn send(self, options: &Options, server: &Nginx, seconds: u64) -> Result<worker::Report> {
        let mut http = BuiltIn::get(self.url(server), self.rate);
        http.tls.get_or_insert_default().skips_verification = true;
        if self.reconnects {
            http.connection_lifetime = Duration::from_nanos(1);
        }
        worker::run(options, Generator::BuiltIn(Box::new(http)), Some(Duration::from_secs(seconds)), |_| Ok(()))
    }

    /// Measures the built-in generator, k6 and oha. Raises `megabytes` to the memory of the worker.
    fn compare(self, options: &Options, oha: &Path, server: &Nginx, megabytes: &mut f64) -> Result<Rates> {
        let (Self { rate, reconnects, .. }, url) = (self, self.url(server));
        let scenario = json!({"executor": "constant-arrival-rate", "rate": rate, "duration": format!("{SECONDS}s"), "preAllocatedVUs": 50});
        let k6_options = json!({
            "discardResponseBodies": true, "insecureSkipTLSVerify": true, "noConnectionReuse": reconnects, "scenarios": {"main": scenario},
        });
        let script = format!(
            "import http from 'k6/http'; export const options = {k6_options}; export default () => {{ http.get('{url}'); }};"
        );
        fs::write(options.directory.join("cost.js"), script)?;
        let built_in =
            || self.send(options, server, SECONDS).map(|report| *megabytes = megabytes.max(report.megabytes));
        let mut rates = Rates::from([("builtIn", per_cpu_second(server, built_in)?)]);
        let keep_alive = if reconnects { " --disable-keepalive" } else { "" };
        for (name, program, arguments) in [
            (
                "k6",
                &*options.k6,
                "run --quiet --no-summary --no-thresholds --no-usage-report --address= cost.js".to_owned(),
            ),
            ("oha", oha, format!("-q {rate} -z {SECONDS}s --no-tui --insecure{keep_alive} {url}")),
        ] {
            rates.insert(name, per_cpu_second(server, || execute(program, &arguments, &options.directory))?);
        }
        Ok(rates)
    }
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
pub(super) fn cpu_seconds_of_children() -> Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    // They are the fields 16 and 17, in hundredths of a second. The second field is the name of the program, in parentheses.
    let (_, rest) = stat.rsplit_once(')').context("/proc/self/stat has an unknown format")?;
    Ok(rest.split_whitespace().skip(13).take(2).filter_map(|field| field.parse::<f64>().ok()).sum::<f64>() / 100.0)
}
