//! Advice for the reason of a run or a step.

use std::sync::LazyLock;

use regex::Regex;

use soak_api::Reason;

/// Returns the fix for a reason, without the links of the reference.
pub fn fix(reason: &Reason) -> Option<String> {
    static LINK: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\[([^]]+)\]\([^)]+\)").expect("the pattern is valid"));
    Some(LINK.replace_all(reason.fix()?, "$1").into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fix_has_no_links() {
        assert_eq!(fix(&Reason::PodSecurity).unwrap(), "Set the security context of the step");
        assert_eq!(fix(&Reason::Running), None);
    }
}
