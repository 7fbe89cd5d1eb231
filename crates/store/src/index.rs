//! Index of the files of a run attempt, and the deletion of expired attempts.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use futures::{FutureExt, StreamExt, TryStreamExt, future, stream};
use object_store::{ObjectMeta, path::Path};
use serde::Deserialize;

use super::{
    configmap::RecordPart,
    kube_error::StoreError,
    objects::{INDEX_FILE, ObjectStoreClient, read_each, record_file_name},
};
use soak_api::{
    SoakSchedule, limits,
    records::{Index, IndexSchema, IndexedFile, RunRef, digest},
    spec::object_store::ArchiveRetention,
};

/// Maximum number of run attempts that one cleanup reads.
const MAX_ATTEMPTS: usize = 16_384;
/// Maximum total length of the paths of these attempts, in bytes.
const MAX_PATHS_LENGTH: usize = 4 << 20;

/// Run attempt in the object store.
#[derive(Clone, Debug, PartialEq)]
struct StoredAttempt {
    /// Name of the run.
    name: String,
    directory: Path,
    /// Modification time of the index. `None` until the attempt has finished.
    ended_at: Option<DateTime<Utc>>,
    bytes: u64,
}

impl StoredAttempt {
    fn summary(&self) -> Path {
        self.directory.clone().join(record_file_name(RecordPart::Summary))
    }
}

impl ObjectStoreClient {
    /// Writes the index of an attempt. All other files must exist.
    pub async fn write_index(&self, run: &RunRef, now: DateTime<Utc>) -> Result<(), StoreError> {
        let empty = Index { schema: IndexSchema::V1, run: run.clone(), written_at: now, files: Vec::new() };
        let empty = serde_json::to_string(&empty).unwrap_or_default();
        // The files are the last field, so their entries can follow one by one.
        let (start, end) = empty.split_at(empty.len().saturating_sub("]}".len()));
        let directory = &self.attempt_directory(run);
        let read_batch = move |after: Option<Option<Path>>| async move {
            let Some(after) = after else { return Ok::<_, StoreError>(None) };
            let mut batch = self.list_batch(directory, after.as_ref()).await?;
            batch.files.remove(&self.file_path(run, INDEX_FILE));
            let files = read_each(Vec::from_iter(batch.files), move |(path, bytes)| {
                self.index_file(run, directory, path, bytes).boxed()
            });
            Ok(Some((files, batch.next.map(Some))))
        };
        let files = stream::try_unfold(Some(None), read_batch).try_flatten().try_filter_map(future::ok);
        let mut separator = "\n";
        let entries = files.map_ok(move |file| {
            [std::mem::replace(&mut separator, ",\n"), &serde_json::to_string(&file).unwrap_or_default()]
                .concat()
                .into_bytes()
        });
        let text = |text: &str| stream::iter([Ok(text.as_bytes().to_vec())]);
        self.write_stream(run, INDEX_FILE, text(start).chain(entries).chain(text(end)).boxed()).await
    }

    /// Returns the digests of the records of an attempt by file name. The map is empty if the index is missing or invalid, or if the store
    /// returns a permanent error.
    pub(super) async fn indexed_digests(&self, run: &RunRef) -> Result<BTreeMap<String, String>, StoreError> {
        let content = match self.read_file(run, INDEX_FILE).await {
            Err(StoreError::Permanent(_)) => None,
            content => content?,
        };
        let index = content.and_then(|content| limits::parse::<Index>(&content).ok());
        Ok(index.into_iter().flat_map(|index| index.files).filter_map(|file| Some((file.path, file.digest?))).collect())
    }

    /// Returns the digest of the summary in the index of an attempt.
    pub async fn summary_digest(&self, run: &RunRef) -> Result<Option<String>, StoreError> {
        Ok(self.indexed_digests(run).await?.remove(&record_file_name(RecordPart::Summary)))
    }

