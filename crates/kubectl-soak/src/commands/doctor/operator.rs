//! Checks of the operator's Deployment.

use k8s_openapi::api::{
    apps::v1::Deployment,
    core::v1::{Pod, PodSpec, Secret},
};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::{Finding, Findings, State, is_account_allowed};
use crate::cluster::{Cluster, ClusterError, list};
use soak_api::SoakRun;

/// Label of the operator's Deployment and pods, which doesn't depend on the name of the release.
const OPERATOR: &str = "app.kubernetes.io/part-of=soak-operator";

fn pod_spec(deployment: &Deployment) -> Option<&PodSpec> {
    deployment.spec.template.spec.as_ref()
}

/// Returns the value of an environment variable, or an empty string.
fn variable<'a>(operator: &'a Deployment, name: &str) -> &'a str {
    let containers = pod_spec(operator).into_iter().flat_map(|spec| &spec.containers);
    let variable = containers.flat_map(|it| it.env.iter().flatten()).find(|it| it.name == name);
    variable.and_then(|it| it.value.as_deref()).unwrap_or_default()
}

/// Returns the operators that watch the namespace.
async fn find_operators(cluster: &Cluster) -> Result<Vec<Deployment>, ClusterError> {
    let mut operators = Vec::new();
    for deployment in list::<Deployment>(&Api::all(cluster.client()), OPERATOR).await? {
        let watches = ["", cluster.namespace()].contains(&variable(&deployment, "SOAK_WATCH_NAMESPACE"));
        // Tenants can set the label, but they can't grant permissions in the whole cluster.
        let access = json!({"verb": "get", "group": "apiextensions.k8s.io", "resource": "customresourcedefinitions"});
        if watches && is_allowed(cluster, &deployment, access).await? {
            operators.push(deployment);
        }
    }
    Ok(operators)
}

pub(super) async fn has_deployment(cluster: &Cluster) -> bool {
    find_operators(cluster).await.is_ok_and(|operators| !operators.is_empty())
}

/// Returns the command-line arguments of the operators of the namespace, as far as the user may read them.
pub(in crate::commands) async fn operator_arguments(cluster: &Cluster) -> Vec<String> {
    let operators = find_operators(cluster).await.unwrap_or_default();
    let containers = operators.iter().filter_map(pod_spec).flat_map(|spec| &spec.containers);
    containers.flat_map(|it| it.args.iter().flatten()).cloned().collect()
}

/// Checks that workers and helpers can pull the operator's image, if its registry is private.
pub(super) async fn check_pull_secrets(cluster: &Cluster) -> Findings {
    let [operator] = &find_operators(cluster).await?[..] else { return Ok(Vec::new()) };
    let namespace = cluster.namespace();
    let names: Vec<&str> = variable(operator, "SOAK_HELPER_IMAGE_PULL_SECRETS").split_terminator(',').collect();
    let Some(first) = names.first() else {
        let is_private = pod_spec(operator).is_some_and(|spec| spec.image_pull_secrets.iter().flatten().count() > 0);
        let problem = Finding::problem(
            "The operator has a pull secret for its image, but workers and helpers have only those of their service accounts",
            format!(
                "Create the Secret in namespace {namespace} too, and name it in the chart value helperImagePullSecrets"
            ),
        );
        return Ok(is_private.then_some(Finding { state: State::Warning, ..problem }).into_iter().collect());
    };
    for name in &names {
        if cluster.api::<Secret>().get_metadata_opt(name).await?.is_some() {
            return Ok(vec![Finding::new(State::Healthy, format!("Workers and helpers have the pull secret {name}"))]);
        }
    }
    Ok(vec![Finding::problem(
        format!(
            "Namespace {namespace} lacks the Secret {first}, with which workers and helpers pull the operator's image"
        ),
        format!(
            "kubectl create secret docker-registry {first} -n {namespace} --docker-server=REGISTRY --docker-username=USER --docker-password=PASSWORD"
        ),
    )])
}

/// Checks that exactly one operator works for the namespace.
pub(super) async fn check(cluster: &Cluster, runs: &[SoakRun]) -> Findings {
    let (namespace, operators) = (cluster.namespace(), find_operators(cluster).await?);
    let none = format!("No Deployment of the operator watches namespace {namespace}");
    let finding = match &operators[..] {
        [operator] => check_deployment(cluster, operator).await?,
        [] if runs.iter().any(|run| run.status.as_ref().is_some_and(|status| status.attempt > 0)) => {
            Finding::new(State::Unknown, format!("{none}; the operator was removed, or runs outside the cluster"))
        }
        [] => Finding::problem(none, "Install the chart, or change its value `watchNamespace`"),
        several => Finding::problem(
            format!("{} Deployments of the operator watch namespace {namespace}", several.len()),
            "Set a different `watchNamespace` in each release",
        ),
    };
    Ok(vec![finding])
}

/// Checks that an operator is ready, and that it can act in the namespace of the runs.
async fn check_deployment(cluster: &Cluster, operator: &Deployment) -> Result<Finding, ClusterError> {
    let (name, namespace, tenant) =
        (operator.name_any(), operator.namespace().unwrap_or_default(), cluster.namespace());
    let title = format!("Deployment {namespace}/{name}");
    if operator.status.as_ref().and_then(|status| status.ready_replicas).unwrap_or(0) == 0 {
        let pods: Vec<Pod> = list(&Api::namespaced(cluster.client(), &namespace), OPERATOR).await.unwrap_or_default();
        let cause = pods.iter().find_map(waiting_cause).map_or_default(|cause| format!(": {cause}"));
        let fix = format!("Read `kubectl describe deployments,pods -n {namespace} -l {OPERATOR}`");
        return Ok(Finding::problem(format!("{title} has no ready pod{cause}"), fix));
    }
    let account = service_account(operator);
    let access = json!({"verb": "impersonate", "resource": "serviceaccounts", "namespace": tenant});
    if is_allowed(cluster, operator, access).await? {
        return Ok(Finding::new(State::Healthy, format!("{title} is ready and can act in namespace {tenant}")));
    }
    Ok(Finding::problem(
        format!("{title} can't impersonate the service accounts of namespace {tenant}"),
        format!(
            "kubectl create rolebinding {name} -n {tenant} --clusterrole={name}-tenant --serviceaccount={namespace}:{account}"
        ),
    ))
}

fn service_account(deployment: &Deployment) -> &str {
    pod_spec(deployment).and_then(|spec| spec.service_account_name.as_deref()).unwrap_or("default")
}

/// Returns whether the service account of a Deployment has a permission.
async fn is_allowed(cluster: &Cluster, deployment: &Deployment, access: Value) -> Result<bool, ClusterError> {
    let namespace = deployment.namespace().unwrap_or_default();
    is_account_allowed(cluster, &namespace, service_account(deployment), access).await
}

/// Returns why a pod has no node, or why one of its containers doesn't run.
fn waiting_cause(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let mut containers = status.container_statuses.iter().flatten();
    let waiting = containers.find_map(|it| it.state.as_ref()?.waiting.as_ref()?.message.clone());
    waiting.or_else(|| status.conditions.iter().flatten().find(|it| it.type_ == "PodScheduled")?.message.clone())
}
