//! The example `hub-switchover`: two control planes with simulated controllers, and a run that swaps their roles.

use std::{
    fs::{self, File},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use serde_json::{Map, Value, json};

use crate::{
    cluster::{self, Mode, Running},
    examples::example,
    kubectl::Kubectl,
    operator::Operator,
    workspace,
};

/// Name of the example, its directory and its run.
pub const NAME: &str = "hub-switchover";
const NAMESPACE: &str = "hub-soak";
const BACKUP: &str = "open-cluster-management-backup";
/// Service account on both hubs.
const ACCOUNT: &str = "switchover";
/// Names of the hubs. The operator connects to the first hub, which is also the first primary.
pub const HUBS: [&str; 2] = ["hub-a", "hub-b"];
/// Time limit for a cycle with the timing of real hubs, including cooldown and retries.
const CYCLE_LIMIT: Duration = Duration::from_mins(15);
/// Time that the API server needs to serve new CRDs.
const CRD_TIMEOUT: Duration = Duration::from_secs(30);

/// Options of the example.
pub struct Options {
    /// Whether to speed up the simulated hubs by a factor of 30.
    pub fast: bool,
    /// Number of cycles.
    pub cycles: u32,
    /// Whether to follow an existing run instead of starting a new one.
    pub resume: bool,
}

/// Process that simulates the controllers of both hubs. Dropping it stops the process.
struct Controllers(Child);

impl Drop for Controllers {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Executes the example, and returns the results from its records.
///
/// # Errors
///
/// Returns an error if the run fails or does not finish in time.
pub fn run(options: &Options) -> Result<Value> {
    let mut hubs = Vec::new();
    for name in HUBS {
        hubs.push(cluster::up(&cluster::Options { name: name.into(), mode: Some(Mode::ControlPlane) })?);
    }
    let kubectls: Vec<Kubectl> = hubs.iter().map(|hub| Kubectl::new(&hub.kubectl, &hub.kubeconfig)).collect();
    let logs = workspace::target().join("examples");
    fs::create_dir_all(&logs)?;
    if !options.resume {
        prepare(&kubectls)?;
    }
    let _controllers = start_controllers(&hubs, options, &logs.join("hub-controllers.log"))?;
    // Both API servers listen on the loopback interface.
    let operator_options = ["--allowed-networks=127.0.0.0/8,::1/128".to_owned()];
    let log = logs.join(format!("{NAME}.log"));
    let operator = Operator::start_binary(&workspace::binary("soak-operator")?, &kubectls[0], &log, &operator_options)?;
    let result = execute(&kubectls, options);
    // Stop the operator even after a failure, and report errors of both.
    let stopped = operator.stop();
    let results = result?;
    stopped?;
    Ok(results)
}

/// Creates the initial state of both hubs.
fn prepare(hubs: &[Kubectl]) -> Result<()> {
    let read = |name: &str| workspace::read(&format!("examples/{NAME}/{name}"));
    let (crds, hub, access) = (read("crds.yaml")?, read("hub.yaml")?, read("access.yaml")?);
    for (index, kubectl) in hubs.iter().enumerate() {
        let active = index == 0;
        kubectl.apply(&crds)?;
        let objects = hub
            .replace("ACTIVE", &active.to_string())
            .replace("PASSIVE", &(!active).to_string())
            .replace("REPLICAS", if active { "2" } else { "0" });
        let deadline = Instant::now() + CRD_TIMEOUT;
        // The API server needs some time to serve new CRDs.
        while let Err(error) = kubectl.apply(&objects) {
            if Instant::now() > deadline {
                return Err(error.context("failed to create the objects of the hub"));
            }
            std::thread::sleep(Duration::from_millis(500));
        }
        kubectl.apply(&access)?;
    }
    Ok(())
}

fn start_controllers(hubs: &[Running], options: &Options, log: &std::path::Path) -> Result<Controllers> {
    let program = workspace::binary("hub-controllers")?;
    let mut command = Command::new(&program);
    command.arg("--hub-a").arg(&hubs[0].kubeconfig).arg("--hub-b").arg(&hubs[1].kubeconfig);
    if options.fast {
        command.arg("--fast");
    }
    let output = File::create(log).with_context(|| format!("failed to create {}", log.display()))?;
    let child = command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn();
    Ok(Controllers(child.with_context(|| format!("failed to start {}", program.display()))?))
}

fn execute(hubs: &[Kubectl], options: &Options) -> Result<Value> {
    let hub = &hubs[0];
    if !options.resume {
        create_run(hubs, options)?;
    }
    let limit = if options.fast { example::LIMIT } else { CYCLE_LIMIT * options.cycles };
    let status = example::follow(hub, NAMESPACE, NAME, limit)?;
    let remaining = remaining_faults(hubs, &status)?;
    for fault in &remaining {
        eprintln!("remaining fault: {fault}");
    }
    let results = collect_results(hub, &status, remaining.len())?;
    if results["verdict"] != "Succeeded" || !remaining.is_empty() {
        println!("{results}");
        bail!(
            "the run finished as {} with {} remaining faults: {}",
            results["verdict"],
            remaining.len(),
            example::text(&status, "message")
        );
    }
    Ok(results)
}

fn create_run(hubs: &[Kubectl], options: &Options) -> Result<()> {
    let hub = &hubs[0];
    hub.run(&["delete", "soakruns.soak.dev", NAME, "-n", NAMESPACE, "--ignore-not-found", "--wait", "--timeout=120s"])?;
    hub.apply(&create_secret(&hubs[1])?)?;
    let mut manifest = workspace::read(&format!("examples/{NAME}/soakrun.yaml"))?
        .replace("cycles: 20", &format!("cycles: {}", options.cycles));
    if options.fast {
        manifest =
            manifest.replace("cooldown: 30s", "cooldown: 1s").replace("faultTime, value: 30s", "faultTime, value: 2s");
    }
    hub.apply(&workspace::read(&format!("examples/{NAME}/template.yaml"))?)?;
    hub.apply(&manifest)?;
    Ok(())
}

/// Returns descriptions of the faults that remain on the hubs, without the help of the operator.
fn remaining_faults(hubs: &[Kubectl], status: &Value) -> Result<Vec<String>> {
    let mut remaining = Vec::new();
    let injections = hubs[0].json(&["get", "failureinjections.soak.dev", "-n", NAMESPACE])?;
    for injection in injections["items"].as_array().into_iter().flatten() {
        if !["Recovered", "Failed", "Skipped"].contains(&example::text(&injection["status"], "phase")) {
            remaining.push(format!("injection {} is {}", injection["metadata"]["name"], injection["status"]["phase"]));
        }
    }
    for (hub, kubectl) in HUBS.iter().zip(hubs) {
        let operator = kubectl.json(&["get", "deployment", "velero", "-n", BACKUP])?;
        if operator["spec"]["replicas"] != 1 {
            remaining.push(format!("the restore operator of {hub} has {} replicas", operator["spec"]["replicas"]));
        }
        let schedule = kubectl.json(&["get", "backupschedule", "schedule", "-n", BACKUP])?;
        let is_primary = status.pointer("/roles/primary").is_some_and(|cluster| cluster == hub);
        if is_primary && schedule["spec"]["paused"] == true {
            remaining.push(format!("the backups of {hub} are paused"));
        }
    }
    Ok(remaining)
}

/// Returns a Secret with a kubeconfig for the service account on the other hub.
fn create_secret(other: &Kubectl) -> Result<String> {
    // The flattened kubeconfig contains the certificates instead of their paths.
    let admin = other.json(&["config", "view", "--raw", "--flatten"])?;
    let cluster = admin.pointer("/clusters/0/cluster").context("the kubeconfig has no cluster")?;
    let token = other.run(&["create", "token", ACCOUNT, "-n", NAMESPACE, "--duration", "24h"])?;
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "hub",
        "clusters": [{"name": "hub", "cluster": cluster}],
        "users": [{"name": ACCOUNT, "user": {"token": token.trim()}}],
        "contexts": [{"name": "hub", "context": {"cluster": "hub", "user": ACCOUNT}}],
    });
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": HUBS[1], "namespace": NAMESPACE},
        "stringData": {"kubeconfig": kubeconfig.to_string()},
    });
    Ok(secret.to_string())
}

