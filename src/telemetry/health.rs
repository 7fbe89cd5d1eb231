//! Liveness and readiness of the operator.

use std::{
    collections::BTreeMap,
    fmt::Write,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use soak_limits::long_operations::LongOperations;

/// Time after which a long operation counts as stuck. The limits of their inputs let all of them end within seconds.
const MAX_OPERATION_TIME: Duration = Duration::from_mins(5);

/// State that `/healthz` and `/readyz` report. Clones share it.
///
/// The operator is live if [`Health::tick`] was called recently. Only the main loop calls it: a separate timer would
/// continue during a deadlock, and the kubelet would not restart the container.
///
/// With a stuck long operation, the operator is neither live nor ready, because its thread can't be stopped and others wait for it.
///
/// The operator is ready if all registered checks pass. A replica that waits for the leader lease is ready as well.
/// Otherwise, a rollout would never finish, because only one replica can be the leader.
#[derive(Clone)]
pub struct Health {
    clock: Arc<dyn Fn() -> Instant + Send + Sync>,
    max_age: Duration,
    long_operations: Option<&'static LongOperations>,
    state: Arc<Mutex<State>>,
}

struct State {
    last_tick: Instant,
    checks: BTreeMap<&'static str, bool>,
}

/// Response to a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Whether all checks passed.
    pub passed: bool,
    /// One line for each check, in the format of the `?verbose` parameter of the Kubernetes API server.
    pub body: String,
}

impl std::fmt::Debug for Health {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Health").field("max_age", &self.max_age).finish_non_exhaustive()
    }
}

impl Health {
    /// Returns a state that is live for `max_age` without a tick, and ready because it has no checks.
    pub fn new(max_age: Duration) -> Self {
        Self::with_clock(max_age, Instant::now)
    }

    /// Like [`Health::new`], but with a custom clock.
    pub fn with_clock(max_age: Duration, clock: impl Fn() -> Instant + Send + Sync + 'static) -> Self {
        let state = State { last_tick: clock(), checks: BTreeMap::new() };
        Self { clock: Arc::new(clock), max_age, long_operations: None, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns a state that also fails if one of these operations is stuck.
    #[must_use]
    pub fn with_long_operations(self, operations: &'static LongOperations) -> Self {
        Self { long_operations: Some(operations), ..self }
    }

    /// Returns a failed check if a long operation is stuck.
    fn stuck_operation(&self) -> Option<(&'static str, bool, Option<String>)> {
        let age = (self.clock)().saturating_duration_since(self.long_operations?.oldest_start()?);
        (age > MAX_OPERATION_TIME)
            .then(|| ("long-operations", false, Some(format!("one has run for {}s", age.as_secs()))))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic can't leave these values half written.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records progress of the main loop.
    pub fn tick(&self) {
        let now = (self.clock)();
        self.lock().last_tick = now;
    }

    /// Adds a check that fails until [`Health::set_ready`] is called. An existing check keeps its value.
    pub fn register(&self, check: &'static str) {
        self.lock().checks.entry(check).or_insert(false);
    }

    /// Sets the result of a check, and registers it if necessary.
    pub fn set_ready(&self, check: &'static str, ready: bool) {
        self.lock().checks.insert(check, ready);
    }

    /// Returns whether the main loop has made progress recently.
    pub fn liveness(&self) -> Report {
        let age = (self.clock)().saturating_duration_since(self.lock().last_tick);
        let detail = format!("last tick {:.1}s ago, limit {:.1}s", age.as_secs_f64(), self.max_age.as_secs_f64());
        report("healthz", [("heartbeat", age <= self.max_age, Some(detail))].into_iter().chain(self.stuck_operation()))
    }

    /// Returns whether all checks pass.
    pub fn readiness(&self) -> Report {
        report(
            "readyz",
            self.lock().checks.iter().map(|(check, ready)| (*check, *ready, None)).chain(self.stuck_operation()),
        )
    }
}

fn report<'a>(probe: &str, checks: impl IntoIterator<Item = (&'a str, bool, Option<String>)>) -> Report {
    let (mut passed, mut body) = (true, String::new());
    for (check, ok, detail) in checks {
        passed &= ok;
        let (mark, word) = if ok { ('+', "ok") } else { ('-', "failed") };
        let detail = detail.map_or_default(|detail| format!(": {detail}"));
        let _ = writeln!(body, "[{mark}]{check} {word}{detail}");
    }
    let _ = writeln!(body, "{probe} check {}", if passed { "passed" } else { "failed" });
    Report { passed, body }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn health_with_manual_clock(max_age: Duration) -> (Health, Arc<Mutex<Instant>>) {
        let now = Arc::new(Mutex::new(Instant::now()));
        let clock = now.clone();
        (Health::with_clock(max_age, move || *clock.lock().expect("clock")), now)
    }

    fn advance(now: &Arc<Mutex<Instant>>, seconds: u64) {
        *now.lock().expect("clock") += Duration::from_secs(seconds);
    }

    #[test]
    fn health_is_live_while_ticks_are_recent() {
        let (health, now) = health_with_manual_clock(Duration::from_secs(30));
        advance(&now, 30);
        assert!(health.liveness().passed, "the limit is inclusive, and the start counts as a tick");
        advance(&now, 1);
        assert_eq!(
            health.liveness(),
            Report {
                passed: false,
                body: "[-]heartbeat failed: last tick 31.0s ago, limit 30.0s\nhealthz check failed\n".into()
            }
        );
        health.tick();
        assert!(health.liveness().passed);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn stuck_long_operation_fails_both_probes_although_reconciles_continue() {
        let operations = Box::leak(Box::new(LongOperations::new(2)));
        let (health, now) = health_with_manual_clock(Duration::from_secs(30));
        let health = health.with_long_operations(operations);
        let probe_after = |seconds| {
            advance(&now, seconds);
            health.tick();
            [health.liveness().passed, health.readiness().passed]
        };
        let mut results = Vec::new();
        operations.run(|| {}, &mut || results.extend([probe_after(240), probe_after(240)]));
        results.push(probe_after(0));
        assert_eq!(results, [[true; 2], [false; 2], [true; 2]]);
    }

    #[test]
    fn readiness_requires_all_checks_and_names_failed_ones() {
        let (health, _) = health_with_manual_clock(Duration::from_secs(30));
        assert!(health.readiness().passed);
        health.register("watches");
        health.set_ready("api-server", true);
        let report = health.readiness();
        assert!(!report.passed);
        assert_eq!(report.body, "[+]api-server ok\n[-]watches failed\nreadyz check failed\n");
        health.set_ready("watches", true);
        health.register("watches");
        assert!(health.readiness().passed, "a second registration keeps the value");
        health.set_ready("api-server", false);
        assert!(!health.readiness().passed, "a check can fail again");
    }
}
