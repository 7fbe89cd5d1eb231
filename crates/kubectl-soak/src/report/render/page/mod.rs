//! `report.html`: one page that works without a network connection. Only the timeline needs its script.
//!
//! This folder may use the data and the charts of a report. `vendor` has uPlot 1.6.32, unchanged from its package on npm.

mod findings;
mod functions;
mod inspections;
mod plots;
mod tables;
mod timeline;

use base64::{Engine, prelude::BASE64_STANDARD};
use minijinja::{Environment, Value, context, value::Serde};
use sha2::{Digest, Sha256};

use super::{ReportError, charts::svg::escape};
use crate::report::{
    analyze::series::series,
    document::Report,
    records::RunRecords,
    sentences::{TestResult, dependencies, format, notes::notes, test_result, verdict_name},
};
use soak_api::{checkpoint::RunPhase, records::CycleRecord};
use soak_findings::parts::{Mark, Part};

/// Maximum number of groups of failures on the page.
const MAX_GROUPS: usize = 40;

const STYLE: &str = concat!(include_str!("vendor/uPlot.min.css"), include_str!("report.css"));
const SCRIPT: &str = concat!(
    "/*\n",
    include_str!("vendor/LICENSE"),
    "*/\n",
    include_str!("locale.js"),
    include_str!("vendor/uPlot.iife.min.js"),
    include_str!("timeline.js"),
);

/// Renders the page. The template escapes text, and `svg` escapes text in drawings.
pub fn render(report: &Report, run: &RunRecords, baseline: Option<&RunRecords>) -> Result<String, ReportError> {
    // Minijinja escapes HTML if the name of the template ends in `.html`.
    let mut environment = Environment::new();
    environment.add_template("report.html", include_str!("report.html.j2"))?;
    environment.add_template("findings.html", include_str!("findings.html.j2"))?;
    environment.add_template("details.html", include_str!("details.html.j2"))?;
    environment.add_template("inspections.html", include_str!("inspections.html.j2"))?;
    environment.add_template("functions.html", include_str!("functions.html.j2"))?;
    environment.add_filter("breakable", add_line_breaks);
    let (all, before) = (series(&run.cycles), baseline.map_or_default(|records| series(&records.cycles)));
    let plots = plots::Plots::new(report, run, &all, &before);
    let names = phase_names(&run.cycles);
    // A browser computes the digest after it has changed the line breaks.
    let script = SCRIPT.replace('\r', "");
    let page = environment.get_template("report.html")?.render(context! {
        style => Value::from_safe_string(STYLE.to_owned()),
        digest => Value::from_safe_string(BASE64_STANDARD.encode(Sha256::digest(&script))),
        script => Value::from_safe_string(script),
        report => Value::from(Serde(report)),
        badge => if report.no_verdict { "void" } else { badge_class(report.verdict.phase) },
        verdict => verdict_name(report),
        test => test_result(report, run).map(describe_test),
        search => report.search(),
        when => format_period(report),
        significance => format::number(report.significance),
        notes => notes(report, run),
        timeline => timeline::to_json(report, run, &names)?.map(Value::from_safe_string),
        findings => findings::describe(report, run, &plots, &names),
        warnings => report.warnings.iter().map(findings::words).collect::<Vec<_>>(),
        dependency_titles => Vec::from(soak_findings::dependencies::TITLES),
        dependencies => dependencies(run).into_iter().map(Vec::from).collect::<Vec<_>>(),
        gaps => report.findings.iter().filter(|it| it.kind.is_gap()).map(findings::words).collect::<Vec<_>>(),
        inspections => inspections::describe(report, run),
        functions => functions::describe(run),
        hidden_failures => report.failures.len().saturating_sub(MAX_GROUPS),
        plots => plots.remaining(),
        missing => usize::try_from(report.cycles.completed).unwrap_or(usize::MAX).saturating_sub(report.stored),
        version => env!("CARGO_PKG_VERSION"),
        ..tables::all(report, run)
    })?;
    Ok(soak_api::text::without_colors(&page))
}

fn describe_test(TestResult { workload, parts, tally, command }: TestResult) -> Value {
    let row = |Part { name, mark, result }| {
        let class = match mark {
            Mark::Ok => "good",
            Mark::Failed => "bad",
            Mark::Warning | Mark::Unclear => "warning",
            Mark::Skipped => "",
        };
        context! { name, result, class, mark => mark.as_str() }
    };
    context! { workload, tally, command, parts => parts.into_iter().map(row).collect::<Vec<_>>() }
}

pub(super) fn badge_class(phase: RunPhase) -> &'static str {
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
        (Some(from), Some(to)) => {
            format!("{} from {}", format::duration((to - from).as_seconds_f64().round()), time(from))
        }
        (Some(from), None) => format!("since {}", time(from)),
        _ => String::new(),
    }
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
pub(super) fn add_line_breaks(name: &str) -> Value {
    Value::from_safe_string(escape(name).replace('.', ".<wbr>"))
}
