//! The operator's own resources in the caches of its watches.
//!
//! Spec and status remain strings until their object is reconciled. Most objects are idle, and a parsed manifest can need a hundred times
//! the memory of its text. An invalid object can be cached too, so that it doesn't interrupt the watch.
//!
//! This folder may use no controller.

pub(crate) mod content;
pub(crate) mod metadata;
mod old_names;
mod raw_json;
pub(crate) mod run;

use std::{borrow::Cow, collections::BTreeMap, fmt::Debug, sync::Arc};

use k8s_openapi::NamespaceResourceScope;
use kube::{
    Resource,
    api::ObjectMeta,
    core::object::{HasSpec, HasStatus},
};
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};
use serde_json::Value;

use content::Content;
use metadata::ReadMetadata;
use raw_json::RawJson;
use soak_api::{FailureInjection, FailureInjectionSpec, SoakSchedule, SoakSearch, SoakTemplate, limits, stored};
use soak_plan::PlanError;

/// Maximum length of a field that [`Cached::parse_short_fields`] returns, in bytes.
const MAX_SHORT_FIELD: usize = 4_096;

/// Kind of resource that the operator watches and reconciles.
pub trait Watched:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + HasSpec<Spec: DeserializeOwned>
    + HasStatus<Status: DeserializeOwned + Default + PartialEq + Send + Sync>
    + Clone
    + Debug
    + Serialize
    + Send
    + Sync
    + 'static
{
    /// Data of an object that the operator reads without a reconcile.
    type Summary: Clone + Debug + Send + Sync;

    /// Creates an object.
    fn from_parts(metadata: ObjectMeta, spec: Self::Spec, status: Option<Self::Status>) -> Self;

    /// Returns the summary of an object, even if it is invalid.
    fn summarize(received: &Received) -> Self::Summary;

    /// Returns the memory that the summary needs for a status, in bytes.
    fn summary_size(_status: &str) -> usize {
        0
    }

    /// Releases that memory, because the namespace has none left.
    fn shrink(_summary: &mut Self::Summary) {}
}

/// Object as the API server returns it.
#[derive(Deserialize)]
pub struct Received {
    metadata: ReadMetadata,
    #[serde(default)]
    spec: RawJson,
    #[serde(default)]
    status: RawJson,
}

/// An object that has not been parsed.
#[derive(Clone, Debug)]
pub struct Cached<K: Watched> {
    metadata: ObjectMeta,
    spec: Arc<str>,
    status: Arc<str>,
    content: Content,
    summary: K::Summary,
}

impl<K: Watched> Cached<K> {
    /// Returns the memory that a reconcile needs for the spec, in bytes.
    pub fn parsed_size(&self) -> usize {
        match self.content {
            Content::Omitted(bytes) => bytes,
            _ => limits::tree_bytes(self.spec.as_bytes()),
        }
    }

    /// Parses the object.
    ///
    /// # Errors
    ///
    /// Returns an error if the spec is too large, or if the object is older than the schema and doesn't match it.
    pub fn parse(&self) -> Result<K, PlanError> {
        old_names::check_limits(&K::kind(&()), &self.spec)?;
        self.parse_with_spec(&self.spec)
    }

    /// Parses the object without the long fields of its spec. The other fields are sufficient to revert a fault.
    ///
    /// # Errors
    ///
    /// Returns an error if a required field is too long, or if the object doesn't match the schema.
    pub fn parse_short_fields(&self) -> Result<K, PlanError> {
        let fields: BTreeMap<String, RawJson> =
            serde_json::from_str(&self.spec).map_err(|error| PlanError::new("spec", error.to_string()))?;
        let short = fields.iter().filter(|(_, value)| value.0.len() <= MAX_SHORT_FIELD);
        let short: Vec<String> = short.map(|(name, value)| format!("{name:?}:{}", value.0)).collect();
        self.parse_with_spec(&format!("{{{}}}", short.join(",")))
    }

