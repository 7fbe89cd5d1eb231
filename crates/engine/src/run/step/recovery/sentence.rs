//! Sentence about a load that doesn't recover.

use chrono::TimeDelta;

use super::Outputs;

use soak_api::{checkpoint::OutputValue, spec::step::InjectStep};

/// Returns the sentence. `load` is only set if the run has several, `fault` is the title of the fault, and `outputs` are those of the injection.
pub(super) fn not_recovered(
    load: Option<&str>,
    fault: &str,
    outputs: &Outputs,
    waited: TimeDelta,
    symptom: &str,
) -> String {
    let pods = match outputs.get(InjectStep::UNREADY_TARGETS) {
        Some(OutputValue::Integer(0)) => ", while its pods are ready".to_owned(),
        Some(OutputValue::Integer(1)) => ", and 1 pod is not ready".to_owned(),
        Some(OutputValue::Integer(count)) => format!(", and {count} pods are not ready"),
        _ => String::new(),
    };
    let subject = load.map_or_else(|| "the service".into(), |load| format!("load {load}"));
    format!("{subject} didn't recover from {fault}: after {} s, {symptom}{pods}", waited.num_seconds())
}
