//! Criteria that determine whether a run succeeds.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Duration,
    records::RunRef,
    spec::step::{MAX_EXPRESSION_BYTES, schema},
    unit::Unit,
};

/// Maximum number of checks per run. A check of `phases.*` counts once for each phase.
pub const MAX_CHECKS: usize = 32;
/// Maximum number of items in `notTested`.
pub const MAX_NOT_TESTED: usize = 8;
/// Maximum number of phases with which a check compares its own.
pub const MAX_COMPARED_PHASES: usize = 3;
/// Maximum number of intended changes of a release.
pub const MAX_ACCEPTED_CHANGES: usize = 64;
/// Maximum number of coverage conditions per run.
pub const MAX_COVERAGE: usize = 16;

/// Criteria that determine whether a run succeeds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Criteria {
    /// Minimum share of successful cycles, such as `95%` or `"0.95"`. Inconclusive cycles are ignored, unless they are the majority. If unset, all cycles must
    /// succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 12), regex(pattern = r"^(0(\.[0-9]+)?|1(\.0+)?|([0-9]{1,2}(\.[0-9]+)?|100) ?%)$"))]
    pub min_success_rate: Option<String>,
    /// Confidence with which the verdict must hold, such as `95%` or `"0.95"`. With too few cycles, the run is inconclusive. If unset,
    /// the measured values are compared with `minSuccessRate` and the thresholds of the checks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 12), regex(pattern = r"^(0\.[0-9]*[1-9][0-9]*|[1-9][0-9]?(\.[0-9]+)? ?%)$"))]
    pub confidence: Option<String>,
    /// Policy for ending the run early. `Never` (default): all cycles run. `WhenSettled`: the run ends when the remaining cycles can't
    /// change the verdict. `Sequential`: the success rate is tested after each cycle, and the run ends as soon as it meets or misses the
    /// criteria. A run with `checks` can fail early, but never succeeds early.
    #[serde(default, skip_serializing_if = "EarlyStop::is_never")]
    pub early_stop: EarlyStop,
    /// Thresholds for metrics. If a check fails, the run fails. If a check has too few samples, the run is inconclusive.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_CHECKS))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub checks: Vec<Check>,
    /// Situations that the run must have tested. If one occurred too rarely, the run is inconclusive.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_COVERAGE))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub coverage: Vec<Coverage>,
    /// Earlier runs for checks with the statistic `Change`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<Box<Baseline>>,
    /// Phases with a release and with the version before it. Each request of `spec.loads` must keep its status, its latency and the
    /// shape of its JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<Box<Release>>,
    /// Parts of a soak that this spec leaves out, each with its reason. The verdict names them, so that a success doesn't promise too much.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_NOT_TESTED), inner(length(min = 1, max = 256)))]
    pub not_tested: Vec<String>,
    /// Whether warnings are errors, which fail the run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fail_on_warnings: bool,
    /// IDs of the warnings and of the findings about readiness probes that are accepted. The part before the slash stands for all of a kind.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 160)))]
    pub ignore: Vec<String>,
}

/// Comparison of a release with the version before it.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Release {
    /// Name of the phase in which the release serves.
    #[schemars(length(min = 1, max = 100))]
    pub phase: String,
    /// Names of 1 to 3 phases in which the old version serves. The first one must precede the release, and its errors count for no check.
    #[schemars(length(min = 1, max = MAX_COMPARED_PHASES), inner(length(min = 1, max = 100)))]
    pub compared_with: Vec<String>,
    /// Name of a `podHealth` monitor whose pods prove which image each phase has measured.
    #[schemars(length(min = 1, max = 100))]
    pub monitor: Option<String>,
    /// Name of the container with that image. Defaults to the one that `kubectl exec` would choose, but no proxy of a service mesh.
    #[schemars(length(max = 1024))]
    pub container: Option<String>,
    /// Intended changes: a request such as `GET /cart` or its name, a field such as `price`, or both, as in `GET /items: [].price`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_ACCEPTED_CHANGES), inner(length(min = 1, max = 512)))]
    pub accept: Vec<String>,
}

