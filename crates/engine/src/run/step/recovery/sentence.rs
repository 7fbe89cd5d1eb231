//! Sentence about a load that doesn't recover.

use chrono::TimeDelta;

use super::Outputs;
use crate::loads::health::Symptom;
use soak_analysis::load::cause;
use soak_api::{checkpoint::OutputValue, format, spec::step::InjectStep};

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

/// Says what is still wrong with a load.
pub(super) fn symptom(symptom: Option<Symptom>) -> String {
    match symptom {
        Some(Symptom::Failures { share, cause }) => {
            let part = if share >= 1.0 { "all".into() } else { format!("{} of the", format::value(share, "%")) };
            if cause == cause::status(429) {
                format!("a rate limit still refuses {part} requests ({cause})")
            } else if cause == cause::status(403) {
                format!("a ban or a missing permission still refuses {part} requests ({cause})")
            } else {
                format!("{part} requests still fail ({})", cause::describe(&cause))
            }
        }
        Some(Symptom::Hanging) => "requests still get no response".into(),
        Some(Symptom::Slow { p95, normal }) => {
            format!("the P95 is still {} instead of {}", format::duration(p95), format::duration(normal))
        }
        None => "requests succeed".into(),
    }
}
