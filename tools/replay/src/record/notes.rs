//! Turns the changes of objects and the lines of logs into a recording.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use chrono::{DateTime, Utc};
use k8s_openapi::api::core::v1::{ContainerStatus, EphemeralContainer, Pod};
use kube::{ResourceExt, api::ObjectMeta};

use crate::recording::{Attempt, End, Inspector, Recording, Verdict};
use soak_actions::{monitors::follow_stop, steps::injection_result};
use soak_analysis::load::Tick;
use soak_api::{
    FailureInjection, SoakRun,
    checkpoint::{Alert, Failure, Inspection, StepKey, StepState, StepStatus},
    findings::Restart,
    names::label,
};
use soak_plan::run::names::attempt_name;

/// Start of the name of an inspector.
const INSPECTOR: &str = "soak-inspect-";

/// Log that must be followed.
pub(super) struct Log {
    pub(super) pod: String,
    pub(super) container: String,
    pub(super) source: Source,
}

#[derive(Clone, Copy)]
pub(super) enum Source {
    /// Position among the inspectors.
    Inspector(usize),
    /// Number of the worker.
    Worker(u32),
}

#[derive(Default)]
pub(super) struct Notes {
    /// Step attempts by the names that their injections have.
    attempts: BTreeMap<String, Attempt>,
    /// Latest state of each injection, and the time at which it has ended.
    injections: BTreeMap<String, (FailureInjection, Option<DateTime<Utc>>)>,
    inspectors: Vec<Inspector>,
    workers: BTreeMap<u32, Vec<(DateTime<Utc>, Tick)>>,
    /// Times at which the operator has counted the ticks up to a number, by the number of the worker and of that tick.
    counts: BTreeMap<(u32, u64), DateTime<Utc>>,
    alerts: Vec<Alert>,
    restarts: BTreeMap<String, Vec<Restart>>,
    /// UID of the owner of each pod that isn't being deleted.
    owners: BTreeMap<String, Option<String>>,
    unready: BTreeSet<String>,
    container_starts: Vec<(DateTime<Utc>, String, Option<DateTime<Utc>>)>,
    unready_pods: Vec<(DateTime<Utc>, Vec<String>)>,
}

impl Notes {
    pub(super) fn add_run(&mut self, run: &SoakRun) {
        let Some(status) = &run.status else { return };
        if let Some(section) = &status.current_section {
            for (phase, step) in section.phases.iter().flat_map(|it| it.steps.iter().map(move |step| (it, step))) {
                self.add_step(run, section.step_key(status.attempt, phase, step), step);
            }
        }
        for activation in status.loads.iter().filter_map(|load| load.activation.as_ref()) {
            for worker in activation.workers() {
                self.counts.entry((worker.number, worker.last_tick)).or_insert(activation.updated_at);
            }
        }
        for alert in status.alerts.iter().flat_map(|alerts| &alerts.items) {
            let key = |it: &Alert| (it.monitor.clone(), it.alert.clone(), it.subject.clone(), it.since);
            self.alerts.retain(|known| key(known) != key(alert));
            self.alerts.push(alert.clone());
        }
        for monitor in status.monitors() {
            for restart in &monitor.restarts {
                let known = self.restarts.entry(monitor.name.clone()).or_default();
                if !known.iter().any(|it| it.pod == restart.pod && it.at == restart.at) {
                    known.push(Restart { is_node_busy: false, is_injected: false, ..restart.clone() });
                }
            }
        }
    }

    fn add_step(&mut self, run: &SoakRun, key: StepKey, step: &StepStatus) {
        let Some(started_at) = step.started_at else { return };
        let name = attempt_name(&run.name_any(), &run.uid().unwrap_or_default(), &key);
        let StepKey { section, cycle, phase, step: step_name, attempt: number, .. } = key;
        let attempt = self.attempts.entry(name).or_insert(Attempt {
            section,
            cycle,
            phase,
            step: step_name,
            number,
            started_at,
            injected_at: None,
            targets: Vec::new(),
            end: None,
        });
        attempt.end = step.finished_at.map(|at| {
            let failure = Failure { reason: step.reason.clone(), message: step.message.clone(), ..Failure::default() };
            End {
                at,
                failure: (step.state == StepState::Failed).then_some(failure),
                outputs: step.outputs.clone(),
                experiment: None,
            }
        });
    }

