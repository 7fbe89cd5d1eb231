//! Paths and parameters that the load would send literally, although the user has meant something else.

use std::sync::LazyLock;

use regex::Regex;

use crate::{
    TestOptions,
    options::{OptionsExt, parse_range},
    requests::find_placeholders,
};

/// Patterns for a path without its query, each with the advice for it. `$1` is the first group.
static SLIPS: LazyLock<[(Regex, &str); 6]> = LazyLock::new(|| {
    [
        (
            r"^/?(?i:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)\s+(/\S*)",
            "must have no method, as in $1; the load sends GET, and other methods need --openapi with --methods",
        ),
        (
            r"^/?(?i:https?)://[^/]*(/.*)?$",
            "must be a path such as /items/1, not a URL; the load goes to the Service of the workload",
        ),
        (r"^[\w.-]+:\d+(/.*)?$", "must be a path such as /items/1, without a host; choose the port with --port"),
        (r"/:([A-Za-z_]\w*)(?:/|$)", "must have {$1} for a value that --parameter $1=1..100 gives, or %3A for a colon"),
        (
            r"/<(?:\w+:)?([A-Za-z_]\w*)>",
            "must have {$1} for a value that --parameter $1=1..100 gives, or %3C for a bracket",
        ),
        (r",\s*/", "must be one path; repeat the option for several, or write %2C for a comma"),
    ]
    .map(|(pattern, advice)| (Regex::new(pattern).expect("the patterns are constant"), advice))
});
/// Values that are meant as a range.
static RANGE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^\s*(?:-?\d+\s*\.{2,}=?\s*(?:-?\d+)?|\.{2,}-?\d+)\s*$").expect("the pattern is constant")
});

/// Returns an error for the first slip.
pub(crate) fn check(options: &TestOptions) -> Result<(), String> {
    for path in &options.paths {
        if let Some(advice) = find_in_path(path, options) {
            return Err(format!("--path: `{path}` {advice}"));
        }
    }
    for parameter in options.parameters.iter().filter(|it| RANGE.is_match(&it.value)) {
        let (name, value) = (&parameter.name, &parameter.value);
        if parse_range(value).is_none() {
            return Err(format!(
                "--parameter: `{value}` must be a range with the lower end first, as in {name}=1..100"
            ));
        }
        if options.parameters.iter().filter(|it| it.name == *name).count() > 1 {
            return Err(format!("--parameter: the range `{value}` must be the only value of {name}"));
        }
    }
    Ok(())
}

/// Returns the advice for a path with a slip. A query can have anything, such as a URL or the braces of GraphQL.
fn find_in_path(path: &str, options: &TestOptions) -> Option<String> {
    let path = path.split_once('?').map_or(path, |(path, _)| path).trim();
    for (pattern, advice) in SLIPS.iter() {
        if let Some(found) = pattern.captures(path) {
            let mut expanded = String::new();
            found.expand(advice, &mut expanded);
            return Some(expanded);
        }
    }
    let (_, name) = find_placeholders(path).find(|(_, name)| options.values_of_placeholder(name).is_none())?;
    Some(format!("must have values for {{{name}}}, as with --parameter {name}=1..100, or %7B for a brace"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::values;

    fn check_path(path: &str, parameters: &str) -> Result<(), String> {
        check(&TestOptions { paths: vec![path.into()], parameters: values(parameters), ..TestOptions::default() })
    }

    #[test]
    fn slip_is_named_with_its_fix() {
        for (path, parameters, expected) in [
            ("http://app/items/1", "a=1", "not a URL"),
            ("HTTPS://app", "a=1", "not a URL"),
            ("app:8080/items", "a=1", "without a host"),
            ("POST /items", "a=1", "must have no method, as in /items;"),
            ("get /items?a=1", "a=1", "must have no method"),
            ("/items/:id", "id=1", "must have {id} for a value that --parameter id=1..100 gives"),
            ("/users/<int:user>/cart", "a=1", "must have {user} "),
            ("/items,/cart", "a=1", "repeat the option"),
            ("/items/{id}", "ID=1", "must have values for {id}"),
            ("/items/{id}", "id=100..1", "`100..1` must be a range"),
            ("/items/{id}", "id=1...100", "must be a range"),
            ("/items/{id}", "id=1..", "must be a range"),
            ("/items/{id}", "id=1..9,id=20", "must be the only value of id"),
        ] {
            let refusal = check_path(path, parameters).unwrap_err();
            assert!(refusal.contains(expected), "{refusal}");
        }
    }

    #[test]
    fn unusual_paths_are_accepted() {
        for (path, parameters) in [
            ("items/1", "a=1"),
            ("/v1/items:list", "a=1"),
            ("/fetch?url=http://other/a,/b", "a=1"),
            ("/web/2020/https://example.com/", "a=1"),
            ("/graphql?query={items}", "a=1"),
            ("/tiles/1,2,3/%3Aid/{n}/{uuid}", "a=1"),
            ("/compare/{refs}", "refs=main...next,refs=v1..v2"),
            ("/items/{id:int}", "id=-5..5"),
        ] {
            assert_eq!(check_path(path, parameters), Ok(()));
        }
    }
}
