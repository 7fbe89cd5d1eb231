//! Campaigns: sessions for many seeds, crashes at each write, sessions with disabled guards, and statistics.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
    time::Instant,
};

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::{RwLock, Semaphore};

use crate::{
    checker::Violation,
    script::{Script, Trigger, WriteFault},
    session::{self, Outcome, Setup},
};

/// Maximum number of violations of one rule to print.
const MAX_PRINTED: usize = 5;
/// Number of crashes in each session of the first round. Each further round has half as many, because a crash can prevent later writes of
/// events.
const CRASHES_PER_SESSION: usize = 8;
/// Maximum number of rounds to crash the operator at the remaining writes.
const ROUNDS: usize = 6;
/// Number of sessions without faults. They determine the writes of the workload.
const BASELINES: u64 = 2;

/// Guards of the operator, and the scenario that must detect when the guard is disabled.
pub const GUARDS: [(&str, &str); 9] = [
    ("precondition", "two-leaders"),
    ("uid-check", "squatters"),
    ("deterministic-names", "crash-at-pods"),
    ("post-retry-off", "unclear-pods"),
    ("record-before-count", "crash-at-records"),
    ("finalizer-first", "crash-after"),
    ("journal-before-effect", "crash-before"),
    ("target-uid", "ambiguous"),
    ("read-back", "revert-denied"),
];
/// Number of seeds in which a disabled guard must be detected.
const GUARD_SEEDS: u64 = 3;

/// Options of a campaign.
#[derive(Clone, Debug, clap::Args)]
pub struct Options {
    /// Number of seeds, starting with 0.
    #[arg(long)]
    pub seeds: u64,
    /// Scenario of all sessions. By default, the seed selects it.
    #[arg(long)]
    pub scenario: Option<String>,
    /// The only seed to run.
    #[arg(long)]
    pub replay: Option<u64>,
    /// Number of concurrent sessions.
    #[arg(long)]
    pub parallel: usize,
    /// Whether to crash the operator before and after each write of the workload.
    #[arg(long)]
    pub cover: bool,
    /// Whether to repeat sessions with each guard disabled.
    #[arg(long)]
    pub guards: bool,
}

/// Statistics of a campaign.
#[derive(Debug, Default)]
pub struct Statistics {
    seeds: u64,
    writes: BTreeSet<String>,
    crashed: BTreeSet<(String, bool)>,
    faults: BTreeMap<String, u64>,
    requests: usize,
    violations: usize,
    /// First violation of each failed session, and each disabled guard that no session detected.
    failures: Vec<String>,
    injected: usize,
    left: usize,
    guards: usize,
    detected_guards: usize,
}

impl Statistics {
    fn add(&mut self, outcome: &Outcome) {
        self.requests += outcome.requests;
        self.violations += outcome.violations.len();
        if let Some(Violation { rule, message }) = outcome.violations.first() {
            self.failures.push(format!("{} {}: {rule}: {message}", outcome.scenario, outcome.seed));
        }
        self.injected += outcome.injected;
        self.left += outcome.left;
        for (kind, count) in &outcome.faults {
            *self.faults.entry(kind.clone()).or_default() += count;
        }
        self.crashed.extend(outcome.crashed.iter().cloned());
    }

    /// Returns the number of writes with crashes both before and after them.
    fn covered(&self) -> usize {
        let both = |key: &&String| [false, true].iter().all(|after| self.crashed.contains(&((*key).clone(), *after)));
        self.writes.iter().filter(both).count()
    }

    /// Returns the writes without a crash, and whether the crash after them is missing.
    fn missing(&self) -> Vec<(String, bool)> {
        let all = self.writes.iter().flat_map(|key| [(key.clone(), false), (key.clone(), true)]);
        all.filter(|target| !self.crashed.contains(target)).collect()
    }

    fn add_guard(&mut self, guard: &str, is_detected: bool) {
        self.guards += 1;
        if is_detected {
            self.detected_guards += 1;
        } else {
            self.failures.push(format!("no session detected that {guard} is disabled"));
        }
    }

    /// Checks that the campaign succeeded.
    ///
    /// # Errors
    ///
    /// Returns an error that names each failure, because a CI system may keep only the end of the output.
    pub fn check(&self) -> Result<()> {
        ensure!(self.failures.is_empty(), "the campaign failed:\n  {}", self.failures.join("\n  "));
        Ok(())
    }

    /// Returns the last line of a campaign's output.
    pub fn to_json(&self) -> Value {
        json!({
            "seeds": self.seeds, "writes": self.writes.len(), "writesCovered": self.covered(), "faults": self.faults,
            "requests": self.requests, "violations": self.violations, "faultsInjected": self.injected, "faultsLeft": self.left, "guards": self.guards, "guardsCaught": self.detected_guards,
        })
    }
}

/// Runs sessions concurrently, except for sessions with faults of the whole cluster.
struct Runner {
    setup: Setup,
    slots: Arc<Semaphore>,
    cluster_lock: Arc<RwLock<()>>,
    statistics: Arc<Mutex<Statistics>>,
}

