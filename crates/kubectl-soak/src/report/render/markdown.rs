//! `report.md`: summary for pull requests and `$GITHUB_STEP_SUMMARY`.

use std::fmt::Write;

use super::{
    link,
    table::{self, Row, Table},
};
use crate::report::{
    document::{ComparisonReport, FailureGroup, MetricReport, Report},
    records::RunRecords,
    sentences::{comparison, dependencies, drifts, format, notes::notes, test_result, unresolved_alert, verdict_name},
};
use soak_api::{
    checkpoint::{CheckStatus, RunPhase},
    findings::Finding,
};
use soak_findings::{dependencies::TITLES, parts::Part, words::sentence};

/// Maximum number of rows in a table.
const MAX_ROWS: usize = 25;
/// Maximum number of findings, and of gaps.
const MAX_FINDINGS: usize = 5;
/// The table of a release has room for all its operations.
const MAX_OPERATIONS: usize = 40;

/// Returns the report. GitHub accepts at most 1 MiB. The limited tables keep the report below 64 KiB.
pub(super) fn render(report: &Report, run: &RunRecords) -> String {
    let mut out = String::new();
    let sign = match report.verdict.phase {
        _ if report.no_verdict => "⚠️",
        RunPhase::Succeeded => "✅",
        RunPhase::Failed => "❌",
        RunPhase::Inconclusive => "❔",
        RunPhase::Aborted => "⏹️",
        _ => "⏳",
    };
    let (word, test) = (verdict_name(report), test_result(report, run));
    let (name, result) = match &test {
        Some(test) => (format!("{} in {}", test.workload, report.run.namespace), sentence(&test.tally)),
        None => (format!("{}/{}", report.run.namespace, report.run.name), report.cause.clone()),
    };
    add_line(
        &mut out,
        format_args!(
            "## {sign} {word}: {}

**{}**
",
            escape(&name),
            escape(&result)
        ),
    );
    if let Some(test) = &test {
        add_line(
            &mut out,
            format_args!(
                "| | part | result |
| --- | --- | --- |"
            ),
        );
        for Part { name, mark, result } in &test.parts {
            add_line(&mut out, format_args!("| {} | {} | {} |", mark.as_str(), escape(name), escape(result)));
        }
        add_line(&mut out, format_args!(""));
    }
    add_dependencies(&mut out, run);
    if let Some(search) = report.search() {
        add_line(&mut out, format_args!("To find the first bad value: `{}`\n", escape_code(search)));
    }
    add_findings(&mut out, "Findings", report.findings.iter().filter(|it| !it.kind.is_gap()));
    add_findings(&mut out, "Warnings", report.warnings.iter());
    add_findings(&mut out, "Not tested", report.findings.iter().filter(|it| it.kind.is_gap()));
    add_table(&mut out, "operation", &table::operation_table(report), MAX_OPERATIONS);
    if test.is_some() {
        add_line(
            &mut out,
            format_args!("\n<details><summary>Details of the run {}</summary>\n", escape(&report.run.name)),
        );
    }
    for note in notes(report, run) {
        add_line(&mut out, format_args!("- {}", escape(&note)));
    }
    add_checks(&mut out, report);
    add_table(&mut out, "fault", &table::fault_table(report, test.is_some()), MAX_ROWS);
    add_counts(&mut out, report);
    add_loads(&mut out, report);
    add_comparison(&mut out, report);
    add_failures(&mut out, "Failures", &report.failures);
    add_failures(&mut out, "Causes of inconclusive outcomes", &report.inconclusive_failures);
    add_failures(
        &mut out,
        "Tolerated failures (successful retry, replaced pod or continueOnFailure)",
        &report.tolerated_failures,
    );
    add_alerts(&mut out, report);
    add_metrics(&mut out, report);
    add_line(
        &mut out,
        format_args!("\n`{}` {}\n", escape_code(&report.verdict.reason), escape(&report.verdict.message)),
    );
    add_line(&mut out, format_args!("{}", escape(&report.summary)));
    add_environment(&mut out, report);
    if test.is_some() {
        add_line(&mut out, format_args!("\n</details>"));
    }
    out
}

fn add_line(out: &mut String, text: std::fmt::Arguments<'_>) {
    // Writing to a string can't fail.
    let _ = writeln!(out, "{text}");
}

fn add_dependencies(out: &mut String, run: &RunRecords) {
    let rows = dependencies(run);
    if rows.is_empty() {
        return;
    }
    add_line(out, format_args!("| {} |\n| --- | --- | --- | --- | --- |", TITLES.join(" | ")));
    for row in rows.iter().take(MAX_ROWS) {
        add_line(out, format_args!("| {} |", row.each_ref().map(|cell| escape(cell)).join(" | ")));
    }
    add_line(out, format_args!(""));
}

