//! Operators whose operands have different types. These rules differ from standard CEL:
//!
//! - Arithmetic accepts an int with a double, because the same JSON field can be `0` in one response and `0.9` in the next.
//! - Comparing a parameter or a label with a number or a boolean is an error.
//! - Ambiguous divisions and comparisons are errors. See [`find_mistake`].

use cel::{
    DeclarationError, Env, ExecutionError,
    common::{
        ast::{CallExpr, Expr, IdedExpr, operators},
        functions::Function,
        types::{CelBool, CelDouble, CelInt, CelList, DYN_TYPE},
        value::{CowVal, Val},
    },
};

use super::environment::{Arguments, FunctionResult};
use crate::{meter::LOOKUPS, types::Type};

/// Name of the function that checks both operands of `==`, `!=` or `in` if one is a parameter or a label.
/// In standard CEL, `3 == "3"` is false without an error.
pub(crate) const REJECT_UNEQUAL_TYPE: &str = "@reject_unequal_type";

/// Arithmetic operators, each with the name and the implementation of the function that replaces the operator.
const REPLACEMENTS: [(&str, &str, Function); 4] = [
    (operators::ADD, "@add", |operands| call(Arithmetic::Add, &operands)),
    (operators::SUBSTRACT, "@subtract", |operands| call(Arithmetic::Subtract, &operands)),
    (operators::MULTIPLY, "@multiply", |operands| call(Arithmetic::Multiply, &operands)),
    (operators::DIVIDE, "@divide", |operands| call(Arithmetic::Divide, &operands)),
];

#[derive(Clone, Copy)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
}

pub(crate) fn declare(env: &mut Env) -> Result<(), DeclarationError> {
    for (_, name, function) in REPLACEMENTS {
        env.add_overload(name, name, vec![DYN_TYPE, DYN_TYPE], function)?;
    }
    env.add_overload(REJECT_UNEQUAL_TYPE, REJECT_UNEQUAL_TYPE, vec![DYN_TYPE], reject_unequal_type)
}

/// Replaces an arithmetic operator with a function that calls [`calculate`].
pub(crate) fn replace_arithmetic(expr: &mut IdedExpr) {
    if let Expr::Call(call) = &mut expr.expr
        && let Some((_, name, _)) = REPLACEMENTS.iter().find(|(operator, ..)| *operator == call.func_name)
    {
        (*name).clone_into(&mut call.func_name);
    }
}

fn call<'b, 'v>(operator: Arithmetic, operands: &[CowVal<'b, 'v>]) -> FunctionResult<'b, 'v> {
    let [left, right] = operands else { return Err(ExecutionError::MissingArgumentOrTarget) };
    calculate(operator, left.as_ref(), right.as_ref()).map(CowVal::Owned)
}

/// Applies an operator. Converts an int to a double if the other operand is a double.
pub(crate) fn calculate<'v>(
    operator: Arithmetic,
    left: &(dyn Val + 'v),
    right: &(dyn Val + 'v),
) -> Result<Box<dyn Val + 'v>, ExecutionError> {
    let doubles = (to_double(left, right), to_double(right, left));
    let left = doubles.0.as_ref().map_or(left, |double| double);
    let right = doubles.1.as_ref().map_or(right, |double| double);
    let (symbol, result) = match operator {
        Arithmetic::Add => ("+", left.as_adder().map(|left| left.add(right))),
        Arithmetic::Subtract => ("-", left.as_subtractor().map(|left| left.sub(right))),
        Arithmetic::Multiply => ("*", left.as_multiplier().map(|left| left.mul(right))),
        Arithmetic::Divide => ("/", left.as_divider().map(|left| left.div(right))),
    };
    match result {
        Some(result) => result.map(CowVal::into_owned),
        None => Err(ExecutionError::UnsupportedBinaryOperator(symbol, left.try_into()?, right.try_into()?)),
    }
}

