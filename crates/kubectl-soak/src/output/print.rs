//! Writes to standard output and standard error.

use std::io::{self, ErrorKind, Write};

use serde::Serialize;

use super::progress;
use crate::error::CliError;
use clap::ValueEnum;

/// Writes a result. `println!` panics if its reader has closed the pipe, as `head` does.
pub(crate) fn print(text: &str) -> Result<(), CliError> {
    progress::suspend(|| print_to(&mut io::stdout().lock(), text))
}

/// Writes a part of an endless output. Unlike [`print`], ends the command if the reader has closed the pipe.
pub(crate) fn print_streamed(text: &str) -> Result<(), CliError> {
    write_all(&mut io::stdout().lock(), &soak_api::text::printable(text)).map_err(|error| {
        if error.kind() == ErrorKind::BrokenPipe { CliError::OutputClosed } else { CliError::Output(error) }
    })
}

/// Writes text with colors, unless the output is not a terminal or `NO_COLOR` is set. The caller has escaped everything else.
pub(crate) fn print_styled(text: &str) -> Result<(), CliError> {
    check_written(write_all(&mut anstream::stdout().lock(), text))
}

/// Writes text with control characters. The caller has escaped everything else.
pub(crate) fn print_raw(text: &str) -> Result<(), CliError> {
    check_written(write_all(&mut io::stdout().lock(), text))
}

/// Writes structured data.
pub(crate) fn print_data(data: &impl Serialize, format: DataFormat) -> Result<(), CliError> {
    match format {
        DataFormat::Json => print(&format!("{}\n", serde_json::to_string_pretty(data)?)),
        DataFormat::Yaml => print(&serde_saphyr::to_string(data)?),
    }
}

pub(crate) fn print_to(output: &mut impl Write, text: &str) -> Result<(), CliError> {
    check_written(write_all(output, &soak_api::text::printable(text)))
}

fn write_all(output: &mut impl Write, text: &str) -> io::Result<()> {
    output.write_all(text.as_bytes()).and_then(|()| output.flush())
}

fn check_written(result: io::Result<()>) -> Result<(), CliError> {
    match result {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(CliError::Output(error)),
        _ => Ok(()),
    }
}

/// Writes a line to standard error. Nothing can report a failure to do so.
pub(crate) fn warn(line: std::fmt::Arguments<'_>) {
    warn_styled(&soak_api::text::printable(&line.to_string()).replace('\n', " "));
}

/// Writes a line with colors to standard error, unless that is not a terminal or `NO_COLOR` is set. The caller has escaped everything else.
pub(crate) fn warn_styled(line: &str) {
    let _ = progress::suspend(|| writeln!(anstream::stderr(), "{line}"));
}

/// Format of structured data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum DataFormat {
    Json,
    Yaml,
}
