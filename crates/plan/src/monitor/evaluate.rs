//! Evaluation of monitors and their alert rules.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;

use super::{Inspections, MatchedLines, MonitorPlan, PodSeries, RecentEvaluations, Source, usage};
use soak_analysis::{Series, Sketch};
use soak_api::{
    checkpoint::{MonitorStatus, PodUsage},
    findings::Restart,
    spec::monitor::AlertPolicy,
    text,
};
use soak_expr::{Expression, Scope};

/// Maximum magnitude of a sample.
const MAX_SAMPLE: f64 = 1e30;
/// Maximum number of subjects (objects, pods or time series) per monitor.
pub const MAX_SUBJECTS: usize = 200;
/// Maximum number of buckets between two records.
const MAX_BUCKETS: usize = 256;
/// Maximum number of buckets for each resource of a pod between two records.
const MAX_POD_BUCKETS: usize = 48;
/// Maximum number of sketches between two records. The oldest ones are merged.
const MAX_SKETCHES: usize = 16;
/// Maximum length of a subject's name in bytes.
const MAX_NAME_BYTES: usize = 96;
/// Maximum length of a cause in bytes.
const MAX_CAUSE_BYTES: usize = 160;
/// Maximum number of active conditions. Further ones are ignored, except for the first one of each rule.
const MAX_ACTIVE_CONDITIONS: usize = 64;

/// Object, pod, time series or response that a monitor evaluates.
#[derive(Clone, Debug, PartialEq)]
pub struct Subject {
    /// Name. Empty if there is only one subject.
    pub name: String,
    /// Sample that is used if the spec has no expression for it.
    pub sample: Option<f64>,
    /// Value of the variable for this subject, such as `object`.
    pub value: Value,
}

impl Subject {
    /// Adds the cluster to the name. The same name on another cluster is a different subject with separate alerts.
    #[must_use]
    pub fn with_cluster(mut self, cluster: &str) -> Self {
        if !cluster.is_empty() {
            // An `http` monitor has one subject without a name.
            self.name = if self.name.is_empty() { cluster.to_owned() } else { format!("{cluster}/{}", self.name) };
        }
        self
    }
}

/// Result of the evaluation of a subject.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SubjectEvaluation {
    pub name: String,
    pub sample: Option<f64>,
    /// Samples that are kept for this subject alone, such as the resource usage of a pod.
    pub usage: Option<PodUsage<f64>>,
    /// Indexes of the rules whose conditions are true, with their causes.
    pub matched_rules: Vec<(usize, String)>,
    /// Indexes of the rules whose conditions can't be evaluated.
    pub failed_rules: Vec<usize>,
    /// First error of an expression.
    pub error: Option<String>,
}

/// Reason why a monitor can't be evaluated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MonitorError(pub String);

/// Evaluates the rules of a monitor. `scope` contains `run` and `params`. A condition on a missing field, object or response is not met.
/// If the verdict depends on the condition, the evaluation also fails, because the cause can be a misspelled name.
///
/// # Errors
///
/// Returns an error if there are too many subjects. An expression that fails doesn't affect rules that don't need it.
pub fn evaluate(
    plan: &MonitorPlan,
    scope: &Scope,
    subjects: Vec<Subject>,
) -> Result<Vec<SubjectEvaluation>, MonitorError> {
    if subjects.len() > MAX_SUBJECTS {
        return Err(MonitorError(format!(
            "found {} objects or time series, but at most {MAX_SUBJECTS} are supported; use a more specific selector or query",
            subjects.len()
        )));
    }
    Ok(subjects.into_iter().map(|subject| evaluate_subject(plan, scope, subject)).collect())
}

