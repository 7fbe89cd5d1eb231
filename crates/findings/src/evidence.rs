//! Gaps of a test whose parts lack evidence. A part counts only if the service was normal before it, and the part has happened.

use std::mem::discriminant;

use crate::{
    Found, Rank, Role, Run, advice,
    gaps::{gap, has_no_peers},
    words,
};
use soak_api::{
    advice::TestOption,
    checkpoint::{Cause, RunPhase},
    findings::{Ending, ExperimentKind, FaultResult, Finding, FindingKind, Incidents, Uncertainty},
    status::test_plan::{PartKind, TestPlan},
};

/// Name for all faults of the network.
pub(crate) const NETWORK: &str = "network faults";

pub(crate) fn gaps(run: &Run<'_>) -> Vec<Finding> {
    let Some(plan) = run.plan else { return Vec::new() };
    let mut all = uncertainties(run, plan);
    if run.is_judged() && !run.has_ended_early() {
        all.extend(
            [unused_dependencies(run, plan), missing_outages(run, plan), missing_stop(run, plan)].into_iter().flatten(),
        );
    } else if run.summary.verdict.phase == RunPhase::Failed {
        let rest = words::not_tested("the remaining parts (because the test has ended early)");
        all.push(Finding { fix: run.word(advice::for_earlier_finding()), ..rest });
    }
    all
}

/// Returns the gap for a test that has ended because it couldn't prove anything more.
pub(crate) fn explain_ending(run: &Run<'_>) -> Option<Finding> {
    let ending = run.incidents.ending?;
    let (kind, subject) = match ending {
        Ending::NoRequests | Ending::NoSuccess(_) | Ending::Denied => (FindingKind::Incomplete, "start"),
        Ending::Expired => (FindingKind::Incomplete, "credentials"),
        Ending::BusyNode => (FindingKind::BusyNode, "cpu"),
        Ending::WorkloadChanged => (FindingKind::Incomplete, "workload"),
    };
    Some(gap(kind, subject, run.summary.verdict.message.clone(), run.word(advice::for_ending(ending))))
}

/// Turns the errors of an inconclusive test into gaps. What has made it inconclusive can be their cause.
pub(crate) fn turn_errors_into_gaps(run: &Run<'_>, all: &mut [Found]) {
    let errors =
        all.iter_mut().filter(|it| run.summary.verdict.phase == RunPhase::Inconclusive && !it.finding.kind.is_gap());
    for found in errors {
        let Finding { id, message, during, first_at, source, .. } = std::mem::take(&mut found.finding);
        let message = format!("the cause of this can be outside of the service: {message}");
        let unproven = gap(FindingKind::Unproven, &id, message, run.word(advice::repeat_without_cause()));
        *found =
            Found { finding: Finding { during, first_at, source, ..unproven }, rank: Rank::Check, role: Role::None };
    }
}

/// Returns the names of the parts that the workload itself rules out.
pub(crate) fn inapplicable<'a>(plan: &'a TestPlan, incidents: &Incidents) -> Vec<&'a str> {
    let mut names: Vec<&str> = plan.left_out.iter().filter(|it| it.does_not_apply).map(|it| it.part.as_str()).collect();
    let mut of_network = network_results(plan, incidents).peekable();
    if of_network.peek().is_some() && of_network.all(has_no_peers) {
        names.push(NETWORK);
    }
    names
}

/// Returns a clause that says why a part proves nothing.
pub(crate) fn describe(uncertainty: &Uncertainty) -> String {
    match uncertainty {
        Uncertainty::NotNormal(symptom) => format!("the service was not normal before: {symptom}"),
        Uncertainty::NotStarted(reason) => format!("the fault couldn't start: {reason}"),
        Uncertainty::Disturbed(cause) => cause.clone(),
    }
}

/// Returns the results of the faults of the network, except the outage around a crash.
fn network_results<'a>(plan: &'a TestPlan, incidents: &'a Incidents) -> impl Iterator<Item = &'a FaultResult> + Clone {
    incidents.faults.iter().filter(|FaultResult { fault, .. }| {
        fault.behavior.is_some_and(ExperimentKind::is_of_network)
            && plan.part_of_step(&fault.phase, &fault.step) != PartKind::Experiment(ExperimentKind::Crash)
    })
}

