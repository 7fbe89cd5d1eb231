//! Parsed monitors.

use serde_json::{Value, json};

use super::{LogPatterns, leaks};
use crate::{
    PlanError,
    error::{RESPONSE_FIELDS, check_field},
    run::Period,
};
use soak_api::{
    Duration, Reason,
    spec::{
        monitor::{
            AlertPolicy, AlertRule, HttpMonitor, MAX_USAGE_MONITORS, Monitor, MonitorKind, PodHealthMonitor,
            PodLeaksMonitor, PodLogsMonitor, PodUsageMonitor, PromqlMonitor, ResourceMonitor, Severity,
        },
        step::check_target,
    },
};
use soak_expr::{Condition, Expression, VariableNames, check_json};

/// Fields of the variables that are the same in all monitors.
const FIELDS: [(&str, &[&str]); 6] = [
    ("run", &["name", "namespace", "uid", "attempt"]),
    (
        "pod",
        &[
            "name",
            "phase",
            "ready",
            "ended",
            "restarts",
            "restarted",
            "oomKilled",
            "crashLoop",
            "unschedulable",
            "reason",
        ],
    ),
    ("usage", &["name", "uid", "createdAt", "cpu", "memory", "memoryLimit", "disk", "restarts"]),
    ("resources", leaks::FIELDS),
    ("log", &["pod", "matches", "pattern"]),
    RESPONSE_FIELDS,
];

/// Default interval between two samples.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(15);
/// Default interval of a `podLeaks` monitor, which gives a run of a few minutes enough samples.
const INSPECTION_INTERVAL: Duration = Duration::from_secs(5);

/// Source of samples.
#[derive(Clone, Debug, PartialEq)]
pub enum Source {
    Resource(ResourceMonitor),
    PodHealth(PodHealthMonitor),
    PodUsage(PodUsageMonitor),
    PodLeaks(PodLeaksMonitor),
    PodLogs(PodLogsMonitor),
    Promql(PromqlMonitor),
    Http(HttpMonitor),
}

impl Source {
    /// Returns the kind of the source.
    pub const fn kind(&self) -> MonitorKind {
        match self {
            Self::Resource(_) => MonitorKind::Resource,
            Self::PodHealth(_) => MonitorKind::PodHealth,
            Self::PodUsage(_) => MonitorKind::PodUsage,
            Self::PodLeaks(_) => MonitorKind::PodLeaks,
            Self::PodLogs(_) => MonitorKind::PodLogs,
            Self::Promql(_) => MonitorKind::Promql,
            Self::Http(_) => MonitorKind::Http,
        }
    }

    /// Returns the name of the variable that contains the subject.
    pub const fn variable(&self) -> &'static str {
        match self {
            Self::Resource(_) => "object",
            Self::PodHealth(_) => "pod",
            Self::PodUsage(_) => "usage",
            Self::PodLeaks(_) => "resources",
            Self::PodLogs(_) => "log",
            Self::Promql(_) => "labels",
            Self::Http(_) => "response",
        }
    }

    /// Returns whether the source belongs to a cluster.
    pub const fn has_cluster(&self) -> bool {
        match self {
            Self::Resource(_) | Self::PodHealth(_) | Self::PodUsage(_) | Self::PodLeaks(_) | Self::PodLogs(_) => true,
            Self::Promql(_) => false,
            Self::Http(it) => it.service.is_some(),
        }
    }

    /// Returns whether the source measures the resources of pods.
    pub const fn has_resources(&self) -> bool {
        matches!(self, Self::PodUsage(_) | Self::PodLeaks(_))
    }

    /// Returns whether each subject of the source is a pod.
    pub const fn selects_pods(&self) -> bool {
        self.has_resources() || matches!(self, Self::PodHealth(_) | Self::PodLogs(_))
    }

    /// Describes the pods that the source selects, such as `the labels app=shop`. Returns `None` for other sources, and for
    /// `podLeaks`, whose check reports missing pods.
    pub fn describe_pods(&self) -> Option<String> {
        let (Self::PodHealth(PodHealthMonitor { namespace, selector, owner, .. })
        | Self::PodUsage(PodUsageMonitor { namespace, selector, owner })
        | Self::PodLogs(PodLogsMonitor { namespace, selector, owner, .. })) = self
        else {
            return None;
        };
        let labels = soak_api::spec::selector::parse(selector).ok()?;
        let labels = if labels.selects_all() { "any labels".into() } else { format!("the labels {labels}") };
        let owner = owner.as_ref().map_or_else(String::new, |it| format!(" and the owner {} {}", it.kind, it.name));
        let namespace = namespace.as_ref().map_or_else(String::new, |name| format!(" in namespace {name}"));
        Some(format!("{labels}{owner}{namespace}"))
    }

    /// Returns the fields that can contain `${...}`.
    pub fn fields(&self) -> Value {
        match self {
            Self::Resource(it) => json!(it),
            Self::PodHealth(it) => json!(it),
            Self::PodUsage(it) => json!(it),
            Self::PodLeaks(it) => json!(it),
            Self::PodLogs(it) => json!(it),
            Self::Promql(it) => json!(it),
            Self::Http(it) => json!(it),
        }
    }
}

