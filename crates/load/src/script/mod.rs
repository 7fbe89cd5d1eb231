//! Runs a script of k6 or Locust as a child process. The child writes its samples to stdout, and its log to stderr.
//!
//! The worker always drains both pipes, because k6 hangs otherwise. It passes on only a part of the log, so that a script can't make the node
//! rotate the ticks away.
//!
//! This folder may use the configuration and the recorder.

mod k6;
mod locust;
mod log;
mod names;

use std::{
    io,
    process::{ExitStatus, Stdio},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader},
    process::Command,
    time::{sleep, sleep_until, timeout},
};

use crate::{
    config::{self, Config, Generator},
    recorder::Recorder,
    stop::{GRACE_PERIOD, Stop, elapsed_before},
};
use log::Log;
use soak_analysis::load::{End, Tick};

pub(crate) use k6::K6;
pub(crate) use locust::Locust;

/// Minimum time between two starts of a script.
const RESTART_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum length of a line in bytes. A longer one is split.
const MAX_LINE: u64 = 64 << 10;

/// Adapter for a program that runs scripts.
pub(crate) trait Tool {
    /// Name of the program in messages.
    const NAME: &str;

    fn command(&self) -> Command;

    /// Records a line of stdout.
    fn read_sample(&self, line: &[u8], recorder: &Recorder);

    /// Returns the error in a line of stderr, if it has one. Records it if it has interrupted an iteration of the script.
    fn read_error(&self, line: &str, recorder: &Recorder) -> Option<String>;
}

/// Checks that the script of a generator exists. The tools would report a missing ConfigMap in a way that is hard to understand.
pub(crate) fn check_exists(generator: &Generator) -> Result<(), String> {
    let (Generator::K6(config::K6 { script, .. }) | Generator::Locust(config::Locust { script, .. })) = generator
    else {
        return Ok(());
    };
    let problem = |error| {
        format!("failed to find the script {}: {error}; check the name and key in scriptFrom, or path", script.path)
    };
    std::fs::metadata(&script.path).map(drop).map_err(problem)
}

/// Runs a script until the load ends.
pub(crate) async fn run<T: Tool>(config: &Config, tool: T, recorder: &Recorder, mut stop: Stop) -> Result<End, String> {
    let mut ending = std::pin::pin!(async {
        tokio::select! {
            () = stop.requested() => End::Stopped,
            () = end_of_duration(config, recorder) => End::Finished,
        }
    });
    let (mut log, mut has_worked) = (Log::default(), config.has_worked);
    loop {
        let started = Instant::now();
        let mut child = tool
            .command()
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn();
        let child = child.as_mut().map_err(|error| failed_to_start(T::NAME, error))?;
        let pid = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
        let (stdout, stderr, mut error) = (child.stdout.take(), child.stderr.take(), None);
        let status = {
            let mut exit = std::pin::pin!(async {
                let samples = for_each_line(stdout, |line| tool.read_sample(line, recorder));
                let messages = for_each_line(stderr, |line| {
                    let line = String::from_utf8_lossy(line);
                    log.write(&line);
                    error = tool.read_error(line.trim(), recorder).or(error.take());
                });
                tokio::join!(samples, messages, child.wait()).2
            });
            tokio::select! {
                status = &mut exit => status,
                end = &mut ending => {
                    // If the signal fails or has no effect, dropping the child kills it.
                    let _ = pid.map(|pid| kill_process(pid, Signal::TERM));
                    let _ = timeout(GRACE_PERIOD, exit).await;
                    return Ok(end);
                }
            }
        };
        match describe_failure(T::NAME, status, error) {
            Some(message) if !config.repeats || !has_worked => return Err(message),
            Some(message) => recorder.update(|tick| {
                tick.is_down = true;
                tick.error = Some(Tick::cut_message(&message));
            }),
            None if config.repeats => has_worked = true,
            None => return Ok(End::Finished),
        }
        tokio::select! {
            () = sleep_until((started + RESTART_INTERVAL).into()) => {}
            end = &mut ending => return Ok(end),
        }
    }
}

/// Waits until the duration of the load has passed. It starts with the first sample, because Python takes seconds to start.
async fn end_of_duration(config: &Config, recorder: &Recorder) {
    let Some(duration) = config.duration else { return std::future::pending().await };
    if config.origin.is_some() {
        return sleep(duration.saturating_sub(elapsed_before(config))).await;
    }
    loop {
        match recorder.started_at() {
            Some(started) => return sleep_until((started + duration).into()).await,
            None => sleep(Duration::from_millis(50)).await,
        }
    }
}

async fn for_each_line(pipe: Option<impl AsyncRead + Unpin>, mut handle: impl FnMut(&[u8])) {
    let Some(mut reader) = pipe.map(|pipe| BufReader::with_capacity(64 << 10, pipe)) else { return };
    let mut line = Vec::new();
    while (&mut reader).take(MAX_LINE).read_until(b'\n', &mut line).await.is_ok_and(|bytes| bytes > 0) {
        handle(&line);
        line.clear();
    }
}

fn failed_to_start(name: &str, error: &io::Error) -> String {
    format!("failed to start {name}: {error}; the image must have this program in its PATH")
}

fn describe_failure(name: &str, status: io::Result<ExitStatus>, error: Option<String>) -> Option<String> {
    let error = error.map_or_else(String::new, |error| format!(": {error}"));
    match status {
        Ok(status) if status.success() => None,
        Ok(status) => Some(match status.code() {
            Some(code) => format!("{name} exited with code {code}{error}"),
            None => format!("{name} was killed ({status}); it may need a higher memory limit in resources"),
        }),
        Err(error) => Some(format!("failed to wait for {name}: {error}")),
    }
}