/// Returns one gap for each kind of uncertainty, with the names of its parts.
fn uncertainties(run: &Run<'_>, plan: &TestPlan) -> Vec<Finding> {
    let uncertain = || run.incidents.faults.iter().filter_map(|it| Some((&it.fault, it.uncertainty.as_ref()?)));
    let mut all: Vec<Finding> = Vec::new();
    for (fault, uncertainty) in uncertain() {
        let (subject, fix) = match uncertainty {
            Uncertainty::NotNormal(_) => (
                "not-normal",
                "find out why the requests failed or were slow before the fault, and repeat the test".into(),
            ),
            Uncertainty::NotStarted(_) => ("not-started", advice::repeat_without_cause()),
            Uncertainty::Disturbed(_) => ("disturbed", advice::for_disturbance()),
        };
        let same = uncertain().filter(|(_, other)| discriminant(*other) == discriminant(uncertainty));
        let mut names: Vec<&str> = same.map(|(it, _)| plan.part_of_step(&it.phase, &it.step).name()).collect();
        names.dedup();
        let message = format!("the test has no result for {}, because {}", names.join(", "), describe(uncertainty));
        let source = Cause::Step { phase: fault.phase.clone(), step: fault.step.clone() };
        let new = Finding { source, ..gap(FindingKind::Incomplete, subject, message, run.word(fix)) };
        if all.iter().all(|known| known.id != new.id) {
            all.push(new);
        }
    }
    all
}

/// Returns the gap for a service whose dependencies the path of its probe doesn't use. No network fault has then tested anything.
fn unused_dependencies(run: &Run<'_>, plan: &TestPlan) -> Option<Finding> {
    let results = network_results(plan, &run.incidents);
    let peers = results.clone().find_map(|it| it.fault.peers.as_ref())?;
    let has_effect = |it: &FaultResult| it.shortfalls < it.times || it.uncertainty.is_some();
    (plan.has_default_path && !results.clone().any(has_effect)).then(|| {
        let message = format!("the service depends on {peers}, but the path of its probe uses no dependency, so the network faults prove nothing");
        gap(FindingKind::Incomplete, "dependencies", message, run.word(soak_api::advice!["name a request of your users with ", TestOption::Path]))
    })
}

/// Returns the gap for dependencies that had no outage, because the fault that finds them had no result at first.
fn missing_outages(run: &Run<'_>, plan: &TestPlan) -> Option<Finding> {
    let Incidents { faults, dependencies, failures, .. } = &*run.incidents;
    let is_explained = !failures.is_empty()
        || faults.iter().any(|it| it.uncertainty.is_some() || it.fault.behavior == Some(ExperimentKind::Outage));
    plan.part(PartKind::Experiment(ExperimentKind::Outage)).filter(|_| !dependencies.is_empty() && !is_explained)?;
    let message = "the service has dependencies, but the test found them too late for their outages".into();
    Some(gap(FindingKind::Incomplete, "outage", message, advice::READ_REPORT))
}

/// Returns the gap for pods that were replaced without an inspector that saw their end.
fn missing_stop(run: &Run<'_>, plan: &TestPlan) -> Option<Finding> {
    let has = |kind| plan.part(PartKind::Experiment(kind)).is_some();
    let is_expected = has(ExperimentKind::Lifecycle) && (has(ExperimentKind::Restart) || has(ExperimentKind::Kill));
    let is_measured = run.incidents.lifecycle.as_ref().is_some_and(|it| it.stop.is_some());
    (is_expected && !is_measured).then(|| Finding {
        fix: run.word(advice::for_busy_node()),
        repeat: crate::parts::repeat(run, PartKind::Experiment(ExperimentKind::Lifecycle)),
        ..words::not_tested("how deleted pods end (because no inspector saw the end of a pod)")
    })
}
