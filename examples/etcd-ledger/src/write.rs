//! Writes numbered keys at a constant rate, and records the result of each write in the ledger.
//!
//! Each stream is a thread that sends one write at a time. Another thread writes the results to the ledger in batches, and
//! counts them after they are synced to disk.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc::{self, Receiver, RecvTimeoutError, SyncSender},
    },
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use crate::{
    etcd::{Etcd, RequestError},
    key::KeyPosition,
    latency::Latencies,
    ledger::{Entry, Ledger},
};

/// Number of keys that a stream reserves at a time. Each reservation waits for a sync to disk.
const BLOCK_SIZE: u64 = 200;
/// Maximum number of entries that are synced to disk at once.
const BATCH_SIZE: usize = 256;
/// Maximum time to wait for running writes after a signal. The command must exit within a second.
const STOP_TIMEOUT: Duration = Duration::from_millis(600);

/// Parameters of the writes.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Prefix of all keys.
    pub prefix: String,
    /// Number of the run's cycle.
    pub cycle: u32,
    /// Number of concurrent streams.
    pub streams: u16,
    /// Number of keys to write. `None` means to write until a signal arrives.
    pub count: Option<u64>,
    /// Total number of writes per second.
    pub rate: f64,
    /// Size of a value in bytes.
    pub value_bytes: usize,
}

enum Event {
    Reserve { stream: u16, from: u64, done: SyncSender<()> },
    Acknowledged { stream: u16, n: u64, rev: i64, time: Instant, duration: Duration },
    NotAcknowledged { stream: u16, n: u64, error: RequestError },
    Close,
}

/// Statistics of the writes.
#[derive(Debug, Default)]
pub struct Statistics {
    acknowledged: u64,
    failed: u64,
    unknown: u64,
    longest_gap: Duration,
    latencies: Latencies,
    /// Time from the start to the end of all writes.
    duration: Duration,
    /// Time of the last acknowledgement, or the start.
    last_acknowledged: Option<Instant>,
    last_error: Option<String>,
}

impl Statistics {
    /// Returns whether etcd acknowledged at least one write.
    pub fn has_acknowledged(&self) -> bool {
        self.acknowledged > 0
    }

    /// Returns whether at least one write was attempted.
    pub fn has_attempts(&self) -> bool {
        self.acknowledged + self.failed + self.unknown > 0
    }

    /// Returns a message if a fault did not have the required effect on the median latency or the acknowledgements.
    pub fn missing_effect(&self, min_median: Option<Duration>, min_not_acknowledged: u64) -> Option<String> {
        let median = self.latencies.percentile_milliseconds(0.5).unwrap_or(0.0);
        if let Some(minimum) = min_median.filter(|minimum| median < minimum.as_secs_f64() * 1000.0) {
            return Some(format!("the median latency is {median} ms, but must be at least {minimum:?}"));
        }
        let not_acknowledged = self.failed + self.unknown;
        (not_acknowledged < min_not_acknowledged).then(|| {
            format!("{not_acknowledged} writes were not acknowledged, but the minimum is {min_not_acknowledged}")
        })
    }

    /// Returns the error of the last write that was not acknowledged.
    pub fn last_error(&self) -> Option<&str> {
        self.last_error.as_deref()
    }

    /// Returns the outputs of the step. Percentiles are omitted if no write was acknowledged, because outputs must not be null.
    pub fn outputs(&self) -> Value {
        let mut outputs = json!({
            "writesAcknowledged": self.acknowledged,
            "writesFailed": self.failed,
            "writesUnknown": self.unknown,
            "longestGapMilliseconds": u64::try_from(self.longest_gap.as_millis()).unwrap_or(u64::MAX),
        });
        if !self.duration.is_zero() {
            #[expect(clippy::cast_precision_loss, reason = "a count of writes")]
            let rate = self.acknowledged as f64 / self.duration.as_secs_f64();
            outputs["writesPerSecond"] = rate.round().into();
        }
        for (name, fraction) in [("p50Milliseconds", 0.5), ("p99Milliseconds", 0.99)] {
            if let Some(latency) = self.latencies.percentile_milliseconds(fraction) {
                outputs[name] = latency.into();
            }
        }
        outputs
    }

