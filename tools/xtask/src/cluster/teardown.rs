//! Deletes a cluster with all of its processes, mounts, networks and cgroups, but nothing of other clusters.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};

use super::{
    control_plane,
    daemon::{Daemon, signal},
    layout::{Layout, Mode, Node},
    node, simulated,
};

/// Time that a daemon has to exit before it is killed.
const GRACE_PERIOD: Duration = Duration::from_secs(3);

/// Deletes a cluster.
///
/// # Errors
///
/// Returns an error with the names of resources that could not be deleted.
pub fn down(layout: &Layout) -> Result<()> {
    // The directories of the first node contain those of the others, so it is the last one.
    let nodes: Vec<Node<'_>> = layout.nodes().collect();
    for node in nodes.into_iter().rev() {
        stop_node(node, GRACE_PERIOD);
        Daemon::on(node, super::REGISTRY).stop(GRACE_PERIOD);
    }
    for name in [simulated::DAEMON].iter().chain(control_plane::DAEMONS.iter().rev()) {
        Daemon::new(layout, name).stop(GRACE_PERIOD);
    }
    if layout.mode == Mode::Node {
        unmount(layout);
        remove_network(layout);
        layout.nodes().for_each(remove_cgroups);
        let _ = fs::remove_dir_all(layout.run());
    }
    let remaining = remaining_resources(layout);
    if !remaining.is_empty() {
        bail!("failed to delete all resources of cluster {}:\n{}", layout.name, remaining.join("\n"));
    }
    fs::remove_dir_all(&layout.directory)?;
    Ok(())
}

/// Stops the daemons of a node, and kills its containers.
pub fn stop_node(node: Node<'_>, grace_period: Duration) {
    Daemon::on(node, "kubelet").stop(grace_period);
    Daemon::on(node, "kube-proxy").stop(grace_period);
    kill_containers(node);
    Daemon::on(node, "containerd").stop(grace_period);
}

/// Returns descriptions of all resources outside of the cluster's directory.
pub fn remaining_resources(layout: &Layout) -> Vec<String> {
    let mut remaining: Vec<String> = processes(&layout.directory, &layout.run())
        .into_iter()
        .map(|(pid, line)| format!("process {pid}: {line}"))
        .collect();
    remaining.extend(mounts(layout).into_iter().map(|mount| format!("mount {mount}")));
    if layout.mode != Mode::Node {
        return remaining;
    }
    let namespaces = layout.nodes().map(Node::netns).filter(|name| Path::new("/run/netns").join(name).exists());
    if Path::new("/sys/class/net").join(layout.link().0).exists() {
        remaining.push(format!("link {}", layout.link().0));
    }
    remaining.extend(namespaces.chain(pod_namespaces(layout)).map(|name| format!("network namespace {name}")));
    let groups = node::cgroups().unwrap_or_default();
    remaining.extend(
        groups
            .iter()
            .flat_map(|root| layout.nodes().map(|node| root.join(node.netns())))
            .filter(|group| group.exists())
            .map(|group| format!("cgroup {}", group.display())),
    );
    remaining
}

/// Kills all containers and their shims. They are found by the node's cgroup and their paths.
fn kill_containers(node: Node<'_>) {
    let end = Instant::now() + Duration::from_secs(10);
    while Instant::now() < end {
        let mut found = false;
        for group in node::cgroups().unwrap_or_default() {
            for pid in pids_in_cgroup(&group.join(node.netns())) {
                signal(pid, "-KILL");
                found = true;
            }
        }
        for (pid, line) in processes(&node.directory(), &node.run()) {
            if line.contains("containerd-shim") {
                signal(pid, "-KILL");
                found = true;
            }
        }
        if !found {
            return;
        }
        thread::sleep(Duration::from_millis(50));
    }
}

fn pids_in_cgroup(group: &Path) -> Vec<u32> {
    let mut pids: Vec<u32> = fs::read_to_string(group.join("cgroup.procs"))
        .unwrap_or_default()
        .lines()
        .filter_map(|line| line.parse().ok())
        .collect();
    for entry in fs::read_dir(group).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|type_| type_.is_dir()) {
            pids.extend(pids_in_cgroup(&entry.path()));
        }
    }
    pids
}

/// Returns the processes of a cluster or a node. Their command lines contain one of its directories.
fn processes(directory: &Path, run: &Path) -> Vec<(u32, String)> {
    let directories = [format!("{}/", directory.display()), format!("{}/", run.display())];
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Ok(pid) = entry.file_name().to_string_lossy().parse::<u32>() else { continue };
        let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default().replace('\0', " ");
        let program = line.split(' ').next().unwrap_or_default();
        // Ignore other programs, such as a pager that shows a log.
        let is_component = program.contains("containerd-shim") || program.contains("/soak-operator/bin/");
        if is_component && directories.iter().any(|directory| line.contains(directory.as_str())) {
            found.push((pid, line.chars().take(120).collect()));
        }
    }
    found
}

fn mounts(layout: &Layout) -> Vec<String> {
    let directories = [format!("{}/", layout.directory.display()), format!("{}/", layout.run().display())];
    let text = fs::read_to_string("/proc/mounts").unwrap_or_default();
    let mut mounts: Vec<String> = text
        .lines()
        .filter_map(|line| line.split(' ').nth(1))
        .filter(|path| directories.iter().any(|directory| path.starts_with(directory.as_str())))
        .map(str::to_owned)
        .collect();
    // Unmount nested mounts first.
    mounts.sort_by(|a, b| b.cmp(a));
    mounts
}

fn unmount(layout: &Layout) {
    for _ in 0..3 {
        for path in mounts(layout) {
            run("umount", &["-l", &path]);
        }
    }
}

/// Returns the network namespaces of pods, which have an address in the cluster's range.
pub fn pod_namespaces(layout: &Layout) -> Vec<String> {
    let prefix = layout.node_address().trim_end_matches("0.1").to_owned();
    let mut names = Vec::new();
    for entry in fs::read_dir("/run/netns").into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with("cni-") {
            continue;
        }
        let output =
            Command::new("ip").args(["-n", &name, "-4", "-o", "addr", "show", "eth0"]).stderr(Stdio::null()).output();
        if output.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains(&format!("inet {prefix}"))) {
            names.push(name);
        }
    }
    names
}

fn remove_network(layout: &Layout) {
    for name in pod_namespaces(layout) {
        run("ip", &["netns", "del", &name]);
    }
    // This also deletes the bridge and packet filter in the namespace, and the routes through the link.
    run("ip", &["link", "del", &layout.link().0]);
    for node in layout.nodes() {
        run("ip", &["netns", "del", &node.netns()]);
    }
}

fn remove_cgroups(node: Node<'_>) {
    let end = Instant::now() + Duration::from_secs(3);
    for root in node::cgroups().unwrap_or_default() {
        let group = root.join(node.netns());
        while group.exists() && Instant::now() < end {
            remove_tree(&group);
            if group.exists() {
                thread::sleep(Duration::from_millis(50));
            }
        }
    }
}

/// Removes a cgroup with its children. Files in cgroups can't be deleted, only directories.
fn remove_tree(group: &Path) {
    for entry in fs::read_dir(group).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|type_| type_.is_dir()) {
            remove_tree(&entry.path());
        }
    }
    let _ = fs::remove_dir(group);
}

/// Runs a program without output. Ignores errors, because [`remaining_resources`] finds everything that remains.
fn run(program: &str, arguments: &[&str]) {
    let _ =
        Command::new(program).args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
}
