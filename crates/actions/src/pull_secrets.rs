//! Lets pods pull the operator's image from a private registry.
//!
//! The administrator names Secrets that exist in the namespaces of the pods. Only the kubelet reads them.

use kube::{Client, api::PostParams, core::Request};
use serde_json::{Value, json};

use soak_net::cluster::error::ApiFailure;

/// Adds pull secrets to the manifest of a pod that runs only the operator's image.
pub(crate) fn add(pod: &mut Value, names: &[String]) {
    let mut secrets = pod["spec"]["imagePullSecrets"].as_array().cloned().unwrap_or_default();
    for secret in names.iter().map(|name| json!({"name": name})) {
        if !secrets.contains(&secret) {
            secrets.push(secret);
        }
    }
    if !secrets.is_empty() {
        pod["spec"]["imagePullSecrets"] = secrets.into();
    }
}

/// Returns the manifest of a pod with the pull secrets that it would have anyway, and with further ones.
///
/// A pod with its own pull secrets doesn't get those of its service account, which the user's image may need. A dry run finds them without
/// a permission to read the account.
pub(crate) async fn add_to_defaults(
    client: &Client,
    namespace: &str,
    mut pod: Value,
    names: &[String],
) -> Result<Value, ApiFailure> {
    if names.is_empty() {
        return Ok(pod);
    }
    let pods = Request::new(format!("/api/v1/namespaces/{namespace}/pods"));
    let request = pods.create(&PostParams { dry_run: true, ..PostParams::default() }, pod.to_string().into_bytes());
    let preview: Value = client.request(request.map_err(kube::Error::BuildRequest)?).await?;
    pod["spec"]["imagePullSecrets"] = preview["spec"]["imagePullSecrets"].clone();
    add(&mut pod, names);
    Ok(pod)
}

/// Returns the kubelet's message about a waiting container with the operator's image. If the pull has failed, the cure comes first, because
/// long messages are cut.
pub(crate) fn explain(reason: &str, message: &str) -> String {
    match reason {
        "ErrImagePull" | "ImagePullBackOff" => format!(
            "can't pull the operator's image; a private registry needs the chart value helperImagePullSecrets, and its Secrets in the pod's namespace: {message}"
        ),
        _ => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_of_pod_are_kept_and_none_is_repeated() {
        let mut pod = json!({"spec": {"imagePullSecrets": [{"name": "team"}]}});
        add(&mut pod, &["platform".into(), "team".into()]);
        assert_eq!(pod["spec"]["imagePullSecrets"], json!([{"name": "team"}, {"name": "platform"}]));
        let mut pod = json!({"spec": {}});
        add(&mut pod, &[]);
        assert_eq!(pod, json!({"spec": {}}));
    }
}
