//! JSON Schemas of the records, for programs that don't use this crate.

use schemars::{JsonSchema, generate::SchemaSettings};

use crate::records::{CycleRecord, Index, SummaryRecord};

/// Returns the name and the content of each file in `docs/schemas`.
pub fn schemas() -> Vec<(&'static str, String)> {
    vec![
        ("cycle-record.v1.json", schema::<CycleRecord>()),
        ("summary-record.v1.json", schema::<SummaryRecord>()),
        ("index.v1.json", schema::<Index>()),
    ]
}

fn schema<T: JsonSchema>() -> String {
    let schema = SchemaSettings::draft2020_12().into_generator().into_root_schema_for::<T>();
    let mut text = serde_json::to_string_pretty(&schema).unwrap_or_default();
    text.push('\n');
    text
}
