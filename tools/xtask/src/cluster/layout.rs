//! Directories, names, addresses and ports of a cluster. Each cluster has different ones.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, bail};

use crate::tools;

/// Maximum number of clusters on a machine.
const MAX_CLUSTERS: u8 = 10;

/// Components of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Control plane and a real node, in a separate network namespace.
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
    /// Directory of the cluster in the cache.
    pub directory: PathBuf,
}

impl Layout {
    /// Returns the layout of an existing cluster.
    pub fn load(name: &str) -> Result<Option<Self>> {
        let directory = clusters().join(name);
        let Ok(text) = fs::read_to_string(directory.join("layout")) else { return Ok(None) };
        let (index, mode) = text.trim().split_once(' ').context("the cluster's layout file is damaged")?;
        let mode = [Mode::Node, Mode::Simulated, Mode::ControlPlane]
            .into_iter()
            .find(|it| it.as_str() == mode)
            .context("the cluster's layout file has an invalid mode")?;
        Ok(Some(Self { name: name.into(), index: index.parse()?, mode, directory }))
    }

    /// Returns the layout of a cluster. Creates it if the cluster does not exist.
    ///
    /// # Errors
    ///
    /// Returns an error if the name is invalid, the cluster exists in another mode, or there are too many clusters.
    pub fn load_or_create(name: &str, mode: Mode) -> Result<Self> {
        let is_valid = !name.is_empty()
            && name.len() <= 9
            && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
        if !is_valid {
            bail!("`{name}` is not a valid cluster name; use up to nine lowercase letters, digits and dashes");
        }
        if let Some(layout) = Self::load(name)? {
            if layout.mode != mode {
                bail!(
                    "cluster {name} already exists in mode {}; delete it first with `cargo xtask cluster down --name {name}`",
                    layout.mode.as_str()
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
        fs::write(directory.join("layout"), format!("{index} {}\n", mode.as_str()))?;
        Ok(Self { name: name.into(), index, mode, directory })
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

    /// Returns the address of the host on the link.
    pub fn host_address(&self) -> String {
        format!("10.199.{}.1", self.index)
    }

    /// Returns the address of the control plane, which is on the link or the loopback interface.
    pub fn address(&self) -> String {
        match self.mode {
            Mode::Node => format!("10.199.{}.2", self.index),
            Mode::Simulated | Mode::ControlPlane => "127.0.0.1".into(),
        }
    }

    /// Returns the address of the bridge and the node. Pods also reach the API server with it.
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

    /// Returns the address range of the node's pods.
    pub fn node_pods(&self) -> String {
        format!("10.{}.0.0/24", 210 + self.index)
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
            let real = Layout { name: format!("n{index}"), index, mode: Mode::Node, directory: PathBuf::new() };
            let control_plane = Layout { mode: Mode::ControlPlane, ..real.clone() };
            let names = [real.pods(), real.services(), real.address(), real.netns(), real.link().0];
            let ports = [6443, 2379, 2380, 10_257, 10_259].map(|port| control_plane.port(port).to_string());
            for name in names.into_iter().chain(ports) {
                assert!(used.insert(name.clone()), "{name} is used twice");
            }
        }
    }
}
