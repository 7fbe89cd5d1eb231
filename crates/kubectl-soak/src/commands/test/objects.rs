//! The run of a test, and the service account, roles and script that it needs. All have new names, so no existing object is changed.

use std::{cmp::Reverse, time::Duration};

use kube::{
    Api, ResourceExt,
    api::{ApiResource, DeleteParams, DynamicObject, PostParams, Preconditions},
    core::GroupVersionKind,
    runtime::wait::await_condition,
};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::{
    cluster::{self, Cluster, ClusterError},
    error::CliError,
    output::print::warn,
};
use soak_api::{
    RunState, SoakRun,
    names::{FINALIZER, label},
    records::digest,
    spec::{owner::Owner, test::TEST_ACCOUNT},
    text,
};
use soak_limits::clock;

/// Number of runs of a workload that are kept, with the new one.
const KEPT_RUNS: usize = 5;
/// Maximum length of the value of a label.
const MAX_LABEL: usize = 63;
/// Age in seconds up to which a role without a run can belong to a command that is still creating that run.
const CREATION_SECONDS: i64 = 120;
/// Time for which the command waits until the operator no longer needs the roles.
const RELEASE_TIME: Duration = Duration::from_secs(30);
/// Time between two checks whether another test has finished.
const TURN_INTERVAL: Duration = Duration::from_secs(3);
const RBAC: &str = "rbac.authorization.k8s.io";
/// Group, kind and scope of the objects that a run needs. True stands for a namespace.
const KINDS: [(&str, &str, bool); 6] = [
    (RBAC, "RoleBinding", true),
    (RBAC, "Role", true),
    (RBAC, "ClusterRoleBinding", false),
    (RBAC, "ClusterRole", false),
    ("", "ServiceAccount", true),
    ("", "ConfigMap", true),
];

pub(super) struct Objects<'a> {
    cluster: &'a Cluster,
    workload: Owner,
    /// Name of the run.
    pub(super) run: String,
    /// Manifests in the order of their creation. The run is the last one.
    manifests: Vec<Value>,
}

impl<'a> Objects<'a> {
    pub(super) fn new(cluster: &'a Cluster, workload: Owner, mut manifests: Vec<Value>) -> Self {
        let run = manifests.last().and_then(|run| run["metadata"]["name"].as_str()).unwrap_or_default().to_owned();
        for metadata in manifests.iter_mut().map(|manifest| &mut manifest["metadata"]) {
            metadata["labels"][label::TEST] = label_value(&workload).into();
            metadata["annotations"][label::TEST_RUN] = format!("{}/{run}", cluster.namespace()).into();
        }
        Self { cluster, workload, run, manifests }
    }

    /// Checks that no other soak disturbs the workload, and that the user may create all objects.
    pub(super) async fn check(&self) -> Result<(), CliError> {
        self.check_alone().await?;
        // A dry run of a binding fails without its role, unless the user may bind any role.
        for manifest in self.manifests.iter().filter(|manifest| manifest.get("roleRef").is_none()) {
            self.create_one(manifest, true).await?;
        }
        Ok(())
    }

    pub(super) async fn create(&self) -> Result<(), CliError> {
        for manifest in &self.manifests {
            self.create_one(manifest, false).await?;
        }
        // Another run can have started since the check.
        self.check_alone().await
    }

