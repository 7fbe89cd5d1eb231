//! Runs small scripts with k6 or Locust alone, and as loads with one and with three workers. A load must never be greener than its tool.

mod alone;
mod operator;
mod server;

use std::{collections::BTreeMap, fs, path::PathBuf, thread};

use anyhow::{Context, Result, anyhow, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::results::{Results, number};
use server::Server;
use soak_analysis::load::cause;
use soak_api::{RunState, checkpoint::RunPhase};

const CASES: [(Tool, &str); 2] = [(Tool::K6, include_str!("k6.yaml")), (Tool::Locust, include_str!("locust.yaml"))];

/// Options of the benchmark. `k6` and `locust` must be in the `PATH`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Path of the operator, which is also the worker.
    #[arg(long)]
    operator: PathBuf,
    /// Directory for temporary files.
    #[arg(long)]
    directory: PathBuf,
    /// Run only the scripts of `cargo xtask test`.
    #[arg(long)]
    quick: bool,
    /// Run only the scripts whose name contains this string.
    #[arg(long, default_value = "")]
    filter: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Tool {
    K6,
    Locust,
}

/// Scripts of one tool.
#[derive(Deserialize)]
struct Cases {
    /// Start of each script.
    prelude: String,
    cases: Vec<Case>,
}

/// Script with its inputs. It reads the address of the server from the variable `HOST`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Case {
    name: String,
    script: String,
    args: Vec<String>,
    env: BTreeMap<String, String>,
    /// Files in the working directory.
    files: BTreeMap<String, String>,
    /// Duration of the load. Locust alone runs at least as long, and k6 alone runs until its script ends.
    seconds: Option<u32>,
    /// Further fields of `locust`.
    locust: BTreeMap<String, Value>,
    /// Limit of a check of the failure rate. Locust's exit code for failed requests gives way to it.
    max_failure_rate: Option<String>,
    /// Whether that check is met, so that the run succeeds although Locust alone fails.
    gives_way: bool,
    /// Whether the tool alone fails.
    fails: bool,
    /// Text that the message of the run must have.
    message: String,
    /// Text that it must have with several workers, and only then.
    warning: Option<String>,
    /// Number of requests that the server must get for a path.
    requests: BTreeMap<String, u64>,
    /// File that the tool must write.
    writes: Option<String>,
    /// Row of the guide that explains why a load doesn't succeed although the tool does.
    redder: Option<String>,
    /// Whether `cargo xtask test` runs the script.
    quick: bool,
}

/// Names of the scripts that differ.
#[derive(Default)]
struct Differences {
    greener: Vec<String>,
    redder: Vec<String>,
    /// Wrong messages and wrong numbers of requests, and verdicts that differ from those in the guide.
    unexpected: Vec<String>,
    wrong_counts: Vec<String>,
}

pub fn measure(options: &Options) -> Result<Results> {
    let (mut scripts, mut failing, mut differences) = (0_u32, 0_u32, Differences::default());
    for (tool, text) in CASES {
        let Cases { prelude, cases } = serde_yaml_ng::from_str(text)?;
        for case in cases.into_iter().filter(|it| (it.quick || !options.quick) && it.name.contains(&options.filter)) {
            let case = Case { script: format!("{prelude}{}", case.script), ..case };
            compare(options, tool, &case, &mut differences).with_context(|| case.name.clone())?;
            (scripts, failing) = (scripts + 1, failing + u32::from(case.fails));
        }
    }
    let mut results = Results::new("fidelity");
    results.record("scripts", scripts);
    results.record("failingAlone", failing);
    results.at_most("greenerThanAlone", number(differences.greener.len()), 0.0);
    results.record("redderThanAlone", differences.redder.len());
    results.record("redderScripts", json!(differences.redder));
    results.at_most("unexpectedResults", number(differences.unexpected.len()), 0.0);
    results.holds("countsMatchServer", differences.wrong_counts.is_empty());
    Ok(results)
}

