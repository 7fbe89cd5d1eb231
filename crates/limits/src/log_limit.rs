//! Limits the number of log lines that tenants and their servers can cause.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Minimum time between two lines.
const INTERVAL: Duration = Duration::from_mins(1);

/// Limit for one kind of log line.
#[derive(Default)]
pub struct LogLimit(Mutex<State>);

#[derive(Default)]
struct State {
    last_line: Option<Instant>,
    events: u64,
}

impl LogLimit {
    pub const fn new() -> Self {
        Self(Mutex::new(State { last_line: None, events: 0 }))
    }

    /// Counts an event. If a line is due, returns the number of events since the last one.
    pub fn count(&self) -> Option<u64> {
        let mut state = self.0.lock();
        state.events += 1;
        if state.last_line.is_some_and(|last| last.elapsed() < INTERVAL) {
            return None;
        }
        state.last_line = Some(Instant::now());
        Some(std::mem::take(&mut state.events))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_event_is_logged_once_per_minute() {
        let limit = LogLimit::new();
        assert_eq!([limit.count(), limit.count(), limit.count()], [Some(1), None, None]);
        limit.0.lock().last_line = Instant::now().checked_sub(INTERVAL);
        assert_eq!(limit.count(), Some(3));
    }
}
