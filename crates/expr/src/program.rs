//! Parsed and checked expressions.

use std::panic::{AssertUnwindSafe, catch_unwind};

use cel::{
    Context,
    common::{ast::IdedExpr, value::Val},
    objects::Value,
};

use super::{
    ExprError, MAX_SOURCE_BYTES, MAX_VALUE_DEPTH, Scope, VariableNames, blocking, error::Quoted, explain::explain,
    meter, response, syntax, variables::OwnedReference,
};
use crate::{
    checks::{CheckResult, check},
    instrument,
    library::environment::ENVIRONMENT,
    types::Type,
};

#[derive(Debug)]
pub(super) struct Program {
    pub(super) source: String,
    expr: IdedExpr,
    pub(super) references: Vec<OwnedReference>,
    pub(super) result_type: Type,
    pub(super) checks_readiness: bool,
    may_take_long: bool,
}

impl Program {
    pub(super) fn parse(source: &str, variables: &VariableNames) -> Result<Self, ExprError> {
        if source.len() > MAX_SOURCE_BYTES {
            return Err(ExprError::TooLong { bytes: source.len() });
        }
        let (mut expr, info) = syntax::parse(source)?;
        let check_result =
            catch_unwind(AssertUnwindSafe(|| check(&expr, &info, variables))).map_err(|_| internal_error(source))??;
        let checks_readiness = expr.references().has_function("ready");
        instrument::instrument(&mut expr, source);
        let CheckResult { references, result_type, may_take_long } = check_result;
        Ok(Self { source: source.to_owned(), expr, references, result_type, checks_readiness, may_take_long })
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

    /// Returns an error if a variable of the expression has no value, or one that can't be converted or read.
    fn check_variables(&self, scope: &Scope) -> Result<(), ExprError> {
        for reference in &self.references {
            if let Some(problem) = response::find_unreadable(reference.borrow(), scope) {
                return Err(ExprError::Evaluation { expression: self.quoted(), problem: problem.to_owned() });
            }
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

pub(super) fn internal_error(source: &str) -> ExprError {
    ExprError::Evaluation {
        expression: Quoted::new(source),
        problem: "the interpreter has a defect; rephrase the expression, and please report the problem".to_owned(),
    }
}