    /// Updates the maximum time without acknowledgements, which includes the time after the start and before the end.
    fn update_gap(&mut self, time: Instant) {
        if let Some(last) = self.last_acknowledged {
            self.longest_gap = self.longest_gap.max(time.saturating_duration_since(last));
        }
        // The streams report out of order.
        self.last_acknowledged = self.last_acknowledged.max(Some(time));
    }

    fn count(&mut self, event: &Event) {
        match event {
            Event::Acknowledged { time, duration, .. } => {
                self.acknowledged += 1;
                self.latencies.add(*duration);
                self.update_gap(*time);
            }
            Event::NotAcknowledged { error, .. } => {
                match error {
                    RequestError::Unknown(_) => self.unknown += 1,
                    RequestError::NotSent(_) | RequestError::Rejected(_) => self.failed += 1,
                }
                self.last_error = Some(error.to_string());
            }
            Event::Reserve { .. } | Event::Close => {}
        }
    }
}

/// Writes until the count is reached or `stop` is set, and returns within a second after that.
///
/// # Errors
/// Returns an error if the ledger can't be written.
pub fn run(etcd: &Etcd, mut ledger: Ledger, plan: &Plan, stop: &Arc<AtomicBool>) -> std::io::Result<Statistics> {
    let writer = format!("{:x}-{:x}", std::process::id(), microseconds_since_1970());
    let first_number = |stream| ledger.streams.get(&(plan.cycle, stream)).map_or(1, super::ledger::Stream::next_number);
    let streams: Vec<_> = (0..plan.streams).map(|stream| (stream, first_number(stream))).collect();
    let (events, event_receiver) = mpsc::sync_channel(4 * BATCH_SIZE);
    let (finished, finished_streams) = mpsc::channel();
    let attempts = Arc::new(AtomicU64::new(0));

    for (stream, first) in streams {
        let (etcd, plan, writer) = (etcd.clone(), plan.clone(), writer.clone());
        let (events, finished, stop, attempts) = (events.clone(), finished.clone(), stop.clone(), attempts.clone());
        thread::spawn(move || {
            write_stream(&etcd, &plan, &writer, (stream, first), &events, &stop, &attempts);
            // The receiver no longer exists after the timeout.
            let _ = finished.send(());
        });
    }
    drop(finished);

    let (cycle, stop_streams) = (plan.cycle, stop.clone());
    let ledger_thread = thread::spawn(move || {
        let result = write_ledger(&mut ledger, cycle, &writer, &event_receiver);
        stop_streams.store(true, Ordering::Relaxed);
        result
    });
    let running_streams = wait_for_streams(&finished_streams, usize::from(plan.streams), stop);
    // The receiver no longer exists if writing the ledger failed.
    let _ = events.send(Event::Close);
    let result =
        ledger_thread.join().map_err(|_| std::io::Error::other("the thread that writes the ledger panicked"))?;
    let mut statistics = result?;
    statistics.unknown += running_streams;
    Ok(statistics)
}

/// Waits until all streams have finished, or the timeout after `stop` has passed. Returns the number of running streams.
fn wait_for_streams(finished: &Receiver<()>, streams: usize, stop: &AtomicBool) -> u64 {
    let mut running = streams;
    let mut deadline: Option<Instant> = None;
    while running > 0 {
        if stop.load(Ordering::Relaxed) {
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + STOP_TIMEOUT);
            if Instant::now() >= deadline {
                break;
            }
        }
        match finished.recv_timeout(Duration::from_millis(25)) {
            Ok(()) => running -= 1,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }
    running as u64
}