/// Returns `value` as a double if `value` is an int and `other` is a double.
#[expect(clippy::cast_precision_loss, reason = "the CEL function `double` rounds in the same way")]
fn to_double(value: &dyn Val, other: &dyn Val) -> Option<CelDouble> {
    other
        .downcast_ref::<CelDouble>()
        .and(value.downcast_ref::<CelInt>())
        .map(|int| CelDouble::from(*int.inner() as f64))
}

/// Returns whether the operands of a call need the check [`REJECT_UNEQUAL_TYPE`].
pub(crate) fn compares_string(call: &CallExpr) -> bool {
    [operators::EQUALS, operators::NOT_EQUALS, operators::IN].contains(&call.func_name.as_str())
        && call.args.iter().any(is_string_field)
}

/// Returns whether an expression evaluates to a parameter, a label, or a list of parameters or labels.
fn is_string_field(expr: &IdedExpr) -> bool {
    let container = match &expr.expr {
        Expr::Select(select) if !select.test => Some(&*select.operand),
        Expr::List(list) => return !list.elements.is_empty() && list.elements.iter().all(is_string_field),
        Expr::Call(call) if LOOKUPS.contains(&call.func_name.as_str()) => call.args.first(),
        Expr::Call(call) if ["orValue", "value", "split"].contains(&call.func_name.as_str()) => {
            return call.target.as_deref().is_some_and(is_string_field);
        }
        _ => None,
    };
    container.is_some_and(|it| matches!(&it.expr, Expr::Ident(name) if Type::for_fields(name) == Type::String))
}

/// Returns the argument unchanged.
///
/// # Errors
///
/// Returns an error if the argument is a number, a boolean, or a list whose first item is a number or a boolean.
fn reject_unequal_type<'b, 'v>(mut arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let value = arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    let first = value.downcast_ref::<CelList>().and_then(|list| list.inner().first());
    let item = first.map_or(value.as_ref(), AsRef::as_ref);
    let is_number = item.downcast_ref::<CelInt>().is_some() || item.downcast_ref::<CelDouble>().is_some();
    if is_number || item.downcast_ref::<CelBool>().is_some() {
        let hint =
            format!("parameters and labels are strings; write {}(...) around the string", item.get_type().name());
        return Err(ExecutionError::function_error("invalid comparison", hint));
    }
    Ok(value)
}

/// Returns a message if a valid operation would silently return an unexpected result for numbers.
pub(crate) fn find_mistake(
    operator: &str,
    [left, right]: [(&IdedExpr, Type); 2],
    result: Type,
) -> Option<&'static str> {
    if operator == operators::DIVIDE && matches!(result, Type::Dyn | Type::Number) {
        return Some(
            "`/` drops the remainder if both numbers are whole; write double(a) / b to keep it, or int(a) / int(b) to drop it",
        );
    }
    let is_ordering =
        [operators::LESS, operators::LESS_EQUALS, operators::GREATER, operators::GREATER_EQUALS].contains(&operator);
    [(left, right), (right, left)].into_iter().find_map(|((operand, type_), (other, other_type))| match type_ {
        Type::Int if other_type == Type::Double && has_division(operand) => Some("`/` drops the remainder of integers; write double(a) / b to keep it"),
        Type::String if is_ordering && is_string_field(operand) && (other_type == Type::Dyn || is_string_field(other)) => {
            Some("parameters and labels are strings, so '10' is less than '9'; write double(...) around both values to compare numbers, or string(...) to compare strings")
        }
        _ => None,
    })
}

/// Returns whether an arithmetic expression contains a division.
fn has_division(expr: &IdedExpr) -> bool {
    let Expr::Call(call) = &expr.expr else { return false };
    match call.func_name.as_str() {
        operators::DIVIDE => true,
        operators::ADD | operators::SUBSTRACT | operators::MULTIPLY => call.args.iter().any(has_division),
        _ => false,
    }
}
