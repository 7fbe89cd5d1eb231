//! Errors in specs, which all parsers share.

use soak_api::{
    spec::fields::UnknownField,
    stored::{self, Upgradable},
};
use soak_expr::{ExprError, Reference};

/// Maximum length of the path and of the problem of an error, in bytes. Both can quote the spec, and errors are cached.
const MAX_ERROR_PART: usize = 2_048;

/// Invalid field of a spec.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {problem}")]
pub struct PlanError {
    /// Path of the field, such as `spec.phases[2].steps[0].name`.
    pub path: String,
    /// Description of the problem and the accepted values.
    pub problem: String,
}

impl PlanError {
    pub fn new(path: impl Into<String>, problem: impl Into<String>) -> Self {
        let [path, problem] = [path.into(), problem.into()].map(|part| soak_api::text::cut(&part, MAX_ERROR_PART));
        Self { path, problem }
    }

    /// Parses the spec of an object.
    ///
    /// # Errors
    ///
    /// Returns the first field that has the wrong type or format.
    pub fn parse_spec<T: Upgradable>(spec: serde_json::Value) -> Result<T, Self> {
        stored::parse(spec).map_err(|error| {
            let path =
                if error.path().iter().len() == 0 { "spec".to_owned() } else { format!("spec.{}", error.path()) };
            Self::new(path, error.inner().to_string())
        })
    }

    pub(crate) fn unknown_field(UnknownField { path, problem }: UnknownField) -> Self {
        Self::new(path, problem)
    }

    pub(crate) fn expression(path: impl Into<String>, error: &ExprError) -> Self {
        Self::new(path, error.to_string())
    }
}

/// Fields of the variable `response`.
pub(crate) const RESPONSE_FIELDS: (&str, &[&str]) =
    ("response", &["status", "headers", "body", "json", "durationMilliseconds", "error"]);

/// Returns an error if a reference has an unknown field. Without this check, a condition with a misspelled field would never be met.
/// `fields` contains variables with all of their fields. References to other variables are not checked.
pub(crate) fn check_field(
    Reference { variable, field, optional }: Reference<'_>,
    fields: &[(&str, &[&str])],
    path: &str,
) -> Result<(), PlanError> {
    let known = fields.iter().find(|(name, _)| *name == variable).map(|(_, known)| *known);
    match (field, known) {
        (Some(field), Some(known)) if !optional && !known.contains(&field) => {
            let problem = format!("{variable}.{field}: no such field (available: {})", known.join(", "));
            Err(PlanError::new(path, problem))
        }
        _ => Ok(()),
    }
}
