//! Clauses about faults that have done less than their specs say.

use std::collections::BTreeMap;

use crate::report::records::RunRecords;
use soak_api::{checkpoint::OutputValue, spec::step::InjectStep};

/// Returns the latest shortfall of each fault in the stored records.
pub(super) fn clauses(run: &RunRecords) -> impl Iterator<Item = String> {
    let mut by_step = BTreeMap::new();
    let steps = run.sections().flat_map(|it| &it.phases).flat_map(|phase| &phase.steps);
    for step in steps.filter(|step| step.fault().is_some()) {
        if let Some(OutputValue::Text(shortfall)) = step.outputs.get(InjectStep::SHORTFALL) {
            by_step.insert(&step.name, shortfall);
        }
    }
    by_step.into_iter().map(|(step, shortfall)| format!("fault {step} fell short: {shortfall}"))
}
