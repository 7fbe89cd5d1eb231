//! Helpers for tests on a cluster: a client, and a namespace and an operator process for each test.
#![allow(dead_code, clippy::unwrap_used, clippy::panic, reason = "each test binary uses only some of the helpers")]

pub mod browser;
pub mod bucket;
pub mod process;

use std::{
    env,
    fmt::Debug,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    time::{Duration, Instant},
};

use futures::StreamExt;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::{
    Api, Client, Config, Resource, ResourceExt,
    api::{DeleteParams, ListParams, Patch, PatchParams, PostParams},
    config::{KubeConfigOptions, Kubeconfig},
    core::{ApiResource, GroupVersionKind},
    runtime::watcher::watch_object,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout_at};

use soak_api::{
    ConditionStatus, FailureInjection, SoakRun,
    checkpoint::{RunPhase, StepStatus},
    status::condition,
};

/// Time limit for each wait of a test. On a busy machine, a pod can take 20 times as long to start.
pub const TIMEOUT: Duration = Duration::from_mins(5);

/// Time between two checks at the start of a wait.
const MIN_PAUSE: Duration = Duration::from_millis(50);
/// Time between two checks of a long wait. At the shortest pause, each waiting test would use a quarter of a core.
const MAX_PAUSE: Duration = Duration::from_millis(250);

const RBAC: &str = "rbac.authorization.k8s.io";

/// Returns the path of the kubeconfig of the test cluster.
pub fn kubeconfig() -> PathBuf {
    env::var_os("SOAK_TEST_KUBECONFIG").map(PathBuf::from).expect(
        "SOAK_TEST_KUBECONFIG is not set: these tests need a real cluster; run `cargo xtask test`, \
        or `SOAK_TEST_KUBECONFIG=$(cargo xtask cluster up) cargo test`",
    )
}

/// Returns the path of the kubectl plugin, which `cargo xtask test` builds next to the operator.
pub fn plugin_path() -> PathBuf {
    Path::new(env!("CARGO_BIN_EXE_soak-operator")).with_file_name("kubectl-soak")
}

/// Runs the kubectl plugin in a namespace, with the administrator's kubeconfig.
pub fn plugin(namespace: &Namespace, arguments: &[&str]) -> Output {
    Command::new(plugin_path())
        .args(arguments)
        .args(["--namespace", &namespace.name, "--kubeconfig"])
        .arg(kubeconfig())
        .output()
        .unwrap()
}

/// Returns the operator image that is loaded into the cluster.
pub fn operator_image() -> String {
    env::var("SOAK_TEST_IMAGE").expect(
        "SOAK_TEST_IMAGE is not set: it must name an operator image that is loaded into the cluster, such as \
        localhost/soak-operator:dev; `cargo xtask test` builds and loads one",
    )
}

/// Returns a client for the test cluster with administrator permissions.
pub async fn client() -> Client {
    let kubeconfig = Kubeconfig::read_from(kubeconfig()).unwrap();
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.unwrap();
    Client::try_from(config).unwrap()
}

/// Namespace of one test, with a service account `soak` that can run pods.
///
/// Tests delete the namespace when they succeed. After a failure, it remains for debugging.
#[derive(Clone)]
pub struct Namespace {
    pub name: String,
    pub client: Client,
}

