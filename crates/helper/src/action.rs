//! Actions of the node helper: how to inject, check and revert each of them.

use std::{io, net::IpAddr, path::Path};

use clap::{Subcommand, ValueEnum};
use rustix::process::Signal;

use super::{
    dns, effect,
    network::{open_pod_network, run_in_network},
    partition::{self, Blockade},
    prefix::{Prefix, routes},
    process_scope::{ProcessScope, list_processes, process_state, strip_runtime},
    resolv, signals,
};

/// An action. The journal of an injection stores its command-line arguments.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum HelperAction {
    /// Pause all processes of the container.
    Pause,
    /// Send a signal to all processes of the container.
    Signal {
        /// Signal to send.
        #[arg(value_enum, ignore_case = true)]
        name: SignalName,
    },
    /// Block the traffic of the pod to some addresses.
    Cut {
        /// Address or CIDR range to block.
        #[arg(long = "address")]
        addresses: Vec<Prefix>,
        /// Whether to block all addresses.
        #[arg(long, conflicts_with = "addresses")]
        all: bool,
        /// Address or CIDR range that is not blocked.
        #[arg(long)]
        except: Vec<Prefix>,
    },
    /// Block the traffic of the pod to its DNS servers.
    Dns {
        /// DNS server to block. Defaults to port 53 of all addresses.
        #[arg(long = "server")]
        servers: Vec<Prefix>,
    },
}

/// Signals that a process receives once. To stop processes, use [`HelperAction::Pause`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SignalName {
    Kill,
    Term,
    Int,
    Hup,
    Quit,
    Usr1,
    Usr2,
}

impl SignalName {
    const fn signal(self) -> Signal {
        match self {
            Self::Kill => Signal::KILL,
            Self::Term => Signal::TERM,
            Self::Int => Signal::INT,
            Self::Hup => Signal::HUP,
            Self::Quit => Signal::QUIT,
            Self::Usr1 => Signal::USR1,
            Self::Usr2 => Signal::USR2,
        }
    }
}

/// An action and its target.
pub(super) struct NodeTask<'a> {
    pub(super) proc: &'a Path,
    pub(super) pod: &'a str,
    pub(super) container: &'a str,
    pub(super) key: &'a str,
    pub(super) action: &'a HelperAction,
}

/// Result of an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ActionState {
    /// Completed, with a message.
    Done(String),
    /// The target has no processes.
    TargetMissing,
}

