//! `cargo xtask bench`: performance measurements of a release build (docs/development/performance.md).

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Instant,
};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use crate::{
    checks::suite,
    cluster,
    examples::{
        batch,
        bugs::{self, incidents},
        first_soak, leaks, manifests, real_faults, release,
    },
    images::{load_images, operator_image},
    kubectl::Kubectl,
    long_run, operator, tools, workspace,
};

/// Names of all benchmarks, in the order in which they run.
const BENCHMARKS: [&str; 23] = [
    BUILD,
    ANALYSIS,
    VERDICTS,
    SEARCH,
    REPORT,
    LOAD,
    FIDELITY,
    manifests::NAME,
    first_soak::NAME,
    leaks::NAME,
    real_faults::NAME,
    bugs::NAME,
    incidents::NAME,
    release::NAME,
    long_run::NAME,
    NEIGHBOR,
    "start",
    "step-latency",
    "throughput",
    "requests",
    "growth",
    "scale",
    "recovery",
];
const ANALYSIS: &str = "analysis";
const VERDICTS: &str = "verdicts";
const SEARCH: &str = "search";
const REPORT: &str = "report";
const LOAD: &str = "load";
const FIDELITY: &str = "fidelity";
const BUILD: &str = "build";
const NEIGHBOR: &str = "neighbor";
/// Benchmarks that use the development build.
const WITHOUT_RELEASE: [&str; 12] = [
    bugs::NAME,
    incidents::NAME,
    release::NAME,
    BUILD,
    SEARCH,
    FIDELITY,
    manifests::NAME,
    first_soak::NAME,
    leaks::NAME,
    real_faults::NAME,
    long_run::NAME,
    NEIGHBOR,
];

/// Returns whether a benchmark needs a cluster.
fn needs_cluster(name: &str) -> bool {
    ![BUILD, ANALYSIS, VERDICTS, SEARCH, REPORT, LOAD, FIDELITY].contains(&name)
}

/// Options of `cargo xtask bench`.
#[derive(clap::Args)]
pub struct Options {
    /// Benchmark: build, analysis, verdicts, search, report, load, fidelity, manifests, first-soak, leaks, faults, bugs, incidents, release, long-run, neighbor, start, step-latency, throughput, requests, growth, scale or recovery. Defaults to all.
    name: Option<String>,
    /// Pairs or variants in `bugs` and `incidents`, such as `psycopg-pool` or `psycopg-pool-fixed`, and runs in `release`, such as `go-slower`. Defaults to all.
    pairs: Vec<String>,
    #[command(flatten)]
    soaks: batch::Settings,
    /// Faults of `init` in `first-soak`, such as `all`.
    #[arg(long, value_name = "LIST")]
    faults: Option<String>,
    /// Name of the cluster. The command starts the cluster if it does not run, and keeps it.
    #[arg(long, default_value = "bench")]
    cluster: String,
    /// Don't measure the size of the image in `start`.
    #[arg(long)]
    no_image: bool,
    /// Number of active runs in `scale` and `recovery`. Defaults to 10,000.
    #[arg(long)]
    runs: Option<usize>,
    /// Number of cycles in `growth`, `long-run` and `analysis`. Defaults to 10,000.
    #[arg(long)]
    cycles: Option<u64>,
    /// Manifest in `manifests`, such as `restarts`, or workloads in `leaks` and `first-soak`, such as `nginx,go-heap`. Defaults to all.
    #[arg(long)]
    manifest: Option<String>,
    /// CSV file with measured durations of equal runs, for `verdicts`. Each line is `BENCHMARK,FORK,VALUE,...`, with values around 1.
    #[arg(long, value_name = "FILE")]
    data: Option<PathBuf>,
}

impl Options {
    /// Returns whether the results don't depend on the version of Kubernetes, so that it need not be built.
    pub fn accepts_any_kubernetes(&self) -> bool {
        matches!(
            self.name.as_deref(),
            Some(
                first_soak::NAME
                    | leaks::NAME
                    | real_faults::NAME
                    | bugs::NAME
                    | incidents::NAME
                    | release::NAME
                    | long_run::NAME
            )
        )
    }
}

