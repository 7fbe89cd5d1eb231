//! Outages of single dependencies, and the command lines that were written before them.

use super::*;

fn plan(workload: &Workload, faults: &str, duration: Option<&str>) -> Soak {
    let options = TestOptions {
        faults: list(faults),
        duration: duration.map(|it| it.parse().unwrap()),
        ..TestOptions::default()
    };
    let soak = Soak::new(workload, &options, &test()).unwrap();
    Plan::parse(&soak.spec).unwrap();
    soak
}

/// Returns the templates of the outages.
fn outages(soak: &Soak) -> Vec<Value> {
    let steps = soak.spec.phases.iter().filter(|phase| phase.name == "outages").flat_map(|phase| &phase.steps);
    steps.filter_map(|step| Some(step.body.inject.as_ref()?.template.clone())).step_by(2).collect()
}

#[test]
fn outage_lasts_until_slowest_probe_reacts() {
    for (probe, expected) in [
        (json!({}), "31s"),
        (json!({"periodSeconds": 2}), "30s"),
        (json!({"failureThreshold": 4, "timeoutSeconds": 5}), "45s"),
        (json!({"periodSeconds": 60}), "1m"),
    ] {
        let mut workload = shop();
        let container = &mut workload.pods.template.spec.as_mut().unwrap().containers[0];
        container.readiness_probe.as_mut().unwrap().period_seconds = Some(1);
        container.liveness_probe = Some(typed(probe));
        let expected = format!("${{has(steps.stall.outputs.dependency1Idle) ? '1m10s' : '{expected}'}}");
        assert_eq!(outages(&plan(&workload, "all", None))[0]["recovery"]["minDuration"], expected);
    }
}

#[test]
fn list_without_outage_still_looks_for_requests_that_hang() {
    for faults in ["all,-outage", "stall,reset,dead-connections"] {
        let soak = plan(&shop(), faults, None);
        assert!(soak.plan.left_out.is_empty());
        assert!(soak.manifest.contains("examine: true") && soak.manifest.contains("countTraffic: true"));
    }
}

#[test]
fn outages_need_fault_that_finds_dependencies() {
    assert!(outages(&plan(&shop(), "all,-stall", None))[0].to_string().contains("steps.reset.outputs"));
    let soak = plan(&shop(), "outage,kill", None);
    assert_eq!(soak.plan.faults, ["reset", "outage", "kill"]);
    assert!(refusal(&shop(), &with_faults("all,-stall,-reset", None)).ends_with("--faults all,-stall,-reset,-outage"));
}

#[test]
fn ignored_warning_is_no_name_of_leak() {
    let options =
        TestOptions { ignore: list("hung-requests,growing-queue/db:1,github.com/a"), ..TestOptions::default() };
    let spec = Soak::new(&shop(), &options, &test()).unwrap().spec;
    assert_eq!(spec.criteria.ignore, ["hung-requests", "growing-queue/db:1"]);
    assert_eq!(spec.monitors.iter().find_map(|it| it.pod_leaks.as_ref()).unwrap().ignore, ["github.com/a"]);
}

#[test]
fn test_keeps_weaknesses_for_its_findings() {
    let mut workload = shop();
    assert!(plan(&workload, "all", None).plan.suspects.is_empty());
    workload.pods.template.spec.as_mut().unwrap().containers[0].lifecycle = None;
    let soak = plan(&workload, "all", None);
    assert!(
        soak.plan.suspects["restart"][0].describe().contains("preStop") && !soak.hints.concat().contains("preStop")
    );
}

fn add_http_load_balancer(workload: &mut Workload) {
    let service = &mut workload.services[2];
    service.spec.as_mut().unwrap().type_ = Some("LoadBalancer".into());
    service.metadata.annotations = Some([("backend-protocol".into(), "http".into())].into());
}

#[test]
fn only_lifecycle_adds_its_measurements_and_fills_pools_before_restart() {
    let has_parts = |workload: &Workload, faults| {
        let spec = plan(workload, faults, None).spec;
        let search = spec.monitors.iter().find_map(|it| it.pod_leaks.as_ref()?.lifecycle.as_ref());
        let before_restart = spec.phases.iter().take_while(|phase| phase.name != "restart");
        (
            search.is_some(),
            search.is_some_and(|it| it.keep_alive.is_some()),
            before_restart.into_iter().any(|phase| phase.name == "fill-pools"),
        )
    };
    let mut workload = shop();
    assert_eq!(has_parts(&workload, "all"), (true, false, true));
    add_http_load_balancer(&mut workload);
    assert_eq!(has_parts(&workload, "all,-burst"), (true, true, false));
    for faults in ["all,-lifecycle", "burst,restart"] {
        assert_eq!(has_parts(&workload, faults), (false, false, false));
    }
}

#[test]
fn forbidden_routes_are_gap_unless_load_balancer_is_known() {
    let mut workload = shop();
    workload.routes.forbidden = vec!["httproutes.gateway.networking.k8s.io".into()];
    let gap = plan(&workload, "all", None).plan.left_out.remove(0);
    assert!(gap.part == "the keep-alive timeout" && gap.fix.contains("list httproutes."), "{gap:?}");
    assert_eq!(plan(&workload, "all,-lifecycle", None).plan.left_out, []);
    add_http_load_balancer(&mut workload);
    let gaps = plan(&workload, "all", None).plan.left_out;
    assert!(gaps.iter().all(|it| it.part != gap.part), "{gaps:?}");
}
