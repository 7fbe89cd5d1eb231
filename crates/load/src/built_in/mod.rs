//! Built-in generator. It has an open model: each request starts at its planned time, however slowly the server responds.
//!
//! [`schedule`] plans the times, and [`request`] chooses and builds the requests. Each [`server`] has a [`pool`] of tasks, each of which
//! performs one [`exchange`] at a time with [`http`], [`grpc`] or [`tcp`]. [`reload`] and [`token`] keep the credentials current, and an
//! [`observer`] reports the responses for the comparison of a release. [`content`] checks what they contain, and
//! [`burst_checks`] does that for the [`clients`] of a burst. [`writes`] has the writes that are read back.
//!
//! This folder may use the configuration and the recorder.

mod body;
mod burst_checks;
pub(crate) mod clients;
mod connection;
mod content;
mod exchange;
mod grpc;
mod http;
mod nat;
mod observer;
mod pool;
mod ports;
mod reload;
mod request;
mod resolver;
mod schedule;
mod search;
mod server;
mod tcp;
mod tls;
mod token;
mod writes;

#[cfg(test)]
mod tests;

use std::{
    rc::Rc,
    time::{Duration, Instant},
};

use tokio::time::{sleep, sleep_until, timeout};

use crate::{
    recorder::Recorder,
    stop::{GRACE_PERIOD, Stop, elapsed_before},
};
use content::{Budget, Checks};
use exchange::Client;
use observer::Observer;
use pool::{Job, Pool};
use request::{Call, Mix, Prepared};
use schedule::Schedule;
use server::Server;
use soak_analysis::{load::End, writes::Tokens};
use soak_load_config::{Auth, BuiltIn, Config, Origin};
use token::Token;
use writes::{Api, Writers};

/// Time by which the timer can wake the generator late. It doesn't count as latency, because it says nothing about the server.
const TIMER_SLACK: Duration = Duration::from_millis(2);
/// Delay from which a request counts as late.
const LATE: Duration = Duration::from_millis(100);
/// Busy share of its time from which the worker lacks CPU.
const BUSY_SHARE: f64 = 0.8;
/// Maximum number of requests that are queued before responses are read again.
const MAX_BATCH: usize = 256;
/// Maximum time to wait for the first connection.
const CONNECTION_WAIT: Duration = Duration::from_secs(25);
/// Maximum time to wait for the addresses of the servers. The first lookups of a new pod often fail, and a lost one is repeated after 5 s.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(6);
/// Maximum time to wait for the reflection of gRPC before the first request.
const DESCRIPTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Request with the queue of its server.
struct Target {
    request: Rc<Prepared>,
    pool: Rc<Pool>,
}

