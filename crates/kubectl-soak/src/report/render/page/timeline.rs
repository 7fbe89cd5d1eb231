//! Data of the timeline, which `timeline.js` draws. Times are milliseconds since the start of the run.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use serde::Serialize;

use super::plots;
use crate::report::{
    analyze::{fault_periods, whole_run},
    document::Report,
    records::{self, RunRecords},
    render::charts::phases::{COLORS, section_title},
    sentences::{drifts, format},
};
use soak_api::checkpoint::RunPhase;
use soak_api::{
    MetricName,
    checkpoint::{Outcome, SectionKind, StepState},
    records::{AlertRecord, BucketRecord, CycleRecord, Figures, LoadRecord, MonitorRecord, Period, PointRecord},
    spec::criteria::Statistic,
    text,
    unit::{Dimension, Unit},
};
use soak_plan::monitor::{MAX_PODS, RESTARTS};

/// Maximum number of marks in a lane. The latest ones are kept.
const MAX_MARKS: usize = 50_000;
/// Maximum number of panels, and of points of a line. Only forged records have more.
const MAX_PANELS: usize = 32;
const MAX_POINTS: usize = 1_000;
/// Default alerts that say that a container has restarted.
const RESTART_ALERTS: [&str; 3] = ["OOMKilled", "CrashLoop", "Restarted"];

#[derive(Serialize)]
struct Timeline {
    /// Start in milliseconds since 1970.
    start: i64,
    length: i64,
    lanes: Vec<Lane>,
    panels: Vec<Panel>,
}

#[derive(Serialize)]
struct Lane {
    name: &'static str,
    marks: Vec<Mark>,
}

/// Start, end, color and description of a period.
#[derive(Serialize, PartialEq, Eq, PartialOrd, Ord)]
struct Mark(i64, i64, String, String);

#[derive(Serialize)]
struct Panel {
    title: String,
    /// `seconds`, `bytes`, `share` or `number`.
    unit: &'static str,
    /// `lines`, `area`, or `log` for lines on a logarithmic axis.
    style: &'static str,
    lines: Vec<Line>,
}

#[derive(Serialize)]
struct Line {
    name: String,
    color: String,
    /// Times with their values. A point without a value is a gap.
    points: Vec<(i64, Option<f64>)>,
}

/// Converts times to those of the timeline.
#[derive(Clone, Copy)]
struct Origin(i64);

/// Returns the timeline as JSON that can be part of a script element, or `None` if the run has no times.
pub(super) fn to_json(report: &Report, run: &RunRecords, phases: &[&str]) -> serde_json::Result<Option<String>> {
    let Some(start) = run.sections().map(|it| it.started_at).chain(report.started_at).min() else { return Ok(None) };
    let origin = Origin(start.timestamp_millis());
    let (mut lanes, mut panels) = (origin.lanes(report, run, phases), origin.panels(report, run));
    for Lane { marks, .. } in &mut lanes {
        marks.sort();
        marks.dedup();
        marks.drain(..marks.len().saturating_sub(MAX_MARKS));
    }
    lanes.retain(|lane| !lane.marks.is_empty());
    panels.retain(|panel| panel.lines.iter().any(|line| line.points.len() > 1));
    panels.truncate(MAX_PANELS);
    let points = panels.iter().flat_map(|panel| &panel.lines).flat_map(|line| &line.points).map(|point| point.0);
    let ends = lanes.iter().flat_map(|lane| &lane.marks).map(|mark| mark.1);
    let Some(length) =
        report.finished_at.map(|at| origin.at(at)).or_else(|| ends.chain(points).max()).filter(|_| !lanes.is_empty())
    else {
        return Ok(None);
    };
    let timeline = Timeline { start: origin.0, length: length.max(1_000), lanes, panels };
    Ok(Some(serde_json::to_string(&timeline)?.replace('<', "\\u003c")))
}

const fn color(outcome: Outcome, if_succeeded: &str) -> &str {
    match outcome {
        Outcome::Succeeded => if_succeeded,
        Outcome::Failed => "bad",
        Outcome::Inconclusive => "unknown",
    }
}

impl Origin {
    const fn at(self, time: DateTime<Utc>) -> i64 {
        time.timestamp_millis() - self.0
    }

