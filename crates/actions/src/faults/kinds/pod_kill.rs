//! `podKill`: deletes pods.

mod budget;
mod one_by_one;
#[cfg(test)]
mod tests;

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
        let mut targets = targets.to_vec();
        if self.one_by_one {
            one_by_one::sort(&mut targets);
        }
        if self.within_budget && targets.len() > 1 {
            targets.truncate(budget::count_allowed(ctx, &targets).await?);
        }
        delete::entries(ctx, &targets, false).await
    }

    async fn inject_once(&self, ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
        let seconds = self.grace_period.map(|grace| u32::try_from(grace.as_std().as_secs()).unwrap_or(u32::MAX));
        if self.one_by_one {
            return Box::pin(one_by_one::replace(ctx, entry, seconds)).await;
        }
        if self.evict {
            return deletion::evict_target(ctx, entry, seconds).await;
        }
        deletion::delete_target(ctx, entry, if self.force { Some(0) } else { seconds }).await
    }
}
