//! Selectors, and the annotation with the options of a workload.

use super::*;
use crate::{
    annotation::Defaults,
    fleet::{Fleet, with_any_workload},
};
use soak_api::{
    spec::{selector::Selector, test::TestSpec},
    status::night::Exclusion,
};

fn combine(author: Author, own: &Value, annotation: &str) -> Result<Value, String> {
    let defaults = Defaults { fields: own.as_object().unwrap().clone(), author, is_shared: author == Author::Manifest };
    let mut test = json!(defaults.combine(&"deployment/shop".parse().unwrap(), Some(annotation))?);
    test.as_object_mut().unwrap().remove("workloadRef");
    Ok(test)
}

#[test]
fn command_overrides_annotation_which_overrides_template() {
    let (own, annotation) = (json!({"rate": 5, "failFast": true}), "rate: 9\r\nfailFast: false\r\npaths: [/a]\r\n");
    assert_eq!(combine(Author::Command, &own, annotation), Ok(json!({"rate": 5, "failFast": true, "paths": ["/a"]})));
    assert_eq!(combine(Author::Manifest, &own, annotation), Ok(json!({"rate": 9, "paths": ["/a"]})));
    for empty in ["", "{}", "# later", "skip"] {
        assert_eq!(combine(Author::Command, &own, empty).as_ref(), Ok(&own), "{empty}");
    }
    let script = "k6: {configMapKeyRef: {name: a, key: b.js}}";
    assert_eq!(combine(Author::Manifest, &own, script).unwrap().get("rate"), None);
    assert_eq!(combine(Author::Command, &json!({"paths": ["/a"]}), script), Ok(json!({"paths": ["/a"]})));
}

#[test]
fn invalid_annotation_names_its_field() {
    let aliases: Vec<String> = (1..30).map(|it| format!("a{it}: &a{it} [*a{0}, *a{0}]", it - 1)).collect();
    for (annotation, expected) in [
        ("pathz: [/a]", "is invalid: pathz: unknown field; see kubectl explain"),
        ("paths: /a", "is invalid: paths: invalid type"),
        ("rate: many", "is invalid: rate: invalid type"),
        ("faults: [fire]", "(with the annotation soak.dev/test)"),
        ("true", "must be `skip`, or the fields"),
        ("paths: [", "is invalid"),
        ("newImage: other", "newImage must not be set"),
        ("workloadRef: {kind: Deployment, name: db}", "workloadRef must not be set"),
        ("replaceDependency: {kind: Deployment, name: db}", "replaceDependency must not be set"),
        ("agreedPlan: x", "agreedPlan must not be set"),
        (&"#".repeat(20_000), "must have at most 16 KiB"),
        (&"[".repeat(9_000), "is invalid"),
        (&format!("a0: &a0 [x]\n{}", aliases.join("\n")), "is invalid"),
    ] {
        let error = combine(Author::Manifest, &json!({}), annotation).unwrap_err();
        assert!(error.contains(expected), "{annotation:.40}: {error}");
    }
}

#[test]
fn annotation_writes_only_with_allowed_methods() {
    let (write, operations) =
        ("{write: POST /jobs, body: '{token}', until: done}", "{openapi: {path: /api}, methods: [GET, PUT]}");
    for (author, fix) in [(Author::Command, "--methods GET,P"), (Author::Manifest, "methods: [GET, P")] {
        for annotation in [write, operations] {
            let error = combine(author, &json!({}), annotation).unwrap_err();
            assert!(error.contains("asks for writes") && error.contains(fix), "{error}");
        }
        let posts = json!({"methods": ["GET", "POST"]});
        assert_eq!(
            combine(author, &posts, write),
            Ok(json!({"write": "POST /jobs", "body": "{token}", "until": "done"}))
        );
        assert!(!combine(author, &posts, operations).unwrap().to_string().contains("PUT"));
        assert_eq!(combine(author, &json!({"methods": ["GET"]}), write), Ok(json!({})));
    }
    assert_eq!(combine(Author::Manifest, &json!({"methods": ["POST"]}), ""), Ok(json!({})));
    assert!(combine(Author::Command, &json!({"methods": ["POST"]}), "").unwrap_err().contains("requires --openapi"));
}

fn object(name: &str, annotation: Option<&str>, pod: &Value) -> Value {
    let annotations: Value = annotation.iter().map(|text| ("soak.dev/test", *text)).collect();
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": pod});
    json!({"metadata": {"name": name, "annotations": annotations}, "spec": {"replicas": 1, "selector": {}, "template": template}})
}