    fn mark(self, from: DateTime<Utc>, to: Option<DateTime<Utc>>, color: &str, description: &str) -> Mark {
        Mark(
            self.at(from),
            self.at(to.unwrap_or(from).max(from)),
            color.to_owned(),
            text::cut(&text::without_colors(description), 160),
        )
    }

    fn lanes(self, report: &Report, run: &RunRecords, names: &[&str]) -> Vec<Lane> {
        let [mut cycles, mut phases, mut faults, mut alerts, mut pods] = [const { Vec::new() }; 5];
        let has_failed_check = report.checks.iter().any(|check| check.status.outcome == Outcome::Failed);
        for section in run.sections() {
            let reason = section.failure.as_ref().map_or_default(|it| format!(": {}", it.message));
            let title = section_title(section);
            // A check judges the whole run, so a green cycle would contradict it.
            let (own, description) = if section.outcome == Outcome::Succeeded && has_failed_check {
                ("other", format!("{title}: its steps succeeded, but a check of the run failed"))
            } else if section.outcome == Outcome::Succeeded
                && run.test_plan().is_some()
                && report.verdict.phase != RunPhase::Succeeded
            {
                ("other", format!("{title}: its steps ended, but the test didn't succeed"))
            } else {
                let own = if section.section == SectionKind::Cycle { "good" } else { "other" };
                (own, format!("{title} {}{reason}", section.outcome.as_str().to_lowercase()))
            };
            cycles.push(self.mark(section.started_at, section.finished_at, color(section.outcome, own), &description));
            let shown =
                if section.section == SectionKind::Cycle && names.len() > 1 { &section.phases[..] } else { &[] };
            for phase in shown
                .iter()
                .filter(|phase| !phase.steps.iter().all(|it| it.state == StepState::Skipped) || phase.steps.is_empty())
            {
                let own = format!("c{}", names.iter().position(|name| *name == phase.name).unwrap_or(0) % COLORS);
                phases.push(self.mark(phase.started_at, phase.finished_at, color(phase.outcome, &own), &phase.name));
            }
            faults.extend(
                fault_periods::faults(section)
                    .map(|fault| self.mark(fault.from, Some(fault.to), "inject", &fault.name)),
            );
        }
        for (period, description) in deleted_periods(run) {
            let Period { from, until, failed, inconclusive, faults: injected, .. } = period;
            let own = if failed > 0 {
                "bad-faded"
            } else if inconclusive > 0 {
                "unknown-faded"
            } else {
                "good-faded"
            };
            cycles.push(self.mark(from, Some(until), own, &description));
            let description = format::counted(injected.into(), "fault") + " in this period";
            faults.extend((injected > 0).then(|| self.mark(from, Some(until), "inject-faded", &description)));
        }
        let end = report.finished_at.or(run.sections().filter_map(|it| it.finished_at).max());
        for alert in all_alerts(report, run) {
            let description = format!("{} {} {}", alert.alert, alert.subject, alert.cause);
            if RESTART_ALERTS.contains(&alert.alert.as_str()) {
                pods.push(self.mark(alert.since, None, "bad", &format!("{} {}", alert.alert, alert.subject)));
            } else {
                alerts.push(self.mark(alert.fired_at, alert.resolved_at.or(end), "unknown", &description));
            }
        }
        pods.extend(self.pod_marks(run, pods.is_empty()));
        let checks = report.checks.iter().flat_map(|check| {
            let description = format!("{}: failed in this period", check.status.name);
            check
                .evidence
                .periods
                .iter()
                .take(MAX_POINTS)
                .map(move |it| self.mark(it.from, Some(it.until), "bad", &description))
        });
        let collections = run.sections().flat_map(|it| &it.monitors).flat_map(|it| &it.collections).map(|it| {
            let end = it.at.checked_add_signed(chrono::TimeDelta::milliseconds(it.milliseconds.into()));
            self.mark(it.at, end, "other", &format!("forced collection in {}: {} ms", it.pod, it.milliseconds))
        });
        let monitors = run.sections().flat_map(|it| &it.monitors).collect::<Vec<_>>();
        let profiles = monitors.iter().flat_map(|it| &it.profilings).map(|it| {
            let end = it.at.checked_add_signed(chrono::TimeDelta::milliseconds(it.milliseconds.into()));
            self.mark(it.at, end, "other", &format!("CPU profile of {}", it.pod))
        });
        let starvations = monitors.iter().flat_map(|it| &it.starvations);
        let starvations =
            starvations.map(|it| self.mark(it.from, Some(it.until), "unknown", &format!("{} lacks CPU", it.pod)));
        let lanes = [
            ("checks", checks.collect()),
            ("cycles", cycles),
            ("phases", phases),
            ("faults", faults),
            ("alerts", alerts),
            ("restarts", pods),
            ("starved", starvations.collect()),
            ("forced GC", collections.collect()),
            ("profiles", profiles.collect()),
        ];
        lanes.into_iter().map(|(name, marks)| Lane { name, marks }).collect()
    }

