//! Replacement of deprecated names in the text of a file, so that its comments, anchors and formatting stay.

use std::ops::Range;

use serde_json::Value;
use serde_saphyr::{Location, Spanned};

use super::manifest::{self, Field, Manifest, Node};
use soak_api::renames::{self, Edit, Rename, table};

const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Kind of the documents in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    Objects,
    ChartValues,
}

impl Content {
    /// Returns the documents with today's names. Objects already have them after parsing.
    pub fn upgrade(self, mut documents: Vec<Manifest>) -> Vec<Manifest> {
        for document in documents.iter_mut().filter(|_| self == Self::ChartValues) {
            document.renames = renames::upgrade(&table::CHART, &mut document.value);
        }
        documents
    }
}

/// Returns the text of a file with today's names. `documents` is its parsed content.
///
/// # Errors
///
/// Returns the cause if the result would have another meaning.
pub fn rewrite(bytes: &[u8], documents: &[Manifest], content: Content) -> Result<String, &'static str> {
    let whole = str::from_utf8(bytes).map_err(|_| "it is not saved as UTF-8")?;
    let text = whole.trim_start_matches(BYTE_ORDER_MARK);
    let source = Source::new(text);
    let renames = documents.iter().flat_map(|document| document.renames.iter().map(move |it| (document, it)));
    let changes: Option<Vec<_>> = renames.map(|(document, rename)| source.changes(&document.node, rename)).collect();
    let rewritten = changes.map(|changes| apply(text, changes.concat())).filter(|rewritten| {
        let parsed = manifest::parse("", &rewritten.replace(BYTE_ORDER_MARK, ""));
        parsed.is_ok_and(|it| is_same(&content.upgrade(it), documents))
    });
    let mark = &whole[..whole.len() - text.len()];
    rewritten.map(|it| mark.to_owned() + &it).ok_or("its anchors or its formatting don't allow an automatic change")
}

/// Returns whether the rewritten documents have the expected meaning without deprecated names.
fn is_same(rewritten: &[Manifest], expected: &[Manifest]) -> bool {
    let is_same = |(new, old): (&Manifest, &Manifest)| {
        new.value == old.value && new.renames.iter().all(|it| it.edit == Edit::Keep)
    };
    rewritten.len() == expected.len() && rewritten.iter().zip(expected).all(is_same)
}

/// Bytes of a text, and their replacement.
type Change = (Range<usize>, String);

/// Applies changes. Those within another change are left out, and so are repeated ones, which aliases cause.
fn apply(text: &str, mut changes: Vec<Change>) -> String {
    changes.sort_by_key(|(range, _)| (range.start, !range.is_empty(), usize::MAX - range.end));
    changes.dedup();
    let (mut result, mut from) = (String::new(), 0);
    for (range, replacement) in changes {
        if range.start >= from {
            result.extend([&text[from..range.start], &replacement]);
            from = range.end;
        }
    }
    result + &text[from..]
}

/// Text of a file.
struct Source<'t> {
    text: &'t str,
    line_starts: Vec<usize>,
    newline: &'static str,
}

/// Position of a field in the text.
struct Entry {
    /// Name with its quotes.
    name: Range<usize>,
    /// End of the value.
    end: usize,
    /// Number of characters before the name in its line.
    column: usize,
    /// Whether the field is in braces.
    is_flow: bool,
    is_alone: bool,
}

impl<'t> Source<'t> {
    fn new(text: &'t str) -> Self {
        let line_starts = [0].into_iter().chain(text.match_indices('\n').map(|(at, _)| at + 1)).collect();
        Self { text, line_starts, newline: if text.contains("\r\n") { "\r\n" } else { "\n" } }
    }

    /// Returns the changes for one deprecated name.
    fn changes(&self, root: &Spanned<Node>, rename: &Rename) -> Option<Vec<Change>> {
        let (mut node, mut fields) = (root, Vec::new());
        for part in rename.parts() {
            node = match &node.value {
                Node::List(items) => items.get(part.parse::<usize>().ok()?)?,
                Node::Map(all) => {
                    let field = all.iter().find(|(name, _)| name.value == part)?;
                    fields.push((node, field));
                    &field.1
                }
                Node::Scalar(_) => return None,
            };
        }
        let mut entries = fields.into_iter().rev().map(|(map, field)| self.entry(map, field));
        let entry = entries.next()??;
        let is_json = self.text[entry.name.start..].starts_with('"');
        let name = |name: &str| format_value(&name.into(), is_json);
        let field = |new: &str, value: &Value| format!("{}: {}", name(new), format_value(value, is_json));
        Some(match &rename.edit {
            Edit::Name(new) => vec![(entry.name, name(new))],
            Edit::Words(new) => self.replace_words(node, new)?,
            Edit::Replace(new, value) => {
                let text = match (&node.value, value.as_object().and_then(|it| it.keys().next())) {
                    (Node::Map(_), Some(inner)) => format!("{}:{}", name(new), self.nest(&entry, &name(inner))),
                    _ => field(new, value),
                };
                vec![(entry.name.start..entry.end, text)]
            }
            Edit::Lift(new, value) => {
                let parent = entries.next()??;
                let separator = if parent.is_flow { ", ".into() } else { self.indent(parent.column) };
                vec![self.remove(&entry), (parent.name.start..parent.name.start, field(new, value) + &separator)]
            }
            Edit::Remove => vec![self.remove(&entry)],
            Edit::Keep => Vec::new(),
        })
    }

