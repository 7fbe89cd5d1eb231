//! Check of a `podLeaks` monitor, which needs no thresholds. A leak is a resource that is still in use after a garbage collection, and that
//! keeps growing after the warm-up, or that a fault leaves behind each time.
//!
//! This folder may use the inspections of monitors and the totals of loads.

mod advice;
pub(crate) mod calm_end;
mod describe;
mod judge;
mod per_request;
pub(crate) mod residues;
mod slow;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use chrono::{DateTime, Utc};

use advice::RunTime;
use describe::{describe, describe_gap, first_limit};
use judge::{Finding, Judgment, hours};
use per_request::growth_per_request;
use soak_api::{
    MetricName, RunState,
    checkpoint::{
        CheckResult, CheckStatus, Evidence, GapCause, Inspection, LeakEvidence, Ledger, LoadStatus, MonitorStatus,
        NextStep, Outcome, ResidueEvidence, Residues, Resource, ResourceSeries, SmallestLeak, Unmeasured,
    },
    format,
    spec::{criteria::Statistic, monitor::PodLeaksMonitor},
};
use soak_plan::{
    Observations, Plan,
    monitor::{MonitorObservation, MonitorPlan, Source},
};

/// State of a monitor that has stored nothing yet.
static NOTHING_STORED: LazyLock<MonitorStatus> = LazyLock::new(MonitorStatus::default);
/// Residues of a run without faults.
static NO_RESIDUES: LazyLock<Residues> = LazyLock::new(Residues::default);

/// All that a `podLeaks` monitor has measured.
struct Measured<'a> {
    name: &'a str,
    fields: &'a PodLeaksMonitor,
    inspections: Vec<&'a Inspection>,
    residues: &'a Residues,
    observation: Option<&'a MonitorObservation>,
}

impl<'a> Measured<'a> {
    /// Returns `None` for a monitor of another kind.
    fn new(
        monitor: &'a MonitorPlan,
        stored: &'a MonitorStatus,
        observation: Option<&'a MonitorObservation>,
    ) -> Option<Self> {
        let Source::PodLeaks(fields) = &monitor.source else { return None };
        let (inspections, residues) = (merge(stored, observation), stored.residues.as_deref());
        Some(Self { name: &monitor.name, fields, inspections, residues: residues.unwrap_or(&NO_RESIDUES), observation })
    }

    /// Returns the IDs of the inspections whose containers have run out of memory, if none leaked before the first fault.
    fn exhausted_by_faults(&self) -> Vec<&'a str> {
        if self.fields.residues.is_none() || self.residues.early_leak.is_some() {
            return Vec::new();
        }
        self.inspections.iter().filter(|it| it.ran_out_of_memory).map(|it| it.id.as_str()).collect()
    }

    fn is_steady_leak(&self, finding: &Finding<'_>) -> bool {
        let is_exhausted = self.exhausted_by_faults().contains(&finding.inspection.id.as_str());
        let is_stepwise = finding.grows_only_with_faults(self.residues)
            || self.find_ledger(finding).is_some_and(|ledger| self.is_mostly_level(ledger, finding) == Some(true));
        finding.judgment == Judgment::Leak && finding.step.is_none() && !is_stepwise && !is_exhausted
    }

    /// Returns whether a leak comes before a proven residue, which could otherwise explain it. If the faults have left its pod no calm
    /// time, the other pods decide. They can't rule the leak out, because it can be in one pod alone.
    fn leads(&self, finding: &Finding<'_>) -> bool {
        let has_calm_time = self.find_ledger(finding).is_none_or(|own| self.is_mostly_level(own, finding).is_some());
        let ledgers = self.residues.ledgers.iter().filter(|ledger| ledger.resource == finding.series.resource);
        let are_others_level = ledgers.filter_map(|ledger| self.is_mostly_level(ledger, finding)).min() == Some(true);
        self.is_steady_leak(finding) && (has_calm_time || !are_others_level)
    }

    fn find_ledger(&self, finding: &Finding<'_>) -> Option<&'a Ledger> {
        residues::find_ledger(self.residues, &finding.inspection.id, &finding.series.resource)
    }

    /// Returns whether a pod has less than half of a growth without faults, or `None` if it had too little calm time to prove a residue.
    fn is_mostly_level(&self, ledger: &Ledger, finding: &Finding<'_>) -> Option<bool> {
        let per_second = ledger.calm.per_second(residues::min_calm_seconds(self.fields))?;
        Some(3_600.0 * per_second < finding.trend.per_hour / 2.0)
    }

    fn findings(&self) -> Vec<Finding<'a>> {
        judge::judge(&self.inspections, self.fields, self.residues)
    }

    fn longest_hours(&self) -> f64 {
        self.inspections.iter().map(|inspection| hours(inspection)).fold(0.0, f64::max)
    }

    /// Returns the slowest leak of the heap, or else of the memory, that the findings rule out. A reset can clear a leak, so only the time
    /// before it counts.
    fn smallest_leak(&self, findings: &[Finding<'_>]) -> Option<SmallestLeak> {
        [Resource::Heap, Resource::Memory].into_iter().find_map(|resource| {
            let clean = findings.iter().filter(|it| it.judgment == Judgment::Clean && it.series.resource == resource);
            let longest = clean.max_by(|one, other| one.trend.hours.total_cmp(&other.trend.hours))?;
            let hours = longest.trend.hours.min(self.residues.unbroken_hours.unwrap_or(f64::INFINITY));
            (hours > 0.0).then(|| SmallestLeak { resource, per_hour: longest.smallest_leak_per_hour(hours).ceil() })
        })
    }

    fn skipped_pods(&self) -> usize {
        self.observation.map_or(0, |it| it.inspections.skipped_pods)
    }
}