    /// Returns the creations of pods, and optionally the restarts that the samples of their usage show.
    fn pod_marks(self, run: &RunRecords, with_restarts: bool) -> Vec<Mark> {
        let whole_run = run.summary.iter().flat_map(|summary| &summary.monitors).flat_map(|monitor| &monitor.pods);
        let pods =
            whole_run.clone().chain(run.sections().flat_map(|it| &it.monitors).flat_map(|monitor| &monitor.pods));
        let created = pods.filter_map(|pod| Some((pod.created_at.filter(|at| self.at(*at) >= 0)?, &pod.pod)));
        let mut marks: Vec<Mark> =
            created.map(|(at, pod)| self.mark(at, None, "other", &format!("new pod {pod}"))).collect();
        for (pod, series) in
            whole_run.filter(|_| with_restarts).filter_map(|pod| Some((&pod.pod, pod.series.get(RESTARTS)?)))
        {
            let mut known = series.buckets.first().map_or(0.0, |bucket| bucket.min);
            for bucket in series.buckets.iter().filter(|bucket| std::mem::replace(&mut known, bucket.max) < bucket.max)
            {
                let from = bucket.start.saturating_sub(self.0);
                marks.push(Mark(
                    from,
                    from.saturating_add_unsigned(series.width_milliseconds),
                    "bad".into(),
                    format!("{pod} restarted"),
                ));
            }
        }
        marks
    }

    /// Returns the panels. Series that grow come first.
    fn panels(self, report: &Report, run: &RunRecords) -> Vec<Panel> {
        let leaks = plots::monitor_series(report, run).filter(|(monitor, _)| plots::is_unjudged_leak(report, monitor));
        let leaks = leaks.map(|(monitor, series)| {
            let unit = Unit::from_symbol(&monitor.unit);
            let line = self.samples(&monitor.series, 0, &series.buckets, series.width_milliseconds, |it| {
                unit.to_base(it.mean.into())
            });
            let unit = match unit.dimension() {
                Dimension::Time => "seconds",
                Dimension::Size => "bytes",
                Dimension::Share => "share",
                Dimension::Number => "number",
            };
            Panel { title: format!("{} {}", monitor.monitor, monitor.series), unit, style: "lines", lines: vec![line] }
        });
        let is_leaking = |monitor: &&MonitorRecord| {
            let metric = MetricName::resource(&monitor.name, "memory");
            let mut usage = report.usage.iter().filter(|it| it.monitor == monitor.name && it.resource == "memory");
            report.has_failed(metric, Statistic::GrowthPerHour)
                || !report.allows(metric, Statistic::GrowthPerHour) && usage.any(|it| drifts::growth(it).is_some())
        };
        let usage = run.summary.iter().flat_map(|summary| &summary.monitors).filter(|monitor| !monitor.pods.is_empty());
        let (leaking, steady): (Vec<_>, Vec<_>) = usage.partition(is_leaking);
        let [leaking, steady] =
            [leaking, steady].map(|monitors| monitors.into_iter().map(|monitor| self.memory(monitor)));
        let loads = records::summarized(run).flat_map(|load| self.load(load, report.loads.len() > 1));
        leaking.chain(leaks.take(4)).chain(loads).chain(steady).collect()
    }

