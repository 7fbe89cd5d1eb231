//! Phases without a fault. Each lasts only until its result is certain.

use super::{
    Builder, INSPECTORS, LOAD,
    steps::{self, all_of, phase, sleep, sleep_until, sleep_while},
};
use crate::{
    Design,
    options::OptionsExt,
    timetable::{self, LONG_OUTAGE_SECONDS, PAUSE_SECONDS, RECONNECT_SECONDS},
};
use soak_api::{Duration, Phase, StepBody, findings::Dependency, spec::step::SleepStep, status::test_plan::PartKind};

const CALM_START: &str = "calm-start";
const CALM: &str = "calm";
const NO_REQUESTS: &str = "no-requests";
pub(super) const RECONNECT: &str = "reconnect";
/// Longest calm time after the last fault, in seconds. It covers the default `calmTime` of a search for residues.
const CALM_SECONDS: u64 = 110;
/// Time in which the load writes again after its pause, before the pods are replaced, in seconds.
const WRITE_SECONDS: u64 = 15;

/// Returns the phases of [`Builder::calm_end`] in which requests may fail.
pub(super) fn excused(design: &Design<'_>) -> Vec<&'static str> {
    let all = [find_open_question(design).map(|_| CALM_START), finds_spins(design).then_some(NO_REQUESTS)];
    all.into_iter().flatten().filter(|_| !design.faults.repeated.is_empty()).collect()
}

/// Returns the condition under which a wait without faults can still decide something.
fn find_open_question(design: &Design<'_>) -> Option<String> {
    let reasons = [
        design.inspects().then(|| format!("monitors.{INSPECTORS}.suspects > 0")),
        design.can_miss_data().then(|| format!("loads.{LOAD}.missesData")),
    ];
    reasons.into_iter().flatten().reduce(|one, other| format!("{one} || {other}"))
}

fn finds_spins(design: &Design<'_>) -> bool {
    design.inspects() && !design.options.ignores("cpu")
}

impl Builder<'_> {
    /// Returns the rest that fills each round.
    pub(super) fn rest(&mut self) -> Option<Phase> {
        let times = Some(self.design.times).filter(timetable::Timetable::has_rest)?;
        self.comment(
            "phases/rest",
            "Shows whether the pods release what the faults have left, and lets a leak grow before a broken connection can clear it.",
        );
        let seconds = times.round_seconds();
        Some(phase("rest", None, vec![sleep_until("rest", seconds, Some(format!("elapsedSeconds >= {seconds}")))]))
    }

    /// Returns the calm time that a long test gains if its service has too few dependencies to fill the time for outages.
    pub(super) fn spare_time(&mut self, when: Option<&String>) -> Option<Phase> {
        let Design { faults, times, .. } = self.design;
        let scout = faults.outage.and(faults.scout()).filter(|_| times.is_long)?;
        self.comment("phases/spare-time", "The time that the outages don't need also goes to the search for leaks.");
        let all = times.outages.seconds;
        let end = times.round_seconds() + timetable::seconds_of_late_network(faults) + all;
        let count = format!("int(steps.{}.outputs.?{}.orValue(0))", scout.name(), Dependency::COUNT);
        let until = format!("elapsedSeconds >= {end} - math.least({all}, {LONG_OUTAGE_SECONDS} * {count})");
        Some(phase("spare-time", when, vec![sleep_until("spare-time", all, Some(until))]))
    }

    /// Returns the wait for open questions after the last fault of the network, and the pause of the load.
    pub(super) fn calm_end(&mut self, when: Option<&String>) -> Vec<Phase> {
        let mut all = Vec::new();
        if let Some(is_open) = find_open_question(self.design) {
            self.comment(
                &format!("phases/{CALM_START}"),
                "A timeout can still release what the faults have left, or clear a cache. Requests may only fail at first.",
            );
            let mut start = sleep(CALM_START, RECONNECT_SECONDS);
            start.body.when = Some(is_open.clone());
            let has_started = format!("steps['{CALM_START}'].state == 'Succeeded'");
            let rest = sleep_while(CALM, CALM_SECONDS - RECONNECT_SECONDS, &is_open);
            all.push(phase(CALM_START, when, vec![start]));
            all.push(phase(CALM, all_of(when.cloned().into_iter().chain([has_started])).as_ref(), vec![rest]));
        }
        if finds_spins(self.design) {
            self.comment(
                &format!("phases/{NO_REQUESTS}"),
                "Fails the run if a container spins: it keeps using most of a core without any request.",
            );
            let pause = SleepStep { duration: Duration::from_secs(PAUSE_SECONDS), until: None, pause_loads: true };
            let step = steps::step(NO_REQUESTS, StepBody { sleep: Some(pause.into()), ..StepBody::default() });
            all.push(self.part(PartKind::Idle, phase(NO_REQUESTS, when, vec![step])));
        }
        all
    }

    /// Returns the last time in which requests may fail. A burst before it has already met all broken connections.
    pub(super) fn reconnect(&mut self, last: Option<&String>) -> Phase {
        let faults = &self.design.faults;
        // The pause has ended all writes, and the new pods must find some from the old ones.
        let lacks_writes = finds_spins(self.design) && self.design.writes().is_some() && faults.late().next().is_none();
        self.comment("phases/reconnect", "A few more requests can meet a connection that the faults have broken.");
        let lacks_burst = faults.refill().map(|burst| format!("steps.{}.state != 'Succeeded'", burst.name()));
        let when = all_of(last.cloned().into_iter().chain(lacks_burst));
        let seconds = if lacks_writes && faults.replaces_pods() { WRITE_SECONDS } else { RECONNECT_SECONDS };
        phase(RECONNECT, when.as_ref(), vec![sleep(RECONNECT, seconds)])
    }
}
