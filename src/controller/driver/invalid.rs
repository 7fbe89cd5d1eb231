//! Reports of objects that the operator can't parse.

use std::fmt::Display;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use tracing::warn;

use super::{ControllerContext, queue::Action};
use crate::{
    controller::watched::{Cached, Watched},
    telemetry::ErrorClass,
};
use soak_api::{names::event, text};
use soak_plan::{ObjectEvent, ObjectEventType};

/// Maximum length of the error for an invalid object, in bytes.
const MAX_ERROR: usize = 1_024;

/// Reports an object that is too large or doesn't match the schema. The operator ignores it until it changes, because
/// no field is reliable, including the status.
pub(in crate::controller) fn report_invalid<K: Watched>(
    ctx: &ControllerContext,
    object: &Cached<K>,
    error: &dyn Display,
) -> Action {
    ctx.metrics.record_reconcile_error(ErrorClass::Terminal);
    if let Err(cause) = object.parse_status() {
        report_unreadable_status(ctx, object, &cause.to_string());
        return Action::AwaitChange;
    }
    let ObjectMeta { namespace, name, .. } = object.meta();
    // The error can quote a long value.
    let error = text::cut(&error.to_string(), MAX_ERROR);
    warn!(namespace, kind = %K::kind(&()), name, error, "object is invalid and ignored until it changes");
    let message = format!("Ignored until it changes: {error}");
    let note = ObjectEvent { type_: ObjectEventType::Warning, reason: event::INVALID_SPEC.into(), message };
    ctx.events.record(object.object_ref(&()), note);
    Action::AwaitChange
}

/// Reports a status that the operator can't parse. The object can have an active fault, so administrators need a metric to alert on.
pub(in crate::controller) fn report_unreadable_status<K: Watched>(
    ctx: &ControllerContext,
    object: &Cached<K>,
    cause: &str,
) {
    let ObjectMeta { namespace, name, .. } = object.meta();
    let error = text::cut(cause, MAX_ERROR);
    warn!(namespace, kind = %K::kind(&()), name, error, "failed to parse a status");
    ctx.metrics.record_unreadable_status::<K>();
    let message = format!("Failed to parse the status: {error}");
    let note = ObjectEvent { type_: ObjectEventType::Warning, reason: event::STATUS_UNREADABLE.into(), message };
    ctx.events.record(object.object_ref(&()), note);
}
