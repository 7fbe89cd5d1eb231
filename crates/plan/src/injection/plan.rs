//! Parsed spec of an injection, including its random choice.

use sha2::{Digest, Sha256};

use crate::{
    PlanError,
    error::{RESPONSE_FIELDS, check_field},
};
use soak_api::{
    Duration, FailureInjectionSpec,
    spec::{
        failureinjection::{
            Alternative, FaultEffect, NoTargetPolicy, Probe, Recovery, TargetOrder, TargetSelector, Topology,
        },
        fault::{Fault, FaultLifetime},
        owner::Owner,
        selector::{self, Selector},
        step::ResourceRef,
    },
};
use soak_expr::{Condition, MAX_TOTAL_SOURCE_BYTES, Template, VariableNames, blocking::run_blocking};

/// Maximum length of the fields with expressions that are parsed without another thread, in bytes.
const MAX_QUICK_BYTES: usize = 4_096;
const DEFAULT_STARTING_DEADLINE: Duration = Duration::from_secs(5 * 60);
const DEFAULT_EFFECT_TIMEOUT: Duration = Duration::from_secs(30);
const DEFAULT_RECOVERY_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// Number of matching objects to select.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TargetCount {
    /// This number, or all objects if there are fewer.
    Count(u32),
    /// This percentage, rounded up.
    Percent(u32),
}

impl TargetCount {
    /// Returns the number of targets if `all` objects match.
    pub fn of(self, all: usize) -> usize {
        match self {
            Self::Count(count) => all.min(usize::try_from(count).unwrap_or(usize::MAX)),
            Self::Percent(percent) => (all * usize::try_from(percent).unwrap_or(100)).div_ceil(100).min(all),
        }
    }
}

/// Request with a condition on its response.
#[derive(Clone, Debug)]
pub struct ProbePlan {
    pub probe: Probe,
    /// Condition on `response` and `object`.
    pub success_condition: Condition,
}

/// Parsed selector for targets.
#[derive(Clone, Debug)]
pub struct TargetPlan {
    pub api_version: String,
    pub kind: String,
    /// Namespace. Defaults to that of the injection.
    pub namespace: Option<String>,
    pub name: Option<String>,
    pub selector: Option<Selector>,
    pub owner: Option<Owner>,
    /// Condition on `object` that targets meet.
    pub filter: Option<Condition>,
    /// Request that succeeds for targets.
    pub probe: Option<ProbePlan>,
    /// Number of matching objects to select.
    pub count: TargetCount,
    /// Place that all targets share.
    pub group_by: Option<Topology>,
    pub order: TargetOrder,
    /// Number of objects at the start of that order that aren't selected.
    pub skip: u32,
}

/// State that the system must reach: the effect of the fault, or the recovery from it.
#[derive(Clone, Debug)]
pub struct SystemState {
    /// Object, and the condition that it must meet.
    pub object_condition: Option<(ResourceRef, Condition)>,
    /// Request that must succeed.
    pub probe: Option<ProbePlan>,
    /// Maximum time until the system has this state.
    pub timeout: Duration,
}

/// Parsed spec of an injection, with the selected alternative.
#[derive(Clone, Debug)]
pub struct InjectionPlan {
    pub fault: Fault,
    /// Name of the selected alternative. Unset if the spec has no alternatives.
    pub alternative: Option<String>,
    /// Selector for targets. Unset if the fault doesn't select objects.
    pub target: Option<TargetPlan>,
    /// Duration of the fault. Zero if the fault ends immediately.
    pub duration: Duration,
    /// Maximum delay of the start.
    pub starting_deadline: Duration,
    pub forbidden_times: Vec<super::ForbiddenTime>,
    /// Reaction if no object matches.
    pub on_no_target: NoTargetPolicy,
    pub effect: Option<SystemState>,
    pub recovery: Option<SystemState>,
    /// Condition under which a `resource` fault is injected.
    pub success_condition: Option<Condition>,
    /// Condition under which a `resource` fault fails.
    pub failure_condition: Option<Condition>,
}

impl InjectionPlan {
    /// Parses a spec. `seed` determines random choices.
    ///
    /// # Errors
    ///
    /// Returns the first invalid field.
    pub fn parse(spec: &FailureInjectionSpec, seed: &str) -> Result<Self, PlanError> {
        let targets = spec.alternatives.iter().map(|it| it.target.as_ref().or(spec.target.as_ref()));
        let parts = (&spec.target, targets.collect::<Vec<_>>(), &spec.effect, &spec.recovery);
        match serde_json::to_vec(&parts).map_or(0, |text| text.len()) {
            ..=MAX_QUICK_BYTES => Self::parse_fields(spec, seed),
            bytes if bytes <= MAX_TOTAL_SOURCE_BYTES => run_blocking(|| Self::parse_fields(spec, seed)),
            bytes => Err(PlanError::new(
                "spec",
                format!(
                    "target, effect, recovery and the targets of all alternatives must have at most {MAX_TOTAL_SOURCE_BYTES} bytes together, but have {bytes}"
                ),
            )),
        }
    }

