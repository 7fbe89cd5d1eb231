//! `cargo xtask bench manifests`: executes the manifests in `examples/shop` on a healthy system, and on systems with planted defects.

use std::{
    collections::BTreeMap,
    fs, iter, panic,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::example::{self, text},
    images::{
        image::{self, ImageSpec},
        load_images, operator_image, toxiproxy,
    },
    kubectl::Kubectl,
    operator::Operator,
    workspace,
};

/// Name of the benchmark.
pub const NAME: &str = "manifests";
/// Goal for the number of lines of a manifest, including comments.
const MAX_LINES: usize = 40;

/// Manifest with its system under test.
struct Soak {
    /// Name of the file and of its object.
    name: &'static str,
    /// Names of the files of the system.
    system: &'static [&'static str],
    /// Applies the manifest, and starts a run with the same name.
    start: fn(&Namespace<'_>, &str) -> Result<()>,
    /// Verifies that the manifest did on the healthy system what its comment says.
    verify: fn(&Namespace<'_>) -> Result<()>,
    defects: &'static [Defect],
}

/// Defect of a system.
struct Defect {
    name: &'static str,
    /// Strings in the files of the system, with their replacements.
    changes: &'static [(&'static str, &'static str)],
    /// Name of the check that must fail, or reason of the failed run.
    found_by: &'static str,
}

/// Returns a manifest that restarts nginx under load.
const fn restarts(name: &'static str, system: &'static [&'static str]) -> Soak {
    const NO_SLEEP: Defect =
        Defect { name: "no-sleep", changes: &[("{preStop: {sleep: {seconds: 5}}}", "{}")], found_by: "errors" };
    Soak {
        name,
        system,
        start: |namespace, manifest| namespace.kubectl.apply(manifest),
        verify: verify_restarts,
        defects: &[NO_SLEEP],
    }
}

const SOAKS: [Soak; 6] = [
    restarts("restarts", &["web"]),
    restarts("restarts-k6", &["web"]),
    restarts("restarts-locust", &["web", "locustfile"]),
    Soak {
        name: "nightly",
        system: &["shop"],
        start: start_nightly,
        verify: verify_nightly,
        defects: &[
            Defect { name: "slow", changes: &[("ORDER_SECONDS=0", "ORDER_SECONDS=6")], found_by: "slowest-order" },
            Defect {
                name: "stuck",
                changes: &[("ORDER_SECONDS=0", "ORDER_SECONDS=600")],
                found_by: "DeadlineExceeded",
            },
        ],
    },
    Soak {
        name: "faults",
        system: &["shop", "proxy"],
        start: start_faults,
        verify: verify_faults,
        defects: &[Defect {
            name: "one-replica",
            changes: &[("replicas: 2", "replicas: 1"), ("START_SECONDS=0", "START_SECONDS=15")],
            found_by: "errors",
        }],
    },
    Soak {
        name: "configuration",
        system: &["controller"],
        start: |namespace, manifest| namespace.kubectl.apply(manifest),
        verify: |namespace| verify_injected(&namespace.run_log("configuration")?, "restart-controller", &[1, 2, 3]),
        defects: &[Defect { name: "lost-change", changes: &[("--watch", "--watch-only")], found_by: "change-applied" }],
    },
];

/// Runs the benchmark for one or all manifests. A manifest is correct if its run succeeds on the healthy system, and finds each defect.
pub fn run(cluster: &Running, only: Option<&str>) -> Result<Value> {
    let soaks: Vec<&Soak> = SOAKS.iter().filter(|soak| only.is_none_or(|name| name == soak.name)).collect();
    ensure!(!soaks.is_empty(), "--manifest must be one of {}", SOAKS.map(|soak| soak.name).join(", "));
    load_images(cluster)?;
    let bench = Bench {
        kubectl: Kubectl::new(&cluster.kubectl, &cluster.kubeconfig),
        operator: workspace::binary("soak-operator")?,
        plugin: workspace::binary("kubectl-soak")?,
    };
    let (mut lines, mut correct, mut missed) = (BTreeMap::new(), 0, Vec::new());
    for soak in soaks {
        let count = read(soak.name)?.lines().count();
        lines.insert(soak.name, count);
        if count > MAX_LINES {
            missed.push(format!("{} has {count} lines; the goal is {MAX_LINES}", soak.name));
        }
        let problems = bench.find_problems(soak);
        correct += usize::from(problems.is_empty());
        missed.extend(problems);
    }
    Ok(json!({
        "bench": NAME, "soaks": lines.len(), "correct": correct, "longestLines": lines.values().max(),
        "lines": lines, "missed": missed,
    }))
}

fn load_images(cluster: &Running) -> Result<()> {
    let controller = ImageSpec::new("localhost/shop-controller:1").file(&cluster.kubectl, "bin/kubectl", 0o755).file(
        Path::new("/bin/busybox"),
        "bin/sh",
        0o755,
    );
    cluster.load_image(&image::build(&controller)?)?;
    cluster.load_image(&operator_image::for_tests()?)?;
    load_images::load_all(cluster)?;
    cluster.load_image(&toxiproxy::build()?)
}

/// Programs of the benchmark.
struct Bench {
    kubectl: Kubectl,
    operator: PathBuf,
    plugin: PathBuf,
}

impl Bench {
    /// Executes a manifest on all its systems, and returns the wrong results.
    fn find_problems(&self, soak: &Soak) -> Vec<String> {
        let defects: Vec<_> = iter::once(None).chain(soak.defects.iter().map(Some)).collect();
        let results = map_concurrently(&defects, |defect| self.execute(soak, *defect));
        results.into_iter().filter_map(Result::err).map(|error| format!("{error:#}")).collect()
    }

    /// Executes a manifest in a new namespace, with an operator that watches only this namespace.
    fn execute(&self, soak: &Soak, defect: Option<&Defect>) -> Result<()> {
        let name = format!("shop-{}-{}", soak.name, defect.map_or("healthy", |defect| defect.name));
        let log = log_directory().join(format!("{name}.log"));
        let options = [format!("--watch-namespace={name}"), operator_image::option()];
        let operator = Operator::spawn(&self.operator, &self.kubectl, &log, &options)?;
        // An interrupted benchmark leaves its namespaces behind.
        let delete = || self.kubectl.run(&["delete", "namespace", &name, "--ignore-not-found", "--timeout=5m"]);
        delete()?;
        self.kubectl.run(&["create", "namespace", &name])?;
        self.kubectl.run(&["label", "namespace", &name, "soak.dev/injection=allowed"])?;
        let namespace = Namespace { name: &name, kubectl: self.kubectl.with_namespace(&name), plugin: &self.plugin };
        let result = namespace.install(soak, defect).and_then(|()| namespace.verify(soak, defect));
        let result = result.inspect_err(|error| eprintln!("  {name}: {error:#}"));
        result.and(delete().and_then(|_| operator.stop())).context(name)
    }
}

/// Namespace with one system under test.
struct Namespace<'a> {
    name: &'a str,
    kubectl: Kubectl,
    plugin: &'a Path,
}

impl Namespace<'_> {
    /// Installs the system, and starts the run.
    fn install(&self, soak: &Soak, defect: Option<&Defect>) -> Result<()> {
        let files = ["access"].iter().chain(soak.system).map(|name| read(&format!("system/{name}")));
        let system = files.collect::<Result<Vec<_>>>()?.join("---\n");
        self.kubectl.apply(&replace(&system, defect.map_or(&[], |defect| defect.changes))?)?;
        self.kubectl.run(&["rollout", "status", "deployment", "--timeout=5m"])?;
        (soak.start)(self, &read(soak.name)?)
    }

    /// Waits for the run, and verifies its verdict.
    fn verify(&self, soak: &Soak, defect: Option<&Defect>) -> Result<()> {
        self.kubectl.run(&["wait", "soakruns.soak.dev", soak.name, "--for=condition=Completed", "--timeout=15m"])?;
        let status = &self.kubectl.json(&["get", "soakruns.soak.dev", soak.name])?["status"];
        let verdict = ["phase", "reason", "message"].map(|field| text(status, field)).join(": ");
        eprintln!("  {}: {verdict}", self.name);
        fs::write(
            log_directory().join(format!("{}.jsonl", self.name)),
            self.run_plugin(&["events", soak.name, "--json"])?,
        )?;
        let Some(&Defect { found_by, .. }) = defect else {
            ensure!(status["phase"] == "Succeeded", "the run must succeed, but ended as {verdict}");
            return (soak.verify)(self);
        };
        let mut checks = status["checks"].as_array().into_iter().flatten();
        let is_found =
            status["reason"] == found_by || checks.any(|it| it["name"] == found_by && it["outcome"] == "Failed");
        ensure!(
            status["phase"] == "Failed" && is_found,
            "the run must fail because of {found_by}, but ended as {verdict}"
        );
        Ok(())
    }

    fn run_plugin(&self, arguments: &[&str]) -> Result<String> {
        let mut command = Command::new(self.plugin);
        command.args(arguments).args(["--namespace", self.name, "--kubeconfig"]).arg(self.kubectl.kubeconfig());
        let output = command.output().context("failed to start kubectl-soak")?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "kubectl soak {}: {error}", arguments.join(" "));
        Ok(String::from_utf8(output.stdout)?)
    }

    fn run_log(&self, run: &str) -> Result<Vec<Value>> {
        self.run_plugin(&["events", run, "--json"])?.lines().map(|line| Ok(serde_json::from_str(line)?)).collect()
    }
}

