//! Addresses and ports of the Service that is the peer of a `network` fault.

use std::collections::BTreeSet;

use k8s_openapi::api::{
    core::v1::{Pod, Service},
    discovery::v1::EndpointSlice,
};
use kube::{
    Api,
    api::{ApiResource, DynamicObject, ListParams},
    core::Selector,
};

use crate::faults::{FaultContext, InjectionError, selection::addresses};
use soak_api::{Reason, spec::fault::PeerService};
use soak_helper::Peer;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    object::is_path_segment,
    pages::Pages,
};

/// Maximum number of slices of a Service. Each one has about 100 pods.
const MAX_SLICES: usize = 20;
const MAX_PODS: usize = 100 * MAX_SLICES;

/// Returns the peers that a Service stands for. Responses come from its own address, or from its pods if it is headless, or if the network
/// plugin replaces its address in the socket.
pub(super) async fn behind_service(
    ctx: &FaultContext<'_>,
    peer: &PeerService,
    target_namespace: &str,
    ports: &[u16],
) -> Result<Vec<Peer>, InjectionError> {
    let (name, namespace) = (&peer.name, peer.namespace.as_deref().unwrap_or(target_namespace));
    let invalid = |problem: String| InjectionError::permanent(Reason::InvalidSpec, format!("spec.network.{problem}"));
    if !is_path_segment(name) || !is_path_segment(namespace) || name.contains([',', '=', '!']) {
        return Err(invalid("peerService: must have the name and the namespace of a Service".into()));
    }
    let service = Api::<Service>::namespaced(ctx.client()?, namespace).get_opt(name).await.map_err(ApiFailure::from)?;
    let service = service.ok_or_else(|| InjectionError::Temporary {
        reason: Reason::NoMatchingTarget,
        message: format!("the Service {namespace}/{name} in network.peerService does not exist"),
    })?;
    let api: Api<EndpointSlice> = Api::namespaced(ctx.client()?, namespace);
    let mut pages =
        Pages::new(&api, ListParams::default().labels(&format!("kubernetes.io/service-name={name}")), MAX_SLICES);
    let mut slices = Vec::new();
    while let Some(page) = pages.next().await.map_err(ApiFailure::from)? {
        slices.extend(page);
    }
    let selector = service.spec.as_ref().and_then(|spec| spec.selector.clone()).filter(|it| !it.is_empty());
    let unshared = match selector {
        Some(selector) if ports.is_empty() => {
            unshared_addresses(ctx, namespace, &selector.into_iter().collect()).await?
        }
        _ => BTreeSet::new(),
    };
    collect(service, &slices, ports, &unshared).map_err(invalid)
}

/// Returns the addresses of the pods that are known to have their own networks. Other addresses can be those of nodes.
async fn unshared_addresses(
    ctx: &FaultContext<'_>,
    namespace: &str,
    selector: &Selector,
) -> Result<BTreeSet<String>, ApiFailure> {
    let api: Api<DynamicObject> = Api::namespaced_with(ctx.client()?, namespace, &ApiResource::erase::<Pod>(&()));
    let mut pages = Pages::new(&api, ListParams::default().labels_from(selector), MAX_PODS);
    let mut found = BTreeSet::new();
    loop {
        match pages.next().await.map_err(ApiFailure::from) {
            Ok(Some(page)) => {
                found.extend(page.iter().filter(|pod| pod.data["spec"]["hostNetwork"] != true).flat_map(addresses));
            }
            Ok(None) | Err(ApiFailure { class: Class::Forbidden, .. }) => return Ok(found),
            Err(failure) => return Err(failure),
        }
    }
}

/// Returns the peers. Those with an `unshared` address count with all ports.
fn collect(
    service: Service,
    slices: &[EndpointSlice],
    ports: &[u16],
    unshared: &BTreeSet<String>,
) -> Result<Vec<Peer>, String> {
    let spec = service.spec.unwrap_or_default();
    if let Some(host) = spec.external_name.filter(|_| spec.type_.as_deref() == Some("ExternalName")) {
        return Ok(vec![Peer { host, ports: ports.into() }]);
    }
    let all = spec.ports.unwrap_or_default();
    if let Some(port) = ports.iter().find(|port| !all.is_empty() && all.iter().all(|it| it.port != i32::from(**port))) {
        let known: Vec<String> = all.iter().map(|it| it.port.to_string()).collect();
        return Err(format!("ports: the Service has no port {port} (available: {})", known.join(", ")));
    }
    let selected: Vec<_> =
        all.iter().filter(|it| ports.is_empty() || ports.iter().any(|port| i32::from(*port) == it.port)).collect();
    let is_address = |host: &&String| host.parse::<std::net::IpAddr>().is_ok();
    let addresses = spec.cluster_ips.iter().flatten().filter(is_address);
    let mut peers: Vec<Peer> = addresses.map(|host| Peer { host: host.clone(), ports: ports.into() }).collect();
    for slice in slices {
        // A pod can have other ports than its Service, and share its address with a node.
        let is_selected = |name: Option<&str>| {
            selected.iter().any(|it| it.name.as_deref().unwrap_or_default() == name.unwrap_or_default())
        };
        let own = slice
            .ports
            .iter()
            .flatten()
            .filter(|it| is_selected(it.name.as_deref()))
            .filter_map(|it| u16::try_from(it.port?).ok());
        let own: Vec<u16> = if all.is_empty() { ports.into() } else { own.take(16).collect() };
        let hosts = slice.endpoints.iter().flatten().flat_map(|endpoint| &endpoint.addresses).filter(is_address);
        for host in hosts {
            if unshared.contains(host) {
                peers.push(Peer { host: host.clone(), ports: Vec::new() });
            } else if all.is_empty() || !own.is_empty() {
                peers.push(Peer { host: host.clone(), ports: own.clone() });
            }
        }
    }
    if peers.is_empty() { Err("peerService: the Service has neither an address nor a pod".into()) } else { Ok(peers) }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn peers(spec: &Value, ports: &[u16]) -> Result<String, String> {
        peers_with(spec, ports, &BTreeSet::new())
    }

    fn peers_with(spec: &Value, ports: &[u16], unshared: &BTreeSet<String>) -> Result<String, String> {
        let slice = json!({
            "metadata": {}, "addressType": "IPv4", "endpoints": [{"addresses": ["10.1.0.7"]}],
            "ports": [{"name": "http", "port": 8080}, {"name": "metrics", "port": 9090}],
        });
        let service = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        let peers = collect(service, &[serde_json::from_value(slice).unwrap()], ports, unshared)?;
        Ok(peers.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn service_stands_for_its_address_and_for_ports_of_its_pods() {
        let ports = json!([{"name": "http", "port": 80}, {"name": "metrics", "port": 9090}]);
        let service = json!({"clusterIPs": ["10.96.0.5"], "ports": ports});
        assert_eq!(peers_with(&service, &[], &["10.1.0.7".into()].into()).unwrap(), "10.96.0.5 10.1.0.7");
        assert_eq!(peers(&service, &[]).unwrap(), "10.96.0.5 10.1.0.7,8080,9090");
        assert_eq!(peers(&service, &[80]).unwrap(), "10.96.0.5,80 10.1.0.7,8080");
        assert!(peers(&service, &[8080]).unwrap_err().ends_with("(available: 80, 9090)"));
        assert_eq!(peers(&json!({"clusterIPs": ["None"], "ports": ports}), &[80]).unwrap(), "10.1.0.7,8080");
        assert_eq!(
            peers(&json!({"type": "ExternalName", "externalName": "db.example.com"}), &[5432]).unwrap(),
            "db.example.com,5432"
        );
    }
}
