//! Parsed specs. Errors in a spec are found here, before the run starts.
//!
//! This folder may use `soak-expr`, and the parsed injections and monitors.

pub mod classify;
mod clusters;
mod criteria;
mod evidence;
mod loads;
pub mod names;
pub(crate) mod notifications;
mod references;
pub mod scope;
mod steps;
pub mod template;
pub mod test;
pub mod trace;

use std::{collections::BTreeMap, sync::Arc};

use sha2::{Digest, Sha256};

use super::{FailureRules, monitor::MonitorPlan};
use crate::PlanError;
use soak_api::findings::ExperimentKind;
use soak_api::{
    Duration, Retry, SoakRunSpec, Step,
    checkpoint::{MAX_STEPS, SectionKind},
    limits::tree_bytes,
    spec::{
        evidence::PodSelection,
        monitor::{MAX_MONITORS, Monitor},
        object_store::DEFAULT_MAX_PENDING_RECORDS,
        soakrun::{FailurePolicy, Results, Retention},
        step::{Action, StartBehavior},
    },
};
use soak_expr::{Condition, Scope, VariableNames};
use steps::{
    fault_loads, for_each, injections,
    phase::{parse_phases, parse_section, parse_setup},
    step, timeouts,
};

pub use clusters::{ClusterPlan, ClusterPlans};
pub use criteria::{
    AcceptedPlan, CheckPlan, CheckTime, ComparisonPlan, CoveragePlan, CriteriaPlan, LoadFigure, MetricPlan,
    MetricSource, OperationPlan, Period, ReleasePlan, TimeFilter,
};
pub use loads::{FAILED_REQUESTS, FAILING_SECONDS, LoadPlan};
pub(super) use references::resolve_parameters;
pub use steps::{
    AssertionPlan, InjectionTiming, LoadRecovery, PhasePlan, RepairRole, StepGroup, StepItem, StepPlan, clients_faults,
};

/// Name of the only phase of the setup.
pub const SETUP: &str = "setup";
/// Name of the only phase of the cleanup.
pub const CLEANUP: &str = "cleanup";

const DEFAULT_CYCLE_TIMEOUT: Duration = Duration::from_secs(24 * 3_600);
const DEFAULT_SETUP_TIMEOUT: Duration = Duration::from_secs(30 * 60);
const DEFAULT_CLEANUP_TIMEOUT: Duration = Duration::from_secs(10 * 60);
const DEFAULT_BACKOFF: Duration = Duration::from_secs(1);
/// Number of copies of the parameters that count towards the memory of a plan. Each running step has one.
const PARAMETER_COPIES: usize = 8;
/// Maximum memory for the samples of a check, in the status and in its monitor.
const CHECK_BYTES: usize = 48 << 10;
/// Memory for the results of a load in the status.
const LOAD_BYTES: usize = 512 << 10;
/// Memory for the shapes of the responses in all phases of a release.
const RELEASE_BYTES: usize = 4 << 20;
/// Memory of a running monitor without its spec and its expressions.
const MONITOR_BYTES: usize = 16 << 10;
/// Memory of a step in the status, with its outputs and the messages of its previous attempts.
const STEP_STATUS_BYTES: usize = 6 << 10;
/// Memory for the small requests and responses of a step that runs at the same time as others. Only large ones are counted separately.
const CONCURRENT_STEP_BYTES: usize = 32 << 10;

/// Parsed retry rule.
#[derive(Clone, Debug)]
pub struct RetryPlan {
    /// Maximum number of retries after the first attempt.
    pub limit: u32,
    pub backoff: Duration,
    pub when: Option<Condition>,
}

