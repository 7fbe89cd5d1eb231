//! Arguments of an inspector, and the lines that it prints.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use soak_api::{
    checkpoint::{CallSample, CpuProfile, CpuSample, Reading, Resource, ResourceSeries, Runtime, Waits},
    findings::Lifecycle,
    spec::monitor::Gauges,
};

/// Maximum time between two series of a resource.
pub const MAX_SERIES_INTERVAL: Duration = Duration::from_mins(10);
/// Maximum length of a line in bytes.
pub const MAX_LINE_BYTES: usize = 16_000;

/// Task of an inspector.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// ID of the container, as in the status of its pod.
    pub container: String,
    /// Time between two samples.
    pub interval: Duration,
    /// Time after which the inspector exits.
    pub lifetime: Duration,
    pub memory_limit: Option<f64>,
    pub collections: Collections,
    /// Whether the pod shares the network of its node, so that its loopback is not private.
    pub has_host_network: bool,
    pub pprof_port: Option<u16>,
    pub gauges: Option<Gauges>,
    /// Parts of the names of sites that don't count.
    pub ignore: Vec<String>,
    /// Whether each sample needs the sites and the heap, so that the times before and after a fault can be compared.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub searches_residues: bool,
    /// Whether to take CPU profiles, if collections are allowed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub profiles_cpu: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifecycle: Option<LifecycleTask>,
}

/// Measurements of how the container starts and idles.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LifecycleTask {
    /// Liveness probe, unless a startup probe protects the start.
    pub liveness: Option<Liveness>,
    /// Request after which connections stay idle.
    pub keep_alive: Option<Endpoint>,
    /// Paths of the volumes of the type `emptyDir`, with their limits in bytes.
    pub volumes: BTreeMap<String, Option<f64>>,
    /// Limit for all other files that the container writes, in bytes.
    pub storage_limit: Option<f64>,
}

/// Liveness probe that the inspector repeats.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Liveness {
    pub endpoint: Endpoint,
    pub timeout: Duration,
    /// Lowest age at which the kubelet can kill the container for this probe.
    pub allowed: Duration,
}

/// Port of the pod, with a request for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Endpoint {
    pub address: SocketAddr,
    /// Path of a GET request. Without it, a connection is enough.
    pub path: Option<String>,
    pub headers: Vec<(String, String)>,
    pub has_tls: bool,
}

/// Whether an inspector may send signals and force garbage collections.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Collections {
    Allowed,
    /// The spec has turned them off.
    #[default]
    Unwanted,
    /// The administrator doesn't allow them, or a signal has failed. The string has the reason.
    Denied(String),
}

impl Collections {
    /// Returns the value for a program that has opened nothing on a signal.
    pub fn after_failed(signal: &str) -> Self {
        Self::Denied(format!("the program handles {signal} itself, so forbid signals"))
    }
}

/// Line of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Line {
    /// Latest values.
    Sample {
        runtime: Runtime,
        /// Whether the container has no program yet that is old enough to say which runtime it has.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_starting: bool,
        values: BTreeMap<Resource, f64>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cpu: Option<CpuSample>,
    },
    /// Course of a resource since the start. It replaces all earlier ones, so a reader needs only the end of the log.
    #[serde(rename = "profile")]
    Series(ResourceSeries),
    /// Resources whose sites were just measured.
    Readings(Vec<Reading>),
    /// Connections to the dependencies since the previous sample.
    Calls(CallSample),
    /// Largest groups of sockets and stacks. It replaces all earlier ones.
    Waits(Waits),
    /// All measurements of the start, of idle connections and of files. It replaces all earlier ones.
    Lifecycle(Box<Lifecycle>),
    /// Forced garbage collection.
    Collection { at: DateTime<Utc>, milliseconds: u32 },
    /// CPU time of the functions of the program.
    CpuProfile { at: DateTime<Utc>, milliseconds: u32, profile: CpuProfile },
    /// Signal that is sent at a time.
    Signal { name: String, at: DateTime<Utc>, state: SignalState },
}

/// State of a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SignalState {
    /// The signal is about to be sent. If the program exits, this is the last state.
    Announced,
    /// The runtime has opened its debugger or its socket, or the signal could not be sent.
    Harmless,
    /// The runtime has opened nothing, so the program may handle the signal itself.
    Unanswered,
}

impl Line {
    /// Returns the line as JSON, without the details that make it too long.
    pub(super) fn encode(mut self) -> String {
        loop {
            let text = serde_json::to_string(&self).unwrap_or_default();
            if text.len() <= MAX_LINE_BYTES || !self.drop_detail() {
                return text;
            }
        }
    }

    /// Removes the least important detail, and returns whether there was one. A series loses the stacks of its last sites before these sites.
    fn drop_detail(&mut self) -> bool {
        match self {
            Self::Series(ResourceSeries { sites, .. }) => {
                let Some(site) = sites.iter_mut().rfind(|site| !site.stack.is_empty()) else {
                    return sites.pop().is_some();
                };
                site.stack.clear();
                true
            }
            Self::Readings(all) => {
                let longest = all.iter_mut().max_by_key(|reading| reading.changes.len());
                longest.and_then(|reading| reading.changes.pop()).is_some()
            }
            Self::CpuProfile { profile, .. } => profile.functions.pop().is_some(),
            Self::Waits(waits) => waits.stacks.pop().is_some(),
            Self::Sample { .. }
            | Self::Lifecycle(_)
            | Self::Calls(_)
            | Self::Collection { .. }
            | Self::Signal { .. } => false,
        }
    }
}
