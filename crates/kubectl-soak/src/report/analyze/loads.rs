//! Loads in a report: their figures, and the effects of faults on them.

use super::load_timeline;
use crate::report::{
    document::{FaultReport, LoadReport},
    records::{RunRecords, summarized},
};
use soak_analysis::load::MAX_NAMES;
use soak_api::records::{FaultImpact, LoadRecord};

/// Maximum number of different faults of a load in a report.
const MAX_FAULTS: usize = 64;

/// Describes each load of a run. Its faults come from the stored records.
pub(crate) fn describe(run: &RunRecords, significance: f64) -> Vec<LoadReport> {
    let describe = |load: &LoadRecord| {
        let mut faults: Vec<FaultReport> = Vec::new();
        for record in run.sections() {
            for impact in record.loads.iter().filter(|it| it.name == load.name).flat_map(|it| &it.faults) {
                add_fault(&mut faults, record.cycle, impact);
            }
        }
        faults.sort_by_key(|fault| std::cmp::Reverse(fault.failed_requests));
        let mut results = LoadRecord { timeline: Vec::new(), ..load.clone() };
        results.by_name = results.by_name.into_iter().take(MAX_NAMES + 1).collect();
        let slow_period = load_timeline::find_slow_period(load);
        let (failing_period, decay) =
            (load_timeline::find_failing_period(load), load_timeline::find_decay(load, significance));
        LoadReport { results, faults, slow_period, failing_period, decay }
    };
    summarized(run).map(describe).collect()
}

fn add_fault(faults: &mut Vec<FaultReport>, cycle: u32, impact: &FaultImpact) {
    let known = faults.iter().position(|it| it.worst.phase == impact.phase && it.worst.step == impact.step);
    let fault = match known {
        Some(index) => &mut faults[index],
        None if faults.len() < MAX_FAULTS => {
            faults.push_mut(FaultReport { worst: impact.clone(), worst_cycle: cycle, ..FaultReport::default() })
        }
        None => return,
    };
    fault.injections += 1;
    fault.injections_with_failures += u32::from(impact.failed_requests > 0);
    fault.failed_requests = fault.failed_requests.saturating_add(impact.failed_requests);
    fault.longest_failing_seconds = fault.longest_failing_seconds.max(impact.failing_seconds);
    let severity = |it: &FaultImpact| (it.failed_requests, it.during.p99_seconds);
    if severity(impact) > severity(&fault.worst) {
        (fault.worst, fault.worst_cycle) = (impact.clone(), cycle);
    }
}
