//! Task of an inspector for `podLeaks.lifecycle`, from the spec of its pod. This needs no I/O.

use std::{net::SocketAddr, time::Duration};

use k8s_openapi::{
    api::core::v1::{Probe, VolumeMount},
    apimachinery::pkg::util::intstr::IntOrString,
};

use crate::ephemeral::Target;
use soak_api::spec::monitor::KeepAlivePort;
use soak_expr::parse_quantity;
use soak_helper::ephemeral::inspect::{Endpoint, LifecycleTask, Liveness};

pub(super) fn task(target: &Target<'_>, keep_alive: Option<&KeepAlivePort>) -> LifecycleTask {
    let mounts = target.spec.volume_mounts.iter().flatten().filter(|mount| mount.read_only != Some(true));
    LifecycleTask {
        liveness: find_liveness(target),
        keep_alive: keep_alive.and_then(|port| find_request(target, port)),
        volumes: mounts.filter_map(|mount| find_empty_dir(target, mount)).collect(),
        storage_limit: target.limit("ephemeral-storage"),
    }
}

/// A container that has restarted can meet the fault that ended it, so only the first start counts.
fn find_liveness(target: &Target<'_>) -> Option<Liveness> {
    if target.spec.startup_probe.is_some() || target.restarts() > 0 {
        return None;
    }
    let probe = target.spec.liveness_probe.as_ref()?;
    // The defaults are those of Kubernetes.
    let or = |field: Option<i32>, default: u64| field.map_or(default, |value| value.unsigned_abs().into());
    let repetitions = or(probe.period_seconds, 10) * or(probe.failure_threshold, 3).saturating_sub(1);
    Some(Liveness {
        endpoint: find_endpoint(target, probe)?,
        timeout: Duration::from_secs(or(probe.timeout_seconds, 1)),
        allowed: Duration::from_secs(or(probe.initial_delay_seconds, 0) + repetitions),
    })
}

/// Returns what a probe sends, unless it runs a command, speaks gRPC or asks another host.
fn find_endpoint(target: &Target<'_>, probe: &Probe) -> Option<Endpoint> {
    if let Some(socket) = probe.tcp_socket.as_ref().filter(|it| it.host.is_none()) {
        return Some(Endpoint {
            address: find_address(target, &socket.port)?,
            path: None,
            headers: Vec::new(),
            has_tls: false,
        });
    }
    let request = probe.http_get.as_ref().filter(|it| it.host.is_none())?;
    Some(Endpoint {
        address: find_address(target, &request.port)?,
        path: Some(format!("/{}", request.path.as_deref().unwrap_or_default().trim_start_matches('/'))),
        headers: request.http_headers.iter().flatten().map(|it| (it.name.clone(), it.value.clone())).collect(),
        has_tls: request.scheme.as_deref() == Some("HTTPS"),
    })
}

fn find_address(target: &Target<'_>, port: &IntOrString) -> Option<SocketAddr> {
    let number = match port {
        IntOrString::Int(number) => *number,
        IntOrString::String(name) => {
            target.spec.ports.iter().flatten().find(|it| it.name.as_ref() == Some(name))?.container_port
        }
    };
    Some(SocketAddr::new(target.pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?, number.try_into().ok()?))
}

/// Returns a request that the server is known to accept. An unknown host, for example, lets Django log a stack trace.
fn find_request(target: &Target<'_>, KeepAlivePort { port, url, .. }: &KeepAlivePort) -> Option<Endpoint> {
    let address = find_address(target, &IntOrString::Int((*port).into()))?;
    let probes = [&target.spec.readiness_probe, &target.spec.liveness_probe].into_iter().flatten();
    let mut of_probes = probes.filter_map(|probe| find_endpoint(target, probe));
    of_probes.find(|it| it.address == address && it.path.is_some()).or_else(|| {
        let url: http::Uri = url.parse().ok()?;
        Some(Endpoint {
            address,
            path: Some(url.path_and_query()?.to_string()),
            headers: vec![("Host".into(), url.authority()?.to_string())],
            has_tls: url.scheme_str() == Some("https"),
        })
    })
}

/// Returns the path of a mount and its lowest limit, if it is an `emptyDir`.
fn find_empty_dir(target: &Target<'_>, mount: &VolumeMount) -> Option<(String, Option<f64>)> {
    let volume = target.pod_spec.volumes.iter().flatten().find(|it| it.name == mount.name)?.empty_dir.as_ref()?;
    let of_container =
        target.limit(if volume.medium.as_deref() == Some("Memory") { "memory" } else { "ephemeral-storage" });
    let own = volume.size_limit.as_ref().and_then(|limit| parse_quantity(&limit.0));
    Some((mount.mount_path.clone(), own.into_iter().chain(of_container).filter(|limit| *limit > 0.0).reduce(f64::min)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn task_for(mut container: Value, restarts: u32) -> LifecycleTask {
        (container["name"], container["ports"]) = ("app".into(), json!([{"name": "http", "containerPort": 8_080}]));
        let volumes = json!([{"name": "a", "emptyDir": {"sizeLimit": "2Ki"}}, {"name": "b", "persistentVolumeClaim": {"claimName": "b"}}]);
        let status = json!({"podIP": "10.0.0.7", "containerStatuses": [{"name": "app", "restartCount": restarts}]});
        let pod = json!({"metadata": {}, "spec": {"containers": [container], "volumes": volumes}, "status": status});
        let port = KeepAlivePort { port: 8_080, url: "https://shop:443/items?a=1".into(), ..KeepAlivePort::default() };
        task(&Target::find(&serde_json::from_value(pod).unwrap(), None).unwrap(), Some(&port))
    }

    #[test]
    fn only_first_start_without_startup_probe_is_measured() {
        let probe = json!({"httpGet": {"path": "live", "port": "http"}, "initialDelaySeconds": 10});
        let liveness = task_for(json!({"livenessProbe": probe}), 0).liveness.unwrap();
        assert_eq!((liveness.allowed.as_secs(), liveness.endpoint.path.as_deref()), (30, Some("/live")));
        assert_eq!(liveness.endpoint.address.to_string(), "10.0.0.7:8080");
        for (container, restarts) in [
            (json!({"livenessProbe": probe}), 1),
            (json!({"livenessProbe": probe, "startupProbe": probe}), 0),
            (json!({"livenessProbe": {"exec": {"command": ["true"]}}}), 0),
            (json!({"livenessProbe": {"tcpSocket": {"host": "10.0.0.1", "port": 80}}}), 0),
        ] {
            assert_eq!(task_for(container, restarts).liveness, None);
        }
    }

    #[test]
    fn idle_connection_goes_to_pod_with_request_of_probe_or_url() {
        let request = |port: u16| {
            task_for(json!({"readinessProbe": {"httpGet": {"path": "/ready", "port": port}}}), 0).keep_alive.unwrap()
        };
        assert_eq!((request(8_080).path.as_deref(), request(8_080).has_tls), (Some("/ready"), false));
        let Endpoint { address, path, headers, has_tls } = request(9_000);
        assert_eq!(
            (&*address.to_string(), path.as_deref(), &*headers[0].1, has_tls),
            ("10.0.0.7:8080", Some("/items?a=1"), "shop:443", true)
        );
    }

    #[test]
    fn files_of_claim_are_meant_to_stay() {
        let mounts = json!([{"name": "a", "mountPath": "/work"}, {"name": "b", "mountPath": "/data"}]);
        assert_eq!(task_for(json!({"volumeMounts": mounts}), 0).volumes, [("/work".into(), Some(2_048.0))].into());
    }
}
