//! Minimal client for the cluster, which sends requests without the overhead of typed objects.

use std::{
    path::{Path, PathBuf},
    sync::Mutex,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use futures::{StreamExt, TryStreamExt, stream};
use http::{Method, Request};
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};
use soak_api::{RunState, checkpoint::StepState};

/// Maximum number of concurrent requests.
pub const CLIENTS: usize = 32;
const RUNS: &str = "soakruns";
/// Time limit for the deletion of all objects of a resource.
const DELETE_TIMEOUT: Duration = Duration::from_mins(5);

/// Connection to the cluster, and the namespaces that the benchmark has created.
pub struct Cluster {
    /// Client with administrator permissions.
    pub client: Client,
    /// Path of the kubeconfig.
    pub kubeconfig: PathBuf,
    namespaces: Mutex<Vec<String>>,
}

/// Namespace with a service account `soak` that has the permissions for all steps of the benchmarks.
#[derive(Clone)]
pub struct Namespace {
    /// Name of the namespace.
    pub name: String,
    client: Client,
}

impl Cluster {
    /// Connects to the cluster of a kubeconfig.
    pub async fn connect(kubeconfig: &Path) -> Result<Self> {
        let read = Kubeconfig::read_from(kubeconfig)?;
        let config = Config::from_custom_kubeconfig(read, &KubeConfigOptions::default()).await?;
        Ok(Self { client: Client::try_from(config)?, kubeconfig: kubeconfig.to_owned(), namespaces: Mutex::default() })
    }

    /// Creates a namespace with a unique name.
    pub async fn create_namespace(&self, name: &str) -> Result<Namespace> {
        let count = self.namespaces.lock().expect("a thread panicked").len();
        let name = format!("bench-{name}-{}-{count}", std::process::id());
        let this = Namespace { name: name.clone(), client: self.client.clone() };
        call(&self.client, Method::POST, "/api/v1/namespaces", Some(&json!({"metadata": {"name": name}}))).await?;
        self.namespaces.lock().expect("a thread panicked").push(name.clone());
        this.create("serviceaccounts", &json!({"metadata": {"name": "soak"}})).await?;
        let rbac = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{name}");
        let rules = json!([
            {"apiGroups": [""], "resources": ["pods"], "verbs": ["create", "get", "delete", "patch"]},
            {"apiGroups": [""], "resources": ["pods/log"], "verbs": ["get"]},
            {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch", "patch"]},
        ]);
        let role = json!({"metadata": {"name": "soak"}, "rules": rules});
        call(&self.client, Method::POST, &format!("{rbac}/roles"), Some(&role)).await?;
        let binding = json!({
            "metadata": {"name": "soak"},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "soak"},
            "subjects": [{"kind": "ServiceAccount", "name": "soak", "namespace": name}],
        });
        call(&self.client, Method::POST, &format!("{rbac}/rolebindings"), Some(&binding)).await?;
        Ok(this)
    }

    /// Deletes all namespaces of the benchmark. Removes finalizers of runs, so the operator must not run any more.
    pub async fn clean_up(&self) -> Result<()> {
        let names = std::mem::take(&mut *self.namespaces.lock().expect("a thread panicked"));
        for name in names {
            let namespace = Namespace { name: name.clone(), client: self.client.clone() };
            let runs: Vec<String> = namespace
                .list(RUNS)
                .await?
                .iter()
                .filter(|run| run["metadata"]["finalizers"].is_array())
                .map(object_name)
                .collect();
            let release = json!({"metadata": {"finalizers": null}});
            for_each(runs, |run| {
                let (namespace, release) = (namespace.clone(), release.clone());
                async move { namespace.patch(RUNS, &run, &release).await }
            })
            .await?;
            namespace.delete_all(RUNS).await?;
            namespace.delete_all("configmaps").await?;
            call(&self.client, Method::DELETE, &format!("/api/v1/namespaces/{name}"), None).await?;
        }
        Ok(())
    }
}

impl Namespace {
    /// Returns the API path of a resource.
    pub fn path(&self, resource: &str) -> String {
        let group = if resource == RUNS { "/apis/soak.dev/v1alpha1" } else { "/api/v1" };
        format!("{group}/namespaces/{}/{resource}", self.name)
    }

