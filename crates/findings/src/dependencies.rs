//! Table that says what the service does without each of its dependencies, and the gaps for those that weren't tested.

use chrono::TimeDelta;

use crate::{
    Run, advice,
    rules::wrong_responses,
    words::{self, count, whole_seconds},
};
use soak_analysis::load::cause;
use soak_api::{
    advice::Advice,
    findings::{Dependency, ExperimentKind, FaultResult, Finding, FindingKind, IncidentKind, Outage, RequestEffect},
    format,
    records::{CycleRecord, SummaryRecord},
    status::test_plan::PartKind,
};

/// Titles of the columns.
pub const TITLES: [&str; 5] = ["Dependency", "Connections per pod", "While it is down", "Recovery", "While it hangs"];
/// Time around an outage in which the end of a container can belong to it. It covers the default grace period.
const RESTART_REACH: TimeDelta = TimeDelta::seconds(40);
/// Share of failed requests from which the table calls them all.
const ALL: f64 = 0.95;

/// Returns one row for each dependency that was down alone, and that the test could judge.
pub fn rows(summary: &SummaryRecord, sections: &[&CycleRecord]) -> Vec<[String; 5]> {
    let run = Run::new(summary, sections);
    run.incidents.faults.iter().filter_map(|result| row(&run, result)).collect()
}

fn row(run: &Run<'_>, result: &FaultResult) -> Option<[String; 5]> {
    let (dependency, outage) = result.dependency.as_ref().zip(result.outage.as_ref())?;
    let mut effects = Vec::from_iter(
        is_tested(run, result).then(|| describe_requests(outage.requests, outage.error.as_deref())).flatten(),
    );
    if has_empty_responses(run, result) {
        effects.retain(|_| outage.requests != RequestEffect::Succeed);
        effects.push("responses are empty".into());
    }
    let mut incidents = run.incidents.failures.iter().filter(|it| it.fault == Some(result.fault.path()));
    if incidents.clone().any(|it| matches!(it.kind, IncidentKind::Restart(_))) {
        effects.push("pods restart".into());
    } else if outage.unready_after_seconds.is_some() {
        effects.push("pods not ready".into());
    }
    effects.extend(outage.growth.map(|growth| format!("memory +{}/s", format::bytes(growth.bytes_per_second))));
    let known = run.incidents.dependencies.iter().find(|it| it.name == dependency.name).unwrap_or(dependency);
    let connections = match known.connections {
        0 => "short ones".into(),
        1 => "1".into(),
        most => format!("up to {}", count(most)),
    };
    let recovery = match result.slowest_recovery_seconds {
        Some(seconds) => whole_seconds(seconds),
        None if incidents.any(|it| it.kind == IncidentKind::NoRecovery) => "none".into(),
        None => "unknown".into(),
    };
    let mut same =
        run.incidents.faults.iter().filter(|it| it.dependency.as_ref().is_some_and(|it| it.name == dependency.name));
    let hang = same.find_map(|it| describe_requests(it.hang?, None)).unwrap_or_else(|| "not tested alone".into());
    (!effects.is_empty()).then(|| [dependency.name.clone(), connections, effects.join("; "), recovery, hang])
}

fn describe_requests(requests: RequestEffect, error: Option<&str>) -> Option<String> {
    let status = error.and_then(cause::to_status).map_or_default(|status| format!(" with {status}"));
    Some(match requests {
        RequestEffect::Unknown => return None,
        RequestEffect::Succeed => "requests succeed".into(),
        RequestEffect::Slow { seconds } => format!("requests succeed after {}", format::duration(seconds)),
        RequestEffect::Fail { share, seconds } if share >= ALL => {
            format!("requests fail{status} after {}", format::duration(seconds))
        }
        RequestEffect::Fail { share, .. } => {
            format!("{} of the requests fail{status}", format::value((100.0 * share).round() / 100.0, "%"))
        }
        RequestEffect::Hang => "requests get no response".into(),
        RequestEffect::JobsFinish => "jobs finish".into(),
        RequestEffect::JobsWait => "jobs wait".into(),
        RequestEffect::NoJobs => "no job was tested".into(),
    })
}

/// Returns whether an outage says something about the requests that need its dependency.
fn is_tested(run: &Run<'_>, result: &FaultResult) -> bool {
    let Some((dependency, outage)) = result.dependency.as_ref().zip(result.outage.as_ref()) else { return false };
    dependency.is_used
        || outage.requests != RequestEffect::Succeed
        || outage.growth.is_some()
        || has_empty_responses(run, result)
}

