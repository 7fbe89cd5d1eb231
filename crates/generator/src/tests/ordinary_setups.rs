//! Common images, Services and quotas, with which a test must do no harm and give no false result.

use regex::Regex;

use super::*;

fn test_of(paths: &[&str]) -> TestOptions {
    TestOptions { paths: paths.iter().map(ToString::to_string).collect(), ..TestOptions::default() }
}

fn gate() -> TestOptions {
    TestOptions { new_image: Some("shop:2".into()), ..test_of(&["/items"]) }
}

fn generate(workload: &Workload, options: &TestOptions) -> (Value, String) {
    generate_for(&test(), workload, options)
}

fn refusal(workload: &Workload, options: &TestOptions) -> String {
    Soak::new(workload, options, &test()).err().expect("the soak is refused").to_string()
}

fn named<'a>(list: &'a Value, name: &str) -> &'a Value {
    list.as_array().unwrap().iter().find(|it| it["name"] == name).unwrap_or(&Value::Null)
}

fn with_neighbor(labels: &Value, port: &str) -> Workload {
    let spec = json!({"containers": [{"name": "a", "ports": [{"name": port, "containerPort": 1}]}]});
    Workload {
        neighbors: vec![typed(json!({"metadata": {"name": "stable-1", "labels": labels}, "spec": spec}))],
        ..shop()
    }
}

#[test]
fn repair_is_announced_and_kill_respects_budget() {
    let (run, hints) = generate(&shop(), &test_of(&["/items"]));
    let phases = &run["spec"]["phases"];
    for phase in ["client-faults", "network-faults"] {
        assert_eq!(named(phases, phase)["onNotRecovered"]["replacePodsOf"]["name"], "shop");
    }
    assert_eq!(named(phases, "kill")["steps"][0]["inject"]["template"]["podKill"], json!({"withinBudget": true}));
    assert!(hints.contains("replaces pods that don't recover") && hints.contains("up to 2 pods"), "{hints}");
    let restart = TestOptions { faults: list("restart"), ..test_of(&["/items"]) };
    assert!(!generate(&shop(), &restart).1.contains("don't recover"));
}

#[test]
fn only_tag_that_is_pulled_again_gets_warning() {
    for (image, policy, warns) in
        [("a:1", "Always", true), ("a:latest", "IfNotPresent", false), ("a@sha256:1", "Always", false)]
    {
        let mut workload = shop();
        let container = &mut workload.pods.template.spec.as_mut().unwrap().containers[0];
        (container.image, container.image_pull_policy) = (Some(image.into()), Some(policy.into()));
        assert_eq!(generate(&workload, &test_of(&[])).1.contains("If that tag has moved"), warns, "{image} {policy}");
    }
}

#[test]
fn gate_behind_shared_service_gets_its_own_and_plain_test_names_gap() {
    let shared = with_neighbor(&json!({"app": "shop"}), "web");
    let (run, hints) = generate(&shared, &gate());
    let service = &named(&run["spec"]["setup"], "service")["resource"]["manifest"];
    assert_eq!(service["spec"]["selector"], json!({"app": "shop", "canary": "true"}));
    let request = &run["spec"]["loads"][0]["http"]["requests"][0];
    assert_eq!(request["url"], format!("http://{}:81/items", service["metadata"]["name"].as_str().unwrap()));
    assert_eq!(request["headers"], json!([{"name": "Host", "value": "web:81"}]));
    assert!(hints.contains("creates a Service"), "{hints}");

    let gap =
        |workload: &Workload| generate(workload, &test_of(&["/items"])).0["spec"]["criteria"]["notTested"].to_string();
    assert!(gap(&shared).contains("stable-1"));
    for apart in
        [shop(), with_neighbor(&json!({"app": "other"}), "web"), with_neighbor(&json!({"app": "shop"}), "jobs")]
    {
        assert_eq!(gap(&apart), "null");
        assert!(named(&generate(&apart, &gate()).0["spec"]["setup"], "service").is_null());
    }
    let twin = with_neighbor(&json!({"app": "shop", "canary": "true", "more": "1"}), "web");
    assert!(refusal(&twin, &gate()).contains("a separate label"));
}

