//! Gaps: parts of a soak that a run set out to test, and couldn't.

use crate::{
    Found, Rank, Role, Run, advice,
    checks::{MAX_CHECKS, residues},
    words::{self, counted},
};
use soak_analysis::load::{MAX_NAMES, OTHER, SCRIPT};
use soak_api::{
    checkpoint::{Cause, CheckResult, Outcome},
    findings::{FaultBehavior, FaultResult, Finding, FindingKind, Incident},
};

pub(crate) fn find(run: &Run<'_>) -> Vec<Found> {
    let mut found = Vec::new();
    if run.is_judged() && !run.has_ended_early() {
        let mut checks: Vec<&CheckResult> = run.summary.checks.iter().take(MAX_CHECKS).collect();
        // A check that only lacks its baseline is the least concern.
        checks.sort_by_key(|check| check.evidence.mean.is_some() && check.evidence.value.is_none());
        found.extend(checks.iter().filter(|it| it.status.outcome == Outcome::Inconclusive).map(|it| undecided(it)));
        found.extend(checks.iter().flat_map(|check| leak_gaps(run, check)));
    }
    found.extend(shortfalls(run));
    found.extend(rejected_requests(run));
    if run.summary.incidents.is_none() {
        found.extend(run.summary.not_tested.iter().map(|part| Found::new(words::not_tested(part), Rank::Check)));
    }
    found
}

fn gap(kind: FindingKind, subject: &str, message: String, fix: &str) -> Finding {
    Finding { id: words::id(kind, subject), kind, message, fix: fix.into(), ..Finding::default() }
}

/// Turns a symptom that the node has caused into a gap.
pub fn excuse(symptom: Finding) -> Finding {
    let message =
        format!("other programs overloaded the node and starved the pods, so this proves nothing: {}", symptom.message);
    Finding {
        during: symptom.during,
        first_at: symptom.first_at,
        source: symptom.source,
        ..gap(FindingKind::BusyNode, "cpu", message, advice::BUSY_NODE)
    }
}

/// Turns a missing recovery that new pods have shown too into a gap.
pub(crate) fn outside_cause(symptom: Finding, incident: &Incident) -> Finding {
    let (kind, subject, node, fix) = if incident.is_node_busy {
        (FindingKind::BusyNode, "cpu", " on a node without idle CPU", advice::STARVED_DEPENDENCY)
    } else {
        (FindingKind::Incomplete, "outside-cause", "", advice::OUTSIDE_CAUSE)
    };
    let message =
        format!("new pods had the same symptom{node}, so its cause is outside of the pods: {}", symptom.message);
    let Finding { during, first_at, source, .. } = symptom;
    Finding { during, first_at, source, ..gap(kind, subject, message, fix) }
}

/// Returns the gap for a careful repair that has failed, and has ended the run.
pub(crate) fn unrepaired(step: Finding, incident: &Incident) -> Finding {
    let message =
        format!("the run ended early, because it couldn't replace the pods that didn't recover: {}", incident.message);
    let Finding { during, first_at, source, .. } = step;
    Finding { during, first_at, source, ..gap(FindingKind::Incomplete, "repair", message, advice::UNREPAIRED) }
}

fn undecided(CheckResult { status, evidence }: &CheckResult) -> Found {
    let source = Cause::Check { check: status.name.clone() };
    if evidence.is_node_busy {
        let symptom = Finding { message: status.message.clone(), source, ..Finding::default() };
        return Found::new(excuse(symptom), Rank::Check);
    }
    if evidence.leak.is_some() {
        let finding = gap(FindingKind::Undecided, &status.name, status.message.clone(), advice::OPEN_LEAK);
        return Found { finding: Finding { source, ..finding }, rank: Rank::Check, role: Role::OpenLeak };
    }
    let message = format!("check {} is inconclusive: {}", status.name, status.message);
    Found::new(Finding { source, ..gap(FindingKind::Undecided, &status.name, message, advice::UNDECIDED) }, Rank::Check)
}

fn leak_gaps(run: &Run<'_>, check: &CheckResult) -> Vec<Found> {
    let source = Cause::Check { check: check.status.name.clone() };
    let mut found = Vec::new();
    for residue in residues(check).filter(|residue| !residue.is_proven) {
        let subject = format!("{}/{}", run.fault(&residue.step).step, residue.resource);
        found.push(Finding {
            during: Some(residue.step.clone()),
            first_at: Some(residue.since),
            ..gap(FindingKind::Unproven, &subject, residue.message.clone(), advice::UNPROVEN)
        });
    }
    for clause in check.evidence.leak.iter().flat_map(|leak| &leak.gaps) {
        found.push(gap(FindingKind::NotTested, &check.status.name, clause.clone(), advice::UNJUDGED_RESOURCE));
    }
    found.into_iter().map(|it| Found::new(Finding { source: source.clone(), ..it }, Rank::Check)).collect()
}

/// Returns a gap for the faults that have done less than their specs say. Those with the same reason share one.
fn shortfalls(run: &Run<'_>) -> Vec<Found> {
    let mut groups: Vec<Vec<&FaultResult>> = Vec::new();
    for result in run.incidents.faults.iter().filter(|result| result.shortfall.is_some()) {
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

fn has_no_peers(result: &FaultResult) -> bool {
    use FaultBehavior::{DeadConnections, Reset, Stall};
    matches!(result.fault.behavior, Some(Stall | Reset | DeadConnections))
        && result.fault.peers.is_none()
        && result.shortfalls == result.times
}

/// Returns the gap for the requests that the application has always rejected, so that they have tested little.
fn rejected_requests(run: &Run<'_>) -> Option<Found> {
    let all = run.summary.loads.iter().flat_map(|load| &load.by_name);
    let rejected = all.filter(|(name, it)| {
        let successes = it.figures.requests.saturating_sub(it.figures.failures);
        it.client_errors > 0 && it.client_errors >= successes && ![OTHER, SCRIPT].contains(&name.as_str())
    });
    let names: Vec<&str> = rejected.map(|(name, _)| name.as_str()).take(MAX_NAMES).collect();
    if names.is_empty() || !run.is_judged() {
        return None;
    }
    let message = format!("the requests {} only ever got a 4xx", names.join(", "));
    Some(Found::new(gap(FindingKind::NotTested, "requests", message, advice::REJECTED), Rank::Check))
}
