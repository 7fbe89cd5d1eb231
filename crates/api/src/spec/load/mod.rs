//! Loads: requests that worker pods send to the system under test.
//!
//! This folder may use the fields of connections.

mod auth;
mod grpc;
mod tcp;
mod writes;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Duration,
    spec::{
        connection::{RequestHeader, Tls, ValueSource},
        step::{is_false, schema},
    },
};

pub use auth::{LoadAuth, OAuth2};
pub use grpc::{GrpcLoad, GrpcRequest};
pub use tcp::{Encoding, TcpLoad, TcpRequest};
pub use writes::{WriteRequest, Writes};

/// Maximum number of loads of a run, including `load` steps.
pub const MAX_LOADS: usize = 8;
/// Maximum number of workers of a load. The administrator can set a lower limit.
pub const MAX_WORKERS: u32 = 256;
/// Maximum number of requests per second.
pub const MAX_RATE: u32 = 10_000_000;
/// Maximum number of connections that a worker can open per second. A closed connection blocks its port for a minute.
pub const MAX_CONNECTION_RATE: u32 = 400;
/// Maximum length of the advice for a load that can't connect.
pub const MAX_HINT: usize = 1_024;
/// Maximum number of stages of a load.
pub const MAX_STAGES: usize = 32;

const PERCENTAGE: &str = r"^[0-9]+(\.[0-9]+)?%$";

/// Load that lasts from the first cycle to the last one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Load {
    /// Name of the load. Checks and expressions read its results as `loads.NAME`.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Requests and workers of the load.
    #[serde(flatten)]
    pub spec: LoadSpec,
}

/// Requests and workers of a load. Exactly one of `http`, `grpc`, `tcp`, `k6` and `locust` is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct LoadSpec {
    /// Number of requests per second that all workers together send with `http`, `grpc` or `tcp`. With `stages`, the rate at the start, which defaults to 0.
    #[schemars(range(max = MAX_RATE))]
    pub rate: Option<u32>,
    /// Changes of `rate`, in order. The rate of the last stage continues until the load ends.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_STAGES))]
    pub stages: Vec<Stage>,
    /// Number of pods that share the load. Defaults to 1.
    #[schemars(range(min = 1, max = MAX_WORKERS))]
    pub workers: Option<u32>,
    /// Time at the start of the load whose requests don't count. The first cycle, or the next step, waits for its end. Defaults to 0s.
    pub warm_up: Option<Duration>,
    /// Share of the requested load that the workers must send for the run to succeed, as a percentage. Defaults to `99%`.
    #[schemars(length(max = 12), regex(pattern = PERCENTAGE))]
    pub min_share: Option<String>,
    /// Share of failed requests within ten seconds at which the load stops and fails, such as `50%`. If unset, failures don't stop it.
    #[schemars(length(max = 12), regex(pattern = PERCENTAGE))]
    pub stop_at_failure_rate: Option<String>,
    /// Requests for the built-in generator, which needs no script or image.
    pub http: Option<Box<HttpLoad>>,
    /// Unary gRPC calls for the built-in generator.
    pub grpc: Option<Box<GrpcLoad>>,
    /// Requests for the built-in generator that connect, send bytes and expect a reply.
    pub tcp: Option<Box<TcpLoad>>,
    /// Script for k6. It determines the rate, and its thresholds become checks of the run.
    pub k6: Option<Box<K6Load>>,
    /// Script for Locust.
    pub locust: Option<Box<LocustLoad>>,
    /// Environment variables of the workers, each with `name` and `value` or `valueFrom`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::objects")]
    pub env: Vec<Value>,
    /// Resource requests and limits of each worker. They replace the defaults: requests of 100m CPU and 32Mi, and limits of 1 CPU and 256Mi.
    /// Scripts request 128Mi, and have limits of 2 CPUs and 1Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub resources: Option<Value>,
    /// Pod template of the workers with `metadata` and `spec`, for fields such as `nodeSelector` and `imagePullSecrets`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub template: Option<Value>,
    /// Advice that the message adds if the first requests get no response, such as the name of a NetworkPolicy. With it, a built-in load
    /// first waits for a connection, because policies admit a new pod late.
    #[schemars(length(max = MAX_HINT))]
    pub connection_hint: Option<String>,
}

