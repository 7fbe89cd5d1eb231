//! Collects the results of a generator, and reports them as one tick per second.

use std::{
    cell::RefCell,
    collections::BTreeSet,
    convert::Infallible,
    rc::Rc,
    time::{Duration, Instant, SystemTime},
};

use http::StatusCode;

use crate::cpu;
use soak_analysis::load::{End, MAX_NAMES, OTHER, Threshold, Tick, TimeSpan, Tolerated, Warning, cause, path_of};

/// Reason why a request has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    /// One of [`soak_analysis::load::cause`].
    pub cause: String,
    pub message: String,
}

impl Failure {
    pub fn new(cause: impl Into<String>, message: impl Into<String>) -> Self {
        Self { cause: cause.into(), message: message.into() }
    }
}

/// Results of a worker. Clones share them.
#[derive(Clone)]
pub(crate) struct Recorder(Rc<Shared>);

struct Shared {
    state: RefCell<State>,
    report: Box<dyn Fn(&Tick)>,
    /// One moment by both clocks. Later times come from the monotonic one, so that ticks never overlap.
    epoch: (Instant, i64),
}

struct State {
    tick: Tick,
    names: BTreeSet<String>,
    /// Time at which the generator started to send requests.
    started_at: Option<Instant>,
    /// CPU time at the end of the previous tick.
    cpu: Option<Duration>,
}

impl Recorder {
    pub fn new(names: &[String], report: impl Fn(&Tick) + 'static) -> Self {
        let names = names.iter().take(MAX_NAMES).cloned().collect();
        let state = RefCell::new(State { tick: Tick::default(), names, started_at: None, cpu: None });
        Self(Rc::new(Shared { state, report: Box::new(report), epoch: (Instant::now(), milliseconds_since_1970()) }))
    }

    /// Returns the time in milliseconds since 1970.
    pub fn now(&self) -> i64 {
        self.0.epoch.1 + i64::try_from(self.0.epoch.0.elapsed().as_millis()).unwrap_or_default()
    }

    /// Records that the generator sends requests. The first call starts the ticks.
    pub fn start(&self) {
        let state = &mut *self.0.state.borrow_mut();
        if state.started_at.is_none() {
            (state.started_at, state.tick.from) = (Some(Instant::now()), self.now());
        }
    }

    /// Returns the time at which the generator started to send requests.
    pub fn started_at(&self) -> Option<Instant> {
        self.0.state.borrow().started_at
    }

    /// Changes the current tick.
    pub fn update(&self, change: impl FnOnce(&mut Tick)) {
        change(&mut self.0.state.borrow_mut().tick);
    }

    pub fn warn(&self, warning: Warning) {
        self.0.state.borrow_mut().tick.warnings.insert(warning);
    }

    /// Returns whether any request of this worker has failed.
    pub fn has_failures(&self) -> bool {
        self.0.state.borrow().tick.totals.failures > 0
    }

    /// Notes that a request which was just recorded has succeeded with a redirect or a client error.
    pub fn tolerate(&self, name: &str, status: StatusCode, location: &str) {
        let tick = &mut self.0.state.borrow_mut().tick;
        let Some(tally) = tick.requests.get_mut(name) else { return };
        tally.redirects += u64::from(status.is_redirection());
        tally.client_errors += u64::from(status.is_client_error());
        tally.denied += u64::from(matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN));
        if !tick.tolerated.contains_key(name) {
            let location = Tick::cut_name(location.split(['?', '#', ';']).next().unwrap_or_default()).to_owned();
            tick.tolerated.insert(name.to_owned(), Tolerated { status: status.as_u16(), location });
        }
    }

    /// Passes an error in the log of a script on, as long as it can explain why no request was sent.
    pub fn explain_silence(&self, error: &str) {
        let tick = &mut self.0.state.borrow_mut().tick;
        if tick.totals.requests == 0 {
            tick.error.get_or_insert_with(|| Tick::cut_message(error));
        }
    }

    /// Records a request that has ended.
    pub fn record(&self, name: &str, latency: Duration, failure: Option<&Failure>) {
        let State { tick, names, .. } = &mut *self.0.state.borrow_mut();
        let cause = failure.map(|failure| failure.cause.as_str());
        if let Some(tally) = tick.requests.get_mut(name) {
            tally.record(latency, cause);
        } else {
            let name = Tick::cut_name(name);
            if names.len() < MAX_NAMES {
                names.insert(name.to_owned());
            }
            let known = [Some(name), path_of(name)].into_iter().flatten().find(|name| names.contains(*name));
            let name = known.unwrap_or(OTHER);
            tick.requests.entry(name.to_owned()).or_default().record(latency, cause);
        }
        tick.totals.requests += 1;
        if let Some(Failure { message, .. }) = failure {
            let now = self.now();
            tick.totals.failures += 1;
            tick.failing = Some(TimeSpan { first: tick.failing.map_or(now, |span| span.first), last: now });
            if cause == Some(cause::OTHER) {
                tick.messages.add(&Tick::cut_message(message), 1);
            }
            tick.error.get_or_insert_with(|| Tick::cut_message(&format!("{name}: {message}")));
        }
    }

    /// Reports a tick at each whole second, so that the ticks of all workers cover the same periods.
    pub async fn report_each_second(&self) -> Infallible {
        loop {
            tokio::time::sleep(Duration::from_millis(1_000 - self.now().unsigned_abs() % 1_000)).await;
            if self.started_at().is_some() {
                self.report();
            }
        }
    }

    /// Reports the last tick, and returns its end.
    pub fn finish(&self, end: End) -> End {
        let end = match end {
            End::Failed(message) => End::Failed(Tick::cut_message(&message)),
            other => other,
        };
        self.start();
        self.update(|tick| tick.end = Some(end.clone()));
        self.report();
        end
    }

    fn report(&self) {
        let State { tick, cpu, .. } = &mut *self.0.state.borrow_mut();
        let used = cpu::used();
        if let (Some(before), Some(now)) = (std::mem::replace(cpu, used), used) {
            tick.cpu = u64::try_from(now.saturating_sub(before).as_millis()).unwrap_or_default();
        }
        (tick.number, tick.until) = (tick.number + 1, self.now());
        (self.0.report)(tick);
        let mut thresholds = std::mem::take(&mut tick.thresholds);
        thresholds.values_mut().for_each(Threshold::clear);
        let Tick { number, until, totals, .. } = *tick;
        *tick = Tick { number, from: until, totals, thresholds, ..Tick::default() };
    }
}

pub(crate) fn milliseconds_since_1970() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| i64::try_from(time.as_millis()).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checked_name_is_kept_among_too_many_names() {
        let last = Rc::new(RefCell::new(Tick::default()));
        let sink = last.clone();
        let recorder = Recorder::new(&["checked".into()], move |tick| *sink.borrow_mut() = tick.clone());
        (0..100).for_each(|number| recorder.record(&format!("{number}{}", "é".repeat(99)), Duration::ZERO, None));
        recorder.record("checked", Duration::ZERO, Some(&Failure::new("Timeout", "x".repeat(9_000))));
        recorder.finish(End::Failed("é".repeat(9_000)));
        let tick = last.borrow();
        assert!(tick.is_valid() && tick.requests["checked"].failures == 1);
        assert_eq!((tick.requests[OTHER].requests, tick.total().requests, tick.totals), (69, 101, [101, 1].into()));
    }
}
