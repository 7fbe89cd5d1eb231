//! Faults that did less than planned, in checkpoints up to format 5. Those have no incidents.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::{
    RunState,
    findings::{Fault, FaultResult},
};

/// Part of a released checkpoint.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Shortfalls {
    /// Latest shortfall of each fault, by `PHASE/STEP`.
    shortfalls: BTreeMap<String, Shortfall>,
}

#[derive(Debug, Deserialize)]
struct Shortfall {
    cycles: u32,
    message: String,
}

impl Shortfalls {
    pub(crate) fn add_to(self, state: &mut RunState) {
        for (path, Shortfall { cycles, message }) in self.shortfalls {
            let (phase, step) = path.split_once('/').unwrap_or(("", &path));
            let result = FaultResult {
                fault: Fault { phase: phase.into(), step: step.into(), ..Fault::default() },
                times: state.cycles.completed.max(cycles),
                shortfalls: cycles,
                shortfall: Some(message),
                ..FaultResult::default()
            };
            state.incidents.get_or_insert_default().faults.push(result);
        }
    }
}
