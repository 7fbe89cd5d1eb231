//! Targets of injections. A session creates them at its start, and checks without the operator that no faults remain at its end.

use std::{
    net::{Ipv4Addr, TcpListener},
    path::Path,
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result};
use http::Method;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::{
    api::ApiClient,
    injections::{HOLD, MAPS, PROXIES, original_data, target},
    names::text,
    state::SessionState,
    user::Sandbox,
};

const ATTEMPTS: u32 = 100;
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Toxiproxy server on the loopback interface. Dropping it stops the server.
pub struct Toxiproxy {
    /// API of the server, without the proxy of the session.
    pub server: ApiClient,
    _child: Child,
}

impl Toxiproxy {
    /// Starts the server with a proxy for each name in [`PROXIES`].
    ///
    /// # Errors
    ///
    /// Returns an error if the server does not respond.
    pub async fn start(program: &Path, upstream: &str) -> Result<Self> {
        // With port 0, Toxiproxy would not report the selected port.
        let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port();
        let child = Command::new(program)
            .args(["-host", "127.0.0.1", "-port", &port.to_string()])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("failed to start {}", program.display()))?;
        let server = ApiClient::plain(&format!("http://127.0.0.1:{port}"))?;
        for attempt in 0.. {
            match server.get("/proxies").await {
                Ok(_) => break,
                Err(error) if attempt == ATTEMPTS => return Err(error.context("Toxiproxy does not respond")),
                Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
            }
        }
        for name in PROXIES {
            let proxy = json!({"name": name, "listen": "127.0.0.1:0", "upstream": upstream, "enabled": true});
            server.create("/proxies", &proxy).await?;
        }
        Ok(Self { server, _child: child })
    }
}

/// Returns a pod on the node of the session. It runs until it is killed.
fn pod(name: &str, app: &str, node: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": target(name), "labels": {"app": app}}, "spec": {
        "nodeName": node, "terminationGracePeriodSeconds": 0,
        // The service account `default` does not exist immediately after its namespace.
        "serviceAccountName": "soak", "automountServiceAccountToken": false,
        "tolerations": [{"operator": "Exists"}],
        "containers": [{"name": "main", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sleep", "600"]}],
    }})
}

fn map(name: &str, data: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": target(name), "labels": {"original": name}}, "data": data})
}

