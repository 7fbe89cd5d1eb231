//! All workloads of a schedule with `workloadSelector`. Its status has all that they need, so no history is read.

use kube::ResourceExt;
use minijinja::{Environment, Value, context, value::Serde};
use serde::Serialize;

use super::page::STYLE;
use crate::{
    output::table::format_table,
    report::render::{ReportError, page},
};
use soak_api::{
    SoakSchedule,
    status::night::{Night, WorkloadResult, WorkloadState},
    text,
};
use soak_findings::night::{self, Section};

/// Latest night of a schedule.
#[derive(Clone, Copy, Debug)]
pub struct Overview<'a> {
    pub schedule: &'a SoakSchedule,
    pub night: &'a Night,
}

/// Output of `history --json`.
#[derive(Serialize)]
struct Document<'a> {
    schedule: String,
    night: &'a Night,
    news: Vec<Section>,
}

/// Way in which a state is shown.
struct Look {
    /// Position in the table.
    rank: u8,
    sign: char,
    class: &'static str,
}

const fn look(state: WorkloadState) -> Look {
    let (rank, sign, class) = match state {
        WorkloadState::Failed => (0, 'x', "bad"),
        WorkloadState::NotTested | WorkloadState::NotReached => (1, '?', "unknown"),
        WorkloadState::Waiting | WorkloadState::Starting | WorkloadState::Running => (2, '.', "void"),
        WorkloadState::Succeeded => (3, '+', "good"),
        WorkloadState::LeftOut => (4, '-', "void"),
    };
    Look { rank, sign, class }
}

impl<'a> Overview<'a> {
    /// Returns `None` before the first night.
    pub fn new(schedule: &'a SoakSchedule) -> Option<Self> {
        Some(Self { schedule, night: schedule.status.as_ref()?.night.as_ref()? })
    }

    pub fn to_json(self) -> impl Serialize {
        Document { schedule: self.schedule.name_any(), night: self.night, news: night::sections(self.night) }
    }

    /// Returns the table of the workloads, and the news of the night.
    pub fn to_text(self) -> String {
        let row = |(_, result): (usize, &WorkloadResult)| {
            let errors: Vec<String> = result.errors.iter().map(night::describe_error).collect();
            vec![
                result.workload_ref.to_string(),
                states(result).map(|state| look(state).sign).collect(),
                result.state.describe().to_owned(),
                errors.join(", "),
                result.warnings.join(", "),
                result.last_started_at.map_or_default(|_| self.schedule.child_name(&result.workload_ref)),
            ]
        };
        let rows: Vec<_> = self.rows().into_iter().map(row).collect();
        let mut lines = vec![format_table(&["WORKLOAD", "NIGHTS", "RESULT", "ERRORS", "WARNINGS", "SCHEDULE"], &rows)];
        lines.push(format!("Night of {}: {}", self.time(), night::describe(self.night)));
        for section in night::sections(self.night) {
            lines.push(format!("{}:", section.title));
            lines.extend(section.lines.iter().map(|line| format!("- {}", text::printable(&line.describe()))));
        }
        lines.join("\n") + "\n"
    }

    /// Renders the page. `links` has the URL of each workload's history, in the order of the night.
    pub fn to_html(self, links: &[Option<String>]) -> Result<String, ReportError> {
        // Minijinja escapes HTML if the name of the template ends in `.html`.
        let mut environment = Environment::new();
        environment.add_template("overview.html", include_str!("overview.html.j2"))?;
        let times: Vec<String> = self
            .night
            .earlier_nights
            .iter()
            .chain([&self.night.started_at])
            .map(|at| at.format("%F").to_string())
            .collect();
        let row = |(index, result): (usize, &WorkloadResult)| {
            let missing = times.len().saturating_sub(result.earlier_states.len() + 1);
            let cell = |(state, time): (WorkloadState, &String)| {
                let Look { sign, class, .. } = look(state);
                context! { sign, class, time, state => state.describe() }
            };
            context! {
                name => result.workload_ref.to_string(),
                link => links.get(index).cloned().flatten(),
                missing,
                nights => states(result).zip(&times[missing..]).map(cell).collect::<Vec<_>>(),
                state => result.state.describe(),
                class => look(result.state).class,
                errors => result.errors.iter().map(night::describe_error).collect::<Vec<_>>(),
                warnings => result.warnings.clone(),
            }
        };
        let verdict = self.night.finished_at.map(|_| self.night.verdict());
        Ok(environment.get_template("overview.html")?.render(context! {
            style => Value::from_safe_string(STYLE.to_owned()),
            schedule => self.schedule.name_any(),
            space => self.schedule.namespace(),
            time => self.time(),
            verdict => verdict.map_or("Running", |phase| phase.as_str()),
            class => verdict.map_or("void", page::badge_class),
            headline => night::describe(self.night),
            sections => Value::from(Serde(night::sections(self.night))),
            rows => self.rows().into_iter().map(row).collect::<Vec<_>>(),
            version => env!("CARGO_PKG_VERSION"),
        })?)
    }

    /// Returns the workloads with their positions in the night, the worst first.
    fn rows(self) -> Vec<(usize, &'a WorkloadResult)> {
        let mut rows: Vec<_> = self.night.workloads.iter().enumerate().collect();
        rows.sort_by_key(|(_, result)| (look(result.state).rank, &result.workload_ref.name));
        rows
    }

    fn time(self) -> String {
        self.night.started_at.format("%F %R UTC").to_string()
    }
}

/// Returns the states of a workload in its last nights, oldest first.
fn states(result: &WorkloadResult) -> impl Iterator<Item = WorkloadState> {
    result.earlier_states.iter().copied().chain([result.state])
}