/// Returns the results of all `podLeaks` monitors.
pub(super) fn evaluate(
    plan: &Plan,
    status: &RunState,
    observations: &Observations,
    now: DateTime<Utc>,
) -> Vec<CheckResult> {
    let started_at = status.started_at.unwrap_or(now);
    let first_cycle_at = status.alerts.as_ref().and_then(|it| it.first_cycle_at).unwrap_or(started_at);
    let run = RunTime { started_at, first_cycle_at, now };
    let all = plan
        .monitors
        .iter()
        .filter_map(|it| Measured::new(it, stored(it, status), observations.monitors.get(&it.name)));
    all.map(|measured| conclude(&measured, &status.loads, &run)).collect()
}

/// Describes a measurement without which the check of a monitor can't succeed, and that time won't make possible.
pub(crate) fn find_obstacle(monitor: &MonitorPlan, observation: &MonitorObservation) -> Option<String> {
    let is_impossible =
        |series: &ResourceSeries| series.gap.as_ref().is_some_and(|gap| gap.cause == GapCause::Impossible);
    let mut measured = Measured::new(monitor, &NOTHING_STORED, Some(observation))?;
    measured.inspections.retain(|inspection| inspection.all_series.iter().any(is_impossible));
    let findings = measured.findings();
    findings.iter().find(|it| it.judgment == Judgment::Unmeasured && is_impossible(it.series)).map(|finding| {
        format!("{}; to go without, add {} to podLeaks.ignore", describe_gap(finding), finding.series.resource)
    })
}

/// Returns the inspection with the worst leak before the first fault.
fn find_leaking(
    fields: &PodLeaksMonitor,
    stored: &MonitorStatus,
    observation: &MonitorObservation,
) -> Option<Inspection> {
    let findings = judge::judge(&merge(stored, Some(observation)), fields, &NO_RESIDUES);
    findings.first().filter(|worst| worst.judgment == Judgment::Leak).map(|worst| worst.inspection.clone())
}

/// Keeps the leak and the residues that are certain now, because broken connections can clear them.
fn keep_findings(monitor: &MonitorPlan, stored: &mut MonitorStatus, observation: &MonitorObservation) {
    let Source::PodLeaks(fields) = &monitor.source else { return };
    let Some(measured) = Measured::new(monitor, stored, Some(observation)) else { return };
    let findings = measured.findings();
    let leaking = findings.first().filter(|worst| measured.is_steady_leak(worst)).map(|it| it.inspection.clone());
    let (longest, slow_leak) = (measured.longest_hours(), slow::find(&findings));
    let residues = stored.residues.get_or_insert_default();
    residues.early_leak = leaking.or(residues.early_leak.take());
    (residues.unbroken_hours, residues.slow_leak) = (Some(longest), slow_leak);
    residues::settle_proven(residues, fields);
}

