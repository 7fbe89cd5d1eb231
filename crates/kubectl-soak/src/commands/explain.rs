//! `kubectl soak explain`: prints the section of the manual about a kind of finding. The plugin contains that page, so it fits its version.

use crate::{error::CliError, output::markdown};
use soak_api::findings::FindingKind;
use soak_findings::words::name_kind;

const MANUAL: &str = include_str!("../../../../docs/reference/findings.md");

/// Returns the section for a kind such as `no-recovery` or `NoRecovery`, or for an ID.
pub(super) fn explain(id: &str) -> Result<String, CliError> {
    let wanted = id.split('/').next().unwrap_or_default().replace('-', "");
    let kinds = FindingKind::ALL.iter().filter(|kind| **kind != FindingKind::Other);
    let section =
        kinds.clone().find(|kind| kind.as_str().eq_ignore_ascii_case(&wanted)).and_then(|kind| find_section(*kind));
    section.ok_or_else(|| CliError::UnknownFinding {
        id: id.to_owned(),
        kinds: kinds.map(|kind| name_kind(*kind)).collect::<Vec<_>>().join(", "),
    })
}

/// The gaps share one section.
fn find_section(kind: FindingKind) -> Option<String> {
    let title = if kind.is_gap() { "Gaps".to_owned() } else { format!("`{}`", name_kind(kind)) };
    let section = MANUAL.split("\n##").find(|section| section.lines().next().is_some_and(|it| it.contains(&title)))?;
    Some(markdown::to_text(section.trim_start_matches('#')) + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_finding_has_its_measurement_its_fix_and_its_limits() {
        for &kind in FindingKind::ALL.iter().filter(|kind| **kind != FindingKind::Other) {
            let text = explain(&format!("{}/subject", name_kind(kind))).unwrap();
            let parts = ["What we measured.", "Why it matters.", "Fix.", "\n\n    ", "When it can be wrong."];
            let is_whole = kind.is_gap() || parts.iter().all(|part| text.contains(part));
            assert!(is_whole && text.contains(&name_kind(kind)) && text.ends_with('\n'), "{text}");
            assert!(!["```", "](", "| ---", "**"].iter().any(|markup| text.contains(markup)), "{text}");
        }
        assert!(explain("leek").unwrap_err().to_string().contains("no-recovery, leak"));
    }
}
