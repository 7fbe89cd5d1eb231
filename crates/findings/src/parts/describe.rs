//! Mark and result of each kind of part.

use chrono::{DateTime, TimeDelta, Utc};

use super::{Mark, Part, origin, responses, symptoms, writes};
use crate::{
    Run,
    checks::residues,
    evidence::{self, NETWORK},
    rules::wrong_responses,
    words::{counted, whole_seconds},
};
use soak_api::spec::test::WorkloadKind;
use soak_api::{
    Reason, RequestFigure, advice,
    advice::TestOption,
    checkpoint::{CheckResult, Evidence, Outcome, OutputValue, RunPhase, SmallestLeak, StepState},
    findings::{ExperimentKind, ExperimentResult, Finding, FindingKind, Uncertainty},
    format,
    records::{PhaseRecord, StepRecord},
    spec::{criteria::Statistic, step::InjectStep},
    status::test_plan::{LongerTest, PartKind, PlannedPart, TestPlan},
    text,
};

/// Maximum length of the dependencies in a row, in bytes.
const MAX_DEPENDENCIES: usize = 60;
/// Latency in seconds from which a part waits for the verdict, if the limit isn't known yet.
const SLOW_SECONDS: f64 = 1.0;
const NO_CONNECTION: &str = "the service keeps no connection open";
const OUTAGE: PartKind = PartKind::Experiment(ExperimentKind::Outage);

pub(super) struct Table<'a> {
    pub(super) run: &'a Run<'a>,
    pub(super) plan: &'a TestPlan,
    pub(super) findings: &'a [Finding],
}

fn row(kind: PartKind, mark: Mark, result: impl Into<String>) -> Part {
    Part { name: kind.name().into(), mark, result: result.into() }
}

const fn is_of_network(kind: PartKind) -> bool {
    matches!(kind, PartKind::Experiment(kind) if kind.is_of_network())
}

impl<'a> Table<'a> {
    pub(super) fn rows(&self) -> Vec<Part> {
        let mut all: Vec<(PartKind, Part)> =
            self.plan.parts.iter().filter_map(|part| Some((part.kind, self.row(part)?))).collect();
        let first_of_network = all.iter().position(|(kind, _)| is_of_network(*kind));
        let has_no_dependency = self.has_no_dependency(&all);
        if let Some(index) = first_of_network.filter(|_| has_no_dependency) {
            let mut result = "the service called no dependency".to_owned();
            if !self.run.summary.loads.is_empty() {
                result +=
                    &self.run.word(advice!["; if it has some, send a request that needs them with ", TestOption::Path]);
            }
            all[index] = (PartKind::Between, Part { name: NETWORK.into(), mark: Mark::Skipped, result });
            all.retain(|(kind, _)| !is_of_network(*kind));
        }
        let unreached = self.unreached(&all, has_no_dependency && first_of_network.is_some());
        all.into_iter().map(|(_, row)| row).chain(unreached).collect()
    }

    fn row(&self, part: &PlannedPart) -> Option<Part> {
        use ExperimentKind::{
            Abort, BadNetwork, Burst, ConnectAndClose, Crash, DeadConnections, Hang, IdleConnections, Kill, Lifecycle,
            Outage, ReplaceDependency, Reset, Restart, Stall, UnknownPaths,
        };
        match part.kind {
            PartKind::Steady
            | PartKind::FreshPods
            | PartKind::OldVersion
            | PartKind::Rollout
            | PartKind::NewVersion
            | PartKind::Rollback
            | PartKind::OldAgain => self.period(part),
            PartKind::Experiment(
                Stall | Reset | DeadConnections | BadNetwork | Burst | Abort | ConnectAndClose | UnknownPaths
                | ReplaceDependency,
            ) => self.unless_open(part, self.fault(part)?),
            PartKind::Experiment(IdleConnections) => self.idle_connections(part),
            PartKind::Experiment(Crash) => self.crash(),
            PartKind::Experiment(Restart | Kill) => self.replacement(part.kind),
            // These have a row only for a problem. The dependencies have their own table.
            PartKind::Experiment(Outage | Hang) | PartKind::SecondBurst => self.problem(part.kind),
            PartKind::Between => self.problem(part.kind).filter(|_| self.is_final()),
            PartKind::Idle => self.idle(),
            PartKind::Comparison => self.comparison(),
            PartKind::Responses => self.responses(),
            PartKind::Writes => self.writes(),
            PartKind::Leaks => self.leaks(),
            PartKind::Start | PartKind::Experiment(Lifecycle) => None,
        }
    }

