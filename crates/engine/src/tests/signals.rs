//! Tests of failures after the signal of an inspector.

use std::ops::Range;

use super::{
    world::{RATE, merge},
    *,
};
use soak_api::checkpoint::{SentSignal, SignalOutcome};
use soak_plan::monitor::{MonitorObservation, SubjectEvaluation};

/// Returns a run whose cycles have a step and take a minute, under a load that must not fail.
fn start(policy: &str) -> World {
    let requests = json!([{"name": "home", "url": "http://shop/"}]);
    let alerts = json!([{"name": "Restarted", "when": "pod.restarted", "policy": policy}]);
    let steps = json!([{"name": "wait", "sleep": {"duration": "1m"}}, pod("probe")]);
    let spec = json!({
        "cycles": 3,
        "loads": [{"name": "shop", "rate": RATE, "stopAtFailureRate": "90%", "http": {"requests": requests}}],
        "monitors": [{"name": "health", "podHealth": {}, "alerts": alerts}],
        "criteria": {"checks": [{"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "0%"}]},
    });
    let mut world = World::new(merge(spec_with_steps(steps), spec));
    world.continue_for(20, None);
    world
}

impl World {
    fn send_signal(&mut self, outcome: SignalOutcome) {
        let [name, pod, inspection, image] = ["SIGUSR1", "shop-0", "id", "shop:1"].map(String::from);
        self.signals = vec![SentSignal { name, pod, inspection, image, restarts: 0, sent_at: self.now, outcome }];
    }

    fn exit_for(&mut self, seconds: i64) {
        self.send_signal(SignalOutcome::Exited { back_at: Some(self.now + TimeDelta::seconds(seconds)) });
    }

    fn fail_requests(&mut self, seconds: Range<i64>) {
        let [from, until] = [seconds.start, seconds.end].map(|it| self.now + TimeDelta::seconds(it));
        self.downtime = Some(from..until);
    }

    /// Lets time pass in which the monitor is evaluated each second, and can report the restart of a pod.
    fn continue_for(&mut self, seconds: i64, restarted: Option<&str>) -> soak_api::RunState {
        let monitor = self.plan().monitors[0].clone();
        for _ in 0..seconds {
            let subjects = restarted.map(|pod| SubjectEvaluation {
                name: pod.into(),
                sample: None,
                usage: None,
                matched_rules: vec![(0, "restarted".into())],
                failed_rules: Vec::new(),
                error: None,
            });
            let now = self.now;
            let observation =
                self.monitors.entry("health".into()).or_insert_with(|| MonitorObservation::new(&monitor, now));
            observation.update(now, Ok(subjects.into_iter().collect()), true);
            observation.read_at = Some(now);
            if self.advance_seconds(1).phase.is_final() {
                break;
            }
        }
        self.status()
    }
}

#[test]
fn exit_and_its_failed_requests_make_run_inconclusive() {
    for policy in ["FailCycle", "FailRun", "Abort"] {
        let mut world = start(policy);
        world.fail_requests(0..15);
        world.send_signal(SignalOutcome::Pending);
        world.continue_for(8, Some("shop-0"));
        world.signals[0].outcome = SignalOutcome::Exited { back_at: Some(world.now + TimeDelta::seconds(7)) };
        world.continue_for(20, Some("shop-0"));
        world.signals.clear();
        let status = world.continue_for(300, None);
        assert_eq!((status.phase, status.cycles.failed), (RunPhase::Inconclusive, 0), "{policy}: {}", status.message);
        assert!(status.message.starts_with("pod shop-0 exited on the SIGUSR1"), "{}", status.message);
        assert!(status.loads[0].totals.excused.failures > 0);
    }
}

#[test]
fn failures_that_exit_does_not_explain_still_count() {
    let mut later = start("FailCycle");
    later.exit_for(5);
    later.fail_requests(60..62);
    let mut other_pod = start("FailCycle");
    other_pod.exit_for(5);
    other_pod.continue_for(5, Some("shop-1"));
    let mut lasting = start("FailCycle");
    lasting.exit_for(5);
    lasting.continue_for(150, Some("shop-0"));
    let mut harmless = start("FailCycle");
    harmless.fail_requests(0..2);
    harmless.send_signal(SignalOutcome::Pending);
    harmless.continue_for(8, None);
    harmless.signals.clear();
    for (index, world) in [&mut later, &mut other_pod, &mut lasting, &mut harmless].into_iter().enumerate() {
        let status = world.continue_for(300, None);
        assert_eq!(status.phase, RunPhase::Failed, "{index}: {}", status.message);
    }
}

#[test]
fn step_that_fails_during_exit_makes_cycle_inconclusive() {
    for (outage, failed) in [(60, 0), (5, 1)] {
        let mut world = start("FailCycle").behavior("probe", &[FAILS, SUCCEEDS]);
        world.exit_for(outage);
        let status = world.continue_for(300, None);
        assert_eq!((status.cycles.failed, status.cycles.inconclusive), (failed, 1 - failed), "{}", status.message);
    }
}
