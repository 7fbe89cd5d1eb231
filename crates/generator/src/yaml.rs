//! Manifests that users read and edit. No library for YAML writes comments, or puts only short values on one line.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_yaml_ng::{Mapping, Value};

use soak_api::{
    SoakRunSpec,
    names::{GROUP, VERSION},
    text,
};

/// Maximum length of a line with a whole mapping or list.
const WIDTH: usize = 130;
/// Order of the first fields of a spec, which is that in which a reader needs them.
const ORDER: [&str; 9] =
    ["serviceAccountName", "cycles", "duration", "failurePolicy", "loads", "setup", "phases", "monitors", "criteria"];

/// Comments for the parts of a spec. A path has the names of fields and of the items of lists, as in `phases/serve/steps`.
#[derive(Default)]
pub struct Comments {
    above: BTreeMap<String, Vec<String>>,
    below: BTreeMap<String, Vec<String>>,
}

impl Comments {
    pub(crate) fn add(&mut self, path: &str, line: impl Into<String>) {
        self.above.entry(path.into()).or_default().push(line.into());
    }

    pub(crate) fn add_after(&mut self, path: &str, line: &str) {
        self.below.entry(path.into()).or_default().push(line.into());
    }
}

/// Run, or the schedule that starts it.
pub struct Object<'a> {
    pub name: &'a str,
    pub namespace: &'a str,
    /// Cron schedule.
    pub schedule: Option<&'a str>,
}

impl Object<'_> {
    /// Returns the manifest without the fields that have their defaults. `scheduler` is the service account of a schedule.
    pub fn render(&self, spec: &SoakRunSpec, scheduler: &str, comments: &Comments) -> String {
        let defaults = to_value(&SoakRunSpec::default());
        let Value::Mapping(fields) = to_value(spec) else { return String::new() };
        let mut fields: Vec<_> = fields.into_iter().filter(|(name, value)| defaults.get(name) != Some(value)).collect();
        fields.sort_by_key(|(name, _)| ORDER.iter().position(|it| name == it).unwrap_or(ORDER.len()));
        let kind = if self.schedule.is_some() { "SoakSchedule" } else { "SoakRun" };
        let (name, namespace) = (scalar(self.name), scalar(self.namespace));
        let mut text = format!(
            "apiVersion: {GROUP}/{VERSION}\nkind: {kind}\nmetadata: {{name: {name}, namespace: {namespace}}}\nspec:\n"
        );
        if let Some(schedule) = self.schedule.map(scalar) {
            text.extend([
                "  schedule: ",
                &schedule,
                "\n  timeZone: Etc/UTC\n  serviceAccountName: ",
                &scalar(scheduler),
            ]);
            text.push_str("\n  runTemplate:\n    spec:\n");
        }
        let mut writer = Writer { text, comments };
        writer.write_fields(&Mapping::from_iter(fields), "", if self.schedule.is_some() { 6 } else { 2 });
        writer.text
    }
}

/// Returns a list without comments.
pub(crate) fn render(items: &[impl Serialize]) -> String {
    let mut writer = Writer { text: String::new(), comments: &Comments::default() };
    writer.write_items(&items.iter().map(to_value).collect::<Vec<_>>(), "", 0);
    writer.text
}

/// Returns a ConfigMap as a document that another one follows.
pub fn config_map(name: &str, namespace: &str, files: &BTreeMap<String, String>) -> String {
    let metadata = serde_json::json!({"name": name, "namespace": namespace});
    let object = serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": files});
    serde_saphyr::to_string(&object).unwrap_or_else(|_| format!("{object}\n")) + "---\n"
}

fn to_value(value: &impl Serialize) -> Value {
    serde_yaml_ng::to_value(value).expect("specs have only strings as keys")
}

struct Writer<'a> {
    text: String,
    comments: &'a Comments,
}

