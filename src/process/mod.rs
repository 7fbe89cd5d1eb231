//! Process of the operator: command-line options, connections, HTTP servers and shutdown.
//!
//! This folder may use the controllers and the telemetry. Nothing else in the operator uses it.

pub(crate) mod abort;
mod image;
pub(crate) mod leader;

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
    net::SocketAddr,
    panic::resume_unwind,
    path::PathBuf,
    process::ExitCode,
    thread,
    time::Duration,
};

use clap::Parser;
use ipnet::IpNet;
use rustix::process::{Resource, Rlimit, getrlimit, nice, setrlimit};
use tokio::{
    net::TcpListener,
    runtime::{Handle, RuntimeFlavor},
    signal::unix::{SignalKind, signal},
    sync::watch,
    task::{JoinError, JoinSet},
};
use tracing::{error, info, warn};

use crate::{
    controller::{CACHES, Operator, OperatorSettings},
    process::{abort::abort_all, leader::Leadership},
    telemetry::{self, Health, LogFormat, Metrics, Traces, server},
};
use soak_actions::faults::{HelperSettings, InjectionLimits};
use soak_api;
use soak_expr::blocking;
use soak_limits::{
    LIMITS,
    fair::{self, NAMESPACE},
};
use soak_net::{
    cluster::client,
    request::{self, Networks},
};
use soak_store::{StoreSettings, TenantClient};

/// Time without progress of the main loop after which the liveness probe fails.
const LIVENESS_TIMEOUT: Duration = Duration::from_mins(1);
/// Timeout of a request to an object store.
const STORE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time for running reconciles to finish after a signal.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(4);

const EXIT_CODES: &str = "Exit codes:
  0  The operator was stopped by SIGTERM or SIGINT, or the command succeeded
  1  The operator failed to start or lost the leader lease, or the command failed
  2  The arguments are invalid";

/// Drives soak runs through Kubernetes custom resources.
#[derive(Clone, Debug, Parser)]
#[command(name = "soak-operator", version, after_help = EXIT_CODES)]
pub struct Options {
    /// Address on which the operator serves `/metrics`.
    #[arg(long, env = "SOAK_METRICS_BIND_ADDRESS", default_value = "0.0.0.0:8080")]
    metrics_bind_address: SocketAddr,
    /// Address for `/healthz` and `/readyz`, such as `0.0.0.0:8081`. If absent, the operator serves no probes.
    #[arg(long, env = "SOAK_HEALTH_PROBE_BIND_ADDRESS")]
    health_probe_bind_address: Option<SocketAddr>,
    /// Reconcile only while this replica holds the leader lease in the operator's namespace. Replicas that watch the same namespace
    /// share one lease.
    #[arg(long, env = "SOAK_LEADER_ELECT", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    leader_elect: bool,
    /// Namespace of the operator.
    #[arg(long, env = "POD_NAMESPACE", default_value = "default")]
    namespace: String,
    /// Namespace whose runs the operator executes. Defaults to all namespaces.
    #[arg(long, env = "SOAK_WATCH_NAMESPACE")]
    watch_namespace: Option<String>,
    /// Name of this replica in the leader lease and in events. It must be unique. Defaults to a random name.
    #[arg(long, env = "POD_NAME")]
    instance: Option<String>,
    /// Format of the log lines: `json` or `text`.
    #[arg(long, env = "SOAK_LOG_FORMAT", default_value_t = LogFormat::Json)]
    log_format: LogFormat,
    /// Minimum level of the log lines, or a filter as in `RUST_LOG`.
    #[arg(long, env = "RUST_LOG", default_value = "info,kube_lease_manager=warn")]
    log_level: String,
    /// Maximum number of runs of one namespace that are reconciled concurrently. All namespaces together can have twice
    /// as many.
    #[arg(long, env = "SOAK_MAX_CONCURRENT_RECONCILES", default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=1024))]
    max_concurrent_reconciles: u16,
    /// Number of threads that reconcile runs. One namespace uses at most half of them. Long operations have additional
    /// threads. Defaults to two threads for each processor.
    #[arg(long, env = "SOAK_WORKER_THREADS", value_parser = clap::value_parser!(u16).range(1..=64))]
    worker_threads: Option<u16>,
    /// Maximum number of worker pods of one load.
    #[arg(long, env = "SOAK_LOAD_MAX_WORKERS", default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=256))]
    load_max_workers: u32,
    /// URL of an OpenTelemetry collector that receives the spans of runs over HTTP, such as `http://collector.monitoring:4318`. If absent, the operator exports no spans.
    #[arg(long, env = "SOAK_OTLP_ENDPOINT")]
    otlp_endpoint: Option<String>,
    #[command(flatten)]
    networks: NetworkOptions,
    #[command(flatten)]
    stores: StoreOptions,
    #[command(flatten)]
    injection_limits: InjectionLimitOptions,
    #[command(flatten)]
    helpers: HelperOptions,
    #[command(subcommand)]
    command: Option<Command>,
}