fn write_stream(
    etcd: &Etcd,
    plan: &Plan,
    writer: &str,
    (stream, first): (u16, u64),
    events: &SyncSender<Event>,
    stop: &AtomicBool,
    attempts: &AtomicU64,
) {
    let interval = Duration::from_secs_f64(f64::from(plan.streams) / plan.rate);
    // The streams start at different times, so that the rate is constant.
    let mut next_write = Instant::now() + interval.mul_f64(f64::from(stream) / f64::from(plan.streams));
    let (mut endpoint, mut last_reserved) = (usize::from(stream), first - 1);
    for n in first.. {
        sleep_until(next_write, stop);
        let attempt = attempts.fetch_add(1, Ordering::Relaxed);
        if stop.load(Ordering::Relaxed) || plan.count.is_some_and(|count| attempt >= count) {
            return;
        }
        if n > last_reserved {
            let (done, reserved) = mpsc::sync_channel(1);
            if events.send(Event::Reserve { stream, from: n, done }).is_err() || reserved.recv().is_err() {
                return;
            }
            last_reserved = n + BLOCK_SIZE - 1;
        }
        let position = KeyPosition { cycle: plan.cycle, stream, n };
        let start = Instant::now();
        let event = match etcd.put(endpoint, &position.key(&plan.prefix), &position.value(writer, plan.value_bytes)) {
            Ok(rev) => Event::Acknowledged { stream, n, rev, time: Instant::now(), duration: start.elapsed() },
            Err(error) => {
                endpoint += 1;
                Event::NotAcknowledged { stream, n, error }
            }
        };
        if events.send(event).is_err() {
            return;
        }
        // Delayed writes do not increase the rate afterwards.
        next_write = (next_write + interval).max(Instant::now());
    }
}

fn sleep_until(time: Instant, stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        let remaining = time.saturating_duration_since(Instant::now());
        if remaining.is_zero() {
            return;
        }
        thread::sleep(remaining.min(Duration::from_millis(50)));
    }
}

/// Writes events to the ledger until `Close` arrives. Each event is counted or confirmed after it is synced to disk.
fn write_ledger(
    ledger: &mut Ledger,
    cycle: u32,
    writer: &str,
    events: &Receiver<Event>,
) -> std::io::Result<Statistics> {
    let start = Instant::now();
    let mut statistics = Statistics { last_acknowledged: Some(start), ..Statistics::default() };
    let mut open = true;
    while open {
        let Ok(first) = events.recv() else { break };
        let batch: Vec<_> = std::iter::once(first).chain(events.try_iter().take(BATCH_SIZE - 1)).collect();
        let entries: Vec<_> = batch.iter().filter_map(|event| to_entry(event, cycle, writer)).collect();
        ledger.append(&entries)?;
        for event in batch {
            statistics.count(&event);
            match event {
                // The receiver no longer exists if the stream has stopped.
                Event::Reserve { done, .. } => drop(done.send(())),
                Event::Close => open = false,
                Event::Acknowledged { .. } | Event::NotAcknowledged { .. } => {}
            }
        }
    }
    statistics.update_gap(Instant::now());
    statistics.duration = start.elapsed();
    Ok(statistics)
}

fn to_entry(event: &Event, cycle: u32, writer: &str) -> Option<Entry> {
    match event {
        Event::Reserve { stream, from, .. } => Some(Entry::Reserve {
            cycle,
            stream: *stream,
            from: *from,
            to: from + BLOCK_SIZE - 1,
            writer: writer.to_owned(),
        }),
        Event::Acknowledged { stream, n, rev, duration, .. } => Some(Entry::Ack {
            cycle,
            stream: *stream,
            n: *n,
            rev: *rev,
            at: u64::try_from(microseconds_since_1970() / 1000).unwrap_or(0),
            micros: u64::try_from(duration.as_micros()).unwrap_or(u64::MAX),
        }),
        Event::NotAcknowledged { stream, n, error: RequestError::Unknown(message) } => {
            Some(Entry::Unknown { cycle, stream: *stream, n: *n, why: message.chars().take(200).collect() })
        }
        Event::NotAcknowledged { stream, n, .. } => Some(Entry::Failed { cycle, stream: *stream, n: *n }),
        Event::Close => None,
    }
}

