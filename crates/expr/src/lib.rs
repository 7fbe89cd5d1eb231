//! Expression language of specs: CEL with the extensions of Kubernetes.
//!
//! [`Condition`] and [`Expression`] are plain expressions. Strings and manifests can contain expressions in `${...}` ([`Template`],
//! [`render_json`]). Parsing checks the names of variables ([`VariableNames`]) and functions, and types where they are certain. Evaluation
//! uses the values of a [`Scope`], and fails only if a value is missing or not suitable.
//!
//! This module does no I/O, reads no clock and draws no random numbers. Expressions have limits for their length ([`MAX_SOURCE_BYTES`]),
//! nesting ([`MAX_DEPTH`], [`MAX_LOOPS`]), work ([`MAX_COST`]), memory ([`MAX_ALLOCATED_BYTES`]) and result ([`MAX_OUTPUT_BYTES`]).
//!
//! This crate may use `soak-api`. It does no I/O, and reads the clock only to end an evaluation that takes too long.

pub mod blocking;
mod checks;
mod error;
mod explain;
mod instrument;
mod library;
mod meter;
mod output;
mod program;
mod response;
mod scan;
mod scope;
mod syntax;
mod template;
mod types;
mod variables;

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::panic)]
mod tests;

use std::sync::Arc;

use cel::common::types::{CelBool, CelDouble};

use output::{JsonError, to_json};
use program::Program;
use types::Type;

pub use error::{ExprError, Quoted, SourceLocation};
pub use library::quantity::{parse_bytes, parse_quantity};
pub use response::body_error;
pub use scope::Scope;
pub use template::{Template, check_json, render_json, render_text};
pub use variables::{Reference, VariableNames, closest_match};

/// Maximum length of an expression in bytes.
pub const MAX_SOURCE_BYTES: usize = 4_096;
/// Maximum total length of expressions that are in memory together, such as those of a string or a run, in bytes.
pub const MAX_TOTAL_SOURCE_BYTES: usize = 64 << 10;
/// Maximum memory of a parsed expression for each byte of its text.
pub const PARSED_FACTOR: usize = 320;
/// Maximum nesting of brackets, operators, selections and calls.
pub const MAX_DEPTH: usize = 32;
/// Maximum nesting of loops (all, exists, map, filter and others).
pub const MAX_LOOPS: usize = 2;
/// Maximum cost of an evaluation, which takes a few tenths of a second. Reading a value costs 1, and so does reading or copying 64 bytes.
/// An iteration of a loop costs 10.
pub const MAX_COST: u64 = 1_000_000;
/// Maximum memory that one evaluation can allocate, in bytes. Freed memory counts as well.
pub const MAX_ALLOCATED_BYTES: usize = 4 << 20;
/// Maximum size of a result, a rendered string, or all strings of a rendered JSON tree together, in bytes.
pub const MAX_OUTPUT_BYTES: usize = 1_048_576;
/// Maximum nesting of values.
pub const MAX_VALUE_DEPTH: usize = 64;

/// Expression that returns any value. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct Expression(Arc<Program>);

impl Expression {
    /// Parses an expression that can use these variables.
    pub fn parse(source: &str, variables: &VariableNames) -> Result<Self, ExprError> {
        Program::parse(source, variables).map(|program| Self(Arc::new(program)))
    }

    /// Returns the variables and fields that the expression reads, sorted and without duplicates.
    pub fn references(&self) -> impl Iterator<Item = Reference<'_>> {
        self.0.references.iter().map(variables::OwnedReference::borrow)
    }

    /// Evaluates the expression.
    ///
    /// Durations become strings in seconds (`90s`, `1.5s`), timestamps strings in RFC 3339 format, quantities strings with plain numbers,
    /// and types their names. An empty optional becomes null. Keys of maps become strings.
    pub fn evaluate(&self, scope: &Scope) -> Result<serde_json::Value, ExprError> {
        self.evaluate_within(scope, f64::INFINITY)
    }

    /// Like [`Expression::evaluate`], but limits the magnitude of a double, so that JSON can hold infinity.
    pub fn evaluate_within(&self, scope: &Scope, limit: f64) -> Result<serde_json::Value, ExprError> {
        self.0.evaluate(scope, |value| {
            let limited = value.downcast_ref::<CelDouble>().map(|it| CelDouble::from(it.inner().clamp(-limit, limit)));
            to_json(limited.as_ref().map_or(value, |it| it)).map_err(|error| match error {
                JsonError::TooLarge => ExprError::TooLarge { expression: self.quoted() },
                JsonError::TooDeep => ExprError::DeepValue { name: self.quoted().to_string(), depth: MAX_VALUE_DEPTH },
                JsonError::Unsupported(problem) => {
                    ExprError::Evaluation { expression: self.quoted(), problem: problem.to_owned() }
                }
            })
        })
    }

    fn quoted(&self) -> Quoted {
        self.0.quoted()
    }
}

/// Expression that returns a bool. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct Condition(Arc<Program>);

impl Condition {
    /// Parses a condition that can use these variables. Returns an error if the result is certainly not a bool.
    pub fn parse(source: &str, variables: &VariableNames) -> Result<Self, ExprError> {
        let program = Program::parse(source, variables)?;
        if !program.result_type.may_be(Type::Bool) {
            let problem = format!("expected a bool, got {}", program.result_type);
            return Err(ExprError::Type { expression: program.quoted(), location: SourceLocation::UNKNOWN, problem });
        }
        Ok(Self(Arc::new(program)))
    }

    /// Returns the text of the condition.
    pub fn source(&self) -> &str {
        &self.0.source
    }

    /// Returns the variables and fields that the condition reads, sorted and without duplicates.
    pub fn references(&self) -> impl Iterator<Item = Reference<'_>> {
        self.0.references.iter().map(variables::OwnedReference::borrow)
    }

    /// Returns whether the condition calls the function `ready`.
    pub fn checks_readiness(&self) -> bool {
        self.0.checks_readiness
    }

    /// Returns whether the condition is true.
    ///
    /// # Errors
    ///
    /// [`ExprError::is_missing`] returns true for the error if the condition reads a value that may still appear.
    pub fn evaluate(&self, scope: &Scope) -> Result<bool, ExprError> {
        self.0.evaluate(scope, |value| match value.downcast_ref::<CelBool>() {
            Some(value) => Ok(*value.inner()),
            None => Err(ExprError::WrongResult {
                expression: self.0.quoted(),
                got: value.get_type().name().to_owned(),
                expected: "a bool; use a comparison".to_owned(),
            }),
        })
    }
}
