//! Paths and parameters that the load would send literally, although the user has meant something else.

use std::sync::LazyLock;

use regex::Regex;

use crate::{
    Refusal, TestOptions,
    options::{OptionsExt, parse_range},
    requests::find_placeholders,
};
use soak_api::{
    advice,
    advice::{Advice, TestOption},
};

/// Advice for the first group of a pattern.
type Advise = fn(&str) -> Advice;

/// Patterns for a path without its query, each with the advice for it.
static SLIPS: LazyLock<[(Regex, Advise); 6]> = LazyLock::new(|| {
    let slips: [(&str, Advise); 6] = [
        (r"^/?(?i:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)\s+(/\S*)", |path| {
            advice![
                format!("must have no method, as in {path}; the load sends GET, and a write needs "),
                TestOption::Write
            ]
        }),
        (r"^/?(?i:https?)://[^/]*(/.*)?$", |_| {
            "must be a path such as /items/1, not a URL; the load goes to the Service of the workload".into()
        }),
        (r"^[\w.-]+:\d+(/.*)?$", |_| {
            advice!["must be a path such as /items/1, without a host; choose the port with ", TestOption::Port]
        }),
        (r"/:([A-Za-z_]\w*)(?:/|$)", |name| {
            advice![format!("must have {{{name}}} for a value that "), give_values(name), " gives, or %3A for a colon"]
        }),
        (r"/<(?:\w+:)?([A-Za-z_]\w*)>", |name| {
            advice![
                format!("must have {{{name}}} for a value that "),
                give_values(name),
                " gives, or %3C for a bracket"
            ]
        }),
        (r",\s*/", |_| "must be one path; repeat the option for several, or write %2C for a comma".into()),
    ];
    slips.map(|(pattern, advise)| (Regex::new(pattern).expect("the patterns are constant"), advise))
});

/// Values that are meant as a range.
static RANGE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^\s*(?:-?\d+\s*\.{2,}=?\s*(?:-?\d+)?|\.{2,}-?\d+)\s*$").expect("the pattern is constant")
});

/// Returns an error for the first slip.
pub(crate) fn check(options: &TestOptions) -> Result<(), Refusal> {
    for path in &options.paths {
        if let Some(advice) = find_in_path(path, options) {
            return Err(Refusal::invalid(TestOption::Path, advice![format!("`{path}` "), advice]));
        }
    }
    for parameter in options.parameters.iter().filter(|it| RANGE.is_match(&it.value)) {
        let (name, value) = (&parameter.name, &parameter.value);
        if parse_range(value).is_none() {
            return Err(Refusal::invalid(
                TestOption::Parameter,
                format!("`{value}` must be a range with the lower end first, as in {name}=1..100"),
            ));
        }
        if options.parameters.iter().filter(|it| it.name == *name).count() > 1 {
            return Err(Refusal::invalid(
                TestOption::Parameter,
                format!("the range `{value}` must be the only value of {name}"),
            ));
        }
    }
    Ok(())
}

/// Returns the advice for a path with a slip. A query can have anything, such as a URL or the braces of GraphQL.
fn find_in_path(path: &str, options: &TestOptions) -> Option<Advice> {
    let path = path.split_once('?').map_or(path, |(path, _)| path).trim();
    for (pattern, advise) in SLIPS.iter() {
        if let Some(found) = pattern.captures(path) {
            return Some(advise(found.get(1).map_or("", |group| group.as_str())));
        }
    }
    let (_, name) = find_placeholders(path).find(|(_, name)| options.values_of_placeholder(name).is_none())?;
    Some(advice![format!("must have values for {{{name}}}, as with "), give_values(name), ", or %7B for a brace"])
}

/// Returns an example of the option that gives a placeholder its values.
pub(crate) fn give_values(name: &str) -> Advice {
    TestOption::Parameter.set(format!("{name}=1..100"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::values;

    fn check_path(path: &str, parameters: &str) -> Result<(), String> {
        check(&TestOptions { paths: vec![path.into()], parameters: values(parameters), ..TestOptions::default() })
            .map_err(|refusal| refusal.to_string())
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
