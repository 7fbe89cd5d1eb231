//! Cache of the versions that CRDs serve. Definitions are large, and each run reads some of them
//! when it starts.

use std::{
    num::NonZeroUsize,
    time::{Duration, Instant},
};

use k8s_openapi::{
    apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};
use kube::{
    Api, Client,
    api::{ApiResource, NotUsed, Object},
};
use lru::LruCache;
use parking_lot::Mutex;
use serde::Deserialize;

use soak_limits::pool::Pool;

/// Maximum number of cached definitions.
const MAX_DEFINITIONS: NonZeroUsize = NonZeroUsize::new(256).expect("not zero");

/// Maximum number of concurrent reads. Runs that start together would otherwise all read the same definition.
const MAX_READS: usize = 8;

/// Time for which a definition is not checked again.
const TTL: Duration = Duration::from_secs(10);

/// CRD without its schemas.
#[derive(Clone)]
pub struct Definition {
    pub metadata: ObjectMeta,
    /// Versions that the API server serves.
    pub served: Vec<String>,
}

/// Spec of a CRD without its schemas, which take megabytes if they are parsed.
#[derive(Clone, Debug, Deserialize)]
struct Spec {
    versions: Vec<Version>,
}

#[derive(Clone, Debug, Deserialize)]
struct Version {
    name: String,
    served: bool,
}

/// Cache of definitions.
pub struct DefinitionCache {
    /// Definitions by name, with the time of their last check.
    known: Mutex<LruCache<String, (Instant, Definition)>>,
    reads: Pool,
}

impl DefinitionCache {
    pub fn new() -> Self {
        Self { known: Mutex::new(LruCache::new(MAX_DEFINITIONS)), reads: Pool::new(MAX_READS) }
    }

    /// Returns a definition that was checked less than [`TTL`] ago, or `None` if it can't be read. Reads the whole
    /// definition only if it has changed. `namespace` is that of the run.
    pub async fn get(&self, client: &Client, namespace: &str, name: &str) -> Option<Definition> {
        self.reads.run(namespace, self.read(client, name)).await
    }

    async fn read(&self, client: &Client, name: &str) -> Option<Definition> {
        let known = match self.known.lock().get(name).cloned() {
            Some((checked_at, known)) if checked_at.elapsed() < TTL => return Some(known),
            known => known.map(|(_, known)| known),
        };
        let kind = ApiResource::erase::<CustomResourceDefinition>(&());
        let (api, checked_at) = (Api::<Object<Spec, NotUsed>>::all_with(client.clone(), &kind), Instant::now());
        let metadata = api.get_metadata_opt(name).await.ok()??.metadata;
        let unchanged =
            known.filter(|it| (&it.metadata.uid, it.metadata.generation) == (&metadata.uid, metadata.generation));
        let definition = if let Some(known) = unchanged {
            Definition { metadata, ..known }
        } else {
            let Object { metadata, spec, .. } = api.get_opt(name).await.ok()??;
            Definition {
                metadata,
                served: spec.versions.into_iter().filter(|it| it.served).map(|it| it.name).collect(),
            }
        };
        self.known.lock().put(name.to_owned(), (checked_at, definition.clone()));
        Some(definition)
    }
}
