//! Networks that tenants can reach through the operator.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs},
    sync::{Arc, OnceLock},
    task::{Context, Poll},
    vec,
};

use futures::future::BoxFuture;
use hyper_util::client::legacy::connect::dns;
use ipnet::IpNet;
use reqwest::{
    Client, Url,
    dns::{Addrs, Name, Resolve, Resolving},
    header::{HeaderName, HeaderValue},
};
use tower::{BoxError, Service};

use crate::isolation::Isolation;
use soak_limits::{
    LIMITS,
    fair::{self, NAMESPACE},
};

/// Networks in which services trust every client that can reach them. They are denied unless the administrator allows them.
const DENIED: [&str; 15] = [
    // The operator's host, link-local addresses and multicast groups.
    "0.0.0.0/8",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "224.0.0.0/3",
    "::/112",
    "fe80::/10",
    "ff00::/8",
    // Metadata services with other addresses: Alibaba Cloud, Azure, Oracle Cloud, AWS, Google Cloud, Scaleway and Akamai.
    "100.100.100.200/32",
    "168.63.129.16/32",
    "192.0.0.192/32",
    "fd00:c1::a9fe:a9fe/128",
    "fd00:ec2::/32",
    "fd20:ce::254/128",
    "fd00:42::42/128",
    "fd00:a9fe:a9fe::1/128",
];

/// Maximum number of the addresses of one name.
const MAX_ADDRESSES: usize = 64;

/// Host to which the operator does not connect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostError {
    /// The address is in a denied network.
    #[error("{0} is in a denied network; an administrator can allow it with --allowed-networks")]
    Denied(String),
    /// The address is internal, and doesn't belong to a namespace whose egress is restricted.
    #[error(
        "{host} is outside of the namespace, whose NetworkPolicy {policy} restricts egress; send the request from a pod, or ask an administrator to allow it with --shared-services or --allowed-networks"
    )]
    Isolated { host: String, policy: String },
    /// The policies of the namespace can't be read.
    #[error("failed to check the NetworkPolicies of the namespace: {0}")]
    Unchecked(String),
    /// The host is neither a name nor an address.
    #[error("`{0}` is not a valid host")]
    Invalid(String),
}

/// Networks that tenants can reach with HTTP requests, kubeconfigs and object stores. Clones share the lists.
#[derive(Clone, Debug)]
pub struct Networks(Arc<NetworkLists>);

#[derive(Clone, Debug)]
struct NetworkLists {
    allowed: Vec<IpNet>,
    denied: Vec<IpNet>,
    proxy: Option<reqwest::Proxy>,
    isolation: Option<Arc<Isolation>>,
    /// Client for requests without a certificate authority. It is reused, because parsing the public authorities takes long.
    client: OnceLock<Client>,
}

impl Default for Networks {
    fn default() -> Self {
        Self::new(Vec::new(), Vec::new())
    }
}

impl Networks {
    /// Denies the networks in `denied`, the operator's host, link-local addresses and metadata services of clouds. `allowed` contains
    /// exceptions.
    pub fn new(allowed: Vec<IpNet>, mut denied: Vec<IpNet>) -> Self {
        denied.extend(DENIED.iter().filter_map(|network| network.parse::<IpNet>().ok()));
        Self(Arc::new(NetworkLists { allowed, denied, proxy: None, isolation: None, client: OnceLock::new() }))
    }

    /// Returns the networks with a proxy for HTTPS. `exceptions` has the format of `NO_PROXY`.
    ///
    /// # Errors
    ///
    /// Returns an error if the URL is invalid.
    pub fn with_proxy(&self, url: &str, exceptions: &str) -> Result<Self, reqwest::Error> {
        let proxy = Some(reqwest::Proxy::https(url)?.no_proxy(reqwest::NoProxy::from_string(exceptions)));
        Ok(Self(Arc::new(NetworkLists { proxy, client: OnceLock::new(), ..(*self.0).clone() })))
    }

    /// Returns the networks with further limits for namespaces that restrict their egress.
    #[must_use]
    pub fn with_isolation(&self, isolation: Isolation) -> Self {
        let isolation = Some(Arc::new(isolation));
        Self(Arc::new(NetworkLists { isolation, client: OnceLock::new(), ..(*self.0).clone() }))
    }

    pub(crate) fn proxy(&self) -> Option<reqwest::Proxy> {
        self.0.proxy.clone()
    }

