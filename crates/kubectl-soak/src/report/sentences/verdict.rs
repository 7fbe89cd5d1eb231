//! Words for the verdict of a run, and for what it has left out.

use std::collections::BTreeMap;

use super::format::percent;
use crate::report::document::{MissingFault, Report};
use soak_api::{
    checkpoint::{Outcome, RunPhase},
    records::SuccessRate,
};

/// Returns the verdict in one or two words.
pub fn verdict(report: &Report) -> &'static str {
    match report.verdict.phase {
        _ if report.no_verdict => "No verdict",
        RunPhase::Succeeded => "Succeeded",
        RunPhase::Failed => "Failed",
        RunPhase::Inconclusive => "Inconclusive",
        RunPhase::Aborted => "Aborted",
        _ => "Running",
    }
}

/// Describes the end of an alert that was never resolved. Monitors end with their run.
pub fn unresolved_alert(report: &Report) -> &'static str {
    if report.finished_at.is_some() { "until the end of the run" } else { "still firing" }
}

/// Describes the checks, the success rate and its confidence interval.
pub fn success_summary(report: &Report) -> String {
    let counts = &report.cycles;
    let ended = counts.succeeded + counts.failed;
    let mut text = match report.success_rate {
        _ if ended == 0 => "No cycle has succeeded or failed, so the success rate is unknown".to_owned(),
        Some(SuccessRate { rate, lower, upper, confidence }) => format!(
            "{} of {ended} cycles succeeded ({}). With {} confidence, the success rate is between {} and {}",
            counts.succeeded,
            percent(rate),
            percent(confidence),
            percent(lower),
            percent(upper)
        ),
        None => format!("{} of {ended} cycles succeeded", counts.succeeded),
    };
    if counts.failures_during_faults > 0 {
        text =
            format!("{text}; {} of {} failures occurred during a fault", counts.failures_during_faults, counts.failed);
    }
    if counts.inconclusive > 0 {
        let word = if counts.inconclusive == 1 { "cycle was" } else { "cycles were" };
        text = format!("{text}; {} {word} inconclusive", counts.inconclusive);
    }
    let succeeded = report.checks.iter().filter(|check| check.status.outcome == Outcome::Succeeded).count();
    match report.checks.len() {
        0 => format!("{text}."),
        all => format!("{succeeded} of {all} checks succeeded. {text}."),
    }
}

/// Returns a warning about the faults that were never injected, for each cause.
pub fn missing_faults(report: &Report) -> impl Iterator<Item = String> + '_ {
    let is_complete = usize::try_from(report.cycles.completed).is_ok_and(|completed| completed <= report.stored);
    let mut by_cause: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for MissingFault { phase, step, cause } in &report.missing_faults {
        by_cause.entry(cause).or_default().push(format!("{phase}/{step}"));
    }
    by_cause.into_iter().map(move |(cause, names)| {
        let (faults, were, them) = if names.len() == 1 { ("fault", "was", "it") } else { ("faults", "were", "them") };
        let problem = if is_complete {
            format!("never injected, so the run has not tested {them}")
        } else {
            "not injected in the cycles that still have a record".to_owned()
        };
        let cause = if cause.is_empty() { ".".to_owned() } else { format!(": {cause}") };
        format!("Warning: the {faults} {} {were} {problem}{cause}", names.join(", "))
    })
}
