//! `network`: cuts, breaks or impairs the connections of pods to their peers.
//!
//! This folder may use the mechanisms of faults.

mod infrastructure;
mod neighbors;
mod outcome;
mod service;

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{
    Resource, ResourceExt,
    api::{DynamicObject, ListParams},
};
use serde_json::{Value, json};

use crate::faults::{
    FaultContext, FaultKind, InjectionError,
    mechanisms::{helper, network_container, network_policy},
    object_client, parse_selector,
    selection::{addresses, parse_ranges},
};
use neighbors::Neighbors;
use service::behind_service;
use soak_api::{
    Reason,
    spec::fault::{ConnectionFault, NetworkFault, PartitionMode},
    status::injection::JournalEntry,
};
use soak_helper::Peer;
use soak_net::cluster::{error::ApiFailure, kinds::uid, object::is_path_segment, pages::Pages};
use soak_plan::injection::NetworkMechanism;

pub(crate) use outcome::explain_figures;

/// Maximum number of pods that match the peer selector.
const MAX_PEERS: usize = 1_000;

/// Returns a running pod with only its name, UID and addresses, because there can be many peers. Returns `None` for other pods. It also
/// ignores pods with invalid names, because the API server of a tenant can return names of any length.
fn trim_pod(pod: DynamicObject) -> Option<DynamicObject> {
    let has_terminated = matches!(pod.data["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
    let addresses: Vec<Value> = addresses(&pod).into_iter().map(|ip| json!({"ip": ip})).collect();
    let ObjectMeta { name, uid, .. } = pod.metadata;
    let has_valid_names = [&name, &uid].into_iter().all(|name| name.as_deref().is_some_and(is_path_segment));
    let metadata = ObjectMeta { name, uid, ..ObjectMeta::default() };
    (!has_terminated && !addresses.is_empty() && has_valid_names).then(|| DynamicObject {
        types: None,
        metadata,
        data: json!({"status": {"podIPs": addresses}}),
    })
}

/// Returns the running pods that the peer selector matches. The targets are spared, unless there are no other peers.
async fn select_peers(
    ctx: &FaultContext<'_>,
    fault: &NetworkFault,
    targets: &[DynamicObject],
) -> Result<Vec<DynamicObject>, InjectionError> {
    let (Some(selector), Some(first)) = (&fault.peer_selector, targets.first()) else { return Ok(Vec::new()) };
    let selector = parse_selector("spec.network.peerSelector", selector)?;
    let target = object_client(ctx, first).await?;
    let api = target.api();
    let mut pages = Pages::new(&api, ListParams::default().labels_from(&selector), MAX_PEERS);
    let mut pods = Vec::new();
    while let Some(page) = pages.next().await.map_err(ApiFailure::from)? {
        pods.extend(page.into_iter().filter_map(trim_pod));
    }
    let is_target = |pod: &DynamicObject| targets.iter().any(|target| uid(target) == uid(pod));
    let matches_only_targets = !pods.is_empty() && pods.iter().all(is_target);
    if !matches_only_targets || targets.len() == 1 || fault.mode == PartitionMode::NetworkPolicy {
        pods.retain(|pod| !is_target(pod));
    }
    if let Some(count) = fault.peer_count {
        let names = pods.iter().filter_map(|pod| pod.meta().name.clone()).collect();
        let selected = soak_plan::injection::choose(ctx.seed, names, usize::try_from(count).unwrap_or(usize::MAX));
        pods.retain(|pod| selected.contains(&pod.name_any()));
    }
    if pods.is_empty() {
        let except = if matches_only_targets { ", except the targets" } else { "" };
        return Err(InjectionError::Temporary {
            reason: Reason::NoMatchingTarget,
            message: format!(
                "no running pod in namespace {} matches the peer selector `{selector}`{except}",
                target.namespace
            ),
        });
    }
    Ok(pods)
}

/// Returns the command-line arguments of the helper or the ephemeral container, without the name of the action that has a queue.
async fn arguments(
    ctx: &FaultContext<'_>,
    fault: &NetworkFault,
    targets: &[DynamicObject],
    peers: &[DynamicObject],
) -> Result<Vec<String>, InjectionError> {
    if NetworkMechanism::of(fault) == NetworkMechanism::Routes {
        return helper_arguments(fault, peers);
    }
    let Some(first) = targets.first() else { return Ok(Vec::new()) };
    let target = object_client(ctx, first).await?;
    let others = match &fault.peer_service {
        Some(service) => behind_service(ctx, service, &target.namespace, &fault.ports).await?,
        None => Vec::new(),
    };
    let mut arguments = queue_arguments(fault, peers, others)?;
    if fault.outgoing {
        let neighbors = Neighbors::read(&target.client, &target.namespace).await?;
        let own: BTreeSet<&String> = targets.iter().flat_map(|target| neighbors.own_addresses(target)).collect();
        arguments.push("--outgoing".into());
        arguments.extend(own.into_iter().map(|address| format!("--except={address}")));
        let servers = infrastructure::find(ctx.cluster, targets).await?;
        arguments.extend(servers.iter().map(|server| format!("--except-server={server}")));
    }
    Ok(arguments)
}

/// Returns the command-line arguments for a helper that adds routes.
fn helper_arguments(fault: &NetworkFault, peers: &[DynamicObject]) -> Result<Vec<String>, InjectionError> {
    let mut arguments = vec!["cut".to_owned()];
    if fault.isolates() {
        arguments.push("--all".into());
        for range in parse_ranges("spec.network.except", &fault.except)? {
            arguments.extend(["--except".into(), range]);
        }
        return Ok(arguments);
    }
    let named = parse_ranges("spec.network.addresses", &fault.addresses)?;
    let all: BTreeSet<String> = peers.iter().flat_map(addresses).chain(named).collect();
    arguments.extend(all.into_iter().flat_map(|address| ["--address".to_owned(), address]));
    Ok(arguments)
}

/// Returns the command-line arguments for a helper that queues packets. `others` are the peers behind a Service.
fn queue_arguments(
    fault: &NetworkFault,
    pods: &[DynamicObject],
    others: Vec<Peer>,
) -> Result<Vec<String>, InjectionError> {
    let everything = ["0.0.0.0/0", "::/0"].map(String::from).into_iter().filter(|_| fault.isolates());
    let named = parse_ranges("spec.network.addresses", &fault.addresses)?.into_iter().chain(fault.peer_hosts.clone());
    let hosts = pods.iter().flat_map(addresses).chain(named).chain(everything);
    let peers: BTreeSet<Peer> = hosts.map(|host| Peer { host, ports: fault.ports.clone() }).chain(others).collect();
    let mut arguments: Vec<String> = peers.iter().map(|peer| format!("--peer={peer}")).collect();
    arguments
        .extend(parse_ranges("spec.network.except", &fault.except)?.iter().map(|range| format!("--except={range}")));
    let milliseconds =
        |name: &str, time: Option<soak_api::Duration>| Some(format!("--{name}-ms={}", time?.as_std().as_millis()));
    let impairments = [
        milliseconds("idle", fault.idle_for),
        milliseconds("delay", fault.delay),
        milliseconds("jitter", fault.jitter),
        fault.loss_share().map(|share| format!("--loss={share}")),
        fault.bits_per_second().map(|rate| format!("--bits-per-second={rate}")),
    ];
    match fault.connections {
        Some(ConnectionFault::Reset) => arguments.push("--break=reset".into()),
        Some(ConnectionFault::Dead) => arguments.push("--break=dead".into()),
        None if fault.impairment_field().is_some() => {}
        None | Some(ConnectionFault::Stall) => arguments.extend(["--loss=1", "--both-directions"].map(String::from)),
    }
    arguments.extend(fault.count_traffic.then(|| "--count-traffic".into()));
    arguments.extend(impairments.into_iter().flatten());
    Ok(arguments)
}

impl FaultKind for NetworkFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        let peers = select_peers(ctx, self, targets).await?;
        let arguments = arguments(ctx, self, targets, &peers);
        match NetworkMechanism::of(self) {
            NetworkMechanism::NetworkPolicy => network_policy::entries(ctx, self, targets, &peers).await,
            NetworkMechanism::Routes => helper::network_entries(ctx, targets, &arguments.await?).await,
            NetworkMechanism::Queue => {
                helper::network_entries(ctx, targets, &[vec!["shape".into()], arguments.await?].concat()).await
            }
            NetworkMechanism::QueueInPod => network_container::entries(ctx, targets, &arguments.await?).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::faults::tests::with_fault;

    fn pod(name: &str, status: &Value) -> DynamicObject {
        serde_json::from_value(json!({"metadata": {"name": name}, "status": status})).unwrap()
    }

    #[test]
    fn partition_lists_each_peer_address_once() {
        let peers = [
            pod("a", &json!({"podIP": "10.0.0.7", "podIPs": [{"ip": "10.0.0.7"}, {"ip": "fd00::7"}]})),
            pod("b", &json!({"podIP": "10.0.0.8"})),
            pod("c", &json!({})),
        ];
        let fault = NetworkFault {
            peer_selector: Some(soak_api::spec::selector::LabelSelector::default()),
            addresses: vec!["10.1.2.3/16".into()],
            ..NetworkFault::default()
        };
        let arguments = helper_arguments(&fault, &peers).unwrap().join(" ");
        assert_eq!(arguments, "cut --address 10.0.0.7 --address 10.0.0.8 --address 10.1.0.0/16 --address fd00::7");
    }

    #[tokio::test]
    async fn targets_are_peers_only_if_no_other_pod_matches() {
        let member = |name: &str| json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "uid": name}, "status": {"podIP": "10.0.0.1"}});
        let network = json!({"peerSelector": {"matchLabels": {"app": "db"}}, "delay": "1s"});
        let fault: NetworkFault = serde_json::from_value(network.clone()).unwrap();
        for (targets, expected) in [(&["a", "b"][..], &["c"][..]), (&["a", "b", "c"], &["a", "b", "c"])] {
            let targets: Vec<DynamicObject> =
                targets.iter().map(|it| serde_json::from_value(member(it)).unwrap()).collect();
            let spec = json!({"target": {"name": "a"}, "network": network});
            let list = json!({"metadata": {}, "items": (["a", "b", "c"].map(member))});
            let peers =
                with_fault(spec, move |_| list.clone(), async |ctx| select_peers(ctx, &fault, &targets).await).await;
            assert_eq!(peers.unwrap().iter().map(ResourceExt::name_any).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn invalid_peer_is_ignored() {
        let long = "a".repeat(1 << 20);
        let mut peer = pod("a", &json!({"podIP": "10.0.0.7", "message": long, "podIPs": vec![json!({"ip": long}); 9]}));
        peer.metadata.uid = Some("u".into());
        assert_eq!(trim_pod(peer.clone()).unwrap().data, json!({"status": {"podIPs": [{"ip": "10.0.0.7"}]}}));
        peer.metadata.name = Some(long);
        assert!(trim_pod(peer).is_none());
    }

    #[test]
    fn partition_without_peers_blocks_all_addresses_except_exceptions() {
        let fault = NetworkFault { except: vec!["10.88.0.1".into()], ..NetworkFault::default() };
        assert_eq!(helper_arguments(&fault, &[]).unwrap(), ["cut", "--all", "--except", "10.88.0.1/32"]);
    }

    #[test]
    fn invalid_address_error_names_field_and_value() {
        let fault = NetworkFault { addresses: vec!["db.local".into()], ..NetworkFault::default() };
        let Err(InjectionError::Permanent { message, .. }) = helper_arguments(&fault, &[]) else {
            panic!("not rejected")
        };
        assert!(message.contains("spec.network.addresses") && message.contains("db.local"), "{message}");
    }
}
