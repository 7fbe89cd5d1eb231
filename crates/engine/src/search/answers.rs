//! Answers to the four questions, and the candidates to test next.

use soak_analysis::search::{Trials, capacity, first_bad::Posterior, minimal_set, paired_ratio};
use soak_api::{
    Reason, format,
    spec::soaksearch::{Capacity, Comparison, FirstBad, Question, select},
    status::search::{Answer, Ratio, RunOutcome, SearchPhase, SearchRun, SoakSearchStatus},
    text,
};

/// Number of runs in a row without a result after which a candidate is untestable.
const MAX_SKIPS: usize = 3;
/// Maximum length of a value in a sentence, in bytes.
const MAX_VALUE: usize = 120;

/// Next step of a search once its active runs have finished.
pub(super) enum Next {
    /// Start runs of these candidates at the same time.
    Start(Vec<u32>),
    /// The runs that are needed are skipped, for this cause.
    Untestable(String),
    Finish(SearchPhase, Reason),
}

const ANSWERED: Next = Next::Finish(SearchPhase::Succeeded, Reason::Answered);
const NO_DIFFERENCE: Next = Next::Finish(SearchPhase::Inconclusive, Reason::NoDifference);

/// Conclusion from the finished runs.
pub(super) struct Analysis {
    pub answer: Answer,
    /// Answer with its evidence.
    pub sentence: String,
    pub next: Next,
}

/// Returns whether a run says something about the system.
pub(super) fn has_result(run: &SearchRun) -> bool {
    matches!(run.outcome, Some(RunOutcome::Succeeded | RunOutcome::Failed))
}

pub(super) fn analyze(question: Question<'_>, status: &SoakSearchStatus, confidence: f64) -> Analysis {
    let results = Results { question, status, confidence, failure: followed_failure(question, status) };
    let mut analysis = match question {
        Question::FirstBad(it) => results.first_bad(it),
        Question::MinimalFaults(_) => results.minimal_faults(),
        Question::Capacity(it) => results.capacity(it),
        Question::Comparison(it) => results.comparison(it),
    };
    if let Next::Start(candidates) = &analysis.next
        && let Some(cause) = candidates.iter().find_map(|candidate| results.why_untestable(*candidate))
    {
        analysis.next = Next::Untestable(cause);
    }
    analysis
}

/// Returns the set of all faults of a search.
fn all_faults(status: &SoakSearchStatus) -> u32 {
    (0..u32::BITS).take(status.injections.len().max(1)).map(|bit| 1 << bit).sum()
}

/// Returns the most frequent failure of the candidate that is known to be bad, for the questions that follow one failure.
fn followed_failure<'a>(question: Question<'_>, status: &'a SoakSearchStatus) -> Option<&'a String> {
    let bad = match question {
        Question::FirstBad(it) => u32::try_from(it.values.len().checked_sub(1)?).ok()?,
        Question::MinimalFaults(_) => all_faults(status),
        Question::Capacity(_) | Question::Comparison(_) => return None,
    };
    let failed = status.runs.iter().filter(|run| run.candidate == bad && run.outcome == Some(RunOutcome::Failed));
    let causes = failed.map(|run| &run.cause);
    causes.clone().rev().max_by_key(|cause| causes.clone().filter(|other| other == cause).count())
}

struct Results<'a> {
    /// Failure that counts. Until it is known, all failures count.
    failure: Option<&'a String>,
    question: Question<'a>,
    status: &'a SoakSearchStatus,
    confidence: f64,
}

