//! Faults that `--faults` selects, and those of them that the workload and the cluster allow.

use std::{collections::BTreeSet, str::FromStr};

use serde::Serialize;
use strum::VariantArray;

use super::{
    Workload,
    inspection::NetworkMode,
    traffic::{Request, Traffic},
};

/// Fault of a generated soak, in the order of its steps in their phases. The burst is the first fault of clients, so that the others find the
/// pools full.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, strum::Display, strum::EnumString, VariantArray,
)]
#[strum(serialize_all = "kebab-case")]
#[serde(rename_all = "kebab-case")]
pub(super) enum Fault {
    Stall,
    Reset,
    DeadConnections,
    Burst,
    Abort,
    ConnectAndClose,
    UnknownPaths,
    Restart,
    Kill,
}

impl Fault {
    pub(super) const fn is_network(self) -> bool {
        matches!(self, Self::Stall | Self::Reset | Self::DeadConnections)
    }

    /// Returns whether each cycle has the fault. The others replace pods, so they come once, at the end.
    const fn is_repeated(self) -> bool {
        !matches!(self, Self::Restart | Self::Kill)
    }

    /// Returns the seconds that the fault takes for a healthy service, with its recovery and the samples after it.
    pub(super) const fn seconds(self) -> u64 {
        match self {
            Self::Stall | Self::Reset => 28,
            Self::DeadConnections | Self::Abort | Self::UnknownPaths => 16,
            Self::ConnectAndClose => 14,
            Self::Burst => 12,
            Self::Restart | Self::Kill => 0,
        }
    }
}

/// Value of `--faults`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection(BTreeSet<Fault>);

impl Selection {
    pub(super) const NONE: Self = Self(BTreeSet::new());

    pub(super) fn all() -> Self {
        Self(Fault::VARIANTS.iter().copied().collect())
    }
}

impl Default for Selection {
    fn default() -> Self {
        Self([Fault::Restart, Fault::Kill].into())
    }
}

impl FromStr for Selection {
    type Err = String;

    fn from_str(list: &str) -> Result<Self, String> {
        let mut selected = BTreeSet::new();
        for item in list.split(',').map(str::trim) {
            let (name, is_removed) = item.strip_prefix('-').map_or((item, false), |name| (name, true));
            let faults = if name == "all" {
                Fault::VARIANTS.to_vec()
            } else {
                vec![name.parse().map_err(|_| format!("`{name}` must be all, or one of {}", names(Fault::VARIANTS)))?]
            };
            if is_removed {
                selected.retain(|fault| !faults.contains(fault));
            } else {
                selected.extend(faults);
            }
        }
        if selected.is_empty() {
            return Err("must select a fault; to leave one out, start with all, as in all,-burst".into());
        }
        Ok(Self(selected))
    }
}

pub(super) fn names(faults: &[Fault]) -> String {
    faults.iter().map(Fault::to_string).collect::<Vec<_>>().join(", ")
}

/// Faults of a soak.
pub(super) struct Faults {
    /// Faults of each cycle.
    pub(super) repeated: Vec<Fault>,
    pub(super) restarts: bool,
    pub(super) kills: bool,
    /// Selected faults that the soak can't have, with the reason, as in `stall, reset, because ...`.
    pub(super) omitted: Vec<String>,
}

impl Faults {
    /// Keeps the selected faults that are possible. `traffic` is the reason if the workload has no port for a load.
    pub(super) fn new(
        selection: &Selection,
        workload: &Workload,
        traffic: Result<&Traffic, &str>,
        has_script: bool,
    ) -> Self {
        let mut repeated = Vec::new();
        let mut obstacles: Vec<(String, Vec<Fault>)> = Vec::new();
        for fault in selection.0.iter().copied().filter(|fault| fault.is_repeated()) {
            let Some(obstacle) = find_obstacle(fault, workload, traffic, has_script) else {
                repeated.push(fault);
                continue;
            };
            match obstacles.iter_mut().find(|(known, _)| *known == obstacle) {
                Some((_, faults)) => faults.push(fault),
                None => obstacles.push((obstacle, vec![fault])),
            }
        }
        let describe = |(obstacle, faults): &(String, Vec<Fault>)| {
            format!("the {} {} (because {obstacle})", if faults.len() == 1 { "fault" } else { "faults" }, names(faults))
        };
        let mut omitted: Vec<String> = obstacles.iter().map(describe).collect();
        if let Some(obstacle) = &workload.inspection_obstacle
            && !repeated.is_empty()
        {
            omitted.push(format!("what faults leave behind (because {obstacle})"));
        }
        // The other clients wait for a response, which shows whether they have passed the proxy.
        let silent: Vec<Fault> =
            repeated.iter().copied().filter(|it| matches!(it, Fault::Abort | Fault::ConnectAndClose)).collect();
        if let Some(proxy) = &workload.proxy
            && !silent.is_empty()
        {
            let faults = names(&silent);
            omitted.push(format!(
                "whether the clients of {faults} reach the application (because the proxy {proxy} accepts them)"
            ));
        }
        Self {
            repeated,
            restarts: selection.0.contains(&Fault::Restart) && workload.can_restart(),
            kills: selection.0.contains(&Fault::Kill),
            omitted,
        }
    }

    pub(super) const fn replaces_pods(&self) -> bool {
        self.restarts || self.kills
    }

    pub(super) fn clients(&self) -> Vec<Fault> {
        self.repeated.iter().copied().filter(|fault| !fault.is_network()).collect()
    }

    pub(super) fn network(&self) -> Vec<Fault> {
        self.repeated.iter().copied().filter(|fault| fault.is_network()).collect()
    }
}

fn find_obstacle(
    fault: Fault,
    workload: &Workload,
    traffic: Result<&Traffic, &str>,
    has_script: bool,
) -> Option<String> {
    if traffic.is_err() && !has_script {
        return Some("no load could show a recovery".into());
    }
    if fault.is_network() {
        let NetworkMode::Impossible(obstacle) = &workload.network_mode else { return None };
        return Some(obstacle.clone());
    }
    if matches!(fault, Fault::Abort | Fault::Burst) && traffic.is_ok_and(|traffic| !traffic.has_safe_request()) {
        return Some("the load has no request with GET or HEAD".into());
    }
    match (traffic.map(|traffic| &traffic.request), fault) {
        (Err(cause), _) => Some(cause.to_owned()),
        (Ok(Request::Http { .. }), _) | (Ok(_), Fault::ConnectAndClose) => None,
        (Ok(Request::Grpc { .. }), Fault::Abort | Fault::Burst) if !has_script => None,
        (Ok(_), _) => Some("the port is not known to speak HTTP, as --path would say".into()),
    }
}
