//! Failures that other programs on the node have caused. They fail nothing, and the run can't succeed.
//!
//! A symptom is excused if, for most of its time, the node had no free processor, other programs used most of it, and a pod waited long
//! enough to explain the delay. A pod that hangs doesn't wait for a processor, so it still fails.
//!
//! No inspector sees a starved dependency. But after a careful repair has shown that new pods are just as slow, a node without idle time is
//! enough to excuse a delay. The checks of a test get no such control, so for them it is enough that other programs use most of a full node.

#![expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]

use chrono::{DateTime, TimeDelta, Utc};

use crate::{Context, monitor::was_firing_during};
use soak_analysis::load::TimeSpan;
use soak_api::{
    Reason, RunState,
    checkpoint::{Alert, Alerts, Cause, CpuSample, Failure, SectionKind, SectionStatus, StepState, StepStatus},
    findings::{Diagnosis, Finding, Restart, RestartCause},
    spec::monitor::AlertPolicy,
    status::test_plan::TestPlan,
    text,
};
use soak_plan::{
    Plan,
    monitor::{ContainerReadings, Inspections, starvation},
    run::{StepPlan, classify::is_interruption},
};

/// Share of its time up to which a node can be idle although it has no free processor.
const MAX_IDLE: f64 = 0.1;
/// Share of the node's time up to which the pods and the workers of the run can have used it.
const MAX_OWN: f64 = 1.0 / 3.0;
/// Shares of a sample for which a pod must wait to explain the shortest and the longest delay. In between, it needs half of the delay.
const MIN_WAITED: f64 = 0.1;
const MAX_WAITED: f64 = 0.8;
/// Time around a stop by its own CPU limit in which a container has no excuse. On a full node, it reaches that limit only now and then.
const LIMIT_MILLIS: u64 = 120_000;
/// Time before the end of a container in which its probe has failed, and the delay in seconds that this takes.
const PROBE_TIME: TimeDelta = TimeDelta::seconds(45);
const PROBE_DELAY: f64 = 5.0;

/// Samples in which the nodes of the inspected pods had no idle time. They cover about ten minutes.
#[derive(Debug, Default)]
pub(crate) struct Overloads {
    /// Those in which other programs have starved a pod.
    starved: Vec<Overload>,
    /// Times of those in which other programs have used most of the node. Only a test has them.
    crowded: Vec<TimeSpan>,
    /// Times of all of them.
    full: Vec<TimeSpan>,
    /// Whether new pods have been just as slow on such a node.
    has_control: bool,
}

#[derive(Debug)]
struct Overload {
    pod: String,
    /// Time by the clock of the operator.
    time: TimeSpan,
    sample: CpuSample,
}

impl Overloads {
    pub(crate) fn find(plan: &Plan, status: &RunState, context: &Context<'_>) -> Self {
        let workers: f64 = status.loads.iter().filter(|load| load.activation.is_some()).map(|load| load.cores).sum();
        let all = context.observations.monitors.values().map(|observation| &observation.inspections);
        let mut found =
            Self { has_control: status.after_repair.is_some_and(|it| it.excuses_full_node), ..Self::default() };
        for ContainerReadings { inspection, readings, .. } in all.clone().flat_map(|it| &it.readings) {
            let time_of = |it: &CpuSample| TimeSpan::from([it.from, it.until].map(|at| readings.operator_time(at)));
            found.full.extend(readings.cpu().filter(|sample| is_node_full(sample)).map(time_of));
            let throttled = readings.cpu().filter(|sample| starvation::is_throttled(sample));
            let throttled: Vec<i64> = throttled.map(|sample| sample.until).collect();
            let is_at_limit = |sample: &CpuSample| throttled.iter().any(|at| at.abs_diff(sample.until) <= LIMIT_MILLIS);
            for sample in readings.cpu().filter(|sample| is_node_full(sample) && !is_at_limit(sample)) {
                let own = workers + all.clone().map(|it| cores_on_full_nodes(it, sample)).sum::<f64>();
                let time = time_of(sample);
                if own * sample.seconds > MAX_OWN * sample.node_used || is_stressed(plan, status, time) {
                    continue;
                }
                if status.test_plan.is_some() {
                    found.crowded.push(time);
                }
                if sample.waited > sample.used {
                    found.starved.push(Overload { pod: inspection.pod.clone(), time, sample: *sample });
                }
            }
        }
        found
    }

