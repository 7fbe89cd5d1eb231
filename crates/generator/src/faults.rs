//! The table of faults, and those of them that the options select and that the workload and the cluster allow.

use crate::{
    NetworkMode, Workload,
    traffic::{Request, Traffic},
};
use soak_api::{
    spec::fault::{ClientBehavior, ConnectionFault},
    status::test_plan::LeftOut,
};

/// Fault of a generated soak.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    /// Name in `--faults`, and of its step.
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
    /// Time that each cycle needs for it with a healthy service, including the recovery and the samples after it.
    pub(crate) seconds: u64,
    needs: Need,
    pub(crate) action: Action,
}

/// Effect of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Connections(ConnectionFault),
    Clients(ClientBehavior),
    Outage,
    Restart,
    Kill,
    /// Measurements of how the pods start, stop and idle.
    Lifecycle,
}

/// Requirement of a fault. All but the first also need a load, which shows the recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Need {
    Nothing,
    /// A way to change the network of the pods.
    Network,
    Port,
    Http,
    /// A request that can be repeated without an effect.
    SafeRequest,
}

/// All faults, in the order of their steps in their phases. The burst is the first fault of clients, so that the others find the pools full.
static FAULTS: [Fault; 11] = [
    Fault {
        name: "stall",
        description: "The servers that the pods call don't respond, as when a database is overloaded.",
        seconds: 28,
        needs: Need::Network,
        action: Action::Connections(ConnectionFault::Stall),
    },
    Fault {
        name: "reset",
        description: "These servers reset all connections and refuse new ones, as during their restart.",
        seconds: 28,
        needs: Need::Network,
        action: Action::Connections(ConnectionFault::Reset),
    },
    Fault {
        name: "dead-connections",
        description: "Open connections go silent while new ones work, as after a failover.",
        seconds: 16,
        needs: Need::Network,
        action: Action::Connections(ConnectionFault::Dead),
    },
    Fault {
        name: "outage",
        description: "Each of these servers refuses its connections alone, for long enough that the probes react.",
        seconds: 0,
        needs: Need::Network,
        action: Action::Outage,
    },
    Fault {
        name: "burst",
        description: "Each pod gets 100 requests at once, as from retries after an outage.",
        seconds: 12,
        needs: Need::SafeRequest,
        action: Action::Clients(ClientBehavior::Burst),
    },
    Fault {
        name: "abort",
        description: "300 clients of each pod leave before they have their response.",
        seconds: 16,
        needs: Need::SafeRequest,
        action: Action::Clients(ClientBehavior::Abort),
    },
    Fault {
        name: "connect-and-close",
        description: "300 clients of each pod connect and close without a byte, as TCP probes do.",
        seconds: 14,
        needs: Need::Port,
        action: Action::Clients(ClientBehavior::ConnectAndClose),
    },
    Fault {
        name: "unknown-paths",
        description: "Each pod gets 500 requests for paths that don't exist, as from a crawler.",
        seconds: 16,
        needs: Need::Http,
        action: Action::Clients(ClientBehavior::UnknownPaths),
    },
    Fault {
        name: "restart",
        description: "Replaces all pods, as a release does.",
        seconds: 0,
        needs: Need::Nothing,
        action: Action::Restart,
    },
    Fault {
        name: "kill",
        description: "Deletes as many pods as the disruption budget allows, as the drain of a node does, and measures the recovery.",
        seconds: 0,
        needs: Need::Nothing,
        action: Action::Kill,
    },
    Fault {
        name: "lifecycle",
        description: "Warns about a slow start, an ignored SIGTERM, a short keep-alive, a heap above the memory limit, and files that pile up.",
        seconds: 0,
        needs: Need::Nothing,
        action: Action::Lifecycle,
    },
];

pub(crate) const ADD_LOAD: &str = "give the test a load, with --port and --path or with a script";
const ENABLE_HELPERS: &str =
    "ask an administrator to install the operator with the chart values nodeHelper.enabled and rbac.testAccounts";

impl Fault {
    pub(crate) const fn is_network(&self) -> bool {
        matches!(self.action, Action::Connections(_))
    }

    /// Returns whether its clients send one of the requests of the load.
    pub(crate) fn sends_request(&self) -> bool {
        self.needs == Need::SafeRequest
    }