fn compare(options: &Options, tool: Tool, case: &Case, differences: &mut Differences) -> Result<()> {
    let prepare = |name: &str| -> Result<(PathBuf, Server)> {
        let directory = options.directory.join(&case.name).join(name);
        let _ = fs::remove_dir_all(&directory);
        fs::create_dir_all(&directory)?;
        case.files.iter().try_for_each(|(name, text)| fs::write(directory.join(name), text))?;
        Ok((directory, Server::start()?))
    };
    let with_workers = |workers: u32| -> Result<(u32, RunState, Server)> {
        let (directory, server) = prepare(&workers.to_string())?;
        let status = operator::run(&options.operator, &spec(tool, case, workers, &server), &directory)?;
        ensure!(case.writes.iter().all(|file| directory.join(file).exists()), "the load has not written its file");
        Ok((workers, status, server))
    };
    let (fails_alone, loads) = thread::scope(|scope| {
        let loads = [1, 3].map(|workers| scope.spawn(move || with_workers(workers)));
        let alone = prepare("alone").and_then(|(directory, server)| alone::fails(tool, case, &directory, &server));
        (alone, loads.map(|load| load.join().map_err(|_| anyhow!("the load panicked"))?))
    });
    ensure!(fails_alone? == case.fails, "the field fails must be {}", !case.fails);
    let must_fail = case.fails && !case.gives_way;
    for load in loads {
        let (workers, status, server) = load?;
        eprintln!("  {} with {workers}: {:?}: {}", case.name, status.phase, status.message);
        let fails = status.phase != RunPhase::Succeeded;
        let has_requests = case.requests.iter().all(|(path, count)| server.count(path) == *count);
        let warns = case.warning.as_ref().is_none_or(|text| status.message.contains(text) == (workers > 1));
        let is_expected = fails == (must_fail || case.redder.is_some()) && status.message.contains(&case.message);
        for (applies, names, what) in [
            (must_fail && !fails, &mut differences.greener, "GREENER"),
            (!must_fail && fails, &mut differences.redder, "redder"),
            (!is_expected || !has_requests || !warns, &mut differences.unexpected, "UNEXPECTED"),
            (!counts_match(&status, &server, tool, case), &mut differences.wrong_counts, "WRONG COUNT"),
        ] {
            if applies && !names.contains(&case.name) {
                eprintln!("    {what}; the server has answered {:?}", server.counts());
                names.push(case.name.clone());
            }
        }
    }
    Ok(())
}

/// Returns whether the load has counted the requests that the server has answered.
fn counts_match(status: &RunState, server: &Server, tool: Tool, case: &Case) -> bool {
    let total = status.loads.iter().map(|load| load.totals.total()).next().unwrap_or_default();
    let unanswered = [cause::EXCEPTION, cause::CONNECTION_REFUSED, cause::TIMEOUT];
    let counted = total.requests - unanswered.iter().filter_map(|it| total.causes.get(*it)).sum::<u64>();
    // A tool that stops can interrupt one request of each user, which it doesn't report.
    let is_stopped = tool == Tool::Locust || case.seconds.is_some() || status.cycles.failed > 0;
    let interrupted = if is_stopped { u64::from(alone::USERS) } else { 0 };
    (counted..=counted + interrupted).contains(&server.counts().values().sum())
}

/// Returns the spec of a run with one load step.
fn spec(tool: Tool, case: &Case, workers: u32, server: &Server) -> Value {
    let variables = case.env.clone().into_iter().chain([("HOST".into(), server.address.to_string())]);
    let env: Vec<Value> = variables.map(|(name, value)| json!({"name": name, "value": value})).collect();
    let mut load = json!({"workers": workers, "env": env});
    let mut script = json!({"image": "image", "script": case.script, "args": case.args});
    if let Some(seconds) = case.seconds {
        load["duration"] = format!("{seconds}s").into();
    }
    if tool == Tool::Locust {
        script["users"] = alone::USERS.into();
        case.locust.iter().for_each(|(name, value)| script[name] = value.clone());
    }
    load[if tool == Tool::K6 { "k6" } else { "locust" }] = script;
    let check = |max| json!({"name": "errors", "metric": "loads.web", "statistic": "FailureRate", "max": max});
    json!({
        "serviceAccountName": "soak", "cycles": 1, "criteria": {"checks": Vec::from_iter(case.max_failure_rate.as_ref().map(check))},
        "phases": [{"name": "load", "steps": [{"name": "web", "load": load}]}],
    })
}
