//! Charts of a search: its runs in order, and the evidence for its answer.
#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use std::collections::BTreeSet;

use crate::report::{
    render::charts::{
        plots::{PLOT_SIZE, PLOT_X, PLOT_Y, draw_grid, value_scale},
        svg::{Scale, Svg},
    },
    sentences::format,
};
use soak_api::{
    spec::soaksearch::{Candidate, Question},
    status::search::{Ratio, RunOutcome, SearchCheck, SearchRun, SoakSearchStatus},
};

const ROW_HEIGHT: f64 = 20.0;
/// Width of the labels of the rows, and of the columns of all runs.
const GRID_WIDTH: (f64, f64) = (190.0, 760.0);
/// Maximum number of labels below the bars of the values.
const MAX_LABELS: usize = 6;

/// Returns the CSS class for the outcome of a run.
pub(super) const fn class(run: &SearchRun) -> &'static str {
    match run.outcome {
        Some(RunOutcome::Succeeded) => "good",
        Some(RunOutcome::Failed) => "bad",
        Some(RunOutcome::Skipped) | None => "other",
    }
}

/// Shortens a value at its start, because images differ at their end.
fn short_label(text: &str, length: usize) -> String {
    soak_api::text::cut_chars(&text.chars().rev().collect::<String>(), length).chars().rev().collect()
}

/// Draws a column for each run, and a row for each tested value or each fault.
pub(super) fn draw_runs(question: Question<'_>, status: &SoakSearchStatus) -> String {
    let has_sets = matches!(question, Question::MinimalFaults(_));
    let rows: BTreeSet<u32> = if has_sets {
        (0..u32::BITS).take(status.injections.len()).map(|bit| 1 << bit).chain([0]).collect()
    } else {
        status.runs.iter().map(|run| run.candidate).collect()
    };
    let (width, bottom) = ((GRID_WIDTH.1 / status.runs.len() as f64).min(28.0), rows.len() as f64 * ROW_HEIGHT);
    let right = GRID_WIDTH.0 + width * status.runs.len() as f64;
    let mut svg = Svg::new(right + 20.0, bottom + ROW_HEIGHT, "Outcome of each run, in order");
    for (index, row) in rows.into_iter().enumerate() {
        let (top, label) = (index as f64 * ROW_HEIGHT, question.describe(row, &status.injections));
        svg.text("label", (GRID_WIDTH.0 - 8.0, top + 14.0), &short_label(&label, 26));
        svg.line("grid", (GRID_WIDTH.0, top + 10.0), (right, top + 10.0));
        let is_in_row = |run: &SearchRun| run.candidate == row || (has_sets && run.candidate & row != 0);
        for (column, run) in status.runs.iter().enumerate().filter(|(_, run)| is_in_row(run)) {
            svg.rect(class(run), (GRID_WIDTH.0 + column as f64 * width, top + 2.0), (width * 0.85, 16.0), &run.name);
        }
    }
    for column in (0..status.runs.len()).step_by(status.runs.len() / 20 + 1) {
        svg.text("tick", (GRID_WIDTH.0 + (column as f64 + 0.42) * width, bottom + 14.0), &(column + 1).to_string());
    }
    svg.finish()
}

/// Returns the captions and the charts that support the answer.
pub(super) fn draw_answer(question: Question<'_>, status: &SoakSearchStatus) -> Vec<(String, String)> {
    let Some(answer) = &status.answer else { return Vec::new() };
    match question {
        Question::FirstBad(it) => vec![draw_probabilities(&it.values, &answer.probabilities)],
        Question::MinimalFaults(_) => Vec::new(),
        Question::Capacity(it) => {
            status.checks.iter().filter_map(|check| draw_over_load(&it.parameter, check, &status.runs)).collect()
        }
        Question::Comparison(_) => answer.ratios.iter().map(|ratio| draw_pairs(ratio, &status.runs)).collect(),
    }
}

