//! Tasks that validate the spec and store the records of sections and runs.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chrono::SubsecRound;
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Resource};
use tokio::time::timeout;
use tracing::{info, warn};

use super::{provenance, redaction};
use crate::controller::run::{
    cache::{TaskOutput, TaskResult},
    context::{self, TaskContext, run_identity},
    files::{artifacts, logs},
    monitors, notifications,
    prepare::baseline,
};
use soak_actions::steps;
use soak_analysis::{Sketch, load::Histogram};
use soak_api::{
    Reason,
    checkpoint::{self, Failure, PendingRecord, RunState},
    names::event,
    records::{
        CycleRecord, Environment, LoadRecord, MetricSummary, RunRef, SectionSummary, SnapshotTrigger, SuccessRate,
        SummaryRecord, Verdict,
    },
    text,
};
use soak_limits::clock;
use soak_plan::{ObjectEvent, ObjectEventType, RecordObservation, Validation};
use soak_store::{ConfigMapRecord, ObjectStoreClient, RecordPart, RecordStore, StoreError, Stored, StoredRecord};

/// Maximum time for which an uploaded record waits for the logs and artifacts that it lists. The upload is retried
/// afterwards.
const ATTACHMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time for which the deletion of old logs and artifacts delays the next section.
const DELETION_TIMEOUT: Duration = Duration::from_mins(1);
/// Maximum time to store the summary, plus one second for each cycle. A hostile object store can list any number of records.
const SUMMARY_TIMEOUT: Duration = Duration::from_mins(10);

/// Validates the spec with server-side dry runs, unless the same spec and service account were validated recently. If
/// the spec is valid, stores the provenance of the run.
pub async fn validate(task_ctx: &TaskContext) -> Validation {
    let result = validate_spec(task_ctx).await;
    let result = match &task_ctx.plan.criteria.baseline {
        Some(spec) if result == Validation::Accepted => Box::pin(baseline::load(task_ctx, spec)).await,
        _ => result,
    };
    if matches!(result, Validation::Invalid { .. } | Validation::NotYet { .. }) || task_ctx.run.spec.dry_run {
        return result;
    }
    match provenance::store_start(task_ctx).await {
        Ok(()) => result,
        Err(error) => Validation::NotYet {
            reason: Reason::InfrastructureError,
            message: format!("failed to store the provenance of the run: {error}"),
        },
    }
}

async fn validate_spec(task_ctx: &TaskContext) -> Validation {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    let identity = run_identity(run);
    // The redactor must exist before the first observation, so that no observation contains the value of a Secret.
    redaction::load(ctx, run).await;
    let status = run.status.clone().unwrap_or_default();
    let scope = soak_plan::scope(plan, run, &status);
    let clusters = ctx.caches.get(&identity.uid).connections.clusters(&ctx.controller.clusters);
    let key = (plan.digest.clone(), identity.account());
    // The result of a dry run must reflect the current state of the cluster.
    if !run.spec.dry_run && ctx.accepted_specs.contains(&key) {
        return Validation::Accepted;
    }
    let mut result = steps::validate(plan, &identity, &scope, &clusters, &ctx.step_settings).await;
    if result == Validation::Accepted {
        let scope = soak_engine::monitor::scope(plan, run, status.attempt);
        result = soak_actions::monitors::validate(plan, &identity.account(), &scope, &clusters).await;
    }
    if result == Validation::Accepted
        && let Err(error) = check_object_store(task_ctx, &status).await
    {
        ctx.stores.invalidate(run);
        return Validation::NotYet { reason: Reason::StoreUnavailable, message: error.to_string() };
    }
    if result == Validation::Accepted
        && let Err(failure) = notifications::check(ctx, run).await
    {
        return Validation::NotYet { reason: failure.reason, message: failure.message };
    }
    if result == Validation::Accepted {
        ctx.accepted_specs.insert(key);
    }
    result
}

/// Checks that the object store is reachable and accepts the credentials.
async fn check_object_store(task_ctx: &TaskContext, status: &RunState) -> Result<(), StoreError> {
    match object_store(task_ctx).await? {
        Some(objects) => objects.check_access(&run_ref(task_ctx, status)).await,
        None => Ok(()),
    }
}

pub async fn object_store(task_ctx: &TaskContext) -> Result<Option<Arc<ObjectStoreClient>>, StoreError> {
    task_ctx.ctx.stores.object_store(task_ctx.ctx.controller.clusters.operator_cluster(), &task_ctx.run).await
}

