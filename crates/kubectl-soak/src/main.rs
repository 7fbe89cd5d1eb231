//! Entry point of the plugin. kubectl finds it by the name of the executable.

use std::process::ExitCode;

use clap::Parser;

use kubectl_soak::commands::{self, Arguments};

fn main() -> ExitCode {
    commands::main(Arguments::parse())
}
