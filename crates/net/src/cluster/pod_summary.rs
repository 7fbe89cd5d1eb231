//! Summary of a pod with the data that steps need. It takes less memory than the pod.

mod watched;

use chrono::{DateTime, TimeDelta, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{OwnerReference, Time};

use super::{RunRef, WakeupKind};
use soak_api::{
    checkpoint::{SectionKind, StepKey},
    names::{ARTIFACTS_CONTAINER, GROUP, label},
};
use watched::{RegularContainer, WatchedState};

pub use watched::{WatchedPod, WatchedPodSpec, WatchedPodStatus};

pub(super) use watched::WatchedContainerStatus;

/// Maximum length of a string in bytes. Termination messages are stored in full, because the kubelet limits them.
const MAX_TEXT: usize = 512;
const MAX_TERMINATION_MESSAGE: usize = 4_096;
/// Maximum length of the command and the arguments of a container together, in bytes.
const MAX_COMMAND: usize = 4_096;
/// Maximum number of init containers.
const MAX_CONTAINERS: usize = 64;
/// Maximum number of other containers: 64 of a step, and those that admission webhooks add.
const MAX_REGULAR_CONTAINERS: usize = 128;
/// Memory of a summary without its text, in bytes. Rounded up, because memory is reserved in units of this size.
const BYTES_WITHOUT_TEXT: usize = 4_096;
/// Maximum duration in a pod, in seconds. Calculations with the longest duration of the API would panic.
const MAX_SECONDS: i64 = 1 << 31;
/// Conditions that explain the failure of a step.
const CONDITIONS: [&str; 2] = ["PodScheduled", "DisruptionTarget"];

/// Condition of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodCondition {
    /// Type, such as `PodScheduled`.
    pub type_: String,
    /// Whether its status is `True`.
    pub is_true: bool,
    pub reason: String,
    pub message: String,
}

/// State of a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContainerState {
    /// The container has not started, or waits for a restart.
    Waiting {
        /// Reason from the kubelet.
        reason: String,
        /// Message from the kubelet.
        message: String,
    },
    /// The container is running.
    Running {
        /// Start time.
        since: Option<DateTime<Utc>>,
    },
    /// The container has exited.
    Terminated {
        /// Exit code. If a signal terminated the container, 128 plus the number of the signal.
        exit_code: i32,
        /// Reason from the kubelet.
        reason: String,
        /// Termination message of the container.
        message: String,
        started_at: Option<DateTime<Utc>>,
        finished_at: Option<DateTime<Utc>>,
    },
}

/// Container of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerSummary {
    pub name: String,
    pub state: ContainerState,
    /// Whether the readiness probe succeeds. True without a probe.
    pub is_ready: bool,
    /// Number of restarts.
    pub restarts: i32,
    /// Whether this is an init container that keeps running next to the other containers.
    pub is_sidecar: bool,
}

/// Program that a container executes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ContainerCommand {
    pub image: String,
    /// Image with its digest. Empty until the node has pulled the image.
    pub image_id: String,
    /// Entrypoint. Empty for that of the image.
    pub command: Vec<String>,
    pub args: Vec<String>,
    /// Working directory. Unset for that of the image.
    pub working_dir: Option<String>,
}