/// Returns the results from the records in the cluster.
fn collect_results(hub: &Kubectl, status: &Value, faults_left: usize) -> Result<Value> {
    let records = |kind: &str| example::records(hub, NAMESPACE, NAME, kind, status);
    let cycles = records("cycle")?;
    let summary = records("summary")?.pop().context("the run has no summary")?;
    // Ignore injections that were canceled before they started.
    let injections = example::steps(&cycles).filter(|step| step.pointer("/outputs/injectedAt").is_some()).count();
    let monitors = summary["monitors"].as_array().into_iter().flatten();
    let alerts: u64 = monitors.filter_map(|monitor| monitor["fired"].as_u64()).sum();
    let transient: usize = example::steps(&cycles)
        .map(|step| {
            let previous = step["previousAttempts"].as_array().into_iter().flatten();
            previous.filter(|attempt| attempt["transient"] == true).count()
                + usize::from(step["outcome"] == "Failed" && step["transient"] == true)
        })
        .sum();
    let mut phases = Map::new();
    for metric in summary["metrics"].as_array().into_iter().flatten() {
        if let Some(phase) = metric["name"].as_str().and_then(|name| name.strip_prefix("phases.")) {
            let rounded = |name: &str| metric[name].as_f64().map(|value| (value * 100.0).round() / 100.0);
            phases
                .insert(phase.to_owned(), json!({"p50": rounded("p50"), "p90": rounded("p90"), "p95": rounded("p95")}));
        }
    }
    Ok(json!({
        "verdict": status["phase"],
        "cycles": status.pointer("/cycles/completed"),
        "cyclesPassed": status.pointer("/cycles/succeeded"),
        "transientFailures": transient,
        "roleSwaps": status["roleSwaps"].as_u64().unwrap_or(0),
        "injections": injections,
        "alerts": alerts,
        "faultsLeft": faults_left,
        "phases": phases,
        "seconds": summary["seconds"].as_f64().map(|seconds| (seconds * 10.0).round() / 10.0),
    }))
}
