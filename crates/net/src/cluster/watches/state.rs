//! State of a shared watch and its leases.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

use kube::{
    api::{DynamicObject, TypeMeta},
    runtime::watcher::Event,
};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

use super::{
    super::{
        RunRef,
        confirm::Confirmation,
        error::{ApiFailure, Class},
    },
    assumed::{AssumedState, Assumptions, ResponseState},
    cached_object::CachedObject,
};
use soak_api::Reason;
use soak_limits::memory::CacheMemory;

/// State of a watched object.
#[derive(Clone, Debug)]
pub enum Lookup {
    /// The state is unknown, because the first list is not complete or the watch has not reported a write of the operator.
    Syncing,
    /// The object does not exist.
    Absent,
    /// The object exists in this state, which has no managed fields.
    Present(Arc<DynamicObject>),
    /// The object can't be watched.
    Failed {
        /// Machine-readable reason in CamelCase.
        reason: Reason,
        /// Human-readable cause.
        message: String,
        /// Whether a later attempt may succeed.
        transient: bool,
    },
}

#[derive(Default)]
pub(super) struct WatchState {
    pub(super) synced: bool,
    pub(super) failure: Option<ApiFailure>,
    confirmation: Confirmation,
    /// Whether the server has confirmed the current failure.
    confirmed: bool,
    /// Whether the watch waits for a slow response.
    stalled: bool,
    /// Objects by name. A hash map would keep the memory of deleted objects, which no longer count towards the share of the namespace.
    objects: BTreeMap<String, CachedObject>,
    /// Objects whose latest state has not been reported by the watch.
    assumed: Assumptions,
    /// List that is being read. `None` between lists.
    listing: Option<BTreeMap<String, CachedObject>>,
    /// Memory of the objects, or of the list that is being read, in bytes.
    bytes: usize,
    /// Memory of the objects that the list will replace, in bytes.
    replaced_bytes: usize,
    /// Memory that counts towards the share of the namespace.
    memory: CacheMemory,
    /// Time at which the objects exceeded this share. All events are then ignored until the next list.
    dropped_at: Option<Instant>,
    /// Runs that wait for an object, by its name and by the lease.
    object_leases: HashMap<String, HashMap<u64, RunRef>>,
    /// Leases of all objects.
    list_leases: HashSet<u64>,
    /// Counter that changes with each event.
    pub(super) changes: watch::Sender<u64>,
    /// Requests a new list without waiting for the backoff.
    pub(super) list_requested: Arc<Notify>,
    last_lease_id: u64,
}

impl WatchState {
    pub(super) fn new(memory: CacheMemory) -> Self {
        Self { memory, ..Self::default() }
    }

    /// Adds a lease. Without a run, the lease includes all objects.
    pub(super) fn add_lease(&mut self, run: Option<RunRef>, name: &str) -> u64 {
        self.last_lease_id += 1;
        let is_denied = self.is_denied();
        if is_denied {
            // The known objects stay hidden until the API server has allowed a list.
            (self.failure, self.synced) = (None, false);
        }
        // The previous step may have installed the kind again, and the user may have restored the permission.
        if is_denied || self.lacks_kind() {
            self.confirmed = false;
            self.confirmation.reset();
            self.list_requested.notify_waiters();
        }
        if let Some(run) = run {
            self.object_leases.entry(name.to_owned()).or_default().insert(self.last_lease_id, run);
        } else {
            self.list_leases.insert(self.last_lease_id);
            if self.list_leases.len() == 1 {
                // Objects that would not fit are dropped before they are parsed.
                self.count_bytes(CachedObject::parsed_bytes);
                self.check_size();
                let listed = self.listing.iter_mut().flat_map(BTreeMap::values_mut);
                self.objects.values_mut().chain(listed).for_each(CachedObject::parse);
                self.count_bytes(CachedObject::bytes);
            }
        }
        self.last_lease_id
    }

    pub(super) fn remove_lease(&mut self, number: u64, name: &str) {
        if let Some(leases) = self.object_leases.get_mut(name) {
            leases.remove(&number);
            if leases.is_empty() {
                self.object_leases.remove(name);
            }
        }
        self.list_leases.remove(&number);
    }

