//! Data that belongs to the check of a `podLeaks` monitor.

use crate::report::{document::Report, records::RunRecords};
use soak_api::{
    checkpoint::{CheckResult, ResidueEvidence, Resource},
    records::ProfileRecord,
};

/// Maximum number of residues of a check. Only forged records have more.
const MAX_RESIDUES: usize = 16;

/// Returns the residues of a check.
pub(crate) fn residues(check: &CheckResult) -> impl Iterator<Item = &ResidueEvidence> {
    check.evidence.leak.iter().flat_map(|leak| &leak.residues).take(MAX_RESIDUES)
}

/// Returns the residue that the message of a check describes.
pub(crate) fn leading_residue(check: &CheckResult) -> Option<&ResidueEvidence> {
    if check.evidence.leak.as_ref()?.is_residue { residues(check).next() } else { None }
}

/// Returns the samples of a resource of a pod, if the summary has them.
pub(crate) fn find_profile<'a>(
    run: &'a RunRecords,
    check: &CheckResult,
    pod: &str,
    resource: &Resource,
) -> Option<&'a ProfileRecord> {
    let inspection = run.monitor_of(check.evidence.metric_name())?.inspections.iter().find(|it| it.pod == pod)?;
    inspection.profiles.iter().find(|profile| profile.resource == *resource)
}

/// Describes what a fault has left, or returns `None` if no check has judged that. `step` has the form `PHASE/STEP`.
pub(crate) fn describe_left(report: &Report, step: &str) -> Option<String> {
    if let Some(residue) = report.checks.iter().flat_map(residues).find(|residue| residue.step == step) {
        let note = if residue.is_proven { "" } else { " (not counted)" };
        return Some(format!("{} each time{note}", residue.describe_amount()));
    }
    let mut judged = report.checks.iter().flat_map(|check| &check.evidence.leak).flat_map(|leak| &leak.judged_faults);
    judged.any(|fault| fault == step).then(|| "nothing".into())
}
