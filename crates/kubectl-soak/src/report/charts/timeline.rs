//! Timeline of all cycles, and the phases of selected cycles.

use chrono::{DateTime, TimeDelta, Utc};

use super::svg::{Scale, Svg, shorten};
use crate::report::{
    format::duration,
    records::{RunRecords, is_injection},
};
use soak_api::{
    checkpoint::{Outcome, OutputValue, SectionKind},
    records::{CycleRecord, PhaseRecord, StepRecord},
};

const WIDTH: f64 = 960.0;
/// Width of the labels on the left.
const LEFT_MARGIN: f64 = 92.0;
const RIGHT_MARGIN: f64 = 12.0;
const ROW_HEIGHT: f64 = 20.0;
/// Maximum number of cycles whose phases are drawn.
pub(crate) const MAX_ROWS: usize = 40;
/// Number of colors for phases. Further phases reuse them.
pub(crate) const COLORS: usize = 8;

/// Kinds of marks.
pub(crate) const INJECTION: &str = "injection";
pub(crate) const ALERT: &str = "alert";
/// Kind, label and vertical position of the marks in the timeline.
const LANES: [(&str, &str, f64); 2] = [(INJECTION, "faults", 62.0), (ALERT, "alerts", 78.0)];

/// Injected fault or alert in the timeline.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Mark {
    /// Kind of the mark: `injection` or `alert`.
    pub(crate) kind: &'static str,
    pub(crate) name: String,
    pub(crate) from: DateTime<Utc>,
    pub(crate) to: DateTime<Utc>,
}

/// Returns the injections and alerts of a run. An injection is a step of the kind `inject`, whose outputs contain the fault, its time and
/// its duration. An active alert lasts until the end of the run.
pub(crate) fn marks(run: &RunRecords) -> Vec<Mark> {
    let phases = run.sections().flat_map(|record| record.phases.iter().map(move |phase| (record, phase)));
    let injections = phases.flat_map(|(record, phase)| {
        phase.steps.iter().filter(|step| is_injection(record, step)).map(move |step| (phase, step))
    });
    let injections = injections.filter_map(|(phase, step)| injection_mark(phase, step));
    let end = run.sections().filter_map(|record| record.finished_at).max();
    let alerts = run.summary.iter().flat_map(|summary| &summary.alerts).map(|alert| Mark {
        kind: ALERT,
        name: [alert.alert.as_str(), &alert.subject].join(" ").trim_end().to_owned(),
        from: alert.fired_at,
        to: alert.resolved_at.or(end).unwrap_or(alert.fired_at).max(alert.fired_at),
    });
    injections.chain(alerts).collect()
}

/// Returns the mark of an injection, or `None` if the fault was never active.
fn injection_mark(phase: &PhaseRecord, step: &StepRecord) -> Option<Mark> {
    let text = |name: &str| match step.outputs.get(name) {
        Some(OutputValue::Text(text)) => Some(text.as_str()),
        _ => None,
    };
    let from = step.fault().map(|fault| fault.injected_at).or(step.running_at).or(step.started_at)?;
    let active = step.outputs.get("activeSeconds").and_then(OutputValue::as_number);
    #[expect(clippy::cast_possible_truncation, reason = "overflowing values are saturated")]
    let active = active.and_then(|seconds| TimeDelta::try_milliseconds((seconds * 1_000.0) as i64));
    let to = active.and_then(|active| from.checked_add_signed(active)).or(step.finished_at).or(phase.finished_at)?;
    let details = [text("fault"), text("targets")];
    let details: Vec<&str> = details.into_iter().flatten().collect();
    let name = if details.is_empty() { step.name.clone() } else { format!("{} ({})", step.name, details.join(" on ")) };
    Some(Mark { kind: INJECTION, name, from, to: to.max(from) })
}

