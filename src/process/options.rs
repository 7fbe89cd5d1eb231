//! Command-line options and environment variables of the operator.

use std::{collections::BTreeSet, net::SocketAddr, path::PathBuf, time::Duration};

use clap::Parser;
use ipnet::IpNet;

use super::StartError;
use crate::telemetry::LogFormat;
use soak_actions::faults::{HelperSettings, InjectionLimits};
use soak_api;
use soak_net::{networks::Networks, request};
use soak_store::{StoreSettings, TenantClient};

/// Timeout of a request to an object store.
const STORE_TIMEOUT: Duration = Duration::from_secs(20);

const EXIT_CODES: &str = "Exit codes:
  0  The operator was stopped by SIGTERM or SIGINT, or the command succeeded
  1  The operator failed to start or lost the leader lease, or the command failed
  2  The arguments are invalid";

/// Drives soak runs through Kubernetes custom resources.
#[derive(Clone, Debug, Parser)]
#[command(name = "soak-operator", version, after_help = EXIT_CODES)]
pub struct Options {
    /// Address on which the operator serves `/metrics`.
    #[arg(long, env = "SOAK_METRICS_BIND_ADDRESS", default_value = "[::]:8080")]
    pub(super) metrics_bind_address: SocketAddr,
    /// Address for `/healthz` and `/readyz`, such as `[::]:8081` for all addresses of IPv6 and IPv4. Defaults to the address of the metrics.
    #[arg(long, env = "SOAK_HEALTH_PROBE_BIND_ADDRESS")]
    pub(super) health_probe_bind_address: Option<SocketAddr>,
    /// Reconcile only while this replica holds the leader lease in the operator's namespace. Replicas that watch the same namespace
    /// share one lease.
    #[arg(long, env = "SOAK_LEADER_ELECT", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub(super) leader_elect: bool,
    /// Namespace of the operator.
    #[arg(long, env = "POD_NAMESPACE", default_value = "default")]
    pub(super) namespace: String,
    /// Namespace whose runs the operator executes. Defaults to all namespaces.
    #[arg(long, env = "SOAK_WATCH_NAMESPACE")]
    pub(super) watch_namespace: Option<String>,
    /// Name of this replica in the leader lease and in events. It must be unique. Defaults to a random name.
    #[arg(long, env = "POD_NAME")]
    pub(super) instance: Option<String>,
    /// Format of the log lines: `json` or `text`.
    #[arg(long, env = "SOAK_LOG_FORMAT", default_value_t = LogFormat::Json)]
    pub(super) log_format: LogFormat,
    /// Minimum level of the log lines, or a filter as in `RUST_LOG`.
    #[arg(long, env = "RUST_LOG", default_value = "info,kube_lease_manager=warn")]
    pub(super) log_level: String,
    /// Maximum number of runs of one namespace that are reconciled concurrently. All namespaces together can have twice
    /// as many.
    #[arg(long, env = "SOAK_MAX_CONCURRENT_RECONCILES", default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub(super) max_concurrent_reconciles: u16,
    /// Number of threads that reconcile runs. Long operations have additional threads.
    /// Defaults to two threads for each CPU.
    #[arg(long, env = "SOAK_WORKER_THREADS", value_parser = clap::value_parser!(u16).range(1..=64))]
    pub(super) worker_threads: Option<u16>,
    /// Maximum number of worker pods of one load.
    #[arg(long, env = "SOAK_LOAD_MAX_WORKERS", default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=256))]
    pub(super) load_max_workers: u32,
    /// URL of an OpenTelemetry collector that receives the spans of runs over HTTP, such as `http://collector.monitoring:4318`. If absent, the operator exports no spans.
    #[arg(long, env = "SOAK_OTLP_ENDPOINT")]
    pub(super) otlp_endpoint: Option<String>,
    #[command(flatten)]
    pub(super) networks: NetworkOptions,
    #[command(flatten)]
    pub(super) stores: StoreOptions,
    #[command(flatten)]
    pub(super) injection_limits: InjectionLimitOptions,
    #[command(flatten)]
    pub(super) helpers: HelperOptions,
    #[command(subcommand)]
    pub(super) command: Option<Command>,
}

/// Additional commands of this binary.
#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum Command {
    /// Abort all runs and injections and wait until all faults are reverted. Run this command before you uninstall the operator.
    AbortAll {
        /// Time after which the command fails and prints the remaining runs and injections.
        #[arg(long, default_value = "4m")]
        timeout: soak_api::Duration,
    },
    #[command(flatten)]
    Helper(Box<soak_helper::Command>),
}

