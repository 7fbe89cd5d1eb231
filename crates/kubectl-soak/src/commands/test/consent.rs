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

/// Label that an operator requires by default, and its option for another one.
const DEFAULT_LABEL: &str = "soak.dev/injection=allowed";
const LABEL_OPTION: &str = "--injection-namespace-label=";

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

    /// Asks what the options leave open, and then labels the namespace if it needs that. Returns false if the user has declined.
    pub(super) async fn obtain(self, cluster: &Cluster, operator_arguments: &[String]) -> Result<bool, CliError> {
        let label = operator_arguments.iter().find_map(|it| it.strip_prefix(LABEL_OPTION)).unwrap_or(DEFAULT_LABEL);
        let (api, namespace) = (Api::<Namespace>::all(cluster.client()), cluster.namespace());
        // Tenants can't always read their namespace. The operator then refuses the faults.
        let found = api.get_metadata(namespace).await.ok();
        let missing = label
            .split_once('=')
            .zip(found)
            .filter(|((key, value), found)| found.labels().get(*key).is_none_or(|own| own != value));
        let not_allowed = |cause: String| CliError::NotReady {
            problem: format!("namespace {namespace} doesn't allow faults{cause}"),
            fix: format!("kubectl label namespace {namespace} {label} --overwrite"),
        };
        if let Some(((key, _), found)) = &missing {
            if let Some(own) = found.labels().get(*key) {
                return Err(not_allowed(format!(", because it has the label {key}={own}")));
            }
            if self.yes && !self.allow_faults {
                return Err(not_allowed(", and --allow-faults isn't given".into()));
            }
            if !self.allow_faults
                && !ask(&format!("Namespace {namespace} doesn't allow faults yet. Give it the label {label}?"))
            {
                return Ok(false);
            }
        }
        if !self.yes && !ask("Start the soak?") {
            return Ok(false);
        }
        if let Some(((key, value), _)) = missing {
            let patch = Patch::Merge(json!({"metadata": {"labels": {key: value}}}));
            let result = api.patch_metadata(namespace, &PatchParams::default(), &patch).await;
            result.map_err(|error| not_allowed(format!(", and you can't label it: {}", ClusterError::from(error))))?;
            warn(format_args!("namespace/{namespace} labeled"));
        }
        Ok(true)
    }
}

fn ask(question: &str) -> bool {
    let mut answer = String::new();
    write!(io::stderr(), "{question} [y/N] ").is_ok()
        && io::stdin().read_line(&mut answer).is_ok()
        && ["y", "yes"].contains(&answer.trim().to_lowercase().as_str())
}
