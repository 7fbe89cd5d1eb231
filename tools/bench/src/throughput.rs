//! Benchmark `throughput`: compares the rate of steps without pods with the rate of status patches by 32 clients.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use http::Request;
use serde_json::{Value, json};

use crate::{
    Options,
    cluster::{CLIENTS, Cluster, Namespace, for_each},
    operator::{Operator, SCRAPE_INTERVAL},
    results::{Results, number, rounded},
};

/// Number of runs in each round.
const ROUNDS: [usize; 2] = [200, 1_000];
const STEPS: usize = 10;
/// Number of status writes whose duration is measured.
const WRITES: usize = 1_000;
/// Duration of the measurement of status patches.
const LIMIT_SECONDS: u64 = 4;
const TIMEOUT: Duration = Duration::from_mins(5);

/// Runs the benchmark.
pub async fn measure(cluster: &Cluster, options: &Options) -> Result<Results> {
    let mut results = Results::new("throughput");
    for runs in ROUNDS {
        let Round { seconds, cpu_millis, resident, status } = execute(cluster, options, runs, spec).await?;
        let rate = number(runs * STEPS) / seconds;
        let limit = measure_status_patches(cluster, &status).await?;
        eprintln!("  {rate:.0} steps/s, {limit:.0} status patches/s");
        let name = |name: &str| if runs == ROUNDS[1] { name.to_owned() } else { format!("{name}Of{runs}") };
        results.at_least(&name("ratio"), rate / limit, 1.0);
        results.record(&name("cpuMillisPerStep"), rounded(cpu_millis));
        results.record(&name("stepsPerSecond"), rate.round());
        results.record(&name("patchesPerSecond"), limit.round());
        results.record(&name("residentMegabytes"), resident.round());
        results.record(&name("seconds"), seconds);
    }
    let empty = execute(cluster, options, ROUNDS[1], |_| empty_spec()).await?;
    results.at_least("emptyStepsPerSecond", number(ROUNDS[1] * STEPS) / empty.seconds, 666.0);
    results.at_most("cpuMillisPerEmptyStep", empty.cpu_millis, 0.3);
    results.at_most("statusWriteMilliseconds", measure_status_write(cluster, &empty.status).await?, 6.0);
    results.record("runs", ROUNDS[1]);
    Ok(results)
}

/// Measurements of one operator that executes many runs.
struct Round {
    seconds: f64,
    /// CPU time of the operator per step.
    cpu_millis: f64,
    /// Resident memory of the operator in megabytes.
    resident: f64,
    /// Final status of one run.
    status: Value,
}

/// Executes runs. `spec` gets the name of a ConfigMap that the run can change.
async fn execute(cluster: &Cluster, options: &Options, runs: usize, spec: fn(&str) -> Value) -> Result<Round> {
    let namespace = cluster.create_namespace(&format!("runs{runs}")).await?;
    namespace.create("configmaps", &json!({"metadata": {"name": "gate"}, "data": {"open": "yes"}})).await?;
    for_each(0..runs, |number| {
        let namespace = namespace.clone();
        async move {
            let target = format!("target-{number}");
            namespace.create("configmaps", &json!({"metadata": {"name": target}, "data": {"n": "0"}})).await?;
            namespace.create_run(&format!("run-{number}"), &spec(&target)).await
        }
    })
    .await?;
    eprintln!("{runs} runs with {STEPS} steps without pods");
    let mut operator = Operator::start(&options.operator, &cluster.kubeconfig, &namespace.name)?;
    let start = chrono::Utc::now();
    operator.wait_for_metric("soak_runs{phase=\"Succeeded\"}", number(runs), SCRAPE_INTERVAL, TIMEOUT).await?;
    let (cpu, resident) = (operator.cpu()?, operator.resident_megabytes()?);
    operator.kill()?;
    let (seconds, status) = measure_runs(&namespace, start).await?;
    Ok(Round { seconds, cpu_millis: cpu.as_secs_f64() * 1e3 / number(runs * STEPS), resident, status })
}

