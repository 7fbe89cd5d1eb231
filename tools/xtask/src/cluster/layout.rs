//! Directories, names, addresses and ports of a cluster. Each cluster has different ones.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, bail};

use crate::tools;

/// Maximum number of clusters on a machine.
const MAX_CLUSTERS: u8 = 10;
/// Maximum number of real nodes of a cluster.
pub const MAX_NODES: u8 = 9;

/// Components of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Control plane and real nodes, in separate network namespaces.
    Node,
    /// Control plane on the loopback interface, and a node that kwok simulates.
    Simulated,
    /// Control plane on the loopback interface.
    ControlPlane,
}

impl Mode {
    /// Returns the name that is stored in the cluster's directory.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Simulated => "simulated",
            Self::ControlPlane => "control-plane",
        }
    }
}

/// Resources of a cluster on this machine.
#[derive(Clone, Debug)]
pub struct Layout {
    /// Name of the cluster.
    pub name: String,
    /// Number of the cluster, which determines its addresses and ports.
    pub index: u8,
    /// Components of the cluster.
    pub mode: Mode,
    /// Number of nodes in the mode [`Mode::Node`].
    pub node_count: u8,
    /// Directory of the cluster in the cache.
    pub directory: PathBuf,
}

impl Layout {
    /// Returns the layout of an existing cluster.
    pub fn load(name: &str) -> Result<Option<Self>> {
        let directory = clusters().join(name);
        let Ok(text) = fs::read_to_string(directory.join("layout")) else { return Ok(None) };
        let (index, mode) = text.trim().split_once(' ').context("the cluster's layout file is damaged")?;
        let (mode, nodes) = mode.split_once(' ').unwrap_or((mode, "1"));
        let mode = [Mode::Node, Mode::Simulated, Mode::ControlPlane]
            .into_iter()
            .find(|it| it.as_str() == mode)
            .context("the cluster's layout file has an invalid mode")?;
        Ok(Some(Self { name: name.into(), index: index.parse()?, mode, node_count: nodes.parse()?, directory }))
    }

    /// Returns the layout of a cluster. Creates it if the cluster does not exist.
    ///
    /// # Errors
    ///
    /// Returns an error if the name is invalid, the cluster exists in another mode or size, or there are too many clusters.
    pub fn load_or_create(name: &str, mode: Mode, nodes: Option<u8>) -> Result<Self> {
        let is_valid = !name.is_empty()
            && name.len() <= 9
            && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
        if !is_valid {
            bail!("`{name}` is not a valid cluster name; use up to nine lowercase letters, digits and dashes");
        }
        if let Some(layout) = Self::load(name)? {
            if layout.mode != mode || nodes.is_some_and(|nodes| nodes != layout.node_count) {
                bail!(
                    "cluster {name} already exists in mode {}, with --nodes {}; delete it first with `cargo xtask cluster down --name {name}`",
                    layout.mode.as_str(),
                    layout.node_count
                );
            }
            return Ok(layout);
        }
        let used: Vec<u8> = all()?.iter().map(|layout| layout.index).collect();
        // Clusters of other users are in other directories, but use the same network.
        let in_use = |index: u8| Path::new("/sys/class/net").join(format!("soak{index}h")).exists();
        let index = (0..MAX_CLUSTERS)
            .find(|index| !used.contains(index) && !in_use(*index))
            .with_context(|| format!("{MAX_CLUSTERS} clusters already exist; delete one first"))?;
        let directory = clusters().join(name);
        fs::create_dir_all(&directory)?;
        let node_count = nodes.unwrap_or(1);
        fs::write(directory.join("layout"), format!("{index} {} {node_count}\n", mode.as_str()))?;
        Ok(Self { name: name.into(), index, mode, node_count, directory })
    }

    /// Returns the real nodes.
    pub fn nodes(&self) -> impl Iterator<Item = Node<'_>> {
        let count = if self.mode == Mode::Node { self.node_count } else { 0 };
        (0..count).map(|index| Node { cluster: self, index })
    }

    /// Returns a path in the cluster's directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Returns the directory for sockets and the state of containerd. It is short, because paths of sockets are limited.
    pub fn run(&self) -> PathBuf {
        Path::new("/run").join(self.netns())
    }

    /// Returns the name of the network namespace and the cgroup.
    pub fn netns(&self) -> String {
        format!("soak-{}", self.name)
    }

    /// Returns the names of both ends of the link between the host and the namespace.
    pub fn link(&self) -> (String, String) {
        (format!("soak{}h", self.index), format!("soak{}c", self.index))
    }

    /// Returns the address of the control plane, which is on the link or the loopback interface.
    pub fn address(&self) -> String {
        match self.mode {
            Mode::Node => format!("10.199.{}.2", self.index),
            Mode::Simulated | Mode::ControlPlane => "127.0.0.1".into(),
        }
    }

    /// Returns the address of the first node and its bridge. Pods also reach the API server with it.
    pub fn node_address(&self) -> String {
        match self.mode {
            Mode::Node => format!("10.{}.0.1", 210 + self.index),
            Mode::Simulated | Mode::ControlPlane => "127.0.0.1".into(),
        }
    }

    /// Returns the address range of pods.
    pub fn pods(&self) -> String {
        format!("10.{}.0.0/16", 210 + self.index)
    }

    /// Returns the address range of Services.
    pub fn services(&self) -> String {
        format!("10.{}.0.0/16", 230 + self.index)
    }

    /// Returns the address of the Service `kubernetes`.
    pub fn kubernetes_service(&self) -> String {
        format!("10.{}.0.1", 230 + self.index)
    }

    /// Returns the address of the cluster DNS.
    pub fn dns_service(&self) -> String {
        format!("10.{}.0.10", 230 + self.index)
    }

    /// Returns the port for a daemon: the default port in a namespace, or a unique port on the loopback interface.
    pub fn port(&self, default: u16) -> u16 {
        match self.mode {
            Mode::Node => default,
            Mode::Simulated | Mode::ControlPlane => 20_000 + u16::from(self.index) * 1_000 + default % 1_000,
        }
    }

    /// Returns the URL of the API server.
    pub fn server(&self) -> String {
        format!("https://{}:{}", self.address(), self.port(6443))
    }

    /// Returns the path of the administrator's kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.path("kubeconfig")
    }
}

