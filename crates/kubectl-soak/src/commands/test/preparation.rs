//! The plan of a test, and the objects that start it.
//!
//! The operator plans it in a dry run. If the namespace lacks the service account for tests, each run gets a temporary one.

use std::time::Duration;

use serde_json::json;

use super::{START_TIME, objects::Objects};
use crate::{
    cluster::Cluster,
    commands::{doctor, rbac},
    error::CliError,
    init::{Shape, ShortForm, Source},
};
use soak_api::{
    RunState,
    checkpoint::RunPhase,
    names::{GROUP, VERSION, label},
    spec::test::{TEST_ACCOUNT, TestSpec, WorkloadRef},
    status::test_plan::TestPlan,
};

/// Further time within which the operator has a plan.
const PLANNING_TIME: Duration = Duration::from_secs(75);
/// Time after which the operator deletes a run that has only served to get the plan, if this command can't.
const PLAN_TTL: &str = "5m";

pub(super) struct Prepared<'a> {
    pub(super) plan: TestPlan,
    pub(super) objects: Objects<'a>,
}

pub(super) async fn prepare<'a>(cluster: &'a Cluster, test: TestSpec, shape: &Shape) -> Result<Prepared<'a>, CliError> {
    let suffix: String = std::iter::repeat_with(|| fastrand::digit(36)).take(5).collect();
    let workload = &test.workload_ref.clone();
    let form = ShortForm::read(cluster, test, shape, Source::Copy).await?;
    doctor::check_before_start(cluster).await?;
    let script = shape.k6.as_ref().or(shape.locust.as_ref()).map(|path| path.display().to_string());
    let file = script.or_else(|| shape.openapi.clone());
    let start = Start { cluster, workload, form, file, has_account: rbac::has_test_account(cluster).await };
    let name = soak_generator::short_name(&workload.name, Some(&suffix));
    let preview = start.objects(&format!("{name}-plan"), None).await?;
    preview.check().await?;
    let plan = Box::pin(ask_for_plan(cluster, &preview)).await;
    preview.discard().await;
    let plan = plan?;
    let objects = start.objects(&name, Some(plan.digest.clone().unwrap_or_default())).await?;
    objects.check().await?;
    Ok(Prepared { plan, objects })
}

/// Refuses a timeout that would abort even the test of a healthy service.
pub(super) fn check_timeout(plan: &TestPlan, timeout: Option<soak_api::Duration>) -> Result<(), CliError> {
    match plan.duration.zip(timeout) {
        Some((duration, timeout)) if timeout.as_std() < duration.as_std() => Err(CliError::InvalidWorkload(format!(
            "--timeout: must be at least {}m, because the test takes that long; a test with fewer faults is shorter, as with --faults all,-outage",
            duration.as_std().as_secs().div_ceil(60)
        ))),
        _ => Ok(()),
    }
}

/// Data that the dry run and the test share.
struct Start<'a, 'b> {
    cluster: &'a Cluster,
    workload: &'b WorkloadRef,
    form: ShortForm,
    /// Path of the script or the OpenAPI spec, as the user has written it.
    file: Option<String>,
    has_account: bool,
}

impl<'a> Start<'a, '_> {
    /// Returns a run with all that it needs. Without an agreed plan, it is a dry run.
    async fn objects(&self, name: &str, agreed_plan: Option<String>) -> Result<Objects<'a>, CliError> {
        let (own_name, namespace) = (format!("soak-{name}"), self.cluster.namespace());
        let mut manifests = Vec::new();
        let mut spec = json!({"serviceAccountName": TEST_ACCOUNT});
        if !self.has_account {
            manifests = Box::pin(rbac::temporary_account(self.cluster, &own_name)).await?;
            spec["serviceAccountName"] = json!(own_name);
        }
        if agreed_plan.is_none() {
            (spec["dryRun"], spec["ttlAfterFinished"]) = (true.into(), PLAN_TTL.into());
        }
        spec["test"] = json!(TestSpec { agreed_plan, ..self.form.with_config_map(&own_name) });
        let metadata = |name: &str| json!({"name": name, "namespace": namespace});
        if !self.form.files.is_empty() {
            manifests.push(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata(&own_name), "data": self.form.files}));
        }
        let mut run = json!({"apiVersion": format!("{GROUP}/{VERSION}"), "kind": "SoakRun", "metadata": metadata(name), "spec": spec});
        run["metadata"]["annotations"][label::TEST_COMMAND] = command_line(namespace).into();
        if let Some(file) = &self.file {
            run["metadata"]["annotations"][label::TEST_FILE] = file.as_str().into();
        }
        manifests.push(run);
        Ok(Objects::new(self.cluster, self.workload.owner(), manifests))
    }
}

/// Creates a dry run, and returns its plan.
async fn ask_for_plan(cluster: &Cluster, preview: &Objects<'_>) -> Result<TestPlan, CliError> {
    preview.create().await?;
    let is_final = |status: &RunState| status.phase.is_final();
    if !preview.wait_for_status(START_TIME, is_final).await {
        doctor::check_start(&cluster.get_run(&preview.run).await?)?;
        preview.wait_for_status(PLANNING_TIME, is_final).await;
    }
    match cluster.get_run(&preview.run).await?.status.unwrap_or_default() {
        RunState { phase: RunPhase::Succeeded, test_plan: Some(plan), .. } => Ok(*plan),
        status => Err(CliError::InvalidWorkload(format!("the test can't start: {}", status.message))),
    }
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
