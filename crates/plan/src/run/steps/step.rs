//! Parsed steps.

use std::{borrow::Cow, sync::Arc};

use serde_json::Value;

use super::{
    StepGroup,
    for_each::{Item, StepItem},
    timeouts::DEFAULT_TIMEOUT,
};
use crate::{
    FailureRules, PlanError,
    injection::draw,
    run::{
        LoadPlan, RetryPlan, parse_retry,
        references::{KnownNames, check_unique},
    },
};
use soak_api::{
    Duration, ParallelStep, Step, StepBody,
    spec::{
        fields::check_injection,
        step::{Action, ApplyStep, Conditions},
    },
};
use soak_expr::{Condition, Expression, Scope, Template, check_json};

const DEFAULT_PENDING_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// Timing of an injection.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct InjectionTiming {
    /// Number of cycles after which the injection repeats.
    pub cycle_interval: u32,
    /// Probability that the injection runs in such a cycle, from 0 to 1.
    pub probability: f64,
    pub initial_delay: Duration,
    /// Time between the starts of two injections in a phase.
    pub interval: Option<Duration>,
}

impl InjectionTiming {
    /// Returns whether the injection with this path runs in a cycle. The seed of the run determines random choices.
    pub fn is_due(&self, seed: u64, cycle: u32, path: &str) -> bool {
        const RESOLUTION: usize = 1_000_000;
        #[expect(clippy::cast_precision_loss, reason = "a million is exact")]
        let random =
            draw(&seed.to_string(), &format!("{path} in cycle {cycle}"), RESOLUTION) as f64 / RESOLUTION as f64;
        cycle.is_multiple_of(self.cycle_interval.max(1)) && random < self.probability
    }
}

/// Parsed condition of an `assert` step.
#[derive(Clone, Debug)]
pub struct AssertionPlan {
    pub condition: Condition,
    /// Message of the failure. Unset to quote the condition.
    pub message: Option<Template>,
}

/// Parsed step, or member of a parallel group.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent fields of the spec")]
pub struct StepPlan {
    /// Name of the step, `group/member`, or `step/item` for a step with `forEach`.
    pub path: String,
    /// Item for which the step runs.
    pub item: Option<StepItem>,
    /// Path of the step in the spec, for messages.
    pub field: String,
    /// Whether the next step starts without waiting for this one.
    pub background: bool,
    /// Condition on the object of a background step under which the next step starts.
    pub ready_condition: Option<Condition>,
    /// Conditions under which the step runs: its own, and that of its parallel group.
    pub when: Vec<Condition>,
    /// Condition that ends a `sleep` step early.
    pub until: Option<Condition>,
    /// Whether the phase continues if the step fails.
    pub continue_on_failure: bool,
    /// Timing of an injection. Unset for steps of the sequence.
    pub timing: Option<InjectionTiming>,
    pub action: Action,
    /// Load of a `load` step.
    pub load: Option<Arc<LoadPlan>>,
    /// Load for whose recovery an `inject` step waits.
    pub load_recovery: Option<super::LoadRecovery>,
    /// Names of the monitors for whose samples the fault of the step waits.
    pub residue_monitors: Vec<String>,
    /// Whether no inspector can see what its fault leaves.
    pub is_unseen: bool,
    /// Part of the step in `onNotRecovered` of its phase.
    pub repair: Option<super::RepairRole>,
    /// Load whose health the trial of a careful repair judges.
    pub trial_load: Option<String>,
    /// Whether the results of its fault decide how often it occurs.
    pub is_adaptive: bool,
    /// Steps of the loads whose requests the clients of its fault send.
    pub client_loads: Vec<Arc<Self>>,
    /// Maximum duration of an attempt.
    pub timeout: Duration,
    pub(super) has_default_timeout: bool,
    /// Maximum time for which the pod can be pending.
    pub pending_timeout: Duration,
    pub retry: Option<RetryPlan>,
    /// Condition on `object` or `response` under which the step succeeds.
    pub success_condition: Option<Condition>,
    /// Condition on `object` under which the step fails.
    pub failure_condition: Option<Condition>,
    /// Conditions of an `assert` step.
    pub assertions: Vec<AssertionPlan>,
    /// Names of the outputs, with expressions on `object` or `response`.
    pub outputs: Vec<(String, Expression)>,
    pub rules: FailureRules,
    /// Names of the outputs that checks read.
    pub checked_outputs: Vec<String>,
}

