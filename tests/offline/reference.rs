//! Checks the examples of the reference, and that it lists all reasons.

use std::{fs, path::Path};

use regex::Regex;
use serde_json::{Value, json};

use soak_api::{FailureInjectionSpec, SoakRunSpec};
use soak_plan::{Plan, injection::InjectionPlan};

/// Returns the paths of all fields that the schema of a CRD does not define.
fn unknown_fields(path: &str, value: &Value, schema: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(|item| unknown_fields(path, item, &schema["items"])).collect(),
        Value::Object(fields) if schema["properties"].is_object() => fields
            .iter()
            .flat_map(|(name, value)| match &schema["properties"][name] {
                Value::Null => vec![format!("{path}.{name}")],
                field => unknown_fields(&format!("{path}.{name}"), value, field),
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// Returns why an example is invalid.
fn problem(crds: &[Value], name: &str, example: Value) -> Option<String> {
    let (kind, path) = name.split_once('.').unwrap();
    let crd = crds.iter().find(|crd| crd["spec"]["names"]["singular"] == kind).unwrap();
    let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let steps =
        |steps: Value| json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "test", "steps": steps}]});
    let mut spec = match path {
        "spec" => example["spec"].clone(),
        "spec.loads" | "spec.monitors" => {
            let mut spec = steps(json!([{"name": "wait", "sleep": {"duration": "1s"}}]));
            let field = path.trim_start_matches("spec.");
            spec[field] = example[field].clone();
            spec
        }
        "spec.test" => json!({"serviceAccountName": "soak-test", "test": example["test"]}),
        _ if kind == "soaksearch" => json!({path.trim_start_matches("spec."): example}),
        "spec.phases.steps" => steps(example["steps"].clone()),
        _ if path.starts_with("spec.phases.steps.") => steps(example),
        _ => example,
    };
    if kind == "failureinjection" {
        spec["serviceAccountName"] = "soak".into();
    }
    let unknown = unknown_fields("spec", &spec, schema);
    if !unknown.is_empty() {
        return Some(format!("unknown fields {unknown:?}"));
    }
    match kind {
        "soakrun" => {
            // Parameters, clusters, roles, monitors and the object store belong to the example of the whole run.
            if path != "spec" && path != "spec.test" {
                spec["parameters"] = json!([{"name": "services", "value": "web,api"}]);
                if spec["monitors"].is_null() {
                    spec["monitors"] = json!([{"name": "web", "http": {"url": "http://shop.shop.svc"}}]);
                }
                spec["clusters"] = json!([{"name": "hub-a"}, {"name": "hub-b"}]);
                spec["roles"] = json!({"primary": "hub-a", "standby": "hub-b"});
                spec["results"] = json!({"objectStore": {"url": "s3://soak-results/switchover"}});
            }
            match serde_json::from_value::<SoakRunSpec>(spec) {
                Ok(spec) => Plan::check(&spec).err().map(|error| error.to_string()),
                Err(error) => Some(error.to_string()),
            }
        }
        "failureinjection" => match serde_json::from_value::<FailureInjectionSpec>(spec) {
            Ok(spec) => InjectionPlan::parse(&spec, "uid").err().map(|error| error.to_string()),
            Err(error) => Some(error.to_string()),
        },
        _ => None,
    }
}

#[test]
fn examples_are_valid() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/examples");
    let (crds, mut problems) = (soak_api::crds(), Vec::new());
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        let example = serde_yaml_ng::from_str(&fs::read_to_string(path).unwrap()).unwrap();
        problems.extend(problem(&crds, &name, example).map(|problem| format!("{name}: {problem}")));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn rust_files(directory: &Path) -> Vec<(String, String)> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let read = |path: &Path| (path.display().to_string(), fs::read_to_string(path).unwrap());
    let entries = entries.filter(|path| path.extension().is_none_or(|extension| extension != "gz"));
    entries.flat_map(|path| if path.is_dir() { rust_files(&path) } else { vec![read(&path)] }).collect()
}

#[test]
fn reasons_are_constants_that_the_reference_lists() {
    let call = r"(?:failed|transient|permanent|fail|unhealthy|emit_event)\(\s*(?:step,\s*|ObjectEventType::\w+,\s*)?";
    let literal = Regex::new(&format!(r#"(?:{call}|\breason: )"([A-Z]\w+)""#)).unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let directories = ["src", "crates/actions/src", "crates/engine/src", "crates/net/src", "crates/plan/src"];
    let mut found = Vec::new();
    for (path, text) in directories.iter().flat_map(|directory| rust_files(&root.join(directory))) {
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        if !path.contains("tests") {
            found.extend(literal.captures_iter(code).map(|reason| format!("{path}: {}", &reason[1])));
        }
    }
    assert!(found.is_empty(), "use constants of soak_api::names::reason or event:\n{}", found.join("\n"));
}
