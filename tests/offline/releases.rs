//! Checks that the code still has all names that a release has published, and that the schemas accept its records.

use std::collections::BTreeMap;

use clap::CommandFactory;
use regex::Regex;
use serde_json::Value;

use soak_api::names::{condition_type, event, label};
use soak_fixtures::{
    command_names,
    release::{Names, Release, check_names},
};
use soak_operator::telemetry::Metrics;

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().filter(|it| !it.is_empty()).map_or_else(|| value.to_string(), str::to_owned)
}

/// Adds the fields and enum values of a JSON Schema by their path in a document, so that the names of types can change.
fn add_schema(names: &mut Names, path: &str, schema: &Value, root: &Value) {
    if let Some(reference) = schema["$ref"].as_str() {
        add_schema(names, path, root.pointer(reference.trim_start_matches('#')).unwrap(), root);
    }
    for variant in ["oneOf", "anyOf", "allOf"].into_iter().flat_map(|keyword| items(&schema[keyword])) {
        add_schema(names, path, variant, root);
    }
    let values = items(&schema["enum"]).chain(schema.get("const")).filter(|value| !value.is_null());
    names.add(&format!("{path} (values)"), values.map(text));
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        names.add(path, [name]);
        add_schema(names, &format!("{path}.{name}"), field, root);
    }
    for element in ["items", "additionalProperties"].into_iter().filter_map(|keyword| schema.get(keyword)) {
        add_schema(names, &format!("{path}[]"), element, root);
    }
}

/// Returns the schemas of records and reports by name, such as `report.v1`.
fn record_schemas() -> BTreeMap<&'static str, Value> {
    let files = soak_api::records::schemas().into_iter().chain([kubectl_soak::report::schema()]);
    files.map(|(file, text)| (file.trim_end_matches(".json"), serde_json::from_str(&text).unwrap())).collect()
}

#[test]
fn released_fields_of_resources_exist() {
    let mut names = Names::default();
    for crd in soak_api::crds() {
        let resource = &crd["spec"]["names"];
        let kind = text(&resource["kind"]);
        let aliases = items(&resource["shortNames"]).chain(items(&resource["categories"]));
        names.add(&format!("{kind} (names)"), aliases.chain([&crd["metadata"]["name"]]).map(text));
        for version in items(&crd["spec"]["versions"]).filter(|version| version["served"] == true) {
            let path = format!("{}/{kind}", text(&version["name"]));
            let columns = items(&version["additionalPrinterColumns"]);
            names.add(&format!("{path} (columns)"), columns.map(|column| text(&column["name"])));
            let schema = &version["schema"]["openAPIV3Schema"];
            add_schema(&mut names, &path, schema, schema);
        }
    }
    check_names("resources", &names);
}

#[test]
fn released_fields_of_records_exist() {
    let mut names = Names::default();
    for (name, schema) in record_schemas() {
        add_schema(&mut names, name, &schema, &schema);
    }
    check_names("records", &names);
}

/// Helm rejects all values that the schema lacks.
#[test]
fn released_chart_values_exist() {
    let schema: Value = serde_json::from_str(include_str!("../../charts/soak-operator/values.schema.json")).unwrap();
    let mut names = Names::default();
    add_schema(&mut names, "values", &schema, &schema);
    check_names("chart", &names);
}

#[test]
fn released_reasons_and_labels_exist() {
    let mut names = Names::default();
    for (subject, constants) in [
        ("condition types", condition_type::ALL),
        ("labels and annotations", label::ALL),
        ("reasons", soak_api::Reason::ALL),
        ("reasons of events", event::ALL),
    ] {
        names.add(subject, constants.iter().map(|(name, _)| name));
    }
    names.add("finalizers", [soak_api::names::FINALIZER]);
    check_names("constants", &names);
}

#[test]
fn released_formats_are_read() {
    let mut names = Names::default();
    names.add("checkpoint (versions)", 1..=soak_api::checkpoint::LATEST_VERSION);
    names.add("ticks of workers (prefixes)", [soak_analysis::load::Tick::PREFIX.trim_end()]);
    check_names("formats", &names);
}

#[test]
fn released_metrics_exist() {
    let (mut names, label) = (Names::default(), Regex::new(r#"(\w+)=""#).unwrap());
    for line in Metrics::example().render().unwrap().lines() {
        if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
            names.add(&format!("metrics of type {kind}"), [name]);
        } else if let Some((name, labels)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            names.add(&format!("{name} (labels)"), label.captures_iter(labels).map(|found| found[1].to_owned()));
        }
    }
    check_names("metrics", &names);
}

#[test]
fn released_options_of_operator_exist() {
    check_names("operator", &command_names::collect("soak-operator", soak_operator::process::Options::command()));
}

#[test]
fn released_commands_of_plugin_exist() {
    check_names("plugin", &command_names::collect("kubectl soak", kubectl_soak::commands::Arguments::command()));
}

#[test]
fn schemas_accept_released_records_and_reports() {
    let schemas = record_schemas();
    for release in Release::all() {
        let (objects, report) = (release.objects(), release.read("finished/report.json"));
        let records: Vec<&str> = objects.iter().filter_map(|it| it["data"]["record.json"].as_str()).collect();
        assert!(!records.is_empty(), "release {} has no records", release.name);
        for document in records.into_iter().chain([report.as_str()]) {
            let document: Value = serde_json::from_str(document).unwrap();
            let name = text(&document["schema"]).trim_start_matches("soak.dev/").replace('/', ".");
            let schema = schemas.get(name.as_str()).unwrap_or_else(|| panic!("the schema {name} is missing"));
            if let Err(error) = jsonschema::validate(schema, &document) {
                panic!(
                    "{name} rejects a document of release {}; new fields need `serde(default)`: {error}",
                    release.name
                );
            }
        }
    }
}
