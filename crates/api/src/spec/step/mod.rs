//! Step kinds, with one file per kind and a list of all kinds.
//!
//! Strings can contain CEL expressions in `${...}`. Conditions are CEL expressions without `${...}` (see docs/reference/expressions.md).
//!
//! This folder may use the other specs, but no status.

mod apply;
mod artifacts;
mod assert;
mod behavior;
mod body;
mod delete;
mod http;
mod inject;
mod job;
mod list;
mod load;
mod patch;
mod pod;
mod resource;
mod scale;
pub(crate) mod schema;
mod service;
mod sleep;
mod wait;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub use apply::ApplyStep;
pub use artifacts::{Artifacts, DEFAULT_DIRECTORY};
pub use assert::{AssertStep, Assertion};
pub use behavior::{Awaits, Behavior, Runner, StartBehavior, StopBehavior};
pub use body::{Action, StepBody, StepType};
pub use delete::DeleteStep;
pub use http::{Header, HttpStep, check_target};
pub use inject::InjectStep;
pub use job::JobStep;
pub use list::ListStep;
pub use load::{LoadStep, TimedLoad};
pub use patch::{PatchStep, PatchType};
pub use pod::PodStep;
pub use resource::ResourceStep;
pub use scale::ScaleStep;
pub use service::{HttpService, Scheme, is_service_path, proxy_verb};
pub use sleep::SleepStep;
pub use wait::WaitStep;

/// Lists all step kinds: field of [`StepBody`], name in a manifest, variant of [`Action`], and struct.
///
/// Passes the list to the macro in brackets, after its arguments. All code that depends on the list uses this macro.
#[macro_export]
macro_rules! step_kinds {
    ([$($then:tt)+] $arguments:tt) => {
        $($then)+! { $arguments
            /// Pod to run. The exit code of its first container determines whether the step succeeds.
            pod "pod" Pod(PodStep);
            /// Job to run, for steps that need completions, parallelism or a pod failure policy.
            job "job" Job(JobStep);
            /// Condition on an object to wait for.
            wait "wait" Wait(WaitStep);
            /// Object to create or change with server-side apply.
            apply "apply" Apply(ApplyStep);
            /// Patch to apply to an existing object.
            patch "patch" Patch(PatchStep);
            /// Number of replicas to set on an object.
            scale "scale" Scale(ScaleStep);
            /// Object to delete.
            delete "delete" Delete(DeleteStep);
            /// Object of any kind to create. The step waits until the object meets its success or failure condition.
            resource "resource" Resource(ResourceStep);
            /// Objects to list. The step returns the outputs `count` and `names` (comma-separated). Both omit objects
            /// that are being deleted. The output `terminating` is the number of those objects.
            list "list" List(ListStep);
            /// HTTP request that the operator sends.
            http "http" Http(HttpStep);
            /// Load to send. In the background, it lasts until the phase ends. Checks and expressions read its results as `loads.STEP`.
            load "load" Load(LoadStep);
            /// Fault to inject. The step waits until the fault is reverted and the system has recovered. It returns the outputs `fault`,
            /// `targets`, `injectedAt`, `activeSeconds` and `timeToRecoverSeconds`. If the fault is reversible, the step also
            /// returns `revertedAt`. Under load, `failedRequests` and `failingSeconds` are added when the cycle ends.
            inject "inject" Inject(InjectStep);
            /// Conditions to check once.
            assert "assert" Assert(AssertStep);
            /// Time to wait.
            sleep "sleep" Sleep(SleepStep);
        }
    };
}

/// Matches an [`Action`] of any kind: `each_kind!(&action, step => step.templates())`.
#[macro_export]
macro_rules! each_kind {
    ($action:expr, $step:ident => $what:expr) => {
        $crate::step_kinds!([$crate::match_kind] ($action, $step => $what))
    };
}

