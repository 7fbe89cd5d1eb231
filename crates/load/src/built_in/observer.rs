//! Statuses and shapes of the responses, for the comparison of a release. Loads of other runs have no observer.

use std::{
    cell::Cell,
    rc::Rc,
    sync::Arc,
    time::{Duration, Instant},
};

use http::HeaderMap;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::body::Body;
use crate::recorder::Recorder;
use soak_analysis::{load::add_cause, release::Shape};
use soak_load_config::BuiltIn;

/// Length of the start of a body that is read, before and after its decompression.
const MAX_BYTES: usize = 1 << 20;
/// Maximum number of bodies that a worker keeps at the same time.
const MAX_BODIES: usize = 4;
/// Shortest time between two bodies of a request.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// Number of places of shapes that a worker reports per second, and in one tick.
const PLACES_PER_SECOND: u32 = 600;
const MAX_PLACES_PER_TICK: usize = 1_000;
/// Number of bytes that cost as much as a place.
const BYTES_PER_PLACE: usize = 4 << 10;

/// Observer of the requests with one name.
pub(super) struct Observer {
    name: String,
    recorder: Recorder,
    /// Time for which each place of a shape delays the next one, so that all names get the same share.
    delay: Duration,
    next_body_at: Cell<Instant>,
    bodies: Arc<Semaphore>,
}

impl Observer {
    /// Returns an observer for each request of a load.
    pub fn for_load(load: &BuiltIn, recorder: &Recorder) -> Vec<Rc<Self>> {
        let bodies = Arc::new(Semaphore::new(MAX_BODIES));
        let delay = Duration::from_secs(load.requests.len() as u64) / PLACES_PER_SECOND;
        let new = |name: &String| Self {
            name: name.clone(),
            recorder: recorder.clone(),
            delay,
            next_body_at: Cell::new(Instant::now()),
            bodies: bodies.clone(),
        };
        load.requests.iter().map(|request| Rc::new(new(&request.name))).collect()
    }

    /// Counts the status of a successful request.
    pub fn count(&self, status: &str) {
        self.recorder
            .update(|tick| add_cause(&mut tick.responses.entry(self.name.clone()).or_default().statuses, status, 1));
    }

    /// Returns a buffer for the body of a response, if one is due.
    pub fn start_body(self: &Rc<Self>, headers: &HeaderMap) -> Option<Box<Sample>> {
        let now = Instant::now();
        if now < self.next_body_at.get() {
            return None;
        }
        let body = Body::new(headers, MAX_BYTES)?;
        let permit = self.bodies.clone().try_acquire_owned().ok()?;
        self.next_body_at.set(now + MIN_INTERVAL);
        Some(Box::new(Sample { observer: self.clone(), body, _permit: permit }))
    }

    fn report(&self, shape: Shape, bytes: usize) {
        let places = shape.places();
        let mut cost = bytes / BYTES_PER_PLACE;
        self.recorder.update(|tick| {
            let used: usize = tick.responses.values().map(|it| it.shape.places()).sum();
            let own = &mut tick.responses.entry(self.name.clone()).or_default().shape;
            if own.is_empty() && used + places <= MAX_PLACES_PER_TICK {
                (*own, cost) = (shape, cost + places);
            }
        });
        let delay = self.delay.saturating_mul(cost.try_into().unwrap_or(u32::MAX));
        self.next_body_at.update(|at| at.max(Instant::now() + delay));
    }
}

/// Body whose shape is due.
pub(super) struct Sample {
    observer: Rc<Observer>,
    pub body: Body,
    _permit: OwnedSemaphorePermit,
}

impl Sample {
    /// Reports the shape. A task does that after the request has ended, so it adds nothing to its latency.
    pub fn finish(self: Box<Self>) {
        tokio::task::spawn_local(async move {
            let text = self.body.decode();
            let length = self.body.size().max(text.len());
            self.observer.report(read_shape(&text, length == MAX_BYTES), length);
        });
    }
}

fn read_shape(text: &[u8], is_cut: bool) -> Shape {
    let mut json = serde_json::Deserializer::from_slice(text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text));
    let (shape, result) = Shape::read(&mut json);
    match result.and_then(|()| json.end()) {
        Ok(()) => shape,
        Err(error) if is_cut && error.is_eof() => shape,
        Err(_) => Shape::other(),
    }
}
