//! Blocks the traffic of a pod to some addresses.
//!
//! The blocked addresses have routes in a separate routing table, which takes precedence over the pod's own routes, even if those are more
//! specific. These routes send packets to the loopback device, which drops them silently, as a broken link does. A blackhole route would
//! return an error to the sender. The rule that selects the table can be limited to one port.

use std::{collections::BTreeSet, io, net::IpAddr};

use futures::TryStreamExt;
use rtnetlink::{
    Handle, IpVersion, RouteMessageBuilder,
    packet_route::{
        AddressFamily,
        route::{RouteAddress, RouteAttribute, RouteMessage, RouteProtocol, RouteScope, RouteType},
        rule::{RuleAction, RuleAttribute, RuleMessage, RulePortRange},
    },
};

use super::prefix::{Prefix, RouteAction};

/// Marks routes and rules of this helper (`proto` in `ip route`).
const PROTOCOL: u8 = 90;
/// Between the table of local addresses (0) and the main table (32766).
const PRIORITY: u32 = 5;
/// The loopback device always has index 1.
const LOOPBACK: u32 = 1;

/// Returns the number of the routing table for a helper.
pub(super) fn table_id(key: &str) -> u32 {
    // FNV-1a hash. The lower 20 bits follow a fixed prefix.
    let hash = key.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    0x50a0_0000 | ((hash ^ (hash >> 20)) & 0x000f_ffff)
}

/// Traffic that a helper blocks.
#[derive(Clone, Debug)]
pub(super) struct Blockade {
    pub(super) routes: BTreeSet<(Prefix, RouteAction)>,
    /// Destination port to which the routes apply. Unset for all traffic.
    pub(super) port: Option<u16>,
}

impl Blockade {
    /// Returns whether the most specific route to an address blocks it.
    pub(super) fn blocks(&self, address: IpAddr) -> bool {
        let route = self.routes.iter().filter(|(it, _)| it.contains(address)).max_by_key(|(it, _)| it.length);
        route.is_some_and(|(_, action)| *action == RouteAction::Blocked)
    }

    fn port_attribute(&self) -> Option<RuleAttribute> {
        self.port.map(|port| RuleAttribute::DestinationPortRange(RulePortRange { start: port, end: port }))
    }
}

/// Rules and routes of one helper in the network of this thread.
#[derive(Debug, Default)]
pub(super) struct RoutingState {
    rules: Vec<RuleMessage>,
    routes: Vec<RouteMessage>,
}

impl RoutingState {
    pub(super) fn is_empty(&self) -> bool {
        self.rules.is_empty() && self.routes.is_empty()
    }

    /// Returns whether all these routes exist and are in effect.
    pub(super) fn contains_all(&self, expected: &Blockade) -> bool {
        // Linux before 4.17 ignores the port.
        let has_port =
            |rule: &RuleMessage| expected.port_attribute().is_none_or(|port| rule.attributes.contains(&port));
        let existing: BTreeSet<(Prefix, RouteAction)> = self.routes.iter().filter_map(parse_route).collect();
        expected.routes.iter().all(|(prefix, action)| {
            let v6 = prefix.address.is_ipv6();
            let has_rule =
                self.rules.iter().any(|rule| (rule.header.family == AddressFamily::Inet6) == v6 && has_port(rule));
            // A network without IPv6 has no IPv6 traffic to block.
            (has_rule && existing.contains(&(*prefix, *action))) || (v6 && !self.has_v6())
        })
    }

    fn has_v6(&self) -> bool {
        self.rules.iter().any(|rule| rule.header.family == AddressFamily::Inet6)
    }
}

fn io_error(context: &str) -> impl Fn(rtnetlink::Error) -> io::Error {
    move |error| io::Error::other(format!("{context}: {error}"))
}

/// Connects to the kernel in the network of this thread.
fn connect() -> io::Result<Handle> {
    let (connection, handle, _) = rtnetlink::new_connection()?;
    tokio::spawn(connection);
    Ok(handle)
}

