//! Runs kubectl commands.

use std::{
    io::Write,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, bail};
use serde_json::Value;

/// kubectl with the kubeconfig of a cluster.
#[derive(Clone, Debug)]
pub struct Kubectl {
    program: PathBuf,
    kubeconfig: PathBuf,
    namespace: Option<String>,
}

impl Kubectl {
    /// Returns kubectl for a cluster.
    pub fn new(program: &Path, kubeconfig: &Path) -> Self {
        Self { program: program.to_owned(), kubeconfig: kubeconfig.to_owned(), namespace: None }
    }

    /// Returns kubectl for a namespace of the same cluster.
    pub fn with_namespace(&self, namespace: &str) -> Self {
        Self { namespace: Some(namespace.to_owned()), ..self.clone() }
    }

    /// Returns the path of the kubeconfig.
    pub fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    /// Returns a command without starting it.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(self.namespace.iter().flat_map(|namespace| ["--namespace", namespace]));
        command.arg("--kubeconfig").arg(&self.kubeconfig).args(arguments);
        command
    }

    /// Runs a command and returns its output.
    pub fn run(&self, arguments: &[&str]) -> Result<String> {
        let output = self.command(arguments).stdin(Stdio::null()).output().context("failed to start kubectl")?;
        if !output.status.success() {
            bail!("kubectl {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim());
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Runs a command with JSON output.
    pub fn json(&self, arguments: &[&str]) -> Result<Value> {
        let mut all = arguments.to_vec();
        all.extend(["-o", "json"]);
        serde_json::from_str(&self.run(&all)?)
            .with_context(|| format!("kubectl {} returned invalid JSON", all.join(" ")))
    }

    /// Applies manifests with server-side apply.
    pub fn apply(&self, manifests: &str) -> Result<()> {
        let mut child = self
            .command(&["apply", "--server-side", "--force-conflicts", "-f", "-"])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .context("failed to start kubectl")?;
        child.stdin.take().context("kubectl has no stdin")?.write_all(manifests.as_bytes())?;
        let output = child.wait_with_output()?;
        if !output.status.success() {
            bail!("kubectl apply: {}", String::from_utf8_lossy(&output.stderr).trim());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use regex::Regex;

    use crate::{images::image, workspace};

    /// Without the group, a name is ambiguous if another CRD has the same kind.
    #[test]
    fn commands_use_full_names_of_resources() {
        let short =
            Regex::new(r#""(soakrun|failureinjection|soaktemplate|soakschedule|soaksearch|soaksearche)s?[",/]"#)
                .unwrap();
        for path in image::files(&workspace::root().join("tools/xtask/src")).unwrap() {
            assert_eq!(short.find(&std::fs::read_to_string(&path).unwrap()), None, "{}", path.display());
        }
    }
}
