//! Lists directories of an object store. The memory doesn't depend on the number of logs and artifacts.

use std::{collections::BTreeMap, time::Duration};

use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use object_store::{
    Error, ObjectMeta,
    list::{PaginatedListOptions, PaginatedListStore},
    path::Path,
};
use tokio::time::Instant;

use super::{ObjectStoreClient, TIMEOUT, store_error, within};
use crate::{RecordPart, StoreError};
use soak_api::records::RunRef;
use soak_limits::memory;

/// Maximum number of files below a directory that is listed completely.
const MAX_FILES: usize = 1_000_000;
/// Maximum memory of a batch of files, in bytes.
const MAX_BATCH: usize = 8 << 20;
/// Memory for a file of a batch in addition to its path, in bytes.
const FILE_MEMORY: usize = 96;
/// Maximum length of the path of a listed file, in bytes. Object stores allow about 1,024. Each segment of a parsed path takes memory.
const MAX_PATH: usize = 4_096;
/// Time by which each listed file extends the timeout of its list.
const TIME_PER_FILE: Duration = Duration::from_millis(5);
/// Number of files in one list response of Azure. The default of 5,000 files would exceed the limit for XML responses.
const AZURE_PAGE_SIZE: usize = 500;

/// Part of the files below a directory.
pub(crate) struct Batch {
    /// Sizes in bytes, by path.
    pub files: BTreeMap<Path, u64>,
    /// Path after which the next batch starts, unless this is the last one.
    pub next: Option<Path>,
}