    async fn create_one(&self, manifest: &Value, dry_run: bool) -> Result<(), CliError> {
        let object: DynamicObject = serde_json::from_value(manifest.clone())?;
        let (api_version, kind) = object.types.clone().map_or_default(|it| (it.api_version, it.kind));
        let (group, version) = api_version.split_once('/').unwrap_or(("", &api_version));
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, &kind));
        let parameters = PostParams { dry_run, field_manager: Some("kubectl-soak".into()) };
        let created = match self.api(&resource, object.namespace()).create(&parameters, &object).await {
            Err(kube::Error::Api(status)) if status.code == 403 => {
                let namespace = self.cluster.namespace();
                let is_for_roles = group == RBAC || kind == "ServiceAccount";
                return Err(CliError::NotReady {
                    problem: if is_for_roles {
                        format!(
                            "namespace {namespace} lacks the service account {TEST_ACCOUNT}, and you can't create a {kind} in its place"
                        )
                    } else {
                        format!("you can't create the {kind} of the test: {}", text::cut(&status.message, 1_024))
                    },
                    fix: if is_for_roles {
                        format!(
                            "ask an administrator to install the chart with rbac.testAccounts=true and {namespace} in rbac.tenantNamespaces. If that list is [\"*\"], they also apply the output of kubectl soak rbac --test-accounts -n {namespace}"
                        )
                    } else {
                        format!("ask an administrator for the role edit in namespace {namespace}")
                    },
                });
            }
            result => result.map_err(CliError::api)?,
        };
        // Older CRDs drop the fields that they don't know, and the verdict would then mean something else.
        match find_dropped_field(&object.data["spec"], &created.data["spec"]) {
            Some(field) => Err(CliError::NotReady {
                problem: format!("the operator is older than this plugin, and doesn't know the field {field}"),
                fix: "helm upgrade, as docs/how-to/upgrade.md describes".into(),
            }),
            None => Ok(()),
        }
    }

    fn api(&self, resource: &ApiResource, namespace: Option<String>) -> Api<DynamicObject> {
        match namespace {
            Some(namespace) => Api::namespaced_with(self.cluster.client(), &namespace, resource),
            None => Api::all_with(self.cluster.client(), resource),
        }
    }

    /// Returns an error if a handwritten run acts on the workload. Tests take turns by themselves.
    async fn check_alone(&self) -> Result<(), CliError> {
        let runs = find_active_runs(self.cluster, &self.workload).await?;
        let Some(other) = runs.iter().find(|run| run.spec.test.is_none()).map(ResourceExt::name_any) else {
            return Ok(());
        };
        let (Owner { kind, name }, namespace) = (&self.workload, self.cluster.namespace());
        Err(CliError::NotReady {
            problem: format!("the soak {other} of {kind} {name} is still active"),
            fix: format!("kubectl soak wait {other} -n {namespace}, or kubectl soak abort {other} -n {namespace}"),
        })
    }

    /// Deletes the oldest runs of the workload, and the roles that interrupted commands have left.
    pub(super) async fn delete_old_ones(&self) {
        let Ok(mut runs) = self.cluster.list_runs(&self.selector()).await else { return };
        let now = clock::now().timestamp();
        self.delete_roles(|object, name| match runs.iter().find(|run| run.name_any() == name) {
            Some(run) => !needs_roles(run),
            None => object.creation_timestamp().is_some_and(|at| now - at.0.as_second() > CREATION_SECONDS),
        })
        .await;
        runs.retain(|run| !run.spec.dry_run);
        runs.sort_by_key(|run| Reverse(run.creation_timestamp()));
        for run in runs.iter().skip(KEPT_RUNS - 1).filter(|run| !needs_roles(run)) {
            delete(&self.cluster.raw_runs(false), &run.name_any(), run.uid()).await;
        }
    }

    /// Deletes the objects of a run that hasn't started.
    pub(super) async fn discard(&self) {
        if let Ok(run) = self.cluster.get_run(&self.run).await
            && self.find_run(&run).as_ref() == Some(&self.run)
        {
            delete(&self.cluster.raw_runs(false), &self.run, run.uid()).await;
        }
        self.delete_roles_after_run().await;
    }

    /// Deletes the roles as soon as the operator has reverted all faults and removed all pods. Otherwise, the next command deletes them.
    pub(super) async fn delete_roles_after_run(&self) {
        self.wait_until(RELEASE_TIME, |run| !is_active(run) && !has_finalizer(run)).await;
        let is_released = match self.cluster.get_run(&self.run).await {
            Ok(run) => !needs_roles(&run),
            Err(error) => matches!(error, ClusterError::NotFound { .. }),
        };
        if is_released {
            self.delete_roles(|_, run| run == self.run).await;
        }
    }

    /// Returns whether the status of the run has met a condition in time, or the run is gone.
    pub(super) async fn wait_for_status(&self, limit: Duration, is_met: impl Fn(&RunState) -> bool) -> bool {
        self.wait_until(limit, |run| run.status.as_ref().is_some_and(&is_met)).await
    }

    async fn wait_until(&self, limit: Duration, is_met: impl Fn(&SoakRun) -> bool) -> bool {
        let waiting = await_condition(self.cluster.api(), &self.run, |run: Option<&SoakRun>| run.is_none_or(&is_met));
        matches!(timeout(limit, Box::pin(waiting)).await, Ok(Ok(_)))
    }

    /// Deletes the objects that tests of the workload have created for their runs. The function gets each with the name of its run.
    async fn delete_roles(&self, is_unused: impl Fn(&DynamicObject, &str) -> bool) {
        for (group, kind, has_namespace) in KINDS {
            let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, "v1", kind));
            // A role can also be in another namespace, but few users may list all of them.
            let mut found = cluster::list(&self.api(&resource, None), &self.selector()).await;
            if found.is_err() && has_namespace {
                found = cluster::list(&self.cluster.dynamic_api(&resource), &self.selector()).await;
            }
            for object in found.unwrap_or_default() {
                if self.find_run(&object).is_some_and(|run| is_unused(&object, &run)) {
                    delete(&self.api(&resource, object.namespace()), &object.name_any(), object.uid()).await;
                }
            }
        }
    }

    /// Returns the name of the run for which an object was created, if that run is in this namespace.
    fn find_run(&self, object: &impl ResourceExt) -> Option<String> {
        let (namespace, name) = object.annotations().get(label::TEST_RUN)?.split_once('/')?;
        (namespace == self.cluster.namespace()).then(|| name.to_owned())
    }

    fn selector(&self) -> String {
        format!("{}={}", label::TEST, label_value(&self.workload))
    }
}

