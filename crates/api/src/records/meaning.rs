//! Meaning of a verdict for the system under test. Reports, notifications and the terminal share it.

use super::LoadRecord;
use crate::{
    MetricName, RunState,
    checkpoint::{CheckResult, IdleCpu, IdleState},
    spec::{criteria::Statistic, monitor::MonitorKind},
};

/// Note on the memory that `podUsage` monitors measure.
pub const WORKING_SET: &str = "this working set includes cached files, which a podLeaks monitor leaves out";

/// Note on a run that [only watches](only_watches).
pub const NO_WORK: &str = "no work was tested, because the run sends no load";

/// Returns whether a run without loads only waits and disturbs pods while it searches their logs or leaks. The arguments are the kinds of
/// the steps of its cycles, and those of its monitors.
pub fn only_watches(steps: &[&str], monitors: &[MonitorKind]) -> bool {
    steps.contains(&"sleep")
        && steps.iter().all(|kind| ["assert", "inject", "patch", "sleep", "wait"].contains(kind))
        && monitors.iter().any(|kind| [MonitorKind::PodLeaks, MonitorKind::PodLogs].contains(kind))
}

impl RunState {
    /// Returns the parts of a soak that the spec leaves out, and those that the run couldn't judge, each with its reason.
    pub fn omissions(&self) -> Vec<String> {
        self.untested_spins().chain(self.named_omissions().cloned()).collect()
    }

    /// Returns the omission for each pod whose spin couldn't be tested.
    pub fn untested_spins(&self) -> impl Iterator<Item = String> {
        let pauses = self.monitors().iter().filter_map(|monitor| monitor.idle.as_ref());
        pauses.filter(|idle| idle.state == IdleState::HasTraffic).map(|IdleCpu { pod, .. }| {
            format!("whether pod {pod} spins (because it stayed busy without requests, but had other traffic)")
        })
    }

    /// Returns the omissions that the comparison of a release and the spec name.
    pub fn named_omissions(&self) -> impl Iterator<Item = &String> {
        self.release_evidence().into_iter().flat_map(|release| &release.gaps).chain(&self.not_tested)
    }
}

/// Returns the usual parts of a soak that a run lacks, such as `no fault`.
pub fn find_untested(loads: &[&LoadRecord], has_fault: bool, checks: &[CheckResult]) -> Vec<String> {
    let has_leak_check = checks.iter().map(|check| &check.evidence).any(|evidence| {
        evidence.leak.is_some()
            || evidence.statistic == Some(Statistic::GrowthPerHour)
                && matches!(evidence.metric_name(), MetricName::Monitor { .. } | MetricName::Output { .. })
    });
    let missing = [(loads.is_empty(), "no load"), (!has_fault, "no fault"), (!has_leak_check, "no leak check")];
    let unjudged =
        loads.iter().filter(|load| load.unjudged).map(|load| format!("no check reads the load {}", load.name));
    let silent = loads.iter().filter(|load| load.expects_no_reply);
    let silent = silent.map(|load| format!("the load {} only connects, and expects no reply", load.name));
    let missing = missing.into_iter().filter(|(is_missing, _)| *is_missing).map(|(_, part)| part.to_owned());
    missing.chain(unjudged).chain(silent).collect()
}
