//! Heaps and goroutines, which only the runtime of a program knows.
//!
//! This folder may use the processes of the target, and the trackers of the inspector.

mod go;
mod inlining;
mod jvm;
mod node;
mod v8;

use std::{fs, io, time::Duration};

use chrono::{SubsecRound, Utc};

use super::{
    Trackers, print,
    protocol::{Collections, Config, Line},
    tracker::Snapshot,
};
use crate::ephemeral::target::Process;
use soak_api::checkpoint::{Quantity, Runtime};

/// Programs that only start the real one, although they run on Node.js themselves.
const LAUNCHERS: [&str; 6] = ["npm", "npx", "yarn", "pnpm", "nodemon", "pm2"];
/// Maximum number of signals to a process that has never responded to one.
const MAX_SIGNALS: u32 = 3;

/// Objects that are in use after a collection.
struct Heap<'a> {
    snapshot: Snapshot<'a>,
    limit: Option<f64>,
    /// Duration of the forced collection.
    collection: Option<Duration>,
}

enum Client {
    Pprof(go::Pprof),
    Jvm(jvm::Attach),
    Node(Box<node::Debugger>),
    None,
}

/// Largest process of the container.
pub(super) struct Program {
    pid: u32,
    /// Name of the process, which changes when a start script becomes the program.
    name: String,
    pub(super) runtime: Runtime,
    client: Client,
}

impl Program {
    /// Returns whether this is still the program to inspect. Other programs can be start scripts, so they are replaced by any larger one.
    pub(super) fn is_current(&self, processes: &[Process]) -> bool {
        let Some(own) = processes.iter().find(|it| it.pid == self.pid && !it.is_zombie) else { return false };
        let largest = processes.iter().filter(|it| !is_launcher(it)).map(|it| it.memory_bytes).max().unwrap_or(0);
        own.name == self.name && (self.runtime != Runtime::Other || own.memory_bytes >= largest)
    }

    pub(super) fn find(processes: &[Process], config: &Config) -> Option<Self> {
        let process =
            processes.iter().filter(|it| !it.is_zombie && !is_launcher(it)).max_by_key(|it| it.memory_bytes)?;
        let runtime = recognize(process);
        let client = match runtime {
            Runtime::Jvm => Client::Jvm(jvm::Attach::default()),
            Runtime::Node => Client::Node(Box::default()),
            Runtime::Other if config.pprof_port.is_none() => Client::None,
            Runtime::Go | Runtime::Other => Client::Pprof(go::Pprof::default()),
        };
        Some(Self { pid: process.pid, name: process.name.clone(), runtime, client })
    }

    /// Adds snapshots of the heap and the goroutines. Returns the time for which the program may have paused.
    pub(super) async fn measure(
        &mut self,
        trackers: &mut Trackers,
        processes: &[Process],
        config: &Config,
    ) -> Duration {
        let Some(process) = processes.iter().find(|it| it.pid == self.pid) else { return Duration::ZERO };
        let Heap { snapshot, limit, collection } = match self.heap(trackers, process, config).await {
            Ok(Some(heap)) => heap,
            Ok(None) => return Duration::ZERO,
            Err(error) => {
                // The memory of a Go program follows its heap closely.
                let is_tolerable = match self.client {
                    Client::Pprof(_) => config.pprof_port.is_none(),
                    _ => config.collections == Collections::Unwanted,
                };
                trackers.set_gap(Quantity::Heap, &error.to_string(), is_tolerable);
                return Duration::ZERO;
            }
        };
        let (now, tracker) = (Utc::now().trunc_subsecs(3), trackers.get(Quantity::Heap));
        tracker.add_snapshot(now.timestamp_millis(), snapshot);
        tracker.limit = limit;
        let is_similar = |it: &&Process| it.name == process.name && 2 * it.memory_bytes >= process.memory_bytes;
        if let count @ 2.. = processes.iter().filter(is_similar).count() {
            trackers.set_gap(Quantity::Heap, &format!("only 1 of {count} processes is profiled"), true);
        }
        let Some(pause) = collection else { return Duration::ZERO };
        print(Line::Collection { at: now - pause, milliseconds: pause.as_millis().try_into().unwrap_or(u32::MAX) });
        // Go collects while the program runs.
        if self.runtime == Runtime::Go { pause / 10 } else { pause }
    }

