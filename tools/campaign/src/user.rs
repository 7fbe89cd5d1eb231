//! Actions of users and other clients: creating namespaces, changing runs and injections, and writing to a status.

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use crate::{
    api::ApiClient,
    history::Version,
    injections::Injection,
    names,
    state::SessionState,
    workload::{self, DENIED, Run},
};

/// Cluster role of all sessions.
const CLUSTER_ROLE: &str = "soak-faults";

const INTERVAL: Duration = Duration::from_millis(100);

/// Namespace and node of a session.
#[derive(Clone)]
pub struct Sandbox {
    /// API server without a proxy.
    pub server: ApiClient,
    /// Name of the namespace.
    pub namespace: String,
    /// Name of the node, which runs no other pods.
    pub node: String,
}

/// Returns whether a run has finished in this phase.
pub fn is_final(phase: &str) -> bool {
    matches!(phase, "Succeeded" | "Failed" | "Inconclusive" | "Aborted")
}

impl Sandbox {
    /// Returns the API path of a resource in the namespace.
    pub fn path(&self, root: &str, resource: &str) -> String {
        format!("{root}/namespaces/{}/{resource}", self.namespace)
    }

    /// Returns the API path of a run.
    pub fn run_path(&self, name: &str) -> String {
        self.path("/apis/soak.dev/v1alpha1", &format!("soakruns/{name}"))
    }

    /// Returns the name of the operator's namespace, which has its lease and the kill switch.
    pub fn operator_namespace(&self) -> String {
        format!("{}-own", self.namespace)
    }

