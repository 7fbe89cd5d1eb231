//! Tests in namespaces with policies, and as `spec.test`.

use super::*;

fn items() -> TestOptions {
    TestOptions { paths: list("/items"), ..TestOptions::default() }
}

fn load(workload: &Workload, options: &TestOptions) -> Value {
    generate_for(&test(), workload, options).0["spec"]["loads"][0].clone()
}

#[test]
fn workers_take_tolerations_and_labels() {
    let (mut workload, tolerations) = (shop(), json!([{"key": "team", "operator": "Exists"}]));
    workload.pods.template.spec.as_mut().unwrap().tolerations = typed(tolerations.clone());
    let template = &load(&workload, &TestOptions { worker_labels: values("cost-center=7"), ..items() })["template"];
    assert_eq!(*template, json!({"metadata": {"labels": {"cost-center": "7"}}, "spec": {"tolerations": tolerations}}));
}

#[test]
fn workers_fit_limit_range() {
    let resources = |mut item: Value| {
        item["type"] = "Container".into();
        let limit_ranges = vec![typed(json!({"spec": {"limits": [item]}}))];
        let resources = load(&Workload { limit_ranges, ..shop() }, &items())["resources"].clone();
        move |list: &str, name: &str| soak_expr::parse_quantity(resources[list][name].as_str().unwrap()).unwrap()
    };
    let bounded = resources(json!({"min": {"cpu": "250m"}, "max": {"cpu": "500m", "memory": "100M"}}));
    let sizes = [bounded("requests", "cpu"), bounded("limits", "cpu"), bounded("limits", "memory")];
    assert_eq!(json!(sizes), json!([0.25, 0.5, 1e8]));
    let proportional = resources(json!({"maxLimitRequestRatio": {"cpu": "2"}}));
    assert!(proportional("limits", "cpu") <= 2.0 * proportional("requests", "cpu"));
}

#[test]
fn only_policy_that_isolates_pods_is_named() {
    let hint = |spec: Value| {
        let network_policies = vec![typed(json!({"metadata": {"name": "closed"}, "spec": spec}))];
        load(&Workload { network_policies, ..shop() }, &items())["connectionHint"].as_str().map(str::to_owned)
    };
    let named = hint(json!({"podSelector": {}, "policyTypes": ["Ingress"]})).unwrap();
    assert!(named.contains("NetworkPolicy closed") && named.contains("port: 9000"), "{named}");
    assert_eq!(hint(json!({"podSelector": {"matchLabels": {"app": "shop"}}, "policyTypes": ["Egress"]})), None);
    assert_eq!(hint(json!({"podSelector": {"matchLabels": {"app": "other"}}})), None);
}

#[test]
fn strict_test_refuses_only_what_permissions_or_policies_rule_out() {
    let strict = TestOptions { strict: true, ..TestOptions::default() };
    let denied = Workload { inspection_obstacle: Some("of a policy".into()), ..shop() };
    let refusal = Soak::new(&denied, &strict, &test()).err().unwrap();
    assert!(refusal.to_string().contains("because of a policy"), "{refusal}");
    assert!(refusal.in_spec().to_string().starts_with("spec.test.strict: "));
    let plan = Soak::new(&denied, &TestOptions::default(), &test()).unwrap().plan;
    assert!(plan.left_out.iter().any(|it| it.is_denied && !it.fix.is_empty()));
    assert!(!Soak::new(&example("redis"), &strict, &test()).unwrap().plan.left_out.is_empty());
}

#[test]
fn digest_of_plan_follows_requests_and_faults_but_not_account() {
    let digest = |workload: &Workload, options: &TestOptions, account: &str| {
        let setting = Setting { service_account: Some(account.into()), ..test() };
        Soak::new(workload, options, &setting).unwrap().plan.digest.unwrap()
    };
    let agreed = digest(&shop(), &items(), "a");
    assert_eq!(digest(&shop(), &items(), "b"), agreed);
    assert_ne!(digest(&shop(), &TestOptions { paths: list("/other"), ..items() }, "a"), agreed);
    assert_ne!(digest(&shop(), &TestOptions { faults: list("all,-network"), ..items() }, "a"), agreed);
}

#[test]
fn test_can_have_baseline() {
    let run: SoakRunSpec = typed(json!({
        "serviceAccountName": "a", "criteria": {"baseline": {"run": "yesterday"}},
    }));
    let setting = Setting { has_baseline: true, ..test() };
    for options in [items(), TestOptions { rate: Some(0), ..items() }, release(None)] {
        let planned = Soak::new(&shop(), &options, &setting).unwrap().spec;
        Plan::parse(&soak_plan::run::test::merge(&run, planned)).unwrap();
    }
}

#[test]
fn options_allow_findings() {
    let options = TestOptions {
        max_failure_rate: Some("0.5%".into()),
        max_latency: "750ms".parse().ok(),
        recovery_timeout: "3m".parse().ok(),
        no_signals: true,
        ignore: list("cpu"),
        accept: list("memory"),
        ..release(Some("all"))
    };
    let run = generate_for(&test(), &shop(), &options).0;
    let checks = run["spec"]["criteria"]["checks"].as_array().unwrap().iter();
    let limits: Value = checks.map(|it| (it["name"].as_str().unwrap(), it["max"].clone())).collect();
    assert_eq!(limits, json!({"errors": "0.5%", "latency": "750ms", "cpu": null}));
    let text = run.to_string();
    assert_eq!(text.matches(r#""load":"users","timeout":"3m""#).count(), 13);
    assert!(
        text.contains(r#""forceCollections":false"#) && !text.contains("profileCpu") && !text.contains("pauseLoads")
    );
    for wrong in ["1", "100%", "-1%", "NaN%"] {
        let options = TestOptions { max_failure_rate: Some(wrong.into()), ..items() };
        assert!(refusal(&shop(), &options).starts_with("--max-failure-rate: "), "{wrong}");
    }
}
