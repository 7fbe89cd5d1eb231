//! Finished run with its records and its report.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Context, Result};
use serde_json::Value;

use super::{NAME, Session};
use crate::{
    examples::example::{self, text},
    images::image,
};

/// Time limit for a run without `--fast`.
const FULL_LIMIT: Duration = Duration::from_hours(10);

pub struct Run {
    pub status: Value,
    pub summary: Value,
    /// Report as Markdown.
    pub report: String,
    /// Stored records, logs and artifacts.
    pub files: Vec<PathBuf>,
    cycles: Vec<Value>,
}

impl Run {
    /// Waits until a run has finished, and writes its report.
    pub fn follow(session: &Session, name: &str) -> Result<Self> {
        let limit = if session.fast { example::LIMIT } else { FULL_LIMIT };
        let status = example::follow(&session.cluster, NAME, name, limit)?;
        let run = session.kubectl.json(&["get", "soakruns.soak.dev", name])?;
        let directory = session.store().join(format!("{NAME}/{NAME}/{name}/{}/a1", text(&run["metadata"], "uid")));
        let files = image::files(&directory)?;
        let read = |path: &PathBuf| anyhow::Ok(serde_json::from_slice::<Value>(&fs::read(path)?)?);
        let report = session.output.join(name);
        session.plugin.report(NAME, name, &report)?;
        Ok(Self {
            status,
            summary: read(&directory.join("summary.json")).context("failed to read the summary")?,
            report: fs::read_to_string(report.join("report.md"))?,
            cycles: files
                .iter()
                .filter(|it| it.starts_with(directory.join("cycles")))
                .map(read)
                .collect::<Result<_>>()?,
            files,
        })
    }

    pub fn verdict(&self) -> &str {
        text(&self.status, "phase")
    }

    /// Returns the records of the steps of all cycles.
    pub fn steps(&self) -> impl Iterator<Item = &Value> {
        example::steps(&self.cycles)
    }

    /// Returns the record of the first step with this name, or null.
    pub fn step(&self, name: &str) -> &Value {
        self.steps().find(|step| step["name"] == name).unwrap_or(&Value::Null)
    }
}
