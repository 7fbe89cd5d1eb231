//! `podKill`: deletes pods.

use kube::api::DynamicObject;

use super::delete;
use crate::faults::{
    FaultContext, FaultKind, InjectionError, object_client, object_ref, require_permissions, revert::deletion,
};
use soak_api::{
    spec::fault::PodKillFault,
    status::injection::{JournalEntry, RevertAction},
};
use soak_net::cluster::access::Permission;
use soak_plan::protocol::injection::EntryObservation;

impl FaultKind for PodKillFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        if !self.evict {
            return delete::entries(ctx, targets, false).await;
        }
        let mut entries = Vec::new();
        for pod in targets {
            let target = object_client(ctx, pod).await?;
            let permission = Permission::new("create", "", "pods", Some(&target.namespace)).with_name(&target.name);
            require_permissions(
                ctx,
                &target.client,
                &[Permission { subresource: "eviction".into(), ..permission }],
                "",
            )
            .await?;
            entries.push(JournalEntry {
                target: object_ref(&target, pod),
                revert: RevertAction::Nothing,
                ..JournalEntry::default()
            });
        }
        Ok(entries)
    }

    async fn inject_once(&self, ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
        let seconds = self.grace_period.map(|grace| u32::try_from(grace.as_std().as_secs()).unwrap_or(u32::MAX));
        if self.evict {
            return deletion::evict_target(ctx, entry, seconds).await;
        }
        deletion::delete_target(ctx, entry, if self.force { Some(0) } else { seconds }).await
    }
}
