//! Node that kwok simulates, for machines without root and for thousands of pods.

use std::{fs, path::Path, time::Duration};

use anyhow::{Result, bail};

use super::{
    control_plane::kubectl,
    daemon::{Daemon, wait},
    layout::Layout,
};

/// Name of the daemon.
pub const DAEMON: &str = "kwok";

/// Starts kwok and creates the node.
pub fn start(layout: &Layout, bin: &Path, path: &str) -> Result<()> {
    let directory = layout.directory.display();
    let stages = layout.path("kwok.yaml");
    fs::write(&stages, include_str!("kwok.yaml"))?;
    let arguments = vec![
        format!("--kubeconfig={directory}/admin.kubeconfig"),
        format!("--config={}", stages.display()),
        "--manage-all-nodes=true".into(),
        format!("--server-address=127.0.0.1:{}", layout.port(10_247)),
    ];
    let daemon = Daemon::new(layout, DAEMON);
    daemon.start(&bin.join("kwok"), &arguments, path)?;
    let node = layout.path("node.yaml");
    fs::write(&node, include_str!("simulated-node.yaml"))?;
    if !kubectl(layout, bin, &["apply", "--server-side", "-f", &node.display().to_string()]) {
        bail!("failed to apply the simulated node");
    }
    wait("the simulated node", Duration::from_secs(30), &[daemon], || {
        kubectl(layout, bin, &["wait", "--for=condition=Ready", "node/simulated", "--timeout=1s"])
    })
}