    /// Returns the memory of the objects that [`objects`](Self::objects) returns, in bytes.
    pub(super) fn bytes(&self) -> usize {
        let known = if self.listing.is_some() { self.replaced_bytes } else { self.bytes };
        known + self.assumed.bytes()
    }

    pub(super) fn objects(&self) -> Result<Option<Vec<Arc<DynamicObject>>>, String> {
        // No object has an empty name, so this returns the state of the whole watch.
        match self.lookup("") {
            Lookup::Failed { message, .. } => Err(message),
            Lookup::Syncing => match &self.failure {
                Some(failure) if !self.is_unconfirmed(failure) => Err(failure.message.clone()),
                _ => Ok(None),
            },
            _ => Ok(self.all()),
        }
    }

    /// Returns all objects, or `None` while the state of one of them is unknown.
    fn all(&self) -> Option<Vec<Arc<DynamicObject>>> {
        let mut objects: Vec<_> =
            self.objects.iter().filter(|(name, _)| self.assumed.get(name).is_none()).map(|(_, it)| it.get()).collect();
        for (_, assumed) in self.assumed.iter() {
            match assumed {
                AssumedState::Present(object) => objects.push(object.get()),
                AssumedState::Absent => {}
                AssumedState::Unknown => return None,
            }
        }
        Some(objects)
    }

    pub(super) fn lookup(&self, name: &str) -> Lookup {
        match &self.failure {
            // Known objects stay valid during a short failure.
            Some(failure) if self.is_unconfirmed(failure) => self.lookup_object(name),
            Some(failure)
                if !self.synced
                    || failure.class != Class::Conflict && (failure.class != Class::Transient || self.confirmed) =>
            {
                Lookup::Failed {
                    reason: failure.class.reason(),
                    message: failure.message.clone(),
                    transient: failure.class.is_transient(),
                }
            }
            _ => self.lookup_object(name),
        }
    }

    fn lookup_object(&self, name: &str) -> Lookup {
        if !self.synced {
            return Lookup::Syncing;
        }
        match self.assumed.get(name) {
            Some(AssumedState::Present(object)) => Lookup::Present(object.get()),
            Some(AssumedState::Absent) => Lookup::Absent,
            Some(AssumedState::Unknown) => Lookup::Syncing,
            None => self.objects.get(name).map_or(Lookup::Absent, |object| Lookup::Present(object.get())),
        }
    }

    pub(super) fn object_bytes(&self, name: &str) -> usize {
        match self.assumed.get(name) {
            Some(AssumedState::Present(object)) => object.parsed_bytes(),
            _ => self.objects.get(name).map_or(0, CachedObject::parsed_bytes),
        }
    }

    /// Marks the objects as outdated until the next list is complete. A connection that hangs reports no failure.
    pub(super) fn record_outage(&mut self) {
        if self.synced && self.failure.is_none() {
            self.failure = Some(ApiFailure::definite(Class::Transient, "the connection was interrupted"));
            self.confirmed = false;
        }
    }

    pub(super) const fn is_listing(&self) -> bool {
        self.listing.is_some()
    }

    pub(super) fn lacks_kind(&self) -> bool {
        self.failure.as_ref().is_some_and(ApiFailure::is_not_found)
    }

    pub(super) const fn is_outdated(&self) -> bool {
        self.is_interrupted() || !self.synced
    }

    pub(super) fn has_outage(&self) -> bool {
        self.stalled || self.failure.as_ref().is_some_and(|failure| failure.class == Class::Transient)
    }

    pub(super) const fn is_interrupted(&self) -> bool {
        self.failure.is_some() || self.stalled
    }

    /// Sets whether the watch waits for a slow response. Returns the runs to wake.
    pub(super) fn set_stalled(&mut self, stalled: bool) -> Vec<RunRef> {
        self.stalled = stalled;
        self.changes.send_modify(|changes| *changes += 1);
        self.waiting_runs_for(|_| true)
    }

    /// Returns whether a list has started. The known objects can then be older than a response of the API server.
    pub(super) fn has_started(&self) -> bool {
        self.synced || self.listing.is_some()
    }

