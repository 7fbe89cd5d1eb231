//! Advice from the tables of the documentation, so that the plugin and the documentation always agree.

use std::sync::LazyLock;

use regex::Regex;

const TROUBLESHOOTING: &str = include_str!("../../../../docs/troubleshooting.md");
const KINDS: &str = include_str!("../../../../docs/reference/steps-and-faults.md");

/// Returns the fix for the reason of a run or a step.
pub fn fix(reason: &str) -> Option<String> {
    last_cell(TROUBLESHOOTING, &format!("`{reason}`"))
}

/// Returns the permissions that a kind of step needs.
pub fn step_permissions(kind: &str) -> Option<String> {
    last_cell(KINDS, &format!("[`{kind}`](soakrun.md"))
}

/// Returns the permissions that a kind of fault needs.
pub fn fault_permissions(kind: &str) -> Option<String> {
    last_cell(KINDS, &format!("[`{kind}`](failureinjection.md"))
}

/// Finds the first row whose first cell contains `key`, and returns its last cell without links.
fn last_cell(page: &str, key: &str) -> Option<String> {
    static LINK: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\[([^]]+)\]\([^)]+\)").expect("the pattern is valid"));
    let mut rows = page.lines().filter_map(|line| line.strip_prefix("| ")?.strip_suffix(" |")?.split_once(" | "));
    let (_, cells) = rows.find(|(first, _)| first.contains(key))?;
    Some(LINK.replace_all(cells.rsplit(" | ").next()?, "$1").into_owned())
}

#[cfg(test)]
mod tests {
    use soak_actions::{faults, steps};

    use super::*;

    #[test]
    fn all_kinds_have_permissions() {
        for (kind, _) in steps::PERMISSIONS {
            assert!(step_permissions(kind).is_some(), "{kind}");
        }
        for (kind, _) in faults::PERMISSIONS {
            assert!(fault_permissions(kind).is_some(), "{kind}");
        }
        assert_ne!(step_permissions("patch"), fault_permissions("patch"));
    }

    #[test]
    fn fix_has_no_links() {
        assert_eq!(fix("PodSecurity").unwrap(), "Set the security context of the step");
        assert_eq!(fix("Running"), None);
    }
}
