//! Uploads of logs and artifacts to the object store. Each pod has one task. The record of a section waits for the
//! tasks of its pods.

use std::{collections::HashMap, sync::Arc, time::Duration};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    task::JoinHandle,
    time::{Instant, timeout, timeout_at},
};

use crate::controller::run::{
    context::{self, RunContext, run_identity},
    redaction::{self, Redactor},
};
use soak_actions::steps::RunIdentity;
use soak_api::{
    Backoff, RunState, SoakRun, SoakRunSpec,
    checkpoint::{RecordRef, SectionStatus, StepKey},
    records::RunRef,
};
use soak_limits::{
    fair,
    memory::{CacheMemory, OutOfMemory},
};
use soak_net::cluster::{Cluster, connections::RunClusters, pod_summary::PodSummary};
use soak_store::{ObjectStoreClient, RecordPart, StoreError};

/// Delays between the attempts of an upload.
const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(30) };
/// Time after which an upload is given up. A run waits equally long for its records.
const UPLOAD_TIMEOUT: Duration = Duration::from_hours(1);

/// Memory for the result of an upload, in bytes. The result exists until the record of its section is stored.
const RESULT_BYTES: usize = 32 << 10;

/// Progress of an upload.
#[derive(Clone, Debug)]
pub enum Progress<T> {
    /// The operator is reading the data from the pod.
    Reading,
    /// The operator is uploading the data. Contains the last error of the object store.
    Storing(T, Option<String>),
    /// The object store has the data.
    Stored(T),
}

/// Handle with which a task reports its progress and receives requests to retry.
pub struct UploadHandle<T> {
    progress: watch::Sender<Progress<T>>,
    retry: Arc<Notify>,
    _memory: CacheMemory,
}

/// Data that can be uploaded.
pub trait Uploadable {
    /// Uploads the data. After a failure, the caller can call this method again.
    fn upload(&self) -> impl Future<Output = Result<(), StoreError>> + Send;
}

struct Upload<T> {
    step_attempt: StepKey,
    task: JoinHandle<()>,
    progress: watch::Receiver<Progress<T>>,
    /// Ends the delay before the next try.
    retry: Arc<Notify>,
    _memory: CacheMemory,
}

impl<T> Drop for Upload<T> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Uploads of one run, by pod name.
pub struct Uploads<T>(Mutex<HashMap<String, Upload<T>>>);

impl<T> Default for Uploads<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> Uploads<T> {
    /// Removes finished uploads, except those of the current section, whose record is not stored yet.
    pub fn remove_stored(&self, run: &SoakRun) {
        let (attempt, section) = current_section(run);
        self.0.lock().retain(|_, upload| {
            belongs_to(&upload.step_attempt, attempt, section)
                || (upload.step_attempt.run_attempt == attempt && !upload.task.is_finished())
        });
    }

    /// Returns whether there is an upload for the pod.
    pub fn contains(&self, pod: &str) -> bool {
        self.0.lock().contains_key(pod)
    }

    /// Returns the pods of a section that have an upload.
    pub fn pods(&self, attempt: u32, section: &SectionStatus) -> Vec<String> {
        let uploads = self.0.lock();
        let current = uploads.iter().filter(|(_, upload)| belongs_to(&upload.step_attempt, attempt, Some(section)));
        current.map(|(pod, _)| pod.clone()).collect()
    }

    /// Starts an upload whose task needs `bytes` of memory, unless the pod already has one. Must be called inside a Tokio runtime.
    ///
    /// # Errors
    ///
    /// Returns an error if the namespace has no memory left. The API server of a tenant can report any number of pods.
    pub fn start<F>(
        &self,
        (namespace, pod): (&str, &str),
        of: StepKey,
        bytes: usize,
        work: impl FnOnce(UploadHandle<T>) -> F,
    ) -> Result<(), OutOfMemory>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let mut uploads = self.0.lock();
        if uploads.contains_key(pod) {
            return Ok(());
        }
        let [mut task_memory, mut result_memory] = [namespace; 2].map(CacheMemory::for_namespace);
        task_memory.resize(bytes)?;
        result_memory.resize(RESULT_BYTES)?;
        let (sender, progress) = watch::channel(Progress::Reading);
        let retry = Arc::new(Notify::new());
        // Boxed, because a finished task keeps the space of its future.
        let work = Box::pin(work(UploadHandle { progress: sender, retry: retry.clone(), _memory: task_memory }));
        let task = fair::spawn(work);
        uploads.insert(pod.to_owned(), Upload { step_attempt: of, task, progress, retry, _memory: result_memory });
        Ok(())
    }

    /// Returns the data that was read from a pod, and whether it was uploaded. Returns `None` if the pod has no upload
    /// or its data was not read before the timeout.
    ///
    /// Waits for the object store only if `wait` is true.
    pub async fn wait_for_result(
        &self,
        pod: &str,
        wait_for_store: bool,
        limit: Duration,
    ) -> Option<(T, Result<(), StoreError>)> {
        let mut progress = self.0.lock().get(pod)?.progress.clone();
        let decided = |progress: &Progress<T>| match progress {
            Progress::Reading => false,
            Progress::Storing(_, failure) => !wait_for_store || failure.is_some(),
            Progress::Stored(_) => true,
        };
        let current = timeout(limit, progress.wait_for(decided)).await.ok()?.ok()?.clone();
        match current {
            Progress::Reading => None,
            Progress::Storing(result, failure) => {
                let message = failure.unwrap_or_else(|| "the upload has not finished".into());
                Some((result, Err(StoreError::Transient(message))))
            }
            Progress::Stored(result) => Some((result, Ok(()))),
        }
    }
}