/// Pod of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodSummary {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    /// Run that created the pod.
    pub run: RunRef,
    /// Step attempt that the pod executes, according to its labels.
    pub step_attempt: Option<StepKey>,
    /// Run attempt and number of a worker of a load, according to its labels.
    pub worker: Option<(u32, u32)>,
    /// Node to which the pod is assigned.
    pub node: Option<String>,
    /// `Pending`, `Running`, `Succeeded`, `Failed` or `Unknown`.
    pub phase: String,
    /// Reason for the phase, such as `Evicted` or `DeadlineExceeded`.
    pub reason: String,
    /// Message for the phase.
    pub message: String,
    pub created_at: Option<DateTime<Utc>>,
    /// Time at which the kubelet accepted the pod.
    pub started_at: Option<DateTime<Utc>>,
    /// Time at which the grace period of the deletion ends.
    pub deletion_timestamp: Option<DateTime<Utc>>,
    /// Grace period of the deletion.
    pub deletion_grace_seconds: Option<i64>,
    /// Grace period in the spec.
    pub termination_grace_seconds: i64,
    /// Deadline in the spec.
    pub active_deadline_seconds: Option<i64>,
    /// Conditions that explain the failure of a step.
    pub conditions: Box<[PodCondition]>,
    /// Container of the step, which is the first one in its manifest. Unset until the kubelet has reported its status.
    pub main_container: Option<ContainerSummary>,
    pub init_containers: Box<[ContainerSummary]>,
    /// Program of the step's container.
    pub command: ContainerCommand,
    /// Whether the spec has the container that provides the artifacts.
    pub has_artifacts_container: bool,
    /// Whether the containers in the manifest have terminated, while one that an admission webhook has added keeps the pod running.
    pub has_leftover_containers: bool,
    /// Whether the pod no longer exists. The other fields have their last known values.
    pub is_deleted: bool,
}

/// Returns the run that controls a pod. The label of the pod must name the same run. On another cluster, only the label and annotations
/// name the run.
pub(super) fn find_run(pod: &WatchedPod, remote: bool) -> Option<RunRef> {
    let metadata = &pod.metadata;
    let (name, uid) = if remote {
        let annotations = metadata.annotations.as_ref()?;
        (annotations.get(label::RUN)?, annotations.get(label::CREATED_BY)?)
    } else {
        let group = format!("{GROUP}/");
        let is_run = |owner: &&OwnerReference| {
            owner.controller == Some(true) && owner.kind == "SoakRun" && owner.api_version.starts_with(&group)
        };
        let owner = metadata.owner_references.iter().flatten().find(is_run)?;
        (&owner.name, &owner.uid)
    };
    if metadata.labels.as_ref()?.get(label::RUN_UID) != Some(uid) {
        return None;
    }
    let namespace = metadata.namespace.clone()?;
    Some(RunRef { kind: WakeupKind::Run, namespace, name: name.clone(), uid: uid.clone() })
}

impl PodSummary {
    /// Creates the summary of a pod. Returns `None` if the pod does not belong to a run.
    pub fn from_pod(pod: WatchedPod, remote: bool) -> Option<Self> {
        let run = find_run(&pod, remote)?;
        Self::from_run_pod(pod, run)
    }

