//! `kubectl soak migrate`, which replaces deprecated names in files.

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use crate::{
    error::CliError,
    input::{
        manifest::{self, Manifest},
        migration::{self, Content},
    },
    output::print::{print_raw, warn},
};

/// Files to migrate.
#[derive(Debug, clap::Args)]
pub struct MigrateOptions {
    /// YAML or JSON files, directories with such files, or - to read standard input and write standard output.
    #[arg(required_unless_present = "filename")]
    files: Vec<PathBuf>,
    /// Same as FILES, as in kubectl.
    #[arg(short, long, value_name = "FILE")]
    filename: Vec<PathBuf>,
    /// Only list the deprecated names, and exit with 1 if there are any.
    #[arg(long)]
    check: bool,
    /// Read the files as values of the chart.
    #[arg(long)]
    chart_values: bool,
}

/// Rewrites the files, and prints each change to stderr.
pub fn migrate(MigrateOptions { files, filename, check, chart_values }: MigrateOptions) -> Result<ExitCode, CliError> {
    let content = if chart_values { Content::ChartValues } else { Content::Objects };
    // A file that can't be read stops the command before it changes another one.
    let mut parsed = Vec::new();
    for path in manifest::files(&[files, filename].concat())? {
        let bytes = manifest::read_bytes(&path)?;
        parsed.push((content.upgrade(manifest::parse_bytes(&path, &bytes)?), path, bytes));
    }
    let (mut names, mut failed) = (0, Vec::new());
    for (manifests, path, bytes) in parsed {
        let found = manifests.iter().flat_map(Manifest::deprecations).inspect(|it| warn(format_args!("{it}"))).count();
        names += found;
        if check || found == 0 && !is_standard_input(&path) {
            continue;
        }
        match migration::rewrite(&bytes, &manifests, content) {
            Ok(text) if is_standard_input(&path) => print_raw(&text)?,
            Ok(text) => fs::write(&path, text).map_err(|source| CliError::Write { path, source })?,
            Err(problem) => failed.push(format!("{}, because {problem}", path.display())),
        }
    }
    if !failed.is_empty() {
        return Err(CliError::NotMigrated(failed.join(", and ")));
    }
    warn(format_args!("Deprecated names: {names}"));
    Ok(if check && names > 0 { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn is_standard_input(path: &Path) -> bool {
    path.as_os_str() == "-"
}