/// Stores the record of the finished section, with the last lines of the logs of its pods.
pub async fn store_record(task_ctx: &TaskContext) -> TaskResult {
    let objects = object_store(task_ctx).await;
    let objects = match objects {
        Ok(objects) => objects,
        Err(error) => {
            let status = task_ctx.run.status.as_ref().and_then(|status| status.current_section.as_ref());
            let Some(key) = status.map(|section| (section.section, section.cycle)) else { return TaskResult::Done };
            return task_result(storage_failure(&error), |observation| TaskOutput::Record(key, observation));
        }
    };
    let Some((key, record)) = section_record(task_ctx, objects.as_deref()).await else { return TaskResult::Done };
    let observation = match record {
        Ok(record) => put_record(task_ctx, objects.as_deref(), &record).await,
        Err(error) => storage_failure(&error),
    };
    if let (Some(objects), Some(_)) = (&objects, observation.digest()) {
        check_first_record(task_ctx, objects).await;
        limit_step_files(task_ctx, objects, Some(key.into())).await;
    }
    task_result(observation, |observation| TaskOutput::Record(key, observation))
}

/// Deletes the logs and artifacts that exceed `maxBytesPerRun`. While the size of the earlier files is known and there is enough space, only
/// the files of the section `added` are listed. After a failure, the next call continues the deletion.
async fn limit_step_files(task_ctx: &TaskContext, objects: &ObjectStoreClient, added: Option<RecordPart>) {
    let limit = task_ctx.run.spec.results.object_store.as_ref().and_then(|store| store.max_bytes_per_run);
    let (Some(limit), Some(status)) = (limit, &task_ctx.run.status) else { return };
    let run = run_ref(task_ctx, status);
    let cache = task_ctx.ctx.caches.get(&run.uid);
    let remaining = async {
        if let Some((earlier, part)) = cache.replace_step_file_bytes(None).zip(added) {
            let bytes = earlier.saturating_add(objects.step_file_bytes(&run, part).await?);
            if bytes <= limit {
                return Ok(bytes);
            }
        }
        objects.limit_step_files(&run, limit).await
    };
    match timeout(DELETION_TIMEOUT, remaining).await {
        Ok(Ok(bytes)) => _ = cache.replace_step_file_bytes(Some(bytes)),
        Ok(Err(error)) => warn!(%error, "failed to delete old logs and artifacts"),
        Err(error) => warn!(%error, "failed to delete old logs and artifacts"),
    }
}

/// Detects early that the object store loses records. Lifecycle rules delete the oldest record first, and an unmounted
/// volume has no records.
async fn check_first_record(task_ctx: &TaskContext, objects: &ObjectStoreClient) {
    let status = task_ctx.run.status.clone().unwrap_or_default();
    if status.cycles.completed == 0 || !status.records.pending_upload.is_empty() {
        return;
    }
    let run = run_ref(task_ctx, &status);
    let problem = match objects.has_record(&run, RecordPart::Cycle(1)).await {
        Ok(true) => None,
        Ok(false) => {
            let problem = "the record of cycle 1 is missing in the object store; restore it and check the lifecycle rules of the store";
            warn!("records are missing in the object store");
            Some(problem.to_owned())
        }
        // The connection to the store was available for the current record, so this error has no consequences.
        Err(_) => return,
    };
    task_ctx.ctx.caches.get(&run.uid).set_record_problem(problem);
}

/// Stores the record of the finished section in a ConfigMap, because the object store is unavailable.
pub async fn store_record_in_config_map(task_ctx: &TaskContext) -> TaskResult {
    let Some((key, record)) = section_record(task_ctx, None).await else { return TaskResult::Done };
    let result = match record {
        Ok(record) => task_ctx.ctx.stores.config_maps.replace(&record).await,
        Err(error) => Err(error),
    };
    let observation = match result {
        Ok(stored) => RecordObservation::StoredInConfigMap { digest: stored.digest },
        Err(error) => storage_failure(&error),
    };
    task_result(observation, |observation| TaskOutput::Record(key, observation))
}

