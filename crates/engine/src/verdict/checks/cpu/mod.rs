//! CPU of the pods of `podLeaks` monitors: the time for each request, the figures of phases, and containers that [`spin`].
//!
//! The CPU time is added whenever a load counts its ticks. So it counts once, as they do, and costs no status write.
//!
//! This folder may use the readings of inspectors and the ticks of loads.

pub(crate) mod spin;

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use crate::{Context, loads::Counted};
use soak_analysis::load::TimeSpan;
use soak_api::{
    RunState,
    checkpoint::{CpuCost, CpuSample, MonitorStatus, PhaseCpu, SectionStatus},
};
use soak_plan::{
    Plan,
    monitor::{ContainerReadings, MonitorObservation, MonitorPlan, Source},
};

/// Time after which the profiles of all pods have arrived, in milliseconds.
const PROFILE_DELAY: i64 = 5_000;
/// Time by which a sample can be older than its interval suggests, in milliseconds. Collections and profiles delay the inspector.
const SAMPLE_DELAY: i64 = 10_000;

/// CPU time of the pods of a monitor since the previous ticks.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    pub(super) time: TimeSpan,
    pub(super) cost: CpuCost,
}

/// Adds the CPU time of the counted ticks to their section and their phase. Returns it by the name of its monitor.
pub(super) fn add_recent<'a>(
    plan: &'a Plan,
    counted: &[Counted<'_>],
    status: &mut RunState,
    context: &Context<'_>,
) -> BTreeMap<&'a str, Usage> {
    let mut found = BTreeMap::new();
    let Some((time, requests)) = count_requests(counted, status) else { return found };
    let Some(section) = status.current_section.as_mut().filter(|section| section.finished_at.is_none()) else {
        return found;
    };
    for stored in status.alerts.iter_mut().flat_map(|alerts| &mut alerts.monitors) {
        let Some(monitor) = plan.monitors.iter().find(|it| it.name == stored.name) else { continue };
        let Some(observation) = context.observations.monitors.get(&monitor.name) else { continue };
        let Some(usage) = measure(observation, time, requests) else { continue };
        section.cpu.entry(monitor.name.clone()).or_default().merge(usage.cost);
        let mut phases = Phases { plan, monitor, section, stored };
        phases.add_usage(usage, observation);
        phases.add_profiles(time, observation);
        found.insert(monitor.name.as_str(), usage);
    }
    found
}

/// Returns the time of the new ticks of the first load that sends, and the requests of all loads in that time.
#[expect(clippy::cast_precision_loss, reason = "times are far below 2^53")]
fn count_requests(counted: &[Counted<'_>], status: &RunState) -> Option<(TimeSpan, f64)> {
    let sending = status.loads.iter().filter(|load| load.active_workers() > 0);
    let first = sending.clone().next()?;
    let ticks = counted.iter().filter(|it| it.load == first.name).flat_map(|it| &it.ticks);
    let time = ticks.map(|tick| TimeSpan::from([tick.from, tick.until])).reduce(TimeSpan::join)?;
    let rate: f64 = sending.filter_map(|load| load.recent.total()).map(|recent| recent.rate()).sum();
    Some((time, rate * (time.last - time.first) as f64 / 1e3))
}

/// Returns the CPU time of all pods. The inspected ones stand for the others.
#[expect(clippy::cast_precision_loss, reason = "counts and times are far below 2^53")]
fn measure(observation: &MonitorObservation, time: TimeSpan, requests: f64) -> Option<Usage> {
    let max_age = SAMPLE_DELAY.saturating_add_unsigned(observation.interval_milliseconds);
    let sample = |container: &ContainerReadings| {
        let earlier = container.readings.cpu().filter(|sample| sample.until <= time.last);
        let latest = earlier.clone().next_back().filter(|sample| time.last - sample.until <= max_age);
        CpuSample::sum(earlier.filter(|sample| sample.until > time.first)).or(latest.copied())
    };
    let samples: Vec<CpuSample> = running(observation).filter_map(sample).collect();
    let first = samples.iter().map(|sample| sample.from).min()?.min(time.first);
    let pods = observation.inspections.serving_pods.max(samples.len());
    let cores = samples.iter().map(CpuSample::cores).sum::<f64>() * pods as f64 / samples.len() as f64;
    let cost = CpuCost { seconds: cores * (time.last - time.first) as f64 / 1e3, requests };
    Some(Usage { time: TimeSpan { first, last: time.last }, cost })
}

fn running(observation: &MonitorObservation) -> impl Iterator<Item = &ContainerReadings> + Clone {
    observation.inspections.readings.iter().filter(|container| !container.have_ended)
}

/// Figures of the phases of one monitor.
struct Phases<'a> {
    plan: &'a Plan,
    monitor: &'a MonitorPlan,
    section: &'a SectionStatus,
    stored: &'a mut MonitorStatus,
}

impl Phases<'_> {
    fn add_usage(&mut self, usage: Usage, observation: &MonitorObservation) {
        let Some(phase) = self.find(usage.time) else { return };
        phase.cost.merge(usage.cost);
        let mut images = running(observation).map(|container| &container.inspection.image);
        if let Some(first) = images.next()
            && images.all(|image| image == first)
        {
            phase.image.clone_from(first);
        }
    }

    /// Adds the profiles that have ended shortly before the ticks of a time.
    fn add_profiles(&mut self, ticks: TimeSpan, observation: &MonitorObservation) {
        let profiles = observation.inspections.readings.iter().flat_map(|container| container.readings.cpu_profiles());
        for (time, profile) in profiles {
            if (ticks.first..ticks.last).contains(&time.last.saturating_add(PROFILE_DELAY))
                && let Some(phase) = self.find(*time)
            {
                phase.profile.merge(profile);
            }
        }
    }

    /// Returns the figures of the phase that includes a time, if a comparison or a profile needs them.
    fn find(&mut self, time: TimeSpan) -> Option<&mut PhaseCpu> {
        let millis = |at: DateTime<Utc>| at.timestamp_millis();
        let mut phases = self.section.phases.iter();
        let phase = phases.find(|phase| {
            millis(phase.first_started_at) <= time.first && phase.finished_at.is_none_or(|at| time.last <= millis(at))
        })?;
        let compared = self.plan.criteria.compared_phases();
        let has_profiles = matches!(&self.monitor.source, Source::PodLeaks(fields) if fields.profile_cpu);
        let is_needed = if compared.is_empty() { has_profiles } else { compared.contains(&phase.name.as_str()) };
        let all = &mut self.stored.phases;
        if is_needed && all.len() < PhaseCpu::MAX_PHASES && all.iter().all(|known| known.phase != phase.name) {
            all.push(PhaseCpu { phase: phase.name.clone(), ..PhaseCpu::default() });
        }
        all.iter_mut().find(|known| known.phase == phase.name)
    }
}
