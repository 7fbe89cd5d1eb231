//! Files and records of runs in an object store.

mod catalog;
mod error;
mod listing;

use std::{fmt, io, sync::Arc, time::Duration};

use futures::{
    FutureExt, StreamExt, TryStreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use hyper::body::Bytes;
use object_store::{
    Error, ObjectStore, ObjectStoreExt, PutMode, PutOptions, azure::MicrosoftAzure, buffered::BufWriter, path::Path,
};
use serde_json::Value;
use tokio::io::AsyncWriteExt;

use super::{
    configmap::{ConfigMapRecord, RecordPart},
    kube_error::StoreError,
    store::{Stored, StoredRecord},
};
use soak_api::{
    limits,
    records::{ArtifactsRecord, CycleRecord, RunRef, digest},
};
use soak_limits::memory;

pub(super) use error::store_error;

/// Maximum size of a file that is read, in bytes. Records have at most 512 KiB.
const MAX_FILE: u64 = 1 << 20;
/// Length of the parts of an upload, in bytes. Stores require at least 5 MiB.
const PART_SIZE: usize = 5 << 20;

/// Maximum duration of an operation, including retries.
const TIMEOUT: Duration = Duration::from_secs(40);
/// Maximum number of files that are read at the same time.
const MAX_CONCURRENT_READS: usize = 3;
/// Name of the index, which is written after all other files.
pub(super) const INDEX_FILE: &str = "index.json";

/// Client for the results of runs in an object store.
#[derive(Clone)]
pub struct ObjectStoreClient {
    pub(super) store: Arc<dyn ObjectStore>,
    /// Same client as `store` if the store is Azure Blob Storage.
    pub(super) azure: Option<Arc<MicrosoftAzure>>,
    prefix: Path,
    /// URL for messages.
    url: String,
}

impl fmt::Debug for ObjectStoreClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}

impl ObjectStoreClient {
    /// Creates a client. `url` appears in messages.
    pub fn new(store: Arc<dyn ObjectStore>, prefix: Path, url: String) -> Self {
        Self { store, azure: None, prefix, url }
    }

    /// Returns the directory of a namespace.
    pub(super) fn namespace_directory(&self, namespace: &str) -> Path {
        self.prefix.clone().join(namespace)
    }

    fn run_directory(&self, run: &RunRef) -> Path {
        self.namespace_directory(&run.namespace).join(run.name.as_str()).join(run.uid.as_str())
    }

    /// Returns the directory of a run attempt.
    pub(super) fn attempt_directory(&self, run: &RunRef) -> Path {
        self.run_directory(run).join(format!("a{}", run.attempt))
    }

    /// Returns the path of a file of a run attempt. `name` can contain slashes.
    pub(super) fn file_path(&self, run: &RunRef, name: &str) -> Path {
        name.split('/').fold(self.attempt_directory(run), Path::join)
    }

    /// Checks whether the store responds and accepts the credentials. Writes nothing.
    pub async fn check_access(&self, run: &RunRef) -> Result<(), StoreError> {
        let context = format!("failed to access {}", self.url);
        match with_timeout(self.store.head(&self.file_path(run, INDEX_FILE))).await {
            Ok(_) | Err(Error::NotFound { .. }) => {}
            Err(error) => return Err(store_error(&context, &error)),
        }
        // The response for a missing bucket is the same as for a missing file, except for lists.
        let mut files = self.list(&self.attempt_directory(run));
        with_timeout(async { files.try_next().await }).await.map(|_| ()).map_err(|error| store_error(&context, &error))
    }

    /// Writes a file of a run attempt. Replaces an existing file.
    pub async fn write_file(&self, run: &RunRef, name: &str, content: Vec<u8>) -> Result<(), StoreError> {
        let path = self.file_path(run, name);
        with_timeout(self.store.put(&path, content.into()))
            .await
            .map(|_| ())
            .map_err(|error| store_error(&self.error_context("store", &path), &error))
    }

