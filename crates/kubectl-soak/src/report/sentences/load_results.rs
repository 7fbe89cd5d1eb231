//! Sentences about the load that was not sent, about its data, and about the faults that users have felt.

use super::format::{self, share};
use crate::report::document::{FaultReport, LoadReport, Report};
use soak_api::{MetricName, RequestFigure, findings::WriteResults, records::LoadRecord, spec::criteria::Statistic};

/// Returns sentences about the load that was not sent, about its data, and about the faults that users have felt.
pub(crate) fn notes(report: &Report) -> Vec<String> {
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
        found.extend(describe_data(results));
        // Without all records, only the table of faults has complete counts. A failed check has its own.
        let needs_counts = report.stored as u64 >= report.cycles.completed.into()
            && !report.has_failed(MetricName::load(name, RequestFigure::Outcomes), Statistic::FailureRate);
        let is_felt = |fault: &&FaultReport| needs_counts && fault.failed_requests > 0;
        found.extend(faults.iter().filter(is_felt).take(3).map(|fault| {
            let seconds = Some(fault.longest_failing_seconds).filter(|seconds| *seconds > 0.0);
            let FaultReport { injections, injections_with_failures, .. } = fault;
            // The repetitions in one cycle count as one injection.
            let share =
                (*injections > 1).then(|| format!(", in {injections_with_failures} of {injections} injections"));
            let and = if share.is_some() { " and" } else { "" };
            format!(
                "The fault {} made {} of the load {name} fail{}{}.",
                fault.worst.step,
                format::counted(fault.failed_requests, "request"),
                share.unwrap_or_default(),
                seconds.map_or_default(|it| format!("{and} for up to {}", format::duration(it)))
            )
        }));
    }
    found
}

/// Returns sentences about the responses that a load has compared, and about its writes.
fn describe_data(load: &LoadRecord) -> impl Iterator<Item = String> {
    let name = &load.name;
    let content = load.content.iter().filter(|content| content.compared > 0).map(move |content| {
        let responses = format::counted(content.responses, "response");
        format!(
            "The load {name} compared {} of {responses} with the usual ones of their URLs.",
            format::count(content.compared)
        )
    });
    let writes = load.writes.values().filter(|writes| writes.acknowledged > 0).map(
        |WriteResults { title, acknowledged, kept, removed, .. }| {
            let (all, rest) = (format::counted(*acknowledged, "write"), acknowledged.saturating_sub(*removed));
            format!(
                "Of {all} by {title}, {} still existed at their last read, and {} remain in the service.",
                format::count(*kept),
                format::count(rest)
            )
        },
    );
    content.chain(writes)
}