    fn samples(
        self,
        name: &str,
        color: usize,
        buckets: &[BucketRecord],
        width: u64,
        value: impl Fn(&BucketRecord) -> f64,
    ) -> Line {
        let point = |bucket: &BucketRecord| {
            (bucket.start.saturating_sub(self.0).saturating_add_unsigned(width / 2), Some(value(bucket)))
        };
        Line {
            name: name.to_owned(),
            color: format!("p{}", color % COLORS),
            points: buckets.iter().take(MAX_POINTS).map(point).collect(),
        }
    }

    fn memory(self, monitor: &MonitorRecord) -> Panel {
        let pods = monitor.pods.iter().take(MAX_PODS).filter_map(|pod| Some((&pod.pod, pod.series.get("memory")?)));
        let line = |(index, (pod, series)): (usize, (&String, &soak_api::records::SeriesRecord))| {
            self.samples(pod, index, &series.buckets, series.width_milliseconds, |it| it.mean.into())
        };
        let mut lines: Vec<Line> = pods.enumerate().map(line).collect();
        // The summary keeps only some of the pods of a long run.
        if monitor.pods.len() >= MAX_PODS {
            let all = self.samples("largest pod", 0, &monitor.buckets, monitor.width_milliseconds, |it| it.max.into());
            lines.push(Line { color: "other".into(), ..all });
        }
        Panel { title: format!("Memory ({})", monitor.name), unit: "bytes", style: "lines", lines }
    }

    #[expect(clippy::cast_possible_truncation, reason = "the conversion saturates")]
    fn load(self, load: &LoadRecord, has_others: bool) -> [Panel; 3] {
        let length = |point: &PointRecord| (point.seconds.clamp(0.0, 1e9) * 1e3) as i64;
        let line = |name: &str, color: &str, value: &dyn Fn(&Figures, f64) -> Option<f64>| {
            let (mut points, mut end) = (Vec::new(), i64::MAX);
            for point in load.timeline.iter().take(MAX_POINTS) {
                let from = self.at(point.from);
                // The line has a gap while no load was sent.
                points.extend((from.saturating_sub(end) > length(point).max(1_000)).then_some((end, None)));
                points.push((from + length(point) / 2, value(&point.figures, point.seconds)));
                end = from + length(point);
            }
            Line { name: name.to_owned(), color: color.to_owned(), points }
        };
        let panel = |title: &str, unit, style, lines| Panel {
            title: if has_others { format!("{title} ({})", load.name) } else { title.to_owned() },
            unit,
            style,
            lines,
        };
        let latencies =
            vec![line("P99", "unknown", &|it, _| it.p99_seconds), line("median", "accent", &|it, _| it.p50_seconds)];
        [
            panel(
                "Requests per second",
                "number",
                "lines",
                vec![line("", "accent", &|it, seconds| it.rate(seconds).filter(|_| seconds >= 0.5))],
            ),
            panel("Failed requests", "share", "area", vec![line("", "bad", &|it, _| it.failure_rate())]),
            panel("Latency", "seconds", "log", latencies),
        ]
    }
}

/// Returns the periods of which not all cycles have a record, each with its description.
fn deleted_periods(run: &RunRecords) -> Vec<(Period, String)> {
    let (history, mut first, mut found) = (whole_run::history(run), 1_u32, Vec::new());
    for period in history.periods.iter().filter(|_| history.cycles() > run.cycles.len() as u64) {
        let last = first.saturating_add(period.cycles.saturating_sub(1));
        let stored = |number: u32| run.cycles.partition_point(|cycle: &CycleRecord| cycle.cycle <= number);
        if stored(last) - stored(first - 1) < period.cycles as usize {
            found.push((*period, format!("cycles {first} to {last}: {} failed; records were deleted", period.failed)));
        }
        first = last.saturating_add(1);
    }
    found
}

/// Returns each alert once. The summary has only the latest ones, and the records have those that were still firing without their end.
fn all_alerts<'a>(report: &'a Report, run: &'a RunRecords) -> Vec<&'a AlertRecord> {
    let mut all: Vec<&AlertRecord> = run.sections().flat_map(|it| &it.alerts).chain(&report.alerts).collect();
    let mut seen = BTreeSet::new();
    all.reverse();
    all.retain(|it| seen.insert((&it.monitor, &it.alert, &it.subject, it.fired_at)));
    all
}