/// Runs one or all benchmarks, and prints the results as JSON. For all benchmarks, also prints a table.
///
/// # Errors
///
/// Returns an error if a benchmark fails. Missed goals are only reported.
pub fn run(options: &Options) -> Result<()> {
    let names: Vec<&str> = match &options.name {
        None => BENCHMARKS.to_vec(),
        Some(name) => match BENCHMARKS.iter().find(|benchmark| *benchmark == name) {
            Some(benchmark) => vec![benchmark],
            None => bail!("benchmark {name} does not exist; must be one of {}", BENCHMARKS.join(", ")),
        },
    };
    let has_pairs = names == [bugs::NAME] || names == [incidents::NAME];
    ensure!(
        options.pairs.is_empty() || has_pairs || names == [release::NAME],
        "only the benchmarks bugs, incidents and release take more names"
    );
    ensure!(!options.soaks.record || has_pairs, "only the benchmarks bugs and incidents take --record");
    let uses_cluster = names.iter().any(|name| needs_cluster(name));
    // In `load`, only the worker is measured.
    if !names.iter().all(|name| WITHOUT_RELEASE.contains(name) || *name == LOAD) {
        workspace::run("cargo", &["build", "--release", "--package=soak-bench"], &[])?;
    }
    let cluster = if uses_cluster {
        // `long-run` starts no pods, so a cluster of any mode will do.
        let existing = if names == [long_run::NAME] { cluster::running(&options.cluster).ok() } else { None };
        let cluster = existing.map_or_else(|| cluster::up(&cluster::Options::named(&options.cluster)), Ok)?;
        operator::install_crds(&Kubectl::new(&cluster.kubectl, &cluster.kubeconfig))?;
        Some(cluster)
    } else {
        None
    };
    let (mut lines, mut failed) = (Vec::new(), Vec::new());
    for name in names {
        eprintln!("== {name}");
        let line = match measure(name, cluster.as_ref(), options) {
            Ok(line) => line,
            Err(error) => {
                eprintln!("  failed: {error:#}");
                failed.push(name);
                continue;
            }
        };
        for missed in line["missed"].as_array().into_iter().flatten() {
            eprintln!("  missed: {}", missed.as_str().unwrap_or_default());
        }
        lines.push(line);
    }
    if options.name.is_none() {
        println!("{}", table(&lines));
    }
    // Print a JSON object for one benchmark, and a list for several.
    println!("{}", if lines.len() == 1 { lines.remove(0) } else { Value::Array(lines) });
    ensure!(failed.is_empty(), "failed benchmarks: {}", failed.join(", "));
    Ok(())
}

fn measure(name: &str, cluster: Option<&cluster::Running>, options: &Options) -> Result<Value> {
    match (name, cluster) {
        (BUILD, _) => return Ok(at_most(BUILD, "incrementalSeconds", measure_rebuild()?, 15.0)),
        (NEIGHBOR, Some(cluster)) => {
            return Ok(at_most(NEIGHBOR, "neighborSlowdown", suite::attack_neighbor(cluster)?, 1.1));
        }
        (SEARCH, _) => {
            let mut command = Command::new(workspace::binary("soak-bench")?);
            command.arg(SEARCH);
            return last_line(command);
        }
        (FIDELITY, _) => return last_line(fidelity_command()?),
        (LOAD, _) => {
            let mut command = load_command(&workspace::released_operator()?)?;
            command.arg("--compare-with").args([tools::path("vegeta")?, tools::oha()?, tools::debian("wrk")?]);
            return last_line(command);
        }
        (first_soak::NAME, Some(cluster)) => {
            return first_soak::run(cluster, options.manifest.as_deref(), options.faults.as_deref(), options.soaks);
        }
        (bugs::NAME, Some(cluster)) => return bugs::run(cluster, &options.pairs, options.soaks),
        (incidents::NAME, Some(cluster)) => return incidents::run(cluster, &options.pairs, options.soaks),
        (release::NAME, Some(cluster)) => return release::run(cluster, &options.pairs, options.soaks),
        (leaks::NAME, Some(cluster)) => return leaks::run(cluster, options.manifest.as_deref()),
        (real_faults::NAME, Some(cluster)) => return real_faults::run(cluster),
        (long_run::NAME, Some(cluster)) => return long_run::run(cluster, options.cycles.unwrap_or(10_000)),
        (manifests::NAME, Some(cluster)) => return manifests::run(cluster, options.manifest.as_deref()),
        _ => {}
    }
    let mut command = Command::new(workspace::target().join("release/soak-bench"));
    command.arg(name);
    if let Some(cluster) = cluster
        && needs_cluster(name)
    {
        command.arg("--kubeconfig").arg(&cluster.kubeconfig).arg("--operator").arg(workspace::released_operator()?);
    }
    if name == "start" && !options.no_image {
        command.arg("--image").arg(operator_image::released()?);
    }
    if let Some(data) = &options.data
        && name == VERDICTS
    {
        command.arg("--data").arg(std::path::absolute(data)?);
    }
    if name == REPORT {
        command
            .arg("--chromium")
            .arg(tools::debian("chromium")?)
            .arg("--directory")
            .arg(workspace::target().join("bench-report"));
    }
    if let Some(runs) = options.runs
        && needs_cluster(name)
    {
        command.args(["--runs", &runs.to_string()]);
    }
    if let Some(cycles) = options.cycles
        && ![VERDICTS, REPORT].contains(&name)
    {
        command.args(["--cycles", &cycles.to_string()]);
    }
    last_line(command)
}

