//! Configuration of a worker. The operator writes it, with all defaults applied. It contains no secret values.

use std::{collections::BTreeMap, env, fs, path::PathBuf, time::Duration};

use serde::{Deserialize, Serialize};

/// Default of [`BuiltIn::connection_lifetime`].
pub const DEFAULT_CONNECTION_LIFETIME: Duration = Duration::from_secs(30);

/// Configuration of a worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "the settings are independent")]
pub struct Config {
    /// Index of this worker, starting at 0.
    pub worker: u32,
    /// Number of workers that share the load.
    pub workers: u32,
    /// Time at which the load started, in milliseconds since 1970. Set for a worker that continues the work of another one.
    pub origin: Option<i64>,
    /// Time after the start of the load at which it ends.
    pub duration: Option<Duration>,
    /// Whether a script starts again when it ends.
    pub repeats: bool,
    /// Whether a check or an expression reads the results of the load.
    #[serde(default)]
    pub is_judged: bool,
    /// Whether the ticks have the statuses and shapes of the responses.
    #[serde(default)]
    pub compares_responses: bool,
    /// Whether the operator can replace this worker with one that has another user.
    #[serde(default)]
    pub can_change_user: bool,
    /// Whether the first connections can fail, because a proxy in the pod still starts, or a network policy doesn't admit the pod yet.
    #[serde(default)]
    pub waits_for_connection: bool,
    /// Directory into which the worker of a script can write.
    pub directory: Option<PathBuf>,
    /// Request names that must not count as `other`, because checks read them.
    pub names: Vec<String>,
    /// File with the time at which the worker stops, in seconds since 1970. The operator keeps moving this time.
    pub deadline_file: Option<PathBuf>,
    pub generator: Generator,
}

impl Config {
    /// Returns the configuration of the only worker of a load.
    pub const fn new(generator: Generator, duration: Option<Duration>) -> Self {
        Self {
            worker: 0,
            workers: 1,
            origin: None,
            duration,
            repeats: false,
            is_judged: false,
            compares_responses: false,
            can_change_user: false,
            waits_for_connection: false,
            directory: None,
            names: Vec::new(),
            deadline_file: None,
            generator,
        }
    }

    /// Returns this worker's part of a total. The parts of all workers add up to the total.
    pub const fn part_of(&self, total: u32) -> u32 {
        total.saturating_add(self.workers - 1 - self.worker) / self.workers
    }
}

/// Program that sends the requests.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Generator {
    BuiltIn(Box<BuiltIn>),
    K6(K6),
    Locust(Locust),
}

impl Generator {
    pub const fn script(&self) -> Option<&Script> {
        match self {
            Self::BuiltIn(_) => None,
            Self::K6(K6 { script, .. }) | Self::Locust(Locust { script, .. }) => Some(script),
        }
    }
}

/// String that can be secret.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Text {
    Value(String),
    /// Key of a Secret or a ConfigMap. The kubelet keeps the file current. The variable has the value at the start of the pod.
    Mounted {
        variable: String,
        file: PathBuf,
    },
}

impl Text {
    /// Returns the string. Secrets that were created from a file often end in a line break, which is not part of it.
    pub fn read(&self) -> Result<String, String> {
        match self {
            Self::Value(value) => Ok(value.clone()),
            Self::Mounted { variable, file } => match fs::read_to_string(file).or_else(|_| env::var(variable)) {
                Ok(value) => Ok(value.trim_end_matches(['\r', '\n']).to_owned()),
                Err(_) => Err(format!("the variable {variable} must be set to a string in UTF-8")),
            },
        }
    }
}

/// Configuration of the built-in generator.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BuiltIn {
    /// Requests per second of all workers at the start.
    pub rate: u32,
    /// Rates to which the load changes, each with the duration of the change. The last rate continues.
    pub stages: Vec<(u32, Duration)>,
    pub requests: Vec<Request>,
    pub variables: BTreeMap<String, Variable>,
    pub auth: Option<Auth>,
    /// Certificates. With gRPC and TCP, they also turn TLS on.
    pub tls: Option<Tls>,
    pub protocol: Protocol,
    /// Files of all [`Text`]s.
    pub mounted: Vec<PathBuf>,
    pub timeout: Duration,
    /// Maximum number of concurrent requests to one server.
    pub max_in_flight: u32,
    /// Maximum age of a connection. Unless it exceeds the default, connections are also replaced to reach all pods.
    pub connection_lifetime: Duration,
    /// Time in which a worker learns what the responses contain, in order to check the later ones. Unset without these checks.
    #[serde(default)]
    pub learning_time: Option<Duration>,
    #[serde(default)]
    pub writes: Option<Writes>,
}

