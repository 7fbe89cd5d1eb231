//! Entry point of the operator.

use std::process::ExitCode;

use clap::Parser;

use soak_operator::process::{self, Options};

fn main() -> ExitCode {
    process::main(Options::parse())
}
