//! Short forms of the copies of the step schema. With six complete ones, the CRD of runs would be too large for `kubectl apply`.
//!
//! `spec.phases[].steps[]` stays complete. The other lists of steps keep their validation and their defaults, but point there for the
//! descriptions, and accept any content for the large kinds.

use serde_json::{Value, json};

use super::remove_descriptions;

/// Lists with copies of the step schema, as JSON pointers below the fields of the spec. `setup` and `cleanup` have a `parallel` list each.
const COPIES: [&str; 3] = ["/setup", "/cleanup", "/phases/items/properties/steps/items/properties/parallel"];
/// Kinds of steps whose schema is too large to repeat. The operator validates them before the run starts.
const LARGE_KINDS: [&str; 1] = ["load"];
const REFERENCE: &str = "For the fields of a step, see `kubectl explain soakrun.spec.phases.steps`.";

/// Shortens the copies in the CRD of runs.
pub(super) fn shorten(crd: &mut Value) {
    let fields = &mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"];
    for pointer in COPIES {
        let list = fields.pointer_mut(pointer).expect("the list is in the schema");
        list["description"] = format!("{} {REFERENCE}", list["description"].as_str().unwrap_or_default()).into();
        let step = &mut list["items"];
        remove_descriptions(step);
        open_large_kinds(step);
        if let Some(member) = step.pointer_mut("/properties/parallel/items") {
            open_large_kinds(member);
        }
    }
}

fn open_large_kinds(step: &mut Value) {
    for kind in LARGE_KINDS {
        step["properties"][kind] =
            json!({"type": "object", "nullable": true, "x-kubernetes-preserve-unknown-fields": true});
    }
}
