//! Generated files: CRDs, schemas of records and reference pages. A test fails if they are outdated.

use std::{
    fs,
    path::PathBuf,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::{reference, workspace};

const CHART_FILES: &str = "charts/soak-operator/files";
/// Directories with copies of the CRDs. Neither Helm nor Kustomize reads files outside of its directory.
const COPIES: [&str; 2] = [CHART_FILES, "deploy"];

/// Updates all outdated files. With `check`, only reports them.
///
/// # Errors
///
/// Returns an error if `check` is set and a file is outdated.
pub fn generate(check: bool) -> Result<()> {
    let mut outdated = Vec::new();
    for (path, text) in files()? {
        let path = workspace::root().join(path);
        if fs::read_to_string(&path).is_ok_and(|old| old == text) {
            continue;
        }
        if check {
            outdated.push(path);
        } else {
            if let Some(directory) = path.parent() {
                fs::create_dir_all(directory)?;
            }
            fs::write(&path, text)?;
            eprintln!("wrote {}", path.display());
        }
    }
    if !outdated.is_empty() {
        let names: Vec<String> = outdated.iter().map(|path| path.display().to_string()).collect();
        bail!("outdated files: {}; run `cargo xtask generate`", names.join(", "));
    }
    Ok(())
}

/// Returns all CRDs as they are in the repository.
pub fn crds() -> Result<Vec<Value>> {
    let mut crds = Vec::new();
    for entry in fs::read_dir(workspace::root().join("crds"))? {
        let file: Value = serde_yaml_ng::from_str(&fs::read_to_string(entry?.path())?)?;
        if file["kind"] == "CustomResourceDefinition" {
            crds.push(file);
        }
    }
    Ok(crds)
}

fn files() -> Result<Vec<(PathBuf, String)>> {
    let output = Command::new(workspace::binary("soak-generate")?).stderr(Stdio::inherit()).output()?;
    if !output.status.success() {
        bail!("failed to generate files: {}", output.status);
    }
    reference::check_chart_comments(&workspace::read("charts/soak-operator/values.yaml")?)?;
    let mut files = Vec::new();
    for name in ["alerts.yaml", "soak-nights.json", "soak-operator.json", "soak-run.json"] {
        let path = format!("dashboards/{name}");
        files.push((PathBuf::from(CHART_FILES).join(&path), workspace::read(&path)?));
    }
    for line in String::from_utf8(output.stdout)?.lines() {
        let file: Value = serde_json::from_str(line)?;
        let path = PathBuf::from(file["path"].as_str().context("a generated file has no path")?);
        let content = &file["content"];
        if path.extension().is_some_and(|extension| extension == "yaml") {
            let text = format!(
                "# Generated from crates/api by `cargo xtask generate`.\n{}",
                serde_yaml_ng::to_string(content)?
            );
            if let Some((name, text)) = reference::page(&file["current"])? {
                files.push((PathBuf::from("docs/reference").join(name), text));
            }
            for copy in COPIES {
                files.push((PathBuf::from(copy).join(&path), text.clone()));
            }
            files.push((path, text));
        } else {
            files.push((path, content.as_str().context("a generated file has no content")?.to_owned()));
        }
    }
    Ok(files)
}