impl Namespace {
    /// Installs the CRDs and creates a namespace whose name starts with `prefix`.
    pub async fn create(prefix: &str) -> Self {
        // Applying the CRDs takes the API server almost a second, even if they have not changed.
        static INSTALLED: tokio::sync::OnceCell<()> = tokio::sync::OnceCell::const_new();
        let client = client().await;
        if env::var_os("SOAK_TEST_HAS_CRDS").is_none() {
            INSTALLED.get_or_init(|| install_crds(&client)).await;
        }
        let name = format!("{prefix}-{:08x}", fastrand::u32(..));
        let this = Self { name, client };
        this.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": this.name}})).await;
        this.apply(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "soak"}})).await;
        this.allow(
            "soak-pods",
            json!([
                {"apiGroups": [""], "resources": ["pods"], "verbs": ["create", "get", "delete", "patch"]},
                {"apiGroups": [""], "resources": ["pods/log"], "verbs": ["get"]},
            ]),
        )
        .await;
        this
    }

    /// Grants further permissions in the namespace to the service account `soak`.
    pub async fn allow(&self, name: &str, rules: Value) {
        self.create_role(name, rules).await;
        self.bind_role(name, name, "soak").await;
    }

    /// Creates a service account, and a role of the same name with its permissions.
    pub async fn create_account(&self, name: &str, rules: Value) {
        self.apply(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}})).await;
        self.create_role(name, rules).await;
        self.bind_role(name, name, name).await;
    }

    async fn create_role(&self, name: &str, rules: Value) {
        self.apply(
            json!({"apiVersion": format!("{RBAC}/v1"), "kind": "Role", "metadata": {"name": name}, "rules": rules}),
        )
        .await;
    }

    /// Binds a role to a service account.
    pub async fn bind_role(&self, name: &str, role: &str, account: &str) {
        self.apply(json!({
            "apiVersion": format!("{RBAC}/v1"), "kind": "RoleBinding", "metadata": {"name": name},
            "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": role},
            "subjects": [{"kind": "ServiceAccount", "name": account, "namespace": self.name}],
        }))
        .await;
    }

    /// Applies an object. Objects other than namespaces are applied in this namespace.
    pub async fn apply(&self, object: Value) -> Value {
        let kind = object["kind"].as_str().unwrap();
        let plural = ApiResource::from_gvk(&GroupVersionKind::gvk("", "", kind)).plural;
        let version = object["apiVersion"].as_str().unwrap();
        let root = if version.contains('/') { format!("/apis/{version}") } else { format!("/api/{version}") };
        let parent = if kind == "Namespace" || kind.starts_with("ClusterRole") || kind.ends_with("WebhookConfiguration")
        {
            String::new()
        } else {
            format!("/namespaces/{}", self.name)
        };
        let name = object["metadata"]["name"].as_str().unwrap();
        let uri = format!("{root}{parent}/{plural}/{name}?fieldManager=test&force=true");
        let request = http::Request::patch(uri)
            .header("content-type", "application/apply-patch+yaml")
            .body(serde_json::to_vec(&object).unwrap())
            .unwrap();
        self.client.request(request).await.unwrap_or_else(|error| panic!("{object}: {error}"))
    }

    /// Creates a run from its spec. The service account defaults to `soak`, and the number of cycles to 1.
    pub async fn create_run(&self, name: &str, mut spec: Value) -> SoakRun {
        let fields = spec.as_object_mut().unwrap();
        fields.entry("serviceAccountName").or_insert_with(|| json!("soak"));
        if !fields.contains_key("duration") && !fields.contains_key("test") {
            fields.entry("cycles").or_insert_with(|| json!(1));
        }
        let run =
            json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": name}, "spec": spec});
        self.runs().create(&PostParams::default(), &serde_json::from_value(run).unwrap()).await.unwrap()
    }

    pub fn runs(&self) -> Api<SoakRun> {
        Api::namespaced(self.client.clone(), &self.name)
    }

    pub fn pods(&self) -> Api<Pod> {
        Api::namespaced(self.client.clone(), &self.name)
    }

    /// Changes the spec of a run with a merge patch.
    pub async fn patch_run(&self, name: &str, spec: Value) {
        self.runs().patch(name, &PatchParams::default(), &Patch::Merge(json!({"spec": spec}))).await.unwrap();
    }

    /// Waits until a run meets a condition. `expected` completes the sentence "the run never ...".
    pub async fn wait_until(&self, name: &str, expected: &str, condition: impl Fn(&SoakRun) -> bool) -> SoakRun {
        Box::pin(watch_until(self.runs(), name, condition)).await.unwrap_or_else(|last| {
            panic!("run {name} never {expected}; its status is {:#}", json!(last.map(|run| run.status)))
        })
    }

    /// Waits until a run has finished.
    pub async fn wait_until_finished(&self, name: &str) -> SoakRun {
        self.wait_until(name, "finished", |run| is_condition(run, "Completed", ConditionStatus::True)).await
    }

    /// Returns the records of a run as JSON, in order.
    pub async fn records(&self, run: &SoakRun, kind: &str) -> Vec<Value> {
        let maps: Api<ConfigMap> = Api::namespaced(self.client.clone(), &self.name);
        let selector = format!("soak.dev/run-uid={},soak.dev/record={kind}", run.uid().unwrap());
        let mut maps = maps.list(&ListParams::default().labels(&selector)).await.unwrap().items;
        maps.sort_by_key(ResourceExt::name_any);
        maps.iter().map(|map| serde_json::from_str(&map.data.as_ref().unwrap()["record.json"]).unwrap()).collect()
    }

    /// Starts to delete the namespace, as a user would. Finalizers are left to the operator.
    pub async fn request_deletion(&self) {
        let namespaces: Api<k8s_openapi::api::core::v1::Namespace> = Api::all(self.client.clone());
        let _ = namespaces.delete(&self.name, &DeleteParams::background()).await;
    }

    /// Deletes the namespace at the end of a test, without waiting.
    ///
    /// The operator ends with the test, so its finalizers would stay. Kubernetes would then search the namespace every few seconds.
    pub async fn delete(self) {
        self.request_deletion().await;
        delete_despite_finalizers(self.runs()).await;
        delete_despite_finalizers(Api::<FailureInjection>::namespaced(self.client, &self.name)).await;
    }
}

