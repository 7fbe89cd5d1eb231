//! Chooses the place of each series: the chart of a failed check, the timeline, or the details. No series has two places, except that a
//! leaking pod is also among the others in the timeline.

use std::collections::BTreeMap;

use minijinja::{Value, context};

use crate::report::{
    analyze::{
        fault_periods::{self, FaultPeriod},
        leaks, monitors,
        series::CycleSeries,
        whole_run,
    },
    document::{DriftDirection, MetricReport, MonitorReport, Report},
    records::RunRecords,
    render::charts::{
        bars,
        plots::{self, FaultMark, Limit},
    },
    sentences::{drifts, format},
};
use soak_api::{
    MetricName, RequestFigure,
    checkpoint::{CheckResult, Outcome, ResidueEvidence, Resource},
    records::{MonitorRecord, SeriesRecord},
    spec::{criteria::Statistic, step::InjectStep},
};

/// Maximum number of plots of each kind in the details. The tables and `summary.json` describe all series.
const MAX_PLOTS: usize = 48;

/// Series of a run and of its baseline.
pub(super) struct Plots<'a> {
    report: &'a Report,
    run: &'a RunRecords,
    series: BTreeMap<&'a str, &'a CycleSeries>,
    before: BTreeMap<&'a str, &'a CycleSeries>,
}

/// Returns each series of the monitors with its drift.
pub(super) fn monitor_series<'a>(
    report: &'a Report,
    run: &'a RunRecords,
) -> impl Iterator<Item = (&'a MonitorReport, SeriesRecord)> {
    let all = samples(run).iter().flat_map(monitors::named_series);
    report.monitors.iter().zip(all).map(|(monitor, (_, series))| (monitor, series))
}

/// Returns whether a series rises although no check judges it. Such a series is part of the timeline.
pub(super) fn is_unjudged_leak(report: &Report, monitor: &MonitorReport) -> bool {
    let metric = MetricName::monitor(&monitor.monitor);
    monitor.drift.direction == DriftDirection::Rising
        && !report.allows(metric, Statistic::GrowthPerHour)
        && !has_chart(report, metric)
}

fn has_chart(report: &Report, metric: MetricName<'_>) -> bool {
    report.checks.iter().any(|check| {
        check.status.outcome == Outcome::Failed && check.evidence.metric_name() == metric && !limits(check).is_empty()
    })
}

fn samples(run: &RunRecords) -> &[MonitorRecord] {
    run.summary.as_ref().map_or(&[], |summary| &summary.monitors)
}

/// Returns the thresholds of a check if they can be drawn among the samples.
fn limits(CheckResult { evidence, .. }: &CheckResult) -> Vec<Limit> {
    let limit = match evidence.statistic {
        _ if evidence.is_partial() || evidence.of.is_some() => return Vec::new(),
        Some(Statistic::GrowthPerHour) => Limit::PerHour,
        Some(Statistic::Min | Statistic::Max | Statistic::Mean) => Limit::Level,
        Some(statistic) if statistic.quantile().is_some() => Limit::Level,
        _ => return Vec::new(),
    };
    evidence.min.into_iter().chain(evidence.max).map(limit).collect()
}

impl<'a> Plots<'a> {
    pub(super) fn new(
        report: &'a Report,
        run: &'a RunRecords,
        series: &'a [CycleSeries],
        before: &'a [CycleSeries],
    ) -> Self {
        let by_name = |all: &'a [CycleSeries]| all.iter().map(|series| (series.name.as_str(), series)).collect();
        Self { report, run, series: by_name(series), before: by_name(before) }
    }

    /// Returns the caption and the chart of a failed check, with its thresholds.
    pub(super) fn draw_check(&self, check: &CheckResult) -> (String, String) {
        let (evidence, name) = (&check.evidence, &check.status.name);
        if let Some(residue) = leaks::leading_residue(check) {
            return self.draw_residue(check, residue);
        }
        if let Some(leak) = &evidence.leak {
            let subject = evidence.subject.as_ref().zip(leak.resource.as_ref());
            return subject.map_or_default(|(pod, resource)| self.draw_resource(check, pod, resource, None));
        }
        let charts = [Self::draw_load, Self::draw_samples];
        // These charts show all samples, so their threshold would be wrong for a part of the time.
        charts
            .into_iter()
            .filter(|_| !evidence.is_partial())
            .find_map(|draw| draw(self, check).filter(|(_, chart)| !chart.is_empty()))
            .unwrap_or_else(|| {
                let thresholds: Vec<f64> = evidence.min.into_iter().chain(evidence.max).collect();
                let phases: Vec<_> = evidence.compared_phases.iter().map(|it| (it.phase.as_str(), it.value)).collect();
                if !phases.is_empty() {
                    let is_bad = |value: f64| {
                        evidence.min.is_some_and(|min| value < min) || evidence.max.is_some_and(|max| value > max)
                    };
                    return (
                        evidence.metric.clone(),
                        bars::draw_values(name, &phases, &thresholds, &evidence.unit, is_bad),
                    );
                }
                let chart = evidence
                    .value
                    .map(|value| bars::draw_values(name, &[(name, value)], &thresholds, &evidence.unit, |_| true));
                (evidence.quantity(), chart.unwrap_or_default())
            })
    }