/// Thresholds for a statistic of a metric.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Check {
    /// Name of the check.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Name of the metric. Durations: `cycle`, `phases.NAME`, or `phases.*` for each phase. Outputs: `steps.NAME.outputs.OUTPUT`, or
    /// `steps.NAME/*.outputs.OUTPUT` for those of all steps of a parallel group or of `forEach` together. Samples
    /// of a monitor: `monitors.NAME`, and for `podUsage` and `podLeaks` also `monitors.NAME.RESOURCE`. CPU time of all pods of a `podLeaks`
    /// monitor for each request: `monitors.NAME.cpuPerRequest`. Outcomes of cycles: `cycles`. Outcomes of requests:
    /// `loads.NAME` or `loads.NAME.requests.REQUEST`, and with `.latency` their latencies. With `.rate` or `.failureRate`, one value per cycle.
    #[schemars(length(min = 1, max = 200))]
    pub metric: String,
    /// Name of the metric by which `metric` is divided. Required for the statistic `Ratio`.
    #[schemars(length(min = 1, max = 200))]
    pub per: Option<String>,
    /// Statistic that is compared with the thresholds: `Min`, `Max`, `Mean`, `Sum`, `P50`, `P90`, `P95`, `P99`, `Ratio`, `FailureRate`,
    /// `TransientFailureRate`, `GrowthPerHour`, or `Change` since the baseline.
    pub statistic: Statistic,
    /// Percentile whose `Change` or `GrowthPerHour` is checked: `P50`, `P90`, `P95` or `P99`. Defaults to the mean.
    pub of: Option<Percentile>,
    /// Length of the periods that must each meet the thresholds, such as `5m`. Only for loads and monitors. Defaults to the whole run.
    pub window: Option<Duration>,
    /// Time whose samples count. Only for loads and monitors. Defaults to all time.
    pub during: Option<During>,
    /// Time whose samples don't count. Only for loads and monitors.
    pub outside: Option<Outside>,
    /// Phases with which the phase in `during` is compared. `min` and `max` are then the allowed change, and `max` defaults to `20%`.
    pub compared_with: Option<ComparedWith>,
    /// Unit of the samples of an output or a monitor, such as `Milliseconds`, `Mebibytes`, `Percent` (0 to 100) or `Fraction` (0 to 1).
    /// Defaults to the unit in which the name of the metric ends.
    pub unit: Option<Unit>,
    /// Smallest allowed value, such as `100`, `2s`, `10Mi` or `5%`. Without `comparedWith`, at least one of `min` and `max` is required.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::anything")]
    pub min: Option<Value>,
    /// Largest allowed value, in the same format as `min`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::anything")]
    pub max: Option<Value>,
    /// Number of samples below which the check is inconclusive. The default depends on the statistic, such as 100 for `P99`.
    #[schemars(range(min = 1, max = 1_000_000_000))]
    pub min_samples: Option<u32>,
    /// Known regression, for which other thresholds apply until a date.
    pub accept: Option<AcceptedRegression>,
}

/// Other phases of the same run. A check fails if its phase is worse than each of them, by more than twice their difference.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ComparedWith {
    /// Names of 1 to 3 phases. With two, their difference shows the noise.
    #[schemars(length(min = 1, max = MAX_COMPARED_PHASES), inner(length(min = 1, max = 100)))]
    pub phases: Vec<String>,
    /// Largest difference that fails nothing, such as `50ms`. Defaults to 5ms for latencies, to 16Mi for sizes, and otherwise to 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::anything")]
    pub min_difference: Option<Value>,
}

/// Time in which all of the given conditions hold. A fault includes its recovery.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct During {
    /// Name of a phase.
    #[schemars(length(min = 1, max = 100))]
    pub phase: Option<String>,
    /// Name of an entry in `injections`, or of an `inject` step.
    #[schemars(length(min = 1, max = 100))]
    pub injection: Option<String>,
    /// `Any` for the time of all faults, or `None` for the time without a fault.
    pub faults: Option<Faults>,
}

/// Time of a phase and of a fault. A fault includes its recovery.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Outside {
    /// Name of a phase.
    #[schemars(length(min = 1, max = 100))]
    pub phase: Option<String>,
    /// Names of more phases.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 100)))]
    pub phases: Vec<String>,
    /// Name of an entry in `injections`, or of an `inject` step.
    #[schemars(length(min = 1, max = 100))]
    pub injection: Option<String>,
}

/// Faults that are active.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Faults {
    /// At least one fault is active.
    Any,
    /// No fault is active.
    None,
}

/// Statistic that is a percentile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Percentile {
    /// Median.
    P50,
    /// 90th percentile.
    P90,
    /// 95th percentile.
    P95,
    /// 99th percentile.
    P99,
}

impl Percentile {
    /// Returns the same percentile as a statistic.
    pub const fn statistic(self) -> Statistic {
        match self {
            Self::P50 => Statistic::P50,
            Self::P90 => Statistic::P90,
            Self::P95 => Statistic::P95,
            Self::P99 => Statistic::P99,
        }
    }

    /// Returns the share of the samples below the percentile.
    pub fn quantile(self) -> f64 {
        self.statistic().quantile().unwrap_or_default()
    }
}

/// Number that summarizes the samples of a metric.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Statistic {
    /// Smallest sample.
    Min,
    /// Largest sample.
    Max,
    /// Mean of the samples.
    #[default]
    Mean,
    /// Sum of the samples.
    Sum,
    /// Median.
    P50,
    /// 90th percentile.
    P90,
    /// 95th percentile.
    P95,
    /// 99th percentile.
    P99,
    /// Sum of the samples, divided by the sum of another metric.
    Ratio,
    /// Share of the cycles or requests that failed, or of the evaluations of a monitor in which an alert condition was true.
    FailureRate,
    /// Share of the cycles that had a transient failure.
    TransientFailureRate,
    /// Increase of the samples per hour.
    GrowthPerHour,
    /// Increase of the mean or of a percentile, as a share of its value in the baseline.
    Change,
}

