//! Performs the effects of a schedule during its reconcile, with the permissions of the service account in its spec.

use serde_json::json;

use super::ScheduleReconciler;
use crate::controller::{
    driver::{ReconcileError, machine},
    owner::Task,
};
use soak_api::{Reason, SoakRun, SoakSchedule, spec::fields::check_run};
use soak_engine::schedule::{Problem, ScheduleEffect};
use soak_expr::blocking::run_blocking;
use soak_limits::clock;
use soak_plan::{Plan, PlanError, permissions, run::template};

fn task_for(effect: &ScheduleEffect) -> Option<Task> {
    Some(match effect {
        ScheduleEffect::Validate => Task::Validate,
        ScheduleEffect::Create { .. } => Task::Create,
        ScheduleEffect::Abort { name, .. } => Task::Abort(name.clone()),
        ScheduleEffect::Delete { name, .. } => Task::Delete(name.clone()),
        ScheduleEffect::Remember { name, .. } => Task::Remember(name.clone()),
        ScheduleEffect::SelectWorkloads | ScheduleEffect::StartTest(_) => Task::Night,
        ScheduleEffect::Notify => Task::Notify,
        ScheduleEffect::DeleteUnlistedPages | ScheduleEffect::EmitEvent(_) => return None,
    })
}

impl ScheduleReconciler<'_> {
    /// Performs the effects of a decision. Returns whether there are new observations.
    pub(super) async fn perform_effects(&mut self, effects: Vec<ScheduleEffect>) -> Result<bool, ReconcileError> {
        let (mut has_changed, had_problem) = (false, self.cache.upkeep_problem().is_some());
        self.cache.retain_tasks(&effects.iter().filter_map(task_for).collect::<Vec<_>>());
        if effects.contains(&ScheduleEffect::DeleteUnlistedPages) {
            self.delete_unlisted_pages().await?;
        }
        let mut has_remembered = false;
        for effect in effects {
            let Some(task) = task_for(&effect).filter(|task| !self.cache.is_backing_off(task)) else { continue };
            let done = match effect {
                ScheduleEffect::DeleteUnlistedPages | ScheduleEffect::EmitEvent(_) => continue,
                // The next entry needs the page of this one in the status.
                ScheduleEffect::Remember { .. } if has_remembered => continue,
                ScheduleEffect::Remember { name, uid } => {
                    (has_remembered, has_changed) = (true, true);
                    let stored = self.remember(&name, &uid).await?;
                    stored.map(|entry| self.stored_entry = Some(entry))
                }
                ScheduleEffect::Validate => {
                    let result = self.validate_template().await;
                    self.template_accepted = result.is_ok();
                    has_changed |= self.template_accepted;
                    result
                }
                ScheduleEffect::Create { name, scheduled_at } => {
                    self.confirm_intent().await?;
                    let manifest = self.schedule.run(&name, Some(scheduled_at));
                    let result = self.create_run(&name, &manifest).await?;
                    has_changed |= result.is_ok();
                    result
                }
                ScheduleEffect::SelectWorkloads => self.select_workloads().await.inspect(|()| has_changed = true),
                ScheduleEffect::StartTest(workload) => {
                    self.confirm_intent().await?;
                    Box::pin(self.start_test(&workload)).await?.inspect(|()| has_changed = true)
                }
                ScheduleEffect::Notify => {
                    self.confirm_intent().await?;
                    self.notify().await.inspect(|()| has_changed = true)
                }
                ScheduleEffect::Abort { name, uid } => self.client().abort(&name, &uid).await,
                ScheduleEffect::Delete { name, uid } => {
                    let version = self.runs().into_iter().find(|(run, _)| run.uid == uid).map(|(_, version)| version);
                    self.client().delete(&name, &uid, version).await
                }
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

    /// Makes sure that the status is recent, so that no other replica has already acted on it.
    pub(super) async fn confirm_intent(&mut self) -> Result<(), ReconcileError> {
        if !machine::is_recent(self.written_at) {
            machine::write_status(self).await?;
        }
        Ok(())
    }

    /// Validates the run template with a server-side dry run, and checks the permissions that the schedule needs to
    /// manage its runs.
    async fn validate_template(&self) -> Result<(), Problem> {
        // The API server would also reject an unknown field, but doesn't name the accepted fields.
        check_run(&self.schedule.spec.run_template.spec, "spec.runTemplate.spec")
            .map_err(|error| Problem { reason: Reason::InvalidSpec, message: error.to_string() })?;
        let now = clock::now();
        let name = self.schedule.run_name(now);
        let spec = run_blocking(|| soak_generator::fleet::with_any_workload(self.schedule.spec.clone()))
            .map_err(|error| Problem { reason: Reason::InvalidSpec, message: error.to_string() })?;
        let manifest =
            SoakSchedule { metadata: self.schedule.metadata.clone(), spec, status: None }.run(&name, Some(now));
        self.client().dry_run(&name, &manifest).await?;
        self.client().check_permissions(permissions::for_schedule(&self.schedule.spec)).await?;
        self.check_plan(&name, manifest).await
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
                let found = self.client().template(&reference.name).await?;
                let spec = template::resolve(&found, &run.spec, &template::specified_fields(&manifest["spec"]))
                    .map_err(invalid_template)?;
                // The parser relies on the limits of the schema, which don't apply to templates.
                manifest["spec"] = json!(spec);
                self.client().dry_run(name, &manifest).await?;
                spec
            }
        };
        let check_test = |test| soak_generator::check_test(test).map_err(|refusal| refusal.in_spec());
        run_blocking(|| spec.test.as_deref().map_or(Ok(()), check_test).and_then(|()| Plan::check(&spec).map(drop)))
            .map_err(invalid_template)
    }

    /// Creates a run. An existing run of this schedule counts as created.
    async fn create_run(
        &mut self,
        name: &str,
        manifest: &serde_json::Value,
    ) -> Result<Result<(), Problem>, ReconcileError> {
        Ok(self.client().create(name, manifest).await?.and_then(|created| {
            let run = self.owned_run(&created).ok_or_else(|| Problem {
                reason: Reason::AlreadyExists,
                message: format!(
                    "SoakRun {name} already exists and was not created by this schedule; rename or delete it"
                ),
            })?;
            self.found_runs.push(run);
            Ok(())
        }))
    }
}
