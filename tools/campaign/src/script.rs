//! Scripts with the faults of a session. A script depends only on its scenario and seed.

use fastrand::Rng;

/// Fault of a write. The proxy injects it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteFault {
    /// Kills the operator before the write reaches the server.
    KillBefore,
    /// Kills the operator after the server has executed the write.
    KillAfter,
    /// Rejects the write with this status code.
    Refuse(u16),
    /// Executes the write, but responds with this status code.
    CommitAndRefuse(u16),
    /// Closes the connection without executing the write.
    Reset,
    /// Executes the write and closes the connection.
    CommitAndReset,
    /// Delays the write by this number of milliseconds.
    Delay(u64),
    /// Creates another object with the same name before the write.
    Squat,
    /// Pauses the operator for this number of seconds after the write.
    Pause(u64),
    /// Executes the write, kills the operator, and restarts it after this number of milliseconds.
    Down(u64),
}

/// Fault of a watch event. The proxy injects it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventFault {
    /// Drops the event. The watch expires some events later, so the operator lists the objects again.
    Drop,
    /// Sends the event twice.
    Duplicate,
    /// Delays this and all further events by this number of milliseconds.
    Hold(u64),
    /// Ends the watch with error 410.
    Expire,
    /// Sends no further events, but keeps the connection open.
    Silence,
}

/// Fault in the environment of the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EnvironmentFault {
    /// Interrupts all connections to the server for this number of milliseconds.
    Cut(u64),
    /// Deletes all runs and injections.
    DeleteRuns,
    /// Deletes the namespace.
    DeleteNamespace,
    /// Revokes the permissions of the runs' service account for this number of milliseconds.
    Revoke(u64),
    /// Turns on the kill switch for this number of milliseconds.
    Halt(u64),
    /// Restarts kube-apiserver.
    RestartServer,
    /// Pauses etcd for this number of milliseconds.
    StopEtcd(u64),
    /// Deletes all old revisions in etcd.
    Compact,
    /// Restarts kube-controller-manager.
    RestartManager,
    /// Restarts the kubelet.
    RestartKubelet,
}

impl EnvironmentFault {
    /// Returns whether the fault affects the whole cluster, so that no other session can run at the same time.
    pub const fn affects_cluster(&self) -> bool {
        matches!(
            self,
            Self::RestartServer | Self::StopEtcd(_) | Self::Compact | Self::RestartManager | Self::RestartKubelet
        )
    }
}

/// Time at which to inject a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// At the write or event with this number in the session.
    Nth(u32),
    /// At the first write with this name.
    Key(String),
    /// At the first write whose name has this prefix.
    Prefix(String),
}

/// All faults of one session.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each flag enables a fault")]
pub struct Script {
    /// Seed for random choices.
    pub seed: u64,
    /// Name of the scenario.
    pub scenario: &'static str,
    /// Number of operators.
    pub operators: usize,
    /// Whether the operators elect a leader.
    pub election: bool,
    /// Whether the workload also has many tests, which the operator must plan at the same time.
    pub has_tests: bool,
    /// Whether another client constantly writes the status of runs.
    pub second_writer: bool,
    /// Whether the API server responds with old lists after a restart of the operator.
    pub stale: bool,
    /// Whether watches delay events by up to [`MAX_EVENT_DELAY`](crate::state::MAX_EVENT_DELAY).
    pub late_events: bool,
    /// Time in milliseconds for which a webhook rejects the revert of each fault.
    pub deny_revert: Option<u64>,
    /// Faults of writes.
    pub writes: Vec<(Trigger, WriteFault)>,
    /// Faults of watch events, by the number of the event.
    pub events: Vec<(u32, EventFault)>,
    /// Faults of the environment, by the number of the write at which they start.
    pub environment: Vec<(u32, EnvironmentFault)>,
}

/// Names of all scenarios.
pub const SCENARIOS: [&str; 25] = [
    "crash-before",
    "crash-after",
    "refused",
    "ambiguous",
    "two-leaders",
    "squatters",
    "revert-denied",
    "down-past-deadline",
    "halted",
    "watches",
    "stale-cache",
    "second-writer",
    "deleted",
    "namespace-deleted",
    "rights-revoked",
    "cut",
    "delays",
    "apiserver",
    "etcd",
    "manager",
    "kubelet",
    "paused-leader",
    "silent-watch",
    "mixed",
    "tests-at-once",
];

/// Approximate number of writes in the reference workload.
const WRITES: u32 = 240;
/// Approximate number of watch events in a session.
const EVENTS: u32 = 200;

