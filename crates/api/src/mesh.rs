//! Proxies that service meshes add to pods.

use k8s_openapi::api::core::v1::PodSpec;

/// Names of their containers.
pub const PROXIES: [&str; 4] = ["istio-proxy", "linkerd-proxy", "consul-dataplane", "kuma-sidecar"];

/// Returns the name of the container with such a proxy.
pub fn proxy(pod: &PodSpec) -> Option<&str> {
    let mut names = pod.containers.iter().chain(pod.init_containers.iter().flatten()).map(|it| it.name.as_str());
    names.find(|name| PROXIES.contains(name))
}
