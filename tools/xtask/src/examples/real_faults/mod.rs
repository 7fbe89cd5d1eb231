//! `cargo xtask bench faults`: measures slow networks, full volumes and memory pressure as the clients of real programs see them.

mod clients;

use std::{
    fs,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::{example, leaks::images, raft, web_service},
    images::operator_image,
    kubectl::Kubectl,
    operator::Operator,
    plugin::Plugin,
    workspace,
};
use clients::Clients;

/// Name of the benchmark.
pub const NAME: &str = "faults";
const NAMESPACE: &str = "real-faults";
const GUIDE: &str = "docs/how-to/inject-faults.md";
/// Change of a latency that counts as none, in milliseconds.
const NOISE: f64 = 1.0;
/// Clock ticks of the kernel per second.
const TICKS: f64 = 100.0;

/// Cluster and tools for the faults.
struct Bench {
    kubectl: Kubectl,
    plugin: Plugin,
    directory: PathBuf,
}

/// Latency of a client, in milliseconds.
struct Latency {
    client: String,
    delay: f64,
    before: f64,
    during: f64,
    after: f64,
    /// Change for another peer during the fault.
    other: f64,
}

impl Latency {
    fn error(&self) -> f64 {
        (self.during - self.before - self.delay).abs()
    }
}

/// Injects each fault, and returns the figures. The report on the manifest of the guide remains in the target directory.
pub fn run(cluster: &Running) -> Result<Value> {
    let (bench, operator) = Bench::start(cluster)?;
    let clients = Clients(&bench.kubectl);
    let latencies = bench.latencies()?;
    let impaired = |name: &str, mut network: Value, measure: &dyn Fn(&str) -> Result<f64>| {
        network["peerSelector"] = json!({"matchLabels": {"app": "client"}});
        bench.during(name, "iperf", json!({"network": network}), || measure(&bench.address("iperf")?))
    };
    let loss = impaired("loss", json!({"loss": "10%"}), &|host| clients.loss(host))?;
    let bandwidth = impaired("bandwidth", json!({"bandwidth": "8Mbit"}), &|host| clients.megabits(host, ""))?;
    let (throughput, cores, megabytes) =
        bench.during("throughput", "iperf", json!({"network": {"delay": "20ms"}}), || {
            let (start, before) = (Instant::now(), helper_usage()?);
            let megabits = clients.megabits(&bench.address("iperf")?, "-b 110M")?;
            let after = helper_usage()?;
            Ok((megabits, (after.seconds - before.seconds) / start.elapsed().as_secs_f64(), after.megabytes))
        })?;
    let full = bench.during("full", "db", json!({"volumeFill": {}}), || clients.write_tables())?;
    let recovers = bench.postgres_recovers()?;
    let stress = json!({"stress": {"scope": "Container", "memory": "128Mi"}});
    bench.during("memory", "other", stress, || {
        thread::sleep(Duration::from_secs(5));
        Ok(())
    })?;
    let memory =
        bench.kubectl.run(&["get", "failureinjections.soak.dev/memory", "--output=jsonpath={.status.message}"])?;
    let guide = bench.run_guide()?;
    operator.stop()?;
    let left = latencies.iter().filter(|it| it.after - it.before > it.delay / 2.0).count()
        + usize::from(!recovers)
        + usize::from(helper_usage().is_ok());
    bench.kubectl.run(&["delete", "pods", "--all", "--wait=false"])?;
    let goals = [
        (
            latencies.iter().all(|it| it.error() <= NOISE.max(0.05 * it.delay)),
            "a delay must be right within 5 % or 1 ms",
        ),
        (latencies.iter().all(|it| it.other <= NOISE), "other peers must not be slower"),
        ((0.08..=0.12).contains(&loss), "lossRate must be 0.08 to 0.12"),
        ((7.0..=8.0).contains(&bandwidth), "bandwidthMegabits must be 7 to 8"),
        (throughput >= 100.0, "delayedMegabits must be at least 100"),
        (cores <= 0.5 && megabytes <= 50.0, "the helper must use at most half a core and 50 MB"),
        (full.contains("No space left on device"), "PostgreSQL must report the full volume"),
        (memory.contains("for lack of memory"), "the injection must name the killed process"),
        (guide == "Succeeded", "the run of the guide must succeed"),
        (left == 0, "faultsLeft must be 0"),
    ];
    let delays = latencies.iter().map(|it| json!({"client": it.client, "delayMs": it.delay, "addedMs": it.during - it.before, "otherPeerMs": it.other}));
    Ok(json!({
        "bench": NAME,
        "delayError": latencies.iter().map(|it| it.error() / it.delay).fold(0.0, f64::max),
        "lossRate": loss,
        "bandwidthMegabits": bandwidth,
        "delayedMegabits": throughput,
        "helperCores": cores,
        "helperMegabytes": megabytes,
        "faultsLeft": left,
        "delays": delays.collect::<Vec<_>>(),
        "fullVolume": full.lines().find(|line| line.contains("No space")),
        "memoryPressure": memory,
        "guide": guide,
        "missed": goals.iter().filter(|(is_met, _)| !is_met).map(|(_, goal)| goal).collect::<Vec<_>>(),
    }))
}

