//! Ephemeral containers that run a program of the operator's image next to a container, with no more than its privileges.
//!
//! The API can only add such a container. Its name says what it is for, and the status of the pod how it has ended, so the operator needs
//! no other state.

use chrono::{DateTime, TimeDelta, Utc};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, ResourceExt,
    api::{DynamicObject, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::declared_containers::choose_application;
use soak_expr::parse_quantity;
use soak_helper::{ExitStatus, PROGRAM, ephemeral::User};
use soak_net::cluster::{error::ApiFailure, kinds::uid};

/// Fields of the target's security context that an ephemeral container shares.
const SHARED_PRIVILEGES: [&str; 8] = [
    "runAsUser",
    "runAsGroup",
    "runAsNonRoot",
    "allowPrivilegeEscalation",
    "capabilities",
    "seccompProfile",
    "seLinuxOptions",
    "appArmorProfile",
];

/// Container next to which a program runs.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) pod: &'a DynamicObject,
    pub(crate) spec: &'a Value,
    pub(crate) status: &'a Value,
}

/// State of an ephemeral container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Starting,
    /// The container doesn't start, for this cause with its cure.
    Stuck(String),
    Running,
    Exited {
        status: ExitStatus,
        message: String,
    },
}

/// End of a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct End {
    /// Unset if the status has only the ends of later containers.
    pub(crate) at: Option<DateTime<Utc>>,
    /// Whether the kernel has killed the container for lack of memory.
    pub(crate) is_out_of_memory: bool,
}

fn items<'a>(pod: &'a DynamicObject, part: &str, field: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    pod.data[part][field].as_array().into_iter().flatten()
}

impl<'a> Target<'a> {
    /// Returns the container with a name, or else that of the application.
    pub(crate) fn find(pod: &'a DynamicObject, name: Option<&str>) -> Option<Self> {
        let names = items(pod, "spec", "containers").filter_map(|container| container["name"].as_str());
        let name = name.or_else(|| choose_application(pod, names))?;
        let find = |part, fields: [&str; 2]| {
            items(pod, part, fields[0]).chain(items(pod, part, fields[1])).find(|it| it["name"] == name)
        };
        let status = find("status", ["containerStatuses", "initContainerStatuses"]).unwrap_or(&Value::Null);
        Some(Self { pod, spec: find("spec", ["containers", "initContainers"])?, status })
    }

    /// Returns the ID of the container if it runs.
    pub(crate) fn running_id(&self) -> Option<&'a str> {
        self.status["containerID"].as_str().filter(|id| !id.is_empty() && !self.status["state"]["running"].is_null())
    }

    pub(crate) fn restarts(&self) -> u64 {
        self.status["restartCount"].as_u64().unwrap_or(0)
    }

    pub(crate) fn image(&self) -> &'a str {
        self.spec["image"].as_str().unwrap_or_default()
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.status["ready"] == true
    }

    /// Returns the end of the container that ran after a number of restarts, or `None` if it still runs.
    pub(crate) fn end_after(&self, restarts: u64) -> Option<End> {
        let is_waiting = !self.status["state"]["waiting"].is_null();
        // The kubelet counts a restart only when the next container starts.
        let state = match (self.restarts().checked_sub(restarts)?, is_waiting) {
            (0, false) => self.status["state"].get("terminated")?,
            (0, true) | (1, false) => &self.status["lastState"]["terminated"],
            _ => &Value::Null,
        };
        let at = state["finishedAt"].as_str().and_then(|at| at.parse().ok());
        Some(End { at, is_out_of_memory: state["reason"] == "OOMKilled" })
    }

    pub(crate) fn memory_limit(&self) -> Option<f64> {
        let limit = |it: &Value| parse_quantity(it["resources"]["limits"]["memory"].as_str()?);
        limit(self.spec).or_else(|| limit(&self.pod.data["spec"]))
    }

    /// Returns the user of the container if an earlier ephemeral container or the container runtime has found it. The image can set it.
    pub(crate) fn user(&self) -> Option<User> {
        let own =
            items(self.pod, "spec", "ephemeralContainers").filter(|it| it["targetContainerName"] == self.spec["name"]);
        let found = own.filter_map(|it| match state(self.pod, it["name"].as_str()?)? {
            State::Exited { status: ExitStatus::OtherUser, message } => message.trim().parse().ok(),
            _ => None,
        });
        let id = |name: &str| u32::try_from(self.status["user"]["linux"][name].as_u64()?).ok();
        found.last().or_else(|| Some(User { uid: id("uid")?, gid: id("gid")? }))
    }

    /// Returns the manifest of an ephemeral container.
    pub(crate) fn container(&self, name: &str, image: &str, arguments: &[&str]) -> Value {
        let mut security = json!({"readOnlyRootFilesystem": true});
        for field in SHARED_PRIVILEGES.into_iter().filter(|field| !self.spec["securityContext"][field].is_null()) {
            security[field] = self.spec["securityContext"][field].clone();
        }
        if let Some(User { uid, gid }) = self.user() {
            (security["runAsUser"], security["runAsGroup"]) = (uid.into(), gid.into());
        }
        // The kubelet would replace variables in the arguments.
        let command: Vec<String> = [PROGRAM].iter().chain(arguments).map(|word| word.replace('$', "$$")).collect();
        json!({
            "name": name, "image": image, "command": command, "targetContainerName": self.spec["name"], "securityContext": security,
            "terminationMessagePolicy": "FallbackToLogsOnError",
        })
    }
}

