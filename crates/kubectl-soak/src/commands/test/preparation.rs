//! The plan of a test, and the objects that start it.
//!
//! If the namespace has the service account for tests, the operator plans it, and the user needs only the role `edit`. Otherwise, the
//! plugin plans it, and creates roles for it.

use std::time::Duration;

use k8s_openapi::api::{
    core::v1::{Namespace, ServiceAccount},
    rbac::v1::Role,
};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{POLL_INTERVAL, START_TIME, objects::Objects};
use crate::{
    cluster::Cluster,
    commands::{doctor, rbac},
    error::CliError,
    init::{Shape, ShortForm, Source},
    input::manifest,
};
use soak_api::{
    RunState,
    checkpoint::RunPhase,
    names::{GROUP, VERSION, label},
    spec::test::{TEST_ACCOUNT, TestSpec, WorkloadRef},
    status::test_plan::TestPlan,
};
use soak_generator::Purpose;

/// Label that an operator requires by default, and its option for another one.
const DEFAULT_LABEL: &str = "soak.dev/injection=allowed";
const LABEL_OPTION: &str = "--injection-namespace-label=";
/// Time within which the operator has a plan.
const PLANNING_TIME: Duration = Duration::from_secs(90);
/// Time after which the operator deletes a run that has only served to get the plan, if this command can't.
const PLAN_TTL: &str = "5m";
/// Time by which the test of a healthy service can exceed its plan, because it repeats faults or waits for timeouts.
const OVERTIME: Duration = Duration::from_mins(5);

pub(super) struct Prepared<'a> {
    pub(super) plan: TestPlan,
    pub(super) objects: Objects<'a>,
}

pub(super) async fn prepare<'a>(
    cluster: &'a Cluster,
    workload: &WorkloadRef,
    shape: &Shape,
) -> Result<Prepared<'a>, CliError> {
    let suffix: String = std::iter::repeat_with(|| fastrand::digit(36)).take(5).collect();
    let prepared = if has_test_account(cluster).await {
        Box::pin(with_test_account(cluster, workload, shape, &suffix)).await?
    } else {
        Box::pin(with_own_roles(cluster, workload, shape, suffix)).await?
    };
    prepared.objects.check().await?;
    Ok(prepared)
}

/// Returns the duration of a test without its outages, if a timeout has no room for them.
pub(super) fn shorten(plan: &TestPlan, timeout: Option<soak_api::Duration>) -> Option<soak_api::Duration> {
    let [duration, outages, timeout] = [plan.duration?, plan.outage_time?, timeout?].map(soak_api::Duration::as_std);
    (timeout < duration + OVERTIME).then(|| soak_api::Duration::from_secs(duration.saturating_sub(outages).as_secs()))
}

/// Returns whether the account exists. One with a Role of its name is that of `init` for a workload with the name `test`.
async fn has_test_account(cluster: &Cluster) -> bool {
    cluster.api::<ServiceAccount>().get_metadata(TEST_ACCOUNT).await.is_ok()
        && cluster.api::<Role>().get_metadata(TEST_ACCOUNT).await.is_err()
}

async fn with_test_account<'a>(
    cluster: &'a Cluster,
    workload: &WorkloadRef,
    shape: &Shape,
    suffix: &str,
) -> Result<Prepared<'a>, CliError> {
    let form = ShortForm::read(cluster, workload, shape, Source::Copy).await?;
    doctor::check_before_start(cluster).await?;
    let objects = |name: &str, agreed_plan: Option<String>| {
        let (config_map, namespace) = (format!("soak-{name}"), cluster.namespace());
        let mut spec = json!({"serviceAccountName": TEST_ACCOUNT});
        if agreed_plan.is_none() {
            (spec["dryRun"], spec["ttlAfterFinished"]) = (true.into(), PLAN_TTL.into());
        }
        spec["test"] = json!(TestSpec { agreed_plan, ..form.with_config_map(&config_map) });
        let metadata = |name: &str| json!({"name": name, "namespace": namespace});
        let files =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata(&config_map), "data": form.files});
        let mut run = json!({"apiVersion": format!("{GROUP}/{VERSION}"), "kind": "SoakRun", "metadata": metadata(name), "spec": spec});
        run["metadata"]["annotations"][label::TEST_COMMAND] = command_line(namespace).into();
        let manifests = (!form.files.is_empty()).then_some(files).into_iter().chain([run]);
        Objects::new(cluster, workload.owner(), manifests.collect())
    };
    let name = soak_generator::short_name(&workload.name, Some(suffix));
    let preview = objects(&format!("{name}-plan"), None);
    preview.check().await?;
    let plan = Box::pin(ask_for_plan(cluster, &preview)).await;
    preview.discard().await;
    let plan = plan?;
    Ok(Prepared { objects: objects(&name, Some(plan.digest.clone().unwrap_or_default())), plan })
}

