//! Entry point of the plugin. kubectl finds it by the name of the executable.

use std::{env, process::ExitCode};

use clap::Parser;

use kubectl_soak::commands::{self, Arguments};
use soak_api::renames::{table::PLUGIN, upgrade_arguments};

fn main() -> ExitCode {
    let (arguments, deprecations) = upgrade_arguments(&PLUGIN, env::args_os(), |_| None);
    for deprecation in deprecations {
        eprintln!("warning: {deprecation}");
    }
    commands::main(Arguments::parse_from(arguments))
}
