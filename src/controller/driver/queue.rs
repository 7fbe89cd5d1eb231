//! Work queue of a controller. It starts one task for each object that needs a reconcile.
//!
//! The `Controller` of kube polls all unfinished reconciles whenever one of them finishes. Thousands of reconciles can wait for the share
//! of their namespace, so a restart would take quadratic time.

use std::{
    collections::HashMap,
    hash::Hash,
    panic::resume_unwind,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::{FutureExt, Stream, StreamExt, channel::mpsc, stream};
use kube::runtime::scheduler::{ScheduleRequest, scheduler};
use tokio::{task::JoinSet, time::Instant};

/// Time of the next reconcile of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// After the next request, such as a change of the object.
    AwaitChange,
    /// After this time, unless there is an earlier request.
    Requeue(Duration),
}

/// Requests for an object that have arrived during its reconcile. They cause one more reconcile.
#[derive(Clone, Debug, Default)]
pub struct Requests(Arc<AtomicBool>);

impl Requests {
    /// Drops the requests. Call this only before the reconcile reads any state.
    pub fn clear(&self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

/// Calls `reconcile` for each requested object. Reconciles of different objects run concurrently. Each object has at most one reconcile
/// at a time. When `shutdown` completes, waits for the reconciles that have started.
pub async fn run<K, F>(
    requested: impl Stream<Item = K>,
    shutdown: impl Future<Output = ()>,
    reconcile: impl Fn(K, Requests) -> F,
) where
    K: Clone + Eq + Hash + Send + 'static,
    F: Future<Output = Action> + Send + 'static,
{
    let (requeue, requeued) = mpsc::unbounded();
    let requests = stream::select(requested.map(|object| (object, Duration::ZERO)), requeued);
    let mut due =
        pin!(scheduler(requests.map(|(message, delay)| ScheduleRequest { message, run_at: Instant::now() + delay })));
    let mut shutdown = pin!(shutdown);
    let (mut tasks, mut active) = (JoinSet::new(), HashMap::<K, Requests>::new());
    loop {
        tokio::select! {
            () = &mut shutdown => break,
            Some(object) = due.next() => {
                if let Some(requests) = active.get(&object) {
                    requests.0.store(true, Ordering::SeqCst);
                    continue;
                }
                let work = reconcile(object.clone(), active.entry(object.clone()).or_default().clone());
                tasks.spawn(work.map(|action| (object, action)));
            }
            Some(finished) = tasks.join_next() => {
                let (object, action) = finished.unwrap_or_else(|error| resume_unwind(error.into_panic()));
                let is_requested = active.remove(&object).is_some_and(|requests| requests.0.load(Ordering::SeqCst));
                if let Action::Requeue(delay) = if is_requested { Action::Requeue(Duration::ZERO) } else { action } {
                    let _ = requeue.unbounded_send((object, delay));
                }
            }
        }
    }
    tasks.join_all().await;
}

#[cfg(test)]
mod tests {
    use tokio::{sync::oneshot, task::JoinHandle, time::timeout};

    use super::*;

    const HOUR: Duration = Duration::from_hours(1);

    /// Reconcile that runs until the test sends its result.
    type Started = (&'static str, Requests, oneshot::Sender<Action>);

    struct Queue {
        requests: mpsc::UnboundedSender<&'static str>,
        started: mpsc::UnboundedReceiver<Started>,
        shutdown: oneshot::Sender<()>,
        task: JoinHandle<()>,
    }

    impl Queue {
        fn start() -> Self {
            let ((requests, requested), (sender, started)) = (mpsc::unbounded(), mpsc::unbounded());
            let (shutdown, stopped) = oneshot::channel();
            let task = tokio::spawn(run(requested, stopped.map(drop), move |object, requests| {
                let (finish, result) = oneshot::channel();
                sender.unbounded_send((object, requests, finish)).unwrap();
                result.map(Result::unwrap)
            }));
            Self { requests, started, shutdown, task }
        }

        /// Requests a reconcile, and returns the next one that starts.
        async fn request(&mut self, object: &'static str) -> Option<Started> {
            self.requests.unbounded_send(object).unwrap();
            self.next().await
        }

        async fn next(&mut self) -> Option<Started> {
            timeout(HOUR, self.started.next()).await.ok().flatten()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_during_reconcile_cause_one_more() {
        let mut queue = Queue::start();
        let (_, _, first) = queue.request("a").await.unwrap();
        assert!(queue.request("a").await.is_none() && queue.request("a").await.is_none());
        let _other = queue.request("b").await.expect("other objects don't wait");
        first.send(Action::Requeue(2 * HOUR)).unwrap();
        let (object, _, second) = queue.next().await.unwrap();
        assert_eq!(object, "a");
        second.send(Action::AwaitChange).unwrap();
        assert!(queue.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn cleared_requests_cause_no_reconcile() {
        let mut queue = Queue::start();
        let (_, requests, finish) = queue.request("a").await.unwrap();
        assert!(queue.request("a").await.is_none());
        requests.clear();
        finish.send(Action::AwaitChange).unwrap();
        assert!(queue.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn object_is_reconciled_again_after_its_delay() {
        let mut queue = Queue::start();
        let (_, _, finish) = queue.request("a").await.unwrap();
        finish.send(Action::Requeue(HOUR * 3 / 2)).unwrap();
        assert!(queue.next().await.is_none());
        assert!(queue.next().await.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn shutdown_waits_for_started_reconciles() {
        let mut queue = Queue::start();
        let (_, _, finish) = queue.request("a").await.unwrap();
        queue.shutdown.send(()).unwrap();
        assert!(timeout(HOUR, &mut queue.task).await.is_err());
        finish.send(Action::Requeue(Duration::ZERO)).unwrap();
        queue.task.await.unwrap();
    }
}
