//! Observations of the monitors of a recorded run.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::INTERVAL;
use crate::recording::{Inspector, Recording};
use soak_actions::monitors::SavedLog;
use soak_api::checkpoint::MonitorStatus;
use soak_plan::{
    Plan,
    monitor::{Inspections, MonitorObservation, MonitorPlan, Source, SubjectEvaluation},
};

/// Time that the operator needs to open the log of a new inspector.
const OPENING_TIME: TimeDelta = TimeDelta::seconds(2);

pub(super) struct Monitors<'a> {
    recording: &'a Recording,
    all: Vec<Monitor<'a>>,
}

struct Monitor<'a> {
    plan: &'a MonitorPlan,
    observation: MonitorObservation,
    logs: Vec<Log<'a>>,
    next_sample_at: DateTime<Utc>,
}

struct Log<'a> {
    recorded: &'a Inspector,
    reader: SavedLog,
    read_lines: usize,
}

impl<'a> Monitors<'a> {
    pub(super) fn new(plan: &'a Plan, recording: &'a Recording) -> Self {
        let new = |plan: &'a MonitorPlan| {
            let mut logs = Vec::new();
            if let Source::PodLeaks(fields) = &plan.source {
                logs.extend(recording.inspectors.iter().map(|recorded| Log {
                    recorded,
                    reader: SavedLog::new(fields, recorded.inspection.clone()),
                    read_lines: 0,
                }));
            }
            let observation = MonitorObservation::new(plan, recording.started_at);
            Monitor { plan, observation, logs, next_sample_at: recording.started_at }
        };
        Self { recording, all: plan.monitors.iter().map(new).collect() }
    }

    /// Evaluates each monitor.
    pub(super) fn advance(&mut self, now: DateTime<Utc>) {
        for Monitor { plan, observation, logs, next_sample_at } in &mut self.all {
            let mut inspections = Inspections::default();
            for log in logs {
                log.read_until(now);
                log.reader.add_to(&mut inspections);
            }
            inspections.serving_pods = inspections.readings.iter().filter(|it| !it.have_ended).count();
            observation.inspections.update(inspections);
            let restarts = self.recording.restarts.get(&plan.name).into_iter().flatten();
            observation.restarts = restarts.filter(|restart| restart.seen_at <= now).cloned().collect();
            let is_sampled = *next_sample_at <= now;
            if is_sampled {
                *next_sample_at += plan.sample_interval().as_chrono();
            }
            observation.update(now, Ok(evaluate(plan, self.recording, now)), is_sampled);
            observation.read_at = Some(now);
        }
    }

    pub(super) fn observe(&mut self, stored: &[MonitorStatus]) -> BTreeMap<String, MonitorObservation> {
        let observe = |Monitor { plan, observation, .. }: &mut Monitor<'_>| {
            if let Some(status) = stored.iter().find(|it| it.name == plan.name) {
                observation.discard_stored(status);
            }
            (plan.name.clone(), observation.clone())
        };
        self.all.iter_mut().map(observe).collect()
    }
}

impl Log<'_> {
    fn read_until(&mut self, now: DateTime<Utc>) {
        if self.recorded.lines.first().is_some_and(|(at, _)| now < *at + OPENING_TIME) {
            return;
        }
        for (at, line) in self.recorded.lines[self.read_lines..].iter().take_while(|(at, _)| *at <= now) {
            self.reader.add(line.clone(), *at);
            self.read_lines += 1;
        }
        if self.recorded.ended_at.is_some_and(|at| at <= now) {
            self.reader.end(self.recorded.ran_out_of_memory, self.recorded.stop);
        }
    }
}

/// Returns the conditions that were true at a time. The one sample only shows that the monitor works.
fn evaluate(plan: &MonitorPlan, recording: &Recording, now: DateTime<Utc>) -> Vec<SubjectEvaluation> {
    let mut subjects = vec![SubjectEvaluation { sample: Some(0.0), ..SubjectEvaluation::default() }];
    for alert in recording.alerts.iter().filter(|alert| alert.monitor == plan.name && alert.since <= now) {
        // A condition can be true for less than the time between two evaluations.
        let end = alert.clear_since.or(alert.resolved_at);
        let is_true = end.is_none_or(|end| now < end) || now - alert.since < INTERVAL;
        if let Some(rule) = plan.rules.iter().position(|rule| rule.name == alert.alert && is_true) {
            let (name, matched_rules) = (alert.subject.clone(), vec![(rule, alert.cause.clone())]);
            subjects.push(SubjectEvaluation { name, matched_rules, ..SubjectEvaluation::default() });
        }
    }
    subjects
}
