//! Writes of statuses and finalizers. They fail if another client has changed the object.

use http::{HeaderValue, Request, header::ACCEPT};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{GetParams, PartialObjectMeta, Patch, PatchParams, PostParams},
};
use serde::Serialize;
use serde_json::json;

use crate::controller::watched::cached_run::WrittenMetadata;
use soak_api::{RunState, SoakRun, names};

/// The operator already has the spec and the status, so it requests only the metadata.
const METADATA_ONLY: HeaderValue =
    HeaderValue::from_static("application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1");

/// Body of a status update. It contains only the fields of the spec that the schema requires.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct StatusUpdate<'a> {
    api_version: &'a str,
    kind: &'a str,
    metadata: Precondition<'a>,
    spec: RequiredSpec<'a>,
    status: &'a RunState,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Precondition<'a> {
    name: &'a str,
    namespace: Option<&'a str>,
    uid: Option<&'a str>,
    resource_version: Option<&'a str>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RequiredSpec<'a> {
    service_account_name: &'a str,
    phases: [(); 0],
}

/// Replaces the stored status with the status of `run`. Returns the new metadata.
///
/// # Errors
///
/// Returns a conflict and writes nothing if the resourceVersion of the stored run has changed.
pub async fn replace_run_status(client: &Client, run: &SoakRun) -> kube::Result<ObjectMeta> {
    let metadata = &run.metadata;
    let name = metadata.name.as_deref().unwrap_or_default();
    if soak_api::test_switches::is_disabled("precondition") {
        let api: Api<SoakRun> = Api::namespaced(client.clone(), metadata.namespace.as_deref().unwrap_or_default());
        let patch = Patch::Merge(json!({"status": run.status}));
        return Ok(api.patch_status(name, &PatchParams::default(), &patch).await?.metadata);
    }
    let default_status = RunState::default();
    let body = StatusUpdate {
        api_version: &SoakRun::api_version(&()),
        kind: &SoakRun::kind(&()),
        metadata: Precondition {
            name,
            namespace: metadata.namespace.as_deref(),
            uid: metadata.uid.as_deref(),
            resource_version: metadata.resource_version.as_deref(),
        },
        spec: RequiredSpec { service_account_name: &run.spec.service_account_name, phases: [] },
        status: run.status.as_ref().unwrap_or(&default_status),
    };
    let body = serde_json::to_vec(&body).map_err(kube::Error::SerdeError)?;
    let parameters = PostParams { field_manager: Some(names::OPERATOR_FIELD_MANAGER.into()), ..PostParams::default() };
    let request = request(run).replace_subresource("status", name, &parameters, body);
    send(client, request).await
}

/// Reports in the status of a run why its first reconcile waits. The first decision replaces the message.
///
/// # Errors
///
/// Returns a conflict and writes nothing if the resourceVersion of the stored run has changed.
pub async fn report_waiting(client: &Client, run: &ObjectMeta, reason: &str, message: &str) -> kube::Result<()> {
    let patch = Patch::Merge(json!({
        "metadata": {"uid": run.uid, "resourceVersion": run.resource_version},
        "status": {"reason": reason, "message": message},
    }));
    let parameters =
        PatchParams { field_manager: Some(names::OPERATOR_FIELD_MANAGER.into()), ..PatchParams::default() };
    let request = kube::core::Request::new(SoakRun::url_path(&(), run.namespace.as_deref()));
    let name = run.name.as_deref().unwrap_or_default();
    send(client, request.patch_subresource("status", name, &parameters, &patch)).await.map(drop)
}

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

/// Replaces the stored status of an injection, schedule or template with the status of `object`. Returns the new
/// metadata.
///
/// # Errors
///
/// Returns a conflict and writes nothing if the resourceVersion of the stored object has changed.
pub async fn replace_status<K>(client: &Client, object: &K) -> kube::Result<ObjectMeta>
where
    K: Resource<DynamicType = ()> + Serialize,
{
    let body = serde_json::to_vec(object).map_err(kube::Error::SerdeError)?;
    let parameters = PostParams { field_manager: Some(names::OPERATOR_FIELD_MANAGER.into()), ..PostParams::default() };
    send(client, request(object).replace_subresource("status", &object.name_any(), &parameters, body)).await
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
