//! Mark and result of each kind of part.

use chrono::{DateTime, TimeDelta, Utc};

use super::{
    COMPARISON, IDLE, LEAKS, Mark, NETWORK, OUTAGE, Part, STEADY, name_of_phase, name_of_step, origin, repeated_faults,
};
use crate::{
    Run,
    checks::residues,
    words::{counted, whole_seconds},
};
use soak_api::{
    Reason, RequestFigure,
    checkpoint::{CheckResult, Evidence, Outcome, OutputValue, SmallestLeak, StepState},
    findings::{FaultBehavior, Finding, FindingKind},
    format,
    records::{PhaseRecord, StepRecord},
    spec::{criteria::Statistic, step::InjectStep},
    status::test_plan::{LongerTest, TestPlan},
    text,
};

/// Maximum length of the dependencies in a row, in bytes.
const MAX_DEPENDENCIES: usize = 60;
/// Latency in seconds from which a part waits for the verdict, if the limit isn't known yet.
const SLOW_SECONDS: f64 = 1.0;

pub(super) struct Table<'a> {
    pub(super) run: &'a Run<'a>,
    pub(super) plan: &'a TestPlan,
    pub(super) findings: &'a [Finding],
}

fn part(name: &str, mark: Mark, result: impl Into<String>) -> Part {
    Part { name: name.into(), mark, result: result.into() }
}

fn is_of_network(fault: &str) -> bool {
    use FaultBehavior::{DeadConnections, Reset, Stall};
    matches!(fault.parse(), Ok(Stall | Reset | DeadConnections))
}

fn text_of<'a>(step: &'a StepRecord, output: &str) -> Option<&'a str> {
    if let OutputValue::Text(text) = step.outputs.get(output)? { Some(text) } else { None }
}

fn number_of(step: &StepRecord, output: &str) -> Option<f64> {
    step.outputs.get(output).and_then(OutputValue::as_number)
}

impl<'a> Table<'a> {
    fn is_final(&self) -> bool {
        self.run.summary.verdict.phase.is_final()
    }

    fn phases(&self) -> impl Iterator<Item = &'a PhaseRecord> + use<'a> {
        self.run.sections.iter().flat_map(|section| &section.phases)
    }

