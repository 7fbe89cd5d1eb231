//! Responses that are normal for each operation. One that got a 2xx and now gets only redirects or client errors is failing, also if its load
//! allows those.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use std::sync::Arc;

use super::{Decision, impact};
use soak_analysis::load::{Tally, Tick, TimeSpan, cause};
use soak_api::{
    checkpoint::{Denial, LoadHealth, NormalOperation},
    status::test_plan::PartKind,
};

/// Time in which a test learns what is normal, in milliseconds.
const LEARNING_TIME: i64 = 60_000;
/// Number of successful responses from which an operation has worked.
const MIN_SUCCESSES: u64 = 10;
/// Probability below which a series of such responses is no chance. A long test has millions of series.
const MAX_CHANCE: f64 = 1e-9;
/// Time after a fault in which a 401 belongs to it, and the longest pause between two that belong together, in milliseconds.
const AFTERMATH: i64 = 10_000;

impl Decision<'_, '_> {
    /// Returns a tick in which the requests of such operations have failed.
    pub(super) fn judge_responses(&mut self, tick: &Arc<Tick>) -> Arc<Tick> {
        let changes_data = self.changes_data();
        let Some(health) = self.load.health.as_deref_mut() else { return tick.clone() };
        let phase = self.phases.iter().rfind(|phase| phase.first_started_at.timestamp_millis() <= tick.from);
        let part = self.context.test_plan().zip(phase).map(|(test, phase)| test.part_of_phase(&phase.name));
        if matches!(part, Some(PartKind::Steady | PartKind::NewVersion)) && health.learned_from.is_none() {
            (health.learned_from, health.normal) = (Some(tick.from), Tally::default());
            health.operations.clear();
        }
        let is_in_fault = impact::overlap(self.faults, tick.from, tick.until) > 0;
        health.is_disturbed |= is_in_fault || health.learned_from.is_some_and(|from| tick.from >= from + LEARNING_TIME);
        // The comparison of a gate judges the versions.
        let is_judged = match part {
            Some(part) => health.learned_from.is_some() && !matches!(part, PartKind::Rollback | PartKind::OldAgain),
            None => is_in_fault,
        };
        let mut judged = tick.clone();
        for (name, tally) in &tick.requests {
            if health.operations.len() > soak_analysis::load::MAX_NAMES && !health.operations.contains_key(name) {
                continue;
            }
            let operation = health.operations.entry(name.clone()).or_default();
            operation.latest = tick.tolerated.get(name).cloned().or(operation.latest.take());
            count(operation, tally, !health.is_disturbed);
            let status = operation.latest.as_ref().map_or(0, |response| response.status);
            // A load that writes uses up its own IDs, so a 404 or a 409 can become right.
            let is_telling = !changes_data || status < 400 || [401, 403].contains(&status);
            if is_judged && is_telling && tally.tolerated() > 0 && has_stopped_working(operation) {
                fail(Arc::make_mut(&mut judged), name, status);
            }
        }
        if is_judged && part.is_some() {
            let follows_fault = impact::overlap(self.faults, tick.from - AFTERMATH, tick.until) > 0;
            note_denial(health, &judged, follows_fault || part.is_some_and(PartKind::replaces_pods));
        }
        judged
    }

    /// Returns whether the right response to a request can change with the time.
    fn changes_data(&self) -> bool {
        self.plan.spec.http.as_ref().is_some_and(|http| {
            let writes = http
                .requests
                .iter()
                .any(|it| it.method.as_deref().is_some_and(|method| !["GET", "HEAD"].contains(&method)));
            writes || http.writes.is_some() || http.variables.iter().any(|variable| variable.counter.is_some())
        })
    }
}

fn count(operation: &mut NormalOperation, tally: &Tally, is_learning: bool) {
    operation.streak = operation.streak.saturating_add(tally.tolerated());
    if tally.plain_successes() == 0 {
        return;
    }
    let tolerated = std::mem::take(&mut operation.streak);
    if is_learning {
        operation.successes = operation.successes.saturating_add(tally.plain_successes());
        operation.tolerated = operation.tolerated.saturating_add(tolerated);
    }
}

fn has_stopped_working(NormalOperation { successes, tolerated, streak, .. }: &NormalOperation) -> bool {
    // With the rule of three, the share can be above zero although no such response was seen.
    let share = (*tolerated as f64 + 3.0) / (*successes as f64 + *tolerated as f64 + 3.0);
    *successes >= MIN_SUCCESSES && share.powf(*streak as f64) < MAX_CHANCE
}

fn fail(tick: &mut Tick, name: &str, status: u16) {
    tick.requests.get_mut(name).into_iter().for_each(|tally| tally.fail_all(&cause::status(status)));
    let time = TimeSpan::from([tick.from, tick.until]);
    tick.failing = Some(tick.failing.map_or(time, |failing| failing.join(time)));
    tick.error.get_or_insert_with(|| format!("{name}: status {status}, although it has succeeded before"));
}

/// Notes the time in which an operation that has worked gets only the status 401.
fn note_denial(health: &mut LoadHealth, tick: &Tick, is_of_fault: bool) {
    let is_denied = |(name, tally): (&String, &Tally)| {
        let has_worked = health.operations.get(name).is_some_and(|operation| operation.successes >= MIN_SUCCESSES);
        has_worked && tally.causes.get(&cause::status(401)) == Some(&tally.requests)
    };
    let works = || tick.requests.values().any(|tally| tally.plain_successes() > 0);
    if tick.requests.iter().any(is_denied) {
        health.denial.get_or_insert(Denial { since: tick.from, until: tick.until, is_of_fault }).until = tick.until;
    } else {
        health.denial.take_if(|denial| tick.until - denial.until > AFTERMATH / 5 && works());
    }
}
