//! Contents of the pod template of a workload.

use std::collections::BTreeSet;

use kube::api::DynamicObject;
use serde_json::Value;

use soak_api::{checkpoint::WorkloadState, names::label, records::digest, text};
use soak_net::cluster::kinds::uid;

const CONTAINERS: [&str; 2] = ["initContainers", "containers"];
/// Maximum number of containers that are compared one by one.
const MAX_CONTAINERS: usize = 16;

/// Returns the state of a workload, without the annotation with which a test restarts it.
pub(super) fn describe(workload: &DynamicObject) -> WorkloadState {
    let spec = &workload.data["spec"];
    let mut state =
        WorkloadState { uid: uid(workload).into(), has_replicas: spec["replicas"] != 0, ..WorkloadState::default() };
    let mut add =
        |part: String, value: &Value| state.template.insert(part, text::tail(&digest(&value.to_string()), 12).into());
    let (metadata, mut pod) =
        (&spec["template"]["metadata"], spec["template"]["spec"].as_object().cloned().unwrap_or_default());
    let mut annotations = metadata["annotations"].as_object().cloned().unwrap_or_default();
    annotations.retain(|name, _| name != label::RESTARTED_BY);
    add("its annotations".into(), &annotations.into());
    add("its labels".into(), &metadata["labels"]);
    let containers = CONTAINERS.iter().filter_map(|list| pod.remove(*list)?.as_array().cloned()).flatten();
    for mut container in containers.take(MAX_CONTAINERS) {
        let [name, image] = ["name", "image"].map(|field| container.get_mut(field).map_or_default(Value::take));
        let name = name.as_str().unwrap_or_default();
        add(format!("the container {name}"), &container);
        state.images.insert(name.into(), text::cut(image.as_str().unwrap_or_default(), text::MESSAGE));
    }
    add("the spec of its pods".into(), &pod.into());
    // The template of such a Rollout is in a Deployment.
    if spec["workloadRef"].is_object() {
        add("its template".into(), &workload.data["status"]["currentPodHash"]);
    }
    state
}

/// Returns the words in the environment and the arguments of the containers, which can be the names of Services.
pub(super) fn words(workload: &DynamicObject) -> BTreeSet<String> {
    let list = |value: &'_ Value| value.as_array().cloned().unwrap_or_default();
    let mut found = BTreeSet::new();
    for container in CONTAINERS.iter().flat_map(|field| list(&workload.data["spec"]["template"]["spec"][field])) {
        let variables = list(&container["env"]).into_iter().map(|variable| variable["value"].clone());
        for value in variables.chain(list(&container["args"])).chain(list(&container["command"]).into_iter().skip(1)) {
            let words = value.as_str().unwrap_or_default().split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
            found.extend(words.map(str::to_owned));
        }
    }
    found
}
