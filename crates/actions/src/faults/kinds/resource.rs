//! `resource`: creates an object, such as a NetworkPolicy, a pod, or a custom resource of a chaos tool.

use kube::api::DynamicObject;

use crate::faults::{FaultContext, FaultKind, InjectionError, mechanisms::created};
use soak_api::{Reason, spec::fault::ResourceFault, status::injection::JournalEntry};

impl FaultKind for ResourceFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        _targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        if !self.manifest.is_object() {
            return Err(InjectionError::permanent(Reason::InvalidSpec, "spec.resource.manifest: must be an object"));
        }
        Ok(vec![created::entry(ctx, self.manifest.clone(), 0, None).await?])
    }
}
