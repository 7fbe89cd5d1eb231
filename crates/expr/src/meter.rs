//! Budgets of work and memory for an evaluation, because the interpreter has none.
//!
//! Parsed expressions are rewritten: values whose processing can take long are passed through functions that charge for them. Such values
//! are the ranges of loops, elements that are copied into lists and maps, and everything that is computed inside loops. Memory is charged
//! before it is allocated: a copy costs the size of the original, and a function that returns a string or a list costs the size of its
//! arguments. Freed memory is not credited, so the budget also limits the peak.
//!
//! The budgets are thread-local and reset for each evaluation. The same expression costs the same for the same values. A time limit
//! ends an evaluation if the interpreter does work that no function charges for.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use cel::{
    ExecutionError,
    common::{
        ast::{CallExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators},
        types::{CelBool, CelBytes, CelDouble, CelInt, CelList, CelMap, CelOptional, CelString, CelUInt},
        value::{CowVal, Val},
    },
};

use super::{MAX_ALLOCATED_BYTES, MAX_COST, explain::is_operator};
use crate::{
    checks::{
        functions::{self, FUNCTIONS, INTERNAL},
        qualified_name,
        types::Type,
    },
    library::{
        environment::BOUNDED,
        operands::{self, REJECT_UNEQUAL_TYPE},
    },
};
use soak_api::limits::enforced;

/// Charges for the size of a value and returns the value.
pub(super) const CHARGE: &str = "@charge";
/// Charges for the size and the memory of a value that is about to be copied, and returns the value.
pub(super) const CHARGE_COPY: &str = "@charge_copy";
/// Like [`CHARGE_COPY`], for a copy that exists only while its expression is evaluated. Numbers and short strings are free.
pub(super) const CHARGE_OPERAND: &str = "@charge_operand";
/// Like [`CHARGE_OPERAND`], for an index or a key. Rejects fractions, because the interpreter would copy the list into its error.
pub(super) const CHARGE_KEY: &str = "@charge_key";
/// Like [`CHARGE_OPERAND`], but only for optional values. The interpreter copies the result of a path that contains one.
pub(super) const CHARGE_OPTIONAL: &str = "@charge_optional";
/// Charges for the memory of a value that is about to be formatted, and returns the value.
pub(super) const CHARGE_FORMAT: &str = "@charge_format";
/// Charges for the memory of a list with the given number of integers, and returns that number.
pub(super) const CHARGE_RANGE: &str = "@charge_range";
/// Charges for iterating over a value and returns the value.
pub(super) const CHARGE_LOOP: &str = "@charge_loop";
/// Charges for reading a string or all elements of a list and returns the value.
pub(super) const CHARGE_READ: &str = "@charge_read";
/// Charges for reading a string and returns the value.
pub(super) const CHARGE_TEXT: &str = "@charge_text";

/// Bytes that cost as much as one value.
const BYTES_PER_UNIT: usize = 64;
/// Memory of a value in a list, without the characters of a string.
pub(super) const VALUE_BYTES: usize = 64;
/// Number of copies of a value that need as much memory as formatting it. A number can have 309 digits.
const FORMAT_COPIES: usize = 8;
/// Maximum length of a string for which [`CHARGE_OPERAND`] charges nothing, in bytes.
const MAX_FREE_OPERAND: usize = 1_024;
/// Memory of an empty or small map.
const MAP_BYTES: usize = 256;
/// Cost of one iteration of a loop, without the size of the element.
const ITERATION_COST: u64 = 10;
/// Cost of compiling a regular expression.
pub(super) const REGEX_COST: u64 = 2_000;

/// Maximum duration of an evaluation. It is far longer than [`MAX_COST`] allows, so that a busy machine does not change results.
const MAX_DURATION: Duration = Duration::from_secs(20);

/// Operators that read both operands.
const COMPARISONS: &[&str] = &[
    operators::EQUALS,
    operators::NOT_EQUALS,
    operators::LESS,
    operators::LESS_EQUALS,
    operators::GREATER,
    operators::GREATER_EQUALS,
    operators::IN,
];

/// Operators and functions whose errors can contain copies of the operands. `||` and `&&` keep such an error while they evaluate their other side.
const COPY_INTO_ERRORS: &[&str] = &[
    operators::SUBSTRACT,
    operators::MULTIPLY,
    operators::DIVIDE,
    operators::MODULO,
    operators::NEGATE,
    operators::LESS,
    operators::LESS_EQUALS,
    operators::GREATER,
    operators::GREATER_EQUALS,
    "bool",
    "double",
    "int",
    "timestamp",
    "uint",
];