fn microseconds_since_1970() -> u128 {
    std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default().as_micros()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acknowledged(time: Instant) -> Event {
        Event::Acknowledged { stream: 0, n: 1, rev: 1, time, duration: Duration::from_millis(5) }
    }

    #[test]
    fn longest_gap_includes_start_and_end() {
        let start = Instant::now();
        let after = |milliseconds| start + Duration::from_millis(milliseconds);
        let mut statistics = Statistics { last_acknowledged: Some(start), ..Statistics::default() };
        statistics.count(&acknowledged(after(300)));
        assert_eq!(statistics.longest_gap.as_millis(), 300, "from the start");
        statistics.count(&acknowledged(after(400)));
        statistics.count(&acknowledged(after(350)));
        statistics.count(&acknowledged(after(600)));
        assert_eq!(statistics.longest_gap.as_millis(), 300, "events out of order do not create a gap");
        statistics.update_gap(after(1600));
        assert_eq!(statistics.outputs()["longestGapMilliseconds"], 1000, "until the end");
        assert_eq!(statistics.outputs()["writesAcknowledged"], 4);
    }

    #[test]
    fn outputs_without_acknowledged_write_are_not_null() {
        let outputs = Statistics::default().outputs();
        assert!(outputs.as_object().is_some_and(|outputs| outputs.values().all(|value| !value.is_null())), "{outputs}");
    }

    #[test]
    fn only_sent_request_without_response_is_unknown() {
        let mut statistics = Statistics::default();
        for error in
            [RequestError::NotSent("a".into()), RequestError::Unknown("b".into()), RequestError::Rejected("c".into())]
        {
            statistics.count(&Event::NotAcknowledged { stream: 0, n: 1, error });
        }
        let outputs = statistics.outputs();
        assert_eq!((&outputs["writesFailed"], &outputs["writesUnknown"]), (&json!(2), &json!(1)));
        assert_eq!(outputs["p99Milliseconds"], Value::Null, "no latency was measured");
        assert!(!statistics.has_acknowledged());
    }

    #[test]
    fn missing_effect_of_fault_is_reported() {
        let mut statistics = Statistics::default();
        statistics.count(&acknowledged(Instant::now()));
        assert_eq!(statistics.missing_effect(None, 0), None);
        assert!(
            statistics
                .missing_effect(Some(Duration::from_millis(100)), 0)
                .is_some_and(|message| message.contains("100ms"))
        );
        assert_eq!(statistics.missing_effect(Some(Duration::from_millis(5)), 0), None);
        assert!(statistics.missing_effect(None, 1).is_some());
        statistics.count(&Event::NotAcknowledged { stream: 0, n: 2, error: RequestError::Unknown("reset".into()) });
        assert_eq!(statistics.missing_effect(None, 1), None);
    }

    #[test]
    fn writes_without_etcd_fail_until_count_is_reached() {
        let directory = std::env::temp_dir().join(format!("etcd-ledger-write-{}", std::process::id()));
        std::fs::create_dir_all(&directory).expect("a temporary directory");
        let path = directory.join("ledger.jsonl");
        let etcd = Etcd::new(&["127.0.0.1:1".to_owned(), "127.0.0.1:2".to_owned()], Duration::from_secs(1));
        let plan =
            Plan { prefix: "/soak".into(), cycle: 1, streams: 3, count: Some(20), rate: 1000.0, value_bytes: 64 };
        let open = || Ledger::open(&path, true, Duration::ZERO).expect("opens");
        let statistics = run(&etcd, open(), &plan, &Arc::default()).expect("the ledger is writable");
        assert_eq!(statistics.outputs()["writesFailed"], 20);
        let ledger = open();
        let results: usize = ledger.streams.values().map(|stream| stream.keys.len()).sum();
        assert_eq!(results, 20);
        assert!(ledger.streams.values().all(|stream| stream.next_number() == BLOCK_SIZE + 1));
        std::fs::remove_dir_all(&directory).expect("removes");
    }
}
