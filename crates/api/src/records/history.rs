//! Counts over all cycles of a run, with a limited size. They remain when the records of the cycles are deleted.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::CycleRecord;
use crate::{
    checkpoint::{Outcome, OutputValue},
    spec::step::InjectStep,
};

/// Maximum number of periods.
const MAX_PERIODS: usize = 48;
/// Maximum number of different faults.
const MAX_FAULTS: usize = 32;

/// Outcomes and faults of all cycles.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct CycleHistory {
    /// Up to 48 periods, oldest first. All but the last have the same number of cycles.
    pub periods: Vec<Period>,
    /// Counts for the first 32 faults that were injected.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<FaultCounts>,
}

/// Consecutive cycles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Period {
    /// Start of the first cycle.
    pub from: DateTime<Utc>,
    /// End of the last cycle.
    pub until: DateTime<Utc>,
    /// Number of cycles.
    pub cycles: u32,
    /// Number of failed cycles.
    pub failed: u32,
    /// Number of inconclusive cycles.
    pub inconclusive: u32,
    /// Number of injected faults.
    pub faults: u32,
}

/// Cycles in which one fault was injected. Inconclusive cycles don't count.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct FaultCounts {
    /// Name of the phase.
    pub phase: String,
    /// Name of the step or injection.
    pub step: String,
    /// Number of cycles with the fault.
    pub cycles: u32,
    /// Number of those cycles that failed.
    pub failed_cycles: u32,
    /// Number of requests of all loads that failed during or after the fault.
    pub failed_requests: u64,
}

impl Period {
    fn merge(&mut self, later: &Self) {
        self.until = later.until;
        self.cycles += later.cycles;
        self.failed += later.failed;
        self.inconclusive += later.inconclusive;
        self.faults = self.faults.saturating_add(later.faults);
    }
}

impl CycleHistory {
    /// Returns whether no cycle was added.
    pub const fn is_empty(&self) -> bool {
        self.periods.is_empty()
    }

    /// Returns the number of cycles.
    pub fn cycles(&self) -> u64 {
        self.periods.iter().map(|period| u64::from(period.cycles)).sum()
    }

    /// Adds the next cycle.
    pub fn add(&mut self, cycle: &CycleRecord) {
        let steps = cycle.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (&phase.name, step)));
        let mut period = Period {
            from: cycle.started_at,
            until: cycle.finished_at.unwrap_or(cycle.started_at),
            cycles: 1,
            failed: (cycle.outcome == Outcome::Failed).into(),
            inconclusive: (cycle.outcome == Outcome::Inconclusive).into(),
            faults: 0,
        };
        for (phase, step) in steps.filter(|(_, step)| step.fault().is_some()) {
            let count = match step.outputs.get(InjectStep::INJECTIONS) {
                Some(OutputValue::Integer(count)) => u32::try_from(*count).unwrap_or(1),
                _ => 1,
            };
            period.faults = period.faults.saturating_add(count);
            if cycle.outcome != Outcome::Inconclusive {
                self.add_fault(cycle, phase, &step.name);
            }
        }
        self.add_period(&period);
    }

    fn add_fault(&mut self, cycle: &CycleRecord, phase: &str, step: &str) {
        let counts = match self.faults.iter().position(|it| it.phase == phase && it.step == step) {
            Some(index) => &mut self.faults[index],
            None if self.faults.len() < MAX_FAULTS => {
                self.faults.push_mut(FaultCounts { phase: phase.into(), step: step.into(), ..FaultCounts::default() })
            }
            None => return,
        };
        counts.cycles += 1;
        counts.failed_cycles += u32::from(cycle.outcome == Outcome::Failed);
        for impact in cycle.loads.iter().flat_map(|load| &load.faults).filter(|it| it.phase == phase && it.step == step)
        {
            counts.failed_requests = counts.failed_requests.saturating_add(impact.failed_requests);
        }
    }

    fn add_period(&mut self, period: &Period) {
        match &mut self.periods[..] {
            [first, .., last] if last.cycles < first.cycles => last.merge(period),
            _ => self.periods.push(*period),
        }
        if self.periods.len() > MAX_PERIODS {
            let join = |pair: &[Period]| {
                let mut joined = pair[0];
                pair[1..].iter().for_each(|later| joined.merge(later));
                joined
            };
            self.periods = self.periods.chunks(2).map(join).collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        checkpoint::OutputValue,
        records::samples::{at, record},
    };

    #[test]
    fn long_run_keeps_exact_counts_in_few_periods() {
        let mut history = CycleHistory::default();
        for number in 1..=10_000 {
            let mut cycle = record();
            (cycle.started_at, cycle.finished_at) = (at(number), Some(at(number + 1)));
            cycle.outcome = if number % 100 == 0 { Outcome::Failed } else { Outcome::Succeeded };
            if number % 4 == 0 {
                cycle.phases[0].steps[0]
                    .outputs
                    .insert("injectedAt".into(), OutputValue::Text(at(number).to_rfc3339()));
            }
            history.add(&cycle);
        }
        let periods = &history.periods;
        assert_eq!((periods.len(), history.cycles()), (40, 10_000));
        assert!(periods[..39].iter().all(|period| period.cycles == 256));
        assert_eq!((periods[0].from, periods[39].until), (at(1), at(10_001)));
        assert_eq!(periods.iter().map(|period| period.failed).sum::<u32>(), 100);
        assert_eq!((history.faults[0].cycles, history.faults[0].failed_cycles), (2_500, 100));
    }
}
