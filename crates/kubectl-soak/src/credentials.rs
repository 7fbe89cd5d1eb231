//! Client that reads its credentials again when the API server rejects them. A test can last longer than a token or a certificate.

use std::{
    process::{Command, Stdio},
    sync::Arc,
    time::Duration,
};

use http::{Request, Response, StatusCode};
use kube::{
    Client, Config,
    client::Body,
    config::{KubeConfigOptions, Kubeconfig},
};
use tokio::{sync::Mutex, task::spawn_blocking, time::Instant};

use crate::{cluster::ClusterError, commands::arguments::ClusterOptions};
use soak_net::cluster::client;

/// Minimum time between two renewals, each of which can start a program.
const MIN_INTERVAL: Duration = Duration::from_secs(5);

/// Reads the configuration in the same way as kubectl: from the given file, `KUBECONFIG` or `~/.kube/config`.
pub(crate) async fn read_config(options: &ClusterOptions) -> Result<Config, ClusterError> {
    let selection = KubeConfigOptions { context: options.context.clone(), ..KubeConfigOptions::default() };
    let mut config = match &options.kubeconfig {
        Some(path) => Config::from_custom_kubeconfig(Kubeconfig::read_from(path)?, &selection).await?,
        None if options.context.is_some() => Config::from_kubeconfig(&selection).await?,
        None => Config::infer().await?,
    };
    config.auth_info.impersonate = options.user.clone().or(config.auth_info.impersonate);
    Ok(config)
}

/// Returns a client for a configuration. `options` must name its context, because the user can select another one in the meantime.
pub(crate) fn connect(config: Config, options: ClusterOptions) -> Result<Client, ClusterError> {
    let (namespace, uses_provider) = (config.default_namespace.clone(), config.auth_info.auth_provider.is_some());
    let current = Mutex::new(Current { client: client::connect(config)?, renewed_at: None });
    let session = Arc::new(Session { options, uses_provider, current });
    let send = move |request| {
        let session = Arc::clone(&session);
        async move { session.send(request).await }
    };
    Ok(Client::new(tower::service_fn(send), namespace))
}

struct Session {
    options: ClusterOptions,
    /// Whether the token is in the kubeconfig, as with OIDC.
    uses_provider: bool,
    current: Mutex<Current>,
}

struct Current {
    client: Client,
    renewed_at: Option<Instant>,
}

impl Session {
    /// Sends a request. The server hasn't executed one that it rejects with status 401, so that can be repeated.
    async fn send(&self, request: Request<Body>) -> kube::Result<Response<Body>> {
        let (head, body) = request.into_parts();
        let copy = body.try_clone().map(|body| Request::from_parts(head.clone(), body));
        let client = self.current.lock().await.client.clone();
        let response = client.send(Request::from_parts(head, body)).await?;
        match copy.filter(|_| response.status() == StatusCode::UNAUTHORIZED) {
            Some(copy) => self.renew().await.send(copy).await,
            None => Ok(response),
        }
    }

    /// Returns a client with the newest credentials that are available.
    async fn renew(&self) -> Client {
        let mut current = self.current.lock().await;
        if current.renewed_at.is_none_or(|at| at.elapsed() >= MIN_INTERVAL) {
            if let Some(client) = self.connect_again().await {
                current.client = client;
            }
            current.renewed_at = Some(Instant::now());
        }
        current.client.clone()
    }

    async fn connect_again(&self) -> Option<Client> {
        if self.uses_provider {
            let options = self.options.clone();
            _ = spawn_blocking(move || refresh_with_kubectl(&options)).await;
        }
        let config = read_config(&self.options).await.ok()?;
        // This runs the program of an `exec` section, which can wait for the user.
        spawn_blocking(|| client::connect(config)).await.ok()?.ok()
    }
}

/// Lets kubectl renew the token in the kubeconfig. A refresh token often works only once, so only the program that stores the next one may
/// use it.
fn refresh_with_kubectl(options: &ClusterOptions) {
    let mut command = Command::new("kubectl");
    command.args(["get", "--raw=/version", "--request-timeout=10s"]);
    if let Some(path) = &options.kubeconfig {
        command.arg("--kubeconfig").arg(path);
    }
    command.args(options.context.iter().map(|context| format!("--context={context}")));
    _ = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use serde_json::json;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use crate::cluster::Cluster;

    use super::*;

    /// Starts a server that accepts only the token `new`, and returns its URL.
    async fn serve() -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = Vec::new();
                while !request.ends_with(b"}}") {
                    request.push(stream.read_u8().await.unwrap());
                }
                let status = if String::from_utf8_lossy(&request).contains("Bearer new") { 200 } else { 401 };
                let body = json!({"metadata": {}}).to_string();
                let head = format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}", body.len());
                stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await.unwrap();
            }
        });
        url
    }

    fn write_kubeconfig(path: &Path, url: &str, token: &str, current: &str) {
        let context = |name: &str| json!({"name": name, "context": {"cluster": "c", "user": name}});
        let config = json!({
            "clusters": [{"name": "c", "cluster": {"server": url}}], "current-context": current,
            "users": [{"name": "own", "user": {"token": token}}, {"name": "other", "user": {"token": "new"}}],
            "contexts": [context("own"), context("other")],
        });
        std::fs::write(path, config.to_string()).unwrap();
    }

    #[tokio::test]
    async fn rejected_request_is_repeated_with_new_credentials_of_same_context() {
        soak_tls::install_provider();
        let (url, path) = (serve().await, std::env::temp_dir().join(format!("kubeconfig-{:x}", fastrand::u64(..))));
        for (token, current, is_accepted) in [("new", "own", true), ("old", "own", false), ("old", "other", false)] {
            write_kubeconfig(&path, &url, "old", "own");
            let options = ClusterOptions { kubeconfig: Some(path.clone()), context: None, namespace: None, user: None };
            let cluster = Cluster::connect(options).await.unwrap();
            write_kubeconfig(&path, &url, token, current);
            let result = cluster.change_run("a", json!({"abort": true})).await;
            assert_eq!(result.is_ok(), is_accepted, "{token} {current}: {result:?}");
        }
        std::fs::remove_file(path).unwrap();
    }
}
