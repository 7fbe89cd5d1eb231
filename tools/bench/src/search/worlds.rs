//! Share of wrong answers among those that state at least 95 %, in worlds whose failures depend on each other in different ways.

use anyhow::Result;
use fastrand::Rng;
use serde_json::{Map, json};

use super::{CYCLES, FAULTS, VERSIONS, finished_run, flaky_run, means, simulate};
use crate::results::{Results, number, rounded};
use soak_api::RunState;

const STATED: f64 = 0.95;

/// Way in which good and bad candidates fail.
#[derive(Clone, Copy)]
struct World {
    name: &'static str,
    /// Returns a run of a bad or a good candidate.
    run: fn(&mut Rng, bool) -> RunState,
    has_difference: bool,
}

/// Returns a run that fails as a whole, as with a failed check.
fn whole_run(rng: &mut Rng, rate: f64) -> RunState {
    let has_failed = rng.f64() < rate;
    finished_run(if has_failed { 0 } else { CYCLES }, has_failed)
}

const WORLDS: [World; 5] = [
    World {
        name: "independentCycles",
        run: |rng, is_bad| flaky_run(rng, if is_bad { 0.2 } else { 0.0 }),
        has_difference: true,
    },
    World {
        name: "wholeRuns",
        run: |rng, is_bad| whole_run(rng, if is_bad { 0.5 } else { 0.0 }),
        has_difference: true,
    },
    World {
        name: "background",
        run: |rng, is_bad| flaky_run(rng, if is_bad { 0.2 } else { 0.02 }),
        has_difference: true,
    },
    World { name: "noDifference", run: |rng, _| whole_run(rng, 0.5), has_difference: false },
    World { name: "noDifferenceInBackground", run: |rng, _| flaky_run(rng, 0.02), has_difference: false },
];

/// Result of one search.
struct Judged {
    /// Whether the answer states at least 95 %. "No difference" is an answer too.
    is_sure: bool,
    is_right: bool,
    runs: usize,
}

pub(super) fn measure(results: &mut Results) -> Result<()> {
    let (mut worlds, mut worst) = (Map::new(), 0.0_f64);
    for (question, search) in [("firstBad", first_bad as fn(_, &mut Rng) -> _), ("minimalFaults", minimal_faults)] {
        for world in WORLDS {
            let [sure, wrong, runs] = means(|rng| {
                let Judged { is_sure, is_right, runs } = search(world, rng)?;
                Ok([is_sure.into(), (is_sure && !is_right).into(), number(runs)])
            })?;
            let wrong = if sure > 0.0 { wrong / sure } else { 0.0 };
            worst = worst.max(wrong);
            let figures = json!({"sureRate": rounded(sure), "wrongRate": rounded(wrong), "meanRuns": rounded(runs)});
            worlds.insert(format!("{question}/{}", world.name), figures);
        }
    }
    results.record("worlds", worlds);
    results.at_most("worstWrongRate", worst, 0.07);
    Ok(())
}

fn first_bad(world: World, rng: &mut Rng) -> Result<Judged> {
    let (values, first): (Vec<_>, _) = ((0..VERSIONS).map(|it| it.to_string()).collect(), rng.u32(1..VERSIONS));
    let question = json!({"parameter": "version", "values": values});
    let found = simulate("firstBad", &question, |_, version| (world.run)(rng, version >= first))?;
    Ok(Judged {
        is_sure: found.last_answer.probabilities.iter().any(|probability| *probability >= STATED),
        is_right: found.last_answer.first_bad == world.has_difference.then(|| first.to_string()),
        runs: found.runs,
    })
}

fn minimal_faults(world: World, rng: &mut Rng) -> Result<Judged> {
    let mut needed = rng.choose_multiple(0..FAULTS, 2);
    needed.sort_unstable();
    let is_bad = |set: u32| needed.iter().all(|fault| set >> fault & 1 == 1);
    let found = simulate("minimalFaults", &json!({}), |_, set| (world.run)(rng, is_bad(set)))?;
    let expected = needed.iter().filter(|_| world.has_difference).map(u32::to_string);
    Ok(Judged { is_sure: found.has_concluded, is_right: expected.eq(found.last_answer.faults), runs: found.runs })
}
