//! Reference pages of the custom resources, and the check of the comments in `values.yaml`.
//! `soak-generate` prints the other generated pages.

use std::{fmt::Write, fs};

use anyhow::{Result, bail};
use serde_json::{Map, Value};

use crate::{checks::text::anchor, workspace};

/// Directory with an example for each object that has one. The name of a file is the kind and the path of the object.
const EXAMPLES: &str = "docs/reference/examples";

/// Fields that all requests share. Only the section about loads describes their parts.
const CONNECTION_FIELDS: [&str; 3] = ["auth", "tls", "valueFrom"];
/// Objects that have the same fields as others, and the objects under which the reference describes them.
const REPEATED: [(&str, &str); 6] = [
    ("spec.setup[]", "spec.phases[].steps[]"),
    ("spec.cleanup[]", "spec.phases[].steps[]"),
    ("spec.phases[].steps[].parallel[]", "spec.phases[].steps[]"),
    ("spec.phases[].steps[].load.", "spec.loads[]."),
    ("spec.alternatives[].", "spec."),
    ("status.warnings[]", "status.findings[]"),
];
/// Objects in a status that scripts or guides read. Only `kubectl explain` describes the fields of the others.
const STATUS_OBJECTS: [&str; 7] = [
    "status.answer",
    "status.answer.ratios[]",
    "status.checks[]",
    "status.conditions[]",
    "status.findings[]",
    "status.journal[]",
    "status.plan",
];

/// Returns the name and the text of the page for a CRD. Returns `None` for other objects.
///
/// # Errors
///
/// Returns an error if a field of the spec has no example.
pub fn page(crd: &Value) -> Result<Option<(String, String)>> {
    let spec = &crd["spec"];
    let Some(kind) = spec["names"]["kind"].as_str() else { return Ok(None) };
    let schema = &spec["versions"][0]["schema"]["openAPIV3Schema"];
    let text = format!(
        "<!-- Generated from crates/api and {EXAMPLES} by `cargo xtask generate`. -->\n\n# {kind}\n\n{}\n",
        sentence(&schema["description"])
    );
    let name = kind.to_lowercase();
    let mut page = Page { kind: &name, text };
    for part in ["spec", "status"] {
        page.add_object(part, &schema["properties"][part], "")?;
    }
    let text = page.text;
    Ok(Some((format!("{name}.md"), text)))
}

struct Page<'a> {
    kind: &'a str,
    text: String,
}

impl Page<'_> {
    /// Adds the example and the table of an object's fields, followed by the objects in it. `example` is that of the enclosing object.
    fn add_object(&mut self, path: &str, schema: &Value, example: &str) -> Result<()> {
        let fields = schema["properties"].as_object().filter(|fields| !fields.is_empty());
        let own_example = self.example(path);
        if fields.is_none() && own_example.is_none() {
            return Ok(());
        }
        let _ = write!(self.text, "\n## `{path}`\n\n");
        if path == "status" {
            let command = format!("kubectl explain {}.status.FIELD", self.kind);
            let _ = write!(self.text, "To see the fields of an object that has no table here, use `{command}`.\n\n");
        }
        if let Some(example) = &own_example {
            let _ = write!(self.text, "```yaml\n{example}```\n\n");
        }
        let Some(fields) = fields else {
            let _ = writeln!(self.text, "{}", describe(schema));
            return Ok(());
        };
        let example = own_example.as_deref().unwrap_or(example);
        self.text.push_str("| Field | Type | Description |\n| --- | --- | --- |\n");
        let required: Vec<&str> =
            schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        let mut objects = Vec::new();
        for (name, field) in fields {
            let (type_name, object) = type_of(field);
            if CONNECTION_FIELDS.contains(&name.as_str()) && !path.starts_with("spec.loads") {
                let _ = writeln!(self.text, "| [`{name}`](connections.md) | {type_name} | {} |", describe(field));
                continue;
            }
            // An object without a schema, such as a manifest, can still have an example.
            let with_example = || Some(format!("{path}.{name}")).filter(|it| self.example(it).is_some());
            let inner = inner_path(path, name, field).or_else(with_example);
            let described = inner.as_deref().map(described_path).filter(|it| has_section(it));
            let title = match &described {
                Some(described) => format!("[`{name}`](#{})", anchor(described)),
                None => format!("`{name}`"),
            };
            let has_example =
                has_field(example, name) || described.as_deref().is_some_and(|it| self.example(it).is_some());
            if path.starts_with("spec") && !has_example {
                bail!("the field {path}.{name} of {} has no example in {EXAMPLES}", self.kind);
            }
            let required = if required.contains(&name.as_str()) { ", required" } else { "" };
            let _ = writeln!(self.text, "| {title} | {type_name}{required} | {} |", describe(field));
            objects.extend(inner.filter(|inner| described.as_ref() == Some(inner)).map(|inner| (inner, object)));
        }
        objects.iter().try_for_each(|(path, object)| self.add_object(path, object, example))
    }

    fn example(&self, path: &str) -> Option<String> {
        let name = format!("{}.{}.yaml", self.kind, path.replace("[]", ""));
        fs::read_to_string(workspace::root().join(EXAMPLES).join(name)).ok()
    }
}