    /// Updates an object with a response of the API server, so that [`lookup`](Self::lookup) never returns an older state. Returns the runs
    /// to wake.
    pub(super) fn assume(&mut self, name: &str, answer: ResponseState<'_>, types: &TypeMeta) -> Vec<RunRef> {
        if !self.has_started() || self.dropped_at.is_some() {
            return Vec::new();
        }
        let parsed = !self.list_leases.is_empty();
        let keep = |object: &DynamicObject| CachedObject::new(object.clone(), types, parsed);
        self.assumed.add(name, answer, self.objects.get(name), self.listing.is_some(), keep);
        self.check_size()
    }

    /// Returns the time since which the watch ignores events or has not confirmed a response. While a list is being read, this is the current time.
    pub(super) fn behind_since(&self) -> Option<Instant> {
        let oldest = self.dropped_at.or_else(|| self.assumed.oldest_unconfirmed())?;
        Some(if self.listing.is_some() { Instant::now() } else { oldest })
    }

    /// Returns a notification for each response that the watch has to confirm.
    pub(super) fn assumption_added(&self) -> Arc<Notify> {
        self.assumed.added.clone()
    }

    /// Returns whether a failure reports a missing permission or kind that the server has not confirmed.
    fn is_unconfirmed(&self, failure: &ApiFailure) -> bool {
        matches!(failure.class, Class::Forbidden | Class::NotFound) && !self.confirmed
    }

    /// Returns whether the service account can't watch the objects because of a missing permission.
    fn is_denied(&self) -> bool {
        let class = self.failure.as_ref().map(|failure| failure.class);
        class == Some(Class::ImpersonationDenied) || class == Some(Class::Forbidden) && self.confirmed
    }

    /// Handles an event. Returns the runs to wake.
    pub(super) fn handle_event(
        &mut self,
        event: Result<Event<DynamicObject>, ApiFailure>,
        types: &TypeMeta,
    ) -> Vec<RunRef> {
        let is_incomplete_list = matches!(event, Ok(Event::Init | Event::InitApply(_)));
        let was_outdated = self.is_outdated();
        let runs = self.apply_event(event, types);
        if !is_incomplete_list {
            self.changes.send_modify(|changes| *changes += 1);
        }
        if was_outdated && !self.is_outdated() { self.waiting_runs_for(|_| true) } else { runs }
    }

    fn apply_event(&mut self, event: Result<Event<DynamicObject>, ApiFailure>, types: &TypeMeta) -> Vec<RunRef> {
        let event = match event {
            Ok(event) => event,
            // Access must stay denied during an outage, because the watch contains objects from responses to other service accounts.
            Err(_) if self.is_denied() => return Vec::new(),
            Err(failure) => {
                let same = self.failure.as_ref().is_some_and(|old| old.class == failure.class);
                let confirmed = self.confirmation.add(failure.class);
                // A failure wakes the runs twice: when it arrives, and when it is confirmed.
                let is_new = !same || confirmed && !self.confirmed;
                self.confirmed = confirmed;
                self.failure = Some(failure);
                return if is_new { self.waiting_runs_for(|_| true) } else { Vec::new() };
            }
        };
        // The start of a list is not a response of the server.
        if !matches!(event, Event::Init) {
            self.confirmation.reset();
        }
        if self.dropped_at.is_some() && !matches!(event, Event::Init) {
            return Vec::new();
        }
        match event {
            Event::Init => {
                (self.listing, self.dropped_at) = (Some(BTreeMap::new()), None);
                self.count_bytes(CachedObject::bytes);
                self.assumed.start_list(!self.synced);
                Vec::new()
            }
            Event::InitApply(object) => {
                let (name, kept) = self.to_cached(object, types);
                self.bytes += kept.bytes();
                self.listing.get_or_insert_default().insert(name, kept);
                self.check_size()
            }
            Event::InitDone => {
                (self.failure, self.synced) = (None, true);
                let new = self.listing.take().unwrap_or_default();
                self.replaced_bytes = 0;
                let old = std::mem::replace(&mut self.objects, new);
                let replaced = self.assumed.finish_list(&self.objects);
                self.waiting_runs_for(|name| {
                    replaced.contains(name) || version_of(&old, name) != version_of(&self.objects, name)
                })
            }
            Event::Apply(object) => {
                self.failure = None;
                self.assumed.handle_event(&object, false);
                let (name, kept) = self.to_cached(object, types);
                self.bytes += kept.bytes();
                let old = self.objects.insert(name.clone(), kept);
                self.bytes = self.bytes.saturating_sub(old.as_ref().map_or(0, CachedObject::bytes));
                let runs = self.check_size();
                if self.dropped_at.is_some() { runs } else { self.waiting_runs(&name) }
            }
            Event::Delete(object) => {
                self.failure = None;
                self.assumed.handle_event(&object, true);
                let name = object.metadata.name.unwrap_or_default();
                let old = self.objects.remove(&name);
                self.bytes = self.bytes.saturating_sub(old.as_ref().map_or(0, CachedObject::bytes));
                self.waiting_runs(&name)
            }
        }
    }

