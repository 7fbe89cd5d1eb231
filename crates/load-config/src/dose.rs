//! Configuration of the worker of a `clients` fault.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::BuiltIn;

/// Clients that one pod gets.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Dose {
    pub behavior: Behavior,
    pub count: u32,
    /// Number of clients per second.
    pub rate: u32,
    /// Address of the pod. The URLs of the requests only name the host for the headers and for TLS.
    pub address: SocketAddr,
    /// Requests to one server, with their credentials.
    pub load: BuiltIn,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Behavior {
    Abort,
    ConnectAndClose,
    Burst,
    UnknownPaths,
}
