//! Lifecycle of a node helper: inject the fault, keep it for its duration, revert it and confirm the result.

use std::{
    fs, io,
    path::Path,
    time::{Duration, Instant},
};

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::json;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::{
    HelperMode, NodeHelper,
    actions::{ActionState, NodeTask},
};
use crate::{ExitStatus, leave_message, report_figures};

/// Interval of checks whether the fault has ended. A short interval limits the error if the clock is changed.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Number of polls between two checks whether the fault is still active.
const POLLS_PER_CHECK: u32 = 5;
/// Time after which a missing fault counts as ended. The processes of a killed container need some time to exit.
const CONFIRMATION_TIME: Duration = Duration::from_secs(2);
/// Maximum time to revert the fault of another helper.
const REVERT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time that the injection of a fault can take. A frozen helper exceeds the duration by up to this time.
const START_TIME: Duration = Duration::from_secs(1);
/// File that tells the readiness probe that the fault has an effect. The pod has no other writable directory.
const VERIFIED_FILE: &str = "/dev/shm/verified";

fn print_json(value: &serde_json::Value) {
    println!("{value}");
}

pub(crate) async fn run(helper: &NodeHelper) -> ExitStatus {
    let NodeHelper { act: mode, pod, container, key, action, .. } = helper;
    let duration = helper.duration_ms.map(|milliseconds| Duration::from_millis(milliseconds) + START_TIME);
    let planned = duration.and_then(|it| Utc::now().checked_add_signed(TimeDelta::from_std(it).ok()?));
    let until = planned.into_iter().chain(helper.until).min().unwrap_or(DateTime::<Utc>::MAX_UTC);
    let task = NodeTask { proc: Path::new("/proc"), pod, container, key, action, until, background: None.into() };
    match mode {
        HelperMode::Make => inject(helper, &task).await,
        HelperMode::Check if !Path::new(VERIFIED_FILE).exists() => ExitStatus::Failure,
        HelperMode::Check => match task.is_active() {
            Ok(true) => ExitStatus::Success,
            Ok(false) => ExitStatus::Failure,
            Err(error) => {
                eprintln!("{error}");
                ExitStatus::Failure
            }
        },
        HelperMode::Undo => revert(&task, Some(REVERT_TIMEOUT)).await,
    }
}

async fn inject(helper: &NodeHelper, task: &NodeTask<'_>) -> ExitStatus {
    // From now on, a signal requests a revert.
    let signals = signal(SignalKind::terminate()).and_then(|term| Ok((term, signal(SignalKind::interrupt())?)));
    let (mut term, mut int) = match signals {
        Ok(signals) => signals,
        Err(error) => return not_started(&format!("failed to install signal handlers: {error}")),
    };
    if [helper.not_after, helper.until].into_iter().flatten().any(|deadline| Utc::now() >= deadline) {
        return not_started("the time to inject the fault has passed");
    }
    let mut result = task.inject();
    let started = Instant::now();
    if matches!(result, Ok(ActionState::Done(_))) && !task.is_one_shot() {
        result = task.verify().and_then(|()| fs::write(VERIFIED_FILE, "")).and(result);
    }
    match result {
        Ok(ActionState::TargetMissing) => {
            print_json(&json!({"injected": false, "message": "the target has no processes"}));
            return ExitStatus::TargetMissing;
        }
        Ok(ActionState::Done(message)) => print_json(&json!({"injected": true, "message": message})),
        Err(error) => {
            let status = revert(task, Some(REVERT_TIMEOUT)).await;
            leave_message(&error.to_string());
            return match status {
                ExitStatus::Success => ExitStatus::NotStarted,
                status => status,
            };
        }
    }
    if task.is_one_shot() {
        return ExitStatus::Success;
    }
    let (status, reason) = wait_for_end(helper, task, started, &mut term, &mut int).await;
    print_json(&json!({"ending": reason}));
    match revert(task, None).await {
        ExitStatus::Success => status,
        ExitStatus::TargetMissing => ExitStatus::TargetLost,
        other => other,
    }
}

fn not_started(message: &str) -> ExitStatus {
    eprintln!("the fault was not injected: {message}");
    ExitStatus::NotStarted
}

/// Waits until the fault must be reverted. Returns the exit status to use if the revert succeeds, and a message that says why the fault
/// ends.
async fn wait_for_end(
    helper: &NodeHelper,
    task: &NodeTask<'_>,
    started: Instant,
    term: &mut Signal,
    int: &mut Signal,
) -> (ExitStatus, &'static str) {
    let mut affected = task.processes().unwrap_or_default();
    affected.retain(|pid| !task.escapes_pause(*pid));
    let mut missing_since = None;
    let mut polls: u32 = 0;
    loop {
        tokio::select! {
            _ = term.recv() => return (ExitStatus::Interrupted, "stop requested"),
            _ = int.recv() => return (ExitStatus::Interrupted, "stop requested"),
            () = tokio::time::sleep(POLL_INTERVAL) => {}
        }
        let has_ended = helper.until.is_some_and(|until| Utc::now() >= until)
            || helper.duration_ms.is_some_and(|milliseconds| started.elapsed() >= Duration::from_millis(milliseconds));
        if has_ended {
            return (ExitStatus::Success, "duration has passed");
        }
        polls = polls.wrapping_add(1);
        if !polls.is_multiple_of(POLLS_PER_CHECK) {
            continue;
        }
        let Ok(mut remaining) = task.processes() else { continue };
        remaining.retain(|pid| affected.contains(pid));
        if task.is_active().unwrap_or(true) && !remaining.iter().any(|pid| task.escapes_pause(*pid)) {
            missing_since = None;
        } else if missing_since.get_or_insert_with(Instant::now).elapsed() >= CONFIRMATION_TIME {
            // A restarted container or pod has none of its former processes.
            return if remaining.is_empty() {
                (ExitStatus::TargetLost, "the target no longer exists")
            } else {
                (ExitStatus::Interrupted, "another client removed the fault")
            };
        }
    }
}

/// Retries until the fault is reverted or `limit` has passed.
async fn revert(task: &NodeTask<'_>, limit: Option<Duration>) -> ExitStatus {
    let started = Instant::now();
    let mut is_logged = false;
    match task.stop_background() {
        Ok(figures) => figures.iter().for_each(report_figures),
        Err(error) => eprintln!("{error}"),
    }
    loop {
        match task.revert() {
            Ok(ActionState::Done(message)) => {
                print_json(&json!({"reverted": true, "message": message}));
                return ExitStatus::Success;
            }
            Ok(ActionState::TargetMissing) => {
                print_json(&json!({"reverted": true, "message": "the target no longer has processes"}));
                return ExitStatus::TargetMissing;
            }
            // A pod in the node's network was never partitioned.
            Err(error) if error.kind() == io::ErrorKind::Unsupported => return not_started(&error.to_string()),
            Err(error) => {
                if !is_logged {
                    eprintln!("{error}");
                    is_logged = true;
                }
                if limit.is_some_and(|limit| started.elapsed() > limit) {
                    return ExitStatus::Failure;
                }
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
