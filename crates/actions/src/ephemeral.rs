//! Ephemeral containers that run a program of the operator's image next to a container, with no more than its privileges.
//!
//! The API can only add such a container. Its name says what it is for, and the status of the pod how it has ended, so the operator needs
//! no other state.

use chrono::{DateTime, TimeDelta, Utc};
use k8s_openapi::{
    api::core::v1::{
        Container, ContainerState, ContainerStateTerminated, ContainerStatus, EphemeralContainer, Pod, PodSpec,
        ResourceRequirements, SecurityContext,
    },
    apimachinery::pkg::apis::meta::v1::Time,
};
use kube::{
    Api, ResourceExt,
    api::{DynamicObject, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::declared_containers::application;
use soak_expr::parse_quantity;
use soak_helper::{ExitStatus, PROGRAM, ephemeral::User};
use soak_net::cluster::{error::ApiFailure, kinds::uid};

const STOPPER_SUFFIX: &str = "-stop";

/// Container next to which a program runs.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) pod: &'a Pod,
    pub(crate) pod_spec: &'a PodSpec,
    pub(crate) spec: &'a Container,
    status: Option<&'a ContainerStatus>,
}

/// State of an ephemeral container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Starting,
    /// The container doesn't start, for this cause with its fix.
    Stuck(String),
    Running,
    Exited {
        status: ExitStatus,
        message: String,
    },
}

/// End of a container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct End {
    /// Unset if the status has only the ends of later containers.
    pub(crate) at: Option<DateTime<Utc>>,
    /// Whether the kernel has killed the container for lack of memory.
    pub(crate) is_out_of_memory: bool,
}

impl From<&ContainerStateTerminated> for End {
    fn from(state: &ContainerStateTerminated) -> Self {
        let at = state.finished_at.as_ref().and_then(|Time(at)| DateTime::from_timestamp(at.as_second(), 0));
        Self { at, is_out_of_memory: state.reason.as_deref() == Some("OOMKilled") }
    }
}

/// Returns an object of a watch or a client as a pod. Objects of other kinds have no containers.
pub(crate) fn parse(object: &DynamicObject) -> Pod {
    let spec = serde::Deserialize::deserialize(&object.data["spec"]).ok();
    let status = serde::Deserialize::deserialize(&object.data["status"]).ok();
    Pod { metadata: object.metadata.clone(), spec, status }
}

impl<'a> Target<'a> {
    /// Returns the container with a name, or else that of the application.
    pub(crate) fn find(pod: &'a Pod, name: Option<&str>) -> Option<Self> {
        let name = name.or_else(|| application(pod))?;
        let pod_spec = pod.spec.as_ref()?;
        let spec =
            pod_spec.containers.iter().chain(pod_spec.init_containers.iter().flatten()).find(|it| it.name == name)?;
        let statuses = pod.status.iter().flat_map(|it| it.container_statuses.iter().chain(&it.init_container_statuses));
        Some(Self { pod, pod_spec, spec, status: statuses.flatten().find(|it| it.name == name) })
    }