impl StepPlan {
    /// Returns whether the step has an injection that ends without checking that the system has recovered. The run judges loads.
    pub fn ignores_recovery(&self) -> bool {
        self.action.injection().is_some_and(|template| {
            let mut spec = template.clone();
            super::LoadRecovery::remove_from(&mut spec);
            spec["recovery"].is_null()
        })
    }

    /// Returns whether the run can succeed although the step fails.
    pub fn tolerates_failure(&self) -> bool {
        self.continue_on_failure && self.repair != Some(super::RepairRole::Fault)
    }

    /// Returns whether an exit code of the step's container means success.
    pub fn accepts(&self, exit_code: i32) -> bool {
        exit_code == 0 || matches!(&self.action, Action::Pod(pod) if pod.accepted_exit_codes.contains(&exit_code))
    }

    /// Returns whether the step runs pods that mount a `PersistentVolumeClaim`.
    pub fn mounts_claim(&self) -> bool {
        let template = match &self.action {
            Action::Pod(pod) => pod.template.as_ref(),
            Action::Job(job) => job.spec.get("template"),
            _ => None,
        };
        let volumes = template.and_then(|template| template["spec"]["volumes"].as_array());
        volumes.into_iter().flatten().any(|volume| volume.get("persistentVolumeClaim").is_some())
    }

    /// Returns the duration of a `load` step, if its spec determines it.
    pub fn load_duration(&self) -> Option<Duration> {
        self.load.as_ref()?.duration
    }

    /// Returns how long the step waits for an unreachable cluster. A long duration is no reason to wait longer.
    pub const fn cluster_timeout(&self) -> Duration {
        if self.has_default_timeout { DEFAULT_TIMEOUT } else { self.timeout }
    }

    /// Returns the conditions that the engine evaluates.
    pub fn conditions(&self) -> impl Iterator<Item = &Condition> + Clone {
        self.when.iter().chain(&self.until).chain(self.assertions.iter().map(|assertion| &assertion.condition))
    }

    /// Returns the variables of the step's expressions: those of its section, and its item.
    pub fn scope<'s>(&self, section: &'s Scope) -> Cow<'s, Scope> {
        match self.item.as_ref().and_then(|item| item.value(section)) {
            Some(item) => Cow::Owned(section.clone().with("item", item)),
            None => Cow::Borrowed(section),
        }
    }
}

/// Parses steps. Returns them as a flat list, with the groups in which they start.
pub(super) fn parse_steps(
    steps: &[Step],
    path: &str,
    names: &mut KnownNames,
) -> Result<(Vec<StepPlan>, Vec<StepGroup>), PlanError> {
    check_unique(path, steps.iter().map(|step| step.name.as_str()))?;
    let mut plans = Vec::new();
    let mut groups = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let path = format!("{path}[{index}]");
        let first = plans.len();
        let Step { name, background, ready_condition, for_each, fail_fast, parallel, body } = step;
        if parallel.is_empty() && fail_fast.is_some() {
            return Err(PlanError::new(format!("{path}.failFast"), "only parallel groups can have this field"));
        }
        let parse_single = |names: &KnownNames| {
            let mut plan = parse_step(name.clone(), *background, body, &path, names)?;
            let ready = ready_condition.as_deref();
            let field = format!("{path}.readyCondition");
            plan.ready_condition = ready.map(|text| parse_ready_condition(text, &plan, &field, names)).transpose()?;
            Ok(plan)
        };
        if let Some(apply) =
            body.apply.as_deref().filter(|it| it.items().is_some() && for_each.is_none() && parallel.is_empty())
        {
            for plan in parse_list(step, apply, &path, names)? {
                names.add_step(&plan.path);
                groups.push(StepGroup::single(plans.len(), *background));
                plans.push(plan);
            }
            continue;
        }
        if let Some(for_each) = for_each {
            let field = format!("{path}.forEach");
            if !parallel.is_empty() {
                return Err(PlanError::new(field, "a parallel group can't have this field"));
            }
            if body.load.is_some() {
                return Err(PlanError::new(field, "a load step can't have this field; use several requests or steps"));
            }
            let items = names.items(for_each, &field)?;
            names.has_item = true;
            let plan = parse_single(names)?;
            names.has_item = false;
            if items.is_empty() || for_each.step.is_some() {
                names.add_step(&format!("{name}/"));
            }
            for Item { name: item, value } in items {
                names.add_step(&format!("{name}/{item}"));
                // The plan of a template is dropped, and nothing limits the memory of its copies.
                if names.is_template() && plans.len() > first {
                    continue;
                }
                groups.push(StepGroup::single(plans.len(), *background));
                let mut plan = StepPlan { path: format!("{name}/{item}"), ..plan.clone() };
                if let StepItem::Object { list, index } = &value {
                    // The step is skipped if the list has fewer objects.
                    let source = format!("steps[{list:?}].?outputs.?count.orValue(0) > {index}");
                    plan.when.insert(0, names.parse_when(&source, &field)?);
                }
                plan.item = Some(value);
                plans.push(plan);
            }
            continue;
        }
        if parallel.is_empty() {
            plans.push(parse_single(names)?);
        } else {
            if ready_condition.is_some() {
                return Err(PlanError::new(format!("{path}.readyCondition"), "a parallel group can't have this field"));
            }
            let StepBody { timeout, pending_timeout, retry, outputs, .. } = body;
            if timeout.is_some() || pending_timeout.is_some() || retry.is_some() || !outputs.is_empty() {
                let problem =
                    "a parallel group can't have timeout, pendingTimeout, retry or outputs; set them for its steps";
                return Err(PlanError::new(path, problem));
            }
            check_unique(&format!("{path}.parallel"), parallel.iter().map(|member| member.name.as_str()))?;
            let when = body.when.as_deref().map(|when| names.parse_when(when, &path)).transpose()?;
            for (index, ParallelStep { name: member, body: member_body }) in parallel.iter().enumerate() {
                let field = format!("{path}.parallel[{index}]");
                let mut plan = parse_step(format!("{name}/{member}"), false, member_body, &field, names)?;
                plan.when.extend(when.clone());
                plan.continue_on_failure |= body.continue_on_failure;
                plans.push(plan);
            }
        }
        // Members of a group can't refer to each other, so their names are added after the last member.
        for plan in &plans[first..] {
            names.add_step(&plan.path);
        }
        if let Some(list) = &body.list {
            names.add_list(name, list.limit);
        }
        groups.push(StepGroup {
            steps: first..plans.len(),
            background: *background,
            independent: false,
            fail_fast: fail_fast.unwrap_or(true),
        });
    }
    Ok((plans, groups))
}

