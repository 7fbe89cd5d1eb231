//! Tests of the state machine of runs with a simulated cluster and clock.

mod adaptive_schedule;
mod busy_node;
mod calls;
mod checkpoint;
mod clusters;
mod completion;
mod control;
mod control_flow;
mod cpu;
mod crashes;
mod evidence;
mod explore;
mod for_each;
mod identity;
mod limits;
mod load_recovery;
mod loads;
mod messages;
mod notifications;
mod object_store;
mod outages;
mod plans;
mod properties;
mod release;
mod repairs;
mod residues;
mod setup;
mod signals;
mod steps;
mod time;
mod verdict;
pub(crate) mod world;

use chrono::TimeDelta;
use proptest::test_runner::Config;
use serde_json::{Value, json};

use crate::{Decision, run_attempt, summarize};
use soak_api::{
    ConditionStatus,
    checkpoint::{Outcome, RunPhase, SectionKind, StepState},
    names::condition_type,
    status::condition,
};
use soak_plan::{
    Effect, MutexObservation, Observations, Plan, RecordObservation, StepObservation, StepResult, Validation,
};
use world::{
    Behavior, DAY, FAILS, HOUR, SUCCEEDS, World, background, live_attempts, phases, pod, spec_with_pod, spec_with_steps,
};

/// Returns whether to run long campaigns instead of quick samples. `SOAK_EXPLORE=long` enables them.
fn is_long() -> bool {
    std::env::var("SOAK_EXPLORE").is_ok_and(|value| value == "long")
}

/// Returns the configuration of a property test with a quick sample of cases. A long campaign has 50 times as many.
pub(crate) fn sample(cases: u32) -> Config {
    Config { cases: if is_long() { 50 * cases } else { cases }, failure_persistence: None, ..Config::default() }
}
