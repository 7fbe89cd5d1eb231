//! Actions that block traffic with routes. The routes belong to the pod, so they remain after a restart of its container.

use std::{fs::File, io, net::IpAddr};

use clap::Args;

use super::{Action, ActionState, NodeTask};
use crate::node::{
    dns, effect,
    network::{open_pod_network, run_in_network},
    partition::{self, Blockade},
    prefix::{Prefix, routes},
    process_scope::ProcessScope,
    resolv,
};

#[derive(Clone, Debug, PartialEq, Args)]
pub struct Cut {
    /// Address or CIDR range to block.
    #[arg(long = "address")]
    addresses: Vec<Prefix>,
    /// Whether to block all addresses.
    #[arg(long, conflicts_with = "addresses")]
    all: bool,
    /// Address or CIDR range that is not blocked.
    #[arg(long)]
    except: Vec<Prefix>,
}

impl Cut {
    fn blockade(&self) -> Blockade {
        Blockade { routes: routes(&self.addresses, self.all, &self.except), port: None }
    }
}

impl Action for Cut {
    fn inject(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        if !self.addresses.is_empty()
            && let Some(server) = name_servers(task).unwrap_or_default().first().copied()
            && let Some(network) = open_pod_network(task.proc, task.pod)?
        {
            let ranges = self.addresses.clone();
            run_in_network(network, async move || effect::check_services_are_routed(&ranges, server).await)?;
        }
        add_routes(task, self.blockade())
    }

    fn verify(&self, task: &NodeTask<'_>) -> io::Result<()> {
        let blockade = self.blockade();
        run_in_network(require_network(task)?, async move || effect::check_addresses_are_silent(&blockade).await)
    }

    fn is_active(&self, task: &NodeTask<'_>) -> io::Result<bool> {
        has_routes(task, self.blockade())
    }

    fn revert(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        remove_routes(task)
    }

    fn scope<'a>(&self, task: &'a NodeTask<'_>) -> ProcessScope<'a> {
        ProcessScope::Pod(task.pod)
    }
}

#[derive(Clone, Debug, PartialEq, Args)]
pub struct Dns {
    /// DNS server to block. Defaults to port 53 of all addresses.
    #[arg(long = "server")]
    servers: Vec<Prefix>,
}

impl Dns {
    fn blockade(&self) -> Blockade {
        if self.servers.is_empty() {
            // A network plugin can replace the address of the server before the packet is routed.
            return Blockade { routes: routes(&[], true, &[]), port: Some(dns::PORT) };
        }
        Blockade { routes: routes(&self.servers, false, &[]), port: None }
    }
}

impl Action for Dns {
    fn inject(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        add_routes(task, self.blockade())
    }

    fn verify(&self, task: &NodeTask<'_>) -> io::Result<()> {
        let servers = if self.servers.is_empty() {
            name_servers(task)?
        } else {
            self.servers.iter().filter_map(|server| server.first_host()).collect()
        };
        run_in_network(require_network(task)?, async move || effect::check_lookups_fail(&servers).await)
    }

    fn is_active(&self, task: &NodeTask<'_>) -> io::Result<bool> {
        has_routes(task, self.blockade())
    }

    fn revert(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        remove_routes(task)
    }

    fn scope<'a>(&self, task: &'a NodeTask<'_>) -> ProcessScope<'a> {
        ProcessScope::Pod(task.pod)
    }
}

fn require_network(task: &NodeTask<'_>) -> io::Result<File> {
    open_pod_network(task.proc, task.pod)?.ok_or_else(|| io::Error::other("the pod has no processes"))
}

/// Returns the DNS servers of the container.
fn name_servers(task: &NodeTask<'_>) -> io::Result<Vec<IpAddr>> {
    resolv::read_servers(task.proc, task.process_in_pod()?.ok_or_else(|| io::Error::other("the pod has no processes"))?)
}

fn add_routes(task: &NodeTask<'_>, blockade: Blockade) -> io::Result<ActionState> {
    let Some(network) = open_pod_network(task.proc, task.pod)? else { return Ok(ActionState::TargetMissing) };
    let table = partition::table_id(task.key);
    run_in_network(network, async move || {
        partition::create(table, &blockade).await?;
        if partition::read_state(table).await?.contains_all(&blockade) {
            return Ok(ActionState::Done(format!("routes: {}", blockade.routes.len())));
        }
        Err(io::Error::other("the kernel of the node lacks routing rules with several tables, or with ports"))
    })
}

fn has_routes(task: &NodeTask<'_>, blockade: Blockade) -> io::Result<bool> {
    let Some(network) = open_pod_network(task.proc, task.pod)? else { return Ok(false) };
    let table = partition::table_id(task.key);
    run_in_network(network, async move || Ok(partition::read_state(table).await?.contains_all(&blockade)))
}

fn remove_routes(task: &NodeTask<'_>) -> io::Result<ActionState> {
    let Some(network) = open_pod_network(task.proc, task.pod)? else { return Ok(ActionState::TargetMissing) };
    let table = partition::table_id(task.key);
    run_in_network(network, async move || {
        partition::remove(table).await?;
        if partition::read_state(table).await?.is_empty() {
            return Ok(ActionState::Done("all routes were removed".into()));
        }
        Err(io::Error::other("some routes still exist"))
    })
}
