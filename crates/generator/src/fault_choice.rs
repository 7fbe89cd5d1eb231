//! Leaves out the faults that a disruption budget or the duration rules out, unless the user has asked for them.

use crate::{
    Refusal, TestOptions, Workload,
    faults::{self, Cause, Faults, Omission},
    selection::Selection,
    timetable::{self, Timetable},
    traffic::{NoLoad, Traffic},
};
use soak_api::{Duration, advice, advice::TestOption, findings::ExperimentKind};

/// Returns the experiments that are possible. No drain could delete a pod against its budget, so a kill needs its name then.
pub(crate) fn choose(
    selection: &Selection,
    workload: &Workload,
    traffic: Result<&Traffic, &NoLoad>,
    options: &TestOptions,
) -> Result<Faults, Refusal> {
    let (mut experiments, is_release) = (selection.resolve()?, options.new_image.is_some());
    // The idle time takes minutes, so a short test needs its name too.
    if !timetable::is_long(options.duration, is_release) && !selection.names(ExperimentKind::IdleConnections) {
        experiments.retain(|experiment| experiment.kind != ExperimentKind::IdleConnections);
    }
    let mut faults = Faults::new(&experiments, workload, traffic, is_release);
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

/// Leaves out the network faults if a duration is too short for them. Without a load, they are only a smaller part of the test.
pub(crate) fn fit_into_duration(faults: &mut Faults, duration: Duration) {
    let minimum = Duration::from_secs(Timetable::minimum(faults, false));
    if duration < minimum && !faults.network().is_empty() {
        faults.repeated.retain(|fault| !fault.kind.is_of_network());
        faults.outage = None;
        let reason = advice!["the ", TestOption::Duration, " has no room for them"];
        let fix = advice!["use ", TestOption::Duration.set(minimum), " or more"];
        faults.omitted.push(Omission::new(faults::NETWORK_FAULTS, Cause::Limit, reason, fix));
    }
}
