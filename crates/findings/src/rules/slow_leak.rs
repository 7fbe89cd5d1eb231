//! Warning: the heap has grown steadily at one site until the first fault of the network, but too little for a leak.

use super::Claim;
use crate::{Run, advice, words};
use soak_api::{
    checkpoint::{NextStep, SlowLeak},
    format,
};

pub(super) fn check(run: &Run<'_>) -> Option<Claim> {
    // Until the end, the growth can still become a leak.
    if !run.is_judged() {
        return None;
    }
    let SlowLeak { site, per_hour, hours_to_decide } =
        run.summary.checks.iter().find_map(|it| it.evidence.leak.as_ref()?.slow_leak.as_ref())?;
    let step = NextStep::RunLonger { hours: *hours_to_decide };
    Some(Claim {
        subject: words::name_site(site),
        message: format!(
            "the heap grew steadily by {} per hour in {site} until the first network fault, which was too short to tell a leak from a cache",
            format::bytes(*per_hour)
        ),
        fix: format!("{}; or look at what keeps the objects of {site}", advice::for_open_leak(step, None, run.plan)),
    })
}