/// Operators that return a part of their first operand.
pub(super) const LOOKUPS: &[&str] = &[operators::INDEX, operators::OPT_INDEX, operators::OPT_SELECT];

thread_local! {
    static TOTAL_COST: Cell<u64> = const { Cell::new(0) };
    static COST_LEFT: Cell<u64> = const { Cell::new(0) };
    static BYTES_LEFT: Cell<usize> = const { Cell::new(0) };
    static DEADLINE: Cell<Option<Instant>> = const { Cell::new(None) };
    static EXHAUSTED: Cell<bool> = const { Cell::new(false) };
}

/// Resets the budgets of the thread.
pub(super) fn reset() {
    COST_LEFT.set(MAX_COST);
    BYTES_LEFT.set(enforced(MAX_ALLOCATED_BYTES));
    EXHAUSTED.set(false);
    DEADLINE.set(Some(now() + MAX_DURATION));
}

#[expect(clippy::disallowed_methods, reason = "only the time limit reads the clock")]
fn now() -> Instant {
    Instant::now()
}

/// Returns the cost of all evaluations of the thread.
pub(super) fn total_cost() -> u64 {
    TOTAL_COST.get()
}

/// Returns whether a budget has been used up since [`reset`].
pub(super) fn is_exhausted() -> bool {
    EXHAUSTED.get()
}

pub(super) fn spend(units: u64) -> Result<(), ExecutionError> {
    let is_late = DEADLINE.get().is_some_and(|deadline| now() > deadline);
    if let Some(left) = COST_LEFT.get().checked_sub(units).filter(|_| !is_late) {
        COST_LEFT.set(left);
        TOTAL_COST.set(TOTAL_COST.get() + units);
        return Ok(());
    }
    COST_LEFT.set(0);
    EXHAUSTED.set(true);
    Err(ExecutionError::function_error(CHARGE, "the budget is used up"))
}

/// Charges for memory that is about to be allocated.
pub(super) fn allocate(bytes: usize) -> Result<(), ExecutionError> {
    match BYTES_LEFT.get().checked_sub(bytes) {
        Some(left) => {
            BYTES_LEFT.set(left);
            Ok(())
        }
        None => spend(u64::MAX),
    }
}

pub(super) fn spend_bytes(bytes: usize) -> Result<(), ExecutionError> {
    spend(to_units(bytes / BYTES_PER_UNIT + 1))
}

fn to_units(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

pub(super) fn charge<'b, 'v>(mut arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let value = arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    spend_size(value.as_ref())?;
    Ok(value)
}

pub(super) fn charge_copy<'b, 'v>(mut arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let value = arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    spend_size(value.as_ref())?;
    allocate_copy(value.as_ref())?;
    Ok(value)
}

pub(super) fn charge_operand<'b, 'v>(mut arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    if arguments.last().is_some_and(|value| may_be_large(value.as_ref())) {
        return charge_copy(arguments);
    }
    arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)
}

pub(super) fn charge_key<'b, 'v>(arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let number = arguments.last().and_then(|key| key.downcast_ref::<CelDouble>()).map(|key| *key.inner());
    if number.is_some_and(|number| number.fract() != 0.0 || number.abs() > f64::from(u32::MAX)) {
        return Err(ExecutionError::function_error("index", "must be an integer"));
    }
    charge_operand(arguments)
}

pub(super) fn charge_optional<'b, 'v>(mut arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    if arguments.last().is_some_and(|value| value.downcast_ref::<CelOptional>().is_some()) {
        return charge_operand(arguments);
    }
    arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)
}

fn may_be_large(value: &dyn Val) -> bool {
    value.downcast_ref::<CelList>().is_some()
        || value.downcast_ref::<CelMap>().is_some()
        || (value.downcast_ref::<CelOptional>().and_then(CelOptional::inner))
            .is_some_and(|inner| inner.downcast_ref::<CelOptional>().is_some() || may_be_large(inner))
        || text_bytes(value) > MAX_FREE_OPERAND
}

