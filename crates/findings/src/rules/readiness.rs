//! Error: requests that use a dependency succeed without it, and then the readiness probe removes all pods from their Service.

use super::Claim;
use crate::{
    Run,
    dependencies::{has_empty_responses, has_restart},
    words::whole_seconds,
};
use soak_api::findings::FaultResult;

pub(super) fn check(run: &Run<'_>, result: &FaultResult) -> Option<Claim> {
    let (dependency, outage) = result.dependency.as_ref().zip(result.outage.as_ref())?;
    let after = whole_seconds(outage.unready_after_seconds?);
    // Other requests than those of the load may need the dependency, and a container that restarts isn't ready either.
    if !dependency.is_used
        || !outage.requests.succeeds()
        || has_empty_responses(run, result)
        || has_restart(run, outage)
    {
        return None;
    }
    let name = &dependency.name;
    Some(Claim {
        subject: name.clone(),
        message: format!(
            "the readiness probe removed the pods from their Service after {name} had been down for {after}, although their requests still succeeded"
        ),
        fix: format!("don't let the readiness probe depend on {name}; probe a path that doesn't need it"),
    })
}
