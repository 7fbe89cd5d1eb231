//! `spec.test`: a run that the operator plans for a workload. `kubectl soak test` and `init` have the same options.

#![expect(clippy::struct_excessive_bools, reason = "they are independent flags of a command")]

mod command;

use std::{fmt, str::FromStr};

use clap::builder::NonEmptyStringValueParser;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    connection::KeyRef,
    load::{MAX_RATE, OAuth2},
    owner::Owner,
    step::is_false,
};
use crate::{Duration, records::digest, text};

/// Name of the service account that the chart can create for tests, and of its `ClusterRole`.
pub const TEST_ACCOUNT: &str = "soak-test";
/// The same for their schedules.
pub const SCHEDULER_ACCOUNT: &str = "soak-scheduler";

/// Test that the operator plans for a workload when a run attempt starts.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct TestSpec {
    /// Workload to test, in the namespace of the run.
    pub workload_ref: WorkloadRef,
    /// Options that the command has too.
    #[serde(flatten)]
    pub options: TestOptions,
    /// OpenAPI spec whose operations the load sends, with at most 1 MiB. It can have the version 2.0, 3.0, 3.1 or 3.2, as JSON or YAML.
    pub openapi: Option<OpenApiSource>,
    /// Script for k6 that sends the load. The variable `BASE_URL` has the URL of the Service.
    pub k6: Option<ScriptSource>,
    /// Script for Locust that sends the load.
    pub locust: Option<ScriptSource>,
    /// Value that `status.plan.digest` must have. Otherwise, the test doesn't start, because its requests or faults have changed.
    #[schemars(length(max = 80))]
    pub agreed_plan: Option<String>,
}

/// Kind of a workload.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, strum::Display,
)]
#[allow(missing_docs, reason = "they are the kinds of Kubernetes and of Argo Rollouts")]
pub enum WorkloadKind {
    #[default]
    Deployment,
    StatefulSet,
    DaemonSet,
    Rollout,
}

/// Deployment, `StatefulSet`, `DaemonSet`, or Rollout of Argo Rollouts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, KubeSchema)]
pub struct WorkloadRef {
    /// API version of the workload: `apps/v1` or `argoproj.io/v1alpha1`. Defaults to that of the kind.
    #[serde(default, rename = "apiVersion", skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^(apps/v1|argoproj.io/v1alpha1)$"))]
    pub api_version: Option<String>,
    /// Kind of the workload.
    pub kind: WorkloadKind,
    /// Name of the workload.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
}

/// Place of an OpenAPI spec. Exactly one field is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct OpenApiSource {
    /// Path at which the service returns it, such as `/openapi.json`.
    #[schemars(length(min = 1, max = 2048))]
    pub path: Option<String>,
    /// Key of a ConfigMap that contains it.
    pub config_map_key_ref: Option<KeyRef>,
}

/// Place of a script.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScriptSource {
    /// Key of a ConfigMap that contains the script. The other keys become files next to it.
    pub config_map_key_ref: KeyRef,
}

