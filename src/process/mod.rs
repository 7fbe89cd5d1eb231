//! Process of the operator: command-line options, connections, HTTP servers and shutdown.
//!
//! This folder may use the controllers and the telemetry. Nothing else in the operator uses it.

pub(crate) mod abort;
mod image;
pub(crate) mod leader;
mod options;
mod threads;

use std::{
    hash::{BuildHasher, RandomState},
    net::SocketAddr,
    process::ExitCode,
    time::Duration,
};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::{
    net::TcpListener,
    signal::unix::{SignalKind, signal},
    sync::watch,
    task::{JoinError, JoinSet},
};
use tracing::{error, info, warn};

use crate::{
    controller::{CACHES, Operator, OperatorSettings},
    process::{abort::abort_all, leader::Leadership},
    telemetry::{self, Health, Metrics, Traces, server},
};
use options::Command;
use soak_api;
use soak_expr::blocking;
use soak_net::{cluster::client, networks::Networks};
use threads::{keep_workers_awake, run_with_low_priority};

pub use options::Options;

/// Time without progress of the main loop after which the liveness probe fails.
const LIVENESS_TIMEOUT: Duration = Duration::from_mins(1);
/// Time for running reconciles to finish after a signal.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(4);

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
    #[error(
        "failed to create an HTTP client: {0}; the image needs certificate authorities, or SSL_CERT_FILE must name some"
    )]
    Http(String),
    #[error("--https-proxy: must be a URL such as http://proxy.example:3128")]
    Proxy(#[source] reqwest::Error),
    #[error("{old} has no effect, so namespaces would lose their protection; rename it to {new}")]
    RenamedProtection { old: &'static str, new: &'static str },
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
        Some(Command::Helper(command)) => return soak_helper::main(*command),
        Some(Command::AbortAll { timeout }) => return abort(options.watch_namespace.as_deref(), timeout),
        None => {}
    }
    if let Err(error) = telemetry::logging::init(options.log_format, &options.log_level) {
        eprintln!("soak-operator: {error}");
        return ExitCode::FAILURE;
    }
    if let Err(error) = check_protections(|name| std::env::var_os(name).is_some()) {
        error!(%error, "operator failed");
        return ExitCode::FAILURE;
    }
    // Watches and requests of all tenants can exceed the default soft limit of many container runtimes, which is 1,024 open files.
    let files = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }) {
        warn!(%error, "failed to increase the limit for open files");
    }
    blocking::set_runner(run_with_low_priority);
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(options.worker_threads.map_or_else(threads::default_workers, usize::from));
    let runtime = match builder.thread_stack_size(soak_api::limits::STACK).enable_all().build() {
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

/// Refuses variables with which an administrator believes to have limited the faults. An unknown option is an error anyway.
fn check_protections(is_set: impl Fn(&str) -> bool) -> Result<(), StartError> {
    for (old, new) in [
        ("SOAK_INJECTION_PROTECTED", "SOAK_INJECTION_PROTECTED_NAMESPACES"),
        ("SOAK_INJECTION_OPT_IN", "SOAK_INJECTION_NAMESPACE_LABEL"),
    ] {
        if is_set(old) {
            return Err(StartError::RenamedProtection { old, new });
        }
    }
    Ok(())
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

    let metrics = Metrics::new(env!("CARGO_PKG_VERSION")).with_process();
    let health = Health::new(LIVENESS_TIMEOUT).with_long_operations(&soak_limits::LIMITS.long_operations);
    let mut servers = start_servers(&options, &metrics, &health, stop_requested).await?;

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
        let mut networks = Networks::new(options.networks.allowed_networks, options.networks.denied_networks)
            .with_isolation(soak_net::isolation::Isolation::new(client.clone(), options.networks.shared_services));
        if let Some(proxy) = options.networks.https_proxy.filter(|url| !url.is_empty()) {
            networks = networks.with_proxy(&proxy, &options.networks.no_proxy).map_err(StartError::Proxy)?;
        }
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
                pull_secrets: options.helpers.pull_secrets(),
                node_helper: options.helpers.node_helpers(),
                network_policy_enforced: options.helpers.network_policy_enforced,
                secrets: soak_actions::connection::Secrets::default(),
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

/// Starts the servers for metrics and probes. Without their own address, the probes share that of the metrics.
async fn start_servers<F: Future<Output = ()> + Send + 'static>(
    options: &Options,
    metrics: &Metrics,
    health: &Health,
    stop_requested: impl Fn() -> F,
) -> Result<JoinSet<()>, StartError> {
    let mut servers = JoinSet::new();
    let listener = listen("--metrics-bind-address", options.metrics_bind_address).await?;
    let (mut routes, probes) = (server::metrics_router(metrics.clone()), server::probe_router(health.clone()));
    if let Some(address) = options.health_probe_bind_address {
        servers.spawn(server::serve(listen("--health-probe-bind-address", address).await?, probes, stop_requested()));
    } else {
        routes = routes.merge(probes);
    }
    servers.spawn(server::serve(listener, routes, stop_requested()));
    Ok(servers)
}

async fn listen(option: &'static str, address: SocketAddr) -> Result<TcpListener, StartError> {
    let mut listener = TcpListener::bind(address).await;
    // On Linux, `[::]` also accepts IPv4, but it doesn't exist on a node without IPv6.
    if listener.is_err() && address.ip() == std::net::Ipv6Addr::UNSPECIFIED {
        listener = TcpListener::bind((std::net::Ipv4Addr::UNSPECIFIED, address.port())).await;
    }
    listener.map_err(|source| StartError::Listen { option, address, source })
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
    fn renamed_protection_stops_start_and_names_new_variable() {
        let error = check_protections(|name| name == "SOAK_INJECTION_OPT_IN").unwrap_err().to_string();
        assert!(error.ends_with("rename it to SOAK_INJECTION_NAMESPACE_LABEL"), "{error}");
        assert!(check_protections(|name| name == "SOAK_INJECTION_PROTECTED").is_err());
        assert!(check_protections(|name| name == "SOAK_INJECTION_PROTECTED_NAMESPACES").is_ok());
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
