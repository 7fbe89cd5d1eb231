//! Runs the commands of `kubectl soak`.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::{kubectl::Kubectl, workspace};

/// The plugin for a cluster whose operator has a volume for results.
pub struct Plugin {
    program: PathBuf,
    kubeconfig: PathBuf,
    store: PathBuf,
}

impl Plugin {
    /// Builds the plugin. `store` is the directory that contains the `file:` URLs of runs.
    pub fn build(kubectl: &Kubectl, store: &Path) -> Result<Self> {
        let program = workspace::binary("kubectl-soak")?;
        Ok(Self { program, kubeconfig: kubectl.kubeconfig().to_owned(), store: store.to_owned() })
    }

    /// Runs a command and returns its output.
    pub fn run(&self, arguments: &[&str]) -> Result<Vec<u8>> {
        let output = Command::new(&self.program)
            .args(arguments)
            .env("KUBECONFIG", &self.kubeconfig)
            .env("SOAK_RESULTS_VOLUME_PATH", &self.store)
            .output()
            .context("failed to start kubectl-soak")?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "kubectl soak {}: {}", arguments.join(" "), error.trim());
        Ok(output.stdout)
    }

    /// Returns the intact records of the cycles of a run.
    pub fn cycles(&self, namespace: &str, run: &str) -> Result<Vec<Value>> {
        Ok(serde_json::from_slice(&self.run(&["cycles", run, "--namespace", namespace, "--output=json"])?)?)
    }

    /// Writes the report of a run into a directory.
    pub fn report(&self, namespace: &str, run: &str, directory: &Path) -> Result<()> {
        self.run(&["report", run, "--namespace", namespace, "--output", &directory.to_string_lossy()]).map(drop)
    }
}
