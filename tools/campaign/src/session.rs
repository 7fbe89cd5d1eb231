//! Executes one session: creates the namespace and the workload, starts operators behind proxies, injects faults, and checks the history.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
    sync::mpsc::UnboundedReceiver,
    task::{JoinSet, block_in_place},
};

use crate::{
    api::ApiClient,
    checker::{self, SessionInfo, Violation},
    injections,
    process::{LaunchOptions, Process},
    proxy::{self, Proxy},
    script::{EnvironmentFault, Script},
    state::SessionState,
    targets::Toxiproxy,
    tls::Identity,
    user::{self, Sandbox},
    watcher, workload,
};

/// Time limit for all runs and injections to finish.
const LIMIT: Duration = Duration::from_secs(150);
/// Time limit for sessions with a silent watch. The operator needs two minutes to notice it.
const SILENT_LIMIT: Duration = Duration::from_secs(330);
/// Time after which no further faults start, so that all runs can finish.
const FAULTS_END: Duration = Duration::from_mins(1);
/// Time that an operator needs to start.
const START_TIME: Duration = Duration::from_secs(2);
/// Time that a restarted or resumed server needs to respond normally.
const RECOVERY_TIME: Duration = Duration::from_secs(5);
/// Number of updates of each pod after a restart of the kubelet, and the time between them.
const POD_UPDATES: usize = 5;
const POD_UPDATE_INTERVAL: Duration = Duration::from_secs(2);
/// Time from the start of the session to `startAt` of the injection `later`.
const INJECTION_DELAY: Duration = Duration::from_secs(5);
/// Time after the end of the workload in which the operator must not write.
const QUIET_PERIOD: Duration = Duration::from_millis(1_500);

/// Machine that runs the cluster.
pub trait Machine: Send + Sync {
    /// Kills and restarts a daemon.
    fn restart(&self, daemon: &str) -> Result<()>;
    /// Sends a signal to a daemon.
    fn signal(&self, daemon: &str, signal: &str) -> Result<()>;
    /// Deletes all revisions in etcd except the newest.
    fn compact(&self) -> Result<()>;
}

/// Configuration of all sessions.
#[derive(Clone)]
pub struct Setup {
    /// API server without a proxy.
    pub server: ApiClient,
    /// Certificate of the proxies.
    pub identity: Identity,
    /// Path of the operator.
    pub program: PathBuf,
    /// Path of the Toxiproxy server.
    pub toxiproxy: PathBuf,
    /// Guard of the operator to disable.
    pub disabled_guard: Option<String>,
    /// Machine that runs the cluster.
    pub machine: Arc<dyn Machine>,
    /// Directory for logs and histories.
    pub directory: PathBuf,
    /// Whether to keep the histories of successful sessions.
    pub keep: bool,
}

/// Result of a session.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Seed of the script.
    pub seed: u64,
    /// Scenario of the script.
    pub scenario: &'static str,
    /// Violated rules.
    pub violations: Vec<Violation>,
    /// Number of the campaign's faults by kind.
    pub faults: BTreeMap<String, u64>,
    /// Number of faults from injections.
    pub injected: usize,
    /// Number of faults from injections that were not reverted.
    pub left: usize,
    /// Number of requests from operators.
    pub requests: usize,
    /// Names of all writes.
    pub keys: BTreeSet<String>,
    /// Writes at which the operator was killed, and whether they were executed first.
    pub crashed: BTreeSet<(String, bool)>,
    /// Duration of the session in seconds.
    pub seconds: f64,
    /// Directory with the logs and the history.
    pub directory: PathBuf,
}