fn evaluate_subject(plan: &MonitorPlan, scope: &Scope, subject: Subject) -> SubjectEvaluation {
    let Subject { name, sample, value } = subject;
    let name = shorten_name(name);
    let mut usage = plan.source.has_resources().then(|| usage::samples(&name, &value));
    // Without a response, `response.error` contains the reason.
    let request_error =
        if matches!(plan.source, Source::Http(_)) { value["error"].as_str().map(str::to_owned) } else { None };
    let matches = if matches!(plan.source, Source::PodLogs(_)) { value["pattern"].as_str() } else { None };
    let matches = matches.map(|pattern| format!("the log matches `{pattern}` (new lines: {})", value["matches"]));
    let is_absent = value.is_null();
    let has_request_failed = request_error.is_some() || value["status"].as_u64() >= Some(400);
    let mut scope = scope.clone().with(plan.source.variable(), value);
    scope.set("value", sample.map_or(Value::Null, Value::from));
    let mut missing_value = None;
    let value = plan.value.as_ref().map_or(Ok(sample), |it| evaluate_value(it, &scope, &mut missing_value));
    let (sample, mut error) = match value {
        Ok(sample) => (sample, None),
        Err(error) => (None, Some(error)),
    };
    if let Some(sample) = sample
        && plan.keeps_subjects
        && !name.is_empty()
    {
        usage.get_or_insert_with(|| usage::subject(&name)).series.insert(usage::VALUE.into(), sample);
    }
    let has_value = error.is_none();
    let absence = request_error.clone().or_else(|| is_absent.then(|| format!("{name} does not exist")));
    scope.set("value", sample.map_or(Value::Null, Value::from));
    let (mut matched_rules, mut failed_rules) = (Vec::new(), Vec::new());
    for (index, rule) in plan.rules.iter().enumerate() {
        let Some(when) = &rule.when else { continue };
        let needs_value = || when.references().any(|it| it.variable == "value");
        if !has_value && needs_value() {
            failed_rules.push(index);
            continue;
        }
        let decides = plan.is_checked || rule.policy != AlertPolicy::Record;
        let result = when.evaluate(&scope);
        // After the system recovers, an object or a successful response can omit the field. A missing field must therefore resolve the
        // alert.
        let is_omitted = !has_request_failed
            && result.as_ref().is_err_and(|it| it.is_missing() || sample.is_none() && needs_value());
        let problem = match result {
            Ok(true) => {
                let prefix = sample.map_or_else(String::new, |sample| format!("value {sample}: "));
                let error = request_error.as_ref().map_or_else(String::new, |error| format!("; {error}"));
                let cause = rule
                    .message
                    .clone()
                    .or_else(|| matches.clone())
                    .unwrap_or_else(|| format!("{prefix}{}{error}", when.source()));
                matched_rules.push((index, text::cut(&cause, MAX_CAUSE_BYTES)));
                None
            }
            Ok(false) => None,
            // Without a sample, conditions on `value` are not met.
            Err(_) if sample.is_none() && needs_value() => {
                if decides {
                    absence.clone().or(missing_value.clone())
                } else {
                    None
                }
            }
            Err(problem) if problem.is_missing() => {
                decides.then(|| absence.clone().unwrap_or_else(|| format!("alert {}: {problem}", rule.name)))
            }
            Err(problem) => Some(format!("alert {}: {problem}", rule.name)),
        };
        failed_rules.extend((problem.is_some() && !is_omitted).then_some(index));
        error = error.or(problem);
    }
    SubjectEvaluation { name, sample, usage, matched_rules, failed_rules, error }
}

/// Replaces the end of a long name with a digest, because time series often differ only in their last labels.
fn shorten_name(name: String) -> String {
    const DIGITS: usize = 8;
    if name.len() <= MAX_NAME_BYTES {
        return name;
    }
    let digest = soak_api::records::digest(&name);
    text::cut(&name, MAX_NAME_BYTES - DIGITS) + &digest[digest.len() - DIGITS..]
}

/// Returns the sample of a subject, or `None` if the subject has no such value. Sets `missing` if the expression reads a missing field.
fn evaluate_value(expression: &Expression, scope: &Scope, missing: &mut Option<String>) -> Result<Option<f64>, String> {
    match expression.evaluate_within(scope, MAX_SAMPLE) {
        Ok(Value::Bool(is_true)) => Ok(Some(f64::from(u8::from(is_true)))),
        Ok(Value::Null) => Ok(None),
        // Quantities are strings.
        Ok(value) => match value.as_f64().or_else(|| value.as_str()?.parse().ok()) {
            Some(number) => Ok(to_sample(number)),
            None => Err(format!("value: expected a number, got {}", text::cut(&value.to_string(), 64))),
        },
        Err(error) if error.is_missing() => {
            *missing = Some(format!("value: {error}"));
            Ok(None)
        }
        Err(error) => Err(format!("value: {error}")),
    }
}

