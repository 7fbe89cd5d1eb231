//! Runs the operator as a process on this machine.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};

use crate::{kubectl::Kubectl, workspace};

/// Time limit for the operator to start and to exit, and for its CRDs to be served.
const LIMIT: Duration = Duration::from_secs(30);

/// Running operator. Dropping it kills the process, unlike [`Operator::stop`].
pub struct Operator {
    child: Child,
    log: PathBuf,
}

impl Operator {
    /// Builds the operator, installs its CRDs, and starts it with these options. It writes its log to `log`.
    pub fn start(kubectl: &Kubectl, log: &Path, options: &[String]) -> Result<Self> {
        Self::start_binary(&workspace::binary("soak-operator")?, kubectl, log, options)
    }

    /// Installs the CRDs and starts an existing binary of the operator.
    pub fn start_binary(binary: &Path, kubectl: &Kubectl, log: &Path, options: &[String]) -> Result<Self> {
        install_crds(kubectl)?;
        Self::spawn(binary, kubectl, log, options)
    }

    /// Starts an existing binary of the operator on a cluster that has the CRDs.
    pub fn spawn(binary: &Path, kubectl: &Kubectl, log: &Path, options: &[String]) -> Result<Self> {
        if let Some(directory) = log.parent() {
            fs::create_dir_all(directory)?;
        }
        let output = File::create(log).with_context(|| format!("failed to create {}", log.display()))?;
        let child = Command::new(binary)
            .env("SOAK_METRICS_BIND_ADDRESS", "127.0.0.1:0")
            .args(options)
            .env("KUBECONFIG", kubectl.kubeconfig())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(output)
            .spawn()
            .with_context(|| format!("failed to start {}", binary.display()))?;
        let mut operator = Self { child, log: log.to_owned() };
        operator.wait_until_started()?;
        Ok(operator)
    }

    /// Returns the ID of the process.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGTERM, and waits until the operator exits.
    pub fn stop(mut self) -> Result<()> {
        let pid = self.child.id().to_string();
        Command::new("kill").args(["-TERM", &pid]).status()?;
        let deadline = Instant::now() + LIMIT;
        while Instant::now() < deadline {
            if let Some(status) = self.child.try_wait()? {
                if status.success() {
                    return Ok(());
                }
                bail!("the operator failed with {status}; see {}", self.log.display());
            }
            thread::sleep(Duration::from_millis(50));
        }
        bail!("the operator did not exit within {} s after SIGTERM", LIMIT.as_secs())
    }

    fn wait_until_started(&mut self) -> Result<()> {
        let deadline = Instant::now() + LIMIT;
        while Instant::now() < deadline {
            let text = fs::read_to_string(&self.log).unwrap_or_default();
            if text.contains("operator started") {
                return Ok(());
            }
            if let Some(status) = self.child.try_wait()? {
                bail!("the operator exited with {status}:\n{text}");
            }
            thread::sleep(Duration::from_millis(50));
        }
        bail!("the operator did not start in time; see {}", self.log.display())
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

/// Installs the generated CRDs with the admission policy, and waits until they are served.
pub fn install_crds(kubectl: &Kubectl) -> Result<()> {
    let crds = workspace::root().join("crds");
    kubectl.run(&["apply", "--server-side", "--force-conflicts", "-f", &crds.to_string_lossy()])?;
    let end = Instant::now() + LIMIT;
    // The directory also has the admission policy, which has no such condition.
    while let Err(error) = kubectl.run(&["wait", "--for=condition=Established", "--timeout=30s", "crd", "--all"]) {
        // kubectl fails at once while a new CRD has no conditions yet.
        if Instant::now() > end {
            return Err(error);
        }
        thread::sleep(Duration::from_millis(200));
    }
    Ok(())
}
