//! Addresses of a host. They are looked up in the background, so a slow name server delays no request once they are known.

use std::{
    cell::Cell,
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use tokio::{net::lookup_host, sync::watch, time::sleep};

use crate::recorder::Failure;
use soak_analysis::load::cause;

/// Time between two lookups.
const INTERVAL: Duration = Duration::from_secs(2);
/// The same while no lookup has succeeded.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

enum Addresses {
    Pending,
    Unknown(Failure),
    Known(Vec<SocketAddr>),
}

pub(super) struct Resolver {
    addresses: watch::Receiver<Addresses>,
    calls: Cell<usize>,
}

impl Resolver {
    pub fn start(host: &str, port: u16) -> Self {
        if let Ok(address) = host.parse::<IpAddr>() {
            let (_, addresses) = watch::channel(Addresses::Known(vec![(address, port).into()]));
            return Self { addresses, calls: Cell::new(0) };
        }
        Self::with_lookup(host, async move |host| lookup_host((host, port)).await.map(Vec::from_iter))
    }

    fn with_lookup(host: &str, look_up: impl AsyncFnMut(&str) -> io::Result<Vec<SocketAddr>> + 'static) -> Self {
        let (sender, addresses) = watch::channel(Addresses::Pending);
        tokio::task::spawn_local(keep_current(host.to_owned(), look_up, sender));
        Self { addresses, calls: Cell::new(0) }
    }

    /// Returns whether the name server has not answered yet.
    pub fn is_pending(&self) -> bool {
        matches!(*self.addresses.borrow(), Addresses::Pending)
    }

    /// Waits until a lookup has succeeded.
    pub async fn wait_until_known(&self) {
        _ = self.addresses.clone().wait_for(|it| matches!(it, Addresses::Known(_))).await;
    }

    /// Returns the addresses. Each call starts with the next one, so that all pods of a headless Service get requests.
    pub async fn resolve(&self) -> Result<Vec<SocketAddr>, Failure> {
        let mut receiver = self.addresses.clone();
        let found = receiver.wait_for(|it| !matches!(it, Addresses::Pending)).await;
        match found.as_deref() {
            Ok(Addresses::Known(addresses)) => {
                let (earlier, later) = addresses.split_at(self.calls.replace(self.calls.get() + 1) % addresses.len());
                Ok([later, earlier].concat())
            }
            Ok(Addresses::Unknown(failure)) => Err(failure.clone()),
            Ok(Addresses::Pending) | Err(_) => Err(Failure::new(cause::DNS, "the lookup was canceled")),
        }
    }
}

async fn keep_current(
    host: String,
    mut look_up: impl AsyncFnMut(&str) -> io::Result<Vec<SocketAddr>>,
    sender: watch::Sender<Addresses>,
) {
    let mut is_known = false;
    while !sender.is_closed() {
        match look_up(&host).await {
            Ok(mut addresses) if !addresses.is_empty() => {
                // Name servers shuffle the addresses.
                addresses.sort_unstable();
                sender.send_replace(Addresses::Known(addresses));
                is_known = true;
            }
            _ if is_known => {}
            result => {
                let problem = result.err().map_or_else(|| "it has no address".into(), |error| error.to_string());
                let failure = Failure::new(cause::DNS, format!("failed to resolve {host}: {problem}"));
                sender.send_replace(Addresses::Unknown(failure));
            }
        }
        sleep(if is_known { INTERVAL } else { RETRY_INTERVAL }).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::runtime::{Builder, LocalOptions};

    use super::*;

    #[test]
    fn known_addresses_stay_in_use_while_name_server_fails_or_is_silent() {
        let [first, second]: [SocketAddr; 2] = ["10.0.0.1:80", "10.0.0.2:80"].map(|it| it.parse().unwrap());
        let mut answers =
            vec![Err(io::Error::other("lost")), Ok(vec![second, first]), Err(io::Error::other("unknown"))];
        let look_up = async move |_: &str| match answers.pop() {
            Some(answer) => answer,
            None => std::future::pending().await,
        };
        let runtime =
            Builder::new_current_thread().enable_time().start_paused(true).build_local(LocalOptions::default());
        runtime.unwrap().block_on(async {
            let resolver = Resolver::with_lookup("shop", look_up);
            assert!(resolver.is_pending());
            assert_eq!(resolver.resolve().await.unwrap_err().cause, cause::DNS);
            resolver.wait_until_known().await;
            for expected in [[first, second], [second, first], [first, second], [second, first]] {
                assert_eq!(resolver.resolve().await.unwrap(), expected);
                sleep(INTERVAL).await;
            }
        });
    }
}