/// Creates a dry run, and returns its plan.
async fn ask_for_plan(cluster: &Cluster, preview: &Objects<'_>) -> Result<TestPlan, CliError> {
    preview.create().await?;
    let start = Instant::now();
    loop {
        let run = cluster.get_run(&preview.run).await?;
        if start.elapsed() > START_TIME {
            doctor::check_start(&run)?;
        }
        match run.status {
            Some(RunState { phase: RunPhase::Succeeded, test_plan: Some(plan), .. }) => return Ok(*plan),
            Some(status) if status.phase.is_final() || start.elapsed() > PLANNING_TIME => {
                return Err(CliError::InvalidWorkload(format!("the test can't start: {}", status.message)));
            }
            _ => sleep(POLL_INTERVAL).await,
        }
    }
}

async fn with_own_roles<'a>(
    cluster: &'a Cluster,
    workload: &WorkloadRef,
    shape: &Shape,
    suffix: String,
) -> Result<Prepared<'a>, CliError> {
    let arguments = doctor::operator_arguments(cluster).await;
    let purpose = Purpose::Test { suffix: Some(suffix), service_account: None, has_baseline: false };
    let rbac::Generated { soak, roles } = rbac::generate(cluster, workload, shape, &purpose, &arguments).await?;
    doctor::check_before_start(cluster).await?;
    let manifests = manifest::parse("the soak", &format!("{roles}---\n{}", soak.manifest))?;
    let mut manifests: Vec<Value> = manifests.into_iter().map(|it| it.value).collect();
    if let Some(run) = manifests.last_mut() {
        // A schedule with `spec.test` must wait for this run too.
        run["spec"]["mutex"] = json!({"name": workload.mutex()});
        let annotations = &mut run["metadata"]["annotations"];
        annotations[label::TEST_COMMAND] = command_line(cluster.namespace()).into();
        annotations[label::TEST_PLAN] = json!(soak.plan).to_string().into();
    }
    let plan = TestPlan { required_label: find_missing_label(cluster, &arguments).await, ..soak.plan };
    Ok(Prepared { plan, objects: Objects::new(cluster, workload.owner(), manifests) })
}

/// Returns this call without the options that only fit the machine or the job that has made it.
fn command_line(namespace: &str) -> String {
    const WITH_VALUE: [&str; 6] = ["--kubeconfig", "--context", "--as", "--report", "--namespace", "-n"];
    let mut arguments = std::env::args_os().skip(1).map(|it| it.to_string_lossy().into_owned());
    let mut words = vec!["kubectl".to_owned(), "soak".to_owned()];
    while let Some(argument) = arguments.next() {
        let name = argument.split_once('=').map_or(&*argument, |(name, _)| name);
        if WITH_VALUE.contains(&&*argument) {
            arguments.next();
        } else if !WITH_VALUE.contains(&name) && !["--yes", "-y"].contains(&name) {
            words.push(soak_api::text::quote_for_shell(&argument));
        }
    }
    format!("{} -n {namespace}", words.join(" "))
}

async fn find_missing_label(cluster: &Cluster, operator_arguments: &[String]) -> Option<String> {
    let label = operator_arguments.iter().find_map(|it| it.strip_prefix(LABEL_OPTION)).unwrap_or(DEFAULT_LABEL);
    let (key, value) = label.split_once('=')?;
    // Tenants can't always read their namespace. The operator then refuses the faults.
    let namespace = Api::<Namespace>::all(cluster.client()).get_metadata(cluster.namespace()).await.ok()?;
    namespace.labels().get(key).is_none_or(|own| own != value).then(|| label.to_owned())
}
