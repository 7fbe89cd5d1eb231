//! Names that the parser of a command line accepts.

use clap::{Arg, Command, builder::PossibleValue};

use crate::release::Names;

/// Returns the commands, options, values and environment variables of a program, with their aliases.
pub fn collect(program: &str, mut command: Command) -> Names {
    // Building adds global options to the subcommands.
    command.build();
    let mut names = Names::default();
    add_command(&mut names, program, &command);
    names
}

fn add_command(names: &mut Names, path: &str, command: &Command) {
    for argument in command.get_arguments() {
        let spellings = spellings(argument);
        names.add(&format!("{path} (arguments)"), &spellings);
        names.add(&format!("{path} (environment variables)"), argument.get_env().map(|it| it.display()));
        let values = argument.get_possible_values();
        for spelling in spellings.iter().filter(|_| argument.get_action().takes_values()) {
            names.add(
                &format!("{path} {spelling} (values)"),
                values.iter().flat_map(PossibleValue::get_name_and_aliases),
            );
        }
    }
    // Hidden commands are internal.
    for subcommand in command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help") {
        for name in subcommand.get_all_aliases().chain([subcommand.get_name()]) {
            names.add(&format!("{path} (commands)"), [name]);
            add_command(names, &format!("{path} {name}"), subcommand);
        }
    }
}

/// Returns the flags of an option, or the position of a positional argument, such as `$1`.
fn spellings(argument: &Arg) -> Vec<String> {
    let long = argument.get_long().into_iter().chain(argument.get_all_aliases().unwrap_or_default());
    let short = argument.get_short().into_iter().chain(argument.get_all_short_aliases().unwrap_or_default());
    let position = argument.get_index().map(|index| format!("${index}"));
    long.map(|it| format!("--{it}")).chain(short.map(|it| format!("-{it}"))).chain(position).collect()
}
