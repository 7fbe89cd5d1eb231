//! Client for the API server with administrator permissions. The proxy, the workload and the watcher use it.

use std::{fs, path::Path, time::Duration};

use anyhow::{Context, Result, bail};
use http::Method;
use reqwest::{Certificate, Client, Identity, RequestBuilder, Response};
use serde_json::Value;

const CALL_LIMIT: Duration = Duration::from_secs(20);
/// How long idle connections are reused. The API server closes them after 90 s. By default, reqwest reuses them for the same time, so
/// requests could fail.
const IDLE_LIMIT: Duration = Duration::from_secs(20);

/// Connection to an API server.
#[derive(Clone)]
pub struct ApiClient {
    /// URL of the server.
    pub url: String,
    client: Client,
}

impl ApiClient {
    /// Connects with a kubeconfig that refers to files with a CA, a client certificate and a key.
    pub fn from_kubeconfig(file: &Path) -> Result<Self> {
        soak_tls::install_provider();
        let text = fs::read_to_string(file).with_context(|| format!("failed to read {}", file.display()))?;
        let config: Value = serde_yaml_ng::from_str(&text)?;
        let cluster = &config["clusters"][0]["cluster"];
        let user = &config["users"][0]["user"];
        let read = |value: &Value| -> Result<Vec<u8>> {
            let path = value.as_str().context("the kubeconfig must refer to files for the certificates and the key")?;
            fs::read(path).with_context(|| format!("failed to read {path}"))
        };
        let mut identity = read(&user["client-certificate"])?;
        identity.extend(read(&user["client-key"])?);
        let client = Client::builder()
            .tls_certs_only([Certificate::from_pem(&read(&cluster["certificate-authority"])?)?])
            .identity(Identity::from_pem(&identity)?)
            .no_proxy()
            .connect_timeout(Duration::from_secs(5))
            .pool_idle_timeout(IDLE_LIMIT)
            .build()?;
        let url = cluster["server"].as_str().context("the kubeconfig has no server")?.to_owned();
        Ok(Self { url, client })
    }

    /// Connects to a server without credentials, such as Toxiproxy.
    pub fn plain(url: &str) -> Result<Self> {
        soak_tls::install_provider();
        let client = Client::builder().no_proxy().connect_timeout(Duration::from_secs(5)).build()?;
        Ok(Self { url: url.to_owned(), client })
    }

    /// Starts a request. The path can have a query.
    pub fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.client.request(method, format!("{}{path}", self.url))
    }

    /// Sends a request with a JSON body, and returns the status code and the JSON response. Repeats the request once if there is no
    /// response, unless it is a POST.
    pub async fn call(&self, method: Method, path: &str, body: Option<&Value>) -> Result<(u16, Value)> {
        let kind = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let build = || {
            let request = self.request(method.clone(), path).timeout(CALL_LIMIT);
            match body {
                Some(body) => request.header("content-type", kind).body(body.to_string()),
                None => request,
            }
        };
        let response = if method == Method::POST { build().send().await? } else { send_with_retry(build).await? };
        let code = response.status().as_u16();
        let bytes = response.bytes().await?;
        Ok((code, serde_json::from_slice(&bytes).unwrap_or_default()))
    }

    /// Creates an object. Repeats the request once if there is no response, and then accepts an existing object.
    ///
    /// # Errors
    ///
    /// Returns an error if the server rejects the object or does not respond twice.
    pub async fn create(&self, path: &str, object: &Value) -> Result<()> {
        let first = self.call(Method::POST, path, Some(object)).await;
        let is_repeated = first.is_err();
        let (code, response) = match first {
            Ok(response) => response,
            Err(_) => self.call(Method::POST, path, Some(object)).await?,
        };
        if code == 201 || (is_repeated && code == 409) {
            return Ok(());
        }
        bail!("failed to create {object} at {path}: {code}: {response}")
    }

    /// Creates or changes an object with server-side apply.
    pub async fn apply(&self, path: &str, object: &Value) -> Result<Value> {
        let build = || {
            self.request(Method::PATCH, &format!("{path}?fieldManager=faults&force=true"))
                .timeout(CALL_LIMIT)
                .header("content-type", "application/apply-patch+yaml")
                .body(object.to_string())
        };
        let response = send_with_retry(build).await?;
        let code = response.status();
        let bytes = response.bytes().await?;
        if !code.is_success() {
            bail!("failed to apply {path}: {code}: {}", String::from_utf8_lossy(&bytes));
        }
        Ok(serde_json::from_slice(&bytes)?)
    }

    /// Reads an object. Returns `None` if it does not exist.
    pub async fn get(&self, path: &str) -> Result<Option<Value>> {
        match self.call(Method::GET, path, None).await? {
            (200, object) => Ok(Some(object)),
            (404, _) => Ok(None),
            (code, response) => bail!("failed to read {path}: {code}: {response}"),
        }
    }

    /// Starts a watch. Each line of the response has one JSON object.
    pub async fn watch(&self, path: &str, version: &str) -> Result<Response> {
        let separator = if path.contains('?') { '&' } else { '?' };
        let path = format!("{path}{separator}watch=true&allowWatchBookmarks=true&resourceVersion={version}");
        Ok(self.request(Method::GET, &path).send().await?)
    }
}

