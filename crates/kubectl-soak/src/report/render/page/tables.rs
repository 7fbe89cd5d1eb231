//! Rows of the tables of the page.

use std::collections::BTreeMap;

use minijinja::{Value, context, value::Serde};

use super::MAX_GROUPS;
use crate::report::{
    document::{ChangeVerdict, ComparisonReport, Estimate, FailureGroup, LoadReport, MetricReport, Report},
    records::RunRecords,
    render::{link, table},
    sentences::{
        comparison, drifts,
        format::{self, NONE},
        unresolved_alert,
    },
};
use soak_api::{
    records::{AlertRecord, ObjectState, SnapshotTrigger},
    spec::monitor::Severity,
    text,
};

/// Maximum number of alerts in the table. `summary.json` contains all alerts.
const MAX_ALERTS: usize = 100;
/// Maximum number of objects in the table of snapshots, and of changes of each one.
const MAX_OBJECTS: (usize, usize) = (100, 12);

/// Returns the variables of the template for all tables.
pub(super) fn all(report: &Report, run: &RunRecords) -> Value {
    let (compared, not_compared) = report.baseline.as_ref().map(|it| comparison::split_comparison(&it.metrics)).unzip();
    context! {
        operations => Value::from(Serde(table::operation_table(report))),
        faults => Value::from(Serde(table::fault_table(report, run.test_plan().is_some()))),
        loads => report.loads.iter().map(load_section).collect::<Vec<_>>(),
        alerts => alert_rows(report),
        snapshots => snapshot_rows(run),
        metrics => report.shown_metrics().map(metric_row).collect::<Vec<_>>(),
        has_drifts => report.shown_metrics().any(|metric| drifts::drift(metric) != NONE),
        comparison => compared.map(|rows| rows.into_iter().map(comparison_row).collect::<Vec<_>>()),
        not_compared => not_compared.flatten(),
        success_p => report.baseline.as_ref().and_then(|it| it.success_p_value).map(format::p_value),
        inconclusive => report.inconclusive_failures.iter().take(MAX_GROUPS).map(failure_row).collect::<Vec<_>>(),
        tolerated => report.tolerated_failures.iter().take(MAX_GROUPS).map(failure_row).collect::<Vec<_>>(),
        steps => report.steps.iter().map(|step| context! {
            phase => &step.phase, step => &step.step, ended => step.ended, failed => step.failed, retried => step.retried,
            share => step.share.map(|share| format_share(&share)),
        }).collect::<Vec<_>>(),
    }
}

fn load_section(LoadReport { results, .. }: &LoadReport) -> Value {
    let achieved = results.total.figures.rate(results.seconds);
    let is_built_in = !results.generator.is_script();
    // A script decides how many requests an iteration sends.
    let requested = if is_built_in && results.share > 0.0 { achieved.map(|rate| rate / results.share) } else { None };
    context! {
        name => &results.name,
        generator => results.generator.to_string(),
        is_built_in,
        workers => results.workers,
        share => format::value(results.share, "%"),
        achieved => achieved.map(format::number),
        requested => requested.map(format::number),
        last_error => results.last_error.clone(),
        table => Value::from(Serde(table::load_table(results))),
    }
}

/// Returns each object of the first and the last snapshot, with its changes.
fn snapshot_rows(run: &RunRecords) -> Vec<Value> {
    let mut objects: BTreeMap<_, [Option<&ObjectState>; 2]> = BTreeMap::new();
    let snapshots = || run.summary.iter().flat_map(|summary| &summary.snapshots);
    for snapshot in snapshots() {
        for it in &snapshot.objects {
            let is_last = snapshot.trigger == SnapshotTrigger::End;
            objects.entry((&it.kind, &it.namespace, &it.name)).or_default()[usize::from(is_last)] = Some(it);
        }
    }
    let row = |((kind, namespace, name), states): ((&String, &String, &String), [Option<&ObjectState>; 2])| {
        let changes = match states {
            [Some(first), Some(last)] => changes(first, last),
            [None, _] => vec!["only in the last snapshot".to_owned()],
            [_, None] => vec!["only in the first snapshot".to_owned()],
        };
        context! { kind, namespace, name, changes }
    };
    objects.into_iter().take(MAX_OBJECTS.0).map(row).collect()
}

