//! `patch`: changes fields of any object.

use kube::api::DynamicObject;

use crate::faults::{FaultContext, FaultKind, InjectionError, mechanisms::fields};
use soak_api::{spec::fault::PatchFault, status::injection::JournalEntry};
use soak_net::cluster::object::PatchKind;

impl FaultKind for PatchFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        fields::entries(ctx, targets, PatchKind::from(self.type_), &self.patch).await
    }
}
