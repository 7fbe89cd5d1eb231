//! States of objects that the API server returned to the operator before a watch reported them (S13).
//!
//! A watch can report a write seconds later, and conditions must not be evaluated on the state before the write. kube-scheduler has a
//! similar assume cache.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use kube::api::DynamicObject;
use tokio::{sync::Notify, time::Instant};

use super::cached_object::CachedObject;

/// State of an object according to a response of the API server.
#[derive(Clone, Copy, Debug)]
pub enum ResponseState<'a> {
    /// The object existed in this state.
    Object(&'a DynamicObject),
    /// The object had this resourceVersion. Its content is unknown, as after a write to the subresource `scale`.
    Version(&'a str),
    /// The object did not exist when the list had this resourceVersion.
    Absent(&'a str),
    /// The deletion of the object with this UID was accepted. A finalizer or a grace period can still keep it.
    Deleted(&'a str),
}

/// State that replaces the one that the watch reported.
pub(super) enum AssumedState {
    /// The object exists in this state.
    Present(CachedObject),
    /// The object does not exist.
    Absent,
    /// The operator must wait for the watch.
    Unknown,
}

/// Memory of an entry without its strings and its object, in bytes.
const ENTRY_BYTES: usize = 256;

struct Entry {
    since: Instant,
    state: AssumedState,
    expected: ExpectedEvent,
}

/// Event that shows that the watch has caught up.
enum ExpectedEvent {
    /// Event of the object with this resourceVersion or a later one.
    Version(String),
    /// Event that shows that the object with this UID is deleted or being deleted.
    Deletion(String),
}

/// Objects whose latest state has not been reported by the watch, by name.
#[derive(Default)]
pub(super) struct Assumptions {
    entries: BTreeMap<String, Entry>,
    /// Highest resourceVersion that the watch has reported. Events are ordered, so the watch has also reported all earlier versions.
    last_reported: u64,
    list_started_at: Option<Instant>,
    /// Notified of each new entry.
    pub(super) added: Arc<Notify>,
}

impl Assumptions {
    pub(super) fn get(&self, name: &str) -> Option<&AssumedState> {
        self.entries.get(name).map(|entry| &entry.state)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &AssumedState)> {
        self.entries.iter().map(|(name, entry)| (name.as_str(), &entry.state))
    }

    /// Returns the memory of the responses in bytes.
    pub(super) fn bytes(&self) -> usize {
        let bytes = |(name, entry): (&String, &Entry)| {
            let object = if let AssumedState::Present(object) = &entry.state { object.bytes() } else { 0 };
            let (ExpectedEvent::Version(expected) | ExpectedEvent::Deletion(expected)) = &entry.expected;
            ENTRY_BYTES + name.len() + expected.len() + object
        };
        self.entries.iter().map(bytes).sum()
    }

    pub(super) fn clear(&mut self) {
        self.entries.clear();
    }

    /// Returns the time of the oldest response that the watch has not confirmed.
    pub(super) fn oldest_unconfirmed(&self) -> Option<Instant> {
        // The watch reports no event for an object that it does not know.
        let waiting = self.entries.values().filter(|entry| !matches!(entry.state, AssumedState::Absent));
        waiting.map(|entry| entry.since).min()
    }

    /// Adds a response unless the watch has already reported it. `known` is the object that the watch has reported. `listing` is true
    /// while the watch reads a list, which can be older than the response.
    pub(super) fn add(
        &mut self,
        name: &str,
        answer: ResponseState<'_>,
        known: Option<&CachedObject>,
        listing: bool,
        keep: impl FnOnce(&DynamicObject) -> CachedObject,
    ) {
        let (version, state) = match answer {
            ResponseState::Object(object) => {
                let version = object.metadata.resource_version.as_deref().unwrap_or_default();
                if !self.is_newer(name, version, known) || self.is_before_deletion(name, object) {
                    return;
                }
                (version, AssumedState::Present(keep(object)))
            }
            ResponseState::Version(version) if self.is_newer(name, version, known) => (version, AssumedState::Unknown),
            ResponseState::Absent(version)
                if parse_version(version).is_some() && self.is_newer(name, version, known) =>
            {
                (version, AssumedState::Absent)
            }
            ResponseState::Version(_) | ResponseState::Absent(_) => return,
            ResponseState::Deleted(uid) => {
                // The operator reads an object before it deletes it. If neither that response nor the watch contains the object, the watch
                // has already reported the deletion.
                let is_behind = match self.get(name) {
                    Some(AssumedState::Present(object)) => is_present(object, uid),
                    Some(_) => true,
                    None => known.is_some_and(|known| is_present(known, uid)),
                };
                if listing || is_behind {
                    self.insert(name, AssumedState::Unknown, ExpectedEvent::Deletion(uid.to_owned()));
                }
                return;
            }
        };
        let until = ExpectedEvent::Version(version.to_owned());
        self.insert(name, state, until);
    }

    fn insert(&mut self, name: &str, state: AssumedState, until: ExpectedEvent) {
        self.entries.insert(name.to_owned(), Entry { since: Instant::now(), state, expected: until });
        self.added.notify_one();
    }

    /// Returns whether a response is older than the deletion of the object.
    fn is_before_deletion(&self, name: &str, object: &DynamicObject) -> bool {
        let until = self.entries.get(name).map(|entry| &entry.expected);
        object.metadata.deletion_timestamp.is_none()
            && matches!(until, Some(ExpectedEvent::Deletion(uid)) if object.metadata.uid.as_ref() == Some(uid))
    }

    /// Returns whether a version is newer than those that the watch and earlier responses have reported.
    fn is_newer(&self, name: &str, version: &str, known: Option<&CachedObject>) -> bool {
        if version.is_empty() || known.is_some_and(|known| known.version() == Some(version)) {
            return false;
        }
        let Some(new) = parse_version(version) else { return true };
        let earlier = match self.entries.get(name).map(|entry| &entry.expected) {
            Some(ExpectedEvent::Version(earlier)) => parse_version(earlier),
            _ => None,
        };
        new > self.last_reported && earlier.is_none_or(|earlier| new > earlier)
    }

    /// Handles an event of the watch.
    pub(super) fn handle_event(&mut self, object: &DynamicObject, deleted: bool) {
        let version = object.metadata.resource_version.as_deref().unwrap_or_default();
        self.last_reported = self.last_reported.max(parse_version(version).unwrap_or(0));
        let name = object.metadata.name.as_deref().unwrap_or_default();
        let caught_up = self.entries.get(name).is_some_and(|entry| match &entry.expected {
            ExpectedEvent::Version(expected) => is_same_or_later(version, expected),
            ExpectedEvent::Deletion(uid) => {
                object.metadata.uid.as_ref() == Some(uid) && (deleted || object.metadata.deletion_timestamp.is_some())
            }
        });
        if caught_up {
            self.entries.remove(name);
        }
    }

    /// Handles the start of a list. The list will include all responses so far.
    pub(super) fn start_list(&mut self, is_first: bool) {
        self.list_started_at = Some(Instant::now());
        if is_first {
            self.entries.clear();
        }
    }

    /// Handles the end of a list. Returns the names of the objects whose assumed state the list has replaced.
    pub(super) fn finish_list(&mut self, objects: &BTreeMap<String, CachedObject>) -> HashSet<String> {
        let newest = objects.values().filter_map(|object| parse_version(object.version()?)).max();
        // The new version can be lower than the old one, after etcd was restored from a backup.
        self.last_reported = newest.unwrap_or(0);
        let (reported, listed_at) = (self.last_reported, self.list_started_at);
        let is_old = |name: &str, entry: &Entry| {
            let known = objects.get(name);
            listed_at.is_none_or(|listed_at| entry.since < listed_at)
                || match &entry.expected {
                    ExpectedEvent::Version(expected) => {
                        parse_version(expected).is_some_and(|expected| expected <= reported)
                            || known.is_some_and(|known| known.version() == Some(expected))
                    }
                    ExpectedEvent::Deletion(uid) => known.is_none_or(|known| !is_present(known, uid)),
                }
        };
        let replaced: HashSet<String> =
            self.entries.iter().filter(|(name, entry)| is_old(name, entry)).map(|(name, _)| name.clone()).collect();
        self.entries.retain(|name, _| !replaced.contains(name));
        replaced
    }
}

/// Returns whether an object has this UID and is not being deleted.
fn is_present(known: &CachedObject, uid: &str) -> bool {
    let object = known.get();
    object.metadata.uid.as_deref() == Some(uid) && object.metadata.deletion_timestamp.is_none()
}

/// Returns whether a resourceVersion is the expected one or a later one. Versions that are not numbers can't be ordered.
fn is_same_or_later(version: &str, expected: &str) -> bool {
    match (parse_version(version), parse_version(expected)) {
        (Some(version), Some(expected)) => version >= expected,
        _ => version == expected,
    }
}

/// Parses a resourceVersion. The versions of a resource increase (KEP-5504), but aggregated APIs can return other strings.
fn parse_version(version: &str) -> Option<u64> {
    version.parse().ok()
}
