//! Order and times of the parts of short and long tests.

use super::*;
use soak_api::{Duration, findings::ExperimentKind, status::test_plan::PartKind};
use soak_expr::{Condition, Scope, VariableNames, render_text};

fn plan(workload: &Workload, faults: &str, duration: Option<&str>) -> Soak {
    let soak = Soak::new(workload, &with_faults(faults, duration), &test()).unwrap();
    Plan::parse(&soak.spec).unwrap();
    soak
}

fn step(soak: &Soak, name: &str) -> Value {
    json!(soak.spec.phases.iter().flat_map(|phase| &phase.steps).find(|step| step.name == name).unwrap())
}

fn seconds(text: &str) -> u64 {
    text.parse::<Duration>().unwrap().as_std().as_secs()
}

/// Returns the second of its cycle at which a `sleep` step ends, for a service with some dependencies.
fn end_of(soak: &Soak, name: &str, dependencies: u64) -> u64 {
    let names = VariableNames::new(["steps", "elapsedSeconds"]);
    let until = Condition::parse(step(soak, name)["sleep"]["until"].as_str().unwrap(), &names).unwrap();
    let has_ended = |second: &u64| until.evaluate(&scope(dependencies).with("elapsedSeconds", json!(second))).unwrap();
    (0..).step_by(5).find(has_ended).unwrap()
}

fn scope(dependencies: u64) -> Scope {
    let outputs = if dependencies == 0 { json!({}) } else { json!({"dependencyCount": dependencies}) };
    Scope::new().with("steps", json!({"stall": {"outputs": outputs}}))
}

#[test]
fn no_fault_breaks_connection_of_oldest_pod_before_second_330() {
    let mut single = shop();
    single.pods.replicas = 1;
    let indirect = Workload { services: Vec::new(), ..shop() };
    let uninspected = Workload { inspection_obstacle: Some("denied".into()), ..shop() };
    let waiting = [single, uninspected, with_script(Tool::K6, "load.js"), indirect];
    for (workload, is_spared) in waiting.iter().map(|it| (it, false)).chain([(&shop(), true)]) {
        let soak = plan(workload, "all", None);
        let has_rest = soak.spec.phases.iter().any(|phase| phase.name == "rest");
        let calm = if has_rest { "rest" } else { "serve" };
        let early = soak.spec.phases.iter().take_while(|phase| phase.name != calm).flat_map(|phase| &phase.steps);
        let faults = early.filter_map(|step| Some(&step.body.inject.as_ref()?.template));
        let of_network: Vec<&Value> = faults.filter(|template| template["network"].is_object()).collect();
        assert_eq!(of_network.len(), if is_spared { 3 } else { 0 });
        assert!(of_network.iter().all(|it| it["target"]["skip"] == 1 && it["target"]["count"] == 3));
        let end = if has_rest {
            end_of(&soak, calm, 1)
        } else {
            seconds(step(&soak, calm)["sleep"]["duration"].as_str().unwrap())
        };
        assert_eq!(end, 330);
    }
}

/// Returns the durations of the stalls that the oldest pod gets too, whatever it calls.
fn stalls_of_all_pods(workload: &Workload, options: &TestOptions) -> Value {
    let phases = Soak::new(workload, options, &test()).unwrap().spec.phases;
    let phases = phases.iter().filter(|phase| phase.when.as_ref().is_none_or(|it| !it.contains("spared")));
    let templates = phases.flat_map(|phase| &phase.steps).filter_map(|step| Some(&step.body.inject.as_ref()?.template));
    let stalls = templates.filter(|it| it["network"]["connections"] == "Stall" && it["recovery"]["examine"].is_null());
    stalls.filter(|it| it["target"]["skip"].is_null()).map(|it| it["duration"].clone()).collect()
}