/// Reads the rules and routes in a table.
pub(super) async fn read_state(table: u32) -> io::Result<RoutingState> {
    read_state_with(&connect()?, table).await
}

async fn read_state_with(handle: &Handle, table: u32) -> io::Result<RoutingState> {
    let mut state = RoutingState::default();
    for version in [IpVersion::V4, IpVersion::V6] {
        let rules: Vec<RuleMessage> = match handle.rule().get(version.clone()).execute().try_collect().await {
            Ok(rules) => rules,
            Err(_) if version == IpVersion::V6 => continue,
            Err(error) => return Err(io_error("failed to read routing rules")(error)),
        };
        state.rules.extend(rules.into_iter().filter(|rule| {
            let is_in_table = |it: &RuleAttribute| matches!(it, RuleAttribute::Table(number) if *number == table);
            rule.attributes.iter().any(is_in_table)
        }));
        let all = match version {
            IpVersion::V4 => RouteMessageBuilder::<std::net::Ipv4Addr>::new().build(),
            IpVersion::V6 => RouteMessageBuilder::<std::net::Ipv6Addr>::new().build(),
        };
        let routes: Vec<RouteMessage> =
            handle.route().get(all).execute().try_collect().await.map_err(io_error("failed to read routes"))?;
        state.routes.extend(routes.into_iter().filter(|route| {
            let is_in_table = |it: &RouteAttribute| matches!(it, RouteAttribute::Table(number) if *number == table);
            route.attributes.iter().any(is_in_table)
        }));
    }
    Ok(state)
}

/// Returns the IPv4 gateways of the network of this thread.
pub(super) async fn gateways() -> io::Result<Vec<IpAddr>> {
    let routes = connect()?.route().get(RouteMessageBuilder::<std::net::Ipv4Addr>::new().build()).execute();
    let routes: Vec<RouteMessage> = routes.try_collect().await.map_err(io_error("failed to read routes"))?;
    let gateway = |attribute: &RouteAttribute| match attribute {
        RouteAttribute::Gateway(RouteAddress::Inet(address)) => Some(IpAddr::V4(*address)),
        _ => None,
    };
    Ok(routes.iter().flat_map(|route| &route.attributes).filter_map(gateway).collect())
}

/// Creates the routes, and then the rule that puts all of them into effect.
///
/// # Errors
///
/// Returns an error if a request fails. Some routes may exist then.
pub(super) async fn create(table: u32, blockade: &Blockade) -> io::Result<()> {
    let handle = connect()?;
    let state = read_state_with(&handle, table).await?;
    for v6 in [false, true] {
        let family_routes: Vec<&(Prefix, RouteAction)> =
            blockade.routes.iter().filter(|(it, _)| it.address.is_ipv6() == v6).collect();
        if family_routes.iter().all(|(_, action)| *action == RouteAction::Unchanged) {
            continue;
        }
        // If all addresses are blocked, the network may have no IPv6.
        let optional =
            v6 && family_routes.iter().all(|(it, action)| it.length == 0 || *action == RouteAction::Unchanged);
        match create_family(&handle, table, &state, v6, &family_routes, blockade.port_attribute()).await {
            Err(error) if optional && is_unsupported(&error) => {}
            Err(error) => return Err(io_error("failed to create a route")(error)),
            Ok(()) => {}
        }
    }
    Ok(())
}

fn is_unsupported(error: &rtnetlink::Error) -> bool {
    let unsupported = [rustix::io::Errno::AFNOSUPPORT, rustix::io::Errno::OPNOTSUPP, rustix::io::Errno::ACCESS];
    matches!(error, rtnetlink::Error::NetlinkError(message)
        if unsupported.iter().any(|errno| message.raw_code().abs() == errno.raw_os_error()))
}