impl Bench {
    fn start(cluster: &Running) -> Result<(Self, Operator)> {
        let (all, directory) =
            (Kubectl::new(&cluster.kubectl, &cluster.kubeconfig), workspace::target().join("bench-faults"));
        for build in [operator_image::for_tests, images::servers, web_service::postgres_image] {
            cluster.load_image(&build()?)?;
        }
        all.apply(&workspace::read("examples/raft-resilience/helpers.yaml")?)?;
        let operator = Operator::start(&all, &directory.join("operator.log"), &raft::operator_options(&directory)?)?;
        all.run(&["delete", "namespace", NAMESPACE, "--ignore-not-found"])?;
        all.run(&["create", "namespace", NAMESPACE])?;
        all.run(&["label", "namespace", NAMESPACE, "soak.dev/injection=allowed"])?;
        let kubectl = all.with_namespace(NAMESPACE);
        kubectl.run(&["wait", "--for=create", "serviceaccount/default"])?;
        kubectl.apply(&workspace::read("examples/faults/servers.yaml")?)?;
        kubectl.run(&["wait", "--for=condition=Ready", "pods", "--all", "--timeout=3m"])?;
        Ok((Self { plugin: Plugin::build(&kubectl, &directory)?, kubectl, directory }, operator))
    }

    fn address(&self, pod: &str) -> Result<String> {
        self.kubectl.run(&["get", "pod", pod, "--output=jsonpath={.status.podIP}"])
    }

    /// Delays both databases, each as a pod and as a Service.
    fn latencies(&self) -> Result<Vec<Latency>> {
        let clients = Clients(&self.kubectl);
        let mut all = Vec::new();
        for (server, is_service, delay) in
            [("redis", false, 20_u32), ("redis", true, 200), ("db", false, 50), ("db", true, 200)]
        {
            let (host, mut network) = if is_service {
                (server.to_owned(), json!({"peerService": {"name": server}}))
            } else {
                (self.address(server)?, json!({"peerSelector": {"matchLabels": {"app": server}}}))
            };
            network["delay"] = format!("{delay}ms").into();
            let measure = || if server == "db" { clients.postgres(&host) } else { clients.redis(&host) };
            let client = format!("{server}-{}", if is_service { "service" } else { "pod" });
            let (before, other_before) = (measure()?, clients.redis("other")?);
            let (during, other) = self
                .during(&client, "client", json!({"network": network}), || Ok((measure()?, clients.redis("other")?)))?;
            all.push(Latency {
                client,
                delay: delay.into(),
                before,
                during,
                after: measure()?,
                other: other - other_before,
            });
        }
        Ok(all)
    }

