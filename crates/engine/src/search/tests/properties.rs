//! Properties of all searches, whatever their runs do and whenever the operator crashes.

use proptest::{prelude::*, test_runner::RngSeed};

use super::*;

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// `World` also checks that no run is created twice.
    #[test]
    fn crashes_change_nothing_and_limits_hold(
        question in 0_usize..5,
        limit in 0_u32..3,
        results in prop::collection::vec(0_u8..8, 24),
        crashes in prop::collection::vec(0_usize..4, 0..80),
    ) {
        let mut spec = [versions(), json!({"minimalFaults": {}}), loads(), pairs(None), pairs(Some("copy"))][question].clone();
        (spec["maxRuns"], spec["runsHistoryLimit"]) = (results.len().into(), limit.into());
        let result = |candidate: u32, index: usize| match results[index] {
            0 => broken(),
            1 => failed_in("login"),
            other => with_check(fails_if(other == 2 || candidate % 7 > 4), Outcome::Succeeded, other.into()),
        };
        let mut world = World::new(spec.clone());
        for performed in crashes {
            // The operator stores the status, performs some effects, and forgets its plan.
            let effects = world.decide();
            world.observation.plan = None;
            effects.iter().take(performed).for_each(|effect| world.perform(effect));
            if performed != 1 {
                world.finish_runs(result);
            }
        }
        let (world, undisturbed) = (world.complete(result), World::new(spec).complete(result));
        prop_assert_eq!(world.status(), undisturbed.status());
        prop_assert_eq!(world.created.len(), world.status().runs.len());
        for outcome in RunOutcome::ALL {
            let all: Vec<_> = world.status().runs.iter().filter(|run| run.outcome == Some(outcome)).collect();
            for (age, run) in (0..).zip(all.iter().rev()) {
                prop_assert_eq!(world.observation.runs.iter().any(|it| it.name == run.name), age < limit);
            }
        }
    }
}
