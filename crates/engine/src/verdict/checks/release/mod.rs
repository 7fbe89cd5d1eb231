//! Checks of `criteria.release`. [`responses`] compares each operation, and [`versions`] proves which image each phase has measured.
//!
//! This folder may use the requests that loads have kept and the pods of a monitor, and can end the run.

pub(super) mod expiry;
mod responses;
mod sentences;
pub(crate) mod versions;

use soak_api::{
    RunState,
    checkpoint::{CheckResult, Outcome, Versions},
};
use soak_plan::Plan;

pub(super) use sentences::name_versions;

/// Percentage by which the numbers of pods can differ, as during the replacement of one in a large workload.
const MAX_SCALING: usize = 10;

/// Results of the checks of a release.
#[derive(Default)]
pub(super) struct Judged {
    pub(super) results: Vec<CheckResult>,
    /// Reason why no comparison of the phases counts.
    scaling: Option<String>,
    /// Reason why the release may need more than the old version.
    new_work: Option<String>,
}

impl Judged {
    /// Returns the result of another comparison of phases, unless these haven't done the same work.
    pub(super) fn qualify(&self, mut result: CheckResult) -> CheckResult {
        let reason = match result.status.outcome {
            Outcome::Failed => self.scaling.as_ref().or(self.new_work.as_ref()),
            Outcome::Succeeded => self.scaling.as_ref(),
            Outcome::Inconclusive => None,
        };
        if let Some(reason) = reason {
            result.status.outcome = Outcome::Inconclusive;
            result.status.message = format!("{reason}; {}", result.status.message);
        }
        result
    }
}

pub(super) fn evaluate(plan: &Plan, status: &RunState, versions: Option<&Versions>) -> Judged {
    let Some(release) = &plan.criteria.release else { return Judged::default() };
    let scaling = versions.and_then(describe_scaling);
    let names = versions.and_then(|versions| versions::names(release, versions));
    let (responses, fixed) = responses::evaluate(plan, release, status, names, scaling.as_deref()).unzip();
    let images = release.monitor.as_ref().map(|monitor| versions::evaluate(release, monitor, versions));
    let new_work = fixed.flatten().map(|fixed| format!("the release does the work of {fixed}, which failed before"));
    Judged { results: responses.into_iter().chain(images).collect(), scaling, new_work }
}

/// Returns why the figures of the pods and their latencies aren't comparable.
fn describe_scaling(Versions { phases, .. }: &Versions) -> Option<String> {
    let fewest = phases.values().map(|pods| pods.fewest).min()?;
    let most = phases.values().map(|pods| pods.most).max()?;
    (100 * most.saturating_sub(fewest) > MAX_SCALING * most).then(|| {
        format!("the periods aren't comparable, because they had {fewest} to {most} pods; hold that number constant, for example by pausing the autoscaler")
    })
}
