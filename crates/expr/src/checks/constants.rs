//! Checks of function calls with literals, such as `duration("90x")`, when a spec is parsed.

use cel::{
    Context, ExecutionError,
    common::ast::{CallExpr, Expr, IdedExpr, LiteralValue},
    objects::Value,
};

use crate::{
    library::{environment::ENVIRONMENT, pattern},
    meter,
};

/// Functions that accept only strings in a certain format.
const LITERAL_PARSERS: &[&str] = &["duration", "timestamp", "quantity"];
/// Functions with a regular expression as an argument.
const REGEX_FUNCTIONS: &[&str] = &["matches", "find", "findAll"];

/// Returns the error of the function if a call can't succeed because of a malformed literal.
pub(crate) fn check_constant(function: &str, target: Option<&IdedExpr>, arguments: &[IdedExpr]) -> Result<(), String> {
    let text = |expr: &IdedExpr| matches!(&expr.expr, Expr::Literal(LiteralValue::String(_)));
    if REGEX_FUNCTIONS.contains(&function)
        && let Some(IdedExpr { expr: Expr::Literal(LiteralValue::String(source)), .. }) =
            arguments.get(usize::from(target.is_none()))
    {
        return pattern::parse(source.inner()).map(drop);
    }
    if !(LITERAL_PARSERS.contains(&function) && arguments.len() == 1 && arguments.iter().all(text)) {
        return Ok(());
    }
    let call = CallExpr { func_name: function.to_owned(), target: None, args: arguments.to_vec() };
    let call = IdedExpr { id: 0, expr: Expr::Call(call) };
    meter::reset();
    match Value::resolve_val(&call, &Context::with_env(ENVIRONMENT.clone())) {
        Err(ExecutionError::FunctionError { message, .. }) => Err(message),
        Err(error) => Err(error.to_string()),
        Ok(_) => Ok(()),
    }
}