    /// Measures while a fault is active on a pod, and then reverts the fault.
    fn during<T>(&self, name: &str, pod: &str, mut spec: Value, measure: impl FnOnce() -> Result<T>) -> Result<T> {
        eprintln!("  {name}");
        (spec["serviceAccountName"], spec["target"], spec["duration"]) =
            ("soak".into(), json!({"name": pod}), "5m".into());
        let metadata = json!({"name": name, "namespace": NAMESPACE});
        self.apply_with_role(
            &json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": metadata, "spec": spec})
                .to_string(),
        )?;
        let object = format!("failureinjections.soak.dev/{name}");
        let wait = |phase: &str| {
            let result = self.kubectl.run(&[
                "wait",
                &object,
                &format!("--for=jsonpath={{.status.phase}}={phase}"),
                "--timeout=70s",
            ]);
            result.with_context(|| {
                self.kubectl.run(&["get", &object, "--output=jsonpath={.status.message}"]).unwrap_or_default()
            })
        };
        wait("Injected")?;
        let result = measure();
        self.kubectl.run(&["patch", &object, "--type=merge", r#"--patch={"spec": {"abort": true}}"#])?;
        wait("Recovered").and(result)
    }

    /// Applies a manifest with the role that the plugin prints for it.
    fn apply_with_role(&self, manifest: &str) -> Result<()> {
        let file = self.directory.join("manifest.yaml");
        fs::write(&file, manifest)?;
        self.kubectl.apply(&String::from_utf8(self.plugin.run(&["rbac", "-f", &file.to_string_lossy()])?)?)?;
        self.kubectl.apply(manifest)
    }

    /// Returns whether the database accepts writes within a minute. It restarts if its log had no space.
    fn postgres_recovers(&self) -> Result<bool> {
        for _ in 0..30 {
            if Clients(&self.kubectl).write_tables()?.contains("done in") {
                return Ok(true);
            }
            thread::sleep(Duration::from_secs(2));
        }
        Ok(false)
    }

    /// Executes the manifest of the guide that slows down a cache, and returns its verdict.
    fn run_guide(&self) -> Result<String> {
        let guide = workspace::read(GUIDE)?;
        let manifest =
            guide.split("```").filter_map(|block| block.strip_prefix("yaml\n")).find(|it| it.contains("slow-cache"));
        let manifest = manifest.context("the guide has no manifest")?;
        ensure!(manifest.lines().count() <= 25, "the manifest of the guide must have at most 25 lines");
        self.apply_with_role(&manifest.replace("namespace: shop", &format!("namespace: {NAMESPACE}")))?;
        let status = example::follow(&self.kubectl, NAMESPACE, "slow-cache", example::LIMIT)?;
        self.plugin.report(NAMESPACE, "slow-cache", &self.directory.join("slow-cache"))?;
        eprintln!("  report: {}", self.directory.join("slow-cache/report.html").display());
        Ok(status["phase"].as_str().unwrap_or_default().to_owned())
    }
}

/// Resources that a helper has used.
struct Usage {
    /// Processor time.
    seconds: f64,
    /// Highest resident memory, with the pages of the program.
    megabytes: f64,
}

/// Returns the usage of the helper on this machine that queues packets.
fn helper_usage() -> Result<Usage> {
    let usage = |process: fs::DirEntry| {
        let read = |file: &str| fs::read_to_string(process.path().join(file)).ok();
        read("cmdline").filter(|command| command.starts_with("/soak-operator\0") && command.contains("\0shape\0"))?;
        let kilobytes: f64 = read("status")?
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next()?.parse().ok())?;
        let ticks: f64 = read("stat")?
            .rsplit_once(')')?
            .1
            .split_whitespace()
            .skip(11)
            .take(2)
            .filter_map(|it| it.parse::<f64>().ok())
            .sum();
        Some(Usage { seconds: ticks / TICKS, megabytes: kilobytes / 1_024.0 })
    };
    fs::read_dir("/proc")?.flatten().find_map(usage).context("no helper queues packets")
}
