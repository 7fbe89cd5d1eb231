//! Reason why a container has ended. Most reasons are only in events and logs, so this is the one place that reads their messages.

use chrono::{DateTime, TimeDelta, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::records::EventRecord;

/// Time within which a container ends after its probe has failed. It includes the hook and the grace period.
const KILL_TIME: TimeDelta = TimeDelta::minutes(2);
/// Exit codes of a program that a signal has ended, or that has handled it.
const SIGNALED: [i32; 3] = [0, 137, 143];
/// Start of the message of an event that stands for many with the same reason. The rest is the message of the latest one.
const COMBINED: &str = "(combined from similar events): ";
/// Words with which Node.js and the JVM report the limit of their heap.
const HEAP_LIMITS: [&str; 3] = [
    "JavaScript heap out of memory",
    "OutOfMemoryError: Java heap space",
    "OutOfMemoryError: GC overhead limit exceeded",
];
/// Words with which Go and Rust report a panic.
const PANICS: [&str; 3] = ["panic: ", "fatal error: ", " panicked at "];

/// Reason why a container has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RestartCause {
    /// The kubelet has killed it for its liveness probe.
    LivenessProbe,
    /// The kubelet has killed it for its startup probe.
    StartupProbe,
    /// The kernel has killed it at its memory limit.
    MemoryLimit,
    /// The runtime has reached the limit of the heap.
    HeapLimit,
    /// The program has panicked.
    Panic,
    /// The program has exited.
    Exit,
    /// The events of the pod can't be read.
    #[default]
    #[serde(other)]
    Unknown,
}

/// End of a container that its pod restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Restart {
    /// Name of the pod. If the monitor has a `cluster`, it starts with the name of the cluster.
    pub pod: String,
    /// Time at which the container has ended.
    pub at: DateTime<Utc>,
    /// Time at which the kubelet has started to kill it for a probe, if an event says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub killed_at: Option<DateTime<Utc>>,
    /// Time at which the operator has learned of it.
    pub seen_at: DateTime<Utc>,
    /// Reason of the end.
    pub cause: RestartCause,
    /// Exit code of the container.
    pub exit_code: i32,
    /// Whether other programs starved the pod while its probe failed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_node_busy: bool,
    /// Whether a fault of the run has killed it, or it has ended during the outage around that crash.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_injected: bool,
}

impl Restart {
    /// Maximum number of restarts that a monitor keeps.
    pub const MAX: usize = 16;
    /// Longest time for which the kubelet delays a restart, and then reports it.
    pub const BACK_OFF: TimeDelta = TimeDelta::minutes(6);
}

/// Probes that can kill a container.
#[derive(Clone, Copy, Debug, Default)]
pub struct Probes {
    /// Whether the container has a liveness probe.
    pub has_liveness: bool,
    /// Earliest time at which its startup probe can have used up its attempts.
    pub startup_deadline: Option<DateTime<Utc>>,
}

/// All that is known about the end of a container.
#[derive(Clone, Copy, Debug)]
pub struct ContainerEnd<'a> {
    /// Time of the end.
    pub at: DateTime<Utc>,
    /// Whether the kubelet reports the reason `OOMKilled`.
    pub is_oom_killed: bool,
    /// Exit code of the container.
    pub exit_code: i32,
    /// Probes of the container.
    pub probes: Probes,
    /// Events of the pod. Unset if they can't be read.
    pub events: Option<&'a [EventRecord]>,
    /// End of the log of the container.
    pub log: &'a str,
}

impl ContainerEnd<'_> {
    /// Returns whether a signal can have ended the program.
    pub fn is_signaled(&self) -> bool {
        SIGNALED.contains(&self.exit_code)
    }

    /// Returns the reason of the end.
    pub fn cause(&self) -> RestartCause {
        let is_signaled = self.is_signaled();
        let has_logged = |words: &[&str]| self.exit_code != 0 && words.iter().any(|it| self.log.contains(it));
        if self.is_oom_killed {
            return RestartCause::MemoryLimit;
        }
        if has_logged(&HEAP_LIMITS) {
            return RestartCause::HeapLimit;
        }
        // The kubelet drops events if a pod has many. An earlier kill or a failed probe then explains a signal too.
        let killed = self.events.into_iter().flatten().filter_map(|event| {
            let is_recent = self.at - event.at <= KILL_TIME;
            let probe = match read_probe(event)? {
                ProbeEvent::Kill(probe) if is_recent || is_signaled => probe,
                ProbeEvent::StartupFailed if is_signaled && self.has_missed_startup() => RestartCause::StartupProbe,
                ProbeEvent::LivenessFailed if is_signaled && is_recent => RestartCause::LivenessProbe,
                ProbeEvent::Combined if is_signaled && is_recent && self.probes.has_liveness => {
                    RestartCause::LivenessProbe
                }
                _ => return None,
            };
            Some((event.at, probe))
        });
        match killed.max_by_key(|(at, _)| *at) {
            Some((_, probe)) if is_signaled || !has_logged(&PANICS) => probe,
            _ if !is_signaled && has_logged(&PANICS) => RestartCause::Panic,
            _ if self.events.is_some() => RestartCause::Exit,
            _ => RestartCause::Unknown,
        }
    }

    /// Returns the time at which the kubelet has started to kill the container for a probe. Its grace period can outlast the fault.
    pub fn killed_at(&self) -> Option<DateTime<Utc>> {
        let kills = self.events?.iter().filter(|event| matches!(read_probe(event), Some(ProbeEvent::Kill(_))));
        kills.map(|event| event.at).filter(|at| *at <= self.at && self.at - *at <= KILL_TIME).max()
    }

    /// Returns whether the container has ended when its startup probe ran out of attempts. Earlier failures of that probe are normal.
    fn has_missed_startup(&self) -> bool {
        self.probes.startup_deadline.is_some_and(|deadline| deadline <= self.at && self.at - deadline <= KILL_TIME)
    }
}

