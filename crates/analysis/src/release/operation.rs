//! Responses to the requests with one name.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Shape;
use crate::load::{MAX_CAUSES, Tally, Tick, add_cause, cause};

/// Share and number of the requests from which an error is a property of an operation.
const USUAL_SHARE: f64 = 0.01;
const USUAL_COUNT: u64 = 3;
/// Outcome of a successful request without a status, such as that of a script.
const SUCCESS: &str = "OK";

/// Facts about successful requests that only the comparison of a release needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Responses {
    /// Number of requests by their status, which has the form of a [`cause`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub statuses: BTreeMap<String, u64>,
    /// Shape of some of the bodies that came with a 2xx. A tick has at most one.
    #[serde(skip_serializing_if = "Shape::is_empty")]
    pub shape: Shape,
}

impl Responses {
    pub(crate) fn is_valid(&self) -> bool {
        self.statuses.len() <= MAX_CAUSES + 1
            && self.statuses.keys().all(|status| status.len() <= Tick::MAX_NAME_BYTES)
            && self.shape.is_valid()
    }
}

/// Requests with one name in one period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Operation {
    pub tally: Tally,
    pub responses: Responses,
}

impl Operation {
    /// Adds requests. `first` is the same operation in the first period, unless this is that period.
    pub fn add(&mut self, tally: &Tally, responses: &Responses, first: Option<&Self>) {
        self.tally.merge(tally);
        for (status, count) in &responses.statuses {
            add_cause(&mut self.responses.statuses, status, *count);
        }
        match first {
            Some(first) => self.responses.shape.merge_like(&responses.shape, &first.responses.shape),
            None => self.responses.shape.merge(&responses.shape),
        }
    }

    /// Returns the sum of several periods.
    pub fn sum<'a>(periods: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut sum = Self::default();
        periods.into_iter().for_each(|period| sum.add(&period.tally, &period.responses, None));
        sum
    }

    /// Returns the number of requests for each status and each cause of a failure.
    pub fn outcomes(&self) -> impl Iterator<Item = (&str, u64)> {
        let with_status = self.responses.statuses.values().fold(0_u64, |sum, count| sum.saturating_add(*count));
        let known =
            self.responses.statuses.iter().chain(&self.tally.causes).map(|(name, count)| (name.as_str(), *count));
        known.chain([(SUCCESS, self.tally.successes().saturating_sub(with_status))]).filter(|(_, count)| *count > 0)
    }

    /// Returns whether the operation keeps failing with a cause.
    pub fn usually_fails_with(&self, cause: &str) -> bool {
        let count = self.tally.causes.get(cause).copied().unwrap_or(0);
        is_about_operation(cause) && count >= USUAL_COUNT && count as f64 >= USUAL_SHARE * self.tally.requests as f64
    }

    /// Returns whether the operation keeps failing, or has never had the response that the request asks for.
    pub(super) fn fails(&self) -> bool {
        self.tally.successes() <= self.tally.client_errors
            || self.tally.causes.keys().any(|it| self.usually_fails_with(it))
    }

    /// Returns the number of requests whose outcome has a rank or a worse one.
    pub(super) fn count_from(&self, rank: Rank) -> u64 {
        self.outcomes()
            .filter(|(outcome, _)| Rank::of(outcome) >= rank)
            .fold(0, |sum, (_, count)| sum.saturating_add(count))
    }

    /// Returns the most frequent outcome with one of some ranks.
    pub(super) fn usual_outcome(&self, is_included: impl Fn(Rank) -> bool) -> Option<(&str, u64)> {
        self.outcomes().filter(|(outcome, _)| is_included(Rank::of(outcome))).max_by_key(|(_, count)| *count)
    }
}

/// Returns whether the cause of a failure can be the fault of one operation. The others concern the whole service, or the worker.
pub fn is_about_operation(cause: &str) -> bool {
    ![cause::CONNECTION_REFUSED, cause::DNS, cause::TLS, cause::TOKEN].contains(&cause)
}

/// Quality of an outcome, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Served,
    Redirected,
    Rejected,
    Failed,
}

impl Rank {
    fn of(outcome: &str) -> Self {
        // The codes of gRPC that blame the client, as a 4xx does.
        const REJECTIONS: [u16; 8] = [3, 5, 6, 7, 9, 11, 12, 16];
        match (cause::to_status(outcome), cause::to_grpc_code(outcome)) {
            (Some(..300 | 304), _) | (_, Some(0)) => Self::Served,
            (Some(300..400), _) => Self::Redirected,
            (Some(400..500), _) => Self::Rejected,
            (_, Some(code)) if REJECTIONS.contains(&code) => Self::Rejected,
            _ if outcome == SUCCESS => Self::Served,
            _ => Self::Failed,
        }
    }
}
