//! Tests of workloads that take their work from a queue, and the faults that occur once at the end.

use super::*;
use soak_api::Duration;

fn worker() -> Workload {
    let api = json!({"metadata": {"name": "api"}, "spec": {"selector": {"app": "api"}, "ports": [{"port": 80, "targetPort": "http"}]}});
    Workload { services: vec![typed(api)], ..shop() }
}

fn via(until: Option<&str>) -> TestOptions {
    let (write, body) = (Some("POST /jobs".into()), Some(r#"{"text": "{token}"}"#.into()));
    TestOptions { via: Some("svc/api".into()), write, body, until: until.map(Into::into), ..TestOptions::default() }
}

/// Returns the template of a step.
fn template(run: &Value, name: &str) -> Value {
    let mut steps =
        run["spec"]["phases"].as_array().unwrap().iter().flat_map(|phase| phase["steps"].as_array().unwrap());
    steps.find(|step| step["name"] == name).unwrap()["inject"]["template"].clone()
}

#[test]
fn recovery_shows_in_jobs_or_else_in_connections() {
    for (options, recovery, has_gap) in [
        (TestOptions::default(), json!({"monitor": "pods"}), true),
        (via(None), json!({"load": "users", "monitor": "pods"}), true),
        (via(Some("done")), json!({"load": "users"}), false),
    ] {
        let (run, _) = generate_for(&test(), &worker(), &options);
        assert_eq!([&template(&run, "reset")["recovery"], &template(&run, "crash")["recovery"]], [&recovery; 2]);
        assert_eq!(run["spec"]["criteria"]["notTested"].to_string().contains("jobs (because"), has_gap);
        assert!(!phases(&run).contains("client-faults"));
    }
    let (run, _) = generate_for(&test(), &worker(), &via(Some("${done}")));
    let job = &run["spec"]["loads"][0]["http"]["writes"]["requests"][0];
    assert_eq!((&job["url"], &job["until"]), (&json!("http://api:80/jobs"), &json!("$${done}")));
}

#[test]
fn short_test_without_load_names_network_faults_as_gap_unless_they_were_asked_for() {
    for (minutes, has_them) in [(2, false), (4, false), (9, true)] {
        let options = TestOptions { duration: Some(Duration::from_secs(60 * minutes)), ..TestOptions::default() };
        let (run, _) = generate_for(&test(), &worker(), &options);
        assert_eq!(phases(&run).contains("network-faults"), has_them);
        assert_eq!(run["spec"]["criteria"]["notTested"].to_string().contains("has no room for them"), !has_them);
        let named = TestOptions { faults: vec!["network".into()], ..options };
        assert_eq!(crate::Design::new(&worker(), &named, &test()).is_ok(), has_them);
    }
}

#[test]
fn cluster_without_network_faults_still_tests_worker() {
    let workload = Workload { network_mode: NetworkMode::Impossible("x".into()), ..worker() };
    assert!(!phases(&generate_for(&test(), &workload, &TestOptions::default()).0).contains("network-faults"));
}

#[test]
fn wrong_options_name_their_fix() {
    for (options, expected) in [
        (TestOptions { via: Some("api".into()), ..via(None) }, "--via: must be service/NAME"),
        (TestOptions { via: Some("service/other".into()), ..via(None) }, "--via: the namespace has no Service other"),
        (TestOptions { write: None, body: None, ..via(Some("done")) }, "--until: requires a write"),
        (via(Some(" ")), "--until: must be text"),
    ] {
        let error = refusal(&worker(), &options);
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn crash_needs_helpers_and_is_left_out_with_kill() {
    let has_crash = |workload: &Workload, faults| {
        phases(&generate_for(&test(), workload, &with_faults(faults, None)).0).contains("crash")
    };
    assert!(has_crash(&shop(), "all") && has_crash(&shop(), "crash") && !has_crash(&shop(), "all,-kill"));
    let workload = Workload { helper_obstacle: Some("x".into()), ..shop() };
    assert!(!has_crash(&workload, "all"));
    assert!(
        refusal(&workload, &TestOptions { strict: true, ..TestOptions::default() }).contains("the crash (because x)")
    );
}

#[test]
fn only_named_dependency_is_replaced_and_only_its_own_finding_repeats_that() {
    let options = TestOptions { replace_dependency: "deploy/redis".parse().ok(), ..TestOptions::default() };
    let with = |name: &str| Workload { dependency: Some(Workload { name: name.into(), ..shop() }.into()), ..shop() };
    let Soak { spec, plan, .. } = Soak::new(&with("redis"), &options, &test()).unwrap();
    let repeats = plan.parts.iter().filter(|part| part.repeat.contains("--replace-dependency deployment/redis"));
    assert_eq!(Vec::from_iter(repeats.map(|part| part.kind.name())), ["replace-dependency"]);
    let phase =
        Plan::parse(&spec).unwrap().phases.into_iter().find(|phase| phase.name == "replace-dependency").unwrap();
    let owners = phase.steps.iter().filter_map(|step| step.action.injection()?["target"]["owner"]["name"].as_str());
    assert_eq!(Vec::from_iter(owners), ["redis", "shop"], "the repair replaces the pods under test");
    assert!(refusal(&with("shop"), &options).contains("must name another workload"));
}
