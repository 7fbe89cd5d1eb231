//! Validation with the schemas of the CRDs, as the API server does it.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::LazyLock,
};

use jsonschema::{ValidationError, Validator, error::ValidationErrorKind};
use serde_json::{Value, json};

use soak_expr::{Condition, Scope, VariableNames};
use soak_plan::PlanError;

/// Times that the API server accepts.
const TIME: &str = "^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[-+][0-9]{2}:[0-9]{2})$";

/// Schemas by kind.
static SCHEMAS: LazyLock<BTreeMap<String, Schema>> = LazyLock::new(|| {
    soak_api::schemas::by_kind().iter().map(|(kind, schema)| (kind.clone(), Schema::new(schema.clone()))).collect()
});

/// Fields that all objects have. The CRDs don't describe them.
fn object_fields() -> Value {
    let key = json!({"pattern": "^([-A-Za-z0-9.]{1,253}/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$"});
    let strings = json!({"type": "object", "propertyNames": key, "additionalProperties": {"type": "string"}});
    let label = "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$";
    json!({
        "apiVersion": {"type": "string", "enum": ["soak.dev/v1alpha1"]},
        "kind": {"type": "string"},
        "metadata": {
            "type": "object",
            "required": ["name"],
            "properties": {
                "name": {"type": "string", "maxLength": 253},
                "generateName": {"type": "string", "maxLength": 253},
                "namespace": {"type": "string", "maxLength": 63},
                "labels": {"type": "object", "propertyNames": key, "additionalProperties": {"type": "string", "maxLength": 63, "pattern": label}},
                "annotations": strings,
                "finalizers": {"type": "array", "items": {"type": "string"}},
                "ownerReferences": {"type": "array", "items": {"type": "object"}},
                // The server sets the others. They are in the output of `kubectl get`.
                "creationTimestamp": {}, "deletionGracePeriodSeconds": {}, "deletionTimestamp": {}, "generation": {},
                "managedFields": {}, "resourceVersion": {}, "selfLink": {}, "uid": {},
            },
            "x-kubernetes-validations": [
                {
                    "rule": "self.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')",
                    "message": "name must consist of lowercase letters, digits, hyphens and periods, and start and end with a letter or digit",
                },
            ],
        },
    })
}

/// Returns the rules of a schema, except for those that compare a changed object with the stored one.
fn rules_for_new_objects(schema: &Value) -> impl Iterator<Item = &Value> {
    let rules = schema["x-kubernetes-validations"].as_array().into_iter().flatten();
    rules.filter(|rule| !rule["rule"].as_str().unwrap_or_default().contains("oldSelf"))
}

/// Schema of a kind.
struct Schema {
    schema: Value,
    validator: Option<Validator>,
}

impl Schema {
    fn new(mut schema: Value) -> Self {
        if let (Some(fields), Value::Object(more)) = (schema["properties"].as_object_mut(), object_fields()) {
            fields.extend(more);
        }
        if let Some(required) = schema["required"].as_array_mut() {
            required.extend(["apiVersion".into(), "metadata".into()]);
        }
        convert(&mut schema);
        let validator = jsonschema::validator_for(&schema).ok();
        Self { schema, validator }
    }
}

/// Converts the schema of a CRD to JSON Schema, which accepts unknown fields by default.
fn convert(schema: &mut Value) {
    let Value::Object(keywords) = schema else { return };
    if keywords.contains_key("properties") && !keywords.contains_key("x-kubernetes-preserve-unknown-fields") {
        keywords.entry("additionalProperties").or_insert_with(|| false.into());
    }
    if keywords.get("format").is_some_and(|format| format == "date-time") {
        keywords.insert("pattern".into(), TIME.into());
    }
    if keywords.contains_key("x-kubernetes-int-or-string") {
        keywords.insert("type".into(), json!(["integer", "string"]));
    }
    for (keyword, value) in keywords {
        match keyword.as_str() {
            "properties" => value.as_object_mut().into_iter().flatten().for_each(|(_, field)| convert(field)),
            "items" | "additionalProperties" => convert(value),
            _ => {}
        }
    }
}

/// Returns the kinds that have a schema.
pub fn kinds() -> impl Iterator<Item = &'static str> {
    SCHEMAS.keys().map(String::as_str)
}

