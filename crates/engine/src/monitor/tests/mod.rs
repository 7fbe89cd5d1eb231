//! Tests of alerts with a simulated run, clock and monitor results.

mod evaluation;
mod history;
mod policies;
mod subjects;

use chrono::{DateTime, TimeDelta, Utc};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::tests::{
    sample,
    world::{HOUR, World, spec_with_steps},
};
use soak_api::{checkpoint::RunPhase, spec::monitor::Monitor};
use soak_plan::{
    Effect, Observations,
    monitor::{MonitorError, Subject, SubjectEvaluation, evaluate, parse},
};

fn at(seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(1_800_000_000 + seconds, 0).unwrap()
}

fn world(rule: Value) -> World {
    let mut rule = rule;
    rule["name"] = json!("High");
    rule["when"] = json!("value > 10.0");
    start(json!({"monitors": [
        {"name": "m", "interval": "1s", "promql": {"url": "http://p", "query": "q"}, "alerts": [rule]},
    ]}))
}

/// Returns a run whose first cycle sleeps.
fn start(spec: Value) -> World {
    let mut world = World::new(spec_with_steps(json!([{"name": "s", "sleep": {"duration": "1h"}}])));
    world.edit(spec);
    world.settle();
    world
}

/// Returns a run whose roles swap their clusters after each cycle.
fn start_with_roles(monitors: Value) -> World {
    let mut spec = json!({
        "clusters": [{"name": "hub-a"}, {"name": "hub-b"}],
        "roles": {"primary": "hub-a", "secondary": "hub-b"}, "roleSwapPolicy": "AfterEveryCycle",
    });
    spec["monitors"] = monitors;
    start(spec)
}

impl World {
    /// Evaluates the monitor with a value. `None` makes the evaluation fail.
    fn evaluate(&mut self, seconds: i64, value: Option<f64>) {
        match value {
            Some(value) => self.evaluate_subjects(seconds, 0, &[("x=1", value)]),
            None => self.observe_monitor(seconds, 0, Err(MonitorError("no answer".into()))),
        }
    }

    /// Evaluates a monitor for several subjects.
    fn evaluate_subjects(&mut self, seconds: i64, monitor: usize, subjects: &[(&str, f64)]) {
        let subjects = subjects.iter().map(|(name, value)| subject(name, *value)).collect();
        let judged = evaluate(&self.plan().monitors[monitor], &Scope::new(), subjects);
        self.observe_monitor(seconds, monitor, judged);
    }

    fn observe_monitor(&mut self, seconds: i64, monitor: usize, result: Result<Vec<SubjectEvaluation>, MonitorError>) {
        self.now = at(seconds);
        let plan = self.plan().monitors[monitor].clone();
        let observation = self.monitors.entry(plan.name.clone());
        observation.or_insert_with(|| MonitorObservation::new(&plan, at(seconds))).update(at(seconds), result, true);
        self.settle();
    }

    fn alert_status(&self) -> &Alerts {
        self.run.status.as_ref().unwrap().alerts.as_ref().unwrap()
    }

    fn alerts(&self) -> Vec<(&str, AlertState)> {
        let alerts = self.run.status.iter().filter_map(|status| status.alerts.as_ref());
        alerts.flat_map(|alerts| &alerts.items).map(|it| (it.alert.as_str(), it.state)).collect()
    }

    fn subjects(&self) -> Vec<(&str, AlertState)> {
        self.alert_status().items.iter().map(|it| (it.subject.as_str(), it.state)).collect()
    }

    /// Returns the reasons of all events about alerts.
    fn alert_events(&self) -> Vec<&str> {
        self.events.iter().map(String::as_str).filter(|reason| reason.starts_with("Alert")).collect()
    }
}

fn subject(name: &str, sample: f64) -> Subject {
    Subject { name: name.into(), sample: Some(sample), value: json!({"x": "1"}) }
}

use AlertState::{Firing, Pending, Resolved};