    fn count_bytes(&mut self, size: fn(&CachedObject) -> usize) {
        let known = self.objects.values().map(size).sum();
        (self.bytes, self.replaced_bytes) =
            self.listing.as_ref().map_or((known, 0), |list| (list.values().map(size).sum(), known));
    }

    /// Drops all objects if they take too much memory. In this case, returns the runs to wake.
    fn check_size(&mut self) -> Vec<RunRef> {
        // Both lists are in memory until the new one is complete.
        let bytes = self.bytes + self.replaced_bytes + self.assumed.bytes();
        let Err(error) = self.memory.resize(bytes) else { return Vec::new() };
        (self.dropped_at, self.synced) = (Some(Instant::now()), false);
        self.assumed.added.notify_one();
        self.objects = BTreeMap::new();
        self.assumed.clear();
        self.listing = None;
        (self.bytes, self.replaced_bytes) = (0, 0);
        let _ = self.memory.resize(0);
        self.failure = Some(ApiFailure::definite(Class::OutOfMemory, error.to_string()));
        self.waiting_runs_for(|_| true)
    }

    fn to_cached(&self, object: DynamicObject, types: &TypeMeta) -> (String, CachedObject) {
        let name = object.metadata.name.clone().unwrap_or_default();
        (name, CachedObject::new(object, types, !self.list_leases.is_empty()))
    }

    fn waiting_runs(&self, name: &str) -> Vec<RunRef> {
        unique_runs(self.object_leases.get(name).into_iter().flat_map(HashMap::values))
    }

    fn waiting_runs_for(&self, concerns: impl Fn(&str) -> bool) -> Vec<RunRef> {
        unique_runs(
            self.object_leases.iter().filter(|(name, _)| concerns(name)).flat_map(|(_, leases)| leases.values()),
        )
    }
}

fn version_of<'a>(objects: &'a BTreeMap<String, CachedObject>, name: &str) -> Option<&'a str> {
    objects.get(name)?.version()
}

fn unique_runs<'a>(runs: impl Iterator<Item = &'a RunRef>) -> Vec<RunRef> {
    let mut runs: Vec<RunRef> = runs.cloned().collect();
    runs.sort();
    runs.dedup();
    runs
}

#[cfg(test)]
mod tests {
    use super::{
        super::super::{WakeupKind, confirm::CONFIRMATION},
        *,
    };

    fn run(name: &str) -> RunRef {
        RunRef { kind: WakeupKind::Run, namespace: "n".into(), name: name.into(), uid: format!("uid-{name}") }
    }

    fn object(name: &str, version: &str) -> DynamicObject {
        serde_json::from_value(serde_json::json!({"metadata": {"name": name, "resourceVersion": version, "managedFields": [{"manager": "m"}]}})).unwrap()
    }

    fn types() -> TypeMeta {
        TypeMeta { api_version: "v1".into(), kind: "ConfigMap".into() }
    }