/// Parsed alert rule.
#[derive(Clone, Debug)]
pub struct RulePlan {
    pub name: String,
    /// Condition. Unset for the rule that reports a failing monitor.
    pub when: Option<Condition>,
    /// How long the condition must be true before the alert fires.
    pub hold_duration: Duration,
    /// How long the alert keeps firing after the condition is no longer true.
    pub keep_firing_for: Duration,
    pub severity: Severity,
    /// Effect of the alert on the run.
    pub policy: AlertPolicy,
    /// Text that explains the alert in place of its condition.
    pub message: Option<String>,
}

/// Parsed monitor.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent properties")]
pub struct MonitorPlan {
    pub name: String,
    /// Role or cluster that is monitored. Unset for the operator's cluster.
    pub cluster: Option<String>,
    pub interval: Duration,
    pub source: Source,
    /// Expression for the sample. Unset to use the sample of the source.
    pub value: Option<Expression>,
    /// Alert rules. The last one reports a failing monitor.
    pub rules: Vec<RulePlan>,
    /// Whether the spec leaves the policy of the default alerts unset. They then fail no cycle if a fault has caused them.
    pub has_default_policy: bool,
    /// Whether a check or a condition of the run reads the samples.
    pub is_checked: bool,
    /// Whether the samples of each object or time series are kept separately, in addition to those of all together.
    pub keeps_subjects: bool,
    /// Whether a check needs the time of each sample.
    pub is_timed: bool,
    /// Periods in which the lines of a `podLogs` monitor don't match.
    pub ignored_periods: Vec<Period>,
    /// Container whose images prove the versions of a release. Unset if the images of the pods don't matter.
    pub images: Option<super::ImageSource>,
}

impl MonitorPlan {
    /// Returns whether a condition reads the samples or alerts of the monitor.
    pub fn is_read_by(&self, condition: &Condition) -> bool {
        condition.references().any(|it| it.variable == "monitors" && it.field.is_none_or(|name| name == self.name))
    }

    /// Returns whether the monitor has its own check for leaks.
    pub const fn finds_leaks(&self) -> bool {
        matches!(self.source, Source::PodLeaks(_))
    }

    /// Returns whether the monitor checks the CPU of its containers while the loads pause.
    pub const fn finds_spins(&self) -> bool {
        matches!(&self.source, Source::PodLeaks(it) if !it.only_memory)
    }

    /// Returns whether the faults of the run wait for samples of the monitor, so that it finds small residues.
    pub const fn searches_residues(&self) -> bool {
        matches!(&self.source, Source::PodLeaks(it) if it.residues.is_some())
    }

    /// Returns whether the monitor is also evaluated after each change of its objects.
    pub const fn is_watching(&self) -> bool {
        matches!(self.source, Source::Resource(_) | Source::PodHealth(_) | Source::PodLogs(_))
    }

    /// Returns the maximum duration of an evaluation. It must end before the next one starts, except for those of resources, which can need
    /// several requests.
    pub fn timeout(&self) -> std::time::Duration {
        let (shortest, longest) = (Duration::from_secs(1).as_std(), Duration::from_secs(10).as_std());
        if self.source.has_resources() { longest } else { self.interval.as_std().clamp(shortest, longest) }
    }

    /// Returns the maximum duration of the request of an `http` monitor. The rest of the evaluation must fit into [`Self::timeout`].
    pub fn request_timeout(&self) -> std::time::Duration {
        self.timeout() * 9 / 10
    }

    /// Returns the time between two samples. For checks, watched objects are sampled every second, which needs no requests.
    pub const fn sample_interval(&self) -> Duration {
        if self.is_checked && self.is_watching() { Duration::from_secs(1) } else { self.interval }
    }
}

