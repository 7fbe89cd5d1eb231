//! Gives a recording to the engine, at the times at which the operator has decided.
//!
//! The system under test can't react, so each step starts at its recorded time. If the engine is ready earlier, it waits. If it needs
//! a step or a time that the recording doesn't have, the replay fails instead of guessing.
//!
//! This folder may use the engine and the recordings, and does no I/O.

mod monitors;

use std::{collections::BTreeSet, sync::Arc};

use anyhow::{Context, Result, bail, ensure};
use chrono::{DateTime, TimeDelta, Utc};

use crate::recording::{Attempt, Recording};
use monitors::Monitors;
use soak_api::{
    Reason, RunState, SoakRun,
    checkpoint::{OutputValue, SectionKind, StepKey, StepStatus, Worker},
    names::FINALIZER,
    spec::step::InjectStep,
};
use soak_plan::{
    Effect, Observations, Plan, RecordObservation, StepObservation, StepResult, Validation, WorkerObservation,
    WorkerState, object_key,
};

/// Longest time between two decisions.
const INTERVAL: TimeDelta = TimeDelta::seconds(2);
/// Time by which the engine can be behind the recording. It is shorter than that between two readings.
const TOLERANCE: TimeDelta = TimeDelta::seconds(4);
/// Longest time between ticks that a worker has printed together.
const BATCH: TimeDelta = TimeDelta::milliseconds(10);
/// Maximum number of decisions at one time.
const MAX_DECISIONS: usize = 32;

struct Replay<'a> {
    recording: &'a Recording,
    plan: &'a Plan,
    run: SoakRun,
    monitors: Monitors<'a>,
    stopped_steps: BTreeSet<StepKey>,
    stopped_workers: BTreeSet<u32>,
    deleted_objects: Vec<String>,
}

/// Returns the final status of the run of a recording.
pub fn replay(recording: &Recording) -> Result<RunState> {
    let mut run = recording.run.clone();
    // The recording starts when the run has its mutex.
    run.spec.mutex = None;
    let plan = Plan::parse(&run.spec).map_err(|error| anyhow::anyhow!("the spec is invalid: {error}"))?;
    run.metadata.finalizers = Some(vec![FINALIZER.into()]);
    let mut replay = Replay {
        recording,
        plan: &plan,
        run,
        monitors: Monitors::new(&plan, recording),
        stopped_steps: BTreeSet::new(),
        stopped_workers: BTreeSet::new(),
        deleted_objects: Vec::new(),
    };
    let regular = (0..).map(|number| recording.started_at + INTERVAL * number);
    let mut times: BTreeSet<DateTime<Utc>> =
        regular.take_while(|at| *at <= recording.finished_at + TOLERANCE).collect();
    times.extend(recording.attempts.iter().map(|attempt| attempt.started_at));
    times.extend(recording.attempts.iter().filter_map(|attempt| Some(attempt.end.as_ref()?.at)));
    // A tick can show a recovery, and the time of that decides for which sample the step waits.
    for ticks in recording.workers.values() {
        let batches = ticks.chunk_by(|(one, _), (next, _)| *next - *one < BATCH);
        times.extend(batches.filter_map(|batch| Some(batch.last()?.0)));
    }
    for now in times {
        replay.advance(now)?;
        if let Some(status) = replay.run.status.take_if(|status| status.phase.is_final()) {
            return Ok(status);
        }
    }
    bail!("the run needs longer than the recording: {}", replay.run.status.unwrap_or_default().message)
}

