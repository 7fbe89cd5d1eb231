//! Tasks that store, upload and delete the records of sections.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Resource};
use tokio::time::timeout;
use tracing::warn;

use super::{evidence, provenance};
use crate::controller::run::{
    cache::{TaskOutput, TaskResult},
    context::{self, TaskContext, run_identity},
    files::artifacts,
    monitors,
    results::logs,
};
use soak_api::{
    RunState,
    checkpoint::{self, PendingRecord, SavedPod, StepKey},
    names::event,
    records::{CycleRecord, Environment, RunRef, SnapshotTrigger},
    text,
};
use soak_plan::{ObjectEvent, ObjectEventType, RecordObservation};
use soak_store::{ConfigMapRecord, ObjectStoreClient, RecordPart, StoreError, StoredRecord};

/// Maximum time for which an uploaded record waits for the logs and artifacts that it lists. The upload is retried
/// afterwards.
const ATTACHMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time for which the deletion of old logs and artifacts delays the next section.
const DELETION_TIMEOUT: Duration = Duration::from_mins(1);
/// Maximum length of the log of a pod that is deleted early, in bytes. The status holds it until the record is stored.
const SAVED_LOG_BYTES: usize = 8 << 10;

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

/// Reads what the record needs from the pod of a finished step. Its whole log and its artifacts go to the object store.
pub async fn save_pod(task_ctx: &TaskContext, key: StepKey) -> TaskResult {
    let status = task_ctx.run.status.clone().unwrap_or_default();
    let Some(mut section) = status.current_section.clone() else { return TaskResult::Done };
    for phase in &mut section.phases {
        phase.steps.retain(|step| phase.name == key.phase && step.name == key.step);
    }
    let (objects, run) = (object_store(task_ctx).await.ok().flatten(), run_ref(task_ctx, &status));
    let mut logs = logs::collect(task_ctx, &section, objects.as_deref().map(|objects| (objects, &run))).await;
    if logs.is_err() {
        // The upload continues in the background, as for a record that waits in a ConfigMap.
        logs = logs::collect(task_ctx, &section, None).await;
    }
    if artifacts::collect(task_ctx, &section, false).await.is_err() {
        return TaskResult::Retry;
    }
    let log = logs.unwrap_or_default().into_values().next().map(|mut log| {
        log.truncated |= log.text.len() > SAVED_LOG_BYTES;
        log.text = text::tail(&log.text, SAVED_LOG_BYTES).to_owned();
        log
    });
    let container = logs::containers(task_ctx, &section).await.into_values().next();
    TaskResult::Reported(TaskOutput::SavedPod(Box::new((key, SavedPod { log, container }))))
}

/// Deletes the logs and artifacts that exceed `maxBytesPerRun`. While the size of the earlier files is known and there is enough space, only
/// the files of the section `added` are listed. After a failure, the next call continues the deletion.
pub(super) async fn limit_step_files(task_ctx: &TaskContext, objects: &ObjectStoreClient, added: Option<RecordPart>) {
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
        Some(stored) if !stored.is_intact || !digest.is_empty() && stored.digest != *digest => {
            Err(StoreError::Permanent(format!(
                "the ConfigMap {} no longer has the record {part} that the operator stored there",
                stored.name
            )))
        }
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
    for phase in &mut record.phases {
        for step in &mut phase.steps {
            let Some(planned) = task_ctx.plan.step(section.section, &phase.name, &step.name) else { continue };
            step.deselected = step.attempts == 0 && task_ctx.plan.is_deselected(planned);
            step.ignores_recovery = planned.ignores_recovery();
        }
    }
    record.snapshot = snapshot;
    let has_failures = failed || record.loads.iter().any(|load| load.total.figures.failures > 0);
    record.evidence = evidence::collect(task_ctx, has_failures, section.started_at, &mut record.monitors).await;
    Some((key, Ok((&record).into())))
}

pub(super) fn monitor_observations(task_ctx: &TaskContext) -> BTreeMap<String, soak_plan::monitor::MonitorObservation> {
    task_ctx.ctx.caches.get(task_ctx.run.metadata.uid.as_deref().unwrap_or_default()).monitor_observations()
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

pub(super) fn storage_failure(error: &StoreError) -> RecordObservation {
    warn!(%error, "failed to store a record; retrying");
    RecordObservation::Failing { message: error.to_string() }
}

pub(super) fn task_result(
    observation: RecordObservation,
    output: impl FnOnce(RecordObservation) -> TaskOutput,
) -> TaskResult {
    if observation.digest().is_some() {
        TaskResult::Reported(output(observation))
    } else {
        TaskResult::Failed(output(observation))
    }
}

pub(crate) fn run_ref(task_ctx: &TaskContext, status: &RunState) -> RunRef {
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
