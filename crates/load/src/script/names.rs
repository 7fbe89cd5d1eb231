//! Names of the requests of scripts. Without a name in the script, k6 and Locust use the URL.

use std::borrow::Cow;

/// Returns the name of a request. A URL becomes its path, with `:id` in place of each number or identifier. Otherwise, each item of a shop
/// would use up a name, and a token in a query would be stored.
pub(super) fn request_name(name: &str) -> Cow<'_, str> {
    let path = match name.split_once("://") {
        Some((_, rest)) => rest.find(['/', '?']).map_or("", |start| &rest[start..]),
        None if name.starts_with('/') => name,
        None => return name.into(),
    };
    let is_id = |part: &str| {
        let is_hexadecimal = part.len() >= 8 && part.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-');
        part.bytes().any(|it| it.is_ascii_digit()) && (is_hexadecimal || part.bytes().all(|it| it.is_ascii_digit()))
    };
    match path.split(['?', '#']).next().unwrap_or_default() {
        "" => "/".into(),
        path if path.split('/').any(is_id) => {
            path.split('/').map(|part| if is_id(part) { ":id" } else { part }).collect::<Vec<_>>().join("/").into()
        }
        path => path.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_become_paths_without_identifiers() {
        for (name, expected) in [
            ("checkout 2", "checkout 2"),
            ("http://shop:8080", "/"),
            ("https://shop?token=secret", "/"),
            ("http://shop/v2/items/17?token=secret", "/v2/items/:id"),
            ("/orders/0b9f6c1e-8a47-4d52-9c1a-3f5e7d2b6a90/feedface", "/orders/:id/feedface"),
        ] {
            assert_eq!(request_name(name), expected);
        }
    }
}
