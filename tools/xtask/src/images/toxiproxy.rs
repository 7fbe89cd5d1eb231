//! Image of Toxiproxy, a proxy that simulates network problems, for tests and examples.

use std::path::PathBuf;

use anyhow::Result;

use crate::{
    images::image::{self, ImageSpec},
    tools,
};

/// Builds the image `localhost/toxiproxy:1`, and returns the path of the OCI archive.
pub fn build() -> Result<PathBuf> {
    let server = tools::path("toxiproxy-server")?;
    let spec = ImageSpec::new("localhost/toxiproxy:1")
        .file(&server, "toxiproxy-server", 0o755)
        .entrypoint(&["/toxiproxy-server"])
        // Other pods must reach the API.
        .command(&["-host", "0.0.0.0"])
        .user(65_532);
    image::build(&spec)
}
