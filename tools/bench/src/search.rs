//! Benchmark `search`: cost and error rates of searches. The engine decides, and a simulation provides the final states of the runs.

mod worlds;

use std::{f64::consts::TAU, time::Instant};

use anyhow::{Result, bail};
use chrono::DateTime;
use fastrand::Rng;
use serde_json::{Value, json};

use crate::results::{Results, number, rounded};
use soak_api::{
    Reason, RunState, SoakSearch,
    checkpoint::{CheckResult, CheckStatus, ChecksState, CycleCounts, Evidence, Outcome, RunPhase},
    status::search::{Answer, SearchCheck, SearchPhase},
};
use soak_engine::search::{ObservedRun, SearchEffect, SearchObservation, decide};
use soak_plan::search::SearchPlan;

/// Number of simulated searches for each result.
const SEARCHES: u32 = 1_000;
const VERSIONS: u32 = 32;
const FAULTS: u32 = 5;
/// Number of cycles of a run that looks for a failure.
const CYCLES: u32 = 5;
/// Number of cycles of a run in a pair.
const PAIR_CYCLES: usize = 4;
const CHECK: &str = "latency";

/// Finished search.
struct Finished {
    /// Answer of a search that has succeeded.
    answer: Option<Answer>,
    /// Best answer, however the search has ended.
    last_answer: Answer,
    /// Whether the search has found an answer or no difference within its budget.
    has_concluded: bool,
    runs: usize,
    cycles: u32,
}

/// Runs the benchmark with fixed seeds.
pub fn measure() -> Result<Results> {
    let (started, mut results) = (Instant::now(), Results::new("search"));
    let [right, cycles] = means(|rng| first_bad(rng, 0.02, 0.2))?;
    results.at_least("firstBadRightRate", right, 0.95);
    results.at_most("firstBadMeanCycles", cycles, 255.0);
    results.at_most("firstBadFalseCulpritRate", 1.0 - means(|rng| first_bad(rng, 0.2, 0.2))?[0], 0.05);
    let [right, cycles] = means(faults)?;
    results.at_least("faultsRightRate", right, 0.93);
    results.record("faultsMeanCycles", rounded(cycles));
    worlds::measure(&mut results)?;
    let [error, runs] = means(capacity)?;
    results.at_most("capacityError", error, 0.05);
    results.record("capacityMeanRuns", rounded(runs));
    results.at_most("pairFalseAlarmRate", means(|rng| pairs(rng, 1.0, true))?[0], 0.06);
    results.at_least("pairFoundRate", means(|rng| pairs(rng, 1.03, true))?[0], 0.9);
    results.record("alternatingFoundRate", rounded(means(|rng| pairs(rng, 1.03, false))?[0]));
    results.record("seconds", rounded(started.elapsed().as_secs_f64()));
    Ok(results)
}

/// Returns the means of the figures of all searches.
fn means<const N: usize>(search: impl Fn(&mut Rng) -> Result<[f64; N]>) -> Result<[f64; N]> {
    let mut sums = [0.0; N];
    for seed in 0..SEARCHES {
        let figures = search(&mut Rng::with_seed(seed.into()))?;
        sums.iter_mut().zip(figures).for_each(|(sum, figure)| *sum += figure);
    }
    Ok(sums.map(|sum| sum / f64::from(SEARCHES)))
}

/// Executes a search with its default budget. `run` gets the index and the candidate of each run.
fn simulate(field: &str, question: &Value, mut run: impl FnMut(usize, u32) -> RunState) -> Result<Finished> {
    let spec = json!({"serviceAccountName": "soak", "runTemplate": {"spec": {}}, field: question});
    let mut search: SoakSearch = serde_json::from_value(json!({"metadata": {"name": "s"}, "spec": spec}))?;
    let mut plan = SearchPlan::default();
    plan.injections = (0..FAULTS).map(|fault| fault.to_string()).collect();
    plan.checks = vec![SearchCheck { name: CHECK.into(), max: Some(10.0), ..SearchCheck::default() }];
    let (mut observation, mut cycles) = (SearchObservation { plan: Some(plan), ..SearchObservation::default() }, 0);
    loop {
        let decision = decide(&search, &observation, DateTime::UNIX_EPOCH);
        let status = search.status.insert(decision.status);
        if status.phase.is_final() {
            let answer = status.answer.clone().filter(|_| status.phase == SearchPhase::Succeeded);
            let has_concluded = [Reason::Answered, Reason::NoDifference].contains(&status.reason);
            return Ok(Finished {
                answer,
                has_concluded,
                last_answer: status.answer.take().unwrap_or_default(),
                runs: status.runs.len(),
                cycles,
            });
        }
        observation.runs.clear();
        for effect in decision.effects {
            let SearchEffect::Create(index) = effect else { continue };
            let (name, state) = (status.runs[index].name.clone(), run(index, status.runs[index].candidate));
            cycles += state.cycles.completed;
            observation.runs.push(ObservedRun {
                name,
                has_finished: true,
                state: Some(state.into()),
                ..ObservedRun::default()
            });
        }
        if observation.runs.is_empty() {
            bail!("the search starts no run: {}", status.message);
        }
    }
}