/// Returns a run whose steps do nothing.
fn empty_spec() -> Value {
    let steps: Vec<Value> =
        (0..STEPS).map(|it| json!({"name": format!("pause-{it}"), "sleep": {"duration": "0s"}})).collect();
    json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "work", "steps": steps}]})
}

/// Returns the mean duration of a status write in milliseconds, for the spec of the demo. One client sends the requests of the operator.
async fn measure_status_write(cluster: &Cluster, status: &Value) -> Result<f64> {
    let demo: Value = serde_yaml_ng::from_str(include_str!("../../../examples/etcd-rolling-restart/soakrun.yaml"))?;
    let namespace = cluster.create_namespace("write").await?;
    let mut run = namespace.create_run("demo", &demo["spec"]).await?;
    (run["spec"], run["status"]) = (json!({"serviceAccountName": "soak", "phases": []}), status.clone());
    let start = Instant::now();
    for write in 0..WRITES {
        run["metadata"] = json!({"name": "demo", "resourceVersion": run["metadata"]["resourceVersion"]});
        run["status"]["message"] = write.to_string().into();
        let request = Request::put(format!("{}/demo/status", namespace.path("soakruns")))
            .header("content-type", "application/json")
            .header("accept", "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1");
        let mut written: Value = cluster.client.request(request.body(serde_json::to_vec(&run)?)?).await?;
        run["metadata"] = written["metadata"].take();
    }
    Ok(start.elapsed().as_secs_f64() * 1e3 / number(WRITES))
}

/// Returns a run with `sleep`, `wait` and `patch` steps. The condition of `wait` is already true.
fn spec(target: &str) -> Value {
    let config_map = |name: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "name": name});
    let step = |number: usize| match number % 3 {
        0 => json!({"name": format!("pause-{number}"), "sleep": {"duration": "0s"}}),
        1 => {
            json!({"name": format!("gate-{number}"), "wait": {"objectRef": config_map("gate"), "successCondition": "object.data.open == 'yes'"}})
        }
        _ => {
            json!({"name": format!("write-{number}"), "patch": {"objectRef": config_map(target), "patch": {"data": {"n": number.to_string()}}}})
        }
    };
    let steps: Vec<Value> = (0..STEPS).map(step).collect();
    json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "work", "steps": steps}]})
}

/// Returns the time until all runs were finished in seconds, and the status of one run.
async fn measure_runs(namespace: &Namespace, start: chrono::DateTime<chrono::Utc>) -> Result<(f64, Value)> {
    let runs = namespace.list("soakruns").await?;
    let ends = runs
        .iter()
        .filter_map(|run| run["status"]["finishedAt"].as_str()?.parse::<chrono::DateTime<chrono::Utc>>().ok());
    let last = ends.max().context("no run has finished")?;
    let status = runs.into_iter().next().context("the namespace has no runs")?["status"].take();
    Ok(((last - start).as_seconds_f64(), status))
}

/// Returns the number of status patches per second. Each client changes one field of a separate run.
async fn measure_status_patches(cluster: &Cluster, status: &Value) -> Result<f64> {
    let namespace = cluster.create_namespace("limit").await?;
    let spec = spec("nothing");
    for_each(0..CLIENTS, |client| {
        let (namespace, spec) = (namespace.clone(), spec.clone());
        async move {
            let name = format!("run-{client}");
            namespace.create_run(&name, &spec).await?;
            namespace.patch("soakruns", &format!("{name}/status"), &json!({"status": status})).await
        }
    })
    .await?;
    let start = Instant::now();
    let end = start + Duration::from_secs(LIMIT_SECONDS);
    let done = std::sync::atomic::AtomicU64::new(0);
    for_each(0..CLIENTS, |client| {
        let (namespace, done) = (namespace.clone(), &done);
        async move {
            let name = format!("run-{client}/status");
            for number in 0_u64.. {
                if Instant::now() > end {
                    break;
                }
                namespace.patch("soakruns", &name, &json!({"status": {"message": number.to_string()}})).await?;
                done.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            }
            Ok(())
        }
    })
    .await?;
    Ok(number(done.into_inner()) / start.elapsed().as_secs_f64())
}
