//! Advice from the tables of the documentation, so that the plugin and the documentation always agree.

use std::sync::LazyLock;

use regex::Regex;

const TROUBLESHOOTING: &str = include_str!("../../../../docs/troubleshooting.md");

/// Returns the fix for the reason of a run or a step.
pub fn fix(reason: &str) -> Option<String> {
    last_cell(TROUBLESHOOTING, &format!("`{reason}`"))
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
    use super::*;

    #[test]
    fn fix_has_no_links() {
        assert_eq!(fix("PodSecurity").unwrap(), "Set the security context of the step");
        assert_eq!(fix("Running"), None);
    }
}
