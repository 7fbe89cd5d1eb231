//! Resource usage of pods, from `metrics.k8s.io`. If the cluster doesn't serve this API, the kubelets are asked through the API server.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use chrono::{DateTime, Utc};
use futures::{FutureExt, StreamExt, future::BoxFuture, stream};
use http::Request;
use kube::{
    Client, ResourceExt,
    api::{DynamicObject, GroupVersionKind, ListParams},
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::pods;
use soak_api::spec::selector::Selector;
use soak_expr::parse_quantity;
use soak_limits::fair::{self, NAMESPACE};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::{KindCache, group_version_kind, uid},
    object::is_path_segment,
    pod_summary::convert_time,
};
use soak_plan::monitor::Subject;

/// Maximum number of kubelets that one monitor asks at the same time.
const CONCURRENCY: usize = 4;
/// Annotation of static pods. Its value is their UID for the kubelet.
const MIRROR_ANNOTATION: &str = "kubernetes.io/config.mirror";

fn metrics_kind() -> GroupVersionKind {
    group_version_kind("metrics.k8s.io/v1beta1", "PodMetrics")
}

/// Resource usage of a pod at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Usage {
    /// Processors.
    cpu: Option<f64>,
    /// Memory in bytes that the kernel can't reclaim.
    memory: Option<f64>,
    /// Ephemeral storage in bytes.
    disk: Option<f64>,
}

/// Returns the resource usage of `pods`, which are in `namespace` and match the selector, by UID.
///
/// # Errors
///
/// Returns an error if no source responds. If only some of the kubelets respond, the pods on the other nodes are missing.
pub(super) async fn fetch(
    client: &Client,
    kinds: &KindCache,
    (namespace, selector): (&str, &Selector),
    pods: &[Arc<DynamicObject>],
) -> Result<HashMap<String, Usage>, String> {
    match kinds.get(client, &metrics_kind()).await {
        Ok(kind) => {
            let selected = ListParams::default().labels_from(selector);
            let list = kind.api(client.clone(), namespace).list(&selected).await.map_err(ApiFailure::from);
            let list = list.map_err(|failure| {
                if failure.is_not_found() {
                    kinds.remove(&metrics_kind());
                }
                format!("failed to read metrics.k8s.io: {failure}")
            })?;
            Ok(from_metrics(&list.items, pods))
        }
        Err(failure) if failure.is_not_found() => ask_kubelets(client, pods).await,
        Err(failure) => Err(format!("failed to find out whether the cluster serves metrics.k8s.io: {failure}")),
    }
}

/// Returns the usage in objects of the kind `PodMetrics`.
fn from_metrics(metrics: &[DynamicObject], pods: &[Arc<DynamicObject>]) -> HashMap<String, Usage> {
    let by_name: HashMap<&str, &DynamicObject> =
        metrics.iter().filter_map(|it| Some((it.metadata.name.as_deref()?, it))).collect();
    let usage = |pod: &Arc<DynamicObject>| {
        let metrics = by_name.get(pod.metadata.name.as_deref()?)?;
        // The metrics of a replaced pod can remain for a minute.
        let measured_at: DateTime<Utc> = metrics.data["timestamp"].as_str()?.parse().ok()?;
        let created_at = pod.metadata.creation_timestamp.as_ref().and_then(convert_time);
        if created_at.is_some_and(|created_at| measured_at < created_at) {
            return None;
        }
        let containers = metrics.data["containers"].as_array()?;
        let total = |resource: &str| {
            let quantity = |container: &Value| parse_quantity(container["usage"][resource].as_str()?);
            sum(containers.iter().filter_map(quantity))
        };
        Some((uid(&**pod).to_owned(), Usage { cpu: total("cpu"), memory: total("memory"), disk: None }))
    };
    pods.iter().filter_map(usage).collect()
}

