//! Reference page about the deprecated names.

use super::reference::Page;
use soak_api::renames::{Conversion, Field, Names, Rule, table};

/// Returns the page that lists all deprecated names.
pub fn page() -> Page {
    let introduction = "These names of the release before 0.1.0 still work in manifests. `kubectl soak validate` and the event `DeprecatedName` \
        warn about them.\n\n\
        If an object has both names, the new one applies unless it has its default.";
    let mut page = Page::new("deprecated.md", "Deprecated names", introduction);
    for shape in table::WRITTEN {
        let rows = shape.rules.iter().filter_map(|rule| match rule {
            Rule::Field(field) => Some([paths(field.path), replacement(field)]),
            Rule::Values(path, names) => {
                let list = |names: Vec<&str>| format!("`{}`", names.join("`, `"));
                let (old, new) = names.iter().copied().unzip();
                Some([format!("{} in {}", list(old), paths(path)), list(new)])
            }
            _ => None,
        });
        page = page.section(shape.title.unwrap_or_default(), "").table(HEADER, rows);
    }
    let variables = table::VARIABLES.iter().map(|(old, new)| {
        let parent = old.rsplit_once('.').map_or(String::new(), |(parent, _)| format!("{parent}."));
        [format!("`{old}`"), format!("`{parent}{new}`")]
    });
    page.section("Expressions", "")
        .table(HEADER, variables)
        .section("Reasons", "Expressions can compare `failure.reason` and `steps.NAME.reason` with these names. Statuses, events and reports have the new ones.")
        .table(HEADER, rows(table::REASONS))
}

const HEADER: [&str; 2] = ["Deprecated", "Use instead"];

fn rows(names: Names) -> impl Iterator<Item = [String; 2]> {
    names.iter().map(|(old, new)| [format!("`{old}`"), format!("`{new}`")])
}

/// Returns a path of the table with its alternatives in braces, such as `{wait,patch}.resource`.
fn paths(path: &str) -> String {
    let part = |part: &str| match part.trim_end_matches("[]") {
        names if names.contains('|') => format!("{{{}}}{}", names.replace('|', ","), &part[names.len()..]),
        _ => part.to_owned(),
    };
    format!("`{}`", path.split('.').map(part).collect::<Vec<_>>().join("."))
}

fn replacement(Field { new, conversion, .. }: &Field) -> String {
    match conversion {
        Conversion::Same => format!("`{new}`"),
        Conversion::Selector => format!("`{new}` with `matchLabels` and `matchExpressions`"),
        Conversion::Labels => format!("`{new}.matchLabels`"),
        Conversion::Megabytes => format!("`{new}` with a quantity, such as `64M`"),
        Conversion::Seed => {
            "An integer. Other strings than numbers are hashed, and make other choices than before".into()
        }
        Conversion::Token => format!("`{new}`. If both are set, a run attempt starts when either one changes"),
        Conversion::Lifted(_) => format!("`{new}` in the spec"),
        Conversion::Dropped => "Nothing. The field has no effect".into(),
    }
}