fn verify_restarts(namespace: &Namespace<'_>) -> Result<()> {
    let deployment = namespace.kubectl.json(&["get", "deployment", "web"])?;
    let revision = &deployment["metadata"]["annotations"]["deployment.kubernetes.io/revision"];
    ensure!(revision == "11", "the Deployment must be restarted ten times, but has revision {revision}");
    Ok(())
}

/// Starts a run of the schedule now, with seconds instead of hours.
fn start_nightly(namespace: &Namespace<'_>, manifest: &str) -> Result<()> {
    let changes = [("duration: 3h50m", "duration: 4s"), ("activeDeadline: 4h", "activeDeadline: 20s")];
    namespace.kubectl.apply(&replace(manifest, &changes)?)?;
    namespace.run_plugin(&["trigger", "nightly", "--name=nightly"]).map(drop)
}

fn verify_nightly(namespace: &Namespace<'_>) -> Result<()> {
    let schedule = namespace.kubectl.json(&["get", "soakschedules.soak.dev", "nightly"])?;
    let next = text(&schedule["status"], "nextScheduleTime");
    ensure!(next.ends_with("T02:00:00Z"), "the next scheduled time must be 02:00, but is {next}");
    for _ in 0..7 {
        namespace.run_plugin(&["trigger", "nightly", "--timeout=2m"])?;
    }
    namespace.kubectl.run(&["wait", "soakruns.soak.dev", "nightly", "--for=delete", "--timeout=1m"])?;
    let kept = namespace.kubectl.run(&["get", "soakruns.soak.dev", "--output=name"])?.lines().count();
    ensure!(kept == 7, "the schedule must keep 7 of 8 runs, but kept {kept}");
    Ok(())
}

