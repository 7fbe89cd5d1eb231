//! `load`: sends a load for a duration, or in the background of a phase.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;

use super::{Behavior, Runner, StepSpec, StopBehavior, schema};
use crate::{
    Duration,
    spec::{
        fields::{UnknownField, check_load_step},
        load::LoadSpec,
    },
};

/// Fields of a [`LoadSpec`], and a `duration`.
///
/// The schema accepts any object, and [`parse`](Self::parse) checks it. The schema of a run has six lists of steps, and with six more copies
/// of a load, the definition would be too large for `kubectl apply`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LoadStep(pub Value);

impl LoadStep {
    /// Fields with the source code of scripts. JavaScript has `${...}` too, so the operator leaves them as they are.
    pub const SCRIPTS: [&str; 2] = ["/k6/script", "/locust/script"];

    /// Returns the load and its duration.
    ///
    /// # Errors
    ///
    /// Returns the first field below `path` that is unknown or has the wrong type.
    pub fn parse(&self, path: &str) -> Result<(LoadSpec, Option<Duration>), UnknownField> {
        check_load_step(&self.0, path)?;
        Ok((parse_at(&self.0, path)?, parse_at(&self.0["duration"], &format!("{path}.duration"))?))
    }
}

fn parse_at<T: DeserializeOwned>(value: &Value, path: &str) -> Result<T, UnknownField> {
    serde_path_to_error::deserialize(value).map_err(|error| {
        let field = error.path().iter().next().map_or_else(String::new, |_| format!(".{}", error.path()));
        UnknownField { path: format!("{path}{field}"), problem: error.inner().to_string() }
    })
}

impl JsonSchema for LoadStep {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "LoadStep".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        schema::object(generator)
    }
}

impl StepSpec for LoadStep {
    const BEHAVIOR: Behavior = Behavior::workload(Runner::Engine, StopBehavior::End);
    const PERMISSIONS: &'static str = "`create`, `get`, `patch` and `delete` on `pods`, and `get` on `pods/log`";

    fn templates(&self) -> Value {
        let mut fields = self.0.clone();
        for script in Self::SCRIPTS {
            fields.pointer_mut(script).map(Value::take);
        }
        fields
    }
}