/// Sends the requests of one worker, and waits for the last responses.
pub(crate) async fn run(config: &Config, load: &BuiltIn, recorder: &Recorder, mut stop: Stop) -> Result<End, String> {
    let values = reload::Values::read(load);
    let token = if let Some(Auth::OAuth2(login)) = &load.auth { Some(Token::new(login, load)?) } else { None };
    let mut pools: Vec<Rc<Pool>> = Vec::new();
    let mut targets = Vec::new();
    let mut observers =
        if config.compares_responses { Observer::for_load(load, recorder) } else { Vec::new() }.into_iter();
    let mut find_pool = |origin: &Origin| -> Result<Rc<Pool>, String> {
        if let Some(known) = pools.iter().find(|pool| pool.server().origin == *origin) {
            return Ok(known.clone());
        }
        let server = Server::new(origin.clone(), load, config.workers, Some(recorder))?;
        Ok(pools.push_mut(Pool::new(Client::new(server, token.clone(), recorder), load, recorder)).clone())
    };
    let budget = load.learning_time.map(|time| Budget::new(recorder, time, load));
    for request in &load.requests {
        let prepared =
            Prepared::new(request, load).map_err(|problem| format!("request {}: {problem}", request.name))?;
        let pool = find_pool(&prepared.origin)?;
        let checks =
            prepared.http().zip(budget.as_ref()).and_then(|(http, budget)| Checks::new(&request.name, http, budget));
        targets.push(Target { request: Rc::new(Prepared { observer: observers.next(), checks, ..prepared }), pool });
    }
    let settings = load.writes.as_ref().filter(|_| config.worker == 0);
    let apis = settings
        .iter()
        .flat_map(|writes| &writes.requests)
        .map(|write| Api::new(write, load, &mut find_pool, recorder));
    let apis = apis.collect::<Result<_, _>>()?;
    let prepare = async {
        if config.waits_for_connection {
            _ = timeout(CONNECTION_WAIT, wait_for_connections(&pools)).await;
        } else {
            _ = timeout(LOOKUP_TIMEOUT, wait_for_addresses(&pools)).await;
        }
        // The first requests would otherwise wait for these answers. If they are missing, those requests fail with the cause.
        if let Some(token) = &token {
            token.start().await;
        }
        _ = timeout(DESCRIPTION_TIMEOUT, describe_methods(&targets)).await;
    };
    tokio::select! {
        () = prepare => {}
        () = stop.requested() => return Ok(End::Stopped),
    }
    recorder.start();
    let writers = settings.map(|writes| Writers::start(apis, writes, Tokens::new(fastrand::u32(..)), config));
    let end = tokio::select! {
        () = dispatch(config, load, &targets, recorder) => End::Finished,
        () = stop.requested() => End::Stopped,
        never = values.follow(load, &targets) => match never {},
    };
    let drain = async {
        while pools.iter().any(|pool| pool.unfinished() > 0) {
            sleep(TIMER_SLACK).await;
        }
    };
    let limit = if end == End::Stopped { GRACE_PERIOD } else { Duration::MAX };
    let finish_requests = async {
        if timeout(limit, drain).await.is_err() {
            for pool in &pools {
                pool.give_up().await;
            }
        }
    };
    tokio::join!(finish_requests, async {
        if let Some(writers) = writers {
            writers.finish().await;
        }
    });
    Ok(end)
}

async fn wait_for_addresses(pools: &[Rc<Pool>]) {
    for pool in pools {
        pool.server().resolver.wait_for_answer().await;
    }
}

/// Waits until each server accepts a connection.
async fn wait_for_connections(pools: &[Rc<Pool>]) {
    for pool in pools {
        while pool.server().dial().await.is_err() {
            sleep(Duration::from_millis(100)).await;
        }
    }
}

async fn describe_methods(targets: &[Target]) {
    for Target { request, pool } in targets {
        if let Call::Grpc(call) = &request.call {
            _ = call.describe(&pool.client).await;
        }
    }
}

/// Returns the time for which the runtime has not been waiting for events.
fn busy_time() -> Duration {
    tokio::runtime::Handle::current().metrics().worker_total_busy_duration(0)
}

/// Queues each request of this worker when it is due. Returns at the end of the duration.
async fn dispatch(config: &Config, load: &BuiltIn, targets: &[Target], recorder: &Recorder) {
    let (started, skipped) = (Instant::now(), elapsed_before(config));
    let schedule = Schedule::new(load.rate, &load.stages);
    let mut mix = Mix::new(load.requests.iter().map(|request| request.weight));
    // The workers take turns, so together they send an even stream.
    let workers = u64::from(config.workers);
    let first = schedule.count_at(skipped).div_ceil(workers) * workers + u64::from(config.worker);
    let times =
        (first..).step_by(config.workers as usize).map_while(|number| Some((number, schedule.time_of(number)?)));
    let (mut now, mut batch, mut is_busy) = (started, 0, false);
    for (number, time) in times.take_while(|(_, time)| config.duration.is_none_or(|duration| *time < duration)) {
        let planned = started + time.saturating_sub(skipped);
        if planned > now {
            let (since, worked) = (now, busy_time());
            sleep_until(planned.into()).await;
            (now, batch) = (Instant::now(), 0);
            is_busy = busy_time().saturating_sub(worked) > (now - since).mul_f64(BUSY_SHARE);
        } else if batch == MAX_BATCH {
            tokio::task::yield_now().await;
            (now, batch) = (Instant::now(), 0);
        }
        batch += 1;
        if now > planned + LATE {
            recorder.update(|tick| tick.late += 1);
        }
        let Target { request, pool } = &targets[mix.next()];
        let start = now.min(planned + TIMER_SLACK);
        pool.submit(Job { request: request.clone(), number, start, is_worker_busy: is_busy || start < now });
    }
    match config.duration {
        Some(duration) => sleep_until((started + duration.saturating_sub(skipped)).into()).await,
        None => std::future::pending().await,
    }
}
