//! Containers that stay busy while a `sleep` step pauses the loads. One sample at rest rules a spin out.

use chrono::{DateTime, TimeDelta, Utc};

use super::running;
use crate::{
    Context,
    loads::{Pause, find_pause},
};
use soak_api::{
    MetricName, RunState,
    checkpoint::{CheckResult, CheckStatus, CpuSample, Evidence, IdleCpu, IdleState, MonitorStatus, Outcome},
    format,
};
use soak_plan::{Plan, monitor::ContainerReadings};

/// Time in which the workers stop.
const STOP_TIME: TimeDelta = TimeDelta::seconds(3);
/// Time that a collector or a compiler has to finish its work.
const MAX_PAUSE: TimeDelta = TimeDelta::minutes(1);
const POLL_INTERVAL: TimeDelta = TimeDelta::seconds(2);
/// Share of a core, or of a lower limit, from which a container is busy.
const BUSY_SHARE: f64 = 0.6;
/// The same for a container that has work all the time, on a node that gives it less.
const STARVED_SHARE: f64 = 0.15;
const ALL_THE_TIME: f64 = 0.9;
/// Share of a sample that a container can wait for a processor, if that sample alone is to show that it rests.
const MAX_WAITING: f64 = 0.25;
/// Time over which a container is judged that waits for longer. A busy node gives it nearly nothing in some seconds.
const STARVED_WINDOW: TimeDelta = TimeDelta::seconds(20);
/// Number of packets per second that probes and scrapes don't exceed.
const MAX_PACKETS: f64 = 25.0;
/// Number of failed attempts to connect per second that a sentence names as the cause of a spin.
const MIN_RECONNECTS: f64 = 10.0;

/// Judges the containers at the end of a pause. Returns whether the pause must continue, because one is still busy.
pub(crate) fn prolongs_pause(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) -> bool {
    let Some(Pause { since, duration, is_repair: false }) = find_pause(plan, status) else { return false };
    if context.now < since + duration.as_chrono() {
        return false;
    }
    let mut found = Vec::new();
    for monitor in plan.monitors.iter().filter(|monitor| monitor.finds_spins()) {
        let containers = context.observations.monitors.get(&monitor.name).into_iter().flat_map(running);
        let old_images =
            status.monitors().iter().find(|it| it.name == monitor.name).map_or(&[][..], |it| &it.old_images);
        let judged =
            containers.filter(|it| it.inspection.is_judged(old_images)).map(|it| judge(it, since, context.now));
        let worst = judged.max_by(|one, other| one.state.cmp(&other.state).then(one.cores.total_cmp(&other.cores)));
        found.push((&monitor.name, worst.unwrap_or_default()));
    }
    let is_open = found.iter().any(|(_, idle)| matches!(idle.state, IdleState::Spinning | IdleState::Unmeasured));
    let start = context.resumed_at().map_or(since, |at| at.max(since));
    if is_open && context.now < start + MAX_PAUSE {
        context.wake(context.now + POLL_INTERVAL);
        return true;
    }
    for stored in status.alerts.iter_mut().flat_map(|alerts| &mut alerts.monitors) {
        let Some((_, idle)) = found.iter().find(|(name, _)| **name == stored.name) else { continue };
        if stored.idle.as_ref().is_none_or(|known| known.state < idle.state) {
            stored.idle = Some(idle.clone());
        }
    }
    false
}

fn judge(container: &ContainerReadings, since: DateTime<Utc>, now: DateTime<Utc>) -> IdleCpu {
    let (limit, start) = (container.inspection.cpu_limit, container.readings.node_time(since + STOP_TIME));
    let samples = container.readings.cpu().filter(|sample| sample.from >= start);
    let conclusive = samples.clone().filter(|sample| sample.waited <= MAX_WAITING * sample.seconds).copied();
    // With a long interval, the latest sample can be older than the window.
    let window_start = samples.clone().next_back().map_or(start, |it| it.until - STARVED_WINDOW.num_milliseconds());
    let window = CpuSample::sum(samples.clone().filter(|sample| sample.until > window_start));
    let resting = conclusive.rev().chain(window).find(|sample| !is_busy(sample, limit));
    let all = CpuSample::sum(samples);
    let state = match (resting, all) {
        (Some(_), _) => IdleState::Resting,
        (None, Some(all)) if all.packets > MAX_PACKETS * all.seconds => IdleState::HasTraffic,
        (None, Some(_)) => IdleState::Spinning,
        (None, None) => IdleState::Unmeasured,
    };
    IdleCpu {
        pod: container.inspection.pod.clone(),
        state,
        cores: resting.or(all).map_or(0.0, |sample| sample.cores()),
        limit,
        failed_connects: all.map_or(0.0, |all| (all.failed_connects / all.seconds).floor()),
        seconds: (now - since).as_seconds_f64().round(),
    }
}

fn is_busy(sample: &CpuSample, limit: Option<f64>) -> bool {
    let share = sample.cores() / limit.map_or(1.0, |limit| limit.min(1.0));
    let always_has_work = sample.used + sample.waited >= ALL_THE_TIME * sample.seconds;
    share >= BUSY_SHARE || always_has_work && share >= STARVED_SHARE
}

/// Returns the result of each monitor that has had a pause.
pub(crate) fn evaluate(status: &RunState) -> impl Iterator<Item = CheckResult> {
    status.monitors().iter().filter_map(|monitor| Some(conclude(monitor, monitor.idle.as_ref()?)))
}

fn conclude(monitor: &MonitorStatus, idle: &IdleCpu) -> CheckResult {
    let IdleCpu { pod, state, cores, limit, seconds, failed_connects } = idle;
    let usage = match limit.filter(|limit| *limit < 1.0) {
        Some(limit) => format!("{} of its CPU limit", format::value((cores / limit).min(1.0), "%")),
        None => format!("{} of a CPU core", format::value((cores * 1e3).round() / 1e3, "%")),
    };
    let (outcome, message) = match state {
        IdleState::Spinning => {
            let mut message = format!(
                "pod {pod} spins: after {} without requests, it still uses {usage}",
                format::duration(*seconds)
            );
            if *failed_connects >= MIN_RECONNECTS {
                let rate = format::number(*failed_connects);
                message = format!("{message}, and fails to connect {rate} times per second; add a backoff");
            }
            (Outcome::Failed, message)
        }
        IdleState::Resting => (Outcome::Succeeded, format!("without requests, pod {pod} uses {usage}")),
        IdleState::HasTraffic => {
            (Outcome::Succeeded, format!("pod {pod} uses {usage}, but has other traffic, so a spin was not tested"))
        }
        IdleState::Unmeasured => (
            Outcome::Inconclusive,
            "no pod had a sample of its CPU while the loads were paused; the pause must last two intervals".into(),
        ),
    };
    let is_measured = *state != IdleState::Unmeasured;
    let evidence = Evidence {
        metric: MetricName::resource(&monitor.name, "cpu").to_string(),
        during: "without requests".into(),
        subject: is_measured.then(|| pod.clone()),
        value: is_measured.then_some(*cores),
        is_idle_cpu: true,
        ..Evidence::default()
    };
    CheckResult { status: CheckStatus { name: format!("{}/cpu", monitor.name), outcome, message }, evidence }
}
