//! Heap of Node.js, through the protocol of its debugger.

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    time::{Duration, Instant},
};

use futures::{SinkExt, StreamExt};
use rustix::process::Signal;
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::{Value, json};
use tokio::{
    net::TcpStream,
    time::{sleep, timeout},
};
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{Message, protocol::WebSocketConfig},
};

use super::{
    super::{descriptors, http, protocol::Config, sockets::Socket, tracker::Snapshot},
    Heap, MAX_SIGNALS,
    inlining::{Change, Suspects},
    v8,
};
use crate::ephemeral::target::Process;

/// Port of the debugger unless an option names another one.
const DEFAULT_PORT: u16 = 9_229;
/// Mean distance between two sampled allocations, in bytes.
const SAMPLING_BYTES: u32 = 128 << 10;
/// Event that says that the program waits for the debugger before it exits.
const EXITING: &str = "NodeRuntime.waitingForDisconnect";

/// Client for the debugger of a process.
#[derive(Default)]
pub(super) struct Debugger {
    session: Option<Session>,
    /// Number of signals since the last session.
    signals: u32,
    /// Whether the inspector has opened the port, so that it must close it.
    has_opened: bool,
}

struct Session {
    socket: WebSocketStream<TcpStream>,
    last_id: u64,
    suspects: Suspects,
    /// Breakpoints of the functions that V8 must not optimize. They end with the session.
    breakpoints: BTreeMap<v8::Location, Breakpoint>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Breakpoint {
    breakpoint_id: String,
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

impl Debugger {
    pub(super) async fn heap<'a>(&mut self, process: &Process, config: &'a Config) -> io::Result<Heap<'a>> {
        let mut session = match self.session.take() {
            Some(session) => session,
            None => self.connect(process, config).await?,
        };
        let heap = session.heap(&config.ignore).await;
        // The samples end with the session, so it outlasts a profile that is malformed or late.
        self.session =
            Some(session).filter(|_| !heap.as_ref().is_err_and(|it| it.kind() == io::ErrorKind::ConnectionAborted));
        heap
    }

    async fn connect(&mut self, process: &Process, config: &Config) -> io::Result<Session> {
        let before = descriptors::servers(process)
            .map_err(|error| io::Error::other(format!("failed to read Node.js: {error}")))?;
        let server = match before.iter().find(|it| it.local.port() == DEFAULT_PORT) {
            Some(server) => *server,
            None if config.has_host_network => {
                return Err(io::Error::other(
                    "the debugger of Node.js would be open to the node, because of hostNetwork",
                ));
            }
            None => self.open(process, &before).await?,
        };
        let mut session = Session::open(server.address()).await?;
        if self.has_opened && !server.local.ip().is_loopback() {
            self.signals = MAX_SIGNALS;
            session.close_port().await;
            return Err(io::Error::other(
                "the debugger of Node.js would be open to the network; remove --inspect-port",
            ));
        }
        session.call::<IgnoredAny>("NodeRuntime.notifyWhenWaitingForDisconnect", json!({"enabled": true})).await?;
        session.call::<IgnoredAny>("HeapProfiler.startSampling", json!({"samplingInterval": SAMPLING_BYTES})).await?;
        self.signals = 0;
        Ok(session)
    }

    /// Lets the process open the port of its debugger.
    async fn open(&mut self, process: &Process, before: &[Socket]) -> io::Result<Socket> {
        if self.signals < MAX_SIGNALS {
            self.signals += 1;
            process.signal(Signal::USR1)?;
            self.has_opened = true;
            for _ in 0..50 {
                sleep(Duration::from_millis(100)).await;
                // A program that is starting can open its own port at the same time.
                for server in descriptors::servers(process)?.into_iter().filter(|it| !before.contains(it)) {
                    if find_url(server.address()).await.is_ok() {
                        return Ok(server);
                    }
                }
            }
        }
        Err(io::Error::other("Node.js doesn't open its debugger on SIGUSR1; start it with --inspect"))
    }

