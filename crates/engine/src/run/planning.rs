//! Time before a run with `spec.test` has its plan. The run first acquires the mutex of its workload, so that it is planned for the
//! workload as the previous test has left it.

use chrono::TimeDelta;

use super::{
    conditions,
    ending::{check_interruption, finish, store_summary_and_finish},
    has_waited_too_long, mutex, prepare_attempt, reject_spec,
};
use crate::{Context, terminate};
use soak_api::{
    Reason, RunState,
    checkpoint::RunPhase,
    findings::FindingKind,
    records::{Blame, BlameReader, Verdict},
    spec::test::WorkloadRef,
    status::test_plan::TestPlan,
};
use soak_plan::PlanError;

/// Interval in which a run looks for its plan.
const CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(1);

/// State of a test that has no plan.
#[derive(Clone, Debug, PartialEq)]
pub struct Planning {
    pub workload: WorkloadRef,
    /// Name of the mutex in the spec.
    pub mutex: Option<String>,
    pub obstacle: Option<Obstacle>,
}

/// Reason why the latest attempt to plan a test has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    pub reason: Reason,
    pub message: String,
    /// Whether waiting can't help. A workload or a permission can still be created.
    pub is_final: bool,
}

pub(crate) fn wait(planning: &Planning, status: &mut RunState, context: &mut Context<'_>) {
    if status.started_at.is_some() && !status.phase.is_final() {
        let problem = "the ConfigMap with its plan was deleted, so the test can't continue; rerun the run";
        return reject_spec(&PlanError::new("spec.test", problem), status, context);
    }
    if !prepare_attempt("", status, context) {
        return;
    }
    let workload_ref = planning.workload.clone();
    status.test_plan = Some(Box::new(TestPlan { workload_ref, ..TestPlan::default() }));
    status.phase = RunPhase::Validating;
    // The plan of that digest is lost, and the next one can differ.
    status.spec_digest.clear();
    status.validated = false;
    check_interruption("", status, context);
    // A dry run changes nothing, so it waits for no other test.
    let mutex = (!context.run.spec.dry_run).then(|| planning.workload.mutex());
    if status.termination.is_some() {
        store_summary_and_finish(status, context);
    } else if mutex::acquire_after(planning.mutex.as_ref(), mutex.as_ref(), status, context) {
        match &planning.obstacle {
            Some(Obstacle { reason, message, is_final }) if *is_final || context.run.spec.dry_run => {
                terminate(status, reason, message, context);
                finish(RunPhase::Failed, status, context);
            }
            Some(Obstacle { reason, message, .. }) if has_waited_too_long(reason, message, status, context) => {}
            _ => context.wake(context.now + CHECK_INTERVAL),
        }
    }
    conditions::update(None, status, context);
}

/// Returns the final phase of a run. Dashboards and notifications read `Failed` as a broken service, so a test has it only for that.
pub(crate) fn spare_service(phase: RunPhase, status: &RunState) -> RunPhase {
    let Some(end) = status.termination.as_ref().filter(|_| status.test_plan.is_some()) else { return phase };
    let verdict = Verdict { phase, reason: end.reason.clone(), message: String::new(), cause: end.cause.clone() };
    let blame = verdict.blame(status.cycles.completed, BlameReader::Report);
    // No failure of the test itself can put the data of one request into the response to another.
    let has_mix_up = status.loads.iter().any(|load| load.content.as_ref().is_some_and(|it| it.mix_ups.is_some()))
        && status.findings.iter().any(|finding| finding.kind == FindingKind::WrongResponse);
    if blame == Some(Blame::Test) && !has_mix_up { RunPhase::Inconclusive } else { phase }
}
