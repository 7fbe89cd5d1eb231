//! Proxy for the connection to an API server.

use std::net::IpAddr;

use http::Uri;
use hyper_util::client::proxy::matcher::Matcher;

/// Returns the proxy that kubectl uses for a server. `configured` is the choice of kube, which compares `NO_PROXY` with the URL of the proxy
/// instead of that of the server.
pub(super) fn choose(server: &Uri, configured: Option<Uri>, variable: impl Fn(&str) -> Option<String>) -> Option<Uri> {
    let read = |name: &str| {
        [name.to_owned(), name.to_lowercase()].iter().find_map(|it| variable(it).filter(|it| !it.is_empty()))
    };
    let Some(proxy) = read("HTTPS_PROXY") else { return configured };
    // The `proxy-url` of a kubeconfig has no exceptions.
    if configured.is_some() && configured != proxy.parse().ok() {
        return configured;
    }
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    let proxy = if proxy.contains("://") { proxy } else { format!("http://{proxy}") };
    let matcher = Matcher::builder().https(proxy.clone()).no(read("NO_PROXY").unwrap_or_default()).build_lossy();
    matcher.intercept(server).filter(|_| !is_local).and_then(|_| proxy.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceptions_apply_to_server_and_not_to_proxy() {
        let variable = |name: &str| match name {
            "https_proxy" => Some("http://proxy.corp:3128".to_owned()),
            "NO_PROXY" => Some(".corp,10.0.0.0/8".to_owned()),
            _ => None,
        };
        let (proxy, own) = (Some("http://proxy.corp:3128"), Some("socks5://localhost:1080"));
        for (server, configured, expected) in [
            ("https://api.cloud.example", None, proxy),
            ("https://api.corp:6443", proxy, None),
            ("https://10.1.2.3", proxy, None),
            ("https://127.0.0.1:6443", proxy, None),
            ("https://api.corp:6443", own, own),
        ] {
            let parse = |url: &str| url.parse::<Uri>().unwrap();
            assert_eq!(choose(&parse(server), configured.map(parse), variable), expected.map(parse), "{server}");
        }
    }
}
