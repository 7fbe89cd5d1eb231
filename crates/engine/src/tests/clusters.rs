//! Tests of runs with two clusters that swap roles.
//!
//! The simulation checks for each started step that its cluster matches the outcomes of the previous cycles.

use proptest::prelude::*;

use super::{
    properties::{apply, event, run_undisturbed},
    world::{Pod, merge, parse, pod_name},
    *,
};
use soak_plan::{ClusterObservation, object_key};

fn patch(name: &str, target: &str) -> Value {
    json!({"name": name, "patch": {"cluster": target, "objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "x"}, "patch": {}}})
}

fn spec(rotate: &str, cycles: u32) -> Value {
    let pod = |name: &str, target: &str| json!({"name": name, "pod": {"image": "x", "cluster": target}});
    let apply = json!({"name": "restore", "apply": {"cluster": "secondary", "manifest": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "restore"}}, "deleteAfter": "Cycle"}});
    json!({
        "cycles": cycles, "cooldown": "1s",
        "clusters": [{"name": "hub-a"}, {"name": "hub-b", "kubeconfigSecretRef": {"name": "hub-b"}}],
        "roles": {"primary": "hub-a", "secondary": "hub-b"}, "roleSwapPolicy": rotate,
        "setup": [patch("before", "primary")],
        "phases": [
            {"name": "prepare", "steps": [pod("old", "primary"), patch("pause", "primary")]},
            {"name": "activate", "retry": {"limit": 1, "backoff": "1s"}, "steps": [apply, pod("new", "secondary"), patch("fixed", "hub-a")]},
        ],
        "cleanup": [patch("after", "primary")],
    })
}

fn unreachable() -> ClusterObservation {
    ClusterObservation {
        reachable: false,
        reason: "Unreachable".into(),
        message: "no answer".into(),
        ..ClusterObservation::default()
    }
}

fn reachable() -> ClusterObservation {
    ClusterObservation {
        reachable: true,
        reason: "Reachable".into(),
        version: Some("v1.37.2".into()),
        ..ClusterObservation::default()
    }
}

/// Each cycle uses the current clusters of the roles, and the status shows them.
#[test]
fn roles_swap_after_each_successful_cycle() {
    let mut world = World::new(spec("AfterSuccess", 3));
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.role_swaps), (RunPhase::Succeeded, 3), "{status:#?}");
    assert_eq!(status.roles["primary"], "hub-b");
    assert_eq!(clusters_of(&world, "pause"), ["hub-a", "hub-b", "hub-a"]);
    assert_eq!(clusters_of(&world, "after"), ["hub-b"]);
    assert!(world.pods.is_empty());
}

/// Returns the clusters on which a step was started.
fn clusters_of<'a>(world: &'a World, step: &str) -> Vec<&'a str> {
    let started = world.started_steps.iter().filter(|(key, _)| key.step == step);
    started.map(|(_, cluster)| cluster.as_deref().unwrap()).collect()
}

#[test]
fn failed_cycle_swaps_roles_only_with_after_every_cycle() {
    for (rotate, swaps) in [("Never", 0), ("AfterSuccess", 1), ("AfterEveryCycle", 2)] {
        let status = World::new(spec(rotate, 2)).behavior("old", &[FAILS, SUCCEEDS]).run_for(HOUR);
        assert_eq!((status.cycles.failed, status.role_swaps), (1, swaps), "{rotate}");
    }
}

#[test]
fn unreachable_cluster_blocks_only_its_own_steps() {
    let mut world = World::new(spec("AfterSuccess", 1));
    world.clusters = [("hub-a".to_owned(), reachable()), ("hub-b".to_owned(), unreachable())].into();
    let status = world.advance_seconds(20);
    assert_eq!(clusters_of(&world, "pause"), ["hub-a"], "steps on the other cluster start");
    let step = world.step("restore");
    assert_eq!((step.state, step.reason.as_str()), (StepState::Waiting, "ClusterUnreachable"));
    assert!(status.message.contains("cluster hub-b is unreachable: no answer"), "{}", status.message);
    assert!(!status.clusters[1].reachable && status.clusters[0].reachable);
    let writes = world.writes;
    world.clusters.insert("hub-a".into(), ClusterObservation { latency_milliseconds: Some(7), ..reachable() });
    world.settle();
    assert_eq!(world.writes, writes, "a change of the latency causes no write");
    world.clusters.insert("hub-b".into(), reachable());
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!(world.status().clusters[1].version.as_deref(), Some("v1.37.2"));
}