    async fn index_file(
        &self,
        run: &RunRef,
        directory: &Path,
        location: Path,
        bytes: u64,
    ) -> Result<Option<IndexedFile>, StoreError> {
        let Some(path) = relative_path(directory, &location) else { return Ok(None) };
        let is_record = self.parse_path(run, &location).is_some();
        let text = if is_record { self.read_bytes(&location).await? } else { None };
        let digest = text.map(|text| digest(&String::from_utf8_lossy(&text)));
        Ok(Some(IndexedFile { path, bytes, digest }))
    }

    /// Deletes finished run attempts that exceed the retention, among those with the name of `run` or of its schedule. Keeps the attempt
    /// `run`, and the runs with the names in `baseline`. Returns the number of deleted attempts.
    ///
    /// The summary and the index of an attempt are deleted last, so that the next cleanup can continue an interrupted deletion.
    pub async fn delete_expired(
        &self,
        run: &RunRef,
        schedule: Option<&str>,
        baseline: &[String],
        retention: &ArchiveRetention,
        now: DateTime<Utc>,
    ) -> Result<usize, StoreError> {
        if *retention == ArchiveRetention::default() {
            return Ok(0);
        }
        let root = self.namespace_directory(&run.namespace);
        let (mut attempts, mut bytes) = (BTreeMap::new(), 0);
        // The next cleanup handles further attempts.
        self.for_each_file(&root, |file| {
            let count = attempts.len();
            add_file(&mut attempts, &root, &file);
            bytes += if attempts.len() > count { file.location.as_ref().len() } else { 0 };
            attempts.len() < MAX_ATTEMPTS && bytes < MAX_PATHS_LENGTH
        })
        .await?;
        let attempts = self.keep_related(attempts.into_values(), run, schedule).await?;
        let mut expired_attempts = find_expired(&attempts, &self.attempt_directory(run), retention, now);
        expired_attempts.retain(|attempt| !baseline.contains(&attempt.name));
        let mut deleted = 0;
        for attempt in &expired_attempts {
            let last = [attempt.summary(), attempt.directory.clone().join(INDEX_FILE)];
            let batch = self.list_batch(&attempt.directory, None).await?;
            for path in batch.files.keys().filter(|path| !last.contains(path)) {
                self.delete_file(path).await?;
            }
            // Deleting all files of a long run could take longer than the summary may.
            if batch.next.is_none() {
                for path in &last {
                    self.delete_file(path).await?;
                }
                deleted += 1;
            }
        }
        Ok(deleted)
    }

    /// Returns the attempts with the name of a run, and those of its schedule.
    async fn keep_related(
        &self,
        attempts: impl Iterator<Item = StoredAttempt>,
        run: &RunRef,
        schedule: Option<&str>,
    ) -> Result<Vec<StoredAttempt>, StoreError> {
        let mut related = Vec::new();
        for attempt in attempts {
            let is_related = match (schedule, SoakSchedule::name_in(&attempt.name)) {
                _ if attempt.name == run.name => true,
                (Some(own), Some(other)) => own == other,
                // Only the summary of a triggered run names its schedule.
                (Some(own), None) if attempt.name.starts_with(own) && attempt.ended_at.is_some() => {
                    self.read_schedule(&attempt).await?.as_deref() == Some(own)
                }
                _ => false,
            };
            if is_related {
                related.push(attempt);
            }
        }
        Ok(related)
    }

    async fn read_schedule(&self, attempt: &StoredAttempt) -> Result<Option<String>, StoreError> {
        #[derive(Deserialize)]
        struct Summary {
            schedule: Option<String>,
        }
        let content = match self.read_bytes(&attempt.summary()).await {
            Err(StoreError::Permanent(_)) => None,
            content => content?,
        };
        Ok(content.and_then(|content| limits::parse::<Summary>(&content).ok()?.schedule))
    }
}

