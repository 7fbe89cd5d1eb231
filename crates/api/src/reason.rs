//! Reasons of conditions, runs, steps and injections.
//!
//! Dashboards, GitOps health checks and scripts compare their names, so these change only with the API version.

use std::{borrow::Cow, fmt, ops::Deref};

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::text;

/// Declares each reason with its description, its name and, if a user can act, the fix in Markdown.
macro_rules! reasons {
    ($($(#[doc = $doc:literal])+ $variant:ident = $name:literal $(, $fix:literal)?;)+) => {
        /// Machine-readable cause of a state. It is stored as its name in CamelCase.
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(from = "String", into = "String")]
        pub enum Reason {
            /// The state needs no reason.
            #[default]
            None,
            $($(#[doc = $doc])+ $variant,)+
            /// A reason of Kubernetes or of another release. [`From`] creates it, and limits its length.
            Other(String),
        }

        impl Reason {
            /// Name and description of each reason that the operator defines.
            pub const ALL: &[(&str, &str)] = &[$(($name, concat!($($doc),+))),+];

            /// Returns the name.
            pub fn as_str(&self) -> &str {
                match self {
                    Self::None => "",
                    $(Self::$variant => $name,)+
                    Self::Other(name) => name,
                }
            }

            /// Returns what a user can do, in Markdown. Links start from `docs/reference`.
            pub const fn fix(&self) -> Option<&'static str> {
                match self {
                    $($(Self::$variant => Some($fix),)?)+
                    _ => None,
                }
            }
        }

        impl From<&str> for Reason {
            fn from(name: &str) -> Self {
                match name {
                    "" => Self::None,
                    $($name => Self::$variant,)+
                    other => Self::Other(text::cut(other, text::REASON)),
                }
            }
        }
    };
}

reasons! {
    /// The run was not reconciled yet.
    Pending = "Pending";
    /// The API server validates the spec in a dry run.
    Validating = "Validating";
    /// The run is executing its setup or cycles, or a search waits for its run.
    Running = "Running";
    /// `spec.suspend` is set.
    Suspended = "Suspended", "Use `kubectl soak resume`, or set `spec.suspend` to `false`";
    /// A cycle has failed, and its objects stay for inspection because of `spec.holdOnFailure`.
    HeldOnFailure = "HeldOnFailure", "Inspect the objects, and then use `kubectl soak resume`";
    /// The run has met its criteria.
    CriteriaMet = "CriteriaMet";
    /// More cycles failed than the failure policy allows.
    FailurePolicyExceeded = "FailurePolicyExceeded", "Read the failure of the last cycle in the message";
    /// The run has not met its criteria.
    CriteriaNotMet = "CriteriaNotMet", "Read the findings with `kubectl soak get`. Each has its own fix";
    /// There is not enough data for a verdict, or no cycle has tested a required fault.
    Inconclusive = "Inconclusive", "Follow the fix of each gap that `kubectl soak get` prints, and rerun the run";
    /// The run is inconclusive only because no comparable earlier run exists. Later runs of the schedule use it as their baseline.
    NoBaseline = "NoBaseline", "Nothing. The next run is compared with this one";
    /// The run in `criteria.baseline` can't be read or is not comparable.
    BaselineUnusable = "BaselineUnusable", "Name a finished run with the same spec whose records still exist";
    /// The run was active for longer than its `activeDeadline`, or a background pod or Job for longer than its `activeDeadlineSeconds`.
    DeadlineExceeded = "DeadlineExceeded", "Increase that deadline, or shorten the work";
    /// `spec.abort` was set.
    Aborted = "Aborted";
    /// The object is being deleted, or another client has deleted it.
    Deleted = "Deleted";
    /// The setup failed, so no cycle started.
    SetupFailed = "SetupFailed", "Correct the step that the message names, and rerun the run";
    /// The cleanup failed, so changes by the run may remain.
    CleanupFailed = "CleanupFailed", "After a failed cleanup, check whether objects remain";
    /// The API server accepted the spec in a dry run.
    DryRunSucceeded = "DryRunSucceeded";
    /// The spec is invalid. The message names the field.
    InvalidSpec = "InvalidSpec", "Correct the field, and change `rerunToken`";
    /// The service account lacks a permission. The message names the verb and the resource.
    PermissionDenied = "PermissionDenied", "Create a Role and a RoleBinding, or a ClusterRole and a ClusterRoleBinding for a permission in the whole cluster. The run continues if you do so within 5 minutes";
    /// A required object, such as a namespace or service account, does not exist.
    NotFound = "NotFound", "Create it within 5 minutes, or correct its name";
    /// The spec was changed while the run was active, or the template while a search was active.
    SpecChanged = "SpecChanged", "To run the new spec, change `rerunToken`";
    /// The test environment failed, not the system under test.
    InfrastructureError = "InfrastructureError", "Correct the error that the message names";
    /// A newer version of the operator has written the state of a run.
    CheckpointNewer = "CheckpointNewer", "Upgrade the operator";
    /// The state of a run is missing or damaged.
    CheckpointUnreadable = "CheckpointUnreadable", "Delete the objects with the label `soak.dev/run-uid`, and change `rerunToken`";
    /// The operator is connecting to a cluster.
    Connecting = "Connecting";
    /// A cluster does not respond, or rejects the credentials.
    ClusterUnreachable = "ClusterUnreachable", "Read `status.clusters`. The kubeconfig must [contain the credentials](../how-to/use-two-clusters.md#connect-the-other-cluster)";
    /// Another run holds the mutex in `spec.mutex`.
    WaitingForMutex = "WaitingForMutex", "Wait, or abort the other run";
    /// Pods of the previous run attempt are still terminating.
    WaitingForPods = "WaitingForPods", "Wait, or reduce `terminationGracePeriodSeconds`";
    /// The result of a step that must not be repeated is lost.
    ResultUnknown = "ResultUnknown", "Add `retry` if the request can be repeated. If the operator didn't restart or lose its connection, check whether [two releases](../how-to/install.md#install-a-second-release) watch the namespace";
    /// No step of a cycle ran, because `when` was false or the list of a `forEach` was empty. Background steps don't count. The cycle is inconclusive.
    AllStepsSkipped = "AllStepsSkipped", "Check the `when` conditions and the list of `forEach`. If this is normal, set `minSuccessRate`";
    /// A step has failed or an alert has fired after a signal of an inspector that the program handles itself. The cycle is inconclusive.
    DisturbedByInspector = "DisturbedByInspector", "Set `podLeaks.forceCollections` to `false`, or start Node.js with `--inspect`";
    /// A load didn't recover or a probe failed while other programs starved the pods. The cycle is inconclusive.
    BusyNode = "BusyNode", "Repeat the run on a node with idle CPU, or raise the CPU requests of the pods";
    /// A load didn't recover, and new pods had the same symptom. The cycle is inconclusive.
    OutsideCause = "OutsideCause", "Check the dependencies of the service and its network, and repeat the run";
    /// The operator can't plan `spec.test` for the workload as it is, so the run has no verdict.
    TestRefused = "TestRefused", "Follow the message, and rerun the run";
    /// A step was stopped before it finished.
    Stopped = "Stopped";
    /// The outputs of a step are invalid or too large.
    InvalidOutput = "InvalidOutput", "Write one JSON object of numbers, booleans and strings";
    /// A time limit was exceeded.
    Timeout = "Timeout", "Increase `timeout`, or correct the condition";
    /// An alert is firing, or has failed a cycle or the run.
    AlertFiring = "AlertFiring", "Read the message, or the alerts in the report";
    /// No alert is firing.
    NoAlertsFiring = "NoAlertsFiring";
    /// A monitor can't be evaluated. The alert about this has the same name.
    MonitorFailed = "MonitorFailed", "Correct the query, the address or the permission that the message names";
    /// All records are in the object store.
    RecordsStored = "RecordsStored";
    /// The object store does not accept records. They are stored in ConfigMaps until it recovers.
    StoreUnavailable = "StoreUnavailable", "Correct the error in the message. The operator then moves the records to the store";
    /// An injection or schedule waits for its next scheduled time.
    Scheduled = "Scheduled";
    /// The kill switch is on, or the operator has not read it yet. Active faults are reverted, and no new ones are injected.
    Halted = "Halted", "Delete the ConfigMap `soak-kill-switch` in the operator's namespace. If it doesn't exist, check that the operator can list and watch ConfigMaps there";
    /// An injection belongs to a run, but the step attempt that created it is not active.
    StepNotActive = "StepNotActive", "Delete the injection, or remove its `metadata.ownerReferences` to inject the fault without the run";
    /// An injection was skipped, because it was due in one of its `forbiddenTimes`.
    ForbiddenTime = "ForbiddenTime";
    /// No object matches the target of an injection.
    NoMatchingTarget = "NoMatchingTarget", "Check the namespace and the labels. If this is normal, set `onNoTarget: Skip`";
    /// An injection, or the run of a schedule, did not start in time.
    StartingDeadlineExceeded = "StartingDeadlineExceeded", "Read the message for the last error";
    /// The fault is being injected.
    Injecting = "Injecting";
    /// The fault could not be injected in time.
    InjectionTimeout = "InjectionTimeout", "Read the message for the last error";
    /// The fault is active.
    Injected = "Injected";
    /// The fault was created, but nothing confirms that it has an effect.
    EffectUnverified = "EffectUnverified", "See [network policies](fault-behavior.md#network-policies)";
    /// An injection ended without injecting its fault.
    NotInjected = "NotInjected", "Read the message of the injection for the cause";
    /// The fault is being reverted.
    Reverting = "Reverting";
    /// The fault has ended, but the system has not recovered yet.
    Recovering = "Recovering";
    /// The fault was reverted, and the system has recovered.
    Recovered = "Recovered";
    /// The system did not recover from the fault in time.
    NotRecovered = "NotRecovered", "Check the system, or increase `recovery.timeout`";
    /// The fault has not tested the system: the condition in `effect` never became true, no packet of the peers or no client arrived, or a
    /// peer was replaced, which makes the cycle inconclusive; or the cluster ignores NetworkPolicies, which fails the injection.
    NoEffect = "NoEffect", "Check the target, the peers and the condition in `effect`, or use `mode: Node`";
    /// The operator can't confirm that a background fault overlapped a foreground step, so the cycle has not tested the fault.
    NoOverlap = "NoOverlap", "Let the fault or the foreground step last longer";
    /// The limits of the administrator don't allow the injection.
    DeniedByPolicy = "DeniedByPolicy", "`kubectl label namespace NAMESPACE soak.dev/injection=allowed`, or select fewer targets";
    /// Another injection affects the same target, or another client has changed the object at the same time.
    Conflict = "Conflict", "Wait. If the injection has failed, select a target that no other injection has created. It also fails if the operator restarts just as it finds the conflict; then create the injection again";
    /// The maximum number of injections, or of runs of a schedule, is active.
    TooManyActive = "TooManyActive", "Wait until another one has ended, or ask an administrator to raise the chart value `injections.maxActive`. For a schedule, abort some of its runs";
    /// The API server would reject the previous value of a field that the fault changes, or the fault would destroy data.
    Irreversible = "Irreversible", "Follow the advice in the message. If the fault patches a pod, patch the pod's workload instead";
    /// The fault would not change its target.
    NoChange = "NoChange", "Choose other values";
    /// The cron expression or the time zone is invalid, or the schedule never matches a date.
    InvalidSchedule = "InvalidSchedule", "Correct the field in the message";
    /// A scheduled run waits until an active run has finished.
    WaitingForRun = "WaitingForRun", "Set [`concurrencyPolicy`](schedules.md#if-the-previous-run-is-still-active)";
    /// A scheduled run replaces the active ones, which are aborted.
    RunReplaced = "RunReplaced";
    /// A search has answered its question.
    Answered = "Answered";
    /// Both ends of a search behave the same, so it has no answer.
    NoDifference = "NoDifference", "Widen the range, or make the failure more frequent";
    /// A search has reached `maxRuns` or `maxDuration`. The message has what is known so far.
    BudgetSpent = "BudgetSpent", "Create a search with a larger budget, or with the narrower range in the message";
    /// Three runs in a row had no result for a candidate that a search needs.
    Untestable = "Untestable", "Correct the error that the message names, and create the search again";
    /// The template is valid, so runs can use it.
    Valid = "Valid";
    /// Another object has the name of the object to create.
    AlreadyExists = "AlreadyExists", "Leave out `metadata.name` in a `resource` step";
    /// The operator fails to revert a fault, and continues to try. The message says why.
    RevertFailed = "RevertFailed", "Read the message. The injection ends when the field has another value or the target is deleted";
    /// A fault can't be reverted, so it remains on its target. The message says why.
    LeftBehind = "LeftBehind", "Restore the old values from `status.journal`, and then delete the injection";
    /// Another client changed the target before the fault was injected, or reverted any part of the fault before its deadline.
    TargetModified = "TargetModified", "[Exclude the field](../how-to/use-gitops.md#keep-faults-from-being-reverted) from the other tool";
    /// The API server or an admission webhook does not respond, or is overloaded.
    ServerUnavailable = "ServerUnavailable", "Wait. If it lasts, check the API server and the webhook that the message names";
    /// The API server has returned an unexpected error.
    ServerError = "ServerError", "Read the message, and then the log of the API server";
    /// The operator can't act as the service account, because the namespace is not in `rbac.tenantNamespaces` of the chart.
    ImpersonationDenied = "ImpersonationDenied", "[Allow runs in the namespace](../how-to/install.md#allow-runs-in-another-namespace)";
    /// The service account of a pod does not exist.
    ServiceAccountNotFound = "ServiceAccountNotFound", "Create the service account, or correct its name";
    /// The request exceeds a `ResourceQuota`.
    QuotaExceeded = "QuotaExceeded", "Increase the quota or `pendingTimeout`, or reduce `resources.requests`";
    /// The namespace is being deleted.
    NamespaceTerminating = "NamespaceTerminating", "Wait until the namespace is deleted, and create it again";
    /// The Pod Security level of the namespace does not allow the pod.
    PodSecurity = "PodSecurity", "Set the [security context](../explanation/security.md#pods-of-steps) of the step";
    /// An admission webhook or policy has rejected the object.
    AdmissionDenied = "AdmissionDenied", "Set the [security context](../explanation/security.md#pods-of-steps) of the step";
    /// A required admission webhook does not respond.
    WebhookUnavailable = "WebhookUnavailable", "Repair the webhook that the message names, or exclude the namespace from it";
    /// The object, or a field of the step, is invalid.
    Invalid = "Invalid", "Correct the field that the message names";
    /// An expression can't be evaluated, or returns a value of the wrong type.
    InvalidExpression = "InvalidExpression", "The message lists the values that exist. See [Missing values](expressions.md#missing-values)";
    /// The cluster responds.
    Reachable = "Reachable";
    /// The API server of the cluster does not respond.
    Unreachable = "Unreachable", "Check the address in the kubeconfig, and that the pods of the operator can reach it";
    /// The API server of the cluster rejects the credentials in the kubeconfig.
    Unauthorized = "Unauthorized", "Put current credentials into the Secret with the kubeconfig";
    /// The Secret with the kubeconfig does not exist.
    SecretNotFound = "SecretNotFound", "Create the Secret in the namespace of the run";
    /// The Secret has no valid kubeconfig, or no valid URL for notifications.
    SecretInvalid = "SecretInvalid", "Correct the key of the Secret that the message names";
    /// The container exited with a code other than 0.
    NonZeroExit = "NonZeroExit", "Read the log of the step in the report";
    /// The container exceeded its memory limit.
    OomKilled = "OOMKilled", "Increase `resources.limits.memory` of the step";
    /// The container runtime could not start the container, for example because its command does not exist.
    StartError = "StartError", "Check that the image has the command, and that its user may execute it";
    /// An init container failed.
    InitContainerFailed = "InitContainerFailed", "Read the logs of that time with `kubectl soak logs --failed`";
    /// The pod was created.
    Created = "Created";
    /// The init containers of the pod are running.
    Initializing = "Initializing";
    /// The pod has a node, but its container is not running yet.
    Starting = "Starting", "Create the volumes that the message names. If the image is large, increase `pendingTimeout`";
    /// The image of the pod can't be pulled.
    ImagePullBackOff = "ImagePullBackOff", "Check the name of the image and the `imagePullSecrets` of the service account";
    /// The name of the image is invalid.
    InvalidImageName = "InvalidImageName", "Check the name of the image and the `imagePullSecrets` of the service account";
    /// The image is not on the node, and the pull policy is `Never`.
    ErrImageNeverPull = "ErrImageNeverPull", "Check the name of the image and the `imagePullSecrets` of the service account";
    /// The pod refers to a Secret or ConfigMap that does not exist.
    CreateContainerConfigError = "CreateContainerConfigError", "Create it, for example in the setup";
    /// The container runtime could not create the container.
    CreateContainerError = "CreateContainerError", "Correct the command or the volume that the message names";
    /// The container runtime could not run the container.
    RunContainerError = "RunContainerError", "Correct the command or the volume that the message names";
    /// No node has room for the pod.
    Unschedulable = "Unschedulable", "Reduce `resources.requests`, or increase `pendingTimeout` if nodes are added automatically";
    /// The node or another client evicted the pod.
    Evicted = "Evicted", "Add `retry: {limit: 2, when: failure.transient}`";
    /// A pod with a higher priority took the place of the pod.
    Preempted = "Preempted", "Add `retry: {limit: 2, when: failure.transient}`";
    /// The node of the pod does not respond, or can't find the containers of the pod.
    NodeLost = "NodeLost", "Add `retry: {limit: 2, when: failure.transient}`";
    /// The node of the pod was shut down.
    NodeShutdown = "NodeShutdown", "Add `retry: {limit: 2, when: failure.transient}`";
    /// The node rejected the pod.
    NodeRefused = "NodeRefused", "Add `retry: {limit: 2, when: failure.transient}`";
    /// Another client deleted the pod.
    PodDeleted = "PodDeleted", "Check whether a fault or a cleanup script selects the pods of steps";
    /// The pod failed without a reason from Kubernetes.
    PodFailed = "PodFailed", "Read the logs of that time with `kubectl soak logs --failed`";
    /// The Job failed without a reason from Kubernetes. With one, such as `BackoffLimitExceeded`, the step has that reason.
    JobFailed = "JobFailed", "Read the logs of that time with `kubectl soak logs --failed`";
    /// Another field manager owns a field that an `apply` step sets.
    ApplyConflict = "ApplyConflict", "Leave the field out of the step, or set `force: true` to take it over";
    /// A condition of an `assert` step is false.
    AssertionFailed = "AssertionFailed", "Read the logs of that time with `kubectl soak logs --failed`";
    /// The failure condition of a step or fault is true.
    ConditionFailed = "ConditionFailed", "The system did not behave as expected";
    /// The server can't be reached.
    ConnectionFailed = "ConnectionFailed", "Try the URL from a pod in the operator's namespace";
    /// The connection to the server was interrupted.
    RequestFailed = "RequestFailed", "Add `retry` if the request can be repeated";
    /// The response of the server does not meet the success condition.
    UnexpectedResponse = "UnexpectedResponse", "Try the URL from a pod in the operator's namespace";
    /// The address of the server is in a denied network.
    AddressForbidden = "AddressForbidden", "Use a `pod` step, or ask for an [exception](../explanation/security.md#networks-that-tenants-can-reach)";
    /// The namespace uses its share of the operator's memory, so the response can't be read.
    OutOfMemory = "OutOfMemory", "Request smaller responses, or ask an administrator to raise the [memory of the operator](limits.md#memory)";
    /// The injection of an `inject` step failed. The message has the reason.
    InjectionFailed = "InjectionFailed", "Follow the fix for the reason in the message";
    /// No object responds to the probe that selects targets.
    ProbeFailed = "ProbeFailed", "Check the port and the path of the probe, and that the objects are ready";
    /// The phase ended before the condition of a background step was true, or before the step was ready again after a retry.
    Unfinished = "Unfinished", "Move it to the end of the phase without `background`, or use a [monitor](monitors.md)";
    /// A step did not stop within five minutes.
    StopTimeout = "StopTimeout", "Let the program [handle SIGTERM](step-behavior.md#background-steps)";
    /// The operator crashed before it could start a step attempt. The next attempt follows.
    AttemptLost = "AttemptLost";
    /// A load can't start, its first requests or its script have failed, or it has reached `stopAtFailureRate` or `abortOnFail`. The message has the cause.
    LoadFailed = "LoadFailed", "Correct the cause in the message. `kubectl logs -l soak.dev/load=NAME` has the output of the load";
    /// The run has too many tracked objects.
    TooManyObjects = "TooManyObjects", "Set `deleteAfter: Phase` or `Cycle`";
}

impl From<String> for Reason {
    fn from(name: String) -> Self {
        name.as_str().into()
    }
}

impl From<&Self> for Reason {
    fn from(reason: &Self) -> Self {
        reason.clone()
    }
}

impl From<Reason> for String {
    fn from(reason: Reason) -> Self {
        reason.as_str().to_owned()
    }
}

impl Deref for Reason {
    type Target = str;

    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self)
    }
}

impl PartialEq<str> for Reason {
    fn eq(&self, name: &str) -> bool {
        self.as_str() == name
    }
}

impl PartialEq<&str> for Reason {
    fn eq(&self, name: &&str) -> bool {
        self.as_str() == *name
    }
}

impl JsonSchema for Reason {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Reason".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        String::json_schema(generator)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_is_stored_as_its_name() {
        let names = Reason::ALL.iter().map(|(name, _)| (*name, false)).chain([("", false), ("OutOfcpu", true)]);
        for (name, is_other) in names {
            let reason: Reason = serde_json::from_value(name.into()).unwrap();
            assert_eq!(matches!(reason, Reason::Other(_)), is_other, "{name}");
            assert_eq!(serde_json::to_value(reason).unwrap(), name);
        }
    }
}