impl LoadSpec {
    /// Returns the generator.
    pub const fn generator(&self) -> GeneratorKind {
        match self {
            Self { k6: Some(_), .. } => GeneratorKind::K6,
            Self { locust: Some(_), .. } => GeneratorKind::Locust,
            Self { grpc: Some(_), .. } => GeneratorKind::Grpc,
            Self { tcp: Some(_), .. } => GeneratorKind::Tcp,
            _ => GeneratorKind::Http,
        }
    }

    /// Returns the fields of the built-in generator that don't depend on its protocol.
    pub fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(match (&self.http, &self.grpc, &self.tcp) {
            (Some(http), ..) => BuiltIn {
                requests: http
                    .requests
                    .iter()
                    .map(|it| Weighted { name: &it.name, weight: it.weight })
                    .chain(self.writes().iter().map(|it| Weighted { name: &it.name, weight: None }))
                    .collect(),
                headers: &http.headers,
                auth: http.auth.as_ref(),
                tls: http.tls.as_ref(),
                variables: &http.variables,
                timeout: http.timeout,
                max_in_flight: http.max_in_flight,
                connection_lifetime: http.connection_lifetime,
            },
            (_, Some(grpc), _) => BuiltIn {
                requests: grpc.requests.iter().map(|it| Weighted { name: &it.name, weight: it.weight }).collect(),
                headers: &grpc.headers,
                auth: grpc.auth.as_ref(),
                tls: grpc.tls.as_ref(),
                variables: &grpc.variables,
                timeout: grpc.timeout,
                max_in_flight: grpc.max_in_flight,
                connection_lifetime: grpc.connection_lifetime,
            },
            (.., Some(tcp)) => BuiltIn {
                requests: tcp.requests.iter().map(|it| Weighted { name: &it.name, weight: it.weight }).collect(),
                tls: tcp.tls.as_ref(),
                variables: &tcp.variables,
                timeout: tcp.timeout,
                max_in_flight: tcp.max_in_flight,
                ..BuiltIn::default()
            },
            _ => return None,
        })
    }

    /// Returns whether the load follows the `LoadTestShape` of a locustfile.
    pub fn shares_shape(&self) -> bool {
        self.locust.as_ref().is_some_and(|locust| locust.share_shape)
    }

    /// Returns whether the workers check the content of the responses.
    pub fn checks_responses(&self) -> bool {
        self.http.as_ref().is_some_and(|http| http.check_responses)
    }

    /// Returns the writes that are read back.
    pub fn writes(&self) -> &[WriteRequest] {
        self.http.as_ref().and_then(|http| http.writes.as_ref()).map_or(&[], |writes| &writes.requests)
    }

    /// Returns the script of k6 or Locust.
    pub fn script(&self) -> Option<&Script> {
        self.k6.as_ref().map(|k6| &k6.script).or(self.locust.as_ref().map(|locust| &locust.script))
    }
}

/// Fields that `http`, `grpc` and `tcp` share.
#[derive(Clone, Debug, Default)]
pub struct BuiltIn<'a> {
    /// Requests to send.
    pub requests: Vec<Weighted<'a>>,
    /// Headers of all requests.
    pub headers: &'a [RequestHeader],
    /// Credentials of all requests.
    pub auth: Option<&'a LoadAuth>,
    /// Certificates.
    pub tls: Option<&'a Tls>,
    /// Values that change with each request.
    pub variables: &'a [Variable],
    /// Maximum duration of a request.
    pub timeout: Option<Duration>,
    /// Maximum number of concurrent requests.
    pub max_in_flight: Option<u32>,
    /// Maximum age of a connection.
    pub connection_lifetime: Option<Duration>,
}

