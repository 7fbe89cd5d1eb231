//! Schedule with `workloadSelector`. It owns one schedule for each workload, which keeps the runs, the history and the baseline.

use kube::{Resource, ResourceExt, api::ObjectMeta};
use serde_json::json;

use super::{ConcurrencyPolicy, SoakSchedule, SoakScheduleSpec};
use crate::{
    names::label,
    records::digest,
    spec::test::{TestSpec, WorkloadRef},
    status::night::Night,
    text,
};

/// Maximum length of the name of a schedule without the digest at its end.
const MAX_NAME: usize = 44;

impl SoakSchedule {
    /// Returns the name of the schedule that owns this one, and starts its runs.
    pub fn parent(&self) -> Option<&str> {
        let owner = self.owner_references().iter().find(|owner| owner.controller == Some(true))?;
        (owner.kind == Self::kind(&())).then_some(&owner.name)
    }

    /// Returns the name of the schedule of a workload. Its digest tells kinds and long names apart.
    pub fn child_name(&self, workload: &WorkloadRef) -> String {
        let (own, digest) = (self.name_any(), digest(&format!("{} {workload}", self.name_any())));
        let name = format!("{own}-{}", workload.name).replace('.', "-");
        format!("{}-{}", text::head(&name, MAX_NAME).trim_end_matches('-'), text::tail(&digest, 5))
    }

    /// Returns the name of the run of a workload. It depends only on the night, so that a crash can't create a second run.
    pub fn test_name(&self, night: &Night, workload: &WorkloadRef) -> String {
        format!("{}-{}", self.child_name(workload), night.id)
    }

    /// Returns the schedule of a workload.
    #[must_use]
    pub fn child(&self, test: &TestSpec) -> Self {
        let mut spec = SoakScheduleSpec {
            workload_selector: None,
            night: None,
            suspend: false,
            starting_deadline: None,
            concurrency_policy: ConcurrencyPolicy::default(),
            // The night reads its result from the run.
            successful_runs_history_limit: self.spec.successful_runs_history_limit.max(1),
            failed_runs_history_limit: self.spec.failed_runs_history_limit.max(1),
            ..self.spec.clone()
        };
        if let Some(run) = spec.run_template.spec.as_object_mut() {
            run.insert("test".into(), json!(test));
            // The night has one message for all.
            run.remove("notifications");
        }
        let mut owner = self.controller_owner_ref(&()).unwrap_or_default();
        // It would require the permission to set finalizers on the schedule.
        owner.block_owner_deletion = None;
        let metadata = ObjectMeta {
            name: Some(self.child_name(&test.workload_ref)),
            namespace: self.namespace(),
            owner_references: Some(vec![owner]),
            ..ObjectMeta::default()
        };
        Self { metadata, spec, status: None }
    }

    /// Returns the ID of the latest night that a user has asked for.
    pub fn trigger(&self) -> Option<String> {
        Some(format!("manual-{}", text::tail(&digest(self.annotations().get(label::TRIGGER)?), 5)))
    }
}
