//! Gaps: parts of a soak that a run set out to test, and couldn't.

use crate::{
    Found, Rank, Role, Run, advice,
    checks::{MAX_CHECKS, describe_for_test, residues},
    dependencies, rules,
    words::{self, counted},
};
use soak_analysis::load::{MAX_NAMES, OTHER, SCRIPT};
use soak_api::{
    RequestFigure,
    advice::{Advice, Author},
    checkpoint::{Cause, CheckResult, GapCause, Outcome, RunPhase},
    findings::{ExperimentKind, FaultResult, Finding, FindingKind, Incident},
    records::{CycleRecord, SummaryRecord, find_untested},
};

pub(crate) fn find(run: &Run<'_>) -> Vec<Found> {
    let mut found = Vec::new();
    if run.is_judged() && !run.has_ended_early() {
        let mut checks: Vec<&CheckResult> = run.summary.checks.iter().take(MAX_CHECKS).collect();
        // A check that only lacks its baseline is the least concern.
        checks.sort_by_key(|check| check.evidence.mean.is_some() && check.evidence.value.is_none());
        found
            .extend(checks.iter().filter(|it| it.status.outcome == Outcome::Inconclusive).map(|it| undecided(run, it)));
        found.extend(checks.iter().flat_map(|check| leak_gaps(run, check)));
    }
    // The end of such a test has cut its last fault short, which the gap of the remaining parts says.
    if !(run.is_test() && run.has_ended_early()) {
        found.extend(shortfalls(run));
    }
    found.extend(
        dependencies::gaps(run)
            .into_iter()
            .chain(dependencies::direct_calls(run))
            .map(|gap| Found::new(gap, Rank::Check)),
    );
    found.extend(rejected_requests(run));
    found.extend(unchecked_responses(run));
    if run.is_judged() {
        found.extend(rules::wrong_writes::gaps(run).into_iter().map(|gap| Found::new(gap, Rank::Check)));
    }
    if run.is_judged()
        && let Some(lifecycle) = &run.incidents.lifecycle
    {
        let gaps = [rules::ignored_sigterm::gap(lifecycle), rules::growing_files::gap(lifecycle)];
        found.extend(gaps.into_iter().flatten().map(|gap| Found::new(gap, Rank::Check)));
    }
    if run.summary.incidents.is_none() {
        found.extend(run.summary.not_tested.iter().map(|part| Found::new(words::not_tested(part), Rank::Check)));
    }
    found
}

/// Returns the gap for the usual parts that a successful run lacks, such as a load. The plan of a test names its own.
pub fn find_missing_parts(summary: &SummaryRecord, sections: &[&CycleRecord]) -> Option<Finding> {
    let run = Run::new(summary, sections);
    if summary.verdict.phase != RunPhase::Succeeded || summary.cycles.completed == 0 || run.is_test() {
        return None;
    }
    let has_fault = !run.history.faults.is_empty() || !run.incidents.faults.is_empty();
    let parts = find_untested(&summary.loads.iter().collect::<Vec<_>>(), has_fault, &summary.checks);
    let message = format!("not tested: {}", parts.join(", "));
    (!parts.is_empty()).then(|| gap(FindingKind::NotTested, "parts", message, "add them to the spec, if they matter"))
}