/// Returns the problems for which the API server would reject an object. Objects of unknown kinds have none.
///
/// As in the API server, the rules of the schema apply only if everything else is valid.
pub fn check(object: &Value) -> Vec<PlanError> {
    let Some(Schema { schema, validator }) = object["kind"].as_str().and_then(|kind| SCHEMAS.get(kind)) else {
        return Vec::new();
    };
    let mut object = with_defaults(object);
    if let Some(metadata) = object["metadata"].as_object_mut()
        && let Some(prefix) = metadata.get("generateName").and_then(Value::as_str)
    {
        let name = format!("{prefix}00000");
        metadata.entry("name").or_insert_with(|| name.into());
    }
    let errors = validator.iter().flat_map(|validator| validator.iter_errors(&object));
    let mut problems: Vec<PlanError> = errors.flat_map(|error| describe(schema, &error)).collect();
    visit(schema, &object, "", &mut |schema, value, path| problems.extend(find_duplicates(schema, value, path)));
    if problems.is_empty() {
        let mut rules = HashMap::new();
        visit(schema, &object, "", &mut |schema, value, path| {
            for rule in rules_for_new_objects(schema) {
                let source = rule["rule"].as_str().unwrap_or_default();
                let parsed =
                    rules.entry(source).or_insert_with(|| Condition::parse(source, &VariableNames::new(["self"])));
                let result = parsed
                    .as_ref()
                    .map_err(Clone::clone)
                    .and_then(|it| it.evaluate(&Scope::new().with("self", value.clone())));
                match result {
                    Ok(true) => {}
                    Ok(false) => problems.push(PlanError::new(path, rule["message"].as_str().unwrap_or(source))),
                    Err(error) => problems.push(PlanError::new(path, error.to_string())),
                }
            }
        });
    }
    problems
}

/// Returns an object as the API server stores it.
pub fn with_defaults(object: &Value) -> Value {
    let mut object = object.clone();
    if let Some(Schema { schema, .. }) = object["kind"].as_str().and_then(|kind| SCHEMAS.get(kind)) {
        set_defaults(schema, &mut object);
    }
    object
}

/// Returns the schema of a field.
fn field_schema<'a>(schema: &'a Value, name: &str) -> &'a Value {
    schema["properties"].get(name).unwrap_or(&schema["additionalProperties"])
}

/// Sets missing fields to their defaults, and removes fields that are null. The API server does this before it validates an object.
fn set_defaults(schema: &Value, value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, field) in schema["properties"].as_object().into_iter().flatten() {
                if fields.get(name).is_none_or(Value::is_null) {
                    match field.get("default") {
                        Some(default) => fields.insert(name.clone(), default.clone()),
                        None => fields.remove(name),
                    };
                }
            }
            fields.iter_mut().for_each(|(name, value)| set_defaults(field_schema(schema, name), value));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| set_defaults(&schema["items"], item)),
        _ => {}
    }
}

/// Calls a function for each value that the schema describes, with the schema and the path of the value.
fn visit<'s>(schema: &'s Value, value: &Value, path: &str, call: &mut impl FnMut(&'s Value, &Value, &str)) {
    if !schema.is_object() {
        return;
    }
    call(schema, value, path);
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                visit(field_schema(schema, name), field, &join(path, name), call);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                visit(&schema["items"], item, &format!("{path}[{index}]"), call);
            }
        }
        _ => {}
    }
}

fn join(path: &str, field: &str) -> String {
    if path.is_empty() { field.to_owned() } else { format!("{path}.{field}") }
}

/// Returns the items of a list whose key, such as the name, occurs earlier in the list.
fn find_duplicates(schema: &Value, list: &Value, path: &str) -> Vec<PlanError> {
    let (Some(keys), Some(items)) = (schema["x-kubernetes-list-map-keys"].as_array(), list.as_array()) else {
        return Vec::new();
    };
    let mut known = BTreeSet::new();
    let mut duplicates = Vec::new();
    for (index, item) in items.iter().enumerate() {
        let values = keys.iter().filter_map(|key| item.get(key.as_str()?)?.as_str());
        let values: Vec<&str> = values.collect();
        if values.len() == keys.len() && !known.insert(values.clone()) {
            let key = keys[0].as_str().unwrap_or_default();
            let problem = format!("`{}` occurs more than once; must be unique in {path}", values.join("/"));
            duplicates.push(PlanError::new(format!("{path}[{index}].{key}"), problem));
        }
    }
    duplicates
}