    /// Returns whether a pod has waited long enough for a delay, during most of a time. Without a name, any pod counts.
    pub(crate) fn explain(&self, pod: Option<&str>, time: TimeSpan, delay_seconds: f64) -> bool {
        let is_enough = |Overload { sample, pod: own, .. }: &&Overload| {
            let needed = (delay_seconds / 2.0).clamp(MIN_WAITED * sample.seconds, MAX_WAITED * sample.seconds);
            sample.waited >= needed && pod.is_none_or(|pod| pod == own)
        };
        cover_most(self.starved.iter().filter(is_enough).map(|overload| overload.time).collect(), time)
    }

    /// Returns whether other programs can have starved a dependency of a test during most of a time.
    pub(crate) fn is_node_crowded(&self, time: TimeSpan) -> bool {
        cover_most(self.crowded.clone(), time)
    }

    /// Returns whether a node had no idle time during most of a time.
    pub(crate) fn is_node_full(&self, time: TimeSpan) -> bool {
        cover_most(self.full.clone(), time)
    }

    /// Returns whether new pods have been just as slow on a node without idle time.
    pub(crate) const fn has_control(&self) -> bool {
        self.has_control
    }

    /// Returns whether a delay at a time proves nothing, although no pod has waited for a CPU.
    pub(crate) fn excuses_delay(&self, time: TimeSpan) -> bool {
        self.has_control && self.is_node_full(time)
    }

    /// Returns whether the node has made a probe fail.
    pub(crate) fn explain_kill(&self, restart: &Restart) -> bool {
        let time = [restart.at - PROBE_TIME, restart.at].map(|at| at.timestamp_millis()).into();
        matches!(restart.cause, RestartCause::LivenessProbe | RestartCause::StartupProbe)
            && (self.explain(Some(&restart.pod), time, PROBE_DELAY) || self.excuses_delay(time))
    }
}

fn cover_most(mut spans: Vec<TimeSpan>, time: TimeSpan) -> bool {
    spans.sort_by_key(|span| span.first);
    let (mut covered, mut reached) = (0, time.first);
    for span in spans {
        let end = span.last.min(time.last);
        covered += (end - span.first.max(reached)).max(0);
        reached = reached.max(end);
    }
    2 * covered > time.last - time.first
}

fn is_node_full(sample: &CpuSample) -> bool {
    sample.node_used > 0.0 && sample.node_idle <= MAX_IDLE * (sample.node_used + sample.node_idle)
}

/// Returns the cores that the pods of a monitor have used during a sample. Any of them on a full node can share that of the sample.
fn cores_on_full_nodes(inspections: &Inspections, during: &CpuSample) -> f64 {
    let middle = during.from.midpoint(during.until);
    let samples = inspections.readings.iter().flat_map(|container| container.readings.cpu());
    let cores = samples.filter(|it| (it.from..it.until).contains(&middle) && is_node_full(it)).map(CpuSample::cores);
    let inspected = inspections.serving_pods.saturating_sub(inspections.skipped_pods).max(1);
    cores.sum::<f64>() * (1.0 + inspections.skipped_pods as f64 / inspected as f64)
}

/// Returns whether a `stress` fault of the run can have been active at a time. Only the current section has their times.
fn is_stressed(plan: &Plan, status: &RunState, time: TimeSpan) -> bool {
    let is_stress = |step: &StepPlan| step.action.injection().is_some_and(|it| it.get("stress").is_some());
    let millis = |at: DateTime<Utc>| at.timestamp_millis();
    let Some(section) = status.current_section.as_ref().filter(|it| millis(it.started_at) <= time.first) else {
        return plan.phases.iter().flat_map(|phase| &phase.steps).any(is_stress);
    };
    section.phases.iter().any(|phase| {
        phase.steps.iter().any(|step| {
            // A repeated injection forgets its earlier times.
            let started_at = if step.repetitions.is_some() { Some(phase.started_at) } else { step.started_at };
            plan.step(section.section, &phase.name, &step.name).is_some_and(is_stress)
                && started_at.is_some_and(|at| millis(at) <= time.last)
                && step.finished_at.is_none_or(|at| time.first <= millis(at))
        })
    })
}

