//! Static checks of expressions: the variables that they use, and types that never match.
//!
//! This folder never evaluates an expression with the values of a run.

pub(crate) mod constants;
pub(crate) mod fields;
pub(crate) mod functions;

use std::collections::BTreeSet;

use cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, LiteralValue, SelectExpr, SourceInfo, operators,
};

use super::{
    ExprError, MAX_DEPTH, MAX_LOOPS, VariableNames,
    error::{Quoted, SourceLocation},
    variables::{OwnedReference, closest_match},
};
use crate::{
    library::operands::find_mistake,
    types::{Type, infer_binary},
};
use constants::check_constant;
use fields::Field;
use functions::{CallStyle, Function};

const DASH_HINT: &str = "; a name with a `-` needs brackets and quotes, as in steps[\"load-test\"]";

/// Result of a check.
pub(super) struct CheckResult {
    pub(super) result_type: Type,
    pub(super) references: Vec<OwnedReference>,
    /// Whether the evaluation can take long: the expression has a loop, or calls a function that reads a whole string or list.
    pub(super) may_take_long: bool,
}

/// Functions that are fast for all arguments.
const FAST_FUNCTIONS: &[&str] =
    &["size", "int", "uint", "double", "bool", "string", "duration", "timestamp", "startsWith", "endsWith"];

/// Checks a parsed expression.
pub(super) fn check(expr: &IdedExpr, info: &SourceInfo, variables: &VariableNames) -> Result<CheckResult, ExprError> {
    let mut checker =
        Checker { info, variables, locals: Vec::new(), loops: 0, references: BTreeSet::new(), may_take_long: false };
    let result = checker.infer(expr, 0)?;
    let Checker { references, may_take_long, .. } = checker;
    Ok(CheckResult { result_type: result, references: references.into_iter().collect(), may_take_long })
}

struct Checker<'a> {
    info: &'a SourceInfo,
    variables: &'a VariableNames,
    /// Variables of the enclosing loops, innermost last.
    locals: Vec<(String, Type)>,
    loops: usize,
    references: BTreeSet<OwnedReference>,
    may_take_long: bool,
}

