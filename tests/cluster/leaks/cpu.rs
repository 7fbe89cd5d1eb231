//! A pause of the load tells a container that spins from one that only works, and a Go server has CPU profiles.

use std::process::Command;

use serde_json::json;

use super::{check, operator, restricted_namespace, serve};
use crate::support::{phase, plugin};
use soak_api::checkpoint::RunPhase;

#[tokio::test]
async fn rare_container_that_spins_at_its_limit_fails_run() {
    let namespace = restricted_namespace().await;
    let request = serve(&namespace, "none").await;
    let container = json!({
        "name": "main", "image": "localhost/busybox:1", "command": ["sh", "-c", "while :; do :; done"],
        "resources": {"limits": {"cpu": "150m"}},
        "securityContext": {
            "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]},
            "runAsNonRoot": true, "runAsUser": 1234, "seccompProfile": {"type": "RuntimeDefault"},
        },
    });
    let spec = json!({"serviceAccountName": "soak", "containers": [container], "terminationGracePeriodSeconds": 1});
    let metadata = json!({"name": "spinner", "labels": {"leak": "spin"}});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})).await;
    let monitor = |name: &str| json!({"name": name, "interval": "2s", "podLeaks": {"selector": {"matchLabels": {"leak": name}}, "profileCpu": true}});
    let steps = json!([
        {"name": "serve", "sleep": {"duration": "45s"}},
        {"name": "pause", "sleep": {"duration": "20s", "pauseLoads": true}},
    ]);
    let spec = json!({
        "loads": [{"name": "shop", "rate": 100, "minShare": "10%", "http": {"requests": [request], "maxInFlight": 16}}],
        "phases": [{"name": "serve", "steps": steps}],
        "monitors": [monitor("spin"), monitor("none")],
        "criteria": {"checks": [{"name": "cost", "metric": "monitors.none.cpuPerRequest", "statistic": "Mean", "min": "0s", "max": "1s"}]},
    });
    let _operator = operator(&namespace);
    namespace.create_run("spin", spec).await;
    let run = namespace.wait_until_finished("spin").await;
    assert_eq!(phase(&run), RunPhase::Failed, "{}", check(&run, "spin/cpu"));
    for (name, start) in [
        ("spin/cpu", "pod spinner spins: after "),
        ("none/cpu", "without requests, pod none uses "),
        ("cost", "Mean of monitors.none.cpuPerRequest is "),
    ] {
        assert!(check(&run, name).starts_with(start), "{}", check(&run, name));
    }

    let directory = std::env::temp_dir().join(&namespace.name);
    let output = plugin(&namespace, &["report", "spin", "--output", &directory.to_string_lossy()]);
    let sentence = String::from_utf8_lossy(&output.stderr);
    assert!(sentence.contains("Pod spinner spins") && sentence.contains("of its CPU limit"), "{sentence}");
    let page = std::fs::read_to_string(directory.join("report.html")).unwrap();
    assert!(page.contains("CPU profile of none") && page.contains("spinner lacks CPU"));
    let top = Command::new("go")
        .args(["tool", "pprof", "-top"])
        .arg(directory.join("profile-none-cpu-serve.pb.gz"))
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&top.stdout).contains("Type: cpu"), "{top:?}");
    std::fs::remove_dir_all(directory).unwrap();
    namespace.delete().await;
}