    #[test]
    fn watch_over_memory_limit_fails_until_next_list() {
        let types = types();
        let mut state = synced(&[object("a", "1")]);
        state.memory = CacheMemory::for_namespace("too-large");
        state.bytes = *soak_limits::memory::BUDGET;
        assert_eq!(state.handle_event(Ok(Event::Apply(object("b", "2"))), &types), [run("one")]);
        assert!(
            matches!(state.lookup("a"), Lookup::Failed { reason, transient: false, .. } if reason == "OutOfMemory")
        );
        assert!(state.behind_since().is_some(), "the watch never restarts");
        state.handle_event(Err(ApiFailure::definite(Class::Transient, "timeout")), &types);
        assert!(matches!(state.lookup("a"), Lookup::Failed { .. }), "dropped objects look deleted");
        assert!(state.handle_event(Ok(Event::Apply(object("a", "3"))), &types).is_empty() && state.objects.is_empty());
        for event in [Event::Init, Event::InitApply(object("a", "3")), Event::InitDone] {
            state.handle_event(Ok(event), &types);
        }
        assert!(matches!(state.lookup("a"), Lookup::Present(_)));
    }

    #[tokio::test(start_paused = true)]
    async fn objects_are_unknown_while_watch_keeps_failing() {
        let (types, mut state) = (types(), synced(&[]));
        for is_known in [true, false] {
            state.handle_event(Err(ApiFailure::definite(Class::Transient, "unavailable")), &types);
            assert_eq!(state.objects().is_ok(), is_known);
            assert_eq!(matches!(state.lookup("a"), Lookup::Absent), is_known);
            tokio::time::advance(CONFIRMATION).await;
        }
        for event in [Event::Init, Event::InitDone] {
            state.handle_event(Ok(event), &types);
        }
        assert!(state.objects().is_ok());
    }

    #[test]
    fn deleted_objects_release_their_memory() {
        let (types, mut state) = (types(), synced(&[]));
        let objects = || (0..10_000).map(|number| object(&format!("o{number}"), "1"));
        let allocated = allocation_counter::measure(|| {
            for event in objects().map(Event::Apply).chain(objects().map(Event::Delete)) {
                state.handle_event(Ok(event), &types);
            }
        });
        assert!(allocated.bytes_current < 10_000, "{allocated:?}");
    }

    /// A hostile server never reports the objects that it returns.
    #[test]
    fn unconfirmed_responses_count_towards_memory_limit() {
        let types = types();
        let mut state = synced(&[]);
        state.memory = CacheMemory::for_namespace("unconfirmed");
        state.handle_event(Ok(Event::Init), &types);
        let mut large = object("a", "7");
        large.data = serde_json::json!({"data": {"a": "x".repeat(1 << 20)}});
        let count = *soak_limits::memory::BUDGET >> 20;
        let woken = (0..count)
            .any(|number| !state.assume(&format!("a{number}"), ResponseState::Object(&large), &types).is_empty());
        assert!(woken && state.assumed.bytes() == 0);
        assert!(matches!(state.lookup("a"), Lookup::Failed { transient: false, .. }));
    }

    #[test]
    fn object_change_wakes_only_waiting_runs() {
        let mut state = WatchState::default();
        state.add_lease(Some(run("one")), "a");
        state.add_lease(Some(run("two")), "b");
        assert!(matches!(state.lookup("a"), Lookup::Syncing));
        state.handle_event(Ok(Event::Init), &types());
        state.handle_event(Ok(Event::InitApply(object("a", "1"))), &types());
        assert_eq!(state.handle_event(Ok(Event::InitDone), &types()).len(), 2, "the end of the list wakes both runs");
        assert_eq!(state.handle_event(Ok(Event::Apply(object("b", "2"))), &types()), [run("two")]);
        let Lookup::Present(found) = state.lookup("b") else { unreachable!() };
        assert!(found.metadata.managed_fields.is_none());
        assert_eq!(state.handle_event(Ok(Event::Delete(object("a", "3"))), &types()), [run("one")]);
        assert!(matches!(state.lookup("a"), Lookup::Absent));
    }

    #[test]
    fn object_missing_in_new_list_wakes_waiting_run() {
        let mut state = WatchState::default();
        state.add_lease(Some(run("one")), "a");
        for event in [Event::Init, Event::InitApply(object("a", "1")), Event::InitDone, Event::Init] {
            state.handle_event(Ok(event), &types());
        }
        assert!(matches!(state.lookup("a"), Lookup::Present(_)), "the old list is used until the new one is complete");
        assert_eq!(state.handle_event(Ok(Event::InitDone), &types()), [run("one")]);
    }