impl Replay<'_> {
    /// Decides until nothing starts, stops or is deleted.
    fn advance(&mut self, now: DateTime<Utc>) -> Result<()> {
        self.monitors.advance(now);
        for _ in 0..MAX_DECISIONS {
            let observations = self.observe(now)?;
            let mut decision = soak_engine::decide(Ok(self.plan), &self.run, &observations, now);
            if !self.align(&mut decision.status, now)? {
                return Ok(());
            }
            let mut has_changed = decision.status.live_steps() != self.live_steps();
            self.run.status = Some(decision.status);
            for effect in decision.effects {
                has_changed |= match effect {
                    Effect::StopStep(key) => self.stopped_steps.insert(key),
                    Effect::StopWorker(number) => self.stopped_workers.insert(number),
                    Effect::DeleteObject(object) => {
                        self.deleted_objects.push(object_key(&object));
                        true
                    }
                    Effect::StoreRecord => true,
                    _ => false,
                };
            }
            if !has_changed {
                break;
            }
        }
        Ok(())
    }

    fn live_steps(&self) -> Vec<StepKey> {
        self.run.status.as_ref().map_or_default(RunState::live_steps)
    }

    /// Gives the steps that a decision has started their recorded times. Returns false if such a time is still to come.
    fn align(&self, status: &mut RunState, now: DateTime<Utc>) -> Result<bool> {
        let known = self.live_steps();
        for key in status.live_steps().into_iter().filter(|key| !known.contains(key)) {
            let started_at = self.find(&key)?.started_at;
            if now < started_at {
                return Ok(false);
            }
            let late = (now - started_at).num_seconds();
            ensure!(
                now - started_at <= TOLERANCE,
                "the run waits {late} s longer than the recording before {}",
                name(&key)
            );
            find_step(status, &key).context("a live step has no status")?.started_at = Some(started_at);
        }
        Ok(true)
    }

    fn find(&self, key: &StepKey) -> Result<&Attempt> {
        let attempt = self.recording.attempts.iter().find(|attempt| attempt.has_key(key));
        attempt.with_context(|| format!("the run needs {}, which the recording doesn't have", name(key)))
    }

    fn observe(&mut self, now: DateTime<Utc>) -> Result<Observations> {
        let status = self.run.status.as_ref();
        let section = status.and_then(|status| status.current_section.as_ref());
        let steps = self.live_steps().into_iter().map(|key| Ok((key.clone(), self.observe_step(&key, now)?)));
        let workers = status.into_iter().flat_map(RunState::workers);
        let stored = RecordObservation::Stored { digest: "replay".into() };
        Ok(Observations {
            steps: steps.collect::<Result<_>>()?,
            workers: workers.map(|worker| (worker.number, self.observe_worker(worker, now))).collect(),
            monitors: self.monitors.observe(status.map_or(&[], RunState::monitors)),
            test_plan: self.recording.test_plan.clone(),
            validation: Some(Validation::Accepted),
            record_section: section.map_or((SectionKind::Cycle, 0), |it| (it.section, it.cycle)),
            record: stored.clone(),
            summary: stored,
            deleted_objects: self.deleted_objects.clone(),
            ..Observations::default()
        })
    }

    fn observe_step(&self, key: &StepKey, now: DateTime<Utc>) -> Result<StepObservation> {
        let attempt = self.find(key)?;
        let since = attempt.injected_at.filter(|at| *at <= now);
        let unready = self.recording.unready_pods.iter().rfind(|(at, _)| *at <= now);
        let unready = unready.iter().flat_map(|(_, pods)| pods).filter(|pod| attempt.targets.contains(pod)).count();
        let recovery = self.plan.step(key.section, &key.phase, &key.step).and_then(|it| it.load_recovery.as_ref());
        if let Some(end) = attempt.end.as_ref().filter(|end| end.at <= now) {
            let was_stopped = end.failure.as_ref().is_some_and(|failure| failure.reason == Reason::Aborted);
            if !was_stopped || self.stopped_steps.contains(key) {
                let (failure, mut outputs) = (end.failure.clone(), end.outputs.clone());
                if recovery.is_some() {
                    outputs.insert(InjectStep::UNREADY_TARGETS.into(), OutputValue::Integer(unready.try_into()?));
                }
                let mut starts = self.recording.container_starts.iter();
                if let Some((.., Some(at))) = starts.rfind(|(at, pod, _)| *at <= now && attempt.targets.contains(pod)) {
                    outputs.insert(InjectStep::CONTAINER_STARTED_AT.into(), OutputValue::Text(at.to_rfc3339()));
                }
                let experiment =
                    end.experiment.clone().or_else(|| soak_api::stored::experiments::from_outputs(&key.step, &outputs));
                let result = StepResult { failure, outputs, experiment, running_at: since, ..StepResult::default() };
                return Ok(StepObservation::Finished(result));
            }
            ensure!(now - end.at <= TOLERANCE, "the run needs {} for longer than the recording", name(key));
        }
        let message = String::new();
        if recovery.is_some_and(|recovery| recovery.is_unready(unready, attempt.targets.len())) {
            return Ok(StepObservation::NotReady { since, message });
        }
        Ok(StepObservation::Running { since, message })
    }

    fn observe_worker(&self, worker: &Worker, now: DateTime<Utc>) -> WorkerObservation {
        let is_stopping = self.stopped_workers.contains(&worker.number);
        let all = self.recording.workers.get(&worker.number).into_iter().flatten();
        let printed = all.take_while(|(at, tick)| *at <= now && (is_stopping || tick.end.is_none()));
        let ticks = printed.filter(|(_, tick)| tick.number > worker.last_tick).map(|(_, tick)| Arc::new(tick.clone()));
        let ticks: Vec<_> = ticks.collect();
        // A full buffer makes the engine count the ticks at once.
        WorkerObservation { state: WorkerState::Running, is_full: !ticks.is_empty(), ticks, is_stopping }
    }
}

fn find_step<'a>(status: &'a mut RunState, key: &StepKey) -> Option<&'a mut StepStatus> {
    let phase = status.current_section.as_mut()?.phases.iter_mut().find(|phase| phase.name == key.phase)?;
    phase.steps.iter_mut().find(|step| step.name == key.step)
}

fn name(StepKey { cycle, phase, step, attempt, .. }: &StepKey) -> String {
    format!("attempt {attempt} of {phase}/{step} in cycle {cycle}")
}
