//! Lints of Python, Go and JavaScript files: ruff, mypy, go vet and Biome. Also runs the tests of Go programs.

use std::{collections::BTreeSet, path::Path};

use anyhow::Result;

use crate::{
    checks::text,
    go::{self, Prefer},
    images::python,
    tools, workspace,
};

/// Files that are older than these lints, one path in each line.
const EXEMPT: &str = include_str!("../../unlinted-files.txt");
const RUFF_VERSION: &str = "0.17.8";
const MYPY_VERSION: &str = "2.5.0";

/// Lints all Python, Go and JavaScript files that are not exempt. A linter is installed only if it has a file to check.
///
/// # Errors
///
/// Returns the error of the first linter that finds a problem.
pub fn run() -> Result<()> {
    let files = text::repository_files()?;
    let paths = || files.iter().map(|(path, _)| path.as_str());
    let python_files = select(paths(), "py");
    if !python_files.is_empty() {
        python::run_tool("ruff", RUFF_VERSION, &[&["check", "--no-cache"], &python_files[..]].concat())?;
    }
    // Scripts in different directories can have the same module name, which one call of mypy rejects.
    python_files.into_iter().filter(|path| !is_python_test(path)).try_for_each(check_types)?;
    let scripts = select(paths(), "js");
    if !scripts.is_empty() {
        workspace::run(
            &tools::conda("biome", "2.4.10")?,
            &[&["lint", "--error-on-warnings"], &scripts[..]].concat(),
            &[],
        )?;
    }
    let sources = select(paths(), "go");
    for (verb, suffix) in [("vet", ".go"), ("test", "_test.go")] {
        let files = sources.iter().filter(|path| path.ends_with(suffix));
        for package in files.filter_map(|path| Path::new(path).parent()).collect::<BTreeSet<_>>() {
            eprint!("{}", go::compile(verb, &workspace::root().join(package), Prefer::FastBuild, &["."])?);
        }
    }
    Ok(())
}

fn check_types(path: &str) -> Result<()> {
    let cache = format!("--cache-dir={}", workspace::target().join("mypy").display());
    // A file can import exempt files, and packages that only its image has.
    let imports = ["--follow-imports=silent", "--allow-untyped-calls", "--ignore-missing-imports"];
    python::run_tool("mypy", MYPY_VERSION, &[&["--strict", &cache, path], &imports[..]].concat())
}

/// Returns the paths that have the extension and are not exempt.
fn select<'a>(paths: impl Iterator<Item = &'a str>, extension: &str) -> Vec<&'a str> {
    let has_extension = |path: &&str| Path::new(path).extension().is_some_and(|it| it == extension);
    paths.filter(has_extension).filter(|path| !EXEMPT.lines().any(|exempt| exempt == *path)).collect()
}

fn is_python_test(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    path.split('/').any(|part| part == "tests")
        || name.starts_with("test_")
        || name.ends_with("_test.py")
        || name == "conftest.py"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_files_are_selected() {
        let paths =
            ["examples/ci-soak/chat.py", "examples/ci-soak/new.py", "tools/xtask/go/coredns/main.go", "a/new_test.go"];
        assert_eq!(select(paths.into_iter(), "py"), ["examples/ci-soak/new.py"]);
        assert_eq!(select(paths.into_iter(), "go"), ["a/new_test.go"]);
    }

    #[test]
    fn tests_are_distinguished_from_source() {
        assert!(
            ["tests/a.py", "a/tests/b.py", "a/test_b.py", "a/b_test.py", "conftest.py"].into_iter().all(is_python_test)
        );
        assert!(!["a/latest.py", "contests/a.py"].into_iter().any(is_python_test));
    }

    /// A new file with the path of a deleted one would be exempt.
    #[test]
    fn exempt_files_exist() {
        for path in EXEMPT.lines() {
            assert!(workspace::root().join(path).exists(), "remove {path} from tools/xtask/unlinted-files.txt");
        }
    }
}