    /// Allows every address.
    #[cfg(any(test, feature = "testing"))]
    pub fn allow_all() -> Self {
        Self::new(["0.0.0.0/0", "::/0"].iter().filter_map(|network| network.parse().ok()).collect(), Vec::new())
    }

    /// Returns whether tenants can reach an address. Also checks IPv4 addresses that are embedded in IPv6 addresses.
    pub fn allows(&self, address: IpAddr) -> bool {
        let NetworkLists { allowed, denied, .. } = &*self.0;
        let contains = |networks: &[IpNet], address: IpAddr| networks.iter().any(|network| network.contains(&address));
        let address = address.to_canonical();
        let embedded = embedded_ipv4(address).map(IpAddr::V4);
        [address].into_iter().chain(embedded).all(|it| contains(allowed, it) || !contains(denied, it))
    }

    /// Checks the host of a URL if it is an address. Host names are checked when the client resolves them for a
    /// connection. Otherwise, the name could resolve to another address after the check.
    pub async fn check_host(&self, host: &str) -> Result<(), HostError> {
        // HTTP clients parse the host in this way, so that `0x7f.1` is 127.0.0.1.
        let url = Url::parse(&format!("http://{host}/")).map_err(|_| HostError::Invalid(host.to_owned()))?;
        match url.host_str().unwrap_or_default().trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(address) if !self.allows(address) => Err(HostError::Denied(host.to_owned())),
            Ok(address) => self.check_isolation(host, address).await,
            Err(_) => Ok(()),
        }
    }

    /// Checks whether the namespace of the current task may reach an address.
    async fn check_isolation(&self, host: &str, address: IpAddr) -> Result<(), HostError> {
        let (Some(isolation), Some(namespace)) = (&self.0.isolation, fair::current_tenant()) else { return Ok(()) };
        let address = embedded_ipv4(address).map_or(address.to_canonical(), IpAddr::V4);
        if self.0.allowed.iter().any(|network| network.contains(&address)) {
            return Ok(());
        }
        match isolation.find_policy(&namespace, host, address).await {
            Ok(None) => Ok(()),
            Ok(Some(policy)) => Err(HostError::Isolated { host: host.to_owned(), policy }),
            Err(failure) => Err(HostError::Unchecked(failure.message)),
        }
    }

    pub(crate) fn shared_client(&self) -> &OnceLock<Client> {
        &self.0.client
    }

    /// Resolves a host name to its allowed addresses.
    pub(crate) async fn resolve_allowed(self, name: String) -> Result<vec::IntoIter<SocketAddr>, BoxError> {
        let host = name.clone();
        let all = resolve_within_share(move || Ok((host.as_str(), 0).to_socket_addrs()?.collect::<Vec<_>>())).await?;
        let (mut allowed, mut refusal) = (Vec::new(), None);
        for address in all.into_iter().take(MAX_ADDRESSES) {
            if !self.allows(address.ip()) {
                refusal.get_or_insert(HostError::Denied(format!("{name} ({})", address.ip())));
            } else if let Err(error) = self.check_isolation(&name, address.ip()).await {
                refusal.get_or_insert(error);
            } else {
                allowed.push(address);
            }
        }
        match refusal {
            Some(refusal) if allowed.is_empty() => Err(refusal.into()),
            _ => Ok(allowed.into_iter()),
        }
    }
}

/// Resolves a host name on another thread. The thread is blocked until the name servers respond, even after the request has timed out. So
/// each namespace can block only its share of the threads, and slow name servers of one tenant don't delay others.
async fn resolve_within_share<T: Send + 'static>(
    lookup: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let namespace = NAMESPACE.try_with(Clone::clone).unwrap_or_default();
    LIMITS.lookups.run_on_thread(&namespace, lookup).await?
}

/// Returns the IPv4 address to which some hosts route an IPv6 address: IPv4-compatible, NAT64 and 6to4 addresses.
fn embedded_ipv4(address: IpAddr) -> Option<Ipv4Addr> {
    let IpAddr::V6(address) = address else { return None };
    match address.segments() {
        [0, 0, 0, 0, 0, 0, high @ 1..=u16::MAX, low]
        | [0x64, 0xff9b, 0, 0, 0, 0, high, low]
        | [0x64, 0xff9b, 1, _, _, _, high, low]
        | [0x2002, high, low, ..] => Some(Ipv4Addr::from_bits((u32::from(high) << 16) | u32::from(low))),
        _ => None,
    }
}