    /// Returns the caption and the chart of a residue. A few small objects don't show in the course of a heap.
    pub(super) fn draw_residue(&self, check: &CheckResult, residue: &ResidueEvidence) -> (String, String) {
        if !residue.counts_objects {
            return self.draw_resource(check, &residue.pod, &residue.resource, Some(&residue.step));
        }
        let title = "Objects of one class that each fault usually leaves";
        let values = self.report.metrics.iter().filter_map(|metric| match MetricName::parse(&metric.name) {
            MetricName::Output { step, output: InjectStep::LEFT_OBJECTS } => Some((step, metric.p50.value)),
            _ => None,
        });
        (title.to_owned(), bars::draw_values(title, &values.take(MAX_PLOTS).collect::<Vec<_>>(), &[], "", |_| true))
    }

    /// Draws a resource of a pod with all faults. `suspect` is the step of one that stands out.
    fn draw_resource(
        &self,
        check: &CheckResult,
        pod: &str,
        resource: &Resource,
        suspect: Option<&str>,
    ) -> (String, String) {
        let Some(profile) = leaks::find_profile(self.run, check, pod, resource) else { return Default::default() };
        let mark = |period: FaultPeriod| FaultMark { is_suspect: suspect == Some(&period.step), period };
        let faults: Vec<FaultMark> = self.run.sections().flat_map(fault_periods::faults).map(mark).collect();
        let marked = match suspect {
            Some(step) => format!(", with {step} as bands"),
            None if faults.is_empty() => String::new(),
            None => ", with the faults below".to_owned(),
        };
        let (name, unit) = (format!("{} of pod {pod}", resource.noun()), resource.unit().symbol());
        (format!("{name}{marked}"), plots::draw_samples_and_faults(&name, &profile.series.buckets, unit, &[], &faults))
    }

    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    fn draw_load(&self, CheckResult { evidence, .. }: &CheckResult) -> Option<(String, String)> {
        let metric = evidence.metric_name();
        let load = self.report.load_of(metric)?;
        if metric == MetricName::load(&load.name, RequestFigure::Outcomes) && !load.failures_by_phase.is_empty() {
            let title = "Failed requests by phase";
            let mut phases = super::phase_names(&self.run.cycles);
            phases.extend(
                load.failures_by_phase.keys().map(String::as_str).filter(|it| !phases.contains(it)).collect::<Vec<_>>(),
            );
            let failures = |phase: &str| load.failures_by_phase.get(phase).map_or(0.0, |count| *count as f64);
            let values: Vec<_> = phases.into_iter().take(MAX_PLOTS).map(|phase| (phase, failures(phase))).collect();
            let allowed = evidence.max.map(|share| (share * load.total.figures.requests as f64).floor());
            return Some((title.to_owned(), bars::draw_values(title, &values, allowed.as_slice(), "", |_| true)));
        }
        let MetricName::Load { load: name, request, figure: RequestFigure::Latency } = metric else { return None };
        evidence.statistic?.quantile()?;
        let title = MetricName::Load { load: name, request, figure: RequestFigure::Outcomes }.to_string();
        Some(("Requests by latency".to_owned(), bars::draw_histogram(&title, load.results_of(metric)?, evidence.max)))
    }