/// Parses the monitors of a spec.
pub fn parse(monitors: &[Monitor]) -> Result<Vec<MonitorPlan>, PlanError> {
    let mut usage_monitors =
        monitors.iter().enumerate().filter(|(_, monitor)| monitor.pod_usage.is_some() || monitor.pod_leaks.is_some());
    if let Some((index, monitor)) = usage_monitors.nth(MAX_USAGE_MONITORS) {
        let problem = format!(
            "a run can have at most {MAX_USAGE_MONITORS} podUsage monitors and podLeaks monitors together; use a selector for several pods"
        );
        let field = if monitor.pod_usage.is_some() { "podUsage" } else { "podLeaks" };
        return Err(PlanError::new(format!("spec.monitors[{index}].{field}"), problem));
    }
    let mut names = std::collections::BTreeSet::new();
    monitors
        .iter()
        .enumerate()
        .map(|(index, monitor)| {
            let path = format!("spec.monitors[{index}]");
            if !names.insert(&monitor.name) {
                return Err(PlanError::new(
                    format!("{path}.name"),
                    format!("the name {} must be unique", monitor.name),
                ));
            }
            parse_monitor(monitor, &path)
        })
        .collect()
}

fn parse_monitor(monitor: &Monitor, path: &str) -> Result<MonitorPlan, PlanError> {
    let Monitor {
        name,
        cluster,
        interval,
        resource,
        pod_health,
        pod_usage,
        pod_leaks,
        pod_logs,
        promql,
        http,
        value,
        alerts,
    } = monitor;
    let sources: Vec<Source> = [
        resource.clone().map(Source::Resource),
        pod_health.clone().map(Source::PodHealth),
        pod_usage.clone().map(Source::PodUsage),
        pod_leaks.clone().map(Source::PodLeaks),
        pod_logs.clone().map(Source::PodLogs),
        promql.clone().map(Source::Promql),
        http.clone().map(Source::Http),
    ]
    .into_iter()
    .flatten()
    .collect();
    let Ok([source]) = <[Source; 1]>::try_from(sources) else {
        return Err(PlanError::new(
            path,
            "exactly one of resource, podHealth, podUsage, podLeaks, podLogs, promql and http is required",
        ));
    };
    if cluster.is_some() && !source.has_cluster() {
        let problem = format!("must not be set for {} monitors, which connect to an address", source.kind());
        return Err(PlanError::new(format!("{path}.cluster"), problem));
    }
    check_source(&source)
        .map_err(|(field, problem)| PlanError::new(format!("{path}.{}.{field}", source.kind()), problem))?;
    let base = VariableNames::new(["run", "params"]);
    check_json(&source.fields(), &base)
        .map_err(|(field, error)| PlanError::expression(format!("{path}.{}.{field}", source.kind()), &error))?;
    let with_subject = base.with(source.variable());
    // A Prometheus query returns a value, which the expression can change.
    let value_variables = if matches!(source, Source::Promql(_)) {
        with_subject.clone().with_double("value")
    } else {
        with_subject.clone()
    };
    let value = value
        .as_deref()
        .map(|text| {
            let path = format!("{path}.value");
            let value =
                Expression::parse(text, &value_variables).map_err(|error| PlanError::expression(&path, &error))?;
            value.references().try_for_each(|it| check_field(it, &FIELDS, &path))?;
            Ok(value)
        })
        .transpose()?;
    let interval = interval
        .unwrap_or(if pod_leaks.is_some() { INSPECTION_INTERVAL } else { DEFAULT_INTERVAL })
        .max(Duration::from_secs(1));
    let rule_variables = with_subject.with_double("value");
    let policy = pod_health.as_ref().and_then(|it| it.policy).or(pod_logs.as_ref().and_then(|it| it.policy));
    let has_default_policy = (pod_health.is_some() || pod_logs.is_some()) && policy.is_none() && alerts.is_empty();
    if policy.is_some_and(|policy| policy != AlertPolicy::Record) && !alerts.is_empty() {
        let problem =
            "must be unset or Record if `alerts` replaces the default alerts; move your alerts to a second monitor";
        return Err(PlanError::new(format!("{path}.{}.policy", source.kind()), problem));
    }
    let alert_rules = if alerts.is_empty() { default_rules(&source) } else { alerts.clone() };
    let mut rules = alert_rules
        .iter()
        .enumerate()
        .map(|(index, rule)| parse_rule(rule, &rule_variables, &format!("{path}.alerts[{index}]")))
        .collect::<Result<Vec<_>, _>>()?;
    if let Some(duplicate) =
        rules.iter().enumerate().find(|(at, rule)| rules[..*at].iter().any(|other| other.name == rule.name))
    {
        return Err(PlanError::new(format!("{path}.alerts"), format!("the name {} must be unique", duplicate.1.name)));
    }
    rules.push(failure_rule(interval));
    let images =
        matches!(&source, Source::PodHealth(it) if it.same_builds).then_some(super::ImageSource { container: None });
    Ok(MonitorPlan {
        name: name.clone(),
        cluster: cluster.clone(),
        interval,
        source,
        value,
        rules,
        has_default_policy,
        is_checked: pod_leaks.is_some(),
        keeps_subjects: false,
        is_timed: false,
        ignored_periods: Vec::new(),
        images,
    })
}

