//! Requests over plain connections.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Variable;
use crate::{Duration, spec::connection::Tls};

/// Requests of the built-in generator that each open a TCP connection.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct TcpLoad {
    /// Host and port of the server, such as `cache:6379`.
    #[schemars(length(min = 1, max = 1024))]
    pub address: String,
    /// Requests to send, each as often as its weight says.
    #[schemars(length(min = 1, max = 32))]
    pub requests: Vec<TcpRequest>,
    /// Form of `send` and `expect`: `Text` (default) or `Hex`.
    pub encoding: Option<Encoding>,
    /// Certificates. If unset, the connections don't use TLS; `{}` trusts the public authorities.
    pub tls: Option<Tls>,
    /// Values that change with each request. `send` contains them as `$(NAME)`. Only for `Text`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub variables: Vec<Variable>,
    /// Maximum time from the planned start of a request to its reply. Defaults to 10s.
    pub timeout: Option<Duration>,
    /// Maximum number of concurrent connections from one worker. Defaults to 1,000.
    #[schemars(range(min = 1, max = 100_000))]
    pub max_in_flight: Option<u32>,
}

/// Form in which bytes are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Encoding {
    /// UTF-8.
    Text,
    /// Two hexadecimal digits for each byte, with optional spaces.
    Hex,
}

/// Request over a new connection.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct TcpRequest {
    /// Name of the request. Checks read its results as `loads.LOAD.requests.NAME`.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Frequency of the request in relation to the others. Defaults to 1.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub weight: Option<u32>,
    /// Bytes to send, such as `"PING\r\n"` in double quotes.
    #[schemars(length(max = 65536))]
    pub send: Option<String>,
    /// Bytes that the reply must contain, such as `+PONG`. If unset, the request succeeds without a reply, even if the server hangs.
    #[schemars(length(min = 1, max = 4096))]
    pub expect: Option<String>,
}
