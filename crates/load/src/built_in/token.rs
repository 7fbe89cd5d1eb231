//! Token from the client credentials of OAuth 2 (RFC 6749, 4.4). It is renewed in the background, so no request waits for it.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::{Duration, Instant},
};

use http::{HeaderValue, Request, StatusCode, header};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use serde::Deserialize;
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

use super::{reload::Values, server::Server};
use crate::recorder::Failure;
use soak_analysis::load::cause;
use soak_load_config::{BuiltIn, OAuth2, Origin, Protocol, Tls, basic, escape};

/// Maximum time to get a token.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Minimum time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum age of a token that is renewed because a server has refused it.
const MIN_AGE: Duration = Duration::from_secs(5);
/// Lifetime of a token whose server states no lifetime, and the longest one that is believed.
const DEFAULT_LIFETIME: Duration = Duration::from_mins(10);
const MAX_LIFETIME: Duration = Duration::from_hours(24);
const MAX_RESPONSE_BYTES: usize = 256 << 10;

/// Place of the credentials in the request for a token. Servers must accept the header, but some accept only the body.
#[derive(Clone, Copy)]
enum Place {
    Header,
    Body,
}

#[derive(Default, Deserialize)]
struct Answer {
    access_token: Option<String>,
    expires_in: Option<Seconds>,
    error: Option<String>,
}

/// Some servers write the number as a string.
#[derive(Deserialize)]
#[serde(untagged)]
enum Seconds {
    Number(f64),
    Text(String),
}

impl Seconds {
    fn duration(self) -> Option<Duration> {
        let seconds = match self {
            Self::Number(seconds) => seconds,
            Self::Text(text) => text.parse().ok()?,
        };
        Duration::try_from_secs_f64(seconds).ok()
    }
}

#[derive(Clone)]
struct Credentials {
    id: String,
    secret: String,
}

struct Grant {
    header: HeaderValue,
    expires_at: Instant,
}

pub(super) struct Token {
    login: OAuth2,
    origin: Origin,
    path: String,
    /// Settings of the connection to the token endpoint.
    settings: BuiltIn,
    place: Cell<Place>,
    credentials: RefCell<Option<Credentials>>,
    grant: RefCell<Option<Grant>>,
    /// Problem of the last attempt.
    problem: RefCell<Option<String>>,
    rejection: Notify,
}

impl Token {
    pub fn new(login: &OAuth2, load: &BuiltIn) -> Result<Rc<Self>, String> {
        let (origin, path) = Origin::parse(&login.token_url).map_err(|it| format!("auth.oauth2.tokenUrl: {it}"))?;
        let tls = load.tls.clone().map(|tls| Tls { server_name: None, ..tls });
        Ok(Rc::new(Self {
            login: login.clone(),
            origin,
            path,
            settings: BuiltIn { tls, protocol: Protocol::Http1, ..load.clone() },
            place: Cell::new(Place::Header),
            credentials: RefCell::default(),
            grant: RefCell::default(),
            problem: RefCell::default(),
            rejection: Notify::new(),
        }))
    }

    /// Makes the first attempt, and starts the renewals.
    pub async fn start(self: &Rc<Self>) {
        let (token, mut pause) = (self.clone(), self.renew().await);
        tokio::task::spawn_local(async move {
            loop {
                sleep(pause.min(MIN_AGE)).await;
                _ = timeout(pause.saturating_sub(MIN_AGE), token.rejection.notified()).await;
                pause = token.renew().await;
            }
        });
    }

    /// Returns the value of the header `Authorization`. A failed renewal matters only when the token has expired.
    pub fn header(&self) -> Result<HeaderValue, Failure> {
        match (&*self.grant.borrow(), &*self.problem.borrow()) {
            (Some(grant), problem) if problem.is_none() || Instant::now() < grant.expires_at => {
                Ok(grant.header.clone())
            }
            (_, problem) => {
                let (server, problem) = (&self.origin.authority, problem.as_deref().unwrap_or_default());
                Err(Failure::new(cause::TOKEN, format!("failed to get a token from {server}: {problem}")))
            }
        }
    }

