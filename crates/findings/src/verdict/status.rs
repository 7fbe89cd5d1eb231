//! Message of a verdict in the status. Scripts read it in the last line of `kubectl soak wait`.

use crate::words::counted;
use soak_api::{
    RunState,
    checkpoint::{Cause, CheckResult},
    findings::{Finding, FindingKind},
};

/// The finding or the gap that has decided a verdict, and then the counts, a failed check and the gaps.
pub struct StatusMessage<'a> {
    pub status: &'a RunState,
    /// Finding or gap that has decided the verdict.
    pub lead: Option<&'a Finding>,
    pub all: &'a [Finding],
    /// Counts of the cycles, and what the criteria require of them.
    pub cycles: String,
    /// Figures of the loads.
    pub notes: Vec<String>,
}

impl StatusMessage<'_> {
    pub fn describe(&self) -> String {
        let Self { status, all, .. } = *self;
        if status.test_plan.is_some() {
            return self.describe_test();
        }
        // The status has the message of each check.
        let gaps = all.iter().filter(|it| it.kind.is_gap() && self.check_of(it).is_none());
        let remarks = status.release_evidence().into_iter().flat_map(|release| release.remarks.clone());
        let mut parts = Vec::from_iter(self.lead.and_then(|lead| self.describe_finding(lead)));
        parts.push(self.cycles.clone());
        let of_check = all.iter().find(|it| !it.kind.is_gap() && self.check_of(it).is_some());
        parts.extend(of_check.and_then(|finding| self.describe_finding(finding)));
        parts.extend(self.notes.iter().cloned().chain(remarks));
        parts.extend(gaps.map(|gap| gap.message.clone()));
        if let Some(checks) = self.count_checks() {
            let is_decided_by_check = self.lead.is_some_and(|lead| self.check_of(lead).is_some());
            parts.insert(if is_decided_by_check { 1 } else { parts.len() }, checks);
        }
        let is_first = |(index, part): &(usize, &String)| !parts[..*index].contains(part);
        parts.iter().enumerate().filter(is_first).map(|(_, part)| part.as_str()).collect::<Vec<_>>().join("; ")
    }

    fn describe_test(&self) -> String {
        let start = self.lead.map_or(
            if self.status.warnings.is_empty() { "the test has found nothing" } else { "the test has found no error" },
            |lead| &lead.message,
        );
        let others = self.all.iter().filter(|it| Some(*it) != self.lead);
        let (gaps, findings): (Vec<&Finding>, Vec<&Finding>) = others.partition(|it| it.kind.is_gap());
        let more = (!findings.is_empty()).then(|| format!("it has {}", counted(findings.len() as u64, "more finding")));
        let untested = (!gaps.is_empty()).then(|| format!("{} not tested", counted(gaps.len() as u64, "part")));
        let inapplicable = self
            .status
            .test_plan
            .as_deref()
            .and_then(|plan| super::describe_inapplicable(plan, self.status.incidents.as_deref()));
        [start.to_owned()].into_iter().chain(more).chain(untested).chain(inapplicable).collect::<Vec<_>>().join("; ")
    }

    fn check_of(&self, finding: &Finding) -> Option<&CheckResult> {
        let Cause::Check { check } = &finding.source else { return None };
        self.status.check_results().iter().find(|it| it.status.name == *check)
    }

    fn describe_finding(&self, finding: &Finding) -> Option<String> {
        if let Some(check) = self.check_of(finding).filter(|_| finding.kind != FindingKind::BusyNode) {
            let verb = if finding.kind.is_gap() { "is inconclusive" } else { "failed" };
            let message = if finding.kind == FindingKind::Residue { &finding.message } else { &check.status.message };
            let next_step = crate::describe_next_step(check).map_or_default(|fix| format!("; {fix}"));
            return Some(format!("check {} {verb}: {message}{next_step}", check.status.name));
        }
        // The counts of the cycles end with this failure.
        let is_counted = matches!(finding.kind, FindingKind::StepFailed | FindingKind::AlertFired);
        (!is_counted).then(|| finding.message.clone())
    }

    fn count_checks(&self) -> Option<String> {
        let results = self.status.check_results();
        let accepted: Vec<&str> = results.iter().filter(|it| it.evidence.accepted).map(|it| &*it.status.name).collect();
        let counts = super::count_checks(results)?;
        Some(if accepted.is_empty() {
            counts
        } else {
            format!("{counts} (accepted regressions: {})", accepted.join(", "))
        })
    }
}
