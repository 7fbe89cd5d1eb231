//! Stops the inspectors of a run before its summary is stored. The run finishes only afterwards, so a crash can't skip this.

use std::time::Duration;

use kube::Resource;
use tokio::time::{sleep, timeout};

use crate::controller::run::context::{TaskContext, run_identity};
use soak_actions::monitors::{InspectorNames, stop_inspectors};
use soak_api::{Reason, RunState};
use soak_plan::{ObjectEvent, ObjectEventType, monitor::MonitorPlan};

/// Maximum time by which the inspectors of one monitor delay the summary.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Stops all inspectors, or warns that they run until their lifetime ends.
pub(super) async fn stop(task_ctx: &TaskContext, status: &RunState) {
    for monitor in task_ctx.plan.monitors.iter().filter(|monitor| monitor.finds_leaks()) {
        let stopped = timeout(TIMEOUT, stop_monitor(task_ctx, status, monitor)).await;
        if let Err(cause) = stopped.unwrap_or_else(|_| Err("they are still starting, or the API server is slow".into()))
        {
            let message = format!(
                "Failed to stop the inspectors of monitor {}, so they run until their deadline: {cause}",
                monitor.name
            );
            let event = ObjectEvent { type_: ObjectEventType::Warning, reason: Reason::MonitorFailed.into(), message };
            task_ctx.ctx.controller.events.record(task_ctx.run.object_ref(&()), event);
        }
    }
}

async fn stop_monitor(
    TaskContext { ctx, plan, run, .. }: &TaskContext,
    status: &RunState,
    monitor: &MonitorPlan,
) -> Result<(), String> {
    let (identity, scope) = (run_identity(run), soak_engine::monitor::scope(plan, run, status.attempt));
    let names = InspectorNames::new(&identity.uid, status.attempt, &monitor.name);
    let clusters = ctx.caches.get(&identity.uid).connections.clusters(&ctx.controller.clusters);
    for name in plan.clusters.possible_clusters_or_default(monitor.cluster.as_deref()) {
        let cluster = clusters.get(&name).map_err(|failure| failure.message)?;
        let client = cluster.clients.client(&identity.account()).map_err(|error| error.to_string())?;
        while stop_inspectors(client.clone(), &identity.namespace, &monitor.source, &scope, &names).await? {
            sleep(Duration::from_secs(1)).await;
        }
    }
    Ok(())
}
