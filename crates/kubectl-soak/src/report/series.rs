//! Metrics over the cycles.

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use soak_api::{
    names::reason,
    records::{CycleRecord, PhaseRecord},
    status::{Outcome, OutputValue},
    step::InjectStep,
};

/// Maximum number of metrics. Runs have fewer outputs, but tenants can forge records, and the report has statistics and a plot for each metric.
const MAX_SERIES: usize = 5_000;

/// Values of one metric in the order of the cycles.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Series {
    /// Name of the metric: `cycle`, `phases.NAME` or `steps.NAME.outputs.OUTPUT`.
    pub name: String,
    /// Number of the cycle for each value.
    pub cycles: Vec<u32>,
    /// Start of the cycle for each value, in hours since the first cycle.
    pub hours: Vec<f64>,
    pub values: Vec<f64>,
}

impl Series {
    /// Returns the values in ascending order.
    pub fn sorted(&self) -> Vec<f64> {
        let mut values = self.values.clone();
        values.sort_unstable_by(f64::total_cmp);
        values
    }

    /// Returns the values by run if the series combines several runs. The numbers of the cycles start again with each run.
    pub fn runs(&self) -> Vec<&[f64]> {
        let mut rest = self.values.as_slice();
        let runs = self.cycles.chunk_by(|cycle, next| cycle < next);
        runs.map(|run| rest.split_off(..run.len()).unwrap_or_default()).collect()
    }

    pub fn unit(&self) -> &'static str {
        unit(&self.name)
    }
}

/// Returns the unit of a metric, or an empty string. The suffix of an output's name determines the unit, as in checks.
pub(super) fn unit(metric: &str) -> &'static str {
    match metric.split('.').next() {
        Some("cycle" | "phases") => "s",
        Some("steps") => soak_api::format::unit_of(metric),
        _ => "",
    }
}

/// Returns all metrics of a run: the durations of successful cycles and phases, then the numeric outputs of finished steps. If a system did
/// not recover, the time for which the step waited counts as its time to recover.
///
/// The status of the run counts values by the same rules.
pub fn series(cycles: &[CycleRecord]) -> Vec<Series> {
    let mut all =
        SeriesCollection { started_at: cycles.first().map(|cycle| cycle.started_at), ..SeriesCollection::default() };
    let is_measured = |phase: &PhaseRecord| !phase.was_suspended && !phase.had_outage;
    for cycle in cycles.iter().filter(|cycle| cycle.outcome == Outcome::Succeeded) {
        all.add(cycle, "cycle".to_owned(), cycle.seconds.filter(|_| cycle.phases.iter().all(is_measured)));
    }
    // The values of an unaffected system would hide those under the fault.
    let had_effect = |cycle: &CycleRecord| cycle.failure.as_ref().is_none_or(|it| it.reason != reason::NO_EFFECT);
    for cycle in cycles.iter().filter(|cycle| had_effect(cycle)) {
        for phase in cycle.phases.iter().filter(|phase| phase.outcome == Outcome::Succeeded && is_measured(phase)) {
            all.add(cycle, format!("phases.{}", phase.name), phase.seconds);
        }
    }
    for cycle in cycles {
        let steps = cycle.phases.iter().flat_map(|phase| &phase.steps);
        for step in
            steps.filter(|step| step.state.has_run() && (had_effect(cycle) || step.outputs.contains_key("injectedAt")))
        {
            for (output, value) in &step.outputs {
                all.add(cycle, format!("steps.{}.outputs.{output}", step.name), value.as_number());
            }
            if step.reason == reason::NOT_RECOVERED {
                let times = step.outputs.get("injectedAt").and_then(OutputValue::as_time).zip(step.finished_at);
                let name = format!("steps.{}.outputs.{}", step.name, InjectStep::TIME_TO_RECOVER);
                all.add(cycle, name, times.map(|(from, to)| (to - from).as_seconds_f64()));
            }
        }
    }
    all.series
}

#[derive(Default)]
struct SeriesCollection {
    started_at: Option<DateTime<Utc>>,
    series: Vec<Series>,
    /// Index of each metric in `series` by its name.
    indexes: HashMap<String, usize>,
}

impl SeriesCollection {
    /// Adds a value if there is one.
    fn add(&mut self, cycle: &CycleRecord, name: String, value: Option<f64>) {
        let Some(value) = value.filter(|value| value.is_finite()) else { return };
        let index = match self.indexes.get(&name) {
            Some(index) => *index,
            None if self.series.len() < MAX_SERIES => {
                self.series.push(Series { name: name.clone(), ..Series::default() });
                self.indexes.insert(name, self.series.len() - 1);
                self.series.len() - 1
            }
            None => return,
        };
        let hours = self.started_at.map_or(0.0, |first| (cycle.started_at - first).as_seconds_f64() / 3_600.0);
        let series = &mut self.series[index];
        series.cycles.push(cycle.cycle);
        series.hours.push(hours);
        series.values.push(value);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn suffix_of_output_name_determines_unit() {
        let names = ["phases.a", "steps.a.outputs.lagSeconds", "steps.a.outputs.rps", "checks.lag-seconds"];
        assert_eq!(names.map(super::unit), ["s", "s", "", ""]);
    }
}
