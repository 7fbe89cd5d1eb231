//! Label selectors, as in the API of Kubernetes.

pub use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
pub use kube::core::Selector;
use schemars::{Schema, SchemaGenerator, json_schema};

/// Returns the selector in the form that lists and comparisons use.
///
/// # Errors
///
/// Returns a message if an operator is unknown, or if its values are missing.
pub fn parse(selector: &LabelSelector) -> Result<Selector, String> {
    selector.clone().try_into().map_err(|error| format!("{error}; operator must be In, NotIn, Exists or DoesNotExist"))
}

/// Returns whether the selector selects all objects.
pub(crate) fn is_empty(selector: &LabelSelector) -> bool {
    selector.match_labels.as_ref().is_none_or(std::collections::BTreeMap::is_empty)
        && selector.match_expressions.as_ref().is_none_or(Vec::is_empty)
}

pub(crate) fn schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "properties": {
            "matchLabels": {
                "type": "object",
                "description": "Labels that the objects must have.",
                "additionalProperties": {"type": "string", "maxLength": 1024},
                "maxProperties": 32,
            },
            "matchExpressions": {
                "type": "array",
                "description": "Requirements that the labels of the objects must meet.",
                "maxItems": 32,
                "items": {
                    "type": "object",
                    "required": ["key", "operator"],
                    "properties": {
                        "key": {"type": "string", "description": "Key of the label.", "maxLength": 1024},
                        "operator": {
                            "type": "string",
                            "description": "How the label is compared with the values.",
                            "enum": ["In", "NotIn", "Exists", "DoesNotExist"],
                        },
                        "values": {
                            "type": "array",
                            "description": "Values for `In` and `NotIn`.",
                            "items": {"type": "string", "maxLength": 1024},
                            "maxItems": 32,
                        },
                    },
                },
            },
        },
    })
}
