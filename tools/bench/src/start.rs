//! Benchmark `start`: time from the start of the operator to its first write, and sizes of the binary and the image.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures::StreamExt;
use serde_json::json;

use crate::{
    Options,
    cluster::{Cluster, object_name},
    operator::Operator,
    results::{Results, number, percentile},
};

const STARTS: usize = 7;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Runs the benchmark. Each start has a new run.
pub async fn measure(cluster: &Cluster, options: &Options) -> Result<Results> {
    let mut results = Results::new("start");
    let mut times = Vec::new();
    for index in 0..STARTS {
        let namespace = cluster.create_namespace("start").await?;
        let name = format!("run-{index}");
        let step = json!({"name": "pause", "sleep": {"duration": "0s"}});
        let spec = json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "work", "steps": [step]}]});
        namespace.create_run(&name, &spec).await?;
        let mut changes = namespace.watch("soakruns").await?;
        let start = Instant::now();
        let operator = Operator::start(&options.operator, &cluster.kubeconfig, &namespace.name)?;
        let change = tokio::time::timeout(TIMEOUT, changes.next()).await.context("the operator did not write")?;
        let elapsed = start.elapsed();
        anyhow::ensure!(
            object_name(&change.context("the watch has ended")??["object"]) == name,
            "the operator wrote another run"
        );
        eprintln!("  start {index}: {:.0} ms", elapsed.as_secs_f64() * 1e3);
        times.push(elapsed);
        operator.kill()?;
    }
    results.at_most("millis", percentile(&mut times, 0.5).as_secs_f64() * 1e3, 300.0);
    results.record("binaryMegabytes", megabytes(&options.operator)?);
    if let Some(image) = &options.image {
        results.at_most("imageMegabytes", megabytes(image)?, 25.0);
    }
    Ok(results)
}

fn megabytes(file: &std::path::Path) -> Result<f64> {
    let length = std::fs::metadata(file).with_context(|| format!("failed to read {}", file.display()))?.len();
    Ok(crate::results::rounded(number(length) / 1e6))
}