pub(super) fn charge_format<'b, 'v>(mut arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let value = arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    spend_size(value.as_ref())?;
    (0..FORMAT_COPIES).try_for_each(|_| allocate_copy(value.as_ref()))?;
    Ok(value)
}

pub(super) fn charge_range<'b, 'v>(mut arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let value = arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    let count = value.downcast_ref::<CelInt>().and_then(|count| usize::try_from(*count.inner()).ok());
    allocate(count.unwrap_or(0).saturating_mul(VALUE_BYTES))?;
    Ok(value)
}

pub(super) fn charge_read<'b, 'v>(arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    spend(arguments.first().map_or(0, |value| element_count(value.as_ref())))?;
    charge_text(arguments)
}

pub(super) fn charge_text<'b, 'v>(mut arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let value = arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    spend_bytes(text_bytes(value.as_ref()))?;
    Ok(value)
}

/// Charges for a loop. For a map, returns its keys in ascending order: the interpreter's maps have no order, but results must be
/// reproducible.
pub(super) fn charge_loop<'b, 'v>(mut arguments: Vec<CowVal<'b, 'v>>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let value = arguments.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    if let Some(map) = value.downcast_ref::<CelMap>() {
        spend(to_units(map.inner().len()).saturating_mul(ITERATION_COST))?;
        map.inner().keys().try_for_each(|key| allocate_copy(key.inner()))?;
        let mut keys: Vec<Box<dyn Val + 'v>> = map.inner().keys().map(|key| key.inner().clone_as_boxed()).collect();
        keys.sort_by_cached_key(|key| (key.get_type().name().to_owned(), key_sort_key(key.as_ref())));
        return Ok(CowVal::owned(CelList::from(keys)));
    }
    spend(element_count(value.as_ref()).saturating_mul(ITERATION_COST))?;
    spend_size(value.as_ref())?;
    Ok(value)
}

/// Returns the number of elements of a list, and 0 for other values.
fn element_count(value: &dyn Val) -> u64 {
    to_units(value.downcast_ref::<CelList>().map_or(0, |list| list.inner().len()))
}

/// Returns a value by which keys of the same type are sorted.
fn key_sort_key(key: &dyn Val) -> (i128, String) {
    if let Some(text) = key.downcast_ref::<CelString>() {
        (0, text.inner().to_owned())
    } else if let Some(int) = key.downcast_ref::<CelInt>() {
        (i128::from(*int.inner()), String::new())
    } else if let Some(uint) = key.downcast_ref::<CelUInt>() {
        (i128::from(*uint.inner()), String::new())
    } else {
        (key.downcast_ref::<CelBool>().map_or(0, |it| i128::from(*it.inner())), String::new())
    }
}

/// Charges for the size of a value. Charging during the traversal ends it when the budget is used up.
pub(super) fn spend_size(value: &dyn Val) -> Result<(), ExecutionError> {
    if let Some(list) = value.downcast_ref::<CelList>() {
        spend(1)?;
        list.inner().iter().try_for_each(|element| spend_size(element.as_ref()))
    } else if let Some(map) = value.downcast_ref::<CelMap>() {
        spend(1)?;
        map.inner().iter().try_for_each(|(key, value)| {
            spend_size(key.inner())?;
            spend_size(value.as_ref())
        })
    } else if let Some(text) = value.downcast_ref::<CelString>() {
        spend_bytes(text.inner().len())
    } else if let Some(bytes) = value.downcast_ref::<CelBytes>() {
        spend_bytes(bytes.inner().len())
    } else if let Some(inner) = value.downcast_ref::<CelOptional>().and_then(CelOptional::inner) {
        spend(1)?;
        spend_size(inner)
    } else {
        spend(1)
    }
}

/// Charges for the memory of a copy of a value.
pub(super) fn allocate_copy(value: &dyn Val) -> Result<(), ExecutionError> {
    if let Some(list) = value.downcast_ref::<CelList>() {
        allocate(VALUE_BYTES)?;
        list.inner().iter().try_for_each(|element| allocate_copy(element.as_ref()))
    } else if let Some(map) = value.downcast_ref::<CelMap>() {
        allocate(MAP_BYTES)?;
        map.inner().iter().try_for_each(|(key, value)| {
            allocate_copy(key.inner())?;
            allocate_copy(value.as_ref())
        })
    } else if let Some(inner) = value.downcast_ref::<CelOptional>().and_then(CelOptional::inner) {
        allocate(VALUE_BYTES)?;
        allocate_copy(inner)
    } else {
        allocate(VALUE_BYTES + text_bytes(value))
    }
}

