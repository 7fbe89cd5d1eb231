//! Uploads the artifacts of steps to the object store, without the values of Secrets.
//!
//! A helper container in each pod prints the files to its log. The operator reads this log when the container of the
//! step has terminated. The record of a section waits for the artifacts, and the pods of the section exist until the
//! record is stored. After a restart, the operator can therefore read the artifacts again.

mod helper;

use std::{
    collections::BTreeMap,
    io::{self, Read},
    iter,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures::{
    AsyncReadExt, StreamExt,
    future::{BoxFuture, FutureExt, try_join_all},
    stream,
};
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::uploads::{self, UploadContext, UploadHandle, Uploadable, Uploads};
use crate::controller::run::{
    context::{RunContext, TaskContext},
    redaction::Redactor,
};
use helper::{HELPER_TIMEOUT, HelperState, POD_DELETED, helper_state, helper_timeout};
use soak_actions::steps;
use soak_api::{
    SoakRun,
    checkpoint::{SectionKind, SectionStatus},
    records::{ArtifactRecord, ArtifactsRecord, SkippedFileRecord},
    spec::step::Action,
};
use soak_expr::blocking;
use soak_helper::artifacts::{self as packing, ArtifactArchive, PackedFile};
use soak_limits::memory::CacheMemory;
use soak_net::cluster::{Cluster, connections::RunClusters, pod_summary::PodSummary};
use soak_plan::Plan;
use soak_store::{RecordPart, StoreError, stored_name};

/// Memory to read, redact and upload the artifacts of one pod, in bytes. Most artifacts need less memory after they
/// were read.
const READ_BYTES: usize = 16 << 20;
/// Memory of a reader that waits for its pod, in bytes: its task, the names of Secrets and a connection.
const WAITING_BYTES: usize = 128 << 10;
/// Reason why artifacts are lost after [`MEMORY_TIMEOUT`].
const NO_MEMORY: &str = "the artifacts of other pods in this namespace use all of its memory";
/// Maximum time for which the artifacts of a pod wait for memory.
const MEMORY_TIMEOUT: Duration = Duration::from_mins(2);
/// Maximum time for which a record waits for artifacts. It is longer than all other timeouts in this module.
const RECORD_TIMEOUT: Duration = Duration::from_mins(10);
/// Maximum time for which a record waits for the watches of pods after a restart of the operator.
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);
/// Interval between two checks of the caches.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum number of times that an incomplete log is read. Its last bytes can arrive late.
const MAX_ATTEMPTS: u32 = 4;
/// Delay before an incomplete log is read again.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of small files that are written at the same time.
const MAX_CONCURRENT_WRITES: usize = 8;
/// Maximum length of a small file, in bytes.
const SMALL_FILE: u64 = 1 << 20;
/// Number of bytes of a file that are uploaded at the same time.
const CHUNK_SIZE: u64 = 1 << 16;
/// Maximum number of files that a record lists.
const MAX_LISTED_FILES: usize = 32;

/// Artifact uploads of one run, by pod name.
pub type Artifacts = Uploads<ArtifactsRecord>;

/// Starts to read the artifacts of the pods whose first container has terminated or that are being deleted. With `all`,
/// includes all other pods of the current section whose container has started. Returns whether the namespace had memory for all readers.
pub fn start_readers(
    artifacts: &Artifacts,
    ctx: &Arc<RunContext>,
    run: &SoakRun,
    clusters: &RunClusters,
    all: bool,
) -> bool {
    if run.spec.results.object_store.is_none() {
        return true;
    }
    artifacts.remove_stored(run);
    for (cluster, pod, of) in uploads::section_pods(run, clusters) {
        let is_ready = pod.has_ended() || pod.has_started() && (all || pod.deletion_timestamp.is_some());
        if !pod.has_artifacts_container || !is_ready {
            continue;
        }
        let directory = artifact_directory(uploads::record_part(&of), &of.phase, &of.step, of.attempt);
        let started = artifacts.start((&pod.namespace, &pod.name), of, WAITING_BYTES, |handle| {
            let reader = ArtifactReader {
                context: UploadContext::new(ctx, run),
                cluster: cluster.clone(),
                pod: pod.name.clone(),
                directory,
                handle,
            };
            reader.read_and_store()
        });
        if started.is_err() {
            return false;
        }
    }
    true
}