/// Starts the run with the IP address of Toxiproxy, because the operator is outside of the cluster.
fn start_faults(namespace: &Namespace<'_>, manifest: &str) -> Result<()> {
    let address = namespace.kubectl.run(&["get", "service", "proxy", "--output=jsonpath={.spec.clusterIP}"])?;
    namespace.kubectl.apply(&replace(manifest, &[("proxy.${run.namespace}.svc", &address)])?)
}

fn verify_faults(namespace: &Namespace<'_>) -> Result<()> {
    let log = namespace.run_log("faults")?;
    verify_injected(&log, "kill-pod", &[2, 4, 6])?;
    verify_injected(&log, "latency", &[3, 6])?;
    let status = &namespace.kubectl.json(&["get", "soakruns.soak.dev", "faults"])?["status"];
    let records = example::records(&namespace.kubectl, namespace.name, "faults", "cycle", status)?;
    let is_slow = |record: &&Value| record["loads"][0]["total"]["p50Seconds"].as_f64() >= Some(0.2);
    let mut slow: Vec<u64> = records.iter().filter(is_slow).filter_map(|record| record["cycle"].as_u64()).collect();
    slow.sort_unstable();
    ensure!(slow == [3, 6], "most requests must take 200 ms in cycles [3, 6], but did in {slow:?}");
    Ok(())
}

/// Verifies in which cycles a step has injected and reverted its fault.
fn verify_injected(log: &[Value], step: &str, expected: &[u64]) -> Result<()> {
    for event in ["FaultInjected", "FaultReverted"] {
        let lines = log.iter().filter(|line| line["type"] == event && line["step"] == step);
        let cycles: Vec<u64> = lines.filter_map(|line| line["cycle"].as_u64()).collect();
        ensure!(cycles == expected, "{step} must have {event} in cycles {expected:?}, but has it in {cycles:?}");
    }
    Ok(())
}

/// Calls `work` for all items at the same time.
fn map_concurrently<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    thread::scope(|scope| {
        let threads: Vec<_> = items.iter().map(|item| scope.spawn(|| work(item))).collect();
        threads.into_iter().map(|it| it.join().unwrap_or_else(|cause| panic::resume_unwind(cause))).collect()
    })
}

fn log_directory() -> PathBuf {
    workspace::target().join("bench-manifests")
}

fn read(name: &str) -> Result<String> {
    workspace::read(&format!("examples/shop/{name}.yaml"))
}

/// Replaces strings that must occur exactly once.
fn replace(manifest: &str, changes: &[(&str, &str)]) -> Result<String> {
    changes.iter().try_fold(manifest.to_owned(), |manifest, (from, to)| {
        ensure!(manifest.matches(from).count() == 1, "the manifest must contain `{from}` exactly once");
        Ok(manifest.replace(from, to))
    })
}