/// Uploads records from their ConfigMaps to the object store until an upload fails.
pub async fn forward_records(task_ctx: &TaskContext, records: &[PendingRecord]) -> TaskResult {
    let mut done = Vec::new();
    for pending in records {
        match forward_record(task_ctx, pending).await {
            Ok(()) => done.push(pending.record),
            Err(error) => {
                task_ctx.ctx.stores.invalidate(&task_ctx.run);
                return TaskResult::Failed(TaskOutput::Forwarded(done, Some(error.to_string())));
            }
        }
    }
    TaskResult::Reported(TaskOutput::Forwarded(done, None))
}

async fn forward_record(
    task_ctx: &TaskContext,
    PendingRecord { record, digest }: &PendingRecord,
) -> Result<(), StoreError> {
    let status = task_ctx.run.status.clone().unwrap_or_default();
    let (run, part) = (run_ref(task_ctx, &status), RecordPart::from((record.section, record.cycle)));
    let Some(objects) = object_store(task_ctx).await? else { return Ok(()) };
    let config_maps = &task_ctx.ctx.stores.config_maps;
    match config_maps.get(&run, part).await? {
        Some(stored) if !stored.is_intact || stored.digest != *digest => Err(StoreError::Permanent(format!(
            "the ConfigMap {} no longer has the record {part} that the operator stored there",
            stored.name
        ))),
        Some(stored) => {
            objects.upload_record(&run, &stored).await?;
            // The ConfigMap must exist until the logs and artifacts of the record are uploaded, because only this
            // process can upload them.
            let cache = task_ctx.ctx.caches.get(run.uid.as_str());
            cache.streams.wait_until_stored(run.attempt, *record, ATTACHMENT_TIMEOUT).await?;
            cache.artifacts.wait_until_stored(run.attempt, *record, ATTACHMENT_TIMEOUT).await?;
            cache.replace_step_file_bytes(None);
            report_lost_files(task_ctx, &objects, &stored).await?;
            config_maps.remove(&run, part).await
        }
        // An earlier process has uploaded the record and deleted the ConfigMap, but has not updated the status.
        None if objects.has_record(&run, part).await? => Ok(()),
        None => Err(StoreError::Permanent(format!(
            "the ConfigMap with the pending record {part} was deleted by another client"
        ))),
    }
}

/// Reports the logs and artifacts of a record that were never uploaded, for example because the operator restarted before the upload.
async fn report_lost_files(
    task_ctx: &TaskContext,
    objects: &ObjectStoreClient,
    stored: &StoredRecord,
) -> Result<(), StoreError> {
    let Ok(record) = stored.cycle() else { return Ok(()) };
    let lost = objects.missing_files(&record).await?;
    if !lost.is_empty() {
        let message = format!("Files were lost while the object store was unavailable: {}", lost.join(", "));
        let message = text::cut(&message, text::MESSAGE);
        let note = ObjectEvent { type_: ObjectEventType::Warning, reason: event::FILES_LOST.into(), message };
        task_ctx.ctx.controller.events.record(task_ctx.run.object_ref(&()), note);
    }
    Ok(())
}

