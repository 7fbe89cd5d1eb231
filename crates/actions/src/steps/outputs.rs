//! Outputs of steps.

use std::{collections::BTreeMap, sync::Arc};

use serde_json::Value;

use super::context::StepContext;
use soak_api::{names::reason, status::OutputValue};
use soak_plan::{expr::Scope, observations::StepResult};

/// Maximum number of outputs per step.
pub const MAX_OUTPUTS: usize = 16;
/// Maximum length of a string in bytes. The engine limits all outputs together, but only after those of all steps are in memory.
const MAX_TEXT: usize = 4_096;
/// Maximum length of an output name.
const MAX_NAME_LENGTH: usize = 63;
/// Length from which a termination message may be truncated. The kubelet keeps the last 4,096 bytes and removes incomplete characters.
const TRUNCATION_THRESHOLD: usize = 4_096 - 4;

/// Parses the outputs in a container's termination message: a JSON object of numbers, booleans and strings. A message that is not a JSON
/// object has no outputs.
///
/// # Errors
///
/// Returns an error if the JSON object is invalid.
pub fn parse(message: &str) -> Result<BTreeMap<String, OutputValue>, String> {
    let may_be_truncated = message.len() >= TRUNCATION_THRESHOLD;
    let message = message.trim();
    if !message.starts_with('{') {
        // This is the end of a truncated JSON object.
        return if may_be_truncated && message.ends_with('}') {
            Err("the outputs are longer than 4,096 bytes, the limit of the kubelet".into())
        } else {
            Ok(BTreeMap::new())
        };
    }
    let fields: serde_json::Map<String, Value> =
        serde_json::from_str(message).map_err(|error| format!("the outputs are not a valid JSON object: {error}"))?;
    if fields.len() > MAX_OUTPUTS {
        return Err(format!("{} outputs; the maximum is {MAX_OUTPUTS}", fields.len()));
    }
    fields
        .into_iter()
        .map(|(name, value)| {
            check_name(&name)?;
            let value = to_output_value(&value).map_err(|problem| format!("output {name} {problem}"))?;
            Ok((name, value))
        })
        .collect()
}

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
        Err(problem) => StepResult::failed(reason::INVALID_OUTPUT, problem),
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

fn check_name(name: &str) -> Result<(), String> {
    let is_valid = name.len() <= MAX_NAME_LENGTH
        && name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if is_valid {
        Ok(())
    } else {
        Err(format!(
            "output name `{}` must consist of letters, digits and `_`",
            name.chars().take(40).collect::<String>()
        ))
    }
}

fn to_output_value(value: &Value) -> Result<OutputValue, String> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_booleans_and_strings_are_valid_outputs() {
        let outputs = parse("{\"p95\": 12.5, \"n\": 3, \"ok\": true, \"who\": \"a\"}\n").unwrap();
        assert_eq!(outputs["p95"], OutputValue::Number(12.5));
        assert_eq!(outputs["n"], OutputValue::Integer(3));
        assert_eq!(outputs["ok"], OutputValue::Bool(true));
        assert_eq!(outputs["who"], OutputValue::Text("a".into()));
    }

    #[test]
    fn invalid_output_error_names_output() {
        assert!(parse("plain text").unwrap().is_empty());
        assert!(parse("{\"a\": [1]}").unwrap_err().contains("output a is a list"));
        assert!(parse("{\"a\": 1").unwrap_err().contains("not a valid JSON object"));
        let long = format!("{{\"a\": \"{}\", \"errors\": 1}}", "x".repeat(4_100));
        assert!(parse(&long[long.len() - 4_096..]).unwrap_err().contains("longer than 4,096 bytes"));
        assert!(parse(&"plain text ".repeat(400)).unwrap().is_empty());
        assert!(parse("{\"a-b\": 1}").unwrap_err().contains("a-b"));
        let many: BTreeMap<String, u32> = (0..17).map(|number| (format!("o{number}"), number)).collect();
        assert!(parse(&serde_json::to_string(&many).unwrap()).unwrap_err().contains("17 outputs"));
    }
}