    /// Writes a file of a run attempt in parts, so that a long file takes little memory.
    pub async fn write_stream(
        &self,
        run: &RunRef,
        name: &str,
        mut content: BoxStream<'_, Result<Vec<u8>, StoreError>>,
    ) -> Result<(), StoreError> {
        let path = self.file_path(run, name);
        let failed = |error: &Error| store_error(&self.error_context("store", &path), error);
        let mut writer = BufWriter::with_capacity(self.store.clone(), path.clone(), PART_SIZE).with_max_concurrency(1);
        let written = async {
            while let Some(part) = content.try_next().await? {
                with_timeout(writer.put(part.into())).await.map_err(|error| failed(&error))?;
            }
            Ok(())
        };
        if let Err(error) = written.await {
            // Stores charge for the parts of an unfinished upload.
            let _ = with_timeout(writer.abort()).await;
            return Err(error);
        }
        let unknown = |error: io::Error| Error::Generic { store: "results", source: error.into() };
        let stored = async { writer.shutdown().await.map_err(|error| error.downcast().unwrap_or_else(unknown)) };
        with_timeout(stored).await.map_err(|error| failed(&error))
    }

    /// Reads a file of a run attempt. Returns `None` if it does not exist.
    pub async fn read_file(&self, run: &RunRef, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.read_bytes(&self.file_path(run, name)).await?.map(Vec::from))
    }

    /// Reads an artifact of a run attempt that has at most `limit` bytes. Returns `None` if it does not exist.
    pub async fn read_artifact(&self, run: &RunRef, name: &str, limit: u64) -> Result<Option<Bytes>, StoreError> {
        self.read_at_most(&self.file_path(run, name), limit).await
    }

    /// Reads a record as it is stored. The result is empty if the record does not exist.
    pub(super) async fn record_bytes(&self, run: &RunRef, part: RecordPart) -> Result<Bytes, StoreError> {
        Ok(self.read_bytes(&self.file_path(run, &record_file_name(part))).await?.unwrap_or_default())
    }

    /// Returns the summary of a run attempt as it is stored, or `None` if it does not exist.
    pub async fn summary_text(&self, run: &RunRef) -> Result<Option<String>, StoreError> {
        let content = self.read_file(run, &record_file_name(RecordPart::Summary)).await?;
        Ok(content.and_then(|content| String::from_utf8(content).ok()))
    }

    /// Returns the record of a section, or `None` if it does not exist.
    pub async fn section_record(&self, run: &RunRef, part: RecordPart) -> Result<Option<CycleRecord>, StoreError> {
        let content = self.read_file(run, &record_file_name(part)).await?;
        Ok(content.and_then(|content| limits::parse(&content).ok()))
    }

    /// Uploads a record that was stored in a ConfigMap. Replaces an existing record: an upload without a response can have stored another
    /// version, but the run has counted the one in the ConfigMap.
    pub async fn upload_record(&self, run: &RunRef, record: &StoredRecord) -> Result<(), StoreError> {
        let name = record_file_name(record.part);
        self.write_file(run, &name, record.text.clone().into_bytes()).await?;
        match self.read_file(run, &name).await? {
            Some(found) if digest(&String::from_utf8_lossy(&found)) == record.digest => Ok(()),
            _ => Err(StoreError::Transient(format!(
                "{}: the store returned other content; trying again",
                self.error_context("store", &self.file_path(run, &name))
            ))),
        }
    }

    /// Returns whether a record exists.
    pub async fn has_record(&self, run: &RunRef, part: RecordPart) -> Result<bool, StoreError> {
        self.has_file(run, &record_file_name(part)).await
    }

    async fn has_file(&self, run: &RunRef, name: &str) -> Result<bool, StoreError> {
        let path = self.file_path(run, name);
        match with_timeout(self.store.head(&path)).await {
            Ok(_) => Ok(true),
            Err(Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(store_error(&self.error_context("find", &path), &error)),
        }
    }

    /// Returns the paths of a record's missing logs and incomplete artifact directories.
    pub async fn missing_files(&self, record: &CycleRecord) -> Result<Vec<String>, StoreError> {
        let mut missing = Vec::new();
        for step in record.phases.iter().flat_map(|phase| &phase.steps) {
            if let Some(log) = step.log.as_ref().and_then(|log| log.file.as_ref())
                && !self.has_file(&record.run, log).await?
            {
                missing.push(log.clone());
            }
            if let Some(ArtifactsRecord { directory, count, .. }) = &step.artifacts {
                let mut rest = *count;
                let take = |_| {
                    rest = rest.saturating_sub(1);
                    rest > 0
                };
                self.for_each_file(&self.file_path(&record.run, directory), take).await?;
                missing.extend((rest > 0).then(|| directory.clone()));
            }
        }
        Ok(missing)
    }

    /// Checks that the records that were counted still exist.
    ///
    /// # Errors
    ///
    /// Returns an error that names the missing records, or if the store does not respond.
    pub async fn check_complete(&self, run: &RunRef, counted: &[RecordPart]) -> Result<(), StoreError> {
        const NAMED: usize = 5;
        let directory = self.attempt_directory(run);
        let stored = self.list_records(run).await?;
        let missing: Vec<String> = counted
            .iter()
            .filter(|part| stored.binary_search(part).is_err())
            .map(|part| record_file_name(*part))
            .collect();
        if missing.is_empty() {
            return Ok(());
        }
        let more = if missing.len() > NAMED { ", …" } else { "" };
        Err(StoreError::Permanent(format!(
            "{} of {} records no longer exist in {directory} in {}: {}{more}; restore them, and check the store for lifecycle rules",
            missing.len(),
            counted.len(),
            self.url,
            missing[..missing.len().min(NAMED)].join(", "),
        )))
    }

    /// Stores a record and verifies the stored content. If the record already exists, it is kept as it is.
    pub async fn put(&self, record: &ConfigMapRecord) -> Result<Stored, StoreError> {
        let path = self.file_path(&record.run, &record_file_name(record.part));
        let action = self.error_context("store", &path);
        let expected_digest = record.text().digest();
        let content = record.text().text().as_bytes().to_vec();
        let once = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
        let put = with_timeout(self.store.put_opts(&path, content.clone().into(), once)).await;
        match put {
            Ok(_) | Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => {}
            // Without conditional writes, another write can't interfere, because the path contains the UID of the run and the section.
            Err(error) if is_unsupported(&error) => {
                let put = with_timeout(self.store.put(&path, content.into())).await;
                put.map_err(|error| store_error(&action, &error))?;
            }
            Err(error) => return Err(store_error(&action, &error)),
        }
        // The stored content is decisive, regardless of the response. An earlier write may have stored another version.
        let Some(found) = self.read_bytes(&path).await? else {
            return Err(StoreError::Transient(format!(
                "{action}: the file does not exist after the upload; trying again"
            )));
        };
        let found = String::from_utf8_lossy(&found).into_owned();
        let stored_digest = digest(&found);
        if stored_digest != expected_digest && !is_record_of(&found, &record.run, record.part) {
            return Err(StoreError::Permanent(format!(
                "{action}: the existing file has other content; delete it if it is not needed"
            )));
        }
        Ok(Stored { adopted: stored_digest != expected_digest, digest: stored_digest, uid: String::new() })
    }

    /// Deletes a file if it exists.
    pub(super) async fn delete_file(&self, path: &Path) -> Result<(), StoreError> {
        match with_timeout(self.store.delete(path)).await {
            Ok(()) | Err(Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(store_error(&self.error_context("delete", path), &error)),
        }
    }

    /// Returns all records of a run, ordered by attempt, setup, cycles, cleanup and summary.
    pub async fn read(&self, run: &RunRef) -> Result<Vec<StoredRecord>, StoreError> {
        let parts = self.find_records(run, &self.run_directory(run)).await?;
        let found = read_each(parts, |(attempt, part)| {
            let path = self.file_path(&RunRef { attempt, ..run.clone() }, &record_file_name(part));
            self.read_record(path, attempt, part).boxed()
        });
        let mut records: Vec<StoredRecord> = found.try_filter_map(async |record| Ok(record)).try_collect().await?;
        for attempt in records.chunk_by_mut(|one, other| one.attempt == other.attempt) {
            let digests = self.indexed_digests(&RunRef { attempt: attempt[0].attempt, ..run.clone() }).await?;
            for record in attempt {
                record.is_intact &= digests.get(&record_file_name(record.part)).is_none_or(|it| *it == record.digest);
            }
        }
        Ok(records)
    }

    async fn read_record(
        &self,
        path: Path,
        attempt: u32,
        part: RecordPart,
    ) -> Result<Option<StoredRecord>, StoreError> {
        let Some(bytes) = self.read_bytes(&path).await? else { return Ok(None) };
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let json: Value = limits::parse(&text).unwrap_or_default();
        let outcome = json["outcome"].as_str().or(json["verdict"]["phase"].as_str()).unwrap_or_default().to_owned();
        let digest = digest(&text);
        Ok(Some(StoredRecord {
            name: path.to_string(),
            attempt,
            part,
            outcome,
            digest,
            is_intact: !json.is_null(),
            text,
        }))
    }

    /// Returns the run attempt and the part of a record from its path. Returns `None` for other files.
    pub(super) fn parse_path(&self, run: &RunRef, path: &Path) -> Option<(u32, RecordPart)> {
        let directory = self.run_directory(run);
        let rest: Vec<String> = path.prefix_match(&directory)?.map(|part| part.as_ref().to_owned()).collect();
        let attempt = rest.first()?.strip_prefix('a')?.parse().ok()?;
        Some((attempt, parse_file_name(&rest[1..].join("/"))?))
    }

    pub(super) async fn read_bytes(&self, path: &Path) -> Result<Option<Bytes>, StoreError> {
        self.read_at_most(path, MAX_FILE).await
    }

    async fn read_at_most(&self, path: &Path, limit: u64) -> Result<Option<Bytes>, StoreError> {
        let read = async {
            let file = self.store.get(path).await?;
            if file.meta.size > limit { Ok(None) } else { file.bytes().await.map(Some) }
        };
        match with_timeout(read).await {
            Ok(Some(bytes)) => Ok(Some(bytes)),
            Ok(None) => {
                let context = self.error_context("read", path);
                Err(StoreError::Permanent(format!("{context}: the file has more than {limit} bytes")))
            }
            Err(Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(store_error(&self.error_context("read", path), &error)),
        }
    }

    pub(super) fn error_context(&self, verb: &str, path: &Path) -> String {
        format!("failed to {verb} {path} in {}", self.url)
    }
}

/// Reads the items in order. At most [`MAX_CONCURRENT_READS`] results are in memory at the same time.
pub(super) fn read_each<'a, I: Send + 'a, T: Send + 'a>(
    items: Vec<I>,
    read: impl Fn(I) -> BoxFuture<'a, Result<T, StoreError>> + Send + 'a,
) -> BoxStream<'a, Result<T, StoreError>> {
    // Each file reserves its own memory.
    stream::iter(items.into_iter().map(move |item| memory::scope(read(item)))).buffered(MAX_CONCURRENT_READS).boxed()
}