    pub(crate) fn state(&self) -> Option<&'a ContainerState> {
        self.status?.state.as_ref()
    }

    /// Returns the ID of the container if it runs.
    pub(crate) fn running_id(&self) -> Option<&'a str> {
        self.state()?.running.as_ref()?;
        self.status?.container_id.as_deref().filter(|id| !id.is_empty())
    }

    pub(crate) fn restarts(&self) -> u64 {
        self.status.map_or(0, |status| status.restart_count.try_into().unwrap_or(0))
    }

    pub(crate) fn image(&self) -> &'a str {
        self.spec.image.as_deref().unwrap_or_default()
    }

    /// Returns the digest of the image that the node has started. The name before it can be that of any repository with this image.
    pub(crate) fn digest(&self) -> Option<&'a str> {
        self.status?.image_id.rsplit('@').next().filter(|digest| !digest.is_empty())
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.status.is_some_and(|status| status.ready)
    }

    /// Returns the end of the container that ran after a number of restarts, or `None` if it still runs.
    pub(crate) fn end_after(&self, restarts: u64) -> Option<End> {
        let is_waiting = self.state().is_some_and(|state| state.waiting.is_some());
        let last = self.status?.last_state.as_ref().and_then(|state| state.terminated.as_ref());
        // The kubelet counts a restart only when the next container starts.
        match (self.restarts().checked_sub(restarts)?, is_waiting) {
            (0, false) => self.state()?.terminated.as_ref().map(End::from),
            (0, true) | (1, false) => Some(last.map_or_default(End::from)),
            _ => Some(End::default()),
        }
    }

    pub(crate) fn memory_limit(&self) -> Option<f64> {
        self.limit("memory")
    }

    /// Returns the limit of a resource of the container, or else of its pod.
    pub(crate) fn limit(&self, resource: &str) -> Option<f64> {
        let limit = |resources: &ResourceRequirements| parse_quantity(&resources.limits.as_ref()?.get(resource)?.0);
        self.spec.resources.iter().chain(&self.pod_spec.resources).find_map(limit)
    }

    /// Returns whether the spec of the container or of its pod names a user.
    pub(crate) fn has_stated_user(&self) -> bool {
        self.spec.security_context.as_ref().is_some_and(|it| it.run_as_user.is_some())
            || self.pod_spec.security_context.as_ref().is_some_and(|it| it.run_as_user.is_some())
    }

    /// Returns the user of the container if an earlier ephemeral container or the container runtime has found it. The image can set it.
    pub(crate) fn user(&self) -> Option<User> {
        let own = containers(self.pod).filter(|it| it.target_container_name.as_ref() == Some(&self.spec.name));
        let found = own.filter_map(|it| match state(self.pod, &it.name)? {
            State::Exited { status: ExitStatus::OtherUser, message } => message.trim().parse().ok(),
            _ => None,
        });
        found.last().or_else(|| {
            let user = self.status?.user.as_ref()?.linux.as_ref()?;
            Some(User { uid: user.uid.try_into().ok()?, gid: user.gid.try_into().ok()? })
        })
    }

    /// Returns an ephemeral container that shares the processes and the privileges of this one, except `privileged` and `procMount`.
    pub(crate) fn container(&self, name: &str, image: &str, arguments: &[&str]) -> EphemeralContainer {
        let own = self.spec.security_context.clone().unwrap_or_default();
        let user = self.user();
        let security = SecurityContext {
            read_only_root_filesystem: Some(true),
            run_as_user: user.map(|it| it.uid.into()).or(own.run_as_user),
            run_as_group: user.map(|it| it.gid.into()).or(own.run_as_group),
            run_as_non_root: own.run_as_non_root,
            allow_privilege_escalation: own.allow_privilege_escalation,
            capabilities: own.capabilities,
            seccomp_profile: own.seccomp_profile,
            se_linux_options: own.se_linux_options,
            app_armor_profile: own.app_armor_profile,
            ..SecurityContext::default()
        };
        EphemeralContainer {
            target_container_name: Some(self.spec.name.clone()),
            ..container(name, image, arguments, security)
        }
    }
}

/// Returns an ephemeral container that runs a program of the operator's image.
pub(crate) fn container(name: &str, image: &str, arguments: &[&str], security: SecurityContext) -> EphemeralContainer {
    EphemeralContainer {
        name: name.into(),
        image: Some(image.into()),
        // The kubelet would replace variables in the arguments.
        command: Some([PROGRAM].iter().chain(arguments).map(|word| word.replace('$', "$$")).collect()),
        security_context: Some(security),
        termination_message_policy: Some("FallbackToLogsOnError".into()),
        ..EphemeralContainer::default()
    }
}

fn containers(pod: &Pod) -> impl Iterator<Item = &EphemeralContainer> {
    pod.spec.iter().flat_map(|spec| spec.ephemeral_containers.iter().flatten())
}

fn find<'a>(pod: &'a Pod, name: &str) -> Option<&'a EphemeralContainer> {
    containers(pod).find(|container| container.name == name)
}

fn reported_state<'a>(pod: &'a Pod, name: &str) -> Option<&'a ContainerState> {
    pod.status.as_ref()?.ephemeral_container_statuses.as_ref()?.iter().find(|it| it.name == name)?.state.as_ref()
}

/// Returns the names of the ephemeral containers of a pod, oldest first.
pub(crate) fn names(pod: &Pod) -> impl Iterator<Item = &str> {
    containers(pod).map(|container| container.name.as_str())
}

/// Returns the state of an ephemeral container, or `None` if the pod has none with this name.
pub(crate) fn state(pod: &Pod, name: &str) -> Option<State> {
    let image = find(pod, name)?.image.as_deref().unwrap_or_default();
    Some(match reported_state(pod, name) {
        Some(state) if has_wrong_architecture(state) => {
            let node = pod.spec.as_ref().and_then(|spec| spec.node_name.as_deref()).unwrap_or_default();
            let message = format!("build the image {image} for the architecture of node {node} too");
            if state.terminated.is_some() {
                State::Exited { status: ExitStatus::NotStarted, message }
            } else {
                State::Stuck(message)
            }
        }
        Some(ContainerState { terminated: Some(end), .. }) => {
            let message = end.message.clone().filter(|it| !it.is_empty());
            let message = message.unwrap_or_else(|| format!("exit code {}", end.exit_code));
            State::Exited { status: ExitStatus::from_code(end.exit_code), message }
        }
        Some(ContainerState { running: Some(_), .. }) => State::Running,
        Some(ContainerState { waiting: Some(waiting), .. }) => match waiting.reason.as_deref().unwrap_or_default() {
            "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" => {
                State::Stuck(format!("add a pull secret for the operator's image to the pod, which can't pull {image}"))
            }
            reason if reason.ends_with("Error") => State::Stuck(waiting.message.clone().unwrap_or_default()),
            _ => State::Starting,
        },
        _ => State::Starting,
    })
}

