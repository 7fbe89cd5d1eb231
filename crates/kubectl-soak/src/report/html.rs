//! `report.html`: a single page without scripts and external resources.

use std::collections::BTreeMap;

use minijinja::{Environment, Value, context, value::Serde};
use serde::Serialize;

use super::{
    ReportError,
    charts::{
        plots,
        svg::escape,
        timeline::{self, Mark},
    },
    document::{ChangeVerdict, ComparisonReport, Estimate, FailureGroup, MetricReport, Report},
    findings::findings,
    format, loads, monitors,
    records::RunRecords,
    series::{Series, series},
};
use soak_api::{
    checkpoint::{Outcome, RunPhase},
    records::CycleRecord,
};

/// Maximum number of metrics with a plot. The table contains all metrics.
const MAX_PLOTS: usize = 60;
/// Maximum number of groups of failures.
const MAX_GROUPS: usize = 40;

/// Key figure at the top of the page.
#[derive(Serialize)]
struct Tile {
    value: String,
    label: &'static str,
    note: String,
}

/// Renders the page. The template escapes text, and `svg` escapes text in drawings.
pub(super) fn render(report: &Report, run: &RunRecords, baseline: Option<&RunRecords>) -> Result<String, ReportError> {
    // Minijinja escapes HTML if the name of the template ends in `.html`.
    let mut environment = Environment::new();
    environment.add_template("report.html", include_str!("report.html.j2"))?;
    environment.add_filter("breakable", add_line_breaks);
    let all = series(&run.cycles);
    let before = baseline.map(|records| series(&records.cycles)).unwrap_or_default();
    let marks = timeline::marks(run);
    let names = phase_names(&run.cycles);
    let rows = timeline::select_cycles(run);
    let over_time = metric_plots(report, &all, &before);
    let samples = run.summary.as_ref().map_or(&[][..], |summary| &summary.monitors);
    let durations: Vec<&Series> = all.iter().filter(|series| series.is_own_duration()).collect();
    let page = environment.get_template("report.html")?.render(context! {
        style => Value::from_safe_string(include_str!("report.css").to_owned()),
        report => Value::from(Serde(report)),
        badge => badge_class(report.verdict.phase),
        verdict => format::verdict(report.verdict.phase),
        when => format_period(report),
        significance => format::number(report.significance),
        findings => findings(report),
        tiles => Value::from(Serde(tiles(report))),
        strip => Value::from_safe_string(timeline::draw_timeline(run, &marks)),
        phases => Value::from_safe_string(timeline::draw_phases(&rows, &names, &marks)),
        strip_legend => timeline_legend(run, &marks),
        legend => phase_legend(&names, &rows),
        loads => loads::sections(report, run, &marks, &names),
        rows_shown => rows.len(),
        boxes => Value::from_safe_string(plots::draw_boxes(&durations, &before)),
        drawn => over_time.plots,
        steady => over_time.constant,
        alerts => monitors::alert_rows(report),
        monitors => [monitors::usage_plots(report, samples), monitors::monitor_plots(report, samples)].concat(),
        metrics => report.metrics.iter().map(metric_row).collect::<Vec<_>>(),
        comparison => report.baseline.as_ref().map(|it| it.metrics.iter().map(comparison_row).collect::<Vec<_>>()),
        success_p => report.baseline.as_ref().and_then(|it| it.success_p_value).map(format::p_value),
        hidden_failures => report.failures.len().saturating_sub(MAX_GROUPS),
        failures => report.failures.iter().take(MAX_GROUPS).map(failure_row).collect::<Vec<_>>(),
        inconclusive => report.inconclusive_failures.iter().take(MAX_GROUPS).map(failure_row).collect::<Vec<_>>(),
        tolerated => report.tolerated_failures.iter().take(MAX_GROUPS).map(failure_row).collect::<Vec<_>>(),
        steps => report.steps.iter().map(|step| context! {
            phase => &step.phase, step => &step.step, ended => step.ended, failed => step.failed, retried => step.retried,
            share => step.share.map(|share| format_share(&share)),
        }).collect::<Vec<_>>(),
        missing => usize::try_from(report.cycles.completed).unwrap_or(usize::MAX).saturating_sub(report.stored),
        version => env!("CARGO_PKG_VERSION"),
    })?;
    Ok(page)
}

fn badge_class(phase: RunPhase) -> &'static str {
    match phase {
        RunPhase::Succeeded => "good",
        RunPhase::Failed => "bad",
        RunPhase::Inconclusive | RunPhase::Aborted => "unknown",
        _ => "running",
    }
}

