//! Names that other tools use: labels, annotations, field managers, condition types and reasons.
//!
//! Dashboards, GitOps health checks and scripts compare these names, so they change only with the API version.

/// Declares constants, and lists them with their descriptions in `ALL` for the reference and the tests of releases.
macro_rules! documented {
    ($($(#[doc = $doc:literal])+ pub const $name:ident: &str = $value:expr;)+) => {
        $($(#[doc = $doc])+ pub const $name: &str = $value;)+

        /// Value and description of each constant in this module.
        pub const ALL: &[(&str, &str)] = &[$(($name, concat!($($doc),+))),+];
    };
}

/// API group of all resources.
pub const GROUP: &str = "soak.dev";
/// API version that is served and stored.
pub const VERSION: &str = "v1alpha1";
/// Field manager for changes that the operator makes for itself. Changes that a spec requests have [`RUN_FIELD_MANAGER`].
pub const OPERATOR_FIELD_MANAGER: &str = "soak-operator";
/// Field manager for changes that a spec requests.
pub const RUN_FIELD_MANAGER: &str = "soak-run";
/// Finalizer of runs and injections. The operator removes it after the cleanup, or after the fault is reverted.
pub const FINALIZER: &str = "soak.dev/cleanup";

/// Sidecar that prints the artifacts of a pod step.
pub const ARTIFACTS_CONTAINER: &str = "soak-artifacts";

/// Labels and annotations.
pub mod label {
    documented! {
        /// Name of the run.
        pub const RUN: &str = "soak.dev/run";
        /// UID of the run. It distinguishes runs with the same name.
        pub const RUN_UID: &str = "soak.dev/run-uid";
        /// Number of the run attempt.
        pub const RUN_ATTEMPT: &str = "soak.dev/run-attempt";
        /// Number of the cycle. Zero for the setup and the cleanup.
        pub const CYCLE: &str = "soak.dev/cycle";
        /// Name of the phase.
        pub const PHASE: &str = "soak.dev/phase";
        /// Name of the step, or `group.member`.
        pub const STEP: &str = "soak.dev/step";
        /// Number of the step attempt, starting at 1.
        pub const STEP_ATTEMPT: &str = "soak.dev/step-attempt";
        /// Name of the load that a worker pod sends.
        pub const LOAD: &str = "soak.dev/load";
        /// Number of a worker pod among all workers of the run attempt, starting at 1.
        pub const WORKER: &str = "soak.dev/worker";
        /// UID of the injection that created the object.
        pub const INJECTION_UID: &str = "soak.dev/injection-uid";
        /// Type of the record in a ConfigMap, such as `cycle` or `summary`.
        pub const RECORD: &str = "soak.dev/record";
        /// Outcome in a record.
        pub const OUTCOME: &str = "soak.dev/outcome";
        /// Recommended Kubernetes label for the tool that manages the object.
        pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
        /// Annotation with the digest of a record, such as `sha256:…`.
        pub const DIGEST: &str = "soak.dev/digest";
        /// Annotation with the UID of the run that created the object. Objects that a run only changed don't have it.
        pub const CREATED_BY: &str = "soak.dev/created-by-run";
        /// Annotation of a run with the commit of its manifest. Users or GitOps tools set it.
        pub const GIT_COMMIT: &str = "soak.dev/git-commit";
        /// Annotation of a run with the user or tool that requested it. The creator of the run sets it.
        pub const REQUESTED_BY: &str = "soak.dev/requested-by";
        /// Name of the schedule that created the run.
        pub const SCHEDULE: &str = "soak.dev/schedule";
        /// Annotation with the value `Never` on the object of a `resource` step that the run doesn't delete.
        pub const DELETE_AFTER: &str = "soak.dev/delete-after";
        /// Annotation of a run with its scheduled time.
        pub const SCHEDULED_AT: &str = "soak.dev/scheduled-at";
        /// Annotation on the NetworkPolicy of an injection with the reason why the effect is not verified.
        pub const UNVERIFIED: &str = "soak.dev/unverified";
        /// Annotation of a pod with the names of the containers in its manifest, separated by commas. Admission webhooks can add others.
        pub const CONTAINERS: &str = "soak.dev/containers";
        /// Prefix of the annotations that contain the files of a pod step.
        pub const FILE_PREFIX: &str = "files.soak.dev/";
    }
}

/// Condition types.
pub mod condition_type {
    documented! {
        /// Condition of a run: `Unknown` while the run is active, then `True` or `False`.
        pub const SUCCEEDED: &str = "Succeeded";
        /// Condition of a run: `True` after the run has finished, with any verdict.
        pub const COMPLETED: &str = "Completed";
        /// Condition of a run: `True` until the run starts.
        pub const RECONCILING: &str = "Reconciling";
        /// Condition of a run: `True` if the run has failed or is inconclusive, or has made no progress for a minute, for example because of
        /// a quota.
        /// Condition of an injection: `True` while its fault can't be reverted.
        pub const STALLED: &str = "Stalled";
        /// Condition of a run: `True` while one of its alerts is firing.
        pub const ALERTING: &str = "Alerting";
        /// Condition of a run with an object store: `False` while records are not in the store.
        pub const RECORDS_STORED: &str = "RecordsStored";
        /// Condition of an injection: `False` after it has failed. Condition of a schedule or template: `False` if it can't be used.
        pub const READY: &str = "Ready";
        /// Condition of an injection: `True` after the fault was active on all targets.
        pub const INJECTED: &str = "Injected";
        /// Condition of an injection: `True` after the fault was reverted and the system has recovered.
        pub const RECOVERED: &str = "Recovered";
    }
}

/// Reasons of conditions, runs, steps and injections.
pub mod reason {
    documented! {
        /// The run was not reconciled yet.
        pub const PENDING: &str = "Pending";
        /// The API server validates the spec in a dry run.
        pub const VALIDATING: &str = "Validating";
        /// The run is executing its setup or cycles.
        pub const RUNNING: &str = "Running";
        /// `spec.suspend` is set.
        pub const SUSPENDED: &str = "Suspended";
        /// A cycle has failed, and its objects stay for inspection because of `spec.holdOnFailure`.
        pub const HELD_ON_FAILURE: &str = "HeldOnFailure";
        /// The run has met its criteria.
        pub const CRITERIA_MET: &str = "CriteriaMet";
        /// More cycles failed than the failure policy allows.
        pub const FAILURE_POLICY_EXCEEDED: &str = "FailurePolicyExceeded";
        /// The run has not met its criteria.
        pub const CRITERIA_NOT_MET: &str = "CriteriaNotMet";
        /// There is not enough data for a verdict, or no cycle has tested a required fault.
        pub const INCONCLUSIVE: &str = "Inconclusive";
        /// The run is inconclusive only because no comparable earlier run exists. Later runs of the schedule use it as their baseline.
        pub const NO_BASELINE: &str = "NoBaseline";
        /// The run in `criteria.baseline` can't be read or is not comparable.
        pub const BASELINE_UNUSABLE: &str = "BaselineUnusable";
        /// The run was active for longer than its `activeDeadline`, or a background pod or Job for longer than its `activeDeadlineSeconds`.
        pub const DEADLINE_EXCEEDED: &str = "DeadlineExceeded";
        /// `spec.abort` was set.
        pub const ABORTED: &str = "Aborted";
        /// The object is being deleted, or another client has deleted it.
        pub const DELETED: &str = "Deleted";
        /// The setup failed, so no cycle started.
        pub const SETUP_FAILED: &str = "SetupFailed";
        /// The cleanup failed, so changes by the run may remain.
        pub const CLEANUP_FAILED: &str = "CleanupFailed";
        /// The API server accepted the spec in a dry run.
        pub const DRY_RUN_SUCCEEDED: &str = "DryRunSucceeded";
        /// The spec is invalid. The message names the field.
        pub const INVALID_SPEC: &str = "InvalidSpec";
        /// The service account lacks a permission. The message names the verb and the resource.
        pub const PERMISSION_DENIED: &str = "PermissionDenied";
        /// A required object, such as a namespace or service account, does not exist.
        pub const NOT_FOUND: &str = "NotFound";
        /// The spec was changed while the run was active.
        pub const SPEC_CHANGED: &str = "SpecChanged";
        /// The test environment failed, not the system under test.
        pub const INFRASTRUCTURE_ERROR: &str = "InfrastructureError";
        /// A newer version of the operator has written the state of a run.
        pub const CHECKPOINT_NEWER: &str = "CheckpointNewer";
        /// The state of a run is missing or damaged.
        pub const CHECKPOINT_UNREADABLE: &str = "CheckpointUnreadable";
        /// The operator is connecting to a cluster.
        pub const CONNECTING: &str = "Connecting";
        /// A cluster does not respond, or rejects the credentials.
        pub const CLUSTER_UNREACHABLE: &str = "ClusterUnreachable";
        /// Another run holds the mutex in `spec.mutex`.
        pub const WAITING_FOR_MUTEX: &str = "WaitingForMutex";
        /// Pods of the previous run attempt are still terminating.
        pub const WAITING_FOR_PODS: &str = "WaitingForPods";
        /// The result of a step that must not be repeated is lost.
        pub const RESULT_UNKNOWN: &str = "ResultUnknown";
        /// No step of a cycle ran, because `when` was false or the list of a `forEach` was empty. Background steps don't count. The cycle is inconclusive.
        pub const ALL_STEPS_SKIPPED: &str = "AllStepsSkipped";
        /// A step was stopped before it finished.
        pub const STOPPED: &str = "Stopped";
        /// The outputs of a step are invalid or too large.
        pub const INVALID_OUTPUT: &str = "InvalidOutput";
        /// A time limit was exceeded.
        pub const TIMEOUT: &str = "Timeout";
        /// An alert is firing, or has failed a cycle or the run.
        pub const ALERT_FIRING: &str = "AlertFiring";
        /// No alert is firing.
        pub const NO_ALERTS_FIRING: &str = "NoAlertsFiring";
        /// A monitor can't be evaluated. The alert about this has the same name.
        pub const MONITOR_FAILED: &str = "MonitorFailed";
        /// All records are in the object store.
        pub const RECORDS_STORED: &str = "RecordsStored";
        /// The object store does not accept records. They are stored in ConfigMaps until it recovers.
        pub const STORE_UNAVAILABLE: &str = "StoreUnavailable";
        /// An injection or schedule waits for its next scheduled time.
        pub const SCHEDULED: &str = "Scheduled";
        /// The kill switch is on, or the operator has not read it yet. Active faults are reverted, and no new ones are injected.
        pub const HALTED: &str = "Halted";
        /// An injection belongs to a run, but the step attempt that created it is not active.
        pub const STEP_NOT_ACTIVE: &str = "StepNotActive";
        /// No object matches the target of an injection.
        pub const NO_MATCHING_TARGET: &str = "NoMatchingTarget";
        /// An injection, or the run of a schedule, did not start in time.
        pub const STARTING_DEADLINE_EXCEEDED: &str = "StartingDeadlineExceeded";
        /// The fault is being injected.
        pub const INJECTING: &str = "Injecting";
        /// The fault could not be injected in time.
        pub const INJECTION_TIMEOUT: &str = "InjectionTimeout";
        /// The fault is active.
        pub const INJECTED: &str = "Injected";
        /// The fault was created, but nothing confirms that it has an effect.
        pub const EFFECT_UNVERIFIED: &str = "EffectUnverified";
        /// An injection ended without injecting its fault.
        pub const NOT_INJECTED: &str = "NotInjected";
        /// The fault is being reverted.
        pub const REVERTING: &str = "Reverting";
        /// The fault has ended, but the system has not recovered yet.
        pub const RECOVERING: &str = "Recovering";
        /// The fault was reverted, and the system has recovered.
        pub const RECOVERED: &str = "Recovered";
        /// The system did not recover from the fault in time.
        pub const NOT_RECOVERED: &str = "NotRecovered";
        /// The condition in `effect` never became true, so the fault has not tested the system. Its cycle is inconclusive.
        pub const NO_EFFECT: &str = "NoEffect";
        /// The operator can't confirm that a background fault overlapped a foreground step, so the cycle has not tested the fault.
        pub const NO_OVERLAP: &str = "NoOverlap";
        /// The limits of the administrator don't allow the injection.
        pub const DENIED_BY_POLICY: &str = "DeniedByPolicy";
        /// Another injection affects the same target, or another client has changed the object at the same time.
        pub const CONFLICT: &str = "Conflict";
        /// The maximum number of injections, or of runs of a schedule, is active.
        pub const TOO_MANY_ACTIVE: &str = "TooManyActive";
        /// The API server would reject the previous value of a field that the fault changes, or the fault would destroy data.
        pub const IRREVERSIBLE: &str = "Irreversible";
        /// The fault would not change its target.
        pub const NO_CHANGE: &str = "NoChange";
        /// The cron expression or the time zone is invalid, or the schedule never matches a date.
        pub const INVALID_SCHEDULE: &str = "InvalidSchedule";
        /// A scheduled run waits until an active run has finished.
        pub const WAITING_FOR_RUN: &str = "WaitingForRun";
        /// A scheduled run replaces the active ones, which are aborted.
        pub const RUN_REPLACED: &str = "RunReplaced";
        /// The template is valid, so runs can use it.
        pub const VALID: &str = "Valid";
        /// Another object has the name of the object to create.
        pub const ALREADY_EXISTS: &str = "AlreadyExists";
        /// The operator fails to revert a fault, and continues to try. The message says why.
        pub const REVERT_FAILED: &str = "RevertFailed";
        /// A fault can't be reverted, so it remains on its target. The message says why.
        pub const LEFT_BEHIND: &str = "LeftBehind";
        /// Another client changed the target before the fault was injected, or reverted any part of the fault before its deadline.
        pub const TARGET_MODIFIED: &str = "TargetModified";

        /// The API server or an admission webhook does not respond, or is overloaded.
        pub const SERVER_UNAVAILABLE: &str = "ServerUnavailable";
        /// The API server has returned an unexpected error.
        pub const SERVER_ERROR: &str = "ServerError";
        /// The operator can't act as the service account, because the namespace is not in `rbac.tenantNamespaces` of the chart.
        pub const IMPERSONATION_DENIED: &str = "ImpersonationDenied";
        /// The service account of a pod does not exist.
        pub const SERVICE_ACCOUNT_NOT_FOUND: &str = "ServiceAccountNotFound";
        /// The request exceeds a `ResourceQuota`.
        pub const QUOTA_EXCEEDED: &str = "QuotaExceeded";
        /// The namespace is being deleted.
        pub const NAMESPACE_TERMINATING: &str = "NamespaceTerminating";
        /// The Pod Security level of the namespace does not allow the pod.
        pub const POD_SECURITY: &str = "PodSecurity";
        /// An admission webhook or policy has rejected the object.
        pub const ADMISSION_DENIED: &str = "AdmissionDenied";
        /// A required admission webhook does not respond.
        pub const WEBHOOK_UNAVAILABLE: &str = "WebhookUnavailable";
        /// The object, or a field of the step, is invalid.
        pub const INVALID: &str = "Invalid";
        /// An expression can't be evaluated, or returns a value of the wrong type.
        pub const INVALID_EXPRESSION: &str = "InvalidExpression";

        /// The cluster responds.
        pub const REACHABLE: &str = "Reachable";
        /// The API server of the cluster does not respond.
        pub const UNREACHABLE: &str = "Unreachable";
        /// The API server of the cluster rejects the credentials in the kubeconfig.
        pub const UNAUTHORIZED: &str = "Unauthorized";
        /// The Secret with the kubeconfig does not exist.
        pub const SECRET_NOT_FOUND: &str = "SecretNotFound";
        /// The Secret has no valid kubeconfig, or no valid URL for notifications.
        pub const SECRET_INVALID: &str = "SecretInvalid";

        /// The container exited with a code other than 0.
        pub const NON_ZERO_EXIT: &str = "NonZeroExit";
        /// The container exceeded its memory limit.
        pub const OOM_KILLED: &str = "OOMKilled";
        /// The container runtime could not start the container, for example because its command does not exist.
        pub const START_ERROR: &str = "StartError";
        /// An init container failed.
        pub const INIT_CONTAINER_FAILED: &str = "InitContainerFailed";
        /// The pod was created.
        pub const CREATED: &str = "Created";
        /// The init containers of the pod are running.
        pub const INITIALIZING: &str = "Initializing";
        /// The pod has a node, but its container is not running yet.
        pub const STARTING: &str = "Starting";
        /// The image of the pod can't be pulled.
        pub const IMAGE_PULL_BACK_OFF: &str = "ImagePullBackOff";
        /// The name of the image is invalid.
        pub const INVALID_IMAGE_NAME: &str = "InvalidImageName";
        /// The image is not on the node, and the pull policy is `Never`.
        pub const ERR_IMAGE_NEVER_PULL: &str = "ErrImageNeverPull";
        /// The pod refers to a Secret or ConfigMap that does not exist.
        pub const CREATE_CONTAINER_CONFIG_ERROR: &str = "CreateContainerConfigError";
        /// The container runtime could not create the container.
        pub const CREATE_CONTAINER_ERROR: &str = "CreateContainerError";
        /// The container runtime could not run the container.
        pub const RUN_CONTAINER_ERROR: &str = "RunContainerError";
        /// No node has room for the pod.
        pub const UNSCHEDULABLE: &str = "Unschedulable";
        /// The node or another client evicted the pod.
        pub const EVICTED: &str = "Evicted";
        /// A pod with a higher priority took the place of the pod.
        pub const PREEMPTED: &str = "Preempted";
        /// The node of the pod does not respond, or can't find the containers of the pod.
        pub const NODE_LOST: &str = "NodeLost";
        /// The node of the pod was shut down.
        pub const NODE_SHUTDOWN: &str = "NodeShutdown";
        /// The node rejected the pod.
        pub const NODE_REFUSED: &str = "NodeRefused";
        /// Another client deleted the pod.
        pub const POD_DELETED: &str = "PodDeleted";
        /// The pod failed without a reason from Kubernetes.
        pub const POD_FAILED: &str = "PodFailed";
        /// The Job failed without a reason from Kubernetes. With one, such as `BackoffLimitExceeded`, the step has that reason.
        pub const JOB_FAILED: &str = "JobFailed";

        /// Another field manager owns a field that an `apply` step sets.
        pub const APPLY_CONFLICT: &str = "ApplyConflict";
        /// A condition of an `assert` step is false.
        pub const ASSERTION_FAILED: &str = "AssertionFailed";
        /// The failure condition of a step or fault is true.
        pub const CONDITION_FAILED: &str = "ConditionFailed";
        /// The server can't be reached.
        pub const CONNECTION_FAILED: &str = "ConnectionFailed";
        /// The connection to the server was interrupted.
        pub const REQUEST_FAILED: &str = "RequestFailed";
        /// The response of the server does not meet the success condition.
        pub const UNEXPECTED_RESPONSE: &str = "UnexpectedResponse";
        /// The address of the server is in a denied network.
        pub const ADDRESS_FORBIDDEN: &str = "AddressForbidden";
        /// The namespace uses its share of the operator's memory, so the response can't be read.
        pub const OUT_OF_MEMORY: &str = "OutOfMemory";
        /// The injection of an `inject` step failed. The message has the reason.
        pub const INJECTION_FAILED: &str = "InjectionFailed";
        /// No object responds to the probe that selects targets.
        pub const PROBE_FAILED: &str = "ProbeFailed";
        /// The phase ended before the condition of a background step was true, or before the step was ready again after a retry.
        pub const UNFINISHED: &str = "Unfinished";
        /// A step did not stop within five minutes.
        pub const STOP_TIMEOUT: &str = "StopTimeout";
        /// The operator crashed before it could start a step attempt. The next attempt follows.
        pub const ATTEMPT_LOST: &str = "AttemptLost";
        /// A load can't start, its first requests have failed, or it has reached its `stopAtFailureRate`. The message has the cause.
        pub const LOAD_FAILED: &str = "LoadFailed";
        /// The run has too many tracked objects.
        pub const TOO_MANY_OBJECTS: &str = "TooManyObjects";
    }
}

/// Reasons of Kubernetes events. The last event of a run has the reason of its verdict, and events of a schedule can have the reason of its
/// condition.
pub mod event {
    use super::reason;

    documented! {
        /// The run has started its first step.
        pub const RUN_STARTED: &str = "RunStarted";
        /// Only one of a threshold and its metric has a unit, so the threshold can mean something else than intended. The run continues.
        pub const AMBIGUOUS_THRESHOLD: &str = "AmbiguousThreshold";
        /// A worker of a load has ended early, and is replaced. The message has the cause.
        pub const WORKER_LOST: &str = "WorkerLost";
        /// A cycle of a run succeeded.
        pub const CYCLE_SUCCEEDED: &str = "CycleSucceeded";
        /// A cycle of a run failed. The message has the reason.
        pub const CYCLE_FAILED: &str = "CycleFailed";
        /// A cycle of a run was interrupted. The message has the reason.
        pub const CYCLE_INCONCLUSIVE: &str = "CycleInconclusive";
        /// The setup of a run failed.
        pub const SETUP_FAILED: &str = reason::SETUP_FAILED;
        /// The cleanup of a run failed.
        pub const CLEANUP_FAILED: &str = reason::CLEANUP_FAILED;
        /// A user has suspended a run.
        pub const SUSPENDED: &str = reason::SUSPENDED;
        /// A run is suspended after a failed cycle, whose objects stay for inspection.
        pub const HELD_ON_FAILURE: &str = reason::HELD_ON_FAILURE;
        /// A suspended run continues.
        pub const RESUMED: &str = "Resumed";
        /// A run waits for another run that holds its mutex.
        pub const WAITING_FOR_MUTEX: &str = reason::WAITING_FOR_MUTEX;
        /// The two roles of a run have swapped their clusters.
        pub const ROLES_SWAPPED: &str = "RolesSwapped";
        /// A cluster of a run responds again.
        pub const CLUSTER_REACHABLE: &str = "ClusterReachable";
        /// A cluster of a run no longer responds.
        pub const CLUSTER_UNREACHABLE: &str = reason::CLUSTER_UNREACHABLE;
        /// The credentials for a cluster of a run now lead to another cluster.
        pub const CLUSTER_CHANGED: &str = "ClusterChanged";
        /// An object that a run created can't be deleted. The message names it.
        pub const OBJECT_DELETION_FAILED: &str = "ObjectDeletionFailed";
        /// An alert of a run has started to fire.
        pub const ALERT_FIRING: &str = reason::ALERT_FIRING;
        /// An alert of a run no longer fires.
        pub const ALERT_RESOLVED: &str = "AlertResolved";
        /// The operator could not upload logs or artifacts of a record to the object store.
        pub const FILES_LOST: &str = "FilesLost";
        /// A notification about a run could not be sent. The message has the reason.
        pub const NOTIFICATION_FAILED: &str = "NotificationFailed";
        /// The object store of a run is unavailable.
        pub const STORE_UNAVAILABLE: &str = reason::STORE_UNAVAILABLE;
        /// The object store of a run is available again, and has all records.
        pub const RECORDS_STORED: &str = reason::RECORDS_STORED;
        /// A fault is active on all targets.
        pub const INJECTED: &str = reason::INJECTED;
        /// A fault ended before its deadline, for example because another client reverted it.
        pub const FAULT_ENDED: &str = "FaultEnded";
        /// Argo CD or Flux manages a target, and may revert the fault before its deadline.
        pub const MANAGED_BY_GITOPS: &str = "ManagedByGitOps";
        /// A fault is reverted on all targets.
        pub const REVERTED: &str = "Reverted";
        /// The operator fails to revert a fault, and continues to try. The message says why.
        pub const REVERT_FAILED: &str = reason::REVERT_FAILED;
        /// An injection failed. The message has the reason.
        pub const INJECTION_FAILED: &str = reason::INJECTION_FAILED;
        /// A schedule has created a run.
        pub const RUN_CREATED: &str = "RunCreated";
        /// A run of a schedule has finished.
        pub const RUN_ENDED: &str = "RunEnded";
        /// A schedule has skipped a run, because its starting deadline had passed.
        pub const STARTING_DEADLINE_EXCEEDED: &str = reason::STARTING_DEADLINE_EXCEEDED;
        /// The template of a run does not exist.
        pub const NOT_FOUND: &str = reason::NOT_FOUND;
        /// The operator can't store the spec of a run that uses a template.
        pub const INFRASTRUCTURE_ERROR: &str = reason::INFRASTRUCTURE_ERROR;
        /// The operator ignores an object until it changes, because the object is invalid or too large.
        pub const INVALID_SPEC: &str = reason::INVALID_SPEC;
        /// The operator can't parse the status of a run, injection, schedule or template. The message has the cause.
        pub const STATUS_UNREADABLE: &str = "StatusUnreadable";
    }
}
