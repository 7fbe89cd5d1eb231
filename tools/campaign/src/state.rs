//! State that all parts of a session share: the progress of the script, statistics and the history.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use http::Method;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::{mpsc, watch};

use crate::{
    history::Recorder,
    script::{EnvironmentFault, EventFault, Script, Trigger, WriteFault},
};

/// Maximum delay of watch events.
pub const MAX_EVENT_DELAY: Duration = Duration::from_secs(2);
/// Time in which delayed events pass before the proxy holds back the next ones.
const PASS_TIME: Duration = Duration::from_millis(200);
/// Age of stale lists.
const STALE_MILLISECONDS: u128 = 1_500;

struct Progress {
    script: Script,
    writes: u32,
    events: u32,
}

/// Lists that the proxy returns after a restart of the operator.
#[derive(Default)]
struct StaleLists {
    /// Start of the operator that gets the lists (see [`Process::starts`](crate::process::Process::starts)).
    start: u32,
    /// Resource version of the lists.
    version: Option<u64>,
    /// Paths for which the operator already got a stale list.
    listed: BTreeSet<String>,
}

/// State that all parts of a session share.
pub struct SessionState {
    /// Records the history.
    pub recorder: Recorder,
    progress: Mutex<Progress>,
    enabled: AtomicBool,
    cut_until: watch::Sender<Option<Instant>>,
    environment: mpsc::UnboundedSender<EnvironmentFault>,
    counts: Mutex<BTreeMap<String, u64>>,
    stale: Mutex<StaleLists>,
    /// Changes that other clients have made to targets.
    done: Mutex<BTreeSet<&'static str>>,
    /// Names of objects whose faults are being reverted. After the first attempt to revert, also the time until which it is rejected.
    reverting: Mutex<BTreeMap<String, Option<Instant>>>,
    down_until: Mutex<Option<Instant>>,
}

impl SessionState {
    /// Starts a script. The receiver returns the faults of the environment.
    pub fn new(script: Script) -> (Self, mpsc::UnboundedReceiver<EnvironmentFault>) {
        let (environment, receiver) = mpsc::unbounded_channel();
        let state = Self {
            recorder: Recorder::default(),
            progress: Mutex::new(Progress { script, writes: 0, events: 0 }),
            enabled: AtomicBool::new(true),
            cut_until: watch::Sender::new(None),
            environment,
            counts: Mutex::default(),
            stale: Mutex::default(),
            done: Mutex::default(),
            reverting: Mutex::default(),
            down_until: Mutex::default(),
        };
        (state, receiver)
    }

    /// Disables all further faults.
    pub fn disable_faults(&self) {
        self.enabled.store(false, Ordering::Relaxed);
    }

    /// Counts a fault.
    pub fn count(&self, kind: &str) {
        *self.counts.lock().entry(kind.to_owned()).or_default() += 1;
    }

    /// Returns the number of faults by kind.
    pub fn counts(&self) -> BTreeMap<String, u64> {
        self.counts.lock().clone()
    }

    /// Returns the fault to inject into this write.
    pub fn next_write_fault(&self, key: &str, method: &Method, path: &str) -> Option<WriteFault> {
        if !self.enabled.load(Ordering::Relaxed) || key == "lease" {
            return None;
        }
        let mut progress = self.progress.lock();
        progress.writes += 1;
        let writes = progress.writes;
        while progress.script.environment.first().is_some_and(|(at, _)| *at <= writes) {
            let (_, environment) = progress.script.environment.remove(0);
            // The receiver exists until the end of the session.
            let _ = self.environment.send(environment);
        }
        let next = progress.script.writes.iter().position(|(trigger, fault)| {
            let is_due = match trigger {
                Trigger::Nth(at) => *at <= writes,
                Trigger::Key(name) => name == key,
                Trigger::Prefix(prefix) => key.starts_with(prefix),
            };
            is_due && is_applicable(fault, key, method, path)
        })?;
        let (_, fault) = progress.script.writes.remove(next);
        drop(progress);
        self.count(&fault_kind(&format!("{fault:?}")));
        Some(fault)
    }

