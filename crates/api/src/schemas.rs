//! Schemas of the custom resources, for programs that check objects.
//!
//! Deriving them from the types takes far longer than any check, so `cargo xtask generate` stores them in `schemas.json`.

use std::{collections::BTreeMap, sync::LazyLock};

use serde_json::Value;

static STORED: LazyLock<BTreeMap<String, Value>> =
    LazyLock::new(|| serde_json::from_str(include_str!("schemas.json")).unwrap_or_default());

/// Returns the schema of each kind, without descriptions.
pub fn by_kind() -> &'static BTreeMap<String, Value> {
    &STORED
}

/// Returns the schema of the spec of a kind.
pub fn find_spec(kind: &str) -> Option<&'static Value> {
    STORED.get(kind)?.pointer("/properties/spec")
}

/// Returns the content of `schemas.json` for the result of [`crds`](crate::crds).
pub fn file(crds: &[Value]) -> String {
    let entry = |crd: &Value| {
        let mut schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone();
        remove_descriptions(&mut schema);
        Some((crd["spec"]["names"]["kind"].as_str()?.to_owned(), schema))
    };
    format!("{}\n", crds.iter().filter_map(entry).collect::<Value>())
}

/// Removes the keyword `description`, but no field with that name.
fn remove_descriptions(schema: &mut Value) {
    let Value::Object(keywords) = schema else { return };
    keywords.remove("description");
    for (keyword, value) in keywords {
        match (keyword.as_str(), value) {
            ("properties", Value::Object(fields)) => fields.values_mut().for_each(remove_descriptions),
            ("items" | "additionalProperties", value) => remove_descriptions(value),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_schemas_equal_those_of_types() {
        let derived: BTreeMap<String, Value> = serde_json::from_str(&file(&crate::crds())).unwrap();
        assert!(*by_kind() == derived, "run `cargo xtask generate`");
        assert!(
            find_spec("SoakTemplate").unwrap()["properties"]["parameters"]["items"]["properties"]["description"]
                .is_object()
        );
    }
}