impl<T: Clone + Send + Sync> Uploads<T> {
    /// Waits until all data of a section is uploaded or given up. Failed uploads are retried immediately.
    ///
    /// # Errors
    ///
    /// Returns an error if an upload does not finish before the timeout.
    pub async fn wait_until_stored(&self, attempt: u32, of: RecordRef, limit: Duration) -> Result<(), StoreError> {
        let waiting: Vec<_> = {
            let uploads = self.0.lock();
            let of_section = uploads.iter().filter(|(_, it)| {
                (it.step_attempt.run_attempt, it.step_attempt.section, it.step_attempt.cycle)
                    == (attempt, of.section, of.cycle)
            });
            of_section.map(|(pod, it)| (pod.clone(), it.progress.clone(), it.retry.clone())).collect()
        };
        for (_, _, retry) in &waiting {
            retry.notify_one();
        }
        let until = Instant::now() + limit;
        for (pod, mut progress, _) in waiting {
            let arrived = progress.wait_for(|it| !matches!(it, Progress::Storing(..)));
            // An error means that the task has given up the upload.
            if timeout_at(until, arrived).await.is_err() {
                let reason = match &*progress.borrow() {
                    Progress::Storing(_, Some(failure)) => failure.clone(),
                    _ => "the upload has not finished".into(),
                };
                return Err(StoreError::Transient(format!("failed to upload the files of pod {pod}: {reason}")));
            }
        }
        Ok(())
    }
}

/// Uploads data with retries for up to an hour.
///
/// # Errors
///
/// Returns the last error of the object store.
pub async fn upload_with_retries<T: Clone + Send + Sync>(
    handle: &UploadHandle<T>,
    result: T,
    source: &impl Uploadable,
) -> Result<(), String> {
    handle.progress.send_replace(Progress::Storing(result.clone(), None));
    let since = Instant::now();
    let mut failures = 0;
    loop {
        let failure = match source.upload().await {
            Ok(()) => {
                handle.progress.send_replace(Progress::Stored(result));
                return Ok(());
            }
            Err(error) => error.to_string(),
        };
        handle.progress.send_replace(Progress::Storing(result.clone(), Some(failure.clone())));
        if since.elapsed() > UPLOAD_TIMEOUT {
            return Err(failure);
        }
        failures += 1;
        // `Uploads::wait_until_stored` can end this delay.
        let _ = timeout(BACKOFF.after(failures), handle.retry.notified()).await;
    }
}

/// Returns the pods of the current section with their clusters and step attempts.
pub fn section_pods<'a>(
    run: &'a SoakRun,
    clusters: &'a RunClusters,
) -> impl Iterator<Item = (&'a Cluster, Arc<PodSummary>, StepKey)> {
    let (attempt, section) = current_section(run);
    let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
    let uid = run.metadata.uid.as_deref().unwrap_or_default();
    let pods = move |cluster: &Cluster| cluster.pods.pods_of_run(namespace, uid);
    let all = clusters.all().flat_map(move |(_, cluster)| pods(cluster).into_iter().map(move |pod| (cluster, pod)));
    all.filter_map(move |(cluster, pod)| {
        let of = pod.step_attempt.clone().filter(|of| belongs_to(of, attempt, section))?;
        Some((cluster, pod, of))
    })
}

/// Data of a run that its uploads need. An upload can take an hour, and the whole run several megabytes.
pub struct UploadContext {
    pub identity: RunIdentity,
    ctx: Arc<RunContext>,
    /// Run without the fields that don't affect its object store.
    run: SoakRun,
    secret_names: Vec<String>,
}