impl Runner {
    async fn run_all(&self, scripts: Vec<Script>) -> Result<Vec<Outcome>> {
        let count = scripts.len();
        let mut tasks = tokio::task::JoinSet::new();
        for (index, script) in scripts.into_iter().enumerate() {
            let slot = self.slots.clone().acquire_owned().await?;
            let (setup, cluster_lock, statistics) =
                (self.setup.clone(), self.cluster_lock.clone(), self.statistics.clone());
            tasks.spawn(async move {
                let outcome = if script.affects_cluster() {
                    let _guard = cluster_lock.write().await;
                    session::run(&setup, script).await
                } else {
                    let _guard = cluster_lock.read().await;
                    session::run(&setup, script).await
                }?;
                drop(slot);
                statistics.lock().add(&outcome);
                print_outcome(index + 1, count, &outcome);
                anyhow::Ok(outcome)
            });
        }
        let mut outcomes = Vec::new();
        while let Some(outcome) = tasks.join_next().await {
            outcomes.push(outcome.context("a session panicked")??);
        }
        Ok(outcomes)
    }
}

fn print_outcome(number: usize, count: usize, outcome: &Outcome) {
    let Outcome { seed, scenario, violations, faults, requests, seconds, directory, .. } = outcome;
    let faults: Vec<String> = faults.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
    let verdict =
        if violations.is_empty() { "succeeded".to_owned() } else { format!("{} VIOLATIONS", violations.len()) };
    eprintln!(
        "{number}/{count} {scenario} {seed}: {verdict}, {seconds:.0} s, {requests} requests, {}",
        faults.join(", ")
    );
    let mut by_rule: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for violation in violations {
        by_rule.entry(violation.rule).or_default().push(&violation.message);
    }
    for (rule, messages) in by_rule {
        for message in messages.iter().take(MAX_PRINTED) {
            eprintln!("   {rule}: {message}");
        }
        if messages.len() > MAX_PRINTED {
            eprintln!("   {rule}: and {} more", messages.len() - MAX_PRINTED);
        }
    }
    if !violations.is_empty() {
        eprintln!(
            "   histories: {}; to repeat the session: cargo xtask faults --scenario {scenario} --replay {seed}",
            directory.display()
        );
    }
}

/// Runs a campaign, and prints its progress to stderr.
///
/// # Errors
///
/// Returns an error if the setup of a session fails.
pub async fn run(setup: Setup, options: &Options) -> Result<Statistics> {
    let runner = Runner {
        setup: setup.clone(),
        slots: Arc::new(Semaphore::new(options.parallel.max(1))),
        cluster_lock: Arc::default(),
        statistics: Arc::default(),
    };
    if let Some(seed) = options.replay {
        let script = replay_script(&setup, seed, options.scenario.as_deref())?;
        runner.run_all(vec![script]).await?;
        runner.statistics.lock().seeds = 1;
        return Ok(std::mem::take(&mut *runner.statistics.lock()));
    }
    let started_at = Instant::now();
    let baselines = (0..BASELINES).map(|seed| Script::new(seed, Some("baseline"))).collect::<Result<_>>()?;
    let baselines = runner.run_all(baselines).await?;
    runner.statistics.lock().writes = common_writes(&baselines);
    let scripts = (0..options.seeds).map(|seed| Script::new(seed, options.scenario.as_deref()));
    let mut scripts: Vec<Script> = scripts.collect::<Result<_>>()?;
    // Start the longest sessions first, and run sessions with faults of the whole cluster last.
    scripts.sort_by_key(|script| !script.is_silent());
    let (cluster_scripts, others) = scripts.into_iter().partition(Script::affects_cluster);
    let guards = async { if options.guards { check_guards(&runner).await } else { Ok(()) } };
    tokio::try_join!(runner.run_all(others), guards)?;
    runner.run_all(cluster_scripts).await?;
    runner.statistics.lock().seeds = options.seeds;
    if options.cover {
        cover(&runner, options.seeds).await?;
    }
    let statistics = std::mem::take(&mut *runner.statistics.lock());
    eprintln!(
        "the operator was killed before and after {} of {} writes; total duration: {:.0} s",
        statistics.covered(),
        statistics.writes.len(),
        started_at.elapsed().as_secs_f64()
    );
    for (key, after) in statistics.missing().iter().filter(|_| options.cover) {
        eprintln!("   not killed {}: {key}", if *after { "after" } else { "before" });
    }
    Ok(statistics)
}

/// Returns the writes of all sessions. Some writes depend on the order of events, so not every session has them.
fn common_writes(outcomes: &[Outcome]) -> BTreeSet<String> {
    let mut all = outcomes.iter().map(|outcome| outcome.keys.clone());
    let first = all.next().unwrap_or_default();
    all.fold(first, |common, keys| common.intersection(&keys).cloned().collect())
}

