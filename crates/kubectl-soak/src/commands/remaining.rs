//! Estimate of the time until the last cycle of a run ends.

use chrono::{DateTime, Utc};

use crate::report::sentences::format;
use soak_analysis::Sketch;
use soak_api::{MetricName, RunState, SoakRunSpec, checkpoint::SectionKind};

/// Returns a phrase such as `about 5 min`, or `None` if nothing shows how long the run continues.
pub(super) fn describe(spec: &SoakRunSpec, status: &RunState, now: DateTime<Utc>) -> Option<String> {
    if status.phase.is_final() || status.suspended_at.is_some() || status.termination.is_some() {
        return None;
    }
    let by_time = spec.duration.zip(status.started_at);
    let by_time = by_time.map(|(duration, started)| duration.as_std().as_secs_f64() - (now - started).as_seconds_f64());
    // The cycles so far don't show in which of the others a phase with a condition runs.
    let cycles_differ = spec.phases.iter().any(|phase| phase.when.is_some());
    let cycle = if cycles_differ { unconditional_seconds(spec, status) } else { mean_cycle_seconds(status) };
    let by_cycles = cycle.and_then(|seconds| remaining_cycle_seconds(spec, status, seconds, now));
    let seconds = by_time.into_iter().chain(by_cycles).reduce(f64::min)?.max(0.0).round();
    if !cycles_differ || by_cycles.is_none() {
        return Some(format!("about {}", format::duration(seconds)));
    }
    (seconds > 0.0).then(|| format!("at least {}", format::duration(seconds)))
}

#[expect(clippy::cast_precision_loss, reason = "the status has at most ten cycles, each shorter than a year")]
fn mean_cycle_seconds(status: &RunState) -> Option<f64> {
    let recent = &status.recent_cycles;
    let milliseconds: i64 = recent.iter().map(|cycle| cycle.duration_milliseconds).sum();
    (!recent.is_empty()).then(|| milliseconds as f64 / 1_000.0 / recent.len() as f64)
}

/// Returns the shortest time that the phases of every cycle have taken.
fn unconditional_seconds(spec: &SoakRunSpec, status: &RunState) -> Option<f64> {
    let shortest = |phase: &str| {
        let metric = status.metrics.iter().find(|it| MetricName::parse(&it.name) == MetricName::Phase(phase))?;
        metric.sketch.parse::<Sketch>().ok()?.min()
    };
    let phases = spec.phases.iter().filter(|phase| phase.when.is_none());
    phases.filter_map(|phase| shortest(&phase.name)).reduce(|sum, seconds| sum + seconds)
}

fn remaining_cycle_seconds(spec: &SoakRunSpec, status: &RunState, cycle: f64, now: DateTime<Utc>) -> Option<f64> {
    let cycles = spec.cycles?.saturating_sub(status.cycles.completed);
    let pause = spec.cooldown.map_or(0.0, |pause| pause.as_std().as_secs_f64());
    let current = status.current_section.as_ref().filter(|section| section.section == SectionKind::Cycle);
    let elapsed = current.map_or(0.0, |section| (now - section.started_at).as_seconds_f64().min(cycle));
    Some(f64::from(cycles) * (cycle + pause) - elapsed)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use soak_api::checkpoint::{CycleCounts, Metric};

    #[test]
    fn phase_of_first_cycle_does_not_count_for_later_ones() {
        let steps = json!([{"name": "wait", "sleep": {"duration": "1s"}}]);
        let phases =
            json!([{"name": "serve", "when": "cycle.number == 1", "steps": steps}, {"name": "faults", "steps": steps}]);
        let spec =
            serde_json::from_value(json!({"serviceAccountName": "soak", "cycles": 4, "phases": phases})).unwrap();
        let metric = |name: &str, seconds| Metric {
            name: name.into(),
            sketch: Sketch::of(seconds).to_string(),
            series: String::new(),
        };
        let after = |completed| RunState {
            cycles: CycleCounts { completed, ..CycleCounts::default() },
            metrics: vec![metric("cycle", 375.0), metric("phases.serve", 255.0), metric("phases.faults", 120.0)],
            ..RunState::default()
        };
        assert_eq!(describe(&spec, &after(1), DateTime::UNIX_EPOCH).as_deref(), Some("at least 6 min"));
        assert_eq!(describe(&spec, &after(4), DateTime::UNIX_EPOCH), None);
    }
}
