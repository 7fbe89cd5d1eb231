//! Manifests in YAML or JSON, read as kubectl does, with the lines of their fields.

use std::{
    fmt, fs,
    io::{self, Read},
    path::{Path, PathBuf},
};

use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, SeqAccess, Visitor},
};
use serde_json::Value;
use serde_saphyr::{Spanned, options::MergeKeyPolicy};

use super::text;
use soak_api::stored::{self, Rename};
use soak_plan::PlanError;

/// Extensions of the files that are read from a directory.
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// File that can't be read, or that is neither YAML nor JSON.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    #[error("failed to read {path}: {source}")]
    Read { path: String, source: io::Error },
    #[error("{path}:{line}: {problem}")]
    Syntax { path: String, line: u64, problem: String },
}

/// Object of a file.
#[derive(Debug)]
pub struct Manifest {
    /// Path of the file, or `-` for standard input.
    pub path: String,
    /// Number of the YAML document that contains the object, starting at 1.
    pub document: usize,
    /// The object with today's names.
    pub value: Value,
    /// Old names in the object as it was written.
    renames: Vec<Rename>,
    pub(super) node: Spanned<Node>,
}

impl Manifest {
    /// Returns the kind and the name for messages, such as `SoakRun nightly`.
    pub fn title(&self) -> String {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let metadata = &self.value["metadata"];
        let generated = || text(&metadata["generateName"]).map(|prefix| format!("{prefix}*"));
        let kind = text(&self.value["kind"]).unwrap_or_else(|| "object".to_owned());
        let name = text(&metadata["name"]).or_else(generated).unwrap_or_else(|| "without a name".to_owned());
        format!("{kind} {name}")
    }

    /// Returns the line of a field, such as `spec.phases[0].name`. If the field does not exist, returns the line of the object that should
    /// contain it.
    pub fn line(&self, path: &str) -> u64 {
        let (mut line, mut node) = (self.node.referenced.line(), &self.node.value);
        for part in path.split(['.', '[']).map(|part| part.trim_end_matches(']')) {
            let found = match node {
                Node::Map(fields) => {
                    fields.iter().find(|(name, _)| name.value == part).map(|(name, field)| (name.referenced, field))
                }
                Node::List(items) => {
                    part.parse().ok().and_then(|index: usize| items.get(index)).map(|item| (item.referenced, item))
                }
                Node::Scalar(_) => None,
            };
            let Some((location, value)) = found else { break };
            (line, node) = (location.line(), &value.value);
        }
        line
    }

    /// Returns a problem for each old name.
    pub fn old_names(&self) -> impl Iterator<Item = PlanError> {
        self.renames.iter().map(|it| PlanError::new(it.path(), &it.message))
    }
}

/// Value with the positions of its parts.
#[derive(Debug)]
pub(super) enum Node {
    Scalar(Value),
    List(Vec<Spanned<Node>>),
    Map(Vec<Field>),
}

