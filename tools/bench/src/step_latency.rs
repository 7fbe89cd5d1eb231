//! Benchmark `step-latency`: compares pod steps with pods that a minimal client creates and watches.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use futures::StreamExt;
use serde_json::{Value, json};

use crate::{
    Options,
    cluster::{Cluster, Namespace, status},
    operator::Operator,
    results::{Results, number},
};

const STEPS: usize = 20;
const TIMEOUT: Duration = Duration::from_mins(5);

/// Runs the benchmark. Half of the bare pods run before the steps and half after them, so that changes of the machine affect both.
pub async fn measure(cluster: &Cluster, options: &Options) -> Result<Results> {
    let mut results = Results::new("step-latency");
    let namespace = cluster.create_namespace("latency").await?;
    // The first pod in a namespace takes longer, because it waits for the token of its service account.
    run_bare_pods(&namespace, "warm", 1).await?;
    let before = run_bare_pods(&namespace, "before", STEPS / 2).await?;
    let operator = Operator::start(&options.operator, &cluster.kubeconfig, &namespace.name)?;
    let steps: Vec<Value> = (0..STEPS).map(|step| json!({"name": format!("step-{step}"), "pod": pod_step()})).collect();
    let spec = json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "pods", "steps": steps}]});
    namespace.create_run("latency", &spec).await?;
    let run = namespace.wait_until_succeeded("latency", TIMEOUT).await?;
    operator.kill()?;
    let after = run_bare_pods(&namespace, "after", STEPS / 2).await?;
    let cycle = status(&run).recent_cycles.first().context("the run has no cycle")?.duration_milliseconds;
    #[expect(clippy::cast_precision_loss, reason = "a cycle takes less than a day")]
    let cycle = cycle as f64 / 1e3;
    let bare = (before + after).as_secs_f64();
    results.at_most("ratio", cycle / bare, 1.05);
    results.record("secondsPerStep", crate::results::rounded(cycle / number(STEPS)));
    results.record("secondsPerBarePod", crate::results::rounded(bare / number(STEPS)));
    Ok(results)
}

fn pod_step() -> Value {
    json!({"image": "localhost/busybox:1", "command": ["/bin/true"],
        "template": {"spec": {"containers": [{"name": "step", "imagePullPolicy": "Never"}]}}})
}

/// Runs pods one after the other, and returns the total duration. Like the operator, it waits for the end of the container, because the
/// phase of the pod changes a second later.
async fn run_bare_pods(namespace: &Namespace, prefix: &str, pods: usize) -> Result<Duration> {
    let mut changes = namespace.watch("pods").await?;
    let start = Instant::now();
    for index in 0..pods {
        let name = format!("{prefix}-{index}");
        let container = json!({"name": "step", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["/bin/true"]});
        let spec = json!({"restartPolicy": "Never", "serviceAccountName": "soak", "containers": [container]});
        namespace.create("pods", &json!({"metadata": {"name": name}, "spec": spec})).await?;
        loop {
            let change = changes.next().await.context("the watch has ended")??;
            let pod = &change["object"];
            let terminated = &pod["status"]["containerStatuses"][0]["state"]["terminated"];
            if pod["metadata"]["name"] != name.as_str() || terminated.is_null() {
                continue;
            }
            if terminated["exitCode"] != 0 {
                bail!("bare pod {name} failed: {}", pod["status"]);
            }
            break;
        }
    }
    let elapsed = start.elapsed();
    eprintln!("  {pods} bare pods: {:.2} s each", elapsed.as_secs_f64() / number(pods));
    Ok(elapsed)
}