/// Returns the length of a string or bytes, and 0 for other values.
fn text_bytes(value: &dyn Val) -> usize {
    let text = value.downcast_ref::<CelString>().map(|text| text.inner().len());
    text.or_else(|| value.downcast_ref::<CelBytes>().map(|bytes| bytes.inner().len())).unwrap_or_default()
}

/// Adds the functions that charge for work and memory to an expression.
pub(super) fn instrument(expr: &mut IdedExpr, source: &str) {
    rewrite(expr, false);
    let optional_functions = FUNCTIONS.iter().filter(|it| it.result == Type::Optional);
    let mut names = optional_functions.filter_map(|it| it.name.rsplit('.').next());
    if source.contains('?') || names.any(|name| source.contains(name)) {
        charge_paths(expr, &[]);
    }
}

/// Charges for the paths inside macros, because their variables can contain optional values.
fn charge_paths(expr: &mut IdedExpr, variables: &[&str]) {
    // Other variables contain JSON. Names of types, such as `google.protobuf.Duration`, also look like paths.
    if qualified_name(expr).is_some_and(|name| !variables.contains(&name.split('.').next().unwrap_or_default())) {
        return;
    }
    let is_charged = is_optional_lookup(expr);
    let (is_path, children): (bool, Vec<&mut IdedExpr>) = match &mut expr.expr {
        Expr::Unspecified | Expr::Ident(_) | Expr::Literal(_) | Expr::Struct(_) => return,
        Expr::Select(select) => (!select.test, vec![&mut select.operand]),
        Expr::List(list) => (false, list.elements.iter_mut().collect()),
        Expr::Map(map) => {
            let entries = map.entries.iter_mut().filter_map(|entry| match &mut entry.expr {
                EntryExpr::MapEntry(entry) => Some([&mut entry.key, &mut entry.value]),
                EntryExpr::StructField(_) => None,
            });
            (false, entries.flatten().collect())
        }
        Expr::Call(call) => {
            (call.func_name == operators::INDEX, call.target.as_deref_mut().into_iter().chain(&mut call.args).collect())
        }
        Expr::Comprehension(it) => {
            charge_paths(&mut it.iter_range, variables);
            charge_paths(&mut it.accu_init, variables);
            let inner = [variables, &[&it.iter_var, &it.accu_var]].concat();
            charge_paths(&mut it.loop_step, &inner);
            return charge_paths(&mut it.result, &inner);
        }
    };
    for child in children {
        charge_paths(child, variables);
    }
    if !variables.is_empty() && is_path && !is_charged {
        wrap(expr, CHARGE_OPTIONAL);
    }
}

fn wrap(expr: &mut IdedExpr, function: &str) {
    // A literal is small, but a loop can copy a string many times, and a number can be the length of a large list.
    let is_free = match expr.expr {
        Expr::Literal(LiteralValue::String(_) | LiteralValue::Bytes(_)) => function != CHARGE_COPY,
        _ if function == REJECT_UNEQUAL_TYPE => false,
        Expr::Literal(LiteralValue::Double(_)) => function != CHARGE_KEY,
        Expr::Literal(_) => function != CHARGE_RANGE,
        _ => false,
    };
    if is_free {
        return;
    }
    let inner = std::mem::take(expr);
    *expr = IdedExpr {
        id: inner.id,
        expr: Expr::Call(CallExpr { func_name: function.to_owned(), target: None, args: vec![inner] }),
    };
}

/// Returns the expression without a function that [`instrument`] added around it.
pub(super) fn without_charge(expr: &IdedExpr) -> &IdedExpr {
    match &expr.expr {
        Expr::Call(CallExpr { func_name, target: None, args })
            if [CHARGE_TEXT, CHARGE_OPERAND, CHARGE_KEY, CHARGE_OPTIONAL].contains(&func_name.as_str()) =>
        {
            args.first().map_or(expr, without_charge)
        }
        _ => expr,
    }
}

