//! Actions of the node helper: how to inject, check and revert each of them.

use std::{cell::RefCell, io, net::IpAddr, path::Path};

use chrono::{DateTime, Utc};
use clap::{Subcommand, ValueEnum};
use rustix::process::Signal;

use super::{
    background::Background,
    dns, effect,
    network::{open_pod_network, run_in_network},
    partition::{self, Blockade},
    prefix::{Prefix, routes},
    pressure::{Pressure, is_stressor},
    process_scope::{ProcessScope, list_processes, process_state, start_time, strip_runtime},
    resolv::{self, Resolver},
    shape::{self, Shape},
    signals,
};
use soak_api::status::injection::FaultFigures;

/// An action. The journal of an injection stores its command-line arguments.
#[derive(Clone, Debug, PartialEq, Subcommand)]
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
    /// Delay and drop the packets that the pod receives from its peers.
    Shape(Shape),
    /// Use CPU and memory within the limits of the container.
    Pressure(Pressure),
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
    /// Time at which the fault must end, even if the helper is frozen.
    pub(super) until: DateTime<Utc>,
    /// Thread of an action that needs one. Only the helper that has injected the fault has it.
    pub(super) background: RefCell<Option<Background>>,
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
            HelperAction::Shape(shape) => {
                let Some((network, pid)) = open_pod_network(self.proc, self.pod)?.zip(self.first_process()?) else {
                    return Ok(ActionState::TargetMissing);
                };
                let (shape, key, until) = (shape.clone(), self.key.to_owned(), self.until);
                let resolver = Resolver::read(self.proc, pid);
                let background = run_in_network(network, async move || shape.start(&key, &resolver, until).await)?;
                self.background.replace(Some(background));
                Ok(ActionState::Done("packets are queued".into()))
            }
            HelperAction::Pressure(pressure) => {
                let Some(pid) = self.first_process()? else { return Ok(ActionState::TargetMissing) };
                self.background.replace(Some(pressure.start(self.proc, pid, self.until)?));
                Ok(ActionState::Done("the stressor runs".into()))
            }
        }
    }

    /// Ends the thread of the action, and returns its figures.
    pub(super) fn stop_background(&self) -> io::Result<Option<FaultFigures>> {
        self.background.take().map(Background::stop).transpose()
    }

    /// Returns the process that the container runtime has started. The others are its descendants, or were started by `kubectl exec`.
    fn first_process(&self) -> io::Result<Option<u32>> {
        let mut pids = list_processes(self.proc, self.container())?;
        pids.retain(|pid| !is_stressor(self.proc, *pid));
        Ok(pids.into_iter().min_by_key(|pid| start_time(self.proc, *pid).unwrap_or(u64::MAX)))
    }

    fn has_queue(&self) -> io::Result<Option<bool>> {
        let key = self.key.to_owned();
        let network = open_pod_network(self.proc, self.pod)?;
        network.map(|network| run_in_network(network, async move || shape::is_active(&key))).transpose()
    }

    /// Checks from the network of the pod that the injected fault has an effect. Other faults check their effect when they are injected.
    ///
    /// # Errors
    ///
    /// Returns an error with the cause if traffic still flows.
    pub(super) fn verify(&self) -> io::Result<()> {
        let servers = match self.action {
            HelperAction::Pause | HelperAction::Signal { .. } | HelperAction::Shape(_) | HelperAction::Pressure(_) => {
                return Ok(());
            }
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
            HelperAction::Shape(_) => Ok(self.has_queue()? == Some(true)),
            HelperAction::Pressure(_) => Ok(self.background.borrow().as_ref().is_none_or(Background::is_running)),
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
            // Both end with the helper that has injected them.
            HelperAction::Shape(_) => match self.has_queue()? {
                None => Ok(ActionState::TargetMissing),
                Some(false) => Ok(ActionState::Done("the queue was removed".into())),
                Some(true) => Err(io::Error::other("the queue still exists")),
            },
            HelperAction::Pressure(_) => match list_processes(self.proc, self.container())?[..] {
                [] => Ok(ActionState::TargetMissing),
                ref pids if pids.iter().any(|pid| is_stressor(self.proc, *pid)) => {
                    Err(io::Error::other("the stressor still runs"))
                }
                _ => Ok(ActionState::Done("the stressor has ended".into())),
            },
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
            HelperAction::Pause | HelperAction::Signal { .. } | HelperAction::Pressure(_) => self.container(),
            HelperAction::Cut { .. } | HelperAction::Dns { .. } | HelperAction::Shape(_) => ProcessScope::Pod(self.pod),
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
            HelperAction::Pause | HelperAction::Signal { .. } | HelperAction::Shape(_) | HelperAction::Pressure(_) => {
                (routes(&[], false, &[]), None)
            }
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
