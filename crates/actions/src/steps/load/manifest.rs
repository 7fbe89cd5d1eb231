//! Pod of a worker. The defaults meet the restricted Pod Security Standard and a quota.

use chrono::TimeDelta;
use serde_json::{Value, json};

use super::{
    super::context::{RunIdentity, StepSettings, label_value, run_labels},
    config::{Inputs, PROGRAM_DIRECTORY, SCRIPT_DIRECTORY, VALUES_DIRECTORY},
};
use crate::steps::{
    objects::manifest::coerce_to_string,
    pod::{
        manifest::{self, FILES_PATH, MAX_FILES_BYTES, PodParts},
        state::INSTALL_CONTAINER,
    },
};
use soak_api::spec::load::default_resources;
use soak_api::{
    Reason,
    names::label,
    spec::{
        connection::ValueSource,
        load::{LoadSpec, Script},
        step::{Action, LoadStep},
    },
};
use soak_expr::{Scope, render_json};
use soak_helper::PROGRAM;
use soak_limits::clock;
use soak_load_config::Config;
use soak_plan::{
    StepResult,
    run::{LoadPlan, StepPlan, names::worker_name},
};

/// File with the time at which a worker stops. The kubelet updates it when its annotation changes.
pub(super) const DEADLINE_FILE: &str = "deadline";
/// Volume with the keys of Secrets and ConfigMaps that the built-in generator reads.
pub(super) const VALUES_VOLUME: &str = "soak-values";
/// Time for which a worker continues without the operator.
const LEASE: TimeDelta = TimeDelta::hours(4);
/// `activeDeadlineSeconds` of the pod. This field can only be lowered, so it stops a worker, but can't be its lease.
const NO_DEADLINE: u64 = 10 * 365 * 24 * 3_600;
/// User of a script. The kubelet refuses an image with the user root or with a user name, such as that of Locust.
pub(super) const SCRIPT_USER: u32 = 65_532;

/// Part of a load that a new worker gets.
#[derive(Clone, Debug, Default)]
pub struct Assignment {
    pub run_attempt: u32,
    /// Number among all workers of the run attempt.
    pub number: u32,
    /// Index among the workers of the load.
    pub index: u32,
    /// Start of the load, if another worker has started it.
    pub origin: Option<i64>,
    /// Whether a check or an expression reads the results of the load.
    pub is_judged: bool,
    /// Whether the run compares the responses of a release.
    pub compares_responses: bool,
    /// User that an earlier worker has found to own the script.
    pub user: Option<u32>,
    /// Request names that checks read.
    pub names: Vec<String>,
}

/// Returns the content of [`DEADLINE_FILE`] for a lease that starts now.
pub(super) fn new_deadline() -> String {
    (clock::now() + LEASE).timestamp().to_string()
}

