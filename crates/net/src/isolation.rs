//! Namespaces whose NetworkPolicies restrict egress. These policies don't apply to the operator's pod, so the operator keeps the requests of
//! such a namespace away from the internal addresses of others.

use std::{
    collections::{BTreeSet, HashMap},
    fmt::Debug,
    net::IpAddr,
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};

use ipnet::IpNet;
use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        core::v1::{Pod, Service},
        networking::v1::NetworkPolicy,
    },
};
use kube::{Api, Client, Resource, ResourceExt, api::ListParams};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use crate::cluster::{error::ApiFailure, pages::Pages};
use soak_api::names::label;

/// Networks that clusters usually have, and that the internet doesn't route.
static PRIVATE: LazyLock<[IpNet; 7]> = LazyLock::new(|| {
    ["10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16", "198.18.0.0/15", "240.0.0.0/4", "fc00::/7"]
        .map(|network| network.parse().expect("the networks are constant"))
});
/// Time for which the objects of a namespace allow an address.
const ALLOWING_TIME: Duration = Duration::from_secs(15);
/// Time for which they deny one. It can be that of a new pod.
const DENYING_TIME: Duration = Duration::from_millis(500);
/// Time after which a namespace is forgotten. Until then, its objects also serve while the API server is unreachable.
const KEPT_TIME: Duration = Duration::from_mins(10);
/// Maximum number of objects of one kind in a namespace.
const MAX_OBJECTS: usize = 5_000;

/// Decides which addresses the requests of each namespace may reach.
pub struct Isolation {
    client: Client,
    /// Services that each namespace may call, as `NAME.NAMESPACE`.
    shared_services: Vec<String>,
    known: Mutex<HashMap<String, (Instant, Arc<Egress>)>>,
}

/// Egress of a namespace.
#[derive(Debug, Default)]
struct Egress {
    /// Name of a policy that restricts it.
    policy: Option<String>,
    /// Addresses of the pods and Services of such a namespace.
    own: BTreeSet<IpAddr>,
}

impl Isolation {
    /// Creates the rules. `client` has the identity of the operator.
    pub fn new(client: Client, shared_services: Vec<String>) -> Self {
        Self { client, shared_services, known: Mutex::default() }
    }

    /// Returns the name of the policy because of which a namespace may not call a host with this address.
    pub(crate) async fn find_policy(
        &self,
        namespace: &str,
        host: &str,
        address: IpAddr,
    ) -> Result<Option<String>, ApiFailure> {
        if is_among(host, &self.shared_services) {
            return Ok(None);
        }
        let known = self.known.lock().get(namespace).cloned();
        if let Some((read_at, egress)) = &known {
            let policy = egress.find_policy(address);
            if read_at.elapsed() < if policy.is_some() { DENYING_TIME } else { ALLOWING_TIME } {
                return Ok(policy);
            }
        }
        match (Box::pin(self.read(namespace)).await, known) {
            (Ok(egress), _) => {
                let policy = egress.find_policy(address);
                let mut all = self.known.lock();
                all.retain(|_, (read_at, _)| read_at.elapsed() < KEPT_TIME);
                all.insert(namespace.to_owned(), (Instant::now(), Arc::new(egress)));
                Ok(policy)
            }
            (Err(failure), Some((read_at, egress)))
                if failure.class.is_transient() && read_at.elapsed() < KEPT_TIME =>
            {
                Ok(egress.find_policy(address))
            }
            (Err(failure), _) => Err(failure),
        }
    }

    async fn read(&self, namespace: &str) -> Result<Egress, ApiFailure> {
        let policies = self.list(namespace, |it: NetworkPolicy| restricts_egress(&it).then(|| it.name_any())).await?;
        let Some(policy) = policies.into_iter().next() else { return Ok(Egress::default()) };
        let addresses =
            [self.list(namespace, addresses_of_service).await?, self.list(namespace, addresses_of_pod).await?];
        Ok(Egress { policy: Some(policy), own: addresses.iter().flatten().filter_map(|it| it.parse().ok()).collect() })
    }

    async fn list<K, T>(&self, namespace: &str, extract: impl Fn(K) -> T) -> Result<Vec<String>, ApiFailure>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned,
        T: IntoIterator<Item = String>,
    {
        let api = Api::namespaced(self.client.clone(), namespace);
        let (mut pages, mut all) = (Pages::new(&api, ListParams::default(), MAX_OBJECTS), Vec::new());
        while let Some(page) = pages.next().await? {
            all.extend(page.into_iter().flat_map(&extract));
        }
        Ok(all)
    }
}

