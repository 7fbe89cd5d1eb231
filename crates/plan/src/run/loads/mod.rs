//! Parsed loads. The limits of the schema are checked again, because it applies neither to templates nor to all `load` steps.
//!
//! This folder may use the parsed steps and checks.

mod nat;
mod requests;

use std::{collections::BTreeSet, sync::Arc};

use super::{
    MetricSource, PhasePlan, Plan, StepPlan,
    references::{KnownNames, check_unique},
    steps::step::parse_step,
    steps_with_paths,
};
use crate::PlanError;
use requests::{ONE_SOURCE, is_invalid, is_one};
use soak_analysis::load::{MAX_NAMES, Tick};
use soak_api::{
    Duration, SoakRunSpec, StepBody,
    spec::{
        connection::Problem,
        load::{Load, LoadSpec, MAX_CONNECTION_RATE, MAX_LOADS, MAX_RATE, MAX_STAGES, MAX_WORKERS, Script},
        step::{LoadStep, TimedLoad},
    },
};

const DEFAULT_MIN_SHARE: f64 = 0.99;
const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Output of a fault with the number of requests that have failed because of it.
pub const FAILED_REQUESTS: &str = "failedRequests";
/// Output of a fault with the time until the last of these failures.
pub const FAILING_SECONDS: &str = "failingSeconds";

/// Parsed load of `spec.loads` or of a step.
#[derive(Clone, Debug)]
pub struct LoadPlan {
    /// Name of the load, or path of its step.
    pub name: String,
    /// Path of the load in the spec, for messages.
    pub field: String,
    /// Fields of the load. Its strings can contain expressions.
    pub spec: LoadSpec,
    pub workers: u32,
    /// Time after which the workers end. Unset if the operator stops them, or if they end with their script.
    pub duration: Option<Duration>,
    /// Whether a script starts again when it ends.
    pub repeats: bool,
    pub warm_up: Duration,
    pub min_share: f64,
    pub stop_at_failure_rate: Option<f64>,
}

impl LoadPlan {
    /// Parses a load. The numbers of a template are only placeholders, so their values are not checked.
    pub(super) fn parse(
        name: &str,
        step: &LoadStep,
        background: bool,
        path: &str,
        is_template: bool,
    ) -> Result<Self, PlanError> {
        let TimedLoad { spec, duration } = step.fields(path).map_err(PlanError::unknown_field)?.clone();
        let stages = spec.stages.iter().map(|stage| stage.duration.as_std().as_millis()).sum::<u128>();
        let stages = u64::try_from(stages).ok().filter(|sum| *sum > 0 && !background).map(Duration::from_millis);
        let percentage = |text: &Option<String>, field: &str| match text {
            None => Ok(None),
            Some(_) if is_template => Ok(None),
            Some(text) => match text.strip_suffix('%').and_then(|number| number.parse::<f64>().ok()) {
                Some(percent) if (0.0..=100.0).contains(&percent) => Ok(Some(percent / 100.0)),
                _ => Err(PlanError::new(format!("{path}.{field}"), "must be a percentage from 0% to 100%")),
            },
        };
        let plan = Self {
            name: name.to_owned(),
            field: path.to_owned(),
            workers: spec.workers.unwrap_or(1),
            duration: duration.or(stages),
            repeats: background || duration.is_some() && !spec.shares_shape(),
            warm_up: spec.warm_up.unwrap_or_default(),
            min_share: percentage(&spec.min_share, "minShare")?.unwrap_or(DEFAULT_MIN_SHARE),
            stop_at_failure_rate: percentage(&spec.stop_at_failure_rate, "stopAtFailureRate")?,
            spec,
        };
        let LoadSpec { http, grpc, tcp, k6, locust, .. } = &plan.spec;
        if !is_one([http.is_some(), grpc.is_some(), tcp.is_some(), k6.is_some(), locust.is_some()]) {
            return Err(PlanError::new(path, "exactly one of http, grpc, tcp, k6 and locust is required"));
        }
        if is_template {
            return Ok(plan);
        }
        plan.check_amount(background).map_err(at(path))?;
        let path = format!("{path}.{}", plan.spec.generator());
        requests::check(&plan.spec, &path)?;
        plan.spec.script().map_or(Ok(()), check_script).map_err(at(&path))?;
        Ok(plan)
    }

    /// Returns the timeout of a request of the built-in generator.
    pub fn request_timeout(&self) -> Option<Duration> {
        Some(self.spec.built_in()?.timeout.unwrap_or(DEFAULT_REQUEST_TIMEOUT))
    }