/// Returns the artifacts of each pod of a section. With `stored`, waits until they are uploaded. Artifacts that can't
/// be read are marked as lost.
///
/// # Errors
///
/// Returns an error if the object store rejects an upload.
pub async fn collect(
    task_ctx: &TaskContext,
    section: &SectionStatus,
    stored: bool,
) -> Result<BTreeMap<String, ArtifactsRecord>, StoreError> {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    let expected = expected_artifacts(plan, section);
    if expected.is_empty() {
        return Ok(BTreeMap::new());
    }
    let cache = ctx.caches.get(run.metadata.uid.as_deref().unwrap_or_default());
    let clusters = cache.connections.clusters(&ctx.controller.clusters);
    let since = Instant::now();
    while !clusters.all().all(|(_, cluster)| cluster.pods.is_synced()) && since.elapsed() < SYNC_TIMEOUT {
        sleep(POLL_INTERVAL).await;
    }
    let artifacts = &cache.artifacts;
    let attempt = run.status.as_ref().map_or(0, |status| status.attempt);
    let mut without_reader = POD_DELETED;
    while !start_readers(artifacts, ctx, run, &clusters, true) {
        if since.elapsed() > MEMORY_TIMEOUT {
            without_reader = NO_MEMORY;
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    // The record lists only the last attempt of each step, but the files of earlier attempts are stored as well.
    let mut found = BTreeMap::new();
    for pod in artifacts.pods(attempt, section) {
        let remaining = RECORD_TIMEOUT.saturating_sub(since.elapsed());
        let Some((record, result)) = artifacts.wait_for_result(&pod, stored, remaining).await else { continue };
        // A record in a ConfigMap lists the files before they are uploaded. `records::forward_records` waits for the
        // upload.
        if stored {
            result?;
        }
        found.insert(pod, record);
    }
    for (pod, directory) in expected {
        let reason = if artifacts.contains(&pod) { "the operator could not read them in time" } else { without_reader };
        found.entry(pod).or_insert_with(|| lost_artifacts(directory, reason.into()));
    }
    Ok(found)
}

/// Returns the pods of a section that should have artifacts, with the directories of these artifacts.
fn expected_artifacts(plan: &Plan, status: &SectionStatus) -> Vec<(String, String)> {
    let SectionStatus { section, cycle, phases, .. } = status;
    let part = RecordPart::from((*section, *cycle));
    let steps = phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase.name.as_str(), step)));
    steps
        .filter(|(phase, step)| step.running_at.is_some() && produces_artifacts(plan, *section, phase, &step.name))
        .filter_map(|(phase, step)| {
            Some((step.pod.clone()?, artifact_directory(part, phase, &step.name, step.attempt)))
        })
        .collect()
}

fn produces_artifacts(plan: &Plan, section: SectionKind, phase: &str, step: &str) -> bool {
    plan.step(section, phase, step)
        .is_some_and(|step_plan| matches!(&step_plan.action, Action::Pod(step) if step.artifacts.is_some()))
}

/// Returns the directory of the artifacts of a step attempt, relative to the directory of the run attempt.
fn artifact_directory(part: RecordPart, phase: &str, step: &str, attempt: u32) -> String {
    format!("artifacts/{part}/{phase}/{step}-{attempt}")
}

fn lost_artifacts(directory: String, reason: String) -> ArtifactsRecord {
    ArtifactsRecord { directory, problem: Some(reason), ..ArtifactsRecord::default() }
}

