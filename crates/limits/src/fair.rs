//! Limits that namespaces share, so that one tenant can't use them up.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use tokio::{sync::Notify, task::JoinHandle};

use crate::memory;

tokio::task_local! {
    /// Namespace of the object that the current task handles. Unset for tasks of the operator itself.
    pub static NAMESPACE: String;
}

/// Returns whether a namespace that holds `held` permits can take one of the `free` permits.
///
/// The first namespace gets at most half of the permits (rounded up), and each further namespace at most half of the rest.
pub const fn may_take(held: usize, free: usize) -> bool {
    held < free
}

/// Returns the name under which the active injections of a namespace share limits. They count as another namespace, so that
/// no other work of their tenant delays a revert.
pub fn namespace_for_reverts(namespace: &str) -> String {
    format!("{namespace}/reverts")
}

/// Returns whether the current task reconciles an active injection.
pub fn is_reverting() -> bool {
    // Names of namespaces don't contain slashes.
    NAMESPACE.try_with(|namespace| namespace.contains('/')).unwrap_or_default()
}

/// Returns the namespace in Kubernetes for which the current task works.
pub fn current_tenant() -> Option<String> {
    NAMESPACE.try_with(|name| name.split('/').next().unwrap_or_default().to_owned()).ok().filter(|it| !it.is_empty())
}

/// Executes work for a namespace, such as a reconcile. The work keeps its reserved memory until it ends.
pub fn run_for_namespace<T>(namespace: String, work: impl Future<Output = T>) -> impl Future<Output = T> {
    // Boxed, because otherwise each surrounding future would contain another copy of the future.
    NAMESPACE.scope(namespace, memory::scope(Box::pin(work)))
}

/// Starts a background task for the namespace of the current task.
pub fn spawn<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    match NAMESPACE.try_with(Clone::clone) {
        Ok(namespace) => tokio::spawn(NAMESPACE.scope(namespace, work)),
        Err(_) => tokio::spawn(work),
    }
}

/// Limit whose permits a namespace gets at once or not at all.
pub struct Quota(FairSemaphore);

impl Quota {
    /// Creates a quota with this number of permits for all namespaces together.
    pub fn new(permits: usize) -> Self {
        Self(FairSemaphore::new(permits))
    }

    /// Returns the number of permits for all namespaces together.
    pub fn capacity(&self) -> usize {
        self.0.capacity()
    }

    /// Returns a permit, or `None` if the namespace has used up its share.
    pub fn try_acquire(&self, namespace: &str) -> Option<FairPermit> {
        self.0.try_acquire(namespace)
    }
}

/// Semaphore that shares its permits between namespaces by the rule of [`may_take`]. Clones share the permits.
///
/// Wait for it only before work starts, as for the turn of a reconcile. Within work, use a [`Pool`](crate::pool::Pool).
#[derive(Clone)]
pub struct FairSemaphore(Arc<Inner>);

struct Inner {
    capacity: usize,
    state: Mutex<State>,
    released: Notify,
}

struct State {
    free: usize,
    /// Number of permits by namespace. Namespaces without permits have no entry.
    held: HashMap<String, usize>,
    /// Only the first request of each namespace competes for a permit. The others wait in its queue.
    queues: HashMap<String, Weak<tokio::sync::Mutex<()>>>,
}

/// Permits of a [`FairSemaphore`] for one namespace. Dropping them releases them.
pub struct FairPermit {
    semaphore: FairSemaphore,
    namespace: String,
    count: usize,
}

impl FairSemaphore {
    /// Creates a semaphore with this number of permits for all namespaces together.
    pub fn new(permits: usize) -> Self {
        let state = State { free: permits, held: HashMap::new(), queues: HashMap::new() };
        Self(Arc::new(Inner { capacity: permits, state: Mutex::new(state), released: Notify::new() }))
    }

    /// Returns the number of permits for all namespaces together.
    pub fn capacity(&self) -> usize {
        self.0.capacity
    }

