//! Keeps connections dead for long enough to tell a long timeout from none, although the load has already recovered.

use chrono::{DateTime, TimeDelta, Utc};

use crate::loads::course;
use soak_api::checkpoint::LoadHealth;

/// Time after which a request that hangs has reached the default timeout of the load.
const FIRST_TIMEOUT: TimeDelta = TimeDelta::seconds(13);
/// Time after which the helper has seen that a connection outlasts the usual timeouts.
const LAST_TIMEOUT: TimeDelta = TimeDelta::seconds(75);

/// Returns whether a request can still hang on one of the connections that died at a time.
pub(super) fn are_possible(health: &LoadHealth, injected_at: DateTime<Utc>) -> bool {
    let needed = if course::has_timeout(health, injected_at) { LAST_TIMEOUT } else { FIRST_TIMEOUT };
    health.judged_until < (injected_at + needed).timestamp_millis()
}