/// Returns whether the client or the server lacks a feature. The library has no variant for the status of the server.
fn is_unsupported(error: &Error) -> bool {
    matches!(error, Error::NotSupported { .. } | Error::NotImplemented { .. })
        || error.to_string().contains("501 Not Implemented")
}

/// Waits for an operation within [`TIMEOUT`].
async fn with_timeout<T>(call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    within(tokio::time::Instant::now() + TIMEOUT, call).await
}

async fn within<T>(deadline: tokio::time::Instant, call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    tokio::time::timeout_at(deadline, call).await.unwrap_or_else(|_| {
        Err(Error::Generic { store: "results", source: format!("no response within {} s", TIMEOUT.as_secs()).into() })
    })
}

/// Returns a name as object stores return it. They encode some characters.
pub fn stored_name(name: &str) -> String {
    name.split('/').fold(Path::default(), Path::join).to_string()
}

/// Returns the file name of a record, relative to the directory of the run attempt.
pub(super) fn record_file_name(part: RecordPart) -> String {
    match part {
        RecordPart::Cycle(_) => format!("cycles/{part}.json"),
        part => format!("{part}.json"),
    }
}

fn parse_file_name(name: &str) -> Option<RecordPart> {
    match name {
        "setup.json" => Some(RecordPart::Setup),
        "cleanup.json" => Some(RecordPart::Cleanup),
        "summary.json" => Some(RecordPart::Summary),
        name => name.strip_prefix("cycles/c")?.strip_suffix(".json")?.parse().ok().map(RecordPart::Cycle),
    }
}

