//! Credentials that expire during the comparison of a release. Their failed requests say nothing about it.

use soak_analysis::{load::cause, release::Operation};
use soak_api::{
    RunState,
    checkpoint::{CheckResult, LoadStatus, Outcome},
};
use soak_plan::{
    Plan,
    run::{CheckPlan, LoadFigure, MetricSource, ReleasePlan},
};

const UNAUTHORIZED: u16 = 401;

/// Makes a failed check inconclusive if it has only counted requests that the old version has come to deny too.
pub(in super::super) fn excuse(
    plan: &Plan,
    check: &CheckPlan,
    status: &RunState,
    mut result: CheckResult,
) -> CheckResult {
    let MetricSource::Load { load, figure: LoadFigure::Outcomes, .. } = &check.metric.source else { return result };
    let (Some(release), Some(load)) = (plan.release_of(load), status.load(load)) else { return result };
    let (counted, total) = (&result.evidence.failed_requests, load.totals.total());
    let causes = if counted.is_empty() { &total.causes } else { &counted.by_cause };
    let are_denials = causes.keys().all(|it| cause::to_status(it) == Some(UNAUTHORIZED));
    if result.status.outcome == Outcome::Failed && are_denials && has_expired(release, load) {
        result.status.outcome = Outcome::Inconclusive;
        result.status.message = format!(
            "the old version responds with status 401 after the rollback, so the credentials seem to have expired; use ones that outlast the run; {}",
            result.status.message
        );
    }
    result
}

fn has_expired(release: &ReleasePlan, load: &LoadStatus) -> bool {
    let is_denied = |period: &Operation| period.usually_fails_with(&cause::status(UNAUTHORIZED));
    let mut operations = load.operations.iter().flat_map(|operations| operations.periods.values());
    operations.any(|periods| {
        let [first, last] =
            [release.old_phases.first(), release.old_phases.last()].map(|phase| periods.get(phase?).map(is_denied));
        first == Some(false) && last == Some(true)
    })
}