    pub(super) fn add_injection(&mut self, injection: &FailureInjection, now: DateTime<Utc>) {
        // Its deletion changes it again.
        if self.injections.get(&injection.name_any()).is_none_or(|(_, ended_at)| ended_at.is_none()) {
            let has_ended = injection.status.as_ref().is_some_and(|status| status.phase.is_final());
            self.injections.insert(injection.name_any(), (injection.clone(), has_ended.then_some(now)));
        }
    }

    /// Returns the logs that have started.
    pub(super) fn add_pod(&mut self, pod: &Pod, now: DateTime<Utc>) -> Vec<Log> {
        let (name, Some(spec), Some(status)) = (pod.name_any(), &pod.spec, &pod.status) else { return Vec::new() };
        let containers = status.container_statuses.as_deref().unwrap_or_default();
        if let Some(number) = pod.labels().get(label::WORKER) {
            let started = number.parse::<u32>().ok().zip(containers.first().filter(|container| is_running(container)));
            let Some((number, container)) = started.filter(|(number, _)| !self.workers.contains_key(number)) else {
                return Vec::new();
            };
            self.workers.insert(number, Vec::new());
            return vec![Log { pod: name, container: container.name.clone(), source: Source::Worker(number) }];
        }
        self.note_readiness(pod, now);
        let starts = containers
            .iter()
            .map(|it| it.state.as_ref()?.running.as_ref()?.started_at.as_ref()?.0.to_string().parse().ok());
        let started_at = starts.collect::<Option<Vec<DateTime<Utc>>>>().and_then(|all| all.into_iter().max());
        if self.container_starts.iter().rfind(|(_, pod, _)| *pod == name).is_none_or(|(.., known)| *known != started_at)
        {
            self.container_starts.push((now, name.clone(), started_at));
        }
        let mut logs = Vec::new();
        for inspector in spec.ephemeral_containers.iter().flatten().filter(|it| it.name.starts_with(INSPECTOR)) {
            let mut statuses = status.ephemeral_container_statuses.iter().flatten();
            let is_active = statuses.any(|it| it.name == inspector.name && is_running(it));
            let target = containers.iter().find(|it| Some(&it.name) == inspector.target_container_name.as_ref());
            let id = format!("{}/{}", pod.uid().unwrap_or_default(), inspector.name);
            match (self.inspectors.iter_mut().find(|it| it.inspection.id == id), target) {
                (Some(known), Some(target)) => {
                    if !is_active || pod.metadata.deletion_timestamp.is_some() {
                        known.ended_at.get_or_insert(now);
                    }
                    known.stop = follow_stop(known.stop, pod, &target.name);
                    known.ran_out_of_memory |= was_killed_for_memory(target, known.inspection.restarts);
                }
                (None, Some(target)) if is_active => {
                    let source = Source::Inspector(self.inspectors.len());
                    logs.push(Log { pod: name.clone(), container: inspector.name.clone(), source });
                    let inspection = Inspection { id, ..self.describe(pod, inspector, target) };
                    self.inspectors.push(Inspector {
                        inspection,
                        lines: Vec::new(),
                        ended_at: None,
                        ran_out_of_memory: false,
                        stop: None,
                    });
                }
                _ => {}
            }
        }
        logs
    }

    fn note_readiness(&mut self, pod: &Pod, now: DateTime<Utc>) {
        let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
        let is_ready = conditions.any(|it| it.type_ == "Ready" && it.status == "True");
        let is_deleted = pod.metadata.deletion_timestamp.is_some();
        if is_deleted {
            self.owners.remove(&pod.name_any());
        } else {
            self.owners.insert(pod.name_any(), pod.owner_references().first().map(|owner| owner.uid.clone()));
        }
        let has_changed = if is_ready || is_deleted {
            self.unready.remove(&pod.name_any())
        } else {
            self.unready.insert(pod.name_any())
        };
        if has_changed {
            self.unready_pods.push((now, self.unready.iter().cloned().collect()));
        }
    }

