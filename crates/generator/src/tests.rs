//! Soaks for workloads as users have them.

#![allow(clippy::disallowed_methods, reason = "examples and snapshots are files")]

mod clusters;
mod evidence;
mod fleet;
mod harm;
mod namespaces;
mod ordinary_setups;
mod outages;
mod queue_workers;
mod rollouts;
mod snapshots;
mod timetable;
mod writes;

use k8s_openapi::api::apps::v1::{DaemonSet, Deployment, StatefulSet};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{workload::Strategy, *};
use soak_api::{
    findings::ExperimentKind,
    spec::test::{NamedValue, WorkloadRef},
    status::test_plan::PartKind,
};
use soak_plan::Plan;

const MANIFEST: Setting = Setting { author: Author::Run, service_account: None, schedule: None, has_baseline: false };

fn test() -> Setting {
    Setting { author: Author::Command, service_account: Some("soak-test".into()), ..MANIFEST }
}

fn nightly() -> Setting {
    Setting { schedule: Some("0 2 * * *".into()), ..MANIFEST }
}

pub(crate) fn list(items: &str) -> Vec<String> {
    items.split(',').map(Into::into).collect()
}

pub(crate) fn values(items: &str) -> Vec<NamedValue> {
    items.split(',').map(|item| item.parse().unwrap()).collect()
}

fn documents(yaml: &str) -> Vec<Value> {
    let all = serde_yaml_ng::Deserializer::from_str(yaml).map(|it| serde::Deserialize::deserialize(it).unwrap());
    all.filter(|it: &Value| !it.is_null()).collect()
}

fn with_script(tool: Tool, main: &str) -> Workload {
    let files = [(main.to_owned(), "script".to_owned())].into();
    Workload { script: Some(Script { tool, main: main.into(), files, config_map: None }), ..shop() }
}

/// Returns the options of a soak that only replaces pods.
fn options(duration: &str) -> TestOptions {
    with_faults("restart,kill", Some(duration))
}

pub(crate) fn typed<T: DeserializeOwned>(object: Value) -> T {
    serde_json::from_value(object).unwrap()
}

pub(crate) fn shop() -> Workload {
    let container = json!({
        "name": "web", "ports": [{"name": "web", "containerPort": 9_000}], "resources": {"limits": {"memory": "1Gi"}},
        "readinessProbe": {"httpGet": {"path": "/ready?a=${b}", "port": "web"}, "timeoutSeconds": 2},
        "lifecycle": {"preStop": {"sleep": {"seconds": 5}}}, "envFrom": [{"secretRef": {"name": "db"}}],
    });
    let labels = json!({"app": "shop", "canary": "true"});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [container]}});
    let service = |name: &str, address: &str, app: &str| {
        let ports = json!([{"name": "metrics", "port": 9_090}, {"port": 81, "targetPort": "web"}]);
        typed(
            json!({"metadata": {"name": name}, "spec": {"selector": {"app": app}, "clusterIP": address, "ports": ports}}),
        )
    };
    let deployment = json!({"spec": {"replicas": 4, "selector": {"matchLabels": labels}, "template": template}});
    Workload {
        services: vec![
            service("other", "10.0.0.1", "other"),
            service("peers", "None", "shop"),
            service("web", "10.0.0.2", "shop"),
        ],
        budgets: vec![typed(json!({"metadata": {"name": "shop"}, "spec": {"selector": {}, "minAvailable": "50%"}}))],
        max_targets: 16,
        ..Workload::new(WorkloadKind::Deployment, "shop", "team", typed::<Deployment>(deployment).into())
    }
}

