//! Performs the effects of a search during its reconcile, with the permissions of the service account in its spec.

use serde_json::json;

use super::{SearchReconciler, notification};
use crate::controller::{
    driver::{ReconcileError, machine},
    owner::Task,
};
use soak_api::Reason;
use soak_engine::{schedule::Problem, search::SearchEffect};
use soak_plan::{
    PlanError, permissions,
    search::{self, SearchPlan},
};

fn task_for(effect: &SearchEffect) -> Option<Task> {
    Some(match effect {
        SearchEffect::Validate => Task::Validate,
        SearchEffect::Create(_) => Task::Create,
        SearchEffect::Abort { name, .. } => Task::Abort(name.clone()),
        SearchEffect::Delete { name, .. } => Task::Delete(name.clone()),
        SearchEffect::Notify => Task::Notify,
        SearchEffect::EmitEvent(_) => return None,
    })
}

impl SearchReconciler<'_> {
    /// Performs the effects of a decision. Returns whether there are new observations.
    pub(super) async fn perform_effects(&mut self, effects: Vec<SearchEffect>) -> Result<bool, ReconcileError> {
        let had_problem = self.cache.upkeep_problem().is_some();
        self.cache.retain_tasks(&effects.iter().filter_map(task_for).collect::<Vec<_>>());
        let mut has_changed = false;
        for effect in effects {
            let Some(task) = task_for(&effect).filter(|task| !self.cache.is_backing_off(task)) else { continue };
            let done = match effect {
                SearchEffect::EmitEvent(_) => continue,
                SearchEffect::Validate => self.validate().await.map(|plan| self.observation.plan = Some(plan)),
                SearchEffect::Create(index) => self.create_run(index).await?,
                SearchEffect::Abort { name, uid } => self.client().abort(&name, &uid).await.map(|()| {
                    self.observation
                        .runs
                        .iter_mut()
                        .filter(|run| run.uid == uid)
                        .for_each(|run| run.is_stopping = true);
                }),
                SearchEffect::Delete { name, uid } => {
                    let result = self.client().delete(&name, &uid, None).await;
                    result.map(|()| self.observation.runs.retain(|run| run.uid != uid))
                }
                SearchEffect::Notify => {
                    notification::send(&self.ctx.runs, &self.search).await.map(|()| self.observation.is_notified = true)
                }
            };
            match done {
                Ok(()) => {
                    has_changed = true;
                    self.cache.record_success(&task);
                }
                Err(problem) => has_changed |= self.cache.record_failure(task, problem),
            }
        }
        Ok(has_changed || had_problem != self.cache.upkeep_problem().is_some())
    }

    /// Checks the permissions, the question, and the runs at both ends of the search.
    async fn validate(&self) -> Result<SearchPlan, Problem> {
        let invalid = |error: PlanError| Problem { reason: Reason::InvalidSpec, message: error.to_string() };
        let (client, name) = (self.client(), self.search.run_name(0));
        search::check(&self.search).map_err(invalid)?;
        let [first, last] = search::outer_runs(&self.search).map(|mut run| {
            run["metadata"]["name"] = json!(name);
            run
        });
        client.dry_run(&name, &first).await?;
        client.check_permissions(permissions::for_search(&self.search.spec)).await?;
        let template = match search::template_name(&self.search) {
            Some(template) => Some(client.template(template).await?),
            None => None,
        };
        search::check_parameters(&self.search, template.as_ref()).map_err(invalid)?;
        let resolve = |run| search::resolve(run, template.as_ref()).map_err(invalid);
        let specs = [resolve(&first)?, resolve(&last)?];
        // The parser relies on the limits of the schema, which don't apply to templates.
        for (mut run, spec) in [first, last].into_iter().zip(&specs).filter(|_| template.is_some()) {
            run["spec"] = json!(spec);
            client.dry_run(&name, &run).await?;
        }
        SearchPlan::parse(&self.search, &specs).map_err(invalid)
    }

    /// Creates a run, unless its template has changed. An existing run of this search counts as created.
    async fn create_run(&mut self, index: usize) -> Result<Result<(), Problem>, ReconcileError> {
        let validated = match self.observation.plan.take() {
            Some(plan) => Ok(plan),
            None => self.validate().await,
        };
        let plan = match validated {
            Ok(plan) => self.observation.plan.insert(plan),
            Err(problem) => return Ok(Err(problem)),
        };
        let Some(status) = &self.search.status else { return Ok(Ok(())) };
        if status.template_digest.as_ref() != Some(&plan.digest) {
            let message = "The SoakTemplate has changed, so new runs can't be compared with the earlier ones".into();
            return Ok(Err(Problem { reason: Reason::SpecChanged, message }));
        }
        let (name, manifest) =
            (self.search.run_name(index), plan.run(&self.search, index, status.runs[index].candidate));
        // The intent must be recent, so that no other replica has already created and deleted the run.
        if !machine::is_recent(self.written_at) {
            machine::write_status(self).await?;
        }
        Ok(self.client().create(&name, &manifest).await?.and_then(|run| {
            self.add_fetched_run(&run).then_some(()).ok_or_else(|| Problem {
                reason: Reason::AlreadyExists,
                message: format!("SoakRun {name} already exists and was not created by this search; delete it"),
            })
        }))
    }
}
