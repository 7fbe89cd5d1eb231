//! Records on which a report is based.

use std::{borrow::Borrow, collections::BTreeMap};

use soak_api::{
    MetricName, RequestFigure,
    checkpoint::{CycleCounts, Outcome, SectionKind},
    records::{
        CycleRecord, Environment, EvidenceRecord, LoadRecord, LogRecord, MonitorRecord, RunRef, StepRecord,
        SummaryRecord,
    },
    spec::load::MAX_LOADS,
};
use soak_store::{RecordPart, StoredRecord};

/// Stored records of one run attempt.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunRecords {
    pub run: RunRef,
    /// Record of the setup.
    pub setup: Option<CycleRecord>,
    /// Stored cycles in order. The retention may have deleted others.
    pub cycles: Vec<CycleRecord>,
    /// Record of the cleanup.
    pub cleanup: Option<CycleRecord>,
    /// Summary of the run. Unset while the run is active.
    pub summary: Option<SummaryRecord>,
    /// Names of records that can't be read, don't match their digest or belong to another run.
    pub corrupt_records: Vec<String>,
    /// Digests of the records of cycles, by the number of the cycle. If a forged record has the same number, this is the digest of the first one
    /// in `cycles`.
    pub digests: BTreeMap<u32, String>,
}

impl RunRecords {
    /// Returns the plan of the run if it is a test.
    pub fn test_plan(&self) -> Option<&soak_api::status::test_plan::TestPlan> {
        self.summary.as_ref()?.test.as_deref()
    }

    /// Removes the logs of the system and of steps, so that a report can be published.
    pub fn remove_logs(&mut self) {
        let remove =
            |evidence: &mut Option<EvidenceRecord>, monitors: &mut [MonitorRecord], loads: &mut [LoadRecord]| {
                evidence.iter_mut().flat_map(EvidenceRecord::logs_mut).for_each(String::clear);
                for line in monitors.iter_mut().flat_map(|monitor| &mut monitor.lines) {
                    line.text = "(left out)".into();
                }
                for load in loads {
                    load.last_exception = None;
                }
            };
        for record in self.setup.iter_mut().chain(&mut self.cycles).chain(&mut self.cleanup) {
            remove(&mut record.evidence, &mut record.monitors, &mut record.loads);
            for step in record.phases.iter_mut().flat_map(|phase| &mut phase.steps) {
                step.log = None;
            }
        }
        if let Some(summary) = &mut self.summary {
            remove(&mut summary.evidence, &mut summary.monitors, &mut summary.loads);
        }
    }

    /// Returns the samples of the monitor that a metric belongs to.
    pub(crate) fn monitor_of(&self, metric: MetricName<'_>) -> Option<&MonitorRecord> {
        let MetricName::Monitor { monitor, .. } = metric else { return None };
        self.summary.as_ref()?.monitors.iter().find(|it| it.name == monitor)
    }

    /// Returns the records of one run attempt. Returns `None` if the attempt has no records.
    ///
    /// Skips records that were modified or that belong to another run or attempt. `corrupt_records` contains their names.
    pub fn from_stored(
        run: &RunRef,
        stored: impl IntoIterator<Item: Borrow<StoredRecord>>,
        attempt: u32,
    ) -> Option<Self> {
        let mut records = Self { run: RunRef { attempt, ..run.clone() }, ..Self::default() };
        for record in stored.into_iter().filter(|record| record.borrow().attempt == attempt) {
            let record: &StoredRecord = record.borrow();
            if !record.is_intact || !records.add(record) {
                records.corrupt_records.push(record.name.clone());
            }
        }
        records.cycles.sort_by_key(|record| record.cycle);
        let is_empty =
            records.summary.is_none() && records.sections().next().is_none() && records.corrupt_records.is_empty();
        (!is_empty).then_some(records)
    }

    /// Combines several runs into one baseline. Returns `None` if there are no runs.
    ///
    /// The environment is that of the last run, which must be the latest.
    pub fn merge(runs: Vec<Self>) -> Option<Self> {
        let mut runs = runs;
        let mut merged = runs.pop()?;
        if runs.is_empty() {
            return Some(merged);
        }
        let mut names = vec![merged.run.name.clone()];
        let mut counts = merged.counts();
        for run in runs.into_iter().rev() {
            let more = run.counts();
            counts.completed += more.completed;
            counts.succeeded += more.succeeded;
            counts.failed += more.failed;
            counts.inconclusive += more.inconclusive;
            counts.transient_failures += more.transient_failures;
            counts.failures_during_faults += more.failures_during_faults;
            names.push(run.run.name);
            merged.cycles.extend(run.cycles);
            merged.corrupt_records.extend(run.corrupt_records);
        }
        merged.run.name = format!("{} runs ({})", names.len(), names.join(", "));
        merged.cycles.sort_by_key(|cycle| cycle.started_at);
        let environment = environment(&merged);
        let summary = merged.summary.get_or_insert_default();
        summary.environment = environment;
        summary.run.clone_from(&merged.run);
        summary.cycles = counts;
        Some(merged)
    }

