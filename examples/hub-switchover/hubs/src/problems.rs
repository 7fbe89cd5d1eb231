//! Transient problems of passive restores, which occurred in 7 of 46 switchovers on real hubs.

use serde_json::{Value, json};

use crate::{
    objects::{Change, Hub, Kind, name, phase},
    restores,
    timing::Clock,
};

/// Seconds from the first sync to a problem that the next preflight meets.
const DELAY: f64 = 10.0;
/// Duration of a problem in seconds.
const DURATION: f64 = 120.0;
/// Annotation of a restore that has come back after [`Problem::Missing`].
const RETURNED: &str = "simulation.soak.dev/returned";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Problem {
    /// The restore doesn't exist during the preflight.
    Missing,
    /// The restore is `Running` during the preflight.
    Running,
    /// The restore starts to process a backup just before the activation.
    LateSync,
}

const ORDER: [Problem; 7] = {
    use Problem::{LateSync, Missing, Running};
    [Running, LateSync, Missing, Running, LateSync, Missing, LateSync]
};

struct Current {
    problem: Problem,
    hub: &'static str,
    restore: Value,
    has_started: bool,
}

/// Spreads problems evenly over the switchovers. Each new passive restore stands for one switchover.
#[derive(Default)]
pub struct Problems {
    /// Problems that have started.
    pub history: Vec<Problem>,
    /// Grows by the failure rate with each switchover. At 1, a problem is due.
    debt: f64,
    last_restore: Value,
    current: Option<Current>,
}

impl Problems {
    pub fn reconcile(&mut self, hub: &Hub, other: &Hub, clock: &mut Clock) -> Option<Change> {
        let Some(current) = &mut self.current else {
            self.plan(hub, clock);
            return None;
        };
        let Current { problem, restore, .. } = &*current;
        if current.hub != hub.id {
            None
        } else if !current.has_started {
            let is_due = match problem {
                Problem::LateSync => other.all(Kind::Schedule).all(|it| phase(it) == "Paused"),
                _ => clock.has_finished("delay", restore, DELAY),
            };
            self.history.extend(is_due.then_some(*problem));
            let change =
                (is_due && *problem == Problem::Missing).then(|| Change::Delete(Kind::Restore, restore.clone()));
            current.has_started = is_due;
            change
        } else if clock.has_finished("problem", restore, DURATION) {
            let Current { restore, .. } = self.current.take().filter(|it| it.problem == Problem::Missing)?;
            let metadata = json!({"name": name(&restore), "namespace": restore["metadata"]["namespace"], "annotations": {RETURNED: ""}});
            Some(Change::Create(Kind::Restore, json!({"metadata": metadata, "spec": restore["spec"]})))
        } else {
            None
        }
    }

    /// Returns whether the passive restore of a hub must keep running.
    pub fn is_busy(&self, hub: &Hub) -> bool {
        self.current.as_ref().is_some_and(|it| it.hub == hub.id && it.has_started)
    }

    fn plan(&mut self, hub: &Hub, clock: &Clock) {
        let is_new = |it: &&Value| {
            it["metadata"]["uid"] != self.last_restore && it["metadata"]["annotations"][RETURNED].is_null()
        };
        let mut passive = hub.all(Kind::Restore).filter(|it| restores::is_passive(it) && phase(it) == "Enabled");
        let Some(restore) = passive.find(is_new) else { return };
        self.last_restore = restore["metadata"]["uid"].clone();
        self.debt += clock.timing.failure_rate;
        if self.debt >= 1.0 {
            self.debt -= 1.0;
            let problem = ORDER[self.history.len().wrapping_add(clock.timing.seed) % ORDER.len()];
            self.current = Some(Current { problem, hub: hub.id, restore: restore.clone(), has_started: false });
        }
    }
}
