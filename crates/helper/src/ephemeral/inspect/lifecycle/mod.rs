//! Measures how the container starts, how long its server keeps idle connections, and whether files pile up.
//!
//! Each measurement has a thread, so that neither a forced collection nor a slow disk distorts another one.
//!
//! This folder may use the processes of the target, and the counters of its network.

mod directories;
mod files;
mod keep_alive;
mod start;

use std::{
    sync::{Arc, Mutex, PoisonError},
    thread,
};

use rustix::process::Signal;

use super::{descriptors, protocol::LifecycleTask};
use crate::ephemeral::target::{self, Process};
use soak_api::findings::{FirstProcess, KeepAlive, Lifecycle};

/// Results that the threads share.
#[derive(Clone, Default)]
struct Results(Arc<Mutex<Lifecycle>>);

impl Results {
    fn update<T>(&self, change: impl FnOnce(&mut Lifecycle) -> T) -> T {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Running measurements. They end with the inspector.
pub(super) struct Watch {
    results: Results,
    printed: Lifecycle,
}

impl Watch {
    pub(super) fn start(task: &LifecycleTask, container: &str) -> Self {
        let watch = Self { results: Results::default(), printed: Lifecycle::default() };
        let Some(first) = target::processes(container).into_iter().next() else { return watch };
        if let Some((probe, age)) = task.liveness.clone().zip(first.age()) {
            let results = watch.results.clone();
            spawn(
                async move { start::measure(&probe, age, |start| results.update(|it| it.start = Some(start))).await },
            );
        }
        if let Some(endpoint) = task.keep_alive.clone() {
            let (results, container) = (watch.results.clone(), container.to_owned());
            spawn(async move {
                let Some(found) = keep_alive::measure(&endpoint, keep_alive::TIMES).await else { return };
                let named = Some(found.server).filter(|server| !server.is_empty());
                let server = named.or_else(|| find_server(&container, endpoint.address.port())).unwrap_or_default();
                results.update(|it| it.keep_alive = Some(KeepAlive { server, ..found }));
            });
        }
        let (results, task) = (watch.results.clone(), task.clone());
        // A pod at its limit of threads goes without this measurement.
        _ = thread::Builder::new().spawn(move || {
            first.user.run(|| {
                files::watch(&first, &task, &results);
                Ok(())
            })
        });
        watch
    }

    /// Returns the results if they are due or have changed. The number of files changes all the time, so it has to be due.
    pub(super) fn take_news(&mut self, processes: &[Process], is_due: bool) -> Option<Lifecycle> {
        let latest = Lifecycle { first_process: describe_first(processes), ..self.results.update(|it| it.clone()) };
        let without_files = Lifecycle { files: None, ..latest.clone() };
        let has_changed = without_files != self.printed;
        self.printed = without_files;
        (is_due || has_changed).then_some(latest)
    }
}

fn spawn(measurement: impl Future<Output = ()> + Send + 'static) {
    let run = || tokio::runtime::Builder::new_current_thread().enable_all().build().map(|it| it.block_on(measurement));
    _ = thread::Builder::new().spawn(run);
}

fn describe_first(processes: &[Process]) -> Option<FirstProcess> {
    let first = processes.first()?;
    Some(FirstProcess {
        name: first.name.clone(),
        is_wrapper: processes.iter().any(|other| other.name != first.name && other.memory_bytes > first.memory_bytes),
        handles_sigterm: first.handles(Signal::TERM),
    })
}

/// Returns the name of the process that has a port, unless it is in another container.
fn find_server(container: &str, port: u16) -> Option<String> {
    let has_port =
        |process: &Process| descriptors::servers(process).is_ok_and(|all| all.iter().any(|it| it.local.port() == port));
    target::processes(container).into_iter().find(has_port).map(|process| process.name)
}
