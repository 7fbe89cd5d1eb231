//! Cluster of a context in the user's kubeconfig, such as one of kind, k3d or minikube.

use std::{fs, io::Write, os::unix::fs::OpenOptionsExt, path::Path, process::Command};

use anyhow::{Context, Result, bail, ensure};

use crate::{kubectl::Kubectl, workspace};

/// Cluster that this program has not started.
pub struct ExistingCluster {
    pub kubectl: Kubectl,
    /// Program and arguments that load an image. The path of the archive follows them.
    load_command: String,
}

impl ExistingCluster {
    /// Writes a kubeconfig with only this context to a directory, so that no command can reach another cluster.
    pub fn connect(context: &str, load_command: Option<String>, directory: &Path) -> Result<Self> {
        let load_command = load_command.map_or_else(|| default_load_command(context), Ok)?;
        let output = Command::new("kubectl")
            .args(["config", "view", "--minify", "--flatten", "--context", context])
            .output()
            .context("failed to start kubectl")?;
        ensure!(output.status.success(), "failed to read the context: {}", String::from_utf8_lossy(&output.stderr));
        fs::create_dir_all(directory)?;
        let path = directory.join("kubeconfig");
        fs::File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&path)?
            .write_all(&output.stdout)?;
        Ok(Self { kubectl: Kubectl::new(Path::new("kubectl"), &path), load_command })
    }

    /// Loads an image from an OCI archive into the cluster.
    pub fn load_image(&self, archive: &Path) -> Result<()> {
        let (mut words, archive) = (self.load_command.split_whitespace(), archive.to_string_lossy());
        let program = words.next().context("--load-command must not be empty")?;
        workspace::run(program, &words.chain([&*archive]).collect::<Vec<_>>(), &[])
    }
}

fn default_load_command(context: &str) -> Result<String> {
    Ok(match context.split_once('-') {
        Some(("kind", name)) => format!("kind load image-archive --name {name}"),
        Some(("k3d", name)) => format!("k3d image import --cluster {name}"),
        None if context == "minikube" => "minikube image load --profile minikube".into(),
        _ => bail!(
            "--context must be kind-NAME, k3d-NAME or minikube; for context {context}, --load-command is required"
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_contexts_of_local_clusters_have_load_command() {
        assert_eq!(default_load_command("kind-my-test").unwrap(), "kind load image-archive --name my-test");
        assert!(default_load_command("production-eu").is_err());
    }
}