struct ArtifactReader {
    context: UploadContext,
    cluster: Cluster,
    pod: String,
    directory: String,
    handle: UploadHandle<ArtifactsRecord>,
}

impl ArtifactReader {
    async fn read_and_store(self) {
        // The files that were read while the pod was being deleted, with their memory.
        let mut partial = (ArtifactArchive::default(), None);
        let mut state = self.wait_for_helper(true).await;
        if matches!(state, Ok(HelperState::Terminating)) {
            if let Some((archive, memory)) = self.read_while_deleting().await {
                if archive.incomplete_reason.is_none() {
                    return self.store_artifacts(archive, None).await;
                }
                partial = (archive, Some(memory));
            }
            state = self.wait_for_helper(false).await;
        }
        if let Err(reason) = state {
            return self.store_artifacts(partial.0, Some(reason)).await;
        }
        let Some(mut memory) = self.acquire_memory().await else {
            return self.store_artifacts(ArtifactArchive::default(), Some(NO_MEMORY.into())).await;
        };
        let (archive, reason) = self.read().await;
        let archive = if archive.files.len() < partial.0.files.len() { partial.0 } else { archive };
        shrink_memory(&archive, &mut memory);
        self.store_artifacts(archive, reason).await;
    }

    /// Uploads the artifacts, and then makes their record available.
    async fn store_artifacts(&self, archive: ArtifactArchive, reason: Option<String>) {
        if let Some(reason) = &reason {
            warn!(pod = self.pod, reason, "artifacts are lost");
        }
        let record = artifacts_record(self.directory.clone(), &archive, reason);
        let upload = ArtifactUpload { reader: self, files: archive.files, uploaded_count: AtomicUsize::new(0) };
        if let Err(failure) = uploads::upload_with_retries(&self.handle, record, &upload).await {
            warn!(pod = self.pod, folder = self.directory, failure, "failed to store artifacts");
        }
    }

    fn find_pod(&self) -> Option<Arc<PodSummary>> {
        let identity = &self.context.identity;
        self.cluster.pods.find(&identity.namespace, &identity.uid, &self.pod)
    }

    /// Waits until the helper has terminated. With `accept_terminating`, also returns when its pod is being deleted.
    ///
    /// # Errors
    ///
    /// Returns the reason why the artifacts are lost.
    async fn wait_for_helper(&self, accept_terminating: bool) -> Result<HelperState, String> {
        let since = Instant::now();
        loop {
            let pod = self.find_pod();
            match helper_state(pod.as_deref(), since.elapsed()) {
                HelperState::Terminating if accept_terminating => return Ok(HelperState::Terminating),
                HelperState::Running | HelperState::Terminating => sleep(POLL_INTERVAL).await,
                HelperState::Finished => return Ok(HelperState::Finished),
                HelperState::Lost(reason) => return Err(reason),
            }
        }
    }

    /// Reads the log of a helper while its pod is being deleted. Returns the available files and their memory.
    async fn read_while_deleting(&self) -> Option<(ArtifactArchive, CacheMemory)> {
        let mut log = vec![0; 4_096];
        let mut stream = steps::stream_artifacts(&self.cluster, &self.context.identity, &self.pod).await.ok()?;
        // The helper prints nothing before the container of the step has terminated, which can take the whole grace
        // period of the pod.
        let limit = self.find_pod().map_or(HELPER_TIMEOUT, |pod| helper_timeout(&pod));
        let length = timeout(limit, stream.read(&mut log)).await.ok()?.ok()?;
        let mut memory = self.acquire_memory().await?;
        log.truncate(length);
        let mut rest = stream.take(packing::MAX_LOG as u64);
        if let Ok(Err(error)) = timeout(HELPER_TIMEOUT, rest.read_to_end(&mut log)).await {
            warn!(pod = self.pod, %error, "failed to read all artifacts of a pod that is being deleted");
        }
        let redactor = self.context.redactor().await;
        let archive = unpack(log, &redactor);
        shrink_memory(&archive, &mut memory);
        Some((archive, memory))
    }

