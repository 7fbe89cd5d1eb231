//! Warning: requests time out while a dependency hangs. A test only lets it hang if they have done without it during its outage.

use super::Claim;
use crate::Run;
use soak_api::findings::{FaultResult, RequestEffect};

pub(super) fn check(_: &Run<'_>, result: &FaultResult) -> Option<Claim> {
    let name = &result.dependency.as_ref()?.name;
    if result.hang != Some(RequestEffect::Hang) {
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