    fn parse_fields(spec: &FailureInjectionSpec, seed: &str) -> Result<Self, PlanError> {
        // The pattern has all fields, so that a new field of the spec doesn't compile until it is handled here.
        let FailureInjectionSpec {
            service_account_name: _,
            kubeconfig_secret_ref: _,
            target,
            body,
            alternatives,
            duration,
            start_at: _,
            starting_deadline,
            forbidden_times,
            on_no_target,
            effect,
            recovery,
            seed: _,
            abort: _,
            dry_run: _,
            ttl_after_finished: _,
        } = spec;
        for (index, Alternative { name: _, target: own_target, body }) in alternatives.iter().enumerate() {
            // All alternatives are checked, so that an invalid one is reported even if it isn't selected.
            let path = format!("spec.alternatives[{index}]");
            let fault = body.fault().ok_or_else(|| missing_kind_error(&path))?;
            parse_fault(&fault, own_target.as_deref().or(target.as_deref()), *duration, &path)?;
        }
        let (fault, alternative, target, path) = if alternatives.is_empty() {
            let fault = body.fault().ok_or_else(|| missing_kind_error("spec"))?;
            (fault, None, target.as_deref(), "spec".to_owned())
        } else {
            let index = draw(seed, "oneOf", alternatives.len());
            let Alternative { name, target: own_target, body } = &alternatives[index];
            let path = format!("spec.alternatives[{index}]");
            let fault = body.fault().ok_or_else(|| missing_kind_error(&path))?;
            (fault, Some(name.clone()), own_target.as_deref().or(target.as_deref()), path)
        };
        let target = parse_fault(&fault, target, *duration, &path)?;
        let (success_condition, failure_condition) = match &fault {
            Fault::Resource(resource) => {
                let condition = |text: Option<&str>, field: &str| {
                    text.map(|text| parse_condition(text, &["object"], &format!("{path}.resource.{field}"))).transpose()
                };
                (
                    condition(resource.success_condition.as_deref(), "successCondition")?,
                    condition(resource.failure_condition.as_deref(), "failureCondition")?,
                )
            }
            _ => (None, None),
        };
        if matches!(&fault, Fault::PodKill(kill) if kill.one_by_one)
            && recovery.as_ref().is_none_or(|it| it.object_ref.is_none())
        {
            let problem = "is required for podKill.oneByOne, because it shows when the next pod can stop";
            return Err(PlanError::new("spec.recovery.objectRef", problem));
        }
        Ok(Self {
            duration: match fault.lifetime() {
                FaultLifetime::Instant => Duration::ZERO,
                FaultLifetime::UntilReverted => duration.unwrap_or(Duration::ZERO),
                FaultLifetime::UntilDone(longest) => longest,
            },
            fault,
            alternative,
            target,
            starting_deadline: starting_deadline.unwrap_or(DEFAULT_STARTING_DEADLINE),
            forbidden_times: forbidden_times
                .iter()
                .enumerate()
                .map(super::ForbiddenTime::parse)
                .collect::<Result<_, _>>()?,
            on_no_target: *on_no_target,
            effect: effect.as_deref().map(parse_effect).transpose()?,
            recovery: recovery.as_deref().map(|it| parse_state(it, "spec.recovery")).transpose()?,
            success_condition,
            failure_condition,
        })
    }

    /// Returns the kind of the fault, with the name of the selected alternative if there is one.
    pub fn title(&self) -> String {
        let kind = self.fault.kind();
        self.alternative.as_ref().map_or_else(|| kind.to_owned(), |name| format!("{kind} ({name})"))
    }
}

fn missing_kind_error(path: &str) -> PlanError {
    PlanError::new(path, format!("exactly one of {} is required", Fault::KINDS.join(", ")))
}

