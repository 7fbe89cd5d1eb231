//! A test has each main part, knows that it doesn't apply, or doesn't start.

use super::*;

fn plan(workload: &Workload, options: &TestOptions) -> Result<TestPlan, String> {
    Soak::new(workload, options, &test()).map(|soak| soak.plan).map_err(|refusal| refusal.to_string())
}

/// Returns the value of the option at the end of a refusal.
fn printed<'a>(refusal: &'a str, option: &str) -> &'a str {
    refusal.rsplit_once(&format!("{option} ")).unwrap_or_else(|| panic!("{refusal}")).1.split(' ').next().unwrap()
}

#[test]
fn load_that_cant_run_is_refused_and_printed_option_works() {
    let two_ports = serving(&json!([{"port": 7_001, "name": "one"}, {"port": 7_002, "name": "two"}]));
    let refused_pod = Workload { admitted_worker: Some(Err("a policy needs a label".into())), ..shop() };
    for (workload, fix) in [(two_ports, "7001 (one), 7002 (two) with --port"), (refused_pod, "a policy needs a label")]
    {
        let refusal = plan(&workload, &TestOptions::default()).unwrap_err();
        assert!(refusal.contains(fix), "{refusal}");
        let options = TestOptions { rate: printed(&refusal, "--rate").parse().ok(), ..TestOptions::default() };
        assert_eq!(plan(&workload, &options).unwrap().left_out, [], "what the user excludes is no gap");
    }
}

#[test]
fn network_faults_that_cant_run_are_refused_and_printed_options_work() {
    let denied = Workload { network_mode: NetworkMode::Impossible("of a policy".into()), ..shop() };
    for (faults, expected) in [("all", "all,-network"), ("stall,kill", "kill"), ("network", "none")] {
        let refusal = plan(&denied, &with_faults(faults, None)).unwrap_err();
        assert_eq!(printed(&refusal, "--faults"), expected);
        assert_eq!(plan(&denied, &with_faults(expected, None)).unwrap().left_out, []);
    }
    let refusal = Soak::new(&denied, &TestOptions::default(), &test()).err().unwrap().word(Author::Manifest);
    assert!(refusal.ends_with("spec.test.faults: [all, -network]"), "{refusal}");
}

#[test]
fn parts_that_workload_rules_out_are_no_gaps() {
    let (mut on_delete, mut on_host) =
        (shop(), Workload { network_mode: NetworkMode::Impossible("of the host".into()), ..shop() });
    on_delete.pods.strategy = Strategy::OnDelete;
    on_host.pods.template.spec.as_mut().unwrap().host_network = Some(true);
    let budgets = vec![typed(json!({"metadata": {"name": "shop"}, "spec": {"selector": {}, "maxUnavailable": 0}}))];
    for (workload, expected) in [
        (on_host, "the network faults"),
        (on_delete, "the restart"),
        (Workload { budgets, ..shop() }, "the crash, the kill"),
    ] {
        let Soak { spec, plan, .. } = Soak::new(&workload, &TestOptions::default(), &test()).unwrap();
        let parts: Vec<&str> = plan.left_out.iter().filter(|it| it.does_not_apply).map(|it| &*it.part).collect();
        assert_eq!((&*parts.join(", "), spec.criteria.not_tested), (expected, Vec::new()));
    }
    let worker = Workload { services: Vec::new(), inspection_obstacle: Some("x".into()), ..shop() };
    assert!(plan(&worker, &with_faults("stall", None)).unwrap_err().starts_with("--faults: none of them can run"));
}

#[test]
fn quota_counts_containers_that_cluster_adds_to_pod_of_load() {
    let quota = json!({"metadata": {"name": "team"}, "spec": {}, "status": {"hard": {"limits.memory": "8Gi"}, "used": {"limits.memory": "4Gi"}}});
    let (workload, options) = (Workload { quotas: vec![typed(quota)], ..shop() }, with_faults("kill", None));
    assert!(plan(&workload, &options).is_ok());
    let admitted =
        json!({"containers": [{"name": "main"}, {"name": "proxy", "resources": {"limits": {"memory": "5Gi"}}}]});
    assert!(
        plan(&Workload { admitted_worker: Some(Ok(typed(admitted))), ..workload }, &options)
            .unwrap_err()
            .contains("quota team")
    );
}

#[test]
fn each_part_has_steps_of_spec_and_options_that_repeat_it_or_leave_only_it_out() {
    for options in [
        TestOptions::default(),
        with_faults("outage,kill", None),
        with_faults("clients,restart", Some("1h")),
        with_faults("all", Some("1h")),
        release(Some("all")),
    ] {
        let whole = plan(&shop(), &options).unwrap();
        let steps = steps(&generate_for(&test(), &shop(), &options).0);
        for part in whole.parts.iter().filter(|part| part.kind != PartKind::Start) {
            assert!(part.steps.iter().all(|step| steps.contains(step)), "{part:?}");
            let duration = part.repeat.contains("--duration").then(|| printed(&part.repeat, "--duration"));
            let again = TestOptions {
                new_image: options.new_image.clone(),
                ..with_faults(printed(&part.repeat, "--faults"), duration)
            };
            assert!(plan(&shop(), &again).unwrap().part(part.kind).is_some(), "{part:?}");
            if !part.without.is_empty() {
                let others =
                    plan(&shop(), &TestOptions { faults: part.without.clone(), ..options.clone() }).unwrap().faults;
                let is_left_out =
                    |name: &str| name == part.kind.name() || [name, part.kind.name()] == ["crash", "kill"];
                assert_eq!(others, Vec::from_iter(whole.faults.iter().filter(|it| !is_left_out(it)).cloned()));
            }
        }
    }
    let restart = PartKind::Experiment(ExperimentKind::Restart);
    assert_eq!(
        plan(&shop(), &TestOptions::default()).unwrap().part(restart).unwrap().repeat,
        "--faults restart --duration 2m"
    );
}

#[test]
fn plan_mentions_signal_only_if_runtime_can_get_one() {
    for (command, expected) in [
        (json!(["java"]), "the JVM"),
        (json!(["node"]), "Node.js"),
        (json!(["/bin/shop"]), ""),
        (Value::Null, "a JVM or Node.js, if they run one"),
    ] {
        let mut workload = shop();
        workload.pods.template.spec.as_mut().unwrap().containers[0].command = typed(command);
        let actions = plan(&workload, &TestOptions::default()).unwrap().actions;
        assert_eq!(actions[0].split_once("with a signal to ").map_or("", |(_, runtime)| runtime), expected);
    }
}