#[test]
fn alert_fires_after_condition_was_true_for_duration() {
    let mut world = world(json!({"for": "10s"}));
    world.evaluate(1, Some(11.0));
    assert_eq!(world.alerts(), [("High", Pending)]);
    world.evaluate(10, Some(12.0));
    assert_eq!(world.alerts(), [("High", Pending)]);
    world.evaluate(11, Some(13.0));
    assert_eq!(world.alerts(), [("High", Firing)]);
    let alert = &world.alert_status().items[0];
    assert_eq!((alert.since, alert.fired_at, alert.subject.as_str()), (at(1), Some(at(11)), "x=1"));
    assert_eq!(alert.cause, "value 13: value > 10.0");
    world.evaluate(12, Some(14.0));
    world.evaluate(13, Some(1.0));
    assert_eq!(world.alerts(), [("High", Resolved)]);
    assert_eq!(world.alert_events(), ["AlertFiring", "AlertResolved"], "each event is emitted once");
    assert_eq!(world.alert_status().summary, "0 firing, 1 in total");
}

#[test]
fn condition_that_ends_before_status_is_written_fires_once() {
    for (hold, expected) in [("0s", &[("High", Resolved)][..]), ("10s", &[("High", Resolved)]), ("11s", &[])] {
        let mut world = world(json!({"for": hold}));
        world.evaluate(1, Some(1.0));
        for seconds in [2, 12] {
            let result = evaluate(&world.plan().monitors[0], &Scope::new(), vec![subject("x=1", 11.0)]);
            world.monitors.get_mut("m").unwrap().update(at(seconds), result, true);
        }
        for seconds in [13, 14] {
            world.evaluate(seconds, Some(1.0));
            assert_eq!(world.alerts(), expected, "{hold}");
        }
    }
}

#[test]
fn failing_monitor_has_observed_nothing_since_its_failure() {
    let mut world = world(json!({}));
    world.evaluate(1, Some(1.0));
    world.evaluate(2, None);
    world.evaluate(100, None);
    assert_eq!(observed_until(&world.status())["m"], at(2));
}

#[test]
fn late_alert_keeps_firing_only_after_end_of_its_condition() {
    let mut world = world(json!({"for": "5s", "keepFiringFor": "5s"}));
    world.evaluate(1, Some(1.0));
    for (seconds, value, firing_at) in [(2, 11.0, Some(at(7))), (7, 11.0, None), (8, 1.0, None)] {
        let result = evaluate(&world.plan().monitors[0], &Scope::new(), vec![subject("x=1", value)]);
        world.monitors.get_mut("m").unwrap().update(at(seconds), result, true);
        assert_eq!(world.monitors["m"].next_firing_time(at(seconds)), firing_at);
    }
    world.evaluate(30, Some(1.0));
    assert_eq!(world.alerts(), [("High", Resolved)]);
}

/// The watch of a cluster that hangs keeps a healthy object.
#[test]
fn cycle_waits_until_cluster_of_monitor_responds() {
    let mut world = start(json!({
        "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
        "monitors": [{
            "name": "m", "cluster": "far", "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "q"},
            "alerts": [{"name": "High", "when": "value > 10.0", "policy": "FailCycle"}],
        }],
    }));
    let check = |world: &mut World, seconds| {
        let cluster =
            soak_plan::ClusterObservation { reachable: true, checked_at: Some(at(seconds)), ..Default::default() };
        world.clusters.insert("far".into(), cluster);
    };
    let evaluate = |world: &mut World, seconds, value| {
        world.monitors.values_mut().for_each(|monitor| monitor.read_at = Some(at(seconds)));
        world.evaluate_subjects(seconds, 0, &[("far/q", value)]);
    };
    check(&mut world, 3_595);
    evaluate(&mut world, 3_595, 1.0);
    evaluate(&mut world, 3_600, 1.0);
    assert!(world.next_decision().effects.contains(&Effect::CheckCluster("far".into())));
    check(&mut world, 3_604);
    world.now = at(3_604);
    assert!(world.next_decision().effects.contains(&Effect::EvaluateMonitor("m".into(), at(3_604))));
    evaluate(&mut world, 3_604, 11.0);
    assert_eq!(world.status().cycles.failed, 1);
}

