//! Warning: the disruption budgets let no drain evict a pod.

use super::Claim;
use crate::Run;

pub(super) fn check(run: &Run<'_>) -> Option<Claim> {
    let reason = run.plan?.blocked_drain.as_ref()?;
    Some(Claim {
        subject: "budget".into(),
        message: format!("a drain of a node with one of the pods never ends, because {reason}"),
        fix: "give the workload at least two replicas, and one budget with maxUnavailable: 1".into(),
    })
}