/// Returns the record of the finished section with its kind and cycle. With an object store, uploads the logs and
/// artifacts first.
async fn section_record(
    task_ctx: &TaskContext,
    objects: Option<&ObjectStoreClient>,
) -> Option<((checkpoint::SectionKind, u32), Result<ConfigMapRecord, StoreError>)> {
    let status = task_ctx.run.status.clone().unwrap_or_default();
    let section = status.current_section.as_ref()?;
    let key = (section.section, section.cycle);
    let run = run_ref(task_ctx, &status);
    let logs = match logs::collect(task_ctx, section, objects.map(|objects| (objects, &run))).await {
        Ok(logs) => logs,
        Err(error) => return Some((key, Err(error))),
    };
    let artifacts = match artifacts::collect(task_ctx, section, objects.is_some()).await {
        Ok(artifacts) => artifacts,
        Err(error) => return Some((key, Err(error))),
    };
    let containers = logs::containers(task_ctx, section).await;
    let observations = monitor_observations(task_ctx);
    let failed = section.outcome != Some(checkpoint::Outcome::Succeeded);
    let snapshot = if failed { provenance::take_snapshot(task_ctx, SnapshotTrigger::Failure).await } else { None };
    let mut record = CycleRecord::from_status(&run, section, &logs, &environment(task_ctx, &status))
        .with_artifacts(artifacts)
        .with_monitors(
            monitors::section_alerts(&status, section),
            monitors::section_samples(&task_ctx.plan, &status, section, &observations),
        )
        .with_containers(containers)
        .with_specs(|phase, step| {
            let step = task_ctx.plan.step(section.section, phase, step)?;
            Some((step.action.kind().to_owned(), step.timeout))
        });
    record.snapshot = snapshot;
    Some((key, Ok((&record).into())))
}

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
    let latencies =
        partial.loads.iter().flat_map(LoadRecord::metrics).filter_map(|(name, it)| latency_summary(&name, &it.latency));
    let metrics = figures.metrics.iter().filter_map(|(name, sketch)| metric_summary(name, sketch));
    let record = SummaryRecord {
        verdict: Verdict { phase, reason, message },
        finished_at: Some(finished_at),
        seconds: status.started_at.map(|started| (finished_at - started).as_seconds_f64().max(0.0)),
        success_rate: figures.success(),
        success_rate_without_transient: figures.without_transient.map(share),
        metrics: metrics.chain(latencies).collect(),
        recent_cycles: status.recent_cycles.clone(),
        setup: task_ctx.plan.setup.as_ref().and_then(|_| setup_summary(&status)),
        cleanup: task_ctx
            .plan
            .cleanup
            .as_ref()
            .filter(|_| status.cleanup_completed)
            .map(|_| section(status.cleanup_failure.clone())),
        provenance: Some(start.manifest).filter(|manifest| !manifest.spec_digest.is_empty()),
        snapshots: start.snapshot.into_iter().chain(end).collect(),
        alerts: monitors::latest_alerts(&status),
        monitors: monitors::run_samples(&task_ctx.plan, &status, &monitor_observations(task_ctx)),
        environment: comparable_environment(task_ctx).await,
        ..partial
    };
    let limit = SUMMARY_TIMEOUT + Duration::from_secs(record.cycles.completed.into());
    let timed_out = |_| Err(StoreError::Transient(format!("failed to store the summary within {} s", limit.as_secs())));
    let observation = match timeout(limit, store_summary_record(task_ctx, &record)).await.unwrap_or_else(timed_out) {
        Ok(stored) => RecordObservation::Stored { digest: stored.digest },
        Err(error) => storage_failure(&error),
    };
    task_result(observation, TaskOutput::Summary)
}