    /// Creates the summary of a pod that belongs to `run`.
    pub(super) fn from_run_pod(pod: WatchedPod, run: RunRef) -> Option<Self> {
        let WatchedPod { metadata, spec, status } = pod;
        let limit = |seconds: i64| seconds.clamp(0, MAX_SECONDS);
        // Kubernetes doesn't allow longer names, but the API server of another cluster can return anything.
        if [&run.name, &run.uid]
            .into_iter()
            .chain(&metadata.name)
            .chain(&metadata.uid)
            .any(|name| name.len() > MAX_TEXT)
        {
            return None;
        }
        let labels = metadata.labels.unwrap_or_default();
        let annotations = metadata.annotations.unwrap_or_default();
        let init = spec.init_containers.unwrap_or_default();
        let sidecars: Vec<&str> = init
            .iter()
            .filter(|container| container.restart_policy.as_deref() == Some("Always"))
            .map(|container| container.name.as_str())
            .collect();
        // Pods of earlier versions of the operator lack the annotation.
        let declared = annotations.get(label::CONTAINERS).map(String::as_str);
        let main_name = declared.and_then(|names| names.split(',').next());
        let first = spec.containers.into_iter().find(|container| main_name.is_none_or(|name| container.name == name));
        let first = first.unwrap_or_default();
        let statuses = status.container_statuses.unwrap_or_default();
        let has_leftover_containers = declared.is_some_and(|names| has_leftover_containers(names, &statuses));
        let mut main = statuses.into_iter().find(|container| container.name == first.name);
        let image_id = main.as_mut().map(|main| std::mem::take(&mut main.image_id));
        let conditions = status
            .conditions
            .unwrap_or_default()
            .into_iter()
            .filter(|condition| CONDITIONS.contains(&condition.type_.as_str()))
            .map(|condition| PodCondition {
                is_true: condition.status == "True",
                type_: condition.type_,
                reason: truncate(condition.reason, MAX_TEXT),
                message: truncate(condition.message, MAX_TEXT),
            })
            .collect();
        Some(Self {
            name: metadata.name?,
            step_attempt: parse_step_attempt(&labels, &annotations),
            worker: parse_worker(&labels),
            namespace: run.namespace.clone(),
            run,
            uid: metadata.uid?,
            node: spec.node_name.map(|name| truncate(Some(name), MAX_TEXT)),
            phase: truncate(status.phase, MAX_TEXT),
            reason: truncate(status.reason, MAX_TEXT),
            message: truncate(status.message, MAX_TEXT),
            created_at: metadata.creation_timestamp.as_ref().and_then(convert_time),
            started_at: status.start_time.as_deref().and_then(parse_time),
            deletion_grace_seconds: metadata.deletion_grace_period_seconds.map(limit),
            deletion_timestamp: metadata.deletion_timestamp.as_ref().and_then(convert_time),
            termination_grace_seconds: spec.termination_grace_period_seconds.map_or(30, limit),
            active_deadline_seconds: spec.active_deadline_seconds.map(limit),
            conditions,
            main_container: main.map(|status| summarize_container(status, false)),
            init_containers: status
                .init_container_statuses
                .unwrap_or_default()
                .into_iter()
                .take(MAX_CONTAINERS)
                .map(|status| {
                    let sidecar = sidecars.contains(&status.name.as_str());
                    summarize_container(status, sidecar)
                })
                .collect(),
            command: summarize_command(first, image_id),
            has_artifacts_container: sidecars.contains(&ARTIFACTS_CONTAINER),
            has_leftover_containers,
            is_deleted: false,
        })
    }

    /// Returns the estimated memory of the summary, in bytes.
    pub(super) fn bytes(&self) -> usize {
        BYTES_WITHOUT_TEXT + format!("{self:?}").len()
    }

    /// Returns a condition by its type.
    pub fn condition(&self, type_: &str) -> Option<&PodCondition> {
        self.conditions.iter().find(|condition| condition.type_ == type_)
    }

    /// Returns the time at which the deletion was requested.
    pub fn deletion_requested_at(&self) -> Option<DateTime<Utc>> {
        Some(self.deletion_timestamp? - TimeDelta::seconds(self.deletion_grace_seconds.unwrap_or(0)))
    }

    /// Returns the container that provides the artifacts. Returns `None` until the kubelet has reported its status.
    pub fn artifacts_container(&self) -> Option<&ContainerSummary> {
        self.init_containers.iter().find(|container| container.name == ARTIFACTS_CONTAINER && container.is_sidecar)
    }

    /// Returns whether the step's container has started.
    pub fn has_started(&self) -> bool {
        self.main_container.as_ref().is_some_and(|main| !matches!(main.state, ContainerState::Waiting { .. }))
    }

    /// Returns whether the step's container or the whole pod has finished.
    pub fn has_ended(&self) -> bool {
        self.is_deleted
            || matches!(self.phase.as_str(), "Succeeded" | "Failed")
            || self.main_container.as_ref().is_some_and(|main| matches!(main.state, ContainerState::Terminated { .. }))
    }
}

type Map = std::collections::BTreeMap<String, String>;

fn parse_worker(labels: &Map) -> Option<(u32, u32)> {
    Some((labels.get(label::RUN_ATTEMPT)?.parse().ok()?, labels.get(label::WORKER)?.parse().ok()?))
}

