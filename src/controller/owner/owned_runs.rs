//! Runs of all schedules or all searches, from the watch of runs.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use kube::{
    Resource,
    runtime::{reflector::ObjectRef, watcher::Event},
};
use parking_lot::Mutex;

use crate::controller::{
    driver::wakeups::Wakeups,
    watched::{Cached, Watched, run::CachedRun},
};
use soak_engine::schedule::RunObservation;

/// Run with its owner.
struct OwnedRun<K: Watched> {
    owner: ObjectRef<Cached<K>>,
    owner_uid: String,
    resource_version: String,
    observation: RunObservation,
}

/// Runs by UID.
type RunsByUid<K> = HashMap<String, OwnedRun<K>>;

struct Inner<K: Watched> {
    runs: RunsByUid<K>,
    /// Runs of an incomplete list.
    listed: RunsByUid<K>,
    complete: bool,
}

/// Runs that objects of one kind own. An owner is reconciled when an observation of one of its runs has changed. Clones share
/// the state.
#[derive(Clone)]
pub struct OwnedRuns<K: Watched> {
    inner: Arc<Mutex<Inner<K>>>,
    wakeups: Wakeups<Cached<K>>,
}

impl<K: Watched> Default for OwnedRuns<K> {
    fn default() -> Self {
        let inner = Inner { runs: HashMap::new(), listed: HashMap::new(), complete: false };
        Self { inner: Arc::new(Mutex::new(inner)), wakeups: Wakeups::default() }
    }
}

impl<K: Watched> OwnedRuns<K> {
    /// Returns the queue of owners to reconcile.
    pub fn wakeups(&self) -> Wakeups<Cached<K>> {
        self.wakeups.clone()
    }

    /// Returns whether the watch has returned all runs.
    pub fn is_complete(&self) -> bool {
        self.inner.lock().complete
    }

    /// Returns the runs of an owner with their resource versions. Runs in other namespaces can name that owner, but it
    /// doesn't own them.
    pub fn get(&self, namespace: &str, owner_uid: &str) -> Vec<(RunObservation, String)> {
        let inner = self.inner.lock();
        let is_owned =
            |run: &&OwnedRun<K>| run.owner_uid == owner_uid && run.owner.namespace.as_deref() == Some(namespace);
        let runs = inner.runs.values().filter(is_owned);
        runs.map(|run| (run.observation.clone(), run.resource_version.clone())).collect()
    }

    /// Updates the runs after an event of the watch.
    pub fn handle_event(&self, event: &Event<CachedRun>) {
        let mut inner = self.inner.lock();
        let Inner { runs, listed, complete } = &mut *inner;
        match event {
            Event::Init => listed.clear(),
            Event::InitApply(run) => {
                let run = owned_run(run);
                listed.extend(run.map(|run| (run.observation.uid.clone(), run)));
            }
            Event::InitDone => {
                let before = std::mem::replace(runs, std::mem::take(listed));
                *complete = true;
                let uids: HashSet<&String> = before.keys().chain(runs.keys()).collect();
                for uid in uids {
                    self.wake_owners(before.get(uid), runs.get(uid));
                }
            }
            Event::Apply(run) => {
                let uid = run.meta().uid.clone().unwrap_or_default();
                let now = owned_run(run);
                let before = runs.remove(&uid);
                self.wake_owners(before.as_ref(), now.as_ref());
                runs.extend(now.map(|run| (uid, run)));
            }
            Event::Delete(run) => {
                let before = run.meta().uid.as_ref().and_then(|uid| runs.remove(uid));
                self.wake_owners(before.as_ref(), None);
            }
        }
    }

    fn wake_owners(&self, before: Option<&OwnedRun<K>>, now: Option<&OwnedRun<K>>) {
        if before.map(|run| &run.observation) == now.map(|run| &run.observation) {
            return;
        }
        let before = before.filter(|before| now.is_none_or(|now| now.owner != before.owner));
        for run in [before, now].into_iter().flatten() {
            self.wakeups.add(run.owner.clone());
        }
    }
}