    /// Creates the namespaces, the targets, a service account `soak` with the permissions of the workload, and one without permissions.
    pub async fn prepare(&self) -> Result<()> {
        let name = &self.namespace;
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {"faults.soak.dev/session": "true", "soak.dev/injection": "allowed"}}});
        self.server.apply(&format!("/api/v1/namespaces/{name}"), &namespace).await?;
        let own = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.operator_namespace(), "labels": {"faults.soak.dev/session": "true"}}});
        self.server.apply(&format!("/api/v1/namespaces/{}", self.operator_namespace()), &own).await?;
        for account in ["soak", "unprivileged"] {
            let object = json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": account}});
            self.server.apply(&self.path("/api/v1", &format!("serviceaccounts/{account}")), &object).await?;
        }
        let rules = json!([
            {"apiGroups": [""], "resources": ["pods", "pods/log", "pods/eviction", "configmaps"], "verbs": ["*"]},
            {"apiGroups": ["soak.dev"], "resources": ["failureinjections"], "verbs": ["*"]},
            {"apiGroups": ["networking.k8s.io"], "resources": ["networkpolicies"], "verbs": ["*"]},
            {"apiGroups": ["apps"], "resources": ["deployments", "deployments/scale"], "verbs": ["*"]},
            {"apiGroups": ["batch"], "resources": ["jobs"], "verbs": ["*"]},
            {"apiGroups": ["", "policy"], "resources": ["services", "poddisruptionbudgets"], "verbs": ["list"]},
        ]);
        let group = "rbac.authorization.k8s.io";
        let role =
            json!({"apiVersion": format!("{group}/v1"), "kind": "Role", "metadata": {"name": "soak"}, "rules": rules});
        self.server.apply(&self.path(&format!("/apis/{group}/v1"), "roles/soak"), &role).await?;
        // Nodes have no namespace. With permissions for ConfigMaps in all namespaces, only the operator's policy prevents injections.
        let cluster_rules = json!([
            {"apiGroups": [""], "resources": ["nodes", "configmaps"], "verbs": ["get", "list", "patch"]},
            {"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]},
        ]);
        let role = json!({"apiVersion": format!("{group}/v1"), "kind": "ClusterRole", "metadata": {"name": CLUSTER_ROLE}, "rules": cluster_rules});
        self.server.apply(&format!("/apis/{group}/v1/clusterroles/{CLUSTER_ROLE}"), &role).await?;
        self.grant().await?;
        self.create_targets().await
    }

    /// Grants permissions to the service account `soak`.
    pub async fn grant(&self) -> Result<()> {
        let group = "rbac.authorization.k8s.io";
        let binding = |kind: &str, role: &str, name: &str| {
            json!({
                "apiVersion": format!("{group}/v1"), "kind": format!("{kind}Binding"), "metadata": {"name": name},
                "roleRef": {"apiGroup": group, "kind": kind, "name": role},
                "subjects": [{"kind": "ServiceAccount", "name": "soak", "namespace": self.namespace}],
            })
        };
        self.server.apply(&self.bindings()[0], &binding("Role", "soak", "soak")).await?;
        self.server.apply(&self.bindings()[1], &binding("ClusterRole", CLUSTER_ROLE, &self.namespace)).await.map(|_| ())
    }

    /// Revokes the permissions of the service account `soak`.
    pub async fn revoke(&self) -> Result<()> {
        for path in self.bindings() {
            self.server.call(Method::DELETE, &path, None).await?;
        }
        Ok(())
    }

    /// Changes an annotation of each pod. Unlike a kubelet, a restarted simulated node continues with a pod only when the pod changes.
    pub async fn touch_pods(&self) -> Result<()> {
        let pods = self.server.get(&self.path("/api/v1", "pods")).await?.unwrap_or_default();
        for pod in pods["items"].as_array().into_iter().flatten() {
            let path = self.path("/api/v1", &format!("pods/{}", names::text(&pod["metadata"]["name"])));
            let update =
                json!({"metadata": {"annotations": {"faults.soak.dev/touched": fastrand::u32(..).to_string()}}});
            self.server.call(Method::PATCH, &path, Some(&update)).await?;
        }
        Ok(())
    }

    fn bindings(&self) -> [String; 2] {
        let root = "/apis/rbac.authorization.k8s.io/v1";
        [self.path(root, "rolebindings/soak"), format!("{root}/clusterrolebindings/{}", self.namespace)]
    }

    /// Turns the kill switch on or off.
    pub async fn set_kill_switch(&self, on: bool) -> Result<()> {
        let path = format!("/api/v1/namespaces/{}/configmaps/soak-kill-switch", self.operator_namespace());
        if on {
            let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "soak-kill-switch"}, "data": {"halt": "true"}});
            return self.server.apply(&path, &map).await.map(|_| ());
        }
        self.server.call(Method::DELETE, &path, None).await.map(|_| ())
    }

    /// Creates the runs of the workload.
    pub async fn create_runs(&self, runs: &[Run]) -> Result<()> {
        for run in runs {
            let mut spec = run.spec.clone();
            if spec["serviceAccountName"].is_null() {
                spec["serviceAccountName"] = json!("soak");
            }
            let object = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": run.name}, "spec": spec});
            self.server.create(&self.path("/apis/soak.dev/v1alpha1", "soakruns"), &object).await?;
        }
        Ok(())
    }

    /// Creates the injections of the workload.
    pub async fn create_injections(&self, injections: &[Injection]) -> Result<()> {
        for injection in injections {
            let mut spec = injection.spec.clone();
            spec["serviceAccountName"] = json!("soak");
            let object = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection",
                "metadata": {"name": injection.name}, "spec": spec});
            let path = self.path("/apis/soak.dev/v1alpha1", "failureinjections");
            self.server.create(&path, &object).await?;
        }
        Ok(())
    }

    /// Deletes all objects of the session without waiting. Errors don't matter, because later sessions use other names.
    pub async fn clean_up(&self) {
        self.remove_finalizer().await;
        let _ = self.delete().await;
        let node = format!("/api/v1/nodes/{}", self.node);
        for path in [format!("/api/v1/namespaces/{}", self.operator_namespace()), self.bindings()[1].clone(), node] {
            let _ = self.server.call(Method::DELETE, &path, None).await;
        }
    }

    /// Deletes the namespace without waiting.
    pub async fn delete(&self) -> Result<()> {
        let path = format!("/api/v1/namespaces/{}", self.namespace);
        self.server.call(Method::DELETE, &path, None).await.map(|_| ())
    }

    /// Changes runs, injections and targets as users would, depending on their names, until the task is aborted.
    pub async fn perform_user_actions(self, state: Arc<SessionState>) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            for run in newest(&state) {
                // The next iteration repeats failed actions.
                let _ = self.change_run(&run, &state).await;
            }
            let _ = self.change_injections(&state).await;
        }
    }

    async fn change_run(&self, run: &Version, state: &SessionState) -> Result<()> {
        let (spec, status) = (&run.object["spec"], &run.object["status"]);
        let path = self.run_path(run.name());
        let deleting = run.object["metadata"]["deletionTimestamp"].is_string();
        let has_finished = is_final(names::text(&status["phase"]));
        let change = match run.name() {
            "suspended" if status["suspendedAt"].is_string() && spec["suspend"] == true => json!({"suspend": false}),
            "aborted" if spec["abort"].is_null() && is_step_in(status, "nap", "Active") => json!({"abort": true}),
            "again" if spec["rerunToken"].is_null() && has_finished => json!({"rerunToken": "2", "cycles": 1}),
            DENIED if spec["abort"].is_null() && have_others_finished(state) => json!({"abort": true}),
            "deleted" if !deleting && is_running(status, "busy") => {
                return self.server.call(Method::DELETE, &path, None).await.map(|_| ());
            }
            _ => return Ok(()),
        };
        self.server.call(Method::PATCH, &path, Some(&json!({"spec": change}))).await.map(|_| ())
    }

    /// Repeatedly writes to the status of all unfinished runs.
    pub async fn write_statuses(self, state: Arc<SessionState>) {
        for count in 0..u64::MAX {
            tokio::time::sleep(INTERVAL).await;
            for run in newest(&state) {
                if run.deleted || is_final(names::text(&run.object["status"]["phase"])) {
                    continue;
                }
                // The resource version prevents a write after the run has finished.
                let body = json!({
                    "metadata": {"resourceVersion": run.object["metadata"]["resourceVersion"]},
                    "status": {"message": format!("other client {count}")},
                });
                let path = format!("{}/status", self.run_path(run.name()));
                if let Ok((200, _)) = self.server.call(Method::PATCH, &path, Some(&body)).await {
                    state.count("SecondWriter");
                }
            }
        }
    }

    /// Deletes objects of squatters some time after their creation.
    pub async fn delete_squatters(self, state: Arc<SessionState>) {
        loop {
            tokio::time::sleep(Duration::from_secs(6)).await;
            let squatters: Vec<(&str, String)> = state.recorder.with(|history| {
                let is_squatter =
                    |version: &&Version| version.object["metadata"]["labels"]["faults.soak.dev/squatter"].is_string();
                history
                    .versions
                    .iter()
                    .filter(is_squatter)
                    .map(|version| (version.resource, version.name().to_owned()))
                    .collect()
            });
            for (resource, name) in squatters {
                let path = self.path("/api/v1", &format!("{resource}/{name}"));
                // The operator can have created a new object with this name, so check the label.
                if let Ok(Some(object)) = self.server.get(&path).await
                    && object["metadata"]["labels"]["faults.soak.dev/squatter"].is_string()
                {
                    let body = json!({"preconditions": {"uid": object["metadata"]["uid"]}, "gracePeriodSeconds": 0});
                    let _ = self.server.call(Method::DELETE, &path, Some(&body)).await;
                }
            }
        }
    }
}

