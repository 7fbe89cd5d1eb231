//! Metrics with all families, for the reference and for tests.

use std::{
    collections::BTreeMap,
    time::{Duration, UNIX_EPOCH},
};

use super::{ErrorClass, Metrics, ScheduleState, StatusWrite};
use soak_api::status::LoadStatus;

impl Metrics {
    /// Returns metrics with at least one series in each family. Families without series are not exported.
    pub fn example() -> Self {
        let (namespace, run) = ("team-a", "switchover");
        let metrics = Self::new("1.2.3");
        metrics.record_cycle(namespace, run, "Succeeded");
        metrics.record_cycle_success(namespace, run, UNIX_EPOCH + Duration::from_secs(1_700_000_000));
        metrics.set_current_cycle(namespace, run, 2);
        metrics.observe_phase(namespace, run, "activation", Duration::from_secs(61));
        metrics.set_outputs(namespace, run, [("p99Millis", 12.5), ("broken", f64::NAN)]);
        metrics.set_loads(namespace, run, &[LoadStatus { name: "shop".into(), ..LoadStatus::default() }]);
        metrics.set_alerts_firing(namespace, run, "Critical", 1);
        metrics.record_alert(namespace, run, "Critical");
        let time = Some(1_700_000_000.0);
        let schedule = ScheduleState {
            last_schedule: time,
            last_success: time,
            next_schedule: time,
            active: 1,
            consecutive_failures: 0,
        };
        metrics.set_schedule(namespace, "nightly", schedule);
        metrics.set_runs(&BTreeMap::from([("Running", 1), ("Succeeded", 3)]));
        metrics.record_step_failure("pod", "Timeout");
        metrics.observe_reconcile(Duration::from_millis(3));
        metrics.record_reconcile_error(ErrorClass::Conflict);
        metrics.record_status_write(StatusWrite::Ok);
        metrics.record_watch_restart("pods");
        metrics.set_injections(2, 1);
        metrics.record_injection("Recovered");
        metrics
    }
}
