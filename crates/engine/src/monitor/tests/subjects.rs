//! Tests of several subjects, monitors and policies at the same time.

use super::*;
use soak_api::status::condition;

fn two_monitors() -> Value {
    let monitor = |name: &str| {
        json!({
            "name": name, "interval": "1s", "promql": {"url": "http://p", "query": "q"},
            "alerts": [{"name": "High", "when": "value > 10.0"}],
        })
    };
    json!([monitor("m"), monitor("n")])
}

#[test]
fn each_subject_has_separate_alert() {
    let mut world = world(json!({}));
    let alerting = |world: &World| {
        let found = world.condition("Alerting");
        (found.status, found.reason, found.message)
    };
    let calm = |shown: &str| (ConditionStatus::False, "NoAlertsFiring".to_owned(), shown.to_owned());
    assert_eq!(alerting(&world), calm("0 firing, 0 in total"));
    world.evaluate_subjects(1, 0, &[("a", 11.0), ("b", 12.0)]);
    assert_eq!(world.subjects(), [("a", Firing), ("b", Firing)]);
    world.evaluate_subjects(2, 0, &[("a", 1.0), ("b", 12.0)]);
    assert_eq!(world.subjects(), [("a", Resolved), ("b", Firing)]);
    let message = "1 firing, 2 in total. Alert m/High (b) fired: value 12: value > 10.0";
    assert_eq!(alerting(&world), (ConditionStatus::True, "AlertFiring".into(), message.into()));
    world.evaluate_subjects(3, 0, &[("a", 1.0), ("b", 1.0)]);
    assert_eq!(alerting(&world), calm("0 firing, 2 in total"));
    let alerts = [
        "(a) fired: value 11: value > 10.0",
        "(b) fired: value 12: value > 10.0",
        "(a) was resolved",
        "(b) was resolved",
    ];
    assert_eq!(world.alert_messages, alerts.map(|alert| format!("Alert m/High {alert}")));
    assert_eq!(world.warnings, ["AlertFiring"; 2]);
}

#[test]
fn fired_alerts_are_counted_per_monitor() {
    let mut world = start(json!({"monitors": two_monitors()}));
    for (seconds, monitor, value) in [(1, 1, 11.0), (2, 1, 1.0), (3, 0, 11.0), (4, 1, 11.0), (5, 0, 1.0)] {
        world.evaluate_subjects(seconds, monitor, &[("q", value)]);
    }
    let alerts = world.alert_status();
    let mut counts: Vec<_> = alerts.monitors.iter().map(|it| (it.name.as_str(), it.fired)).collect();
    counts.sort_unstable();
    assert_eq!(counts, [("m", 1), ("n", 2)]);
    assert_eq!(alerts.summary, "1 firing, 3 in total");
}

#[test]
fn run_has_no_alerts_without_monitors_or_before_start() {
    let world = start(json!({}));
    assert_eq!(world.status().alerts, None);
    assert!(condition::find(&world.status().conditions, "Alerting").is_none());
    let mut waiting = super::world(json!({}));
    (waiting.run.status, waiting.run.spec.suspend) = (None, true);
    waiting.evaluate(1, Some(11.0));
    assert_eq!((waiting.status().started_at, waiting.alerts()), (None, vec![]));
    waiting.run.spec.suspend = false;
    waiting.evaluate(2, Some(11.0));
    waiting.evaluate(3, Some(11.0));
    assert_eq!(waiting.alerts(), [("High", Firing)]);
}

#[test]
fn firing_alert_aborts_run_and_pending_alert_does_not() {
    let mut world = world(json!({"for": "10s", "policy": "Abort"}));
    world.evaluate(1, Some(11.0));
    assert_eq!((world.alerts(), &world.status().termination), (vec![("High", Pending)], &None));
    world.evaluate(11, Some(11.0));
    let ending = world.status().termination.unwrap();
    assert_eq!((ending.reason.as_str(), ending.at), ("Aborted", at(11)));
    assert!(ending.message.contains("Alert m/High (x=1) fired: value 11"), "{}", ending.message);
    world.evaluate_subjects(30, 0, &[("x=1", 11.0), ("y=1", 12.0)]);
    assert_eq!(world.status().termination, Some(ending), "later alerts do not change the termination");
}

