//! Rewrites an expression, so that its evaluation calls the functions that charge the budget.

use cel::common::ast::{CallExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators};

use crate::{
    checks::{
        functions::{self, FUNCTIONS, INTERNAL},
        qualified_name,
    },
    explain::is_operator,
    library::{
        environment::BOUNDED,
        operands::{self, REJECT_UNEQUAL_TYPE},
    },
    meter::{
        CHARGE, CHARGE_COPY, CHARGE_FORMAT, CHARGE_KEY, CHARGE_LOOP, CHARGE_OPERAND, CHARGE_OPTIONAL, CHARGE_RANGE,
        CHARGE_READ, CHARGE_TEXT, LOOKUPS,
    },
    types::Type,
};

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

/// Adds the functions that charge for work and memory to an expression.
pub(crate) fn instrument(expr: &mut IdedExpr, source: &str) {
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
pub(crate) fn without_charge(expr: &IdedExpr) -> &IdedExpr {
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
