//! Heaps, goroutines and CPU profiles, which only the runtime of a program knows.
//!
//! This folder may use the processes of the target, and the trackers of the inspector.

mod functions;
mod go;
mod jvm;
mod node;
mod node_options;
mod recognition;
mod signal;
mod thread_dump;
mod v8;
mod v8_cpu;

use std::{
    io,
    time::{Duration, Instant},
};

use chrono::{SubsecRound, Utc};

use super::{
    Trackers, print,
    protocol::{Collections, Config, Line},
    tracker::Snapshot,
};
use crate::ephemeral::target::Process;
use recognition::{is_launcher, recognize};
use soak_api::checkpoint::{GapCause, Resource, Runtime, WaitGroup};

/// Age until which a process may still install its signal handlers, start its own profiler, or become another program.
const START_TIME: Duration = Duration::from_secs(10);
/// Factor by which the requests to a Go program take longer than its pauses, because it collects while it runs.
const CONCURRENCY_OF_GO: u32 = 10;

/// Duration of a CPU profile.
const PROFILE_TIME: Duration = Duration::from_secs(4);

/// Objects that are in use after a collection.
struct Heap<'a> {
    snapshot: Snapshot<'a>,
    limit: Option<f64>,
}

/// Reason why a heap has no sample.
#[derive(Debug)]
struct Obstacle {
    cause: GapCause,
    message: String,
}

impl Obstacle {
    fn impossible(message: impl Into<String>) -> Self {
        Self { cause: GapCause::Impossible, message: message.into() }
    }
}

impl From<io::Error> for Obstacle {
    fn from(error: io::Error) -> Self {
        Self { cause: GapCause::Failed, message: error.to_string() }
    }
}

enum Client {
    Pprof(go::Pprof),
    Jvm(jvm::Attach),
    Node(Box<node::Debugger>),
}

impl Client {
    /// Prepares the measurements. This doesn't pause the program.
    async fn connect(&mut self, process: &Process, config: &Config) -> Result<(), Obstacle> {
        match (self, &config.collections) {
            (Self::Pprof(pprof), _) => Ok(pprof.find_server(process, config).await?),
            (_, Collections::Unwanted) => {
                Err(Obstacle { cause: GapCause::Unwanted, message: "signals are forbidden".into() })
            }
            (_, Collections::Denied(reason)) => {
                Err(Obstacle::impossible(format!("it needs forced collections, but {reason}")))
            }
            (Self::Jvm(attach), Collections::Allowed) => attach.connect(process).await,
            (Self::Node(debugger), Collections::Allowed) => debugger.connect(process, config.has_host_network).await,
        }
    }

    async fn heap<'a>(&mut self, process: &Process, config: &'a Config) -> io::Result<Heap<'a>> {
        match self {
            Self::Pprof(pprof) => pprof.heap(config).await,
            Self::Jvm(attach) => attach.heap(process, &config.ignore),
            Self::Node(debugger) => debugger.heap(&config.ignore).await,
        }
    }
}

/// Largest process of the container.
pub(super) struct Program {
    pid: u32,
    /// Name of the process, which changes when a start script becomes the program.
    name: String,
    pub(super) runtime: Runtime,
    client: Option<Client>,
}

impl Program {
    /// Returns whether this is still the program to inspect. Other programs can be start scripts, so they are replaced by any larger one.
    pub(super) fn is_current(&self, processes: &[Process]) -> bool {
        let Some(own) = self.process(processes) else { return false };
        if own.name != self.name {
            return false;
        }
        if self.runtime != Runtime::Other {
            return true;
        }
        let largest = processes.iter().filter(|it| !is_launcher(it)).map(|it| it.memory_bytes).max().unwrap_or(0);
        own.memory_bytes >= largest
    }

    pub(super) fn find(processes: &[Process], config: &Config) -> Option<Self> {
        let process =
            processes.iter().filter(|it| !it.is_zombie && !is_launcher(it)).max_by_key(|it| it.memory_bytes)?;
        let runtime = recognize(process);
        let client = match runtime {
            Runtime::Jvm => Some(Client::Jvm(jvm::Attach::new())),
            Runtime::Node => Some(Client::Node(Box::new(node::Debugger::new()))),
            _ if runtime == Runtime::Go || config.pprof_port.is_some() => Some(Client::Pprof(go::Pprof::default())),
            _ => None,
        };
        Some(Self { pid: process.pid, name: process.name.clone(), runtime, client })
    }

