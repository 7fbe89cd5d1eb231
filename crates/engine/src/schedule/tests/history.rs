//! Tests of the history.

use proptest::prelude::*;

use super::*;

impl World {
    /// Adds a finished run that the schedule has not seen yet.
    fn add_night(&mut self, number: usize, history: History) {
        self.now += TimeDelta::seconds(1);
        let name = format!("n{number}");
        self.create_run(&name, None);
        let run = self.run(&name);
        run.phase = if history == History::Failed { RunPhase::Failed } else { RunPhase::Succeeded };
        run.history = history;
    }

    fn remembered(&self) -> Vec<String> {
        self.status().history.pages.iter().flat_map(|page| self.pages[&page.name].clone()).collect()
    }
}

fn names(numbers: std::ops::Range<usize>) -> Vec<String> {
    numbers.map(|number| format!("n{number}")).collect()
}

#[test]
fn history_outlives_runs_and_keeps_its_limit() {
    let mut world = World::new(&json!({"rememberedRuns": 50}));
    for night in 0..110 {
        world.add_night(night, History::Successful);
        world.reconcile();
    }
    assert_eq!(world.run_names(), ["n107", "n108", "n109"]);
    assert_eq!((world.remembered(), world.pages.len()), (names(50..110), 3));
    let expired = &world.status().history.expired_runs;
    assert_eq!((expired.len(), expired.last().unwrap().as_str()), (40, "uid-n106"));
    world.edit(|spec| spec.remembered_runs = 0);
    assert!(world.pages.is_empty() && world.remembered().is_empty());
}

#[test]
fn existing_runs_are_remembered_before_they_are_deleted() {
    let mut world = World::new(&json!({}));
    (0..9).for_each(|night| world.add_night(night, History::Failed));
    world.reconcile();
    assert_eq!((world.remembered(), world.deleted_runs.len()), (names(0..9), 4));
}

#[test]
fn run_that_user_deletes_does_not_expire() {
    let mut world = World::new(&json!({}));
    for night in 0..6 {
        world.add_night(night, History::Successful);
        world.reconcile();
        world.observation.runs.retain(|run| run.name != "n1");
    }
    assert_eq!(world.status().history.expired_runs, ["uid-n0", "uid-n2"]);
    assert_eq!(world.remembered(), names(0..6));
}

#[test]
fn deletion_of_all_runs_starts_new_baseline_but_failed_nights_do_not() {
    let mut world = World::new(&json!({}));
    for night in 0..20 {
        world.add_night(night, if night < 5 { History::Successful } else { History::Failed });
        world.reconcile();
    }
    assert_eq!(world.status().history.expired_runs, ["uid-n0", "uid-n1"]);
    world.observation.runs.retain(|run| run.history == History::Failed);
    world.reconcile();
    assert_eq!(world.status().history.expired_runs, ["uid-n0", "uid-n1"]);
    world.observation.runs.clear();
    world.reconcile();
    assert_eq!((world.status().history.expired_runs.len(), world.remembered()), (0, names(0..20)));
}

#[test]
fn full_quota_is_reported_and_does_not_keep_runs() {
    let mut world = World::new(&json!({"failedRunsHistoryLimit": 1}));
    (0..2).for_each(|night| world.add_night(night, History::Failed));
    assert!(awaits_entry(&world.schedule, "uid-n1", 1));
    world.observation.history_error = Some(Problem { reason: Reason::InfrastructureError, message: "quota".into() });
    world.reconcile();
    assert_eq!((world.run_names(), world.ready().0), (vec!["n1"], ConditionStatus::False));
    assert!(!awaits_entry(&world.schedule, "uid-n1", 1));
    world.observation.history_error = None;
    world.reconcile();
    assert_eq!((world.remembered(), world.ready().0), (names(1..2), ConditionStatus::True));
    assert!(!awaits_entry(&world.schedule, "uid-n1", 1) && awaits_entry(&world.schedule, "uid-n1", 2));
}

proptest! {
    #![proptest_config(crate::tests::sample(32))]

    /// A crash loses the effects of a decision, or the knowledge of what they have stored.
    #[test]
    fn crashes_neither_lose_nor_double_entries(nights in prop::collection::vec(prop::collection::vec(0..3, 0..4), 1..60)) {
        let mut world = World::new(&json!({"successfulRunsHistoryLimit": 0}));
        for (night, crashes) in nights.iter().enumerate() {
            world.add_night(night, History::Successful);
            for crash in crashes {
                let effects = world.decide();
                if *crash > 0 {
                    world.perform(effects);
                }
                if *crash < 2 {
                    world.observation.stored_entry = None;
                }
            }
        }
        world.reconcile();
        prop_assert_eq!(world.remembered(), names(0..nights.len()));
        prop_assert!(world.run_names().is_empty());
    }
}
