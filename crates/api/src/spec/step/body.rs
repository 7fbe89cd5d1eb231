//! Types that are generated from the list of step kinds.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    ApplyStep, AssertStep, Behavior, Conditions, CreatedObject, DeleteStep, HttpStep, InjectStep, JobStep, ListStep,
    LoadStep, MAX_EXPRESSION_BYTES, PatchStep, PodStep, ResourceRef, ResourceStep, Runner, ScaleStep, SleepStep,
    StepSpec, WaitStep, is_false,
};
use crate::{
    Duration, each_kind,
    spec::phase::{Output, Retry},
    step_kinds,
};

macro_rules! declare {
    (() $($(#[$doc:meta])* $field:ident $name:literal $variant:ident($type:ident);)+) => {
        /// Action of a step, with its timeouts, retries and outputs. Exactly one of the kinds is set.
        #[serde_with::skip_serializing_none]
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
        #[serde(rename_all = "camelCase")]
        pub struct StepBody {
            /// CEL condition under which the step runs. If it is false when the step would start, the step is skipped. It can also read the
            /// samples of monitors as `monitors.NAME`.
            #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
            pub when: Option<String>,
            /// Whether the phase continues if the step fails. The phase can then succeed.
            #[serde(default, skip_serializing_if = "is_false")]
            pub continue_on_failure: bool,
            /// Maximum duration of a step attempt. For a `pod` step, it starts when the pod is running. Defaults to 30m, or to the
            /// time that a `sleep`, `load` or `inject` step needs. A `pod`, `job`, `load`, `resource` or `inject` step in the background runs until its phase ends.
            #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
            pub timeout: Option<Duration>,
            /// Maximum time for the pods of a `pod` or `load` step to start, including image pulls and init containers, and for a background step to
            /// become ready. For all kinds of steps, also the maximum time to wait for a quota. Defaults to 5m.
            #[x_kube(validation = ("self.matches('[1-9]')", "must be longer than 0s"))]
            pub pending_timeout: Option<Duration>,
            /// Policy for repeating the step if it fails. Without it, the phase fails.
            pub retry: Option<Box<Retry>>,
            /// Values that the step returns from its object or response. Pods write them to `outputsFile` instead.
            #[serde(default, skip_serializing_if = "Vec::is_empty")]
            #[schemars(length(max = 16))]
            #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
            pub outputs: Vec<Output>,
            $(
                $(#[$doc])*
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub $field: Option<Box<$type>>,
            )+
        }

        impl StepBody {
            /// Returns the action, or `None` unless exactly one kind is set.
            pub fn action(&self) -> Option<Action> {
                let mut set = [$(self.$field.clone().map(Action::$variant)),+].into_iter().flatten();
                set.next().filter(|_| set.next().is_none())
            }

            /// Sorts lists whose order has no meaning. The API server doesn't consider a different order as a change.
            pub fn sort_lists(&mut self) {
                self.outputs.sort_by(|a, b| a.name.cmp(&b.name));
                $(
                    if let Some(step) = &mut self.$field {
                        step.sort_lists();
                    }
                )+
            }
        }

        /// Action of a step.
        #[derive(Clone, Debug)]
        pub enum Action {
            $(
                $(#[$doc])*
                $variant(Box<$type>),
            )+
        }

        /// Kind of a step, without its fields.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, strum::VariantArray, strum::IntoStaticStr)]
        pub enum StepType {
            $(
                $(#[$doc])*
                #[strum(serialize = $name)]
                $variant,
            )+
        }

        impl Action {
            /// Names of all kinds in a manifest.
            pub const KINDS: &[&str] = &[$($name),+];

            /// Returns the kind of the step.
            pub const fn type_(&self) -> StepType {
                match self {
                    $(Self::$variant(_) => StepType::$variant,)+
                }
            }

            /// Returns the name of the kind in a manifest.
            pub fn kind(&self) -> &'static str {
                self.type_().into()
            }
        }
    };
}

step_kinds!([declare]());

impl Action {
    /// Returns the behavior of an attempt.
    pub fn behavior(&self) -> Behavior {
        each_kind!(self, step => step.behavior())
    }

    /// Returns the time after which the engine lets an attempt succeed.
    pub fn pause(&self) -> Option<Duration> {
        each_kind!(self, step => step.pause())
    }

    /// Returns whether the loads pause while the step is active.
    pub fn pauses_loads(&self) -> bool {
        matches!(self, Self::Sleep(sleep) if sleep.pause_loads)
    }

    /// Returns the spec of the injection that the step creates.
    pub fn injection(&self) -> Option<&Value> {
        each_kind!(self, step => step.injection())
    }

    /// Returns the object that the step deletes.
    pub fn deleted_object(&self) -> Option<&ResourceRef> {
        each_kind!(self, step => step.deleted_object())
    }

    /// Returns the fields that can contain `${...}`.
    pub fn templates(&self) -> Value {
        each_kind!(self, step => step.templates())
    }

    /// Returns the conditions of the step, and the variable that they and the outputs can read.
    pub fn conditions(&self) -> Conditions<'_> {
        each_kind!(self, step => step.conditions())
    }

    /// Returns the role or cluster on which the step acts. `None` stands for the operator's cluster.
    pub fn cluster(&self) -> Option<&str> {
        each_kind!(self, step => step.cluster())
    }

    /// Returns whether the step acts on the operator's cluster even if it names another cluster.
    pub fn runs_on_operator_cluster(&self) -> bool {
        each_kind!(self, step => step.runs_on_operator_cluster())
    }

    /// Returns whether the engine executes the step itself, without a request. A `load` step only waits for its load.
    pub fn is_internal(&self) -> bool {
        self.behavior().runner == Runner::Engine
    }

    /// See [`StepSpec::check_constants`].
    ///
    /// # Errors
    ///
    /// Returns the name of an invalid field and what it accepts.
    pub fn check_constants(&self) -> Result<(), (&'static str, &'static str)> {
        each_kind!(self, step => step.check_constants())
    }

    /// Returns the object that the step creates and the operator deletes later.
    pub fn created_object(&self) -> Option<CreatedObject> {
        each_kind!(self, step => step.created_object())
    }
}
