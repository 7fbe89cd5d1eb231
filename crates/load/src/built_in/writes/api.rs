//! Requests that create, read and delete the items of one kind of write.

use std::{collections::BTreeMap, rc::Rc, time::Instant};

use http::{HeaderName, Method, StatusCode, Uri, header};
use http_body_util::BodyExt;
use hyper::body::Bytes;
use serde_json::Value;
use tokio::time::timeout;

use super::super::{body::Body, connection::failure_from, http::unexpected_status, pool::Pool, request::Prepared};
use crate::recorder::{Failure, Recorder};
use soak_analysis::{
    load::cause,
    writes::{ID, TOKEN, Tokens, WriteTick},
};
use soak_load_config::{BuiltIn, Origin, Write, escape};

/// Length of the start of a response that is read.
const MAX_BYTES: usize = 1 << 20;

pub(in crate::built_in) struct Api {
    pub(super) write: Write,
    load: BuiltIn,
    request: Prepared,
    pool: Rc<Pool>,
    recorder: Recorder,
}

/// Response of the service.
pub(super) struct Reply {
    pub status: StatusCode,
    pub location: Option<String>,
    pub link: Option<String>,
    text: String,
    /// Whether the text is the whole body.
    is_whole: bool,
}

impl Reply {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_default()
    }
}

/// Write that was sent.
pub(super) struct Sent {
    pub number: u32,
    /// Time in milliseconds since 1970.
    pub at: i64,
    pub since: Instant,
    /// Unset without a response.
    pub reply: Option<Reply>,
}

impl Sent {
    pub fn acknowledgment(&self) -> Option<&Reply> {
        self.reply.as_ref().filter(|reply| reply.status.is_success() || reply.status == StatusCode::SEE_OTHER)
    }
}

/// Result of the read of an item.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    /// The item has the token. The page of a parent can have those of other writes too.
    Found {
        is_alone: bool,
    },
    Missing,
    /// The service has failed, or refuses to say.
    Unknown,
}

impl Api {
    pub fn new(
        write: &Write,
        load: &BuiltIn,
        find_pool: impl FnOnce(&Origin) -> Result<Rc<Pool>, String>,
        recorder: &Recorder,
    ) -> Result<Self, String> {
        let load = BuiltIn { requests: Vec::new(), variables: BTreeMap::new(), writes: None, ..load.clone() };
        let request = Prepared::new(&write.request, &load)
            .map_err(|problem| format!("write {}: {problem}", write.request.name))?;
        Ok(Self { write: write.clone(), load, pool: find_pool(&request.origin)?, request, recorder: recorder.clone() })
    }

    /// Returns whether each write is a job, which a read only finds when it has finished.
    pub(super) const fn has_jobs(&self) -> bool {
        self.write.until.is_some()
    }

    pub(super) fn report(&self, change: impl FnOnce(&mut WriteTick)) {
        self.recorder.update(|tick| change(tick.writes.entry(self.request.name.clone()).or_default()));
    }

    /// Sends a write, which counts as a request of the load.
    pub(super) async fn create(&self, number: u32, tokens: &Tokens) -> Sent {
        let (name, token) = (&self.request.name, tokens.get(number));
        let (at, since) = (self.recorder.now(), Instant::now());
        let path = Origin::parse(&self.write.request.url).map_or_default(|(_, path)| path.replace(TOKEN, &token));
        self.recorder.update(|tick| tick.started += 1);
        let result = self.send(None, &path, self.write.request.body.replace(TOKEN, &token).into()).await;
        let failure = match &result {
            Ok(Reply { status, .. }) if status.is_server_error() || *status == StatusCode::TOO_MANY_REQUESTS => {
                Some(unexpected_status(*status))
            }
            Ok(_) => None,
            Err(failure) => Some(failure.clone()),
        };
        self.recorder.record(name, since.elapsed(), failure.as_ref());
        let sent = Sent { number, at, since, reply: result.ok() };
        if sent.acknowledgment().is_some() {
            self.report(|tick| tick.acknowledged += 1);
        } else if let Some(reply) = sent.reply.as_ref().filter(|_| failure.is_none()) {
            self.recorder.tolerate(name, reply.status, reply.location.as_deref().unwrap_or_default());
        }
        sent
    }

