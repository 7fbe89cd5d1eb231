//! Results of one start of a script, and the time in which it got no response.
//!
//! The users of a script wait for each response. So a server that hangs for hours causes only a few failed requests, or none.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use crate::recorder::{Failure, Recorder};
use soak_analysis::load::{SCRIPT, Tick, cause};

/// Silence at the end of a script from which it counts as waiting. A shorter one can be a pause.
const MIN_FINAL_SILENCE: Duration = Duration::from_secs(10);

pub(crate) struct Samples<'a> {
    pub recorder: &'a Recorder,
    /// Time up to which the silence is explained.
    silent_since: Cell<Option<Instant>>,
    /// Seconds of the silence that the tool itself has counted. k6 buffers its output, so the last response can arrive much later.
    busy_seconds: Cell<u64>,
    /// Whether the last request has timed out.
    has_timed_out: Cell<bool>,
}

impl<'a> Samples<'a> {
    pub(super) const fn new(recorder: &'a Recorder) -> Self {
        Self { recorder, silent_since: Cell::new(None), busy_seconds: Cell::new(0), has_timed_out: Cell::new(false) }
    }

    /// Records that the script runs.
    pub(super) fn start(&self) {
        if self.silent_since.get().is_none() {
            self.recorder.start();
            self.silent_since.set(Some(Instant::now()));
        }
    }

    pub(super) fn request(&self, name: &str, latency: Duration, failure: Option<&Failure>) {
        self.recorder.record(name, latency, failure);
        self.has_timed_out.set(failure.is_some_and(|failure| failure.cause == cause::TIMEOUT));
        let silence = self.end_silence();
        if self.has_timed_out.get() {
            self.add_unanswered(silence.min(latency));
        }
    }

    pub(super) fn exception(&self, message: &str) {
        self.recorder.record(SCRIPT, Duration::ZERO, Some(&Failure::new(cause::EXCEPTION, message)));
        self.recorder.update(|tick| {
            tick.exception.get_or_insert_with(|| Tick::cut_message(message));
        });
    }

    /// Records another sign that the script isn't waiting, such as a finished iteration. After a timeout, it proves nothing.
    pub(super) fn progress(&self) {
        if !self.has_timed_out.get() {
            self.end_silence();
        }
    }

    /// Records a second in which the script had nothing to do. It doesn't explain an earlier silence.
    pub(super) fn idle(&self) {
        self.silent_since.update(|since| since.map(|since| (since + Duration::from_secs(1)).min(Instant::now())));
    }

    /// Records a second in which the script was active.
    pub(super) fn busy(&self) {
        self.busy_seconds.update(|seconds| seconds + 1);
    }

    /// Records that the script has ended. The tools don't report the requests that they interrupt.
    pub(super) fn finish(&self) {
        self.add_unanswered(Some(self.end_silence()).filter(|it| *it >= MIN_FINAL_SILENCE).unwrap_or_default());
    }

    fn end_silence(&self) -> Duration {
        let now = Instant::now();
        let observed = self.silent_since.replace(Some(now)).map_or(Duration::ZERO, |since| now - since);
        observed.max(Duration::from_secs(self.busy_seconds.take()))
    }

    fn add_unanswered(&self, time: Duration) {
        self.recorder.update(|tick| tick.unanswered += u64::try_from(time.as_millis()).unwrap_or_default());
    }
}