/// Draws each section as a bar over the time of the run, with injections and alerts below. Returns an empty string if there are no
/// records.
pub(crate) fn draw_timeline(run: &RunRecords, marks: &[Mark]) -> String {
    let Some(first) = run.sections().map(|record| record.started_at).min() else { return String::new() };
    let ends = run.sections().filter_map(|record| record.finished_at).chain(marks.iter().map(|mark| mark.to));
    let since = |at: DateTime<Utc>| (at - first).as_seconds_f64();
    let last = ends.map(since).fold(0.0, f64::max);
    let scale = Scale::new((0.0, last.max(1.0)), (LEFT_MARGIN, WIDTH - RIGHT_MARGIN));
    let count = run.cycles.len();
    let mut svg = Svg::new(WIDTH, 118.0, &format!("Timeline of {count} cycles over {}", duration(last)));
    draw_time_axis(&mut svg, &scale, (18.0, 92.0));
    svg.text("label", (LEFT_MARGIN - 8.0, 46.0), "cycles");
    for record in run.sections() {
        let end = record.finished_at.map_or(last, since);
        let (x, width) = (scale.at(since(record.started_at)), scale.at(end) - scale.at(since(record.started_at)));
        let suffix = record.seconds.map(|seconds| format!(", {}", duration(seconds))).unwrap_or_default();
        let hint = format!(
            "{}: {}{suffix}, {}",
            section_title(record),
            record.outcome.as_str(),
            record.started_at.format("%Y-%m-%d %H:%M:%S UTC")
        );
        // A gap separates adjacent bars. Failures differ in height as well as in color.
        let (y, height) = if record.outcome == Outcome::Failed { (22.0, 36.0) } else { (30.0, 24.0) };
        svg.rect(section_class(record), (x, y), ((width - 0.5).max(1.0), height), &hint);
    }
    for (kind, label, y) in LANES {
        svg.text("label", (LEFT_MARGIN - 8.0, y + 9.0), label);
        let mut marks = marks.iter().filter(|mark| mark.kind == kind).peekable();
        if marks.peek().is_none() {
            svg.text("faint", (LEFT_MARGIN, y + 9.0), "none");
        }
        for mark in marks {
            let (x, end) = (scale.at(since(mark.from)), scale.at(since(mark.to)));
            let hint = format!("{} {}: {}", mark.kind, mark.name, duration((mark.to - mark.from).as_seconds_f64()));
            svg.rect(&format!("mark {}", mark.kind), (x, y), ((end - x).max(2.0), 10.0), &hint);
        }
    }
    svg.finish()
}

fn section_title(record: &CycleRecord) -> String {
    match record.section {
        SectionKind::Setup => "setup".to_owned(),
        SectionKind::Cycle => format!("cycle {}", record.cycle),
        SectionKind::Cleanup => "cleanup".to_owned(),
    }
}

fn section_class(record: &CycleRecord) -> &'static str {
    match (record.section, record.outcome) {
        (_, Outcome::Failed) => "bad",
        (_, Outcome::Inconclusive) => "unknown",
        (SectionKind::Cycle, Outcome::Succeeded) => "good",
        (_, Outcome::Succeeded) => "other",
    }
}

fn draw_time_axis(svg: &mut Svg, scale: &Scale, (top, bottom): (f64, f64)) {
    for tick in scale.time_ticks(8) {
        let x = scale.at(tick);
        svg.line("grid", (x, top), (x, bottom));
        svg.text("tick", (x, bottom + 16.0), &duration(tick));
    }
}

/// Returns the cycles whose phases are drawn, in order. Failed cycles and recent cycles are preferred.
pub(crate) fn select_cycles(run: &RunRecords) -> Vec<&CycleRecord> {
    let mut cycles: Vec<&CycleRecord> = run.cycles.iter().collect();
    cycles.sort_by_key(|cycle| (cycle.outcome == Outcome::Succeeded, std::cmp::Reverse(cycle.cycle)));
    // Half of the rows are reserved for successful cycles, which allows a comparison.
    let failed = cycles.iter().take_while(|cycle| cycle.outcome != Outcome::Succeeded).count();
    let passed = cycles.len() - failed;
    let rows_failed = failed.min(MAX_ROWS - passed.min(MAX_ROWS / 2));
    let mut rows: Vec<&CycleRecord> = cycles[..rows_failed].to_vec();
    rows.extend(cycles[failed..].iter().take(MAX_ROWS - rows_failed));
    rows.sort_by_key(|cycle| cycle.cycle);
    rows
}