impl StepGroup {
    pub(super) const fn single(index: usize, background: bool) -> Self {
        Self { steps: index..index + 1, background, independent: false, fail_fast: true }
    }
}

/// Returns one step for each object in the List of an `apply` step.
fn parse_list(step: &Step, apply: &ApplyStep, path: &str, names: &KnownNames) -> Result<Vec<StepPlan>, PlanError> {
    let items = apply.items().unwrap_or_default();
    if items.is_empty() {
        return Err(PlanError::new(format!("{path}.apply.manifest.items"), "a List must have at least one object"));
    }
    let mut body = step.body.clone();
    let parse = |(index, manifest): (usize, &Value)| {
        let ApplyStep { cluster, delete_after, force, .. } = apply;
        let item = ApplyStep {
            manifest: manifest.clone(),
            cluster: cluster.clone(),
            delete_after: *delete_after,
            force: *force,
        };
        body.apply = Some(item.into());
        let mut plan = parse_step(format!("{}/{}", step.name, index + 1), step.background, &body, path, names)
            .map_err(|PlanError { path, problem }| {
                PlanError::new(path.replacen(".apply.manifest", &format!(".apply.manifest.items[{index}]"), 1), problem)
            })?;
        let ready = step.ready_condition.as_deref();
        plan.ready_condition =
            ready.map(|it| parse_ready_condition(it, &plan, &format!("{path}.readyCondition"), names)).transpose()?;
        Ok(plan)
    };
    items.iter().enumerate().map(parse).collect()
}

fn parse_ready_condition(text: &str, plan: &StepPlan, path: &str, names: &KnownNames) -> Result<Condition, PlanError> {
    let problem = match plan.action {
        _ if !plan.background => {
            "requires background: true; without it, the next step waits until this step has finished"
        }
        Action::Job(_) | Action::Resource(_) | Action::Inject(_) => {
            return names.parse_condition(text, &names.variables(&["object"]), path);
        }
        Action::Pod(_) => "must not be set for a pod; set the readinessProbe of its first container in pod.template",
        _ => "requires a job, resource or inject step",
    };
    Err(PlanError::new(path, problem))
}

/// Returns an error if a step stores artifacts, which requires an object store.
pub(in crate::run) fn check_no_artifacts<'a>(mut steps: impl Iterator<Item = &'a StepPlan>) -> Result<(), PlanError> {
    match steps.find(|step| matches!(&step.action, Action::Pod(pod) if pod.artifacts.is_some())) {
        Some(step) => Err(PlanError::new(
            format!("{}.pod.artifacts", step.field),
            "artifacts require an object store; set spec.results.objectStore",
        )),
        None => Ok(()),
    }
}

