//! Steps, monitors and probes reach a real Prometheus that has a self-signed certificate and needs a password.

use std::{fs, path::PathBuf};

use k8s_openapi::api::core::v1::Event;
use kube::{Api, api::ListParams};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use serde_json::json;

use crate::{
    injections::{create_namespace, start_operator},
    support::{
        phase,
        process::{Server, free_port},
        wait_for,
    },
};
use soak_api::checkpoint::RunPhase;

const PASSWORD: &str = "canary-password";
/// The password, hashed with bcrypt.
const HASH: &str = "$2b$04$abcdefghijklmnopqrstuuag0.YlF7tv7WKWN7rgqJ5KkJ9XU2wny";

/// Starts Prometheus, and returns its URL and its certificate, which has `CA:TRUE` like those of `openssl req -x509`.
async fn start_prometheus(name: &str) -> (Server, String, String) {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let (key, mut parameters) =
        (KeyPair::generate().unwrap(), CertificateParams::new(["prometheus".to_owned()]).unwrap());
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let certificate = parameters.self_signed(&key).unwrap().pem();
    let web = json!({"tls_server_config": {"cert_file": "tls.crt", "key_file": "tls.key"}, "basic_auth_users": {"soak": HASH}});
    let address = format!("127.0.0.1:{}", free_port());
    // A store that fails causes only a warning. This one fails, because the server doesn't accept HTTP.
    let config = json!({"remote_read": [{"url": format!("http://{address}/read"), "read_recent": true}]});
    fs::create_dir_all(&directory).unwrap();
    for (file, content) in [
        ("tls.crt", &certificate),
        ("tls.key", &key.serialize_pem()),
        ("web.yml", &web.to_string()),
        ("config.yml", &config.to_string()),
    ] {
        fs::write(directory.join(file), content).unwrap();
    }
    let server = Server::start("SOAK_TEST_PROMETHEUS", |command| {
        let options = [
            "--config.file=config.yml",
            "--web.config.file=web.yml",
            "--storage.tsdb.path=data",
            "--web.listen-address",
        ];
        command.current_dir(&directory).args(options).arg(&address)
    });
    wait_for("Prometheus", || async { tokio::net::TcpStream::connect(&address).await.ok() }).await;
    (server, format!("https://{address}"), certificate)
}

#[tokio::test]
async fn credentials_and_certificates_come_from_secrets() {
    let namespace = create_namespace().await;
    let (_server, url, certificate) = start_prometheus(&namespace.name).await;
    let data = json!({"username": "soak", "password": format!("{PASSWORD}\n"), "header": "Basic c29hazpjYW5hcnktcGFzc3dvcmQ="});
    for name in ["login", "forbidden"] {
        namespace
            .apply(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data}))
            .await;
    }
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "ca"}, "data": {"ca.crt": certificate}})).await;
    namespace
        .allow(
            "login",
            json!([{"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["login"], "verbs": ["get"]}]),
        )
        .await;
    let _operator = start_operator(&namespace);

    let tls = json!({"caBundleFrom": {"configMapKeyRef": {"name": "ca", "key": "ca.crt"}}, "serverName": "prometheus"});
    let (auth, ready) = (json!({"basic": {"secretName": "login"}}), format!("{url}/-/ready"));
    let headers = json!([{"name": "Authorization", "valueFrom": {"secretKeyRef": {"name": "login", "key": "header"}}}]);
    let fault = json!({
        "target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "ca"}, "patch": {"patch": {"data": {"mode": "bad"}}}, "duration": "1s",
        "recovery": {"probe": {"url": ready, "auth": auth, "tls": tls, "successCondition": "response.status == 200"}, "timeout": "20s"},
    });
    let spec = json!({
        "cycles": 1,
        "monitors": [{"name": "query", "interval": "5s", "promql": {"url": url, "query": "missing or vector(7)", "auth": auth, "tls": tls}}],
        "phases": [{"name": "work", "steps": [
            {"name": "header", "retry": {"limit": 5}, "http": {"url": ready, "headers": headers, "tls": tls}},
            {"name": "anonymous", "http": {"url": ready, "tls": {"insecureSkipVerify": true}, "successCondition": "response.status == 401"}},
            {"name": "fault", "inject": {"template": fault}},
            {"name": "samples", "sleep": {"duration": "15s"}},
        ]}],
        "criteria": {"checks": [{"name": "answer", "metric": "monitors.query", "statistic": "Min", "min": 7}]},
    });
    namespace.create_run("login", spec).await;
    let run = namespace.wait_until_finished("login").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{:#}", json!(run.status));
    assert!(!json!([run, namespace.records(&run, "summary").await]).to_string().contains(PASSWORD));
    let events: Api<Event> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let warning = wait_for("the warning of Prometheus", || async {
        events.list(&ListParams::default().fields("reason=QueryWarning")).await.ok()?.items.pop()?.message
    })
    .await;
    assert!(warning.starts_with("Monitor query may have incomplete data: remote_read"), "{warning}");

    for (name, http, expected) in [
        (
            "forbidden",
            json!({"url": ready, "auth": {"basic": {"secretName": "forbidden"}}, "tls": tls}),
            "http.auth.basic: ",
        ),
        ("untrusted", json!({"url": ready, "auth": auth}), "certificate"),
    ] {
        namespace
            .create_run(
                name,
                json!({"cycles": 1, "phases": [{"name": "work", "steps": [{"name": "get", "http": http}]}]}),
            )
            .await;
        let status = namespace.wait_until_finished(name).await.status.unwrap();
        assert!(status.phase == RunPhase::Failed && status.message.contains(expected), "{}", status.message);
    }
    namespace.delete().await;
}
