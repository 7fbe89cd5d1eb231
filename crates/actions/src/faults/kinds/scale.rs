//! `scale`: changes the number of replicas.

use kube::api::DynamicObject;
use serde_json::json;

use crate::faults::{FaultContext, FaultKind, InjectionError, mechanisms::fields, object_client};
use soak_api::{Reason, spec::fault::ScaleFault, status::injection::JournalEntry};
use soak_net::cluster::object::PatchKind;

impl FaultKind for ScaleFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        // The API server would store an unknown field of a custom resource, but nothing would be scaled.
        if let Some(object) = targets.iter().find(|object| object.data["spec"]["replicas"].is_null()) {
            let title = object_client(ctx, object).await?.display_name();
            let message = format!("{title} has no field spec.replicas; to change another field, use the fault `patch`");
            return Err(InjectionError::permanent(Reason::InvalidSpec, message));
        }
        fields::entries(ctx, targets, PatchKind::Merge, &json!({"spec": {"replicas": self.replicas}})).await
    }
}
