//! Chooses among the operations of a description: by the patterns of the user, and evenly if there are more than a load can have.

use std::{cmp::Reverse, collections::BTreeMap};

use strum::VariantArray;

use super::{harm::words, operation::Found};
use soak_api::spec::test::Method;

/// Words in the paths and tags of operations that few users call.
const ADMINISTRATIVE: [&str; 11] = [
    "actuator",
    "admin",
    "administration",
    "config",
    "configuration",
    "debug",
    "internal",
    "maintenance",
    "manage",
    "management",
    "system",
];

/// Value of `--include` or `--exclude`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Pattern {
    /// Path with all that is below it. The segment `*` stands for any one.
    Path(String),
    /// Method and path of one operation.
    Operation(Method, String),
    /// Tag, or the name of a request of the load.
    Name(String),
}

impl Pattern {
    pub(super) fn new(text: &str) -> Self {
        let text = text.trim();
        if let Some((name, path)) = text.split_once(' ')
            && let Some(method) = Method::VARIANTS.iter().find(|method| method.to_string().eq_ignore_ascii_case(name))
            && path.starts_with('/')
        {
            return Self::Operation(*method, path.to_owned());
        }
        if text.starts_with('/') { Self::Path(text.to_owned()) } else { Self::Name(text.to_owned()) }
    }

    pub(super) fn list(items: &[String]) -> Vec<Self> {
        items.iter().map(|text| Self::new(text)).collect()
    }
}

impl std::fmt::Display for Pattern {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Path(text) | Self::Name(text) => f.write_str(text),
            Self::Operation(method, path) => write!(f, "{method} {path}"),
        }
    }
}

impl Pattern {
    /// Returns whether an operation has the path or the tag. A path can start with the base path.
    pub(super) fn matches(&self, operation: &Found) -> bool {
        let paths = [operation.path.clone(), format!("{}/{}", operation.base_path, operation.path)];
        let is_below = |pattern: &str, path: &str| {
            let mut own = segments(path);
            segments(pattern).all(|wanted| own.next().is_some_and(|segment| wanted == "*" || wanted == segment))
        };
        match self {
            Self::Path(pattern) => paths.iter().any(|path| is_below(pattern, path)),
            Self::Operation(method, pattern) => {
                let is_same =
                    |path: &String| is_below(pattern, path) && segments(pattern).count() == segments(path).count();
                operation.method == method.to_string() && paths.iter().any(is_same)
            }
            Self::Name(name) => operation.tags.iter().any(|tag| tag.eq_ignore_ascii_case(name)),
        }
    }
}

fn segments(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|segment| !segment.is_empty())
}

/// Orders operations so that each start of the list covers as much of the API as it can. Each tag or prefix first gets one operation.
/// Then the common ones take turns, and the administrative ones come last.
pub(super) fn spread<T>(mut all: Vec<(Found, T)>, invented_values: impl Fn(&T) -> usize) -> Vec<(Found, T)> {
    let shared = count_shared_segments(all.iter().map(|(operation, _)| operation.path.as_str()));
    let prefix = |operation: &Found| {
        let mut own = segments(&operation.path).skip(shared);
        own.find(|segment| !is_generic(segment)).unwrap_or_default().to_owned()
    };
    let group = |operation: &Found| operation.tags.first().cloned().unwrap_or_else(|| prefix(operation));
    let is_administrative = |operation: &Found| {
        let names = segments(&operation.path).skip(shared).chain(operation.tags.iter().map(String::as_str));
        names.filter(|name| !name.starts_with('{')).flat_map(words).any(|word| ADMINISTRATIVE.contains(&word.as_str()))
    };
    // A request with an invented value reaches less of the application.
    let rank = |(operation, draft): &(Found, T)| {
        (operation.is_deprecated, is_administrative(operation), invented_values(draft) > 0)
    };
    all.sort_by_cached_key(|it| (rank(it), invented_values(&it.1), segments(&it.0.path).count()));
    let all = sort_in_turns(all, |it| (group(&it.0), prefix(&it.0)), |it, turn, _| (rank(it), turn));
    sort_in_turns(
        all,
        |it| group(&it.0),
        |it, turn, size| (turn > 0 && is_administrative(&it.0), turn, rank(it), Reverse(size)),
    )
}

/// Sorts items by a key that depends on their position within their group, and on the size of that group.
fn sort_in_turns<T, G: Ord + Clone, K: Ord>(
    items: Vec<T>,
    group: impl Fn(&T) -> G,
    key: impl Fn(&T, usize, usize) -> K,
) -> Vec<T> {
    let mut sizes: BTreeMap<G, usize> = BTreeMap::new();
    let mut numbered = Vec::new();
    for item in items {
        let own = group(&item);
        let size = sizes.entry(own.clone()).or_default();
        numbered.push((own, *size, item));
        *size += 1;
    }
    numbered.sort_by_cached_key(|(own, turn, item)| key(item, *turn, sizes[own]));
    numbered.into_iter().map(|(_, _, item)| item).collect()
}

fn count_shared_segments<'a>(mut paths: impl Iterator<Item = &'a str>) -> usize {
    let Some(first) = paths.next() else { return 0 };
    let shared = |path| segments(first).zip(segments(path)).take_while(|(one, other)| one == other).count();
    paths.map(shared).min().unwrap_or(0)
}

/// Returns whether a segment is a parameter, a version, or the word `api`.
fn is_generic(segment: &str) -> bool {
    let number = segment.strip_prefix('v').unwrap_or(segment);
    segment.starts_with('{') || ["api", "apis"].contains(&segment) || number.starts_with(|c: char| c.is_ascii_digit())
}