impl Checker<'_> {
    fn infer(&mut self, expr: &IdedExpr, depth: usize) -> Result<Type, ExprError> {
        if depth > MAX_DEPTH {
            return Err(ExprError::TooDeep { expression: self.quoted() });
        }
        let depth = depth + 1;
        match &expr.expr {
            Expr::Literal(LiteralValue::String(text)) if self.has_placeholder(text.inner()) => Err(self.type_error(
                expr,
                "`${...}` is not replaced inside an expression; write the variable without quotes and `${...}`"
                    .to_owned(),
            )),
            Expr::Literal(literal) => Ok(Type::from_literal(literal)),
            Expr::Ident(name) => self.infer_ident(expr, name),
            Expr::Select(select) => self.infer_select(expr, select, depth),
            Expr::Call(call) => self.infer_call(expr, call, depth),
            Expr::Comprehension(comprehension) => self.infer_comprehension(comprehension, depth),
            Expr::List(list) => {
                list.elements.iter().try_for_each(|element| self.infer(element, depth).map(drop))?;
                Ok(Type::List)
            }
            Expr::Map(map) => {
                for entry in &map.entries {
                    if let EntryExpr::MapEntry(entry) = &entry.expr {
                        let key = self.infer(&entry.key, depth)?;
                        if !key.may_be_one_of(&[Type::String, Type::Int, Type::Uint, Type::Bool]) {
                            return Err(self.type_error(
                                &entry.key,
                                format!("a map key must be a string, an int or a bool, got {key}"),
                            ));
                        }
                        self.infer(&entry.value, depth)?;
                    }
                }
                Ok(Type::Map)
            }
            Expr::Struct(message) => Err(self.type_error(
                expr,
                format!(
                    "message types such as `{}` are not supported; use a map such as {{\"key\": value}}",
                    message.type_name
                ),
            )),
            Expr::Unspecified => Err(self.type_error(expr, "the expression is incomplete".to_owned())),
        }
    }

    /// Returns whether a string contains a variable in `${...}`, such as `${params.name}`.
    fn has_placeholder(&self, text: &str) -> bool {
        let mut names = text.split("${").skip(1).filter_map(|rest| rest.split(['.', '[', '}']).next());
        names.any(|name| self.variables.contains(name.rsplit('(').next().unwrap_or(name).trim()))
    }

    fn infer_ident(&mut self, expr: &IdedExpr, name: &str) -> Result<Type, ExprError> {
        if let Some((_, type_)) = self.locals.iter().rev().find(|(local, _)| local == name) {
            return Ok(*type_);
        }
        let name = name.trim_start_matches('.');
        if let Some(type_) = self.variables.type_of(name) {
            self.add_reference(name, None, false);
            return Ok(type_);
        }
        if functions::TYPE_NAMES.contains(&name) {
            return Ok(Type::Type);
        }
        Err(self.unknown_variable(expr, name))
    }

    fn add_reference(&mut self, variable: &str, field: Option<&str>, optional: bool) {
        self.references.insert(OwnedReference {
            variable: variable.to_owned(),
            field: field.map(str::to_owned),
            optional,
        });
    }

    /// Returns the name if an expression is only a variable of the scope.
    fn as_variable<'e>(&self, expr: &'e IdedExpr) -> Option<&'e str> {
        match &expr.expr {
            Expr::Ident(name) if !self.locals.iter().any(|(local, _)| local == name) => {
                Some(name.trim_start_matches('.')).filter(|name| self.variables.contains(name))
            }
            _ => None,
        }
    }

    fn infer_select(&mut self, expr: &IdedExpr, select: &SelectExpr, depth: usize) -> Result<Type, ExprError> {
        if let Some(variable) = self.as_variable(&select.operand) {
            self.add_reference(variable, Some(&select.field), select.test);
            return self.infer_field(expr, select);
        }
        if !select.test && qualified_name(expr).is_some_and(|name| functions::TYPE_NAMES.contains(&name.as_str())) {
            return Ok(Type::Type);
        }
        let operand = self.infer(&select.operand, depth)?;
        if !operand.may_be_one_of(&[Type::Map, Type::Optional]) {
            let hint = if self.is_after_dash(&select.operand) { DASH_HINT } else { "" };
            return Err(self.type_error(expr, format!("{operand} has no field `{}`{hint}", select.field)));
        }
        self.infer_field(expr, select)
    }

    fn infer_field(&self, expr: &IdedExpr, select: &SelectExpr) -> Result<Type, ExprError> {
        let type_ = self.as_field(expr).map_or(Ok(Type::Dyn), Field::infer);
        type_
            .map(|type_| if select.test { Type::Bool } else { type_ })
            .map_err(|problem| self.type_error(expr, problem))
    }

    fn as_field<'e>(&self, expr: &'e IdedExpr) -> Option<Field<'e>> {
        Field::find(expr, |it| self.as_variable(it))
    }

    /// Returns a message if an expression compares a field with a value that the field can never have.
    fn find_impossible_value(&self, operator: &str, left: &IdedExpr, right: &IdedExpr) -> Option<String> {
        if operator == operators::IN
            && let Some(field) = self.as_field(right)
        {
            return field.find_impossible_key(left);
        }
        let find = |field, other| self.as_field(field)?.find_impossible_value(other);
        let is_equality = [operators::EQUALS, operators::NOT_EQUALS, operators::IN].contains(&operator);
        find(left, right).or_else(|| find(right, left)).filter(|_| is_equality)
    }

    fn infer_comprehension(&mut self, comprehension: &ComprehensionExpr, depth: usize) -> Result<Type, ExprError> {
        let range = self.infer(&comprehension.iter_range, depth)?;
        if !range.may_be_one_of(&[Type::List, Type::Map]) {
            return Err(
                self.type_error(&comprehension.iter_range, format!("a loop requires a list or a map, got {range}"))
            );
        }
        // Macros use a loop over an empty list to bind a variable once.
        let is_loop = !matches!(&comprehension.iter_range.expr, Expr::List(list) if list.elements.is_empty());
        let start = self.infer(&comprehension.accu_init, depth)?;
        self.loops += usize::from(is_loop);
        self.may_take_long |= is_loop;
        if self.loops > MAX_LOOPS {
            return Err(ExprError::TooManyLoops { expression: self.quoted() });
        }
        let outer_count = self.locals.len();
        self.locals.push((comprehension.accu_var.clone(), start));
        self.locals.push((comprehension.iter_var.clone(), Type::Dyn));
        self.locals.extend(comprehension.iter_var2.clone().map(|name| (name, Type::Dyn)));
        self.infer(&comprehension.loop_cond, depth)?;
        let step = self.infer(&comprehension.loop_step, depth)?;
        self.locals.truncate(outer_count);
        self.loops -= usize::from(is_loop);
        self.locals.push((comprehension.accu_var.clone(), start.join(step)));
        let result = self.infer(&comprehension.result, depth)?;
        self.locals.truncate(outer_count);
        Ok(result)
    }

    fn infer_call(&mut self, expr: &IdedExpr, call: &CallExpr, depth: usize) -> Result<Type, ExprError> {
        if let Some(target) = &call.target {
            if let Some(function) =
                qualified_name(target).and_then(|name| functions::find_global(&format!("{name}.{}", call.func_name)))
            {
                return self.infer_function(expr, call, function, depth);
            }
            return self.infer_method(expr, call, target, depth);
        }
        match (call.func_name.as_str(), call.args.as_slice()) {
            (operators::CONDITIONAL, [condition, yes, no]) => {
                self.expect_bool(condition, depth)?;
                Ok(self.infer(yes, depth)?.join(self.infer(no, depth)?))
            }
            (operators::LOGICAL_AND | operators::LOGICAL_OR, [left, right]) => {
                self.expect_bool(left, depth)?;
                self.expect_bool(right, depth)
            }
            (operators::LOGICAL_NOT | operators::NOT_STRICTLY_FALSE, [operand]) => self.expect_bool(operand, depth),
            (operators::NEGATE, [operand]) => {
                let type_ = self.infer(operand, depth)?;
                let fits = type_.may_be_one_of(&[Type::Int, Type::Double]);
                if fits {
                    Ok(type_)
                } else {
                    Err(self.type_error(operand, format!("`-` requires a number, got {type_}")))
                }
            }
            (operators::INDEX | operators::OPT_INDEX | operators::OPT_SELECT, [container, key]) => {
                self.infer_index(&call.func_name, container, key, depth)
            }
            (name, [left, right]) if super::explain::is_operator(name) => {
                let types = (self.infer(left, depth)?, self.infer(right, depth)?);
                let result = infer_binary(name, types.0, types.1).map_err(|problem| self.type_error(expr, problem))?;
                let mistake = find_mistake(name, [(left, types.0), (right, types.1)], result).map(str::to_owned);
                match mistake.or_else(|| self.find_impossible_value(name, left, right)) {
                    Some(problem) => Err(self.type_error(expr, problem)),
                    None => Ok(result),
                }
            }
            (name, _) => match functions::find_global(name) {
                Some(function) => self.infer_function(expr, call, function, depth),
                None => self.infer_internal(expr, call, depth),
            },
        }
    }

    fn infer_index(
        &mut self,
        operator: &str,
        container: &IdedExpr,
        key: &IdedExpr,
        depth: usize,
    ) -> Result<Type, ExprError> {
        let optional = operator != operators::INDEX;
        let result = if optional { Type::Optional } else { Type::Dyn };
        if let (Some(variable), Expr::Literal(LiteralValue::String(field))) = (self.as_variable(container), &key.expr) {
            self.add_reference(variable, Some(field.inner()), optional);
            return Ok(if optional { result } else { Type::for_fields(variable) });
        }
        if let Some(problem) = self.as_field(container).and_then(|field| field.find_impossible_key(key)) {
            return Err(self.type_error(key, problem));
        }
        let type_ = self.infer(container, depth)?;
        let key_type = self.infer(key, depth)?;
        if !type_.may_be_one_of(&[Type::List, Type::Map, Type::Optional]) {
            return Err(self.type_error(container, format!("expected a list or a map, got {type_}")));
        }
        if type_ == Type::List && !key_type.may_be_one_of(&[Type::Int, Type::Uint, Type::Double]) {
            return Err(self.type_error(key, format!("a list index must be an int, got {key_type}")));
        }
        Ok(result)
    }

    fn expect_bool(&mut self, expr: &IdedExpr, depth: usize) -> Result<Type, ExprError> {
        let type_ = self.infer(expr, depth)?;
        if type_.may_be(Type::Bool) {
            Ok(Type::Bool)
        } else {
            Err(self.type_error(expr, format!("expected a bool, got {type_}")))
        }
    }

    fn infer_function(
        &mut self,
        expr: &IdedExpr,
        call: &CallExpr,
        function: &Function,
        depth: usize,
    ) -> Result<Type, ExprError> {
        self.may_take_long |= !FAST_FUNCTIONS.contains(&function.name);
        self.check_arguments(expr, call, function, depth)?;
        check_constant(function.name, None, &call.args).map_err(|problem| self.type_error(expr, problem))?;
        Ok(function.result)
    }

    fn infer_method(
        &mut self,
        expr: &IdedExpr,
        call: &CallExpr,
        target: &IdedExpr,
        depth: usize,
    ) -> Result<Type, ExprError> {
        let Some(function) = functions::find_method(&call.func_name) else {
            if let Some((_, result)) = functions::INTERNAL.iter().find(|(name, _)| *name == call.func_name) {
                self.infer(target, depth)?;
                call.args.iter().try_for_each(|argument| self.infer(argument, depth).map(drop))?;
                return Ok(*result);
            }
            return Err(self.unknown_function(expr, &call.func_name, true));
        };
        self.may_take_long |= !FAST_FUNCTIONS.contains(&function.name);
        let type_ = self.infer(target, depth)?;
        if let CallStyle::Method(on) = function.style
            && !type_.may_be_one_of(on)
        {
            return Err(self.type_error(expr, format!("{type_} has no method `{}`", call.func_name)));
        }
        self.check_arguments(expr, call, function, depth)?;
        check_constant(function.name, Some(target), &call.args).map_err(|problem| self.type_error(expr, problem))?;
        Ok(function.result)
    }

    fn check_arguments(
        &mut self,
        expr: &IdedExpr,
        call: &CallExpr,
        function: &Function,
        depth: usize,
    ) -> Result<(), ExprError> {
        call.args.iter().try_for_each(|argument| self.infer(argument, depth).map(drop))?;
        let (min, max) = function.argument_count;
        if (min..=max).contains(&call.args.len()) {
            return Ok(());
        }
        let expected = if min == max { min.to_string() } else { format!("{min} to {max}") };
        Err(self.type_error(
            expr,
            format!(
                "`{}` takes {expected} argument{}, got {}",
                function.name,
                if max == 1 { "" } else { "s" },
                call.args.len()
            ),
        ))
    }

    fn infer_internal(&mut self, expr: &IdedExpr, call: &CallExpr, depth: usize) -> Result<Type, ExprError> {
        let Some((_, result)) = functions::INTERNAL.iter().find(|(name, _)| *name == call.func_name) else {
            return Err(self.unknown_function(expr, &call.func_name, false));
        };
        call.args.iter().try_for_each(|argument| self.infer(argument, depth).map(drop))?;
        Ok(*result)
    }

    fn quoted(&self) -> Quoted {
        Quoted::new(&self.info.source)
    }

    /// Returns the text before an expression. The parser counts in bytes.
    fn text_before(&self, expr: &IdedExpr) -> Option<&str> {
        let (start, _) = self.info.offset_for(expr.id)?;
        self.info.source.get(..usize::try_from(start).ok()?)
    }

    fn location(&self, expr: &IdedExpr) -> SourceLocation {
        self.text_before(expr).map_or(SourceLocation::UNKNOWN, SourceLocation::after)
    }

    fn type_error(&self, expr: &IdedExpr, problem: String) -> ExprError {
        ExprError::Type { expression: self.quoted(), location: self.location(expr), problem }
    }

    /// Returns whether an expression follows a word and a dash. CEL parses `steps.load-test` as a subtraction, but users mean a name.
    fn is_after_dash(&self, expr: &IdedExpr) -> bool {
        let word = self.text_before(expr).and_then(|text| text.strip_suffix('-'));
        word.is_some_and(|text| text.ends_with(char::is_alphanumeric))
    }

    fn unknown_variable(&self, expr: &IdedExpr, name: &str) -> ExprError {
        let locals = self.locals.iter().map(|(name, _)| name.as_str()).filter(|name| !name.starts_with(['@', '#']));
        let hint = if self.is_after_dash(expr) {
            DASH_HINT.to_owned()
        } else {
            closest_match(name, self.variables.iter().chain(locals.clone()))
                .map_or_default(|suggestion| format!("; did you mean {suggestion}?"))
        };
        let known = super::variables::join_names(self.variables.iter().chain(locals));
        ExprError::UnknownVariable {
            name: name.to_owned(),
            expression: self.quoted(),
            location: self.location(expr),
            known: known.into(),
            hint: hint.into(),
        }
    }

    fn unknown_function(&self, expr: &IdedExpr, name: &str, method: bool) -> ExprError {
        let hint = if let Some(other) = functions::function_names(!method).find(|other| *other == name) {
            if method {
                format!("call it as {other}(x), not as x.{other}()")
            } else {
                format!("call it as x.{other}(), not as {other}(x)")
            }
        } else if functions::function_names(method).any(|known| known == name) {
            "the number of arguments is wrong".to_owned()
        } else {
            let suggestion =
                closest_match(name, functions::function_names(method).chain(functions::function_names(!method)))
                    .map_or_default(|suggestion| format!("did you mean {suggestion}? "));
            let what = if method { "methods" } else { "functions" };
            format!("{suggestion}{what}: {}", super::variables::join_names(functions::function_names(method)))
        };
        ExprError::UnknownFunction {
            name: name.to_owned(),
            expression: self.quoted(),
            location: self.location(expr),
            hint: hint.into(),
        }
    }
}

/// Returns a name such as `a.b.c` if an expression consists only of names and dots.
pub(super) fn qualified_name(expr: &IdedExpr) -> Option<String> {
    match &expr.expr {
        Expr::Ident(name) => Some(name.trim_start_matches('.').to_owned()),
        Expr::Select(select) if !select.test => Some(format!("{}.{}", qualified_name(&select.operand)?, select.field)),
        _ => None,
    }
}
