//! `index.html`: the last verdict, a grid of runs and checks, the failures and the charts.

use minijinja::{Environment, Value, context};

use super::{FailureGroup, Nights, name, time, verdict};
use crate::report::{
    render::{ReportError, page},
    sentences::{entry_sentence, format},
};
use soak_api::{
    checkpoint::{CheckResult, Outcome, RunPhase},
    records::{HistoryEntry, InputChange},
};
use soak_findings::words;

pub(super) const STYLE: &str = concat!(include_str!("../page/report.css"), include_str!("history.css"));
/// Number of runs below one date of the grid.
const RUNS_PER_DATE: usize = 5;

impl<'a> Nights<'a> {
    /// Renders the page. `links` has the URL of each run's report. The template escapes text, and `svg` escapes text in drawings.
    pub fn to_html(self, links: &[Option<String>]) -> Result<String, ReportError> {
        // Minijinja escapes HTML if the name of the template ends in `.html`.
        let mut environment = Environment::new();
        environment.add_template("history.html", include_str!("history.html.j2"))?;
        environment.add_filter("breakable", page::add_line_breaks);
        let night = |entry: &HistoryEntry| {
            let index = self.entries.element_offset(entry).unwrap_or_default();
            context! {
                name => name(entry),
                time => time(entry),
                verdict => verdict(entry),
                class => class(entry),
                sentence => entry_sentence(entry),
                changes => self.changes(index).iter().map(InputChange::describe).collect::<Vec<_>>(),
                link => links.get(index).cloned().flatten(),
            }
        };
        let group = |FailureGroup { cause, runs, first, last }| context! { cause, runs, first => night(first), last => night(last) };
        let finding = |it: FailureGroup<'a>| {
            let own = it.last.defects().chain(&it.last.warnings).find(|finding| finding.id == it.cause);
            context! { sentence => own.map(|finding| words::sentence(&finding.message)), ..group(it) }
        };
        let date = |runs: &[HistoryEntry]| context! { span => runs.len(), label => self.label(&runs[0]) };
        let recurrence = self.recurrence().map(|it| {
            context! {
                occurrence => words::sentence(&it.describe_occurrence()),
                last_success => it.last_success.map(|run| format!("{} of {}", run.name, run.created_at.format("%F"))),
                changes => it.changes.iter().map(InputChange::describe).collect::<Vec<_>>(),
                search => it.search,
            }
        });
        let page = environment.get_template("history.html")?.render(context! {
            style => Value::from_safe_string(STYLE.to_owned()),
            schedule => self.schedule,
            space => self.entries.last().map(|entry| entry.run.namespace.clone()),
            nights => self.entries.iter().map(night).collect::<Vec<_>>(),
            successes => self.entries.iter().filter(|entry| entry.is_success()).count(),
            recurrence,
            dates => self.entries.chunks(RUNS_PER_DATE).map(date).collect::<Vec<_>>(),
            checks => self.check_rows(),
            failures => self.failures().into_iter().map(group).collect::<Vec<_>>(),
            findings => self.findings().into_iter().map(finding).collect::<Vec<_>>(),
            warnings => self.warnings().into_iter().map(finding).collect::<Vec<_>>(),
            figures => self.figures(),
            version => env!("CARGO_PKG_VERSION"),
        })?;
        Ok(soak_api::text::without_colors(&page))
    }

    /// Returns a row of the grid for each check. Those of the latest run come first.
    fn check_rows(self) -> Vec<Value> {
        let mut names: Vec<&str> = Vec::new();
        for check in self.entries.iter().rev().flat_map(|entry| &entry.checks) {
            if !names.contains(&check.status.name.as_str()) {
                names.push(&check.status.name);
            }
        }
        let cell = |CheckResult { status, evidence }: &CheckResult| {
            let class = match status.outcome {
                Outcome::Succeeded => "good",
                Outcome::Failed => "bad",
                Outcome::Inconclusive => "unknown",
            };
            let hint =
                evidence.value.map_or_else(|| status.outcome.as_str().into(), |it| format::value(it, &evidence.unit));
            context! { class, hint }
        };
        let row = |name: &str| {
            let cells =
                self.entries.iter().map(|entry| entry.checks.iter().find(|it| it.status.name == name).map(cell));
            context! { name, cells => cells.collect::<Vec<_>>() }
        };
        names.into_iter().map(row).collect()
    }
}

fn class(entry: &HistoryEntry) -> &'static str {
    let is_dry_run = entry.verdict.phase == RunPhase::Succeeded && !entry.is_success();
    if is_dry_run || entry.verdict.is_missing(entry.cycles.completed) {
        "void"
    } else {
        page::badge_class(entry.verdict.phase)
    }
}
