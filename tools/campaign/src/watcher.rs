//! Records all versions of runs, injections and their objects, without the operator's proxy.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use anyhow::{Context, Result};
use serde_json::Value;
use tokio::task::JoinSet;

use crate::{
    api::{ApiClient, LineBuffer},
    history::Version,
    names,
    state::SessionState,
    stream,
};

/// Plural name and API path of each watched resource.
const WATCHED: [(&str, &str); 6] = [
    ("soakruns", "/apis/soak.dev/v1alpha1"),
    ("failureinjections", "/apis/soak.dev/v1alpha1"),
    ("pods", "/api/v1"),
    ("configmaps", "/api/v1"),
    ("deployments", "/apis/apps/v1"),
    ("networkpolicies", "/apis/networking.k8s.io/v1"),
];

const LIST_ATTEMPTS: u32 = 100;
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Records all versions from now on until the set of tasks is dropped.
pub async fn watch(server: &ApiClient, namespace: &str, node: &str, state: &Arc<SessionState>) -> Result<JoinSet<()>> {
    let mut tasks = JoinSet::new();
    let namespaced = WATCHED.map(|(resource, root)| (resource, format!("{root}/namespaces/{namespace}/{resource}")));
    let nodes = ("nodes", format!("/api/v1/nodes?fieldSelector=metadata.name={node}"));
    for (resource, path) in namespaced.into_iter().chain([nodes]) {
        let version = first_list(server, &path, resource, state).await?;
        let (server, state) = (server.clone(), state.clone());
        tasks.spawn(async move { follow(&server, &path, resource, version, &state).await });
    }
    Ok(tasks)
}

/// Lists a resource for the first time. The API server needs some time to serve a new CRD.
async fn first_list(server: &ApiClient, path: &str, resource: &'static str, state: &SessionState) -> Result<String> {
    for _ in 0..LIST_ATTEMPTS {
        if let Ok(version) = list(server, path, resource, state).await {
            return Ok(version);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    list(server, path, resource, state).await
}

/// Records the existing objects, and the deletion of those that no longer exist.
async fn list(server: &ApiClient, path: &str, resource: &'static str, state: &SessionState) -> Result<String> {
    let list = server.get(path).await?.with_context(|| format!("the API server does not serve {path}"))?;
    let mut present = BTreeSet::new();
    for item in list["items"].as_array().into_iter().flatten() {
        present.insert(names::text(&item["metadata"]["uid"]).to_owned());
        record(resource, "ADDED", item.clone(), state);
    }
    for known in state.recorder.newest(resource) {
        if !known.deleted && !present.contains(known.uid()) {
            record(resource, "DELETED", known.object.clone(), state);
        }
    }
    Ok(names::text(&list["metadata"]["resourceVersion"]).to_owned())
}

async fn follow(server: &ApiClient, path: &str, resource: &'static str, mut version: String, state: &SessionState) {
    loop {
        let mut lines = LineBuffer::default();
        let mut expired = false;
        if let Ok(mut body) = server.watch(path, &version).await {
            expired = body.status() == 410;
            while let Ok(Some(chunk)) = body.chunk().await {
                for line in lines.push(&chunk) {
                    let Some((type_, object)) = stream::parse_event(&line) else { continue };
                    if type_ == "ERROR" {
                        expired |= object["code"] == 410;
                        continue;
                    }
                    names::text(&object["metadata"]["resourceVersion"]).clone_into(&mut version);
                    record(resource, &type_, object, state);
                }
            }
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
        if expired {
            // Versions between the watch and the list are missing.
            state.recorder.gap();
            if let Ok(listed) = list(server, path, resource, state).await {
                version = listed;
            }
        }
    }
}

fn record(resource: &'static str, type_: &str, mut object: Value, state: &SessionState) {
    if resource == "soakruns" && object["status"].is_object() {
        object["status"] = names::restore_status(&object["status"]);
    }
    if matches!(type_, "ADDED" | "MODIFIED" | "DELETED") {
        let at = state.recorder.now();
        state.recorder.version(Version { at, resource, deleted: type_ == "DELETED", object });
    }
}
