//! Parts of ticks that only scripts have: thresholds, warnings, and the user of their image.

use super::Decision;
use soak_analysis::load::{Judgment, MAX_THRESHOLDS, Threshold, Tick};
use soak_api::{
    Reason,
    checkpoint::{Cause, Failure, LoadStatus},
    format,
    names::event,
};
use soak_plan::ObjectEventType;

/// Interval in which k6 evaluates thresholds with `abortOnFail`, in milliseconds.
const ABORT_INTERVAL: u64 = 2_000;

/// Returns the number of conditions in thresholds.
pub(super) fn count_conditions<'a>(thresholds: impl IntoIterator<Item = &'a Threshold>) -> usize {
    thresholds.into_iter().map(|threshold| threshold.conditions.len().max(1)).sum()
}

impl Decision<'_, '_> {
    /// Adds the samples of a tick to the thresholds, and ends the load if one with `abortOnFail` is missed.
    pub(super) fn add_thresholds(&mut self, tick: &Tick) {
        if tick.thresholds.is_empty() {
            return;
        }
        if count_conditions(tick.thresholds.values()) > self.free_conditions {
            return self.fail(&format!(
                "all scripts of a run together must have at most {MAX_THRESHOLDS} threshold conditions; list others in k6.ignoredThresholds"
            ));
        }
        // Each tick has all thresholds of the script. Only a script that was changed during the run has others.
        self.load.thresholds.retain(|metric, _| tick.thresholds.contains_key(metric));
        for (metric, threshold) in &tick.thresholds {
            self.load.thresholds.entry(metric.clone()).or_default().merge(threshold);
        }
        let before = self.load.sampled.milliseconds;
        self.load.sampled.add(tick.from, tick.until);
        if before / ABORT_INTERVAL < self.load.sampled.milliseconds / ABORT_INTERVAL
            && let Some(problem) = find_abort(self.load)
        {
            let message = format!("{problem}{}", self.describe_error());
            let cause = Cause::FailedRequests { load: self.plan.name.clone() }.into();
            self.activation.failure.get_or_insert(Failure {
                reason: Reason::LoadFailed,
                message,
                cause,
                ..Failure::default()
            });
        }
    }

    /// Reports each warning once for the run.
    pub(super) fn add_warnings(&mut self, tick: &Tick) {
        for warning in tick.warnings.iter().filter(|warning| self.load.warnings.insert(**warning)) {
            let message = format!("Load {}: {}", self.plan.name, warning.message());
            self.context.emit_event(ObjectEventType::Warning, event::SCRIPT_WARNING, message);
        }
    }

    /// Replaces a worker that can't read its script with one that has the owner of the files as its user.
    pub(super) fn change_user(&mut self, index: usize, user: u32) {
        self.load.user = Some(user);
        let slot = &mut self.activation.slots[index];
        // A worker with this user doesn't ask again, so only a forged tick makes this a loop.
        slot.retry_at = Some(self.context.now + crate::backoff(chrono::TimeDelta::seconds(1), slot.losses));
        (slot.worker, slot.losses) = (None, slot.losses + 1);
    }
}

/// Describes the first missed condition with `abortOnFail`. As in k6, a metric without samples aborts nothing.
fn find_abort(load: &LoadStatus) -> Option<String> {
    let sampled = load.thresholds.iter().filter(|(_, threshold)| threshold.samples.requests > 0);
    let mut conditions = sampled.flat_map(|(metric, it)| it.abort_after.iter().map(move |abort| (metric, it, abort)));
    conditions.find_map(|(metric, threshold, (condition, delay))| {
        let Judgment { value, is_met } = threshold.judge(condition, load.threshold_seconds()).ok()?;
        let value = format::number(value.filter(|_| !is_met && load.sampled.milliseconds > *delay)?);
        Some(format!("the k6 threshold {condition} of {metric} has abortOnFail, and was missed with {value}"))
    })
}
