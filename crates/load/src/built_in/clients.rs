//! Clients that misbehave. Each one has its own connection to the pod, and never repeats a request.

use std::{future::Future, rc::Rc, time::Duration};

use http::{Request, Response, Uri};
use http_body_util::Full;
use hyper::{
    body::{Bytes, Incoming},
    client::conn::http1,
};
use hyper_util::rt::TokioIo;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout},
};

use super::{
    body::Body,
    burst_checks::{self, BurstChecks, Choice},
    connection::{Transport, failure_from},
    exchange::Client,
    request::{Mix, Prepared},
    server::{Lease, Server, Stream},
    token::Token,
};
use crate::recorder::{Failure, Recorder};
use soak_analysis::{content::MixUps, load::cause};
use soak_load_config::{Auth, Behavior, Dose};

/// Maximum time to open a connection, or to read a method's description.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time for which a client waits for a whole response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time after which an impatient client leaves, and the time for which a patient one waits for the first byte.
const ABORT_AFTER: [Duration; 2] = [Duration::from_millis(2), Duration::from_secs(2)];
/// Time for which a connection with HTTP/2 stays open after a canceled request, so that the server learns of that.
const CANCEL_TIME: Duration = Duration::from_millis(100);

/// Part of a dose that has reached its pod.
#[derive(Debug, Default)]
pub struct Delivery {
    /// Number of clients whose connection the pod has accepted.
    pub arrived: u64,
    /// Number of those that got a response of the application.
    pub responses: u64,
    /// Reason why the last of the others has not arrived.
    pub error: Option<String>,
    /// Responses of a burst with the data of another URL.
    pub mix_ups: Option<MixUps>,
}

impl Delivery {
    fn add<T>(&mut self, result: Result<T, Failure>) -> Option<T> {
        match &result {
            Ok(_) => self.arrived += 1,
            Err(failure) => self.error = Some(failure.message.clone()),
        }
        result.ok()
    }
}

struct Clients {
    client: Client,
    requests: Vec<Prepared>,
    is_http2: bool,
}

/// Sends a dose, and waits for its last client.
pub(crate) async fn send(dose: &Dose) -> Result<Delivery, String> {
    let Dose { behavior, count, rate, address, load } = dose;
    let prepare = |request| Prepared::new(request, load);
    let requests: Vec<Prepared> = load.requests.iter().map(prepare).collect::<Result<_, _>>()?;
    let origin = requests.first().ok_or("the clients have no request")?.origin.clone();
    let token = if let Some(Auth::OAuth2(login)) = &load.auth { Some(Token::new(login, load)?) } else { None };
    if let Some(token) = &token {
        token.start().await;
    }
    let client = Client::new(Server::at(*address, origin, load)?, token, &Recorder::new(&[], |_| {}));
    let clients = Rc::new(Clients { client, requests, is_http2: load.protocol.is_http2() });
    let mut mix = Mix::new(load.requests.iter().map(|request| request.weight));
    let (mut tasks, mut delivery) = (JoinSet::new(), Delivery::default());
    let is_checked = *behavior == Behavior::Burst && load.learning_time.is_some();
    let checks = BurstChecks::learn(&clients.client, &clients.requests, is_checked).await;
    let start = Instant::now();
    for number in 0..*count {
        if *behavior != Behavior::Burst {
            sleep_until(start + Duration::from_secs(number.into()) / (*rate).max(1)).await;
        }
        tasks.spawn_local(clients.clone().start(*behavior, checks.choose(mix.next()), number.into()));
    }
    let mut burst = JoinSet::new();
    for result in tasks.join_all().await {
        match delivery.add(result) {
            Some(Arrival::Waiting { lease, request, choice }) => {
                burst.spawn_local(async move { (choice, exchange(lease, *request).await) });
            }
            Some(Arrival::Done { has_response }) => delivery.responses += u64::from(has_response),
            None => {}
        }
    }
    for (choice, Answer { is_of_application, body }) in burst.join_all().await {
        delivery.responses += u64::from(is_of_application);
        body.inspect(|body| checks.add(choice, body));
    }
    Ok(Delivery { mix_ups: checks.finish().await, ..delivery })
}

/// State of a client whose connection was accepted.
enum Arrival {
    Done {
        has_response: bool,
    },
    /// The client belongs to a burst, and hasn't sent its request yet.
    Waiting {
        lease: Lease,
        request: Box<Request<Full<Bytes>>>,
        choice: Choice,
    },
}

