//! Network namespaces of real nodes, and the routes between them.

use std::{path::Path, process::Command};

use anyhow::Result;

use super::{
    layout::{Link, Node},
    node::run,
};

/// Hardware address of each bridge, from the range for local use.
const BRIDGE_ADDRESS: &str = "02:73:6f:61:6b:01";

/// Creates the network namespace of a node, its uplink, and the bridge with the address of the node.
pub fn create(node: Node<'_>) -> Result<()> {
    let (netns, address) = (node.netns(), node.address());
    let Link { outer, outer_address, inner, inner_address } = node.uplink();
    let outer_netns = (!node.is_first()).then(|| node.cluster.netns());
    let outside = |arguments: &[&str]| ip(outer_netns.as_deref(), arguments);
    let inside = |arguments: &[&str]| ip(Some(&netns), arguments);
    if !Path::new("/run/netns").join(&netns).exists() {
        ip(None, &["netns", "add", &netns])?;
    }
    if outside(&["link", "show", &outer]).is_err() {
        outside(&["link", "add", &outer, "type", "veth", "peer", "name", &inner, "netns", &netns])?;
    }
    outside(&["addr", "replace", &format!("{outer_address}/30"), "dev", &outer])?;
    outside(&["link", "set", &outer, "up"])?;
    inside(&["addr", "replace", &format!("{inner_address}/30"), "dev", &inner])?;
    inside(&["link", "set", "lo", "up"])?;
    inside(&["link", "set", &inner, "up"])?;
    inside(&["route", "replace", "default", "via", &outer_address])?;
    if inside(&["link", "show", "soakbr"]).is_err() {
        inside(&["link", "add", "soakbr", "type", "bridge"])?;
    }
    // A bridge otherwise takes the lowest address of its ports. When a pod changed it, the other pods would lose their gateway for seconds.
    inside(&["link", "set", "soakbr", "address", BRIDGE_ADDRESS])?;
    inside(&["addr", "replace", &format!("{address}/24"), "dev", "soakbr"])?;
    inside(&["link", "set", "soakbr", "up"])?;
    run(command(node, "sysctl").args([
        "-qw",
        "net.ipv4.ip_forward=1",
        // The bridge otherwise sends packets to a deleted pod for up to a minute, and a client without a timeout can wait for two.
        "net.ipv4.neigh.soakbr.base_reachable_time_ms=2000",
        "net.ipv4.neigh.soakbr.delay_first_probe_time=1",
    ]))?;
    // The host reaches pods and Services through the first node, which has the rules of kube-proxy.
    let ranges = if node.is_first() { vec![node.cluster.pods(), node.cluster.services()] } else { vec![node.pods()] };
    ranges.iter().try_for_each(|range| outside(&["route", "replace", range, "via", &inner_address, "dev", &outer]))
}

/// Drops all packets from and to a node without an error for the sender.
pub fn disconnect(node: Node<'_>) -> Result<()> {
    filter_uplink(node, "--insert")
}

/// Reverts [`disconnect`].
pub fn connect(node: Node<'_>) -> Result<()> {
    filter_uplink(node, "--delete")
}

fn filter_uplink(node: Node<'_>, action: &str) -> Result<()> {
    let device = node.uplink().inner;
    [["PREROUTING", "--in-interface"], ["POSTROUTING", "--out-interface"]].into_iter().try_for_each(|rule| {
        run(command(node, "iptables").args(["--table=mangle", action]).args(rule).args([&device, "--jump", "DROP"]))
    })
}

fn command(node: Node<'_>, program: &str) -> Command {
    let mut command = Command::new("nsenter");
    command.arg(format!("--net=/run/netns/{}", node.netns())).arg(program);
    command
}

fn ip(netns: Option<&str>, arguments: &[&str]) -> Result<()> {
    run(Command::new("ip").args(netns.iter().flat_map(|netns| ["-n", netns])).args(arguments))
}
