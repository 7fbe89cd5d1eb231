//! Writes of statuses and finalizers. They fail if another client has changed the object.

use http::{HeaderValue, Request, header::ACCEPT};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{
    Client, Resource, ResourceExt,
    api::{GetParams, PartialObjectMeta, Patch, PatchParams, PostParams},
};
use serde::Serialize;
use serde_json::{Value, json};

use crate::controller::watched::metadata::WrittenMetadata;
use soak_api::names;

/// The operator already has the spec and the status, so it requests only the metadata.
const METADATA_ONLY: HeaderValue =
    HeaderValue::from_static("application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1");

/// Adds or removes the finalizer of the operator. Returns the new metadata.
///
/// # Errors
///
/// Returns a conflict and writes nothing if the resourceVersion of the stored object has changed.
pub async fn set_finalizer<K>(client: &Client, object: &K, present: bool) -> kube::Result<ObjectMeta>
where
    K: Resource<DynamicType = ()>,
{
    let (metadata, name) = (object.meta(), object.name_any());
    let mut finalizers = Vec::new();
    // The cache has only one of the finalizers of other clients.
    if object.finalizers().iter().any(|it| it != names::FINALIZER) {
        let read = request(object).get_metadata(&name, &GetParams::default()).map_err(kube::Error::BuildRequest)?;
        finalizers = client.request::<PartialObjectMeta>(read).await?.metadata.finalizers.unwrap_or_default();
        finalizers.retain(|it| it != names::FINALIZER);
    }
    if present {
        finalizers.push(names::FINALIZER.into());
    }
    let patch = Patch::Merge(json!({"metadata": {
        "uid": metadata.uid,
        "resourceVersion": metadata.resource_version,
        "finalizers": finalizers,
    }}));
    let parameters =
        PatchParams { field_manager: Some(names::OPERATOR_FIELD_MANAGER.into()), ..PatchParams::default() };
    send(client, request(object).patch(&name, &parameters, &patch)).await
}

fn request<K: Resource<DynamicType = ()>>(object: &K) -> kube::core::Request {
    kube::core::Request::new(K::url_path(&(), object.meta().namespace.as_deref()))
}

/// Replaces the stored status of `object` with the status in `body`. Returns the new metadata.
///
/// # Errors
///
/// Returns a conflict and writes nothing if the resourceVersion of the stored object has changed.
pub async fn replace_status<K>(client: &Client, object: &K, body: &impl Serialize) -> kube::Result<ObjectMeta>
where
    K: Resource<DynamicType = ()>,
{
    let body = serde_json::to_vec(body).map_err(kube::Error::SerdeError)?;
    let parameters = PostParams { field_manager: Some(names::OPERATOR_FIELD_MANAGER.into()), ..PostParams::default() };
    send(client, request(object).replace_subresource("status", &object.name_any(), &parameters, body)).await
}

/// Changes the stored status with a merge patch. Returns the new metadata.
///
/// # Errors
///
/// Returns a conflict and writes nothing if the patch has another resourceVersion than the stored object.
pub async fn patch_status<K>(client: &Client, object: &K, patch: &Value) -> kube::Result<ObjectMeta>
where
    K: Resource<DynamicType = ()>,
{
    let parameters =
        PatchParams { field_manager: Some(names::OPERATOR_FIELD_MANAGER.into()), ..PatchParams::default() };
    send(client, request(object).patch_subresource("status", &object.name_any(), &parameters, &Patch::Merge(patch)))
        .await
}

/// Sends a write and returns only the metadata of the object. The operator already has the spec, which can be large.
async fn send(
    client: &Client,
    request: Result<Request<Vec<u8>>, kube::core::request::Error>,
) -> kube::Result<ObjectMeta> {
    let mut request = request.map_err(kube::Error::BuildRequest)?;
    request.headers_mut().insert(ACCEPT, METADATA_ONLY);
    let written: WrittenMetadata = client.request(request).await?;
    Ok(written.metadata)
}