fn relative_path(directory: &Path, path: &Path) -> Option<String> {
    let parts: Vec<String> = path.prefix_match(directory)?.map(|part| part.as_ref().to_owned()).collect();
    Some(parts.join("/"))
}

/// Adds a file to its run attempt. The path below the directory of the namespace starts with NAME/UID/aATTEMPT.
fn add_file(attempts: &mut BTreeMap<Path, StoredAttempt>, root: &Path, file: &ObjectMeta) {
    let parts: Vec<_> = file.location.prefix_match(root).into_iter().flatten().take(3).collect();
    if parts.len() < 3 {
        return;
    }
    let name = parts[0].as_ref().to_owned();
    let directory = parts.into_iter().fold(root.clone(), Path::join);
    let attempt = attempts.entry(directory.clone()).or_insert_with(|| StoredAttempt {
        name,
        directory,
        ended_at: None,
        bytes: 0,
    });
    attempt.bytes += file.size;
    if file.location == attempt.directory.clone().join(INDEX_FILE) {
        attempt.ended_at = Some(file.last_modified);
    }
}

/// Returns the attempts that exceed a limit. Attempts without an index may still be active, so they are kept.
fn find_expired<'a>(
    attempts: &'a [StoredAttempt],
    current: &Path,
    retention: &ArchiveRetention,
    now: DateTime<Utc>,
) -> Vec<&'a StoredAttempt> {
    let mut ended: Vec<(&StoredAttempt, DateTime<Utc>)> = attempts
        .iter()
        .filter_map(|attempt| {
            // The latest run counts as the newest one even if the clock of the store differs.
            let is_current = attempt.directory == *current;
            Some((attempt, if is_current { now } else { attempt.ended_at? }))
        })
        .collect();
    ended.sort_by_key(|(attempt, ended)| (attempt.directory != *current, std::cmp::Reverse(*ended)));
    let mut bytes = 0_u64;
    ended
        .into_iter()
        .enumerate()
        .filter(|(index, (attempt, ended))| {
            bytes = bytes.saturating_add(attempt.bytes);
            let old = retention.max_age.is_some_and(|age| now - *ended > age.as_chrono());
            let many = retention.max_runs.is_some_and(|limit| *index >= usize::try_from(limit).unwrap_or(usize::MAX));
            let large = retention.max_bytes.is_some_and(|limit| bytes > limit);
            attempt.directory != *current && (old || many || large)
        })
        .map(|(_, (attempt, _))| attempt)
        .collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chrono::TimeDelta;
    use object_store::memory::InMemory;

    use super::*;
    use crate::ConfigMapRecord;
    use soak_api::Duration;
    use soak_api::records::samples;

    fn attempt(name: &str, ended: Option<i64>, bytes: u64) -> StoredAttempt {
        StoredAttempt {
            name: name.into(),
            directory: Path::from(name),
            ended_at: ended.map(|seconds| DateTime::from_timestamp(seconds, 0).unwrap()),
            bytes,
        }
    }

    fn expired(attempts: &[StoredAttempt], retention: &ArchiveRetention) -> Vec<String> {
        let now = DateTime::from_timestamp(1_000, 0).unwrap();
        let found = find_expired(attempts, &Path::from("now"), retention, now);
        found.iter().map(|attempt| attempt.directory.to_string()).collect()
    }

    #[test]
    fn retention_expires_oldest_ended_attempts() {
        let all = [
            attempt("now", None, 100),
            attempt("old", Some(100), 10),
            attempt("new", Some(900), 10),
            attempt("middle", Some(500), 10),
            attempt("runs", None, 1_000),
        ];
        let none = ArchiveRetention::default();
        let age = ArchiveRetention { max_age: Some(Duration::from_secs(600)), ..none.clone() };
        assert_eq!(expired(&all, &age), ["old"]);
        assert_eq!(expired(&all, &ArchiveRetention { max_runs: Some(2), ..none.clone() }), ["middle", "old"]);
        assert_eq!(expired(&all, &ArchiveRetention { max_runs: Some(1), ..none.clone() }).len(), 3);
        assert_eq!(expired(&all, &ArchiveRetention { max_bytes: Some(120), ..none.clone() }), ["old"]);
        assert_eq!(expired(&all, &ArchiveRetention { max_bytes: Some(0), ..none.clone() }).len(), 3);
        assert!(expired(&all, &none).is_empty());
    }

    #[tokio::test]
    async fn index_lists_all_files_and_expired_attempt_is_deleted() {
        let objects = ObjectStoreClient::new(Arc::new(InMemory::new()), Path::from("p"), "memory".into());
        let (old, new) = (samples::run(), RunRef { uid: "other".into(), ..samples::run() });
        let record = ConfigMapRecord::from(&samples::record());
        objects.put(&record).await.unwrap();
        objects.write_file(&old, "logs/c000012/x.log.gz", b"log".to_vec()).await.unwrap();
        let now = Utc::now();
        objects.write_index(&old, now).await.unwrap();
        objects.write_index(&old, now).await.unwrap();
        let index: Index =
            serde_json::from_slice(&objects.read_file(&old, INDEX_FILE).await.unwrap().unwrap()).unwrap();
        let files: Vec<&str> = index.files.iter().map(|file| file.path.as_str()).collect();
        assert_eq!(files, ["cycles/c000012.json", "logs/c000012/x.log.gz"]);
        assert_eq!(index.files[0].digest.as_deref(), Some(record.text().digest()));
        let retention = ArchiveRetention { max_runs: Some(1), ..ArchiveRetention::default() };
        assert_eq!(
            objects.delete_expired(&old, None, &[], &retention, now + TimeDelta::seconds(1)).await.unwrap(),
            0,
            "the latest run is kept"
        );
        objects.write_file(&new, "summary.json", b"{}".to_vec()).await.unwrap();
        let baseline = [old.name.clone()];
        assert_eq!(
            objects.delete_expired(&new, None, &baseline, &retention, now + TimeDelta::seconds(1)).await.unwrap(),
            0
        );
        assert_eq!(objects.delete_expired(&new, None, &[], &retention, now + TimeDelta::seconds(1)).await.unwrap(), 1);
        assert!(!objects.has_record(&old, RecordPart::Cycle(12)).await.unwrap());
        assert!(objects.has_record(&new, RecordPart::Summary).await.unwrap());
        assert_eq!(objects.read_file(&old, INDEX_FILE).await.unwrap(), None);
    }

    #[tokio::test]
    async fn retention_deletes_only_runs_of_same_schedule_or_name() {
        let objects = ObjectStoreClient::new(Arc::new(InMemory::new()), Path::from("p"), "memory".into());
        let run = |name: &str| RunRef { name: name.into(), ..samples::run() };
        let all = [
            ("night-202701010200", "night", false),
            ("night-x7k2p", "night", false),
            ("night-eu-202701010200", "night-eu", true),
            ("night-eu-x7k2p", "night-eu", true),
            ("night-by-hand", "", true),
            ("other", "", true),
            ("night-202701020200", "night", true),
        ];
        for (name, schedule, _) in all {
            let summary = serde_json::json!({"schedule": (!schedule.is_empty()).then_some(schedule)});
            objects.write_file(&run(name), "summary.json", summary.to_string().into()).await.unwrap();
            objects.write_index(&run(name), Utc::now()).await.unwrap();
        }
        let retention = ArchiveRetention { max_runs: Some(1), ..ArchiveRetention::default() };
        assert_eq!(objects.delete_expired(&run("other"), None, &[], &retention, Utc::now()).await.unwrap(), 0);
        objects.delete_expired(&run("night-202701020200"), Some("night"), &[], &retention, Utc::now()).await.unwrap();
        for (name, _, is_kept) in all {
            assert_eq!(objects.has_record(&run(name), RecordPart::Summary).await.unwrap(), is_kept, "{name}");
        }
    }
}