fn add_findings<'a>(out: &mut String, title: &str, all: impl Iterator<Item = &'a Finding>) {
    let all: Vec<&Finding> = all.collect();
    if all.is_empty() {
        return;
    }
    add_line(out, format_args!("### {title}\n"));
    for Finding { id, kind, message, details, fix, skip, repeat, .. } in all.iter().take(MAX_FINDINGS) {
        add_line(out, format_args!("1. {} `{}`", escape(&sentence(message)), escape_code(id)));
        let advice = [format!("Fix: {fix}")].into_iter().chain(skip.iter().map(|skip| format!("Allow: {skip}")));
        for line in details.iter().take(2).map(|detail| sentence(detail)).chain(advice) {
            add_line(out, format_args!("   - {}", escape(&line)));
        }
        if let Some(command) = repeat {
            add_line(out, format_args!("   - Repeat: `{}`", escape_code(command)));
        }
        if let Some(command) = soak_findings::words::explain_command(*kind) {
            add_line(out, format_args!("   - More: `{command}`"));
        }
    }
    add_hidden_rows(out, all.len(), MAX_FINDINGS);
    add_line(out, format_args!(""));
}

fn add_checks(out: &mut String, report: &Report) {
    if !report.checks.is_empty() {
        add_line(out, format_args!("\n| check | outcome | result |\n| --- | --- | --- |"));
    }
    for CheckStatus { name, outcome, message } in report.checks.iter().map(|check| &check.status) {
        add_line(out, format_args!("| {} | {} | {} |", escape(name), outcome.as_str(), escape(message)));
    }
}

/// Adds a table unless it is empty. `title` is the heading of the names.
fn add_table(out: &mut String, title: &str, Table { columns, rows }: &Table, limit: usize) {
    if !rows.is_empty() {
        add_line(
            out,
            format_args!("\n| {title} | {} |\n| --- {}|", columns.join(" | "), "| ---: ".repeat(columns.len())),
        );
    }
    for Row { name, cells } in rows.iter().take(limit) {
        let cells: Vec<String> = cells.iter().map(|cell| escape(cell)).collect();
        add_line(out, format_args!("| {} | {} |", escape(name), cells.join(" | ")));
    }
    add_hidden_rows(out, rows.len(), limit);
}

fn add_counts(out: &mut String, report: &Report) {
    let counts = &report.cycles;
    let duration = report.seconds.map_or_else(|| "–".to_owned(), format::duration);
    add_line(
        out,
        format_args!(
            "\n| cycles | succeeded | failed | inconclusive | duration |\n| ---: | ---: | ---: | ---: | ---: |"
        ),
    );
    add_line(
        out,
        format_args!(
            "| {} | {} | {} | {} | {duration} |",
            counts.completed, counts.succeeded, counts.failed, counts.inconclusive
        ),
    );
    if usize::try_from(counts.completed).is_ok_and(|completed| completed > report.stored) {
        add_line(
            out,
            format_args!(
                "\nFailures include only the {} of {} cycles whose records are stored.",
                report.stored, counts.completed
            ),
        );
    }
}

fn add_loads(out: &mut String, report: &Report) {
    for load in report.loads.iter().map(|load| &load.results) {
        add_line(out, format_args!("\n### Load {}", escape(&load.name)));
        add_table(out, "name", &table::load_table(load), MAX_ROWS.div_ceil(report.loads.len()));
    }
}

fn add_comparison(out: &mut String, report: &Report) {
    let Some(baseline) = &report.baseline else { return };
    add_line(out, format_args!("\n### Comparison with {}\n", escape(&baseline.run.name)));
    let (rows, others) = comparison::split_comparison(&baseline.metrics);
    if !rows.is_empty() {
        add_line(
            out,
            format_args!(
                "| metric | before | after | shift | interval (95 %) | A12 | adjusted p | verdict |\n| --- | ---: | ---: | ---: | --- | ---: | ---: | --- |"
            ),
        );
    }
    for row in rows.iter().take(MAX_ROWS) {
        add_line(out, format_args!("{}", comparison_row(row)));
    }
    add_hidden_rows(out, rows.len(), MAX_ROWS);
    if let Some(sentence) = others {
        add_line(out, format_args!("\n{sentence}"));
    }
    for (what, before, after) in &baseline.differences {
        add_line(out, format_args!("\n{} was `{}`, now `{}`.", escape(what), escape_code(before), escape_code(after)));
    }
}

fn comparison_row(row: &ComparisonReport) -> String {
    let value = |value: Option<f64>| value.map_or_else(|| "–".to_owned(), |value| format::value(value, &row.unit));
    format!(
        "| {} | {} | {} | {} | {} | {} | {} | {} |",
        escape(&row.name),
        value(row.before),
        value(row.after),
        row.shift.map_or_else(|| "–".to_owned(), |shift| format::signed(shift.value, &row.unit)),
        row.shift.map_or_else(String::new, |shift| format::interval(&shift, &row.unit)),
        row.superiority.map_or_else(|| "–".to_owned(), |it| format!("{it:.2}")),
        row.adjusted.map_or_else(|| "–".to_owned(), format::p_value),
        comparison::change(row)
    )
}

