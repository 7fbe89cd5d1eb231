//! Queue of objects to reconcile.

use std::{collections::HashSet, sync::Arc};

use futures::{Stream, StreamExt, stream};
use kube::{Resource, runtime::reflector::ObjectRef};
use parking_lot::Mutex;
use tokio::sync::Notify;

struct Inner<K: Resource<DynamicType = ()>> {
    waiting: Mutex<HashSet<ObjectRef<K>>>,
    added: Notify,
}

/// Queue that contains each object only once, so it never has more entries than there are objects. Clones share the
/// queue.
pub struct Wakeups<K: Resource<DynamicType = ()>>(Arc<Inner<K>>);

impl<K: Resource<DynamicType = ()>> Clone for Wakeups<K> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K: Resource<DynamicType = ()>> Default for Wakeups<K> {
    fn default() -> Self {
        Self(Arc::new(Inner { waiting: Mutex::default(), added: Notify::new() }))
    }
}

impl<K: Resource<DynamicType = ()> + 'static> Wakeups<K> {
    /// Requests a reconcile. Never blocks.
    pub fn add(&self, object: ObjectRef<K>) {
        self.0.waiting.lock().insert(object);
        self.0.added.notify_one();
    }

    /// Returns the objects that were added since the last call.
    pub fn take(&self) -> HashSet<ObjectRef<K>> {
        std::mem::take(&mut self.0.waiting.lock())
    }

    /// Returns a stream of the added objects. It never ends, and only one can exist.
    pub fn stream(self) -> impl Stream<Item = ObjectRef<K>> {
        let batches = stream::unfold(self, |this| async {
            this.0.added.notified().await;
            Some((stream::iter(this.take()), this))
        });
        batches.flatten()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use soak_api::SoakRun;

    use super::*;

    #[test]
    fn frequently_changed_object_has_one_queue_entry() {
        let wakeups = Wakeups::<SoakRun>::default();
        let mut stream = Box::pin(wakeups.clone().stream());
        for _ in 0..10_000 {
            wakeups.add(ObjectRef::new("noisy").within("attacker"));
        }
        wakeups.add(ObjectRef::new("quiet").within("victim"));
        let mut next = || stream.next().now_or_never().flatten().map(|run| run.name);
        let mut names = [next(), next()];
        names.sort();
        assert_eq!(names, [Some("noisy".into()), Some("quiet".into())]);
        assert_eq!(next(), None);
        wakeups.add(ObjectRef::new("noisy").within("attacker"));
        assert_eq!(next(), Some("noisy".into()), "a later change counts again");
    }
}