impl BuiltIn {
    /// Default of [`timeout`](Self::timeout).
    pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

    /// Value of [`learning_time`](Self::learning_time) for a load that checks its responses.
    pub const LEARNING_TIME: Duration = Duration::from_secs(45);

    /// Returns the defaults of a load that sends one GET.
    pub fn get(url: String, rate: u32) -> Self {
        Self {
            rate,
            stages: Vec::new(),
            requests: vec![Request { name: "home".into(), weight: 1, method: "GET".into(), url, ..Request::default() }],
            variables: BTreeMap::new(),
            auth: None,
            tls: None,
            protocol: Protocol::Http1,
            mounted: Vec::new(),
            timeout: Self::DEFAULT_TIMEOUT,
            max_in_flight: 1_000,
            connection_lifetime: DEFAULT_CONNECTION_LIFETIME,
            learning_time: None,
            writes: None,
        }
    }
}

/// Protocol of the built-in generator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Protocol {
    Http1,
    Http2,
    Grpc {
        /// File that describes the messages. If unset, the server does.
        descriptor_set: Option<PathBuf>,
    },
    Tcp {
        /// Whether the bytes are written as hexadecimal digits.
        is_hex: bool,
    },
}

impl Protocol {
    pub const fn is_http2(&self) -> bool {
        matches!(self, Self::Http2 | Self::Grpc { .. })
    }
}

/// Request of the built-in generator.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Request {
    pub name: String,
    pub weight: u32,
    /// Method of HTTP or gRPC.
    pub method: String,
    /// URL, or `HOST:PORT` for gRPC and TCP.
    pub url: String,
    /// Names and values. A header replaces an earlier one with the same name.
    pub headers: Vec<(String, Text)>,
    pub body: String,
    /// Statuses with which the request succeeds. If empty, those below 400, or `OK` for gRPC.
    pub expected_status: Vec<u16>,
    pub allows_client_errors: bool,
    pub body_contains: Option<String>,
}

/// Writes that the first worker sends in turn, and reads back.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Writes {
    pub requests: Vec<Write>,
    /// Time between two writes.
    pub interval: Duration,
    /// Number of writes of the whole load.
    pub limit: u32,
    /// Age at which a write is read again, and from which one that is missing can be lost.
    pub audit_age: Duration,
}

impl Writes {
    /// Usual value of [`audit_age`](Self::audit_age).
    pub const AUDIT_AGE: Duration = Duration::from_secs(60);
}

/// Request that creates an item, and the paths of that item on the same server.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Write {
    /// Request with a placeholder for the token in its body, and with `PUT` also in its URL.
    pub request: Request,
    pub read_path: String,
    pub list_path: Option<String>,
    /// Text that the read of a finished job contains.
    pub until: Option<String>,
    pub deletes: bool,
}

/// Value that changes with each request.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Variable {
    /// Number of the request among those of all workers, plus this start.
    Counter(i64),
    /// Random number from the first to the second one.
    Random(i64, i64),
    /// Random item.
    Values(Vec<String>),
    Uuid,
}

/// Credentials for the header `Authorization`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Auth {
    Bearer(Text),
    /// User name and password.
    Basic(Text, Text),
    OAuth2(Box<OAuth2>),
}

/// Client credentials of OAuth 2.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OAuth2 {
    pub token_url: String,
    pub client_id: Text,
    pub client_secret: Text,
    pub scopes: Vec<String>,
    pub audience: Option<String>,
}

/// Certificates in the PEM format.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tls {
    /// Authorities that are trusted in addition to the public ones.
    pub authorities: Option<Text>,
    /// Certificate and key of the client.
    pub client: Option<(Text, Text)>,
    pub server_name: Option<String>,
    pub skips_verification: bool,
}

/// Script of k6 or Locust.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Script {
    /// Program that runs the script.
    pub program: String,
    pub path: String,
    /// Further arguments of the program.
    pub args: Vec<String>,
}

/// Configuration of k6.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct K6 {
    pub script: Script,
    /// Metrics whose thresholds don't count.
    pub ignored_thresholds: Vec<String>,
}

/// Configuration of Locust.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Locust {
    pub script: Script,
    /// Number of users of all workers.
    pub users: u32,
    /// Number of users that all workers together start per second.
    pub spawn_rate: u32,
    pub host: Option<String>,
    /// Whether the workers divide the users of a `LoadTestShape`.
    #[serde(default)]
    pub shares_shape: bool,
}
