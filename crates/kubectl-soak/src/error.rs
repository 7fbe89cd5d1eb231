//! Errors of commands.

use std::{io, path::PathBuf};

use crate::{cluster::ClusterError, input::manifest::ManifestError, report::ReportError};

/// Failure of a command.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    #[error("finding {id} does not exist; must be one of {kinds}")]
    UnknownFinding { id: String, kinds: String },
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error(transparent)]
    Report(#[from] ReportError),
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    #[error("found no objects of soak.dev in the files")]
    NoObjects,
    #[error("soakrun \"{0}\" did not finish in time")]
    NotFinished(String),
    #[error("soaksearch \"{0}\" did not finish in time")]
    SearchNotFinished(String),
    #[error("the night of soakschedule \"{0}\" did not finish in time")]
    NightNotFinished(String),
    #[error(
        "soakrun \"{name}\" has already finished: {phase}; to start the next attempt, use `kubectl soak rerun {name}`"
    )]
    Finished { name: String, phase: &'static str },
    #[error(
        "soakrun \"{name}\" has not started its next attempt yet; to read the previous one, use --attempt {attempt}"
    )]
    RerunPending { name: String, attempt: u32 },
    #[error("{0}")]
    InvalidRun(String),
    #[error("{0}")]
    InvalidWorkload(String),
    #[error("{problem}. Fix: {fix}")]
    NotReady { problem: String, fix: String },
    #[error("failed to install signal handlers: {0}")]
    Signals(#[source] io::Error),
    #[error("failed to write {path}: {source}")]
    Write { path: PathBuf, source: std::io::Error },
    #[error("{0}")]
    NoRecords(String),
    #[error("{0}")]
    NoStep(String),
    #[error("failed to write to standard output: {0}")]
    Output(#[source] io::Error),
    #[error("the reader has closed the output")]
    OutputClosed,
    #[error("failed to start the async runtime: {0}")]
    Runtime(#[source] std::io::Error),
    #[error("failed to write JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("failed to write YAML: {0}")]
    Yaml(#[from] serde_saphyr::SerializeError),
}

impl CliError {
    /// Returns the error for a failed request to the API server.
    pub(crate) fn api(error: kube::Error) -> Self {
        ClusterError::from(error).into()
    }
}