async fn ask_kubelets(client: &Client, pods: &[Arc<DynamicObject>]) -> Result<HashMap<String, Usage>, String> {
    let nodes = pods.iter().filter_map(|pod| pod.data["spec"]["nodeName"].as_str());
    let nodes: BTreeSet<String> = nodes.filter(|node| is_path_segment(node)).map(ToOwned::to_owned).collect();
    let namespace = NAMESPACE.try_with(Clone::clone).unwrap_or_default();
    // Each summary has its own memory, and only the usage of the selected pods is kept.
    let requests: Vec<BoxFuture<'_, Result<HashMap<String, Usage>, String>>> = nodes
        .into_iter()
        .map(|node| fair::run_for_namespace(namespace.clone(), ask_kubelet(client.clone(), node, pods)).boxed())
        .collect();
    let answers: Vec<_> = stream::iter(requests).buffer_unordered(CONCURRENCY).collect().await;
    let mut found = HashMap::new();
    let mut problem = None;
    for answer in answers {
        match answer {
            Ok(usage) => found.extend(usage),
            Err(error) => problem = Some(error),
        }
    }
    match problem {
        Some(problem) if found.is_empty() => Err(problem),
        _ => Ok(found),
    }
}

/// Requests the statistics of a node. `client` must act as the run's service account.
async fn ask_kubelet(
    client: Client,
    node: String,
    pods: &[Arc<DynamicObject>],
) -> Result<HashMap<String, Usage>, String> {
    let request = async |parameters: &str| -> Result<Summary, ApiFailure> {
        let url = format!("/api/v1/nodes/{node}/proxy/stats/summary{parameters}");
        let request = Request::get(url).body(Vec::new());
        let request = request.map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
        Ok(client.request(request).await?)
    };
    let answer = match request("").await {
        // A kubelet that doesn't know the file system of its node returns nothing, unless the figures about disks are omitted.
        Err(failure) if failure.class == Class::Transient => request("?only_cpu_and_memory=true").await,
        answer => answer,
    };
    answer.map(|summary| from_summary(summary, pods)).map_err(|failure| {
        let hint = match failure.class {
            Class::Forbidden => "; the cluster does not serve metrics.k8s.io, so `get` on nodes/proxy is required",
            _ => "",
        };
        format!("failed to read the resource usage from the kubelet of node {node}: {failure}{hint}")
    })
}

/// Returns the usage of the selected pods. A summary contains all pods of the node.
fn from_summary(summary: Summary, pods: &[Arc<DynamicObject>]) -> HashMap<String, Usage> {
    let all = summary.pods.into_iter().flatten();
    let by_uid: HashMap<String, PodStats> = all.map(|it| (it.pod_ref.uid.clone(), it)).collect();
    let usage = |pod: &Arc<DynamicObject>| {
        let known_uid = pod.annotations().get(MIRROR_ANNOTATION).map_or_else(|| uid(&**pod), String::as_str);
        let PodStats { containers, memory, disk, .. } = by_uid.get(known_uid)?;
        let containers = || containers.iter().flatten();
        // Only the pod's usage includes in-memory files of terminated containers. However, a new pod has no such value for some seconds.
        let has_files_in_memory =
            pod.data["spec"]["volumes"].as_array().into_iter().flatten().any(|it| it["emptyDir"]["medium"] == "Memory");
        let memory = if has_files_in_memory {
            memory.working_set_bytes
        } else {
            sum(containers().filter_map(|it| it.memory.working_set_bytes))
        };
        let usage = Usage {
            cpu: sum(containers().filter_map(|it| it.cpu.usage_nano_cores)).map(|nanos| nanos / 1e9),
            memory: memory.filter(|bytes| *bytes > 0.0),
            disk: disk.used_bytes,
        };
        Some((uid(&**pod).to_owned(), usage))
    };
    pods.iter().filter_map(usage).collect()
}

/// Returns the sum, or `None` if there are no values.
fn sum(values: impl Iterator<Item = f64>) -> Option<f64> {
    values.reduce(|total, value| total + value)
}

