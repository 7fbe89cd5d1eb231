//! Kubernetes clusters for tests and demos. They run as processes on this machine
//! (docs/development/local-cluster.md).

mod control_plane;
mod daemon;
mod layout;
mod network;
mod node;
mod pki;
mod simulated;
mod teardown;

use std::{
    env,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, bail};

use crate::tools;
use daemon::Daemon;
use layout::{Layout, Node};

pub use layout::{MAX_NODES, Mode};

/// Daemon that only some clusters have.
const REGISTRY: &str = "registry";

/// Way in which a node is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// All processes of the node end.
    Power,
    /// The processes continue, but no packet arrives or leaves.
    Network,
}

/// Options to start a cluster.
#[derive(Clone, Debug)]
pub struct Options {
    /// Name of the cluster.
    pub name: String,
    /// Components of the cluster. Defaults to a real node with root, and to a simulated node otherwise.
    pub mode: Option<Mode>,
    /// Number of real nodes. Defaults to one for a new cluster.
    pub nodes: Option<u8>,
}

impl Options {
    /// Returns options for a cluster in the default mode.
    pub fn named(name: &str) -> Self {
        Self { name: name.into(), mode: None, nodes: None }
    }
}

/// Running cluster.
#[derive(Clone, Debug)]
pub struct Running {
    /// Path of the administrator's kubeconfig.
    pub kubeconfig: PathBuf,
    /// Path of kubectl in the version of the cluster.
    pub kubectl: PathBuf,
    layout: Layout,
}

/// Higher CPU weight of the pods of a cluster. Dropping it restores the default, because later benchmarks use the same cluster.
#[must_use]
pub struct PodPreference<'a>(&'a Running);

impl Drop for PodPreference<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.0.set_pod_weight(1) {
            eprintln!("failed to restore the CPU weight of the pods: {error:#}");
        }
    }
}

impl Running {
    /// Returns the directory for volumes of pods. It is deleted with the cluster.
    pub fn volumes(&self) -> PathBuf {
        self.layout.path("volumes")
    }

    /// Returns the path of the network namespace of the first node.
    pub fn network(&self) -> PathBuf {
        Path::new("/run/netns").join(self.layout.netns())
    }

    /// Returns the names of the network namespaces of all pods.
    pub fn pod_networks(&self) -> Vec<String> {
        teardown::pod_namespaces(&self.layout)
    }

    /// Loads an image from an OCI archive into all nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if the cluster has no real node.
    pub fn load_image(&self, tar: &Path) -> Result<()> {
        if self.layout.mode != Mode::Node {
            bail!("cluster {} has no real node, so it can't load images", self.layout.name);
        }
        let bin = tools::build(&["ctr"])?;
        self.layout.nodes().try_for_each(|node| node::load(node, &bin, tar))
    }

    /// Gives the pods the CPU weight of eight processes until the result is dropped. By default, they share that of one, and a busy control
    /// plane starves them.
    pub fn prefer_pods(&self) -> Result<PodPreference<'_>> {
        let preference = PodPreference(self);
        self.set_pod_weight(8)?;
        Ok(preference)
    }

    fn set_pod_weight(&self, processes: u32) -> Result<()> {
        self.layout.nodes().try_for_each(|node| node::set_cpu_weight(node, processes))
    }

    /// Starts a registry for images in the network namespace of each node. It ends with the cluster.
    pub fn start_registry(&self, program: &Path, arguments: &[String]) -> Result<()> {
        let path = search_path(&tools::links());
        self.layout.nodes().try_for_each(|node| Daemon::on(node, REGISTRY).start(program, arguments, &path))
    }

    /// Takes a node away without notice, until [`restore_node`](Self::restore_node).
    pub fn lose_node(&self, name: &str, loss: Loss) -> Result<()> {
        let node = self.further_node(name)?;
        network::disconnect(node)?;
        if loss == Loss::Power {
            teardown::stop_node(node, Duration::ZERO);
        }
        Ok(())
    }

    /// Connects and starts a lost node, and waits until it is ready.
    pub fn restore_node(&self, name: &str) -> Result<()> {
        let (node, bin) = (self.further_node(name)?, tools::links());
        network::connect(node)?;
        node::start(node, &bin, &search_path(&bin), &[])
    }

    fn further_node(&self, name: &str) -> Result<Node<'_>> {
        let node = self.layout.nodes().find(|node| !node.is_first() && node.name() == name);
        node.with_context(|| format!("the cluster has no node {name} that is separate from its control plane"))
    }

    /// Kills a daemon and starts it with the same command line.
    pub fn restart_daemon(&self, name: &str) -> Result<()> {
        self.daemon(name)?.restart()
    }

    /// Sends a signal, such as `-STOP`, to a daemon.
    pub fn signal_daemon(&self, name: &str, signal: &str) -> Result<()> {
        let pid = self.daemon(name)?.pid().with_context(|| format!("{name} is not running"))?;
        daemon::signal(pid, signal);
        Ok(())
    }

    /// Deletes all revisions in etcd except the newest.
    pub fn compact_etcd(&self) -> Result<()> {
        let status: serde_json::Value = serde_json::from_slice(&self.etcdctl(&["endpoint", "status", "-w", "json"])?)?;
        let revision = status[0]["Status"]["header"]["revision"].as_u64().context("etcd reports no revision")?;
        self.etcdctl(&["compact", &revision.to_string()]).map(|_| ())
    }

    fn etcdctl(&self, arguments: &[&str]) -> Result<Vec<u8>> {
        let program = tools::build(&["etcdctl"])?.join("etcdctl");
        let endpoint = format!("--endpoints=http://127.0.0.1:{}", self.layout.port(2379));
        let mut command = Command::new("nsenter");
        if self.layout.mode == Mode::Node {
            command.arg(format!("--net=/run/netns/{}", self.layout.netns()));
        }
        let output = command.arg("--").arg(program).arg(endpoint).args(arguments).stderr(Stdio::inherit()).output()?;
        if !output.status.success() {
            bail!("etcdctl {} failed with {}", arguments.join(" "), output.status);
        }
        Ok(output.stdout)
    }

    fn daemon(&self, name: &str) -> Result<Daemon> {
        // kwok replaces the kubelet of a simulated node.
        let name = if name == "kubelet" && self.layout.mode == Mode::Simulated { simulated::DAEMON } else { name };
        daemons(&self.layout).into_iter().find(|it| it.name == name).context("the cluster has no such daemon")
    }
}