#[test]
fn cluster_status_survives_restart_and_changes_are_reported_once() {
    let mut spec = spec("Never", 1);
    spec["clusters"] = json!([{"name": "hub-a"}]);
    spec["roles"] = json!({"primary": "hub-a", "secondary": "hub-a"});
    let mut world = World::new(spec).behavior("old", &[Behavior::Runs]);
    let mut observe = |reachable: bool, reason: &str, version: Option<&str>| {
        let version = version.map(str::to_owned);
        let observation =
            ClusterObservation { reachable, reason: reason.into(), version, ..ClusterObservation::default() };
        world.clusters.insert("hub-a".into(), observation);
        world.now += TimeDelta::seconds(1);
        let before = world.events.len();
        world.settle();
        let events = world.events[before..].iter().filter(|it| it.starts_with("Cluster")).cloned().collect::<Vec<_>>();
        let target = &world.status().clusters[0];
        (target.reachable, target.version.clone().unwrap_or_default(), target.last_transition_time, events)
    };
    let (connecting, ..) = observe(false, "Connecting", None);
    assert!(!connecting);
    let (reachable, version, since, events) = observe(true, "Reachable", Some("v1"));
    assert_eq!((reachable, version.as_str()), (true, "v1"));
    assert_eq!(events, ["ClusterReachable"]);
    // A restarted operator has no observations yet.
    assert_eq!(observe(false, "Connecting", None), (true, "v1".into(), since, vec![]));
    assert_eq!(observe(true, "Reachable", None), (true, "v1".into(), since, vec![]));
    assert_eq!(observe(true, "Reachable", Some("v2")), (true, "v2".into(), since, vec![]));
    let (reachable, version, later, events) = observe(false, "Unreachable", None);
    assert_eq!((reachable, version.as_str(), later > since), (false, "v2", true));
    assert_eq!(events, ["ClusterUnreachable"]);
}

#[test]
fn step_fails_if_cluster_stays_unreachable() {
    let mut world = World::new(spec("AfterSuccess", 1));
    world.clusters = [("hub-b".to_owned(), unreachable())].into();
    let status = world.run_for(TimeDelta::hours(8));
    assert_eq!((status.phase, status.cycles.transient_failures), (RunPhase::Failed, 1));
    world.check_failure("ClusterUnreachable");
}

/// The deletion of a namespace also deletes the Secrets in it.
#[test]
fn deleted_run_does_not_wait_for_deleted_credentials() {
    for (reason, seconds) in [("SecretNotFound", 60), ("Unreachable", 1_800)] {
        let mut world = World::new(json!({
            "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}], "cleanup": [patch("restore", "far")],
        }));
        world.settle();
        world.delete();
        world.clusters.insert("far".into(), ClusterObservation { reason: reason.into(), ..unreachable() });
        let deleted_at = world.now;
        world.run_for(HOUR);
        assert!(world.deleted, "{:#?}", world.status());
        let duration = (world.now - deleted_at).num_seconds();
        assert!((seconds / 4..=seconds).contains(&duration), "{reason}: deleted after {duration} s");
    }
}

#[test]
fn timeout_on_unreachable_cluster_does_not_blame_tested_system() {
    let mut spec = spec("Never", 1);
    spec["phases"] =
        json!([{"name": "p", "steps": [{"name": "new", "timeout": "45s", "pod": {"image": "x", "cluster": "hub-b"}}]}]);
    let mut world = World::new(spec).behavior("new", &[Behavior::Runs]);
    while world.created_pods.is_empty() {
        world.settle();
        world.advance_time();
    }
    world.clusters = [("hub-b".to_owned(), unreachable())].into();
    world.run_for(TimeDelta::hours(8));
    let reason = world.status().recent_cycles[0].reason.clone();
    assert!(reason.starts_with("ClusterUnreachable"), "{reason}");
    assert!(reason.contains("had not finished after 45s; cluster hub-b is unreachable: no answer"), "{reason}");
}

/// Returns a world with one step on the cluster `hub-b`. `phase` and `step` contain additional fields for the phase and the step.
fn world_with_remote_pod(phase: Value, step: Value) -> World {
    let step = merge(json!({"name": "say", "pod": {"image": "x", "cluster": "hub-b"}}), step);
    let clusters = json!([{"name": "hub-b", "kubeconfigSecretRef": {"name": "hub-b"}}]);
    World::new(json!({"clusters": clusters, "phases": [merge(json!({"name": "work", "steps": [step]}), phase)]}))
}

