//! Heap and CPU of Node.js, through the protocol of its debugger.
//!
//! V8 has one sampling heap profiler for each program, and the end of the session that has started it stops it. A session that only reads
//! stops nothing. So the inspector starts the profiler only if the program doesn't use it.

use std::{io, net::SocketAddr, time::Duration};

use futures::{SinkExt, StreamExt};
use rustix::process::Signal;
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::{Value, json};
use tokio::{net::TcpStream, time::timeout};
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{Message, protocol::WebSocketConfig},
};

use super::{
    super::{descriptors, http, tracker::Snapshot},
    Heap, Obstacle,
    node_options::DebugOptions,
    signal::Opener,
    v8, v8_cpu,
};
use crate::{ephemeral::target::Process, sockets::Socket};
use soak_api::checkpoint::CpuProfile;

/// Port of the debugger unless an option names another one.
const DEFAULT_PORT: u16 = 9_229;
/// Mean distance between two sampled allocations, in bytes.
const SAMPLING_BYTES: u32 = 128 << 10;
/// Event that says that the program waits for the debugger before it exits.
const EXITING: &str = "NodeRuntime.waitingForDisconnect";
/// Time to close the port. The debugger doesn't respond to that request, and waits for the end of the session.
const CLOSE_TIME: Duration = Duration::from_secs(2);
/// Key of a hidden property of `process`, which has the inode of the port that an inspector has opened. If that inspector is killed, the
/// property lets its successor distinguish the port from one that the program or a user has opened.
const MARK: &str = "Symbol.for('soak.dev/debugger')";
const NO_DEBUGGER: &str = "Node.js doesn't open its debugger on SIGUSR1; start it with --inspect, or forbid signals";
const OPEN_TO_NETWORK: &str =
    "the debugger of Node.js would be open to the network; remove the host from --inspect-port or --inspect";

/// Client for the debugger of a process.
pub(super) struct Debugger {
    session: Option<Session>,
    pub(super) opener: Opener,
    /// Port that this inspector or an earlier one has opened, and that this one must close.
    opened: Option<Socket>,
    /// Whether the options of the program let the debugger listen on other addresses than loopback.
    is_exposed: bool,
    /// Whether the program has started or stopped the heap profiler.
    has_own_profiler: bool,
}

struct Session {
    socket: WebSocketStream<TcpStream>,
    last_id: u64,
    /// Whether this session has started the heap profiler.
    is_sampling: bool,
}

#[derive(Deserialize)]
struct Incoming<T> {
    id: Option<u64>,
    method: Option<String>,
    result: Option<T>,
    error: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    web_socket_debugger_url: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Usage {
    used_size: f64,
}

#[derive(Deserialize)]
struct Evaluated {
    result: Number,
}

#[derive(Deserialize)]
struct Number {
    value: Option<f64>,
}

impl Debugger {
    pub(super) const fn new() -> Self {
        let opener = Opener::new(Signal::USR1, "SIGUSR1", NO_DEBUGGER);
        Self { session: None, opener, opened: None, is_exposed: false, has_own_profiler: false }
    }

    /// Starts a session, unless there is one.
    pub(super) async fn connect(&mut self, process: &Process, has_host_network: bool) -> Result<(), Obstacle> {
        if self.session.is_some() {
            return Ok(());
        }
        if self.is_exposed {
            return Err(Obstacle::impossible(OPEN_TO_NETWORK));
        }
        let server = self.find_server(process, has_host_network).await?;
        let mut session = Session::open(server.address()).await?;
        if self.opened.is_none() && session.has_mark(server).await? {
            self.opened = Some(server);
        }
        // A program can hide its options, for example with `process.title`.
        if self.opened.is_some() && !server.local.ip().is_loopback() {
            self.is_exposed = true;
            self.opened = None;
            session.close_port().await;
            return Err(Obstacle::impossible(OPEN_TO_NETWORK));
        }
        if self.opened.is_some() {
            session.set_mark(server).await?;
        }
        session.call::<IgnoredAny>("NodeRuntime.notifyWhenWaitingForDisconnect", json!({"enabled": true})).await?;
        self.session = Some(session);
        Ok(())
    }

    /// Returns the port of the debugger, and lets the process open it if necessary.
    async fn find_server(&mut self, process: &Process, has_host_network: bool) -> Result<Socket, Obstacle> {
        let before = descriptors::servers(process)
            .map_err(|error| io::Error::other(format!("failed to read Node.js: {error}")))?;
        self.opened.take_if(|opened| !before.contains(opened));
        if let Some(server) = self.opened.or_else(|| before.iter().copied().find(|it| it.local.port() == DEFAULT_PORT))
        {
            return Ok(server);
        }
        let options = DebugOptions::read(process)
            .map_err(|error| io::Error::other(format!("failed to read the options of Node.js: {error}")))?;
        for server in &before {
            let is_named = options.ports.contains(&server.local.port());
            let may_be_chosen = options.ports.contains(&0) && server.local.ip().is_loopback();
            if (is_named || may_be_chosen) && find_url(server.address()).await.is_ok() {
                return Ok(*server);
            }
        }
        if options.is_exposed {
            return Err(Obstacle::impossible(OPEN_TO_NETWORK));
        }
        if has_host_network {
            return Err(Obstacle::impossible(
                "the debugger of Node.js would be open to the node, because of hostNetwork",
            ));
        }
        let find_new = async || {
            // The program can open another port at the same time.
            for server in descriptors::servers(process).ok()?.into_iter().filter(|it| !before.contains(it)) {
                if find_url(server.address()).await.is_ok() {
                    return Some(server);
                }
            }
            None
        };
        Ok(*self.opened.insert(self.opener.open(process, find_new).await?))
    }

