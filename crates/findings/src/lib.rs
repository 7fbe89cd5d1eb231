//! Explains a verdict as one list of findings and gaps. The status, the terminal, reports, notifications and histories all show it.
//!
//! [`add_section`] adds the failures of each section to the incidents of a run. [`find`] derives the list from them and from the checks:
//! `sections`, `checks` and `gaps` write the entries, `advice` and `recovery_advice` have their fixes, and `causes` folds consequences into their causes.
//! `rules` has the errors and warnings that fail no check, and [`dependencies`] the table of the outages.
//! `evidence` has the gaps for the parts of a test that prove nothing, and `reader` the ways to allow a finding.
//! [`verdict`] puts the verdict into words, [`parts`] has the table of a test, and [`night`] the news about all workloads of a schedule.
//!
//! This crate may use `soak-api` and `soak-analysis`. It does no I/O and reads no clock.

mod advice;
mod causes;
mod checks;
pub mod circumstances;
pub mod dependencies;
mod evidence;
mod gaps;
mod incidents;
pub mod night;
mod older;
pub mod parts;
mod reader;
mod recovery_advice;
mod rules;
mod sections;
pub mod verdict;
pub mod words;

#[cfg(test)]
mod tests;

use std::borrow::Cow;

use reader::Allow;
use rules::Level;
use soak_api::{
    MetricName, Reason,
    advice::{Advice, Author},
    checkpoint::{Cause, Resource, RunPhase, TimeRange},
    findings::{Fault, Finding, FindingKind, Incidents, PodState, RestartCause},
    records::{Blame, BlameReader, CycleHistory, CycleRecord, LoadRecord, MonitorRecord, SummaryRecord},
    status::test_plan::{PartKind, TestPlan},
    stored::experiments::kind_of_name,
    text,
};

pub use advice::{describe_fix, repeat_without_cause};
pub use gaps::{describe_next_step, excuse, find_missing_parts};
pub use incidents::{add_faults, add_section};
pub use reader::without_signals;
pub use rules::is_of_rule;

/// Maximum number of findings and gaps.
const MAX_FINDINGS: usize = 64;
/// Maximum number of details of each.
const MAX_DETAILS: usize = 6;
/// Maximum length of a message in bytes.
const MAX_MESSAGE: usize = 768;

/// Returns the findings of a run and then its gaps, the most important one first.
///
/// The summary is enough, and can be that of an active run. `sections` add quotes from logs and events. They also replace the incidents that
/// older releases didn't store.
pub fn find(summary: &SummaryRecord, sections: &[&CycleRecord]) -> Vec<Finding> {
    let run = Run::new(summary, sections);
    // The plan of a test has the fix for each part that it leaves out.
    let left_out = gaps::left_out(&run);
    let from_spec = run.incidents.from_spec.iter().filter(|finding| left_out.iter().all(|it| it.id != finding.id));
    let from_spec = from_spec.chain(&left_out).map(|finding| Found::new(finding.clone(), Rank::Check));
    let mut all: Vec<Found> = sections::find(&run).chain(checks::find(&run)).chain(from_spec).collect();
    all.extend(rules::find(&run, Level::Error).into_iter().map(|finding| Found::new(finding, Rank::Cycle)));
    all.extend(gaps::find(&run));
    all.extend(evidence::gaps(&run).into_iter().map(|gap| Found::new(gap, Rank::Check)));
    all.extend(explain_ending(&run, &all));
    if run.is_test() {
        gaps::simplify(&run, &mut all);
        evidence::turn_errors_into_gaps(&run, &mut all);
    }
    all.sort_by_key(|found| {
        let Finding { kind, first_at, .. } = found.finding;
        if kind.is_gap() {
            (Some((found.rank != Rank::Preparation, kind)), Rank::Check, None)
        } else {
            (None, found.rank, first_at)
        }
    });
    causes::fold(&run, all).into_iter().take(MAX_FINDINGS).map(|finding| finish(finding, &run)).collect()
}

