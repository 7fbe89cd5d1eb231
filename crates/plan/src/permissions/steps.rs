//! Permissions of each kind of step.

use serde_json::{Value, json};

use super::{
    Necessity, Requirements, faults, own_kind,
    requirement::{Collector, Objects},
};
use crate::{Plan, run::StepPlan};
use soak_api::spec::step::{Action, DeleteAfter, proxy_verb};
use soak_expr::Scope;

const WATCH: &[&str] = &["list", "watch"];
const MANAGE: &[&str] = &["create", "get", "patch", "delete"];

/// Adds the requirements of a step on each cluster that it can use.
pub(super) fn add(found: &mut Requirements, step: &StepPlan, plan: &Plan, scope: &Scope) {
    for cluster in plan.clusters.possible_clusters_or_default(step.action.cluster()) {
        // A cluster without a kubeconfig is the operator's.
        let cluster = if plan.clusters.secret_ref(&cluster).is_some() { cluster.as_str() } else { "" };
        let mut collector =
            found.collector(&step.field, if step.action.runs_on_operator_cluster() { "" } else { cluster }, scope);
        collector.needs_kind = true;
        add_action(&mut collector, &step.action);
        if let Some(template) = step.action.injection() {
            let mut collector = found.collector(&step.field, cluster, scope);
            collector.necessity = if step.when.is_empty() { Necessity::Required } else { Necessity::Expected };
            faults::add(&mut collector, template);
        }
    }
}

pub(super) fn add_action(collector: &mut Collector<'_>, action: &Action) {
    let pods = Objects::pods(&Value::Null);
    let referenced = |reference| Objects::referenced(&json!(reference));
    match action {
        Action::Pod(_) | Action::Load(_) => {
            collector.add(MANAGE, &pods);
            collector.add(&["get"], &pods.subresource("log"));
            // On its own cluster, the operator watches the pods of all runs.
            if !collector.cluster.is_empty() {
                collector.add(WATCH, &pods);
            }
        }
        Action::Job(_) => {
            collector.add(&[MANAGE, WATCH].concat(), &Objects::of("batch/v1", "Job"));
            let necessity = Necessity::Optional("the records lack the exit codes and logs of failed pods");
            collector.add_as(necessity, &["list"], &pods);
            collector.add_as(necessity, &["get"], &pods.subresource("log"));
        }
        Action::Wait(step) => collector.add(WATCH, &referenced(&step.object_ref).without_name()),
        Action::List(step) => collector.add(&["list"], &referenced(&step.reference())),
        Action::Apply(step) => {
            let delete = (step.delete_after != DeleteAfter::Never).then_some("delete");
            let verbs: Vec<_> = ["create", "get", "patch"].into_iter().chain(delete).collect();
            collector.add(&verbs, &Objects::in_manifest(&step.manifest));
        }
        Action::Patch(step) => {
            collector
                .add(&["patch"], &Objects { subresource: json!(step.subresource), ..referenced(&step.object_ref) });
        }
        Action::Scale(step) => {
            collector.add(&["patch"], &referenced(&step.object_ref).subresource("scale"));
            if step.wait {
                collector.add(WATCH, &referenced(&step.object_ref).without_name());
            }
        }
        Action::Delete(step) => {
            collector.add(&["get", "delete"], &referenced(&step.object_ref));
            if step.wait {
                collector.add(WATCH, &referenced(&step.object_ref).without_name());
            }
        }
        Action::Resource(step) => {
            let objects = Objects::in_manifest(&step.manifest).without_name();
            collector.add(&["create", "get", "delete", "list", "watch"], &objects);
        }
        Action::Http(step) => {
            if let Some(service) = &step.service {
                collector.add(&[proxy_verb(step.method.as_deref())], &Objects::service(&json!(service)));
            }
        }
        Action::Inject(_) => collector.add(&[MANAGE, WATCH].concat(), &own_kind("FailureInjection")),
        Action::Assert(_) | Action::Sleep(_) => {}
    }
}
