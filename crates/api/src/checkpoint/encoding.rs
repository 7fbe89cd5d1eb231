//! Encoding of the state of a run as one compressed string with a version.

use std::io::{BufWriter, Read};

use base64::{Engine, engine::general_purpose::STANDARD};
use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use serde::Deserialize;

use super::{Inspection, LoadStatus, RunState};
use crate::stored::Shortfalls;

/// Version of the checkpoints that this release writes. It reads all earlier ones.
pub const LATEST_VERSION: u32 = 6;

/// Maximum length of a checkpoint in bytes.
pub(crate) const MAX_BYTES: usize = 512 * 1024;

/// Maximum size of the decompressed state in bytes.
const MAX_STATE_BYTES: u64 = 8 << 20;

/// Reason why the state of a run can't be restored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckpointError {
    /// A newer version of the operator has written the checkpoint, which is kept as it is.
    Newer(String),
    /// The checkpoint is missing or damaged.
    Unreadable,
}

/// Returns the checkpoint of a state. If it is too long, provisional samples, messages of earlier attempts, and details of
/// pods, loads and inspections are omitted.
pub(crate) fn write(status: &RunState) -> serde_json::Result<String> {
    let text = encode(status)?;
    if text.len() <= MAX_BYTES {
        return Ok(text);
    }
    let mut short = status.clone();
    short.checks.iter_mut().for_each(|checks| checks.provisional_samples.clear());
    let phases = short.current_section.iter_mut().flat_map(|section| &mut section.phases);
    for step in phases.flat_map(|phase| &mut phase.steps) {
        step.previous_attempts.iter_mut().for_each(|past| past.message.clear());
        step.saved_pod.iter_mut().for_each(|pod| **pod = super::SavedPod::default());
        if let Some(pods) = &mut step.failed_pods {
            let last =
                pods.failures.pop().map(|last| crate::checkpoint::PreviousAttempt { message: String::new(), ..last });
            **pods = crate::checkpoint::FailedPods {
                failures: last.into_iter().collect(),
                ..crate::checkpoint::FailedPods::default()
            };
        }
    }
    let text = encode(&short)?;
    if text.len() <= MAX_BYTES {
        return Ok(text);
    }
    short.loads.iter_mut().for_each(LoadStatus::drop_details);
    for monitor in short.alerts.iter_mut().flat_map(|alerts| &mut alerts.monitors) {
        let early_leak = monitor.residues.iter_mut().flat_map(|residues| &mut residues.early_leak);
        monitor.inspections.iter_mut().chain(early_leak).for_each(Inspection::drop_details);
    }
    for samples in short.checks.iter_mut().flat_map(|checks| checks.timed_samples.values_mut()) {
        samples.total.drop_details();
        samples.block.drop_details();
        samples.windows.drop_details();
    }
    for load in short.current_section.iter_mut().flat_map(|section| section.loads.iter_mut().flatten()) {
        load.by_name.clear();
        load.by_path.clear();
    }
    encode(&short)
}

fn encode(status: &RunState) -> serde_json::Result<String> {
    // Each write to the encoder is expensive, and the serializer writes a few bytes at a time.
    let mut buffer = BufWriter::new(DeflateEncoder::new(Vec::new(), Compression::fast()));
    RunState::serialize(status, &mut serde_json::Serializer::new(&mut buffer))?;
    let encoder = buffer.into_inner().map_err(|error| serde_json::Error::io(error.into_error()))?;
    let bytes = encoder.finish().map_err(serde_json::Error::io)?;
    let mut text = format!("{LATEST_VERSION}:");
    STANDARD.encode_string(bytes, &mut text);
    Ok(text)
}

pub(crate) fn read(checkpoint: &str) -> Result<RunState, CheckpointError> {
    let (version, state) = checkpoint.split_once(':').ok_or(CheckpointError::Unreadable)?;
    if version.parse::<u32>().is_ok_and(|version| version > LATEST_VERSION) {
        return Err(CheckpointError::Newer(checkpoint.to_owned()));
    }
    let bytes = STANDARD.decode(state).map_err(|_| CheckpointError::Unreadable)?;
    let open = || {
        let json = DeflateDecoder::new(&*bytes).take(MAX_STATE_BYTES);
        serde_json::Deserializer::from_reader(std::io::BufReader::new(json))
    };
    let mut state = RunState::deserialize(&mut open()).map_err(|_| CheckpointError::Unreadable)?;
    if state.incidents.is_none() && state.cycles.completed > 0 {
        Shortfalls::deserialize(&mut open()).map_err(|_| CheckpointError::Unreadable)?.add_to(&mut state);
    }
    crate::stored::experiments::add_to_state(&mut state);
    Ok(state)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use serde_json::json;

    use super::*;

    #[test]
    fn shortfalls_of_format_5_become_results_of_faults() {
        let shortfalls = json!({"faults/stall": {"cycles": 1, "message": "no connection"}});
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
        let cycles = crate::checkpoint::CycleCounts { completed: 2, ..Default::default() };
        write!(encoder, "{}", json!({"cycles": cycles, "shortfalls": shortfalls})).unwrap();
        let state = read(&format!("2:{}", STANDARD.encode(encoder.finish().unwrap()))).unwrap();
        let result = &state.incidents.unwrap().faults[0];
        assert_eq!((&*result.fault.path(), result.times, result.shortfalls), ("faults/stall", 2, 1));
        assert_eq!(result.shortfall.as_deref(), Some("no connection"));
    }
}