#[test]
fn alerts_above_limit_replace_resolved_alerts() {
    let mut world = world(json!({}));
    let names: Vec<String> = (0..=MAX_ALERTS).map(|number| format!("s{number:02}")).collect();
    let mut subjects: Vec<(&str, f64)> = names.iter().map(|name| (name.as_str(), 11.0)).collect();
    world.evaluate_subjects(1, 0, &subjects[..MAX_ALERTS]);
    assert!(!world.alert_status().truncated, "the list is full, but complete");
    world.evaluate_subjects(2, 0, &subjects);
    let alerts = world.alert_status();
    assert_eq!((alerts.items.len(), alerts.truncated), (MAX_ALERTS, true));
    assert!(!alerts.items.iter().any(|alert| alert.subject == names[MAX_ALERTS]));
    (subjects[7].1, subjects[8].1) = (1.0, 1.0);
    world.evaluate_subjects(3, 0, &subjects);
    let alerts = world.alert_status();
    assert_eq!((alerts.items.len(), alerts.summary.as_str()), (MAX_ALERTS, "31 firing, 33 in total (incomplete)"));
    assert!(!alerts.items.iter().any(|alert| alert.subject == "s07"));
    assert_eq!(alerts.items.last().unwrap().subject, names[MAX_ALERTS]);
}

/// Firing alerts are resolved with an event, pending alerts are removed, and alerts of other monitors remain.
#[test]
fn role_swap_resolves_only_alerts_of_previous_cluster() {
    let monitor = json!({
        "name": "m", "interval": "1s", "cluster": "primary", "resource": {"apiVersion": "v1", "kind": "ConfigMap"},
        "alerts": [{"name": "High", "when": "value > 10.0"}, {"name": "Long", "when": "value > 20.0", "for": "1h"}],
    });
    let mut monitors = two_monitors();
    monitors[0] = monitor;
    let mut world = start_with_roles(monitors);
    let plan = world.plan().clone();
    world.evaluate_subjects(1, 0, &[("hub-a/old", 11.0)]);
    world.evaluate_subjects(2, 0, &[("hub-a/old", 1.0), ("hub-a/q", 21.0)]);
    world.evaluate_subjects(2, 1, &[("x=1", 11.0)]);
    for seconds in [3, 5] {
        world.evaluate(seconds, None);
    }
    let before = world.alert_status().items.clone();
    let (run, observations) = (world.run.clone(), Observations::default());
    let mut context = Context::new(&run, &observations, at(9));
    let status = world.run.status.as_mut().unwrap();
    crate::roles::swap_roles(&plan, soak_api::checkpoint::Outcome::Succeeded, status, &mut context);
    let after = &status.alerts.as_ref().unwrap().items;
    let list: Vec<_> = after.iter().map(|it| (it.alert.as_str(), it.subject.as_str(), it.state)).collect();
    let resolved = [("High", "hub-a/old", Resolved), ("High", "hub-a/q", Resolved)];
    assert_eq!(list, [resolved[0], resolved[1], ("High", "x=1", Firing), ("MonitorFailed", "", Firing)]);
    assert_eq!(
        (&after[0], after[1].resolved_at),
        (&before[0], Some(at(9))),
        "an alert that was resolved earlier does not change"
    );
    assert_eq!(status.alerts.as_ref().unwrap().summary, "2 firing, 4 in total");
    let events = context.effects.iter().filter(|effect| matches!(effect, soak_plan::Effect::EmitEvent(_))).count();
    assert_eq!(events, 2, "one resolved alert and the swap");
}

#[test]
fn alert_aborts_run_although_recorded_alerts_fill_list() {
    let mut monitors = two_monitors();
    monitors[1]["alerts"][0]["policy"] = "Abort".into();
    let mut world = start(json!({"monitors": monitors}));
    // Long names that differ only at the end are separate subjects.
    let names: Vec<String> = (0..MAX_ALERTS).map(|number| format!("{number:0>200}")).collect();
    world.evaluate_subjects(1, 0, &names.iter().map(|name| (name.as_str(), 11.0)).collect::<Vec<_>>());
    assert_eq!(world.alerts().len(), MAX_ALERTS);
    world.evaluate_subjects(2, 1, &[("a", 11.0)]);
    assert_eq!(world.status().termination.unwrap().reason, "Aborted");
}