fn format_period(report: &Report) -> String {
    let time = |at: chrono::DateTime<chrono::Utc>| at.format("%Y-%m-%d %H:%M UTC").to_string();
    match (report.started_at, report.finished_at) {
        (Some(from), Some(to)) => format!("{} to {}", time(from), time(to)),
        (Some(from), None) => format!("since {}", time(from)),
        _ => String::new(),
    }
}

fn tiles(report: &Report) -> Vec<Tile> {
    let counts = &report.cycles;
    let mut tiles = Vec::new();
    if let Some(rate) = report.success_rate {
        tiles.push(Tile {
            value: format::percent(rate.rate),
            label: "of cycles succeeded",
            note: format!(
                "{} to {} at {} confidence",
                format::percent(rate.lower),
                format::percent(rate.upper),
                format::percent(rate.confidence)
            ),
        });
    }
    let mut note = format!("{} succeeded, {} failed", counts.succeeded, counts.failed);
    if counts.inconclusive > 0 {
        note = format!("{note}, {} inconclusive", counts.inconclusive);
    }
    tiles.push(Tile { value: format::number(f64::from(counts.completed)), label: "cycles", note });
    if let Some(cycle) = report.metrics.iter().find(|metric| metric.name == "cycle") {
        tiles.push(Tile {
            value: format::duration(cycle.p50.value),
            label: "median successful cycle",
            note: format!("P95 {}, longest {}", format::duration(cycle.p95.value), format::duration(cycle.max)),
        });
    }
    if let Some(seconds) = report.seconds {
        let note = report.started_at.map(|at| at.format("from %Y-%m-%d %H:%M UTC").to_string()).unwrap_or_default();
        tiles.push(Tile { value: format::duration(seconds), label: "total duration", note });
    }
    if let Some(baseline) = &report.baseline {
        let count = |verdict| baseline.metrics.iter().filter(|row| row.verdict == verdict).count();
        let (higher, lower) = (count(ChangeVerdict::Higher), count(ChangeVerdict::Lower));
        tiles.push(Tile {
            value: (higher + lower).to_string(),
            label: "metrics changed",
            note: format!("{higher} higher, {lower} lower than in {}", baseline.run.name),
        });
    }
    tiles
}

/// Returns the names of the phases in order of their first appearance.
fn phase_names(cycles: &[CycleRecord]) -> Vec<&str> {
    let mut names: Vec<&str> = Vec::new();
    for phase in cycles.iter().flat_map(|cycle| &cycle.phases) {
        if !names.contains(&phase.name.as_str()) {
            names.push(&phase.name);
        }
    }
    names
}

/// Allows line breaks in the name of a metric after each period.
fn add_line_breaks(name: &str) -> Value {
    Value::from_safe_string(escape(name).replace('.', ".<wbr>"))
}

/// Returns the legend of the timeline with the colors that occur in it.
fn timeline_legend(run: &RunRecords, marks: &[Mark]) -> Vec<Value> {
    let ended = |outcome: Outcome| run.sections().any(|record| record.outcome == outcome);
    let marked = |kind: &str| marks.iter().any(|mark| mark.kind == kind);
    let other_succeeded = run.setup.iter().chain(&run.cleanup).any(|record| record.outcome == Outcome::Succeeded);
    [
        ("good", "succeeded", run.cycles.iter().any(|cycle| cycle.outcome == Outcome::Succeeded)),
        ("bad", "failed", ended(Outcome::Failed)),
        ("unknown", "inconclusive", ended(Outcome::Inconclusive)),
        ("other", "setup and cleanup", other_succeeded),
        ("injection", "injected fault", marked(timeline::INJECTION)),
        ("alert", "alert", marked(timeline::ALERT)),
    ]
    .into_iter()
    .filter(|(_, _, there)| *there)
    .map(|(class, name, _)| context! { class, name })
    .collect()
}

/// Returns the legend of the phases.
fn phase_legend(names: &[&str], rows: &[&CycleRecord]) -> Vec<Value> {
    let entry =
        |(index, name): (usize, &&str)| context! { name => *name, class => format!("c{}", index % timeline::COLORS) };
    let bad = rows.iter().flat_map(|cycle| &cycle.phases).any(|phase| phase.outcome != Outcome::Succeeded);
    let outlined = bad.then(|| context! { name => "did not succeed", class => "outlined" });
    names.iter().enumerate().map(entry).chain(outlined).collect()
}

/// Metrics over the cycles.
#[derive(Default)]
struct MetricPlots {
    /// Plots of metrics that vary.
    plots: Vec<Value>,
    /// Metrics with the same value in all cycles of the run and of the baseline.
    constant: Vec<Value>,
}

