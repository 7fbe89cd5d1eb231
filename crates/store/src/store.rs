//! Stores, reads and deletes records in ConfigMaps.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client, ResourceExt,
    api::{DeleteParams, ListParams, Preconditions},
};

use super::{
    configmap::{ConfigMapRecord, RECORD_KEY, RecordPart},
    immutable::StoredConfigMap,
    kube_error::{CallFailure, StoreError, call},
};
use soak_api::{
    limits,
    names::label,
    records::{CycleRecord, RunRef, SummaryRecord, digest},
};
use soak_net::cluster::pages::Pages;

/// Result of storing a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// Digest of the stored content. It can differ from that of the record if the ConfigMap already existed.
    pub digest: String,
    /// UID of the ConfigMap.
    pub uid: String,
    /// Whether the record was already stored, for example before a crash of the operator.
    pub adopted: bool,
}

/// Stores a record. If the ConfigMap already exists, its content is kept, see
/// [`ImmutableConfigMap::create`](super::ImmutableConfigMap::create).
pub async fn store_record(client: Client, record: &ConfigMapRecord) -> Result<Stored, StoreError> {
    let StoredConfigMap { digest, uid, adopted, text: _ } =
        record.config_map().create(client, &record.manifest()).await?;
    Ok(Stored { digest, uid, adopted })
}

/// Result of [`delete_records`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeletedRecords {
    /// Number of deleted records.
    pub count: usize,
    /// Names of ConfigMaps that were not deleted, because they are not records of the run.
    pub skipped: Vec<String>,
}

/// Deletes a record whose UID is known, with a single request.
///
/// # Errors
///
/// Returns a transient error if another object has the name. [`delete_records`] can handle this case.
pub async fn delete_by_uid(client: Client, namespace: &str, name: &str, uid: &str) -> Result<(), StoreError> {
    let api: Api<ConfigMap> = Api::namespaced(client, namespace);
    let context = format!("failed to delete the record {namespace}/{name}");
    let uid = Preconditions { uid: Some(uid.to_owned()), resource_version: None };
    match call(api.delete(name, &DeleteParams::default().preconditions(uid)), &context, namespace).await {
        Ok(_) | Err(CallFailure::NotFound) => Ok(()),
        Err(failure) => Err(failure.into_error(&context)),
    }
}

/// Deletes records of a run by name. Skips records that no longer exist and ConfigMaps that are not records of the run.
///
/// Each deletion needs two requests, because it requires the UID from the metadata. Without the UID, it could delete a ConfigMap of
/// another client. A deletion by label selector would need the permission to delete all ConfigMaps in the namespace.
pub async fn delete_records(
    client: Client,
    namespace: &str,
    run_uid: &str,
    names: &[String],
) -> Result<DeletedRecords, StoreError> {
    let api: Api<ConfigMap> = Api::namespaced(client, namespace);
    let mut result = DeletedRecords::default();
    for name in names {
        let context = format!("failed to delete the record {namespace}/{name}");
        let found = match call(api.get_metadata(name), &context, namespace).await {
            Ok(found) => found,
            Err(CallFailure::NotFound) => continue,
            Err(failure) => return Err(failure.into_error(&context)),
        };
        let labels = found.labels();
        if labels.get(label::RUN_UID).map(String::as_str) != Some(run_uid) || !labels.contains_key(label::RECORD) {
            result.skipped.push(name.clone());
            continue;
        }
        let uid = Preconditions { uid: found.uid(), resource_version: None };
        match call(api.delete(name, &DeleteParams::default().preconditions(uid)), &context, namespace).await {
            Ok(_) => result.count += 1,
            Err(CallFailure::NotFound) => {}
            Err(failure) => return Err(failure.into_error(&context)),
        }
    }
    Ok(result)
}

