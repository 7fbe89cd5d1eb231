//! Proxies through which service meshes send the traffic of pods.

use k8s_openapi::api::core::v1::Pod;

/// Names of their containers.
pub const PROXIES: [&str; 4] = ["istio-proxy", "linkerd-proxy", "consul-dataplane", "kuma-sidecar"];
/// Ports at which these containers call their control planes, in the same order.
const CONTROL_PORTS: [&[u16]; 4] = [&[15_010, 15_012], &[8_086, 8_090], &[8_502], &[5_678]];
/// Annotation with which Istio marks a pod whose proxy is on its node, and the name of that proxy.
const AMBIENT: &str = "ambient.istio.io/redirection";
const AMBIENT_PROXY: &str = "ztunnel";

/// Returns the name of the proxy of a pod.
pub fn proxy(pod: &Pod) -> Option<&'static str> {
    let is_ambient =
        pod.metadata.annotations.as_ref().and_then(|all| all.get(AMBIENT)).is_some_and(|it| it == "enabled");
    let containers =
        || pod.spec.iter().flat_map(|spec| spec.containers.iter().chain(spec.init_containers.iter().flatten()));
    PROXIES.into_iter().find(|name| containers().any(|it| it.name == *name)).or(is_ambient.then_some(AMBIENT_PROXY))
}

/// Returns the ports at which the proxy of a pod calls its control plane. The application doesn't depend on them.
pub fn control_ports(pod: &Pod) -> &'static [u16] {
    PROXIES.iter().position(|name| proxy(pod) == Some(name)).map_or(&[], |index| CONTROL_PORTS[index])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn proxy_is_container_or_annotation() {
        let pod = |container: &str, redirection: &str| -> Pod {
            let spec = json!({"containers": [{"name": "app"}], "initContainers": [{"name": container}]});
            serde_json::from_value(json!({"metadata": {"annotations": {AMBIENT: redirection}}, "spec": spec})).unwrap()
        };
        for (pod, name, ports) in [
            (pod("linkerd-proxy", ""), Some("linkerd-proxy"), &[8_086, 8_090][..]),
            (pod("setup", "enabled"), Some("ztunnel"), &[]),
            (pod("setup", "disabled"), None, &[]),
        ] {
            assert_eq!((proxy(&pod), control_ports(&pod)), (name, ports));
        }
    }
}