#[test]
fn step_that_waits_for_its_cluster_is_retried() {
    let mut world = world_with_remote_pod(json!({}), json!({"timeout": "5s", "retry": {"limit": 5, "backoff": "1s"}}));
    world.clusters.insert("hub-b".into(), unreachable());
    world.advance_seconds(14);
    let attempts: Vec<_> = world.step("say").previous_attempts.iter().map(|it| it.attempt).collect();
    assert_eq!(attempts, [1, 2]);
    world.clusters.insert("hub-b".into(), reachable());
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
}

#[test]
fn timeout_on_unreachable_or_replaced_cluster_is_infrastructure_error() {
    let timeout = || json!({"timeout": "10s"});
    for (phase, step, before, after) in [
        (timeout(), json!({}), unreachable(), unreachable()),
        (timeout(), json!({}), reachable(), unreachable()),
        (timeout(), json!({"timeout": "2s", "retry": {"limit": 1, "backoff": "1m"}}), unreachable(), unreachable()),
        (json!({}), timeout(), reachable_as("one"), reachable_as("other")),
    ] {
        let mut world = world_with_remote_pod(phase, step).behavior("say", &[Behavior::Runs]);
        world.clusters.insert("hub-b".into(), before);
        world.advance_seconds(5);
        world.clusters.insert("hub-b".into(), after);
        assert_eq!(world.run_for(HOUR).reason, "InfrastructureError");
        world.check_failure("ClusterUnreachable");
    }
}

#[test]
fn timeout_during_backoff_has_class_of_step_that_waits() {
    let load = json!({"name": "load", "background": true, "pod": {"image": "x", "cluster": "hub-b"}});
    let say = json!({"name": "say", "retry": {"limit": 1, "backoff": "1m"}, "pod": {"image": "x"}});
    let phase = json!({"timeout": "30s", "steps": [load, say]});
    let mut world =
        world_with_remote_pod(phase, json!({})).behavior("load", &[Behavior::Runs]).behavior("say", &[FAILS]);
    world.advance_seconds(20);
    world.clusters.insert("hub-b".into(), unreachable());
    world.run_for(HOUR);
    world.check_failure("Timeout: work: phase work did not finish within 30s; step say was still waiting");

    let phase = json!({"retry": {"limit": 1, "backoff": "1m"}});
    let mut world = world_with_remote_pod(phase, json!({"timeout": "2s"}));
    world.edit(json!({"cycleTimeout": "30s"}));
    world.clusters.insert("hub-b".into(), unreachable());
    world.run_for(HOUR);
    world.check_failure("ClusterUnreachable");
}

#[test]
fn finalizer_is_removed_after_pods_on_other_clusters() {
    let mut world = World::new(spec("AfterSuccess", 1)).behavior("old", &[Behavior::Runs]);
    world.advance_seconds(4);
    assert_eq!(world.pods.len(), 1);
    let old = world.pods.values().next().unwrap().clone();
    world.delete();
    world.clusters = [("hub-b".to_owned(), ClusterObservation { pods_unknown: true, ..unreachable() })].into();
    world.run_for(TimeDelta::minutes(9));
    assert!(!world.deleted, "hub-b may still have pods");
    let late = Pod { cluster: Some("hub-b".into()), ..old };
    world.pods.insert(pod_name(&late.key), late);
    world.clusters.insert("hub-b".into(), reachable());
    world.now += TimeDelta::seconds(1);
    world.settle();
    assert!(world.deleted && world.pods.is_empty());
}

#[test]
fn finalizer_is_removed_if_cluster_stays_unreachable() {
    let mut world = World::new(spec("AfterSuccess", 1));
    world.settle();
    world.clusters = [("hub-b".to_owned(), ClusterObservation { pods_unknown: true, ..unreachable() })].into();
    world.delete();
    for _ in 0..120 {
        world.settle();
        world.now += TimeDelta::minutes(1);
    }
    assert!(world.deleted, "L3: {:#?}", world.status());
}

