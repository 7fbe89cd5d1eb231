//! Stores the history of a schedule. Like records, its ConfigMaps are written with the permissions of the operator.

use kube::ResourceExt;
use tracing::warn;

use super::ScheduleReconciler;
use crate::controller::{driver::ReconcileError, run::results::history::create_entry};
use soak_api::Reason;
use soak_engine::schedule::{Problem, StoredEntry};
use soak_net::cluster::error::Class;
use soak_store::{
    StoreError,
    history::{self, Appended},
};

impl ScheduleReconciler<'_> {
    /// Stores the entry of a finished run.
    pub(super) async fn remember(&self, name: &str, uid: &str) -> Result<Result<StoredEntry, Problem>, ReconcileError> {
        let found = self.client().fetch(name).await?;
        let Some(found) = found.filter(|run| run.uid().as_deref() == Some(uid) && run.phase().is_final()) else {
            return Ok(Err(to_problem(&StoreError::Transient(format!("run {name} has changed; retrying")))));
        };
        let store = async {
            let unreadable =
                |error| StoreError::Permanent(format!("failed to remember run {name}: {error}; delete it"));
            let entry = create_entry(&self.ctx.runs, found.parse_or_salvage().map_err(unreadable)?).await?;
            let run = entry.run.clone();
            let Appended { page, replaces } =
                history::append(self.ctx.runs.controller.client.clone(), &self.schedule, entry).await?;
            Ok::<_, StoreError>(StoredEntry { run, page, replaces })
        };
        let stored = Box::pin(store).await;
        Ok(stored
            .inspect_err(|error| warn!(run = name, %error, "failed to remember a run"))
            .map_err(|error| to_problem(&error)))
    }

    /// Deletes replaced ConfigMaps. After a failure or a crash, the next entry does it.
    pub(super) async fn delete_unlisted_pages(&mut self) -> Result<(), ReconcileError> {
        // Another replica may have added a ConfigMap since an older write.
        self.confirm_intent().await?;
        if let Err(error) = history::delete_unlisted(self.ctx.runs.controller.client.clone(), &self.schedule).await {
            warn!(%error, "failed to delete replaced parts of the history");
        }
        Ok(())
    }
}

fn to_problem(error: &StoreError) -> Problem {
    match error {
        StoreError::Transient(message) => Problem { reason: Class::Transient.reason(), message: message.clone() },
        lasting => Problem {
            reason: Reason::InfrastructureError,
            message: format!("{lasting}; to keep no history, set spec.rememberedRuns to 0"),
        },
    }
}
