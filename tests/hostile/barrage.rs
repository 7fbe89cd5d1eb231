//! Attacks with objects and servers on a running operator, all at the same time.

use std::fs;

use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::support::{Namespace, Operator, phase};
use soak_api::checkpoint::RunPhase;

/// Performs each attack once, and waits until its run has failed. A new `round` repeats the attacks.
pub async fn attack(attacker: &Namespace, round: u32) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let respond = async || format!("[{}0]", r#"{"":0},"#.repeat(140_000));
    let server = tokio::spawn(axum::serve(listener, axum::Router::new().fallback(respond)).into_future());
    let apply = |kind: &str, name: &str, spec: Value| {
        attacker
            .apply(json!({"apiVersion": "soak.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}))
    };
    let members: Value =
        (0..250).map(|number| json!({"name": format!("s{number}"), "sleep": {"duration": "1s"}})).collect();
    let setup = json!([{"name": "a".repeat(500_000), "parallel": members}]);
    apply("SoakTemplate", "name", json!({"runSpec": {"seed": round, "setup": setup}})).await;

    let keys: Value = (0..1_000).map(|number| (format!("${{params.long}}{number}"), "")).collect();
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "keys"}, "data": keys});
    let assert = |expression: &str| json!({"conditions": [{"expression": expression}]});
    let steps = [
        ("keys", "apply", json!({"manifest": map})),
        ("sum", "assert", assert(&format!("size({}) == 0", ["params.long"; 25].join(" + ")))),
        ("pattern", "assert", assert("'a'.matches(params.long)")),
        ("response", "http", json!({"url": url, "successCondition": "response.json != null"})),
        ("path", "list", json!({"apiVersion": "v1%2Fconfigmaps", "kind": "ConfigMap"})),
    ];
    let parameters =
        json!([{"name": "a", "value": r"\w".repeat(8_000)}, {"name": "long", "value": "${params.a}".repeat(15)}]);
    for (name, kind, body) in &steps {
        let phases = json!([{"name": "p", "steps": [{"name": "s", *kind: body}]}]);
        let spec = json!({"cycles": 1, "parameters": parameters, "phases": phases});
        attacker.create_run(&format!("{name}-{round}"), spec).await;
    }
    for (name, ..) in steps {
        let name = format!("{name}-{round}");
        assert_ne!(phase(&attacker.wait_until_finished(&name).await), RunPhase::Succeeded, "{name}");
        attacker.runs().delete(&name, &kube::api::DeleteParams::default()).await.unwrap();
    }
    server.abort();
}

#[tokio::test]
async fn operator_stays_below_quarter_of_its_memory_limit() {
    let attacker = Namespace::create("hostile-barrage").await;
    attacker.allow("maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["*"]}])).await;
    let operator = Operator::start(&attacker);
    attack(&attacker, 0).await;
    let status = fs::read_to_string(format!("/proc/{}/status", operator.pid())).unwrap();
    let peak: u64 = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1).unwrap().parse().unwrap();
    println!("{}", json!({"operatorKibibytes": peak}));
    assert!(peak < 256 << 10, "the operator used {peak} KiB");
    attacker.delete().await;
}
