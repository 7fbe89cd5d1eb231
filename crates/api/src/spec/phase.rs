//! Phases and their steps.

use kube::{KubeSchema, core::cel::Rule};
use serde::{Deserialize, Serialize};

use super::step::{Action, MAX_EXPRESSION_BYTES, StepBody, is_false};
use crate::Duration;

/// Field that contains the members of a parallel group.
const PARALLEL: &str = "parallel";

/// Returns the rule that exactly one of the fields in `kinds` and `more` is set. `what` is the subject of the error message.
pub(crate) fn exactly_one(what: &str, kinds: &[&str], more: &[&str]) -> Rule {
    let fields = [kinds, more].concat();
    let set: Vec<String> = fields.iter().map(|field| format!("has(self.{field})")).collect();
    Rule::new(format!("[{}].exists_one(set, set)", set.join(", ")))
        .message(format!("{what} must have exactly one of {}", fields.join(", ")).as_str())
}

/// Policy for repeating a failed step or phase.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Retry {
    /// Maximum number of retries after the first attempt, from 1 to 100.
    #[schemars(range(min = 1, max = 100))]
    pub limit: u32,
    /// Delay before the first retry. It doubles with each further retry, up to 5m. Defaults to 1s.
    pub backoff: Option<Duration>,
    /// CEL condition on `failure`, which has `reason`, `message`, `transient`, `exitCode` and `class`. A retry starts only if it is true.
    /// If unset, each failure is retried.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub when: Option<String>,
}

/// Value that a step returns.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct Output {
    /// Name of the output. Later expressions read its value as `steps.STEP.outputs.NAME`.
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[A-Za-z_][A-Za-z0-9_]*$"))]
    pub name: String,
    /// CEL expression for the value, which must be a number, a boolean or a string. It can read `object`, the object of the step, or in an
    /// `http` step `response`.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub value: String,
}

/// Member of a parallel group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = exactly_one("a parallel step", Action::KINDS, &[]))]
pub struct ParallelStep {
    /// Name of the step. It must be unique within the group.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Action of the step.
    #[serde(flatten)]
    pub body: StepBody,
}

/// Maximum number of items for which a step runs.
pub const MAX_ITEMS: u32 = 64;

/// Items for which a step runs, one after the other. Exactly one field is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct ForEach {
    /// List of items. Each can contain parameters, as in `${params.NAME}`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_ITEMS), inner(length(max = 1024)))]
    pub items: Vec<String>,
    /// Name of a parameter that contains the items, separated by commas. If it is empty, the step doesn't run.
    #[schemars(length(min = 1, max = 63))]
    pub parameter: Option<String>,
    /// Name of an earlier `list` step. The items are the names of the listed objects. The steps for these items are called `STEP/1`, `STEP/2`
    /// and so on.
    #[schemars(length(min = 1, max = 40))]
    pub step: Option<String>,
}

/// Step of a phase.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = exactly_one("a step", Action::KINDS, &[PARALLEL]))]
#[x_kube(validation = (
    "!(has(self.background) && self.background && has(self.parallel))",
    "background must not be set for a parallel group"
))]
pub struct Step {
    /// Name of the step. It must be unique within the phase.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Whether the step runs in the background, while the next steps run. It is stopped after the last one. A pod then fails only if it
    /// exits with an error, and a `wait` step fails if its condition is not met.
    #[serde(default, skip_serializing_if = "is_false")]
    pub background: bool,
    /// CEL condition on `object`, the object of this background step. The next step starts when it is true, or by default when the object
    /// exists and, for a Job, a pod is ready. Only for the kinds `job`, `resource` and `inject`. For a `pod` step, set the readiness probe
    /// of its first container instead. `pendingTimeout` limits the wait.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub ready_condition: Option<String>,
    /// Items for which the step runs, one after the other. Its expressions read the item as `item`. The steps for the items are called
    /// `STEP/ITEM`, or `STEP/1`, `STEP/2` and so on if an item can't be a name. Not for parallel groups.
    pub for_each: Option<ForEach>,
    /// Whether a failed step of a parallel group stops the others. Defaults to `true`. If `false`, the others finish before the phase fails.
    pub fail_fast: Option<bool>,
    /// Steps that start together, up to 16. The next step starts after all of them have finished.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub parallel: Vec<ParallelStep>,
    /// Action of the step.
    #[serde(flatten)]
    pub body: StepBody,
}

/// Phase of a cycle. Its steps run in order.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Phase {
    /// Name of the phase. It must be unique within the run.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// CEL condition under which the phase runs. If it is false when the phase would start, all of its steps are skipped.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub when: Option<String>,
    /// Whether the phase runs at the end of each cycle, even if an earlier phase failed, the cycle timed out or the run was aborted. A failed
    /// step doesn't prevent the next ones. These phases must be the last ones. `cleanupTimeout` limits their total duration.
    #[serde(default, skip_serializing_if = "is_false")]
    pub finally: bool,
    /// Maximum duration of an attempt of the phase, including retries of its steps. If unset, only the timeout of the cycle applies.
    #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
    pub timeout: Option<Duration>,
    /// Policy for repeating the phase if one of its steps fails. Without it, the cycle fails.
    pub retry: Option<Box<Retry>>,
    /// Repair after a load has not recovered from the fault of an `inject` step. With it, the phase continues after such a step has
    /// failed, and later cycles skip a fault from which the load has not recovered. The cycle still fails.
    pub on_not_recovered: Option<Box<Repair>>,
    /// How often the fault of an `inject` step occurs. Defaults to `Fixed`.
    pub fault_policy: Option<FaultPolicy>,
    /// Steps of the phase, which run in order.
    #[schemars(length(min = 1, max = 32))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub steps: Vec<Step>,
}

/// How often the faults of a phase occur.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum FaultPolicy {
    /// Each fault occurs once in each cycle.
    Fixed,
    /// The first occurrence of a fault is repeated at once while it leaves something that `podLeaks.residues` measures, up to four times in
    /// all, or 22 for a burst. A fault that has caused a finding, or that has no peers, is skipped from then on. Not for faults in the
    /// background or in groups.
    Adaptive,
}

/// Repair of a system that doesn't recover by itself.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Repair {
    /// Workload of the fault's target pods, such as a Deployment. The step `NAME/replace` replaces the pods that the `target` of the fault
    /// selects, and waits until this object is ready and the load has recovered.
    pub replace_pods_of: super::step::ResourceRef,
    /// Has no effect. Each repair first tries a pause of the load, and then replaces one pod at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strategy: Option<RepairStrategy>,
}

/// Way to replace pods that don't recover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum RepairStrategy {
    /// Value of stored runs, which is read as `Careful`.
    AllAtOnce,
    /// The load pauses, and then one pod is replaced at a time.
    Careful,
}
