//! Environment of the interpreter: standard CEL, its extensions, and the functions that Kubernetes adds.

#![expect(clippy::needless_pass_by_value, reason = "the interpreter passes arguments by value")]

use std::sync::{Arc, LazyLock};

use cel::{
    DeclarationError, Env, ExecutionError,
    common::{
        types::{CelBool, CelInt, CelList, CelMap, CelNull, CelString, DYN_TYPE, INT_TYPE, LIST_TYPE, STRING_TYPE},
        value::{CowVal, Val},
    },
    extensions,
};

use super::{
    operands::{self, Arithmetic},
    pattern::Pattern,
    quantity,
    readiness::is_ready,
};
use crate::{MAX_OUTPUT_BYTES, meter, output::to_json};

/// Maximum length of the string that `indexOf` and `lastIndexOf` search for. They compare it at every position.
const MAX_NEEDLE_BYTES: usize = 256;

/// Functions that can take unlimited time or memory in the interpreter, with the names of their limited replacements.
pub(crate) const BOUNDED: &[(&str, &str)] = &[
    ("replace", "@replace"),
    ("join", "@join"),
    ("matches", "@matches"),
    ("indexOf", "@indexOf"),
    ("lastIndexOf", "@lastIndexOf"),
    ("split", "@split"),
];

pub(crate) type Arguments<'b, 'v> = Vec<CowVal<'b, 'v>>;
pub(crate) type FunctionResult<'b, 'v> = Result<CowVal<'b, 'v>, ExecutionError>;

/// Environment, built once. Building it fails only if a name is declared twice, which a test would detect.
pub(crate) static ENVIRONMENT: LazyLock<Arc<Env>> = LazyLock::new(|| {
    let mut env = Env::stdlib();
    let built = declare(&mut env);
    debug_assert_eq!(built, Ok(()));
    Arc::new(env)
});

fn declare(env: &mut Env) -> Result<(), DeclarationError> {
    env.add_extension(extensions::strings)?;
    env.add_extension(extensions::lists)?;
    env.add_extension(extensions::math)?;
    env.add_extension(extensions::encoders)?;
    quantity::declare(env)?;
    env.add_overload(meter::CHARGE, meter::CHARGE, vec![DYN_TYPE], meter::charge)?;
    env.add_overload(meter::CHARGE_COPY, meter::CHARGE_COPY, vec![DYN_TYPE], meter::charge_copy)?;
    env.add_overload(meter::CHARGE_FORMAT, meter::CHARGE_FORMAT, vec![DYN_TYPE], meter::charge_format)?;
    env.add_overload(meter::CHARGE_RANGE, meter::CHARGE_RANGE, vec![DYN_TYPE], meter::charge_range)?;
    env.add_overload(meter::CHARGE_LOOP, meter::CHARGE_LOOP, vec![DYN_TYPE], meter::charge_loop)?;
    env.add_overload(meter::CHARGE_READ, meter::CHARGE_READ, vec![DYN_TYPE], meter::charge_read)?;
    env.add_overload(meter::CHARGE_TEXT, meter::CHARGE_TEXT, vec![DYN_TYPE], meter::charge_text)?;
    env.add_overload(meter::CHARGE_KEY, meter::CHARGE_KEY, vec![DYN_TYPE], meter::charge_key)?;
    env.add_overload(meter::CHARGE_OPTIONAL, meter::CHARGE_OPTIONAL, vec![DYN_TYPE], meter::charge_optional)?;
    env.add_overload(meter::CHARGE_OPERAND, meter::CHARGE_OPERAND, vec![DYN_TYPE], meter::charge_operand)?;
    operands::declare(env)?;
    env.add_member_overload("@replace", "replace", STRING_TYPE, vec![STRING_TYPE, STRING_TYPE], replace)?;
    env.add_member_overload("@replace", "replace_n", STRING_TYPE, vec![STRING_TYPE, STRING_TYPE, INT_TYPE], replace)?;
    env.add_member_overload("@join", "join_0", LIST_TYPE, vec![], join)?;
    env.add_member_overload("@join", "join_1", LIST_TYPE, vec![STRING_TYPE], join)?;
    env.add_member_overload("@matches", "matches_member", STRING_TYPE, vec![STRING_TYPE], matches)?;
    env.add_overload("@matches", "matches_global", vec![STRING_TYPE, STRING_TYPE], matches)?;
    for (name, from_end) in [("@indexOf", false), ("@lastIndexOf", true)] {
        let find: cel::common::functions::Function = if from_end { last_index_of } else { index_of };
        env.add_member_overload(name, &format!("{name}_1"), STRING_TYPE, vec![STRING_TYPE], find)?;
        env.add_member_overload(name, &format!("{name}_2"), STRING_TYPE, vec![STRING_TYPE, INT_TYPE], find)?;
    }
    env.add_member_overload("@split", "split_1", STRING_TYPE, vec![STRING_TYPE], split)?;
    env.add_member_overload("@split", "split_2", STRING_TYPE, vec![STRING_TYPE, INT_TYPE], split)?;
    env.add_member_overload("find", "find", STRING_TYPE, vec![STRING_TYPE], find)?;
    env.add_member_overload("findAll", "find_all", STRING_TYPE, vec![STRING_TYPE], find_all)?;
    env.add_member_overload("findAll", "find_all_n", STRING_TYPE, vec![STRING_TYPE, INT_TYPE], find_all)?;
    env.add_overload("ready", "ready", vec![DYN_TYPE], ready)?;
    env.add_member_overload("sum", "sum", LIST_TYPE, vec![], sum)?;
    env.add_member_overload("min", "min", LIST_TYPE, vec![], |list| {
        find_extreme("min", list, std::cmp::Ordering::Less)
    })?;
    env.add_member_overload("max", "max", LIST_TYPE, vec![], |list| {
        find_extreme("max", list, std::cmp::Ordering::Greater)
    })?;
    Ok(())
}