impl ObjectStoreClient {
    /// Returns the files below a directory.
    pub(super) fn list(&self, directory: &Path) -> BoxStream<'_, Result<ObjectMeta, Error>> {
        let Some(azure) = &self.azure else { return self.store.list(Some(directory)) };
        let first = PaginatedListOptions { max_keys: Some(AZURE_PAGE_SIZE), ..PaginatedListOptions::default() };
        let read_page = move |(prefix, options): (String, Option<PaginatedListOptions>)| async move {
            let Some(options) = options else { return Ok::<_, Error>(None) };
            let page = azure.list_paginated(Some(&prefix), options.clone()).await?;
            let token = page.page_token.filter(|token| !token.is_empty());
            let next = token.map(|token| PaginatedListOptions { page_token: Some(token), ..options });
            Ok(Some((stream::iter(page.result.objects).map(Ok), (prefix, next))))
        };
        stream::try_unfold((format!("{directory}/"), Some(first)), read_page).try_flatten().boxed()
    }

    /// Returns the records of a run attempt, from the setup to the summary.
    pub(crate) async fn list_records(&self, run: &RunRef) -> Result<Vec<RecordPart>, StoreError> {
        let cycles = self.find_records(run, &self.file_path(run, "cycles")).await?;
        let mut parts: Vec<RecordPart> = cycles.into_iter().map(|(_, part)| part).collect();
        for part in [RecordPart::Setup, RecordPart::Cleanup, RecordPart::Summary] {
            parts.extend(self.has_record(run, part).await?.then_some(part));
        }
        parts.sort_unstable();
        Ok(parts)
    }

    /// Returns the run attempts and parts of the records below a directory, in their order.
    pub(super) async fn find_records(
        &self,
        run: &RunRef,
        directory: &Path,
    ) -> Result<Vec<(u32, RecordPart)>, StoreError> {
        let mut records = Vec::new();
        self.for_all_files(directory, |file| records.extend(self.parse_path(run, &file.location))).await?;
        records.sort_unstable();
        records.dedup();
        Ok(records)
    }

    /// Returns the first files below a directory whose paths follow `after`. Stores list in any order, so each batch reads the whole list.
    pub(crate) async fn list_batch(&self, directory: &Path, after: Option<&Path>) -> Result<Batch, StoreError> {
        let (mut files, mut bytes, mut first_omitted) = (BTreeMap::new(), 0, None::<Path>);
        let take = |ObjectMeta { location, size, .. }| {
            if after.is_some_and(|after| location <= *after)
                || first_omitted.as_ref().is_some_and(|end| location >= *end)
            {
                return;
            }
            let memory = FILE_MEMORY + location.as_ref().len();
            bytes += if files.insert(location, size).is_none() { memory } else { 0 };
            while bytes > MAX_BATCH
                && let Some((last, _)) = files.pop_last()
            {
                bytes -= FILE_MEMORY + last.as_ref().len();
                first_omitted = Some(last);
            }
        };
        self.for_all_files(directory, take).await?;
        let next = first_omitted.and(files.keys().next_back().cloned());
        Ok(Batch { files, next })
    }

    /// Calls `take` for each file below a directory, and reserves memory for what it keeps.
    async fn for_all_files(&self, directory: &Path, mut take: impl FnMut(ObjectMeta)) -> Result<(), StoreError> {
        let context = self.error_context("list", directory);
        // A list grows by doubling, and the index of the files takes more memory than their batch.
        memory::reserve(4 * MAX_BATCH).await.map_err(|error| StoreError::Transient(format!("{context}: {error}")))?;
        let mut count = 0;
        let take = |file| {
            take(file);
            count += 1;
            count <= MAX_FILES
        };
        if self.for_each_file(directory, take).await? {
            return Ok(());
        }
        Err(StoreError::Permanent(format!("{context}: the directory has more than {MAX_FILES} files; delete some")))
    }

    /// Calls `take` for each file below a directory until it returns false. Returns whether `take` received all files.
    pub(crate) async fn for_each_file(
        &self,
        directory: &Path,
        mut take: impl FnMut(ObjectMeta) -> bool,
    ) -> Result<bool, StoreError> {
        let mut files = self.list(directory);
        let mut deadline = Instant::now() + TIMEOUT;
        let read = async {
            while let Some(file) = within(deadline, files.try_next()).await? {
                deadline += TIME_PER_FILE;
                if file.location.as_ref().len() <= MAX_PATH && !take(file) {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        read.await.map_err(|error| store_error(&self.error_context("list", directory), &error))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use object_store::{ObjectStoreExt, memory::InMemory};

    use super::*;
    use soak_api::{
        records::{
            CycleRecord, Index,
            samples::{at, record, run, summary},
        },
        spec::object_store::ArchiveRetention,
    };

    #[tokio::test]
    async fn run_with_60_000_files_is_finished_read_and_deleted() {
        let objects = ObjectStoreClient::new(Arc::new(InMemory::new()), Path::default(), "memory".into());
        for cycle in 1..=100 {
            objects.put(&(&CycleRecord { cycle, ..record() }).into()).await.unwrap();
            for file in 0..600 {
                let name = format!("artifacts/c{cycle:06}/verify/browser-1/screenshots/page-{file}.png");
                objects.write_file(&run(), &name, Vec::new()).await.unwrap();
            }
        }
        objects.check_complete(&run(), &(1..=100).map(RecordPart::Cycle).collect::<Vec<_>>()).await.unwrap();
        objects.put(&(&summary()).into()).await.unwrap();
        objects.write_series(&run()).await.unwrap();
        objects.write_index(&run(), at(0)).await.unwrap();
        let directory = objects.attempt_directory(&run());
        assert!(objects.list_batch(&directory, None).await.unwrap().next.is_some(), "the files need several batches");
        let index = objects.store.get(&objects.file_path(&run(), "index.json")).await.unwrap().bytes().await.unwrap();
        let files = serde_json::from_slice::<Index>(&index).unwrap().files;
        assert_eq!((files.len(), files.iter().filter(|file| file.digest.is_some()).count()), (60_102, 101));
        assert!(files.is_sorted_by(|one, other| one.path < other.path));
        assert_eq!(objects.read(&run()).await.unwrap().len(), 101);

        let later = RunRef { attempt: run().attempt + 1, ..run() };
        objects.write_index(&later, at(0)).await.unwrap();
        let retention = ArchiveRetention { max_runs: Some(1), ..ArchiveRetention::default() };
        for deleted in [0, 1] {
            assert_eq!(objects.delete_expired(&later, None, &[], &retention, at(0)).await.unwrap(), deleted);
        }
        assert!(objects.list_batch(&directory, None).await.unwrap().files.is_empty());
    }
}
