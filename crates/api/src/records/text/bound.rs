//! Truncates records that are too long (S11).
//!
//! Details are removed in ascending order of importance: samples of monitors, histograms of single requests and snapshots, names of artifacts, logs of successful steps,
//! other logs, commands and evidence, long messages, outputs, earlier attempts, and finally steps and phases. The rest always fits, so each record can
//! be stored and each run can end.

use serde::Serialize;

use super::{digest, json};
use crate::records::{
    CycleRecord, Environment, LoadRecord, LogRecord, MonitorRecord, RunRef, Snapshot, StepRecord, SummaryRecord,
};
use crate::{
    checkpoint::Outcome,
    text::{cut, tail},
};

/// Record whose details can be removed.
pub(super) trait Truncate: Clone + Serialize {
    /// Number of cuts.
    const CUTS: usize;
    /// Removes values that can't be represented as JSON.
    fn tidy(&mut self) {}
    /// Makes a cut. Each cut removes more than the previous one.
    fn cut(&mut self, number: usize);
    /// Marks the record as truncated, with the digest of the complete record.
    fn mark(&mut self, full_digest: String);
}

/// Returns the JSON string of a record with at most `limit` bytes, and whether details were removed.
pub(super) fn bounded<R: Truncate>(record: &R, limit: usize) -> (String, bool) {
    let mut record = record.clone();
    record.tidy();
    let mut text = json(&record);
    if text.len() <= limit {
        return (text, false);
    }
    record.mark(digest(&text));
    for number in 0..R::CUTS {
        record.cut(number);
        text = json(&record);
        if text.len() <= limit {
            break;
        }
    }
    (text, true)
}

/// Way to shorten the record of a section. Limits are in bytes, except for the number of artifacts.
#[derive(Clone, Copy)]
enum Cut {
    Samples,
    Artifacts(usize),
    Containers,
    LogsOfSuccess(usize),
    Logs(usize),
    Messages(usize),
    Outputs,
    Parameters(usize),
    PreviousAttempts,
    Steps,
    Rest,
}

const CUTS: [Cut; 24] = [
    Cut::Samples,
    Cut::Artifacts(4),
    Cut::LogsOfSuccess(4_096),
    Cut::Logs(32_768),
    Cut::LogsOfSuccess(1_024),
    Cut::Logs(16_384),
    Cut::LogsOfSuccess(256),
    Cut::Logs(8_192),
    Cut::Logs(4_096),
    Cut::Logs(2_048),
    Cut::Logs(1_024),
    Cut::Logs(256),
    Cut::Logs(0),
    Cut::Containers,
    Cut::Artifacts(0),
    Cut::Messages(1_024),
    Cut::Messages(256),
    Cut::Messages(128),
    Cut::Parameters(1_024),
    Cut::Outputs,
    Cut::Parameters(128),
    Cut::PreviousAttempts,
    Cut::Steps,
    Cut::Rest,
];

impl Truncate for CycleRecord {
    const CUTS: usize = CUTS.len();

    fn cut(&mut self, number: usize) {
        match CUTS[number] {
            Cut::Samples => {
                self.loads.iter_mut().for_each(LoadRecord::forget_histograms);
                self.monitors.iter_mut().for_each(forget_samples);
                self.snapshot.iter_mut().for_each(forget_objects);
            }
            Cut::Artifacts(count) => {
                for artifacts in steps(self).filter_map(|step| step.artifacts.as_mut()) {
                    let more = artifacts.skipped_files.len().saturating_sub(count);
                    artifacts.more_skipped_files =
                        artifacts.more_skipped_files.saturating_add(u32::try_from(more).unwrap_or(u32::MAX));
                    artifacts.files.truncate(count);
                    artifacts.skipped_files.truncate(count);
                }
            }
            Cut::Containers => {
                steps(self).for_each(|step| step.container = None);
                self.evidence = None;
            }
            Cut::LogsOfSuccess(bytes) => {
                for step in steps(self).filter(|step| step.outcome == Some(Outcome::Succeeded)) {
                    shorten_log(step, bytes);
                }
            }
            Cut::Logs(bytes) => {
                steps(self).for_each(|step| shorten_log(step, bytes));
                self.evidence.iter_mut().for_each(|evidence| evidence.shorten_logs(bytes));
            }
            Cut::Messages(bytes) => {
                let failures = self.phases.iter_mut().filter_map(|phase| phase.failure.as_mut());
                failures.chain(self.failure.as_mut()).for_each(|failure| shorten(&mut failure.message, bytes));
                for step in steps(self) {
                    shorten(&mut step.message, bytes);
                    step.artifacts
                        .iter_mut()
                        .filter_map(|it| it.problem.as_mut())
                        .for_each(|lost| shorten(lost, bytes));
                    step.previous_attempts.iter_mut().for_each(|attempt| shorten(&mut attempt.message, bytes));
                }
            }
            Cut::Outputs => steps(self).for_each(|step| {
                step.outputs.clear();
                step.artifacts = None;
            }),
            Cut::Parameters(bytes) => self.environment.parameters.values_mut().for_each(|value| shorten(value, bytes)),
            Cut::PreviousAttempts => steps(self).for_each(|step| step.previous_attempts.clear()),
            // Records of valid specs never need the last two cuts. With them, each record fits.
            Cut::Steps => self.phases.iter_mut().for_each(|phase| phase.steps.clear()),
            Cut::Rest => {
                self.phases.clear();
                self.snapshot = None;
                self.alerts.clear();
                self.monitors.clear();
                self.loads.clear();
                forget_most(&mut self.run, &mut self.environment);
            }
        }
    }

