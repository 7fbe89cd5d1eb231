//! Answers to each question, and the ways in which a search ends without one.

use super::{SearchPhase::*, *};
use soak_api::{ConditionStatus, status::condition};

#[test]
fn first_bad_version_is_found_after_both_ends() {
    for first in 1..8 {
        let world = World::new(versions()).complete(|version, _| fails_if(version >= first));
        world.assert_ended(Succeeded, "Answered", &format!("v{first} is the first bad version (9"));
        assert_eq!([0, 1].map(|index| world.status().runs[index].candidate), [7, 0]);
        assert_eq!(world.answer().failure.as_deref(), Some("NonZeroExit in step order"));
    }
}

#[test]
fn answer_is_confirmed_on_both_sides_and_counts_runs() {
    let world = World::new(versions()).complete(|version, _| fails_if(version >= 4));
    world.assert_ended(Succeeded, "Answered", "runs fail from there on, and 0 of ");
    assert_eq!(world.status().runs.iter().rev().take(2).map(|run| run.candidate).collect::<Vec<_>>(), [3, 4]);
}

#[test]
fn lucky_runs_of_bad_versions_do_not_mislead_search() {
    let failed = || with_check(ended(RunPhase::Failed, Reason::CriteriaNotMet), Outcome::Failed, 3.0);
    for (first, lucky) in (1..8).flat_map(|first| (0..3).map(move |lucky| (first, lucky))) {
        let result = |version, run: usize| if version >= first && run % 3 != lucky { failed() } else { succeeded() };
        World::new(versions()).complete(result).assert_ended(
            Succeeded,
            "Answered",
            &format!("v{first} is the first bad"),
        );
    }
}

#[test]
fn earlier_failure_shows_bad_version_if_all_runs_fail() {
    let after = |cycles: u32| RunState {
        cycles: CycleCounts { succeeded: cycles, failed: 1, ..CycleCounts::default() },
        ..failed_in("order")
    };
    let result = |version, run: usize| after([1, 0, 2][run % 3] + if version >= 5 { 0 } else { 40 });
    World::new(versions()).complete(result).assert_ended(Succeeded, "Answered", "v5 is the first bad version");
}

#[test]
fn answer_names_earlier_regression_that_it_has_seen() {
    let mut world = World::new(versions());
    let runs = [(0, 0), (2, 0), (3, 6), (5, 6), (6, 20), (7, 20)].into_iter().flat_map(|(candidate, failures)| {
        (0..20).map(move |run| {
            let (outcome, cause) = if run < failures { ("Failed", "check p99") } else { ("Succeeded", "") };
            json!({"name": "r", "candidate": candidate, "created": true, "outcome": outcome, "cause": cause, "cleanCycles": u8::from(cause.is_empty())})
        })
    });
    world.search.status = serde_json::from_value(json!({"runs": runs.collect::<Vec<_>>()})).unwrap();
    let world = world.complete(|version, _| {
        if version >= 6 {
            with_check(ended(RunPhase::Failed, Reason::CriteriaNotMet), Outcome::Failed, 3.0)
        } else {
            succeeded()
        }
    });
    world.assert_ended(
        Succeeded,
        "Answered",
        "an earlier version also fails more often: 12 of 41 runs from v3 on, and 0 of 40 before it",
    );
}

#[test]
fn equal_ends_have_no_culprit() {
    for is_bad in [|_| true, |_| false, |version| version < 3] {
        let world = World::new(versions()).complete(|version, _| fails_if(is_bad(version)));
        world.assert_ended(Inconclusive, "NoDifference", "v7 doesn't fail more often than v0");
        assert_eq!(world.answer().first_bad, None);
    }
}

#[test]
fn other_failure_does_not_mislead_search() {
    let other =
        RunState { cycles: CycleCounts { succeeded: 3, failed: 1, ..CycleCounts::default() }, ..failed_in("login") };
    let world =
        World::new(versions()).complete(|it, _| if (2..6).contains(&it) { other.clone() } else { fails_if(it >= 6) });
    world.assert_ended(Succeeded, "Answered", "v6 is the first bad version");
}

