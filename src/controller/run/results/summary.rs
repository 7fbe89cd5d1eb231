//! Task that stores the summary of a run.

use std::time::Duration;

use chrono::SubsecRound;
use tokio::time::timeout;
use tracing::{info, warn};

use super::{
    evidence, history, inspectors, provenance,
    records::{
        comparable_environment, limit_step_files, monitor_observations, object_store, run_ref, storage_failure,
        task_result,
    },
};
use crate::controller::run::{
    cache::{TaskOutput, TaskResult},
    context::TaskContext,
    monitors,
};
use soak_api::{
    Reason, RunState,
    checkpoint::{self, Failure},
    records::{SectionSummary, SnapshotTrigger, SuccessRate, SummaryRecord, Verdict},
};
use soak_limits::clock;
use soak_plan::RecordObservation;
use soak_store::{RecordPart, StoreError, Stored};

/// Maximum time to store the summary, plus one second for each cycle. A hostile object store can list any number of records.
const SUMMARY_TIMEOUT: Duration = Duration::from_mins(10);

/// Stores the summary of the run.
pub async fn store_summary(task_ctx: &TaskContext) -> TaskResult {
    let status = task_ctx.run.status.clone().unwrap_or_default();
    let figures = soak_engine::summarize(&task_ctx.plan, &status);
    let soak_engine::FinalStatus { phase, reason, message } = soak_engine::final_status(&status);
    let finished_at = clock::now().trunc_subsecs(3);
    let start = provenance::load_start(task_ctx).await.unwrap_or_default();
    let end = provenance::take_snapshot(task_ctx, SnapshotTrigger::End).await;
    let section = |failure: Option<Failure>| SectionSummary {
        outcome: if failure.is_some() { checkpoint::Outcome::Failed } else { checkpoint::Outcome::Succeeded },
        failure,
    };
    let share = |(rate, lower, upper)| SuccessRate { rate, lower, upper, confidence: figures.confidence };
    let partial = SummaryRecord::from_status(run_ref(task_ctx, &status), &status);
    let mut monitors = monitors::run_samples(&task_ctx.plan, &status, &monitor_observations(task_ctx));
    Box::pin(inspectors::stop(task_ctx, &status)).await;
    let since = status.recent_cycles.last().map(|cycle| cycle.started_at).or(status.started_at).unwrap_or(finished_at);
    let evidence = evidence::collect(task_ctx, phase == checkpoint::RunPhase::Failed, since, &mut monitors).await;
    let mut record = SummaryRecord {
        verdict: Verdict { phase, reason, message, cause: status.cause() },
        finished_at: Some(finished_at),
        seconds: status.started_at.map(|started| (finished_at - started).as_seconds_f64().max(0.0)),
        success_rate: figures.success(),
        success_rate_without_transient: figures.without_transient.map(share),
        recent_cycles: status.recent_cycles.clone(),
        setup: task_ctx.plan.setup.as_ref().and_then(|_| setup_summary(&status)),
        cleanup: (task_ctx.plan.cleanup.is_some() && status.cleanup_completed)
            .then(|| section(status.cleanup_failure.clone())),
        provenance: Some(start.manifest).filter(|manifest| !manifest.spec_digest.is_empty()),
        snapshots: start.snapshot.into_iter().chain(end).collect(),
        alerts: monitors::latest_alerts(&status),
        monitors,
        evidence,
        environment: comparable_environment(task_ctx).await,
        ..partial
    };
    record.findings = soak_findings::find(&record, &[]);
    if let Some(owner) = history::Owner::of(&task_ctx.run) {
        record.schedule = Some(owner.name.to_owned());
        record.images = evidence::images(task_ctx).await;
        record.recurrence = history::find_recurrence(&task_ctx.ctx, &task_ctx.run, &record).await;
    }
    let limit = SUMMARY_TIMEOUT + Duration::from_secs(record.cycles.completed.into());
    let timed_out = |_| Err(StoreError::Transient(format!("failed to store the summary within {} s", limit.as_secs())));
    let observation = match timeout(limit, store_summary_record(task_ctx, &record)).await.unwrap_or_else(timed_out) {
        Ok(stored) => RecordObservation::Stored { digest: stored.digest },
        Err(error) => storage_failure(&error),
    };
    task_result(observation, TaskOutput::Summary)
}

/// Stores the summary. In an object store, also updates the index and deletes old runs.
async fn store_summary_record(task_ctx: &TaskContext, summary: &SummaryRecord) -> Result<Stored, StoreError> {
    let Some(objects) = object_store(task_ctx).await? else {
        return task_ctx.ctx.stores.config_maps.put(&summary.into()).await;
    };
    let run = &summary.run;
    // If an earlier process has not counted a record, its ConfigMap still exists.
    let config_maps = &task_ctx.ctx.stores.config_maps;
    let pending = task_ctx.run.status.iter().flat_map(|status| &status.records.pending_upload);
    let pending: Vec<_> = pending.map(|it| RecordPart::from((it.record.section, it.record.cycle))).collect();
    for part in config_maps.list(run).await? {
        if part != RecordPart::Summary && !pending.contains(&part) {
            config_maps.remove(run, part).await?;
        }
    }
    objects.check_complete(run, &required_records(summary)).await?;
    limit_step_files(task_ctx, &objects, None).await;
    let stored = objects.put(&summary.into()).await?;
    objects.write_series(run).await?;
    objects.write_run_log(run).await?;
    objects.write_index(run, clock::now()).await?;
    let retention = task_ctx.run.spec.results.object_store.as_ref().and_then(|store| store.retention.as_ref());
    if let Some(retention) = retention {
        // Otherwise, failed runs would displace the last successful one, and their regression would become the next baseline.
        let uses_last_runs = task_ctx.plan.criteria.baseline.as_ref().is_some_and(|it| it.last_runs.is_some());
        let checks = task_ctx.run.status.as_ref().and_then(|status| status.checks.as_ref());
        let baseline = match checks {
            Some(checks) if uses_last_runs => &checks.baseline.runs[..],
            _ => &[],
        };
        match objects.delete_expired(run, summary.schedule.as_deref(), baseline, retention, clock::now()).await {
            Ok(0) => {}
            Ok(count) => info!(count, "deleted old runs from the object store"),
            // The next run that finishes tries this again.
            Err(error) => warn!(%error, "failed to delete old runs from the object store"),
        }
    }
    Ok(stored)
}

/// Returns the records on which the verdict is based. Only an unsuccessful run can have no records of the setup and the
/// cleanup.
fn required_records(summary: &SummaryRecord) -> Vec<RecordPart> {
    let succeeded = summary.verdict.phase == checkpoint::RunPhase::Succeeded;
    let setup = (succeeded && summary.setup.is_some()).then_some(RecordPart::Setup);
    let cleanup = (succeeded && summary.cleanup.is_some()).then_some(RecordPart::Cleanup);
    setup.into_iter().chain((1..=summary.cycles.completed).map(RecordPart::Cycle)).chain(cleanup).collect()
}

/// Returns the summary of the setup if it has finished.
fn setup_summary(status: &RunState) -> Option<SectionSummary> {
    if status.setup_completed {
        return Some(SectionSummary { outcome: checkpoint::Outcome::Succeeded, failure: None });
    }
    let termination = status.termination.as_ref().filter(|termination| termination.reason == Reason::SetupFailed)?;
    let failure = Failure {
        reason: termination.reason.clone(),
        message: termination.message.clone(),
        cause: status.cause().into(),
        ..Failure::default()
    };
    Some(SectionSummary { outcome: checkpoint::Outcome::Failed, failure: Some(failure) })
}