    fn mark(&mut self, full_digest: String) {
        self.truncated = true;
        self.full_digest = Some(full_digest);
    }
}

impl Truncate for SummaryRecord {
    const CUTS: usize = 4;

    fn tidy(&mut self) {
        self.keep_finite();
    }

    fn cut(&mut self, number: usize) {
        let bytes = [1_024, 256, 128, 128][number];
        self.loads.iter_mut().for_each(LoadRecord::forget_histograms);
        self.monitors.iter_mut().for_each(forget_samples);
        self.snapshots.iter_mut().for_each(forget_objects);
        self.provenance.iter_mut().for_each(|manifest| manifest.spec = None);
        self.evidence.iter_mut().for_each(|evidence| evidence.shorten_logs(bytes));
        shorten(&mut self.verdict.message, bytes);
        let sections = self.setup.iter_mut().chain(&mut self.cleanup);
        sections
            .filter_map(|section| section.failure.as_mut())
            .for_each(|failure| shorten(&mut failure.message, bytes));
        for cycle in &mut self.recent_cycles {
            shorten(&mut cycle.reason, bytes);
            cycle.failure.iter_mut().for_each(|failure| shorten(&mut failure.message, bytes));
        }
        self.environment.parameters.values_mut().for_each(|value| shorten(value, bytes));
        if number == 3 {
            self.metrics.clear();
            self.snapshots.clear();
            (self.provenance, self.evidence) = (None, None);
            self.history.faults.clear();
            (self.incidents, self.test) = (None, None);
            self.findings.truncate(1);
            self.warnings.truncate(1);
            self.alerts.clear();
            self.monitors.clear();
            self.loads.clear();
            self.recent_cycles.clear();
            forget_most(&mut self.run, &mut self.environment);
        }
    }

    fn mark(&mut self, full_digest: String) {
        self.truncated = true;
        self.full_digest = Some(full_digest);
    }
}

fn steps(record: &mut CycleRecord) -> impl Iterator<Item = &mut StepRecord> {
    record.phases.iter_mut().flat_map(|phase| &mut phase.steps)
}

fn forget_samples(monitor: &mut MonitorRecord) {
    monitor.buckets.clear();
    monitor.pods.clear();
    monitor.series.clear();
    monitor.inspections.truncate(1);
    monitor.collections.clear();
    monitor.profilings.clear();
    monitor.waits.truncate(1);
}

fn forget_objects(snapshot: &mut Snapshot) {
    snapshot.objects.clear();
    snapshot.truncated = true;
}

fn shorten_log(step: &mut StepRecord, bytes: usize) {
    if let Some(LogRecord { text, truncated, .. }) = &mut step.log
        && text.len() > bytes
    {
        *text = tail(text, bytes).to_owned();
        *truncated = true;
    }
}

fn shorten(text: &mut String, bytes: usize) {
    if text.len() > bytes {
        *text = cut(text, bytes);
    }
}

fn forget_most(run: &mut RunRef, environment: &mut Environment) {
    environment.parameters.clear();
    for text in [
        &mut run.name,
        &mut run.namespace,
        &mut run.uid,
        &mut environment.kubernetes_version,
        &mut environment.operator_version,
        &mut environment.spec_digest,
    ] {
        shorten(text, 253);
    }
}
