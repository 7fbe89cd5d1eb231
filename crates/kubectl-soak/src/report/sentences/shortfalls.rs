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
            by_step.insert(step.name.as_str(), shortfall.as_str());
        }
    }
    describe(&by_step).into_iter()
}

/// Names the faults with the same shortfall in one clause. If the pods call nothing, all network faults have the same one.
fn describe(by_step: &BTreeMap<&str, &str>) -> Vec<String> {
    let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
    for (&step, &shortfall) in by_step {
        match groups.iter_mut().find(|(known, _)| *known == shortfall) {
            Some((_, steps)) => steps.push(step),
            None => groups.push((shortfall, vec![step])),
        }
    }
    let clause = |(shortfall, steps): &(&str, Vec<&str>)| {
        let noun = if steps.len() == 1 { "fault" } else { "faults" };
        format!("{noun} {} fell short: {shortfall}", steps.join(", "))
    };
    groups.iter().map(clause).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_with_same_shortfall_share_clause() {
        let by_step = [("reset", "no peer"), ("slow", "it ended early"), ("stall", "no peer")].into();
        assert_eq!(
            describe(&by_step),
            ["faults reset, stall fell short: no peer", "fault slow fell short: it ended early"]
        );
    }
}