/// Expands to the `match` expression of [`each_kind`].
#[macro_export]
macro_rules! match_kind {
    (
        ($action:expr, $step:ident => $what:expr)
        $($(#[$doc:meta])* $field:ident $name:literal $variant:ident($type:ident);)+
    ) => {
        match $action {
            $($crate::spec::step::Action::$variant($step) => $what,)+
        }
    };
}

/// Maximum length of an expression in bytes.
pub const MAX_EXPRESSION_BYTES: u32 = 4_096;

/// Properties of a step kind that are needed to plan a step. `crates/actions/src/steps` contains the code that executes it.
pub trait StepSpec: Serialize {
    /// Behavior of an attempt.
    const BEHAVIOR: Behavior;

    /// Returns the behavior of an attempt. For some kinds, it depends on the fields of the step.
    fn behavior(&self) -> Behavior {
        Self::BEHAVIOR
    }

    /// Returns the time after which the engine lets an attempt succeed.
    fn pause(&self) -> Option<crate::Duration> {
        None
    }

    /// Returns the spec of the injection that the step creates. Its fields can contain `${...}`.
    fn injection(&self) -> Option<&Value> {
        None
    }

    /// Returns the object that the step deletes.
    fn deleted_object(&self) -> Option<&ResourceRef> {
        None
    }

    /// Returns the fields that can contain `${...}`. By default, these are all fields.
    fn templates(&self) -> Value {
        serde_json::to_value(self).unwrap_or_default()
    }

    /// Returns the conditions of the step, and the variable that they and the outputs can read.
    fn conditions(&self) -> Conditions<'_> {
        Conditions::default()
    }

    /// Returns the role or cluster on which the step acts. `None` stands for the operator's cluster.
    fn cluster(&self) -> Option<&str> {
        None
    }

    /// Returns whether the step acts on the operator's cluster even if it names another cluster.
    fn runs_on_operator_cluster(&self) -> bool {
        false
    }

    /// Returns the object that the step creates and the operator deletes later.
    fn created_object(&self) -> Option<CreatedObject> {
        None
    }

    /// Checks the values that the schema accepts because they could contain `${...}`.
    ///
    /// # Errors
    ///
    /// Returns the name of an invalid field and what it accepts.
    fn check_constants(&self) -> Result<(), (&'static str, &'static str)> {
        Ok(())
    }

    /// Sorts lists whose order has no meaning.
    fn sort_lists(&mut self) {}
}

/// Conditions of a step, each with the name of its field.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conditions<'a> {
    /// Condition under which the step succeeds.
    pub success: Option<(&'static str, &'a str)>,
    /// Condition under which the step fails.
    pub failure: Option<(&'static str, &'a str)>,
    /// Variable that conditions and outputs can read in addition to the general ones.
    pub subject: Option<&'static str>,
}

impl Conditions<'_> {
    /// Returns no conditions, but a variable for outputs.
    pub const fn for_outputs(subject: &'static str) -> Self {
        Self { success: None, failure: None, subject: Some(subject) }
    }
}

/// Object that a step creates.
#[derive(Clone, Debug)]
pub struct CreatedObject {
    /// `apiVersion`, `kind`, `name` and `namespace` of the object. They can contain `${...}`.
    pub reference: Value,
    /// Scope after which the object is deleted.
    pub delete_after: DeleteAfter,
    /// Whether an object without a name gets the name of the step attempt.
    pub named_by_attempt: bool,
}

impl CreatedObject {
    fn by_manifest(manifest: &Value, until: DeleteAfter, named_by_attempt: bool) -> Self {
        let head = json!({
            "apiVersion": manifest.get("apiVersion"),
            "kind": manifest.get("kind"),
            "name": manifest.pointer("/metadata/name"),
            "namespace": manifest.pointer("/metadata/namespace"),
        });
        Self { reference: head, delete_after: until, named_by_attempt }
    }
}

/// Reference to an object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceRef {
    /// API version of the object, such as `apps/v1`.
    #[schemars(length(min = 1, max = 317))]
    pub api_version: String,
    /// Kind of the object, such as `StatefulSet`.
    #[schemars(length(min = 1, max = 63))]
    pub kind: String,
    /// Name of the object.
    #[schemars(length(min = 1, max = 1024))]
    pub name: String,
    /// Namespace of the object. Defaults to the namespace of the run or injection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub namespace: Option<String>,
}

/// Scope after which an object that a step created is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DeleteAfter {
    /// The object is deleted when the phase ends.
    Phase,
    /// The object is deleted when the cycle ends.
    Cycle,
    /// The object is deleted when the run ends, after its cleanup.
    #[default]
    Run,
    /// The object is not deleted.
    Never,
}

const fn default_true() -> bool {
    true
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
pub(crate) const fn is_false(value: &bool) -> bool {
    !*value
}