/// Returns whether a string is the record of the given part of a run.
fn is_record_of(text: &str, run: &RunRef, part: RecordPart) -> bool {
    let Ok(json) = limits::parse::<Value>(text) else { return false };
    let same = json["run"]["uid"].as_str() == Some(&run.uid) && json["run"]["attempt"] == run.attempt;
    same && match part {
        RecordPart::Cycle(number) => json["cycle"] == number,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::error::normalize_message;
    use super::*;
    use object_store::memory::InMemory;
    use soak_api::records::samples::{record, run};

    fn objects() -> ObjectStoreClient {
        ObjectStoreClient::new(Arc::new(InMemory::new()), Path::from("soak"), "memory".into())
    }

    #[test]
    fn record_path_is_parsed_back() {
        let objects = objects();
        for part in [
            RecordPart::Setup,
            RecordPart::Cycle(12),
            RecordPart::Cycle(1_000_000),
            RecordPart::Cleanup,
            RecordPart::Summary,
        ] {
            let path = objects.file_path(&run(), &record_file_name(part));
            assert_eq!(objects.parse_path(&run(), &path), Some((1, part)), "{path}");
        }
        let path = objects.file_path(&run(), "cycles/c000012.json");
        assert!(path.as_ref().starts_with("soak/") && path.as_ref().ends_with("/a1/cycles/c000012.json"), "{path}");
        assert_eq!(objects.parse_path(&run(), &objects.file_path(&run(), "logs/c000012/x.log.gz")), None);
    }

    #[tokio::test]
    async fn first_stored_record_is_adopted() {
        let objects = objects();
        let first = ConfigMapRecord::from(&record());
        let stored = objects.put(&first).await.unwrap();
        assert_eq!((stored.digest.as_str(), stored.adopted), (first.text().digest(), false));
        let mut other = record();
        other.seconds = Some(1.0);
        let adopted = objects.put(&(&other).into()).await.unwrap();
        assert_eq!((adopted.digest.as_str(), adopted.adopted), (first.text().digest(), true));
        let read = objects.read(&run()).await.unwrap();
        assert_eq!(read.len(), 1);
        assert_eq!(read[0].cycle().unwrap(), record());

        let part = RecordPart::Cycle(record().cycle);
        let path = objects.file_path(&run(), &record_file_name(part));
        objects.store.put(&path, b"{}".to_vec().into()).await.unwrap();
        assert!(objects.put(&first).await.unwrap_err().to_string().contains("other content"));
        objects.upload_record(&run(), &read[0]).await.unwrap();
        assert!(objects.has_record(&run(), part).await.unwrap());
    }

    #[tokio::test]
    async fn record_that_differs_from_index_is_not_intact() {
        let objects = objects();
        let part = RecordPart::Cycle(record().cycle);
        objects.put(&ConfigMapRecord::from(&record())).await.unwrap();
        objects.write_index(&run(), chrono::Utc::now()).await.unwrap();
        assert!(objects.read(&run()).await.unwrap()[0].is_intact);
        let edited = serde_json::to_vec(&CycleRecord { seconds: Some(1.0), ..record() }).unwrap();
        objects.write_file(&run(), &record_file_name(part), edited).await.unwrap();
        assert!(!objects.read(&run()).await.unwrap()[0].is_intact);
    }

    #[tokio::test]
    async fn lost_log_and_artifacts_are_named() {
        let (objects, mut record, file) = (objects(), record(), "logs/c000012/a/b-1.log.gz");
        record.phases[0].steps[0].log.get_or_insert_default().file = Some(file.into());
        let directory = "artifacts/c000012/a/b-1";
        let artifacts = ArtifactsRecord { directory: directory.into(), count: 1, ..ArtifactsRecord::default() };
        record.phases[0].steps[0].artifacts = Some(artifacts);
        assert_eq!(objects.missing_files(&record).await.unwrap(), [file, directory]);
        for name in [file, &format!("{directory}/50%.png")] {
            objects.write_file(&record.run, name, Vec::new()).await.unwrap();
        }
        assert!(objects.missing_files(&record).await.unwrap().is_empty());
    }

    #[tokio::test]
    async fn missing_records_are_named() {
        let objects = objects();
        let counted = [RecordPart::Setup, RecordPart::Cycle(record().cycle)];
        let missing = objects.check_complete(&run(), &counted).await.unwrap_err();
        assert!(!missing.is_transient());
        let named = "2 of 2 records no longer exist in soak/";
        assert!(missing.to_string().contains(named) && missing.to_string().contains("setup.json, cycles/c000012.json"));
        objects.put(&ConfigMapRecord::from(&record())).await.unwrap();
        objects.check_complete(&run(), &counted[1..]).await.unwrap();
        assert!(objects.check_complete(&run(), &counted).await.is_err());
    }

    #[test]
    fn error_message_is_stable_and_has_no_signature() {
        let text = "Generic S3 error: Error performing PUT http://a/b?X-Amz-Signature=abc in 12.5ms, after 2 retries, max_retries: 2, retry_timeout: 10s  - HTTP error: error sending request";
        assert_eq!(
            normalize_message(text),
            "Generic S3 error: Error performing PUT http://a/b - HTTP error: error sending request"
        );
    }
}
