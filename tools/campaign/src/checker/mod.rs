//! Checks the invariants of docs/development/architecture.md in the history of a session, without the operator's code.

mod effects;
mod injections;
mod journal;
mod liveness;
mod pods;
mod records;
mod requests;
mod reverts;
mod status;

use crate::{history::History, injections::Injection, workload::Run};

/// Violation of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The rule, such as `S1`.
    pub rule: &'static str,
    /// Description of the violation.
    pub message: String,
}

/// Properties of a session that the checker needs.
pub struct SessionInfo<'a> {
    /// Scenario of the session.
    pub scenario: &'static str,
    /// Whether each run must have the expected verdict.
    pub keeps_verdicts: bool,
    /// Whether watches can delay or lose events about changes by users.
    pub loses_events: bool,
    /// Runs of the workload.
    pub expected: &'a [Run],
    /// Injections of the workload.
    pub injections: &'a [Injection],
}

/// Returns all violations in a history.
pub fn check(history: &History, session: &SessionInfo<'_>) -> Vec<Violation> {
    let mut violations = Vec::new();
    requests::check(history, &mut violations);
    pods::check(history, &mut violations);
    status::check(history, &mut violations);
    records::check(history, &mut violations);
    liveness::check(history, session, &mut violations);
    injections::check(history, session, &mut violations);
    if !history.gaps {
        effects::check(history, &mut violations);
        reverts::check(history, session, &mut violations);
    }
    violations
}

/// Returns the number of faults that injections injected.
pub fn count_faults(history: &History) -> usize {
    effects::all(history).iter().filter(|effect| effect.owner.is_some()).count()
}

fn report(violations: &mut Vec<Violation>, rule: &'static str, message: String) {
    violations.push(Violation { rule, message });
}

#[cfg(test)]
mod sample;