    /// Returns the steps of a part that have started.
    fn steps(&self, name: &str) -> Vec<&'a StepRecord> {
        let steps = self.phases().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
        let own =
            steps.filter(|(phase, step)| step.started_at.is_some() && name_of_step(&phase.name, &step.name) == name);
        own.map(|(_, step)| step).collect()
    }

    fn check(&self, is_wanted: impl Fn(&Evidence) -> bool) -> Option<&'a CheckResult> {
        // Each container has its own check for leaks.
        let mut wanted = self.run.summary.checks.iter().filter(|check| is_wanted(&check.evidence));
        wanted.clone().find(|check| check.status.outcome != Outcome::Succeeded).or_else(|| wanted.next())
    }

    fn lost_requests(&self, name: &str) -> u64 {
        let by_phase = self.run.summary.loads.iter().flat_map(|load| &load.failures_by_phase);
        let own = by_phase.filter(|(phase, _)| name_of_phase(phase) == name);
        own.fold(0, |sum, (_, count)| sum.saturating_add(*count))
    }

    /// Returns whether a part has lost requests that the test doesn't allow. Their finding can be a detail of another one.
    fn has_lost_too_many(&self, name: &str) -> bool {
        let checks = self.run.summary.checks.iter().filter(|check| check.status.outcome == Outcome::Failed);
        let mut phases = checks.flat_map(|check| check.evidence.failed_requests.by_phase.keys());
        self.findings.iter().any(|it| !it.kind.is_gap()) && phases.any(|phase| name_of_phase(phase) == name)
    }

    /// Returns the row of a part from which a finding comes, or a gap that prevents a success.
    pub(super) fn failure(&self, name: &str) -> Option<Part> {
        let is_first = name == STEADY || name == "new version";
        let is_own = |it: &&Finding| {
            let has_part = self.is_final() && is_first && !it.kind.is_gap() && !self.steps(name).is_empty();
            origin(it).map_or(has_part, |origin| origin == name)
        };
        let own: Vec<&Finding> = self.findings.iter().filter(is_own).collect();
        let mut symptoms: Vec<String> = own.iter().filter_map(|finding| self.describe_symptom(finding)).collect();
        let lost = self.lost_requests(name);
        if lost > 0 && self.has_lost_too_many(name) {
            // The count grows until the part has ended.
            self.time_of(name)?;
            symptoms.push(format!("lost {}", counted(lost, "request")));
        }
        symptoms.dedup();
        if !symptoms.is_empty() {
            return Some(part(name, Mark::Failed, symptoms.join(", ")));
        }
        own.iter().find(|gap| gap.kind.prevents_success() || gap.kind == FindingKind::Unproven).map(|gap| {
            let result = match gap.kind {
                FindingKind::BusyNode => "the node was overloaded",
                FindingKind::Unproven => "may leave something behind",
                _ => "failed for a reason outside of the pods",
            };
            part(name, Mark::Unclear, result)
        })
    }

    /// Returns a few words for the first warning of a part.
    fn warning(&self, name: &str) -> Option<String> {
        self.describe_symptom(self.run.summary.warnings.iter().find(|warning| origin(warning) == Some(name))?)
    }

    /// Returns a few words for a finding. Its own lines have the figures.
    fn describe_symptom(&self, finding: &Finding) -> Option<String> {
        let words = match finding.kind {
            kind if kind.is_gap() => return None,
            FindingKind::LostRequests if origin(finding).is_some_and(|name| self.has_lost_too_many(name)) => {
                return None;
            }
            FindingKind::LostRequests => "lost requests",
            FindingKind::Residue => {
                let mut all = self.run.summary.checks.iter().flat_map(residues);
                let own = all.find(|residue| finding.during.as_ref() == Some(&residue.step));
                return Some(format!(
                    "leaves {} behind",
                    own.map_or_else(|| "something".into(), |it| it.resource.noun())
                ));
            }
            FindingKind::NoRecovery => "didn't recover",
            FindingKind::Leak | FindingKind::SlowLeak => "a resource keeps growing",
            FindingKind::Spin => "stays busy without requests",
            FindingKind::Crash => "a pod crashed",
            FindingKind::OutOfMemory => "a pod ran out of memory",
            FindingKind::KilledByProbe => "a probe killed a pod",
            FindingKind::RemovedByProbe => "a probe removed healthy pods",
            FindingKind::GrowingQueue => "the memory keeps growing",
            FindingKind::HungRequests => "requests hang",
            FindingKind::SlowStart => "the start is slow",
            FindingKind::IgnoredSigterm => "a pod didn't stop in time",
            FindingKind::ShortKeepAlive => "closes idle connections early",
            FindingKind::OversizedHeap => "the heap limit is too high",
            FindingKind::BlockedDrain => "the disruption budget blocks each drain",
            FindingKind::GrowingFiles => "files pile up",
            FindingKind::LogMatch => "a pod logged an error",
            FindingKind::ChangedResponse => "the new version responds differently",
            FindingKind::Regression => "slower or more expensive than before",
            FindingKind::CheckFailed => "exceeded a limit",
            _ => "didn't finish",
        };
        Some(words.into())
    }

    /// Returns the start and the end of a part, or `None` until it has ended.
    fn time_of(&self, name: &str) -> Option<(DateTime<Utc>, DateTime<Utc>)> {
        let steps = self.steps(name);
        let is_open = |phase: &PhaseRecord| phase.finished_at.is_none() && name_of_phase(&phase.name) == name;
        if !self.is_final() && self.phases().any(is_open) {
            return None;
        }
        Some((steps.first()?.started_at?, steps.last()?.finished_at?))
    }

    /// Returns whether a time has had requests that can still fail the limit of the latency.
    fn may_be_slow(&self, from: DateTime<Utc>, until: DateTime<Utc>) -> bool {
        let latency = self.check(|it| it.metric_name().figure() == Some(RequestFigure::Latency) && it.window.is_some());
        let limit = latency.and_then(|check| check.evidence.max).unwrap_or(SLOW_SECONDS);
        let mut points = self.run.summary.loads.iter().flat_map(|load| &load.timeline);
        points.any(|point| {
            let end = TimeDelta::from_std(std::time::Duration::try_from_secs_f64(point.seconds).unwrap_or_default());
            let overlaps = point.from < until && from - point.from < end.unwrap_or_default();
            overlaps && point.figures.max_seconds > Some(limit)
        })
    }

    /// Returns the row of a part in which no request may fail. `describe` gets what happened to the requests, and the duration.
    fn calm_part(&self, name: &str, describe: impl Fn(&str, &str) -> String) -> Option<Part> {
        if let Some(failure) = self.failure(name) {
            return Some(failure);
        }
        let ((from, until), lost) = (self.time_of(name)?, self.lost_requests(name));
        let has_unplaced_finding = self.findings.iter().any(|it| !it.kind.is_gap() && origin(it).is_none());
        if !self.is_final() && (lost > 0 || has_unplaced_finding || self.may_be_slow(from, until)) {
            return None;
        }
        let time = whole_seconds((until - from).as_seconds_f64());
        if self.steps(name).iter().any(|step| step.state != StepState::Succeeded) {
            return self.is_final().then(|| part(name, Mark::Skipped, format!("stopped after {time}")));
        }
        if lost > 0 && self.findings.iter().any(|gap| gap.kind == FindingKind::BusyNode) {
            return Some(part(name, Mark::Unclear, format!("lost {} on an overloaded node", counted(lost, "request"))));
        }
        let requests = match lost {
            _ if self.run.summary.loads.is_empty() => "no pod crashed".into(),
            0 => "no request failed".into(),
            _ => format!("lost {}, which the test allows,", counted(lost, "request")),
        };
        Some(part(name, Mark::Ok, describe(&requests, &time)))
    }

    pub(super) fn period(&self, name: &str, phases: &[&str]) -> Option<Part> {
        let has_reached_last = self.phases().any(|phase| Some(&phase.name.as_str()) == phases.last());
        let row = self.calm_part(name, |requests, time| format!("{requests} in {time}"))?;
        (has_reached_last || self.is_final() || row.mark != Mark::Ok).then_some(row)
    }

    /// Returns the row of the restart or of the deleted pods.
    pub(super) fn replacement(&self, name: &str) -> Option<Part> {
        let steps = self.steps(name);
        let recovery = steps.iter().find_map(|step| number_of(step, InjectStep::TIME_TO_RECOVER));
        let rollout = steps.iter().find(|step| step.name == "restarted").and_then(|step| step.seconds);
        let time = whole_seconds(recovery.or(rollout).unwrap_or(0.0));
        let row = self.calm_part(name, |requests, _| {
            format!("new pods were ready in {time}, and {}", requests.trim_end_matches(','))
        })?;
        match self.warning(name) {
            Some(symptom) if row.mark == Mark::Ok => Some(part(name, Mark::Warning, symptom)),
            _ => Some(row),
        }
    }

    /// Returns the rows of the faults of clients and of the network.
    pub(super) fn faults(&self) -> Vec<Part> {
        let (network, clients): (Vec<&str>, Vec<&str>) =
            repeated_faults(self.plan).partition(|name| is_of_network(name));
        let mut all: Vec<Part> = clients.iter().filter_map(|name| self.fault(name)).collect();
        let found_nothing = |name: &&str| {
            self.steps(name).iter().all(|it| text_of(it, InjectStep::PEERS).is_none() && it.state != StepState::Failed)
        };
        let rows: Vec<Part> = network.iter().filter_map(|name| self.fault(name)).collect();
        // After a fault that finds no dependency, the others are skipped.
        let has_ended =
            self.is_final() || self.phases().any(|it| it.name == "network-faults" && it.finished_at.is_some());
        if !network.iter().all(found_nothing) || rows.iter().any(|row| row.mark != Mark::Skipped) {
            all.extend(rows);
        } else if !rows.is_empty() && has_ended {
            let hint = self.run.reader.translate("if it has some, send a request that needs them with --path");
            all.push(part(NETWORK, Mark::Skipped, format!("the service called no dependency; {hint}")));
        }
        all
    }

    fn fault(&self, name: &str) -> Option<Part> {
        if let Some(failure) = self.failure(name) {
            return Some(failure);
        }
        let steps: Vec<&StepRecord> = self.steps(name).into_iter().filter(|step| step.name == name).collect();
        let last = steps.last()?;
        let is_last_round = self.run.sections.last().map(|section| section.cycle) >= self.plan.rounds;
        // A fault occurs again at once if it seems to leave something, and only the end of the test decides about that.
        let was_repeated = number_of(last, InjectStep::INJECTIONS) > Some(1.0);
        let is_open = last.state != StepState::Succeeded || was_repeated || !is_last_round;
        if is_open && !self.is_final() {
            return None;
        }
        let known = self.run.incidents.faults.iter().find(|result| result.fault.step == name);
        let with_effect = steps.iter().filter(|step| text_of(step, InjectStep::SHORTFALL).is_none());
        let recoveries = with_effect.filter_map(|step| number_of(step, InjectStep::LOAD_RECOVERY));
        let slowest = recoveries.chain(known.and_then(|it| it.slowest_recovery_seconds)).reduce(f64::max);
        let peers = steps.iter().find_map(|step| text_of(step, InjectStep::PEERS));
        let start = peers.map_or_default(|peers| format!("{}, ", text::cut(peers, MAX_DEPENDENCIES)));
        Some(match (last.state, slowest) {
            (StepState::Failed, _) if self.findings.iter().any(|it| !it.kind.is_gap()) => {
                part(name, Mark::Failed, "didn't recover")
            }
            (StepState::Failed, _) => part(name, Mark::Unclear, "didn't recover"),
            (StepState::Succeeded, None) if peers.is_none() && name == "dead-connections" => {
                part(name, Mark::Skipped, "the service keeps no connection open")
            }
            (StepState::Succeeded, None) => part(name, Mark::Skipped, format!("{start}had no effect")),
            (_, Some(_)) if let Some(symptom) = self.warning(name) => part(name, Mark::Warning, start + &symptom),
            (_, Some(seconds)) => part(name, Mark::Ok, format!("{start}recovered in {}", whole_seconds(seconds))),
            (_, None) => return None,
        })
    }

    pub(super) fn idle(&self) -> Option<Part> {
        self.failure(IDLE).or_else(|| {
            let check = self.check(|it| it.is_idle_cpu).filter(|_| self.run.is_judged())?;
            let cores = format::value((check.evidence.value? * 1e3).round() / 1e3, "%");
            let result = format!("uses {cores} of a CPU core without requests");
            (check.status.outcome == Outcome::Succeeded).then(|| part(IDLE, Mark::Ok, result))
        })
    }

    /// Returns whether the checks have their results, and enough samples for them.
    fn has_all_results(&self) -> bool {
        self.run.is_judged() && !self.run.has_ended_early() && !self.run.has_sent_nothing()
    }

    pub(super) fn comparison(&self) -> Option<Part> {
        self.failure(COMPARISON).or_else(|| {
            let check = self.check(|it| it.release.is_some()).filter(|_| self.has_all_results())?;
            let is_open = |it: &Evidence| !it.compared_phases.is_empty() || it.release.is_some();
            let mut all = self.run.summary.checks.iter().filter(|check| is_open(&check.evidence));
            if all.any(|check| check.status.outcome != Outcome::Succeeded) {
                return Some(part(COMPARISON, Mark::Unclear, "couldn't be decided"));
            }
            let remarks = check.evidence.release.iter().flat_map(|release| &release.remarks);
            let clauses: Vec<&str> = [&check.status.message].into_iter().chain(remarks).map(String::as_str).collect();
            Some(part(COMPARISON, Mark::Ok, self.run.reader.translate(&clauses.join("; "))))
        })
    }

    pub(super) fn leaks(&self) -> Option<Part> {
        self.failure(LEAKS).or_else(|| {
            let is_growth = |it: &Evidence| it.leak.is_some() || it.statistic == Some(Statistic::GrowthPerHour);
            let CheckResult { status, evidence } = self.check(is_growth).filter(|_| self.has_all_results())?;
            let smallest = evidence.leak.as_ref().and_then(|leak| leak.smallest_leak.as_ref());
            Some(match (status.outcome, smallest, evidence.max) {
                (Outcome::Inconclusive, ..) => part(LEAKS, Mark::Unclear, "couldn't be decided"),
                (Outcome::Failed, ..) => part(LEAKS, Mark::Skipped, "what the faults leave hides a slower growth"),
                _ if let Some(symptom) = self.warning(LEAKS) => part(LEAKS, Mark::Warning, symptom),
                (_, Some(smallest), _) => part(LEAKS, Mark::Ok, self.describe_smallest_leak(smallest)),
                (_, None, Some(max)) => part(LEAKS, Mark::Ok, format!("none above {} per hour", format::bytes(max))),
                (_, None, None) => part(LEAKS, Mark::Ok, "none"),
            })
        })
    }

    fn describe_smallest_leak(&self, SmallestLeak { resource, per_hour }: &SmallestLeak) -> String {
        let own = format!("none above {} per hour", resource.describe_amount(*per_hour));
        let Some(LongerTest { duration, factor }) = self.plan.longer else { return own };
        let longer =
            format!("--duration {duration} would lower that to about {}", format::bytes(per_hour / factor.max(1.0)));
        format!("{own}; {}", self.run.reader.translate(&longer))
    }

    /// Returns one row for the faults that a finished test hasn't reached.
    pub(super) fn unreached(&self, rows: &[Part]) -> Option<Part> {
        let has_row = |name: &str| rows.iter().any(|row| row.name == name);
        let is_shown = |name: &str| match name {
            // The dependencies have their own table.
            OUTAGE => has_row(NETWORK) || !self.steps(OUTAGE).is_empty(),
            _ => has_row(name) || has_row(NETWORK) && is_of_network(name),
        };
        let names: Vec<&str> = self.plan.faults.iter().map(String::as_str).filter(|name| !is_shown(name)).collect();
        let is_broken_by_reset = self.steps("reset").iter().any(|step| step.reason == Reason::NotRecovered);
        let result = if names == [OUTAGE] && is_broken_by_reset {
            "outage, because the service didn't recover from the reset".to_owned()
        } else {
            format!("the test ended before: {}", names.join(", "))
        };
        (self.is_final() && !names.is_empty())
            .then(|| part(&counted(names.len() as u64, "fault"), Mark::Skipped, result))
    }
}
