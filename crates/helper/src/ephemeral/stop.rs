//! Ends the program of another ephemeral container, which the API of Kubernetes can't do. All containers of a pod share the abstract
//! sockets of its network, so the request is a connection to such a socket.

use std::{
    io,
    os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixListener, UnixStream},
    },
    thread,
    time::Duration,
};

use clap::Args;
use tokio::signal::unix::{SignalKind, signal};

use crate::ExitStatus;

/// Number of attempts to reach a program that may still be starting.
const ATTEMPTS: u32 = 20;

/// Arguments of the program that ends another one.
#[derive(Clone, Debug, Args)]
pub struct Stop {
    /// Value of the option `--key` of the other program.
    pub key: String,
}

impl Stop {
    /// Succeeds also if the other program has ended.
    pub(crate) fn run(&self) -> ExitStatus {
        let connect = || UnixStream::connect_addr(&SocketAddr::from_abstract_name(&self.key)?);
        for _ in (0..ATTEMPTS).take_while(|_| connect().is_err()) {
            thread::sleep(Duration::from_millis(250));
        }
        ExitStatus::Success
    }
}

/// Returns a future that completes when another container or the kubelet stops this program, or the exit status for a failure.
pub(super) fn listen(key: &str) -> Result<impl Future<Output = ()> + use<>, ExitStatus> {
    let open = || {
        let listener = UnixListener::bind_addr(&SocketAddr::from_abstract_name(key)?)?;
        listener.set_nonblocking(true)?;
        io::Result::Ok((tokio::net::UnixListener::from_std(listener)?, signal(SignalKind::terminate())?))
    };
    let (listener, mut terminate) = open().map_err(|error| {
        super::exit(ExitStatus::NotStarted, &format!("failed to listen for the request to stop: {error}"))
    })?;
    Ok(async move {
        tokio::select! {
            Ok(_) = listener.accept() => {}
            _ = terminate.recv() => {}
        }
    })
}