impl NodeTask<'_> {
    fn container(&self) -> ProcessScope<'_> {
        ProcessScope::Container(self.pod, strip_runtime(self.container))
    }

    /// Returns whether there is nothing to revert.
    pub(super) const fn is_one_shot(&self) -> bool {
        matches!(self.action, HelperAction::Signal { .. })
    }

    /// Injects the fault. Idempotent, except for signals.
    ///
    /// # Errors
    ///
    /// Returns an error if a change fails. The fault may exist in part then.
    pub(super) fn inject(&self) -> io::Result<ActionState> {
        match self.action {
            HelperAction::Pause => Ok(match signals::stop(self.proc, self.container())? {
                0 => ActionState::TargetMissing,
                count => ActionState::Done(format!("paused processes: {count}")),
            }),
            HelperAction::Signal { name } => {
                Ok(match signals::signal_all(self.proc, self.container(), name.signal())? {
                    0 => ActionState::TargetMissing,
                    count => ActionState::Done(format!("signaled processes: {count}")),
                })
            }
            HelperAction::Cut { .. } | HelperAction::Dns { .. } => {
                let Some(network) = open_pod_network(self.proc, self.pod)? else {
                    return Ok(ActionState::TargetMissing);
                };
                let (blockade, table) = (self.blockade(), partition::table_id(self.key));
                let count = blockade.routes.len();
                let ranges =
                    if let HelperAction::Cut { addresses, .. } = self.action { addresses.clone() } else { Vec::new() };
                let dns_server = self.dns_servers().unwrap_or_default().first().copied().filter(|_| !ranges.is_empty());
                run_in_network(network, async move || {
                    if let Some(server) = dns_server {
                        effect::check_services_are_routed(&ranges, server).await?;
                    }
                    partition::create(table, &blockade).await?;
                    if partition::read_state(table).await?.contains_all(&blockade) {
                        return Ok(());
                    }
                    Err(io::Error::other(
                        "the kernel did not store the routing rules; the node needs Linux 4.17 or later",
                    ))
                })?;
                Ok(ActionState::Done(format!("routes: {count}")))
            }
        }
    }

    /// Checks from the network of the pod that the injected fault has an effect. Other faults check their effect when they are injected.
    ///
    /// # Errors
    ///
    /// Returns an error with the cause if traffic still flows.
    pub(super) fn verify(&self) -> io::Result<()> {
        let servers = match self.action {
            HelperAction::Pause | HelperAction::Signal { .. } => return Ok(()),
            HelperAction::Cut { .. } => None,
            HelperAction::Dns { .. } => Some(self.dns_servers()?),
        };
        let network =
            open_pod_network(self.proc, self.pod)?.ok_or_else(|| io::Error::other("the pod has no processes"))?;
        let blockade = self.blockade();
        run_in_network(network, async move || match servers {
            Some(servers) => effect::check_lookups_fail(&servers).await,
            None => effect::check_addresses_are_silent(&blockade).await,
        })
    }

    /// Returns whether the fault is active.
    pub(super) fn is_active(&self) -> io::Result<bool> {
        match self.action {
            HelperAction::Pause => {
                // Probes and `kubectl exec` start processes that run during the fault.
                Ok(matches!(signals::count_stopped_and_running(self.proc, self.container())?, (1.., _)))
            }
            HelperAction::Signal { .. } => Ok(false),
            HelperAction::Cut { .. } | HelperAction::Dns { .. } => {
                let Some(network) = open_pod_network(self.proc, self.pod)? else { return Ok(false) };
                // The routes belong to the pod, so they remain after a restart of the container.
                let (blockade, table) = (self.blockade(), partition::table_id(self.key));
                run_in_network(network, async move || Ok(partition::read_state(table).await?.contains_all(&blockade)))
            }
        }
    }

    /// Reverts the fault and confirms the result. Succeeds also if the fault was never injected.
    ///
    /// # Errors
    ///
    /// Returns an error if a change fails. Parts of the fault may be left then.
    pub(super) fn revert(&self) -> io::Result<ActionState> {
        match self.action {
            HelperAction::Pause => Ok(match signals::resume(self.proc, self.container())? {
                0 => ActionState::TargetMissing,
                count => ActionState::Done(format!("resumed processes: {count}")),
            }),
            HelperAction::Signal { .. } => Ok(ActionState::Done("nothing to revert".into())),
            HelperAction::Cut { .. } | HelperAction::Dns { .. } => {
                let Some(network) = open_pod_network(self.proc, self.pod)? else {
                    return Ok(ActionState::TargetMissing);
                };
                let table = partition::table_id(self.key);
                run_in_network(network, async move || {
                    partition::remove(table).await?;
                    if partition::read_state(table).await?.is_empty() {
                        return Ok(ActionState::Done("all routes were removed".into()));
                    }
                    Err(io::Error::other("some routes still exist"))
                })
            }
        }
    }

    /// Returns the live processes of the container, or of the pod if the fault changes its network.
    pub(super) fn processes(&self) -> io::Result<Vec<u32>> {
        let scope = match self.action {
            HelperAction::Pause | HelperAction::Signal { .. } => self.container(),
            HelperAction::Cut { .. } | HelperAction::Dns { .. } => ProcessScope::Pod(self.pod),
        };
        let mut pids = list_processes(self.proc, scope)?;
        pids.retain(|pid| process_state(self.proc, *pid).is_some_and(|state| !signals::has_ended(state)));
        Ok(pids)
    }

    /// Returns whether a process runs although the fault pauses its container.
    pub(super) fn escapes_pause(&self, pid: u32) -> bool {
        *self.action == HelperAction::Pause && process_state(self.proc, pid).is_some_and(|it| !signals::is_stopped(it))
    }

    /// Returns the traffic that the fault blocks.
    fn blockade(&self) -> Blockade {
        let (routes, port) = match self.action {
            HelperAction::Cut { addresses, all, except } => (routes(addresses, *all, except), None),
            // A network plugin can replace the address of the server before the packet is routed.
            HelperAction::Dns { servers } if servers.is_empty() => (routes(&[], true, &[]), Some(dns::PORT)),
            HelperAction::Dns { servers } => (routes(servers, false, &[]), None),
            HelperAction::Pause | HelperAction::Signal { .. } => (routes(&[], false, &[]), None),
        };
        Blockade { routes, port }
    }

    /// Returns the DNS servers that the fault names, or else those of the container.
    fn dns_servers(&self) -> io::Result<Vec<IpAddr>> {
        if let HelperAction::Dns { servers } = self.action
            && !servers.is_empty()
        {
            return Ok(servers.iter().filter_map(|server| server.first_host()).collect());
        }
        let pid = list_processes(self.proc, self.container())?.first().copied();
        resolv::read_servers(self.proc, pid.ok_or_else(|| io::Error::other("the container has no processes"))?)
    }
}
