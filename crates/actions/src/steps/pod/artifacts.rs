//! Adds a volume and a sidecar to a pod, so that the operator can read its artifacts.

use serde_json::{Value, json};

use super::manifest::add_env;
use crate::steps::objects::manifest::{coerce_all_to_strings, coerce_to_string};
use soak_api::{
    names::ARTIFACTS_CONTAINER,
    spec::step::{Artifacts, DEFAULT_DIRECTORY},
};
use soak_helper::{PROGRAM, artifacts::Glob};

/// Volume that contains the artifacts.
const VOLUME: &str = "soak-artifacts";
/// Size from which the kubelet evicts the pod, to protect the node's disk.
const SIZE_LIMIT: &str = "1Gi";
/// User of the sidecar if the pod runs as root.
const DEFAULT_USER: u64 = 65_532;

/// Converts the fields that require strings.
pub(crate) fn coerce_strings(artifacts: &mut Value) {
    coerce_all_to_strings(artifacts.get_mut("paths"));
    if let Some(directory) = artifacts.get_mut("directory") {
        coerce_to_string(directory);
    }
}

/// Adds the volume and the sidecar to a complete manifest. The sidecar needs no permissions.
///
/// The kubelet stops sidecars in reverse order, so the last one stops directly after the step's container.
///
/// # Errors
///
/// Returns an error that names the invalid field.
pub(crate) fn add(pod: &mut Value, artifacts: &Artifacts, image: Option<&str>) -> Result<(), String> {
    let Artifacts { directory, paths, max_bytes: _ } = artifacts;
    let image =
        image.ok_or("artifacts: require the operator's image; the administrator can set it with --helper-image")?;
    let directory = directory.as_deref().unwrap_or(DEFAULT_DIRECTORY);
    if !directory.starts_with('/') || directory.split('/').any(|part| part == "..") || directory.contains(':') {
        return Err(format!("artifacts.directory: `{directory}` must be an absolute path such as {DEFAULT_DIRECTORY}"));
    }
    for (index, path) in paths.iter().enumerate() {
        path.parse::<Glob>().map_err(|problem| format!("artifacts.paths[{index}]: {problem}"))?;
    }
    let mut command = vec![PROGRAM.to_owned(), "artifacts".into(), "--folder".into(), DEFAULT_DIRECTORY.into()];
    command.extend(["--max-bytes".into(), artifacts.max_bytes().to_string()]);
    // One argument, so that a pattern that starts with a dash is not parsed as an option.
    command.extend(paths.iter().map(|path| format!("--path={path}")));

    let (user, group) = (user_or_group_id(pod, "runAsUser"), user_or_group_id(pod, "runAsGroup"));
    let main =
        pod.pointer_mut("/spec/containers/0").ok_or("template.spec.containers: at least one container is required")?;
    add_env(main, &[("SOAK_ARTIFACTS", directory.to_owned())]);
    push(main, "volumeMounts", json!({"name": VOLUME, "mountPath": directory}));
    let spec = &mut pod["spec"];
    push(spec, "volumes", json!({"name": VOLUME, "emptyDir": {"sizeLimit": SIZE_LIMIT}}));
    let mut security = json!({
        "runAsNonRoot": true, "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
        "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"},
    });
    for (field, id) in [("runAsUser", user), ("runAsGroup", group)] {
        if let Some(id) = id {
            security[field] = json!(id);
        }
    }
    push(
        spec,
        "initContainers",
        json!({
            "name": ARTIFACTS_CONTAINER,
            "image": image,
            "command": command,
            "restartPolicy": "Always",
            "resources": {"requests": {"cpu": "5m", "memory": "16Mi"}, "limits": {"cpu": "1", "memory": "64Mi"}},
            "securityContext": security,
            "volumeMounts": [{"name": VOLUME, "mountPath": DEFAULT_DIRECTORY, "readOnly": true}],
        }),
    );
    Ok(())
}

