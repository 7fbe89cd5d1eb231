//! Checks of secrets, scripts, workflows and dependencies.

use std::path::Path;

use anyhow::{Result, ensure};
use regex::RegexSet;

use crate::{text, tools, workspace};

/// Formats of credentials. Passwords have no format, so the scan doesn't find them.
const SECRETS: [(&str, &str); 8] = [
    ("private key", r"-----BEGIN [A-Z ]*PRIVATE KEY-----(\s*$|\\n[A-Za-z0-9+/]{40})"),
    ("key of a kubeconfig", r#"client-key-data"?: *"?LS0t[A-Za-z0-9+/]{60}"#),
    ("JSON Web Token", r"eyJ[A-Za-z0-9_-]{10,}\.eyJ[A-Za-z0-9_-]{10,}\.[A-Za-z0-9_-]{20}"),
    ("AWS access key", r"(^|[^A-Za-z0-9+/])A[KS]IA[A-Z2-7]{16}"),
    ("Google API key", r"(^|[^A-Za-z0-9+/])AIza[A-Za-z0-9_-]{35}"),
    ("GitHub token", r"(gh[pousr]|github_pat)_[A-Za-z0-9_]{36}"),
    ("GitLab token", r"glpat-[A-Za-z0-9_-]{20}"),
    ("Slack credential", r"xox[abp]-[0-9]{8}|/services/T[A-Z0-9]{8,}/B[A-Z0-9]{8,}/[A-Za-z0-9]{24}"),
];

/// Scans all files for secrets, and lints the scripts.
pub fn files() -> Result<()> {
    let files = text::repository_files()?;
    let secrets = find_secrets(&files)?;
    ensure!(secrets.is_empty(), "found secrets; revoke and remove them:\n{}", secrets.join("\n"));
    tools::debian("shellcheck")?;
    // The scripts of examples run in pods, with variables and files that shellcheck doesn't know.
    let is_script =
        |path: &&str| Path::new(path).extension().is_some_and(|it| it == "sh") && !path.starts_with("examples/");
    let scripts: Vec<&str> = files.iter().map(|(path, _)| path.as_str()).filter(is_script).collect();
    workspace::run("shellcheck", &scripts, &[])
}

/// Lints the workflows for GitHub, and checks the dependencies against `deny.toml`.
pub fn workflows_and_dependencies() -> Result<()> {
    let workflows = [".github/workflows/release.yaml", ".github/workflows/test.yaml", "integrations/ci/github.yaml"];
    workspace::run(&tools::conda("actionlint", "1.7.12")?, &workflows, &[])?;
    let checks = ["--log-level=error", "check", "bans", "licenses", "sources"];
    workspace::run(&tools::conda("cargo-deny", "0.19.0")?, &checks, &[])
}

/// Returns the location and the kind of each secret, but not its value.
fn find_secrets(files: &[(String, String)]) -> Result<Vec<String>> {
    let formats = RegexSet::new(SECRETS.map(|(_, pattern)| pattern))?;
    let mut found = Vec::new();
    for (path, text) in files {
        for (number, line) in (1..).zip(text.lines()) {
            found.extend(formats.matches(line).iter().map(|index| format!("{path}:{number}: {}", SECRETS[index].0)));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_is_found_without_its_value() {
        let samples = [
            "-----BEGIN * PRIVATE KEY-----",
            "client-key-data: LS0t*",
            "eyJ*.eyJ*.*",
            "AKIA*",
            "AIza*",
            "ghp_*",
            "glpat-*",
            "/services/T*/B*/*",
        ];
        for (sample, (kind, _)) in samples.into_iter().zip(SECRETS) {
            let text = format!("{sample}\n{}", sample.replace('*', &"A".repeat(64)));
            assert_eq!(find_secrets(&[("a".into(), text)]).unwrap(), [format!("a:2: {kind}")]);
        }
    }
}
