//! `delete`: deletes objects of any kind.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};
use crate::spec::step::is_false;

/// Fault that deletes objects of any kind, and can create them again.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeleteFault {
    /// Whether to create the objects again when the fault ends, with their previous spec, labels and annotations. Objects that another
    /// client has created again by then are not changed.
    #[serde(default, skip_serializing_if = "is_false")]
    pub restore: bool,
}

impl FaultSpec for DeleteFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = None;

    fn lifetime(&self) -> FaultLifetime {
        if self.restore { FaultLifetime::UntilReverted } else { FaultLifetime::Instant }
    }
}
