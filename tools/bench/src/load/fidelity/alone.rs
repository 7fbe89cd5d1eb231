//! Runs a script with its tool alone.

use std::{
    fs::{self, File},
    net::TcpListener,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context, Result};

use super::{Case, Server, Tool};

/// Number of users of each locustfile.
pub const USERS: u32 = 6;
/// Minimum time of Locust alone. Its workers report every 3 s, and the master can miss their last report.
const MIN_SECONDS: u32 = 6;

/// Returns whether the tool exits with an error. Its output is in the file `log`.
pub fn fails(tool: Tool, case: &Case, directory: &Path, server: &Server) -> Result<bool> {
    let (program, file) = if tool == Tool::K6 { ("k6", "script.js") } else { ("locust", "locustfile.py") };
    fs::write(directory.join(file), &case.script)?;
    let mut command = Command::new(program);
    if tool == Tool::K6 {
        command.args(["run", "--no-usage-report", "--address=", file]);
    } else {
        // A master with two workers.
        let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        command.args(["--headless", "--processes=2", "--master-bind-host=127.0.0.1", "--stop-timeout=10"]);
        command.args([format!("--master-bind-port={port}"), format!("--master-port={port}")]);
        command.args([format!("--users={USERS}"), format!("--spawn-rate={USERS}")]);
        command.args(case.seconds.map(|seconds| format!("--run-time={}", seconds.max(MIN_SECONDS))));
    }
    let log = File::create(directory.join("log"))?;
    command.args(&case.args).envs(&case.env).env("HOST", server.address.to_string()).current_dir(directory);
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    Ok(!command.status().with_context(|| format!("failed to start {program}"))?.success())
}
