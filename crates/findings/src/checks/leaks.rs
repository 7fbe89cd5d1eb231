//! Findings in the check of a `podLeaks` monitor: its leak, and each proven residue.

use chrono::{DateTime, Utc};

use crate::{Found, Rank, Role, Run, advice, words};
use soak_api::{
    checkpoint::{Cause, CheckResult, ResidueEvidence},
    findings::{Finding, FindingKind},
};

/// Maximum number of residues of a check. Only forged records have more.
const MAX_RESIDUES: usize = 16;
/// Share of its rise that a resource has reached at the start of its leak. Warm-ups cause earlier ones.
const ONSET: f32 = 0.25;

/// Returns the residues of a check.
pub(crate) fn residues(check: &CheckResult) -> impl Iterator<Item = &ResidueEvidence> {
    check.evidence.leak.iter().flat_map(|leak| &leak.residues).take(MAX_RESIDUES)
}

pub(super) fn describe(run: &Run<'_>, check: &CheckResult) -> Vec<Found> {
    let mut found = Vec::from_iter(describe_leak(run, check));
    for residue in residues(check).filter(|residue| residue.is_proven) {
        // The check has ordered them by their importance.
        let earlier = found.last().and_then(|it| it.finding.first_at);
        found.push(describe_residue(run, check, residue, earlier));
    }
    found
}

fn describe_leak(run: &Run<'_>, check: &CheckResult) -> Option<Found> {
    let CheckResult { status, evidence } = check;
    let leak = evidence.leak.as_ref().filter(|leak| !leak.is_residue)?;
    let subject = leak.resource.iter().map(ToString::to_string).chain(leak.site.as_deref().map(words::name_site));
    let advice = advice::for_leak(leak.resource.as_ref(), leak.site.as_deref());
    let finding = Finding {
        id: words::id(FindingKind::Leak, &subject.collect::<Vec<_>>().join("/")),
        kind: FindingKind::Leak,
        message: status.message.clone(),
        first_at: find_onset(run, check),
        fix: advice.fix,
        skip: run.allow(advice.allow.as_ref()),
        source: Cause::Check { check: status.name.clone() },
        ..Finding::default()
    };
    let growth = leak.resource.clone().zip(evidence.value);
    let role = growth.map_or(Role::None, |(resource, per_hour)| Role::Growth(resource, per_hour));
    Some(Found { finding, rank: Rank::Defect, role })
}

fn describe_residue(
    run: &Run<'_>,
    check: &CheckResult,
    residue: &ResidueEvidence,
    earlier: Option<DateTime<Utc>>,
) -> Found {
    let fault = run.fault(&residue.step);
    let advice = advice::for_residue(&fault, residue);
    let finding = Finding {
        id: words::id(FindingKind::Residue, &format!("{}/{}", fault.step, residue.resource)),
        kind: FindingKind::Residue,
        message: residue.message.clone(),
        during: Some(residue.step.clone()),
        first_at: earlier.max(Some(residue.since)),
        details: Vec::new(),
        fix: advice.fix,
        repeat: None,
        skip: run.allow(advice.allow.as_ref()),
        source: Cause::Check { check: check.status.name.clone() },
    };
    // The rate of a leak covers the calm times too.
    let end = run.summary.finished_at.or(run.history.periods.last().map(|period| period.until));
    let role = match end.map(|end| (end - residue.since).as_seconds_f64() / 3_600.0) {
        Some(hours) if hours > 0.0 && !residue.counts_objects => {
            Role::Growth(residue.resource.clone(), residue.amount * f64::from(residue.times) / hours)
        }
        _ => Role::None,
    };
    Found { finding, rank: Rank::Defect, role }
}

/// Returns the time at which the leak of a check has begun.
fn find_onset(run: &Run<'_>, CheckResult { evidence, .. }: &CheckResult) -> Option<DateTime<Utc>> {
    let (resource, pod) = (evidence.leak.as_ref()?.resource.as_ref()?, evidence.subject.as_ref()?);
    let inspection = run.monitor_of(evidence.metric_name())?.inspections.iter().find(|it| it.pod == *pod)?;
    let buckets = &inspection.profiles.iter().find(|profile| profile.resource == *resource)?.series.buckets;
    let lowest = buckets.iter().map(|bucket| bucket.min).reduce(f32::min)?;
    let onset = lowest + ONSET * (buckets.last()?.min - lowest);
    DateTime::from_timestamp_millis(buckets.iter().rfind(|bucket| bucket.min <= onset)?.start)
}