fn parse_fault(
    fault: &Fault,
    target: Option<&TargetSelector>,
    duration: Option<Duration>,
    path: &str,
) -> Result<Option<TargetPlan>, PlanError> {
    let kind = fault.kind();
    if let Some((field, problem)) = fault.problem() {
        return Err(PlanError::new(format!("{path}.{kind}.{field}"), problem));
    }
    if fault.lifetime() == FaultLifetime::UntilReverted && duration.is_none() {
        return Err(PlanError::new("spec.duration", format!("must be set for {kind} faults, for example to 30s")));
    }
    if !fault.has_target() {
        return match target {
            Some(_) => Err(PlanError::new(
                "spec.target",
                format!("must not be set, because {kind} faults don't select objects"),
            )),
            None => Ok(None),
        };
    }
    let target = target.ok_or_else(|| PlanError::new("spec.target", format!("must be set for {kind} faults")))?;
    parse_target(target, fault).map(Some)
}

fn parse_target(target: &TargetSelector, fault: &Fault) -> Result<TargetPlan, PlanError> {
    let TargetSelector {
        skip,
        api_version,
        kind,
        namespace,
        name,
        selector,
        owner,
        filter,
        probe,
        count,
        percent,
        group_by,
        order,
    } = target;
    let default = fault.hits();
    let named = |given: Option<&String>, default: Option<&str>, field: &str| {
        given.cloned().or(default.map(str::to_owned)).ok_or_else(|| {
            PlanError::new(
                format!("spec.target.{field}"),
                format!("must be set for {} faults, which can affect any kind", fault.kind()),
            )
        })
    };
    let api_version = named(api_version.as_ref(), default.map(|it| it.0), "apiVersion")?;
    let kind = named(kind.as_ref(), default.map(|it| it.1), "kind")?;
    if let Some(default) = default
        && default != (api_version.as_str(), kind.as_str())
    {
        return Err(PlanError::new(
            "spec.target.kind",
            format!("{} faults affect {} of {}, not {kind} of {api_version}", fault.kind(), default.1, default.0),
        ));
    }
    if name.is_none() && selector.is_none() && owner.is_none() && filter.is_none() && probe.is_none() {
        return Err(PlanError::new(
            "spec.target",
            "at least one of name, selector, owner, filter and probe is required",
        ));
    }
    if group_by.is_some() && (kind != "Pod" || name.is_some()) {
        return Err(PlanError::new(
            "spec.target.groupBy",
            "requires pods that a selector, a filter or a probe selects",
        ));
    }
    if skip.is_some() && *order != Some(TargetOrder::Oldest) {
        return Err(PlanError::new("spec.target.skip", "requires order: Oldest"));
    }
    Ok(TargetPlan {
        skip: skip.unwrap_or(0),
        group_by: *group_by,
        order: order.unwrap_or_default(),
        api_version,
        kind,
        namespace: namespace.clone(),
        name: name.clone(),
        selector: selector
            .as_ref()
            .map(selector::parse)
            .transpose()
            .map_err(|problem| PlanError::new("spec.target.selector", problem))?,
        owner: owner.clone(),
        filter: filter.as_deref().map(|text| parse_condition(text, &["object"], "spec.target.filter")).transpose()?,
        probe: probe.as_deref().map(|probe| parse_probe(probe, "spec.target.probe")).transpose()?,
        count: match (count, percent) {
            (_, Some(percent)) => TargetCount::Percent(*percent),
            (Some(count), None) => TargetCount::Count(*count),
            (None, None) if group_by.is_some() => TargetCount::Percent(100),
            (None, None) => TargetCount::Count(1),
        },
    })
}

fn parse_effect(effect: &FaultEffect) -> Result<SystemState, PlanError> {
    let FaultEffect { object_ref, success_condition, probe, timeout } = effect.clone();
    let timeout = timeout.or(Some(DEFAULT_EFFECT_TIMEOUT));
    parse_state(&Recovery { object_ref, success_condition, probe, timeout, ..Recovery::default() }, "spec.effect")
}

fn parse_state(recovery: &Recovery, path: &str) -> Result<SystemState, PlanError> {
    let Recovery { load, monitor, examine, min_duration, pause, object_ref, success_condition, probe, timeout } =
        recovery;
    if load.is_some() {
        let problem = "requires an inject step of a run, because only the run sees its load; use probe instead";
        return Err(PlanError::new(format!("{path}.load"), problem));
    }
    let of_steps =
        [("monitor", monitor.is_some()), ("minDuration", min_duration.is_some()), ("pause", pause.is_some())];
    if let Some((field, _)) = of_steps.into_iter().find(|(_, is_set)| *is_set) {
        return Err(PlanError::new(format!("{path}.{field}"), "requires an inject step of a run"));
    }
    if *examine == Some(true) {
        return Err(PlanError::new(format!("{path}.examine"), "requires load or monitor, in an inject step of a run"));
    }
    let object_condition = match (object_ref, success_condition) {
        (Some(object_ref), Some(condition)) => {
            Some((object_ref.clone(), parse_condition(condition, &["object"], &format!("{path}.successCondition"))?))
        }
        (None, None) => None,
        _ => return Err(PlanError::new(path, "objectRef and successCondition must be set together")),
    };
    Ok(SystemState {
        object_condition,
        probe: probe.as_deref().map(|probe| parse_probe(probe, &format!("{path}.probe"))).transpose()?,
        timeout: timeout.unwrap_or(DEFAULT_RECOVERY_TIMEOUT),
    })
}

