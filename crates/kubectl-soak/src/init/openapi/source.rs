//! Reads a description from a file, or from the service through the API server.

use std::{fs::File, io::Read, path::Path, time::Duration};

use futures::AsyncReadExt;

use super::document::{Document, MAX_BYTES};
use crate::{
    cluster::Cluster,
    init::{Shape, Workload, ports, requests::encode_path},
};
use soak_api::text;
use soak_net::cluster::client::PROXY_REQUEST;

/// Maximum time for the response of the service. Some generate their description on the first request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Number of bytes that show whether a document is too large.
const LIMIT: u64 = MAX_BYTES as u64 + 1;

/// Reads the value of `--openapi`, which is a path of the service unless such a file exists.
pub(in crate::init) async fn read(
    cluster: &Cluster,
    workload: &Workload,
    shape: &Shape,
    source: &str,
) -> Result<Document, String> {
    let bytes = if source.starts_with('/') && !Path::new(source).is_file() && !source.starts_with("/dev/") {
        let request = fetch(cluster, workload, shape, source);
        let response =
            tokio::time::timeout(TIMEOUT, request).await.unwrap_or_else(|_| Err("no response within 30s".into()));
        response.map_err(|cause| format!("no such file exists, and the service doesn't return this path ({cause})"))?
    } else if source.contains("://") {
        return Err("must be a file, or a path of the service such as /openapi.json".into());
    } else {
        let mut bytes = Vec::new();
        File::open(source)
            .and_then(|file| file.take(LIMIT).read_to_end(&mut bytes))
            .map_err(|error| error.to_string())?;
        bytes
    };
    Document::parse(&bytes)
}

async fn fetch(cluster: &Cluster, workload: &Workload, shape: &Shape, path: &str) -> Result<Vec<u8>, String> {
    let service = ports::choose(workload, shape).map_err(|problem| problem.to_string())?.proxy_name();
    let url = format!("/api/v1/namespaces/{}/services/{service}/proxy{}", workload.namespace, encode_path(path));
    // Without the extension, the client applies the limits for objects of Kubernetes.
    let request =
        http::Request::get(url).extension(PROXY_REQUEST).body(Vec::new()).map_err(|error| error.to_string())?;
    let body = cluster.client().request_stream(request).await.map_err(|error| match error {
        kube::Error::Api(status) => {
            let fix = if [401, 403, 404].contains(&status.code) {
                "; if it needs a login, download the document"
            } else {
                ""
            };
            format!("status {}: {}{fix}", status.code, text::cut(status.message.trim(), 200))
        }
        other => other.to_string(),
    })?;
    let mut bytes = Vec::new();
    Box::pin(body).take(LIMIT).read_to_end(&mut bytes).await.map_err(|error| error.to_string())?;
    Ok(bytes)
}
