//! Warning: the heap of Node.js or of a JVM may grow beyond the memory limit of its container.

use super::{Claim, Explanation, growing_queue::has_error_about_memory};
use crate::Run;
use soak_api::{
    checkpoint::Runtime,
    findings::{ExperimentKind, Incident, IncidentKind, Lifecycle, OversizedHeap, RestartCause},
    format,
};

/// Share of the memory that the fix gives to the heap. Stacks, buffers and code need the rest.
const SHARE: f64 = 0.75;
const MEBIBYTE: f64 = 1_048_576.0;

pub(super) fn check(run: &Run<'_>, lifecycle: &Lifecycle) -> Option<Claim> {
    let Explanation { detail, fix } = describe(lifecycle)?;
    // After a leak, the kill is only a detail of another finding.
    let is_explained = |incident| explain(run, lifecycle, incident).is_some() && !has_error_about_memory(run);
    if run.incidents.failures.iter().any(is_explained) {
        return None;
    }
    Some(Claim {
        subject: if lifecycle.runtime == Runtime::Jvm { "jvm" } else { "node" }.into(),
        message: format!("{detail}; so under load, the kernel can kill it before the runtime collects its garbage"),
        fix,
    })
}

pub(super) fn explain(run: &Run<'_>, lifecycle: &Lifecycle, incident: &Incident) -> Option<Explanation> {
    // A queue that grows during an outage would also fill a smaller heap.
    let is_of_outage =
        incident.fault.as_deref().is_some_and(|it| run.fault(it).behavior == Some(ExperimentKind::Outage));
    if incident.kind != IncidentKind::Restart(RestartCause::MemoryLimit) || is_of_outage {
        return None;
    }
    describe(lifecycle)
}

fn describe(lifecycle: &Lifecycle) -> Option<Explanation> {
    let OversizedHeap { heap_limit, memory_limit } = lifecycle.oversized_heap?;
    let mebibytes = (SHARE * memory_limit / MEBIBYTE).floor();
    // A percentage would be one of the node's memory if the JVM doesn't see its cgroup.
    let (setting, other_cause) = match lifecycle.runtime {
        Runtime::Jvm => {
            (format!("-Xmx{mebibytes}m"), "; if you have set no -Xmx, the JVM doesn't see its limit, so update it")
        }
        _ => (format!("--max-old-space-size={mebibytes}"), ""),
    };
    let [heap, memory] = [heap_limit, memory_limit].map(format::bytes);
    Some(Explanation {
        detail: format!(
            "{} lets its heap grow to {heap}, but the container has only {memory}",
            lifecycle.runtime.title()
        ),
        fix: format!(
            "set the heap limit below the memory limit, as with {setting}, or raise the memory limit{other_cause}"
        ),
    })
}
