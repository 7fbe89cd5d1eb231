//! Effect of each fault on the requests of a load.

use super::ticks::RECENT;
use soak_analysis::load::{Tally, Tick, TimeSpan};
use soak_api::{
    RunState,
    checkpoint::{FaultWindow, LoadStatus, MAX_FAULT_WINDOWS, StepStatus},
    findings::ExperimentKind,
    records::FaultImpact,
};
use soak_plan::Plan;

/// Step or injection of the current section that has started a fault. Times are milliseconds since 1970.
pub(super) struct Fault {
    pub phase: String,
    pub step: String,
    pub from: i64,
    /// End of the step. Unset while it is active.
    pub until: Option<i64>,
    pub kind: Option<ExperimentKind>,
    /// Start of the first repetition of the step.
    pub first_from: i64,
    /// Times at which the fault itself was seen to start and to end.
    pub injected_at: Option<i64>,
    pub reverted_at: Option<i64>,
    pub is_examined: bool,
}

impl Fault {
    /// Returns the name of the step as `PHASE/STEP`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.phase, self.step)
    }
}

pub(super) fn find_faults(plan: &Plan, status: &RunState) -> Vec<Fault> {
    let Some(section) = &status.current_section else { return Vec::new() };
    let steps = section.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
    let faults = steps.filter_map(|(phase, step)| {
        let from = step.started_at?.timestamp_millis();
        let until = step.finished_at.map(|at| at.timestamp_millis());
        let step_plan =
            plan.step(section.section, &phase.name, &step.name).filter(|it| it.action.injection().is_some())?;
        let is_examined = step_plan.load_recovery.as_ref().is_some_and(|recovery| recovery.is_examined);
        let first_from =
            step.repetitions.as_ref().and_then(|it| it.started_at).map_or(from, |at| at.timestamp_millis());
        Some(Fault {
            phase: phase.name.clone(),
            step: step.name.clone(),
            from,
            until,
            kind: step_plan.experiment_kind(),
            first_from,
            injected_at: step.running_at.map(|at| at.timestamp_millis()),
            reverted_at: step.fault().and_then(|fault| fault.reverted_at).map(|at| at.timestamp_millis()).or(until),
            is_examined,
        })
    });
    faults.collect()
}

/// Returns the start of the active fault with `recovery.examine`.
pub(super) fn examined_since(faults: &[Fault]) -> Option<i64> {
    faults.iter().filter(|fault| fault.is_examined && fault.until.is_none()).map(|fault| fault.from).min()
}

/// Returns the sum of the times for which each fault was active within a period, in milliseconds.
pub(super) fn overlap(faults: &[Fault], from: i64, until: i64) -> u64 {
    let within = |fault: &Fault| fault.until.map_or(until, |end| end.min(until)) - fault.from.max(from);
    faults.iter().map(|fault| within(fault).max(0).unsigned_abs()).sum()
}

/// Adds a tick to the faults that it belongs to. `tally` has all of its requests.
pub(super) fn add(load: &mut LoadStatus, faults: &[Fault], tick: &Tick, tally: &Tally) {
    for fault in faults.iter().filter(|fault| fault.from < tick.until) {
        let known = load.faults.iter().position(|it| it.phase == fault.phase && it.step == fault.step);
        let ended_at = fault.until.filter(|until| *until <= tick.from);
        if let Some(ended_at) = ended_at {
            let last_failure = known.and_then(|index| load.faults[index].failing).map_or(ended_at, |span| span.last);
            let has_next =
                faults.iter().any(|next| ended_at <= next.from && fault.from < next.from && next.from < tick.until);
            if has_next || ended_at.max(last_failure) + RECENT <= tick.from {
                continue;
            }
        }
        let window = match known {
            Some(index) => &mut load.faults[index],
            None if load.faults.len() < MAX_FAULT_WINDOWS => {
                let before =
                    load.recent.points().iter().filter(|it| fault.from - RECENT < it.until && it.until <= fault.from);
                let (phase, step, before) =
                    (fault.phase.clone(), fault.step.clone(), Tally::sum(before.map(|it| &it.tally)));
                load.faults.push_mut(FaultWindow { phase, step, before, ..FaultWindow::default() })
            }
            None => continue,
        };
        if ended_at.is_some() { &mut window.after } else { &mut window.during }.merge(&tally.coarse());
        window.failing = window.failing.into_iter().chain(tick.failing).reduce(TimeSpan::join);
        window.was_unanswered |= tick.unanswered > 0;
    }
}

/// Returns the effect of a fault, or `None` if its step has injected none, or if no request could have felt it.
pub(super) fn describe(window: &FaultWindow, step: &StepStatus) -> Option<FaultImpact> {
    let FaultWindow { phase, step: name, before, during, after, failing, was_unanswered: _ } = window;
    let injected_at = step.fault()?.injected_at.timestamp_millis();
    if during.requests == 0 && after.requests == 0 {
        return None;
    }
    // A deleted pod stops responding before its deletion is confirmed.
    let failing = failing.map_or(0, |span| span.last - span.first.min(injected_at));
    Some(FaultImpact {
        phase: phase.clone(),
        step: name.clone(),
        failed_requests: during.failures.saturating_add(after.failures),
        failing_seconds: chrono::TimeDelta::milliseconds(failing).as_seconds_f64(),
        before: before.into(),
        during: during.into(),
        after: after.into(),
    })
}
