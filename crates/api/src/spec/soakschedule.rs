//! `SoakSchedule` resource, which creates runs at scheduled times.
// Clippy reports the repeated attribute names of printer columns as duplicates.
#![allow(clippy::duplicated_attributes)]
#![allow(dead_code, reason = "`KubeSchema` copies the spec, and with `remote` serde reads no field of the copy")]

mod workloads;

use std::collections::BTreeMap;

use chrono::{DateTime, SecondsFormat, Utc};
use kube::{CustomResource, KubeSchema, Resource, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::selector::{self, LabelSelector};
use crate::{
    Condition, Duration, Reason, SoakRun, checkpoint::RunPhase, names::label, status::condition::unobserved,
    status::night::Night,
};

/// Maximum number of active runs that a schedule creates, and that its status lists.
pub const MAX_ACTIVE: usize = 32;
/// Maximum number of ConfigMaps with the history of a schedule. It has room for the largest number of the largest entries.
pub const MAX_PAGES: usize = 128;
/// Maximum number of existing runs whose entries the status confirms. The history limits keep fewer.
pub const MAX_EXISTING_RUNS: usize = 1_000;
/// Number of deleted runs that `baseline.lastRuns` can select.
pub const MAX_EXPIRED_RUNS: usize = 40;

/// Policy for a scheduled time at which another run of the schedule is active.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ConcurrencyPolicy {
    /// The new run starts immediately.
    Allow,
    /// The new run waits until the active run has finished. It is skipped after its starting deadline, or at the next scheduled time.
    #[default]
    Forbid,
    /// The active run is aborted. The new run starts after the cleanup of the aborted one.
    Replace,
}

/// Metadata of the runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunMetadata {
    /// Labels of the runs, by which `kubectl soak` can select them for comparisons.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Annotations of the runs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// Template for the runs of a schedule or a search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct RunTemplate {
    /// Labels and annotations of the runs.
    #[serde(default)]
    pub metadata: RunMetadata,
    /// Spec of the runs, as in a `SoakRun`. `serviceAccountName` defaults to that of the schedule or search.
    #[schemars(schema_with = "super::step::schema::object")]
    pub spec: Value,
}

/// Specification of a schedule.
#[serde_with::skip_serializing_none]
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[kube(
    group = "soak.dev",
    version = "v1alpha1",
    kind = "SoakSchedule",
    namespaced,
    shortname = "ss",
    category = "soak",
    status = "SoakScheduleStatus",
    derive = "PartialEq",
    doc = "SoakSchedule creates a SoakRun at each scheduled time, as a CronJob creates Jobs.",
    validation = ("self.metadata.name.size() <= 50", "metadata.name must have at most 50 characters"),
    printcolumn(name = "Schedule", type_ = "string", json_path = ".spec.schedule"),
    printcolumn(name = "TimeZone", type_ = "string", json_path = ".spec.timeZone"),
    printcolumn(name = "Suspend", type_ = "boolean", json_path = ".spec.suspend"),
    printcolumn(name = "Active", type_ = "integer", json_path = ".status.activeCount"),
    printcolumn(name = "Last Schedule", type_ = "date", json_path = ".status.lastScheduleTime"),
    printcolumn(name = "Last Verdict", type_ = "string", json_path = ".status.lastRun.verdict"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type=='Ready')].status"),
    printcolumn(name = "Next", type_ = "string", json_path = ".status.nextScheduleTime", priority = 1),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Ready')].message",
        priority = 1
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(remote = "Self", rename_all = "camelCase")]
pub struct SoakScheduleSpec {
    /// Schedule in cron format: minute, hour, day of month, month and day of week, such as `0 22 * * *`. Alternatively, one of `@hourly`,
    /// `@daily`, `@midnight`, `@weekly`, `@monthly` and `@yearly`.
    #[schemars(length(min = 1, max = 256))]
    #[x_kube(validation = (
        r"self.matches('^\\s*(@[a-z]+|\\S+(\\s+\\S+){4})\\s*$')",
        "must have five fields (minute, hour, day of month, month, day of week), or be @hourly, @daily, @weekly, @monthly or @yearly"
    ))]
    pub schedule: String,
    /// IANA time zone of the schedule, such as `Europe/Berlin`. Defaults to `Etc/UTC`.
    #[schemars(length(min = 1, max = 64))]
    pub time_zone: Option<String>,
    /// Name of the service account whose permissions are used to create, abort and delete runs, in the namespace of the schedule. It needs
    /// `create` and `delete` for `soakruns`, and with the policy `Replace` also `patch`.
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: String,
    /// Policy for a scheduled time at which another run is active. `Allow`: both runs are active. `Forbid` (default): the new run waits for
    /// the active one. `Replace`: the active run is aborted, and the new one starts after its cleanup.
    #[serde(default)]
    pub concurrency_policy: ConcurrencyPolicy,
    /// Maximum delay of a run after its scheduled time, at least 10s. Later, the run is skipped. Defaults to the next scheduled time. If
    /// several scheduled times were missed, only the latest run is created.
    #[x_kube(validation = ("duration(self.replace('d', 'h')) >= duration('10s')", "must be at least 10s"))]
    pub starting_deadline: Option<Duration>,
    /// Whether to suspend the schedule. Active runs continue, but no new runs are created.
    #[serde(default)]
    pub suspend: bool,
    /// Number of successful runs to keep, from 0 to 200. Defaults to 3.
    #[serde(default = "default_successful")]
    #[schemars(range(max = 200))]
    pub successful_runs_history_limit: u32,
    /// Number of failed, inconclusive and aborted runs to keep, from 0 to 200. Defaults to 5.
    #[serde(default = "default_failed")]
    #[schemars(range(max = 200))]
    pub failed_runs_history_limit: u32,
    /// Number of finished runs in the history, from 0 to 1,000. Defaults to 400. The history has the verdict, checks, metrics, parameters
    /// and images of each run, also after the run is deleted.
    #[serde(default = "default_remembered")]
    #[schemars(range(max = 1_000))]
    pub remembered_runs: u32,
    /// Labels of the workloads that each scheduled time tests, which is called a night. `{}` selects all. `runTemplate.spec.test` then has
    /// no `workloadRef`, and the annotation `soak.dev/test` of a workload overrides its fields.
    #[serde(default)]
    #[schemars(schema_with = "selector::schema")]
    pub workload_selector: Option<LabelSelector>,
    /// Limits and message of each night. Requires `workloadSelector`.
    pub night: Option<NightSpec>,
    /// Template for the runs.
    pub run_template: RunTemplate,
}

