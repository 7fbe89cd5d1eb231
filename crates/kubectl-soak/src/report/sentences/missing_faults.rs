//! Gap for the faults that a run has never injected.

use std::collections::BTreeMap;

use crate::report::document::{MissingFault, Report};
use soak_api::findings::{Finding, FindingKind};
use soak_findings::{repeat_without_cause, words};

/// Adds the causes to the gap that the operator has written, or else adds one.
pub(super) fn add(report: &mut Report) {
    let mut clauses = describe(report).into_iter();
    let ids = [FindingKind::NotTested, FindingKind::Incomplete].map(|kind| words::id(kind, "faults"));
    if let Some(gap) = report.findings.iter_mut().find(|gap| ids.contains(&gap.id)) {
        gap.details.extend(clauses);
    } else if let Some(message) = clauses.next() {
        let ([id, _], kind) = (ids, FindingKind::NotTested);
        let gap = Finding {
            id,
            kind,
            message,
            details: clauses.collect(),
            fix: repeat_without_cause().word(soak_api::advice::Author::Run),
            ..Finding::default()
        };
        report.findings.push(gap);
    }
}

/// Returns a clause for each of the first causes.
fn describe(report: &Report) -> Vec<String> {
    const MAX_CAUSES: usize = 5;
    let is_complete = usize::try_from(report.cycles.completed).is_ok_and(|completed| completed <= report.stored);
    let mut by_cause: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for MissingFault { phase, step, cause } in &report.missing_faults {
        by_cause.entry(cause).or_default().push(format!("{phase}/{step}"));
    }
    let describe = |(cause, names): (&str, Vec<String>)| {
        let (faults, were) = if names.len() == 1 { ("fault", "was") } else { ("faults", "were") };
        let problem =
            if is_complete { "never injected" } else { "not injected in the cycles that still have a record" };
        let cause = if cause.is_empty() { String::new() } else { format!(": {cause}") };
        soak_api::text::cut(&format!("the {faults} {} {were} {problem}{cause}", names.join(", ")), 768)
    };
    by_cause.into_iter().take(MAX_CAUSES).map(describe).collect()
}