fn owned_run<K: Watched>(run: &CachedRun) -> Option<OwnedRun<K>> {
    let (name, uid) = run.owner::<K>()?;
    let metadata = run.meta();
    Some(OwnedRun {
        owner: ObjectRef::new(name).within(metadata.namespace.as_deref().unwrap_or_default()),
        owner_uid: uid.to_owned(),
        resource_version: metadata.resource_version.clone().unwrap_or_default(),
        observation: run.observation()?,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn run(uid: &str, schedule: Option<&str>, phase: &str, version: &str) -> CachedRun {
        let owner = schedule.map(|uid| json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "name": uid, "uid": uid, "controller": true}));
        serde_json::from_value(json!({
            "metadata": {"name": uid, "namespace": "n", "uid": uid, "resourceVersion": version, "ownerReferences": Vec::from_iter(owner)},
            "status": {"phase": phase},
        }))
        .unwrap()
    }

    #[test]
    fn schedule_is_woken_only_by_relevant_run_changes() {
        let owned = OwnedRuns::<soak_api::SoakSchedule>::default();
        let woken = || owned.wakeups().take().into_iter().map(|it| it.name).collect::<Vec<_>>();
        owned.handle_event(&Event::Init);
        owned.handle_event(&Event::InitApply(run("a", Some("s"), "Running", "1")));
        owned.handle_event(&Event::InitApply(run("b", None, "Running", "1")));
        assert!(woken().is_empty() && !owned.is_complete());
        owned.handle_event(&Event::InitDone);
        assert!(owned.is_complete());
        assert_eq!(woken(), ["s"]);
        owned.handle_event(&Event::Apply(run("a", Some("s"), "Running", "2")));
        owned.handle_event(&Event::Apply(run("b", None, "Succeeded", "2")));
        assert!(woken().is_empty(), "the schedule doesn't need the progress of a run");
        assert_eq!(owned.get("n", "s")[0].1, "2", "the resource version is up to date");
        assert!(owned.get("other", "s").is_empty(), "a run can't block a schedule in another namespace");
        owned.handle_event(&Event::Apply(run("a", Some("s"), "Succeeded", "3")));
        assert_eq!(woken(), ["s"]);
        owned.handle_event(&Event::Delete(run("a", Some("s"), "Succeeded", "4")));
        assert_eq!((woken(), owned.get("n", "s").len()), (vec!["s".to_owned()], 0));
        owned.handle_event(&Event::Apply(run("c", Some("s"), "Running", "5")));
        owned.handle_event(&Event::Apply(run("c", None, "Running", "6")));
        assert_eq!((woken().len(), owned.get("n", "s").len()), (1, 0), "a released run is no longer owned");
        owned.handle_event(&Event::Apply(run("d", Some("s"), "Running", "7")));
        owned.handle_event(&Event::Init);
        owned.handle_event(&Event::InitDone);
        assert_eq!(
            (woken().len(), owned.get("n", "s").len()),
            (1, 0),
            "a run that was deleted during an outage of the watch is no longer owned"
        );
    }

    #[test]
    fn owner_sees_fault_that_any_attempt_left_behind() {
        use soak_api::checkpoint::{RunPhase, RunState};
        let failed = RunState { phase: RunPhase::Failed, attempt: 2, ..RunState::default() };
        for (status, expected) in [
            (RunState { unreverted_injections: vec!["patch".into()], ..failed.clone() }, true),
            (RunState { has_earlier_fault: true, ..failed.clone() }, true),
            (failed, false),
        ] {
            let owner = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "name": "s", "uid": "s", "controller": true});
            let run = json!({"metadata": {"name": "a", "ownerReferences": [owner]}, "status": status});
            let run: CachedRun = serde_json::from_value(run).unwrap();
            assert_eq!(run.observation().unwrap().has_left_fault, expected);
        }
    }
}