/// Parsed spec of a run. Runs with equal specs can share a plan.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Digest of all fields that must not change during a run attempt.
    pub digest: String,
    pub cycles: Option<u32>,
    /// Time after the start of the run from which no new cycle starts.
    pub duration: Option<Duration>,
    /// Time after the start of the run at which it fails.
    pub active_deadline: Option<Duration>,
    pub cooldown: Duration,
    /// Time for which the objects of a failed cycle stay for inspection.
    pub hold_on_failure: Option<Duration>,
    pub failure_policy: FailurePolicy,
    pub retention: Retention,
    /// Maximum number of records that wait for the object store. Unset if there is no object store.
    pub max_pending_records: Option<usize>,
    pub criteria: CriteriaPlan,
    pub clusters: ClusterPlans,
    /// Name of the mutex that the run must hold.
    pub mutex: Option<String>,
    pub rules: FailureRules,
    /// Parameters with evaluated references.
    pub parameters: BTreeMap<String, String>,
    pub setup: Option<PhasePlan>,
    pub phases: Vec<PhasePlan>,
    pub cleanup: Option<PhasePlan>,
    pub monitors: Vec<MonitorPlan>,
    /// Pods whose logs, events and states are kept, each with the path of its field.
    pub evidence: Vec<(String, PodSelection)>,
    /// Loads in `spec.loads`, as steps that belong to no phase.
    pub run_loads: Vec<StepPlan>,
    /// These loads, followed by those of the `load` steps.
    pub loads: Vec<Arc<LoadPlan>>,
    /// Upper bound of the memory that the plan and the status of its steps take, in bytes.
    pub memory: usize,
    /// Memory that the running monitors keep, in bytes.
    pub monitor_memory: usize,
    /// Names of the loads whose results an expression reads.
    loads_in_expressions: std::collections::BTreeSet<String>,
    cycle_timeout: Duration,
    setup_timeout: Duration,
    cleanup_timeout: Duration,
}

impl Plan {
    /// Parses a spec.
    ///
    /// # Errors
    ///
    /// Returns the first invalid field. Problems that only the API server can detect, such as unknown kinds and missing permissions, are
    /// not reported.
    #[expect(clippy::too_many_lines, reason = "it names each field of the spec twice")]
    pub fn parse(spec: &SoakRunSpec) -> Result<Self, PlanError> {
        // The pattern has all fields, so that a new field of the spec doesn't compile until it is handled here.
        let SoakRunSpec {
            service_account_name: _,
            // The operator has already resolved these two. Before that, the spec has no phases.
            template_ref: _,
            test: _,
            cycles,
            duration,
            active_deadline,
            cooldown,
            cycle_timeout,
            setup_timeout,
            cleanup_timeout,
            hold_on_failure,
            failure_policy,
            failure_rules: _,
            clusters: _,
            roles: _,
            role_swap_policy: _,
            mutex,
            parameters,
            setup,
            phases,
            injections,
            loads,
            monitors,
            snapshots,
            evidence,
            seed: _,
            cleanup,
            criteria,
            results,
            notifications,
            suspend: _,
            resume_token: _,
            suspended_time_policy: _,
            abort: _,
            dry_run: _,
            rerun_token: _,
            ttl_after_finished: _,
        } = spec;
        check_required_fields(spec)?;
        let parameters = references::resolve_parameters(parameters)?;
        let (steps, copied_bytes) = for_each::measure(spec, &parameters)?;
        check_step_count(injections.len() + steps)?;
        let mut clusters = ClusterPlans::parse(spec)?;
        let mut names = references::KnownNames::new(&parameters, Some((&clusters, monitors)), spec)?;
        let (rules, setup) = (names.rules.clone(), parse_setup(setup, &mut names)?);
        let run_loads = loads::parse_run_loads(loads, &names)?;
        let mut phases = parse_phases(phases, &mut names)?;
        injections::add(injections, &mut phases, &names)?;
        let coverage = criteria::parse_coverage(criteria, &phases, &mut names)?;
        let cleanup = parse_section(CLEANUP, cleanup, "spec.cleanup", true, &mut names)?;
        let monitor_memory = estimate_monitor_memory(monitors, &parameters);
        let mut monitors = parse_monitors(monitors, &names)?;
        let all = setup.iter().chain(&phases).chain(&cleanup);
        criteria::mark_monitors(&mut monitors, all.clone(), &coverage);
        let loads = loads::collect(&run_loads, all.clone())?;
        let criteria = CriteriaPlan::parse(spec, coverage, &phases, &loads, &mut monitors)?;
        notifications::check(notifications.as_ref(), &names)?;
        let evidence = evidence::parse(evidence.as_ref(), snapshots, &monitors, &clusters, &names)?;
        let (loads_in_expressions, is_template) = (names.read_loads.take(), names.is_template());
        let memory = estimate_spec_memory(spec, &names)
            + copied_bytes
            + STEP_STATUS_BYTES * steps
            + CONCURRENT_STEP_BYTES * count_concurrent_steps(all.clone())
            + CHECK_BYTES * criteria.sampling_checks().count()
            + LOAD_BYTES * loads.len();
        clusters.check_steps(all.clone())?;
        if results.object_store.is_none() {
            step::check_no_artifacts(all.flat_map(|phase| &phase.steps))?;
        }
        clusters.check_monitors(&monitors)?;
        let plan = Self {
            loads_in_expressions,
            cycle_timeout: cycle_timeout.unwrap_or_else(|| timeouts::of_section(DEFAULT_CYCLE_TIMEOUT, &phases)),
            setup_timeout: setup_timeout.unwrap_or_else(|| timeouts::of_section(DEFAULT_SETUP_TIMEOUT, &setup)),
            cleanup_timeout: cleanup_timeout.unwrap_or(DEFAULT_CLEANUP_TIMEOUT),
            digest: digest(spec),
            cycles: *cycles,
            duration: *duration,
            active_deadline: *active_deadline,
            cooldown: cooldown.unwrap_or(Duration::ZERO),
            hold_on_failure: *hold_on_failure,
            failure_policy: failure_policy.clone(),
            retention: results.retention.clone(),
            max_pending_records: max_pending_records(results),
            criteria,
            clusters,
            mutex: mutex.as_ref().map(|mutex| mutex.name.clone()),
            rules,
            parameters,
            setup,
            phases,
            cleanup,
            monitors,
            run_loads,
            evidence,
            loads,
            memory,
            monitor_memory,
        };
        plan.connect_parts(is_template)
    }

