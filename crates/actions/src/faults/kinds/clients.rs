//! `clients`: runs a worker for each target, which sends it a dose of clients that misbehave.

use std::net::{IpAddr, SocketAddr};

use k8s_openapi::api::core::v1::{ContainerPort, Pod};
use kube::api::DynamicObject;

use crate::{
    ephemeral::{self, Target},
    faults::{
        FaultContext, FaultKind, InjectionError, InjectionLimits,
        mechanisms::{container::NO_IMAGE, created},
        object_client, object_ref,
    },
    pull_secrets,
    steps::{DosePod, DoseSource},
};
use soak_api::{Reason, spec::fault::ClientsFault, status::injection::JournalEntry};

/// Time for a worker to start, in seconds.
const START_SECONDS: u64 = 60;

impl FaultKind for ClientsFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        let image = ctx.settings.helper_image.as_deref();
        let image = image.ok_or_else(|| InjectionError::permanent(Reason::DeniedByPolicy, NO_IMAGE))?;
        let invalid =
            |problem: String| InjectionError::permanent(Reason::InvalidSpec, format!("spec.clients.{problem}"));
        let source = DoseSource::new(self).map_err(invalid)?;
        let mut entries = Vec::new();
        for (index, object) in targets.iter().enumerate() {
            let (client, pod) = (object_client(ctx, object).await?, ephemeral::parse(object));
            let title = client.display_name();
            let Some(ip) = pod.status.as_ref().and_then(|it| it.pod_ip.as_ref()?.parse::<IpAddr>().ok()) else {
                return Err(InjectionError::Temporary {
                    reason: Reason::NoMatchingTarget,
                    message: format!("{title} has no address yet"),
                });
            };
            let port = self.port.or_else(|| find_port(&pod, source.url_port()));
            let port =
                port.ok_or_else(|| invalid(format!("port: is required, because the ports of {title} don't show it")))?;
            let worker = DosePod {
                address: SocketAddr::new(ip, port),
                image,
                namespace: &ctx.injection.namespace,
                service_account: (!ctx.cluster.is_remote).then_some(&ctx.injection.service_account),
                deadline_seconds: START_SECONDS + ctx.plan.map_or(0, |plan| plan.duration.as_std().as_secs()),
            };
            let mut manifest = source.manifest(self, &worker).map_err(invalid)?;
            pull_secrets::add(&mut manifest, &ctx.settings.pull_secrets);
            entries.push(created::entry(ctx, manifest, index, Some(object_ref(&client, object))).await?);
            InjectionLimits::check_size(&entries)?;
        }
        Ok(entries)
    }
}

/// Returns the port on which the application of a pod serves, if its spec shows which one that is.
fn find_port(pod: &Pod, url_port: Option<u16>) -> Option<u16> {
    let ports = Target::find(pod, None)?.spec.ports.iter().flatten();
    let ports: Vec<&ContainerPort> = ports.filter(|it| it.protocol.as_deref().is_none_or(|it| it == "TCP")).collect();
    let chosen = match ports[..] {
        [] => return url_port,
        [only] => only,
        _ => {
            let in_url = ports.iter().find(|it| Some(it.container_port) == url_port.map(i32::from));
            in_url.or_else(|| ports.iter().find(|it| it.name.as_deref() == Some("http")))?
        }
    };
    chosen.container_port.try_into().ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn port_is_found_only_if_spec_shows_it() {
        let port = |name: &str, number: u16| json!({"name": name, "containerPort": number});
        for (ports, url_port, expected) in [
            (json!([port("web", 8080)]), Some(80), Some(8080)),
            (json!([port("metrics", 9090), port("http", 8080)]), Some(80), Some(8080)),
            (json!([port("http", 8080), port("grpc", 9000)]), Some(9000), Some(9000)),
            (json!([port("a", 1), port("b", 2)]), Some(80), None),
            (json!([]), Some(8080), Some(8080)),
        ] {
            let pod = json!({"metadata": {}, "spec": {"containers": [{"name": "shop", "ports": ports}]}});
            assert_eq!(find_port(&serde_json::from_value(pod).unwrap(), url_port), expected, "{ports}");
        }
    }
}