    /// Returns the artifacts without the values of Secrets, and the reason why some may be missing.
    async fn read(&self) -> (ArtifactArchive, Option<String>) {
        let (identity, redactor) = (&self.context.identity, self.context.redactor().await);
        let mut best = (ArtifactArchive::default(), None);
        for attempt in 0..MAX_ATTEMPTS {
            if attempt > 0 {
                sleep(RETRY_DELAY * attempt).await;
            }
            let log = match steps::read_artifacts(&self.cluster, identity, &self.pod, packing::MAX_LOG).await {
                Ok(log) => log,
                Err(failure) => {
                    best.1 = Some(format!("failed to read the log of the helper: {failure}"));
                    continue;
                }
            };
            let archive = unpack(log, &redactor);
            match archive.incomplete_reason.clone() {
                None => return (archive, None),
                Some(reason) => {
                    best = (
                        archive,
                        Some(format!(
                            "the log of the helper is incomplete ({reason}) because the helper was killed or the node truncated the log"
                        )),
                    );
                }
            }
        }
        best
    }

    /// Waits for [`READ_BYTES`] of memory. An upload can take an hour, so the memory counts like that of caches.
    async fn acquire_memory(&self) -> Option<CacheMemory> {
        let (mut memory, since) = (CacheMemory::for_namespace(&self.context.identity.namespace), Instant::now());
        while memory.resize(READ_BYTES).is_err() {
            if since.elapsed() > MEMORY_TIMEOUT {
                return None;
            }
            sleep(POLL_INTERVAL).await;
        }
        Some(memory)
    }

    async fn upload_file(&self, file: &PackedFile) -> Result<(), StoreError> {
        let Some((objects, run)) = self.context.destination().await? else { return Ok(()) };
        let name = format!("{}/{}", self.directory, file.path);
        let mut content = file.content();
        let parts = iter::from_fn(|| {
            let mut part = Vec::new();
            match content.by_ref().take(CHUNK_SIZE).read_to_end(&mut part) {
                Ok(0) => None,
                Ok(_) => Some(Ok(part)),
                Err(error) => Some(Err(StoreError::Permanent(format!("{name}: {error}")))),
            }
        });
        objects.write_stream(&run, &name, stream::iter(parts).boxed()).await
    }
}

/// Reads the files in the log of a helper, and removes the values of Secrets.
fn unpack(log: Vec<u8>, redactor: &Redactor) -> ArtifactArchive {
    blocking::run_blocking(|| {
        let archive = packing::read(&log);
        drop(log);
        redact(archive, redactor)
    })
}

/// Releases the memory that files don't need until they are stored.
fn shrink_memory(archive: &ArtifactArchive, memory: &mut CacheMemory) {
    let bytes: u64 = archive.files.iter().map(|file| 2 * file.bytes.max(file.packed_bytes() as u64)).sum();
    // Less memory is always available.
    let _ = memory.resize(READ_BYTES.min(usize::try_from(bytes).unwrap_or(usize::MAX)));
}

/// Returns the record of the artifacts of a pod.
fn artifacts_record(directory: String, archive: &ArtifactArchive, problem: Option<String>) -> ArtifactsRecord {
    let ArtifactArchive { files, skipped, more_skipped, incomplete_reason: _ } = archive;
    let record = |file: &PackedFile| ArtifactRecord { path: stored_name(&file.path), bytes: file.bytes };
    ArtifactsRecord {
        directory,
        count: u32::try_from(files.len()).unwrap_or(u32::MAX),
        bytes: files.iter().map(|file| file.bytes).sum(),
        files: files.iter().take(MAX_LISTED_FILES).map(record).collect(),
        skipped_files: skipped
            .iter()
            .map(|it| SkippedFileRecord { path: it.path.clone(), reason: it.why.clone() })
            .collect(),
        more_skipped_files: *more_skipped,
        problem,
    }
}

