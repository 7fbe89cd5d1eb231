//! Addresses that a load reaches through the NAT gateway of its cluster.

use std::net::IpAddr;

/// Returns whether an address belongs to no private network.
pub fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => {
            // Clusters also use the shared range 100.64.0.0/10, and the reserved one.
            let is_shared = matches!(address.octets(), [100, 64..=127, ..] | [240..=255, ..]);
            !(address.is_private() || address.is_loopback() || address.is_link_local() || is_shared)
        }
        IpAddr::V6(address) => !(address.is_loopback() || address.is_unique_local() || address.is_unicast_link_local()),
    }
}
