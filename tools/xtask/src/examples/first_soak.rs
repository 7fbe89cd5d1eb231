//! `cargo xtask bench first-soak`: gives the output of `kubectl soak init` to `apply` and `wait`, for healthy and defective workloads.

use std::{num::NonZeroUsize, path::Path};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::{
        batch::Settings,
        generated_soak::{Start, Subject},
        leaks,
        pace::Pace,
        web_service,
    },
    images::load_images,
    kubectl::Kubectl,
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

/// Soaks the workloads, or only those in a list with commas, and returns the figures. `faults` is the option of `init`. The manifests
/// and reports remain in the target directory.
pub fn run(cluster: &Running, only: Option<&str>, faults: Option<&str>, settings: Settings) -> Result<Value> {
    let is_selected = |it: &&Workload| only.is_none_or(|names| names.split(',').any(|name| name == it.name));
    let workloads: Vec<&Workload> = WORKLOADS.iter().filter(is_selected).collect();
    ensure!(!workloads.is_empty(), "--manifest must be the name of a file in examples/first-soak, without .yaml");
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    let (plugin, directory) = (workspace::binary("kubectl-soak")?, workspace::target().join("bench-first-soak"));
    for build in [load_images::nginx, web_service::postgres_image] {
        cluster.load_image(&build()?)?;
    }
    leaks::images::load_all(cluster)?;
    let operator = settings.start_operator(cluster, &kubectl, &directory)?;
    let _preference = cluster.prefer_pods()?;
    // Without more faults, a soak is so short that the time between the starts is limit enough.
    let unlimited = Pace { at_once: NonZeroUsize::MAX, idle_cores: 0.0, ..settings.pace() };
    let pace = if faults.is_some() { settings.pace() } else { unlimited };
    let trials = pace.run(&workloads, |workload| soak(workload, faults, &kubectl, &plugin, &directory));
    operator.stop()?;
    let trials = trials.into_iter().collect::<Result<Vec<Trial>>>()?;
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

fn soak(
    workload: &Workload,
    faults: Option<&str>,
    kubectl: &Kubectl,
    plugin: &Path,
    directory: &Path,
) -> Result<Trial> {
    let Workload { name, cause } = workload;
    let subject = Subject {
        namespace: &format!("first-soak-{name}"),
        manifests: &workspace::read(&format!("examples/first-soak/{name}.yaml"))?,
        name: "shop",
        start: Start::Init,
        options: &faults.into_iter().flat_map(|list| ["--faults", list]).collect::<Vec<_>>(),
    };
    let outcome = subject.soak(kubectl, plugin, &directory.join(name))?;
    let sentence = &outcome.first_sentence;
    Ok(Trial {
        is_correct: if cause.is_empty() { outcome.has_succeeded() } else { outcome.has_failed() },
        names_cause: !cause.is_empty() && cause.iter().all(|part| sentence.contains(part)),
        needs_no_edit: outcome.needs_no_edit(),
        details: json!({"workload": name, "verdict": outcome.verdict, "seconds": outcome.seconds, "firstSentence": sentence}),
    })
}
