//! `cargo xtask lint-text`: checks the text of the repository against a list of flagged phrases, and the links of its documentation.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Result, bail};
use regex::{Regex, RegexSet};
use serde_json::{Value, json};

use crate::{generate, workspace};

/// Phrases that don't belong in this project, one regular expression in each line.
const PHRASES: &str = "tools/xtask/flagged-phrases.txt";
/// Files that quote the release before 0.1.0.
const OLD_NAMES: [&str; 2] = ["crates/api/src/stored/t", "tests/releases/fc0b7c7/"];

/// Prints all problems, and the number of each kind as JSON in the last line.
///
/// # Errors
///
/// Returns an error if there are problems.
pub fn lint() -> Result<()> {
    let files = repository_files()?;
    let mut problems = flagged_lines(&files)?;
    let flagged = problems.len();
    problems.extend(broken_links(&files)?);
    let broken = problems.len() - flagged;
    let undocumented: Vec<String> = generate::crds()?.iter().flat_map(undocumented_fields).collect();
    problems.extend(undocumented.iter().map(|field| format!("{field} has no description")));
    for problem in &problems {
        eprintln!("{problem}");
    }
    println!("{}", json!({"flagged": flagged, "undocumentedFields": undocumented.len(), "brokenLinks": broken}));
    if !problems.is_empty() {
        bail!("{} problems in the text of the repository", problems.len());
    }
    Ok(())
}

/// Returns the path and the text of each file in the checkout, except the list of phrases and the lock files.
pub fn repository_files() -> Result<Vec<(String, String)>> {
    let mut files = Vec::new();
    add_files(workspace::root(), &mut files)?;
    files.sort();
    Ok(files)
}

fn add_files(directory: &Path, files: &mut Vec<(String, String)>) -> Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.strip_prefix(workspace::root())?.to_string_lossy().into_owned();
        if [".git", "target", "Cargo.lock", "tests/grafana/package-lock.json", PHRASES].contains(&name.as_str())
            || name.ends_with("/vendor")
        {
            continue;
        }
        if path.is_dir() {
            add_files(&path, files)?;
        } else if let Ok(text) = fs::read_to_string(&path) {
            files.push((name, text));
        }
    }
    Ok(())
}

fn flagged_lines(files: &[(String, String)]) -> Result<Vec<String>> {
    let phrases = fs::read_to_string(workspace::root().join(PHRASES))?;
    let phrases: Vec<&str> = phrases.lines().filter(|line| !line.is_empty()).collect();
    let set = RegexSet::new(&phrases)?;
    let mut flagged = Vec::new();
    for (path, text) in files.iter().filter(|(path, _)| !OLD_NAMES.iter().any(|it| path.starts_with(it))) {
        for (number, line) in text.lines().enumerate() {
            if let Some(phrase) = set.matches(line).iter().next() {
                flagged.push(format!("{path}:{}: matches `{}`: {}", number + 1, phrases[phrase], line.trim()));
            }
        }
    }
    Ok(flagged)
}

/// Returns links to missing files and headings in Markdown files.
fn broken_links(files: &[(String, String)]) -> Result<Vec<String>> {
    let link = Regex::new(r"\]\(([^)\s]+)\)")?;
    let mut broken = Vec::new();
    for (path, text) in files.iter().filter(|(path, _)| Path::new(path).extension().is_some_and(|it| it == "md")) {
        let directory = Path::new(path).parent().unwrap_or(Path::new(""));
        for target in link.captures_iter(&without_code(text)).map(|found| found[1].to_owned()) {
            if target.contains("://") || target.starts_with("mailto:") {
                continue;
            }
            let (file, heading) = target.split_once('#').unwrap_or((&target, ""));
            let file = workspace::root().join(if file.is_empty() { path.into() } else { directory.join(file) });
            let exists = match fs::read_to_string(&file) {
                Ok(text) => heading.is_empty() || anchors(&text).contains(heading),
                Err(_) => file.exists() && heading.is_empty(),
            };
            if !exists {
                broken.push(format!("{path}: the target of the link {target} does not exist"));
            }
        }
    }
    Ok(broken)
}

/// Returns a text without its code blocks.
fn without_code(text: &str) -> String {
    text.split("\n```").step_by(2).collect::<Vec<_>>().join("\n")
}

/// Returns the anchor that GitHub gives to the first heading with this text.
pub fn anchor(heading: &str) -> String {
    let heading = heading.to_lowercase();
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

/// Returns the anchors of all headings.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in without_code(text).lines().filter(|line| line.starts_with('#')) {
        let anchor = anchor(heading.trim_start_matches('#').trim());
        let free = (1..).map(|number| format!("{anchor}-{number}"));
        let name = std::iter::once(anchor.clone()).chain(free).find(|name| !anchors.contains(name));
        anchors.extend(name);
    }
    anchors
}

/// Returns the fields in the spec of a CRD that `kubectl explain` shows without a description.
fn undocumented_fields(crd: &Value) -> Vec<String> {
    fn walk(path: &str, schema: &Value, found: &mut Vec<String>) {
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}.{name}");
            match field["description"].as_str().unwrap_or_default() {
                "" => found.push(path.clone()),
                // The fields below these are described elsewhere.
                description if description.starts_with("Removed") || description.contains("`kubectl explain ") => {
                    continue;
                }
                _ => {}
            }
            walk(&path, field, found);
        }
        if schema["items"].is_object() {
            walk(path, &schema["items"], found);
        }
    }
    let kind = crd["spec"]["names"]["kind"].as_str().unwrap_or_default();
    let spec = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let mut found = Vec::new();
    walk(&format!("{kind}.spec"), spec, &mut found);
    found
}
