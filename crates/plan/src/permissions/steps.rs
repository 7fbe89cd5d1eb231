//! Applies the rules of a step to its fields.

use serde_json::json;

use super::{
    Necessity, Requirements, faults, kinds,
    requirement::{Collector, Objects},
    rule::{On, When},
    secrets,
};
use crate::{Plan, run::StepPlan};
use soak_api::spec::step::{Action, DeleteAfter, proxy_verb};
use soak_expr::Scope;

/// Adds the requirements of a step on each cluster that it can use. `is_phase_certain` says whether its phase has no condition.
pub(super) fn add(found: &mut Requirements, step: &StepPlan, is_phase_certain: bool, plan: &Plan, scope: &Scope) {
    for cluster in plan.clusters.possible_clusters_or_default(step.action.cluster()) {
        // A cluster without a kubeconfig is the operator's.
        let cluster = if plan.clusters.secret_ref(&cluster).is_some() { cluster.as_str() } else { "" };
        let mut collector =
            found.collector(&step.field, if step.action.runs_on_operator_cluster() { "" } else { cluster }, scope);
        collector.needs_kind = true;
        add_action(&mut collector, &step.action);
        if let Some(template) = step.action.injection() {
            let mut collector = found.collector(&step.field, cluster, scope);
            let is_certain = is_phase_certain && starts_in_each_cycle(step);
            collector.necessity = if is_certain { Necessity::Required } else { Necessity::Expected };
            faults::add(&mut collector, template);
        }
    }
    if let Action::Http(request) = &step.action {
        secrets::add_connection(found, "http", request.connection(), scope);
    }
    if let Some(template) = step.action.injection() {
        secrets::add_probes(found, template, scope);
    }
}

/// Adds the requirements of an injection that a `resource` step creates for the service account of the run. Such a fault can outlast a phase.
pub(super) fn add_own_injection(found: &mut Requirements, step: &StepPlan, account: &str, scope: &Scope) {
    let Action::Resource(resource) = &step.action else { return };
    let spec = &resource.manifest["spec"];
    let is_local = resource.cluster.is_none() && spec["kubeconfigSecretRef"].is_null();
    if resource.manifest["kind"] == "FailureInjection" && spec["serviceAccountName"] == account && is_local {
        let mut collector = found.collector(&step.field, "", scope);
        collector.necessity = Necessity::Expected;
        faults::add(&mut collector, spec);
    }
}

/// Returns whether nothing can skip a step. A run needs no permission for a fault that it never injects.
fn starts_in_each_cycle(step: &StepPlan) -> bool {
    step.when.is_empty() && step.timing.is_none_or(|timing| timing.probability >= 1.0 && timing.cycle_interval <= 1)
}

fn add_action(collector: &mut Collector<'_>, action: &Action) {
    let subject = subject(action);
    for rule in kinds::for_step(action.type_()) {
        let applies = match (rule.when, action) {
            (When::Always, _) => true,
            (When::OnOtherCluster, _) => !collector.cluster.is_empty(),
            (When::Waits, Action::Scale(step)) => step.wait,
            (When::Waits, Action::Delete(step)) => step.wait,
            (When::DeletesLater, Action::Apply(step)) => step.delete_after != DeleteAfter::Never,
            (When::HasService, Action::Http(step)) => step.service.is_some(),
            _ => false,
        };
        match (rule.on, action) {
            _ if !applies => {}
            (On::ServiceProxy, Action::Http(step)) => collector.add(&[proxy_verb(step.method.as_deref())], &subject),
            _ => rule.require(collector, &subject),
        }
    }
}

/// Returns the objects that a step names. Other steps act in the namespace of the run.
fn subject(action: &Action) -> Objects {
    let referenced = |reference| Objects::referenced(&json!(reference));
    match action {
        Action::Wait(step) => referenced(&step.object_ref),
        Action::Scale(step) => referenced(&step.object_ref),
        Action::Delete(step) => referenced(&step.object_ref),
        Action::Patch(step) => Objects { subresource: json!(step.subresource), ..referenced(&step.object_ref) },
        Action::List(step) => referenced(&step.reference()),
        Action::Apply(step) => Objects::in_manifest(&step.manifest),
        Action::Resource(step) => Objects::in_manifest(&step.manifest),
        Action::Http(step) => Objects::service(&json!(step.service)),
        Action::Pod(_)
        | Action::Job(_)
        | Action::Load(_)
        | Action::Inject(_)
        | Action::Assert(_)
        | Action::Sleep(_) => Objects::default(),
    }
}