/// Returns a record by its name, or `None` if it does not exist or is not a record.
pub(super) async fn get_record(
    client: Client,
    namespace: &str,
    name: &str,
) -> Result<Option<StoredRecord>, StoreError> {
    let api: Api<ConfigMap> = Api::namespaced(client, namespace);
    let context = format!("failed to read the record {namespace}/{name}");
    match call(api.get(name), &context, namespace).await {
        Ok(map) => Ok(parse_record(map)),
        Err(CallFailure::NotFound) => Ok(None),
        Err(failure) => Err(failure.into_error(&context)),
    }
}

/// Stored record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    /// Name of the ConfigMap, or path in the object store.
    pub name: String,
    /// Number of the run attempt.
    pub attempt: u32,
    /// Part of the run attempt that the record describes.
    pub part: RecordPart,
    /// Outcome of the section or the run.
    pub outcome: String,
    /// Digest that was stored with the record.
    pub digest: String,
    /// Whether the content matches the digest.
    pub is_intact: bool,
    /// Content of the record.
    pub text: String,
}

impl StoredRecord {
    /// Parses the record of a section.
    pub fn cycle(&self) -> Result<CycleRecord, serde_json::Error> {
        limits::parse(&self.text)
    }

    /// Parses the summary of a run attempt.
    pub fn summary(&self) -> Result<SummaryRecord, serde_json::Error> {
        limits::parse(&self.text)
    }
}

/// Returns all records of a run, ordered by attempt, setup, cycles, cleanup and summary.
///
/// Skips ConfigMaps without the labels of a record. Modified records are not [`is_intact`](StoredRecord::is_intact).
pub async fn read_records(client: Client, namespace: &str, run_uid: &str) -> Result<Vec<StoredRecord>, StoreError> {
    let api: Api<ConfigMap> = Api::namespaced(client, namespace);
    let context = format!("failed to read the records of run {run_uid} in namespace {namespace}");
    let parameters = ListParams::default().labels(&format!("{}={run_uid},{}", label::RUN_UID, label::RECORD));
    let mut pages = Pages::new(&api, parameters, usize::MAX);
    let mut records = Vec::new();
    while let Some(page) =
        call(pages.next(), &context, namespace).await.map_err(|failure| failure.into_error(&context))?
    {
        records.extend(page.into_iter().filter_map(parse_record));
    }
    records.sort_by_key(|record| (record.attempt, record.part));
    Ok(records)
}

/// Returns the parts of a run attempt that have a record. Reads only metadata, because other clients can create many large ConfigMaps with
/// the labels of the run.
pub(super) async fn list_parts(client: Client, run: &RunRef) -> Result<Vec<RecordPart>, StoreError> {
    let RunRef { namespace, uid, attempt, .. } = run;
    let api: Api<ConfigMap> = Api::namespaced(client, namespace);
    let context = format!("failed to list the records of run {uid} in namespace {namespace}");
    let labels = format!("{}={uid},{}={attempt},{}", label::RUN_UID, label::RUN_ATTEMPT, label::RECORD);
    let mut pages = Pages::new(&api, ListParams::default().labels(&labels), usize::MAX);
    let mut parts = Vec::new();
    while let Some(page) =
        call(pages.next_metadata(), &context, namespace).await.map_err(|failure| failure.into_error(&context))?
    {
        parts.extend(page.iter().filter_map(|map| RecordPart::from_labels(map.labels())));
    }
    Ok(parts)
}

fn parse_record(mut map: ConfigMap) -> Option<StoredRecord> {
    let text = map.data.as_mut()?.remove(RECORD_KEY)?;
    let noted = map.annotations().get(label::DIGEST).cloned().unwrap_or_default();
    Some(StoredRecord {
        attempt: map.labels().get(label::RUN_ATTEMPT)?.parse().ok()?,
        part: RecordPart::from_labels(map.labels())?,
        outcome: map.labels().get(label::OUTCOME).cloned().unwrap_or_default(),
        name: map.name_any(),
        is_intact: digest(&text) == noted,
        digest: noted,
        text,
    })
}
