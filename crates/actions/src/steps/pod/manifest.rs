//! Builds the pod of an attempt from the short form, the template and the required fields.

use serde_json::{Map, Value, json};

use super::artifacts;
use crate::{
    declared_containers,
    steps::objects::manifest::{as_object, coerce_all_to_strings, merge},
};
use soak_api::{names::label, spec::step::PodStep};

/// Directory in which the `files` of a step are mounted.
pub(crate) const FILES_PATH: &str = "/soak/files";
const FILES_VOLUME: &str = "soak-files";
/// Name of the first container, unless the template sets another name.
const MAIN_CONTAINER: &str = "main";
/// Maximum total size of the files of a pod. Kubernetes limits all annotations together to 262,144 bytes.
pub(crate) const MAX_FILES_BYTES: usize = 200_000;

/// Values for a pod that do not come from the step.
pub(crate) struct PodParts<'a> {
    pub(crate) name: String,
    pub(crate) namespace: &'a str,
    /// `None` on another cluster, where the run does not exist.
    pub(crate) owner: Option<Value>,
    /// `None` to use the default service account of the namespace.
    pub(crate) service_account: Option<&'a str>,
    pub(crate) labels: Vec<(&'static str, String)>,
    pub(crate) annotations: Vec<(&'static str, String)>,
    pub(crate) env: Vec<(&'static str, String)>,
    pub(crate) deadline_seconds: u64,
    /// Image of the operator, if it is known.
    pub(crate) helper_image: Option<&'a str>,
}

/// Builds the manifest of a pod. `pod` is the step as JSON, with its expressions evaluated.
///
/// # Errors
///
/// Returns an error that names the invalid field.
pub(crate) fn build(mut pod: Value, parts: PodParts<'_>) -> Result<Value, String> {
    for list in ["command", "args"] {
        coerce_all_to_strings(pod.get_mut(list));
    }
    coerce_all_to_strings(pod.get_mut("files"));
    for field in ["image", "outputsFile"] {
        if let Some(value) = pod.get_mut(field) {
            crate::steps::objects::manifest::coerce_to_string(value);
        }
    }
    if let Some(artifacts) = pod.get_mut("artifacts") {
        artifacts::coerce_strings(artifacts);
    }
    let PodStep {
        cluster: _,
        image,
        command,
        args,
        env,
        resources,
        files,
        outputs_file,
        accepted_exit_codes: _,
        artifacts,
        template,
    } = serde_json::from_value(pod).map_err(|error| error.to_string())?;

    let mut main = Map::from_iter([("name".to_owned(), json!(MAIN_CONTAINER))]);
    let mut put = |field: &str, value: Value| main.insert(field.to_owned(), value);
    if let Some(image) = image {
        put("image", json!(image));
    }
    if !command.is_empty() {
        put("command", json!(command));
    }
    if !args.is_empty() {
        put("args", json!(args));
    }
    if !env.is_empty() {
        put("env", json!(env));
    }
    if let Some(resources) = resources {
        put("resources", resources);
    }
    let mut base = json!({"metadata": {}, "spec": {"containers": []}});
    if !files.is_empty() {
        put("volumeMounts", json!([{"name": FILES_VOLUME, "mountPath": FILES_PATH, "readOnly": true}]));
        add_files(&mut base, &files)?;
    }
    base["spec"]["containers"] = json!([main]);

    let mut manifest = match template {
        Some(template) => merge_template(base, template)?,
        None => base,
    };
    let helper_image = parts.helper_image;
    set_required_fields(&mut manifest, parts, outputs_file);
    declared_containers::annotate(&mut manifest);
    if let Some(artifacts) = artifacts {
        artifacts::add(&mut manifest, &artifacts, helper_image)?;
    }
    Ok(manifest)
}

/// Stores files in annotations, so that no ConfigMap must be created and deleted.
fn add_files(base: &mut Value, files: &std::collections::BTreeMap<String, String>) -> Result<(), String> {
    let bytes: usize = files.iter().map(|(name, text)| name.len() + text.len()).sum();
    if bytes > MAX_FILES_BYTES {
        return Err(format!(
            "files: must have at most {MAX_FILES_BYTES} bytes in total, but have {bytes}; use an image or a ConfigMap for larger files"
        ));
    }
    let mut items = Vec::new();
    let mut annotations = Map::new();
    for (name, text) in files {
        let is_alphanumeric = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
        let is_valid = name.len() <= 63
            && is_alphanumeric(name.chars().next())
            && is_alphanumeric(name.chars().next_back())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
        if !is_valid {
            return Err(format!(
                "files: `{name}` must have up to 63 letters, digits, `-`, `_` and `.`, and start and end with a letter or digit"
            ));
        }
        let annotation = format!("{}{name}", label::FILE_PREFIX);
        items.push(json!({"path": name, "fieldRef": {"fieldPath": format!("metadata.annotations['{annotation}']")}}));
        annotations.insert(annotation, json!(text));
    }
    base["metadata"]["annotations"] = Value::Object(annotations);
    // 0555 makes scripts executable.
    base["spec"]["volumes"] = json!([{"name": FILES_VOLUME, "downwardAPI": {"defaultMode": 0o555, "items": items}}]);
    Ok(())
}

/// Merges the template into the manifest. Its first container changes the first container of the short form, even if the names differ.
pub(crate) fn merge_template(mut base: Value, mut template: Value) -> Result<Value, String> {
    let fields = template.as_object().ok_or("template: must be an object")?;
    if let Some(unknown) =
        fields.keys().find(|field| !matches!(field.as_str(), "metadata" | "spec" | "apiVersion" | "kind"))
    {
        return Err(format!("template.{unknown}: unknown field; a pod template has metadata and spec"));
    }
    check_containers(&template)?;
    if let Some(containers) = template.pointer_mut("/spec/containers").and_then(Value::as_array_mut)
        && let Some(first) = containers.first_mut()
    {
        let main = &base["spec"]["containers"][0];
        let conflicts = |field: &&str| {
            ![&Value::Null, &json!([]), &json!(""), &first[field]].contains(&&main[field]) && !first[field].is_null()
        };
        if let Some(field) = ["image", "command", "args"].into_iter().find(conflicts) {
            return Err(format!(
                "template.spec.containers[0].{field}: must not replace the step's {field}; put sidecars into initContainers with restartPolicy Always"
            ));
        }
        if first.get("name").is_none() {
            first["name"] = json!(MAIN_CONTAINER);
        }
        let name = first["name"].clone();
        base["spec"]["containers"][0]["name"] = name;
    }
    merge(&mut base, template);
    Ok(base)
}

/// Checks the containers of a pod template before the operator adds its fields to each one.
pub(crate) fn check_containers(template: &Value) -> Result<(), String> {
    const MAX_CONTAINERS: usize = 64;
    for list in ["containers", "initContainers"] {
        let containers = &template["spec"][list];
        let is_valid = |items: &Vec<Value>| items.len() <= MAX_CONTAINERS && items.iter().all(Value::is_object);
        if !containers.is_null() && !containers.as_array().is_some_and(is_valid) {
            return Err(format!("template.spec.{list}: must have at most {MAX_CONTAINERS} items, which are objects"));
        }
    }
    Ok(())
}

/// Sets the fields that a template can't change.
fn set_required_fields(manifest: &mut Value, parts: PodParts<'_>, outputs_file: Option<String>) {
    let PodParts {
        name,
        namespace,
        owner,
        service_account,
        labels,
        annotations,
        env,
        deadline_seconds,
        helper_image: _,
    } = parts;
    manifest["apiVersion"] = json!("v1");
    manifest["kind"] = json!("Pod");
    let metadata = as_object(&mut manifest["metadata"]);
    metadata.remove("generateName");
    metadata.insert("name".into(), json!(name));
    metadata.insert("namespace".into(), json!(namespace));
    metadata.insert("ownerReferences".into(), json!(owner.into_iter().collect::<Vec<_>>()));
    let map = as_object(metadata.entry("labels").or_insert(Value::Null));
    map.extend(labels.into_iter().map(|(key, value)| (key.to_owned(), json!(value))));
    let map = as_object(metadata.entry("annotations").or_insert(Value::Null));
    map.extend(annotations.into_iter().map(|(key, value)| (key.to_owned(), json!(value))));
    coerce_all_to_strings(metadata.get_mut("labels"));
    coerce_all_to_strings(metadata.get_mut("annotations"));

    let spec = as_object(&mut manifest["spec"]);
    // The operator retries steps. The kubelet must not restart containers, because the attempt would run twice.
    spec.insert("restartPolicy".into(), json!("Never"));
    if let Some(account) = service_account {
        spec.entry("serviceAccountName").or_insert(json!(account));
    }
    // The kubelet enforces this deadline even while the operator is down.
    let template_deadline = spec.get("activeDeadlineSeconds").and_then(Value::as_u64).unwrap_or(u64::MAX);
    spec.insert("activeDeadlineSeconds".into(), json!(deadline_seconds.max(1).min(template_deadline)));
    if let (Some(path), Some(main)) =
        (outputs_file, spec.get_mut("containers").and_then(|containers| containers.get_mut(0)))
    {
        main["terminationMessagePath"] = json!(path);
    }
    for list in ["containers", "initContainers"] {
        for container in spec.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten() {
            add_env(container, &env);
            if let Some(fields) = container.as_object_mut() {
                // The message of a failed container without a termination message is the end of its log.
                fields.entry("terminationMessagePolicy").or_insert(json!("FallbackToLogsOnError"));
            }
            coerce_all_to_strings(container.get_mut("command"));
            coerce_all_to_strings(container.get_mut("args"));
        }
    }
}

/// Adds variables at the start of a container's environment, so that its own variables can refer to them.
pub(crate) fn add_env(container: &mut Value, env: &[(&'static str, String)]) {
    if !container.is_object() {
        return;
    }
    let existing = container.get_mut("env").and_then(Value::as_array_mut).map_or_default(std::mem::take);
    let mut all: Vec<Value> = env.iter().map(|(name, value)| json!({"name": name, "value": value})).collect();
    for mut entry in existing {
        if env.iter().any(|(name, _)| entry["name"] == *name) {
            continue;
        }
        if let Some(value) = entry.get_mut("value") {
            crate::steps::objects::manifest::coerce_to_string(value);
        }
        all.push(entry);
    }
    container["env"] = Value::Array(all);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts() -> PodParts<'static> {
        PodParts {
            name: "run-load-c3-0123456789".into(),
            namespace: "team",
            owner: Some(json!({"kind": "SoakRun", "name": "run", "uid": "u", "controller": true})),
            service_account: Some("soak"),
            labels: vec![(label::RUN_UID, "u".into()), (label::STEP, "load".into())],
            annotations: vec![(label::STEP, "load".into())],
            env: vec![("SOAK_RUN", "run".into()), ("SOAK_CYCLE", "3".into())],
            deadline_seconds: 90,
            helper_image: None,
        }
    }

    #[test]
    fn short_form_creates_complete_pod() {
        let pod = build(
            json!({"image": "i", "args": ["--cycle", 3], "files": {"run.sh": "echo"}, "outputsFile": "/out"}),
            parts(),
        )
        .unwrap();
        let main = &pod["spec"]["containers"][0];
        assert_eq!(main["args"], json!(["--cycle", "3"]), "numbers become strings");
        assert_eq!(main["terminationMessagePath"], "/out");
        assert_eq!(main["env"][1], json!({"name": "SOAK_CYCLE", "value": "3"}));
        assert_eq!(pod["spec"]["restartPolicy"], "Never");
        assert_eq!(pod["spec"]["serviceAccountName"], "soak");
        assert_eq!(pod["spec"]["activeDeadlineSeconds"], 90);
        assert_eq!(pod["metadata"]["annotations"]["files.soak.dev/run.sh"], "echo");
        assert_eq!(pod["spec"]["volumes"][0]["downwardAPI"]["defaultMode"], 0o555);
        assert!(pod["spec"].get("automountServiceAccountToken").is_none());
        assert!(pod["metadata"]["ownerReferences"][0].get("blockOwnerDeletion").is_none());
    }

    #[test]
    fn template_overrides_short_form_but_not_required_fields() {
        let template = json!({
            "metadata": {"name": "mine", "namespace": "other", "labels": {"soak.dev/run-uid": "forged", "team": "a"}, "ownerReferences": []},
            "spec": {
                "restartPolicy": "Always", "serviceAccountName": "builder", "activeDeadlineSeconds": 30,
                "containers": [
                    {"name": "k6", "env": [{"name": "SOAK_CYCLE", "value": "99"}, {"name": "B", "value": "2"}], "resources": {"limits": {"cpu": "1"}}},
                    {"name": "sidecar", "image": "s"}],
                "volumes": [{"name": "data", "emptyDir": {}}],
            },
        });
        let step = json!({"image": "i", "env": [{"name": "A", "value": "1"}], "files": {"f": "x"}, "resources": {"requests": {"cpu": "1"}}, "template": template});
        let pod = build(step, parts()).unwrap();
        let metadata = &pod["metadata"];
        assert_eq!((&metadata["name"], &metadata["namespace"]), (&json!("run-load-c3-0123456789"), &json!("team")));
        assert_eq!(metadata["labels"]["soak.dev/run-uid"], "u");
        assert_eq!(metadata["labels"]["team"], "a");
        assert_eq!(metadata["ownerReferences"][0]["kind"], "SoakRun");
        let spec = &pod["spec"];
        assert_eq!(
            (&spec["restartPolicy"], &spec["serviceAccountName"], &spec["activeDeadlineSeconds"]),
            (&json!("Never"), &json!("builder"), &json!(30))
        );
        let containers = spec["containers"].as_array().unwrap();
        assert_eq!(containers.len(), 2);
        assert_eq!(metadata["annotations"][label::CONTAINERS], "k6,sidecar");
        assert_eq!((&containers[0]["name"], &containers[0]["image"]), (&json!("k6"), &json!("i")));
        assert_eq!(containers[0]["resources"], json!({"limits": {"cpu": "1"}, "requests": {"cpu": "1"}}));
        let names: Vec<&str> =
            containers[0]["env"].as_array().unwrap().iter().filter_map(|entry| entry["name"].as_str()).collect();
        assert_eq!(names, ["SOAK_RUN", "SOAK_CYCLE", "A", "B"]);
        assert_eq!(containers[0]["env"][1]["value"], "3", "a template can't change the variables of the attempt");
        assert_eq!(containers[1]["env"][0]["name"], "SOAK_RUN");
        assert_eq!(spec["volumes"].as_array().unwrap().len(), 2);
    }

    #[test]
    fn invalid_pod_error_names_field() {
        assert!(build(json!({"image": "i", "files": {"../x": ""}}), parts()).unwrap_err().contains("files: `../x`"));
        assert!(
            build(json!({"image": "i", "files": {"x": "y".repeat(300_000)}}), parts()).unwrap_err().contains("200000")
        );
        assert!(build(json!({"template": {"specs": {}}}), parts()).unwrap_err().contains("template.specs"));
    }

    #[test]
    fn sidecar_does_not_replace_main_container() {
        let pod = |image: &str| json!({"spec": {"containers": [{"image": image}]}});
        assert!(merge_template(pod("test"), pod("proxy")).unwrap_err().contains("must not replace"));
        assert!(merge_template(pod("test"), pod("test")).is_ok());
    }
}