    fn with_uid(name: &str, version: &str, uid: &str) -> DynamicObject {
        let mut object = object(name, version);
        object.metadata.uid = Some(uid.into());
        object
    }

    fn synced(objects: &[DynamicObject]) -> WatchState {
        let mut state = WatchState::default();
        state.add_lease(Some(run("one")), "a");
        state.handle_event(Ok(Event::Init), &types());
        for object in objects {
            state.handle_event(Ok(Event::InitApply(object.clone())), &types());
        }
        state.handle_event(Ok(Event::InitDone), &types());
        state
    }

    /// Returns the version that a condition sees: `-` if the object does not exist, `?` if the state is unknown.
    fn observed_version(state: &WatchState) -> String {
        match state.lookup("a") {
            Lookup::Present(object) => object.metadata.resource_version.clone().unwrap(),
            Lookup::Absent => "-".into(),
            _ => "?".into(),
        }
    }

    #[test]
    fn write_hides_older_events_until_watch_catches_up() {
        let mut state = synced(&[object("a", "5")]);
        state.assume("a", ResponseState::Object(&object("a", "10")), &types());
        assert_eq!(observed_version(&state), "10");
        state.handle_event(Ok(Event::Apply(object("a", "9"))), &types());
        assert_eq!((observed_version(&state), state.behind_since().is_some()), ("10".into(), true));
        assert_eq!(state.objects().unwrap().unwrap()[0].metadata.resource_version.as_deref(), Some("10"));
        assert_eq!(state.handle_event(Ok(Event::Apply(object("a", "10"))), &types()), [run("one")]);
        assert!(state.behind_since().is_none());
        state.handle_event(Ok(Event::Apply(object("a", "11"))), &types());
        assert_eq!(observed_version(&state), "11");
        state.assume("a", ResponseState::Object(&object("a", "10")), &types());
        assert_eq!(observed_version(&state), "11", "the response arrived after the events");
        state.handle_event(Ok(Event::Delete(object("a", "12"))), &types());
        state.assume("a", ResponseState::Object(&object("a", "11")), &types());
        assert_eq!(observed_version(&state), "-", "a response does not restore a deleted object");
    }

    #[test]
    fn write_to_subresource_leaves_state_unknown_until_its_event() {
        let mut state = synced(&[object("a", "5")]);
        state.assume("a", ResponseState::Version("10"), &types());
        assert_eq!((observed_version(&state), state.objects()), ("?".into(), Ok(None)));
        state.handle_event(Ok(Event::Apply(object("a", "12"))), &types());
        assert_eq!(observed_version(&state), "12");
        state.assume("a", ResponseState::Version("12"), &types());
        assert_eq!(observed_version(&state), "12", "scaling to the same number changes nothing");
    }

    #[test]
    fn deleted_object_is_never_seen_again() {
        let mut state = synced(&[with_uid("a", "5", "old")]);
        state.assume("a", ResponseState::Deleted("old"), &types());
        state.handle_event(Ok(Event::Apply(with_uid("a", "6", "old"))), &types());
        assert_eq!(observed_version(&state), "?", "this event is from before the deletion");
        // The same name is created again before the watch reports the deletion.
        state.assume("a", ResponseState::Object(&with_uid("a", "10", "new")), &types());
        assert_eq!(observed_version(&state), "10");
        state.handle_event(Ok(Event::Delete(with_uid("a", "7", "old"))), &types());
        assert_eq!(observed_version(&state), "10");
        state.assume("a", ResponseState::Deleted("new"), &types());
        assert_eq!(observed_version(&state), "?");
        state.handle_event(Ok(Event::Apply(with_uid("a", "10", "new"))), &types());
        assert_eq!(observed_version(&state), "?");
        state.handle_event(Ok(Event::Delete(with_uid("a", "11", "new"))), &types());
        assert_eq!(observed_version(&state), "-");
        state.assume("a", ResponseState::Deleted("new"), &types());
        assert_eq!(observed_version(&state), "-", "the event arrived before the response");
    }

