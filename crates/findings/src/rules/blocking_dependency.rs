//! Warning: requests do without a dependency that refuses them, but time out while it hangs.

use super::Claim;
use crate::Run;
use soak_api::findings::{FaultResult, RequestEffect};

pub(super) fn check(run: &Run<'_>, result: &FaultResult) -> Option<Claim> {
    let name = &result.dependency.as_ref()?.name;
    let outage = run
        .incidents
        .faults
        .iter()
        .find(|it| it.outage.is_some() && it.dependency.as_ref().is_some_and(|it| it.name == *name))?;
    // A response that has lost its data doesn't show that the dependency is optional.
    if result.hang != Some(RequestEffect::Hang) || crate::dependencies::has_empty_responses(run, outage) {
        return None;
    }
    Some(Claim {
        subject: name.clone(),
        message: format!("requests succeed while {name} is down, but time out while it hangs"),
        fix: format!(
            "give each call to {name} a short timeout, because the requests can do without it, and skip the calls for a while after they have failed"
        ),
    })
}