/// Removes the gaps of a test that only follow from another one, and words the others without cycles. One that prevents a success remains.
pub(crate) fn simplify(run: &Run<'_>, all: &mut Vec<Found>) {
    let [cycles, faults, optional_faults] =
        [(FindingKind::Undecided, "cycles"), (FindingKind::Incomplete, "faults"), (FindingKind::NotTested, "faults")]
            .map(|(kind, subject)| words::id(kind, subject));
    let is_general = |it: &Found| [&cycles, &faults].contains(&&it.finding.id);
    let has_cause = all.iter().any(|it| it.finding.kind.prevents_success() && !is_general(it));
    all.retain(|it| it.finding.id != optional_faults && !(has_cause && is_general(it)));
    for Found { finding, .. } in all.iter_mut().filter(|it| is_general(it)) {
        let message =
            if finding.id == faults { "some faults have not occurred" } else { "a part of the test was disturbed" };
        (finding.message, finding.fix) = (message.into(), advice::READ_REPORT.into());
    }
    let is_of_load = |it: &Found| it.finding.kind.prevents_success() && matches!(it.finding.source, Cause::Load { .. });
    if run.has_sent_nothing() && run.incidents.ending.is_none() && all.iter().any(is_of_load) {
        all.retain(|it| !it.finding.kind.is_gap() || is_of_load(it));
        for Found { finding, .. } in all.iter_mut().filter(|it| is_of_load(it)) {
            if !run.has_ended_early() {
                finding.message = "the pod of the load didn't start in time, so no request was sent".into();
            }
            advice::START_LOAD.clone_into(&mut finding.fix);
        }
    }
}

/// Returns the gaps for the parts that the plan of a finished test has left out.
pub(crate) fn left_out(run: &Run<'_>) -> Vec<Finding> {
    let parts = run.plan.filter(|_| run.is_judged()).into_iter().flat_map(|plan| &plan.left_out);
    parts
        .filter(|part| !part.does_not_apply)
        .map(|part| Finding { fix: part.fix.clone(), ..words::not_tested(&part.describe()) })
        .collect()
}

pub(crate) fn gap(kind: FindingKind, subject: &str, message: String, fix: impl Into<String>) -> Finding {
    Finding { id: words::id(kind, subject), kind, message, fix: fix.into(), ..Finding::default() }
}

/// Turns a symptom that the node has caused into a gap.
pub fn excuse(symptom: Finding, author: Author) -> Finding {
    let message =
        format!("other programs overloaded the node and starved the pods, so this proves nothing: {}", symptom.message);
    Finding {
        during: symptom.during,
        first_at: symptom.first_at,
        source: symptom.source,
        ..gap(FindingKind::BusyNode, "cpu", message, advice::for_busy_node().word(author))
    }
}

/// Turns a missing recovery that new pods have shown too into a gap.
pub(crate) fn outside_cause(run: &Run<'_>, symptom: Finding, incident: &Incident) -> Finding {
    let (kind, subject, node, fix) = if incident.is_node_busy {
        (FindingKind::BusyNode, "cpu", " on a node without idle CPU", advice::for_starved_dependency())
    } else {
        (FindingKind::Incomplete, "outside-cause", "", advice::for_outside_cause())
    };
    let message =
        format!("new pods had the same symptom{node}, so its cause is outside of the pods: {}", symptom.message);
    let Finding { during, first_at, source, .. } = symptom;
    Finding { during, first_at, source, ..gap(kind, subject, message, run.word(fix)) }
}

/// Returns the gap for a careful repair that has failed, and has ended the run.
pub(crate) fn unrepaired(step: Finding, incident: &Incident) -> Finding {
    let message =
        format!("the run ended early, because it couldn't replace the pods that didn't recover: {}", incident.message);
    let Finding { during, first_at, source, .. } = step;
    Finding { during, first_at, source, ..gap(FindingKind::Incomplete, "repair", message, advice::UNREPAIRED) }
}