/// Options of a test.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema, clap::Args)]
#[serde(rename_all = "camelCase")]
pub struct TestOptions {
    /// Duration of the test. A longer one finds slower leaks, and repeats the faults more often. From 1h, it also has long outages and an idle
    /// time. Defaults to about 9m.
    #[arg(long)]
    pub duration: Option<Duration>,
    /// Faults: stall, reset, dead-connections, outage, burst, abort, connect-and-close, unknown-paths, crash, restart, kill and lifecycle,
    /// or the groups all, network, clients and none. A minus leaves one out, as in all,-burst. Defaults to all, and to none with a new image.
    #[arg(long, value_name = "LIST", value_delimiter = ',', allow_hyphen_values = true)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(max = 160)))]
    pub faults: Vec<String>,
    /// Workload of a dependency whose pods the test deletes once, such as statefulset/redis. Their data may be lost.
    #[arg(long, value_name = "KIND/NAME")]
    pub replace_dependency: Option<WorkloadRef>,
    /// Image of a release. The test rolls it out, compares it with the current one, and rolls it back. The faults then test this image.
    #[arg(long, value_name = "IMAGE")]
    #[schemars(length(max = 255))]
    pub new_image: Option<String>,
    /// Intended changes of the release: an operation such as "GET /cart", a field such as price, or both, as in "GET /items: [].price".
    /// With cpu or memory, the release may need more of that.
    #[arg(long, value_name = "CHANGE", requires = "new_image", value_parser = NonEmptyStringValueParser::new())]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 1024)))]
    pub accept: Vec<String>,
    /// Container of the application. Defaults to the one that serves the clients, or that has the repository of the new image.
    #[arg(long, value_name = "NAME")]
    #[schemars(length(max = 63))]
    pub container: Option<String>,
    /// Number of requests per second. With 0, the test sends no load. Defaults to 50 for each of up to four replicas, and to 5 for plain TCP.
    #[arg(long, value_parser = clap::value_parser!(u32).range(..=i64::from(MAX_RATE)), conflicts_with = "script")]
    #[schemars(range(max = MAX_RATE))]
    pub rate: Option<u32>,
    /// Service of another workload that gets the load, such as service/api for the API that enqueues the jobs of a queue worker.
    #[arg(long, value_name = "service/NAME")]
    #[schemars(length(max = 80))]
    pub via: Option<String>,
    /// Name or number of the port that gets the load. Defaults to the one for clients.
    #[arg(long)]
    #[serde(default, deserialize_with = "read_port")]
    #[schemars(schema_with = "port_schema")]
    pub port: Option<String>,
    /// Paths to which the load sends GET. Each request replaces `{uuid}` with a random UUID, and `n` in braces with a new number. Defaults
    /// to the path of a probe of the port.
    #[arg(long = "path", value_name = "PATH", conflicts_with = "script", group = "requests")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(max = 2048)))]
    pub paths: Vec<String>,
    /// Statuses from 300 to 499 that are the right response, such as 302. Without it, the test needs an operation that gets a 2xx.
    #[arg(long = "expect-status", value_name = "LIST", value_delimiter = ',', conflicts_with = "script")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(range(min = 300, max = 499)))]
    pub expected_status: Vec<u16>,
    /// Request that creates an item, such as "POST /items" or "PUT /items/{token}". The test reads each item back, and deletes it.
    #[arg(long, value_name = "REQUEST", conflicts_with = "script")]
    #[schemars(length(max = 2048))]
    pub write: Option<String>,
    /// Body of that request, in which `{token}` stands for a unique string.
    #[arg(long, value_name = "TEXT", requires = "write")]
    #[schemars(length(max = 4096))]
    pub body: Option<String>,
    /// Text that the read of a write must contain in the end, such as "status":"done". It makes each write a job that must finish.
    #[arg(long, value_name = "TEXT", conflicts_with = "script")]
    #[schemars(length(min = 1, max = 256))]
    pub until: Option<String>,
    /// Methods of the operations of the OpenAPI spec that the load sends. With POST or PUT, it reads its writes back. Defaults to GET,HEAD.
    #[arg(long, value_name = "LIST", value_delimiter = ',', ignore_case = true, requires = "openapi")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub methods: Vec<Method>,
    /// Operations that the load may send: a path with all below it such as /items, an operation such as "GET /items", or a tag. Defaults
    /// to all.
    #[arg(long, value_name = "LIST", value_delimiter = ',', requires = "openapi", value_parser = NonEmptyStringValueParser::new())]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256), inner(length(min = 1, max = 2048)))]
    pub include: Vec<String>,
    /// Operations that the load leaves out, written like the included ones, or by the names of their requests.
    #[arg(long, value_name = "LIST", value_delimiter = ',', requires = "openapi", value_parser = NonEmptyStringValueParser::new())]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256), inner(length(min = 1, max = 2048)))]
    pub exclude: Vec<String>,
    /// Start of the paths of all operations, such as /api/v1. Defaults to that in the OpenAPI spec.
    #[arg(long, value_name = "PATH", requires = "openapi")]
    #[schemars(length(max = 2048))]
    pub base_path: Option<String>,
    /// Values for the parameters of paths and operations, such as realm=master, or a range such as id=1..100. Several values of one name
    /// take turns.
    #[arg(long = "parameter", value_name = "NAME=VALUE", requires = "requests")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    pub parameters: Vec<NamedValue>,
    /// Key of a Secret with a bearer token for the requests of the load.
    #[arg(long, value_name = "SECRET/KEY", conflicts_with = "script", value_parser = parse_key)]
    pub token_from: Option<KeyRef>,
    /// Client credentials with which the load gets and renews its token.
    #[arg(skip)]
    pub oauth2: Option<OAuth2>,
    /// Headers for the requests of the load, each with the key of a Secret that has its value.
    #[arg(long = "header-from", value_name = "NAME=SECRET/KEY", conflicts_with = "script")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub headers_from: Vec<SecretHeader>,
    /// Image that runs the script. Defaults to the official one.
    #[arg(long, requires = "script")]
    #[schemars(length(max = 255))]
    pub image: Option<String>,
    /// Share of the requests that may fail outside of faults, such as 0.1%. Defaults to 0%.
    #[arg(long, value_name = "PERCENT")]
    #[schemars(length(max = 16))]
    pub max_failure_rate: Option<String>,
    /// Limit for the 99th percentile of the latency in each minute. Defaults to the timeout of the port's probe, and to none for a script.
    #[arg(long, value_name = "DURATION")]
    pub max_latency: Option<Duration>,
    /// Time within which the service must recover from a fault of clients or of the network. Defaults to 90s.
    #[arg(long, value_name = "DURATION")]
    pub recovery_timeout: Option<Duration>,
    /// Whether the inspector sends no signal to a JVM or Node.js, whose heap it then can't measure.
    #[arg(long, help = "Send no signal to a JVM or Node.js, whose heap then can't be measured")]
    #[serde(default, skip_serializing_if = "is_false")]
    pub no_signals: bool,
    /// Resources whose leaks and residues are accepted, such as heap, or parts of the names of functions, classes, files or dependencies.
    /// With cpu, a container may stay busy without requests. The ID of a warning silences it.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 160)))]
    pub ignore: Vec<String>,
    /// Regular expressions for lines of the log that are accepted.
    #[arg(long, value_name = "PATTERN")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 160)))]
    pub ignore_log: Vec<String>,
    /// Labels for the pods that send the load, such as those that a policy requires.
    #[arg(long = "worker-label", value_name = "NAME=VALUE")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub worker_labels: Vec<NamedValue>,
    /// Whether the test may replace pods that pull a tag without a digit, such as latest. They then keep what the tag names at that time.
    #[arg(long, help = "Replace pods although they pull a tag such as latest, which deploys what the tag names now")]
    #[serde(default, skip_serializing_if = "is_false")]
    pub allow_moving_tags: bool,
    /// Whether the test ends at its first finding.
    #[arg(long, help = "End the test at its first finding")]
    #[serde(default, skip_serializing_if = "is_false")]
    pub fail_fast: bool,
    /// Whether warnings are errors, which fail the test.
    #[arg(long, help = "Treat warnings as errors, which fail the test")]
    #[serde(default, skip_serializing_if = "is_false")]
    pub fail_on_warnings: bool,
    /// Whether the test refuses to start if permissions or policies rule out a smaller part of it, such as the search for leaks.
    #[arg(
        long,
        help = "Refuse to start if permissions or policies rule out a smaller part, such as the search for leaks"
    )]
    #[serde(default, skip_serializing_if = "is_false")]
    pub strict: bool,
}