    /// Checks and sets what depends on several parts of the spec.
    fn connect_parts(self, is_template: bool) -> Result<Self, PlanError> {
        loads::check_names(&self)?;
        let plan = self.with_default_timeouts().with_checked_outputs().with_residue_monitors();
        // The values in a template can be placeholders.
        if is_template { Ok(plan) } else { fault_loads::link(criteria::link_log_monitors(plan)?) }
    }

    fn with_checked_outputs(mut self) -> Self {
        for metric in self.criteria.checks.iter().flat_map(|check| check.per.iter().chain([&check.metric])) {
            let MetricSource::Output { step: selector, name } = &metric.source else { continue };
            for step in self.phases.iter_mut().flat_map(|phase| &mut phase.steps) {
                if MetricSource::selects(selector, &step.path) && !step.checked_outputs.contains(name) {
                    step.checked_outputs.push(name.clone());
                }
            }
        }
        self
    }

    fn with_residue_monitors(mut self) -> Self {
        let names: Vec<_> =
            self.monitors.iter().filter(|it| it.searches_residues()).map(|it| it.name.clone()).collect();
        for phase in &mut self.phases {
            // A crash ends the inspector, also for the faults around it, and the pods of a dependency have none.
            let has_crash = phase.steps.iter().any(|step| step.experiment_kind() == Some(ExperimentKind::Crash));
            for step in phase.steps.iter_mut().filter(|step| step.action.injection().is_some()) {
                let is_unseen =
                    matches!(step.experiment_kind(), Some(ExperimentKind::Crash | ExperimentKind::ReplaceDependency));
                step.is_unseen = is_unseen || has_crash && step.background;
                if !step.is_unseen {
                    step.residue_monitors.clone_from(&names);
                }
            }
        }
        self
    }

    fn with_default_timeouts(mut self) -> Self {
        timeouts::extend_defaults(self.setup.as_mut_slice(), self.setup_timeout);
        // The phases with `finally` have the timeout of the cleanup.
        timeouts::extend_defaults(&mut self.phases, self.cycle_timeout.max(self.cleanup_timeout));
        timeouts::extend_defaults(self.cleanup.as_mut_slice(), self.cleanup_timeout);
        self
    }

    /// Returns whether a run is complete without a step: it is only a repair, or the parameters alone rule it out.
    pub fn is_deselected(&self, step: &StepPlan) -> bool {
        if step.repair.is_some_and(|role| role != RepairRole::Fault) {
            return true;
        }
        let mut constant = step.when.iter().filter(|when| when.references().all(|it| it.variable == "params"));
        constant.any(|when| {
            when.evaluate(&Scope::new().with("params", serde_json::json!(self.parameters))).is_ok_and(|is_met| !is_met)
        })
    }

    /// Returns whether a monitor has its own check for leaks.
    pub fn finds_leaks(&self) -> bool {
        self.monitors.iter().any(MonitorPlan::finds_leaks)
    }

    /// Returns the phases of a section in order.
    pub fn section(&self, section: SectionKind) -> &[PhasePlan] {
        match section {
            SectionKind::Setup => self.setup.as_slice(),
            SectionKind::Cycle => &self.phases,
            SectionKind::Cleanup => self.cleanup.as_slice(),
        }
    }

