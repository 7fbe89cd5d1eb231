//! Outputs of steps.

use std::sync::Arc;

use serde_json::Value;

use super::context::StepContext;
use soak_api::{Reason, checkpoint::OutputValue};
use soak_expr::Scope;
use soak_plan::StepResult;

/// Maximum number of outputs per step.
pub const MAX_OUTPUTS: usize = 16;
/// Maximum length of a string in bytes. The engine limits all outputs together, but only after those of all steps are in memory.
const MAX_TEXT: usize = soak_api::checkpoint::MAX_OUTPUT_BYTES;

/// Evaluates the step's `outputs` with an additional variable, and returns the result of the successful attempt.
pub(super) fn finish_with(ctx: &StepContext<'_>, variable: &str, value: impl Into<Arc<Value>>) -> StepResult {
    let mut scope = ctx.scope.clone();
    scope.set(variable, value);
    finish(ctx, &scope)
}

/// Evaluates the step's `outputs`, and returns the result of the successful attempt. If an output can't be evaluated, the attempt fails.
pub(super) fn finish(ctx: &StepContext<'_>, scope: &Scope) -> StepResult {
    match evaluate(ctx, scope).collect() {
        Ok(outputs) => StepResult { outputs, ..StepResult::default() },
        Err(problem) => StepResult::failed(Reason::InvalidOutput, problem),
    }
}

/// Returns each of the step's `outputs` with its name, or why it can't be evaluated.
pub(super) fn evaluate(
    ctx: &StepContext<'_>,
    scope: &Scope,
) -> impl Iterator<Item = Result<(String, OutputValue), String>> {
    ctx.step.outputs.iter().map(|(name, expression)| {
        let value = expression.evaluate(scope).map_err(|error| format!("output {name}: {error}"))?;
        let value = to_output_value(&value).map_err(|problem| format!("output {name}: it {problem}"))?;
        Ok((name.clone(), value))
    })
}

pub(super) fn to_output_value(value: &Value) -> Result<OutputValue, String> {
    match value {
        Value::Bool(value) => Ok(OutputValue::Bool(*value)),
        Value::Number(number) => number
            .as_i64()
            .map(OutputValue::Integer)
            .or_else(|| number.as_f64().map(OutputValue::Number))
            .ok_or_else(|| "is not a finite number".to_owned()),
        Value::String(text) if text.len() > MAX_TEXT => {
            Err(format!("has {} bytes; a step can return at most {MAX_TEXT}", text.len()))
        }
        Value::String(text) => Ok(OutputValue::Text(text.clone())),
        Value::Null => Err("is null; an output must be a number, a boolean or a string".into()),
        Value::Array(_) => Err("is a list; an output must be a number, a boolean or a string".into()),
        Value::Object(_) => Err("is an object; an output must be a number, a boolean or a string".into()),
    }
}
