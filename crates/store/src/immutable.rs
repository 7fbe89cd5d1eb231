//! Immutable ConfigMaps of runs: records and the resolved spec.
//!
//! The name of a ConfigMap depends only on the run, the attempt and the part. If the operator repeats a write after a crash, it finds the
//! existing ConfigMap. A digest and the UID of the run show whether the content is authentic.
//!
//! The operator uses its own permissions for these ConfigMaps (S12). The client must not retry a POST by itself. After an ambiguous
//! response, the operator reads the ConfigMap instead.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::core::v1::ConfigMap,
    apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference},
};
use kube::{Api, Client, ResourceExt, api::PostParams};

use super::{
    configmap::record_name,
    kube_error::{CallFailure, StoreError, call},
};
use soak_api::{
    names::{GROUP, OPERATOR_FIELD_MANAGER, VERSION, label},
    records::{RunRef, digest},
};

/// Maximum length of a label value.
const MAX_LABEL_LENGTH: usize = 63;
/// Labels that distinguish the ConfigMaps of a run.
const IDENTIFYING_LABELS: [&str; 3] = [label::RUN_ATTEMPT, label::RECORD, label::CYCLE];

/// Identifies an immutable ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImmutableConfigMap<'a> {
    /// Run attempt that owns the ConfigMap.
    pub run: &'a RunRef,
    pub name: String,
    /// Value of the label [`RECORD`](label::RECORD).
    pub part: &'static str,
    /// Number of the cycle, for records of cycles.
    pub cycle: Option<u32>,
    /// Key of the content in the data.
    pub key: &'static str,
    /// Noun phrase for messages, such as `the record`.
    pub description: &'static str,
}

/// Content of an existing ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredConfigMap {
    /// Stored content. It can differ from the content to be stored if the ConfigMap already existed.
    pub text: String,
    /// Digest of the stored content.
    pub digest: String,
    pub uid: String,
    /// Whether the ConfigMap already existed. This happens after a crash of the operator, or if a response was lost.
    pub adopted: bool,
}

impl<'a> ImmutableConfigMap<'a> {
    /// Identifies a ConfigMap that is not a record. `part` is also the end of its name.
    pub fn new(run: &'a RunRef, part: &'static str, key: &'static str, what: &'static str) -> Self {
        Self { run, name: record_name(run, part), part, cycle: None, key, description: what }
    }

    /// Identifies the ConfigMap with the resolved spec of a run that uses a template.
    pub fn resolved_spec(run: &'a RunRef) -> Self {
        Self::new(run, "spec", "spec.json", "the resolved spec")
    }

    /// Returns the manifest of the ConfigMap, which is deleted with the run.
    ///
    /// The owner reference does not block the deletion of the run.
    pub fn manifest(&self, text: String, digest: String) -> ConfigMap {
        let RunRef { name: run, namespace, uid, attempt } = self.run;
        let mut labels = BTreeMap::from([
            (label::RUN_UID.to_owned(), uid.clone()),
            (label::RUN_ATTEMPT.to_owned(), attempt.to_string()),
            (label::RECORD.to_owned(), self.part.to_owned()),
            (label::MANAGED_BY.to_owned(), OPERATOR_FIELD_MANAGER.to_owned()),
        ]);
        if run.len() <= MAX_LABEL_LENGTH {
            labels.insert(label::RUN.to_owned(), run.clone());
        }
        if let Some(number) = self.cycle {
            labels.insert(label::CYCLE.to_owned(), number.to_string());
        }
        ConfigMap {
            metadata: ObjectMeta {
                name: Some(self.name.clone()),
                namespace: Some(namespace.clone()),
                labels: Some(labels),
                annotations: Some(BTreeMap::from([(label::DIGEST.to_owned(), digest)])),
                owner_references: Some(vec![OwnerReference {
                    api_version: format!("{GROUP}/{VERSION}"),
                    kind: "SoakRun".to_owned(),
                    name: run.clone(),
                    uid: uid.clone(),
                    controller: Some(true),
                    block_owner_deletion: None,
                }]),
                ..ObjectMeta::default()
            },
            immutable: Some(true),
            data: Some(BTreeMap::from([(self.key.to_owned(), text)])),
            binary_data: None,
        }
    }

