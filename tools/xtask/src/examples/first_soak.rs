//! `cargo xtask bench first-soak`: gives the output of `kubectl soak init` to `apply` and `wait`, for healthy and defective workloads.

use std::{
    fs,
    panic::resume_unwind,
    path::Path,
    process::{Command, Output},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::{leaks, web_service},
    images::{load_images, operator_image},
    kubectl::Kubectl,
    operator::Operator,
    workspace,
};

/// Name of the benchmark.
pub const NAME: &str = "first-soak";
/// Time between the starts of two workloads. If several restarted together, the Services of a small machine would lag behind their pods.
const STAGGER: Duration = Duration::from_secs(45);

/// Workload in `examples/first-soak`, with the right result.
struct Workload {
    name: &'static str,
    /// Strings that the first sentence of the report must contain. Empty for a healthy workload.
    cause: &'static [&'static str],
}

/// The order spreads the expensive workloads.
const WORKLOADS: [Workload; 14] = [
    Workload { name: "tomcat", cause: &[] },
    Workload { name: "worker", cause: &[] },
    Workload { name: "healthy", cause: &[] },
    Workload { name: "nats", cause: &[] },
    Workload { name: "redis", cause: &[] },
    Workload { name: "goroutines", cause: &["leaks", "goroutines", "main.auditTrail"] },
    Workload { name: "no-queue", cause: &["logged", "Could not connect to Redis", "no work was tested"] },
    Workload { name: "express", cause: &[] },
    Workload { name: "postgresql", cause: &[] },
    Workload { name: "no-prestop", cause: &["requests failed", "during", "Connection"] },
    Workload { name: "etcd", cause: &[] },
    Workload { name: "leak", cause: &["Pod shop-", "leaks", "of memory", "memory limit"] },
    Workload { name: "panic", cause: &["logged", "panic: assignment to entry in nil map"] },
    Workload { name: "early-readiness", cause: &["requests failed", "during restart", "HTTP503"] },
];

/// Result of the soak of one workload.
struct Trial {
    is_correct: bool,
    names_cause: bool,
    /// Whether the cluster has accepted the output of `init`, and the run has reached a verdict with it.
    needs_no_edit: bool,
    details: Value,
}

/// Soaks the workloads, or only those in a list with commas, and returns the figures. The manifests and reports remain in the target directory.
pub fn run(cluster: &Running, only: Option<&str>) -> Result<Value> {
    let is_selected = |it: &&Workload| only.is_none_or(|names| names.split(',').any(|name| name == it.name));
    let workloads: Vec<&Workload> = WORKLOADS.iter().filter(is_selected).collect();
    ensure!(!workloads.is_empty(), "--manifest must be the name of a file in examples/first-soak, without .yaml");
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    let (plugin, directory) = (workspace::binary("kubectl-soak")?, workspace::target().join("bench-first-soak"));
    for build in [load_images::nginx, operator_image::for_tests, web_service::postgres_image] {
        cluster.load_image(&build()?)?;
    }
    leaks::images::load_all(cluster)?;
    let operator = Operator::start(&kubectl, &directory.join("operator.log"), &[operator_image::option()])?;
    let trials: Result<Vec<Trial>> = thread::scope(|scope| {
        let mut threads = Vec::new();
        for workload in &workloads {
            if !threads.is_empty() {
                thread::sleep(STAGGER);
            }
            threads.push(scope.spawn(|| soak(workload, &kubectl, &plugin, &directory)));
        }
        threads.into_iter().map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
    });
    operator.stop()?;
    let trials = trials?;
    let count = |has: fn(&Trial) -> bool| trials.iter().filter(|trial| has(trial)).count();
    let missed = workloads
        .iter()
        .zip(&trials)
        .filter(|(it, trial)| !trial.is_correct || !it.cause.is_empty() && !trial.names_cause);
    let missed: Vec<String> = missed.map(|(it, trial)| format!("{}: {}", it.name, trial.details)).collect();
    eprintln!("  reports: {}", directory.join("WORKLOAD/report.html").display());
    Ok(json!({
        "bench": NAME,
        "workloads": trials.len(),
        "correctVerdicts": count(|trial| trial.is_correct),
        "causeInFirstSentence": count(|trial| trial.names_cause),
        "manualEdits": count(|trial| !trial.needs_no_edit),
        "runs": trials.iter().map(|trial| &trial.details).collect::<Vec<_>>(),
        "missed": missed,
    }))
}

fn soak(workload: &Workload, kubectl: &Kubectl, plugin: &Path, directory: &Path) -> Result<Trial> {
    let (namespace, directory) = (format!("first-soak-{}", workload.name), &directory.join(workload.name));
    let delete = |wait| kubectl.run(&["delete", "namespace", &namespace, "--ignore-not-found", wait]);
    delete("--wait=true")?;
    kubectl.run(&["create", "namespace", &namespace])?;
    let inside = kubectl.with_namespace(&namespace);
    inside.apply(&workspace::read(&format!("examples/first-soak/{}.yaml", workload.name))?)?;
    let all = inside.run(&["get", "deployments,statefulsets", "--output=name"])?;
    all.lines().try_for_each(|object| inside.run(&["rollout", "status", object, "--timeout=3m"]).map(drop))?;
    let object = all.lines().find(|it| it.ends_with("/shop")).context("the file has no workload with the name shop")?;
    let soak = |arguments: &[&str]| -> Result<Output> {
        let mut command = Command::new(plugin);
        command.args(arguments).args(["--namespace", &namespace]).arg("--kubeconfig").arg(kubectl.kubeconfig());
        command.output().context("failed to start the plugin")
    };

    let start = Instant::now();
    let generated = soak(&["init", object])?;
    let hints = String::from_utf8_lossy(&generated.stderr);
    ensure!(generated.status.success(), "kubectl soak init: {hints}");
    let label =
        hints.lines().find_map(|line| line.trim().strip_prefix("kubectl label ")).context("init printed no label")?;
    kubectl
        .run(&["label"].into_iter().chain(label.split(' ').take_while(|word| !word.is_empty())).collect::<Vec<_>>())?;
    _ = fs::remove_dir_all(directory);
    fs::create_dir_all(directory)?;
    let file = directory.join("soak.yaml");
    fs::write(&file, &generated.stdout)?;
    kubectl.run(&["apply", "-f", &file.to_string_lossy()])?;
    let code = soak(&["wait", "shop", "--timeout=15m", "--report", &directory.to_string_lossy()])?.status.code();
    let seconds = start.elapsed().as_secs();

    let report: Value =
        serde_json::from_slice(&fs::read(directory.join("summary.json")).unwrap_or_default()).unwrap_or_default();
    let (verdict, sentence) = (&report["verdict"]["phase"], report["cause"].as_str().unwrap_or_default());
    eprintln!("  {}: {verdict} after {seconds} s: {sentence}", workload.name);
    delete("--wait=false")?;
    Ok(Trial {
        is_correct: code == Some(if workload.cause.is_empty() { 0 } else { 3 }),
        names_cause: !workload.cause.is_empty() && workload.cause.iter().all(|part| sentence.contains(part)),
        needs_no_edit: matches!(code, Some(0 | 3)),
        details: json!({"workload": workload.name, "verdict": verdict, "seconds": seconds, "firstSentence": sentence}),
    })
}
