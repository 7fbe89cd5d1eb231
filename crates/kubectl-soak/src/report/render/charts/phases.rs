//! Phases and faults of a few cycles, one below the other.

use chrono::{DateTime, Utc};

use super::svg::{Scale, Svg};
use crate::report::{analyze::fault_periods::faults, sentences::format::duration};
use soak_api::{
    checkpoint::{Outcome, SectionKind},
    records::{CycleRecord, PhaseRecord},
};

const WIDTH: f64 = 460.0;
/// Width of the labels on the left.
const LEFT_MARGIN: f64 = 84.0;
const RIGHT_MARGIN: f64 = 22.0;
const ROW_HEIGHT: f64 = 26.0;
/// Number of colors for phases. Further phases reuse them.
pub(crate) const COLORS: usize = 8;

fn draw_time_axis(svg: &mut Svg, scale: &Scale, (top, bottom): (f64, f64)) {
    for tick in scale.time_ticks(5) {
        let x = scale.at(tick);
        svg.line("grid", (x, top), (x, bottom));
        svg.text("tick", (x, bottom + 16.0), &duration(tick));
    }
}

/// Draws one row per cycle, with its phases relative to the start of the cycle. The color depends on the name of the phase.
pub(crate) fn draw_phases(cycles: &[&CycleRecord], names: &[&str]) -> String {
    let longest = cycles.iter().filter_map(|cycle| cycle.seconds).fold(0.0, f64::max);
    if cycles.is_empty() || longest <= 0.0 {
        return String::new();
    }
    #[expect(clippy::cast_precision_loss, reason = "there are few rows")]
    let height = cycles.len() as f64 * ROW_HEIGHT + 34.0;
    let scale = Scale::new((0.0, longest), (LEFT_MARGIN, WIDTH - RIGHT_MARGIN));
    let mut svg = Svg::new(WIDTH, height, &format!("Phases of {} cycles, up to {}", cycles.len(), duration(longest)));
    draw_time_axis(&mut svg, &scale, (4.0, height - 26.0));
    for (row, cycle) in cycles.iter().enumerate() {
        #[expect(clippy::cast_precision_loss, reason = "there are few rows")]
        let y = row as f64 * ROW_HEIGHT + 6.0;
        let class = if cycle.outcome == Outcome::Succeeded { "label" } else { "label strong" };
        svg.text(class, (LEFT_MARGIN - 8.0, y + 12.0), &cycle_label(cycle));
        for phase in &cycle.phases {
            draw_phase(&mut svg, &scale, y, cycle, phase, names);
        }
        for mark in faults(cycle) {
            let at = |time: DateTime<Utc>| scale.at((time - cycle.started_at).as_seconds_f64());
            let (x, to) = (at(mark.from), at(mark.to));
            svg.rect("fault", (x, y + 16.0), ((to - x).max(3.0), 5.0), &mark.name);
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
    format!("{sign}{}", section_title(cycle))
}

fn draw_phase(svg: &mut Svg, scale: &Scale, y: f64, cycle: &CycleRecord, phase: &PhaseRecord, names: &[&str]) {
    let from = (phase.started_at - cycle.started_at).as_seconds_f64();
    let until = phase.finished_at.or(cycle.finished_at).unwrap_or(phase.started_at);
    let to = (until - cycle.started_at).as_seconds_f64();
    let color = names.iter().position(|name| *name == phase.name).unwrap_or(0) % COLORS;
    let hint = format!("{}: {}, {}", phase.name, duration(to - from), phase.outcome.as_str());
    let width = (scale.at(to) - scale.at(from) - 1.0).max(1.0);
    let class = match phase.outcome {
        Outcome::Succeeded => format!("c{color}"),
        Outcome::Failed => "bad".to_owned(),
        Outcome::Inconclusive => "unknown".to_owned(),
    };
    svg.rect(
        &class,
        (scale.at(from), y),
        (width.max(if phase.outcome == Outcome::Succeeded { 1.0 } else { 4.0 }), 15.0),
        &hint,
    );
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small positive number of letters")]
    let letters = (width / 6.5) as usize;
    if letters >= 5 {
        svg.text("inside", (scale.at(from) + 4.0, y + 11.5), &soak_api::text::cut_chars(&phase.name, letters - 1));
    }
}

pub(crate) fn section_title(record: &CycleRecord) -> String {
    match record.section {
        SectionKind::Setup => "setup".to_owned(),
        SectionKind::Cycle => format!("cycle {}", record.cycle),
        SectionKind::Cleanup => "cleanup".to_owned(),
    }
}