    /// Returns a permit, or `None` if the namespace has used up its share.
    pub fn try_acquire(&self, namespace: &str) -> Option<FairPermit> {
        self.try_acquire_many(namespace, 1)
    }

    /// Returns `count` permits, or `None` if they exceed the share of the namespace.
    pub fn try_acquire_many(&self, namespace: &str, count: usize) -> Option<FairPermit> {
        let mut permit = self.empty_permit(namespace);
        permit.resize(count).then_some(permit)
    }

    /// Returns a [`FairPermit`] without permits. [`FairPermit::resize`] can add permits.
    pub fn empty_permit(&self, namespace: &str) -> FairPermit {
        FairPermit { semaphore: self.clone(), namespace: namespace.to_owned(), count: 0 }
    }

    /// Waits for a permit. Requests of one namespace are served in order.
    pub async fn acquire(&self, namespace: &str) -> FairPermit {
        self.acquire_many(namespace, 1).await
    }

    /// Waits for `count` permits. Requests of one namespace are served in order.
    pub async fn acquire_many(&self, namespace: &str, count: usize) -> FairPermit {
        let queue = self.queue(namespace);
        let _first = queue.lock().await;
        loop {
            // Created before the attempt, so that no release in between is missed.
            let released = self.0.released.notified();
            if let Some(permit) = self.try_acquire_many(namespace, count) {
                return permit;
            }
            released.await;
        }
    }

    fn queue(&self, namespace: &str) -> Arc<tokio::sync::Mutex<()>> {
        let queues = &mut self.0.state.lock().queues;
        if let Some(queue) = queues.get(namespace).and_then(Weak::upgrade) {
            return queue;
        }
        queues.retain(|_, queue| queue.strong_count() > 0);
        let queue = Arc::default();
        queues.insert(namespace.to_owned(), Arc::downgrade(&queue));
        queue
    }
}

impl FairPermit {
    /// Returns the number of permits.
    pub const fn count(&self) -> usize {
        self.count
    }

    /// Returns the namespace that holds the permits.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub(crate) fn belongs_to(&self, semaphore: &FairSemaphore) -> bool {
        Arc::ptr_eq(&self.semaphore.0, &semaphore.0)
    }

    /// Changes the number of permits. Returns false and changes nothing if more permits exceed the share of the namespace.
    pub fn resize(&mut self, count: usize) -> bool {
        let Inner { state, released, .. } = &*self.semaphore.0;
        let mut state = state.lock();
        let held = state.held.get(&self.namespace).copied().unwrap_or_default();
        let fewer = count <= self.count;
        if !fewer {
            // The rule holds for each permit if it holds for the last one.
            let before_last = count - self.count - 1;
            let free = state.free.saturating_sub(before_last);
            if !may_take(held.saturating_add(before_last), free) {
                return false;
            }
        }
        state.free = state.free + self.count - count;
        match held + count - self.count {
            0 => drop(state.held.remove(&self.namespace)),
            held => drop(state.held.insert(self.namespace.clone(), held)),
        }
        drop(state);
        if fewer && count < self.count {
            released.notify_waiters();
        }
        self.count = count;
        true
    }
}

impl Drop for FairPermit {
    fn drop(&mut self) {
        self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn share_also_limits_multiple_permits() {
        let semaphore = FairSemaphore::new(16);
        assert!(semaphore.try_acquire_many("a", 9).is_none());
        let mut half = semaphore.try_acquire_many("a", 8).unwrap();
        assert!(semaphore.try_acquire("a").is_none() && semaphore.try_acquire_many("b", 5).is_none());
        let quarter = semaphore.try_acquire_many("b", 4).unwrap();
        assert!(half.resize(2));
        assert!(!half.resize(usize::MAX));
        assert_eq!(half.count(), 2);
        drop((half, quarter));
        assert!(semaphore.try_acquire_many("a", 0).is_some());
    }
}
