//! Cached runs. Their spec and status remain strings until they are needed, because a string takes a tenth of the
//! memory of the parsed object, and most runs are idle.

use std::{
    borrow::Cow,
    collections::{BTreeSet, HashSet},
    sync::Arc,
};

use chrono::{DateTime, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference, Time};
use kube::Resource;
use parking_lot::Mutex;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::{
    content::{CachedObject, Content, MAX_SHORT_CONTENT},
    raw_json::RawJson,
};
use soak_api::{
    SoakRun, SoakSchedule,
    checkpoint::{RunPhase, RunState},
    limits,
    names::FINALIZER,
    spec::soakschedule::History,
};
use soak_engine::schedule::RunObservation;
use soak_plan::run::template;

/// Metadata that the operator reads. Managed fields alone can be longer than the rest of the object.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ReadMetadata {
    name: Option<String>,
    namespace: Option<String>,
    uid: Option<String>,
    resource_version: Option<String>,
    generation: Option<i64>,
    creation_timestamp: Option<Time>,
    deletion_timestamp: Option<Time>,
    finalizers: Option<Vec<String>>,
    owner_references: Vec<OwnerReference>,
    annotations: ReadAnnotations,
}

impl ReadMetadata {
    /// Returns the controlling owner if it has the kind `K`.
    fn controller<K: Resource<DynamicType = ()>>(&self) -> Option<&OwnerReference> {
        let owner = self.owner_references.iter().find(|it| it.controller == Some(true))?;
        let has_kind = owner.kind == K::kind(&()) && owner.api_version.split('/').next() == Some(&*K::group(&()));
        // The API server doesn't limit the length of these fields.
        (has_kind && owner.api_version.len() + owner.name.len() + owner.uid.len() <= 512).then_some(owner)
    }
}

#[derive(Debug, Default, Deserialize)]
struct ReadAnnotations {
    #[serde(rename = "soak.dev/scheduled-at")]
    scheduled_at: Option<String>,
}

/// Response to a write. Only the metadata is parsed.
#[derive(Debug, Deserialize)]
pub struct WrittenMetadata {
    /// Metadata without managed fields, labels and annotations.
    #[serde(deserialize_with = "metadata")]
    pub metadata: ObjectMeta,
}

/// Run that has not been parsed. It can be an invalid [`SoakRun`], so that one such object doesn't interrupt the watch.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "Received")]
pub struct CachedRun {
    metadata: ObjectMeta,
    spec: Arc<str>,
    status: Arc<str>,
    content: Content,
    phase: RunPhase,
    schedule: Option<Box<ScheduledRun>>,
}

/// Data of a run that its schedule needs.
#[derive(Clone, Debug)]
struct ScheduledRun {
    scheduled_at: Option<DateTime<Utc>>,
    finished_at: Option<DateTime<Utc>>,
    history: History,
    aborting: bool,
    /// Whether the run has finished, but its next run attempt is about to start.
    awaits_rerun: bool,
}

/// Object as the API server returns it.
#[derive(Deserialize)]
pub(crate) struct Received {
    pub(crate) metadata: ReadMetadata,
    #[serde(default)]
    pub(crate) spec: RawJson,
    #[serde(default)]
    pub(crate) status: RawJson,
}

/// Fields of a spec or a status that are read immediately. Fields with an unexpected type count as absent.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct SelectedFields {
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
}

impl From<Received> for CachedRun {
    fn from(Received { metadata, spec, status }: Received) -> Self {
        let fields = status.read_fields();
        let phase = RunPhase::deserialize(&fields.phase).unwrap_or_default();
        let owner = metadata.controller::<SoakSchedule>().map(|schedule| vec![schedule.clone()]);
        let schedule = owner.is_some().then(|| Box::new(ScheduledRun::of(&metadata, &spec, &fields, phase)));
        let mut metadata = ObjectMeta::from(metadata);
        metadata.owner_references = owner.or(metadata.owner_references);
        Self { metadata, spec: spec.0, status: status.0, content: Content::Cached, phase, schedule }
    }
}

impl ScheduledRun {
    fn of(metadata: &ReadMetadata, spec: &RawJson, status: &SelectedFields, phase: RunPhase) -> Self {
        let spec = spec.read_fields();
        let [requested, current] = [&spec, status].map(|it| it.rerun_token.as_str().unwrap_or_default());
        Self {
            scheduled_at: metadata.annotations.scheduled_at.as_ref().and_then(|at| at.parse().ok()),
            finished_at: status.finished_at.as_str().and_then(|at| at.parse().ok()),
            history: History::of(phase, status.reason.as_str().unwrap_or_default(), status.joins_baseline == true),
            aborting: spec.abort == true,
            awaits_rerun: phase.is_final() && requested != current,
        }
    }
}