    /// Returns why the fault is impossible. `traffic` is the reason if the workload has no port for a load.
    fn find_obstacle(&self, workload: &Workload, traffic: Result<&Traffic, &str>) -> Option<LeftOut> {
        let obstacle =
            |reason: &str, fix: &str| Some(LeftOut { reason: reason.into(), fix: fix.into(), ..LeftOut::default() });
        let has_script = workload.script.is_some();
        match (self.needs, traffic) {
            (Need::Nothing, _) => None,
            (_, Err(_)) if !has_script => obstacle("no load could show a recovery", ADD_LOAD),
            (Need::Network, _) => match &workload.network_mode {
                NetworkMode::Impossible(reason) if workload.uses_host_network() => {
                    obstacle(reason, "test a copy without hostNetwork")
                }
                NetworkMode::Impossible(reason) => {
                    obstacle(reason, ENABLE_HELPERS).map(|it| LeftOut { is_denied: true, ..it })
                }
                NetworkMode::EphemeralContainer | NetworkMode::Node => None,
            },
            (_, Err(cause)) => obstacle(cause, "give the pods a Service, and choose its port with --port"),
            (Need::SafeRequest, Ok(traffic)) if !traffic.has_safe_request() => {
                obstacle("the load has no request with GET or HEAD", "add one with --path")
            }
            (Need::Port, _) | (_, Ok(Traffic { request: Request::Http { .. }, .. })) => None,
            (Need::SafeRequest, Ok(Traffic { request: Request::Grpc { .. }, .. })) if !has_script => None,
            _ => obstacle(
                "the port is not known to speak HTTP, as --path would say",
                "if it does, name a path with --path",
            ),
        }
    }
}

/// Returns the faults that a name stands for.
pub(crate) fn find(name: &str) -> Result<Vec<&'static Fault>, String> {
    let found: Vec<&Fault> = FAULTS.iter().filter(|fault| name == "all" || fault.name == name).collect();
    if found.is_empty() {
        return Err(format!("`{name}` must be all, or one of {}", names(&Vec::from_iter(&FAULTS))));
    }
    Ok(found)
}

/// Returns the faults that the items of `--faults` select, in the order of the table.
pub(crate) fn select(items: &[impl AsRef<str>]) -> Result<Vec<&'static Fault>, String> {
    let mut selected = Vec::new();
    for item in split(items) {
        let named = find(item.trim_start_matches('-')).map_err(|problem| format!("--faults: {problem}"))?;
        selected.retain(|fault| !named.contains(fault));
        if !item.starts_with('-') {
            selected.extend(named);
        }
    }
    if selected.is_empty() {
        return Err("--faults: must select a fault; to leave one out, start with all, as in all,-burst".into());
    }
    Ok(FAULTS.iter().filter(|fault| selected.contains(fault)).collect())
}

/// Returns the single names. An item of `spec.test.faults` can be a list too, as on the command line.
pub(crate) fn split(items: &[impl AsRef<str>]) -> impl Iterator<Item = &str> {
    items.iter().flat_map(|item| item.as_ref().split(',')).map(str::trim)
}

pub(crate) fn names(faults: &[&Fault]) -> String {
    faults.iter().map(|fault| fault.name).collect::<Vec<_>>().join(", ")
}

/// Returns a part that needs the inspector.
pub(crate) fn without_inspector(part: &str, obstacle: &str) -> LeftOut {
    let fix = "ask an administrator to allow ephemeral containers, as the chart value rbac.testAccounts does".into();
    LeftOut { part: part.into(), reason: obstacle.into(), fix, is_denied: true }
}

/// Faults of a soak.
pub(crate) struct Faults {
    /// Faults of each cycle. The others replace pods, so they come once, at the end.
    pub(crate) repeated: Vec<&'static Fault>,
    /// Outage of each dependency, which only the first cycle has.
    pub(crate) outage: Option<&'static Fault>,
    pub(crate) restart: Option<&'static Fault>,
    pub(crate) kill: Option<&'static Fault>,
    pub(crate) lifecycle: Option<&'static Fault>,
    /// Selected faults that the soak can't have, and what the others can't show.
    pub(crate) omitted: Vec<LeftOut>,
}

