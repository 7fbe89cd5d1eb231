//! Fields of specs that are stored inside other objects, such as the run in a `SoakTemplate`. The API server accepts any field there.

use std::{collections::BTreeMap, sync::LazyLock};

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    JSONSchemaProps, JSONSchemaPropsOrArray, JSONSchemaPropsOrBool,
};
use serde::Deserialize;
use serde_json::Value;

use crate::{Duration, duration, schemas, stored};

/// Fields whose strings are names or thresholds that the operator reads before it evaluates expressions. Other strings without a pattern
/// can contain expressions, or are expressions.
const NAMES: [&str; 8] =
    ["baseline", "checks", "cluster", "kubeconfigSecretRef", "phase", "roles", "secretName", "subresource"];

static RUN: LazyLock<Fields> = LazyLock::new(|| Fields::from_kind("SoakRun"));
static INJECTION: LazyLock<Fields> = LazyLock::new(|| Fields::from_kind("FailureInjection"));

/// A field that the schema does not have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {problem}")]
pub struct UnknownField {
    /// Path of the field.
    pub path: String,
    /// Description of the problem, with the fields that are accepted.
    pub problem: String,
}

/// Checks the spec of a run that is stored at `path`.
///
/// # Errors
///
/// Returns the first unknown field.
pub fn check_run(spec: &Value, path: &str) -> Result<(), UnknownField> {
    RUN.check(spec, path)
}

/// Checks the spec of an injection that is stored at `path`.
///
/// # Errors
///
/// Returns the first unknown field.
pub fn check_injection(spec: &Value, path: &str) -> Result<(), UnknownField> {
    INJECTION.check(spec, path)
}

/// Checks the fields of `spec.test` that are stored at `path`.
///
/// # Errors
///
/// Returns the first unknown field.
pub fn check_test(test: &Value, path: &str) -> Result<(), UnknownField> {
    RUN.field("test").check(test, path)
}

/// Checks a `load` step that is stored at `path`.
///
/// # Errors
///
/// Returns the first unknown field.
pub fn check_load_step(step: &Value, path: &str) -> Result<(), UnknownField> {
    RUN.field("setup").field("load").check(step, path)
}

/// Replaces all strings that contain `${` in the constants of a run's spec, which are the fields in which the operator doesn't evaluate
/// expressions. `replace` receives the type, the string and the path of a field.
///
/// # Errors
///
/// Returns the first error of `replace`.
pub fn replace_run_constants<E>(
    spec: &mut Value,
    path: &str,
    mut replace: impl FnMut(&ConstantType, &str, &str) -> Result<Value, E>,
) -> Result<(), E> {
    RUN.replace_constants(spec, path, &mut replace)
}

/// Type of a field that contains no expressions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConstantType {
    /// Whole number.
    Integer,
    /// `true` or `false`.
    Boolean,
    /// Duration such as `1d12h`.
    Duration,
    /// One of these strings.
    Enum(Vec<String>),
    /// Any string without expressions.
    String,
}

impl ConstantType {
    /// Returns the type of a scalar, or `None` if the field can contain expressions.
    fn of(schema: &JSONSchemaProps, is_name: bool) -> Option<Self> {
        match schema.type_.as_deref()? {
            "integer" => Some(Self::Integer),
            "boolean" => Some(Self::Boolean),
            "string" => {
                let mut rules = schema.x_kubernetes_validations.iter().flatten();
                if let Some(values) = &schema.enum_ {
                    Some(Self::Enum(values.iter().filter_map(|value| value.0.as_str().map(str::to_owned)).collect()))
                } else if rules.any(|rule| rule.message.as_deref() == Some(duration::ACCEPTED)) {
                    Some(Self::Duration)
                } else {
                    (is_name || schema.pattern.is_some()).then_some(Self::String)
                }
            }
            _ => None,
        }
    }

    /// Converts a string to a value of this type.
    ///
    /// # Errors
    ///
    /// Returns a description of the accepted values.
    pub fn parse(&self, text: &str) -> Result<Value, String> {
        match self {
            Self::Integer => text.parse::<i64>().map(Value::from).map_err(|_| "must be a whole number".to_owned()),
            Self::Boolean => text.parse::<bool>().map(Value::from).map_err(|_| "must be true or false".to_owned()),
            Self::Duration if text.parse::<Duration>().is_err() => Err(duration::ACCEPTED.to_owned()),
            Self::Enum(values) if !values.iter().any(|value| value == text) => {
                Err(format!("must be one of {}", values.join(", ")))
            }
            // The operator evaluates some of these strings together with the fields next to them.
            Self::String if text.contains("${") => Err("must not contain ${".to_owned()),
            Self::Duration | Self::Enum(_) | Self::String => Ok(text.into()),
        }
    }

    /// Returns a valid value. `None` for strings, because all of them can be valid.
    pub fn example(&self) -> Option<Value> {
        match self {
            Self::Integer => Some(1.into()),
            Self::Boolean => Some(false.into()),
            Self::Duration => Some("1s".into()),
            Self::Enum(values) => values.first().map(|value| value.as_str().into()),
            Self::String => None,
        }
    }
}

/// The part of a schema that names fields.
#[derive(Clone, Debug)]
enum Fields {
    /// An object with these fields.
    Object(BTreeMap<String, Fields>),
    /// A map with such values.
    Map(Box<Fields>),
    /// A list of such items.
    List(Box<Fields>),
    /// A scalar without expressions.
    Constant(ConstantType),
    /// Any other content, such as a manifest or a condition.
    Any,
}

impl Fields {
    fn from_kind(kind: &str) -> Self {
        let schema = schemas::find_spec(kind).and_then(|schema| JSONSchemaProps::deserialize(schema).ok());
        schema.map_or(Self::Any, |schema| Self::of(&schema, false))
    }

