//! Recognizes the runtime of a process from its program, its libraries and its threads. Names can lie, and a wrong signal can end a program.

use std::{fs, io};

use super::{go, jvm};
use crate::ephemeral::target::Process;
use soak_api::checkpoint::Runtime;

/// Programs that only start the real one, although they run on Node.js themselves.
const LAUNCHERS: [&str; 6] = ["npm", "npx", "yarn", "pnpm", "nodemon", "pm2"];
/// Starts of the names of threads. They also reveal a runtime that is linked into the program.
const THREADS: [(&str, Runtime); 3] =
    [(".NET ", Runtime::DotNet), ("Bun Pool", Runtime::Bun), ("HeapHelper", Runtime::Bun)];
/// Maximum number of threads that are read. A runtime starts its own first.
const MAX_THREADS: usize = 64;

pub(super) fn is_launcher(process: &Process) -> bool {
    let command = fs::read(process.path("cmdline")).map_or_default(soak_api::limits::text);
    let mut programs =
        command.split(['\0', ' ']).take(2).filter_map(|word| word.rsplit('/').next()?.split(['.', '-']).next());
    programs.any(|program| LAUNCHERS.contains(&program))
}

pub(super) fn recognize(process: &Process) -> Runtime {
    // If the kernel hides the process, its name only makes the check say that the heap is hidden.
    let found = process.user.run(|| from_files(process)).unwrap_or_else(|_| from_name(&process.name));
    found.or_else(|| from_threads(process)).unwrap_or(Runtime::Other)
}

fn from_files(process: &Process) -> io::Result<Option<Runtime>> {
    let program = fs::read_link(process.path("exe"))?;
    if go::is_go(&process.path("exe")).unwrap_or(false) {
        return Ok(Some(Runtime::Go));
    }
    let named = program.file_name().and_then(|name| from_name(&name.to_string_lossy()));
    // Node.js can embed a JVM, and the launcher of a JVM has not loaded it yet.
    if named.is_some_and(|runtime| runtime != Runtime::Jvm) {
        return Ok(named);
    }
    Ok(jvm::is_jvm(process)?.then_some(Runtime::Jvm))
}

/// Returns the runtime with a name, which can end in a version.
fn from_name(program: &str) -> Option<Runtime> {
    let name = program.trim_end_matches(" (deleted)");
    match name.trim_end_matches(|it: char| it.is_ascii_digit() || ".-_".contains(it)).trim_end_matches("-v") {
        "java" => Some(Runtime::Jvm),
        "node" | "nodejs" => Some(Runtime::Node),
        "dotnet" => Some(Runtime::DotNet),
        "bun" => Some(Runtime::Bun),
        "deno" => Some(Runtime::Deno),
        _ => None,
    }
}

fn from_threads(process: &Process) -> Option<Runtime> {
    let threads = fs::read_dir(process.path("task")).ok()?.flatten().take(MAX_THREADS);
    let mut names = threads.filter_map(|thread| fs::read_to_string(thread.path().join("comm")).ok());
    names.find_map(|name| THREADS.into_iter().find(|(start, _)| name.starts_with(start)).map(|(_, runtime)| runtime))
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, thread};

    use super::*;
    use crate::ephemeral::target::own_process;

    #[test]
    fn name_of_runtime_can_have_version() {
        for name in ["node", "nodejs", "node-22", "node22", "node-v22.1.0", "node (deleted)"] {
            assert_eq!(from_name(name), Some(Runtime::Node), "{name}");
        }
        assert_eq!(["dotnet", "bun", "deno"].map(from_name), [Runtime::DotNet, Runtime::Bun, Runtime::Deno].map(Some));
        assert_eq!(["node_exporter", "node-agent", "bundle", "22"].map(from_name), [None; 4]);
    }

    #[test]
    fn program_with_own_name_is_recognized_by_threads() {
        let (started, has_started) = mpsc::channel();
        let (_end, has_ended) = mpsc::channel::<()>();
        let work = move || {
            started.send(()).unwrap();
            _ = has_ended.recv();
        };
        thread::Builder::new().name(".NET Finalizer".into()).spawn(work).unwrap();
        has_started.recv().unwrap();
        assert_eq!(recognize(&own_process()), Runtime::DotNet);
    }
}