#[test]
fn assertion_does_not_use_monitor_of_unreachable_cluster() {
    let assertion = json!({"name": "calm", "assert": {"conditions": [{"expression": "monitors.m.maximum < 5.0"}]}});
    let mut world = start(json!({
        "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
        "monitors": [{"name": "m", "cluster": "far", "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "q"}}],
        "phases": [{"name": "work", "steps": [{"name": "s", "sleep": {"duration": "1m"}}, assertion]}],
    }));
    world.evaluate_subjects(1, 0, &[("far/q", 1.0)]);
    let cluster =
        soak_plan::ClusterObservation { outages: [at(30)..at(50)].into_iter().collect(), ..Default::default() };
    world.clusters.insert("far".into(), cluster);
    world.evaluate(50, None);
    assert_eq!(world.alert_status().items[0].since, at(30), "the gap includes the time to notice the outage");
    let message = world.run_for(HOUR).message;
    assert!(message.contains("ClusterUnreachable: work: step calm: monitor m can't be evaluated"), "{message}");
}

/// The duration of a condition is measured separately for each cluster.
#[test]
fn monitor_of_role_evaluates_other_cluster_after_swap() {
    let mut world = start_with_roles(json!([{
        "name": "m", "interval": "1s", "cluster": "primary",
        "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "q"},
        "alerts": [{"name": "High", "when": "value > 10.0", "for": "10s", "policy": "FailCycle"}],
    }]));
    let plan = world.plan().clone();
    assert_eq!(subject("q", 11.0).with_cluster("hub-a").name, "hub-a/q");
    let cluster = |world: &World| resolve_cluster(&plan.monitors[0], &world.status().roles).unwrap();
    assert_eq!(cluster(&world), "hub-a");
    world.evaluate_subjects(1, 0, &[("hub-a/q", 11.0)]);
    world.evaluate_subjects(11, 0, &[("hub-a/q", 11.0)]);
    assert_eq!(world.subjects(), [("hub-a/q", Firing)]);
    // The monitor has not evaluated the other cluster yet.
    let (run, observation) = (world.run.clone(), Observations::default());
    let mut context = Context::new(&run, &observation, at(12));
    let status = world.run.status.as_mut().unwrap();
    crate::roles::swap_roles(&plan, soak_api::checkpoint::Outcome::Succeeded, status, &mut context);
    assert_eq!(cluster(&world), "hub-b");
    assert!(
        !was_firing_during(&world.alert_status().items[0], at(12), at(20)),
        "the alert does not affect later cycles"
    );
    // An outdated observation does not fire an alert.
    world.evaluate_subjects(13, 0, &[("hub-a/q", 11.0)]);
    assert_eq!(world.subjects(), [("hub-a/q", Resolved)]);
    for (seconds, state) in [(14, Pending), (23, Pending), (24, Firing)] {
        world.evaluate_subjects(seconds, 0, &[("hub-b/q", 11.0)]);
        assert_eq!(world.subjects(), [("hub-a/q", Resolved), ("hub-b/q", state)]);
    }
}

#[test]
fn monitor_cluster_must_exist_and_be_supported_by_source() {
    let mut spec = world(json!({})).run.spec;
    spec.monitors[0].cluster = Some("hub-b".into());
    assert!(Plan::parse(&spec).unwrap_err().to_string().contains("must not be set for promql monitors"));
    spec.monitors[0].promql = None;
    spec.monitors[0].pod_health = Some(soak_api::spec::monitor::PodHealthMonitor::default());
    let error = Plan::parse(&spec).unwrap_err().to_string();
    assert!(error.contains("spec.monitors[0].cluster: hub-b is neither a role nor a cluster"), "{error}");
    spec.clusters = serde_json::from_value(json!([{"name": "hub-b"}])).unwrap();
    Plan::parse(&spec).unwrap();
}

#[test]
fn series_includes_value_that_fired_alert() {
    let world = world(json!({}));
    let plan = &world.plan().monitors[0];
    let look = |value| evaluate(plan, &Scope::new(), vec![subject("x=1", value)]);
    let mut observation = MonitorObservation::new(plan, at(0));
    for (seconds, value) in [(1, 1.0), (2, 11.0), (3, 12.0), (4, 2.0)] {
        // These evaluations are caused by watch events.
        observation.update(at(seconds), look(value), false);
    }
    let samples: Vec<(u32, f32)> =
        observation.series.buckets().iter().map(|bucket| (bucket.count, bucket.max)).collect();
    assert_eq!(samples, [(1, 11.0)]);
}

#[test]
fn alert_description_names_monitor_alert_and_subject() {
    let mut alert: Alert = serde_json::from_value(json!({
        "monitor": "m", "alert": "High", "subject": "x=1", "severity": "Warning", "policy": "Record", "state": "Firing", "since": at(0),
        "cause": "value is 11",
    }))
    .unwrap();
    assert_eq!(describe_alert(&alert), "Alert m/High (x=1) fired: value is 11");
    alert.subject = String::new();
    assert_eq!(describe_alert(&alert), "Alert m/High fired: value is 11");
}

#[test]
fn finished_run_has_no_firing_alerts() {
    let mut world = world(json!({}));
    world.evaluate(1, Some(11.0));
    assert_eq!(world.alerts(), [("High", Firing)]);
    world.edit(json!({"abort": true}));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Aborted);
    assert_eq!(world.condition("Alerting").status, ConditionStatus::False);
    assert_eq!(world.alerts(), [("High", Resolved)]);
    assert_eq!(world.alert_status().summary, "0 firing, 1 in total");
}

#[test]
fn cycle_after_restart_waits_for_first_evaluation_of_firing_alert() {
    for (policy, waits) in [("FailCycle", true), ("Record", false)] {
        let mut world = world(json!({"policy": policy}));
        world.evaluate(1, Some(11.0));
        // The cycle finished and the alert ended while the operator was down.
        world.run.status.as_mut().unwrap().current_section = None;
        world.crash();
        world.now = at(9);
        world.settle();
        assert_eq!(world.status().current_section.is_none(), waits, "{policy}");
        world.evaluate(10, Some(1.0));
        let status = world.status();
        assert_eq!(
            cycle_failure(
                world.plan(),
                status.current_section.as_ref().unwrap(),
                &status,
                &[AlertPolicy::FailCycle],
                at(20)
            ),
            None,
            "{policy}"
        );
    }
}

#[test]
fn condition_that_was_false_between_reconciles_restarts_duration() {
    let mut world = world(json!({"for": "10s"}));
    world.evaluate(1, Some(11.0));
    // The monitor is evaluated twice between two reconciles.
    let plan = world.plan().monitors[0].clone();
    let look = |value| evaluate(&plan, &Scope::new(), vec![subject("x=1", value)]);
    let observation = world.monitors.get_mut("m").unwrap();
    observation.update(at(5), look(1.0), true);
    observation.update(at(6), look(11.0), true);
    world.evaluate(12, Some(11.0));
    assert_eq!(world.alerts(), [("High", Pending)], "the condition has been true since second 6");
    world.evaluate(16, Some(11.0));
    assert_eq!(world.alerts(), [("High", Firing)]);
}

#[test]
fn restart_keeps_alert_and_its_start_time() {
    let mut world = world(json!({"for": "10s"}));
    world.evaluate(1, Some(11.0));
    world.crash();
    world.now = at(9);
    world.settle();
    assert_eq!(world.alerts(), [("High", Pending)], "the alert does not change before the next evaluation");
    world.evaluate(11, Some(11.0));
    assert_eq!(world.alerts(), [("High", Firing)], "the status has the start time");
    world.crash();
    world.evaluate(20, Some(11.0));
    assert_eq!((world.alerts(), world.alert_events().len()), (vec![("High", Firing)], 1));
    world.crash();
    world.evaluate(30, Some(1.0));
    assert_eq!(world.alerts(), [("High", Resolved)]);
}

#[test]
fn alert_keeps_firing_for_configured_duration() {
    let mut world = world(json!({"keepFiringFor": "10s"}));
    world.evaluate(1, Some(11.0));
    world.evaluate(2, Some(1.0));
    world.evaluate(5, Some(11.0));
    world.evaluate(6, Some(1.0));
    world.evaluate(15, Some(1.0));
    assert_eq!(world.alerts(), [("High", Firing)]);
    world.evaluate(16, Some(1.0));
    assert_eq!((world.alerts(), world.alert_events().len()), (vec![("High", Resolved)], 2));
}

#[test]
fn failed_monitor_fires_alert_and_keeps_others() {
    let mut world = world(json!({}));
    world.evaluate(1, Some(11.0));
    world.evaluate(2, None);
    assert_eq!(world.alerts(), [("High", Firing), ("MonitorFailed", Pending)]);
    world.evaluate(3, None);
    world.evaluate(4, None);
    assert_eq!(world.alerts(), [("High", Firing), ("MonitorFailed", Firing)]);
    world.evaluate(5, Some(1.0));
    assert_eq!(world.alerts(), [("High", Resolved), ("MonitorFailed", Resolved)]);
    assert_eq!(world.status().phase, RunPhase::Running);
}

#[test]
fn alert_policy_fails_cycle_or_run_or_aborts() {
    for (policy, ending) in [("Record", None), ("FailCycle", None), ("FailRun", None), ("Abort", Some("Aborted"))] {
        let mut world = world(json!({"policy": policy}));
        world.evaluate(1, Some(11.0));
        world.evaluate(2, Some(1.0));
        let status = world.status();
        assert_eq!(status.termination.as_ref().map(|it| it.reason.as_str()), ending, "{policy}");
        let Some(section) = &status.current_section else { continue };
        let failure =
            cycle_failure(world.plan(), section, &status, &[AlertPolicy::FailCycle, AlertPolicy::FailRun], at(3));
        let expected = "Alert m/High (x=1) fired: value 11: value > 10.0";
        let actual = failure.as_ref().map(|it| (it.reason.as_str(), it.message.as_str()));
        assert_eq!(actual, (policy != "Record").then_some(("AlertFiring", expected)), "{policy}");
        assert_eq!(status.alerts.unwrap().failure.as_deref(), (policy == "FailRun").then_some(expected));
    }
}

#[test]
fn cycle_that_alert_has_failed_stays_failed_if_run_is_aborted() {
    for (policy, failed, inconclusive) in [("FailCycle", 1, 0), ("Record", 0, 1), ("Abort", 0, 1)] {
        let mut world = world(json!({"policy": policy}));
        world.evaluate(1, Some(11.0));
        world.edit(json!({"abort": true}));
        world.settle();
        let cycles = world.status().cycles;
        assert_eq!((cycles.failed, cycles.inconclusive), (failed, inconclusive), "{policy}");
    }
}

#[test]
fn alert_outside_of_cycle_does_not_fail_it() {
    let mut world = world(json!({"policy": "FailCycle"}));
    world.evaluate(1, Some(11.0));
    world.evaluate(2, Some(1.0));
    let status = world.status();
    let section = SectionStatus { started_at: at(3), ..status.current_section.clone().unwrap() };
    assert!(cycle_failure(world.plan(), &section, &status, &[AlertPolicy::FailCycle], at(9)).is_none());
    let pass = SectionStatus { started_at: at(-9), ..section };
    assert!(cycle_failure(world.plan(), &pass, &status, &[AlertPolicy::FailCycle], at(0)).is_none());
}

#[test]
fn invalid_monitor_error_names_field() {
    let refuse = |monitor: Value, path: &str, problem: &str| {
        let error = parse(&[serde_json::from_value(monitor.clone()).unwrap()]).unwrap_err();
        assert!(error.path == path && error.problem.contains(problem), "{monitor}: {error}");
    };
    refuse(json!({"name": "m"}), "spec.monitors[0]", "exactly one");
    let with = |rule: Value| json!({"name": "m", "http": {"url": "http://x"}, "alerts": [rule]});
    refuse(with(json!({"name": "A", "when": "object.x"})), "spec.monitors[0].alerts[0].when", "object");
    refuse(with(json!({"name": "A", "when": "1 + 1"})), "spec.monitors[0].alerts[0].when", "bool");
    refuse(with(json!({"name": "MonitorFailed", "when": "true"})), "spec.monitors[0].alerts[0].name", "another name");
    refuse(json!({"name": "m", "value": "(", "http": {"url": "http://x"}}), "spec.monitors[0].value", "");
    refuse(json!({"name": "m", "http": {"url": "${steps.x}"}}), "spec.monitors[0].http.url", "steps");
    let twice = json!([{"name": "A", "when": "true"}, {"name": "B", "when": "true"}, {"name": "A", "when": "false"}]);
    refuse(
        json!({"name": "m", "http": {"url": "http://x"}, "alerts": twice}),
        "spec.monitors[0].alerts",
        "A must be unique",
    );
    let usage = |index: usize| serde_json::from_value(json!({"name": format!("m{index}"), "podUsage": {}})).unwrap();
    assert_eq!(parse(&(0..4).map(usage).collect::<Vec<_>>()).unwrap().len(), 4);
    let error = parse(&(0..5).map(usage).collect::<Vec<_>>()).unwrap_err().to_string();
    assert!(error.starts_with("spec.monitors[4].podUsage: a run can have at most 4 podUsage monitors"), "{error}");
    let monitor: Monitor = serde_json::from_value(json!({"name": "m", "http": {"url": "http://x"}})).unwrap();
    let error = parse(&[monitor.clone(), monitor]).unwrap_err().to_string();
    assert_eq!(error, "spec.monitors[1].name: the name m must be unique");
}

proptest! {
    #![proptest_config(sample(60))]

    /// Each rule and subject has at most one active alert. Alerts fire only after their condition was true for long enough, and emit
    /// one event, even if the operator crashes.
    #[test]
    fn alerts_neither_double_nor_flap(
        evaluations in prop::collection::vec((1_i64..4, prop::option::weighted(0.9, 0.0..20.0_f64), prop::bool::weighted(0.1)), 1..60),
        hold in 0_i64..8, keep in 0_i64..8,
    ) {
        let mut world = world(json!({"for": format!("{hold}s"), "keepFiringFor": format!("{keep}s")}));
        let mut seconds = 0;
        for (pause, value, crash) in evaluations {
            seconds += pause;
            if crash {
                world.crash();
            }
            world.evaluate(seconds, value);
            let alerts = world.alert_status();
            prop_assert!(alerts.items.len() <= MAX_ALERTS);
            let active: Vec<_> = alerts.items.iter().filter(|it| it.state != Resolved).map(|it| (&it.alert, &it.subject)).collect();
            let mut unique = active.clone();
            unique.sort();
            unique.dedup();
            prop_assert_eq!(unique.len(), active.len(), "one active alert per rule and subject");
            for alert in &alerts.items {
                let wait = if alert.alert == "High" { hold } else { 1 };
                if let Some(fired) = alert.fired_at {
                    prop_assert!(fired - alert.since >= TimeDelta::seconds(wait), "{:?}", alert);
                }
                if let (Some(fired), Some(resolved)) = (alert.fired_at, alert.resolved_at) {
                    let keep = if alert.alert == "High" { keep } else { 0 };
                    prop_assert!(resolved - fired >= TimeDelta::seconds(keep), "{:?}", alert);
                }
                prop_assert_eq!(alert.fired_at.is_none(), alert.state == Pending);
            }
            let firing_notes = world.alert_events().iter().filter(|it| **it == "AlertFiring").count();
            let fired: u32 = alerts.monitors.iter().map(|it| it.fired).sum();
            prop_assert_eq!(firing_notes, fired as usize);
        }
    }
}

#[test]
fn pending_alerts_do_not_displace_alert_that_fails_cycle() {
    let monitor = |name, hold| {
        let rule = json!({"name": name, "when": "value > 10.0", "for": hold, "policy": "FailCycle"});
        json!({"name": name, "interval": "1s", "promql": {"url": "http://p", "query": "q"}, "alerts": [rule]})
    };
    let names: Vec<String> = (0..=MAX_ALERTS).map(|number| format!("s{number}")).collect();
    let subjects: Vec<(&str, f64)> = names.iter().map(|name| (name.as_str(), 11.0)).collect();
    let mut world = start(json!({"monitors": [monitor("errors", "2s"), monitor("pods", "1m")]}));
    world.evaluate_subjects(1, 1, &subjects);
    for (seconds, value) in [(2, 11.0), (4, 11.0), (5, 1.0)] {
        world.evaluate(seconds, Some(value));
    }
    world.evaluate_subjects(6, 1, &subjects);
    assert!(world.alerts().contains(&("errors", Resolved)), "{:?}", world.alerts());
}