/// Reads the step attempt from the labels of a pod. The path of the step is in an annotation, because labels allow neither slashes nor
/// more than 63 characters.
fn parse_step_attempt(labels: &Map, annotations: &Map) -> Option<StepKey> {
    let number = |name: &str| labels.get(name)?.parse().ok();
    let phase = truncate(Some(labels.get(label::PHASE)?.clone()), MAX_TEXT);
    let section = match phase.as_str() {
        "setup" => SectionKind::Setup,
        "cleanup" => SectionKind::Cleanup,
        _ => SectionKind::Cycle,
    };
    let step = annotations.get(label::STEP).cloned().or_else(|| Some(labels.get(label::STEP)?.replace('.', "/")))?;
    Some(StepKey {
        run_attempt: number(label::RUN_ATTEMPT)?,
        section,
        cycle: number(label::CYCLE)?,
        phase,
        step: truncate(Some(step), MAX_TEXT),
        attempt: number(label::STEP_ATTEMPT)?,
    })
}

/// Returns whether all containers with the `declared` names have terminated, and another one has not.
fn has_leftover_containers(declared: &str, statuses: &[WatchedContainerStatus]) -> bool {
    let statuses = || statuses.iter().take(MAX_REGULAR_CONTAINERS);
    let has_ended = |status: &WatchedContainerStatus| status.state.as_ref().is_some_and(|it| it.terminated.is_some());
    let mut names = declared.split(',').take(MAX_REGULAR_CONTAINERS);
    names.all(|name| statuses().any(|status| status.name == name && has_ended(status))) && !statuses().all(has_ended)
}

fn summarize_container(status: WatchedContainerStatus, sidecar: bool) -> ContainerSummary {
    let WatchedState { running, terminated, waiting } = status.state.unwrap_or_default();
    let state = if let Some(terminated) = terminated {
        ContainerState::Terminated {
            exit_code: terminated.exit_code,
            reason: truncate(terminated.reason, MAX_TEXT),
            message: truncate(terminated.message, MAX_TERMINATION_MESSAGE),
            started_at: terminated.started_at.as_deref().and_then(parse_time),
            finished_at: terminated.finished_at.as_deref().and_then(parse_time),
        }
    } else if let Some(running) = running {
        ContainerState::Running { since: running.started_at.as_deref().and_then(parse_time) }
    } else {
        let waiting = waiting.unwrap_or_default();
        ContainerState::Waiting {
            reason: truncate(waiting.reason, MAX_TEXT),
            message: truncate(waiting.message, MAX_TEXT),
        }
    };
    ContainerSummary {
        name: truncate(Some(status.name), MAX_TEXT),
        state,
        is_ready: status.ready != Some(false),
        restarts: status.restart_count,
        is_sidecar: sidecar,
    }
}

fn summarize_command(container: RegularContainer, image_id: Option<String>) -> ContainerCommand {
    let RegularContainer { name: _, image, command, args, working_dir } = container;
    let mut room = MAX_COMMAND;
    let mut truncate_all = |list: Option<Vec<String>>| {
        let mut kept = Vec::new();
        for text in list.unwrap_or_default() {
            if room == 0 {
                break;
            }
            let text = truncate_lines(text, room);
            // An empty argument needs memory, too.
            room = room.saturating_sub(text.len().max(16));
            kept.push(text);
        }
        kept
    };
    ContainerCommand {
        command: truncate_all(command),
        args: truncate_all(args),
        image: truncate(image, MAX_TEXT),
        image_id: truncate(image_id, MAX_TEXT),
        working_dir: working_dir.map(|path| truncate(Some(path), MAX_TEXT)),
    }
}

/// Truncates a string between two lines, so that redaction finds each secret value as a whole. Marks the omitted end with an ellipsis.
fn truncate_lines(text: String, limit: usize) -> String {
    if text.len() <= limit {
        return text;
    }
    let start = soak_api::text::head(&text, limit.saturating_sub('…'.len_utf8()));
    format!("{}…", start.rfind('\n').map_or("", |end| &start[..=end]))
}