impl Results<'_> {
    fn name(&self, candidate: u32) -> String {
        text::cut(&self.question.describe(candidate, &self.status.injections), MAX_VALUE)
    }

    fn has_failed(&self, run: &SearchRun) -> bool {
        run.outcome == Some(RunOutcome::Failed) && self.failure.is_none_or(|failure| *failure == run.cause)
    }

    /// Returns why the last runs of a candidate have shown nothing: they were skipped, or another failure has ended their first cycle.
    fn why_untestable(&self, candidate: u32) -> Option<String> {
        let runs = self.status.runs.iter().rev().filter(|run| run.candidate == candidate && run.outcome.is_some());
        let useless: Vec<_> = runs.take_while(|run| run.clean_cycles == 0 && !self.has_failed(run)).collect();
        let last = useless.first().filter(|_| useless.len() >= MAX_SKIPS)?;
        Some(format!("{MAX_SKIPS} runs for {} had no result, the last because of {}", self.name(candidate), last.cause))
    }

    /// Returns the candidate and the cycles of each run that has a result.
    fn trials(&self) -> Vec<(u32, Trials)> {
        let runs = self.status.runs.iter().filter(|run| has_result(run));
        runs.map(|run| (run.candidate, Trials { clean: run.clean_cycles, failed: self.has_failed(run).into() }))
            .collect()
    }

    #[expect(clippy::cast_possible_truncation, reason = "a list has at most 256 values")]
    fn first_bad(&self, question: &FirstBad) -> Analysis {
        let last = question.values.len().max(2) - 1;
        let (failure, runs) = (self.failure.cloned(), self.trials());
        let of = |value: usize| runs.iter().filter(move |run| run.0 as usize == value).map(|run| run.1);
        let values: Vec<Trials> = (0..=last).map(|value| of(value).sum()).collect();
        let posterior = Posterior::new(&values, runs.iter().map(|run| run.1.cycles()).fold(1, u32::max));
        let probabilities = posterior.probabilities();
        let best = (0..=last).max_by(|a, b| probabilities[*a].total_cmp(&probabilities[*b])).unwrap_or(0);
        let range = posterior.range(self.confidence);
        let name = |value: usize| self.name(value as u32);
        let is_testable = |value: &usize| self.why_untestable(*value as u32).is_none();
        let is_certain = probabilities[best] >= self.confidence;
        // Only a run of a value in the range, other than its last one, can divide it.
        let blocked = range.filter(|(from, to)| !(*from..*to).any(|value| is_testable(&value)));
        let next = if values[last].cycles() == 0 || (failure.is_none() && !is_certain && values[0].cycles() > 0) {
            Next::Start(vec![last as u32])
        } else if values[0].cycles() == 0 {
            Next::Start(vec![0])
        } else if is_certain {
            if best == 0 { NO_DIFFERENCE } else { ANSWERED }
        } else if let Some((from, _)) = blocked {
            Next::Start(vec![from as u32])
        } else {
            let information = (0..=last).filter(is_testable).map(|value| (value, posterior.information(value)));
            Next::Start(vec![information.max_by(|a, b| a.1.total_cmp(&b.1)).map_or(last, |it| it.0) as u32])
        };
        let chance = percent(probabilities[best]);
        let (summary, sentence) = match range {
            Some((from, to)) if from == to => {
                let [before, after] = [&values[..best], &values[best..]].map(|it| it.iter().copied().sum::<Trials>());
                let evidence = format!("{} cycles fail from there on, and {} before", share(after), share(before));
                let sentence = format!("{} is the first bad version ({chance}): {evidence}", name(best));
                (format!("{} ({chance})", name(best)), sentence)
            }
            Some((from, to)) => {
                let (from, to, best) = (name(from), name(to), name(best));
                let sentence =
                    format!("The first bad version is between {from} and {to}, most probably {best} ({chance})");
                (format!("{best} ({chance})"), sentence)
            }
            None => {
                let (first, end) = (name(0), name(last));
                let evidence =
                    format!("{} cycles fail with {end}, and {} with {first}", share(values[last]), share(values[0]));
                let claim = if is_certain { "doesn't fail" } else { "is not known to fail" };
                let summary = if best == 0 { "no difference".into() } else { name(best) };
                (format!("{summary} ({chance})"), format!("{end} {claim} more often than {first}: {evidence}"))
            }
        };
        let answer = Answer {
            summary,
            failure,
            probability: (best > 0).then(|| rounded(probabilities[best])),
            first_bad: question.values.get(best).filter(|_| best > 0).cloned(),
            probabilities: probabilities.into_iter().map(rounded).collect(),
            ..Answer::default()
        };
        Analysis { answer, sentence, next }
    }

    fn minimal_faults(&self) -> Analysis {
        let (all, failure, mut runs) = (all_faults(self.status), self.failure.cloned(), self.trials());
        // A failure without faults only counts once it has also occurred with all of them.
        runs.iter_mut().filter(|_| failure.is_none()).for_each(|run| run.1.failed = 0);
        let state = minimal_set::reduce(all.count_ones(), &runs, self.confidence);
        let (with, without) = (share(state.with), share(state.without));
        let (summary, sentence, end) = match state.failing {
            None => {
                let cycles: Trials = runs.iter().filter(|run| run.0 == all).map(|run| run.1).sum();
                let sentence = format!("No failure has occurred with all faults: {} cycles fail", share(cycles));
                ("no failure".into(), sentence, NO_DIFFERENCE)
            }
            Some(0) => {
                let sentence = format!("The failure also occurs without any of the faults: {with} cycles fail");
                ("no fault".into(), sentence, NO_DIFFERENCE)
            }
            Some(set) if state.next.is_some() => {
                let sentence = format!("The smallest set that is known to fail is {}", self.name(set));
                (format!("at most {}", self.name(set)), sentence, ANSWERED)
            }
            Some(set) => {
                let summary = format!("{} ({})", self.name(set), percent(state.probability));
                let evidence = format!("{with} cycles fail with this set, and {without} without it");
                (summary.clone(), format!("The failure needs {summary}: {evidence}"), ANSWERED)
            }
        };
        let faults = select(state.failing.unwrap_or(0), &self.status.injections);
        let probability = (state.next.is_none() && !faults.is_empty()).then(|| rounded(state.probability));
        let answer = Answer { summary, failure, probability, faults, ..Answer::default() };
        Analysis { answer, sentence, next: state.next.map_or(end, |set| Next::Start(vec![set])) }
    }

    fn capacity(&self, question: &Capacity) -> Analysis {
        let runs = self.status.runs.iter().filter(|run| has_result(run));
        let results: Vec<_> =
            runs.clone().map(|it| (it.candidate, it.outcome == Some(RunOutcome::Succeeded))).collect();
        let precision = f64::from(question.precision_percent) / 100.0;
        let capacity::Bounds { holds, fails, next } =
            capacity::bounds((question.min, question.max), precision, &results);
        let failed = runs.rev().find(|run| Some(run.candidate) == fails && !run.cause.is_empty());
        let (name, cause) = (&question.parameter, failed.map_or("", |run| &run.cause));
        let (summary, sentence) = match (holds, fails) {
            (Some(holds), Some(fails)) => (
                format!("{holds} holds, {fails} fails"),
                format!("The highest {name} that holds is {holds}: runs with {fails} fail ({cause})"),
            ),
            (Some(holds), None) => {
                (format!("at least {holds}"), format!("No limit was found: {name} {holds} still holds"))
            }
            (None, Some(fails)) => {
                (format!("below {fails}"), format!("Even the lowest {name}, {fails}, fails ({cause})"))
            }
            (None, None) => (String::new(), "No load has a result yet".into()),
        };
        let end = if holds.is_some() && fails.is_some() { ANSWERED } else { NO_DIFFERENCE };
        let next = next.map_or(end, |load| Next::Start(vec![load]));
        Analysis { answer: Answer { summary, holds, fails, ..Answer::default() }, sentence, next }
    }

    /// The number of pairs is fixed, because a test after each pair would have more false alarms than its confidence allows.
    #[expect(clippy::cast_precision_loss, reason = "a search has at most 8 checks")]
    fn comparison(&self, question: &Comparison) -> Analysis {
        let (all, rest) = self.status.runs.as_chunks::<2>();
        let pairs = all.iter().filter(|pair| pair.iter().all(has_result));
        let pairs: Vec<_> =
            pairs.map(|[one, other]| if one.candidate == 0 { (one, other) } else { (other, one) }).collect();
        // The checks share the accepted rate of false alarms.
        let confidence = 1.0 - (1.0 - self.confidence) / self.status.checks.len().max(1) as f64;
        let mut ratios = Vec::new();
        for check in &self.status.checks {
            let value = |run: &SearchRun| run.values.get(&check.name).copied();
            let values: Vec<_> = pairs.iter().filter_map(|(old, new)| value(old).zip(value(new))).collect();
            let Some([ratio, low, high]) = paired_ratio(&values, confidence) else { continue };
            // The first factor is above 1 if the candidate is certainly worse, and the second one if it can be worse.
            let worse = if check.max.is_some() { (low, high) } else { (1.0 / high, 1.0 / low) };
            let [ratio, low, high] = [ratio, low, high].map(rounded);
            ratios.push((worse, Ratio { check: check.name.clone(), ratio, low, high }));
        }
        let is_slower = ratios.iter().any(|(worse, _)| worse.0 > 1.0);
        let key = |worse: (f64, f64)| if is_slower { worse.0 } else { worse.1 };
        let worst = ratios.iter().max_by(|a, b| key(a.0).total_cmp(&key(b.0))).map(|it| &it.1);
        let is_complete = pairs.len() >= question.pairs as usize;
        let claim = match (is_complete, is_slower) {
            (false, _) => "is not yet fully compared with",
            (true, true) => "is slower than",
            (true, false) => "is not measurably slower than",
        };
        let mut sentence = format!("{} {claim} {}", self.name(1), self.name(0));
        if let Some(Ratio { check, ratio, low, high }) = worst {
            let ([ratio, low, high], count) = ([ratio, low, high].map(|it| change(*it)), pairs.len());
            sentence = format!("{sentence}: {check} changes by {ratio} ({low} to {high}) in {count} pairs");
        }
        let skipped = all.iter().filter(|pair| pair.iter().any(|run| run.outcome == Some(RunOutcome::Skipped))).count();
        if skipped > 0 {
            sentence = format!("{sentence}; skipped pairs: {skipped}");
        }
        let first = u32::from(pairs.len() % 2 == 1);
        let next = match rest {
            _ if is_complete => ANSWERED,
            [started] => Next::Start(vec![u32::from(started.candidate == 0)]),
            _ if question.place_parameter.is_some() => Next::Start(vec![first, 1 - first]),
            _ => Next::Start(vec![first]),
        };
        let verdict = if !is_complete {
            ""
        } else if is_slower {
            "slower: "
        } else {
            "not slower: "
        };
        let answer = Answer {
            summary: worst.map(|it| format!("{verdict}{} {}", it.check, change(it.ratio))).unwrap_or_default(),
            slower: is_complete.then_some(is_slower),
            ratios: ratios.into_iter().map(|it| it.1).collect(),
            ..Answer::default()
        };
        Analysis { answer, sentence, next }
    }
}

fn share(trials: Trials) -> String {
    format!("{} of {}", trials.failed, trials.cycles())
}

/// Formats a probability. It is rounded down, because no answer is certain.
fn percent(probability: f64) -> String {
    format!("{} %", (probability * 100.0).floor().min(99.0))
}

fn change(ratio: f64) -> String {
    format!("{}{} %", if ratio > 1.0 { "+" } else { "" }, format::number(((ratio - 1.0) * 1e3).round() / 10.0))
}

fn rounded(value: f64) -> f64 {
    (value * 1e4).round() / 1e4
}
