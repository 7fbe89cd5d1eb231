//! Names of requests that have a method, such as `POST /cart`. The path alone stands for all its methods.

use std::collections::BTreeMap;

use super::Tally;

/// Methods that are part of the name of a request, so that a broken POST doesn't hide behind the GET of the same path.
const NAMED_METHODS: [&str; 6] = ["POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];

/// Returns the name of a request with its method, or `None` if the name needs none.
pub fn with_method(method: &str, name: &str) -> Option<String> {
    (name.starts_with('/') && NAMED_METHODS.contains(&method)).then(|| format!("{method} {name}"))
}

/// Returns the path in a name with a method.
pub fn path_of(name: &str) -> Option<&str> {
    let (method, path) = name.split_once(' ')?;
    (path.starts_with('/') && NAMED_METHODS.contains(&method)).then_some(path)
}

/// Returns the sum of the requests with a name or a path, or of all requests.
pub fn select(requests: &BTreeMap<String, Tally>, wanted: Option<&str>) -> Tally {
    let is_wanted = |name: &str| wanted.is_none_or(|wanted| name == wanted || path_of(name) == Some(wanted));
    Tally::sum(requests.iter().filter(|(name, _)| is_wanted(name)).map(|(_, tally)| tally))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_selects_all_its_methods() {
        let counts = [("/cart", 1), ("POST /cart", 10), ("POST /cart/items", 100), ("add /cart", 1_000)];
        let requests = counts.map(|(name, requests)| (name.to_owned(), Tally { requests, ..Tally::default() })).into();
        for (name, expected) in [(Some("/cart"), 11), (Some("POST /cart"), 10), (Some("PUT /cart"), 0), (None, 1_111)] {
            assert_eq!(select(&requests, name).requests, expected, "{name:?}");
        }
    }
}
