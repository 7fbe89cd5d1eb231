//! Makes each consequence a detail of its cause.

use chrono::TimeDelta;

use crate::{Found, Role, Run, advice};
use soak_api::{
    checkpoint::{Resource, TimeRange},
    findings::{Finding, FindingKind},
};

/// Time around a restart or a missing recovery in which requests fail because of it.
const REACH: TimeDelta = TimeDelta::minutes(1);

/// Returns the findings without their consequences, and each ID once. The order stays.
pub(crate) fn fold(run: &Run<'_>, mut all: Vec<Found>) -> Vec<Finding> {
    let causes: Vec<Option<usize>> = all.iter().map(|effect| find_cause(effect, &all)).collect();
    let has_lost_pods = all.iter().any(|it| matches!(it.role, Role::Restart(..) | Role::Outage(..)));
    for index in 0..all.len() {
        // A cause can be a consequence itself, such as a restart after a leak.
        let root = std::iter::successors(causes[index], |cause| causes[*cause]).take(all.len()).last();
        if let Some(root) = root {
            let link = if matches!(all[index].role, Role::Outage(..)) { "in the same way" } else { "as a result" };
            let effect = format!("{link}, {}", all[index].finding.message);
            all[root].finding.details.push(effect);
        }
        if all[index].role == Role::OpenLeak && has_lost_pods {
            let gap = &mut all[index].finding;
            gap.message = "leaks couldn't be decided, because a finding has cut the life of the pods short".into();
            gap.fix = run.word(advice::for_earlier_finding());
        }
    }
    let mut kept: Vec<Finding> = Vec::new();
    for (Found { finding, .. }, _) in all.into_iter().zip(causes).filter(|(_, cause)| cause.is_none()) {
        match kept.iter_mut().find(|known| known.id == finding.id) {
            Some(known) => known.details.push(finding.message),
            None => kept.push(finding),
        }
    }
    kept
}

/// Returns the index of the finding that explains another one.
fn find_cause(effect: &Found, all: &[Found]) -> Option<usize> {
    let first_of = |kinds: &[FindingKind]| all.iter().position(|it| kinds.contains(&it.finding.kind));
    match (effect.finding.kind, &effect.role) {
        (FindingKind::OutOfMemory, _) => first_of(&[FindingKind::Leak, FindingKind::Residue]),
        (FindingKind::LostRequests | FindingKind::Regression, _)
            if let Some(release) = first_of(&[FindingKind::ChangedResponse]) =>
        {
            Some(release)
        }
        (FindingKind::NoRecovery, Role::Outage(_, Some(state))) => {
            let is_same = |it: &Found| {
                it.finding.kind == FindingKind::NoRecovery
                    && matches!(&it.role, Role::Outage(_, Some(own)) if (own.kind, &own.dependency) == (state.kind, &state.dependency))
            };
            all.iter().position(is_same).filter(|first| !std::ptr::eq(&raw const all[*first], effect))
        }
        (_, Role::After(restart)) => {
            all.iter().position(|it| matches!(it.role, Role::Restart(own, _) if own == *restart))
        }
        (_, Role::BadRequests(periods)) => {
            let causes = periods.iter().map(|period| all.iter().position(|it| disturbs(it, period)));
            causes.collect::<Option<Vec<usize>>>()?.into_iter().min()
        }
        (FindingKind::Leak, Role::Growth(resource, per_hour)) => {
            let rate = |it: &Found| match &it.role {
                Role::Growth(own, rate) if it.finding.kind == FindingKind::Residue && is_part(own, resource) => *rate,
                _ => 0.0,
            };
            let is_explained = all.iter().map(rate).sum::<f64>() >= per_hour / 2.0;
            all.iter().position(|it| is_explained && rate(it) > 0.0)
        }
        _ => None,
    }
}

/// Returns whether the pods were away or hung at a time.
fn disturbs(cause: &Found, time: &TimeRange) -> bool {
    let (Role::Restart(_, periods) | Role::Outage(periods, _)) = &cause.role else { return false };
    periods.iter().any(|period| period.from - time.until <= REACH && time.from - period.until <= REACH)
}

/// Returns whether a resource counts towards another one.
fn is_part(part: &Resource, whole: &Resource) -> bool {
    part == whole
        || matches!((part, whole), (Resource::Sockets, Resource::Descriptors) | (Resource::Heap, Resource::Memory))
}
