//! The default store of records.

use std::num::NonZeroUsize;

use kube::Client;
use lru::LruCache;
use parking_lot::Mutex;

use super::{
    configmap::{ConfigMapRecord, RecordPart, record_name},
    kube_error::StoreError,
    objects::ObjectStoreClient,
    store::{self, Stored, StoredRecord},
};
use soak_api::records::RunRef;

/// Maximum number of records whose UID is cached. Other records must be read before they are deleted.
const MAX_KNOWN_UIDS: NonZeroUsize = NonZeroUsize::new(16_384).expect("not zero");

/// Returns the summary of a run attempt from the object store, or from its ConfigMap if there is no object store.
pub async fn read_summary(
    client: Client,
    objects: Option<&ObjectStoreClient>,
    run: &RunRef,
) -> Result<Option<String>, StoreError> {
    if let Some(objects) = objects {
        return objects.summary_text(run).await;
    }
    let record = store::get_record(client, &run.namespace, &record_name(run, RecordPart::Summary)).await?;
    Ok(record.map(|record| record.text))
}

/// Stores records in immutable ConfigMaps, which are deleted with the run.
pub struct ConfigMapStore {
    client: Client,
    /// UIDs of stored records by namespace and name. With the UID, a record can be deleted without reading it first.
    known_uids: Mutex<LruCache<(String, String), String>>,
}

impl ConfigMapStore {
    /// Creates a store with the permissions of `client`.
    pub fn new(client: Client) -> Self {
        Self { client, known_uids: Mutex::new(LruCache::new(MAX_KNOWN_UIDS)) }
    }

    /// Stores a record and verifies the stored content. If the record already exists, it is kept as it is.
    pub async fn put(&self, record: &ConfigMapRecord) -> Result<Stored, StoreError> {
        let stored = store::store_record(self.client.clone(), record).await?;
        self.known_uids.lock().put((record.run.namespace.clone(), record.name()), stored.uid.clone());
        Ok(stored)
    }

    /// Deletes the records of some cycles of a run attempt. Records that no longer exist are ignored.
    pub async fn delete(&self, run: &RunRef, cycles: &[u32]) -> Result<(), StoreError> {
        for cycle in cycles {
            self.remove(run, RecordPart::Cycle(*cycle)).await?;
        }
        Ok(())
    }

    /// Returns all records of a run, ordered by attempt, setup, cycles, cleanup and summary.
    pub async fn read(&self, run: &RunRef) -> Result<Vec<StoredRecord>, StoreError> {
        store::read_records(self.client.clone(), &run.namespace, &run.uid).await
    }

    /// Returns a record, or `None` if it does not exist.
    pub async fn get(&self, run: &RunRef, part: RecordPart) -> Result<Option<StoredRecord>, StoreError> {
        store::get_record(self.client.clone(), &run.namespace, &record_name(run, part)).await
    }

    /// Returns the parts of a run attempt that have a record.
    pub async fn list(&self, run: &RunRef) -> Result<Vec<RecordPart>, StoreError> {
        store::list_parts(self.client.clone(), run).await
    }

    /// Stores a record until it is uploaded to the object store. An existing ConfigMap with other content is deleted, because it was
    /// forged or is from before a crash. The run has not counted it yet.
    pub async fn replace(&self, record: &ConfigMapRecord) -> Result<Stored, StoreError> {
        let stored = self.put(record).await?;
        if stored.digest == record.text().digest() {
            return Ok(stored);
        }
        self.remove(&record.run, record.part).await?;
        Err(StoreError::Transient(format!("deleted ConfigMap {} with other content; trying again", record.name())))
    }

    /// Deletes a record.
    pub async fn remove(&self, run: &RunRef, part: RecordPart) -> Result<(), StoreError> {
        let name = record_name(run, part);
        let known = self.known_uids.lock().pop(&(run.namespace.clone(), name.clone()));
        if let Some(uid) = known {
            return store::delete_by_uid(self.client.clone(), &run.namespace, &name, &uid).await;
        }
        store::delete_records(self.client.clone(), &run.namespace, &run.uid, &[name]).await.map(|_| ())
    }
}
