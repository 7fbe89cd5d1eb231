//! Finds mix-ups among the responses of a burst. Its pod knows nothing of the load, so it requests a few URLs one at a time before the
//! burst, and again after it.

use std::{cell::RefCell, time::Duration};

use http::Response;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use tokio::time::timeout;

use super::{body::Body, content, exchange::Client, request::Prepared};
use crate::recorder::milliseconds_since_1970;
use soak_analysis::content::{Checker, MAX_BYTES, MIN_SAMPLES, MixUps};

/// Number of URLs of all requests, and of one.
const MAX_URLS: u64 = 32;
const MAX_URLS_OF_REQUEST: u64 = 8;
/// Maximum time for the requests before the burst, and for those after it.
const TIME_LIMIT: Duration = Duration::from_secs(5);

/// URL that a client of the burst can request.
#[derive(Clone, Copy)]
pub(super) struct Choice {
    /// Position of the request.
    pub request: usize,
    pub seed: u64,
}

pub(super) struct BurstChecks<'a> {
    client: &'a Client,
    requests: &'a [Prepared],
    /// URLs that recur, next to those of the same request.
    choices: Vec<Choice>,
    checkers: RefCell<Vec<Checker>>,
    mix_ups: RefCell<Vec<MixUps>>,
}

impl<'a> BurstChecks<'a> {
    /// Learns the normal responses. Without `is_wanted`, or without a URL that varies, no request is sent.
    pub async fn learn(client: &'a Client, requests: &'a [Prepared], is_wanted: bool) -> Self {
        let varies =
            |index: &usize| requests[*index].http().is_some_and(|it| content::is_checked(it) && it.head.can_recur());
        let varying: Vec<usize> = (0..requests.len()).filter(|_| is_wanted).filter(varies).collect();
        let seeds = (MAX_URLS / varying.len().max(1) as u64).clamp(2, MAX_URLS_OF_REQUEST);
        let choices = varying.into_iter().flat_map(|request| (0..seeds).map(move |seed| Choice { request, seed }));
        let checks = Self {
            client,
            requests,
            choices: (0..MAX_URLS).zip(choices).map(|(_, choice)| choice).collect(),
            checkers: RefCell::new(requests.iter().map(|_| Checker::new(0)).collect()),
            mix_ups: RefCell::default(),
        };
        checks.request_all(MIN_SAMPLES).await;
        checks.checkers.borrow_mut().iter_mut().for_each(|checker| _ = checker.finish_learning());
        checks
    }

    /// Returns the URL for a client that sends a request.
    pub fn choose(&self, request: usize) -> Choice {
        let own: Vec<Choice> = self.choices.iter().copied().filter(|choice| choice.request == request).collect();
        fastrand::choice(own).unwrap_or_else(|| Choice { request, seed: fastrand::u64(..) })
    }

    /// Adds the body of a successful response.
    pub fn add(&self, Choice { request, seed }: Choice, body: &Body) {
        let Some(http) = self.requests[request].http() else { return };
        let (checker, now) = (&mut self.checkers.borrow_mut()[request], milliseconds_since_1970());
        match checker.select(&content::find_url(http, 0, seed), true, now) {
            Some(url) if checker.is_learning() => checker.learn(url, &body.decode(), now),
            Some(url) => self.mix_ups.borrow_mut().extend(checker.check(url, &body.decode(), now).mix_ups),
            None => {}
        }
    }

    /// Returns the mix-ups of the URLs that respond normally again.
    pub async fn finish(self) -> Option<MixUps> {
        self.request_all(1).await;
        self.mix_ups.into_inner().into_iter().reduce(MixUps::join)
    }

    async fn request_all(&self, times: u32) {
        let send = async {
            for &choice in (0..times).flat_map(|_| &self.choices) {
                if let Some(body) = self.request(choice).await {
                    self.add(choice, &body);
                }
            }
        };
        _ = timeout(TIME_LIMIT, send).await;
    }

    async fn request(&self, choice: Choice) -> Option<Body> {
        let http = self.requests[choice.request].http()?;
        let build = || http.head.build(0, choice.seed, http.body.render(0, choice.seed));
        let (lease, response) = self.client.send(build).await.ok()?;
        let body = read(response).await;
        self.client.server.release(lease);
        body
    }
}

/// Reads a response to its end, and returns the start of its body if it is successful and complete.
pub(super) async fn read(mut response: Response<Incoming>) -> Option<Body> {
    let mut body = Body::new(response.headers(), MAX_BYTES).filter(|_| response.status().is_success());
    while let Some(frame) = response.frame().await {
        if let (Some(body), Some(data)) = (&mut body, frame.ok()?.data_ref()) {
            body.add(data);
        }
    }
    body
}
