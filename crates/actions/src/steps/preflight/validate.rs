//! Validates a run before it starts.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use futures::{FutureExt, StreamExt, future::BoxFuture, stream};
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::Api;

use super::{dry_run::DryRunError, permissions};
use crate::steps::{
    StepKind,
    context::{RunIdentity, StepContext, StepSettings},
    objects::object::{Reference, object_ref},
};
use soak_api::{Reason, checkpoint::SectionKind, each_kind, spec::step::Action};
use soak_expr::Scope;
use soak_limits::{clock, fair};
use soak_net::cluster::{
    Cluster,
    connections::RunClusters,
    error::{ApiFailure, Class},
    kinds::group_version_kind,
};
use soak_plan::{Plan, StepKey, Validation, permissions::Requirement, run::StepPlan};

/// Maximum number of concurrent dry runs.
const CONCURRENCY: usize = 4;

/// Checks with the run's service account that the API server will accept all steps: namespaces, service account, kinds and `requirements`.
/// Steps whose expressions can be evaluated with the sample variables in `scope` are also validated with a server-side dry run. Changes
/// nothing in the cluster.
pub async fn validate(
    plan: &Plan,
    requirements: &[Requirement],
    run: &RunIdentity,
    scope: &Scope,
    clusters: &RunClusters,
    settings: &StepSettings,
) -> Validation {
    match run_checks(plan, requirements, run, scope, clusters, settings).await {
        Ok(()) => Validation::Accepted,
        Err(validation) => validation,
    }
}

async fn run_checks(
    plan: &Plan,
    requirements: &[Requirement],
    run: &RunIdentity,
    scope: &Scope,
    clusters: &RunClusters,
    settings: &StepSettings,
) -> Result<(), Validation> {
    check_service_account(&clusters.operator_cluster, run).await?;
    for (cluster_name, (_, health)) in &clusters.remote_clusters {
        if !health.reachable {
            return Err(retry_later(Reason::ClusterUnreachable, format!("cluster {cluster_name}: {}", health.message)));
        }
    }
    let steps: Vec<(StepKey, &StepPlan, Cow<'_, Scope>)> =
        [SectionKind::Setup, SectionKind::Cycle, SectionKind::Cleanup]
            .into_iter()
            .flat_map(|section| {
                plan.section(section).iter().flat_map(move |phase| {
                    phase
                        .steps
                        .iter()
                        .map(move |step| (sample_key(section, &phase.name, step), step, step.scope(scope)))
                })
            })
            .chain(
                plan.run_loads.iter().map(|step| (sample_key(SectionKind::Cycle, "", step), step, step.scope(scope))),
            )
            .collect();
    // If a role can refer to several clusters, validate the step on each of them.
    let mut contexts: Vec<StepContext<'_>> = Vec::new();
    for (key, step, scope) in &steps {
        for cluster_name in plan.clusters.possible_clusters_or_default(step.action.cluster()) {
            let connected_cluster = if step.action.runs_on_operator_cluster() { "" } else { &*cluster_name };
            let cluster = clusters
                .get(connected_cluster)
                .map_err(|failure| retry_later(Reason::ClusterUnreachable, failure.message))?;
            contexts.push(StepContext {
                run,
                key,
                step,
                scope,
                cluster,
                kubeconfig: plan.clusters.secret_ref(&cluster_name),
                settings,
                has_external_writes: false,
                has_started: false,
                started_at: clock::now(),
                stop_requested_at: None,
            });
        }
    }
    // Objects on other clusters don't count for the operator's cluster, because a tenant may be the administrator there.
    let created_objects = [false, true]
        .map(|is_remote| CreatedObjects::of(contexts.iter().filter(|ctx| ctx.cluster.is_remote == is_remote)));
    let created_on = |cluster: &Cluster| &created_objects[usize::from(cluster.is_remote)];
    for (cluster_name, cluster) in clusters.all() {
        let contexts_on_cluster =
            || contexts.iter().filter(|ctx| ctx.cluster.watches.is_same_cluster(&cluster.watches));
        // First, because users without permissions must not learn whether a namespace exists.
        let required: Vec<&Requirement> = permissions::on_cluster(requirements, clusters, cluster).collect();
        permissions::check(&required, &run.account(), (cluster_name, cluster), created_on(cluster).may_have_crds)
            .await?;
        check_namespaces(contexts_on_cluster(), cluster, created_on(cluster)).await?;
    }
    // Boxed, because the compiler can't prove a stream of borrowing closures to be Send.
    let dry_runs: Vec<BoxFuture<'_, Result<(), Validation>>> = contexts
        .iter()
        .map(|ctx| {
            fair::run_for_namespace(ctx.run.namespace.clone(), dry_run_step(ctx, created_on(ctx.cluster))).boxed()
        })
        .collect();
    let mut dry_runs = stream::iter(dry_runs).buffered(CONCURRENCY);
    while let Some(result) = dry_runs.next().await {
        result?;
    }
    Ok(())
}

fn sample_key(section: SectionKind, phase: &str, step: &StepPlan) -> StepKey {
    StepKey {
        run_attempt: 0,
        section,
        cycle: u32::from(section == SectionKind::Cycle),
        phase: phase.to_owned(),
        step: step.path.clone(),
        attempt: 1,
    }
}

/// Namespaces and kinds that steps of the run create, so that they need not exist before.
#[derive(Default)]
struct CreatedObjects {
    namespaces: BTreeSet<String>,
    may_have_crds: bool,
}

impl CreatedObjects {
    fn of<'a>(contexts: impl Iterator<Item = &'a StepContext<'a>>) -> Self {
        let mut created = Self::default();
        for ctx in contexts {
            // A pod of the setup can run an installer, such as Helm.
            created.may_have_crds |=
                ctx.key.section == SectionKind::Setup && matches!(ctx.step.action, Action::Pod(_) | Action::Job(_));
            if ctx.step.action.created_object().is_none() {
                continue;
            }
            let Reference::Known(object) = object_ref(ctx) else { continue };
            match object.kind.as_str() {
                "Namespace" => {
                    created.namespaces.insert(object.name);
                }
                "CustomResourceDefinition" => created.may_have_crds = true,
                _ => {}
            }
        }
        created
    }
}

