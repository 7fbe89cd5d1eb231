//! Whole specs for a range of workloads and options. To accept a change, run the test with `SOAK_TEST_UPDATE=1`.

use std::{env, fs, path::Path};

use super::*;
use crate::init::{inspection::NetworkMode, openapi::Document};
use soak_api::SoakRunSpec;

fn cases() -> Vec<(&'static str, Workload, Shape)> {
    let items = || Shape { path: vec!["/items/1".into()], ..Shape::default() };
    let all = || Shape { faults: "all".parse().ok(), ..items() };
    let gate = || Shape { new_image: Some("shop:2".into()), ..items() };
    let mut one = shop();
    (one.pods.replicas, one.pods.strategy) = (1, Strategy::Recreate);
    let mut many = shop();
    (many.pods.replicas, many.network_mode) = (40, NetworkMode::Node);
    let neighbor = json!({"metadata": {"name": "stable", "labels": {"app": "shop"}}, "spec": {"containers": [{"name": "a", "ports": [{"name": "web", "containerPort": 1}]}]}});
    let operations = json!({"openapi": "3.0.0", "paths": {
        "/items/{id}": {"get": {"parameters": [{"name": "id", "in": "path", "required": true, "schema": {"type": "integer"}}]}},
        "/items": {"post": {"requestBody": {"required": true, "content": {"application/json": {"example": {"a": "${b}"}}}}}},
        "/logout": {"get": {}},
    }});
    let api = Shape {
        openapi: Some("api.json".into()),
        methods: vec![openapi::Method::Get, openapi::Method::Post],
        token_from: "login/token".parse().ok(),
        header_from: vec!["X-Key=login/key".parse().unwrap()],
        path: vec!["/{uuid}/{n}/{shop}".into()],
        parameter: vec![("shop".into(), "a".into()), ("shop".into(), "b".into())],
        ..all()
    };
    let uninspected = Workload { inspection_obstacle: Some("a policy forbids it".into()), ..shop() };
    let script = |name: &str| {
        let path = env::temp_dir().join("soak-snapshots").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, "script").unwrap();
        Some(path)
    };
    vec![
        ("defaults", shop(), Shape::default()),
        ("all-faults", shop(), Shape { ignore: vec!["heap".into()], ignore_log: vec!["^a".into()], ..all() }),
        ("shortest", shop(), Shape { duration: "8m".parse().ok(), ..all() }),
        ("three-hours", many, Shape { duration: "3h".parse().ok(), rate: Some(5_000), ..all() }),
        ("one-pod", one.clone(), Shape { rate: Some(2), ..all() }),
        ("gate", shop(), Shape { accept: vec!["price".into()], ..gate() }),
        ("gate-with-outage-and-faults", one, Shape { faults: "all".parse().ok(), ..gate() }),
        ("gate-of-canary", Workload { neighbors: vec![typed(neighbor)], ..uninspected.clone() }, gate()),
        ("scheduled-gate", shop(), Shape { schedule: Some("0 2 * * *".into()), ..gate() }),
        ("openapi", Workload { description: Document::parse(operations.to_string().as_bytes()).ok(), ..shop() }, api),
        ("without-inspector", uninspected, all()),
        (
            "worker",
            Workload { kind: Kind::DaemonSet, services: Vec::new(), ..shop() },
            Shape { faults: "all".parse().ok(), ..Shape::default() },
        ),
        ("grpc", serving(&json!([{"name": "grpc-tls", "port": 443}])), Shape { path: Vec::new(), ..all() }),
        (
            "tcp",
            Workload { kind: Kind::StatefulSet, ..serving(&json!([{"port": 6_379}])) },
            Shape { path: Vec::new(), ..all() },
        ),
        ("k6", shop(), Shape { k6: script("load.js"), path: Vec::new(), ..all() }),
        ("locust", shop(), Shape { locust: script("load.py"), ..Shape::default() }),
    ]
}

#[test]
fn specs_equal_their_snapshots() {
    for (name, workload, shape) in cases() {
        let manifest = generate(&workload, &shape).0;
        let spec = manifest.pointer("/spec/runTemplate/spec").unwrap_or(&manifest["spec"]);
        let spec = json!(typed::<SoakRunSpec>(spec.clone()));
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("snapshots/{name}.json"));
        if env::var_os("SOAK_TEST_UPDATE").is_some() {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, format!("{spec:#}\n")).unwrap();
        }
        let stored = fs::read_to_string(path).unwrap();
        let current = format!("{spec:#}\n");
        let difference = stored.lines().zip(current.lines()).enumerate().find(|(_, (old, new))| old != new);
        assert!(stored == current, "{name}: {difference:?}");
    }
}
