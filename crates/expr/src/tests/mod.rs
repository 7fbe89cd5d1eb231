//! Tests of the whole expression language.

mod bounds;
mod budget;
mod evaluate;
mod guide;
mod parse;
mod properties;
mod templates;

use serde_json::{Value as Json, json};

use super::{Condition, ExprError, Expression, Scope, VariableNames};

/// Returns the variables of a run.
fn scope() -> Scope {
    Scope::new()
        .with("params", json!({ "image": "registry.example/soak:1", "count": "3", "with-dash": "d" }))
        .with("cycle", json!({ "number": 7, "startedAt": "2026-11-23T10:00:00Z" }))
        .with(
            "steps",
            json!({ "load": { "outputs": { "p95": 87.5, "requests": 1200 } }, "backups-enabled": { "outputs": {} } }),
        )
        .with("phases", json!({ "activation": { "durationMilliseconds": 80_000 } }))
        .with(
            "object",
            json!({
                "metadata": { "name": "schedule", "labels": { "app": "backup" } },
                "spec": { "replicas": 3, "memory": "512Mi", "nothing": null, "big": 18_446_744_073_709_551_615_u64 },
                "status": { "phase": "Enabled", "ratio": 0.5, "conditions": [
                    { "type": "Ready", "status": "True" },
                    { "type": "Stalled", "status": "False" },
                ] },
            }),
        )
}

fn evaluate(source: &str) -> Result<Json, ExprError> {
    let scope = scope();
    Expression::parse(source, &scope.variable_names())?.evaluate(&scope)
}

fn evaluate_condition(source: &str) -> Result<bool, ExprError> {
    let scope = scope();
    Condition::parse(source, &scope.variable_names())?.evaluate(&scope)
}

fn parse_error(source: &str) -> String {
    match Condition::parse(source, &scope().variable_names()) {
        Ok(_) => "no error".to_owned(),
        Err(error) => error.to_string(),
    }
}

fn variable_names() -> VariableNames {
    scope().variable_names()
}