fn undecided(run: &Run<'_>, CheckResult { status, evidence }: &CheckResult) -> Found {
    let source = Cause::Check { check: status.name.clone() };
    if evidence.is_node_busy || evidence.disturbance.is_some() {
        let message = describe_for_test(run, evidence).unwrap_or_else(|| status.message.clone());
        let finding = match &evidence.disturbance {
            Some(cause) => {
                let message = format!("{cause}, so this proves nothing: {message}");
                Finding {
                    source,
                    ..gap(FindingKind::Incomplete, "disturbed", message, run.word(advice::for_disturbance()))
                }
            }
            None => excuse(Finding { message, source, ..Finding::default() }, run.author()),
        };
        return Found::new(finding, Rank::Check);
    }
    if let Some(leak) = &evidence.leak {
        let fix = leak.next_step.map(|step| advice::for_open_leak(step, leak.resource.as_ref(), run.plan));
        let fix = fix.unwrap_or_else(|| run.word(advice::for_short_search()));
        let finding = gap(FindingKind::Undecided, &status.name, status.message.clone(), fix);
        return Found { finding: Finding { source, ..finding }, rank: Rank::Check, role: Role::OpenLeak };
    }
    let is_latency = evidence.metric_name().figure() == Some(RequestFigure::Latency) && evidence.release.is_none();
    let (message, fix): (String, Advice) = if !run.is_test() {
        (format!("check {} is inconclusive: {}", status.name, status.message), advice::UNDECIDED.into())
    } else if evidence.mean.is_some() && evidence.value.is_none() {
        ("the test has no baseline yet".into(), "nothing, because this test starts one".into())
    } else if is_latency {
        ("too few requests have ended to decide about their latency".into(), advice::for_too_few_samples())
    } else {
        (status.message.clone(), advice::for_too_few_samples())
    };
    Found::new(Finding { source, ..gap(FindingKind::Undecided, &status.name, message, run.word(fix)) }, Rank::Check)
}

/// Returns the fix for the check of a `podLeaks` monitor in a handwritten run, if that check is inconclusive.
pub fn describe_next_step(check: &CheckResult) -> Option<String> {
    let leak = check.evidence.leak.as_ref()?;
    Some(advice::for_open_leak(leak.next_step?, leak.resource.as_ref(), None))
}

fn leak_gaps(run: &Run<'_>, check: &CheckResult) -> Vec<Found> {
    let source = Cause::Check { check: check.status.name.clone() };
    let mut found = Vec::new();
    for residue in residues(check).filter(|residue| !residue.is_proven) {
        let subject = format!("{}/{}", run.fault(&residue.step).step, residue.resource);
        found.push(Finding {
            during: Some(residue.step.clone()),
            first_at: Some(residue.since),
            ..gap(FindingKind::Unproven, &subject, residue.message.clone(), run.word(advice::for_unproven_residue()))
        });
    }
    let unmeasured = check.evidence.leak.iter().flat_map(|leak| &leak.unmeasured);
    // What the user of a test has excluded is no gap.
    for missing in unmeasured.filter(|it| !(run.is_test() && it.cause == GapCause::Unwanted)) {
        let part = format!("leaks of {} (because {})", missing.resource.noun(), missing.reason);
        found.push(Finding { fix: advice::for_unmeasured(missing).into(), ..words::not_tested(&part) });
    }
    for clause in check.evidence.leak.iter().flat_map(|leak| &leak.gaps) {
        found.push(gap(
            FindingKind::NotTested,
            &check.status.name,
            clause.clone(),
            run.word(advice::for_unjudged_resource()),
        ));
    }
    found.into_iter().map(|it| Found::new(Finding { source: source.clone(), ..it }, Rank::Check)).collect()
}