    /// Returns the fault to inject into this watch event.
    pub fn next_event_fault(&self) -> Option<EventFault> {
        if !self.enabled.load(Ordering::Relaxed) {
            return None;
        }
        let mut progress = self.progress.lock();
        progress.events += 1;
        let events = progress.events;
        progress.script.events.first().filter(|(at, _)| *at <= events)?;
        let (_, fault) = progress.script.events.remove(0);
        drop(progress);
        self.count(&fault_kind(&format!("{fault:?}")));
        Some(fault)
    }

    /// Returns how long to delay a watch event that arrives now. Delayed events pass together, so their delays don't add up.
    pub fn event_delay(&self) -> Duration {
        if !self.enabled.load(Ordering::Relaxed) || !self.progress.lock().script.late_events {
            return Duration::ZERO;
        }
        event_delay(Duration::from_millis(u64::try_from(self.recorder.now()).unwrap_or(0)))
    }

    /// Records a change that another client has made.
    pub fn record_change(&self, change: &'static str) {
        self.done.lock().insert(change);
    }

    /// Returns whether another client has made this change.
    pub fn has_changed(&self, change: &str) -> bool {
        self.done.lock().contains(change)
    }

    /// Records that no operator can work normally for this time.
    pub fn outage(&self, time: Duration) {
        let now = self.recorder.now();
        self.recorder.outage(now, now + time.as_millis());
    }

    /// Updates the targets that are being reverted from the stored status of an injection.
    pub fn track_injection(&self, status: &Value) {
        let is_reverting = status["phase"] == "Reverting";
        let mut reverting = self.reverting.lock();
        for entry in status["journal"].as_array().into_iter().flatten() {
            let names = [&entry["target"]["name"], &entry["revert"]["object"]["name"]];
            for name in names.into_iter().filter_map(Value::as_str) {
                if is_reverting {
                    reverting.entry(name.to_owned()).or_default();
                } else {
                    reverting.remove(name);
                }
            }
        }
    }

    /// Returns whether to reject a write, because it reverts a fault too early for the script.
    pub fn is_revert_denied(&self, path: &str, body: &Value) -> bool {
        let Some(milliseconds) = self.progress.lock().script.deny_revert else { return false };
        if !self.enabled.load(Ordering::Relaxed) {
            return false;
        }
        let mut reverting = self.reverting.lock();
        let is_target = |name: &str| path.split('/').any(|part| part == name) || body["metadata"]["name"] == name;
        let Some((_, until)) = reverting.iter_mut().find(|(name, _)| is_target(name)) else { return false };
        let time = Duration::from_millis(milliseconds);
        let first = until.is_none();
        let until = *until.get_or_insert_with(|| Instant::now() + time);
        drop(reverting);
        if first {
            self.outage(time);
        }
        Instant::now() < until
    }

    /// Delays the next start of an operator.
    pub fn stay_down(&self, time: Duration) {
        *self.down_until.lock() = Some(Instant::now() + time);
    }

    /// Returns the time until which no operator is started.
    pub fn down_until(&self) -> Option<Instant> {
        *self.down_until.lock()
    }

    /// Interrupts all connections for this time.
    pub fn cut(&self, time: Duration) {
        self.outage(time);
        self.cut_until.send_replace(Some(Instant::now() + time));
    }

    /// Returns whether connections are interrupted.
    pub fn is_cut(&self) -> bool {
        self.cut_until.borrow().is_some_and(|until| Instant::now() < until)
    }

