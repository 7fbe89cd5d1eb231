//! All that the system under test has shown during one run. The format is no promise.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufWriter, Read},
    path::Path,
};

use anyhow::{Context, Result};
use chrono::{DateTime, Utc};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde::{Deserialize, Serialize};

use soak_analysis::load::Tick;
use soak_api::{
    RunState, SoakRun,
    checkpoint::{Alert, Failure, Inspection, OutputValue, RunPhase, SectionKind, StepKey},
    findings::{ExperimentResult, Restart, Stop},
    status::test_plan::TestPlan,
};
use soak_helper::ephemeral::inspect::Line;

pub const EXTENSION: &str = ".json.gz";

#[derive(Serialize, Deserialize)]
pub struct Recording {
    /// Run without its status. A test has the spec that the operator has planned.
    pub run: SoakRun,
    #[serde(default)]
    pub test_plan: Option<Box<TestPlan>>,
    pub started_at: DateTime<Utc>,
    pub finished_at: DateTime<Utc>,
    pub attempts: Vec<Attempt>,
    pub inspectors: Vec<Inspector>,
    /// Ticks of each worker with the times at which the operator has counted them, by its number.
    pub workers: BTreeMap<u32, Vec<(DateTime<Utc>, Tick)>>,
    /// Alerts of the monitors for health and logs, in their last state.
    pub alerts: Vec<Alert>,
    /// Ends of containers, by the name of their monitor.
    pub restarts: BTreeMap<String, Vec<Restart>>,
    /// Names of the pods that weren't ready, from each time on.
    pub unready_pods: Vec<(DateTime<Utc>, Vec<String>)>,
    /// Latest start of a container of a pod, from each time on. Unset while one of them doesn't run.
    #[serde(default)]
    pub container_starts: Vec<(DateTime<Utc>, String, Option<DateTime<Utc>>)>,
    /// Verdict of the operator, if it was recorded.
    pub live: Option<Verdict>,
}

/// One execution of a step.
#[derive(Serialize, Deserialize)]
pub struct Attempt {
    pub section: SectionKind,
    pub cycle: u32,
    pub phase: String,
    pub step: String,
    pub number: u32,
    pub started_at: DateTime<Utc>,
    /// Start of its fault, and the names of the pods that this has targeted.
    pub injected_at: Option<DateTime<Utc>>,
    pub targets: Vec<String>,
    /// End of its action. An `inject` step continues after that of its injection.
    pub end: Option<End>,
}

impl Attempt {
    pub fn has_key(&self, key: &StepKey) -> bool {
        (self.section, self.cycle, &self.phase, &self.step, self.number)
            == (key.section, key.cycle, &key.phase, &key.step, key.attempt)
    }
}

#[derive(Serialize, Deserialize)]
pub struct End {
    pub at: DateTime<Utc>,
    pub failure: Option<Failure>,
    pub outputs: BTreeMap<String, OutputValue>,
    /// Effect of its fault. Older recordings have it in the outputs.
    #[serde(default)]
    pub experiment: Option<Box<ExperimentResult>>,
}

/// Log of an inspector, with the facts about its container.
#[derive(Serialize, Deserialize)]
pub struct Inspector {
    pub inspection: Inspection,
    pub lines: Vec<(DateTime<Utc>, Line)>,
    /// Time at which the container has ended, or its pod was deleted.
    pub ended_at: Option<DateTime<Utc>>,
    pub ran_out_of_memory: bool,
    /// Stop of the container after the deletion of its pod.
    #[serde(default)]
    pub stop: Option<Stop>,
}

/// Part of a result that doesn't depend on exact figures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub phase: RunPhase,
    /// IDs of the findings, and of the gaps that prevent a success.
    pub findings: Vec<String>,
    /// IDs of the warnings.
    #[serde(default)]
    pub warnings: Vec<String>,
}

impl Verdict {
    pub fn of(status: &RunState) -> Self {
        let deciding = status
            .findings
            .iter()
            .filter(|it| if status.phase == RunPhase::Failed { !it.kind.is_gap() } else { it.kind.prevents_success() });
        let warnings = status.warnings.iter().map(|warning| warning.id.clone()).collect();
        Self { phase: status.phase, findings: deciding.map(|finding| finding.id.clone()).collect(), warnings }
    }
}

impl Recording {
    pub fn read(path: &Path) -> Result<Self> {
        let read = || -> Result<Self> {
            let mut json = Vec::new();
            GzDecoder::new(&*fs::read(path)?).read_to_end(&mut json)?;
            Ok(serde_json::from_slice(&json)?)
        };
        read().with_context(|| format!("failed to read {}", path.display()))
    }

    pub fn write(&self, path: &Path) -> Result<()> {
        let file = File::create(path).with_context(|| format!("failed to create {}", path.display()))?;
        let mut writer = BufWriter::new(GzEncoder::new(file, Compression::best()));
        serde_json::to_writer(&mut writer, self)?;
        writer.into_inner().map_err(std::io::IntoInnerError::into_error)?.finish()?;
        Ok(())
    }
}
