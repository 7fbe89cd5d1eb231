//! The start of a test proves that there is something to test, and that must stay so.

use super::End;
use crate::Context;
use soak_analysis::load::{SCRIPT, Tally, Tolerated};
use soak_api::{
    RunState,
    checkpoint::{LoadHealth, LoadStatus},
    findings::Ending,
    format,
};
use soak_plan::Plan;

/// Time in which an operation must succeed, in milliseconds.
const START_TIME: i64 = 60_000;
/// The same for a load that gets only redirects or refusals, which no later ID changes.
const REFUSED_TIME: i64 = 15_000;
/// Time for which requests must get a 401, in milliseconds. The load renews a token of OAuth 2 sooner.
const DENIAL_TIME: i64 = 10_000;
/// Time in which an overloaded node ends the test, in milliseconds. It includes the delay of the samples of the CPU.
const BUSY_TIME: i64 = 150_000;
/// Number of seconds in which that node must have spoiled requests.
const MIN_STARVED_SECONDS: u64 = 10;
/// Maximum number of operations in a message.
const MAX_NAMED: usize = 3;

pub(super) fn find_end(plan: &Plan, status: &mut RunState, context: &Context<'_>) -> Option<End> {
    status.test_plan.as_ref()?;
    let is_gate = plan.criteria.release.is_some();
    let of_loads = status
        .loads
        .iter_mut()
        .find_map(|load| check_start(load, is_gate).or_else(|| check_credentials(load, context)));
    of_loads.or_else(|| check_node(status, context))
}

/// The release of a gate can be the fix for client errors, so only redirects and refusals end it.
fn check_start(load: &mut LoadStatus, is_gate: bool) -> Option<End> {
    let health = load.health.as_mut().filter(|health| !health.has_started)?;
    let elapsed = 1_000 * health.seconds.last_key_value()?.0 - load.activation.as_ref()?.origin?;
    let total = Tally::sum(load.totals.requests.iter().filter(|(name, _)| *name != SCRIPT).map(|(_, tally)| tally));
    let is_refused = total.successes() > 0 && total.redirects + total.denied == total.successes();
    if elapsed < if is_refused { REFUSED_TIME } else { START_TIME } {
        return None;
    }
    health.has_started = true;
    let time = format::duration(chrono::TimeDelta::seconds(elapsed / 1_000).as_seconds_f64());
    // The iterations of a k6 script for Redis or Kafka have no requests.
    if total.requests == 0 && load.totals.started <= load.totals.select(Some(SCRIPT)).requests {
        let words = load.totals.last_exception.as_ref().or(load.totals.last_error.as_ref());
        let message =
            format!("the load sent no request in {time}{}", words.map_or_default(|words| format!(": {words}")));
        return Some(End { ending: Ending::NoRequests, message });
    }
    if total.denied > total.requests / 2 {
        let message = format!("{} of the first {} requests got a 401 or a 403", total.denied, total.requests);
        return Some(End { ending: Ending::Denied, message });
    }
    (total.tolerated() > 0 && total.plain_successes() == 0 && (is_refused || !is_gate))
        .then(|| describe_responses(health, &time))
}

fn describe_responses(health: &LoadHealth, time: &str) -> End {
    let responses = health.operations.iter().filter_map(|(name, operation)| Some((name, operation.latest.as_ref()?)));
    let is_only = health.operations.len() == 1;
    let describe = |(name, Tolerated { status, location }): (&String, &Tolerated)| {
        let subject = if is_only { "each" } else { name };
        if location.is_empty() {
            format!("{subject} got a {status}")
        } else {
            format!("{subject} got a {status} to {location}")
        }
    };
    let named: Vec<String> = responses.clone().take(MAX_NAMED).map(describe).collect();
    End {
        ending: Ending::NoSuccess(responses.map(|(_, response)| response.status).next()),
        message: format!("no request got a successful response in {time}: {}", named.join(", ")),
    }
}

fn check_credentials(load: &LoadStatus, context: &Context<'_>) -> Option<End> {
    let denial = load.health.as_ref()?.denial.filter(|it| !it.is_of_fault && it.until - it.since >= DENIAL_TIME)?;
    let is_disturbed = context.disturbances.during([denial.since, denial.since].into()).is_some();
    (!is_disturbed).then(|| End {
        ending: Ending::Expired,
        message: "the credentials of the load have expired: requests that had succeeded now get a 401, although no fault was active".into(),
    })
}

fn check_node(status: &RunState, context: &Context<'_>) -> Option<End> {
    let started_at = status.alerts.as_ref()?.first_cycle_at?;
    let state = status.checks.as_ref().filter(|_| (context.now - started_at).num_milliseconds() <= BUSY_TIME)?;
    let excused = state.results.iter().filter(|result| result.evidence.is_node_busy);
    let seconds = excused.filter_map(|result| Some(state.bad_seconds.get(&result.status.name)?.starved)).max()?;
    (seconds >= MIN_STARVED_SECONDS).then(|| End {
        ending: Ending::BusyNode,
        message: "other programs overload the node and starve the pods, so requests fail or are slow before any fault"
            .into(),
    })
}