/// Returns the active runs that act on a workload.
async fn find_active_runs(cluster: &Cluster, workload: &Owner) -> Result<Vec<SoakRun>, CliError> {
    let mut runs = cluster.list_runs("").await?;
    runs.retain(|run| {
        is_active(run) && !run.spec.dry_run && serde_json::to_value(&run.spec).is_ok_and(|it| names(&it, workload))
    });
    Ok(runs)
}

/// Waits until no other test acts on a workload. A plan from the middle of one could have its image, or lack pods.
pub(super) async fn wait_for_turn(
    cluster: &Cluster,
    workload: &Owner,
    limit: Option<soak_api::Duration>,
) -> Result<(), CliError> {
    let mut awaited = String::new();
    let wait = async {
        while let Some(other) = find_active_runs(cluster, workload).await?.iter().find(|run| run.spec.test.is_some()) {
            if awaited != other.name_any() {
                awaited = other.name_any();
                warn(format_args!(
                    "Waiting for the test {awaited} of {} {}, which is still active.",
                    workload.kind, workload.name
                ));
            }
            sleep(TURN_INTERVAL).await;
        }
        Ok(())
    };
    let result = timeout(limit.map_or(Duration::MAX, soak_api::Duration::as_std), wait).await;
    result.unwrap_or_else(|_| Err(CliError::NotFinished(awaited)))
}

async fn delete(api: &Api<DynamicObject>, name: &str, uid: Option<String>) {
    let parameters = DeleteParams::background().preconditions(Preconditions { uid, resource_version: None });
    match api.delete(name, &parameters).await {
        Err(kube::Error::Api(status)) if status.code == 404 => {}
        Err(error) => warn(format_args!("warning: failed to delete {name}: {}", ClusterError::from(error))),
        Ok(_) => {}
    }
}

/// Returns a value such as `deployment.shop`. A long name ends in a digest.
fn label_value(Owner { kind, name }: &Owner) -> String {
    let value = format!("{}.{name}", kind.to_lowercase());
    if value.len() <= MAX_LABEL {
        return value;
    }
    let digest = digest(&value);
    format!("{}{}", text::head(&value, MAX_LABEL - 8), &digest[digest.len() - 8..])
}

fn is_active(run: &SoakRun) -> bool {
    run.status.as_ref().is_none_or(|status| !status.phase.is_final() || status.rerun_token != run.spec.rerun_token)
}

fn has_finalizer(run: &SoakRun) -> bool {
    run.finalizers().iter().any(|name| name == FINALIZER)
}

fn needs_roles(run: &SoakRun) -> bool {
    is_active(run)
        || has_finalizer(run)
        || run.status.as_ref().is_some_and(soak_api::checkpoint::RunState::has_left_fault)
}

/// Returns whether a part of a spec names a workload.
fn names(spec: &Value, workload: &Owner) -> bool {
    match spec {
        Value::Object(fields) => {
            let is_workload = spec["kind"] == *workload.kind && spec["name"] == *workload.name;
            is_workload || fields.values().any(|field| names(field, workload))
        }
        Value::Array(items) => items.iter().any(|item| names(item, workload)),
        _ => false,
    }
}

/// Returns the name of a field that the API server hasn't stored.
fn find_dropped_field<'a>(sent: &'a Value, stored: &Value) -> Option<&'a str> {
    match sent {
        Value::Object(fields) => fields.iter().filter(|(_, value)| !value.is_null()).find_map(|(name, value)| {
            stored.get(name).map_or(Some(name.as_str()), |stored| find_dropped_field(value, stored))
        }),
        Value::Array(items) => items.iter().enumerate().find_map(|(at, item)| find_dropped_field(item, &stored[at])),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn long_names_get_different_valid_labels() {
        let value =
            |end: &str| label_value(&Owner { kind: "Deployment".into(), name: format!("{}{end}", "a".repeat(99)) });
        assert!(value("1") != value("2") && value("1").len() == MAX_LABEL);
    }

    #[test]
    fn field_that_older_crd_drops_is_named() {
        let sent = json!({"phases": [{"name": "a", "faultPolicy": "Adaptive", "when": null}]});
        assert_eq!(find_dropped_field(&sent, &json!({"phases": [{"name": "a"}]})), Some("faultPolicy"));
        assert_eq!(
            find_dropped_field(&sent, &json!({"phases": [{"name": "a", "faultPolicy": "Adaptive"}], "b": 1})),
            None
        );
    }
}
