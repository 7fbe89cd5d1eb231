//! Store of the schedules or searches that a watch returns.

use futures::{Stream, TryStreamExt};
use kube::{
    ResourceExt,
    runtime::{
        WatchStreamExt,
        reflector::{self, ObjectRef, Store},
        watcher::{self, Event},
    },
};

use crate::controller::watched::{Cached, Watched, content};

/// Returns a store, and the watch that fills it. The metrics of an object end with it: `remove_metrics` gets the namespace and the name of
/// a deleted object, and after a new list, `retain_metrics` gets a function that returns whether an object exists.
pub(crate) fn reflect<K: Watched>(
    watched: impl Stream<Item = watcher::Result<Event<Cached<K>>>> + Send,
    remove_metrics: impl Fn(&str, &str) + Send,
    retain_metrics: impl Fn(&dyn Fn(&str, &str) -> bool) + Send,
) -> (Store<Cached<K>>, impl Stream<Item = watcher::Result<Event<Cached<K>>>> + Send) {
    let (store, writer) = reflector::store();
    let known = store.clone();
    let watched = watched.modify(content::reserve_memory(&store)).reflect(writer);
    let watched = watched.inspect_ok(move |event| match event {
        Event::Delete(deleted) => remove_metrics(&deleted.namespace().unwrap_or_default(), &deleted.name_any()),
        Event::InitDone => {
            retain_metrics(&|namespace, name| known.get(&ObjectRef::new(name).within(namespace)).is_some());
        }
        _ => {}
    });
    (store, watched)
}