/// Describes an error of the schema with the accepted values.
fn describe(schema: &Value, error: &ValidationError<'_>) -> Vec<PlanError> {
    let pointer = jsonptr::Pointer::parse(error.instance_path().as_str()).unwrap_or_default();
    let path = pointer.tokens().fold(String::new(), |path, token| match token.decoded() {
        index if index.bytes().all(|byte| byte.is_ascii_digit()) => format!("{path}[{index}]"),
        name => join(&path, &name),
    });
    let keyword = error.schema_path().as_str();
    let accepted = schema.pointer(keyword).unwrap_or(&Value::Null);
    let number = accepted.as_f64().unwrap_or_default();
    let list = |values: &Value| {
        let values = values.as_array().map_or_else(|| vec![values], |values| values.iter().collect());
        values.iter().map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned)).collect::<Vec<_>>()
    };
    let field = keyword.rsplit_once('/').and_then(|(parent, _)| schema.pointer(parent)).unwrap_or(&Value::Null);
    let value = &**error.instance();
    let problem = match error.kind() {
        ValidationErrorKind::Type { .. } if accepted == "string" && value.is_boolean() => {
            let words = if *value == true { r#""y", "yes", "on" or "true""# } else { r#""n", "no", "off" or "false""# };
            format!("must have the type string; write {words} in quotes, because YAML reads them as {value}")
        }
        ValidationErrorKind::Type { .. } if accepted == "string" && value.is_number() => {
            super::hints::describe_number(&path, field, value)
        }
        ValidationErrorKind::Pattern { pattern } if pattern == TIME => {
            "must be a time with its zone, such as 2027-01-31T22:00:00Z or 2027-01-31T23:00:00+01:00".to_owned()
        }
        ValidationErrorKind::Pattern { pattern } if pattern.contains(" ?%") => {
            "must be a percentage such as 95%, or a decimal such as \"0.95\"".to_owned()
        }
        ValidationErrorKind::PropertyNames { error } => format!(
            "the key {} must have at most 63 letters, digits, `-`, `_` and `.`, after an optional prefix such as example.com/",
            error.instance()
        ),
        ValidationErrorKind::AdditionalProperties { unexpected } => {
            let parent = keyword.rsplit_once('/').map_or("", |(parent, _)| parent);
            let known = schema.pointer(parent).and_then(|parent| parent["properties"].as_object());
            let known: Vec<&str> = known.into_iter().flatten().map(|(name, _)| name.as_str()).collect();
            let problem = format!("unknown field; must be one of {}", known.join(", "));
            return unexpected.iter().map(|name| PlanError::new(join(&path, name), problem.as_str())).collect();
        }
        ValidationErrorKind::Required { property } => {
            return vec![PlanError::new(join(&path, property.as_str().unwrap_or_default()), "is required")];
        }
        ValidationErrorKind::Type { .. } => format!("must have the type {}", list(accepted).join(" or ")),
        ValidationErrorKind::Enum { .. } => format!("must be one of {}", list(accepted).join(", ")),
        ValidationErrorKind::Pattern { pattern } => format!("must match the regular expression {pattern}"),
        ValidationErrorKind::Minimum { .. } => format!("must be at least {number}"),
        ValidationErrorKind::Maximum { .. } => format!("must be at most {number}"),
        ValidationErrorKind::MinLength { .. } => format!("must have at least {number} characters"),
        ValidationErrorKind::MaxLength { .. } => format!("must have at most {number} characters"),
        ValidationErrorKind::MinItems { .. } => format!("must have at least {number} items"),
        ValidationErrorKind::MaxItems { .. } => format!("must have at most {number} items"),
        ValidationErrorKind::MaxProperties { .. } => format!("must have at most {number} fields"),
        _ => error.masked().to_string(),
    };
    vec![PlanError::new(path, problem)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(spec: &Value) -> Vec<String> {
        let mut object = json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "nightly"},
            "spec": {"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}]},
        });
        let fields = object["spec"].as_object_mut().unwrap();
        for (name, value) in spec.as_object().unwrap() {
            fields.insert(name.clone(), value.clone());
        }
        check(&object).iter().map(ToString::to_string).collect()
    }

    /// Without a validator, or with a rule that can't be parsed, every object would be accepted or rejected.
    #[test]
    fn all_schemas_and_rules_are_supported() {
        fn check_rules(schema: &Value) {
            for rule in rules_for_new_objects(schema) {
                let source = rule["rule"].as_str().unwrap();
                Condition::parse(source, &VariableNames::new(["self"]))
                    .unwrap_or_else(|error| panic!("{source}: {error}"));
            }
            match schema {
                Value::Object(fields) => fields.values().for_each(check_rules),
                Value::Array(items) => items.iter().for_each(check_rules),
                _ => {}
            }
        }
        assert_eq!(kinds().count(), 5);
        for (kind, Schema { schema, .. }) in SCHEMAS.iter() {
            jsonschema::validator_for(schema).unwrap_or_else(|error| panic!("{kind}: {error}"));
            check_rules(schema);
        }
    }

    #[test]
    fn word_that_yaml_reads_as_boolean_is_named() {
        let problems = check(
            &serde_json::json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "a"}, "spec": {"serviceAccountName": false}}),
        );
        assert!(problems.iter().any(|it| it.problem.contains(r#"write "n", "no""#)), "{problems:?}");
    }

    #[test]
    fn values_that_api_server_rejects_are_found() {
        assert_eq!(problems(&json!({})), [""; 0]);
        assert_eq!(
            problems(&json!({"cooldown": null, "snapshots": null})),
            [""; 0],
            "null means that the field is unset"
        );
        let step = |step: Value| json!({"phases": [{"name": "p", "steps": [step]}]});
        for (spec, expected) in [
            (json!({"cycles": 0}), "spec.cycles: must be at least 1"),
            (json!({"cycles": "3"}), "spec.cycles: must have the type integer"),
            (json!({"cycels": 3}), "spec.cycels: unknown field; must be one of abort, "),
            (json!({"serviceAccountName": ""}), "spec.serviceAccountName: must have at least 1 characters"),
            (json!({"serviceAccountName": null}), "spec.serviceAccountName: is required"),
            (json!({"duration": "soon"}), "spec.duration: must be a duration in days, "),
            (json!({"duration": "0s"}), "spec.duration: must be longer than 0s"),
            (json!({"suspendedTimePolicy": "Pause"}), "spec.suspendedTimePolicy: must be one of "),
            (json!({"criteria": {"minSuccessRate": "95"}}), "spec.criteria.minSuccessRate: must be a percentage"),
            (json!({"roles": {"primary": "hub"}}), "spec: each role must name one of spec.clusters"),
            (json!({"phases": []}), "spec: phases or templateRef is required"),
            (step(json!({"name": "s"})), "spec.phases[0].steps[0]: a step must have exactly one of pod, "),
            (step(json!({"name": "s", "scale": {"replicas": true}})), "must have the type integer or string"),
            (
                json!({"setup": [{"name": "a", "sleep": {"duration": "1s"}}, {"name": "a", "sleep": {"duration": "1s"}}]}),
                "spec.setup[1].name: `a` occurs more than once; must be unique in spec.setup",
            ),
        ] {
            let found = problems(&spec);
            assert!(found.iter().any(|problem| problem.contains(expected)), "{spec}: {found:?}");
        }
    }

    #[test]
    fn metadata_is_checked() {
        let check = |metadata: Value| {
            let object = json!({
                "apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "metadata": metadata,
                "spec": {"schedule": "@daily", "serviceAccountName": "s", "runTemplate": {"spec": {}}},
            });
            check(&object).iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
        };
        assert_eq!(check(json!({"name": "a", "labels": {"a": "b"}})), "");
        assert_eq!(check(json!({"generateName": "a-"})), "");
        assert_eq!(check(json!({})), "metadata.name: is required");
        assert!(check(json!({"name": "A_b"})).starts_with("metadata: name must consist of lowercase letters"));
        assert_eq!(check(json!({"name": "a".repeat(51)})), ": metadata.name must have at most 50 characters");
        assert_eq!(
            check(json!({"name": "a", "labels": {"a": 1}})),
            r#"metadata.labels.a: must have the type string; write "1" in quotes"#
        );
    }
}
