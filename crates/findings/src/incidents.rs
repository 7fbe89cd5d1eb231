//! Adds the failures and the faults of a section to those of its run.

use chrono::{DateTime, TimeDelta, Utc};

use crate::older;
use soak_analysis::content::MixUps;
use soak_api::{
    Reason,
    checkpoint::{Cause, Failure, Outcome, OutputValue, SectionKind, TimeRange},
    findings::{
        Dependency, Diagnosis, ExperimentResult, Fault, FaultResult, Incident, IncidentKind, Incidents, Restart,
        RestartCause,
    },
    records::{AlertRecord, CycleRecord, PhaseRecord, StepRecord},
    spec::{
        monitor::{AlertPolicy, MonitorKind},
        step::InjectStep,
    },
    text,
};

const MAX_FAILURES: usize = 24;
const MAX_FAULTS: usize = 32;
const MAX_DEPENDENCIES: usize = 16;
const MAX_NAME: usize = 80;
const MAX_PERIODS: usize = 16;
const MAX_PODS: usize = 8;
/// Time before the end of a container in which its pod can already fail: the probes and the grace period.
const BEFORE_RESTART: TimeDelta = TimeDelta::seconds(60);
/// Time for which the alert about a restart fires.
const RESTART_ALERT: TimeDelta = TimeDelta::seconds(70);
/// Time after a fault in which its failures can show.
const AFTERMATH: TimeDelta = TimeDelta::seconds(10);

/// Adds a section. Of an unfinished one, only its alerts and missing recoveries count, because a retry can undo other failures.
pub fn add_section(incidents: &mut Incidents, record: &CycleRecord) {
    if record.section == SectionKind::Cycle {
        incidents.cycles = incidents.cycles.saturating_add(1);
        incidents.failed_cycles = incidents.failed_cycles.saturating_add((record.outcome == Outcome::Failed).into());
    }
    add_faults(incidents, record);
    let is_excused =
        record.failure.as_ref().is_some_and(|it| matches!(it.reason, Reason::BusyNode | Reason::OutsideCause));
    if record.outcome != Outcome::Failed && !is_excused {
        return;
    }
    let mut section = Section { incidents, record };
    section.add_restarts();
    section.add_alerts();
    section.add_steps();
}

/// Adds only the faults of a section, and the dependencies that they have found.
pub fn add_faults(incidents: &mut Incidents, record: &CycleRecord) {
    for (phase, step) in
        steps(record).filter(|(_, step)| step.fault().is_some() || step.experiment().uncertainty.is_some())
    {
        add_fault(&mut incidents.faults, record, phase, step);
        for new in step.experiment().dependencies.iter().cloned() {
            let has_room = incidents.dependencies.len() < MAX_DEPENDENCIES;
            match incidents.dependencies.iter_mut().find(|known| known.name == new.name) {
                Some(known) => {
                    known.connections = known.connections.max(new.connections);
                    known.is_direct |= new.is_direct;
                }
                None if has_room => incidents.dependencies.push(shorten(new)),
                None => {}
            }
        }
    }
}

/// Limits the name of a dependency.
fn shorten(mut dependency: Dependency) -> Dependency {
    dependency.name = text::cut(&dependency.name, MAX_NAME);
    dependency
}

fn steps(record: &CycleRecord) -> impl Iterator<Item = (&PhaseRecord, &StepRecord)> {
    record.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)))
}

fn path((phase, step): (&PhaseRecord, &StepRecord)) -> String {
    format!("{}/{}", phase.name, step.name)
}