impl Debug for Isolation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Isolation").field("shared_services", &self.shared_services).finish_non_exhaustive()
    }
}

impl Egress {
    fn find_policy(&self, address: IpAddr) -> Option<String> {
        // Some clusters give public addresses to their pods or Services, so those near its own are internal too.
        let prefix = if address.is_ipv4() { 16 } else { 48 };
        let is_near = IpNet::new(address, prefix).is_ok_and(|near| self.own.iter().any(|own| near.contains(own)));
        let is_internal = is_near || PRIVATE.iter().any(|network| network.contains(&address));
        self.policy.clone().filter(|_| is_internal && !self.own.contains(&address))
    }
}

fn is_among(host: &str, services: &[String]) -> bool {
    let name = [".svc", ".svc.cluster.local", ".svc.cluster.local."].iter().find_map(|end| host.strip_suffix(end));
    services.iter().any(|service| service == name.unwrap_or(host))
}

/// Returns whether a policy limits where pods can connect. That of a fault says nothing about the tenant.
fn restricts_egress(policy: &NetworkPolicy) -> bool {
    let Some(spec) = &policy.spec else { return false };
    let allows_all = spec
        .egress
        .iter()
        .flatten()
        .any(|rule| rule.to.iter().all(Vec::is_empty) && rule.ports.iter().all(Vec::is_empty));
    spec.policy_types.iter().flatten().any(|it| it == "Egress")
        && !allows_all
        && !policy.labels().contains_key(label::INJECTION_UID)
}

/// Returns the addresses of a Service that leads to pods of its namespace.
fn addresses_of_service(service: Service) -> Vec<String> {
    let spec = service.spec.filter(|spec| spec.selector.as_ref().is_some_and(|selector| !selector.is_empty()));
    spec.and_then(|spec| spec.cluster_ips).unwrap_or_default()
}

/// Returns the addresses that belong to a pod. Those of a pod that has ended can be in use elsewhere.
fn addresses_of_pod(pod: Pod) -> Vec<String> {
    let uses_host_network = pod.spec.is_some_and(|spec| spec.host_network == Some(true));
    let status =
        pod.status.filter(|it| !uses_host_network && matches!(it.phase.as_deref(), Some("Pending" | "Running")));
    status.and_then(|status| status.pod_ips).into_iter().flatten().map(|it| it.ip).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn restricted_namespace_reaches_only_its_own_and_public_addresses() {
        let own = ["10.96.0.7", "34.118.224.9", "2001:db8:1::5"].map(|it| it.parse().unwrap()).into();
        let egress = Egress { policy: Some("deny".into()), own };
        for (address, is_allowed) in [
            ("10.96.0.7", true),
            ("34.118.224.9", true),
            ("203.0.113.1", true),
            ("2001:db8:2::1", true),
            ("10.96.0.8", false),
            ("172.20.0.1", false),
            ("34.118.230.1", false),
            ("2001:db8:1:7::1", false),
            ("fd00::1", false),
        ] {
            assert_eq!(egress.find_policy(address.parse().unwrap()).is_none(), is_allowed, "{address}");
            assert_eq!(Egress::default().find_policy(address.parse().unwrap()), None);
        }
    }

    #[test]
    fn only_policy_of_tenant_that_limits_egress_counts() {
        let restricts = |labels: Value, spec: Value| {
            restricts_egress(&from_value(json!({"metadata": {"labels": labels}, "spec": spec})).unwrap())
        };
        assert!(restricts(json!({}), json!({"policyTypes": ["Ingress", "Egress"]})));
        assert!(restricts(json!({}), json!({"policyTypes": ["Egress"], "egress": [{"ports": [{"port": 53}]}]})));
        assert!(!restricts(json!({}), json!({"policyTypes": ["Egress"], "egress": [{}]})));
        assert!(!restricts(json!({}), json!({"policyTypes": ["Ingress"]})));
        assert!(!restricts(json!({label::INJECTION_UID: "u"}), json!({"policyTypes": ["Egress"]})));
    }

    #[test]
    fn shared_service_is_known_by_each_of_its_names() {
        let shared = ["prometheus.monitoring".to_owned()];
        for end in ["", ".svc", ".svc.cluster.local"] {
            assert!(is_among(&format!("prometheus.monitoring{end}"), &shared));
        }
        assert!(!is_among("prometheus.monitoring.svc.example.com", &shared));
        assert!(!is_among("grafana.monitoring.svc", &shared));
    }
}
