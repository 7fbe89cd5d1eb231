//! Queue of the requests to one server, and the tasks that send them. Each task sends one request at a time.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    pin::{Pin, pin},
    rc::Rc,
    time::{Duration, Instant},
};

use http_body_util::BodyExt;
use hyper::body::Incoming;
use memchr::memmem::Finder;
use tokio::{
    sync::Notify,
    time::{Sleep, sleep},
};

use super::{
    connection::{Connection, Server, failure_from},
    request::Prepared,
};
use crate::{
    config::Http,
    recorder::{Failure, Recorder},
};
use soak_analysis::load::cause;

/// Maximum number of requests that wait for a task. Further ones are dropped.
const MAX_WAITING: usize = 100_000;

/// Request that is due.
pub(super) struct Job {
    pub request: Rc<Prepared>,
    /// Number of the request among those of all workers.
    pub number: u64,
    /// Time from which the latency and the timeout count.
    pub start: Instant,
}

/// Requests to one server.
pub(super) struct Pool {
    pub server: Server,
    recorder: Recorder,
    timeout: Duration,
    max_tasks: usize,
    waiting: RefCell<VecDeque<Job>>,
    has_job: Notify,
    tasks: Cell<usize>,
    /// Number of tasks that are sending a request.
    busy: Cell<usize>,
}

impl Pool {
    pub fn new(server: Server, http: &Http, recorder: &Recorder) -> Rc<Self> {
        Rc::new(Self {
            server,
            recorder: recorder.clone(),
            timeout: http.timeout,
            max_tasks: http.max_in_flight as usize,
            waiting: RefCell::default(),
            has_job: Notify::new(),
            tasks: Cell::new(0),
            busy: Cell::new(0),
        })
    }

    /// Returns the number of requests that wait or are in flight.
    pub fn unfinished(&self) -> u64 {
        (self.waiting.borrow().len() + self.busy.get()) as u64
    }

    /// Queues a request, and starts another task if all are needed for earlier requests.
    pub fn submit(self: &Rc<Self>, job: Job) {
        let mut waiting = self.waiting.borrow_mut();
        if waiting.len() == MAX_WAITING {
            return self.recorder.update(|tick| tick.dropped += 1);
        }
        waiting.push_back(job);
        if waiting.len() + self.busy.get() > self.tasks.get() && self.tasks.get() < self.max_tasks {
            self.tasks.update(|tasks| tasks + 1);
            tokio::task::spawn_local(self.clone().work());
        } else {
            // The task that has waited least gets the request, so that the tasks of a past stall run out of work and end.
            self.has_job.notify_last();
        }
    }

    /// Sends requests until the task has had none for the lifetime of a connection.
    async fn work(self: Rc<Self>) {
        let mut connection = None;
        // Moving a timer to a later time costs much less than a new timer for each request.
        let (mut idle, mut timeout) = (pin!(sleep(self.server.lifetime)), pin!(sleep(self.timeout)));
        while let Some(job) = self.next_job(idle.as_mut()).await {
            let deadline = job.start + self.timeout;
            if deadline <= Instant::now() {
                self.recorder.update(|tick| tick.dropped += 1);
                continue;
            }
            self.busy.update(|busy| busy + 1);
            self.recorder.update(|tick| tick.started += 1);
            timeout.as_mut().reset(deadline.into());
            let result = tokio::select! {
                biased;
                result = self.send(&job, &mut connection) => result,
                () = &mut timeout => Err(Failure::new(cause::TIMEOUT, format!("no response within {:?}", self.timeout))),
            };
            let now = Instant::now();
            self.recorder.record(&job.request.name, now - job.start, result.err().as_ref());
            self.busy.update(|busy| busy - 1);
            idle.as_mut().reset((now + self.server.lifetime).into());
        }
        self.tasks.update(|tasks| tasks - 1);
    }

    async fn next_job(&self, mut idle: Pin<&mut Sleep>) -> Option<Job> {
        let take = || self.waiting.borrow_mut().pop_front();
        loop {
            if let Some(job) = take() {
                return Some(job);
            }
            tokio::select! {
                biased;
                () = self.has_job.notified() => {}
                () = &mut idle => return take(),
            }
        }
    }

    /// Sends a request and reads its response. `idle` has a connection afterward only if it can be used again.
    async fn send(&self, job: &Job, idle: &mut Option<Connection>) -> Result<(), Failure> {
        let (request, seed) = (&*job.request, fastrand::u64(..));
        let mut reused = idle.take().filter(|connection| connection.is_usable_at(job.start));
        let (connection, response) = loop {
            let (mut connection, is_new) = match reused.take() {
                Some(connection) => (connection, false),
                None => Box::pin(self.server.connect()).await?,
            };
            match connection.send(request.build(job.number, seed)).await {
                Ok(response) => break (connection, response),
                // A server can close an idle connection at any time. Like browsers, try a new one if that is safe (RFC 9112, 9.3.1).
                Err((_, was_sent)) if !is_new && (!was_sent || request.method.is_idempotent()) => {
                    self.server.forget(&connection).await;
                }
                Err((error, _)) => return Err(failure_from(&error)),
            }
        };
        let status = response.status();
        let has_text = read_body(response.into_body(), request.body_contains.as_ref()).await;
        let has_text = has_text.map_err(|error| failure_from(&error))?;
        *idle = Some(connection);
        if !request.expects(status) {
            return Err(Failure::new(cause::status(status.as_u16()), format!("unexpected status {status}")));
        }
        has_text
            .then_some(())
            .ok_or_else(|| Failure::new(cause::UNEXPECTED_RESPONSE, "the body lacks the string in bodyContains"))
    }
}

/// Reads a body without keeping it. Returns whether it contains the text, if there is one.
async fn read_body(mut body: Incoming, mut missing: Option<&Finder<'static>>) -> hyper::Result<bool> {
    let mut window = Vec::new();
    while let Some(frame) = body.frame().await {
        if let (Some(text), Some(data)) = (missing, frame?.data_ref()) {
            window.drain(..window.len().saturating_sub(text.needle().len()));
            window.extend_from_slice(data);
            missing = missing.filter(|_| text.find(&window).is_none());
        }
    }
    Ok(missing.is_none())
}
