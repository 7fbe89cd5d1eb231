//! Benchmark `long-run`: memory and time for the summary and the report of a run with many files in a real S3 server.
//!
//! The operator executes empty cycles. Before the summary, the benchmark gives each record five pod steps, and each step a log.

use std::{
    fs,
    io::Write,
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use flate2::{Compression, write::GzEncoder};
use serde_json::{Value, json};

use crate::{
    background::free_address,
    cluster::Running,
    examples::{
        example::{self, text},
        hub_switchover::ALLOW_LOOPBACK,
    },
    kubectl::Kubectl,
    operator::Operator,
    s3_server, workspace,
};

/// Name of the benchmark, its namespace and its run.
pub const NAME: &str = "long-run";
/// Objects of the benchmark, with placeholders in capital letters.
const MANIFESTS: &str = include_str!("long_run.yaml");
const RUN: &str = "soakruns.soak.dev/long-run";
const STEPS: u64 = 5;
const GOAL_MEGABYTES: f64 = 200.0;

/// Runs the benchmark.
///
/// # Errors
///
/// Returns an error if the run does not succeed, or if the index or the report lacks something.
pub fn run(cluster: &Running, cycles: u64) -> Result<Value> {
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig).with_namespace(NAME);
    let (output, plugin) = (workspace::target().join("bench-long-run"), workspace::binary("kubectl-soak")?);
    let address = free_address()?;
    let _server = s3_server::start(&output, &address)?;
    let options = [ALLOW_LOOPBACK.to_owned(), format!("--watch-namespace={NAME}")];
    let operator = Operator::start(&kubectl, &output.join("operator.log"), &options)?;
    kubectl.run(&["delete", "namespace", NAME, "--ignore-not-found"])?;
    kubectl.apply(&MANIFESTS.replace("CYCLES", &cycles.to_string()).replace("ADDRESS", &address))?;
    kubectl.run(&["wait", RUN, &format!("--for=jsonpath={{.status.cycles.completed}}={cycles}"), "--timeout=1h"])?;
    let uid = kubectl.run(&["get", RUN, "--output=jsonpath={.metadata.uid}"])?;
    let directory = output.join(format!("data/soak/results/{NAME}/{NAME}/{uid}/a1"));
    (1..=cycles).try_for_each(|cycle| add_steps(&directory, cycle))?;

    let start = Instant::now();
    kubectl.run(&["create", "configmap", "files-exist"])?;
    let status = example::follow(&kubectl, NAME, NAME, example::LIMIT)?;
    let summary_seconds = start.elapsed().as_secs();
    let operator_megabytes = peak_megabytes(operator.id()).context("the operator has exited")?;
    ensure!(status["phase"] == "Succeeded", "{}", text(&status, "message"));
    let files = read_json(&directory.join("index.json"))?["files"].as_array().map_or(0, Vec::len) as u64;
    ensure!(files > cycles * (1 + STEPS), "the index has only {files} files");

    let series = fs::read_to_string(directory.join("series.jsonl"))?.lines().count() as u64;
    ensure!(series == cycles, "the series has {series} of {cycles} cycles");

    let start = Instant::now();
    let mut report = Command::new(plugin);
    report.args(["report", NAME, "--namespace", NAME, "--output"]).arg(output.join("report"));
    let report_megabytes = measure(report.env("KUBECONFIG", kubectl.kubeconfig()))?;
    let report_seconds = start.elapsed().as_secs();
    let stored = &read_json(&output.join("report/summary.json"))?["stored"];
    ensure!(*stored == cycles, "the report has {stored} of {cycles} cycles");
    kubectl.run(&["delete", "namespace", NAME])?;
    operator.stop()?;

    let memory = [("operatorMegabytes", operator_megabytes), ("reportMegabytes", report_megabytes)];
    let missed = memory.iter().filter(|(_, value)| *value > GOAL_MEGABYTES);
    Ok(json!({
        "benchmark": NAME, "cycles": cycles, "files": files,
        "summarySeconds": summary_seconds, "operatorMegabytes": operator_megabytes,
        "reportSeconds": report_seconds, "reportMegabytes": report_megabytes,
        "missed": missed.map(|(name, value)| format!("{name} is {value}; must be at most {GOAL_MEGABYTES}")).collect::<Vec<_>>(),
    }))
}

/// Replaces the step in the record of a cycle with pod steps, and stores their logs.
fn add_steps(directory: &Path, cycle: u64) -> Result<()> {
    let path = directory.join(format!("cycles/c{cycle:06}.json"));
    let mut record = read_json(&path)?;
    let original = record["phases"][0]["steps"][0].take();
    fs::create_dir_all(directory.join(format!("logs/c{cycle:06}/work")))?;
    let pod_step = |number: u64| {
        let (name, log) = (format!("step{number}"), format!("cycle {cycle}: 200 of 200 keys verified\n").repeat(5));
        let file = format!("logs/c{cycle:06}/work/{name}-1.log.gz");
        let mut encoder = GzEncoder::new(fs::File::create(directory.join(&file))?, Compression::fast());
        encoder.write_all(log.as_bytes())?;
        encoder.finish()?;
        let mut step = original.clone();
        let fields = json!({
            "name": name, "kind": "pod", "pod": format!("{NAME}-c{cycle}-work-{name}-1"), "node": "node-1", "exitCode": 0,
            "outputs": {"keys": 200, "p99Milliseconds": 20 + (cycle * number) % 7},
            "log": {"file": file, "text": log, "truncated": false, "bytes": log.len()},
        });
        fields.as_object().into_iter().flatten().for_each(|(field, value)| step[field] = value.clone());
        anyhow::Ok(step)
    };
    record["phases"][0]["steps"] = (1..=STEPS).map(pod_step).collect::<Result<_>>()?;
    Ok(fs::write(path, record.to_string())?)
}

/// Runs a program, and returns its highest memory usage, which is last read 10 ms before its end.
fn measure(command: &mut Command) -> Result<f64> {
    let (mut child, mut peak) = (command.stdout(Stdio::null()).spawn()?, 0.0);
    loop {
        peak = peak_megabytes(child.id()).unwrap_or(peak);
        if let Some(status) = child.try_wait()? {
            ensure!(status.success(), "the report failed with {status}");
            return Ok(peak);
        }
        thread::sleep(Duration::from_millis(10));
    }
}

/// Returns the highest resident memory of a running process.
fn peak_megabytes(process: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some((line.trim().trim_end_matches(" kB").parse::<f64>().ok()? * 1_024.0 / 1e6).round())
}

fn read_json(path: &Path) -> Result<Value> {
    Ok(serde_json::from_slice(&fs::read(path).with_context(|| format!("failed to read {}", path.display()))?)?)
}
