//! Etcd and API server of one test, with the objects of a release. No other controller than the operator runs.

use std::{
    env,
    fs::{self, File},
    net::{SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    thread,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use chrono::{DateTime, TimeDelta, Utc};
use kube::{Client, Config, config::Kubeconfig};
use serde_json::{Value, json};

use crate::support::{Namespace, install_crds, plugin_path, wait_for};
use soak_fixtures::release::Release;

/// Age of the namespace when the operator starts. The durations of the faults have ended, but the timeouts of the run have not.
const AGE: TimeDelta = TimeDelta::minutes(30);

/// Process that is killed when it is dropped.
pub struct Process(pub Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub struct ControlPlane {
    pub namespace: Namespace,
    /// Directory with the data and the logs. After a failure, it remains for debugging.
    pub directory: PathBuf,
    /// Creation time of the namespace.
    created_at: DateTime<Utc>,
    daemons: Vec<Process>,
}

impl ControlPlane {
    /// Starts a control plane with the current CRDs, the permissions of a release, and `objects`, of which the first is the namespace.
    pub async fn start(release: &Release, objects: &[Value]) -> Self {
        soak_tls::install_provider();
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("release-{:08x}", fastrand::u32(..)));
        fs::create_dir_all(&directory).unwrap();
        println!("the logs for release {} are in {}", release.name, directory.display());
        let [etcd, peer, server] = free_addresses();
        let mut daemons = vec![start_etcd(&directory, etcd, peer)];
        for object in objects {
            store(etcd, object).await;
        }
        daemons.push(start_api_server(&directory, etcd, server));
        let kubeconfig = Kubeconfig::read_from(directory.join("kubeconfig")).unwrap();
        let config = Config::from_custom_kubeconfig(kubeconfig, &kube::config::KubeConfigOptions::default()).await;
        let client = Client::try_from(config.unwrap()).unwrap();
        let readiness = || http::Request::get("/readyz").body(Vec::new()).unwrap();
        wait_for("the API server", || async { client.request_text(readiness()).await.ok() }).await;
        install_crds(&client).await;

        let namespace = Namespace { name: objects[0]["metadata"]["name"].as_str().unwrap().into(), client };
        let created_at = objects[0]["metadata"]["creationTimestamp"].as_str().unwrap().parse().unwrap();
        let this = Self { namespace, directory, created_at, daemons };
        // Since format 5, the roles are part of each manifest.
        let access = release.path("manifests/access.yaml");
        if access.exists() {
            this.kubectl(&["apply", "--filename", access.to_str().unwrap()]);
        }
        this
    }

    /// Returns the command for an operator that watches the namespace.
    pub fn operator(&self, metrics: &str) -> Command {
        let mut command = logged(env!("CARGO_BIN_EXE_soak-operator").as_ref(), &self.directory);
        command.args(["--watch-namespace", &self.namespace.name, "--metrics-bind-address", metrics]);
        command.env("KUBECONFIG", self.directory.join("kubeconfig"));
        command
    }

    /// Starts an operator whose clock shows a time soon after the objects were stored, so that the result is the same on every date.
    pub fn start_operator_after_upgrade(&self, metrics: &str) -> Process {
        self.start_after_upgrade(self.operator(metrics))
    }

    /// Starts a command with that clock.
    pub fn start_after_upgrade(&self, mut command: Command) -> Process {
        let offset = (self.created_at + AGE - Utc::now()).num_seconds();
        command.env("LD_PRELOAD", program("SOAK_TEST_FAKETIME"));
        command.env("FAKETIME", format!("{offset:+}")).env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        Process(command.env("FAKETIME_DISABLE_SHM", "1").spawn().unwrap())
    }

    /// Runs the kubectl plugin in the namespace.
    pub fn plugin(&self, arguments: &[&str]) -> Output {
        self.run(&plugin_path(), arguments)
    }

    /// Returns the command for a program that uses the control plane.
    pub fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.env("KUBECONFIG", self.directory.join("kubeconfig"));
        command
    }

    /// Returns an object in the namespace without parsing it.
    pub async fn get(&self, api_version: &str, plural: &str, name: &str) -> Option<Value> {
        self.list(api_version, plural).await.into_iter().find(|object| object["metadata"]["name"] == name)
    }

    /// Runs kubectl in the namespace, and returns its output.
    pub fn kubectl(&self, arguments: &[&str]) -> String {
        let cache = format!("--cache-dir={}", self.directory.join("cache").display());
        stdout(self.run(&program("SOAK_TEST_KUBECTL"), &[arguments, &[&cache]].concat()))
    }

    /// Returns the objects of a resource in the namespace, such as `v1` and `pods`, without parsing them.
    pub async fn list(&self, api_version: &str, plural: &str) -> Vec<Value> {
        let root = if api_version.contains('/') { "apis" } else { "api" };
        let uri = format!("/{root}/{api_version}/namespaces/{}/{plural}", self.namespace.name);
        let list: Value =
            self.namespace.client.request(http::Request::get(uri).body(Vec::new()).unwrap()).await.unwrap();
        list["items"].as_array().unwrap().clone()
    }

    fn run(&self, program: &Path, arguments: &[&str]) -> Output {
        self.command(program).args(arguments).args(["--namespace", &self.namespace.name]).output().unwrap()
    }
}

impl Drop for ControlPlane {
    fn drop(&mut self) {
        self.daemons.clear();
        if !thread::panicking() {
            let _ = fs::remove_dir_all(&self.directory);
        }
    }
}

/// Checks that a program has succeeded, and returns its output.
pub fn stdout(output: Output) -> String {
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
    text
}

/// Returns unused addresses on the loopback interface. The kernel doesn't assign their ports to other processes soon.
pub fn free_addresses<const N: usize>() -> [SocketAddr; N] {
    [(); N].map(|()| TcpListener::bind("127.0.0.1:0").unwrap()).map(|listener| listener.local_addr().unwrap())
}

fn program(variable: &str) -> PathBuf {
    env::var_os(variable).unwrap_or_else(|| panic!("{variable} is not set: run `cargo xtask test cluster`")).into()
}

/// Returns a command that runs in `directory` and writes its log there.
fn logged(program: &Path, directory: &Path) -> Command {
    let log = File::create(directory.join(program.file_name().unwrap()).with_extension("log")).unwrap();
    let mut command = Command::new(program);
    command.current_dir(directory).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    command
}

fn start_etcd(directory: &Path, client: SocketAddr, peer: SocketAddr) -> Process {
    let mut command = logged(&program("SOAK_TEST_ETCD"), directory);
    command.args(["--data-dir=etcd", "--unsafe-no-fsync"]).args([
        format!("--listen-client-urls=http://{client}"),
        format!("--advertise-client-urls=http://{client}"),
        format!("--listen-peer-urls=http://{peer}"),
    ]);
    Process(command.spawn().unwrap())
}

/// Writes an object into etcd, where an upgrade finds it. The API server would assign a new UID and drop the status.
async fn store(etcd: SocketAddr, object: &Value) {
    let mut object = object.clone();
    object["metadata"].as_object_mut().unwrap().remove("resourceVersion");
    let group = object["apiVersion"].as_str().unwrap().split_once('/').map(|(group, _)| group);
    // Only the keys of custom resources have their group.
    let group = group.filter(|group| !group.ends_with(".k8s.io"));
    let kind = object["kind"].as_str().unwrap().to_lowercase();
    let plural = if kind.ends_with("ch") { kind + "es" } else { kind + "s" };
    let [namespace, name] = ["namespace", "name"].map(|field| object["metadata"][field].as_str());
    let key: Vec<&str> = [Some("/registry"), group, Some(&plural), namespace, name].into_iter().flatten().collect();
    let body = json!({"key": STANDARD.encode(key.join("/")), "value": STANDARD.encode(object.to_string())});
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let put = || client.post(format!("http://{etcd}/v3/kv/put")).body(body.to_string()).send();
    wait_for("etcd", || async { put().await.ok()?.error_for_status().ok() }).await;
}

/// Starts an API server, and writes the administrator's kubeconfig.
fn start_api_server(directory: &Path, etcd: SocketAddr, address: SocketAddr) -> Process {
    // This certificate is valid at any time that the clock of the operator can show.
    let identity = rcgen::generate_simple_self_signed([address.ip().to_string()]).unwrap();
    let token = format!("{:032x}", fastrand::u128(..));
    let cluster =
        json!({"server": format!("https://{address}"), "certificate-authority": directory.join("server.crt")});
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
    });
    for (name, content) in [
        ("server.crt", identity.cert.pem()),
        ("server.key", identity.signing_key.serialize_pem()),
        ("tokens.csv", format!("{token},admin,1,system:masters\n")),
        ("kubeconfig", kubeconfig.to_string()),
    ] {
        fs::write(directory.join(name), content).unwrap();
    }
    let mut command = logged(&program("SOAK_TEST_KUBE_APISERVER"), directory);
    command.args([format!("--etcd-servers=http://{etcd}"), format!("--secure-port={}", address.port())]).args([
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        "--endpoint-reconciler-type=none",
        "--service-cluster-ip-range=10.250.0.0/24",
        "--tls-cert-file=server.crt",
        "--tls-private-key-file=server.key",
        "--token-auth-file=tokens.csv",
        "--authorization-mode=RBAC",
        "--service-account-issuer=https://kubernetes.default.svc",
        "--service-account-key-file=server.crt",
        "--service-account-signing-key-file=server.key",
    ]);
    Process(command.spawn().unwrap())
}
