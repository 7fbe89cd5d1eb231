//! Observations that are kept between the reconciles of each object, until it is deleted.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use kube::{
    Resource,
    runtime::{reflector::Store, watcher::Event},
};
use parking_lot::Mutex;

/// Minimum time for which the tasks of a deleted object can continue.
const TASK_GRACE_PERIOD: Duration = Duration::from_secs(30);

/// Caches of all objects of a kind, by UID.
#[derive(Debug)]
pub(in crate::controller) struct Caches<C>(pub(in crate::controller) Mutex<HashMap<String, Arc<C>>>);

impl<C> Default for Caches<C> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<C: Default> Caches<C> {
    /// Returns the cache of an object. Creates it if it does not exist.
    pub(in crate::controller) fn get(&self, uid: &str) -> Arc<C> {
        let mut caches = self.0.lock();
        if let Some(cache) = caches.get(uid) {
            return cache.clone();
        }
        caches.entry(uid.to_owned()).or_default().clone()
    }

    pub(super) fn find(&self, uid: &str) -> Option<Arc<C>> {
        self.0.lock().get(uid).cloned()
    }

    pub(in crate::controller) fn remove(&self, uid: &str) {
        self.0.lock().remove(uid);
    }

    /// Waits until a cache was removed, and then long enough for the last requests of its object, such as a notification.
    pub(in crate::controller) async fn wait_until_removed(&self, uid: &str, cache: &Arc<C>) {
        while self.0.lock().get(uid).is_some_and(|known| Arc::ptr_eq(known, cache)) {
            tokio::time::sleep(TASK_GRACE_PERIOD).await;
        }
        tokio::time::sleep(TASK_GRACE_PERIOD).await;
    }
}

/// Removes the caches of deleted objects. All controllers wait for this function, so its duration must not depend on the
/// number of objects, except after a restart of the watch.
pub(super) fn remove_deleted<K: Resource<DynamicType = ()> + Clone + 'static, C: Default>(
    caches: &Caches<C>,
    event: &Event<K>,
    store: &Store<K>,
) {
    match event {
        Event::Delete(deleted) => caches.remove(deleted.meta().uid.as_deref().unwrap_or_default()),
        Event::InitDone => {
            let objects = store.state();
            let uids: HashSet<_> = objects.iter().filter_map(|object| object.meta().uid.as_deref()).collect();
            caches.0.lock().retain(|uid, _| uids.contains(uid.as_str()));
        }
        Event::Init | Event::InitApply(_) | Event::Apply(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn tasks_end_after_their_cache_is_removed() {
        let caches = Caches::<()>::default();
        let cache = caches.get("u");
        let ends = || timeout(3 * TASK_GRACE_PERIOD, caches.wait_until_removed("u", &cache));
        assert!(ends().await.is_err());
        caches.remove("u");
        // Another task can create a cache with the same UID.
        caches.get("u");
        assert!(ends().await.is_ok());
    }
}
