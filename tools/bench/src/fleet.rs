//! Starts many active runs. Each one waits until the field `mark` of its ConfigMap changes, and then waits forever.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use crate::{
    Options,
    cluster::{Cluster, Namespace, for_each},
    operator::{Operator, SCRAPE_INTERVAL},
    results::number,
};

const TIMEOUT: Duration = Duration::from_mins(10);

/// Active runs, and the operator that executes them.
pub struct Fleet {
    /// Namespace of the runs.
    pub namespace: Namespace,
    /// Operator that has started all runs.
    pub operator: Operator,
}

impl Fleet {
    /// Creates the runs, and waits until all of them are active.
    pub async fn start(cluster: &Cluster, options: &Options) -> Result<Self> {
        let runs = options.runs;
        let namespace = cluster.create_namespace("fleet").await?;
        for_each(0..runs, |index| {
            let namespace = namespace.clone();
            async move {
                let name = run_name(index);
                namespace.create("configmaps", &json!({"metadata": {"name": name}, "data": {"mark": "0"}})).await?;
                let wait = |mark: &str| {
                    json!({
                        "name": format!("mark-{mark}"), "timeout": "24h",
                        "wait": {
                            "objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "${run.name}"},
                            "successCondition": format!("object.data.mark == '{mark}'"),
                        },
                    })
                };
                let phase = json!({"name": "marks", "steps": [wait("1"), wait("never")]});
                let spec = json!({"serviceAccountName": "soak", "cycles": 1, "cycleTimeout": "24h", "phases": [phase]});
                namespace.create_run(&name, &spec).await
            }
        })
        .await?;
        eprintln!("created {runs} runs");
        let mut operator = Operator::start(&options.operator, &cluster.kubeconfig, &namespace.name)?;
        operator.wait_for_metric("soak_runs{phase=\"Running\"}", number(runs), SCRAPE_INTERVAL, TIMEOUT).await?;
        eprintln!("{runs} runs are active after {:.1} s", operator.started.elapsed().as_secs_f64());
        Ok(Self { namespace, operator })
    }
}

/// Returns the name of a run and of its ConfigMap.
pub fn run_name(index: usize) -> String {
    format!("run-{index:05}")
}