/// The retries of one pod alone may not keep a dependency overloaded.
#[test]
fn all_pods_stall_together_once_and_with_writes_three_more_times() {
    let mut single = shop();
    single.pods.replicas = 1;
    let (write, body) = (Some("POST /notes".into()), Some(r#"{"text": "{token}"}"#.into()));
    let with_writes = TestOptions { write, body, ..TestOptions::default() };
    for workload in [shop(), single] {
        assert_eq!(stalls_of_all_pods(&workload, &TestOptions::default()), json!(["15s"]));
        assert_eq!(stalls_of_all_pods(&workload, &with_writes), json!(["15s", "3s", "3s", "3s"]));
        assert_eq!(stalls_of_all_pods(&workload, &with_faults("all,-stall", None)), json!([]));
    }
}

#[test]
fn repeat_of_each_fault_is_planned_for_at_most_three_minutes() {
    let parts = plan(&shop(), "all", None).plan.parts;
    for part in parts.iter().filter(|part| matches!(part.kind, PartKind::Experiment(_))) {
        assert!(seconds(part.repeat.rsplit(' ').next().unwrap()) <= 180, "{part:?}");
    }
}

#[test]
fn longer_duration_gives_more_rounds_within_limit_of_containers() {
    let with_helpers = Workload { network_mode: NetworkMode::Node, ..shop() };
    for (workload, expected) in [(shop(), [1, 2, 3, 5]), (with_helpers, [1, 2, 3, 10])] {
        let rounds = |duration| plan(&workload, "all", Some(duration)).spec.cycles.unwrap();
        assert_eq!(["8m", "20m", "1h", "720h"].map(rounds), expected);
    }
    let error = refusal(&shop(), &with_faults("all", Some("5m")));
    assert!(error.contains("--duration: must be at least 8m for these faults"), "{error}");
}

#[test]
fn outages_and_idle_time_of_long_test_take_at_most_half_and_leave_rest_to_leaks() {
    for (duration, idle) in [("1h", "12m"), ("8h", "20m")] {
        let soak = plan(&shop(), "all", Some(duration));
        assert_eq!(step(&soak, "idle-connections")["inject"]["template"]["recovery"]["pause"], idle);
        let outage = &step(&soak, "outage-1")["inject"]["template"];
        assert_eq!(outage["recovery"]["timeout"], "6m");
        for dependencies in 1..=8 {
            let each = seconds(&render_text(outage["duration"].as_str().unwrap(), &scope(dependencies)).unwrap());
            let broken = dependencies * each + seconds(idle);
            assert!((115..=600).contains(&each) && 2 * broken <= seconds(duration), "{duration}: {each}");
            let earlier_rounds = u64::from(soak.spec.cycles.unwrap() - 1) * end_of(&soak, "rest", dependencies);
            let unused = seconds(duration) - earlier_rounds - end_of(&soak, "spare-time", dependencies) - broken;
            assert!(unused < 300, "{duration} with {dependencies}: {unused}");
        }
        assert!(end_of(&soak, "spare-time", 0) >= end_of(&soak, "spare-time", 1) + 595);
    }
}

#[test]
fn only_long_test_varies_its_load_idles_and_restarts_several_times() {
    let idle = PartKind::Experiment(ExperimentKind::IdleConnections);
    let describe = |soak: Soak| {
        let restarts = soak.spec.phases.iter().flat_map(|phase| &phase.steps).filter(|it| it.body.patch.is_some());
        let stages = &soak.spec.loads[0].spec.stages;
        assert!(soak.plan.left_out.is_empty() && stages.iter().all(|stage| Some(stage.rate) <= soak.plan.rate));
        (stages.len(), soak.plan.part(idle).is_some(), restarts.count(), soak.plan.timeline.len())
    };
    assert_eq!(describe(plan(&shop(), "all", Some("59m"))), (0, false, 1, 0));
    assert_eq!(describe(plan(&shop(), "all", Some("1h"))), (9, true, 3, 5));
    assert_eq!(describe(plan(&shop(), "idle-connections", None)), (0, true, 0, 0));
    let hints = plan(&shop(), "all", Some("1h")).hints.join("\n");
    assert!(hints.contains("0:27  leaks are decided, down to 14.3 MiB of heap per hour"), "{hints}");
}

#[test]
fn idle_time_needs_requests_that_meet_connections_of_application() {
    let meshed = Workload { proxy: Some("istio-proxy".into()), ..shop() };
    for workload in [meshed, Workload { services: Vec::new(), ..shop() }] {
        let plan = plan(&workload, "all", Some("1h")).plan;
        assert!(plan.left_out.iter().any(|it| it.part == "the idle time"), "{:?}", plan.left_out);
    }
}