/// Additional commands of this binary.
#[derive(Clone, Debug, clap::Subcommand)]
enum Command {
    /// Abort all runs and injections and wait until all faults are reverted. Run this command before you uninstall the operator.
    AbortAll {
        /// Time after which the command fails and prints the remaining runs and injections.
        #[arg(long, default_value = "4m")]
        timeout: soak_api::Duration,
    },
    #[command(flatten)]
    Helper(soak_helper::Command),
}

/// Networks that users can reach through the operator with HTTP requests, kubeconfigs and object stores.
#[derive(Clone, Debug, clap::Args)]
struct NetworkOptions {
    /// Networks that users can't reach, as CIDRs separated by commas. The host and the link of the operator and the
    /// metadata services of clouds are denied by default.
    #[arg(long, env = "SOAK_DENIED_NETWORKS", value_delimiter = ',')]
    denied_networks: Vec<IpNet>,
    /// Exceptions from the denied networks, as CIDRs separated by commas.
    #[arg(long, env = "SOAK_ALLOWED_NETWORKS", value_delimiter = ',')]
    allowed_networks: Vec<IpNet>,
}

/// Object stores that specs can use.
#[derive(Clone, Debug, clap::Args)]
struct StoreOptions {
    /// Directory that contains all `file:` URLs of specs. If absent, specs can't use `file:` URLs.
    #[arg(long, env = "SOAK_RESULTS_VOLUME_PATH")]
    results_volume_path: Option<PathBuf>,
    /// URLs of object stores, separated by commas, that all specs can access with the identity of the operator. Paths
    /// below these URLs are included.
    #[arg(long, env = "SOAK_RESULTS_ALLOWED_URLS", default_value = "", value_delimiter = ',')]
    results_allowed_urls: Vec<String>,
}

