//! Fix for a missing recovery. The state of the pods chooses it, and the fault only if no inspector has seen that state.

use crate::words::{self, counted};
use soak_api::{
    checkpoint::Runtime,
    findings::{ExperimentKind, Fault, PodState, PodStateKind},
};

const FAILED_START: &str = "keep no result of a failed start: repeat the setup until it succeeds, or exit, and let the pod get ready only after it";
pub(crate) const SUBSCRIBE_AGAIN: &str =
    "whenever a connection is lost, connect and subscribe again, in a loop with a backoff; a newer client may do that";
const RESOLVE_AGAIN: &str = "resolve the name again whenever a connection fails, and cache its addresses for only seconds; or call a Service with a cluster IP";

/// Facts about the way in which the pods call their dependencies.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Caller {
    /// Runtime of the containers, if it is known.
    pub(crate) runtime: Option<Runtime>,
    /// Whether a proxy acknowledges all that the containers send.
    pub(crate) has_proxy: bool,
}

/// Returns the fix.
pub(crate) fn find(fault: Option<&Fault>, state: Option<&PodState>, caller: Caller) -> String {
    let kind = fault.and_then(|fault| fault.behavior);
    let Some(PodState { kind: state, dependency, connections }) = state else { return for_fault(fault, caller) };
    match (state, kind) {
        (PodStateKind::OldAddress, _) => RESOLVE_AGAIN.into(),
        (PodStateKind::Flooded, _) => format!(
            "keep an empty cache from overloading {dependency}: let one request load each key, and store its result even if that request has timed out"
        ),
        (_, Some(ExperimentKind::Crash | ExperimentKind::IdleConnections)) => for_fault(fault, caller),
        (PodStateKind::Stopped, _) => SUBSCRIBE_AGAIN.into(),
        (_, Some(ExperimentKind::Burst)) if *connections > Some(1) => format!(
            "don't let a request wait for a second connection to {dependency} while it holds the first one, and limit each wait for the pool"
        ),
        (PodStateKind::Silent, Some(kind)) if kind.is_of_network() => add_timeout(dependency, caller),
        (PodStateKind::Silent, _) => for_fault(fault, caller),
        (PodStateKind::NoNewConnection, _) => {
            format!(
                "return each connection to {dependency} to its pool, on errors too, and replace those that are broken"
            )
        }
    }
}

/// Says what the pods did while they didn't recover.
pub(crate) fn describe(PodState { kind, dependency, connections }: &PodState) -> Option<String> {
    let held = connections
        .filter(|count| *count > 0)
        .map_or_else(|| "connections".into(), |count| counted(count.into(), "connection"));
    Some(match kind {
        PodStateKind::Silent => format!("the pods each keep {held} to {dependency} open, without any traffic"),
        PodStateKind::NoNewConnection if *connections > Some(0) => {
            format!("the pods each keep {held} to {dependency} without any traffic, and open no new one")
        }
        PodStateKind::NoNewConnection => format!("the pods open no new connection to {dependency}"),
        PodStateKind::OldAddress => format!("the pods still call the old address {dependency}"),
        PodStateKind::Flooded => format!("since then, the pods each use {held} to {dependency}, far more than before"),
        PodStateKind::Stopped => return None,
    })
}

/// Returns the fix for calls that wait without a timeout.
pub(crate) fn add_timeout(dependency: &str, caller: Caller) -> String {
    let setting = match (caller.runtime, is_postgres(dependency)) {
        (Some(Runtime::Go), _) => ", as with a deadline in the context of each call",
        (Some(Runtime::Jvm), true) => ", as with socketTimeout of JDBC",
        (Some(Runtime::Node | Runtime::Bun | Runtime::Deno), true) => ", as with query_timeout of node-postgres",
        (Some(Runtime::DotNet), true) => ", as with Command Timeout of Npgsql",
        (Some(Runtime::Other) | None, _) if caller.has_proxy => "",
        (Some(Runtime::Other), true) => ", as with tcp_user_timeout of libpq",
        (None, true) => ", as with tcp_user_timeout of libpq, socketTimeout of JDBC, or query_timeout of node-postgres",
        (_, false) => "",
    };
    // `TCP_USER_TIMEOUT` counts only unacknowledged data.
    let timeouts = if caller.has_proxy {
        "a timeout for queries or reads"
    } else {
        "a socket or query timeout, or TCP_USER_TIMEOUT"
    };
    format!("let the drivers for {dependency} close a connection that doesn't respond: set {timeouts}{setting}")
}

/// Returns the fix for a pool whose connections die while they are idle.
pub(crate) fn keep_alive(dependency: &str, caller: Caller) -> String {
    let setting = match (caller.runtime, is_postgres(dependency)) {
        (Some(Runtime::Go), true) => ", as with SetConnMaxIdleTime of database/sql",
        (Some(Runtime::Jvm), true) => ", as with keepaliveTime of HikariCP",
        (Some(Runtime::Node | Runtime::Bun | Runtime::Deno), true) => ", as with idleTimeoutMillis of node-postgres",
        (Some(Runtime::Other), true) => ", as with keepalives_idle of libpq",
        _ => "",
    };
    format!(
        "let the pool for {dependency} close each connection that has been idle for 3 minutes, or send TCP keep-alives that often{setting}"
    )
}

fn is_postgres(dependency: &str) -> bool {
    dependency.split([',', ' ']).any(|name| name.ends_with(":5432") || name == "5432")
}

fn for_fault(fault: Option<&Fault>, caller: Caller) -> String {
    use ExperimentKind as Kind;
    let peers = fault.map_or_default(words::peers);
    match fault.and_then(|fault| fault.behavior) {
        Some(Kind::DeadConnections) => add_timeout(&peers, caller),
        Some(Kind::IdleConnections) => keep_alive(&peers, caller),
        Some(Kind::Stall | Kind::Hang) => {
            format!("give each call to {peers} a deadline, and return its connection to the pool when it fails")
        }
        Some(Kind::Reset | Kind::Outage) => format!("let the drivers for {peers} drop broken connections, and connect again"),
        Some(Kind::Burst) => "limit the queue of requests, and release each slot of a pool on errors too".into(),
        Some(Kind::Abort | Kind::ConnectAndClose) => {
            "when a client leaves, release the connection, lock or worker of its request".into()
        }
        Some(Kind::UnknownPaths) => "keep no state for each unknown path, and ban no client for them".into(),
        Some(Kind::Crash) if fault.is_some_and(|fault| fault.peers.is_some()) => FAILED_START.into(),
        Some(Kind::Crash) => "let the program start with what a crash leaves behind, such as a lock or a PID file".into(),
        Some(Kind::ReplaceDependency) => {
            format!("connect to the new pods of {peers}: resolve their name again, and expect that they have lost their data")
        }
        Some(Kind::Restart | Kind::Kill | Kind::Lifecycle) => {
            "read the logs of the new pods with kubectl soak logs --failed, and let them get ready only when they can serve".into()
        }
        Some(Kind::BadNetwork) | None => {
            "give calls a deadline and connect again after errors; the report shows where the pods waited".into()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_behind_proxy_does_not_rely_on_acknowledgments() {
        for runtime in [None, Some(Runtime::Other), Some(Runtime::Node)] {
            let fix = |has_proxy| add_timeout("db:5432", Caller { runtime, has_proxy }).to_lowercase();
            assert!(fix(false).contains("tcp_user_timeout") && !fix(true).contains("tcp_user_timeout"), "{runtime:?}");
        }
    }
}