impl Sandbox {
    /// Creates all targets.
    pub async fn create_targets(&self) -> Result<()> {
        let node = json!({"apiVersion": "v1", "kind": "Node",
            "metadata": {"name": self.node, "annotations": {"kwok.x-k8s.io/node": "fake"}},
            // This taint keeps other pods away.
            "spec": {"taints": [{"key": "faults.soak.dev/session", "effect": "NoSchedule"}]},
            "status": {"capacity": {"pods": "20"}, "allocatable": {"pods": "20"}}});
        self.server.apply(&format!("/api/v1/nodes/{}", self.node), &node).await?;
        for name in MAPS {
            let path = self.path("/api/v1", &format!("configmaps/{}", target(name)));
            self.server.apply(&path, &map(name, &original_data())).await?;
        }
        let closed = format!("/api/v1/namespaces/default/configmaps/{}", target("closed"));
        self.server.apply(&closed, &map("closed", &original_data())).await?;
        for (name, app) in
            [("kill-0", "victim"), ("kill-1", "victim"), ("drained", "drained"), ("isolated", "isolated")]
        {
            self.server.create(&self.path("/api/v1", "pods"), &pod(name, app, &self.node)).await?;
        }
        let labels = json!({"app": target("scale")});
        let scale = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": target("scale")},
            "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels},
                "spec": {"terminationGracePeriodSeconds": 0, "containers": [{"name": "main", "image": "localhost/busybox:1",
                    "imagePullPolicy": "Never", "command": ["sleep", "600"]}]}}}});
        let path = self.path("/apis/apps/v1", &format!("deployments/{}", target("scale")));
        self.server.apply(&path, &scale).await.map(|_| ())
    }

    /// Creates the Deployment for the tests. Dry runs need none of its pods, so no node accepts them.
    ///
    /// # Errors
    ///
    /// Returns an error if the API server rejects it.
    pub async fn create_tested_workload(&self) -> Result<()> {
        let (name, container) = (crate::workload::TESTED, json!({"name": "main", "image": "localhost/busybox:1"}));
        let pod = json!({"metadata": {"labels": {"app": name}}, "spec": {"nodeSelector": {"no": "node"}, "containers": [container]}});
        let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"selector": {"matchLabels": {"app": name}}, "template": pod}});
        self.server.apply(&self.path("/apis/apps/v1", &format!("deployments/{name}")), &deployment).await.map(|_| ())
    }

    /// Returns descriptions of the faults that remain. `namespace_exists` is false if the session deleted the namespace.
    ///
    /// # Errors
    ///
    /// Returns an error if a target can't be read.
    pub async fn remaining_faults(
        &self,
        toxiproxy: &ApiClient,
        state: &SessionState,
        namespace_exists: bool,
    ) -> Result<Vec<String>> {
        let mut left = Vec::new();
        if let Some(node) = self.server.get(&format!("/api/v1/nodes/{}", self.node)).await?
            && node["spec"]["unschedulable"] == true
        {
            left.push(format!("node {} is still cordoned", self.node));
        }
        let proxies = toxiproxy.get("/proxies").await?.unwrap_or_default();
        for name in PROXIES {
            let proxy = &proxies[name];
            if proxy["enabled"] != true || proxy["toxics"].as_array().is_none_or(|toxics| !toxics.is_empty()) {
                left.push(format!("proxy {name} is still {proxy}"));
            }
        }
        let closed = self.server.get(&format!("/api/v1/namespaces/default/configmaps/{}", target("closed"))).await?;
        if closed.is_none_or(|map| map["data"] != original_data()) {
            left.push("an object in a namespace that does not allow injections was changed".into());
        }
        if !namespace_exists {
            return Ok(left);
        }
        for name in MAPS {
            let object = self.server.get(&self.path("/api/v1", &format!("configmaps/{}", target(name)))).await?;
            if let Some(problem) = find_difference(name, object.as_ref(), state) {
                left.push(problem);
            }
        }
        let deployment =
            self.server.get(&self.path("/apis/apps/v1", &format!("deployments/{}", target("scale")))).await?;
        let replicas = deployment.map(|it| it["spec"]["replicas"].clone());
        if replicas != Some(json!(0)) {
            left.push(format!("t-scale has {replicas:?} replicas"));
        }
        for (root, resource) in [("/api/v1", "configmaps"), ("/apis/networking.k8s.io/v1", "networkpolicies")] {
            let path = self.path(root, &format!("{resource}?labelSelector=soak.dev/injection-uid"));
            let list = self.server.get(&path).await?.unwrap_or_default();
            for item in list["items"].as_array().into_iter().flatten() {
                // Objects of squatters have the UID of an injection that does not exist.
                if !text(&item["metadata"]["labels"]["soak.dev/injection-uid"]).starts_with("00000000") {
                    left.push(format!("{resource} {} of an injection still exists", item["metadata"]["name"]));
                }
            }
        }
        Ok(left)
    }

    /// Removes the finalizer that would block the deletion of the namespace.
    pub async fn remove_finalizer(&self) {
        let path = self.path("/api/v1", &format!("configmaps/{}", target("external")));
        let _ = self.server.call(Method::PATCH, &path, Some(&json!({"metadata": {"finalizers": []}}))).await;
    }
}