fn add_failures(out: &mut String, title: &str, groups: &[FailureGroup]) {
    if groups.is_empty() {
        return;
    }
    add_line(
        out,
        format_args!("\n### {title}\n\n| count | step | reason | message | cycles |\n| ---: | --- | --- | --- | --- |"),
    );
    for group in groups.iter().take(MAX_ROWS) {
        let location = [group.phase.as_str(), group.step.as_str()];
        let location: Vec<&str> = location.into_iter().filter(|part| !part.is_empty()).collect();
        let newest: Vec<String> = group.cycles.iter().rev().take(5).map(u32::to_string).collect();
        add_line(
            out,
            format_args!(
                "| {} | {} | {} | {} | {} |",
                group.count,
                escape(&location.join("/")),
                escape(
                    &group
                        .injection
                        .iter()
                        .fold(group.reason.clone(), |reason, name| format!("{reason} during the fault {name}"))
                ),
                escape(&group.message),
                newest.join(", ")
            ),
        );
    }
    add_hidden_rows(out, groups.len(), MAX_ROWS);
    for group in groups.iter().filter(|group| !group.copied_artifacts.is_empty()) {
        let links = group.copied_artifacts.iter().map(|path| link::link(path));
        let links: Vec<String> = links.map(|[name, url]| format!("[{}]({url})", escape(&name))).collect();
        add_line(out, format_args!("\nArtifacts of {}: {}", escape(&group.step), links.join(", ")));
    }
}

fn add_alerts(out: &mut String, report: &Report) {
    if report.alerts.is_empty() {
        return;
    }
    add_line(
        out,
        format_args!(
            "\n### Alerts\n\n| alert | subject | severity | fired | resolved | cause |\n| --- | --- | --- | --- | --- | --- |"
        ),
    );
    for alert in report.alerts.iter().take(MAX_ROWS) {
        let time = |at: chrono::DateTime<chrono::Utc>| at.format("%F %T").to_string();
        add_line(
            out,
            format_args!(
                "| {}/{} | {} | {} | {} | {} | {} |",
                escape(&alert.monitor),
                escape(&alert.alert),
                escape(&alert.subject),
                alert.severity.as_str(),
                time(alert.fired_at),
                alert.resolved_at.map_or_else(|| unresolved_alert(report).to_owned(), time),
                escape(&alert.cause)
            ),
        );
    }
    add_hidden_rows(out, report.alerts.len(), MAX_ROWS);
}

fn add_metrics(out: &mut String, report: &Report) {
    let row = |metric: &MetricReport| {
        let values = [metric.p50.value, metric.p90.value, metric.p95.value, metric.p99.value, metric.max];
        let [p50, p90, p95, p99, max] = values.map(|value| format::value(value, &metric.unit));
        (metric.name.clone(), [metric.count.to_string(), p50, p90, p95, p99, max, drifts::drift(metric)])
    };
    let table = Table::new(["n", "median", "P90", "P95", "P99", "max", "drift"], report.shown_metrics().map(row));
    if !table.rows.is_empty() {
        add_line(out, format_args!("\n<details><summary>Metrics</summary>"));
        add_table(out, "metric", &table, 2 * MAX_ROWS);
        add_line(out, format_args!("\n</details>"));
    }
}

fn add_environment(out: &mut String, report: &Report) {
    let environment = &report.environment;
    add_line(
        out,
        format_args!(
            "\nAttempt {} on Kubernetes `{}`, operator `{}`, spec `{}`.",
            report.run.attempt,
            escape_code(&environment.kubernetes_version),
            escape_code(&environment.operator_version),
            escape_code(&environment.spec_digest)
        ),
    );
    if let Some(manifest) = &report.provenance {
        let commit =
            manifest.commit.as_ref().map_or_else(String::new, |commit| format!(", commit `{}`", escape_code(commit)));
        add_line(out, format_args!("Started by {}{commit}.", escape(&manifest.requested_by)));
    }
}

fn add_hidden_rows(out: &mut String, rows: usize, shown: usize) {
    if rows > shown {
        add_line(out, format_args!("\nsummary.json contains {} more.", rows - shown));
    }
}

/// Escapes text for a table cell.
fn escape(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    for c in soak_api::text::without_colors(text).chars() {
        match c {
            '\n' | '\r' | '\t' => result.push(' '),
            '&' => result.push_str("&amp;"),
            '<' => result.push_str("&lt;"),
            '>' => result.push_str("&gt;"),
            // GitHub notifies the users that are mentioned with an @.
            '@' => result.push_str("&#64;"),
            '|' | '\\' | '`' | '*' | '_' | '[' | ']' | '#' | '~' | '!' => {
                result.push('\\');
                result.push(c);
            }
            c if c.is_control() => {}
            c => result.push(c),
        }
    }
    result
}

/// Escapes text for a code span.
fn escape_code(text: &str) -> String {
    let shown = text.chars().filter(|c| !c.is_control() && *c != '`' && *c != '|');
    // Some renderers interpret markup in code spans. Entities are not decoded there, so a similar character replaces the bracket.
    shown.map(|c| if c == '<' { '‹' } else { c }).collect()
}
