//! Tests with programs that take minutes to build, or that change the whole cluster. `cargo xtask test integrations` runs them.

mod alertmanager;
mod argo_rollouts;
mod collector;
mod flux;
mod kube_router;
mod metrics_server;

use std::{env, process::Command};

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::{
    Api,
    api::ListParams,
    runtime::wait::{Condition, conditions::is_crd_established},
};

use crate::support::{Namespace, kubeconfig, wait_for};

fn kubectl(namespace: &Namespace, arguments: &[&str]) -> String {
    let mut command = Command::new(env::var_os("SOAK_TEST_KUBECTL").unwrap());
    let output = command
        .args(arguments)
        .args(["--namespace", &namespace.name])
        .env("KUBECONFIG", kubeconfig())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Waits until all CRDs are established. `kubectl wait` would fail while a new one has no conditions yet.
async fn wait_for_crds(namespace: &Namespace) {
    let crds: Api<CustomResourceDefinition> = Api::all(namespace.client.clone());
    wait_for("the establishment of all CRDs", || async {
        let all = crds.list(&ListParams::default()).await.ok()?;
        tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        all.iter().all(|crd| is_crd_established().matches_object(Some(crd))).then_some(())
    })
    .await;
}
