//! Manifests that users read and edit: with comments, and with short values on one line.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};
use serde_saphyr::{CommentPosition, Commented, FlowMap, FlowSeq};
use serde_yaml_ng::{Mapping, Value};

use soak_api::{
    SoakRunSpec,
    names::{GROUP, VERSION},
    text,
};

/// Maximum length of a mapping or list on one line, as JSON.
const WIDTH: usize = 120;
/// Order of the first fields of a spec, which is that in which a reader needs them.
const ORDER: [&str; 9] =
    ["serviceAccountName", "cycles", "duration", "failurePolicy", "loads", "setup", "phases", "monitors", "criteria"];

/// Comments for the parts of a spec. A path has the names of fields and of the items of lists, as in `phases/serve/steps`.
#[derive(Default)]
pub struct Comments(BTreeMap<String, Vec<String>>);

impl Comments {
    pub(crate) fn add(&mut self, path: &str, line: impl Into<String>) {
        self.0.entry(path.into()).or_default().push(on_one_line(&line.into()));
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
        let spec = Part { value: &Value::Mapping(Mapping::from_iter(fields)), path: String::new(), comments };
        let spec = spec.commented();
        let Self { name, namespace, schedule } = *self;
        let (api_version, metadata) = (format!("{GROUP}/{VERSION}"), FlowMap(Metadata { name, namespace }));
        match schedule {
            None => to_text(&Manifest { api_version, kind: "SoakRun", metadata, spec }),
            Some(schedule) => {
                let run_template = BTreeMap::from([("spec", spec)]);
                let spec =
                    Schedule { cron: schedule, time_zone: "Etc/UTC", service_account_name: scheduler, run_template };
                to_text(&Manifest { api_version, kind: "SoakSchedule", metadata, spec })
            }
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Manifest<'a, S> {
    api_version: String,
    kind: &'a str,
    metadata: FlowMap<Metadata<'a>>,
    spec: S,
}

#[derive(Serialize)]
struct Metadata<'a> {
    name: &'a str,
    namespace: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Schedule<'a> {
    #[serde(rename = "schedule")]
    cron: &'a str,
    time_zone: &'a str,
    service_account_name: &'a str,
    run_template: BTreeMap<&'a str, Commented<Part<'a>>>,
}

fn to_text(value: &impl Serialize) -> String {
    let options = serde_saphyr::ser_options! {
        comment_position: CommentPosition::Above, compact_list_indent: false, prefer_block_scalars: false
    };
    let text = serde_saphyr::to_string_with_options(value, options).expect("specs have only strings as keys");
    // The dash before a comment has a space after it, which linters reject.
    text.replace("- \n", "-\n")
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

/// Part of a spec with the comments of the whole.
struct Part<'a> {
    value: &'a Value,
    path: String,
    comments: &'a Comments,
}

impl<'a> Part<'a> {
    fn child(&self, name: &Value, value: &'a Value) -> Self {
        let name = name.as_str().unwrap_or("-");
        let path = if self.path.is_empty() { name.to_owned() } else { format!("{}/{name}", self.path) };
        Self { value, path, comments: self.comments }
    }

    fn is_scalar(&self) -> bool {
        !self.value.is_mapping() && !self.value.is_sequence()
    }

    fn own_comments(&self) -> Vec<String> {
        self.comments.0.get(&self.path).cloned().unwrap_or_default()
    }

    /// Adds the comments. That of a scalar would stand between its name and its value, so the mapping around it has it.
    fn commented(self) -> Commented<Self> {
        let mut lines = if self.is_scalar() { Vec::new() } else { self.own_comments() };
        for (name, value) in self.value.as_mapping().into_iter().flatten() {
            let (field, name) = (self.child(name, value), name.as_str().unwrap_or_default());
            if field.is_scalar() {
                lines.extend(field.own_comments().iter().map(|line| format!("{name}: {line}")));
            }
        }
        Commented(self, lines.join("\n"))
    }

    fn fits_on_line(&self) -> bool {
        let inside = format!("{}/", self.path);
        let has_comment = self.path.is_empty() || self.comments.0.keys().any(|path| path.starts_with(&inside));
        !has_comment && serde_json::to_string(self.value).is_ok_and(|text| text.len() <= WIDTH)
    }
}

impl Serialize for Part<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.value {
            Value::Mapping(fields) if self.fits_on_line() => FlowMap(fields).serialize(serializer),
            Value::Sequence(items) if self.fits_on_line() => FlowSeq(items).serialize(serializer),
            Value::Mapping(fields) => {
                serializer.collect_map(fields.iter().map(|(name, it)| (name, self.child(name, it).commented())))
            }
            Value::Sequence(items) => {
                serializer.collect_seq(items.iter().map(|item| self.child(&item["name"], item).commented()))
            }
            scalar => scalar.serialize(serializer),
        }
    }
}

/// Returns a text without the characters that would end a comment of YAML, or that it doesn't allow.
pub(crate) fn on_one_line(text: &str) -> String {
    text::printable(text).replace(['\n', '\u{2028}', '\u{2029}', '\u{feff}', '\u{fffe}', '\u{ffff}'], " ")
}

/// Returns a string as a scalar of YAML that can stand on one line with others.
pub fn scalar(text: &str) -> String {
    let list = to_text(&FlowSeq([text]));
    list.trim_end().strip_circumfix('[', ']').unwrap_or_default().to_owned()
}