/// Request of any protocol.
#[derive(Clone, Copy, Debug)]
pub struct Weighted<'a> {
    /// Name of the request.
    pub name: &'a str,
    /// Frequency of the request in relation to the others.
    pub weight: Option<u32>,
}

/// Even change of the rate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Stage {
    /// Number of requests per second at the end of the stage.
    #[schemars(range(max = MAX_RATE))]
    pub rate: u32,
    /// Duration of the stage. With 0s, the rate changes at once.
    pub duration: Duration,
}

/// Requests of the built-in generator.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct HttpLoad {
    /// Requests to send, each as often as its weight says.
    #[schemars(length(min = 1, max = 32))]
    pub requests: Vec<LoadRequest>,
    /// Headers of all requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub headers: Vec<RequestHeader>,
    /// Credentials of all requests.
    pub auth: Option<LoadAuth>,
    /// Certificates for URLs with the scheme `https`.
    pub tls: Option<Tls>,
    /// Values that change with each request. URLs and bodies contain them as `$(NAME)`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub variables: Vec<Variable>,
    /// Whether to find responses to `GET` that have the data of another URL, or that a network fault leaves empty. The workers learn
    /// what is normal in their first 45s, which must be free of such faults. They repeat a few values of `random` and `values` for that.
    #[serde(default, skip_serializing_if = "is_false")]
    pub check_responses: bool,
    /// Writes that are read back, in addition to `rate`.
    pub writes: Option<Writes>,
    /// Version of HTTP: `HTTP1` (default) or `HTTP2`, which also works without TLS.
    pub protocol: Option<Protocol>,
    /// Maximum time from the planned start of a request to the end of its response. Defaults to 10s.
    pub timeout: Option<Duration>,
    /// Maximum number of concurrent requests from one worker to one server. Further requests wait, and are dropped at their timeout.
    /// Defaults to 1,000.
    #[schemars(range(min = 1, max = 100_000))]
    pub max_in_flight: Option<u32>,
    /// Maximum age of a connection. Defaults to 30s. The workers also replace 30 connections per second, so that all pods of a Service get
    /// requests. A longer time than the default turns that off.
    pub connection_lifetime: Option<Duration>,
}

/// Version of HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "UPPERCASE")]
pub enum Protocol {
    /// HTTP/1.1, with one connection for each concurrent request.
    Http1,
    /// HTTP/2, whose concurrent requests share a connection up to the limit of the server.
    Http2,
}

/// Request of the built-in generator.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct LoadRequest {
    /// Name of the request. Checks read its results as `loads.LOAD.requests.NAME`.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// URL with the scheme `http` or `https`. Workers run in the namespace of the run, so `http://shop/` reaches its Service `shop`.
    #[schemars(length(min = 1, max = 2048))]
    pub url: String,
    /// Frequency of the request in relation to the others. Defaults to 1.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub weight: Option<u32>,
    /// HTTP method: `GET` (default), `HEAD`, `POST`, `PUT`, `PATCH`, `DELETE` or `OPTIONS`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$"))]
    pub method: Option<String>,
    /// Headers of this request. They replace those of all requests with the same name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub headers: Vec<RequestHeader>,
    /// Body of the request. If it starts with `{` or `[`, the header `Content-Type` defaults to `application/json`.
    #[schemars(length(max = 65536))]
    pub body: Option<String>,
    /// Statuses with which the request succeeds. Defaults to all below 400. Redirects are not followed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(range(min = 100, max = 599)))]
    pub expected_status: Vec<u16>,
    /// Whether the request also succeeds with a status from 400 to 499, except 429, as for an invented ID. The verdict names a request that
    /// mostly gets such a status, and the run is inconclusive if most requests of the load get a 401 or a 403.
    #[serde(default, skip_serializing_if = "is_false")]
    pub allow_client_errors: bool,
    /// String that the body of the response must contain.
    #[schemars(length(min = 1, max = 4096))]
    pub body_contains: Option<String>,
}

