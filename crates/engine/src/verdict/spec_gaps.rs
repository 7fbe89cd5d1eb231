//! Gaps that only the spec shows, because it says what the run had to test. One finding is among them: a load that nothing judges.

use crate::{busy_node, faults, loads, monitor, signals};
use soak_api::{
    RunState,
    checkpoint::Cause,
    findings::{Finding, FindingKind},
    records::{NO_WORK, only_watches},
    status::test_plan::TestPlan,
};
use soak_findings::words;
use soak_plan::Plan;

/// Maximum number of faults and of monitors that are named.
const MAX_NAMED: usize = 5;

/// Returns the gaps of a run that has finished its cycles, the most important one of each kind first.
pub(super) fn find(plan: &Plan, status: &RunState) -> Vec<Finding> {
    let author = TestPlan::author(status.test_plan.as_deref());
    let repeat = soak_findings::repeat_without_cause().word(author);
    let mut all = Vec::new();
    if let Some(loads::Unjudged { load, message }) = loads::find_unjudged_failure(plan, status) {
        let fix = "read the errors of the load in the report; if they are expected, add a check that allows them";
        let finding = new(FindingKind::LostRequests, &load, message, fix);
        all.push(Finding { source: Cause::FailedRequests { load }, ..finding });
    }
    all.extend(busy_node::find_gap_outside_of_cycles(status));
    if let Some(message) = signals::describe_worst(status) {
        let fix =
            &format!("set {}, or start Node.js with --inspect", soak_findings::without_signals(author).word(author));
        all.push(Finding { source: Cause::Signal, ..new(FindingKind::Incomplete, "signal", message, fix) });
    }
    if let Some(gap) = monitor::longest_gap(plan, status) {
        all.push(new(kind(gap.is_long), "monitors", gap.message, &repeat));
    }
    let without_pods = monitor::without_pods(plan, status);
    for (name, pods) in without_pods.iter().take(MAX_NAMED) {
        let message = format!("the monitor {name} found no pod with {pods}");
        let fix = "correct its selector, owner or namespace, or remove the monitor";
        all.push(new(kind(true), &format!("monitor/{name}"), message, fix));
    }
    let mut without_samples = monitor::without_samples(plan, status);
    without_samples.retain(|name| without_pods.iter().all(|(other, _)| other != name));
    for name in without_samples.into_iter().take(MAX_NAMED) {
        let message = format!("the monitor {name} had no sample");
        all.push(new(
            kind(false),
            &format!("monitor/{name}"),
            message,
            "if you expected some, check its query or selector",
        ));
    }
    all.extend(find_fault_gaps(plan, status));
    for loads::Note { load, message, summary, .. } in
        loads::notes(plan, status).into_iter().filter(|it| it.prevents_success)
    {
        let gap = new(kind(true), &format!("load/{load}"), if author.has_test() { summary } else { message }, &repeat);
        all.push(Finding { source: Cause::Load { load }, ..gap });
    }
    if tests_no_work(plan) && !author.has_test() {
        all.push(new(kind(false), "work", NO_WORK.into(), "add a load, or a step that gives the pods work"));
    }
    // The name of the pod would change the ID.
    let spins =
        status.untested_spins().map(|it| Finding { id: words::id(kind(false), "spin"), ..words::not_tested(&it) });
    all.extend(spins.chain(status.named_omissions().map(|part| words::not_tested(part))));
    all
}

/// Returns the gap for cycles whose outcomes neither meet nor miss the criteria.
pub(super) fn undecided_cycles(message: String) -> Finding {
    new(FindingKind::Undecided, "cycles", message, "remove what made cycles inconclusive, or add cycles")
}

fn new(kind: FindingKind, subject: &str, message: String, fix: &str) -> Finding {
    Finding { id: words::id(kind, subject), kind, message, fix: fix.into(), ..Finding::default() }
}

const fn kind(is_required: bool) -> FindingKind {
    if is_required { FindingKind::Incomplete } else { FindingKind::NotTested }
}

fn find_fault_gaps(plan: &Plan, status: &RunState) -> Vec<Finding> {
    let mut all = Vec::new();
    if let missed @ 1.. = status.cycles_without_overlap {
        let message =
            format!("in {missed} of {} cycles, a fault overlapped no step (NoOverlap)", status.cycles.completed);
        all.push(new(kind(false), "overlap", message, "lengthen the fault, or start it earlier"));
    }
    // The gap of a fault that has done less than planned says why.
    let results = status.incidents.iter().flat_map(|incidents| &incidents.faults);
    let explained: Vec<String> = results.filter(|it| it.shortfalls > 0).map(|it| it.fault.path()).collect();
    let mut untested = faults::find_untested(plan, status);
    untested.retain(|fault| fault.is_required || !explained.contains(&fault.name));
    if let Some(first) = untested.first() {
        let names = untested.iter().take(MAX_NAMED).map(|fault| fault.name.as_str()).collect::<Vec<_>>().join(", ");
        let message = format!("no cycle has tested these faults: {names}");
        all.push(new(kind(first.is_required), "faults", message, "read why in the records of their steps"));
    }
    all
}

fn tests_no_work(plan: &Plan) -> bool {
    let steps: Vec<&str> = plan.phases.iter().flat_map(|phase| &phase.steps).map(|step| step.action.kind()).collect();
    let monitors: Vec<_> = plan.monitors.iter().map(|monitor| monitor.source.kind()).collect();
    plan.loads.is_empty() && only_watches(&steps, &monitors)
}
