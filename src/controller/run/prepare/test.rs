//! Plans `spec.test` in a background task, with the permissions of the run's service account.
//!
//! Planning twice can give two results, so [`template`](super::template) stores the spec, and trusts it only with its digest in the status.

use std::{
    panic::AssertUnwindSafe,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::FutureExt;
use k8s_openapi::api::core::v1::{ConfigMap, PodSpec};
use kube::{Api, ResourceExt, runtime::reflector::ObjectRef};
use parking_lot::Mutex;

use crate::controller::run::{
    cache::RunCache,
    context::{RunContext, run_identity},
};
use soak_actions::{
    faults::find_helper_refusal,
    steps::{Assignment, worker_manifest},
};
use soak_api::{
    Reason, RunState, SoakRun, SoakRunSpec,
    advice::{Author, TestOption},
    limits,
    names::label,
    spec::{
        connection::KeyRef,
        test::{TestSpec, is_name},
    },
    status::test_plan::TestPlan,
};
use soak_engine::{Obstacle, Planning};
use soak_expr::blocking::run_blocking;
use soak_generator::{
    NetworkMode, Refusal, Script, Setting, Soak, Tool, Workload,
    openapi::{self, Document},
};
use soak_limits::{LIMITS, fair, memory};
use soak_net::cluster::error::{ApiFailure, Class};
use soak_plan::Plan;
use soak_plan::run::test::{check_fields, merge};
use soak_survey::{Reader, Survey, SurveyError};

/// Maximum duration of an attempt to plan, and the pause before the next one.
const TIMEOUT: Duration = Duration::from_mins(2);
const RETRY_INTERVAL: Duration = Duration::from_secs(3);
/// Memory that the largest OpenAPI spec takes while it is parsed.
const DOCUMENT_BYTES: usize = 32 << 20;

/// Maximum length of the command that each finding repeats, in bytes.
const MAX_COMMAND: usize = 1_024;

/// Test with its plan.
pub struct Planned {
    pub spec: SoakRunSpec,
    pub plan: TestPlan,
}

/// Planning of one run.
#[derive(Default)]
pub struct Planner(Mutex<State>);

#[derive(Default)]
struct State {
    /// Run attempt to which the rest belongs.
    attempt: u32,
    is_running: bool,
    /// Result of the latest task, and the time at which it ended.
    result: Option<(Result<Arc<Planned>, Obstacle>, Instant)>,
}

impl Planner {
    /// Returns the plan of a run attempt, if this process has made it.
    pub fn plan(&self, attempt: u32) -> Option<Box<TestPlan>> {
        match &*self.0.lock() {
            State { attempt: own, result: Some((Ok(planned), _)), .. } if *own == attempt => {
                Some(planned.plan.clone().into())
            }
            _ => None,
        }
    }

    /// Drops the result, as soon as the status has it.
    pub fn forget(&self) {
        self.0.lock().result = None;
    }
}

/// Returns the planned test, or else its state. Starts a task as soon as the run holds the mutex of its workload.
///
/// `spec` is that of the run, or what its template has resolved to.
pub fn poll(
    ctx: &Arc<RunContext>,
    run: &SoakRun,
    (spec, test): (&SoakRunSpec, &TestSpec),
    cache: &Arc<RunCache>,
) -> Result<Arc<Planned>, Box<Planning>> {
    let (attempt, workload) = (soak_engine::run_attempt(run), test.workload_ref.clone());
    let status = run.status.as_ref().filter(|status| status.attempt == attempt && status.started_at.is_none());
    let mutex = status.and_then(|status| status.mutex.as_ref()).filter(|it| it.name == workload.mutex());
    let may_plan = run.spec.dry_run || mutex.is_some_and(|mutex| mutex.acquired_at.is_some());
    let mut state = cache.planner.0.lock();
    if state.attempt != attempt {
        *state = State { attempt, ..State::default() };
    }
    let (obstacle, is_due) = match &state.result {
        Some((Ok(planned), _)) => return Ok(planned.clone()),
        Some((Err(obstacle), at)) => (Some(obstacle.clone()), !obstacle.is_final && at.elapsed() >= RETRY_INTERVAL),
        None => (None, true),
    };
    if may_plan && is_due && !state.is_running {
        state.is_running = true;
        let run = SoakRun { metadata: run.metadata.clone(), spec: spec.clone(), status: None };
        start(ctx.clone(), run, attempt, cache.clone());
    }
    Err(Box::new(Planning { workload, mutex: spec.mutex.as_ref().map(|mutex| mutex.name.clone()), obstacle }))
}

fn start(ctx: Arc<RunContext>, run: SoakRun, attempt: u32, cache: Arc<RunCache>) {
    let namespace = run.namespace().unwrap_or_default();
    let share = namespace.clone();
    let work = async move {
        // The time starts with the turn, because hundreds of tests can be created at once.
        let limited = async { tokio::time::timeout(TIMEOUT, memory::scope(Box::pin(plan(&ctx, &run)))).await };
        let result = match LIMITS.planners.run(&share, AssertUnwindSafe(limited).catch_unwind()).await {
            Ok(Ok(result)) => result.map(Arc::new),
            Ok(Err(_)) => {
                Err(not_yet(Reason::ServerUnavailable, "the test could not be planned within 2 minutes".into()))
            }
            Err(_) => Err(refused("the operator has failed to plan the test; its log says why".into())),
        };
        let mut state = cache.planner.0.lock();
        if state.attempt == attempt {
            (state.is_running, state.result) = (false, Some((result, Instant::now())));
        }
        drop(state);
        ctx.wakeups.add(ObjectRef::from_obj(&run));
    };
    tokio::spawn(fair::run_for_namespace(namespace, work));
}

async fn plan(ctx: &RunContext, run: &SoakRun) -> Result<Planned, Obstacle> {
    let test = run.spec.test.as_deref().ok_or_else(|| refused("the run has no test".into()))?;
    let invalid = |message: String| Obstacle { reason: Reason::InvalidSpec, message, is_final: true };
    check_fields(&run.spec).map_err(|error| invalid(error.to_string()))?;
    let planner = Task { ctx, run, test, namespace: &run.namespace().unwrap_or_default() };
    soak_generator::check_test(test).map_err(|refusal| invalid(refusal.word(planner.author())))?;
    let required_label = planner.find_missing_label().await?;
    let mut workload = Box::pin(planner.read_workload()).await?;
    let setting = Setting {
        author: planner.author(),
        schedule: None,
        service_account: Some(run.spec.service_account_name.clone()),
        has_baseline: run.spec.criteria.baseline.is_some(),
    };
    let generate = |workload: &Workload| {
        run_blocking(|| Soak::new(workload, &test.options, &setting)).map_err(|refusal| planner.refuse(&refusal))
    };
    // Only a spec says what the pod of the load looks like.
    workload.admitted_worker = Box::pin(planner.try_worker(&merge(&run.spec, generate(&workload)?.spec))).await;
    if workload.script.is_some() && matches!(workload.admitted_worker, Some(Err(_))) {
        let other = Workload { assigns_users: true, admitted_worker: None, ..workload.clone() };
        if let admitted_worker @ Some(Ok(_)) =
            Box::pin(planner.try_worker(&merge(&run.spec, generate(&other)?.spec))).await
        {
            workload = Workload { admitted_worker, ..other };
        }
    }
    let Soak { spec, plan, .. } = generate(&workload)?;
    if test.agreed_plan.is_some() && test.agreed_plan != plan.digest {
        return Err(refused(format!(
            "the requests or faults for {} differ from those that were agreed to, because the workload or its namespace has changed; start the test again",
            test.workload_ref
        )));
    }
    let file = run.annotations().get(label::TEST_FILE).map(String::as_str);
    let base_command = Some(test.command(planner.namespace, file)).filter(|command| command.len() <= MAX_COMMAND);
    Ok(Planned { spec: merge(&run.spec, spec), plan: TestPlan { required_label, base_command, ..plan } })
}

/// One attempt to plan a test.
struct Task<'a> {
    ctx: &'a RunContext,
    run: &'a SoakRun,
    test: &'a TestSpec,
    namespace: &'a str,
}