/// Converts a time from the API. The kubelet sets unknown times to values before 1970.
pub fn convert_time(time: &Time) -> Option<DateTime<Utc>> {
    DateTime::from_timestamp(time.0.as_second(), time.0.subsec_nanosecond().try_into().unwrap_or(0))
        .filter(|time| time.timestamp() > 0)
}

fn parse_time(text: &str) -> Option<DateTime<Utc>> {
    convert_time(&Time(text.parse().ok()?))
}

fn truncate(text: Option<String>, limit: usize) -> String {
    text.map_or_else(String::new, |text| soak_api::text::head(&text, limit).to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn summary_has_command_and_image_digest_of_first_container() {
        let first = json!({"name": "main", "image": "load:1", "command": ["sh", "-c"], "args": ["./load"], "workingDir": "/srv"});
        let pod: WatchedPod = serde_json::from_value(json!({
            "metadata": {"name": "p", "uid": "1"},
            "spec": {"containers": [first, {"name": "sidecar", "image": "proxy:1"}]},
            "status": {"containerStatuses": [{"name": "sidecar", "imageID": "proxy@sha256:1"}, {"name": "main", "imageID": "load@sha256:2"}]},
        }))
        .unwrap();
        let run = RunRef { kind: WakeupKind::Run, namespace: "n".into(), name: "r".into(), uid: "u".into() };
        let command = PodSummary::from_run_pod(pod, run).unwrap().command;
        assert_eq!((command.image.as_str(), command.image_id.as_str()), ("load:1", "load@sha256:2"));
        assert_eq!((command.command, command.args), (vec!["sh".into(), "-c".into()], vec!["./load".into()]));
        assert_eq!(command.working_dir.as_deref(), Some("/srv"));
    }

    #[test]
    fn container_of_step_is_found_by_name() {
        let (running, failed) = (json!({"running": {}}), json!({"terminated": {"exitCode": 1}}));
        for (declared, upload, has_leftovers) in
            [("load", &running, true), ("load,upload", &running, false), ("load,upload", &failed, true)]
        {
            let states = [("proxy", &running), ("load", &failed), ("upload", upload)];
            let pod = json!({
                "metadata": {"name": "p", "uid": "1", "annotations": {label::CONTAINERS: declared}},
                "spec": {"containers": states.map(|(name, _)| json!({"name": name, "image": name}))},
                "status": {"containerStatuses": states.map(|(name, state)| json!({"name": name, "state": state}))},
            });
            let run = RunRef { kind: WakeupKind::Run, namespace: "n".into(), name: "r".into(), uid: "u".into() };
            let pod = PodSummary::from_run_pod(serde_json::from_value(pod).unwrap(), run).unwrap();
            assert!(pod.has_ended());
            assert_eq!(
                (pod.command.image.as_str(), pod.has_leftover_containers),
                ("load", has_leftovers),
                "{declared}"
            );
        }
    }

    #[test]
    fn long_command_is_cut_between_lines() {
        let script = "secret-value\n".repeat(1_000);
        let container = RegularContainer { args: Some(vec![script, "next".into()]), ..RegularContainer::default() };
        let args = summarize_command(container, None).args;
        assert!(args[0].len() <= MAX_COMMAND && args[0].ends_with("secret-value\n…"), "{args:?}");
        let many = RegularContainer { args: Some(vec![String::new(); 1_000_000]), ..RegularContainer::default() };
        assert!(summarize_command(many, None).args.len() <= MAX_COMMAND / 16);
    }

    #[test]
    fn out_of_range_time_in_status_does_not_interrupt_watch() {
        let time = "9999-12-31T23:59:59Z";
        let state = json!({"running": {"startedAt": time}, "terminated": {"startedAt": time, "finishedAt": time}});
        let condition = json!({"type": "Ready", "status": "True", "lastProbeTime": time, "lastTransitionTime": time});
        let status = json!({"startTime": time, "conditions": [condition], "containerStatuses": [{"state": state}]});
        assert!(serde_json::from_value::<WatchedPod>(json!({"status": status})).is_ok());
        assert_eq!(parse_time(time), None);
    }
}
