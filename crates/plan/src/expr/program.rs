//! Parsed and checked expressions.

use std::panic::{AssertUnwindSafe, catch_unwind};

use cel::{
    Context,
    common::{ast::IdedExpr, value::Val},
    objects::Value,
    parser::ParseErrors,
};

use super::{
    ExprError, MAX_DEPTH, MAX_SOURCE_BYTES, MAX_VALUE_DEPTH, Scope, VariableNames, blocking,
    check::{CheckResult, check},
    environment::ENVIRONMENT,
    error::{Quoted, SourceLocation},
    explain::explain,
    meter,
    scan::{ScanEnd, scan},
    types::Type,
    variables::OwnedReference,
};

/// Maximum number of consecutive operators and selections that the recursive parser receives. The parsed expression is limited to
/// [`MAX_DEPTH`].
const MAX_CHAIN: usize = 4 * MAX_DEPTH;
/// Maximum number of characters of a parser message that an error contains.
const MAX_PARSER_MESSAGE_CHARS: usize = 160;

/// Stack for the parser, in bytes. Only the part that the parser uses takes memory.
const PARSER_STACK: usize = 128 << 20;

#[derive(Debug)]
pub(super) struct Program {
    pub(super) source: String,
    expr: IdedExpr,
    pub(super) references: Vec<OwnedReference>,
    pub(super) result_type: Type,
    may_take_long: bool,
}

impl Program {
    pub(super) fn parse(source: &str, variables: &VariableNames) -> Result<Self, ExprError> {
        if source.len() > MAX_SOURCE_BYTES {
            return Err(ExprError::TooLong { bytes: source.len() });
        }
        if source.trim().is_empty() {
            return Err(ExprError::Syntax {
                expression: Quoted::new(source),
                location: SourceLocation::UNKNOWN,
                problem: "the expression is empty".to_owned(),
            });
        }
        let scan_result = scan(source);
        if let ScanEnd::Brace(at) = scan_result.end {
            let location = SourceLocation::after(&source[..at]);
            return Err(ExprError::Syntax {
                expression: Quoted::new(source),
                location,
                problem: "`}` has no opening `{`".to_owned(),
            });
        }
        if scan_result.depth > MAX_DEPTH || scan_result.chain > MAX_CHAIN {
            return Err(ExprError::TooDeep { expression: Quoted::new(source) });
        }
        // The parser continues inside invalid literals, so it can find more levels than the scan. The generated code can also panic. Neither
        // must end the process.
        let parse = || ENVIRONMENT.parser().enable_ident_escape_syntax(true).parse_with_source_info(source);
        let parsed = stacker::grow(PARSER_STACK, || catch_unwind(parse));
        let (mut expr, info) =
            parsed.map_err(|_| internal_error(source))?.map_err(|errors| syntax_error(source, errors))?;
        let check_result =
            catch_unwind(AssertUnwindSafe(|| check(&expr, &info, variables))).map_err(|_| internal_error(source))??;
        meter::instrument(&mut expr, source);
        let CheckResult { references, result_type, may_take_long } = check_result;
        Ok(Self { source: source.to_owned(), expr, references, result_type, may_take_long })
    }

    /// Evaluates the expression and passes the value to `take`, because the value can borrow from the scope.
    pub(super) fn evaluate<T: Send>(
        &self,
        scope: &Scope,
        take: impl FnOnce(&dyn Val) -> Result<T, ExprError> + Send,
    ) -> Result<T, ExprError> {
        self.check_variables(scope)?;
        let evaluate = || {
            // The context can't be sent to another thread.
            let mut context = Context::with_env(ENVIRONMENT.clone());
            context.set_variable_resolver(scope);
            meter::reset();
            match Value::resolve_val(&self.expr, &context) {
                Ok(_) if meter::is_exhausted() => Err(ExprError::TooCostly { expression: self.quoted() }),
                Ok(value) => take(value.as_ref()),
                Err(error) => Err(explain(error, &self.expr, &context, &self.source)),
            }
        };
        let evaluate = || catch_unwind(AssertUnwindSafe(evaluate));
        let result = if self.may_take_long { blocking::run_blocking(evaluate) } else { evaluate() };
        result.unwrap_or_else(|_| Err(internal_error(&self.source)))
    }

    /// Returns an error if a variable of the expression has no value, or one that can't be converted.
    fn check_variables(&self, scope: &Scope) -> Result<(), ExprError> {
        for reference in &self.references {
            if scope.value(&reference.variable).is_some() {
                continue;
            }
            let name = reference.variable.clone();
            return Err(if scope.get(&name).is_some() {
                ExprError::DeepValue { name, depth: MAX_VALUE_DEPTH }
            } else {
                ExprError::NotProvided { name, expression: self.quoted(), known: scope.list_names().into() }
            });
        }
        Ok(())
    }

    pub(super) fn quoted(&self) -> Quoted {
        Quoted::new(&self.source)
    }
}

fn internal_error(source: &str) -> ExprError {
    ExprError::Evaluation {
        expression: Quoted::new(source),
        problem: "the interpreter has a defect; rephrase the expression, and please report the problem".to_owned(),
    }
}

fn syntax_error(source: &str, errors: ParseErrors) -> ExprError {
    let expression = Quoted::new(source);
    let Some(first) = errors.errors.into_iter().next() else { return internal_error(source) };
    let location = SourceLocation::at(
        u32::try_from(first.pos.0).unwrap_or_default(),
        u32::try_from(first.pos.1).unwrap_or_default(),
    );
    if first.msg.contains("recursion") {
        return ExprError::TooDeep { expression };
    }
    ExprError::Syntax { expression, location, problem: describe_syntax_error(&first.msg) }
}

/// Returns the message of the parser without its list of tokens, and a hint for common mistakes.
fn describe_syntax_error(message: &str) -> String {
    let message = message.trim_start_matches("Syntax error: ");
    let short = message.split(" expecting ").next().unwrap_or(message);
    let short: String = short.chars().take(MAX_PARSER_MESSAGE_CHARS).collect();
    let hint = if message.contains("<EOF>") {
        ": the expression is incomplete"
    } else if message.contains("error at: '= ") || message.ends_with("error at: '='") {
        ": to compare, write `==`"
    } else if message.contains("error at: '$'") {
        ": write expressions without `${...}` here"
    } else if message.contains("error at: '& ") || message.contains("error at: '| ") {
        ": write `&&` for and, `||` for or"
    } else if message.contains("error at: '\"") || message.contains("error at: ''") {
        ": a string is not closed"
    } else {
        ""
    };
    format!("{short}{hint}")
}
