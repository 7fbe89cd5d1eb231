//! Fix for each kind of finding, and the way to allow it. `docs/reference/findings.md` has the long form.

use crate::recovery_advice::Caller;
use crate::{reader::Allow, recovery_advice, words};
use soak_analysis::load::cause;
use soak_api::findings::PodState;
use soak_api::{
    MetricName, Reason, RequestFigure, advice,
    advice::{Advice, TestOption},
    checkpoint::{Cause, CheckResult, GapCause, NextStep, ResidueEvidence, Resource, Runtime, Site, Unmeasured},
    findings::{
        Diagnosis, Ending, ExperimentKind, Fault, FindingKind, Incident, IncidentKind, RequestEffect, RestartCause,
    },
    format,
    spec::criteria::Statistic,
    status::test_plan::TestPlan,
};

pub(crate) const UNREPAIRED: &str = "the service may still be broken, so check it, and restart its pods if necessary";
const OVERLOAD: &str =
    "limit retries with a budget and a backoff, and limit queues, so that work that nothing waits for is dropped";
const REAP: &str = "let an init process reap orphans: set shareProcessNamespace: true, or run tini as PID 1; if the program starts these processes itself, wait for each";
pub(crate) const UNDECIDED: &str = "give the check the samples that it lacks, usually with a longer run";
pub(crate) const READ_EVENTS: &str = "read the events and logs of the pods, which kubectl soak logs --failed shows";
pub(crate) const READ_REPORT: &str = "read why in the report, and repeat the test";
pub(crate) const START_LOAD: &str = "remove the cause, which kubectl soak events shows, and repeat the test";
pub(crate) const NO_PEERS: &str = "nothing, if they need none; otherwise, send a request that needs one";
pub(crate) const SHORTFALL: &str = "remove the reason, because the recovery from this fault is untested";

/// Returns the fix for a gap whose message names its cause.
pub fn repeat_without_cause() -> Advice {
    advice!["remove the cause, and repeat the ", Advice::noun()]
}

pub(crate) fn for_busy_node() -> Advice {
    advice!["repeat the ", Advice::noun(), " on a node with idle CPU, or raise the CPU requests of the pods"]
}

pub(crate) fn for_starved_dependency() -> Advice {
    advice![
        "repeat the ",
        Advice::noun(),
        " on a node with idle CPU, or give the dependencies of the service CPU requests"
    ]
}

pub(crate) fn for_outside_cause() -> Advice {
    advice!["check the dependencies of the service and its network, and repeat the ", Advice::noun()]
}

pub(crate) fn for_disturbance() -> Advice {
    advice!["repeat the ", Advice::noun(), " while nothing else changes the service or its dependencies"]
}

pub(crate) fn for_too_few_samples() -> Advice {
    advice!["repeat the test with a longer ", TestOption::Duration, ", or a higher ", TestOption::Rate]
}

pub(crate) fn for_short_search() -> Advice {
    advice!["repeat the ", Advice::noun(), " for as long as it needs, as with ", TestOption::Duration]
}

pub(crate) fn for_earlier_finding() -> Advice {
    advice!["fix that finding, and repeat the ", Advice::noun()]
}

pub(crate) fn for_unproven_residue() -> Advice {
    advice!["repeat only this fault in a longer ", Advice::noun(), ", and watch whether the resource levels off"]
}

pub(crate) fn for_unjudged_resource() -> Advice {
    advice!["if this part matters, watch its growth in a longer ", Advice::noun()]
}

pub(crate) fn for_unused_dependency() -> Advice {
    advice!["send a request that needs the dependency, with ", TestOption::Path]
}

pub(crate) fn for_more_outages() -> Advice {
    advice!["use ", TestOption::Duration.set("1h"), " or more, in which eight dependencies fail alone"]
}

pub(crate) fn for_direct_calls() -> Advice {
    advice!["if the test may delete its pods, name its workload with ", TestOption::ReplaceDependency]
}

pub(crate) fn for_rejected_requests() -> Advice {
    advice![
        "give these requests credentials and IDs that the application accepts, as with ",
        TestOption::TokenFrom,
        " and ",
        TestOption::Parameter
    ]
}