    /// Deletes all objects of a resource. Repeats the request on errors, because the API server gives up after one minute.
    async fn delete_all(&self, resource: &str) -> Result<()> {
        let end = Instant::now() + DELETE_TIMEOUT;
        loop {
            match call(&self.client, Method::DELETE, &self.path(resource), None).await {
                Err(error) if Instant::now() < end => {
                    eprintln!("  continuing to delete {resource}: {error:#}");
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                result => return result.map(drop),
            }
        }
    }

    /// Creates an object.
    pub async fn create(&self, resource: &str, object: &Value) -> Result<Value> {
        call(&self.client, Method::POST, &self.path(resource), Some(object)).await
    }

    /// Creates a run.
    pub async fn create_run(&self, name: &str, spec: &Value) -> Result<Value> {
        let run =
            json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": name}, "spec": spec});
        self.create(RUNS, &run).await
    }

    /// Reads an object.
    pub async fn get(&self, resource: &str, name: &str) -> Result<Value> {
        call(&self.client, Method::GET, &format!("{}/{name}", self.path(resource)), None).await
    }

    /// Changes an object (`name`) or a subresource of it (`name/status`) with a merge patch.
    pub async fn patch(&self, resource: &str, name: &str, change: &Value) -> Result<Value> {
        call(&self.client, Method::PATCH, &format!("{}/{name}", self.path(resource)), Some(change)).await
    }

    /// Returns all objects of a resource.
    pub async fn list(&self, resource: &str) -> Result<Vec<Value>> {
        let mut items = Vec::new();
        let mut token = String::new();
        loop {
            let path = format!("{}?limit=1000&continue={token}", self.path(resource));
            let mut page = call(&self.client, Method::GET, &path, None).await?;
            if let Value::Array(more) = page["items"].take() {
                items.extend(more);
            }
            match page["metadata"]["continue"].as_str().unwrap_or_default() {
                "" => return Ok(items),
                more => more.clone_into(&mut token),
            }
        }
    }

    /// Waits until a run has succeeded, and returns it.
    pub async fn wait_until_succeeded(&self, run: &str, limit: Duration) -> Result<Value> {
        let end = Instant::now() + limit;
        loop {
            let object = self.get(RUNS, run).await?;
            if !object["status"]["finishedAt"].is_null() {
                if object["status"]["phase"] != "Succeeded" {
                    bail!("run {run} did not succeed: {}", object["status"]);
                }
                return Ok(object);
            }
            if Instant::now() > end {
                bail!("run {run} did not finish within {} s: {}", limit.as_secs(), object["status"]);
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    /// Watches a resource. Returns events with the fields `type` and `object`.
    pub async fn watch(
        &self,
        resource: &str,
    ) -> Result<impl futures::Stream<Item = Result<Value>> + Send + Unpin + use<>> {
        use futures::AsyncBufReadExt;
        let list = call(&self.client, Method::GET, &format!("{}?limit=1", self.path(resource)), None).await?;
        let version =
            list["metadata"]["resourceVersion"].as_str().context("the list has no resource version")?.to_owned();
        let path = format!("{}?watch=true&resourceVersion={version}&timeoutSeconds=3600", self.path(resource));
        let lines = self.client.request_stream(Request::get(path).body(Vec::new())?).await?.lines();
        Ok(Box::pin(lines.map(|line| Ok(serde_json::from_str(&line?)?))))
    }
}

/// Calls an asynchronous function for each item. Up to [`CLIENTS`] calls run concurrently.
pub async fn for_each<T, F, O>(items: impl IntoIterator<Item = T>, work: impl Fn(T) -> F) -> Result<()>
where
    F: Future<Output = Result<O>>,
{
    stream::iter(items).map(work).buffer_unordered(CLIENTS).try_for_each(|_| async { Ok(()) }).await
}

/// Returns the name of an object.
pub fn object_name(object: &Value) -> String {
    object["metadata"]["name"].as_str().unwrap_or_default().to_owned()
}

/// Sends a request and returns the JSON response.
pub async fn call(client: &Client, method: Method, path: &str, body: Option<&Value>) -> Result<Value> {
    let kind = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
    let body = body.map(serde_json::to_vec).transpose()?.unwrap_or_default();
    let request = Request::builder().method(method.clone()).uri(path).header("content-type", kind).body(body)?;
    client.request(request).await.with_context(|| format!("{method} {path}"))
}

/// Returns the state of a run.
pub fn status(run: &Value) -> RunState {
    // `RunState::deserialize` would expect the content of the checkpoint.
    serde_json::from_value(run["status"].clone()).unwrap_or_default()
}

/// Returns whether the first step of a run has succeeded.
pub fn first_step_succeeded(run: &Value) -> bool {
    let phase = status(run).current_section.and_then(|section| section.phases.into_iter().next());
    phase.is_some_and(|phase| phase.steps.first().is_some_and(|step| step.state == StepState::Succeeded))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_includes_content_of_checkpoint() {
        let written = RunState { attempt: 1, infrastructure_failures: 1, ..RunState::default() };
        assert_eq!(status(&json!({"status": written})).infrastructure_failures, 1);
    }
}
