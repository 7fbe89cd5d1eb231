//! Servers that pods call, but that are no dependencies: the Kubernetes API, and the control plane of a service mesh.

use std::collections::BTreeSet;

use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::{Api, api::DynamicObject};

use crate::ephemeral;
use soak_api::mesh;
use soak_helper::Peer;
use soak_net::cluster::{Cluster, error::ApiFailure};

/// Maximum number of addresses of the API.
const MAX_ADDRESSES: usize = 32;

/// Returns the addresses and ports that a fault of all outgoing connections must not affect.
pub(super) async fn find(cluster: &Cluster, targets: &[DynamicObject]) -> Result<BTreeSet<Peer>, ApiFailure> {
    // With load balancing in the sockets, as Cilium has it, no connection has the address of the API's Service.
    let slices: Api<EndpointSlice> = Api::namespaced(cluster.clients.operator().clone(), "default");
    let mut all = match slices.get("kubernetes").await.map_err(ApiFailure::from) {
        Ok(slice) => api_servers(slice),
        Err(failure) if failure.class.is_transient() => return Err(failure),
        // The kubeconfig of another cluster may lack the permission.
        Err(_) => BTreeSet::new(),
    };
    for ports in targets.iter().map(|pod| mesh::control_ports(&ephemeral::parse(pod))).filter(|it| !it.is_empty()) {
        all.extend(["0.0.0.0/0", "::/0"].map(|host| Peer { host: host.into(), ports: ports.into() }));
    }
    Ok(all)
}

fn api_servers(slice: EndpointSlice) -> BTreeSet<Peer> {
    let ports: Vec<u16> = slice.ports.into_iter().flatten().filter_map(|it| it.port?.try_into().ok()).collect();
    let addresses = slice.endpoints.into_iter().flatten().flat_map(|endpoint| endpoint.addresses);
    let addresses = addresses.filter(|host| host.parse::<std::net::IpAddr>().is_ok());
    addresses.take(MAX_ADDRESSES).map(|host| Peer { host, ports: ports.clone() }).collect()
}
