//! Pods and Services in the namespace of a target. They give names to its peers, and show which ones belong to its own workload.

use std::{collections::BTreeMap, net::SocketAddr};

use k8s_openapi::{
    api::core::v1::{Pod, Service},
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams},
};

use crate::faults::selection::addresses;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    object::is_path_segment,
    pages::Pages,
};

/// Maximum numbers of objects that are read.
const MAX_PODS: usize = 5_000;
const MAX_SERVICES: usize = 1_000;

#[derive(Default)]
pub(super) struct Neighbors {
    services: Vec<NeighborService>,
    pods: Vec<NeighborPod>,
}

struct NeighborService {
    name: String,
    addresses: Vec<String>,
    selector: BTreeMap<String, String>,
}

struct NeighborPod {
    name: String,
    addresses: Vec<String>,
    workload: Option<String>,
    /// Indexes of the Services that select the pod.
    services: Vec<usize>,
}

/// Returns a name that all pods of a workload share, also during a rollout.
fn workload(pod: &ObjectMeta) -> Option<String> {
    let owner = pod.owner_references.iter().flatten().find(|it| it.controller == Some(true))?;
    let hash = pod.labels.iter().flatten().find(|(key, _)| key.ends_with("pod-template-hash")).map(|(_, hash)| hash);
    let name = hash.and_then(|hash| owner.name.strip_suffix(hash.as_str())).unwrap_or(&owner.name);
    is_path_segment(name).then(|| format!("{}/{name}", soak_api::text::head(&owner.kind, 63)))
}

impl Neighbors {
    /// Reads a namespace. Without the permission to list Services, the result has no Services.
    pub(super) async fn read(client: &Client, namespace: &str) -> Result<Self, ApiFailure> {
        let mut this = Self::default();
        match this.read_services(client, namespace).await {
            Err(failure) if failure.class != Class::Forbidden => return Err(failure),
            _ => {}
        }
        let api = Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<Pod>(&()));
        let mut pages = Pages::new(&api, ListParams::default(), MAX_PODS);
        while let Some(page) = pages.next().await? {
            for pod in &page {
                this.add_pod(pod);
            }
        }
        Ok(this)
    }

    async fn read_services(&mut self, client: &Client, namespace: &str) -> Result<(), ApiFailure> {
        let api = Api::<Service>::namespaced(client.clone(), namespace);
        let mut pages = Pages::new(&api, ListParams::default(), MAX_SERVICES);
        while let Some(page) = pages.next().await? {
            for service in page {
                self.add_service(service);
            }
        }
        Ok(())
    }

    fn add_service(&mut self, service: Service) {
        let (name, spec) = (service.name_any(), service.spec.unwrap_or_default());
        let addresses = spec.cluster_ips.into_iter().flatten().filter(|it| it.parse::<std::net::IpAddr>().is_ok());
        if is_path_segment(&name) {
            let selector = spec.selector.unwrap_or_default();
            self.services.push(NeighborService { name, addresses: addresses.take(2).collect(), selector });
        }
    }

    fn add_pod(&mut self, pod: &DynamicObject) {
        // Other pods can have the addresses of these pods.
        let has_ended = matches!(pod.data["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
        if has_ended || pod.data["spec"]["hostNetwork"] == true || !is_path_segment(&pod.name_any()) {
            return;
        }
        let selects = |index: &usize| {
            let selector = &self.services[*index].selector;
            !selector.is_empty() && selector.iter().all(|(key, value)| pod.labels().get(key) == Some(value))
        };
        let services = (0..self.services.len()).filter(selects).collect();
        self.pods.push(NeighborPod {
            name: pod.name_any(),
            addresses: addresses(pod),
            workload: workload(&pod.metadata),
            services,
        });
    }

    /// Returns the addresses of the pods of a target's workload, and of the Services that select only such pods.
    pub(super) fn own_addresses(&self, target: &DynamicObject) -> impl Iterator<Item = &String> {
        let (name, workload) = (target.name_any(), workload(&target.metadata));
        let (own, others): (Vec<_>, Vec<_>) =
            self.pods.iter().partition(|pod| pod.name == name || workload.is_some() && pod.workload == workload);
        let selects = |pods: &[&NeighborPod], index: usize| pods.iter().any(|pod| pod.services.contains(&index));
        let is_own = |index: &usize| selects(&own, *index) && !selects(&others, *index);
        let services: Vec<usize> = (0..self.services.len()).filter(is_own).collect();
        let services = services.into_iter().flat_map(|index| &self.services[index].addresses);
        own.into_iter().flat_map(|pod| &pod.addresses).chain(services)
    }

    /// Returns whether a peer has the address of a pod.
    pub(super) fn is_pod(&self, peer: &str) -> bool {
        let (address, _) = split_peer(peer);
        self.pods.iter().any(|pod| pod.addresses.contains(&address))
    }

    /// Replaces the address of a peer with the name of its Service, or else with that of its pod.
    pub(super) fn name(&self, peer: &str) -> Option<String> {
        let (address, port) = split_peer(peer);
        let service = self.services.iter().find(|it| it.addresses.contains(&address));
        let name = if let Some(service) = service {
            &service.name
        } else {
            let pod = self.pods.iter().find(|it| it.addresses.contains(&address))?;
            pod.services.first().map_or(&pod.name, |index| &self.services[*index].name)
        };
        Some(format!("{name}{port}"))
    }
}

/// Returns the address of a peer that a helper has reported, and its port with the colon if it has one.
pub(super) fn split_peer(peer: &str) -> (String, String) {
    match peer.parse::<SocketAddr>() {
        Ok(peer) => (peer.ip().to_string(), format!(":{}", peer.port())),
        Err(_) => (peer.to_owned(), String::new()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(app: &str, hash: &str, address: &str) -> DynamicObject {
        let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": format!("{app}-{hash}"), "uid": "u", "controller": true});
        let labels = json!({"app": app, "team": "a", "pod-template-hash": hash});
        let metadata = json!({"name": format!("{app}-{hash}-x"), "labels": labels, "ownerReferences": [owner]});
        serde_json::from_value(json!({"metadata": metadata, "status": {"podIP": address}})).unwrap()
    }

    #[test]
    fn own_workload_includes_other_versions_and_its_services() {
        let mut neighbors = Neighbors::default();
        for (name, address, selector) in [
            ("shop", "10.96.0.1", json!({"app": "shop"})),
            ("db", "fd00::2", json!({"app": "db"})),
            ("team", "10.96.0.3", json!({"team": "a"})),
        ] {
            let service = json!({"metadata": {"name": name}, "spec": {"clusterIPs": [address], "selector": selector}});
            neighbors.add_service(serde_json::from_value(service).unwrap());
        }
        let target = pod("shop", "old", "10.1.0.1");
        for pod in [target.clone(), pod("shop", "new", "10.1.0.2"), pod("db", "old", "10.1.0.3")] {
            neighbors.add_pod(&pod);
        }
        assert_eq!(neighbors.own_addresses(&target).collect::<Vec<_>>(), ["10.1.0.1", "10.1.0.2", "10.96.0.1"]);
        let names = ["[fd00::2]:5432", "10.1.0.3", "10.9.9.9:80"].map(|peer| neighbors.name(peer));
        assert_eq!(names, [Some("db:5432".into()), Some("db".into()), None]);
    }
}