    pub(super) async fn heap<'a>(&mut self, ignore: &'a [String]) -> io::Result<Heap<'a>> {
        let heap = self.measure(ignore).await;
        // The samples end with the session, so it outlasts a profile that is malformed or late.
        if heap.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::ConnectionAborted) {
            self.session = None;
        }
        heap
    }

    async fn measure<'a>(&mut self, ignore: &'a [String]) -> io::Result<Heap<'a>> {
        let session = self.session.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        session.call::<IgnoredAny>("HeapProfiler.collectGarbage", json!({})).await?;
        let Usage { used_size } = session.call("Runtime.getHeapUsage", json!({})).await?;
        let limit: Evaluated =
            session.call("Runtime.evaluate", evaluation("require('v8').getHeapStatistics().heap_size_limit")).await?;
        let mut snapshot = Snapshot::new(ignore);
        // The debugger rejects this request if no profiler runs.
        match session.request::<v8::Sampled>("HeapProfiler.getSamplingProfile", json!({})).await?.result {
            Some(profile) => {
                self.has_own_profiler |= !session.is_sampling;
                profile.add_to(&mut snapshot);
            }
            // The program has stopped the profiler. The later end of this session would stop its next one.
            None if session.is_sampling => {
                self.has_own_profiler = true;
                self.session = None;
            }
            None if self.has_own_profiler => {}
            None => {
                let parameters = json!({"samplingInterval": SAMPLING_BYTES});
                session.is_sampling = true;
                session.call::<IgnoredAny>("HeapProfiler.startSampling", parameters).await?;
            }
        }
        // The profile lacks the objects that are older than the profiler.
        snapshot.total = used_size;
        Ok(Heap { snapshot, limit: limit.result.value })
    }

    /// Returns a CPU profile. Each session has its own profiler, so one of the program keeps running.
    pub(super) async fn profile_cpu(&mut self, time: Duration) -> io::Result<CpuProfile> {
        let profile = self.record_cpu(time).await;
        if profile.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::ConnectionAborted) {
            self.session = None;
        }
        profile
    }

    async fn record_cpu(&mut self, time: Duration) -> io::Result<CpuProfile> {
        let session = self.session.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        session.call::<IgnoredAny>("Profiler.enable", json!({})).await?;
        // A profiler whose start was late still runs, and rejects this request.
        let interval = json!({"interval": v8_cpu::SAMPLING_MICROSECONDS});
        session.request::<IgnoredAny>("Profiler.setSamplingInterval", interval).await?;
        session.call::<IgnoredAny>("Profiler.start", json!({})).await?;
        _ = timeout(time, self.allow_exit()).await;
        let session = self.session.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        Ok(session.call::<v8_cpu::Stopped>("Profiler.stop", json!({})).await?.into_profile())
    }

    /// Disconnects when the program is about to exit.
    pub(super) async fn allow_exit(&mut self) {
        let Some(session) = &mut self.session else { return };
        while !session.receive::<IgnoredAny>().await.is_err_and(|it| it.kind() == io::ErrorKind::ConnectionAborted) {}
        self.session = None;
    }

    pub(super) async fn close(self) {
        let Some(server) = self.opened else { return };
        let session = match self.session {
            Some(session) => Ok(session),
            None => Session::open(server.address()).await,
        };
        if let Ok(session) = session {
            session.close_port().await;
        }
    }
}

async fn find_url(server: SocketAddr) -> io::Result<String> {
    let pages: Vec<Page> = serde_json::from_slice(&http::get(server, "/json/list").await?)?;
    pages
        .into_iter()
        .next()
        .map(|page| page.web_socket_debugger_url)
        .ok_or_else(|| io::Error::other("the debugger has no target"))
}

fn aborted(cause: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, format!("failed to use the debugger of Node.js: {cause}"))
}

impl Session {
    async fn open(server: SocketAddr) -> io::Result<Self> {
        let url = find_url(server).await?;
        let stream = TcpStream::connect(server).await?;
        stream.set_nodelay(true)?;
        let limits =
            WebSocketConfig::default().max_message_size(Some(http::MAX_BYTES)).max_frame_size(Some(http::MAX_BYTES));
        let (socket, _) =
            timeout(http::TIMEOUT, client_async_with_config(url, stream, Some(limits))).await?.map_err(aborted)?;
        Ok(Self { socket, last_id: 0, is_sampling: false })
    }