    /// Returns the heap, or `None` if the runtime has none. Also adds a snapshot of the goroutines.
    async fn heap<'a>(
        &mut self,
        trackers: &mut Trackers,
        process: &Process,
        config: &'a Config,
    ) -> io::Result<Option<Heap<'a>>> {
        let heap = match (&mut self.client, &config.collections) {
            (Client::None, _) => return Ok(None),
            (Client::Pprof(pprof), collections) => {
                pprof.find_server(process, config).await?;
                if self.runtime == Runtime::Go {
                    match pprof.goroutines(&config.ignore).await {
                        Ok(snapshot) => {
                            trackers.get(Quantity::Goroutines).add_snapshot(Utc::now().timestamp_millis(), snapshot);
                        }
                        Err(error) => trackers.set_gap(Quantity::Goroutines, &error.to_string(), true),
                    }
                }
                pprof.heap(*collections == Collections::Allowed, &config.ignore).await
            }
            (_, Collections::Unwanted) => Err(io::Error::other("forceCollections is false")),
            (_, Collections::Denied(reason)) => {
                Err(io::Error::other(format!("it needs forced collections, but {reason}")))
            }
            (Client::Jvm(attach), _) => attach.heap(process, &config.ignore),
            (Client::Node(debugger), _) => debugger.heap(process, config).await,
        };
        heap.map(Some)
    }

    /// Lets the program exit when it wants to. Node.js waits for its debugger to disconnect. Never returns.
    pub(super) async fn allow_exit(&mut self) {
        if let Client::Node(debugger) = &mut self.client {
            debugger.allow_exit().await;
        }
        std::future::pending::<()>().await;
    }

    /// Closes the port that the inspector has opened in the program.
    pub(super) async fn close(self) {
        if let Client::Node(debugger) = self.client {
            debugger.close().await;
        }
    }
}

fn is_launcher(process: &Process) -> bool {
    let command = fs::read(process.path("cmdline")).map(soak_api::limits::text).unwrap_or_default();
    let mut programs =
        command.split(['\0', ' ']).take(2).filter_map(|word| word.rsplit('/').next()?.split(['.', '-']).next());
    programs.any(|program| LAUNCHERS.contains(&program))
}

/// Returns the runtime of a process from its program and its libraries. Names can lie, and a wrong signal can end a program.
fn recognize(process: &Process) -> Runtime {
    let recognize = || {
        let program = fs::read_link(process.path("exe"))?;
        Ok(if program.file_name().is_some_and(|name| name == "node" || name == "nodejs") {
            Runtime::Node
        } else if go::is_go(&process.path("exe")).unwrap_or(false) {
            Runtime::Go
        } else if jvm::is_jvm(process)? {
            Runtime::Jvm
        } else {
            Runtime::Other
        })
    };
    // The name only makes the check say that the heap is hidden.
    process.user.run(recognize).unwrap_or(match &*process.name {
        "java" => Runtime::Jvm,
        "node" => Runtime::Node,
        _ => Runtime::Other,
    })
}

/// Returns the name of a site, such as `main.auditTrail (audit.go:21)`.
fn site_name(frame: &soak_pprof::Frame<'_>) -> String {
    // The files of packages have common names, such as `index.js`.
    let file = match frame.file.rsplit_once("node_modules/") {
        Some((_, path)) => path,
        None => frame.file.rsplit('/').next().unwrap_or_default(),
    };
    if file.is_empty() { frame.function.to_string() } else { format!("{} ({file}:{})", frame.function, frame.line) }
}