#[test]
fn selector_leaves_out_what_can_be_database() {
    let probe = json!({"httpGet": {"port": 80}});
    let web = json!({"containers": [{"name": "web", "ports": [{"containerPort": 80}], "readinessProbe": probe}]});
    let server = json!({"name": "redis", "image": "redis", "ports": [{"containerPort": 6_379}]});
    let exporter = json!({"name": "metrics", "image": "redis-exporter", "ports": [{"containerPort": 9_121}], "livenessProbe": probe});
    let (redis, no_port) = (json!({"containers": [exporter, server]}), json!({"containers": [{"name": "main"}]}));
    let mut with_claim = web.clone();
    with_claim["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    let mut idle = object("idle", None, &web);
    idle["spec"]["replicas"] = 0.into();
    let rollout = json!({"metadata": {"name": "shop"}, "spec": {"workloadRef": {"name": "template"}}});
    let deployments = json!([
        object("web", None, &web),
        object("worker", None, &no_port),
        object("mysql", None, &no_port),
        object("redis", None, &redis),
        object("minio", None, &with_claim),
        object("asked", Some(""), &redis),
        object("skipped", Some("skip\n"), &web),
        object("wrong", Some("x: 1"), &web),
        object("template", Some(""), &web),
        idle,
    ]);
    let fleet = Fleet {
        deployments: typed(deployments),
        stateful_sets: typed(json!([object("etcd", None, &web), object("chat", Some("{}"), &web)])),
        rollouts: typed(json!([rollout, {"metadata": {"name": "odd"}, "spec": {"replicas": "x"}}])),
        services: typed(json!([{"metadata": {"name": "mysql"}, "spec": {"selector": {"app": "mysql"}}}])),
        ..Fleet::default()
    };
    let defaults = Defaults { fields: serde_json::Map::new(), author: Author::Manifest, is_shared: true };
    let tests = fleet.select(&Selector::default(), &defaults);
    let names = |is_wanted: fn(&Result<TestSpec, Exclusion>) -> bool| {
        tests.iter().filter(|(_, test)| is_wanted(test)).map(|(workload, _)| &*workload.name).collect::<Vec<_>>()
    };
    assert_eq!(names(Result::is_ok), ["asked", "web", "worker", "chat", "shop"]);
    assert_eq!(names(|it| matches!(it, Err(Exclusion::Refused(_)))), ["wrong", "odd"]);
    let left_out = names(|it| matches!(it, Err(Exclusion::LeftOut(_))));
    assert_eq!(left_out, ["idle", "minio", "mysql", "redis", "skipped", "template", "etcd"]);
    assert!(fleet.select(&Selector::from_iter([("tier", "none")]), &defaults).is_empty());
}

#[test]
fn template_of_selector_names_no_workload_and_no_release() {
    let check = |run: Value| {
        let spec = json!({"schedule": "@daily", "serviceAccountName": "a", "workloadSelector": {}, "runTemplate": {"spec": run}});
        with_any_workload(typed(spec)).map(drop).map_err(|error| error.path)
    };
    assert_eq!(check(json!({"test": {"methods": ["GET", "POST"]}})), Ok(()));
    assert_eq!(check(json!({"cycles": 1})), Err("spec.runTemplate.spec.test".into()));
    for field in ["newImage", "workloadRef", "pathz"] {
        assert_eq!(check(json!({"test": {field: "x"}})), Err(format!("spec.runTemplate.spec.test.{field}")));
    }
}

#[test]
fn plan_has_settings_without_secrets_and_load_renews_its_token() {
    let oauth2 = json!({"tokenUrl": "https://login/${x}", "clientId": "a", "clientSecretFrom": {"secretKeyRef": {"name": "s", "key": "k"}}});
    let options: TestOptions = typed(json!({"rate": 7, "oauth2": oauth2}));
    let Soak { spec, plan, .. } = Soak::new(&shop(), &options, &test()).unwrap();
    assert_eq!(json!(spec)["loads"][0]["http"]["auth"]["oauth2"]["tokenUrl"], "https://login/$${x}");
    let settings = ["preStop hook of web", "readiness probe of web", "memory limit of web", "option rate"]
        .map(|it| &*plan.settings[it]);
    assert_eq!(settings, ["sleep 5s", "GET /ready delay=0s timeout=2s period=10s #failure=3", "1Gi", "7"]);
}