impl Statistic {
    /// Returns the name of the statistic in messages.
    pub const fn title(self) -> &'static str {
        match self {
            Self::Min => "Minimum",
            Self::Max => "Maximum",
            Self::Mean => "Mean",
            Self::Sum => "Sum",
            Self::P50 => "Median",
            Self::P90 => "P90",
            Self::P95 => "P95",
            Self::P99 => "P99",
            Self::Ratio => "Ratio",
            Self::FailureRate => "Failure rate",
            Self::TransientFailureRate => "Transient failure rate",
            Self::GrowthPerHour => "Hourly growth",
            Self::Change => "Change",
        }
    }

    /// Returns the share of the samples below a percentile, or `None` for other statistics.
    pub const fn quantile(self) -> Option<f64> {
        match self {
            Self::P50 => Some(0.5),
            Self::P90 => Some(0.9),
            Self::P95 => Some(0.95),
            Self::P99 => Some(0.99),
            _ => None,
        }
    }

    /// Returns the default of `minSamples`. With fewer samples, a percentile would be the maximum.
    pub const fn min_samples(self) -> u32 {
        match self {
            Self::P50 => 2,
            Self::Change => 4,
            Self::P90 | Self::GrowthPerHour => 10,
            Self::P95 => 20,
            Self::P99 => 100,
            _ => 1,
        }
    }
}

/// Known regression. It has thresholds and expires, so that it doesn't hide new regressions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct AcceptedRegression {
    /// Reason why the regression is accepted, such as a link to an issue.
    #[schemars(length(min = 1, max = 200))]
    pub reason: String,
    /// Last day (UTC) on which a run can start with these thresholds, such as `"2027-01-31"`.
    #[schemars(length(max = 10))]
    pub until: String,
    /// Smallest allowed value until that day. At least one of `min` and `max` is required.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::anything")]
    pub min: Option<Value>,
    /// Largest allowed value until that day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::anything")]
    pub max: Option<Value>,
}

/// Situation that a run must have tested.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Coverage {
    /// Name of the situation. It must differ from the names of the checks.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// CEL condition that is evaluated at the end of each cycle, such as `steps.load.outputs.retries > 0`.
    #[schemars(length(min = 1, max = MAX_EXPRESSION_BYTES))]
    pub expression: String,
    /// Minimum number of cycles in which the condition must be true. Defaults to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub min_cycles: Option<u32>,
}

/// Earlier runs with which a run is compared. Exactly one of `run`, `lastRuns` and `path` is required.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Baseline {
    /// Name of a finished run in the same namespace.
    #[schemars(length(min = 1, max = 253))]
    pub run: Option<String>,
    /// Number of earlier runs to compare with, from 1 to 20. The operator uses the latest runs of the same schedule that succeeded, or that
    /// were inconclusive although their changes were within the thresholds.
    #[schemars(range(min = 1, max = 20))]
    pub last_runs: Option<u8>,
    /// Directory of a run attempt in the object store, below the directory of the namespace, such as `release-1/UID/a1`.
    #[schemars(length(min = 1, max = 320))]
    pub path: Option<String>,
    /// Differences that don't prevent a comparison: `Parameters`, `Spec`, `Versions` or `Cluster`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 4))]
    pub ignore: Vec<Difference>,
}

impl Baseline {
    /// Returns the run attempt in `path`, or `None` if the path is unset or invalid.
    pub fn stored_run(&self, namespace: &str) -> Option<RunRef> {
        let parts: Vec<&str> = self.path.as_deref()?.splitn(3, '/').collect();
        let [name, uid, attempt] = parts[..] else { return None };
        let attempt = attempt.strip_prefix('a')?.parse().ok()?;
        let is_valid = [name, uid].iter().all(|part| part.starts_with(|c: char| c.is_ascii_alphanumeric()));
        is_valid.then(|| RunRef { name: name.into(), namespace: namespace.into(), uid: uid.into(), attempt })
    }
}

/// Difference between two runs that prevents their comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Difference {
    /// A parameter has another value.
    Parameters,
    /// The setup, the phases, the injections, the loads, the monitors or the cooldown differ.
    Spec,
    /// A cluster has another minor version of Kubernetes.
    Versions,
    /// The runs used different clusters.
    Cluster,
}

impl Difference {
    /// All differences.
    pub const ALL: [Self; 4] = [Self::Parameters, Self::Spec, Self::Versions, Self::Cluster];
}

/// Policy for ending a run early.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum EarlyStop {
    /// All cycles run.
    #[default]
    Never,
    /// The run ends when the remaining cycles can't change the verdict. With `minSuccessRate`, this requires `cycles`.
    WhenSettled,
    /// The success rate is tested after each cycle, and the run ends as soon as it meets or misses the criteria. Requires `minSuccessRate`
    /// and `confidence`. The test remains valid although it is repeated.
    Sequential,
}

impl EarlyStop {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
    const fn is_never(&self) -> bool {
        matches!(self, Self::Never)
    }
}
