//! Crashes that a run injects. The restarts that they cause are no finding, and neither is the kubelet's back-off.

use chrono::{DateTime, TimeDelta, Utc};

use crate::Context;
use soak_api::{
    checkpoint::StepStatus,
    findings::{ExperimentKind, Restart, RestartCause},
};

/// Exit code of a container after `SIGKILL`.
const KILLED: i32 = 137;
/// Time in which a killed container has ended.
const KILL_TIME: TimeDelta = TimeDelta::seconds(15);
/// Time by which the clock of a node can be behind. The kubelet also reports whole seconds.
pub(crate) const CLOCK_TOLERANCE: TimeDelta = TimeDelta::seconds(3);
/// Time after an outage in which a program can still give up because of it.
pub(crate) const AFTERMATH: TimeDelta = TimeDelta::seconds(15);
/// Time for which an alert can outlast the restart.
const ALERT_DELAY: TimeDelta = TimeDelta::seconds(70);

fn steps<'a>(context: &Context<'a>) -> impl Iterator<Item = &'a StepStatus> + use<'a> {
    let section = context.run.status.as_ref().and_then(|status| status.current_section.as_ref());
    section.into_iter().flat_map(|section| &section.phases).flat_map(|phase| &phase.steps)
}

/// Returns the fault of the network that was active when the step of a crash started.
pub(crate) fn find_outage<'a>(crash: &StepStatus, context: &Context<'a>) -> Option<&'a StepStatus> {
    let started_at = crash.started_at.unwrap_or(context.now);
    steps(context).find(|step| {
        step.experiment().kind.is_some_and(ExperimentKind::is_of_network)
            && step.fault().is_some_and(|fault| fault.injected_at <= started_at)
            && step.finished_at.is_none_or(|end| started_at < end)
    })
}

/// Returns the end of such a fault, or `None` while it lasts.
pub(crate) fn find_end(outage: &StepStatus) -> Option<DateTime<Utc>> {
    outage.fault()?.reverted_at.or(outage.finished_at)
}

/// Returns whether a crash of the run has caused the end of a container. `known` are the earlier ends.
pub(crate) fn is_injected(restart: &Restart, known: &[Restart], context: &Context<'_>) -> bool {
    let at = restart.killed_at.unwrap_or(restart.at);
    let mut crashes = steps(context).filter(|step| step.experiment().kind == Some(ExperimentKind::Crash));
    crashes.any(|crash| {
        let Some(from) = crash.started_at.map(|start| start - CLOCK_TOLERANCE) else { return false };
        if restart.at < from || crash.finished_at.is_some_and(|end| end < at) {
            return false;
        }
        if !known.iter().any(|it| it.is_injected && it.pod == restart.pod && it.at >= from) {
            // The step knows its targets only later.
            let is_timely = crash.fault().is_none_or(|fault| restart.at <= fault.injected_at + KILL_TIME);
            return is_timely
                && restart.exit_code == KILLED
                && restart.killed_at.is_none()
                && restart.cause != RestartCause::MemoryLimit;
        }
        find_outage(crash, context).is_some_and(|outage| find_end(outage).is_none_or(|end| at <= end + AFTERMATH))
    })
}

/// Returns whether only injected restarts explain an alert about a pod, whose condition has been true between two times.
pub(crate) fn explains_alert(restarts: &[Restart], pod: &str, since: DateTime<Utc>, until: DateTime<Utc>) -> bool {
    let own = || restarts.iter().filter(|restart| restart.pod == pod);
    let injected = || own().filter(|restart| restart.is_injected).map(|restart| restart.at);
    let Some((first, last)) = injected().min().zip(injected().max()) else { return false };
    first - CLOCK_TOLERANCE <= since
        && until <= last + Restart::BACK_OFF + ALERT_DELAY
        && own().all(|restart| restart.is_injected || restart.at < first)
}
