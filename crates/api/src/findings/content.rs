//! Content of the responses of a load: data of other requests, and responses that faults have left empty.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use soak_analysis::content::MixUps;

/// Results of `checkResponses`.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ContentResults {
    /// Number of successful responses to `GET` after the workers had learned what is normal.
    pub responses: u64,
    /// Number of those that were compared with it.
    pub compared: u64,
    /// Largest number of URLs that one worker has learned.
    pub urls: u32,
    /// Number of those that could show a mix-up.
    pub distinct_urls: u32,
    /// Whether a worker has learned during a network fault. Later responses aren't judged.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_learned_fault: bool,
    /// Responses with the data of another URL.
    pub mix_ups: Option<MixUps>,
    /// Fault as `PHASE/STEP`, or else the phase, in which the first of them has occurred.
    pub mix_ups_during: Option<String>,
    /// Time of the first empty response during the latest fault that had one, by the name of its request.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub empty_since: BTreeMap<String, DateTime<Utc>>,
    /// Empty responses by the name of their request.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub empty: BTreeMap<String, EmptyResponses>,
}

/// Empty responses to the requests with one name. If the first one has come without a fault, no field is set, because they are normal.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct EmptyResponses {
    /// Path and query of the first one.
    pub url: String,
    /// Time of the first one.
    pub first_at: Option<DateTime<Utc>>,
    /// First 16 faults as `PHASE/STEP` that had some, the latest one last.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    /// Time of the latest one that any fault has had.
    pub last_at: Option<DateTime<Utc>>,
    /// Responses that stayed empty after a fault.
    pub lasting: Option<LastingEmptiness>,
}

/// Responses that were still empty more than ten seconds after a fault.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct LastingEmptiness {
    /// Fault as `PHASE/STEP` after which they have lasted longest.
    pub fault: String,
    /// Time from its end to the last of them.
    pub seconds: f64,
    /// Number of responses.
    pub count: u64,
    /// Whether the data was back later. Otherwise, someone may have deleted it.
    pub has_returned: bool,
}

impl ContentResults {
    /// Returns whether responses have stayed empty after a fault, and their data hasn't returned yet.
    pub fn awaits_return(&self) -> bool {
        self.empty.values().flat_map(|empty| &empty.lasting).any(|lasting| !lasting.has_returned)
    }
}
