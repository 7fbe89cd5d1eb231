//! `cargo xtask bench leaks`: asks a `podLeaks` monitor about healthy programs, and about programs that leak in each request.

mod cost;
pub mod images;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    cluster::Running, examples::web_service, images::operator_image, kubectl::Kubectl, operator::Operator, workspace,
};
use cost::Cost;

/// Name of the benchmark.
pub const NAME: &str = "leaks";
/// Number of workloads that run at the same time.
const AT_ONCE: usize = 4;
const DURATION: &str = "5m";
/// Name that selects the comparison of the latency with and without an inspector.
const LATENCY: &str = "latency";

/// Entry of `examples/leaks/workloads.yaml`.
#[derive(Clone, Deserialize)]
struct Workload {
    name: String,
    container: Value,
    request: Option<Value>,
    client: Option<String>,
    #[serde(default)]
    names: Vec<String>,
    #[serde(skip)]
    inspection: Inspection,
}

/// Monitors of a run.
#[derive(Clone, Copy, Default)]
enum Inspection {
    #[default]
    Usual,
    None,
    /// One inspector takes the usual samples. Another keeps the heap profiler on, and collects once a minute, which is too rare for the P99.
    RareCollections,
}

/// Cluster and tools for the runs.
struct Bench {
    kubectl: Kubectl,
    plugin: PathBuf,
    directory: PathBuf,
}

/// Soaks the workloads, or only those in a list with commas, and returns the figures. The reports remain in the target directory.
pub fn run(cluster: &Running, only: Option<&str>) -> Result<Value> {
    let all: Vec<Workload> = serde_yaml_ng::from_str(&workspace::read("examples/leaks/workloads.yaml")?)?;
    let is_selected = |name: &str| only.is_none_or(|names| names.split(',').any(|it| it == name));
    let workloads: Vec<Workload> = all.iter().filter(|it| is_selected(&it.name)).cloned().collect();
    ensure!(
        !workloads.is_empty() || is_selected(LATENCY),
        "--manifest must be {LATENCY} or a name in examples/leaks/workloads.yaml"
    );
    let bench = Bench {
        kubectl: Kubectl::new(&cluster.kubectl, &cluster.kubeconfig),
        plugin: workspace::binary("kubectl-soak")?,
        directory: workspace::target().join("bench-leaks"),
    };
    for build in [operator_image::for_tests, web_service::postgres_image] {
        cluster.load_image(&build()?)?;
    }
    images::load_all(cluster)?;
    let operator = Operator::start(&bench.kubectl, &bench.directory.join("operator.log"), &[operator_image::option()])?;
    let mut cost = Cost::default();
    let reports =
        workloads.chunks(AT_ONCE).map(|some| bench.soak_all(some, &mut cost)).collect::<Result<Vec<_>>>()?.concat();
    let latency = all
        .iter()
        .find(|it| it.name == "express" && is_selected(LATENCY))
        .map(|it| bench.compare_latency(it))
        .transpose()?;
    operator.stop()?;
    eprintln!("  reports: {}", bench.directory.join("WORKLOAD/report.html").display());
    Ok(figures(&workloads, &reports, &cost, latency))
}

fn figures(workloads: &[Workload], reports: &[Value], cost: &Cost, latency: Option<[f64; 2]>) -> Value {
    let outcome = |report: &Value| report["verdict"]["phase"].as_str().unwrap_or_default().to_owned();
    let sentence = |report: &Value| report["cause"].as_str().unwrap_or_default().to_owned();
    let (healthy, leaks): (Vec<_>, Vec<_>) = workloads.iter().zip(reports).partition(|(it, _)| it.names.is_empty());
    let failed = healthy.iter().filter(|(_, report)| outcome(report) == "Failed").count();
    let undecided = healthy.iter().filter(|(_, report)| outcome(report) != "Succeeded").count() - failed;
    let found: Vec<_> =
        leaks.iter().filter(|(_, report)| report["verdict"]["cause"]["check"] == "shop/leaks").collect();
    let named = found.iter().filter(|(it, report)| it.names.iter().all(|part| sentence(report).contains(part))).count();
    let percents = cost.percents();
    let goals = [
        (failed == 0, "healthyFailed must be 0"),
        (undecided <= 2, "healthyUndecided must be at most 2"),
        (named == leaks.len(), "all leaks must be found and named"),
        (cost.megabytes <= 10.0, "inspectorMegabytes must be at most 10"),
        (percents.last() <= Some(&1.0), "inspectorCorePercent must be at most 1"),
        (latency.is_none_or(|[without, with]| with <= 1.05 * without), "the P99 must rise by at most 5 %"),
    ];
    let runs = workloads.iter().zip(reports).map(
        |(it, report)| json!({"workload": it.name, "verdict": outcome(report), "firstSentence": sentence(report)}),
    );
    json!({
        "bench": NAME,
        "healthy": healthy.len(),
        "healthyFailed": failed,
        "healthyUndecided": undecided,
        "leaks": leaks.len(),
        "leaksFound": found.len(),
        "leaksNamed": named,
        "inspectorMegabytes": cost.megabytes,
        "inspectorCorePercent": percents.last(),
        "medianInspectorCorePercent": percents.get(percents.len() / 2),
        "p99SecondsWithoutAndWithInspector": latency,
        "runs": runs.collect::<Vec<_>>(),
        "missed": goals.iter().filter(|(is_met, _)| !is_met).map(|(_, goal)| goal).collect::<Vec<_>>(),
    })
}