#[test]
fn run_is_inconclusive_if_required_monitor_never_works() {
    for (policy, phase) in [("Record", RunPhase::Succeeded), ("FailCycle", RunPhase::Inconclusive)] {
        let mut monitors = two_monitors();
        monitors[0]["alerts"][0]["policy"] = policy.into();
        let mut world = start(json!({"cycles": 1, "cycleTimeout": "2h", "monitors": monitors}));
        (1..5).for_each(|seconds| world.evaluate(seconds, None));
        assert_eq!(world.run_for(HOUR * 2).phase, phase, "{}", world.status().message);
    }
}

#[test]
fn downtime_of_operator_counts_as_gap_of_monitor() {
    for (minutes, phase) in [(20, RunPhase::Succeeded), (40, RunPhase::Inconclusive), (41, RunPhase::Inconclusive)] {
        let mut monitors = two_monitors();
        monitors[0]["alerts"][0]["policy"] = "FailCycle".into();
        let mut world = start(json!({"cycles": 1, "monitors": monitors}));
        world.evaluate(1, Some(1.0));
        let end = if minutes == 41 { &mut world.interrupted_at } else { &mut world.restarted_at };
        *end = Some(at(60 * minutes));
        world.evaluate(60 * minutes, Some(1.0));
        let status = world.run_for(HOUR * 2);
        assert!(status.phase == phase && status.message.contains("the operator was down"), "{}", status.message);
    }
}

#[test]
fn slow_write_of_status_is_no_downtime() {
    let mut monitors = two_monitors();
    monitors[0]["alerts"][0]["policy"] = "FailCycle".into();
    let mut world = start(json!({"cycles": 1, "monitors": monitors}));
    world.evaluate(1, Some(1.0));
    world.outages.add_slow_answer(at(2)..at(20));
    world.evaluate(20, Some(1.0));
    assert_eq!(world.alert_status().downtime_milliseconds, 0);
    let status = world.run_for(HOUR * 2);
    assert!(status.phase == RunPhase::Succeeded && !status.message.contains("evaluated"), "{}", status.message);
}

#[test]
fn downtime_during_failure_of_monitor_counts_once() {
    let mut monitors = two_monitors();
    monitors[0]["alerts"][0]["policy"] = "FailCycle".into();
    let mut world = start(json!({"cycles": 1, "cycleTimeout": "2h", "monitors": monitors}));
    (1..5).for_each(|seconds| world.evaluate(seconds, None));
    world.restarted_at = Some(at(60 * 20));
    world.evaluate(1 + 60 * 20, Some(1.0));
    let status = world.run_for(HOUR * 2);
    assert!(status.message.contains("could not be evaluated for 33% of the run"), "{}", status.message);
}

#[test]
fn failure_of_monitor_during_outage_counts_once() {
    let mut monitors = two_monitors();
    monitors[0]["alerts"][0]["policy"] = "FailCycle".into();
    let mut world = start(json!({"cycles": 1, "cycleTimeout": "2h", "monitors": monitors}));
    world.evaluate(1, Some(1.0));
    // The operator can't write the status until the outage has ended.
    world
        .monitors
        .values_mut()
        .take(1)
        .for_each(|it| _ = it.update(at(2), Err(MonitorError("no answer".into())), true));
    // The time of a decision is truncated to milliseconds, so `interrupted_at` can be slightly later.
    world.interrupted_at = Some(at(60 * 20) + TimeDelta::microseconds(500));
    (0..5).for_each(|seconds| world.evaluate(60 * 20 + seconds, None));
    world.evaluate(60 * 20 + 5, Some(1.0));
    let status = world.run_for(HOUR * 2);
    assert!(status.message.contains("could not be evaluated for 33% of the run"), "{}", status.message);
}