pub(crate) fn function_error(function: &str, problem: impl ToString) -> ExecutionError {
    ExecutionError::function_error(function, problem)
}

fn string_argument<'a>(arguments: &'a [CowVal<'_, '_>], at: usize) -> Result<&'a str, ExecutionError> {
    let value = arguments.get(at).and_then(|value| value.downcast_ref::<CelString>());
    value.map(CelString::inner).ok_or(ExecutionError::MissingArgumentOrTarget)
}

fn int_argument(arguments: &[CowVal<'_, '_>], at: usize) -> Option<i64> {
    arguments.get(at).and_then(|value| value.downcast_ref::<CelInt>()).map(|value| *value.inner())
}

fn string_value<'b, 'v>(text: String) -> CowVal<'b, 'v> {
    CowVal::owned(CelString::from(text))
}

fn check_size(function: &str, bytes: usize) -> Result<(), ExecutionError> {
    meter::spend_bytes(bytes)?;
    if bytes > MAX_OUTPUT_BYTES {
        Err(function_error(function, format!("the result is larger than {MAX_OUTPUT_BYTES} bytes")))
    } else {
        meter::allocate(bytes)
    }
}

fn replace<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let (source, old, new) =
        (string_argument(&arguments, 0)?, string_argument(&arguments, 1)?, string_argument(&arguments, 2)?);
    let limit = int_argument(&arguments, 3).map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
    let found = source.matches(old).take(limit).count();
    check_size("replace", source.len().saturating_add(found.saturating_mul(new.len())))?;
    Ok(string_value(source.replacen(old, new, limit)))
}

fn join<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let list = arguments
        .first()
        .and_then(|list| list.downcast_ref::<CelList>())
        .ok_or(ExecutionError::MissingArgumentOrTarget)?;
    let separator = if arguments.len() > 1 { string_argument(&arguments, 1)? } else { "" };
    let parts = list
        .inner()
        .iter()
        .map(|part| {
            part.downcast_ref::<CelString>().map(CelString::inner).ok_or_else(|| {
                function_error("join", "the list must contain only strings; convert other values with string()")
            })
        })
        .collect::<Result<Vec<_>, _>>()?;
    let bytes =
        parts.iter().map(|part| part.len().saturating_add(separator.len())).fold(0_usize, usize::saturating_add);
    check_size("join", bytes)?;
    Ok(string_value(parts.join(separator)))
}

/// Splits a string at a separator, or between characters if the separator is empty. Returns at most `limit` parts, and
/// the last part contains the rest.
fn split<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let (source, separator) = (string_argument(&arguments, 0)?, string_argument(&arguments, 1)?);
    let limit = int_argument(&arguments, 2).map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
    let mut parts: Vec<Box<dyn Val + 'v>> = Vec::new();
    let mut rest = Some(source).filter(|source| !(source.is_empty() && separator.is_empty()));
    while let Some(text) = rest.filter(|_| parts.len() < limit) {
        let end = match text.chars().next() {
            _ if parts.len() + 1 == limit => None,
            Some(first) if separator.is_empty() => Some(first.len_utf8()).filter(|end| *end < text.len()),
            _ => text.find(separator),
        };
        let part = end.map_or(text, |end| &text[..end]);
        meter::allocate(meter::VALUE_BYTES + part.len())?;
        parts.push(Box::new(CelString::from(part.to_owned())));
        rest = end.map(|end| &text[end + separator.len()..]);
    }
    Ok(CowVal::owned(CelList::from(parts)))
}

fn matches<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let (source, pattern) = (string_argument(&arguments, 0)?, string_argument(&arguments, 1)?);
    let found = Pattern::compile("matches", pattern)?.charge(source.len())?.is_match(source);
    Ok(CowVal::owned(CelBool::from(found)))
}

