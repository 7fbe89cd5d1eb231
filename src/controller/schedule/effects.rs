//! Performs the effects of a schedule during its reconcile, with the permissions of the service account in its spec.

use std::collections::BTreeMap;

use kube::{
    Api, Resource, ResourceExt,
    api::{ApiResource, DeleteParams, DynamicObject, Preconditions},
};
use serde_json::json;

use super::{ScheduleReconciler, cache::Task};
use crate::controller::driver::{ReconcileError, machine};
use soak_api::{Reason, SoakRun, SoakTemplate, spec::fields::check_run};
use soak_engine::schedule::{Problem, ScheduleEffect};
use soak_expr::blocking::run_blocking;
use soak_limits::clock;
use soak_net::cluster::{
    access,
    client::Account,
    error::{ApiFailure, Class},
    kinds::Kind,
    object::{ObjectClient, PatchKind, WriteMode},
};
use soak_plan::{Plan, PlanError, run::template};

fn task_for(effect: &ScheduleEffect) -> Option<Task> {
    Some(match effect {
        ScheduleEffect::Validate => Task::Validate,
        ScheduleEffect::Create { .. } => Task::Create,
        ScheduleEffect::Abort { name, .. } => Task::Abort(name.clone()),
        ScheduleEffect::Delete { name, .. } => Task::Delete(name.clone()),
        ScheduleEffect::EmitEvent(_) => return None,
    })
}

