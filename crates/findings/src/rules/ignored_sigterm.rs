//! Warning: the kubelet kills a container at the end of its grace period.

use super::Claim;
use crate::{
    Run,
    words::{self, whole_seconds},
};
use soak_api::findings::{Finding, FirstProcess, Lifecycle, Stop, StopEnd};

const SHELLS: [&str; 6] = ["ash", "bash", "busybox", "dash", "sh", "zsh"];

pub(super) fn check(_: &Run<'_>, lifecycle: &Lifecycle) -> Option<Claim> {
    let stop = lifecycle.stop.filter(|stop| stop.end == StopEnd::Killed)?;
    let FirstProcess { name, is_wrapper, handles_sigterm } = lifecycle.first_process.as_ref()?;
    // A script has its own name.
    let is_shell = SHELLS.contains(&name.as_str()) || name.rsplit_once('.').is_some_and(|(_, ending)| ending == "sh");
    let fix = if *is_wrapper && is_shell {
        format!("let {name} start the program with exec, so that the program becomes PID 1 and gets SIGTERM")
    } else if *is_wrapper {
        format!("let {name} pass SIGTERM on, or start the program without it, and let the program exit on that signal")
    } else if *handles_sigterm {
        "handle SIGTERM: close the server, finish the open requests and exit; if that needs longer, raise terminationGracePeriodSeconds".into()
    } else {
        "handle SIGTERM, which PID 1 ignores by default: close the server, finish the open requests and exit".into()
    };
    let grace = whole_seconds(stop.grace_seconds.into());
    Some(Claim {
        subject: words::name_site(name),
        message: format!(
            "a deleted pod kept running until it was killed after its grace period of {grace}, with {name} as PID 1; so each rollout and drain waits that long, and then cuts off all open work"
        ),
        fix,
    })
}

/// Returns the gap for pods that have outlasted the wait, but not their grace period.
pub(crate) fn gap(lifecycle: &Lifecycle) -> Option<Finding> {
    let stop = lifecycle.stop.filter(|stop| stop.end == StopEnd::Open)?;
    let [grace, wait] = [stop.grace_seconds, Stop::MAX_WAIT_SECONDS].map(|seconds| whole_seconds(seconds.into()));
    let part = format!("how deleted pods end (because they still ran after {wait}, and their grace period is {grace})");
    Some(Finding {
        fix: "delete a pod, and see whether it needs its whole grace period".into(),
        ..words::not_tested(&part)
    })
}