pub(crate) fn for_ending(ending: Ending) -> Advice {
    let credentials = advice![TestOption::TokenFrom, " or ", TestOption::HeaderFrom];
    match ending {
        Ending::NoRequests => "correct the script, so that it sends requests".into(),
        Ending::NoSuccess(status) => {
            let status = status.map_or_else(|| "STATUS".into(), |status| status.to_string());
            let expect = TestOption::ExpectStatus.list(&[status]);
            advice![
                "name a request that works with ",
                TestOption::Path,
                ", or log in with ",
                credentials,
                "; if that response is right, add ",
                expect
            ]
        }
        Ending::Denied => advice!["give the load credentials that the application accepts, with ", credentials],
        Ending::Expired => "give the load credentials that last for the whole test".into(),
        Ending::BusyNode => for_busy_node(),
        Ending::WorkloadChanged => "repeat the test while nothing deploys, deletes or scales the workload".into(),
    }
}

/// Fix for one finding, and the way to allow it.
pub(crate) struct Remedy {
    pub fix: String,
    pub allow: Option<Allow>,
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

/// Returns the advice for an incident. If its fault is an outage, `requests` says what has happened to them.
pub(crate) fn for_incident(
    incident: &Incident,
    fault: Option<&Fault>,
    requests: Option<RequestEffect>,
    state: Option<&PodState>,
    caller: Caller,
) -> Remedy {
    let own = match incident.source.clone() {
        Cause::Alert { monitor, .. } if incident.kind == IncidentKind::LogMatch => Some(Allow::Line { monitor }),
        Cause::Alert { monitor, alert } => Some(Allow::Alert { monitor, alert }),
        Cause::Step { phase, step } => Some(Allow::Step { phase, step }),
        _ => None,
    };
    let of_fault = |allow: fn(Fault) -> Allow| fault.cloned().map(allow).or_else(|| own.clone());
    let (fix, allow) = match incident.kind {
        IncidentKind::NoRecovery if incident.diagnosis == Some(Diagnosis::Overload) => {
            (OVERLOAD.into(), of_fault(Allow::Fault))
        }
        IncidentKind::NoRecovery => (recovery_advice::find(fault, state, caller), of_fault(Allow::SlowRecovery)),
        IncidentKind::Restart(cause) => (for_restart(cause, fault, requests, caller), of_fault(Allow::Fault)),
        IncidentKind::LogMatch => (LOG_MATCH.into(), own),
        IncidentKind::Alert => ("compare the time of the alert with the faults in the timeline".into(), own),
        IncidentKind::Step => (for_reason(&incident.reason), own),
    };
    Remedy { fix, allow }
}

const LOG_MATCH: &str = "fix the error that the line reports; kubectl soak logs --failed shows the lines around it";

fn for_restart(cause: RestartCause, fault: Option<&Fault>, requests: Option<RequestEffect>, caller: Caller) -> String {
    let peers = fault.and_then(|fault| fault.peers.as_ref().map(|_| words::peers(fault)));
    let has = |behavior| fault.filter(|fault| fault.behavior == Some(behavior));
    match (cause, peers) {
        // The kill has freed the pod, and a more tolerant probe would make the outage longer.
        (RestartCause::LivenessProbe, _) if let Some(fault) = has(ExperimentKind::DeadConnections) => {
            recovery_advice::add_timeout(&words::peers(fault), caller)
        }
        (RestartCause::LivenessProbe, Some(peers)) if has(ExperimentKind::IdleConnections).is_some() => {
            recovery_advice::keep_alive(&peers, caller)
        }
        (RestartCause::LivenessProbe, Some(peers)) if requests == Some(RequestEffect::Hang) => format!(
            "use a tcpSocket probe, or serve the probe from a separate thread, because calls that wait for {peers} occupy all workers; also give these calls a short timeout"
        ),
        (RestartCause::LivenessProbe, Some(peers)) if has(ExperimentKind::Outage).is_some() => {
            format!("don't let the liveness probe depend on {peers}; probe a path that needs no dependency")
        }
        (RestartCause::MemoryLimit | RestartCause::HeapLimit, Some(peers)) if has(ExperimentKind::Outage).is_some() => {
            format!("limit the queue of what waits for {peers}, and drop or reject the rest")
        }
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

pub(crate) fn for_check(kind: FindingKind, result: &CheckResult, is_test: bool) -> Remedy {
    let evidence = &result.evidence;
    let error = evidence.failed_requests.by_cause.iter().max_by_key(|(_, count)| **count);
    let fix = match (kind, error.map(|(error, _)| error.as_str())) {
        (FindingKind::Spin, _) if is_test => "find the loop that never waits, such as a retry without a backoff",
        (FindingKind::Spin, _) => {
            "find the loop that never waits, such as a retry without a backoff; podLeaks.profileCpu names its function"
        }
        (FindingKind::ChangedResponse, _) => "restore the old response, because clients rely on it",
        (FindingKind::Regression, _) if evidence.release.is_some() => {
            "look at what the release has changed in this operation"
        }
        (FindingKind::Regression, _) => "look at what has changed since the faster version",
        (FindingKind::Leak, _) if is_test => {
            "find what the program keeps; with ephemeral containers, the test names it"
        }
        (FindingKind::Leak, _) => "find what the program keeps; a podLeaks monitor names the function",
        (FindingKind::LogMatch, _) => LOG_MATCH,
        (FindingKind::LostRequests, Some(cause::CONNECTION_REFUSED | cause::CONNECTION_CLOSED)) => {
            "if pods stopped or started then, add a preStop sleep, finish open requests on SIGTERM, and add a readiness probe"
        }
        (FindingKind::LostRequests, _) => {
            "read the logs of that time with kubectl soak logs --failed; if pods started then, let them get ready only when they can serve"
        }
        _ if evidence.metric_name().figure().is_some() => {
            "look at that time in the timeline; if the pods lacked CPU, raise their limit or add replicas"
        }
        _ => "compare the time of the worst samples with the faults in the timeline",
    };
    Remedy { fix: fix.into(), allow: Some(allow_check(kind, result, is_test)) }
}

fn allow_check(kind: FindingKind, CheckResult { status, evidence }: &CheckResult, is_test: bool) -> Allow {
    let (check, value) = (status.name.clone(), evidence.value.unwrap_or(0.0));
    match (kind, evidence.metric_name()) {
        (FindingKind::Spin, _) => Allow::Spin,
        _ if evidence.release.is_some() => Allow::Operation,
        _ if evidence.statistic == Some(Statistic::Change) => Allow::Baseline { check },
        (FindingKind::Regression, _) => Allow::Usage { check },
        (FindingKind::LostRequests, _) => Allow::Failures { check, share: value },
        (FindingKind::Leak, _) if is_test => Allow::Growth("memory".into()),
        (FindingKind::LogMatch, MetricName::Monitor { monitor, .. }) => Allow::Line { monitor: monitor.into() },
        (_, metric) if metric.figure() == Some(RequestFigure::Latency) => Allow::Latency { check, seconds: value },
        _ => Allow::Check { check },
    }
}

/// Returns the fix for a search for leaks that couldn't decide.
pub(crate) fn for_open_leak(step: NextStep, resource: Option<&Resource>, plan: Option<&TestPlan>) -> String {
    let author = TestPlan::author(plan);
    let round_up =
        |hours: f64| format::forecast(if hours < 3.0 { (hours * 60.0 - 1e-6).ceil() / 60.0 } else { hours.ceil() });
    let resource = resource.map_or_default(ToString::to_string);
    match (step, plan) {
        (NextStep::RaiseLimit, _) => "raise the limit to see whether the growth ends".into(),
        (NextStep::RunLonger { hours }, None) => {
            format!("a decision needs a run with a duration of {}", round_up(hours))
        }
        (NextStep::LiveLonger { inspected_hours, hours }, None) => format!(
            "the pod ran for only {} of the run, and a decision needs {} between two restarts, so lengthen the phase before them",
            format::duration((inspected_hours * 3_600.0).round()),
            round_up(hours),
        ),
        (NextStep::MeasureHeap, None) => {
            "to decide, name a metric of its heap in podLeaks.gauges, and add memory to podLeaks.ignore".into()
        }
        (NextStep::Ignore, None) => format!("to go without, add {resource} to podLeaks.ignore"),
        (NextStep::RepeatFaults, None) => "add cycles, which podLeaks.residues needs".into(),
        (NextStep::RunLonger { hours } | NextStep::LiveLonger { hours, .. }, Some(plan)) => {
            // Faults and restarts take up to half of a test.
            let current = plan.duration.map_or(0.0, |it| it.as_std().as_secs_f64() / 60.0);
            let minutes = (120.0 * hours).max(2.0 * current).ceil();
            advice!["repeat the test with ", TestOption::Duration.set(format!("{minutes}m"))].word(author)
        }
        (NextStep::MeasureHeap, Some(_)) => {
            advice!["watch the heap in the metrics of your runtime, and add ", TestOption::Ignore.list(&["memory"])]
                .word(author)
        }
        (NextStep::Ignore, Some(_)) => {
            advice!["remove the cause, or go without it with ", TestOption::Ignore.list(&[resource])].word(author)
        }
        (NextStep::RepeatFaults, Some(_)) => {
            advice!["repeat the test with a longer ", TestOption::Duration].word(author)
        }
    }
}

pub(crate) const fn for_unmeasured(unmeasured: &Unmeasured) -> &'static str {
    match (unmeasured.cause, unmeasured.runtime, &unmeasured.resource) {
        (GapCause::Unwanted, ..) => "allow the signals, if the program tolerates them",
        (GapCause::OtherProcesses, ..) => "nothing, if the processes do the same work",
        (_, Runtime::Go, Resource::Heap | Resource::Goroutines) => {
            "import net/http/pprof, and listen on a port of localhost"
        }
        _ => "remove that reason, if this resource matters",
    }
}

pub(crate) fn for_leak(resource: Option<&Resource>, site: Option<&str>) -> Remedy {
    let allow = resource.map(|resource| allow_growth(resource, site));
    // An orphan and a child of PID 1 look the same.
    if resource == Some(&Resource::Processes) && site.is_some_and(|site| site.ends_with(Site::ZOMBIE)) {
        return Remedy { fix: REAP.into(), allow };
    }
    let site = site.map_or_default(|site| format!(", starting at {site}"));
    let fix = match resource {
        Some(Resource::Goroutines | Resource::Threads) => "end each of them with its request, on errors too",
        Some(Resource::Sockets | Resource::Descriptors) => "close each of them after its use, on errors too",
        Some(Resource::Processes) => "wait for each child process",
        _ => "find what keeps these objects, and remove them or limit their cache",
    };
    Remedy { fix: format!("{fix}{site}"), allow }
}

pub(crate) fn for_residue(fault: &Fault, residue: &ResidueEvidence) -> Remedy {
    let held = residue.resource.noun();
    let fix = match fault.behavior {
        Some(ExperimentKind::Abort | ExperimentKind::ConnectAndClose) => {
            format!("when a client leaves, cancel the calls of its request, and release their {held}")
        }
        Some(ExperimentKind::Burst) => {
            format!("limit the pool that holds the {held}, and let it shrink when it is idle")
        }
        Some(ExperimentKind::UnknownPaths) => {
            "keep nothing for each path, such as a label of a metric; a cache needs a limit".into()
        }
        Some(
            ExperimentKind::Stall
            | ExperimentKind::Reset
            | ExperimentKind::DeadConnections
            | ExperimentKind::IdleConnections
            | ExperimentKind::Outage
            | ExperimentKind::Hang,
        ) => {
            format!("when a call to {} fails, release its {held}; a newer driver may do that", words::peers(fault))
        }
        Some(
            ExperimentKind::BadNetwork
            | ExperimentKind::Restart
            | ExperimentKind::Kill
            | ExperimentKind::Crash
            | ExperimentKind::ReplaceDependency
            | ExperimentKind::Lifecycle,
        )
        | None => format!("release the {held} on the path that handles this fault"),
    };
    Remedy { fix, allow: Some(allow_growth(&residue.resource, residue.site.as_deref())) }
}

/// Returns the narrowest way to allow a growth: its site without the line or the state, or else its whole resource.
fn allow_growth(resource: &Resource, site: Option<&str>) -> Allow {
    /// Maximum length of an item of `ignore` in bytes.
    const MAX_BYTES: usize = 160;
    let name = site.map(words::without_place).filter(|name| (1..=MAX_BYTES).contains(&name.len()));
    Allow::Growth(name.map_or_else(|| resource.to_string(), str::to_owned))
}
