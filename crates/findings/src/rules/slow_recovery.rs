//! Warning: the service needs minutes to recover from a long outage, usually because its back-off has grown.

use super::Claim;
use crate::{Run, words::whole_seconds};
use soak_api::findings::FaultResult;

/// Duration in seconds from which an outage is long, so that it has more than the usual time to recover.
const LONG_OUTAGE: f64 = 110.0;
/// That usual time in seconds.
const USUAL_RECOVERY: f64 = 90.0;

pub(super) fn check(_: &Run<'_>, result: &FaultResult) -> Option<Claim> {
    let outage = result.outage.as_ref().filter(|outage| outage.seconds >= LONG_OUTAGE)?;
    let recovery = whole_seconds(result.slowest_recovery_seconds.filter(|seconds| *seconds > USUAL_RECOVERY)?);
    let (name, outage) = (&result.dependency.as_ref()?.name, whole_seconds(outage.seconds));
    Some(Claim {
        subject: name.clone(),
        message: format!("after {name} was down for {outage}, the service needed another {recovery} to recover"),
        fix: format!(
            "limit the back-off of the calls to {name}, and the open time of its circuit breaker, to 30 seconds"
        ),
    })
}
