//! Access to one object in a cluster.

use std::{borrow::Borrow, sync::Arc};

use http::{Method, Request};
use kube::{
    Api, Client,
    api::{DeleteParams, DynamicObject, ListParams, Preconditions},
};
use serde_json::Value;

use super::{
    confirm::retry_until_confirmed,
    error::{ApiFailure, Class},
    kinds::{Kind, KindCache, group_version_kind, uid},
    watches::{ResponseState, Watches},
};
use soak_api::{names::RUN_FIELD_MANAGER, spec::step::PatchType};

/// Request timeout of [`WriteMode::ShortTimeout`] in seconds.
pub const SHORT_TIMEOUT_SECONDS: u32 = 5;
/// Maximum length of a UID in bytes. The API server of a tenant can return any string, and steps and journals keep it.
pub const MAX_UID: usize = 128;

/// Client for one object.
pub struct ObjectClient {
    pub kind: Kind,
    /// Namespace. Ignored for cluster-scoped kinds.
    pub namespace: String,
    pub name: String,
    /// Client with the permissions of the service account.
    pub client: Client,
    /// Watches of the cluster. They receive the responses, so that conditions never see an older state.
    pub watches: Watches,
    /// Kinds of the cluster. Responses can show that a cached kind is outdated.
    pub kinds: Arc<KindCache>,
}

impl ObjectClient {
    pub fn api(&self) -> Api<DynamicObject> {
        self.kind.api(self.client.clone(), &self.namespace)
    }

    /// Reads the object. Returns `None` if it does not exist. A denial must be [confirmed](retry_until_confirmed).
    pub async fn get(&self) -> Result<Option<DynamicObject>, ApiFailure> {
        let result = retry_until_confirmed(Class::Forbidden, async || Ok(self.api().get_opt(&self.name).await?)).await;
        // A missing object returns `None`, so this error means that the server no longer serves this version of the kind.
        if result.as_ref().is_err_and(ApiFailure::is_not_found) {
            self.kinds.remove(&group_version_kind(&self.kind.resource.api_version, &self.kind.resource.kind));
        }
        let object = result?;
        if let Some(object) = &object {
            check_uid(object)?;
            self.assume(ResponseState::Object(object));
        }
        Ok(object)
    }

    /// Reads the current state of the object for the watches, which may not have reported writes of other clients yet. The request is a
    /// list, because a step with a watch has the permission to list.
    pub async fn refresh(&self) -> Result<(), ApiFailure> {
        let named = ListParams::default().fields(&format!("metadata.name={}", self.name));
        let list = retry_until_confirmed(Class::Forbidden, async || Ok(self.api().list(&named).await?)).await?;
        match (list.items.first(), &list.metadata.resource_version) {
            (Some(object), _) => self.assume(ResponseState::Object(object)),
            (None, Some(version)) => self.assume(ResponseState::Absent(version)),
            (None, None) => {}
        }
        Ok(())
    }

    fn assume(&self, answer: ResponseState<'_>) {
        self.watches.assume(&self.kind, &self.namespace, &self.name, answer);
    }

    /// Returns the kind and the name for messages, such as `StatefulSet db/etcd`.
    pub fn display_name(&self) -> String {
        let kind = &self.kind.resource.kind;
        if self.kind.namespaced {
            format!("{kind} {}/{}", self.namespace, self.name)
        } else {
            format!("{kind} {}", self.name)
        }
    }

    /// Creates the object. Unknown fields are an error, because the API server would ignore misspelled ones.
    pub async fn create(&self, manifest: &Value, mode: WriteMode) -> Result<DynamicObject, ApiFailure> {
        self.send(Method::POST, self.api().resource_url(), "application/json", manifest, "", mode).await
    }

    /// Patches the object or one of its subresources.
    pub async fn patch(
        &self,
        kind: PatchKind,
        subresource: Option<&str>,
        patch: &Value,
        mode: WriteMode,
    ) -> Result<DynamicObject, ApiFailure> {
        let api = self.api();
        let mut url = format!("{}/{}", api.resource_url(), self.name);
        if let Some(subresource) = subresource {
            url.push('/');
            url.push_str(subresource);
        }
        let send = |force| {
            let parameters = if force { "&force=true" } else { "" };
            self.send(Method::PATCH, &url, kind.content_type(), patch, parameters, mode)
        };
        match send(kind == (PatchKind::Apply { force: true })).await {
            Err(failure) if is_own_conflict(&failure) => send(true).await,
            answer => answer,
        }
    }

