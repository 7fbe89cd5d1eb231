//! Cached runs, with the fields that schedules, searches and metrics need.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::Arc,
};

use chrono::{DateTime, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;

use super::{Cached, Received, Watched, content::MAX_SHORT_CONTENT, metadata::ReadMetadata, raw_json::RawJson};
use soak_api::{
    RunState, SoakRun, SoakRunSpec, SoakSchedule, SoakSearch,
    checkpoint::RunPhase,
    spec::soakschedule::History,
    stored::{self, Shape},
};
use soak_engine::schedule::RunObservation;
use soak_plan::{PlanError, run::template};

/// Cached run.
pub type CachedRun = Cached<SoakRun>;

/// Fields of a run that the operator reads without a reconcile.
#[derive(Clone, Debug)]
pub struct RunSummary {
    phase: RunPhase,
    schedule: Option<Box<ScheduledRun>>,
}

/// Data of a run that its schedule or search needs.
#[derive(Clone, Debug)]
struct ScheduledRun {
    attempt: u32,
    scheduled_at: Option<DateTime<Utc>>,
    finished_at: Option<DateTime<Utc>>,
    history: History,
    has_left_fault: bool,
    aborting: bool,
    /// Whether the run has finished, but its next run attempt is about to start.
    awaits_rerun: bool,
}

/// Fields of a spec or a status that are read immediately. Fields with an unexpected type count as absent.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct SelectedFields {
    attempt: Value,
    phase: Value,
    reason: Value,
    joins_baseline: Value,
    finished_at: Value,
    abort: Value,
    rerun_token: Value,
}

impl RawJson {
    fn read_fields(&self) -> SelectedFields {
        serde_json::from_str(&self.0).unwrap_or_default()
    }

    /// Returns the fields with today's names. Nested values remain strings, so that a large spec needs little memory.
    fn read_upgraded_fields(&self, shape: Option<&Shape>) -> SelectedFields {
        let fields: BTreeMap<String, Self> = serde_json::from_str(&self.0).unwrap_or_default();
        let scalars = fields.into_iter().filter(|(_, value)| !value.0.starts_with(['{', '[']));
        let mut scalars = scalars.filter_map(|(name, value)| Some((name, value.0.parse::<Value>().ok()?))).collect();
        if let Some(shape) = shape {
            stored::upgrade(shape, &mut scalars);
        }
        serde_json::from_value(scalars).unwrap_or_default()
    }
}

impl Watched for SoakRun {
    type Summary = RunSummary;

    fn from_parts(metadata: ObjectMeta, spec: Self::Spec, status: Option<RunState>) -> Self {
        Self { metadata, spec, status }
    }

    fn summarize(Received { metadata, spec, status }: &Received) -> RunSummary {
        let phase = RunPhase::deserialize(&status.read_fields().phase).unwrap_or_default();
        let schedule = metadata.controller::<SoakSchedule>().or(metadata.controller::<SoakSearch>());
        RunSummary { phase, schedule: schedule.map(|_| Box::new(ScheduledRun::of(metadata, spec, status, phase))) }
    }
}

impl ScheduledRun {
    fn of(metadata: &ReadMetadata, spec: &RawJson, status: &RawJson, phase: RunPhase) -> Self {
        let kind = SoakRun::kind(&());
        // Only the checkpoint names the injections whose faults remain.
        let has_left_fault = phase.is_final()
            && soak_api::limits::parse::<RunState>(&*status.0).is_ok_and(|state| state.has_left_fault());
        let spec = spec.read_upgraded_fields(stored::table::spec(&kind));
        let status = status.read_upgraded_fields(stored::table::status(&kind));
        let [requested, current] = [&spec, &status].map(|it| it.rerun_token.as_str().unwrap_or_default());
        Self {
            attempt: u32::deserialize(&status.attempt).unwrap_or_default(),
            scheduled_at: metadata.annotations.scheduled_at.as_ref().and_then(|at| at.parse().ok()),
            finished_at: status.finished_at.as_str().and_then(|at| at.parse().ok()),
            history: History::of(
                phase,
                &status.reason.as_str().unwrap_or_default().into(),
                status.joins_baseline == true,
            ),
            has_left_fault,
            aborting: spec.abort == true,
            awaits_rerun: phase.is_final() && requested != current,
        }
    }
}

