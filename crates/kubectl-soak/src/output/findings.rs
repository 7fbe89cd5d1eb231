//! Findings and gaps as text for the terminal.

use soak_api::findings::Finding;
use soak_findings::words::sentence;

/// Returns the details and the advice of a finding.
pub(crate) fn advice_lines(Finding { details, fix, skip, .. }: &Finding) -> Vec<String> {
    let mut lines: Vec<String> = details.iter().map(|detail| sentence(detail)).collect();
    lines.push(format!("Fix: {}", sentence(fix)));
    lines.extend(skip.iter().map(|skip| format!("Skip: {skip}")));
    lines
}

/// Returns a block of lines for each finding and gap, each after an empty line. The caller escapes them.
pub(crate) fn lines(all: &[Finding]) -> Vec<String> {
    let block = |finding: &Finding| {
        let title = if finding.kind.is_gap() { format!("{} (gap)", finding.id) } else { finding.id.clone() };
        let body = [sentence(&finding.message)].into_iter().chain(advice_lines(finding));
        [String::new(), title].into_iter().chain(body.map(|line| format!("  {line}")))
    };
    all.iter().flat_map(block).collect()
}
