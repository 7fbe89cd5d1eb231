//! Reads when the worker of a `clients` fault has started, and what it has delivered.

use chrono::{DateTime, TimeDelta, Utc};
use kube::api::DynamicObject;
use serde::Deserialize;

use super::created;
use crate::{declared_containers, faults::FaultContext};
use soak_api::{
    spec::fault::Fault,
    status::injection::{FaultFigures, FaultObject},
    text,
};
use soak_limits::clock;
use soak_net::cluster::kinds::uid;
use soak_plan::protocol::injection::EntryObservation;

/// Time by which the operator can notice late that a worker has started. The clock of a node can be wrong by more.
const MAX_DELAY: TimeDelta = TimeDelta::seconds(10);

fn is_clients_fault(ctx: &FaultContext<'_>) -> bool {
    ctx.plan.is_some_and(|plan| matches!(plan.fault, Fault::Clients(_)))
}

/// Returns the start of a worker, or `None` for other objects. A short dose can be over before the operator sees its worker run.
pub(super) fn started_at(ctx: &FaultContext<'_>, pod: &DynamicObject) -> Option<DateTime<Utc>> {
    let state = &declared_containers::statuses(pod).next().filter(|_| is_clients_fault(ctx))?["state"];
    let started =
        ["running", "terminated"].into_iter().find_map(|it| DateTime::<Utc>::deserialize(&state[it]["startedAt"]).ok());
    let now = clock::now();
    Some(started?.clamp(now - MAX_DELAY, now))
}

/// Deletes a worker that has finished, and returns its figures. Returns `None` for other objects, which need the usual revert.
pub(crate) async fn collect(ctx: &FaultContext<'_>, worker: &FaultObject) -> Option<EntryObservation> {
    if !is_clients_fault(ctx) {
        return None;
    }
    let client = ctx.resolve(&worker.object).await.ok()?;
    let pod = client.get().await.ok()?.filter(|pod| created::is_owned(ctx, pod))?;
    let end = &declared_containers::statuses(&pod).next()?["state"]["terminated"];
    let reported: FaultFigures = serde_json::from_str(end["message"].as_str()?).ok()?;
    let at = DateTime::<Utc>::deserialize(&end["finishedAt"]).unwrap_or_else(|_| clock::now());
    if let Err(failure) = client.delete_by_uid(uid(&pod), Some(0)).await {
        return Some(crate::faults::revert_failure(ctx, &worker.object, &failure).await);
    }
    let error = reported.error.map(|error| text::cut(&error, text::MESSAGE));
    let figures = FaultFigures { clients: reported.clients, error, ..FaultFigures::default() };
    Some(EntryObservation::HelperExited { at, has_lost_target: false, figures: Some(Box::new(figures)) })
}
