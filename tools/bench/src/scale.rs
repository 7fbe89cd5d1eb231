//! Benchmark `scale`: idle cost and reaction times with many active runs.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use futures::StreamExt;
use serde_json::{Value, json};

use crate::{
    Options,
    cluster::{Cluster, first_step_succeeded, object_name},
    fleet::{Fleet, run_name},
    results::{Results, number, percentile, rounded},
};

const IDLE: Duration = Duration::from_secs(20);
/// Time between two events.
const EVENT_INTERVAL: Duration = Duration::from_millis(20);
/// Time from which a reaction is slow.
const SLOW: Duration = Duration::from_millis(100);
/// Length of the intervals in seconds for which slow reactions are counted. Many in one interval indicate a slow server.
const WINDOW: u64 = 10;
/// Time limit for the last status write after the last event.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Runs the benchmark.
pub async fn measure(cluster: &Cluster, options: &Options) -> Result<Results> {
    let mut results = Results::new("scale");
    let fleet = Fleet::start(cluster, options).await?;
    results.record("runs", options.runs);
    // Wait until all work from the start is finished.
    tokio::time::sleep(IDLE / 4).await;
    let (cpu, since) = (fleet.operator.cpu()?, Instant::now());
    tokio::time::sleep(IDLE).await;
    let idle = (fleet.operator.cpu()?.saturating_sub(cpu)).as_secs_f64() / since.elapsed().as_secs_f64();
    results.at_most("idleCpuPercent", idle * 100.0, 1.0);
    results.at_most("residentMegabytes", fleet.operator.resident_megabytes()?, 100.0);
    let (mut reactions, mut requests) = send_events(&fleet, options.runs).await?;
    if reactions.len() < options.runs {
        bail!("only {} of {} events caused a status write", reactions.len(), options.runs);
    }
    results.record("p50Millis", rounded(percentile(&mut reactions, 0.5).as_secs_f64() * 1e3));
    results.at_most("p99Millis", percentile(&mut reactions, 0.99).as_secs_f64() * 1e3, 100.0);
    results.record("requestP50Millis", rounded(percentile(&mut requests, 0.5).as_secs_f64() * 1e3));
    results.record("requestP99Millis", rounded(percentile(&mut requests, 0.99).as_secs_f64() * 1e3));
    results.record("residentMegabytesAfter", rounded(fleet.operator.resident_megabytes()?));
    fleet.operator.kill()?;
    Ok(results)
}

/// Changes the ConfigMap of each run. Returns the times until the watch reports a status write, and the durations of the requests alone.
async fn send_events(fleet: &Fleet, runs: usize) -> Result<(Vec<Duration>, Vec<Duration>)> {
    let mut changes = fleet.namespace.watch("soakruns").await?;
    let sent: Arc<Mutex<HashMap<String, Instant>>> = Arc::default();
    let (namespace, sink) = (fleet.namespace.clone(), sent.clone());
    let requests: Arc<Mutex<Vec<Duration>>> = Arc::default();
    let durations = requests.clone();
    let sender = tokio::spawn(async move {
        let mut interval = tokio::time::interval(EVENT_INTERVAL);
        for index in 0..runs {
            interval.tick().await;
            let (name, namespace, durations) = (run_name(index), namespace.clone(), durations.clone());
            sink.lock().expect("a thread panicked").insert(name.clone(), Instant::now());
            tokio::spawn(async move {
                let change = json!({"data": {"mark": "1"}});
                let since = Instant::now();
                match namespace.patch("configmaps", &name, &change).await {
                    Ok(_) => durations.lock().expect("a thread panicked").push(since.elapsed()),
                    Err(error) => eprintln!("  {error:#}"),
                }
            });
        }
    });
    let mut reactions = Vec::with_capacity(runs);
    let (start, mut slow) = (Instant::now(), BTreeMap::<u64, usize>::new());
    while reactions.len() < runs {
        let wait = if sender.is_finished() { TIMEOUT } else { Duration::from_mins(1) };
        let Ok(change) = tokio::time::timeout(wait, changes.next()).await else { break };
        let change: Value = change.context("the watch has ended")??;
        let object = &change["object"];
        if first_step_succeeded(object)
            && let Some(since) = sent.lock().expect("a thread panicked").remove(&object_name(object))
        {
            let reaction = since.elapsed();
            reactions.push(reaction);
            if reaction > SLOW {
                *slow.entry(start.elapsed().as_secs() / WINDOW).or_default() += 1;
            }
        }
        if reactions.len().is_multiple_of(1_000) {
            eprintln!("  {} of {runs} runs reacted", number(reactions.len()));
        }
    }
    for (window, count) in slow {
        eprintln!(
            "  {count} reactions took more than {} ms in the {WINDOW} s after {} s",
            SLOW.as_millis(),
            window * WINDOW
        );
    }
    sender.await?;
    let requests = std::mem::take(&mut *requests.lock().expect("a thread panicked"));
    Ok((reactions, requests))
}
