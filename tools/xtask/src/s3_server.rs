//! Real S3 server on the loopback interface.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::Result;

use crate::{background::Background, tools};

/// Credentials of the server, with the names that Secrets and the environment use.
pub const CREDENTIALS: [(&str, &str); 2] =
    [("AWS_ACCESS_KEY_ID", "bench-user"), ("AWS_SECRET_ACCESS_KEY", "bench-password")];

/// Empties a directory, and starts a server whose bucket `soak` has the files in `data/soak` below it.
pub fn start(output: &Path, address: &str) -> Result<Background> {
    if output.exists() {
        fs::remove_dir_all(output)?;
    }
    fs::create_dir_all(output.join("data/soak"))?;
    fs::create_dir_all(output.join("metadata"))?;
    let [(_, user), (_, password)] = CREDENTIALS;
    let mut server = Command::new(tools::path("versitygw")?);
    server.args(["--port", address, "--access", user, "--secret", password, "--quiet", "posix", "--sidecar"]);
    Background::start(server.arg(output.join("metadata")).arg(output.join("data")).stdout(Stdio::null()))
}