impl CachedRun {
    /// Returns the name and the UID of the schedule that controls the run.
    pub fn schedule(&self) -> Option<(&str, &str)> {
        self.owner::<SoakSchedule>()
    }

    /// Returns the name and the UID of the object that controls the run, if it has the kind `K`.
    pub fn owner<K: Resource<DynamicType = ()>>(&self) -> Option<(&str, &str)> {
        let owner = self.metadata.owner_references.as_ref()?.first().filter(|owner| owner.kind == K::kind(&()))?;
        Some((&owner.name, &owner.uid))
    }

    /// Returns the observation for the schedule or the search of the run, or `None` if the run has neither.
    pub fn observation(&self) -> Option<RunObservation> {
        let schedule = self.summary.schedule.as_ref()?;
        let created = self.metadata.creation_timestamp.as_ref();
        Some(RunObservation {
            name: self.metadata.name.clone().unwrap_or_default(),
            uid: self.metadata.uid.clone().unwrap_or_default(),
            attempt: schedule.attempt,
            phase: if schedule.awaits_rerun { RunPhase::Pending } else { self.summary.phase },
            created_at: created.and_then(|at| DateTime::from_timestamp(at.0.as_second(), 0)).unwrap_or_default(),
            finished_at: schedule.finished_at,
            scheduled_at: schedule.scheduled_at,
            history: schedule.history,
            has_left_fault: schedule.has_left_fault,
            aborting: schedule.aborting,
            deleting: self.metadata.deletion_timestamp.is_some(),
        })
    }

    /// Parses the run. Of an invalid spec, keeps what is needed to fail the run, see [`spec_error`](Self::spec_error).
    ///
    /// # Errors
    ///
    /// Returns an error if the status is unreadable, or if the spec is too large or has no service account.
    pub fn parse_or_salvage(&self) -> Result<SoakRun, PlanError> {
        self.parse().or_else(|error| {
            let salvaged = self.parse_status().ok().zip(SoakRunSpec::salvage(self.upgraded_spec()));
            let (status, spec) = salvaged.ok_or(error)?;
            Ok(SoakRun { metadata: self.metadata.clone(), spec, status })
        })
    }

    /// Returns the first field of the spec that doesn't parse.
    pub fn spec_error(&self) -> Option<PlanError> {
        PlanError::parse_spec::<SoakRunSpec>(self.upgraded_spec()).err()
    }

    /// Returns the names of the fields that the spec sets, see [`template::specified_fields`].
    pub fn spec_fields(&self) -> BTreeSet<String> {
        template::specified_fields(&self.upgraded_spec())
    }

    pub const fn phase(&self) -> RunPhase {
        self.summary.phase
    }
}

/// Short specs of the cached runs. Runs with equal specs share one string.
#[derive(Default)]
pub struct SpecPool(Mutex<HashSet<Arc<str>>>);

impl SpecPool {
    /// Replaces the spec of a run with an equal string that is already in the pool.
    pub fn intern(&self, run: &mut CachedRun) {
        // The memory of long specs is counted, so the pool must not keep them after their run was deleted.
        if run.spec.len() > MAX_SHORT_CONTENT {
            return;
        }
        let mut specs = self.0.lock();
        if let Some(known) = specs.get(&run.spec) {
            run.spec = known.clone();
            return;
        }
        // Before the set grows, unused specs are removed.
        if specs.len() == specs.capacity() {
            specs.retain(|spec| Arc::strong_count(spec) > 1);
        }
        specs.insert(run.spec.clone());
    }
}