/// Returns whether an example sets a field, or shows it in a comment.
fn has_field(example: &str, name: &str) -> bool {
    let field = format!("{name}:");
    let mut found = example.match_indices(&field);
    found.any(|(start, _)| !example[..start].ends_with(char::is_alphanumeric))
}

/// Returns the path under which the reference describes the fields of an object.
fn described_path(path: &str) -> String {
    let repeated = REPEATED.iter().find(|(repeated, _)| path.starts_with(repeated));
    repeated.map_or_else(|| path.to_owned(), |(repeated, described)| path.replacen(repeated, described, 1))
}

/// Returns whether the reference has a section for an object.
fn has_section(path: &str) -> bool {
    path.starts_with("spec") || STATUS_OBJECTS.contains(&path)
}

/// Checks the comments in `values.yaml`, which are the reference of the chart.
///
/// # Errors
///
/// Returns an error if a value has no comment.
pub fn check_chart_comments(text: &str) -> Result<()> {
    let defaults: Value = serde_yaml_ng::from_str(text)?;
    let mut path: Vec<(usize, &str)> = Vec::new();
    let mut follows_comment = false;
    for line in text.lines() {
        let content = line.trim_start();
        if let Some(comment) = content.strip_prefix('#') {
            follows_comment |= !comment.is_empty();
            continue;
        }
        let has_comment = std::mem::take(&mut follows_comment);
        let Some((key, _)) = content.split_once(':') else { continue };
        let indentation = line.len() - content.len();
        path.retain(|(outer, _)| *outer < indentation);
        path.push((indentation, key));
        let keys: Vec<&str> = path.iter().map(|(_, key)| *key).collect();
        // Lines within a list are parts of its default.
        let Some(default) = defaults.pointer(&format!("/{}", keys.join("/"))) else { continue };
        let is_group = default.as_object().is_some_and(|fields| !fields.is_empty());
        if !has_comment && !is_group {
            bail!("the value {} has no comment in values.yaml", keys.join("."));
        }
    }
    Ok(())
}

/// Returns the path of the objects in a field, or `None` if the field contains no objects with known fields.
fn inner_path(path: &str, name: &str, field: &Value) -> Option<String> {
    let (_, object) = type_of(field);
    object["properties"].as_object().filter(|fields: &&Map<String, Value>| !fields.is_empty())?;
    Some(format!("{path}.{name}{}", if field["type"] == "array" { "[]" } else { "" }))
}

/// Returns the name of a type, and the schema of the objects in it.
fn type_of(field: &Value) -> (String, &Value) {
    match field["type"].as_str() {
        Some("array") => (format!("list of {}s", type_of(&field["items"]).0), &field["items"]),
        Some("object") if field["additionalProperties"].is_object() => {
            (format!("map of {}s", type_of(&field["additionalProperties"]).0), &Value::Null)
        }
        Some("object") if field["properties"]["matchExpressions"].is_object() => {
            ("label selector".to_owned(), &Value::Null)
        }
        Some(name) => (name.to_owned(), field),
        None if field["x-kubernetes-int-or-string"] == true => ("integer or string".to_owned(), field),
        None => ("any".to_owned(), field),
    }
}

fn describe(field: &Value) -> String {
    let mut text = sentence(&field["description"]);
    let values: Vec<String> =
        field["enum"].as_array().into_iter().flatten().map(|value| format!("`{}`", plain(value))).collect();
    if !values.is_empty() && !values.iter().all(|value| text.contains(value.as_str())) {
        let _ = write!(text, " One of {}.", values.join(", "));
    }
    if let Some(default) = field.get("default").filter(|default| !default.is_object() && !text.contains("efault")) {
        let _ = write!(text, " Defaults to `{}`.", plain(default));
    }
    text.trim().replace('|', "\\|")
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Returns a description in one line.
fn sentence(description: &Value) -> String {
    description.as_str().unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ")
}
