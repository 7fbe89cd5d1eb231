//! Requests about the runs of a schedule or a search. All changes use the permissions of the service account in its spec.

use std::collections::BTreeMap;

use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ApiResource, DeleteParams, DynamicObject, Preconditions},
};
use serde_json::{Value, json};

use crate::controller::{
    driver::{self, ControllerContext, ReconcileError},
    watched::run::CachedRun,
};
use soak_api::{Reason, SoakRun, SoakSchedule, SoakTemplate, spec::soaktemplate::SoakTemplateSpec};
use soak_engine::schedule::Problem;
use soak_net::cluster::{
    access,
    client::Account,
    error::{ApiFailure, Class},
    kinds::Kind,
    object::{ObjectClient, PatchKind, WriteMode},
};
use soak_plan::permissions::Requirements;

/// Client for the runs in the namespace of a service account.
pub(crate) struct RunClient<'a> {
    pub(crate) ctx: &'a ControllerContext,
    pub(crate) account: Account,
}

impl RunClient<'_> {
    /// Returns the client of the service account.
    pub(crate) fn account_client(&self) -> Result<Client, Problem> {
        self.ctx.clusters.operator_cluster().clients.client(&self.account).map_err(|error| Problem {
            reason: Reason::InvalidSpec,
            message: format!("spec.serviceAccountName: {error}"),
        })
    }

    fn client(&self, name: &str) -> Result<ObjectClient, Problem> {
        self.object::<SoakRun>(name)
    }

    fn object<K: Resource<DynamicType = ()>>(&self, name: &str) -> Result<ObjectClient, Problem> {
        let kind = Kind { resource: ApiResource::erase::<K>(&()), namespaced: true, watchable: true, scalable: false };
        Ok(self.ctx.clusters.operator_cluster().object(self.account_client()?, kind, &self.account.namespace, name))
    }

    /// Creates or updates the schedule of a workload, and returns it. Users keep control of `suspend`.
    pub(crate) async fn apply_schedule(&self, schedule: &SoakSchedule) -> Result<SoakSchedule, Problem> {
        let mut manifest = json!(schedule);
        manifest["spec"].as_object_mut().map(|spec| spec.remove("suspend"));
        let client = self.object::<SoakSchedule>(&schedule.name_any())?;
        let applied = client.patch(PatchKind::Apply { force: true }, None, &manifest, WriteMode::ShortTimeout).await;
        let parsed = applied.map_err(|failure| api_problem(&failure))?.try_parse();
        parsed.map_err(|error| Problem { reason: Reason::InvalidSpec, message: error.to_string() })
    }

    /// Reads a run that the watch may not have reported yet.
    pub(crate) async fn fetch(&self, name: &str) -> Result<Option<CachedRun>, ReconcileError> {
        let runs: Api<CachedRun> = Api::namespaced(self.ctx.client.clone(), &self.account.namespace);
        runs.get_opt(name).await.map_err(driver::api_error)
    }

    /// Reads the template of a run. A dry run of that run must have checked the name.
    pub(crate) async fn template(&self, name: &str) -> Result<SoakTemplateSpec, Problem> {
        let namespace = &self.account.namespace;
        let templates: Api<SoakTemplate> = Api::namespaced(self.ctx.client.clone(), namespace);
        let found = templates.get_opt(name).await.map_err(|error| api_problem(&error.into()))?;
        found.map(|template| template.spec).ok_or_else(|| Problem {
            reason: Reason::NotFound,
            message: format!("SoakTemplate {name} does not exist in namespace {namespace}"),
        })
    }

    pub(crate) async fn dry_run(&self, name: &str, manifest: &Value) -> Result<(), Problem> {
        match self.client(name)?.create(manifest, WriteMode::DryRun).await {
            Err(failure) if failure.class != Class::AlreadyExists => Err(api_problem(&failure)),
            _ => Ok(()),
        }
    }

    /// Checks permissions for kinds whose plural only adds an `s`.
    pub(crate) async fn check_permissions(&self, requirements: Requirements) -> Result<(), Problem> {
        let mut permissions = BTreeMap::new();
        for requirement in requirements.known {
            let resource = format!("{}s", requirement.kind.to_lowercase());
            let required = requirement.permissions(&resource, true, &self.account.namespace);
            permissions.extend(required.into_iter().map(|permission| (permission, requirement.field.clone())));
        }
        let cluster = self.ctx.clusters.operator_cluster();
        match access::describe_missing_permissions(cluster, "", &self.account, &permissions).await {
            Ok(None) => Ok(()),
            Ok(Some(missing)) => {
                Err(Problem { reason: Reason::PermissionDenied, message: format!("{missing}; grant it with a Role") })
            }
            Err(failure) => Err(api_problem(&failure)),
        }
    }

    /// Creates a run. Returns the existing one if the name is taken, which can belong to another owner.
    pub(crate) async fn create(
        &self,
        name: &str,
        manifest: &Value,
    ) -> Result<Result<CachedRun, Problem>, ReconcileError> {
        let client = match self.client(name) {
            Ok(client) => client,
            Err(problem) => return Ok(Err(problem)),
        };
        let created = match client.create(manifest, WriteMode::ShortTimeout).await {
            Ok(created) => serde_json::to_value(created).and_then(serde_json::from_value).ok(),
            Err(failure) if failure.class == Class::AlreadyExists => self.fetch(name).await?,
            Err(failure) => return Ok(Err(api_problem(&failure))),
        };
        Ok(created.ok_or_else(|| Problem {
            reason: Class::Transient.reason(),
            message: format!("run {name} was deleted by another client; retrying"),
        }))
    }

    pub(crate) async fn abort(&self, name: &str, uid: &str) -> Result<(), Problem> {
        let patch = json!({"metadata": {"uid": uid}, "spec": {"abort": true}});
        ignore_changed(self.client(name)?.patch(PatchKind::Merge, None, &patch, WriteMode::ShortTimeout).await)
    }

    /// Deletes a finished run, unless it has changed since it had this version. A rerun may have started it again.
    pub(crate) async fn delete(&self, name: &str, uid: &str, version: Option<String>) -> Result<(), Problem> {
        let parameters = DeleteParams {
            preconditions: Some(Preconditions { uid: Some(uid.to_owned()), resource_version: version }),
            ..DeleteParams::background()
        };
        let runs: Api<DynamicObject> = self.client(name)?.api();
        ignore_changed(runs.delete(name, &parameters).await.map_err(ApiFailure::from))
    }
}

/// Accepts that the run was changed or deleted, because the watch then requests another reconcile.
fn ignore_changed<T>(result: Result<T, ApiFailure>) -> Result<(), Problem> {
    match result {
        Err(failure) if !matches!(failure.class, Class::NotFound | Class::Conflict) => Err(api_problem(&failure)),
        _ => Ok(()),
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