#[cfg(test)]
mod tests {
    use kube::api::{ObjectList, WatchEvent};
    use serde_json::json;
    use soak_api::{FailureInjection, names::FINALIZER};

    use super::*;

    fn cached(version: &str, spec: &Value) -> CachedRun {
        serde_json::from_value(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun",
            "metadata": {"name": "x", "namespace": "n", "uid": "u", "resourceVersion": version, "generation": 3,
                "annotations": {"soak.dev/git-commit": "4f2a"},
                "managedFields": [{"manager": "kubectl", "fieldsV1": {"f:spec": {}}}]},
            "spec": spec,
            "status": {"phase": "Running", "attempt": 2},
        }))
        .unwrap()
    }

    fn spec() -> Value {
        json!({"serviceAccountName": "soak", "cycles": 2, "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}]})
    }

    #[test]
    fn cached_run_omits_managed_fields_and_annotations() {
        let cached = cached("7", &spec());
        let run = cached.parse().unwrap();
        assert_eq!(run.metadata.generation, Some(3));
        assert_eq!(run.metadata.managed_fields, None);
        assert_eq!(run.metadata.annotations, None);
        assert_eq!(serde_json::to_value(&run.spec.phases).unwrap()[0]["name"], "p");
        assert_eq!(run.status.map(|status| status.attempt), Some(2));
        assert_eq!(cached.phase(), RunPhase::Running);
    }

    #[test]
    fn fields_with_default_values_count_as_written() {
        let mut spec = spec();
        spec["monitors"] = json!([]);
        let cached = cached("7", &spec);
        assert_eq!(Vec::from_iter(cached.spec_fields()), ["cycles", "monitors", "phases", "serviceAccountName"]);
        assert!(cached.parse().unwrap().spec.monitors.is_empty());
    }

    #[test]
    fn invalid_run_is_still_cached() {
        let cached = cached("7", &json!({"phases": "none"}));
        assert_eq!(cached.metadata.name.as_deref(), Some("x"));
        assert!(cached.parse().is_err());
    }

    #[test]
    fn run_with_invalid_duration_is_salvaged_and_names_field() {
        let mut spec = spec();
        (spec["cooldown"], spec["rerunToken"]) = (json!("5 minutes"), json!("2"));
        let cached = cached("7", &spec);
        let run = cached.parse_or_salvage().unwrap();
        assert_eq!((run.spec.rerun_token.as_deref(), run.spec.phases.len()), (Some("2"), 0));
        let error = cached.spec_error().unwrap().to_string();
        assert!(error.starts_with("spec.cooldown: `5 minutes` must be a duration"), "{error}");
    }

    /// The parser of `serde_json` accepts only 127 levels.
    #[test]
    fn deeply_nested_object_does_not_hide_others() {
        let nested = |open: &str, close: &str| format!("{}1{}", open.repeat(130), close.repeat(130));
        let (patch, fields) = (nested("{\"a\":", "}"), nested("{\"f:a\":", "}"));
        let attack = format!(
            r#"{{"metadata":{{"name":"deep","managedFields":[{{"fieldsV1":{fields}}}]}},"spec":{{"patch":{{"patch":{patch}}}}}}}"#
        );
        let list = format!(r#"{{"metadata":{{}},"items":[{attack},{{"metadata":{{"name":"good"}},"spec":{{}}}}]}}"#);
        let event = format!(r#"{{"type":"ADDED","object":{attack}}}"#);
        let injections: ObjectList<Cached<FailureInjection>> = serde_json::from_str(&list).unwrap();
        assert_eq!(injections.items[1].meta().name.as_deref(), Some("good"));
        assert!(injections.items[0].parse().is_err());
        assert!(serde_json::from_str::<WatchEvent<Cached<FailureInjection>>>(&event).is_ok());
        assert!(serde_json::from_str::<WatchEvent<CachedRun>>(&event).is_ok());
    }

    #[test]
    fn scheduled_run_provides_observation_for_schedule() {
        let owner = |kind: &str, controller: bool| json!({"apiVersion": "soak.dev/v1alpha1", "kind": kind, "name": "nightly", "uid": "s", "controller": controller});
        let run = |owner: Value| -> CachedRun {
            serde_json::from_value(json!({
                "metadata": {"name": "x", "uid": "u", "creationTimestamp": "2026-11-26T02:00:01Z", "ownerReferences": [owner],
                    "annotations": {"soak.dev/scheduled-at": "2026-11-26T02:00:00Z", "a": "b"}},
                "spec": {"abort": true},
                "status": {"phase": "Aborted", "finishedAt": "2026-11-26T03:00:00Z"},
            }))
            .unwrap()
        };
        let seen = run(owner("SoakSchedule", true)).observation().unwrap();
        assert_eq!(seen.scheduled_at.unwrap().to_rfc3339(), "2026-11-26T02:00:00+00:00");
        assert_eq!((seen.phase, seen.aborting, seen.deleting), (RunPhase::Aborted, true, false));
        assert!(seen.finished_at.unwrap() > seen.created_at);
        assert_eq!(run(owner("SoakSchedule", true)).schedule(), Some(("nightly", "s")));
        assert_eq!(run(owner("SoakSchedule", false)).observation(), None);
        assert_eq!(run(owner("CronJob", true)).observation(), None);
    }

    #[test]
    fn run_without_status_is_pending() {
        let cached: CachedRun = serde_json::from_value(json!({"metadata": {"name": "x"}, "spec": spec()})).unwrap();
        assert_eq!(cached.phase(), RunPhase::Pending);
        assert_eq!(cached.parse().unwrap().status, None);
    }

    #[test]
    fn equal_specs_share_memory_until_last_run_is_deleted() {
        let specs = SpecPool::default();
        let (mut one, mut two) = (cached("1", &spec()), cached("2", &spec()));
        specs.intern(&mut one);
        specs.intern(&mut two);
        assert!(Arc::ptr_eq(&one.spec, &two.spec));
        drop((one, two));
        for number in 0..1_000 {
            specs.intern(&mut cached("1", &json!({"cycles": number})));
        }
        assert!(specs.0.lock().len() < 100, "unused specs are removed");
    }

    #[test]
    fn finalizers_of_other_clients_do_not_fill_cache() {
        let finalizers: Value = (0..100_000).map(|number| format!("a/{number}")).chain([FINALIZER.into()]).collect();
        let run: CachedRun = serde_json::from_str(&format!(r#"{{"metadata":{{"finalizers":{finalizers}}}}}"#)).unwrap();
        assert_eq!(run.metadata.finalizers.unwrap(), ["a/0", FINALIZER]);
    }

    #[test]
    fn finished_run_of_format_1_is_not_active_for_schedule() {
        let owner = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "name": "s", "uid": "s", "controller": true});
        for token in ["rerun", "rerunToken"] {
            let run = json!({
                "metadata": {"name": "a", "ownerReferences": [owner]},
                "spec": {"rerun": "1"}, "status": {"phase": "Succeeded", "reason": "DryRunPassed", token: "1"},
            });
            let seen = serde_json::from_value::<CachedRun>(run).unwrap().observation().unwrap();
            assert_eq!((seen.phase, seen.history), (RunPhase::Succeeded, History::DryRuns));
        }
    }

    #[test]
    fn run_is_active_for_schedule_between_attempts() {
        let owner = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "name": "s", "uid": "s", "controller": true});
        for (token, expected) in [("1", RunPhase::Aborted), ("2", RunPhase::Pending)] {
            let run = json!({
                "metadata": {"name": "a", "ownerReferences": [owner]},
                "spec": {"rerunToken": token}, "status": {"phase": "Aborted", "rerunToken": "1"},
            });
            assert_eq!(serde_json::from_value::<CachedRun>(run).unwrap().observation().unwrap().phase, expected);
        }
    }
}
