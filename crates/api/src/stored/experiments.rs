//! Results of experiments in formats 5 to 7, which have them in the outputs of steps. The names here never change.

use std::collections::BTreeMap;

use crate::{
    RunState,
    checkpoint::OutputValue,
    findings::{Effect, ExperimentGroup, ExperimentKind, ExperimentResult, Recovery},
    records::CycleRecord,
};

type Outputs = BTreeMap<String, OutputValue>;

/// Returns the kind of a fault whose step has a name that `kubectl soak init` has given.
pub fn kind_of_name(step: &str) -> Option<ExperimentKind> {
    if step.strip_prefix("outage-").is_some_and(|rank| rank.parse::<u8>().is_ok()) {
        return Some(ExperimentKind::Outage);
    }
    step.parse().ok().filter(|kind: &ExperimentKind| kind.group() != ExperimentGroup::Pods)
}

/// Returns the result in the outputs of a step, or `None` if they have none.
pub fn from_outputs(step: &str, outputs: &Outputs) -> Option<Box<ExperimentResult>> {
    let kind = kind_of_name(step);
    let has_fault = outputs.contains_key("injectedAt");
    if !has_fault && !outputs.contains_key("isCured") && !outputs.contains_key("diagnosis") {
        return (kind == Some(ExperimentKind::Outage))
            .then(|| Box::new(ExperimentResult { kind, ..Default::default() }));
    }
    let text = |name| if let Some(OutputValue::Text(text)) = outputs.get(name) { Some(text.clone()) } else { None };
    let number = |name| outputs.get(name).and_then(OutputValue::as_number);
    let is_set = |name| outputs.get(name) == Some(&OutputValue::Bool(true));
    let effect = Effect {
        peers: text("peers"),
        shortfall: text("shortfall"),
        stale_requests: None,
        mix_ups: None,
        hang: None,
        hung_connections: if let Some(OutputValue::Integer(count)) = outputs.get("hungConnections") {
            Some(count.unsigned_abs())
        } else {
            None
        },
        unready_at: outputs.get("unreadyAt").and_then(OutputValue::as_time),
        outage: text("outage").and_then(|json| serde_json::from_str(&json).ok()),
    };
    let recovery = Recovery {
        seconds: number("loadRecoverySeconds"),
        symptom: text("loadSymptom"),
        symptom_kinds: text("symptomKinds").map_or_default(|kinds| kinds.split(',').map(str::to_owned).collect()),
        unready_seconds: number("unreadySeconds"),
        extended_at: None,
        state: None,
        counted_from: None,
        is_node_busy: is_set("busyNode"),
        is_node_full: is_set("fullNode"),
        is_cured: is_set("isCured"),
    };
    Some(Box::new(ExperimentResult {
        kind,
        effect,
        recovery,
        dependencies: text("dependencies").and_then(|json| serde_json::from_str(&json).ok()).unwrap_or_default(),
        diagnosis: text("diagnosis").and_then(|name| name.parse().ok()),
        ..ExperimentResult::default()
    }))
}

/// Gives the steps of a checkpoint their results. Today's `inject` steps have one from the start of their phase.
pub(crate) fn add_to_state(state: &mut RunState) {
    let phases = state.current_section.iter_mut().flat_map(|section| &mut section.phases);
    for step in phases.flat_map(|phase| &mut phase.steps) {
        if step.experiment.is_none() {
            step.experiment = from_outputs(&step.name, &step.outputs);
        }
        if let Some(earlier) = step.repetitions.as_mut().filter(|it| it.experiment.is_none()) {
            earlier.experiment = from_outputs(&step.name, &earlier.outputs);
        }
    }
}

pub(super) fn complete_record(mut record: CycleRecord) -> CycleRecord {
    for step in record.phases.iter_mut().flat_map(|phase| &mut phase.steps).filter(|it| it.experiment.is_none()) {
        step.experiment = from_outputs(&step.name, &step.outputs);
    }
    record
}