    /// Returns the number of cycles by outcome from the summary. Without a summary, counts the stored cycles.
    pub(crate) fn counts(&self) -> CycleCounts {
        if let Some(summary) = &self.summary {
            return summary.cycles.clone();
        }
        let mut counts = CycleCounts::default();
        for cycle in &self.cycles {
            counts.completed += 1;
            match cycle.outcome {
                Outcome::Succeeded => counts.succeeded += 1,
                Outcome::Failed => counts.failed += 1,
                Outcome::Inconclusive => counts.inconclusive += 1,
            }
        }
        counts
    }

    fn add(&mut self, stored: &StoredRecord) -> bool {
        if stored.part == RecordPart::Summary {
            self.summary = stored.summary().ok().filter(|summary| summary.run == self.run);
            return self.summary.is_some();
        }
        let Ok(mut record) = stored.cycle() else { return false };
        // A long run has thousands of these lists, whose items are large.
        record.phases.shrink_to_fit();
        record.phases.iter_mut().for_each(|phase| phase.steps.shrink_to_fit());
        if record.run != self.run || RecordPart::from((record.section, record.cycle)) != stored.part {
            return false;
        }
        match record.section {
            SectionKind::Setup => self.setup = Some(record),
            SectionKind::Cycle => {
                self.digests.entry(record.cycle).or_insert_with(|| stored.digest.clone());
                self.cycles.push(record);
            }
            SectionKind::Cleanup => self.cleanup = Some(record),
        }
        true
    }

    /// Returns the records of the setup, the cycles and the cleanup.
    pub fn sections(&self) -> impl Iterator<Item = &CycleRecord> {
        self.setup.iter().chain(&self.cycles).chain(&self.cleanup)
    }

    /// Returns the number of finished cycles, including those without a record.
    pub fn completed_cycles(&self) -> u32 {
        let stored = u32::try_from(self.cycles.len()).unwrap_or(u32::MAX);
        self.summary.as_ref().map_or(stored, |summary| summary.cycles.completed.max(stored))
    }

    /// Returns whether all finished cycles have a record.
    pub fn is_complete(&self) -> bool {
        usize::try_from(self.completed_cycles()).is_ok_and(|completed| completed == self.cycles.len())
    }
}

/// Returns the phase in which a section failed, and the failed step if there is one.
pub(crate) fn failed_step(record: &CycleRecord) -> Option<(&str, Option<&StepRecord>)> {
    if let Some((phase, step)) = record.cause() {
        return Some((&phase.name, Some(step)));
    }
    let phase = record.phases.iter().find(|phase| phase.outcome != Outcome::Succeeded)?;
    let failed = phase.steps.iter().find(|step| step.outcome == Some(Outcome::Failed));
    let stopped = || phase.steps.iter().find(|step| step.outcome == Some(Outcome::Inconclusive));
    Some((&phase.name, failed.or_else(stopped)))
}

/// Returns whether a fault was injected in a section.
pub(crate) fn has_injection(record: &CycleRecord) -> bool {
    record.phases.iter().flat_map(|phase| &phase.steps).any(|step| is_injection(record, step))
}

/// Returns whether a step injected a fault. The outputs of a step say so, unless the record is truncated.
pub(crate) fn is_injection(record: &CycleRecord, step: &StepRecord) -> bool {
    let has_lost_outputs = record.truncated && step.outputs.is_empty() && step.outcome.is_some();
    step.kind.as_deref() == Some("inject") && (step.fault().is_some() || has_lost_outputs)
}

pub(crate) fn summarized(run: &RunRecords) -> impl Iterator<Item = &LoadRecord> {
    run.summary.iter().flat_map(|summary| &summary.loads).take(MAX_LOADS)
}

/// Returns the figure of all requests that stands for a metric: the median latency, the rate or the failure rate.
pub(crate) fn figure(load: &LoadRecord, metric: &str) -> Option<f64> {
    let metric = MetricName::parse(metric);
    let figures = &load.results_of(metric)?.figures;
    match metric.figure()? {
        RequestFigure::Latency => figures.p50_seconds,
        RequestFigure::Rate => figures.rate(load.seconds),
        RequestFigure::FailureRate | RequestFigure::Outcomes => figures.failure_rate(),
    }
}

/// Returns the versions and parameters of a run.
pub(crate) fn environment(run: &RunRecords) -> Environment {
    let from_section = || run.sections().last().map(|record| record.environment.clone());
    run.summary.as_ref().map(|summary| summary.environment.clone()).or_else(from_section).unwrap_or_default()
}

/// Returns the note that precedes a step's log if its start is missing.
pub(crate) fn missing_lines(log: &LogRecord) -> Option<&'static str> {
    if log.may_be_rotated {
        return Some("(the log starts late, so the node may have rotated earlier lines away)");
    }
    log.truncated.then_some("(earlier lines are not in the record)")
}
