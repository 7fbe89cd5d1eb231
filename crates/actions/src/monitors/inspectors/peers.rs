//! Names the peers of sockets after their Services, if the run may read those.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use k8s_openapi::api::core::v1::Service;
use kube::{
    Api, Client, ResourceExt,
    api::{DynamicObject, ListParams},
};

use super::lines::Received;
use soak_net::cluster::error::ApiFailure;

/// Maximum number of addresses that a monitor looks up.
const MAX_ADDRESSES: usize = 64;
/// Maximum number of Services in a response.
const MAX_SERVICES: u32 = 250;

/// Names of the addresses that were looked up. `None` stands for an address without a known Service.
#[derive(Default)]
pub(super) struct Peers(BTreeMap<IpAddr, Option<String>>);

impl Peers {
    /// Returns an address in the log of an inspector that must be looked up.
    pub(super) fn find_unknown(&self, received: &Received) -> Option<IpAddr> {
        if self.0.len() >= MAX_ADDRESSES {
            return None;
        }
        addresses_in(received).find(|address| !address.is_loopback() && !self.0.contains_key(address))
    }

    /// Finds the Service that has an address, or that selects the pod with it. `pods` are all pods of the namespace.
    pub(super) async fn look_up(
        &mut self,
        address: IpAddr,
        client: Client,
        namespace: &str,
        pods: &[Arc<DynamicObject>],
    ) {
        match find_name(&address.to_string(), client, namespace, pods).await {
            Err(failure) if failure.class.is_transient() => {}
            name => _ = self.0.insert(address, name.unwrap_or(None)),
        }
    }

    /// Returns the names of the Services that were found.
    pub(super) fn services(&self) -> Vec<String> {
        self.0.values().flatten().cloned().collect()
    }

    /// Replaces the known addresses in the names of sites.
    pub(super) fn rename(&self, received: &mut Received) {
        let name_of = |address: IpAddr| self.0.get(&address)?.as_ref();
        if !addresses_in(received).any(|address| name_of(address).is_some()) {
            return;
        }
        let rename = |site: &mut String, peer: &mut Option<IpAddr>| {
            if let Some(name) = peer.and_then(name_of)
                && let Some(address) = peer.take()
            {
                *site = site.replace(&host(address), name);
            }
        };
        for site in Arc::make_mut(&mut received.inspection).all_series.iter_mut().flat_map(|it| &mut it.sites) {
            rename(&mut site.name, &mut site.peer);
        }
        let readings = Arc::make_mut(&mut received.readings);
        readings.name_servers(name_of);
        readings.change_peers(|change| rename(&mut change.site, &mut change.peer));
        for group in readings.waits.iter_mut().flat_map(|waits| &mut waits.connections) {
            rename(&mut group.name, &mut group.peer);
        }
    }
}

fn addresses_in(Received { inspection, readings, .. }: &Received) -> impl Iterator<Item = IpAddr> {
    let of_sites = inspection.all_series.iter().flat_map(|it| &it.sites).filter_map(|site| site.peer);
    let of_changes = readings.all().flat_map(|it| &it.changes).filter_map(|change| change.peer);
    let of_waits = readings.waits.iter().flat_map(|it| &it.connections).filter_map(|group| group.peer);
    let servers = readings.calls().rev().flat_map(|it| &it.servers).filter(|server| server.service.is_none());
    of_sites.chain(of_waits).chain(of_changes).chain(servers.map(|server| server.address.ip()))
}

async fn find_name(
    address: &str,
    client: Client,
    namespace: &str,
    pods: &[Arc<DynamicObject>],
) -> Result<Option<String>, ApiFailure> {
    let pod = pods.iter().find(|pod| pod.data["status"]["podIP"] == address);
    let is_peer = |service: &&Service| {
        let selector = service.spec.as_ref().and_then(|spec| spec.selector.as_ref()).filter(|it| !it.is_empty());
        let selects_pod = selector
            .zip(pod)
            .is_some_and(|(selector, pod)| selector.iter().all(|(key, value)| pod.labels().get(key) == Some(value)));
        selects_pod || addresses(service).any(|it| it == address)
    };
    if let Some(service) = list(client.clone(), namespace).await?.iter().find(is_peer) {
        return Ok(Some(service.name_any()));
    }
    let params = ListParams::default().fields(&format!("spec.clusterIP={address}")).limit(1);
    let others = Api::<Service>::all(client).list(&params).await?;
    Ok(others.items.first().map(|it| format!("{}.{}", it.name_any(), it.namespace().unwrap_or_default())))
}

async fn list(client: Client, namespace: &str) -> Result<Vec<Service>, ApiFailure> {
    Ok(Api::namespaced(client, namespace).list(&ListParams::default().limit(MAX_SERVICES)).await?.items)
}

fn addresses(service: &Service) -> impl Iterator<Item = &String> {
    service.spec.iter().flat_map(|spec| spec.cluster_ips.iter().flatten())
}

/// Returns an address as it stands before a port.
fn host(address: IpAddr) -> String {
    if address.is_ipv6() { format!("[{address}]") } else { address.to_string() }
}

/// Adds a copy with the address for each item of `ignore` that names a Service and a port, because an inspector knows only addresses.
pub(super) async fn add_addresses(ignore: &mut Vec<String>, client: Client, namespace: &str) {
    if !ignore.iter().any(|item| item.contains(':')) {
        return;
    }
    let mut copies = Vec::new();
    for service in list(client, namespace).await.unwrap_or_default() {
        for address in addresses(&service).filter_map(|it| it.parse().ok()) {
            copies.extend(ignore.iter().filter_map(|item| {
                let (before, port) = item.split_once(':')?;
                let start = before.strip_suffix(&service.name_any())?;
                (start.is_empty() || start.ends_with(' ')).then(|| format!("{start}{}:{port}", host(address)))
            }));
        }
    }
    ignore.extend(copies);
}