/// Networks that users can reach through the operator with HTTP requests, kubeconfigs and object stores.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct NetworkOptions {
    /// Networks that users can't reach, as CIDRs separated by commas. The host and the link of the operator and the
    /// metadata services of clouds are denied by default.
    #[arg(long, env = "SOAK_DENIED_NETWORKS", value_delimiter = ',')]
    pub(super) denied_networks: Vec<IpNet>,
    /// Exceptions from the denied networks, as CIDRs separated by commas.
    #[arg(long, env = "SOAK_ALLOWED_NETWORKS", value_delimiter = ',')]
    pub(super) allowed_networks: Vec<IpNet>,
    /// Services that users can call although NetworkPolicies restrict the egress of their namespace, such as prometheus.monitoring,
    /// separated by commas.
    #[arg(long, env = "SOAK_SHARED_SERVICES", value_delimiter = ',', value_name = "NAME.NAMESPACE")]
    pub(super) shared_services: Vec<String>,
    /// URL of a proxy for the HTTPS requests of steps, probes, monitors, notifications and object stores with a Secret. The proxy resolves
    /// the host names, so it must deny the networks that users must not reach.
    #[arg(long, env = "SOAK_HTTPS_PROXY")]
    pub(super) https_proxy: Option<String>,
    /// Domains and networks that are reached without that proxy, separated by commas.
    #[arg(
        long,
        env = "SOAK_NO_PROXY",
        default_value = "localhost,.svc,.cluster.local,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16"
    )]
    pub(super) no_proxy: String,
}

/// Object stores that specs can use.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct StoreOptions {
    /// Directory that contains all `file:` URLs of specs. If absent, specs can't use `file:` URLs.
    #[arg(long, env = "SOAK_RESULTS_VOLUME_PATH")]
    pub(super) results_volume_path: Option<PathBuf>,
    /// URLs of object stores, separated by commas, that all specs can access with the identity of the operator. Paths
    /// below these URLs are included.
    #[arg(long, env = "SOAK_RESULTS_ALLOWED_URLS", default_value = "", value_delimiter = ',')]
    pub(super) results_allowed_urls: Vec<String>,
}

impl StoreOptions {
    pub(super) fn settings(self, networks: Networks) -> Result<StoreSettings, StartError> {
        let client = request::bounded_client(STORE_TIMEOUT, &networks).map_err(StartError::Http)?;
        Ok(StoreSettings {
            volume_path: self.results_volume_path.filter(|volume| !volume.as_os_str().is_empty()),
            allowed_urls: self.results_allowed_urls.into_iter().filter(|url| !url.is_empty()).collect(),
            tenant_client: Some(TenantClient { client, networks }),
        })
    }
}

/// Label that a namespace must have before its objects can be injection targets. `None` if no label is required.
#[derive(Clone, Debug)]
pub(super) struct NamespaceLabel(Option<(String, String)>);

/// Rejects text without a value, because a misspelled label would allow injections in all namespaces.
fn parse_label(text: &str) -> Result<NamespaceLabel, String> {
    if text.is_empty() {
        return Ok(NamespaceLabel(None));
    }
    let (key, value) = text.split_once('=').filter(|(key, _)| !key.is_empty()).ok_or("must have the form KEY=VALUE")?;
    Ok(NamespaceLabel(Some((key.to_owned(), value.to_owned()))))
}

fn parse_size(text: &str) -> Result<u64, &'static str> {
    soak_expr::parse_bytes(text).ok_or("must be a quantity, such as 100Gi")
}