    #[test]
    fn finalizer_keeps_deleted_object_visible() {
        let mut state = synced(&[with_uid("a", "5", "old")]);
        state.assume("a", ResponseState::Deleted("old"), &types());
        let mut held = with_uid("a", "6", "old");
        held.metadata.deletion_timestamp =
            Some(serde_json::from_value(serde_json::json!("2026-01-01T00:00:00Z")).unwrap());
        state.handle_event(Ok(Event::Apply(held)), &types());
        assert_eq!(observed_version(&state), "6");
    }

    #[test]
    fn list_replaces_only_answers_from_before_it_began() {
        let mut state = synced(&[object("a", "5")]);
        state.assume("a", ResponseState::Object(&object("a", "10")), &types());
        std::thread::sleep(std::time::Duration::from_millis(2));
        state.handle_event(Ok(Event::Init), &types());
        assert_eq!(state.handle_event(Ok(Event::InitDone), &types()), [run("one")]);
        assert_eq!(observed_version(&state), "-", "another client deleted it, and the event was lost");
        state.handle_event(Ok(Event::Init), &types());
        state.assume("a", ResponseState::Object(&object("a", "20")), &types());
        state.handle_event(Ok(Event::InitDone), &types());
        assert_eq!(observed_version(&state), "20", "the list can be older than the write");
    }

    #[test]
    fn write_after_restore_of_etcd_hides_older_events() {
        let mut state = synced(&[object("a", "1000")]);
        for event in [Event::Init, Event::InitApply(object("a", "500")), Event::InitDone] {
            state.handle_event(Ok(event), &types());
        }
        state.assume("a", ResponseState::Object(&object("a", "502")), &types());
        state.handle_event(Ok(Event::Apply(object("a", "501"))), &types());
        assert_eq!(observed_version(&state), "502");
    }

    #[test]
    fn absence_hides_older_events() {
        let mut state = synced(&[object("a", "5")]);
        state.assume("a", ResponseState::Absent("10"), &types());
        state.handle_event(Ok(Event::Apply(object("a", "8"))), &types());
        assert_eq!((observed_version(&state), state.behind_since()), ("-".into(), None));
        state.handle_event(Ok(Event::Apply(object("a", "11"))), &types());
        assert_eq!(observed_version(&state), "11");
    }

    #[test]
    fn versions_without_order_are_compared_for_equality() {
        let mut state = synced(&[object("a", "x")]);
        state.assume("a", ResponseState::Object(&object("a", "x")), &types());
        assert!(state.behind_since().is_none());
        state.assume("a", ResponseState::Object(&object("a", "z")), &types());
        state.handle_event(Ok(Event::Apply(object("a", "y"))), &types());
        assert_eq!(observed_version(&state), "z");
        state.handle_event(Ok(Event::Apply(object("a", "z"))), &types());
        state.handle_event(Ok(Event::Apply(object("a", "b"))), &types());
        assert_eq!(observed_version(&state), "b");
    }

    #[tokio::test(start_paused = true)]
    async fn denial_counts_once_watch_is_denied_again() {
        let mut state = WatchState::default();
        state.add_lease(Some(run("one")), "a");
        state.handle_event(Ok(Event::Init), &types());
        state.handle_event(Ok(Event::InitDone), &types());
        state.handle_event(
            Err(ApiFailure { class: Class::Transient, message: "reset".into(), ambiguous: true }),
            &types(),
        );
        assert!(matches!(state.lookup("a"), Lookup::Absent));
        let runs = state.handle_event(Err(ApiFailure::definite(Class::Forbidden, "denied")), &types());
        assert_eq!(runs, [run("one")]);
        tokio::time::advance(CONFIRMATION * 2).await;
        assert!(matches!(state.lookup("a"), Lookup::Absent), "one denial is not confirmed");
        let runs = state.handle_event(Err(ApiFailure::definite(Class::Forbidden, "denied")), &types());
        assert_eq!(runs, [run("one")]);
        assert!(matches!(state.lookup("a"), Lookup::Failed { transient: false, .. }));
        let runs = state.handle_event(Err(ApiFailure::definite(Class::Forbidden, "denied")), &types());
        assert!(runs.is_empty(), "the runs are woken once");
        state.assume("a", ResponseState::Object(&object("a", "9")), &types());
        state.handle_event(Err(ApiFailure::definite(Class::Transient, "timeout")), &types());
        assert!(matches!(state.lookup("a"), Lookup::Failed { .. }), "an outage shows the object of another account");
    }

