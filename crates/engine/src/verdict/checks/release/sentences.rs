//! Words for the changes of a release.

use soak_analysis::{
    load::cause,
    release::{Change, Gap, Kind, MIN_REQUESTS},
};
use soak_api::format;

/// Maximum number of items that a sentence names.
const MAX_NAMED: usize = 3;

/// Returns the names of the release and of the old version, such as `version 1.43` and `1.42`.
pub(in super::super) fn name_versions(new: &str, old: &str) -> (String, String) {
    match (split_tag(new), split_tag(old)) {
        (Some((repository, new)), Some((other, old))) if repository == other && new != old => {
            (format!("version {new}"), old.to_owned())
        }
        _ => (format!("image {new}"), old.to_owned()),
    }
}

/// Returns the repository and the tag of an image.
fn split_tag(image: &str) -> Option<(&str, &str)> {
    let name = image.split_once('@').map_or(image, |(name, _)| name);
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'))
}

/// Returns the first items, and the number of the others.
pub(super) fn list(items: &[impl AsRef<str>]) -> String {
    let named: Vec<&str> = items.iter().take(MAX_NAMED).map(AsRef::as_ref).collect();
    match items.len() - named.len() {
        0 => named.join(", "),
        others => format!("{} and {others} more", named.join(", ")),
    }
}

/// Returns a text such as `[].price is missing`.
pub(super) fn describe_change(change: &Change) -> String {
    match change {
        Change::Status { old, new, share } => {
            let part = if *share < 0.995 {
                format!(" for {} % of the requests", format::number((share * 100.0).round()))
            } else {
                String::new()
            };
            format!("{} instead of {}{part}", describe_outcome(new), describe_outcome(old))
        }
        Change::Missing { path } => format!("{path} is missing"),
        Change::Type { new: Kind::Other, .. } => "the body is no longer JSON".into(),
        Change::Type { path, old, new } => {
            format!("{} is {} instead of {}", if path.is_empty() { "the body" } else { path }, new.title(), old.title())
        }
        Change::Latency { quantile, old, new } => {
            let old: Vec<String> = old.iter().copied().map(format::duration).collect();
            let name = if *quantile > 0.5 { "P95" } else { "median" };
            format!("the {name} latency is {} instead of {}", format::duration(*new), old.join(" and "))
        }
    }
}

fn describe_outcome(outcome: &str) -> String {
    match cause::to_status(outcome) {
        Some(status @ (300..=303 | 305..400)) => format!("a redirect with status {status}"),
        Some(status) => format!("status {status}"),
        None => cause::describe(outcome),
    }
}

/// Returns the reason for a gap of one operation.
pub(super) fn describe_gap(gap: Gap) -> String {
    match gap {
        Gap::FailsWithBoth => "errors with both versions".into(),
        Gap::Drifts => "a status that changed without the release".into(),
        Gap::FewRequests => format!("fewer than {MIN_REQUESTS} requests in a period"),
        Gap::FewBodies => "too few bodies to compare their shapes".into(),
    }
}