    /// Starts a renewal soon, because the token may have been revoked.
    pub fn report_rejection(&self) {
        self.rejection.notify_waiters();
    }

    /// Tries to get a new token. Returns the time until the next attempt.
    async fn renew(&self) -> Duration {
        let started = Instant::now();
        let result =
            timeout(TIMEOUT, self.fetch()).await.unwrap_or_else(|_| Err(format!("no response within {TIMEOUT:?}")));
        self.problem.replace(result.as_ref().err().cloned());
        let Ok((header, lifetime)) = result else { return RETRY_INTERVAL };
        self.grant.replace(Some(Grant { header, expires_at: started + lifetime }));
        (lifetime / 2).saturating_sub(started.elapsed()).max(RETRY_INTERVAL)
    }

    /// Returns the header for a new token, and its lifetime.
    async fn fetch(&self) -> Result<(HeaderValue, Duration), String> {
        let (mut status, mut answer) = self.post(self.place.get()).await?;
        if status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS {
            let other = if matches!(self.place.get(), Place::Header) { Place::Body } else { Place::Header };
            let second = self.post(other).await?;
            if second.0.is_success() {
                self.place.set(other);
                (status, answer) = second;
            }
        }
        if !status.is_success() {
            return Err(format!("status {status}{}", answer.error.map_or_default(|it| format!(" ({it})"))));
        }
        let token = answer.access_token.and_then(|token| HeaderValue::try_from(format!("Bearer {token}")).ok());
        let lifetime = answer.expires_in.and_then(Seconds::duration).filter(|it| !it.is_zero());
        Ok((token.ok_or("the response has no access_token")?, lifetime.unwrap_or(DEFAULT_LIFETIME).min(MAX_LIFETIME)))
    }

    /// Returns the current credentials, or the previous ones while their Secret is missing.
    fn read_credentials(&self) -> Result<Credentials, String> {
        let mut last = self.credentials.borrow_mut();
        if let Some(last) = &*last
            && Values::read(&self.settings).is_incomplete()
        {
            return Ok(last.clone());
        }
        let current = Credentials { id: self.login.client_id.read()?, secret: self.login.client_secret.read()? };
        Ok(last.insert(current).clone())
    }

    async fn post(&self, place: Place) -> Result<(StatusCode, Answer), String> {
        let OAuth2 { scopes, audience, .. } = &self.login;
        let Credentials { id, secret } = self.read_credentials()?;
        let mut fields = vec![("grant_type", "client_credentials".to_owned())];
        fields.extend((!scopes.is_empty()).then(|| ("scope", scopes.join(" "))));
        fields.extend(audience.clone().map(|audience| ("audience", audience)));
        let mut request = Request::post(&self.path)
            .header(header::HOST, &self.origin.authority)
            .header(header::USER_AGENT, "soak-operator")
            .header(header::ACCEPT, "application/json")
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        match place {
            Place::Header => {
                let value = basic(&escape(&id).to_string(), &escape(&secret).to_string());
                request = request.header(header::AUTHORIZATION, value);
            }
            Place::Body => fields.extend([("client_id", id), ("client_secret", secret)]),
        }
        let form: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={}", escape(value))).collect();
        let request = request.body(Full::new(Bytes::from(form.join("&")))).map_err(|error| error.to_string())?;
        let server = Server::new(self.origin.clone(), &self.settings, 1, None)?;
        let mut lease = server.connect().await.map_err(|failure| failure.message)?;
        let (head, body) = lease.connection.send(request).await.map_err(|error| error.failure.message)?.into_parts();
        let body = Limited::new(body, MAX_RESPONSE_BYTES).collect().await.map_err(|error| error.to_string())?;
        Ok((head.status, serde_json::from_slice(&body.to_bytes()).unwrap_or_default()))
    }
}
