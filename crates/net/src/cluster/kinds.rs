//! Cache of the kinds that API servers serve.

use std::{
    num::NonZeroUsize,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use k8s_openapi::{
    apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
    apimachinery::pkg::apis::meta::v1::APIGroup,
};
use kube::{
    Api, Client, Resource,
    api::{ApiResource, DynamicObject, GroupVersionKind},
};
use lru::LruCache;

use super::{
    client::is_dns_name,
    confirm::retry_until_confirmed,
    error::{ApiFailure, Class},
    object::is_path_segment,
};

/// Time after which a kind is requested again. Its CRD may have been replaced by one with another scope.
const FOUND_TTL: Duration = Duration::from_mins(10);
/// Maximum number of versions of an API group to search for a kind.
const MAX_VERSIONS: usize = 16;
/// Maximum number of cached kinds.
const MAX_KINDS: NonZeroUsize = NonZeroUsize::new(512).expect("not zero");

/// Kind that an API server serves.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Kind {
    /// Group, version, kind and plural name.
    pub resource: ApiResource,
    /// Whether the kind is namespaced.
    pub namespaced: bool,
    /// Whether the API server supports watches of the kind.
    pub watchable: bool,
    /// Whether the kind has the subresource `scale`.
    pub scalable: bool,
}

impl Kind {
    /// Returns the API for objects of the kind. `namespace` is ignored for cluster-scoped kinds.
    pub fn api(&self, client: Client, namespace: &str) -> Api<DynamicObject> {
        if self.namespaced {
            Api::namespaced_with(client, namespace, &self.resource)
        } else {
            Api::all_with(client, &self.resource)
        }
    }

    /// Returns `namespace`, or `None` for cluster-scoped kinds.
    pub fn effective_namespace<'a>(&self, namespace: &'a str) -> Option<&'a str> {
        self.namespaced.then_some(namespace)
    }

    /// Returns the name in the format of kubectl and RBAC messages, such as `deployments.apps`.
    pub fn plural_and_group(&self) -> String {
        let ApiResource { plural, group, .. } = &self.resource;
        if group.is_empty() { plural.clone() } else { format!("{plural}.{group}") }
    }
}

/// Parses an `apiVersion`, such as `apps/v1`.
pub fn group_version_kind(api_version: &str, kind: &str) -> GroupVersionKind {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    GroupVersionKind::gvk(group, version, kind)
}

struct Entry {
    result: Result<Kind, ApiFailure>,
    expires_at: Instant,
}

/// Cache of the kinds that one cluster serves. All service accounts share it.
pub struct KindCache(Mutex<LruCache<GroupVersionKind, Entry>>);

impl Default for KindCache {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(MAX_KINDS)))
    }
}

impl KindCache {
    /// Returns a kind from the cache, even if it has expired.
    pub fn cached(&self, gvk: &GroupVersionKind) -> Option<Kind> {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.get(gvk).and_then(|entry| entry.result.as_ref().ok().cloned())
    }

    /// Returns a kind from the cache or from the API server. `client` must act as the service account of the tenant who
    /// wrote `gvk`, because the operator must not send a tenant's strings in requests with its own permissions.
    ///
    /// # Errors
    ///
    /// Returns [`Class::Invalid`] if `gvk` can't name a kind, [`Class::NotFound`] if the server does not serve it, or the failure of the
    /// request. A missing kind and a missing permission are confirmed, unless the kind was missing before.
    pub async fn get(&self, client: &Client, gvk: &GroupVersionKind) -> Result<Kind, ApiFailure> {
        if !is_valid_kind(gvk) {
            return Err(ApiFailure::definite(
                Class::Invalid,
                format!("apiVersion `{}` and kind `{}` are not valid", gvk.api_version(), gvk.kind),
            ));
        }
        // A missing kind is always requested again, because the previous step may have installed it.
        if let Some(Ok(kind)) = self.fresh_result(gvk) {
            return Ok(kind);
        }
        let answer = if self.is_missing(gvk) {
            discover_kind(client, gvk).await
        } else {
            retry_until_confirmed(Class::Forbidden, || {
                retry_until_confirmed(Class::NotFound, || discover_kind(client, gvk))
            })
            .await
        };
        // Other failures don't change the kinds of the server. The cache must not contain them, because they can concern only one tenant.
        if let Err(failure) = &answer
            && !failure.is_not_found()
        {
            let known = self.cached(gvk).filter(|_| failure.class == Class::Transient);
            return known.ok_or(failure.clone());
        }
        let entry = Entry { result: answer.clone(), expires_at: Instant::now() + FOUND_TTL };
        self.0.lock().unwrap_or_else(PoisonError::into_inner).put(gvk.clone(), entry);
        answer
    }