fn finished_run(succeeded: u32, has_failed: bool) -> RunState {
    let failed = has_failed.into();
    let (phase, reason) = if has_failed {
        (RunPhase::Failed, Reason::FailurePolicyExceeded)
    } else {
        (RunPhase::Succeeded, Reason::CriteriaMet)
    };
    let cycles = CycleCounts { completed: succeeded + failed, succeeded, failed, ..CycleCounts::default() };
    RunState { phase, reason, cycles, ..RunState::default() }
}

/// Returns a run whose cycles fail independently, and which ends at its first failure.
fn flaky_run(rng: &mut Rng, rate: f64) -> RunState {
    let failure = (0..CYCLES).find(|_| rng.f64() < rate);
    finished_run(failure.unwrap_or(CYCLES), failure.is_some())
}

/// Returns a factor around 1 with a normal distribution.
fn noise(rng: &mut Rng, deviation: f64) -> f64 {
    1.0 + deviation * (-2.0 * (1.0 - rng.f64()).ln()).sqrt() * (TAU * rng.f64()).cos()
}

/// Returns whether the search is right, and its cycles. With equal rates, it is right if it names no version.
fn first_bad(rng: &mut Rng, good: f64, bad: f64) -> Result<[f64; 2]> {
    let (values, first): (Vec<_>, _) = ((0..VERSIONS).map(|it| it.to_string()).collect(), rng.u32(1..VERSIONS));
    let question = json!({"parameter": "version", "values": values});
    let found = simulate("firstBad", &question, |_, version| flaky_run(rng, if version < first { good } else { bad }))?;
    let is_right = found.answer.and_then(|it| it.first_bad) == (good < bad).then(|| first.to_string());
    Ok([is_right.into(), found.cycles.into()])
}

/// Returns whether the search finds the two faults that are needed, and its cycles.
fn faults(rng: &mut Rng) -> Result<[f64; 2]> {
    let mut needed = rng.choose_multiple(0..FAULTS, 2);
    needed.sort_unstable();
    let rate = |set: u32| if needed.iter().all(|fault| set >> fault & 1 == 1) { 0.2 } else { 0.0 };
    let found = simulate("minimalFaults", &json!({}), |_, set| flaky_run(rng, rate(set)))?;
    let is_right = found.answer.is_some_and(|it| it.faults.into_iter().eq(needed.iter().map(u32::to_string)));
    Ok([is_right.into(), found.cycles.into()])
}

/// Returns the relative error of the load that holds, and the number of runs. A search without an answer has an error of 100 %.
fn capacity(rng: &mut Rng) -> Result<[f64; 2]> {
    let (capacity, question) =
        (200.0 * 25_f64.powf(rng.f64()), json!({"parameter": "rate", "min": 100, "max": 10_000}));
    let found =
        simulate("capacity", &question, |_, load| finished_run(1, f64::from(load) > capacity * noise(rng, 0.03)))?;
    let holds = found.answer.and_then(|it| it.holds).unwrap_or(0);
    Ok([(f64::from(holds) / capacity - 1.0).abs(), number(found.runs)])
}

/// Returns whether twelve pairs find a slowdown. Each cycle has noise that runs share if they are active at the same time, and noise for
/// each version. Each deployment has its own speed.
fn pairs(rng: &mut Rng, slowdown: f64, is_side_by_side: bool) -> Result<[f64; 1]> {
    let place = is_side_by_side.then_some("place");
    let question =
        json!({"parameter": "version", "baseline": "a", "candidate": "b", "checks": [CHECK], "placeParameter": place});
    let mut shared = [1.0; PAIR_CYCLES];
    let found = simulate("comparison", &question, |index, version| {
        if index % 2 == 0 || !is_side_by_side {
            shared = shared.map(|_| noise(rng, 0.05));
        }
        let speed = noise(rng, 0.015) * if version == 1 { slowdown } else { 1.0 };
        let mean = shared.iter().map(|shared| speed * shared * noise(rng, 0.02)).sum::<f64>() / number(PAIR_CYCLES);
        let status = CheckStatus { name: CHECK.into(), outcome: Outcome::Succeeded, message: String::new() };
        let results = vec![CheckResult { status, evidence: Evidence { value: Some(mean), ..Evidence::default() } }];
        RunState { checks: Some(ChecksState { results, ..ChecksState::default() }.into()), ..finished_run(4, false) }
    })?;
    let Some(is_slower) = found.answer.and_then(|it| it.slower) else { bail!("a comparison has no answer") };
    Ok([is_slower.into()])
}
