//! `podKill`: deletes pods.

use kube::api::DynamicObject;

use super::delete;
use crate::faults::{FaultContext, FaultKind, InjectionError, mechanisms::deletion};
use soak_api::{spec::fault::PodKillFault, status::injection::JournalEntry};
use soak_plan::protocol::injection::EntryObservation;

impl FaultKind for PodKillFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        delete::entries(ctx, targets, false).await
    }

    async fn inject_once(&self, ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
        let seconds = self.grace_period.map(|grace| u32::try_from(grace.as_std().as_secs()).unwrap_or(u32::MAX));
        if self.evict {
            return deletion::evict_target(ctx, entry, seconds).await;
        }
        deletion::delete_target(ctx, entry, if self.force { Some(0) } else { seconds }).await
    }
}