    fn draw_samples(&self, check: &CheckResult) -> Option<(String, String)> {
        let (evidence, limits) = (&check.evidence, Some(limits(check)).filter(|limits| !limits.is_empty())?);
        let name = evidence.metric_name();
        let (MetricName::Monitor { resource, .. }, Some(monitor)) = (name, self.run.monitor_of(name)) else {
            let metric = self.report.metrics.iter().find(|metric| metric.name == evidence.metric)?;
            return Some((metric.name.clone(), self.draw_metric(metric, &limits)?));
        };
        let resource = resource.unwrap_or_default();
        let mut named: Vec<_> = monitor.series.iter().collect();
        if !resource.is_empty() {
            named = monitor.pods.iter().filter_map(|pod| Some((&pod.pod, pod.series.get(resource)?))).collect();
        }
        let highest = |series: &SeriesRecord| series.buckets.iter().map(|bucket| bucket.max).fold(f32::MIN, f32::max);
        named.retain(|(name, _)| evidence.subject.as_ref().map_or(!resource.is_empty(), |subject| subject == *name));
        let worst = named.into_iter().max_by(|one, other| highest(one.1).total_cmp(&highest(other.1)));
        let (title, buckets) = worst.map_or((evidence.metric.clone(), &monitor.buckets), |(name, it)| {
            (format!("{name} {resource}"), &it.buckets)
        });
        let chart = plots::draw_samples(&title, buckets, &evidence.unit, &limits);
        Some((title, chart))
    }

    /// Draws a metric over all cycles: from the summary if records are missing, and otherwise with one point for each cycle.
    fn draw_metric(&self, metric: &MetricReport, limits: &[Limit]) -> Option<String> {
        let name = metric.name.as_str();
        Some(
            match whole_run::summarized_metrics(self.run).find(|it| it.name == name).and_then(|it| it.series.as_ref()) {
                Some(series) => plots::draw_samples(name, &series.buckets, &metric.unit, limits),
                None => plots::draw_series(self.series.get(name)?, metric, self.before.get(name).copied(), limits),
            },
        )
    }

    /// Returns the plots that have no other place, and the metrics that are constant.
    pub(super) fn remaining(&self) -> Value {
        let figure = |name: &str, plot: String, drift: Option<String>| context! { name, plot => Value::from_safe_string(plot), drift };
        let report = self.report;
        let is_constant = |metric: &&MetricReport| {
            let before = self.before.get(metric.name.as_str()).into_iter().flat_map(|series| &series.values);
            before.chain([&metric.min]).all(|value| (value - metric.max).abs() < f64::EPSILON)
        };
        let metrics = report.shown_metrics().filter(|it| !has_chart(report, MetricName::parse(&it.name)));
        let (constant, varying): (Vec<_>, Vec<_>) = metrics.partition(is_constant);
        let metrics = varying.into_iter().filter_map(|it| {
            Some(figure(&it.name, self.draw_metric(it, &[])?, drifts::describe_drift(&it.drift, &it.unit)))
        });
        let usage = monitors::usage_series(samples(self.run)).zip(&report.usage);
        let usage = usage
            .filter(|((.., resource, buckets), _)| buckets.len() > 1 && ["cpu", "disk"].contains(resource))
            .map(|((.., buckets), usage)| {
                let (name, unit) =
                    (format!("{} {}", usage.pod, usage.resource), if usage.resource == "cpu" { "" } else { "B" });
                figure(&name, plots::draw_samples(&name, buckets, unit, &[]), drifts::growth(usage))
            });
        let others = monitor_series(report, self.run).filter(|(it, series)| {
            series.buckets.len() > 1
                && !is_unjudged_leak(report, it)
                && !has_chart(report, MetricName::monitor(&it.monitor))
        });
        let others = others.map(|(MonitorReport { monitor, series: name, unit, drift }, series)| {
            let name = format!("{monitor} {name}").trim_end().to_owned();
            figure(&name, plots::draw_samples(&name, &series.buckets, unit, &[]), drifts::describe_drift(drift, unit))
        });
        let histograms = report
            .loads
            .iter()
            .map(|it| &it.results)
            .filter(|it| !has_chart(report, MetricName::load(&it.name, RequestFigure::Latency)));
        let histograms = histograms.map(|it| {
            figure(
                &format!("Requests of {} by latency", it.name),
                bars::draw_histogram(&it.name, &it.total, None),
                None,
            )
        });
        context! {
            metrics => metrics.take(MAX_PLOTS).collect::<Vec<_>>(),
            constant => constant.iter().map(|it| format!("{} {}", it.name, format::value(it.max, &it.unit))).collect::<Vec<_>>(),
            monitors => histograms.chain(others.take(MAX_PLOTS)).chain(usage.take(MAX_PLOTS)).collect::<Vec<_>>(),
        }
    }
}