fn add_fault(all: &mut Vec<FaultResult>, record: &CycleRecord, phase: &PhaseRecord, step: &StepRecord) {
    let ExperimentResult { kind, effect, recovery, dependencies, uncertainty, .. } = step.experiment();
    let result = match all.iter().position(|it| it.fault.phase == phase.name && it.fault.step == step.name) {
        Some(index) => &mut all[index],
        None if all.len() < MAX_FAULTS => {
            let fault = Fault { phase: phase.name.clone(), step: step.name.clone(), behavior: *kind, peers: None };
            all.push_mut(FaultResult { fault, uncertainty: uncertainty.clone(), ..FaultResult::default() })
        }
        None => return,
    };
    if uncertainty.is_some() {
        return;
    }
    let cut = |text: &Option<String>| text.as_deref().map(|text| text::cut(text, text::MESSAGE));
    (result.times, result.uncertainty) = (result.times.saturating_add(1), None);
    result.fault.peers = result.fault.peers.take().or_else(|| cut(&effect.peers));
    if (effect.outage.is_some() || effect.hang.is_some()) && result.dependency.is_none() {
        // A dependency that the pods call rarely can have no traffic before its outage.
        let named = result.fault.peers.clone().map(|name| Dependency { name, ..Dependency::default() });
        result.dependency = dependencies.first().cloned().or(named).map(shorten);
        result.outage = result.outage.take().or_else(|| effect.outage.clone());
        result.hang = result.hang.or(effect.hang);
    }
    result.hung_connections = result.hung_connections.max(effect.hung_connections);
    result.stale_requests = result.stale_requests.max(effect.stale_requests);
    result.mix_ups = MixUps::sum(result.mix_ups.iter().chain(&effect.mix_ups));
    if effect.shortfall.is_some() {
        (result.shortfalls, result.shortfall) = (result.shortfalls.saturating_add(1), cut(&effect.shortfall));
    } else if let Some(seconds) = recovery.seconds {
        result.slowest_recovery_seconds = Some(result.slowest_recovery_seconds.unwrap_or(0.0).max(seconds));
    }
    for load in &record.loads {
        let own = load.faults.iter().filter(|it| it.phase == phase.name && it.step == step.name);
        for impact in own.filter(|impact| impact.failed_requests > 0) {
            let failed = result.failed_requests.entry(load.name.clone()).or_default();
            *failed = failed.saturating_add(impact.failed_requests);
        }
    }
}

/// Section that has failed.
struct Section<'a> {
    incidents: &'a mut Incidents,
    record: &'a CycleRecord,
}

impl<'a> Section<'a> {
    /// Returns the alerts that have failed the section.
    fn alerts(&self) -> impl Iterator<Item = &'a AlertRecord> + use<'a> {
        let record = self.record;
        record.alerts.iter().filter(move |alert| {
            let is_cause = record.failure.as_ref().is_some_and(|it| it.cause.is_alert(&alert.monitor, &alert.alert));
            let fails_cycles = matches!(alert.policy, AlertPolicy::FailCycle | AlertPolicy::FailRun);
            // The same rule only records the restarts that a crash of the run has caused.
            is_cause && alert.policy != AlertPolicy::Record || fails_cycles && record.section == SectionKind::Cycle
        })
    }

    fn kind_of(&self, alert: &AlertRecord) -> Option<MonitorKind> {
        self.record.monitors.iter().find(|monitor| monitor.name == alert.monitor).map(|monitor| monitor.kind)
    }

    fn add_restarts(&mut self) {
        let record = self.record;
        for monitor in record.monitors.iter().filter(|monitor| monitor.kind == MonitorKind::PodHealth) {
            let restarts = if monitor.restarts.is_empty() {
                older::restarts(self.incidents, record, &monitor.name)
            } else {
                monitor.restarts.clone()
            };
            for restart in restarts.into_iter().filter(|restart| !restart.is_injected) {
                let Restart { pod, at, killed_at, cause, exit_code, is_node_busy, .. } = restart;
                let is_about = |alert: &&AlertRecord| {
                    let is_near = alert.since - at <= RESTART_ALERT && alert.resolved_at.is_none_or(|end| at <= end);
                    alert.monitor == monitor.name && alert.subject == pod && is_near
                };
                let Some(alert) = self.alerts().find(is_about) else { continue };
                let new = Incident {
                    kind: IncidentKind::Restart(cause),
                    source: Cause::Alert { monitor: alert.monitor.clone(), alert: alert.alert.clone() },
                    reason: Reason::AlertFiring,
                    exit_code: Some(exit_code),
                    is_node_busy,
                    fault: self.find_fault(killed_at.unwrap_or(at)),
                    pods: vec![pod],
                    ..Incident::default()
                };
                self.add(new, TimeRange { from: at, until: at });
            }
        }
    }

