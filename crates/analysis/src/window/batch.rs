//! Samples of some time.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::{
    Sketch,
    load::{Histogram, Tally},
};

/// Samples of one metric: either requests with their latencies, or other values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Batch {
    #[serde(skip_serializing_if = "Option::is_none")]
    requests: Option<Tally>,
    #[serde(skip_serializing_if = "Sketch::is_empty")]
    values: Sketch,
}

impl From<Sketch> for Batch {
    fn from(values: Sketch) -> Self {
        Self { requests: None, values }
    }
}

impl From<Tally> for Batch {
    fn from(mut requests: Tally) -> Self {
        requests.causes.clear();
        Self { requests: Some(requests), values: Sketch::default() }
    }
}

impl Batch {
    pub fn merge(&mut self, other: &Self) {
        self.values.merge(&other.values);
        if let Some(requests) = &other.requests {
            self.requests.get_or_insert_default().merge(requests);
        }
    }

    pub fn count(&self) -> u64 {
        self.requests.as_ref().map_or_else(|| self.values.count(), |requests| requests.requests)
    }

    /// Returns the [latencies](Tally::latency) of the requests, or `None` for other values.
    pub fn latency(&self) -> Option<Histogram> {
        self.requests.as_ref().map(Tally::latency)
    }

    /// Returns the latencies of a short time. If no request has succeeded, they are those of the failed ones, such as timeouts.
    fn any_latency(&self) -> Option<Histogram> {
        let requests = self.requests.as_ref()?;
        Some(if requests.succeeded.is_empty() { requests.failed.clone() } else { requests.latency() })
    }

    pub fn sketch(&self) -> Cow<'_, Sketch> {
        self.any_latency().map_or(Cow::Borrowed(&self.values), |latency| Cow::Owned(latency.short_values().collect()))
    }

    pub fn quantile(&self, q: f64) -> Option<f64> {
        self.any_latency().map_or_else(|| self.values.quantile(q), |latency| latency.quantile(q))
    }

    pub fn mean(&self) -> Option<f64> {
        self.any_latency().map_or_else(|| self.values.mean(), |latency| latency.mean())
    }

    pub fn sum(&self) -> f64 {
        self.any_latency().map_or_else(|| self.values.sum(), |latency| latency.sum())
    }

    /// Makes the latencies [coarse](Histogram::coarse).
    pub fn drop_details(&mut self) {
        self.requests = self.requests.as_ref().map(Tally::coarse);
    }
}
