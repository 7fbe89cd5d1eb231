//! A queue worker has recovered if each pod has its usual connections again, or their traffic.

use chrono::{DateTime, TimeDelta, Utc};

use super::{Window, running, share_of_work, usual};
use crate::{
    Context, faults,
    loads::health::{Symptom, Work},
};
use soak_api::checkpoint::UsualTraffic;

/// Time whose samples show the current traffic, and the seconds of it from which its rate counts.
const RECENT: TimeDelta = TimeDelta::seconds(25);
const RATE_SECONDS: f64 = 14.0;

/// Judges the pods of a monitor since the end of a fault. The containers of the `crashed` pods need new inspectors first.
pub(crate) fn judge(monitor: &str, from: DateTime<Utc>, crashed: &[&str], context: &Context<'_>) -> Work {
    let usual = context.run.status.as_ref().and_then(|status| usual::find(status, monitor));
    let Some((usual, observation)) = usual.zip(context.observations.monitors.get(monitor)) else {
        return Work::Unknown;
    };
    let containers = running(observation);
    let lacks_inspector =
        |pod: &String| faults::is_target(crashed, pod) && containers.clone().all(|it| it.inspection.pod != *pod);
    if containers.clone().next().is_none()
        || observation.inspections.readings.iter().any(|it| lacks_inspector(&it.inspection.pod))
    {
        return Work::Unknown;
    }
    for container in containers {
        let window = |from| Window::new(container, from, DateTime::<Utc>::MAX_UTC);
        let Some((whole, recent)) = window(from).zip(window(from.max(context.now - RECENT))) else {
            return Work::Unknown;
        };
        let has_returned = |name: &str, traffic: UsualTraffic| {
            if traffic.busy == 0 {
                return whole.most(name, |it| it.packets) > 0;
            }
            recent.most(name, |it| it.busy) >= traffic.busy
                || recent.seconds() >= RATE_SECONDS
                    && recent.has_traffic(name, traffic, share_of_work(usual, observation))
        };
        if let Some((name, _)) = usual.dependencies.iter().find(|(name, traffic)| !has_returned(name, **traffic)) {
            return Work::Missing(Symptom::NoTraffic { dependency: name.clone() });
        }
    }
    Work::Normal
}

/// Returns whether the pods of a monitor had regular traffic with some dependency, without which nothing shows a recovery.
pub(crate) fn has_usual_traffic(monitor: &str, context: &Context<'_>) -> bool {
    let usual = context.run.status.as_ref().and_then(|status| usual::find(status, monitor));
    usual.is_some_and(|usual| !usual.dependencies.is_empty())
}
