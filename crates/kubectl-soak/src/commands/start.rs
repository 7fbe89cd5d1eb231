//! Manifests of new runs.

use std::path::Path;

use serde_json::{Value, json};

use crate::{cluster::Cluster, error::CliError, input::manifest};
use soak_api::SoakTemplate;

/// Options that add metadata to a run.
#[derive(Debug, clap::Args)]
pub struct Metadata {
    /// Label of the run. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_parameter)]
    label: Vec<(String, String)>,
    /// Annotation of the run, such as `soak.dev/git-commit=4f2a`. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_parameter)]
    annotation: Vec<(String, String)>,
}

impl Metadata {
    /// Returns a run with the labels and annotations.
    pub fn add_to(self, mut run: Value) -> Value {
        for (field, pairs) in [("labels", self.label), ("annotations", self.annotation)] {
            if pairs.is_empty() {
                continue;
            }
            let values = &mut run["metadata"][field];
            // The API server rejects all other types.
            if values.is_null() || values.is_object() {
                for (name, value) in pairs {
                    values[name] = value.into();
                }
            }
        }
        run
    }
}

/// Parses an option of the form `NAME=VALUE`.
pub fn parse_parameter(text: &str) -> Result<(String, String), String> {
    let (name, value) =
        text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("must have the form NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Returns a run that uses a template.
pub fn from_template(template: &str) -> Value {
    json!({
        "apiVersion": "soak.dev/v1alpha1",
        "kind": "SoakRun",
        "metadata": {"generateName": format!("{template}-")},
        "spec": {"templateRef": {"name": template}, "serviceAccountName": "default"},
    })
}

/// Checks that the template of a run exists. The operator would wait minutes for a missing template. The check is skipped if the user
/// has no permission to read templates.
pub async fn check_template(cluster: &Cluster, run: &Value) -> Result<(), CliError> {
    let Some(name) = run["spec"]["templateRef"]["name"].as_str() else { return Ok(()) };
    if !name.contains('/') && !matches!(cluster.api::<SoakTemplate>().get_metadata_opt(name).await, Ok(None)) {
        return Ok(());
    }
    let hint = if Path::new(name).is_file() {
        format!("; to start the run in this file, use -f {name}")
    } else {
        String::new()
    };
    Err(CliError::InvalidRun(format!("{}{hint}", cluster.not_found("soaktemplates", name))))
}

/// Returns the run in a file, which must be the only object.
pub fn from_file(path: &Path) -> Result<Value, CliError> {
    let mut manifests = manifest::read(&[path.to_owned()])?;
    if let Some((manifest, problem)) = manifests.iter().find_map(|it| Some((it, it.old_names().next()?))) {
        return Err(CliError::InvalidRun(format!("{}:{}: {problem}", manifest.path, manifest.line(&problem.path))));
    }
    let is_run =
        |value: &Value| value["kind"] == "SoakRun" && value["metadata"].is_object() && value["spec"].is_object();
    match manifests.pop() {
        Some(manifest) if manifests.is_empty() && is_run(&manifest.value) => Ok(without_server_fields(manifest.value)),
        _ => Err(CliError::InvalidRun(format!(
            "{} must contain one SoakRun; create other objects with `kubectl create -f`",
            path.display()
        ))),
    }
}

/// Removes the fields that `kubectl get` prints, but that a new object can't have.
pub(super) fn without_server_fields(mut run: Value) -> Value {
    if let Some(metadata) = run["metadata"].as_object_mut() {
        for field in ["resourceVersion", "uid", "creationTimestamp", "generation", "managedFields"] {
            metadata.remove(field);
        }
    }
    run
}

/// Sets the fields of a run that the user has given as options.
pub fn customize(mut run: Value, name: Option<String>, account: Option<String>) -> Value {
    if let Some(name) = name {
        run["metadata"]["name"] = name.into();
    }
    if let Some(account) = account {
        run["spec"]["serviceAccountName"] = account.into();
    }
    run
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_replace_fields_of_run() {
        let run = customize(from_template("nightly"), None, Some("soak".into()));
        assert_eq!(run["metadata"], json!({"generateName": "nightly-"}));
        assert_eq!(run["spec"], json!({"templateRef": {"name": "nightly"}, "serviceAccountName": "soak"}));
        assert_eq!(customize(run.clone(), None, None), run);
        assert_eq!(customize(run, Some("a".into()), None)["metadata"]["name"], "a");
        assert_eq!(parse_parameter("image=shop:2=a"), Ok(("image".into(), "shop:2=a".into())));
        assert!(parse_parameter("image").is_err() && parse_parameter("=a").is_err());
    }
}
