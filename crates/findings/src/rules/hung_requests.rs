//! Warning: requests hang on dead connections until the fault ends, while others succeed.

use super::Claim;
use crate::{
    Run, recovery_advice,
    words::{self, counted},
};
use soak_api::findings::FaultResult;

pub(super) fn check(run: &Run<'_>, result: &FaultResult) -> Option<Claim> {
    let connections = counted(result.hung_connections?, "dead connection");
    // The error about a missing recovery or a restart has the same fix.
    let path = result.fault.path();
    if run.incidents.failures.iter().any(|incident| incident.fault.as_ref() == Some(&path)) {
        return None;
    }
    Some(Claim {
        subject: result.fault.step.clone(),
        message: format!(
            "requests hung for more than a minute on {connections} to {}, while others succeeded; after a failover, only TCP's own timeout of about 15 minutes would free their workers",
            words::peers(&result.fault)
        ),
        fix: recovery_advice::add_timeout(&words::peers(&result.fault), run.caller()),
    })
}
