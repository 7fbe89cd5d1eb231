//! Cached injections, schedules and templates. A spec remains a string until its object is reconciled, because users
//! can store many large manifests, and a parsed manifest can need a hundred times the memory of its text.

use std::{borrow::Cow, fmt::Debug, sync::Arc};

use k8s_openapi::{NamespaceResourceScope, apimachinery::pkg::apis::meta::v1::ObjectMeta};
use kube::{
    Resource,
    core::object::{HasSpec, HasStatus},
};
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, Error},
};

use super::{
    cached_run::Received,
    content::{CachedObject, Content},
    raw_json::RawJson,
};
use soak_api::limits;

/// Maximum length of a field that [`Cached::parse_short_fields`] returns, in bytes.
const MAX_SHORT_FIELD: usize = 4_096;

/// An object whose spec has not been parsed.
#[derive(Clone, Debug)]
pub struct Cached<K> {
    object: K,
    spec: Arc<str>,
    /// Maximum memory of the parsed status, in bytes.
    status_size: usize,
    content: Content,
    /// Reason why the status is invalid.
    status_error: Option<Arc<str>>,
}

impl<K: HasSpec + Clone> Cached<K>
where
    K::Spec: DeserializeOwned,
{
    /// Returns the object with a default spec.
    pub fn without_spec(&self) -> &K {
        &self.object
    }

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
    pub fn parse(&self) -> Result<K, String> {
        match &self.status_error {
            Some(problem) => Err(format!("status: {problem}")),
            None => self.parse_with_spec(&self.spec).map_err(|error| format!("spec: {error}")),
        }
    }

    /// Parses the object without the long fields of its spec. The other fields are sufficient to revert a fault.
    ///
    /// # Errors
    ///
    /// Returns an error if a required field is too long, or if the object doesn't match the schema. Without its status,
    /// an object would appear to be new.
    pub fn parse_short_fields(&self) -> Result<K, String> {
        if let Some(problem) = &self.status_error {
            return Err(format!("status: {problem}"));
        }
        let fields: std::collections::BTreeMap<String, RawJson> =
            serde_json::from_str(&self.spec).map_err(|error| error.to_string())?;
        let short = fields.iter().filter(|(_, value)| value.0.len() <= MAX_SHORT_FIELD);
        let short: Vec<String> = short.map(|(name, value)| format!("{name:?}:{}", value.0)).collect();
        self.parse_with_spec(&format!("{{{}}}", short.join(","))).map_err(|error| error.to_string())
    }

    fn parse_with_spec(&self, spec: &str) -> serde_json::Result<K> {
        let mut object = self.object.clone();
        *object.spec_mut() = limits::parse(spec)?;
        Ok(object)
    }
}

impl<'de, K> Deserialize<'de> for Cached<K>
where
    K: HasSpec + Resource + DeserializeOwned,
    K::Spec: Default + Serialize,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Received { metadata, spec, status } = Received::deserialize(deserializer)?;
        let empty = serde_json::to_string(&K::Spec::default()).map_err(D::Error::custom)?;
        let parse =
            |status: &str| limits::parse::<K>(format!("{{\"metadata\":{{}},\"spec\":{empty},\"status\":{status}}}"));
        let (mut object, problem) = match parse(&status.0) {
            Ok(object) => (object, None),
            Err(error) => (parse("null").map_err(D::Error::custom)?, Some(error.to_string().into())),
        };
        *object.meta_mut() = metadata.into();
        let status_size = limits::tree_bytes(status.0.as_bytes());
        Ok(Self { object, spec: spec.0, status_size, content: Content::Cached, status_error: problem })
    }
}

impl<K> CachedObject for Cached<K>
where
    K: HasSpec + HasStatus + Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    K: Clone + Debug + DeserializeOwned + Send + Sync + 'static,
    K::Spec: Default + Serialize + DeserializeOwned,
{
    fn reserve_memory(&mut self) {
        self.content = Content::reserve(self.object.meta(), self.spec.len() + self.status_size, || self.parsed_size());
        if self.content.is_omitted() {
            self.spec = RawJson::default().0;
            *self.object.status_mut() = None;
        }
    }

    fn content(&self) -> &Content {
        &self.content
    }

    fn status_error(&self) -> Option<String> {
        self.status_error.as_deref().map(str::to_owned)
    }
}

impl<K: Resource> Resource for Cached<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::kind(dynamic)
    }

    fn group(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::group(dynamic)
    }

    fn version(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::version(dynamic)
    }

    fn plural(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::plural(dynamic)
    }

    fn meta(&self) -> &ObjectMeta {
        self.object.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.object.meta_mut()
    }
}
