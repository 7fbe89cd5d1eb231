//! `patch`: changes fields of any object.

use kube::api::DynamicObject;

use crate::faults::{FaultContext, FaultKind, InjectionError, revert::fields};
use soak_api::{spec::fault::PatchFault, status::injection::JournalEntry};
use soak_net::cluster::object::PatchKind;

impl FaultKind for PatchFault {
    const PERMISSIONS: &'static str = "`get`, `list` and `patch` on the kind of the targets. For the pod template of a StatefulSet, also `list` and `delete` on `pods`";

    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        fields::entries(ctx, targets, PatchKind::from(self.type_), &self.patch).await
    }
}