impl Faults {
    /// Keeps the selected faults that are possible. `traffic` is the reason if the workload has no port for a load.
    pub(crate) fn new(selection: &[&'static Fault], workload: &Workload, traffic: Result<&Traffic, &str>) -> Self {
        let mut faults = Self {
            repeated: Vec::new(),
            outage: None,
            restart: None,
            kill: None,
            lifecycle: None,
            omitted: Vec::new(),
        };
        let mut obstacles: Vec<(LeftOut, Vec<&Fault>)> = Vec::new();
        for &fault in selection {
            match (fault.find_obstacle(workload, traffic), fault.action) {
                (None, Action::Restart) => faults.restart = workload.can_restart().then_some(fault),
                (None, Action::Outage) => faults.outage = Some(fault),
                (None, Action::Kill) => faults.kill = Some(fault),
                (None, Action::Lifecycle) => faults.lifecycle = Some(fault),
                (None, _) => faults.repeated.push(fault),
                (Some(obstacle), _) => match obstacles.iter_mut().find(|(known, _)| *known == obstacle) {
                    Some((_, group)) => group.push(fault),
                    None => obstacles.push((obstacle, vec![fault])),
                },
            }
        }
        for (obstacle, group) in obstacles {
            let noun = if group.len() == 1 { "fault" } else { "faults" };
            faults.omitted.push(LeftOut { part: format!("the {noun} {}", names(&group)), ..obstacle });
        }
        if faults.scout().is_none() {
            faults.leave_out_outage("only stall and reset find the dependencies", "add stall to --faults");
        }
        if let Some(obstacle) = workload.inspection_obstacle.as_ref().filter(|_| !faults.repeated.is_empty()) {
            faults.omitted.push(without_inspector("what faults leave behind", obstacle));
        }
        if faults.lifecycle.is_some()
            && let Some(obstacle) = &workload.inspection_obstacle
        {
            faults.omitted.push(without_inspector("how the pods start, stop and idle", obstacle));
        }
        // The other clients wait for a response, which shows whether they have passed the proxy.
        let is_silent =
            |it: &&Fault| matches!(it.action, Action::Clients(ClientBehavior::Abort | ClientBehavior::ConnectAndClose));
        let silent: Vec<&Fault> = faults.repeated.iter().copied().filter(is_silent).collect();
        if let Some(proxy) = workload.proxy.as_ref().filter(|_| !silent.is_empty()) {
            faults.omitted.push(LeftOut {
                part: format!("whether the clients of {} reach the application", names(&silent)),
                reason: format!("the proxy {proxy} accepts them"),
                fix: "test a copy of the workload outside of the mesh".into(),
                is_denied: false,
            });
        }
        faults
    }

    /// Returns the fault that finds the dependencies for the outages. Dead connections would miss those with short connections.
    pub(crate) fn scout(&self) -> Option<&'static Fault> {
        self.network().into_iter().find(|fault| fault.action != Action::Connections(ConnectionFault::Dead))
    }

    /// Leaves out the fault `kill`, because no drain could delete a pod either.
    pub(crate) fn leave_out_kill(&mut self, reason: String) {
        if let Some(fault) = self.kill.take() {
            let fix = "let the budget allow one pod, or name the fault, as in --faults all,kill".into();
            self.omitted.push(LeftOut { part: format!("the fault {}", fault.name), reason, fix, is_denied: false });
        }
    }

    pub(crate) fn leave_out_outage(&mut self, reason: &str, fix: &str) {
        if let Some(fault) = self.outage.take() {
            let part = format!("the fault {}", fault.name);
            self.omitted.push(LeftOut { part, reason: reason.into(), fix: fix.into(), is_denied: false });
        }
    }

    /// Returns the burst, if it occurs once more before the restart. The faults of the network have emptied the pools by then.
    pub(crate) fn refill(&self) -> Option<&'static Fault> {
        let burst = self.repeated.iter().copied().find(|it| it.action == Action::Clients(ClientBehavior::Burst));
        self.lifecycle.and(self.restart).and(burst)
    }

    pub(crate) const fn replaces_pods(&self) -> bool {
        self.restart.is_some() || self.kill.is_some()
    }

    pub(crate) fn clients(&self) -> Vec<&'static Fault> {
        self.repeated.iter().copied().filter(|fault| !fault.is_network()).collect()
    }

    pub(crate) fn network(&self) -> Vec<&'static Fault> {
        self.repeated.iter().copied().filter(|fault| fault.is_network()).collect()
    }

    /// Returns all faults in the order in which they first occur.
    pub(crate) fn in_order(&self) -> Vec<&'static Fault> {
        self.clients()
            .into_iter()
            .chain(self.network())
            .chain(self.outage)
            .chain(self.restart)
            .chain(self.kill)
            .collect()
    }
}
