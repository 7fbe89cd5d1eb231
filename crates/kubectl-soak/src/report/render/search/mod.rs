//! Report on a search. The status of the search has all data, so the report doesn't need its runs.
//!
//! This folder may use the charts and the style of the report on a run.

mod charts;

use kube::ResourceExt;
use minijinja::{Environment, Value, context};

use super::ReportError;
use crate::report::sentences::format;
use soak_api::{
    SoakSearch,
    status::search::{RunOutcome, SearchPhase, SearchRun},
};

/// Returns the names and contents of all files of the report.
pub fn render_files(search: &SoakSearch) -> Result<Vec<(&'static str, String)>, ReportError> {
    let summary = serde_json::to_string_pretty(&search.status.clone().unwrap_or_default())?;
    Ok(vec![("report.html", render_page(search)?), ("search.json", summary + "\n")])
}

/// Renders the page. The template escapes text, and `svg` escapes text in drawings.
fn render_page(search: &SoakSearch) -> Result<String, ReportError> {
    // Minijinja escapes HTML if the name of the template ends in `.html`.
    let mut environment = Environment::new();
    environment.add_template("search.html", include_str!("search.html.j2"))?;
    let (status, question) = (search.status.clone().unwrap_or_default(), search.spec.question());
    let row = |run: &SearchRun| {
        let values =
            status.checks.iter().map(|it| run.values.get(&it.name).map(|value| format::value(*value, &it.unit)));
        context! {
            name => run.name.clone(),
            subject => question.map(|it| it.describe(run.candidate, &status.injections)),
            outcome => run.outcome.map_or("Active", RunOutcome::as_str),
            class => charts::class(run),
            cycles => run.clean_cycles,
            numbers => values.map(|value| value.unwrap_or_else(|| "–".into())).collect::<Vec<_>>(),
            cause => run.cause.clone(),
        }
    };
    let figure = |(caption, chart): (String, String)| context! { caption, chart => Value::from_safe_string(chart) };
    let seconds = status.started_at.zip(status.finished_at).map(|(from, to)| (to - from).as_seconds_f64().round());
    let page = environment.get_template("search.html")?.render(context! {
        style => Value::from_safe_string(include_str!("../page/report.css").to_owned()),
        name => search.name_any(),
        space => search.namespace(),
        phase => status.phase.as_str(),
        badge => match status.phase {
            SearchPhase::Succeeded => "good",
            SearchPhase::Failed => "bad",
            SearchPhase::Inconclusive | SearchPhase::Aborted => "unknown",
            SearchPhase::Pending | SearchPhase::Running => "running",
        },
        duration => seconds.map(format::duration),
        message => status.message.clone(),
        failure => status.answer.as_ref().and_then(|answer| answer.failure.clone()),
        figures => question.iter().flat_map(|it| charts::draw_answer(*it, &status)).map(figure).collect::<Vec<_>>(),
        sequence => question.map(|it| Value::from_safe_string(charts::draw_runs(it, &status))),
        checks => status.checks.iter().map(|check| check.name.clone()).collect::<Vec<_>>(),
        runs => status.runs.iter().map(row).collect::<Vec<_>>(),
        version => env!("CARGO_PKG_VERSION"),
    })?;
    Ok(soak_api::text::without_colors(&page))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_question_has_its_charts_and_text_stays_text() {
        let text = "</svg><script>";
        let run = |candidate: u32| json!({"name": text, "candidate": candidate, "outcome": "Failed", "cause": text, "values": {text: 1 + candidate}});
        let status = json!({
            "message": text, "injections": [text], "checks": [{"name": text, "max": 2}], "runs": [run(0), run(1)],
            "answer": {"failure": text, "probabilities": [0.1, 0.9], "ratios": [{"check": text, "ratio": 2, "low": 1, "high": 3}]},
        });
        for (field, question, expected, charts) in [
            ("firstBad", json!({"parameter": "p", "values": [text, text]}), "Probability of each", 2),
            ("minimalFaults", json!({}), "no fault", 1),
            ("capacity", json!({"parameter": text, "min": 1, "max": 2}), "limit 2", 2),
            (
                "comparison",
                json!({"parameter": "p", "baseline": text, "candidate": text, "checks": [text]}),
                "in each pair",
                2,
            ),
        ] {
            let spec = json!({"serviceAccountName": "soak", "runTemplate": {"spec": {}}, field: question});
            let search = json!({"metadata": {"name": "s"}, "spec": spec, "status": status});
            let page = render_page(&serde_json::from_value(search).unwrap()).unwrap();
            assert!(page.contains(expected) && !page.contains("<script"), "{page}");
            assert_eq!(page.matches("</svg>").count(), charts, "{field}");
        }
    }
}