/// Value that changes with each request. Exactly one of `counter`, `random`, `values` and `uuid` is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Variable {
    /// Name of the variable.
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[A-Za-z_][A-Za-z0-9_]*$"))]
    pub name: String,
    /// First value of a counter over all requests and workers of the load.
    pub counter: Option<i64>,
    /// Range of random whole numbers.
    pub random: Option<RandomRange>,
    /// Strings of which each request gets a random one. They are escaped in a URL, and inserted as they are in a body.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000), inner(length(max = 32768)))]
    pub values: Vec<String>,
    /// Whether the value is a random UUID.
    #[serde(default, skip_serializing_if = "is_false")]
    pub uuid: bool,
}

/// Range of whole numbers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct RandomRange {
    /// Smallest number.
    pub min: i64,
    /// Largest number.
    pub max: i64,
}

/// Script and the image that runs it. Exactly one of `script`, `scriptFrom` and `path` is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Script {
    /// Image that has the program in its `PATH`.
    #[schemars(length(min = 1, max = 1024))]
    pub image: String,
    /// Source code of the script. The operator evaluates no expressions in it; pass values in `env`.
    #[schemars(length(min = 1, max = 131_072))]
    pub script: Option<String>,
    /// ConfigMap or Secret with the script. Its other keys are files in the same directory, which the script can import.
    pub script_from: Option<ValueSource>,
    /// Path of the script in the image.
    #[schemars(length(min = 1, max = 1024))]
    pub path: Option<String>,
    /// Further arguments for the program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 4096)))]
    pub args: Vec<String>,
}

/// Script for k6.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct K6Load {
    /// Script and image.
    #[serde(flatten)]
    pub script: Script,
    /// Metrics whose thresholds don't become checks, written as in the script.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 1024)))]
    pub ignored_thresholds: Vec<String>,
}

/// Script for Locust.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct LocustLoad {
    /// Script and image.
    #[serde(flatten)]
    pub script: Script,
    /// Number of users of all workers together.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub users: u32,
    /// Number of users that start per second. Defaults to `users`.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub spawn_rate: Option<u32>,
    /// URL to which the paths of the script are relative. Defaults to the `host` in the script.
    #[schemars(length(min = 1, max = 2048))]
    pub host: Option<String>,
    /// Whether the workers divide the users of a `LoadTestShape`, and a step ends with the shape. Otherwise, each worker starts all of them.
    #[serde(default, skip_serializing_if = "is_false")]
    pub share_shape: bool,
}

/// Program that sends the requests of a load. It has the name of its field in a manifest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, strum::Display, strum::IntoStaticStr)]
#[serde(rename_all = "camelCase")]
#[strum(serialize_all = "camelCase")]
pub enum GeneratorKind {
    /// The built-in generator with HTTP.
    Http,
    /// The built-in generator with gRPC.
    Grpc,
    /// The built-in generator with TCP.
    Tcp,
    /// A script of k6.
    K6,
    /// A script of Locust.
    Locust,
    /// A kind of another release.
    #[default]
    #[serde(other)]
    Unknown,
}

impl GeneratorKind {
    /// Returns whether a script of the user sends the requests.
    pub const fn is_script(self) -> bool {
        matches!(self, Self::K6 | Self::Locust)
    }
}

/// Returns the requests and limits of a worker whose load has no `resources`.
pub fn default_resources(is_script: bool) -> serde_json::Value {
    let (memory, max_cpu, max_memory) = if is_script { ("128Mi", "2", "1Gi") } else { ("32Mi", "1", "256Mi") };
    serde_json::json!({"requests": {"cpu": "100m", "memory": memory}, "limits": {"cpu": max_cpu, "memory": max_memory}})
}
