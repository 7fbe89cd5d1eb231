//! Runs a script of k6 or Locust as a child process. The child writes its samples to stdout, and its log to stderr.
//!
//! The worker always drains both pipes, because k6 hangs otherwise. It passes on only a part of the log, so that a script can't make the node
//! rotate the ticks away.
//!
//! This folder may use the configuration and the recorder.

pub(crate) mod environment;
mod k6;
mod locust;
mod log;
mod names;
mod samples;

use std::{
    io,
    os::unix::process::ExitStatusExt,
    pin::{Pin, pin},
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
    recorder::Recorder,
    stop::{GRACE_PERIOD, Stop, elapsed_before},
};
use log::{Explanation, Log, LogLine};
use samples::Samples;
use soak_analysis::load::{End, Warning};
use soak_load_config::Config;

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
    /// Exit code with which the program answers the signal to stop, whatever else has happened.
    const STOPPED_CODE: Option<i32>;

    fn command(&self) -> Command;

    /// Records a line of stdout.
    fn read_sample(&self, line: &[u8], samples: &Samples<'_>);

    /// Returns the meaning of a line of stderr.
    fn read_log(&self, line: &str) -> LogLine;

    /// Returns the end of the message about a failed script.
    fn hint(&self, _samples: &Samples<'_>) -> &'static str {
        ""
    }
}

/// Runs a script until the load ends, or until the script fails.
pub(crate) async fn run<T: Tool>(config: &Config, tool: T, recorder: &Recorder, mut stop: Stop) -> Result<End, String> {
    let mut ending = pin!(async {
        tokio::select! {
            () = stop.requested() => End::Stopped,
            () = end_of_duration(config, recorder) => End::Finished,
        }
    });
    let mut log = Log::default();
    loop {
        let started = Instant::now();
        match run_once(&tool, recorder, &mut log, ending.as_mut()).await? {
            Some(end) => return Ok(end),
            None if !config.repeats => return Ok(End::Finished),
            None => {}
        }
        tokio::select! {
            () = sleep_until((started + RESTART_INTERVAL).into()) => {}
            end = &mut ending => return Ok(end),
        }
    }
}

/// Runs a script once. Returns the end of the load if that has stopped the script.
async fn run_once<T: Tool>(
    tool: &T,
    recorder: &Recorder,
    log: &mut Log,
    ending: Pin<&mut impl Future<Output = End>>,
) -> Result<Option<End>, String> {
    let mut command = tool.command();
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().map_err(|error| failed_to_start(T::NAME, &error))?;
    let pid = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    let (samples, mut explanation) = (Samples::new(recorder), Explanation::default());
    let (status, end) = {
        let mut exit = pin!(async {
            let output = for_each_line(stdout, |line| {
                samples.start();
                tool.read_sample(line, &samples);
            });
            let messages = for_each_line(stderr, |line| {
                let line = String::from_utf8_lossy(line);
                let meaning = tool.read_log(line.trim());
                match &meaning {
                    LogLine::Debug => return,
                    LogLine::Started => return samples.start(),
                    LogLine::Exception(message) => samples.exception(message),
                    LogLine::Error(message) => recorder.explain_silence(message),
                    _ => {}
                }
                log.write(&line);
                explanation.add(meaning);
            });
            tokio::join!(output, messages, child.wait()).2
        });
        tokio::select! {
            status = &mut exit => (Some(status), None),
            end = ending => {
                // If the signal fails or has no effect, dropping the child kills it.
                let _ = pid.map(|pid| kill_process(pid, Signal::TERM));
                (timeout(GRACE_PERIOD, exit).await.ok(), Some(end))
            }
        }
    };
    samples.finish();
    let status = status.transpose().map_err(|error| format!("failed to wait for {}: {error}", T::NAME))?;
    let is_stopped = |status: &ExitStatus| {
        let has_code = T::STOPPED_CODE.is_some_and(|code| status.code() == Some(code));
        end.is_some() && (has_code || status.signal() == Some(Signal::TERM.as_raw()))
    };
    match status {
        Some(status) if status.success() => return Ok(end),
        Some(status) if !is_stopped(&status) => return Err(explanation.describe(T::NAME, status) + tool.hint(&samples)),
        Some(_) => {}
        None => recorder.warn(Warning::KilledAfterStop),
    }
    explanation.failure.map_or(Ok(end), |failure| Err(format!("{} failed: {failure}", T::NAME)))
}

/// Waits until the duration of the load has passed. It starts with the script, because Python takes seconds to start.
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