/// Removes the values of Secrets from the names and the content of files.
fn redact(archive: ArtifactArchive, redactor: &Redactor) -> ArtifactArchive {
    if redactor.is_empty() {
        return archive;
    }
    let ArtifactArchive { files, mut skipped, more_skipped, incomplete_reason } = archive;
    for it in &mut skipped {
        it.path = redactor.redact_file_name(std::mem::take(&mut it.path));
    }
    let file = |file: PackedFile| {
        let path = redactor.redact_file_name(file.path.clone());
        let (_, has_secret) = redactor.copy_redacted(file.content(), &mut io::sink()).ok()?;
        if !has_secret && path == file.path {
            return Some(file);
        }
        PackedFile::pack(path, |to| Ok(redactor.copy_redacted(file.content(), to)?.0)).ok()
    };
    ArtifactArchive { files: files.into_iter().filter_map(file).collect(), skipped, more_skipped, incomplete_reason }
}

struct ArtifactUpload<'a> {
    reader: &'a ArtifactReader,
    files: Vec<PackedFile>,
    /// Number of files that were uploaded.
    uploaded_count: AtomicUsize,
}

impl Uploadable for ArtifactUpload<'_> {
    async fn upload(&self) -> Result<(), StoreError> {
        let rest = &self.files[self.uploaded_count.load(Ordering::Relaxed)..];
        let count = if rest.iter().all(|file| file.bytes <= SMALL_FILE) { MAX_CONCURRENT_WRITES } else { 1 };
        for files in rest.chunks(count) {
            // Boxed, because the compiler can't prove that a stream of borrowing closures is `Send`.
            let writes: Vec<BoxFuture<'_, Result<(), StoreError>>> =
                files.iter().map(|file| self.reader.upload_file(file).boxed()).collect();
            try_join_all(writes).await?;
            self.uploaded_count.fetch_add(files.len(), Ordering::Relaxed);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;
    use serde_json::json;

    use super::*;
    use crate::controller::{
        run::files::streams,
        test_operator::{self, watch},
    };
    use soak_api::RunState;

    #[test]
    fn secret_values_are_redacted_in_files_and_names() {
        let redactor = Redactor::new([ByteString(b"canary".to_vec())]);
        let files = [("plain", "nothing"), ("canary.txt", "a canary, Y2FuYXJ5 and \u{0}canary")]
            .map(|(path, content)| PackedFile::pack(path.into(), |to| io::copy(&mut content.as_bytes(), to)).unwrap());
        let left = vec![packing::SkippedFile { path: "big-canary".into(), why: "large".into() }];
        let packed =
            redact(ArtifactArchive { files: files.to_vec(), skipped: left, ..ArtifactArchive::default() }, &redactor);
        assert_eq!(packed.files[0], files[0]);
        let mut content = String::new();
        packed.files[1].content().read_to_string(&mut content).unwrap();
        assert_eq!(content, "a [redacted], [redacted] and \u{0}[redacted]");
        let record = artifacts_record("artifacts/x".into(), &packed, None);
        assert_eq!((record.count, record.bytes), (2, 7 + content.len() as u64));
        assert_eq!(
            (record.files[1].path.as_str(), record.skipped_files[0].path.as_str()),
            ("redacted.txt", "big-redacted")
        );
    }

    /// Starts an operator that has pods of run `n/r`. Their steps have finished, but their helpers never do.
    async fn start_with_pods(count: u32, cycle_of: fn(u32) -> u32) -> Arc<RunContext> {
        let pod = move |number: u32| {
            let container = json!({"name": "main", "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": {"terminated": {"exitCode": 0}}});
            json!({
                "metadata": {
                    "name": format!("p{number}"), "namespace": "n", "uid": format!("p{number}"), "resourceVersion": "1",
                    "labels": {"soak.dev/run-uid": "u", "soak.dev/run-attempt": "1", "soak.dev/cycle": cycle_of(number).to_string(),
                        "soak.dev/phase": "p", "soak.dev/step": "s", "soak.dev/step-attempt": "1"},
                    "ownerReferences": [{"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "name": "r", "uid": "u", "controller": true}],
                },
                "spec": {"containers": [{"name": "main"}], "initContainers": [{"name": "soak-artifacts", "restartPolicy": "Always"}]},
                "status": {"phase": "Running", "containerStatuses": [container]},
            })
        };
        let operator = test_operator::start(move |request| {
            let pods =
                if request.uri().path().ends_with("/pods") { (1..=count).map(pod).collect() } else { Vec::new() };
            std::future::ready(watch(pods, stream::empty()))
        });
        let ctx = operator.await.ctx;
        while !ctx.controller.clusters.operator_cluster().pods.is_synced() {
            sleep(Duration::from_millis(1)).await;
        }
        ctx
    }

    /// Returns run `n/r` in a cycle. Its spec has a manifest with this number of items.
    fn run(cycle: u32, items: usize) -> Arc<SoakRun> {
        let manifest = vec![json!({"a": 0}); items];
        let run = json!({
            "metadata": {"name": "r", "namespace": "n", "uid": "u"},
            "spec": {"serviceAccountName": "soak", "results": {"objectStore": {"url": "file:///results"}},
                "cleanup": [{"name": "s", "apply": {"manifest": {"items": manifest}}}]},
        });
        let time = "2026-01-01T00:00:00Z";
        let section = json!({"section": "Cycle", "cycle": cycle, "startedAt": time, "deadline": time, "phases": []});
        let section: SectionStatus = serde_json::from_value(section).unwrap();
        let status = RunState { attempt: 1, current_section: Some(section), ..RunState::default() };
        let run: SoakRun = serde_json::from_value(run).unwrap();
        Arc::new(SoakRun { status: Some(status), ..run })
    }

    #[test]
    fn waiting_readers_count_towards_memory_of_namespace() {
        test_operator::run_with_all_memory(async {
            let share = u32::try_from(*soak_limits::memory::BUDGET / 4 / WAITING_BYTES).unwrap();
            let ctx = start_with_pods(share + 1, |_| 1).await;
            let (artifacts, run) = (Artifacts::default(), run(1, 0));
            let clusters = ctx.caches.get("u").connections.clusters(&ctx.controller.clusters);
            let kept =
                allocation_counter::measure(|| assert!(!start_readers(&artifacts, &ctx, &run, &clusters, false)));
            let readers = (1..=share + 1).filter(|number| artifacts.contains(&format!("p{number}"))).count();
            assert!(readers > 0 && kept.bytes_max < (readers * WAITING_BYTES) as u64, "{readers}: {kept:?}");
            assert!(CacheMemory::for_namespace("victim").resize(READ_BYTES).is_ok());
        });
    }

    /// An upload can take an hour, and each reconcile parses the run again.
    #[test]
    fn pending_uploads_do_not_keep_large_specs() {
        test_operator::run_with_all_memory(start_uploads_of_large_run());
    }

    async fn start_uploads_of_large_run() {
        const CYCLES: u32 = 5;
        let ctx = start_with_pods(CYCLES, |number| number).await;
        let cache = ctx.caches.get("u");
        let clusters = cache.connections.clusters(&ctx.controller.clusters);
        let kept = allocation_counter::measure(|| {
            for run in (1..=CYCLES).map(|cycle| run(cycle, 5_000)) {
                start_readers(&cache.artifacts, &ctx, &run, &clusters, false);
                streams::follow_logs(&cache.streams, &ctx, &run, &clusters);
            }
        });
        assert!((1..=CYCLES).all(|cycle| cache.artifacts.contains(&format!("p{cycle}"))));
        assert!(kept.bytes_current < 8 << 20, "{kept:?}");
    }
}