impl CachedRun {
    /// Returns the name and the UID of the schedule that controls the run.
    pub fn schedule(&self) -> Option<(&str, &str)> {
        let owner = self.schedule.as_ref().and(self.metadata.owner_references.as_ref())?.first()?;
        Some((&owner.name, &owner.uid))
    }

    /// Returns the observation for the schedule of the run, or `None` if the run has no schedule.
    pub fn observation(&self) -> Option<RunObservation> {
        let schedule = self.schedule.as_ref()?;
        let created = self.metadata.creation_timestamp.as_ref();
        Some(RunObservation {
            name: self.metadata.name.clone().unwrap_or_default(),
            uid: self.metadata.uid.clone().unwrap_or_default(),
            phase: if schedule.awaits_rerun { RunPhase::Pending } else { self.phase },
            created_at: created.and_then(|at| DateTime::from_timestamp(at.0.as_second(), 0)).unwrap_or_default(),
            finished_at: schedule.finished_at,
            scheduled_at: schedule.scheduled_at,
            history: schedule.history,
            aborting: schedule.aborting,
            deleting: self.metadata.deletion_timestamp.is_some(),
        })
    }

    /// Returns the parsed run.
    ///
    /// # Errors
    ///
    /// Returns an error if the spec is too large, or if the run is older than the schema and doesn't match it.
    pub fn parse(&self) -> serde_json::Result<SoakRun> {
        Ok(SoakRun {
            metadata: self.metadata.clone(),
            spec: limits::parse(&*self.spec)?,
            status: serde_json::from_str(&self.status)?,
        })
    }

    /// Returns the parsed status, or `None` if it is missing or invalid.
    pub fn parse_status(&self) -> Option<RunState> {
        serde_json::from_str(&self.status).ok()
    }

    /// Returns the memory that a reconcile needs for the spec, in bytes.
    pub fn parsed_size(&self) -> usize {
        match self.content {
            Content::Omitted(bytes) => bytes,
            _ => limits::tree_bytes(self.spec.as_bytes()),
        }
    }

    /// Returns the names of the fields that the spec sets, see [`template::specified_fields`].
    pub fn spec_fields(&self) -> BTreeSet<String> {
        limits::parse(&*self.spec).map(|spec| template::specified_fields(&spec)).unwrap_or_default()
    }

    pub const fn phase(&self) -> RunPhase {
        self.phase
    }
}

impl Resource for CachedRun {
    type DynamicType = ();
    type Scope = <SoakRun as Resource>::Scope;

    fn kind((): &()) -> Cow<'_, str> {
        SoakRun::kind(&())
    }

    fn group((): &()) -> Cow<'_, str> {
        SoakRun::group(&())
    }

    fn version((): &()) -> Cow<'_, str> {
        SoakRun::version(&())
    }

    fn plural((): &()) -> Cow<'_, str> {
        SoakRun::plural(&())
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

impl CachedObject for CachedRun {
    fn reserve_memory(&mut self) {
        self.content = Content::reserve(&self.metadata, self.spec.len() + self.status.len(), || self.parsed_size());
        if self.content.is_omitted() {
            (self.spec, self.status) = (RawJson::default().0, RawJson::default().0);
        }
    }

    fn content(&self) -> &Content {
        &self.content
    }

    fn status_error(&self) -> Option<String> {
        serde_json::from_str::<Option<RunState>>(&self.status).err().map(|error| error.to_string())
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

impl From<ReadMetadata> for ObjectMeta {
    fn from(read: ReadMetadata) -> Self {
        Self {
            owner_references: read.controller::<SoakRun>().map(|run| vec![run.clone()]),
            name: read.name,
            namespace: read.namespace,
            uid: read.uid,
            resource_version: read.resource_version,
            generation: read.generation,
            creation_timestamp: read.creation_timestamp,
            deletion_timestamp: read.deletion_timestamp,
            finalizers: read.finalizers.map(shorten_finalizers),
            ..Self::default()
        }
    }
}

/// Keeps the finalizer of the operator and one other, which shows that the list can be incomplete. Their number has no limit.
fn shorten_finalizers(all: Vec<String>) -> Vec<String> {
    let own = all.iter().find(|it| *it == FINALIZER).cloned();
    all.into_iter().find(|it| it != FINALIZER).into_iter().chain(own).collect()
}

pub(crate) fn metadata<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    ReadMetadata::deserialize(deserializer).map(ObjectMeta::from)
}

#[cfg(test)]
mod tests {
    use kube::api::{ObjectList, WatchEvent};
    use serde_json::json;
    use soak_api::FailureInjection;

    use super::*;
    use crate::controller::Cached;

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
