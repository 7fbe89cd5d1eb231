//! `comparison`: whether a new version is slower than its baseline.
//!
//! The number of pairs is fixed, because a test after each pair would have more false alarms than its confidence allows.

use super::{Analysis, Next, Results, has_result, rounded};
use soak_analysis::search::paired_ratio;
use soak_api::{
    format,
    spec::soaksearch::{
        Candidate::{Baseline, Contender},
        Comparison,
    },
    status::search::{Answer, Ratio, RunOutcome, SearchCheck, SearchRun},
};

/// Two runs that both have a result.
struct Pair<'a> {
    baseline: &'a SearchRun,
    contender: &'a SearchRun,
}

/// Change of one check. A factor above 1 means that the contender is worse.
struct Change {
    ratio: Ratio,
    least_factor: f64,
    greatest_factor: f64,
}

pub(super) fn analyze(results: &Results<'_>, question: &Comparison) -> Analysis {
    let (started, unpaired) = results.status.runs.as_chunks::<2>();
    let pairs: Vec<Pair<'_>> = started.iter().filter_map(Pair::of).collect();
    let checks = &results.status.checks;
    // The checks share the accepted rate of false alarms.
    #[expect(clippy::cast_precision_loss, reason = "a search has at most 8 checks")]
    let confidence = 1.0 - (1.0 - results.confidence) / checks.len().max(1) as f64;
    let changes: Vec<Change> = checks.iter().filter_map(|check| Change::of(check, &pairs, confidence)).collect();
    let is_slower = changes.iter().any(|change| change.least_factor > 1.0);
    let severity = |change: &Change| if is_slower { change.least_factor } else { change.greatest_factor };
    let worst = changes.iter().max_by(|one, other| severity(one).total_cmp(&severity(other))).map(|it| &it.ratio);
    let slower = (pairs.len() >= question.pairs as usize).then_some(is_slower);

    let (verdict, claim) = match slower {
        None => ("", "is not yet fully compared with"),
        Some(true) => ("slower: ", "is slower than"),
        Some(false) => ("not slower: ", "is not measurably slower than"),
    };
    let mut sentence = format!("{} {claim} {}", results.name(Contender), results.name(Baseline));
    let mut summary = String::new();
    if let Some(Ratio { check, ratio, low, high }) = worst {
        let [ratio, low, high] = [*ratio, *low, *high].map(as_percentage);
        sentence = format!("{sentence}: {check} changes by {ratio} ({low} to {high}) in {} pairs", pairs.len());
        summary = format!("{verdict}{check} {ratio}");
    }
    let is_skipped = |run: &SearchRun| run.outcome == Some(RunOutcome::Skipped);
    let skipped = started.iter().filter(|runs| runs.iter().any(is_skipped)).count();
    if skipped > 0 {
        sentence = format!("{sentence}; skipped pairs: {skipped}");
    }

    // The order changes with each pair, so that neither version always runs first.
    let order = if pairs.len().is_multiple_of(2) { [Baseline, Contender] } else { [Contender, Baseline] };
    let next = match unpaired {
        _ if slower.is_some() => Next::ANSWERED,
        [first] => Next::test(if first.tests(Baseline) { Contender } else { Baseline }),
        _ if question.place_parameter.is_some() => Next::Start(order.into()),
        _ => Next::test(order[0]),
    };
    let ratios = changes.into_iter().map(|change| change.ratio).collect();
    Analysis { answer: Answer { summary, slower, ratios, ..Answer::default() }, sentence, next }
}

impl<'a> Pair<'a> {
    fn of([first, second]: &'a [SearchRun; 2]) -> Option<Self> {
        let [baseline, contender] = if first.tests(Baseline) { [first, second] } else { [second, first] };
        (has_result(baseline) && has_result(contender)).then_some(Self { baseline, contender })
    }
}

impl Change {
    fn of(check: &SearchCheck, pairs: &[Pair<'_>], confidence: f64) -> Option<Self> {
        let value = |run: &SearchRun| run.values.get(&check.name).copied();
        let values: Vec<_> = pairs.iter().filter_map(|pair| value(pair.baseline).zip(value(pair.contender))).collect();
        let [ratio, low, high] = paired_ratio(&values, confidence)?;
        let is_higher_worse = check.max.is_some();
        Some(Self {
            least_factor: if is_higher_worse { low } else { 1.0 / high },
            greatest_factor: if is_higher_worse { high } else { 1.0 / low },
            ratio: Ratio { check: check.name.clone(), ratio: rounded(ratio), low: rounded(low), high: rounded(high) },
        })
    }
}

fn as_percentage(ratio: f64) -> String {
    format!("{}{} %", if ratio > 1.0 { "+" } else { "" }, format::number(((ratio - 1.0) * 1e3).round() / 10.0))
}