    fn add_alerts(&mut self) {
        for alert in self.alerts() {
            let (kind, time) = (self.kind_of(alert), TimeRange { from: alert.since, until: alert.fired_at });
            let is_of_pod = matches!(kind, Some(MonitorKind::PodHealth | MonitorKind::PodLogs));
            let pod = is_of_pod.then_some(alert.subject.as_str());
            if kind == Some(MonitorKind::PodHealth) && self.find_restart(pod, time, Restart::BACK_OFF).is_some() {
                continue;
            }
            let subject = if alert.subject.is_empty() { String::new() } else { format!(" ({})", alert.subject) };
            let new = Incident {
                kind: if kind == Some(MonitorKind::PodLogs) { IncidentKind::LogMatch } else { IncidentKind::Alert },
                source: Cause::Alert { monitor: alert.monitor.clone(), alert: alert.alert.clone() },
                reason: Reason::AlertFiring,
                message: format!("alert {}/{}{subject} fired: {}", alert.monitor, alert.alert, alert.cause),
                follows: self.find_restart(pod, time, AFTERMATH),
                fault: self.find_fault(alert.since),
                pods: pod.map(str::to_owned).into_iter().collect(),
                ..Incident::default()
            };
            self.add(new, time);
        }
    }

    fn add_steps(&mut self) {
        let record = self.record;
        let failed: Vec<_> = steps(record).filter(|(_, step)| step.outcome == Some(Outcome::Failed)).collect();
        for &(phase, step) in &failed {
            let has_symptom = step.reason == Reason::NotRecovered && step.experiment().recovery.symptom.is_some();
            let diagnosis = step.experiment().diagnosis;
            let is_undecided = !has_symptom || diagnosis == Some(Diagnosis::Open);
            if is_undecided && record.finished_at.is_none() || diagnosis == Some(Diagnosis::Control) {
                continue;
            }
            let from = step.started_at.unwrap_or(phase.started_at);
            let time = TimeRange { from, until: step.finished_at.unwrap_or(from) };
            let is_cause = record.cause().is_some_and(|(_, cause)| std::ptr::eq(cause, step)) || failed.len() == 1;
            let failure = record.failure.as_ref().filter(|it| is_cause && !matches!(*it.cause, Cause::Alert { .. }));
            let message = match failure {
                Some(failure) if step.message.is_empty() => &failure.message,
                _ => &step.message,
            };
            // Pods that are ready again can't blame a back-off.
            let unready = step.outputs.get(InjectStep::UNREADY_TARGETS).and_then(OutputValue::as_number);
            let new = Incident {
                kind: if has_symptom { IncidentKind::NoRecovery } else { IncidentKind::Step },
                source: Cause::Step { phase: phase.name.clone(), step: step.name.clone() },
                reason: step.reason.clone(),
                message: message.clone(),
                follows: self.find_restart(
                    None,
                    time,
                    if unready > Some(0.0) { Restart::BACK_OFF } else { TimeDelta::zero() },
                ),
                is_node_busy: step.experiment().recovery.is_node_busy,
                diagnosis: diagnosis.filter(|it| *it != Diagnosis::Open),
                state: step.experiment().recovery.state.clone(),
                fault: if has_symptom { Some(path((phase, step))) } else { failure.and_then(|it| self.injection(it)) },
                ..Incident::default()
            };
            self.add(new, time);
        }
        let Some(failure) = &record.failure else { return };
        let has_alert = self.alerts().any(|alert| failure.cause.is_alert(&alert.monitor, &alert.alert));
        let has_step = !failed.is_empty() && !matches!(*failure.cause, Cause::Phase { .. } | Cause::Alert { .. });
        if !has_alert && !has_step {
            let new = Incident { fault: self.injection(failure), ..from_failure(failure) };
            self.add(
                new,
                TimeRange { from: record.started_at, until: record.finished_at.unwrap_or(record.started_at) },
            );
        }
    }

    /// Returns the fault that a failure names, as `PHASE/STEP`.
    fn injection(&self, failure: &Failure) -> Option<String> {
        steps(self.record).find(|(_, step)| Some(&step.name) == failure.injection.as_ref()).map(path)
    }

