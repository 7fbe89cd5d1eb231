//! State that the reconciles and the tasks of all runs share, and the names under which a run acts.

use std::{
    sync::{Arc, OnceLock},
    time::Instant,
};

use kube::ResourceExt;
use parking_lot::Mutex;

use super::{
    cache::RunCache,
    mutex::MutexWaiters,
    prepare::plans::PlanCache,
    redaction::Redactors,
    results::{definitions::DefinitionCache, provenance::RecentStarts, stores::Stores},
};
use crate::{
    controller::driver::{Caches, ControllerContext, wakeups::Wakeups},
    telemetry::Traces,
};
use soak_actions::{
    faults::InjectionLimits,
    steps::{RunIdentity, StepSettings},
};
use soak_api::{RunState, SoakRun, records::RunRef};
use soak_expr::Scope;
use soak_net::cluster::{client::Account, success_cache::SuccessCache};
use soak_plan::{Plan, StepKey};

/// State that all runs share.
pub struct RunContext {
    pub controller: ControllerContext,
    pub caches: Caches<RunCache>,
    pub wakeups: Wakeups<SoakRun>,
    pub mutex_waiters: MutexWaiters,
    pub plans: PlanCache,
    /// Digests of specs that were recently validated, with the service account of the validation.
    pub accepted_specs: SuccessCache<(String, Account)>,
    pub definitions: DefinitionCache,
    pub recent_starts: RecentStarts,
    pub stores: Stores,
    pub redactors: Redactors,
    pub traces: Option<Traces>,
    pub kubernetes_version: Mutex<String>,
    pub step_settings: StepSettings,
    pub injection_limits: Arc<InjectionLimits>,
    /// Settings of the helpers on nodes, if faults can use them.
    pub node_helper: Option<soak_actions::faults::HelperSettings>,
}

/// Data that a task needs, with the version of the run that requested the effect.
#[derive(Clone)]
pub struct TaskContext {
    pub ctx: Arc<RunContext>,
    pub plan: Arc<Plan>,
    pub run: Arc<SoakRun>,
    /// Time at which this reconcile sent its last write of the run, or `None` if it has not written the run.
    pub written_at: Option<Instant>,
    /// Variables of the current section. The tasks of a decision share them, because there can be hundreds of tasks.
    pub scope: Arc<OnceLock<Scope>>,
}

impl TaskContext {
    /// Returns the status of the run and the variables of a step, or `None` if the run has no status.
    pub fn step_scope(&self, key: &StepKey) -> Option<(&RunState, Scope)> {
        let status = self.run.status.as_ref()?;
        let section = self.scope.get_or_init(|| soak_plan::scope(&self.plan, &self.run, status));
        Some((status, soak_plan::step_scope(&self.plan, key, section).into_owned()))
    }
}

/// Returns the identity of the run for its steps.
pub fn run_identity(run: &SoakRun) -> RunIdentity {
    let metadata = &run.metadata;
    RunIdentity {
        name: metadata.name.clone().unwrap_or_default(),
        namespace: metadata.namespace.clone().unwrap_or_default(),
        uid: metadata.uid.clone().unwrap_or_default(),
        service_account: run.spec.service_account_name.clone(),
    }
}

/// Returns the reference to a run attempt for its records.
pub fn run_ref(run: &SoakRun, attempt: u32) -> RunRef {
    RunRef {
        name: run.name_any(),
        namespace: run.namespace().unwrap_or_default(),
        uid: run.uid().unwrap_or_default(),
        attempt,
    }
}