/// Returns a gap for the faults that have done less than their specs say. Those with the same reason share one.
fn shortfalls(run: &Run<'_>) -> Vec<Found> {
    let mut groups: Vec<Vec<&FaultResult>> = Vec::new();
    // The table of a test says that the service calls nothing, the gap of an outage names its dependency, and empty
    // responses are an effect although they succeed.
    let is_named = |it: &FaultResult| {
        run.is_test() && has_no_peers(it) || it.outage.is_some() || dependencies::has_empty_responses(run, it)
    };
    let is_gap =
        |result: &&FaultResult| result.shortfall.is_some() && result.uncertainty.is_none() && !is_named(result);
    for result in run.incidents.faults.iter().filter(is_gap) {
        let is_same = |it: &FaultResult| {
            if has_no_peers(it) {
                has_no_peers(result)
            } else {
                (&it.shortfall, it.shortfalls) == (&result.shortfall, result.shortfalls)
            }
        };
        match groups.iter_mut().find(|group| is_same(group[0])) {
            Some(group) => group.push(result),
            None => groups.push(vec![result]),
        }
    }
    let describe = |group: &Vec<&FaultResult>| {
        let first = group[0];
        let names = group.iter().map(|it| it.fault.step.as_str()).collect::<Vec<_>>().join(", ");
        let faults = if group.len() == 1 { format!("the fault {names}") } else { format!("the faults {names}") };
        let finding = if has_no_peers(first) {
            let message = format!("{faults} had nothing to act on, because the pods called no other server");
            gap(FindingKind::NotTested, "peers", message, advice::NO_PEERS)
        } else if run.is_test() {
            let message = format!("{faults} had too little effect: {}", first.shortfall.as_deref().unwrap_or_default());
            let fix = if first.fault.peers.is_some() {
                run.word(advice::for_unused_dependency())
            } else {
                advice::SHORTFALL.into()
            };
            gap(FindingKind::NotTested, &format!("fault/{}", first.fault.step), message, fix)
        } else {
            let (cycles, reason) = (counted(run.summary.cycles.completed.into(), "cycle"), first.shortfall.as_deref());
            let message = format!(
                "{faults} did less than planned in {} of {cycles}: {}",
                first.shortfalls,
                reason.unwrap_or_default()
            );
            gap(FindingKind::NotTested, &format!("fault/{}", first.fault.step), message, advice::SHORTFALL)
        };
        Found::new(Finding { during: Some(first.fault.path()), ..finding }, Rank::Check)
    };
    groups.iter().map(describe).collect()
}

pub(crate) fn has_no_peers(result: &FaultResult) -> bool {
    use ExperimentKind::{DeadConnections, Reset, Stall};
    matches!(result.fault.behavior, Some(Stall | Reset | DeadConnections))
        && result.uncertainty.is_none()
        && result.fault.peers.is_none()
        && result.shortfalls == result.times
}

/// Returns the gap for the requests that the application has always rejected, so that they have tested little.
fn rejected_requests(run: &Run<'_>) -> Option<Found> {
    let all = run.summary.loads.iter().flat_map(|load| &load.by_name);
    let rejected = all.filter(|(name, it)| {
        let successes = it.figures.requests.saturating_sub(it.figures.failures);
        // A handwritten load names the requests that are redirected in its own note.
        let rejected = it.client_errors.saturating_add(if run.is_test() { it.redirects } else { 0 });
        rejected > 0 && rejected >= successes && ![OTHER, SCRIPT].contains(&name.as_str())
    });
    let names: Vec<&str> = rejected.map(|(name, _)| name.as_str()).take(MAX_NAMES).collect();
    if names.is_empty() || !run.is_judged() || run.incidents.ending.is_some() {
        return None;
    }
    let responses = if run.is_test() { "a redirect or a 4xx" } else { "a 4xx" };
    let message = format!("the requests {} only ever got {responses}", names.join(", "));
    Some(Found::new(
        gap(FindingKind::NotTested, "requests", message, run.word(advice::for_rejected_requests())),
        Rank::Check,
    ))
}

/// Returns the gap for a handwritten load that has checked none of its responses. A test has a row for them.
fn unchecked_responses(run: &Run<'_>) -> Option<Found> {
    let results = rules::wrong_responses::results(run)
        .find(|it| it.compared == 0)
        .filter(|_| run.is_judged() && !run.is_test())?;
    let (reason, fix) = if results.has_learned_fault || results.responses == 0 {
        ("the load had no 45 s without a network fault at its start", "set warmUp of the load to 45s")
    } else {
        ("no URL was repeated with the same data", "send a GET whose response stays the same")
    };
    let message = format!("not tested: the content of the responses (because {reason})");
    Some(Found::new(gap(FindingKind::NotTested, "responses", message, fix), Rank::Check))
}
