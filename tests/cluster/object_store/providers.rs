//! Stores that differ from Amazon S3, and logins for the plugin.

use std::process::Command;

use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api,
    api::{DeleteParams, Patch, PatchParams},
};
use serde_json::json;

use crate::{
    object_store::{check, plugin, spec, status},
    support::{
        Namespace, Operator,
        bucket::{Bucket, Fault, KEY, SECRET},
        kubeconfig, plugin_path,
    },
};

#[tokio::test(flavor = "multi_thread")]
async fn store_without_conditional_writes_gets_all_records_and_plugin_explains_login() {
    let namespace = Namespace::create("store").await;
    let bucket = Bucket::start("unconditional").await;
    bucket.set_fault(Fault::Unconditional);
    bucket.create_secret(&namespace, SECRET).await;
    let _operator = Operator::start(&namespace);
    namespace.create_run("plain", spec(&bucket, 1)).await;
    check(&namespace, &bucket, &namespace.wait_until_finished("plain").await, 1).await;

    let secrets: Api<Secret> = Api::namespaced(namespace.client.clone(), &namespace.name);
    secrets.delete("bucket", &DeleteParams::default()).await.unwrap();
    let output = Command::new(plugin_path())
        .args(["cycles", "plain", "--namespace", &namespace.name])
        .env("KUBECONFIG", kubeconfig())
        .envs([
            ("AWS_ENDPOINT_URL", &*bucket.endpoint),
            ("AWS_ACCESS_KEY_ID", KEY),
            ("AWS_SECRET_ACCESS_KEY", "expired"),
        ])
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains("aws configure export-credentials"), "{error}");
    namespace.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_and_plugin_trust_authority_in_secret() {
    let namespace = Namespace::create("store").await;
    let mut bucket = Bucket::start("private").await;
    let authority = bucket.use_tls().await;
    bucket.create_secret(&namespace, SECRET).await;
    let _operator = Operator::start(&namespace);
    namespace.create_run("untrusted", spec(&bucket, 1)).await;
    let waits = |run: &_| status(run).message.contains("failed to access s3://soak");
    namespace.wait_until("untrusted", "rejected the certificate", waits).await;

    let secrets: Api<Secret> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let patch = Patch::Merge(json!({"stringData": {"ca.crt": authority}}));
    secrets.patch("bucket", &PatchParams::default(), &patch).await.unwrap();
    namespace.create_run("trusted", spec(&bucket, 1)).await;
    check(&namespace, &bucket, &namespace.wait_until_finished("trusted").await, 1).await;
    assert!(plugin(&namespace, &["cycles", "trusted"]).contains("Succeeded"));
    namespace.delete().await;
}