/// Returns the rule that reports a failing monitor.
fn failure_rule(interval: Duration) -> RulePlan {
    RulePlan {
        name: Reason::MonitorFailed.into(),
        when: None,
        // A single failed evaluation is not reported, so the next one needs time to finish.
        hold_duration: Duration::from_millis(u64::try_from(interval.as_std().as_millis() * 3 / 2).unwrap_or(u64::MAX)),
        keep_firing_for: Duration::ZERO,
        severity: Severity::Warning,
        policy: AlertPolicy::Record,
        message: None,
    }
}

/// Checks the fields of a source. Returns the invalid field with its problem.
fn check_source(source: &Source) -> Result<(), (String, String)> {
    fn own((field, problem): (impl Into<String>, impl Into<String>)) -> (String, String) {
        (field.into(), problem.into())
    }
    match source {
        Source::Promql(it) => it.connection().check().map_err(own),
        Source::Http(it) => check_target(it.url.as_deref(), it.service.as_ref(), it.connection()).map_err(own),
        Source::PodLogs(it) => LogPatterns::check(it).map_err(own),
        Source::PodLeaks(it) => leaks::check(it).map_err(own),
        Source::Resource(_) | Source::PodHealth(_) | Source::PodUsage(_) => Ok(()),
    }
}

fn parse_rule(rule: &AlertRule, variables: &VariableNames, path: &str) -> Result<RulePlan, PlanError> {
    let AlertRule { name, when, hold, keep_firing_for, severity, policy, message } = rule;
    if name == Reason::MonitorFailed.as_str() {
        return Err(PlanError::new(
            format!("{path}.name"),
            format!("{name} is reserved for monitors that can't be evaluated; use another name"),
        ));
    }
    let path = format!("{path}.when");
    let when = Condition::parse(when, variables).map_err(|error| PlanError::expression(&path, &error))?;
    when.references().try_for_each(|it| check_field(it, &FIELDS, &path))?;
    Ok(RulePlan {
        name: name.clone(),
        when: Some(when),
        hold_duration: hold.unwrap_or(Duration::ZERO),
        keep_firing_for: keep_firing_for.unwrap_or(Duration::ZERO),
        severity: *severity,
        policy: *policy,
        message: message.clone(),
    })
}

/// Returns the default alert rules of a source.
fn default_rules(source: &Source) -> Vec<AlertRule> {
    let rule = |name: &str, when: &str, hold: u64, severity, policy| AlertRule {
        name: name.into(),
        when: when.into(),
        hold: Some(Duration::from_secs(hold)),
        severity,
        policy,
        ..AlertRule::default()
    };
    match source {
        Source::PodHealth(PodHealthMonitor { policy, .. }) => vec![
            rule("OOMKilled", "pod.oomKilled", 0, Severity::Critical, policy.unwrap_or(AlertPolicy::FailCycle)),
            rule("CrashLoop", "pod.crashLoop", 0, Severity::Critical, policy.unwrap_or(AlertPolicy::FailCycle)),
            rule("Restarted", "pod.restarted", 0, Severity::Warning, policy.unwrap_or(AlertPolicy::Record)),
            rule("NotReady", "!pod.ready && !pod.ended", 60, Severity::Warning, policy.unwrap_or(AlertPolicy::Record)),
        ],
        Source::PodLogs(PodLogsMonitor { policy, .. }) => {
            vec![rule("LogMatched", "log.matches > 0", 0, Severity::Critical, policy.unwrap_or(AlertPolicy::FailCycle))]
        }
        Source::Http(_) => vec![rule(
            "Unavailable",
            "response.status == 0 || response.status >= 400",
            0,
            Severity::Warning,
            AlertPolicy::Record,
        )],
        Source::Resource(_) | Source::PodUsage(_) | Source::PodLeaks(_) | Source::Promql(_) => Vec::new(),
    }
}
