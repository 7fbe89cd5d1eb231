//! Rules about what a service does during a fault from which it recovers. Each module has one rule, whose result is an error or a warning.
//!
//! This folder may use the incidents of a run, and the advice.

mod growing_queue;
mod hung_requests;
mod readiness;
#[cfg(test)]
mod tests;

use crate::{Run, reader::Allow, words};
use soak_api::{
    checkpoint::Cause,
    findings::{FaultResult, Finding, FindingKind},
};

/// Level of the result of a rule.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    /// A failure has happened.
    Error,
    /// A measurement shows that a failure will happen under some condition.
    Warning,
}

/// Result of a rule.
struct Claim {
    /// End of the ID.
    subject: String,
    message: String,
    fix: String,
}

struct Rule {
    kind: FindingKind,
    level: Level,
    check: fn(&Run<'_>, &FaultResult) -> Option<Claim>,
}

static RULES: [Rule; 3] = [
    Rule { kind: FindingKind::RemovedByProbe, level: Level::Error, check: readiness::check },
    Rule { kind: FindingKind::GrowingQueue, level: Level::Warning, check: growing_queue::check },
    Rule { kind: FindingKind::HungRequests, level: Level::Warning, check: hung_requests::check },
];

/// Returns whether an ID, or its part before the slash, is one that a rule gives.
pub fn is_of_rule(id: &str) -> bool {
    RULES.iter().any(|rule| words::id(rule.kind, "").trim_end_matches('/') == kind_of(id))
}

fn kind_of(id: &str) -> &str {
    id.split_once('/').map_or(id, |(kind, _)| kind)
}

/// Returns the results that have a level in this run, each ID once.
pub(crate) fn find(run: &Run<'_>, level: Level) -> Vec<Finding> {
    let policy = run.incidents.policy.clone().unwrap_or_default();
    let level_of = |rule: &Rule| if policy.fail_on_warnings { Level::Error } else { rule.level };
    let mut all: Vec<Finding> = Vec::new();
    for rule in RULES.iter().filter(|rule| level_of(rule) == level) {
        for result in &run.incidents.faults {
            let Some(Claim { subject, message, fix }) = (rule.check)(run, result) else { continue };
            let id = words::id(rule.kind, &subject);
            let is_ignored = policy.ignore.iter().any(|ignored| *ignored == id || ignored == kind_of(&id));
            if is_ignored || all.iter().any(|known| known.id == id) {
                continue;
            }
            all.push(Finding {
                skip: run.allow(Some(&Allow::Id(id.clone()))),
                id,
                kind: rule.kind,
                message,
                during: Some(result.fault.path()),
                first_at: result.outage.as_ref().map(|outage| outage.from),
                details: Vec::new(),
                fix,
                source: Cause::Step { phase: result.fault.phase.clone(), step: result.fault.step.clone() },
            });
        }
    }
    all
}
