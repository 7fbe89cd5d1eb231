//! Warns about loads whose replacement of connections can use up the ports of a NAT gateway.

use std::net::IpAddr;

use super::LoadPlan;
use crate::PlanError;
use soak_analysis::load::is_public;

/// Last labels that make a name of two labels a domain, and not a Service with its namespace.
const DOMAINS: [&str; 10] = ["com", "org", "net", "io", "gov", "edu", "info", "biz", "cloud", "ai"];
/// Labels that only names in private networks end with.
const PRIVATE_DOMAINS: [&str; 5] = ["local", "internal", "localhost", "lan", "pod"];

/// Returns a warning if a load replaces its connections to a host outside of the cluster, and its spec doesn't say so.
pub(super) fn warning(load: &LoadPlan) -> Option<PlanError> {
    if load.spec.built_in()?.connection_lifetime.is_some() {
        return None;
    }
    let urls = load.spec.http.iter().flat_map(|http| &http.requests).map(|request| &request.url);
    let host =
        urls.chain(load.spec.grpc.iter().map(|grpc| &grpc.address)).map(|it| host(it)).find(|it| is_outside(it))?;
    let problem = format!(
        "{host} is outside of the cluster, and 30 new connections per second can use up the ports of a NAT gateway; \
         set connectionLifetime: 10m to keep connections, or 30s to keep replacing them"
    );
    Some(PlanError::new(format!("{}.{}", load.field, load.spec.generator()), problem))
}

/// Returns the host of a URL or an address.
fn host(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    host.strip_prefix('[').map_or_else(|| host.split(':').next(), |it| it.split(']').next()).unwrap_or_default()
}

fn is_outside(host: &str) -> bool {
    if let Ok(address) = host.parse::<IpAddr>() {
        return is_public(address);
    }
    let host = host.trim_end_matches('.').to_lowercase();
    let labels: Vec<&str> = host.split('.').collect();
    match labels[..] {
        _ if host.contains('$') || labels.contains(&"svc") => false,
        [] | [_] => false,
        [.., last] if PRIVATE_DOMAINS.contains(&last) => false,
        // A country has two letters.
        [_, last] => DOMAINS.contains(&last) || last.len() == 2 && !["db", "qa", "ci"].contains(&last),
        // The pod of a StatefulSet has a name such as db-0.db.shop.
        [first, _, last] if first.ends_with(|it: char| it.is_ascii_digit()) => DOMAINS.contains(&last),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_services_are_inside() {
        let outside =
            ["https://shop.example.com/a", "http://example.de", "api.staging.example.dev:443", "http://20.1.2.3"];
        let inside = [
            "http://shop/",
            "http://shop.dev:80",
            "http://a.b.svc.cluster.local",
            "db-0.db.shop:1",
            "http://[fd00::1]/",
        ];
        assert!(outside.iter().all(|url| is_outside(host(url))));
        assert_eq!(inside.iter().find(|url| is_outside(host(url))), None);
    }
}