/// Method of HTTP.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    clap::ValueEnum,
    strum::Display,
    strum::VariantArray,
)]
#[serde(rename_all = "UPPERCASE")]
#[strum(serialize_all = "UPPERCASE")]
#[value(rename_all = "UPPER")]
#[allow(missing_docs, reason = "they are the methods of HTTP")]
pub enum Method {
    Get,
    Head,
    Post,
    Put,
    Patch,
    Delete,
    Options,
}

/// Name with a value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
pub struct NamedValue {
    /// Name of the parameter or label.
    #[schemars(length(min = 1, max = 317))]
    pub name: String,
    /// Value of the parameter or label.
    #[schemars(length(min = 1, max = 2048))]
    pub value: String,
}

/// Header whose value is in a Secret.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretHeader {
    /// Name of the header.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// Key of the Secret.
    pub secret_key_ref: KeyRef,
}

impl WorkloadRef {
    /// Returns a reference without an API version.
    pub fn new(kind: WorkloadKind, name: impl Into<String>) -> Self {
        Self { api_version: None, kind, name: name.into() }
    }

    /// Returns the workload as the owner of its pods.
    pub fn owner(&self) -> Owner {
        Owner { kind: self.kind.to_string(), name: self.name.clone() }
    }

    /// Returns the name of the mutex that all tests of the workload share.
    pub fn mutex(&self) -> String {
        let (digest, name) = (digest(&self.to_string()), text::head(&self.name, 40).replace('.', "-"));
        format!("test-{name}-{}", &digest[digest.len() - 8..])
    }
}

