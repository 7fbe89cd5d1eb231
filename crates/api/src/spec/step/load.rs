//! `load`: sends a load for a duration, or in the background of a phase.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize, Serializer, de::DeserializeOwned};
use serde_json::Value;

use super::{Behavior, Runner, StepSpec, StopBehavior};
use crate::{
    Duration,
    spec::{
        fields::{UnknownField, check_load_step},
        load::LoadSpec,
    },
};

/// Fields of a `load` step.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema)]
pub struct TimedLoad {
    /// Time for which the load is sent. Required, unless the step runs in the background, has `stages`, or ends with its k6 script or its shared shape.
    pub duration: Option<Duration>,
    /// Requests and workers of the load.
    #[serde(flatten)]
    pub spec: LoadSpec,
}

/// `load` step, which is serialized exactly as it was written.
///
/// The digests of stored runs and baselines depend on that form, in which `90s` differs from `1m30s`. Only the steps of phases have a schema in
/// the API server, so others can be invalid.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(from = "Value")]
pub struct LoadStep {
    /// The path of an error is relative to the step.
    parsed: Result<TimedLoad, UnknownField>,
    written: Value,
}

impl LoadStep {
    /// Fields with the source code of scripts. JavaScript has `${...}` too, so the operator leaves them as they are.
    const SCRIPTS: [&str; 2] = ["/k6/script", "/locust/script"];

    /// Returns the fields of the step.
    ///
    /// # Errors
    ///
    /// Returns the first field below `path` that is unknown or has the wrong type.
    pub fn fields(&self, path: &str) -> Result<&TimedLoad, UnknownField> {
        let at_path = |it: &UnknownField| UnknownField { path: format!("{path}{}", it.path), ..it.clone() };
        self.parsed.as_ref().map_err(at_path)
    }

    /// Returns the step with the evaluated result of [`templates`](StepSpec::templates), and with its own scripts.
    #[must_use]
    pub fn with_evaluated(&self, mut evaluated: Value) -> Self {
        for script in Self::SCRIPTS {
            if let Some((source, field)) = self.written.pointer(script).zip(evaluated.pointer_mut(script)) {
                field.clone_from(source);
            }
        }
        evaluated.into()
    }
}

impl From<Value> for LoadStep {
    fn from(written: Value) -> Self {
        Self { parsed: parse(&written), written }
    }
}

impl From<&LoadSpec> for LoadStep {
    fn from(spec: &LoadSpec) -> Self {
        serde_json::to_value(spec).unwrap_or_default().into()
    }
}

/// Parses both parts separately, because errors in a flattened struct have no path.
fn parse(step: &Value) -> Result<TimedLoad, UnknownField> {
    check_load_step(step, "")?;
    Ok(TimedLoad { spec: parse_at(step, "")?, duration: parse_at(&step["duration"], ".duration")? })
}

fn parse_at<T: DeserializeOwned>(value: &Value, path: &str) -> Result<T, UnknownField> {
    serde_path_to_error::deserialize(value).map_err(|error| {
        let field = error.path().iter().next().map_or_else(String::new, |_| format!(".{}", error.path()));
        UnknownField { path: format!("{path}{field}"), problem: error.inner().to_string() }
    })
}

impl Serialize for LoadStep {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.written.serialize(serializer)
    }
}

impl JsonSchema for LoadStep {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "LoadStep".into()
    }

    /// Accepts what released steps could have: a longer script than in `spec.loads`, and `null`, whose removal would change the digest.
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = TimedLoad::json_schema(generator);
        for script in Self::SCRIPTS {
            let field = schema.pointer_mut(&script.replace('/', "/properties/"));
            field.and_then(Value::as_object_mut).and_then(|keywords| keywords.remove("maxLength"));
        }
        for object in ["/properties/resources", "/properties/template"] {
            if let Some(field) = schema.pointer_mut(object) {
                field["nullable"] = true.into();
            }
        }
        schema
    }
}

impl StepSpec for LoadStep {
    const BEHAVIOR: Behavior = Behavior::workload(Runner::Engine, StopBehavior::End);

    fn templates(&self) -> Value {
        let mut fields = self.written.clone();
        for script in Self::SCRIPTS {
            fields.pointer_mut(script).map(Value::take);
        }
        fields
    }
}
