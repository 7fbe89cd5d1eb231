//! Whole specs for a range of workloads and options. To accept a change, run the test with `SOAK_TEST_UPDATE=1`.

use std::{env, fs, path::Path};

use super::*;
use crate::openapi::{Document, Limits};
use soak_api::spec::test::{Method, parse_key};
use soak_plan::permissions;

fn cases() -> Vec<(&'static str, Workload, TestOptions)> {
    let items = || TestOptions { paths: vec!["/items/1".into()], ..TestOptions::default() };
    let all = || TestOptions { faults: list("all"), ..items() };
    let gate = || TestOptions { new_image: Some("shop:2".into()), ..items() };
    let mut one = shop();
    (one.pods.replicas, one.pods.strategy) = (1, Strategy::Recreate);
    let mut many = shop();
    (many.pods.replicas, many.network_mode) = (40, NetworkMode::Node);
    let neighbor = json!({"metadata": {"name": "stable", "labels": {"app": "shop"}}, "spec": {"containers": [{"name": "a", "ports": [{"name": "web", "containerPort": 1}]}]}});
    let operations = json!({"openapi": "3.0.0", "paths": {
        "/items/{id}": {"get": {"parameters": [{"name": "id", "in": "path", "required": true, "schema": {"type": "integer"}}]}, "delete": {}},
        "/items": {"post": {"requestBody": {"required": true, "content": {"application/json": {"example": {"a": "${b}"}, "schema": {"properties": {"name": {"type": "string"}}}}}}}},
        "/logout": {"get": {}},
    }});
    let api = TestOptions {
        methods: vec![Method::Get, Method::Post],
        token_from: parse_key("login/token").ok(),
        headers_from: vec!["X-Key=login/key".parse().unwrap()],
        paths: vec!["/{uuid}/{n}/{shop}".into()],
        parameters: values("shop=a,shop=b"),
        ..all()
    };
    let uninspected = Workload { inspection_obstacle: Some("a policy forbids it".into()), ..shop() };
    vec![
        ("defaults", shop(), TestOptions::default()),
        ("all-faults", shop(), TestOptions { ignore: vec!["heap".into()], ignore_log: vec!["^a".into()], ..all() }),
        ("shortest", shop(), TestOptions { duration: "8m".parse().ok(), ..all() }),
        ("three-hours", many, TestOptions { duration: "3h".parse().ok(), rate: Some(5_000), ..all() }),
        ("one-pod", one.clone(), TestOptions { rate: Some(2), ..all() }),
        ("gate", shop(), TestOptions { accept: vec!["price".into()], ..gate() }),
        ("gate-with-outage-and-faults", one, TestOptions { faults: list("all"), ..gate() }),
        ("gate-of-canary", Workload { neighbors: vec![typed(neighbor)], ..uninspected.clone() }, gate()),
        ("scheduled-gate", shop(), gate()),
        (
            "openapi",
            Workload { description: Document::parse(operations.to_string().as_bytes(), Limits::PLUGIN).ok(), ..shop() },
            api,
        ),
        ("without-inspector", uninspected, all()),
        (
            "worker",
            Workload { kind: WorkloadKind::DaemonSet, services: Vec::new(), ..shop() },
            TestOptions { faults: list("all"), ..TestOptions::default() },
        ),
        ("grpc", serving(&json!([{"name": "grpc-tls", "port": 443}])), TestOptions { paths: Vec::new(), ..all() }),
        (
            "tcp",
            Workload { kind: WorkloadKind::StatefulSet, ..serving(&json!([{"port": 6_379}])) },
            TestOptions { paths: Vec::new(), ..all() },
        ),
        ("k6", with_script(Tool::K6, "load.js"), TestOptions { paths: Vec::new(), ..all() }),
        ("locust", with_script(Tool::Locust, "load.py"), TestOptions::default()),
    ]
}

#[test]
fn specs_equal_their_snapshots() {
    for (name, workload, options) in cases() {
        let setting = if name.starts_with("scheduled") { nightly() } else { MANIFEST };
        generate_for(&setting, &workload, &options);
        let spec = json!(Soak::new(&workload, &options, &setting).unwrap().spec);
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

#[test]
fn account_for_tests_can_execute_each_spec() {
    let granted = permissions::for_test().known;
    for (name, workload, options) in cases() {
        let workload = Workload { can_read_usage: false, ..workload };
        let spec = Soak::new(&workload, &options, &test()).unwrap().spec;
        let needed = permissions::for_run(&spec, &Plan::parse(&spec).unwrap(), &soak_expr::Scope::new());
        assert_eq!(needed.unknown.len(), 0, "{name}");
        for need in needed.known {
            let same = granted.iter().filter(|it| it.kind == need.kind && it.subresource == need.subresource);
            let verbs: Vec<&str> = same.flat_map(|it| it.verbs.clone()).collect();
            assert!(need.verbs.iter().all(|verb| verbs.contains(verb)), "{name}: {need:?}");
        }
    }
}