    /// Returns the maximum duration of a section.
    pub const fn section_timeout(&self, section: SectionKind) -> Duration {
        match section {
            SectionKind::Setup => self.setup_timeout,
            SectionKind::Cycle => self.cycle_timeout,
            SectionKind::Cleanup => self.cleanup_timeout,
        }
    }

    /// Returns whether a step can cause writes that the operator doesn't send itself, such as those of a pod.
    pub fn has_external_writes(&self) -> bool {
        [SectionKind::Setup, SectionKind::Cycle, SectionKind::Cleanup]
            .into_iter()
            .flat_map(|section| self.section(section))
            .flat_map(|phase| &phase.steps)
            .any(|step| {
                step.action.behavior().start == StartBehavior::StartsWorkload || matches!(step.action, Action::Http(_))
            })
    }

    /// Returns a step by the names that are in the labels of its pod.
    pub fn step(&self, section: SectionKind, phase: &str, step: &str) -> Option<&StepPlan> {
        self.section(section)
            .iter()
            .find(|plan| plan.name == phase)?
            .steps
            .iter()
            .find(|candidate| candidate.path == step)
    }
}

/// Checks the steps, monitors and notifications of a template, whose runs can add other fields, such as clusters. `parameters` contains the names of all
/// parameters.
pub(super) fn check_template(spec: &SoakRunSpec, parameters: &BTreeMap<String, String>) -> Result<(), PlanError> {
    check_step_count(steps_with_paths(spec).map(|(step, _)| count_parts(step)).sum())?;
    let mut names = references::KnownNames::new(parameters, None, spec)?;
    parse_setup(&spec.setup, &mut names)?;
    loads::parse_run_loads(&spec.loads, &names)?;
    parse_phases(&spec.phases, &mut names)?;
    parse_section(CLEANUP, &spec.cleanup, "spec.cleanup", true, &mut names)?;
    notifications::check(spec.notifications.as_ref(), &names)?;
    parse_monitors(&spec.monitors, &names).map(drop)
}

/// Returns the memory of a spec with its parsed expressions, its parameters and the shapes of its release, in bytes.
fn estimate_spec_memory(spec: &SoakRunSpec, names: &references::KnownNames<'_>) -> usize {
    tree_bytes(&serde_json::to_vec(spec).unwrap_or_default())
        + soak_expr::PARSED_FACTOR * names.expression_bytes()
        + spec.criteria.release.as_ref().map_or(0, |_| RELEASE_BYTES)
        + PARAMETER_COPIES * names.parameters.values().map(String::len).sum::<usize>()
}

/// Returns the digest of all fields that must not change during a run attempt.
///
/// Lists whose order has no meaning, such as outputs and headers, are sorted first.
pub fn digest(spec: &SoakRunSpec) -> String {
    let mut bound = SoakRunSpec {
        suspend: false,
        resume_token: None,
        abort: false,
        rerun_token: None,
        ttl_after_finished: None,
        ..spec.clone()
    };
    let steps = bound
        .setup
        .iter_mut()
        .chain(bound.phases.iter_mut().flat_map(|phase| &mut phase.steps))
        .chain(&mut bound.cleanup);
    for step in steps {
        let Step { name: _, background: _, ready_condition: _, for_each: _, fail_fast: _, parallel, body } = step;
        for body in parallel.iter_mut().map(|member| &mut member.body).chain([body]) {
            body.sort_lists();
        }
    }
    // Stored runs have `Record` from a default of their CRD, and lose it when a client applies their manifest again.
    for monitor in &mut bound.monitors {
        let of_logs = monitor.pod_logs.iter_mut().map(|it| &mut it.policy);
        for policy in monitor.pod_health.iter_mut().map(|it| &mut it.policy).chain(of_logs) {
            policy.get_or_insert(soak_api::spec::monitor::AlertPolicy::Record);
        }
    }
    let text = serde_json::to_vec(&bound).unwrap_or_default();
    format!("sha256:{}", hex::encode(&Sha256::digest(&text)[..16]))
}

/// Returns the digest of the fields that determine what a cycle measures. Runs with different criteria or lengths have the same one.
pub fn workload_digest(spec: &SoakRunSpec) -> String {
    let SoakRunSpec { setup, phases, injections, loads, monitors, cooldown, .. } = spec.clone();
    digest(&SoakRunSpec { cooldown, setup, phases, injections, loads, monitors, ..SoakRunSpec::default() })
}