#[test]
fn alert_of_service_on_named_cluster_fires() {
    let http = json!({"service": {"name": "shop", "port": 80}});
    let alerts = json!([{"name": "High", "when": "value > 10.0"}]);
    let mut world = start_with_roles(json!([{"name": "m", "cluster": "primary", "http": http, "alerts": alerts}]));
    world.evaluate_subjects(1, 0, &[(&subject("", 0.0).with_cluster("hub-a").name, 11.0)]);
    assert_eq!(world.subjects(), [("hub-a", Firing)]);
}

#[test]
fn alert_keeps_its_state_if_request_fails_and_ends_if_field_is_omitted() {
    for when in ["value > 10.0", "response.json.lag > 10"] {
        let alerts = json!([{"name": "High", "when": when, "policy": "FailCycle"}]);
        let monitor =
            json!({"name": "m", "http": {"url": "http://shop"}, "value": "response.json.lag", "alerts": alerts});
        let mut world = start(json!({"monitors": [monitor]}));
        for (seconds, value, state) in [
            (1, json!({"json": {"lag": 11}}), Firing),
            (2, json!({"error": "refused"}), Firing),
            (3, json!({"status": 503}), Firing),
            (4, json!({"status": 200, "json": {}}), Resolved),
        ] {
            let subject = Subject { name: String::new(), sample: None, value };
            let result = evaluate(&world.plan().monitors[0], &Scope::new(), vec![subject]);
            world.observe_monitor(seconds, 0, result);
            assert_eq!(world.alerts()[0], ("High", state), "{when}");
        }
    }
}

#[test]
fn monitor_that_condition_reads_affects_verdict() {
    let condition = "monitors.m.alerts == 0";
    for step in [
        json!({"name": "calm", "assert": {"conditions": [{"expression": condition}]}}),
        json!({"name": "calm", "when": condition, "sleep": {"duration": "1s"}}),
    ] {
        let world = start(json!({"monitors": two_monitors(), "cleanup": [step]}));
        assert_eq!(world.plan().monitors.iter().map(|it| it.is_checked).collect::<Vec<_>>(), [true, false]);
    }
}

#[test]
fn samples_survive_restart_although_monitor_does_not_affect_verdict() {
    let mut world = world(json!({}));
    (1..=20).for_each(|seconds| world.evaluate(seconds, Some(1.0)));
    world.monitors.clear();
    let section = world.status().current_section.unwrap();
    assert_eq!(variable(world.plan(), None, &world.status(), &section, &world.observe())["m"]["samples"], 19);
}

#[test]
fn sample_that_fails_check_survives_restart() {
    let check = json!({"name": "c", "metric": "monitors.m", "statistic": "Max", "max": 5, "accept": {"reason": "r", "until": "2099-01-01", "max": 7}});
    let mut world = start(json!({"cycles": 1, "monitors": two_monitors(), "criteria": {"checks": [check]}}));
    world.evaluate(4, Some(6.0));
    world.evaluate(5, Some(9.0));
    world.monitors.clear();
    world.evaluate(6, Some(1.0));
    assert_eq!(world.run_for(HOUR * 2).phase, RunPhase::Failed);
}

#[test]
fn verdict_mentions_monitor_that_failed_and_recovered() {
    for (minutes, phase, share) in [(20, RunPhase::Succeeded, "33%"), (40, RunPhase::Inconclusive, "66%")] {
        let mut monitors = two_monitors();
        monitors[0]["alerts"][0]["policy"] = "FailCycle".into();
        let mut world = start(json!({"cycles": 1, "cycleTimeout": "2h", "monitors": monitors}));
        world.evaluate_subjects(1, 1, &[("a", 1.0)]);
        (1..5).for_each(|seconds| world.evaluate(seconds, None));
        world.evaluate(1 + 60 * minutes, Some(1.0));
        let status = world.run_for(HOUR * 2);
        let expected = format!("monitor m could not be evaluated for {share} of the run: no answer");
        assert!(status.phase == phase && status.message.contains(&expected), "{}", status.message);
    }
}

