//! Spec of a generated soak, with a comment for each of its parts.
//!
//! This folder may use the design and everything that it consists of.

mod calm_phases;
mod criteria;
mod fault_phases;
mod late_faults;
mod load;
mod monitors;
pub(crate) mod outages;
mod phases;
mod release_phases;
mod steps;

use crate::{Design, Workload, yaml::Comments};
use soak_api::{
    Duration, Phase, SoakRunSpec, Step,
    spec::{
        connection::NamedSecret,
        evidence::{EvidenceSpec, PodSelection, SnapshotSelection},
        monitor::ResourceMonitor,
        soakrun::FailurePolicy,
        step::ResourceRef,
    },
    status::test_plan::{PartKind, PlannedPart},
};
use soak_plan::permissions::referenced_secrets;

/// Name of the load.
const LOAD: &str = "users";
/// Name of the monitor that inspects the main container.
const INSPECTORS: &str = "pods";
/// Maximum number of Secrets whose values a run redacts.
const MAX_SECRETS: usize = 32;

/// Builds the parts of a spec, and collects their comments.
struct Builder<'a> {
    design: &'a Design<'a>,
    service_account: String,
    comments: Comments,
    parts: Vec<PlannedPart>,
}

/// Spec of a soak, with its comments and the steps of its parts.
pub(crate) struct Built {
    pub(crate) spec: SoakRunSpec,
    pub(crate) comments: Comments,
    pub(crate) parts: Vec<PlannedPart>,
}

pub(crate) fn build(design: &Design<'_>) -> Built {
    let service_account = design.setting.service_account.clone().unwrap_or_else(|| format!("soak-{}", design.name));
    let mut builder = Builder { design, service_account, comments: Comments::default(), parts: Vec::new() };
    builder.comment("serviceAccountName", "After you change this spec, `kubectl soak rbac -f` prints the roles again.");
    builder.comment("snapshots", "The report names the tested images.");
    let spec = SoakRunSpec {
        service_account_name: builder.service_account.clone(),
        cycles: design.times.cycles.try_into().ok(),
        duration: design.faults.repeated.is_empty().then(|| Duration::from_secs(design.times.total_seconds)),
        failure_policy: builder.failure_policy(),
        loads: builder.load().into_iter().collect(),
        setup: builder.setup(),
        phases: builder.phases(),
        monitors: builder.monitors(),
        criteria: builder.criteria(),
        evidence: Some(builder.evidence()),
        snapshots: vec![SnapshotSelection { cluster: None, objects: watch(builder.workload_ref()) }],
        ..SoakRunSpec::default()
    };
    Built { spec, comments: builder.comments, parts: builder.parts }
}

impl Builder<'_> {
    /// Adds a line above a part. The path has the names of fields, and of the items of lists.
    fn comment(&mut self, path: &str, line: impl Into<String>) {
        self.comments.add(path, line);
    }

    /// Adds some steps of a phase to a part. The parts are in the order of their first calls.
    fn add_steps(&mut self, kind: PartKind, phase: &str, steps: &[Step]) {
        let paths = steps.iter().map(|step| format!("{phase}/{}", step.name));
        match self.parts.iter_mut().find(|part| part.kind == kind) {
            Some(part) => part.steps.extend(paths),
            None => self.parts.push(PlannedPart::new(kind, paths.collect())),
        }
    }

    /// Adds a whole phase to a part, and returns it.
    fn part(&mut self, kind: PartKind, phase: Phase) -> Phase {
        self.add_steps(kind, &phase.name, &phase.steps);
        phase
    }

    /// Adds a part that has no steps.
    fn add_part(&mut self, kind: PartKind) {
        self.add_steps(kind, "", &[]);
    }

    fn workload_ref(&self) -> ResourceRef {
        refer_to(self.design.workload)
    }

    fn failure_policy(&self) -> FailurePolicy {
        let stops = self.design.options.fail_fast;
        FailurePolicy { stop_on_failure: stops, stop_on_finding: stops, ..FailurePolicy::default() }
    }

    fn evidence(&mut self) -> EvidenceSpec {
        let workload = self.design.workload;
        self.comment("evidence", "After a failure, the records keep the logs, events and states of these pods.");
        self.comment("evidence/redact", "The pods use these Secrets, whose values must not reach the records.");
        let secrets = referenced_secrets(&serde_json::json!(workload.pod())).into_iter().take(MAX_SECRETS);
        let (selector, owner) = (workload.pods.selector.clone(), Some(workload.owner()));
        EvidenceSpec {
            pods: vec![PodSelection { selector, owner, ..PodSelection::default() }],
            redact: secrets.map(|name| NamedSecret { secret_name: escape(&name) }).collect(),
        }
    }
}

fn refer_to(workload: &Workload) -> ResourceRef {
    ResourceRef {
        api_version: workload.owner().api_version().into(),
        kind: workload.kind.to_string(),
        name: workload.name.clone(),
        namespace: None,
    }
}

/// Returns a user's text for a field that can have expressions, so that it stays text.
fn escape(text: &str) -> String {
    text.replace("${", "$${")
}

fn watch(ResourceRef { api_version, kind, name, .. }: ResourceRef) -> ResourceMonitor {
    ResourceMonitor { api_version, kind, name: Some(name), ..ResourceMonitor::default() }
}
