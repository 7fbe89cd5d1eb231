//! Benchmark `growth`: compares the cost of early and late cycles in a long run.

use std::time::Duration;

use anyhow::{Result, bail};
use serde_json::json;

use crate::{
    Options,
    cluster::Cluster,
    operator::Operator,
    proxy::{Count, Proxy},
    results::{Results, number},
};

/// Number of cycles whose average cost is compared.
const WINDOW: usize = 100;
/// First early cycle. From this cycle on, the operator deletes an old record after each cycle.
const EARLY: usize = 60;
const TIMEOUT: Duration = Duration::from_mins(20);

/// Runs the benchmark.
pub async fn measure(cluster: &Cluster, options: &Options) -> Result<Results> {
    let mut results = Results::new("growth");
    let namespace = cluster.create_namespace("growth").await?;
    let proxy = Proxy::start(cluster.client.clone()).await?;
    let operator = Operator::start(&options.operator, &proxy.kubeconfig, &namespace.name)?;
    let step = json!({"name": "pause", "sleep": {"duration": "0s"}});
    let spec =
        json!({"serviceAccountName": "soak", "cycles": options.cycles, "phases": [{"name": "work", "steps": [step]}]});
    namespace.create_run("growth", &spec).await?;
    namespace.wait_until_succeeded("growth", TIMEOUT).await?;
    operator.kill()?;
    let records = proxy.records();
    // The last record is the summary.
    let Some(late) = records.len().checked_sub(WINDOW + 2).filter(|late| *late > EARLY + WINDOW) else {
        bail!("{} cycles are not enough; must be at least {}", options.cycles, EARLY + 2 * WINDOW + 2);
    };
    let early = Costs::between(&records[EARLY], &records[EARLY + WINDOW]);
    let late = Costs::between(&records[late], &records[late + WINDOW]);
    results.record("cycles", options.cycles);
    results.at_most("statusBytes", number(proxy.largest_status()), 32_768.0);
    results.at_most("costRatio", late.ratio(&early), 1.1);
    results.record("millisPerCycle", crate::results::rounded(late.seconds * 1e3));
    results.record("requestsPerCycle", late.requests);
    results.record("bytesPerCycle", late.bytes.round());
    results.record("millisRatio", crate::results::rounded(late.seconds / early.seconds));
    results.record("requestsRatio", crate::results::rounded(late.requests / early.requests));
    results.record("bytesRatio", crate::results::rounded(late.bytes / early.bytes));
    Ok(results)
}

/// Average cost of a cycle.
struct Costs {
    seconds: f64,
    requests: f64,
    bytes: f64,
}

impl Costs {
    fn between(from: &Count, to: &Count) -> Self {
        let cycles = number(WINDOW);
        Self {
            seconds: (to.at - from.at).as_secs_f64() / cycles,
            requests: number(to.total() - from.total()) / cycles,
            bytes: number(to.bytes - from.bytes) / cycles,
        }
    }

    /// Returns the largest ratio to the cost of early cycles.
    fn ratio(&self, early: &Self) -> f64 {
        let ratios = [self.seconds / early.seconds, self.requests / early.requests, self.bytes / early.bytes];
        ratios.into_iter().fold(0.0, f64::max)
    }
}
