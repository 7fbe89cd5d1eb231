//! Operator process that can be killed, paused and restarted.

use std::{
    fs::File,
    path::{Path, PathBuf},
    process::Stdio,
    sync::atomic::{AtomicU32, Ordering},
};

use anyhow::{Context, Result};
use parking_lot::Mutex;
use tokio::{
    process::{Child, Command},
    sync::Notify,
};

/// Options to start an operator.
#[derive(Clone, Debug)]
pub struct LaunchOptions {
    /// Path of the program.
    pub program: PathBuf,
    /// Kubeconfig that connects to the proxy.
    pub kubeconfig: PathBuf,
    /// Command-line arguments.
    pub arguments: Vec<String>,
    /// Guard to disable.
    pub disabled_guard: Option<String>,
    /// Directory for logs.
    pub directory: PathBuf,
}

/// Operator that can be started several times.
pub struct Process {
    number: usize,
    launch: LaunchOptions,
    child: Mutex<Option<Child>>,
    starts: AtomicU32,
    killed: Notify,
}

impl Process {
    /// Creates an operator without starting it.
    pub fn new(number: usize, launch: LaunchOptions) -> Self {
        Self { number, launch, child: Mutex::default(), starts: AtomicU32::new(0), killed: Notify::new() }
    }

    /// Returns the number of the operator and how often it was started, such as `0.1`.
    pub fn id(&self) -> String {
        format!("{}.{}", self.number, self.starts())
    }

    /// Returns how often the operator was started.
    pub fn starts(&self) -> u32 {
        self.starts.load(Ordering::Relaxed)
    }

    /// Starts the operator.
    pub fn start(&self) -> Result<()> {
        let LaunchOptions { program, kubeconfig, arguments, disabled_guard, directory } = &self.launch;
        let start = self.starts.fetch_add(1, Ordering::Relaxed) + 1;
        let log = self.log_file(directory, start);
        let mut command = Command::new(program);
        command
            .args(arguments)
            .args(["--instance", &format!("operator-{}", self.number)])
            .env("KUBECONFIG", kubeconfig)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(&log).with_context(|| format!("failed to create {}", log.display()))?)
            .kill_on_drop(true);
        if let Some(disabled_guard) = disabled_guard {
            command.env("SOAK_TEST_DISABLED_GUARDS", disabled_guard);
        }
        let child = command.spawn().with_context(|| format!("failed to start {}", program.display()))?;
        *self.child.lock() = Some(child);
        Ok(())
    }

    fn log_file(&self, directory: &Path, start: u32) -> PathBuf {
        directory.join(format!("operator-{}.{start}.log", self.number))
    }

    /// Kills the operator, and wakes up [`Process::wait_until_killed`].
    pub fn kill(&self) {
        if let Some(child) = self.child.lock().as_mut() {
            let _ = child.start_kill();
        }
        self.killed.notify_one();
    }

    /// Waits until the operator is killed.
    pub async fn wait_until_killed(&self) {
        self.killed.notified().await;
    }

    /// Kills the process if it runs, and waits for its exit.
    pub async fn reap(&self) {
        let child = self.child.lock().take();
        if let Some(mut child) = child {
            let _ = child.start_kill();
            let _ = child.wait().await;
        }
    }

    /// Returns whether the operator exited without being killed.
    pub fn has_exited(&self) -> bool {
        self.child.lock().as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(Some(_))))
    }

    /// Sends a signal, such as `-STOP`.
    pub fn signal(&self, signal: &str) {
        let pid = self.child.lock().as_ref().and_then(Child::id);
        if let Some(pid) = pid {
            let _ = std::process::Command::new("kill").args([signal, &pid.to_string()]).status();
        }
    }
}
