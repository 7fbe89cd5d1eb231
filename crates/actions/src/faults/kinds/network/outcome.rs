//! Adds to the figures of a helper what only the Kubernetes API knows.

use std::{collections::BTreeSet, time::Duration};

use kube::api::DynamicObject;
use tokio::time::timeout;

use super::{
    arguments,
    neighbors::{Neighbors, split_peer},
    select_peers,
};
use crate::{
    ephemeral,
    faults::{FaultContext, InjectionError},
};
use soak_api::{
    spec::fault::{ConnectionFault, Fault, NetworkFault},
    status::injection::{FaultFigures, JournalEntry, MAX_REPORTED_PEERS, PeerTraffic},
    text,
};
use soak_helper::{Peer, Prefix};

/// Maximum duration of the requests. The fault has ended, but the recovery waits for them.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum length of a peer in bytes. A tenant's cluster can report any string.
const MAX_PEER_BYTES: usize = 80;
/// Maximum length of the name of a dependency in bytes. The outputs of a step list all of them, and the end of a name has its port.
const MAX_NAME_BYTES: usize = 48;

/// Names the peers of a `network` fault that has ended, and finds one that was replaced. What can't be read stays as it is.
pub(crate) async fn explain_figures(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    figures: &mut Option<Box<FaultFigures>>,
) {
    if let Some(figures) = figures {
        figures.peers = figures.peers.iter().take(MAX_REPORTED_PEERS).map(|it| text::cut(it, MAX_PEER_BYTES)).collect();
        (figures.proxy, figures.replaced_peer) = (None, None);
        figures.traffic.retain(|it| it.name.is_none() && it.peer.len() <= MAX_PEER_BYTES);
        figures.traffic.truncate(PeerTraffic::MAX);
    }
    let Some(Fault::Network(fault)) = ctx.plan.map(|plan| &plan.fault) else { return };
    let mut explained = figures.clone().unwrap_or_default();
    _ = timeout(LOOKUP_TIMEOUT, explain(ctx, fault, entry, &mut explained)).await;
    if *explained != FaultFigures::default() {
        *figures = Some(explained);
    }
}

async fn explain(
    ctx: &FaultContext<'_>,
    fault: &NetworkFault,
    entry: &JournalEntry,
    figures: &mut FaultFigures,
) -> Result<(), InjectionError> {
    let client = ctx.resolve(&entry.target).await?;
    let Some(target) = client.get().await? else { return Ok(()) };
    if fault.outgoing {
        figures.proxy = soak_api::mesh::proxy(&ephemeral::parse(&target)).map(str::to_owned);
    }
    // Dead connections are only those at the start.
    if fault.connections != Some(ConnectionFault::Dead)
        && (fault.peer_selector.is_some() || fault.peer_service.is_some())
    {
        let before = hosts(entry.revert.network_arguments().unwrap_or_default());
        if let Ok(now) = current_hosts(ctx, fault, target).await {
            let service = fault.peer_service.as_ref().map_or_default(|it| format!(" of Service {}", it.name));
            figures.replaced_peer = find_replaced(&before, &now, figures).map(|it| format!("{}{service}", it.address));
        }
    }
    if !figures.peers.is_empty() || !figures.traffic.is_empty() {
        let neighbors = Neighbors::read(&client.client, &client.namespace).await?;
        let names: BTreeSet<String> =
            figures.peers.iter().map(|it| neighbors.name(it).unwrap_or_else(|| it.clone())).collect();
        figures.peers = names.into_iter().collect();
        for traffic in &mut figures.traffic {
            traffic.is_pod = neighbors.is_pod(&traffic.peer);
            traffic.name = neighbors.name(&traffic.peer).map(|name| text::tail(&name, MAX_NAME_BYTES).to_owned());
        }
    }
    Ok(())
}

/// Returns the addresses that the fault could affect if it started now.
async fn current_hosts(
    ctx: &FaultContext<'_>,
    fault: &NetworkFault,
    target: DynamicObject,
) -> Result<BTreeSet<Prefix>, InjectionError> {
    let (fault, targets) = (NetworkFault { peer_count: None, ..fault.clone() }, [target]);
    let pods = select_peers(ctx, &fault, &targets).await?;
    Ok(hosts(&arguments(ctx, &fault, &targets, &pods).await?))
}

/// Returns the addresses of the peers in the arguments of a helper.
fn hosts(arguments: &[String]) -> BTreeSet<Prefix> {
    let host = |argument: &String| argument.trim_start_matches("--peer=").parse::<Peer>().ok()?.host.parse().ok();
    arguments.iter().filter_map(host).collect()
}

/// Returns an address that the fault has affected, and that has given way to a new one. Clients of a Service with its own address stay
/// affected, and a peer that is only added or removed changes nothing.
fn find_replaced(before: &BTreeSet<Prefix>, now: &BTreeSet<Prefix>, figures: &FaultFigures) -> Option<Prefix> {
    let seen: Vec<String> = figures.peers.iter().map(|peer| split_peer(peer).0).collect();
    let has_seen_all = figures.packets.is_some() && seen.len() < MAX_REPORTED_PEERS;
    let was_affected = |peer: &&Prefix| !has_seen_all || seen.contains(&peer.address.to_string());
    now.difference(before).next()?;
    before.difference(now).find(was_affected).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_is_replaced_only_if_target_used_its_address() {
        let set = |text: &str| hosts(&text.split(' ').map(String::from).collect::<Vec<_>>());
        let before = set("shape --peer=10.96.0.5 --peer=10.1.0.7,8080 --except=10.1.0.9/32 --delay-ms=3");
        let seen = |peer: &str| FaultFigures { packets: Some(9), peers: vec![peer.into()], ..FaultFigures::default() };
        for (now, figures, expected) in [
            ("--peer=10.96.0.5 --peer=10.1.0.8", seen("10.1.0.7:8080"), true),
            ("--peer=10.96.0.5 --peer=10.1.0.8", seen("10.96.0.5:80"), false),
            ("--peer=10.96.0.5", seen("10.1.0.7:8080"), false),
            ("--peer=10.96.0.5 --peer=10.1.0.7 --peer=10.1.0.8", seen("10.1.0.7:8080"), false),
            ("cut --address 10.96.0.5 --address 10.1.0.8", FaultFigures::default(), true),
        ] {
            assert_eq!(find_replaced(&before, &set(now), &figures).is_some(), expected, "{now} {figures:?}");
        }
    }
}
