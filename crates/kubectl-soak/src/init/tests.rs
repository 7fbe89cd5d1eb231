//! Soaks for workloads as users have them.

use k8s_openapi::api::apps::v1::{DaemonSet, Deployment};
use serde::de::DeserializeOwned;

use super::{
    workload::{Kind, Strategy},
    *,
};
use crate::{commands::validate, input::manifest};

fn shape(duration: &str) -> Shape {
    Shape { duration: duration.parse().unwrap(), schedule: None, rate: 50 }
}

fn typed<T: DeserializeOwned>(object: Value) -> T {
    serde_json::from_value(object).unwrap()
}

fn shop() -> Workload {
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
    Workload {
        kind: Kind::Deployment,
        name: "shop".into(),
        namespace: "team".into(),
        pods: typed::<Deployment>(
            json!({"spec": {"replicas": 4, "selector": {"matchLabels": labels}, "template": template}}),
        )
        .into(),
        services: vec![
            service("other", "10.0.0.1", "other"),
            service("peers", "None", "shop"),
            service("web", "10.0.0.2", "shop"),
        ],
        budgets: vec![typed(json!({"metadata": {"name": "shop"}, "spec": {"selector": {}, "minAvailable": "50%"}}))],
    }
}

/// Returns the manifest, which must be valid without a warning, and the weaknesses.
fn generate(workload: &Workload, shape: &Shape) -> (Value, String) {
    let soak = Soak::new(workload, shape).unwrap();
    let manifests = manifest::parse("soak.yaml", &(soak.header + &soak.manifest)).unwrap();
    let checked = validate::validate(&manifests, false).remove(0);
    assert!(checked.problems.is_empty() && checked.warnings.is_empty(), "{}\n{}", checked.lines(), soak.manifest);
    (manifests[0].value.clone(), soak.hints.join("\n"))
}

#[test]
fn soak_follows_service_probe_limit_and_budget() {
    let (run, hints) = generate(&shop(), &shape("8h"));
    let spec = &run["spec"];
    assert!(
        !hints.contains("Weakness") && hints.contains("kubectl label namespace team soak.dev/injection=allowed"),
        "{hints}"
    );
    assert_eq!(spec["loads"][0]["http"]["requests"][0]["url"], "http://web:81/ready?a=$${b}");
    let target = &spec["phases"][1]["steps"][0]["inject"]["template"]["target"];
    assert_eq!(*target, json!({"selector": {"matchLabels": {"app": "shop", "canary": "true"}}, "count": 2}));
    let thresholds: Vec<&Value> =
        spec["criteria"]["checks"].as_array().unwrap().iter().map(|check| &check["max"]).collect();
    assert_eq!(thresholds, ["0%", "2s", "39Mi"]);
    assert_eq!((&spec["duration"], &spec["evidence"]["redact"][0]["secretName"]), (&json!("8h"), &json!("db")));
}

#[test]
fn schedule_has_separate_account() {
    let (schedule, _) = generate(&shop(), &Shape { schedule: Some("0 2 * * *".into()), rate: 5_000, ..shape("1h") });
    let (spec, run) = (&schedule["spec"], &schedule["spec"]["runTemplate"]["spec"]);
    assert_eq!(
        [&spec["schedule"], &spec["serviceAccountName"], &run["serviceAccountName"]],
        ["0 2 * * *", "soak-shop-scheduler", "soak-shop"]
    );
    assert_eq!([&run["loads"][0]["rate"], &run["loads"][0]["workers"]], [5_000, 3]);
    assert_eq!(run["loads"][0]["http"]["connectionLifetime"], "1s", "the worker would run out of ports");
}

#[test]
fn each_weakness_names_its_step() {
    let mut workload = Workload { budgets: Vec::new(), ..shop() };
    workload.pods.template.spec =
        typed(json!({"containers": [{"name": "web", "ports": [{"name": "web", "containerPort": 8_080}]}]}));
    workload.pods.replicas = 1;
    workload.pods.strategy = Strategy::Recreate;
    let (run, hints) = generate(&workload, &shape("5m"));
    let weaknesses: Vec<&str> = hints.lines().filter(|line| line.starts_with("Weakness")).collect();
    let expected = [
        ("one replica", "kill"),
        ("readiness", "restart"),
        ("preStop", "restart"),
        ("strategy", "restart"),
        ("memory limit", "serve"),
    ];
    assert_eq!(weaknesses.len(), expected.len(), "{hints}");
    for (line, (weakness, step)) in weaknesses.into_iter().zip(expected) {
        assert!(line.contains(weakness) && line.contains(&format!("The step {step} ")), "{line}");
    }
    assert!(run["spec"]["loads"][0]["http"]["requests"][0]["expectedStatus"].as_array().unwrap().contains(&json!(404)));
}

#[test]
fn workload_without_http_or_rollouts_still_gets_soak() {
    let mut workload = Workload { kind: Kind::DaemonSet, ..shop() };
    workload.services = vec![typed(
        json!({"metadata": {"name": "redis"}, "spec": {"selector": {"app": "shop"}, "ports": [{"port": 6_379}]}}),
    )];
    let spec = json!({"selector": workload.pods.selector, "template": workload.pods.template, "updateStrategy": {"type": "OnDelete"}});
    workload.pods = typed::<DaemonSet>(json!({"spec": spec, "status": {"desiredNumberScheduled": 40}})).into();
    let (run, hints) = generate(&workload, &shape("2m"));
    assert!(run["spec"]["loads"].is_null() && run["spec"]["phases"][0]["name"] == "kill");
    assert!(
        ["no port of the Service redis", "no leak check", "searches no logs"].iter().all(|it| hints.contains(it)),
        "{hints}"
    );
}

#[test]
fn wrong_arguments_name_cure() {
    let error = |shape: Shape| Soak::new(&shop(), &shape).err().unwrap().to_string();
    assert_eq!(error(shape("30s")), "--duration: must be at least 2m");
    assert!(error(Shape { schedule: Some("nightly".into()), ..shape("5m") }).starts_with("--schedule: "));
    for valid in ["deployment/a", "deploy/a", "deployments.apps/a", "sts/a", "StatefulSet/a", "ds/a"] {
        assert!(valid.parse::<WorkloadRef>().is_ok(), "{valid}");
    }
    assert!(["shop", "pod/a", "deploy/", "deploy/a/b"].iter().all(|it| it.parse::<WorkloadRef>().is_err()));
}
