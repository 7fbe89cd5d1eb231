//! Rules about what a service does during a fault from which it recovers, and about how it starts, stops and idles. Each module has one
//! rule, whose result is an error or a warning.
//!
//! This folder may use the incidents of a run, and the advice.

mod blocked_drain;
mod blocking_dependency;
#[cfg(test)]
mod data_tests;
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
mod slow_recovery;
mod slow_start;
mod stale_connections;
mod stopped_consumer;
#[cfg(test)]
mod tests;
pub(crate) mod wrong_responses;
pub(crate) mod wrong_writes;

use chrono::{DateTime, Utc};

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

/// Time at which the result of a rule has shown.
#[derive(Default)]
struct Place {
    /// Fault as `PHASE/STEP`, or a phase.
    during: Option<String>,
    first_at: Option<DateTime<Utc>>,
}

impl Place {
    const fn during(during: Option<String>, first_at: Option<DateTime<Utc>>) -> Self {
        Self { during, first_at }
    }

    fn from_fault(result: &FaultResult) -> Self {
        Self::during(Some(result.fault.path()), result.outage.as_ref().map(|outage| outage.from))
    }

    fn source(&self) -> Cause {
        let step = self.during.as_ref().and_then(|path| path.split_once('/'));
        step.map_or(Cause::Other, |(phase, step)| Cause::Step { phase: phase.into(), step: step.into() })
    }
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
    Load(fn(&Run<'_>) -> Option<(Claim, Place)>),
}

/// Mistake that has ended a container. It takes the place of the warning about it.
pub(crate) struct Explanation {
    pub(crate) detail: String,
    pub(crate) fix: String,
}

static RULES: [Rule; 20] = [
    Rule { kind: FindingKind::LostWrite, level: Level::Error, check: Check::Load(wrong_writes::lost) },
    Rule { kind: FindingKind::DuplicateWrite, level: Level::Error, check: Check::Load(wrong_writes::duplicated) },
    Rule { kind: FindingKind::DelayedWrite, level: Level::Warning, check: Check::Load(wrong_writes::delayed) },
    Rule { kind: FindingKind::WrongResponse, level: Level::Error, check: Check::Load(wrong_responses::foreign) },
    Rule { kind: FindingKind::WrongResponse, level: Level::Error, check: Check::Load(wrong_responses::stays_empty) },
    Rule { kind: FindingKind::EmptySuccess, level: Level::Warning, check: Check::Load(wrong_responses::empty_success) },
    Rule { kind: FindingKind::RemovedByProbe, level: Level::Error, check: Check::Fault(readiness::check) },
    Rule { kind: FindingKind::StaleConnections, level: Level::Error, check: Check::Fault(stale_connections::check) },
    Rule { kind: FindingKind::SlowRecovery, level: Level::Warning, check: Check::Fault(slow_recovery::check) },
    Rule { kind: FindingKind::GrowingQueue, level: Level::Warning, check: Check::Fault(growing_queue::check) },
    Rule { kind: FindingKind::HungRequests, level: Level::Warning, check: Check::Fault(hung_requests::check) },
    Rule {
        kind: FindingKind::BlockingDependency,
        level: Level::Warning,
        check: Check::Fault(blocking_dependency::check),
    },
    Rule { kind: FindingKind::StoppedConsumer, level: Level::Warning, check: Check::Load(stopped_consumer::check) },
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
        for (Claim { subject, message, fix }, place) in find_claims(run, rule.check) {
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
                source: place.source(),
                during: place.during,
                first_at: place.first_at,
                details: Vec::new(),
                repeat: None,
                fix,
            });
        }
    }
    all
}

/// Returns the results of a rule.
fn find_claims(run: &Run<'_>, check: Check) -> Vec<(Claim, Place)> {
    match check {
        Check::Fault(check) => {
            run.incidents.faults.iter().filter_map(|it| Some((check(run, it)?, Place::from_fault(it)))).collect()
        }
        Check::Pods(check) => {
            run.incidents.lifecycle.iter().filter_map(|it| Some((check(run, it)?, Place::default()))).collect()
        }
        Check::Run(check) => Vec::from_iter(check(run).map(|claim| (claim, Place::default()))),
        Check::Load(check) => Vec::from_iter(check(run)),
    }
}

/// Returns the mistake that has ended the containers of an incident, if a rule knows it.
pub(crate) fn explain(run: &Run<'_>, incident: &Incident) -> Option<Explanation> {
    let lifecycle = run.incidents.lifecycle.as_deref()?;
    slow_start::explain(run, lifecycle, incident).or_else(|| oversized_heap::explain(run, lifecycle, incident))
}
