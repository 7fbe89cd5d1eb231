//! Warning: a connection that was busy throughout the steady load has no successor, and its traffic is gone.

use super::{Claim, Place};
use crate::{
    Run,
    recovery_advice::SUBSCRIBE_AGAIN,
    words::{self, count, counted},
};
use soak_api::findings::LostConnections;

pub(super) fn check(run: &Run<'_>) -> Option<(Claim, Place)> {
    let LostConnections { dependency, before, after, fault, since, .. } = run.incidents.lost_connections.first()?;
    let message = format!(
        "a consumer or a subscription has probably stopped: since {}, each pod with that fault has only {} of its {} to {dependency}, and their traffic hasn't returned within a minute",
        words::title(&run.fault(fault)),
        count(*after),
        counted((*before).into(), "busy connection"),
    );
    let claim = Claim { subject: dependency.clone(), message, fix: SUBSCRIBE_AGAIN.into() };
    Some((claim, Place::during(Some(fault.clone()), Some(*since))))
}