/// Returns up to `count` inspections that explain the result of a monitor: the worst one, the longest one, and other bad ones.
pub(crate) fn select(
    monitor: &MonitorPlan,
    stored: &MonitorStatus,
    observation: Option<&MonitorObservation>,
    count: usize,
) -> Vec<Inspection> {
    let Some(measured) = Measured::new(monitor, stored, observation) else { return Vec::new() };
    let (inspections, findings) = (measured.inspections.iter().copied(), measured.findings());
    let residues = residues::find(measured.residues, measured.fields, &measured.exhausted_by_faults());
    let residue = residues.first().filter(|found| found.evidence.is_proven);
    let with_residue = residue.and_then(|found| inspections.clone().find(|it| it.id == found.ledger.inspection));
    let longest = inspections.max_by(|one, other| hours(one).total_cmp(&hours(other)));
    let steady = findings.first().filter(|worst| measured.leads(worst));
    let mut by_findings = findings.iter().map(|it| it.inspection);
    let worst = steady.map(|it| it.inspection).into_iter().chain(with_residue).chain(by_findings.next());
    let mut seen = BTreeSet::new();
    let all = worst.chain(longest).chain(by_findings);
    all.filter(|inspection| seen.insert(&inspection.id)).take(count).cloned().collect()
}

/// Returns the inspections of a monitor for its summary.
pub fn inspections(
    monitor: &MonitorPlan,
    status: &RunState,
    observation: Option<&MonitorObservation>,
) -> Vec<Inspection> {
    select(monitor, stored(monitor, status), observation, 3)
}

fn stored<'a>(monitor: &MonitorPlan, status: &'a RunState) -> &'a MonitorStatus {
    status.monitors().iter().find(|it| it.name == monitor.name).unwrap_or(&NOTHING_STORED)
}

/// Returns the latest state of each inspection that is judged. After a restart of the operator, the observed one is behind until its log is read.
fn merge<'a>(stored: &'a MonitorStatus, observation: Option<&'a MonitorObservation>) -> Vec<&'a Inspection> {
    let progress = |inspection: &Inspection| {
        (inspection.all_series.len(), inspection.series(&Resource::Memory).and_then(|it| it.total.series.end()))
    };
    let mut inspections: BTreeMap<&str, &Inspection> =
        stored.inspections.iter().map(|inspection| (&*inspection.id, inspection)).collect();
    for inspection in observation.iter().flat_map(|it| &it.inspections.latest) {
        if inspections.get(&*inspection.id).is_none_or(|known| progress(known) <= progress(inspection)) {
            inspections.insert(&inspection.id, inspection);
        }
    }
    inspections.into_values().filter(|inspection| inspection.is_judged(&stored.old_images)).collect()
}

/// Returns the result of the check. A leak that grows without faults leads, because it has begun first.
fn conclude(measured: &Measured<'_>, loads: &[LoadStatus], run: &RunTime) -> CheckResult {
    let mut findings = measured.findings();
    if findings.first().is_none_or(|worst| worst.judgment < Judgment::Leak)
        && let Some(early) = judge::find_early_leak(&findings, measured.fields, measured.residues)
    {
        findings.retain(|it| it.inspection.id != early.inspection.id || it.series.resource != early.series.resource);
        findings.insert(0, early);
    }
    let found = residues::find(measured.residues, measured.fields, &measured.exhausted_by_faults());
    let mut residues: Vec<ResidueEvidence> = found.into_iter().map(|found| found.evidence).collect();
    let worst = find_worst(&findings);
    if worst.is_some_and(|worst| worst.step.is_some()) {
        // These would say that the same steps are not judged.
        residues.retain(|residue| residue.resource != Resource::Memory);
    }
    let is_steady = worst.is_some_and(|worst| measured.leads(worst));
    let (outcome, message, mut evidence) = match (residues.first(), worst) {
        (Some(residue), _) if residue.is_proven && !is_steady => conclude_residue(measured, residue),
        (_, Some(worst)) => conclude_growth(measured, worst, &findings, loads, run),
        (_, None) => conclude_clean(measured, &findings, &residues),
    };
    let leak = evidence.leak.get_or_insert_default();
    leak.residues = residues;
    if measured.fields.residues.is_some() {
        leak.judged_faults = measured.residues.judged.iter().cloned().collect();
    }
    // Other monitors of the run name the same pods.
    let message = match &measured.fields.container {
        Some(container) if measured.fields.only_memory => format!("container {container}: {message}"),
        _ => message,
    };
    CheckResult { status: CheckStatus { name: format!("{}/leaks", measured.name), outcome, message }, evidence }
}