    /// Checks the fields that determine how much is sent, and for how long.
    fn check_amount(&self, background: bool) -> Result<(), Problem> {
        let LoadSpec { rate, stages, tcp, k6, locust, .. } = &self.spec;
        let highest = rate.iter().copied().chain(stages.iter().map(|stage| stage.rate)).max();
        let field = if stages.is_empty() { "rate" } else { "stages" };
        let problems = [
            (!(1..=MAX_WORKERS).contains(&self.workers), "workers", "must be from 1 to 256"),
            (stages.len() > MAX_STAGES, "stages", "must have at most 32 items"),
            (
                self.spec.script().is_none() && highest.is_none(),
                "rate",
                "rate or stages is required, in requests per second",
            ),
            (
                k6.is_some() && highest.is_some(),
                field,
                "must not be set for k6; set the rate in the options of the script",
            ),
            (locust.is_some() && highest.is_some(), field, "must not be set for Locust; set locust.users"),
            (
                highest.is_some_and(|it| it == 0 || it > MAX_RATE),
                field,
                "must be from 1 to 10,000,000 requests per second",
            ),
            (
                tcp.is_some() && highest > Some(MAX_CONNECTION_RATE.saturating_mul(self.workers)),
                field,
                "must be at most 400 for each worker, because tcp needs a new port for each request; add workers",
            ),
            (
                locust.as_ref().is_some_and(|it| it.users < self.workers),
                "locust.users",
                "must be at least the number of workers",
            ),
            (locust.as_ref().is_some_and(|it| it.spawn_rate == Some(0)), "locust.spawnRate", "must be at least 1"),
            (
                self.duration.is_none() && !background && k6.is_none() && !self.spec.shares_shape(),
                "duration",
                "is required, unless the step has background: true",
            ),
            (self.duration.is_some_and(Duration::is_zero), "duration", "must be longer than 0s"),
            (
                self.duration.is_some_and(|duration| duration <= self.warm_up),
                "warmUp",
                "must be shorter than the duration",
            ),
        ];
        first_problem(problems)
    }
}

fn first_problem<const N: usize>(problems: [(bool, &'static str, &'static str); N]) -> Result<(), Problem> {
    problems.into_iter().find(|(applies, ..)| *applies).map_or(Ok(()), |(_, field, problem)| Err((field, problem)))
}

/// Returns the conversion of a problem below a path.
fn at(path: &str) -> impl Fn(Problem) -> PlanError {
    move |(field, problem)| PlanError::new(format!("{path}.{field}"), problem)
}

fn check_script(Script { script, script_from, path, .. }: &Script) -> Result<(), Problem> {
    let sources = [script.is_some(), script_from.is_some(), path.is_some()];
    first_problem([
        (!is_one(sources), "script", "exactly one of script, scriptFrom and path is required"),
        (is_invalid(script_from.as_ref()), "scriptFrom", ONE_SOURCE),
    ])
}

/// Returns the names of all loads and `load` steps of a spec.
pub(super) fn names(spec: &SoakRunSpec) -> BTreeSet<String> {
    let mut names: BTreeSet<String> = spec.loads.iter().map(|load| load.name.clone()).collect();
    for (step, _) in steps_with_paths(spec) {
        names.extend(step.body.load.as_ref().map(|_| step.name.clone()));
        let members = step.parallel.iter().filter(|member| member.body.load.is_some());
        names.extend(members.map(|member| format!("{}/{}", step.name, member.name)));
    }
    names
}

/// Parses `spec.loads`. Each load is like a step in the background of all cycles, and is validated like one.
pub(super) fn parse_run_loads(loads: &[Load], names: &KnownNames<'_>) -> Result<Vec<StepPlan>, PlanError> {
    check_unique("spec.loads", loads.iter().map(|load| load.name.as_str()))?;
    let parse = |(index, Load { name, spec }): (usize, &Load)| {
        let field = format!("spec.loads[{index}]");
        let load = Some(Box::new(LoadStep::from(spec)));
        let mut step = parse_step(name.clone(), true, &StepBody { load, ..StepBody::default() }, &field, names)
            .map_err(|error| PlanError { path: error.path.replacen("].load", "]", 1), ..error })?;
        step.load.iter_mut().for_each(|load| Arc::make_mut(load).field.clone_from(&field));
        Ok(step)
    };
    loads.iter().take(MAX_LOADS + 1).enumerate().map(parse).collect()
}