/// Returns the sample for a number, or `None` for NaN. Infinite values become finite, so that JSON can hold them.
pub fn to_sample(number: f64) -> Option<f64> {
    (!number.is_nan()).then(|| number.clamp(-MAX_SAMPLE, MAX_SAMPLE))
}

/// Condition that is true.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActiveCondition {
    /// Time at which this process first observed it.
    pub since: DateTime<Utc>,
    /// Time of the latest evaluation in which the condition was true, or of the one in which it ended.
    pub until: DateTime<Utc>,
    pub cause: String,
}

/// State of a monitor.
#[derive(Clone, Debug, PartialEq)]
pub struct MonitorObservation {
    /// Time at which this process started the monitor.
    pub watched_since: DateTime<Utc>,
    /// Time at which the last evaluation started.
    pub read_at: Option<DateTime<Utc>>,
    /// Start and message of the current failure.
    pub error: Option<(DateTime<Utc>, String)>,
    /// Whether the watch of the monitor is interrupted because the API server fails or hangs.
    pub has_outage: bool,
    /// Active conditions by index of the rule and name of the subject. They are outdated if [`is_known`](Self::is_known) returns false.
    pub active_conditions: BTreeMap<(usize, String), ActiveCondition>,
    /// Subject and latest ended condition of each rule. Only conditions that were true for long enough to fire count.
    pub ended_conditions: BTreeMap<usize, (String, ActiveCondition)>,
    /// Time for which the condition of each rule must be true.
    hold_durations: Vec<TimeDelta>,
    /// Conditions that the last evaluation could not determine. Unset if it failed as a whole.
    failed_conditions: Option<BTreeSet<(usize, String)>>,
    /// Lowest and highest sample of the last evaluation.
    pub latest: Option<(f64, f64)>,
    /// Samples that are not in a record yet.
    pub series: Series,
    /// Samples that are not in the status yet.
    pub new_series: Series,
    /// Like `series`, but without the extra samples of new conditions. Empty unless a check reads the monitor.
    pub regular_series: Series,
    /// Resource usage of pods that is not in a record yet.
    pub pods: PodSeries,
    /// Resource usage of pods that is not in the status yet.
    pub new_pods: PodSeries,
    /// Result of each evaluation: 1 if an alert condition was true, otherwise 0. Empty unless a check reads the monitor.
    pub failures: Series,
    /// Like `failures`, but only for the evaluations that had a sample.
    pub sampled_failures: Series,
    /// Distributions of the samples, each with the time of its latest sample. Empty unless a check reads the monitor.
    pub sketches: Vec<(i64, Sketch)>,
    /// Like `sketches`, but for the extra samples between regular evaluations. They would distort all statistics except the minimum and the maximum.
    pub extra_sketches: Vec<(i64, Sketch)>,
    /// Latest evaluations. Unset unless a check needs the time of each sample.
    pub recent: Option<RecentEvaluations>,
    /// Whether an evaluation has found a subject. `None` before the first one with a result.
    pub has_subjects: Option<bool>,
    /// Lines that matched the patterns of a `podLogs` monitor.
    pub lines: MatchedLines,
    /// Results of the inspectors of a `podLeaks` monitor.
    pub inspections: Inspections,
    /// Images of the pods. Empty unless they prove the versions of a release.
    pub images: Vec<super::PodImage>,
    /// Latest ends of the containers of a `podHealth` monitor, oldest first.
    pub restarts: Vec<Restart>,
    /// Changes by others. Empty unless a `podHealth` monitor has `watchChanges`.
    pub changes: super::Changes,
    /// Time between two samples.
    pub interval_milliseconds: u64,
    is_checked: bool,
    /// Whether the checks already have an evaluation for the current interval.
    is_recorded: bool,
}

