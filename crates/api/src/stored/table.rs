//! All names of format 1 that are different today.

use super::{
    Conversion::{Dropped, Labels, Lifted, Megabytes, Seed, Selector, Token},
    Names,
    Rule::{Checkpointed, Contains, Defaults, Expressions, Strings, Template, Values},
    Shape,
    rule::{converted, defaulted, field},
};

/// Returns the shape of the spec of a kind.
pub fn spec(kind: &str) -> Option<&'static Shape> {
    match kind {
        "SoakRun" => Some(&RUN),
        "FailureInjection" => Some(&INJECTION),
        "SoakTemplate" => Some(&TEMPLATE),
        "SoakSchedule" | "SoakSearch" => Some(&SCHEDULE),
        _ => None,
    }
}

/// Returns the shape of the status of a kind.
pub fn status(kind: &str) -> Option<&'static Shape> {
    match kind {
        "SoakRun" => Some(&RUN_STATUS),
        "FailureInjection" => Some(&INJECTION_STATUS),
        "SoakSchedule" => Some(&SCHEDULE_STATUS),
        _ => None,
    }
}

/// Shapes that users write. Those of runs and injections come before the shapes that they contain.
pub static WRITTEN: [&Shape; 5] = [&RUN, &STEP, &INJECTION, &FAULT, &TEMPLATE];

const POLICIES: Names = &[("record", "Record"), ("failCycle", "FailCycle"), ("failRun", "FailRun"), ("abort", "Abort")];
const PATCH_TYPES: Names = &[("Json", "JSON")];
const SIGNALS: Names = &[
    ("Pause", "SIGSTOP"),
    ("Kill", "SIGKILL"),
    ("Term", "SIGTERM"),
    ("Int", "SIGINT"),
    ("Hup", "SIGHUP"),
    ("Quit", "SIGQUIT"),
    ("Usr1", "SIGUSR1"),
    ("Usr2", "SIGUSR2"),
];

pub(super) static RUN: Shape = Shape {
    is_spec: true,
    rules: &[
        Defaults {
            marker: "suspendedTime",
            values: r#"{"criteria": {}, "failurePolicy": {}, "suspendedTime": "Counted",
                "results": {"store": "ConfigMap", "retention": {"failed": 50, "passed": 50, "succeeded": 50}}}"#,
        },
        Contains("setup|cleanup[]", &STEP),
        Contains("phases[].steps[]", &STEP),
        Expressions("failureRules[].when"),
        Expressions("monitors[].value"),
        Expressions("monitors[].alerts[].when"),
        Strings("injections[].template"),
        Template("injections[].template", &INJECTION),
        field("injections[].atPhase", "phase"),
        field("injections[].offset", "initialDelay"),
        field("injections[].every", "cycleInterval"),
        field("injections|monitors[].target", "cluster"),
        Values("monitors[].alerts[].policy", POLICIES),
        Values("monitors[].podHealth.policy", POLICIES),
        converted("monitors[].resource|podHealth.labels", "selector", Labels),
        converted("snapshot|snapshots[].labels", "selector", Labels),
        field("snapshot", "snapshots"),
        converted("roles.rotate", "roleSwapPolicy", Lifted(&["Never", "AfterSuccess", "AfterEveryCycle"])),
        field("targets", "clusters"),
        field("exclusive|mutex.key", "name"),
        field("exclusive", "mutex"),
        converted("rerun", "rerunToken", Token),
        Values("suspendedTime|suspendedTimePolicy", &[("Counted", "Include"), ("Excluded", "Exclude")]),
        field("suspendedTime", "suspendedTimePolicy"),
        converted("results.store", "", Dropped),
        defaulted("results.retention.passed", "succeeded", "50"),
        field("results.objectStore.maxWaiting", "maxPendingRecords"),
    ],
};

static STEP: Shape = Shape {
    is_spec: true,
    rules: &[
        Contains("parallel[]", &STEP),
        Expressions("retry.when"),
        Expressions("outputs[].value"),
        Expressions("wait|http|resource.until|failWhen|expect|successCondition|failureCondition"),
        Strings("pod|jobTemplate|job|wait|apply|patch|scale|delete|resource|http|inject"),
        Template("inject.template", &INJECTION),
        Values("patch.type", PATCH_TYPES),
        field("pod|jobTemplate|job|wait|apply|patch|scale|delete|resource|inject.target", "cluster"),
        field("wait|patch|scale|delete.resource", "objectRef"),
        field("wait.until", "successCondition"),
        field("wait.failWhen", "failureCondition"),
        field("http.expect", "successCondition"),
        field("pod.resultsFile", "outputsFile"),
        field("jobTemplate", "job"),
    ],
};

