//! Table of a test, with one row for each of its parts. The terminal and the reports show the same one.
//!
//! This module knows the names that `soak-generator` gives its phases and steps, and `describe` has the words.

mod describe;

use crate::Run;
use soak_api::{
    checkpoint::Cause,
    findings::{Finding, FindingKind},
    records::{CycleRecord, StepRecord, SummaryRecord},
    status::test_plan::TestPlan,
};

const STEADY: &str = "steady load";
const BETWEEN: &str = "between faults";
const IDLE: &str = "idle";
const LEAKS: &str = "leaks";
const COMPARISON: &str = "comparison";
const NETWORK: &str = "network faults";
pub(crate) const OUTAGE: &str = "outage";
const RESTART: &str = "restart";
const KILL: &str = "kill";

/// Parts that consist of phases, before the faults and after them.
const FIRST_PERIODS: [(&str, &[&str]); 5] = [
    (STEADY, &["serve"]),
    ("fresh pods", &["prepare"]),
    ("old version", &["warm-up-old", "old"]),
    ("rollout", &["rollout"]),
    ("new version", &["warm-up-new", "new"]),
];
const LAST_PERIODS: [(&str, &[&str]); 2] =
    [("rollback", &["rollback"]), ("old version again", &["warm-up-again", "after-rollback"])];

/// Result of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    Ok,
    /// A finding comes from the part.
    Failed,
    /// A warning comes from the part.
    Warning,
    /// The part says nothing about the service, because of a gap.
    Unclear,
    Skipped,
}

impl Mark {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "FAILED",
            Self::Warning => "warning",
            Self::Unclear => "unclear",
            Self::Skipped => "skipped",
        }
    }
}

/// Row of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    pub name: String,
    pub mark: Mark,
    pub result: String,
}

/// Returns the parts of a test. While it is active, `sections` has its current section, and parts that can still fail are left out.
pub fn find(summary: &SummaryRecord, sections: &[&CycleRecord], findings: &[Finding]) -> Vec<Part> {
    let run = Run::new(summary, sections);
    let Some(plan) = run.reader.test() else { return Vec::new() };
    let table = describe::Table { run: &run, plan, findings };
    let periods = |all: &'static [(&str, &[&str])]| all.iter().filter_map(|(name, phases)| table.period(name, phases));
    let mut all: Vec<Part> = periods(&FIRST_PERIODS).collect();
    all.extend(table.faults());
    all.extend(
        [
            table.failure(OUTAGE),
            table.failure(BETWEEN),
            table.idle(),
            table.replacement(RESTART),
            table.replacement(KILL),
        ]
        .into_iter()
        .flatten(),
    );
    all.extend(periods(&LAST_PERIODS));
    all.extend([table.comparison(), table.leaks()].into_iter().flatten());
    all.extend(table.unreached(&all));
    all
}

/// Returns the name of the part to which a step belongs.
pub fn name_of_step<'a>(phase: &'a str, step: &'a str) -> &'a str {
    match (phase, step) {
        (_, "no-requests") => IDLE,
        (_, "reconnect") => BETWEEN,
        ("outages", _) => OUTAGE,
        ("fill-pools", _) => "burst",
        // A repair has the name of its fault, and a slash.
        ("client-faults" | "network-faults", _) => step.split_once('/').map_or(step, |(fault, _)| fault),
        ("replace", "restart" | "restarted" | "old-pods-stop") => RESTART,
        _ => name_of_phase(phase),
    }
}

/// Returns whether a step is the outage of a dependency that the service doesn't have. The spec is written before their number is known.
pub fn is_spare_outage(phase: &str, step: &StepRecord) -> bool {
    step.started_at.is_none() && name_of_step(phase, &step.name) == OUTAGE
}

pub(crate) fn name_of_phase(phase: &str) -> &'static str {
    match phase {
        "setup" => "start",
        "cleanup" => "end",
        RESTART => RESTART,
        KILL | "replace" => KILL,
        _ => {
            let mut periods = FIRST_PERIODS.iter().chain(&LAST_PERIODS);
            periods.find(|(_, phases)| phases.contains(&phase)).map_or(BETWEEN, |(name, _)| name)
        }
    }
}

/// Returns the part from which a finding or a gap comes, if that is known.
pub(crate) fn origin(finding: &Finding) -> Option<&str> {
    match (finding.kind, &finding.source, finding.during.as_deref()) {
        (FindingKind::Leak | FindingKind::SlowLeak, ..) => Some(LEAKS),
        (FindingKind::Spin, ..) => Some(IDLE),
        (FindingKind::BlockedDrain, ..) => Some(KILL),
        (FindingKind::SlowStart | FindingKind::IgnoredSigterm, ..) => Some(RESTART),
        (FindingKind::ChangedResponse | FindingKind::Regression, ..) => Some(COMPARISON),
        (_, Cause::Step { phase, step }, _) => Some(name_of_step(phase, step)),
        (_, _, Some(during)) => Some(
            during.split_once('/').map_or_else(|| name_of_phase(during), |(phase, step)| name_of_step(phase, step)),
        ),
        _ => None,
    }
}

pub(crate) fn replaces_pods(part: &str) -> bool {
    [RESTART, KILL, "rollout", "rollback"].contains(&part)
}

/// Returns the faults of a plan that occur in each round.
fn repeated_faults(plan: &TestPlan) -> impl Iterator<Item = &str> {
    plan.faults.iter().map(String::as_str).filter(|name| ![OUTAGE, RESTART, KILL].contains(name))
}