    /// Creates the ConfigMap with a manifest from [`manifest`](Self::manifest).
    ///
    /// If the ConfigMap exists, it is never overwritten, and its content is returned. A success means that the API server has returned the
    /// stored content.
    ///
    /// # Errors
    ///
    /// Transient errors allow any number of retries. The messages of other errors say what to change.
    pub async fn create(&self, client: Client, manifest: &ConfigMap) -> Result<StoredConfigMap, StoreError> {
        let namespace = &self.run.namespace;
        let api: Api<ConfigMap> = Api::namespaced(client, namespace);
        let context = format!("failed to store {} {namespace}/{}", self.description, self.name);
        let parameters = PostParams { field_manager: Some(OPERATOR_FIELD_MANAGER.to_owned()), ..PostParams::default() };
        match call(api.create(&parameters, manifest), &context, namespace).await {
            Ok(created) => self.check_digest(created).ok_or_else(|| {
                StoreError::Permanent(format!(
                    "{context}: an admission webhook changed the content; \
                     exempt ConfigMaps with the label {} from the webhook, then delete this ConfigMap",
                    label::RECORD
                ))
            }),
            Err(CallFailure::AlreadyExists) => match call(api.get(&self.name), &context, namespace).await {
                Ok(found) => self.adopt(found, &context),
                Err(failure) => Err(failure.into_error(&context)),
            },
            // A second POST would not create another object, but it would not show whether the first one is still being executed.
            Err(CallFailure::Ambiguous(message)) => match call(api.get(&self.name), &context, namespace).await {
                Ok(found) => self.adopt(found, &context),
                Err(CallFailure::NotFound) => Err(StoreError::Transient(format!(
                    "{context}: {message}; the ConfigMap does not exist; trying again"
                ))),
                Err(failure) => Err(failure.into_error(&context)),
            },
            // The API server returns this response to a POST only if the namespace does not exist.
            Err(CallFailure::NotFound) => Err(StoreError::Permanent(format!(
                "{context}: the namespace does not exist; create it again or delete the run"
            ))),
            Err(CallFailure::Rejected(error)) => Err(error),
        }
    }

    /// Reads the ConfigMap. Returns `None` if it does not exist.
    ///
    /// # Errors
    ///
    /// Returns [`StoreError::NameConflict`] if another ConfigMap has the name or the content was modified, or the error of the request.
    pub async fn get(&self, client: Client) -> Result<Option<StoredConfigMap>, StoreError> {
        let namespace = &self.run.namespace;
        let api: Api<ConfigMap> = Api::namespaced(client, namespace);
        let context = format!("failed to read {} {namespace}/{}", self.description, self.name);
        match call(api.get(&self.name), &context, namespace).await {
            Ok(found) => self.adopt(found, &context).map(Some),
            Err(CallFailure::NotFound) => Ok(None),
            Err(failure) => Err(failure.into_error(&context)),
        }
    }

    /// Accepts an existing ConfigMap if it belongs to the run attempt and was not modified.
    fn adopt(&self, found: ConfigMap, context: &str) -> Result<StoredConfigMap, StoreError> {
        let refuse = |problem: &str| {
            Err(StoreError::NameConflict(format!(
                "{context}: the existing ConfigMap {problem}; delete it if it is not needed"
            )))
        };
        let labels = found.labels();
        let is_owned = found.owner_references().iter().any(|owner| owner.uid == self.run.uid);
        let belongs_to_run = is_owned && labels.get(label::RUN_UID) == Some(&self.run.uid);
        if !belongs_to_run && !soak_api::test_switches::is_disabled("uid-check") {
            return refuse("was not created for this run");
        }
        let expected =
            [Some(self.run.attempt.to_string()), Some(self.part.to_owned()), self.cycle.map(|it| it.to_string())];
        if IDENTIFYING_LABELS.iter().zip(&expected).any(|(label, expected)| labels.get(*label) != expected.as_ref()) {
            return refuse("has the labels of another record");
        }
        match self.check_digest(found) {
            Some(made) => Ok(StoredConfigMap { adopted: true, ..made }),
            None => refuse("was modified"),
        }
    }

    /// Returns the content if it matches the digest in the annotation.
    fn check_digest(&self, mut map: ConfigMap) -> Option<StoredConfigMap> {
        let text = map.data.as_mut()?.remove(self.key)?;
        let digest = digest(&text);
        let uid = map.uid().unwrap_or_default();
        (map.annotations().get(label::DIGEST) == Some(&digest)).then_some(StoredConfigMap {
            text,
            digest,
            uid,
            adopted: false,
        })
    }
}
