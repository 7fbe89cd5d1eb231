//! Check of a `podLeaks` monitor, which needs no thresholds. A leak is a resource that is still in use after a garbage collection, and that
//! keeps growing after the warm-up.
//!
//! This folder may use the inspections of monitors and the totals of loads.

mod advice;
mod describe;
mod judge;
mod per_request;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};

use advice::RunTime;
use describe::{describe, describe_gap, first_limit, noun};
use judge::{Finding, Judgment, hours};
use per_request::growth_per_request;
use soak_api::{
    MetricName, RunState,
    checkpoint::{
        CheckResult, CheckStatus, Evidence, GapCause, Inspection, LeakEvidence, LoadStatus, Outcome, Resource,
        ResourceSeries,
    },
    format,
    spec::criteria::Statistic,
};
use soak_plan::{
    Observations, Plan,
    monitor::{MonitorObservation, MonitorPlan, Source},
};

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
    let evaluate = |monitor: &MonitorPlan| {
        let observation = observations.monitors.get(&monitor.name);
        conclude(monitor, &merge(stored(monitor, status), observation), observation, &status.loads, &run)
    };
    plan.monitors.iter().filter(|monitor| monitor.finds_leaks()).map(evaluate).collect()
}

/// Describes a measurement without which the check of a monitor can't succeed, and that time won't make possible.
pub(crate) fn find_obstacle(monitor: &MonitorPlan, observation: &MonitorObservation) -> Option<String> {
    let is_impossible =
        |series: &ResourceSeries| series.gap.as_ref().is_some_and(|gap| gap.cause == GapCause::Impossible);
    let mut inspections = merge(&[], Some(observation));
    inspections.retain(|inspection| inspection.all_series.iter().any(is_impossible));
    let findings = judge(&inspections, monitor);
    findings.iter().find(|it| it.judgment == Judgment::Unmeasured && is_impossible(it.series)).map(describe_gap)
}

/// Returns up to `count` inspections that explain the result of a monitor: the worst one, the longest one, and other bad ones.
pub(crate) fn select(
    monitor: &MonitorPlan,
    stored: &[Inspection],
    observation: Option<&MonitorObservation>,
    count: usize,
) -> Vec<Inspection> {
    let inspections = merge(stored, observation);
    let findings = judge(&inspections, monitor);
    let longest = inspections.iter().copied().max_by(|one, other| hours(one).total_cmp(&hours(other)));
    let mut by_findings = findings.iter().map(|it| it.inspection);
    let mut seen = BTreeSet::new();
    let all = by_findings.next().into_iter().chain(longest).chain(by_findings);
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

fn stored<'a>(monitor: &MonitorPlan, status: &'a RunState) -> &'a [Inspection] {
    status.monitors().iter().find(|it| it.name == monitor.name).map_or(&[], |it| &it.inspections)
}

fn judge<'a>(inspections: &[&'a Inspection], monitor: &MonitorPlan) -> Vec<Finding<'a>> {
    if let Source::PodLeaks(fields) = &monitor.source { judge::judge(inspections, fields) } else { Vec::new() }
}

/// Returns the latest state of each inspection. After a restart of the operator, the observed one is behind until its log is read.
fn merge<'a>(stored: &'a [Inspection], observation: Option<&'a MonitorObservation>) -> Vec<&'a Inspection> {
    let progress = |inspection: &Inspection| {
        (inspection.all_series.len(), inspection.series(&Resource::Memory).and_then(|it| it.total.series.end()))
    };
    let mut inspections: BTreeMap<&str, &Inspection> =
        stored.iter().map(|inspection| (&*inspection.id, inspection)).collect();
    for inspection in observation.iter().flat_map(|it| &it.inspections.latest) {
        if inspections.get(&*inspection.id).is_none_or(|known| progress(known) <= progress(inspection)) {
            inspections.insert(&inspection.id, inspection);
        }
    }
    inspections.into_values().collect()
}

