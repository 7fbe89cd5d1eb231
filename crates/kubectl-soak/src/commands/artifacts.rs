//! Copies the artifacts of failed steps next to a report, so that it can link to them.

use std::{
    fs,
    path::{Component, Path},
};

use super::results::Source;
use crate::{error::CliError, output::print::warn, report::Report};

const MAX_FILES: usize = 32;
const MAX_FILE_BYTES: u64 = 4 << 20;

/// Copies the artifacts of the latest failure of each group. A report is useful without them, so errors are only warnings.
pub(super) async fn copy(source: Source<'_>, report: &mut Report, output: &Path) {
    let mut remaining = MAX_FILES;
    for group in report.failures.iter_mut().chain(&mut report.inconclusive_failures) {
        for path in group.artifacts.iter().filter(|path| stays_inside(path)).take(remaining) {
            remaining -= 1;
            let copied = async {
                let Some(content) = source.artifact(&report.run, path, MAX_FILE_BYTES).await? else {
                    return Ok(false);
                };
                let path = output.join(path);
                let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&path, content));
                written.map(|()| true).map_err(|source| CliError::Write { path, source })
            };
            match copied.await {
                Ok(exists) => group.copied_artifacts.extend(exists.then(|| path.clone())),
                Err(error) => warn(format_args!("warning: the report has no copy of an artifact: {error}")),
            }
        }
    }
}

/// Returns whether a path is below `artifacts/`. Tenants can write the records that name it.
fn stays_inside(path: &str) -> bool {
    path.starts_with("artifacts/")
        && !path.contains(['\\', ':'])
        && Path::new(path).components().all(|part| matches!(part, Component::Normal(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forged_path_can_not_leave_directory_of_artifacts() {
        assert!(stays_inside("artifacts/c000001/verify/check-1/a b.html"));
        for path in
            ["report.html", "/artifacts/a", "artifacts/../report.html", "artifacts/a/..\\..\\b", "artifacts/C:/b"]
        {
            assert!(!stays_inside(path), "{path}");
        }
    }
}