    fn offset(&self, location: Location) -> Option<usize> {
        let [line, column] = [location.line(), location.column()].map(|it| usize::try_from(it).ok()?.checked_sub(1));
        let start = *self.line_starts.get(line?)?;
        Some(start + self.text[start..].char_indices().nth(column?)?.0)
    }

    fn indent(&self, column: usize) -> String {
        format!("{}{}", self.newline, " ".repeat(column))
    }

    fn entry(&self, map: &Spanned<Node>, (name, _): &Field) -> Option<Entry> {
        let start = self.offset(name.defined)?;
        let quotes = if self.text[start..].starts_with(['"', '\'']) { 2 } else { 0 };
        let (name_end, column) = (start + name.value.len() + quotes, usize::try_from(name.defined.column()).ok()? - 1);
        let is_flow = self.text[self.offset(map.defined)?..].starts_with('{');
        let rest = self.text.get(name_end..)?;
        let length = if is_flow { flow_length(rest) } else { block_length(rest, column) };
        let is_alone = matches!(&map.value, Node::Map(fields) if fields.len() == 1);
        Some(Entry { name: start..name_end, end: name_end + length, column, is_flow, is_alone })
    }

    /// Returns the value of a field inside a new field with this name.
    fn nest(&self, entry: &Entry, name: &str) -> String {
        let value = &self.text[entry.name.end..entry.end];
        if entry.is_flow {
            format!(" {{{name}{value}}}")
        } else {
            format!("{}{name}{}", self.indent(entry.column + 2), value.replace('\n', "\n  "))
        }
    }

    /// Removes a field with its comma or its line.
    fn remove(&self, entry: &Entry) -> Change {
        let (start, end) = (entry.name.start, entry.end);
        let (before, after) = (self.text[..start].trim_end(), self.text[end..].trim_start());
        let range = match after.strip_prefix(',') {
            _ if entry.is_alone => return (start..end, if entry.is_flow { "" } else { "{}" }.into()),
            Some(next) if entry.is_flow => start..self.text.len() - next.trim_start().len(),
            _ if entry.is_flow => before.strip_suffix(',').map_or(start, str::len)..end,
            _ => start - entry.column..self.text[end..].find('\n').map_or(self.text.len(), |at| end + at + 1),
        };
        (range, String::new())
    }

    /// Replaces the words of a string that differ from those of `new`.
    fn replace_words(&self, node: &Spanned<Node>, new: &str) -> Option<Vec<Change>> {
        let Node::Scalar(Value::String(old)) = &node.value else { return None };
        let (mut from, mut changes) = (self.offset(node.defined)?, Vec::new());
        let words = |text| str::split(text, |it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty());
        for (old, new) in words(old).zip(words(new)) {
            let at = from + self.text[from..].find(old)?;
            from = at + old.len();
            changes.extend((old != new).then(|| (at..from, new.to_owned())));
        }
        Some(changes)
    }
}

/// Returns the length of the text up to the end of a value in braces.
fn flow_length(text: &str) -> usize {
    let (mut depth, mut quote, mut previous) = (0, None, ' ');
    let end = text.find(|it: char| {
        let before = std::mem::replace(&mut previous, it);
        match (quote, it) {
            (Some(open), _) if open == it && before != '\\' => quote = None,
            (None, '"' | '\'') if " :,[{".contains(before) => quote = Some(it),
            (None, '{' | '[') => depth += 1,
            (None, '}' | ']' | ',') if depth == 0 => return true,
            (None, '}' | ']') => depth -= 1,
            _ => {}
        }
        false
    });
    text[..end.unwrap_or(text.len())].trim_end().len()
}