impl MonitorObservation {
    /// Creates the state of a monitor that has not been evaluated.
    pub fn new(plan: &MonitorPlan, now: DateTime<Utc>) -> Self {
        let width = u64::try_from(plan.sample_interval().as_chrono().num_milliseconds()).unwrap_or(1);
        // Exact times show whether an evaluation was part of the setup or of the first cycle.
        let evaluations = Series::new(MAX_BUCKETS, 1);
        Self {
            watched_since: now,
            read_at: None,
            has_subjects: None,
            error: None,
            has_outage: false,
            active_conditions: BTreeMap::new(),
            ended_conditions: BTreeMap::new(),
            hold_durations: plan.rules.iter().map(|rule| rule.hold_duration.as_chrono()).collect(),
            failed_conditions: None,
            latest: None,
            failures: evaluations.clone(),
            sampled_failures: evaluations,
            sketches: Vec::new(),
            extra_sketches: Vec::new(),
            interval_milliseconds: width,
            is_checked: plan.is_checked,
            recent: plan.is_timed.then(RecentEvaluations::default),
            series: Series::new(MAX_BUCKETS, width),
            new_series: Series::new(MAX_BUCKETS, width),
            regular_series: Series::new(MAX_BUCKETS, width),
            pods: PodSeries::new(MAX_POD_BUCKETS, width),
            new_pods: PodSeries::new(MAX_POD_BUCKETS, width),
            lines: MatchedLines::default(),
            inspections: Inspections::default(),
            images: Vec::new(),
            restarts: Vec::new(),
            changes: super::Changes::default(),
            is_recorded: false,
        }
    }

    /// Removes the samples that are already in the status or in a record.
    pub fn discard_stored(&mut self, status: &MonitorStatus) {
        let [stored, millis] =
            [status.series_end, status.recorded_until].map(|at| at.map_or(i64::MIN, |at| at.timestamp_millis()));
        self.new_series.discard_before(stored);
        self.new_pods.discard_before(stored);
        self.recent.iter_mut().for_each(|recent| recent.discard_stored(stored));
        self.series.discard_before(millis);
        self.regular_series.discard_before(millis);
        self.pods.discard_before(millis);
        self.failures.discard_before(millis);
        self.sampled_failures.discard_before(millis);
        self.lines.discard_until(millis);
        self.inspections.collections.retain(|it| it.at.timestamp_millis() > millis);
        self.inspections.profilings.retain(|it| it.at.timestamp_millis() > millis);
        self.inspections.starvations.retain(|it| it.until.timestamp_millis() > millis);
        self.sketches.retain(|(at, _)| *at > millis);
        self.extra_sketches.retain(|(at, _)| *at > millis);
    }

    fn has_new_condition(&self, subject: &str, matched_rules: &[(usize, String)]) -> bool {
        // Further conditions are not stored, so they would always look new.
        self.active_conditions.len() < MAX_ACTIVE_CONDITIONS
            && matched_rules.iter().any(|(rule, _)| !self.active_conditions.contains_key(&(*rule, subject.to_owned())))
    }

    /// Returns whether a sample is the smallest or the largest of the series.
    fn has_new_extreme(&self, subjects: &[SubjectEvaluation]) -> bool {
        let total = self.series.total();
        #[expect(clippy::cast_possible_truncation, reason = "the series has this precision")]
        let is_extreme = |sample: f64| total.is_none_or(|total| !(total.min..=total.max).contains(&(sample as f32)));
        subjects.iter().filter_map(|subject| subject.sample).any(is_extreme)
    }

    /// Adds an evaluation to the failure rates. Returns whether it has failed, unless that is unknown.
    fn record_failure(&mut self, millis: i64, subjects: &[SubjectEvaluation]) -> Option<bool> {
        let has_failed = subjects.iter().any(|subject| !subject.matched_rules.is_empty());
        if !has_failed && subjects.iter().any(|subject| subject.error.is_some()) {
            return None;
        }
        self.failures.record(millis, has_failed.into());
        if subjects.iter().any(|subject| subject.sample.is_some() || subject.usage.is_some()) {
            self.sampled_failures.record(millis, has_failed.into());
        }
        Some(has_failed)
    }

    /// Returns the first time after `after` at which a condition will have been true for long enough to fire.
    pub fn next_firing_time(&self, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let times = self.active_conditions.iter().filter_map(|((rule, _), condition)| {
            Some(condition.since + *self.hold_durations.get(*rule)?).filter(|at| *at > after.max(condition.until))
        });
        times.min()
    }

    /// Returns whether the last evaluation has determined the condition of a rule for a subject.
    pub fn is_known(&self, rule: usize, subject: &str) -> bool {
        self.failed_conditions.as_ref().is_some_and(|failed| !failed.contains(&(rule, subject.to_owned())))
    }