    #[tokio::test(start_paused = true)]
    async fn new_lease_asks_server_again_after_denial() {
        use futures::FutureExt;
        let deny = async |state: &mut WatchState| {
            for _ in 0..2 {
                state.handle_event(Err(ApiFailure::definite(Class::Forbidden, "denied")), &types());
                tokio::time::advance(CONFIRMATION * 2).await;
            }
            assert!(matches!(state.lookup("a"), Lookup::Failed { transient: false, .. }));
        };
        let mut state = synced(&[object("a", "1")]);
        deny(&mut state).await;
        let requests = state.list_requested.clone();
        let request = requests.notified();
        state.add_lease(Some(run("two")), "a");
        assert!(request.now_or_never().is_some());
        assert_eq!(observed_version(&state), "?", "the object is hidden until the server has answered");
        assert!(matches!(state.lookup("a"), Lookup::Syncing));
        deny(&mut state).await;
        state.add_lease(Some(run("three")), "a");
        for event in [Event::Init, Event::InitApply(object("a", "2")), Event::InitDone] {
            state.handle_event(Ok(event), &types());
        }
        assert_eq!(observed_version(&state), "2");
    }

    #[tokio::test(start_paused = true)]
    async fn first_list_ends_earlier_denial() {
        let mut state = WatchState::default();
        for _ in 0..2 {
            state.handle_event(Err(ApiFailure::definite(Class::Forbidden, "denied")), &types());
            tokio::time::advance(CONFIRMATION * 2).await;
        }
        assert!(matches!(state.lookup("a"), Lookup::Failed { .. }));
        state.handle_event(Ok(Event::Init), &types());
        state.handle_event(Ok(Event::InitDone), &types());
        assert!(matches!(state.lookup("a"), Lookup::Absent));
    }

    #[test]
    fn objects_stay_counted_if_list_starts_twice() {
        let mut state = synced(&[object("a", "1")]);
        let bytes = state.bytes;
        for _ in 0..2 {
            state.handle_event(Ok(Event::Init), &types());
            assert_eq!((state.replaced_bytes, state.bytes()), (bytes, bytes));
        }
    }

    #[test]
    fn monitor_does_not_parse_objects_that_exceed_memory() {
        let mut state = WatchState::new(CacheMemory::for_namespace("parsed"));
        // Parsing this text would panic.
        let text = "{".repeat(1 << 20).into();
        state.objects.insert("a".into(), CachedObject::Json { text, version: None });
        state.add_lease(None, "");
        assert!(state.objects().is_err());
    }

    #[test]
    fn watch_catches_up_with_first_list_after_outage() {
        let (types, mut state) = (types(), synced(&[object("a", "1")]));
        state.record_outage();
        for event in [Event::Init, Event::InitApply(object("a", "1"))] {
            state.handle_event(Ok(event), &types);
            assert!(state.is_outdated() && state.objects().is_ok());
        }
        assert_eq!(state.handle_event(Ok(Event::InitDone), &types), [run("one")]);
        assert!(!state.is_outdated());
    }

    #[test]
    fn restart_does_not_interrupt_list() {
        use futures::FutureExt;
        let (restart, state) = (Notify::new(), std::sync::Mutex::new(synced(&[])));
        let mut wait = std::pin::pin!(super::super::wait_for_restart(&restart, &state));
        assert!(wait.as_mut().now_or_never().is_none());
        for (event, restarts) in [(Event::Init, false), (Event::InitDone, true)] {
            state.lock().unwrap().handle_event(Ok(event), &types());
            restart.notify_waiters();
            assert_eq!(wait.as_mut().now_or_never().is_some(), restarts);
        }
    }

    #[test]
    fn denied_watch_is_outdated_until_next_event() {
        let mut state = synced(&[object("a", "1")]);
        state.handle_event(Err(ApiFailure::definite(Class::Forbidden, "denied")), &types());
        assert!(state.is_outdated());
        assert_eq!(state.handle_event(Ok(Event::Apply(object("b", "2"))), &types()), [run("one")]);
        assert!(!state.is_outdated());
    }
}