fn rewrite(expr: &mut IdedExpr, in_loop: bool) {
    match &mut expr.expr {
        Expr::Unspecified | Expr::Ident(_) | Expr::Literal(_) => {}
        Expr::Select(select) => {
            rewrite(&mut select.operand, in_loop);
            if select.test && is_optional_lookup(&select.operand) {
                wrap(&mut select.operand, CHARGE_OPERAND);
            }
        }
        Expr::List(list) => list.elements.iter_mut().for_each(|element| rewrite_copied(element, in_loop)),
        Expr::Map(map) => map.entries.iter_mut().for_each(|entry| rewrite_entry(&mut entry.expr, in_loop)),
        Expr::Struct(message) => message.entries.iter_mut().for_each(|entry| rewrite_entry(&mut entry.expr, in_loop)),
        Expr::Comprehension(comprehension) => {
            // Macros use a loop over an empty list to bind a variable once.
            let is_binding = matches!(&comprehension.iter_range.expr, Expr::List(list) if list.elements.is_empty());
            rewrite(&mut comprehension.iter_range, in_loop);
            if !is_binding {
                wrap(&mut comprehension.iter_range, CHARGE_LOOP);
            }
            // Macros set the accumulator, except for a binding, which has a value of the user. Empty lists must stay unchanged: the
            // interpreter recognizes `map` and `filter` by them and then avoids copies.
            rewrite_copied_unless_empty(&mut comprehension.accu_init, in_loop);
            // Errors in a step don't end a loop, because a later iteration can decide the result. Errors in the condition do.
            rewrite_copied(&mut comprehension.loop_cond, true);
            rewrite_step(&mut comprehension.loop_step, &comprehension.accu_var);
            rewrite(&mut comprehension.result, in_loop);
            // The result of a binding can be any value, and the interpreter copies it.
            let is_charged = matches!(&comprehension.result.expr, Expr::Call(call) if allocates(&call.func_name));
            if is_binding && !is_charged {
                wrap(&mut comprehension.result, CHARGE_OPERAND);
            }
        }
        Expr::Call(_) => {
            rewrite_call(expr, in_loop);
            operands::replace_arithmetic(expr);
        }
    }
}

fn rewrite_copied(expr: &mut IdedExpr, in_loop: bool) {
    rewrite(expr, in_loop);
    wrap(expr, CHARGE_COPY);
}

fn rewrite_copied_unless_empty(expr: &mut IdedExpr, in_loop: bool) {
    if !matches!(&expr.expr, Expr::List(list) if list.elements.is_empty()) {
        rewrite_copied(expr, in_loop);
    }
}

fn rewrite_entry(entry: &mut EntryExpr, in_loop: bool) {
    match entry {
        EntryExpr::StructField(field) => rewrite_copied(&mut field.value, in_loop),
        EntryExpr::MapEntry(entry) => {
            rewrite_copied(&mut entry.key, in_loop);
            rewrite_copied(&mut entry.value, in_loop);
        }
    }
}

/// Rewrites the step of a loop, but keeps the form by which the interpreter recognizes `map` and `filter`.
fn rewrite_step(step: &mut IdedExpr, accumulator: &str) {
    let is_accumulator = |expr: &IdedExpr| matches!(&expr.expr, Expr::Ident(name) if name == accumulator);
    match &mut step.expr {
        Expr::Call(CallExpr { func_name, target: None, args }) if func_name == operators::CONDITIONAL => {
            if let [condition, branches @ ..] = args.as_mut_slice() {
                rewrite(condition, true);
                // `filter` has a literal as its loop condition, so only an error in the predicate can end the loop early.
                wrap(condition, CHARGE);
                for branch in branches {
                    rewrite_step(branch, accumulator);
                }
            }
        }
        Expr::Call(CallExpr { target: None, args, .. }) if args.first().is_some_and(is_accumulator) => {
            for argument in args {
                rewrite(argument, true);
            }
        }
        _ => rewrite(step, true),
    }
}