/// Limits and message of a night.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct NightSpec {
    /// Number of workloads that are tested at the same time, from 1 to 32. Defaults to 1.
    #[schemars(range(min = 1, max = MAX_ACTIVE))]
    pub parallelism: Option<u32>,
    /// Time after the scheduled one at which the night ends and aborts its active tests, such as `10h`. At the latest, it ends at the next
    /// scheduled time.
    pub deadline: Option<Duration>,
    /// URL at the end of the message, such as that of the site of `kubectl soak history`.
    #[schemars(length(max = 512), regex(pattern = r"^https?://\S+$"))]
    pub link: Option<String>,
    /// Whether the message is sent only if a result differs from that of the previous night.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notify_only_changes: bool,
}

const fn default_remembered() -> u32 {
    400
}

const fn default_successful() -> u32 {
    3
}

const fn default_failed() -> u32 {
    5
}

/// Run that has not finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ActiveRun {
    /// Name of the run.
    pub name: String,
    /// UID of the run.
    pub uid: String,
    /// Scheduled time of the run. Unset if a user created the run with `kubectl soak trigger`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled_at: Option<DateTime<Utc>>,
}

/// Run that the operator is about to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PendingRun {
    /// Name of the run.
    pub name: String,
    /// Scheduled time of the run.
    pub scheduled_at: DateTime<Utc>,
}

/// Run that has finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FinishedRun {
    /// Name of the run.
    pub name: String,
    /// Final phase of the run: `Succeeded`, `Failed`, `Inconclusive` or `Aborted`.
    pub verdict: RunPhase,
    /// Time at which the run finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<DateTime<Utc>>,
}

/// Immutable ConfigMap with a part of the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryPage {
    /// Name of the ConfigMap.
    pub name: String,
    /// Digest of its content. Users can write ConfigMaps, but not this status.
    pub digest: String,
    /// Number of runs that it adds to the history.
    pub runs: u32,
    /// Time at which the latest of its runs was created.
    pub until: DateTime<Utc>,
}

/// Index of the history of a schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryIndex {
    /// ConfigMaps with the entries, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_PAGES))]
    pub pages: Vec<HistoryPage>,
    /// Run attempts that have an entry and still exist, as `UID/ATTEMPT`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_EXISTING_RUNS))]
    pub existing_runs: Vec<String>,
    /// UIDs of the latest successful runs that the history limit has deleted. They remain in `baseline.lastRuns` until a user deletes all runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_EXPIRED_RUNS))]
    pub expired_runs: Vec<String>,
}

impl HistoryIndex {
    /// Returns the item of `existing_runs` for a run attempt.
    pub fn key(uid: &str, attempt: u32) -> String {
        format!("{uid}/{attempt}")
    }