fn conclude(
    monitor: &MonitorPlan,
    inspections: &[&Inspection],
    observation: Option<&MonitorObservation>,
    loads: &[LoadStatus],
    run: &RunTime,
) -> CheckResult {
    let findings = judge(inspections, monitor);
    let skipped = observation.map_or(0, |it| it.inspections.skipped_pods);
    let result = |outcome, message, evidence| CheckResult {
        status: CheckStatus { name: format!("{}/leaks", monitor.name), outcome, message },
        evidence,
    };
    let Some(worst) = find_worst(&findings) else {
        let evidence = Evidence {
            metric: MetricName::monitor(&monitor.name).to_string(),
            leak: Some(Box::default()),
            samples: findings.iter().map(samples).max().unwrap_or(0),
            ..Evidence::default()
        };
        if findings.is_empty() {
            let cause =
                observation.and_then(|it| it.error.as_ref()).map_or("check the selector and the container", |it| &it.1);
            return result(Outcome::Inconclusive, format!("no pod was inspected: {cause}"), evidence);
        }
        return result(Outcome::Succeeded, describe_success(inspections, &findings, skipped), evidence);
    };
    let mut leak = LeakEvidence { resource: Some(worst.series.resource.clone()), ..LeakEvidence::default() };
    let has_growth = worst.judgment >= Judgment::Undecided;
    if has_growth {
        leak.site = worst.site.map(|site| site.name.clone());
        leak.hours_to_limit = first_limit(worst).map(|limit| limit.hours);
    }
    if worst.judgment == Judgment::Leak && skipped == 0 {
        leak.per_request = growth_per_request(worst, &findings, loads);
    }
    if matches!(worst.judgment, Judgment::Undecided | Judgment::TooShort) {
        leak.hours_to_decide = advice::hours_to_decide(worst, &findings);
    }
    let message = describe(worst, leak.per_request, &advice::advise(worst, leak.hours_to_decide, run));
    let evidence = Evidence {
        metric: MetricName::resource(&monitor.name, &worst.series.resource.to_string()).to_string(),
        statistic: Some(Statistic::GrowthPerHour),
        unit: worst.series.resource.unit().symbol().into(),
        subject: Some(worst.inspection.pod.clone()),
        value: Some(worst.trend.per_hour).filter(|it| has_growth && it.is_finite()),
        samples: samples(worst),
        leak: Some(Box::new(leak)),
        ..Evidence::default()
    };
    let outcome = if worst.judgment == Judgment::Leak { Outcome::Failed } else { Outcome::Inconclusive };
    result(outcome, message, evidence)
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

/// Says which resources were judged for how long, and what was left out.
fn describe_success(inspections: &[&Inspection], findings: &[Finding<'_>], skipped: usize) -> String {
    let clean = findings.iter().filter(|it| it.judgment == Judgment::Clean);
    let resources: BTreeSet<&Resource> = clean.map(|it| &it.series.resource).collect();
    let names: Vec<String> = resources.into_iter().map(noun).collect();
    let longest = inspections.iter().map(|inspection| hours(inspection)).fold(0.0, f64::max);
    let mut parts = vec![format!("no leak of {} within {}", names.join(", "), format::forecast(longest))];
    let gaps = inspections
        .iter()
        .flat_map(|inspection| &inspection.all_series)
        .filter_map(|it| Some((&it.resource, it.gap.as_ref()?)));
    let mut gaps: Vec<_> = gaps.collect::<BTreeMap<_, _>>().into_iter().collect();
    gaps.dedup_by_key(|(_, gap)| &gap.message);
    parts.extend(
        gaps.into_iter().map(|(resource, gap)| format!("samples of {} are missing: {}", noun(resource), gap.message)),
    );
    parts.extend((skipped > 0).then(|| format!("{skipped} more pods were not inspected")));
    parts.join("; ")
}