/// Returns the warnings of a run, which don't change its verdict. The arguments are those of [`find`].
pub fn find_warnings(summary: &SummaryRecord, sections: &[&CycleRecord]) -> Vec<Finding> {
    let run = Run::new(summary, sections);
    rules::find(&run, Level::Warning).into_iter().map(|warning| finish(warning, &run)).collect()
}

/// Data from which the findings of a run are derived.
struct Run<'a> {
    summary: &'a SummaryRecord,
    sections: &'a [&'a CycleRecord],
    incidents: Cow<'a, Incidents>,
    history: Cow<'a, CycleHistory>,
    /// Plan of the run, if it is a test.
    plan: Option<&'a TestPlan>,
}

impl<'a> Run<'a> {
    fn caller(&self) -> recovery_advice::Caller {
        recovery_advice::Caller {
            runtime: self.incidents.runtime,
            has_proxy: self.plan.is_some_and(|plan| plan.has_proxy),
        }
    }

    fn new(summary: &'a SummaryRecord, sections: &'a [&'a CycleRecord]) -> Self {
        Self {
            summary,
            sections,
            incidents: older::incidents(summary, sections),
            history: older::history(summary, sections),
            plan: summary.test.as_deref(),
        }
    }

    const fn is_test(&self) -> bool {
        self.plan.is_some()
    }

    const fn author(&self) -> Author {
        TestPlan::author(self.plan)
    }

    /// Returns advice in the words of the author.
    fn word(&self, advice: impl Into<Advice>) -> String {
        advice.into().word(self.author())
    }

    /// Returns whether the run has loads, but none of their requests has ended.
    fn has_sent_nothing(&self) -> bool {
        let loads = &self.summary.loads;
        !loads.is_empty() && loads.iter().all(|load| load.total.figures.requests == 0)
    }

    fn allow(&self, allow: Option<&Allow>) -> Option<String> {
        allow?.word(self.plan)
    }

    /// Returns the name under which the reader knows a phase.
    fn name_phase<'n>(&self, phase: &'n str) -> &'n str {
        self.plan.map_or(phase, |plan| plan.part_of_phase(phase).name())
    }

    /// Returns whether the checks have their last results. Before that, only some failures are certain.
    fn is_judged(&self) -> bool {
        self.summary.verdict.phase.is_final() && self.summary.verdict.phase != RunPhase::Aborted
    }

    /// Returns whether an event has ended the run before its criteria were evaluated, so that its checks lack samples for that reason.
    fn has_ended_early(&self) -> bool {
        self.is_judged() && self.summary.incidents.as_ref().is_some_and(|it| !it.are_criteria_evaluated)
    }

    fn monitor(&self, name: &str) -> Option<&'a MonitorRecord> {
        self.summary.monitors.iter().find(|monitor| monitor.name == name)
    }

    fn monitor_of(&self, metric: MetricName<'_>) -> Option<&'a MonitorRecord> {
        if let MetricName::Monitor { monitor, .. } = metric { self.monitor(monitor) } else { None }
    }

    fn load_of(&self, metric: MetricName<'_>) -> Option<&'a LoadRecord> {
        let MetricName::Load { load, .. } = metric else { return None };
        self.summary.loads.iter().find(|it| it.name == load)
    }

    /// Returns the fault of a step, whose name has the form `PHASE/STEP`.
    fn fault(&self, path: &str) -> Fault {
        let known = self.incidents.faults.iter().find(|result| result.fault.path() == path);
        known.map_or_else(
            || {
                let (phase, step) = path.split_once('/').unwrap_or(("", path));
                let behavior = match self.plan.map(|plan| plan.part_of_step(phase, step)) {
                    Some(PartKind::Experiment(kind)) => Some(kind),
                    _ => kind_of_name(step),
                };
                Fault { phase: phase.into(), step: step.into(), behavior, peers: None }
            },
            |result| result.fault.clone(),
        )
    }
}

/// Place among the findings. Causes come before their usual symptoms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// The setup has failed, or a cleanup has decided the verdict.
    Preparation,
    /// Leaks, hangs and restarts can cause each other, so the earliest one leads.
    Defect,
    Spin,
    Cycle,
    Response,
    Check,
    /// The failure of a section that hasn't decided the verdict.
    Tolerated,
}

