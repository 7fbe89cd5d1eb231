//! Rules about what a service does during a fault from which it recovers, and about how it starts, stops and idles. Each module has one
//! rule, whose result is an error or a warning.
//!
//! This folder may use the incidents of a run, and the advice.

mod blocked_drain;
pub(crate) mod growing_files;
mod growing_queue;
mod hung_requests;
pub(crate) mod ignored_sigterm;
#[cfg(test)]
mod lifecycle_tests;
mod oversized_heap;
mod readiness;
mod short_keep_alive;
mod slow_leak;
mod slow_start;
#[cfg(test)]
mod tests;

use crate::{Run, reader::Allow, words};
use soak_api::{
    checkpoint::Cause,
    findings::{FaultResult, Finding, FindingKind, Incident, Lifecycle},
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
    check: Check,
}

/// Function of a rule, by the measurements that it reads.
#[derive(Clone, Copy)]
enum Check {
    Fault(fn(&Run<'_>, &FaultResult) -> Option<Claim>),
    Pods(fn(&Run<'_>, &Lifecycle) -> Option<Claim>),
    Run(fn(&Run<'_>) -> Option<Claim>),
}

/// Mistake that has ended a container. It takes the place of the warning about it.
pub(crate) struct Explanation {
    pub(crate) detail: String,
    pub(crate) fix: String,
}

static RULES: [Rule; 10] = [
    Rule { kind: FindingKind::RemovedByProbe, level: Level::Error, check: Check::Fault(readiness::check) },
    Rule { kind: FindingKind::GrowingQueue, level: Level::Warning, check: Check::Fault(growing_queue::check) },
    Rule { kind: FindingKind::HungRequests, level: Level::Warning, check: Check::Fault(hung_requests::check) },
    Rule { kind: FindingKind::SlowStart, level: Level::Warning, check: Check::Pods(slow_start::check) },
    Rule { kind: FindingKind::IgnoredSigterm, level: Level::Warning, check: Check::Pods(ignored_sigterm::check) },
    Rule { kind: FindingKind::ShortKeepAlive, level: Level::Warning, check: Check::Pods(short_keep_alive::check) },
    Rule { kind: FindingKind::OversizedHeap, level: Level::Warning, check: Check::Pods(oversized_heap::check) },
    Rule { kind: FindingKind::GrowingFiles, level: Level::Warning, check: Check::Pods(growing_files::check) },
    Rule { kind: FindingKind::SlowLeak, level: Level::Warning, check: Check::Run(slow_leak::check) },
    Rule { kind: FindingKind::BlockedDrain, level: Level::Warning, check: Check::Run(blocked_drain::check) },
];

/// Returns whether an ID, or its part before the slash, is one that a rule gives.
pub fn is_of_rule(id: &str) -> bool {
    RULES.iter().any(|rule| words::name_kind(rule.kind) == kind_of(id))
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
        for (Claim { subject, message, fix }, result) in find_claims(run, rule.check) {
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
                during: result.map(|result| result.fault.path()),
                first_at: result.and_then(|result| result.outage.as_ref()).map(|outage| outage.from),
                details: Vec::new(),
                repeat: None,
                fix,
                source: result.map_or(Cause::Other, |it| Cause::Step {
                    phase: it.fault.phase.clone(),
                    step: it.fault.step.clone(),
                }),
            });
        }
    }
    all
}

/// Returns the results of a rule, each with the fault that shows it.
fn find_claims<'a>(run: &'a Run<'_>, check: Check) -> Vec<(Claim, Option<&'a FaultResult>)> {
    match check {
        Check::Fault(check) => run.incidents.faults.iter().filter_map(|it| Some((check(run, it)?, Some(it)))).collect(),
        Check::Pods(check) => run.incidents.lifecycle.iter().filter_map(|it| Some((check(run, it)?, None))).collect(),
        Check::Run(check) => Vec::from_iter(check(run).map(|claim| (claim, None))),
    }
}

/// Returns the mistake that has ended the containers of an incident, if a rule knows it.
pub(crate) fn explain(run: &Run<'_>, incident: &Incident) -> Option<Explanation> {
    let lifecycle = run.incidents.lifecycle.as_deref()?;
    slow_start::explain(run, lifecycle, incident).or_else(|| oversized_heap::explain(run, lifecycle, incident))
}
