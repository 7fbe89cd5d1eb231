//! Shared fixture for tests of faults.

use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams, LogParams, Patch, PatchParams, PostParams},
};
use serde_json::{Value, json};

use crate::support::{self, Namespace, Operator, operator_image, wait_for};
use soak_api::{
    FailureInjection,
    status::injection::{EntryState, InjectionPhase},
};

/// Namespace that allows injections, namespace for helpers, and an operator that can create helpers.
pub struct Fixture {
    pub team: Namespace,
    pub helpers: Namespace,
    pub operator: Option<Operator>,
}

impl Fixture {
    pub async fn create() -> Self {
        let team = Namespace::create("faults").await;
        let helpers = Namespace::create("helpers").await;
        team.apply(json!({
            "apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": team.name, "labels": {"soak.dev/injection": "allowed"}},
        }))
        .await;
        team.allow(
            "faults",
            json!([
                {"apiGroups": [""], "resources": ["pods"], "verbs": ["get", "list"]},
                {"apiGroups": [""], "resources": ["pods/exec"], "verbs": ["create"]},
                {"apiGroups": ["networking.k8s.io"], "resources": ["networkpolicies"], "verbs": ["get", "list", "create", "delete"]},
            ]),
        )
        .await;
        let mut fixture = Self { team, helpers, operator: None };
        fixture.start_operator();
        fixture
    }

    /// Returns a fixture whose service account can't create pods, so that NetworkPolicies get no canary.
    pub async fn without_canary() -> Self {
        let fixture = Self::create().await;
        fixture.team.allow("soak-pods", json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}])).await;
        fixture
    }

    pub fn start_operator(&mut self) {
        let (image, helpers) = (operator_image(), &self.helpers.name);
        let arguments =
            ["--helper-image", &image, "--node-helper-namespace", helpers, "--node-helper-service-account", "soak"];
        self.operator = Some(Operator::start_in_namespace(&self.team, helpers, &arguments));
    }

    pub fn kill_operator(&mut self) {
        self.operator.take().unwrap().kill();
    }

    /// Creates a pod that runs a script. Its label `app` has the value `name`.
    pub async fn create_script_pod(&self, name: &str, script: &str) -> Pod {
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}},
            "spec": {"terminationGracePeriodSeconds": 1, "containers": [{
                "name": "main", "image": "localhost/busybox:1", "imagePullPolicy": "Never", "command": ["sh", "-c", script],
            }]},
        });
        self.create_pod(pod).await
    }

    /// Creates a pod and waits until it runs.
    pub async fn create_pod(&self, pod: Value) -> Pod {
        let name = pod["metadata"]["name"].as_str().unwrap().to_owned();
        self.team.pods().create(&PostParams::default(), &serde_json::from_value(pod).unwrap()).await.unwrap();
        wait_for(&format!("pod {name}"), || async {
            let pod = self.team.pods().get(&name).await.ok()?;
            let status = pod.status.clone()?;
            let running = status.container_statuses.iter().flatten().all(|it| it.started == Some(true));
            (status.phase.as_deref() == Some("Running") && running && status.pod_ip.is_some()).then_some(pod)
        })
        .await
    }

    /// Returns the last lines of a pod's log.
    pub async fn last_lines(&self, name: &str, count: i64) -> Vec<String> {
        let parameters = LogParams { tail_lines: Some(count), ..LogParams::default() };
        let text = self.team.pods().logs(name, &parameters).await.unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    /// Returns the last number that a pod has logged.
    pub async fn count(&self, name: &str) -> u64 {
        self.last_lines(name, 1).await.first().and_then(|line| line.parse().ok()).unwrap_or_default()
    }

    pub async fn wait_for_count_above(&self, name: &str, count: u64) {
        wait_for(&format!("progress of {name}"), || async { (self.count(name).await > count).then_some(()) }).await;
    }

    /// Waits until a pod has logged the same line three times.
    pub async fn wait_for_output(&self, name: &str, expected: &str) {
        wait_for(&format!("the output {expected} of {name}"), || async {
            let lines = self.last_lines(name, 3).await;
            (lines.len() == 3 && lines.iter().all(|line| line == expected)).then_some(())
        })
        .await;
    }

    pub fn injections(&self) -> Api<FailureInjection> {
        Api::namespaced(self.team.client.clone(), &self.team.name)
    }

    pub async fn inject(&self, name: &str, mut spec: Value) {
        spec["serviceAccountName"] = json!("soak");
        let object = json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": name}, "spec": spec,
        });
        self.injections().create(&PostParams::default(), &serde_json::from_value(object).unwrap()).await.unwrap();
    }

    pub async fn wait_until(&self, name: &str, phase: InjectionPhase) -> FailureInjection {
        let has_phase = |injection: &FailureInjection| {
            let status = injection.status.clone().unwrap_or_default();
            assert!(!status.phase.is_final() || phase.is_final(), "{name} finished with {:#}", json!(status));
            status.phase == phase
        };
        let found = support::watch_until(self.injections(), name, has_phase).await;
        found.unwrap_or_else(|last| panic!("{name} never reached {phase:?}: {:#}", json!(last.map(|it| it.status))))
    }

    pub async fn wait_until_injected(&self, name: &str) -> FailureInjection {
        self.wait_until(name, InjectionPhase::Injected).await
    }

    /// Waits until the injection has recovered, checks that its helpers are deleted, and returns the state of each target.
    pub async fn wait_until_recovered(&self, name: &str) -> Vec<EntryState> {
        let injection = self.wait_until(name, InjectionPhase::Recovered).await;
        assert_eq!(self.helper_pods(&injection).await, Vec::<String>::new());
        let journal = injection.status.unwrap().journal;
        journal.iter().filter(|entry| !entry.is_canary).map(|entry| entry.state).collect()
    }

    pub async fn helper_pods(&self, injection: &FailureInjection) -> Vec<String> {
        let selector = format!("soak.dev/injection-uid={}", injection.uid().unwrap());
        let pods = self.helpers.pods().list(&ListParams::default().labels(&selector)).await.unwrap().items;
        pods.iter().map(ResourceExt::name_any).collect()
    }

    pub async fn abort(&self, name: &str) {
        let patch = Patch::Merge(json!({"spec": {"abort": true}}));
        self.injections().patch(name, &PatchParams::default(), &patch).await.unwrap();
    }

    pub async fn delete(mut self) {
        self.operator.take();
        let pods = self.team.pods();
        let _ = pods.delete_collection(&DeleteParams::default().grace_period(0), &ListParams::default()).await;
        self.helpers.delete().await;
        self.team.delete().await;
    }
}

/// Runs a web server that responds with `good`.
pub const SERVE_SCRIPT: &str = "mkdir -p /tmp/www; echo good > /tmp/www/index.html; exec httpd -f -p 8080 -h /tmp/www";

pub fn address(pod: &Pod) -> String {
    pod.status.as_ref().unwrap().pod_ip.clone().unwrap()
}
