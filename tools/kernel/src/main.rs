//! Runs the real helper against processes in cgroups and network namespaces. `cargo xtask test kernel` starts this program in a virtual
//! machine without a network device.
//!
//! This crate may use the arguments and the output of the helper. Each scenario takes its evidence from the kernel.

mod helper;
mod network;
mod peer;
mod pod;
mod resources;

use std::{
    fs,
    os::unix::process::parent_id,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use serde_json::json;

use helper::Mode::{Ephemeral, Node};
use pod::Pod;

/// Time limit for anything that must happen. An emulated processor is slow.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Test with a new pod. It returns what it has measured.
type Scenario = fn(&Pod) -> Result<String>;

const SCENARIOS: [(&str, Scenario); 21] = [
    ("inspector-memory", resources::inspector_counts_shared_pages_once),
    ("inspector-cpu", resources::inspector_sees_throttling),
    ("stress-cpu", resources::stress_uses_up_cpu_limit),
    ("stress-kills-stressor", resources::surviving_target_is_not_reported_as_killed),
    ("stress-kills-container", resources::kill_counts_after_cgroup_has_vanished),
    ("pause", resources::paused_container_uses_no_cpu),
    ("cut", network::cut),
    ("dns", network::dns),
    ("node-delay", |pod| network::delay(pod, Node)),
    ("node-loss", |pod| network::loss(pod, Node)),
    ("node-bandwidth", |pod| network::bandwidth(pod, Node)),
    ("node-stall", |pod| network::stall(pod, Node)),
    ("node-reset", |pod| network::reset(pod, Node)),
    ("node-dead", |pod| network::dead(pod, Node)),
    ("node-idle", |pod| network::idle(pod, Node)),
    ("ephemeral-delay", |pod| network::delay(pod, Ephemeral)),
    ("ephemeral-loss", |pod| network::loss(pod, Ephemeral)),
    ("ephemeral-bandwidth", |pod| network::bandwidth(pod, Ephemeral)),
    ("ephemeral-stall", |pod| network::stall(pod, Ephemeral)),
    ("ephemeral-reset", |pod| network::reset(pod, Ephemeral)),
    ("ephemeral-dead", |pod| network::dead(pod, Ephemeral)),
];

fn main() -> Result<()> {
    ensure!(
        parent_id() == 1 && std::env::current_exe()?.parent() == Some(Path::new("/")),
        "this program changes the cgroups and the network of its machine; use cargo xtask test kernel"
    );
    let filter = std::env::args().nth(1).unwrap_or_default();
    peer::serve()?;
    let (mut executed, mut passed) = (0, 0);
    for (name, scenario) in SCENARIOS.into_iter().filter(|(name, _)| name.contains(&filter)) {
        executed += 1;
        match Pod::create(name).and_then(|pod| scenario(&pod)) {
            Ok(measured) => {
                passed += 1;
                println!("{name}: ok, {measured}");
            }
            Err(error) => println!("{name}: FAILED, {error:#}"),
        }
    }
    let figures = json!({
        "kernel": fs::read_to_string("/proc/sys/kernel/osrelease")?.trim(),
        "cgroupVersion": if Path::new(pod::CGROUPS).join("cgroup.controllers").exists() { 2 } else { 1 },
        "scenarios": executed,
        "scenariosPassed": passed,
    });
    println!("{figures}");
    Ok(())
}

fn wait_until(expected: &str, mut is_true: impl FnMut() -> Result<bool>) -> Result<()> {
    let started = Instant::now();
    while !is_true()? {
        ensure!(started.elapsed() < TIMEOUT, "timed out waiting until {expected}");
        thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}