/// Resources of a real node. The first node shares those of the control plane, and routes between the others.
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    /// Cluster of the node.
    pub cluster: &'a Layout,
    index: u8,
}

impl Node<'_> {
    /// Returns whether the node runs next to the control plane.
    pub const fn is_first(self) -> bool {
        self.index == 0
    }

    /// Returns the name of the node in Kubernetes.
    pub fn name(self) -> String {
        self.numbered("soak-node", '-')
    }

    /// Returns the zone of the node. A single node has none.
    pub fn zone(self) -> Option<String> {
        (self.cluster.node_count > 1).then(|| format!("zone-{}", self.index + 1))
    }

    /// Returns the name of the files with the kubelet's certificate and kubeconfig.
    pub fn user(self) -> String {
        self.numbered("kubelet", '-')
    }

    /// Returns the name of the network namespace and the cgroup. Names of clusters have no dot.
    pub fn netns(self) -> String {
        self.numbered(&self.cluster.netns(), '.')
    }

    /// Returns the directory for the configuration, the data and the logs.
    pub fn directory(self) -> PathBuf {
        self.below(self.cluster.directory.clone())
    }

    /// Returns the directory for sockets and the state of containerd.
    pub fn run(self) -> PathBuf {
        self.below(self.cluster.run())
    }

    /// Returns the address of the node and its bridge.
    pub fn address(self) -> String {
        format!("10.{}.{}.1", 210 + self.cluster.index, self.index)
    }

    /// Returns the address range of the node's pods.
    pub fn pods(self) -> String {
        format!("10.{}.{}.0/24", 210 + self.cluster.index, self.index)
    }

    /// Returns the link that connects the node: to the host for the first node, and to the first node for the others.
    pub fn uplink(self) -> Link {
        let (outer, inner) = self.cluster.link();
        let address = |offset: u8| format!("10.199.{}.{}", self.cluster.index, 4 * self.index + offset);
        Link {
            outer: self.numbered(&outer, '-'),
            outer_address: address(1),
            inner: self.numbered(&inner, '-'),
            inner_address: address(2),
        }
    }

    fn numbered(self, name: &str, separator: char) -> String {
        if self.is_first() { name.into() } else { format!("{name}{separator}{}", self.index + 1) }
    }

    fn below(self, directory: PathBuf) -> PathBuf {
        if self.is_first() { directory } else { directory.join(self.name()) }
    }
}

/// Pair of network devices, of which the inner one is in the namespace of a node.
pub struct Link {
    pub outer: String,
    pub outer_address: String,
    pub inner: String,
    pub inner_address: String,
}

/// Returns the layouts of all clusters.
pub fn all() -> Result<Vec<Layout>> {
    let Ok(entries) = fs::read_dir(clusters()) else { return Ok(Vec::new()) };
    let mut layouts = Vec::new();
    for entry in entries {
        if let Some(layout) = Layout::load(&entry?.file_name().to_string_lossy())? {
            layouts.push(layout);
        }
    }
    layouts.sort_by_key(|layout| layout.index);
    Ok(layouts)
}

fn clusters() -> PathBuf {
    tools::cache().join("clusters")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn clusters_have_different_addresses_and_ports() {
        let mut used = BTreeSet::new();
        for index in 0..MAX_CLUSTERS {
            let real = Layout {
                name: format!("n{index}"),
                index,
                mode: Mode::Node,
                node_count: MAX_NODES,
                directory: PathBuf::new(),
            };
            let control_plane = Layout { mode: Mode::ControlPlane, ..real.clone() };
            let of_node = |node: Node<'_>| {
                let Link { outer, outer_address, inner_address, .. } = node.uplink();
                [node.netns(), node.pods(), outer, outer_address, inner_address]
            };
            let names = real.nodes().flat_map(of_node).chain([real.pods(), real.services()]);
            let ports = [6443, 2379, 2380, 10_257, 10_259].map(|port| control_plane.port(port).to_string());
            for name in names.chain(ports) {
                assert!(used.insert(name.clone()), "{name} is used twice");
            }
        }
    }
}