impl StoreOptions {
    fn settings(self, networks: Networks) -> Result<StoreSettings, StartError> {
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
struct NamespaceLabel(Option<(String, String)>);

/// Rejects text without a value, because a misspelled label would allow injections in all namespaces.
fn parse_label(text: &str) -> Result<NamespaceLabel, String> {
    if text.is_empty() {
        return Ok(NamespaceLabel(None));
    }
    let (key, value) = text.split_once('=').filter(|(key, _)| !key.is_empty()).ok_or("must have the form KEY=VALUE")?;
    Ok(NamespaceLabel(Some((key.to_owned(), value.to_owned()))))
}

/// Limits for failure injections.
#[derive(Clone, Debug, clap::Args)]
#[expect(clippy::struct_field_names, reason = "the names are those of the options")]
struct InjectionLimitOptions {
    /// Label, as KEY=VALUE, that a namespace must have before injections can affect its objects. If empty, no label is
    /// required.
    #[arg(long, env = "SOAK_INJECTION_NAMESPACE_LABEL", default_value = "soak.dev/injection=allowed", value_parser = parse_label)]
    injection_namespace_label: NamespaceLabel,
    /// Namespaces whose objects injections never affect, separated by commas. The namespace of the operator is always
    /// protected.
    #[arg(long, env = "SOAK_INJECTION_PROTECTED_NAMESPACES", default_value = "kube-system", value_delimiter = ',')]
    injection_protected_namespaces: Vec<String>,
    /// Allow injections to affect cluster-scoped objects, such as nodes.
    #[arg(long, env = "SOAK_INJECTION_ALLOW_CLUSTER_SCOPED", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    injection_allow_cluster_scoped: bool,
    /// Maximum number of objects that one injection affects.
    #[arg(long, env = "SOAK_INJECTION_MAX_TARGETS", default_value_t = 16)]
    injection_max_targets: usize,
    /// Maximum percentage of the matching targets that one injection affects.
    #[arg(long, env = "SOAK_INJECTION_MAX_PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u8).range(1..=100))]
    injection_max_percent: u8,
    /// Maximum number of injections that are active at the same time. One namespace gets at most half of them.
    #[arg(long, env = "SOAK_INJECTION_MAX_ACTIVE", default_value_t = 16)]
    injection_max_active: usize,
}

impl InjectionLimitOptions {
    fn limits(self, own_namespace: &str) -> InjectionLimits {
        let Self {
            injection_namespace_label,
            injection_protected_namespaces,
            injection_allow_cluster_scoped,
            injection_max_targets,
            injection_max_percent,
            injection_max_active,
        } = self;
        let mut protected: BTreeSet<String> =
            injection_protected_namespaces.into_iter().filter(|it| !it.is_empty()).collect();
        protected.insert(own_namespace.to_owned());
        InjectionLimits {
            namespace_label: injection_namespace_label.0,
            protected_namespaces: protected,
            allow_cluster_scoped: injection_allow_cluster_scoped,
            max_targets: injection_max_targets,
            max_percent: usize::from(injection_max_percent),
            max_active: injection_max_active,
        }
    }
}

/// Helper pods of failure injections and steps. They run the image of the operator.
#[derive(Clone, Debug, clap::Args)]
struct HelperOptions {
    /// Image of the pods for loads, `stress` faults, node faults and artifacts. Defaults to the image of the operator's own pod.
    #[arg(long, env = "SOAK_HELPER_IMAGE", default_value = "")]
    helper_image: String,
    /// Namespace of the node helpers. Its Pod Security level must allow privileged pods. If empty, node faults are
    /// disabled.
    #[arg(long, env = "SOAK_NODE_HELPER_NAMESPACE", default_value = "")]
    node_helper_namespace: String,
    /// Service account that creates the node helpers. If empty, node faults are disabled.
    #[arg(long, env = "SOAK_NODE_HELPER_SERVICE_ACCOUNT", default_value = "")]
    node_helper_service_account: String,
    /// Whether the network plugin of the cluster enforces NetworkPolicies. If absent, faults that need NetworkPolicies
    /// report that their effect is not verified.
    #[arg(long, env = "SOAK_NETWORK_POLICY_ENFORCED", num_args = 1, action = clap::ArgAction::Set)]
    network_policy_enforced: Option<bool>,
}

impl HelperOptions {
    fn image(&self) -> Option<String> {
        (!self.helper_image.is_empty()).then(|| self.helper_image.clone())
    }

    /// Returns the settings of the node helpers, or `None` if node faults are disabled.
    fn node_helpers(&self) -> Option<HelperSettings> {
        let (namespace, service_account) = (&self.node_helper_namespace, &self.node_helper_service_account);
        let image = self.image().filter(|_| !namespace.is_empty() && !service_account.is_empty())?;
        Some(HelperSettings { namespace: namespace.clone(), service_account: service_account.clone(), image })
    }
}

/// Reason why the operator failed to start or stopped without a signal.
#[derive(Debug, thiserror::Error)]
enum StartError {
    #[error("--otlp-endpoint: {0}")]
    Traces(String),
    #[error(
        "failed to load the cluster configuration: {0}; set KUBECONFIG or run the operator in a pod with a service account"
    )]
    NoCluster(#[source] kube::config::InferConfigError),
    #[error("failed to connect to the API server: {0}")]
    Api(#[source] kube::Error),
    #[error("failed to listen on {address}: {source}; choose another {option}")]
    Listen { option: &'static str, address: SocketAddr, source: std::io::Error },
    #[error("failed to acquire the leader lease: {0}")]
    Lease(#[source] kube_lease_manager::LeaseManagerError),
    #[error("failed to create an HTTP client: {0}")]
    Http(#[source] reqwest::Error),
    #[error("lost the leader lease")]
    LeaseLost,
    #[error("the main task panicked: {0}")]
    Panic(#[source] JoinError),
    #[error("failed to install signal handlers: {0}")]
    Signals(#[source] std::io::Error),
}

/// Runs the operator until it receives a signal.
pub fn main(mut options: Options) -> ExitCode {
    match options.command.take() {
        Some(Command::Helper(command)) => return soak_helper::main(command),
        Some(Command::AbortAll { timeout }) => return abort(options.watch_namespace.as_deref(), timeout),
        None => {}
    }
    if let Err(error) = telemetry::logging::init(options.log_format, &options.log_level) {
        eprintln!("soak-operator: {error}");
        return ExitCode::FAILURE;
    }
    // Watches and requests of all tenants can exceed the default soft limit of many container runtimes, which is 1,024 open files.
    let files = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }) {
        warn!(%error, "failed to increase the limit for open files");
    }
    blocking::set_runner(run_with_low_priority);
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(options.worker_threads.map_or_else(fair::thread_count, usize::from));
    let runtime = match builder.enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            error!(%error, "failed to start the runtime");
            return ExitCode::FAILURE;
        }
    };
    keep_workers_awake(runtime.handle().clone());
    // The main thread would otherwise poll this future itself instead of the worker threads.
    let result = runtime
        .block_on(async { tokio::spawn(run(options)).await.unwrap_or_else(|error| Err(StartError::Panic(error))) });
    // The process doesn't wait for requests that have no response yet. The next process observes their effects.
    runtime.shutdown_timeout(Duration::from_millis(500));
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            error!(%error, "operator failed");
            ExitCode::FAILURE
        }
    }
}

/// Wakes an idle worker thread several times per second. If the worker that polls sockets and timers starts a long task, tokio does not
/// wake another worker. One tenant could then block all reverts and the health probes.
fn keep_workers_awake(runtime: Handle) {
    const INTERVAL: Duration = Duration::from_millis(250);
    thread::spawn(move || {
        loop {
            thread::sleep(INTERVAL);
            runtime.spawn(async {});
        }
    });
}

/// Runs the command `abort-all`. An empty namespace stands for all namespaces.
fn abort(namespace: Option<&str>, timeout: soak_api::Duration) -> ExitCode {
    let work = async {
        let config = kube::Config::infer().await.map_err(|error| StartError::NoCluster(error).to_string())?;
        let client = client::connect(config).map_err(|error| StartError::Api(error).to_string())?;
        let namespace = namespace.filter(|namespace| !namespace.is_empty());
        abort_all(&client, namespace, timeout.as_std()).await.map_err(|error| error.to_string())
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime.map_err(|error| format!("failed to start a thread: {error}")).and_then(|it| it.block_on(work)) {
        Ok(()) => {
            println!("no run or injection is active");
            ExitCode::SUCCESS
        }
        Err(error) => {
            // The error contains status messages of runs and injections, which can contain text from a user's server.
            eprintln!("error: {}", soak_api::text::printable(&error));
            ExitCode::FAILURE
        }
    }
}

/// Increment of the nice value of these threads. Compared with other threads, they get a tenth of the processor time.
const LOW_PRIORITY: i32 = 10;

/// Runs a long operation on a thread with a low priority, so that reconciles don't wait for a processor. Another
/// thread executes the other tasks of the current thread in this time.
fn run_with_low_priority(work: &mut (dyn FnMut() + Send)) {
    let runtime = Handle::try_current().ok().filter(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread);
    // A long operation can contain further long operations. Its thread has no runtime, so they don't wait for a second
    // permit.
    let Some(runtime) = runtime else { return work() };
    tokio::task::block_in_place(|| {
        let namespace = NAMESPACE.try_with(Clone::clone).unwrap_or_default();
        fair::release_thread();
        let _processor = runtime.block_on(LIMITS.long_operations.acquire(&namespace));
        let work = || {
            // If the priority can't be lowered, the operation runs with the normal priority.
            let _ = nice(LOW_PRIORITY);
            work();
        };
        thread::scope(|scope| scope.spawn(work).join()).unwrap_or_else(|panic| resume_unwind(panic));
        // The task keeps its processor while it waits. This limits the number of tasks that continue after the timeout.
        runtime.block_on(fair::reclaim_thread());
    });
}

/// Returns a value that becomes true at SIGTERM or SIGINT.
fn watch_signals() -> Result<watch::Receiver<bool>, StartError> {
    let (stop, stopped) = watch::channel(false);
    let mut terminate = signal(SignalKind::terminate()).map_err(StartError::Signals)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(StartError::Signals)?;
    tokio::spawn(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        info!("received a signal; shutting down");
        let _ = stop.send(true);
    });
    Ok(stopped)
}

async fn run(mut options: Options) -> Result<(), StartError> {
    let stopped = watch_signals()?;
    let stop_requested = || {
        let mut stopped = stopped.clone();
        async move {
            let _ = stopped.wait_for(|stop| *stop).await;
        }
    };

    let metrics = Metrics::new(env!("CARGO_PKG_VERSION"));
    let health = Health::new(LIVENESS_TIMEOUT);
    let mut servers = JoinSet::new();
    let listener = listen("--metrics-bind-address", options.metrics_bind_address).await?;
    servers.spawn(server::serve(listener, server::metrics_router(metrics.clone()), stop_requested()));
    if let Some(address) = options.health_probe_bind_address {
        let listener = listen("--health-probe-bind-address", address).await?;
        servers.spawn(server::serve(listener, server::probe_router(health.clone()), stop_requested()));
    }

    let config = kube::Config::infer().await.map_err(StartError::NoCluster)?;
    let client = client::connect(config).map_err(StartError::Api)?;
    options.instance = options.instance.filter(|name| !name.is_empty());
    let instance = replica_name(options.instance.as_deref());
    // Manifests set an empty variable to watch all namespaces.
    let watched = options.watch_namespace.take().filter(|namespace| !namespace.is_empty());
    let work = async {
        // A replica that waits for the lease is alive and ready to become the leader.
        let pulse = tokio::spawn(tick_health(health.clone()));
        let leadership = if options.leader_elect {
            tokio::select! {
                won = Leadership::acquire(client.clone(), &options.namespace, watched.as_deref(), &instance) => Some(won.map_err(StartError::Lease)?),
                () = stop_requested() => return Ok(()),
            }
        } else {
            None
        };
        pulse.abort();
        if let Some(pod) = options.instance.as_deref().filter(|_| options.helpers.helper_image.is_empty()) {
            let image = image::pod_image(&client, &options.namespace, pod).await.map_err(StartError::Api)?;
            options.helpers.helper_image = image.unwrap_or_default();
        }
        health.register(CACHES);
        let own_namespace = options.namespace;
        let networks = Networks::new(options.networks.allowed_networks, options.networks.denied_networks);
        let settings = OperatorSettings {
            instance,
            concurrency: options.max_concurrent_reconciles,
            max_workers: options.load_max_workers,
            traces: options
                .otlp_endpoint
                .filter(|it| !it.is_empty())
                .map(|it| Traces::start(&it))
                .transpose()
                .map_err(StartError::Traces)?,
            own_namespace: own_namespace.clone(),
            namespace: watched,
            networks: networks.clone(),
            stores: options.stores.settings(networks.clone())?,
            faults: soak_actions::faults::FaultSettings {
                limits: options.injection_limits.limits(&own_namespace),
                networks,
                helper_image: options.helpers.image(),
                node_helper: options.helpers.node_helpers(),
                network_policy_enforced: options.helpers.network_policy_enforced,
            },
        };
        tokio::spawn(soak_limits::clock::detect_pauses());
        let traces = settings.traces.clone();
        let operator = Operator::start(client, settings, metrics, health).await.map_err(StartError::Api)?;
        info!(version = env!("CARGO_PKG_VERSION"), "operator started");
        let lost = leadership.as_ref().map(Leadership::wait_until_lost);
        let lost = async move {
            match lost {
                Some(lost) => lost.await,
                None => std::future::pending().await,
            }
        };
        let result = tokio::select! {
            () = operator.run(stop_requested()) => Ok(()),
            () = lost => Err(StartError::LeaseLost),
        };
        if let Some(traces) = traces {
            traces.flush().await;
        }
        if let Some(leadership) = leadership {
            leadership.resign().await;
        }
        result
    };
    let limit = async {
        stop_requested().await;
        tokio::time::sleep(SHUTDOWN_TIMEOUT).await;
    };
    let result = tokio::select! {
        result = work => result,
        () = limit => Ok(()),
    };
    servers.abort_all();
    result
}

async fn listen(option: &'static str, address: SocketAddr) -> Result<TcpListener, StartError> {
    TcpListener::bind(address).await.map_err(|source| StartError::Listen { option, address, source })
}

/// Returns the name of this replica. A process ID would not be unique, because replicas in containers often have the
/// same one.
fn replica_name(pod_name: Option<&str>) -> String {
    pod_name.map_or_else(|| format!("soak-operator-{:016x}", RandomState::new().hash_one(())), ToOwned::to_owned)
}

async fn tick_health(health: Health) {
    loop {
        health.tick();
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    };

    use soak_expr::{Condition, Scope, render_json};

    use serde_json::json;

    use super::*;

    /// Evaluates an expression that exceeds its cost limit.
    fn evaluate_slow_expression() {
        let scope = Scope::new().with("list", json!((0..3_000).collect::<Vec<_>>()));
        let condition = Condition::parse("list.all(a, list.all(b, a + b >= 0))", &scope.variable_names()).unwrap();
        assert!(condition.evaluate(&scope).is_err(), "the cost limit applies");
    }

    #[test]
    fn replicas_without_pod_name_have_different_names() {
        // Both have the same process ID, as the first processes of two containers do.
        assert_ne!(replica_name(None), replica_name(None));
        assert_eq!(replica_name(Some("soak-operator-0")), "soak-operator-0");
    }

    #[test]
    fn slow_expression_does_not_block_other_tasks() {
        blocking::set_runner(run_with_low_priority);
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let (evaluating, turns) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
        let (busy, counted) = (evaluating.clone(), turns.clone());
        runtime.block_on(async {
            let other = tokio::spawn(async move {
                loop {
                    counted.fetch_add(usize::from(busy.load(Ordering::SeqCst)), Ordering::SeqCst);
                    tokio::task::yield_now().await;
                }
            });
            let long = tokio::spawn(async move {
                evaluating.store(true, Ordering::SeqCst);
                evaluate_slow_expression();
                evaluating.store(false, Ordering::SeqCst);
            });
            long.await.unwrap();
            other.abort();
        });
        assert!(turns.load(Ordering::SeqCst) > 0, "the expression blocked the only worker thread");
    }

    #[test]
    fn timers_fire_while_long_task_blocks_worker() {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        keep_workers_awake(runtime.handle().clone());
        let (sender, receiver) = std::sync::mpsc::channel();
        let long = runtime.spawn(async move {
            tokio::time::sleep(Duration::from_millis(100)).await;
            receiver.recv_timeout(Duration::from_secs(30))
        });
        runtime.spawn(async move {
            tokio::time::sleep(Duration::from_millis(600)).await;
            sender.send(())
        });
        assert_eq!(runtime.block_on(long).unwrap(), Ok(()));
    }

    /// The calling thread would keep the finished part of the manifest while it waits for the next expression.
    #[test]
    fn manifest_with_slow_expressions_takes_no_memory_on_waiting_thread() {
        blocking::set_runner(run_with_low_priority);
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let manifest = json!(["${long}", "${[1].map(x, x)}"]);
        let scope = Scope::new().with("long", json!("a".repeat(500_000)));
        let render = || assert!(render_json(&manifest, &scope).is_ok());
        let allocated = runtime.block_on(async { allocation_counter::measure(render) });
        assert!(allocated.bytes_total < 100_000, "{allocated:?}");
    }
}