impl Task<'_> {
    /// Returns who has written the run.
    fn author(&self) -> Author {
        if self.run.annotations().contains_key(label::TEST_COMMAND) { Author::Command } else { Author::Manifest }
    }

    fn refuse(&self, refusal: &Refusal) -> Obstacle {
        refused(refusal.word(self.author()))
    }

    /// Returns the spec with which the cluster would admit the pod of the load, or the message with which it refuses that.
    async fn try_worker(&self, spec: &SoakRunSpec) -> Option<Result<Box<PodSpec>, String>> {
        let plan = run_blocking(|| Plan::parse(spec)).ok()?;
        let (identity, scope) =
            (run_identity(self.run), soak_plan::run::scope::scope(&plan, self.run, &RunState::default()));
        let manifest = worker_manifest(
            &identity,
            plan.run_loads.first()?,
            &scope,
            &self.ctx.step_settings,
            &Assignment::default(),
        )
        .ok()?;
        let client = self.ctx.controller.clusters.operator_cluster().clients.client(&identity.account()).ok()?;
        soak_actions::try_pod(&Api::namespaced(client, self.namespace), manifest)
            .await
            .map(|spec| spec.map(Box::new))
            .transpose()
    }

    /// Returns why the cluster refuses the helpers on nodes. A policy can do that whatever the label of its namespace says.
    async fn try_helper(&self, workload: &Workload) -> Option<String> {
        let settings = self.ctx.node_helper.as_ref()?;
        let node = workload.running_pod()?.node_name.as_deref()?;
        find_helper_refusal(self.ctx.controller.clusters.operator_cluster(), settings, node).await
    }

    /// Returns the label without which the operator injects no fault. Only a dry run can do without it.
    async fn find_missing_label(&self) -> Result<Option<String>, Obstacle> {
        let (limits, namespace) = (&self.ctx.injection_limits, self.namespace);
        if limits.protected_namespaces.contains(namespace) {
            return Err(refused(format!("namespace {namespace} is protected from faults")));
        }
        let Some((key, value)) = &limits.namespace_label else { return Ok(None) };
        let found = self.ctx.controller.clusters.operator_cluster().find_namespace(namespace).await.map_err(failed)?;
        if found.and_then(|it| it.labels).is_some_and(|labels| labels.get(key) == Some(value)) {
            return Ok(None);
        }
        if self.run.spec.dry_run {
            return Ok(Some(format!("{key}={value}")));
        }
        let message = format!(
            "namespace {namespace} doesn't allow faults; an administrator must give it the label {key}={value}"
        );
        Err(not_yet(Reason::DeniedByPolicy, message))
    }

    async fn read_workload(&self) -> Result<Workload, Obstacle> {
        let (limits, clients) = (&self.ctx.injection_limits, &self.ctx.controller.clusters.operator_cluster().clients);
        let client = clients.client(&run_identity(self.run).account()).map_err(|error| refused(error.to_string()))?;
        let limits = soak_survey::Limits {
            allows_ephemeral_network: limits.allow_ephemeral_network,
            has_node_helpers: self.ctx.node_helper.is_some(),
            max_targets: limits.max_targets as u64,
            max_percent: limits.max_percent as u64,
        };
        let image = self.ctx.step_settings.helper_image.as_deref();
        let survey = Survey { client, namespace: self.namespace, reader: Reader::ServiceAccount, limits, image };
        let mut workload =
            survey.read(&self.test.workload_ref, &self.test.options).await.map_err(|error| match error {
                SurveyError::NotFound { .. } => not_yet(Reason::NotFound, error.to_string()),
                SurveyError::Refused(refusal) => self.refuse(&refusal),
                SurveyError::Api(failure) => failed(failure),
            })?;
        let (description, script) = (self.read_openapi(&survey, &workload).await?, self.read_script(&survey).await?);
        if workload.helper_obstacle.is_none()
            && let Some(message) = self.try_helper(&workload).await
        {
            if workload.network_mode == NetworkMode::Node {
                let reason =
                    format!("the cluster refuses both containers with NET_ADMIN and the privileged helper ({message})");
                workload.network_mode = NetworkMode::Impossible(reason);
            }
            workload.helper_obstacle = Some(format!("the cluster refuses the privileged helper ({message})"));
        }
        Ok(Workload { description, script, ..workload })
    }

    async fn read_openapi(&self, survey: &Survey<'_>, workload: &Workload) -> Result<Option<Document>, Obstacle> {
        let Some(source) = &self.test.openapi else { return Ok(None) };
        let limits = openapi::Limits::OPERATOR;
        let bytes = if let Some(key) = &source.config_map_key_ref {
            read_config_map(survey, key).await?.remove(&key.key).unwrap_or_default().into_bytes()
        } else {
            let response = survey
                .fetch(workload, &self.test.options, source.path.as_deref().unwrap_or_default(), limits.bytes)
                .await;
            let silent = |cause| {
                not_yet(
                    Reason::ConnectionFailed,
                    format!("spec.test.openapi.path: the service doesn't return it ({cause})"),
                )
            };
            response.map_err(silent)?
        };
        let no_memory = |error: memory::OutOfMemory| not_yet(Reason::OutOfMemory, error.to_string());
        let _memory =
            memory::acquire_more(self.namespace, DOCUMENT_BYTES.min(limits::MAX_TREE)).await.map_err(no_memory)?;
        let fix = if bytes.len() > limits.bytes {
            "; kubectl soak init --short reduces a file with it to the selected operations"
        } else {
            ""
        };
        let document = run_blocking(|| Document::parse(&bytes, limits));
        document
            .map(Some)
            .map_err(|problem| self.refuse(&Refusal::invalid(TestOption::Openapi, format!("{problem}{fix}"))))
    }

    async fn read_script(&self, survey: &Survey<'_>) -> Result<Option<Script>, Obstacle> {
        let k6 = self.test.k6.as_ref().map(|source| (Tool::K6, source));
        let Some((tool, source)) = k6.or(self.test.locust.as_ref().map(|source| (Tool::Locust, source))) else {
            return Ok(None);
        };
        let KeyRef { name, key } = source.config_map_key_ref.clone();
        let files = read_config_map(survey, &source.config_map_key_ref).await?;
        Ok(Some(Script { tool, main: key, files, config_map: Some(name) }))
    }
}