#[test]
fn gate_with_ambiguous_port_needs_port_or_no_load() {
    let workload = serving(&json!([{"name": "http-shop", "port": 8_080}, {"name": "http-partners", "port": 8_081}]));
    let gate = TestOptions { paths: Vec::new(), ..gate() };
    assert!(refusal(&workload, &gate).contains("8080 (http-shop), 8081 (http-partners) with --port"));
    assert!(
        generate(&workload, &TestOptions { port: Some("8080".into()), ..gate.clone() }).0["spec"]["loads"].is_array()
    );
    let without_load = generate(&workload, &TestOptions { rate: Some(0), ..gate.clone() }).0;
    assert!(without_load["spec"]["loads"].is_null() && without_load["spec"]["criteria"]["notTested"].is_null());
    generate(&Workload { services: Vec::new(), ..workload }, &gate);
}

#[test]
fn latency_limit_of_gate_applies_only_to_new_version() {
    let run = generate(&shop(), &TestOptions { faults: list("all"), ..gate() }).0;
    let outside = named(&run["spec"]["criteria"]["checks"], "latency")["outside"]["phases"].as_array().unwrap().clone();
    let phases = run["spec"]["phases"].as_array().unwrap().iter().map(|phase| &phase["name"]);
    let judged: Vec<&Value> = phases.filter(|name| !outside.contains(name)).collect();
    assert_eq!(judged, ["warm-up-new", "new", "calm", "restart", "kill"]);
}

#[test]
fn application_behind_nginx_is_inspected_and_nginx_is_named() {
    let mut workload =
        serving(&json!([{"name": "http", "port": 80, "targetPort": "http"}, {"name": "fastcgi", "port": 9_000}]));
    workload.pods.template.spec = typed(json!({"containers": [
        {"name": "nginx", "ports": [{"name": "http", "containerPort": 8_080}], "readinessProbe": {"httpGet": {"port": "http"}}},
        {"name": "php", "ports": [{"name": "fastcgi", "containerPort": 9_000}]},
    ]}));
    let (run, hints) = generate(&workload, &test_of(&["/items"]));
    let (spec, monitors) = (&run["spec"], &run["spec"]["monitors"]);
    assert_eq!(
        [&named(monitors, "pods")["podLeaks"]["container"], &named(monitors, "logs")["podLogs"]["container"]],
        ["php"; 2]
    );
    assert_eq!(spec["loads"][0]["http"]["requests"][0]["url"], "http://shop:80/items");
    assert!(
        spec["criteria"]["notTested"].to_string().contains("container nginx") && !hints.contains("no readiness"),
        "{hints}"
    );
}

#[test]
fn parameters_fill_paths_and_missing_one_in_query_gets_warning() {
    let load = |path: &str, parameters: &[(&str, &str)]| {
        let parameters = parameters.iter().flat_map(|(name, value)| values(&format!("{name}={value}"))).collect();
        let (run, hints) = generate(&shop(), &TestOptions { parameters, ..test_of(&[path]) });
        let http = &run["spec"]["loads"][0]["http"];
        (http["requests"][0]["url"].as_str().unwrap().replace("http://web:81", ""), http["variables"][0].clone(), hints)
    };
    let (url, variable, hints) = load("/items/{id}", &[("id", "1..100")]);
    assert_eq!((&*url, &variable["random"]), ("/items/$(number1)", &json!({"min": 1, "max": 100})));
    assert!(!hints.contains("braces") && hints.contains("GET /items/{id}"), "{hints}");
    assert_eq!(load("/{shop}/items/{id:int}", &[("shop", "a b"), ("id", "7")]).0, "/a%20b/items/7");
    assert_eq!(load("/items/{n}", &[("n", "1"), ("n", "2")]).1["values"], json!(["1", "2"]));
    assert!(load("/items?id={id}", &[]).2.contains("--parameter id=1..100"));
    assert!(!load("/items/{n}?filter={\"a\":1}", &[]).2.contains("braces"));
    let unused = TestOptions { parameters: values("size=1"), ..test_of(&["/items/{n}"]) };
    assert!(refusal(&shop(), &unused).contains("no path has {size}"));
}

