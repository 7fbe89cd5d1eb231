//! Benchmark `requests`: counts the operator's API requests per step and cycle.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{
    Options,
    cluster::Cluster,
    operator::Operator,
    proxy::Proxy,
    results::{Results, number, rounded},
};

const CYCLES: usize = 8;
/// Number of cycles before the count. The operator starts watches and discovers kinds in them.
const WARM_UP: usize = 2;
const TIMEOUT: Duration = Duration::from_mins(3);

/// Runs the benchmark with pod steps, and with steps that need no pods.
pub async fn measure(cluster: &Cluster, options: &Options) -> Result<Results> {
    let mut results = Results::new("requests");
    let pod = json!({"name": "pod", "pod": {"image": "localhost/busybox:1", "command": ["/bin/true"],
        "template": {"spec": {"containers": [{"name": "step", "imagePullPolicy": "Never"}]}}}});
    let pods = requests_per_cycle(cluster, options, "pods", &[pod]).await?;
    let count = |counts: &BTreeMap<String, f64>, prefix: &str| {
        rounded(counts.iter().filter(|(key, _)| key.starts_with(prefix)).fold(0.0, |sum, (_, count)| sum + count))
    };
    results.record("requestsPerCycle", json!(pods));
    results.record("requestsPerStep", count(&pods, ""));
    results.at_most("lists", count(&pods, "list "), 0.0);
    // Reading a log always needs a GET request, so it counts separately.
    let logs = count(&pods, "get pods/log");
    results.record("logReads", logs);
    results.at_most("gets", count(&pods, "get ") - logs, 0.0);
    results.at_most("podCreates", count(&pods, "create pods"), 1.0);
    results.at_most("podDeletes", count(&pods, "delete pods"), 1.0);
    // The operator writes the status when the pod step starts, is pending, runs and ends, and when the cycle is counted.
    results.at_most("statusWrites", count(&pods, "update soakruns/status"), 5.0);

    let gate = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "gate"});
    let podless = [
        json!({"name": "pause", "sleep": {"duration": "0s"}}),
        json!({"name": "gate", "wait": {"objectRef": gate, "successCondition": "object.data.open == 'yes'"}}),
        json!({"name": "write", "patch": {"objectRef": gate, "patch": {"data": {"n": "${string(cycle.number)}"}}}}),
    ];
    let podless = requests_per_cycle(cluster, options, "podless", &podless).await?;
    results.record("podlessRequestsPerCycle", json!(podless));
    results.record("podlessRequestsPerStep", rounded(count(&podless, "") / 3.0));
    results.at_most("podlessReads", count(&podless, "get ") + count(&podless, "list "), 0.0);
    // The operator writes the intent of the patch, the end of the section, and the count with the start of the next cycle.
    results.at_most("podlessStatusWrites", count(&podless, "update soakruns/status"), 3.0);
    Ok(results)
}

/// Returns the average number of requests per cycle, by verb and resource.
async fn requests_per_cycle(
    cluster: &Cluster,
    options: &Options,
    name: &str,
    steps: &[Value],
) -> Result<BTreeMap<String, f64>> {
    let namespace = cluster.create_namespace(name).await?;
    namespace.create("configmaps", &json!({"metadata": {"name": "gate"}, "data": {"open": "yes"}})).await?;
    let proxy = Proxy::start(cluster.client.clone()).await?;
    let operator = Operator::start(&options.operator, &proxy.kubeconfig, &namespace.name)?;
    // With this limit, the operator deletes an old record in each counted cycle.
    let spec = json!({
        "serviceAccountName": "soak", "cycles": CYCLES, "results": {"retention": {"succeeded": 1}},
        "phases": [{"name": "work", "steps": steps}],
    });
    namespace.create_run(name, &spec).await?;
    namespace.wait_until_succeeded(name, TIMEOUT).await?;
    operator.kill()?;
    let records = proxy.records();
    ensure!(records.len() == CYCLES + 1, "{} records were stored instead of {CYCLES} and a summary", records.len());
    let (from, to) =
        (records.get(WARM_UP).context("missing record")?, records.get(CYCLES - 1).context("missing record")?);
    let per_cycle = |(key, count): (String, u64)| (key, rounded(number(count) / number(CYCLES - 1 - WARM_UP)));
    // The operator requests the version at a fixed interval, not for a cycle.
    Ok(to.since(from).into_iter().filter(|(key, _)| key != "get /version").map(per_cycle).collect())
}
