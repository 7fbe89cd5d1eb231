//! Custom resources of the API group `soak.dev`, and the records that other programs read.
//!
//! The CRDs are generated from these types. Doc comments become the descriptions that `kubectl explain` shows, and validation rules
//! run in the API server.
//!
//! This crate may use `soak-analysis`. It does no I/O and reads no clock.

#![warn(missing_docs)]

pub mod advice;
mod backoff;
pub mod checkpoint;
pub mod duration;
pub mod findings;
pub mod format;
pub mod gitops;
pub mod limits;
pub mod mesh;
mod metric_name;
pub mod names;
pub mod outages;
pub mod permission;
mod reason;
pub mod records;
pub mod schemas;
pub mod spec;
pub mod status;
pub mod stored;
pub mod test_switches;
pub mod text;
pub mod unit;

pub use backoff::Backoff;
pub use checkpoint::RunState;
pub use duration::Duration;
pub use metric_name::{MetricName, RequestFigure};
pub use reason::Reason;
pub use spec::failureinjection::{FailureInjection, FailureInjectionSpec};
pub use spec::object_store::ObjectStore;
pub use spec::phase::{ParallelStep, Phase, Retry, Step};
pub use spec::soakrun::{SoakRun, SoakRunSpec};
pub use spec::soakschedule::{SoakSchedule, SoakScheduleStatus};
pub use spec::soaksearch::SoakSearch;
pub use spec::soaktemplate::SoakTemplate;
pub use spec::step::StepBody;
pub use status::condition::{Condition, ConditionStatus};
pub use status::injection::FailureInjectionStatus;

/// Returns the custom resource definitions with all their rules, as JSON. That of runs is the first.
///
/// The API server warns about number formats that it doesn't know, such as `uint32`, so they are removed.
pub fn crds() -> Vec<serde_json::Value> {
    use kube::CustomResourceExt;
    [SoakRun::crd(), FailureInjection::crd(), SoakSchedule::crd(), SoakTemplate::crd(), SoakSearch::crd()]
        .into_iter()
        .filter_map(|crd| serde_json::to_value(crd).ok())
        .map(|mut crd| {
            join_lines(&mut crd);
            drop_foreign_formats(&mut crd);
            drop_run_defaults(&mut crd);
            crd
        })
        .collect()
}

/// Removes the defaults of the fields of a run. The API server would set them, and the run could not take these fields from its template.
fn drop_run_defaults(crd: &mut serde_json::Value) {
    use serde_json::Value;
    if crd["spec"]["names"]["kind"] != "SoakRun" {
        return;
    }
    let spec = crd.pointer_mut("/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties");
    let Some(Value::Object(fields)) = spec else { return };
    for field in fields.values_mut() {
        if let Value::Object(schema) = field {
            schema.remove("default");
        }
    }
}

/// Joins the lines of each paragraph in descriptions, because `kubectl explain` wraps them for the terminal.
fn join_lines(value: &mut serde_json::Value) {
    use serde_json::Value;
    match value {
        Value::Object(fields) => {
            if let Some(Value::String(description)) = fields.get_mut("description") {
                let paragraphs = description.split("\n\n").map(|paragraph| paragraph.replace('\n', " "));
                *description = paragraphs.collect::<Vec<_>>().join("\n\n");
            }
            fields.values_mut().for_each(join_lines);
        }
        Value::Array(items) => items.iter_mut().for_each(join_lines),
        _ => {}
    }
}

fn drop_foreign_formats(value: &mut serde_json::Value) {
    use serde_json::Value;
    match value {
        Value::Object(fields) => {
            if fields.get("format").and_then(Value::as_str).is_some_and(|format| format.starts_with("uint")) {
                fields.remove("format");
            }
            fields.values_mut().for_each(drop_foreign_formats);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_foreign_formats),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn run_fields_have_no_defaults() {
        let run = super::crds().into_iter().find(|crd| crd["spec"]["names"]["kind"] == "SoakRun").unwrap();
        let spec = &run["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"];
        for (name, field) in spec.as_object().unwrap() {
            assert_eq!(field.get("default"), None, "{name}");
        }
    }
}
