//! Images of servers that several examples use.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::{
    images::image::{self, ImageSpec},
    tools,
};

/// User of the examples' containers.
pub const USER: u32 = 65_532;

/// Returns an image that starts a program.
pub fn server(reference: &str, program: &Path) -> ImageSpec {
    ImageSpec::new(reference).user(USER).file(program, "bin/server", 0o755).entrypoint(&["/bin/server"])
}

/// Builds the image `localhost/PREFIX-prometheus:1`.
pub fn prometheus(prefix: &str) -> Result<PathBuf> {
    let program = tools::prometheus()?;
    image::build(&server(&format!("localhost/{prefix}-prometheus:1"), &program).libraries(&program)?)
}

/// Builds the image `localhost/PREFIX-versitygw:1` of an S3 server.
pub fn versitygw(prefix: &str) -> Result<PathBuf> {
    image::build(&server(&format!("localhost/{prefix}-versitygw:1"), &tools::path("versitygw")?))
}
