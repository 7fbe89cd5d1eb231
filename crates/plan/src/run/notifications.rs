//! Checks of the template for notifications. It is evaluated for each notification, so the plan doesn't contain it.

use std::collections::BTreeMap;

use super::references::KnownNames;
use crate::PlanError;
use soak_api::{
    SoakRunSpec,
    spec::notifications::{Notifications, ReceiverType},
};
use soak_expr::{VariableNames, check_json};

/// Fields of the variable `notification`.
pub(super) const NOTIFICATION_FIELDS: (&str, &[&str]) = (
    "notification",
    &[
        "id",
        "type",
        "time",
        "severity",
        "subject",
        "cycle",
        "step",
        "reason",
        "message",
        "log",
        "command",
        "findings",
        "omitted",
        "text",
        "escapedText",
        "workload",
    ],
);

/// Returns an error if the receiver can't have a body, or if an expression in the body is invalid.
pub(super) fn check(notifications: Option<&Notifications>, names: &KnownNames<'_>) -> Result<(), PlanError> {
    let Some(Notifications { type_, secret_name: _, body: Some(body) }) = notifications else { return Ok(()) };
    let path = "spec.notifications.body";
    if *type_ != ReceiverType::Webhook {
        return Err(PlanError::new(path, "must not be set for Alertmanager, which has its own format"));
    }
    check_json(body, &VariableNames::new([NOTIFICATION_FIELDS.0, "run", "params"]))
        .map_err(|(field, error)| PlanError::expression(format!("{path}.{field}"), &error))?;
    names.check_json_references(body, path)
}

/// Returns an error if the body of a search's notification is invalid. A search has no parameters.
pub(crate) fn check_for_search(notifications: Option<&Notifications>) -> Result<(), PlanError> {
    let (spec, parameters) = (SoakRunSpec::default(), BTreeMap::new());
    check(notifications, &KnownNames::new(&parameters, None, &spec)?)
}