/// Injections during which the operator can be stopped.
const LASTING_INJECTIONS: [&str; 9] =
    ["patch", "scale", "restore", "external", "policy", "toxic", "off", "foreign", "cordon"];

/// Deletions after a time to live. No later event makes the operator repeat them, so it must do that by itself.
const EXPIRIES: [&str; 2] = ["DELETE failureinjections remove", "DELETE soakruns short"];

const ERROR_CODES: [u16; 4] = [429, 500, 503, 504];

impl Script {
    /// Returns the script for a seed. By default, the seed also selects the scenario.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario does not exist.
    pub fn new(seed: u64, scenario: Option<&str>) -> anyhow::Result<Self> {
        let count = SCENARIOS.len();
        let index = usize::try_from(seed).unwrap_or(usize::MAX) % count;
        let scenario = match scenario {
            None => SCENARIOS[index],
            Some("baseline") => "baseline",
            Some(name) => SCENARIOS.iter().copied().find(|it| *it == name).ok_or_else(|| {
                anyhow::anyhow!("scenario {name} does not exist; must be one of {}", SCENARIOS.join(", "))
            })?,
        };
        let mut rng = Rng::with_seed(seed ^ 0x5eed_50a6);
        let mut script = Self { seed, scenario, operators: 1, ..Self::default() };
        script.add_faults(&mut rng);
        Ok(script)
    }

    /// Returns a script that kills the operator at these writes. The flag selects whether the write is executed first.
    pub fn crashes_at(seed: u64, targets: &[(String, bool)]) -> Self {
        let writes = targets
            .iter()
            .map(|(key, after)| {
                (Trigger::Key(key.clone()), if *after { WriteFault::KillAfter } else { WriteFault::KillBefore })
            })
            .collect();
        Self::with_write_faults(seed, writes)
    }

    /// Returns a script with these faults of writes.
    pub fn with_write_faults(seed: u64, writes: Vec<(Trigger, WriteFault)>) -> Self {
        Self { seed, scenario: "crash-at", operators: 1, writes, ..Self::default() }
    }