/// Draws one row per cycle, with its phases relative to the start of the cycle. The color depends on the name of the phase.
pub(crate) fn draw_phases(cycles: &[&CycleRecord], names: &[&str], marks: &[Mark]) -> String {
    let longest = cycles.iter().filter_map(|cycle| cycle.seconds).fold(0.0, f64::max);
    if cycles.is_empty() || longest <= 0.0 {
        return String::new();
    }
    #[expect(clippy::cast_precision_loss, reason = "at most forty rows")]
    let height = cycles.len() as f64 * ROW_HEIGHT + 34.0;
    let scale = Scale::new((0.0, longest), (LEFT_MARGIN, WIDTH - RIGHT_MARGIN));
    let mut svg = Svg::new(WIDTH, height, &format!("Phases of {} cycles, up to {}", cycles.len(), duration(longest)));
    draw_time_axis(&mut svg, &scale, (4.0, height - 26.0));
    for (row, cycle) in cycles.iter().enumerate() {
        #[expect(clippy::cast_precision_loss, reason = "at most forty rows")]
        let y = row as f64 * ROW_HEIGHT + 6.0;
        let class = if cycle.outcome == Outcome::Succeeded { "label" } else { "label strong" };
        svg.text(class, (LEFT_MARGIN - 8.0, y + 12.0), &cycle_label(cycle));
        for phase in &cycle.phases {
            draw_phase(&mut svg, &scale, y, cycle, phase, names);
        }
        let end = cycle.finished_at.unwrap_or(cycle.started_at);
        for mark in marks.iter().filter(|mark| mark.from <= end && mark.to >= cycle.started_at) {
            let at = |time: DateTime<Utc>| scale.at((time - cycle.started_at).as_seconds_f64());
            // The rows of the next cycles show the rest of the mark.
            let (x, to) = (at(mark.from), at(mark.to.min(end)));
            svg.rect(&format!("mark {}", mark.kind), (x, y + 11.0), ((to - x).max(2.0), 4.0), &mark.name);
        }
    }
    svg.finish()
}

fn cycle_label(cycle: &CycleRecord) -> String {
    let sign = match cycle.outcome {
        Outcome::Succeeded => "",
        Outcome::Failed => "✗ ",
        Outcome::Inconclusive => "? ",
    };
    format!("{sign}{}", cycle.cycle)
}

fn draw_phase(svg: &mut Svg, scale: &Scale, y: f64, cycle: &CycleRecord, phase: &PhaseRecord, names: &[&str]) {
    let from = (phase.started_at - cycle.started_at).as_seconds_f64();
    let until = phase.finished_at.or(cycle.finished_at).unwrap_or(phase.started_at);
    let to = (until - cycle.started_at).as_seconds_f64();
    let color = names.iter().position(|name| *name == phase.name).unwrap_or(0) % COLORS;
    let hint = format!("{}: {}, {}", phase.name, duration(to - from), phase.outcome.as_str());
    let width = (scale.at(to) - scale.at(from) - 1.0).max(1.0);
    svg.rect(&format!("phase c{color}"), (scale.at(from), y), (width, 15.0), &hint);
    if phase.outcome != Outcome::Succeeded {
        svg.rect("failed", (scale.at(from) + 0.75, y + 0.75), ((width - 1.5).max(1.0), 13.5), &hint);
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a small positive number of letters"
        )]
        let letters = (width / 6.5) as usize;
        if letters >= 5 {
            svg.text("inside", (scale.at(from) + 5.0, y + 11.5), &shorten(&phase.name, letters - 1));
        }
    }
}
