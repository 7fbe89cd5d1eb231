//! Connections that inspected containers have to their dependencies.

use std::{collections::BTreeMap, net::SocketAddr};

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

/// Connections of a pod between two samples of its inspector.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallSample {
    /// Time of the previous sample in milliseconds since 1970, by the clock of the node.
    pub from: i64,
    /// Time of this sample.
    pub until: i64,
    /// Servers with the most traffic.
    pub servers: Vec<ServerCalls>,
}

/// Connections to one address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerCalls {
    /// Address and port of the server.
    pub address: SocketAddr,
    /// Name of its Service, as soon as the operator knows it.
    #[serde(skip)]
    pub service: Option<String>,
    /// Numbers of the connections.
    #[serde(flatten)]
    pub counts: CallCounts,
}

/// Numbers of connections by their state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallCounts {
    /// Connections that are open.
    pub open: u32,
    /// Those that were open at the previous sample too, and have had traffic since.
    pub busy: u32,
    /// Those without traffic, on which the program has sent the last data.
    pub waiting: u32,
    /// Connections and attempts that have started since the previous sample.
    pub new: u32,
    /// Attempts that have no response yet.
    pub connecting: u32,
    /// Packets with data that have arrived at either end since the previous sample.
    pub packets: u32,
}

/// Traffic that each pod of a monitor had before the faults.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct UsualCalls {
    /// Start of the fault before which it was measured.
    pub until: DateTime<Utc>,
    /// Whether that was a fault of the network, so that no later time shows what is usual.
    pub is_final: bool,
    /// Number of pods that have shared the work.
    pub pods: u32,
    /// Dependencies with regular traffic in each pod, by their names.
    pub dependencies: BTreeMap<String, UsualTraffic>,
}

/// Traffic with one dependency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct UsualTraffic {
    /// Number of connections that were busy in each sample.
    pub busy: u32,
    /// Largest number that one sample had in use.
    pub peak: u32,
    /// Lowest rate of the packets.
    pub packets_per_second: f64,
}

impl CallSample {
    /// Maximum number of servers.
    pub const MAX_SERVERS: usize = 24;

    /// Returns whether an inspector can have measured the sample. The container can write to its log too.
    pub fn is_valid(&self) -> bool {
        let are_times =
            0 <= self.from && self.from < self.until && DateTime::from_timestamp_millis(self.until).is_some();
        are_times && self.servers.len() <= Self::MAX_SERVERS
    }
}

impl ServerCalls {
    /// Returns the name of the [dependency](crate::findings::Dependency) to which the address belongs.
    pub fn dependency(&self) -> String {
        let port = self.address.port();
        self.service.as_ref().map_or_else(|| format!("port {port}"), |service| format!("{service}:{port}"))
    }
}

impl CallCounts {
    /// Returns the number of open connections that were used. A client closes one whose query has timed out, so new ones count too.
    pub fn in_use(self) -> u32 {
        self.busy.saturating_add(self.new).min(self.open)
    }

    /// Returns the sum with the connections to another address.
    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        Self {
            open: self.open.saturating_add(other.open),
            busy: self.busy.saturating_add(other.busy),
            waiting: self.waiting.saturating_add(other.waiting),
            new: self.new.saturating_add(other.new),
            connecting: self.connecting.saturating_add(other.connecting),
            packets: self.packets.saturating_add(other.packets),
        }
    }
}
