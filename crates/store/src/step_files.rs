//! Limits the total size of the logs and artifacts of a run attempt.

use std::collections::BTreeMap;

use object_store::path::Path;

use super::{configmap::RecordPart, kube_error::StoreError, objects::ObjectStoreClient};
use soak_api::{checkpoint::Outcome, records::RunRef};
use soak_limits::memory;

/// Directories with the files of steps. Both have one subdirectory per section.
const DIRECTORIES: [&str; 2] = ["logs", "artifacts"];
/// Maximum number of sections whose files one call considers for deletion.
const MAX_SECTIONS: usize = 16_384;
/// Memory for each of these sections, in bytes.
const SECTION_MEMORY: usize = 64;

impl ObjectStoreClient {
    /// Returns the size of the logs and artifacts of a section in bytes.
    pub async fn step_file_bytes(&self, run: &RunRef, part: RecordPart) -> Result<u64, StoreError> {
        let mut bytes = 0_u64;
        for directory in self.section_directories(run, part) {
            self.for_each_file(&directory, |file| {
                bytes = bytes.saturating_add(file.size);
                true
            })
            .await?;
        }
        Ok(bytes)
    }

    /// Deletes logs and artifacts if they exceed `limit` bytes: first those of successful sections, then those of the others, oldest
    /// first. Returns the size of the remaining files.
    pub async fn limit_step_files(&self, run: &RunRef, limit: u64) -> Result<u64, StoreError> {
        let (mut total, sections) = self.measure_sections(run).await?;
        if total <= limit {
            return Ok(total);
        }
        // Without free space, each further cycle would list all files again.
        let goal = limit - limit / 10;
        let mut unsuccessful = Vec::new();
        for (part, bytes) in sections {
            if total <= goal {
                break;
            }
            if self.section_record(run, part).await?.is_some_and(|record| record.outcome == Outcome::Succeeded) {
                self.delete_step_files(run, part).await?;
                total = total.saturating_sub(bytes);
            } else {
                unsuccessful.push((part, bytes));
            }
        }
        for (part, bytes) in unsuccessful {
            if total <= goal {
                break;
            }
            self.delete_step_files(run, part).await?;
            total = total.saturating_sub(bytes);
        }
        Ok(total)
    }

    /// Returns the size of all logs and artifacts, and their size for each of the oldest sections.
    async fn measure_sections(&self, run: &RunRef) -> Result<(u64, BTreeMap<RecordPart, u64>), StoreError> {
        memory::reserve(MAX_SECTIONS * SECTION_MEMORY)
            .await
            .map_err(|error| StoreError::Transient(error.to_string()))?;
        let (mut total, mut sections) = (0_u64, BTreeMap::<RecordPart, u64>::new());
        for directory in DIRECTORIES.map(|name| self.file_path(run, name)) {
            self.for_each_file(&directory, |file| {
                if let Some(part) = parse_section(&directory, &file.location) {
                    total = total.saturating_add(file.size);
                    let bytes = sections.entry(part).or_default();
                    *bytes = bytes.saturating_add(file.size);
                }
                if sections.len() > MAX_SECTIONS {
                    sections.pop_last();
                }
                true
            })
            .await?;
        }
        Ok((total, sections))
    }

    async fn delete_step_files(&self, run: &RunRef, part: RecordPart) -> Result<(), StoreError> {
        for directory in self.section_directories(run, part) {
            for path in self.list_batch(&directory, None).await?.files.keys() {
                self.delete_file(path).await?;
            }
        }
        Ok(())
    }

    fn section_directories(&self, run: &RunRef, part: RecordPart) -> [Path; 2] {
        DIRECTORIES.map(|name| self.file_path(run, &format!("{name}/{part}")))
    }
}

/// Returns the section of a file below one of the [`DIRECTORIES`].
fn parse_section(directory: &Path, file: &Path) -> Option<RecordPart> {
    match file.prefix_match(directory)?.next()?.as_ref() {
        "setup" => Some(RecordPart::Setup),
        "cleanup" => Some(RecordPart::Cleanup),
        name => name.strip_prefix('c')?.parse().ok().map(RecordPart::Cycle),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use object_store::memory::InMemory;

    use super::*;
    use soak_api::records::CycleRecord;
    use soak_api::records::samples::{record, run};

    #[tokio::test]
    async fn oldest_files_of_successful_cycles_are_deleted_first() {
        use Outcome::{Failed, Inconclusive, Succeeded};
        let objects = ObjectStoreClient::new(Arc::new(InMemory::new()), Path::from("p"), "memory".into());
        for (cycle, outcome) in (1..).zip([Failed, Succeeded, Inconclusive, Succeeded, Succeeded]) {
            objects.put(&(&CycleRecord { cycle, outcome, ..record() }).into()).await.unwrap();
            for directory in DIRECTORIES {
                let name = format!("{directory}/{}/phase/step", RecordPart::Cycle(cycle));
                objects.write_file(&run(), &name, vec![0; 50]).await.unwrap();
            }
        }
        let cases: [(u64, &[u32]); 5] =
            [(500, &[1, 2, 3, 4, 5]), (499, &[1, 3, 4, 5]), (310, &[1, 3]), (199, &[3]), (99, &[])];
        for (limit, kept) in cases {
            assert_eq!(objects.limit_step_files(&run(), limit).await.unwrap(), 100 * kept.len() as u64);
            for cycle in 1..=5 {
                let bytes = objects.step_file_bytes(&run(), RecordPart::Cycle(cycle)).await.unwrap();
                assert_eq!(bytes, if kept.contains(&cycle) { 100 } else { 0 }, "limit {limit}, cycle {cycle}");
            }
        }
        assert_eq!(objects.read(&run()).await.unwrap().len(), 5, "all records are kept");
    }
}
