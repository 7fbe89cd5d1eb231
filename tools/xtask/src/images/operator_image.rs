//! Image of the operator. It has no shell and does not run as root.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::{
    images::image::{self, ImageSpec},
    workspace,
};

/// Name of the image.
pub const REFERENCE: &str = "localhost/soak-operator:dev";

/// Returns the option with which an operator outside of the cluster uses the image for helpers and workers.
pub fn option() -> String {
    format!("--helper-image={REFERENCE}")
}

/// Builds the image from the development build, and returns the path of the OCI archive.
pub fn for_tests() -> Result<PathBuf> {
    build(ImageSpec::new(REFERENCE).program(&workspace::binary("soak-operator")?, "soak-operator")?)
}

/// Builds the image for releases with a static binary, and returns the path of the OCI archive.
pub fn released() -> Result<PathBuf> {
    build(ImageSpec::new(REFERENCE).file(&workspace::released_operator()?, "soak-operator", 0o755))
}

fn build(mut spec: ImageSpec) -> Result<PathBuf> {
    spec = spec.entrypoint(&["/soak-operator"]).user(65_532);
    // `http` steps to public servers need the public certificate authorities.
    let authorities = Path::new("/etc/ssl/certs/ca-certificates.crt");
    if authorities.exists() {
        spec = spec.file(authorities, "etc/ssl/certs/ca-certificates.crt", 0o644);
    }
    image::build(&spec)
}