/// Returns all loads of a run.
pub(super) fn collect<'a>(
    run_loads: &'a [StepPlan],
    phases: impl Iterator<Item = &'a PhasePlan>,
) -> Result<Vec<Arc<LoadPlan>>, PlanError> {
    let mut all: Vec<Arc<LoadPlan>> = Vec::new();
    for load in run_loads.iter().chain(phases.flat_map(|phase| &phase.steps)).filter_map(|step| step.load.as_ref()) {
        if let Some(other) = all.iter().find(|other| other.name == load.name) {
            let problem =
                format!("{} has the same name; rename one, because checks read them as loads.NAME", other.field);
            return Err(PlanError::new(&load.field, problem));
        }
        if all.len() == MAX_LOADS {
            return Err(PlanError::new(
                &load.field,
                format!("a run must have at most {MAX_LOADS} loads and load steps"),
            ));
        }
        all.push(load.clone());
    }
    Ok(all)
}

/// Checks that the results have room for all request names in the spec.
pub(super) fn check_names(plan: &Plan) -> Result<(), PlanError> {
    let names: Vec<&str> = plan.loads.iter().flat_map(|load| plan.request_names(load)).collect();
    if names.len() > MAX_NAMES || names.iter().any(|name| name.len() > Tick::MAX_NAME_BYTES) {
        let bytes = Tick::MAX_NAME_BYTES;
        let problem = format!(
            "all loads and checks together must name at most {MAX_NAMES} requests, with at most {bytes} bytes each"
        );
        return Err(PlanError::new("spec.loads", problem));
    }
    Ok(())
}

impl Plan {
    /// Returns whether a check or an expression reads the results of a load.
    pub fn judges(&self, name: &str) -> bool {
        self.release_of(name).is_some() || self.is_read(name, self.criteria.checks.iter())
    }

    /// Returns the same, but ignores the checks that only concern the time of faults or of one phase.
    pub fn judges_calm_time(&self, name: &str) -> bool {
        self.is_read(
            name,
            self.criteria.checks.iter().filter(|check| check.time.filters.iter().all(|it| !it.is_during)),
        )
    }

    fn is_read<'a>(&self, name: &str, checks: impl Iterator<Item = &'a super::CheckPlan>) -> bool {
        let mut metrics = checks.flat_map(|check| check.per.iter().chain([&check.metric]));
        self.loads_in_expressions.contains(name)
            || metrics.any(|metric| match &metric.source {
                MetricSource::Load { load, .. } => load == name,
                MetricSource::Output { step, name: output } => {
                    MetricSource::selects(step, name) || [FAILED_REQUESTS, FAILING_SECONDS].contains(&output.as_str())
                }
                _ => false,
            })
    }

    /// Returns the warnings about all loads.
    pub fn load_warnings(&self) -> impl Iterator<Item = PlanError> {
        self.unjudged_loads().chain(self.loads.iter().filter_map(|load| nat::warning(load)))
    }

    /// Returns a warning for each load that nothing judges. Only an inline script shows whether k6 has thresholds.
    pub fn unjudged_loads(&self) -> impl Iterator<Item = PlanError> {
        let can_have_thresholds = |load: &LoadPlan| {
            load.spec.k6.as_ref().is_some_and(|k6| k6.script.script.as_ref().is_none_or(|it| it.contains("thresholds")))
        };
        self.loads.iter().filter(move |load| !self.judges(&load.name) && !can_have_thresholds(load)).map(|load| {
            let limit = if load.spec.locust.is_some() { "any request fails" } else { "most of its requests fail" };
            let problem = format!(
                "no check reads this load, so it fails the run if {limit}; add a check with the metric loads.{} and the statistic FailureRate",
                load.name
            );
            PlanError::new(&load.field, problem)
        })
    }

    /// Returns the request names of a load that its spec or a check has. They never count as `other`.
    pub fn request_names<'a>(&'a self, load: &'a LoadPlan) -> BTreeSet<&'a str> {
        let metrics = self.criteria.checks.iter().flat_map(|check| check.per.iter().chain([&check.metric]));
        let checked = metrics.filter_map(|metric| match &metric.source {
            MetricSource::Load { load: name, request, .. } if *name == load.name => request.as_deref(),
            _ => None,
        });
        let planned = load.spec.built_in().into_iter().flat_map(|common| common.requests);
        planned.map(|request| request.name).chain(checked).collect()
    }

    /// Returns the step of a load, which belongs to no phase if the load is in `spec.loads`.
    pub fn load_step(&self, name: &str) -> Option<&StepPlan> {
        let phases = self.setup.iter().chain(&self.phases).chain(&self.cleanup);
        let mut steps = self.run_loads.iter().chain(phases.flat_map(|phase| &phase.steps));
        steps.find(|step| step.load.is_some() && step.path == name)
    }
}
