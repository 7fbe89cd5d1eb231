//! `cargo xtask bench first-soak`: gives the output of `kubectl soak init` to `apply` and `wait`, for a healthy workload and three defective ones.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
    thread,
    time::Instant,
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    images::{load_images, operator_image},
    kubectl::Kubectl,
    operator::Operator,
    workspace,
};

/// Name of the benchmark.
pub const NAME: &str = "first-soak";

/// Workload in `examples/first-soak`, with the right result.
struct Workload {
    name: &'static str,
    /// Strings that the first sentence of the report must contain. Empty for a healthy workload.
    cause: &'static [&'static str],
}

const WORKLOADS: [Workload; 4] = [
    Workload { name: "healthy", cause: &[] },
    Workload { name: "no-prestop", cause: &["requests failed", "during"] },
    Workload { name: "leak", cause: &["Memory of pod shop-", "grows by", "reaches its limit"] },
    Workload { name: "panic", cause: &["logged", "panic: assignment to entry in nil map"] },
];

/// Result of the soak of one workload.
struct Trial {
    is_correct: bool,
    names_cause: bool,
    /// Whether the cluster has accepted the output of `init`, and the run has reached a verdict with it.
    needs_no_edit: bool,
    details: Value,
}

/// Soaks all workloads at the same time, and returns the figures. The manifests and reports remain in the target directory.
pub fn run(cluster: &Running) -> Result<Value> {
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    let (plugin, directory) = (workspace::binary("kubectl-soak")?, workspace::target().join("bench-first-soak"));
    cluster.load_image(&load_images::nginx()?)?;
    cluster.load_image(&operator_image::for_tests()?)?;
    let operator = Operator::start(&kubectl, &directory.join("operator.log"), &[operator_image::option()])?;
    let trials: Result<Vec<Trial>> = thread::scope(|scope| {
        let threads = WORKLOADS.each_ref().map(|workload| {
            let (kubectl, plugin, directory) = (&kubectl, &plugin, directory.join(workload.name));
            scope.spawn(move || soak(workload, kubectl, plugin, &directory))
        });
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    operator.stop()?;
    let trials = trials?;
    let count = |has: fn(&Trial) -> bool| trials.iter().filter(|trial| has(trial)).count();
    let missed = WORKLOADS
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
    let namespace = format!("first-soak-{}", workload.name);
    let delete = |wait| kubectl.run(&["delete", "namespace", &namespace, "--ignore-not-found", wait]);
    delete("--wait=true")?;
    kubectl.run(&["create", "namespace", &namespace])?;
    let inside = kubectl.with_namespace(&namespace);
    inside.apply(&workspace::read(&format!("examples/first-soak/{}.yaml", workload.name))?)?;
    inside.run(&["rollout", "status", "deployment/shop", "--timeout=3m"])?;
    let soak = |arguments: &[&str]| -> Result<Output> {
        let mut command = Command::new(plugin);
        command.args(arguments).args(["--namespace", &namespace]).arg("--kubeconfig").arg(kubectl.kubeconfig());
        command.output().context("failed to start the plugin")
    };

    let start = Instant::now();
    let generated = soak(&["init", "deployment/shop"])?;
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