/// Sends a request. Repeats it once if there is no response.
async fn send_with_retry(build: impl Fn() -> RequestBuilder) -> reqwest::Result<Response> {
    match build().send().await {
        Ok(response) => Ok(response),
        Err(_) => build().send().await,
    }
}

/// Splits a body that arrives in chunks into lines.
#[derive(Default)]
pub struct LineBuffer(Vec<u8>);

impl LineBuffer {
    /// Adds a chunk, and returns the lines that it completes, with their line feeds.
    pub fn push(&mut self, chunk: &[u8]) -> Vec<Vec<u8>> {
        self.0.extend_from_slice(chunk);
        let mut lines = Vec::new();
        while let Some(end) = self.0.iter().position(|byte| *byte == b'\n') {
            lines.push(self.0.drain(..=end).collect());
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    /// Starts a server that responds to each connection with the next status code, or closes it for `None`.
    async fn serve(codes: Vec<Option<u16>>) -> ApiClient {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            for code in codes {
                let (mut connection, _) = listener.accept().await.unwrap();
                let mut request = [0; 4_096];
                assert!(connection.read(&mut request).await.unwrap() > 0, "the client sent no request");
                let Some(code) = code else { continue };
                let text = format!("HTTP/1.1 {code} Status\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{{}}");
                connection.write_all(text.as_bytes()).await.unwrap();
            }
        });
        ApiClient::plain(&url).unwrap()
    }

    #[tokio::test]
    async fn create_is_repeated_without_response() {
        let object = serde_json::json!({"metadata": {"name": "a"}});
        for (codes, succeeds) in [
            (vec![Some(201)], true),
            (vec![None, Some(201)], true),
            // The server executed the first request.
            (vec![None, Some(409)], true),
            (vec![Some(409)], false),
            (vec![None, Some(403)], false),
        ] {
            let server = serve(codes.clone()).await;
            assert_eq!(server.create("/things", &object).await.is_ok(), succeeds, "{codes:?}");
        }
    }

    #[tokio::test]
    async fn idempotent_requests_are_repeated_without_response() {
        let server = serve(vec![None, Some(200), None, Some(200)]).await;
        assert!(server.get("/thing").await.unwrap().is_some());
        assert!(server.apply("/thing", &Value::Null).await.is_ok());
        let server = serve(vec![None, Some(201)]).await;
        assert!(server.call(Method::POST, "/things", None).await.is_err(), "a POST was repeated");
    }

    #[test]
    fn line_buffer_returns_complete_lines() {
        let mut lines = LineBuffer::default();
        assert!(lines.push(b"{\"a\"").is_empty());
        assert_eq!(lines.push(b":1}\n{}\n{"), [b"{\"a\":1}\n".to_vec(), b"{}\n".to_vec()]);
        assert_eq!(lines.push(b"}\n"), [b"{}\n".to_vec()]);
    }
}
