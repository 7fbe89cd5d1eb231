//! Addresses of a host. They are looked up in the background, so a slow name server delays no request once they are known.

use std::{
    cell::Cell,
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use dns_lookup::LookupErrorKind;
use tokio::{sync::watch, task::spawn_blocking, time::sleep};

use crate::recorder::Failure;
use soak_analysis::load::cause;

/// Time between two lookups.
const INTERVAL: Duration = Duration::from_secs(2);
/// The same while no lookup has succeeded.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

enum Addresses {
    Pending,
    /// The lookup has failed, so the host may have addresses.
    Unknown(Failure),
    /// The name server says that the host has no address, like a headless Service without a ready pod.
    Absent(Failure),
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
        Self::with_lookup(host, async move |host| ask_name_server(host.to_owned(), port).await)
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

    /// Waits until the name server has answered. A host without addresses is an outage, which a longer wait would hide.
    pub async fn wait_for_answer(&self) {
        _ = self.addresses.clone().wait_for(|it| matches!(it, Addresses::Known(_) | Addresses::Absent(_))).await;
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
            Ok(Addresses::Unknown(failure) | Addresses::Absent(failure)) => Err(failure.clone()),
            Ok(Addresses::Pending) | Err(_) => Err(Failure::new(cause::DNS, "the lookup was canceled")),
        }
    }
}

/// Returns no addresses if the host has none, and an error if the lookup fails. The standard library has one error for both.
async fn ask_name_server(host: String, port: u16) -> io::Result<Vec<SocketAddr>> {
    spawn_blocking(move || match dns_lookup::lookup_host(&host) {
        Ok(addresses) => Ok(addresses.map(|address| (address, port).into()).collect()),
        Err(error) if matches!(error.kind(), LookupErrorKind::NoName | LookupErrorKind::NoData) => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    })
    .await?
}

async fn keep_current(
    host: String,
    mut look_up: impl AsyncFnMut(&str) -> io::Result<Vec<SocketAddr>>,
    sender: watch::Sender<Addresses>,
) {
    let failure = |problem: &str| Failure::new(cause::DNS, format!("failed to resolve {host}: {problem}"));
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
            Ok(_) => _ = sender.send_replace(Addresses::Absent(failure("it has no address"))),
            Err(error) => _ = sender.send_replace(Addresses::Unknown(failure(&error.to_string()))),
        }
        sleep(if is_known { INTERVAL } else { RETRY_INTERVAL }).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::runtime::{Builder, LocalOptions};

    use super::*;

    fn run(test: impl Future<Output = ()>) {
        let runtime =
            Builder::new_current_thread().enable_time().start_paused(true).build_local(LocalOptions::default());
        runtime.unwrap().block_on(test);
    }

    /// Returns a resolver whose name server is silent after these answers.
    fn with_answers(answers: [io::Result<Vec<SocketAddr>>; 3]) -> Resolver {
        let mut answers = answers.into_iter();
        Resolver::with_lookup("shop", async move |_: &str| match answers.next() {
            Some(answer) => answer,
            None => std::future::pending().await,
        })
    }

    fn lost() -> io::Result<Vec<SocketAddr>> {
        Err(io::Error::other("lost"))
    }

    #[test]
    fn known_addresses_stay_in_use_while_name_server_fails_or_is_silent() {
        let [first, second]: [SocketAddr; 2] = ["10.0.0.1:80", "10.0.0.2:80"].map(|it| it.parse().unwrap());
        run(async {
            let resolver = with_answers([lost(), Ok(vec![second, first]), lost()]);
            assert!(resolver.is_pending());
            assert_eq!(resolver.resolve().await.unwrap_err().cause, cause::DNS);
            resolver.wait_for_answer().await;
            for expected in [[first, second], [second, first], [first, second], [second, first]] {
                assert_eq!(resolver.resolve().await.unwrap(), expected);
                sleep(INTERVAL).await;
            }
        });
    }

    #[test]
    fn wait_for_answer_does_not_hide_that_host_has_no_address() {
        let address: SocketAddr = "10.0.0.1:80".parse().unwrap();
        run(async {
            let resolver = with_answers([lost(), Ok(Vec::new()), Ok(vec![address])]);
            resolver.wait_for_answer().await;
            assert_eq!(resolver.resolve().await.unwrap_err().cause, cause::DNS);
            sleep(INTERVAL).await;
            assert_eq!(resolver.resolve().await.unwrap(), [address]);
        });
    }

    #[test]
    fn name_that_cannot_exist_is_answered_without_addresses() {
        run(async {
            assert!(ask_name_server("localhost".into(), 80).await.unwrap().contains(&([127, 0, 0, 1], 80).into()));
            // The C library rejects the empty label without a request.
            assert_eq!(ask_name_server("shop..invalid".into(), 80).await.unwrap(), []);
        });
    }
}
