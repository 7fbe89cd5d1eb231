//! Limits that namespaces share, so that one tenant can't use them up.

use std::{
    cell::Cell,
    collections::HashMap,
    future::poll_fn,
    num::NonZero,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    pin::pin,
    sync::{Arc, Weak},
    task::ready,
    thread::available_parallelism,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::Notify, task::JoinHandle, time::timeout};

use crate::{LIMITS, memory};
use soak_api::test_switches;

/// Maximum time that a task waits for a thread of its namespace after a long operation.
const RECLAIM_TIMEOUT: Duration = Duration::from_secs(1);

thread_local! {
    /// Permit of the task that this thread executes.
    static TURN: Cell<Option<FairPermit>> = const { Cell::new(None) };
}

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

/// Returns the number of threads that the runtime needs, which is two per processor. One namespace gets half of them. So it can use all
/// processors, while other threads remain for the tasks of other namespaces.
pub fn thread_count() -> usize {
    // With two threads, a tenant could use one for its runs and the other for its reverts.
    2 * available_parallelism().map_or(1, NonZero::get).max(2)
}

/// Executes work for a namespace, such as a reconcile, on the threads of the namespace. As in [`with_memory_for`], the work keeps its
/// memory until it ends. The work must not call this function, because it would wait for its own threads.
pub fn run_for_namespace<T>(namespace: String, work: impl Future<Output = T>) -> impl Future<Output = T> {
    // Boxed, because otherwise each surrounding future would contain another copy of the future.
    let work = Box::pin(work);
    with_memory_for(namespace.clone(), poll_on_own_threads(namespace, work))
}

/// Executes work that keeps its reserved memory until it ends.
pub fn with_memory_for<T>(namespace: String, work: impl Future<Output = T>) -> impl Future<Output = T> {
    NAMESPACE.scope(namespace, memory::scope(work))
}

/// Starts a background task for the namespace of the current task.
pub fn spawn<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    match NAMESPACE.try_with(Clone::clone) {
        Ok(namespace) => tokio::spawn(NAMESPACE.scope(namespace, work)),
        Err(_) => tokio::spawn(work),
    }
}

/// Polls a future only while its namespace holds a permit for a thread. Otherwise, a task would have to wait for all tasks of a busy
/// namespace, because the runtime polls tasks in order.
pub async fn poll_on_own_threads<T>(namespace: String, work: impl Future<Output = T>) -> T {
    if test_switches::is_disabled("thread-shares") {
        return work.await;
    }
    let mut work = pin!(work);
    let mut next = Box::pin(LIMITS.task_threads.acquire(&namespace));
    poll_fn(|context| {
        TURN.set(Some(ready!(next.as_mut().poll(context))));
        next.set(LIMITS.task_threads.acquire(&namespace));
        let polled = catch_unwind(AssertUnwindSafe(|| work.as_mut().poll(context)));
        TURN.take();
        polled.unwrap_or_else(|panic| resume_unwind(panic))
    })
    .await
}

/// Returns whether the current task runs on the threads of its namespace.
pub fn is_on_own_thread() -> bool {
    let permit = TURN.take();
    let is_own = permit.is_some();
    TURN.set(permit);
    is_own
}

/// Counts the thread of the current task as blocked until [`reclaim_thread`], so that other tasks of the namespace can run. If the namespace
/// blocks too many threads, nothing changes, and its other tasks have to wait.
pub fn release_thread() {
    TURN.set(TURN.take().map(|turn| LIMITS.blocked_threads.try_acquire(turn.namespace()).unwrap_or(turn)));
}

/// Waits until the task has one of the threads of its namespace again after [`release_thread`]. The caller must block its thread on this
/// future.
pub async fn reclaim_thread() {
    let Some(mut turn) = TURN.take() else { return };
    // If the namespace can block no more threads, the tasks on its own threads are waiting for this task.
    if Arc::ptr_eq(&turn.semaphore.0, &LIMITS.blocked_threads.0)
        && LIMITS.blocked_threads.try_acquire(turn.namespace()).is_some()
    {
        // The tasks on these threads can be waiting for a lock that this task holds.
        let own = timeout(RECLAIM_TIMEOUT, LIMITS.task_threads.acquire(turn.namespace())).await;
        turn = own.unwrap_or(turn);
    }
    TURN.set(Some(turn));
}