async fn check_service_account(cluster: &Cluster, run: &RunIdentity) -> Result<(), Validation> {
    if cluster.existing_accounts.contains(&run.account()) {
        return Ok(());
    }
    // Uses the operator's permissions, because the service account may not be allowed to read itself.
    let accounts: Api<ServiceAccount> = Api::namespaced(cluster.clients.operator().clone(), &run.namespace);
    match accounts.get_metadata_opt(&run.service_account).await.map_err(ApiFailure::from) {
        Ok(Some(_)) => {
            cluster.existing_accounts.insert(run.account());
            Ok(())
        }
        Ok(None) => Err(retry_later(
            Reason::NotFound,
            format!(
                "service account {} does not exist; create it, or set spec.serviceAccountName to another one",
                run.account()
            ),
        )),
        // If the operator may not read service accounts, the check of permissions finds a missing one.
        Err(failure) if failure.class == Class::Forbidden => Ok(()),
        Err(failure) => Err(retry_later(failure.class.reason(), failure.message)),
    }
}

async fn check_namespaces<'a>(
    contexts: impl Iterator<Item = &'a StepContext<'a>>,
    cluster: &Cluster,
    created: &CreatedObjects,
) -> Result<(), Validation> {
    let mut required: BTreeMap<String, &str> = BTreeMap::new();
    for ctx in contexts {
        // The permissions for a missing kind were not checked, so the user must not learn whether the namespace exists.
        if let Reference::Known(it) = object_ref(ctx)
            && cluster.kinds.cached(&group_version_kind(&it.api_version, &it.kind)).is_some()
            && let Some(namespace) =
                it.namespace.filter(|namespace| !namespace.is_empty() && *namespace != ctx.run.namespace)
        {
            required.entry(namespace).or_insert(&ctx.step.field);
        }
    }
    for (namespace, field) in required {
        if created.namespaces.contains(&namespace) {
            continue;
        }
        match cluster.find_namespace(&namespace).await {
            Ok(None) => {
                return Err(retry_later(Reason::NotFound, format!("{field}: namespace {namespace} does not exist")));
            }
            Ok(Some(_)) => {}
            Err(failure) if failure.class == Class::Forbidden => {}
            Err(failure) => return Err(retry_later(failure.class.reason(), failure.message)),
        }
    }
    Ok(())
}

async fn dry_run_step(ctx: &StepContext<'_>, created: &CreatedObjects) -> Result<(), Validation> {
    let result = each_kind!(&ctx.step.action, step => step.dry_run(ctx).await);
    let failure = match result {
        Ok(()) | Err(DryRunError::NotPossible) => return Ok(()),
        Err(DryRunError::Invalid(result)) => {
            let failure = result.failure.unwrap_or_default();
            // The sample variables may lack a value that the run will have.
            if failure.reason == Reason::InvalidExpression {
                return Ok(());
            }
            if failure.transient {
                return Err(retry_later(&failure.reason, failure.message));
            }
            let message = failure
                .message
                .strip_prefix(&ctx.step.field)
                .map_or(failure.message.as_str(), |rest| rest.trim_start_matches([':', ' ']));
            return Err(invalid(ctx, Reason::InvalidSpec, message));
        }
        Err(DryRunError::Rejected(failure)) => failure,
    };
    let creates_objects = created.may_have_crds || !created.namespaces.is_empty();
    match failure.class {
        Class::NotFound if creates_objects => Ok(()),
        // A step waits until the quota has room.
        Class::AlreadyExists | Class::Conflict | Class::QuotaExceeded => Ok(()),
        Class::PodSecurity | Class::AdmissionDenied | Class::Invalid => {
            Err(invalid(ctx, failure.class.reason(), &failure.message))
        }
        Class::AccountMissing | Class::NotFound => {
            Err(retry_later(Reason::NotFound, format!("{}: {}", ctx.step.field, failure.message)))
        }
        class => Err(retry_later(class.reason(), format!("{}: {}", ctx.step.field, failure.message))),
    }
}