    async fn set_mark(&mut self, server: Socket) -> io::Result<()> {
        let inode = server.inode;
        let define = format!("void Object.defineProperty(process, {MARK}, {{value: {inode}, configurable: true}})");
        self.call::<IgnoredAny>("Runtime.evaluate", evaluation(&define)).await.map(drop)
    }

    async fn has_mark(&mut self, server: Socket) -> io::Result<bool> {
        let compare = format!("Number(process[{MARK}] === {})", server.inode);
        let evaluated: Evaluated = self.call("Runtime.evaluate", evaluation(&compare)).await?;
        Ok(evaluated.result.value.is_some_and(|value| value > 0.0))
    }

    async fn close_port(mut self) {
        let close = evaluation(&format!("delete process[{MARK}]; process._debugEnd()"));
        _ = timeout(CLOSE_TIME, self.call::<IgnoredAny>("Runtime.evaluate", close)).await;
    }

    /// Returns the result of a request that must not be rejected.
    async fn call<T: DeserializeOwned>(&mut self, method: &str, params: Value) -> io::Result<T> {
        let Incoming { result, error, .. } = self.request(method, params).await?;
        result.ok_or_else(|| io::Error::other(format!("Node.js has rejected {method}: {}", error.unwrap_or_default())))
    }

    async fn request<T: DeserializeOwned>(&mut self, method: &str, params: Value) -> io::Result<Incoming<T>> {
        self.last_id += 1;
        let request = json!({"id": self.last_id, "method": method, "params": params});
        let exchange = async {
            self.socket.send(Message::text(request.to_string())).await.map_err(aborted)?;
            loop {
                let incoming = self.receive::<T>().await?;
                if incoming.id == Some(self.last_id) {
                    return Ok(incoming);
                }
            }
        };
        timeout(http::TIMEOUT, exchange)
            .await
            .unwrap_or_else(|_| Err(io::Error::other("the debugger of Node.js doesn't respond")))
    }

    async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<Incoming<T>> {
        let message = self.socket.next().await.ok_or_else(|| aborted("the connection is closed"))?.map_err(aborted)?;
        let incoming: Incoming<T> = v8::parse(message.to_text().map_err(aborted)?)?;
        if incoming.method.as_deref() == Some(EXITING) { Err(aborted("the program exits")) } else { Ok(incoming) }
    }
}

fn evaluation(expression: &str) -> Value {
    json!({"expression": expression, "includeCommandLineAPI": true})
}

#[cfg(test)]
mod tests {
    use std::{
        io::{BufRead, BufReader},
        process::{Child, Command, Stdio},
    };

    use super::*;
    use crate::ephemeral::target;

    /// Node.js that runs until this value is dropped.
    struct Node {
        child: Child,
        process: Process,
    }

    impl Node {
        fn start(arguments: &[&str], node_options: &str) -> Self {
            let mut command = Command::new(std::env::var_os("SOAK_TEST_NODE").expect("cargo xtask test sets it"));
            command.args(arguments).args(["-e", "console.log(); setTimeout(() => {}, 120000)"]);
            let mut child = command.env("NODE_OPTIONS", node_options).stdout(Stdio::piped()).spawn().unwrap();
            BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
            let process = target::processes("").into_iter().find(|it| it.pid == child.id()).unwrap();
            Self { child, process }
        }

        fn count_ports(&self) -> usize {
            descriptors::servers(&self.process).unwrap().len()
        }

        async fn connect(&self) -> Debugger {
            let mut debugger = Debugger::new();
            debugger.connect(&self.process, false).await.unwrap();
            debugger
        }
    }

    impl Drop for Node {
        fn drop(&mut self) {
            _ = self.child.kill();
            _ = self.child.wait();
        }
    }

    #[tokio::test]
    #[ignore = "needs Node.js"]
    async fn debugger_that_would_be_exposed_gets_no_signal() {
        for (arguments, node_options) in [(&["--inspect-port", "0.0.0.0:0"][..], ""), (&[], "--debug_port=0.0.0.0:0")] {
            let (node, mut debugger) = (Node::start(arguments, node_options), Debugger::new());
            assert_eq!(debugger.connect(&node.process, false).await.unwrap_err().message, OPEN_TO_NETWORK);
            assert!(!debugger.is_exposed && node.count_ports() == 0, "the port was never open");
        }
    }

    #[tokio::test]
    #[ignore = "needs Node.js"]
    async fn successor_closes_only_debugger_that_inspector_opened() {
        for (option, expected) in [("--inspect-port=0", 0), ("--inspect=0", 1)] {
            let node = Node::start(&[option], "");
            drop(node.connect().await);
            assert_eq!(node.count_ports(), 1);
            node.connect().await.close().await;
            tokio::time::sleep(CLOSE_TIME).await;
            assert_eq!(node.count_ports(), expected, "{option}");
        }
    }
}