/// Writes the workload as kubectl does, such as `deployment/shop`.
impl fmt::Display for WorkloadRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.to_string().to_lowercase(), self.name)
    }
}

impl FromStr for WorkloadRef {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        use WorkloadKind::{DaemonSet, Deployment, Rollout, StatefulSet};
        const EXPECTED: &str = "must be deployment/NAME, statefulset/NAME, daemonset/NAME or rollout/NAME";
        let (given, name) = text.split_once('/').filter(|(_, name)| is_name(name)).ok_or(EXPECTED)?;
        let given = given.strip_suffix(".apps").or(given.strip_suffix(".argoproj.io")).unwrap_or(given);
        let singular = given.strip_suffix('s').unwrap_or(given);
        let (kind, _) = [(Deployment, "deploy"), (StatefulSet, "sts"), (DaemonSet, "ds"), (Rollout, "ro")]
            .into_iter()
            .find(|(kind, short)| kind.to_string().eq_ignore_ascii_case(singular) || *short == given)
            .ok_or(EXPECTED)?;
        Ok(Self::new(kind, name))
    }
}

impl FromStr for NamedValue {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once('=') {
            Some((name, value)) if !name.is_empty() && !value.is_empty() => {
                Ok(Self { name: name.trim_matches(['{', '}']).to_owned(), value: value.to_owned() })
            }
            _ => Err("must be NAME=VALUE, such as realm=master"),
        }
    }
}

impl FromStr for SecretHeader {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "must be NAME=SECRET/KEY, such as X-API-Key=shop-login/key";
        let is_token = |name: &str| {
            !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c))
        };
        let (name, secret) = text.split_once('=').filter(|(name, _)| is_token(name)).ok_or(EXPECTED)?;
        Ok(Self { name: name.into(), secret_key_ref: parse_key(secret).map_err(|_| EXPECTED)? })
    }
}

/// Returns whether a string can be the name of an object or of one of its keys, so that it is safe in a URL.
pub fn is_name(text: &str) -> bool {
    (1..=253).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
        && ![".", ".."].contains(&text)
}

/// Parses `SECRET/KEY`.
pub fn parse_key(text: &str) -> Result<KeyRef, &'static str> {
    match text.split_once('/') {
        Some((name, key)) if is_name(name) && is_name(key) => Ok(KeyRef { name: name.into(), key: key.into() }),
        _ => Err("must be the name of a Secret and one of its keys, such as shop-login/token"),
    }
}

fn port_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({"x-kubernetes-int-or-string": true})
}

fn read_port<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
    Ok(Option::deserialize(deserializer)?.map(|port| match port {
        IntOrString::Int(number) => number.to_string(),
        IntOrString::String(name) => name,
    }))
}
