//! Tables that the page and the Markdown file share.

use serde::Serialize;

use crate::report::{
    analyze::leaks,
    document::{FaultSummary, Report},
    sentences::format::{self, NONE, count, duration, latency, share},
};
use soak_analysis::load::cause;
use soak_api::{
    MetricName, Reason,
    checkpoint::{ComparedOperation, OperationFigures},
    records::{FaultCounts, Figures, LoadRecord, RequestsRecord},
    spec::step::InjectStep,
};

/// Maximum number of statuses in a cell.
const MAX_OUTCOMES: usize = 3;

/// Table without empty columns.
#[derive(Serialize)]
pub(crate) struct Table {
    pub(crate) columns: Vec<&'static str>,
    pub(crate) rows: Vec<Row>,
}

#[derive(Serialize)]
pub(crate) struct Row {
    pub(crate) name: String,
    pub(crate) cells: Vec<String>,
}

impl Table {
    /// Creates a table from rows with their names.
    pub(super) fn new<const N: usize>(
        columns: [&'static str; N],
        rows: impl Iterator<Item = (String, [String; N])>,
    ) -> Self {
        let rows: Vec<_> = rows.collect();
        let has_value = |column: &usize| rows.iter().any(|(_, cells)| !["", NONE].contains(&cells[*column].as_str()));
        let kept: Vec<usize> = (0..N).filter(has_value).collect();
        let row = |(name, mut cells): (String, [String; N])| Row {
            name,
            cells: kept.iter().map(|column| std::mem::take(&mut cells[*column])).collect(),
        };
        Self {
            columns: kept.iter().map(|column| columns[*column]).collect(),
            rows: rows.into_iter().map(row).collect(),
        }
    }
}

/// Returns a row for each fault, with the worst of its effects on a load.
pub(super) fn fault_table(report: &Report, is_test: bool) -> Table {
    let or_none = |text: Option<String>| text.unwrap_or_else(|| NONE.to_owned());
    let share = |part: u32, all: u32| or_none((all > 0).then(|| format!("{} of {}", count(part), count(all))));
    let is_load_recovery =
        |name| matches!(MetricName::parse(name), MetricName::Output { output: InjectStep::LOAD_RECOVERY, .. });
    let awaits_loads = report.metrics.iter().any(|metric| is_load_recovery(&metric.name));
    let row = |fault: &FaultSummary| {
        let FaultCounts { phase, step, cycles, failed_cycles, failed_requests } = &fault.counts;
        let effects = report
            .loads
            .iter()
            .flat_map(|load| &load.faults)
            .filter(|it| (&it.worst.phase, &it.worst.step) == (phase, step));
        let worst = effects.max_by_key(|it| it.failed_requests);
        // These times include the fault itself, so they would contradict the parts of a test.
        let recovery = |seconds: Option<f64>| {
            if fault.lacks_recovery || is_test { NONE.to_owned() } else { or_none(seconds.map(duration)) }
        };
        let load_recovery = MetricName::Output { step, output: InjectStep::LOAD_RECOVERY };
        let load_recovery = report.metrics.iter().find(|metric| MetricName::parse(&metric.name) == load_recovery);
        let mut failures = report.failures.iter().filter(|it| (&it.phase, &it.step) == (phase, step));
        let load_recovery = if !report.loads.is_empty() && failures.any(|it| it.reason == Reason::NotRecovered.as_str())
        {
            Some("no recovery".to_owned())
        } else {
            load_recovery.map(|metric| duration(metric.max))
        };
        // The recovery says more than the cycles, which other faults can fail too.
        let failed_share = |part, all| if awaits_loads { NONE.to_owned() } else { share(part, all) };
        let cells =
            [
                or_none(awaits_loads.then(|| count(*cycles))),
                failed_share(*failed_cycles, *cycles),
                failed_share(fault.other_failed_cycles, fault.other_cycles),
                recovery(fault.median_recovery_seconds),
                recovery(fault.median_after_revert_seconds),
                recovery(fault.max_recovery_seconds),
                or_none(load_recovery),
                or_none(leaks::describe_left(report, &format!("{phase}/{step}"))),
                or_none((!report.loads.is_empty()).then(|| count(*failed_requests))),
                or_none(worst.filter(|it| it.failed_requests > 0).map(|it| duration(it.longest_failing_seconds))),
                or_none(worst.map(|it| {
                    [&it.worst.before, &it.worst.during].map(|it| format::latency(it.p99_seconds)).join(" → ")
                })),
            ];
        (format!("{phase}/{step}"), cells)
    };
    let columns = [
        "cycles",
        "failed cycles with it",
        "failed cycles without it",
        "median recovery",
        "of that, after the revert",
        "longest recovery",
        "longest wait for the load",
        "left behind",
        "failed requests",
        "failing for up to",
        "P99 before → during",
    ];
    Table::new(columns, report.faults.iter().map(row))
}

/// Returns a row for each operation of a release, with the old version before the new one in each cell.
pub(crate) fn operation_table(report: &Report) -> Table {
    let statuses = |figures: &OperationFigures| {
        let mut outcomes: Vec<(&String, &u64)> = figures.outcomes.iter().collect();
        outcomes.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let describe = |(outcome, requests): &(&String, &u64)| {
            let name = cause::to_status(outcome).map_or_else(|| cause::describe(outcome), |status| status.to_string());
            if outcomes.len() == 1 { name } else { format!("{name} ({})", count(**requests)) }
        };
        outcomes.iter().take(MAX_OUTCOMES).map(describe).collect::<Vec<_>>().join(", ")
    };
    let row = |ComparedOperation { title, old, new, result }: &ComparedOperation| {
        let both = |cell: &dyn Fn(&OperationFigures) -> String| format!("{} → {}", cell(old), cell(new));
        let bodies = if old.bodies == 0 { NONE.to_owned() } else { both(&|it| count(it.bodies)) };
        let cells = [
            both(&statuses),
            both(&|it| latency(it.p50_seconds)),
            both(&|it| latency(it.p95_seconds)),
            bodies,
            result.clone(),
        ];
        (title.clone(), cells)
    };
    let operations = report.release().into_iter().flat_map(|release| &release.operations);
    Table::new(["status, old → new", "median", "P95", "bodies read", "result"], operations.map(row))
}

/// Returns a row for all requests of a load, and for each name if there are several.
pub(super) fn load_table(load: &LoadRecord) -> Table {
    let cells = |RequestsRecord { figures, causes, .. }: &RequestsRecord| {
        let Figures { requests, failures, p50_seconds, p95_seconds, p99_seconds, max_seconds } = *figures;
        let failed = match figures.failure_rate() {
            Some(rate) if failures > 0 => format!("{failures} ({})", share(rate)),
            _ => "0".into(),
        };
        let causes: Vec<String> = causes
            .iter()
            .take(13)
            .map(|(cause, count)| format!("{count} {}", soak_api::text::cut_chars(&cause::describe(cause), 40)))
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
    let mut rows = vec![("all".to_owned(), cells(&load.total))];
    if load.by_name.len() > 1 {
        rows.extend(load.by_name.iter().map(|(name, it)| (name.clone(), cells(it))));
    }
    Table::new(["requests", "per second", "failed", "median", "P95", "P99", "max", "causes"], rows.into_iter())
}