#[test]
fn version_whose_test_breaks_is_never_bad() {
    let search = |untestable| {
        World::new(versions()).complete(|it, _| if it == untestable { broken() } else { fails_if(it >= 5) })
    };
    search(3).assert_ended(Succeeded, "Answered", "v5 is the first bad version");
    search(4).assert_ended(Inconclusive, "Untestable", "The first bad version is between v4 and v5");
    search(7).assert_ended(Inconclusive, "Untestable", "3 runs for v7 had no result, the last because of SetupFailed");
    let world = World::new(versions()).complete(|it, _| failed_in(if it == 7 { "order" } else { "login" }));
    world.assert_ended(
        Inconclusive,
        "Untestable",
        "for v0 had no result, the last because of NonZeroExit in step login",
    );
}

#[test]
fn minimal_faults_are_found_after_empty_set() {
    let search =
        |is_bad: fn(u32) -> bool| World::new(json!({"minimalFaults": {}})).complete(|set, _| fails_if(is_bad(set)));
    let world = search(|set| set & 0b1010 == 0b1010);
    world.assert_ended(Succeeded, "Answered", "The failure needs pause + drop (9");
    assert_eq!(
        (world.status().runs[0].candidate, &world.answer().faults[..]),
        (0, &["pause".into(), "drop".into()][..])
    );
    search(|_| true).assert_ended(Inconclusive, "NoDifference", "also occurs without any of the faults");
    search(|_| false).assert_ended(Inconclusive, "NoDifference", "No failure has occurred with all faults: 0 of ");
}

#[test]
fn capacity_has_bounds_and_values_of_checks() {
    let search = |capacity| {
        World::new(loads()).complete(|load, _| {
            if load > capacity {
                with_check(ended(RunPhase::Failed, Reason::CriteriaNotMet), Outcome::Failed, 3.0)
            } else {
                with_check(succeeded(), Outcome::Succeeded, 0.5)
            }
        })
    };
    let world = search(300);
    world.assert_ended(Succeeded, "Answered", "The highest rate that holds is 300: runs with 310 fail (check p99)");
    assert_eq!(world.status().runs[0].values, [("p99".into(), 0.5)].into());
    search(5).assert_ended(Inconclusive, "NoDifference", "Even the lowest rate, 10, fails");
    search(5_000).assert_ended(Inconclusive, "NoDifference", "rate 1000 still holds");
}

/// Returns a run whose check has `factor` times the value with the candidate, and a little noise.
fn measured(factor: f64) -> impl Fn(u32, usize) -> RunState {
    move |version, index| {
        with_check(succeeded(), Outcome::Succeeded, [1.0, factor][version as usize] * [0.5, 0.501, 0.499][index % 3])
    }
}

#[test]
fn comparison_swaps_order_and_finds_only_worse_candidate() {
    for (place, active) in [(None, 1), (Some("copy"), 2)] {
        let mut world = World::new(pairs(place));
        world.reconcile();
        assert_eq!(world.observation.runs.len(), active);
        let world = world.complete(measured(1.1));
        world.assert_ended(Succeeded, "Answered", "B is slower than A: p99 changes by +9.8 %");
        assert_eq!(world.status().runs.iter().map(|run| run.candidate).collect::<Vec<_>>(), [0, 1, 1, 0, 0, 1, 1, 0]);
    }
    for (factor, max, is_slower) in
        [(1.0, Some(1.0), false), (0.9, Some(1.0), false), (0.9, None, true), (1.1, None, false)]
    {
        let mut world = World::new(pairs(None));
        world.plan.checks[0].max = max;
        assert_eq!(world.complete(measured(factor)).answer().slower, Some(is_slower), "{factor}, {max:?}");
    }
}

#[test]
fn pair_with_skipped_run_is_repeated() {
    let world =
        World::new(pairs(Some("copy"))).complete(|it, run| if run == 2 { broken() } else { measured(1.1)(it, run) });
    world.assert_ended(Succeeded, "Answered", "in 4 pairs; skipped pairs: 1");
    let world = World::new(pairs(None)).complete(|it, run| if it == 1 { broken() } else { measured(1.1)(it, run) });
    assert_eq!((&world.status().reason, world.answer().slower), (&Reason::Untestable, None));
}

