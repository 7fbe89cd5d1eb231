//! Memory of the specs and statuses in the caches. Users can create many large objects, so long ones count towards the memory of their
//! namespace. If no memory is left, the cache omits them, and each reconcile reads the object from the API server.

use std::{fmt::Debug, sync::Arc};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{
    Api, Client, Resource,
    api::ListParams,
    runtime::reflector::{ObjectRef, Store},
};

use super::{Cached, Watched};
use soak_limits::memory::CacheMemory;

/// Maximum length of a spec and a status that don't count towards the memory of their namespace, in bytes. Those of most runs are shorter.
pub(crate) const MAX_SHORT_CONTENT: usize = 16 << 10;

/// Number of copies of the content while the operator reads them: the response, the parsed parts and their final strings.
const COPIES_WHILE_READING: usize = 3;

/// State of the spec and the status of a cached object.
#[derive(Clone, Debug, Default)]
pub(crate) enum Content {
    #[default]
    Cached,
    /// The content is long and needs this memory.
    Counted(#[expect(dead_code, reason = "dropping it releases the memory")] Arc<CacheMemory>),
    /// There was no memory for the content. To read and parse it, a reconcile needs this amount, in bytes.
    Omitted(usize),
}

impl Content {
    /// Counts content with a length of `bytes` towards the memory of its namespace. `parsed_size` returns the memory of the parsed spec.
    pub(crate) fn reserve(metadata: &ObjectMeta, bytes: usize, parsed_size: impl FnOnce() -> usize) -> Self {
        if bytes <= MAX_SHORT_CONTENT {
            return Self::Cached;
        }
        let mut memory = CacheMemory::optional(metadata.namespace.as_deref().unwrap_or_default());
        match memory.resize(bytes) {
            Ok(()) => Self::Counted(Arc::new(memory)),
            Err(_) => Self::Omitted(parsed_size() + COPIES_WHILE_READING * bytes),
        }
    }

    pub(crate) const fn is_omitted(&self) -> bool {
        matches!(self, Self::Omitted(_))
    }
}

/// Returns a function that counts the content of a watched object towards the memory of its namespace, before `store` caches it.
pub(crate) fn reserve_memory<K: Watched>(store: &Store<Cached<K>>) -> impl FnMut(&mut Cached<K>) + Send + use<K> {
    let store = store.clone();
    move |object| {
        // A new list contains all objects again. Unchanged ones must not need memory twice.
        let known = store.get(&ObjectRef::from_obj(object)).filter(|known| !known.content.is_omitted());
        match known.filter(|known| known.meta().resource_version == object.meta().resource_version) {
            Some(known) => object.clone_from(&known),
            None => object.reserve_memory(),
        }
    }
}

/// Returns the object with its spec and status. Reads it from the API server if the cache has omitted them. Returns `None` if it was deleted.
///
/// # Errors
///
/// Returns an error if the API server does not return the object.
pub(crate) async fn load<K: Watched>(client: &Client, cached: Arc<Cached<K>>) -> kube::Result<Option<Arc<Cached<K>>>> {
    if !cached.content.is_omitted() {
        return Ok(Some(cached));
    }
    let ObjectMeta { namespace, name, uid, .. } = cached.meta();
    let api: Api<Cached<K>> = Api::namespaced(client.clone(), namespace.as_deref().unwrap_or_default());
    // Unlike `get`, a list also returns objects that are too large to be parsed. The reconcile reports them.
    let by_name = ListParams::default().fields(&format!("metadata.name={}", name.as_deref().unwrap_or_default()));
    let found = api.list(&by_name).await?.items.into_iter().find(|found| found.meta().uid == *uid);
    Ok(found.map(Arc::new))
}