async fn delete_despite_finalizers<K: Resource + Clone + DeserializeOwned + Debug>(api: Api<K>) {
    // The operator can't add its finalizer to a deleted object again.
    let _ = api.delete_collection(&DeleteParams::background(), &ListParams::default()).await;
    let patch = Patch::Merge(json!({"metadata": {"finalizers": null}}));
    for object in api.list_metadata(&ListParams::default()).await.into_iter().flatten() {
        let _ = api.patch_metadata(&object.name_any(), &PatchParams::default(), &patch).await;
    }
}

/// Returns the phase of a run.
pub fn phase(run: &SoakRun) -> RunPhase {
    run.status.as_ref().map_or(RunPhase::Pending, |status| status.phase)
}

/// Returns the status of a step in the current section of a run.
pub fn step<'a>(run: &'a SoakRun, name: &str) -> Option<&'a StepStatus> {
    let section = run.status.as_ref()?.current_section.as_ref()?;
    section.phases.iter().flat_map(|phase| &phase.steps).find(|step| step.name == name)
}

/// Returns whether a step runs. A step with a container runs while its container runs.
pub fn is_running(run: &SoakRun, name: &str) -> bool {
    step(run, name).is_some_and(|step| step.running_at.is_some() && step.finished_at.is_none())
}

/// Returns whether a condition of a run has this status.
pub fn is_condition(run: &SoakRun, type_: &str, status: ConditionStatus) -> bool {
    let conditions = run.status.iter().flat_map(|it| &it.conditions).cloned().collect::<Vec<_>>();
    condition::find(&conditions, type_).is_some_and(|it| it.status == status)
}

/// Returns the first version of an object that meets a condition. After [`TIMEOUT`], the error has the last version.
pub async fn watch_until<K>(api: Api<K>, name: &str, condition: impl Fn(&K) -> bool) -> Result<K, Option<K>>
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    let deadline = Instant::now() + TIMEOUT;
    let mut versions = watch_object(api, name).boxed();
    let mut last = None;
    while let Ok(Some(version)) = timeout_at(deadline.into(), versions.next()).await {
        match version {
            Ok(Some(object)) if condition(&object) => return Ok(object),
            Ok(object) => last = object.or(last),
            Err(_) => sleep(MAX_PAUSE).await,
        }
    }
    Err(last)
}

/// Waits until `check` returns a value.
pub async fn wait_for<T, F: Future<Output = Option<T>>>(expected: &str, check: impl Fn() -> F) -> T {
    let started = Instant::now();
    while started.elapsed() < TIMEOUT {
        if let Some(value) = check().await {
            return value;
        }
        sleep((started.elapsed() / 10).clamp(MIN_PAUSE, MAX_PAUSE)).await;
    }
    panic!("timed out after {TIMEOUT:?} while waiting for {expected}")
}

/// Installs the CRDs and the admission policy from the code, and waits until the API server serves the kinds.
pub async fn install_crds(client: &Client) {
    use k8s_openapi::{
        api::admissionregistration::v1::{ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding},
        apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
    };
    let api: Api<CustomResourceDefinition> = Api::all(client.clone());
    for crd in soak_manifests::crds() {
        let name = crd["metadata"]["name"].as_str().unwrap().to_owned();
        api.patch(&name, &PatchParams::apply("test").force(), &Patch::Apply(crd)).await.unwrap();
        wait_for("the CRD's establishment", || async {
            let crd = api.get(&name).await.ok()?;
            let established =
                crd.status?.conditions?.into_iter().any(|it| it.type_ == "Established" && it.status == "True");
            established.then_some(())
        })
        .await;
    }
    let [policy, binding] = soak_manifests::admission();
    let (name, parameters) = (policy["metadata"]["name"].as_str().unwrap(), PatchParams::apply("test").force());
    let policies: Api<ValidatingAdmissionPolicy> = Api::all(client.clone());
    policies.patch(name, &parameters, &Patch::Apply(&policy)).await.unwrap();
    let bindings: Api<ValidatingAdmissionPolicyBinding> = Api::all(client.clone());
    bindings.patch(name, &parameters, &Patch::Apply(&binding)).await.unwrap();
    let runs: Api<SoakRun> = Api::namespaced(client.clone(), "default");
    let invalid = SoakRun::new("invalid", serde_json::from_value(json!({"serviceAccountName": "soak"})).unwrap());
    wait_for("the enforcement of the admission policy", || async {
        let error = runs.create(&PostParams { dry_run: true, field_manager: None }, &invalid).await.err()?;
        error.to_string().contains("cycles or duration is required").then_some(())
    })
    .await;
}