/// Compares a target ConfigMap with its original data and the changes of other clients. Returns a description of the difference.
fn find_difference(name: &str, object: Option<&Value>, state: &SessionState) -> Option<String> {
    let mut expected = Some(original_data());
    match name {
        // The injection deletes the object and does not restore it.
        "remove" => {
            return object.filter(|it| it["data"] != original_data()).map(|it| format!("t-remove is {}", it["data"]));
        }
        "lost" if state.has_changed("lost") => expected = None,
        "recreated" if state.has_changed("recreated") => expected = Some(recreated_data()),
        "foreign" if state.has_changed("foreign") => expected = Some(json!({"mode": "foreign", "other": "1"})),
        _ => {}
    }
    let actual = object.map(|object| &object["data"]);
    if actual != expected.as_ref() {
        return Some(format!("t-{name} is {actual:?} instead of {expected:?}"));
    }
    let has_label = object.is_none_or(|it| name == "recreated" || it["metadata"]["labels"]["original"] == name);
    (!has_label).then(|| format!("t-{name} has lost its label"))
}

/// Returns the data of a target that another client recreates. It looks like the fault.
fn recreated_data() -> Value {
    json!({"mode": "bad", "extra": "x", "other": "1", "fresh": "yes"})
}

/// Returns whether a request has deleted its object. The response to an earlier request can have been lost.
fn is_deleted(code: u16) -> bool {
    [200, 404].contains(&code)
}

impl Sandbox {
    /// Changes injections and their targets as other clients would, depending on their names.
    pub(crate) async fn change_injections(&self, state: &SessionState) -> Result<()> {
        for injection in state.recorder.newest("failureinjections") {
            let status = &injection.object["status"];
            if injection.deleted || status["phase"] != "Injected" {
                continue;
            }
            let path = self.path("/apis/soak.dev/v1alpha1", &format!("failureinjections/{}", injection.name()));
            let target_path = self.path("/api/v1", &format!("configmaps/{}", target(injection.name())));
            match injection.name() {
                "deleted" if injection.object["metadata"]["deletionTimestamp"].is_null() => {
                    self.server.call(Method::DELETE, &path, None).await?;
                }
                "aborted" if injection.object["spec"]["abort"].is_null() => {
                    self.server.call(Method::PATCH, &path, Some(&json!({"spec": {"abort": true}}))).await?;
                }
                "lost"
                    if !state.has_changed("lost")
                        && is_deleted(self.server.call(Method::DELETE, &target_path, None).await?.0) =>
                {
                    state.record_change("lost");
                }
                "recreated"
                    if !state.has_changed("recreated-deleted")
                        && is_deleted(self.server.call(Method::DELETE, &target_path, None).await?.0) =>
                {
                    state.record_change("recreated-deleted");
                }
                "foreign" if !state.has_changed("foreign") => {
                    let change = json!({"data": {"mode": "foreign"}});
                    if self.server.call(Method::PATCH, &target_path, Some(&change)).await?.0 == 200 {
                        state.record_change("foreign");
                    }
                }
                _ => {}
            }
        }
        if state.has_changed("recreated-deleted") && !state.has_changed("recreated") {
            let body = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": target("recreated")}, "data": recreated_data()});
            // The response to an earlier request can have been lost.
            let (code, _) = self.server.call(Method::POST, &self.path("/api/v1", "configmaps"), Some(&body)).await?;
            if [201, 409].contains(&code) {
                state.record_change("recreated");
            }
        }
        let now = state.recorder.now();
        let external = target("external");
        let is_blocked = state.recorder.with(|history| {
            let newest = history.versions.iter().rfind(|it| it.resource == "configmaps" && it.name() == external);
            newest.is_some_and(|map| {
                let metadata = &map.object["metadata"];
                let has_finalizer =
                    metadata["finalizers"].as_array().is_some_and(|all| all.iter().any(|it| it == HOLD));
                has_finalizer && !map.deleted && map.at + 1_000 < now && metadata["deletionTimestamp"].is_string()
            })
        });
        if is_blocked {
            self.remove_finalizer().await;
        }
        Ok(())
    }
}