fn find<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let (source, pattern) = (string_argument(&arguments, 0)?, string_argument(&arguments, 1)?);
    let found = Pattern::compile("find", pattern)?.charge(source.len())?.find(source);
    Ok(string_value(found.map_or("", |found| found.as_str()).to_owned()))
}

fn find_all<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let (source, pattern) = (string_argument(&arguments, 0)?, string_argument(&arguments, 1)?);
    let limit = int_argument(&arguments, 2).map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
    let mut found: Vec<Box<dyn Val + 'v>> = Vec::new();
    let pattern = Pattern::compile("findAll", pattern)?;
    for part in pattern.charge(source.len())?.find_iter(source).take(limit) {
        // Some patterns read far ahead for each match, which takes quadratic time.
        pattern.charge(source.len() - part.start())?;
        meter::allocate(meter::VALUE_BYTES + part.len())?;
        found.push(Box::new(CelString::from(part.as_str().to_owned())));
    }
    Ok(CowVal::owned(CelList::from(found)))
}

fn index_of<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    find_index("indexOf", &arguments, false)
}

fn last_index_of<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    find_index("lastIndexOf", &arguments, true)
}

/// Returns the index of a string in another one. Counts characters, as the strings extension does.
fn find_index<'b, 'v>(function: &str, arguments: &[CowVal<'_, '_>], from_end: bool) -> FunctionResult<'b, 'v> {
    let (source, needle) = (string_argument(arguments, 0)?, string_argument(arguments, 1)?);
    if needle.len() > MAX_NEEDLE_BYTES {
        return Err(function_error(
            function,
            format!(
                "the string to search for must have at most {MAX_NEEDLE_BYTES} bytes; use contains() for longer ones"
            ),
        ));
    }
    meter::spend_bytes(source.len())?;
    let start = match int_argument(arguments, 2) {
        None if from_end => source.len(),
        None => 0,
        Some(offset) => {
            let mut starts = source.char_indices().map(|(start, _)| start).chain([source.len()]);
            let start = usize::try_from(offset).ok().and_then(|offset| starts.nth(offset));
            start.ok_or_else(|| function_error(function, format!("index out of range: {offset}")))?
        }
    };
    let found = if from_end {
        source[..source.floor_char_boundary(start + needle.len())].rfind(needle)
    } else {
        source[start..].find(needle).map(|at| start + at)
    };
    let found = found.and_then(|at| i64::try_from(source[..at].chars().count()).ok()).unwrap_or(-1);
    Ok(CowVal::owned(CelInt::from(found)))
}

fn list_elements<'a, 'v>(arguments: &'a [CowVal<'_, 'v>]) -> Result<&'a [Box<dyn Val + 'v>], ExecutionError> {
    arguments
        .first()
        .and_then(|list| list.downcast_ref::<CelList>())
        .map(CelList::inner)
        .ok_or(ExecutionError::MissingArgumentOrTarget)
}

fn ready<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let object = arguments.first().ok_or(ExecutionError::MissingArgumentOrTarget)?.as_ref();
    if object.downcast_ref::<CelMap>().is_none() && object.downcast_ref::<CelNull>().is_none() {
        return Err(function_error("ready", "the argument must be a Kubernetes object or null"));
    }
    meter::spend_size(object)?;
    meter::allocate_copy(object)?;
    let object =
        to_json(object).map_err(|_| function_error("ready", "the object is too large or nested too deeply"))?;
    Ok(CowVal::owned(CelBool::from(is_ready(&object))))
}

/// Returns the sum of numbers or durations, and 0 for an empty list.
fn sum<'b, 'v>(arguments: Arguments<'b, 'v>) -> FunctionResult<'b, 'v> {
    let list = list_elements(&arguments)?;
    let Some((first, rest)) = list.split_first() else {
        return Ok(CowVal::owned(CelInt::from(0)));
    };
    let mut total: Box<dyn Val + 'v> = first.clone();
    if total.downcast_ref::<CelString>().is_some() || total.downcast_ref::<CelList>().is_some() {
        return Err(function_error(
            "sum",
            "only numbers and durations can be added; use join() for strings and flatten() for lists",
        ));
    }
    for next in rest {
        total = operands::calculate(Arithmetic::Add, total.as_ref(), next.as_ref())?;
    }
    Ok(CowVal::Owned(total))
}

fn find_extreme<'b, 'v>(
    function: &str,
    arguments: Arguments<'b, 'v>,
    order: std::cmp::Ordering,
) -> FunctionResult<'b, 'v> {
    let (first, rest) = list_elements(&arguments)?
        .split_first()
        .ok_or_else(|| function_error(function, "the list is empty; check its size() first"))?;
    let mut best = first;
    for next in rest {
        let comparer = next
            .as_comparer()
            .ok_or_else(|| function_error(function, "the list contains a value that can't be compared"))?;
        if comparer.compare(best.as_ref())? == order {
            best = next;
        }
    }
    Ok(CowVal::Owned(best.clone()))
}