async fn create_family(
    handle: &Handle,
    table: u32,
    state: &RoutingState,
    v6: bool,
    routes: &[&(Prefix, RouteAction)],
    port: Option<RuleAttribute>,
) -> Result<(), rtnetlink::Error> {
    for (prefix, action) in routes {
        handle.route().add(route(table, *prefix, *action)).replace().execute().await?;
    }
    let family = if v6 { AddressFamily::Inet6 } else { AddressFamily::Inet };
    if state.rules.iter().any(|rule| rule.header.family == family) {
        return Ok(());
    }
    let mut request = handle.rule().add().table_id(table).priority(PRIORITY).action(RuleAction::ToTable);
    let message = request.message_mut();
    message.header.family = family;
    message.attributes.push(RuleAttribute::Protocol(RouteProtocol::Other(PROTOCOL)));
    message.attributes.extend(port);
    request.execute().await
}

fn route(table: u32, prefix: Prefix, action: RouteAction) -> RouteMessage {
    let Prefix { address, length } = prefix;
    let mut message = match address {
        IpAddr::V4(v4) => {
            RouteMessageBuilder::<std::net::Ipv4Addr>::new().destination_prefix(v4, length).table_id(table).build()
        }
        IpAddr::V6(v6) => {
            RouteMessageBuilder::<std::net::Ipv6Addr>::new().destination_prefix(v6, length).table_id(table).build()
        }
    };
    message.header.protocol = RouteProtocol::Other(PROTOCOL);
    match action {
        RouteAction::Unchanged => message.header.kind = RouteType::Throw,
        RouteAction::Blocked => {
            message.header.kind = RouteType::Unicast;
            message.attributes.push(RouteAttribute::Oif(LOOPBACK));
            if address.is_ipv4() {
                message.header.scope = RouteScope::Link;
            }
        }
    }
    message
}

/// Returns the prefix and the action of a route that [`route`] has built.
fn parse_route(route: &RouteMessage) -> Option<(Prefix, RouteAction)> {
    let v6 = route.header.address_family == AddressFamily::Inet6;
    let address = route.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Destination(RouteAddress::Inet(v4)) => Some(IpAddr::V4(*v4)),
        RouteAttribute::Destination(RouteAddress::Inet6(v6)) => Some(IpAddr::V6(*v6)),
        _ => None,
    });
    let address = address.unwrap_or(Prefix::all_addresses(v6).address);
    let prefix = Prefix { address, length: route.header.destination_prefix_length };
    match route.header.kind {
        RouteType::Throw => Some((prefix, RouteAction::Unchanged)),
        RouteType::Unicast => Some((prefix, RouteAction::Blocked)),
        _ => None,
    }
}

/// Removes the rules first, which restores the traffic, and then the routes.
///
/// # Errors
///
/// Returns an error if a request fails. Some routes may be left then.
pub(super) async fn remove(table: u32) -> io::Result<()> {
    let handle = connect()?;
    let state = read_state_with(&handle, table).await?;
    for rule in state.rules {
        handle.rule().del(rule).execute().await.map_err(io_error("failed to remove a routing rule"))?;
    }
    for route in state.routes {
        handle.route().del(route).execute().await.map_err(io_error("failed to remove a route"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_key_has_separate_table_with_common_prefix() {
        let tables: BTreeSet<u32> = (0..200).map(|n| table_id(&format!("soak-{n}-uid"))).collect();
        assert_eq!(tables.len(), 200);
        assert!(tables.iter().all(|table| table >> 20 == 0x50a), "{tables:x?}");
        assert_eq!(table_id("a"), table_id("a"));
    }

    #[test]
    fn route_message_round_trips() {
        for (prefix, action) in [
            ("10.0.0.7", RouteAction::Blocked),
            ("0.0.0.0/0", RouteAction::Blocked),
            ("fd00::/8", RouteAction::Blocked),
            ("::/0", RouteAction::Blocked),
            ("10.0.0.0/24", RouteAction::Unchanged),
        ] {
            let prefix: Prefix = prefix.parse().unwrap();
            assert_eq!(parse_route(&route(7_000, prefix, action)), Some((prefix, action)));
        }
    }
}