/// Limits for failure injections.
#[derive(Clone, Debug, clap::Args)]
#[expect(clippy::struct_field_names, reason = "the names are those of the options")]
pub(super) struct InjectionLimitOptions {
    /// Label, as KEY=VALUE, that a namespace must have before injections can affect its objects. If empty, no label is
    /// required.
    #[arg(long, env = "SOAK_INJECTION_NAMESPACE_LABEL", default_value = "soak.dev/injection=allowed", value_parser = parse_label)]
    pub(super) injection_namespace_label: NamespaceLabel,
    /// Namespaces whose objects injections never affect, separated by commas. The namespace of the operator is always
    /// protected.
    #[arg(long, env = "SOAK_INJECTION_PROTECTED_NAMESPACES", default_value = "kube-system", value_delimiter = ',')]
    pub(super) injection_protected_namespaces: Vec<String>,
    /// Allow injections to affect cluster-scoped objects, such as nodes.
    #[arg(long, env = "SOAK_INJECTION_ALLOW_CLUSTER_SCOPED", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub(super) injection_allow_cluster_scoped: bool,
    /// Allow `network` faults with the mode `EphemeralContainer`, where the Role of the run and the policy of its namespace allow them too.
    #[arg(long, env = "SOAK_INJECTION_ALLOW_EPHEMERAL_NETWORK", default_value_t = true, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub(super) injection_allow_ephemeral_network: bool,
    /// Maximum number of objects that one injection affects.
    #[arg(long, env = "SOAK_INJECTION_MAX_TARGETS", default_value_t = 16)]
    pub(super) injection_max_targets: usize,
    /// Maximum percentage of the matching targets that one injection affects.
    #[arg(long, env = "SOAK_INJECTION_MAX_PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u8).range(1..=100))]
    pub(super) injection_max_percent: u8,
    /// Maximum number of injections that are active at the same time. One namespace gets at most half of them.
    #[arg(long, env = "SOAK_INJECTION_MAX_ACTIVE", default_value_t = 16)]
    pub(super) injection_max_active: usize,
    /// Maximum space that a `volumeFill` fault uses in a volume, and maximum memory that a `stress` fault uses in a container.
    #[arg(long, env = "SOAK_INJECTION_MAX_SIZE", default_value = "100Gi", value_parser = parse_size)]
    pub(super) injection_max_size: u64,
}

impl InjectionLimitOptions {
    pub(super) fn limits(self, own_namespace: &str) -> InjectionLimits {
        let Self {
            injection_namespace_label,
            injection_protected_namespaces,
            injection_allow_cluster_scoped,
            injection_allow_ephemeral_network,
            injection_max_targets,
            injection_max_percent,
            injection_max_active,
            injection_max_size,
        } = self;
        let mut protected: BTreeSet<String> =
            injection_protected_namespaces.into_iter().filter(|it| !it.is_empty()).collect();
        protected.insert(own_namespace.to_owned());
        InjectionLimits {
            namespace_label: injection_namespace_label.0,
            protected_namespaces: protected,
            allow_cluster_scoped: injection_allow_cluster_scoped,
            allow_ephemeral_network: injection_allow_ephemeral_network,
            max_targets: injection_max_targets,
            max_percent: usize::from(injection_max_percent),
            max_active: injection_max_active,
            max_bytes: injection_max_size,
        }
    }
}

/// Helper pods of failure injections and steps. They run the image of the operator.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct HelperOptions {
    /// Image of the pods for loads, `stress` faults, node faults and artifacts. Defaults to the image of the operator's own pod.
    #[arg(long, env = "SOAK_HELPER_IMAGE", default_value = "")]
    pub(super) helper_image: String,
    /// Names of the Secrets with which these pods pull the image, separated by commas. They must exist in the namespaces of the pods.
    #[arg(long, env = "SOAK_HELPER_IMAGE_PULL_SECRETS", default_value = "", value_delimiter = ',')]
    helper_image_pull_secrets: Vec<String>,
    /// Namespace of the node helpers. Its Pod Security level must allow privileged pods. If empty, node faults are
    /// disabled.
    #[arg(long, env = "SOAK_NODE_HELPER_NAMESPACE", default_value = "")]
    pub(super) node_helper_namespace: String,
    /// Service account that creates the node helpers. If empty, node faults are disabled.
    #[arg(long, env = "SOAK_NODE_HELPER_SERVICE_ACCOUNT", default_value = "")]
    pub(super) node_helper_service_account: String,
    /// Whether the network plugin of the cluster enforces NetworkPolicies. If absent, a canary pod tests this before each
    /// fault that needs them.
    #[arg(long, env = "SOAK_NETWORK_POLICY_ENFORCED", num_args = 1, action = clap::ArgAction::Set)]
    pub(super) network_policy_enforced: Option<bool>,
}

impl HelperOptions {
    pub(super) fn image(&self) -> Option<String> {
        (!self.helper_image.is_empty()).then(|| self.helper_image.clone())
    }

    pub(super) fn pull_secrets(&self) -> Vec<String> {
        let names = self.helper_image_pull_secrets.iter().map(|name| name.trim());
        names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    /// Returns the settings of the node helpers, or `None` if node faults are disabled.
    pub(super) fn node_helpers(&self) -> Option<HelperSettings> {
        let (namespace, service_account) = (&self.node_helper_namespace, &self.node_helper_service_account);
        let image = self.image().filter(|_| !namespace.is_empty() && !service_account.is_empty())?;
        Some(HelperSettings {
            namespace: namespace.clone(),
            service_account: service_account.clone(),
            image,
            pull_secrets: self.pull_secrets(),
        })
    }
}
