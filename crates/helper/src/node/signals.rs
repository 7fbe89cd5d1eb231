//! Signals to the processes of a container.

use std::{
    io,
    path::Path,
    time::{Duration, Instant},
};

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use super::process_scope::{ProcessScope, is_in_scope, list_processes, parent_process, process_state};

/// Maximum time for processes to stop or resume. A process that waits for a disk does not handle signals.
const TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

/// Sends a signal to a process, and returns whether it was sent. Skips a process outside the scope, because PIDs are reused.
fn signal_process(proc: &Path, pid: u32, scope: ProcessScope<'_>, signal: Signal) -> io::Result<bool> {
    let Some(raw_pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) else { return Ok(false) };
    // The descriptor still refers to the same process if the PID is reused.
    let process = match pidfd_open(raw_pid, PidfdFlags::empty()) {
        Ok(process) => process,
        Err(rustix::io::Errno::SRCH) => return Ok(false),
        Err(error) => return Err(error.into()),
    };
    if !is_in_scope(proc, pid, scope) {
        return Ok(false);
    }
    match pidfd_send_signal(&process, signal) {
        Ok(()) => Ok(true),
        Err(rustix::io::Errno::SRCH) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Sends a signal once to all processes in a scope, and returns their number.
pub(super) fn signal_all(proc: &Path, scope: ProcessScope<'_>, signal: Signal) -> io::Result<usize> {
    let mut sent = 0;
    // Start with the first process of the container: if it exits, the kernel ends the others.
    for pid in list_processes(proc, scope)? {
        sent += usize::from(signal_process(proc, pid, scope, signal)?);
    }
    Ok(sent)
}

pub(super) fn is_stopped(state: char) -> bool {
    matches!(state, 'T' | 't')
}

pub(super) fn has_ended(state: char) -> bool {
    matches!(state, 'Z' | 'X' | 'x')
}

/// Returns the number of stopped processes and of running ones.
pub(super) fn count_stopped_and_running(proc: &Path, scope: ProcessScope<'_>) -> io::Result<(usize, usize)> {
    let states: Vec<char> =
        list_processes(proc, scope)?.into_iter().filter_map(|pid| process_state(proc, pid)).collect();
    let stopped = states.iter().filter(|state| is_stopped(**state)).count();
    Ok((stopped, states.iter().filter(|state| !has_ended(**state)).count() - stopped))
}

/// Stops all processes in a scope, including new child processes, and returns their number.
///
/// # Errors
///
/// Returns an error if a process can't be stopped. Other processes may be stopped then.
pub(super) fn stop(proc: &Path, scope: ProcessScope<'_>) -> io::Result<usize> {
    signal_until(proc, scope, Signal::STOP, is_stopped)
}

/// Resumes all processes in a scope, and returns their number.
pub(super) fn resume(proc: &Path, scope: ProcessScope<'_>) -> io::Result<usize> {
    signal_until(proc, scope, Signal::CONT, |state| !is_stopped(state))
}

fn signal_until(proc: &Path, scope: ProcessScope<'_>, signal: Signal, is_done: fn(char) -> bool) -> io::Result<usize> {
    let started = Instant::now();
    loop {
        let mut total = 0;
        let mut remaining = Vec::new();
        for pid in list_processes(proc, scope)? {
            match process_state(proc, pid) {
                None => {}
                Some(state) if has_ended(state) => {}
                Some(state) => {
                    total += 1;
                    if !is_done(state) {
                        remaining.push(pid);
                    }
                }
            }
        }
        if remaining.is_empty() {
            return Ok(total);
        }
        if started.elapsed() > TIMEOUT {
            return Err(io::Error::other(format!(
                "{} of {total} processes did not react to the signal",
                remaining.len()
            )));
        }
        // Parents stop first. A process that starts a program with `vfork` can't stop while its child is stopped.
        let waits_for_parent =
            |pid: u32| signal == Signal::STOP && parent_process(proc, pid).is_some_and(|it| remaining.contains(&it));
        for pid in remaining.iter().copied().filter(|pid| !waits_for_parent(*pid)) {
            signal_process(proc, pid, scope, signal)?;
        }
        std::thread::sleep(RETRY_INTERVAL);
    }
}
