//! Diagnosis of runs that don't start. It changes nothing in the cluster, and needs no working operator.

mod network;
mod operator;

pub(super) use operator::operator_arguments;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    process::ExitCode,
};

use anstyle::AnsiColor;
use k8s_openapi::api::{
    authorization::v1::SubjectAccessReview,
    core::v1::{Node, Pod, ResourceQuota},
};
use kube::{
    Api, ResourceExt,
    api::{ObjectMeta, PostParams},
};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    DataFormat,
    control::{NO_VERDICT, verdict_code},
    get::clean,
};
use crate::{
    access::{self, Kinds},
    cluster::{Cluster, ClusterError, list},
    error::CliError,
    output::print::{print_data, print_styled},
};
use soak_api::{
    ConditionStatus, Reason, SoakRun, SoakRunSpec, SoakSchedule,
    checkpoint::{Failure, RunPhase},
    names::{GROUP, condition_type, label},
    status::condition,
};
use soak_expr::parse_quantity;
use soak_limits::clock;
use soak_net::cluster::{
    access::{Permission, missing_permissions},
    error::{ApiFailure, Class},
};
use soak_plan::{Plan, permissions::Necessity};

/// Time in which a working operator writes the first status of a run.
const REACTION_SECONDS: i64 = 10;
const INSTALL: &str = "helm install soak-operator charts/soak-operator -n soak-system --create-namespace -f values.yaml (see docs/how-to/install.md)";
/// Reasons of steps whose pods can't start.
const START_FAILURES: [Reason; 7] = [
    Reason::ImagePullBackOff,
    Reason::InvalidImageName,
    Reason::ErrImageNeverPull,
    Reason::CreateContainerConfigError,
    Reason::Unschedulable,
    Reason::QuotaExceeded,
    Reason::WebhookUnavailable,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum State {
    Healthy,
    Problem,
    /// Runs work, but with a restriction.
    Warning,
    /// The check was not possible, for example without a permission.
    Unknown,
}

/// Result of a check.
#[derive(Debug, Serialize)]
struct Finding {
    check: &'static str,
    state: State,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    fix: Option<String>,
}

impl Finding {
    fn new(state: State, message: impl Into<String>) -> Self {
        Self { check: "", state, message: message.into(), fix: None }
    }

    fn problem(message: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { fix: Some(fix.into()), ..Self::new(State::Problem, message) }
    }

    fn into_result(self) -> Result<(), CliError> {
        if self.state != State::Problem {
            return Ok(());
        }
        Err(CliError::NotReady { problem: self.message, fix: self.fix.unwrap_or_else(|| "kubectl soak doctor".into()) })
    }

    /// Returns a problem with the documented fix for its reason.
    fn with_reason(subject: &str, reason: &Reason, message: &str) -> Self {
        Self {
            fix: soak_findings::describe_fix(reason),
            ..Self::new(State::Problem, format!("{subject}: {reason}: {message}"))
        }
    }
}

type Findings = Result<Vec<Finding>, ClusterError>;

/// Checks the cluster and one run, or all runs and schedules of the namespace. The exit code shows whether there is a problem.
pub async fn doctor(cluster: &Cluster, run: Option<&str>, format: Option<DataFormat>) -> Result<ExitCode, CliError> {
    let runs = match run {
        Some(name) => cluster.get_run(name).await.map(|run| vec![run]),
        None => cluster.list_runs("").await,
    };
    let mut checks = Vec::new();
    match runs {
        Err(ClusterError::Api(failure)) if failure.is_not_found() => {
            checks.push(("operator", Ok(vec![Finding::problem("The CRDs are not installed", "Install the chart")])));
        }
        Err(error) => return Err(error.into()),
        Ok(runs) => {
            checks.push(("operator", operator::check(cluster, &runs).await));
            checks.push(("images", operator::check_pull_secrets(cluster).await));
            checks.push(("policy", check_policy(cluster).await));
            checks.push(("permissions", check_permissions(cluster).await));
            checks.push(("accounts", Box::pin(check_accounts(cluster, &runs)).await));
            checks.push(("nodes", check_nodes(cluster).await));
            checks.push(("quotas", check_quotas(cluster).await));
            checks.push(("admission", check_admission(cluster).await));
            checks.push(("network", Box::pin(network::check(cluster, &runs)).await));
            checks.push(("runs", Ok(check_runs(&runs))));
            if run.is_none() {
                checks.push(("schedules", check_schedules(cluster).await));
            }
        }
    }
    let mut findings = Vec::new();
    for (check, result) in checks {
        let found = result.unwrap_or_else(|error| vec![Finding::new(State::Unknown, format!("Not checked: {error}"))]);
        findings.extend(found.into_iter().map(|finding| Finding { check, ..finding }));
    }
    match format {
        Some(format) => print_data(&findings, format)?,
        None => print_styled(&format_findings(&findings))?,
    }
    Ok(if findings.iter().any(|it| it.state == State::Problem) { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Returns the first problem that would keep a new run from starting. An operator needs no Deployment, because it can run elsewhere.
pub(super) async fn check_before_start(cluster: &Cluster) -> Result<(), CliError> {
    if let Err(ClusterError::Api(failure)) = cluster.list_runs(label::TEST).await
        && failure.is_not_found()
    {
        return Err(CliError::NotReady {
            problem: "the CRDs of the operator are not installed".into(),
            fix: INSTALL.into(),
        });
    }
    let mut checks = vec![check_permissions(cluster).await, check_quotas(cluster).await];
    if operator::has_deployment(cluster).await {
        checks.extend([operator::check(cluster, &[]).await, operator::check_pull_secrets(cluster).await]);
    }
    checks.into_iter().flatten().flatten().try_for_each(Finding::into_result)
}

/// Returns why a new run doesn't start, if there is a reason that won't pass by itself.
pub(super) fn check_start(run: &SoakRun) -> Result<(), CliError> {
    if run.status.as_ref().is_none_or(|status| status.attempt == 0) {
        let namespace = run.namespace().unwrap_or_default();
        return Err(CliError::NotReady {
            problem: format!("no operator works for namespace {namespace}"),
            fix: INSTALL.into(),
        });
    }
    diagnose_run(run).map_or(Ok(()), Finding::into_result)
}

fn format_findings(findings: &[Finding]) -> String {
    let mut text = String::new();
    for Finding { check, state, message, fix } in findings {
        let style = match state {
            State::Healthy => AnsiColor::Green.on_default(),
            State::Problem => AnsiColor::Red.on_default(),
            State::Warning | State::Unknown => AnsiColor::Yellow.on_default(),
        };
        // Writing to a string doesn't fail.
        let _ = writeln!(text, "{style}{state:?}{style:#}  {check:11}  {}", clean(message));
        if let Some(fix) = fix {
            let _ = writeln!(text, "{:22}Fix: {}", "", clean(fix));
        }
    }
    text
}

fn or_healthy(problems: impl IntoIterator<Item = Finding>, message: &str) -> Vec<Finding> {
    let problems: Vec<Finding> = problems.into_iter().collect();
    if problems.is_empty() { vec![Finding::new(State::Healthy, message)] } else { problems }
}

async fn is_account_allowed(
    cluster: &Cluster,
    namespace: &str,
    account: &str,
    access: Value,
) -> Result<bool, ClusterError> {
    let review = json!({"spec": {
        "user": format!("system:serviceaccount:{namespace}:{account}"),
        "groups": ["system:authenticated", "system:serviceaccounts", format!("system:serviceaccounts:{namespace}")],
        "resourceAttributes": access,
    }});
    let review: SubjectAccessReview = serde_json::from_value(review).map_err(kube::Error::SerdeError)?;
    let review = Api::all(cluster.client()).create(&PostParams::default(), &review).await?;
    Ok(review.status.is_some_and(|status| status.allowed))
}

/// Creates a run that only the admission policy rejects, in a server-side dry run. Tenants can't read the policy itself.
async fn check_policy(cluster: &Cluster) -> Findings {
    let mut run = SoakRun::new("", SoakRunSpec { service_account_name: "default".into(), ..SoakRunSpec::default() });
    run.metadata = ObjectMeta { generate_name: Some("soak-doctor-".into()), ..ObjectMeta::default() };
    let created = cluster.api().create(&PostParams { dry_run: true, ..PostParams::default() }, &run).await;
    let finding = match created.map_err(ApiFailure::from) {
        Err(ApiFailure { class: Class::Invalid, .. }) => {
            Finding::new(State::Healthy, "The API server rejects invalid runs")
        }
        Err(failure) => return Err(ClusterError::Api(failure)),
        Ok(_) => Finding {
            state: State::Warning,
            ..Finding::problem(
                "The ValidatingAdmissionPolicy soakruns.soak.dev or its binding is missing, so the API server accepts invalid runs and changes of active ones",
                "Apply all files in the directory crds, or install the chart with crds.install=true",
            )
        },
    };
    Ok(vec![finding])
}

/// Checks the permissions of the user.
async fn check_permissions(cluster: &Cluster) -> Findings {
    let runs = ["create", "get", "list", "watch", "patch"].map(|verb| (verb, GROUP, "soakruns"));
    let records = ["get", "list"].map(|verb| (verb, "", "configmaps"));
    let permission = |(verb, group, resource)| Permission::new(verb, group, resource, Some(cluster.namespace()));
    let required: Vec<Permission> = runs.into_iter().chain(records).map(permission).collect();
    let missing = missing_permissions(&cluster.client(), &required).await?;
    let missing = missing.iter().map(Permission::to_string).collect::<Vec<_>>().join(", ");
    // The roles of EKS and AKS have no custom resources.
    let fix = format!(
        "Ask an administrator for a Role with these permissions. With the role edit of a cloud, that is: kubectl create rolebinding soak-edit -n {} --clusterrole soak-edit --group GROUP",
        cluster.namespace()
    );
    let problem = (!missing.is_empty()).then(|| Finding::problem(format!("You cannot {missing}"), &fix));
    Ok(or_healthy(problem, "You can start runs and read their records"))
}

/// Checks the permissions of the service accounts of the current runs, on the operator's cluster.
async fn check_accounts(cluster: &Cluster, runs: &[SoakRun]) -> Findings {
    let (namespace, mut findings) = (cluster.namespace(), Vec::new());
    for run in current_runs(runs) {
        let run = cluster.resolve_run(run.clone()).await?;
        // The check of the runs reports an invalid spec.
        let Ok(plan) = Plan::check(&run.spec) else { continue };
        let mut requirements = access::run_requirements(&run.spec, &plan, namespace).known;
        requirements.retain(|it| it.cluster.is_empty());
        requirements.sort_by_key(|it| it.necessity);
        let (kinds, account) =
            (Kinds::discover(&cluster.client(), requirements.iter()).await, &run.spec.service_account_name);
        let (mut checked, mut missing) = (BTreeSet::new(), BTreeMap::<_, Vec<String>>::new());
        for requirement in &requirements {
            for permission in
                kinds.permissions(requirement, namespace).into_iter().filter(|it| checked.insert(it.clone()))
            {
                let Permission { verb, group, resource, subresource, namespace: scope, name } = &permission;
                let access = json!({
                    "verb": verb, "group": group, "resource": resource, "subresource": subresource, "namespace": scope, "name": name,
                });
                if !is_account_allowed(cluster, namespace, account, access).await? {
                    missing.entry(requirement.necessity).or_default().push(permission.to_string());
                }
            }
        }
        findings.extend(missing.into_iter().map(|(necessity, permissions)| {
            let name = run.name_any();
            let message = format!(
                "{name}: service account {account} cannot {}, so {}",
                permissions.join(", "),
                necessity.consequence()
            );
            let fix = format!(
                "kubectl get soakrun {name} -n {namespace} -o yaml | kubectl soak rbac -f - | kubectl apply -f -"
            );
            let blocks = necessity == Necessity::Required && run.status.as_ref().is_none_or(|it| !it.phase.is_final());
            Finding { state: if blocks { State::Problem } else { State::Warning }, ..Finding::problem(message, fix) }
        }));
    }
    Ok(or_healthy(findings, "The service accounts of the runs have all permissions"))
}

async fn check_nodes(cluster: &Cluster) -> Findings {
    let nodes: Vec<Node> = list(&Api::all(cluster.client()), "").await?;
    Ok(vec![diagnose_nodes(&nodes)])
}

/// Counts the nodes without taints. Kubernetes also taints nodes that are cordoned, not ready or short of resources.
fn diagnose_nodes(nodes: &[Node]) -> Finding {
    let taints = nodes.iter().filter_map(|node| {
        let taint = node.spec.as_ref()?.taints.iter().flatten().find(|taint| taint.effect != "PreferNoSchedule")?;
        Some(format!("; node {} has the taint {}", node.name_any(), taint.key))
    });
    let taints: Vec<String> = taints.collect();
    let usable = nodes.len() - taints.len();
    let message = format!("{usable} of {} nodes accept pods", nodes.len());
    if usable > 0 {
        return Finding::new(State::Healthy, message);
    }
    let examples: String = taints.into_iter().take(3).collect();
    Finding::problem(message + &examples, "Add, repair or uncordon a node, or add tolerations to the pods of the steps")
}

async fn check_quotas(cluster: &Cluster) -> Findings {
    // Runs need no other resources, whose quota is often zero on purpose.
    let is_needed = |resource: &str| {
        let name = resource.trim_start_matches("count/").trim_start_matches("requests.").trim_start_matches("limits.");
        ["pods", "configmaps", "cpu", "memory", "ephemeral-storage"].contains(&name) || name.ends_with(GROUP)
    };
    let mut problems = Vec::new();
    for quota in list::<ResourceQuota>(&cluster.api(), "").await? {
        let Some(status) = &quota.status else { continue };
        for (resource, limit) in status.hard.iter().flatten().filter(|(resource, _)| is_needed(resource)) {
            if let Some(used) = status.used.as_ref().and_then(|used| used.get(resource))
                && let (Some(amount), Some(maximum)) = (parse_quantity(&used.0), parse_quantity(&limit.0))
                && amount >= maximum
            {
                let message = format!("Quota {} is used up: {} of {} {resource}", quota.name_any(), used.0, limit.0);
                problems.push(Finding::problem(message, "Increase the quota, or delete finished runs and unused pods"));
            }
        }
    }
    Ok(or_healthy(problems, "No quota for pods, runs or records is used up"))
}

/// Creates a pod in a server-side dry run, which calls all webhooks.
async fn check_admission(cluster: &Cluster) -> Findings {
    let restricted = json!({
        "runAsNonRoot": true, "allowPrivilegeEscalation": false,
        "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"},
    });
    let pod = json!({
        "metadata": {"generateName": "soak-doctor-", "labels": {label::RUN: "doctor"}},
        "spec": {"containers": [{"name": "step", "image": "sample", "securityContext": restricted}]},
    });
    let pod: Pod = serde_json::from_value(pod).map_err(kube::Error::SerdeError)?;
    let created = cluster.api().create(&PostParams { dry_run: true, ..PostParams::default() }, &pod).await;
    let finding = match created.map_err(ApiFailure::from) {
        Ok(_) => Finding::new(State::Healthy, "The API server accepts a sample pod in a dry run"),
        Err(ApiFailure { class: Class::NotFound | Class::NamespaceTerminating, message, .. }) => {
            Finding::problem(message, "Select another namespace with --namespace")
        }
        Err(ApiFailure { class: Class::WebhookUnavailable, message, .. }) => {
            Finding::with_reason("Sample pod", &Reason::WebhookUnavailable, &message)
        }
        // The pods of steps have other images, resources and creators, so a policy may accept them.
        Err(failure) => Finding::new(State::Unknown, format!("The API server rejects a sample pod: {failure}")),
    };
    Ok(vec![finding])
}

/// Returns the active runs and the latest one. Problems of earlier runs may no longer exist.
fn current_runs(runs: &[SoakRun]) -> impl Iterator<Item = &SoakRun> {
    let latest = runs.iter().filter_map(ResourceExt::creation_timestamp).max();
    let is_current = move |run: &&SoakRun| {
        run.creation_timestamp() == latest
            || run
                .status
                .as_ref()
                .is_none_or(|status| !status.phase.is_final() || status.rerun_token != run.spec.rerun_token)
    };
    runs.iter().filter(is_current)
}

fn check_runs(runs: &[SoakRun]) -> Vec<Finding> {
    or_healthy(current_runs(runs).filter_map(diagnose_run), "No run is blocked")
}

fn diagnose_run(run: &SoakRun) -> Option<Finding> {
    let (name, status) = (run.name_any(), run.status.clone().unwrap_or_default());
    if status.attempt == 0 || (status.phase.is_final() && status.rerun_token != run.spec.rerun_token) {
        let age = clock::now().timestamp() - run.creation_timestamp()?.0.as_second();
        let state = if age < REACTION_SECONDS { State::Unknown } else { State::Problem };
        return Some(Finding::new(state, format!("{name}: no operator has started the run yet")));
    }
    if matches!(status.phase, RunPhase::Succeeded | RunPhase::Aborted) {
        return None;
    }
    let mut steps = status.current_section.iter().flat_map(|section| &section.phases).flat_map(|phase| &phase.steps);
    if let Some(step) = steps.find(|step| START_FAILURES.contains(&step.reason)) {
        return Some(Finding::with_reason(&format!("{name}, step {}", step.name), &step.reason, &step.message));
    }
    if let Some(cycle) = status.recent_cycles.last()
        && let Some(Failure { reason, message, .. }) = &cycle.failure
        && (START_FAILURES.contains(reason) || *reason == Reason::Starting)
    {
        return Some(Finding::with_reason(&format!("{name}, cycle {}", cycle.number), reason, message));
    }
    let stalled = condition::find(&status.conditions, condition_type::STALLED);
    let is_blocked = if status.phase.is_final() {
        status.phase == RunPhase::Failed && verdict_code(&status) == NO_VERDICT
    } else if let Some(stalled) = stalled.filter(|it| it.status == ConditionStatus::True) {
        return Some(Finding::with_reason(&name, &stalled.reason.as_str().into(), &stalled.message));
    } else {
        status.suspended_at.is_some() || (status.started_at.is_none() && status.reason != Reason::Validating)
    };
    is_blocked.then(|| Finding::with_reason(&name, &status.reason, &status.message))
}

async fn check_schedules(cluster: &Cluster) -> Findings {
    let schedules: Vec<SoakSchedule> = list(&cluster.api(), "").await?;
    let problems = schedules.iter().filter_map(|schedule| {
        let name = schedule.name_any();
        match schedule.status.as_ref().and_then(|status| condition::find(&status.conditions, condition_type::READY)) {
            Some(ready) if ready.reason == Reason::Scheduled.as_str() => None,
            Some(ready) if ready.status != ConditionStatus::Unknown => {
                Some(Finding::new(State::Problem, format!("{name}: {}: {}", ready.reason, ready.message)))
            }
            _ => Some(Finding::new(State::Unknown, format!("{name}: no operator has validated the schedule yet"))),
        }
    });
    Ok(or_healthy(problems, "No schedule is blocked"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_start_failures_have_fix() {
        for reason in START_FAILURES {
            assert!(soak_findings::describe_fix(&reason).is_some(), "{reason}");
        }
    }

    #[test]
    fn one_node_without_taint_is_sufficient() {
        let node = |effect: &str| -> Node {
            let taints = json!([{"key": "node.kubernetes.io/unschedulable", "effect": effect}]);
            serde_json::from_value(json!({"metadata": {"name": "a"}, "spec": {"taints": taints}})).unwrap()
        };
        assert_eq!(diagnose_nodes(&[node("NoSchedule"), node("PreferNoSchedule")]).state, State::Healthy);
        assert_eq!(diagnose_nodes(&[]).state, State::Problem);
        let expected = "0 of 1 nodes accept pods; node a has the taint node.kubernetes.io/unschedulable";
        assert_eq!(diagnose_nodes(&[node("NoSchedule")]).message, expected);
    }
}