/// Returns whether an alert is about a pod whose recent restarts the node has all caused.
pub(crate) fn explains_alert(alerts: &Alerts, alert: &Alert) -> bool {
    let monitors = alerts.monitors.iter().filter(|monitor| monitor.name == alert.monitor);
    let restarts = monitors.flat_map(|monitor| &monitor.restarts).filter(|restart| restart.pod == alert.subject);
    are_all_excused(restarts.filter(|it| alert.since - it.at <= Restart::BACK_OFF).map(|restart| restart.is_node_busy))
}

/// Returns the gap for an alert that would have failed the run, unless an inconclusive cycle already has such a gap.
pub(crate) fn find_gap_outside_of_cycles(status: &RunState) -> Option<Finding> {
    if status.incidents.iter().flat_map(|it| &it.failures).any(|incident| incident.is_node_busy) {
        return None;
    }
    let alerts = status.alerts.as_ref()?;
    let mut fired = alerts.items.iter().filter(|it| it.policy == AlertPolicy::FailRun && it.fired_at.is_some());
    let alert = fired.find(|alert| explains_alert(alerts, alert))?;
    Some(soak_findings::excuse(
        Finding {
            message: format!("a probe killed pod {}", alert.subject),
            first_at: Some(alert.since),
            source: Cause::Alert { monitor: alert.monitor.clone(), alert: alert.alert.clone() },
            ..Finding::default()
        },
        TestPlan::author(status.test_plan.as_deref()),
    ))
}

fn explains_step(status: &RunState, step: &StepStatus) -> bool {
    let restarts = status.monitors().iter().flat_map(|monitor| &monitor.restarts);
    let own = restarts.filter(|restart| step.started_at <= Some(restart.at) && Some(restart.at) <= step.finished_at);
    step.experiment().recovery.is_node_busy
        || step.experiment().diagnosis.is_some_and(Diagnosis::clears_pods)
        || step.reason == Reason::NotRecovered && are_all_excused(own.map(|restart| restart.is_node_busy))
}

/// Returns whether there are failures, and each is excused.
fn are_all_excused(excuses: impl Iterator<Item = bool>) -> bool {
    excuses.reduce(|one, other| one && other).unwrap_or(false)
}

/// Returns the failure that makes a cycle inconclusive instead of this one, if the node or another cause outside of the pods explains
/// all of its failures.
pub(crate) fn excuse(section: &SectionStatus, status: &RunState, failure: Failure, now: DateTime<Utc>) -> Failure {
    let steps = section.phases.iter().flat_map(|phase| &phase.steps);
    let steps = steps.filter(|step| step.state == StepState::Failed && !step.tolerated);
    let alerts = status.alerts.iter().flat_map(|alerts| {
        let fired = alerts.items.iter().filter(|alert| was_firing_during(alert, section.started_at, now));
        fired.filter(|alert| alert.policy != AlertPolicy::Record).map(|alert| explains_alert(alerts, alert))
    });
    let is_excused = section.section == SectionKind::Cycle
        && !is_interruption(&failure)
        && matches!(*failure.cause, Cause::Step { .. } | Cause::Alert { .. })
        && are_all_excused(steps.clone().map(|step| explains_step(status, step)).chain(alerts));
    if !is_excused {
        return failure;
    }
    let is_on_idle_node = |step: &StepStatus| {
        step.experiment().diagnosis == Some(Diagnosis::Outside) && !step.experiment().recovery.is_node_busy
    };
    let (reason, circumstance) = if steps.into_iter().any(is_on_idle_node) {
        (Reason::OutsideCause, "with new pods too")
    } else {
        (Reason::BusyNode, "while the node was overloaded")
    };
    let message = text::cut(&format!("{circumstance}: {}", failure.message), text::MESSAGE);
    Failure { reason, message, cause: failure.cause, ..Failure::default() }
}