#[test]
fn unknown_cluster_names_are_rejected() {
    let refused = |change: Value, path: &str, problem: &str| {
        let mut whole = spec("AfterSuccess", 1);
        whole.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        let error = parse(whole).unwrap_err();
        assert_eq!(error.path, path, "{error}");
        assert!(error.problem.contains(problem), "{error}");
    };
    refused(
        json!({"setup": [patch("x", "hub-c")]}),
        "spec.setup[0].patch.cluster",
        "hub-c is neither a role nor a cluster",
    );
    refused(
        json!({"roles": {"primary": "hub-a", "secondary": "hub-x"}}),
        "spec.roles.secondary",
        "cluster hub-x is not in spec.clusters",
    );
    refused(json!({"roles": {"hub-a": "hub-a"}}), "spec.roles.hub-a", "must not have the name of a cluster");
    let one = json!({"roles": {"primary": "hub-a", "secondary": "hub-a"}, "roleSwapPolicy": "AfterSuccess"});
    refused(one, "spec.roles", "exactly two");
    let unknown = |text: &str| json!({"setup": [{"name": "x", "pod": {"image": text}}]});
    let known = "(available: primary, secondary)";
    refused(
        unknown("${roles.third}"),
        "spec.setup[0].pod.image",
        &format!("roles.third: no such role in spec.roles {known}"),
    );
    refused(unknown("${clusters.third.version}"), "spec.setup[0].pod.image", "(available: hub-a, hub-b)");
    for name in ["Primary", "-a", "a-", "a_b", "", &"a".repeat(41)] {
        let path = format!("spec.roles.{name}");
        refused(json!({"roles": {name: "hub-a"}}), &path, "at most 40 lowercase letters");
    }
    let mut whole = spec("Never", 1);
    whole["roles"] = json!({"0-primary": "hub-a", "a".repeat(40): "hub-b"});
    whole["setup"] = json!([{"name": "x", "pod": {"image": "${clusters['hub-a'].version}"}}]);
    whole["phases"] = json!([{"name": "p", "steps": [patch("x", "0-primary")]}]);
    whole["cleanup"] = json!([]);
    parse(whole).unwrap();
}

#[test]
fn swapping_role_can_resolve_to_both_clusters() {
    let targets = |rotate: &str| parse(spec(rotate, 1)).unwrap().clusters;
    let (fixed, swapping) = (targets("Never"), targets("AfterSuccess"));
    assert_eq!(fixed.possible_clusters("secondary"), ["hub-b"]);
    assert_eq!(swapping.possible_clusters("secondary"), ["hub-a", "hub-b"]);
    assert_eq!(swapping.possible_clusters_or_default(Some("hub-a")), ["hub-a"]);
    assert_eq!(swapping.possible_clusters_or_default(None), [""], "the operator's cluster");
    assert!(swapping.possible_clusters("hub-c").is_empty());
    assert_eq!(swapping.secret_ref("hub-b").unwrap().name, "hub-b");
    assert!(swapping.secret_ref("hub-a").is_none());
}

#[test]
fn failure_rules_classify_failures_for_retries_and_counters() {
    let rules = json!([{"when": "failure.exitCode == 1", "class": "Transient"}]);
    for (rules, behaviors, failed, transient) in [
        (json!([]), &[FAILS, SUCCEEDS][..], 1, 0),
        // The step is retried.
        (rules.clone(), &[FAILS, SUCCEEDS], 0, 0),
        (rules, &[FAILS, FAILS, SUCCEEDS], 1, 1),
    ] {
        let mut spec = spec_with_pod(
            "flaky",
            json!({"retry": {"limit": 1, "backoff": "1s", "when": "failure.class == 'Transient'"}}),
        );
        (spec["failureRules"], spec["cycles"]) = (rules, json!(2));
        let status = World::new(spec).behavior("flaky", behaviors).run_for(HOUR);
        assert_eq!((status.cycles.failed, status.cycles.transient_failures), (failed, transient));
        let rate = "; 1.000 (0.000-1.000) without 1 transient";
        assert_eq!(status.success_rate.ends_with(rate), transient > 0, "{}", status.success_rate);
    }
}

/// The injection object is created and deleted on the operator's cluster, even if its target is on another cluster.
#[test]
fn injection_object_stays_on_operator_cluster() {
    let mut spec = spec("AfterSuccess", 2);
    spec["phases"][1]["steps"]
        .as_array_mut()
        .unwrap()
        .push(json!({"name": "fault", "inject": {"cluster": "secondary", "template": {}}}));
    let mut world = World::new(spec);
    assert_eq!(world.run_for(HOUR).cycles.succeeded, 2);
    assert_eq!(clusters_of(&world, "fault"), ["hub-b", "hub-a"]);
    let objects: Vec<&String> = world.deleted_objects.iter().filter(|name| name.contains("FailureInjection")).collect();
    assert!(objects.iter().all(|name| !name.contains(" on ")), "{objects:?}");
    assert_eq!(objects.len(), 2);
}

