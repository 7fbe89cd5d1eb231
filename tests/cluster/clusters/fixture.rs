//! Access to the second cluster: a service account, its kubeconfig, and a proxy that can interrupt the connection.

use std::{net::SocketAddr, process::Command};

use k8s_openapi::api::{
    authentication::v1::{TokenRequest, TokenRequestSpec},
    core::v1::{Secret, ServiceAccount},
};
use kube::{Api, api::PostParams, config::Kubeconfig};
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinHandle};

use crate::support::{Namespace, kubeconfig};
use soak_api::SoakRun;

/// Data for a kubeconfig of the service account `other`.
pub struct RemoteAccount {
    pub server: String,
    pub authority: String,
    pub token: String,
}

impl RemoteAccount {
    /// Allows the run's service account to read the Secret `hub-b`. Creates the account `other` with permissions for ConfigMaps and pods.
    pub async fn create(namespace: &Namespace) -> Self {
        let secret = json!([{"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["hub-b"], "verbs": ["get", "list", "watch"]}]);
        namespace.allow("read-hub-b", secret).await;
        let rules = json!([
            {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["*"]},
            {"apiGroups": [""], "resources": ["pods", "pods/log"], "verbs": ["*"]},
            {"apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]},
        ]);
        namespace.create_account("other", rules).await;
        let admin = Kubeconfig::read_from(kubeconfig()).unwrap();
        let cluster = admin.clusters[0].cluster.clone().unwrap();
        let authority = cluster.certificate_authority_data.unwrap_or_else(|| {
            let output =
                Command::new("base64").args(["-w0", &cluster.certificate_authority.unwrap()]).output().unwrap();
            String::from_utf8(output.stdout).unwrap()
        });
        Self { server: cluster.server.unwrap(), authority, token: create_token(namespace).await }
    }

    pub fn kubeconfig(&self) -> String {
        self.kubeconfig_with(&self.server, &self.token, &self.authority)
    }

    /// Returns a kubeconfig that connects through a proxy.
    pub fn kubeconfig_through(&self, proxy: &TcpProxy) -> String {
        self.kubeconfig_with(&format!("https://{}", proxy.address), &self.token, &self.authority)
    }

    pub fn kubeconfig_with(&self, server: &str, token: &str, authority: &str) -> String {
        json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "c",
            "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u"}}],
            "clusters": [{"name": "k", "cluster": {"server": server, "certificate-authority-data": authority, "tls-server-name": self.host()}}],
            "users": [{"name": "u", "user": {"token": token}}],
        })
        .to_string()
    }

    pub fn host(&self) -> String {
        self.server.trim_start_matches("https://").split(':').next().unwrap().to_owned()
    }

    pub fn address(&self) -> SocketAddr {
        self.server.trim_start_matches("https://").parse().unwrap()
    }
}

pub async fn create_token(namespace: &Namespace) -> String {
    let accounts: Api<ServiceAccount> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let request = TokenRequest { spec: Some(TokenRequestSpec::default()), ..TokenRequest::default() };
    let response = accounts.create_token_request("other", &PostParams::default(), &request).await.unwrap();
    response.status.unwrap().token.unwrap()
}

pub fn secrets(namespace: &Namespace) -> Api<Secret> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

pub async fn apply_secret(namespace: &Namespace, kubeconfig: &str) {
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "hub-b"}, "stringData": {"kubeconfig": kubeconfig}}))
        .await;
}

/// Stores a kubeconfig in `namespace` that reaches `remote` through the returned proxy.
pub async fn connect_through_proxy(namespace: &Namespace, remote: &Namespace) -> TcpProxy {
    let other = RemoteAccount::create(remote).await;
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get", "list", "watch"]}]);
    namespace.allow("secrets", rules).await;
    let proxy = TcpProxy::start(other.address()).await;
    apply_secret(namespace, &other.kubeconfig_through(&proxy)).await;
    proxy
}

pub fn clusters() -> Value {
    json!([{"name": "hub-a"}, {"name": "hub-b", "kubeconfigSecretRef": {"name": "hub-b"}}])
}

/// Returns a step that applies a ConfigMap on a cluster.
pub fn apply_step(name: &str, cluster: &str, delete_after: &str) -> Value {
    json!({"name": name, "apply": {"cluster": cluster, "deleteAfter": delete_after, "manifest": {
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"cycle": "${cycle.number}", "primary": "${roles.?primary.orValue('')}"}}}})
}

pub fn single_step(step: &Value) -> Value {
    json!({"clusters": clusters(), "phases": [{"name": "work", "steps": [step]}]})
}

pub fn message(run: &SoakRun) -> &str {
    run.status.as_ref().map_or("", |status| status.message.as_str())
}

pub fn is_reachable(run: &SoakRun, name: &str) -> Option<bool> {
    Some(run.status.as_ref()?.clusters.iter().find(|cluster| cluster.name == name)?.reachable)
}

/// TCP proxy that can be stopped and restarted.
pub struct TcpProxy {
    pub address: SocketAddr,
    upstream: SocketAddr,
    task: Option<JoinHandle<()>>,
}

impl TcpProxy {
    pub async fn start(upstream: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        Self { address, upstream, task: Some(tokio::spawn(forward(listener, upstream))) }
    }

    pub async fn stop(&mut self) {
        let task = self.task.take().unwrap();
        task.abort();
        let _ = task.await;
    }

    pub async fn restart(&mut self) {
        let listener = TcpListener::bind(self.address).await.unwrap();
        self.task = Some(tokio::spawn(forward(listener, self.upstream)));
    }
}

/// Forwards connections until the task is aborted, which closes them.
async fn forward(listener: TcpListener, upstream: SocketAddr) {
    let mut connections = tokio::task::JoinSet::new();
    while let Ok((mut client, _)) = listener.accept().await {
        connections.spawn(async move {
            if let Ok(mut server) = tokio::net::TcpStream::connect(upstream).await {
                let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
            }
        });
    }
}
