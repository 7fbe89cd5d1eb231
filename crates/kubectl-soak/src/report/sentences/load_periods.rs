//! Sentences about bad periods and decays in the timeline of a load.

use super::{drifts, format};
use crate::report::{
    analyze::fault_periods::find_fault,
    document::{BadPeriod, Decay, LoadReport, Report},
    records::RunRecords,
};
use soak_api::status::test_plan::TestPlan;
use soak_api::{MetricName, RequestFigure, checkpoint::Outcome, spec::criteria::Statistic};
use soak_findings::{circumstances, words};

/// Returns the sentences about bad periods and decays. A check that looks at the same thing has its own.
pub(crate) fn notes(report: &Report, run: &RunRecords) -> Vec<String> {
    let mut found = Vec::new();
    for LoadReport { results, slow_period, failing_period, decay, .. } in &report.loads {
        let name = &results.name;
        let latency = MetricName::load(name, RequestFigure::Latency);
        let has_failed_window = |metric: MetricName<'_>| {
            let mut failed =
                report.checks.iter().filter(|it| it.status.outcome == Outcome::Failed).map(|it| &it.evidence);
            failed.any(|it| it.metric_name() == metric && it.window.is_some())
        };
        if let Some(period) = slow_period
            && !has_failed_window(latency)
        {
            let subject = format!("The {} of the load {name}", label(period.statistic));
            let description = describe_period(&subject, period, "s", find_fault(run, period.time));
            let collection = circumstances::collection(
                &run.sections().collect::<Vec<_>>(),
                &[period.time],
                period.worst / 2.0,
                TestPlan::author(run.test_plan()),
            );
            found.push(collection.map(|clause| words::extend(&description, &clause)).unwrap_or(description));
        }
        // The faults have their own counts of failed requests.
        if let Some(period) = failing_period.filter(|it| {
            find_fault(run, it.time).is_none() && !has_failed_window(MetricName::load(name, RequestFigure::Outcomes))
        }) {
            found.push(describe_period(&format!("The failure rate of the load {name}"), &period, "%", None));
        }
        let mut checks = report.checks.iter().map(|check| &check.evidence);
        let is_checked = checks.any(|it| {
            it.metric_name() == latency && it.statistic == Some(Statistic::GrowthPerHour) && it.value.is_some()
        });
        if !is_checked
            && let Some(Decay { statistic, drift }) = *decay
            && let Some(change) = drifts::describe_drift(&drift, "s")
        {
            found.push(format!("The {} of the load {name} {change}.", label(statistic)));
        }
    }
    found
}

const fn label(statistic: Statistic) -> &'static str {
    if matches!(statistic, Statistic::P50) { "median latency" } else { statistic.title() }
}

fn describe_period(subject: &str, period: &BadPeriod, unit: &str, fault: Option<String>) -> String {
    let [worst, usual] = [period.worst, period.usual].map(|value| format::value(value, unit));
    let fault = fault.map_or_default(|fault| format!(", during the fault {fault}"));
    let others = Some(period.others as u64).filter(|others| *others > 0);
    let others = others.map(|others| format!(" The run has {}.", format::counted(others, "other such period")));
    let time = soak_api::format::time_range(period.time);
    format!("{subject} was up to {worst} instead of the usual {usual}, {time}{fault}.{}", others.unwrap_or_default())
}
