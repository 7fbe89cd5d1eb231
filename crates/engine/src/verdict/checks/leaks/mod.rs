//! Check of a `podLeaks` monitor, which needs no thresholds. A leak is a resource that is still in use after a garbage collection, and that
//! keeps growing after the warm-up.
//!
//! This folder may use the inspections of monitors and the totals of loads.

mod describe;
mod judge;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use describe::{describe, first_limit, noun};
use judge::{Finding, Judgment, hours, judge};
use soak_api::{
    RunState,
    checkpoint::{CheckResult, CheckStatus, Evidence, Inspection, LeakEvidence, Outcome, Quantity},
    format,
    spec::criteria::Statistic,
};
use soak_plan::{
    Observations, Plan,
    monitor::{MonitorObservation, MonitorPlan, Source},
};

/// Returns the results of all `podLeaks` monitors.
pub(super) fn evaluate(plan: &Plan, status: &RunState, observations: &Observations) -> Vec<CheckResult> {
    let evaluate = |monitor: &MonitorPlan| {
        let (stored, observation) = (stored(monitor, status), observations.monitors.get(&monitor.name));
        conclude(monitor, &merge(stored, observation), observation, request_rate(status))
    };
    plan.monitors.iter().filter(|monitor| monitor.finds_leaks()).map(evaluate).collect()
}

/// Returns up to `count` inspections that explain the result of a monitor: the worst one, the longest one, and further bad ones.
pub(crate) fn select(
    monitor: &MonitorPlan,
    stored: &[Inspection],
    observation: Option<&MonitorObservation>,
    count: usize,
) -> Vec<Inspection> {
    let lives = merge(stored, observation);
    let findings = judge(&lives, ignored(monitor));
    let longest = lives.iter().copied().max_by(|one, other| hours(one).total_cmp(&hours(other)));
    let (mut by_findings, mut seen) = (findings.iter().map(|it| it.life), BTreeSet::new());
    let all = by_findings.next().into_iter().chain(longest).chain(by_findings);
    all.filter(|life| seen.insert(&life.id)).take(count).cloned().collect()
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

fn ignored(monitor: &MonitorPlan) -> &[String] {
    if let Source::PodLeaks(it) = &monitor.source { &it.ignore } else { &[] }
}

/// Returns the latest state of each inspection. After a restart of the operator, the observed one is behind until its log is read.
fn merge<'a>(stored: &'a [Inspection], observation: Option<&'a MonitorObservation>) -> Vec<&'a Inspection> {
    let progress =
        |life: &Inspection| (life.profiles.len(), life.profile(&Quantity::Memory).and_then(|it| it.total.series.end()));
    let mut lives: BTreeMap<&str, &Inspection> = stored.iter().map(|life| (&*life.id, life)).collect();
    for life in observation.iter().flat_map(|it| &it.inspections.latest) {
        if lives.get(&*life.id).is_none_or(|known| progress(known) <= progress(life)) {
            lives.insert(&life.id, life);
        }
    }
    lives.into_values().collect()
}

/// Returns the requests per hour if the run has only one load.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn request_rate(status: &RunState) -> Option<f64> {
    let [load] = &status.loads[..] else { return None };
    let rate = load.totals.total().requests as f64 / load.totals.seconds(load.workers) * 3_600.0;
    Some(rate).filter(|rate| rate.is_normal())
}

