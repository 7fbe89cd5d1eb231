//! Queue of the requests to one server, and the tasks that send them. Each task sends one request at a time.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    pin::{Pin, pin},
    rc::Rc,
    time::{Duration, Instant},
};

use tokio::{
    sync::Notify,
    task::JoinSet,
    time::{Sleep, sleep},
};

use super::{
    exchange::{Client, Success},
    request::Prepared,
    server::Server,
};
use crate::recorder::{Failure, Recorder};
use soak_analysis::load::cause;
use soak_load_config::BuiltIn;

/// Maximum number of requests that wait for a task. Further ones are dropped.
const MAX_WAITING: usize = 100_000;
/// Mean time between the starts of two tasks. Each opens a connection, which costs more than a request. Without this limit, a short pause
/// at a high rate would grow into a backlog that needs all connections. The wait for a task counts as latency.
const TASK_INTERVAL: Duration = Duration::from_micros(500);
/// Time for which unused starts can be saved up.
const TASK_BURST: Duration = Duration::from_millis(50);
/// Number of new requests for which a backlog must shrink by one. Otherwise, it gets more tasks. Those would slow down a server that is
/// catching up, and each needs memory for its connection.
const DRAIN_RATIO: usize = 8;
/// Number of tasks that start even if the worker lacks CPU.
const MIN_TASKS: usize = 64;

/// Request that is due.
pub(super) struct Job {
    pub request: Rc<Prepared>,
    /// Number of the request among those of all workers.
    pub number: u64,
    /// Time from which the latency and the timeout count.
    pub start: Instant,
    /// Whether the worker lacks CPU, so that requests wait for it and not for the server.
    pub is_worker_busy: bool,
}

/// Requests to one server.
pub(super) struct Pool {
    pub client: Client,
    recorder: Recorder,
    timeout: Duration,
    max_tasks: usize,
    waiting: RefCell<VecDeque<Job>>,
    has_job: Notify,
    tasks: Cell<usize>,
    /// Time until which the starts of tasks have used up their allowance.
    started_until: Cell<Instant>,
    /// Length up to which the backlog is shrinking fast enough, times [`DRAIN_RATIO`].
    expected_backlog: Cell<usize>,
    handles: RefCell<JoinSet<()>>,
    /// Number of tasks that are sending a request.
    busy: Cell<usize>,
}

impl Pool {
    pub fn new(client: Client, load: &BuiltIn, recorder: &Recorder) -> Rc<Self> {
        Rc::new(Self {
            client,
            recorder: recorder.clone(),
            timeout: load.timeout,
            max_tasks: load.max_in_flight as usize,
            waiting: RefCell::default(),
            has_job: Notify::new(),
            tasks: Cell::new(0),
            started_until: Cell::new(Instant::now()),
            expected_backlog: Cell::new(0),
            handles: RefCell::default(),
            busy: Cell::new(0),
        })
    }

    pub fn server(&self) -> &Server {
        &self.client.server
    }

    /// Ends all requests. Those in flight count as timeouts, and those that wait as dropped.
    pub async fn give_up(&self) {
        self.recorder.update(|tick| tick.dropped += self.waiting.take().len() as u64);
        self.handles.take().shutdown().await;
    }

    /// Returns the number of requests that wait or are in flight.
    pub fn unfinished(&self) -> u64 {
        (self.waiting.borrow().len() + self.busy.get()) as u64
    }

    /// Queues a request, and starts another task if the existing ones fall behind.
    pub fn submit(self: &Rc<Self>, job: Job) {
        let mut waiting = self.waiting.borrow_mut();
        if waiting.len() == MAX_WAITING {
            return self.recorder.update(|tick| tick.dropped += 1);
        }
        let backlog = DRAIN_RATIO * (waiting.len() + 1 + self.busy.get()).saturating_sub(self.tasks.get());
        let expected = if backlog == 0 { 0 } else { self.expected_backlog.get().saturating_sub(1) };
        let is_own_delay = job.is_worker_busy && self.tasks.get() >= MIN_TASKS;
        let starts_task = backlog > expected && !is_own_delay && self.allows_task();
        self.expected_backlog.set(if starts_task { expected } else { expected.max(backlog) });
        waiting.push_back(job);
        if starts_task {
            self.tasks.update(|tasks| tasks + 1);
            let mut handles = self.handles.borrow_mut();
            while handles.try_join_next().is_some() {}
            handles.spawn_local(self.clone().work());
        } else {
            // The task that has waited least gets the request, so that the tasks of a past stall run out of work and end.
            self.has_job.notify_last();
        }
    }

    /// Returns whether another task can start now, and counts its start.
    fn allows_task(&self) -> bool {
        let now = Instant::now();
        let until = self.started_until.get().max(now) + TASK_INTERVAL;
        let is_allowed = self.tasks.get() < self.max_tasks && until <= now + TASK_BURST;
        if is_allowed {
            self.started_until.set(until);
        }
        is_allowed
    }

    /// Sends requests until the task has had none for the lifetime of a connection.
    async fn work(self: Rc<Self>) {
        // Moving a timer to a later time costs much less than a new timer for each request.
        let (mut idle, mut timeout) = (pin!(sleep(self.server().lifetime)), pin!(sleep(self.timeout)));
        while let Some(job) = self.next_job(idle.as_mut()).await {
            let deadline = job.start + self.timeout;
            if deadline <= Instant::now() {
                self.recorder.update(|tick| tick.dropped += 1);
                continue;
            }
            timeout.as_mut().reset(deadline.into());
            let mut flight = Flight::start(&self, &job);
            tokio::select! {
                biased;
                result = job.request.send(&self.client, job.number, deadline) => flight.result = Some(result),
                () = &mut timeout => {}
            }
            drop(flight);
            idle.as_mut().reset((Instant::now() + self.server().lifetime).into());
        }
        self.tasks.update(|tasks| tasks - 1);
        self.server().close_expired();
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
}

/// Request in flight. Dropping it records the request, so that none is lost.
struct Flight<'a> {
    pool: &'a Pool,
    job: &'a Job,
    /// Unset until the request has ended.
    result: Option<Result<Success, Failure>>,
}

impl<'a> Flight<'a> {
    fn start(pool: &'a Pool, job: &'a Job) -> Self {
        pool.busy.update(|busy| busy + 1);
        pool.recorder.update(|tick| tick.started += 1);
        Self { pool, job, result: None }
    }
}

impl Drop for Flight<'_> {
    fn drop(&mut self) {
        let Self { pool, job, result } = self;
        let latency = job.start.elapsed();
        let result = result.take().unwrap_or_else(|| {
            let waited =
                Some(pool.timeout).filter(|it| *it <= latency).unwrap_or(Duration::from_secs(latency.as_secs()));
            Err(if pool.server().resolver.is_pending() {
                let host = &pool.server().origin.host;
                Failure::new(cause::DNS, format!("failed to resolve {host}: no answer within {waited:?}"))
            } else {
                Failure::new(cause::TIMEOUT, format!("no response within {waited:?}"))
            })
        });
        pool.recorder.record(&job.request.name, latency, result.as_ref().err());
        match result {
            Ok(Success::Redirect(status, location)) => {
                let location = location.as_ref().and_then(|it| it.to_str().ok()).unwrap_or_default();
                pool.recorder.tolerate(&job.request.name, status, location);
            }
            Ok(Success::ClientError(status)) => pool.recorder.tolerate(&job.request.name, status, ""),
            Ok(Success::Expected) | Err(_) => {}
        }
        pool.busy.update(|busy| busy - 1);
    }
}
