//! Stops the inspectors of a run that has ended.

use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams},
};

use super::{
    super::{fetch::render, usage},
    InspectorNames,
};
use crate::ephemeral::{self, State};
use soak_api::spec::selector;
use soak_expr::Scope;
use soak_net::cluster::{error::ApiFailure, object::is_path_segment, pages::Pages};
use soak_plan::monitor::{MAX_SUBJECTS, Source};

/// Stops the inspectors of a monitor. `namespace` is that of the run. Returns whether some are still starting, so that they can't be
/// stopped yet.
pub async fn stop_inspectors(
    client: Client,
    namespace: &str,
    source: &Source,
    scope: &Scope,
    names: &InspectorNames,
) -> Result<bool, String> {
    let Source::PodLeaks(monitor) = render(source, scope)? else { return Ok(false) };
    let namespace = monitor.namespace.as_deref().filter(|it| !it.is_empty()).unwrap_or(namespace);
    let all: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, &ApiResource::erase::<Pod>(&()));
    let api: Api<Pod> = Api::namespaced(client, namespace);
    let mut pages =
        Pages::new(&all, ListParams::default().labels_from(&selector::parse(&monitor.selector)?), 10 * MAX_SUBJECTS);
    let mut is_starting = false;
    while let Some(page) = pages.next().await.map_err(|error| ApiFailure::from(error).message)? {
        for pod in
            page.iter().filter(|pod| is_path_segment(&pod.name_any()) && pod.metadata.deletion_timestamp.is_none())
        {
            let is_running = usage::is_running(pod);
            let pod = &ephemeral::parse(pod);
            for (name, _) in names.of(pod) {
                is_starting |= ephemeral::state(pod, name) == Some(State::Starting) && is_running;
                if let Some(stopper) = ephemeral::stopper(pod, name) {
                    ephemeral::add(&api, pod, &stopper)
                        .await
                        .or_else(|it| if it.is_not_found() { Ok(()) } else { Err(it.message) })?;
                }
            }
        }
    }
    Ok(is_starting)
}
