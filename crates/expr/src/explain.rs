//! Messages for errors of the interpreter.

use cel::{
    Context, ExecutionError,
    common::{
        ast::{CallExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators},
        types::{CelMap, CelString},
    },
    objects::Value,
};

use super::{ExprError, error::Quoted, meter};
use crate::{checks, instrument::without_charge, library::environment::BOUNDED, types};

/// Maximum length of the message of a function in bytes. It can quote an argument of any length.
const MAX_MESSAGE: usize = 512;
/// Maximum number of keys that an error lists.
const MAX_LISTED_KEYS: usize = 12;
/// Maximum number of keys among which an error suggests a similar one. The comparison takes long and doesn't count towards the cost limit.
const MAX_COMPARED_KEYS: usize = 100;

/// Returns whether a function name stands for an operator.
pub(super) fn is_operator(name: &str) -> bool {
    matches!(
        name,
        operators::CONDITIONAL
            | operators::LOGICAL_AND
            | operators::LOGICAL_OR
            | operators::LOGICAL_NOT
            | operators::SUBSTRACT
            | operators::ADD
            | operators::MULTIPLY
            | operators::DIVIDE
            | operators::MODULO
            | operators::EQUALS
            | operators::NOT_EQUALS
            | operators::GREATER_EQUALS
            | operators::LESS_EQUALS
            | operators::GREATER
            | operators::LESS
            | operators::NEGATE
            | operators::INDEX
            | operators::OPT_INDEX
            | operators::OPT_SELECT
            | operators::NOT_STRICTLY_FALSE
            | operators::IN
    )
}

/// Returns whether a failed call has compared two numbers. Such a comparison fails only for NaN.
fn is_nan_comparison(function: &str, types: &[String]) -> bool {
    types::operator_symbol(plain_name(function)).starts_with(['<', '>'])
        && types.iter().all(|type_| ["double", "int", "uint"].contains(&type_.as_str()))
}

/// Returns the error for a failed evaluation of `expr`. `source` is its text.
pub(super) fn explain(error: ExecutionError, expr: &IdedExpr, context: &Context<'_, '_>, source: &str) -> ExprError {
    let expression = Quoted::new(source);
    if meter::is_exhausted() {
        return ExprError::TooCostly { expression };
    }
    let problem = match error {
        ExecutionError::NoSuchKey(key) => return missing_key(&key, expr, context, expression),
        ExecutionError::FunctionError { function, message } => {
            format!("{}: {}", plain_name(&function), soak_api::text::cut(&message, MAX_MESSAGE))
        }
        ExecutionError::NoSuchOverload(error) if is_nan_comparison(error.function(), error.argument_types()) => {
            "a compared value is NaN, for example from 0.0 / 0.0; check the divisor first".to_owned()
        }
        ExecutionError::NoSuchOverload(error) => {
            let types: Vec<String> = error
                .argument_types()
                .iter()
                .map(|it| if it == "null_type" { "null".to_owned() } else { it.clone() })
                .collect();
            let operator = types::operator_symbol(plain_name(error.function()));
            let problem = format!("`{operator}` does not take {}", types.join(" and "));
            if types.iter().any(|it| it == "null") {
                return ExprError::NullValue { expression, problem };
            }
            problem
        }
        ExecutionError::UnexpectedType { got, want } => format!("expected {want}, got {got}"),
        ExecutionError::UnsupportedBinaryOperator(operator, left, right) => {
            let sign = match operator {
                "add" => "+",
                "sub" => "-",
                "mul" => "*",
                "div" => "/",
                "rem" => "%",
                other => other,
            };
            format!(
                "`{sign}` does not take {} and {}; convert one with int(...), double(...) or string(...)",
                left.type_of(),
                right.type_of()
            )
        }
        ExecutionError::DivisionByZero(_) | ExecutionError::RemainderByZero(_) => {
            "division by zero; check the divisor first".to_owned()
        }
        ExecutionError::Overflow(..) => "the result is too large for its type".to_owned(),
        ExecutionError::IndexOutOfBounds(_) => {
            "the list has no element with this index; check its size() first".to_owned()
        }
        ExecutionError::ValuesNotComparable(left, right) => {
            format!("{} and {} can't be compared", left.type_of(), right.type_of())
        }
        // The interpreter prints whole values, and maps in random order. The types are enough.
        ExecutionError::UnsupportedKeyType(key) => {
            format!("{} can't be a map key; use a string, an int or a bool", key.type_of())
        }
        ExecutionError::UnsupportedIndex(index, list) => {
            format!("{} can't be an index into {}", index.type_of(), list.type_of())
        }
        ExecutionError::UnsupportedTargetType { target } => format!("{} is not supported", target.type_of()),
        ExecutionError::NotSupportedAsMethod { method, target } => {
            format!("{} has no method `{method}`", target.type_of())
        }
        other => Quoted::new(&other.to_string()).to_string(),
    };
    ExprError::Evaluation { expression, problem }
}

/// Returns the name of a function as users write it.
fn plain_name(function: &str) -> &str {
    BOUNDED.iter().find(|(_, bounded)| *bounded == function).map_or(function, |(name, _)| name)
}

