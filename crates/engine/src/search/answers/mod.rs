//! Answers to the four questions, and the candidates to test next. Each question has its own file.
//!
//! This folder may use the statistics of searches, and reads only the status of the search.

mod capacity;
mod comparison;
mod first_bad;
mod minimal_faults;

use soak_analysis::search::{Run, Trials};
use soak_api::{
    Reason,
    spec::soaksearch::{Candidate, FaultSet, Question},
    status::search::{Answer, RunOutcome, SearchPhase, SearchRun, SoakSearchStatus},
    text,
};

/// Number of runs in a row without a result after which a candidate is untestable.
const MAX_SKIPS: usize = 3;
/// Number of failures of a good candidate that are no coincidence.
const MIN_FAILURES: usize = 3;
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

    /// Returns the middle one of the numbers of cycles that preceded the failure.
    fn usual_clean_cycles(&self) -> u32 {
        let mut cycles: Vec<u32> = self.runs().filter(|run| self.has_failed(run)).map(|run| run.clean_cycles).collect();
        cycles.sort_unstable();
        cycles.get(cycles.len().saturating_sub(1) / 2).copied().unwrap_or(0)
    }

    /// Returns the runs that say something about the failure. Another failure can end a run before that one usually occurs.
    fn evidence(&self) -> impl Iterator<Item = &SearchRun> {
        let usual = self.usual_clean_cycles();
        self.runs().filter(move |run| self.is_evidence(run, usual))
    }

    fn is_evidence(&self, run: &SearchRun, usual_clean_cycles: u32) -> bool {
        let needed = if run.outcome == Some(RunOutcome::Succeeded) { 0 } else { usual_clean_cycles };
        self.has_failed(run) || run.clean_cycles > needed
    }

    /// Returns the evidence for a comparison with a candidate that is known to be good. If most of its runs fail too, the runs are too long
    /// to show a difference, and only a failure counts that comes as early as usual.
    fn trials(&self, good: Candidate) -> Sample {
        let (failed, clean): (Vec<_>, Vec<_>) =
            self.evidence().filter(|run| run.tests(good)).partition(|run| self.has_failed(run));
        let usual = self.usual_clean_cycles();
        let is_too_long = failed.len() >= MIN_FAILURES
            && failed.len() > 2 * clean.len()
            && failed.iter().any(|run| run.clean_cycles > usual);
        let limit = is_too_long.then_some(usual + 1);
        let trial = |run: &SearchRun| Run {
            candidate: run.candidate,
            has_failed: self.has_failed(run) && limit.is_none_or(|limit| run.clean_cycles < limit),
        };
        Sample { runs: self.evidence().map(trial).collect(), limit }
    }

    /// Returns why the last runs of a candidate have shown nothing: they were skipped, or another failure has ended them too early.
    fn why_untestable(&self, candidate: Candidate) -> Option<String> {
        let finished = self.status.runs.iter().rev().filter(|run| run.tests(candidate) && run.outcome.is_some());
        let usual = self.usual_clean_cycles();
        let useless: Vec<_> = finished.take_while(|run| !self.is_evidence(run, usual)).collect();
        if useless.len() < MAX_SKIPS {
            return None;
        }
        let last_cause = &useless[0].cause;
        Some(format!("{MAX_SKIPS} runs for {} had no result, the last because of {last_cause}", self.name(candidate)))
    }
}

/// Runs that say something about the failure that a search follows.
struct Sample {
    runs: Vec<Run>,
    /// Number of cycles within which a failure counts. Unset if each one does.
    limit: Option<u32>,
}

impl Sample {
    /// Returns a text such as `4 of 5 runs fail`.
    fn describe(&self, trials: Trials) -> String {
        let limit = self.limit.map_or_default(|limit| format!(" by cycle {limit}"));
        format!("{} runs fail{limit}", share(trials))
    }
}

fn share(trials: Trials) -> String {
    format!("{} of {}", trials.failed, trials.runs())
}

/// Formats a probability. It is rounded down, because no answer is certain.
fn percent(probability: f64) -> String {
    format!("{} %", (probability * 100.0).floor().min(99.0))
}

fn rounded(value: f64) -> f64 {
    (value * 1e4).round() / 1e4
}