fn conclude(
    monitor: &MonitorPlan,
    lives: &[&Inspection],
    observation: Option<&MonitorObservation>,
    request_rate: Option<f64>,
) -> CheckResult {
    let findings = judge(lives, ignored(monitor));
    let skipped = observation.map_or(0, |it| it.inspections.skipped_pods);
    let result = |outcome, message, evidence| CheckResult {
        status: CheckStatus { name: format!("{}/leaks", monitor.name), outcome, message },
        evidence,
    };
    let Some(worst) = find_worst(&findings) else {
        let (metric, leak) = (format!("monitors.{}", monitor.name), Some(Box::default()));
        let evidence =
            Evidence { metric, leak, samples: findings.iter().map(samples).max().unwrap_or(0), ..Evidence::default() };
        if findings.is_empty() {
            let cause =
                observation.and_then(|it| it.error.as_ref()).map_or("check the selector and the container", |it| &it.1);
            return result(Outcome::Inconclusive, format!("no pod was inspected: {cause}"), evidence);
        }
        return result(Outcome::Succeeded, describe_success(lives, &findings, skipped), evidence);
    };
    // The load reaches all pods that run at the same time.
    let end = |it: &Finding<'_>| it.profile.total.series.end().unwrap_or(0);
    let is_peer = |it: &&Finding<'_>| {
        let tolerance = 2 * worst.profile.total.series.width();
        it.profile.quantity == worst.profile.quantity
            && it.judgment == Judgment::Leak
            && end(it).abs_diff(end(worst)) <= tolerance
    };
    let growth: f64 = findings.iter().filter(is_peer).map(|it| it.trend.per_hour).sum();
    let per_request = request_rate.map(|rate| growth / rate).filter(|it| *it >= 0.01 && skipped == 0);
    let has_growth = worst.judgment >= Judgment::Undecided;
    let leak = LeakEvidence {
        resource: Some(worst.profile.quantity.clone()),
        site: worst.site.filter(|_| has_growth).map(|site| site.name.clone()),
        per_request,
        hours_to_limit: first_limit(worst).filter(|_| has_growth).map(|limit| limit.hours),
        hours_to_decide: worst
            .hours_to_decide()
            .filter(|_| matches!(worst.judgment, Judgment::Undecided | Judgment::TooShort)),
    };
    let evidence = Evidence {
        metric: format!("monitors.{}.{}", monitor.name, worst.profile.quantity),
        statistic: Some(Statistic::GrowthPerHour),
        unit: worst.profile.quantity.unit().symbol().into(),
        subject: Some(worst.life.pod.clone()),
        value: Some(worst.trend.per_hour).filter(|it| has_growth && it.is_finite()),
        samples: samples(worst),
        leak: Some(Box::new(leak)),
        ..Evidence::default()
    };
    let outcome = if worst.judgment == Judgment::Leak { Outcome::Failed } else { Outcome::Inconclusive };
    result(outcome, describe(worst, per_request), evidence)
}

/// Returns the finding that prevents a success. A young container does so only if no other one has enough samples of the resource.
fn find_worst<'a, 'b>(findings: &'b [Finding<'a>]) -> Option<&'b Finding<'a>> {
    let is_clean = |quantity: &Quantity| {
        findings.iter().any(|it| it.judgment == Judgment::Clean && it.profile.quantity == *quantity)
    };
    let unjudged = findings.iter().filter(|it| it.judgment == Judgment::TooShort && !is_clean(&it.profile.quantity));
    let needed = |it: &Finding<'_>| it.hours_to_decide().unwrap_or(0.0);
    let worst = findings.first().filter(|it| it.judgment > Judgment::Clean);
    worst.or_else(|| unjudged.max_by(|one, other| needed(one).total_cmp(&needed(other))))
}

fn samples(finding: &Finding<'_>) -> u64 {
    finding.profile.total.series.total().map_or(0, |total| total.count.into())
}

/// Says which resources were judged for how long, and what was left out.
fn describe_success(lives: &[&Inspection], findings: &[Finding<'_>], skipped: usize) -> String {
    let clean = findings.iter().filter(|it| it.judgment == Judgment::Clean);
    let quantities: BTreeSet<&Quantity> = clean.map(|it| &it.profile.quantity).collect();
    let names: Vec<String> = quantities.into_iter().map(noun).collect();
    let longest = lives.iter().map(|life| hours(life)).fold(0.0, f64::max);
    let mut parts = vec![format!("no leak of {} within {}", names.join(", "), format::forecast(longest))];
    let gaps = lives.iter().flat_map(|life| &life.profiles).filter_map(|it| Some((&it.quantity, it.gap.as_ref()?)));
    let mut gaps: Vec<_> = gaps.collect::<BTreeMap<_, _>>().into_iter().collect();
    gaps.dedup_by_key(|(_, gap)| &gap.message);
    parts.extend(
        gaps.into_iter().map(|(quantity, gap)| format!("samples of {} are missing: {}", noun(quantity), gap.message)),
    );
    parts.extend((skipped > 0).then(|| format!("{skipped} more pods were not inspected")));
    parts.join("; ")
}