impl UploadContext {
    pub fn new(ctx: &Arc<RunContext>, run: &SoakRun) -> Self {
        let SoakRunSpec { service_account_name, results, .. } = &run.spec;
        let (service_account_name, results) = (service_account_name.clone(), results.clone());
        let status = RunState { attempt: current_section(run).0, ..RunState::default() };
        let ObjectMeta { name, namespace, uid, generation, .. } = run.metadata.clone();
        Self {
            identity: run_identity(run),
            ctx: ctx.clone(),
            run: SoakRun {
                metadata: ObjectMeta { name, namespace, uid, generation, ..ObjectMeta::default() },
                spec: SoakRunSpec { service_account_name, results, ..SoakRunSpec::default() },
                status: Some(status),
            },
            secret_names: soak_plan::permissions::secret_names(&run.spec),
        }
    }

    /// Returns the redactor of the run.
    pub async fn redactor(&self) -> Redactor {
        redaction::load_for(&self.ctx, &self.identity, || self.secret_names.clone()).await
    }

    /// Returns the object store and the run attempt, or `None` if the run has no object store.
    ///
    /// # Errors
    ///
    /// Returns an error if the object store is unavailable or its Secret can't be read.
    pub async fn destination(&self) -> Result<Option<(Arc<ObjectStoreClient>, RunRef)>, StoreError> {
        let Self { ctx, run, .. } = self;
        let objects = ctx.stores.object_store(ctx.controller.clusters.operator_cluster(), run).await?;
        Ok(objects.map(|objects| (objects, context::run_ref(run, current_section(run).0))))
    }
}

/// Returns the current run attempt and section.
fn current_section(run: &SoakRun) -> (u32, Option<&SectionStatus>) {
    run.status.as_ref().map_or((0, None), |status| (status.attempt, status.current_section.as_ref()))
}

/// Returns whether a step attempt belongs to a section.
fn belongs_to(step: &StepKey, attempt: u32, section: Option<&SectionStatus>) -> bool {
    step.run_attempt == attempt
        && section.is_some_and(|section| (step.section, step.cycle) == (section.section, section.cycle))
}

/// Returns the part of the records that contains a step attempt.
pub fn record_part(of: &StepKey) -> RecordPart {
    RecordPart::from((of.section, of.cycle))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use soak_api::checkpoint::SectionKind;

    use super::*;

    /// Object store that can be unavailable.
    #[derive(Default)]
    struct Store {
        is_available: AtomicBool,
    }

    impl Uploadable for Arc<Store> {
        async fn upload(&self) -> Result<(), StoreError> {
            if self.is_available.load(Ordering::SeqCst) {
                Ok(())
            } else {
                Err(StoreError::Transient("no connection".into()))
            }
        }
    }

    #[tokio::test]
    async fn pending_record_waits_for_its_uploads_and_retries_them_immediately() {
        let store = Arc::new(Store::default());
        let uploads: Uploads<u8> = Uploads::default();
        let of = |cycle| StepKey {
            run_attempt: 1,
            section: SectionKind::Cycle,
            cycle,
            phase: "p".into(),
            step: "s".into(),
            attempt: 1,
        };
        let record = |cycle| RecordRef { section: SectionKind::Cycle, cycle };
        let source = store.clone();
        uploads
            .start(("uploads", "pod"), of(1), 0, |handle| async move {
                drop(upload_with_retries(&handle, 7, &source).await);
            })
            .unwrap();
        uploads
            .start(("uploads", "reads"), of(2), 0, |handle| async move {
                let _handle = handle;
                std::future::pending::<()>().await;
            })
            .unwrap();
        let (short, long) = (Duration::from_millis(50), Duration::from_secs(20));
        assert!(uploads.wait_until_stored(1, record(3), short).await.is_ok(), "the section has no uploads");
        assert!(
            uploads.wait_until_stored(1, record(2), short).await.is_ok(),
            "the record doesn't mention data that was not read"
        );
        assert!(uploads.wait_until_stored(2, record(1), short).await.is_ok(), "the run attempt has no uploads");
        assert!(uploads.wait_for_result("pod", false, long).await.is_some(), "the data is available before the upload");
        let missing = uploads.wait_until_stored(1, record(1), short).await.unwrap_err().to_string();
        assert!(missing.contains("pod pod") && missing.contains("no connection"), "{missing}");
        // After these tries, the delay is longer than the timeout of this test.
        for _ in 0..6 {
            let _ = uploads.wait_until_stored(1, record(1), short).await;
        }
        store.is_available.store(true, Ordering::SeqCst);
        let since = Instant::now();
        uploads.wait_until_stored(1, record(1), long).await.unwrap();
        assert!(since.elapsed() < long / 2, "{:?}", since.elapsed());
        assert!(uploads.wait_until_stored(1, record(1), short).await.is_ok(), "the upload has finished");
    }
}
