//! Addresses that the options of Node.js give its debugger.

use std::{io, net::IpAddr};

use crate::ephemeral::target::Process;

/// Options whose value is `[HOST:]PORT` or `HOST`, and can be the next argument.
const PORT_OPTIONS: [&str; 2] = ["--inspect-port", "--debug-port"];
/// Options that can have such a value after an equals sign.
const OPEN_OPTIONS: [&str; 4] = ["--inspect", "--inspect-brk", "--inspect-brk-node", "--inspect-wait"];
/// Options that name a file which can set `NODE_OPTIONS`.
const FILE_OPTIONS: [&str; 2] = ["--env-file", "--env-file-if-exists"];

/// Settings of the debugger. Each option counts, because arguments of the script look like options that override earlier ones.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct DebugOptions {
    /// Whether an option names a host other than loopback.
    pub(super) is_exposed: bool,
    /// Ports that the options name. With 0, the kernel chooses one.
    pub(super) ports: Vec<u16>,
}

impl DebugOptions {
    /// Reads the command line and `NODE_OPTIONS`.
    pub(super) fn read(process: &Process) -> io::Result<Self> {
        let (command, environment) = (process.read("cmdline")?, process.read("environ")?);
        let arguments: Vec<&str> = command.split('\0').collect();
        let mut options = Self::default();
        options.add_arguments(&arguments);
        options.add_variables(environment.split('\0'));
        for path in values(&arguments, &FILE_OPTIONS, &[]) {
            let base = if path.starts_with('/') { "root" } else { "cwd/" };
            let path = format!("{base}{path}");
            // Reading a pipe would block, or take the input of the program.
            let is_file = process.user.run(|| process.path(&path).metadata()).is_ok_and(|it| it.is_file());
            if is_file {
                options.add_variables(process.read(&path)?.lines());
            }
        }
        Ok(options)
    }

    fn add_variables<'a>(&mut self, variables: impl Iterator<Item = &'a str>) {
        for (name, value) in variables.filter_map(|variable| variable.split_once('=')) {
            if name.trim().trim_start_matches("export ") == "NODE_OPTIONS" {
                let unquoted = value.replace(['"', '\'', '\\'], "");
                self.add_arguments(&unquoted.split_whitespace().collect::<Vec<_>>());
            }
        }
    }

    fn add_arguments(&mut self, arguments: &[&str]) {
        for address in values(arguments, &PORT_OPTIONS, &OPEN_OPTIONS) {
            let (host, port) = match address.rsplit_once(':') {
                Some(parts) if !address.ends_with(']') => parts,
                None if address.bytes().all(|byte| byte.is_ascii_digit()) => ("", address),
                _ => (address, ""),
            };
            let is_loopback = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
            self.is_exposed |= !(is_loopback || host.is_empty() || host == "localhost");
            self.ports.extend(port.parse::<u16>().ok());
        }
    }
}

/// Returns the values of the options that require one, and of those for which it is optional.
fn values<'a>(arguments: &[&'a str], required: &[&str], optional: &[&str]) -> Vec<&'a str> {
    let mut found = Vec::new();
    for (index, argument) in arguments.iter().enumerate() {
        let (name, value) = argument.split_once('=').map_or((*argument, None), |(name, value)| (name, Some(value)));
        let name = name.replace('_', "-");
        if required.contains(&name.as_str()) {
            found.extend(value.or_else(|| arguments.get(index + 1).copied()));
        } else if optional.contains(&name.as_str()) {
            found.extend(value);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_host_other_than_loopback_exposes_debugger() {
        for (text, is_exposed, ports) in [
            ("--inspect-port=0.0.0.0", true, &[][..]),
            ("--inspect-port 0.0.0.0:9230", true, &[9_230]),
            ("--inspect_port=[::]", true, &[]),
            ("\"--debug-port=[::]:1234\"", true, &[1_234]),
            ("--inspect=shop:9229", true, &[9_229]),
            ("--inspect-port=9230", false, &[9_230]),
            ("--inspect-port=localhost:0", false, &[0]),
            ("--inspect-port=[::1]", false, &[]),
            ("--inspect-port=127.0.0.1", false, &[]),
            ("--inspect server.js --host=0.0.0.0", false, &[]),
        ] {
            let mut options = DebugOptions::default();
            options.add_variables(["OTHER=--inspect-port=0.0.0.0", &format!("NODE_OPTIONS={text}")].into_iter());
            assert_eq!(options, DebugOptions { is_exposed, ports: ports.into() }, "{text}");
        }
    }
}