/// The cluster of an injection is validated before the run starts.
#[test]
fn injection_with_unknown_cluster_is_rejected() {
    let mut spec = spec("Never", 1);
    spec["injections"] = json!([{"name": "fault", "phase": "activate", "cluster": "tertiary", "template": {}}]);
    let error = parse(spec.clone()).unwrap_err().to_string();
    assert!(error.contains("tertiary is neither a role nor a cluster"), "{error}");
    spec["injections"][0]["cluster"] = json!("primary");
    parse(spec).unwrap();
}

/// Executes the run until its cleanup has started, and then applies `change`. The run has a tracked object on hub-b.
fn run_until_cleanup(change: impl FnOnce(&mut World)) -> World {
    let mut spec = spec("Never", 1);
    spec["phases"][1]["steps"][0]["apply"]["deleteAfter"] = json!("Run");
    spec["cleanup"] = json!([{"name": "rest", "sleep": {"duration": "10s"}}]);
    let mut world = World::new(spec);
    world.clusters = [("hub-a".to_owned(), reachable()), ("hub-b".to_owned(), reachable_as("uid:1,endpoint:a"))].into();
    while world.advance_seconds(0).phase != RunPhase::CleaningUp {
        world.now += TimeDelta::seconds(1);
    }
    let object = &world.status().tracked_objects[0];
    assert_eq!((object.cluster_id.as_str(), object.secret.as_str()), ("uid:1,endpoint:a", "hub-b/kubeconfig"));
    change(&mut world);
    world
}

fn reachable_as(cluster: &str) -> ClusterObservation {
    ClusterObservation { cluster_id: cluster.into(), secret: "hub-b/kubeconfig".into(), ..reachable() }
}

#[test]
fn object_is_deleted_when_its_cluster_returns() {
    let mut world = run_until_cleanup(|world| drop(world.clusters.insert("hub-b".into(), unreachable())));
    let status = world.advance_seconds(300);
    assert_eq!((status.phase, status.tracked_objects.len()), (RunPhase::CleaningUp, 1));
    world.clusters.insert("hub-b".into(), reachable_as("uid:1"));
    assert!(world.advance_seconds(0).tracked_objects.is_empty());
    assert!(!world.warnings.contains(&"ObjectDeletionFailed".to_owned()), "{:?}", world.events);
}

#[test]
fn object_on_replaced_cluster_is_reported_as_left_behind() {
    let mut world = run_until_cleanup(|world| drop(world.clusters.insert("hub-b".into(), reachable_as("uid:2"))));
    let tracked = world.advance_seconds(14 * 60).tracked_objects.len();
    assert_eq!(tracked, 1, "the previous cluster may become reachable again");
    assert!(world.warnings.contains(&"ClusterChanged".to_owned()), "{:?}", world.events);
    assert!(!world.warnings.contains(&"ObjectDeletionFailed".to_owned()));
    assert!(world.advance_seconds(90).phase.is_final());
    assert!(world.warnings.contains(&"ObjectDeletionFailed".to_owned()) && world.deleted_objects.is_empty());
}

#[test]
fn message_names_object_whose_deletion_takes_long() {
    let mut world = run_until_cleanup(|world| drop(world.clusters.insert("hub-b".into(), unreachable())));
    let name = object_key(&world.status().tracked_objects[0]);
    world.deletion_errors.insert(name, "no answer".into());
    world.settle();
    assert!(!world.status().message.contains("Deleting"), "most deletions take a moment");
    let message = world.advance_seconds(30).message;
    assert!(message.contains("Deleting ConfigMap ns/restore on cluster hub-b since "), "{message}");
    assert!(message.ends_with(": no answer"), "{message}");
}

#[test]
fn message_names_unreachable_cluster_of_running_step() {
    let mut world = World::new(json!({
        "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
        "phases": [{"name": "work", "steps": [{"name": "load", "pod": {"image": "x", "cluster": "far"}}]}],
    }))
    .behavior("load", &[Behavior::Runs]);
    world.clusters.insert("far".into(), reachable());
    assert!(!world.advance_seconds(5).message.contains("observed"));
    world.clusters.insert("far".into(), unreachable());
    let message = world.advance_seconds(1).message;
    assert_eq!(message, "Step load can't be observed, because cluster far is unreachable: no answer");
}