    /// Returns the spec with today's names. It is null if it is too large.
    pub(crate) fn upgraded_spec(&self) -> Value {
        let mut spec = limits::parse(&*self.spec).unwrap_or_default();
        stored::upgrade_spec(&K::kind(&()), &mut spec);
        spec
    }

    /// Parses the status.
    pub(crate) fn parse_status(&self) -> serde_json::Result<Option<K::Status>> {
        limits::parse(&*self.status)
    }

    fn parse_with_spec(&self, spec: &str) -> Result<K, PlanError> {
        // Without its status, an object would appear to be new.
        let status = self.parse_status().map_err(|error| PlanError::new("status", error.to_string()))?;
        let spec = limits::parse(spec).map_err(|error| PlanError::new("spec", error.to_string()))?;
        Ok(K::from_parts(self.metadata.clone(), spec, status))
    }

    /// Counts the spec and the status towards the memory of the namespace, and removes them if no memory is left.
    fn reserve_memory(&mut self) {
        let bytes = self.spec.len() + self.status.len() + K::summary_size(&self.status);
        self.content = Content::reserve(&self.metadata, bytes, || self.parsed_size());
        if self.content.is_omitted() {
            (self.spec, self.status) = (RawJson::default().0, RawJson::default().0);
            K::shrink(&mut self.summary);
        }
    }
}

impl<'de, K: Watched> Deserialize<'de> for Cached<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let received = Received::deserialize(deserializer)?;
        let summary = K::summarize(&received);
        let Received { metadata, spec, status } = received;
        Ok(Self { metadata: metadata.into(), spec: spec.0, status: status.0, content: Content::Cached, summary })
    }
}

impl<K: Watched> Resource for Cached<K> {
    type DynamicType = ();
    type Scope = NamespaceResourceScope;

    fn kind((): &()) -> Cow<'_, str> {
        K::kind(&())
    }
    fn group((): &()) -> Cow<'_, str> {
        K::group(&())
    }
    fn version((): &()) -> Cow<'_, str> {
        K::version(&())
    }
    fn plural((): &()) -> Cow<'_, str> {
        K::plural(&())
    }
    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }
    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

/// Each injection needs the claims in the statuses of all others.
impl Watched for FailureInjection {
    type Summary = Self;

    fn from_parts(metadata: ObjectMeta, spec: Self::Spec, status: Option<Self::Status>) -> Self {
        Self { metadata, spec, status }
    }

    fn summarize(Received { metadata, status, .. }: &Received) -> Self {
        Self::from_parts(
            metadata.clone().into(),
            FailureInjectionSpec::default(),
            limits::parse(&*status.0).unwrap_or_default(),
        )
    }

    fn summary_size(status: &str) -> usize {
        limits::tree_bytes(status.as_bytes())
    }

    fn shrink(summary: &mut Self) {
        summary.status = None;
    }
}

impl Cached<FailureInjection> {
    /// Returns the injection with a default spec.
    pub const fn without_spec(&self) -> &FailureInjection {
        &self.summary
    }
}

impl Watched for SoakSchedule {
    type Summary = ();

    fn from_parts(metadata: ObjectMeta, spec: Self::Spec, status: Option<Self::Status>) -> Self {
        Self { metadata, spec, status }
    }

    fn summarize(_: &Received) {}
}

impl Watched for SoakSearch {
    type Summary = ();

    fn from_parts(metadata: ObjectMeta, spec: Self::Spec, status: Option<Self::Status>) -> Self {
        Self { metadata, spec, status }
    }

    fn summarize(_: &Received) {}
}

impl Watched for SoakTemplate {
    type Summary = ();

    fn from_parts(metadata: ObjectMeta, spec: Self::Spec, status: Option<Self::Status>) -> Self {
        Self { metadata, spec, status }
    }

    fn summarize(_: &Received) {}
}
