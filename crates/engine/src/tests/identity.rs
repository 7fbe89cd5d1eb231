//! Tests of seeds, run attempts and generated names.

use super::*;
use soak_plan::{StepKey, run::names::attempt_name, seed};

#[test]
fn seed_defaults_to_value_derived_from_uid() {
    let of = |uid: &str| {
        let mut run = World::new(json!({})).run;
        run.metadata.uid = Some(uid.into());
        seed(&run)
    };
    let seeds: Vec<u64> = (0..50).map(|index| of(&format!("uid-{index}"))).collect();
    assert!(seeds.iter().all(|seed| *seed < 1 << 48), "a JSON number can represent the seed");
    assert!(seeds.iter().any(|seed| *seed >= 1 << 47), "all bits are used");
    let mut distinct = seeds.clone();
    distinct.sort_unstable();
    distinct.dedup();
    assert_eq!(distinct.len(), seeds.len());
    assert_eq!(of("uid-1"), seeds[1]);
    let mut run = World::new(json!({})).run;
    run.spec.seed = Some(7);
    assert_eq!(seed(&run), 7);
}

#[test]
fn run_attempt_increases_with_rerun_of_finished_run() {
    let mut world = World::new(json!({}));
    assert_eq!(run_attempt(&world.run), 1);
    world.settle();
    assert_eq!((world.status().attempt, run_attempt(&world.run)), (1, 1));
    world.edit(json!({"rerunToken": "2"}));
    assert_eq!(run_attempt(&world.run), 1, "the first attempt has not finished");
    world.edit(json!({"rerunToken": null}));
    world.run_for(HOUR);
    assert_eq!(run_attempt(&world.run), 1);
    world.edit(json!({"rerunToken": "2"}));
    assert_eq!(run_attempt(&world.run), 2);
}

#[test]
fn pod_name_starts_with_run_and_step() {
    let key = StepKey {
        run_attempt: 1,
        section: SectionKind::Cycle,
        cycle: 12,
        phase: "work".into(),
        step: "load/k6".into(),
        attempt: 1,
    };
    assert!(attempt_name("night-7", "uid", &key).starts_with("night-7-load-k6-c12-"));
    assert!(
        attempt_name("7-nights", "uid", &key).starts_with("r7-nights-load-k6-c12-"),
        "DNS labels start with a letter"
    );
}

#[test]
fn step_result_distinguishes_transient_failures() {
    for (end, transient) in [(StepResult::failed("Why", "how"), false), (StepResult::transient("Why", "how"), true)] {
        let failure = end.failure.unwrap();
        assert_eq!((failure.reason.as_str(), failure.message.as_str(), failure.transient), ("Why", "how", transient));
    }
}