/// Returns the data of a ConfigMap that has a key.
async fn read_config_map(
    survey: &Survey<'_>,
    KeyRef { name, key }: &KeyRef,
) -> Result<std::collections::BTreeMap<String, String>, Obstacle> {
    if !is_name(name) {
        return Err(refused(format!("spec.test: `{name}` is not the name of a ConfigMap")));
    }
    let found = survey.api::<ConfigMap>().get_opt(name).await.map_err(|error| failed(error.into()))?;
    let data = found.and_then(|config_map| config_map.data).filter(|data| data.contains_key(key));
    data.ok_or_else(|| {
        not_yet(Reason::NotFound, format!("spec.test: ConfigMap {name} doesn't exist, or lacks the key {key}"))
    })
}

const fn refused(message: String) -> Obstacle {
    Obstacle { reason: Reason::TestRefused, message, is_final: true }
}

const fn not_yet(reason: Reason, message: String) -> Obstacle {
    Obstacle { reason, message, is_final: false }
}

fn failed(ApiFailure { class, mut message, .. }: ApiFailure) -> Obstacle {
    if matches!(class, Class::Forbidden | Class::AccountMissing) {
        message += "; the chart value rbac.testAccounts creates the service account soak-test with all permissions";
    }
    not_yet(class.reason(), message)
}