/// Event about a probe.
enum ProbeEvent {
    /// The kubelet kills the container for this probe.
    Kill(RestartCause),
    LivenessFailed,
    StartupFailed,
    /// Probes have failed, and the event only says that the latest one was the readiness probe.
    Combined,
}

fn read_probe(EventRecord { reason, message, .. }: &EventRecord) -> Option<ProbeEvent> {
    let latest = message.strip_prefix(COMBINED).unwrap_or(message);
    match reason.as_str() {
        "Killing" if message.contains("failed liveness probe") => Some(ProbeEvent::Kill(RestartCause::LivenessProbe)),
        "Killing" if message.contains("failed startup probe") => Some(ProbeEvent::Kill(RestartCause::StartupProbe)),
        "Unhealthy" if latest.starts_with("Liveness probe failed") => Some(ProbeEvent::LivenessFailed),
        "Unhealthy" if latest.starts_with("Startup probe failed") => Some(ProbeEvent::StartupFailed),
        "Unhealthy" if message.starts_with(COMBINED) => Some(ProbeEvent::Combined),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use RestartCause::*;

    #[test]
    fn each_end_has_its_reason() {
        let at = DateTime::UNIX_EPOCH + TimeDelta::days(1);
        let event = |seconds_earlier, reason: &str, message: &str| {
            let (reason, message) = (reason.into(), message.into());
            vec![EventRecord { at: at - TimeDelta::seconds(seconds_earlier), reason, message, ..Default::default() }]
        };
        let kill = |seconds| Some(event(seconds, "Killing", "Container app failed liveness probe, will be restarted"));
        let missed = |seconds| Some(event(seconds, "Unhealthy", "Liveness probe failed: timeout"));
        let startup = Some(event(5, "Killing", "Container app failed startup probe, will be restarted"));
        for (exit_code, events, log, expected) in [
            (0, kill(10), "", LivenessProbe),
            (1, kill(10), "", LivenessProbe),
            (137, kill(900), "", LivenessProbe),
            (137, missed(20), "", LivenessProbe),
            (143, startup, "", StartupProbe),
            (1, kill(900), "", Exit),
            (1, missed(20), "", Exit),
            (137, missed(900), "", Exit),
            (2, kill(10), "panic: nil map", Panic),
            (2, None, "panic: nil map", Panic),
            (139, Some(Vec::new()), "FATAL ERROR: Reached heap limit - JavaScript heap out of memory", HeapLimit),
            (1, Some(Vec::new()), "http: panic serving 10.0.0.1: nil map", Exit),
            (137, None, "", Unknown),
        ] {
            let probes = Probes::default();
            let end = ContainerEnd { at, is_oom_killed: false, exit_code, probes, events: events.as_deref(), log };
            assert_eq!(end.cause(), expected, "{end:?}");
            assert_eq!(ContainerEnd { is_oom_killed: true, ..end }.cause(), MemoryLimit);
        }
    }

    #[test]
    fn failed_probe_explains_signal_without_event_about_kill() {
        let at = DateTime::UNIX_EPOCH + TimeDelta::days(1);
        let liveness = Probes { has_liveness: true, startup_deadline: None };
        let startup = |seconds| Probes { has_liveness: true, startup_deadline: Some(at - TimeDelta::seconds(seconds)) };
        let combined = |message: &str| format!("{COMBINED}{message}");
        for (exit_code, probes, message, expected) in [
            (137, liveness, combined("Liveness probe failed: read tcp 10.0.0.1:40112"), LivenessProbe),
            (143, liveness, combined("Readiness probe failed: read tcp 10.0.0.1:40113"), LivenessProbe),
            (143, Probes::default(), combined("Readiness probe failed: read tcp 10.0.0.1:40113"), Exit),
            (143, liveness, "Readiness probe failed: timeout".into(), Exit),
            (1, liveness, combined("Liveness probe failed: read tcp 10.0.0.1:40112"), Exit),
            (143, startup(2), "Startup probe failed: connection refused".into(), StartupProbe),
            (137, startup(32), combined("Startup probe failed: connection refused"), StartupProbe),
            (0, startup(-40), "Startup probe failed: connection refused".into(), Exit),
            (137, startup(900), "Startup probe failed: connection refused".into(), Exit),
            (1, startup(2), "Startup probe failed: connection refused".into(), Exit),
        ] {
            let reason = "Unhealthy".into();
            let events = [EventRecord { at: at - TimeDelta::seconds(20), reason, message, ..Default::default() }];
            let end = ContainerEnd { at, is_oom_killed: false, exit_code, probes, events: Some(&events), log: "" };
            assert_eq!(end.cause(), expected, "{end:?}");
        }
    }
}