fn changes(first: &ObjectState, last: &ObjectState) -> Vec<String> {
    let [first, last] = [first, last].map(|state| {
        let mut fields =
            BTreeMap::from([("UID".to_owned(), state.uid.clone()), ("images".to_owned(), state.images.join(", "))]);
        fields.extend(state.generation.map(|generation| ("generation".to_owned(), generation.to_string())));
        state.status.iter().for_each(|status| flatten("status", status, &mut fields));
        fields
    });
    let names = first.keys().chain(last.keys().filter(|name| !first.contains_key(*name)));
    let changed = names.filter(|name| first.get(*name) != last.get(*name)).map(|name| {
        let [before, after] =
            [&first, &last].map(|fields| fields.get(name).map_or_else(|| "–".to_owned(), |it| text::cut(it, 120)));
        format!("{name}: {before} → {after}")
    });
    changed.take(MAX_OBJECTS.1).collect()
}

/// Adds the values of a status by their paths. Of a condition, only its status counts, because its times always change.
fn flatten(path: &str, value: &serde_json::Value, fields: &mut BTreeMap<String, String>) {
    match value {
        serde_json::Value::Object(inner) => {
            inner.iter().for_each(|(name, it)| flatten(&format!("{path}.{name}"), it, fields));
        }
        serde_json::Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                match item["type"].as_str().zip(item.get("status")) {
                    Some((condition, status)) => flatten(&format!("{path}.{condition}"), status, fields),
                    None => flatten(&format!("{path}[{index}]"), item, fields),
                }
            }
        }
        other => _ = fields.insert(path.to_owned(), other.as_str().map_or_else(|| other.to_string(), str::to_owned)),
    }
}

/// Returns the rows of the alert table, newest first.
fn alert_rows(report: &Report) -> Vec<Value> {
    report.alerts.iter().rev().take(MAX_ALERTS).map(|alert| alert_row(report, alert)).collect()
}

fn alert_row(report: &Report, alert: &AlertRecord) -> Value {
    let lasted = alert.resolved_at.map_or_else(
        || unresolved_alert(report).to_owned(),
        |end| format::duration((end - alert.fired_at).as_seconds_f64().max(0.0)),
    );
    context! {
        alert => &alert.alert,
        monitor => &alert.monitor,
        subject => &alert.subject,
        severity => format!("{:?}", alert.severity).to_lowercase(),
        class => match alert.severity {
            Severity::Critical => "bad",
            Severity::Warning => "warning",
            Severity::Info => "",
        },
        fired_at => alert.fired_at.format("%Y-%m-%d %H:%M:%S UTC").to_string(),
        lasted => lasted,
        cause => &alert.cause,
    }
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
        drift => drifts::drift(metric),
    }
}

fn comparison_row(row: &ComparisonReport) -> Value {
    let value = |value: Option<f64>| value.map(|value| format::value(value, &row.unit));
    let class = match row.verdict {
        ChangeVerdict::Higher if comparison::is_duration(row) => "bad",
        ChangeVerdict::Lower if comparison::is_duration(row) => "good",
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
        verdict => comparison::change(row),
        outlier => value(if row.verdict == ChangeVerdict::Unclear { row.outlier } else { None }),
        tail => comparison::is_tail(row),
        class => class,
    }
}

pub(super) fn failure_row(group: &FailureGroup) -> Value {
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
    let (copied, others): (Vec<_>, Vec<_>) = group.artifacts.iter().partition(|it| group.copied_artifacts.contains(it));
    facts.extend(others.into_iter().map(|path| ("artifact", path.clone())));
    context! {
        section => format!("{:?}", group.section).to_lowercase(),
        location => location.join(" / "),
        reason => &group.reason,
        injection => &group.injection,
        message => &group.message,
        count => group.count,
        cycles => newest.join(", "),
        more => more,
        facts => facts,
        links => copied.into_iter().map(|path| link::link(path).to_vec()).collect::<Vec<_>>(),
        log => &group.log,
        reproduce => &group.reproduce,
    }
}

fn format_share(share: &Estimate) -> String {
    let ends = share.low.zip(share.high);
    let ends = ends.map(|(low, high)| format!(" ({} to {})", format::percent(low), format::percent(high)));
    format!("{}{}", format::percent(share.value), ends.unwrap_or_default())
}