/// Semaphore that shares its permits between namespaces by the rule of [`may_take`]. Clones share the permits.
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
    use std::{sync::mpsc, time::Instant};

    use tokio::{
        runtime::{Builder, Handle},
        task::{block_in_place, yield_now},
    };

    use super::*;

    /// Each task blocks a thread, as a slow expression does.
    #[test]
    fn tasks_of_one_tenant_do_not_block_all_threads() {
        let mut runtime = Builder::new_multi_thread();
        let runtime = runtime
            .enable_time()
            .worker_threads(1)
            .max_blocking_threads(LIMITS.blocked_threads.capacity())
            .build()
            .unwrap();
        let (respond, response) = mpsc::channel::<()>();
        let response = Arc::new(Mutex::new(response));
        runtime.block_on(async {
            let (started, mut blocked) = tokio::sync::mpsc::unbounded_channel();
            for _ in 0..2 * LIMITS.blocked_threads.capacity() {
                let (response, started) = (response.clone(), started.clone());
                tokio::spawn(run_for_namespace("blocking".into(), async move {
                    block_in_place(|| {
                        release_thread();
                        assert!(is_on_own_thread(), "the thread is no longer counted");
                        started.send(()).unwrap();
                        response.lock().recv()
                    })
                }));
            }
            for _ in 0..LIMITS.blocked_threads.capacity() / 2 {
                blocked.recv().await;
            }
            let victim = tokio::spawn(run_for_namespace("victim".into(), yield_now()));
            let done = timeout(Duration::from_secs(5), victim).await;
            drop(respond);
            assert!(done.is_ok(), "the victim waits for a thread");
        });
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn task_counts_towards_its_namespace_after_long_operation() {
        let held = || LIMITS.task_threads.0.state.lock().held.get("returning").copied();
        let work = run_for_namespace("returning".into(), async move {
            block_in_place(|| {
                release_thread();
                assert_eq!(held(), None);
                // Other tests can use all threads for longer than the timeout.
                (0..30).any(|_| {
                    Handle::current().block_on(reclaim_thread());
                    held() == Some(1)
                })
            })
        });
        assert!(tokio::spawn(work).await.unwrap());
    }

    #[test]
    fn task_does_not_wait_for_all_tasks_of_busy_tenant() {
        let runtime = Builder::new_multi_thread().enable_time().worker_threads(thread_count()).build().unwrap();
        let work = || {
            let start = Instant::now();
            while start.elapsed() < Duration::from_millis(5) {}
        };
        let attack: Vec<_> = (0..400)
            .map(|_| {
                runtime.spawn(run_for_namespace("busy".into(), async move {
                    loop {
                        work();
                        yield_now().await;
                    }
                }))
            })
            .collect();
        let victim = runtime.spawn(run_for_namespace("victim".into(), async {
            for _ in 0..50 {
                yield_now().await;
            }
        }));
        let done = runtime.block_on(async { timeout(Duration::from_secs(5), victim).await });
        attack.iter().for_each(JoinHandle::abort);
        assert!(done.is_ok(), "the victim waits for 400 tasks each time");
    }

    #[tokio::test]
    async fn panic_releases_thread_of_tenant() {
        for _ in 0..thread_count() {
            let panic = tokio::spawn(run_for_namespace("panicking".into(), async { panic!("defect") }));
            assert!(panic.await.is_err_and(|error| error.is_panic()));
            assert!(TURN.take().is_none());
        }
    }

    #[test]
    fn share_also_limits_multiple_permits() {
        let semaphore = FairSemaphore::new(16);
        assert!(semaphore.try_acquire_many("a", 9).is_none());
        let mut half = semaphore.try_acquire_many("a", 8).unwrap();
        assert!(semaphore.try_acquire("a").is_none() && semaphore.try_acquire_many("b", 5).is_none());
        let quarter = semaphore.try_acquire_many("b", 4).unwrap();
        assert!(half.resize(2) && !half.resize(usize::MAX) && half.count() == 2);
        drop((half, quarter));
        assert!(semaphore.try_acquire_many("a", 0).is_some());
    }
}
