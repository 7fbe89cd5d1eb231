//! `inject`: creates a failure injection and waits until it has finished.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Behavior, Conditions, CreatedObject, DeleteAfter, Runner, StepSpec, StopBehavior, schema};
use crate::names::{GROUP, VERSION};

/// Fault to inject. If the step is stopped, the fault is reverted immediately.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct InjectStep {
    /// Role or cluster on which the fault is injected. Defaults to the operator's cluster. The `FailureInjection` itself is always created
    /// in the namespace of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    pub cluster: Option<String>,
    /// Spec of the `FailureInjection`. `serviceAccountName` defaults to that of the run. Write expressions that only the injection can
    /// evaluate with two dollar signs, as in `$${object.status.podIP}`.
    #[schemars(schema_with = "schema::object")]
    pub template: Value,
}

impl InjectStep {
    /// Name of the output with the recovery time. The output is missing if the system has not recovered.
    pub const TIME_TO_RECOVER: &str = "timeToRecoverSeconds";
    /// Name of the output with the time until the load in `recovery.load` has recovered. It is missing if the load has not.
    pub const LOAD_RECOVERY: &str = "loadRecoverySeconds";
    /// Name of the output with the number of target pods that are not ready, for a step that waits for a load.
    pub const UNREADY_TARGETS: &str = "unreadyTargets";
    /// Name of the output that says what was still wrong with a load that has not recovered.
    pub const LOAD_SYMPTOM: &str = "loadSymptom";
    /// Output that is true if other programs starved the pods while a load didn't recover.
    pub const BUSY_NODE: &str = "busyNode";
    /// Name of the output with the names of the target pods, separated by commas. It is missing if they are many.
    pub const TARGET_PODS: &str = "targetPods";
    /// Name of the output with the number of clients of a `clients` fault.
    pub const CLIENTS: &str = "clients";
    /// Name of the output with the time from which the step has waited for the inspectors of a search for residues.
    pub const RECOVERED_AT: &str = "recoveredAt";
    /// Name of the output with the largest number of objects of one class that a JVM has gained with the fault.
    pub const LEFT_OBJECTS: &str = "leftObjects";
    /// Name of the output with the start of the fault.
    pub const INJECTED_AT: &str = "injectedAt";
    /// Name of the output with the end of a fault that lasts until it is reverted.
    pub const REVERTED_AT: &str = "revertedAt";
    /// Name of the output that says whether the condition in `effect` became true, and whether a `network` fault saw a packet.
    pub const HAD_EFFECT: &str = "hadEffect";
    /// Name of the output that says how the fault has done less than its spec says.
    pub const SHORTFALL: &str = "shortfall";
    /// Name of the output with the peers that a `network` fault has affected.
    pub const PEERS: &str = "peers";
    /// Name of the output with the number of dead connections on which the targets have waited until the end of the fault.
    pub const HUNG_CONNECTIONS: &str = "hungConnections";
    /// Output that is true if the requests use the dependency of an examined outage, and have succeeded without it.
    pub const OPTIONAL: &str = "optionalDependency";
    /// Name of the output with the latest start of a container of the targets of a crash. It is missing unless all of them run.
    pub const CONTAINER_STARTED_AT: &str = "containerStartedAt";
    /// Name of the output with the time from the start to the end of the fault.
    pub const ACTIVE_SECONDS: &str = "activeSeconds";
    /// Name of the output with the number of faults that an entry with an `interval` has injected.
    pub const INJECTIONS: &str = "injections";

    /// Returns the manifest of the injection without its name.
    pub fn manifest(&self) -> Value {
        let mut manifest =
            json!({"apiVersion": format!("{GROUP}/{VERSION}"), "kind": "FailureInjection", "spec": self.template});
        // A stored run can have an old field whose value was an expression.
        crate::stored::upgrade_object(&mut manifest);
        manifest
    }
}

impl StepSpec for InjectStep {
    const BEHAVIOR: Behavior = Behavior::workload(Runner::ApiServer, StopBehavior::Revert);

    fn injection(&self) -> Option<&Value> {
        Some(&self.template)
    }

    fn conditions(&self) -> Conditions<'_> {
        Conditions::for_outputs("object")
    }

    fn templates(&self) -> Value {
        json!({"template": self.template})
    }

    fn cluster(&self) -> Option<&str> {
        self.cluster.as_deref()
    }

    fn runs_on_operator_cluster(&self) -> bool {
        true
    }

    fn created_object(&self) -> Option<CreatedObject> {
        // The template has neither a name nor a namespace.
        let head = json!({"apiVersion": format!("{GROUP}/{VERSION}"), "kind": "FailureInjection"});
        Some(CreatedObject::by_manifest(&head, DeleteAfter::Cycle, true))
    }
}
