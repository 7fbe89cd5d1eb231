//! Checks of secrets, scripts, workflows, dependencies and line coverage.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};
use regex::RegexSet;
use serde_json::{Map, Value};

use crate::{checks::text, examples::example, tools, workspace};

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

/// Crates whose line coverage is measured, and the minimum in percent. The minimum is 0 if tests on a cluster cover much of a crate.
const COVERAGE: [(&str, &str, f64); 8] = [
    ("analysis", "crates/analysis/src", 90.0),
    ("api", "crates/api/src", 0.0),
    ("plan", "crates/plan/src", 90.0),
    ("engine", "crates/engine/src", 90.0),
    ("net", "crates/net/src", 0.0),
    ("actions", "crates/actions/src", 0.0),
    ("plugin", "crates/kubectl-soak/src", 0.0),
    ("operator", "src", 0.0),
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
    let workflows = [
        ".github/workflows/release.yaml",
        ".github/workflows/test.yaml",
        "integrations/ci/github.yaml",
        "integrations/ci/pull-request.yaml",
    ];
    workspace::run(&tools::conda("actionlint", "1.7.12")?, &workflows, &[])?;
    let checks = ["--log-level=error", "check", "bans", "licenses", "sources"];
    workspace::run(&tools::conda("cargo-deny", "0.19.0")?, &checks, &[])
}

/// Measures the line coverage of the unit tests, and prints it for each crate in percent.
///
/// # Errors
///
/// Returns an error if a test fails, or if the coverage of a crate is below its minimum.
pub fn coverage() -> Result<()> {
    workspace::run("rustup", &["component", "add", "llvm-tools"], &[])?;
    let (program, report) = (tools::conda("cargo-llvm-cov", "0.8.5")?, workspace::target().join("llvm-cov/lines.json"));
    workspace::run(&program, &["llvm-cov", "--workspace", "--lib", "--html"], &[])?;
    let path = format!("--output-path={}", report.display());
    let summary = ["llvm-cov", "report", "--package=*", "--json", "--summary-only", &path];
    workspace::run(&program, &summary, &[])?;
    let report: Value = serde_json::from_slice(&fs::read(report)?)?;
    let files = report["data"][0]["files"].as_array().context("the coverage report has no files")?;
    let (mut results, mut missed) = (Map::new(), Vec::new());
    for (name, directory, minimum) in COVERAGE {
        let directory = workspace::root().join(directory);
        let is_in_crate = |file: &&Value| Path::new(example::text(file, "filename")).starts_with(&directory);
        let lines = |field: &str| -> f64 {
            files.iter().filter(is_in_crate).filter_map(|file| file["summary"]["lines"][field].as_f64()).sum()
        };
        let percent = (1e3 * lines("covered") / lines("count").max(1.0)).round() / 10.0;
        results.insert(name.into(), percent.into());
        missed.extend((percent < minimum).then(|| format!("{name} has {percent} % instead of {minimum} %")));
    }
    println!("{}", Value::Object(results));
    ensure!(missed.is_empty(), "the line coverage is too low: {}", missed.join(", "));
    Ok(())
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
    use regex::Regex;

    use super::*;

    /// The workflow has neither root nor micromamba, so it must install the programs before the lints need them.
    #[test]
    fn workflows_install_each_program_of_lints_and_pin_rust() {
        let workflow = workspace::read(".github/workflows/test.yaml").unwrap();
        let call = Regex::new(r#"tools::(?:conda|debian)\("([^"]+)"(?:, "([^"]+)")?"#).unwrap();
        let sources = [include_str!("audit.rs"), include_str!("linters.rs")].concat();
        let needed: Vec<_> = call.captures_iter(&sources).collect();
        assert!(needed.iter().any(|found| &found[1] == "biome"));
        for found in needed {
            let version = found.get(2).map_or_default(|it| format!("={}", it.as_str()));
            assert!(workflow.contains(&format!(" {}{version}", &found[1])), "the workflow lacks {}", &found[0]);
        }
        let base_image = format!(" rust:{}-", env!("CARGO_PKG_RUST_VERSION"));
        assert!(workspace::read("Dockerfile").unwrap().contains(&base_image));
        let pinned = format!("RUSTUP_TOOLCHAIN: \"{}\"", env!("CARGO_PKG_RUST_VERSION"));
        assert!(
            workflow.contains(&pinned) && workspace::read(".github/workflows/release.yaml").unwrap().contains(&pinned)
        );
    }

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