    fn add_faults(&mut self, rng: &mut Rng) {
        let two_writes = |rng: &mut Rng| [rng.u32(10..WRITES / 2), rng.u32(WRITES / 2..WRITES)];
        match self.scenario {
            "crash-before" => self.spread(rng, 5, |_| WriteFault::KillBefore),
            "crash-after" => self.spread(rng, 5, |_| WriteFault::KillAfter),
            "tests-at-once" => {
                self.has_tests = true;
                self.spread(rng, 2, |_| WriteFault::KillAfter);
            }
            "refused" => {
                self.spread(rng, 20, |rng| match rng.u32(..5) {
                    0 => WriteFault::Reset,
                    1 => WriteFault::Refuse(409),
                    _ => WriteFault::Refuse(ERROR_CODES[rng.usize(..4)]),
                });
                self.writes.extend(EXPIRIES.map(|key| (Trigger::Key(key.into()), WriteFault::Refuse(409))));
            }
            "ambiguous" => self.spread(rng, 20, |rng| match rng.u32(..2) {
                0 => WriteFault::CommitAndReset,
                _ => WriteFault::CommitAndRefuse(ERROR_CODES[rng.usize(1..4)]),
            }),
            "delays" => {
                self.late_events = true;
                self.spread(rng, 30, |rng| WriteFault::Delay(rng.u64(50..1_500)));
            }
            "squatters" => self.spread(rng, 40, |_| WriteFault::Squat),
            "watches" => {
                let kinds: [fn(&mut Rng) -> EventFault; 4] = [
                    |_| EventFault::Drop,
                    |_| EventFault::Duplicate,
                    |rng| EventFault::Hold(rng.u64(200..3_000)),
                    |_| EventFault::Expire,
                ];
                for index in 0..16 {
                    let fault = kinds[index % kinds.len()](rng);
                    self.events.push((rng.u32(5..EVENTS), fault));
                }
            }
            "silent-watch" => self.events.push((rng.u32(10..EVENTS / 3), EventFault::Silence)),
            "stale-cache" => {
                self.stale = true;
                self.spread(rng, 3, |rng| if rng.bool() { WriteFault::KillAfter } else { WriteFault::KillBefore });
            }
            "second-writer" => self.second_writer = true,
            "two-leaders" => self.operators = 2,
            "paused-leader" => {
                (self.operators, self.election) = (2, true);
                self.writes.push((Trigger::Nth(rng.u32(20..WRITES / 2)), WriteFault::Pause(20)));
            }
            "revert-denied" => self.deny_revert = Some(rng.u64(2_000..8_000)),
            "down-past-deadline" => {
                let name = LASTING_INJECTIONS[rng.usize(..LASTING_INJECTIONS.len())];
                let state = if rng.bool() { "Injecting" } else { "Injected" };
                let key = format!("status fi/{name} {state}");
                self.writes.push((Trigger::Prefix(key), WriteFault::Down(rng.u64(6_000..14_000))));
            }
            "halted" => self.environment.push((rng.u32(20..WRITES / 2), EnvironmentFault::Halt(rng.u64(1_000..6_000)))),
            "deleted" => self.environment.push((rng.u32(10..WRITES), EnvironmentFault::DeleteRuns)),
            "namespace-deleted" => self.environment.push((rng.u32(10..WRITES), EnvironmentFault::DeleteNamespace)),
            "rights-revoked" => {
                self.environment.push((rng.u32(20..WRITES), EnvironmentFault::Revoke(rng.u64(1_000..8_000))));
            }
            "cut" => two_writes(rng)
                .into_iter()
                .for_each(|at| self.environment.push((at, EnvironmentFault::Cut(rng.u64(1_000..12_000))))),
            "apiserver" => self.environment.push((rng.u32(20..WRITES), EnvironmentFault::RestartServer)),
            "etcd" => {
                let [first, second] = two_writes(rng);
                self.environment.push((first, EnvironmentFault::StopEtcd(rng.u64(2_000..10_000))));
                self.environment.push((second, EnvironmentFault::Compact));
            }
            "manager" => self.environment.push((rng.u32(20..WRITES), EnvironmentFault::RestartManager)),
            "kubelet" => self.environment.push((rng.u32(20..WRITES), EnvironmentFault::RestartKubelet)),
            "mixed" => {
                self.second_writer = rng.bool();
                self.stale = rng.bool();
                self.spread(rng, 12, |rng| match rng.u32(..6) {
                    0 => WriteFault::KillBefore,
                    1 => WriteFault::KillAfter,
                    2 => WriteFault::CommitAndReset,
                    3 => WriteFault::CommitAndRefuse(504),
                    4 => WriteFault::Refuse(ERROR_CODES[rng.usize(..4)]),
                    _ => WriteFault::Delay(rng.u64(50..800)),
                });
                self.events.push((rng.u32(5..EVENTS), EventFault::Expire));
                self.events.push((rng.u32(5..EVENTS), EventFault::Hold(rng.u64(200..2_000))));
                self.environment.push((rng.u32(20..WRITES), EnvironmentFault::Cut(rng.u64(500..4_000))));
            }
            _ => {}
        }
        self.events.sort_by_key(|(at, _)| *at);
        self.environment.sort_by_key(|(at, _)| *at);
    }

    /// Adds a fault at a random write in each of `count` equal parts of the workload.
    fn spread(&mut self, rng: &mut Rng, count: u32, mut create_fault: impl FnMut(&mut Rng) -> WriteFault) {
        for part in 0..count {
            let at = rng.u32(WRITES * part / count..WRITES * (part + 1) / count) + 1;
            let fault = create_fault(rng);
            self.writes.push((Trigger::Nth(at), fault));
        }
    }

    /// Returns whether a fault affects the whole cluster.
    pub fn affects_cluster(&self) -> bool {
        self.environment.iter().any(|(_, fault)| fault.affects_cluster())
    }

    /// Returns whether a watch sends no further events. The operator needs minutes to notice it.
    pub fn is_silent(&self) -> bool {
        self.events.iter().any(|(_, event)| *event == EventFault::Silence)
    }

    /// Returns whether each run must have the same verdict as without faults.
    pub fn keeps_verdicts(&self) -> bool {
        !matches!(self.scenario, "squatters" | "deleted" | "namespace-deleted" | "rights-revoked" | "halted")
    }

    /// Returns whether watches can delay or lose events about changes by users.
    pub fn loses_events(&self) -> bool {
        self.stale || self.late_events || !self.events.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_depends_on_seed() {
        let text = |seed| format!("{:?}", Script::new(seed, Some("mixed")).unwrap());
        assert_eq!(text(7), text(7));
        assert_ne!(text(7), text(8));
    }

    #[test]
    fn each_scenario_has_faults() {
        for scenario in SCENARIOS {
            let script = Script::new(3, Some(scenario)).unwrap();
            let has_fault = !script.writes.is_empty()
                || !script.events.is_empty()
                || !script.environment.is_empty()
                || script.second_writer
                || script.deny_revert.is_some()
                || script.operators > 1;
            assert!(has_fault, "{scenario}");
        }
        assert!(Script::new(3, Some("nonsense")).is_err());
    }
}