/// Returns the length of the text up to the end of a value whose lines are indented by more than `column`, without a final comment.
fn block_length(text: &str, column: usize) -> usize {
    let (mut start, mut end) = (0, 0);
    for line in text.split_inclusive('\n') {
        let content = line.trim();
        if !content.is_empty() && !content.starts_with('#') {
            if start > 0 && line.len() - line.trim_start().len() <= column {
                break;
            }
            end = start + line.split(" #").next().unwrap_or(line).trim_end().len();
        }
        start += line.len();
    }
    end
}

/// Returns a value as JSON, or as YAML on one line.
fn format_value(value: &Value, is_json: bool) -> String {
    let format = |value: &Value| format_value(value, false);
    let is_plain = |text: &str| {
        let is_word = text.starts_with(char::is_alphanumeric)
            && text.chars().all(|it| it.is_alphanumeric() || "-_./".contains(it));
        is_word && manifest::parse("", text).is_ok_and(|it| it.first().is_some_and(|it| it.value == text))
    };
    match value {
        _ if is_json => value.to_string(),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, it)| format!("{}: {}", format(&name.as_str().into()), format(it)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(", "))
        }
        Value::Array(items) => format!("[{}]", items.iter().map(format).collect::<Vec<_>>().join(", ")),
        Value::String(text) if is_plain(text) => text.clone(),
        _ => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn migrate(text: &str, content: Content) -> Result<String, &'static str> {
        let documents = content.upgrade(manifest::parse_bytes(Path::new("a"), text.as_bytes()).unwrap());
        rewrite(text.as_bytes(), &documents, content)
    }

    const OLD: &str = r#"# Nightly, für die Hubs
apiVersion: soak.dev/v1alpha1
kind: SoakRun
spec:
  exclusive: {key: hubs} # one at a time
  roles:
    primary: a
    rotate: AfterSuccess
  results:
    store: ConfigMap
  snapshot:
    - labels:
        # The application
        app: web
      kind: Pod
    - {labels: &web {app: web}, kind: Service}
  setup:
    - wait: &ready
        until: >-
          targets.a.reachable
          && run.passed > 0 && "run.passed" != ""
    - {name: é, wait: *ready}
    - inject:
        template:
          target: {labelSelector: "app=web,shard=1,tier!=canary", count: 1}
          stress:
            memoryMegabytes: 64 # enough
  labels: *web
---
kind: ConfigMap
spec: {targets: []}
"#;

    const NEW: &str = r#"# Nightly, für die Hubs
apiVersion: soak.dev/v1alpha1
kind: SoakRun
spec:
  mutex: {name: hubs} # one at a time
  roleSwapPolicy: AfterSuccess
  roles:
    primary: a
  results:
    {}
  snapshots:
    - selector:
        matchLabels:
          # The application
          app: web
      kind: Pod
    - {selector: {matchLabels: &web {app: web}}, kind: Service}
  setup:
    - wait: &ready
        successCondition: >-
          clusters.a.reachable
          && run.succeeded > 0 && "run.passed" != ""
    - {name: é, wait: *ready}
    - inject:
        template:
          target: {selector: {matchExpressions: [{key: tier, operator: NotIn, values: [canary]}], matchLabels: {app: web, shard: "1"}}, count: 1}
          stress:
            memory: 64M # enough
  labels: *web
---
kind: ConfigMap
spec: {targets: []}
"#;

    #[test]
    fn comments_anchors_and_line_ends_stay() {
        assert_eq!(migrate(OLD, Content::Objects).unwrap(), NEW);
        assert_eq!(migrate(NEW, Content::Objects).unwrap(), NEW);
        let windows = |text: &str| BYTE_ORDER_MARK.to_owned() + &text.replace('\n', "\r\n");
        assert_eq!(migrate(&windows(OLD), Content::Objects).unwrap(), windows(NEW));
    }

    #[test]
    fn json_stays_json() {
        let json = |text: &str| serde_saphyr::from_multiple::<Value>(text).unwrap().remove(0);
        let migrated = migrate(&format!("{:#}", json(OLD)), Content::Objects).unwrap();
        assert_eq!(migrated.parse::<Value>().unwrap(), json(NEW));
    }

    #[test]
    fn chart_values_are_migrated() {
        let migrated = migrate("replicas: 2\ninjections:\n  protected: [db] # never\n", Content::ChartValues);
        assert_eq!(migrated.unwrap(), "replicaCount: 2\ninjections:\n  protectedNamespaces: [db] # never\n");
    }

    #[test]
    fn file_is_refused_if_change_would_affect_other_field() {
        let text = "apiVersion: soak.dev/v1alpha1\nkind: SoakRun\nspec:\n  exclusive: &a {key: a}\n  other: *a\n";
        assert!(migrate(text, Content::Objects).is_err());
    }
}