/// Returns the user or group of the first container, so that the sidecar can read files that only their owner may read. Replaces root with
/// another user. Returns `None` if the pod specifies none, so that the image or the admission decides.
fn user_or_group_id(pod: &Value, field: &str) -> Option<u64> {
    let paths = ["/spec/containers/0/securityContext", "/spec/securityContext"];
    let id = paths.iter().find_map(|path| pod.pointer(path)?.get(field)?.as_u64())?;
    Some(if id == 0 { DEFAULT_USER } else { id })
}

fn push(object: &mut Value, list: &str, item: Value) {
    match &mut object[list] {
        Value::Array(items) => items.push(item),
        other => *other = json!([item]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod() -> Value {
        json!({"spec": {
            "containers": [
                {"name": "main", "env": [{"name": "A", "value": "1"}], "securityContext": {"runAsUser": 1000}},
                {"name": "other"}],
            "initContainers": [{"name": "theirs"}],
        }})
    }

    #[test]
    fn artifacts_command_is_valid_for_operator_binary() {
        let artifacts = Artifacts {
            directory: Some("/results".into()),
            paths: vec!["*.json".into(), "-odd/**".into()],
            max_bytes: Some(77),
        };
        let mut pod = pod();
        add(&mut pod, &artifacts, Some("own:1")).unwrap();
        let spec = &pod["spec"];
        assert_eq!(spec["containers"][0]["volumeMounts"][0]["mountPath"], "/results");
        assert_eq!(spec["containers"][0]["env"][0], json!({"name": "SOAK_ARTIFACTS", "value": "/results"}));
        assert_eq!(spec["containers"][0]["env"][1]["name"], "A");
        assert!(spec["containers"][1].get("volumeMounts").is_none());
        let helper = &spec["initContainers"][1];
        assert_eq!((&helper["image"], &helper["restartPolicy"]), (&json!("own:1"), &json!("Always")));
        assert_eq!(helper["securityContext"]["runAsUser"], 1000, "the owner of the files");
        assert_eq!(helper["volumeMounts"][0]["readOnly"], true);
        let soak_helper::Command::Artifacts(arguments) = soak_helper::parse_command(&helper["command"]).unwrap() else {
            panic!("expected the artifacts program");
        };
        assert_eq!((arguments.folder.to_str(), arguments.max_bytes), (Some(DEFAULT_DIRECTORY), 77));
        assert!(arguments.paths[1].matches("-odd/a/b") && arguments.paths[0].matches("x.json"));
    }

    #[test]
    fn artifacts_container_never_runs_as_root() {
        let mut pod = pod();
        pod["spec"]["containers"][0]["securityContext"]["runAsUser"] = json!(0);
        add(&mut pod, &Artifacts::default(), Some("own:1")).unwrap();
        assert_eq!(pod["spec"]["initContainers"][1]["securityContext"]["runAsUser"], DEFAULT_USER);
        let mut silent = json!({"spec": {"containers": [{"name": "main"}]}});
        add(&mut silent, &Artifacts::default(), Some("own:1")).unwrap();
        let security = &silent["spec"]["initContainers"][0]["securityContext"];
        assert!(
            security.get("runAsUser").is_none() && security["runAsNonRoot"] == true,
            "the image or the admission sets the user"
        );
    }

    #[test]
    fn invalid_artifacts_error_names_field() {
        for (artifacts, image, expected) in [
            (Artifacts::default(), None, "--helper-image"),
            (Artifacts { directory: Some("results".into()), ..Artifacts::default() }, Some("i"), "artifacts.directory"),
            (
                Artifacts { paths: vec!["*".into(), "../x".into()], ..Artifacts::default() },
                Some("i"),
                "artifacts.paths[1]",
            ),
        ] {
            let problem = add(&mut pod(), &artifacts, image).unwrap_err();
            assert!(problem.contains(expected), "{problem}");
        }
    }
}