fn invalid(ctx: &StepContext<'_>, reason: impl Into<Reason>, message: &str) -> Validation {
    let field = &ctx.step.field;
    // The message starts with the path of a field within the step.
    let message = if message.starts_with('.') { format!("{field}{message}") } else { format!("{field}: {message}") };
    Validation::Invalid { reason: reason.into(), message }
}

fn retry_later(reason: impl Into<Reason>, message: String) -> Validation {
    Validation::NotYet { reason: reason.into(), message }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use http::{Request, Response};
    use kube::{Client, client::Body};
    use serde_json::json;

    use super::*;
    use soak_net::cluster::{OnWatchFailure, Wake};
    use soak_plan::ClusterObservation;

    /// Returns a cluster without the kind `X`, and the paths of all requests to it.
    fn cluster(identity: &str) -> (Cluster, Arc<Mutex<Vec<String>>>) {
        let paths: Arc<Mutex<Vec<String>>> = Arc::default();
        let requests = paths.clone();
        let serve = move |request: Request<Body>| {
            let path = request.uri().path().to_owned();
            let (code, answer) = if path == "/apis/x.example/v1" {
                (
                    404_u16,
                    json!({"kind": "Status", "status": "Failure", "message": "", "reason": "NotFound", "code": 404}),
                )
            } else if path == "/apis/apiextensions.k8s.io/v1" {
                let kind = json!({"kind": "CustomResourceDefinition", "name": "crds", "singularName": "", "namespaced": false, "verbs": []});
                (200, json!({"kind": "APIResourceList", "groupVersion": "v1", "resources": [kind]}))
            } else {
                (200, json!({"metadata": {"name": "x"}, "spec": {}, "status": {"allowed": true}}))
            };
            requests.lock().unwrap().push(path);
            let response = Response::builder().status(code).body(Body::from(answer.to_string().into_bytes()));
            std::future::ready(response.map_err(tower::BoxError::from))
        };
        let client = Client::new(tower::service_fn(serve), "n");
        let (wake, on_failure): (Wake, OnWatchFailure) = (Arc::new(|_| {}), Arc::new(|_, _| {}));
        (Cluster::new_remote((&client, identity, &Arc::default()), "n", &wake, &on_failure), paths)
    }

    #[tokio::test(start_paused = true)]
    async fn kind_of_other_cluster_does_not_reveal_namespace() {
        let crd = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "x"}});
        let object = json!({"apiVersion": "x.example/v1", "kind": "X", "name": "x", "namespace": "secret"});
        let spec = json!({
            "serviceAccountName": "soak", "cycles": 1,
            "clusters": [{"name": "other", "kubeconfigSecretRef": {"name": "other"}}],
            "setup": [
                {"name": "a", "apply": {"cluster": "other", "manifest": crd}},
                {"name": "b", "wait": {"objectRef": object, "successCondition": "true"}},
            ],
            "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}],
        });
        let spec = serde_json::from_value(spec).unwrap();
        let plan = Plan::parse(&spec).unwrap();
        let (mut operator_cluster, paths) = cluster("operator");
        operator_cluster.is_remote = false;
        let health = ClusterObservation { reachable: true, ..ClusterObservation::default() };
        let clusters = RunClusters {
            operator_cluster,
            operator_cluster_names: BTreeSet::new(),
            remote_clusters: [("other".to_owned(), (Some(cluster("other").0), health))].into(),
            previous_clusters: BTreeMap::new(),
        };
        let [name, namespace, uid, service_account] = ["r", "n", "u", "soak"].map(str::to_owned);
        let run = RunIdentity { name, namespace, uid, service_account };
        let settings = StepSettings::default();
        let requirements = soak_plan::permissions::for_run(&spec, &plan, &Scope::new()).known;
        let validation = validate(&plan, &requirements, &run, &Scope::new(), &clusters, &settings).await;
        assert!(
            matches!(&validation, Validation::NotYet { message, .. } if message.contains("kind X does not exist")),
            "{validation:?}"
        );
        let paths = paths.lock().unwrap();
        assert!(!paths.iter().any(|path| path.ends_with("/secret")), "{paths:?}");
    }
}