/// Compares the counts and percentiles of a worker for development with exact ones, and its verdicts with those of k6 and Locust.
///
/// # Errors
///
/// Returns an error if they differ.
pub fn check_load_accuracy() -> Result<()> {
    let mut fidelity = fidelity_command()?;
    fidelity.arg("--quick");
    for command in [load_command(&workspace::binary("soak-operator")?)?, fidelity] {
        let missed = &last_line(command)?["missed"];
        ensure!(*missed == json!([]), "wrong results: {missed}");
    }
    Ok(())
}

fn fidelity_command() -> Result<Command> {
    let (mut command, locust) = (Command::new(workspace::binary("soak-bench")?), load_images::locust_files()?);
    command.arg(FIDELITY).arg("--operator").arg(workspace::binary("soak-operator")?);
    command.arg("--directory").arg(workspace::target().join("bench-fidelity"));
    let programs = [tools::k6()?.with_file_name(""), locust.join("usr/bin")];
    let path = env::join_paths(programs.into_iter().chain(env::split_paths(&env::var("PATH")?)))?;
    command.env("PATH", path).env("PYTHONPATH", locust.join("usr/lib/python3/dist-packages"));
    // The images are built from these files.
    command.env("PYTHONDONTWRITEBYTECODE", "1");
    Ok(command)
}

fn load_command(operator: &Path) -> Result<Command> {
    let mut command = Command::new(workspace::binary("soak-bench")?);
    command.arg(LOAD).arg("--operator").arg(operator).arg("--nginx").arg(tools::nginx()?).arg("--k6").arg(tools::k6()?);
    command.arg("--directory").arg(workspace::target().join("bench-load"));
    Ok(command)
}

/// Runs `soak-bench`, and returns its results.
fn last_line(mut command: Command) -> Result<Value> {
    let output =
        command.stdin(Stdio::null()).stderr(Stdio::inherit()).output().context("failed to start soak-bench")?;
    let text = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        bail!("soak-bench failed with {}", output.status);
    }
    serde_json::from_str(text.lines().last().unwrap_or_default()).context("the last line of soak-bench is not JSON")
}

/// Returns the seconds that the build and the tests of the engine take after a state machine has changed. Restores the changed file.
fn measure_rebuild() -> Result<f64> {
    const FILE: &str = "crates/engine/src/run/mod.rs";
    let test = || {
        let (start, arguments) = (Instant::now(), ["test", "--quiet", "--package=soak-engine", "--lib"]);
        workspace::run("cargo", &arguments, &[("CARGO_INCREMENTAL", "1")]).map(|()| start.elapsed().as_secs_f64())
    };
    let (path, original) = (workspace::root().join(FILE), workspace::read(FILE)?);
    let changed = original.replace("MAX_ADVANCES: usize = ", "MAX_ADVANCES: usize = 1 + ");
    ensure!(changed != original, "{FILE} no longer has the constant that this benchmark changes");
    test()?;
    fs::write(&path, changed)?;
    let seconds = test();
    fs::write(&path, original)?;
    seconds
}

/// Returns the results of a benchmark with one measurement.
fn at_most(benchmark: &str, name: &str, value: f64, goal: f64) -> Value {
    let value = (value * 1e3).round() / 1e3;
    let missed = (value > goal).then(|| format!("{name} is {value}; the goal is at most {goal}"));
    json!({"bench": benchmark, name: value, "missed": missed.as_slice()})
}

/// Returns a table with the results of all benchmarks.
fn table(lines: &[Value]) -> String {
    let mut rows = vec![format!("{:<14} {:<26} {:>12}", "benchmark", "result", "value")];
    for line in lines {
        let benchmark = line["bench"].as_str().unwrap_or_default();
        for (name, value) in line.as_object().into_iter().flatten() {
            if value.is_number() {
                rows.push(format!("{benchmark:<14} {name:<26} {value:>12}"));
            }
        }
        for missed in line["missed"].as_array().into_iter().flatten() {
            rows.push(format!("{benchmark:<14} MISSED: {}", missed.as_str().unwrap_or_default()));
        }
    }
    rows.join("\n")
}
