//! Benchmark `recovery`: kills and restarts the operator with many active runs.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use anyhow::{Context, Result};
use futures::StreamExt;
use serde_json::{Value, json};

use crate::{
    Options,
    cluster::{Cluster, Namespace, first_step_succeeded, for_each, object_name},
    fleet::{Fleet, run_name},
    operator::Operator,
    results::{Results, number},
};

const TIMEOUT: Duration = Duration::from_mins(2);
/// Number of runs whose object changes while the operator is down. Their reaction proves that the operator continues them.
const PROBES: usize = 100;
/// Time after the first reconcile of all runs in which the operator must not write.
const SETTLE: Duration = Duration::from_secs(5);
/// Time between two requests for metrics.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Runs the benchmark.
pub async fn measure(cluster: &Cluster, options: &Options) -> Result<Results> {
    let mut results = Results::new("recovery");
    let Fleet { namespace, operator } = Fleet::start(cluster, options).await?;
    operator.kill()?;
    let step = (options.runs / PROBES).max(1);
    let changed: Vec<String> = (0..options.runs).step_by(step).map(run_name).collect();
    for_each(changed.clone(), |name| {
        let namespace = namespace.clone();
        async move { namespace.patch("configmaps", &name, &json!({"data": {"mark": "1"}})).await }
    })
    .await?;
    let before = versions(&namespace).await?;
    let mut events = namespace.watch("soakruns").await?;
    let mut operator = Operator::start(&options.operator, &cluster.kubeconfig, &namespace.name)?;
    let mut missing: HashSet<&str> = changed.iter().map(String::as_str).collect();
    while !missing.is_empty() {
        let change = tokio::time::timeout(TIMEOUT, events.next()).await;
        let change = change
            .with_context(|| format!("{} runs did not react", missing.len()))?
            .context("the watch has ended")??;
        if first_step_succeeded(&change["object"]) {
            missing.remove(object_name(&change["object"]).as_str());
        }
    }
    operator
        .wait_for_metric("soak_reconcile_duration_seconds_count", number(options.runs), POLL_INTERVAL, TIMEOUT)
        .await?;
    results.record("runs", options.runs);
    results.at_most("seconds", operator.started.elapsed().as_secs_f64(), 10.0);
    tokio::time::sleep(SETTLE).await;
    let after = versions(&namespace).await?;
    let mut repeated = 0;
    for (name, version) in &after {
        let is_expected = changed.contains(name);
        repeated += usize::from(!is_expected && before.get(name) != Some(version));
    }
    results.at_most("repeated", number(repeated), 0.0);
    results.record("residentMegabytes", operator.resident_megabytes()?.round());
    operator.kill()?;
    Ok(results)
}

async fn versions(namespace: &Namespace) -> Result<HashMap<String, String>> {
    let version = |run: &Value| run["metadata"]["resourceVersion"].as_str().unwrap_or_default().to_owned();
    Ok(namespace.list("soakruns").await?.iter().map(|run| (object_name(run), version(run))).collect())
}