    /// Returns a kind like [`get`](Self::get), but in another version if the server no longer serves the requested one. Objects remain when
    /// an upgrade removes a version from their CRD.
    pub async fn get_in_any_version(&self, client: &Client, gvk: &GroupVersionKind) -> Result<Kind, ApiFailure> {
        match self.get(client, gvk).await {
            Err(missing) if missing.is_not_found() => match discover_any_version(client, gvk).await? {
                Some(kind) => Ok(kind),
                None => check_crd_deleted(client, gvk).await.and(Err(missing)),
            },
            result => result,
        }
    }

    /// Removes all versions of the kind that a CRD defines. The next request then waits until the server has loaded the CRD.
    pub(super) fn remove_defined_by(&self, crd: &DynamicObject) {
        let spec = &crd.data["spec"];
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_defined = |gvk: &&GroupVersionKind| spec["group"] == gvk.group && spec["names"]["kind"] == gvk.kind;
        for gvk in entries.iter().map(|(gvk, _)| gvk).filter(is_defined).cloned().collect::<Vec<_>>() {
            entries.pop(&gvk);
        }
    }

    /// Removes a kind from the cache. Call this function if the server doesn't know the resource.
    pub fn remove(&self, gvk: &GroupVersionKind) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).pop(gvk);
    }

    /// Returns whether the last request for the kind has failed because the kind was missing.
    fn is_missing(&self, gvk: &GroupVersionKind) -> bool {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.get(gvk).is_some_and(|entry| entry.result.as_ref().is_err_and(ApiFailure::is_not_found))
    }

    fn fresh_result(&self, gvk: &GroupVersionKind) -> Option<Result<Kind, ApiFailure>> {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.get(gvk).filter(|entry| entry.expires_at > Instant::now()).map(|entry| entry.result.clone())
    }
}

/// Returns whether the group and the version are DNS names and the kind is a word with the maximum length of Kubernetes. Other strings could
/// change the path of the request, which contains the group and the version, or fill the cache.
fn is_valid_kind(gvk: &GroupVersionKind) -> bool {
    let GroupVersionKind { group, version, kind } = gvk;
    (group.is_empty() || is_dns_name(group))
        && is_dns_name(version)
        && !version.contains('.')
        && (1..=63).contains(&kind.len())
        && kind.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
}

/// Returns whether a CRD can define the kind. The group of a CRD must contain a dot.
pub fn may_be_custom(gvk: &GroupVersionKind) -> bool {
    gvk.group.contains('.')
}

/// Searches all versions of a group for a kind, without the cache.
pub async fn discover_any_version(client: &Client, gvk: &GroupVersionKind) -> Result<Option<Kind>, ApiFailure> {
    if gvk.group.is_empty() || !is_valid_kind(gvk) {
        return Ok(None);
    }
    let request = http::Request::get(format!("/apis/{}", gvk.group)).body(Vec::new());
    let request = request.map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
    let versions = match client.request::<APIGroup>(request).await.map_err(ApiFailure::from) {
        Err(failure) if failure.is_not_found() => Vec::new(),
        result => result?.versions,
    };
    for version in versions.into_iter().take(MAX_VERSIONS) {
        let other = GroupVersionKind { version: version.version, ..gvk.clone() };
        if is_valid_kind(&other) {
            match discover_kind(client, &other).await {
                Err(failure) if failure.is_not_found() => {}
                result => return result.map(Some),
            }
        }
    }
    Ok(None)
}

/// Checks that the CRD of a missing kind was deleted. A CRD also counts as deleted if its plural name is irregular or if `client` has no
/// permission to read it.
///
/// # Errors
///
/// Returns an error if the CRD still exists, because its objects then exist too. Also returns transient failures of the request.
async fn check_crd_deleted(client: &Client, gvk: &GroupVersionKind) -> Result<(), ApiFailure> {
    let name = format!("{}.{}", ApiResource::from_gvk(gvk).plural, gvk.group);
    match Api::<CustomResourceDefinition>::all(client.clone()).get_metadata(&name).await.map_err(ApiFailure::from) {
        Ok(crd) if crd.metadata.deletion_timestamp.is_none() => {
            let message = format!("the API server serves no version of {name}; enable {} in the CRD", gvk.version);
            Err(ApiFailure::definite(Class::Other, message))
        }
        Err(failure) if failure.class == Class::Transient => Err(failure),
        _ => Ok(()),
    }
}