/// Resolver for HTTP requests and object stores.
impl Resolve for Networks {
    fn resolve(&self, name: Name) -> Resolving {
        let resolved = self.clone().resolve_allowed(name.as_str().to_owned());
        Box::pin(async { Ok(Box::new(resolved.await?) as Addrs) })
    }
}

/// Resolver for API servers.
impl Service<dns::Name> for Networks {
    type Response = vec::IntoIter<SocketAddr>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: dns::Name) -> Self::Future {
        Box::pin(self.clone().resolve_allowed(name.as_str().to_owned()))
    }
}

/// Header of all requests to servers that tenants have chosen. The operator rejects requests for its own metrics with this header, because
/// tenants could otherwise read them with an `http` step.
pub const TENANT_HEADER: HeaderName = HeaderName::from_static("soak-tenant-request");

/// Value of [`TENANT_HEADER`].
pub(crate) const TENANT_HEADER_VALUE: HeaderValue = HeaderValue::from_static("true");

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn own_host_and_metadata_services_are_denied_in_any_notation() {
        let networks = Networks::default();
        for denied in [
            "127.0.0.1",
            "127.9.9.9",
            "0.0.0.0",
            "0.1.2.3",
            "169.254.169.254",
            "168.63.129.16",
            "100.100.100.200",
            "224.0.0.1",
            "255.255.255.255",
            "::1",
            "::",
            "fe80::1",
            "::ffff:127.0.0.1",
            "::ffff:169.254.169.254",
            "64:ff9b::7f00:1",
            "64:ff9b:1::a9fe:a9fe",
            "2002:7f00:1::",
            "fd00:ec2::254",
            "fd00:ec2::23",
            "::127.0.0.1",
        ] {
            assert!(!networks.allows(denied.parse().unwrap()), "{denied}");
        }
        for allowed in ["10.96.0.1", "192.168.1.1", "8.8.8.8", "fd00::1", "2001:db8::1"] {
            assert!(networks.allows(allowed.parse().unwrap()), "{allowed}");
        }
        for url in ["http://127.1/", "http://2130706433/", "http://0x7f.1/", "http://[::1]:8080/"] {
            let url: reqwest::Url = url.parse().unwrap();
            assert!(networks.check_host(url.host_str().unwrap()).await.is_err(), "{url}");
        }
    }

    /// Name servers that a tenant controls can take any time to respond.
    #[test]
    fn slow_name_servers_of_one_tenant_do_not_delay_others() {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_time()
            .max_blocking_threads(LIMITS.lookups.capacity())
            .worker_threads(1)
            .build()
            .unwrap();
        let (respond, response) = std::sync::mpsc::channel::<()>();
        let response = Arc::new(std::sync::Mutex::new(response));
        let (started, mut lookups) = tokio::sync::mpsc::unbounded_channel();
        runtime.block_on(async {
            for _ in 0..2 * LIMITS.lookups.capacity() {
                let (response, started) = (response.clone(), started.clone());
                let slow = move || {
                    started.send(()).unwrap();
                    let _ = response.lock().unwrap().recv();
                    Ok(())
                };
                tokio::spawn(NAMESPACE.scope("attacker".into(), resolve_within_share(slow)));
            }
            for _ in 0..LIMITS.lookups.capacity() / 2 {
                lookups.recv().await;
            }
            for victim in ["victim", "attacker/reverts"] {
                let lookup = NAMESPACE.scope(victim.into(), resolve_within_share(|| Ok(())));
                let resolved = tokio::time::timeout(std::time::Duration::from_secs(5), lookup).await;
                assert!(resolved.is_ok(), "{victim} waits for the name servers of the attacker");
            }
            drop(respond);
        });
    }

    #[test]
    fn allowed_networks_are_exceptions_from_denied_ones() {
        let parse = |networks: &[&str]| networks.iter().map(|it| it.parse().unwrap()).collect();
        let networks = Networks::new(parse(&["10.1.0.0/16", "127.0.0.1/32"]), parse(&["10.0.0.0/8", "fd00::/8"]));
        for (address, allowed) in [
            ("10.1.2.3", true),
            ("10.2.0.1", false),
            ("::ffff:10.2.0.1", false),
            ("64:ff9b::10.2.0.1", false),
            ("fd00::1", false),
            ("127.0.0.1", true),
            ("127.0.0.2", false),
            ("192.168.1.1", true),
        ] {
            assert_eq!(networks.allows(address.parse().unwrap()), allowed, "{address}");
        }
        assert!(["127.0.0.1", "::1", "fe80::1"].iter().all(|it| Networks::allow_all().allows(it.parse().unwrap())));
    }
}
