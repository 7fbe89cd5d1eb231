//! Measures the growth of a check's metric, and names the pod or the series that grows most.

use super::evaluate::Measured;
use soak_analysis::{
    Excuse, Goal, Growth, Memory, Revision, Series, Subject, Verdict, WorstGrowth, growth, worst_growth,
};
use soak_api::{checkpoint::PodUsage, format, records::WORKING_SET};
use soak_plan::{
    monitor::{MAX_PODS, MonitorPlan, RESTARTS, Source, VALUE},
    run::{CheckPlan, MetricSource},
};

/// Returns the growth of a metric. `subjects` are the pods, objects or time series of its monitor, and `all` has the samples of all of them.
pub(super) fn measure(
    check: &CheckPlan,
    monitor: Option<&MonitorPlan>,
    all: &Series,
    subjects: &[PodUsage<Series>],
    goal: Goal,
) -> Option<Measured> {
    let mut measured = measure_subjects(check, monitor.is_some_and(|it| reads_memory(check, it)), all, subjects, goal)?;
    let is_working_set = monitor.is_some_and(|it| matches!(it.source, Source::PodUsage(_)) && reads_memory(check, it));
    if is_working_set && measured.verdict != Some(Verdict::Passed) {
        measured.remark.extend(["; ", WORKING_SET]);
    }
    Some(measured)
}

/// Returns whether a check reads the memory of pods.
fn reads_memory(check: &CheckPlan, monitor: &MonitorPlan) -> bool {
    match &check.metric.source {
        MetricSource::Usage { resource, .. } => resource == "memory",
        _ => monitor.source.has_resources() && monitor.value.is_none(),
    }
}

fn measure_subjects(
    check: &CheckPlan,
    is_memory: bool,
    all: &Series,
    subjects: &[PodUsage<Series>],
    goal: Goal,
) -> Option<Measured> {
    if let MetricSource::Usage { resource, .. } = &check.metric.source {
        return measure_worst(check, subjects, resource, is_memory, ("pod", "pods"), goal);
    }
    let alone = || measure_worst(check, subjects, VALUE, is_memory, ("series", "series"), goal);
    let together = |subject| Some(describe(check, &growth(all, goal)?, subject, None));
    match subjects {
        [] => together(String::new()),
        // The samples of the check have more detail.
        [only] if !only.series.contains_key(RESTARTS) => together(format!(" in series {}", only.pod)),
        _ if subjects.len() < MAX_PODS => alone().or_else(|| together(" in all series together".into())),
        _ => {
            let both = [together(" in all series together".into()), alone()].into_iter().flatten();
            let mut worst = both.max_by_key(|it| it.verdict.map(Verdict::severity))?;
            worst.remark = format!(
                "{}; only {MAX_PODS} series are checked alone, so use max(...) or a more specific selector",
                worst.remark
            );
            Some(worst)
        }
    }
}

/// Returns the growth of the subject with the worst verdict. `nouns` are the singular and the plural for the subjects.
fn measure_worst(
    check: &CheckPlan,
    subjects: &[PodUsage<Series>],
    resource: &str,
    is_memory: bool,
    (noun, plural): (&str, &str),
    goal: Goal,
) -> Option<Measured> {
    let with_samples = subjects.iter().filter_map(|it| {
        #[expect(clippy::cast_precision_loss, reason = "limits are far below 2^53")]
        let memory = is_memory.then(|| Memory { limit: it.memory_limit.map(|limit| limit as f64) });
        Some((&it.pod, Subject { samples: it.series.get(resource)?, restarts: it.series.get(RESTARTS), memory }))
    });
    let (names, series): (Vec<_>, Vec<_>) = with_samples.unzip();
    let WorstGrowth { growth, subject, restarts, samples, unjudged, restless } = worst_growth(&series, goal)?;
    let uptime = match restarts {
        None => String::new(),
        Some(0) => " before its first restart".into(),
        Some(count) => format!(" after restart {count}"),
    };
    let ignored = match unjudged + subjects.len() - series.len() {
        0 => String::new(),
        count => format!(" ({count} of {} {plural} had too few samples or only warmed up)", subjects.len()),
    };
    let mut measured =
        describe(check, &growth, format!(" in {noun} {}{uptime}{ignored}", names[subject]), Some(samples));
    measured.worst = Some(names[subject].clone());
    if let Some(restless) = restless {
        measured.remark = format!("; {noun} {} restarted too often to be checked", names[restless]);
    }
    Some(measured)
}

fn describe(check: &CheckPlan, growth: &Growth, mut subject: String, samples: Option<u64>) -> Measured {
    if let Some(hours) = growth.hours {
        subject = format!("{subject} over the last {}", format::duration(hours * 3_600.0));
    }
    let value = |value: f64| format::value(value, check.unit);
    let remark = match (growth.surge, growth.excuse, growth.verdict) {
        _ if let Some(revision) = growth.revision => match revision {
            Revision::Ended(hours) => {
                format!("; it has been flat for {}, so a decision needs a longer run", format::forecast(hours))
            }
            Revision::Repeats => "; its lowest and highest samples stay the same".into(),
            Revision::RisingFloor(slope) => format!("; its lowest samples rise steadily by {} per hour", value(slope)),
            Revision::Young => "; a pod can warm up for 5 min, so a decision needs a longer run".into(),
            Revision::AtLimit(limit) => {
                format!("; it has grown to its limit of {}, which hides further growth", value(limit))
            }
        },
        _ if let Some(outlier) = growth.outlier => {
            format!("; a growth would rest on at most three samples, such as {}, which prove nothing", value(outlier))
        }
        (Some(surge), ..) => format!("; the last samples reach {}, which can be the start of a leak", value(surge)),
        (_, Some(Excuse::Step(size)), _) => format!("; a single step of {} doesn't count", value(size)),
        (_, Some(Excuse::Negligible), Verdict::Passed) => "; the difference adds up to less than 1 %".into(),
        (_, Some(Excuse::WarmUp), Verdict::Passed) => "; the growth slows down, so it counts as a warm-up".into(),
        (_, Some(Excuse::WarmUp), _) => "; the growth can be a warm-up, so a decision needs a longer run".into(),
        (_, Some(Excuse::EarlierPeak), Verdict::Inconclusive) => "; the samples only return to an earlier level".into(),
        (.., Verdict::Inconclusive) => "; the samples vary too much, so a decision needs a longer run".into(),
        _ => String::new(),
    };
    Measured { verdict: Some(growth.verdict), subject, remark, samples, ..growth.per_hour.into() }
}