    /// Returns the latest fault that was active at a time, as `PHASE/STEP`.
    fn find_fault(&self, at: DateTime<Utc>) -> Option<String> {
        let is_active = |(_, step): &(&PhaseRecord, &StepRecord)| {
            let is_fault =
                step.fault().is_some() || step.kind.as_deref() == Some("inject") && step.finished_at.is_none();
            is_fault
                && step.started_at.is_some_and(|start| start <= at)
                && step.finished_at.is_none_or(|end| at - end <= AFTERMATH)
        };
        steps(self.record).filter(is_active).max_by_key(|(_, step)| step.started_at).map(path)
    }

    /// Returns the cause of a restart that has occurred during a time, or at most `earlier` before it. A failure of the pod itself can
    /// precede its end.
    fn find_restart(&self, pod: Option<&str>, time: TimeRange, earlier: TimeDelta) -> Option<RestartCause> {
        let later = if pod.is_some() { BEFORE_RESTART } else { TimeDelta::zero() };
        self.incidents.failures.iter().find_map(|incident| {
            let IncidentKind::Restart(cause) = incident.kind else { return None };
            let has_pod =
                pod.is_none_or(|pod| incident.pods.len() == MAX_PODS || incident.pods.iter().any(|it| it == pod));
            let is_near = |end: &TimeRange| time.from - end.from <= earlier && end.from - time.until <= later;
            (has_pod && incident.periods.iter().any(is_near)).then_some(cause)
        })
    }

    fn add(&mut self, new: Incident, time: TimeRange) {
        let record = self.record;
        let phase = record.phases.iter().rfind(|phase| phase.started_at <= time.from).map(|phase| phase.name.clone());
        let new = Incident { section: record.section, last_cycle: record.cycle, phase, ..new };
        let Some((incident, is_new_section)) = add_occurrence(&mut self.incidents.failures, new, time) else { return };
        if !is_new_section {
            return;
        }
        for (phase, step) in steps(record).filter(|(_, step)| step.fault().is_some()).take(MAX_FAULTS) {
            let name = path((phase, step));
            if step.started_at > Some(time.until) {
                incident.later_faults.insert(name);
            } else {
                let sections = incident.with_faults.entry(name).or_default();
                *sections = sections.saturating_add(1);
            }
        }
    }
}

/// Returns the incident of a failure whose step or alert isn't known.
pub(crate) fn from_failure(failure: &Failure) -> Incident {
    let Failure { reason, message, cause, .. } = failure.clone();
    let kind = if matches!(*cause, Cause::Alert { .. }) { IncidentKind::Alert } else { IncidentKind::Step };
    Incident { kind, source: *cause, is_node_busy: reason == Reason::BusyNode, reason, message, ..Incident::default() }
}

/// Counts an occurrence. Returns its incident, and whether it is the first one in its section.
pub(crate) fn add_occurrence(all: &mut Vec<Incident>, new: Incident, time: TimeRange) -> Option<(&mut Incident, bool)> {
    let message = text::cut(&text::without_colors(&new.message), 2 * text::MESSAGE);
    let is_same = |known: &Incident| {
        let has_same_source = matches!(new.kind, IncidentKind::Restart(_)) || known.source == new.source;
        let has_same_text = || known.fault == new.fault && text::pattern(&known.message) == text::pattern(&message);
        (known.kind, known.section, known.follows, known.is_node_busy, known.diagnosis)
            == (new.kind, new.section, new.follows, new.is_node_busy, new.diagnosis)
            && has_same_source
            && (new.kind != IncidentKind::Step || known.reason == new.reason && has_same_text())
    };
    let incident = match all.iter().position(is_same) {
        Some(index) => &mut all[index],
        None if all.len() < MAX_FAILURES => all.push_mut(Incident { first_at: time.from, ..new.clone() }),
        None => return None,
    };
    let is_new_section = incident.sections == 0 || incident.last_cycle != new.last_cycle;
    incident.sections = incident.sections.saturating_add(is_new_section.into());
    incident.times = incident.times.saturating_add(1);
    (incident.last_cycle, incident.message) = (new.last_cycle, message);
    incident.periods.push(time);
    incident.periods.drain(..incident.periods.len().saturating_sub(MAX_PERIODS));
    for pod in new.pods {
        if incident.pods.len() < MAX_PODS && !incident.pods.contains(&pod) {
            incident.pods.push(pod);
        }
    }
    Some((incident, is_new_section))
}