    /// Disconnects when the program is about to exit.
    pub(super) async fn allow_exit(&mut self) {
        let Some(session) = &mut self.session else { return };
        while !session.receive::<IgnoredAny>().await.is_err_and(|it| it.kind() == io::ErrorKind::ConnectionAborted) {}
        self.session = None;
    }

    pub(super) async fn close(self) {
        if let Some(session) = self.session.filter(|_| self.has_opened) {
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
        let (url, stream) = (find_url(server).await?, TcpStream::connect(server).await?);
        stream.set_nodelay(true)?;
        let limits =
            WebSocketConfig::default().max_message_size(Some(http::MAX_BYTES)).max_frame_size(Some(http::MAX_BYTES));
        let (socket, _) =
            timeout(http::TIMEOUT, client_async_with_config(url, stream, Some(limits))).await?.map_err(aborted)?;
        Ok(Self { socket, last_id: 0, suspects: Suspects::default(), breakpoints: BTreeMap::new() })
    }

    async fn heap<'a>(&mut self, ignore: &'a [String]) -> io::Result<Heap<'a>> {
        let started = Instant::now();
        self.call::<IgnoredAny>("HeapProfiler.collectGarbage", json!({})).await?;
        let collection = Some(started.elapsed());
        let Usage { used_size } = self.call("Runtime.getHeapUsage", json!({})).await?;
        let mut snapshot = Snapshot::new(ignore);
        let profile: v8::Sampled = self.call("HeapProfiler.getSamplingProfile", json!({})).await?;
        profile.add_to(&mut snapshot);
        for change in self.suspects.update(&profile.functions()) {
            // Without this change, a leak has the name of its caller.
            _ = self.apply(change).await;
        }
        // The profile lacks the objects that are older than the session.
        snapshot.total = used_size;
        let limit: Value =
            self.call("Runtime.evaluate", evaluation("require('v8').getHeapStatistics().heap_size_limit")).await?;
        Ok(Heap { snapshot, limit: limit["result"]["value"].as_f64(), collection })
    }

    /// Holds or releases a function. V8 doesn't optimize a function that has a breakpoint, even an inactive one.
    async fn apply(&mut self, change: Change) -> io::Result<()> {
        match change {
            Change::Hold(location) => {
                if self.breakpoints.is_empty() {
                    self.call::<IgnoredAny>("Debugger.setSkipAllPauses", json!({"skip": true})).await?;
                    self.call::<IgnoredAny>("Debugger.enable", json!({"maxScriptsCacheSize": 0})).await?;
                    self.call::<IgnoredAny>("Debugger.setBreakpointsActive", json!({"active": false})).await?;
                }
                let breakpoint = self.call("Debugger.setBreakpoint", json!({"location": location})).await?;
                self.breakpoints.insert(location, breakpoint);
            }
            Change::Release(location) => {
                if let Some(breakpoint) = self.breakpoints.remove(&location) {
                    self.call::<IgnoredAny>("Debugger.removeBreakpoint", json!(breakpoint)).await?;
                }
                if self.breakpoints.is_empty() {
                    self.call::<IgnoredAny>("Debugger.disable", json!({})).await?;
                }
            }
        }
        Ok(())
    }

    /// Closes the port. The debugger doesn't respond to this, and waits for the end of the session.
    async fn close_port(mut self) {
        _ = timeout(
            Duration::from_secs(2),
            self.call::<IgnoredAny>("Runtime.evaluate", evaluation("process._debugEnd()")),
        )
        .await;
    }

    async fn call<T: DeserializeOwned>(&mut self, method: &str, params: Value) -> io::Result<T> {
        self.last_id += 1;
        let request = json!({"id": self.last_id, "method": method, "params": params});
        let exchange = async {
            self.socket.send(Message::text(request.to_string())).await.map_err(aborted)?;
            loop {
                let Incoming { id, result, error, .. } = self.receive::<T>().await?;
                if id == Some(self.last_id) {
                    return result.ok_or_else(|| {
                        io::Error::other(format!("Node.js has rejected {method}: {}", error.unwrap_or_default()))
                    });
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
