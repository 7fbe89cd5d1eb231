//! Periods in which faults were active.

use chrono::{DateTime, TimeDelta, Utc};

use crate::report::records::{RunRecords, is_injection};
use soak_api::{
    checkpoint::{OutputValue, TimeRange},
    records::{CycleRecord, PhaseRecord, StepRecord},
};

/// Time during which a fault was active.
pub(crate) struct FaultPeriod {
    /// Step as `PHASE/STEP`.
    pub(crate) step: String,
    /// Name of the step, with the fault and its targets.
    pub(crate) name: String,
    pub(crate) from: DateTime<Utc>,
    pub(crate) to: DateTime<Utc>,
}

/// Returns the faults of a section.
pub(crate) fn faults(record: &CycleRecord) -> impl Iterator<Item = FaultPeriod> {
    let steps = record.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
    steps.filter(|(_, step)| is_injection(record, step)).filter_map(|(phase, step)| fault_period(phase, step))
}

/// Returns the period of an injection, or `None` if the fault was never active.
fn fault_period(phase: &PhaseRecord, step: &StepRecord) -> Option<FaultPeriod> {
    let text = |name: &str| match step.outputs.get(name) {
        Some(OutputValue::Text(text)) => Some(text.as_str()),
        _ => None,
    };
    let from = step.fault().map(|fault| fault.injected_at).or(step.running_at).or(step.started_at)?;
    let active = step.outputs.get("activeSeconds").and_then(OutputValue::as_number);
    #[expect(clippy::cast_possible_truncation, reason = "overflowing values are saturated")]
    let active = active
        .filter(|seconds| *seconds > 0.0)
        .and_then(|seconds| TimeDelta::try_milliseconds((seconds * 1_000.0) as i64));
    let to = active.and_then(|active| from.checked_add_signed(active)).or(step.finished_at).or(phase.finished_at)?;
    let details = [text("fault"), text("targets")];
    let details: Vec<&str> = details.into_iter().flatten().collect();
    let name = if details.is_empty() { step.name.clone() } else { format!("{} ({})", step.name, details.join(" on ")) };
    Some(FaultPeriod { step: format!("{}/{}", phase.name, step.name), name, from, to: to.max(from) })
}

/// Time after a fault in which its failures can end.
const AFTERMATH: TimeDelta = TimeDelta::seconds(10);

/// Returns the shortest fault near a time. That of a repeated injection includes the calm time in between.
pub(crate) fn find_fault(run: &RunRecords, time: TimeRange) -> Option<String> {
    let faults = run.sections().flat_map(faults);
    let near = faults.filter(|fault| fault.from <= time.until && time.from - fault.to <= AFTERMATH);
    near.min_by_key(|fault| fault.to - fault.from).map(|fault| fault.name)
}