#[test]
fn spent_budget_reports_what_is_known() {
    let mut world = World::new(loads());
    world.search.spec.max_runs = 7;
    let world = world.complete(|load, _| fails_if(load > 300));
    world.assert_ended(
        Inconclusive,
        "BudgetSpent",
        "The budget of 7 runs is spent. The highest rate that holds is 240",
    );

    let mut world = World::new(loads());
    world.reconcile();
    assert_eq!(decide(&world.search, &world.observation, world.now).wake_at, Some(world.now + TimeDelta::days(1)));
    world.now += TimeDelta::days(1);
    let world = world.complete(|_, _| succeeded());
    world.assert_ended(Inconclusive, "BudgetSpent", "is spent");
    assert_eq!(world.created, [0]);
}

#[test]
fn suspended_search_finishes_its_run_and_starts_no_other() {
    let mut world = World::new(versions());
    world.reconcile();
    world.search.spec.suspend = true;
    world.finish_runs(|_, _| fails_if(true));
    world.reconcile();
    assert_eq!(
        (&world.status().reason, &*world.status().progress, world.created.len()),
        (&Reason::Suspended, "1/200", 1)
    );
    world.search.spec.suspend = false;
    world.complete(|version, _| fails_if(version > 2)).assert_ended(Succeeded, "Answered", "v3");
}

#[test]
fn aborted_search_waits_for_cleanup_and_notifies_once() {
    let mut spec = pairs(Some("copy"));
    spec["notifications"] = json!({"secretName": "chat"});
    let mut world = World::new(spec);
    world.reconcile();
    world.search.spec.abort = true;
    world.reconcile();
    assert!(world.status().phase == Running && world.observation.runs.iter().all(|run| run.is_stopping));
    world.finish_runs(|_, _| unreachable!());
    assert_eq!(world.decide(), [SearchEffect::Notify]);
    world.assert_ended(Aborted, "Aborted", "aborted");
    world.reconcile();
    world.observation.is_notified = false;
    assert_eq!(world.decide(), []);
}

#[test]
fn run_that_appears_after_abort_is_aborted() {
    let mut world = World::new(versions());
    world.perform(&SearchEffect::Validate);
    assert_eq!(world.decide(), [SearchEffect::Create(0)]);
    world.search.spec.abort = true;
    assert_eq!((world.decide(), world.status().phase), (Vec::new(), Aborted));
    world.perform(&SearchEffect::Create(0));
    assert!(matches!(world.decide()[..], [SearchEffect::Abort { .. }]));
}

#[test]
fn invalid_search_fails_at_once_and_missing_permission_after_five_minutes() {
    let blocked = |reason: Reason| {
        let mut world = World::new(versions());
        world.observation.problem = Some(Problem { reason, message: "the cause".into() });
        world.decide();
        world
    };
    blocked(Reason::InvalidSpec).assert_ended(Failed, "InvalidSpec", "the cause");
    for (reason, last) in [(Reason::PermissionDenied, Failed), (Reason::ServerUnavailable, Pending)] {
        let mut world = blocked(reason.clone());
        for (minutes, phase, stalled) in [(0, Pending, false), (1, Pending, true), (4, last, true)] {
            world.now += TimeDelta::minutes(minutes);
            world.decide();
            world.assert_ended(phase, &reason, "the cause");
            assert_eq!(
                condition::find(&world.status().conditions, "Stalled").unwrap().status == ConditionStatus::True,
                stalled
            );
        }
    }
}

#[test]
fn remaining_fault_ends_search_and_keeps_its_run() {
    let mut world = World::new(versions());
    world.search.spec.runs_history_limit = 0;
    let world = world.complete(|_, _| RunState { unreverted_injections: vec!["kill".into()], ..failed_in("order") });
    world.assert_ended(Failed, "LeftBehind", "A fault of run s-u-1 remains");
    assert_eq!(world.observation.runs.len(), 1);
}