/// Returns the newest version of each run.
pub fn newest(state: &SessionState) -> Vec<Arc<Version>> {
    state.recorder.newest("soakruns")
}

/// Returns whether an injection has finished.
pub fn injection_has_finished(injection: &Version) -> bool {
    let (metadata, status) = (&injection.object["metadata"], &injection.object["status"]);
    let has_finalizer = metadata["finalizers"].as_array().is_some_and(|all| !all.is_empty());
    let will_be_deleted =
        metadata["deletionTimestamp"].is_string() || injection.object["spec"]["ttlAfterFinished"].is_string();
    let is_final = matches!(names::text(&status["phase"]), "Recovered" | "Failed" | "Skipped");
    injection.deleted || (is_final && !has_finalizer && !will_be_deleted)
}

/// Returns whether a run has finished.
pub fn has_finished(run: &Version) -> bool {
    let needs_rerun = run.name() == "again" && run.object["status"]["attempt"] != 2;
    let will_be_deleted = run.object["metadata"]["deletionTimestamp"].is_string() || run.name() == "short";
    run.deleted || (is_final(names::text(&run.object["status"]["phase"])) && !needs_rerun && !will_be_deleted)
}

fn have_others_finished(state: &SessionState) -> bool {
    let newest = newest(state);
    newest.len() >= workload::runs("", false).len()
        && newest.iter().filter(|run| run.name() != DENIED).all(|run| has_finished(run))
}

fn steps<'a>(status: &'a Value, name: &'a str) -> impl Iterator<Item = &'a Value> {
    let phases = status["currentSection"]["phases"].as_array().into_iter().flatten();
    phases.flat_map(|phase| phase["steps"].as_array().into_iter().flatten()).filter(move |step| step["name"] == name)
}

fn is_step_in(status: &Value, name: &str, state: &str) -> bool {
    steps(status, name).any(|step| step["state"] == state)
}

fn is_running(status: &Value, name: &str) -> bool {
    steps(status, name).any(|step| step["state"] == "Active" && step["runningAt"].is_string())
}
