//! Kinds that are installed, upgraded or removed during a run.

use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use crate::{
    injections::{create_namespace, inject, injections, start_operator, wait_until},
    support::{Namespace, wait_for},
};
use soak_api::{
    checkpoint::RunPhase,
    status::injection::{EntryState, InjectionPhase},
};

/// The kind `Widget` in an API group that only one test uses.
struct Widgets {
    namespace: Namespace,
    group: String,
}

impl Widgets {
    async fn new() -> Self {
        let namespace = create_namespace().await;
        let (name, rbac) = (&namespace.name, "rbac.authorization.k8s.io/v1");
        let group = format!("{name}.example");
        let rules = json!([{"apiGroups": [group, "apiextensions.k8s.io"], "resources": ["*"], "verbs": ["*"]}]);
        namespace
            .apply(json!({"apiVersion": rbac, "kind": "ClusterRole", "metadata": {"name": name}, "rules": rules}))
            .await;
        let binding = json!({
            "apiVersion": rbac, "kind": "ClusterRoleBinding", "metadata": {"name": name},
            "roleRef": {"kind": "ClusterRole", "name": name, "apiGroup": "rbac.authorization.k8s.io"},
            "subjects": [{"kind": "ServiceAccount", "name": "soak", "namespace": name}],
        });
        namespace.apply(binding).await;
        Self { namespace, group }
    }

    fn crd(&self, served: &str) -> Value {
        let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        let versions = ["v1", "v2"]
            .map(|name| json!({"name": name, "served": name == served, "storage": name == "v1", "schema": schema}));
        json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": format!("widgets.{}", self.group)},
            "spec": {"group": self.group, "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"}, "versions": versions},
        })
    }

    fn widget(&self, version: &str) -> Value {
        json!({"apiVersion": format!("{}/{version}", self.group), "kind": "Widget", "metadata": {"name": "a"}, "spec": {"mode": "good"}})
    }

    async fn run(&self, name: &str, cycles: u32, steps: Value) {
        self.namespace.create_run(name, json!({"cycles": cycles, "phases": [{"name": "work", "steps": steps}]})).await;
        let status = self.namespace.wait_until_finished(name).await.status.unwrap();
        assert_eq!(status.phase, RunPhase::Succeeded, "{}", status.message);
    }
}

fn reference(manifest: &Value) -> Value {
    json!({"apiVersion": manifest["apiVersion"], "kind": manifest["kind"], "name": manifest["metadata"]["name"]})
}

fn apply(name: &str, manifest: &Value) -> Value {
    json!({"name": name, "apply": {"manifest": manifest, "deleteAfter": "Never"}})
}

fn delete(name: &str, manifest: &Value) -> Value {
    json!({"name": name, "delete": {"objectRef": reference(manifest)}})
}

fn wait(manifest: &Value) -> Value {
    json!({"name": "exists", "wait": {"objectRef": reference(manifest), "successCondition": "object != null"}})
}

#[tokio::test]
async fn cycles_install_and_uninstall_kind() {
    let widgets = Widgets::new().await;
    let _operator = start_operator(&widgets.namespace);
    let (crd, widget) = (widgets.crd("v1"), widgets.widget("v1"));
    // The unused watch confirms the missing kind during this time.
    let pause = json!({"name": "pause", "when": "cycle.number == 1", "sleep": {"duration": "16s"}});
    let steps = [
        apply("install", &crd),
        apply("create", &widget),
        wait(&widget),
        delete("uninstall", &crd),
        pause,
        delete("missing", &widget),
    ];
    widgets.run("reinstall", 2, json!(steps)).await;
}

#[tokio::test]
async fn rare_fault_remains_until_target_of_removed_version_is_deleted() {
    let widgets = Widgets::new().await;
    let (namespace, crd, widget) = (&widgets.namespace, widgets.crd("v1"), widgets.widget("v1"));
    let _operator = start_operator(namespace);
    widgets.run("install", 1, json!([apply("install", &crd), apply("create", &widget)])).await;
    let fault = json!({"target": reference(&widget), "patch": {"patch": {"spec": {"mode": "bad"}}}, "duration": "1h"});
    inject(namespace, "fault", fault).await;
    wait_until(namespace, "fault", InjectionPhase::Injected).await;
    widgets.run("upgrade", 1, json!([apply("upgrade", &widgets.crd("v2")), wait(&widgets.widget("v2"))])).await;
    let abort = Patch::Merge(json!({"spec": {"abort": true}}));
    injections(namespace).patch("fault", &PatchParams::default(), &abort).await.unwrap();
    let wait_for_message = |expected: &'static str| {
        wait_for("the failure of the revert", move || async move {
            let status = wait_until(namespace, "fault", InjectionPhase::Reverting).await.status?;
            status.journal[0].message.contains(expected).then_some(())
        })
    };
    wait_for_message("no longer serves").await;
    widgets.run("disable", 1, json!([apply("disable", &widgets.crd(""))])).await;
    wait_for_message("serves no version").await;
    widgets.run("uninstall", 1, json!([delete("uninstall", &crd)])).await;
    let status = wait_until(namespace, "fault", InjectionPhase::Recovered).await.status.unwrap();
    assert_eq!(status.journal[0].state, EntryState::TargetDeleted);
}