#[test]
fn cycle_waits_until_monitor_has_read_objects_after_last_step() {
    let alerts = json!([{"name": "High", "when": "value > 10.0", "policy": "FailCycle"}]);
    let resource = json!({"apiVersion": "v1", "kind": "ConfigMap"});
    let mut world = start(json!({"monitors": [{"name": "m", "resource": resource, "value": "1", "alerts": alerts}]}));
    let mut evaluate = |seconds, read_at, matched_rules| {
        if let Some(observation) = world.monitors.get_mut("m") {
            observation.read_at = Some(at(read_at));
        }
        world.observe_monitor(
            seconds,
            0,
            Ok(vec![SubjectEvaluation { matched_rules, ..SubjectEvaluation::default() }]),
        );
        world.status().cycles
    };
    evaluate(1, 1, Vec::new());
    assert_eq!(evaluate(3_600, 3_599, Vec::new()).completed, 0);
    assert_eq!(evaluate(3_601, 3_601, vec![(0, String::new())]).failed, 1);
}

#[test]
fn check_includes_change_of_last_step() {
    let monitor = json!({"name": "m", "resource": {"apiVersion": "v1", "kind": "ConfigMap"}});
    let check = json!({"name": "c", "metric": "monitors.m", "statistic": "Max", "max": 5});
    let mut world = start(json!({"cycles": 1, "monitors": [monitor], "criteria": {"checks": [check]}}));
    world.evaluate(5, Some(1.0));
    world.monitors.get_mut("m").unwrap().read_at = Some(at(5));
    world.evaluate(3_600, Some(1.0));
    assert_eq!(world.status().cycles.completed, 0);
    world.monitors.get_mut("m").unwrap().read_at = Some(at(3_601));
    world.evaluate(3_601, Some(9.0));
    assert_eq!(world.status().phase, RunPhase::Failed);
}

#[test]
fn alert_fires_only_if_evaluation_confirms_its_duration() {
    for (value, expected) in [(11.0, &[("High", Firing)][..]), (1.0, &[])] {
        let mut world = world(json!({"for": "10s"}));
        world.evaluate(1, Some(11.0));
        world.monitors.get_mut("m").unwrap().read_at = Some(at(1));
        world.now = at(12);
        world.settle();
        assert_eq!(world.alerts(), [("High", Pending)]);
        world.monitors.get_mut("m").unwrap().read_at = Some(at(12));
        world.evaluate(12, Some(value));
        assert_eq!(world.alerts(), expected);
    }
}

#[test]
fn run_is_inconclusive_if_only_evaluation_of_required_monitor_fails() {
    let mut monitor = two_monitors()[0].clone();
    (monitor["interval"], monitor["alerts"][0]["policy"]) = ("2h".into(), "FailRun".into());
    let mut world = start(json!({"cycles": 1, "cycleTimeout": "2h", "monitors": [monitor]}));
    world.evaluate(1, None);
    assert_eq!(world.run_for(HOUR * 2).phase, RunPhase::Inconclusive, "{}", world.status().message);
}

#[test]
fn next_cycle_does_not_start_with_outdated_alert() {
    let mut monitor = two_monitors()[0].clone();
    monitor["alerts"][0]["policy"] = "FailCycle".into();
    let mut world = start(json!({"cycles": 2, "cycleTimeout": "2h", "monitors": [monitor]}));
    let mut evaluate = |seconds, read_at, value| {
        if let Some(observation) = world.monitors.get_mut("m") {
            observation.read_at = Some(at(read_at));
        }
        world.evaluate(seconds, Some(value));
        world.status()
    };
    evaluate(1, 1, 11.0);
    let status = evaluate(3_600, 3_599, 11.0);
    assert_eq!((status.cycles.failed, status.current_section), (1, None));
    let cycle = evaluate(3_602, 3_602, 1.0).current_section.unwrap();
    assert_eq!(cycle_failure(world.plan(), &cycle, &world.status(), &[AlertPolicy::FailCycle], at(3_603)), None);
}