/// Executes a session.
///
/// # Errors
///
/// Returns an error if the setup of the session fails. Wrong behavior of the operator is not an error, but a violation.
pub async fn run(setup: &Setup, script: Script) -> Result<Outcome> {
    let started_at = Instant::now();
    let (seed, scenario) = (script.seed, script.scenario);
    let random = fastrand::u32(..);
    let (namespace, node) = (format!("f-{seed}-{random:08x}"), format!("t-node-{random:08x}"));
    let directory = setup.directory.join(format!("{scenario}-{seed}"));
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory)?;
    fs::write(directory.join("script.txt"), format!("{script:#?}\n"))?;
    let sandbox = Sandbox { server: setup.server.clone(), namespace, node };
    sandbox.prepare().await?;
    let (http, address) = proxy::listen().await?;
    let toxiproxy = Toxiproxy::start(&setup.toxiproxy, &address.to_string()).await?;
    let (state, environment) = SessionState::new(script.clone());
    let state = Arc::new(state);
    let mut tasks = JoinSet::new();
    let watch = watcher::watch(&setup.server, &sandbox.namespace, &sandbox.node, &state).await?;
    let processes = start_operators(setup, &script, &sandbox, &directory, &state, &mut tasks).await?;
    tasks.spawn(serve_http(http));
    let toxics = start_toxiproxy_proxy(&toxiproxy, &processes, &state, &mut tasks).await?;
    let mut runs = workload::runs(&format!("http://{address}/"), script.operators > 1 && !script.election);
    if script.has_tests {
        sandbox.create_tested_workload().await?;
        runs.extend(workload::tests());
    }
    let at = (chrono::Utc::now() + INJECTION_DELAY).to_rfc3339_opts(chrono::SecondsFormat::Secs, true);
    let injections = injections::injections(&toxics, &sandbox.node, &at);
    sandbox.create_runs(&runs).await?;
    sandbox.create_injections(&injections).await?;
    tasks.spawn(sandbox.clone().perform_user_actions(state.clone()));
    if script.second_writer {
        tasks.spawn(sandbox.clone().write_statuses(state.clone()));
    }
    if script.scenario == "squatters" {
        tasks.spawn(sandbox.clone().delete_squatters(state.clone()));
    }
    tasks.spawn(inject_environment_faults(setup.clone(), sandbox.clone(), state.clone(), environment));
    let limit = if script.is_silent() { SILENT_LIMIT } else { LIMIT };
    while started_at.elapsed() < limit && !all_finished(&state, runs.len(), injections.len()) {
        tokio::time::sleep(Duration::from_millis(100)).await;
        if started_at.elapsed() > FAULTS_END {
            state.disable_faults();
        }
    }
    state.disable_faults();
    tokio::time::sleep(QUIET_PERIOD).await;
    let mut violations =
        if scenario == "namespace-deleted" { check_namespace_deletion(&sandbox).await } else { Vec::new() };
    tasks.shutdown().await;
    for process in &processes {
        process.reap().await;
    }
    drop(watch);
    let remaining = sandbox.remaining_faults(&toxiproxy.server, &state, scenario != "namespace-deleted").await?;
    sandbox.clean_up().await;
    violations.extend(remaining.iter().map(|message| Violation { rule: "remaining fault", message: message.clone() }));
    let session = SessionInfo {
        scenario,
        keeps_verdicts: script.keeps_verdicts(),
        loses_events: script.loses_events(),
        expected: &runs,
        injections: &injections,
    };
    let outcome = state.recorder.with(|history| {
        // The proxies of other sessions need this thread in the meantime.
        violations.extend(block_in_place(|| checker::check(history, &session)));
        if setup.keep || !violations.is_empty() {
            let _ = fs::write(directory.join("history.jsonl"), history.dump());
        }
        let writes = || history.requests.iter().filter(|request| request.key.is_some());
        let crashed = writes().filter_map(|request| match request.fault.as_deref() {
            Some("KillBefore") => Some((request.key.clone()?, false)),
            Some("KillAfter") if request.is_committed() => Some((request.key.clone()?, true)),
            _ => None,
        });
        Outcome {
            seed,
            scenario,
            faults: state.counts(),
            injected: checker::count_faults(history),
            left: remaining.len(),
            requests: history.requests.len(),
            keys: writes().filter_map(|request| request.key.clone()).collect(),
            crashed: crashed.collect(),
            seconds: started_at.elapsed().as_secs_f64(),
            violations: std::mem::take(&mut violations),
            directory: directory.clone(),
        }
    });
    Ok(outcome)
}