/// Requests a kind. The discovery of kube would collect the subresources of each subresource, and a hostile server could return a list for
/// which their number grows exponentially.
async fn discover_kind(client: &Client, gvk: &GroupVersionKind) -> Result<Kind, ApiFailure> {
    let version = gvk.api_version();
    let list = if gvk.group.is_empty() {
        client.list_core_api_resources(&version).await
    } else {
        client.list_api_group_resources(&version).await
    };
    let resources = match list.map_err(ApiFailure::from) {
        Ok(list) => list.resources,
        Err(failure) if failure.is_not_found() => Vec::new(),
        Err(failure) => return Err(failure),
    };
    let found = resources.iter().find(|resource| resource.kind == gvk.kind && is_path_segment(&resource.name));
    let Some(found) = found else {
        if let Some(similar) =
            resources.iter().find(|it| it.kind != gvk.kind && it.kind.eq_ignore_ascii_case(&gvk.kind))
        {
            return Err(ApiFailure::definite(
                Class::Invalid,
                format!("kind {} must be spelled {}", gvk.kind, similar.kind),
            ));
        }
        let message = format!("kind {} does not exist in {version}; install its CRD or check the spelling", gvk.kind);
        return Err(ApiFailure::definite(Class::NotFound, message));
    };
    let scale = format!("{}/scale", found.name);
    Ok(Kind {
        resource: ApiResource::from_gvk_with_plural(gvk, &found.name),
        namespaced: found.namespaced,
        watchable: found.verbs.iter().any(|verb| verb == "watch"),
        scalable: resources.iter().any(|resource| resource.name == scale),
    })
}

/// Returns the UID of an object.
pub fn uid<K: Resource>(object: &K) -> &str {
    object.meta().uid.as_deref().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    };

    use http::Response;
    use kube::client::Body;
    use serde_json::json;
    use tower::BoxError;

    use super::*;

    /// Returns a client for a server that first denies access to its kinds, then returns none, and then returns them.
    fn starting_server(failures: u32) -> (Client, Arc<AtomicU32>) {
        let calls = Arc::new(AtomicU32::new(0));
        let counter = calls.clone();
        let answer = move |_: http::Request<Body>| {
            let call = counter.fetch_add(1, Ordering::Relaxed);
            let (code, body) = if call < failures {
                let (code, reason) = if call == 0 { (403, "Forbidden") } else { (404, "NotFound") };
                let message = "User \"system:serviceaccount:n:s\" cannot get path";
                (
                    code,
                    json!({"kind": "Status", "status": "Failure", "message": message, "reason": reason, "code": code}),
                )
            } else {
                let kind = json!({
                    "name": "configmaps", "singularName": "configmap", "namespaced": true, "kind": "ConfigMap", "verbs": ["watch"],
                });
                (200, json!({"kind": "APIResourceList", "groupVersion": "v1", "resources": [kind]}))
            };
            let response = Response::builder().status(code).body(Body::from(body.to_string().into_bytes()));
            async move { response.map_err(BoxError::from) }
        };
        (Client::new(tower::service_fn(answer), "default"), calls)
    }

    /// Each resource is a subresource of all shorter ones.
    #[test]
    fn nested_subresources_need_little_memory() {
        let names = (0..18).map(|depth| format!("x{}", "/a".repeat(depth))).chain(["x/scale".into()]);
        let resources =
            names.map(|name| json!({"name": name, "singularName": "", "namespaced": true, "kind": "X", "verbs": []}));
        let list = json!({"groupVersion": "v1", "resources": resources.collect::<Vec<_>>()}).to_string();
        let respond = move |_: http::Request<Body>| {
            let response = Response::new(Body::from(list.clone().into_bytes()));
            async move { Ok::<_, BoxError>(response) }
        };
        let memory = allocation_counter::measure(|| {
            // All tasks of this runtime run on the measured thread.
            tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(async {
                let client = Client::new(tower::service_fn(respond), "default");
                let kind = KindCache::default().get(&client, &group_version_kind("v1", "X")).await;
                assert!(kind.unwrap().scalable);
            });
        });
        assert!(memory.bytes_max < 1 << 20, "{memory:?}");
    }

    /// An expression can return a kind of any length, and all tenants share the cache.
    #[tokio::test(start_paused = true)]
    async fn kind_with_long_name_is_not_cached() {
        let (client, _) = starting_server(u32::MAX);
        let kinds = KindCache::default();
        let failure = kinds.get(&client, &group_version_kind("v1", &"A".repeat(1 << 20))).await.unwrap_err();
        assert_eq!((failure.class, kinds.0.lock().unwrap().len()), (Class::Invalid, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn missing_kind_counts_once_server_repeats_it() {
        let gvk = group_version_kind("v1", "ConfigMap");
        let (client, _) = starting_server(4);
        assert!(KindCache::default().get(&client, &gvk).await.is_ok(), "the server has only just started");
        let (client, calls) = starting_server(u32::MAX);
        assert!(KindCache::default().get(&client, &gvk).await.is_err_and(|failure| failure.is_not_found()));
        let before = calls.load(Ordering::Relaxed);
        assert!(before > 4, "{before} calls");
    }

    #[tokio::test]
    async fn kind_with_wrong_case_is_invalid() {
        let (client, _) = starting_server(0);
        let failure = KindCache::default().get(&client, &group_version_kind("v1", "Configmap")).await.unwrap_err();
        assert_eq!(failure, ApiFailure::definite(Class::Invalid, "kind Configmap must be spelled ConfigMap"));
    }
}
