//! Warnings about deprecated names in specs.

use kube::Resource;

use super::ControllerContext;
use crate::controller::watched::{Cached, Watched};
use soak_api::{names::event, text};
use soak_plan::{ObjectEvent, ObjectEventType};

/// Maximum length of the part of an event that names a field, in bytes.
const MAX_WARNING: usize = 512;

/// Writes an event if a new or changed spec has deprecated names.
pub(super) fn report<K: Watched>(ctx: &ControllerContext, object: &Cached<K>) {
    if object.is_observed() {
        return;
    }
    let (_, renames) = object.upgraded_spec();
    let Some(last) = renames.last() else { return };
    let message = format!(
        "{}. To list all deprecated names ({} in total), use `kubectl soak validate FILE`",
        text::cut(&last.to_string(), MAX_WARNING),
        renames.len()
    );
    let warning = ObjectEvent { type_: ObjectEventType::Warning, reason: event::DEPRECATED_NAME.into(), message };
    ctx.events.record(object.object_ref(&()), warning);
}