fn conclude_residue(measured: &Measured<'_>, residue: &ResidueEvidence) -> (Outcome, String, Evidence) {
    let leak = LeakEvidence {
        resource: Some(residue.resource.clone()),
        site: residue.site.clone(),
        is_residue: true,
        ..LeakEvidence::default()
    };
    let evidence = Evidence {
        metric: MetricName::resource(measured.name, &residue.resource.to_string()).to_string(),
        unit: if residue.counts_objects { "" } else { residue.resource.unit().symbol() }.into(),
        subject: Some(residue.pod.clone()),
        value: Some(residue.amount),
        samples: residue.times.into(),
        leak: Some(Box::new(leak)),
        ..Evidence::default()
    };
    (Outcome::Failed, residue.message.clone(), evidence)
}

fn conclude_clean(
    measured: &Measured<'_>,
    findings: &[Finding<'_>],
    unproven: &[ResidueEvidence],
) -> (Outcome, String, Evidence) {
    let mut evidence = Evidence {
        metric: MetricName::monitor(measured.name).to_string(),
        samples: findings.iter().map(samples).max().unwrap_or(0),
        ..Evidence::default()
    };
    if findings.is_empty() {
        let error = measured.observation.and_then(|it| it.error.as_ref());
        let cause = error.map_or(
            if measured.fields.image.is_some() {
                "none had the image of the monitor"
            } else {
                "check the selector and the container"
            },
            |it| &it.1,
        );
        return (Outcome::Inconclusive, format!("no pod was inspected: {cause}"), evidence);
    }
    let longest = measured.longest_hours();
    let (mut unmeasured, skipped) = (find_unmeasured(&measured.inspections), measured.skipped_pods());
    unmeasured.retain(|it| !measured.fields.only_memory || it.resource == Resource::Memory);
    let mut gaps = Vec::from_iter((skipped > 0).then(|| format!("{skipped} more pods were not inspected")));
    let missing: Vec<String> = unmeasured.iter().map(Unmeasured::describe).collect();
    let success = [&[describe_success(findings, longest)], &missing[..], &gaps].concat().join("; ");
    let judged = measured.residues.judged.len();
    let (outcome, message) = match (&measured.fields.residues, unproven.first()) {
        // Memory alone proves no residue, so no number of faults could decide more.
        (Some(_), _) if judged == 0 && measured.fields.only_memory => (Outcome::Succeeded, success),
        (Some(_), _) if judged == 0 => (
            Outcome::Inconclusive,
            format!("no fault was measured three times in one pod, so what the faults leave is unknown; {success}"),
        ),
        (_, Some(residue)) => (Outcome::Succeeded, format!("{success}; {}", residue.message)),
        (Some(_), None) => {
            let faults = if judged == 1 { "1 fault leaves".into() } else { format!("{judged} faults leave") };
            match residues::describe_growing_class(measured.residues, measured.fields) {
                Some(growth) => {
                    let message = format!("{success}; {growth}; {faults} nothing else behind");
                    gaps.push(growth);
                    (Outcome::Succeeded, message)
                }
                None => (Outcome::Succeeded, format!("{success}; {faults} nothing behind")),
            }
        }
        (None, None) => (Outcome::Succeeded, success),
    };
    let (clean_hours, smallest_leak) = (Some(longest), measured.smallest_leak(findings));
    let next_step = (outcome == Outcome::Inconclusive).then_some(NextStep::RepeatFaults);
    let slow_leak = measured.residues.slow_leak.clone();
    let leak =
        LeakEvidence { clean_hours, smallest_leak, slow_leak, gaps, unmeasured, next_step, ..LeakEvidence::default() };
    evidence.leak = Some(Box::new(leak));
    (outcome, message, evidence)
}

fn conclude_growth(
    measured: &Measured<'_>,
    worst: &Finding<'_>,
    findings: &[Finding<'_>],
    loads: &[LoadStatus],
    run: &RunTime,
) -> (Outcome, String, Evidence) {
    let mut leak = LeakEvidence { resource: Some(worst.series.resource.clone()), ..LeakEvidence::default() };
    let has_growth = worst.judgment >= Judgment::Undecided;
    if has_growth {
        leak.site = worst.site.map(|site| site.name.clone());
        leak.hours_to_limit = first_limit(worst).map(|limit| limit.hours);
    }
    if worst.judgment == Judgment::Leak && worst.step.is_none() && measured.skipped_pods() == 0 {
        leak.per_request = growth_per_request(worst, findings, loads);
    }
    if matches!(worst.judgment, Judgment::Undecided | Judgment::TooShort) {
        leak.hours_to_decide = advice::hours_to_decide(worst, findings);
    }
    leak.next_step = match worst.judgment {
        Judgment::Leak => None,
        Judgment::Unmeasured => Some(NextStep::Ignore),
        _ => Some(advice::advise(worst, leak.hours_to_decide, run)),
    };
    let message = describe(worst, leak.per_request);
    let evidence = Evidence {
        metric: MetricName::resource(measured.name, &worst.series.resource.to_string()).to_string(),
        statistic: Some(Statistic::GrowthPerHour),
        unit: worst.series.resource.unit().symbol().into(),
        subject: Some(worst.inspection.pod.clone()),
        value: Some(worst.trend.per_hour).filter(|it| has_growth && it.is_finite()),
        samples: samples(worst),
        leak: Some(Box::new(leak)),
        ..Evidence::default()
    };
    let outcome = if worst.judgment == Judgment::Leak { Outcome::Failed } else { Outcome::Inconclusive };
    (outcome, message, evidence)
}

/// Returns the finding that prevents a success. A young container does so only if no other one has enough samples of the resource.
fn find_worst<'a, 'b>(findings: &'b [Finding<'a>]) -> Option<&'b Finding<'a>> {
    let is_clean = |resource: &Resource| {
        findings.iter().any(|it| it.judgment == Judgment::Clean && it.series.resource == *resource)
    };
    let unjudged = findings.iter().filter(|it| it.judgment == Judgment::TooShort && !is_clean(&it.series.resource));
    let needed = |it: &Finding<'_>| it.hours_to_decide().unwrap_or(0.0);
    let worst = findings.first().filter(|it| it.judgment > Judgment::Clean);
    worst.or_else(|| unjudged.max_by(|one, other| needed(one).total_cmp(&needed(other))))
}

fn samples(finding: &Finding<'_>) -> u64 {
    finding.series.total.series.total().map_or(0, |total| total.count.into())
}

/// Says which resources were judged for how long.
fn describe_success(findings: &[Finding<'_>], hours: f64) -> String {
    let clean = findings.iter().filter(|it| it.judgment == Judgment::Clean);
    let resources: BTreeSet<&Resource> = clean.map(|it| &it.series.resource).collect();
    let names: Vec<String> = resources.into_iter().map(Resource::noun).collect();
    format!("no leak of {} within {}", names.join(", "), format::forecast(hours))
}

/// Returns the resources that lack samples, one for each reason.
fn find_unmeasured(inspections: &[&Inspection]) -> Vec<Unmeasured> {
    let mut by_resource = BTreeMap::new();
    for inspection in inspections {
        for ResourceSeries { resource, gap, .. } in &inspection.all_series {
            let Some(gap) = gap else { continue };
            let (runtime, cause, reason) = (inspection.runtime, gap.cause, gap.message.clone());
            by_resource.insert(resource, Unmeasured { resource: resource.clone(), runtime, cause, reason });
        }
    }
    let mut all: Vec<Unmeasured> = by_resource.into_values().collect();
    all.dedup_by(|one, other| one.reason == other.reason);
    all
}
