//! Errors of expressions. Most messages end with a suggestion.

use std::fmt;

use super::{MAX_DEPTH, MAX_LOOPS, MAX_OUTPUT_BYTES, MAX_SOURCE_BYTES, MAX_TOTAL_SOURCE_BYTES};

/// Maximum number of characters of an expression or a value that an error quotes.
const MAX_QUOTED_CHARS: usize = 80;

/// Error of an expression.
///
/// Parsing returns the variants before [`NotProvided`](ExprError::NotProvided), which depend only on the expression. Evaluation returns the
/// other ones, which depend on the values. Each message quotes the start of the expression and, if known, the location of the problem.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ExprError {
    /// The expression is longer than [`MAX_SOURCE_BYTES`].
    #[error(
        "the expression must have at most {MAX_SOURCE_BYTES} bytes, but has {bytes}; shorten it, or split it into several conditions"
    )]
    TooLong { bytes: usize },
    /// The expressions of a string are longer than [`MAX_TOTAL_SOURCE_BYTES`].
    #[error("all expressions of a string together must have at most {MAX_TOTAL_SOURCE_BYTES} bytes")]
    TooManyExpressions,
    /// The expression is nested deeper than [`MAX_DEPTH`].
    #[error(
        "`{expression}` is nested deeper than {MAX_DEPTH} levels; split it, or use join() on a list to concatenate many strings"
    )]
    TooDeep { expression: Quoted },
    /// Loops (all, exists, map, filter and others) are nested deeper than [`MAX_LOOPS`].
    #[error(
        "`{expression}` has more than {MAX_LOOPS} levels of nested loops (all, exists, map, filter); move the innermost loop out"
    )]
    TooManyLoops { expression: Quoted },
    /// The expression is not valid CEL.
    #[error("`{expression}` is not valid CEL{location}: {problem}")]
    Syntax {
        expression: Quoted,
        /// Location at which the parser stopped.
        location: SourceLocation,
        /// Message of the parser and a suggestion.
        problem: String,
    },
    /// The expression uses an unknown variable.
    #[error("unknown variable `{name}` in `{expression}`{location}; known: {known}{hint}")]
    UnknownVariable { name: String, expression: Quoted, location: SourceLocation, known: Box<str>, hint: Box<str> },
    /// The expression calls an unknown function, or calls a function as a method or a method as a function.
    #[error("unknown function `{name}` in `{expression}`{location}; {hint}")]
    UnknownFunction {
        name: String,
        expression: Quoted,
        location: SourceLocation,
        /// Known functions and a suggestion.
        hint: Box<str>,
    },
    /// The types in the expression never match.
    #[error("`{expression}`{location}: {problem}")]
    Type { expression: Quoted, location: SourceLocation, problem: String },
    /// A `${` has no matching `}`.
    #[error("`{template}`{location}: `${{` has no closing `}}`; add it, or write `$${{` for a literal `${{`")]
    Unclosed { template: Quoted, location: SourceLocation },

    /// The scope has no value for a variable of the expression.
    #[error("`{expression}` uses the variable `{name}`, which has no value yet (available variables: {known})")]
    NotProvided { name: String, expression: Quoted, known: Box<str> },
    /// A map doesn't have a key.
    #[error("`{container}` has no key `{key}`{known} in `{expression}`: {advice}")]
    MissingKey {
        key: Box<str>,
        /// Part of the expression that evaluates to the map.
        container: Box<str>,
        /// Keys of the map, shortened and in parentheses. Empty if they are unknown.
        known: Box<str>,
        expression: Quoted,
        advice: Box<str>,
    },
    /// An operator or a function got null, for example to read a field of it.
    #[error("`{expression}` failed: {problem}; a value is null, check it with `!= null` first")]
    NullValue {
        expression: Quoted,
        /// Name of the operator or function, and the types of its arguments.
        problem: String,
    },
    /// The result has the wrong type.
    #[error("`{expression}` returned {got}, expected {expected}")]
    WrongResult {
        expression: Quoted,
        got: String,
        /// Expected type and a suggestion.
        expected: String,
    },
    /// The evaluation exceeds [`MAX_COST`](super::MAX_COST) or [`MAX_ALLOCATED_BYTES`](super::MAX_ALLOCATED_BYTES).
    #[error("`{expression}` exceeded the limits for work and memory; reduce the data that it reads and copies")]
    TooCostly { expression: Quoted },
    /// The result is larger than [`MAX_OUTPUT_BYTES`].
    #[error("the value of `{expression}` is larger than {MAX_OUTPUT_BYTES} bytes; select a part of it")]
    TooLarge { expression: Quoted },
    /// A value is nested too deeply.
    #[error("`{name}` is nested deeper than {depth} levels; select a part of it")]
    DeepValue {
        /// Name of the variable, or a description of the value.
        name: String,
        depth: usize,
    },
    /// Any other error of the values, such as a division by zero.
    #[error("`{expression}` failed: {problem}")]
    Evaluation {
        expression: Quoted,
        /// Message of the interpreter and a suggestion.
        problem: String,
    },
}

impl ExprError {
    /// Returns whether a value is missing that may still appear. A condition on an object that is still being created is then not met yet.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::MissingKey { .. } | Self::NullValue { .. } | Self::NotProvided { .. })
    }
}

/// Text for a message: a single line of limited length.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quoted(Box<str>);

impl Quoted {
    /// Returns the start of a text, followed by `...` if the text is longer.
    pub fn new(text: &str) -> Self {
        let text = text.trim();
        let mut short: String =
            text.chars().take(MAX_QUOTED_CHARS).map(|c| if c.is_control() { ' ' } else { c }).collect();
        if text.chars().nth(MAX_QUOTED_CHARS).is_some() {
            short.push_str("...");
        }
        Self(short.into())
    }
}

impl fmt::Display for Quoted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Location in an expression, if known. Displayed as ` (column 5)`, ` (line 2, column 5)` or an empty string.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SourceLocation(Option<(u32, u32)>);

impl SourceLocation {
    /// Unknown location.
    pub const UNKNOWN: Self = Self(None);

    /// Creates a location from a line and a column. Both start at 1, and columns count characters.
    pub fn at(line: u32, column: u32) -> Self {
        Self((line > 0 && column > 0).then_some((line, column)))
    }

    /// Returns the location after a text.
    pub fn after(text: &str) -> Self {
        let (line, column) =
            text.chars().fold((1, 1), |(line, column), c| if c == '\n' { (line + 1, 1) } else { (line, column + 1) });
        Self::at(line, column)
    }
}

impl fmt::Display for SourceLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some((1, column)) => write!(f, " (column {column})"),
            Some((line, column)) => write!(f, " (line {line}, column {column})"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn location_shows_known_parts() {
        for (location, expected, why) in [
            (SourceLocation::at(1, 5), " (column 5)", "first line"),
            (SourceLocation::at(2, 1), " (line 2, column 1)", "second line"),
            (SourceLocation::at(0, 5), "", "invalid line"),
            (SourceLocation::at(2, 0), "", "invalid column"),
            (SourceLocation::after("ä\nbc"), " (line 2, column 3)", "location after a text"),
            (SourceLocation::UNKNOWN, "", "unknown location"),
        ] {
            assert_eq!(location.to_string(), expected, "{why}");
        }
    }
}
