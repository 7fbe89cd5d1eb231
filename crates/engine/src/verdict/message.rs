//! Message of a verdict in the status: the finding or the gap that has decided it, and then the counts, a failed check and the gaps.

use super::{check_of, describe_last_failure, last_cause};
use crate::loads;
use soak_api::{
    RunState,
    checkpoint::Outcome,
    findings::{Finding, FindingKind},
};
use soak_plan::Plan;

pub(super) struct Message<'a> {
    pub plan: &'a Plan,
    pub status: &'a RunState,
    /// Finding or gap that has decided the verdict.
    pub lead: Option<&'a Finding>,
    pub all: &'a [Finding],
    /// Counts of the cycles, and what the criteria require of them.
    pub cycles: String,
    pub have_cycles_failed: bool,
}

impl Message<'_> {
    pub(super) fn describe(&self) -> String {
        let Self { plan, status, all, .. } = *self;
        let is_last_failure = |it: &Finding| it.kind == FindingKind::NoRecovery && it.source == last_cause(status);
        let cycles = if self.have_cycles_failed && !self.lead.is_some_and(is_last_failure) {
            format!("{}{}", self.cycles, describe_last_failure(status))
        } else {
            self.cycles.clone()
        };
        // The status has the message of each check.
        let gaps = all.iter().filter(|it| it.kind.is_gap() && check_of(it, status).is_none());
        let remarks = status.release_evidence().into_iter().flat_map(|release| release.remarks.clone());
        let mut parts = Vec::from_iter(self.lead.and_then(|lead| self.describe_finding(lead)));
        parts.push(cycles);
        let of_check = all.iter().find(|it| !it.kind.is_gap() && check_of(it, status).is_some());
        parts.extend(of_check.and_then(|finding| self.describe_finding(finding)));
        parts.extend(loads::notes(plan, status).into_iter().map(|note| note.message).chain(remarks));
        parts.extend(gaps.map(|gap| gap.message.clone()));
        if let Some(checks) = self.count_checks() {
            let is_decided_by_check = self.lead.is_some_and(|lead| check_of(lead, status).is_some());
            parts.insert(if is_decided_by_check { 1 } else { parts.len() }, checks);
        }
        let is_first = |(index, part): &(usize, &String)| !parts[..*index].contains(part);
        parts.iter().enumerate().filter(is_first).map(|(_, part)| part.as_str()).collect::<Vec<_>>().join("; ")
    }

    fn describe_finding(&self, finding: &Finding) -> Option<String> {
        if let Some(check) = check_of(finding, self.status)
            && finding.kind != FindingKind::BusyNode
        {
            let verb = if finding.kind.is_gap() { "is inconclusive" } else { "failed" };
            let message = if finding.kind == FindingKind::Residue { &finding.message } else { &check.status.message };
            return Some(format!("check {} {verb}: {message}", check.status.name));
        }
        // The counts of the cycles end with this failure.
        let is_counted = matches!(finding.kind, FindingKind::StepFailed | FindingKind::AlertFired);
        (!is_counted).then(|| finding.message.clone())
    }

    fn count_checks(&self) -> Option<String> {
        let results = self.status.check_results();
        let succeeded = results.iter().filter(|it| it.status.outcome == Outcome::Succeeded).count();
        let accepted: Vec<&str> = results.iter().filter(|it| it.evidence.accepted).map(|it| &*it.status.name).collect();
        let accepted = if accepted.is_empty() {
            String::new()
        } else {
            format!(" (accepted regressions: {})", accepted.join(", "))
        };
        (!results.is_empty()).then(|| format!("{succeeded} of {} checks succeeded{accepted}", results.len()))
    }
}