    /// Deletes the object if it still has this UID. Dependents are deleted in the background. Succeeds if the object no longer exists.
    /// `grace_seconds` replaces the grace period of the object.
    pub async fn delete_by_uid(&self, uid: &str, grace_seconds: Option<u32>) -> Result<(), ApiFailure> {
        self.delete_with(uid, DeleteParams { grace_period_seconds: grace_seconds, ..DeleteParams::background() }).await
    }

    /// Deletes the object like [`Self::delete_by_uid`], but a workload remains until its pods are deleted. Doesn't wait for the
    /// dependents of other kinds, because a custom controller can keep recreating them.
    pub async fn delete_with_pods(&self, uid: &str) -> Result<(), ApiFailure> {
        let resource = &self.kind.resource;
        let has_pods =
            matches!((&*resource.group, &*resource.kind), ("apps" | "batch", _) | ("", "ReplicationController"));
        self.delete_with(uid, if has_pods { DeleteParams::foreground() } else { DeleteParams::background() }).await
    }

    async fn delete_with(&self, uid: &str, params: DeleteParams) -> Result<(), ApiFailure> {
        let params = params.preconditions(Preconditions { uid: Some(uid.to_owned()), resource_version: None });
        let api = self.api();
        match retry_until_confirmed(Class::Forbidden, || async {
            api.delete(&self.name, &params).await.map_err(ApiFailure::from)
        })
        .await
        {
            Err(failure) if !matches!(failure.class, Class::NotFound | Class::Conflict) => Err(failure),
            _ => {
                self.assume(ResponseState::Deleted(uid));
                Ok(())
            }
        }
    }

    async fn send(
        &self,
        method: Method,
        url: &str,
        content_type: &str,
        body: &Value,
        parameters: &str,
        mode: WriteMode,
    ) -> Result<DynamicObject, ApiFailure> {
        let body = serde_json::to_vec(body).map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
        let parameters = format!("{parameters}{}", mode.query_parameters());
        let call = || async {
            let request = Request::builder()
                .method(&method)
                .uri(format!("{url}?fieldManager={RUN_FIELD_MANAGER}&fieldValidation=Strict{parameters}"))
                .header(http::header::CONTENT_TYPE, content_type)
                .body(body.clone())
                .map_err(|error| ApiFailure::definite(Class::Invalid, error.to_string()))?;
            let object = self.client.request(request).await?;
            check_uid(&object).map(|()| object)
        };
        // The caller repeats dry runs itself.
        if mode == WriteMode::DryRun {
            return call().await;
        }
        let object = retry_until_confirmed(Class::Forbidden, call).await?;
        let kind = &self.kind.resource.kind;
        if kind == "CustomResourceDefinition" && self.kind.resource.group == "apiextensions.k8s.io" {
            self.kinds.remove_defined_by(&object);
        }
        // A subresource can answer with an object of another kind that has the same resourceVersion, such as a Scale.
        let is_whole = object.types.as_ref().is_some_and(|types| types.kind == *kind);
        match &object.metadata.resource_version {
            Some(_) if is_whole => self.assume(ResponseState::Object(&object)),
            Some(version) => self.assume(ResponseState::Version(version)),
            None => {}
        }
        Ok(object)
    }
}

/// Returns why an object that is being deleted still exists.
pub fn describe_deletion(finalizers: &[impl Borrow<str>]) -> String {
    match finalizers.join(", ").as_str() {
        "" => "the object is being deleted".into(),
        "foregroundDeletion" => "waiting until the object's dependents, such as pods, are deleted".into(),
        names => format!("waiting for finalizers: {names}"),
    }
}

fn check_uid(object: &DynamicObject) -> Result<(), ApiFailure> {
    if uid(object).len() > MAX_UID {
        return Err(ApiFailure::definite(
            Class::Other,
            format!("the UID of an object must have at most {MAX_UID} bytes"),
        ));
    }
    Ok(())
}

/// Returns whether server-side apply conflicts only with earlier changes by runs. The server distinguishes those of `patch` and `scale`
/// steps from those of `apply` steps, although they have the same field manager.
fn is_own_conflict(failure: &ApiFailure) -> bool {
    let mut managers = failure.message.split(" with \"").skip(1).map(|rest| rest.split('"').next());
    failure.class == Class::Conflict
        && failure.message.contains("Apply failed with")
        && !failure.is_shortened()
        && managers.all(|manager| manager == Some(RUN_FIELD_MANAGER))
}

