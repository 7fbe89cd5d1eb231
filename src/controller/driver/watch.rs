//! Watches of the operator's own resources.

use std::fmt::Debug;

use futures::{Stream, StreamExt, stream};
use k8s_openapi::NamespaceResourceScope;
use kube::{
    Api, Client, Resource, ResourceExt,
    runtime::{
        WatchStreamExt,
        reflector::ObjectRef,
        watcher::{self, Event, watcher},
    },
};
use serde::de::DeserializeOwned;
use tracing::warn;

use soak_net::cluster;

/// Returns all events for the objects in `namespace`, or in all namespaces. The watch restarts after an error.
pub(crate) fn watch<K>(
    client: Client,
    namespace: Option<&str>,
) -> impl Stream<Item = watcher::Result<Event<K>>> + Send + use<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + 'static,
{
    let api = api::<K>(client, namespace);
    let config = watcher::Config::default().streaming_lists().timeout(cluster::WATCH_TIMEOUT_SECONDS);
    let events = watcher(api.clone(), config.clone()).boxed();
    let adapting = stream::unfold((api, config, events), |(api, mut config, mut events)| async move {
        loop {
            match events.next().await? {
                Err(error) if cluster::adapt_list(&mut config, &error) => {
                    events = watcher(api.clone(), config.clone()).boxed();
                }
                event => return Some((event, (api, config, events))),
            }
        }
    });
    adapting.backoff(cluster::watch_backoff())
}

/// Returns the API for the objects in `namespace`, or in all namespaces.
pub(crate) fn api<K>(client: Client, namespace: Option<&str>) -> Api<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
{
    match namespace {
        Some(namespace) => Api::namespaced(client, namespace),
        None => Api::all(client),
    }
}

/// Returns the names of the created and changed objects of a watch whose events already update a store. Logs errors.
///
/// Objects of a list are returned when the list is complete, because the store replaces its content only then. With
/// `applied_objects` of kube, a reconcile could read the outdated content and would not be repeated.
pub(crate) fn changed_objects<K: Resource<DynamicType = ()>>(
    events: impl Stream<Item = watcher::Result<Event<K>>>,
) -> impl Stream<Item = ObjectRef<K>> {
    let name = |object: K| ObjectRef::new(&object.name_any()).within(&object.namespace().unwrap_or_default());
    let mut listed = Vec::new();
    events.flat_map(move |event| {
        stream::iter(match event {
            Ok(Event::Init) => {
                listed.clear();
                Vec::new()
            }
            Ok(Event::InitApply(object)) => {
                listed.push(name(object));
                Vec::new()
            }
            Ok(Event::InitDone) => std::mem::take(&mut listed),
            Ok(Event::Apply(object)) => vec![name(object)],
            Ok(Event::Delete(_)) => Vec::new(),
            Err(error) => {
                warn!(watch = %K::plural(&()), %error, "watch failed; restarting it");
                Vec::new()
            }
        })
    })
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, channel::mpsc};

    use super::*;
    use soak_api::{SoakRun, SoakRunSpec};

    #[test]
    fn listed_objects_are_emitted_when_list_is_complete() {
        let (events, watch) = mpsc::unbounded();
        let mut stream = Box::pin(changed_objects(watch));
        let mut now = || {
            let mut all = Vec::new();
            while let Some(Some(object)) = stream.next().now_or_never() {
                all.push(object.name);
            }
            all
        };
        let run = |name| SoakRun::new(name, SoakRunSpec::default());
        let send = |event| events.unbounded_send(Ok(event)).unwrap();
        send(Event::Init);
        send(Event::InitApply(run("half")));
        send(Event::Init);
        send(Event::InitApply(run("a")));
        send(Event::InitApply(run("b")));
        assert!(now().is_empty(), "the list is incomplete");
        send(Event::InitDone);
        assert_eq!(now(), ["a", "b"]);
        send(Event::Apply(run("a")));
        send(Event::Delete(run("b")));
        assert_eq!(now(), ["a"]);
        events.unbounded_send(Err(watcher::Error::NoResourceVersion)).unwrap();
        send(Event::Apply(run("b")));
        assert_eq!(now(), ["b"], "an error doesn't end the stream");
    }
}
