//! Deserialization that translates old names, so that no reader can miss one.
//!
//! These types derive their serde code with `remote = "Self"`. It becomes the inherent functions `serialize` and `deserialize`, which know
//! only today's names. Use `serde_json::from_value` or [`parse`] instead of calling them.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use serde_json::Value;
use serde_path_to_error::{Error, Track};

use super::{Shape, table, upgrade};
use crate::{
    FailureInjectionSpec, FailureInjectionStatus, SoakRunSpec, SoakScheduleStatus,
    records::{CycleRecord, SummaryRecord},
    spec::{soakschedule::SoakScheduleSpec, soaktemplate::SoakTemplateSpec},
};

/// Type that can be read from JSON of format 1.
pub trait Upgradable: Sized {
    /// Returns the rules that translate the JSON.
    fn shape() -> &'static Shape;

    /// Reads JSON with today's names.
    fn deserialize_current<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error>;
}

/// Parses JSON of any format.
///
/// # Errors
///
/// Returns the first problem with the path of its field.
pub fn parse<T: Upgradable>(mut value: Value) -> Result<T, Error<serde_json::Error>> {
    upgrade(T::shape(), &mut value);
    let mut track = Track::new();
    T::deserialize_current(serde_path_to_error::Deserializer::new(value, &mut track))
        .map_err(|error| Error::new(track.path(), error))
}

macro_rules! upgradable {
    ($($type:ty: $shape:ident $(then $complete:path)?,)+) => {$(
        impl Upgradable for $type {
            fn shape() -> &'static Shape {
                &table::$shape
            }

            fn deserialize_current<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                Self::deserialize(deserializer)$(.map($complete))?
            }
        }

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                parse(Value::deserialize(deserializer)?).map_err(D::Error::custom)
            }
        }

        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                Self::serialize(self, serializer)
            }
        }
    )+};
}

upgradable! {
    SoakRunSpec: RUN,
    FailureInjectionSpec: INJECTION,
    FailureInjectionStatus: INJECTION_STATUS,
    SoakTemplateSpec: TEMPLATE,
    SoakScheduleSpec: SCHEDULE,
    SoakScheduleStatus: SCHEDULE_STATUS,
    CycleRecord: CYCLE_RECORD then super::experiments::complete_record,
    SummaryRecord: SUMMARY_RECORD then super::parts::complete_summary,
}
