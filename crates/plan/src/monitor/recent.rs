//! Latest evaluations of a monitor, for the checks that need the time of each sample.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use super::SubjectEvaluation;
use soak_analysis::Sketch;

/// Maximum number of evaluations. Each decision reads the new ones, so only a long outage of the API server needs more.
const MAX_EVALUATIONS: usize = 1_024;
/// Time for which an evaluation is kept after the status has its sample, in milliseconds. It may have ended during that decision.
const GRACE: i64 = 30_000;

/// Samples of all subjects at one time.
#[derive(Clone, Debug, PartialEq)]
pub struct Evaluation {
    /// Time in milliseconds since 1970.
    pub at: i64,
    /// Whether the evaluation was due, instead of caused by a change.
    pub is_regular: bool,
    /// Whether the condition of an alert was true. Unset if the evaluation doesn't count for failure rates.
    pub has_failed: Option<bool>,
    pub samples: Sketch,
    /// Usage of the pods by resource.
    pub usage: BTreeMap<String, Sketch>,
}

/// Evaluations, oldest first.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RecentEvaluations(VecDeque<Arc<Evaluation>>);

impl RecentEvaluations {
    /// Returns the evaluations after a time.
    pub fn after(&self, millis: i64) -> impl Iterator<Item = &Evaluation> {
        self.0.iter().map(|it| &**it).filter(move |it| it.at > millis)
    }

    pub(super) fn add(&mut self, at: i64, is_regular: bool, has_failed: Option<bool>, subjects: &[SubjectEvaluation]) {
        let samples = subjects.iter().filter_map(|subject| Some((subject.sample?, 1))).collect();
        let mut usage = BTreeMap::<String, Sketch>::new();
        for (resource, value) in subjects.iter().flat_map(|subject| &subject.usage).flat_map(|pod| &pod.series) {
            usage.entry(resource.clone()).or_default().record(*value);
        }
        if self.0.len() == MAX_EVALUATIONS {
            self.0.pop_front();
        }
        self.0.push_back(Arc::new(Evaluation { at, is_regular, has_failed, samples, usage }));
    }

    pub(super) fn discard_stored(&mut self, millis: i64) {
        self.0.retain(|it| it.at.saturating_add(GRACE) > millis);
    }
}