async fn start_operators(
    setup: &Setup,
    script: &Script,
    sandbox: &Sandbox,
    directory: &std::path::Path,
    state: &Arc<SessionState>,
    tasks: &mut JoinSet<()>,
) -> Result<Vec<Arc<Process>>> {
    let mut processes = Vec::new();
    for number in 0..script.operators {
        let (listener, address) = proxy::listen().await?;
        let kubeconfig = directory.join(format!("operator-{number}.kubeconfig"));
        setup.identity.write_kubeconfig(address, &kubeconfig)?;
        let namespace = sandbox.namespace.as_str();
        let mut arguments: Vec<String> = [
            "--metrics-bind-address",
            "127.0.0.1:0",
            "--allowed-networks=127.0.0.0/8,::1/128",
            "--watch-namespace",
            namespace,
            "--namespace",
            &sandbox.operator_namespace(),
            "--injection-allow-cluster-scoped",
            "--injection-max-active",
            "64",
        ]
        .map(str::to_owned)
        .into();
        if script.election {
            arguments.push("--leader-elect".into());
        }
        let launch = LaunchOptions {
            program: setup.program.clone(),
            kubeconfig,
            arguments,
            disabled_guard: setup.disabled_guard.clone(),
            directory: directory.to_owned(),
        };
        let process = Arc::new(Process::new(number, launch));
        let proxy = Proxy { server: setup.server.clone(), process: process.clone(), state: state.clone() };
        tasks.spawn(Arc::new(proxy).serve(listener, Some(setup.identity.clone())));
        process.start()?;
        tasks.spawn(restart_after_exit(process.clone(), state.clone(), script.stale, script.seed));
        processes.push(process);
    }
    Ok(processes)
}

/// Starts a proxy for Toxiproxy, which also records requests and injects faults. Returns its URL.
async fn start_toxiproxy_proxy(
    toxiproxy: &Toxiproxy,
    processes: &[Arc<Process>],
    state: &Arc<SessionState>,
    tasks: &mut JoinSet<()>,
) -> Result<String> {
    let (listener, address) = proxy::listen().await?;
    // The proxy attributes all requests to the first operator. No script depends on it.
    let process = processes.first().context("the script has no operator")?.clone();
    let proxy = Proxy { server: toxiproxy.server.clone(), process, state: state.clone() };
    tasks.spawn(Arc::new(proxy).serve(listener, None));
    Ok(format!("http://{address}"))
}

/// Restarts an operator whenever it was killed or has exited.
async fn restart_after_exit(process: Arc<Process>, state: Arc<SessionState>, outdated: bool, seed: u64) {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut interval = tokio::time::interval(Duration::from_millis(200));
    loop {
        tokio::select! {
            () = process.wait_until_killed() => {}
            _ = interval.tick() => {
                // The operator exits when it loses its lease, or can't reach the server when it starts.
                if !process.has_exited() {
                    continue;
                }
                state.count("EndedByItself");
            }
        }
        let stopped_at = state.recorder.now();
        process.reap().await;
        tokio::time::sleep(Duration::from_millis(rng.u64(..1_000))).await;
        if let Some(until) = state.down_until() {
            tokio::time::sleep_until(until.into()).await;
        }
        state.recorder.outage(stopped_at, state.recorder.now() + START_TIME.as_millis());
        if outdated {
            state.use_stale_lists(process.starts() + 1);
        }
        if process.start().is_err() {
            return;
        }
    }
}

