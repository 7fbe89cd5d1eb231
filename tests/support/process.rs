//! Servers that a test starts.

use std::{
    env,
    fs::{self, File},
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Child, Command},
    thread,
};

/// Number of lines that a failed test shows of the output of each server.
const SHOWN_LINES: usize = 30;

/// Process that is killed when it is dropped. If the test has failed, it shows the end of the output.
pub struct Server {
    process: Child,
    name: String,
    log: PathBuf,
}

impl Server {
    /// Starts the program that a variable names.
    pub fn start(variable: &str, configure: impl FnOnce(&mut Command) -> &mut Command) -> Self {
        let program = env::var_os(variable).unwrap_or_else(|| panic!("{variable} is not set: use `cargo xtask test`"));
        Self::spawn(configure(&mut Command::new(program)))
    }

    /// Starts any command.
    pub fn spawn(command: &mut Command) -> Self {
        let log = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("server-{:016x}.log", fastrand::u64(..)));
        let file = File::create(&log).unwrap();
        let process = command.stdout(file.try_clone().unwrap()).stderr(file).spawn().unwrap();
        Self { process, name: command.get_program().display().to_string(), log }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if thread::panicking() {
            let output = fs::read_to_string(&self.log).unwrap_or_default();
            let lines: Vec<&str> = output.lines().collect();
            let end = lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n");
            println!("{} with the exit status {:?} has printed:\n{end}", self.name, self.process.try_wait());
        }
        let _ = self.process.kill();
        let _ = self.process.wait();
        let _ = fs::remove_file(&self.log);
    }
}

/// Returns a port on loopback that the kernel doesn't assign to another process soon.
pub fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}
