//! Timeline in the plan of a long test.

use crate::{
    Design,
    experiments::Experiment,
    timetable::{self, LONG_OUTAGE_SECONDS},
};
use soak_analysis::AFTER_WARM_UP;
use soak_api::{checkpoint::Resource, format};
use soak_findings::words::counted;

impl Design<'_> {
    /// Returns one line for each stretch, with the hours and minutes of its start.
    pub(crate) fn timeline(&self) -> Vec<String> {
        let Self { faults, times, .. } = self;
        if !times.is_long {
            return Vec::new();
        }
        let mut all = vec![(0, self.describe_first_half())];
        let mut at = times.unbroken_seconds;
        all.extend(self.inspects().then(|| (at, self.describe_smallest_leak())));
        if timetable::seconds_of_late_network(faults) > 0 {
            all.push((at, "the faults of the network".into()));
        }
        at += timetable::seconds_of_late_network(faults);
        if faults.outage.is_some() {
            let (each, recovery) = (LONG_OUTAGE_SECONDS / 60, self.long_recovery().as_std().as_secs_f64());
            let recovery = format::duration(recovery);
            all.push((at, format!(
                "each dependency is down for up to {each} minutes, with {recovery} to recover; time that this doesn't need goes to the leaks"
            )));
        }
        at += times.outages.total_seconds();
        if faults.idle.is_some() {
            all.push((
                at,
                format!("{} minutes without requests, in which idle connections die", times.idle_seconds / 60),
            ));
        }
        let end = faults.late().chain(faults.restart).chain(faults.kill).map(Experiment::name).collect::<Vec<_>>();
        if !end.is_empty() {
            all.push((times.unbroken_seconds + times.seconds_until_end_of_idle_time(faults), end.join(", ")));
        }
        all.into_iter().map(|(seconds, text)| format!("{}:{:02}  {text}", seconds / 3_600, seconds / 60 % 60)).collect()
    }

    fn describe_first_half(&self) -> String {
        let faults = match (self.times.has_rest(), self.faults.spares_pod) {
            (false, _) => "no faults".into(),
            (true, false) => format!("{} with the faults of clients", counted(self.times.cycles, "round")),
            (true, true) => format!(
                "{} of faults, which break no connection of the oldest pod",
                counted(self.times.cycles, "round")
            ),
        };
        match self.low_rate() {
            Some(low) => format!("{faults}; the load falls to {low} requests per second and rises again"),
            None => faults,
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "times are far below 2^53")]
    fn describe_smallest_leak(&self) -> String {
        let hours = AFTER_WARM_UP * self.times.unbroken_seconds as f64 / 3_600.0;
        format!("leaks are decided, down to {} of heap per hour", format::bytes(Resource::SMALLEST_HEAP_LEAK / hours))
    }
}
