//! Leaves out the faults that a disruption budget or the duration rules out, unless the user has asked for them.

use crate::{
    Refusal, Workload,
    faults::{self, Cause, Faults, Omission},
    selection::Selection,
    timetable::Timetable,
    traffic::{NoLoad, Traffic},
};
use soak_api::{Duration, advice, advice::TestOption, findings::ExperimentKind};

/// Limits for the duration of the outage of one dependency, in seconds.
const MIN_OUTAGE_SECONDS: u64 = 30;
const MAX_OUTAGE_SECONDS: u64 = 60;

/// Returns the experiments that are possible. No drain could delete a pod against its budget, so a kill needs its name then.
pub(crate) fn choose(
    selection: &Selection,
    workload: &Workload,
    traffic: Result<&Traffic, &NoLoad>,
) -> Result<Faults, Refusal> {
    let mut faults = Faults::new(&selection.resolve()?, workload, traffic);
    if let Some(obstacle) = workload.eviction_obstacle()
        && faults.kill.take_if(|kill| !selection.names(kill.kind)).is_some()
    {
        let fix = advice![
            "let the budget allow one pod, or name the fault, as in ",
            TestOption::Faults.list(&["all", "kill"])
        ];
        faults.omitted.retain(|it| it.part != faults::CRASH || selection.names(ExperimentKind::Crash));
        if faults.crash.take_if(|crash| !selection.names(crash.kind)).is_some() {
            faults.omitted.push(Omission::new(faults::CRASH, Cause::Workload, &*obstacle, fix.clone()));
        }
        faults.omitted.push(Omission::new("the kill", Cause::Workload, obstacle, fix));
    }
    Ok(faults)
}

/// Returns the duration of the outage of one dependency, in which the probes must be able to react.
pub(crate) fn outage_seconds(workload: &Workload) -> u64 {
    workload.probe_seconds().clamp(MIN_OUTAGE_SECONDS, MAX_OUTAGE_SECONDS)
}

/// Leaves out the network faults if a duration is too short for them. Without a load, they are only a smaller part of the test.
pub(crate) fn fit_into_duration(faults: &mut Faults, workload: &Workload, duration: Duration) {
    if faults.network().is_empty() {
        return;
    }
    let mut minimum = Duration::from_secs(Timetable::minimum(faults, false));
    if let Ok(times) = Timetable::new(Some(minimum), faults, false)
        && faults.outage.is_some()
    {
        minimum = times.minimum_with_outage(outage_seconds(workload), faults, false);
    }
    if duration < minimum {
        faults.repeated.retain(|fault| !fault.kind.is_of_network());
        faults.outage = None;
        let reason = advice!["the ", TestOption::Duration, " has no room for them"];
        let fix = advice!["use ", TestOption::Duration.set(minimum), " or more"];
        faults.omitted.push(Omission::new(faults::NETWORK_FAULTS, Cause::Limit, reason, fix));
    }
}