    /// Sets or removes the error. Returns whether the monitor has started or stopped to fail.
    fn set_error(&mut self, now: DateTime<Utc>, message: Option<&str>) -> bool {
        let before = self.error.take();
        let changed = before.is_some() != message.is_some();
        let since = before.map_or(now, |(since, _)| since);
        self.error = message.map(|message| (since, text::cut(message, MAX_CAUSE_BYTES)));
        changed
    }

    /// Adds an evaluation and returns whether an alert or a check may have changed. This is always the case for the first evaluation,
    /// because an alert in the status may have ended while the operator was not running.
    ///
    /// `sampled` is true for evaluations at regular intervals, whose samples are added to the series. The samples of new conditions are
    /// always added, so that the series shows the cause of an alert. So are new extremes, if a check reads the monitor.
    pub fn update(
        &mut self,
        now: DateTime<Utc>,
        evaluation: Result<Vec<SubjectEvaluation>, MonitorError>,
        sampled: bool,
    ) -> bool {
        let values = evaluation.iter().flatten().filter_map(|subject| subject.sample);
        self.latest = values.map(|value| (value, value)).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        let subjects = match evaluation {
            Err(MonitorError(message)) => {
                self.failed_conditions = None;
                return self.set_error(now, Some(&message));
            }
            Ok(subjects) => subjects,
        };
        self.has_subjects = self.has_subjects.max(Some(!subjects.is_empty()));
        // An evaluation that finds a new condition replaces the next regular one. Otherwise, checks would count the condition twice.
        let is_new_condition = subjects.iter().any(|it| self.has_new_condition(&it.name, &it.matched_rules));
        let counts = self.is_checked && (is_new_condition || sampled && !self.is_recorded);
        let has_failed = counts.then(|| self.record_failure(now.timestamp_millis(), &subjects)).flatten();
        let is_extreme = self.is_checked && self.has_new_extreme(&subjects);
        if is_extreme || self.is_checked && (is_new_condition || sampled) {
            let sketches = if sampled { &mut self.sketches } else { &mut self.extra_sketches };
            add_sketch(sketches, now.timestamp_millis(), &subjects);
            if let Some(recent) = &mut self.recent {
                recent.add(now.timestamp_millis(), sampled, has_failed, &subjects);
            }
        }
        self.is_recorded = !sampled && (self.is_recorded || is_new_condition);
        let error = subjects.iter().find_map(|subject| subject.error.as_deref());
        let mut changed = self.set_error(now, error) || is_extreme;
        let before = self.active_conditions.len();
        let mut active_conditions = BTreeMap::<(usize, String), _>::new();
        let mut failed_conditions = BTreeSet::new();
        let mut pods = Vec::new();
        for SubjectEvaluation { name, sample, usage, matched_rules, failed_rules, error: _ } in subjects {
            if sampled {
                pods.extend(usage);
            }
            if let (Some(sample), true) =
                (sample, sampled || is_extreme || self.has_new_condition(&name, &matched_rules))
            {
                self.series.record(now.timestamp_millis(), sample);
                self.new_series.record(now.timestamp_millis(), sample);
                if sampled && self.is_checked {
                    self.regular_series.record(now.timestamp_millis(), sample);
                }
            }
            for rule in failed_rules {
                let key = (rule, name.clone());
                active_conditions.extend(self.active_conditions.remove_entry(&key));
                failed_conditions.insert(key);
            }
            for (rule, cause) in matched_rules {
                let key = (rule, name.clone());
                let before = self.active_conditions.get(&key);
                if before.is_none()
                    && active_conditions.len() >= MAX_ACTIVE_CONDITIONS
                    && active_conditions.keys().any(|(it, _)| *it == rule)
                {
                    continue;
                }
                let since = before.map_or(now, |before| before.since);
                changed |= before.is_none();
                active_conditions.insert(key, ActiveCondition { since, until: now, cause });
            }
        }
        self.pods.record(now.timestamp_millis(), &pods);
        self.new_pods.record(now.timestamp_millis(), &pods);
        changed |= self.is_checked && pods.iter().any(|pod| pod.series.contains_key(usage::RESTARTS));
        changed |= active_conditions.len() != before || self.failed_conditions.as_ref() != Some(&failed_conditions);
        for (key, condition) in std::mem::replace(&mut self.active_conditions, active_conditions) {
            let fires = self.hold_durations.get(key.0).is_some_and(|hold| condition.until - condition.since >= *hold);
            if fires && !self.active_conditions.contains_key(&key) {
                self.ended_conditions.insert(key.0, (key.1, ActiveCondition { until: now, ..condition }));
            }
        }
        self.failed_conditions = Some(failed_conditions);
        changed
    }
}