pub(in crate::run) fn parse_step(
    path: String,
    background: bool,
    body: &StepBody,
    field: &str,
    names: &KnownNames,
) -> Result<StepPlan, PlanError> {
    let action = body.action().ok_or_else(|| {
        let kinds = Action::KINDS.join(", ");
        PlanError::new(field, format!("exactly one of {kinds} and parallel is required"))
    })?;
    let kind = action.kind();
    if let Action::Inject(step) = &action {
        check_injection(&step.template, &format!("{field}.inject.template")).map_err(PlanError::unknown_field)?;
    }
    if matches!(&action, Action::Apply(apply) if apply.items().is_some()) {
        let problem =
            "a List can't be in a parallel group, a step with forEach or another List; put it into a separate step";
        return Err(PlanError::new(format!("{field}.apply.manifest"), problem));
    }
    let constants = action.check_constants();
    constants.map_err(|(name, problem)| PlanError::new(format!("{field}.{kind}.{name}"), problem))?;
    let parse_load = |step| LoadPlan::parse(&path, step, background, &format!("{field}.load"), names.is_template());
    let load = body.load.as_deref().map(parse_load).transpose()?.map(Arc::new);
    let duration = body.sleep.as_ref().map(|sleep| sleep.duration).or(load.as_ref().and_then(|load| load.duration));
    if let Some((duration, timeout)) = duration.zip(body.timeout)
        && (load.is_none() || !names.is_template())
        && timeout < duration
    {
        let problem = format!("must not be shorter than the duration of the step, which is {duration}");
        return Err(PlanError::new(format!("{field}.timeout"), problem));
    }
    let until = body.sleep.as_ref().and_then(|sleep| sleep.until.as_deref());
    let templates = action.templates();
    let Conditions { success, failure, subject } = action.conditions();
    check_json(&templates, &names.variables(&[])).map_err(|(location, error)| {
        PlanError::expression(
            format!(
                "{field}.{kind}{}{location}",
                if location.is_empty() || location.starts_with('[') { "" } else { "." }
            ),
            &error,
        )
    })?;
    names.check_json_references(&templates, &format!("{field}.{kind}"))?;
    let extra: Vec<&str> = subject.into_iter().collect();
    let variables = names.variables(&extra);
    let condition = |source: Option<(&str, &str)>| {
        source
            .map(|(name, text)| names.parse_condition(text, &variables, &format!("{field}.{kind}.{name}")))
            .transpose()
    };
    let success = condition(success)?;
    let failure = condition(failure)?;
    let outputs = body
        .outputs
        .iter()
        .enumerate()
        .map(|(index, output)| {
            let field = format!("{field}.outputs[{index}].value");
            if subject.is_none() {
                return Err(PlanError::new(
                    field,
                    format!(
                        "{kind} steps have no object or response from which outputs can be read; pods write their outputs themselves"
                    ),
                ));
            }
            Ok((output.name.clone(), names.parse_expression(&output.value, &variables, &field)?))
        })
        .collect::<Result<_, _>>()?;
    let parse_assertion =
        |(index, assertion)| names.parse_assertion(assertion, &format!("{field}.assert.conditions[{index}]"));
    let assertions = match &action {
        Action::Assert(step) => step.conditions.iter().enumerate().map(parse_assertion).collect::<Result<_, _>>()?,
        _ => Vec::new(),
    };
    Ok(StepPlan {
        checked_outputs: Vec::new(),
        load_recovery: None,
        residue_monitors: Vec::new(),
        is_unseen: false,
        repair: None,
        trial_load: None,
        is_adaptive: false,
        client_loads: Vec::new(),
        path,
        item: None,
        field: field.to_owned(),
        background,
        ready_condition: None,
        when: body.when.iter().map(|when| names.parse_when(when, field)).collect::<Result<_, _>>()?,
        until: until.map(|until| names.parse_until(until, field)).transpose()?,
        continue_on_failure: body.continue_on_failure,
        assertions,
        timing: None,
        timeout: body.timeout.unwrap_or(DEFAULT_TIMEOUT),
        has_default_timeout: body.timeout.is_none(),
        action,
        load,
        pending_timeout: body.pending_timeout.unwrap_or(DEFAULT_PENDING_TIMEOUT),
        retry: body.retry.as_deref().map(|retry| parse_retry(retry, &format!("{field}.retry"), names)).transpose()?,
        success_condition: success,
        failure_condition: failure,
        outputs,
        rules: names.rules.clone(),
    })
}