    /// Waits until connections are interrupted.
    pub async fn wait_until_cut(&self) {
        let mut cut = self.cut_until.subscribe();
        cut.mark_unchanged();
        if cut.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Returns old lists to the operator after this start.
    pub fn use_stale_lists(&self, start: u32) {
        let now = self.recorder.now();
        let version = self.recorder.with(|history| {
            let old = history.versions.iter().filter(|version| version.at + STALE_MILLISECONDS < now);
            old.map(super::history::Version::revision).max()
        });
        *self.stale.lock() = StaleLists { start, version, listed: BTreeSet::new() };
    }

    /// Returns the resource version for a stale list. Only the first list of each path is stale, because servers never return older lists
    /// later.
    pub fn stale_version(&self, start: u32, path: &str, method: &str) -> Option<u64> {
        let listed = ["/soakruns", "/failureinjections", "/pods"].iter().any(|end| path.ends_with(end));
        let mut stale = self.stale.lock();
        if stale.start != start || !listed || method != "GET" || !stale.listed.insert(path.to_owned()) {
            return None;
        }
        stale.version
    }
}

fn event_delay(now: Duration) -> Duration {
    let since_pass = Duration::from_millis(u64::try_from(now.as_millis() % MAX_EVENT_DELAY.as_millis()).unwrap_or(0));
    if since_pass < PASS_TIME { Duration::ZERO } else { MAX_EVENT_DELAY.saturating_sub(since_pass) }
}

/// Returns whether a fault can be injected into a write.
fn is_applicable(fault: &WriteFault, key: &str, method: &Method, path: &str) -> bool {
    match fault {
        // A conflict on another object would be a regular failure of the step.
        WriteFault::Refuse(409) => path.contains("/soakruns/") || path.contains("/failureinjections/"),
        // It does not matter which client restores a deleted object.
        WriteFault::Squat => {
            let is_supported = path.ends_with("/pods") || path.ends_with("/configmaps");
            method == Method::POST && is_supported && !key.ends_with("t-restore")
        }
        _ => true,
    }
}

/// Returns the kind of a fault from its debug output: the name and the status code.
pub fn fault_kind(text: &str) -> String {
    let name = text.split('(').next().unwrap_or_default();
    let code = text.strip_prefix(name).unwrap_or_default().trim_matches(['(', ')']);
    let has_code = matches!(name, "Refuse" | "CommitAndRefuse");
    if has_code { format!("{name}{code}") } else { name.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(writes: Vec<(Trigger, WriteFault)>) -> SessionState {
        SessionState::new(Script { writes, ..Script::default() }).0
    }

    #[test]
    fn write_fault_is_injected_once_into_next_applicable_write() {
        let state = state(vec![
            (Trigger::Nth(2), WriteFault::Squat),
            (Trigger::Key("status a".into()), WriteFault::KillBefore),
        ]);
        assert_eq!(state.next_write_fault("POST pods a", &Method::POST, "/n/pods"), None);
        assert_eq!(state.next_write_fault("status b", &Method::PUT, "/soakruns/b/status"), None);
        assert_eq!(state.next_write_fault("POST pods b", &Method::POST, "/n/pods"), Some(WriteFault::Squat));
        assert_eq!(
            state.next_write_fault("status a", &Method::PUT, "/soakruns/a/status"),
            Some(WriteFault::KillBefore)
        );
        assert_eq!(state.next_write_fault("status a", &Method::PUT, "/soakruns/a/status"), None);
        assert_eq!(state.counts()["Squat"], 1);
    }

    #[test]
    fn delayed_events_pass_every_two_seconds() {
        let delay = |milliseconds| event_delay(Duration::from_millis(milliseconds)).as_millis();
        assert_eq!([delay(0), delay(199), delay(200), delay(1_999), delay(2_000)], [0, 0, 1_800, 1, 0]);
    }

    #[test]
    fn fault_kind_has_code_but_no_duration() {
        assert_eq!(fault_kind("CommitAndRefuse(504)"), "CommitAndRefuse504");
        assert_eq!(fault_kind("Delay(120)"), "Delay");
    }
}