/// Finding with the facts that relate it to others.
#[derive(Clone, Debug)]
struct Found {
    finding: Finding,
    rank: Rank,
    role: Role,
}

/// Part that a finding can play in a chain of causes.
#[derive(Clone, Debug, PartialEq)]
enum Role {
    None,
    /// Containers have ended, and were away at these times.
    Restart(RestartCause, Vec<TimeRange>),
    /// A load didn't recover at these times, with the pods in this state.
    Outage(Vec<TimeRange>, Option<PodState>),
    /// The failure has followed such a restart.
    After(RestartCause),
    /// Requests were slow or have failed at these times.
    BadRequests(Vec<TimeRange>),
    /// A resource grows by this amount per hour.
    Growth(Resource, f64),
    /// A check for leaks has too few samples.
    OpenLeak,
}

impl Found {
    const fn new(finding: Finding, rank: Rank) -> Self {
        Self { finding, rank, role: Role::None }
    }
}

/// Returns the finding or the gap for an end that nothing else explains, such as that of a load with `stopAtFailureRate`.
fn explain_ending(run: &Run<'_>, others: &[Found]) -> Option<Found> {
    if let Some(gap) = evidence::explain_ending(run) {
        return Some(Found::new(gap, Rank::Preparation));
    }
    let verdict = &run.summary.verdict;
    let has = |is_wanted: fn(FindingKind) -> bool| others.iter().any(|found| is_wanted(found.finding.kind));
    let is_system = verdict.blame(run.summary.cycles.completed, BlameReader::Report) == Some(Blame::System);
    let kind = match (&verdict.cause, verdict.phase) {
        _ if verdict.message.is_empty() => return None,
        (_, RunPhase::Inconclusive) if run.has_ended_early() || !has(FindingKind::prevents_success) => {
            FindingKind::Incomplete
        }
        _ if !is_system => return None,
        (Cause::FailedRequests { .. }, _) if !has(|kind| kind == FindingKind::LostRequests) => {
            FindingKind::LostRequests
        }
        _ if has(|kind| !kind.is_gap()) => return None,
        (Cause::Alert { .. }, _) => FindingKind::AlertFired,
        (Cause::Check { .. }, _) => FindingKind::CheckFailed,
        _ => FindingKind::StepFailed,
    };
    let alert = run.summary.alerts.iter().rfind(|it| run.is_test() && verdict.cause.is_alert(&it.monitor, &it.alert));
    let finding = Finding {
        id: words::id(kind, &words::name_source(&verdict.cause)),
        kind,
        message: alert.map_or(&verdict.message, |alert| &alert.cause).clone(),
        fix: if kind.is_gap() { run.word(repeat_without_cause()) } else { advice::for_reason(&verdict.reason) },
        source: verdict.cause.clone(),
        ..Finding::default()
    };
    Some(Found::new(finding, if verdict.reason == Reason::LoadFailed { Rank::Cycle } else { Rank::Check }))
}

/// Adds the command that repeats a finding, limits its size, and puts each text on one line.
fn finish(mut finding: Finding, run: &Run<'_>) -> Finding {
    if finding.repeat.is_none() {
        finding.repeat = parts::find_cheapest(run, &finding).and_then(|kind| parts::repeat(run, kind));
    }
    finding.details.truncate(MAX_DETAILS);
    for part in [&mut finding.message, &mut finding.fix].into_iter().chain(&mut finding.details) {
        *part = text::cut(&words::one_line(part), MAX_MESSAGE);
    }
    finding
}
