//! Warning: the start takes more than a quarter of the time that the liveness probe allows, and no startup probe protects it.

use super::{Claim, Explanation};
use crate::{Run, words::whole_seconds};
use soak_api::findings::{ExperimentGroup, Incident, IncidentKind, Lifecycle, RestartCause, Start};

const MIN_SECONDS: f64 = 5.0;
const MAX_SHARE: f64 = 0.25;
/// Time before the limit at which the inspector can have sent its last request.
const TOLERANCE_SECONDS: f64 = 5.0;
const FIX: &str = "add a startupProbe with the request of the liveness probe, and let it allow several minutes, as with periodSeconds: 5 and failureThreshold: 60";

pub(super) fn check(run: &Run<'_>, lifecycle: &Lifecycle) -> Option<Claim> {
    let Start { failed_seconds, allowed_seconds } = lifecycle.start?;
    let is_slow = failed_seconds >= MIN_SECONDS && failed_seconds > MAX_SHARE * allowed_seconds;
    if !is_slow || run.incidents.failures.iter().any(|incident| explain(run, lifecycle, incident).is_some()) {
        return None;
    }
    let [failed, allowed] = [failed_seconds, allowed_seconds].map(whole_seconds);
    Some(Claim {
        subject: "liveness".into(),
        message: format!(
            "a new container failed its liveness probe for its first {failed}, and can be killed for that after {allowed}; if a busy node or a slow dependency delays the start that much, no new pod gets ready"
        ),
        fix: FIX.into(),
    })
}

pub(super) fn explain(run: &Run<'_>, lifecycle: &Lifecycle, incident: &Incident) -> Option<Explanation> {
    let Start { failed_seconds, allowed_seconds } = lifecycle.start?;
    let has_other_cause = incident
        .fault
        .as_deref()
        .is_some_and(|path| run.fault(path).behavior.is_some_and(|kind| kind.group() != ExperimentGroup::Pods));
    let is_kill = incident.kind == IncidentKind::Restart(RestartCause::LivenessProbe) && !has_other_cause;
    (is_kill && failed_seconds + TOLERANCE_SECONDS >= allowed_seconds).then(|| Explanation {
        detail: format!(
            "a new container was still starting after the {} that the probe allows",
            whole_seconds(allowed_seconds)
        ),
        fix: FIX.into(),
    })
}
