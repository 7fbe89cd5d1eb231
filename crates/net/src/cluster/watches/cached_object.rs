//! Compact form of the objects in a shared watch.

use std::sync::Arc;

use kube::api::{DynamicObject, TypeMeta};

use soak_api::limits;

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Memory of an entry in a map without the text of the object, in bytes.
const ENTRY_BYTES: usize = 256;

/// Object without managed fields.
pub(super) enum CachedObject {
    /// JSON. Most objects are rarely read, and a parsed object takes several times as much memory.
    Json { text: Box<str>, version: Option<Box<str>> },
    /// Parsed object for listings, which read all objects after each change.
    Parsed {
        object: Arc<DynamicObject>,
        /// Memory of the object in bytes.
        bytes: usize,
    },
}

impl CachedObject {
    /// Removes unused metadata, and adds the kind, which is missing in lists.
    pub(super) fn new(mut object: DynamicObject, types: &TypeMeta, parsed: bool) -> Self {
        object.metadata.managed_fields = None;
        if let Some(annotations) = &mut object.metadata.annotations {
            annotations.remove(LAST_APPLIED);
        }
        object.types.get_or_insert_with(|| types.clone());
        // The JSON of a time with a negative year can't be parsed again.
        let mut times = object.metadata.creation_timestamp.iter().chain(&object.metadata.deletion_timestamp);
        let parsed = parsed || times.any(|time| time.0.as_second() < 0);
        match serde_json::to_string(&object) {
            Ok(text) if !parsed => {
                Self::Json { text: text.into(), version: object.metadata.resource_version.map(Into::into) }
            }
            text => {
                let bytes = limits::tree_bytes(text.unwrap_or_default().as_bytes());
                Self::Parsed { object: Arc::new(object), bytes }
            }
        }
    }

    pub(super) fn get(&self) -> Arc<DynamicObject> {
        match self {
            Self::Json { text, .. } => {
                Arc::new(serde_json::from_str(text).expect("the JSON was created from an object"))
            }
            Self::Parsed { object, .. } => object.clone(),
        }
    }

    pub(super) fn version(&self) -> Option<&str> {
        match self {
            Self::Json { version, .. } => version.as_deref(),
            Self::Parsed { object, .. } => object.metadata.resource_version.as_deref(),
        }
    }

    /// Converts the object to its parsed form.
    pub(super) fn parse(&mut self) {
        if let Self::Json { text, .. } = self {
            let bytes = limits::tree_bytes(text.as_bytes());
            *self = Self::Parsed { object: self.get(), bytes };
        }
    }

    /// Returns the memory that the object takes in its parsed form, in bytes.
    pub(super) fn parsed_bytes(&self) -> usize {
        match self {
            Self::Json { text, .. } => limits::tree_bytes(text.as_bytes()),
            Self::Parsed { bytes, .. } => *bytes,
        }
    }

    /// Returns the memory of the object and its entry in a map, in bytes.
    pub(super) const fn bytes(&self) -> usize {
        ENTRY_BYTES
            + match self {
                Self::Json { text, .. } => text.len(),
                Self::Parsed { bytes, .. } => *bytes,
            }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn object_with_negative_year_can_be_read() {
        let object = json!({"metadata": {"name": "a", "creationTimestamp": "-000001-01-01T00:00:00Z"}});
        let cached = CachedObject::new(serde_json::from_value(object).unwrap(), &TypeMeta::default(), false);
        assert_eq!(cached.get().metadata.name.as_deref(), Some("a"));
    }

    #[test]
    fn cached_object_is_equal_in_both_forms() {
        let object: DynamicObject = serde_json::from_value(json!({
            "metadata": {
                "name": "a", "resourceVersion": "7", "managedFields": [{"manager": "m"}],
                "annotations": {LAST_APPLIED: "{}", "mine": "stays"},
            },
            "status": {"ratio": 0.1, "large": 18_446_744_073_709_551_615_u64, "none": null},
        }))
        .unwrap();
        let types = TypeMeta { api_version: "v1".into(), kind: "Thing".into() };
        let mut cached = CachedObject::new(object.clone(), &types, false);
        assert!(matches!(cached, CachedObject::Json { .. }));
        let (json, parsed) = (cached.get(), CachedObject::new(object, &types, true).get());
        assert_eq!(*json, *parsed);
        assert_eq!(parsed.types, Some(types));
        assert_eq!(parsed.metadata.annotations.as_ref().unwrap().keys().collect::<Vec<_>>(), ["mine"]);
        assert!(parsed.metadata.managed_fields.is_none());
        cached.parse();
        assert!(matches!(cached, CachedObject::Parsed { .. }));
        assert_eq!((cached.version(), &*cached.get()), (Some("7"), &*parsed));
    }
}
