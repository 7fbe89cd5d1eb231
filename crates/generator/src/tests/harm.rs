//! Setups in which a test must hold back, because it would do harm or overlook it.

use super::*;

fn plan(workload: &Workload, options: &TestOptions) -> Result<Soak, String> {
    let soak = Soak::new(workload, options, &test()).map_err(|refusal| refusal.to_string())?;
    Plan::parse(&soak.spec).unwrap();
    Ok(soak)
}

fn with_faults(faults: &str) -> TestOptions {
    TestOptions { faults: vec![faults.into()], ..TestOptions::default() }
}

#[test]
fn worker_labels_must_not_complete_selector() {
    let selector = typed(json!({"matchExpressions": [{"key": "tier", "operator": "In", "values": ["db"]}]}));
    let owner = soak_api::spec::owner::Owner { kind: "StatefulSet".into(), name: "db".into() };
    let workload = Workload { controllers: vec![(owner, selector)], ..shop() };
    let label =
        |labels| plan(&workload, &TestOptions { worker_labels: values(labels), ..TestOptions::default() }).err();
    for (labels, name) in
        [("app=shop", "Service peers"), ("a=b,app=other", "Service other"), ("tier=db", "StatefulSet db")]
    {
        let refusal = label(labels).unwrap();
        assert!(refusal.starts_with(&format!("--worker-label: the {name} would take")), "{refusal}");
    }
    // The budget selects all pods, with or without these labels.
    assert_eq!(label("app=shop-load,canary=true,tier=test"), None);
}

fn pulling(image: &str, policy: &str) -> Workload {
    let mut workload = shop();
    let setup = json!([{"name": "setup", "image": image, "imagePullPolicy": policy}]);
    workload.pods.template.spec.as_mut().unwrap().init_containers = typed(setup);
    workload
}

#[test]
fn pods_that_pull_moving_tag_are_replaced_only_with_consent() {
    for image in ["shop", "shop:latest", "registry:5000/shop2", "registry:5000/shop:main"] {
        let workload = pulling(image, "Always");
        for faults in ["all", "restart", "kill"] {
            let refusal = plan(&workload, &with_faults(faults)).err().unwrap();
            assert!(refusal.contains(image) && refusal.contains("--allow-moving-tags"), "{refusal}");
        }
        let agreed = plan(&workload, &TestOptions { allow_moving_tags: true, ..TestOptions::default() }).unwrap();
        assert_eq!(json!(agreed.spec)["monitors"][0]["podHealth"]["sameBuilds"], true);
        let without = plan(&workload, &with_faults("all,-restart,-kill")).unwrap();
        assert!(without.spec.phases.iter().all(|phase| phase.on_not_recovered.is_none()));
        assert!(without.plan.actions.iter().all(|action| !action.contains("replaces")), "{:?}", without.plan.actions);
    }
    for (image, policy) in [("shop:v2", "Always"), ("shop:latest@sha256:a", "Always"), ("shop:latest", "IfNotPresent")]
    {
        plan(&pulling(image, policy), &TestOptions::default()).unwrap();
    }
}

fn with_budgets(specs: &[Value], expected_pods: u32) -> Workload {
    let budget = |(number, spec): (usize, &Value)| {
        let mut budget = json!({"metadata": {"name": format!("b{number}")}, "spec": spec, "status": {"expectedPods": expected_pods}});
        budget["spec"]["selector"] = json!({});
        typed(budget)
    };
    Workload { budgets: specs.iter().enumerate().map(budget).collect(), ..shop() }
}

#[test]
fn kill_is_left_out_if_no_eviction_can_succeed_unless_it_is_named() {
    let one = json!({"maxUnavailable": 1});
    for (specs, reason) in [
        (vec![json!({"maxUnavailable": 0})], "b0 allows no pod"),
        (vec![json!({"minAvailable": "90%"})], "b0 allows no pod"),
        (vec![one.clone(), one.clone()], "b0 and b1"),
    ] {
        let workload = with_budgets(&specs, 4);
        let usual = plan(&workload, &with_faults("all")).unwrap().plan;
        assert!(!usual.faults.contains(&"kill".into()) && usual.blocked_drain.unwrap().contains(reason));
        assert!(usual.left_out.iter().any(|it| it.part == "the kill" && it.reason.contains(reason)));
        let named = plan(&workload, &with_faults("all,kill")).unwrap().plan;
        assert!(named.actions.contains(&"deletes 1 pod".into()) && named.blocked_drain.is_some());
    }
    // The second budget also covers two pods of another workload.
    for workload in [with_budgets(&[one], 4), with_budgets(&[json!({"minAvailable": 5})], 6)] {
        let usual = plan(&workload, &TestOptions::default()).unwrap().plan;
        assert!(usual.faults.contains(&"kill".into()) && usual.blocked_drain.is_none());
    }
}

#[test]
fn faults_affect_at_most_agreed_number_of_pods() {
    for (replicas, expected) in [(1, 1), (3, 3), (9, 4)] {
        let mut workload = shop();
        workload.pods.replicas = replicas;
        let soak = plan(&workload, &TestOptions::default()).unwrap();
        assert!(soak.plan.actions.iter().any(|action| action.contains(&format!(" into {expected} pod"))));
        let steps = soak.spec.phases.iter().filter(|phase| phase.name != "crash").flat_map(|phase| &phase.steps);
        let templates: Vec<&Value> = steps.filter_map(|step| Some(&step.body.inject.as_ref()?.template)).collect();
        assert!(templates.len() > 7);
        for template in templates.into_iter().filter(|it| it["podKill"].is_null()) {
            let target = &template["target"];
            let others = replicas - i32::from(target["skip"] == 1);
            assert_eq!((&target["count"], &target["percent"]), (&json!(others.min(expected)), &Value::Null));
        }
    }
}

#[test]
fn memory_and_log_of_each_container_count() {
    let mut workload = serving(&json!([{"name": "http", "port": 80}]));
    let init = json!([{"name": "migrate"}, {"name": "c", "restartPolicy": "Always"}]);
    let containers = json!([{"name": "a", "ports": [{"containerPort": 80}]}, {"name": "b"}]);
    workload.pods.template.spec = typed(json!({"containers": containers, "initContainers": init}));
    let monitors = json!(plan(&workload, &TestOptions::default()).unwrap().spec.monitors);
    let of_kind = |kind: &'static str| monitors.as_array().unwrap().iter().filter_map(move |it| it.get(kind));
    let inspected: Vec<Value> = of_kind("podLeaks").map(|it| json!([it["container"], it["onlyMemory"]])).collect();
    assert_eq!(inspected, [json!(["a", null]), json!(["b", true]), json!(["c", true])]);
    let logged: Vec<Value> = of_kind("podLogs").map(|it| json!([it["container"], it["otherContainers"]])).collect();
    assert_eq!(logged, vec![json!(["a", ["b", "c"]]); 2]);
}