#[test]
fn rejected_credentials_fail_started_step() {
    let mut world = starting_step(&patch("change", "far"));
    // The API server rejects the request of the step, and then the check of the cluster.
    world.step_observations.insert(world.live_step(), StepObservation::Absent);
    let message = "the API server rejects the credentials";
    world.clusters.insert("far".into(), ClusterObservation { message: message.into(), ..unreachable() });
    assert!(world.advance_seconds(1).message.contains(message), "{}", world.status().message);
    world.run_for(HOUR);
    let cause = format!("work: step change: had not finished after 30m; cluster far is unreachable: {message}");
    world.check_failure(&format!("{}: {cause}", "ClusterUnreachable"));
}

/// Returns a run whose `wait` step on another cluster has just exceeded the timeout of the step or of its phase.
fn overdue_wait(step_timeout: &str, phase_timeout: &str) -> World {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "x"});
    let wait = json!({"cluster": "far", "objectRef": object, "successCondition": "object != null"});
    let steps = json!([{"name": "wait", "timeout": step_timeout, "wait": wait}]);
    let mut world = World::new(json!({
        "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
        "phases": [{"name": "work", "timeout": phase_timeout, "steps": steps}],
    }));
    world.clusters.insert("far".into(), ClusterObservation { checked_at: Some(world.now), ..reachable() });
    while world.status().current_section.is_none() {
        world.reconcile_until_crash(1);
    }
    world.step_observations.insert(world.live_step(), StepObservation::Running { since: None, message: String::new() });
    world.settle();
    world.advance_seconds(6);
    assert!(world.next_decision().effects.contains(&Effect::CheckCluster("far".into())));
    world
}

#[test]
fn timeout_on_cluster_that_hangs_is_not_blamed_on_system() {
    for (step_timeout, phase_timeout) in [("5s", "1m"), ("1m", "5s")] {
        for (check, expected) in [(reachable(), "Timeout"), (unreachable(), "ClusterUnreachable")] {
            let mut world = overdue_wait(step_timeout, phase_timeout);
            world.clusters.insert("far".into(), ClusterObservation { checked_at: Some(world.now), ..check });
            let message = world.run_for(HOUR).message;
            assert!(message.contains(&format!("{expected}: work: ")), "{message}");
        }
    }
}

#[test]
fn timeout_waits_for_watches_after_outage() {
    let mut world = overdue_wait("5s", "1m");
    let (checked_at, outage) = (Some(world.now), Some(world.now - TimeDelta::seconds(6)..world.now));
    world
        .clusters
        .insert("far".into(), ClusterObservation { checked_at, outages: outage.into_iter().collect(), ..reachable() });
    assert_eq!(world.advance_seconds(9).cycles.failed, 0);
    assert_eq!(world.advance_seconds(1).cycles.failed, 1);
}

#[test]
fn background_step_is_not_stopped_until_its_cluster_returns() {
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap"});
    let resource = json!({"cluster": "far", "manifest": manifest, "successCondition": "false"});
    let steps = json!([
        {"name": "load", "background": true, "timeout": "10m", "resource": resource},
        {"name": "pause", "sleep": {"duration": "5s"}},
    ]);
    for (returns, expected) in [(true, "ConditionFailed"), (false, "ClusterUnreachable")] {
        let mut world = World::new(json!({
            "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
            "phases": [{"name": "work", "steps": steps}],
        }));
        while world.status().current_section.is_none() {
            world.reconcile_until_crash(1);
        }
        let (load, cut_at) = (world.live_step(), world.now);
        world.step_observations.insert(load.clone(), StepObservation::Running { since: None, message: String::new() });
        world.settle();
        world.clusters.insert("far".into(), unreachable());
        world.advance_seconds(60);
        if returns {
            world.clusters.insert(
                "far".into(),
                ClusterObservation { outages: [cut_at..world.now].into_iter().collect(), ..reachable() },
            );
            world.outdated_steps.push(load.clone());
            world.advance_seconds(60);
            assert_eq!(world.step("load").state, StepState::Active, "the watch can still have the old object");
            world.finish_step(load, StepResult::failed(expected, ""));
        }
        let message = world.run_for(HOUR).message;
        assert!(message.contains(&format!("{expected}: work: ")), "{message}");
    }
}