/// Adds the distribution of the samples of one evaluation.
fn add_sketch(sketches: &mut Vec<(i64, Sketch)>, millis: i64, subjects: &[SubjectEvaluation]) {
    let mut sketch = Sketch::default();
    for sample in subjects.iter().filter_map(|subject| subject.sample) {
        sketch.record(sample);
    }
    sketches.push((millis, sketch));
    if sketches.len() > MAX_SKETCHES {
        let (_, oldest) = sketches.remove(0);
        sketches[0].1.merge(&oldest);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn failing_expression_does_not_hide_other_alerts() {
        let alert = |name: &str, when: &str| json!({"name": name, "when": when});
        let alerts = json!([
            alert("High", "value > 3.0"),
            alert("Broken", "1 / int(response.status - 500) > 0"),
            alert("Down", "response.status >= 500"),
        ]);
        let monitor =
            json!({"name": "m", "http": {"url": "http://x"}, "value": "response.json.queue", "alerts": alerts});
        let plan = super::super::parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0);
        let mut observation = MonitorObservation::new(&plan, DateTime::UNIX_EPOCH);
        let mut update = |status: u32, queue: Value| {
            let value = json!({"status": status, "json": {"queue": queue}});
            let subject = Subject { name: String::new(), sample: None, value };
            observation.update(DateTime::UNIX_EPOCH, evaluate(&plan, &Scope::new(), vec![subject]), true);
            let active: Vec<usize> = observation.active_conditions.keys().map(|(rule, _)| *rule).collect();
            (active, [0, 1, 2].map(|rule| observation.is_known(rule, "")), observation.error.is_some())
        };
        assert_eq!(update(200, json!(5)), (vec![0], [true; 3], false));
        assert_eq!(update(500, json!("n/a")), (vec![0, 2], [false, false, true], true));
        assert_eq!(update(200, json!(1)), (vec![], [true; 3], false));
    }

    #[test]
    fn infinite_value_is_large_sample() {
        for value in ["1.0 / 0.0", "'+Inf'"] {
            let monitor = json!({"name": "m", "http": {"url": "http://x"}, "value": value});
            let plan = super::super::parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0);
            let subject = Subject { name: String::new(), sample: None, value: json!({"status": 200}) };
            assert_eq!(evaluate(&plan, &Scope::new(), vec![subject]).unwrap()[0].sample, Some(MAX_SAMPLE));
        }
    }

    #[test]
    fn new_condition_counts_once_in_failure_rate() {
        let alerts = json!([{"name": "Bad", "when": "object.bad"}]);
        let monitor = json!({"name": "m", "resource": {"apiVersion": "v1", "kind": "ConfigMap"}, "alerts": alerts});
        let plan = crate::monitor::parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0);
        let plan = MonitorPlan { is_checked: true, ..plan };
        assert_eq!(plan.sample_interval().as_std().as_secs(), 1);
        let mut observation = MonitorObservation::new(&plan, DateTime::UNIX_EPOCH);
        // The condition is true for one of ten seconds.
        for millis in (0..10_000).step_by(500) {
            let matched_rules = Vec::from_iter((1_500..2_500).contains(&millis).then(|| (0, String::new())));
            let subject = SubjectEvaluation { matched_rules, ..SubjectEvaluation::default() };
            observation.update(
                DateTime::from_timestamp_millis(millis).unwrap(),
                Ok(vec![subject]),
                millis % 1_000 == 0,
            );
        }
        let total = observation.failures.total().unwrap();
        assert!(total.count == 10 && (total.mean - 0.1).abs() < 1e-9, "{total:?}");
        assert_eq!((observation.sketches.len(), observation.extra_sketches.len()), (10, 1));
    }

    #[test]
    fn extreme_between_regular_evaluations_is_extra_sample() {
        let monitor = json!({"name": "m", "resource": {"apiVersion": "v1", "kind": "ConfigMap"}});
        let plan = crate::monitor::parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0);
        let mut observation = MonitorObservation::new(&MonitorPlan { is_checked: true, ..plan }, DateTime::UNIX_EPOCH);
        for (sample, sampled, wakes_run) in
            [(0.1, true, true), (0.1, false, false), (9.0, false, true), (5.0, false, false)]
        {
            let subject = SubjectEvaluation { sample: Some(sample), ..SubjectEvaluation::default() };
            assert_eq!(observation.update(DateTime::UNIX_EPOCH, Ok(vec![subject]), sampled), wakes_run);
        }
        let summarize = |series: &Series| series.total().map(|total| (total.count, total.max));
        assert_eq!(summarize(&observation.series), Some((2, 9.0)));
        assert_eq!(summarize(&observation.regular_series), Some((1, 0.1)));
        assert_eq!(observation.extra_sketches.len(), 1);
    }

    #[test]
    fn alert_is_evaluated_if_value_reads_null() {
        let (http, config_map) =
            (json!({"url": "http://x"}), json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "x"}));
        for (source, value, when, subject) in [
            (json!({"http": http}), "response.json.queue", "response.status == 0", json!({"status": 0, "json": null})),
            (json!({"http": http}), "response.json['a'].b", "response.status == 0", json!({"status": 0, "json": null})),
            (json!({"resource": config_map}), "object.data.depth", "object == null", json!(null)),
        ] {
            let mut monitor = json!({"name": "m", "value": value, "alerts": [{"name": "Down", "when": when}]});
            monitor.as_object_mut().unwrap().extend(source.as_object().unwrap().clone());
            let plan = super::super::parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0);
            let subject = Subject { name: String::new(), sample: None, value: subject };
            let evaluation = evaluate(&plan, &Scope::new(), vec![subject]).unwrap().remove(0);
            assert_eq!((evaluation.sample, evaluation.matched_rules.len()), (None, 1), "{value}");
        }
    }

    #[test]
    fn missing_field_fails_monitor_that_decides_verdict() {
        let error = |value: &str, when: &str, policy: &str, object: Value| {
            let resource = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "x"});
            let alerts = json!([{"name": "A", "when": when, "policy": policy}]);
            let monitor = json!({"name": "m", "resource": resource, "value": value, "alerts": alerts});
            let plan = super::super::parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0);
            let subject = Subject { name: "x".into(), sample: None, value: object };
            evaluate(&plan, &Scope::new(), vec![subject]).unwrap().remove(0).error
        };
        let object = || json!({"status": {}});
        for (value, when) in [("object.status.ready", "value < 1"), ("1", "object.status.ready < 1")] {
            assert!(error(value, when, "FailCycle", object()).is_some_and(|it| it.contains("ready")), "{when}");
            assert_eq!(error(value, when, "Record", object()), None);
            assert_eq!(error(value, when, "FailCycle", Value::Null).as_deref(), Some("x does not exist"));
        }
        assert_eq!(error("object.?status.?ready.orValue(0)", "value < 1", "FailCycle", Value::Null), None);
        assert_eq!(error("1", "object != null && object.status.ready < 1", "FailCycle", Value::Null), None);
        assert_eq!(error("object.status.ready", "value == null || value < 1", "FailCycle", object()), None);
    }

    #[test]
    fn refused_request_fails_evaluation_if_verdict_depends_on_sample() {
        let error = |when: &str| {
            let alerts = json!([{"name": "A", "when": when, "policy": "FailRun"}]);
            let monitor = json!({"name": "m", "http": {"url": "http://shop"}, "alerts": alerts});
            let plan = super::super::parse(&[serde_json::from_value(monitor).unwrap()]).unwrap().remove(0);
            let subject =
                Subject { name: String::new(), sample: None, value: json!({"status": 0, "error": "refused"}) };
            evaluate(&plan, &Scope::new(), vec![subject]).unwrap().remove(0).error
        };
        assert_eq!(error("value > 500").as_deref(), Some("refused"));
        assert_eq!(error("value != null && value > 500"), None);
    }
}