/// Returns the last workload of a file in `examples/first-soak`.
fn example(name: &str) -> Workload {
    let path = format!("{}/../../examples/first-soak/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
    let objects = documents(&std::fs::read_to_string(path).unwrap());
    let mut workload = Workload { services: Vec::new(), budgets: Vec::new(), ..shop() };
    for object in objects {
        match object["kind"].as_str().unwrap() {
            "Service" => workload.services.push(typed(object)),
            "Deployment" => workload.pods = typed::<Deployment>(object).into(),
            "StatefulSet" => {
                (workload.kind, workload.pods) = (WorkloadKind::StatefulSet, typed::<StatefulSet>(object).into());
            }
            _ => {}
        }
    }
    workload
}

/// Returns a workload with one container and one Service.
pub(crate) fn serving(ports: &Value) -> Workload {
    let mut workload = shop();
    workload.pods.template.spec = typed(json!({"containers": [{"name": "main"}]}));
    let spec = json!({"selector": {"app": "shop"}, "ports": ports});
    Workload { services: vec![typed(json!({"metadata": {"name": "shop"}, "spec": spec}))], ..workload }
}

/// Returns the manifest, which must be valid and have the typed spec, and the hints.
fn generate_for(setting: &Setting, workload: &Workload, options: &TestOptions) -> (Value, String) {
    let soak = Soak::new(workload, options, setting).unwrap();
    let manifest = documents(&(soak.header + &soak.manifest)).pop().unwrap();
    let spec = manifest.pointer("/spec/runTemplate/spec").unwrap_or(&manifest["spec"]);
    assert_eq!(json!(typed::<SoakRunSpec>(spec.clone())), json!(soak.spec));
    if let Err(error) = Plan::parse(&soak.spec) {
        panic!(
            "{error}
{}",
            soak.manifest
        );
    }
    (
        manifest,
        soak.hints.join(
            "
",
        ),
    )
}

pub(crate) fn generate(workload: &Workload, options: &TestOptions) -> (Value, String) {
    generate_for(&MANIFEST, workload, options)
}

pub(crate) fn manifest(workload: &Workload, options: &TestOptions) -> String {
    Soak::new(workload, options, &MANIFEST).unwrap().manifest
}

pub(crate) fn refusal(workload: &Workload, options: &TestOptions) -> String {
    Soak::new(workload, options, &MANIFEST).err().expect("the soak is refused").to_string()
}

#[test]
fn soak_follows_service_probe_limit_and_budget() {
    let (run, hints) = generate(&shop(), &options("8h"));
    let spec = &run["spec"];
    assert!(hints.contains("kubectl label namespace team soak.dev/injection=allowed"), "{hints}");
    assert_eq!(spec["loads"][0]["http"]["requests"][0]["url"], "http://web:81/ready?a=$${b}");
    let target = &spec["phases"][2]["steps"][0]["inject"]["template"]["target"];
    let (selector, owner) =
        (json!({"matchLabels": {"app": "shop", "canary": "true"}}), json!({"kind": "Deployment", "name": "shop"}));
    assert_eq!(*target, json!({"selector": selector, "owner": owner, "count": 2}));
    let thresholds: Vec<&Value> =
        spec["criteria"]["checks"].as_array().unwrap().iter().map(|check| &check["max"]).collect();
    assert_eq!(thresholds, ["0%", "2s"]);
    assert_eq!(
        [&spec["criteria"]["checks"][1]["window"], &spec["monitors"][1]["podLeaks"]["container"]],
        ["1m", "web"]
    );
    assert_eq!(spec["phases"][0]["steps"][0]["sleep"]["duration"], "7h58m35s");
    assert_eq!((&spec["duration"], &spec["evidence"]["redact"][0]["secretName"]), (&json!("8h"), &json!("db")));
}

fn with_faults(faults: &str, duration: Option<&str>) -> TestOptions {
    TestOptions { faults: list(faults), duration: duration.map(|it| it.parse().unwrap()), ..TestOptions::default() }
}

/// Returns the steps of all phases as `PHASE/STEP`.
fn steps(run: &Value) -> Vec<String> {
    let phases = run["spec"]["phases"].as_array().unwrap().iter();
    let steps = phases.flat_map(|phase| phase["steps"].as_array().unwrap().iter().map(move |step| (phase, step)));
    steps
        .map(|(phase, step)| format!("{}/{}", phase["name"].as_str().unwrap(), step["name"].as_str().unwrap()))
        .collect()
}

#[test]
fn all_faults_repeat_between_calm_times_and_excuse_only_their_own_errors() {
    let (run, hints) = generate(&shop(), &with_faults("all", Some("20m")));
    let expected = "serve/serve client-faults/burst client-faults/abort client-faults/connect-and-close client-faults/unknown-paths \
                    network-faults/stall network-faults/reset network-faults/dead-connections network-faults/reconnect rest/rest \
                    leader-faults/stall leader-faults/reset leader-faults/dead-connections late-stalls/stall-of-all \
                    outages/outage-1 outages/hang-1 outages/outage-2 outages/hang-2 outages/outage-3 outages/hang-3 \
                    calm-start/calm-start calm/calm no-requests/no-requests \
                    crash/crash crash/cut crash/crash-in-outage fill-pools/fill-pools reconnect/reconnect \
                    restart/restart restart/restarted restart/old-pods-stop kill/kill kill/settle";
    assert_eq!(steps(&run).join(" "), expected);
    let spec = &run["spec"];
    let conditions: Vec<&Value> = spec["phases"].as_array().unwrap().iter().map(|phase| &phase["when"]).collect();
    let (first, last) = ("cycle.number == 1", "cycle.number == 2");
    let outages = format!("{last} && has(steps.stall.outputs.dependency1Port) && steps.reset.reason != 'NotRecovered'");
    let [refill, reconnect] = ["==", "!="].map(|is| format!("{last} && steps.burst.state {is} 'Succeeded'"));
    let leader = format!("{last} && monitors.pods.sparedDependencies > 0");
    let stall = format!("{last} && steps.stall.state == 'Succeeded' && has(steps.stall.outputs.peers)");
    let calm = format!("{last} && steps['calm-start'].state == 'Succeeded'");
    assert_eq!(
        json!(conditions),
        json!([first, null, null, null, leader, stall, outages, last, calm, last, last, refill, reconnect, last, last])
    );
    let excused = "client-faults network-faults leader-faults late-stalls outages calm-start no-requests crash fill-pools reconnect";
    for filtered in [&spec["criteria"]["checks"][0], &spec["criteria"]["checks"][1], &spec["monitors"][2]["podLogs"]] {
        assert_eq!(filtered["outside"], json!({"phases": Vec::from_iter(excused.split(' '))}));
    }
    assert!(spec["monitors"][1]["podLeaks"]["residues"].is_object() && spec["duration"].is_null());
    assert!(hints.contains("For about 20 minutes") && hints.contains("databases"), "{hints}");
}

/// Returns all objects with a field `selector`.
fn selections(value: &Value) -> Vec<&Value> {
    match value {
        Value::Object(fields) if fields.contains_key("selector") => vec![value],
        Value::Object(fields) => fields.values().flat_map(selections).collect(),
        Value::Array(items) => items.iter().flat_map(selections).collect(),
        _ => Vec::new(),
    }
}

#[test]
fn each_selection_of_pods_has_their_owner() {
    let uninspected = Workload { inspection_obstacle: Some("x".into()), services: Vec::new(), ..shop() };
    for workload in [shop(), uninspected] {
        let run = generate(&workload, &with_faults("all", None)).0;
        let all = selections(&run);
        assert!(
            all.len() >= 6 && all.iter().all(|it| it["owner"] == json!({"kind": "Deployment", "name": "shop"})),
            "{all:?}"
        );
    }
}

#[test]
fn faults_excuse_only_lines_of_errors_that_program_survives() {
    let run = generate(&shop(), &with_faults("all", None)).0;
    let fails = |line: &str, is_in_fault: bool| {
        let monitors = run["spec"]["monitors"].as_array().unwrap().iter().filter_map(|it| it.get("podLogs"));
        let mut active = monitors.filter(|it| !is_in_fault || it["outside"] == json!({"phase": "crash"}));
        active.any(|it| regex::RegexSet::new(typed::<Vec<String>>(it["patterns"].clone())).unwrap().is_match(line))
    };
    for line in [
        "panic: runtime error: index out of range",
        "fatal error: concurrent map writes",
        "WARNING: DATA RACE",
        "Segmentation fault (core dumped)",
        r#"Exception in thread "main" java.lang.OutOfMemoryError: Java heap space"#,
    ] {
        assert!(fails(line, true) && fails(line, false), "{line}");
    }
    for line in ["2027/01/03 http: panic serving 10.0.0.1:4: broken pipe", "Traceback (most recent call last):"] {
        assert!(!fails(line, true) && fails(line, false), "{line}");
    }
}

#[test]
fn clients_that_proxy_can_swallow_are_not_tested() {
    let meshed = Workload { proxy: Some("istio-proxy".into()), ..shop() };
    let not_tested =
        |workload, faults| generate(workload, &with_faults(faults, None)).0["spec"]["criteria"]["notTested"].clone();
    let expected = "whether the clients of abort, connect-and-close reach the application (because the proxy istio-proxy accepts them)";
    assert_eq!(not_tested(&meshed, "clients"), json!([expected]));
    assert!(not_tested(&meshed, "burst").is_null() && not_tested(&shop(), "all").is_null());
}

#[test]
fn list_selects_faults() {
    let steps = |list| steps(&generate(&shop(), &with_faults(list, None)).0).join(" ");
    assert_eq!(
        steps("abort,dead-connections,-abort"),
        "serve/serve network-faults/dead-connections network-faults/reconnect rest/rest leader-faults/dead-connections \
         calm-start/calm-start calm/calm no-requests/no-requests reconnect/reconnect"
    );
    assert_eq!(steps("kill"), "serve/serve kill/kill kill/settle");
    assert!(!steps("all, -burst").contains("burst") && steps("all,-kill").ends_with("old-pods-stop"));
    assert!(refusal(&shop(), &with_faults("stal", None)).contains("one of stall, reset"));
    assert!(refusal(&shop(), &with_faults("-burst", None)).contains("all,-burst"));
}

#[test]
fn shortest_durations_of_released_plugin_are_still_accepted() {
    for (faults, duration) in [("stall", "6m"), ("abort", "5m"), ("burst,reset", "7m"), ("all", "11m")] {
        generate(&shop(), &with_faults(faults, Some(duration)));
    }
}

#[test]
fn test_has_all_faults_in_one_cycle_and_equals_manifest_of_init() {
    let (ignore, ignore_log) = (vec!["main.cache".into()], vec!["^Traceback".into()]);
    let (run, hints) =
        generate_for(&test(), &shop(), &TestOptions { fail_fast: true, ignore, ignore_log, ..TestOptions::default() });
    let (spec, shortest) = (&run["spec"], generate(&shop(), &with_faults("all", Some("8m"))).0);
    assert_eq!((&run["metadata"]["name"], &spec["phases"][0]), (&json!("shop"), &shortest["spec"]["phases"][0]));
    assert_eq!((phases(&run), &spec["cycles"]), (phases(&shortest), &json!(1)));
    assert_eq!(spec["failurePolicy"]["stopOnFinding"], true);
    assert_eq!(spec["monitors"][1]["podLeaks"]["ignore"], json!(["main.cache"]));
    assert_eq!(spec["monitors"][3]["podLogs"]["ignore"], json!(["^Traceback"]));
    assert!(hints.contains("For about 9 minutes"), "{hints}");
    for options in [TestOptions::default(), release(None)] {
        assert_eq!(phases(&generate_for(&test(), &shop(), &options).0), phases(&generate(&shop(), &options).0));
    }
}

#[test]
fn large_workload_has_same_targets_in_each_cycle() {
    let mut workload = shop();
    workload.pods.replicas = 20;
    let run = generate(&workload, &with_faults("all", None)).0;
    let target = &run["spec"]["phases"][1]["steps"][0]["inject"]["template"]["target"];
    assert_eq!((&target["count"], &target["order"]), (&json!(4), &json!("Oldest")));
}

#[test]
fn soak_and_verdict_say_which_faults_are_left_out() {
    let refused = NetworkMode::Impossible("the cluster refuses ${it}".into());
    let cases = [
        (Workload { network_mode: refused, ..shop() }, "the network faults (because the cluster refuses ${it})"),
        (Workload { inspection_obstacle: Some("x".into()), ..shop() }, "what faults leave behind (because x)"),
        (example("redis"), "the faults burst, abort, unknown-paths (because the port is not known to speak HTTP"),
        (Workload { services: Vec::new(), ..shop() }, "the load (because no Service selects the pods)"),
    ];
    for (workload, part) in cases {
        let (run, hints) = generate(&workload, &with_faults("all", None));
        assert!(
            run["spec"]["criteria"]["notTested"][0].as_str().unwrap().contains(part) && hints.contains(part),
            "{hints}"
        );
    }
    for name in ["etcd", "nats", "postgresql", "tomcat"] {
        generate(&example(name), &with_faults("all", None));
    }
}

#[test]
fn shortest_soak_samples_more_often() {
    let interval = |duration| generate(&shop(), &options(duration)).0["spec"]["monitors"][1]["interval"].clone();
    assert_eq!([interval("2m"), interval("5m")], [json!("1s"), Value::Null]);
}

#[test]
fn jvm_with_read_only_tmp_causes_warning() {
    for (image, mounts, warns) in [
        ("eclipse-temurin:21", json!([]), true),
        ("eclipse-temurin:21", json!([{"name": "tmp", "mountPath": "/tmp"}]), false),
        ("javascript-shop:1", json!([]), false),
    ] {
        let mut workload = shop();
        let container = &mut workload.pods.template.spec.as_mut().unwrap().containers[0];
        container.image = Some(image.into());
        container.volume_mounts = typed(mounts);
        container.security_context = typed(json!({"readOnlyRootFilesystem": true}));
        assert_eq!(generate(&workload, &options("5m")).1.contains("read-only /tmp"), warns, "{image}");
    }
}

#[test]
fn schedule_has_separate_account() {
    let (schedule, _) = generate_for(&nightly(), &shop(), &TestOptions { rate: Some(5_000), ..options("1h") });
    let (spec, run) = (&schedule["spec"], &schedule["spec"]["runTemplate"]["spec"]);
    assert_eq!(
        [&spec["schedule"], &spec["serviceAccountName"], &run["serviceAccountName"]],
        ["0 2 * * *", "soak-shop-scheduler", "soak-shop"]
    );
    assert_eq!([&run["loads"][0]["rate"], &run["loads"][0]["workers"]], [5_000, 3]);
    assert_eq!(run["loads"][0]["http"]["connectionLifetime"], "1s", "the worker would run out of ports");
}

#[test]
fn load_without_probe_accepts_missing_root() {
    let mut workload = shop();
    workload.pods.template.spec =
        typed(json!({"containers": [{"name": "web", "ports": [{"name": "web", "containerPort": 8_080}]}]}));
    let (run, _) = generate(&workload, &options("5m"));
    assert!(run["spec"]["loads"][0]["http"]["requests"][0]["expectedStatus"].as_array().unwrap().contains(&json!(404)));
}

#[test]
fn workload_without_inspector_or_rollouts_still_gets_soak() {
    let mut workload = Workload { inspection_obstacle: Some("a policy forbids it".into()), ..shop() };
    let (run, hints) = generate(&workload, &options("8h"));
    assert!(run["spec"]["criteria"]["checks"][2]["max"] == "7Mi" && hints.contains("a policy forbids it"), "{run}");
    let spec = json!({"selector": workload.pods.selector, "template": workload.pods.template, "updateStrategy": {"type": "OnDelete"}});
    workload.pods = typed::<DaemonSet>(json!({"spec": spec, "status": {"desiredNumberScheduled": 40}})).into();
    let (run, hints) =
        generate(&Workload { kind: WorkloadKind::DaemonSet, services: Vec::new(), ..workload }, &options("2m"));
    assert!(run["spec"]["loads"].is_null() && run["spec"]["phases"][1]["name"] == "kill");
    assert!(
        ["no Service", "leaves out leaks (because", "searches no logs"].iter().all(|it| hints.contains(it)),
        "{hints}"
    );
}

#[test]
fn load_goes_to_clients_port_of_main_container() {
    for (name, protocol, address) in
        [("nats", "tcp", "shop:4222"), ("redis", "tcp", "shop:6379"), ("etcd", "grpc", "shop:2379")]
    {
        let (run, _) = generate(&example(name), &options("5m"));
        assert_eq!(run["spec"]["loads"][0][protocol]["address"], address, "{name}");
    }
}

#[test]
fn protocol_follows_app_protocol_name_and_number() {
    for (port, field, expected) in [
        (json!({"port": 8_080, "name": "grpc"}), "/grpc/requests/0/expectedStatus/3", "Unimplemented"),
        (json!({"port": 80, "name": "http", "appProtocol": "grpc"}), "/grpc/address", "shop:80"),
        (json!({"port": 81, "appProtocol": "kubernetes.io/h2c"}), "/http/protocol", "HTTP2"),
        (json!({"port": 81, "name": "grpc-web"}), "/http/requests/0/url", "http://shop:81/"),
        (json!({"port": 443}), "/http/requests/0/url", "https://shop:443/"),
        (json!({"port": 5_000, "name": "tcp-sql"}), "/tcp/address", "shop:5000"),
    ] {
        let ports = json!([port, {"port": 9_090, "name": "http-metrics"}, {"port": 7_000, "name": "gossip"}]);
        let (run, _) = generate(&serving(&ports), &options("5m"));
        assert_eq!(run["spec"]["loads"][0].pointer(field), Some(&json!(expected)), "{ports}");
    }
}

#[test]
fn undecided_port_is_named_and_options_choose() {
    let workload = serving(&json!([{"port": 1_883, "name": "mqtt"}, {"port": 5_672, "name": "amqp"}]));
    let (run, hints) = generate(&workload, &options("5m"));
    assert!(run["spec"]["loads"].is_null() && hints.contains("1883 (mqtt), 5672 (amqp) with --port"), "{hints}");
    let with = |port: &str, path: Option<&str>| TestOptions {
        port: Some(port.into()),
        paths: path.into_iter().map(Into::into).collect(),
        ..options("5m")
    };
    assert_eq!(generate(&workload, &with("amqp", None)).0["spec"]["loads"][0]["tcp"]["address"], "shop:5672");
    let (run, _) = generate(&workload, &with("1883", Some("/a b")));
    assert_eq!(
        run["spec"]["loads"][0]["http"]["requests"],
        json!([{"name": "request", "url": "http://shop:1883/a%20b"}])
    );
    assert!(refusal(&workload, &with("80", None)).starts_with("--port: "));
}

#[test]
fn single_pod_must_answer_before_and_after_its_replacement() {
    let (run, hints) = generate(&example("redis"), &options("5m"));
    let phases: Vec<&Value> = run["spec"]["phases"].as_array().unwrap().iter().map(|phase| &phase["name"]).collect();
    assert_eq!(phases, ["serve", "restart", "kill", "recovered"]);
    assert_eq!(run["spec"]["criteria"]["checks"][0]["outside"], json!({"phases": ["restart", "kill"]}));
    assert!(hints.contains("only one pod"), "{hints}");
}

#[test]
fn worker_is_judged_by_its_log_and_gets_no_warning_about_requests() {
    let (run, hints) = generate(&example("no-queue"), &options("5m"));
    assert!(hints.contains("leaves out the load") && !hints.contains("requests"), "{hints}");
    let patterns: Vec<String> = typed(run["spec"]["monitors"][3]["podLogs"]["patterns"].clone());
    let patterns = regex::RegexSet::new(patterns).unwrap();
    for error in [r#"{"level":"error"}"#, "level=error", r#"{"level":50}"#, "12:00 ERROR a", "E1231 1", "Error: a"] {
        assert!(patterns.is_match(error), "{error}");
    }
    for other in [r#"{"level":"info","errors":0}"#, "level=info error=nil", "INFO 0 errors", r#"{"level":500}"#] {
        assert!(!patterns.is_match(other), "{other}");
    }
}

#[test]
fn script_arrives_unchanged_with_its_files() {
    let script = "  import {a} from './lib.js';\r\n\tget(`${__ENV.BASE_URL}/ü`); // '.env' \n\n";
    let files = [("main.js", script), ("lib.js", "open(\"users.csv\")"), ("users.csv", "no")];
    let mut k6 = with_script(Tool::K6, "main.js");
    k6.script.as_mut().unwrap().files = files.map(|(name, text)| (name.into(), text.into())).into();
    assert_eq!(documents(&manifest(&k6, &options("5m")))[0]["data"], files.into_iter().collect::<Value>());
    assert_eq!(generate(&k6, &options("5m")).0["spec"]["loads"][0]["env"][0]["value"], "http://web:81");
    let (run, hints) = generate(&with_script(Tool::Locust, "tasks.py"), &options("5m"));
    assert!(run["spec"]["loads"][0]["locust"]["host"] == "http://web:81" && hints.contains("tasks.py"), "{hints}");
}

#[test]
fn wrong_arguments_name_cure() {
    let error = |options: TestOptions| refusal(&shop(), &options);
    assert_eq!(error(options("30s")), "--duration: must be at least 2m");
    let schedule = Setting { schedule: Some("nightly".into()), ..MANIFEST };
    assert!(Soak::new(&shop(), &options("5m"), &schedule).err().unwrap().to_string().starts_with("--schedule: "));
    for valid in ["deployment/a", "deploy/a", "deployments.apps/a", "sts/a", "StatefulSet/a", "ds/a"] {
        assert!(valid.parse::<WorkloadRef>().is_ok(), "{valid}");
    }
    assert!(["shop", "pod/a", "deploy/", "deploy/a/b"].iter().all(|it| it.parse::<WorkloadRef>().is_err()));
}

fn release(faults: Option<&str>) -> TestOptions {
    TestOptions {
        new_image: Some("example/shop:1.43".into()),
        faults: faults.map_or_default(list),
        ..TestOptions::default()
    }
}

fn phases(run: &Value) -> String {
    let names = run["spec"]["phases"].as_array().unwrap().iter().map(|phase| phase["name"].as_str().unwrap());
    names.collect::<Vec<_>>().join(" ")
}

#[test]
fn release_is_measured_between_two_periods_of_old_version() {
    let (run, hints) = generate(&shop(), &release(None));
    assert_eq!(phases(&run), "prepare warm-up-old old rollout warm-up-new new rollback warm-up-again after-rollback");
    assert!(hints.contains("about 10 minutes") && hints.contains("no data that the new one has migrated"), "{hints}");
    let checks = run["spec"]["criteria"]["checks"].as_array().unwrap();
    let compared = checks.iter().filter(|check| check["comparedWith"]["phases"] == json!(["old", "after-rollback"]));
    assert_eq!(compared.count(), 2);
    assert!(checks[0].get("outside").is_none(), "no request may fail in the rollout");
    let compared =
        json!({"phase": "new", "comparedWith": ["old", "after-rollback"], "monitor": "health", "container": "web"});
    assert_eq!(run["spec"]["criteria"]["release"], compared);

    let (run, _) = generate(&shop(), &release(Some("all")));
    assert_eq!(
        phases(&run),
        "prepare warm-up-old old rollout warm-up-new new client-faults network-faults outages calm-start calm no-requests crash fill-pools reconnect restart kill rollback warm-up-again after-rollback"
    );
}

#[test]
fn release_works_for_each_kind_of_workload() {
    let mut single = shop();
    single.pods.replicas = 1;
    let mut recreated = shop();
    recreated.pods.strategy = Strategy::Recreate;
    let excused =
        |workload: &Workload| generate(workload, &release(None)).0["spec"]["criteria"]["checks"][0]["outside"].clone();
    assert_eq!(excused(&single), Value::Null, "a Deployment starts the next pod first");
    for workload in [&recreated, &Workload { kind: WorkloadKind::StatefulSet, ..single.clone() }] {
        assert_eq!(excused(workload), json!({"phases": ["prepare", "rollout", "rollback"]}));
    }
    let uninspected = Workload { inspection_obstacle: Some("a policy forbids it".into()), ..shop() };
    let (worker, stateful) =
        (Workload { services: Vec::new(), ..shop() }, Workload { kind: WorkloadKind::StatefulSet, ..shop() });
    for workload in [&single, &recreated, &uninspected, &worker, &stateful] {
        for faults in [None, Some("all"), Some("kill")] {
            generate(workload, &release(faults));
        }
    }
}

#[test]
fn release_that_can_test_nothing_is_refused() {
    let error = |workload: &Workload, image: &str| {
        refusal(workload, &TestOptions { new_image: Some(image.into()), ..TestOptions::default() })
    };
    let mut workload = shop();
    workload.pods.template.spec.as_mut().unwrap().containers[0].image = Some("shop:1".into());
    assert!(error(&workload, "shop:1").contains("has this image already"));
    assert!(error(&workload, "shop:2' || true").contains("must be the reference of an image"));
    workload.pods.strategy = Strategy::OnDelete;
    assert!(error(&workload, "shop:2").contains("would replace no pod"));
    let spec = json!({"replicas": 2, "selector": {}, "template": workload.pods.template, "updateStrategy": {"rollingUpdate": {"partition": 1}}});
    workload.pods = typed::<k8s_openapi::api::apps::v1::StatefulSet>(json!({"spec": spec})).into();
    assert!(error(&workload, "shop:2").contains("has a partition"));
    assert!(!phases(&generate(&workload, &TestOptions::default()).0).contains("restart"));
    workload.pods.replicas = 0;
    assert!(error(&workload, "shop:2").contains("Gate a canary"));
}

#[test]
fn scheduled_release_warns_and_checks_old_image_first() {
    let (schedule, hints) = generate_for(&nightly(), &shop(), &release(None));
    assert!(hints.contains("Warning: each run of the schedule tests this one release"), "{hints}");
    assert_eq!(schedule["spec"]["runTemplate"]["spec"]["setup"][1]["name"], "image-is-still-old");
    assert!(!generate(&shop(), &release(None)).1.contains("Warning"));
}

#[test]
fn release_reaches_all_containers_with_old_image_and_names_its_risks() {
    let container = |name: &str, image: &str| json!({"name": name, "image": image, "imagePullPolicy": "Always"});
    let pod = json!({
        "initContainers": [container("migrate", "shop:1"), container("wait", "busybox:1")],
        "containers": [container("shop", "shop:1"), container("jobs", "shop:1"), container("proxy", "envoy:1")],
    });
    let metadata = json!({"annotations": {"argocd.argoproj.io/tracking-id": "shop"}});
    let pods = typed::<Deployment>(
        json!({"metadata": metadata, "spec": {"replicas": 2, "selector": {}, "template": {"spec": pod}}}),
    )
    .into();
    let (run, hints) = generate(
        &Workload { pods, ..shop() },
        &TestOptions { accept: vec!["GET /items: [].price".into()], ..release(None) },
    );
    let patch = &run["spec"]["phases"][3]["steps"][0]["resource"]["manifest"]["spec"]["patch"]["patch"]["spec"]["template"]
        ["spec"];
    let new = |name: &str| json!({"name": name, "image": "example/shop:1.43"});
    assert_eq!(*patch, json!({"initContainers": [new("migrate")], "containers": [new("shop"), new("jobs")]}));
    for part in
        ["init container migrate, container shop, container jobs", "new pods pull shop:1 again", "Argo CD manages"]
    {
        assert!(hints.contains(part), "{hints}");
    }
    assert!(run["spec"]["monitors"][1]["alerts"][0]["message"].as_str().unwrap().starts_with("Argo CD has restored"));
    assert_eq!(run["spec"]["criteria"]["release"]["accept"], json!(["GET /items: [].price"]));
}