/// Operator process of one test.
pub struct Operator {
    child: Child,
    pub log: PathBuf,
}

impl Operator {
    /// Starts an operator that watches a namespace.
    pub fn start(namespace: &Namespace) -> Self {
        Self::start_with(namespace, &[])
    }

    /// Starts an operator with further arguments. It watches the namespace and also belongs to it.
    pub fn start_with(namespace: &Namespace, arguments: &[&str]) -> Self {
        Self::spawn(&namespace.name, &namespace.name, arguments, &kubeconfig(), &[])
    }

    /// Starts an operator that serves its metrics on a known port.
    pub fn start_with_metrics(namespace: &Namespace, port: u16, arguments: &[&str]) -> Self {
        let address = format!("--metrics-bind-address=127.0.0.1:{port}");
        Self::start_in_namespace(namespace, "soak-system", &[&[address.as_str()], arguments].concat())
    }

    /// Starts an operator that uses another kubeconfig, such as one for a proxy.
    pub fn start_with_kubeconfig(namespace: &Namespace, kubeconfig: &Path) -> Self {
        Self::spawn(&namespace.name, &namespace.name, &[], kubeconfig, &[])
    }

    /// Starts an operator that belongs to another namespace, which has the kill switch and is protected from injections.
    pub fn start_in_namespace(namespace: &Namespace, own_namespace: &str, arguments: &[&str]) -> Self {
        Self::spawn(&namespace.name, own_namespace, arguments, &kubeconfig(), &[])
    }

    /// Starts an operator of the namespace `soak-system` with environment variables.
    pub fn start_with_variables(namespace: &Namespace, variables: &[(&str, &str)]) -> Self {
        Self::spawn(&namespace.name, "soak-system", &[], &kubeconfig(), variables)
    }

    /// Starts an operator that watches all namespaces. No other test should use the cluster at the same time.
    pub fn start_for_all_namespaces(own_namespace: &str) -> Self {
        Self::spawn("", own_namespace, &[], &kubeconfig(), &[])
    }

    fn spawn(
        watched_namespace: &str,
        own_namespace: &str,
        arguments: &[&str],
        kubeconfig: &Path,
        variables: &[(&str, &str)],
    ) -> Self {
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR"));
        fs::create_dir_all(&directory).unwrap();
        let log = directory.join(format!("{own_namespace}-{:04x}.log", fastrand::u16(..)));
        let child = Command::new(env!("CARGO_BIN_EXE_soak-operator"))
            .args([
                "--allowed-networks=127.0.0.0/8,::1/128",
                "--watch-namespace",
                watched_namespace,
                "--namespace",
                own_namespace,
            ])
            .args(arguments)
            .env("SOAK_METRICS_BIND_ADDRESS", "127.0.0.1:0")
            .env("KUBECONFIG", kubeconfig)
            .envs(variables.iter().copied())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(&log).unwrap())
            .spawn()
            .unwrap();
        Self { child, log }
    }

    /// Returns the log so far.
    pub fn read_log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Kills the process with SIGKILL, as in a crash.
    pub fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends a signal, such as `STOP`.
    pub fn signal(&self, name: &str) {
        Command::new("kill").args(["-s", name, &self.child.id().to_string()]).status().unwrap();
    }

    /// Sends SIGTERM, as the kubelet does. Returns how long the operator took to exit, and whether it succeeded.
    pub fn terminate(mut self) -> (Duration, bool) {
        let start = Instant::now();
        self.signal("TERM");
        let status = self.child.wait().unwrap();
        (start.elapsed(), status.success())
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns a pod step that runs a shell script, in an image that every test cluster has.
pub fn script(text: &str) -> Value {
    json!({
        "image": "localhost/busybox:1",
        "command": ["sh", "-c", text],
        "template": {"spec": {"terminationGracePeriodSeconds": 5, "containers": [{"name": "step", "imagePullPolicy": "Never"}]}},
    })
}
