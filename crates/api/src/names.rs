//! Names that other tools use: labels, annotations, field managers, condition types and reasons of events.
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
        /// UID of the schedule whose history a ConfigMap contains.
        pub const HISTORY: &str = "soak.dev/history";
        /// Annotation of a schedule with a time in RFC 3339. Runs that were created before it are not part of `baseline.lastRuns`.
        pub const BASELINE_SINCE: &str = "soak.dev/baseline-since";
        /// Name of the search that created the run.
        pub const SEARCH: &str = "soak.dev/search";
        /// Annotation with the value `Never` on the object of a `resource` step that the run doesn't delete.
        pub const DELETE_AFTER: &str = "soak.dev/delete-after";
        /// Annotation of a run with its scheduled time.
        pub const SCHEDULED_AT: &str = "soak.dev/scheduled-at";
        /// Annotation of a schedule with `workloadSelector`. Each new value starts a night.
        pub const TRIGGER: &str = "soak.dev/trigger";
        /// Label with the kind and name of the workload for which `kubectl soak test` has created a run, a role or another object.
        /// Annotation of a workload with the options of its tests, or `skip`.
        pub const TEST: &str = "soak.dev/test";
        /// Annotation of such an object with the namespace and the name of the run that needs it.
        pub const TEST_RUN: &str = "soak.dev/test-run";
        /// Annotation of a run with the call of `kubectl soak test` that has created it.
        pub const TEST_COMMAND: &str = "soak.dev/test-command";
        /// Annotation of that run with the path of its script or its OpenAPI spec on the machine of the call.
        pub const TEST_FILE: &str = "soak.dev/test-file";
        /// Annotation of a pod template with which a test restarts the pods.
        pub const RESTARTED_BY: &str = "soak.dev/restarted-by";
        /// Annotation of a run without `spec.test` with the plan that this command has made, as JSON.
        pub const TEST_PLAN: &str = "soak.dev/test-plan";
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
        /// Condition of a run or search: `Unknown` while it is active, then `True` or `False`.
        pub const SUCCEEDED: &str = "Succeeded";
        /// Condition of a run or search: `True` after it has finished, with any verdict.
        pub const COMPLETED: &str = "Completed";
        /// Condition of a run or search: `True` until it starts.
        pub const RECONCILING: &str = "Reconciling";
        /// Condition of a run or search: `True` if it has failed or is inconclusive, or has made no progress for a minute, for example because of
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

