//! Answers to the four questions, and the candidates to test next. Each question has its own file.
//!
//! This folder may use the statistics of searches, and reads only the status of the search.

mod capacity;
mod comparison;
mod first_bad;
mod minimal_faults;

use soak_analysis::search::Trials;
use soak_api::{
    Reason,
    spec::soaksearch::{Candidate, FaultSet, Question},
    status::search::{Answer, RunOutcome, SearchPhase, SearchRun, SoakSearchStatus},
    text,
};

/// Number of runs in a row without a result after which a candidate is untestable.
const MAX_SKIPS: usize = 3;
/// Maximum length of a value in a sentence, in bytes.
const MAX_VALUE: usize = 120;

/// Next step of a search once its active runs have finished.
pub(super) enum Next {
    /// Start runs of these candidates at the same time.
    Start(Vec<Candidate>),
    /// The runs that are needed are skipped, for this cause.
    Untestable(String),
    Finish(SearchPhase, Reason),
}

impl Next {
    const ANSWERED: Self = Self::Finish(SearchPhase::Succeeded, Reason::Answered);
    const NO_DIFFERENCE: Self = Self::Finish(SearchPhase::Inconclusive, Reason::NoDifference);

    fn test(candidate: Candidate) -> Self {
        Self::Start(vec![candidate])
    }
}

/// Conclusion from the finished runs.
pub(super) struct Analysis {
    pub answer: Answer,
    /// Answer with its evidence.
    pub sentence: String,
    pub next: Next,
}

/// Answer in a few words, and with its evidence.
struct Wording {
    summary: String,
    sentence: String,
}

/// Returns whether a run says something about the system.
pub(super) fn has_result(run: &SearchRun) -> bool {
    matches!(run.outcome, Some(RunOutcome::Succeeded | RunOutcome::Failed))
}

pub(super) fn analyze(question: Question<'_>, status: &SoakSearchStatus, confidence: f64) -> Analysis {
    let results = Results { question, status, confidence, failure: followed_failure(question, status) };
    let mut analysis = match question {
        Question::FirstBad(it) => first_bad::analyze(&results, it),
        Question::MinimalFaults(_) => minimal_faults::analyze(&results),
        Question::Capacity(it) => capacity::analyze(&results, it),
        Question::Comparison(it) => comparison::analyze(&results, it),
    };
    if let Next::Start(candidates) = &analysis.next
        && let Some(cause) = candidates.iter().find_map(|candidate| results.why_untestable(*candidate))
    {
        analysis.next = Next::Untestable(cause);
    }
    analysis
}

/// Returns the most frequent failure of the candidate that is known to be bad, for the questions that follow one failure.
fn followed_failure<'a>(question: Question<'_>, status: &'a SoakSearchStatus) -> Option<&'a String> {
    let bad = match question {
        Question::FirstBad(it) => Candidate::Version(it.values.len().checked_sub(1)?),
        Question::MinimalFaults(_) => Candidate::Faults(FaultSet::first(status.injections.len())),
        Question::Capacity(_) | Question::Comparison(_) => return None,
    };
    let failed = status.runs.iter().filter(|run| run.tests(bad) && run.outcome == Some(RunOutcome::Failed));
    let causes: Vec<&String> = failed.map(|run| &run.cause).collect();
    let frequency = |cause: &&String| causes.iter().filter(|other| *other == cause).count();
    // Among equally frequent failures, the first one wins.
    causes.iter().rev().copied().max_by_key(frequency)
}

/// Finished runs of a search.
struct Results<'a> {
    /// Failure that counts. Until it is known, all failures count.
    failure: Option<&'a String>,
    question: Question<'a>,
    status: &'a SoakSearchStatus,
    confidence: f64,
}

impl Results<'_> {
    fn name(&self, candidate: Candidate) -> String {
        text::cut(&self.question.describe(candidate.into(), &self.status.injections), MAX_VALUE)
    }

    /// Returns the runs that have a result, oldest first.
    fn runs(&self) -> impl DoubleEndedIterator<Item = &SearchRun> {
        self.status.runs.iter().filter(|run| has_result(run))
    }

    fn has_failed(&self, run: &SearchRun) -> bool {
        run.outcome == Some(RunOutcome::Failed) && self.failure.is_none_or(|failure| *failure == run.cause)
    }

    fn trials(&self, run: &SearchRun) -> Trials {
        Trials { clean: run.clean_cycles, failed: self.has_failed(run).into() }
    }

    /// Returns why the last runs of a candidate have shown nothing: they were skipped, or another failure has ended their first cycle.
    fn why_untestable(&self, candidate: Candidate) -> Option<String> {
        let finished = self.status.runs.iter().rev().filter(|run| run.tests(candidate) && run.outcome.is_some());
        let useless: Vec<_> = finished.take_while(|run| run.clean_cycles == 0 && !self.has_failed(run)).collect();
        if useless.len() < MAX_SKIPS {
            return None;
        }
        let last_cause = &useless[0].cause;
        Some(format!("{MAX_SKIPS} runs for {} had no result, the last because of {last_cause}", self.name(candidate)))
    }
}

fn share(trials: Trials) -> String {
    format!("{} of {}", trials.failed, trials.cycles())
}

/// Formats a probability. It is rounded down, because no answer is certain.
fn percent(probability: f64) -> String {
    format!("{} %", (probability * 100.0).floor().min(99.0))
}

fn rounded(value: f64) -> f64 {
    (value * 1e4).round() / 1e4
}