fn rewrite_call(expr: &mut IdedExpr, in_loop: bool) {
    let Expr::Call(call) = &mut expr.expr else { return };
    if let Some(target) = &mut call.target {
        rewrite(target, in_loop);
    }
    let compares_string = operands::compares_string(call);
    for argument in &mut call.args {
        rewrite(argument, in_loop);
        if compares_string {
            wrap(argument, REJECT_UNEQUAL_TYPE);
        }
    }
    if let Some((_, bounded)) = BOUNDED.iter().find(|(name, _)| *name == call.func_name) {
        (*bounded).clone_into(&mut call.func_name);
    }
    let name = call.func_name.as_str();
    if name == operators::ADD {
        call.args.iter_mut().for_each(|side| wrap(side, CHARGE_COPY));
        return;
    }
    if name == "range" {
        call.args.iter_mut().for_each(|count| wrap(count, CHARGE_RANGE));
    } else if name == "format" || name == "duration" {
        // The error of `duration` contains its whole argument with escapes.
        call.target.as_deref_mut().into_iter().chain(&mut call.args).for_each(|value| wrap(value, CHARGE_FORMAT));
    } else if allocates(name) {
        let receiver = call.target.as_deref_mut().filter(|target| !is_namespace(target, name));
        receiver.into_iter().chain(&mut call.args).for_each(|value| wrap(value, CHARGE_COPY));
    } else {
        charge_operands(call);
    }
    let name = call.func_name.as_str();
    if !in_loop {
        return;
    }
    if COMPARISONS.contains(&name) {
        let [left, right] = call.args.as_mut_slice() else { return };
        // A comparison with a literal is fast, but a search is not.
        let is_simple = matches!(left.expr, Expr::Literal(_)) && name != operators::IN;
        if !matches!(right.expr, Expr::Literal(_)) {
            wrap(left, CHARGE);
        }
        if !is_simple {
            wrap(right, CHARGE);
        }
    } else if LOOKUPS.contains(&name) {
        call.args.iter_mut().skip(1).for_each(|key| wrap(key, CHARGE_TEXT));
        if name != operators::INDEX {
            wrap(expr, CHARGE);
        }
    } else if !is_operator(name) {
        // Lists store their size.
        let read = if name == "size" { CHARGE_TEXT } else { CHARGE_READ };
        let receiver = call.target.as_deref_mut().filter(|target| !is_namespace(target, name));
        receiver.into_iter().chain(&mut call.args).for_each(|value| wrap(value, read));
        wrap(expr, CHARGE);
    }
}

/// Charges for the operands of a call that the interpreter copies.
fn charge_operands(call: &mut CallExpr) {
    let name = call.func_name.as_str();
    // An operand is dropped at once if the call evaluates nothing else, as in `a.?b.?c.hasValue()`.
    let keeps_operands =
        call.args.iter().skip(usize::from(LOOKUPS.contains(&name))).any(|it| !matches!(it.expr, Expr::Literal(_)));
    for (index, operand) in call.target.as_deref_mut().into_iter().chain(&mut call.args).enumerate() {
        let is_searched = index == 0 && name == operators::IN;
        // The errors of methods such as `getHours` contain the time zone.
        let is_time_zone = index > 0 && name.starts_with("get");
        if index > 0 && LOOKUPS.contains(&name) {
            wrap(operand, CHARGE_KEY);
        } else if is_searched
            || is_time_zone
            || COPY_INTO_ERRORS.contains(&name)
            || keeps_operands && is_optional_lookup(operand)
        {
            wrap(operand, CHARGE_OPERAND);
        }
    }
}

/// Returns whether an expression is a path with `.?` or `[?`. Unlike other paths, it returns a copy.
fn is_optional_lookup(expr: &IdedExpr) -> bool {
    match &expr.expr {
        Expr::Select(select) => is_optional_lookup(&select.operand),
        Expr::Comprehension(comprehension) => is_optional_lookup(&comprehension.result),
        Expr::Call(call) => match call.func_name.as_str() {
            operators::OPT_INDEX | operators::OPT_SELECT => true,
            operators::INDEX | CHARGE => call.args.first().is_some_and(is_optional_lookup),
            _ => false,
        },
        _ => false,
    }
}

/// Returns whether the size of a function's result can depend on its arguments.
fn allocates(name: &str) -> bool {
    let allocated = [Type::Bytes, Type::Dyn, Type::List, Type::Map, Type::Optional, Type::String];
    let name = BOUNDED.iter().find(|(_, bounded)| *bounded == name).map_or(name, |(plain, _)| *plain);
    let mut functions = FUNCTIONS.iter().filter(|it| it.name.rsplit('.').next() == Some(name));
    functions.any(|function| allocated.contains(&function.result))
        || INTERNAL.iter().any(|(internal, _)| *internal == name)
}

/// Returns whether `target.name()` calls a function in a namespace, such as `math.abs`.
fn is_namespace(target: &IdedExpr, name: &str) -> bool {
    qualified_name(target).is_some_and(|target| functions::find_global(&format!("{target}.{name}")).is_some())
}
