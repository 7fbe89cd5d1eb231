//! Checks of the content of a load's responses, within a budget for CPU and memory.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    sync::Arc,
    time::{Duration, Instant},
};

use http::{HeaderMap, Method};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::body::Body;
use crate::recorder::Recorder;
use soak_analysis::content::{Checker, Content, Learned, MAX_BYTES, UrlId};
use soak_load_config::{BuiltIn, HttpRequest, Part};

/// Number of URLs that a worker learns in addition to the recurring ones.
const MAX_URLS: usize = 256;
/// Maximum number of bodies that a worker keeps at the same time.
const MAX_BODIES: usize = 64;
/// Factor by which the time of a worker exceeds that for the checks.
const REST_FACTOR: u32 = 10;
/// Time for which an unused budget can be saved up.
const MAX_SAVINGS: Duration = Duration::from_secs(2);
/// Number of URLs of an operation that recur on purpose.
const RECURRING_URLS: u64 = 4;
/// Number of requests in a row that recur. A mix-up needs two known URLs at about the same time.
const SERIES: u64 = 64;

/// State that the checks of all requests of a worker share.
pub(super) struct Budget {
    recorder: Recorder,
    learning_time: Duration,
    max_urls: usize,
    bodies: Arc<Semaphore>,
    /// Time until which the checks have used up their share.
    used_until: Cell<Instant>,
    learned: Cell<Learned>,
}

impl Budget {
    pub fn new(recorder: &Recorder, learning_time: Duration, load: &BuiltIn) -> Rc<Self> {
        Rc::new(Self {
            recorder: recorder.clone(),
            learning_time,
            max_urls: MAX_URLS / load.requests.len().max(1),
            bodies: Arc::new(Semaphore::new(MAX_BODIES)),
            used_until: Cell::new(Instant::now()),
            learned: Cell::default(),
        })
    }

    fn report(&self, change: impl FnOnce(&mut Content)) {
        self.recorder.update(|tick| change(tick.content.get_or_insert_default()));
    }
}

/// Returns whether the response to a request depends only on its URL.
pub(super) fn is_checked(request: &HttpRequest) -> bool {
    request.head.method() == Method::GET && matches!(request.body, Part::Constant(_))
}

/// Returns the path and the query of a request.
pub(super) fn find_url(request: &HttpRequest, number: u64, seed: u64) -> String {
    request.head.uri(number, seed).path_and_query().map_or_default(ToString::to_string)
}

/// Checks of the requests with one name.
pub(super) struct Checks {
    name: String,
    can_recur: bool,
    checker: RefCell<Checker>,
    budget: Rc<Budget>,
}

impl Checks {
    pub fn new(name: &str, request: &HttpRequest, budget: &Rc<Budget>) -> Option<Rc<Self>> {
        let (name, checker) = (name.to_owned(), RefCell::new(Checker::new(budget.max_urls)));
        is_checked(request)
            .then(|| Rc::new(Self { name, can_recur: request.head.can_recur(), checker, budget: budget.clone() }))
    }

    /// Returns the seed of a request that repeats one of a few URLs. Half of them do while those are learned, and then a quarter.
    pub fn recurring_seed(&self, number: u64) -> Option<u64> {
        let period = if self.checker.borrow().is_learning() { 2 } else { 4 };
        (self.can_recur && (number / SERIES).is_multiple_of(period)).then(|| fastrand::u64(..RECURRING_URLS))
    }

    /// Counts a successful response, and returns a buffer for its body if that is needed and fits into the budget.
    pub fn start_body(self: &Rc<Self>, url: &str, seed: u64, headers: &HeaderMap) -> Option<Box<Reading>> {
        let (budget, checker) = (&self.budget, &mut *self.checker.borrow_mut());
        if checker.is_learning() && budget.recorder.started_at()?.elapsed() >= budget.learning_time {
            let (old, new) = (budget.learned.get(), checker.finish_learning());
            budget
                .learned
                .set(Learned { urls: old.urls + new.urls, distinct_urls: old.distinct_urls + new.distinct_urls });
        }
        budget.report(|content| {
            content.responses += u64::from(!checker.is_learning());
            Learned { urls: content.urls, distinct_urls: content.distinct_urls } = budget.learned.get();
        });
        if Instant::now() < budget.used_until.get() {
            return None;
        }
        let url = checker.select(url, self.can_recur && seed < RECURRING_URLS, budget.recorder.now())?;
        let permit = budget.bodies.clone().try_acquire_owned().ok()?;
        Some(Box::new(Reading { checks: self.clone(), url, body: Body::new(headers, MAX_BYTES)?, _permit: permit }))
    }

    fn read(&self, url: UrlId, body: &Body) {
        let (budget, checker, start) = (&self.budget, &mut *self.checker.borrow_mut(), Instant::now());
        if checker.is_learning() {
            checker.learn(url, &body.decode(), budget.recorder.now());
            budget.report(|content| content.is_learning = true);
        } else {
            let outcome = checker.check(url, &body.decode(), budget.recorder.now());
            budget.report(|content| content.add(&self.name, checker.name(url), outcome));
        }
        let earliest = start.checked_sub(MAX_SAVINGS).unwrap_or(start);
        budget.used_until.update(|until| until.max(earliest) + start.elapsed() * REST_FACTOR);
    }
}

/// Body that the checks need.
pub(super) struct Reading {
    checks: Rc<Checks>,
    url: UrlId,
    pub body: Body,
    _permit: OwnedSemaphorePermit,
}

impl Reading {
    /// Checks the body. A task does that after the request has ended, so it adds nothing to its latency.
    pub fn finish(self: Box<Self>) {
        tokio::task::spawn_local(async move { self.checks.read(self.url, &self.body) });
    }
}