fn draw_probabilities(values: &[String], probabilities: &[f64]) -> (String, String) {
    let caption = "Probability of each version to be the first bad one".to_owned();
    let (mut svg, y) = (Svg::new(PLOT_SIZE.0, PLOT_SIZE.1, &caption), Scale::new((0.0, 1.0), PLOT_Y));
    draw_grid(&mut svg, &y, "%");
    let width = (PLOT_X.1 - PLOT_X.0) / values.len() as f64;
    let best = (1..probabilities.len()).max_by(|a, b| probabilities[*a].total_cmp(&probabilities[*b])).unwrap_or(0);
    let step = values.len().div_ceil(MAX_LABELS).max(1);
    for (index, (value, probability)) in values.iter().zip(probabilities).enumerate() {
        // The first entry is not about a version.
        let probability = if index == 0 { 0.0 } else { *probability };
        let (left, top) = (PLOT_X.0 + index as f64 * width, y.at(probability).min(PLOT_Y.0 - 1.0));
        let hint = format!("{value}: {}", format::value(probability, "%"));
        svg.rect(
            if index == best { "bad" } else { "c0" },
            (left + width * 0.1, top),
            (width * 0.8, PLOT_Y.0 - top),
            &hint,
        );
        if index % step == best % step {
            let x = (left + width / 2.0).min(PLOT_X.1 - 20.0);
            svg.text(
                if index == best { "tick strong" } else { "tick" },
                (x, PLOT_SIZE.1 - 8.0),
                &short_label(value, 9),
            );
        }
    }
    (caption, svg.finish())
}

fn draw_over_load(parameter: &str, check: &SearchCheck, runs: &[SearchRun]) -> Option<(String, String)> {
    let points = runs.iter().filter_map(|run| Some((run, f64::from(run.candidate), *run.values.get(&check.name)?)));
    let limits = check.min.into_iter().chain(check.max);
    let values = points.clone().map(|it| it.2).chain(limits.clone());
    let x = Scale::new((0.0, points.clone().map(|it| it.1).reduce(f64::max)? * 1.05), PLOT_X);
    let y = value_scale(values.clone().reduce(f64::min)?, values.reduce(f64::max)?);
    let caption = format!("{} over {parameter}", check.name);
    let mut svg = Svg::new(PLOT_SIZE.0, PLOT_SIZE.1, &caption);
    draw_grid(&mut svg, &y, &check.unit);
    for tick in x.ticks(5) {
        svg.text("tick", (x.at(tick), PLOT_SIZE.1 - 8.0), &format::number(tick));
    }
    for limit in limits {
        svg.line("threshold", (PLOT_X.0, y.at(limit)), (PLOT_X.1, y.at(limit)));
        let label = format!("limit {}", format::value(limit, &check.unit));
        svg.text("halo", (PLOT_X.0 + 4.0, (y.at(limit) - 5.0).max(PLOT_Y.1 + 12.0)), &label);
    }
    for (run, load, value) in points {
        let hint = format!("{load}: {}", format::value(value, &check.unit));
        svg.rect(class(run), (x.at(load) - 4.0, y.at(value) - 4.0), (8.0, 8.0), &hint);
    }
    Some((caption, svg.finish()))
}

/// Draws the change in each pair, with the mean and its confidence interval.
fn draw_pairs(ratio: &Ratio, runs: &[SearchRun]) -> (String, String) {
    let change = |[one, other]: &[SearchRun; 2]| {
        let (old, new) = if one.tests(Candidate::Baseline) { (one, other) } else { (other, one) };
        Some(new.values.get(&ratio.check)? / old.values.get(&ratio.check)? - 1.0).filter(|it| it.is_finite())
    };
    let changes: Vec<f64> = runs.as_chunks().0.iter().filter_map(change).collect();
    let (low, high) = (ratio.low - 1.0, ratio.high - 1.0);
    let all = changes.iter().copied().chain([low, high]);
    let y = Scale::new((all.clone().fold(-0.01, f64::min), all.fold(0.01, f64::max)), PLOT_Y);
    let x = Scale::new((0.5, changes.len() as f64 + 0.5), PLOT_X);
    let caption = format!("Change of {} in each pair, with the mean and its interval", ratio.check);
    let mut svg = Svg::new(PLOT_SIZE.0, PLOT_SIZE.1, &caption);
    svg.rect("band", (PLOT_X.0, y.at(high)), (PLOT_X.1 - PLOT_X.0, (y.at(low) - y.at(high)).max(1.0)), "");
    draw_grid(&mut svg, &y, "%");
    for tick in x.ticks(8).into_iter().filter(|tick| tick.fract() == 0.0) {
        svg.text("tick", (x.at(tick), PLOT_SIZE.1 - 8.0), &format::number(tick));
    }
    for (class, level) in [("threshold", 0.0), ("median", ratio.ratio - 1.0)] {
        svg.line(class, (PLOT_X.0, y.at(level)), (PLOT_X.1, y.at(level)));
    }
    svg.dots("dot few", changes.iter().enumerate().map(|(index, change)| (x.at(index as f64 + 1.0), y.at(*change))));
    (caption, svg.finish())
}
