//! Old commands, options and environment variables.

use std::ffi::OsString;

use super::Names;

/// Old names on the command line of a program.
#[derive(Debug)]
pub struct Program {
    /// Commands.
    pub commands: Names,
    /// Options that accept the same values as before.
    pub options: Names,
    /// Boolean options, with the argument that has the effect of `true`.
    pub switches: Names,
    /// Whether each option has an environment variable, see [`variable`].
    pub has_variables: bool,
}

/// Returns the name of the environment variable of an option.
pub fn variable(option: &str) -> String {
    format!("SOAK_{}", name(option).trim_start_matches('-').replace('-', "_").to_uppercase())
}

fn name(argument: &str) -> &str {
    argument.split('=').next().unwrap_or(argument)
}

/// Returns the arguments of a process with today's names, and a warning for each old name. An old environment variable becomes an argument,
/// unless the new variable or the option is set. `environment` returns the value of a variable.
pub fn upgrade_arguments(
    program: &Program,
    arguments: impl IntoIterator<Item = OsString>,
    environment: impl Fn(&str) -> Option<String>,
) -> (Vec<OsString>, Vec<String>) {
    let mut warnings = Vec::new();
    let mut warn = |old: &str, new: &str| warnings.push(format!("`{old}` is deprecated; use `{new}`"));
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    if let Some(command) = command(&mut arguments)
        && let Some((old, new)) = program.commands.iter().find(|(old, _)| command == old)
    {
        warn(old, new);
        *command = new.into();
    }
    let renames = || program.options.iter().chain(program.switches);
    arguments.retain_mut(|argument| {
        let text = argument.to_str().unwrap_or_default();
        let Some((old, new)) = renames().find(|(old, _)| *old == name(text)) else { return true };
        warn(old, new);
        translate(new, &text[old.len()..]).map(|it| *argument = it).is_some()
    });
    for (old, new) in renames().filter(|_| program.has_variables) {
        let Some(value) = environment(&variable(old)) else { continue };
        warn(&variable(old), &(variable(new) + &new[name(new).len()..]));
        let has_option = arguments.iter().any(|it| it.to_str().is_some_and(|it| name(it) == name(new)));
        if !has_option && environment(&variable(new)).is_none() {
            let at = arguments.len().min(1);
            arguments.splice(at..at, translate(new, &format!("={value}")));
        }
    }
    (arguments, warnings)
}

/// Returns the argument for today's option, given the text after the old name. A switch that is off needs no argument.
fn translate(new: &str, value: &str) -> Option<OsString> {
    match (new.contains('='), value) {
        (false, _) => Some(format!("{new}{value}").into()),
        (true, "" | "=true") => Some(new.into()),
        (true, _) => None,
    }
}

/// Returns the first argument that is neither an option nor its value. In format 1, all options before a command have a value.
fn command(arguments: &mut [OsString]) -> Option<&mut OsString> {
    let mut is_value = false;
    arguments.iter_mut().skip(1).find(|argument| {
        let text = argument.to_string_lossy();
        let is_command = !is_value && !text.starts_with('-');
        is_value =
            !is_value && !text.contains('=') && (text.starts_with("--") || text.starts_with('-') && text.len() == 2);
        is_command
    })
}
