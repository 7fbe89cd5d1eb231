//! Servers that a test starts.

use std::{
    env,
    net::TcpListener,
    process::{Child, Command},
};

/// Process that is killed when it is dropped.
pub struct Server(Child);

impl Server {
    /// Starts the program that a variable names.
    pub fn start(variable: &str, configure: impl FnOnce(&mut Command) -> &mut Command) -> Self {
        let program = env::var_os(variable).unwrap_or_else(|| panic!("{variable} is not set: use `cargo xtask test`"));
        Self::spawn(configure(&mut Command::new(program)))
    }

    /// Starts any command.
    pub fn spawn(command: &mut Command) -> Self {
        Self(command.spawn().unwrap())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns a port on loopback that the kernel doesn't assign to another process soon.
pub fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}