impl Writer<'_> {
    fn write_fields(&mut self, fields: &Mapping, parent: &str, indent: usize) {
        for (name, value) in fields {
            let path = join(parent, name.as_str());
            self.write_comments(&self.comments.above, &path, indent);
            self.text.extend([&" ".repeat(indent), &flow(name), ":"]);
            match value {
                Value::Mapping(fields) if !self.fits(value, &path, indent) => {
                    self.text.push('\n');
                    self.write_fields(fields, &path, indent + 2);
                }
                Value::Sequence(items) if !self.fits(value, &path, indent) => {
                    self.text.push('\n');
                    self.write_items(items, &path, indent + 2);
                }
                _ => self.text.extend([" ", &flow(value), "\n"]),
            }
        }
    }

    fn write_items(&mut self, items: &[Value], parent: &str, indent: usize) {
        for item in items {
            let path = join(parent, item["name"].as_str());
            self.write_comments(&self.comments.above, &path, indent);
            match item {
                // The dash takes the place of the indentation of the first field, which never has a comment.
                Value::Mapping(fields) if !self.fits(item, &path, indent) => {
                    let dash = self.text.len() + indent;
                    self.write_fields(fields, &path, indent + 2);
                    self.text.replace_range(dash..=dash, "-");
                }
                _ => self.text.extend([&" ".repeat(indent), "- ", &flow(item), "\n"]),
            }
            self.write_comments(&self.comments.below, &path, indent);
        }
    }

    fn write_comments(&mut self, all: &BTreeMap<String, Vec<String>>, path: &str, indent: usize) {
        for line in all.get(path).into_iter().flatten() {
            self.text.extend([&" ".repeat(indent), "# ", &on_one_line(line), "\n"]);
        }
    }

    /// Returns whether a value can stand on the line of its name.
    fn fits(&self, value: &Value, path: &str, indent: usize) -> bool {
        indent + flow(value).len() <= WIDTH && !self.has_comment_inside(value, path)
    }

    fn has_comment_inside(&self, value: &Value, parent: &str) -> bool {
        let has_comment = |name: Option<&str>, child: &Value| {
            let path = join(parent, name);
            self.comments.above.contains_key(&path) || self.has_comment_inside(child, &path)
        };
        match value {
            Value::Mapping(fields) => fields.iter().any(|(name, child)| has_comment(name.as_str(), child)),
            Value::Sequence(items) => items.iter().any(|item| has_comment(item["name"].as_str(), item)),
            _ => false,
        }
    }
}

fn join(parent: &str, name: Option<&str>) -> String {
    let name = name.unwrap_or("-");
    if parent.is_empty() { name.to_owned() } else { format!("{parent}/{name}") }
}

/// Returns a value on one line.
fn flow(value: &Value) -> String {
    match value {
        Value::Mapping(fields) => {
            let fields: Vec<String> = fields.iter().map(|(name, it)| format!("{}: {}", flow(name), flow(it))).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Sequence(items) => format!("[{}]", items.iter().map(flow).collect::<Vec<_>>().join(", ")),
        // No duration is a number of YAML.
        Value::String(text) if text.ends_with(['s', 'm', 'h']) && text.parse::<soak_api::Duration>().is_ok() => {
            text.clone()
        }
        Value::String(text) => scalar(text),
        other => serde_json::to_string(other).unwrap_or_default(),
    }
}

/// Returns a text without the characters that would end a comment of YAML, or that it doesn't allow.
pub(crate) fn on_one_line(text: &str) -> String {
    text::printable(text).replace(['\n', '\u{2028}', '\u{2029}', '\u{feff}', '\u{fffe}', '\u{ffff}'], " ")
}

/// Returns a string as YAML, with quotes unless kubectl reads it as the same string without them.
pub fn scalar(text: &str) -> String {
    const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '/' | '_'))
        && !KEYWORDS.contains(&text.to_ascii_lowercase().as_str());
    if is_plain {
        return text.to_owned();
    }
    // JSON keeps these characters, but YAML forbids them or reads them as line breaks.
    let is_special =
        |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}');
    let escape = |c: char| if is_special(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() };
    serde_json::Value::from(text).to_string().chars().map(escape).collect()
}
