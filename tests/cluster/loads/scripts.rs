//! Scripts of k6 and Locust.

use serde_json::json;

use super::{Web, message, until_aborted, with_step};
use soak_api::checkpoint::{Outcome, RunPhase};

const K6: &str = r"
import http from 'k6/http';
import { Counter } from 'k6/metrics';
import { host } from './settings.js';
const orders = new Counter('orders');
export const options = {
  scenarios: { all: { executor: 'shared-iterations', vus: 4, iterations: 60 } },
  thresholds: { orders: ['count==60'], http_req_duration: ['p(95)<60000'], http_req_failed: ['rate<0.1'] },
};
export default function () {
  http.get(`${host}/items/${__ITER}`);
  http.get(`${host}/broken`, { tags: { name: 'broken' } });
  orders.add(1);
}";

/// Each worker also reports half of the latencies from 1 ms to 1,000 ms.
const LOCUST: &str = r#"
import os
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant(0.2)

    def on_start(self):
        for latency in range(1 + int(os.environ["SOAK_WORKER"]), 1001, 2):
            self.environment.events.request.fire(request_type="SQL", name="query", response_time=latency, response_length=0)

    @task
    def browse(self):
        self.client.get("/", name="home")
        self.client.get("/broken", name="broken")
"#;

#[tokio::test]
async fn k6_splits_script_and_thresholds_judge_all_workers() {
    let web = Web::start("", json!({})).await;
    let _operator = web.operator();
    let data = json!({"test.js": K6, "settings.js": "export const host = 'http://web';"});
    web.namespace
        .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "k6"}, "data": data}))
        .await;
    let k6 = json!({"image": "localhost/k6:1", "scriptFrom": {"configMapKeyRef": {"name": "k6", "key": "test.js"}}});
    web.namespace.create_run("k6", with_step(&json!({"workers": 2, "k6": k6}))).await;
    let typo = json!({"name": "web", "k6": {"image": "localhost/k6:1", "script": "export default function () {"}});
    web.namespace.create_run("typo", until_aborted(&typo)).await;

    let (run, load) = web.finished("k6", RunPhase::Failed).await;
    assert_eq!([web.count("GET /items/").await, web.count("GET /broken").await], [60, 60]);
    assert_eq!(
        (load.total.figures.requests, load.by_name["broken"].causes["HTTP503"], load.by_name.len()),
        (120, 60, 2)
    );
    let checks = run.status.as_ref().unwrap().check_results();
    let failed: Vec<_> = checks.iter().map(|it| &it.status).filter(|it| it.outcome != Outcome::Succeeded).collect();
    assert!(checks.len() == 3, "{checks:#?}");
    assert!(failed.len() == 1, "{checks:#?}");
    assert!(failed[0].name.contains("http_req_failed"), "{checks:#?}");
    let (run, _) = web.finished("typo", RunPhase::Failed).await;
    assert!(message(&run).contains("script.js:1:28 Unexpected end"), "{}", message(&run));
    web.namespace.delete().await;
}

#[tokio::test]
async fn locust_counts_each_request_and_merges_percentiles() {
    let web = Web::start("", json!({})).await;
    let _operator = web.operator();
    let locust = json!({"image": "localhost/locust:1", "script": LOCUST, "users": 2, "host": "http://web"});
    let mut spec = until_aborted(&json!({"name": "web", "workers": 2, "locust": locust}));
    spec["cycles"] = 2.into();
    spec["criteria"] =
        json!({"checks": [{"name": "errors", "metric": "loads.web", "statistic": "FailureRate", "max": "50%"}]});
    web.namespace.create_run("locust", spec).await;

    let (_, load) = web.finished("locust", RunPhase::Succeeded).await;
    let [home, broken, query] = ["home", "broken", "query"].map(|name| load.by_name[name].figures);
    assert_eq!([home.requests, broken.failures], [web.count("GET / 200").await, web.count("GET /broken").await]);
    assert!(home.requests > 0, "{load:?}");
    assert!(home.failures == 0, "{load:?}");
    assert!(query.requests == 1000, "{load:?}");
    for (measured, exact) in [(query.p50_seconds, 0.5), (query.p95_seconds, 0.95), (query.p99_seconds, 0.99)] {
        assert!((measured.unwrap() / exact - 1.0).abs() < 0.01, "{measured:?} instead of {exact}");
    }
    web.namespace.delete().await;
}

#[tokio::test]
async fn rare_script_runs_as_owner_of_its_files_and_can_write_next_to_them() {
    let web = Web::start("", json!({})).await;
    let _operator = web.operator();
    let script = format!("open('result.txt', 'w').write(open('locustfile.py').read())\n{LOCUST}");
    let metadata = json!({"name": "locust"});
    web.namespace
        .apply(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"locustfile.py": script}}),
        )
        .await;
    let mut load = json!({
        "duration": "2s", "template": {"spec": {"securityContext": {"fsGroup": 2000}}},
        "locust": {
            "image": "localhost/locust:1", "users": 1, "host": "http://web", "args": ["--exit-code-on-error=0"],
            "scriptFrom": {"configMapKeyRef": {"name": "locust", "key": "locustfile.py"}},
        },
    });
    web.namespace.create_run("config-map", with_step(&load)).await;
    // As in Locust's own image, the script is in a home directory that only its user can read.
    load["locust"]["scriptFrom"] = json!(null);
    let mounts = json!([{"name": "home", "mountPath": "/home"}]);
    let create =
        "import os, sys; os.mkdir('/home/user', 0o700); open('/home/user/locustfile.py', 'w').write(sys.argv[1])";
    load["locust"]["path"] = "/home/user/locustfile.py".into();
    load["template"] = json!({"spec": {
        "volumes": [{"name": "home", "emptyDir": {}}], "containers": [{"volumeMounts": mounts}],
        "initContainers": [{
            "name": "home", "image": "localhost/locust:1", "command": ["python3", "-c", create, LOCUST], "volumeMounts": mounts,
            "securityContext": {"runAsUser": 1000, "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
            "resources": {"limits": {"memory": "64Mi"}},
        }],
    }});
    web.namespace.create_run("home", with_step(&load)).await;

    for name in ["config-map", "home"] {
        let (_, load) = web.finished(name, RunPhase::Succeeded).await;
        assert!(load.by_name["home"].figures.requests > 0 && load.lost_workers == 0, "{load:?}");
    }
    web.namespace.delete().await;
}