    pub(super) async fn get(&self, path: &str) -> Option<Reply> {
        self.send(Some(Method::GET), path, Bytes::new()).await.ok()
    }

    /// Reads the item with an ID, and looks for the token of a write.
    pub(super) async fn read(&self, id: &str, number: u32, tokens: &Tokens) -> Reading {
        let Some(Reply { status, text, is_whole, .. }) = self.get(&self.path_of(id)).await else {
            return Reading::Unknown;
        };
        let found = tokens.find(&text);
        let is_own = found.contains(&number);
        match status {
            // The status of a job needn't repeat its input.
            StatusCode::OK if let Some(until) = &self.write.until => {
                if (is_own || found.is_empty()) && without_whitespace(&text).contains(&without_whitespace(until)) {
                    Reading::Found { is_alone: found.len() == 1 }
                } else {
                    Reading::Missing
                }
            }
            StatusCode::OK if is_own => Reading::Found { is_alone: found.len() == 1 },
            StatusCode::OK if is_whole => Reading::Missing,
            StatusCode::NOT_FOUND | StatusCode::GONE => Reading::Missing,
            _ => Reading::Unknown,
        }
    }

    pub(super) async fn delete(&self, id: &str) -> Option<StatusCode> {
        Some(self.send(Some(Method::DELETE), &self.path_of(id), Bytes::new()).await.ok()?.status)
    }

    fn path_of(&self, id: &str) -> String {
        self.write.read_path.replace(ID, &escape(id).to_string())
    }

    /// Sends a request with the headers of the write. Without a method, it is that write.
    async fn send(&self, method: Option<Method>, path: &str, body: Bytes) -> Result<Reply, Failure> {
        let invalid = || Failure::new(cause::OTHER, "the path of the request is invalid");
        let head = &self.request.http().ok_or_else(invalid)?.head;
        // An invalid Secret leaves its previous value in use.
        _ = self.request.read_headers(&self.write.request, &self.load);
        let mut parts = head.uri(0, 0).into_parts();
        parts.path_and_query = Some(path.parse().map_err(|_| invalid())?);
        let uri = Uri::from_parts(parts).map_err(|_| invalid())?;
        let build = || {
            let mut request = head.build(0, 0, body.clone());
            *request.uri_mut() = uri.clone();
            if let Some(method) = &method {
                *request.method_mut() = method.clone();
                request.headers_mut().remove(header::CONTENT_TYPE);
            }
            request
        };
        let exchange = async {
            let (lease, mut response) = self.pool.client.send(build).await?;
            let mut body = Body::new(response.headers(), MAX_BYTES);
            while let Some(frame) = response.frame().await.transpose().map_err(|error| failure_from(&error))? {
                body.iter_mut().zip(frame.data_ref()).for_each(|(body, data)| body.add(data));
            }
            self.pool.server().release(lease);
            let header = |name: HeaderName| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
            let bytes = body.as_ref().map(Body::decode);
            Ok(Reply {
                status: response.status(),
                location: header(header::LOCATION),
                link: header(header::LINK),
                text: bytes.as_ref().map_or_default(|bytes| String::from_utf8_lossy(bytes).into_owned()),
                is_whole: bytes.is_some_and(|bytes| bytes.len() < MAX_BYTES),
            })
        };
        let late = |_| Failure::new(cause::TIMEOUT, format!("no response within {:?}", self.load.timeout));
        timeout(self.load.timeout, exchange).await.map_err(late)?
    }
}

fn without_whitespace(text: &str) -> String {
    text.split_whitespace().collect()
}
