//! Static checks of the fields that the operator defines, such as `steps.NAME.state`. Without these checks, a condition with a typo would
//! be false in every cycle.

use cel::common::ast::{Expr, IdedExpr, LiteralValue, operators};
use serde::{Deserialize, de::value};

use crate::types::Type;
use soak_api::{
    Reason,
    checkpoint::{FailureClass, Outcome, StepState},
};

/// Variables that map names to entries, each with the fields of an entry.
const ENTRY_FIELDS: [(&str, &[&str]); 5] = [
    ("steps", &["outputs", "state", "attempt", "reason", "exitCode", "finishedAt"]),
    ("phases", &["outcome", "attempt", "durationMilliseconds"]),
    ("monitors", &["samples", "minimum", "mean", "maximum", "alerts", "suspects", "sparedDependencies"]),
    (
        "loads",
        &[
            "requests",
            "failures",
            "failureRate",
            "rate",
            "dropped",
            "missesData",
            "p50Seconds",
            "p95Seconds",
            "p99Seconds",
            "maxSeconds",
            "byName",
        ],
    ),
    ("clusters", &["reachable", "version"]),
];

/// Field of a variable, such as `failure.class`, or of an entry in a variable, such as `steps.NAME.state`.
#[derive(Clone, Copy)]
pub(crate) struct Field<'a> {
    variable: &'a str,
    name: &'a str,
}

impl<'a> Field<'a> {
    /// Returns the field that an expression reads. `as_variable` returns the name of a variable unless a loop variable hides it.
    pub(crate) fn find(expr: &'a IdedExpr, as_variable: impl Fn(&'a IdedExpr) -> Option<&'a str>) -> Option<Self> {
        let Expr::Select(select) = &expr.expr else { return None };
        let (root, is_entry) = match &select.operand.expr {
            Expr::Select(entry) => (&*entry.operand, true),
            Expr::Call(call) if call.func_name == operators::INDEX => (call.args.first()?, true),
            _ => (&*select.operand, false),
        };
        let field = Self { variable: as_variable(root)?, name: &select.field };
        (is_entry == field.entry_fields().is_some()).then_some(field)
    }

    fn entry_fields(self) -> Option<&'static [&'static str]> {
        ENTRY_FIELDS.iter().find(|(variable, _)| *variable == self.variable).map(|(_, fields)| *fields)
    }

    /// Returns the type of the field.
    ///
    /// # Errors
    ///
    /// Returns an error if the entries of the variable have no such field.
    pub(crate) fn infer(self) -> Result<Type, String> {
        let Self { variable, name } = self;
        if let Some(known) = self.entry_fields().filter(|known| !known.contains(&name)) {
            return Err(format!("{variable}.NAME has no field `{name}` (available: {})", known.join(", ")));
        }
        Ok(match (variable, name) {
            ("response", "status") | ("steps" | "failure", "exitCode") | ("cycle", "number") => Type::Int,
            _ => Type::for_fields(variable),
        })
    }

    /// Returns a message if `other` is or contains a literal that the field never equals.
    pub(crate) fn find_impossible_value(self, other: &IdedExpr) -> Option<String> {
        let text = match &other.expr {
            Expr::List(list) => return list.elements.iter().find_map(|item| self.find_impossible_value(item)),
            Expr::Literal(LiteralValue::String(text)) => text.inner(),
            _ => return None,
        };
        let (name, input) = (self.name, value::StrDeserializer::<value::Error>::new(text));
        let error = match (self.variable, name) {
            ("steps", "state") => StepState::deserialize(input).err(),
            ("phases", "outcome") => Outcome::deserialize(input).err(),
            ("failure", "class") => FailureClass::deserialize(input).err(),
            // Kubelets add their own reasons, so an unknown reason is not a mistake.
            ("steps" | "failure", "reason") => {
                let (known, _) = Reason::ALL.iter().find(|(known, _)| known.eq_ignore_ascii_case(text))?;
                return (*known != text).then(|| format!("reasons are case-sensitive; write \"{known}\""));
            }
            _ if self.infer() == Ok(Type::Int) => {
                return Some(format!("`{name}` is a number; remove the quotes around the value"));
            }
            _ => None,
        };
        Some(format!("`{name}` must be compared with {}", error?.to_string().rsplit_once("expected ")?.1))
    }

    /// Returns a message if the field can never contain the literal `key`, such as a header name with uppercase letters.
    pub(crate) fn find_impossible_key(self, key: &IdedExpr) -> Option<String> {
        let Expr::Literal(LiteralValue::String(key)) = &key.expr else { return None };
        let has_uppercase = key.inner().contains(char::is_uppercase);
        ((self.variable, self.name) == ("response", "headers") && has_uppercase)
            .then(|| "header names must be lowercase".to_owned())
    }
}