fn metric_plots(report: &Report, all: &[Series], before: &[Series]) -> MetricPlots {
    let before: BTreeMap<&str, &Series> = before.iter().map(|series| (series.name.as_str(), series)).collect();
    let metrics: BTreeMap<&str, &MetricReport> = report.metrics.iter().map(|it| (it.name.as_str(), it)).collect();
    let with_figures = all.iter().filter_map(|series| Some((series, *metrics.get(series.name.as_str())?)));
    let mut over_time = MetricPlots::default();
    for (series, metric) in with_figures {
        let old = before.get(series.name.as_str()).copied();
        let mut values = series.values.iter().chain(old.iter().flat_map(|old| &old.values));
        if values.all(|value| (value - metric.max).abs() < f64::EPSILON) {
            let value = format::value(metric.max, &metric.unit);
            over_time.constant.push(context! { name => &series.name, value });
        } else if over_time.plots.len() < MAX_PLOTS {
            over_time.plots.push(context! {
                name => &series.name,
                plot => Value::from_safe_string(plots::draw_series(series, metric, old)),
                drift => format::describe_drift(&metric.drift, &metric.unit),
            });
        }
    }
    over_time
}

fn metric_row(metric: &MetricReport) -> Value {
    let with_interval = |estimate: &Estimate| {
        context! { value => format::value(estimate.value, &metric.unit), interval => format::interval(estimate, &metric.unit) }
    };
    context! {
        name => &metric.name,
        count => metric.count,
        p50 => with_interval(&metric.p50),
        p90 => with_interval(&metric.p90),
        p95 => with_interval(&metric.p95),
        p99 => with_interval(&metric.p99),
        max => format::value(metric.max, &metric.unit),
        outliers => metric.outliers.len(),
        drift => format::drift(metric),
    }
}

fn comparison_row(row: &ComparisonReport) -> Value {
    let value = |value: Option<f64>| value.map(|value| format::value(value, &row.unit));
    let class = match row.verdict {
        ChangeVerdict::Higher if format::is_duration(row) => "bad",
        ChangeVerdict::Lower if format::is_duration(row) => "good",
        ChangeVerdict::Higher | ChangeVerdict::Lower => "moved",
        _ => "",
    };
    context! {
        name => &row.name,
        before => value(row.before),
        after => value(row.after),
        shift => row.shift.map(|shift| format::signed(shift.value, &row.unit)),
        relative => row.relative.map(format::signed_percent),
        interval => row.shift.map(|shift| format::interval(&shift, &row.unit)),
        superiority => row.superiority.map(|it| format!("{it:.2}")),
        adjusted => row.adjusted.map(format::p_value),
        counts => format!("{} / {}", row.count_before, row.count_after),
        verdict => format::change(row),
        tail => format::is_tail(row),
        class => class,
    }
}

fn failure_row(group: &FailureGroup) -> Value {
    let location: Vec<&str> =
        [group.phase.as_str(), group.step.as_str()].into_iter().filter(|it| !it.is_empty()).collect();
    let newest: Vec<String> = group.cycles.iter().rev().take(12).map(u32::to_string).collect();
    let more = group.cycles.len().saturating_sub(newest.len());
    let mut facts: Vec<(&str, String)> = Vec::new();
    if let Some(at) = group.started_at {
        facts.push(("latest start", at.format("%Y-%m-%d %H:%M:%S UTC").to_string()));
    }
    if group.attempts > 0 {
        facts.push(("attempts", group.attempts.to_string()));
    }
    facts.extend(
        [("pod", &group.pod), ("node", &group.node)].into_iter().filter_map(|(what, it)| Some((what, it.clone()?))),
    );
    if let Some(code) = group.exit_code {
        facts.push(("exit code", code.to_string()));
    }
    facts.extend(group.artifacts.iter().map(|path| ("artifact", path.clone())));
    context! {
        section => format!("{:?}", group.section).to_lowercase(),
        location => location.join(" / "),
        reason => &group.reason,
        injection => &group.injection,
        message => &group.message,
        count => group.count,
        share => group.share.map(|share| format_share(&share)),
        cycles => newest.join(", "),
        more => more,
        facts => facts,
        log => &group.log,
    }
}

fn format_share(share: &Estimate) -> String {
    let ends = share.low.zip(share.high);
    let ends = ends.map(|(low, high)| format!(" ({} to {})", format::percent(low), format::percent(high)));
    format!("{}{}", format::percent(share.value), ends.unwrap_or_default())
}
