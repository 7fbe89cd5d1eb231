//! Asks the cluster whether it would admit one of our pods.

use k8s_openapi::api::core::v1::{Pod, PodSpec};
use kube::{Api, api::PostParams};
use serde_json::Value;

use soak_api::text;
use soak_net::cluster::error::{Class, classify};

/// Returns the spec that a pod would get, with what webhooks add. It is `None` if the cluster gives no clear response.
///
/// # Errors
///
/// Returns the message of the policy that refuses the pod.
pub async fn try_pod(api: &Api<Pod>, manifest: Value) -> Result<Option<PodSpec>, String> {
    let Ok(pod) = serde_json::from_value(manifest) else { return Ok(None) };
    match api.create(&PostParams { dry_run: true, field_manager: None }, &pod).await.map_err(|error| classify(&error)) {
        Ok(pod) => Ok(pod.spec),
        Err(failure)
            if matches!(
                failure.class,
                Class::AdmissionDenied | Class::PodSecurity | Class::Invalid | Class::QuotaExceeded
            ) =>
        {
            Err(text::cut(&failure.message, text::MESSAGE))
        }
        Err(_) => Ok(None),
    }
}
