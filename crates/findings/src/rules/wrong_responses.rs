//! Errors: a successful response has the data of another URL, or stays empty after a fault. Warning: it is empty only during the fault.

use chrono::DateTime;

use super::{Claim, Place};
use crate::{
    Run,
    words::{self, counted, whole_seconds},
};
use soak_analysis::content::MixUps;
use soak_api::findings::{ContentResults, EmptyResponses, ExperimentGroup, ExperimentKind};

const SHARED_STATE: &str = "keep the data of a request in local variables, and not in a global one or in a field of an object that requests share; if the service has a cache, its key must have all parameters";
const SHIFTED_REPLIES: &str = "close a connection after a timeout or a canceled call, because the next call on it gets the late reply; if a client library pools the connections, upgrade it";
const CACHED_ERROR: &str = "don't turn an error into an empty result, and never cache such a result; respond with status 503, or with the last good result";
const HIDDEN_ERROR: &str = "respond with status 503 if the data can't be read, and abort a response that has begun, because clients take an empty result for the truth";

/// Returns the results of all loads that check their responses.
pub(crate) fn results<'a>(run: &Run<'a>) -> impl Iterator<Item = &'a ContentResults> + use<'a> {
    run.summary.loads.iter().filter_map(|load| load.content.as_deref())
}

/// Returns the empty responses of each request that a fault has caused.
pub(crate) fn empty<'a>(run: &Run<'a>) -> impl Iterator<Item = &'a EmptyResponses> + use<'a> {
    results(run).flat_map(|results| results.empty.values()).filter(|empty| !empty.faults.is_empty())
}

pub(super) fn foreign(run: &Run<'_>) -> Option<(Claim, Place)> {
    let of_loads = results(run).filter_map(|it| Some((it.mix_ups.as_ref()?, it.mix_ups_during.clone())));
    let of_bursts = run.incidents.faults.iter().filter_map(|it| Some((it.mix_ups.as_ref()?, Some(it.fault.path()))));
    let all: Vec<(&MixUps, Option<String>)> = of_loads.chain(of_bursts).collect();
    let count = all.iter().fold(0_u64, |sum, (mix_ups, _)| sum.saturating_add(mix_ups.count));
    // The part with most of them is the surest way to repeat them.
    let (MixUps { at, url, other_url, fields, .. }, during) =
        all.into_iter().max_by_key(|(mix_ups, _)| mix_ups.count)?;
    let fault = during.as_deref().filter(|it| it.contains('/')).map(|path| run.fault(path));
    let kind = fault.as_ref().and_then(|fault| fault.behavior);
    let time = match &fault {
        Some(fault) if kind.is_some_and(ExperimentKind::is_of_network) => format!("after {}", words::title(fault)),
        Some(fault) => format!("with {}", words::title(fault)),
        None => "without any fault".into(),
    };
    let cancels_calls = kind.is_some_and(|it| it.group() == ExperimentGroup::Network || it == ExperimentKind::Abort);
    let fields = if fields.is_empty() { String::new() } else { format!(" in {}", fields.join(", ")) };
    let claim = Claim {
        subject: "foreign".into(),
        message: format!(
            "{} had the data of another request; {time}, GET {url} returned the data of GET {other_url}{fields}",
            counted(count, "successful response")
        ),
        fix: if cancels_calls { SHIFTED_REPLIES } else { SHARED_STATE }.into(),
    };
    Some((claim, Place::during(during, DateTime::from_timestamp_millis(*at))))
}

fn has_error(empty: &EmptyResponses) -> bool {
    empty.lasting.as_ref().is_some_and(|lasting| lasting.has_returned)
}

pub(super) fn stays_empty(run: &Run<'_>) -> Option<(Claim, Place)> {
    let first = empty(run).filter(|it| has_error(it)).min_by_key(|it| it.first_at)?;
    let count = empty(run)
        .filter(|it| has_error(it))
        .flat_map(|it| &it.lasting)
        .fold(0_u64, |sum, it| sum.saturating_add(it.count));
    let lasting = first.lasting.as_ref()?;
    let claim = Claim {
        subject: "empty".into(),
        message: format!(
            "GET {} succeeded without its data for {} after {}; {} stayed empty although the dependency was back",
            first.url,
            whole_seconds(lasting.seconds),
            words::title(&run.fault(&lasting.fault)),
            counted(count, "response")
        ),
        fix: CACHED_ERROR.into(),
    };
    Some((claim, Place::during(Some(lasting.fault.clone()), first.first_at)))
}

pub(super) fn empty_success(run: &Run<'_>) -> Option<(Claim, Place)> {
    let first = empty(run).filter(|it| !has_error(it)).min_by_key(|it| it.first_at)?;
    let path = first.faults.first()?;
    let others = match empty(run).filter(|it| !has_error(it)).count() as u64 - 1 {
        0 => String::new(),
        count => format!(" and {}", counted(count, "other operation")),
    };
    let after =
        first.lasting.as_ref().map_or_default(|it| format!(", and still {} after it", whole_seconds(it.seconds)));
    let claim = Claim {
        subject: String::new(),
        message: format!(
            "GET {}{others} succeeded without data during {}{after}",
            first.url,
            words::title(&run.fault(path))
        ),
        fix: if first.lasting.is_some() { CACHED_ERROR } else { HIDDEN_ERROR }.into(),
    };
    Some((claim, Place::during(Some(path.clone()), first.first_at)))
}
