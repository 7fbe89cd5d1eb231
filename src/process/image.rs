//! Image of the operator's pod, which helper pods use as well.

use k8s_openapi::api::core::v1::Pod;
use kube::{Api, Client};

/// Name of the operator's container in the chart.
const CONTAINER: &str = "operator";

/// Returns the image of the operator in this pod. Returns `None` if the pod does not exist, because the operator runs
/// outside of the cluster.
pub(super) async fn pod_image(client: &Client, namespace: &str, pod: &str) -> kube::Result<Option<String>> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
    Ok(pods.get_opt(pod).await?.as_ref().and_then(operator_image))
}

/// Finds the container by its name, because webhooks can add sidecars to the pod.
fn operator_image(pod: &Pod) -> Option<String> {
    let containers = &pod.spec.as_ref()?.containers;
    containers.iter().find(|it| it.name == CONTAINER).or(containers.first())?.image.clone()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn operator_image_ignores_sidecars() {
        let pod = json!({"spec": {"containers": [
            {"name": "proxy", "image": "registry.example/proxy:1"},
            {"name": "operator", "image": "registry.example/soak-operator:1.2"},
        ]}});
        let pod: Pod = serde_json::from_value(pod).unwrap();
        assert_eq!(operator_image(&pod).as_deref(), Some("registry.example/soak-operator:1.2"));
        assert_eq!(operator_image(&Pod::default()), None);
    }
}
