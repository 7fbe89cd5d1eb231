//! Calls of gRPC.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{LoadAuth, Variable};
use crate::{
    Duration,
    spec::connection::{RequestHeader, Tls, ValueSource},
};

/// Unary calls of gRPC for the built-in generator.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct GrpcLoad {
    /// Host and port of the server, such as `orders:50051`.
    #[schemars(length(min = 1, max = 1024))]
    pub address: String,
    /// Calls to send, each as often as its weight says.
    #[schemars(length(min = 1, max = 32))]
    pub requests: Vec<GrpcRequest>,
    /// ConfigMap or Secret with the output of `protoc --include_imports --descriptor_set_out`. If unset, the workers use the reflection of
    /// the server. The health check needs neither.
    pub descriptor_set_from: Option<ValueSource>,
    /// Metadata of all calls.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub headers: Vec<RequestHeader>,
    /// Credentials of all calls.
    pub auth: Option<LoadAuth>,
    /// Certificates. If unset, the connections don't use TLS; `{}` trusts the public authorities.
    pub tls: Option<Tls>,
    /// Values that change with each call. Bodies contain them as `$(NAME)`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub variables: Vec<Variable>,
    /// Maximum time from the planned start of a call to its end. Defaults to 10s.
    pub timeout: Option<Duration>,
    /// Maximum number of concurrent calls from one worker. Defaults to 1,000.
    #[schemars(range(min = 1, max = 100_000))]
    pub max_in_flight: Option<u32>,
    /// Maximum age of a connection, as for `http`. Defaults to 30s.
    pub connection_lifetime: Option<Duration>,
}

/// Unary call of gRPC.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct GrpcRequest {
    /// Name of the call. Checks read its results as `loads.LOAD.requests.NAME`.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Full name of the method, such as `shop.Orders/Get`. `grpc.health.v1.Health/Check` succeeds only if the server is `SERVING`.
    #[schemars(length(min = 1, max = 1024))]
    pub method: String,
    /// Frequency of the call in relation to the others. Defaults to 1.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub weight: Option<u32>,
    /// Message as JSON. Defaults to `{}`.
    #[schemars(length(max = 65536))]
    pub body: Option<String>,
    /// Status codes with which the call succeeds, such as `OK` and `NotFound`. Defaults to `OK`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 17), inner(length(max = 32)))]
    pub expected_status: Vec<String>,
    /// String that a response must contain as JSON without spaces. Write all field names as in the `.proto` file, or all in lowerCamelCase.
    #[schemars(length(min = 1, max = 4096))]
    pub body_contains: Option<String>,
}
