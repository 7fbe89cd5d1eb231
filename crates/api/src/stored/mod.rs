//! Data that earlier releases have stored, and its translation to today's types.
//!
//! Specs, statuses and records translate themselves when they are deserialized, so other code sees only today's names and fields.
//!
//! | Stored thing | Entry |
//! | --- | --- |
//! | Object | [`parse`] for its spec, and [`upgrade_object`] for its JSON |
//! | Checkpoint | `Deserialize` of `RunState`, and [`parse_run_start`] for what precedes it |
//! | Summary, cycle | `Deserialize` of `SummaryRecord` and `CycleRecord` |
//!
//! [`experiments`] reads the results that formats 5 to 7 have in the outputs of steps, and `parts` the names in their tests.
//!
//! [`table`] is the only place that knows the names of format 1. The stubs in the CRDs and the refusal of new objects come from it too.
//!
//! This folder may use the specs, the statuses and the records.

mod causes;
mod convert;
mod digest;
pub mod experiments;
mod expressions;
mod parts;
mod read;
mod rule;
mod shortfalls;
pub mod table;
#[cfg(test)]
mod tests;
mod upgrade;

use serde_json::Value;

pub use causes::without_advice;
pub use digest::is_earlier_digest;
pub use parts::parts_of_names;
pub use read::{Upgradable, parse};
pub use rule::{Conversion, Field, Names, Rule, Segment, Shape, segments};
pub(crate) use shortfalls::Shortfalls;
pub use upgrade::{Rename, is_left_for_later, upgrade};

/// Translates the spec and the status of an object of `soak.dev`. Returns the old names in its spec.
pub fn upgrade_object(object: &mut Value) -> Vec<Rename> {
    let is_ours = object["apiVersion"].as_str().is_some_and(|it| it.split('/').next() == Some(crate::names::GROUP));
    let kind = if is_ours { object["kind"].as_str().unwrap_or_default().to_owned() } else { String::new() };
    if let Some((shape, status)) = table::status(&kind).zip(object.get_mut("status")) {
        upgrade(shape, status);
    }
    object.get_mut("spec").map_or_default(|spec| upgrade_spec(&kind, spec))
}

/// Translates the spec of an object, and returns its old names. Their pointers start with `/spec`.
pub fn upgrade_spec(kind: &str, spec: &mut Value) -> Vec<Rename> {
    let renames = table::spec(kind).map_or_default(|shape| upgrade(shape, spec));
    renames.into_iter().map(|it| Rename { pointer: format!("/spec{}", it.pointer), ..it }).collect()
}

/// Parses the data that the operator stores before the first step of a run attempt.
pub fn parse_run_start<T: serde::de::DeserializeOwned>(text: &str) -> Option<T> {
    let mut start = crate::limits::parse(text).ok()?;
    upgrade(&table::RUN_START, &mut start);
    serde_json::from_value(start).ok()
}