impl Node {
    fn to_json(&self) -> Value {
        match self {
            Self::Scalar(value) => value.clone(),
            Self::List(items) => items.iter().map(|item| item.value.to_json()).collect(),
            Self::Map(fields) => {
                Value::Object(fields.iter().map(|(name, field)| (name.value.clone(), field.value.to_json())).collect())
            }
        }
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a value")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Node, E> {
        Ok(Node::Scalar(value.into()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Node, E> {
        Ok(Node::Scalar(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Node, E> {
        Ok(Node::Scalar(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Node, E> {
        // kubectl sends `10.0` and Helm's `1e+06` as integers.
        Ok(Node::Scalar(value.to_string().parse::<i64>().map_or_else(|_| value.into(), Value::from)))
    }

    fn visit_str<E>(self, value: &str) -> Result<Node, E> {
        Ok(Node::Scalar(value.into()))
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Scalar(Value::Null))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Node, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element()? {
            items.push(item);
        }
        Ok(Node::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Node, A::Error> {
        let mut fields = Vec::new();
        while let Some((name, value)) = access.next_entry::<Spanned<String>, Spanned<Node>>()? {
            if name.value == "<<" {
                merge(&mut fields, value.value).map_err(serde::de::Error::custom)?;
            } else {
                set(&mut fields, (name, value));
            }
        }
        Ok(Node::Map(fields))
    }
}

pub(super) type Field = (Spanned<String>, Spanned<Node>);

fn set(fields: &mut Vec<Field>, field: Field) {
    fields.retain(|(name, _)| name.value != field.0.value);
    fields.push(field);
}

/// Applies the merge key `<<` as kubectl does: unlike in the standard, it also replaces the fields before it. Of several maps, the first wins.
fn merge(fields: &mut Vec<Field>, merged: Node) -> Result<(), &'static str> {
    match merged {
        Node::Map(merged) => merged.into_iter().for_each(|field| set(fields, field)),
        Node::List(maps) => maps.into_iter().rev().try_for_each(|map| merge(fields, map.value))?,
        Node::Scalar(_) => return Err("`<<` must have a map or a list of maps, such as `<<: *defaults`"),
    }
    Ok(())
}

/// Reads the objects in files, in the files of directories, or in standard input (`-`).
pub fn read(paths: &[PathBuf]) -> Result<Vec<Manifest>, ManifestError> {
    let mut manifests = Vec::new();
    for file in files(paths)? {
        manifests.extend(parse_bytes(&file, &read_bytes(&file)?)?);
    }
    Ok(manifests)
}

/// Returns the paths, with the files of each directory in its place.
pub fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, ManifestError> {
    let mut files = Vec::new();
    for path in paths {
        if !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        let entries: Result<Vec<_>, _> = fs::read_dir(path).map_err(read_error(path))?.collect();
        let mut found: Vec<PathBuf> = entries.map_err(read_error(path))?.iter().map(fs::DirEntry::path).collect();
        found.retain(|file| file.extension().is_some_and(|extension| EXTENSIONS.iter().any(|it| extension == *it)));
        found.sort();
        files.extend(found);
    }
    Ok(files)
}

/// Returns the content of a file, or of standard input (`-`).
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, ManifestError> {
    if path.as_os_str() != "-" {
        return fs::read(path).map_err(read_error(path));
    }
    let mut bytes = Vec::new();
    io::stdin().read_to_end(&mut bytes).map_err(read_error(path))?;
    Ok(bytes)
}

fn read_error(path: &Path) -> impl FnOnce(io::Error) -> ManifestError {
    move |source| ManifestError::Read { path: path.display().to_string(), source }
}

pub fn parse_bytes(path: &Path, bytes: &[u8]) -> Result<Vec<Manifest>, ManifestError> {
    let (path, problem) =
        (path.display().to_string(), "the line is not valid UTF-8; save the file as UTF-8".to_owned());
    parse(&path, &text::decode(bytes).map_err(|line| ManifestError::Syntax { path: path.clone(), line, problem })?)
}

/// Parses YAML documents or JSON objects. Lists become their items, and empty documents are skipped.
pub fn parse(path: &str, text: &str) -> Result<Vec<Manifest>, ManifestError> {
    let mut documents = Vec::new();
    for part in text::separate_json(text) {
        documents.extend(parse_yaml(&part).map_err(|error| ManifestError::Syntax {
            path: path.to_owned(),
            line: error.location().map_or(1, |location| location.line()),
            problem: error.to_string().replace(", set DuplicateKeyPolicy in Options if acceptable", "; remove one"),
        })?);
    }
    let mut manifests = Vec::new();
    for (index, document) in documents.into_iter().enumerate() {
        for node in flatten(document) {
            let mut value = node.value.to_json();
            // The API server reads null in these maps as an empty string.
            for map in ["/metadata/labels", "/metadata/annotations"] {
                let values = value.pointer_mut(map).and_then(Value::as_object_mut).into_iter().flatten();
                values.filter(|(_, it)| it.is_null()).for_each(|(_, it)| *it = "".into());
            }
            let renames = stored::upgrade_object(&mut value);
            manifests.push(Manifest { path: path.to_owned(), document: index + 1, value, renames, node });
        }
    }
    Ok(manifests)
}

/// Parses YAML 1.1 as kubectl does: `yes` is a boolean, and `0755` is an octal number.
fn parse_yaml(text: &str) -> Result<Vec<Spanned<Node>>, serde_saphyr::Error> {
    let budget = serde_saphyr::budget! { enforce_alias_anchor_ratio: false };
    let options = serde_saphyr::options! {
        with_snippet: false, legacy_octal_numbers: true, merge_keys: MergeKeyPolicy::AsOrdinary, budget: budget
    };
    serde_saphyr::from_multiple_with_options(text, options)
}

/// Returns the items of a list, such as the output of `kubectl get soakruns -o yaml`.
fn flatten(document: Spanned<Node>) -> Vec<Spanned<Node>> {
    let Node::Map(fields) = &document.value else { return vec![document] };
    let field = |wanted: &str| fields.iter().position(|(name, _)| name.value == wanted);
    let is_list = field("kind")
        .is_some_and(|at| matches!(&fields[at].1.value, Node::Scalar(Value::String(kind)) if kind.ends_with("List")));
    let Some(items) = field("items").filter(|_| is_list) else { return vec![document] };
    let Node::Map(mut fields) = document.value else { return Vec::new() };
    match fields.swap_remove(items).1.value {
        Node::List(items) => items.into_iter().flat_map(flatten).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fields_have_lines_in_all_documents_and_lists() {
        let text = "# comment\nkind: SoakRun\nmetadata: {name: a}\nspec:\n  phases:\n    - name: p\n      steps:\n        - {name: s}\n\
                    ---\n---\napiVersion: v1\nkind: List\nitems:\n- kind: SoakRun\n  metadata:\n    generateName: b-\n";
        let manifests = parse("runs.yaml", text).unwrap();
        let titles: Vec<_> = manifests.iter().map(|it| (it.title(), it.line(""))).collect();
        assert_eq!(titles, [("SoakRun a".to_owned(), 2), ("SoakRun b-*".to_owned(), 14)]);
        for (path, line) in [
            ("spec.phases[0].name", 6),
            ("spec.phases[0].steps[0].name", 8),
            ("spec.phases[0].timeout", 6),
            ("spec.cycles", 4),
        ] {
            assert_eq!(manifests[0].line(path), line, "{path}");
        }
        assert_eq!(manifests[1].line("metadata.generateName"), 16);
    }

    #[test]
    fn values_have_the_types_of_kubectl() {
        let value = |text: &str| parse("a", text).unwrap().remove(0).value;
        let yaml =
            "base: &base {a: yes, b: '1', c: 0755, d: 1.5, e: null, f: ~}\nmerged:\n  <<: *base\n  g: |\n    text\n";
        let base = json!({"a": true, "b": "1", "c": 493, "d": 1.5, "e": null, "f": null});
        let mut merged = base.clone();
        merged["g"] = json!("text\n");
        assert_eq!(value(yaml), json!({"base": base, "merged": merged}));
        assert_eq!(
            value("{\n\t\"a\": [1, -2, true],\n\t\"b\": \"\\u00e9\"\n}\n"),
            json!({"a": [1, -2, true], "b": "é"})
        );
    }

    #[test]
    fn syntax_error_names_file_and_line() {
        let error = parse("runs.yaml", "a: 1\nb: [\n").unwrap_err().to_string();
        assert!(error.starts_with("runs.yaml:"), "{error}");
        let error = parse("runs.yaml", "a: 1\nb: 2\na: 3\n").unwrap_err().to_string();
        assert!(error.starts_with("runs.yaml:3: ") && !error.contains('\n'), "{error}");
    }
}