impl Bench {
    /// Soaks workloads at the same time, and returns their reports.
    fn soak_all(&self, workloads: &[Workload], cost: &mut Cost) -> Result<Vec<Value>> {
        thread::scope(|scope| {
            let threads: Vec<_> =
                workloads.iter().map(|it| scope.spawn(|| self.soak(it).context(it.name.clone()))).collect();
            while !threads.iter().all(thread::ScopedJoinHandle::is_finished) {
                cost.sample();
                thread::sleep(Duration::from_secs(2));
            }
            threads
                .into_iter()
                .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect()
        })
    }

    /// Returns the P99 of two equal workloads that run at the same time, without and with an inspector.
    fn compare_latency(&self, workload: &Workload) -> Result<[f64; 2]> {
        let twin = |name: &str, inspection| Workload { name: name.into(), inspection, ..workload.clone() };
        let twins = [twin("without-inspector", Inspection::None), twin("with-inspector", Inspection::RareCollections)];
        let reports = self.soak_all(&twins, &mut Cost::default())?;
        let p99 = |report: &Value| {
            report["loads"][0]["results"]["total"]["p99Seconds"].as_f64().context("the report has no P99")
        };
        Ok([p99(&reports[0])?, p99(&reports[1])?])
    }

    fn soak(&self, workload: &Workload) -> Result<Value> {
        let (namespace, directory) = (format!("leaks-{}", workload.name), self.directory.join(&workload.name));
        let delete = |wait| self.kubectl.run(&["delete", "namespace", &namespace, "--ignore-not-found", wait]);
        delete("--wait=true")?;
        self.kubectl.run(&["create", "namespace", &namespace])?;
        self.kubectl.run(&["label", "namespace", &namespace, "soak.dev/injection=allowed"])?;
        let inside = self.kubectl.with_namespace(&namespace);
        inside.apply(&workload.manifests().to_string())?;
        inside.run(&["rollout", "status", "deployment/shop", "--timeout=4m"])?;
        _ = fs::remove_dir_all(&directory);
        fs::create_dir_all(&directory)?;
        let file = directory.join("soak.json");
        fs::write(&file, format!("{:#}", workload.run(&namespace)))?;
        inside.apply(&self.call(&namespace, &["rbac", "-f"], &file)?)?;
        inside.run(&["apply", "-f", &file.to_string_lossy()])?;
        self.call(&namespace, &["wait", "shop", "--timeout=15m", "--report"], &directory)?;
        let report: Value = serde_json::from_slice(&fs::read(directory.join("summary.json"))?)?;
        eprintln!("  {}: {}: {}", workload.name, report["verdict"]["phase"], report["cause"]);
        delete("--wait=false")?;
        Ok(report)
    }

    /// Returns the output of the plugin. Its exit code is the verdict.
    fn call(&self, namespace: &str, arguments: &[&str], path: &Path) -> Result<String> {
        let mut command = Command::new(&self.plugin);
        command
            .args(arguments)
            .arg(path)
            .args(["--namespace", namespace])
            .arg("--kubeconfig")
            .arg(self.kubectl.kubeconfig());
        let output = command.output().context("failed to start the plugin")?;
        ensure!(
            !output.stdout.is_empty(),
            "kubectl soak {}: {}",
            arguments[0],
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

impl Workload {
    fn manifests(&self) -> Value {
        let (labels, mut container) = (json!({"app": "shop"}), self.container.clone());
        container["name"] = "shop".into();
        container["readinessProbe"] = json!({"tcpSocket": {"port": 8080}, "periodSeconds": 5, "timeoutSeconds": 5});
        // The request is the share of a busy machine.
        container["resources"]["requests"] = json!({"cpu": "50m", "memory": "32Mi"});
        let pod = json!({"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 5, "containers": [container]}});
        let metadata = json!({"name": "shop"});
        json!({"apiVersion": "v1", "kind": "List", "items": [
            {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"selector": {"matchLabels": labels}, "template": pod}},
            {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"selector": labels, "ports": [{"port": 8080}]}},
        ]})
    }

    fn run(&self, namespace: &str) -> Value {
        let mut steps = vec![json!({"name": "serve", "sleep": {"duration": DURATION}})];
        let mut spec = json!({"serviceAccountName": "soak", "cycles": 1});
        if let Some(script) = &self.client {
            let client = json!({"image": "localhost/leaks-servers:1", "command": ["sh", "-c", script]});
            steps.insert(0, json!({"name": "client", "background": true, "pod": client}));
        } else {
            let mut request = self.request.clone().unwrap_or_else(|| json!({"url": "http://shop:8080/"}));
            request["name"] = "read".into();
            let resources = json!({"requests": {"cpu": "50m"}});
            spec["loads"] =
                json!([{"name": "shop", "rate": 200, "resources": resources, "http": {"requests": [request]}}]);
        }
        // Both twins stall while their pods start, which would decide their P99.
        if !matches!(self.inspection, Inspection::Usual) {
            spec["loads"][0]["warmUp"] = "30s".into();
        }
        let selector = json!({"matchLabels": {"app": "shop"}});
        spec["monitors"] = match self.inspection {
            Inspection::Usual => json!([{"name": "shop", "podLeaks": {"selector": selector}}]),
            Inspection::None => json!([]),
            Inspection::RareCollections => json!([
                {"name": "shop", "podLeaks": {"selector": selector, "forceCollections": false}},
                {"name": "heap", "interval": "30s", "podLeaks": {"selector": selector}},
            ]),
        };
        spec["phases"] = json!([{"name": "serve", "steps": steps}]);
        json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "shop", "namespace": namespace}, "spec": spec})
    }
}