/// Response of the kubelet to `/stats/summary`. Empty lists can be null.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Summary {
    pods: Option<Vec<PodStats>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PodStats {
    pod_ref: PodRef,
    containers: Option<Vec<ContainerStats>>,
    memory: MemoryStats,
    #[serde(rename = "ephemeral-storage")]
    disk: DiskStats,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PodRef {
    uid: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ContainerStats {
    cpu: CpuStats,
    memory: MemoryStats,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct CpuStats {
    usage_nano_cores: Option<f64>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct MemoryStats {
    working_set_bytes: Option<f64>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct DiskStats {
    used_bytes: Option<f64>,
}

/// Returns whether a pod runs, or restarts its init containers.
pub(super) fn is_running(pod: &DynamicObject) -> bool {
    let phase = &pod.data["status"]["phase"];
    phase == "Running" || phase == "Pending" && pods::restarts(pod) > 0
}

/// Returns the variables for a pod: `name`, `uid`, `createdAt`, `restarts` and, if they are known, `cpu`, `memory`, `memoryLimit` and `disk`. The sample
/// is the memory.
pub(super) fn subject(pod: &DynamicObject, usage: Option<&Usage>) -> Subject {
    let Usage { cpu, memory, disk } = usage.copied().unwrap_or_default();
    let name = pod.metadata.name.clone().unwrap_or_default();
    let created_at = &pod.metadata.creation_timestamp;
    let mut value = json!({"name": name, "uid": uid(pod), "createdAt": created_at, "restarts": pods::restarts(pod)});
    for (field, number) in [("cpu", cpu), ("memory", memory), ("disk", disk), ("memoryLimit", memory_limit(pod))] {
        if let Some(number) = number {
            value[field] = json!(number);
        }
    }
    Subject { name, sample: memory, value }
}

/// Returns the memory limit of the pod or of its only container. If several containers have separate limits, their usage says more than
/// that of the pod, so there is no limit.
fn memory_limit(pod: &DynamicObject) -> Option<f64> {
    let spec = &pod.data["spec"];
    let limit = |resources: &Value| parse_quantity(resources["limits"]["memory"].as_str()?);
    let list = |field: &str| spec[field].as_array().into_iter().flatten();
    let sidecars = list("initContainers").filter(|container| container["restartPolicy"] == "Always");
    let containers: Vec<&Value> = list("containers").chain(sidecars).collect();
    limit(&spec["resources"]).or_else(|| match containers[..] {
        [only] => limit(&only["resources"]),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use http::Response;
    use kube::client::Body;
    use tower::BoxError;

    use super::*;

    const MIB: f64 = 1_048_576.0;

    fn pod(name: &str, uid: &str, spec: &Value) -> Arc<DynamicObject> {
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": name, "namespace": "shop", "uid": uid, "creationTimestamp": "2026-12-20T10:00:00Z"},
            "spec": spec,
            "status": {"phase": "Running", "containerStatuses": [{"name": "shop", "restartCount": 2}]},
        });
        Arc::new(serde_json::from_value(pod).unwrap())
    }

    fn pods() -> Vec<Arc<DynamicObject>> {
        let limited = json!({"name": "shop", "resources": {"limits": {"memory": "1Gi"}}});
        vec![
            pod("shop-0", "0d1e", &json!({"nodeName": "node-1", "containers": [limited]})),
            pod("shop-1", "9f3a", &json!({"nodeName": "node-2", "containers": [limited, {"name": "proxy"}]})),
        ]
    }

    /// Returns a client for a server with these paths. Other paths don't exist.
    fn server(paths: &[(&'static str, u16, Value)]) -> Client {
        let paths = paths.to_vec();
        let respond = move |request: http::Request<Body>| {
            let uri = request.uri();
            let found = paths.iter().find(|(path, ..)| *path == uri.path() || *uri == **path);
            let missing = json!({"kind": "Status", "status": "Failure", "message": "not found", "reason": "NotFound", "code": 404});
            let (code, body) = found.map_or((404, &missing), |(_, code, body)| (*code, body));
            let response = Response::builder().status(code).body(Body::from(body.to_string().into_bytes()));
            async move { response.map_err(BoxError::from) }
        };
        Client::new(tower::service_fn(respond), "shop")
    }

    async fn fetch_from(client: &Client) -> Result<HashMap<String, Usage>, String> {
        fetch(client, &KindCache::default(), ("shop", &Selector::default()), &pods()).await
    }

    /// Response of metrics-server 0.8.
    #[tokio::test]
    async fn usage_is_read_from_metrics_api() {
        let kinds = json!({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "metrics.k8s.io/v1beta1", "resources": [
            {"name": "nodes", "singularName": "", "namespaced": false, "kind": "NodeMetrics", "verbs": ["get", "list"]},
            {"name": "pods", "singularName": "", "namespaced": true, "kind": "PodMetrics", "verbs": ["get", "list"]},
        ]});
        let metrics = |name: &str, timestamp: &str| {
            json!({
                "metadata": {"name": name, "namespace": "shop", "creationTimestamp": "2026-12-21T10:00:12Z", "labels": {"app": "shop"}},
                "timestamp": timestamp, "window": "15.032s",
                "containers": [
                    {"name": "shop", "usage": {"cpu": "125000000n", "memory": "524288Ki"}},
                    {"name": "proxy", "usage": {"cpu": "250000000n", "memory": "20Mi"}},
                ],
            })
        };
        let list = json!({
            "kind": "PodMetricsList", "apiVersion": "metrics.k8s.io/v1beta1", "metadata": {},
            "items": [metrics("shop-0", "2026-12-21T10:00:03Z"), metrics("shop-1", "2026-12-20T09:59:58Z")],
        });
        let client = server(&[
            ("/apis/metrics.k8s.io/v1beta1", 200, kinds),
            ("/apis/metrics.k8s.io/v1beta1/namespaces/shop/pods", 200, list),
        ]);
        let found = fetch_from(&client).await.unwrap();
        let expected = Usage { cpu: Some(0.375), memory: Some(532.0 * MIB), disk: None };
        assert_eq!(found, HashMap::from([("0d1e".into(), expected)]), "shop-1 was replaced after the measurement");
    }

    /// Response of the kubelet of Kubernetes 1.37, without the fields about the network and the volumes.
    fn summary() -> Value {
        let time = "2026-12-21T10:00:07Z";
        let container = |name: &str, nanos: u64, memory: u64| {
            json!({
                "name": name, "startTime": "2026-12-20T10:00:02Z",
                "cpu": {"time": time, "usageNanoCores": nanos, "usageCoreNanoSeconds": 817_361_000_u64},
                "memory": {"time": time, "availableBytes": 536_870_912, "usageBytes": memory + 4_096, "workingSetBytes": memory, "rssBytes": memory / 2, "pageFaults": 5_127, "majorPageFaults": 0},
                "rootfs": {"time": time, "availableBytes": 41_061_163_008_u64, "capacityBytes": 62_671_097_856_u64, "usedBytes": 24_576, "inodesUsed": 8},
                "logs": {"time": time, "availableBytes": 41_061_163_008_u64, "usedBytes": 12_288},
            })
        };
        json!({
            "node": {"nodeName": "node-1", "startTime": "2026-12-01T08:00:00Z", "cpu": {"time": time, "usageNanoCores": 431_000_000}},
            "pods": [
                {
                    "podRef": {"name": "shop-0", "namespace": "shop", "uid": "0d1e"}, "startTime": "2026-12-20T10:00:00Z",
                    "containers": [container("shop", 250_000_000, 536_870_912)],
                    "cpu": {"time": time, "usageNanoCores": 251_000_000}, "memory": {"time": time, "workingSetBytes": 537_919_488},
                    "ephemeral-storage": {"time": time, "availableBytes": 41_061_163_008_u64, "usedBytes": 36_864, "inodesUsed": 9},
                },
                {"podRef": {"name": "other", "namespace": "secret", "uid": "77"}, "startTime": time, "containers": [container("x", 1, 1)]},
                {"podRef": {"name": "starting", "namespace": "shop", "uid": "78"}, "startTime": time, "containers": null},
            ],
        })
    }

    #[tokio::test(start_paused = true)]
    async fn usage_is_read_from_kubelets_without_metrics_api() {
        let full = ("/api/v1/nodes/node-1/proxy/stats/summary", 200, summary());
        let found = fetch_from(&server(std::slice::from_ref(&full))).await.unwrap();
        let shop = Usage { cpu: Some(0.25), memory: Some(512.0 * MIB), disk: Some(36_864.0) };
        assert_eq!(found, HashMap::from([("0d1e".into(), shop)]), "node-2 does not respond");
        // Kubelet of the local cluster, which is in another mount namespace than its disk.
        let message = "Internal Error: failed to get rootFs stats: failed to get rootFs info: cannot find filesystem info for device \"/dev/vda\"";
        let time = "2026-12-21T21:48:12Z";
        let container = json!({
            "name": "shop", "startTime": "2026-12-21T21:44:23Z",
            "cpu": {"time": time, "usageNanoCores": 500_000, "usageCoreNanoSeconds": 179_572_151},
            "memory": {"time": time, "availableBytes": 0, "usageBytes": 7_737_344, "workingSetBytes": 7_733_248, "rssBytes": 6_889_472, "pageFaults": 3_307, "majorPageFaults": 0},
            "swap": {"time": time, "swapAvailableBytes": 0, "swapUsageBytes": 0},
        });
        let reduced = json!({"node": {"nodeName": "node-2"}, "pods": [
            {"podRef": {"name": "shop-1", "namespace": "shop", "uid": "9f3a"}, "startTime": "2026-12-21T21:44:23Z", "containers": [container]},
        ]});
        let client = server(&[
            full,
            ("/api/v1/nodes/node-2/proxy/stats/summary?only_cpu_and_memory=true", 200, reduced),
            ("/api/v1/nodes/node-2/proxy/stats/summary", 500, json!(message)),
        ]);
        let found = fetch_from(&client).await.unwrap();
        let other = Usage { cpu: Some(0.0005), memory: Some(7_733_248.0), disk: None };
        assert_eq!(found, HashMap::from([("0d1e".into(), shop), ("9f3a".into(), other)]));
    }

    #[tokio::test(start_paused = true)]
    async fn error_names_missing_permission() {
        let message = "nodes \"node-1\" is forbidden: User \"system:serviceaccount:shop:soak\" cannot get resource \"nodes/proxy\" in API group \"\" at the cluster scope";
        let denied =
            json!({"kind": "Status", "status": "Failure", "message": message, "reason": "Forbidden", "code": 403});
        let path = |node| (node, 403, denied.clone());
        let client = server(&[
            path("/api/v1/nodes/node-1/proxy/stats/summary"),
            path("/api/v1/nodes/node-2/proxy/stats/summary"),
        ]);
        let error = fetch_from(&client).await.unwrap_err();
        assert!(error.contains("the cluster does not serve metrics.k8s.io, so `get` on nodes/proxy"), "{error}");
    }

    #[test]
    fn memory_includes_files_of_terminated_containers_or_is_unknown() {
        let pods = [pod("shop-0", "0d1e", &json!({"volumes": [{"name": "cache", "emptyDir": {"medium": "Memory"}}]}))];
        let memory = |summary: Value| from_summary(serde_json::from_value(summary).unwrap(), &pods)["0d1e"].memory;
        assert_eq!(memory(summary()), Some(513.0 * MIB));
        let mut new_pod = summary();
        new_pod["pods"][0]["memory"]["workingSetBytes"] = json!(0);
        assert_eq!(memory(new_pod), None);
    }

    #[test]
    fn subject_has_known_values() {
        let pods = pods();
        let usage = Usage { cpu: Some(0.25), memory: Some(MIB), disk: None };
        let shop = subject(&pods[0], Some(&usage));
        assert_eq!((shop.name.as_str(), shop.sample), ("shop-0", Some(MIB)));
        assert_eq!(
            shop.value,
            json!({
                "name": "shop-0", "uid": "0d1e", "createdAt": "2026-12-20T10:00:00Z", "restarts": 2,
                "cpu": 0.25, "memory": MIB, "memoryLimit": 1_024.0 * MIB,
            })
        );
        let without_data = subject(&pods[1], None);
        assert_eq!(without_data.sample, None);
        assert_eq!(without_data.value["memoryLimit"], Value::Null, "two containers");
        let mut whole = DynamicObject::clone(&pods[1]);
        whole.data["spec"]["resources"] = json!({"limits": {"memory": "2Gi"}});
        assert_eq!(memory_limit(&whole), Some(2_048.0 * MIB));
    }
}