/// Reasons of Kubernetes events. The last event of a run has the reason of its verdict, and events of a schedule can have the reason of its
/// condition.
pub mod event {
    documented! {
        /// A schedule with `workloadSelector` has selected its workloads.
        pub const NIGHT_STARTED: &str = "NightStarted";
        /// That schedule has a result for each workload.
        pub const NIGHT_FINISHED: &str = "NightFinished";
        /// The run has started its first step.
        pub const RUN_STARTED: &str = "RunStarted";
        /// A threshold can mean something else than intended: only it or only its metric has a unit, or `m` can be minutes or thousandths. The run continues.
        pub const AMBIGUOUS_THRESHOLD: &str = "AmbiguousThreshold";
        /// A `podLeaks` monitor can't measure a resource, so the run can't succeed. The message has the fix.
        pub const MEASUREMENT_IMPOSSIBLE: &str = "MeasurementImpossible";
        /// A run starts although it lacks a permission, for example for a Secret whose values it should redact. The message has the consequence.
        pub const PERMISSION_MISSING: &str = "PermissionMissing";
        /// A worker of a load has ended early, and is replaced. The message has the cause.
        pub const WORKER_LOST: &str = "WorkerLost";
        /// A load or its script has a problem that doesn't fail the run. The message has the fix.
        pub const SCRIPT_WARNING: &str = "ScriptWarning";
        /// A cycle of a run succeeded.
        pub const CYCLE_SUCCEEDED: &str = "CycleSucceeded";
        /// A cycle of a run failed. The message has the reason.
        pub const CYCLE_FAILED: &str = "CycleFailed";
        /// A cycle of a run was interrupted. The message has the reason.
        pub const CYCLE_INCONCLUSIVE: &str = "CycleInconclusive";
        /// The setup of a run failed.
        pub const SETUP_FAILED: &str = "SetupFailed";
        /// The cleanup of a run failed.
        pub const CLEANUP_FAILED: &str = "CleanupFailed";
        /// A user has suspended a run.
        pub const SUSPENDED: &str = "Suspended";
        /// A run is suspended after a failed cycle, whose objects stay for inspection.
        pub const HELD_ON_FAILURE: &str = "HeldOnFailure";
        /// A suspended run continues.
        pub const RESUMED: &str = "Resumed";
        /// A run waits for another run that holds its mutex.
        pub const WAITING_FOR_MUTEX: &str = "WaitingForMutex";
        /// The two roles of a run have swapped their clusters.
        pub const ROLES_SWAPPED: &str = "RolesSwapped";
        /// A cluster of a run responds again.
        pub const CLUSTER_REACHABLE: &str = "ClusterReachable";
        /// A cluster of a run no longer responds.
        pub const CLUSTER_UNREACHABLE: &str = "ClusterUnreachable";
        /// The credentials for a cluster of a run now lead to another cluster.
        pub const CLUSTER_CHANGED: &str = "ClusterChanged";
        /// An object that a run created can't be deleted. The message names it.
        pub const OBJECT_DELETION_FAILED: &str = "ObjectDeletionFailed";
        /// An alert of a run has started to fire.
        pub const ALERT_FIRING: &str = "AlertFiring";
        /// An alert of a run no longer fires.
        pub const ALERT_RESOLVED: &str = "AlertResolved";
        /// Prometheus has answered the query of a monitor with warnings, so the result may be incomplete.
        pub const QUERY_WARNING: &str = "QueryWarning";
        /// The operator could not upload logs or artifacts of a record to the object store.
        pub const FILES_LOST: &str = "FilesLost";
        /// A notification about a run or search could not be sent. The message has the reason.
        pub const NOTIFICATION_FAILED: &str = "NotificationFailed";
        /// The object store of a run is unavailable.
        pub const STORE_UNAVAILABLE: &str = "StoreUnavailable";
        /// The object store of a run is available again, and has all records.
        pub const RECORDS_STORED: &str = "RecordsStored";
        /// A fault is active on all targets.
        pub const INJECTED: &str = "Injected";
        /// A fault ended before its deadline, for example because another client reverted it.
        pub const FAULT_ENDED: &str = "FaultEnded";
        /// Argo CD or Flux manages a target, and may revert the fault before its deadline.
        pub const MANAGED_BY_GITOPS: &str = "ManagedByGitOps";
        /// A fault is reverted on all targets.
        pub const REVERTED: &str = "Reverted";
        /// The operator fails to revert a fault, and continues to try. The message says why.
        pub const REVERT_FAILED: &str = "RevertFailed";
        /// An injection failed. The message has the reason.
        pub const INJECTION_FAILED: &str = "InjectionFailed";
        /// A schedule or search has created a run.
        pub const RUN_CREATED: &str = "RunCreated";
        /// A run of a schedule or search has finished.
        pub const RUN_ENDED: &str = "RunEnded";
        /// A schedule has skipped a run, because its starting deadline had passed.
        pub const STARTING_DEADLINE_EXCEEDED: &str = "StartingDeadlineExceeded";
        /// The template of a run does not exist.
        pub const NOT_FOUND: &str = "NotFound";
        /// The operator can't store the spec of a run that uses a template.
        pub const INFRASTRUCTURE_ERROR: &str = "InfrastructureError";
        /// The operator ignores an object until it changes, because the object is invalid or too large.
        pub const INVALID_SPEC: &str = "InvalidSpec";
        /// The operator can't parse the status of a run, injection, schedule, search or template. The message has the cause.
        pub const STATUS_UNREADABLE: &str = "StatusUnreadable";
    }
}
