//! The canary gate, with the controller of Argo Rollouts.

use std::{env, fs, path::PathBuf};

use kube::api::ListParams;
use serde_json::{Value, json};

use super::{kubectl, wait_for_crds};
use crate::support::{
    Namespace, Operator, kubeconfig, operator_image,
    process::{Server, free_port},
    wait_for,
};
use soak_api::checkpoint::RunPhase;

/// Returns the blocks of YAML in the guide: the template, and the strategy of the Rollout.
fn guide() -> [Value; 2] {
    let text = include_str!("../../../docs/how-to/gate-a-canary.md").replace("15m", "5s").replace("300ms", "5s");
    let blocks =
        text.split("```yaml\n").skip(1).map(|rest| serde_yaml_ng::from_str(rest.split("```").next().unwrap()).unwrap());
    blocks.collect::<Vec<_>>().try_into().unwrap()
}

/// Releases an nginx whose configuration has further directives. Returns the status of the Rollout when it has ended.
async fn release(namespace: &Namespace, directives: &str) -> Value {
    let start = format!(
        "sed 's|location / {{|& {directives}|' /etc/nginx/nginx.conf > /tmp/conf; exec nginx -e stderr -c /tmp/conf"
    );
    let container = json!({
        "name": "nginx", "image": "localhost/nginx:1", "command": ["sh", "-c", format!("busybox {start}")],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
    });
    let ([_, mut spec], labels) = (guide(), json!({"app": "shop"}));
    spec["selector"] = json!({"matchLabels": labels});
    spec["template"] = json!({"metadata": {"labels": labels}, "spec": {"containers": [container]}});
    let rollout =
        json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": {"name": "shop"}, "spec": spec});
    let generation = namespace.apply(rollout).await["metadata"]["generation"].as_u64();
    wait_for("the end of the rollout", || async {
        let mut rollout: Value =
            serde_json::from_str(&kubectl(namespace, &["get", "rollout", "shop", "--output=json"])).unwrap();
        let status = rollout["status"].take();
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        let observed = status["observedGeneration"].as_str().and_then(|text| text.parse().ok());
        (observed >= generation && (status["phase"] == "Healthy" || status["phase"] == "Degraded")).then_some(status)
    })
    .await
}

#[tokio::test]
#[ignore = "needs Argo Rollouts"]
async fn good_canary_is_promoted_and_bad_one_is_rolled_back() {
    let namespace = Namespace::create("canary").await;
    kubectl(&namespace, &["apply", "--server-side", "--kustomize", &env::var("SOAK_TEST_ARGO_ROLLOUTS_CRDS").unwrap()]);
    wait_for_crds(&namespace).await;
    let analysis = include_str!("../../../integrations/argo-rollouts/analysis.yaml");
    let file = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.yaml", namespace.name));
    fs::write(&file, analysis.replace("registry.k8s.io/kubectl:v1.34.3", "localhost/kubectl:1")).unwrap();
    kubectl(&namespace, &["apply", "--filename", file.to_str().unwrap()]);
    let [mut template, _] = guide();
    template["metadata"]["namespace"] = namespace.name.clone().into();
    namespace.apply(template).await;
    let service = json!({"selector": {"app": "shop"}, "ports": [{"port": 80, "targetPort": 8080}]});
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "shop-canary"}, "spec": service}))
        .await;
    let _operator = Operator::start_with(&namespace, &["--helper-image", &operator_image()]);
    let _controller = Server::start("SOAK_TEST_ARGO_ROLLOUTS", |command| {
        let ports = [format!("--metricsPort={}", free_port()), format!("--healthzPort={}", free_port())];
        command
            .args(["--namespaced", "--namespace", &namespace.name, "--leader-elect=false", "--loglevel=error"])
            .args(ports);
        command.env("KUBECONFIG", kubeconfig()).env("POD_NAMESPACE", &namespace.name)
    });

    let first = release(&namespace, "").await;
    let good = release(&namespace, "add_header X-Version 2;").await;
    assert!(good["phase"] == "Healthy" && good["stableRS"] != first["stableRS"], "{good}");
    // About one of 16 requests fails.
    let bad = release(&namespace, "if ($request_id ~ ^0) { return 500; }").await;
    assert!(bad["abort"] == true && bad["stableRS"] == good["stableRS"], "{bad}");

    let runs = namespace.runs().list(&ListParams::default()).await.unwrap().items;
    let status = |rollout: &Value| {
        let name = format!("canary-{}", rollout["currentPodHash"].as_str().unwrap());
        runs.iter().find(|run| run.metadata.name.as_ref() == Some(&name)).unwrap().status.clone().unwrap()
    };
    assert_eq!(status(&good).phase, RunPhase::Succeeded);
    assert!(status(&bad).message.starts_with("check errors failed"), "{}", status(&bad).message);
    namespace.delete().await;
}
