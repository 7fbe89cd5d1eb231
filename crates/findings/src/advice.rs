//! Fix for each kind of finding, and the way to leave its test out. `docs/reference/findings.md` has the long form.

use crate::words;
use soak_analysis::load::cause;
use soak_api::{
    Reason,
    checkpoint::{Cause, CheckResult, ResidueEvidence, Resource},
    findings::{Diagnosis, Fault, FaultBehavior, FindingKind, Incident, IncidentKind, RestartCause},
};

pub(crate) const BUSY_NODE: &str =
    "repeat the run on a node with free processors, or raise the CPU requests of the pods";
pub(crate) const STARVED_DEPENDENCY: &str =
    "repeat the run on a node with idle CPU, or give the dependencies of the service CPU requests";
pub(crate) const OUTSIDE_CAUSE: &str = "check the dependencies of the service and its network, and repeat the run";
pub(crate) const UNREPAIRED: &str = "the service may still be broken, so check it, and restart its pods if necessary";
const OVERLOAD: &str =
    "limit retries with a budget and a backoff, and limit queues, so that work that nothing waits for is dropped";
pub(crate) const UNDECIDED: &str = "give the check the samples that it lacks, usually with a longer run";
pub(crate) const OPEN_LEAK: &str = "repeat the run for as long as it needs, as with --duration";
/// Fix for a gap whose message names its cause.
pub const REPEAT: &str = "remove the cause, and repeat the run";
pub(crate) const FIX_FIRST: &str = "fix that finding, and repeat the run";
pub(crate) const UNPROVEN: &str = "repeat only this fault in a longer run, and watch whether the resource levels off";
pub(crate) const UNJUDGED_RESOURCE: &str = "if this part matters, check its growth in a longer run";
pub(crate) const NO_PEERS: &str = "nothing, if they need none; otherwise, request a path that needs one with --path";
pub(crate) const SHORTFALL: &str = "remove the reason, because the recovery from this fault is untested";
pub(crate) const REJECTED: &str =
    "give these requests credentials and IDs that the application accepts, as with --token-from and --parameter";

/// Advice for one finding.
pub(crate) struct Advice {
    pub fix: String,
    pub skip: Option<String>,
}

/// Returns the fix for a reason, without the links of the reference.
pub fn describe_fix(reason: &Reason) -> Option<String> {
    let (mut plain, mut rest) = (String::new(), reason.fix()?);
    while let Some((before, after)) = rest.split_once("](") {
        let (text, label) = before.rsplit_once('[')?;
        plain.extend([text, label]);
        rest = after.split_once(')')?.1;
    }
    Some(plain + rest)
}

pub(crate) fn for_reason(reason: &Reason) -> String {
    describe_fix(reason).unwrap_or_else(|| "read the logs of that time with kubectl soak logs --failed".into())
}

/// Returns how to leave a fault out. The steps of `init` have the names of its option.
fn skip_fault(fault: &Fault) -> String {
    if fault.behavior.is_some() && fault.behavior == fault.step.parse().ok() {
        format!("--faults all,-{}", fault.step)
    } else {
        format!("remove the step {}", fault.path())
    }
}

pub(crate) fn for_incident(incident: &Incident, fault: Option<&Fault>) -> Advice {
    let own_skip = match &incident.source {
        Cause::Alert { monitor, .. } if incident.kind == IncidentKind::LogMatch => {
            Some(format!("--ignore-log PATTERN, which sets podLogs.ignore of the monitor {monitor}"))
        }
        Cause::Alert { monitor, alert } => Some(format!("give the alert {monitor}/{alert} the policy Record")),
        Cause::Step { phase, step } => Some(format!("set continueOnFailure on the step {phase}/{step}")),
        _ => None,
    };
    let of_fault = fault.map(skip_fault).or_else(|| own_skip.clone());
    let (fix, skip) = match incident.kind {
        IncidentKind::NoRecovery if incident.diagnosis == Some(Diagnosis::Overload) => (OVERLOAD.into(), of_fault),
        IncidentKind::NoRecovery => (for_recovery(fault), of_fault),
        IncidentKind::Restart(cause) => (for_restart(cause, fault), of_fault),
        IncidentKind::LogMatch => (LOG_MATCH.into(), own_skip),
        IncidentKind::Alert => ("compare the time of the alert with the faults in the timeline".into(), own_skip),
        IncidentKind::Step => (for_reason(&incident.reason), own_skip),
    };
    Advice { fix, skip }
}

const LOG_MATCH: &str = "fix the error that the line reports; kubectl soak logs --failed shows the lines around it";

fn for_recovery(fault: Option<&Fault>) -> String {
    let peers = fault.map(words::peers).unwrap_or_default();
    match fault.and_then(|fault| fault.behavior) {
        Some(FaultBehavior::DeadConnections) => format!(
            "let the drivers for {peers} close a connection that doesn't respond: set a socket or query timeout, or TCP_USER_TIMEOUT"
        ),
        Some(FaultBehavior::Stall) => {
            format!("give each call to {peers} a deadline, and return its connection to the pool when it fails")
        }
        Some(FaultBehavior::Reset) => format!("let the drivers for {peers} drop broken connections, and connect again"),
        Some(FaultBehavior::Burst) => {
            "limit the queue of requests, and release each slot of a pool on errors too".into()
        }
        Some(FaultBehavior::Abort | FaultBehavior::ConnectAndClose) => {
            "when a client leaves, release the connection, lock or worker of its request".into()
        }
        Some(FaultBehavior::UnknownPaths) => "keep no state for each unknown path, and ban no client for them".into(),
        None => "give calls a deadline and connect again after errors; the report shows where the pods waited".into(),
    }
}