/// Returns the error for a missing key. The interpreter returns only the key, so this function searches the expression for the map.
fn missing_key(key: &str, expr: &IdedExpr, context: &Context<'_, '_>, expression: Quoted) -> ExprError {
    let mut lookups = Vec::new();
    collect_lookups(expr, &mut lookups);
    let mut guess = None;
    // One budget for all lookups, because an expression can have a thousand.
    meter::reset();
    for (container, field) in lookups {
        if meter::is_exhausted() {
            break;
        }
        let is_match = match field {
            KeyExpr::Literal(name) => name == key,
            KeyExpr::Computed(field) => Value::resolve_val(field, context)
                .is_ok_and(|value| value.downcast_ref::<CelString>().is_some_and(|it| it.inner() == key)),
        };
        if !is_match {
            continue;
        }
        if let Ok(value) = Value::resolve_val(container, context)
            && let Some(map) = value.downcast_ref::<CelMap>()
        {
            let mut keys: Vec<&str> = map
                .inner()
                .keys()
                .filter_map(|key| key.inner().downcast_ref::<CelString>().map(CelString::inner))
                .collect();
            keys.sort_unstable();
            if !keys.contains(&key) {
                return missing_key_error(key, &format_path(container), Some(&keys), expression);
            }
        } else {
            guess.get_or_insert_with(|| format_path(container));
        }
    }
    missing_key_error(key, guess.as_deref().unwrap_or("a map"), None, expression)
}

fn missing_key_error(key: &str, container: &str, keys: Option<&[&str]>, expression: Quoted) -> ExprError {
    let known = keys.map(|keys| {
        let listed: Vec<String> = keys.iter().take(MAX_LISTED_KEYS).map(|key| Quoted::new(key).to_string()).collect();
        let more = if keys.len() > MAX_LISTED_KEYS { ", ..." } else { "" };
        if listed.is_empty() {
            " (the map is empty)".to_owned()
        } else {
            format!(" (keys: {}{more})", listed.join(", "))
        }
    });
    let closest = keys
        .filter(|keys| keys.len() <= MAX_COMPARED_KEYS)
        .and_then(|keys| super::variables::closest_match(key, keys.iter().copied()));
    let advice = match closest {
        Some(suggestion) => format!("did you mean {}?", Quoted::new(suggestion)),
        None if is_identifier(key) && container != "a map" => {
            format!("check it with has({container}.{}) first", Quoted::new(key))
        }
        None => "check it with `in` first".to_owned(),
    };
    ExprError::MissingKey {
        key: Quoted::new(key).to_string().into(),
        container: container.into(),
        known: known.unwrap_or_default().into(),
        expression,
        advice: advice.into(),
    }
}

fn is_identifier(key: &str) -> bool {
    key.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

enum KeyExpr<'e> {
    Literal(&'e str),
    Computed(&'e IdedExpr),
}

fn collect_lookups<'e>(expr: &'e IdedExpr, lookups: &mut Vec<(&'e IdedExpr, KeyExpr<'e>)>) {
    match &expr.expr {
        Expr::Unspecified | Expr::Ident(_) | Expr::Literal(_) | Expr::Struct(_) => {}
        Expr::Select(select) => {
            collect_lookups(&select.operand, lookups);
            if !select.test {
                lookups.push((&select.operand, KeyExpr::Literal(&select.field)));
            }
        }
        Expr::Call(CallExpr { func_name, target, args }) => {
            for part in target.iter().map(AsRef::as_ref).chain(args) {
                collect_lookups(part, lookups);
            }
            if let (operators::INDEX, [container, key]) = (func_name.as_str(), args.as_slice()) {
                lookups.push((container, KeyExpr::Computed(key)));
            }
        }
        Expr::List(list) => {
            for element in &list.elements {
                collect_lookups(element, lookups);
            }
        }
        Expr::Map(map) => {
            for entry in &map.entries {
                if let EntryExpr::MapEntry(entry) = &entry.expr {
                    collect_lookups(&entry.key, lookups);
                    collect_lookups(&entry.value, lookups);
                }
            }
        }
        Expr::Comprehension(comprehension) => {
            for part in [
                &comprehension.iter_range,
                &comprehension.accu_init,
                &comprehension.loop_cond,
                &comprehension.loop_step,
                &comprehension.result,
            ] {
                collect_lookups(part, lookups);
            }
        }
    }
}

/// Returns the text of an expression that is a path. Other parts are replaced by `...`.
fn format_path(expr: &IdedExpr) -> String {
    let expr = without_charge(expr);
    match &expr.expr {
        Expr::Select(select) if !select.test => format!("{}.{}", format_path(&select.operand), select.field),
        Expr::Call(CallExpr { func_name, target: None, args }) if func_name == operators::INDEX => {
            match args.as_slice() {
                [container, key] => match &key.expr {
                    Expr::Literal(LiteralValue::String(key)) => {
                        format!("{}[\"{}\"]", format_path(container), Quoted::new(key.inner()))
                    }
                    Expr::Literal(LiteralValue::Int(index)) => format!("{}[{}]", format_path(container), index.inner()),
                    _ => format!("{}[{}]", format_path(container), format_path(key)),
                },
                _ => "...".to_owned(),
            }
        }
        _ => checks::qualified_name(expr).unwrap_or_else(|| "...".to_owned()),
    }
}
