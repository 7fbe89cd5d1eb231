//! Keeps connections dead for long enough to tell a long timeout from none, although the load has already recovered.

use chrono::{DateTime, TimeDelta, Utc};

use crate::{Context, calls, loads::course};
use soak_api::checkpoint::LoadHealth;

/// Time after which a request that hangs has reached the default timeout of the load.
pub(super) const FIRST_TIMEOUT: TimeDelta = TimeDelta::seconds(13);
/// Time after which the helper has seen that a connection outlasts the usual timeouts.
const LAST_TIMEOUT: TimeDelta = TimeDelta::seconds(75);
/// Time after which a wait begins too late for that.
const LATEST_START: TimeDelta = TimeDelta::seconds(10);

/// Returns whether a request can still hang on one of the connections that died at a time.
pub(super) fn are_possible(health: &LoadHealth, injected_at: DateTime<Utc>, context: &Context<'_>) -> bool {
    let can_hang =
        course::has_timeout(health, injected_at) && !calls::have_stopped_waiting(injected_at + LATEST_START, context);
    let needed = if can_hang { LAST_TIMEOUT } else { FIRST_TIMEOUT };
    health.judged_until < (injected_at + needed).timestamp_millis()
}
