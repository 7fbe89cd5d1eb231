//! Results of runs that count, and of those that are skipped.

use super::*;
use soak_api::{checkpoint::Termination, status::search::SearchRun};

fn record(spec: Value, state: &RunState) -> SearchRun {
    let (world, mut run) = (World::new(spec), SearchRun::default());
    outcome::record(&mut run, state, world.search.spec.question().unwrap(), &world.plan.checks);
    run
}

#[test]
fn only_failure_of_system_counts() {
    let failed = |reason| ended(RunPhase::Failed, reason);
    let cause = Cause::FailedRequests { load: "a".into() };
    let overloaded =
        Termination { reason: Reason::LoadFailed, message: String::new(), cause, at: DateTime::UNIX_EPOCH };
    let cases = vec![
        (failed_in("group/a"), Some("NonZeroExit in step group/a")),
        (with_check(failed(Reason::CriteriaNotMet), Outcome::Failed, 2.0), Some("check p99")),
        (failed(Reason::AlertFiring), Some("AlertFiring")),
        (RunState { termination: Some(overloaded), ..failed(Reason::LoadFailed) }, Some("LoadFailed")),
        (RunState { infrastructure_failures: 1, ..failed_in("order") }, None),
        (failed(Reason::LoadFailed), None),
        (failed(Reason::SetupFailed), None),
        (failed(Reason::CleanupFailed), None),
        (failed(Reason::InvalidSpec), None),
        (ended(RunPhase::Inconclusive, Reason::Inconclusive), None),
        (ended(RunPhase::Aborted, Reason::Aborted), None),
        (RunState::default(), None),
    ];
    for (state, cause) in cases {
        let run = record(versions(), &state);
        assert_eq!(
            run.outcome,
            Some(if cause.is_some() { RunOutcome::Failed } else { RunOutcome::Skipped }),
            "{run:?}"
        );
        assert!(cause.is_none_or(|cause| run.cause == cause), "{run:?}");
    }
}

#[test]
fn comparison_needs_positive_values_of_all_cycles() {
    for (state, outcome) in [
        (with_check(ended(RunPhase::Failed, Reason::CriteriaNotMet), Outcome::Failed, 2.0), RunOutcome::Failed),
        (with_check(failed_in("order"), Outcome::Succeeded, 0.1), RunOutcome::Skipped),
        (with_check(succeeded(), Outcome::Succeeded, 0.0), RunOutcome::Skipped),
        (succeeded(), RunOutcome::Skipped),
    ] {
        assert_eq!(record(pairs(None), &state).outcome, Some(outcome), "{state:?}");
    }
}

#[test]
fn deleted_run_is_skipped_and_not_created_again() {
    let mut world = World::new(versions());
    world.reconcile();
    world.observation.runs.clear();
    world.reconcile();
    let runs = &world.status().runs;
    assert_eq!((runs[0].outcome, runs[1].candidate, &world.created[..]), (Some(RunOutcome::Skipped), 7, &[0, 1][..]));
}
