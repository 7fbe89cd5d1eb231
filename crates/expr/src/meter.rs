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
        ast::operators,
        types::{CelBool, CelBytes, CelDouble, CelInt, CelList, CelMap, CelOptional, CelString, CelUInt},
        value::{CowVal, Val},
    },
};

use super::{MAX_ALLOCATED_BYTES, MAX_COST};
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