    /// Returns a field of an object, or of the objects in a list.
    fn field(&self, name: &str) -> &Self {
        match self {
            Self::Object(fields) => fields.get(name).unwrap_or(&Self::Any),
            Self::List(item) => item.field(name),
            _ => &Self::Any,
        }
    }

    /// Returns the fields of a schema. `is_name` says whether its strings are names, see [`NAMES`].
    fn of(schema: &JSONSchemaProps, is_name: bool) -> Self {
        if schema.x_kubernetes_preserve_unknown_fields == Some(true) {
            return if is_name { Self::Constant(ConstantType::String) } else { Self::Any };
        }
        match (&schema.properties, &schema.items, &schema.additional_properties) {
            (Some(fields), _, _) => {
                let of_field = |name: &str, field| Self::of(field, is_name || NAMES.contains(&name));
                Self::Object(fields.iter().map(|(name, field)| (name.clone(), of_field(name, field))).collect())
            }
            (None, Some(JSONSchemaPropsOrArray::Schema(items)), _) => Self::List(Box::new(Self::of(items, is_name))),
            (None, None, Some(JSONSchemaPropsOrBool::Schema(values))) => Self::Map(Box::new(Self::of(values, is_name))),
            _ => ConstantType::of(schema, is_name).map_or(Self::Any, Self::Constant),
        }
    }

    fn check(&self, value: &Value, path: &str) -> Result<(), UnknownField> {
        match (self, value) {
            (Self::Object(known), Value::Object(fields)) => fields.iter().try_for_each(|(name, value)| {
                let path = format!("{path}.{name}");
                let left_for_later = || stored::is_left_for_later(name, value).then_some(&Self::Any);
                let Some(field) = known.get(name).or_else(left_for_later) else {
                    let names: Vec<&str> = known.keys().map(String::as_str).collect();
                    return Err(UnknownField {
                        path,
                        problem: format!("unknown field; must be one of {}", names.join(", ")),
                    });
                };
                field.check(value, &path)
            }),
            (Self::List(known), Value::Array(items)) => {
                items.iter().enumerate().try_for_each(|(index, item)| known.check(item, &format!("{path}[{index}]")))
            }
            _ => Ok(()),
        }
    }

    fn replace_constants<E>(
        &self,
        value: &mut Value,
        path: &str,
        replace: &mut impl FnMut(&ConstantType, &str, &str) -> Result<Value, E>,
    ) -> Result<(), E> {
        match (self, value) {
            (Self::Object(known), Value::Object(fields)) => {
                let known = fields.iter_mut().filter_map(|(name, value)| Some((known.get(name)?, name, value)));
                for (field, name, value) in known {
                    field.replace_constants(value, &format!("{path}.{name}"), replace)?;
                }
            }
            (Self::Map(known), Value::Object(values)) => {
                for (key, value) in values {
                    known.replace_constants(value, &format!("{path}.{key}"), replace)?;
                }
            }
            (Self::List(known), Value::Array(items)) => {
                for (index, item) in items.iter_mut().enumerate() {
                    known.replace_constants(item, &format!("{path}[{index}]"), replace)?;
                }
            }
            (Self::Constant(type_), value) => {
                if let Some(text) = value.as_str().filter(|text| text.contains("${")) {
                    *value = replace(type_, text, path)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unknown_field_is_reported_with_path_and_accepted_fields() {
        let spec = |step: Value| json!({"cycles": 1, "phases": [{"name": "p", "steps": [{"name": "s"}, step]}]});
        let manifest = json!({"name": "t", "apply": {"manifest": {"kind": "Anything", "speck": {"a": 1}}}});
        assert_eq!(check_run(&spec(manifest), "run"), Ok(()), "manifests are checked by the API server");
        let error = check_run(&spec(json!({"name": "t", "slep": {"duration": "1s"}})), "run").unwrap_err();
        assert_eq!(error.path, "run.phases[0].steps[1].slep");
        assert!(error.problem.starts_with("unknown field; must be one of apply, "), "{error}");
        let error = check_injection(&json!({"podKill": {"forced": true}}), "template").unwrap_err().to_string();
        assert_eq!(
            error,
            "template.podKill.forced: unknown field; must be one of evict, force, gracePeriod, oneByOne, withinBudget"
        );
    }

    #[test]
    fn only_fields_without_expressions_are_replaced() {
        let text = "${x}";
        let mut spec = json!({
            "cycles": text, "cooldown": text, "roleSwapPolicy": text, "roles": {"primary": text}, "mutex": {"name": text},
            "parameters": [{"name": "a", "value": text}],
            "phases": [{"name": "p", "when": text, "steps": [
                {"name": "s", "background": text, "pod": {"cluster": text, "image": text, "args": [text], "env": [{"value": text}]}},
            ]}],
            "monitors": [{"name": "m", "value": text, "http": {"url": text}}],
        });
        let mut replaced = Vec::new();
        let replace = |type_: &ConstantType, _: &str, path: &str| {
            replaced.push(format!("{path} {type_:?}"));
            Ok::<_, ()>(Value::Null)
        };
        replace_run_constants(&mut spec, "spec", replace).unwrap();
        replaced.sort();
        assert_eq!(
            replaced,
            [
                "spec.cooldown Duration",
                "spec.cycles Integer",
                "spec.mutex.name String",
                "spec.phases[0].steps[0].background Boolean",
                "spec.phases[0].steps[0].pod.cluster String",
                r#"spec.roleSwapPolicy Enum(["Never", "AfterSuccess", "AfterEveryCycle"])"#,
                "spec.roles.primary String",
            ]
        );
    }
}
