//! Relation of a run to the history of its schedule.

use std::time::Duration;

use chrono::{DateTime, TimeDelta};
use kube::{Api, Resource, ResourceExt};
use tokio::time::timeout;
use tracing::warn;

use crate::controller::run::context::{RunContext, run_ref};
use soak_api::{
    ObjectStore, RunState, SoakRun, SoakRunSpec, SoakSchedule,
    checkpoint::RunPhase,
    limits,
    records::{HistoryEntry, Recurrence, SummaryRecord, digest},
};
use soak_limits::clock;
use soak_store::{
    ImmutableConfigMap, StoreError,
    history::{self, History},
};

/// Maximum time to read a summary or a history. Neither may hold up a schedule or a verdict.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Time after the end of a run for which its entry waits for an unavailable object store.
const STORE_PATIENCE: TimeDelta = TimeDelta::days(1);

/// Name and UID of the schedule that owns a run.
pub struct Owner<'a> {
    pub name: &'a str,
    uid: &'a str,
}

impl<'a> Owner<'a> {
    pub fn of(run: &'a SoakRun) -> Option<Self> {
        let owner = run.owner_references().iter().find(|owner| owner.kind == SoakSchedule::kind(&()))?;
        soak_net::cluster::object::is_path_segment(&owner.name).then_some(Self { name: &owner.name, uid: &owner.uid })
    }

    fn is(&self, schedule: &SoakSchedule) -> bool {
        schedule.metadata.uid.as_deref() == Some(self.uid)
    }
}

/// Returns the history of the schedule that owns a run, see [`history::read`].
pub async fn read(
    ctx: &RunContext,
    run: &SoakRun,
    select: impl Fn(&SoakSchedule, HistoryEntry) -> Option<HistoryEntry>,
) -> Result<Option<History>, StoreError> {
    let Some(owner) = Owner::of(run) else { return Ok(None) };
    let namespace = run.namespace().unwrap_or_default();
    let found = history::read(ctx.controller.client.clone(), &namespace, owner.name, select).await?;
    Ok(found.filter(|history| owner.is(&history.schedule)))
}

/// Returns whether the deletion of a finished run must wait until its schedule has remembered it.
pub async fn awaits_entry(ctx: &RunContext, run: &SoakRun) -> bool {
    let (Some(owner), Some(status)) = (Owner::of(run), &run.status) else { return false };
    let schedules: Api<SoakSchedule> =
        Api::namespaced(ctx.controller.client.clone(), &run.namespace().unwrap_or_default());
    match schedules.get_opt(owner.name).await {
        Ok(Some(schedule)) if owner.is(&schedule) => {
            soak_engine::schedule::awaits_entry(&schedule, &run.uid().unwrap_or_default(), status.attempt)
        }
        // The operator ignores a schedule that it can't parse.
        Ok(_) | Err(kube::Error::SerdeError(_)) => false,
        Err(_) => true,
    }
}

/// Compares a failed run with the earlier runs of its schedule. Returns `None` if the history is off, or its latest part is lost.
pub(super) async fn find_recurrence(ctx: &RunContext, run: &SoakRun, summary: &SummaryRecord) -> Option<Recurrence> {
    if summary.verdict.phase != RunPhase::Failed {
        return None;
    }
    let entry = describe(run, summary);
    let select = |_: &SoakSchedule, other: HistoryEntry| {
        let is_earlier = other.run.uid != entry.run.uid && other.created_at <= entry.created_at;
        is_earlier.then(|| HistoryEntry { checks: Vec::new(), metrics: Vec::new(), causes: None, ..other })
    };
    let found = within_timeout(read(ctx, run, select)).await;
    let history = found.inspect_err(|error| warn!(%error, "failed to read the history of the schedule")).ok()??;
    let newest = history.entries.last().map(|entry| entry.created_at);
    if history.schedule.spec.remembered_runs == 0 || history.lost.iter().any(|page| Some(page.until) > newest) {
        return None;
    }
    Recurrence::find(&history.schedule.name_any(), &history.entries, &entry)
}

/// Returns the entry of a finished run. Without its summary, the entry has only the data of the status.
///
/// # Errors
///
/// Returns a transient error if a later attempt may be able to read the summary.
pub async fn create_entry(ctx: &RunContext, mut run: SoakRun) -> Result<HistoryEntry, StoreError> {
    let status = run.status.clone().unwrap_or_default();
    let read = async {
        if let Some(spec) = resolved_spec(ctx, &run, &status).await? {
            run.spec.results = spec.results;
        }
        read_summary(ctx, &run).await
    };
    let stored = match within_timeout(read).await {
        Ok(stored) => stored,
        Err(error)
            if error.is_transient() && status.finished_at.is_some_and(|at| clock::now() < at + STORE_PATIENCE) =>
        {
            return Err(error);
        }
        Err(error) => {
            warn!(run = run.name_any(), %error, "failed to read a summary; its entry has no parameters and images");
            None
        }
    };
    let from_status = SummaryRecord::from_status(run_ref(&run, status.attempt), &status);
    // The verdict can change after the summary was stored.
    let verdict = from_status.verdict.clone();
    Ok(describe(&run, &SummaryRecord { verdict, ..stored.unwrap_or(from_status) }))
}

/// Returns the summary of a finished run whose spec is resolved, or `None` if it is missing or was modified.
pub async fn read_summary(ctx: &RunContext, run: &SoakRun) -> Result<Option<SummaryRecord>, StoreError> {
    let Some(status) = &run.status else { return Ok(None) };
    let Some(expected) = &status.records.summary else { return Ok(None) };
    let objects = ctx.stores.object_store(ctx.controller.clusters.operator_cluster(), run).await?;
    let reference = run_ref(run, status.attempt);
    let text = soak_store::read_summary(ctx.controller.client.clone(), objects.as_deref(), &reference).await?;
    Ok(text.filter(|text| digest(text) == *expected).and_then(|text| limits::parse(text).ok()))
}

/// Returns the spec to which the template of a run has resolved. Users can write its ConfigMap, so the status must have its digest.
async fn resolved_spec(ctx: &RunContext, run: &SoakRun, status: &RunState) -> Result<Option<SoakRunSpec>, StoreError> {
    if !run.spec.needs_resolution() {
        return Ok(None);
    }
    let reference = run_ref(run, status.attempt);
    let Some(found) = ImmutableConfigMap::resolved_spec(&reference).get(ctx.controller.client.clone()).await? else {
        return Ok(None);
    };
    Ok(limits::parse(&found.text).ok().filter(|spec| status.has_spec(&found.text, &soak_plan::run::digest(spec))))
}

fn describe(run: &SoakRun, summary: &SummaryRecord) -> HistoryEntry {
    let created_at = run.creation_timestamp().and_then(|at| DateTime::from_timestamp(at.0.as_second(), 0));
    let place = |store: ObjectStore| ObjectStore {
        max_pending_records: None,
        max_bytes_per_run: None,
        retention: None,
        ..store
    };
    HistoryEntry {
        created_at: created_at.unwrap_or_default(),
        object_store: run.spec.results.object_store.clone().map(place),
        ..summary.into()
    }
}

async fn within_timeout<T>(read: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
    let timed_out = |_| Err(StoreError::Transient(format!("no response within {} s", TIMEOUT.as_secs())));
    timeout(TIMEOUT, Box::pin(read)).await.unwrap_or_else(timed_out)
}
