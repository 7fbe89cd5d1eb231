//! The part of an object's metadata that the operator reads.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{OwnerReference, Time};
use kube::{Resource, api::ObjectMeta};
use serde::{Deserialize, Deserializer};

use soak_api::{
    SoakRun, SoakSchedule, SoakSearch,
    names::{FINALIZER, label},
    status::test_plan::MAX_ANNOTATION,
};

/// Metadata that the operator reads. Managed fields alone can be longer than the rest of the object.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReadMetadata {
    name: Option<String>,
    namespace: Option<String>,
    uid: Option<String>,
    resource_version: Option<String>,
    generation: Option<i64>,
    creation_timestamp: Option<Time>,
    deletion_timestamp: Option<Time>,
    finalizers: Option<Vec<String>>,
    owner_references: Vec<OwnerReference>,
    pub(super) annotations: ReadAnnotations,
}

impl ReadMetadata {
    /// Returns the controlling owner if it has the kind `K`.
    pub(super) fn controller<K: Resource<DynamicType = ()>>(&self) -> Option<&OwnerReference> {
        let owner = self.owner_references.iter().find(|it| it.controller == Some(true))?;
        let has_kind = owner.kind == K::kind(&()) && owner.api_version.split('/').next() == Some(&*K::group(&()));
        // The API server doesn't limit the length of these fields.
        (has_kind && owner.api_version.len() + owner.name.len() + owner.uid.len() <= 512).then_some(owner)
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct ReadAnnotations {
    #[serde(rename = "soak.dev/scheduled-at")]
    pub(super) scheduled_at: Option<String>,
    #[serde(rename = "soak.dev/test-command")]
    test_command: Option<String>,
    #[serde(rename = "soak.dev/test-plan")]
    test_plan: Option<String>,
    #[serde(rename = "soak.dev/test-file")]
    test_file: Option<String>,
    #[serde(rename = "soak.dev/trigger")]
    trigger: Option<String>,
}

impl ReadAnnotations {
    /// Returns those with which `kubectl soak test` describes its run, and the trigger of a night, unless they are too long.
    fn into_map(self) -> Option<BTreeMap<String, String>> {
        let all = [
            (label::TEST_COMMAND, self.test_command),
            (label::TEST_PLAN, self.test_plan),
            (label::TEST_FILE, self.test_file),
            (label::TRIGGER, self.trigger),
        ];
        let present = all.into_iter().filter_map(|(name, text)| Some((name.to_owned(), text?)));
        let kept: BTreeMap<_, _> = present.filter(|(_, text)| text.len() <= MAX_ANNOTATION).collect();
        (!kept.is_empty()).then_some(kept)
    }
}

/// Response to a write. Only the metadata is parsed.
#[derive(Debug, Deserialize)]
pub struct WrittenMetadata {
    /// Metadata without managed fields, labels and most annotations.
    #[serde(deserialize_with = "metadata")]
    pub metadata: ObjectMeta,
}

impl From<ReadMetadata> for ObjectMeta {
    fn from(read: ReadMetadata) -> Self {
        Self {
            owner_references: read
                .controller::<SoakSchedule>()
                .or(read.controller::<SoakSearch>())
                .or(read.controller::<SoakRun>())
                .map(|it| vec![it.clone()]),
            name: read.name,
            namespace: read.namespace,
            uid: read.uid,
            resource_version: read.resource_version,
            generation: read.generation,
            creation_timestamp: read.creation_timestamp,
            deletion_timestamp: read.deletion_timestamp,
            finalizers: read.finalizers.map(shorten_finalizers),
            annotations: read.annotations.into_map(),
            ..Self::default()
        }
    }
}

/// Keeps the finalizer of the operator and one other, which shows that the list can be incomplete. Their number has no limit.
fn shorten_finalizers(all: Vec<String>) -> Vec<String> {
    let own = all.iter().find(|it| *it == FINALIZER).cloned();
    all.into_iter().find(|it| it != FINALIZER).into_iter().chain(own).collect()
}

pub(crate) fn metadata<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    ReadMetadata::deserialize(deserializer).map(ObjectMeta::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn annotations_of_plugin_reach_controllers() {
        let kept = [label::TEST_COMMAND, label::TEST_FILE, label::TEST_PLAN, label::TRIGGER];
        let annotations: BTreeMap<_, _> = kept.into_iter().chain(["other"]).map(|name| (name, "x")).collect();
        let read = metadata(serde_json::json!({"annotations": annotations})).unwrap();
        assert_eq!(read.annotations.unwrap().keys().collect::<Vec<_>>(), kept);
    }
}