/// Starts a cluster if it does not run. Prints progress to stderr.
pub fn up(options: &Options) -> Result<Running> {
    let mode = options.mode.unwrap_or(if is_root() { Mode::Node } else { Mode::Simulated });
    if mode == Mode::Node {
        if !is_root() {
            bail!("a real node requires root; otherwise, use --simulated or --control-plane");
        }
        tools::install_packages()?;
    }
    let extra: &[&str] = match mode {
        Mode::Node => tools::NODE,
        Mode::Simulated => &[simulated::DAEMON],
        Mode::ControlPlane => &[],
    };
    let bin = tools::build(&[tools::CONTROL_PLANE, extra].concat())?;
    let layout = Layout::load_or_create(&options.name, mode, options.nodes)?;
    let running = Running { kubeconfig: layout.kubeconfig(), kubectl: bin.join("kubectl"), layout: layout.clone() };
    if daemons(&layout).iter().all(|daemon| daemon.pid().is_some()) {
        // A busy API server can fail a single check, so wait instead of deleting the cluster.
        control_plane::wait_until_ready(&layout, &bin)?;
        return Ok(running);
    }
    eprintln!("starting cluster {} ({})", layout.name, layout.mode.as_str());
    // If some daemons were killed, the state of the others can be inconsistent.
    let layout = if daemons(&layout).iter().any(|daemon| daemon.file().exists()) {
        eprintln!("some processes of the cluster were killed; recreating it");
        teardown::down(&layout)?;
        Layout::load_or_create(&options.name, mode, Some(layout.node_count))?
    } else {
        layout
    };
    pki::ensure(&layout)?;
    let path = search_path(&bin);
    layout.nodes().try_for_each(network::create)?;
    control_plane::start(&layout, &bin, &path)?;
    control_plane::wait_for_default_account(&layout, &bin)?;
    match mode {
        Mode::Node => {
            let images = node::base_images(&bin)?;
            for node in layout.nodes() {
                node::start(node, &bin, &path, &images)?;
                // Names must still resolve when another node is lost.
                if node.is_first() {
                    node::start_dns(node, &bin)?;
                }
            }
        }
        Mode::Simulated => simulated::start(&layout, &bin, &path)?,
        Mode::ControlPlane => {}
    }
    Ok(Running { layout, ..running })
}

/// Deletes a cluster. Does nothing if it does not exist.
pub fn down(name: &str) -> Result<()> {
    if let Some(layout) = Layout::load(name)? {
        return teardown::down(&layout);
    }
    eprintln!("cluster {name} does not exist");
    Ok(())
}

/// Deletes all clusters.
pub fn down_all() -> Result<()> {
    layout::all()?.iter().try_for_each(teardown::down)
}

/// Returns a line for each cluster and each of its daemons.
pub fn status() -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for layout in layout::all()? {
        lines.push(format!("{} ({}) {}", layout.name, layout.mode.as_str(), layout.server()));
        for daemon in daemons(&layout) {
            let state = daemon.pid().map_or_else(|| "not running".into(), |pid| format!("pid {pid}"));
            let netns = daemon.netns.filter(|_| layout.node_count > 1).map(|netns| format!(" in {netns}"));
            lines.push(format!("  {:<24} {state}{}", daemon.name, netns.unwrap_or_default()));
        }
    }
    Ok(lines)
}

/// Returns an existing cluster.
pub fn running(name: &str) -> Result<Running> {
    let layout = Layout::load(name)?.with_context(|| {
        format!("cluster {name} does not exist; start it with `cargo xtask cluster up --name {name}`")
    })?;
    Ok(Running { kubeconfig: layout.kubeconfig(), kubectl: tools::links().join("kubectl"), layout })
}

fn daemons(layout: &Layout) -> Vec<Daemon> {
    let simulator = (layout.mode == Mode::Simulated).then_some(simulated::DAEMON);
    let central = control_plane::DAEMONS.into_iter().chain(simulator).map(|name| Daemon::new(layout, name));
    central.chain(layout.nodes().flat_map(|node| node::DAEMONS.map(|name| Daemon::on(node, name)))).collect()
}

/// Returns the variable `PATH` of the daemons.
fn search_path(bin: &Path) -> String {
    format!("{}:{}", bin.display(), env::var("PATH").unwrap_or_default())
}

fn is_root() -> bool {
    nix::unistd::geteuid().is_root()
}
