//! Error: requests fail after an idle time, in which connections have died as they do behind a NAT gateway.

use super::Claim;
use crate::{
    Run, recovery_advice,
    words::{self, counted},
};
use soak_api::findings::FaultResult;

pub(super) fn check(run: &Run<'_>, result: &FaultResult) -> Option<Claim> {
    let requests = counted(result.stale_requests?, "request");
    let peers = words::peers(&result.fault);
    let message = if result.fault.peers.is_some() {
        format!(
            "the pool hands out dead connections: after an idle time in which those to {peers} had died, as behind a NAT gateway, {requests} failed"
        )
    } else {
        format!("after an idle time, {requests} failed, probably on connections that a dependency had closed")
    };
    let subject = result.fault.peers.clone().unwrap_or_default();
    Some(Claim { subject, message, fix: recovery_advice::keep_alive(&peers, run.caller()) })
}
