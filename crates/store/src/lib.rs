//! Stores of records.
//!
//! A store derives the name of each record from the run and the section, so that a repeated write does not create a
//! second record. [`ConfigMapStore`] is the default, and [`ObjectStoreClient`] uses an object store.
//!
//! This crate may use `soak-net`, `soak-limits` and `soak-api`. It knows no steps and no controllers.

mod configmap;
mod connect;
pub mod history;
mod immutable;
mod index;
mod kube_error;
mod objects;
mod records;
mod run_log;
mod series;
mod step_files;
mod store;

pub use configmap::{ConfigMapRecord, RECORD_KEY, RecordPart, record_name};
pub use connect::{StoreSettings, TenantClient, connect};
pub use immutable::{ImmutableConfigMap, StoredConfigMap};
pub use kube_error::StoreError;
pub use objects::{ObjectStoreClient, stored_name};
pub use records::{ConfigMapStore, read_summary};
pub use run_log::RunLog;
pub use store::{DeletedRecords, Stored, StoredRecord, delete_by_uid, delete_records, read_records, store_record};

#[cfg(test)]
mod tests;