fn parse_probe(probe: &Probe, path: &str) -> Result<ProbePlan, PlanError> {
    probe.connection().check().map_err(|(field, problem)| PlanError::new(format!("{path}.{field}"), problem))?;
    let variables = VariableNames::new(["object"]);
    let templates = [("url", Some(&probe.url)), ("body", probe.body.as_ref())];
    for (field, text) in templates.into_iter().filter_map(|(field, text)| Some((field, text?))) {
        Template::parse(text, &variables).map_err(|error| PlanError::expression(format!("{path}.{field}"), &error))?;
    }
    let success_condition =
        parse_condition(&probe.success_condition, &["object", "response"], &format!("{path}.successCondition"))?;
    Ok(ProbePlan { probe: probe.clone(), success_condition })
}

fn parse_condition(text: &str, variables: &[&str], path: &str) -> Result<Condition, PlanError> {
    let condition =
        Condition::parse(text, &VariableNames::new(variables)).map_err(|error| PlanError::expression(path, &error))?;
    condition.references().try_for_each(|it| check_field(it, &[RESPONSE_FIELDS], path))?;
    Ok(condition)
}

/// Returns a random number below `choices` that depends only on the seed and on its purpose `what`.
pub fn draw(seed: &str, what: &str, choices: usize) -> usize {
    if choices == 0 {
        return 0;
    }
    let hash = Sha256::digest(format!("{seed}\n{what}").as_bytes());
    let mut number = [0; 8];
    number.copy_from_slice(&hash[..8]);
    // The bias of the remainder is below 1 in 2^57 for a small number of choices.
    usize::try_from(u64::from_be_bytes(number) % choices as u64).unwrap_or(0)
}

/// Selects `count` random names: those whose hashes with the seed are smallest. Other names don't change the rank of a name. The result is
/// sorted.
pub fn choose(seed: &str, mut names: Vec<String>, count: usize) -> Vec<String> {
    names.sort_by_cached_key(|name| {
        let hash = Sha256::digest(format!("{seed}\n{name}").as_bytes());
        hex::encode(&hash[..8])
    });
    names.truncate(count);
    names.sort();
    names
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each reconcile parses the spec.
    #[test]
    fn total_length_of_expressions_is_limited() {
        let parse = |alternatives: usize| {
            let alternative = |number| json!({"name": format!("a{number}"), "podKill": {}});
            let target = json!({"selector": {}, "filter": format!("'{}' != ''", "a".repeat(4_080))});
            let alternatives: Vec<_> = (0..alternatives).map(alternative).collect();
            let spec = json!({"serviceAccountName": "soak", "target": target, "alternatives": alternatives});
            InjectionPlan::parse(&serde_json::from_value(spec).unwrap(), "").map(drop).map_err(|it| it.to_string())
        };
        assert_eq!(parse(2), Ok(()));
        assert!(parse(16).unwrap_err().contains("at most 65536 bytes"));
    }

    #[test]
    fn target_count_is_rounded_up_and_limited() {
        for (count, all, expected) in [
            (TargetCount::Count(1), 3, 1),
            (TargetCount::Count(5), 3, 3),
            (TargetCount::Count(1), 0, 0),
            (TargetCount::Percent(50), 3, 2),
            (TargetCount::Percent(1), 3, 1),
            (TargetCount::Percent(100), 3, 3),
            (TargetCount::Percent(50), 0, 0),
        ] {
            assert_eq!(count.of(all), expected, "{count:?} of {all}");
        }
    }

    #[test]
    fn choice_depends_only_on_seed() {
        let names = || ["a", "b", "c", "d", "e"].map(str::to_owned).to_vec();
        let mut reversed = names();
        reversed.reverse();
        assert_eq!(choose("1", names(), 2), choose("1", reversed, 2));
        let different: std::collections::BTreeSet<_> =
            (0..20).map(|seed| choose(&seed.to_string(), names(), 2)).collect();
        assert!(different.len() > 3, "{different:?}");
        let counts = (0..300).fold([0; 3], |mut counts, seed| {
            counts[draw(&seed.to_string(), "oneOf", 3)] += 1;
            counts
        });
        assert!(counts.iter().all(|count| *count > 60), "{counts:?}");
    }
}
