//! Address ranges, and the routes that block them.

use std::{collections::BTreeSet, fmt, net::IpAddr, str::FromStr};

use ipnet::IpNet;

/// An address range in CIDR notation. A single address has the full prefix length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Prefix {
    /// First address of the range.
    pub address: IpAddr,
    /// Number of leading bits that all addresses have in common.
    pub length: u8,
}

impl Prefix {
    /// Returns the range with all addresses of one family.
    pub(crate) const fn all_addresses(v6: bool) -> Self {
        let address =
            if v6 { IpAddr::V6(std::net::Ipv6Addr::UNSPECIFIED) } else { IpAddr::V4(std::net::Ipv4Addr::UNSPECIFIED) };
        Self { address, length: 0 }
    }

    pub(crate) fn contains(self, address: IpAddr) -> bool {
        IpNet::new(self.address, self.length).is_ok_and(|range| range.contains(&address))
    }

    /// Returns the first address of the range that a host can have.
    pub(crate) fn first_host(self) -> Option<IpAddr> {
        IpNet::new(self.address, self.length).ok()?.hosts().next()
    }
}

impl From<IpAddr> for Prefix {
    fn from(address: IpAddr) -> Self {
        Self { address, length: IpNet::from(address).prefix_len() }
    }
}

impl FromStr for Prefix {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let range = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
        let range = range.map_err(|_| format!("`{text}` is not an IP address or a CIDR range such as 10.1.0.0/16"))?;
        // The kernel rejects ranges whose first address has bits set after the prefix.
        Ok(Self { address: range.network(), length: range.prefix_len() })
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.length)
    }
}

/// How packets to a range are routed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum RouteAction {
    /// Dropped silently.
    Blocked,
    /// Routed as without the helper.
    Unchanged,
}

/// Returns one route per range. Exceptions take precedence over blocked ranges.
pub(crate) fn routes(blocked: &[Prefix], block_all: bool, except: &[Prefix]) -> BTreeSet<(Prefix, RouteAction)> {
    let mut routes: BTreeSet<(Prefix, RouteAction)> =
        except.iter().map(|prefix| (*prefix, RouteAction::Unchanged)).collect();
    let all = [Prefix::all_addresses(false), Prefix::all_addresses(true)];
    for prefix in blocked.iter().chain(if block_all { &all[..] } else { &[] }) {
        if !routes.contains(&(*prefix, RouteAction::Unchanged)) {
            routes.insert((*prefix, RouteAction::Blocked));
        }
    }
    routes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prefix(text: &str) -> Prefix {
        text.parse().unwrap()
    }

    #[test]
    fn single_address_has_full_prefix_length() {
        assert_eq!(prefix("10.0.0.7").to_string(), "10.0.0.7/32");
        assert_eq!(prefix("fd00::7").to_string(), "fd00::7/128");
    }

    #[test]
    fn prefix_starts_with_first_address_of_range() {
        for (text, expected) in [
            ("10.1.2.3/16", "10.1.0.0/16"),
            ("10.1.2.3/0", "0.0.0.0/0"),
            ("fd00:1::7/32", "fd00:1::/32"),
            ("::1/0", "::/0"),
            ("10.1.2.3/32", "10.1.2.3/32"),
        ] {
            assert_eq!(prefix(text).to_string(), expected);
        }
    }

    #[test]
    fn invalid_prefix_error_contains_value() {
        for text in ["", "10.0.0", "10.0.0.0/33", "fd00::/129", "10.0.0.0/", "10.0.0.0/x", "web", "10.0.0.1/8/8"] {
            let error = Prefix::from_str(text).unwrap_err();
            assert!(error.contains(text), "{error}");
        }
    }

    #[test]
    fn isolation_blocks_both_address_families_except_exceptions() {
        let routes = routes(&[], true, &[prefix("10.88.0.1")]);
        let text: Vec<String> = routes.iter().map(|(prefix, action)| format!("{prefix} {action:?}")).collect();
        assert_eq!(text, ["0.0.0.0/0 Blocked", "10.88.0.1/32 Unchanged", "::/0 Blocked"]);
    }

    #[test]
    fn routes_are_unique_and_exceptions_take_precedence() {
        let cut = [prefix("10.0.0.7"), prefix("10.0.0.7/32"), prefix("10.0.0.8")];
        let routes = routes(&cut, false, &[prefix("10.0.0.8")]);
        assert_eq!(
            routes.into_iter().collect::<Vec<_>>(),
            [(cut[0], RouteAction::Blocked), (cut[2], RouteAction::Unchanged)]
        );
    }
}
