//! Loads in a report: their figures, and the effects of faults on them.

use super::{
    document::{FaultReport, LoadReport, Report},
    format, load_timeline,
    records::RunRecords,
    table::Table,
};
use soak_analysis::load::MAX_NAMES;
use soak_api::spec::criteria::Statistic;
use soak_api::{
    records::{FaultImpact, Figures, LoadRecord, RequestsRecord},
    spec::load::MAX_LOADS,
};

/// Maximum number of different faults of a load in a report.
const MAX_FAULTS: usize = 64;

pub(super) fn summarized(run: &RunRecords) -> impl Iterator<Item = &LoadRecord> {
    run.summary.iter().flat_map(|summary| &summary.loads).take(MAX_LOADS)
}

/// Describes each load of a run. Its faults come from the stored records.
pub(super) fn describe(run: &RunRecords, significance: f64) -> Vec<LoadReport> {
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

/// Returns the figure of all requests that stands for a metric: the median latency, the rate or the failure rate.
pub(super) fn figure(load: &LoadRecord, metric: &str) -> Option<f64> {
    let (prefix, name) = metric.rsplit_once('.')?;
    let (_, RequestsRecord { figures, .. }) = load.metrics().find(|(own, _)| own == prefix)?;
    match name {
        "latency" => figures.p50_seconds,
        "rate" => figures.rate(load.seconds),
        _ => figures.failure_rate(),
    }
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

/// Returns sentences about the load that was not sent, and about the faults that users have felt.
pub(super) fn findings(report: &Report) -> Vec<String> {
    let mut found = Vec::new();
    for LoadReport { results, faults, .. } in &report.loads {
        let name = &results.name;
        let problems = [
            (results.lost_workers, "lost workers"),
            (results.dropped, "dropped requests"),
            (results.late, "late requests"),
        ];
        let problems: Vec<String> =
            problems.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{what}: {count}")).collect();
        if !problems.is_empty() {
            found.push(format!(
                "The workers sent {} of the load {name} ({}).",
                share(results.share),
                problems.join(", ")
            ));
        }
        if results.resent > 0 {
            found.push(format!("The load {name} sent {} requests again that the server had not read.", results.resent));
        }
        // Without all records, only the table of faults has complete counts. A failed check has its own.
        let needs_counts = report.stored as u64 >= report.cycles.completed.into()
            && !report.has_failed(&format!("loads.{name}"), Statistic::FailureRate);
        let is_felt = |fault: &&FaultReport| needs_counts && fault.failed_requests > 0;
        found.extend(faults.iter().filter(is_felt).take(3).map(|fault| {
            let seconds = Some(fault.longest_failing_seconds).filter(|seconds| *seconds > 0.0);
            format!(
                "The fault {} made {} of the load {name} fail, in {} of {} injections{}.",
                fault.worst.step,
                format::counted(fault.failed_requests, "request"),
                fault.injections_with_failures,
                fault.injections,
                seconds.map(|it| format!(" and for up to {}", format::duration(it))).unwrap_or_default()
            )
        }));
    }
    found
}

fn share(share: f64) -> String {
    format::value(share, "%")
}

pub(super) fn latency(seconds: Option<f64>) -> String {
    seconds.map_or_else(|| "–".to_owned(), format::duration)
}

/// Returns a row for all requests of a load, and for each name if there are several.
pub(super) fn table(load: &LoadRecord) -> Table {
    let cells = |RequestsRecord { figures, causes, .. }: &RequestsRecord| {
        let Figures { requests, failures, p50_seconds, p95_seconds, p99_seconds, max_seconds } = *figures;
        let failed = figures
            .failure_rate()
            .filter(|_| failures > 0)
            .map_or_else(|| "0".into(), |it| format!("{failures} ({})", share(it)));
        let causes: Vec<String> = causes
            .iter()
            .take(13)
            .map(|(cause, count)| {
                format!("{count} {}", soak_api::text::cut_chars(&soak_analysis::load::cause::describe(cause), 40))
            })
            .collect();
        let [p50, p95, p99, max] = [p50_seconds, p95_seconds, p99_seconds, max_seconds].map(latency);
        [
            requests.to_string(),
            format::number(figures.rate(load.seconds).unwrap_or(0.0)),
            failed,
            p50,
            p95,
            p99,
            max,
            causes.join(", "),
        ]
    };
    let named = load.by_name.iter().filter(|_| load.by_name.len() > 1).map(|(name, it)| (name.as_str(), cells(it)));
    let rows = std::iter::once(("all", cells(&load.total))).chain(named).map(|(name, cells)| (name.to_owned(), cells));
    Table::new(["requests", "per second", "failed", "median", "P95", "P99", "max", "causes"], rows)
}
