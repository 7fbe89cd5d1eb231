//! Warning: the memory rises steadily until the end of an outage, so a longer one would reach the limit.

use super::Claim;
use crate::{Run, checks::residues};
use soak_api::{
    checkpoint::{Outcome, Resource},
    findings::{FaultResult, OutageGrowth},
    format,
};

/// Duration of the longest outage that is worth a warning, in seconds.
const LONGEST_OUTAGE: f64 = 3_600.0;
/// Growth in that time that is worth a warning without a memory limit, in bytes.
const LARGE_GROWTH: f64 = 1_073_741_824.0;

pub(super) fn check(run: &Run<'_>, result: &FaultResult) -> Option<Claim> {
    let name = &result.dependency.as_ref()?.name;
    let OutageGrowth { bytes_per_second, limit, seconds_to_limit } = result.outage.as_ref()?.growth?;
    let consequence = match limit.zip(seconds_to_limit) {
        _ if has_error_about_memory(run) => return None,
        Some((limit, seconds)) if seconds <= LONGEST_OUTAGE => {
            let time = format::duration(if seconds < 90.0 { seconds.ceil() } else { 60.0 * (seconds / 60.0).round() });
            format!("an outage of {time} would reach the limit of {}", format::bytes(limit))
        }
        None if bytes_per_second * LONGEST_OUTAGE >= LARGE_GROWTH => {
            format!("an outage of an hour would take {}", format::bytes(bytes_per_second * LONGEST_OUTAGE))
        }
        _ => return None,
    };
    let rate = format::bytes(bytes_per_second);
    Some(Claim {
        subject: name.clone(),
        message: format!(
            "while {name} was down, the memory of each pod kept growing by {rate} per second; at this load, {consequence}"
        ),
        fix: format!("limit the queue of what waits for {name}, and drop or reject the rest"),
    })
}

/// Returns whether a leak or a residue explains the growth.
pub(super) fn has_error_about_memory(run: &Run<'_>) -> bool {
    let is_memory = |resource: &Resource| matches!(resource, Resource::Heap | Resource::Memory);
    run.summary.checks.iter().filter(|check| check.status.outcome == Outcome::Failed).any(|check| {
        let leaking = check.evidence.leak.as_ref().and_then(|leak| leak.resource.as_ref());
        leaking.is_some_and(is_memory) || residues(check).any(|it| it.is_proven && is_memory(&it.resource))
    })
}
