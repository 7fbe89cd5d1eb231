//! Consent of the user to the soak, and to the label that allows faults in its namespace.

use std::io::{self, IsTerminal, Write};

use k8s_openapi::api::core::v1::Namespace;
use kube::{
    Api, ResourceExt,
    api::{Patch, PatchParams},
};
use serde_json::json;

use crate::{
    cluster::{Cluster, ClusterError},
    error::CliError,
    output::print::warn,
};

#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct Consent {
    /// Start without asking. It is required without a terminal.
    #[arg(short, long)]
    yes: bool,
    /// Label the namespace so that it allows faults, if it doesn't yet. The label stays.
    #[arg(long)]
    allow_faults: bool,
}

impl Consent {
    pub(super) fn is_possible(self) -> bool {
        self.yes || io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Asks what the options leave open, and then gives the namespace the label that it lacks. Returns false if the user has declined.
    pub(super) async fn obtain(self, cluster: &Cluster, missing_label: Option<&str>) -> Result<bool, CliError> {
        let namespace = cluster.namespace();
        if let Some(label) = missing_label.filter(|_| !self.allow_faults) {
            if self.yes {
                return Err(not_allowed(cluster, label, ", and --allow-faults isn't given"));
            }
            if !ask(&format!("Namespace {namespace} doesn't allow faults yet. Give it the label {label}?")) {
                return Ok(false);
            }
        }
        if !self.yes && !ask("Start the test?") {
            return Ok(false);
        }
        if let Some(label) = missing_label {
            add_label(cluster, label, &PatchParams::default()).await?;
            warn(format_args!("namespace/{namespace} labeled"));
        }
        Ok(true)
    }
}

/// Checks that the user could give the namespace a label, and that it has no other value.
pub(super) async fn check_label(cluster: &Cluster, label: &str) -> Result<(), CliError> {
    let key = label.split_once('=').map_or(label, |(key, _)| key);
    let namespace = Api::<Namespace>::all(cluster.client()).get_metadata(cluster.namespace()).await;
    if let Some(own) = namespace.as_ref().ok().and_then(|it| it.labels().get(key)) {
        return Err(not_allowed(cluster, label, &format!(", because it has the label {key}={own}")));
    }
    add_label(cluster, label, &PatchParams::default().dry_run()).await
}

async fn add_label(cluster: &Cluster, label: &str, parameters: &PatchParams) -> Result<(), CliError> {
    let (key, value) = label.split_once('=').unwrap_or((label, ""));
    let patch = Patch::Merge(json!({"metadata": {"labels": {key: value}}}));
    match Api::<Namespace>::all(cluster.client()).patch_metadata(cluster.namespace(), parameters, &patch).await {
        Ok(_) => Ok(()),
        Err(kube::Error::Api(status)) if status.code == 403 => {
            Err(not_allowed(cluster, label, ", and only an administrator can change that"))
        }
        Err(error) => {
            Err(not_allowed(cluster, label, &format!(", and you can't label it: {}", ClusterError::from(error))))
        }
    }
}

fn not_allowed(cluster: &Cluster, label: &str, cause: &str) -> CliError {
    let namespace = cluster.namespace();
    CliError::NotReady {
        problem: format!("namespace {namespace} doesn't allow faults{cause}"),
        fix: format!("kubectl label namespace {namespace} {label} --overwrite"),
    }
}

fn ask(question: &str) -> bool {
    let mut answer = String::new();
    write!(io::stderr(), "{question} [y/N] ").is_ok()
        && io::stdin().read_line(&mut answer).is_ok()
        && ["y", "yes"].contains(&answer.trim().to_lowercase().as_str())
}