/// Crashes the operator at the writes at which no seed has crashed it.
async fn cover(runner: &Runner, first_seed: u64) -> Result<()> {
    let mut seed = first_seed;
    for round in 0..ROUNDS {
        let missing = runner.statistics.lock().missing();
        if missing.is_empty() {
            return Ok(());
        }
        // Writes with similar names are close in time, so spread them over all sessions.
        let sessions = missing.len().div_ceil((CRASHES_PER_SESSION >> round).max(1));
        let mut scripts = Vec::new();
        for session in 0..sessions {
            let targets: Vec<(String, bool)> = missing.iter().skip(session).step_by(sessions).cloned().collect();
            save_targets(runner, seed, &targets)?;
            scripts.push(Script::crashes_at(seed, &targets));
            seed += 1;
        }
        runner.run_all(scripts).await?;
    }
    Ok(())
}

fn targets_file(setup: &Setup, seed: u64) -> PathBuf {
    setup.directory.join(format!("targets-{seed}.json"))
}

fn save_targets(runner: &Runner, seed: u64, targets: &[(String, bool)]) -> Result<()> {
    std::fs::create_dir_all(&runner.setup.directory)?;
    std::fs::write(targets_file(&runner.setup, seed), json!(targets).to_string())?;
    Ok(())
}

/// Returns the script of an earlier session. The writes of a `crash-at` session are read from a file, because they don't depend only on the
/// seed.
fn replay_script(setup: &Setup, seed: u64, scenario: Option<&str>) -> Result<Script> {
    if scenario != Some("crash-at") {
        return Script::new(seed, scenario);
    }
    let file = targets_file(setup, seed);
    let text = std::fs::read_to_string(&file).with_context(|| {
        format!("failed to read {}: replay the session on the machine of its campaign", file.display())
    })?;
    let targets: Vec<(String, bool)> = serde_json::from_str(&text)?;
    Ok(Script::crashes_at(seed, &targets))
}

/// Disables one guard at a time, and checks that the campaign detects it.
async fn check_guards(runner: &Runner) -> Result<()> {
    let writes: Arc<[String]> = runner.statistics.lock().writes.iter().cloned().collect();
    let mut tasks = tokio::task::JoinSet::new();
    for (guard, scenario) in GUARDS {
        let mut setup = runner.setup.clone();
        setup.disabled_guard = Some(guard.to_owned());
        setup.directory = runner.setup.directory.join(format!("without-{guard}"));
        let guard_runner = Runner {
            setup,
            slots: runner.slots.clone(),
            cluster_lock: runner.cluster_lock.clone(),
            statistics: Arc::default(),
        };
        let writes = writes.clone();
        tasks.spawn(async move { anyhow::Ok((guard, is_detected(&guard_runner, guard, scenario, &writes).await?)) });
    }
    while let Some(guard) = tasks.join_next().await {
        let (guard, detected) = guard.context("a guard's sessions panicked")??;
        runner.statistics.lock().add_guard(guard, detected);
    }
    Ok(())
}

/// Returns whether a session detects a disabled guard.
async fn is_detected(runner: &Runner, guard: &str, scenario: &str, writes: &[String]) -> Result<bool> {
    for seed in 0..GUARD_SEEDS {
        let script = match scenario {
            "crash-at-pods" => crash_script(seed, writes, "POST pods pods/", &WriteFault::KillAfter),
            "crash-at-records" => crash_script(seed, writes, "POST configmaps ", &WriteFault::KillBefore),
            "unclear-pods" => crash_script(seed, writes, "POST pods pods/", &WriteFault::CommitAndRefuse(504)),
            other => Script::new(seed, Some(other))?,
        };
        let outcomes = runner.run_all(vec![script]).await?;
        let rules: BTreeSet<&str> = outcomes.iter().flat_map(|it| &it.violations).map(|it| it.rule).collect();
        if !rules.is_empty() {
            eprintln!("{guard} disabled: detected by {}", rules.into_iter().collect::<Vec<_>>().join(", "));
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns a script that injects a fault at each write with a prefix.
fn crash_script(seed: u64, writes: &[String], prefix: &str, fault: &WriteFault) -> Script {
    let writes = writes.iter().filter(|key| key.starts_with(prefix) && !key.contains(" t-"));
    Script::with_write_faults(seed, writes.map(|key| (Trigger::Key(key.clone()), fault.clone())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_is_covered_after_crashes_before_and_after_it() {
        let mut statistics = Statistics { writes: ["a".to_owned(), "b".to_owned()].into(), ..Statistics::default() };
        statistics.crashed.extend([("a".to_owned(), false), ("a".to_owned(), true), ("b".to_owned(), true)]);
        assert_eq!(statistics.covered(), 1);
        assert_eq!(statistics.missing(), [("b".to_owned(), false)]);
    }

    #[test]
    fn error_names_each_failed_session_and_undetected_guard() {
        let outcome = |seed, violations| Outcome { seed, scenario: "refused", violations, ..Outcome::default() };
        let mut statistics = Statistics::default();
        statistics.add(&outcome(1, Vec::new()));
        statistics.add_guard("uid-check", true);
        statistics.check().unwrap();

        statistics.add(&outcome(2, vec![Violation { rule: "L1", message: "run a did not finish".into() }]));
        statistics.add_guard("read-back", false);
        assert_eq!(
            statistics.check().unwrap_err().to_string(),
            "the campaign failed:\n  refused 2: L1: run a did not finish\n  no session detected that read-back is disabled"
        );
    }
}