    fn is_final(&self) -> bool {
        self.run.summary.verdict.phase.is_final()
    }

    fn phases(&self) -> impl Iterator<Item = &'a PhaseRecord> + use<'a> {
        self.run.sections.iter().flat_map(|section| &section.phases)
    }

    /// Returns the steps of a part without those of repairs, whether they have started or not.
    fn planned_steps(&self, kind: PartKind) -> impl Iterator<Item = &'a StepRecord> + use<'a> {
        let part = self.plan.part(kind);
        let steps = self.phases().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
        let own = steps.filter(move |(phase, step)| {
            part.is_some_and(|it| it.paths().any(|path| path == (&*phase.name, &*step.name)))
        });
        own.map(|(_, step)| step)
    }

    /// Returns those that have started.
    fn steps(&self, kind: PartKind) -> Vec<&'a StepRecord> {
        self.planned_steps(kind).filter(|step| step.started_at.is_some()).collect()
    }

    fn check(&self, is_wanted: impl Fn(&Evidence) -> bool) -> Option<&'a CheckResult> {
        // Each container has its own check for leaks.
        let mut wanted = self.run.summary.checks.iter().filter(|check| is_wanted(&check.evidence));
        wanted.clone().find(|check| check.status.outcome != Outcome::Succeeded).or_else(|| wanted.next())
    }

    fn lost_requests(&self, kind: PartKind) -> u64 {
        let by_phase = self.run.summary.loads.iter().flat_map(|load| &load.failures_by_phase);
        let own = by_phase.filter(|(phase, _)| self.plan.part_of_phase(phase) == kind);
        own.fold(0, |sum, (_, count)| sum.saturating_add(*count))
    }

    /// Returns how many requests a part has lost that the test doesn't allow. Their finding can be a detail of another one.
    fn lost_too_many(&self, kind: PartKind) -> u64 {
        let checks = self.run.summary.checks.iter().filter(|check| check.status.outcome == Outcome::Failed);
        let by_phase = checks.flat_map(|check| &check.evidence.failed_requests.by_phase);
        let own = by_phase.filter(|(phase, _)| self.plan.part_of_phase(phase) == kind);
        let has_error = self.findings.iter().any(|it| !it.kind.is_gap());
        if has_error { own.fold(0, |sum, (_, count)| sum.saturating_add(*count)) } else { 0 }
    }

    /// Returns the findings and gaps of a part. An error without a time belongs to the time between the others.
    fn own_findings(&self, kind: PartKind) -> impl Iterator<Item = &'a Finding> {
        let place = |it: &Finding| origin(self.run, it).or((!it.kind.is_gap()).then_some(PartKind::Between));
        self.findings.iter().filter(move |it| place(it) == Some(kind))
    }

    /// Returns the row of a part from which a finding comes, or which proves nothing.
    fn problem(&self, kind: PartKind) -> Option<Part> {
        let lost = self.lost_too_many(kind);
        let errors = self.own_findings(kind).filter(|it| it.kind != FindingKind::LostRequests || lost == 0);
        let mut symptoms: Vec<String> = errors.filter_map(|finding| self.describe_symptom(finding)).collect();
        if lost > 0 {
            symptoms.push(format!("lost {}", counted(lost, "request")));
        }
        symptoms.dedup();
        if !symptoms.is_empty() {
            // The count grows until the part has ended.
            let has_ended = lost == 0 || self.is_final() || self.time_of(kind).is_some();
            return has_ended.then(|| row(kind, Mark::Failed, symptoms.join(", ")));
        }
        self.find_obstacle(kind).map(|obstacle| row(kind, Mark::Unclear, obstacle))
    }

    /// Returns why a part proves nothing.
    fn find_obstacle(&self, kind: PartKind) -> Option<String> {
        if let Some(uncertainty) = self.find_uncertainty(kind) {
            return Some(evidence::describe(uncertainty));
        }
        let has_phase = |it: &&Evidence| it.excused_phases.iter().any(|phase| self.plan.part_of_phase(phase) == kind);
        if let Some(excused) =
            self.run.summary.checks.iter().map(|it| &it.evidence).find(has_phase).filter(|_| self.is_final())
        {
            let cause = excused.disturbance.as_deref().unwrap_or("the node was overloaded");
            return Some(format!("requests failed or were slow, but {cause}"));
        }
        // The gap of an uncertainty can disappear with a later round.
        let is_certain = |gap: &&Finding| self.is_final() || gap.kind == FindingKind::BusyNode;
        let is_obstacle = |gap: &&Finding| {
            gap.kind.prevents_success() || gap.kind == FindingKind::Unproven && kind != PartKind::Leaks
        };
        let gap = self.own_findings(kind).filter(is_certain).find(is_obstacle)?;
        Some(
            if gap.kind == FindingKind::BusyNode {
                "the node was overloaded"
            } else {
                "failed, but the cause can be outside of the pods"
            }
            .into(),
        )
    }

    fn find_uncertainty(&self, kind: PartKind) -> Option<&Uncertainty> {
        if self.is_final() {
            let mut own = self
                .run
                .incidents
                .faults
                .iter()
                .filter(|it| self.plan.part_of_step(&it.fault.phase, &it.fault.step) == kind);
            return own.find_map(|it| it.uncertainty.as_ref());
        }
        self.planned_steps(kind)
            .find_map(|step| step.experiment().uncertainty.as_ref())
            .filter(|_| self.plan.rounds <= Some(1))
    }

    /// Returns a few words for the first warning of a part.
    fn warning(&self, kind: PartKind) -> Option<String> {
        self.describe_symptom(self.run.summary.warnings.iter().find(|warning| origin(self.run, warning) == Some(kind))?)
    }

    fn describe_symptom(&self, finding: &Finding) -> Option<String> {
        let mut all = self.run.summary.checks.iter().flat_map(residues);
        match all.find(|residue| finding.kind == FindingKind::Residue && finding.during.as_ref() == Some(&residue.step))
        {
            Some(residue) => {
                Some(format!("{} leaves {} behind", self.run.fault(&residue.step).step, residue.resource.noun()))
            }
            None => symptoms::describe(finding.kind).map(str::to_owned),
        }
    }

    /// Returns the start and the end of a part, or `None` until it has ended.
    fn time_of(&self, kind: PartKind) -> Option<(DateTime<Utc>, DateTime<Utc>)> {
        let steps = self.steps(kind);
        let is_open = |phase: &PhaseRecord| phase.finished_at.is_none() && self.plan.part_of_phase(&phase.name) == kind;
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
    fn calm_part(&self, kind: PartKind, describe: impl Fn(&str, &str) -> String) -> Option<Part> {
        if let Some(problem) = self.problem(kind) {
            return Some(problem);
        }
        let ((from, until), lost) = (self.time_of(kind)?, self.lost_requests(kind));
        if !self.is_final() && (lost > 0 || self.may_be_slow(from, until)) {
            return None;
        }
        let time = whole_seconds((until - from).as_seconds_f64());
        let is_inconclusive = self.run.summary.verdict.phase == RunPhase::Inconclusive;
        if self.steps(kind).iter().any(|step| step.state != StepState::Succeeded) {
            let mark = if is_inconclusive { Mark::Unclear } else { Mark::Skipped };
            return self.is_final().then(|| row(kind, mark, format!("stopped after {time}")));
        }
        let lacks_judgment =
            self.findings.iter().any(|gap| gap.kind == FindingKind::BusyNode) || self.run.has_ended_early();
        if lost > 0 && lacks_judgment {
            return Some(row(
                kind,
                Mark::Unclear,
                format!("lost {}, and the cause is unknown", counted(lost, "request")),
            ));
        }
        if self.run.has_sent_nothing() && self.is_final() && is_inconclusive {
            return Some(row(kind, Mark::Unclear, "no request was sent"));
        }
        let requests = match lost {
            _ if self.run.summary.loads.is_empty() => "no pod crashed".into(),
            0 => "no request failed".into(),
            _ => format!("lost {}, which the test allows,", counted(lost, "request")),
        };
        Some(row(kind, Mark::Ok, describe(&requests, &time)))
    }

    fn period(&self, part: &PlannedPart) -> Option<Part> {
        let row = self.calm_part(part.kind, |requests, time| format!("{requests} in {time}"))?;
        self.unless_open(part, row)
    }

    /// Returns the row of a part, unless it is `ok` only so far, because one of its phases is still to come.
    fn unless_open(&self, part: &PlannedPart, row: Part) -> Option<Part> {
        let (last_phase, _) = part.paths().next_back()?;
        let has_reached_last = self.phases().any(|phase| phase.name == last_phase);
        (has_reached_last || self.is_final() || row.mark != Mark::Ok).then_some(row)
    }

    /// Returns the row of the restart or of the deleted pods. Only the end of the test shows how the old pods have stopped.
    fn replacement(&self, kind: PartKind) -> Option<Part> {
        let steps = self.steps(kind);
        let recovery = steps
            .iter()
            .find_map(|step| step.outputs.get(InjectStep::TIME_TO_RECOVER).and_then(OutputValue::as_number));
        let rollout = steps.iter().find(|step| step.kind.as_deref() == Some("wait")).and_then(|step| step.seconds);
        let time = whole_seconds(recovery.or(rollout).unwrap_or(0.0));
        let mut own = self.calm_part(kind, |requests, _| {
            format!("new pods were ready in {time}, and {}", requests.trim_end_matches(','))
        })?;
        if let Some(symptom) = self.warning(kind).filter(|_| own.mark == Mark::Ok) {
            own = row(kind, Mark::Warning, symptom);
        }
        if steps.iter().any(|step| step.experiment().kind == Some(ExperimentKind::Restart) && step.fault().is_some()) {
            own.result
                .push_str("; a tool removed the annotation of the restart, so the test evicted the pods one at a time");
        }
        if kind == PartKind::Experiment(ExperimentKind::Restart) && self.plan.workload_ref.kind == WorkloadKind::Rollout
        {
            own.result.push_str("; a Rollout evicts its pods first, so old and new pods didn't overlap");
        }
        self.is_final().then_some(own)
    }

    /// Returns whether the faults of the network have only found that there is nothing to act on. The first one skips the others.
    fn has_no_dependency(&self, rows: &[(PartKind, Part)]) -> bool {
        let kinds = self.plan.parts.iter().map(|part| part.kind).filter(|kind| is_of_network(*kind));
        let mut steps = kinds.flat_map(|kind| self.steps(kind));
        steps.all(|step| step.experiment().effect.peers.is_none() && step.state != StepState::Failed)
            && rows.iter().all(|(kind, row)| !is_of_network(*kind) || row.mark == Mark::Skipped)
    }

    fn fault(&self, PlannedPart { kind, .. }: &PlannedPart) -> Option<Part> {
        let kind = *kind;
        if let Some(problem) = self.problem(kind) {
            return Some(problem);
        }
        if kind == PartKind::Experiment(ExperimentKind::DeadConnections)
            && self.is_final()
            && self.steps(kind).is_empty()
        {
            // A reset that finds no connection skips this fault.
            let reset = self.steps(PartKind::Experiment(ExperimentKind::Reset));
            let has_found_none = |step: &&StepRecord| {
                step.experiment().effect.shortfall.is_some() && step.experiment().effect.peers.is_none()
            };
            return reset.iter().any(has_found_none).then(|| row(kind, Mark::Skipped, NO_CONNECTION));
        }
        let mut steps = self.steps(kind);
        steps.retain(|step| step.experiment().uncertainty.is_none());
        let last = steps.last()?;
        let is_last_round = self.run.sections.last().map(|section| section.cycle) >= self.plan.rounds;
        if (last.state != StepState::Succeeded || !is_last_round) && !self.is_final() {
            return None;
        }
        let known =
            self.run.incidents.faults.iter().find(|it| self.plan.part_of_step(&it.fault.phase, &it.fault.step) == kind);
        let results = steps.iter().map(|step| step.experiment());
        let recoveries =
            results.clone().filter(|it| it.effect.shortfall.is_none()).filter_map(|it| it.recovery.seconds);
        let slowest = recoveries.chain(known.and_then(|it| it.slowest_recovery_seconds)).reduce(f64::max);
        let peers = results.clone().find_map(|it| it.effect.peers.as_ref());
        let start = peers.map_or_default(|peers| format!("{}, ", text::cut(peers, MAX_DEPENDENCIES)));
        let was_void = last.fault().is_some_and(|fault| fault.had_no_effect);
        let mut emptying =
            wrong_responses::empty(self.run).flat_map(|it| &it.faults).filter_map(|path| path.split_once('/'));
        let had_empty_responses = emptying.any(|(phase, step)| self.plan.part_of_step(phase, step) == kind);
        Some(match (last.state, slowest) {
            (StepState::Failed, _) if self.findings.iter().any(|it| !it.kind.is_gap()) => {
                row(kind, Mark::Failed, "didn't recover")
            }
            (StepState::Failed, _) => row(kind, Mark::Unclear, "didn't recover"),
            (StepState::Succeeded, _) if had_empty_responses => {
                row(kind, Mark::Warning, start + "responses were empty")
            }
            (StepState::Succeeded, None) if was_void => row(kind, Mark::Unclear, format!("{start}had no effect")),
            (StepState::Succeeded, None)
                if peers.is_none() && kind == PartKind::Experiment(ExperimentKind::DeadConnections) =>
            {
                row(kind, Mark::Skipped, NO_CONNECTION)
            }
            (StepState::Succeeded, None) => row(kind, Mark::Skipped, format!("{start}had no effect")),
            (_, Some(_)) if let Some(symptom) = self.warning(kind) => row(kind, Mark::Warning, start + &symptom),
            (_, Some(seconds)) => row(kind, Mark::Ok, format!("{start}recovered in {}", whole_seconds(seconds))),
            (_, None) => return None,
        })
    }

    /// Returns the row of the idle time. A service that leaves no connection to die has done it right.
    fn idle_connections(&self, part: &PlannedPart) -> Option<Part> {
        let own = self.fault(part)?;
        if own.mark != Mark::Ok {
            return Some(own);
        }
        let effect = &self.steps(part.kind).last()?.experiment().effect;
        let result = match (&effect.peers, effect.stale_requests) {
            (_, Some(_)) if !self.is_final() => return None,
            (_, Some(lost)) => format!("lost {}, which the test allows", counted(lost, "request")),
            (Some(peers), None) => {
                format!("{}, connections died, but no request failed", text::cut(peers, MAX_DEPENDENCIES))
            }
            (None, None) => "no connection was silent for long enough to die".into(),
        };
        Some(row(part.kind, Mark::Ok, result))
    }

    /// Returns the row of the crash under load, and of the one during an outage.
    fn crash(&self) -> Option<Part> {
        let kind = PartKind::Experiment(ExperimentKind::Crash);
        self.problem(kind).or_else(|| {
            self.time_of(kind)?;
            let steps = self.steps(kind);
            let crashes = steps.iter().copied().filter(|step| step.experiment().kind == Some(ExperimentKind::Crash));
            let outages =
                steps.iter().filter(|step| step.experiment().kind.is_some_and(ExperimentKind::is_of_network)).count();
            let describe = |step: &StepRecord| {
                let ExperimentResult { effect, recovery, .. } = step.experiment();
                let time = whole_seconds(recovery.seconds?);
                Some(match &effect.peers {
                    Some(peers) => {
                        format!("in {time} from a start while {} was down", text::cut(peers, MAX_DEPENDENCIES))
                    }
                    None => format!("in {time}"),
                })
            };
            Some(match crashes.map(describe).collect::<Option<Vec<String>>>() {
                Some(times) if times.len() > outages => {
                    row(kind, Mark::Ok, format!("recovered {}", times.join(", and ")))
                }
                _ if self.findings.iter().any(|it| it.kind == FindingKind::NoRecovery)
                    && self.has_failed_step(kind) =>
                {
                    row(kind, Mark::Failed, "didn't recover")
                }
                _ => row(kind, Mark::Unclear, "nothing has shown a recovery"),
            })
        })
    }

    fn has_failed_step(&self, kind: PartKind) -> bool {
        self.steps(kind).iter().any(|step| step.state == StepState::Failed)
    }

    fn idle(&self) -> Option<Part> {
        self.problem(PartKind::Idle).or_else(|| {
            let check = self.check(|it| it.is_idle_cpu).filter(|_| self.run.is_judged())?;
            let cores = format::value((check.evidence.value? * 1e3).round() / 1e3, "%");
            let result = format!("uses {cores} of a CPU core without requests");
            (check.status.outcome == Outcome::Succeeded).then(|| row(PartKind::Idle, Mark::Ok, result))
        })
    }

    /// Returns whether the checks have their results, and enough samples for them.
    fn has_all_results(&self) -> bool {
        self.run.is_judged() && !self.run.has_ended_early() && !self.run.has_sent_nothing()
    }

    fn comparison(&self) -> Option<Part> {
        let kind = PartKind::Comparison;
        self.problem(kind).or_else(|| {
            let check = self.check(|it| it.release.is_some()).filter(|_| self.has_all_results())?;
            let is_open = |it: &Evidence| !it.compared_phases.is_empty() || it.release.is_some();
            let mut all = self.run.summary.checks.iter().filter(|check| is_open(&check.evidence));
            if all.any(|check| check.status.outcome != Outcome::Succeeded) {
                return Some(row(kind, Mark::Unclear, "couldn't be decided"));
            }
            let remarks = check.evidence.release.iter().flat_map(|release| &release.remarks);
            let clauses: Vec<&str> = [&check.status.message].into_iter().chain(remarks).map(String::as_str).collect();
            Some(row(kind, Mark::Ok, clauses.join("; ")))
        })
    }

    fn responses(&self) -> Option<Part> {
        let kind = PartKind::Responses;
        let warning = || Some(row(kind, Mark::Warning, self.warning(kind)?));
        let clean = || {
            responses::describe(self.run)
                .filter(|_| self.has_all_results())
                .map(|(mark, result)| row(kind, mark, result))
        };
        self.problem(kind).or_else(warning).or_else(clean).filter(|_| self.is_final())
    }

    fn writes(&self) -> Option<Part> {
        let kind = PartKind::Writes;
        let (mark, result) = if self.has_all_results() {
            writes::describe(self.run)
        } else {
            (Mark::Skipped, "the test ended early".into())
        };
        let warning = || Some(row(kind, Mark::Warning, self.warning(kind)?));
        let own = self.problem(kind).or_else(warning).unwrap_or_else(|| row(kind, mark, result));
        self.is_final().then(|| row(kind, own.mark, format!("{}; {}", own.result, writes::describe_rest(self.run))))
    }

    /// Returns the row of the leaks and the residues. Each fault can add one until the end.
    fn leaks(&self) -> Option<Part> {
        let kind = PartKind::Leaks;
        if let Some(problem) = self.problem(kind) {
            return self.is_final().then_some(problem);
        }
        let is_growth = |it: &Evidence| it.leak.is_some() || it.statistic == Some(Statistic::GrowthPerHour);
        let CheckResult { status, evidence } = self.check(is_growth).filter(|_| self.has_all_results())?;
        let smallest = evidence.leak.as_ref().and_then(|leak| leak.smallest_leak.as_ref());
        let has_unproven_residue = self.own_findings(kind).any(|gap| gap.kind == FindingKind::Unproven);
        Some(match (status.outcome, smallest, evidence.max) {
            (Outcome::Inconclusive | Outcome::Failed, ..) => row(kind, Mark::Unclear, "couldn't be decided"),
            _ if let Some(symptom) = self.warning(kind) => row(kind, Mark::Warning, symptom),
            _ if has_unproven_residue => row(kind, Mark::Warning, "a fault may leave something behind"),
            (_, Some(smallest), _) => row(kind, Mark::Ok, self.describe_smallest_leak(smallest)),
            (_, None, Some(max)) => row(kind, Mark::Ok, format!("no leak faster than {} per hour", format::bytes(max))),
            (_, None, None) => row(kind, Mark::Ok, "none"),
        })
    }

    fn describe_smallest_leak(&self, SmallestLeak { per_hour, .. }: &SmallestLeak) -> String {
        let own = format!("no leak faster than {} per hour", format::bytes(*per_hour));
        let Some(LongerTest { duration, factor }) = self.plan.longer else { return own };
        let smaller = format::bytes(per_hour / factor.max(1.0));
        self.run.word(advice![own, "; ", TestOption::Duration.set(duration), " finds leaks down to ", smaller])
    }

    /// Returns one row for the faults that a finished test hasn't reached.
    fn unreached(&self, rows: &[(PartKind, Part)], has_no_dependency: bool) -> Option<Part> {
        let is_missing = |kind: &PartKind| {
            let is_fault = matches!(kind, PartKind::Experiment(kind) if *kind != ExperimentKind::Lifecycle);
            let has_table = *kind == OUTAGE && !self.steps(OUTAGE).is_empty();
            is_fault
                && !has_table
                && !(has_no_dependency && is_of_network(*kind))
                && rows.iter().all(|(own, _)| own != kind)
        };
        let missing: Vec<PartKind> = self.plan.parts.iter().map(|part| part.kind).filter(is_missing).collect();
        let reset = self.steps(PartKind::Experiment(ExperimentKind::Reset));
        let names = missing.iter().map(|kind| kind.name()).collect::<Vec<_>>().join(", ");
        let result = if missing == [OUTAGE] && reset.iter().any(|step| step.reason == Reason::NotRecovered) {
            "outage, because the service didn't recover from the reset".to_owned()
        } else {
            format!("the test ended before: {names}")
        };
        let name = counted(missing.len() as u64, "fault");
        (self.is_final() && !missing.is_empty()).then_some(Part { name, mark: Mark::Skipped, result })
    }
}