/// Options for a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteMode {
    Normal,
    /// The API server validates the request, but does not store the object.
    DryRun,
    /// The API server aborts the request after [`SHORT_TIMEOUT_SECONDS`]. After this time, a request without a response has no further
    /// effect.
    ShortTimeout,
}

impl WriteMode {
    fn query_parameters(self) -> String {
        match self {
            Self::Normal => String::new(),
            Self::DryRun => "&dryRun=All".into(),
            Self::ShortTimeout => format!("&timeout={SHORT_TIMEOUT_SECONDS}s"),
        }
    }
}

/// Format of a patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatchKind {
    /// Server-side apply.
    Apply {
        /// Whether to take over fields from other field managers.
        force: bool,
    },
    /// JSON merge patch (RFC 7386).
    Merge,
    /// JSON patch (RFC 6902).
    Json,
    /// Strategic merge patch.
    Strategic,
}

impl PatchKind {
    const fn content_type(self) -> &'static str {
        match self {
            Self::Apply { .. } => "application/apply-patch+yaml",
            Self::Merge => "application/merge-patch+json",
            Self::Json => "application/json-patch+json",
            Self::Strategic => "application/strategic-merge-patch+json",
        }
    }
}

impl From<PatchType> for PatchKind {
    fn from(type_: PatchType) -> Self {
        match type_ {
            PatchType::Merge => Self::Merge,
            PatchType::Json => Self::Json,
            PatchType::Strategic => Self::Strategic,
        }
    }
}

/// Returns whether a string is valid as one segment of a URL path. Results of expressions could otherwise address another object.
pub fn is_path_segment(text: &str) -> bool {
    !text.is_empty()
        && text.len() <= 253
        && !matches!(text, "." | "..")
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | ':' | '~'))
}

#[cfg(test)]
mod tests {
    use std::{convert::Infallible, sync::Arc};

    use k8s_openapi::api::core::v1::ConfigMap;
    use kube::{api::ApiResource, client::Body};
    use serde_json::json;

    use super::{super::client::ImpersonatingClients, *};

    #[tokio::test]
    async fn object_with_long_uid_is_rejected() {
        let respond = async |_: Request<Body>| {
            let object = json!({"metadata": {"uid": "a".repeat(MAX_UID + 1)}}).to_string();
            Ok::<_, Infallible>(http::Response::new(Body::from(object.into_bytes())))
        };
        let client = Client::new(tower::service_fn(respond), "n");
        let watches = Watches::new(ImpersonatingClients::new(client.clone()), Arc::new(|_| {}), Arc::new(|_, _| {}));
        let resource = ApiResource::erase::<ConfigMap>(&());
        let kind = Kind { resource, namespaced: true, watchable: true, scalable: false };
        let target =
            ObjectClient { kind, namespace: "n".into(), name: "a".into(), client, watches, kinds: Arc::default() };
        assert!(target.get().await.unwrap_err().message.contains("UID"));
        assert!(target.create(&json!({}), WriteMode::Normal).await.unwrap_err().message.contains("UID"));
    }

    #[test]
    fn object_name_is_one_path_segment() {
        for good in ["web", "system:node", "a.b-c"] {
            assert!(is_path_segment(good), "{good}");
        }
        for bad in ["", ".", "..", "a/b", "a?b", "a%2fb", "a b", "ä"] {
            assert!(!is_path_segment(bad), "{bad}");
        }
    }

    #[test]
    fn apply_conflicts_only_with_other_clients() {
        for (message, own) in [
            (r#"Apply failed with 1 conflict: conflict with "soak-run" using v1: .data.v"#, true),
            (
                r#"Apply failed with 1 conflict: conflict with "soak-run" with subresource "scale" using apps/v1: .spec.replicas"#,
                true,
            ),
            (r#"Apply failed with 1 conflict: conflict with "argocd" using v1: .data.v"#, false),
            (
                "Apply failed with 2 conflicts: conflicts with \"soak-run\" using v1:\n- .data.v\nconflicts with \"argocd\" using v1:\n- .data.w",
                false,
            ),
            ("the object has been modified", false),
        ] {
            assert_eq!(is_own_conflict(&ApiFailure::definite(Class::Conflict, message)), own, "{message}");
        }
    }
}