impl Clients {
    /// Runs one client. That of a burst returns before its request.
    async fn start(self: Rc<Self>, behavior: Behavior, choice: Choice, number: u64) -> Result<Arrival, Failure> {
        let prepared = &self.requests[choice.request];
        let request = || in_time(prepared.build(&self.client, number, choice.seed));
        match behavior {
            Behavior::ConnectAndClose => drop(in_time(self.client.server.dial()).await?),
            Behavior::Abort => Box::pin(self.abort(request().await?, number)).await?,
            Behavior::UnknownPaths => {
                let request = self.client.authorize(prepared.build_empty(number)?)?;
                let has_response = exchange(self.connect().await?, with_unknown_path(request)).await.is_of_application;
                return Ok(Arrival::Done { has_response });
            }
            Behavior::Burst => {
                return Ok(Arrival::Waiting {
                    request: Box::new(request().await?),
                    lease: self.connect().await?,
                    choice,
                });
            }
        }
        Ok(Arrival::Done { has_response: false })
    }

    async fn connect(&self) -> Result<Lease, Failure> {
        let lease = in_time(self.client.server.connect()).await?;
        self.client.server.forget(&lease);
        Ok(lease)
    }

    /// Sends a request, and leaves. Every second client waits for the first byte, and half of each group closes with a reset.
    async fn abort(&self, request: Request<Full<Bytes>>, number: u64) -> Result<(), Failure> {
        let wait = ABORT_AFTER[usize::from(number % 2 == 1)];
        if self.is_http2 {
            let mut lease = self.connect().await?;
            drop(timeout(wait, lease.connection.send(request)).await);
            sleep(CANCEL_TIME).await;
            return Ok(());
        }
        let resets = number % 4 < 2;
        match in_time(self.client.server.open_stream()).await? {
            Stream::Plain(stream) => leave(stream, request, wait, resets).await,
            Stream::Tls(stream) => leave(*stream, request, wait, resets).await,
        }
    }
}

/// Sends a request with HTTP/1.1, and closes the socket when the response starts or after `wait`.
async fn leave(
    stream: impl Transport,
    request: Request<Full<Bytes>>,
    wait: Duration,
    resets: bool,
) -> Result<(), Failure> {
    if resets {
        rustix::net::sockopt::set_socket_linger(stream.socket(), Some(Duration::ZERO))
            .map_err(|error| failure_from(&std::io::Error::from(error)))?;
    }
    let (mut sender, connection) =
        http1::handshake(TokioIo::new(stream)).await.map_err(|error| failure_from(&error))?;
    let response = sender.send_request(request);
    // In a separate task, the connection would end with an orderly shutdown before the reset.
    tokio::select! {
        biased;
        _ = connection => {}
        _ = response => {}
        () = async { sleep(wait).await } => {}
    }
    Ok(())
}

/// Response to a client.
#[derive(Default)]
struct Answer {
    is_of_application: bool,
    /// Start of the body, if the response is successful.
    body: Option<Body>,
}

/// Sends a request and reads its response, whatever that is.
async fn exchange(mut lease: Lease, request: Request<Full<Bytes>>) -> Answer {
    let mut answer = Answer::default();
    let read = async {
        let Ok(response) = lease.connection.send(request).await else { return };
        answer.is_of_application = !can_be_from_proxy(&response);
        answer.body = burst_checks::read(response).await;
    };
    _ = timeout(RESPONSE_TIMEOUT, read).await;
    answer
}

/// Returns whether a response is one with which a proxy denies a request, or reports that it can't reach the application.
fn can_be_from_proxy(response: &Response<Incoming>) -> bool {
    // These codes of gRPC are `PermissionDenied` and `Unavailable`.
    let has_code = response.headers().get("grpc-status").is_some_and(|code| code == "7" || code == "14");
    has_code || matches!(response.status().as_u16(), 403 | 502..=504)
}

async fn in_time<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let late =
        |_| Failure::new(cause::TIMEOUT, "the pod did not accept a connection within 5s; check its NetworkPolicies");
    timeout(CONNECT_TIMEOUT, work).await.map_err(late)?
}

/// Replaces the path with a random one. It has two parts, so that it is also the name of a method of gRPC.
fn with_unknown_path(mut request: Request<Full<Bytes>>) -> Request<Full<Bytes>> {
    let mut parts = request.uri().clone().into_parts();
    parts.path_and_query = format!("/soak{:x}/unknown{:x}", fastrand::u32(..), fastrand::u32(..)).parse().ok();
    if let Ok(uri) = Uri::from_parts(parts) {
        *request.uri_mut() = uri;
    }
    request
}