/// Builds the pod of a worker for a step that has a load.
///
/// # Errors
///
/// Returns a failure that names the invalid field.
pub fn worker_manifest(
    run: &RunIdentity,
    step: &StepPlan,
    scope: &Scope,
    settings: &StepSettings,
    assignment: &Assignment,
) -> Result<Value, StepResult> {
    let (plan, spec) = evaluate_load(step, scope)?;
    let invalid = |problem: String| StepResult::failed(Reason::Invalid, format!("{}.{problem}", plan.field));
    if let Some(limit) = settings.max_workers.filter(|limit| plan.workers > *limit) {
        return Err(invalid(format!(
            "workers: must be at most {limit}; the administrator can change this with --load-max-workers"
        )));
    }
    let image = settings.helper_image.as_deref().ok_or_else(|| {
        invalid("workers: require the operator's image; the administrator can set it with --helper-image".into())
    })?;
    let mut inputs = Inputs::default();
    let config = Config {
        worker: assignment.index,
        workers: plan.workers,
        origin: assignment.origin,
        duration: plan.duration.map(soak_api::Duration::as_std),
        repeats: plan.repeats,
        is_judged: assignment.is_judged,
        compares_responses: assignment.compares_responses,
        can_change_user: !sets_user(&spec) && assignment.user.is_none(),
        waits_for_connection: spec.connection_hint.is_some()
            || spec.template.as_ref().is_some_and(|it| it["spec"]["containers"].get(1).is_some()),
        directory: spec.script().map(|_| PROGRAM_DIRECTORY.into()),
        names: assignment.names.clone(),
        deadline_file: Some(format!("{FILES_PATH}/{DEADLINE_FILE}").into()),
        generator: inputs.generator(plan, &spec).map_err(invalid)?,
    };
    let Inputs { env, mut files, sources } = inputs;
    files.extend([("config.json".into(), json!(config).to_string()), (DEADLINE_FILE.into(), new_deadline())]);
    if files.iter().map(|(name, text)| name.len() + text.len()).sum::<usize>() > MAX_FILES_BYTES {
        return Err(invalid(format!(
            "{}: must have at most {MAX_FILES_BYTES} bytes; put a larger script into a ConfigMap",
            spec.generator()
        )));
    }
    let mut labels = run_labels(run);
    labels.extend([
        (label::RUN_ATTEMPT, assignment.run_attempt.to_string()),
        (label::LOAD, label_value(&plan.name.replace('/', "."))),
    ]);
    let selector: serde_json::Map<_, _> = labels.iter().map(|(key, value)| ((*key).to_owned(), json!(value))).collect();
    labels.push((label::WORKER, assignment.number.to_string()));
    let mut template = default_template(&spec, image, &selector.into(), assignment.user.unwrap_or(SCRIPT_USER));
    add_values(&mut template["spec"], &sources);
    // An evicted worker leaves a gap in the load.
    template["metadata"]["annotations"]["cluster-autoscaler.kubernetes.io/safe-to-evict"] = "false".into();
    template["metadata"]["annotations"]["karpenter.sh/do-not-disrupt"] = "true".into();
    if let Some(custom) = spec.template.clone() {
        template = manifest::merge_template(template, custom).map_err(invalid)?;
    }
    let trace = soak_plan::run::trace::Trace::new(&run.uid, assignment.run_attempt);
    let mut parts = PodParts {
        name: worker_name(&run.name, &run.uid, assignment.run_attempt, &plan.name, assignment.number),
        namespace: &run.namespace,
        owner: Some(run.owner_reference()),
        service_account: Some(&run.service_account),
        labels,
        annotations: vec![(label::CREATED_BY, run.uid.clone())],
        env: vec![
            ("SOAK_RUN", run.name.clone()),
            ("SOAK_RUN_UID", run.uid.clone()),
            ("SOAK_WORKER", assignment.index.to_string()),
            ("SOAK_WORKERS", plan.workers.to_string()),
        ],
        deadline_seconds: NO_DEADLINE,
        helper_image: None,
    };
    parts.env.extend(settings.is_traced.then(|| trace.parent_variable(trace.run())));
    manifest::build(json!({"env": ([env, spec.env].concat()), "files": files, "template": template}), parts)
        .map_err(invalid)
}

/// Returns the load of a step, and its fields with their expressions evaluated.
pub(in crate::steps) fn evaluate_load<'a>(
    step: &'a StepPlan,
    scope: &Scope,
) -> Result<(&'a LoadPlan, LoadSpec), StepResult> {
    let (Some(plan), Action::Load(fields)) = (&step.load, &step.action) else {
        return Err(StepResult::failed(Reason::Invalid, format!("{}: must be a load", step.field)));
    };
    Ok((plan, evaluate(plan, fields, &step.action.templates(), scope)?))
}

fn evaluate(plan: &LoadPlan, fields: &LoadStep, templates: &Value, scope: &Scope) -> Result<LoadSpec, StepResult> {
    let rendered = render_json(templates, scope);
    let mut rendered =
        rendered.map_err(|error| StepResult::failed(Reason::InvalidExpression, format!("{}: {error}", plan.field)))?;
    let field: &str = plan.spec.generator().into();
    if let Some(generator) = rendered.get_mut(field) {
        keep_strings(&templates[field], generator);
    }
    match fields.with_evaluated(rendered).fields(&plan.field) {
        Ok(load) => Ok(load.spec.clone()),
        Err(error) => Err(StepResult::failed(Reason::Invalid, error.to_string())),
    }
}

/// Converts the results of expressions such as `${cycle.number}` back to strings.
fn keep_strings(original: &Value, rendered: &mut Value) {
    match (original, rendered) {
        (Value::String(_), rendered) => coerce_to_string(rendered),
        (Value::Array(items), Value::Array(results)) => {
            items.iter().zip(results).for_each(|(item, it)| keep_strings(item, it));
        }
        (_, Value::Object(results)) => results.iter_mut().for_each(|(name, it)| keep_strings(&original[name], it)),
        _ => {}
    }
}