    /// Returns whether an existing run attempt has its entry.
    pub fn has_entry(&self, uid: &str, attempt: u32) -> bool {
        self.existing_runs.contains(&Self::key(uid, attempt))
    }

    /// Returns whether a run that the history limit hasn't deleted is missing among the UIDs of the existing runs.
    pub fn has_lost_run(&self, uids: &[&str]) -> bool {
        let mut known = self.existing_runs.iter().filter_map(|key| Some(key.split_once('/')?.0));
        known.any(|uid| !uids.contains(&uid) && !self.expired_runs.iter().any(|expired| expired == uid))
    }

    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Status of a schedule.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema, educe::Educe)]
#[educe(Default)]
#[serde(remote = "Self", rename_all = "camelCase", default)]
pub struct SoakScheduleStatus {
    /// Generation of the spec that the status describes, or -1 if the schedule was not reconciled yet.
    #[serde(default = "unobserved")]
    #[educe(Default = unobserved())]
    pub observed_generation: i64,
    /// Condition `Ready`, which is false if the next run can't be created or would fail immediately. The operator
    /// validates the run when the schedule changes, but not when its `SoakTemplate` changes.
    #[schemars(length(max = 4), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// Active runs. At most 32 are listed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_ACTIVE))]
    pub active: Vec<ActiveRun>,
    /// Number of active runs.
    pub active_count: u32,
    /// Run that the operator is about to create.
    pub pending_run: Option<PendingRun>,
    /// Scheduled time of the latest run.
    pub last_schedule_time: Option<DateTime<Utc>>,
    /// Time at which the latest successful run finished.
    pub last_successful_time: Option<DateTime<Utc>>,
    /// Next scheduled time, or the earliest one that is due and has no run yet. Unset while the schedule is suspended or invalid.
    pub next_schedule_time: Option<DateTime<Utc>>,
    /// Run that finished last.
    pub last_run: Option<FinishedRun>,
    /// Number of consecutive runs that did not succeed. Runs that the policy `Replace` aborted don't count.
    pub consecutive_failures: u32,
    /// Time up to which all scheduled times are processed. Their runs were created or skipped.
    pub last_processed_time: Option<DateTime<Utc>>,
    /// Schedule and time zone to which `lastProcessedTime` refers.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    pub observed_schedule: String,
    /// Latest generation whose run template the API server has accepted. Defaults to -1.
    #[serde(default = "unobserved")]
    #[educe(Default = unobserved())]
    pub validated_generation: i64,
    /// Index of the history, which `kubectl soak history` prints.
    #[serde(skip_serializing_if = "HistoryIndex::is_empty")]
    pub history: HistoryIndex,
    /// Current or latest night of a schedule with `workloadSelector`.
    pub night: Option<Night>,
    /// ID of the latest night that a user has triggered.
    pub observed_trigger: Option<String>,
}

impl SoakSchedule {
    /// Returns the time from which runs count for `baseline.lastRuns`, or `None` if the baseline was never reset.
    ///
    /// # Errors
    ///
    /// Returns a message if the annotation is not a time.
    pub fn baseline_since(&self) -> Result<Option<DateTime<Utc>>, String> {
        let Some(text) = self.annotations().get(label::BASELINE_SINCE) else { return Ok(None) };
        text.trim().parse().map(Some).map_err(|_| {
            let (annotation, name) = (label::BASELINE_SINCE, self.name_any());
            format!("the annotation {annotation} of schedule {name} must be a time such as 2027-01-31T22:00:00Z")
        })
    }

    /// Returns the name of the run for a scheduled time. It depends only on that time, so that a crash can't create a second run.
    pub fn run_name(&self, scheduled_at: DateTime<Utc>) -> String {
        format!("{}-{}", self.name_any(), Self::time_in_name(scheduled_at))
    }

    /// Returns the end of that name.
    pub fn time_in_name(scheduled_at: DateTime<Utc>) -> String {
        scheduled_at.format("%Y%m%d%H%M").to_string()
    }

    /// Returns whether only a scheduled run may have that name.
    pub fn is_reserved(&self, run: &str) -> bool {
        Self::name_in(run) == Some(&self.name_any())
    }

    /// Returns the name of the schedule in the name of a run that it creates at a scheduled time.
    pub fn name_in(run: &str) -> Option<&str> {
        let (schedule, time) = run.rsplit_once('-')?;
        (time.len() == 12 && time.bytes().all(|byte| byte.is_ascii_digit())).then_some(schedule)
    }

