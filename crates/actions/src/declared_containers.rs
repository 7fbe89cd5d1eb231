//! Containers that the manifest of a pod declares. An admission webhook, such as that of a service mesh, can add others at any position.

use kube::{ResourceExt, api::DynamicObject};
use serde_json::{Value, json};

use k8s_openapi::api::core::v1::Pod;
use soak_api::{mesh::PROXIES, names::label};

/// Writes the names of the containers to an annotation of a pod or a pod template.
pub(crate) fn annotate(pod: &mut Value) {
    let containers = pod["spec"]["containers"].as_array().into_iter().flatten();
    let names = containers.filter_map(|container| container["name"].as_str()).collect::<Vec<_>>().join(",");
    // The API server rejects the manifest if one of these fields has another type.
    let is_map = |value: &Value| value.is_null() || value.is_object();
    if !names.is_empty() && is_map(&pod["metadata"]) && is_map(&pod["metadata"]["annotations"]) {
        pod["metadata"]["annotations"][label::CONTAINERS] = json!(names);
    }
}

/// Returns the statuses of the declared containers, or of all containers if the pod lacks the annotation.
pub(crate) fn statuses(pod: &DynamicObject) -> impl Iterator<Item = &Value> {
    let names = pod.annotations().get(label::CONTAINERS);
    let all = pod.data["status"]["containerStatuses"].as_array().into_iter().flatten();
    all.filter(move |status| names.is_none_or(|names| names.split(',').any(|name| status["name"] == name)))
}

/// Returns whether the declared containers have succeeded, or `None` while one of them runs or can restart. An added container that keeps
/// running hides this result from the phase of the pod.
pub(crate) fn have_succeeded(pod: &DynamicObject) -> Option<bool> {
    let codes = statuses(pod).map(|status| status["state"]["terminated"]["exitCode"].as_i64());
    let codes = codes.collect::<Option<Vec<_>>>().filter(|codes| !codes.is_empty())?;
    let have_succeeded = codes.iter().all(|code| *code == 0);
    let policy = &pod.data["spec"]["restartPolicy"];
    (policy == "Never" || have_succeeded && policy == "OnFailure").then_some(have_succeeded)
}

/// Returns the container that `kubectl exec` would choose, except that proxies of service meshes come last.
pub(crate) fn application(pod: &Pod) -> Option<&str> {
    choose_application(pod, pod.spec.iter().flat_map(|spec| &spec.containers).map(|container| container.name.as_str()))
}

/// Returns the [`application`] among the names of the containers of a pod.
fn choose_application<'a>(pod: &impl ResourceExt, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let default = pod.annotations().get("kubectl.kubernetes.io/default-container").map(String::as_str);
    names.min_by_key(|name| (Some(*name) != default, PROXIES.contains(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn added_container_does_not_affect_result() {
        let exited = |code: i32| json!({"terminated": {"exitCode": code}});
        for (policy, proxy, load, expected) in [
            ("Never", json!({"running": {}}), exited(0), Some(true)),
            ("Never", json!({"running": {}}), exited(1), Some(false)),
            ("Never", exited(0), json!({"running": {}}), None),
            ("OnFailure", json!({"running": {}}), exited(1), None),
        ] {
            let mut pod = json!({"spec": {"restartPolicy": policy, "containers": [{"name": "load"}]}});
            annotate(&mut pod);
            pod["status"]["containerStatuses"] =
                json!([{"name": "a", "state": proxy}, {"name": "load", "state": load}]);
            assert_eq!(have_succeeded(&serde_json::from_value(pod).unwrap()), expected, "{policy} {proxy} {load}");
        }
    }

    #[test]
    fn application_is_default_container_or_first_one_that_is_no_proxy() {
        for (default, expected) in [("missing", "web"), ("worker", "worker")] {
            let pod = serde_json::from_value(json!({
                "metadata": {"annotations": {"kubectl.kubernetes.io/default-container": default}},
                "spec": {"containers": [{"name": "linkerd-proxy"}, {"name": "web"}, {"name": "worker"}]},
            }));
            assert_eq!(application(&pod.unwrap()), Some(expected));
        }
    }
}