/// Returns all steps of a spec with their paths.
fn steps_with_paths(spec: &SoakRunSpec) -> impl Iterator<Item = (&Step, String)> {
    let lists = [(&spec.setup, "spec.setup".to_owned()), (&spec.cleanup, "spec.cleanup".to_owned())];
    let phases =
        spec.phases.iter().enumerate().map(|(index, phase)| (&phase.steps, format!("spec.phases[{index}].steps")));
    lists
        .into_iter()
        .chain(phases)
        .flat_map(|(steps, path)| steps.iter().enumerate().map(move |(index, step)| (step, format!("{path}[{index}]"))))
}

/// Returns the number of steps in the plan for a step without `forEach`.
fn count_parts(step: &Step) -> usize {
    let objects = step.body.apply.as_ref().and_then(|apply| apply.items());
    objects.map_or(step.parallel.len(), <[_]>::len).max(1)
}

/// Returns the number of steps that can run at the same time as another one.
fn count_concurrent_steps<'a>(phases: impl Iterator<Item = &'a PhasePlan>) -> usize {
    let groups = phases.flat_map(|phase| &phase.groups);
    groups.map(|group| group.steps.len().saturating_sub(usize::from(!group.background))).sum()
}

fn check_step_count(count: usize) -> Result<(), PlanError> {
    if count > MAX_STEPS {
        let message = format!(
            "a run must have at most {MAX_STEPS} steps, including injections, members of parallel groups, and the items of forEach and of Lists, but has {count}"
        );
        return Err(PlanError::new("spec.phases", message));
    }
    Ok(())
}

fn max_pending_records(results: &Results) -> Option<usize> {
    let count = results.object_store.as_ref()?.max_pending_records.unwrap_or(DEFAULT_MAX_PENDING_RECORDS);
    Some(usize::try_from(count).unwrap_or(usize::MAX))
}

/// Checks fields that the schema can't require, because a template can set them.
fn check_required_fields(spec: &SoakRunSpec) -> Result<(), PlanError> {
    if spec.phases.is_empty() {
        return Err(PlanError::new("spec.phases", "at least one phase is required"));
    }
    if spec.cycles.is_none() && spec.duration.is_none() {
        return Err(PlanError::new("spec.cycles", "cycles or duration is required"));
    }
    Ok(())
}

fn parse_monitors(monitors: &[Monitor], names: &references::KnownNames) -> Result<Vec<MonitorPlan>, PlanError> {
    if monitors.len() > MAX_MONITORS as usize {
        return Err(PlanError::new("spec.monitors", format!("must have at most {MAX_MONITORS} items")));
    }
    let monitors = crate::monitor::parse(monitors)?;
    for (index, MonitorPlan { source, .. }) in monitors.iter().enumerate() {
        names.check_json_references(&source.fields(), &format!("spec.monitors[{index}].{}", source.kind()))?;
    }
    Ok(monitors)
}

/// Returns the memory that running monitors keep, in bytes.
fn estimate_monitor_memory(monitors: &[Monitor], parameters: &BTreeMap<String, String>) -> usize {
    tree_bytes(&serde_json::to_vec(&(monitors, parameters)).unwrap_or_default())
        + MONITOR_BYTES * monitors.len()
        + soak_expr::PARSED_FACTOR * references::monitor_expressions(monitors).map(String::len).sum::<usize>()
}

fn parse_retry(retry: &Retry, path: &str, names: &references::KnownNames) -> Result<RetryPlan, PlanError> {
    let Retry { limit, backoff, when } = retry;
    let when = when
        .as_deref()
        .map(|source| names.parse_condition(source, &names.variables(&["failure"]), &format!("{path}.when")))
        .transpose()?;
    Ok(RetryPlan { limit: *limit, backoff: backoff.unwrap_or(DEFAULT_BACKOFF), when })
}

fn parse_fraction(text: Option<&str>, path: &str) -> Result<Option<f64>, PlanError> {
    text.map(|text| {
        // With an exponent, 99.9% is exactly the same number as 0.999.
        let decimal = text.strip_suffix('%').map_or_else(|| text.to_owned(), |it| format!("{}e-2", it.trim_end()));
        decimal.parse::<f64>().ok().filter(|value| (0.0..=1.0).contains(value)).ok_or_else(|| {
            PlanError::new(
                path,
                format!("must be a decimal from 0 to 1, such as \"0.95\", or a percentage, but is `{text}`"),
            )
        })
    })
    .transpose()
}

/// Returns the variables that all expressions of a run can use.
pub fn base_variables() -> VariableNames {
    VariableNames::new(["run", "cycle", "params", "roles", "clusters", "steps", "phases"])
}