    fn describe(&self, pod: &Pod, inspector: &EphemeralContainer, target: &ContainerStatus) -> Inspection {
        let mut specs = pod.spec.iter().flat_map(|spec| &spec.containers);
        let spec = specs.find(|it| Some(&it.name) == inspector.target_container_name.as_ref());
        let limit = spec.and_then(|spec| spec.resources.as_ref()?.limits.as_ref()?.get("cpu"));
        let owner = self.owners.get(&pod.name_any());
        Inspection {
            pod: pod.name_any(),
            image: spec.and_then(|spec| spec.image.clone()).unwrap_or_default(),
            restarts: target.restart_count.unsigned_abs().into(),
            cpu_limit: limit.and_then(|limit| soak_expr::parse_quantity(&limit.0)),
            usual_pods: self.owners.values().filter(|it| Some(*it) == owner).count().try_into().unwrap_or(1),
            ..Inspection::default()
        }
    }

    pub(super) fn add_line(&mut self, source: Source, at: DateTime<Utc>, line: &str) {
        match source {
            Source::Inspector(index) => {
                self.inspectors[index].lines.extend(serde_json::from_str(line).ok().map(|line| (at, line)));
            }
            Source::Worker(number) => {
                let tick = line.strip_prefix(Tick::PREFIX).and_then(|json| serde_json::from_str(json).ok());
                self.workers.entry(number).or_default().extend(tick.map(|tick| (at, tick)));
            }
        }
    }

    pub(super) fn finish(mut self, run: SoakRun) -> Result<Recording> {
        self.add_run(&run);
        for (name, (injection, ended_at)) in &self.injections {
            let (Some(attempt), Some(status)) = (self.attempts.get_mut(name), &injection.status) else { continue };
            attempt.injected_at = status.injected_at;
            attempt.targets = status.journal.iter().map(|entry| entry.target.name.clone()).collect();
            let end = ended_at.zip(injection_result(injection));
            attempt.end = end.map(|(at, result)| End {
                at,
                failure: result.failure,
                outputs: result.outputs,
                experiment: result.experiment,
            });
        }
        // The end of a recovery depends on these times, and so do the readings that are compared.
        for (&worker, ticks) in &mut self.workers {
            for (at, tick) in ticks {
                let counted = self.counts.range((worker, tick.number)..=(worker, u64::MAX)).next();
                *at = counted.map_or(*at, |(_, counted_at)| *counted_at);
            }
        }
        let mut attempts: Vec<Attempt> = self.attempts.into_values().collect();
        attempts.sort_by_key(|attempt| attempt.started_at);
        let SoakRun { metadata: ObjectMeta { name, namespace, uid, .. }, spec, status } = run;
        let status = status.unwrap_or_default();
        // Other runs don't wait for the pods that stop.
        if spec.monitors.iter().filter_map(|it| it.pod_leaks.as_ref()).all(|it| it.lifecycle.is_none()) {
            self.inspectors.iter_mut().for_each(|inspector| inspector.stop = None);
        }
        Ok(Recording {
            run: SoakRun { metadata: ObjectMeta { name, namespace, uid, ..ObjectMeta::default() }, spec, status: None },
            test_plan: status.test_plan.clone(),
            started_at: status.started_at.with_context(|| format!("the run has not started: {}", status.message))?,
            finished_at: status.finished_at.unwrap_or_else(Utc::now),
            attempts,
            inspectors: self.inspectors,
            workers: self.workers,
            alerts: self.alerts,
            restarts: self.restarts,
            unready_pods: self.unready_pods,
            container_starts: self.container_starts,
            live: Some(Verdict::of(&status)),
        })
    }
}

fn is_running(container: &ContainerStatus) -> bool {
    container.state.as_ref().is_some_and(|state| state.running.is_some())
}

/// Returns whether the kernel has killed the container that had a number of restarts.
fn was_killed_for_memory(container: &ContainerStatus, restarts: u64) -> bool {
    let state = match u64::from(container.restart_count.unsigned_abs()).checked_sub(restarts) {
        Some(0) => &container.state,
        Some(1) => &container.last_state,
        _ => return false,
    };
    state.iter().flat_map(|state| &state.terminated).any(|end| end.reason.as_deref() == Some("OOMKilled"))
}