/// Returns whether a node can't execute or pull an image. Only the messages of the kernel and of the runtime say that.
fn has_wrong_architecture(ContainerState { terminated, waiting, .. }: &ContainerState) -> bool {
    let end = terminated.as_ref().and_then(|it| it.message.as_ref());
    let message = end.or(waiting.as_ref().and_then(|it| it.message.as_ref()));
    message.is_some_and(|text| ["exec format error", "no match for platform"].iter().any(|it| text.contains(it)))
}

/// Returns the value of an option in the command of an ephemeral container.
pub(crate) fn option<'a>(pod: &'a Pod, name: &str, option: &str) -> Option<&'a str> {
    find(pod, name)?.command.as_ref()?.iter().skip_while(|word| *word != option).nth(1).map(String::as_str)
}

/// Returns the time at which an ephemeral container has exited, rounded up to a whole second.
pub(crate) fn exited_at(pod: &Pod, name: &str) -> Option<DateTime<Utc>> {
    End::from(reported_state(pod, name)?.terminated.as_ref()?).at?.checked_add_signed(TimeDelta::seconds(1))
}

/// Returns the container that stops another one, or `None` if that one has ended or is being stopped.
pub(crate) fn stopper(pod: &Pod, name: &str) -> Option<EphemeralContainer> {
    let other = find(pod, name)?;
    let own = format!("{name}{STOPPER_SUFFIX}");
    (state(pod, name) == Some(State::Running) && state(pod, &own).is_none()).then(|| EphemeralContainer {
        name: own,
        image: other.image.clone(),
        command: Some([PROGRAM, "stop", name].map(String::from).into()),
        security_context: other.security_context.clone(),
        ..EphemeralContainer::default()
    })
}

pub(crate) fn is_stopper(name: &str) -> bool {
    name.ends_with(STOPPER_SUFFIX)
}

/// Returns the strategic merge patch of the subresource `ephemeralcontainers` that adds a container. Repeating it changes nothing.
pub(crate) fn patch(pod: &Pod, container: &EphemeralContainer) -> Value {
    json!({"metadata": {"uid": uid(pod)}, "spec": {"ephemeralContainers": [container]}})
}

/// Adds an ephemeral container to a pod.
pub(crate) async fn add(api: &Api<Pod>, pod: &Pod, container: &EphemeralContainer) -> Result<(), ApiFailure> {
    api.patch_ephemeral_containers(&pod.name_any(), &PatchParams::default(), &Patch::Strategic(patch(pod, container)))
        .await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn container_has_privileges_of_target_and_user_that_its_predecessor_found() {
        let security = json!({"privileged": true, "procMount": "Unmasked", "capabilities": {"drop": ["ALL"]}});
        let pod = serde_json::from_value(json!({
            "metadata": {},
            "spec": {
                "containers": [{"name": "istio-proxy"}, {"name": "shop", "securityContext": security}],
                "ephemeralContainers": [{"name": "first", "targetContainerName": "shop"}],
            },
            "status": {"ephemeralContainerStatuses": [{"name": "first", "state": {"terminated": {"exitCode": 7, "message": "999:0"}}}]},
        }))
        .unwrap();
        let container =
            json!(Target::find(&pod, None).unwrap().container("second", "image", &["Shop$$Lambda $(HOME)"]));
        let expected = json!({"capabilities": {"drop": ["ALL"]}, "readOnlyRootFilesystem": true, "runAsUser": 999, "runAsGroup": 0});
        assert_eq!((&container["securityContext"], &container["targetContainerName"]), (&expected, &json!("shop")));
        assert_eq!(container["command"][1], "Shop$$$$Lambda $$(HOME)");
        assert_eq!((stopper(&pod, "first"), state(&pod, "second")), (None, None));
    }

    #[test]
    fn image_for_another_architecture_is_named() {
        let end = json!({"terminated": {"exitCode": 255, "message": "exec /soak-operator: exec format error"}});
        let pod = json!({
            "spec": {"nodeName": "arm", "containers": [], "ephemeralContainers": [{"name": "a", "image": "soak:1"}]},
            "status": {"ephemeralContainerStatuses": [{"name": "a", "state": end}]},
        });
        let Some(State::Exited { message, .. }) = state(&serde_json::from_value(pod).unwrap(), "a") else { panic!() };
        assert_eq!(message, "build the image soak:1 for the architecture of node arm too");
    }
}
