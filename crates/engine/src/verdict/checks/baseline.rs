//! Decides whether a run can be compared with an earlier one, and reads the measurements of that run.

use std::collections::BTreeMap;

use soak_api::{
    Reason, RunState, SoakRun,
    checkpoint::{BaselineData, Origin, is_same_cluster},
    records::{Environment, MetricValues, SummaryRecord},
    spec::{
        criteria::{Difference, Statistic},
        soakschedule::History,
    },
    text,
};
use soak_plan::Plan;

/// Returns whether `baseline.lastRuns` selects a run. The first run of a schedule can't succeed, because it has no baseline itself.
pub fn is_candidate(status: &RunState) -> bool {
    History::of(status.phase, &status.reason, status.joins_baseline()) == History::Successful
}

/// Returns whether an unfinished run can still start the baseline. A run that overlaps it must not start another one. Among runs that are
/// not validated yet, the oldest one comes first.
pub fn may_start_baseline(status: &RunState, is_older: bool) -> bool {
    let is_eligible = status.checks.as_ref().is_some_and(|checks| !checks.baseline.is_lost);
    !status.phase.is_final() && if status.validated { is_eligible } else { is_older }
}

/// Returns whether later runs of a schedule can need a run as their baseline. Only the history limit of the schedule deletes such a run.
pub(crate) fn is_needed_by_schedule(run: &SoakRun, status: &RunState) -> bool {
    let has_schedule = run.metadata.owner_references.iter().flatten().any(|owner| owner.kind == "SoakSchedule");
    let was_compared = status.checks.as_ref().is_some_and(|checks| !checks.baseline.runs.is_empty());
    has_schedule && is_candidate(status) && (was_compared || status.reason == Reason::NoBaseline)
}

/// Adds the measurements of an earlier run to the baseline of a run in `environment`.
///
/// # Errors
///
/// Returns the reason why the runs can't be compared.
pub fn add(
    plan: &Plan,
    environment: &Environment,
    earlier: &SummaryRecord,
    data: &mut BaselineData,
) -> Result<(), String> {
    let ignored = plan.criteria.baseline.as_ref().map_or(&[][..], |baseline| &baseline.ignore);
    let name = text::cut(&earlier.run.name, text::MESSAGE);
    let relevant = Difference::ALL.into_iter().filter(|kind| !ignored.contains(kind));
    let (kinds, differences): (Vec<_>, Vec<_>) =
        relevant.filter_map(|kind| Some((kind, find_difference(kind, &earlier.environment, environment)?))).unzip();
    if let Some(difference) = differences.first().map(|it| text::cut(it, text::MESSAGE)) {
        return Err(format!(
            "run {name} is not comparable, because {difference}; to allow this, add {kinds:?} to criteria.baseline.ignore"
        ));
    }
    let uses_last_runs = plan.criteria.baseline.as_ref().is_none_or(|baseline| baseline.last_runs.is_some());
    let compared = plan.criteria.checks.iter().filter(|check| check.statistic == Statistic::Change);
    for (metric, check) in &compared.map(|check| (check.quantity(), check)).collect::<BTreeMap<_, _>>() {
        let checked = earlier.checks.iter().map(|it| &it.evidence).filter(|it| it.quantity() == *metric);
        let summary =
            earlier.metrics.iter().find(|it| it.name == check.metric.name && it.max < MetricValues::UNBOUNDED);
        let summarized = summary.filter(|_| !check.time.is_partial()).map(|it| (it.statistic(check.time.of), it.count));
        let origin = checked.clone().find_map(|it| it.origin.as_ref());
        let mut accepted = checked.clone().filter(|it| it.accepted && it.statistic == Some(Statistic::Change));
        // An accepted regression must not become the baseline, so such a run supplies the mean with which it was compared.
        let change = accepted.find_map(|it| it.value).filter(|_| uses_last_runs).unwrap_or(0.0);
        data.omits_regression |= change != 0.0;
        let means = checked.filter_map(|it| Some((it.mean?, it.samples))).chain(summarized);
        let mut means = means.map(|(mean, count)| (mean / (1.0 + change * mean.signum()), count));
        if let Some(mean) = means.find(|(mean, _)| mean.is_finite()) {
            data.means.entry(metric.clone()).or_default().push(mean);
            if let Some(width) = summary.map(|it| it.max - it.min).filter(|width| width.is_finite()) {
                data.widths.entry(metric.clone()).and_modify(|widest| *widest = widest.max(width)).or_insert(width);
            }
            // The oldest run is added last.
            if uses_last_runs {
                let (run, mean) = origin.map_or((&name, mean.0), |it| (&it.run, it.mean));
                data.origins.insert(metric.clone(), Origin { run: text::cut(run, text::MESSAGE), mean });
            }
        } else if !uses_last_runs {
            return Err(format!("run {name} has not measured {metric}"));
        }
    }
    data.runs.push(name);
    Ok(())
}

fn find_difference(kind: Difference, before: &Environment, now: &Environment) -> Option<String> {
    let cluster =
        |name: &str| if name.is_empty() { "the operator's cluster".into() } else { format!("cluster {name}") };
    match kind {
        // Templates put parameters into the steps, so a parameter is the more precise explanation and comes first.
        Difference::Parameters => changed(&before.parameters, &now.parameters)
            .next()
            .map(|(name, before, now)| format!("parameter {name} was `{before}` and is now `{now}`")),
        Difference::Spec => (before.workload_digest != now.workload_digest)
            .then(|| "its setup, phases, injections, loads, monitors or cooldown were different".into()),
        Difference::Versions => changed(&minor_versions(before), &minor_versions(now))
            .next()
            .map(|(name, before, now)| format!("{} had Kubernetes {before} and now has {now}", cluster(name))),
        Difference::Cluster => changed(&before.cluster_ids, &now.cluster_ids)
            .find(|(_, before, now)| !is_same_cluster(before, now))
            .map(|(name, ..)| format!("{} was a different cluster", cluster(name))),
    }
}

/// Returns the keys that have different values in both maps, and these values.
fn changed<'a>(
    before: &'a BTreeMap<String, String>,
    now: &'a BTreeMap<String, String>,
) -> impl Iterator<Item = (&'a str, &'a str, &'a str)> {
    now.iter()
        .filter_map(|(key, now)| before.get(key).filter(|it| *it != now).map(|before| (&**key, &**before, &**now)))
}

/// Returns the Kubernetes version of each cluster without the patch release, which providers install automatically.
fn minor_versions(environment: &Environment) -> BTreeMap<String, String> {
    let all = environment.clusters.iter().map(|(name, version)| (name.clone(), version));
    all.chain([(String::new(), &environment.kubernetes_version)])
        .map(|(name, version)| (name, version.split('.').take(2).collect::<Vec<_>>().join(".")))
        .collect()
}
