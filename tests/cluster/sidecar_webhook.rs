//! Admission webhook that puts a sidecar before the containers of each pod, as a service mesh does.

use std::{net::UdpSocket, sync::Arc};

use axum::{Router, routing::post};
use base64::{Engine, prelude::BASE64_STANDARD};
use hyper::server::conn::http1;
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use kube::{api::PostParams, config::Kubeconfig};
use rustls::{ServerConfig, pki_types::PrivateKeyDer};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use crate::support::{Namespace, kubeconfig, wait_for};

/// Serves the webhook for one namespace until the test ends. Returns when the API server calls it.
pub async fn install(namespace: &Namespace) {
    let listener = TcpListener::bind((local_address(), 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    let identity = rcgen::generate_simple_self_signed([address.ip().to_string()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(soak_tls::provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![identity.cert.der().clone()], key);
    let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
    let router =
        Router::new().route("/", post(async |body: String| ([("content-type", "application/json")], review(&body))));
    tokio::spawn(async move {
        while let Ok((connection, _)) = listener.accept().await {
            let (accepted, service) = (acceptor.accept(connection), TowerToHyperService::new(router.clone()));
            tokio::spawn(async move {
                http1::Builder::new().serve_connection(TokioIo::new(accepted.await.ok()?), service).await.ok()
            });
        }
    });
    let name = &namespace.name;
    let owner = namespace.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})).await;
    let owner = json!({"apiVersion": "v1", "kind": "Namespace", "name": name, "uid": owner["metadata"]["uid"]});
    let webhook = json!({
        "name": "sidecar.test.soak.dev", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
        "clientConfig": {"url": format!("https://{address}/"), "caBundle": BASE64_STANDARD.encode(identity.cert.pem())},
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": name}},
        "rules": [{"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}],
    });
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": name, "ownerReferences": [owner]}, "webhooks": [webhook],
    });
    namespace.apply(configuration).await;
    let spec = json!({"serviceAccountName": "soak", "containers": [{"name": "a", "image": "a"}]});
    let pod = serde_json::from_value(json!({"metadata": {"name": "a"}, "spec": spec})).unwrap();
    wait_for("the first call of the webhook", || async {
        let preview = namespace.pods().create(&PostParams { dry_run: true, field_manager: None }, &pod).await.ok()?;
        (preview.spec?.containers.len() == 2).then_some(())
    })
    .await;
}

/// Returns the address at which the API server of the test cluster reaches this process. Sends nothing.
fn local_address() -> std::net::IpAddr {
    let cluster = Kubeconfig::read_from(kubeconfig()).unwrap().clusters.remove(0).cluster.unwrap();
    let server: http::Uri = cluster.server.unwrap().parse().unwrap();
    let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
    socket.connect(server.authority().unwrap().as_str()).unwrap();
    socket.local_addr().unwrap().ip()
}

/// Returns the response to an `AdmissionReview`.
fn review(request: &str) -> String {
    let request: Value = serde_json::from_str(request).unwrap();
    let sidecar = json!({
        "name": "a-proxy", "image": "localhost/busybox:1", "imagePullPolicy": "Never",
        "command": ["sh", "-c", "trap 'exit 0' TERM; echo proxy is ready; sleep 3600 & wait"],
    });
    let patch =
        BASE64_STANDARD.encode(json!([{"op": "add", "path": "/spec/containers/0", "value": sidecar}]).to_string());
    let response = json!({"uid": request["request"]["uid"], "allowed": true, "patchType": "JSONPatch", "patch": patch});
    json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}).to_string()
}
