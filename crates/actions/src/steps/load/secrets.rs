//! Brings changed Secrets to a worker within seconds.
//!
//! The kubelet updates the files of a pod when the pod changes, and otherwise only after about a minute. Tokens can expire sooner. Roles
//! allow only `get` on single Secrets, so this module polls.

use std::{collections::BTreeSet, time::Duration};

use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::{
    Api,
    api::{Patch, PatchParams},
};
use serde_json::json;
use tokio::time::sleep;

use super::manifest::VALUES_VOLUME;
use soak_limits::memory;

/// Time between two reads of a Secret.
const INTERVAL: Duration = Duration::from_secs(5);
/// The same after a failed request. The kubelet is as fast as that.
const RETRY_INTERVAL: Duration = Duration::from_mins(1);
/// Annotation of the pod with the versions of its Secrets.
const ANNOTATION: &str = "soak.dev/secret-versions";

/// Changes the pod whenever one of its Secrets has changed. Returns only if it has no Secret.
pub(super) async fn follow(pods: &Api<Pod>, namespace: &str, pod: &str) {
    sleep(INTERVAL).await;
    let names = loop {
        match memory::scope(pods.get(pod)).await {
            Ok(pod) => break secret_names(pod),
            Err(_) => sleep(RETRY_INTERVAL).await,
        }
    };
    if names.is_empty() {
        return;
    }
    let (secrets, mut known) = (Api::<Secret>::namespaced(pods.clone().into_client(), namespace), String::new());
    loop {
        let update = async {
            let mut versions = Vec::new();
            for name in &names {
                versions.extend(secrets.get_metadata_opt(name).await?.and_then(|it| it.metadata.resource_version));
            }
            let versions = versions.join(",");
            if versions != known {
                let patch = Patch::Merge(json!({"metadata": {"annotations": {ANNOTATION: versions}}}));
                pods.patch_metadata(pod, &PatchParams::default(), &patch).await?;
                known = versions;
            }
            Ok::<(), kube::Error>(())
        };
        let has_failed = memory::scope(update).await.is_err();
        sleep(if has_failed { RETRY_INTERVAL } else { INTERVAL }).await;
    }
}

fn secret_names(pod: Pod) -> BTreeSet<String> {
    let mut volumes = pod.spec.and_then(|spec| spec.volumes).into_iter().flatten();
    let sources = volumes.find(|volume| volume.name == VALUES_VOLUME).and_then(|volume| volume.projected?.sources);
    sources.into_iter().flatten().filter_map(|source| Some(source.secret?.name)).collect()
}
