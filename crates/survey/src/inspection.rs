//! Asks the cluster whether inspectors and network faults could add their containers to the pods of a workload.

use k8s_openapi::api::core::v1::Pod;
use kube::{
    ResourceExt,
    api::{Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::{Reader, Survey};
use soak_api::text;
use soak_generator::{NetworkMode, Workload};
use soak_net::cluster::access::{Permission, missing_permissions};

impl Survey<'_> {
    /// Returns why the pods can't be inspected. If the cluster gives no clear response, the run will.
    pub(crate) async fn find_obstacle(&self, workload: &Workload, pod: Option<&Pod>) -> Option<String> {
        self.try_container(workload, pod, None).await
    }

    /// Returns the mode with the fewest privileges that the cluster allows.
    pub(crate) async fn find_network_mode(&self, workload: &Workload, pod: Option<&Pod>) -> NetworkMode {
        if workload.uses_host_network() {
            return NetworkMode::Impossible("the pods use the network of their node".into());
        }
        let obstacle = if self.limits.allows_ephemeral_network {
            let capabilities = json!({"add": ["NET_ADMIN"], "drop": ["ALL"]});
            let security = json!({"runAsUser": 0, "runAsNonRoot": false, "allowPrivilegeEscalation": false, "capabilities": capabilities});
            self.try_container(workload, pod, Some(security)).await
        } else {
            Some("the operator forbids the mode EphemeralContainer".into())
        };
        match obstacle {
            None => NetworkMode::EphemeralContainer,
            Some(_) if self.find_helper_obstacle().await.is_none() => NetworkMode::Node,
            Some(obstacle) => NetworkMode::Impossible(obstacle),
        }
    }

    /// Returns why no helper on a node can act on the pods.
    pub(crate) async fn find_helper_obstacle(&self) -> Option<String> {
        if !self.limits.has_node_helpers {
            return Some("the operator has no helpers on nodes".into());
        }
        let may_exec = self.may(self.on_pods("create", "exec")).await;
        (!may_exec).then(|| "helpers on nodes need the permission to create pods/exec".into())
    }

    /// Returns whether a `podUsage` monitor would have its permission. The roles that a user prints contain it.
    pub(crate) async fn can_read_usage(&self) -> bool {
        match self.reader {
            Reader::User => true,
            // These accounts have no permission for the kubelet, which is the other source.
            Reader::ForTestAccount | Reader::ServiceAccount => {
                self.client.list_api_group_resources("metrics.k8s.io/v1beta1").await.is_ok()
                    && self.may(Permission::new("list", "metrics.k8s.io", "pods", Some(self.namespace))).await
            }
        }
    }

    fn on_pods(&self, verb: &str, subresource: &str) -> Permission {
        Permission::new(verb, "", "pods", Some(self.namespace)).with_subresource(subresource)
    }

    async fn may(&self, permission: Permission) -> bool {
        missing_permissions(&self.client, &[permission]).await.ok().is_none_or(|missing| missing.is_empty())
    }

    /// Returns why a pod refuses an ephemeral container in a dry run. Its security context defaults to that of the main container.
    async fn try_container(&self, workload: &Workload, pod: Option<&Pod>, security: Option<Value>) -> Option<String> {
        if !self.may(self.on_pods("patch", "ephemeralcontainers")).await {
            // Without a dry run, assume Pod Security `restricted`, which admits only the inspector.
            if self.reader == Reader::ForTestAccount {
                return security.map(|_| "you can't check whether the pods accept containers with NET_ADMIN".into());
            }
            // Users can grant only the permissions that they have.
            let subject = if self.reader == Reader::User { "you can't grant" } else { "the service account lacks" };
            return Some(format!("{subject} the permission to patch pods/ephemeralcontainers"));
        }
        let (pod, main) = (pod?, workload.container()?);
        let own = pod.spec.as_ref()?.containers.iter().find(|container| container.name == main.name)?;
        let kind = if security.is_some() { "ephemeral containers with NET_ADMIN" } else { "ephemeral containers" };
        let security = security.unwrap_or_else(|| json!(own.security_context));
        let container = json!({
            "name": "soak-dry-run", "image": self.image.or(own.image.as_deref()), "targetContainerName": own.name, "securityContext": security,
        });
        let patch = Patch::Strategic(json!({"spec": {"ephemeralContainers": [container]}}));
        match self
            .api::<Pod>()
            .patch_ephemeral_containers(&pod.name_any(), &PatchParams::default().dry_run(), &patch)
            .await
        {
            Err(kube::Error::Api(status)) if [400, 403, 422].contains(&status.code) => {
                Some(format!("the cluster refuses {kind} ({})", text::cut(&status.message, 200)))
            }
            _ => None,
        }
    }
}