/// Returns whether successful responses have lacked their data during a fault.
pub(crate) fn has_empty_responses(run: &Run<'_>, result: &FaultResult) -> bool {
    wrong_responses::empty(run).any(|empty| empty.faults.contains(&result.fault.path()))
}

/// Returns whether a container has ended during an outage, or around it.
pub(crate) fn has_restart(run: &Run<'_>, outage: &Outage) -> bool {
    let restarts = run.incidents.failures.iter().filter(|it| matches!(it.kind, IncidentKind::Restart(_)));
    restarts.flat_map(|incident| &incident.periods).any(|end| {
        let after = end.from - outage.from;
        -RESTART_REACH <= after && (after - RESTART_REACH).as_seconds_f64() <= outage.seconds
    })
}

/// Returns the gaps for the dependencies that the requests don't use, and for those beyond the last outage.
pub(crate) fn gaps(run: &Run<'_>) -> Vec<Finding> {
    let (outages, others): (Vec<&FaultResult>, Vec<&FaultResult>) =
        run.incidents.faults.iter().partition(|it| it.fault.behavior == Some(ExperimentKind::Outage));
    // The gap of an outage that proves nothing has its reason.
    if outages.iter().any(|it| it.uncertainty.is_some()) {
        return Vec::new();
    }
    if outages.is_empty() || !run.is_judged() || run.has_ended_early() {
        return Vec::new();
    }
    let has_result = |dependency: &Dependency| {
        let mut own = outages.iter().filter(|it| it.dependency.as_ref().is_some_and(|it| it.name == dependency.name));
        own.any(|result| is_tested(run, result))
    };
    let gap = |subject: &str, all: &[&Dependency], reason: &str, fix: Advice| {
        let names: Vec<&str> = all.iter().filter(|it| !has_result(it)).map(|it| it.name.as_str()).collect();
        (!names.is_empty()).then(|| Finding {
            id: words::id(FindingKind::NotTested, subject),
            kind: FindingKind::NotTested,
            message: format!("not tested: what the service does without {} (because {reason})", names.join(", ")),
            fix: run.word(fix),
            ..Finding::default()
        })
    };
    let all = &run.incidents.dependencies;
    let has_outage = |dependency: &&Dependency| {
        outages.iter().any(|it| it.dependency.as_ref().is_some_and(|it| it.name == dependency.name))
    };
    // An outage that no call has met doesn't know its dependency.
    let unnamed = outages.iter().filter(|it| it.dependency.is_none()).count();
    let (mut failed, mut rest): (Vec<&Dependency>, Vec<&Dependency>) = all.iter().partition(has_outage);
    failed.extend(rest.drain(..unnamed.min(rest.len())));
    // If the requests use no dependency at all, the gap of the other faults says so.
    let is_named = !all.iter().any(has_result) && others.iter().any(|it| it.fault.peers.is_some() && it.shortfalls > 0);
    let unused =
        gap("unused-dependencies", &failed, "few or no requests cause calls to it", advice::for_unused_dependency());
    let part = run.plan.and_then(|plan| plan.part(PartKind::Experiment(ExperimentKind::Outage)));
    // Each outage has a second step, in which its dependency hangs.
    let has_room = part.is_some_and(|part| outages.len() < part.steps.len() / 2);
    let later = if has_room {
        gap(
            "dependencies",
            &rest,
            "the pods first called it after the fault that finds the dependencies",
            advice::for_unused_dependency(),
        )
    } else {
        let reason = format!("the duration has room for only {}", words::counted(outages.len() as u64, "outage"));
        gap("dependencies", &rest, &reason, advice::for_more_outages())
    };
    unused.filter(|_| !is_named).into_iter().chain(later).collect()
}

/// Returns the gap for dependencies whose pods the service calls directly, if a test has replaced none.
pub(crate) fn direct_calls(run: &Run<'_>) -> Option<Finding> {
    let names: Vec<&str> =
        run.incidents.dependencies.iter().filter(|it| it.is_direct).map(|it| it.name.as_str()).collect();
    if names.is_empty()
        || !run.is_judged()
        || run.plan?.part(PartKind::Experiment(ExperimentKind::ReplaceDependency)).is_some()
    {
        return None;
    }
    let part = format!("new addresses (because the pods call those of the pods of {} directly)", names.join(", "));
    Some(Finding { fix: run.word(advice::for_direct_calls()), ..words::not_tested(&part) })
}