#[test]
fn conditions_wait_until_monitor_has_read_objects_after_previous_step() {
    let (nap, is_low) = (json!({"name": "nap", "sleep": {"duration": "10s"}}), "monitors.m.alerts == 0");
    let fails = json!({"conditions": [{"expression": "false"}]});
    for (first, second) in [
        (json!([nap, {"name": "low", "assert": {"conditions": [{"expression": is_low}]}}]), "false".to_owned()),
        (json!([nap, {"name": "high", "when": format!("!({is_low})"), "assert": fails}]), "false".to_owned()),
        (json!([nap]), format!("!({is_low})")),
    ] {
        let alerts = json!([{"name": "High", "when": "value > 10.0"}]);
        let mut world = start(json!({
            "monitors": [{"name": "m", "resource": {"apiVersion": "v1", "kind": "ConfigMap"}, "alerts": alerts}],
            "phases": [{"name": "a", "steps": first}, {"name": "b", "when": second, "steps": [{"name": "s", "assert": fails}]}],
        }));
        world.evaluate(5, Some(1.0));
        world.monitors.get_mut("m").unwrap().read_at = Some(at(5));
        world.advance_seconds(6);
        world.monitors.get_mut("m").unwrap().read_at = Some(at(11));
        world.evaluate(11, Some(11.0));
        world.check_failure("AssertionFailed");
    }
}

#[test]
fn alert_with_duration_does_not_fire_from_state_of_hanging_cluster() {
    for (outage, expected) in [(Some(at(1)..at(15)), &[][..]), (None, &[("High", Resolved)])] {
        let mut world = start(json!({
            "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
            "monitors": [{
                "name": "m", "cluster": "far", "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "q"},
                "alerts": [{"name": "High", "when": "value > 10.0", "for": "10s"}],
            }],
        }));
        let cluster = |seconds, outage: Option<soak_api::outages::Period>| soak_plan::ClusterObservation {
            reachable: true,
            checked_at: Some(at(seconds)),
            outages: outage.into_iter().collect(),
            ..Default::default()
        };
        world.clusters.insert("far".into(), cluster(1, None));
        world.evaluate_subjects(2, 0, &[("far/q", 11.0)]);
        world.evaluate_subjects(13, 0, &[("far/q", 11.0)]);
        assert_eq!(world.alerts(), [("High", Pending)]);
        world.clusters.insert("far".into(), soak_plan::ClusterObservation::default());
        world.settle();
        assert_eq!(world.alerts(), [("High", Pending)], "the cluster is unreachable");
        world.clusters.insert("far".into(), cluster(1, None));
        let gap = if outage.is_some() { 14_000 } else { 0 };
        world.evaluate_subjects(15, 0, &[("far/q", 1.0)]);
        world.clusters.insert("far".into(), cluster(15, outage));
        world.evaluate_subjects(60, 0, &[("far/q", 1.0)]);
        assert_eq!(world.alert_status().monitors[0].failed_milliseconds, gap);
        assert_eq!(world.alerts(), expected);
    }
}

#[test]
fn outage_before_swap_is_not_gap_of_monitor() {
    let mut world = start_with_roles(
        json!([{"name": "m", "cluster": "primary", "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "q"}}]),
    );
    let cluster = soak_plan::ClusterObservation {
        reachable: true,
        outages: [at(1)..at(60)].into_iter().collect(),
        ..Default::default()
    };
    world.clusters.insert("hub-b".into(), cluster);
    world.evaluate_subjects(3_600, 0, &[("hub-a/q", 1.0)]);
    world.evaluate_subjects(3_601, 0, &[("hub-b/q", 1.0)]);
    assert_eq!((world.status().role_swaps, world.alert_status().monitors[0].failed_milliseconds), (1, 0));
}

#[test]
fn outage_of_cluster_that_overlaps_downtime_counts_once() {
    let mut world = start_with_roles(
        json!([{"name": "m", "cluster": "hub-b", "resource": {"apiVersion": "v1", "kind": "ConfigMap", "name": "q"}}]),
    );
    world.evaluate_subjects(1, 0, &[("hub-b/q", 1.0)]);
    let cluster = soak_plan::ClusterObservation {
        reachable: true,
        outages: [at(1)..at(60)].into_iter().collect(),
        ..Default::default()
    };
    world.clusters.insert("hub-b".into(), cluster);
    (world.now, world.interrupted_at) = (at(60), Some(at(50)));
    world.settle();
    let alerts = world.alert_status();
    assert_eq!((alerts.downtime_milliseconds, alerts.monitors[0].failed_milliseconds), (45_000, 14_000));
}