    fn process<'a>(&self, processes: &'a [Process]) -> Option<&'a Process> {
        processes.iter().find(|it| it.pid == self.pid && !it.is_zombie)
    }

    /// Returns whether the inspector knows a way to measure the heap.
    pub(super) const fn has_heap(&self) -> bool {
        self.client.is_some()
    }

    /// Returns the name of the signal on which the process has opened nothing.
    pub(super) fn failed_signal(&self) -> Option<&'static str> {
        match self.client.as_ref()? {
            Client::Pprof(_) => None,
            Client::Jvm(attach) => attach.opener.failed_signal(),
            Client::Node(debugger) => debugger.opener.failed_signal(),
        }
    }

    /// Returns whether the process is so young that the inspector leaves it alone.
    pub(super) fn is_starting(&self, processes: &[Process]) -> bool {
        self.process(processes).and_then(Process::age).is_some_and(|age| age < START_TIME)
    }

    /// Adds snapshots of the heap and the goroutines. Returns the time for which the program may have paused.
    pub(super) async fn measure(
        &mut self,
        trackers: &mut Trackers,
        processes: &[Process],
        config: &Config,
    ) -> Duration {
        let Some(process) = self.process(processes) else { return Duration::ZERO };
        let Some(client) = &mut self.client else { return Duration::ZERO };
        if let Err(Obstacle { cause, message }) = client.connect(process, config).await {
            trackers.set_gap(Resource::Heap, cause, &message);
            return Duration::ZERO;
        }
        // All requests count, also failed ones. A runtime can start to respond before it collects.
        let started_at = Utc::now().trunc_subsecs(3);
        let started = Instant::now();
        if let (Client::Pprof(pprof), Runtime::Go) = (&client, self.runtime) {
            trackers.add_result(Resource::Goroutines, pprof.goroutines(&config.ignore).await);
        }
        let heap = client.heap(process, config).await;
        let elapsed = started.elapsed();
        if let Ok(Heap { limit, .. }) = heap {
            trackers.get(Resource::Heap).limit = limit;
            note_similar_processes(trackers, process, processes);
        }
        trackers.add_result(Resource::Heap, heap.map(|heap| heap.snapshot));
        if config.collections == Collections::Allowed {
            print(Line::Collection {
                at: started_at,
                milliseconds: elapsed.as_millis().try_into().unwrap_or(u32::MAX),
            });
        }
        if self.runtime == Runtime::Go { elapsed / CONCURRENCY_OF_GO } else { elapsed }
    }

    /// Prints a CPU profile if the heap of the runtime is measured already. Returns the time for which the program may have paused.
    pub(super) async fn profile_cpu(&mut self) -> Duration {
        let (at, started) = (Utc::now().trunc_subsecs(3), Instant::now());
        let profile = match (&mut self.client, self.runtime) {
            (Some(Client::Pprof(pprof)), Runtime::Go) => pprof.profile_cpu(PROFILE_TIME).await,
            (Some(Client::Node(debugger)), _) => debugger.profile_cpu(PROFILE_TIME).await,
            _ => return Duration::ZERO,
        };
        let elapsed = started.elapsed();
        if let Ok(profile) = profile {
            print(Line::CpuProfile { at, milliseconds: elapsed.as_millis().try_into().unwrap_or(u32::MAX), profile });
        }
        if self.runtime == Runtime::Go { Duration::ZERO } else { elapsed.saturating_sub(PROFILE_TIME) }
    }

    /// Returns the largest groups of the threads of a JVM whose heap the inspector measures.
    pub(super) fn thread_stacks(&self, processes: &[Process]) -> Option<Vec<WaitGroup>> {
        let Some(Client::Jvm(attach)) = &self.client else { return None };
        Some(attach.threads(self.process(processes)?)?.largest_groups())
    }

    /// Lets the program exit when it wants to. Node.js waits for its debugger to disconnect. Never returns.
    pub(super) async fn allow_exit(&mut self) {
        if let Some(Client::Node(debugger)) = &mut self.client {
            debugger.allow_exit().await;
        }
        std::future::pending::<()>().await;
    }

    /// Closes the port that the inspector has opened in the program.
    pub(super) async fn close(self) {
        if let Some(Client::Node(debugger)) = self.client {
            debugger.close().await;
        }
    }
}

fn note_similar_processes(trackers: &mut Trackers, profiled: &Process, all: &[Process]) {
    let is_similar = |it: &&Process| it.name == profiled.name && 2 * it.memory_bytes >= profiled.memory_bytes;
    let count = all.iter().filter(is_similar).count();
    if count > 1 {
        let message = format!("only 1 of {count} processes is profiled");
        trackers.set_gap(Resource::Heap, GapCause::OtherProcesses, &message);
    }
}

/// Returns the name of a site, such as `main.auditTrail (audit.go:21)`.
fn site_name(frame: &soak_pprof::Frame<'_>) -> String {
    let file = file_name(&frame.file);
    if file.is_empty() { frame.function.to_string() } else { format!("{} ({file}:{})", frame.function, frame.line) }
}

fn file_name(path: &str) -> &str {
    // The files of packages have common names, such as `index.js`.
    match path.rsplit_once("node_modules/") {
        Some((_, path)) => path,
        None => path.rsplit('/').next().unwrap_or_default(),
    }
}