/// Returns the names of the ephemeral containers of a pod, oldest first.
pub(crate) fn names(pod: &DynamicObject) -> impl Iterator<Item = &str> {
    items(pod, "spec", "ephemeralContainers").filter_map(|container| container["name"].as_str())
}

/// Returns the state of an ephemeral container, or `None` if the pod has none with this name.
pub(crate) fn state(pod: &DynamicObject, name: &str) -> Option<State> {
    let spec = items(pod, "spec", "ephemeralContainers").find(|it| it["name"] == name)?;
    let Some(status) = items(pod, "status", "ephemeralContainerStatuses").find(|it| it["name"] == name) else {
        return Some(State::Starting);
    };
    let (state, text) = (&status["state"], |value: &Value| value.as_str().unwrap_or_default().to_owned());
    if let Some(code) = state["terminated"]["exitCode"].as_i64() {
        let status = ExitStatus::from_code(i32::try_from(code).unwrap_or(1));
        let message = Some(text(&state["terminated"]["message"])).filter(|it| !it.is_empty());
        return Some(State::Exited { status, message: message.unwrap_or_else(|| format!("exit code {code}")) });
    }
    Some(match &*text(&state["waiting"]["reason"]) {
        _ if !state["running"].is_null() => State::Running,
        "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" => State::Stuck(format!(
            "add a pull secret for the operator's image to the pod, which can't pull {}",
            text(&spec["image"])
        )),
        reason if reason.ends_with("Error") => State::Stuck(text(&state["waiting"]["message"])),
        _ => State::Starting,
    })
}

/// Returns the value of an option in the command of an ephemeral container.
pub(crate) fn option<'a>(pod: &'a DynamicObject, name: &str, option: &str) -> Option<&'a str> {
    let command = items(pod, "spec", "ephemeralContainers").find(|it| it["name"] == name)?["command"].as_array()?;
    command.iter().skip_while(|word| *word != option).nth(1)?.as_str()
}

/// Returns the time at which an ephemeral container has exited, rounded up to a whole second.
pub(crate) fn exited_at(pod: &DynamicObject, name: &str) -> Option<DateTime<Utc>> {
    let status = items(pod, "status", "ephemeralContainerStatuses").find(|it| it["name"] == name)?;
    status["state"]["terminated"]["finishedAt"]
        .as_str()?
        .parse::<DateTime<Utc>>()
        .ok()?
        .checked_add_signed(TimeDelta::seconds(1))
}

/// Returns the manifest of the container that stops another one, or `None` if that one has ended or is being stopped.
pub(crate) fn stopper(pod: &DynamicObject, name: &str) -> Option<Value> {
    let other = items(pod, "spec", "ephemeralContainers").find(|it| it["name"] == name)?;
    let own = format!("{name}-stop");
    (state(pod, name) == Some(State::Running) && state(pod, &own).is_none()).then(|| {
        json!({"name": own, "image": other["image"], "command": [PROGRAM, "stop", name], "securityContext": other["securityContext"]})
    })
}

/// Returns the strategic merge patch of the subresource `ephemeralcontainers` that adds a container. Repeating it changes nothing.
pub(crate) fn patch(pod: &DynamicObject, container: &Value) -> Value {
    json!({"metadata": {"uid": uid(pod)}, "spec": {"ephemeralContainers": [container]}})
}

/// Adds an ephemeral container to a pod.
pub(crate) async fn add(api: &Api<Pod>, pod: &DynamicObject, container: &Value) -> Result<(), ApiFailure> {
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
        let container = Target::find(&pod, None).unwrap().container("second", "image", &["Shop$$Lambda $(HOME)"]);
        let expected = json!({"capabilities": {"drop": ["ALL"]}, "readOnlyRootFilesystem": true, "runAsUser": 999, "runAsGroup": 0});
        assert_eq!((&container["securityContext"], &container["targetContainerName"]), (&expected, &json!("shop")));
        assert_eq!(container["command"][1], "Shop$$$$Lambda $$(HOME)");
        assert_eq!((stopper(&pod, "first"), state(&pod, "second")), (None, None));
    }
}