#[test]
fn options_of_jvm_are_no_crash_but_its_error_is() {
    for (faults, monitor) in [("all", "crashes"), ("restart", "logs")] {
        let run = generate(&shop(), &TestOptions { faults: list(faults), ..test_of(&["/items"]) }).0;
        let patterns = named(&run["spec"]["monitors"], monitor)["podLogs"]["patterns"].as_array().unwrap().clone();
        let matches = |line: &str| patterns.iter().any(|it| Regex::new(it.as_str().unwrap()).unwrap().is_match(line));
        assert!(!matches(
            "Picked up JAVA_TOOL_OPTIONS: -XX:+ExitOnOutOfMemoryError -XX:+HeapDumpOnOutOfMemoryError -XX:OnOutOfMemoryError=kill"
        ));
        assert!(
            matches("Terminating due to java.lang.OutOfMemoryError: Java heap space") && matches("OutOfMemoryError")
        );
    }
}

#[test]
fn test_is_refused_only_if_quota_lacks_room_for_its_pods() {
    let with_quota = |replicas, resource: &str, hard: &str, used: &str, spec: Value| {
        let status = json!({"hard": {resource: hard}, "used": {resource: used}});
        let mut workload = Workload {
            quotas: vec![typed(json!({"metadata": {"name": "team"}, "spec": spec, "status": status}))],
            ..shop()
        };
        workload.pods.replicas = replicas;
        workload
    };
    let restart = TestOptions { faults: list("restart"), ..test_of(&["/items"]) };
    let full = with_quota(2, "pods", "3", "2", json!({}));
    let message = refusal(&full, &restart);
    assert!(
        message.contains("room for 1 more of pods, but the test needs 2 for its load and the extra pod"),
        "{message}"
    );
    assert!(refusal(&with_quota(2, "limits.memory", "3Gi", "2Gi", json!({})), &restart).contains("limits.memory"));
    assert!(refusal(&with_quota(2, "pods", "4", "2", json!({})), &test_of(&["/items"])).contains("needs 3"));
    generate(&full, &TestOptions { rate: Some(0), ..restart.clone() });
    for enough in [
        with_quota(2, "pods", "4", "2", json!({})),
        with_quota(4, "pods", "5", "4", json!({})),
        with_quota(2, "pods", "2", "2", json!({"scopes": ["BestEffort"]})),
        with_quota(2, "services", "2", "2", json!({})),
    ] {
        generate(&enough, &restart);
    }
}

#[test]
fn run_ends_only_if_controller_fails_to_create_pods() {
    let failure = json!([{"type": "ReplicaFailure", "status": "True"}]);
    for (kind, status, is_blocked) in [
        (WorkloadKind::Deployment, json!({"conditions": failure}), true),
        (WorkloadKind::Deployment, json!({"conditions": [{"type": "Progressing", "status": "True"}]}), false),
        (WorkloadKind::Deployment, json!({}), false),
        (WorkloadKind::StatefulSet, json!({"replicas": 2, "availableReplicas": 2}), true),
        (WorkloadKind::StatefulSet, json!({"replicas": 2, "availableReplicas": 1}), false),
        (WorkloadKind::StatefulSet, json!({"replicas": 3, "availableReplicas": 3}), false),
        (
            WorkloadKind::DaemonSet,
            json!({"desiredNumberScheduled": 3, "currentNumberScheduled": 2, "numberReady": 2}),
            true,
        ),
        (
            WorkloadKind::DaemonSet,
            json!({"desiredNumberScheduled": 3, "currentNumberScheduled": 3, "numberReady": 2}),
            false,
        ),
    ] {
        let run = generate(&Workload { kind, ..shop() }, &test_of(&[])).0;
        let alert = &named(&run["spec"]["monitors"], "rollout")["alerts"][0];
        let condition =
            soak_expr::Condition::parse(alert["when"].as_str().unwrap(), &soak_expr::VariableNames::new(["object"]))
                .unwrap();
        let scope = soak_expr::Scope::new().with("object", json!({"spec": {"replicas": 3}, "status": status}));
        assert_eq!(
            (condition.evaluate(&scope), &alert["policy"]),
            (Ok(is_blocked), &json!("Invalidate")),
            "{kind} {status}"
        );
    }
}