    /// Returns the manifest of a run. `scheduled_at` is `None` if a user triggers the run.
    pub fn run(&self, name: &str, scheduled_at: Option<DateTime<Utc>>) -> Value {
        let mut run = self.spec.run_template.run(self, label::SCHEDULE, name, &self.spec.service_account_name);
        if let Some(at) = scheduled_at {
            let annotations = &mut run["metadata"]["annotations"];
            annotations[label::SCHEDULED_AT] = at.to_rfc3339_opts(SecondsFormat::Secs, true).into();
            if annotations[label::REQUESTED_BY].is_null() {
                annotations[label::REQUESTED_BY] = format!("{}/{}", Self::plural(&()), self.name_any()).into();
            }
        }
        run
    }
}

impl RunTemplate {
    /// Returns the manifest of a run of `owner`, with the name of the owner in a label. `account` is the default service account.
    ///
    /// The owner reference has no `blockOwnerDeletion`, because it would require the permission to set finalizers on the owner.
    pub fn run<K: Resource<DynamicType = ()>>(&self, owner: &K, label: &str, name: &str, account: &str) -> Value {
        let Self { metadata: RunMetadata { labels, annotations }, spec } = self;
        let mut labels = labels.clone();
        labels.insert(label.into(), owner.name_any());
        let mut spec = spec.as_object().cloned().unwrap_or_else(Map::new);
        spec.entry("serviceAccountName").or_insert_with(|| account.into());
        // The API server refuses old names in a new run.
        let mut spec = Value::Object(spec);
        crate::stored::upgrade_spec(&SoakRun::kind(&()), &mut spec);
        json!({
            "apiVersion": SoakRun::api_version(&()),
            "kind": SoakRun::kind(&()),
            "metadata": {
                "name": name,
                "namespace": owner.namespace(),
                "labels": labels,
                "annotations": annotations,
                "ownerReferences": [{
                    "apiVersion": K::api_version(&()),
                    "kind": K::kind(&()),
                    "name": owner.name_any(),
                    "uid": owner.uid(),
                    "controller": true,
                }],
            },
            "spec": spec,
        })
    }
}

/// Group of a schedule's finished runs. Each group has its own limit, so that other runs don't displace the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum History {
    /// Runs that have succeeded, or have started or joined a baseline.
    Successful,
    /// Successful dry runs. They have measured nothing.
    DryRuns,
    /// All other runs.
    Failed,
}

impl History {
    /// Returns the group of a run with this run phase, reason and `status.joinsBaseline`.
    pub fn of(phase: RunPhase, reason: &Reason, joins_baseline: bool) -> Self {
        match (phase, reason) {
            (RunPhase::Inconclusive, _) if joins_baseline => Self::Successful,
            (RunPhase::Succeeded, Reason::DryRunSucceeded) => Self::DryRuns,
            (RunPhase::Succeeded, _) | (RunPhase::Inconclusive, Reason::NoBaseline) => Self::Successful,
            _ => Self::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_has_fields_of_template_and_reference_to_schedule() {
        let schedule: SoakSchedule = serde_json::from_value(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule",
            "metadata": {"name": "nightly", "namespace": "n", "uid": "u"},
            "spec": {
                "schedule": "@daily", "serviceAccountName": "scheduler",
                "runTemplate": {"metadata": {"labels": {"suite": "restart"}}, "spec": {"cycles": 3, "setup": []}},
            },
        }))
        .unwrap();
        let scheduled_at = DateTime::from_timestamp(1_795_658_400, 0).unwrap();
        let name = schedule.run_name(scheduled_at);
        assert_eq!(name, "nightly-202611260200");
        assert!(schedule.is_reserved(&name));
        assert!(!schedule.is_reserved("nightly-2026"));
        assert!(!schedule.is_reserved("weekly"));
        let run = schedule.run(&name, Some(scheduled_at));
        assert_eq!(run["metadata"]["labels"], json!({"suite": "restart", "soak.dev/schedule": "nightly"}));
        assert_eq!(run["metadata"]["annotations"]["soak.dev/scheduled-at"], "2026-11-26T02:00:00Z");
        assert_eq!(run["metadata"]["annotations"]["soak.dev/requested-by"], "soakschedules/nightly");
        assert_eq!(run["metadata"]["ownerReferences"][0]["uid"], "u");
        assert_eq!(run["metadata"]["ownerReferences"][0].get("blockOwnerDeletion"), None);
        assert_eq!(run["spec"], json!({"cycles": 3, "setup": [], "serviceAccountName": "scheduler"}));
        assert_eq!(schedule.spec.failed_runs_history_limit, 5);
        let longest = SoakSchedule {
            metadata: kube::api::ObjectMeta { name: Some("n".repeat(50)), ..Default::default() },
            ..schedule
        };
        assert!(longest.run_name(scheduled_at).len() <= 63, "the name is also the value of a label");
    }
}
