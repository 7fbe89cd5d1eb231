//! Entry point of the operator.

use std::{env, process::ExitCode};

use clap::Parser;

use soak_api::renames::{table::OPERATOR, upgrade_arguments};
use soak_operator::process::{self, Options};

fn main() -> ExitCode {
    let (arguments, deprecations) = upgrade_arguments(&OPERATOR, env::args_os(), |name| env::var(name).ok());
    process::main(Options::parse_from(arguments), &deprecations)
}