/// Injects the faults of the operator's environment.
async fn inject_environment_faults(
    setup: Setup,
    sandbox: Sandbox,
    state: Arc<SessionState>,
    mut environment: UnboundedReceiver<EnvironmentFault>,
) {
    while let Some(fault) = environment.recv().await {
        state.count(&crate::state::fault_kind(&format!("{fault:?}")));
        let machine = setup.machine.clone();
        let (started_at, affects_cluster) = (state.recorder.now(), fault.affects_cluster());
        let result = match fault {
            EnvironmentFault::Cut(milliseconds) => {
                state.cut(Duration::from_millis(milliseconds));
                Ok(())
            }
            EnvironmentFault::DeleteRuns => {
                let mut result = Ok(());
                for run in user::newest(&state) {
                    let path = sandbox.run_path(run.name());
                    result = setup.server.call(http::Method::DELETE, &path, None).await.map(|_| ());
                }
                let injections = sandbox.path("/apis/soak.dev/v1alpha1", "failureinjections");
                result.and(setup.server.call(http::Method::DELETE, &injections, None).await.map(|_| ()))
            }
            EnvironmentFault::DeleteNamespace => sandbox.delete().await,
            EnvironmentFault::Revoke(milliseconds) => {
                state.outage(Duration::from_millis(milliseconds) + RECOVERY_TIME);
                let revoked = sandbox.revoke().await;
                tokio::time::sleep(Duration::from_millis(milliseconds)).await;
                revoked.and(sandbox.grant().await)
            }
            EnvironmentFault::Halt(milliseconds) => {
                let halted = sandbox.set_kill_switch(true).await;
                tokio::time::sleep(Duration::from_millis(milliseconds)).await;
                halted.and(sandbox.set_kill_switch(false).await)
            }
            EnvironmentFault::RestartServer => machine.restart("kube-apiserver"),
            EnvironmentFault::RestartManager => machine.restart("kube-controller-manager"),
            EnvironmentFault::RestartKubelet => {
                let restarted = machine.restart("kubelet");
                for _ in 0..POD_UPDATES {
                    tokio::time::sleep(POD_UPDATE_INTERVAL).await;
                    // The next update follows soon, so ignore errors.
                    let _ = sandbox.touch_pods().await;
                }
                restarted
            }
            EnvironmentFault::Compact => machine.compact(),
            EnvironmentFault::StopEtcd(milliseconds) => {
                let stopped = machine.signal("etcd", "-STOP");
                tokio::time::sleep(Duration::from_millis(milliseconds)).await;
                stopped.and(machine.signal("etcd", "-CONT"))
            }
        };
        if affects_cluster {
            state.recorder.outage(started_at, state.recorder.now() + RECOVERY_TIME.as_millis());
        }
        if let Err(error) = result {
            eprintln!("   failed to inject a fault: {error:#}");
        }
    }
}

fn all_finished(state: &SessionState, runs: usize, injections: usize) -> bool {
    let newest = user::newest(state);
    if newest.len() < runs || !newest.iter().all(|run| user::has_finished(run)) {
        return false;
    }
    let newest = state.recorder.newest("failureinjections");
    newest.len() >= injections && newest.iter().all(|injection| user::injection_has_finished(injection))
}

/// Checks L3 for the whole namespace: it is deleted without help.
async fn check_namespace_deletion(sandbox: &Sandbox) -> Vec<Violation> {
    let deadline = Instant::now() + Duration::from_mins(1);
    let path = format!("/api/v1/namespaces/{}", sandbox.namespace);
    let mut last = serde_json::Value::Null;
    while Instant::now() < deadline {
        match sandbox.server.get(&path).await {
            Ok(None) => return Vec::new(),
            Ok(Some(object)) => last = object["status"].clone(),
            Err(_) => {}
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    vec![Violation { rule: "L3", message: format!("the deleted namespace still exists: {last}") }]
}

/// Responds to each request with status code 200 and a JSON object.
async fn serve_http(listener: TcpListener) {
    const RESPONSE: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 14\r\nConnection: close\r\n\r\n{\"good\": true}";
    while let Ok((mut connection, _)) = listener.accept().await {
        tokio::spawn(async move {
            let mut request = vec![0; 4_096];
            let _ = connection.read(&mut request).await;
            let _ = connection.write_all(RESPONSE).await;
            let _ = connection.shutdown().await;
        });
    }
}