/// Returns whether the template decides the user of the workers.
fn sets_user(spec: &LoadSpec) -> bool {
    // OpenShift assigns the user itself, and refuses others.
    let has = |template: &Value, field| !template["spec"]["securityContext"][field].is_null();
    spec.template.as_ref().is_some_and(|template| has(template, "runAsUser") || has(template, "runAsNonRoot"))
}

pub(super) fn default_template(spec: &LoadSpec, operator_image: &str, selector: &Value, script_user: u32) -> Value {
    let resources = |is_script| spec.resources.clone().unwrap_or_else(|| default_resources(is_script));
    let container = |name: &str, image: &str, command: Value, resources: Value| {
        let security = json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
        json!({"name": name, "image": image, "command": command, "resources": resources, "securityContext": security})
    };
    let command = |program: &str| json!([program, "load", format!("{FILES_PATH}/config.json")]);
    let mut pod = json!({
        "automountServiceAccountToken": false,
        // A Service named k6 or locust would set variables that these programs read as options.
        "enableServiceLinks": false,
        "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
        "topologySpreadConstraints": [{
            "topologyKey": "kubernetes.io/hostname", "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": {"matchLabels": selector},
        }],
        "containers": [container("main", operator_image, command(PROGRAM), resources(false))],
    });
    if let Some(script) = spec.script() {
        let (program, resources) = (format!("{PROGRAM_DIRECTORY}{PROGRAM}"), resources(true));
        pod["containers"][0] = container("main", &script.image, command(&program), resources.clone());
        pod["initContainers"] =
            json!([container(INSTALL_CONTAINER, operator_image, json!([PROGRAM, "install", program]), resources)]);
        add_volumes(&mut pod, script);
        if !sets_user(spec) {
            pod["securityContext"]["runAsUser"] = script_user.into();
        }
    }
    let annotations = json!({
        // Requests fail until the proxy of a mesh is ready. Linkerd waits by default.
        "proxy.istio.io/config": r#"{"holdApplicationUntilProxyStarts": true}"#,
        "kuma.io/wait-for-dataplane-ready": "true",
    });
    json!({"metadata": {"annotations": annotations}, "spec": pod})
}

/// Adds the volumes with the worker's program and with the script.
fn add_volumes(pod: &mut Value, script: &Script) {
    let mut volumes = vec![json!({"name": "soak-bin", "emptyDir": {}})];
    let mut mounts = vec![json!({"name": "soak-bin", "mountPath": PROGRAM_DIRECTORY})];
    pod["initContainers"][0]["volumeMounts"] = json!(mounts);
    if let Some(source) = &script.script_from {
        // Without `optional`, the pod would wait for a missing object without a reason in its status.
        volumes.extend(
            source
                .config_map_key_ref
                .iter()
                .map(|it| json!({"name": "soak-script", "configMap": {"name": it.name, "optional": true}})),
        );
        volumes.extend(
            source
                .secret_key_ref
                .iter()
                .map(|it| json!({"name": "soak-script", "secret": {"secretName": it.name, "optional": true}})),
        );
        mounts.push(json!({"name": "soak-script", "mountPath": SCRIPT_DIRECTORY, "readOnly": true}));
        pod["containers"][0]["workingDir"] = SCRIPT_DIRECTORY.into();
    }
    (pod["volumes"], pod["containers"][0]["volumeMounts"]) = (volumes.into(), mounts.into());
}

/// Adds the volume with keys of Secrets and ConfigMaps. The kubelet updates its files, unlike variables.
pub(super) fn add_values(pod: &mut Value, sources: &[ValueSource]) {
    let project = |(index, source): (usize, &ValueSource)| {
        let secret = source.secret_key_ref.as_ref().map(|key| ("secret", key));
        let (kind, key) = secret.or(source.config_map_key_ref.as_ref().map(|key| ("configMap", key)))?;
        Some(
            json!({kind: {"name": key.name, "optional": true, "items": [{"key": key.key, "path": index.to_string()}]}}),
        )
    };
    let projections: Vec<Value> = sources.iter().enumerate().filter_map(project).collect();
    if !projections.is_empty() {
        pod["volumes"] = json!([{"name": VALUES_VOLUME, "projected": {"sources": projections}}]);
        pod["containers"][0]["volumeMounts"] =
            json!([{"name": VALUES_VOLUME, "mountPath": VALUES_DIRECTORY, "readOnly": true}]);
    }
}
