//! Parts that the commands of the examples share: starting and following runs, and reading their records.

use std::{
    fs,
    io::BufReader,
    path::PathBuf,
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::{
    cluster::Running,
    images::image::{self, ImageSpec},
    kubectl::Kubectl,
    workspace,
};

/// Installed example with a run of a few minutes, which can be repeated.
pub struct ShortForm {
    /// Manifest of the run.
    pub run: Value,
    /// Returns the number of faults that remain on the system, without the help of the operator.
    pub count_faults: Box<dyn Fn() -> Result<usize>>,
}

impl ShortForm {
    pub fn new(run: Value, count_faults: impl Fn() -> Result<usize> + 'static) -> Self {
        Self { run, count_faults: Box::new(count_faults) }
    }
}

/// Finished run.
pub struct FinishedRun {
    /// Name of the run.
    pub name: String,
    /// Final status of the run.
    pub status: Value,
    /// Records of all cycles.
    pub records: Vec<Value>,
}

impl FinishedRun {
    /// Returns the records of all steps.
    pub fn steps(&self) -> impl Iterator<Item = &Value> {
        steps(&self.records)
    }

    /// Returns the numeric values of an output from all steps that have it.
    pub fn output_values(&self, output: &str) -> impl Iterator<Item = f64> {
        let path = format!("/outputs/{output}");
        self.steps().filter_map(move |step| step.pointer(&path)?.as_f64())
    }
}

/// Default time limit for a run.
pub const LIMIT: Duration = Duration::from_mins(30);
/// Time between two watches of a run.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Option that ends a watch, so that its caller can check the time.
const WATCH_TIMEOUT: &str = "--request-timeout=1m";
/// Directory for volumes in the manifests. It is replaced with the directory of the cluster.
const VOLUMES: &str = "/var/lib/soak-examples";

/// Returns a manifest of the checkout.
pub fn manifest(path: &str) -> Result<Value> {
    let parse = |text: &str| {
        let mut manifest: serde_yaml_ng::Value = serde_yaml_ng::from_str(text)?;
        manifest.apply_merge()?;
        anyhow::Ok(serde_json::to_value(manifest)?)
    };
    parse(&workspace::read(path)?).with_context(|| format!("failed to parse {path}"))
}

/// Returns the namespace and the name of a run.
pub fn identify(run: &Value) -> (&str, &str) {
    (text(&run["metadata"], "namespace"), text(&run["metadata"], "name"))
}

/// Creates a run in place of an earlier one with its name.
pub fn start(kubectl: &Kubectl, run: &Value) -> Result<()> {
    let (namespace, name) = identify(run);
    kubectl.run(&["delete", "soakruns.soak.dev", name, "-n", namespace, "--ignore-not-found", "--timeout=180s"])?;
    eprintln!("{name}");
    kubectl.apply(&run.to_string())
}

/// Prints the progress of a run to stderr until it finishes, and returns its final status.
///
/// # Errors
///
/// Returns an error if the run does not finish in time.
pub fn follow(kubectl: &Kubectl, namespace: &str, name: &str, limit: Duration) -> Result<Value> {
    let start = Instant::now();
    let mut last = String::new();
    while start.elapsed() < limit {
        // A new kubectl each second would take processor time from the measurements of the examples.
        let arguments = ["get", "soakruns.soak.dev", name, "-n", namespace, "--watch", "-o=json", WATCH_TIMEOUT];
        let mut watch = kubectl.command(&arguments).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let output = BufReader::new(watch.stdout.take().context("stdout is piped")?);
        let runs = serde_json::Deserializer::from_reader(output).into_iter::<Value>().map_while(Result::ok);
        let print = |status: &Value| {
            let [phase, progress, step] = ["phase", "progress", "currentStep"].map(|field| text(status, field));
            let line = format!("{phase:<12} {progress:<6} {step}");
            if line != last {
                eprintln!("  {:>6.1}s  {line}", start.elapsed().as_secs_f64());
                last = line;
            }
        };
        let finished = runs.map(|mut run| run["status"].take()).inspect(print).find(is_completed);
        _ = watch.kill();
        watch.wait()?;
        if let Some(status) = finished {
            let (reason, message) = (text(&status, "reason"), text(&status, "message"));
            eprintln!("  {:>6.1}s  {reason}: {message}", start.elapsed().as_secs_f64());
            return Ok(status);
        }
        // This fails with the cause if the run is gone or the cluster is unreachable.
        kubectl.run(&["get", "soakruns.soak.dev", name, "-n", namespace])?;
        thread::sleep(RETRY_INTERVAL);
    }
    bail!("soakrun {namespace}/{name} did not finish within {} s", limit.as_secs())
}

fn is_completed(status: &Value) -> bool {
    status["conditions"].as_array().into_iter().flatten().any(|it| it["type"] == "Completed" && it["status"] == "True")
}

/// Returns the steps in records of cycles.
pub fn steps(records: &[Value]) -> impl Iterator<Item = &Value> {
    fn list<'a>(object: &'a Value, field: &str) -> impl Iterator<Item = &'a Value> {
        object[field].as_array().into_iter().flatten()
    }
    records.iter().flat_map(|it| list(it, "phases")).flat_map(|it| list(it, "steps"))
}

/// Returns the records of a run with this type, such as `cycle` or `summary`.
pub fn records(kubectl: &Kubectl, namespace: &str, name: &str, kind: &str, status: &Value) -> Result<Vec<Value>> {
    let attempt = status["attempt"].as_u64().unwrap_or(0);
    let selector = format!("soak.dev/run={name},soak.dev/record={kind},soak.dev/run-attempt={attempt}");
    let maps = kubectl.json(&["get", "configmaps", "-n", namespace, "-l", &selector])?;
    let read = |record: &Value| {
        let text = record.pointer("/data/record.json").and_then(Value::as_str).context("a record has no content")?;
        serde_json::from_str(text).context("a record is not valid JSON")
    };
    maps["items"].as_array().into_iter().flatten().map(read).collect()
}

/// Builds the image of `etcd-ledger`.
pub fn ledger_image() -> Result<PathBuf> {
    image::build(
        &ImageSpec::new("localhost/etcd-ledger:1")
            .program(&workspace::binary("etcd-ledger")?, "bin/etcd-ledger")?
            .entrypoint(&["/bin/etcd-ledger"]),
    )
}

/// Applies manifests with volumes on the node's disk. If the namespace does not exist, first deletes the data of its predecessor.
pub fn apply_with_volumes(cluster: &Running, kubectl: &Kubectl, namespace: &str, paths: &[&str]) -> Result<()> {
    // Several clusters can use the disk of this machine, so each one has a separate directory.
    let volumes = cluster.volumes().join(namespace);
    if kubectl.run(&["get", "namespace", namespace]).is_err() && volumes.exists() {
        fs::remove_dir_all(&volumes).with_context(|| format!("failed to delete {}", volumes.display()))?;
    }
    for path in paths {
        kubectl.apply(&workspace::read(path)?.replace(VOLUMES, &volumes.display().to_string()))?;
    }
    Ok(())
}

/// Returns the string in a field, or an empty string.
pub fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap_or_default()
}