fn for_restart(cause: RestartCause, fault: Option<&Fault>) -> String {
    let peers = fault.and_then(|fault| fault.peers.as_ref().map(|_| words::peers(fault)));
    match (cause, peers) {
        (RestartCause::LivenessProbe, Some(peers)) => format!(
            "don't let the liveness probe wait for {peers}, or for workers that do: use a tcpSocket probe, or serve it from a separate thread"
        ),
        (RestartCause::LivenessProbe, None) => {
            "let the liveness probe respond while the pod is busy: use a tcpSocket probe, or raise its timeoutSeconds and failureThreshold".into()
        }
        (RestartCause::StartupProbe, _) => "raise the failureThreshold of the startup probe above the slowest start".into(),
        (RestartCause::MemoryLimit, _) => "limit the queues and caches of the program, or raise its memory limit".into(),
        (RestartCause::HeapLimit, _) => {
            "limit the queues and caches of the program, or raise its heap with --max-old-space-size or -Xmx".into()
        }
        (RestartCause::Panic | RestartCause::Exit, _) => {
            "handle the error at the end of the previous log, which kubectl soak logs --failed shows".into()
        }
        (RestartCause::Unknown, _) => "let the service account of the run list events, so that it can tell the reason".into(),
    }
}

pub(crate) fn for_check(kind: FindingKind, CheckResult { status, evidence }: &CheckResult) -> Advice {
    let raise = format!("raise the threshold of the check {}", status.name);
    let error = evidence.failed_requests.by_cause.iter().max_by_key(|(_, count)| **count);
    let (fix, skip) = match (kind, error.map(|(error, _)| error.as_str())) {
        (FindingKind::Spin, _) => (
            "find the loop that never waits, such as a retry without a backoff; podLeaks.profileCpu names its function",
            "remove the step that pauses the loads".into(),
        ),
        (FindingKind::ChangedResponse, _) => {
            ("restore the old response, because clients rely on it", "name the operation in --accept".into())
        }
        (FindingKind::Regression, _) if evidence.release.is_some() => {
            ("look at what the release has changed in this operation", "name the operation in --accept".into())
        }
        (FindingKind::Regression, _) => ("look at what has changed since the faster version", raise),
        (FindingKind::Leak, _) => ("find what the program keeps; a podLeaks monitor names the function", raise),
        (FindingKind::LogMatch, _) => (LOG_MATCH, raise),
        (FindingKind::LostRequests, Some(cause::CONNECTION_REFUSED | cause::CONNECTION_CLOSED)) => (
            "if pods stopped or started then, add a preStop sleep, finish open requests on SIGTERM, and add a readiness probe",
            raise,
        ),
        (FindingKind::LostRequests, _) => (
            "read the logs of that time with kubectl soak logs --failed; if pods started then, let them get ready only when they can serve",
            raise,
        ),
        _ if evidence.metric_name().figure().is_some() => {
            ("look at that time in the timeline; if the pods lacked CPU, raise their limit or add replicas", raise)
        }
        _ => ("compare the time of the worst samples with the faults in the timeline", raise),
    };
    Advice { fix: fix.into(), skip: Some(skip) }
}

pub(crate) fn for_leak(resource: Option<&Resource>, site: Option<&str>) -> Advice {
    let site = site.map(|site| format!(", starting at {site}")).unwrap_or_default();
    let fix = match resource {
        Some(Resource::Goroutines | Resource::Threads) => "end each of them with its request, on errors too",
        Some(Resource::Sockets | Resource::Descriptors) => "close each of them after its use, on errors too",
        Some(Resource::Processes) => "wait for each child process",
        _ => "find what keeps these objects, and remove them or limit their cache",
    };
    Advice {
        fix: format!("{fix}{site}"),
        skip: resource.map(|resource| format!("--ignore {resource}, which sets podLeaks.ignore")),
    }
}

pub(crate) fn for_residue(fault: &Fault, residue: &ResidueEvidence) -> Advice {
    let held = residue.resource.noun();
    let fix = match fault.behavior {
        Some(FaultBehavior::Abort | FaultBehavior::ConnectAndClose) => {
            format!("when a client leaves, cancel the calls of its request, and release their {held}")
        }
        Some(FaultBehavior::Burst) => {
            format!("limit the pool that holds the {held}, and let it shrink when it is idle")
        }
        Some(FaultBehavior::UnknownPaths) => {
            "keep nothing for each path, such as a label of a metric; a cache needs a limit".into()
        }
        Some(FaultBehavior::Stall | FaultBehavior::Reset | FaultBehavior::DeadConnections) => {
            format!("when a call to {} fails, release its {held}; a newer driver may do that", words::peers(fault))
        }
        None => format!("release the {held} on the path that handles this fault"),
    };
    Advice { fix, skip: Some(skip_fault(fault)) }
}
