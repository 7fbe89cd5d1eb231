//! Tests of searches in a simulated cluster.

mod cases;
mod outcomes;
mod properties;

use serde_json::{Value, json};

use super::*;
use soak_api::{
    checkpoint::{
        Cause, CheckResult, CheckStatus, ChecksState, CycleCounts, CycleSummary, Evidence, Failure, Outcome, RunPhase,
    },
    status::search::{Answer, RunOutcome, SearchCheck},
};

fn succeeded() -> RunState {
    let cycles = CycleCounts { completed: 5, succeeded: 5, ..CycleCounts::default() };
    RunState { phase: RunPhase::Succeeded, reason: Reason::CriteriaMet, cycles, ..RunState::default() }
}

/// Returns a run whose first cycle has failed in a step.
fn failed_in(step: &str) -> RunState {
    let cycle = CycleSummary {
        number: 1,
        outcome: Outcome::Failed,
        reason: "any wording".into(),
        failure: Some(Failure {
            reason: Reason::NonZeroExit,
            cause: Cause::Step { phase: "buy".into(), step: step.into() }.into(),
            ..Failure::default()
        }),
        started_at: DateTime::UNIX_EPOCH,
        duration_milliseconds: 1,
        digest: String::new(),
    };
    let cycles = CycleCounts { completed: 1, failed: 1, ..CycleCounts::default() };
    RunState { cycles, recent_cycles: vec![cycle], ..ended(RunPhase::Failed, Reason::FailurePolicyExceeded) }
}

fn ended(phase: RunPhase, reason: Reason) -> RunState {
    RunState { phase, reason, message: "details".into(), ..RunState::default() }
}

fn broken() -> RunState {
    ended(RunPhase::Failed, Reason::SetupFailed)
}

fn fails_if(is_bad: bool) -> RunState {
    if is_bad { failed_in("order") } else { succeeded() }
}

fn with_check(run: RunState, outcome: Outcome, value: f64) -> RunState {
    let status = CheckStatus { name: "p99".into(), outcome, message: String::new() };
    let results = vec![CheckResult { status, evidence: Evidence { value: Some(value), ..Evidence::default() } }];
    RunState { checks: Some(ChecksState { results, ..ChecksState::default() }.into()), ..run }
}

fn versions() -> Value {
    json!({"firstBad": {"parameter": "version", "values": (0..8).map(|it| format!("v{it}")).collect::<Vec<_>>()}})
}

fn loads() -> Value {
    json!({"capacity": {"parameter": "rate", "min": 10, "max": 1000}})
}

fn pairs(place: Option<&str>) -> Value {
    json!({"comparison": {"parameter": "v", "baseline": "A", "candidate": "B", "checks": ["p99"], "pairs": 4, "placeParameter": place}})
}

/// A search and its runs.
struct World {
    search: SoakSearch,
    observation: SearchObservation,
    plan: SearchPlan,
    now: DateTime<Utc>,
    /// Indexes of all runs that were ever created.
    created: Vec<usize>,
}

impl World {
    fn new(mut spec: Value) -> Self {
        (spec["serviceAccountName"], spec["runTemplate"]) = ("soak".into(), json!({"spec": {}}));
        let search = serde_json::from_value(json!({"metadata": {"name": "s", "uid": "u"}, "spec": spec})).unwrap();
        let mut plan = SearchPlan::default();
        plan.injections = ["kill", "pause", "delay", "drop"].map(String::from).into();
        plan.checks = vec![SearchCheck { name: "p99".into(), max: Some(1.0), ..SearchCheck::default() }];
        Self { search, observation: SearchObservation::default(), plan, now: DateTime::UNIX_EPOCH, created: Vec::new() }
    }

    fn status(&self) -> &SoakSearchStatus {
        self.search.status.as_ref().unwrap()
    }

    fn answer(&self) -> &Answer {
        self.status().answer.as_ref().unwrap()
    }

    /// Stores the status of a decision, and returns its effects. Checks that the decision is idempotent.
    fn decide(&mut self) -> Vec<SearchEffect> {
        let decision = decide(&self.search, &self.observation, self.now);
        self.search.status = Some(decision.status);
        assert_eq!(decide(&self.search, &self.observation, self.now).status, *self.status());
        decision.effects.into_iter().filter(|effect| !matches!(effect, SearchEffect::EmitEvent(_))).collect()
    }

    fn perform(&mut self, effect: &SearchEffect) {
        let runs = &mut self.observation.runs;
        match effect {
            SearchEffect::Validate => self.observation.plan = Some(self.plan.clone()),
            SearchEffect::Create(index) => {
                assert!(!self.created.contains(index), "run {index} is repeated");
                self.created.push(*index);
                runs.push(ObservedRun { name: self.search.run_name(*index), ..ObservedRun::default() });
            }
            SearchEffect::Abort { name, .. } => {
                runs.iter_mut().filter(|run| run.name == *name).for_each(|run| run.is_stopping = true);
            }
            SearchEffect::Delete { name, .. } => runs.retain(|run| run.name != *name),
            SearchEffect::Notify => self.observation.is_notified = true,
            SearchEffect::EmitEvent(_) => {}
        }
    }

    /// Decides and performs effects until the search waits.
    fn reconcile(&mut self) {
        while let effects @ [_, ..] = &self.decide()[..] {
            for effect in effects {
                self.perform(effect);
            }
        }
    }

    /// Finishes the active runs. `result` gets the candidate and the index of a run.
    fn finish_runs(&mut self, result: impl Fn(u32, usize) -> RunState) {
        let listed = &self.search.status.as_ref().unwrap().runs;
        for run in self.observation.runs.iter_mut().filter(|run| !run.has_finished) {
            let index = listed.iter().position(|it| it.name == run.name).unwrap();
            let aborted = ended(RunPhase::Aborted, Reason::Aborted);
            run.state = Some(if run.is_stopping { aborted } else { result(listed[index].candidate, index) }.into());
            run.has_finished = true;
        }
    }

    fn complete(mut self, result: impl Fn(u32, usize) -> RunState) -> Self {
        self.reconcile();
        while !self.status().phase.is_final() {
            assert!(self.observation.runs.iter().any(|run| !run.has_finished), "{:?}", self.status());
            self.finish_runs(&result);
            self.reconcile();
        }
        self
    }

    #[track_caller]
    fn assert_ended(&self, phase: SearchPhase, reason: &str, message: &str) {
        let status = self.status();
        assert_eq!((status.phase, status.reason.as_str()), (phase, reason), "{}", status.message);
        assert!(status.message.contains(message), "{}", status.message);
    }
}
