//! Validates all manifests in the documentation and the examples.

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde::{Deserialize, de::IgnoredAny};
use serde_json::{Value, json};

use crate::support::Namespace;
use soak_api::SoakRun;
use soak_plan::Plan;

/// Adds all Markdown and YAML files below a directory.
fn add_files(directory: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            add_files(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "md" || extension == "yaml") {
            files.push(path);
        }
    }
}

/// Returns the custom resources in a file.
fn resources(path: &Path) -> Vec<Value> {
    let text = fs::read_to_string(path).unwrap();
    let is_markdown = path.extension().is_some_and(|extension| extension == "md");
    let blocks: Vec<&str> = if is_markdown {
        text.split("```yaml\n").skip(1).map(|rest| rest.split("```").next().unwrap_or_default()).collect()
    } else {
        vec![&text]
    };
    // Fragments and manifests of other tools need not be valid YAML. After an error, the parser repeats it forever.
    let objects = blocks.iter().flat_map(|block| {
        serde_yaml_ng::Deserializer::from_str(block).map_while(|document| Value::deserialize(document).ok())
    });
    objects.filter(|object| object["apiVersion"] == "soak.dev/v1alpha1").collect()
}

#[tokio::test]
async fn manifests_in_documentation_and_examples_are_valid() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = vec![root.join("README.md")];
    add_files(&root.join("docs"), &mut files);
    add_files(&root.join("examples"), &mut files);
    let namespace = Namespace::create("documentation").await;
    let (mut count, mut errors) = (0, Vec::new());
    for path in files {
        for mut object in resources(&path) {
            count += 1;
            let kind = object["kind"].as_str().unwrap().to_lowercase();
            let name = format!("{}: {kind} {}", path.strip_prefix(root).unwrap().display(), object["metadata"]["name"]);
            object["metadata"]["namespace"] = namespace.name.clone().into();
            if let Ok(run) = SoakRun::deserialize(&object)
                && kind == "soakrun"
                && run.spec.template_ref.is_none()
                && let Err(error) = Plan::check(&run.spec)
            {
                errors.push(format!("{name}: {error}"));
            }
            let uri = format!(
                "/apis/soak.dev/v1alpha1/namespaces/{}/{kind}{}?fieldValidation=Strict&dryRun=All",
                namespace.name,
                if kind.ends_with("ch") { "es" } else { "s" }
            );
            let request = http::Request::post(uri).body(json!(object).to_string().into_bytes()).unwrap();
            if let Err(error) = namespace.client.request::<IgnoredAny>(request).await {
                errors.push(format!("{name}: {error}"));
            }
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
    assert!(count > 20, "only {count} manifests were found");
    namespace.delete().await;
}