fn monitor_observations(task_ctx: &TaskContext) -> BTreeMap<String, soak_plan::monitor::MonitorObservation> {
    task_ctx.ctx.caches.get(task_ctx.run.metadata.uid.as_deref().unwrap_or_default()).monitor_observations()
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
        let checks = task_ctx.run.status.as_ref().and_then(|status| status.checks.as_ref()).filter(|_| uses_last_runs);
        let baseline = checks.map_or(&[][..], |checks| &checks.baseline.runs);
        match objects.delete_expired(run, baseline, retention, clock::now()).await {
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
    let setup = summary.setup.iter().filter(|_| succeeded).map(|_| RecordPart::Setup);
    let cleanup = summary.cleanup.iter().filter(|_| succeeded).map(|_| RecordPart::Cleanup);
    setup.chain((1..=summary.cycles.completed).map(RecordPart::Cycle)).chain(cleanup).collect()
}

/// Returns the summary of the setup if it has finished.
fn setup_summary(status: &RunState) -> Option<SectionSummary> {
    if status.setup_completed {
        return Some(SectionSummary { outcome: checkpoint::Outcome::Succeeded, failure: None });
    }
    let termination = status.termination.as_ref().filter(|termination| termination.reason == Reason::SetupFailed)?;
    let failure =
        Failure { reason: termination.reason.clone(), message: termination.message.clone(), ..Failure::default() };
    Some(SectionSummary { outcome: checkpoint::Outcome::Failed, failure: Some(failure) })
}

/// Deletes the records of these cycles.
pub async fn prune_records(task_ctx: &TaskContext, cycles: &[u32]) -> TaskResult {
    let status = task_ctx.run.status.clone().unwrap_or_default();
    let run = run_ref(task_ctx, &status);
    match task_ctx.ctx.stores.config_maps.delete(&run, cycles).await {
        Ok(()) => TaskResult::Done,
        Err(error) if error.is_transient() => {
            warn!(%error, "failed to delete old records; retrying");
            TaskResult::Retry
        }
        Err(error) => {
            // These records are deleted with the run.
            warn!(%error, "failed to delete old records");
            TaskResult::Done
        }
    }
}

async fn put_record(
    task_ctx: &TaskContext,
    objects: Option<&ObjectStoreClient>,
    record: &ConfigMapRecord,
) -> RecordObservation {
    if soak_api::test_switches::is_disabled("record-before-count") {
        let (ctx, record) = (task_ctx.ctx.clone(), record.clone());
        let digest = record.text().digest().to_owned();
        tokio::spawn(async move { ctx.stores.config_maps.put(&record).await });
        return RecordObservation::Stored { digest };
    }
    let stored = match objects {
        Some(objects) => objects.put(record).await,
        None => task_ctx.ctx.stores.config_maps.put(record).await,
    };
    match stored {
        Ok(stored) => RecordObservation::Stored { digest: stored.digest },
        Err(error) => storage_failure(&error),
    }
}

fn storage_failure(error: &StoreError) -> RecordObservation {
    warn!(%error, "failed to store a record; retrying");
    RecordObservation::Failing { message: error.to_string() }
}

fn task_result(observation: RecordObservation, output: impl FnOnce(RecordObservation) -> TaskOutput) -> TaskResult {
    if observation.digest().is_some() {
        TaskResult::Reported(output(observation))
    } else {
        TaskResult::Failed(output(observation))
    }
}

fn metric_summary(name: &str, sketch: &Sketch) -> Option<MetricSummary> {
    Some(MetricSummary {
        name: name.to_owned(),
        count: sketch.count(),
        mean: sketch.mean()?,
        min: sketch.min()?,
        max: sketch.max()?,
        p50: sketch.quantile(0.5)?,
        p90: sketch.quantile(0.9)?,
        p95: sketch.quantile(0.95)?,
        p99: sketch.quantile(0.99)?,
        relative_error: sketch.relative_error(),
    })
}

fn latency_summary(requests: &str, latency: &Histogram) -> Option<MetricSummary> {
    let [min, p50, p90, p95, p99, max] =
        [0.0, 0.5, 0.9, 0.95, 0.99, 1.0].map(|q| latency.quantile(q).unwrap_or_default());
    let (name, count, mean) = (format!("{requests}.latency"), latency.count(), latency.mean()?);
    Some(MetricSummary { name, count, mean, min, max, p50, p90, p95, p99, relative_error: Histogram::ERROR })
}

fn run_ref(task_ctx: &TaskContext, status: &RunState) -> RunRef {
    context::run_ref(&task_ctx.run, status.attempt)
}

/// Returns the environment with the data that decides whether two runs can be compared.
pub async fn comparable_environment(task_ctx: &TaskContext) -> Environment {
    let TaskContext { ctx, run, .. } = task_ctx;
    let mut environment = environment(task_ctx, &run.status.clone().unwrap_or_default());
    environment.workload_digest = soak_plan::run::workload_digest(&run.spec);
    // During the validation, the status may not list the clusters yet.
    let clusters = ctx.caches.get(&run_identity(run).uid).connections.clusters(&ctx.controller.clusters);
    for (name, (cluster, health)) in &clusters.remote_clusters {
        environment.clusters.extend(health.version.clone().map(|version| (name.clone(), version)));
        environment.cluster_ids.extend(cluster.as_ref().map(|it| (name.clone(), it.identity.to_string())));
    }
    // Only an object store can have summaries from the operators of other clusters.
    if run.spec.results.object_store.is_some() {
        let system = Api::<Namespace>::all(ctx.controller.client.clone()).get_metadata("kube-system").await;
        let id = system.ok().and_then(|it| it.metadata.uid).map(|uid| soak_api::records::digest(&uid));
        environment.cluster_ids.extend(id.map(|id| (String::new(), id)));
    }
    environment
}

fn environment(task_ctx: &TaskContext, status: &RunState) -> Environment {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    Environment {
        kubernetes_version: ctx.kubernetes_version.lock().clone(),
        operator_version: env!("CARGO_PKG_VERSION").into(),
        parameters: plan.parameters.clone(),
        spec_digest: status.spec_digest.clone(),
        spec_generation: run.metadata.generation.unwrap_or(0),
        roles: status.roles.clone(),
        clusters: status
            .clusters
            .iter()
            .filter_map(|cluster| Some((cluster.name.clone(), cluster.version.clone()?)))
            .collect(),
        seed: Some(soak_plan::seed(run)),
        ..Environment::default()
    }
}