#[test]
fn timeout_waits_for_slow_list() {
    let wait = json!({"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "a"}, "successCondition": "true"});
    for (catches_up, expected) in [(true, "1 of 1 cycles succeeded"), (false, "ClusterUnreachable: work: ")] {
        let steps = json!([{"name": "ready", "timeout": "10s", "wait": wait}]);
        let mut world = World::new(json!({"phases": [{"name": "work", "steps": steps}]}));
        while world.status().current_section.is_none() {
            world.reconcile_until_crash(1);
        }
        let step = world.live_step();
        world.step_observations.insert(step.clone(), StepObservation::Running { since: None, message: String::new() });
        world.outdated_steps.push(step.clone());
        world.advance_seconds(60);
        assert_eq!(world.step("ready").state, StepState::Active);
        if catches_up {
            world.finish_step(step, StepResult::succeeded());
        }
        let message = world.run_for(HOUR).message;
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn outage_that_delays_result_is_cause_of_timeout() {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a"});
    let step = json!({"name": "ready", "wait": {"cluster": "far", "objectRef": object, "successCondition": "true"}});
    for (phase_timeout, cycle_timeout) in [("10s", "1h"), ("1h", "10s")] {
        let mut world = World::new(json!({
            "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}], "cycleTimeout": cycle_timeout,
            "phases": [{"name": "work", "timeout": phase_timeout, "steps": [step]}],
        }));
        while world.status().current_section.is_none() {
            world.reconcile_until_crash(1);
        }
        let (step, outage) = (world.live_step(), Some(world.now..world.now + TimeDelta::seconds(5)));
        world.step_observations.insert(step.clone(), StepObservation::Running { since: None, message: String::new() });
        world
            .clusters
            .insert("far".into(), ClusterObservation { outages: outage.into_iter().collect(), ..reachable() });
        world.settle();
        world.outdated_steps.push(step.clone());
        world.advance_seconds(40);
        world.outdated_steps.clear();
        world.finish_step(step, StepResult::succeeded());
        let message = world.run_for(HOUR).message;
        assert!(message.contains("ClusterUnreachable"), "{message}");
    }
}

fn behavior() -> impl Strategy<Value = Behavior> {
    prop_oneof![
        5 => Just(SUCCEEDS),
        1 => Just(Behavior::Fails(TimeDelta::seconds(1), 1)),
    ]
}

proptest! {
    #![proptest_config(sample(50))]

    /// Crashes, unreachable clusters and storage errors do not affect the number of swaps.
    #[test]
    fn roles_never_swap_twice_for_one_cycle(
        rotate in prop_oneof![Just("Never"), Just("AfterSuccess"), Just("AfterEveryCycle")],
        old in proptest::collection::vec(behavior(), 1..5),
        new in proptest::collection::vec(behavior(), 1..5),
        events in proptest::collection::vec(event(), 0..150),
    ) {
        let mut world = World::new(spec(rotate, 4)).behavior("old", &old).behavior("new", &new);
        for event in &events {
            apply(&mut world, event);
        }
        let status = run_undisturbed(&mut world);
        prop_assert!(status.phase.is_final());
        let swaps = world.outcomes.values().filter(|outcome| match rotate {
            "AfterSuccess" => **outcome == Outcome::Succeeded,
            "AfterEveryCycle" => **outcome != Outcome::Inconclusive,
            _ => false,
        }).count();
        prop_assert_eq!(status.role_swaps as usize, swaps);
        let first = if swaps % 2 == 0 { "hub-a" } else { "hub-b" };
        prop_assert_eq!(&status.roles["primary"], first);
        prop_assert!(world.pods.is_empty());
    }
}

#[test]
fn timeout_while_background_step_stops_on_unreachable_cluster_names_cluster() {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a"});
    let wait = json!({"wait": {"cluster": "hub-b", "objectRef": object, "successCondition": "false"}});
    for action in [json!({"inject": {"cluster": "hub-b", "template": {}}}), wait] {
        let load = merge(json!({"name": "load", "background": true}), action);
        let steps = json!([load, {"name": "rest", "sleep": {"duration": "5s"}}]);
        let mut world = world_with_remote_pod(json!({"timeout": "20s", "steps": steps}), json!({}));
        while world.started_steps.is_empty() {
            let decision = world.next_decision();
            world.perform_decision(decision, usize::MAX);
        }
        let active = StepObservation::Running { since: Some(world.now), message: String::new() };
        world.step_observations.insert(world.started_steps[0].0.clone(), active);
        world.advance_seconds(2);
        world.clusters.insert("hub-b".into(), unreachable());
        let reason = world.run_for(HOUR).recent_cycles.remove(0).reason;
        assert!(reason.starts_with("ClusterUnreachable"), "{reason}");
    }
}

#[test]
fn short_hang_of_cluster_counts_as_outage_of_waiting_phase() {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a"});
    let steps = json!([{"name": "ready", "wait": {"cluster": "far", "objectRef": object, "successCondition": "true"}}]);
    let mut world = World::new(json!({
        "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
        "phases": [{"name": "work", "steps": steps}],
    }));
    while world.status().current_section.is_none() {
        world.reconcile_until_crash(1);
    }
    let (step, started_at) = (world.live_step(), world.now);
    world.step_observations.insert(step, StepObservation::Running { since: None, message: String::new() });
    world.advance_seconds(12);
    for (end, expected) in [(started_at, false), (world.now, true)] {
        world.clusters.insert(
            "far".into(),
            ClusterObservation { outages: [started_at..end].into_iter().collect(), ..reachable() },
        );
        world.settle();
        assert_eq!(world.has_outage_in_phase(&world.observe()), expected);
    }
}

/// Returns a run that has recorded the first attempt of a step on another cluster.
fn starting_step(step: &Value) -> World {
    let mut world = World::new(json!({
        "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
        "phases": [{"name": "work", "steps": [step]}],
    }));
    world.clusters.insert("far".into(), ClusterObservation { cluster_id: "old".into(), ..reachable() });
    while world.status().current_section.is_none() {
        world.reconcile_until_crash(1);
    }
    world
}

#[test]
fn failed_requests_to_reachable_cluster_are_infrastructure_failure() {
    let pod = json!({"name": "s", "pod": {"image": "x", "cluster": "far"}});
    for (step, expected) in [(patch("s", "far"), "ClusterUnreachable"), (pod, "InfrastructureError")] {
        let mut world = starting_step(&step);
        for _ in 0..40 {
            for (key, _) in world::live_attempts(&world.status()) {
                world.step_observations.insert(key, StepObservation::RequestFailed { message: "no writes".into() });
            }
            world.run.status = Some(world.next_decision().status);
            assert!(world.step("s").message.ends_with("no writes"), "{:?}", world.step("s"));
            world.now += TimeDelta::minutes(1);
        }
        assert_eq!((world.step("s").state, &*world.step("s").reason), (StepState::Failed, expected));
    }
}

#[test]
fn step_that_could_not_start_uses_replacement_of_its_cluster() {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "x"});
    let wait = json!({"name": "s", "wait": {"cluster": "far", "objectRef": object, "successCondition": "true"}});
    for (step, observation, expected) in [
        (patch("s", "far"), StepObservation::RequestFailed { message: "connection refused".into() }, "new"),
        (wait, StepObservation::Unknown, "new"),
        // The request is still in progress.
        (patch("s", "far"), StepObservation::Unknown, "old"),
    ] {
        let mut world = starting_step(&step);
        world.step_observations.insert(world.live_step(), observation);
        world.clusters.insert("far".into(), ClusterObservation { cluster_id: "new".into(), ..reachable() });
        world.run.status = Some(world.next_decision().status);
        assert_eq!(world.step("s").cluster_id, expected, "{step}");
    }
}

#[test]
fn aborted_run_waits_for_revert_on_unreachable_cluster() {
    let mut world = starting_step(&json!({"name": "s", "inject": {"cluster": "far", "template": {}}}));
    world.blocks_deletions = true;
    let connected = world.clusters.insert("far".into(), unreachable()).unwrap();
    world.finish_step(world.live_step(), StepResult::failed("StopTimeout", ""));
    world.edit(json!({"abort": true}));
    assert!(!world.advance_seconds(600).phase.is_final());
    world.clusters.insert("far".into(), connected);
    assert!(!world.advance_seconds(5).phase.is_final());
    world.blocks_deletions = false;
    assert!(world.run_for(HOUR).unreverted_injections.is_empty());
}

#[test]
fn short_wait_for_cluster_is_outage() {
    let sleep = |name| json!({"name": name, "sleep": {"duration": "10s"}});
    let mut world = World::new(json!({
        "clusters": [{"name": "far", "kubeconfigSecretRef": {"name": "far"}}],
        "phases": [{"name": "work", "steps": [sleep("before"), patch("s", "far"), sleep("after")]}],
    }));
    let outages = [world.now + TimeDelta::seconds(5)..world.now + TimeDelta::seconds(12)].into_iter().collect();
    for (cluster, seconds) in [(reachable(), 5), (unreachable(), 7), (ClusterObservation { outages, ..reachable() }, 1)]
    {
        world.clusters.insert("far".into(), cluster);
        world.advance_seconds(seconds);
    }
    assert!(world.has_outage_in_phase(&world.observe()));
}
