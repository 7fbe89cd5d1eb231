//! Each network fault, as a client in the pod sees it while it lasts and after its revert.

use std::{io::ErrorKind, thread::sleep, time::Duration};

use anyhow::{Context, Result, ensure};

use crate::{
    helper::{Helper, Mode},
    peer::{self, Connection, DNS_PORT, ECHO_PORT, count_responses},
    pod::Pod,
};

/// Starts the target, and returns a connection that works.
fn connect(pod: &Pod) -> Result<Connection> {
    pod.start_idle()?;
    let connection = Connection::open()?;
    connection.exchange(1).context("the network fails without a fault")?;
    Ok(connection)
}

pub fn cut(pod: &Pod) -> Result<String> {
    let connection = connect(pod)?;
    let fault = Helper::on_node(pod, &["cut", &format!("--address={}", peer::ADDRESS)])?;
    ensure!(connection.is_silent() && count_responses(ECHO_PORT, 5)? == 0, "the peer still responds");
    fault.revert()?;
    Ok(format!("the connection works again after {:.1?}", connection.exchange(1)?))
}

pub fn dns(pod: &Pod) -> Result<String> {
    connect(pod)?;
    let fault = Helper::on_node(pod, &["dns"])?;
    let (queries, others) = (count_responses(DNS_PORT, 5)?, count_responses(ECHO_PORT, 5)?);
    fault.revert()?;
    let later = count_responses(DNS_PORT, 5)?;
    let measured = format!("of 5 packets, port 53 returns {queries}, another port {others}, and port 53 later {later}");
    ensure!((queries, others, later) == (0, 5, 5), measured);
    Ok(measured)
}

pub fn delay(pod: &Pod, mode: Mode) -> Result<String> {
    let connection = connect(pod)?;
    // A busy machine only adds time, so the fastest exchange is the most exact one.
    let fastest =
        || (0..5).try_fold(u128::MAX, |best, _| connection.exchange(1).map(|time| best.min(time.as_millis())));
    let fault = Helper::shape(pod, mode, &["--delay-ms=300"])?;
    let during = fastest()?;
    fault.revert()?;
    let after = fastest()?;
    let measured = format!("{during} ms for a delay of 300, and {after} ms after the revert");
    ensure!((300..600).contains(&during) && after < 300, measured);
    Ok(measured)
}

pub fn loss(pod: &Pod, mode: Mode) -> Result<String> {
    connect(pod)?;
    let fault = Helper::shape(pod, mode, &["--loss=0.2"])?;
    let lost = 500 - count_responses(ECHO_PORT, 500)?;
    let reported = fault.revert()?.packets_dropped.unwrap_or(0);
    let measured = format!("{lost} of 500 packets are lost for 20 %, and the helper reports {reported}");
    // The range has over five standard deviations on each side.
    ensure!((50..=150).contains(&lost) && reported == lost as u64, measured);
    ensure!(count_responses(ECHO_PORT, 100)? == 100, "packets are lost after the revert");
    Ok(measured)
}

pub fn bandwidth(pod: &Pod, mode: Mode) -> Result<String> {
    let connection = connect(pod)?;
    let fault = Helper::shape(pod, mode, &["--bits-per-second=400000"])?;
    let during = connection.exchange(200_000)?;
    fault.revert()?;
    let after = connection.exchange(200_000)?;
    let measured = format!("the data of 4 s takes {during:.1?}, and {after:.1?} after the revert");
    ensure!(during.as_secs() >= 4 && after.as_secs() < 4, measured);
    Ok(measured)
}

pub fn stall(pod: &Pod, mode: Mode) -> Result<String> {
    let connection = connect(pod)?;
    let fault = Helper::shape(pod, mode, &["--outgoing", "--loss=1", "--both-directions"])?;
    ensure!(connection.is_silent(), "the open connection doesn't stall");
    ensure!(Connection::open().is_err_and(|it| it.kind() == ErrorKind::TimedOut), "a new connection doesn't stall");
    ensure!(count_responses(DNS_PORT, 5)? == 5, "DNS is not spared");
    // The kernel must remove the rules of a killed helper.
    drop(fault);
    Ok(format!("the connection works again {:.1?} after the helper was killed", connection.exchange(1)?))
}

pub fn reset(pod: &Pod, mode: Mode) -> Result<String> {
    let connection = connect(pod)?;
    let fault = Helper::shape(pod, mode, &["--outgoing", "--break=reset"])?;
    ensure!(connection.is_reset(), "the idle connection is not reset");
    let is_refused = Connection::open().is_err_and(|it| it.kind() == ErrorKind::ConnectionRefused);
    ensure!(is_refused, "a new connection is not refused");
    revert_break(fault)
}

pub fn dead(pod: &Pod, mode: Mode) -> Result<String> {
    let connection = connect(pod)?;
    let fault = Helper::shape(pod, mode, &["--outgoing", "--break=dead"])?;
    ensure!(connection.is_silent(), "the open connection is not silent");
    Connection::open()?.exchange(1).context("a new connection fails")?;
    let measured = revert_break(fault)?;
    ensure!(connection.is_reset(), "the revert doesn't reset the dead connection");
    Ok(measured)
}

/// Only the connection without any packet dies.
pub fn idle(pod: &Pod, mode: Mode) -> Result<String> {
    let (silent, kept_alive) = (connect(pod)?, Connection::open()?);
    kept_alive.keep_alive()?;
    let fault = Helper::shape(pod, mode, &["--outgoing", "--break=dead", "--idle-ms=3000"])?;
    sleep(Duration::from_secs(7));
    kept_alive.exchange(1).context("a connection with keep-alives has died")?;
    drop(kept_alive);
    ensure!(silent.is_silent(), "the idle connection is not silent");
    revert_break(fault)
}

fn revert_break(fault: Helper) -> Result<String> {
    let reported = fault.revert()?.connections.unwrap_or(0);
    Connection::open()?.exchange(1).context("a connection fails after the revert")?;
    let measured = format!("the helper reports {reported} of 1 connection");
    ensure!(reported == 1, measured);
    Ok(measured)
}
