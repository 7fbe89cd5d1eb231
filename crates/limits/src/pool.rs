//! Limits on concurrent work that can't deadlock.
//!
//! A task that waited for a second permit of a pool would wait forever as soon as all permits belong to such tasks. A [`Pool`] therefore
//! hands out no permit. It executes the work itself, and work within that work uses the same permit.

use std::sync::Arc;

use tokio::task::JoinError;

use crate::fair::{FairPermit, FairSemaphore, NAMESPACE};

tokio::task_local! {
    /// Permits of the calls of [`Pool::run`] that surround the current future.
    static HELD: Vec<Arc<FairPermit>>;
}

/// Limit on concurrent work, which namespaces share by the rule of [`may_take`](crate::fair::may_take).
pub struct Pool(FairSemaphore);

impl Pool {
    /// Creates a pool with this number of permits for all namespaces together.
    pub fn new(permits: usize) -> Self {
        Self(FairSemaphore::new(permits))
    }

    /// Returns the number of permits for all namespaces together.
    pub fn capacity(&self) -> usize {
        self.0.capacity()
    }

    /// Returns whether a namespace could take this number of permits now.
    pub fn has_room(&self, namespace: &str, permits: usize) -> bool {
        self.0.try_acquire_many(namespace, permits).is_some()
    }

    /// Executes work as soon as the namespace has a permit. Requests of one namespace are served in order.
    pub fn run<T>(&self, namespace: &str, work: impl Future<Output = T>) -> impl Future<Output = T> {
        // Boxed, because otherwise each surrounding future would contain another copy of the future.
        let work = Box::pin(work);
        async move {
            let permit = self.permit(namespace).await;
            let mut held = HELD.try_with(Clone::clone).unwrap_or_default();
            held.push(permit);
            HELD.scope(held, work).await
        }
    }

    /// Executes work on a thread that may block. The thread can't be canceled, so it keeps the permit until it ends.
    ///
    /// # Errors
    ///
    /// Returns an error if the work panics.
    pub async fn run_on_thread<T: Send + 'static>(
        &self,
        namespace: &str,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let (permit, namespace) = (self.permit(namespace).await, namespace.to_owned());
        let work = move || {
            let _permit = permit;
            NAMESPACE.sync_scope(namespace, work)
        };
        tokio::task::spawn_blocking(work).await
    }

    /// Returns the permit of the surrounding work, or else waits for one.
    async fn permit(&self, namespace: &str) -> Arc<FairPermit> {
        let held = HELD.try_with(|held| held.iter().find(|permit| permit.belongs_to(&self.0)).cloned());
        match held.ok().flatten() {
            Some(permit) => permit,
            None => Arc::new(self.0.acquire(namespace).await),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::atomic::{AtomicUsize, Ordering},
        time::Duration,
    };

    use futures::future::join_all;
    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn nested_work_finishes_and_stays_within_share() {
        let (pool, other) = (Pool::new(4), Pool::new(2));
        let (running, most) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let work = || async {
            most.fetch_max(running.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            sleep(Duration::from_secs(1)).await;
            other.run("team", pool.run("team", pool.run_on_thread("team", || ()))).await.unwrap();
            running.fetch_sub(1, Ordering::SeqCst);
        };
        let all = join_all((0..20).map(|_| pool.run("team", work())));
        assert!(timeout(Duration::from_hours(1), all).await.is_ok());
        assert_eq!(most.into_inner(), 2);
        assert!(pool.has_room("team", 2));
    }

    #[tokio::test]
    async fn permit_of_one_pool_is_no_permit_of_another() {
        let (pool, other) = (Pool::new(2), Pool::new(2));
        assert!(!pool.run("team", other.run("team", async { other.has_room("team", 1) })).await);
    }
}