impl ScheduleReconciler<'_> {
    /// Performs the effects of a decision. Returns whether there are new observations.
    pub(super) async fn perform_effects(&mut self, effects: Vec<ScheduleEffect>) -> Result<bool, ReconcileError> {
        let (mut has_changed, had_problem) = (false, self.cache.upkeep_problem().is_some());
        self.cache.retain_tasks(&effects.iter().filter_map(task_for).collect::<Vec<_>>());
        for effect in effects {
            let Some(task) = task_for(&effect).filter(|task| !self.cache.is_backing_off(task)) else { continue };
            let done = match effect {
                ScheduleEffect::EmitEvent(_) => continue,
                ScheduleEffect::Validate => {
                    let result = self.validate_template().await;
                    self.template_accepted = result.is_ok();
                    has_changed |= self.template_accepted;
                    result
                }
                ScheduleEffect::Create { name, scheduled_at } => {
                    // The intent must be recent, so that no other replica has already created the run.
                    if !machine::is_recent(self.written_at) {
                        machine::write_status(self).await?;
                    }
                    let manifest = self.schedule.run(&name, Some(scheduled_at));
                    let result = self.create_run(&name, &manifest).await?;
                    has_changed |= result.is_ok();
                    result
                }
                ScheduleEffect::Abort { name, uid } => self.abort_run(&name, &uid).await,
                ScheduleEffect::Delete { name, uid } => self.delete_run(&name, &uid).await,
            };
            match done {
                Ok(()) => {
                    has_changed |= had_problem;
                    self.cache.record_success(&task);
                }
                Err(problem) => has_changed |= self.cache.record_failure(task, problem),
            }
        }
        Ok(has_changed)
    }

    fn account(&self) -> Account {
        Account {
            namespace: self.schedule.namespace().unwrap_or_default(),
            name: self.schedule.spec.service_account_name.clone(),
        }
    }

    /// Returns a client for a run of the schedule that uses the schedule's service account.
    fn run_client(&self, name: &str) -> Result<ObjectClient, Problem> {
        let cluster = self.ctx.controller.clusters.operator_cluster();
        let client = cluster.clients.client(&self.account()).map_err(|error| Problem {
            reason: Reason::InvalidSpec,
            message: format!("spec.serviceAccountName: {error}"),
        })?;
        let resource = ApiResource::erase::<SoakRun>(&());
        let kind = Kind { resource, namespaced: true, watchable: true, scalable: false };
        let namespace = self.schedule.namespace().unwrap_or_default();
        Ok(cluster.object(client, kind, &namespace, name))
    }

    /// Validates the run template with a server-side dry run, and checks the permissions that the schedule needs to
    /// manage its runs.
    async fn validate_template(&self) -> Result<(), Problem> {
        // The API server would also reject an unknown field, but doesn't name the accepted fields.
        check_run(&self.schedule.spec.run_template.spec, "spec.runTemplate.spec")
            .map_err(|error| Problem { reason: Reason::InvalidSpec, message: error.to_string() })?;
        let now = clock::now();
        let name = self.schedule.run_name(now);
        let manifest = self.schedule.run(&name, Some(now));
        self.dry_run(&name, &manifest).await?;
        self.check_permissions().await?;
        self.check_plan(&name, manifest).await
    }

    async fn dry_run(&self, name: &str, manifest: &serde_json::Value) -> Result<(), Problem> {
        match self.run_client(name)?.create(manifest, WriteMode::DryRun).await {
            Err(failure) if failure.class != Class::AlreadyExists => Err(api_problem(&failure)),
            _ => Ok(()),
        }
    }

    async fn check_permissions(&self) -> Result<(), Problem> {
        let account = self.account();
        let mut permissions = BTreeMap::new();
        for requirement in soak_plan::permissions::for_schedule(&self.schedule.spec).known {
            let required = requirement.permissions(&SoakRun::plural(&()), true, &account.namespace);
            permissions.extend(required.into_iter().map(|permission| (permission, requirement.field.clone())));
        }
        match access::describe_missing_permissions(
            self.ctx.controller.clusters.operator_cluster(),
            "",
            &account,
            &permissions,
        )
        .await
        {
            Ok(None) => Ok(()),
            Ok(Some(missing)) => {
                Err(Problem { reason: Reason::PermissionDenied, message: format!("{missing}; grant it with a Role") })
            }
            Err(failure) => Err(api_problem(&failure)),
        }
    }

    /// Checks rules that the schema can't express, such as expressions, references between steps and template
    /// parameters.
    async fn check_plan(&self, name: &str, mut manifest: serde_json::Value) -> Result<(), Problem> {
        let invalid_template = |error: PlanError| Problem {
            reason: Reason::InvalidSpec,
            message: format!("spec.runTemplate is invalid: {error}"),
        };
        let parse_error = |error: serde_json::Error| invalid_template(PlanError::new("spec", error.to_string()));
        let run: SoakRun = serde_json::from_value(manifest.clone()).map_err(parse_error)?;
        let spec = match &run.spec.template_ref {
            None => run.spec,
            Some(reference) => {
                let account = self.account();
                let templates: Api<SoakTemplate> =
                    Api::namespaced(self.ctx.controller.client.clone(), &account.namespace);
                let found = templates.get_opt(&reference.name).await.map_err(|error| api_problem(&error.into()))?;
                let found = found.ok_or_else(|| Problem {
                    reason: Reason::NotFound,
                    message: format!(
                        "SoakTemplate {} does not exist in namespace {}",
                        reference.name, account.namespace
                    ),
                })?;
                let spec = template::resolve(&found.spec, &run.spec, &template::specified_fields(&manifest["spec"]))
                    .map_err(invalid_template)?;
                // The parser relies on the limits of the schema, which don't apply to templates.
                manifest["spec"] = json!(spec);
                self.dry_run(name, &manifest).await?;
                spec
            }
        };
        run_blocking(|| Plan::parse(&spec).map(drop)).map_err(invalid_template)
    }

    /// Creates a run. An existing run of this schedule counts as created.
    async fn create_run(
        &mut self,
        name: &str,
        manifest: &serde_json::Value,
    ) -> Result<Result<(), Problem>, ReconcileError> {
        let client = match self.run_client(name) {
            Ok(client) => client,
            Err(problem) => return Ok(Err(problem)),
        };
        let created = match client.create(manifest, WriteMode::ShortTimeout).await {
            Ok(created) => serde_json::to_value(created).and_then(serde_json::from_value).ok(),
            Err(failure) if failure.class == Class::AlreadyExists => self.fetch_run(name).await?,
            Err(failure) => return Ok(Err(api_problem(&failure))),
        };
        let problem = |reason: Reason, message| Ok(Err(Problem { reason, message }));
        let Some(created) = created else {
            let message = format!("run {name} was deleted by another client; retrying");
            return problem(Class::Transient.reason(), message);
        };
        match self.owned_run(&created) {
            Some(run) => {
                self.found_runs.push(run);
                Ok(Ok(()))
            }
            None => problem(
                Class::AlreadyExists.reason(),
                format!("SoakRun {name} already exists and was not created by this schedule; rename or delete it"),
            ),
        }
    }

    async fn abort_run(&self, name: &str, uid: &str) -> Result<(), Problem> {
        let patch = json!({"metadata": {"uid": uid}, "spec": {"abort": true}});
        match self.run_client(name)?.patch(PatchKind::Merge, None, &patch, WriteMode::ShortTimeout).await {
            Ok(_) => Ok(()),
            Err(failure) if matches!(failure.class, Class::NotFound | Class::Conflict) => Ok(()),
            Err(failure) => Err(api_problem(&failure)),
        }
    }

    /// Deletes a finished run, unless it has changed since it was observed. A rerun may have started it again.
    async fn delete_run(&self, name: &str, uid: &str) -> Result<(), Problem> {
        let version = self.runs().into_iter().find(|(run, _)| run.uid == uid).map(|(_, version)| version);
        let parameters = DeleteParams {
            preconditions: Some(Preconditions { uid: Some(uid.to_owned()), resource_version: version }),
            ..DeleteParams::background()
        };
        let runs: Api<DynamicObject> = self.run_client(name)?.api();
        match runs.delete(name, &parameters).await.map_err(ApiFailure::from) {
            Ok(_) => Ok(()),
            Err(failure) if matches!(failure.class, Class::NotFound | Class::Conflict) => Ok(()),
            Err(failure) => Err(api_problem(&failure)),
        }
    }
}

/// Returns the problem for a request that the API server rejected.
fn api_problem(failure: &ApiFailure) -> Problem {
    match failure.class {
        Class::Invalid => Problem {
            reason: Reason::InvalidSpec,
            message: format!("the API server rejected spec.runTemplate: {}", failure.message),
        },
        class => Problem { reason: class.reason(), message: failure.message.clone() },
    }
}
