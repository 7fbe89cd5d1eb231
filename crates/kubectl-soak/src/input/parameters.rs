//! Sets the parameters that the user has given with `--set`.

use std::{collections::BTreeSet, sync::LazyLock};

use regex::Regex;
use serde_json::{Value, json};

use crate::{error::CliError, output::print::warn};
use soak_expr::closest_match;

/// Matches `params.NAME` and `params["NAME"]`. A match without a name is an expression that can read any parameter.
static REFERENCE: LazyLock<Regex> = LazyLock::new(|| {
    let any = r"\bparams\s*\.\s*\w+\(|\bparams\s*\[|\bin\s+params\b|[({]\s*params\s*[)}]";
    let tested = r#"["'](\w+)["']\s+in\s+params\b"#;
    let (indexed, selected) = (r#"\bparams\s*\[\??\s*["'](\w+)["']\s*\]"#, r"\bparams\s*\.\??\s*`?(\w+)");
    Regex::new(&format!("{indexed}|{tested}|{any}|{selected}")).expect("a valid pattern")
});

/// Parameters that a spec declares or reads.
#[derive(Default)]
struct KnownParameters {
    names: BTreeSet<String>,
    /// Whether an expression can also read other parameters, as in `params[item]`.
    may_have_more: bool,
}

impl KnownParameters {
    fn add_references(&mut self, value: &Value) {
        match value {
            Value::String(text) => {
                for found in REFERENCE.captures_iter(text) {
                    match found.iter().skip(1).flatten().next() {
                        Some(name) => _ = self.names.insert(name.as_str().to_owned()),
                        None => self.may_have_more = true,
                    }
                }
            }
            Value::Array(items) => items.iter().for_each(|item| self.add_references(item)),
            Value::Object(fields) => {
                self.names.extend(value["forEach"]["parameter"].as_str().map(str::to_owned));
                for (key, field) in fields {
                    self.add_references(&key.as_str().into());
                    self.add_references(field);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

/// Returns the run with these parameters.
///
/// # Errors
///
/// Returns an error if a name is unknown, but close to that of a parameter. Other unknown names cause a warning, because pipelines pass the same
/// parameters to several runs. The operator checks the parameters of a template.
pub fn set(mut run: Value, parameters: &[(String, String)]) -> Result<Value, CliError> {
    if parameters.is_empty() {
        return Ok(run);
    }
    let mut values = run["spec"]["parameters"].as_array().cloned().unwrap_or_default();
    let names = values.iter().filter_map(|parameter| parameter["name"].as_str().map(str::to_owned)).collect();
    for (name, value) in parameters {
        values.retain(|parameter| parameter["name"] != **name);
        values.push(json!({"name": name, "value": value}));
    }
    run["spec"]["parameters"] = values.into();
    if !run["spec"]["templateRef"].is_null() {
        return Ok(run);
    }
    let mut known = KnownParameters { names, ..KnownParameters::default() };
    known.add_references(&run["spec"]);
    let available = known.names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
    let available = if available.is_empty() { "none" } else { &available };
    for (name, _) in parameters.iter().filter(|(name, _)| !known.names.contains(name)) {
        let problem = format!("--set: the run has no parameter {name} (available: {available})");
        if known.may_have_more {
            warn(format_args!("warning: {problem}; only an expression that reads all of params can use it"));
        } else if let Some(meant) = closest_match(name, known.names.iter().map(String::as_str)) {
            return Err(CliError::InvalidRun(format!("{problem}; write {meant}, or add {name} to spec.parameters")));
        } else {
            warn(format_args!("warning: {problem}, so the value has no effect"));
        }
    }
    Ok(run)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set_one(spec: &Value, name: &str) -> Result<Value, String> {
        let run = set(json!({"spec": spec}), &[(name.into(), "500".into())]).map_err(|error| error.to_string())?;
        Ok(run["spec"]["parameters"].clone())
    }

    #[test]
    fn misspelled_parameter_is_rejected() {
        let parameters = json!([{"name": "users", "value": "10"}, {"name": "image", "value": "shop:1"}]);
        let spec =
            json!({"parameters": parameters, "setup": [{"when": "params.users != '' && params['image'] != ''"}]});
        let error = set_one(&spec, "user").unwrap_err();
        assert!(error.contains("the run has no parameter user (available: image, users)"), "{error}");
        assert_eq!(set_one(&spec, "users").unwrap(), json!([parameters[1], {"name": "users", "value": "500"}]));
    }

    #[test]
    fn unused_parameter_is_accepted() {
        let parameters = json!([{"name": "users", "value": "10"}]);
        let commit = json!({"name": "commit", "value": "500"});
        assert_eq!(set_one(&json!({"parameters": parameters}), "commit").unwrap(), json!([parameters[0], commit]));
        assert_eq!(set_one(&json!({}), "commit").unwrap(), json!([commit]));
    }

    #[test]
    fn undeclared_parameter_is_accepted_if_spec_can_read_it() {
        for (step, reads_any) in [
            (json!({"pod": {"args": ["${params.users}"]}}), false),
            (json!({"when": "params[\"users\"] != ''"}), false),
            (json!({"when": "params.?users.hasValue()"}), false),
            (json!({"when": "'users' in params"}), false),
            (json!({"forEach": {"parameter": "users"}}), false),
            (json!({"pod": {"args": ["${params}"]}}), true),
            (json!({"when": "params[item] != ''"}), true),
            (json!({"when": "params.all(name, name != '')"}), true),
        ] {
            let spec = json!({"setup": [step]});
            assert_eq!(set_one(&spec, "users").unwrap(), json!([{"name": "users", "value": "500"}]), "{step}");
            assert_eq!(set_one(&spec, "user").is_ok(), reads_any, "{step}");
        }
    }

    #[test]
    fn last_value_of_template_parameter_wins() {
        let parameters = [("size", "3"), ("size", "4")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        let run = set(json!({"spec": {"templateRef": {"name": "nightly"}}}), &parameters).unwrap();
        assert_eq!(run["spec"]["parameters"], json!([{"name": "size", "value": "4"}]));
    }
}