pub(super) static INJECTION: Shape = Shape {
    is_spec: true,
    rules: &[
        Contains("", &FAULT),
        Contains("oneOf|alternatives[]", &FAULT),
        field("oneOf", "alternatives"),
        field("recovery.probe.expect", "successCondition"),
        field("recovery.resource", "objectRef"),
        field("recovery.until", "successCondition"),
        converted("seed", "seed", Seed),
    ],
};

static FAULT: Shape = Shape {
    is_spec: true,
    rules: &[
        converted("target.labelSelector", "selector", Selector),
        field("target.probe.expect", "successCondition"),
        defaulted("network.means", "mode", r#""Node""#),
        converted("network.peers", "peerSelector", Selector),
        converted("node.pods", "podSelector", Selector),
        Values("patch.type", PATCH_TYPES),
        Values("process.signal", SIGNALS),
        field("resource.injectedWhen", "successCondition"),
        field("resource.failedWhen", "failureCondition"),
        converted("stress.memoryMegabytes", "memory", Megabytes),
        converted("stress.diskMegabytes", "ephemeralStorage", Megabytes),
        Values("toxiproxy.direction|stream", &[("ToClient", "Downstream"), ("ToServer", "Upstream")]),
        defaulted("toxiproxy.direction", "stream", r#""Downstream""#),
    ],
};

pub(super) static TEMPLATE: Shape = Shape {
    is_spec: true,
    rules: &[Contains("run|runSpec", &RUN), field("run", "runSpec"), field("parameters[].values", "enum")],
};

pub(super) static SCHEDULE: Shape = Shape { is_spec: true, rules: &[Contains("runTemplate.spec", &RUN)] };

/// Variables of expressions and their fields, with the new name of the last part. `*` stands for any key.
pub const VARIABLES: Names = &[
    ("targets", "clusters"),
    ("run.passed", "succeeded"),
    ("phases.*.millis", "durationMilliseconds"),
    ("response.millis", "durationMilliseconds"),
];

/// Fields that expressions can compare with the name of a reason.
pub(super) const REASON_VARIABLES: [&str; 2] = ["failure.reason", "steps.*.reason"];

/// Reasons in statuses, records and expressions.
pub const REASONS: Names = &[
    ("AddressRefused", "AddressForbidden"),
    ("DryRunPassed", "DryRunSucceeded"),
    ("InfraError", "InfrastructureError"),
    ("Lost", "AttemptLost"),
    ("MonitorBroken", "MonitorFailed"),
    ("NameTaken", "AlreadyExists"),
    ("NoAlert", "NoAlertsFiring"),
    ("NoTarget", "NoMatchingTarget"),
    ("NotAllowed", "DeniedByPolicy"),
    ("NotScheduled", "Unschedulable"),
    ("Passed", "CriteriaMet"),
    ("Stored", "RecordsStored"),
    ("Superseded", "TargetModified"),
    ("TargetUnreachable", "ClusterUnreachable"),
    ("ThresholdFailed", "CriteriaNotMet"),
    ("WaitingForKey", "WaitingForMutex"),
];

pub(crate) static RUN_STATUS: Shape = Shape {
    is_spec: false,
    rules: &[
        Values("reason", REASONS),
        Values("conditions|targets[].reason", REASONS),
        Values("ending|cleanupFailure.reason", REASONS),
        Contains("current", &SECTION),
        Contains("recent[]", &RECENT_CYCLE),
        Contains("alerts.list[]", &ALERT),
        field("current.phases[].steps[].failures", "failedAttempts"),
        field("current.phases[].steps[].lost", "lostAttempts"),
        field("current.phases[].steps[].notBefore", "retryAt"),
        field("current.phases[].steps[].stoppingAt", "stopRequestedAt"),
        field("current", "currentSection"),
        field("position", "currentStep"),
        field("recent", "recentCycles"),
        field("cycles|records.passed", "succeeded"),
        field("records.waiting", "pendingUpload"),
        field("rerun", "rerunToken"),
        field("ending", "termination"),
        field("acceptedAt", "queuedAt"),
        field("setUp", "setupCompleted"),
        field("cleanedUp", "cleanupCompleted"),
        field("suspendedMillis", "suspendedMilliseconds"),
        field("held[].target", "cluster"),
        field("held[].until", "deleteAfter"),
        field("held[].releasingAt", "deletionRequestedAt"),
        field("held", "trackedObjects"),
        field("lock.key", "name"),
        field("lock.heldSince", "acquiredAt"),
        field("lock", "mutex"),
        field("targets[].latencyMillis", "latencyMilliseconds"),
        field("targets", "clusters"),
        field("alerts.monitors[].until", "seriesEnd"),
        field("alerts.list", "items"),
        field("alerts.shown", "summary"),
        Checkpointed("cleanupFailure|metrics|specDigest|suspendedAt|validated"),
        Checkpointed("alerts.failure|monitors|truncated"),
        Checkpointed("records.failed|summary"),
    ],
};

pub(super) static INJECTION_STATUS: Shape = Shape {
    is_spec: false,
    rules: &[
        Values("reason|ending", REASONS),
        Values("conditions[].reason", REASONS),
        Values("journal[].state", &[("Gone", "TargetDeleted"), ("NeverBegan", "NotInjected")]),
        Values("journal[].undo.type", &[("Made", "Created")]),
        field("journal[].undo.atOnce", "oneShot"),
        field("journal[].undo", "revert"),
        field("target", "targetSummary"),
        field("candidates", "matchedTargets"),
        field("acceptedAt", "queuedAt"),
        field("revertingAt", "revertStartedAt"),
        field("ending", "terminationReason"),
        field("failure", "failureMessage"),
    ],
};

pub(super) static SCHEDULE_STATUS: Shape = Shape {
    is_spec: false,
    rules: &[
        Values("conditions[].reason", REASONS),
        field("starting", "pendingRun"),
        field("activeRuns", "activeCount"),
        field("handledUntil", "lastProcessedTime"),
        field("calendar", "observedSchedule"),
        field("triedGeneration", "validatedGeneration"),
    ],
};

pub(super) static CYCLE_RECORD: Shape = Shape {
    is_spec: false,
    rules: &[
        Contains("", &SECTION),
        Contains("", &RECORD),
        field("phases[].steps[].rerun", "reproduce"),
        field("phases[].steps[].artifacts.folder", "directory"),
        field("phases[].steps[].artifacts.leftOut[].why", "reason"),
        field("phases[].steps[].artifacts.leftOut", "skippedFiles"),
        field("phases[].steps[].artifacts.moreLeftOut", "moreSkippedFiles"),
        field("phases[].steps[].artifacts.lost", "problem"),
        field("snapshot.moment", "trigger"),
    ],
};

pub(super) static SUMMARY_RECORD: Shape = Shape {
    is_spec: false,
    rules: &[
        Contains("", &RECORD),
        Contains("", &RUN_START),
        Contains("recent[]", &RECENT_CYCLE),
        Values("verdict.reason", REASONS),
        Values("setup|cleanup.failure.reason", REASONS),
        field("cycles.passed", "succeeded"),
        field("recent", "recentCycles"),
        field("snapshots[].moment", "trigger"),
        field("manifest", "provenance"),
    ],
};

/// Data that the operator stores before the first step of a run attempt.
pub(super) static RUN_START: Shape = Shape {
    is_spec: false,
    rules: &[field("manifest.crds[].marks", "versionLabels"), field("snapshot.moment", "trigger")],
};

static RECORD: Shape = Shape {
    is_spec: false,
    rules: &[
        Contains("alerts[]", &ALERT),
        field("environment.targets", "clusters"),
        field("monitors[].widthMillis", "widthMilliseconds"),
    ],
};

static SECTION: Shape = Shape {
    is_spec: false,
    rules: &[
        Values("failure.reason", REASONS),
        Values("phases[].failure.reason", REASONS),
        Values("phases[].steps[].reason", REASONS),
        Values("phases[].steps[].past[].reason", REASONS),
        field("phases[].steps[].past", "previousAttempts"),
        field("phases[].steps[].target", "cluster"),
    ],
};

static RECENT_CYCLE: Shape =
    Shape { is_spec: false, rules: &[Values("reason", REASONS), field("millis", "durationMilliseconds")] };

static ALERT: Shape = Shape {
    is_spec: false,
    rules: &[Values("policy", POLICIES), Values("alert", &[("MonitorBroken", "MonitorFailed")])],
};

/// Fields of a run's spec that its digest omits.
pub(super) const FIELDS_WITHOUT_DIGEST: [&str; 4] = ["abort", "rerun", "suspend", "ttlAfterFinished"];

/// Start of the name of a mutex's Lease.
pub const MUTEX_LEASE_PREFIX: &str = "soak-key-";
